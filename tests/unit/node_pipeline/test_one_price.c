/* For every row of the catalogue, one usage has one price, whichever part of the node asks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/endpoints/jobs/bill.h"
#include "node/endpoints/observability/estimate.h"
#include "node/gov/view/catalogue.h"
#include "node/gov/view/models/view_names.h"
#include "node/policy/routing/route_quality.h"
#include "tests/unit/node_routing/fixture.h"

#define MONDAY_MS 1799020800000ll
#define HOUR_MS   3600000ll

static const struct sample {
    int input, cached, output, reasoning;
    const char *tier;
    int hour;
} samples[] = {{1001, 0, 333, 0, "default", 2},       {1001, 0, 10007, 999, "default", 20},
               {150001, 70001, 77, 0, "default", 20}, {600001, 1001, 501, 0, "flex", 2},
               {40001, 1025, 901, 0, "priority", 2},  {300001, 0, 901, 333, "default", 7}};

struct sweep {
    struct fixture fixture;
    struct arena arena;
    struct slice name;
    const struct spec_model *listed, *now;
    const struct sample *sample;
    int64_t at_ms;
    bool searches;
    size_t n_rows;
};

static const char *usage_text(struct sweep *s)
{
    return arena_printf(
        &s->arena,
        "{\"prompt_tokens\":%d,\"prompt_tokens_details\":{\"cached_tokens\":%d},"
        "\"completion_tokens\":%d,\"completion_tokens_details\":{\"reasoning_tokens\":%d}}",
        s->sample->input, s->sample->cached, s->sample->output, s->sample->reasoning);
}

static const char *response_text(struct sweep *s, const char *tier)
{
    return arena_printf(&s->arena, "{\"choices\":[],\"service_tier\":\"%s\",\"usage\":%s}", tier,
                        usage_text(s));
}

/* Takes the steps of cost_of_usage(), which needs a running node. */
static i128 in_a_call(struct sweep *s, bool stream, const char *tier)
{
    const struct slice text = slice_str(
        arena_printf(&s->arena, "%s%s\n\n", stream ? "data: " : "", response_text(s, tier)));
    struct chat_answer *answer = chat_answer_new(DIALECT_OPENAI);
    struct chat_usage u;
    const struct quote_usage usage = {&u,
                                      s->now,
                                      {s->now},
                                      .fees = s->now->request_pusd +
                                              (s->searches ? s->now->search_pusd : 0)};
    struct block *block = block_new(text.n);
    struct chunkq out;

    memcpy(block->data, text.p, text.n);
    chunkq_init(&out);
    chat_answer_begin(answer, stream, false, 1);
    assert_int_equal(chat_answer_feed(answer, block, block->data, text.n, &out), 0);
    block_unref(block);
    (void)chat_answer_end(answer, &out);
    u = *chat_answer_usage(answer);
    assert_true(u.known);
    u.tier = price_tier_between(s->now, u.tier, s->at_ms, s->at_ms);
    chunkq_deinit(&out);
    chat_answer_free(answer);
    return quote_cost(&(struct quote_prices){.listed = s->now}, &usage).total.amount[UNIT_USD];
}

/* Reads the batch's totals, and its output file if they are not enough. */
static i128 in_a_batch(struct sweep *s)
{
    const struct spec_object o = {
        .provider = SLICE("p"), .model = s->name, .job = {JOB_BATCH, .at_ms = s->at_ms}};
    const char *batch = arena_printf(&s->arena,
                                     "{\"status\":\"completed\",\"output_file_id\":\"f\","
                                     "\"request_counts\":{\"completed\":1},\"usage\":%s}",
                                     usage_text(s));
    yyjson_doc *doc = NULL;
    struct bill b;
    i128 cost;

    assert_int_equal(json_parse_loose(slice_str(batch), &doc), 0);
    bill_init(&b, &o, s->now, s->fixture.view);
    if (bill_read(&b, yyjson_doc_get_root(doc)) == BILL_OUTPUT) {
        bill_deinit(&b);
        bill_init(&b, &o, s->now, s->fixture.view);
        bill_feed(&b, slice_str(arena_printf(&s->arena, "{\"response\":{\"body\":%s}}",
                                             response_text(s, "default"))));
    }
    cost = bill_end(&b).cost.pusd;
    bill_deinit(&b);
    yyjson_doc_free(doc);
    return cost;
}

static i128 in_routing(struct sweep *s)
{
    struct spec_member tier = {.name = SLICE("service_tier"),
                               .json =
                                   slice_str(arena_printf(&s->arena, "\"%s\"", s->sample->tier))};
    const struct spec_target spec = {.model = s->name, .set = {.of = &tier, .n = 1}};
    const struct view_target t = {&spec, view_provider_find(s->fixture.view, SLICE("p")),
                                  .price = s->listed, .searches = s->searches};
    const struct quality_usage usage = {s->sample->input, s->sample->cached, s->sample->output, 0};
    const double price = route_price(&t, &usage, s->at_ms);

    return (i128)price;
}

static i128 in_a_span(struct sweep *s)
{
    const struct row r = {
        .provider = SLICE("p"), .model = s->name, .at_us = (uint64_t)s->at_ms * 1000};
    struct span_details d = {.tier = slice_str(s->sample->tier)};
    struct span_price price;

    span_usage(slice_str(usage_text(s)), &d.tokens);
    assert_true(estimate_call(estimator_new(s->fixture.view, &s->arena), &r, &d, &price));
    return price.total_pusd;
}

static void expect(const struct sweep *s, const char *where, i128 price, i128 direct, int within)
{
    if (price < direct - within || price > direct + within) {
        fail_msg("%.*s, sample %td: %lld in %s, and %lld in a direct call", SLICE_FMT(s->name),
                 s->sample - samples, (long long)price, where, (long long)direct);
    }
}

static bool check_row(void *arg, struct slice model, struct slice text)
{
    struct sweep *s = arg;

    (void)text;
    s->name = model;
    s->listed = view_model_find(s->fixture.view, SLICE("p"), model, 0);
    s->searches = slice_search(model, SLICE("-search-")) < model.n;
    if (s->listed == NULL) { /* Only a provider in that region has it. */
        assert_true(catalogue_region(model).n > 0);
        return true;
    }
    s->n_rows++;
    arena_init(&s->arena, NULL);
    for (s->sample = samples; s->sample < samples + ARRAY_LEN(samples); s->sample++) {
        i128 direct;
        s->at_ms = MONDAY_MS + s->sample->hour * HOUR_MS;
        s->now = view_model_now(s->listed, s->at_ms);
        direct = in_a_call(s, false, s->sample->tier);
        expect(s, "a stream", in_a_call(s, true, s->sample->tier), direct, 0);
        expect(s, "a batch", in_a_batch(s), in_a_call(s, false, "batch"), 0);
        if (s->sample->reasoning == 0) { /* A mean has no reasoning, and is not rounded up. */
            expect(s, "routing", in_routing(s), direct, 1);
        }
        if (view_price_unit(s->now, NULL) == NULL) { /* A span counts only tokens. */
            expect(s, "a span", in_a_span(s), direct, 0);
        }
    }
    arena_deinit(&s->arena);
    return true;
}

static void test_every_row_has_one_price(void **state)
{
    struct sweep s = {.n_rows = 0};
    const struct vendor *v;

    (void)state;
    fixture_init(&s.fixture, 1);
    kit_raise_level(&s.fixture.kit);
    for (size_t i = 0; (v = vendor_at(i)) != NULL; i++) {
        fixture_put(
            &s.fixture, KIND_PROVIDER, "p",
            arena_printf(
                &s.fixture.arena,
                "{\"dialect\":\"openai\",\"base_url\":\"http://127.0.0.1:1\",\"prices\":\"%s\"}",
                v->name));
        catalogue_each(slice_str(v->name), check_row, &s);
    }
    print_message("%zu rows\n", s.n_rows);
    assert_true(s.n_rows > 3000);
    fixture_deinit(&s.fixture);
}

/* Each model would lose by its plain list price. */
static void test_the_cost_strategy_knows_all_rules(void **state)
{
    struct fixture w;

    (void)state;
    fixture_init(&w, 1);
    kit_raise_level(&w.kit);
    fixture_put(&w, KIND_MODEL, "b/m",
                "{\"input_usd_per_mtok\":2,\"output_usd_per_mtok\":2,"
                "\"off_peak_multiplier\":0.25,\"peak_hours\":\"01:00-04:00\"}");
    fixture_put(&w, KIND_MODEL, "c/m",
                "{\"input_usd_per_mtok\":3,\"output_usd_per_mtok\":3,\"balanced_multiplier\":0.1}");
    fixture_put(&w, KIND_ROUTE, "r",
                "{\"strategy\":\"cost\",\"targets\":[{\"provider\":\"a\",\"model\":\"m\"},"
                "{\"provider\":\"b\",\"model\":\"m\"},{\"provider\":\"c\",\"model\":\"m\"}]}");
    w.request.wall_ms = MONDAY_MS + 2 * HOUR_MS;
    assert_string_equal(fixture_plan(&w, "r"), "abc");
    w.request.wall_ms = MONDAY_MS + 5 * HOUR_MS;
    assert_string_equal(fixture_plan(&w, "r"), "bac");
    w.chat.likely_tier = USAGE_TIER_BALANCED;
    assert_string_equal(fixture_plan(&w, "r"), "cab");
    fixture_deinit(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_row_has_one_price),
                                       cmocka_unit_test(test_the_cost_strategy_knows_all_rules)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
