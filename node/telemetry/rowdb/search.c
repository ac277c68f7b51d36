/* Merges one index of each group that a query can match, newest first.
 *
 * Lists order the rows of one time (a tie) by id, but ids are not in the keys, so the rows of a tie
 * are read and sorted first. An upload is one large tie, which the view keeps for the next page. */
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "node/telemetry/rowdb/rowdb_i.h"

#define SEARCH_RESULT_BYTES (2u << 20) /* This plus one row fits in a call between nodes. */
#define SEARCH_TOMBSTONES   16         /* Per page, if the others are omitted. */

struct search_entry {
    struct rowdb_key key;
    struct slice id;
};
struct rowdb_tie {
    uint64_t plan, at_us;
    struct search_entry *v;
    size_t n, alloc, n_loaded;
    struct arena ids;
};

struct search_source {
    struct rowdb_key index;
    uint64_t next_us;
    bool has_next;
};

struct rowdb_search {
    struct rowdb_view *view;
    struct arena arena;
    struct query query;
    struct search_source *sources;
    size_t n_sources, n_begun;
    uint64_t plan; /* A hash of the sources. */
    struct rowdb_tie *tie;
    size_t at; /* The next entry of the tie. */
    struct buf rows;
    size_t n_rows;
    uint64_t last_us; /* The last row that was examined. */
    struct buf last_id;
    bool advanced, exhausted, omits_tombstones;
    size_t n_tombstones;
    uint64_t tombstone_us; /* The time of the last one in the result. */
};

void rowdb_tie_free(struct rowdb_tie *t)
{
    if (t != NULL) {
        mem_free(t->v);
        arena_deinit(&t->ids);
        mem_free(t);
    }
}

static bool search_wants(const struct query *q, const struct rowdb_group *g)
{
    bool wants =
        q->lasting ? g->dataset.n > 0 : g->dataset.n == 0 && (!q->has_kind || q->kind == ROW_SCORE);

    for (size_t i = 0; i < q->n_terms && wants; i++) {
        wants = q->terms[i].tag == QUERY_TAG_team      ? slice_eq(q->terms[i].value, g->team)
                : q->terms[i].tag == QUERY_TAG_dataset ? slice_eq(q->terms[i].value, g->dataset)
                                                       : true;
    }
    return wants;
}

struct rowdb_search *rowdb_search_new(struct rowdb_view *v, struct slice query)
{
    struct rowdb_search *s = mem_zalloc(sizeof *s);
    const struct strmap *groups = &v->db->groups;
    const struct strmap_entry *e;
    size_t n = 0;

    s->view = v;
    arena_init(&s->arena, NULL);
    buf_init(&s->rows, SEARCH_RESULT_BYTES + ROWDB_VALUE_BYTES);
    buf_init(&s->last_id, ROWDB_VALUE_BYTES);
    if (query_read(arena_slice(&s->arena, query), &s->arena, &s->query, NULL) != 0) {
        rowdb_search_free(s);
        return NULL;
    }
    for (size_t i = 0; (e = strmap_next(groups, &i)) != NULL;) {
        n += search_wants(&s->query, e->value);
    }
    s->sources = arena_zalloc(&s->arena, (n + 1) * sizeof *s->sources);
    for (size_t i = 0; v->snapshot != NULL && (e = strmap_next(groups, &i)) != NULL;) {
        if (search_wants(&s->query, e->value)) {
            struct search_source *from = &s->sources[s->n_sources++];
            from->index = rowdb_index_for(v->db, e->value, &s->query);
            s->plan = slice_hash(rowdb_key_slice(&from->index), s->plan);
        }
    }
    return s;
}

void rowdb_search_omit_tombstones(struct rowdb_search *s)
{
    s->omits_tombstones = true;
}

void rowdb_search_free(struct rowdb_search *s)
{
    if (s == NULL) {
        return;
    }
    rowdb_tie_free(s->tie);
    rowdb_view_release(s->view);
    buf_deinit(&s->rows);
    buf_deinit(&s->last_id);
    arena_deinit(&s->arena);
    mem_free(s);
}

/* --- finding the next tie --- */

static void search_seek(struct search_source *from, struct kv_iter *it, uint64_t at_us)
{
    from->has_next = rowdb_index_seek(it, &from->index, at_us);
    from->next_us = from->has_next ? rowdb_index_time(kv_iter_key(it)) : 0;
}

static uint64_t search_top_us(const struct query *q)
{
    uint64_t until_us = q->until_us - 1; /* 0 wraps around to no bound. */

    return q->before_us > 0 && q->before_us < until_us ? q->before_us : until_us;
}

static void search_gather(struct search_source *from, struct kv_iter *it, struct rowdb_tie *t)
{
    search_seek(from, it, t->at_us);
    while (from->has_next && from->next_us == t->at_us) {
        if (t->n == t->alloc) {
            t->alloc = t->alloc * 2 + 1;
            t->v = mem_realloc(t->v, t->alloc * sizeof *t->v);
        }
        t->v[t->n++] = (struct search_entry){rowdb_index_row(kv_iter_key(it)), SLICE("")};
        from->has_next = kv_iter_next(it);
        from->next_us = from->has_next ? rowdb_index_time(kv_iter_key(it)) : 0;
    }
}

static void search_next_tie(struct rowdb_search *s, struct kv_iter *it)
{
    struct rowdb_tie *kept = s->view->tie;
    uint64_t at_us = 0;

    rowdb_tie_free(s->tie);
    s->tie = NULL;
    s->at = 0;
    for (size_t i = 0; i < s->n_sources; i++) {
        at_us = s->sources[i].next_us > at_us ? s->sources[i].next_us : at_us;
    }
    if (at_us == 0 || at_us < s->query.since_us) {
        s->exhausted = true;
        return;
    }
    if (kept != NULL && kept->plan == s->plan && kept->at_us == at_us) {
        s->tie = kept;
        s->view->tie = NULL;
    } else {
        s->tie = mem_zalloc(sizeof *s->tie);
        *s->tie = (struct rowdb_tie){.plan = s->plan, .at_us = at_us};
        arena_init(&s->tie->ids, NULL);
    }
    for (size_t i = 0; i < s->n_sources; i++) {
        if (s->sources[i].next_us == at_us && s->tie == kept) {
            search_seek(&s->sources[i], it, at_us - 1);
        } else if (s->sources[i].next_us == at_us) {
            search_gather(&s->sources[i], it, s->tie);
        }
    }
}

/* --- working through it --- */

static int search_entry_cmp(const void *a, const void *b)
{
    const struct search_entry *x = a, *y = b;

    return row_order(0, x->id, 0, y->id);
}

static bool search_is_loading(const struct rowdb_search *s)
{
    return s->tie != NULL && s->tie->n > 1 && s->tie->n_loaded < s->tie->n;
}

static int search_load_id(struct rowdb_search *s, struct errmsg *err)
{
    struct rowdb_tie *t = s->tie;
    struct rowdb_record r;
    int rv = rowdb_get(s->view->db, s->view, &t->v[t->n_loaded].key, &r, err);

    if (rv != 0) {
        return rv;
    }
    t->v[t->n_loaded++].id = arena_slice(&t->ids, r.row.id);
    if (t->n_loaded == t->n) {
        qsort(t->v, t->n, sizeof *t->v, search_entry_cmp);
    }
    return 0;
}

static bool search_keeps(struct rowdb_search *s, const struct row *r)
{
    if (!s->omits_tombstones || !rowdb_is_tombstone(r)) {
        return true;
    }
    if (s->n_tombstones == SEARCH_TOMBSTONES || s->tombstone_us == r->seen_us) {
        return false;
    }
    s->n_tombstones++;
    s->tombstone_us = r->seen_us;
    return true;
}

static int search_examine(struct rowdb_search *s, struct errmsg *err)
{
    const struct rowdb_tie *t = s->tie;
    const struct query *q = &s->query;
    struct rowdb_record r;
    int rv;

    while (t->n > 1 && t->at_us == q->before_us && s->at < t->n &&
           slice_cmp(t->v[s->at].id, q->before_id) >= 0) {
        s->at++; /* It was on an earlier page. */
    }
    if (s->at == t->n) {
        return 0;
    }
    rv = rowdb_get(s->view->db, s->view, &t->v[s->at++].key, &r, err);
    if (rv != 0) {
        return rv;
    }
    s->advanced =
        q->before_us == 0 || row_order(q->before_us, q->before_id, t->at_us, r.row.id) < 0;
    s->last_us = t->at_us;
    buf_clear(&s->last_id);
    buf_add_slice(&s->last_id, r.row.id);
    if (query_matches(q, &r.row) && search_keeps(s, &r.row)) {
        if (!q->content) {
            r.row.input = r.row.output = SLICE("");
        }
        row_add(&s->rows, &r.row);
        s->n_rows++;
    }
    return 0;
}

static bool search_is_done(const struct rowdb_search *s)
{
    return s->exhausted || s->n_rows >= s->query.limit || s->rows.n >= SEARCH_RESULT_BYTES;
}

int rowdb_search_step(struct rowdb_search *s, size_t rows, struct errmsg *err)
{
    struct rowdb *db = s->view->db;
    int rv = rowdb_view_check(s->view, err), ended;
    struct kv_iter *it;

    if (rv != 0 || s->n_sources == 0) {
        s->exhausted = true;
        return rv;
    }
    it = kv_iter_new(db->kv, s->view->snapshot);
    for (; rows > 0 && rv == 0 && !search_is_done(s); rows--) {
        if (s->n_begun < s->n_sources) {
            search_seek(&s->sources[s->n_begun++], it, search_top_us(&s->query));
        } else if (s->tie == NULL || s->at == s->tie->n) {
            search_next_tie(s, it);
        } else {
            rv = search_is_loading(s) ? search_load_id(s, err) : search_examine(s, err);
        }
    }
    ended = kv_iter_end(it, err);
    rv = rowdb_read_status(db, rv != 0 ? rv : ended, err);
    return rv != 0 ? rv : !search_is_done(s);
}

bool rowdb_search_has_advanced(const struct rowdb_search *s)
{
    return s->advanced;
}

void rowdb_search_result(struct rowdb_search *s, bool retain, struct buf *out)
{
    const struct row cursor = {.seen_us = s->exhausted ? 0 : s->last_us,
                               .id = s->exhausted ? SLICE("") : buf_slice(&s->last_id)};

    row_add(out, &cursor);
    buf_add_slice(out, buf_slice(&s->rows));
    if (retain && !s->exhausted) {
        rowdb_view_retain(s->view);
        rowdb_tie_free(s->view->tie);
        s->view->tie = s->tie;
        s->tie = NULL;
    }
}
