/* Which requests can be cached, and their keys. */
#include "base/crypto.h"
#include "node/policy/cache/key.h"
#include "node/policy/filters/cache_i.h"
#include "node/policy/filters/compat.h"
#include "node/policy/filters/guardrails.h"

static void cache_key_scope(const struct req *r, const struct spec_cache *spec, struct buf *b)
{
    const struct view_team *team = view_team_find(r->view, r->caller.key);
    struct slice user = req_bound_user(r);

    cache_key_part(b, r->caller.key->spec.team);
    switch (spec->scope) {
    case SPEC_SCOPE_ORG:
        if (team != NULL && team->org.n > 0) {
            b->n = 0;
            cache_key_part(b, SLICE("org"));
            cache_key_part(b, team->org);
            return;
        }
        break;
    case SPEC_SCOPE_TEAM:
        if (r->caller.key->spec.team.n > 0) {
            return;
        }
        break;
    case SPEC_SCOPE_USER: /* Only a bound user is trusted; anyone can send a header. */
        if (user.n > 0) {
            cache_key_part(b, SLICE("user"));
            cache_key_part(b, user);
            return;
        }
        cache_key_part(b, SLICE("said")); /* A header still separates the users of one key. */
        cache_key_part(b, r->caller.attribution.user);
        break;
    case SPEC_SCOPE_KEY:
        break;
    }
    cache_key_part(b, SLICE("key")); /* Fall back to the narrowest scope. */
    cache_key_part(b, r->caller.key->id);
}

/* Hashes the set of targets. Their order can be random and some may be cooling down, so neither
 * counts. */
static uint64_t cache_key_plan(const struct route_plan *p)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < p->n_all; i++) {
        sum += slice_hash(p->candidates[i].model, slice_hash(p->candidates[i].provider->name, 1));
    }
    return sum;
}

/* A provider order that the client has set does count, and it has been removed from the body. */
static void cache_key_order(const struct compat_options *h, struct buf *b)
{
    const struct compat_names *lists[] = {&h->order, &h->targets};

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        for (size_t k = 0; k < lists[i]->n; k++) {
            cache_key_part(b, lists[i]->v[k]);
        }
    }
    if (h->sort != COMPAT_UNSORTED) {
        buf_add_u8(b, (uint8_t)h->sort);
    }
}

bool cache_request_key(struct attempt *a, struct slice body, struct slice extra,
                       uint8_t key[CACHE_KEY_BYTES])
{
    struct call *call = a->call;
    struct req *r = a->req;
    const struct view_route *route = call->plan.route;
    const struct exchange_request *q = exchange_request(r->exchange);
    const struct compat_options *compat = compat_filter_options(r);
    struct headers h;
    struct buf b;
    bool fit;

    if (body.n > CACHE_BODY_BYTES) {
        return false;
    }
    buf_init(&b, 4 * CACHE_BODY_BYTES);
    cache_key_scope(r, &route->spec.cache, &b);
    buf_add_u64le(&b, route->revision);
    buf_add_u64le(&b, cache_key_plan(&call->plan));
    guardrails_filter_cache_key(r, &b);
    buf_add_u64le(&b, rng_below(&r->worker->rng, (uint64_t)route->spec.cache.variants));
    buf_add_u64le(&b, (uint64_t)r->caller.key->spec.max_output_tokens);
    buf_add_u8(&b, (uint8_t)r->dialect);
    buf_add_u8(&b, call->facts->stream);
    cache_key_part(&b, slice_str(call->facts->model));
    cache_key_part(&b, q->path);
    headers_init(&h, &a->arena);
    provider_by_dialect(r->dialect)->headers(&h, SLICE(""), &q->headers, call->facts->stream);
    cache_key_headers(&b, &h);
    fit = cache_key_body(&b, body) && !b.full;
    cache_key_part(&b, extra);
    if (compat != NULL) {
        cache_key_order(compat, &b);
    }
    crypto_sha256(buf_slice(&b), key);
    buf_deinit(&b);
    return fit;
}

bool cache_request_is_cacheable(const struct call *call)
{
    const struct chat_facts *f = call->facts;

    return !call_is_passthrough(call) && !call->include_cost && call->api->encode_stream == NULL &&
           !f->refers && !f->state && !f->hosted_tools && !f->media &&
           !chat_tools_hosted(call->scan, &call->req->body.data);
}
