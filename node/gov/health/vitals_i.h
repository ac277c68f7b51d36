/* What the parts of vitals.h share. */
#ifndef NODE_GOV_HEALTH_VITALS_I_H_
#define NODE_GOV_HEALTH_VITALS_I_H_

#include "base/money.h"
#include "node/gov/health/vitals.h"

#define VITALS_SECOND_US     1000000ull
#define VITALS_TICK_US       (VITALS_TICK_MS * 1000ull)
#define VITALS_WAIT_US_MIN   (10 * VITALS_SECOND_US) /* No shorter wait is unusual. */
#define VITALS_UNUSUAL_TIMES 3   /* A wait of this many times the usual one is unusual. */
#define VITALS_PACE_MAX      200 /* Bytes a second. A tenth of that is never a trickle. */

#define VITALS_IDLE_US (60 * VITALS_SECOND_US) /* After this, a server may have been scaled down. */

/* HEALTH_SIGN_PASSED has a count as its detail. With this bit, the count is that of a burst of
 * probes, whose node may not have heard yet that the target is degraded. */
#define VITALS_BURST_BIT 0x10000u

#define SUBJECT_EACH(v, of)                          \
    for (struct vitals *v = (of)->target; v != NULL; \
         v = v == (of)->target ? (of)->credential : NULL)

/* Each thread caches its own time, so @then_us may be ahead. */
static inline uint64_t vitals_age(uint64_t then_us, uint64_t now_us)
{
    return now_us > then_us ? now_us - then_us : 0;
}

static inline uint64_t vitals_max(uint64_t a, uint64_t b)
{
    return (uint64_t)i128_max(a, b);
}

static inline uint64_t vitals_min(uint64_t a, uint64_t b)
{
    return (uint64_t)i128_min(a, b);
}

/* Returns the shorter of the usual waits that are known, or 0. */
uint64_t vitals_usual_us(const struct vitals *v);

static inline bool vitals_is_idle(const struct vitals *v, uint64_t now_us)
{
    const uint64_t answered_us = vitals_at(v, HEALTH_SIGN_ANSWERED);

    return answered_us != 0 && vitals_age(answered_us, now_us) >
                                   VITALS_IDLE_US + VITALS_UNUSUAL_TIMES * vitals_usual_us(v);
}

/* Returns the wait for a first output that is unusual where @usual_us is usual. */
uint64_t vitals_patience_us(const struct vitals *v, uint64_t usual_us, bool is_cold);
/* Returns the time without progress after which the attempt is overdue. */
uint64_t vitals_watch_patience_us(const struct vitals_watch *w);
/* Whether a sign at @at_us is too old to mean anything. */
bool vitals_has_expired(const struct vitals *v, uint64_t at_us, uint64_t now_us);
/* Returns the number of timely responses in a row since @v was last found degraded. */
uint32_t vitals_passes(const struct vitals *v);

/* Records something that this node has seen happen at @at_us. */
void vitals_sign(struct vitals *v, enum health_sign sign, uint32_t detail, uint64_t at_us,
                 uint64_t now_us);
/* A request has had a timely response, or a part of one. */
void vitals_on_answer(struct vitals *v, uint64_t now_us);
/* A timely response that counts toward the recovery of degraded vitals. */
void vitals_on_pass(struct vitals *v, uint64_t now_us);
/* Makes @v degraded, or starts its recovery anew. @t.since_us is not used. */
void vitals_degrade(struct vitals *v, struct vitals_trouble t, uint64_t now_us);
void vitals_on_lost(struct vitals *v, uint32_t caller, enum loss_kind kind, enum vitals_cause cause,
                    uint64_t now_us);

#endif /* NODE_GOV_HEALTH_VITALS_I_H_ */
