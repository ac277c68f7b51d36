#include "node/llm/translate/fit/cache_history.h"

#include "node/llm/profile/caching.h"

#define HISTORY_WAYS      8   /* The slots that a client may occupy. */
#define HISTORY_HALF_LIFE 128 /* In first turns. */

static struct cache_client *history_client(struct cache_history *h, const struct cache_request *q)
{
    struct cache_client *oldest = &h->clients[q->client % CACHE_HISTORY_CLIENTS];

    for (unsigned i = 0; i < HISTORY_WAYS; i++) {
        struct cache_client *c =
            &h->clients[(q->client % CACHE_HISTORY_CLIENTS + i) % CACHE_HISTORY_CLIENTS];
        if (c->id == q->client) {
            c->used_ms = q->now_ms;
            return c;
        }
        oldest = c->used_ms < oldest->used_ms ? c : oldest;
    }
    *oldest = (struct cache_client){.id = q->client, .used_ms = q->now_ms};
    return oldest;
}

/* Returns how many bytes of writes one byte that is read pays for. */
static uint64_t history_odds(const struct cache_request *q)
{
    return q->ttl_s > CACHING_SHORT_TTL_S ? 1 : 3;
}

bool cache_history_continues(struct cache_history *h, const struct cache_request *q,
                             const struct cache_shape *s)
{
    /* A request with tools usually comes back with their results, so it starts with credit. */
    const uint64_t credit = s->tools_bytes > 0 ? s->opening_bytes : 0;
    struct cache_client *c = history_client(h, q);

    if (s->turn != CACHE_TURN_FIRST) {
        /* The second turn may have gone to another node, and the first evidence counts most. */
        if (s->turn == CACHE_TURN_SECOND || c->continued_bytes == 0) {
            c->continued_bytes += s->opening_bytes;
        }
        return true;
    }
    if (++c->n_opened % HISTORY_HALF_LIFE == 0) {
        c->opened_bytes /= 2;
        c->continued_bytes /= 2;
    }
    c->opened_bytes += s->opening_bytes;
    /* Prompts with an example look like second turns, and must not build up a large reserve. */
    if (c->continued_bytes > c->opened_bytes) {
        c->continued_bytes = c->opened_bytes;
    }
    return (c->continued_bytes + credit) * (history_odds(q) + 1) > c->opened_bytes;
}

void cache_history_on_usage(struct cache_history *h, const struct cache_request *q,
                            uint64_t read_tokens, uint64_t write_tokens)
{
    struct cache_client *c = history_client(h, q);

    if (read_tokens > 0 && read_tokens * history_odds(q) >= write_tokens) {
        c->n_unread = 0;
    } else if (write_tokens > 0 && c->n_unread < CACHE_UNREAD_MAX) {
        c->unread_since_ms = c->n_unread++ == 0 ? q->now_ms : c->unread_since_ms;
    }
}

/* Many conversations may start at once, so a write counts as unread only when it has expired. */
bool cache_history_is_wasteful(struct cache_history *h, const struct cache_request *q)
{
    const struct cache_client *c = history_client(h, q);

    return c->n_unread == CACHE_UNREAD_MAX && q->now_ms > c->unread_since_ms + q->ttl_s * 1000ull;
}

/* Notes @prompt, and returns whether it was also noted within the lifetime of a mark. */
static bool history_repeats(struct cache_history *h, const struct cache_request *q, uint64_t prompt)
{
    struct cache_prompt *p = &h->prompts[prompt % CACHE_HISTORY_PROMPTS];
    const bool repeats = p->id == prompt && q->now_ms < p->until_ms;

    *p = (struct cache_prompt){prompt, q->now_ms + q->ttl_s * 1000ull};
    return repeats;
}

unsigned cache_history_limit(struct cache_history *h, const struct cache_request *q,
                             const struct cache_prefixes *p, unsigned marks)
{
    uint64_t read_bytes = 0;
    unsigned kept = 0;

    for (const struct cache_prefix *it = p->of; it < p->of + p->n; it++) {
        if (history_repeats(h, q, it->id)) {
            kept |= it->mark;
            read_bytes = it->bytes;
        }
    }
    if (kept == 0 || read_bytes * (history_odds(q) + 1) < p->of[p->n - 1].bytes) {
        return kept;
    }
    history_client(h, q)->n_unread = 0;
    return marks;
}

bool cache_history_has_examples(struct cache_history *h, const struct cache_request *q,
                                const struct cache_examples *e)
{
    const bool is_retry = history_repeats(h, q, e->question);

    return history_repeats(h, q, e->id) && !is_retry;
}
