/* DELETE requests erases the traces, scores, sessions or users that its query names. DELETE
 * scores/ID also lets a developer erase one that they gave. */
#include "node/resources/erase.h"
#include "base/jsonw.h"
#include "base/text/split.h"
#include "node/admin/api/api_i.h"
#include "node/telemetry/query/row_list.h"
#include "node/telemetry/store/query.h"

struct erase_call { /* In the call's arena. */
    struct erase erase;
    struct trace_query scores;
    struct call *call;
    size_t n_given; /* The erasure adds the masked forms of ids. */
};

static void erase_call_done(struct erase *e)
{
    const struct erase_call *k = CONTAINER_OF(e, struct erase_call, erase);
    struct call *c = k->call;
    const int status = e->status;
    const struct errmsg err = e->err;
    struct jsonw w;

    jsonw_init(&w, &c->out);
    if (status == 0) {
        jsonw_obj(&w);
        jsonw_kstr(&w, "erased", erase_what_text(e->what));
        jsonw_ku64(&w, "count", k->n_given);
        jsonw_ku64(&w, "records", e->n_records);
        jsonw_ku64(&w, "traces", e->n_traces);
        jsonw_ku64(&w, "sessions", e->n_sessions);
        jsonw_ku64(&w, "mcp_logins", e->n_logins);
        jsonw_kraw(&w, "kept", e->kept);
        jsonw_kslice(&w, "team", e->team);
        jsonw_karr(&w, "audit_names");
        for (size_t i = 0; i < k->n_given; i++) {
            jsonw_slice(&w, e->audit_names[i]);
        }
        jsonw_arr_end(&w);
        jsonw_obj_end(&w);
    }
    erase_end(e);
    if (status == 0) {
        call_reply(c, 200);
    } else if (status == Q_EINVAL) {
        call_refuse(c, 400, "invalid_request", "%s", err.text);
    } else if (status == Q_EVERSION) {
        call_refuse(c, 409, "conflict", "%s", err.text);
    } else {
        call_refuse(c, 503, status == Q_EAGAIN ? "unavailable" : "no_quorum", "%s", err.text);
    }
}

/* Returns false for a parameter that is no way to name what to erase. A filter that was ignored
 * would erase too much. */
static bool erase_call_param(struct call *c, struct erase *e, struct slice *ids, struct slice pair)
{
    const size_t at = slice_find(pair, '=');
    const struct slice name = slice_of(pair.p, at);
    const struct slice value =
        at < pair.n ? call_decode(c, slice_of(pair.p + at + 1, pair.n - at - 1)) : SLICE("");

    if (slice_eq(name, SLICE("team")) && (c->within.n == 0 || slice_eq(value, c->within))) {
        e->team = value;
        return true;
    }
    for (enum erase_what what = 0; what < ERASE_ANONYMOUS; what++) {
        if (slice_eq(name, slice_str(erase_what_text(what))) && (e->n == 0 || e->what == what) &&
            e->n < ERASE_IDS_MAX) {
            e->what = what;
            ids[e->n++] = value;
            return true;
        }
    }
    return false;
}

static void erase_call_begin(struct erase_call *k, struct call *c)
{
    struct erase *e = &k->erase;

    k->call = c;
    k->n_given = e->n;
    e->who = c->who;
    e->address = c->address;
    e->who_team = c->within;
    e->done = erase_call_done;
    erase_begin(e, c->api->cfg.finder, c->api->mailbox);
}

void erase_call(struct call *c)
{
    struct erase_call *k = arena_zalloc(&c->arena, sizeof *k);
    struct slice *ids = arena_alloc(&c->arena, ERASE_IDS_MAX * sizeof *ids);
    struct erase *e = &k->erase;
    bool is_valid = true;

    erase_init(e);
    e->team = c->within.n > 0 ? c->within : SLICE(ERASURE_ALL_TEAMS);
    for (struct slice rest = c->input.query; is_valid && rest.n > 0;) {
        const struct slice pair = split_next(&rest, '&');
        is_valid = pair.n == 0 || erase_call_param(c, e, ids, pair);
    }
    if (!is_valid || e->n == 0) {
        erase_end(e);
        call_refuse(c, 400, "invalid_request",
                    "Name what to erase with one of `user`, `session`, `trace`, `span`, `score` "
                    "and `project`, which may be repeated. The only other parameter is `team`, "
                    "and it must be one that you manage.");
        return;
    }
    e->ids = ids;
    erase_call_begin(k, c);
}

static void erase_call_on_scores(struct trace_query *q)
{
    struct erase_call *k = CONTAINER_OF(q, struct erase_call, scores);
    struct call *c = k->call;
    const char *trouble = row_list_trouble(q);
    const size_t n = q->result.n_items;
    size_t n_own = 0;

    trouble = trouble != NULL ? arena_strdup(&c->arena, slice_str(trouble)) : NULL;
    for (size_t i = 0; trouble == NULL && i < n; i++) {
        n_own += slice_eq(q->result.items[i].row.author, c->who);
    }
    trace_query_end(q);
    if (trouble != NULL) {
        call_refuse(c, 503, "overloaded", "%s", trouble);
    } else if (n == 0) {
        call_refuse(c, 404, "not_found", "There is no score with this id.");
    } else if (c->within.n > 0 && c->is_developer && n_own < n) {
        call_refuse(c, 403, "forbidden", "Only its author or an admin can delete this score.");
    } else {
        erase_init(&k->erase);
        k->erase.what = ERASE_SCORE;
        k->erase.team = q->team;
        k->erase.ids = &c->wanted;
        k->erase.n = 1;
        erase_call_begin(k, c);
    }
}

void erase_call_score(struct call *c)
{
    const struct slice asked = call_param(c, "team"), team = c->within.n > 0 ? c->within : asked;
    struct erase_call *k = arena_zalloc(&c->arena, sizeof *k);

    if (team.n == 0 || (asked.n > 0 && !slice_eq(asked, team))) {
        call_refuse(c, 400, "invalid_request",
                    "team: expected the score's team, which must be yours.");
        return;
    }
    k->call = c;
    k->scores = (struct trace_query){.by = c->api->cfg.finder,
                                     .reply = c->api->mailbox,
                                     .done = erase_call_on_scores,
                                     .team = team};
    row_list_begin(&k->scores, &(struct row_list){.kind = ROW_SCORE,
                                                  .terms = {{"id", .value = c->wanted}},
                                                  .limit = QUERY_LIMIT_MAX});
}
