#include "node/gov/health/silence.h"

#include "base/money.h"

#define SILENCE_TICK_US       (SILENCE_TICK_MS * 1000ull)
#define SILENCE_UNUSUAL_TIMES 3 /* A wait of this many times the usual one is unusual. */
#define SILENCE_WAIT_US_MIN   10000000
#define SILENCE_WAIT_US_MAX   600000000
#define SILENCE_PAUSE_US_MAX  50000000  /* Between two probes of a long outage. */
#define SILENCE_COSTLY_US_MAX 300000000 /* The same for costly probes. */
#define SILENCE_EXPIRY_US     600000000
#define SILENCE_REPORT_US     3000000 /* Reports are repeated, because one can be lost. */
#define SILENCE_CLAIM_US      2000000

/* Each thread caches its own time, so @then_us may be ahead. */
static uint64_t silence_age(uint64_t then_us, uint64_t now_us)
{
    return now_us > then_us ? now_us - then_us : 0;
}

/* Returns false if @at is already as late. */
static bool silence_advance(_Atomic uint64_t *at, uint64_t to_us)
{
    uint64_t was_us = atomic_load(at);

    while (was_us < to_us && !atomic_compare_exchange_weak(at, &was_us, to_us)) {
    }
    return was_us < to_us;
}

static uint64_t silence_unusual_us(const struct silence *s, uint64_t least_us)
{
    return (uint64_t)i128_max(least_us, SILENCE_UNUSUAL_TIMES * atomic_load(&s->usual_us));
}

/* --- observations --- */

/* Neither one long job nor the backlog of an outage may make the next outage look usual. */
void silence_learn(struct silence *s, uint64_t began_us, uint64_t now_us)
{
    const uint64_t usual_us = atomic_load(&s->usual_us), most_us = 2 * usual_us + SILENCE_TICK_US;
    uint64_t us = silence_age(began_us, now_us) + 1;

    if (usual_us != 0) {
        us = (3 * usual_us + (us < most_us ? us : most_us)) / 4;
    }
    if (!silence_is_confirmed(s) && began_us > atomic_load(&s->at_us[HEALTH_SIGN_SILENT])) {
        atomic_store_explicit(&s->usual_us, us, memory_order_relaxed);
    }
}

/* A target that serves only probes has not recovered, so its timeouts must keep counting. */
static void silence_answered(struct silence *s, bool is_request, uint64_t at_us, uint64_t now_us)
{
    const uint64_t quiet_us = atomic_load(&s->quiet_us);
    const bool was_silent = silence_is_confirmed(s);

    if (!silence_advance(&s->at_us[HEALTH_SIGN_ANSWERED], at_us) ||
        (quiet_us == 0 && !was_silent)) {
        return;
    }
    if (was_silent ? !silence_is_confirmed(s)
                   : is_request && quiet_us >= silence_unusual_us(s, 2 * SILENCE_TICK_US)) {
        atomic_store(&s->recovered_us, at_us);
    }
    if (quiet_us > silence_age(at_us, now_us)) {
        atomic_store(&s->quiet_us, silence_age(at_us, now_us));
        atomic_store(&s->counted_us, now_us);
    }
}

static void silence_note(struct silence *s, enum health_sign sign, bool is_request, uint64_t at_us,
                         uint64_t now_us)
{
    if (sign == HEALTH_SIGN_ANSWERED) {
        silence_answered(s, is_request, at_us, now_us);
        return;
    }
    if (sign == HEALTH_SIGN_SILENT && !silence_is_confirmed(s)) {
        atomic_store(&s->since_us, at_us);
    }
    (void)silence_advance(&s->at_us[sign], at_us);
}

static void silence_own(struct silence *s, enum health_sign sign, uint64_t at_us, uint64_t now_us)
{
    atomic_store_explicit(&s->own_us[sign], at_us, memory_order_relaxed);
    atomic_store_explicit(&s->report_until_us, now_us + SILENCE_REPORT_US, memory_order_relaxed);
}

void silence_on_output(struct silence *s, uint64_t now_us)
{
    silence_own(s, HEALTH_SIGN_ANSWERED, now_us, now_us);
    silence_answered(s, true, now_us, now_us);
}

void silence_on_probe(struct silence *s, enum health_sign sign, uint64_t at_us, uint64_t now_us)
{
    silence_own(s, sign, at_us, now_us);
    silence_note(s, sign, false, at_us, now_us);
}

/* Waits add up across attempts, because each client may give up before a probe is due. */
void silence_on_wait(struct silence *s, uint64_t now_us)
{
    uint64_t counted_us = atomic_load(&s->counted_us);
    const uint64_t us = silence_age(
        (uint64_t)i128_max(counted_us, atomic_load(&s->at_us[HEALTH_SIGN_ANSWERED])), now_us);

    if (us > 0 && atomic_compare_exchange_strong(&s->counted_us, &counted_us, now_us)) {
        atomic_fetch_add(&s->quiet_us, us < SILENCE_TICK_US ? us : SILENCE_TICK_US);
    }
}

/* --- probes --- */

uint64_t silence_probe_wait_us(const struct silence *s)
{
    return (uint64_t)i128_min(SILENCE_WAIT_US_MAX,
                              i128_max(SILENCE_WAIT_US_MIN, 2 * atomic_load(&s->usual_us)));
}

bool silence_probe_is_due(const struct silence *s, uint64_t stagger_us, bool is_costly,
                          uint64_t now_us)
{
    const uint64_t probed_us = atomic_load(&s->at_us[HEALTH_SIGN_PROBED]);
    uint64_t pause_us = 0;

    if (silence_is_confirmed(s)) {
        const uint64_t outage_us = silence_age(atomic_load(&s->since_us), probed_us);

        pause_us = (uint64_t)(is_costly ? i128_min(outage_us, SILENCE_COSTLY_US_MAX)
                                        : i128_min(outage_us / 8, SILENCE_PAUSE_US_MAX));
    } else if (atomic_load(&s->quiet_us) <
               silence_unusual_us(s, SILENCE_WAIT_US_MIN) + stagger_us) {
        return false;
    }
    return now_us >= atomic_load(&s->claimed_us) &&
           now_us >= probed_us + silence_probe_wait_us(s) + pause_us + stagger_us;
}

bool silence_claim(struct silence *s, uint64_t now_us)
{
    uint64_t was_us = atomic_load(&s->claimed_us);

    return was_us <= now_us &&
           atomic_compare_exchange_strong(&s->claimed_us, &was_us, now_us + SILENCE_CLAIM_US);
}

/* --- sharing --- */

/* What was only heard is not reported, because each echo would make it younger. */
bool silence_report(const struct silence *s, uint64_t now_us, struct health_cell *c)
{
    const bool has_news = now_us < atomic_load(&s->report_until_us);

    for (size_t i = 0; i < HEALTH_SIGN_N_ && has_news; i++) {
        c->sign_age_ms[i] = health_sign_age(atomic_load(&s->own_us[i]) / 1000, now_us / 1000);
    }
    c->waiting = atomic_load(&s->waiting);
    return has_news || c->waiting > 0;
}

static bool silence_has_expired(const struct silence *s, uint64_t at_us, uint64_t now_us)
{
    return silence_age(at_us, now_us) > silence_probe_wait_us(s) + SILENCE_EXPIRY_US;
}

void silence_merge(struct silence *s, const struct health_cell *c, uint64_t now_us)
{
    for (enum health_sign sign = 0; sign < HEALTH_SIGN_N_; sign++) {
        const uint64_t at_us = health_sign_time(c->sign_age_ms[sign], now_us / 1000) * 1000;

        if (at_us != 0 && !silence_has_expired(s, at_us, now_us)) {
            silence_note(s, sign, c->good > 0, at_us, now_us);
        }
    }
    if (!c->is_news) {
        atomic_store(&s->all_waiting, c->waiting);
    }
}

void silence_expire(struct silence *s, uint64_t now_us)
{
    uint64_t at_us = atomic_load(&s->at_us[HEALTH_SIGN_SILENT]);

    if (silence_is_confirmed(s) && silence_has_expired(s, at_us, now_us)) {
        (void)atomic_compare_exchange_strong(&s->at_us[HEALTH_SIGN_SILENT], &at_us, 0);
    }
}

void silence_forget(struct silence *s)
{
    for (size_t i = 0; i < HEALTH_SIGN_N_; i++) {
        atomic_store(&s->at_us[i], 0);
        atomic_store(&s->own_us[i], 0);
    }
    atomic_store(&s->usual_us, 0);
    atomic_store(&s->quiet_us, 0);
    s->is_logged = false;
}
