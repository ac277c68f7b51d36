/* Responses that the gateway writes itself, errors, and the headers that every response has. */
#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/text/percent.h"
#include "base/wording/cure.h"
#include "node/gov/view/models/view_rates.h"
#include "node/pipeline/request/agent.h"
#include "node/pipeline/request/auth.h"

const struct view_path *req_visible_budgets(const struct req *r, struct view_path *space)
{
    if (r->budgets.n == 0 || !view_hides_amounts(r->view, r->caller.key, COUNTED_COST)) {
        return &r->budgets;
    }
    *space = r->budgets;
    space->n = 0;
    for (size_t i = 0; i < r->budgets.n; i++) {
        if (budget_counted(&r->budgets.budgets[i]->spec) != COUNTED_COST) {
            space->budgets[space->n++] = r->budgets.budgets[i];
        }
    }
    return space;
}

/* Reports what is left of the tightest hard dollar budget, rounded down to a millionth. A request
 * that failed before attribution reports on the budgets of its key. */
static void req_budget_header(struct req *r, struct headers *h)
{
    char text[AMOUNT_TEXT_BYTES];
    struct view_path space;
    i128 left;

    if (!r->budgets_found && r->caller.key != NULL) {
        (void)view_path_find(r->view, r->caller.key, &r->caller.attribution, SLICE(""), SLICE(""),
                             &r->budgets);
        r->budgets_found = true;
    }
    if (gov_usd_left(r->worker->gov, req_visible_budgets(r, &space),
                     r->caller.key != NULL && r->caller.key->spec.see_amounts, &left)) {
        left = left < 0 ? 0 : left / 1000000 * 1000000;
        headers_add_str(h, "x-quorate-budget-remaining-usd", amount_text(left, 12, text));
    }
}

/* A keep-alive sends the head while the request still waits, in a queue or for its provider. */
static void req_time_headers(struct req *r, struct headers *h)
{
    const uint64_t now_us = loop_now_us(r->worker->loop);
    const uint64_t total_us = now_us - exchange_started_us(r->exchange);
    struct record *rec = r->record;
    uint64_t other_us;

    if (r->log.waits.current != REQ_WAIT_NONE) {
        (void)req_wait(r, r->log.waits.current);
    }
    other_us =
        rec->wait_us + r->log.upstream_us + (r->log.sent_us > 0 ? now_us - r->log.sent_us : 0);
    rec->overhead_us = total_us > other_us ? total_us - other_us : 0;
    headers_add_static(h, SLICE("x-quorate-overhead-us"),
                       arena_u64_slice(r->arena, rec->overhead_us));
    if (rec->wait_us > 0) {
        headers_add_static(h, SLICE("x-quorate-wait-us"), arena_u64_slice(r->arena, rec->wait_us));
        headers_add_static(h, SLICE("x-quorate-wait-reason"), slice_str(rec->wait_reason));
    }
}

void req_response_headers(struct req *r, struct headers *h)
{
    headers_add_static(h, SLICE("x-request-id"), slice_str(r->id));
    if (r->dialect == DIALECT_ANTHROPIC) {
        headers_add_static(h, SLICE("request-id"), slice_str(r->id));
    }
    if (r->record->attempts > 0) {
        headers_add_static(h, SLICE("x-quorate-attempts"),
                           arena_u64_slice(r->arena, r->record->attempts));
        headers_add_static(h, SLICE("x-quorate-provider"),
                           arena_slice(r->arena, slice_str(r->record->provider)));
        headers_add_static(h, SLICE("x-quorate-model"),
                           arena_slice(r->arena, slice_str(r->record->model)));
    }
    if (r->record->lowered_output > 0) {
        headers_add_static(h, SLICE("x-quorate-max-tokens"),
                           arena_u64_slice(r->arena, (uint64_t)r->record->lowered_output));
    }
    if (r->ctx != NULL && r->endpoint->handler->headers != NULL) {
        r->endpoint->handler->headers(r, h);
    }
    FILTER_EACH (it, r, headers) {
        it->filter->headers(it->state, h);
    }
    req_budget_header(r, h);
    req_limit_headers(r, h);
    if (agent_is(r, AGENT_CLAUDE_CODE)) {
        agent_budget_headers(r, h);
    }
    if (r->log.share.n > 0) { /* Its name may be any text. */
        headers_add_static(h, SLICE("x-quorate-share"),
                           percent_encode_copy(r->arena, r->log.share, "-._~=,:/@"));
    }
    if (r->exchange != NULL) {
        req_time_headers(r, h);
    }
}

void req_cost_headers(struct req *r, struct headers *h)
{
    char text[AMOUNT_TEXT_BYTES];

    if (!record_has_charge(r->record)) {
        headers_add_static(h, SLICE("x-quorate-unpriced"), SLICE("true"));
        return;
    }
    headers_add_str(h, "x-quorate-cost-usd", amount_text(record_charged(r->record), 12, text));
    FILTER_EACH (it, r, cost_headers) {
        it->filter->cost_headers(it->state, text, h);
    }
}

enum step_result req_respond(struct req *r, int status, struct headers *h, struct chunkq *body)
{
    ASSERT(!r->responded);
    r->responded = true;
    r->record->status = status;
    if (!r->head_sent) {
        req_response_headers(r, h);
        exchange_respond(r->exchange, status, h, (int64_t)body->n_bytes);
    }
    (void)exchange_send(r->exchange, body);
    exchange_end(r->exchange, NULL);
    return STEP_RESPONDED;
}

enum step_result req_respond_json(struct req *r, int status, struct headers *h, struct buf *json)
{
    struct chunkq body;

    headers_add_static(h, SLICE("content-type"), SLICE("application/json"));
    chunkq_init(&body);
    chunkq_add_copy(&body, json->p, json->n);
    buf_deinit(json);
    (void)req_respond(r, status, h, &body);
    chunkq_deinit(&body);
    return STEP_RESPONDED;
}

void req_begin_upgrade(struct req *r, struct headers *h)
{
    r->responded = true;
    r->record->status = 101;
    headers_init(h, r->arena);
    req_response_headers(r, h);
}

/* --- errors --- */

const char *req_error_text(const struct req *r)
{
    const struct req_error *e = &r->error;
    const char *message = e->message;

    /* Only a team's quota has its cure in the message, which quotes no client. */
    if (cure_is_imitated(message) && strcmp(e->code, "quota_exceeded") != 0) {
        message = cure_disarm(arena_strdup(r->arena, slice_str(message)));
    }
    return e->cure != NULL ? arena_join(r->arena, slice_str(message), slice_str(e->cure)) : message;
}

struct dialect_error req_dialect_error(const struct req *r)
{
    const struct req_error *e = &r->error;

    return (struct dialect_error){.http = e->http,
                                  .code = e->code,
                                  .message = req_error_text(r),
                                  .param = e->param,
                                  .request_id = r->id,
                                  .quota_id = e->quota_id,
                                  .extra = slice_str(e->extra != NULL ? e->extra : ""),
                                  .numbered = agent_needs_numbered_errors(r)};
}

static void req_error_body(struct req *r, struct buf *out)
{
    const struct dialect_error d = req_dialect_error(r);

    FILTER_EACH (it, r, error_body) {
        if (it->filter->error_body(it->state, out)) {
            return;
        }
    }
    if (!agent_error_body(r, out)) {
        dialect_error_body(r->dialect, &d, out);
    }
    if (r->endpoint->handler != NULL && r->endpoint->handler->extend_error != NULL && !out->full) {
        struct jsonw w;

        jsonw_init(&w, out);
        jsonw_reopen(&w);
        r->endpoint->handler->extend_error(r, d.message, &w);
        jsonw_obj_end(&w);
    }
}

void req_send_error(struct req *r)
{
    struct req_error *e = &r->error;
    const struct handler *handler = r->endpoint->handler;
    struct headers h;
    struct buf body;

    if (e->http == 429 && e->retry_after_s > RETRY_WORTH_S_MAX) {
        e->should_retry = 0;
    }
    if (handler->send_error != NULL && handler->send_error(r)) {
        return;
    }
    headers_init(&h, r->arena);
    buf_init(&body, 16384);
    (void)buf_reserve(&body, 1024); /* A refusal then fits without reallocation. */
    if (r->caller.agent != NULL) {
        agent_shape_error(r, &h);
    }
    req_response_headers(r, &h);
    req_cost_headers(r, &h);
    if (e->retry_after_s >= 0 || e->http == 503) { /* A 503 is always worth a retry. */
        uint64_t s = e->retry_after_s >= 0 ? (uint64_t)e->retry_after_s : 1;
        headers_add_str(&h, "retry-after",
                        arena_u64(r->arena, s < RETRY_AFTER_S_MAX || e->should_retry == 0
                                                ? s
                                                : RETRY_AFTER_S_MAX));
    }
    if (e->http == 401) {
        headers_add_str(&h, "www-authenticate", auth_challenge(r));
    }
    if (e->allow != NULL) {
        headers_add_str(&h, "allow", e->allow);
    }
    if (e->should_retry >= 0) {
        headers_add_str(&h, "x-should-retry", e->should_retry ? "true" : "false");
    }
    req_error_body(r, &body);
    exchange_reply(r->exchange, e->http, "application/json", buf_slice(&body), &h);
    buf_deinit(&body);
}
