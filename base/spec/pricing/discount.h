/* Percentages off a price, which providers and rate cards share. */
#ifndef BASE_SPEC_PRICING_DISCOUNT_H_
#define BASE_SPEC_PRICING_DISCOUNT_H_

#include "base/spec/field.h"

#define DISCOUNTS_MAX 64
#define SPEC_PPM      INT64_C(1000000) /* 100 %, in parts per million. */

struct spec_discount {
    struct slice model; /* A pattern. */
    int64_t discount_ppm;
};
struct spec_discounts {
    struct spec_discount *of;
    size_t n;
};

#ifdef SPEC_TABLES
#define DISCOUNT_ROW(type, needed, text)                                                      \
    {"discount_percent", FIELD_DECIMAL, needed, FIELD_AT(type, discount_ppm), SPEC_PPM, 0, 4, \
     .unit = "percent",  .doc = text}

static const struct field discount_rows[] = {
    {"model", FIELD_TEXT, FIELD_REQUIRED | FIELD_FILLED, FIELD_AT(spec_discount, model),
     NAME_BYTES_MAX, .doc = "The provider's name for the model, or a pattern such as gpt-6*."},
    DISCOUNT_ROW(spec_discount, FIELD_REQUIRED, "The discount on its list price."),
};
static const struct field_table discount_table = {.doc = "A discount for some models.",
                                                  FIELD_ROWS(discount_rows)};
static const struct field discount_item = {.type = FIELD_OBJECT, .table = &discount_table};

static void discount_read_list(struct field_reader *r, const struct field_at *at,
                               const struct field *f, yyjson_val *v, void *to)
{
    struct spec_discounts *list = (void *)((char *)to + f->at);
    yyjson_val *item;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > DISCOUNTS_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    list->of = arena_zalloc(r->arena, (yyjson_arr_size(v) + 1) * sizeof *list->of);
    yyjson_arr_foreach(v, i, n, item)
    {
        field_value(r, &(struct field_at){at, NULL, i}, f->item, item, &list->of[list->n++]);
    }
}
#endif

#endif /* BASE_SPEC_PRICING_DISCOUNT_H_ */
