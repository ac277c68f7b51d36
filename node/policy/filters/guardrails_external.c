/* Guardrail checks that call someone else: a service with LiteLLM's, Portkey's or OpenAI's
 * moderation API, or a judge model through the gateway itself.
 *
 * All checks of a request run at once, each with its own timeout, and its rule decides whether it
 * fails open or closed. Texts that have passed are not sent again on later turns of a
 * conversation. */
#include <string.h>

#include "base/check.h"
#include "base/http/url.h"
#include "base/json.h"
#include "base/mem.h"
#include "node/http/server/subrequest.h"
#include "node/policy/filters/guardrails_i.h"
#include "node/policy/guardrails/clean_cache.h"
#include "node/policy/guardrails/external_check.h"

#define REQUEST_BYTES_MAX  (64u << 20)
#define RESPONSE_BYTES_MAX (16u << 20)
#define CHECKS_MAX         64

/* One check of one guardrail. */
struct external_check {
    struct guardrails_external *owner;
    const struct guard_rules *rules;
    size_t check; /* Its index in the guardrail. */
    struct external_check_request form;
    size_t *places; /* For each text that it sends, the index in owner->texts. */
    struct fetch *fetch;
    struct subrequest *inner;
    struct timer timer;
    struct buf response;
    int status;
    bool over;
    struct external_check_verdict verdict;
};

struct guardrails_external {
    struct external_query query;
    struct external_check_metadata facts;
    struct guard_texts texts;
    struct external_check checks[CHECKS_MAX];
    size_t n, n_open;
    struct loop_task task; /* Calls query.done(). */
};

/* --- texts that have passed before --- */

static struct clean_cache *check_seen(const struct external_check *c)
{
    return c->owner->query.req->worker->seen;
}

static struct sip_id check_id(const struct external_check *c, struct slice text)
{
    uint64_t part = (uint64_t)(c->check + 1) << 8 | c->owner->query.side;

    return clean_cache_id(check_seen(c), guard_rules_id(c->rules), part, text);
}

static void check_passed(const struct external_check *c)
{
    for (size_t i = 0; i < c->form.n; i++) {
        clean_cache_add(check_seen(c), check_id(c, c->form.texts[i]));
    }
}

/* Selects the texts that this check has not seen. Portkey's format carries the whole request, so it
 * gets all of them or none. */
static void check_choose(struct external_check *c)
{
    const struct guardrails_external *o = c->owner;
    bool whole =
        c->form.check->type == SPEC_CHECK_WEBHOOK && c->form.check->format == SPEC_FORMAT_PORTKEY;
    struct slice *texts = arena_zalloc(o->query.arena, (o->texts.n + 1) * sizeof *texts);
    size_t n = 0, n_new = 0;

    c->places = arena_zalloc(o->query.arena, (o->texts.n + 1) * sizeof *c->places);
    for (size_t i = 0; i < o->texts.n; i++) {
        bool is_new = !clean_cache_has(check_seen(c), check_id(c, o->texts.of[i]));
        n_new += is_new;
        if (is_new || whole) {
            texts[n] = o->texts.of[i];
            c->places[n++] = i;
        }
    }
    c->form.texts = texts;
    c->form.n = n_new > 0 ? n : 0;
}

/* --- one check --- */

static void check_close(struct external_check *c)
{
    struct fetch *f = c->fetch;
    struct subrequest *i = c->inner;

    c->fetch = NULL;
    c->inner = NULL;
    timer_stop(&c->timer);
    if (f != NULL) {
        fetch_cancel(f);
    }
    if (i != NULL) {
        subrequest_cancel(i);
    }
}

static bool check_refuses(const struct external_check *c)
{
    return c->form.check->action != SPEC_GUARD_LOG &&
           (c->verdict.outcome == EXTERNAL_CHECK_BLOCK ||
            (c->verdict.outcome == EXTERNAL_CHECK_ERROR && !c->form.check->open));
}

/* The last check to finish, or the first to refuse, ends all of them. */
static void check_over(struct external_check *c, struct external_check_verdict v)
{
    struct guardrails_external *o = c->owner;

    ASSERT(!c->over);
    c->over = true;
    c->verdict = v;
    timer_stop(&c->timer);
    if (v.outcome == EXTERNAL_CHECK_PASS) {
        check_passed(c);
    }
    if (--o->n_open == 0 || check_refuses(c)) {
        loop_at_turn_end(o->query.req->worker->loop, &o->task);
    }
}

static void check_on_response(struct external_check *c, struct slice response)
{
    check_over(c, external_check_read(&c->form, c->owner->query.arena, c->status, response));
}

static void check_on_failure(struct external_check *c)
{
    check_over(c, (struct external_check_verdict){.outcome = EXTERNAL_CHECK_ERROR});
}

static void check_on_timer(struct timer *t)
{
    struct external_check *c = CONTAINER_OF(t, struct external_check, timer);

    check_close(c);
    check_on_failure(c);
}

static void check_on_head(struct fetch *f, int status, const struct headers *h)
{
    struct external_check *c = fetch_owner(f);

    (void)h;
    c->status = status;
}

static void check_on_body(struct fetch *f, struct block *block, const char *p, size_t n)
{
    struct external_check *c = fetch_owner(f);

    (void)block;
    buf_add(&c->response, p, n); /* A truncated response fails to parse. */
}

static void check_on_end(struct fetch *f)
{
    struct external_check *c = fetch_owner(f);

    c->fetch = NULL;
    check_on_response(c, buf_slice(&c->response));
}

static void check_on_fail(struct fetch *f, const struct fetch_failure *why)
{
    struct external_check *c = fetch_owner(f);

    (void)why;
    c->fetch = NULL;
    check_on_failure(c);
}

static const struct fetch_ops check_ops = {.on_head = check_on_head,
                                           .on_body = check_on_body,
                                           .on_end = check_on_end,
                                           .on_fail = check_on_fail};

static void check_on_judged(void *owner, int status, struct slice response)
{
    struct external_check *c = owner;

    c->inner = NULL;
    c->status = status;
    check_on_response(c, response);
}

static void check_judge(struct external_check *c, struct slice body)
{
    const struct req *r = c->owner->query.req;
    struct headers h;

    req_subrequest_headers(r, c->owner->query.arena, "guardrail", guard_rules_name(c->rules), &h);
    c->inner =
        subrequest_start(r->exchange, SLICE("/v1/chat/completions"), &h, body, check_on_judged, c);
}

static struct slice check_target(const struct external_check *c, struct slice path)
{
    const char *more =
        c->form.check->format == SPEC_FORMAT_LITELLM ? "/beta/litellm_basic_guardrail_api"
        : c->form.check->format == SPEC_FORMAT_OPENAI && !slice_ends(path, SLICE("/moderations"))
            ? "/moderations"
            : "";

    while (path.n > 0 && path.p[path.n - 1] == '/') {
        path.n--;
    }
    path = slice_str(arena_join(c->owner->query.arena, path, slice_str(more)));
    return path.n > 0 ? path : SLICE("/");
}

/* Uses the first of the provider's credentials that is available. */
static void check_authorize(const struct external_check *c, const struct view_provider *p,
                            struct slice target, const struct chunkq *body, struct headers *h)
{
    int64_t now_ms = loop_wall_ms(c->owner->query.req->worker->loop);
    struct cred_grant grant;

    for (size_t i = 0; i < p->n_passes; i++) {
        if (p->passes[i]->broken == NULL &&
            credential_get(p->passes[i], now_ms, c->owner->query.arena, &grant)) {
            view_pass_show(p, p->passes[i], &grant, now_ms, target, body, h);
            return;
        }
    }
}

/* Returns false if the service cannot be called from this node. */
static bool check_post(struct external_check *c, struct slice body)
{
    const struct spec_check *check = c->form.check;
    const struct req *r = c->owner->query.req;
    const struct view_provider *p =
        check->provider.n > 0 ? view_provider_find(r->view, check->provider) : NULL;
    struct arena *arena = c->owner->query.arena;
    struct fetch_request q = {.method = SLICE("POST")};
    struct url own, *url = &own;
    struct errmsg ignored;
    struct headers h;
    struct chunkq out;

    if (p != NULL) {
        own = p->url;
    }
    if (p != NULL ? p->trouble != NULL : url_parse(check->url, &own, &ignored) != 0) {
        return false;
    }
    headers_init(&h, arena);
    headers_add_static(&h, SLICE("content-type"), SLICE("application/json"));
    for (size_t i = 0; p != NULL && i < p->spec.n_headers; i++) {
        headers_add(&h, p->spec.headers[i].key, p->spec.headers[i].value);
    }
    q.origin = (struct origin){.https = url->https,
                               .host = url->host,
                               .port = url->port,
                               .tls = p != NULL ? p->tls : NULL,
                               .allow_private = p != NULL && p->spec.allow_private};
    q.target = check_target(c, slice_str(url->path));
    q.headers = &h;
    chunkq_init(&out);
    chunkq_add_copy(&out, body.p, body.n);
    q.body = &out;
    if (p != NULL) {
        check_authorize(c, p, q.target, &out, &h);
    }
    c->fetch = fetch_start(r->worker->upstream, &q, &check_ops, c);
    chunkq_deinit(&out);
    return true;
}

static void check_start(struct external_check *c)
{
    struct buf body;
    bool sent = true;

    buf_init(&body, REQUEST_BYTES_MAX);
    external_check_write(&c->form, &body);
    timer_start(&c->timer, c->form.check->timeout_ms);
    if (body.full) {
        sent = false;
    } else if (c->form.check->type == SPEC_CHECK_JUDGE) {
        check_judge(c, buf_slice(&body));
    } else {
        sent = check_post(c, buf_slice(&body));
    }
    buf_deinit(&body);
    if (!sent) {
        check_on_failure(c);
    }
}

/* --- all checks of a document --- */

bool guardrails_external_needed(const struct guard_context *c, unsigned side)
{
    for (size_t i = 0; i < c->n_rules; i++) {
        const struct spec_guardrail *g = guard_rules_spec(c->rules[i]);
        for (size_t k = 0; (g->on & side) != 0 && k < g->n_checks; k++) {
            if (spec_check_is_outside(&g->checks[k])) {
                return true;
            }
        }
    }
    return false;
}

static void external_on_task(struct loop_task *t)
{
    struct guardrails_external *o = CONTAINER_OF(t, struct guardrails_external, task);

    o->query.done(o->query.owner);
}

static void external_add(struct guardrails_external *o, const struct guard_rules *g, size_t check)
{
    struct external_check *c = &o->checks[o->n];

    *c = (struct external_check){.owner = o, .rules = g, .check = check};
    c->form = (struct external_check_request){.check = &guard_rules_spec(g)->checks[check],
                                              .facts = &o->facts,
                                              .side = o->query.side,
                                              .kind = o->query.kind,
                                              .doc = o->query.doc};
    timer_init(&c->timer, o->query.req->worker->loop, check_on_timer);
    buf_init(&c->response, RESPONSE_BYTES_MAX);
    check_choose(c);
    o->n += c->form.n > 0;
}

struct guardrails_external *guardrails_external_start(const struct external_query *q)
{
    struct guardrails_external *o = mem_zalloc(sizeof *o);
    const struct req *r = q->req;

    o->query = *q;
    o->facts = (struct external_check_metadata){.id = slice_str(r->id),
                                                .key = r->caller.key->id,
                                                .team = r->caller.key->spec.team,
                                                .user = r->caller.attribution.user,
                                                .session = r->caller.attribution.session,
                                                .provider = slice_str(r->record->provider),
                                                .tags = r->caller.attribution.tags,
                                                .n_tags = r->caller.attribution.n_tags,
                                                .stream = call_of(r)->facts->stream};
    loop_task_init(&o->task, external_on_task);
    if (!guard_texts_read(q->kind, q->doc, q->arena, &o->texts)) {
        q->guard->blocked_by = q->guard->rules[0];
        q->guard->what = "cannot be read";
    }
    for (size_t i = 0; i < q->guard->n_rules && q->guard->blocked_by == NULL; i++) {
        const struct spec_guardrail *g = guard_rules_spec(q->guard->rules[i]);
        for (size_t k = 0; (g->on & q->side) != 0 && k < g->n_checks; k++) {
            if (spec_check_is_outside(&g->checks[k]) && o->n == CHECKS_MAX) {
                q->guard->blocked_by = q->guard->rules[i]; /* Refuse rather than skip a check. */
                q->guard->what = "too many external checks";
            } else if (spec_check_is_outside(&g->checks[k])) {
                external_add(o, q->guard->rules[i], k);
            }
        }
    }
    if (o->n == 0 || q->guard->blocked_by != NULL) {
        mem_free(o);
        return NULL;
    }
    o->n_open = o->n;
    for (size_t i = 0; i < o->n; i++) {
        check_start(&o->checks[i]);
    }
    return o;
}

void guardrails_external_cancel(struct guardrails_external *o)
{
    for (size_t i = 0; o != NULL && i < o->n; i++) {
        check_close(&o->checks[i]);
        buf_deinit(&o->checks[i].response);
    }
    if (o != NULL) {
        loop_task_cancel(&o->task);
        mem_free(o);
    }
}

/* Applies the edits of @c to @now. Returns false if two checks edit one text differently. */
static bool external_merge(const struct guardrails_external *o, const struct external_check *c,
                           struct slice *now)
{
    for (size_t i = 0; i < c->form.n; i++) {
        size_t at = c->places[i];
        if (slice_eq(c->verdict.texts[i], o->texts.of[at]) ||
            slice_eq(c->verdict.texts[i], now[at])) {
            continue;
        }
        if (!slice_eq(now[at], o->texts.of[at])) {
            return false;
        }
        now[at] = c->verdict.texts[i];
    }
    return true;
}

static void external_note(const struct external_check *c)
{
    struct record *record = c->owner->query.req->record;
    struct slice name = guard_rules_name(c->rules);

    if (c->verdict.outcome == EXTERNAL_CHECK_ERROR) {
        record_why(record, "The guardrail %.*s got no verdict and %s.", SLICE_FMT(name),
                   check_refuses(c) ? "failed closed" : "failed open");
    } else if (c->verdict.outcome == EXTERNAL_CHECK_BLOCK) {
        record_why(record, "The guardrail %.*s: %s.", SLICE_FMT(name), c->verdict.what);
    }
}

enum external_verdict guardrails_external_end(struct guardrails_external *o, struct buf *out)
{
    struct guard_context *guard = o->query.guard;
    enum external_verdict is = EXTERNAL_ALLOWED;
    struct slice *now = arena_dup(o->query.arena, o->texts.of, (o->texts.n + 1) * sizeof *now);

    for (size_t i = 0; i < o->n && is < EXTERNAL_REFUSED; i++) {
        const struct external_check *c = &o->checks[i];
        if (!c->over) {
            continue;
        }
        external_note(c);
        guard->n_found += c->verdict.outcome == EXTERNAL_CHECK_BLOCK ||
                          c->verdict.outcome == EXTERNAL_CHECK_MODIFY;
        if (check_refuses(c)) {
            is = c->verdict.outcome == EXTERNAL_CHECK_ERROR ? EXTERNAL_FAILED : EXTERNAL_REFUSED;
            guard->blocked_by = c->rules;
            guard->what = c->verdict.what;
        } else if (c->verdict.outcome == EXTERNAL_CHECK_MODIFY &&
                   c->form.check->action != SPEC_GUARD_LOG) {
            is = EXTERNAL_REWRITTEN;
            if (!external_merge(o, c, now)) {
                is = EXTERNAL_REFUSED;
                guard->blocked_by = c->rules;
                guard->what = "another guardrail changes the same text";
            }
        }
    }
    if (is == EXTERNAL_REWRITTEN &&
        !guard_texts_write(o->query.kind, o->query.doc, &o->texts, now, out)) {
        is = EXTERNAL_ALLOWED; /* Nothing has changed. */
    }
    guardrails_external_cancel(o);
    return is;
}
