#include "node/endpoints/llm/media_gemini.h"

#include "base/body/document.h"
#include "base/http/form.h"
#include "node/gov/view/models/view_output.h"
#include "node/llm/translate/images.h"
#include "node/pipeline/attempt/money/bound.h"
#include "node/pipeline/attempt/target_cure.h"

/* The Images API has no output limit, so this one is set. The largest image has about 2,500 tokens,
 * and the rest is for thoughts and text. */
#define OUTPUT_TOKENS 8192
/* An input image has at most 17 tiles of 258 tokens. */
#define INPUT_IMAGE_TOKENS 4400

struct drawing {
    struct attempt *attempt;
    struct chat_facts facts; /* Those of the translated request, as far as a bound needs them. */
    int64_t now_s;
};

bool media_gemini_serves(const struct attempt *a)
{
    const struct slice model = a->candidate.model;

    return a->dialect == DIALECT_GEMINI && (slice_search(model, SLICE("gemini")) < model.n ||
                                            slice_search(model, SLICE("banana")) < model.n);
}

static const struct response_error *drawing_on_document(void *state, struct body_document *doc)
{
    const struct drawing *d = state;
    struct attempt *a = d->attempt;
    const struct response_error *e = NULL;
    struct errmsg why;
    struct buf out;
    int rv;

    buf_init(&out, INT32_MAX);
    rv = images_translate_response(body_document_root(doc), chat_answer_usage(a->relay.parser),
                                   d->now_s, &out, &why);
    if (rv == 0) {
        body_document_replace(doc, buf_slice(&out));
    } else {
        /* With another status, SDKs would retry and pay again. */
        e = attempt_stop_error(a, 400,
                               rv == Q_EPERM ? "content_policy_violation" : "upstream_error",
                               arena_strdup(&a->arena, slice_str(why.text)));
    }
    buf_deinit(&out);
    return e;
}

static const struct response_filter drawing_filter = {.on_document = drawing_on_document};

static enum step_result drawing_translate(struct attempt *a)
{
    struct drawing *d = response_filter_state(a, &drawing_filter);
    struct req *r = a->req;
    struct images_request q = {.body = req_body_text(r),
                               .boundary = form_boundary(headers_get(
                                   &exchange_request(r->exchange)->headers, "content-type")),
                               .max_output = d->facts.max_output,
                               .lenient = a->candidate.lenient};
    struct translate_error err = {0};
    struct buf out;

    buf_init(&out, INT32_MAX);
    if (images_translate_request(&a->arena, &q, &out, &err) != 0) {
        buf_deinit(&out);
        attempt_error(a, 400, err.unsupported ? "unsupported_parameter" : "invalid_request", "%s",
                      err.text.text);
        if (err.droppable) {
            target_cure_drop(a);
        }
        a->call->last_error.param =
            err.param != NULL ? arena_strdup(r->arena, slice_str(err.param)) : NULL;
        a->call->last_error.try_next = true;
        return STEP_REFUSED;
    }
    chunkq_add_copy(&a->translation.own_body, out.p, out.n);
    buf_deinit(&out);
    d->facts.body_bytes = q.prompt_bytes + q.n_images * INPUT_IMAGE_TOKENS;
    a->translation.facts = &d->facts;
    a->translation.fitted = q.ignored[0] != 0 ? q.ignored : NULL;
    return STEP_NEXT;
}

static int64_t drawing_lower(int64_t tokens, int64_t limit)
{
    return limit > 0 && limit < tokens ? limit : tokens;
}

enum step_result media_gemini_prepare(struct attempt *a)
{
    struct drawing *d = response_filter_add(a, &drawing_filter, sizeof *d);
    const int64_t limit = drawing_lower(OUTPUT_TOKENS, req_output_max(a->req));

    d->attempt = a;
    d->now_s = loop_wall_ms(a->worker->loop) / 1000;
    d->facts = (struct chat_facts){
        .n = 1,
        .n_messages = 1,
        .media = true,
        .max_output = drawing_lower(limit, a->price != NULL ? a->price->max_output_tokens : 0)};
    attempt_set_billing(a, a->reservation.billing, d->facts.max_output);
    a->relay.hold_document = true;
    a->call->operation = NULL;
    a->call->forwards_type = false;
    return a->req->body.data.n_bytes > THRESHOLD_PARSE_BYTES
               ? attempt_borrow_start(a, drawing_translate, NULL)
               : drawing_translate(a);
}

/* Unlike other images, these come with reasoning, which the limit may not cover. */
bool media_gemini_bound(struct attempt *a)
{
    if (!attempt_bound(a) ||
        (a->admission.hard && !bound_accept(a, admission_bound_reasoning(&a->admission), NULL))) {
        return false;
    }
    if (a->admission.hard) {
        attempt_bound_finish(a);
    }
    return true;
}
