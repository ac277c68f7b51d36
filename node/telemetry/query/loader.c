/* Scores are in the authored store. They are loaded page by page, and evaluated here. The values of
 * scores come from memory instead, as a column that the nodes get too. */
#include "base/check.h"
#include "base/text/percent.h"
#include "node/telemetry/model/sort_key.h"
#include "node/telemetry/query/paged_query.h"
#include "node/telemetry/query/run_i.h"

#define LOADER_TERM_BYTES 256

/* Returns whether the rows that are being loaded are the items of a page by arrival time. */
static bool loader_lists(const struct query_run *r)
{
    const struct statement *s = &r->statement;

    return statement_lists_arrivals(s) &&
           (s->source == FROM_AUTHORED) == (r->loader.rows == &r->score_rows);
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
    const uint64_t view = f->view;
    bool more = f->page.next_us > 0;

    if (l->column.is_written && (more || f->page.n > 0)) { /* The archive has scores too. */
        l->column.is_written = false;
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
        cluster_query_page(f, r->by, buf_slice(&l->query), view, r->engine->mailbox,
                           loader_on_page);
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
    l->column.is_written = false;
    l->then = then;
    cluster_query_column(&l->page, r->by, buf_slice(&l->query),
                         rows == &r->score_rows && l->column.statement != NULL ? &l->column : NULL,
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

/* The record stores and the archive may have several versions of a score. The newest come first. */
static void loader_index_rows(struct query_run *r)
{
    struct strmap latest; /* Maps the identity of a row to its bytes. */
    const struct strmap_entry *e;
    struct slice bytes, *newer;
    struct row row, merged;

    strmap_init(&latest);
    for (struct slice rest = buf_slice(&r->score_rows);
         row_next(&rest, &bytes) == 1 && row_read(bytes, &row) == 0;) {
        const uint64_t id[] = {tangle_key(row.team, row.trace), tangle_key(row.team, row.id),
                               ROW_IS_PERMANENT(row.kind) ? rest.n : 0};

        newer = strmap_get(&latest, slice_of((const char *)id, sizeof id));
        if (newer != NULL && row_read(*newer, &merged) == 0) {
            row_merge(&merged, &row, &r->arena);
            buf_clear(&r->keys);
            row_add(&r->keys, &merged);
            bytes = arena_slice(&r->arena, slice_of(r->keys.p + 4, r->keys.n - 4));
        }
        (void)strmap_put(&latest, slice_of((const char *)id, sizeof id),
                         arena_dup(&r->arena, &bytes, sizeof bytes));
    }
    for (size_t i = 0; (e = strmap_next(&latest, &i)) != NULL;) {
        struct score_cell cell;

        newer = e->value;
        (void)row_read(*newer, &row);
        cell = score_index_cell(&row, *newer);
        score_index_add(&r->scores, &cell);
    }
    strmap_deinit(&latest);
}

static void loader_on_scores(struct query_run *r)
{
    if (r->loader.column.is_written) {
        (void)score_index_read(&r->scores, buf_slice(&r->score_rows));
    } else if (r->status == 0) {
        loader_index_rows(r);
    }
    r->after_load(r);
}

/* A summary does not know its requests, so their scores are repeated for it. */
void loader_make_column(struct query_run *r)
{
    const struct join_index *x = &r->engine->refresh.index;
    struct keymap values = {.n = 0};
    size_t n;

    r->sends_scores = r->sends_scores && r->loader.column.is_written;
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

void loader_scores(struct query_run *r, uint64_t since_us, bool only_values, run_step then)
{
    const uint64_t first_us = since_us > STATEMENT_EARLY_US ? since_us - STATEMENT_EARLY_US : 0;

    r->loader.column =
        (struct rowdb_column){.team = r->team,
                              .all_teams = r->all_teams,
                              .statement = only_values ? &r->statement : NULL,
                              .since_us = first_us > r->team_since_us ? first_us : r->team_since_us,
                              .erasures = authored_erasures(r->by->authored),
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
