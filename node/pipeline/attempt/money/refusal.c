/* Turns a budget's refusal into an error. The client gets a headline, what the request needs, and
 * the step that would help. The request's record gets the arithmetic, which `explain` shows. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/json.h"
#include "base/text/format.h"
#include "node/gov/lease/refused.h"
#include "node/gov/lease/survey/survey.h"
#include "node/gov/view/gacct.h"
#include "node/gov/view/models/view_names.h"
#include "node/gov/view/models/view_rates.h"
#include "node/gov/view/people/view_personal.h"
#include "node/gov/view/view_child.h"
#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/attempt/money/headline.h"
#include "node/pipeline/attempt/money/rate_limit.h"
#include "node/pipeline/attempt/money/refusal_i.h"
#include "node/pipeline/request/key_cure.h"

#define RESERVED_RETRY_S_MAX 5 /* Reservations are rarely held for longer. */

struct req_error refusal_error(struct req *r, int http, const char *code, const char *fmt, ...)
{
    char text[1536];
    va_list ap;
    size_t n;

    va_start(ap, fmt);
    n = format_text(text, sizeof text, fmt, ap);
    n = n < sizeof text ? n : sizeof text - 1;
    va_end(ap);
    return (struct req_error){.http = http,
                              .code = code,
                              .message = cure_disarm(arena_strdup(r->arena, slice_of(text, n))),
                              .retry_after_s = -1,
                              .should_retry = -1};
}

/* A refusal ends with its remedy, so a full record shortens its earlier notes instead. */
static void refusal_make_room(const struct attempt *a, const char *message)
{
    char *notes = a->req->record->why;
    const size_t need =
        a->candidate.provider->name.n + strlen(message) + sizeof "... :  No provider was called.";
    size_t n = need < RECORD_WHY_BYTES ? RECORD_WHY_BYTES - need : 0;

    if (strlen(notes) > n) {
        while (n > 0 && notes[n] != ' ') {
            n--;
        }
        memcpy(notes + n, "...", sizeof "...");
    }
}

static void refusal_record(struct attempt *a, const struct req_error *e, const char *explanation)
{
    if (a->req != NULL) {
        refusal_make_room(a, explanation);
    }
    attempt_error(a, e->http, e->code, "%s", explanation);
    a->call->last_error = *e;
    a->call->last_error.logged = true;
}

void refusal_set(struct attempt *a, const struct req_error *e)
{
    refusal_record(a, e, e->message);
}

static const char *attempt_window_name(const struct gov_refusal *why, char *text)
{
    return window_text(why->every, why->rolling_ms, text);
}

bool refusal_is_child_amount(const struct req *r, const struct gov_refusal *why)
{
    const struct view_child *child = r->caller.key->child;

    return child != NULL && slice_eq(child->id, slice_str(why->budget));
}

const struct view_budget *refusal_budget(const struct req *r, const struct gov_refusal *why)
{
    for (size_t i = 0; i < r->budgets.n; i++) {
        if (slice_eq(r->budgets.budgets[i]->name, slice_str(why->budget))) {
            return r->budgets.budgets[i];
        }
    }
    return NULL;
}

const char *refusal_amount(struct req *r, enum unit unit, i128 amount, bool up)
{
    char text[AMOUNT_TEXT_BYTES];
    int64_t step = unit == UNIT_USD ? (int64_t)(PUSD_PER_USD / 100) : 1;

    if (unit == UNIT_REQUESTS) {
        return arena_printf(r->arena, "%s request%s", amount_text(amount, 0, text),
                            amount == 1 ? "" : "s");
    }
    if (amount == 0) {
        return unit == UNIT_USD ? "0 USD" : "0 tokens";
    }
    while (step > 1 && amount < (i128)100 * step) {
        step /= 10;
    }
    amount = (amount + (up ? step - 1 : 0)) / step * step;
    return arena_join(r->arena, slice_str(amount_text(amount, unit_decimals(unit), text)),
                      unit == UNIT_USD ? SLICE(" USD") : SLICE(" tokens"));
}

bool refusal_shows_need(const struct req *r, const struct gov_refusal *why)
{
    return why->unit != UNIT_REQUESTS && !view_hides_amounts(r->view, r->caller.key, why->counted);
}

static bool refusal_shows_limit(const struct req *r, const struct view_budget *b,
                                const struct gov_refusal *why)
{
    return b != NULL && !view_hides_amounts(r->view, r->caller.key, why->counted) &&
           view_personal_sees(r->view, r->caller.key, req_bound_user(r), &b->spec);
}

/* What a borrower has left would reveal what its pool has. */
static bool refusal_shows_funds(const struct req *r, const struct view_budget *b,
                                const struct gov_refusal *why)
{
    return refusal_shows_limit(r, b, why) &&
           (b->spec.borrow.max == 0 || r->caller.key->spec.see_amounts);
}

/* Returns @rest, after a sentence that names the pool if @b has one. */
static const char *refusal_pool(struct req *r, const struct view_budget *b,
                                const struct gov_refusal *why, const char *rest)
{
    const struct spec_borrow *borrow = b != NULL ? &b->spec.borrow : NULL;

    if (borrow == NULL || borrow->max == 0 || why->too_large || why->limit == 0) {
        return rest;
    }
    if (why->reach >= borrow->max) {
        return arena_printf(r->arena, " It may borrow at most %s from the pool %.*s.%s",
                            refusal_shows_limit(r, b, why)
                                ? refusal_amount(r, why->unit, borrow->max, false)
                                : "a fixed amount",
                            SLICE_FMT(borrow->from), rest);
    }
    return arena_printf(r->arena, " It borrows from the pool %.*s, which has too little %s.%s",
                        SLICE_FMT(borrow->from), why->code == GOV_RESERVED ? "free" : "left", rest);
}

/* Returns the sentence with the amounts that the caller may see, after a space and before @rest. */
static const char *refusal_amounts(struct req *r, const struct gov_refusal *why, i128 reserved,
                                   const char *rest)
{
    const struct view_budget *b = refusal_budget(r, why);
    const char *need, *left;

    if (!refusal_shows_need(r, why)) {
        return rest;
    }
    need = refusal_amount(r, why->unit, why->need, true);
    left = refusal_amount(r, why->unit, why->left, false);
    /* refusal_cause() has already said what a child key has left. */
    if (!refusal_shows_funds(r, b, why) ||
        (why->code == GOV_EXCEEDED && refusal_is_child_amount(r, why))) {
        return arena_printf(r->arena, " The request needs %s.%s", need, rest);
    }
    if (reserved < 0 || b->spec.share_millionth > 0) {
        return arena_printf(r->arena, " The request needs %s, and %s %s.%s", need,
                            b->spec.share_millionth > 0 ? "may have" : "the budget has", left,
                            rest);
    }
    return arena_printf(
        r->arena, " The request needs %s, and the budget has %s left, including %s reserved.%s",
        need, left, refusal_amount(r, why->unit, reserved, false), rest);
}

/* Returns the sentence that names the budget, without its full stop. */
static const char *refusal_cause(struct req *r, const struct gov_refusal *why)
{
    char window[WINDOW_TEXT_BYTES];

    if (why->code == GOV_RESERVED) {
        return arena_printf(r->arena,
                            "The rest of the budget %s (%s) is reserved by requests in flight",
                            why->budget, why->scope);
    }
    if (refusal_is_child_amount(r, why)) {
        return arena_printf(r->arena,
                            "The child key %s has %s left, which is too little for this request",
                            why->budget, refusal_amount(r, UNIT_USD, why->left, false));
    }
    if (why->prepaid) {
        return arena_printf(
            r->arena, "The prepaid budget %s (%s) has too little credit left for this request",
            why->budget, why->scope);
    }
    if (why->too_large) {
        return arena_printf(r->arena,
                            "This request may cost more than the budget %s (%s) allows for a "
                            "single request (max_request_share)",
                            why->budget, why->scope);
    }
    return arena_printf(
        r->arena, "The budget %s (%s) has too little left for this request in this window (%s)",
        why->budget, why->scope, attempt_window_name(why, window));
}

/* Returns what follows the headline. The usual cause would only repeat that, so it is shortened. */
static const char *refusal_details(struct req *r, const struct view_budget *b,
                                   const struct gov_refusal *why, struct refusal_advice advice)
{
    const bool is_usual = why->code == GOV_EXCEEDED && !why->prepaid && !why->too_large &&
                          !refusal_is_child_amount(r, why);
    const i128 reserved = why->code == GOV_RESERVED ? advice.reserved : -1;

    advice.sentences = refusal_pool(r, b, why, advice.sentences);
    if (is_usual && why->left > 0 && refusal_shows_need(r, why) && refusal_shows_funds(r, b, why)) {
        return arena_printf(r->arena, "The budget %s has %s left, and the request needs %s%s.%s",
                            why->budget, refusal_amount(r, why->unit, why->unspent, false),
                            refusal_amount(r, why->unit, why->need, true), advice.clause,
                            advice.sentences);
    }
    return arena_printf(
        r->arena, "%s%s.%s",
        is_usual ? arena_printf(r->arena, "The budget %s has too little left", why->budget)
                 : refusal_cause(r, why),
        advice.clause,
        why->left > 0 ? refusal_amounts(r, why, reserved, advice.sentences) : advice.sentences);
}

static const char *refusal_headline(struct req *r, const struct view_budget *b,
                                    const struct gov_refusal *why)
{
    return headline_of_budget(
        r, b, why,
        refusal_shows_limit(r, b, why) ? refusal_amount(r, why->unit, why->limit, false) : NULL);
}

static void attempt_extra(struct req *r, const struct view_budget *budget,
                          const struct gov_refusal *why, struct refusal_advice advice,
                          struct req_error *e)
{
    char text[CIVIL_TEXT_BYTES], amount[AMOUNT_TEXT_BYTES], window[WINDOW_TEXT_BYTES];
    char room[2048];
    struct buf b = buf_over(room, sizeof room);
    struct jsonw w;

    jsonw_init(&w, &b);
    jsonw_obj(&w);
    jsonw_kstr(&w, "name", why->budget);
    jsonw_kstr(&w, "scope", why->scope);
    jsonw_kstr(&w, "window", attempt_window_name(why, window));
    if (budget != NULL && budget->spec.borrow.max > 0) {
        jsonw_kslice(&w, "pool", budget->spec.borrow.from);
    }
    if (why->resets_at_ms > 0) {
        civil_text(why->resets_at_ms, text);
        jsonw_kstr(&w, "resets_at", text);
    }
    if ((r->caller.key->spec.see_amounts || refusal_is_child_amount(r, why)) &&
        !view_hides_amounts(r->view, r->caller.key, why->counted)) {
        int decimals = unit_decimals(why->unit);
        jsonw_kstr(&w, "limit", amount_text(why->limit, decimals, amount));
        jsonw_kstr(&w, "left", amount_text(why->left, decimals, amount));
        if (advice.reserved >= 0 && gov_refusal_is_for_credit(why)) {
            jsonw_kstr(&w, "reserved", amount_text(advice.reserved, decimals, amount));
        }
    }
    if (gov_refusal_is_for_credit(why) && refusal_shows_need(r, why)) {
        jsonw_kstr(&w, "needed", amount_text(why->need, unit_decimals(why->unit), amount));
    }
    if (why->code == GOV_EXCEEDED && advice.output_tokens > 0) {
        jsonw_ki64(&w, "affordable_output_tokens", advice.output_tokens);
    }
    jsonw_obj_end(&w);
    /* Strip the braces. */
    e->extra = arena_strdup(r->arena, slice_of(b.p + 1, b.n - 2));
}

/* Estimates when reserved budget will be free again, from the rate of recent settlements on this
 * node, with a second of jitter. */
static int64_t attempt_reserved_s(struct req *r, const struct gov_refusal *why)
{
    int64_t s = why->back_s > 0 ? why->back_s : RESERVED_RETRY_S_MAX;

    s += (int64_t)rng_below(&r->worker->rng, 2);
    return s < RESERVED_RETRY_S_MAX ? s : RESERVED_RETRY_S_MAX;
}

static void attempt_tell_reset(struct req *r, const struct gov_refusal *why, struct req_error *e)
{
    static const char *const quota_ids[] = {
        [WINDOW_ONCE] = "Budget",          [WINDOW_HOUR] = "BudgetPerHour",
        [WINDOW_DAY] = "BudgetPerDay",     [WINDOW_WEEK] = "BudgetPerWeek",
        [WINDOW_MONTH] = "BudgetPerMonth", [WINDOW_QUARTER] = "BudgetPerQuarter",
        [WINDOW_YEAR] = "BudgetPerYear",   [WINDOW_ROLLING] = "Budget"};
    const int64_t wait_ms = why->resets_at_ms - loop_cluster_ms(r->worker->loop);

    e->resets_at_ms = why->resets_at_ms;
    e->quota_id = quota_ids[why->every];
    if (wait_ms > 0 && wait_ms <= RETRY_AFTER_S_MAX * 1000) {
        e->retry_after_s = (wait_ms + 999) / 1000;
    }
}

static struct req_error refusal_exceeded(struct req *r, const struct view_budget *b,
                                         const struct gov_refusal *why,
                                         struct refusal_advice advice)
{
    const bool is_child = refusal_is_child_amount(r, why);
    struct req_error e;

    if (is_child && atomic_load(&view_budget_acct(r->caller.key->child->budget)->ended)) {
        e = refusal_error(r, 401, "key_revoked", "This child key has ended.");
    } else {
        e = refusal_error(r, why->status, "budget_exceeded", "%s %s", refusal_headline(r, b, why),
                          refusal_details(r, b, why, advice));
    }
    if (b != NULL && !is_child && !why->too_large && !advice.is_rerouted) {
        gov_budget_refused(r->worker->gov, b, why);
    }
    e.should_retry = 0;
    e.http_is_set = why->status_is_set;
    e.budget = arena_strdup(r->arena, slice_str(why->budget));
    if (!why->too_large) {
        attempt_tell_reset(r, why, &e);
    }
    return e;
}

static struct req_error refusal_unavailable(struct req *r, const struct gov_refusal *why)
{
    if (gov_disk_stalled(r->worker->gov)) {
        return refusal_error(r, 503, "disk_stalled",
                             "The disk of this node is stalled. Retry on another node.");
    }
    return refusal_error(r, 503, "budget_unavailable",
                         "The budget %s (%s) cannot be checked: this node has no contact with a "
                         "quorum%s%s. Retry, if possible on another node.",
                         why->budget, why->scope, why->overdraft != NULL ? ", and " : "",
                         why->overdraft != NULL ? why->overdraft : "");
}

static const char *refusal_doubt_remedy(struct req *r, const struct gov_refusal *why)
{
    if (refusal_is_child_amount(r, why)) { /* Its doubt cannot be freed. */
        return "";
    }
    return arena_printf(
        r->arena,
        " An admin can free it with quoratectl budget resolve --doubt %s --reason outage.",
        cure_quote(r->arena, slice_str(why->budget)));
}

/* Returns @rest, after a sentence about doubt if the request would fit without that. */
static const char *refusal_doubt(struct req *r, const struct view_budget *b,
                                 const struct gov_refusal *why, const char *rest)
{
    const bool is_presumed = why->need > why->unspent + why->doubt;
    const i128 doubt = why->doubt + (is_presumed && !why->prepaid ? why->presumed : 0);
    const char *amount = "an amount";

    if (why->need <= why->unspent || why->need > why->unspent + doubt || key_cure_is_customer(r)) {
        return rest;
    }
    if (view_personal_sees(r->view, r->caller.key, req_bound_user(r), &b->spec)) {
        amount = refusal_amount(r, why->unit, doubt, true);
    }
    if (is_presumed) {
        return arena_printf(r->arena,
                            " It would fit without %s of doubt, which a lost node may have spent. "
                            "An admin can free it as quoratectl doctor says.%s",
                            amount, rest);
    }
    return arena_printf(
        r->arena,
        " It would fit without %s of doubt, which calls without reported usage may have cost.%s%s",
        amount, refusal_doubt_remedy(r, why), rest);
}

struct req_error refusal_of_budget(struct req *r, const struct gov_refusal *why,
                                   struct refusal_advice advice)
{
    const struct view_budget *b = gov_refusal_is_for_credit(why) ? refusal_budget(r, why) : NULL;
    struct req_error e = {0};

    if (why->suspended) {
        e = refusal_error(r, 503, "budget_unavailable", REQ_CREDIT_SUSPENDED);
        e.is_final = true;
        return e;
    }
    if (gov_refusal_must_wait(why)) {
        e = refusal_error(r, 429, "budget_reserved",
                          "%s Credit of the prepaid budget %s (%s) is reserved or presumed spent "
                          "for requests whose outcome is not known yet. No payment is needed.",
                          refusal_headline(r, b, why), why->budget, why->scope);
        e.should_retry = 1;
        e.retry_after_s = RESERVED_RETRY_S_MAX;
        attempt_extra(r, b, why, advice, &e);
        return e;
    }
    if (b != NULL) {
        advice.sentences = refusal_doubt(r, b, why, advice.sentences);
    }
    switch (why->code) {
    case GOV_EXCEEDED:
        e = refusal_exceeded(r, b, why, advice);
        break;
    case GOV_RESERVED:
        if (b != NULL) {
            gov_budget_waits(r->worker->gov, b);
        }
        e = refusal_error(r, 429, "budget_reserved", "%s %s", refusal_headline(r, b, why),
                          refusal_details(r, b, why, advice));
        e.should_retry = 1;
        e.retry_after_s = attempt_reserved_s(r, why);
        break;
    case GOV_NO_ROOM:
        e = refusal_error(r, 429, "budget_exceeded", "%s", why->no_room);
        e.should_retry = 0;
        break;
    case GOV_CHANGED:
        e = refusal_error(r, 503, "budget_unavailable",
                          "The budget %s (%s) was changed while this request was waiting. Retry.",
                          why->budget, why->scope);
        e.should_retry = 1;
        break;
    case GOV_UNAVAILABLE:
        e = refusal_unavailable(r, why);
        e.should_retry = 1;
        e.retry_after_s = 1;
        e.is_final = true; /* Each further target would wait as long for the quorum. */
        break;
    }
    if (b != NULL && e.http != 401) {
        advice.cure.need = advice.cure.need > 0 ? advice.cure.need : why->need;
        e.cure = budget_cure_shortage(r, b, why, &advice.cure);
    }
    attempt_extra(r, b, why, advice, &e);
    return e;
}

static const char *refusal_explanation(struct req *r, const struct view_budget *b,
                                       const struct gov_refusal *why, struct refusal_advice advice,
                                       const char *rest)
{
    rest = refusal_pool(r, b, why, refusal_doubt(r, b, why, rest));
    return cure_disarm(arena_printf(r->arena, "%s%s.%s", refusal_cause(r, why), advice.clause,
                                    refusal_amounts(r, why, advice.reserved, rest)));
}

/* Returns a budget whose cheaper route takes the request, or NULL. The ledger names only @b, but
 * others may be just as short. A request that only has to wait keeps its model. */
static const struct view_budget *refusal_reroute(struct attempt *a, const struct view_budget *b,
                                                 const struct gov_refusal *why)
{
    const struct view_path *path = &a->req->budgets;

    if (why->code != GOV_EXCEEDED || why->suspended || gov_refusal_must_wait(why) ||
        (why->too_large && why->need <= why->unspent)) {
        return NULL;
    }
    for (size_t i = 0; i < path->n; i++) {
        const struct view_budget *it = path->budgets[i];
        if (it->spec.near_end.route.n > 0 &&
            (it == b ||
             (it->spec.mode == SPEC_MODE_HARD &&
              admission_need(&a->admission, &it->spec) > survey_room(a->worker->gov, it))) &&
            call_plan_cheaper(a->call, it)) {
            return it;
        }
    }
    return NULL;
}

void attempt_budget_refused(struct attempt *a, const struct gov_refusal *why, i128 reserved)
{
    const struct view_budget *b = refusal_budget(a->req, why);
    struct refusal_advice advice = {"", "", .reserved = reserved};
    struct gov_refusal quoted = *why;
    const bool is_short = b != NULL && gov_refusal_is_for_credit(why);
    const struct view_budget *near_end = is_short ? refusal_reroute(a, b, why) : NULL;
    const char *arithmetic = "";
    struct req_error e;

    advice.is_rerouted = near_end != NULL;
    if (is_short && why->unit != UNIT_REQUESTS) {
        arithmetic = refusal_advise(a, b, &quoted, &advice);
    }
    e = refusal_of_budget(a->req, &quoted, advice);
    if (near_end != NULL) {
        refusal_record(a, &e,
                       arena_printf(a->req->arena,
                                    "The budget %.*s cannot pay for this request, so the route "
                                    "%.*s is used.",
                                    SLICE_FMT(near_end->name),
                                    SLICE_FMT(near_end->spec.near_end.route)));
    } else if (is_short && arithmetic != NULL && !why->suspended && !gov_refusal_must_wait(why) &&
               e.http != 401) {
        refusal_record(a, &e, refusal_explanation(a->req, b, &quoted, advice, arithmetic));
    } else {
        refusal_set(a, &e);
    }
}
