/* Langfuse's API beside OpenTelemetry: events of its older SDKs, scores, and what was recorded. */
#include "node/telemetry/formats/langfuse.h"

#include "base/check.h"
#include "node/endpoints/observability/calls.h"

enum step_next langfuse_health(struct told *t)
{
    return told_say(t, 200, "application/json", SLICE("{\"status\":\"OK\",\"version\":\"3.0.0\"}"));
}

/* Its SDK asks to see whether its keys are good. */
enum step_next langfuse_projects(struct told *t)
{
    struct slice team = slice_str(t->req->record->team);
    struct jsonw w;
    struct buf out;

    buf_init(&out, 4096);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    jsonw_key(&w, "data");
    jsonw_arr(&w);
    jsonw_obj(&w);
    jsonw_kslice(&w, "id", team);
    jsonw_kslice(&w, "name", team);
    jsonw_key(&w, "metadata");
    jsonw_raw(&w, SLICE("{}"));
    jsonw_key(&w, "organization");
    jsonw_raw(&w, SLICE("{\"id\":\"quorate\",\"name\":\"Quorate\"}"));
    jsonw_obj_end(&w);
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    return told_answer(t, 200, &out);
}

/* --- writing --- */

static enum step_next langfuse_keep(struct told *t, struct req_keep *k, int rv,
                                    const struct errmsg *err)
{
    if (rv != 0) {
        req_keep_free(k);
        return req_keep_refuse(t->req, 400, err->text);
    }
    if (k->why != NULL) {
        req_keep_tell(t->req, k->why);
    }
    return told_keep(t, k);
}

enum step_next langfuse_events(struct told *t)
{
    struct req_keep *k = told_keep_new(t);
    struct errmsg err = {{0}};
    struct spans s;
    struct row like;
    int rv;

    req_row_like(t->req, &like);
    spans_begin(&s, &k->keep.rows, &like);
    k->http = 207;
    rv = langfuse_read_events(&s, t->body, &k->answer, &err);
    k->why = spans_problems(&s, t->req->arena);
    spans_end(&s);
    return langfuse_keep(t, k, rv, &err);
}

static void langfuse_scores_say(const struct spans *s, struct slice id, struct req_keep *k)
{
    struct jsonw w;

    k->http = s->n_refused > 0 ? 207 : id.n > 0 ? 200 : 202;
    jsonw_init(&w, &k->answer);
    jsonw_obj(&w);
    if (id.n > 0) {
        jsonw_kslice(&w, "id", id);
    } else if (s->n_refused > 0) {
        jsonw_ku64(&w, "accepted", s->n);
        jsonw_ku64(&w, "rejected", s->n_refused);
        jsonw_key(&w, "errors");
        jsonw_arr(&w);
        jsonw_obj(&w);
        jsonw_kstr(&w, "message", k->why);
        jsonw_obj_end(&w);
        jsonw_arr_end(&w);
    } else {
        jsonw_kstr(&w, "message", "Accepted");
    }
    jsonw_obj_end(&w);
}

enum step_next langfuse_scores_new(struct told *t)
{
    struct req_keep *k = told_keep_new(t);
    struct errmsg err = {{0}};
    struct slice id;
    struct spans s;
    struct row like;
    int rv;

    req_row_like(t->req, &like);
    like.id = slice_str(t->req->id); /* Of scores that have none. */
    spans_begin(&s, &k->keep.rows, &like);
    rv = langfuse_read_scores(&s, t->body, &id, &err);
    k->why = spans_problems(&s, t->req->arena);
    langfuse_scores_say(&s, id, k);
    spans_end(&s);
    return langfuse_keep(t, k, rv, &err);
}

/* --- reading --- */

/* Its parameters by our names; the values stay encoded. */
static void langfuse_query(struct slice query, struct buf *out)
{
    static const char *const names[][2] = {
        {"traceId", "trace"},
        {"userId", "user"},
        {"sessionId", "session"},
        {"name", "name"},
        {"environment", "environment"},
        {"cursor", "after"},
        {"fromStartTime", "since"},
        {"toStartTime", "until"},
        {"fromTimestamp", "since"},
        {"toTimestamp", "until"},
        {"parentObservationId", "parent"},
        {"observationId", "parent"},
        {"release", "release"},
    };

    while (query.n > 0) {
        size_t end = slice_find(query, '&'), eq = slice_find(slice_of(query.p, end), '=');
        for (size_t i = 0; i < ARRAY_LEN(names); i++) {
            if (slice_eq(slice_of(query.p, eq), slice_str(names[i][0])) && eq + 1 < end) {
                buf_printf(out, "&%s=%.*s", names[i][1], (int)(end - eq - 1), query.p + eq + 1);
            }
        }
        query = end < query.n ? slice_of(query.p + end + 1, query.n - end - 1) : SLICE("");
    }
}

static bool langfuse_path_ends(const struct told *t, const char *end)
{
    return slice_ends(exchange_request(t->req->exchange)->path, slice_str(end));
}

/* The older lists go by the number of a page, the newest first. They are made of one lookup; their
 * last page has a cursor for who wants what is older still. */
static bool langfuse_is_numbered(const struct told *t)
{
    return !langfuse_path_ends(t, "/v2/observations") && !langfuse_path_ends(t, "/v3/scores") &&
           told_param(t, "cursor").n == 0;
}

static enum step_next langfuse_list(struct told *t, bool scores)
{
    bool typed = langfuse_path_ends(t, "/v3/scores"), numbered = langfuse_is_numbered(t);
    uint64_t limit = told_param_u64(t, "limit", 100, QUERY_LIMIT_MAX), n = 0;
    uint64_t page = numbered ? told_param_u64(t, "page", 1, UINT32_MAX) : 1;
    struct told_filter types = told_filter(t, scores ? "dataType" : "type");
    struct told_filter others = told_filter(t, scores ? "source" : "level");
    const struct look *l = t->look;
    char type[LANGFUSE_TYPE_BYTES];
    struct jsonw w;
    struct buf out;

    told_list(&w, &out, "data");
    for (size_t i = 0; i < l->n; i++) {
        const struct row *r = &l->rows[numbered ? i : l->n - 1 - i];
        if ((r->kind == ROW_SCORE) != scores || r->kind == ROW_TRACE ||
            !told_passes(types, scores ? r->model_asked : langfuse_type(r, type)) ||
            !told_passes(others, scores ? langfuse_source(r) : langfuse_level(r))) {
            continue;
        }
        if (numbered && n++ / limit != page - 1) {
            continue;
        }
        if (scores) {
            langfuse_write_score(&w, r, typed);
        } else {
            langfuse_write_observation(&w, r);
        }
    }
    jsonw_arr_end(&w);
    jsonw_key(&w, "meta");
    jsonw_obj(&w);
    jsonw_ku64(&w, "limit", limit);
    if (numbered) {
        jsonw_ku64(&w, "page", page);
        jsonw_ku64(&w, "totalItems", n);
        jsonw_ku64(&w, "totalPages", (n + limit - 1) / limit);
    }
    if (l->next_us > 0 && page * limit >= n) {
        jsonw_kstr(&w, "cursor",
                   arena_printf(t->req->arena, "%llu:%.*s", (unsigned long long)l->next_us,
                                SLICE_FMT(l->next_id)));
    }
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    return told_answer(t, 200, &out);
}

static enum step_next langfuse_observations_found(struct told *t)
{
    return langfuse_list(t, false);
}

static enum step_next langfuse_scores_found(struct told *t)
{
    return langfuse_list(t, true);
}

static enum step_next langfuse_page(struct told *t, const char *kind, told_fn then)
{
    uint64_t limit = told_param_u64(t, "limit", 100, QUERY_LIMIT_MAX);
    enum step_next next;
    struct buf query;

    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, kind);
    langfuse_query(exchange_request(t->req->exchange)->query, &query);
    next = told_look(t, &query, langfuse_is_numbered(t) ? QUERY_LIMIT_MAX : limit, then);
    buf_deinit(&query);
    return next;
}

enum step_next langfuse_observations(struct told *t)
{
    return langfuse_page(t, "", langfuse_observations_found);
}

enum step_next langfuse_scores(struct told *t)
{
    return langfuse_page(t, "&kind=score", langfuse_scores_found);
}

static enum step_next langfuse_trace_found(struct told *t)
{
    struct jsonw w;
    struct buf out;

    if (t->look->n == 0) {
        return req_fail(t->req, 404, "not_found", "There is no such trace (yet).");
    }
    buf_init(&out, TOLD_ANSWER_MAX);
    jsonw_init(&w, &out);
    langfuse_write_trace(&w, t->part[0], t->look->rows, t->look->n, false);
    return told_answer(t, 200, &out);
}

enum step_next langfuse_trace(struct told *t)
{
    enum step_next next;
    struct buf query;

    buf_init(&query, QUERY_BYTES_MAX);
    told_escape(&query, "trace", t->part[0]);
    next = told_look(t, &query, 0, langfuse_trace_found);
    buf_deinit(&query);
    return next;
}

/* --- a list of traces, made of the newest rows that match --- */

/* One page of the groups that the rows fall into. */
static enum step_next langfuse_groups(struct told *t, size_t by,
                                      void (*write)(struct jsonw *w, const struct group *g))
{
    uint64_t page = told_param_u64(t, "page", 1, UINT32_MAX);
    uint64_t limit = told_param_u64(t, "limit", 50, 100), n = 0;
    struct told_filter tags = told_filter(t, "tags");
    struct groups groups;
    struct jsonw w;
    struct buf out;

    groups_init(&groups, t->look->rows, t->look->n, by, GROUPS_ANY);
    told_list(&w, &out, "data");
    for (size_t i = 0; i < groups.n; i++) {
        const struct group *g = &groups.v[i];
        if (langfuse_has_tags(g->rows, g->n, tags.v, tags.n) && n++ / limit == page - 1) {
            write(&w, g);
        }
    }
    groups_deinit(&groups);
    return told_list_end(t, &w, &out, page, limit, n);
}

static void langfuse_list_trace(struct jsonw *w, const struct group *g)
{
    langfuse_write_trace(w, g->key, g->rows, g->n, true);
}

static enum step_next langfuse_traces_found(struct told *t)
{
    return langfuse_groups(t, GROUPS_BY(trace), langfuse_list_trace);
}

enum step_next langfuse_traces(struct told *t)
{
    enum step_next next;
    struct buf query;

    buf_init(&query, QUERY_BYTES_MAX);
    langfuse_query(exchange_request(t->req->exchange)->query, &query);
    next = told_look(t, &query, QUERY_LIMIT_MAX, langfuse_traces_found);
    buf_deinit(&query);
    return next;
}

/* --- sessions --- */

static void langfuse_write_session(struct jsonw *w, const struct row *r, uint64_t since_us)
{
    jsonw_kslice(w, "id", r->session);
    row_json_time(w, "createdAt", since_us);
    jsonw_kslice(w, "projectId", r->team);
    jsonw_kslice(w, "environment", r->environment.n > 0 ? r->environment : SLICE("default"));
}

static void langfuse_list_session(struct jsonw *w, const struct group *g)
{
    uint64_t since = g->rows[0].at_us;

    for (size_t i = 1; i < g->n; i++) {
        since = g->rows[i].at_us < since ? g->rows[i].at_us : since;
    }
    jsonw_obj(w);
    langfuse_write_session(w, &g->rows[0], since);
    jsonw_obj_end(w);
}

static enum step_next langfuse_sessions_found(struct told *t)
{
    return langfuse_groups(t, GROUPS_BY(session), langfuse_list_session);
}

enum step_next langfuse_sessions(struct told *t)
{
    enum step_next next;
    struct buf query;

    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "&content=0");
    langfuse_query(exchange_request(t->req->exchange)->query, &query);
    next = told_look(t, &query, QUERY_LIMIT_MAX, langfuse_sessions_found);
    buf_deinit(&query);
    return next;
}

static enum step_next langfuse_session_found(struct told *t)
{
    const struct look *l = t->look;
    struct groups traces;
    struct jsonw w;
    struct buf out;

    if (l->n == 0) {
        return req_fail(t->req, 404, "not_found", "There is no such session (yet).");
    }
    buf_init(&out, TOLD_ANSWER_MAX);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    langfuse_write_session(&w, &l->rows[0], l->rows[l->n - 1].at_us);
    jsonw_key(&w, "traces");
    jsonw_arr(&w);
    groups_init(&traces, l->rows, l->n, GROUPS_BY(trace), GROUPS_ANY);
    for (size_t i = 0; i < traces.n; i++) {
        langfuse_list_trace(&w, &traces.v[i]);
    }
    groups_deinit(&traces);
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    return told_answer(t, 200, &out);
}

enum step_next langfuse_session(struct told *t)
{
    enum step_next next;
    struct buf query;

    buf_init(&query, QUERY_BYTES_MAX);
    told_escape(&query, "session", t->part[0]);
    next = told_look(t, &query, QUERY_LIMIT_MAX, langfuse_session_found);
    buf_deinit(&query);
    return next;
}
