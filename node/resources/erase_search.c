/* Finds what else belongs to the things that an erasure names: the other half of each joined call,
 * the rows of a user's or session's traces, and the joined rows that repeat any of them. */
#include "base/check.h"
#include "node/resources/erase_i.h"
#include "node/telemetry/authored/authored.h"
#include "node/telemetry/model/joined.h"
#include "node/telemetry/model/tangle.h"

#define SEARCH_PAGE 5000

static const struct erase_search {
    enum erase_what what;
    const char *field;
    bool as_span;
    bool reads_joined; /* It would have to assemble every trace without joined rows. */
} erase_searches[] = {
    {ERASE_USER, "user", .as_span = true},
    {ERASE_USER, "span_user", .as_span = true, .reads_joined = true},
    {ERASE_SESSION, "session", .as_span = true},
    {ERASE_SESSION, "trace.session", .as_span = true, .reads_joined = true},
    {ERASE_PROJECT, "project", .as_span = true},
    {ERASE_TRACE, "trace", .as_span = true},
    {ERASE_TRACE, "id", .as_span = false},
    {ERASE_SPAN, "id", .as_span = true},
    {ERASE_SPAN, "id", .as_span = false},
};

static bool search_has_joined_rows(const struct erase *e)
{
    return fsm_level(consensus_fsm(e->by->consensus)) >= JOINED_LEVEL;
}

static void search_add(struct erase *e, struct buf *things, enum erase_what what, struct slice id)
{
    if (id.n > 0 && id.n <= ERASE_ID_BYTES_MAX && keyset_add(&e->added, slice_hash(id, what))) {
        erasure_add_thing(things, what, id);
    }
}

/* A request outside any trace matters only for its scores. Another user's rows in a trace stay. */
static void search_add_record(struct erase *e, const struct erase_search *s, const struct row *r)
{
    const bool has_scores = authored_team_usage(e->by->authored, r->team).score_rows > 0;
    const struct slice trace = erasure_id_of(r, ERASE_TRACE);

    if (s->what == ERASE_TRACE && !s->as_span && r->kind != ROW_REQUEST) {
        return; /* Only a request's id can name a trace. */
    }
    e->n_records +=
        keyset_add(&e->added, slice_hash(r->span_id.n > 0 ? r->span_id : r->id, tangle_trace(r)));
    if (r->span_id.n > 0) {
        search_add(e, &e->things, ERASE_SPAN, r->request_id);
        search_add(e, &e->things, ERASE_TRACE, has_scores ? r->request_id : SLICE(""));
    }
    if (r->span_id.n > 0 && (!s->as_span || r->span_user.n > 0)) {
        search_add(e, &e->later, ERASE_SPAN, r->span_id);
    }
    if (s->what == ERASE_SESSION || s->what == ERASE_USER) {
        search_add(e, &e->later, s->what == ERASE_USER ? ERASE_ANONYMOUS : ERASE_TRACE,
                   r->trace.n > 0 || has_scores ? trace : SLICE(""));
    }
    if (s->what != ERASE_SESSION && (s->what != ERASE_TRACE || !s->as_span) &&
        search_has_joined_rows(e)) {
        search_add(e, &e->later, ERASE_JOINED, r->trace);
    }
}

static void search_ask(struct erase *e, struct slice cursor);

static void search_on_page(struct trace_query *q)
{
    struct erase *e = CONTAINER_OF(q, struct erase, find);
    const bool is_complete = q->status == 0 && !q->result.can_improve;
    const struct slice next = is_complete ? arena_slice(&e->arena, q->result.next) : SLICE("");

    for (size_t i = 0; is_complete && i < q->result.n_items; i++) {
        search_add_record(e, &erase_searches[e->n_searched], &q->result.items[i].row);
    }
    trace_query_end(q);
    if (!is_complete) {
        erase_finish(
            e, Q_EAGAIN,
            "ClickHouse or several nodes do not respond in time, so not all records can be found. "
            "Retry later.");
    } else if (next.n > 0) {
        search_ask(e, next);
    } else {
        e->n_searched++;
        erase_search(e);
    }
}

static void search_ask(struct erase *e, struct slice cursor)
{
    const struct erase_search *s = &erase_searches[e->n_searched];
    struct buf json;
    struct jsonw w;

    buf_init(&json, 8 * ERASE_IDS_MAX * ERASE_ID_BYTES_MAX);
    jsonw_init(&w, &json);
    jsonw_obj(&w);
    jsonw_ku64(&w, "limit", SEARCH_PAGE);
    jsonw_kslice(&w, "cursor", cursor);
    jsonw_key(&w, "filter");
    jsonw_obj(&w);
    jsonw_kstr(&w, "field", s->field);
    jsonw_kstr(&w, "op", "in");
    jsonw_key(&w, "value");
    jsonw_arr(&w);
    for (size_t i = 0; i < e->n; i++) {
        jsonw_slice(&w, e->ids[i]);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    e->find = (struct trace_query){.by = e->by,
                                   .reply = e->by->raft_mailbox,
                                   .done = search_on_page,
                                   .all_teams = slice_eq(e->team, SLICE(ERASURE_ALL_TEAMS)),
                                   .team = e->team,
                                   .as_span = s->as_span};
    trace_query_begin(&e->find, buf_slice(&json));
    buf_deinit(&json);
}

void erase_search(struct erase *e)
{
    for (; e->by->records != NULL && e->n_searched < ARRAY_LEN(erase_searches); e->n_searched++) {
        const struct erase_search *s = &erase_searches[e->n_searched];

        if (s->what == e->what && (!s->reads_joined || search_has_joined_rows(e))) {
            search_ask(e, SLICE(""));
            return;
        }
    }
    buf_add_slice(&e->things, buf_slice(&e->later));
    erase_send(e);
}
