/* What an attempt tells of its provider (node/gov/health/health.h). The built-in one tells nothing:
 * its callers decide how it answers. A request that the provider refuses for its own sake says
 * nothing either. */
#include "base/log.h"
#include "node/pipeline/request/attempt.h"

static struct health_record *attempt_record(struct attempt *a)
{
    struct health *h = gov_health(a->worker->gov);
    struct candidate *c = &a->candidate;

    if (c->provider->spec.dialect == SPEC_DIALECT_SIM) {
        return NULL;
    }
    if (c->health == NULL) {
        c->health = health_find(h, c->provider->name, c->model,
                                c->route != NULL || a->price != NULL || health_has_room(h));
    }
    return c->health;
}

static void attempt_told(struct attempt *a)
{
    a->told = true;
    a->candidate.token = 0;
    if (health_take_news(a->candidate.health)) {
        gov_health_news(a->worker->gov);
    }
}

void attempt_was_good(struct attempt *a)
{
    struct health_record *r = a->told ? NULL : attempt_record(a);

    if (r != NULL) {
        a->row = health_good(gov_health(a->worker->gov), r, a->candidate.way, a->candidate.token,
                             loop_now_us(a->worker->loop));
        attempt_told(a);
    }
}

void attempt_was_bad(struct attempt *a)
{
    struct health_record *r = attempt_record(a);

    if (r != NULL) {
        if (a->told) {
            health_cut(r, a->row);
        }
        health_bad(r, a->candidate.token, loop_now_us(a->worker->loop));
        attempt_told(a);
    }
}

void attempt_judge(struct attempt *a)
{
    int64_t s = provider_retry_after_s(&a->up_headers, loop_wall_ms(a->worker->loop));
    struct health_record *r;

    if (a->own_key && a->status > 0 && a->status < 500) {
        return; /* That is of the client's account. */
    }
    switch (a->verdict) {
    case PROVIDER_OK:
    case PROVIDER_CLIENT_ERROR:
    case PROVIDER_TOO_LONG:
    case PROVIDER_FILTERED:
    case PROVIDER_NO_MODEL:  /* Clients make up names. */
    case PROVIDER_FORBIDDEN: /* Says nothing of other requests. */
        return;
    case PROVIDER_AUTH:
        break;
    case PROVIDER_RATE_LIMITED:
        r = s > 0 ? attempt_record(a) : NULL;
        if (r != NULL) {
            health_cool(r, a->candidate.token, (uint64_t)s * 1000, loop_now_us(a->worker->loop));
            attempt_told(a);
            return;
        }
        break;
    case PROVIDER_QUOTA:
    case PROVIDER_OVERLOADED:
    case PROVIDER_FAILED:
    case PROVIDER_BAD:
        break;
    }
    attempt_was_bad(a);
}

void attempt_opened(struct attempt *a)
{
    struct health_record *r = a->candidate.route != NULL ? attempt_record(a) : a->candidate.health;

    a->opened = r != NULL;
    if (r != NULL) {
        atomic_fetch_add_explicit(&r->open, 1, memory_order_relaxed);
    }
}

void attempt_was_first(struct attempt *a)
{
    uint64_t now_us = loop_now_us(a->worker->loop);

    a->first_us = now_us;
    if (a->opened && now_us > a->sent_us) {
        health_quick(a->candidate.health, now_us - a->sent_us, 0, 0, now_us);
    }
}

/* An answer in one piece took as long as its tokens, and before them as a stream's first words. */
void attempt_was_whole(struct attempt *a)
{
    uint64_t tokens = chat_answer_usage(a->answer)->output_tokens;
    uint64_t now_us = loop_now_us(a->worker->loop), us, flow_us;
    struct health_record *r = a->candidate.health;

    if (!a->opened || tokens == 0) {
        return;
    }
    if (a->first_us > 0) {
        health_quick(r, 0, now_us - a->first_us, tokens, now_us);
        return;
    }
    us = now_us > a->sent_us ? now_us - a->sent_us : 1;
    flow_us = tokens * atomic_load_explicit(&r->token_us, memory_order_relaxed);
    health_quick(r, flow_us < us / 2 ? us - flow_us : us / 2, 0, 0, now_us);
}

void attempt_unsent(struct attempt *a)
{
    struct candidate *c = &a->candidate;

    if (a->opened) {
        atomic_fetch_sub_explicit(&c->health->open, 1, memory_order_relaxed);
    }
    if ((c->way == HEALTH_PROBE || c->way == HEALTH_COOLING) && !a->told && !a->out) {
        health_unclaim(c->health, c->way, c->token);
    }
}

void attempt_unpriced(struct attempt *a)
{
    struct health_record *r = attempt_record(a);

    if (r != NULL && !atomic_exchange_explicit(&r->unpriced, true, memory_order_relaxed)) {
        LOG_WARN(
            "a model without a price is used: its cost counts as 0 in usage and in budgets that "
            "refuse nothing; give it a `model` resource",
            LOG_SLICE("provider", a->candidate.provider->name),
            LOG_SLICE("model", a->candidate.model));
    }
}
