/* Writes errors in the client's dialect. The error code is the same in every dialect, while the
 * error type follows the vendor's convention for the HTTP status. */
#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/mem.h"
#include "node/llm/dialect/dialect.h"

static const char *error_type_openai(const struct dialect_error *e)
{
    if (strcmp(e->code, "budget_exceeded") == 0) {
        return "insufficient_quota";
    }
    if (e->http == 429) {
        return "rate_limit_error";
    }
    if (e->http == 403) {
        return "permission_error";
    }
    return e->http < 500 ? "invalid_request_error" : "server_error";
}

static const char *error_type_anthropic(const struct dialect_error *e)
{
    switch (e->http) {
    case 401:
        return "authentication_error";
    case 402:
        return "billing_error";
    case 403:
        return "permission_error";
    case 404:
        return "not_found_error";
    case 413:
        return "request_too_large";
    case 429:
        return "rate_limit_error";
    case 503:
    case 529:
        return "overloaded_error";
    case 504:
        return "timeout_error";
    default:
        return e->http < 500 ? "invalid_request_error" : "api_error";
    }
}

static void error_write_param(struct jsonw *w, const struct dialect_error *e)
{
    jsonw_key(w, "param");
    if (e->param != NULL) {
        jsonw_str(w, e->param);
    } else {
        jsonw_null(w);
    }
}

static void error_members(struct jsonw *w, enum dialect d, const struct dialect_error *e)
{
    jsonw_kstr(w, "message", e->message);
    jsonw_kstr(w, "type",
               e->type != NULL          ? e->type
               : d == DIALECT_ANTHROPIC ? error_type_anthropic(e)
                                        : error_type_openai(e));
    if (d != DIALECT_ANTHROPIC) {
        error_write_param(w, e);
    }
    if (e->numbered && d != DIALECT_ANTHROPIC) {
        jsonw_ki64(w, "code", e->http);
        jsonw_key(w, "metadata");
        jsonw_obj(w);
        jsonw_kstr(w, "code", e->code);
        jsonw_obj_end(w);
    } else {
        jsonw_kstr(w, "code", e->code);
    }
    if (d == DIALECT_ANTHROPIC && strcmp(e->code, "thread_not_found") == 0) {
        jsonw_key(w, "details"); /* This tells Anthropic's SDKs to resend the whole conversation. */
        jsonw_obj(w);
        jsonw_kstr(w, "error_code", e->code);
        jsonw_obj_end(w);
    }
    if (e->extra.n > 0) {
        buf_add_str(w->out, ",");
        buf_add_slice(w->out, e->extra);
    }
}

/* --- Gemini --- */

static const char *error_status_gemini(int http)
{
    switch (http) {
    case 401:
        return "UNAUTHENTICATED";
    case 403:
        return "PERMISSION_DENIED";
    case 404:
        return "NOT_FOUND";
    case 402:
    case 429:
        return "RESOURCE_EXHAUSTED";
    case 502:
    case 503:
    case 529:
        return "UNAVAILABLE";
    case 504:
        return "DEADLINE_EXCEEDED";
    default:
        return http < 500 ? "INVALID_ARGUMENT" : "INTERNAL";
    }
}

/* Google's clients stop retrying when a quota's id says that it is a daily one. */
static void error_quota_gemini(struct jsonw *w, const struct dialect_error *e)
{
    jsonw_obj(w);
    jsonw_kstr(w, "@type", "type.googleapis.com/google.rpc.QuotaFailure");
    jsonw_key(w, "violations");
    jsonw_arr(w);
    jsonw_obj(w);
    jsonw_kstr(w, "quotaId", e->quota_id);
    jsonw_kstr(w, "description", e->message);
    jsonw_obj_end(w);
    jsonw_arr_end(w);
    jsonw_obj_end(w);
}

static void error_members_gemini(struct jsonw *w, const struct dialect_error *e)
{
    jsonw_ki64(w, "code", e->http);
    jsonw_kstr(w, "message", e->message);
    jsonw_kstr(w, "status", error_status_gemini(e->http));
    jsonw_key(w, "details");
    jsonw_arr(w);
    jsonw_obj(w);
    jsonw_kstr(w, "@type", "type.googleapis.com/google.rpc.ErrorInfo");
    jsonw_kstr(w, "reason", e->code);
    jsonw_kstr(w, "domain", "quorate");
    jsonw_key(w, "metadata");
    jsonw_obj(w);
    if (e->param != NULL) {
        jsonw_kstr(w, "param", e->param);
    }
    if (e->request_id != NULL) {
        jsonw_kstr(w, "request_id", e->request_id);
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    if (e->quota_id != NULL) {
        error_quota_gemini(w, e);
    }
    jsonw_arr_end(w);
    if (e->extra.n > 0) {
        buf_add_str(w->out, ",");
        buf_add_slice(w->out, e->extra);
    }
}

void dialect_error_body(enum dialect d, const struct dialect_error *e, struct buf *out)
{
    struct jsonw w;

    jsonw_init(&w, out);
    if (d == DIALECT_GEMINI) {
        jsonw_obj(&w);
        jsonw_key(&w, "error");
        jsonw_obj(&w);
        error_members_gemini(&w, e);
        jsonw_obj_end(&w);
        jsonw_obj_end(&w);
        return;
    }
    jsonw_obj(&w);
    if (d == DIALECT_ANTHROPIC) {
        jsonw_kstr(&w, "type", "error");
    }
    jsonw_key(&w, "error");
    jsonw_obj(&w);
    error_members(&w, d, e);
    jsonw_obj_end(&w);
    if (d == DIALECT_ANTHROPIC && e->request_id != NULL) {
        jsonw_kstr(&w, "request_id", e->request_id);
    }
    jsonw_obj_end(&w);
}

struct slice dialect_default_settings(void)
{
    static const char defaults[] =
        "{\"access_programs\":null,"
        "\"background\":false,\"frequency_penalty\":0,\"instructions\":null,\"metadata\":{},"
        "\"max_output_tokens\":null,\"max_tool_calls\":null,\"parallel_tool_calls\":true,"
        "\"presence_penalty\":0,\"previous_response_id\":null,\"prompt_cache_key\":null,"
        "\"reasoning\":null,\"safety_identifier\":null,\"store\":false,\"temperature\":1,"
        "\"text\":{\"format\":{\"type\":\"text\"}},\"tool_choice\":\"auto\",\"tools\":[],"
        "\"top_logprobs\":0,\"top_p\":1,\"truncation\":\"disabled\"}";

    return slice_of(defaults + 1, sizeof defaults - sizeof "{}");
}

/* Only a translation keeps the request's own settings. */
static void error_failed_response(struct jsonw *w, const struct dialect_error *e)
{
    if (e->response.n > 0) {
        jsonw_items(w, e->response);
    } else {
        jsonw_kstr(w, "id", e->request_id != NULL ? e->request_id : "");
        jsonw_kstr(w, "object", "response");
        jsonw_ki64(w, "created_at", e->now_s);
        jsonw_kstr(w, "model", e->model != NULL ? e->model : "");
        jsonw_items(w, dialect_default_settings());
    }
    jsonw_kstr(w, "status", "failed");
    jsonw_kstr(w, "service_tier", "auto");
    jsonw_kraw(w, "completed_at", SLICE("null"));
    jsonw_kraw(w, "incomplete_details", SLICE("null"));
    jsonw_kraw(w, "usage", SLICE("null"));
    jsonw_kraw(w, "output", SLICE("[]"));
}

/* Writes an `error` event and then `response.failed`, because Codex reads only the final
 * response. */
static void error_responses(const struct dialect_error *e, struct slice json, struct buf *out)
{
    struct jsonw w;

    for (unsigned last = 0; last < 2; last++) {
        buf_add_str(out, last ? "event: response.failed\ndata: " : "event: error\ndata: ");
        jsonw_init(&w, out);
        jsonw_obj(&w);
        jsonw_kstr(&w, "type", last ? "response.failed" : "error");
        jsonw_ku64(&w, "sequence_number", e->n_events + last);
        if (last) {
            jsonw_key(&w, "response");
            jsonw_obj(&w);
            error_failed_response(&w, e);
        } else if (json.n == 0) { /* OpenAI's schema has these here, and Open Responses' inside. */
            jsonw_kstr(&w, "code", e->code);
            jsonw_kstr(&w, "message", e->message);
            error_write_param(&w, e);
        }
        jsonw_key(&w, "error");
        if (json.n > 0) {
            jsonw_raw(&w, json);
        } else {
            jsonw_obj(&w);
            error_members(&w, DIALECT_RESPONSES, e);
            jsonw_obj_end(&w);
        }
        if (last) {
            jsonw_obj_end(&w);
        }
        jsonw_obj_end(&w);
        buf_add_str(out, "\n\n");
    }
}

/* Relays the provider's `error` member, or its whole body if there is none. */
static void error_responses_own(struct slice json, struct buf *out)
{
    const struct dialect_error e = {.request_id = ""};
    yyjson_doc *doc = NULL;
    yyjson_val *error;
    size_t n = 0;
    char *text;

    if (json_parse_loose_raw(json, &doc) == 0) {
        error = yyjson_obj_get(yyjson_doc_get_root(doc), "error");
        text = yyjson_val_write(error != NULL ? error : yyjson_doc_get_root(doc),
                                YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);
        error_responses(&e, slice_of(text, n), out);
        mem_free(text);
    }
    yyjson_doc_free(doc);
}

void dialect_own_error_event(enum dialect d, struct slice json, struct buf *out)
{
    if (d == DIALECT_RESPONSES) {
        error_responses_own(json, out);
        return;
    }
    buf_add_str(out, d == DIALECT_ANTHROPIC ? "event: error\ndata: " : "data: ");
    for (size_t i = 0; i < json.n; i++) { /* Valid JSON has line breaks only between tokens. */
        buf_add_u8(out, (uint8_t)(json.p[i] == '\n' || json.p[i] == '\r' ? ' ' : json.p[i]));
    }
    buf_add_str(out, "\n\n");
}

void dialect_error_event(enum dialect d, const struct dialect_error *e, struct buf *out)
{
    if (d == DIALECT_RESPONSES) {
        error_responses(e, SLICE(""), out);
        return;
    }
    buf_add_str(out, d == DIALECT_ANTHROPIC ? "event: error\ndata: " : "data: ");
    dialect_error_body(d, e, out);
    buf_add_str(out, "\n\n");
}
