#include "node/pipeline/call/hint.h"

#include "base/body/bulk.h"
#include "base/check.h"
#include "node/gov/health/health.h"

uint32_t hint_caller(const struct req *r)
{
    return (uint32_t)slice_hash(r->caller.key->id, 0);
}

bool call_may_have_hint(const struct call *call, enum hint_kind kind)
{
    const struct req *r = call->req;
    const struct hints *h = gov_health(r->worker->gov)->hints;
    const uint64_t now_ms = loop_now_ms(r->worker->loop);

    return hints_exist(h, kind, now_ms) && hints_exist_for(h, kind, hint_caller(r), now_ms);
}

/* --- ids --- */

/* Each part follows its length, so that no two lists of parts give the same bytes. */
static void hint_add_part(struct bulk_hash *g, struct slice part)
{
    const uint64_t n = part.n;

    crypto_bulk_hash_add(g, slice_of((const char *)&n, sizeof n));
    crypto_bulk_hash_add(g, part);
}

static struct hint_id hint_id_end(const struct req *r, struct bulk_hash *g)
{
    struct hint_id id = {.caller = hint_caller(r)};

    static_assert(sizeof id.hash == BULK_HASH_BYTES, "the digest is the id");
    crypto_bulk_hash_end(g, (uint8_t *)&id.hash);
    crypto_bulk_hash_free(g);
    return id;
}

struct hint_id call_request_id(struct call *call, struct slice context)
{
    const struct req *r = call->req;
    uint8_t key[BODY_DIGEST_KEY_BYTES];
    struct bulk_hash *g;

    view_mark_key(r->view, r->caller.key, key);
    g = body_hash_new(key);
    hint_add_part(g, SLICE("request"));
    hint_add_part(g, context);
    for (const struct chunk *c = r->body.data.first; c != NULL; c = c->next) {
        crypto_bulk_hash_add(g, slice_of(c->p, c->n));
    }
    return hint_id_end(r, g);
}

struct hint_id call_conversation_id(struct call *call)
{
    const struct req *r = call->req;
    uint8_t key[BODY_DIGEST_KEY_BYTES];
    struct conversation c = {0};
    struct bulk_hash *g;

    view_mark_key(r->view, r->caller.key, key);
    if (call_has_prompt(call)) {
        conversation_read(&(struct conversation_request){.dialect = r->dialect,
                                                         .body = req_body(r),
                                                         .key = key,
                                                         .owner = r->caller.key->id,
                                                         .steps_max = CONVERSATION_STEPS_MAX},
                          &c);
    }
    g = body_hash_new(key);
    hint_add_part(g, SLICE("conversation"));
    hint_add_part(g, r->caller.key->id);
    hint_add_part(g, r->caller.attribution.user);
    hint_add_part(g, r->caller.attribution.session);
    hint_add_part(g, slice_of((const char *)&c.first_turn, sizeof c.first_turn));
    return hint_id_end(r, g);
}

/* --- the table --- */

static uint64_t hint_put(struct req_worker *w, const struct hint *hint)
{
    const struct hints_change change =
        hints_put(gov_health(w->gov)->hints, hint, loop_now_ms(w->loop));

    if (change.must_send) {
        gov_health_news(w->gov);
    }
    return change.old_value;
}

void hint_set(struct req_worker *w, enum hint_kind kind, struct hint_id id, uint64_t value,
              uint64_t ttl_ms)
{
    ASSERT(value != 0);
    (void)hint_put(w, &(struct hint){kind, id, value, ttl_ms});
}

uint64_t hint_get(struct req_worker *w, enum hint_kind kind, struct hint_id id)
{
    return hints_get(gov_health(w->gov)->hints, kind, id, loop_now_ms(w->loop));
}

uint64_t hint_take(struct req_worker *w, enum hint_kind kind, struct hint_id id)
{
    return hint_put(w, &(struct hint){.kind = kind, .id = id});
}
