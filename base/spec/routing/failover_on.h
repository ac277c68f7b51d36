/* The errors of a provider that a route adds to those after which it fails over. */
#ifndef BASE_SPEC_ROUTING_FAILOVER_ON_H_
#define BASE_SPEC_ROUTING_FAILOVER_ON_H_

#include "base/spec/field.h"

#define FAILOVER_ON_MAX           32 /* Statuses, or patterns. */
#define FAILOVER_ON_PATTERN_BYTES 256

struct spec_failover_on {
    int64_t *statuses;
    struct slice *patterns;
    size_t n_statuses, n_patterns;
};

#ifdef SPEC_TABLES
/* Returns an array with the items of @v, which have @size bytes each. */
static void *failover_on_read_list(struct field_reader *r, const struct field_at *at,
                                   const struct field *f, yyjson_val *v, size_t size, size_t *ret_n)
{
    yyjson_val *item;
    size_t i, n;
    char *items;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > FAILOVER_ON_MAX) {
        field_refuse(r, at, f, v);
        return NULL;
    }
    items = arena_zalloc(r->arena, (yyjson_arr_size(v) + 1) * size);
    yyjson_arr_foreach(v, i, n, item)
    {
        field_value(r, &(struct field_at){at, NULL, i}, f->item, item, items + i * size);
    }
    *ret_n = yyjson_arr_size(v);
    return items;
}

static void failover_on_read_statuses(struct field_reader *r, const struct field_at *at,
                                      const struct field *f, yyjson_val *v, void *to)
{
    struct spec_failover_on *on = to;

    on->statuses = failover_on_read_list(r, at, f, v, sizeof *on->statuses, &on->n_statuses);
    for (size_t i = 0; i < on->n_statuses; i++) {
        if (on->statuses[i] < 400) {
            field_refuse(r, &(struct field_at){at, NULL, i}, f->item, yyjson_arr_get(v, i));
        }
    }
}

static void failover_on_read_patterns(struct field_reader *r, const struct field_at *at,
                                      const struct field *f, yyjson_val *v, void *to)
{
    struct spec_failover_on *on = to;

    on->patterns = failover_on_read_list(r, at, f, v, sizeof *on->patterns, &on->n_patterns);
}

static const struct field failover_on_status = {"", FIELD_COUNT, .max = 599,
                                                .values = "an HTTP status from 400 to 599"};
static const struct field failover_on_pattern = {"", FIELD_TEXT, FIELD_FILLED,
                                                 .max = FAILOVER_ON_PATTERN_BYTES};

static const struct field failover_on_rows[] = {
    {"statuses", FIELD_LIST, .read = failover_on_read_statuses, .item = &failover_on_status,
     .values = "a list of at most 32 HTTP statuses",
     .doc = "Error statuses after which the next target is tried, such as 422."},
    {"patterns", FIELD_LIST, .read = failover_on_read_patterns, .item = &failover_on_pattern,
     .values = "a list of at most 32 patterns",
     .doc = "Texts in an error response after which the next target is tried. Case is ignored, and "
            "* stands for any text."},
};
static const struct field_table failover_on_table = {
    .doc = "Further errors that mean that a target cannot serve the request.",
    FIELD_ROWS(failover_on_rows)};
#endif

#endif /* BASE_SPEC_ROUTING_FAILOVER_ON_H_ */
