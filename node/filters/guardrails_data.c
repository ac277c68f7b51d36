/* The values are copied into a document of a form that the checks know. Local checks get them as
 * tool data, with their names. External checks get each string as a text of one message. */
#include "node/filters/guardrails_data.h"

#include <stdlib.h>

#include "base/jsonw.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/filters/guardrails_i.h"
#include "node/pipeline/request/borrow.h"

#define DATA_BYTES_MAX (128u << 20)
#define DATA_POLL_MS   5
#define DATA_WAIT_MS   15000 /* For patterns that are being compiled. */

struct guardrails_data {
    struct req *req;
    struct guard_context input; /* It lasts, because it holds the values to restore. */
    struct timer timer;
    uint64_t until_ms;
    const char *answer;

    /* The check that is running, if @c is not NULL. */
    struct guardrails_values q;
    struct guard_context output, *c;
    struct arena arena;
    struct buf strings; /* Of yyjson_mut_val *: what the external checks are given. */
    const struct data_stage *stage;
    bool passed; /* The result of the local checks. */
    struct guardrails_round round;
    bool models_wait;
};

/* A part of a check. If start() returns true, data_resume() follows. */
struct data_stage {
    bool (*start)(struct guardrails_data *g);
    enum step_result (*end)(struct guardrails_data *g);
};

static void data_resume(void *data);

static bool data_start_work(struct guardrails_data *g, void (*run)(void *data, struct arena *a),
                            struct arena *arena)
{
    return !borrow_run(
        g->req,
        &(struct borrow){
            .bytes = g->q.bytes, .run = run, .done = data_resume, .owner = g, .arena = arena});
}

static const char *data_subject(const struct guardrails_data *g)
{
    return g->q.side == SPEC_ON_INPUT ? "request" : "response";
}

static enum step_result data_refuse(struct guardrails_data *g)
{
    metric_inc(METRIC_guard_blocked_total);
    if (g->c->blocked_by == NULL) {
        return req_fail(g->req, 403, "guardrail_blocked",
                        "Guardrails cannot inspect the %s: it is nested too deeply or too large.",
                        data_subject(g));
    }
    if (g->q.side == SPEC_ON_INPUT && guard_rules_spec(g->c->blocked_by)->answer.n > 0) {
        g->answer = arena_strdup(g->req->arena, guard_rules_spec(g->c->blocked_by)->answer);
    }
    return req_fail(g->req, 403, "guardrail_blocked", "The guardrail %.*s blocked the %s: %s.",
                    SLICE_FMT(guard_rules_name(g->c->blocked_by)), data_subject(g), g->c->what);
}

static void data_replace(struct guardrails_data *g, yyjson_mut_val *v, yyjson_val *with)
{
    yyjson_mut_val *copy = yyjson_val_mut_copy(g->q.doc, with);

    v->tag = copy->tag;
    v->uni = copy->uni;
    *g->q.edited = true;
}

/* --- local checks --- */

static void data_write(const struct guardrails_data *g, struct buf *out)
{
    struct jsonw w;

    jsonw_init_obj(&w, out);
    jsonw_karr(&w, "args");
    for (size_t i = 0; i < g->q.n; i++) {
        size_t n = 0;
        char *text = yyjson_mut_val_write(g->q.v[i], 0, &n);
        /* If the text is missing, the checks refuse the JSON. */
        jsonw_raw(&w, slice_of(text != NULL ? text : "", n));
        free(text);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
}

static bool data_read(struct guardrails_data *g, struct slice json)
{
    yyjson_doc *doc = NULL;
    yyjson_arr_iter values;
    bool ok = json_parse_loose_raw(json, &doc) == 0;

    values = yyjson_arr_iter_with(yyjson_obj_get(yyjson_doc_get_root(doc), "args"));
    ok = ok && values.max == g->q.n;
    for (size_t i = 0; ok && i < g->q.n; i++) {
        data_replace(g, g->q.v[i], yyjson_arr_iter_next(&values));
    }
    yyjson_doc_free(doc);
    return ok;
}

static void data_inspect(void *data)
{
    struct guardrails_data *g = data;
    struct buf in, out;
    char where[64];

    buf_init(&in, DATA_BYTES_MAX);
    buf_init(&out, DATA_BYTES_MAX);
    data_write(g, &in);
    g->passed =
        (g->q.side == SPEC_ON_INPUT ? inspect_request(g->c, buf_slice(&in), &out, where)
                                    : inspect_output_data(g->c, buf_slice(&in), &out)) == 0 &&
        (out.n == 0 || data_read(g, buf_slice(&out)));
    buf_deinit(&in);
    buf_deinit(&out);
}

static void data_inspect_in(void *data, struct arena *a)
{
    guardrails_job_with(((struct guardrails_data *)data)->c, a, data_inspect, data);
}

static bool data_start_local(struct guardrails_data *g)
{
    return data_start_work(g, data_inspect_in, g->c->arena);
}

static enum step_result data_end_local(struct guardrails_data *g)
{
    return g->passed ? STEP_NEXT : data_refuse(g);
}

static void data_restore(void *data)
{
    struct guardrails_data *g = data;
    struct guard_inspector *restorer = guard_inspector_new(&g->input, DIALECT_OPENAI, true);
    struct chunkq doc;
    struct buf text;
    char *flat;

    buf_init(&text, DATA_BYTES_MAX);
    data_write(g, &text);
    chunkq_init(&doc);
    chunkq_add_copy(&doc, text.p, text.n);
    buf_deinit(&text);
    if (guard_inspector_document(restorer, &doc) == 0) {
        flat = mem_alloc(doc.n_bytes);
        (void)data_read(g, slice_of(flat, chunkq_peek(&doc, 0, flat, doc.n_bytes)));
        mem_free(flat);
    }
    chunkq_deinit(&doc);
    guard_inspector_free(restorer);
}

static void data_restore_in(void *data, struct arena *a)
{
    struct guardrails_data *g = data;

    if (g->q.before_restore != NULL) {
        g->q.before_restore(g->q.owner);
    }
    guardrails_job_with(&g->input, a, data_restore, g);
}

static bool data_start_restore(struct guardrails_data *g)
{
    return g->q.side == SPEC_ON_OUTPUT && g->input.placeholders != NULL &&
           data_start_work(g, data_restore_in, g->input.arena);
}

/* --- external checks --- */

static void data_add_strings(struct guardrails_data *g, yyjson_mut_val *v, struct jsonw *w)
{
    yyjson_mut_obj_iter members = yyjson_mut_obj_iter_with(v);
    yyjson_mut_arr_iter items = yyjson_mut_arr_iter_with(v);
    yyjson_mut_val *child;

    if (yyjson_mut_is_str(v)) {
        buf_add(&g->strings, (const void *)&v, sizeof(yyjson_mut_val *));
        jsonw_obj(w);
        jsonw_kstr(w, "type", "text");
        jsonw_kslice(w, "text", slice_of(yyjson_mut_get_str(v), yyjson_mut_get_len(v)));
        jsonw_obj_end(w);
    }
    while ((child = yyjson_mut_obj_iter_next(&members)) != NULL) {
        data_add_strings(g, yyjson_mut_obj_iter_get_val(child), w);
    }
    while ((child = yyjson_mut_arr_iter_next(&items)) != NULL) {
        data_add_strings(g, child, w);
    }
}

static struct slice data_write_message(void *data, struct arena *a)
{
    struct guardrails_data *g = data;
    const bool input = g->q.side == SPEC_ON_INPUT;
    struct slice text;
    struct buf out;
    struct jsonw w;

    buf_clear(&g->strings);
    buf_init(&out, DATA_BYTES_MAX);
    jsonw_init_obj(&w, &out);
    if (input) {
        jsonw_karr(&w, "messages");
        jsonw_obj(&w);
    }
    jsonw_kstr(&w, "role", input ? "user" : "assistant");
    jsonw_karr(&w, "content");
    for (size_t i = 0; i < g->q.n; i++) {
        data_add_strings(g, g->q.v[i], &w);
    }
    jsonw_arr_end(&w);
    if (input) {
        jsonw_obj_end(&w);
        jsonw_arr_end(&w);
    }
    jsonw_obj_end(&w);
    text = arena_slice(a, buf_slice(&out));
    buf_deinit(&out);
    return text;
}

static bool data_read_message(void *data, struct slice json)
{
    struct guardrails_data *g = data;
    yyjson_mut_val **strings = (yyjson_mut_val **)(void *)g->strings.p;
    const size_t n = g->strings.n / sizeof(yyjson_mut_val *);
    yyjson_doc *doc = NULL;
    bool ok = json_parse_loose(json, &doc) == 0;
    yyjson_val *message = yyjson_doc_get_root(doc);
    yyjson_arr_iter blocks;

    if (g->q.side == SPEC_ON_INPUT) {
        message = yyjson_arr_get_first(yyjson_obj_get(message, "messages"));
    }
    blocks = yyjson_arr_iter_with(yyjson_obj_get(message, "content"));
    ok = ok && blocks.max == n;
    for (size_t i = 0; ok && i < n; i++) {
        yyjson_val *text = yyjson_obj_get(yyjson_arr_iter_next(&blocks), "text");
        ok = yyjson_is_str(text);
        if (ok) {
            data_replace(g, strings[i], text);
        }
    }
    yyjson_doc_free(doc);
    return ok;
}

static bool data_review(struct guardrails_data *g, bool needed, enum review_scope scope)
{
    g->round =
        (struct guardrails_round){.req = g->req,
                                  .guard = g->c,
                                  .scope = scope,
                                  .kind = g->q.side == SPEC_ON_INPUT ? DOC_REQUEST : DOC_RESPONSE,
                                  .bytes = g->q.bytes,
                                  .bytes_max = DATA_BYTES_MAX,
                                  .write = data_write_message,
                                  .apply = data_read_message,
                                  .done = data_resume,
                                  .owner = g};
    g->round.sent = !needed; /* What is not needed counts as allowed. */
    return needed && guardrails_round_start(&g->round);
}

/* A judge is a model at a provider, so it must not see what a service redacts. */
static bool data_start_external(struct guardrails_data *g)
{
    g->models_wait = review_redacts_for_model(g->c, g->q.side);
    return data_review(g, review_is_needed(g->c, g->q.side),
                       g->models_wait ? REVIEW_SERVICES : REVIEW_ALL);
}

static bool data_start_models(struct guardrails_data *g)
{
    return data_review(g, g->models_wait, REVIEW_MODELS);
}

static enum step_result data_end_external(struct guardrails_data *g)
{
    const struct guardrails_round *x = &g->round;

    if (x->verdict == REVIEW_FAILED) {
        return req_fail(g->req, 503, "guardrail_unavailable",
                        "A guardrail got no verdict from its external check, so the %s is "
                        "blocked. Retry later.",
                        data_subject(g));
    }
    return (x->sent ? x->verdict == REVIEW_REFUSED : g->c->blocked_by != NULL) ? data_refuse(g)
                                                                               : STEP_NEXT;
}

/* --- one check --- */

static enum step_result data_await_patterns(struct guardrails_data *g)
{
    for (size_t i = 0; i < g->c->n_rules; i++) {
        enum guard_ready ready = guard_rules_ready(g->c->rules[i]);
        if (ready == GUARD_COMPILING && loop_now_ms(g->req->worker->loop) < g->until_ms) {
            timer_start(&g->timer, DATA_POLL_MS);
            return STEP_WAIT;
        }
        if (ready != GUARD_READY && !guard_rules_spec(g->c->rules[i])->only_logs) {
            return guardrails_refuse_unready(g->req, g->c->rules[i]);
        }
    }
    return STEP_NEXT;
}

static const struct data_stage data_stages[] = {{NULL, data_await_patterns},
                                                {data_start_local, data_end_local},
                                                {data_start_external, data_end_external},
                                                {data_start_models, data_end_external},
                                                {data_start_restore, NULL}};

/* Ends the current stage, which has been started, and runs the following ones. */
static enum step_result data_continue(struct guardrails_data *g)
{
    enum step_result result = STEP_NEXT;

    while (g->stage->end != NULL && (result = g->stage->end(g)) == STEP_NEXT) {
        g->stage++;
        if (g->stage->start(g)) {
            return STEP_WAIT;
        }
    }
    if (result == STEP_WAIT) {
        return result;
    }
    if (g->c->n_found > 0) {
        metric_inc(METRIC_guard_found_total);
    }
    guardrails_data_cancel(g);
    return result;
}

static void data_resume(void *data)
{
    struct guardrails_data *g = data;
    const enum step_result result = data_continue(g);

    if (result != STEP_WAIT) {
        g->q.done(g->q.owner, result);
    }
}

static void data_on_timer(struct timer *t)
{
    data_resume(CONTAINER_OF(t, struct guardrails_data, timer));
}

bool guardrails_data_begin(struct req *r, struct guardrails_data **ret)
{
    struct guard_rules *found[GUARD_RULES_MAX];
    struct guardrails_data *g;
    size_t n = 0;

    *ret = NULL;
    if (!guardrails_find(r, SPEC_APPLIES_TOOLS, found, &n)) {
        return false;
    }
    if (n == 0) {
        return true;
    }
    g = *ret = arena_zalloc(r->arena, sizeof *g);
    g->req = r;
    guardrails_context_init(r, &g->input);
    g->input.n_rules = n;
    memcpy((void *)g->input.rules, (const void *)found, n * sizeof(struct guard_rules *));
    g->until_ms = loop_now_ms(r->worker->loop) + DATA_WAIT_MS;
    timer_init(&g->timer, r->worker->loop, data_on_timer);
    return true;
}

enum step_result guardrails_data_check(struct guardrails_data *g, const struct guardrails_values *q)
{
    if (q->n == 0) {
        return STEP_NEXT;
    }
    g->q = *q;
    g->c = &g->input;
    g->stage = data_stages;
    arena_init(&g->arena, loop_arena_pool(g->req->worker->loop));
    buf_init(&g->strings, DATA_BYTES_MAX);
    if (q->side == SPEC_ON_OUTPUT) { /* A stream has any number of them, so nothing may pile up. */
        g->c = &g->output;
        g->output = g->input;
        g->output.arena = &g->arena;
        g->output.placeholders = NULL;
        g->output.n_found = 0;
    }
    return data_continue(g);
}

const char *guardrails_data_answer(const struct guardrails_data *g)
{
    return g != NULL ? g->answer : NULL;
}

void guardrails_data_cancel(struct guardrails_data *g)
{
    if (g == NULL || g->c == NULL) {
        return;
    }
    borrow_cancel(g->req);
    guardrails_round_end(&g->round);
    timer_stop(&g->timer);
    guardrails_record_findings(g->req, g->c, data_subject(g));
    buf_deinit(&g->strings);
    arena_deinit(&g->arena);
    g->c = NULL;
}
