/* Answers a statement with as few rows as possible. Rows that it names by an indexed field are
 * looked up. Otherwise the catalog picks them in order, until the page is certain. */
#include <string.h>

#include "base/mem.h"
#include "node/telemetry/model/keyset.h"
#include "node/telemetry/model/tangle.h"
#include "node/telemetry/rowdb/pick.h"
#include "node/telemetry/rowdb/rowdb_i.h"
#include "node/telemetry/store/erasures.h"

#define SELECT_PICKS       4096 /* At a time, if their rows may not match. */
#define SELECT_INDEXES_MAX 200000
#define SELECT_BYTES_MAX   (1u << 30)
#define SELECT_LOAD_FACTOR 8 /* Rows that are read in the order of their keys cost so much less. */

struct rowdb_selection {
    struct rowdb_view *view;
    struct buf todo; /* The struct rowdb_key of indexes, or the struct pick of rows. */
    size_t at;       /* The next of them. */
    struct entity row;
    bool is_lookup, is_done;
    /* For a lookup. */
    struct rowdb_key entry; /* Where the present index continues; empty at its beginning. */
    struct keyset found;
    /* For picks. */
    struct picker picker;
    struct pick_rank floor, cursor;
    uint64_t n_certain; /* The rows that are written, and certainly follow the cursor. */
    bool has_picked, counts, is_full;
};

/* Reads the row at @k into s->row. Returns 1 if it matches, 0 if not, or an error. */
static int select_read(struct rowdb *db, struct rowdb_select *q, const struct rowdb_key *k,
                       struct slice *ret_bytes, struct errmsg *err)
{
    const struct statement *s = q->statement;
    struct entity *e = &q->selection->row;
    struct rowdb_record r;
    int rv = rowdb_get(db, q->selection->view, k, &r, err);

    q->n_read++;
    if (rv != 0 || r.row.seen_us < q->since_us || erasures_cover(db->cfg.erasures, &r.row)) {
        return rv;
    }
    *ret_bytes = r.bytes;
    if (q->targets.n > 0) {
        return 1;
    }
    e->item.row = r.row;
    e->item.row.at_us = tangle_start_us(&r.row);
    rv = r.row.kind == (uint64_t)s->kind && statement_covers(s, e->item.row.at_us);
    for (size_t i = 0; i < s->n_local && rv == 1; i++) {
        rv = predicate_matches(s->terms[i], e);
    }
    return rv;
}

static void select_write(struct rowdb_select *q, struct slice bytes)
{
    buf_add_u32le(q->out, (uint32_t)bytes.n);
    buf_add_slice(q->out, bytes);
}

/* --- lookups --- */

static void select_add_index(struct rowdb *db, struct rowdb_selection *s,
                             const struct rowdb_group *g, unsigned tag, struct slice value)
{
    const struct rowdb_key index =
        rowdb_index_for(db, g, &(struct query){.terms = {{tag, value}}, .n_terms = 1});

    buf_add(&s->todo, &index, sizeof index);
}

static void select_plan_targets(struct rowdb *db, struct rowdb_select *q)
{
    struct slice rest = q->targets, team, id;
    char group[ROWDB_GROUP_BYTES];
    uint64_t tag;

    while (row_varint(&rest, &tag) && row_text(&rest, &team) && row_text(&rest, &id)) {
        const struct rowdb_group *g;

        rowdb_group_id(db, team, SLICE(""), group);
        g = strmap_get(&db->groups, slice_of(group, sizeof group));
        if (g != NULL && id.n > 0) {
            select_add_index(db, q->selection, g, (unsigned)tag, id);
        }
    }
}

void rowdb_add_target(struct buf *targets, unsigned tag, struct slice team, struct slice id)
{
    row_add_varint(targets, tag);
    row_add_text(targets, team);
    row_add_text(targets, id);
}

static bool select_names_rows(const struct predicate *p, unsigned tag)
{
    bool does = p->op == PREDICATE_IN && p->operand.field->tag == tag &&
                (p->operand.field->how == HOW_MEMBER || p->operand.field->how == HOW_TRACE);

    for (size_t i = 0; does && i < p->n_values; i++) {
        does = p->values[i].type == VALUE_TEXT && p->values[i].text.n > 0;
    }
    return does;
}

/* Returns the most selective term that has an index and that the catalog cannot decide, or NULL. */
static const struct predicate *select_driver(const struct statement *s)
{
    static const unsigned tags[] = {QUERY_TAG_id, QUERY_TAG_trace, QUERY_TAG_parent,
                                    QUERY_TAG_session, QUERY_TAG_user};

    for (size_t t = 0; t < (s->kind == ROW_SCORE ? ARRAY_LEN(tags) : 2); t++) {
        for (size_t i = 0; i < s->n_local && (catalog_tags(s->kind) >> tags[t] & 1) == 0; i++) {
            if (select_names_rows(s->terms[i], tags[t])) {
                return s->terms[i];
            }
        }
    }
    return NULL;
}

static bool select_wants(const struct rowdb_select *q, const struct rowdb_group *g)
{
    const struct statement *s = q->statement;
    struct entity *e = &q->selection->row;
    bool wants = (g->dataset.n > 0) == (s->kind != ROW_SCORE) &&
                 (q->all_teams || slice_eq(g->team, q->team));

    e->item.row.team = g->team;
    e->item.row.dataset = g->dataset;
    for (size_t i = 0; i < s->n_local && wants; i++) {
        wants = !pick_reads_only(s->terms[i],
                                 QUERY_BIT(team) | (g->dataset.n > 0 ? QUERY_BIT(dataset) : 0)) ||
                predicate_matches(s->terms[i], e);
    }
    return wants;
}

/* Returns false if there would be too many indexes to seek. */
static bool select_plan_driver(struct rowdb *db, struct rowdb_select *q, const struct predicate *p)
{
    struct rowdb_selection *s = q->selection;
    const struct strmap_entry *e;

    for (size_t at = 0; (e = strmap_next(&db->groups, &at)) != NULL;) {
        for (size_t n = select_wants(q, e->value) ? p->n_values : 0; n > 0; n--) {
            select_add_index(db, s, e->value, p->operand.field->tag, p->values[n - 1].text);
        }
        if (s->todo.n > SELECT_INDEXES_MAX * sizeof(struct rowdb_key)) {
            buf_clear(&s->todo);
            return false;
        }
    }
    return true;
}

static int select_look_up(struct rowdb *db, struct rowdb_select *q, size_t rows, struct errmsg *err)
{
    struct rowdb_selection *s = q->selection;
    const struct rowdb_key *indexes = (const struct rowdb_key *)(const void *)s->todo.p;
    const size_t n = s->todo.n / sizeof *indexes;
    struct kv_iter *it = n > 0 ? kv_iter_new(db->kv, s->view->snapshot) : NULL;
    int rv = 0, ended;

    while (s->at < n && rows > 0 && rv >= 0) {
        const struct slice index = rowdb_key_slice(&indexes[s->at]);
        bool more = kv_iter_seek(it, index, s->entry.n > 0 ? rowdb_key_slice(&s->entry) : index);

        for (; more && rows > 0 && rv >= 0; more = kv_iter_next(it), rows--) {
            const struct rowdb_key k = rowdb_index_row(kv_iter_key(it));
            struct slice bytes;

            if (keyset_add(&s->found, slice_hash(rowdb_key_slice(&k), 0)) &&
                (rv = select_read(db, q, &k, &bytes, err)) == 1) {
                select_write(q, bytes);
            }
        }
        s->entry.n = 0;
        if (more) {
            rowdb_key_add(&s->entry, kv_iter_key(it).p, kv_iter_key(it).n);
        }
        s->at += !more;
        rows -= rows > 0;
    }
    ended = it != NULL ? kv_iter_end(it, err) : 0;
    s->is_done = s->at == n;
    return rv < 0 ? rv : ended;
}

/* --- picks --- */

static bool select_has_cursor(const struct rowdb_select *q)
{
    return q->selection->picker.is_ordered && q->statement->after.n > 0;
}

/* The picks are those of the present rows, so they need a view of the same change. */
static int select_pick(struct rowdb *db, struct rowdb_select *q)
{
    const struct catalog *c = rowdb_catalog(db, q->statement->kind);
    struct rowdb_selection *s = q->selection;
    struct picker *p = &s->picker;
    const bool is_certain = p->is_ordered && p->is_exact;

    rowdb_view_release(s->view);
    s->view = rowdb_view(db, 0);
    if (c == NULL || s->view == NULL) {
        return c == NULL ? Q_ETOOBIG : Q_EAGAIN;
    }
    if (!s->has_picked) {
        q->has_total = p->is_ordered && q->statement->wants_total;
        q->total = q->has_total && p->is_exact ? pick_count(p, c) : 0;
        s->counts = q->has_total && !p->is_exact;
        s->cursor = select_has_cursor(q) ? pick_cursor(p) : s->cursor;
        s->floor = s->counts ? s->floor : s->cursor;
        if (is_certain && !select_has_cursor(q)) {
            q->skipped = pick_skip(p, c, q->statement->offset, &s->floor);
        }
    }
    /* One row may be the cursor's own, and one more shows whether another page follows. */
    pick_next(p, c,
              is_certain ? q->statement->offset - q->skipped + q->statement->limit + 2
                         : SELECT_PICKS,
              &s->floor, &s->todo);
    s->has_picked = true;
    s->at = 0;
    s->is_done = s->todo.n == 0;
    return 0;
}

/* Call this before the @n picks of a rank. Returns whether they lie before the page. */
static bool select_passes_over(struct rowdb_select *q, size_t n)
{
    const struct statement *page = q->statement;
    struct rowdb_selection *s = q->selection;
    uint64_t listed = q->skipped + s->n_certain;

    if (listed <= page->offset && !select_has_cursor(q)) {
        const bool passes = s->picker.is_exact && listed + n <= page->offset;

        q->skipped = listed + (passes ? n : 0);
        s->n_certain = 0;
        buf_clear(q->out);
        return passes;
    }
    listed -= listed < page->offset ? listed : page->offset;
    if (!s->is_full && listed > 1 && listed <= page->limit && q->page_bytes > 0 &&
        q->out->n >= q->page_bytes) {
        q->limit = (size_t)listed - 1;
    }
    s->is_full = listed > page->limit || q->limit > 0;
    s->is_done = s->is_full && !s->counts;
    return false;
}

static int select_follow(struct rowdb *db, struct rowdb_select *q, size_t rows, struct errmsg *err)
{
    struct rowdb_selection *s = q->selection;
    const struct pick *v = (const struct pick *)(const void *)s->todo.p;
    const size_t n = s->todo.n / sizeof *v;

    while (s->at < n && rows > 0) {
        const struct pick *p = &v[s->at];
        const struct rowdb_key k = rowdb_key(ROWDB_ROW, p->row.key, sizeof p->row.key);
        const int place = select_has_cursor(q) ? pick_order(&p->rank, &s->cursor) : 1;
        struct slice bytes;
        size_t same = 1;
        int rv;

        if (s->picker.is_ordered && (s->at == 0 || pick_order(&p[-1].rank, &p->rank) != 0)) {
            while (s->at + same < n && pick_order(&p[same].rank, &p->rank) == 0) {
                same++;
            }
            if (select_passes_over(q, same)) {
                s->at += same;
                continue;
            }
        }
        rv = s->is_done ? 0 : select_read(db, q, &k, &bytes, err);
        if (rv < 0 || s->is_done) {
            return rv;
        }
        q->total += s->counts && rv == 1;
        if (rv == 1 && place >= 0 && !s->is_full) {
            select_write(q, bytes);
            s->n_certain += place > 0;
        }
        s->at++;
        rows--;
    }
    return 0;
}

/* --- the steps --- */

static void select_begin(struct rowdb *db, struct rowdb_select *q)
{
    struct rowdb_selection *s = q->selection = mem_zalloc(sizeof *s);
    const struct predicate *driver = q->targets.n == 0 ? select_driver(q->statement) : NULL;

    buf_init(&s->todo, SELECT_BYTES_MAX);
    select_plan_targets(db, q);
    s->is_lookup = q->targets.n > 0 || (driver != NULL && select_plan_driver(db, q, driver));
    if (s->is_lookup) {
        s->view = rowdb_view(db, 0);
    } else {
        pick_init(&s->picker, q, ++db->catalogs.walks);
    }
}

static int select_find_indirect(struct rowdb *db, struct rowdb_select *q, size_t rows,
                                struct errmsg *err)
{
    const int rv = rowdb_catalogs_load(db, SELECT_LOAD_FACTOR * rows, err);
    const struct catalog *scores = rowdb_catalog(db, ROW_SCORE);
    char group[ROWDB_GROUP_BYTES];

    rowdb_group_id(db, q->team, SLICE(""), group);
    q->has_indirect =
        rv != 0 || scores == NULL || catalog_has_indirect(scores, q->all_teams ? NULL : group);
    return rowdb_read_status(db, rv, err);
}

/* Returns 1 if work remains. */
static int select_run(struct rowdb *db, struct rowdb_select *q, size_t rows, struct errmsg *err)
{
    struct rowdb_selection *s = q->selection;
    int rv = s->view != NULL ? rowdb_view_check(s->view, err) : 0;

    rv = rv == 0 && q->asks_indirect ? select_find_indirect(db, q, rows, err) : rv;
    if (rv != 0 || s->is_lookup) {
        rv = rv != 0 ? rv : rowdb_read_status(db, select_look_up(db, q, rows, err), err);
        return rv != 0 ? rv : !s->is_done;
    }
    if (q->takes_values && !pick_has_groups(&s->picker)) {
        return rowdb_column_step(db, q, SELECT_LOAD_FACTOR * rows, err);
    }
    if (s->at * sizeof(struct pick) == s->todo.n) {
        rv = rowdb_read_status(db, rowdb_catalogs_load(db, SELECT_LOAD_FACTOR * rows, err), err);
        if (rv == 0 && pick_has_groups(&s->picker) &&
            rowdb_catalog(db, q->statement->kind) != NULL) {
            if (!pick_groups(&s->picker, rowdb_catalog(db, q->statement->kind), q->out)) {
                return 1;
            }
            q->form = ROWDB_GROUPS;
            return 0;
        }
        rv = rv != 0 ? rv : select_pick(db, q);
    }
    rv = rv != 0 ? rv : rowdb_read_status(db, select_follow(db, q, rows, err), err);
    return rv != 0 ? rv : !s->is_done;
}

int rowdb_select_step(struct rowdb *db, struct rowdb_select *q, size_t rows, struct errmsg *err)
{
    int rv = db->incomplete ? Q_EAGAIN : 0;

    if (rv == 0 && q->targets.n == 0 && q->statement->source != FROM_AUTHORED) {
        return rowdb_column_step(db, q, SELECT_LOAD_FACTOR * rows, err);
    }
    if (rv == 0 && q->selection == NULL) {
        select_begin(db, q);
    }
    rv = rv != 0 ? rv : select_run(db, q, rows, err);
    if (rv == 1 && !q->out->full && (q->is_over == NULL || !q->is_over(q))) {
        return 1;
    }
    if (q->selection != NULL) {
        rowdb_view_release(q->selection->view);
        buf_deinit(&q->selection->todo);
        keyset_clear(&q->selection->found);
        pick_deinit(&q->selection->picker);
        mem_free(q->selection);
        q->selection = NULL;
    }
    if (rv < 0) {
        buf_clear(q->out);
        return rv;
    }
    q->is_cut = rv == 1;
    q->form = q->form != ROWDB_NOTHING ? q->form : ROWDB_ROWS;
    return 0;
}
