/* Rate limits as they stand: what each node holds of them, and what nobody does.
 *
 * What a node has used of its share within the window is known to that node alone (a permit is used
 * without telling anybody, node/gov/permit/README.md), so it is not here; what is held covers it.
 * Only for a provider's `shares` are the nodes asked. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "node/admin/api/listing.h"
#include "node/gov/share_report.h"

static void limit_nodes(struct jsonw *w, const struct fsm *f, const struct permit_pool *p)
{
    const struct permit_share *s = NULL;

    jsonw_karr(w, "nodes");
    while ((s = permit_share_next(f, p->key, s)) != NULL) {
        bool lives;
        struct slice node = permit_share_owner(f, s, &lives);
        jsonw_obj(w);
        jsonw_kslice(w, "node", node);
        jsonw_ku64(w, "incarnation", s->inc);
        jsonw_ki64(w, "held", s->G - s->R);
        jsonw_ki64(w, "floor", s->floor);
        jsonw_kbool(w, "closing", !lives); /* Of a life that is over: free when it has cooled. */
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}

static const char *limit_owner(const struct permit_pool *p)
{
    return p->owner == KIND_LIMIT ? "limit" : p->owner == KIND_PROVIDER ? "provider" : "model";
}

static void limit_share(struct jsonw *w, const struct share_row *row)
{
    const int64_t borrowed = row->figures[SHARE_USED] - row->guaranteed;

    jsonw_obj(w);
    jsonw_kslice(w, "name", row->name);
    jsonw_ki64(w, "priority", row->priority);
    jsonw_ki64(w, "guaranteed", row->guaranteed);
    jsonw_ki64(w, "used", row->figures[SHARE_USED]);
    jsonw_ki64(w, "borrowed", borrowed > 0 ? borrowed : 0);
    jsonw_ki64(w, "waiting", row->figures[SHARE_WAITING]);
    jsonw_ki64(w, "spilled", row->figures[SHARE_SPILLED]);
    jsonw_ki64(w, "rejected", row->figures[SHARE_REJECTED]);
    jsonw_obj_end(w);
}

static void limit_shares(struct jsonw *w, const struct share_report *report, struct slice pool)
{
    size_t n;
    const struct share_row *rows = share_report_of(report, pool, &n);

    if (n == 0) {
        return;
    }
    jsonw_karr(w, "shares");
    for (size_t i = 0; i < n; i++) {
        if (share_report_shows(&rows[i])) {
            limit_share(w, &rows[i]);
        }
    }
    jsonw_arr_end(w);
    jsonw_kbool(w, "queues", rows->has_queue);
    jsonw_karr(w, "missing_nodes");
    for (size_t i = 0; i < report->others.n_missing; i++) {
        jsonw_slice(w, report->others.missing[i]);
    }
    jsonw_arr_end(w);
}

static void limit_json(struct jsonw *w, const struct fsm *f, const struct permit_pool *p,
                       const struct share_report *report)
{
    int64_t held = permit_held(f, p->key), window_ms = permit_window_ms(p->meter);

    jsonw_obj(w);
    jsonw_kslice(w, "name", p->name);
    jsonw_kstr(w, "of", limit_owner(p));
    jsonw_kstr(w, "rate", permit_meter_name(p->meter));
    jsonw_ki64(w, "limit", p->limit);
    jsonw_ki64(w, "held", held);
    jsonw_ki64(w, "free", p->limit > held ? p->limit - held : 0);
    jsonw_key(w, "resets_after_ms"); /* What is used is free again then; null: when it ends. */
    if (window_ms > 0) {
        jsonw_i64(w, window_ms);
    } else {
        jsonw_null(w);
    }
    limit_nodes(w, f, p);
    limit_shares(w, report, p->key);
    jsonw_obj_end(w);
}

/* --- the order of the list --- */

/* The list has limits before what is known of providers, by name. The state orders pools by owner
 * and rate first, so the list merges one run of pools for each of those pairs. */
static const enum kind limit_owners[] = {KIND_LIMIT, KIND_PROVIDER, KIND_MODEL};
#define LIMIT_RUNS (ARRAY_LEN(limit_owners) * METER_N_)

struct limit_summary { /* One rate of a limit with `each`. */
    struct spec spec;
    struct slice name;
    enum meter meter;
    struct slice first; /* The names of the values that count begin with this. */
    uint64_t n;
    i128 held;
    const struct permit_pool *top[PAGE_VALUES_MAX]; /* Those that hold the most come first. */
    int64_t top_held[PAGE_VALUES_MAX];
    size_t n_top;
};

struct limit_list {
    struct listing listing;
    struct call *call;
    struct share_report report;
    struct slice name, prefix; /* As asked for. */
    bool folds;
    size_t n_values;                            /* How many values a summary lists. */
    const struct permit_pool *runs[LIMIT_RUNS]; /* The next pool of each, or NULL. */
    size_t n_runs;
    const struct permit_pool **summed; /* The run that @summary is reading, or NULL. */
    struct limit_summary summary;
    char cursor[PAGE_CURSOR_BYTES_MAX];
};

static bool limit_is_value(const struct permit_pool *p)
{
    return p->owner == KIND_LIMIT && spec_is_child(p->name);
}

static struct slice limit_parent(const struct permit_pool *p)
{
    return slice_of(p->name.p, slice_find(p->name, '/'));
}

/* The values in one summary have the same cursor. */
static struct slice limit_cursor(const struct limit_list *l, const struct permit_pool *p,
                                 char out[PAGE_CURSOR_BYTES_MAX])
{
    const size_t n = l->folds && limit_is_value(p) ? limit_parent(p).n + 1 : p->name.n;

    ASSERT(n <= NAME_BYTES_MAX);
    out[0] = (char)(p->owner != KIND_LIMIT);
    memcpy(out + 1, p->name.p, n);
    out[n + 1] = 0;
    out[n + 2] = (char)p->meter;
    return slice_of(out, n + 3);
}

/* Returns the pool after @key if it belongs to the same run. */
static const struct permit_pool *limit_after(const struct fsm *f, struct slice key)
{
    const struct permit_pool *p = permit_pool_next(f, &(struct permit_pool){.key = key});

    return p != NULL && slice_starts(p->key, slice_of(key.p, 2)) ? p : NULL;
}

/* Returns the first pool of a run whose name is not below @name. */
static const struct permit_pool *limit_seek(const struct fsm *f, enum kind owner, enum meter meter,
                                            struct slice name)
{
    char key[2 + NAME_BYTES_MAX + 1] = {(char)owner, (char)meter};
    const size_t n = name.n < sizeof key - 2 ? name.n : sizeof key - 2;

    memcpy(key + 2, name.p, n);
    return limit_after(f, slice_of(key, 2 + n));
}

/* Returns the pool after @p, or for a value of `each`, after all values of its limit. */
static const struct permit_pool *limit_pass(const struct fsm *f, const struct permit_pool *p)
{
    char past[NAME_BYTES_MAX + 1];

    return limit_is_value(p) ? limit_seek(f, p->owner, p->meter, fsm_each_past(p->name, past))
                             : limit_after(f, p->key);
}

/* Returns the run whose next pool is the next of the list, or NULL at the end. */
static const struct permit_pool **limit_next_run(struct limit_list *l)
{
    char a[PAGE_CURSOR_BYTES_MAX], b[PAGE_CURSOR_BYTES_MAX];
    const struct permit_pool **least = NULL;

    for (const struct permit_pool **run = l->runs; run < l->runs + l->n_runs; run++) {
        if (*run != NULL && (least == NULL ||
                             slice_cmp(limit_cursor(l, *run, a), limit_cursor(l, *least, b)) < 0)) {
            least = run;
        }
    }
    return least;
}

/* --- summaries of limits with `each` --- */

/* Returns false if the limit has gone or has no `each` any more. Its values are about to end. */
static bool limit_read_each(struct call *c, struct slice name, struct spec *ret)
{
    struct resource r;

    return fsm_get(listing_fsm(c), KIND_LIMIT, name, &r) &&
           spec_parse(KIND_LIMIT, name, r.spec, &c->arena, ret, NULL) == 0 && ret->limit.each.n > 0;
}

static void limit_summary_begin(struct call *c, struct limit_list *l,
                                const struct permit_pool **run)
{
    struct limit_summary *s = &l->summary;

    s->name = limit_parent(*run);
    s->meter = (*run)->meter;
    s->first =
        slice_str(arena_printf(&c->arena, "%.*s/%.*s", SLICE_FMT(s->name), SLICE_FMT(l->prefix)));
    s->n = s->n_top = 0;
    s->held = 0;
    l->summed = run;
    *run = limit_seek(listing_fsm(c), KIND_LIMIT, s->meter, s->first);
}

static void limit_summary_add(struct limit_summary *s, const struct permit_pool *p, int64_t held,
                              size_t n_values)
{
    size_t at = s->n_top < n_values ? s->n_top++ : n_values;

    s->n++;
    s->held += held;
    for (; at > 0 && s->top_held[at - 1] < held; at--) {
        if (at < n_values) {
            s->top[at] = s->top[at - 1];
            s->top_held[at] = s->top_held[at - 1];
        }
    }
    if (at < n_values) {
        s->top[at] = p;
        s->top_held[at] = held;
    }
}

static void limit_summary_json(struct limit_list *l, const struct fsm *f)
{
    const struct limit_summary *s = &l->summary;
    struct jsonw *w = &l->listing.w;

    jsonw_obj(w);
    jsonw_kslice(w, "name", s->name);
    jsonw_kstr(w, "of", "limit");
    jsonw_kslice(w, "each", s->spec.limit.each);
    jsonw_kstr(w, "rate", permit_meter_name(s->meter));
    jsonw_ki64(w, "limit", s->spec.limit.rates.of[s->meter]);
    jsonw_ki64(w, "held", (int64_t)MIN(s->held, INT64_MAX));
    jsonw_ku64(w, "values", s->n);
    jsonw_karr(w, "items");
    for (size_t i = 0; i < s->n_top; i++) {
        limit_json(w, f, s->top[i], &l->report);
    }
    jsonw_arr_end(w);
    jsonw_obj_end(w);
}

static void limit_summary_step(struct limit_list *l, const struct fsm *f)
{
    const struct permit_pool *p = *l->summed;
    struct limit_summary *s = &l->summary;
    char past[NAME_BYTES_MAX + 1];

    if (p != NULL && slice_starts(p->name, s->first)) {
        if (p->live) {
            limit_summary_add(s, p, permit_held(f, p->key), l->n_values);
        }
        *l->summed = limit_after(f, p->key);
        return;
    }
    limit_summary_json(l, f);
    (void)snprintf(past, sizeof past, "%.*s0", SLICE_FMT(s->name)); /* 0 follows the slash. */
    *l->summed = limit_seek(f, KIND_LIMIT, s->meter, slice_str(past));
    l->summed = NULL;
}

/* --- the call --- */

static bool limit_list_step(struct call *c)
{
    struct limit_list *l = CONTAINER_OF(c->listing, struct limit_list, listing);
    const struct fsm *f = listing_fsm(c);
    struct page *page = &l->listing.page;
    const struct permit_pool **run, *p;
    char space[PAGE_CURSOR_BYTES_MAX];
    bool is_summed, is_new;

    if (l->summed != NULL) {
        limit_summary_step(l, f);
        return true;
    }
    run = limit_next_run(l);
    if (run == NULL) {
        return false;
    }
    p = *run;
    is_summed = l->folds && limit_is_value(p) && !spec_is_child(l->name);
    is_new = slice_cmp(limit_cursor(l, p, space), page->after) > 0;
    if (l->name.n > 0 && !slice_eq(is_summed ? limit_parent(p) : p->name, l->name)) {
        *run = NULL;
    } else if (!subtree_lists(c, p->owner, p->name) ||
               (is_summed && !(is_new && limit_read_each(c, limit_parent(p), &l->summary.spec) &&
                               l->summary.spec.limit.rates.of[p->meter] > 0))) {
        *run = limit_pass(f, p);
    } else if (!is_summed && !(is_new && p->live)) {
        *run = limit_after(f, p->key);
    } else if (page_take(page, page->after)) {
        page->after = limit_cursor(l, p, l->cursor);
        if (is_summed) {
            limit_summary_begin(c, l, run);
        } else {
            limit_json(&l->listing.w, f, p, &l->report);
            *run = limit_after(f, p->key);
        }
    }
    return !page->more;
}

/* Places each run at the cursor, or at the name that was asked for. */
static void limit_list_seek(struct call *c, struct limit_list *l)
{
    const struct slice after = l->listing.page.after;
    const struct slice rest = after.n > 0 ? slice_of(after.p + 1, after.n - 1) : SLICE("");
    const bool is_past_limits = after.n > 0 && after.p[0] != 0;

    for (size_t i = is_past_limits; i < ARRAY_LEN(limit_owners); i++) {
        const bool is_limit = limit_owners[i] == KIND_LIMIT;
        struct slice from =
            is_limit != is_past_limits ? slice_of(rest.p, slice_find(rest, 0)) : SLICE("");

        if (l->name.n > 0 && is_limit && l->folds &&
            limit_read_each(c, l->name, &l->summary.spec)) {
            from = slice_str(arena_join(&c->arena, l->name, SLICE("/")));
        } else if (l->name.n > 0) {
            from = l->name;
        }
        for (int m = 0; m < METER_N_; m++) {
            l->runs[l->n_runs] = limit_seek(listing_fsm(c), limit_owners[i], (enum meter)m, from);
            l->n_runs += l->runs[l->n_runs] != NULL;
        }
    }
}

static void limit_on_report(struct broadcast *others)
{
    struct limit_list *l = CONTAINER_OF(others, struct limit_list, report.others);
    struct call *c = l->call;

    limit_list_seek(c, l);
    listing_open(c, &l->listing);
    listing_start(c, &l->listing, limit_list_step, listing_close);
}

void limits_status(struct call *c)
{
    struct limit_list *l = arena_zalloc(&c->arena, sizeof *l);

    if (!page_begin(c, sizeof l->cursor, &l->listing.page)) {
        return;
    }
    l->n_values = call_number(c, "values", 1);
    l->call = c;
    l->name = call_param(c, "name");
    l->prefix = call_param(c, "prefix");
    l->folds = call_flag(c, "each");
    if (l->prefix.n > 0 && !l->folds) {
        call_error(c, 400, "invalid_request", "prefix: it needs each=true.");
        return;
    }
    if (c->within.n == 0) { /* A team sees none of the limits that have shares. */
        share_report_local(c->api->cfg.gov, &c->arena, &l->report);
    }
    share_report_gather(&l->report, c->api->cfg.gov, &c->arena, limit_on_report);
}
