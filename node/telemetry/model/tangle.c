#include "node/telemetry/model/tangle.h"

#include "node/telemetry/formats/pairing.h"

#define TANGLE_MINUTE_US 60000000u

uint64_t tangle_key(struct slice team, struct slice trace)
{
    return slice_hash(trace, slice_hash(team, 0));
}

uint64_t tangle_trace(const struct row *r)
{
    return tangle_key(r->team, r->trace.n > 0 ? r->trace : r->id);
}

static uint64_t tangle_span(const struct row *r, struct slice id)
{
    return slice_hash(id, tangle_trace(r)) & ~(uint64_t)TANGLE_ROLE;
}

uint64_t tangle_identity(const struct row *r)
{
    const struct slice id = r->kind == ROW_REQUEST ? r->parent : r->id;

    return id.n > 0 && tangle_is_record(r->kind) ? tangle_span(r, id) : 0;
}

/* A request needs neither role: it repeats no usage, and it has its parent's identity. */
size_t tangle_family(const struct row *r, uint64_t ret[TANGLE_LINKS_MAX])
{
    size_t n = 0;

    if (r->kind == ROW_REQUEST || !tangle_is_record(r->kind)) {
        return 0;
    }
    if ((r->input_tokens | r->output_tokens | r->cached_tokens | row_cost(r)) != 0) {
        ret[n++] = tangle_span(r, r->id) | TANGLE_HAS_USAGE;
    }
    if (r->parent.n > 0) {
        ret[n++] = tangle_span(r, r->parent) | TANGLE_HAS_CHILD;
    }
    return n;
}

/* A request has the period in which it ends, and a span those in which its request may end. */
static size_t tangle_links(const struct row *r, uint64_t seed, uint64_t period_us, uint64_t *ret)
{
    const bool is_span = pairing_is_call(r);
    const uint64_t end_us = tangle_end_us(r), skew_us = is_span ? PAIRING_SKEW_US : 0;
    const uint64_t last = (end_us + skew_us) / period_us;
    uint64_t period = end_us > skew_us ? (end_us - skew_us) / period_us : 0;
    size_t n = 0;

    for (; (is_span || r->kind == ROW_REQUEST) && period <= last && n < TANGLE_LINKS_MAX;
         period++) {
        ret[n++] = (slice_hash(r->team, seed + period) & ~1ull) | is_span;
    }
    return n;
}

size_t tangle_minutes(const struct row *r, uint64_t ret[TANGLE_LINKS_MAX])
{
    return tangle_links(r, 0, TANGLE_MINUTE_US, ret);
}

size_t tangle_usage(const struct row *r, uint64_t ret[TANGLE_LINKS_MAX])
{
    const uint64_t seed = r->input_tokens * 0x9e3779b97f4a7c15u ^ r->output_tokens << 32;

    return r->input_tokens > 0 ? tangle_links(r, seed, 2 * (uint64_t)PAIRING_SKEW_US, ret) : 0;
}

bool tangle_is_partner(const struct keyset *wanted, const struct row *r)
{
    uint64_t keys[TANGLE_LINKS_MAX];

    for (size_t i = tangle_usage(r, keys); i > 0; i--) {
        if (keyset_has(wanted, keys[i - 1])) {
            return true;
        }
    }
    return false;
}

bool tangle_has_minute(const struct tangle *t, const struct row *r)
{
    uint64_t keys[TANGLE_LINKS_MAX];

    for (size_t i = tangle_minutes(r, keys); i > 0; i--) {
        if (keyset_has(&t->keys, keys[i - 1] | 1)) {
            return true;
        }
    }
    return false;
}

bool tangle_has(const struct tangle *t, const struct row *r)
{
    return t->all ||
           (t->keys.n > 0 && (keyset_has(&t->keys, tangle_identity(r)) || tangle_has_minute(t, r)));
}
