/* Keeps the response to an unstreamed call whose client has left, since it is paid for anyway. */
#include "node/filters/cache_i.h"
#include "node/filters/rejoin_i.h"
#include "node/llm/translate/embed.h"
#include "node/pipeline/attempt/money/closing.h"
#include "node/pipeline/call/hint.h"
#include "node/pipeline/request/body_memory.h"

/* Kept responses must not take the memory that the team's requests need. */
#define KEEP_QUOTA_PARTS 4

struct hint_id rejoin_request_id(struct call *call)
{
    const struct slice key =
        headers_get(&exchange_request(call->req->exchange)->headers, "idempotency-key");
    struct hint_id id = call_request_id(call);

    if (key.n > 0) { /* Another key is another operation, even with the same body. */
        id.hash = crypto_sip_id((const uint8_t *)&id.hash, (const uint64_t[2]){}, key);
    }
    return id;
}

uint64_t rejoin_target(const struct candidate *c)
{
    return unread_target(
        slice_hash(route_variant_of(c), slice_hash(c->model, slice_hash(c->provider->name, 0))));
}

const char *rejoin_form(struct attempt *a)
{
    return arena_printf(&a->arena, "%d %d", (int)a->dialect, a->translation.translator != NULL);
}

struct unread_owner rejoin_owner(const struct req *r)
{
    const struct slice team = r->caller.key->spec.team;
    struct body_quotas quotas;

    body_quotas_of(r, &quotas);
    return (struct unread_owner){
        .team = team,
        .erasure = r->worker->flights.last_erasure(r->worker, team),
        .meter = quotas.meter,
        .bytes_max = MIN(quotas.body_memory, r->worker->bodies->bytes_max / 2) / KEEP_QUOTA_PARTS};
}

struct keeping {
    struct attempt *attempt;
    struct unread *unread; /* NULL once it has ended. */
    const char *request_id, *form;
    bool has_head;
};

static void keep_finish(struct keeping *k, bool is_complete)
{
    if (k->unread != NULL) {
        unread_end(&k->attempt->worker->flights, k->unread, is_complete);
        k->unread = NULL;
    }
}

static void keep_add(struct keeping *k, struct slice bytes)
{
    if (k->unread != NULL && !unread_add(&k->attempt->worker->flights, k->unread, bytes)) {
        keep_finish(k, false);
    }
}

/* Only headers that a client may see are kept. Those of rate limits would be out of date. */
static void keep_add_head(struct keeping *k)
{
    struct attempt *a = k->attempt;
    SCOPED(buf_deinit) struct buf head = {.cap = UNREAD_BYTES_MAX};
    struct headers h;

    headers_init(&h, &a->arena);
    provider_response_headers(&a->upstream.headers, a->credential.secret, &h);
    buf_printf(&head, "%s\n%s\n%s\n%d\n", k->request_id,
               a->credential.current != NULL ? a->credential.current->account : "", k->form,
               a->upstream.status);
    for (const struct header *it = h.v; it < h.v + h.n; it++) {
        const struct slice name =
            slice_ends(it->name, SLICE("-upstream-request-id")) ? SLICE("x-request-id") : it->name;

        buf_printf(&head, "%.*s:%.*s\n", SLICE_FMT(name), SLICE_FMT(it->value));
    }
    buf_add_u8(&head, '\n');
    k->has_head = true;
    keep_add(k, buf_slice(&head));
}

static void keep_on_upstream(void *state, const char *p, size_t n)
{
    struct keeping *k = state;

    if (!k->has_head) {
        keep_add_head(k);
    }
    keep_add(k, slice_of(p, n));
}

/* A response that our own limit has cut off is worth less than another call. */
static void keep_on_complete(void *state)
{
    struct keeping *k = state;
    const struct attempt *a = k->attempt;
    const struct chat_usage *u = chat_answer_usage(a->relay.parser);

    keep_finish(k, k->has_head && !verdict_is_failure(&a->upstream.verdict) &&
                       chat_answer_error(a->relay.parser).n == 0 &&
                       !clamp_has_cut(&a->admission, u->known ? u->output_tokens : UINT64_MAX));
}

static bool keep_on_client_gone(void *state)
{
    struct keeping *k = state;

    if (k->attempt->relay.discards) { /* The route's timeout has ended the call. */
        keep_finish(k, false);
    }
    return k->unread != NULL && unread_is_claimed(&k->attempt->worker->flights, k->unread);
}

static void keep_end(void *state)
{
    keep_finish(state, false);
}

static const struct response_filter keep_filter = {.on_upstream = keep_on_upstream,
                                                   .on_complete = keep_on_complete,
                                                   .on_client_gone = keep_on_client_gone,
                                                   .end = keep_end};

/* Whether one call of a model makes the response. A job would be booked a second time. */
static bool keep_is_one_response(const struct attempt *a)
{
    const struct call_api *api = a->api;

    if (api->output == CALL_OUTPUT_OTHER) {
        return api->operation != NULL && !api->account_level && api->send == NULL;
    }
    if (api->output == CALL_OUTPUT_EMBEDDINGS) {
        return !embed_needs_batches(a->translation.translator);
    }
    return !a->call->facts->background;
}

void rejoin_keep(struct attempt *a)
{
    struct req *r = a->req;
    struct unread_owner owner;
    struct unread *unread;
    struct keeping *k;

    if (a->stream || a->sm.state == ATTEMPT_RELAYING || a->relay.offloaded ||
        a->reservation.open == NULL || attempt_is_free(a) || upstream_has_error(&a->upstream) ||
        a->worker->flights.unread == NULL || !keep_is_one_response(a) || closing_is_better(a) ||
        call_is_internal(a->call) || !cache_request_may_store(r)) {
        return;
    }
    owner = rejoin_owner(r);
    unread =
        unread_begin(&a->worker->flights,
                     (struct unread_key){rejoin_request_id(a->call), rejoin_target(&a->candidate)},
                     &owner, a->upstream.sent_us);
    if (unread == NULL) {
        record_why(r->record, "There is too little memory to keep its response for a retry.");
        return;
    }
    k = response_filter_add(a, &keep_filter, sizeof *k);
    *k = (struct keeping){a, unread, arena_strdup(&a->arena, slice_str(r->id)), rejoin_form(a),
                          false};
    for (const struct chunk *c = a->relay.hold.first; c != NULL; c = c->next) {
        keep_on_upstream(k, c->p, c->n);
    }
}
