/* Scores and dataset rows are in the authored store, which answers a statement with the rows or
 * groups that its result needs (rowdb/select.c). The values of scores come as a column that the
 * nodes get too. If the store cannot answer alone, all rows are loaded, page by page. */
#include "base/capacity/working_copies.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/text/percent.h"
#include "node/telemetry/model/sort_key.h"
#include "node/telemetry/query/paged_query.h"
#include "node/telemetry/query/run_i.h"

#define LOADER_TERM_BYTES 256
#define LOADER_FEW_SCORES 1000 /* Their traces are read sooner than all that match are found. */

/* Returns whether the rows that are being loaded are the items of a page by arrival time. */
static bool loader_lists(const struct query_run *r)
{
    const struct statement *s = &r->statement;

    return s->source == FROM_AUTHORED && statement_lists_arrivals(s);
}

static bool loader_is_after_cursor(const struct statement *s, const struct entity *e)
{
    struct buf key;
    bool is;

    buf_init(&key, SORT_KEY_BYTES_MAX);
    sort_key_add(s, e, &key);
    is = slice_cmp(buf_slice(&key), s->after) > 0;
    buf_deinit(&key);
    return is;
}

static void loader_on_page(struct cluster_query *f)
{
    struct query_run *r = CONTAINER_OF(f, struct query_run, loader.page);
    struct loader *l = &r->loader;
    const struct statement *s = &r->statement;
    const bool lists = loader_lists(r);
    bool more = f->page.next_us > 0;

    /* The archive has more. Its rows merge with those of targets, but not with a page or groups. */
    if (l->select.form != ROWDB_NOTHING && l->select.targets.n == 0 && (more || f->page.n > 0)) {
        l->select.form = ROWDB_NOTHING;
        buf_clear(l->rows);
        cluster_query_end(f);
        cluster_query_page(f, r->by, buf_slice(&l->query), 0, r->engine->mailbox, loader_on_page);
        return;
    }
    for (size_t i = 0; i < f->page.n; i++) {
        const struct entity e = {.item.row = f->page.rows[i]};

        if (!lists || (statement_covers(s, e.item.row.at_us) && statement_matches(s, &e))) {
            row_add(l->rows, &e.item.row);
            l->n_certain +=
                lists && loader_is_after_cursor(s, &e) && e.item.row.seen_us > f->page.next_us;
        }
    }
    l->select.has_indirect = l->select.has_indirect || f->has_indirect;
    l->has_all =
        l->select.targets.n > 0 && l->select.form == ROWDB_NOTHING && !f->archive.to_archive;
    /* Rows come in the order of such a page, so those that follow cannot enter it. */
    more = more && l->n_certain <= s->offset + s->limit;
    for (size_t i = 0; i < f->n_missing; i++) {
        run_miss(r, f->missing[i]);
    }
    if (f->unavailable) {
        r->status = Q_ENOQUORUM;
        errmsg_set(&r->err, PAGED_QUERY_UNAVAILABLE);
    } else if (f->n_lost > 0 || f->n_missing > 1) {
        run_warn(r, RUN_GAPS);
    }
    l->query.n = l->query_n;
    buf_printf(&l->query, "&after=%llu:", (unsigned long long)f->page.next_us);
    percent_encode_all(&l->query, f->page.next_id, PERCENT_LOWER);
    cluster_query_end(f);
    if (l->rows->full || (more && l->query.full)) {
        run_warn(r, RUN_TOO_LARGE);
    } else if (more && !run_is_over(r)) {
        cluster_query_next(f, buf_slice(&l->query), l->select.form != ROWDB_NOTHING);
        return;
    }
    l->then(r);
}

static void loader_begin(struct query_run *r, uint64_t since_us, struct buf *rows, run_step then)
{
    struct loader *l = &r->loader;

    l->rows = rows;
    buf_printf(&l->query, "&limit=%d", QUERY_LIMIT_MAX);
    if (loader_lists(r)) {
        buf_printf(&l->query, "&since=%llu&until=%llu",
                   (unsigned long long)(statement_first_arrival_us(&r->statement) / 1000),
                   (unsigned long long)(r->statement.received_until_us / 1000 +
                                        (r->statement.received_until_us < UINT64_MAX)));
    } else if (since_us > STATEMENT_EARLY_US) {
        buf_printf(&l->query, "&since=%llu",
                   (unsigned long long)((since_us - STATEMENT_EARLY_US) / 1000));
    }
    if (!r->all_teams) {
        buf_add_str(&l->query, "&team=");
        percent_encode_all(&l->query, r->team, PERCENT_LOWER);
    }
    l->query_n = l->query.n;
    l->n_certain = 0;
    l->then = then;
    cluster_query_select(&l->page, r->by, buf_slice(&l->query), loader_lists(r) ? NULL : &l->select,
                         r->engine->mailbox, loader_on_page);
}

/* Passes on the terms that compare one of @tags with one text. */
static void loader_add_terms(struct query_run *r, row_tags tags)
{
    const struct statement *s = &r->statement;

    for (size_t i = 0; i < s->n_local; i++) {
        const struct predicate *p = s->terms[i];

        if (p->op != PREDICATE_IN || p->n_values != 1 || p->values->text.n > LOADER_TERM_BYTES ||
            (p->operand.field->how != HOW_MEMBER && p->operand.field->how != HOW_TRACE)) {
            continue;
        }
        for (const struct query_name *n = query_names; n < query_names + QUERY_NAMES; n++) {
            if (n->tag == p->operand.field->tag && (tags >> n->tag & 1) != 0 &&
                r->loader.query.n < QUERY_BYTES_MAX / 2) {
                tags &= ~(ROW_TAG_BIT(n->tag));
                buf_printf(&r->loader.query, "&%s=", n->name);
                percent_encode_all(&r->loader.query, p->values->text, PERCENT_LOWER);
            }
        }
    }
}

struct loader_version {
    struct slice bytes;
    uint64_t seen_us;
    struct loader_version *newer;
};

/* Returns the bytes of the row that @v and its newer versions make. */
static struct slice loader_merge(struct query_run *r, const struct loader_version *v)
{
    struct row merged, row;

    if (v->newer == NULL) {
        return v->bytes;
    }
    (void)row_read(v->bytes, &merged);
    while ((v = v->newer) != NULL && row_read(v->bytes, &row) == 0) {
        row_merge(&row, &merged, &r->arena);
        merged = row;
    }
    buf_clear(&r->keys);
    row_add(&r->keys, &merged);
    return arena_slice(&r->arena, slice_of(r->keys.p + 4, r->keys.n - 4));
}

/* The stores and the archive may have versions of a score, and either may have the newest. */
static void loader_index_rows(struct query_run *r)
{
    struct strmap oldest; /* By the identity of a row. Most rows are older than those before. */
    const struct strmap_entry *e;
    struct slice bytes;
    struct row row;

    strmap_init(&oldest);
    for (struct slice rest = buf_slice(&r->score_rows);
         row_next(&rest, &bytes) == 1 && row_read(bytes, &row) == 0;) {
        const uint64_t id[] = {tangle_key(row.team, row.trace), tangle_key(row.team, row.id),
                               ROW_IS_PERMANENT(row.kind) ? rest.n : 0};
        const struct slice key = slice_of((const char *)id, sizeof id);
        struct loader_version *first = strmap_get(&oldest, key), **at = &first;

        while (*at != NULL && (*at)->seen_us < row.seen_us) {
            at = &(*at)->newer;
        }
        *at = arena_dup(&r->arena, &(struct loader_version){bytes, row.seen_us, *at}, sizeof **at);
        (void)strmap_put(&oldest, key, first);
    }
    for (size_t i = 0; (e = strmap_next(&oldest, &i)) != NULL;) {
        struct score_cell cell;

        bytes = loader_merge(r, e->value);
        (void)row_read(bytes, &row);
        cell = score_index_cell(&row, bytes);
        score_index_add(&r->scores, &cell);
    }
    strmap_deinit(&oldest);
}

static bool loader_wants_traces(const struct query_run *r)
{
    return r->loader.select.n_read > LOADER_FEW_SCORES && rated_may_help(r);
}

static void loader_on_scores(struct query_run *r)
{
    const struct rowdb_select *q = &r->loader.select;

    if (q->form != ROWDB_NOTHING && q->is_cut && loader_wants_traces(r) && !run_is_over(r)) {
        r->loader.wants_traces = true;
        coordinator_finish(r);
        return;
    }
    if (q->form != ROWDB_NOTHING && q->is_cut && !run_is_over(r)) {
        run_warn(r, RUN_TOO_LARGE);
    }
    if (q->form == ROWDB_VALUES) {
        (void)score_index_read(&r->scores, buf_slice(&r->score_rows));
    } else if (q->form == ROWDB_GROUPS) {
        (void)aggregate_merge(&r->collector.aggregate, buf_slice(&r->score_rows));
    } else if (r->status == 0) {
        loader_index_rows(r);
    }
    if (q->form == ROWDB_ROWS) {
        r->statement.offset -= q->skipped;
        r->statement.limit = q->limit > 0 ? q->limit : r->statement.limit;
    }
    r->after_load(r);
}

/* A summary does not know its requests, so their scores are repeated for it. */
void loader_make_column(struct query_run *r)
{
    const struct join_index *x = &r->engine->refresh.index;
    struct keymap values = {.n = 0};
    size_t n;

    r->sends_scores = r->sends_scores && r->loader.select.form == ROWDB_VALUES;
    if (!r->sends_scores) {
        return;
    }
    buf_add_slice(&r->score_column, buf_slice(&r->score_rows));
    for (const struct score_cell *c = score_index_cells(&r->scores, &n); n > 0 && r->has_index;
         n--, c++) {
        struct score_cell held = {.row = c->row};

        for (unsigned t = SCORE_TRACE; t <= SCORE_PARENT; t++) {
            const uint64_t holder = join_index_holder(x, c->keys[t]);

            if (holder != 0 && holder != c->keys[SCORE_TRACE] &&
                holder != held.keys[SCORE_HOLDER]) {
                held.keys[SCORE_HOLDER] = holder;
                score_index_write(&held, &values, &r->score_column);
            }
        }
    }
    keymap_clear(&values);
    r->sends_scores = !r->score_column.full;
}

/* Thread: authored, while the query waits. */
static bool loader_is_over(struct rowdb_select *q)
{
    const struct query_run *r = CONTAINER_OF(q, struct query_run, loader.select);
    const atomic_bool *client_left = r->query->client_left;

    return atomic_load(&r->is_canceled) || (client_left != NULL && atomic_load(client_left)) ||
           clock_mono_ms(clock_system()) >= r->until_ms || loader_wants_traces(r) ||
           (q->out->n > WORKING_SMALL_BYTES && !working_copies_have_room(q->out->n));
}

void loader_scores(struct query_run *r, uint64_t since_us, bool only_values, run_step then)
{
    const uint64_t first_us = since_us > STATEMENT_EARLY_US ? since_us - STATEMENT_EARLY_US : 0;

    r->loader.select =
        (struct rowdb_select){.team = r->team,
                              .all_teams = r->all_teams,
                              .statement = &r->statement,
                              .targets = buf_slice(&r->loader.targets),
                              .takes_values = only_values,
                              .takes_all = r->query->each != NULL,
                              .asks_indirect = r->loader.has_summaries,
                              .page_bytes = r->query->page_bytes,
                              .since_us = first_us > r->team_since_us ? first_us : r->team_since_us,
                              .is_over = loader_is_over,
                              .out = &r->score_rows};
    score_index_deinit(&r->scores);
    score_index_init(&r->scores);
    buf_clear(&r->score_rows);
    buf_clear(&r->loader.query);
    buf_printf(&r->loader.query, "content=%d&kind=%s",
               r->statement.kind != ROW_TRACE || r->statement.with_content ||
                   (r->statement.needs.tags & OPERAND_CONTENT) != 0,
               row_kind_text(r->statement.source == FROM_AUTHORED ? r->statement.kind : ROW_SCORE));
    if (r->statement.source == FROM_AUTHORED && statement_lists_arrivals(&r->statement)) {
        loader_add_terms(r, ROW_TAGS_ALL);
    } else if (r->statement.source == FROM_AUTHORED) {
        loader_add_terms(r, QUERY_BIT(id) | QUERY_BIT(trace) | QUERY_BIT(parent) | QUERY_BIT(name) |
                                QUERY_BIT(session) | QUERY_BIT(dataset) | QUERY_BIT(team));
    }
    r->after_load = then;
    loader_begin(r, since_us, &r->score_rows, loader_on_scores);
}

/* --- the scores of a page --- */

static void loader_add_target(struct query_run *r, unsigned tag, struct slice team, struct slice id)
{
    if (id.n > 0 && keyset_add(&r->loader.named, tangle_key(team, id) + tag)) {
        rowdb_add_target(&r->loader.targets, tag, team, id);
    }
}

static void loader_load_targets(struct query_run *r, run_step then)
{
    keyset_clear(&r->loader.named);
    if (r->loader.has_all || r->loader.targets.n == 0 || r->status != 0) {
        then(r);
    } else {
        loader_scores(r, r->scores_since_us, false, then);
    }
}

/* A score may name a request as its trace or as its parent, and a span without its trace. */
void loader_add_targets(struct query_run *r, const struct row *row)
{
    const struct slice request = row->kind == ROW_REQUEST ? row->id : row->request_id;

    loader_add_target(r, QUERY_TAG_trace, row->team, row->trace.n > 0 ? row->trace : row->id);
    loader_add_target(r, QUERY_TAG_parent, row->team, row->id);
    loader_add_target(r, QUERY_TAG_parent, row->team, row->span_id);
    loader_add_target(r, QUERY_TAG_parent, row->team, request);
    loader_add_target(r, QUERY_TAG_trace, row->team, request);
}

void loader_scores_of_rows(struct query_run *r, struct slice rows, run_step then)
{
    struct slice bytes;
    struct row row;

    buf_clear(&r->loader.targets);
    r->loader.has_summaries = false;
    while (row_next(&rows, &bytes) == 1) {
        if (row_read(bytes, &row) != 0) {
            continue;
        }
        r->loader.has_summaries |= ROW_IS_JOINED(row.kind);
        loader_add_targets(r, &row);
    }
    loader_load_targets(r, then);
}

void loader_scores_of_sessions(struct query_run *r, run_step then)
{
    for (size_t i = 0; i < r->collector.n_entries; i++) {
        const struct row *session = &r->collector.entries[i].item->row;

        loader_add_target(r, QUERY_TAG_session, session->team, session->id);
    }
    loader_load_targets(r, then);
}
