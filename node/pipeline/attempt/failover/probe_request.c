/* A probe on the wire: its request in each API, and what its response means. */
#include "base/check.h"
#include "base/jsonw.h"
#include "base/metrics.h"
#include "node/gov/health/blame.h"
#include "node/llm/dialect/dialog.h"
#include "node/llm/dialect/empty.h"
#include "node/llm/dialect/error_policy.h"
#include "node/llm/provider/cohere.h"
#include "node/pipeline/attempt/failover/probe.h"
#include "node/pipeline/attempt/prepare/output_limit.h"

#define PROBE_TEXT           "Hi"
#define PROBE_TIMEOUT_MS     10000
#define PROBE_RESPONSE_BYTES (256u << 10)
#define PROBE_BOUNDARY       "quorate-probe"

/* A person's token serves only that person's requests, and a priced call is billed in full. */
bool probe_is_possible(const struct attempt *a)
{
    return a->provider != NULL && a->reservation.open != NULL && !a->own_token &&
           a->reservation.billing != BILLING_FIXED && attempt_error_charge(a) == CHARGE_NOTHING &&
           !verdict_is_billed_refusal(&a->upstream.verdict);
}

bool probe_has_greeting(const struct attempt *a)
{
    if (a->provider == NULL) {
        return false;
    }
    if (a->api->output == CALL_OUTPUT_EMBEDDINGS) {
        return a->dialect == DIALECT_OPENAI;
    }
    if (a->api->output == CALL_OUTPUT_TOKEN_COUNT) {
        return a->dialect != DIALECT_BEDROCK;
    }
    return (a->api->input == CALL_INPUT_CHAT || a->api->input == CALL_INPUT_PROMPT) &&
           a->api->output == CALL_OUTPUT_TEXT;
}

bool probe_needs_same_words(const struct attempt *a)
{
    return a->upstream.original.blames_content || a->upstream.evidence == EVIDENCE_TOOLS_RAN ||
           !probe_has_greeting(a);
}

/* --- the request --- */

static void probe_write_message(struct jsonw *w, enum dialect d)
{
    jsonw_karr(w, dialog_apis[d].messages.p);
    dialog_write_message(w, d, "user", SLICE(PROBE_TEXT));
    jsonw_arr_end(w);
}

static void probe_write_prompt(const struct attempt *a, struct jsonw *w)
{
    const char *version = attempt_platform_version(a);

    if (a->dialect == DIALECT_GEMINI || a->dialect == DIALECT_BEDROCK) {
        probe_write_message(w, a->dialect);
        return;
    }
    if (version != NULL) {
        jsonw_kstr(w, "anthropic_version", version);
    }
    if (version == NULL || a->api->output == CALL_OUTPUT_TOKEN_COUNT) {
        jsonw_kslice(w, "model", a->candidate.model);
    }
    if (a->api->input == CALL_INPUT_CHAT) {
        probe_write_message(w, a->dialect);
    } else {
        jsonw_kstr(w, a->api->input == CALL_INPUT_PROMPT ? "prompt" : "input", PROBE_TEXT);
    }
}

/* A probe streams if the request does, because some models can do nothing else. */
static void probe_write_settings(const struct attempt *a, struct jsonw *w)
{
    const struct view_provider *p = a->candidate.provider;
    const int64_t limit = a->upstream.probe->output_limit;
    const bool is_gemini = a->dialect == DIALECT_GEMINI;

    if (is_gemini || a->dialect == DIALECT_BEDROCK) {
        jsonw_kobj(w, is_gemini ? "generationConfig" : "inferenceConfig");
        jsonw_ki64(w, is_gemini ? "maxOutputTokens" : "maxTokens", limit);
        jsonw_obj_end(w);
        return;
    }
    jsonw_ki64(w, output_limit_own_field(a), limit);
    if (a->stream && p->form != VIEW_FORM_INVOKE) {
        jsonw_kbool(w, "stream", true);
    }
    if (a->stream && a->dialect == DIALECT_OPENAI && p->spec.stream_usage) {
        jsonw_kobj(w, "stream_options");
        jsonw_kbool(w, "include_usage", true);
        jsonw_obj_end(w);
    }
    if (a->dialect == DIALECT_RESPONSES && !vendor_refuses(p->vendor, SLICE("store"))) {
        jsonw_kbool(w, "store", false);
    }
    if (a->admission.tier_pinned && a->dialect != DIALECT_ANTHROPIC) {
        jsonw_kstr(w, "service_tier", "default");
    }
}

static bool probe_write(struct attempt *a, struct chunkq *out)
{
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);
    struct slice json;

    probe_write_prompt(a, w);
    if (a->api->output == CALL_OUTPUT_TEXT) {
        probe_write_settings(a, w);
    }
    json = jsonw_finish(&o, &a->arena);
    chunkq_add_copy(out, json.p, json.n);
    return true;
}

static void probe_fetch(struct attempt *a, struct fetch_request *q, struct headers *h)
{
    struct probe_request *p = a->upstream.probe;

    (void)h;
    if (q->timeouts.total_ms == 0 || q->timeouts.total_ms > PROBE_TIMEOUT_MS) {
        q->timeouts.total_ms = PROBE_TIMEOUT_MS;
    }
    buf_init(&p->response, PROBE_RESPONSE_BYTES);
    p->fetch.body = &p->response;
    if (p->defer != NULL) {
        p->defer(a, q);
    } else {
        whole_fetch_start(&p->fetch, a->worker->upstream, q);
    }
}

/* It names the model, because an account can lack access to just that one. */
static bool probe_write_empty(struct attempt *a, struct chunkq *out)
{
    struct slice body = SLICE("{}");

    if (a->api->forwards_method) {
        return true;
    }
    if (a->call->forwards_type) {
        body = slice_str(arena_printf(&a->arena,
                                      "--" PROBE_BOUNDARY
                                      "\r\nContent-Disposition: form-data; name=\"model\"\r\n\r\n"
                                      "%.*s\r\n--" PROBE_BOUNDARY "--\r\n",
                                      SLICE_FMT(a->candidate.model)));
    } else if (a->dialect != DIALECT_GEMINI && a->dialect != DIALECT_BEDROCK) {
        body = jsonw_single(&a->arena, "model", a->candidate.model);
    }
    chunkq_add_copy(out, body.p, body.n);
    return true;
}

static void probe_fetch_empty(struct attempt *a, struct fetch_request *q, struct headers *h)
{
    if (a->api->forwards_method) { /* Even an empty POST could change a stored object. */
        q->method = SLICE("GET");
    } else if (a->call->forwards_type) {
        headers_set(h, "content-type", SLICE("multipart/form-data; boundary=" PROBE_BOUNDARY));
    }
    probe_fetch(a, q, h);
}

/* The Responses API accepts no limit below 16, and Azure applies that to GPT-5 in Chat Completions
 * too. A health probe also needs more than one token to show a stall. */
int64_t probe_least_output(const struct attempt *a)
{
    const bool is_longer =
        a->upstream.is_probe || (a->dialect == DIALECT_OPENAI &&
                                 strcmp(output_limit_own_field(a), "max_completion_tokens") == 0);

    return is_longer || a->dialect == DIALECT_RESPONSES ? HEALTH_PROBE_TOKENS : 1;
}

static int64_t probe_output_limit(const struct attempt *a)
{
    const int64_t least = probe_least_output(a);

    if (a->api->output != CALL_OUTPUT_TEXT) {
        return 0;
    }
    return a->admission.hard ? MIN(least, a->admission.facts.output) : least;
}

/* The attempt poses as the probe for a moment, to get the same path, credential and signature. */
void probe_request_send(struct attempt *a)
{
    const struct call_api *api = a->api;
    const struct call_api empty_api = {.input = CALL_INPUT_JSON,
                                       .output = api->output,
                                       .forwards_method = api->forwards_method,
                                       .omits_client_headers = true,
                                       .account_level = api->account_level,
                                       .write_body = probe_write_empty,
                                       .target = api->target,
                                       .send = probe_fetch_empty};
    const struct call_api probe_api = {.input = api->input,
                                       .output = api->output,
                                       .omits_client_headers = true,
                                       .write_body = probe_write,
                                       .send = probe_fetch};
    const struct attempt_translation translation = a->translation;
    const char *operation = a->call->operation;

    metric_add(METRIC_upstream_probes_total, a->upstream.probe->defer == NULL);
    a->upstream.probe->output_limit = probe_output_limit(a);
    a->translation.betas = NULL;
    if (probe_has_greeting(a)) {
        a->api = &probe_api;
        a->translation.translator = NULL;
        if (api->input != CALL_INPUT_PROMPT) {
            a->call->operation = api->output == CALL_OUTPUT_EMBEDDINGS ? "embeddings" : NULL;
        }
    } else {
        a->api = &empty_api;
    }
    attempt_send_now(a);
    ASSERT(a->upstream.probe->defer != NULL || a->upstream.probe->fetch.fetch != NULL);
    a->api = api;
    a->translation = translation;
    a->call->operation = operation;
}

/* --- the response --- */

/* Converts the formats that the response parser does not read. */
static struct slice probe_unpack(struct attempt *a, struct slice bytes)
{
    struct frames frames;
    struct cohere cohere;
    struct buf text;

    if (!a->translation.framed) {
        return bytes;
    }
    buf_init(&text, PROBE_RESPONSE_BYTES);
    if (a->translation.cohere != NULL) {
        cohere_init(&cohere, a->stream, a->candidate.model, 0);
        if (cohere_feed(&cohere, bytes, &text) == 0) {
            (void)cohere_end(&cohere, &text);
        }
        cohere_deinit(&cohere);
    } else {
        frames_init(&frames);
        (void)provider_bedrock_events(&frames, bytes, &text);
        frames_deinit(&frames);
    }
    bytes = arena_slice(&a->arena, buf_slice(&text));
    buf_deinit(&text);
    return bytes;
}

/* Reads a 2xx response. Returns the error that it has in place of content, or an empty slice. */
static struct slice probe_parse(struct attempt *a, struct slice text, struct chat_usage *usage)
{
    const struct vendor *biller = a->candidate.provider->biller;
    struct chat_answer *parser = chat_answer_new(a->dialect);
    struct block *block = block_new(text.n + 1);
    struct probe_request *p = a->upstream.probe;
    struct chunkq out;
    bool is_empty;

    chunkq_init(&out);
    chat_answer_begin(parser, a->stream, false, 1);
    if (biller != NULL && biller->cost_member != NULL) {
        answer_cost_told(parser, biller->cost_member, biller->cost_decimals);
    }
    (void)slice_put(block->data, text);
    p->is_unfinished = chat_answer_feed(parser, block, block->data, text.n, &out) != 0 ||
                       chat_answer_end(parser, &out) != 0;
    *usage = *chat_answer_usage(parser);
    p->has_content = a->stream && chat_answer_content_sent(parser);
    p->output_bytes = chat_answer_output_bytes(parser);
    p->error = arena_slice(&a->arena, chat_answer_error(parser));
    is_empty = chat_answer_is_empty(parser);
    chunkq_deinit(&out);
    chat_answer_over(parser);
    chat_answer_free(parser);
    block_unref(block);
    if (slice_eq(p->error, SLICE(ERROR_IN_EVENT))) {
        p->error = attempt_find_error_event(text);
    }
    return is_empty ? p->error : SLICE("");
}

uint64_t probe_request_output_bytes(struct attempt *a)
{
    const struct probe_request *p = a->upstream.probe;
    struct chat_usage unused;

    if (p->fetch.status < 300 && p->response.n > 0) {
        (void)probe_parse(a, probe_unpack(a, buf_slice(&p->response)), &unused);
    }
    return p->output_bytes;
}

static bool probe_target_has_served(struct attempt *a)
{
    const struct health_record *r = attempt_health_record(a);

    return r == NULL || atomic_load(&r->served_us) != 0 ||
           health_is_serving(r, loop_now_us(a->worker->loop));
}

/* A working account also refuses an empty probe, and may do so as vaguely as it blocks content. */
static bool probe_may_lack_input(int status, struct slice message)
{
    return (status == 400 || status == 415 || status == 422) &&
           (message.n == 0 || error_says(message, ERROR_KIND_EMPTY_PROBE));
}

/* A probe can pass a filter and then fail for a reason of its own, such as a field that a proxy
 * requires. So another wording counts only at a target that is not known to have worked. */
static enum probe_result probe_judge(struct attempt *a, int status, struct slice error)
{
    const struct error_report *first = &a->upstream.original;
    struct error_report report;

    (void)attempt_read_report(a, status, error, &report);
    if (!report.unexplained || report.transient_status != first->transient_status ||
        (!probe_has_greeting(a) &&
         (status != a->upstream.status || probe_may_lack_input(status, report.message)))) {
        return PROBE_UNKNOWN;
    }
    if (error_wording(report.message) == error_wording(first->message) ||
        (!probe_needs_same_words(a) && !probe_target_has_served(a) &&
         !error_says(error, ERROR_KIND_PROBE))) {
        return PROBE_REJECTED;
    }
    return PROBE_UNKNOWN;
}

/* A timeout shows nothing about the account, and may be billed. */
static enum probe_result probe_on_error(struct attempt *a, struct slice error,
                                        struct probe_bill *bill)
{
    const struct whole_fetch *fetch = &a->upstream.probe->fetch;

    bill->has_timed_out =
        probe_has_greeting(a) && a->api->output != CALL_OUTPUT_TOKEN_COUNT &&
        upstream_verdict_of_probe(a, fetch, error, false).outcome == VERDICT_TIMEOUT;
    if (!bill->has_timed_out) {
        return probe_judge(a, fetch->status, error);
    }
    a->upstream.probe_bill = arena_dup(&a->arena, bill, sizeof *bill);
    return PROBE_UNKNOWN;
}

enum probe_result probe_request_end(struct attempt *a)
{
    struct probe_request *p = a->upstream.probe;
    struct slice text = arena_slice(&a->arena, buf_slice(&p->response));
    struct probe_bill bill = {.output_limit = p->output_limit};
    const int status = p->fetch.status, failure = p->fetch.error;

    buf_deinit(&p->response);
    usage_clear(&bill.usage);
    if (status >= 400) {
        p->error = text;
        return probe_on_error(a, text, &bill);
    }
    if (!probe_has_greeting(a) || status >= 300 || failure == Q_EREFUSED || failure == Q_EDNS ||
        failure == Q_EBUSY) {
        return PROBE_UNKNOWN;
    }
    if (text.n > 0) {
        p->text = probe_unpack(a, text);
        text = probe_parse(a, p->text, &bill.usage);
    }
    if (text.n > 0) {
        return probe_on_error(a, text, &bill);
    }
    if (a->api->output != CALL_OUTPUT_TOKEN_COUNT) {
        a->upstream.probe_bill = arena_dup(&a->arena, &bill, sizeof bill);
    }
    return failure == 0 ? PROBE_SERVED : PROBE_UNKNOWN;
}

struct verdict probe_request_verdict(struct attempt *a)
{
    const struct probe_request *p = a->upstream.probe;
    struct whole_fetch fetch = p->fetch;
    const struct probe_bill *bill;
    bool has_output;

    (void)probe_request_end(a);
    bill = a->upstream.probe_bill;
    if (fetch.error == 0 && p->is_unfinished && p->error.n == 0) {
        fetch.error = Q_ERESET;
    }
    has_output = p->has_content ||
                 (fetch.error == 0 && bill != NULL && !bill->has_timed_out && p->text.n > 0 &&
                  (bill->usage.output_tokens > 0 || empty_kind_of(p->text, a->stream) == EMPTY_NO));
    return upstream_verdict_of_probe(a, &fetch, p->error, has_output);
}
