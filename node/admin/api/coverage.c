/* GET status/coverage: what each budget, limit and guardrail has matched and skipped.
 *
 * The worker finds a page of rules, the Raft loop asks all nodes about them, and the worker writes
 * the result. Every client shows the same `message`. */
#include <inttypes.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/admin/api/listing.h"
#include "node/gov/coverage_report.h"

#define COVERAGE_PAGE          1000
#define COVERAGE_MESSAGE_BYTES 16384
#define COVERAGE_CLOSED_MS     (24 * 3600 * 1000) /* So long without a skip closes a gap. */
#define COVERAGE_LATE_MS       10000 /* Running nodes learn of a change within this time. */

static const enum kind coverage_kinds[] = {KIND_BUDGET, KIND_LIMIT, KIND_GUARDRAIL};
static const struct {
    const char *name, *clause, *advice;
} coverage_reasons[COVERAGE_REASONS] = {
#define X(NAME, ...) [COVERAGE_##NAME] = {__VA_ARGS__},
#include "node/gov/view/coverage.def"
#undef X
};

struct coverage_list {
    struct listing listing;
    struct call *call;
    struct slice kind, name; /* As asked for. */
    bool only_gaps;
    size_t at_kind; /* In coverage_kinds. A cursor is this index as a byte, and the name. */
    struct resource at;
    char past[NAME_BYTES_MAX + 1];
    struct coverage_report report;
    struct coverage_row **tail;
    int64_t now_ms;
};

/* --- one rule --- */

static uint64_t coverage_applied(const struct coverage_figures *f)
{
    i128 n = f->matched.n;

    for (size_t i = 0; i < COVERAGE_REASONS; i++) {
        n -= f->skipped[i].n;
    }
    return (uint64_t)MAX(n, 0);
}

static bool coverage_has_gap(const struct coverage_figures *f)
{
    for (size_t i = 0; i < COVERAGE_REASONS; i++) {
        if (f->skipped[i].n > 0 &&
            f->matched.last_ms - f->skipped[i].last_ms < COVERAGE_CLOSED_MS) {
            return true;
        }
    }
    return f->requests > 0 && f->matched.n == 0;
}

static const char *coverage_state(const struct coverage_figures *f)
{
    if (f->matched.n == 0) {
        return f->requests == 0 ? "idle" : "unmatched";
    }
    return coverage_has_gap(f) ? "partial" : "covered";
}

static void coverage_describe_skips(const struct coverage_figures *f, size_t reason,
                                    struct buf *out)
{
    const uint64_t n = f->skipped[reason].n;
    const unsigned percent = (unsigned)((i128)n * 100 / i128_max(n, f->requests));

    buf_printf(out, " %" PRIu64 " (%s%u%%) %s", n, percent == 0 ? "under " : "",
               percent == 0 ? 1 : percent, coverage_reasons[reason].clause);
    if (reason == COVERAGE_UNPRICED && f->unpriced[0] != 0) {
        buf_printf(out, ", most recently %s", f->unpriced);
    }
    buf_printf(out, ". %s", coverage_reasons[reason].advice);
}

static void coverage_describe(const struct coverage_figures *f, struct buf *out)
{
    const char *plural = f->requests == 1 ? "" : "s";

    if (f->requests == 0) {
        buf_add_str(out, "It has had no requests in its scope.");
    } else if (f->matched.n == 0) {
        buf_printf(out, "It matched nothing, out of %" PRIu64 " request%s in its scope.",
                   f->requests, plural);
    } else {
        buf_printf(out, "It covered %" PRIu64 " of %" PRIu64 " request%s in its scope.",
                   coverage_applied(f), f->requests, plural);
    }
    for (size_t i = 0; i < COVERAGE_REASONS; i++) {
        if (f->skipped[i].n > 0) {
            coverage_describe_skips(f, i, out);
        }
    }
}

static void coverage_describe_nodes(const struct coverage_report *r, const struct coverage_row *row,
                                    struct buf *out)
{
    if (row->sum.age_ms - row->least_age_ms > COVERAGE_LATE_MS) {
        buf_add_str(out, " A node that started later counts only since then.");
    }
    for (size_t i = 0; i < r->others.n_missing; i++) {
        buf_printf(out, "%s%.*s%s", i == 0 ? " The figures lack " : ", ",
                   SLICE_FMT(r->others.missing[i]),
                   i + 1 == r->others.n_missing ? ", which did not report." : "");
    }
}

static void coverage_write_time(struct jsonw *w, const char *key, int64_t at_ms)
{
    char text[CIVIL_TEXT_BYTES];

    if (at_ms > 0) {
        civil_text(at_ms, text);
        jsonw_kstr(w, key, text);
    }
}

static void coverage_write_row(struct coverage_list *l, const struct coverage_row *row)
{
    const struct coverage_figures *f = &row->sum;
    struct jsonw *w = &l->listing.w;
    struct buf message;

    jsonw_obj(w);
    jsonw_kstr(w, "kind", kind_name(row->kind));
    jsonw_kslice(w, "name", row->name);
    jsonw_kstr(w, "state", coverage_state(f));
    if (row->n_nodes > 0) {
        coverage_write_time(w, "since", l->now_ms - (int64_t)f->age_ms);
        coverage_write_time(w, "all_nodes_since", l->now_ms - (int64_t)row->least_age_ms);
    }
    jsonw_ku64(w, "requests", f->requests);
    jsonw_ku64(w, "applied", coverage_applied(f));
    coverage_write_time(w, "last_matched_at", f->matched.last_ms);
    jsonw_karr(w, "skipped");
    for (size_t i = 0; i < COVERAGE_REASONS; i++) {
        if (f->skipped[i].n > 0) {
            jsonw_obj(w);
            jsonw_kstr(w, "reason", coverage_reasons[i].name);
            jsonw_ku64(w, "requests", f->skipped[i].n);
            coverage_write_time(w, "last_at", f->skipped[i].last_ms);
            jsonw_obj_end(w);
        }
    }
    jsonw_arr_end(w);
    buf_init(&message, COVERAGE_MESSAGE_BYTES);
    coverage_describe(f, &message);
    coverage_describe_nodes(&l->report, row, &message);
    jsonw_kslice(w, "message", buf_slice(&message));
    buf_deinit(&message);
    jsonw_obj_end(w);
}

/* --- the call --- */

static bool coverage_write_step(struct call *c)
{
    struct coverage_list *l = CALL_STATE(c, coverage_list);
    const struct coverage_row *row = l->report.rows;

    if (row == NULL) {
        return false;
    }
    if (!l->only_gaps || coverage_has_gap(&row->sum)) {
        coverage_write_row(l, row);
    }
    l->report.rows = row->next;
    return true;
}

static void coverage_on_report(struct broadcast *others)
{
    struct coverage_list *l = CONTAINER_OF(others, struct coverage_list, report.others);
    struct jsonw *w = &l->listing.w;

    jsonw_init_obj(w, &l->call->out);
    jsonw_karr(w, "missing_nodes");
    for (size_t i = 0; i < others->n_missing; i++) {
        jsonw_slice(w, others->missing[i]);
    }
    jsonw_arr_end(w);
    jsonw_karr(w, "items");
    listing_start(l->call, &l->listing, coverage_write_step, listing_close);
}

static void coverage_gather(struct call *c)
{
    struct coverage_list *l = CALL_STATE(c, coverage_list);

    l->now_ms = consensus_time(c->api->cfg.consensus).now_ms;
    coverage_report_gather(&l->report, c->api->cfg.gov, &c->arena, coverage_on_report);
}

static bool coverage_next_of_kind(struct coverage_list *l, enum kind k)
{
    const struct fsm *f = listing_fsm(l->call);

    if (l->kind.n > 0 && !slice_eq(l->kind, slice_str(kind_name(k)))) {
        return false;
    }
    if (l->name.n > 0) {
        return l->at.name.n == 0 && l->name.n <= NAME_BYTES_MAX && fsm_get(f, k, l->name, &l->at);
    }
    return fsm_next(f, k, &l->at);
}

static void coverage_take(struct coverage_list *l)
{
    const size_t n = l->at.name.n;
    struct coverage_row *row = arena_zalloc(&l->call->arena, sizeof *row);
    char *cursor = arena_alloc(&l->call->arena, n + 1);

    cursor[0] = (char)l->at_kind;
    row->kind = l->at.kind;
    row->name = slice_of(memcpy(cursor + 1, l->at.name.p, n), n);
    row->sum.revision = l->at.revision;
    if (page_take(&l->listing.page, slice_of(cursor, n + 1))) {
        *l->tail = row;
        l->tail = &row->next;
    }
}

static bool coverage_find_step(struct call *c)
{
    struct coverage_list *l = CALL_STATE(c, coverage_list);

    if (l->at_kind >= ARRAY_LEN(coverage_kinds)) {
        return false;
    }
    if (!coverage_next_of_kind(l, coverage_kinds[l->at_kind])) {
        l->at_kind++;
        l->at = (struct resource){0};
    } else if (spec_is_child(l->at.name)) {
        l->at.name = fsm_each_past(l->at.name, l->past);
    } else if (subtree_lists(c, l->at.kind, l->at.name)) {
        coverage_take(l);
    }
    return !l->listing.page.more;
}

void coverage_status(struct call *c)
{
    struct coverage_list *l = CALL_STATE_NEW(c, coverage_list);
    struct page *page = &l->listing.page;

    if (!page_begin(c, NAME_BYTES_MAX + 1, page) || !page_limit(c, COVERAGE_PAGE, &page->left)) {
        return;
    }
    if (page->after.n > 0) {
        l->at_kind = (unsigned char)page->after.p[0];
        l->at.name = slice_of(page->after.p + 1, page->after.n - 1);
    }
    l->call = c;
    l->tail = &l->report.rows;
    l->kind = call_param(c, "kind");
    l->name = call_param(c, "name");
    if (slice_find(l->name, '/') > 0) { /* A value of `each` stands for its rule. */
        l->name.n = slice_find(l->name, '/');
    }
    l->only_gaps = call_flag(c, "gaps");
    listing_search(c, &l->listing, coverage_find_step, coverage_gather);
}
