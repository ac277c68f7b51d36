/* Compiles the patterns of guardrails before they are stored, and rejects invalid ones. Compiling
 * may take seconds, so a separate thread owns the call until it passes to the Raft loop.
 *
 * POST guardrails/NAME/test runs one text through a stored guardrail, whatever its `match` says,
 * and reports what it finds. External checks are really called. */

#include "base/check.h"
#include "base/crypto.h"
#include "base/jsonw.h"
#include "base/net/wakeup.h"
#include "base/threads/thread.h"
#include "node/admin/api/api_i.h"
#include "node/gov/view/view_guards.h"
#include "node/gov/view/view_labels.h"
#include "node/llm/dialect/dialog.h"
#include "node/policy/guardrails/finding.h"
#include "node/policy/guardrails/inspect.h"
#include "node/policy/review/review.h"
#include "node/telemetry/evals/rule.h"

#define TRIAL_WAIT_MS 15000 /* While the guardrail's patterns are being compiled. */

/* --- validation --- */

static void guards_refuse(struct call *c)
{
    call_error(c, 400, "invalid_request", "%s", c->change.trouble);
}

/* Within a team, a guardrail is rejected later, without having been compiled. */
static bool guards_has_patterns(const struct call *c, const struct cmd_resource_op *op)
{
    return !op->is_delete &&
           (op->kind == KIND_EVALUATOR || (op->kind == KIND_GUARDRAIL && c->within.n == 0));
}

/* The numbers of prompt versions, and the team of an evaluator's key, need the latest state. */
static bool guards_needs_barrier(const struct call *c)
{
    bool needs = false;

    for (size_t i = 0; i < c->change.n_ops; i++) {
        needs = needs || c->change.ops[i].kind == KIND_PROMPT ||
                (c->change.ops[i].kind == KIND_EVALUATOR && c->within.n > 0);
    }
    return needs;
}

static bool guards_compile(struct call *c, const struct cmd_resource_op *op)
{
    struct errmsg err = {{0}};
    struct arena arena;
    struct spec spec;
    bool good = true;

    arena_init(&arena, NULL);
    if (guards_has_patterns(c, op) &&
        spec_parse(op->kind, op->name, resources_mend(c, op->kind, op->spec), &arena, &spec,
                   &err) == 0 && /* The Raft loop reports parse errors. */
        (op->kind == KIND_GUARDRAIL ? guard_rules_validate(&spec.guardrail, &err)
                                    : rule_validate(&spec.evaluator, &err)) != 0) {
        c->change.trouble = arena_printf(&c->arena, "%s %.*s: %s", kind_name(op->kind),
                                         SLICE_FMT(op->name), err.text);
        good = false;
    }
    arena_deinit(&arena);
    return good;
}

static void guards_thread(void *arg)
{
    struct call *c = arg;
    bool good = true;

    for (size_t i = 0; i < c->change.n_ops && good; i++) {
        good = guards_compile(c, &c->change.ops[i]);
    }
    call_to_raft(c, good ? c->change.then : guards_refuse, good && guards_needs_barrier(c));
}

void guards_validate(struct call *c, void (*then)(struct call *c))
{
    bool some = false;

    for (size_t i = 0; i < c->change.n_ops; i++) {
        some = some || guards_has_patterns(c, &c->change.ops[i]);
    }
    if (!some) {
        call_to_raft(c, then, guards_needs_barrier(c));
        return;
    }
    c->change.then = then;
    if (thread_run_detached("patterns", guards_thread, c) != 0) {
        c->change.trouble =
            "this node could not start a thread to test guardrails; try another node";
        call_to_raft(c, guards_refuse, false);
    }
}

/* --- testing a text --- */

struct trial {
    struct call *call;
    struct view *view;
    struct guard_context guard;
    struct hs_scratch *scratch;
    enum doc_kind kind;
    struct slice key;
    struct buf doc, notes;
    struct review *review;
    /* These two are the worker's. The rest is the Raft loop's until trial_begin(). */
    bool waiting;
    struct timer timer;
    uint64_t until_ms;
};

static void trial_on_close(struct call *c)
{
    c->done = c->done || CALL_STATE(c, trial)->waiting;
}

static void trial_deinit(struct call *c)
{
    struct trial *t = CALL_STATE(c, trial);

    if (t->waiting) {
        timer_stop(&t->timer);
        review_cancel(t->review);
    }
    guard_rules_scratch_free(t->scratch);
    buf_deinit(&t->doc);
    buf_deinit(&t->notes);
    if (t->view != NULL) {
        view_unref(t->view);
    }
}

static void trial_write_findings(const struct trial *t, struct jsonw *w)
{
    static const char *const actions[] = {
        [SPEC_GUARD_BLOCK] = "block", [SPEC_GUARD_REDACT] = "redact", [SPEC_GUARD_LOG] = "log"};

    jsonw_karr(w, "findings");
    for (const struct guard_finding *f = t->guard.findings; f != NULL; f = f->next) {
        jsonw_obj(w);
        jsonw_ku64(w, "check", (uint64_t)(f->check - guard_rules_spec(f->rules)->checks));
        jsonw_kstr(w, "found", f->what);
        jsonw_ku64(w, "count", f->count);
        jsonw_kstr(w, "action", actions[f->action]);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}

/* Routing reads the first tag of a name. */
static void trial_write_tags(const struct trial *t, struct jsonw *w)
{
    size_t n = 0;
    const struct spec_kv *tags = t->review != NULL ? review_tags(t->review, &n, NULL) : NULL;

    if (tags == NULL) {
        return;
    }
    jsonw_kobj(w, "tags");
    for (size_t i = 0; i < n; i++) {
        size_t first = 0;
        while (!slice_eq(tags[first].key, tags[i].key)) {
            first++;
        }
        if (first == i) {
            jsonw_key_slice(w, tags[i].key);
            jsonw_slice(w, tags[i].value);
        }
    }
    jsonw_obj_end(w);
}

static const char *trial_result(const struct trial *t, enum review_verdict verdict)
{
    if (verdict == REVIEW_FAILED) {
        return "failed";
    }
    if (verdict == REVIEW_REFUSED) {
        return "blocked";
    }
    return verdict == REVIEW_REWRITTEN || t->guard.n_redacted > 0 ? "redacted" : "passed";
}

static void trial_reply(struct trial *t, enum review_verdict verdict)
{
    struct call *c = t->call;
    struct guard_texts texts;
    struct jsonw w;

    t->waiting = false;
    jsonw_init_obj(&w, &c->out);
    jsonw_kstr(&w, "result", trial_result(t, verdict));
    trial_write_findings(t, &w);
    trial_write_tags(t, &w);
    if (verdict < REVIEW_REFUSED &&
        guard_texts_read(t->kind, buf_slice(&t->doc), &c->arena, &texts)) {
        jsonw_kslice(&w, "text", texts.n > 0 ? texts.raw[0] : SLICE(""));
    }
    jsonw_karr(&w, "warnings");
    if (t->notes.n > 0) {
        jsonw_slice(&w, buf_slice(&t->notes));
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    call_reply(c, 200);
}

static void trial_replace(struct trial *t, struct buf *doc)
{
    if (doc->n > 0) {
        buf_clear(&t->doc);
        buf_add_slice(&t->doc, buf_slice(doc));
    }
    buf_deinit(doc);
}

static bool trial_check_locally(struct trial *t)
{
    struct guard_inspector *inspector;
    char where[64];
    struct chunkq q;
    struct buf out;
    int rv;

    if (t->kind == DOC_REQUEST) {
        buf_init(&out, API_ANSWER_BYTES_MAX);
        rv = inspect_request(&t->guard, buf_slice(&t->doc), &out, where);
        trial_replace(t, &out);
        return rv == 0;
    }
    inspector = guard_inspector_new(&t->guard, DIALECT_OPENAI, false);
    chunkq_init(&q);
    chunkq_add_copy(&q, t->doc.p, t->doc.n);
    rv = inspector != NULL ? guard_inspector_document(inspector, &q) : 0;
    buf_clear(&t->doc);
    for (const struct chunk *k = q.first; k != NULL; k = k->next) {
        buf_add(&t->doc, k->p, k->n);
    }
    chunkq_deinit(&q);
    guard_inspector_free(inspector);
    return rv == 0;
}

static struct subrequest *trial_ask(void *arg, struct slice guardrail, struct slice path,
                                    struct slice body, subrequest_cb cb, void *owner)
{
    const struct trial *t = arg;
    struct call *c = t->call;
    struct headers h;

    if (t->key.n == 0 || c->api->cfg.is_draining(c->api->cfg.arg)) {
        return NULL;
    }
    headers_init(&h, &c->arena);
    headers_add_str(&h, "content-type", "application/json");
    headers_add_str(&h, "x-quorate-metadata", jsonw_single(&c->arena, "guardrail", guardrail).p);
    return subrequest_start_as_key(c->api->cfg.gateway, t->key, path, &h, body, cb, owner);
}

static const struct spec_labels *trial_labels(const struct trial *t)
{
    const struct view_key *k = t->key.n > 0 ? view_key_find(t->view, t->key) : NULL;

    return k != NULL ? view_labels_add(t->view, k, NULL, t->guard.arena) : NULL;
}

static void trial_on_reviewed(void *owner)
{
    struct trial *t = owner;
    enum review_verdict verdict;
    struct buf out;

    buf_init(&out, API_ANSWER_BYTES_MAX);
    verdict = review_end(t->review, &out, &t->notes);
    trial_replace(t, &out);
    trial_reply(t, verdict);
}

static void trial_on_timer(struct timer *timer)
{
    struct trial *t = CONTAINER_OF(timer, struct trial, timer);
    enum guard_ready ready = guard_rules_ready(t->guard.rules[0]);
    const struct api_cfg *cfg = &t->call->api->cfg;

    if (ready == GUARD_COMPILING && loop_now_ms(cfg->loop) < t->until_ms) {
        wakeup_wait(timer, t->until_ms);
        return;
    }
    if (ready != GUARD_READY) {
        t->waiting = false;
        call_refuse(t->call, 503, "guardrail_unavailable",
                    "The guardrail's patterns are not compiled on this node.");
        return;
    }
    if (!trial_check_locally(t)) {
        trial_reply(t, REVIEW_REFUSED);
        return;
    }
    t->review = review_start(&(struct review_query){.loop = cfg->loop,
                                                    .upstream = cfg->poster->upstream,
                                                    .view = t->view,
                                                    .required = trial_labels(t),
                                                    .guard = &t->guard,
                                                    .texts = t->guard.arena,
                                                    .kind = t->kind,
                                                    .doc = buf_slice(&t->doc),
                                                    .facts = {.id = SLICE("test"), .key = t->key},
                                                    .ask = trial_ask,
                                                    .ask_arg = t,
                                                    .done = trial_on_reviewed,
                                                    .owner = t});
    if (t->review == NULL) {
        trial_reply(t, t->guard.blocked_by != NULL ? REVIEW_REFUSED : REVIEW_ALLOWED);
    }
}

static void trial_begin(struct call *c)
{
    struct trial *t = CALL_STATE(c, trial);

    t->waiting = true;
    t->until_ms = loop_now_ms(c->api->cfg.loop) + TRIAL_WAIT_MS;
    timer_init(&t->timer, c->api->cfg.loop, trial_on_timer);
    trial_on_timer(&t->timer);
}

/* Raft loop. */
static void trial_find(struct call *c)
{
    const struct view *v = gov_newest(c->api->cfg.gov);
    struct guard_rules *rules = v != NULL ? view_guard_named(v, c->wanted) : NULL;
    struct trial *t = CALL_STATE(c, trial);
    bool input = t->kind == DOC_REQUEST;

    if (rules == NULL) {
        call_error(c, 404, "not_found", "Guardrail \"%.*s\" not found.", SLICE_FMT(c->wanted));
    } else if ((guard_rules_spec(rules)->on & (input ? SPEC_ON_INPUT : SPEC_ON_OUTPUT)) == 0) {
        call_error(c, 400, "invalid_request",
                   "Guardrail \"%.*s\" checks only the %s; test it with the role %s.",
                   SLICE_FMT(c->wanted), input ? "output" : "input", input ? "response" : "user");
    } else {
        t->view = view_ref((struct view *)v);
        t->guard.rules[0] = rules;
        call_stream(c, trial_begin);
    }
}

static void trial_init(struct call *c, struct slice text, struct slice role, struct slice key)
{
    static const struct chunkq no_request = {.n_bytes = 0};
    struct trial *t = CALL_STATE_NEW(c, trial);
    struct jsonw w;

    c->state.deinit = trial_deinit;
    c->state.on_close = trial_on_close;
    t->call = c;
    t->kind = slice_eq(role, SLICE("response")) ? DOC_RESPONSE : DOC_REQUEST;
    t->key = arena_slice(&c->arena, key);
    t->guard = (struct guard_context){
        .arena = &c->arena, .scratch = &t->scratch, .n_rules = 1, .request = &no_request};
    crypto_random(t->guard.key, sizeof t->guard.key);
    buf_init(&t->doc, API_ANSWER_BYTES_MAX);
    buf_init(&t->notes, API_ANSWER_BYTES_MAX);
    jsonw_init_obj(&w, &t->doc);
    jsonw_karr(&w, t->kind == DOC_REQUEST ? "messages" : "choices");
    jsonw_obj(&w);
    if (t->kind == DOC_RESPONSE) {
        jsonw_kstr(&w, "finish_reason", "stop");
        jsonw_kobj(&w, "message");
    }
    jsonw_kslice(&w, "role", t->kind == DOC_REQUEST ? role : SLICE("assistant"));
    jsonw_kslice(&w, "content", text);
    jsonw_obj_end(&w);
    if (t->kind == DOC_RESPONSE) {
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
}

void trial_post(struct call *c)
{
    const struct slice role = call_member(c, "role");

    if (yyjson_obj_get(c->input.body, "role") != NULL && role.n == 0) {
        call_refuse(c, 400, "invalid_request", "role: it is empty. Leave it out for user.");
        return;
    }
    if (yyjson_obj_get(c->input.body, "key") != NULL && c->role != TOKEN_ADMIN) {
        call_refuse(c, 403, "forbidden", "Only an admin may charge a test to a key.");
        return;
    }
    trial_init(c, call_member(c, "text"), role.n > 0 ? role : SLICE("user"), call_member(c, "key"));
    call_to_raft(c, trial_find, true);
}
