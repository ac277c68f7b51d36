/* Step translate: a provider that speaks another dialect than the client is asked in its own. What
 * comes after this step sees the translated request; the answer is measured as the provider sent
 * it, and becomes the client's last of all. */
#include <string.h>

#include "base/check.h"
#include "node/llm/provider/cohere.h"
#include "node/pipeline/request/attempt.h"

#define TRANSLATED_BYTES_MAX (256u << 20)

/* Where the client has no bound of its own and the dialect must have one. */
static int64_t translate_bound(const struct attempt *a)
{
    int64_t key = a->req->key->spec.max_output_tokens;
    int64_t model = a->price != NULL ? a->price->max_output_tokens : 0;

    return key > 0 && (model <= 0 || key < model) ? key : model > 0 ? model : -1;
}

static enum step_next translate_refuse(struct attempt *a, const struct translate_error *err)
{
    /* By this code clients know that they are to send all of the conversation. */
    bool lost = err->param != NULL && strcmp(err->param, "previous_response_id") == 0;

    attempt_error(a, 400,
                  lost               ? "previous_response_not_found"
                  : err->unsupported ? "unsupported_parameter"
                                     : "invalid_request",
                  "%s", err->text.text);
    a->req->last.param = err->param;
    a->req->last.elsewhere = err->unsupported; /* Another provider may take it. */
    return STEP_REFUSED;
}

/* It is read like a client's, so that its bound is that of what is sent. */
static enum step_next translate_scan(struct attempt *a, struct buf *out)
{
    struct req_worker *w = a->worker;

    chunkq_add_copy(&a->own_body, out->p, out->n);
    a->own_scan = w->scans[a->dialect];
    w->scans[a->dialect] = NULL;
    if (a->own_scan == NULL) {
        a->own_scan = chat_scan_new(a->dialect);
    }
    a->scan = a->own_scan;
    a->body = &a->own_body;
    (void)chat_scan_path(a->own_scan, a->candidate.model, a->req->facts->stream);
    if (a->embeds || (a->req->counts && a->provider->target != NULL)) {
        chat_scan_plain(a->own_scan);
    }
    if (chat_scan_feed(a->own_scan, out->p, out->n) != 0 ||
        chat_scan_end(a->own_scan, &a->facts) != 0) {
        attempt_error(a, 400, "invalid_request", "The request cannot be translated: %s.",
                      chat_scan_error(a->own_scan));
        return STEP_REFUSED;
    }
    return STEP_ON;
}

struct slice attempt_flat(struct attempt *a)
{
    size_t n = a->body->n_bytes;
    char *flat = arena_alloc(&a->arena, n + 1);

    return slice_of(flat, chunkq_peek(a->body, 0, flat, n));
}

/* Google's signatures of calls, in OpenAI's form: who never has a model of Google's refuses the
 * member, or may. An unknown server may lead to one by any name. */
static bool translate_refuses_signs(const struct attempt *a)
{
    const struct vendor *v = a->candidate.provider != NULL ? a->candidate.provider->vendor : NULL;

    return v != NULL && v->gemini_url == NULL && !v->shares_thoughts &&
           slice_search(a->candidate.model, SLICE("gemini")) == a->candidate.model.n;
}

/* The same dialect, in a conversation that may have been with other models before. */
static enum step_next translate_strip_body(struct attempt *a)
{
    const struct vendor *v = a->candidate.provider->vendor;
    enum step_next next = STEP_ON;
    struct buf out;

    if (a->provider == NULL || (a->dialect == DIALECT_OPENAI && v != NULL && v->shares_thoughts)) {
        return STEP_ON;
    }
    buf_init(&out, TRANSLATED_BYTES_MAX);
    if (translate_strip(a->dialect, attempt_flat(a), translate_refuses_signs(a), &out)) {
        next = translate_scan(a, &out);
    }
    buf_deinit(&out);
    return next;
}

/* A vendor that does not know the role `developer` is sent `system`, in as many bytes. */
static void translate_roles(struct attempt *a)
{
    const struct vendor *v = a->candidate.provider->vendor;
    struct slice flat;

    if (v == NULL || v->developer || a->dialect != DIALECT_OPENAI || a->req->legacy) {
        return;
    }
    flat = attempt_flat(a);
    if (roles_plain(a->scan, (char *)(uintptr_t)flat.p, flat.n)) {
        chunkq_consume(&a->own_body, a->own_body.n_bytes);
        chunkq_add_copy(&a->own_body, flat.p, flat.n);
        a->body = &a->own_body;
    }
}

/* A conversation that Anthropic keeps, of which the request has only what is new. */
static bool translate_lacks_thread(const struct attempt *a)
{
    const struct vendor *v = a->candidate.provider != NULL ? a->candidate.provider->vendor : NULL;

    return a->req->facts->thread && (a->provider == NULL || a->dialect != DIALECT_ANTHROPIC ||
                                     (v != NULL && strcmp(v->name, "anthropic") != 0));
}

static enum step_next translate_both(struct attempt *a)
{
    const struct vendor *v = a->candidate.provider != NULL ? a->candidate.provider->vendor : NULL;
    struct req *r = a->req;
    struct translate_to to = {
        .dialect = a->dialect, .model = a->candidate.model, .stream = a->req->facts->stream};
    struct translate_error err = {0};
    enum step_next next;
    struct buf out;

    if (r->plain != NULL && (a->dialect == r->dialect || a->provider == NULL || r->pass != NULL)) {
        return STEP_ON;
    }
    if (r->legacy && (a->provider == NULL || a->dialect != DIALECT_OPENAI)) {
        attempt_error(a, 400, "unsupported_parameter",
                      "Completions need a provider with the dialect openai; %.*s is none.",
                      SLICE_FMT(a->candidate.provider->name));
        r->last.elsewhere = true;
        return STEP_REFUSED;
    }
    if (translate_lacks_thread(a)) {
        attempt_error(a, 404, "thread_not_found",
                      "%.*s does not keep conversations: send the whole of it.",
                      SLICE_FMT(a->candidate.provider->name));
        r->last.elsewhere = true;
        return STEP_REFUSED;
    }
    if (a->dialect == r->dialect) {
        return r->facts->thoughts ? translate_strip_body(a) : STEP_ON;
    }
    if (r->counts && (a->provider == NULL || a->provider->count_path == NULL)) {
        return STEP_ON; /* The next step estimates. */
    }
    to.counts = r->counts;
    to.max_output = translate_bound(a);
    to.lenient = a->candidate.lenient;
    to.replays = v != NULL && v->replays_thoughts;
    to.no_signs = translate_refuses_signs(a);
    to.tools_max = v != NULL ? v->tools_max : 0;
    to.top_k = v != NULL && v->top_k;
    buf_init(&out, TRANSLATED_BYTES_MAX);
    a->translate = (a->embeds ? translate_embed : translate_request)(
        &a->arena, r->dialect, attempt_flat(a), &to, &out, &err);
    next = a->translate != NULL ? translate_scan(a, &out) : translate_refuse(a, &err);
    buf_deinit(&out);
    a->long_cache = a->facts->long_cache;
    a->searches = a->dialect == DIALECT_OPENAI && a->facts->hosted_tools;
    return next;
}

enum step_next attempt_translate(struct attempt *a)
{
    enum step_next next = translate_both(a);

    if (next == STEP_ON && a->provider != NULL && a->req->plain == NULL) {
        translate_roles(a);
    }
    return next;
}

/* @text, which is freed, is what the answer has become; @rv: how that went. */
static int translate_unpacked(struct attempt *a, int rv, struct buf *text, struct chunkq *out)
{
    if (rv == 0 && text->n > 0) {
        struct block *block = block_new(text->n);
        memcpy(block->data, text->p, text->n);
        rv = chat_answer_feed(a->answer, block, block->data, text->n, out);
        block_unref(block);
    }
    buf_deinit(text);
    return rv;
}

int attempt_feed(struct attempt *a, struct block *block, const char *p, size_t n,
                 struct chunkq *out)
{
    struct buf text;
    int rv;

    if (a->job != NULL) {
        attempt_job_feed(a, p, n);
    }
    if (a->raw) {
        attempt_media_some(a, block, p, n, out);
        return 0;
    }
    if (a->job != NULL) {
        return chat_answer_feed(a->answer, block, p, n, out);
    }
    buf_init(&text, TRANSLATED_BYTES_MAX);
    rv = a->cohere != NULL ? cohere_feed(a->cohere, slice_of(p, n), &text)
                           : provider_bedrock_events(&a->frames, slice_of(p, n), &text);
    return translate_unpacked(a, rv, &text, out);
}

int attempt_feed_end(struct attempt *a, struct chunkq *out)
{
    struct buf text;
    int rv = 0;

    if (a->cohere != NULL) {
        buf_init(&text, TRANSLATED_BYTES_MAX);
        if (cohere_end(a->cohere, &text) != 0 && a->cohere->whole.n > 0) {
            buf_add_u8(&text, '{'); /* An answer that was cut, and is charged as one. */
        }
        rv = translate_unpacked(a, 0, &text, out);
    }
    return rv != 0 ? rv : a->raw ? attempt_media_end(a) : chat_answer_end(a->answer, out);
}

void attempt_translate_begin(struct attempt *a)
{
    if (a->translate != NULL) {
        translate_answer(a->translate, arena_strdup(&a->arena, slice_str(a->req->id)),
                         chat_answer_usage(a->answer), loop_wall_ms(a->worker->loop) / 1000);
    }
}

void attempt_translate_end(struct attempt *a)
{
    struct req_worker *w = a->worker;

    translate_free(a->translate);
    frames_deinit(&a->frames);
    chunkq_deinit(&a->own_body);
    if (a->own_scan != NULL && w->scans[a->dialect] == NULL) {
        chat_scan_reset(a->own_scan);
        w->scans[a->dialect] = a->own_scan;
    } else {
        chat_scan_free(a->own_scan);
    }
}

int attempt_translate_some(struct attempt *a, struct chunkq *out, bool end)
{
    struct chunkq mine;
    int rv;

    if (a->translate == NULL || !a->stream) {
        return 0;
    }
    chunkq_init(&mine);
    rv = translate_feed(a->translate, out, &mine);
    if (rv == 0 && end) {
        rv = translate_end(a->translate, &mine);
    }
    chunkq_move(out, &mine);
    return rv;
}

void attempt_translate_error(struct attempt *a, struct slice body, struct chunkq *ret)
{
    struct slice text = translate_error_text(&a->arena, body);
    const struct dialect_error e = {.http = a->status,
                                    .code = "upstream_error",
                                    .message = text.n > 0 ? arena_strdup(&a->arena, text)
                                                          : "The provider gave no reason.",
                                    .request_id = a->req->id};
    struct buf b;

    buf_init(&b, 256u << 10);
    dialect_error_body(a->req->dialect, &e, &b);
    chunkq_consume(ret, ret->n_bytes);
    chunkq_add_copy(ret, b.p, b.n);
    buf_deinit(&b);
}
