#include "node/telemetry/formats/report.h"

#include <stdlib.h>

#include "base/money.h"
#include "node/telemetry/formats/groups.h"

#define REPORT_DECIMALS 6

struct report { /* The rows of one experiment. */
    struct row head;
    struct groups runs;     /* Keyed by item. */
    struct groups verdicts; /* Keyed by run. */
    struct group all;
};

/* --- items --- */

static int report_item_cmp(const void *a, const void *b)
{
    const struct row *x = a, *y = b;

    return row_order(y->at_us, y->id, x->at_us, x->id);
}

size_t report_items(struct row *rows, size_t n)
{
    size_t kept = 0;

    for (size_t i = 0; i < n; i++) {
        if (rows[i].kind == ROW_ITEM && !slice_eq(rows[i].code, SLICE(DATA_DELETED))) {
            rows[kept++] = rows[i];
        }
    }
    if (kept > 0) {
        qsort(rows, kept, sizeof *rows, report_item_cmp);
    }
    return kept;
}

static void report_value(struct jsonw *w, const char *key, struct slice text)
{
    yyjson_doc *doc;

    jsonw_key(w, key);
    if (text.n == 0) {
        jsonw_null(w);
    } else if (json_parse_raw_numbers(text, &doc, NULL) == 0) {
        yyjson_doc_free(doc);
        jsonw_raw(w, text);
    } else {
        jsonw_slice(w, text);
    }
}

/* --- an experiment --- */

/* Langfuse's experiments have no row of their own, so their runs describe them. */
static void report_describe(struct row *head, const struct row *run)
{
    if (head->at_us == 0 || run->at_us < head->at_us) {
        head->name = run->name;
        head->at_us = run->at_us;
    }
}

void report_note(struct slice *known, struct slice seen)
{
    if (seen.n > 0 && !slice_eq(*known, seen)) {
        *known = known->n == 0 ? seen : SLICE("(several)");
    }
}

static void report_init(struct report *e, struct group all)
{
    struct slice prompt = SLICE(""), model = SLICE("");

    *e = (struct report){.all = all, .head = {.id = all.key}};
    for (size_t i = 0; i < all.n; i++) {
        struct row *r = &all.rows[i];

        if (r->kind == ROW_EXPERIMENT) {
            e->head = *r;
        } else if (r->kind == ROW_RUN) {
            r->parent = r->attempts == 0 ? r->id : r->parent; /* See report.h. */
            report_note(&prompt, r->prompt);
            report_note(&model, r->model_asked);
        }
        if (r->kind == ROW_RUN && e->head.kind != ROW_EXPERIMENT) {
            report_describe(&e->head, r);
        }
    }
    if (e->head.prompt.n + e->head.model_asked.n == 0) {
        e->head.prompt = prompt;
        e->head.model_asked = model;
    }
    groups_init(&e->runs, all.rows, all.n, GROUPS_BY(parent), ROW_RUN);
    groups_init(&e->verdicts, all.rows, all.n, GROUPS_BY(parent), ROW_VERDICT);
}

static void report_deinit(struct report *e)
{
    groups_deinit(&e->runs);
    groups_deinit(&e->verdicts);
}

static uint64_t report_latency_us(const struct row *run)
{
    return run->end_us > run->at_us ? run->end_us - run->at_us : 0;
}

static struct slice report_number(const struct row *score)
{
    if (slice_eq(score->output, SLICE("true"))) {
        return SLICE("1");
    }
    return slice_eq(score->output, SLICE("false")) ? SLICE("0") : score->output;
}

/* Returns how many runs have failed, and so have no score with this @name. */
static uint64_t report_unscored_failures(const struct report *e, struct slice name)
{
    uint64_t n = 0;

    for (const struct row *run = e->all.rows; run < e->all.rows + e->all.n; run++) {
        if (run->kind == ROW_RUN && run->code.n > 0) {
            const struct group own = groups_get(&e->verdicts, run->id);
            size_t i = 0;

            while (i < own.n && !(slice_eq(own.rows[i].name, name) && own.rows[i].output.n > 0)) {
                i++;
            }
            n += i == own.n;
        }
    }
    return n;
}

/* Each of @n_failures counts as 0, or as the lowest score if that is negative. Otherwise a model
 * would gain from failing on the hard items. */
static void report_score(struct jsonw *w, const struct group *verdicts, uint64_t n_failures)
{
    char text[AMOUNT_TEXT_BYTES];
    uint64_t n = 0, failed = 0;
    i128 sum = 0, lowest = 0, one;

    for (size_t i = 0; i < verdicts->n; i++) {
        const struct row *r = &verdicts->rows[i];

        failed += r->code.n > 0;
        if (r->output.n > 0 && amount_parse_number(report_number(r), REPORT_DECIMALS, &one) == 0) {
            sum += i128_to_i64_sat(one);
            lowest = i128_min(lowest, i128_to_i64_sat(one));
            n++;
        }
    }
    sum += lowest * n_failures;
    jsonw_obj(w);
    jsonw_kslice(w, "name", verdicts->key);
    report_value(
        w, "mean",
        slice_str(n > 0 ? amount_text(sum / (n + n_failures), REPORT_DECIMALS, text) : ""));
    jsonw_ku64(w, "count", n);
    jsonw_ku64(w, "failed", failed);
    jsonw_obj_end(w);
}

static void report_scores(struct jsonw *w, const char *key, const struct report *e,
                          enum row_kind kind)
{
    struct groups scores;

    jsonw_key(w, key);
    jsonw_arr(w);
    groups_init(&scores, e->all.rows, e->all.n, GROUPS_BY(name), kind);
    for (size_t i = 0; i < scores.n; i++) {
        report_score(w, &scores.v[i],
                     kind == ROW_VERDICT ? report_unscored_failures(e, scores.v[i].key) : 0);
    }
    groups_deinit(&scores);
    jsonw_arr_end(w);
}

static uint64_t report_repetitions(const struct report *e)
{
    return e->head.attempts > 0 ? e->head.attempts : 1;
}

static const char *report_state(const struct report *e, uint64_t runs, uint64_t now_us)
{
    if (e->runs.n >= e->head.input_tokens && runs >= e->head.input_tokens * report_repetitions(e)) {
        return "done";
    }
    return slice_eq(e->head.code, SLICE(REPORT_STOPPED)) ||
                   e->all.rows[0].seen_us + REPORT_STALLED_US < now_us
               ? "stopped"
               : "running";
}

static void report_summary(struct jsonw *w, const struct report *e, uint64_t now_us)
{
    uint64_t runs = 0, failed = 0, unpriced = 0, latency_us = 0;
    char text[AMOUNT_TEXT_BYTES];
    i128 cost = 0;

    for (size_t i = 0; i < e->all.n; i++) {
        const struct row *r = &e->all.rows[i];
        if (r->kind == ROW_RUN) {
            runs++;
            failed += r->code.n > 0;
            latency_us += r->code.n == 0 ? report_latency_us(r) : 0;
            cost += r->cost_pusd;
            unpriced += (r->flags & ROW_UNPRICED) != 0;
        }
    }
    jsonw_obj(w);
    jsonw_kslice(w, "id", e->head.id);
    jsonw_kslice(w, "name", e->head.name);
    jsonw_kslice(w, "prompt", e->head.prompt);
    jsonw_kslice(w, "model", e->head.model_asked);
    row_json_time(w, "at", e->head.at_us);
    jsonw_kstr(w, "state", report_state(e, runs, now_us));
    jsonw_ku64(w, "items", e->head.input_tokens > 0 ? e->head.input_tokens : e->runs.n);
    jsonw_ku64(w, "repetitions", report_repetitions(e));
    jsonw_ku64(w, "runs", runs);
    jsonw_ku64(w, "failed", failed);
    jsonw_kstr(w, "cost_usd", amount_text(cost, 12, text));
    if (unpriced > 0) {
        jsonw_ku64(w, "unpriced", unpriced);
    }
    jsonw_ku64(w, "mean_ms", runs > failed ? latency_us / (runs - failed) / 1000 : 0);
    report_scores(w, "scores", e, ROW_VERDICT);
    report_scores(w, "experiment_scores", e, ROW_SCORE);
    jsonw_obj_end(w);
}

static bool report_is_experiment(const struct group *g)
{
    for (size_t i = 0; i < g->n; i++) {
        if (g->rows[i].kind == ROW_EXPERIMENT || g->rows[i].kind == ROW_RUN) {
            return true;
        }
    }
    return false;
}

void report_experiments(struct jsonw *w, const struct row *rows, size_t n, uint64_t now_us)
{
    struct groups all;
    struct report e;

    groups_init(&all, rows, n, GROUPS_BY(trace), GROUPS_ANY);
    jsonw_key(w, "items");
    jsonw_arr(w);
    for (size_t i = 0; i < all.n; i++) {
        if (report_is_experiment(&all.v[i])) {
            report_init(&e, all.v[i]);
            report_summary(w, &e, now_us);
            report_deinit(&e);
        }
    }
    jsonw_arr_end(w);
    groups_deinit(&all);
}

/* --- comparing experiments --- */

/* Writes the newest run of @item, if it was repeated. */
static void report_run(struct jsonw *w, const struct report *e, struct slice item)
{
    const struct row *run = groups_get(&e->runs, item).rows;
    char text[AMOUNT_TEXT_BYTES];
    struct group verdicts;

    if (run == NULL) {
        jsonw_null(w);
        return;
    }
    jsonw_obj(w);
    report_value(w, "output", run->output);
    jsonw_kslice(w, "error", run->code.n > 0 ? run->why : SLICE(""));
    jsonw_kslice(w, "trace", run->ran);
    jsonw_kstr(w, "cost_usd", amount_text((i128)run->cost_pusd, 12, text));
    if ((run->flags & ROW_UNPRICED) != 0) {
        jsonw_kbool(w, "unpriced", true);
    }
    jsonw_ku64(w, "ms", report_latency_us(run) / 1000);
    jsonw_key(w, "scores");
    jsonw_arr(w);
    verdicts = groups_get(&e->verdicts, run->id);
    for (size_t i = 0; i < verdicts.n; i++) {
        jsonw_obj(w);
        jsonw_kslice(w, "name", verdicts.rows[i].name);
        report_value(w, "value", verdicts.rows[i].output);
        jsonw_kslice(w, "reason", verdicts.rows[i].why);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    jsonw_obj_end(w);
}

static void report_item(struct jsonw *w, const struct row *item, const struct report *reports,
                        size_t n)
{
    jsonw_obj(w);
    jsonw_kslice(w, "id", item->id);
    report_value(w, "input", item->input);
    report_value(w, "expected", item->output);
    report_value(w, "metadata", item->meta);
    jsonw_kslice(w, "trace", item->ran);
    jsonw_key(w, "runs");
    jsonw_arr(w);
    for (size_t i = 0; i < n; i++) {
        report_run(w, &reports[i], item->id);
    }
    jsonw_arr_end(w);
    jsonw_obj_end(w);
}

int report_table(struct jsonw *w, struct row *rows, size_t n, const struct report_page *page,
                 uint64_t now_us)
{
    struct report reports[REPORT_COLUMNS_MAX];
    char next[SLICE_U64_BYTES];
    struct groups all;
    size_t at;
    int rv = 0;

    groups_init(&all, rows, n, GROUPS_BY(trace), GROUPS_ANY);
    jsonw_key(w, "experiments");
    jsonw_arr(w);
    for (size_t i = 0; i < page->n_ids; i++) {
        report_init(&reports[i], groups_get(&all, page->ids[i]));
        rv = report_is_experiment(&reports[i].all) ? rv : Q_ENOTFOUND;
        if (page->only_names) {
            jsonw_obj(w);
            jsonw_kslice(w, "id", reports[i].head.id);
            jsonw_kslice(w, "name", reports[i].head.name);
            jsonw_obj_end(w);
        } else {
            report_summary(w, &reports[i], now_us);
        }
    }
    jsonw_arr_end(w);
    n = report_items(rows, n);
    jsonw_ku64(w, "total", page->n_before + n + page->n_behind);
    jsonw_key(w, "items");
    jsonw_arr(w);
    for (at = page->after; at < n && at - page->after < page->limit && w->out->n < w->out->cap / 2;
         at++) {
        report_item(w, &rows[at], reports, page->n_ids);
    }
    jsonw_arr_end(w);
    if (at < n || page->n_behind > 0) {
        jsonw_kslice(w, "next", slice_u64(page->n_before + at, next));
    }
    for (size_t i = 0; i < page->n_ids; i++) {
        report_deinit(&reports[i]);
    }
    groups_deinit(&all);
    return rv;
}
