#include "node/admin/usage/usage_spans.h"

#include "base/check.h"
#include "base/jsonw.h"
#include "base/text/utf8.h"
#include "node/telemetry/model/statement.h"

#define HOUR_US         3600000000ull
#define SPANS_KEY_BYTES (64u << 10)

/* The measures of both queries. A user can claim all but the last. */
enum { REQUESTS, ERRORS, INPUT, CACHED, OUTPUT, COST, N_CLAIMED, TRACED = N_CLAIMED };

struct usage_claim {
    struct usage_claim *next, *next_in_queue;
    struct usage_row row; /* Without sums. */
    i128 left[N_CLAIMED];
    i128 traced_pusd;
    bool is_traced; /* The user made calls that did not pass the gateway. */
};

void usage_spans_init(struct usage_spans *s)
{
    strmap_init(&s->claims);
    strmap_init(&s->queues);
    s->all = NULL;
    s->teams = NULL;
    s->is_narrow = false;
}

void usage_spans_deinit(struct usage_spans *s)
{
    strmap_deinit(&s->claims);
    strmap_deinit(&s->queues);
}

/* The ledger's rows belong to the period in which their hour starts. */
static uint64_t spans_next_hour_us(int64_t ms)
{
    const uint64_t us = ((uint64_t)ms * 1000 + HOUR_US - 1) / HOUR_US * HOUR_US;

    return us < CALENDAR_US_MAX ? us : CALENDAR_US_MAX;
}

struct slice usage_spans_query(const struct usage_spans *s, enum usage_spans_source source)
{
    static const char *const names[SPANS_HOUR] = {"key", "model", "provider", "node"};
    struct jsonw_object query;
    struct jsonw *w = jsonw_begin(&query);

    jsonw_kstr(w, "from", source == SPANS_OF_REQUESTS ? "requests" : "records");
    row_json_time(w, "since", spans_next_hour_us(s->period->from_ms));
    row_json_time(w, "until", spans_next_hour_us(s->period->to_ms));
    jsonw_ku64(w, "limit", STATEMENT_GROUPS_MAX);
    if (source == SPANS_OF_TEAMS) {
        /* A request has a name or a source only from its span. */
        jsonw_kstr(w, "filter", "user=* (kind!=request or not own_user=* or name=* or source=*)");
        jsonw_kstr(w, "group", "team");
        jsonw_kstr(w, "measures", "count");
        return jsonw_finish(&query, s->arena);
    }
    /* The ledger has only the requests that reached a provider. One that it has under an
     * inferred user must not claim the usage of an anonymous one. */
    jsonw_kstr(
        w, "filter",
        arena_printf(
            s->arena,
            "user=* (kind!=request or provider=*) user_inferred=false " STATEMENT_WITH_OWN_CALLS
            "%s",
            s->is_narrow ? s->teams : ""));
    jsonw_karr(w, "group");
    jsonw_str(w, "kind");
    jsonw_str(w, "team");
    jsonw_str(w, "user");
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (s->uses[i]) {
            jsonw_str(w, names[i]);
        }
    }
    jsonw_arr_end(w);
    if (s->uses[SPANS_HOUR]) {
        jsonw_kstr(w, "bucket", "hour");
        jsonw_kstr(w, "zone", "UTC");
    }
    jsonw_kstr(w, "measures",
               "count,sum(error),sum(input_tokens),sum(cached_tokens),sum(output_tokens),"
               "sum(gateway_cost),sum(traced_cost)");
    return jsonw_finish(&query, s->arena);
}

bool usage_spans_narrow(struct usage_spans *s, const struct result *r)
{
    struct jsonw w;
    struct buf term;

    buf_init(&term, SIZE_MAX);
    buf_add_str(&term, " team=(");
    for (size_t i = 0; i < r->n_groups; i++) {
        const struct value *team = r->groups[i].keys;

        buf_add_str(&term, i > 0 ? "," : "");
        jsonw_init(&w, &term); /* Filters quote as JSON does. */
        jsonw_slice(&w, team->type == VALUE_TEXT ? team->text : SLICE(""));
    }
    buf_add_u8(&term, ')');
    s->teams = arena_strdup(s->arena, buf_slice(&term));
    buf_deinit(&term);
    return r->n_groups > 0;
}

/* Writes what the report tells apart of @r, except its user. */
static void spans_write_key(const struct usage_spans *s, const struct usage_row *r, struct buf *out)
{
    const struct slice values[SPANS_HOUR] = {r->dims.at[USAGE_KEY], r->dims.at[USAGE_MODEL],
                                             r->dims.at[USAGE_PROVIDER], r->node};

    buf_add_u32le(out, s->uses[SPANS_HOUR] ? r->hour : 0);
    buf_add_slice(out, r->dims.at[USAGE_TEAM]);
    for (size_t i = 0; i < ARRAY_LEN(values); i++) {
        buf_add_u8(out, 0);
        buf_add_slice(out, s->uses[i] ? values[i] : SLICE(""));
    }
    buf_add_u8(out, 0);
}

/* A report's values have the ledger's limit, and end at a NUL. */
static struct slice spans_text(const struct usage_spans *s, const struct value *v)
{
    size_t n = v->type == VALUE_TEXT ? slice_find(v->text, 0) : 0;

    return n > 0 ? arena_slice(s->arena, utf8_cut(slice_of(v->text.p, n), USAGE_TEXT_BYTES_MAX))
                 : SLICE("");
}

static struct usage_row spans_row(const struct usage_spans *s, const struct result_group *g)
{
    const uint64_t at_us =
        s->uses[SPANS_HOUR] ? (uint64_t)g->time_us : spans_next_hour_us(s->period->from_ms);
    struct usage_row r = {.hour = (uint32_t)(at_us / HOUR_US), .node = SLICE("")};
    struct slice *const values[SPANS_HOUR] = {&r.dims.at[USAGE_KEY], &r.dims.at[USAGE_MODEL],
                                              &r.dims.at[USAGE_PROVIDER], &r.node};
    const struct value *key = g->keys + 1;

    for (size_t i = 0; i < USAGE_DIMS; i++) {
        r.dims.at[i] = SLICE("");
    }
    r.dims.at[USAGE_TEAM] = spans_text(s, key++);
    r.dims.at[USAGE_USER] = spans_text(s, key++);
    for (size_t i = 0; i < ARRAY_LEN(values); i++) {
        *values[i] = s->uses[i] ? spans_text(s, key++) : SLICE("");
    }
    return r;
}

static struct usage_claim *spans_claim(struct usage_spans *s, const struct usage_row *r)
{
    struct usage_claim *c;
    struct buf key;
    size_t n;

    buf_init(&key, SPANS_KEY_BYTES);
    spans_write_key(s, r, &key);
    n = key.n;
    buf_add_slice(&key, r->dims.at[USAGE_USER]);
    c = strmap_get(&s->claims, buf_slice(&key));
    if (c == NULL) {
        c = arena_alloc(s->arena, sizeof *c);
        *c = (struct usage_claim){.next = s->all, .row = *r};
        c->next_in_queue = strmap_put(&s->queues, slice_of(key.p, n), c);
        (void)strmap_put(&s->claims, buf_slice(&key), c);
        s->all = c;
    }
    buf_deinit(&key);
    return c;
}

void usage_spans_add(struct usage_spans *s, enum usage_spans_source source, const struct result *r)
{
    for (const struct result_group *g = r->groups; g < r->groups + r->n_groups; g++) {
        const struct usage_row row = spans_row(s, g);
        const bool is_request = slice_eq(g->keys->text, SLICE("request"));
        const struct value *m = g->measures;
        struct usage_claim *c = spans_claim(s, &row);

        for (size_t i = 0; i < N_CLAIMED && is_request; i++) {
            c->left[i] += source == SPANS_OF_RECORDS ? m[i].number : -m[i].number;
        }
        if (source == SPANS_OF_RECORDS) {
            c->traced_pusd += m[TRACED].number;
            c->is_traced = c->is_traced || m[TRACED].number > 0 ||
                           (!is_request && m[INPUT].number + m[OUTPUT].number > 0);
        }
    }
}

static bool claim_is_open(const struct usage_claim *c)
{
    bool is = false;

    for (size_t i = 0; i < N_CLAIMED; i++) {
        is = is || c->left[i] > 0;
    }
    return is;
}

/* Returns how much of @available the claim takes. */
static i128 claim_take(struct usage_claim *c, size_t measure, i128 available)
{
    const i128 n = i128_max(0, i128_min(c->left[measure], available));

    c->left[measure] -= n;
    return n;
}

/* Returns what goes with @taken of @whole, of its @part. Records do not have such parts. */
static i128 claim_share(i128 part, i128 taken, i128 whole)
{
    return taken == whole ? part : (i128)((double)part * (double)taken / (double)whole);
}

/* The other amounts go with the cost, or where use costs nothing, with the tokens. */
static void claim_move_prices(const struct usage_sums *whole, struct usage_sums *from,
                              struct usage_sums *to)
{
    const bool by_cost = whole->cost_pusd > 0;
    const i128 all = by_cost ? whole->cost_pusd
                             : (i128)whole->input_tokens + whole->output_tokens + whole->requests;
    const i128 taken =
        by_cost ? to->cost_pusd : (i128)to->input_tokens + to->output_tokens + to->requests;

    to->discount_pusd = claim_share(whole->discount_pusd, taken, all);
    to->markup_pusd = claim_share(whole->markup_pusd, taken, all);
    from->discount_pusd -= to->discount_pusd;
    from->markup_pusd -= to->markup_pusd;
}

static bool claim_move(struct usage_claim *c, struct usage_sums *from, struct usage_sums *to)
{
    uint64_t *const counts[][2] = {{&from->requests, &to->requests},
                                   {&from->errors, &to->errors},
                                   {&from->input_tokens, &to->input_tokens},
                                   {&from->cached_tokens, &to->cached_tokens},
                                   {&from->output_tokens, &to->output_tokens}};
    const struct usage_sums whole = *from;
    bool has_moved = false;

    *to = (struct usage_sums){.cost_pusd = claim_take(c, COST, from->cost_pusd)};
    for (size_t i = 0; i < ARRAY_LEN(counts); i++) {
        *counts[i][1] = (uint64_t)claim_take(c, i, *counts[i][0]);
        *counts[i][0] -= *counts[i][1];
        has_moved = has_moved || *counts[i][1] > 0;
    }
    if (!has_moved && to->cost_pusd == 0) {
        return false;
    }
    to->cache_write_tokens =
        (uint64_t)claim_share(whole.cache_write_tokens, to->input_tokens, whole.input_tokens);
    to->cache_write_pusd = claim_share(whole.cache_write_pusd, to->cost_pusd, whole.cost_pusd);
    to->tool_fees_pusd = claim_share(whole.tool_fees_pusd, to->cost_pusd, whole.cost_pusd);
    claim_move_prices(&whole, from, to);
    from->cost_pusd -= to->cost_pusd;
    from->cache_write_tokens -= to->cache_write_tokens;
    from->cache_write_pusd -= to->cache_write_pusd;
    from->tool_fees_pusd -= to->tool_fees_pusd;
    return true;
}

bool usage_spans_split(struct usage_spans *s, struct usage_row *rest, struct usage_row *ret)
{
    struct usage_claim *first, *c;
    struct buf key;

    if (s->queues.n_live == 0 || rest->dims.at[USAGE_USER].n > 0 ||
        (rest->is_day && s->uses[SPANS_HOUR])) {
        return false;
    }
    buf_init(&key, SPANS_KEY_BYTES);
    spans_write_key(s, rest, &key);
    first = strmap_get(&s->queues, buf_slice(&key));
    while (first != NULL && !claim_is_open(first)) {
        first = first->next_in_queue;
    }
    (void)(first != NULL ? strmap_put(&s->queues, buf_slice(&key), first)
                         : strmap_remove(&s->queues, buf_slice(&key)));
    buf_deinit(&key);
    *ret = *rest;
    for (c = first; c != NULL && !claim_move(c, &rest->sums, &ret->sums);) {
        c = c->next_in_queue;
    }
    ret->dims.at[USAGE_USER] = c != NULL ? c->row.dims.at[USAGE_USER] : SLICE("");
    return c != NULL;
}

bool usage_spans_next_traced(struct usage_spans *s, struct usage_row *ret, i128 *ret_pusd)
{
    while (s->all != NULL && !s->all->is_traced) {
        s->all = s->all->next;
    }
    if (s->all == NULL) {
        return false;
    }
    *ret = s->all->row;
    *ret_pusd = s->all->traced_pusd;
    s->all = s->all->next;
    return true;
}
