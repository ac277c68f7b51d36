#include "client/cmd/route_quality.h"

#include "base/check.h"
#include "base/jsonw.h"
#include "base/money.h"
#include "base/spec/field.h"
#include "base/wording/rounded.h"
#include "client/output.h"
#include "client/table.h"

static const struct table_column quality_columns[] = {
    {"target", "TARGET", false},  {"verdict", "VERDICT", false},
    {"score", "SCORE", true},     {"interval", "INTERVAL", false},
    {"scores", "SCORES", true},   {"request_cost", "USD/REQUEST", true},
    {"planned", "PLANNED", true}, {"requests", "REQUESTS", true},
    {"share", "SHARE", true},     {"cost", "COST USD", true},
};

/* Returns a text or a number as text, or "". */
static struct slice quality_member(yyjson_val *obj, const char *path)
{
    return field_text(table_at(obj, path));
}

static void quality_copy(struct jsonw *w, const char *key, yyjson_val *target, const char *from,
                         const char *otherwise)
{
    const struct slice text = quality_member(target, from);

    jsonw_kslice(w, key, text.n > 0 ? text : slice_str(otherwise));
}

static void quality_percent(struct jsonw *w, const char *key, struct slice share, struct arena *a)
{
    char text[AMOUNT_TEXT_BYTES];
    i128 parts;

    if (amount_parse(share, 4, &parts) == 0) {
        jsonw_kstr(w, key, arena_printf(a, "%s%%", amount_text((parts + 5) / 10, 1, text)));
    }
}

static void quality_add_table(struct buf *out, yyjson_val *targets)
{
    yyjson_doc *doc = NULL;
    struct arena arena;
    yyjson_val *t;
    struct buf rows;
    struct jsonw w;
    size_t i, n;

    arena_init(&arena, NULL);
    buf_init(&rows, TABLE_BYTES_MAX);
    jsonw_init(&w, &rows);
    jsonw_arr(&w);
    yyjson_arr_foreach(targets, i, n, t)
    {
        jsonw_obj(&w);
        quality_copy(&w, "target", t, "target", "-");
        quality_copy(&w, "verdict", t, "verdict", "-");
        quality_copy(&w, "score", t, "score", "-");
        if (quality_member(t, "low").n > 0) {
            jsonw_kstr(&w, "interval",
                       arena_printf(&arena, "%.*s to %.*s", SLICE_FMT(quality_member(t, "low")),
                                    SLICE_FMT(quality_member(t, "high"))));
        }
        quality_copy(&w, "scores", t, "scores", "-");
        quality_copy(&w, "request_cost", t, "request_cost_usd", "unknown");
        quality_percent(&w, "planned", quality_member(t, "planned_share"), &arena);
        quality_copy(&w, "requests", t, "requests", "-");
        quality_percent(&w, "share", quality_member(t, "share"), &arena);
        quality_copy(&w, "cost", t, "cost_usd", "unknown");
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    (void)json_parse_raw_numbers(buf_slice(&rows), &doc, NULL);
    table_add(out, quality_columns, ARRAY_LEN(quality_columns), yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
    buf_deinit(&rows);
    arena_deinit(&arena);
}

/* Appends @pattern, with the member of @quality in place of each {path}. */
static void quality_add_text(struct buf *out, const char *pattern, yyjson_val *quality)
{
    struct slice rest = slice_str(pattern);
    char path[32];

    for (size_t open; (open = slice_find(rest, '{')) < rest.n;) {
        const size_t close = slice_find(rest, '}');
        buf_add(out, rest.p, open);
        (void)slice_copy_str(slice_of(rest.p + open + 1, close - open - 1), path, sizeof path);
        table_add_cell(out, table_at(quality, path));
        rest = slice_of(rest.p + close + 1, rest.n - close - 1);
    }
    buf_add_slice(out, rest);
}

void route_quality_print(yyjson_val *quality)
{
    static const char *const ignored[][2] = {
        {"ignored.invalid",
         "Ignored scores that are outside min and max, or categories without labels: "
         "{ignored.invalid}.\n"},
        {"ignored.mixed",
         "Ignored scores of traces that several targets served: {ignored.mixed}.\n"},
        {"ignored.unmatched",
         "Ignored scores without a request that a target answered: {ignored.unmatched}.\n"}};
    struct buf out;

    buf_init(&out, OUTPUT_BYTES_MAX);
    quality_add_text(&out, "{summary}\n", quality);
    quality_add_text(&out,
                     table_at(quality, "floor") != NULL
                         ? "The score {score} must be at least {floor}"
                         : "The score {score} must be at most {ceiling}",
                     quality);
    quality_add_text(&out, " (one-sided {confidence}% Wilson bounds, latest {window} scores).\n\n",
                     quality);
    quality_add_table(&out, table_at(quality, "targets"));
    quality_add_text(&out, "\nRequests, share and cost: since {since}.\n", quality);
    if (table_at(quality, "baseline") != NULL) {
        const char *saved = yyjson_get_str(table_at(quality, "saved_usd"));
        char usd[AMOUNT_TEXT_BYTES];

        buf_printf(&out, "Saved: %s USD, ", saved != NULL ? rounded_usd_text(saved, usd) : "-");
        quality_add_text(
            &out, "against the same tokens at {baseline}, the most expensive target.\n", quality);
    }
    for (size_t i = 0; table_at(quality, "ignored") != NULL && i < ARRAY_LEN(ignored); i++) {
        if (!slice_eq(quality_member(quality, ignored[i][0]), SLICE("0"))) {
            quality_add_text(&out, ignored[i][1], quality);
        }
    }
    output_flush(&out);
    buf_deinit(&out);
}
