#include "node/pipeline/attempt/prepare/translation.h"

#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/thresholds.h"
#include "node/gov/view/models/view_output.h"
#include "node/llm/dialect/rescan.h"
#include "node/llm/provider/cohere.h"
#include "node/llm/translate/core/splice.h"
#include "node/llm/translate/response.h"
#include "node/pipeline/attempt/prepare/betas.h"
#include "node/pipeline/attempt/prepare/fitting.h"
#include "node/pipeline/attempt/prepare/memory.h"
#include "node/pipeline/attempt/prepare/prompt_cache.h"
#include "node/pipeline/attempt/prepare/repair.h"
#include "node/pipeline/attempt/target_cure.h"
#include "node/pipeline/call/restricted.h"
#include "node/pipeline/call/translation_job.h"

#define BYTES_PER_TOKEN  4
#define TOKENS_PER_IMAGE 1600

/* --- the request --- */

static enum step_result translate_refuse(struct attempt *a, const struct translate_error *err)
{
    /* This code tells clients to send the whole conversation again. */
    bool lost = err->param != NULL && strcmp(err->param, "previous_response_id") == 0;

    attempt_error(a, 400,
                  lost               ? "previous_response_not_found"
                  : err->unsupported ? "unsupported_parameter"
                                     : "invalid_request",
                  "%s", err->text.text);
    a->call->last_error.param =
        err->param != NULL ? arena_strdup(a->req->arena, slice_str(err->param)) : NULL;
    a->call->last_error.try_next = err->unsupported; /* Another provider may support it. */
    if (err->droppable && !a->candidate.lenient) {
        target_cure_drop(a);
    }
    return STEP_REFUSED;
}

/* The translation is scanned like a client's body, so that the bound covers what is sent. */
static struct chat_scan *translate_begin_scan(struct attempt *a)
{
    struct chat_scan *scan = call_scan_take(a->worker, a->dialect);

    if (a->translation.repair != 0 && a->call->facts->named) { /* A repair adds no `model`. */
        (void)chat_scan_named(scan, a->candidate.model);
    }

    (void)chat_scan_path(scan, a->candidate.model, a->call->facts->stream);
    if (a->api->output == CALL_OUTPUT_EMBEDDINGS ||
        (a->api->output == CALL_OUTPUT_TOKEN_COUNT && a->provider->target != NULL)) {
        chat_scan_plain(scan);
    } else if (a->api->input == CALL_INPUT_PROMPT && a->dialect == a->req->dialect) {
        chat_scan_legacy(scan);
    }
    return scan;
}

/* Switches to own_body, which own_scan has been fed. */
static enum step_result translate_end_scan(struct attempt *a)
{
    a->translation.scan = a->translation.own_scan;
    a->translation.body = &a->translation.own_body;
    if (chat_scan_end(a->translation.own_scan, &a->translation.facts) != 0) {
        attempt_error(a, 400, "invalid_request", "The request cannot be translated: %s.",
                      chat_scan_error(a->translation.own_scan));
        return STEP_REFUSED;
    }
    a->admission.in.chat = a->translation.facts;
    a->long_cache = a->translation.facts->long_cache;
    a->admission.searches = a->dialect == DIALECT_OPENAI && a->translation.facts->hosted_tools;
    return STEP_NEXT;
}

static void translate_drop_body(struct attempt *a)
{
    chunkq_consume(&a->translation.own_body, a->translation.own_body.n_bytes);
    if (a->translation.own_scan != NULL) {
        call_scan_release(a->worker, a->dialect, a->translation.own_scan);
    }
}

/* @scan has been fed @body. */
static void translate_take_body(struct attempt *a, struct chunkq *body, struct chat_scan *scan)
{
    translate_drop_body(a);
    chunkq_move(&a->translation.own_body, body);
    a->translation.own_scan = scan;
}

struct body attempt_body(const struct attempt *a)
{
    return chat_body(a->translation.scan, a->translation.body);
}

struct slice attempt_edit_signed(struct attempt *a, struct body_edit *e)
{
    splice_init_texts(e, a->dialect, attempt_body(a));
    return body_edit_write(e);
}

enum step_result attempt_edit_end(struct attempt *a, struct body_edit *e, bool changed)
{
    struct chunkq body;

    if (changed) {
        const bool named = a->translation.facts->named;
        struct chat_scan *scan = translate_begin_scan(a);
        body_edit_finish(e, &body);
        if (named) { /* The path or a header names the model, so the body need not. */
            (void)chat_scan_named(scan, a->candidate.model);
            (void)chat_scan_path(scan, a->candidate.model, a->call->facts->stream);
        }
        chat_scan_feed_edit(scan, a->translation.scan, e, &body);
        translate_take_body(a, &body, scan);
    }
    body_edit_deinit(e);
    return changed ? translate_end_scan(a) : STEP_NEXT;
}

/* Whether the request continues a conversation that Anthropic stores, and this target is not
 * Anthropic. */
static bool translate_lacks_thread(const struct attempt *a)
{
    const struct vendor *v = a->candidate.provider != NULL ? a->candidate.provider->vendor : NULL;

    return a->call->facts->thread && (a->provider == NULL || a->dialect != DIALECT_ANTHROPIC ||
                                      a->candidate.provider->form != VIEW_FORM_OWN ||
                                      (v != NULL && strcmp(v->name, "anthropic") != 0));
}

bool attempt_can_count(const struct attempt *a)
{
    const struct fitness_target target = attempt_fitness_target(a);

    return fitness_can_count(&target);
}

static enum step_result translate_respond_locally(struct attempt *a)
{
    return a->api->respond_locally != NULL ? a->api->respond_locally(a) : STEP_NEXT;
}

static enum step_result translate_finish(struct attempt *a)
{
    return attempt_fit_translated(a, translate_respond_locally);
}

/* The response to a repaired request is relayed as it is, unless it has something to undo. */
static void translate_end_repair(struct attempt *a)
{
    struct attempt_translation *t = &a->translation;

    if (translate_changes_request(t->translator)) {
        record_why(a->req->record, "The request was rewritten, because the model %s it.",
                   t->plan != NULL ? "rejected" : "would reject");
    }
    if (translate_changes_response(t->translator)) {
        a->relay.hide_usage = false; /* The translator leaves out usage that is not wanted. */
        return;
    }
    attempt_report_fitted(a, translate_ignored(t->translator));
    translate_free(t->translator);
    t->translator = NULL;
}

static enum step_result translate_on_result(struct attempt *a, const struct translate_error *err)
{
    enum step_result next;

    /* The provider knows its own API better, but may ignore a tool choice that it cannot honor. */
    if (err != NULL && a->translation.repair != 0 &&
        !(err->unsupported && err->param != NULL && strcmp(err->param, "tool_choice") == 0)) {
        return translate_finish(a);
    }
    next = err != NULL ? translate_refuse(a, err) : translate_end_scan(a);
    a->translation.added_marks_ttl_s =
        translate_billing(a->translation.translator).added_marks_ttl_s;
    if (a->translation.repair != 0 && err == NULL) {
        translate_end_repair(a);
    }
    return next == STEP_NEXT ? translate_finish(a) : next;
}

static void translate_release_job(void *state)
{
    translation_job_release(*(struct translation_job **)state);
}

/* It keeps the job of a large request until the attempt ends. */
static const struct response_filter translate_job_filter = {.end = translate_release_job};

static struct translation_job *translate_job_of(const struct attempt *a)
{
    struct translation_job **job = response_filter_state(a, &translate_job_filter);

    return job != NULL ? *job : NULL;
}

size_t attempt_translation_bytes(const struct attempt *a)
{
    return translate_job_of(a) != NULL ? translation_job_bytes(translate_job_of(a)) : 0;
}

static enum step_result translate_end_job(struct attempt *a)
{
    struct translation_job *job = translate_job_of(a);
    struct attempt_translation *t = &a->translation;

    if (translation_job_error(job) == NULL) {
        translate_drop_body(a);
        t->translator = translation_job_take(job, &t->own_body, &t->own_scan);
    }
    return translate_on_result(a, translation_job_error(job));
}

static void translate_on_job_done(void *attempt)
{
    attempt_resume(attempt, translate_end_job(attempt));
}

static enum step_result translate_start_job(struct attempt *a, const struct translate_target *to)
{
    struct translation_job **job = response_filter_add(a, &translate_job_filter, sizeof *job);

    *job = translation_job_new(a->req, attempt_body(a), to, translate_begin_scan(a));
    return translation_job_run(*job, a->req, translate_on_job_done, a) ? translate_end_job(a)
                                                                       : STEP_WAIT;
}

static enum step_result translate_to(struct attempt *a, const struct translate_target *to)
{
    const bool embeds = a->api->output == CALL_OUTPUT_EMBEDDINGS;
    struct translate_error err = {0};
    struct buf out;

    if (body_is_bulky(attempt_body(a))) {
        return translate_start_job(a, to);
    }
    buf_init(&out, TRANSLATION_BYTES_MAX);
    a->translation.translator = (embeds ? translate_embed : translate_request)(
        &a->arena, a->req->dialect, body_text(attempt_body(a), BODY_WHOLE, &a->arena), to, &out,
        &err);
    if (a->translation.translator != NULL) {
        struct chat_scan *scan = translate_begin_scan(a);
        struct chunkq body;
        chunkq_init(&body);
        chunkq_add_copy(&body, out.p, out.n);
        (void)chat_scan_feed_all(scan, &body);
        translate_take_body(a, &body, scan);
    }
    buf_deinit(&out);
    return translate_on_result(a, a->translation.translator != NULL ? NULL : &err);
}

/* Describes the target, and decides what does not depend on the path that the body takes. */
static void translate_plan(struct attempt *a, struct attempt_target *ret)
{
    attempt_describe_target(a, ret);
    attempt_betas_choose(a, &ret->profile);
    attempt_plan_billing(a, &ret->to);
}

static enum step_result translate_with(struct attempt *a, struct translate_target *to)
{
    to->stream = a->call->facts->stream;
    to->beta_flags = attempt_betas_in_body(a);
    to->max_output = view_output_least(-1, req_output_max(a->req), a->price);
    to->limited = a->req->budgets.hard_bounds || req_output_max(a->req) > 0;
    to->repairs = a->translation.repair;
    to->was_rejected = a->translation.plan != NULL && a->translation.plan->rules != 0;
    to->lenient = a->candidate.lenient;
    to->is_regional = restricted_is_met_by_region(a->call, &a->candidate);
    to->stores = a->call->stores_items;
    to->previous_response = a->call->previous_response;
    to->no_user = vendor_refuses(to->vendor, SLICE("user")) ||
                  a->candidate.provider->form == VIEW_FORM_MISTRAL;
    return translate_to(a, to);
}

static enum step_result translate_start(struct attempt *a)
{
    struct attempt_target target;

    translate_plan(a, &target);
    return translate_with(a, &target.to);
}

static enum step_result translate_after_native(struct attempt *a)
{
    struct attempt_target target;

    if (a->translation.repair == 0) {
        return translate_respond_locally(a);
    }
    attempt_describe_target(a, &target);
    return translate_with(a, &target.to);
}

struct media_sizes {
    uint64_t n, bytes;
};

static bool translate_add_media(void *sizes, struct body source)
{
    struct media_sizes *s = sizes;

    if (body_is(body_get(source, "type"), SLICE("base64"))) {
        s->n++;
        s->bytes += body_size(source);
    }
    return false;
}

/* Clients of the Messages API read the size of the context from a stream's first event, but most
 * other APIs report it only in the last. */
static enum step_result translate_estimate_input(struct attempt *a)
{
    const uint64_t bytes = a->translation.body->n_bytes;
    struct media_sizes media = {0};

    if (a->call->facts->refers) {
        (void)body_find(attempt_body(a), "source", translate_add_media, &media);
    }
    a->translation.input_estimate =
        (bytes > media.bytes ? bytes - media.bytes : 0) / BYTES_PER_TOKEN +
        media.n * TOKENS_PER_IMAGE;
    return STEP_NEXT;
}

static enum step_result translate_body(struct attempt *a)
{
    struct call *call = a->call;
    struct req *r = a->req;

    if (!call_has_prompt(call) &&
        (a->dialect == r->dialect || a->provider == NULL || call_is_passthrough(call))) {
        return translate_respond_locally(a);
    }
    if (translate_lacks_thread(a)) {
        attempt_error(a, 404, "thread_not_found",
                      "The provider %.*s does not store conversations. Send the full "
                      "conversation.",
                      SLICE_FMT(a->candidate.provider->name));
        call->last_error.try_next = true;
        return STEP_REFUSED;
    }
    if (attempt_is_native(a)) {
        struct attempt_target target;
        translate_plan(a, &target);
        return attempt_fit_native(a, &target, translate_after_native);
    }
    if (a->api->output == CALL_OUTPUT_TOKEN_COUNT && !attempt_can_count(a)) {
        return translate_respond_locally(a); /* The count is estimated locally. */
    }
    if (r->dialect == DIALECT_ANTHROPIC && a->stream) {
        return attempt_borrow(a, translate_estimate_input, translate_start);
    }
    return translate_start(a);
}

const struct attempt_step attempt_translate_step = {"translate", .run = translate_body};

static enum step_result attempt_prepare(struct attempt *a)
{
    if (fitness_has_two_apis(a->candidate.provider) && a->api->input == CALL_INPUT_CHAT) {
        attempt_choose_api(a);
    }
    return a->api->prepare != NULL ? a->api->prepare(a) : STEP_NEXT;
}

const struct attempt_step attempt_prepare_step = {"prepare", .run = attempt_prepare};

/* --- the response --- */

/* Feeds the unpacked @text to the response parser, unless @rv is an error, and frees it. */
static int translate_unpacked(struct attempt *a, int rv, struct buf *text, struct chunkq *out)
{
    if (rv == 0 && text->n > 0) {
        struct block *block = block_new(text->n);
        memcpy(block->data, text->p, text->n);
        RESPONSE_FILTER_EACH (it, a, on_upstream) {
            it->filter->on_upstream(it->state, block->data, text->n);
        }
        rv = chat_answer_feed(a->relay.parser, block, block->data, text->n, out);
        block_unref(block);
    }
    buf_deinit(text);
    return rv;
}

int attempt_unpack(struct attempt *a, const char *p, size_t n, struct chunkq *out)
{
    struct buf text;
    int rv;

    buf_init(&text, TRANSLATION_BYTES_MAX);
    rv = a->translation.cohere != NULL
             ? cohere_feed(a->translation.cohere, slice_of(p, n), &text)
             : provider_bedrock_events(&a->translation.frames, slice_of(p, n), &text);
    return translate_unpacked(a, rv, &text, out);
}

int attempt_unpack_end(struct attempt *a, struct chunkq *out)
{
    struct buf text;
    int rv = 0;

    if (a->translation.cohere != NULL) {
        buf_init(&text, TRANSLATION_BYTES_MAX);
        if (cohere_end(a->translation.cohere, &text) != 0 && a->translation.cohere->whole.n > 0) {
            /* An object that stays open is parsed, and charged, as a truncated response. */
            jsonw_init_obj(&(struct jsonw){0}, &text);
        }
        rv = translate_unpacked(a, 0, &text, out);
    }
    return rv != 0 ? rv : chat_answer_end(a->relay.parser, out);
}

void attempt_translate_begin(struct attempt *a)
{
    if (a->translation.translator != NULL) {
        translate_begin_response(
            a->translation.translator, arena_strdup(&a->arena, slice_str(a->req->id)),
            chat_answer_usage(a->relay.parser), loop_wall_ms(a->worker->loop) / 1000);
        translate_use_clock(a->translation.translator, loop_clock(a->worker->loop));
        translate_expect_input(a->translation.translator, a->translation.input_estimate);
    }
}

int attempt_translate_stream(struct attempt *a, struct chunkq *out, bool end)
{
    struct chunkq mine;
    int rv;

    if (a->translation.translator == NULL || !a->stream) {
        return 0;
    }
    chunkq_init(&mine);
    rv = translate_feed(a->translation.translator, out, &mine);
    if (rv == 0 && end) {
        rv = translate_end(a->translation.translator, &mine);
    }
    chunkq_move(out, &mine);
    return rv;
}

void attempt_translate_forget(struct attempt *a)
{
    struct attempt_translation *t = &a->translation;

    translate_drop_body(a);
    t->scan = t->own_scan = NULL;
    t->body = &t->own_body;
    if (translate_job_of(a) != NULL) {
        translation_job_forget_bodies(translate_job_of(a));
    }
}

void attempt_translate_end(struct attempt *a)
{
    translate_free(a->translation.translator);
    frames_deinit(&a->translation.frames);
    chunkq_deinit(&a->translation.own_body);
    if (a->translation.cohere != NULL) {
        cohere_deinit(a->translation.cohere);
    }
    if (a->translation.own_scan != NULL) {
        call_scan_release(a->worker, a->dialect, a->translation.own_scan);
    }
}
