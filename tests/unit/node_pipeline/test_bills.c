/* Golden bills: what recorded answers cost, and ten made-up ones of each family of vendors. The
 * figures of bills.json were worked out by hand from the prices that the vendors publish; `from`
 * says how, or which recording it is. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <stdlib.h>

#include "base/json.h"
#include "node/gov/view/view_i.h"
#include "node/pricing/price.h"

struct bill {
    struct slice vendor, model, dialect, cost, from;
    yyjson_val *usage;
};

static void read_usage(struct chat_usage *u, const struct bill *b, yyjson_val *said)
{
    const struct vendor *v = vendor_find(b->vendor);
    size_t n;
    char *text;

    if (slice_eq(b->dialect, SLICE("anthropic"))) {
        usage_read_anthropic(u, said);
    } else if (slice_eq(b->dialect, SLICE("gemini"))) {
        usage_read_gemini(u, said);
    } else if (slice_eq(b->dialect, SLICE("bedrock"))) {
        usage_read_bedrock(u, said);
    } else {
        usage_read_openai(u, said);
        usage_read_tier(u, json_slice(yyjson_obj_get(said, "service_tier")));
    }
    if (v != NULL && v->cost_member != NULL) {
        text = yyjson_val_write(said, 0, &n);
        usage_read_cost(u, slice_of(text, n), v->cost_member, v->cost_decimals);
        free(text);
    }
}

/* As node/pipeline/attempt/money/settle.c. */
static i128 cost_of(const struct bill *b, const struct chat_usage *u, struct arena *arena)
{
    struct spec_model m, other;
    i128 usd;

    if (u->cost_told) {
        return u->cost_pusd;
    }
    if (!catalogue_find(b->vendor, b->model, arena, &m)) {
        print_error("%.*s has no price\n", SLICE_FMT(b->model));
        return -1;
    }
    usd = m.request_pusd + (i128)u->tools.searches * m.search_pusd;
    for (size_t i = 0; i < u->n_parts; i++) {
        struct slice name = slice_str(u->parts[i].model);
        bool has = name.n > 0 && catalogue_find(b->vendor, name, arena, &other);
        usd += price_of_part(has ? &other : &m, u, &u->parts[i], false);
    }
    return usd;
}

static bool check(const struct bill *b)
{
    struct chat_usage u = {.known = false};
    char got[AMOUNT_TEXT_BYTES];
    struct arena arena;
    yyjson_val *said;
    bool right;
    size_t i, n;

    arena_init(&arena, NULL);
    yyjson_arr_foreach(b->usage, i, n, said)
    {
        read_usage(&u, b, said);
    }
    assert_true(u.known && !u.odd);
    right = slice_eq(slice_str(amount_text(cost_of(b, &u, &arena), 12, got)), b->cost);
    if (!right) {
        print_error("%.*s, %.*s: %s, not %.*s\n", SLICE_FMT(b->model), SLICE_FMT(b->from), got,
                    SLICE_FMT(b->cost));
    }
    arena_deinit(&arena);
    return right;
}

static void bills_are_right(void **state)
{
    yyjson_doc *doc = yyjson_read_file("tests/unit/node_pipeline/bills.json", 0, NULL, NULL);
    yyjson_val *one;
    size_t i, n, wrong = 0;

    (void)state;
    assert_non_null(doc);
    yyjson_arr_foreach(yyjson_doc_get_root(doc), i, n, one)
    {
        const struct bill b = {.vendor = json_slice(yyjson_obj_get(one, "vendor")),
                               .model = json_slice(yyjson_obj_get(one, "model")),
                               .dialect = json_slice(yyjson_obj_get(one, "dialect")),
                               .cost = json_slice(yyjson_obj_get(one, "cost")),
                               .from = json_slice(yyjson_obj_get(one, "from")),
                               .usage = yyjson_obj_get(one, "usage")};
        wrong += !check(&b);
    }
    assert_int_equal(wrong, 0);
    assert_true(n > 120);
    yyjson_doc_free(doc);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(bills_are_right)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
