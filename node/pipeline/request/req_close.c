/* Step close: runs on every path. Says what went wrong, once, in the client's dialect; the record
 * is written when the exchange is over. */
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "node/pipeline/request/req.h"
#include "node/pipeline/request/req_guard.h"

/* What the tightest hard dollar budget has left, rounded down to a millionth; also when the request
 * failed before its own facts were read: then over the budgets of its key. */
static void req_left_header(struct req *r, struct headers *h)
{
    char text[AMOUNT_TEXT_BYTES];
    i128 left;

    if (!r->path_found && r->key != NULL) {
        (void)view_path_find(r->view, r->key, &r->facts_of, SLICE(""), SLICE(""), &r->path);
        r->path_found = true;
    }
    if (gov_usd_left(r->worker->gov, &r->path, &left)) {
        left = left < 0 ? 0 : left / 1000000 * 1000000;
        headers_add_str(h, "x-quorate-budget-remaining-usd", amount_text(left, 12, text));
    }
}

void req_common_headers(struct req *r, struct headers *h)
{
    headers_add_static(h, SLICE("x-request-id"), slice_str(r->id));
    if (r->dialect == DIALECT_ANTHROPIC) {
        headers_add_static(h, SLICE("request-id"), slice_str(r->id));
    }
    if (r->attempts > 0) {
        headers_add_str(h, "x-quorate-attempts", arena_u64(r->arena, r->attempts));
        headers_add_static(h, SLICE("x-quorate-provider"),
                           arena_slice(r->arena, slice_str(r->record->provider)));
        headers_add_static(h, SLICE("x-quorate-model"),
                           arena_slice(r->arena, slice_str(r->record->model)));
    }
    if (r->route_line != NULL) {
        headers_add_static(h, SLICE("x-quorate-route-trace"), slice_str(r->route_line));
    }
    if (r->cache != NULL) {
        req_cache_headers(r, h);
    }
    if (r->habits != NULL) {
        req_habit_headers(r, h);
    }
    req_left_header(r, h);
    req_limit_headers(r, h);
    if (r->exchange != NULL) {
        uint64_t total_us = loop_now_us(r->worker->loop) - exchange_started_us(r->exchange);
        uint64_t own_us = total_us > r->upstream_us ? total_us - r->upstream_us : 0;
        r->record->overhead_us = own_us;
        headers_add_str(h, "x-quorate-overhead-us", arena_u64(r->arena, own_us));
    }
}

void req_cost_header(struct req *r, struct headers *h)
{
    char text[AMOUNT_TEXT_BYTES];

    headers_add_str(h, "x-quorate-cost-usd", amount_text(r->cost_pusd, 12, text));
    if (r->habits != NULL && r->habits->of == HABIT_LITELLM) {
        headers_add_str(h, "x-litellm-response-cost", text);
    }
}

void req_stream_headers(struct headers *h)
{
    headers_set(h, "x-accel-buffering", SLICE("no")); /* Else nginx keeps it to the end. */
}

void req_late_headers(struct req *r, struct headers *trailers)
{
    if (r->opened) {
        headers_add_str(trailers, "x-quorate-attempts", arena_u64(r->arena, r->attempts));
        headers_add_str(trailers, "x-quorate-provider", r->record->provider);
        headers_add_str(trailers, "x-quorate-model", r->record->model);
    }
}

void req_break(struct req *r, const struct dialect_error *e, struct slice event)
{
    struct chunkq q;
    struct buf b;

    buf_init(&b, 256u << 10);
    chunkq_init(&q);
    if (event.n > 0) {
        dialect_own_error_event(r->dialect, event, &b);
    } else {
        dialect_error_event(r->dialect, e, &b);
    }
    chunkq_add_copy(&q, b.p, b.n);
    req_gemini_list(r, &q, true);
    (void)exchange_send(r->exchange, &q);
    chunkq_deinit(&q);
    buf_deinit(&b);
    exchange_abort(r->exchange);
}

static bool req_numbers_errors(const struct req *r)
{
    struct slice agent = headers_get(&exchange_request(r->exchange)->headers, "user-agent");

    return slice_ends(agent, SLICE("@openrouter/sdk"));
}

static void req_close_answer(struct req *r)
{
    const struct req_error *e = &r->error;
    const struct dialect_error d = {.http = e->http,
                                    .code = e->code,
                                    .message = e->message,
                                    .param = e->param,
                                    .request_id = r->id,
                                    .extra = slice_str(e->extra != NULL ? e->extra : ""),
                                    .numbered = req_numbers_errors(r)};
    struct headers h;
    struct buf body;

    if (r->opened) {
        req_break(r, &d, SLICE(""));
        return;
    }
    if (req_is_grpc(r)) {
        req_grpc_answer(r, e->http, e->message, SLICE(""));
        return;
    }
    headers_init(&h, r->arena);
    buf_init(&body, 16384);
    req_common_headers(r, &h);
    req_cost_header(r, &h);
    if (e->retry_after_s >= 0 || e->http == 503) { /* Another node, or this one in a moment. */
        uint64_t s = e->retry_after_s >= 0 ? (uint64_t)e->retry_after_s : 1;
        headers_add_str(&h, "retry-after",
                        arena_u64(r->arena, s < RETRY_AFTER_S_MAX ? s : RETRY_AFTER_S_MAX));
    }
    if (e->http == 401) {
        headers_add_static(&h, SLICE("www-authenticate"), SLICE("Bearer realm=\"quorate\""));
    }
    if (e->allow != NULL) {
        headers_add_str(&h, "allow", e->allow);
    }
    if (e->should_retry >= 0) {
        headers_add_str(&h, "x-should-retry", e->should_retry ? "true" : "false");
    }
    if (!req_hooks(r, &body)) {
        dialect_error_body(r->dialect, &d, &body);
    }
    exchange_reply(r->exchange, e->http, "application/json", buf_slice(&body), &h);
    buf_deinit(&body);
}

void req_record(struct req *r)
{
    struct record *rec = r->record;

    rec->total_us = (uint64_t)(loop_wall_ms(r->worker->loop) - rec->at_ms) * 1000;
    rec->attempts = r->attempts;
    rec->cost_pusd = r->cost_pusd;
    rec->input_tokens = r->input_tokens;
    rec->output_tokens = r->output_tokens;
    if (r->error.http != 0) {
        rec->status = r->error.http;
        (void)slice_copy_str(slice_str(r->error.code), rec->code, sizeof rec->code);
        if (r->error.message != r->last.message) { /* The attempt has said it. */
            record_why(rec, "%s", r->error.message);
        }
    }
    if (r->error.http >= 500) {
        LOG_WARN("request failed", LOG_STR("id", r->id), LOG_STR("code", r->error.code),
                 LOG_STR("why", rec->why), LOG_STR("provider", rec->provider));
    }
    if (r->tells) {
        return;
    }
    *record_ring_next(&r->worker->records) = *rec;
    if (r->worker->rows.to != NULL) {
        req_row(r);
    }
}

static enum step_next req_close(struct req *r)
{
    if (r->exchange == NULL) { /* on_close has come: this is the end. */
        for (const struct req_step *s = req_steps; s->name != NULL; s++) {
            if (s->end != NULL) {
                s->end(r);
            }
        }
        return STEP_DONE;
    }
    if (r->error.http != 0 && !r->answered) {
        r->answered = true;
        r->body_bad = r->body_bad || !r->body_done;
        req_close_answer(r);
    }
    return STEP_WAIT; /* The exchange's on_close. */
}

const struct req_step req_step_close = {"close", .run = req_close};
