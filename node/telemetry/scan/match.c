/* Rows that are whole records are filtered, counted and ranked here. A tangled row, or a row of a
 * query about traces, only shows which trace to read, so nothing but the period or the driver
 * applies to it. */
#include <endian.h>

#include "node/telemetry/model/sort_key.h"
#include "node/telemetry/scan/scan_i.h"

void match_begin(struct scan *c)
{
    const struct statement *s = &c->statement;

    c->tangle.all = (c->request.flags & SCAN_ALL_TANGLED) != 0;
    keyset_add_written(&c->tangle.keys, c->request.tangle);
    aggregate_init(&c->aggregate, s);
    buf_init(&c->tangled, HEAD_BYTES_MAX);
    memset(&c->bar, UINT8_MAX, sizeof c->bar);
    if (c->request.after.n > 0) {
        memcpy(&c->floor, c->request.after.p, sizeof c->floor);
    }
}

/* --- filters --- */

static bool match_is_team(const void *arg, const struct entity *e)
{
    return slice_eq(e->item.row.team, *(const struct slice *)arg);
}

void match_source(struct scan *c)
{
    const enum query_source source = c->statement.source;
    const bool is_seed = c->request.op == SCAN_SEEDS || c->request.op == SCAN_AGGREGATE;

    selection_keep_range(&c->selection, QUERY_TAG_kind, ROW_REQUEST,
                         source == FROM_REQUESTS             ? c->statement.kind
                         : source == FROM_RECORDS && is_seed ? ROW_TRACE - 1
                                                             : ROW_TRACE);
}

void match_scope(struct scan *c)
{
    match_source(c);
    if ((c->request.flags & SCAN_ALL_TEAMS) == 0) {
        selection_keep(&c->selection, QUERY_BIT(team), match_is_team, &c->request.team);
    }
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

static void match_period(struct scan *c)
{
    c->selection.n = c->statement.until_us > 0 ? c->selection.n : 0;
    selection_keep_range(&c->selection, QUERY_TAG_at_us, c->statement.since_us,
                         c->statement.until_us - 1);
}

/* The terms that the columns can decide come first, so that few rows have to be decoded. */
static void match_terms(struct scan *c)
{
    struct selection *s = &c->selection;

    for (int decodes = 0; decodes < 2; decodes++) {
        for (size_t i = 0; i < c->statement.n_local && s->n > 0; i++) {
            const struct predicate *p = c->statement.terms[i];

            if (((predicate_tags(p) & ~s->columns->tags) != 0) == decodes) {
                match_term(s, p);
            }
        }
    }
}

/* Moves the tangled rows from the selection to c->tangled. */
static void match_split(struct scan *c)
{
    struct selection *s = &c->selection;
    const struct columns *t = s->columns;
    const uint64_t *identities = columns_numbers(t, t->identities_at);
    const bool all = (c->statement.source & FROM_TOTALS) != 0 || c->tangle.all;
    bool has_minutes = false;
    size_t kept = 0;

    buf_clear(&c->tangled);
    if (s->n == 0 || (!all && c->tangle.keys.n == 0)) {
        return;
    }
    for (size_t i = 0; i < t->n_minutes && !all && !has_minutes; i++) {
        has_minutes = keyset_has(&c->tangle.keys, columns_numbers(t, t->minutes_at)[i] | 1);
    }
    selection_view(s, TANGLE_LINK_TAGS);
    for (size_t k = 0; k < s->n && !all; k++) {
        const uint32_t i = s->v[k];
        bool is = t->identities_at > 0 && keyset_has(&c->tangle.keys, identities[i]);

        if (!is && has_minutes) {
            selection_load(s, i);
            is = tangle_has_minute(&c->tangle, &s->entity.item.row);
        }
        if (is) {
            buf_add(&c->tangled, &i, sizeof i);
        } else {
            s->v[kept++] = i;
        }
    }
    if (all) {
        buf_add(&c->tangled, s->v, s->n * sizeof *s->v);
    }
    s->n = kept;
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
        bucket_us = aggregate_bucket(&c->aggregate, s->entity.item.row.at_us);
        if (memo->cells != NULL && memo->code == code && memo->bucket_us == bucket_us) {
            aggregate_add_to(&c->aggregate, memo->cells, &s->entity);
            continue;
        }
        selection_view(s, key_tags | measure_tags);
        selection_load(s, s->v[k]);
        *memo = (struct group_memo){code, bucket_us, aggregate_add(&c->aggregate, &s->entity)};
        selection_view(s, measure_tags);
    }
}

void match_aggregate(struct scan *c)
{
    const struct statement *q = &c->statement;
    struct selection *s = &c->selection;
    row_tags key_tags = 0, tags = calendar_has_buckets(&q->calendar) ? QUERY_BIT(at_us) : 0;

    match_period(c);
    match_scope(c);
    match_split(c);
    match_terms(c);
    for (size_t i = 0; i < q->n_group; i++) {
        key_tags |= operand_tags(&q->group[i]);
    }
    for (size_t i = 0; i < q->n_measures; i++) {
        tags |= q->measures[i].kind != MEASURE_COUNT ? operand_tags(&q->measures[i].operand) : 0;
    }
    if (s->n == 0) {
        return;
    }
    selection_view(s, key_tags);
    if (selection_has_codes(s)) {
        match_add_by_codes(c, key_tags, tags);
        return;
    }
    selection_view(s, key_tags | tags);
    for (size_t k = 0; k < s->n; k++) {
        selection_load(s, s->v[k]);
        (void)aggregate_add(&c->aggregate, &s->entity);
    }
}

/* --- seeds --- */

static uint64_t seed_lead(const struct seed *s)
{
    uint64_t lead;

    memcpy(&lead, s->rank + 1, sizeof lead);
    return be64toh(lead);
}

struct leads { /* The first eight bytes of the ranks that can still enter the response. */
    uint64_t min, max;
};

static struct leads match_leads(const struct scan *c, bool is_ranked)
{
    const struct seed cursor = scan_call_seed(true, c->statement.after, 0);
    struct leads l = {c->floor.rank[0] == is_ranked ? seed_lead(&c->floor) : 0,
                      c->bar.rank[0] == is_ranked ? seed_lead(&c->bar) : UINT64_MAX};

    if (is_ranked && seed_lead(&cursor) > l.min) {
        l.min = seed_lead(&cursor);
    }
    return c->floor.rank[0] > is_ranked || c->bar.rank[0] < is_ranked ? (struct leads){1, 0} : l;
}

static void match_keep_leads(struct scan *c, bool is_ranked, unsigned tag, bool descends)
{
    const struct leads l = match_leads(c, is_ranked);

    selection_keep_range(&c->selection, tag, descends ? ~l.max : l.min, descends ? ~l.min : l.max);
}

static void match_add_seed(struct scan *c, bool is_ranked, struct slice order, size_t i)
{
    const struct columns *t = c->selection.columns;
    const struct seed seed = scan_call_seed(is_ranked, order, columns_numbers(t, t->traces_at)[i]);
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

        match_add_seed(c, is_ranked, slice_of((const char *)&lead, sizeof lead), s->v[k]);
    }
}

static bool match_has_lead(const void *arg, const struct entity *e)
{
    const struct scan *c = arg;
    const struct ordering *first = &c->statement.sort[0];
    const uint64_t number = operand_number(&first->operand, e);

    return c->bar.rank[0] > 1 || (first->descends ? ~number : number) <= seed_lead(&c->bar);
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
        sort_key_add_order(q, &s->entity, &c->scratch);
        n = c->scratch.n < SEED_RANK_BYTES ? c->scratch.n : SEED_RANK_BYTES - 1;
        if (memcmp(c->scratch.p, cursor.rank + 1, n) >= 0) {
            match_add_seed(c, true, buf_slice(&c->scratch), s->v[k]);
        }
    }
}

static void match_driver(struct scan *c)
{
    if (c->statement.driver != NULL) {
        match_term(&c->selection, c->statement.driver);
    }
}

/* An update may change a record of any period, so only a request is filtered here. */
static void match_recent(struct scan *c)
{
    const bool is_whole = c->statement.source == FROM_REQUESTS;

    selection_keep_range(&c->selection, QUERY_TAG_seen_us, c->request.since_us, UINT64_MAX);
    match_scope(c);
    if (is_whole) {
        match_period(c);
    }
    match_add_by_start(c, false, is_whole ? match_terms : match_driver);
}

/* An item starts when one of its rows does, but a driver may match only another of them. */
void match_seeds(struct scan *c)
{
    const struct statement *q = &c->statement;
    const bool is_ranked = (c->request.flags & SCAN_RANKED) != 0;
    struct selection *s = &c->selection;
    bool sorts_rows = is_ranked;

    if ((c->request.flags & SCAN_RECENT) != 0) {
        match_recent(c);
        return;
    }
    for (size_t i = 0; i < q->n_sort; i++) {
        sorts_rows = sorts_rows && operand_is_local(&q->sort[i].operand);
    }
    if (q->driver == NULL) {
        match_period(c);
    }
    match_scope(c);
    match_split(c);
    s->n = (c->request.flags & SCAN_ONLY_TANGLED) != 0 ? 0 : s->n;
    match_period(c);
    if (s->n > 0 && sorts_rows) {
        match_add_by_order(c);
    } else if (s->n > 0) {
        match_add_by_start(c, false, match_terms);
    }
    s->n = c->tangled.n / sizeof *s->v;
    if (s->n > 0) {
        memcpy(s->v, c->tangled.p, c->tangled.n);
        match_add_by_start(c, is_ranked && q->driver == NULL && scan_call_ranks_by_start(q),
                           match_driver);
    }
}
