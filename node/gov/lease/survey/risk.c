/* With 5 USD left, a short prompt and output at 40 USD per million tokens, a lone call gets a tenth
 * of the money, or 12,500 tokens. Until the target answers, further calls get the floor, and
 * together hold at most a third. After two seconds of silence, no more join them. */
#include "node/gov/lease/survey/risk.h"

#include "base/check.h"

#define FLOOR_TOKENS      4096
#define FLOOR_COLD_TOKENS 10240
#define FLOOR_COLD_N      20
#define HISTORY_N         100

/* Parts of what is left. */
#define TRIFLE_PART 4096 /* Lowering a limit further would protect nothing. */
#define STAKE_PART  10   /* What unanswered calls hold, unless they arrive in a burst. */
#define WHOLE_PART  4    /* What a burst holds with whole limits, if the budget is ample. */
#define BURST_PART  3    /* What it holds in all. */
#define LOCAL_PART  16   /* What one node's unanswered calls hold without asking the others, */
#define ALONE_PART  6    /* and all of its open calls. */

#define ROOM_PART  5  /* A call's part of its target's room. */
#define DOUBT_PART 50 /* Of the limit, */
#define DRAIN_PART 5  /* and so much is a drain. */
#define LOSSES_MIN 3  /* Fewer may be chance, unless probes fail too, or much is in doubt. */

#define HOUR_MS         3600000
#define DAY_MS          (24 * HOUR_MS)
#define RECENT_MS       60000
#define SILENT_MS       2000
#define PATIENCE_MS     10000
#define COLD_OVERDUE_MS 240000
#define PROBED_PAUSE_MS 45000 /* A request that waits for RISK_WAIT_MS outlasts it. */
#define PAUSE_MS_MAX    900000

/* --- the floor --- */

void risk_history_add(struct risk_history *h, uint32_t tokens)
{
    h->high = tokens > h->high ? tokens : h->high;
    if (++h->n % HISTORY_N == 0) {
        *h = (struct risk_history){.n = HISTORY_N, .before = h->high};
    }
}

int64_t risk_floor(const struct risk_history *h, int64_t thinking)
{
    const i128 high = i128_max(h->high, h->before);
    const i128 least = h->n < FLOOR_COLD_N ? FLOOR_COLD_TOKENS : FLOOR_TOKENS;

    return i128_to_i64_sat(i128_max(high + high / 4, least + i128_max(0, thinking)));
}

/* --- the stake --- */

int64_t risk_weight(i128 amount, i128 left)
{
    return i128_to_i64_sat(i128_max(1, i128_min(amount, left / STAKE_PART)));
}

static bool risk_awaits_answer(const struct risk_stake *s)
{
    return s->unanswered > 0 || s->n_lost > 0;
}

void risk_stake_add(struct risk_stake *to, const struct risk_stake *more)
{
    if (risk_awaits_answer(more)) {
        to->newest_ms = risk_awaits_answer(to) ? (int64_t)i128_min(to->newest_ms, more->newest_ms)
                                               : more->newest_ms;
        to->oldest_ms = (int64_t)i128_max(to->oldest_ms, more->oldest_ms);
    }
    to->unanswered = i128_to_i64_sat((i128)to->unanswered + more->unanswered);
    to->lost = i128_to_i64_sat((i128)to->lost + more->lost);
    to->n_lost += more->n_lost;
    to->overdue = i128_to_i64_sat((i128)to->overdue + more->overdue);
}

int64_t risk_overdue_ms(const struct risk_target *t)
{
    if (t->p99_ms == 0) {
        return t->is_suspect ? PATIENCE_MS : COLD_OVERDUE_MS;
    }
    return (int64_t)i128_max(SILENT_MS, t->is_suspect ? t->p80_ms : 2 * t->p99_ms);
}

/* Calls that have only just been sent say nothing against their target. */
static bool risk_is_wary(const struct risk_case *c)
{
    return c->target.is_suspect || c->target.has_failing_probes ||
           c->stake.oldest_ms > i128_max(SILENT_MS, c->target.p80_ms);
}

/* Where probes cannot tell, only another call shows that the target is back. The pause grows with
 * the outage, so that a long one loses few calls. */
static bool risk_is_too_soon(const struct risk_stake *s)
{
    const i128 ms =
        i128_min(i128_max(PATIENCE_MS, (s->oldest_ms - s->newest_ms) / 2), PAUSE_MS_MAX);

    return s->newest_ms < ms;
}

/* While probes fail, the first one that passes ends the pause at no cost to the budget. A call only
 * covers the case that probes fail for a reason of their own, so it can be rare. A budget that has
 * lost more than it has left keeps the rest for targets that work. */
static bool risk_is_pausing(const struct risk_case *c)
{
    const struct risk_stake *s = &c->stake;
    const i128 ms = i128_max(PROBED_PAUSE_MS, 2 * (i128)(s->oldest_ms - s->newest_ms));

    if (!c->target.has_failing_probes) {
        return risk_is_too_soon(s);
    }
    return s->newest_ms < i128_min(ms, PAUSE_MS_MAX) || c->budget.doubt > c->budget.left;
}

static i128 risk_free(const struct risk_case *c)
{
    return i128_max(0, c->budget.left - c->budget.held);
}

static i128 risk_staked(const struct risk_case *c)
{
    return (i128)c->stake.unanswered + (c->call.has_fallback ? c->stake.overdue : 0);
}

/* The other half pays for the fallback. */
static i128 risk_room(const struct risk_case *c)
{
    return c->call.is_rescue ? risk_free(c) : (risk_free(c) - risk_staked(c)) / 2;
}

/* A stake covers one target, and only the nodes that reply. The ledger's doubt covers them all. */
static bool risk_is_draining(const struct risk_case *c)
{
    const struct risk_budget *b = &c->budget;

    return c->target.is_suspect && b->loss_ms < RECENT_MS && b->doubt > b->limit / DRAIN_PART;
}

/* A failing target gets one call at a time, and after losses not even that. This holds for every
 * kind of call. */
static bool risk_is_barred(const struct risk_case *c, i128 amount)
{
    const struct risk_stake *s = &c->stake;
    const bool is_failing = c->target.has_failing_probes;

    return (is_failing && s->unanswered > 0) ||
           (s->n_lost >= (is_failing || risk_is_draining(c) ? 1 : LOSSES_MIN) &&
            s->lost + amount > c->budget.left / STAKE_PART && risk_is_pausing(c));
}

/* Each answer empties the stake, so a target that loses only some calls could take the whole budget
 * before it is ejected. An ejected fallback would take more, and may have caused the doubt. */
static bool risk_prefers_fallback(const struct risk_case *c)
{
    return c->call.has_fallback && !c->call.is_best && !c->call.is_rescue &&
           c->target.has_lost_calls && risk_is_draining(c);
}

/* A target's only call may pass the caps. */
static bool risk_is_full(const struct risk_case *c, i128 amount)
{
    const struct risk_stake *s = &c->stake;
    const bool is_wary = risk_is_wary(c);

    if (c->call.is_rescue || risk_staked(c) == 0) {
        return false;
    }
    if (c->call.has_fallback && amount > risk_room(c)) {
        return true;
    }
    return s->unanswered > 0 && risk_is_too_soon(s) &&
           amount + s->unanswered + s->lost > c->budget.left / (is_wary ? STAKE_PART : BURST_PART);
}

/* A healthy target soon answers, and its fallback may be dearer or lack the prompt's cache. */
static enum risk_action risk_hold(const struct risk_case *c)
{
    const struct risk_stake *s = &c->stake;
    const struct risk_target *t = &c->target;
    const bool is_in_trouble = t->has_failing_probes || s->n_lost > 0 || s->overdue > 0 ||
                               (t->is_suspect && s->oldest_ms > SILENT_MS) ||
                               s->oldest_ms > i128_max(PATIENCE_MS, 2 * t->p99_ms);

    if (c->call.is_best && !t->is_suspect) {
        return RISK_HOLD;
    }
    return c->call.has_fallback && is_in_trouble ? RISK_DIVERT : RISK_HOLD;
}

/* --- the output limit --- */

static i128 risk_size(const struct risk_case *c)
{
    const struct risk_call *k = &c->call;
    const struct risk_budget *b = &c->budget;
    const bool is_doubtful = b->doubt > b->limit / DOUBT_PART;
    const bool is_whole = k->wanted <= b->left / RISK_WHOLE_PART && !risk_is_wary(c);
    i128 amount = i128_min(k->prompt + (risk_room(c) - k->prompt) / ROOM_PART,
                           i128_max(k->ample, k->prompt + b->left / RISK_WHOLE_PART));

    if (is_doubtful && b->loss_ms < DAY_MS) {
        amount = i128_min(amount, k->ample);
    }
    if (c->target.is_suspect || (is_doubtful && b->loss_ms < HOUR_MS)) {
        amount = 0;
    }
    /* Answers to earlier calls go on arriving while a hang begins, and each empties the stake. */
    if (!k->is_rescue && k->wanted > b->left / RISK_WHOLE_PART) {
        amount = i128_min(amount, b->left / STAKE_PART - b->held);
    }
    if (!k->is_rescue) {
        amount = i128_min(amount, b->left / (is_whole ? WHOLE_PART : STAKE_PART) -
                                      c->stake.unanswered - c->stake.lost);
    }
    amount = i128_min(k->wanted, i128_max(amount, i128_max(k->floor, b->left / TRIFLE_PART)));
    /* The floor must not give the last of the money to a call that is likely to be lost. */
    return risk_is_draining(c) ? i128_min(amount, i128_max(k->least, b->left / 2)) : amount;
}

struct risk_verdict risk_judge(const struct risk_case *c)
{
    const struct risk_call *k = &c->call;
    const i128 most = i128_min(c->budget.left, c->budget.most);
    const bool takes_all = k->takes_all && !c->target.has_failing_probes;
    const bool takes_rest =
        k->takes_rest && !c->target.has_failing_probes && risk_free(c) >= k->least;
    i128 amount = risk_size(c);

    ASSERT(k->least <= k->floor && k->floor <= k->wanted && k->ample <= k->wanted);
    if (takes_all) {
        amount = i128_max(amount, i128_min(k->wanted, risk_free(c)));
    }
    amount = i128_min(amount, takes_rest ? i128_min(most, risk_free(c)) : most);
    if (amount < k->least) {
        return (struct risk_verdict){RISK_SHORT, k->wanted};
    }
    if (risk_is_barred(c, amount)) {
        return (struct risk_verdict){risk_hold(c), amount};
    }
    if (amount > risk_free(c)) {
        return (struct risk_verdict){RISK_SHORT, amount};
    }
    if (risk_prefers_fallback(c)) {
        return (struct risk_verdict){RISK_DIVERT, amount};
    }
    /* Requests that are only asking the leader are a young stake, which must not bar the rest. */
    if (takes_all || (takes_rest && !risk_is_wary(c)) || !risk_is_full(c, amount)) {
        return (struct risk_verdict){RISK_SEND, amount};
    }
    return (struct risk_verdict){risk_hold(c), amount};
}

bool risk_is_local(const struct risk_case *c, struct risk_verdict v)
{
    const i128 left = c->budget.left;

    return v.action == RISK_SEND && !c->target.is_suspect && !c->target.has_failing_probes &&
           !c->call.takes_all && c->stake.n_lost == 0 &&
           c->stake.unanswered + v.amount <= left / LOCAL_PART &&
           c->budget.held + v.amount <= left / ALONE_PART;
}

/* The calls that could have ejected the target go elsewhere, so probes must do that. Old losses can
 * outlast the ejection and its probes, such as when another node has seen the recovery. */
bool risk_wants_probe(const struct risk_case *c, enum risk_action action)
{
    return c->stake.n_lost > 0 && (action == RISK_DIVERT || c->stake.oldest_ms > RISK_WAIT_MS);
}

bool risk_leaves_more(const struct risk_case *c, i128 amount)
{
    return c->budget.left - amount > amount - c->call.prompt;
}
