/* Step guard: guardrails look at what the client sends, before anything else does; and at what
 * comes back, after it has been translated (node/policy/guardrails). What is kept for others
 * (attempt_cache.c)
 * has passed them, and holds placeholders: each client gets its own values back. */
#include "node/pipeline/request/req_guard.h"

#include <string.h>

#include "base/check.h"
#include "base/json.h"
#include "base/metrics.h"
#include "node/http/server/inner.h"
#include "node/pipeline/request/attempt.h"
#include "node/pipeline/request/outside.h"
#include "node/policy/guardrails/flow.h"
#include "node/policy/guardrails/mark.h"

#define GUARD_BODY_BYTES_MAX   (512u << 20)
#define OUTSIDE_SAID_BYTES_MAX (32u << 20)
#define GUARD_LOOK_MS          5
#define GUARD_WAIT_MS          15000 /* Its patterns are being compiled. */

struct req_guard {
    struct guard_case c;
    struct guard_flow *undo;
    struct outside *outside; /* Others are being asked. */
    struct timer timer;
    uint64_t until_ms;
    struct req *req;
    const char *by, *what; /* Of a refusal. */
    bool answer;           /* It was the answer's. */
};

/* --- the request --- */

static void guard_note(struct req *r, const struct guard_case *c, bool answer)
{
    if (c->by != NULL) {
        r->guard->by = arena_strdup(r->arena, guard_rules_name(c->by));
        r->guard->what = arena_strdup(r->arena, slice_str(c->what));
        r->guard->answer = answer;
    }
}

/* @where: the member in which it is; "": somewhere. */
static enum step_next guard_refuse(struct req *r, const char *where)
{
    const struct guard_case *c = &r->guard->c;
    struct slice answer = c->by != NULL ? guard_rules_spec(c->by)->answer : SLICE("");

    metric_inc(METRIC_guard_blocked_total);
    guard_note(r, c, false);
    if (c->by == NULL) {
        return req_fail(r, 403, "guardrail_blocked",
                        "The request cannot be checked: it is too deep, or no good JSON.");
    }
    if (answer.n > 0 && r->plain == NULL && !r->counts && !r->legacy) {
        record_why(r->record, "guardrail %.*s: %s", SLICE_FMT(guard_rules_name(c->by)), c->what);
        return req_say(r, answer);
    }
    (void)req_fail(
        r, 403, "guardrail_blocked",
        "The guardrail %.*s does not let this request pass: %s in %s. Take it out there: "
        "it would be sent again with every turn.",
        SLICE_FMT(guard_rules_name(c->by)), c->what, where[0] != 0 ? where : "the request");
    r->error.param = where[0] != 0 ? arena_strdup(r->arena, slice_str(where)) : NULL;
    r->error.should_retry = 0;
    return STEP_REFUSED;
}

static enum step_next guard_look(struct req *r)
{
    struct guard_case *c = &r->guard->c;
    enum step_next next = STEP_ON;
    size_t n = r->body.n_bytes;
    char where[64] = "";
    struct buf out;
    char *body;

    body = arena_alloc(r->arena, n + 1);
    (void)chunkq_peek(&r->body, 0, body, n);
    buf_init(&out, GUARD_BODY_BYTES_MAX);
    if (guard_request(c, slice_of(body, n), &out, where) != 0) {
        next = guard_refuse(r, where);
    } else if (out.n > 0) {
        next = req_body_set(r, buf_slice(&out)) ? STEP_ON : STEP_REFUSED;
    }
    buf_deinit(&out);
    if (c->n_found > 0) {
        metric_inc(METRIC_guard_found_total);
    }
    return next;
}

/* --- others that look at it --- */

static enum step_next guard_outside_end(struct req *r)
{
    struct guard_case *c = &r->guard->c;
    enum step_next next = STEP_ON;
    enum outside_is is;
    struct buf out;

    buf_init(&out, GUARD_BODY_BYTES_MAX);
    is = outside_end(r->guard->outside, &out);
    r->guard->outside = NULL;
    if (is == OUTSIDE_FAILED) {
        next = req_fail(r, 503, "guardrail_unavailable",
                        "The guardrail %.*s gets no answer now, and lets nothing pass without.",
                        SLICE_FMT(guard_rules_name(c->by)));
        r->error.retry_after_s = 1;
    } else if (is == OUTSIDE_REFUSED) {
        next = guard_refuse(r, "");
    } else if (is == OUTSIDE_CHANGED) {
        next = req_body_set(r, buf_slice(&out)) ? STEP_ON : STEP_REFUSED;
    }
    buf_deinit(&out);
    return next;
}

static void guard_on_outside(void *owner)
{
    struct req *r = owner;

    req_resume(r, guard_outside_end(r));
}

enum step_next req_guard_outside(struct req *r)
{
    struct outside_ask q = {.req = r,
                            .arena = r->arena,
                            .side = SPEC_ON_INPUT,
                            .kind = DOC_REQUEST,
                            .done = guard_on_outside,
                            .owner = r};
    size_t n = r->body.n_bytes;
    char *body;

    if (r->guard == NULL || !outside_is_needed(&r->guard->c, SPEC_ON_INPUT)) {
        return STEP_ON;
    }
    body = arena_alloc(r->arena, n + 1);
    q.guard = &r->guard->c;
    q.request = q.doc = slice_of(body, chunkq_peek(&r->body, 0, body, n));
    r->guard->outside = outside_start(&q);
    if (r->guard->outside == NULL && r->guard->c.by != NULL) {
        return guard_refuse(r, "");
    }
    return r->guard->outside != NULL ? STEP_WAIT : STEP_ON;
}

void req_guard_outside_leave(struct req *r)
{
    outside_cancel(r->guard->outside);
    r->guard->outside = NULL;
}

/* --- the step --- */

/* What the client wants as well: names in a header of ours, or in the words of another gateway. */
static bool guard_read_names(struct req *r)
{
    struct slice list = req_own_header(r, "x-quorate-guardrails");
    const struct habit_names *more = r->habits != NULL ? &r->habits->guards : NULL;
    struct slice *names;
    size_t n = 0;

    if (list.n == 0 && (more == NULL || more->n == 0)) {
        return true;
    }
    names = arena_zalloc(r->arena, 2 * GUARD_RULES_MAX * sizeof *names);
    for (size_t i = 0; more != NULL && i < more->n; i++) {
        names[n++] = more->v[i];
    }
    while (list.n > 0 && n < 2 * GUARD_RULES_MAX) {
        size_t end = slice_find(list, ',');
        struct slice one = slice_trim(slice_of(list.p, end));
        names[n] = one;
        n += one.n > 0;
        list = end < list.n ? slice_of(list.p + end + 1, list.n - end - 1) : SLICE("");
    }
    for (size_t i = 0; i < n; i++) {
        if (!view_guard_exists(r->view, names[i])) {
            (void)req_fail(r, 400, "invalid_request", "There is no guardrail %.*s.",
                           SLICE_FMT(names[i]));
            r->error.param =
                more != NULL && i < more->n ? r->habits->guards_param : "x-quorate-guardrails";
            return false;
        }
    }
    r->facts_of.guards = names;
    r->facts_of.n_guards = n;
    return list.n == 0;
}

static void guard_on_timer(struct timer *t)
{
    struct req_guard *g = CONTAINER_OF(t, struct req_guard, timer);

    req_resume(g->req, STEP_AGAIN);
}

static bool guard_begin(struct req *r)
{
    struct guard_rules *found[GUARD_RULES_MAX];
    struct req_guard *g;
    size_t n;

    if (exchange_is_inner(r->exchange)) { /* One of them asks: no circles. */
        return true;
    }
    if (!guard_read_names(r)) {
        return false;
    }
    if (!view_guards_find(r->view, r->key, &r->facts_of, found, GUARD_RULES_MAX, &n)) {
        (void)req_fail(r, 400, "invalid_request", "More than %d guardrails match this request.",
                       GUARD_RULES_MAX);
        return false;
    }
    if (n > 0) {
        g = r->guard = arena_zalloc(r->arena, sizeof *r->guard);
        g->req = r;
        g->c.arena = r->arena;
        g->c.scratch = &r->worker->scratch;
        g->c.seen = r->worker->seen;
        g->c.n_rules = n;
        memcpy(g->c.rules, found, n * sizeof *found);
        view_mark_key(r->view, r->key, g->c.key);
        g->until_ms = loop_now_ms(r->worker->loop) + GUARD_WAIT_MS;
        timer_init(&g->timer, r->worker->loop, guard_on_timer);
    }
    return true;
}

enum step_next req_guard(struct req *r)
{
    if (r->guard == NULL && !guard_begin(r)) {
        return STEP_REFUSED;
    }
    for (size_t i = 0; r->guard != NULL && i < r->guard->c.n_rules; i++) {
        const struct guard_rules *g = r->guard->c.rules[i];
        enum guard_ready ready = guard_rules_ready(g);
        if ((r->pass != NULL || r->facts->background) &&
            req_pass_guard(r, guard_rules_spec(g), guard_rules_name(g)) != STEP_ON) {
            return STEP_REFUSED;
        }
        if (ready == GUARD_COMING && loop_now_ms(r->worker->loop) < r->guard->until_ms) {
            timer_start(&r->guard->timer, GUARD_LOOK_MS);
            return STEP_WAIT;
        }
        if (ready != GUARD_READY) {
            return req_fail(r, 503, "guardrail_unavailable",
                            "The guardrail %.*s cannot be used on this node now.",
                            SLICE_FMT(guard_rules_name(g)));
        }
    }
    return r->guard != NULL ? guard_look(r) : STEP_ON;
}

void req_guard_leave(struct req *r)
{
    timer_stop(&r->guard->timer);
}

void req_guard_end(struct req *r)
{
    if (r->guard != NULL) {
        guard_flow_free(r->guard->undo);
    }
}

void req_guard_key(const struct req *r, struct buf *b)
{
    for (size_t i = 0; r->guard != NULL && i < r->guard->c.n_rules; i++) {
        buf_add_slice(b, guard_rules_name(r->guard->c.rules[i]));
        buf_add_u64le(b, guard_rules_revision(r->guard->c.rules[i]));
    }
}

bool req_hooks(struct req *r, struct buf *out)
{
    const struct req_guard *g = r->guard;
    struct jsonw w;

    if (g == NULL || g->by == NULL || r->habits == NULL || r->habits->of != HABIT_PORTKEY ||
        r->dialect != DIALECT_OPENAI || strcmp(r->error.code, "guardrail_blocked") != 0) {
        return false;
    }
    r->error.http = 446;
    jsonw_init(&w, out);
    jsonw_obj(&w);
    jsonw_key(&w, "error");
    jsonw_obj(&w);
    jsonw_kstr(&w, "message", r->error.message);
    jsonw_kstr(&w, "type", "hooks_failed");
    jsonw_key(&w, "param");
    jsonw_null(&w);
    jsonw_kstr(&w, "code", r->error.code);
    jsonw_obj_end(&w);
    jsonw_key(&w, "hook_results");
    jsonw_obj(&w);
    jsonw_key(&w, g->answer ? "before_request_hooks" : "after_request_hooks");
    jsonw_raw(&w, SLICE("[]"));
    jsonw_key(&w, g->answer ? "after_request_hooks" : "before_request_hooks");
    jsonw_arr(&w);
    jsonw_obj(&w);
    jsonw_kbool(&w, "verdict", false);
    jsonw_kstr(&w, "id", g->by);
    jsonw_kstr(&w, "type", "guardrail");
    jsonw_kbool(&w, "transformed", false);
    jsonw_kbool(&w, "async", false);
    jsonw_key(&w, "checks");
    jsonw_arr(&w);
    jsonw_obj(&w);
    jsonw_kbool(&w, "verdict", false);
    jsonw_kstr(&w, "id", g->what);
    jsonw_obj_end(&w);
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    return true;
}

/* --- values that go back --- */

bool req_undoes(const struct req *r)
{
    return r->guard != NULL && r->guard->c.marks != NULL;
}

void req_undo(struct req *r, struct chunkq *out, bool end)
{
    struct req_guard *g = r->guard;

    if (!req_undoes(r)) {
        return;
    }
    if (g->undo == NULL) {
        g->undo = guard_flow_new(&g->c, r->dialect, true);
    }
    if (r->facts->stream) {
        (void)guard_flow_feed(g->undo, out, end);
    } else {
        (void)guard_flow_whole(g->undo, out);
    }
}

/* --- the answer --- */

void attempt_guard_begin(struct attempt *a)
{
    struct req *r = a->req;
    struct guard_case *c;

    if (r->guard == NULL || r->plain != NULL || r->counts) {
        return;
    }
    c = arena_alloc(&a->arena, sizeof *c); /* It may outlive its request. */
    *c = r->guard->c;
    c->arena = &a->arena;
    c->known = mark_copy(c->marks, c->arena);
    c->marks = NULL;
    c->n_found = 0;
    a->guard_case = c;
    a->guard = guard_flow_new(c, r->dialect, false);
    attempt_outside_begin(a);
}

void attempt_guard_end(struct attempt *a)
{
    attempt_outside_end(a);
    if (a->guard != NULL) {
        if (a->guard_case->n_found > 0) {
            metric_inc(METRIC_guard_found_total);
        }
        guard_flow_free(a->guard);
    }
}

int attempt_guard_stop(struct attempt *a, int rv)
{
    const struct guard_case *c = a->guard_case;

    if (rv != Q_EPERM) {
        return rv;
    }
    metric_inc(METRIC_guard_blocked_total);
    if (a->req != NULL) {
        guard_note(a->req, c, true);
    }
    return attempt_end_answer(
        a, 403, "guardrail_blocked",
        c->by == NULL
            ? "The answer cannot be checked: it is too deep, or too long."
            : arena_printf(&a->arena, "The guardrail %.*s does not let the answer pass: %s.",
                           SLICE_FMT(guard_rules_name(c->by)), c->what));
}

int attempt_guard_some(struct attempt *a, struct chunkq *out, bool end)
{
    return a->guard != NULL && a->stream
               ? attempt_guard_stop(a, guard_flow_feed(a->guard, out, end))
               : 0;
}

int attempt_guard_whole(struct attempt *a, struct chunkq *doc)
{
    return a->guard != NULL ? attempt_guard_stop(a, guard_flow_whole(a->guard, doc)) : 0;
}

/* --- others that look at the answer ---
 *
 * Once it is whole. What may still be refused is held until then, streams too; where a rule only
 * counts, a stream goes on, and its end waits. */

struct outside_next {
    struct attempt *attempt;
    struct chunkq *doc; /* What may be changed; NULL: it has gone on. */
    void (*then)(struct attempt *a);
};

static bool outside_may_refuse(const struct guard_case *c)
{
    for (size_t i = 0; i < c->n_rules; i++) {
        const struct spec_guardrail *g = guard_rules_spec(c->rules[i]);
        for (size_t k = 0; (g->on & SPEC_ON_OUTPUT) != 0 && k < g->n_checks; k++) {
            if (spec_check_is_outside(&g->checks[k]) && g->checks[k].action != SPEC_GUARD_LOG) {
                return true;
            }
        }
    }
    return false;
}

void attempt_outside_begin(struct attempt *a)
{
    a->asks_others = outside_is_needed(a->guard_case, SPEC_ON_OUTPUT);
    a->holds = a->asks_others && outside_may_refuse(a->guard_case);
}

void attempt_outside_add(struct attempt *a, const struct chunkq *q)
{
    if (a->asks_others && !a->holds && a->said.n_bytes < OUTSIDE_SAID_BYTES_MAX) {
        chunkq_share(&a->said, q);
    }
}

static void outside_on_done(void *owner)
{
    struct outside_next *next = owner;
    struct attempt *a = next->attempt;
    enum outside_is is;
    struct buf out;

    buf_init(&out, OUTSIDE_SAID_BYTES_MAX);
    is = outside_end(a->outside, &out);
    a->outside = NULL;
    if (is == OUTSIDE_CHANGED && next->doc != NULL) {
        chunkq_consume(next->doc, next->doc->n_bytes);
        chunkq_add_copy(next->doc, out.p, out.n);
    }
    buf_deinit(&out);
    if (is == OUTSIDE_REFUSED) {
        (void)attempt_guard_stop(a, Q_EPERM);
        attempt_stopped(a);
    } else if (is == OUTSIDE_FAILED) {
        (void)attempt_end_answer(a, 503, "guardrail_unavailable",
                                 "A guardrail gets no answer now, and lets nothing pass without.");
        attempt_stopped(a);
    } else {
        next->then(a);
    }
}

bool attempt_outside(struct attempt *a, struct chunkq *doc, void (*then)(struct attempt *a))
{
    struct outside_next *next;
    struct outside_ask q = {.req = a->req,
                            .arena = &a->arena,
                            .guard = a->guard_case,
                            .side = SPEC_ON_OUTPUT,
                            .kind = a->stream ? DOC_EVENT : DOC_ANSWER,
                            .done = outside_on_done};
    struct chunkq all;
    char *text;

    if (!a->asks_others || a->req == NULL) {
        return false;
    }
    next = arena_zalloc(&a->arena, sizeof *next);
    *next = (struct outside_next){a, a->stream && !a->holds ? NULL : doc, then};
    chunkq_init(&all);
    chunkq_share(&all, &a->said);
    chunkq_share(&all, doc);
    text = arena_alloc(&a->arena, all.n_bytes + 1);
    q.doc = slice_of(text, chunkq_peek(&all, 0, text, all.n_bytes));
    chunkq_deinit(&all);
    q.owner = next;
    a->outside = outside_start(&q);
    if (a->outside == NULL && a->guard_case->by != NULL && a->holds) {
        (void)attempt_guard_stop(a, Q_EPERM);
        attempt_stopped(a);
        return true;
    }
    return a->outside != NULL;
}

void attempt_outside_end(struct attempt *a)
{
    outside_cancel(a->outside);
    a->outside = NULL;
    chunkq_deinit(&a->said);
    chunkq_deinit(&a->late);
}
