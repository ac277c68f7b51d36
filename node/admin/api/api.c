/* The admin API: who asks, what for, and the answer. */
#include "base/text/split.h"
#include "node/admin/api/api_i.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/capacity/memory_budget.h"
#include "base/capacity/working_copies.h"
#include "base/check.h"
#include "base/crypto.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/text/mask.h"
#include "node/admin/api/adapter/adapter.h"
#include "node/admin/api/people/scim.h"
#include "node/admin/api/plan.h"
#include "node/admin/api/rights/access.h"
#include "node/admin/api/rights/misplaced.h"
#include "node/admin/api/ui.h"
#include "node/admin/scim/schema.h"
#include "node/gov/quota/quota_meter.h"
#include "node/gov/quota/team_quota.h"
#include "node/http/server/subrequest.h"
#include "node/telemetry/query/cluster_query.h"
#include "raft/cluster/propose.h"
#include "raft/command/reason.h"

#define API_CHALLENGE "Bearer realm=\"quorate\""

/* --- answers --- */

void api_call_ended(struct api *a)
{
    a->n_calls--;
    if (a->closing && a->n_calls == 0) {
        void (*cb)(void *) = a->close_cb;
        void *arg = a->close_arg;
        mailbox_close(a->mailbox);
        usage_cache_deinit(&a->usage);
        mem_free(a);
        cb(arg);
    }
}

/* A stream has no status here. */
static void call_note_read(struct call *c)
{
    if (c->reads_records && c->status < 300) {
        access_note(c, ACCESS_RECORDS, "");
    }
    c->reads_records = false;
}

static bool call_only_reads(const struct call *c)
{
    return slice_eq(c->method, SLICE("GET")) || slice_eq(c->path, SLICE("query"));
}

/* Sending copies a response, and the management adapter copies it once more. Those second copies
 * are made one at a time, so only the first is announced. Monitoring must work above all when
 * memory is short. */
static bool call_has_room(struct call *c)
{
    if (c->out.n <= WORKING_SMALL_BYTES || !call_only_reads(c) ||
        slice_eq(c->path, SLICE("metrics")) || slice_eq(c->path, SLICE("health"))) {
        return true;
    }
    working_copies_announce(&c->announced_bytes, c->out.n);
    return memory_has_room(c->adapter != NULL ? 2 * c->out.n : c->out.n);
}

const char *call_must_stop(struct call *c)
{
    if (atomic_load(&c->client_left)) {
        metric_inc(METRIC_queries_canceled_total);
        return "The client has left.";
    }
    return call_has_room(c) ? NULL : WORKING_NO_ROOM;
}

/* Takes the response out of the call, which lasts for as long as a slow client reads. */
static struct buf call_take_out(struct call *c)
{
    const struct buf out = c->out;

    buf_init(&c->out, out.cap);
    working_copies_announce(&c->announced_bytes, 0);
    return out;
}

void call_free(struct call *c)
{
    struct api *a = c->api;
    struct arena arena = c->arena;

    call_note_read(c);
    buf_deinit(&c->body);
    buf_deinit(&c->out);
    working_copies_announce(&c->announced_bytes, 0);
    if (c->state.deinit != NULL) {
        c->state.deinit(c);
    }
    input_deinit(&c->input);
    if (c->change.team_set != NULL) {
        strmap_deinit(c->change.team_set);
    }
    mem_wipe(c->key_text, sizeof c->key_text);
    declare_wipe_secrets(c);
    arena_deinit(&arena);
    api_call_ended(a);
}

/* Up to 0.5, quoratectl takes any x-quorate- header for a sign of the gateway's port, and fails. */
static bool call_takes_report(const struct headers *h)
{
    return !slice_starts(headers_get(h, "user-agent"), SLICE("quoratectl/")) ||
           slice_eq(headers_get(h, "prefer"), SLICE("report-ignored"));
}

void call_begin_head(const struct call *c, struct headers *ret)
{
    headers_init(ret, exchange_arena(c->exchange));
    for (size_t i = 0; i < c->headers.n; i++) {
        headers_add(ret, c->headers.v[i].name, c->headers.v[i].value);
    }
    if (c->input.ignored.n > 0 && call_takes_report(&exchange_request(c->exchange)->headers)) {
        headers_add(ret, SLICE("x-quorate-ignored"),
                    mask_copy(c->input.ignored, exchange_arena(c->exchange)));
    }
}

bool call_send_part(struct call *c, struct slice bytes)
{
    struct chunkq q;
    bool has_room;

    chunkq_init(&q);
    chunkq_add_copy(&q, bytes.p, bytes.n);
    has_room = exchange_send(c->exchange, &q);
    chunkq_deinit(&q);
    return has_room;
}

static void call_write_error(struct call *c, int status, const char *code, const char *message);

static void call_send(struct call *c)
{
    struct headers h;
    struct buf out;
    char etag[32];

    c->done = true;
    if (c->exchange == NULL) {
        call_free(c);
        return;
    }
    if (!call_has_room(c)) {
        c->content_type = NULL;
        call_write_error(c, 503, "overloaded", WORKING_NO_ROOM);
    }
    call_note_read(c);
    call_begin_head(c, &h);
    if (c->status == 401) {
        headers_add_str(&h, "www-authenticate", API_CHALLENGE);
    }
    if (c->revision > 0) {
        (void)snprintf(etag, sizeof etag, "\"%llu\"", (unsigned long long)c->revision);
        headers_add_str(&h, "etag", etag);
    }
    if (c->status == 503) {
        headers_add_str(&h, "retry-after", "1");
    }
    out = call_take_out(c);
    exchange_reply(c->exchange, c->status,
                   c->content_type != NULL ? c->content_type : "application/json", buf_slice(&out),
                   &h);
    buf_deinit(&out);
}

static void call_deliver(struct letter *l)
{
    call_send(CONTAINER_OF(l, struct call, letter));
}

void call_reply(struct call *c, int status)
{
    c->status = status;
    call_send(c);
}

void call_answer(struct call *c, int status)
{
    c->status = status;
    if (c->plan == NULL) { /* Otherwise the answer is sent if the plan is accepted. */
        c->letter.deliver = call_deliver;
        mailbox_send(c->api->mailbox, &c->letter);
    }
}

static void call_deliver_stream(struct letter *l)
{
    struct call *c = CONTAINER_OF(l, struct call, letter);

    c->done = true;
    if (c->exchange == NULL) {
        call_free(c);
    } else {
        c->run(c);
    }
}

void call_stream(struct call *c, void (*begin)(struct call *c))
{
    c->run = begin;
    c->letter.deliver = call_deliver_stream;
    mailbox_send(c->api->mailbox, &c->letter);
}

static void call_write_error(struct call *c, int status, const char *code, const char *message)
{
    struct jsonw w;

    message = mask_copy(slice_str(message), &c->arena).p;
    access_note_error(c, status, code);
    c->status = status;
    buf_clear(&c->out);
    jsonw_init(&w, &c->out);
    if (slice_starts(c->path, SLICE(SCIM_PATH))) {
        scim_write_error(&w, status, code, message);
        return;
    }
    if (slice_starts(c->path, SLICE(ADAPTER_PATH))) {
        adapter_write_error(&c->out, c->path, status, code, message);
        return;
    }
    jsonw_obj(&w);
    jsonw_kobj(&w, "error");
    jsonw_kstr(&w, "code", code);
    jsonw_kstr(&w, "message", message);
    if (status == 400 && reason_field(message).n > 0) {
        jsonw_kslice(&w, "field", reason_field(message));
    }
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
}

void call_error(struct call *c, int status, const char *code, const char *fmt, ...)
{
    char text[1024];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    call_write_error(c, status, code, text);
    call_answer(c, status);
}

void call_refuse(struct call *c, int status, const char *code, const char *fmt, ...)
{
    char text[1024];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    call_write_error(c, status, code, text);
    call_send(c);
}

void call_result(struct call *c, const struct fsm_result *r)
{
    struct errmsg clear = {{0}};
    const char *why = clear.text;

    reason_reword(r->err.text[0] != 0 ? r->err.text : err_str(r->status), &clear);
    switch (r->status) {
    case Q_EINVAL:
    case Q_EPROTO:
        call_error(c, 400, "invalid_request", "%s", why);
        break;
    case Q_ENOTFOUND:
        call_error(c, 404, "not_found", "%s", why);
        break;
    case Q_ECONFLICT:
    case Q_EEXIST:
        call_error(c, 409, "conflict", "%s", why);
        break;
    case Q_ETOOBIG:
        call_error(c, 413, "request_too_large", "%s", why);
        break;
    case Q_EQUOTA:
        call_error(c, 403, "quota_exceeded", "%s", why);
        break;
    case Q_EUNKNOWN: /* Not 503: who reads that sends it again, elsewhere. */
        call_error(c, 504, "outcome_unknown", "%s", why);
        break;
    case Q_EBUSY:
        call_error(c, 503, "overloaded", "%s", why);
        break;
    case Q_ECANCELED:
        call_error(c, 503, "draining", "This node is shutting down. Retry on another node.");
        break;
    default:
        call_error(c, 503, "no_quorum", "%s", why);
        break;
    }
}

/* --- to the raft loop --- */

/* Below LEVEL_SERVED, only the changes pass that let the level rise. A node that has no state yet
 * does not know the level. */
static bool call_needs_upgrade(const struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    uint8_t uuid[16], check[32];

    return fsm_level(f) < LEVEL_SERVED && fsm_cluster(f, uuid, check) &&
           !slice_eq(c->method, SLICE("GET")) &&
           (!slice_starts(c->path, SLICE("cluster/")) || slice_eq(c->path, SLICE("cluster/hold")));
}

static void call_on_turn(struct team_pace *p, bool late)
{
    struct call *c = CONTAINER_OF(p, struct call, pace);

    if (late) {
        call_error(c, 503, "overloaded", TEAM_PACE_BUSY);
    } else if (call_needs_upgrade(c)) {
        call_error(c, 503, "not_ready",
                   "The cluster is below feature level %d, where this version takes no changes or "
                   "queries. Start this version on every node, and run `quoratectl cluster "
                   "finalize` if the level is held.",
                   LEVEL_SERVED);
    } else {
        c->run(c);
    }
}

static void call_take_turn(struct call *c)
{
    const struct api_cfg *cfg = &c->api->cfg;

    c->pace.run = call_on_turn;
    c->pace.meter = c->within.n > 0 ? quota_meter_of(cfg->meters, c->within) : NULL;
    team_pace_run(&c->pace, cfg->finder->confirmer->loop, consensus_fsm(cfg->consensus));
}

static void call_barrier_done(struct barrier *b, int status)
{
    struct call *c = CONTAINER_OF(b, struct call, barrier);

    if (status != 0) {
        call_error(c, 503, "no_quorum", "There is no leader with a quorum%s",
                   slice_eq(c->method, SLICE("GET")) ? "; ?stale=true reads this node's copy."
                   : plan_has_changed(c)             ? ": only a part of the change was made."
                                                     : ": nothing was changed.");
        return;
    }
    call_take_turn(c);
}

static void call_on_raft_read(struct letter *l)
{
    struct call *c = CONTAINER_OF(l, struct call, letter);

    c->barrier = (struct barrier){.cb = call_barrier_done};
    consensus_barrier(c->api->cfg.consensus, &c->barrier);
}

static void call_on_raft(struct letter *l)
{
    call_take_turn(CONTAINER_OF(l, struct call, letter));
}

void call_to_raft(struct call *c, void (*run)(struct call *c), bool linearizable)
{
    c->run = run;
    linearizable = linearizable && !(slice_eq(c->method, SLICE("GET")) && call_flag(c, "stale"));
    c->letter.deliver = linearizable ? call_on_raft_read : call_on_raft;
    mailbox_send(c->api->cfg.raft_mailbox, &c->letter);
}

static void call_on_level(struct level_wait *w)
{
    struct call *c = CONTAINER_OF(w, struct call, level);

    c->run(c);
}

bool call_awaits_level(struct call *c, void (*again)(struct call *c))
{
    c->run = again;
    return level_wait(&c->level, c->api->cfg.gov, call_on_level);
}

static enum cmd_by call_by(const struct call *c, const struct cmd *cmd)
{
    if (c->role == TOKEN_SCIM) {
        return cmd->by == CMD_BY_SCIM_LOCKOUT ? CMD_BY_SCIM_LOCKOUT : CMD_BY_SCIM;
    }
    if (c->role == TOKEN_ADMIN || c->within.n > 0) {
        return CMD_BY_ADMIN;
    }
    return c->role == TOKEN_OPERATOR ? CMD_BY_OPERATOR : CMD_BY_SELF;
}

int call_submit(struct call *c, struct cmd *cmd, void (*done)(struct submit *s))
{
    struct consensus *k = c->api->cfg.consensus;

    ASSERT(!c->input.dry_run);
    if (fsm_level(consensus_fsm(k)) >= CMD_LEVEL_AUDIT) {
        cmd->who = c->who;
    }
    if (fsm_level(consensus_fsm(k)) >= QUOTA_LEVEL) {
        cmd->team = c->within;
    }
    cmd->address = c->address;
    cmd->by = call_by(c, cmd);
    c->submit = (struct submit){.needs_leader = true, .follows_hooks = true, .cb = done};
    return propose_try(k, &c->submit, cmd, PROPOSE_NUMBERED);
}

static void call_on_committed(struct submit *done)
{
    struct call *c = CONTAINER_OF(done, struct call, submit);

    if (done->result.status != 0) {
        call_result(c, &done->result);
    } else {
        c->run(c);
    }
}

void call_commit(struct call *c, struct cmd *cmd, void (*then)(struct call *c))
{
    c->run = then;
    if (call_submit(c, cmd, call_on_committed) != 0) {
        call_too_large(c);
    }
}

static void call_confirmed(struct broadcast *k)
{
    struct call *c = CONTAINER_OF(k, struct call, confirm);

    c->run(c);
}

void call_tell_unconfirmed(const struct call *c, struct jsonw *w)
{
    if (c->confirm.n_missing == 0) {
        return;
    }
    jsonw_karr(w, "unconfirmed");
    for (size_t i = 0; i < c->confirm.n_missing; i++) {
        jsonw_slice(w, c->confirm.missing[i]);
    }
    jsonw_arr_end(w);
}

/* Who has just been given a secret uses it next, at any node. */
static bool call_gives_key(const struct call *c)
{
    return c->key_text[0] != 0;
}

static void call_change_done(struct submit *s)
{
    struct call *c = CONTAINER_OF(s, struct call, submit);

    if (s->result.status != 0 && c->change.on_applied != NULL) {
        c->change.on_applied(c);
        return;
    }
    if (s->result.status != 0) {
        call_result(c, &s->result);
        return;
    }
    c->revision = s->result.revision;
    if (confirm_is_needed(consensus_fsm(c->api->cfg.consensus), c->change.ops, c->change.n_ops) ||
        call_gives_key(c) || c->change.on_applied != NULL) {
        confirm_begin(&c->confirm, c->api->cfg.finder->confirmer, c->revision, &c->arena,
                      call_confirmed);
        return;
    }
    c->run(c);
}

void call_too_large(struct call *c)
{
    call_error(c, 413, "request_too_large",
               "A single change is limited to 1 MiB; apply the resources in smaller files.");
}

static void call_submit_change(struct call *c)
{
    struct cmd cmd = {.type = CMD_RESOURCES};

    cmd.resources.ops = c->change.ops;
    cmd.resources.n = c->change.n_ops;
    if (call_submit(c, &cmd, call_change_done) != 0) {
        call_too_large(c);
    }
}

void call_change(struct call *c, void (*then)(struct call *c))
{
    struct fsm_result admitted = {.status = 0};

    if (!subtree_may_change(c) || misplaced_refuse_change(c)) {
        return;
    }
    resources_warn_omitted(c);
    admitted.status =
        team_quota_admit_change(plan_fsm(c), c->change.ops, c->change.n_ops, &admitted.err);
    if (admitted.status != 0) {
        call_result(c, &admitted);
        return;
    }
    c->run = then;
    plan_then(c, call_submit_change);
}

/* --- requests --- */

struct slice call_decode(struct call *c, struct slice s)
{
    return percent_decode(&c->arena, s);
}

struct slice call_param(struct call *c, const char *name)
{
    const struct slice value = input_param(c->input.query, slice_str(name));

    return slice_find(value, '%') < value.n ? call_decode(c, value) : value;
}

bool call_flag(const struct call *c, const char *name)
{
    return slice_eq(input_param(c->input.query, slice_str(name)), SLICE("true"));
}

uint64_t call_number(struct call *c, const char *name, uint64_t otherwise)
{
    uint64_t n;

    return scan_u64(call_param(c, name), INT64_MAX, &n) == 0 ? n : otherwise;
}

struct slice call_member(const struct call *c, const char *name)
{
    return input_member(&c->input, slice_str(name));
}

void call_ignore(struct call *c, const char *names)
{
    for (struct slice rest = slice_str(names), name; split_next_trimmed(&rest, ' ', &name);) {
        if (input_param(c->input.query, name).n + input_member(&c->input, name).n > 0) {
            input_ignore(&c->input, name);
        }
    }
}

void *call_state_new(struct call *c, const char *type, size_t size)
{
    ASSERT(c->state.deinit == NULL);
    c->state.type = type;
    c->state.data = arena_zalloc(&c->arena, size);
    return c->state.data;
}

void *call_state(const struct call *c, const char *type)
{
    ASSERT(strcmp(c->state.type, type) == 0);
    return c->state.data;
}

static void api_on_body(struct exchange *e, struct block *block, const char *p, size_t n)
{
    struct call *c = exchange_owner(e);

    (void)block;
    buf_add(&c->body, p, n);
}

void api_go_on(struct call *c)
{
    if (c->done || c->is_verifying || !c->is_whole) {
        return;
    }
    if (c->body.full) {
        const bool is_small = c->body.cap < 1u << 20;
        call_refuse(c, 413, "request_too_large",
                    "The request body is larger than the limit of %zu %s.",
                    c->body.cap >> (is_small ? 10 : 20), is_small ? "KiB" : "MiB");
        return;
    }
    if (exchange_request(c->exchange)->only_authenticates) {
        call_reply(c, 204);
    } else if (login_is_path(exchange_request(c->exchange)->path)) {
        login_route(c);
    } else {
        dispatch_call(c);
    }
}

static void api_on_request_end(struct exchange *e)
{
    struct call *c = exchange_owner(e);

    c->is_whole = true;
    api_go_on(c);
}

static void api_on_close(struct exchange *e, int status)
{
    struct call *c = exchange_owner(e);

    (void)status;
    c->exchange = NULL;
    atomic_store(&c->client_left, call_only_reads(c));
    if (c->inner != NULL) {
        subrequest_cancel(c->inner);
        c->done = true;
    }
    if (c->state.on_close != NULL) {
        c->state.on_close(c);
    }
    /* Else it is on its way through the raft loop, and freed when it comes back. */
    if (c->done || (!c->is_whole && !c->is_verifying)) {
        call_free(c);
    }
}

static void api_on_writable(struct exchange *e)
{
    struct call *c = exchange_owner(e);

    if (c->inner != NULL) {
        subrequest_resume(c->inner);
    } else if (c->state.on_writable != NULL) {
        c->state.on_writable(c);
    }
}

static void api_on_body_too_large(struct exchange *e)
{
    struct call *c = exchange_owner(e);

    c->is_whole = c->body.full = true;
    api_go_on(c);
}

static const struct exchange_ops api_exchange_ops = {.on_body = api_on_body,
                                                     .on_request_end = api_on_request_end,
                                                     .on_body_too_large = api_on_body_too_large,
                                                     .on_writable = api_on_writable,
                                                     .on_close = api_on_close};

static bool api_open_path(struct api *a, struct exchange *e, struct slice path)
{
    struct buf out;

    if (slice_eq(path, SLICE("/healthz"))) {
        exchange_reply(e, 200, "application/json", SLICE("{\"status\":\"ok\"}\n"), NULL);
        return true;
    }
    if (slice_eq(path, SLICE("/readyz"))) {
        bool ready;
        buf_init(&out, 1024);
        ready = a->cfg.is_ready(a->cfg.arg, exchange_request(e)->query, &out);
        exchange_reply(e, ready ? 200 : 503, "application/json", buf_slice(&out), NULL);
        buf_deinit(&out);
        return true;
    }
    if (!slice_eq(path, SLICE("/metrics"))) {
        return false;
    }
    buf_init(&out, 1u << 20);
    metrics_print(&out);
    exchange_reply(e, 200, "text/plain; version=0.0.4", buf_slice(&out), NULL);
    buf_deinit(&out);
    return true;
}

static struct call *call_new(struct api *a, struct exchange *e)
{
    struct arena arena;
    struct call *c;

    arena_init(&arena, NULL);
    c = arena_zalloc(&arena, sizeof *c);
    c->arena = arena;
    c->api = a;
    c->exchange = e;
    c->team = SLICE("");
    headers_init(&c->headers, &c->arena);
    c->address = arena_slice(&c->arena, exchange_request(e)->client_ip);
    c->address.n = c->address.n < CMD_ADDRESS_BYTES_MAX ? c->address.n : CMD_ADDRESS_BYTES_MAX;
    a->n_calls++;
    buf_init(&c->body, API_BODY_BYTES_MAX);
    buf_init(&c->out, API_ANSWER_BYTES_MAX);
    return c;
}

void api_on_metrics_request(struct exchange *e, void *arg)
{
    const struct exchange_request *q = exchange_request(e);
    struct call *c;

    if (slice_eq(q->path, SLICE("/metrics")) && slice_eq(q->method, SLICE("GET"))) {
        c = call_new(arg, e);
        c->role = TOKEN_ANALYST;
        c->method = SLICE("GET");
        c->path = SLICE("metrics");
        c->who = SLICE("");
        exchange_accept(e, &api_exchange_ops, c);
    } else if (!api_open_path(arg, e, q->path)) {
        exchange_reply(e, 404, "text/plain", SLICE("The metrics are at /metrics.\n"), NULL);
    }
}

/* The token of the configuration file cannot be revoked. Other tokens and sessions may still read,
 * so that the node can be diagnosed. */
static bool api_may_be_revoked(const struct api *a, const struct exchange_request *q,
                               enum auth_who who)
{
    const bool only_reads = who != AUTH_KEY && slice_eq(q->method, SLICE("GET"));

    return who != AUTH_ADMIN && !only_reads && !login_is_path(q->path) &&
           a->cfg.is_stale(a->cfg.arg);
}

static bool api_allows_address(const struct api *a, struct slice text)
{
    struct ip address;

    return a->cfg.allowed_ips.n == 0 ||
           (ip_parse_endpoint(text, &address) && ip_ranges_contain(&a->cfg.allowed_ips, &address));
}

/* A gateway can claim any address for its client, so its own must be listed too. */
static bool api_refuses_address(struct api *a, struct exchange *e)
{
    struct slice text = exchange_request(e)->client_ip;
    struct call *c;

    if (exchange_is_subrequest(e) && api_allows_address(a, text)) {
        text = slice_str(exchange_request(e)->peer_addr);
    }
    if (api_allows_address(a, text)) {
        return false;
    }
    c = call_new(a, e);
    exchange_defer_body(e);
    exchange_accept(e, &api_exchange_ops, c);
    call_refuse(c, 403, "ip_not_allowed", "The address %.*s is not in admin_allowed_ips of %s.%s",
                SLICE_FMT(text), a->cfg.node_name,
                exchange_is_subrequest(e) ? " It must list both the client and the gateway node."
                                          : "");
    return true;
}

static void api_refuse_nobody(const struct api *a, struct exchange *e)
{
    const struct exchange_request *q = exchange_request(e);
    struct headers h;

    if (auth_token(q).n > 0) {
        access_note_bad_token(a, SLICE(""), q->client_ip, "unauthorized");
    }
    headers_init(&h, exchange_arena(e));
    headers_add_str(&h, "www-authenticate", API_CHALLENGE);
    exchange_reply(
        e, 401, "application/json",
        SLICE("{\"error\":{\"code\":\"unauthorized\",\"message\":\"" AUTH_EXPECTED "\"}}\n"), &h);
}

void api_on_request(struct exchange *e, void *arg)
{
    static const char prefix[] = "/admin/v1/";
    const struct exchange_request *q = exchange_request(e);
    struct api *a = arg;
    uint8_t hash[SHA256_BYTES];
    enum auth_who who;
    struct call *c;

    if (api_refuses_address(a, e) || api_open_path(a, e, q->path) || ui_serve(e)) {
        return;
    }
    if (!slice_starts(q->path, SLICE(prefix))) {
        exchange_reply(e, 404, "application/json",
                       SLICE("{\"error\":{\"code\":\"not_found\",\"message\":\"The admin API is "
                             "under /admin/v1/.\"}}\n"),
                       NULL);
        return;
    }
    who = auth_bearer(a, q, hash);
    if (who == AUTH_NOBODY && !login_is_path(q->path)) {
        api_refuse_nobody(a, e);
        return;
    }
    if (api_may_be_revoked(a, q, who)) {
        exchange_reply(e, 503, "application/json",
                       SLICE("{\"error\":{\"code\":\"not_ready\",\"message\":\"This node may have "
                             "missed revocations. Retry on another node.\"}}\n"),
                       NULL);
        return;
    }
    c = call_new(a, e);
    c->who = who == AUTH_ADMIN ? SLICE("admin") : SLICE("");
    memcpy(c->credential.token_hash, hash, sizeof c->credential.token_hash);
    c->method = arena_slice(&c->arena, q->method);
    c->path = arena_slice(&c->arena,
                          slice_of(q->path.p + sizeof prefix - 1, q->path.n - (sizeof prefix - 1)));
    c->change.if_match = arena_slice(&c->arena, headers_get(&q->headers, "if-match"));
    c->is_verifying = !login_is_path(q->path) && who != AUTH_ADMIN;
    if (slice_starts(c->path, SLICE("datasets/")) && slice_ends(c->path, SLICE("/import"))) {
        c->body.cap = API_FILE_BYTES_MAX;
    } else if (slice_starts(c->path, SLICE(SCIM_PATH))) {
        c->body.cap = SCIM_BODY_BYTES_MAX;
        c->content_type = "application/scim+json";
    } else if (login_is_path(q->path)) {
        c->body.cap = EXCHANGE_PUBLIC_BODY_BYTES;
    }
    exchange_accept(e, &api_exchange_ops, c);
    if (c->is_verifying) {
        exchange_defer_body(e);
    } else if (who == AUTH_ADMIN) {
        exchange_set_authenticated(e, c->body.cap);
    }
    if (c->is_verifying && who == AUTH_NAMED) {
        auth_verify(c);
    } else if (c->is_verifying && who == AUTH_KEY) {
        auth_verify_key(c, auth_token(q));
    } else if (c->is_verifying) {
        login_verify(c, auth_token(q));
    }
}

/* --- life --- */

int api_new(const struct api_cfg *cfg, struct api **ret, struct errmsg *err)
{
    struct api *a = mem_zalloc(sizeof *a);
    int rv = api_read_token(cfg->token_file, a->token_hash, err);

    ASSERT(cfg->token_file != NULL || cfg->is_gateway);
    if (rv != 0) {
        mem_free(a);
        return rv;
    }
    a->cfg = *cfg;
    list_init(&a->probes);
    list_init(&a->plans);
    a->mailbox = mailbox_new(cfg->loop);
    usage_cache_init(&a->usage, cfg->loop);
    *ret = a;
    return 0;
}

const uint8_t *api_token_hash(const struct api *a)
{
    return a->token_hash;
}

void api_close(struct api *a, void (*done)(void *arg), void *arg)
{
    if (a->n_calls == 0) {
        mailbox_close(a->mailbox);
        usage_cache_deinit(&a->usage);
        mem_free(a);
        done(arg);
        return;
    }
    a->closing = true;
    a->close_cb = done;
    a->close_arg = arg;
}
