#include "node/gov/health/losses.h"

#include <stddef.h>

#include "base/check.h"

/* Scores and weights are in thousandths, and so are the counts of what is usual. */
#define LOSSES_ONE         1000
#define LOSSES_LOG_2       693
#define LOSSES_GOOD_WEIGHT 405 /* -log(2/3) */
#define LOSSES_SHARE_MIN   15  /* No target counts as better, so a bad attempt adds 3.1 at most. */
#define LOSSES_PRIOR       (32 * LOSSES_ONE)  /* Good attempts assumed before the first one. */
#define LOSSES_MEMORY      (512 * LOSSES_ONE) /* The usual share covers about so many attempts. */

#define LOSSES_SUSPECT_SCORE 5000  /* Two bad attempts, where few are usual. */
#define LOSSES_ALARM_SCORE   9000  /* Three. */
#define LOSSES_SEVERAL_SCORE 12000 /* Four. */
#define LOSSES_OVERDUE_MAX   15000
#define LOSSES_NEARLY_ALL    800 /* Some attempts from before a total outage still end well. */

#define LOSSES_PASSES         3        /* Useful attempts in a row that bring a caller back. */
#define LOSSES_WAIT_PAUSE_US  30000000 /* Between trials, each of which may be a wait in vain. */
#define LOSSES_ERROR_PAUSE_US 10000000
#define LOSSES_SERVED_US      300000000 /* Another caller's success is evidence for so long, */
#define LOSSES_FAILED_US      30000000  /* and so is another's failure. */
#define LOSSES_EXPIRY_US      600000000

void losses_init(struct losses *l)
{
    *l = (struct losses){.lost = 0};
    pthread_mutex_init(&l->lock, NULL);
}

void losses_deinit(struct losses *l)
{
    pthread_mutex_destroy(&l->lock);
}

/* --- scores --- */

static int64_t score_max(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static void counts_add(struct loss_counts *c, int64_t bad, int64_t all)
{
    c->bad += bad * LOSSES_ONE;
    c->all += all * LOSSES_ONE;
    if (c->all > LOSSES_MEMORY) {
        c->bad = c->bad * LOSSES_MEMORY / c->all;
        c->all = LOSSES_MEMORY;
    }
}

/* Returns log(q / p). Between 1 and 2, log(x) is close to 2 (x - 1) / (x + 1). */
static int64_t counts_bad_weight(const struct loss_counts *usual)
{
    const int64_t p =
        score_max(LOSSES_SHARE_MIN, usual->bad * LOSSES_ONE / (usual->all + LOSSES_PRIOR));
    int64_t x = (LOSSES_ONE + 2 * p) * LOSSES_ONE / (3 * p), weight = 0;

    for (; x >= 2 * LOSSES_ONE; x /= 2) {
        weight += LOSSES_LOG_2;
    }
    return weight + 2 * LOSSES_ONE * (x - LOSSES_ONE) / (x + LOSSES_ONE);
}

static int64_t score_after_good(int64_t score)
{
    return score_max(0, score - LOSSES_GOOD_WEIGHT);
}

static void losses_lock(struct losses *l)
{
    const uint32_t n = atomic_exchange(&l->n_uncounted, 0);

    pthread_mutex_lock(&l->lock);
    counts_add(&l->usual_late, 0, n);
    counts_add(&l->usual_lost, 0, n);
}

/* Publishes what is read without the lock. */
static void losses_unlock(struct losses *l)
{
    uint32_t n_diverted = 0;
    int64_t sum = l->overdue + l->lost;

    for (size_t i = 0; i < LOSSES_CALLERS; i++) {
        n_diverted += l->callers[i].is_diverted;
        sum += l->callers[i].score;
    }
    atomic_store(&l->n_diverted, n_diverted);
    atomic_store(&l->has_scores, sum > 0);
    atomic_store(&l->doubt, l->overdue >= LOSSES_ALARM_SCORE     ? LOSSES_ALARMED
                            : l->overdue >= LOSSES_SUSPECT_SCORE ? LOSSES_SUSPECT
                                                                 : LOSSES_CALM);
    pthread_mutex_unlock(&l->lock);
}

static void losses_end_run(struct losses *l)
{
    l->lost = 0;
    l->run = (struct loss_counts){0};
}

void losses_reset(struct losses *l)
{
    losses_lock(l);
    l->overdue = 0;
    losses_end_run(l);
    for (size_t i = 0; i < LOSSES_CALLERS; i++) {
        l->callers[i] = (struct loss_caller){0};
    }
    losses_unlock(l);
}

void losses_expire(struct losses *l, uint64_t now_us)
{
    bool has_callers = false;

    if (!atomic_load(&l->has_scores)) {
        return;
    }
    losses_lock(l);
    for (size_t i = 0; i < LOSSES_CALLERS; i++) {
        if (now_us > l->callers[i].lost_us + LOSSES_EXPIRY_US) {
            l->callers[i] = (struct loss_caller){0};
        }
        has_callers = has_callers || l->callers[i].id != 0;
    }
    if (!has_callers) {
        losses_end_run(l);
    }
    losses_unlock(l);
}

/* --- callers --- */

static struct loss_caller *losses_find(struct losses *l, uint32_t caller)
{
    for (size_t i = 0; i < LOSSES_CALLERS; i++) {
        if (l->callers[i].id == caller && caller != 0) {
            return &l->callers[i];
        }
    }
    return NULL;
}

/* A new caller replaces the one with the lowest score. */
static struct loss_caller *losses_enter(struct losses *l, uint32_t caller, uint64_t now_us)
{
    struct loss_caller *c = losses_find(l, caller), *least = l->callers;

    if (c != NULL && now_us <= c->lost_us + LOSSES_EXPIRY_US) {
        return c;
    }
    for (struct loss_caller *it = l->callers; it < l->callers + LOSSES_CALLERS; it++) {
        if (it->score < least->score || (it->score <= 0 && it->lost_us < least->lost_us)) {
            least = it;
        }
    }
    c = c != NULL ? c : least;
    *c = (struct loss_caller){.id = caller};
    return c;
}

static int64_t losses_worst_caller(const struct losses *l)
{
    int64_t worst = 0;

    for (size_t i = 0; i < LOSSES_CALLERS; i++) {
        worst = l->callers[i].is_diverted ? worst : score_max(worst, l->callers[i].score);
    }
    return worst;
}

static void witness_note(struct loss_witness *w, uint32_t caller, uint64_t now_us)
{
    if (atomic_load_explicit(&w->caller, memory_order_relaxed) != caller) {
        atomic_store_explicit(&w->other_us, atomic_load(&w->at_us), memory_order_relaxed);
        atomic_store_explicit(&w->caller, caller, memory_order_relaxed);
    }
    atomic_store_explicit(&w->at_us, now_us, memory_order_relaxed);
}

static bool witness_has_other(const struct loss_witness *w, uint32_t caller, uint64_t within_us,
                              uint64_t now_us)
{
    const uint64_t at_us =
        atomic_load(atomic_load(&w->caller) == caller ? &w->other_us : &w->at_us);

    return at_us != 0 && now_us < at_us + within_us;
}

bool losses_diverts(struct losses *l, uint32_t caller)
{
    const struct loss_caller *c;
    bool is_diverted;

    if (atomic_load(&l->n_diverted) == 0) {
        return false;
    }
    pthread_mutex_lock(&l->lock);
    c = losses_find(l, caller);
    is_diverted = c != NULL && c->is_diverted;
    pthread_mutex_unlock(&l->lock);
    return is_diverted;
}

bool losses_claim_trial(struct losses *l, uint32_t caller, uint64_t now_us)
{
    struct loss_caller *c;
    bool is_due;

    pthread_mutex_lock(&l->lock);
    c = losses_find(l, caller);
    is_due = c != NULL && c->is_diverted && trial_is_due(c->n_skipped++, c->trial_us, now_us);
    if (is_due) {
        c->n_skipped = 0;
        c->trial_us = now_us + c->pause_us;
    }
    pthread_mutex_unlock(&l->lock);
    return is_due;
}

/* --- observations --- */

static void losses_caller_passed(struct loss_caller *c, uint64_t now_us)
{
    c->trial_us = now_us;
    c->n_skipped = TRIAL_SKIPS;
    if (++c->passes >= LOSSES_PASSES) {
        c->is_diverted = false;
        c->score = 0;
    }
}

void losses_on_useful(struct losses *l, uint32_t caller, bool is_late, uint64_t now_us)
{
    struct loss_caller *c;

    witness_note(&l->served, caller, now_us);
    if (!is_late && !atomic_load(&l->has_scores)) {
        atomic_fetch_add_explicit(&l->n_uncounted, 1, memory_order_relaxed);
        return;
    }
    losses_lock(l);
    /* Only an attempt that ends usefully shows that a long wait is usual. */
    counts_add(&l->usual_late, is_late, 1);
    l->overdue = is_late ? l->overdue : score_after_good(l->overdue);
    c = losses_find(l, caller);
    if (c != NULL && c->is_diverted) {
        losses_caller_passed(c, now_us);
    } else if (c != NULL) {
        c->score = score_after_good(c->score);
    }
    l->run.all++;
    l->lost = score_after_good(l->lost);
    if (l->lost <= 0) {
        counts_add(&l->usual_lost, l->run.bad, l->run.all);
        losses_end_run(l);
    }
    losses_unlock(l);
}

enum losses_doubt losses_on_overdue(struct losses *l, int64_t weight)
{
    losses_lock(l);
    l->overdue += weight * counts_bad_weight(&l->usual_late);
    l->overdue = l->overdue < LOSSES_OVERDUE_MAX ? l->overdue : LOSSES_OVERDUE_MAX;
    losses_unlock(l);
    return (enum losses_doubt)atomic_load(&l->doubt);
}

/* At low traffic, one caller after the other is diverted before their losses can add up. */
static bool losses_has_other_victim(const struct losses *l)
{
    for (size_t i = 0; i < LOSSES_CALLERS && l->run.all <= l->run.bad; i++) {
        if (l->callers[i].is_diverted && l->callers[i].lost_us > atomic_load(&l->served.at_us)) {
            return true;
        }
    }
    return false;
}

/* From now on the caller's losses say nothing about the target, and neither do its earlier ones. */
static enum loss_finding losses_divert(struct losses *l, struct loss_caller *c, enum loss_kind kind,
                                       uint64_t now_us)
{
    const bool is_news = !c->was_diverted && kind != LOSS_ERROR && l->lost >= LOSSES_ALARM_SCORE;

    c->is_diverted = c->was_diverted = true;
    c->pause_us = kind == LOSS_WAIT ? LOSSES_WAIT_PAUSE_US : LOSSES_ERROR_PAUSE_US;
    c->trial_us = now_us + c->pause_us;
    if (kind != LOSS_ERROR && l->lost <= c->score) {
        losses_end_run(l);
    } else if (kind != LOSS_ERROR) {
        l->lost -= c->score;
    }
    return is_news ? LOSS_OF_TRAFFIC : LOSS_OF_CALLER;
}

static enum loss_finding losses_count(struct losses *l, struct loss_caller *c, enum loss_kind kind,
                                      uint64_t now_us)
{
    /* A failure that the client can retry at once weighs half as much as a wait in vain. */
    const int64_t weight = counts_bad_weight(&l->usual_lost) / (kind == LOSS_WAIT ? 1 : 2);

    c->score += weight;
    if (kind != LOSS_ERROR) {
        l->lost += weight;
        l->run.bad++;
        l->run.all++;
    }
    if (l->lost - losses_worst_caller(l) >= LOSSES_SEVERAL_SCORE ||
        (c->score >= LOSSES_ALARM_SCORE && kind != LOSS_ERROR && losses_has_other_victim(l))) {
        return l->run.bad * LOSSES_ONE < LOSSES_NEARLY_ALL * l->run.all ? LOSS_OF_SOME
                                                                        : LOSS_OF_SEVERAL;
    }
    return c->score >= LOSSES_ALARM_SCORE ? losses_divert(l, c, kind, now_us) : LOSS_IS_USUAL;
}

enum loss_finding losses_on_lost(struct losses *l, uint32_t caller, enum loss_kind kind,
                                 uint64_t now_us)
{
    enum loss_finding finding = LOSS_IS_USUAL;
    struct loss_caller *c;

    ASSERT(caller != 0);
    losses_lock(l);
    c = losses_enter(l, caller, now_us);
    c->lost_us = now_us;
    c->passes = 0;
    if (!c->is_diverted) {
        finding = losses_count(l, c, kind, now_us);
    }
    losses_unlock(l);
    return finding;
}

bool losses_on_failure(struct losses *l, uint32_t caller, bool is_breaker_open, uint64_t now_us)
{
    const bool is_alone =
        caller != 0 && !witness_has_other(&l->failed, caller, LOSSES_FAILED_US, now_us);

    witness_note(&l->failed, caller, now_us);
    /* An open breaker lets few requests through, so then one that fails alone shows nothing. */
    if (!is_breaker_open || atomic_load(&l->only_failer) != caller) {
        atomic_store(&l->only_failer, is_alone && !is_breaker_open ? caller : 0);
    }
    return !is_breaker_open && caller != 0 && (is_alone || losses_diverts(l, caller)) &&
           witness_has_other(&l->served, caller, LOSSES_SERVED_US, now_us);
}
