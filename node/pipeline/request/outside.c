#include "node/pipeline/request/outside.h"

#include <string.h>

#include "base/check.h"
#include "base/http/url.h"
#include "base/json.h"
#include "base/mem.h"
#include "node/http/server/inner.h"
#include "node/pipeline/request/req.h"
#include "node/policy/guardrails/others.h"
#include "node/policy/guardrails/seen.h"

#define ASKED_BYTES_MAX  (64u << 20)
#define ANSWER_BYTES_MAX (16u << 20)
#define CALLS_MAX        64

/* One check of one guardrail. */
struct outside_call {
    struct outside *owner;
    const struct guard_rules *rules;
    size_t check;
    struct others_ask form;
    size_t *places; /* Of its texts, among all. */
    struct fetch *fetch;
    struct inner *inner;
    struct timer timer;
    struct buf answer;
    int status;
    bool over;
    struct others_verdict verdict;
};
struct outside {
    struct outside_ask ask;
    struct others_facts facts;
    struct guard_texts texts;
    struct outside_call calls[CALLS_MAX];
    size_t n, n_open;
    struct loop_task task; /* Tells the owner. */
};

/* --- what has passed before --- */

static struct guard_seen *call_seen(const struct outside_call *c)
{
    return c->owner->ask.req->worker->seen;
}

static struct sip_id call_id(const struct outside_call *c, struct slice text)
{
    uint64_t part = (uint64_t)(c->check + 1) << 8 | c->owner->ask.side;

    return guard_seen_id(call_seen(c), guard_rules_id(c->rules), part, text);
}

static void call_passed(const struct outside_call *c)
{
    for (size_t i = 0; i < c->form.n; i++) {
        guard_seen_add(call_seen(c), call_id(c, c->form.texts[i]));
    }
}

/* The texts that are new to it. Portkey's way has the whole request: there it is all or none. */
static void call_choose(struct outside_call *c)
{
    const struct outside *o = c->owner;
    bool whole =
        c->form.check->type == SPEC_CHECK_WEBHOOK && c->form.check->format == SPEC_FORMAT_PORTKEY;
    struct slice *texts = arena_zalloc(o->ask.arena, (o->texts.n + 1) * sizeof *texts);
    size_t n = 0, n_new = 0;

    c->places = arena_zalloc(o->ask.arena, (o->texts.n + 1) * sizeof *c->places);
    for (size_t i = 0; i < o->texts.n; i++) {
        bool is_new = !guard_seen_has(call_seen(c), call_id(c, o->texts.of[i]));
        n_new += is_new;
        if (is_new || whole) {
            texts[n] = o->texts.of[i];
            c->places[n++] = i;
        }
    }
    c->form.texts = texts;
    c->form.n = n_new > 0 ? n : 0;
}

/* --- one call --- */

static void call_close(struct outside_call *c)
{
    struct fetch *f = c->fetch;
    struct inner *i = c->inner;

    c->fetch = NULL;
    c->inner = NULL;
    timer_stop(&c->timer);
    if (f != NULL) {
        fetch_cancel(f);
    }
    if (i != NULL) {
        inner_cancel(i);
    }
}

static bool call_refuses(const struct outside_call *c)
{
    return c->form.check->action != SPEC_GUARD_LOG &&
           (c->verdict.say == OTHERS_REFUSE ||
            (c->verdict.say == OTHERS_FAIL && !c->form.check->open));
}

/* The last one, or one that decides, ends them all. */
static void call_over(struct outside_call *c, struct others_verdict v)
{
    struct outside *o = c->owner;

    ASSERT(!c->over);
    c->over = true;
    c->verdict = v;
    timer_stop(&c->timer);
    if (v.say == OTHERS_PASS) {
        call_passed(c);
    }
    if (--o->n_open == 0 || call_refuses(c)) {
        loop_at_turn_end(o->ask.req->worker->loop, &o->task);
    }
}

static void call_answered(struct outside_call *c, struct slice answer)
{
    call_over(c, others_read(&c->form, c->owner->ask.arena, c->status, answer));
}

static void call_failed(struct outside_call *c)
{
    call_over(c, (struct others_verdict){.say = OTHERS_FAIL});
}

static void call_on_timer(struct timer *t)
{
    struct outside_call *c = CONTAINER_OF(t, struct outside_call, timer);

    call_close(c);
    call_failed(c);
}

static void call_on_head(struct fetch *f, int status, const struct headers *h)
{
    struct outside_call *c = fetch_owner(f);

    (void)h;
    c->status = status;
}

static void call_on_body(struct fetch *f, struct block *block, const char *p, size_t n)
{
    struct outside_call *c = fetch_owner(f);

    (void)block;
    buf_add(&c->answer, p, n); /* What is too long is no good JSON. */
}

static void call_on_end(struct fetch *f)
{
    struct outside_call *c = fetch_owner(f);

    c->fetch = NULL;
    call_answered(c, buf_slice(&c->answer));
}

static void call_on_fail(struct fetch *f, const struct fetch_failure *why)
{
    struct outside_call *c = fetch_owner(f);

    (void)why;
    c->fetch = NULL;
    call_failed(c);
}

static const struct fetch_ops call_ops = {.on_head = call_on_head,
                                          .on_body = call_on_body,
                                          .on_end = call_on_end,
                                          .on_fail = call_on_fail};

/* --- asking --- */

static void call_on_judged(void *owner, int status, struct slice answer)
{
    struct outside_call *c = owner;

    c->inner = NULL;
    c->status = status;
    call_answered(c, answer);
}

void outside_headers(const struct req *r, struct arena *a, const char *tag, struct slice value,
                     struct headers *ret)
{
    static const char *const names[] = {
        "authorization",     "x-api-key",         "x-goog-api-key",       "api-key",
        "x-portkey-api-key", "helicone-auth",     "cf-aig-authorization", "x-litellm-api-key",
        "x-quorate-user",    "x-quorate-session", "x-quorate-team"};
    const struct headers *from = &exchange_request(r->exchange)->headers;
    struct jsonw w;
    struct buf tags;

    headers_init(ret, a);
    for (size_t i = 0; i < from->n; i++) {
        for (size_t k = 0; k < ARRAY_LEN(names); k++) {
            if (slice_eq(from->v[i].name, slice_str(names[k]))) {
                headers_add(ret, from->v[i].name, from->v[i].value);
            }
        }
    }
    buf_init(&tags, 64u << 10);
    jsonw_init(&w, &tags);
    jsonw_obj(&w);
    for (size_t i = 0; i < r->facts_of.n_tags && i + 1 < TAGS_MAX; i++) {
        if (!slice_eq(r->facts_of.tags[i].key, slice_str(tag))) {
            jsonw_key_slice(&w, r->facts_of.tags[i].key);
            jsonw_slice(&w, r->facts_of.tags[i].value);
        }
    }
    jsonw_kslice(&w, tag, value);
    jsonw_obj_end(&w);
    headers_add(ret, SLICE("x-quorate-metadata"), buf_slice(&tags));
    headers_add_static(ret, SLICE("content-type"), SLICE("application/json"));
    buf_deinit(&tags);
}

static void call_judge(struct outside_call *c, struct slice body)
{
    const struct req *r = c->owner->ask.req;
    struct headers h;

    outside_headers(r, c->owner->ask.arena, "guardrail", guard_rules_name(c->rules), &h);
    c->inner = inner_ask(r->exchange, SLICE("/v1/chat/completions"), &h, body, call_on_judged, c);
}

static struct slice call_target(const struct outside_call *c, struct slice path)
{
    const char *more =
        c->form.check->format == SPEC_FORMAT_LITELLM ? "/beta/litellm_basic_guardrail_api"
        : c->form.check->format == SPEC_FORMAT_OPENAI && !slice_ends(path, SLICE("/moderations"))
            ? "/moderations"
            : "";

    while (path.n > 0 && path.p[path.n - 1] == '/') {
        path.n--;
    }
    path = slice_str(arena_join(c->owner->ask.arena, path, slice_str(more)));
    return path.n > 0 ? path : SLICE("/");
}

/* The first of the provider's credentials that is there. */
static void call_show(const struct outside_call *c, const struct view_provider *p,
                      struct slice target, const struct chunkq *body, struct headers *h)
{
    int64_t now_ms = loop_wall_ms(c->owner->ask.req->worker->loop);
    struct cred_grant grant;

    for (size_t i = 0; i < p->n_passes; i++) {
        if (p->passes[i]->broken == NULL &&
            pass_take(p->passes[i], now_ms, c->owner->ask.arena, &grant)) {
            view_pass_show(p, p->passes[i], &grant, now_ms, target, body, h);
            return;
        }
    }
}

/* False: it cannot be asked from here. */
static bool call_post(struct outside_call *c, struct slice body)
{
    const struct spec_check *check = c->form.check;
    const struct req *r = c->owner->ask.req;
    const struct view_provider *p =
        check->provider.n > 0 ? view_provider_find(r->view, check->provider) : NULL;
    struct arena *arena = c->owner->ask.arena;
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
    q.target = call_target(c, slice_str(url->path));
    q.headers = &h;
    chunkq_init(&out);
    chunkq_add_copy(&out, body.p, body.n);
    q.body = &out;
    if (p != NULL) {
        call_show(c, p, q.target, &out, &h);
    }
    c->fetch = fetch_start(r->worker->upstream, &q, &call_ops, c);
    chunkq_deinit(&out);
    return true;
}

static void call_start(struct outside_call *c)
{
    struct buf body;
    bool asked = true;

    buf_init(&body, ASKED_BYTES_MAX);
    others_write(&c->form, &body);
    timer_start(&c->timer, c->form.check->timeout_ms);
    if (body.full) {
        asked = false;
    } else if (c->form.check->type == SPEC_CHECK_JUDGE) {
        call_judge(c, buf_slice(&body));
    } else {
        asked = call_post(c, buf_slice(&body));
    }
    buf_deinit(&body);
    if (!asked) {
        call_failed(c);
    }
}

/* --- all of them --- */

bool outside_is_needed(const struct guard_case *c, unsigned side)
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

static void outside_on_task(struct loop_task *t)
{
    struct outside *o = CONTAINER_OF(t, struct outside, task);

    o->ask.done(o->ask.owner);
}

static void outside_add(struct outside *o, const struct guard_rules *g, size_t check)
{
    struct outside_call *c = &o->calls[o->n];

    *c = (struct outside_call){.owner = o, .rules = g, .check = check};
    c->form = (struct others_ask){.check = &guard_rules_spec(g)->checks[check],
                                  .facts = &o->facts,
                                  .side = o->ask.side,
                                  .kind = o->ask.kind,
                                  .doc = o->ask.doc};
    timer_init(&c->timer, o->ask.req->worker->loop, call_on_timer);
    buf_init(&c->answer, ANSWER_BYTES_MAX);
    call_choose(c);
    o->n += c->form.n > 0;
}

struct outside *outside_start(const struct outside_ask *q)
{
    struct outside *o = mem_zalloc(sizeof *o);
    const struct req *r = q->req;

    o->ask = *q;
    o->facts = (struct others_facts){.id = slice_str(r->id),
                                     .key = r->key->id,
                                     .team = r->key->spec.team,
                                     .user = r->facts_of.user,
                                     .session = r->facts_of.session,
                                     .provider = slice_str(r->record->provider),
                                     .tags = r->facts_of.tags,
                                     .n_tags = r->facts_of.n_tags,
                                     .stream = r->facts->stream};
    loop_task_init(&o->task, outside_on_task);
    if (!guard_texts_read(q->kind, q->doc, q->arena, &o->texts)) {
        q->guard->by = q->guard->rules[0];
        q->guard->what = "cannot be read";
    }
    for (size_t i = 0; i < q->guard->n_rules && q->guard->by == NULL; i++) {
        const struct spec_guardrail *g = guard_rules_spec(q->guard->rules[i]);
        for (size_t k = 0; (g->on & q->side) != 0 && k < g->n_checks; k++) {
            if (spec_check_is_outside(&g->checks[k]) && o->n == CALLS_MAX) {
                q->guard->by = q->guard->rules[i]; /* None may be left out. */
                q->guard->what = "too many checks that ask others";
            } else if (spec_check_is_outside(&g->checks[k])) {
                outside_add(o, q->guard->rules[i], k);
            }
        }
    }
    if (o->n == 0 || q->guard->by != NULL) {
        mem_free(o);
        return NULL;
    }
    o->n_open = o->n;
    for (size_t i = 0; i < o->n; i++) {
        call_start(&o->calls[i]);
    }
    return o;
}

void outside_cancel(struct outside *o)
{
    for (size_t i = 0; o != NULL && i < o->n; i++) {
        call_close(&o->calls[i]);
        buf_deinit(&o->calls[i].answer);
    }
    if (o != NULL) {
        loop_task_cancel(&o->task);
        mem_free(o);
    }
}

/* False: two of them want different things of one text. */
static bool outside_merge(const struct outside *o, const struct outside_call *c, struct slice *now)
{
    for (size_t i = 0; i < c->form.n; i++) {
        size_t at = c->places[i];
        if (slice_eq(c->verdict.now[i], o->texts.of[at]) || slice_eq(c->verdict.now[i], now[at])) {
            continue;
        }
        if (!slice_eq(now[at], o->texts.of[at])) {
            return false;
        }
        now[at] = c->verdict.now[i];
    }
    return true;
}

static void outside_note(const struct outside_call *c)
{
    struct record *record = c->owner->ask.req->record;
    struct slice name = guard_rules_name(c->rules);

    if (c->verdict.say == OTHERS_FAIL) {
        record_why(record, "The guardrail %.*s got no answer, and %s.", SLICE_FMT(name),
                   call_refuses(c) ? "refuses then" : "lets pass then");
    } else if (c->verdict.say == OTHERS_REFUSE) {
        record_why(record, "The guardrail %.*s: %s.", SLICE_FMT(name), c->verdict.what);
    }
}

enum outside_is outside_end(struct outside *o, struct buf *out)
{
    struct guard_case *guard = o->ask.guard;
    enum outside_is is = OUTSIDE_PASSES;
    struct slice *now = arena_dup(o->ask.arena, o->texts.of, (o->texts.n + 1) * sizeof *now);

    for (size_t i = 0; i < o->n && is < OUTSIDE_REFUSED; i++) {
        const struct outside_call *c = &o->calls[i];
        if (!c->over) {
            continue;
        }
        outside_note(c);
        guard->n_found += c->verdict.say == OTHERS_REFUSE || c->verdict.say == OTHERS_CHANGE;
        if (call_refuses(c)) {
            is = c->verdict.say == OTHERS_FAIL ? OUTSIDE_FAILED : OUTSIDE_REFUSED;
            guard->by = c->rules;
            guard->what = c->verdict.what;
        } else if (c->verdict.say == OTHERS_CHANGE && c->form.check->action != SPEC_GUARD_LOG) {
            is = OUTSIDE_CHANGED;
            if (!outside_merge(o, c, now)) {
                is = OUTSIDE_REFUSED;
                guard->by = c->rules;
                guard->what = "another guardrail changes the same text";
            }
        }
    }
    if (is == OUTSIDE_CHANGED && !guard_texts_write(o->ask.kind, o->ask.doc, &o->texts, now, out)) {
        is = OUTSIDE_PASSES; /* As it was. */
    }
    outside_cancel(o);
    return is;
}
