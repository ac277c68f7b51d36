/* What Langfuse's clients ask for. The input is tried as a URL's query, as a `filter`, as a query
 * of the metrics API, as the body of each kind of annotation, and as the texts of a row. Whatever
 * is accepted must give valid JSON. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/text/percent.h"
#include "node/telemetry/annotations/annotations_i.h"
#include "node/telemetry/formats/langfuse/langfuse_metrics.h"
#include "node/telemetry/formats/langfuse/langfuse_write.h"
#include "node/telemetry/formats/url_params.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void check_json(struct slice text)
{
    yyjson_doc *doc;

    ASSERT(json_parse_loose_raw(text, &doc) == 0);
    yyjson_doc_free(doc);
}

static void fuzz_params(struct slice url_query, struct arena *a)
{
    for (unsigned view = LANGFUSE_SPANS; view <= LANGFUSE_ITEMS; view *= 2) {
        struct langfuse_query q;
        struct slice json;

        langfuse_query_begin(&q, (enum langfuse_view)view, a);
        langfuse_query_params(&q, url_query, "limit", view >= LANGFUSE_SCORES);
        langfuse_query_members(&q);
        json = langfuse_query_end(&q);
        ASSERT((json.n > 0) == (q.err.text[0] == 0));
        if (json.n > 0) {
            check_json(json);
        }
    }
}

static void fuzz_filter(struct slice input, struct arena *a)
{
    struct url_params params;
    struct buf query;

    buf_init(&query, 3 * input.n + 16);
    buf_add_str(&query, "filter=");
    percent_encode(&query, input, "-._");
    params = url_params_read(buf_slice(&query), a);
    ASSERT(slice_eq(url_params_get(&params, SLICE("filter")), input));
    fuzz_params(buf_slice(&query), a);
    buf_deinit(&query);
}

static void fuzz_annotation(struct slice body, enum row_kind kind)
{
    const struct row config = {
        .id = SLICE("c"),
        .name = SLICE("tone"),
        .model_asked = SLICE("CATEGORICAL"),
        .meta = SLICE("{\"categories\":[{\"label\":\"kind\",\"value\":\"1\"}]}")};
    struct annotations_call c = {.action = ANNOTATIONS_CREATE,
                                 .row = {.kind = kind, .id = SLICE("i"), .team = SLICE("dev")},
                                 .body = body,
                                 .http = 200,
                                 .configs = &config,
                                 .n_configs = 1};
    struct jsonw w;
    struct buf out;

    arena_init(&c.arena, NULL);
    buf_init(&out, 8u << 20);
    annotations_parse(&c);
    if (c.http == 200) {
        jsonw_init(&w, &out);
        jsonw_obj(&w);
        annotations_write(&w, &c, &c.row);
        jsonw_obj_end(&w);
        check_json(buf_slice(&out));
    }
    buf_deinit(&out);
    arena_deinit(&c.arena);
}

static void fuzz_row(struct slice text)
{
    const struct row r = {.id = text,
                          .input = text,
                          .output = text,
                          .meta = text,
                          .tags = text,
                          .details = text,
                          .config = text,
                          .model_asked = SLICE("NUMERIC")};
    struct jsonw w;
    struct buf out;

    buf_init(&out, 64u << 20);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    langfuse_write_trace(&w, &(struct item){.row = r, .spans = &r, .n_listed = 1}, false,
                         LANGFUSE_ALL);
    langfuse_write_score(&w, &r, false, LANGFUSE_ALL);
    langfuse_write_experiment_item(&w, &r, LANGFUSE_ALL);
    jsonw_obj_end(&w);
    check_json(buf_slice(&out));
    buf_deinit(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    static const enum row_kind kinds[] = {ROW_SCORE_CONFIG, ROW_QUEUE,   ROW_QUEUE_ITEM,
                                          ROW_ASSIGNMENT,   ROW_COMMENT, ROW_SCORE};
    const struct slice input = slice_of((const char *)data, n);
    struct langfuse_metrics metrics;
    struct errmsg err;
    struct arena a;

    arena_init(&a, NULL);
    fuzz_params(input, &a);
    fuzz_filter(input, &a);
    if (langfuse_metrics_parse(input, &a, &metrics, &err) == 0) {
        check_json(metrics.query);
    }
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        fuzz_annotation(input, kinds[i]);
    }
    fuzz_row(input);
    arena_deinit(&a);
    return 0;
}
