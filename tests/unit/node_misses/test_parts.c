/* Tests the division of a cost with seeded outlines and bills. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/telemetry/misses/turn.h"
#include "node/telemetry/parts/divide.h"
#include "node/telemetry/parts/weigh.h"

static uint64_t draw(uint64_t below)
{
    static uint64_t state;

    return (state = turn_mix(state, 1)) % below;
}

static void add_piece(struct outline *o, enum part_kind kind, uint64_t tokens, uint64_t hash)
{
    const struct outline_piece p = {
        .kind = (uint8_t)kind, .tokens = (uint32_t)tokens, .name = (uint32_t)hash};
    struct outline_name name = {.hash = p.name};

    name.n = (uint32_t)snprintf(name.text, sizeof name.text, "tool%u", p.name);
    if (hash != 0 && outline_find(o, p.name) == NULL) {
        buf_add(&o->names, &name, sizeof name);
    }
    buf_add(&o->pieces, &p, sizeof p);
}

/* Frees @o. The row is valid until the next call. */
static struct row row_of(struct outline *o, const struct divide_bill *bill)
{
    static struct buf stored = {.cap = ROW_TEXT_BYTES_MAX};
    struct row r = {.cost_pusd = bill->amounts[PART_COST].pusd};

    buf_clear(&stored);
    divide_write(o, bill, &stored);
    outline_deinit(o);
    r.parts = buf_slice(&stored);
    r.markup_pusd = bill->amounts[PART_CHARGED].pusd - r.cost_pusd;
    for (size_t b = 0; b < BUCKET_N_; b++) {
        r.input_tokens += bill->tokens[b];
    }
    return r;
}

static void reads_writes_and_input_apply_in_the_order_of_the_prompt(void **state)
{
    const struct divide_bill bill = {
        .tokens = {[BUCKET_CACHE_READ] = 5000, [BUCKET_CACHE_WRITE] = 2000, [BUCKET_INPUT] = 2000},
        .amounts = {
            {5000, {[BUCKET_CACHE_READ] = 5, [BUCKET_CACHE_WRITE] = 25, [BUCKET_INPUT] = 20}}}};
    struct outline o;
    struct parts p;
    struct row r;

    (void)state;
    outline_init(&o);
    add_piece(&o, PART_DEFINITIONS, 2000, 0);
    add_piece(&o, PART_SYSTEM, 1000, 0);
    add_piece(&o, PART_RESULTS, 1500, 1);
    r = row_of(&o, &bill);
    r.cost_pusd += 7; /* A fee. */
    parts_read(&r, PART_COST, &p);
    assert_int_equal(p.n, 4);
    assert_int_equal(p.v[0].pusd[PART_COST], 400);
    assert_int_equal(p.v[1].pusd[PART_COST], 1250 + 2000);
    assert_int_equal(p.v[1].excess_pusd[PART_COST], 3250 / 3);
    assert_int_equal(p.v[2].pusd[PART_COST], 100 + 1250);
    assert_true(p.v[3].kind == PART_UNDIVIDED && p.v[3].pusd[PART_COST] == 7);
}

static void check_sums(const struct row *r, bool is_all_divided)
{
    for (enum part_prices k = 0; k < PART_PRICES_N_; k++) {
        uint64_t pusd = 0, tokens = 0;
        struct parts p;

        parts_read(r, k, &p);
        for (size_t i = 0; i < p.n; i++) {
            assert_false(is_all_divided && p.v[i].kind == PART_UNDIVIDED);
            pusd += p.v[i].pusd[k];
            tokens += p.v[i].tokens;
        }
        assert_int_equal(pusd, k == PART_COST ? row_cost(r) : row_charged(r));
        assert_int_equal(tokens, r->input_tokens);
    }
}

static void parts_add_up_even_if_they_are_damaged(void **state)
{
    (void)state;
    for (int round = 0; round < 1000; round++) {
        struct divide_bill bill = {.hidden = (enum divide_hidden)draw(3)};
        const bool has_text = draw(2) == 0;
        struct outline o;
        struct row r;

        outline_init(&o);
        add_piece(&o, PART_SYSTEM, has_text ? 1u << 17 : 0, 0);
        for (uint64_t n = draw(1u << draw(10)); n > 0; n--) {
            const enum part_kind kind = (enum part_kind)(1 + draw(PART_MEDIA));
            add_piece(&o, kind, draw(1u << draw(16)),
                      kind == PART_RESULTS || kind == PART_DEFINITIONS ? draw(400) : 0);
        }
        for (size_t k = 0; k < PART_PRICES_N_; k++) {
            bill.amounts[k].pusd = draw(1ull << draw(63));
            for (size_t b = 0; b < BUCKET_N_; b++) {
                bill.tokens[b] = (b == BUCKET_INPUT) + (draw(3) == 0 ? draw(1u << draw(15)) : 0);
                bill.amounts[k].weights[b] = 1 + draw(1ull << draw(50));
            }
        }
        r = row_of(&o, &bill);
        check_sums(&r, has_text);
        if (r.parts.n > 0) {
            ((char *)(uintptr_t)r.parts.p)[draw(r.parts.n)] = (char)draw(256);
            check_sums(&r, false);
        }
    }
}

static void a_text_of_any_length_weighs_the_same_with_escapes(void **state)
{
    (void)state;
    for (int n = 1; n < 600; n++) {
        uint32_t tokens[2];

        for (int is_escaped = 0; is_escaped < 2; is_escaped++) {
            struct buf text;
            buf_init(&text, 1u << 20);
            buf_add_u8(&text, '"');
            for (int i = 0; i < n; i++) {
                buf_add_str(&text, is_escaped ? "\\u4e2d" : "\xe4\xb8\xad");
            }
            buf_add_u8(&text, '"');
            tokens[is_escaped] = weigh_text(body_of_text(buf_slice(&text)));
            buf_deinit(&text);
        }
        assert_in_range(tokens[1], tokens[0] * 0.85, tokens[0] * 1.15 + 1);
    }
}

static void a_name_shows_its_server(void **state)
{
    static const char *const cases[][2] = {{"mcp__jira__issue__get", "mcp__jira"},
                                           {"jira__issue__get", "jira"},
                                           {"mcp__gateway__jira__issue__get", "mcp__gateway__jira"},
                                           {"mcp__gateway__search", "mcp__gateway"},
                                           {"mcp_jira_search", "mcp_jira"},
                                           {"get_weather", ""},
                                           {"__init__", ""}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_true(slice_eq(part_server_of(slice_str(cases[i][0])), slice_str(cases[i][1])));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_name_shows_its_server),
        cmocka_unit_test(reads_writes_and_input_apply_in_the_order_of_the_prompt),
        cmocka_unit_test(parts_add_up_even_if_they_are_damaged),
        cmocka_unit_test(a_text_of_any_length_weighs_the_same_with_escapes)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
