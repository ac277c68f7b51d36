/* Joined rows, and requests that have joined no trace, are filtered, counted and ranked here. A
 * tangled row only shows which trace to read, so nothing but the period or the driver applies to
 * it. */
#include <endian.h>

#include "node/telemetry/model/joined.h"
#include "node/telemetry/model/sort_key.h"
#include "node/telemetry/scan/scan_i.h"

#define MATCH_SKEW_US 60000000u /* How long after its request a span may seem to start. */

void match_begin(struct scan *c)
{
    const struct statement *s = &c->statement;

    aggregate_init(&c->aggregate, s);
    owners_init(&c->owners, s);
    memset(&c->bar, UINT8_MAX, sizeof c->bar);
    if (c->request.after.n > 0) {
        memcpy(&c->floor, c->request.after.p, sizeof c->floor);
    }
}

/* --- filters --- */

static bool match_has_scores(const struct scan *c)
{
    return (c->request.flags & SCAN_SCORES) != 0;
}

static bool match_test(const void *arg, const struct entity *e)
{
    return predicate_matches(arg, e);
}

static bool operand_is_column(const struct operand *o)
{
    return operand_is_number(o) && operand_is_local(o) &&
           (o->field->how == HOW_MEMBER || o->field->how == HOW_OPTIONAL);
}

/* Returns whether @p compares a column of texts with one text, which the dictionary decides. */
static bool match_is_word(const struct selection *s, const struct predicate *p)
{
    return s->n > 0 && p->op == PREDICATE_IN && p->n_values == 1 && p->values->type == VALUE_TEXT &&
           p->operand.field->type == OPERAND_TEXT && p->operand.field->how == HOW_MEMBER &&
           (s->role != SELECTION_LONE || p->operand.field->tag != QUERY_TAG_name) &&
           !p->operand.of_trace && (predicate_tags(p) & ~s->columns->tags) == 0;
}

static void match_term(struct selection *s, const struct predicate *p)
{
    i128 min = 0, max = UINT64_MAX;

    if (match_is_word(s, p)) {
        const unsigned tag = p->operand.field->tag;
        const uint64_t code = columns_find_word(s->columns, &s->columns->v[tag], p->values->text);

        selection_keep_range(s, tag, code, code);
        return;
    }
    if (p->op < PREDICATE_LT || p->op > PREDICATE_GTE || !operand_is_column(&p->operand)) {
        selection_keep(s, predicate_tags(p), match_test, p);
        return;
    }
    if (p->op <= PREDICATE_LTE) {
        max = i128_min(max, p->values->number - (p->op == PREDICATE_LT));
    } else {
        min = i128_max(min, p->values->number + (p->op == PREDICATE_GT));
    }
    s->n = min <= max ? s->n : 0;
    selection_keep_range(s, p->operand.field->tag, (uint64_t)min, (uint64_t)max);
}

static void match_driver(struct scan *c)
{
    if (c->statement.driver != NULL) {
        match_term(&c->selection, c->statement.driver);
    }
}

/* Returns whether the selected rows decide the term @i. */
static bool match_decides(const struct scan *c, size_t i)
{
    const struct statement *q = &c->statement;

    if (c->selection.role == SELECTION_JOINED) {
        return joined_has_predicate(q->terms[i], match_has_scores(c));
    }
    return i < q->n_local || ((c->selection.role == SELECTION_LONE || !q->needs.needs_trace) &&
                              (match_has_scores(c) || !q->needs.needs_scores));
}

/* The terms that the columns can decide come first, so that few rows have to be decoded. Those on
 * sessions and users apply to their sums. */
static void match_terms(struct scan *c)
{
    struct selection *s = &c->selection;

    if ((c->statement.source & FROM_OWNERS) != 0) {
        match_driver(c);
        return;
    }
    for (int decodes = 0; decodes < 2; decodes++) {
        for (size_t i = 0; i < c->statement.n_terms && s->n > 0; i++) {
            const struct predicate *p = c->statement.terms[i];

            if (((predicate_tags(p) & ~s->columns->tags) != 0) == decodes && match_decides(c, i)) {
                match_term(s, p);
            }
        }
    }
}

/* Joined rows cannot decide an any(), but often another alternative of its term already holds. So
 * a count has to read only the traces for which none does. */
static bool match_has_alternatives(const struct scan *c)
{
    const struct statement *q = &c->statement;
    bool has =
        q->source == FROM_TRACES && (c->request.flags & SCAN_COUNT) != 0 && joined_sieve(q) == NULL;

    for (size_t i = 0; i < q->n_terms && has; i++) {
        has = q->terms[i]->op == PREDICATE_OR ||
              joined_has_predicate(q->terms[i], match_has_scores(c));
    }
    return has;
}

static bool match_is_settled(const void *arg, const struct entity *e)
{
    const struct scan *c = arg;
    bool is = true;

    for (size_t i = 0; i < c->statement.n_terms && is; i++) {
        const struct predicate *term = c->statement.terms[i];

        is = joined_has_predicate(term, match_has_scores(c));
        for (const struct predicate *p = term->first; p != NULL && !is; p = p->next) {
            is = joined_has_predicate(p, false) && predicate_matches(p, e);
        }
    }
    return is;
}

static bool match_is_unsettled(const void *arg, const struct entity *e)
{
    return !match_is_settled(arg, e);
}

static void match_keep_settled(struct scan *c, bool is_settled)
{
    row_tags tags = 0;

    for (size_t i = 0; i < c->statement.n_terms; i++) {
        for (const struct predicate *p = c->statement.terms[i]->first; p != NULL; p = p->next) {
            tags |= joined_has_predicate(p, false) ? predicate_tags(p) : 0;
        }
    }
    selection_keep(&c->selection, tags, is_settled ? match_is_settled : match_is_unsettled, c);
}

/* --- groups --- */

struct group_memo {
    uint64_t code;
    int64_t bucket_us;
    struct aggregate_cell *cells;
};

/* A row whose keys were seen before in the block goes straight to its group. */
static void match_add_by_codes(struct scan *c, row_tags key_tags, row_tags measure_tags)
{
    struct selection *s = &c->selection;
    const struct column *varying[COLUMNS_TAGS];
    struct group_memo memos[SELECTION_MEMO] = {{0}};
    const size_t n_varying = s->n_varying;

    memcpy(varying, s->varying, sizeof varying);
    selection_view(s, measure_tags);
    for (size_t k = 0; k < s->n; k++) {
        const uint64_t code = selection_code(s->columns, varying, n_varying, s->v[k]);
        struct group_memo *memo = &memos[selection_slot(code)];
        int64_t bucket_us;

        selection_load(s, s->v[k]);
        bucket_us = aggregate_bucket(&c->aggregate, s->item->item.row.at_us);
        if (memo->cells != NULL && memo->code == code && memo->bucket_us == bucket_us) {
            aggregate_add_to(&c->aggregate, memo->cells, s->item);
            continue;
        }
        selection_view(s, key_tags | measure_tags);
        selection_load(s, s->v[k]);
        *memo = (struct group_memo){code, bucket_us, aggregate_add(&c->aggregate, s->item)};
        selection_view(s, measure_tags);
    }
}

static void match_add_owners(struct scan *c)
{
    const struct statement *q = &c->statement;
    struct selection *s = &c->selection;
    row_tags tags = OWNERS_TAGS;

    for (size_t i = 0; i < q->needs.n_anys; i++) {
        tags |= predicate_tags(q->needs.anys[i]);
    }
    selection_view(s, tags);
    for (size_t k = 0; k < s->n; k++) {
        selection_load(s, s->v[k]);
        owners_add(&c->owners, s->item);
    }
}

static void match_add_groups(struct scan *c)
{
    const struct statement *q = &c->statement;
    struct selection *s = &c->selection;
    row_tags key_tags = 0, tags = calendar_has_buckets(&q->calendar) ? QUERY_BIT(at_us) : 0;

    for (size_t i = 0; i < q->n_group; i++) {
        key_tags |= operand_tags(&q->group[i]);
    }
    for (size_t i = 0; i < q->n_measures; i++) {
        tags |= q->measures[i].kind != MEASURE_COUNT ? operand_tags(&q->measures[i].operand) : 0;
        tags |= q->measures[i].skips_own ? OPERAND_OWN_CALL : 0;
    }
    tags |= s->role == SELECTION_JOINED ? JOINED_REPEATED : 0;
    selection_view(s, key_tags);
    if (selection_has_codes(s)) {
        match_add_by_codes(c, key_tags, tags);
        return;
    }
    selection_view(s, key_tags | tags);
    for (size_t k = 0; k < s->n; k++) {
        selection_load(s, s->v[k]);
        (void)aggregate_add(&c->aggregate, s->item);
    }
}

static void match_add(struct scan *c)
{
    match_terms(c);
    if (c->selection.n > 0) {
        ((c->statement.source & FROM_OWNERS) != 0 ? match_add_owners : match_add_groups)(c);
    }
}

/* Selects the stored rows that are whole records, for a query without joined rows. */
static void match_scope_whole(struct scan *c)
{
    scope_source(c);
    scope_period(c);
    scope_team(c);
}

void match_aggregate(struct scan *c)
{
    if ((c->request.flags & SCAN_JOINED) == 0) {
        match_scope_whole(c);
        match_add(c);
        return;
    }
    if (joined_has_statement(&c->statement, match_has_scores(c))) {
        scope_joined(c);
        match_add(c);
    } else if (match_has_alternatives(c)) {
        scope_joined(c);
        match_keep_settled(c, true);
        match_add(c);
    }
    scope_requests(c, false);
    match_add(c);
}

/* --- seeds --- */

struct leads { /* The first eight bytes of the ranks that can still enter the response. */
    uint64_t min, max;
};

static struct leads match_leads(const struct scan *c, bool is_ranked, struct slice after)
{
    const struct seed cursor = scan_call_seed(true, after, 0);
    struct leads l = {c->floor.rank[0] == is_ranked ? scan_call_lead(&c->floor) : 0,
                      c->bar.rank[0] == is_ranked ? scan_call_lead(&c->bar) : UINT64_MAX};

    if (is_ranked && scan_call_lead(&cursor) > l.min) {
        l.min = scan_call_lead(&cursor);
    }
    return c->floor.rank[0] > is_ranked || c->bar.rank[0] < is_ranked ? (struct leads){1, 0} : l;
}

static void match_keep_leads(struct scan *c, bool is_ranked, unsigned tag, bool descends)
{
    const struct leads l = match_leads(c, is_ranked, c->statement.after);

    selection_keep_range(&c->selection, tag, descends ? ~l.max : l.min, descends ? ~l.min : l.max);
}

static uint64_t match_trace(const struct selection *s, size_t k)
{
    return columns_numbers(s->columns, s->columns->traces_at)[s->v[k]];
}

static void match_add_seed(struct scan *c, bool is_ranked, struct slice order, uint64_t trace)
{
    const struct seed seed = scan_call_seed(is_ranked, order, trace);
    const size_t limit = c->request.limit;

    if (memcmp(&seed, &c->floor, sizeof seed) <= 0 || memcmp(&seed, &c->bar, sizeof seed) >= 0) {
        return;
    }
    buf_add(&c->data, &seed, sizeof seed);
    if (c->data.n >= 2 * limit * sizeof seed && scan_call_sort_seeds(&c->data, limit) == limit) {
        memcpy(&c->bar, c->data.p + c->data.n - sizeof seed, sizeof seed);
    }
}

/* Ranks the selected rows by their start alone, after applying @filter. */
static void match_add_by_start(struct scan *c, bool is_ranked, void (*filter)(struct scan *c))
{
    struct selection *s = &c->selection;
    const struct column *starts = &s->columns->v[QUERY_TAG_at_us];
    const bool descends = !is_ranked || c->statement.sort[0].descends;

    match_keep_leads(c, is_ranked, QUERY_TAG_at_us, descends);
    filter(c);
    for (size_t k = s->n; k-- > 0;) {
        const uint64_t at_us = starts->min + columns_code(s->columns, starts, s->v[k]);
        const uint64_t lead = htobe64(descends ? ~at_us : at_us);

        match_add_seed(c, is_ranked, slice_of((const char *)&lead, sizeof lead), match_trace(s, k));
    }
}

static bool match_has_lead(const void *arg, const struct entity *e)
{
    const struct scan *c = arg;
    const struct ordering *first = &c->statement.sort[0];
    const uint64_t number = operand_number(&first->operand, e);

    return c->bar.rank[0] > 1 || (first->descends ? ~number : number) <= scan_call_lead(&c->bar);
}

/* Ranks the selected rows by their sort keys. */
static void match_add_by_order(struct scan *c)
{
    const struct statement *q = &c->statement;
    const struct seed cursor = scan_call_seed(true, q->after, 0);
    struct selection *s = &c->selection;
    row_tags tags = QUERY_BIT(at_us);

    s->n = c->bar.rank[0] > 0 ? s->n : 0;
    if (operand_is_column(&q->sort[0].operand)) {
        match_keep_leads(c, true, q->sort[0].operand.field->tag, q->sort[0].descends);
    }
    match_terms(c);
    if (operand_is_number(&q->sort[0].operand)) {
        selection_keep(s, operand_tags(&q->sort[0].operand), match_has_lead, c);
    }
    for (size_t i = 0; i < q->n_sort; i++) {
        tags |= operand_tags(&q->sort[i].operand);
    }
    selection_view(s, s->n > 0 ? tags : 0);
    for (size_t k = s->n; k-- > 0;) {
        size_t n;

        selection_load(s, s->v[k]);
        buf_clear(&c->scratch);
        sort_key_add_order(q, s->item, &c->scratch);
        n = c->scratch.n < SEED_RANK_BYTES ? c->scratch.n : SEED_RANK_BYTES - 1;
        if (memcmp(c->scratch.p, cursor.rank + 1, n) >= 0) {
            match_add_seed(c, true, buf_slice(&c->scratch), match_trace(s, k));
        }
    }
}

static void match_seed_whole(struct scan *c)
{
    const struct statement *q = &c->statement;
    const enum selection_role role = c->selection.role;
    bool sorts = (c->request.flags & SCAN_RANKED) != 0;

    for (const struct ordering *o = q->sort; o < q->sort + q->n_sort && sorts; o++) {
        sorts = o->operand.field->how == HOW_SCORE ? match_has_scores(c)
                : role == SELECTION_JOINED         ? joined_has_operand(&o->operand)
                                                   : operand_is_local(&o->operand);
    }
    if (c->selection.n > 0 && sorts) {
        match_add_by_order(c);
    } else if (c->selection.n > 0) {
        match_add_by_start(c, false, match_terms);
    }
}

/* An item starts when one of its rows does, but a driver may match only another of them. */
static void match_seed_tangled(struct scan *c)
{
    const struct statement *q = &c->statement;

    if (c->selection.n > 0) {
        match_add_by_start(c,
                           (c->request.flags & SCAN_RANKED) != 0 && q->driver == NULL &&
                               scan_call_ranks_by_start(q),
                           match_driver);
    }
}

/* Joined rows lack content, so the rows that they were made of are searched. An item starts no
 * later than its rows, which ranks them if the newest come first. The query knows which trace a
 * request has joined. */
static void match_seed_parts(struct scan *c, const struct predicate *sieve)
{
    const struct statement *q = &c->statement;
    const bool is_ranked =
        (c->request.flags & SCAN_RANKED) != 0 && scan_call_ranks_by_start(q) && q->sort[0].descends;
    const struct leads l = match_leads(c, is_ranked, SLICE(""));
    const uint64_t first_us = q->since_us > ~l.max ? q->since_us : ~l.max;
    struct selection *s = &c->selection;
    const struct columns *t = s->columns;

    scope_parts(c);
    selection_keep_range(s, QUERY_TAG_at_us,
                         first_us > MATCH_SKEW_US ? first_us - MATCH_SKEW_US : 0, ~l.min);
    match_term(s, sieve);
    for (size_t k = s->n; k-- > 0;) {
        const uint64_t lead =
            htobe64(~operand_add(columns_number(t, QUERY_TAG_at_us, s->v[k]), MATCH_SKEW_US));
        const bool is_request = columns_number(t, QUERY_TAG_kind, s->v[k]) == ROW_REQUEST;

        match_add_seed(c, is_ranked, slice_of((const char *)&lead, sizeof lead),
                       is_request ? columns_numbers(t, t->requests_at)[s->v[k]]
                                  : match_trace(s, k));
    }
}

static void match_seed_joined(struct scan *c)
{
    const bool only_tangled = (c->request.flags & SCAN_ONLY_TANGLED) != 0;
    const struct predicate *sieve = joined_sieve(&c->statement);

    if (sieve != NULL) {
        match_seed_parts(c, sieve);
    } else if (!only_tangled || !joined_has_statement(&c->statement, match_has_scores(c))) {
        scope_joined(c);
        if (only_tangled && match_has_alternatives(c)) {
            match_keep_settled(c, false);
        }
        match_seed_whole(c);
    }
    if (!only_tangled) {
        scope_requests(c, false);
        match_seed_whole(c);
    }
    /* A summary does not know the ids of its spans. */
    if (c->selection.scores.has_traceless &&
        (c->statement.source != FROM_RECORDS || c->statement.needs.needs_trace)) {
        scope_traceless(c);
        match_add_by_start(c, false, scope_team);
    }
    scope_requests(c, true);
    match_seed_tangled(c);
}

void match_seeds(struct scan *c)
{
    const uint64_t flags = c->request.flags;
    const bool all_tangled =
        (flags & SCAN_ALL_TANGLED) != 0 || (c->statement.source & FROM_TOTALS) != 0;

    if ((flags & SCAN_JOINED) != 0) {
        match_seed_joined(c);
        return;
    }
    if (all_tangled) {
        scope_source(c);
        if (c->statement.driver == NULL) {
            scope_period(c);
        }
        scope_team(c);
        match_seed_tangled(c);
    } else if ((flags & SCAN_ONLY_TANGLED) == 0) {
        match_scope_whole(c);
        match_seed_whole(c);
    }
}
