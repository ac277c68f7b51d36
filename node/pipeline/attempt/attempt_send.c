/* Sending: the request's bytes with the few splices, to a provider by fetch or to the built-in sim.
 */
#include <string.h>

#include "base/check.h"
#include "base/metrics.h"
#include "node/pipeline/request/attempt.h"

static void attempt_fetch_head(struct fetch *f, int status, const struct headers *h)
{
    attempt_on_head(fetch_owner(f), status, h);
}
static void attempt_fetch_body(struct fetch *f, struct block *block, const char *p, size_t n)
{
    attempt_on_body(fetch_owner(f), block, p, n);
}
static void attempt_fetch_end(struct fetch *f)
{
    struct attempt *a = fetch_owner(f);

    a->fetch = NULL;
    attempt_on_end(a);
}
static void attempt_fetch_fail(struct fetch *f, const struct fetch_failure *why)
{
    struct attempt *a = fetch_owner(f);

    a->fetch = NULL;
    attempt_on_fail(a, why);
}

static void attempt_fetch_sent(struct fetch *f)
{
    struct attempt *a = fetch_owner(f);

    a->out = true;
    a->sent_us = loop_now_us(a->worker->loop) - a->late_us;
    permit_hold_sent(&a->permits);
}

const struct fetch_ops attempt_fetch_ops = {
    .on_sent = attempt_fetch_sent,
    .on_head = attempt_fetch_head,
    .on_body = attempt_fetch_body,
    .on_end = attempt_fetch_end,
    .on_fail = attempt_fetch_fail,
};

/* --- sim --- */

static void attempt_sim_step(struct timer *t)
{
    struct attempt *a = CONTAINER_OF(t, struct attempt, sim_timer);
    const struct fetch_failure cut = {.status = Q_ERESET,
                                      .stage = FETCH_STREAMING,
                                      .maybe_processed = true,
                                      .why = "the stream was cut"};
    enum sim_step step;
    struct block *block;
    struct buf piece;

    if (a->status == 0) {
        struct headers h;
        headers_init(&h, &a->arena);
        headers_add_str(&h, "content-type", sim_content_type(a->sim));
        attempt_on_head(a, sim_status(a->sim), &h);
    }
    if (a->paused) {
        return; /* attempt_writable() starts the timer again. */
    }
    buf_init(&piece, UPSTREAM_JSON_BYTES_MAX);
    step = sim_next(a->sim, &piece);
    if (step == SIM_MORE) { /* Before on_body: that may end the attempt and stop the timer. */
        timer_start(&a->sim_timer, sim_delay_ms(a->sim));
    }
    block = block_new(piece.n > 0 ? piece.n : 1);
    memcpy(block->data, piece.p != NULL ? piece.p : "", piece.n);
    if (piece.n > 0) {
        bool alive = true;
        a->sim_alive = &alive;
        attempt_on_body(a, block, block->data, piece.n);
        if (alive) {
            a->sim_alive = NULL;
        } else {
            step = SIM_MORE; /* The attempt is over. */
        }
    }
    block_unref(block);
    buf_deinit(&piece);
    if (step == SIM_END) {
        attempt_on_end(a);
    } else if (step == SIM_CUT) {
        attempt_on_fail(a, &cut);
    }
}

static void attempt_send_sim(struct attempt *a)
{
    struct req *r = a->req;
    struct slice metadata = req_own_header(r, "x-quorate-metadata");

    a->sim =
        sim_new(a->dialect, attempt_flat(a), a->candidate.model, metadata,
                attempt_is_bounded(a) ? a->output_bound : -1, loop_wall_ms(a->worker->loop) / 1000);
    timer_init(&a->sim_timer, a->worker->loop, attempt_sim_step);
    timer_start(&a->sim_timer, sim_delay_ms(a->sim));
    a->sent_us = loop_now_us(a->worker->loop);
    permit_hold_sent(&a->permits);
}

/* --- providers --- */

static void attempt_rewrite_bound(const struct attempt *a, int64_t bound, struct chat_change *c)
{
    struct slice field = a->candidate.provider->spec.max_tokens_field;

    c->max_output = bound;
    c->max_output_field = a->provider->max_output_field;
    if (a->dialect == DIALECT_RESPONSES) {
        return; /* There is one field alone. */
    }
    c->max_output_field_only = field.n > 0;
    if (a->facts->predicts || a->req->legacy) {
        c->max_output_field = "max_tokens";
    }
    if (field.n > 0) {
        c->max_output_field =
            slice_eq(field, SLICE("max_tokens")) ? "max_tokens" : "max_completion_tokens";
    }
}

static void attempt_rewrite(struct attempt *a, struct chunkq *out)
{
    const struct vendor *v = a->candidate.provider->vendor;
    struct chat_change c = {.max_output = -1};

    if (a->facts->named || !slice_eq(slice_str(a->facts->model), a->candidate.model)) {
        c.model = a->candidate.model;
    }
    c.include_usage =
        a->dialect == DIALECT_OPENAI && a->stream && a->candidate.provider->spec.stream_usage;
    if (attempt_is_bounded(a)) {
        attempt_rewrite_bound(a, a->output_bound, &c);
    } else if (a->candidate.provider->spec.max_tokens_field.n > 0) { /* In the field it knows. */
        attempt_rewrite_bound(a, a->facts->max_output, &c);
    }
    if (v != NULL) {
        c.drop_store = vendor_refuses(v, SLICE("store"));
        c.drop_stream_options = vendor_refuses(v, SLICE("stream_options"));
        c.seed_field = v->seed_field;
    }
    attempt_form_change(a, &c);
    chat_rewrite(a->scan, &c, a->body, out);
}

/* Some places want another @body, too. */
static struct slice attempt_target(struct attempt *a, struct chunkq *body)
{
    bool crosses = a->embeds && a->translate != NULL;
    const char *path = a->req->counts   ? a->provider->count_path
                       : crosses        ? a->provider->embed_path
                       : a->req->legacy ? "/completions"
                       : a->req->plain != NULL
                           ? arena_join(&a->arena, SLICE("/"), slice_str(a->req->plain))
                           : a->provider->chat_path;

    if (a->req->native.n > 0) {
        return attempt_native_target(a);
    }
    if (a->candidate.provider->form != VIEW_FORM_OWN) {
        attempt_form_body(a, body);
        return attempt_form_target(a, slice_str(path));
    }
    if (a->provider->target != NULL) {
        return slice_str(a->provider->target(&a->arena, slice_str(a->candidate.provider->url.path),
                                             a->candidate.model, a->stream,
                                             a->req->counts || crosses ? path : a->req->plain));
    }
    return slice_str(
        arena_join(&a->arena, slice_str(a->candidate.provider->url.path), slice_str(path)));
}

struct slice attempt_credential(const struct attempt *a)
{
    return a->own_key ? a->req->vendor_key : a->secret;
}

static void attempt_provider_headers(struct attempt *a, struct headers *h, struct slice target,
                                     const struct chunkq *body)
{
    const struct view_provider *p = a->candidate.provider;
    bool plain =
        a->own_key ? view_key_is_plain(p) : a->pass != NULL && view_pass_is_plain(p, a->pass);

    headers_init(h, &a->arena);
    a->provider->headers(h, plain ? attempt_credential(a) : SLICE(""),
                         &exchange_request(a->req->exchange)->headers, a->stream);
    if (a->passes) {
        attempt_media_headers(a, h);
    }
    /* More of them belong to our account there. */
    for (size_t i = 0; i < p->spec.n_headers && !a->own_key; i++) {
        headers_add(h, p->spec.headers[i].key, p->spec.headers[i].value);
    }
    attempt_form_headers(a, h);
    if (a->own_key && !plain) {
        view_key_show(p, attempt_credential(a), h);
    } else if (a->pass != NULL && !plain) { /* Last: what stands there may be signed. */
        view_pass_show(p, a->pass, &a->grant, loop_wall_ms(a->worker->loop), target, body, h);
    }
}

void attempt_send_now(struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;
    struct fetch_request q = {.method = SLICE("POST")};
    struct headers headers;
    struct chunkq body;

    if (a->provider == NULL) {
        attempt_send_sim(a);
        return;
    }
    chunkq_init(&body);
    if (a->passes) {
        attempt_media_body(a, &body);
    } else if (a->req->plain != NULL && a->dialect == DIALECT_GEMINI && a->translate == NULL) {
        attempt_plain_body(a, &body);
    } else {
        attempt_rewrite(a, &body);
    }
    q.target = attempt_target(a, &body);
    attempt_provider_headers(a, &headers, q.target, &body);
    /* The client's own deadline is the request's. */
    q.timeouts = route_timeouts(&a->req->plan, &a->candidate);
    q.origin = (struct origin){.https = p->url.https,
                               .host = p->url.host,
                               .port = p->url.port,
                               .tls = p->tls,
                               .allow_private = p->spec.allow_private};
    if (a->req->files != NULL) {
        q.method = exchange_request(a->req->exchange)->method;
    }
    q.headers = &headers;
    q.body = &body;
    if (a->req->turn != NULL) {
        realtime_send(a, &q, &headers);
    } else {
        a->fetch = fetch_start(a->worker->upstream, &q, &attempt_fetch_ops, a);
    }
    chunkq_deinit(&body);
}

enum step_next attempt_send(struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;

    metric_inc(METRIC_upstream_attempts_total);
    if (p->trouble != NULL) {
        attempt_upstream_error(a, 502, p->trouble_code, "%s", p->trouble);
        a->req->last.elsewhere = true;
        a->req->last.useless = true;
        return STEP_REFUSED;
    }
    if (a->pass != NULL && !attempt_pass_open(a)) {
        return STEP_REFUSED;
    }
    a->answer = a->worker->answers[a->dialect];
    a->worker->answers[a->dialect] = NULL;
    if (a->answer == NULL) {
        a->answer = chat_answer_new(a->dialect);
    }
    chat_answer_begin(a->answer, a->stream, a->hide_usage, a->facts->n);
    if (p->biller != NULL && p->biller->cost_member != NULL) {
        answer_cost_told(a->answer, p->biller->cost_member, p->biller->cost_decimals);
    }
    for (const struct attempt_step *s = attempt_steps; s->name != NULL; s++) {
        if (s->answer != NULL) {
            s->answer(a);
        }
    }
    sm_move(&a->sm, ATTEMPT_SENDING);
    attempt_opened(a);
    if (p->spec.drill.until_ms == 0 || !attempt_drill(a)) {
        attempt_send_now(a);
    }
    return STEP_WAIT;
}
