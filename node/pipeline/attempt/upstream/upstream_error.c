/* Turns a provider's failure into the gateway's error, and decides whether the client may see the
 * provider's own error instead. */
#include <string.h>

#include "base/body/body.h"
#include "base/check.h"
#include "base/jsonw.h"
#include "base/mem.h"
#include "base/spec/vendor/vendor.h"
#include "base/text/utf8.h"
#include "node/llm/translate/response.h"
#include "node/pipeline/attempt/failover/best_error.h"
#include "node/pipeline/attempt/failover/failover.h"
#include "node/pipeline/attempt/failover/rejection.h"
#include "node/pipeline/request/agent.h"
#include "node/pipeline/request/offload/borrow.h"
#include "node/pipeline/request/record/quotes.h"
#include "node/pricing/tariff.h"

#define QUOTE_BYTES_MAX   200 /* A record has room for only a few sentences. */
#define MESSAGE_BYTES_MAX 2000
#define EVENT_BYTES_MAX   8192

const char *attempt_error_vendor(const struct attempt *a)
{
    const struct vendor *vendor = a->candidate.provider->vendor;

    return vendor != NULL && a->dialect != DIALECT_GEMINI ? vendor->name
                                                          : provider_by_dialect(a->dialect)->name;
}

struct error_screen attempt_error_screen(const struct attempt *a)
{
    return (struct error_screen){.dialect = a->dialect,
                                 .vendor = attempt_error_vendor(a),
                                 .secret = a->req != NULL ? attempt_secret(a) : SLICE(""),
                                 .is_byok = a->byok,
                                 .has_card = a->tariff != NULL && a->tariff->terms.is_rated};
}

/* --- reading the provider's error --- */

/* @report has been read from @error. */
static void attempt_keep_error(struct attempt *a, const struct error_report *report,
                               struct slice error)
{
    const struct error_screen screen = attempt_error_screen(a);
    const char *own = error_screen_judge(&screen, a->upstream.status, error);
    struct error_report *e = &a->upstream.error;

    *e = a->upstream.original = *report;
    if (a->req == NULL || error_screen_shows_secret(&screen, e->message)) {
        e->message = SLICE("");
    } else if (own != NULL && e->message.n > 0) {
        e->message = slice_str(own);
    }
    e->message = utf8_cut(e->message, MESSAGE_BYTES_MAX);
    if (own == NULL && e->message.n > 0) {
        quotes_note(a->req, e->message);
    }
    /* Google names the delay only in the body. */
    if (e->retry_after_ms >= 0 && !headers_has(&a->upstream.headers, "retry-after")) {
        const uint64_t ms = (uint64_t)e->retry_after_ms;
        headers_add_str(&a->upstream.headers, "retry-after",
                        arena_u64(&a->arena, (ms + 999) / 1000));
        headers_add_str(&a->upstream.headers, "retry-after-ms", arena_u64(&a->arena, ms));
    }
}

/* Returns the last @max bytes of @q. */
static struct slice attempt_tail(struct attempt *a, const struct chunkq *q, size_t max)
{
    size_t all = q->n_bytes, n = all < max ? all : max;
    char *flat = arena_alloc(&a->arena, n + 1);

    return slice_of(flat, chunkq_peek(q, all - n, flat, n));
}

/* An operator's pattern outweighs the mere mention of a policy, but not a vendor's known block. */
static void attempt_apply_patterns(const struct attempt *a, struct slice error,
                                   struct error_report *report)
{
    if (report->suspicion != ERROR_SUSPICION_CODE && failover_is_listed(a, 0, error)) {
        report->suspicion = ERROR_SUSPICION_NONE;
        report->unexplained = false;
        report->cause = report->cause == ERROR_FILTERED ? ERROR_OTHER : report->cause;
    }
}

/* A request whose tools may have acted is not given a new way to another target. A provider checks
 * its rate limits before the model runs. */
static bool attempt_discounts_words(const struct attempt *a, int status)
{
    return status == 429 || a->req == NULL || a->sm.state != ATTEMPT_PEEKING ||
           !rejection_has_acting_tools(a);
}

static struct error_class attempt_read_words(struct attempt *a, int status, struct slice body,
                                             struct error_report *ret)
{
    error_read(&a->arena, body, SLICE(""), ret);
    if (status < 400) {
        return (struct error_class){.kind = ERROR_KIND_FAILED};
    }
    error_read_status(attempt_error_vendor(a), status, body, ret);
    return error_classify(attempt_error_vendor(a), status, body);
}

struct error_class attempt_read_report(struct attempt *a, int status, struct slice body,
                                       struct error_report *ret)
{
    struct error_class class = attempt_read_words(a, status, body, ret);
    const struct error_report whole = *ret;
    char *masked;

    if (ret->suspicion == ERROR_SUSPICION_NONE || !attempt_discounts_words(a, status)) {
        return class;
    }
    masked = arena_dup(&a->arena, body.p, body.n);
    if (error_policy_mask_names(masked, body.n, a->candidate.model)) {
        class = attempt_read_words(a, status, slice_of(masked, body.n), ret);
    }
    if (status >= 400 && status == a->upstream.status) { /* Bedrock's code is in a header. */
        ret->names_load = ret->names_load ||
                          error_is_load_code(headers_get(&a->upstream.headers, "x-amzn-errortype"));
    }
    error_trust_load_code(ret);
    ret->message = whole.message;
    ret->param = whole.param;
    return class;
}

static void attempt_set_claim(struct attempt *a, struct slice body, struct error_report *report)
{
    struct attempt_upstream *u = &a->upstream;
    struct error_class class = attempt_read_report(a, u->status, body, report);
    bool is_suspect;

    attempt_apply_patterns(a, body, report);
    is_suspect = report->unexplained && report->transient_status != 0;
    if (error_is_block(report->suspicion, u->status)) {
        class = (struct error_class){.kind = ERROR_KIND_FILTERED};
    } else if (is_suspect && class.kind <= ERROR_KIND_TOO_LONG) { /* It may quote the prompt. */
        class = (struct error_class){.kind = ERROR_KIND_FAILED};
    }
    u->claim = verdict_claim_of_kind(class.kind);
    u->repairable = class.repairable;
    u->unexplained = report->unexplained;
    u->listed_error =
        class.kind != ERROR_KIND_FILTERED && !is_suspect && failover_is_listed(a, u->status, body);
}

struct slice attempt_read_error(struct attempt *a)
{
    struct slice body = attempt_tail(a, &a->relay.hold, SIZE_MAX);
    enum verdict_outcome *claim = &a->upstream.claim;
    struct error_report report;

    if (a->upstream.status >= 400 && *claim != VERDICT_PAGE) {
        attempt_set_claim(a, body, &report);
    } else {
        error_read(&a->arena, body, SLICE(""), &report);
    }
    if (verdict_has(*claim, VERDICT_IS_FORM) && report.cause == ERROR_TOO_LONG) {
        *claim = VERDICT_TOO_LONG;
        a->upstream.unexplained = false;
    }
    /* A status is more reliable than the type that a body names. */
    if (*claim == VERDICT_TOO_LONG) {
        report.cause = ERROR_TOO_LONG;
    } else if (*claim == VERDICT_BLOCKED &&
               (report.cause == ERROR_FILTERED || report.transient_status == 0)) {
        report.cause = ERROR_FILTERED;
    } else {
        report.cause = a->upstream.status == 429 && *claim != VERDICT_NO_FUNDS ? ERROR_RATE_LIMITED
                                                                               : ERROR_OTHER;
    }
    if (report.cause != ERROR_RATE_LIMITED) {
        report.retry_after_ms = -1;
    }
    attempt_keep_error(a, &report, body);
    return body;
}

struct slice attempt_find_error_event(struct slice events)
{
    struct slice line;

    while (scan_token(&events, '\n', events.n, &line) == 0) {
        if (slice_starts(line, SLICE("data:")) && body_may_have(body_of_text(line), "error")) {
            return slice_of(line.p + 5, line.n - 5);
        }
    }
    return SLICE("");
}

void attempt_keep_error_event(struct attempt *a, const struct chunkq *events)
{
    if (a->relay.error_event.p == NULL && events->n_bytes > 0 &&
        slice_eq(chat_answer_error(a->relay.parser), SLICE(ERROR_IN_EVENT))) {
        a->relay.error_event = attempt_find_error_event(attempt_tail(a, events, EVENT_BYTES_MAX));
    }
}

void attempt_keep_block_page(struct attempt *a, struct slice page)
{
    if (a->sm.state == ATTEMPT_PEEKING &&
        slice_starts(headers_get(&a->upstream.headers, "content-type"), SLICE("text/html")) &&
        error_suspicion_of(page) >= ERROR_SUSPICION_POLICY) {
        a->relay.error_event = SLICE("{\"message\":\"A proxy's policy blocked the request.\"}");
    }
}

void attempt_read_error_event(struct attempt *a)
{
    const struct error_report *failure = translate_failure(a->translation.translator);
    struct slice error = chat_answer_error(a->relay.parser);
    struct error_report report;

    if (error.n == 0 || slice_eq(error, SLICE(ERROR_IN_EVENT))) {
        error = a->relay.error_event;
    }
    (void)attempt_read_report(a, a->upstream.status, error, &report);
    /* The translator also knows the event's name, but a failed finish hides the error from it. */
    if (failure != NULL && failure->suspicion >= report.suspicion && (a->stream || error.n == 0) &&
        (failure->suspicion == report.suspicion || !slice_eq(failure->message, report.message) ||
         error_suspicion_of(error) < failure->suspicion)) {
        report = *failure;
        if (report.suspicion != ERROR_SUSPICION_NONE &&
            attempt_discounts_words(a, a->upstream.status)) {
            error_trust_load_code(&report);
        }
    }
    if (failure != NULL && error.n == 0) {
        error = jsonw_single(&a->arena, "message", failure->message);
    }
    attempt_apply_patterns(a, error, &report);
    attempt_keep_error(a, &report, error);
    a->upstream.unexplained = report.unexplained;
}

/* Returns ": " and the message on one line, without its final period. */
static const char *attempt_quote(struct attempt *a, size_t max)
{
    struct slice text = slice_trim(utf8_cut(a->upstream.error.message, max));
    char *quote;

    text.n -= slice_ends(text, SLICE("."));
    quote = arena_join(&a->arena, text.n > 0 ? SLICE(": ") : SLICE(""), text);
    for (char *p = quote; *p != 0; p++) {
        *p = (unsigned char)*p < ' ' || *p == 0x7f ? ' ' : *p;
    }
    return quote;
}

const char *attempt_error_quote(struct attempt *a)
{
    if (a->upstream.error.message.n == 0) {
        return "";
    }
    /* These errors are about the credential, and often repeat parts of it. */
    return a->upstream.claim == VERDICT_BAD_CREDENTIAL ? "" : attempt_quote(a, QUOTE_BYTES_MAX);
}

void attempt_record_failure(struct attempt *a, const char *code, const char *reason)
{
    struct record *rec = a->req->record;
    const struct slice quote = slice_str(attempt_error_quote(a)), all = slice_str(reason);
    const size_t at = quote.n > 0 ? slice_search(all, quote) : all.n;
    const struct slice variant = route_variant_of(&a->candidate);
    char room[EVENT_BYTES_MAX];
    struct buf entry = buf_over(room, sizeof room);
    struct jsonw w;

    if (variant.n > 0 && rec->attempts == 1 &&
        a->upstream.code == NULL) { /* Later ones are named as they begin. */
        record_why(rec, "That was the target %.*s/%.*s%.*s.",
                   SLICE_FMT(a->candidate.provider->name), SLICE_FMT(a->candidate.model),
                   SLICE_FMT(variant));
    }
    if (a->upstream.verdict.has_timed_out &&
        a->upstream.verdict.source == VERDICT_BY_INTERMEDIARY) {
        record_why(rec, "A proxy gave up, and the model may have run.");
    }
    a->upstream.code = arena_strdup(a->req->arena, slice_str(code));
    a->upstream.reason = arena_strdup(a->req->arena, slice_str(quotes_for_record(a->req, reason)));
    jsonw_init(&w, &entry);
    jsonw_obj(&w);
    jsonw_ku64(&w, "attempt",
               a->upstream.as_standby != NULL ? a->upstream.as_standby->number : rec->attempts);
    jsonw_kslice(&w, "provider", a->candidate.provider->name);
    jsonw_kslice(&w, "model", a->candidate.model);
    if (variant.n > 0) {
        jsonw_kslice(&w, "variant", variant);
    }
    if (a->sm.state == ATTEMPT_RESERVING) {
        jsonw_kbool(&w, "skipped", true);
    }
    jsonw_ki64(&w, "status", a->upstream.status);
    jsonw_kstr(&w, "code", code);
    if (at == all.n) {
        jsonw_kstr(&w, "reason", a->upstream.reason);
    } else {
        const struct slice whole = slice_str(
            quotes_for_record(a->req, arena_strdup(&a->arena, a->upstream.error.message)));
        const struct slice start = utf8_cut(whole, QUOTE_BYTES_MAX);

        jsonw_kslice(&w, "reason", slice_of(reason, at));
        jsonw_kstr(&w, "message",
                   arena_join(&a->arena, start, start.n < whole.n ? SLICE("...") : SLICE("")));
    }
    jsonw_ku64(&w, "end_us", borrow_now_us(a->req) - rec->started_us);
    jsonw_obj_end(&w);
    if (!entry.full) {
        record_list_add(&rec->failures, a->req->arena, buf_slice(&entry));
    }
}

void attempt_record_call(struct attempt *a)
{
    const struct attempt_upstream *u = &a->upstream;
    struct record *rec = a->req->record;
    const bool failed = verdict_is_failure(&u->verdict);
    struct arena *arena = a->req->arena;
    struct record_call call;

    if ((u->status == 0 || (rec->marks & MARK_REJOINED) != 0) && !u->sent && !failed) {
        return;
    }
    if (rec->attempts == 1 && u->code == NULL && !failed && u->late == NULL) {
        rec->is_one_call = true;
        return;
    }
    call = (struct record_call){.next = rec->calls,
                                .provider = arena_strdup(arena, a->candidate.provider->name),
                                .model = arena_strdup(arena, a->candidate.model),
                                .code = u->code != NULL ? u->code : "",
                                .reason = u->reason != NULL ? u->reason : "",
                                .number = rec->attempts,
                                .status = u->status,
                                .failed = failed,
                                .end_us = loop_now_us(a->worker->loop) - rec->started_us,
                                .first_byte_us = rec->first_byte_us};
    for (const struct record_attempt *earlier = rec->earlier; earlier != NULL;
         earlier = earlier->next) {
        call.start_us = earlier->end_us;
    }
    if (u->as_standby != NULL) {
        call.number = u->as_standby->number;
        call.start_us = u->as_standby->start_us;
    }
    rec->calls = arena_dup(arena, &call, sizeof call);
}

void attempt_record_stream_error(struct attempt *a)
{
    struct record *rec = a->req->record;
    const char *quote = attempt_error_quote(a);

    record_why(rec, "%.*s ended its stream with an error%s.",
               SLICE_FMT(a->candidate.provider->name), quote);
    (void)slice_copy_str(SLICE("upstream_bad_response"), rec->code, sizeof rec->code);
    attempt_record_failure(a, rec->code,
                           arena_printf(&a->arena, "it ended its stream with an error%s", quote));
}

/* --- forwarding it --- */

static struct slice attempt_translate_error(struct attempt *a)
{
    struct slice text = a->upstream.error.message;
    struct dialect_error e = {.http = a->upstream.status,
                              .code = "upstream_error",
                              .message = text.n > 0 ? arena_strdup(&a->arena, text)
                                                    : "The provider gave no reason.",
                              .request_id = a->req->id};
    struct buf b;

    (void)error_for_client(&a->arena, a->req->dialect, &a->upstream.error, &e);
    a->upstream.status = e.http;
    e.numbered = agent_needs_numbered_errors(a->req);
    buf_init(&b, 256u << 10);
    dialect_error_body(a->req->dialect, &e, &b);
    text = arena_slice(&a->arena, buf_slice(&b));
    buf_deinit(&b);
    return text;
}

/* Returns the error object in @body, or an empty slice. Google puts it in a list. */
static struct slice attempt_error_object(struct attempt *a, struct slice body)
{
    yyjson_doc *doc = NULL;
    yyjson_val *root =
        json_parse_raw_numbers(body, &doc, NULL) == 0 ? yyjson_doc_get_root(doc) : NULL;
    size_t n = 0;

    if (yyjson_arr_size(root) == 1 && yyjson_is_obj(yyjson_arr_get_first(root))) {
        char *text = yyjson_val_write(yyjson_arr_get_first(root), YYJSON_WRITE_NOFLAG, &n);
        body = text != NULL ? arena_slice(&a->arena, slice_of(text, n)) : SLICE("");
        mem_free(text);
    } else if (!yyjson_is_obj(root)) {
        body = SLICE("");
    }
    yyjson_doc_free(doc);
    return body;
}

bool attempt_error_for_client(struct attempt *a, struct slice *body)
{
    const struct error_screen screen = attempt_error_screen(a);

    if (a->relay.truncated || !provider_content_ok(&a->upstream.headers)) {
        return false;
    }
    *body = attempt_error_object(a, *body);
    if (body->n == 0 || error_screen_shows_secret(&screen, *body)) {
        return false;
    }
    if (a->translation.translator != NULL || agent_needs_numbered_errors(a->req) ||
        error_screen_judge(&screen, a->upstream.status, *body) != NULL) {
        *body = attempt_translate_error(a);
    } else if (a->upstream.error.cause == ERROR_TOO_LONG && call_has_prompt(a->call)) {
        *body = error_mark_too_long(&a->arena, a->dialect, &a->upstream.error, *body);
        /* SDKs would retry a 500. */
        a->upstream.status = a->upstream.status < 500 ? a->upstream.status : 400;
    }
    return true;
}

/* --- the gateway's own errors --- */

void attempt_pass_advice(const struct attempt *a, struct req_error *e)
{
    const struct headers *h = &a->upstream.headers;
    struct slice should_retry;
    int64_t ms;

    if (a->upstream.status == 0) {
        return;
    }
    ms = provider_retry_after_ms(h, loop_wall_ms(a->worker->loop));
    if (ms >= 0) {
        e->retry_after_s = (ms + 999) / 1000;
    }
    should_retry = headers_get(h, "x-should-retry");
    if (slice_eq(should_retry, SLICE("true")) || slice_eq(should_retry, SLICE("false"))) {
        e->should_retry = slice_eq(should_retry, SLICE("true"));
    }
}

/* The request itself is at fault, so the error has the form that makes a client change it. */
static void attempt_request_error(struct attempt *a, const char *why)
{
    struct error_report report = a->upstream.error;
    struct dialect_error e;

    if (a->req == NULL) {
        return;
    }
    attempt_upstream_error(a, 400, "upstream_error", "%s%s", why, attempt_error_quote(a));
    if (report.message.n == 0) {
        report.message = slice_str(a->call->last_error.message);
    }
    if (error_for_client(a->req->arena, a->req->dialect, &report, &e)) {
        a->call->last_error.code = e.code;
        a->call->last_error.message = e.message;
    }
}

static void attempt_describe_rate_limit(struct attempt *a, struct req_error *e)
{
    int64_t ms = provider_retry_after_ms(&a->upstream.headers, loop_wall_ms(a->worker->loop));

    /* Clients read the delay from the end of the provider's text, so they get all of it. */
    e->message =
        arena_printf(a->req->arena, "The provider %.*s failed: it is rate limited%s.",
                     SLICE_FMT(a->candidate.provider->name), attempt_quote(a, MESSAGE_BYTES_MAX));
    if (ms > 0 && (a->call->retry_after_ms == 0 || ms < a->call->retry_after_ms)) {
        a->call->retry_after_ms = ms;
    }
    e->retry_after_s = 1;
    e->should_retry = 1;
    attempt_pass_advice(a, e);
}

static void attempt_rate_limit_error(struct attempt *a)
{
    if (a->req != NULL) {
        attempt_upstream_error(a, 429, "upstream_rate_limited", "it is rate limited%s",
                               attempt_error_quote(a));
        attempt_describe_rate_limit(a, &a->call->last_error);
    }
}

void attempt_keep_rate_limit(struct attempt *a)
{
    struct req_error e = {.http = 429, .code = "upstream_rate_limited"};

    attempt_describe_rate_limit(a, &e);
    best_error_offer(a, BEST_ERROR_OTHER, &e, SLICE(""));
}

/* A filter may only be busy or down, so a 429 or 5xx keeps the status that SDKs retry. */
static void attempt_filter_error(struct attempt *a)
{
    const int status = a->upstream.error.transient_status;

    if (a->upstream.error.cause == ERROR_FILTERED || status == 0) {
        attempt_request_error(a, "its content filter blocked the request");
    } else if (status == 429) {
        attempt_rate_limit_error(a);
    } else {
        attempt_upstream_error(a, status, "upstream_error", "it returned status %d%s", status,
                               attempt_error_quote(a));
    }
}

void attempt_class_error(struct attempt *a)
{
    if (a->upstream.status == 407) {
        attempt_upstream_error(a, 502, "upstream_unreachable",
                               "proxy: it returned status 407; check the proxy's credentials");
        return;
    }
    if (a->byok && a->upstream.status >= 400 && a->upstream.status < 500 &&
        a->upstream.claim != VERDICT_PAGE && a->upstream.error.cause != ERROR_TOO_LONG) {
        attempt_upstream_error(a, a->upstream.status, "upstream_auth",
                               "it rejected the credential sent with the request (%d)",
                               a->upstream.status);
        return;
    }
    switch ((int)a->upstream.claim) {
    case VERDICT_TOO_LONG:
        attempt_request_error(a, arena_printf(&a->arena, "the prompt is too long for %.*s",
                                              SLICE_FMT(a->candidate.model)));
        break;
    case VERDICT_BLOCKED:
        attempt_filter_error(a);
        break;
    case VERDICT_NO_ACCESS: /* Its body could not be forwarded. */
    case VERDICT_BAD_CREDENTIAL:
        attempt_upstream_error(a, 502, "upstream_auth", "it rejected the gateway's credential (%d)",
                               a->upstream.status);
        break;
    case VERDICT_RATE_LIMITED:
        attempt_rate_limit_error(a);
        break;
    case VERDICT_NO_FUNDS:
        attempt_upstream_error(a, 502, "upstream_quota", "its account is out of credit");
        break;
    case VERDICT_PAGE:
        attempt_upstream_error(a, 502, "upstream_bad_response",
                               "its response (status %d) is not in the expected format",
                               a->upstream.status);
        break;
    default:
        ASSERT(upstream_has_error(&a->upstream));
        attempt_upstream_error(a, 502, "no_healthy_upstream", "it returned status %d%s",
                               a->upstream.status, attempt_error_quote(a));
        break;
    }
}

const char *upstream_failure_code(int status, enum fetch_stage stage)
{
    if (status == Q_ETIMEDOUT && stage != FETCH_CONNECTING) {
        return "upstream_timeout";
    }
    if (status == Q_ETLS) {
        return "upstream_tls";
    }
    if (status == Q_EPROTO || status == Q_ETOOBIG || stage == FETCH_STREAMING) {
        return "upstream_bad_response";
    }
    return status == Q_EBUSY ? "overloaded" : "upstream_unreachable";
}

void attempt_failure_error(struct attempt *a, const struct fetch_failure *why)
{
    const char *code = upstream_failure_code(why->status, why->stage);

    if (strcmp(code, "overloaded") == 0) {
        attempt_error(a, 503, code, "This node cannot reach the provider %.*s now: %s.",
                      SLICE_FMT(a->candidate.provider->name), why->why);
    } else {
        attempt_upstream_error(a, strcmp(code, "upstream_timeout") == 0 ? 504 : 502, code, "%s",
                               why->why);
    }
}
