/* A request of the gateway's own to one server, for which the client does not wait long. A server
 * that is late, or whose circuit breaker is open, is stood in for by its last result. The request
 * then goes on in the background, so that the node learns how it ends. */
#include "base/jsonw.h"
#include "base/mem.h"
#include "node/endpoints/mcp/mcp_i.h"

#define PARSE_WAIT_MS 5

struct mcp_query_job {
    struct mcp_work work;
    struct mcp_ask ask;
    struct mcp_query *query; /* NULL once the job is in the background. */
    struct slice key;        /* Under which the result is remembered, or empty. */
    bool is_done, opens_session;
};

static struct mcp_query_job *job_of(struct mcp_ask *a)
{
    return CONTAINER_OF(a, struct mcp_query_job, ask);
}

/* --- remembered results --- */

/* A server that knows who calls may show each caller other tools. */
static struct slice query_key(const struct mcp_leg *leg, struct slice method, struct arena *a)
{
    const struct mcp_user *u = leg->link.user;

    return slice_str(
        arena_printf(a, "%.*s\n%.*s\n%.*s\n%.*s", SLICE_FMT(method),
                     SLICE_FMT(leg->link.audience.n > 0 ? leg->link.audience : SLICE("")),
                     SLICE_FMT(u != NULL ? u->id.realm : SLICE("")),
                     SLICE_FMT(u != NULL ? u->id.user : SLICE(""))));
}

/* Returns whether the result is news. Thread: any. */
static bool job_remember(struct mcp_query_job *j)
{
    struct view_mcp_health *health = j->work.server->health;
    struct jsonw w;
    struct buf text;
    bool news;

    if (j->key.n == 0 || (j->ask.reply == NULL && !mcp_ask_was_misunderstood(&j->ask))) {
        return false;
    }
    buf_init(&text, MCP_OUTPUT_BYTES_MAX);
    jsonw_init_obj(&w, &text);
    jsonw_kstr(&w, "jsonrpc", "2.0");
    jsonw_ki64(&w, "id", 0);
    jsonw_kraw(&w, "result", j->ask.reply != NULL ? SLICE("") : SLICE("{}"));
    if (j->ask.reply != NULL) {
        mcp_json(j->ask.reply->result, &text);
    }
    jsonw_obj_end(&w);
    /* Only of server/discover is a refusal worth remembering: it tells the revision. */
    news = (j->ask.reply != NULL || slice_starts(j->key, SLICE("server/discover"))) &&
           view_mcp_remember(health, j->key, buf_slice(&text));
    buf_deinit(&text);
    return news;
}

/* A server that refuses the caller must not seem to work. */
static void query_recall(struct mcp_query *q)
{
    const enum mcp_failure_kind kind = q->failure.kind;

    if (q->key.n > 0 && kind != MCP_FAILURE_NONE && kind != MCP_FAILURE_AUTH &&
        kind != MCP_FAILURE_LOGIN && q->error != MCP_METHOD_NOT_FOUND && !q->was_misunderstood) {
        q->recalled = view_mcp_recall(q->leg->link.server->health, q->key, q->leg->x->req->arena);
        q->bytes = q->recalled.n;
    }
}

void mcp_query_read(struct mcp_query *q)
{
    struct errmsg err;

    if (q == NULL || q->was_read) {
        return;
    }
    q->was_read = true;
    if (q->job != NULL) {
        (void)job_remember(q->job);
    }
    if (q->recalled.n > 0 && mcp_message_parse(q->recalled, &q->parsed, &err) == 0) {
        q->reply = &q->parsed;
    }
}

/* --- the background --- */

static void job_free(struct mcp_ask *a)
{
    struct mcp_query_job *j = job_of(a);

    mcp_ask_end(a);
    mcp_work_deinit(&j->work);
    mem_free(j);
}

/* A session that no client has been given would stay open at the server. */
static void job_close(struct mcp_query_job *j)
{
    struct mcp_link link = j->ask.link;
    const struct mcp_binding opened = mcp_ask_binding(&j->ask);

    if (!j->opens_session || opened.session.n == 0) {
        job_free(&j->ask);
        return;
    }
    link.binding = mcp_binding_copy(&opened, &j->work.arena);
    mcp_ask_end(&j->ask);
    j->ask = (struct mcp_ask){.link = link, .done = job_free};
    mcp_ask_start(&j->ask);
}

static void query_detach(struct mcp_query *q)
{
    q->job->query = NULL;
    q->job = NULL;
}

/* --- the outcome --- */

static void query_finish(struct mcp_query *q)
{
    query_recall(q);
    if (!borrow_is_large(q->bytes)) {
        mcp_query_read(q);
    }
    q->done(q->leg);
}

/* The request belongs to another thread while that parses another server's response. */
static void query_on_timer(struct timer *t)
{
    struct mcp_query *q = CONTAINER_OF(t, struct mcp_query, timer);
    const struct mcp_ask *a = q->job != NULL ? &q->job->ask : NULL;

    if (a != NULL && a->waits) {
        timer_start(t, PARSE_WAIT_MS);
        return;
    }
    if (a != NULL) {
        query_detach(q);
    }
    q->is_late = true;
    q->failure = (struct mcp_failure){MCP_FAILURE_TIMEOUT,
                                      "it is slow to respond, and may use up its list_timeout"};
    if (view_mcp_breaker_is_open(q->leg->link.server->health)) {
        q->failure = (struct mcp_failure){
            MCP_FAILURE_TIMEOUT,
            "its circuit breaker is open, because it did not respond within its list_timeout"};
    }
    query_finish(q);
}

static void job_on_done(struct mcp_ask *a)
{
    struct mcp_query_job *j = job_of(a);
    struct mcp_query *q = j->query;
    struct mcp_leg *leg;

    j->is_done = true;
    if (q == NULL) {
        if (job_remember(j) && a->member != NULL) {
            view_mcp_add_late_list(j->work.server->health);
        }
        job_close(j);
        return;
    }
    timer_stop(&q->timer);
    leg = q->leg;
    if (a->link.binding.generation != leg->link.binding.generation) {
        leg->link.binding = mcp_binding_copy(&a->link.binding, leg->x->req->arena);
    }
    q->failure = a->failure;
    q->error = a->error;
    q->was_misunderstood = mcp_ask_was_misunderstood(a);
    q->reply = a->reply;
    q->bytes = a->bytes;
    q->opened = mcp_ask_binding(a);
    query_finish(q);
}

/* --- large responses --- */

static void query_parse(void *owner, struct arena *unused)
{
    const struct mcp_exchange *x = owner;

    (void)unused;
    mcp_remote_parse(x->parsing, x->unparsed);
}

/* The last server to resume may end the exchange, or begin another round of queries. */
static void query_on_parsed(void *owner)
{
    struct mcp_exchange *x = owner;
    struct mcp_ask *waiting[MCP_SERVERS_MAX];
    size_t n = 0;

    for (size_t i = 0; i < x->n_legs; i++) {
        struct mcp_query_job *j = x->legs[i].query != NULL ? x->legs[i].query->job : NULL;
        if (j != NULL && j->ask.waits) {
            waiting[n++] = &j->ask;
        }
    }
    for (size_t i = 0; i < n; i++) {
        mcp_ask_resume(waiting[i]);
    }
}

/* A request has one piece of work at a time, so the servers take turns. */
static bool job_defer_parse(struct mcp_ask *a, struct mcp_event *e)
{
    struct mcp_exchange *x = job_of(a)->query != NULL ? job_of(a)->query->leg->x : NULL;
    const struct borrow w = {
        .bytes = e->data.n, .run = query_parse, .done = query_on_parsed, .owner = x};

    if (x == NULL || !borrow_is_large(w.bytes)) {
        return false;
    }
    if (borrow_is_pending(x->req)) {
        return true;
    }
    x->parsing = a->remote;
    x->unparsed = e;
    return !borrow_run(x->req, &w);
}

/* --- starting and ending --- */

static struct mcp_query_job *job_start(const struct mcp_link *link, struct slice message,
                                       const char *member)
{
    struct mcp_query_job *j = mem_zalloc(sizeof *j);

    mcp_work_init(&j->work, link->host, link->view, link->server);
    j->ask = (struct mcp_ask){.link = mcp_link_copy(link, &j->work.arena),
                              .message = arena_slice(&j->work.arena, message),
                              .member = member,
                              .done = job_on_done,
                              .defer_parse = job_defer_parse};
    mcp_ask_start(&j->ask);
    return j;
}

void mcp_query_tell(const struct mcp_link *link, struct slice message)
{
    (void)job_start(link, message, NULL);
}

void mcp_query_start(struct mcp_leg *leg, const struct mcp_question *question)
{
    struct req *r = leg->x->req;
    const struct view_mcp_server *s = leg->link.server;
    const uint64_t now_us = loop_now_us(r->worker->loop), timeout_ms = s->spec.list_timeout_ms;
    const struct slice key =
        question->remembers.n > 0 ? query_key(leg, question->remembers, r->arena) : SLICE("");
    const bool is_known = key.n > 0 && view_mcp_remembers(s->health, key);
    const enum mcp_wait wait = is_known ? MCP_WAIT_SHORT : question->wait;
    uint64_t wait_ms = wait == MCP_WAIT_LONG ? timeout_ms * 4 / 5 : mcp_patience_ms(s);
    bool sends = true;
    struct mcp_query *q;

    mcp_query_end(leg);
    q = leg->query = arena_alloc(r->arena, sizeof *q);
    *q = (struct mcp_query){.leg = leg, .key = key, .done = question->done};
    timer_init(&q->timer, r->worker->loop, query_on_timer);
    if (wait != MCP_WAIT_FULL && wait != MCP_WAIT_PROBE && view_mcp_breaker_is_open(s->health)) {
        sends =
            wait == MCP_WAIT_NOTICE || view_mcp_breaker_probe(s->health, now_us, timeout_ms * 1000);
        wait_ms = is_known || wait == MCP_WAIT_NOTICE ? mcp_patience_ms(s) / 6 : mcp_patience_ms(s);
    }
    if (sends) {
        q->job = job_start(&leg->link, question->message, question->member);
        q->job->query = q;
        q->job->key = arena_slice(&q->job->work.arena, key);
        q->job->opens_session = leg->x->purpose == MCP_FOR_INITIALIZE;
    }
    if (wait != MCP_WAIT_FULL) {
        timer_start(&q->timer, sends ? wait_ms : 0);
    }
}

void mcp_query_end(struct mcp_leg *leg)
{
    struct mcp_query *q = leg->query;
    struct mcp_query_job *j = q != NULL ? q->job : NULL;

    if (q == NULL) {
        return;
    }
    leg->query = NULL;
    timer_stop(&q->timer);
    mcp_message_deinit(&q->parsed);
    if (j == NULL) {
        return;
    }
    query_detach(q);
    if (j->ask.waits || leg->x->req->worker->leaving ||
        (j->is_done && q->failure.kind == MCP_FAILURE_NONE && leg->x->new_session.n > 0)) {
        job_free(&j->ask);
    } else if (j->is_done) {
        job_close(j);
    }
}

void mcp_query_fail(struct mcp_leg *leg, const struct mcp_failure *f)
{
    struct req *r = leg->x->req;

    leg->query = arena_alloc(r->arena, sizeof *leg->query);
    *leg->query = (struct mcp_query){.leg = leg, .failure = *f};
    timer_init(&leg->query->timer, r->worker->loop, query_on_timer);
}
