/* Turns a budget's refusal into an error. The client gets a headline, what the request needs, and
 * the step that would help. The request's record gets the arithmetic, which `explain` shows. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/json.h"
#include "base/text/format.h"
#include "node/gov/lease/overdraft.h"
#include "node/gov/lease/refused.h"
#include "node/gov/view/gacct.h"
#include "node/gov/view/models/view_output.h"
#include "node/gov/view/models/view_rates.h"
#include "node/gov/view/people/view_personal.h"
#include "node/gov/view/view_child.h"
#include "node/pipeline/attempt/money/headline.h"
#include "node/pipeline/attempt/money/rate_limit.h"
#include "node/pipeline/attempt/money/sizing.h"
#include "node/pipeline/attempt/prepare/output_limit.h"
#include "node/pipeline/request/key_cure.h"

#define RESERVED_RETRY_S_MAX  5  /* Reservations are rarely held for longer. */
#define LIMIT_FIELD_BYTES_MAX 64 /* With the object around it in the Gemini API. */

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

static bool attempt_is_child_amount(const struct req *r, const struct gov_refusal *why)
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

/* Returns an amount for people, with its unit. Dollars keep their cents, and three digits below one
 * dollar. What is needed is rounded up and what is there down, so that the two never look equal. */
static const char *refusal_amount(struct req *r, enum unit unit, i128 amount, bool up)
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

static bool refusal_shows_need(const struct req *r, const struct gov_refusal *why)
{
    return why->unit != UNIT_REQUESTS && !view_hides_amounts(r->view, r->caller.key, why->counted);
}

static bool refusal_shows_funds(const struct req *r, const struct view_budget *b,
                                const struct gov_refusal *why)
{
    return b != NULL && !view_hides_amounts(r->view, r->caller.key, why->counted) &&
           view_personal_sees(r->view, r->caller.key, req_bound_user(r), &b->spec);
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
        (why->code == GOV_EXCEEDED && attempt_is_child_amount(r, why))) {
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
    if (attempt_is_child_amount(r, why)) {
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
                          !attempt_is_child_amount(r, why);
    const i128 reserved = why->code == GOV_RESERVED ? advice.reserved : -1;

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
        refusal_shows_funds(r, b, why) ? refusal_amount(r, why->unit, why->limit, false) : NULL);
}

static void attempt_extra(struct req *r, const struct gov_refusal *why,
                          struct refusal_advice advice, struct req_error *e)
{
    char text[CIVIL_TEXT_BYTES], amount[AMOUNT_TEXT_BYTES], window[WINDOW_TEXT_BYTES];
    struct jsonw w;
    struct buf b;

    buf_init(&b, 2048);
    (void)buf_reserve(&b, 256); /* One allocation is enough for most. */
    jsonw_init(&w, &b);
    jsonw_obj(&w);
    jsonw_kstr(&w, "name", why->budget);
    jsonw_kstr(&w, "scope", why->scope);
    jsonw_kstr(&w, "window", attempt_window_name(why, window));
    if (why->resets_at_ms > 0) {
        civil_text(why->resets_at_ms, text);
        jsonw_kstr(&w, "resets_at", text);
    }
    if ((r->caller.key->spec.see_amounts || attempt_is_child_amount(r, why)) &&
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
    buf_deinit(&b);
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
    const bool is_child = attempt_is_child_amount(r, why);
    struct req_error e;

    if (is_child && atomic_load(&view_budget_acct(r->caller.key->child->budget)->ended)) {
        e = refusal_error(r, 401, "key_revoked", "This child key has ended.");
    } else {
        e = refusal_error(r, why->status, "budget_exceeded", "%s %s", refusal_headline(r, b, why),
                          refusal_details(r, b, why, advice));
    }
    if (b != NULL && !is_child && !why->too_large) {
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
                         "quorum%s. Retry, if possible on another node.",
                         why->budget, why->scope,
                         overdraft_is_used_up(r->worker->gov, &r->budgets, why)
                             ? ", and its overdraft is used up or too small for this request"
                             : "");
}

/* Returns @rest, after a sentence about doubt if the request would fit without that. */
static const char *refusal_doubt(struct req *r, const struct view_budget *b,
                                 const struct gov_refusal *why, const char *hint, const char *rest)
{
    if (why->need <= why->unspent || why->need > why->unspent + why->doubt ||
        key_cure_is_customer(r)) {
        return rest;
    }
    return arena_printf(
        r->arena,
        " It would fit without %s of doubt, which calls without reported usage may have cost%s.%s",
        view_personal_sees(r->view, r->caller.key, req_bound_user(r), &b->spec)
            ? refusal_amount(r, why->unit, why->doubt, true)
            : "an amount",
        attempt_is_child_amount(r, why) ? "" : hint, rest);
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
        attempt_extra(r, why, advice, &e);
        return e;
    }
    if (b != NULL) {
        advice.sentences = refusal_doubt(r, b, why, "", advice.sentences);
    }
    switch (why->code) {
    case GOV_EXCEEDED:
        e = refusal_exceeded(r, b, why, advice);
        break;
    case GOV_RESERVED:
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
    attempt_extra(r, why, advice, &e);
    return e;
}

/* --- advice --- */

/* If even a prompt of this size does not fit, the budget is spent and no advice helps. */
#define ADVICE_SHORT_PROMPT 256
/* Where a limit can be lowered, a cure pays for this much output. */
#define ADVICE_AMPLE_OUTPUT 16384

static const char *advice_prompt(const struct attempt *a)
{
    const struct admission *r = &a->admission;
    long long tokens = r->facts.prompt - r->hidden_tokens;

    if (a->translation.facts->refers && a->price != NULL && tokens == a->price->max_input_tokens) {
        return arena_printf(
            a->req->arena,
            " The prompt has a file or stored content that is large or of unknown size, so it "
            "counts as the model's whole context of %lld tokens. Send a part of that content, "
            "send it as text, or leave it out.",
            tokens);
    }
    return arena_printf(a->req->arena,
                        " The prompt is too expensive: it may have up to %lld tokens. Shorten or "
                        "compact the conversation, or use a cheaper model.",
                        (long long)r->facts.prompt);
}

const char *refusal_allowance_step(struct req *r, const struct view_budget *b)
{
    const struct view_child *child = r->caller.key->child;

    if (child != NULL && b == child->budget) {
        return "give the child key an allowance (quoratectl run --allowance)";
    }
    return arena_printf(
        r->arena, "ask your operator to set allowance on the budget %.*s%s", SLICE_FMT(b->name),
        budget_allows(&b->spec) == ALLOWANCE_TOOLS ? " in place of hosted_tool_allowance" : "");
}

static int64_t advice_ample_output(const struct attempt *a, const struct view_budget *b)
{
    const int64_t ample = ADVICE_AMPLE_OUTPUT + a->translation.facts->thinking;

    return clamp_is_allowed(&a->admission, b) && !attempt_is_passthrough(a) &&
                   ample < a->admission.facts.output
               ? ample
               : a->admission.facts.output;
}

/* Makes an allowance the cure. A request reserves the largest allowance of all its budgets. */
static void advice_allow(const struct attempt *a, const struct view_budget *b, enum allowance kind,
                         i128 allowance, struct budget_cure *ret)
{
    const struct view_path *path = &a->req->budgets;
    const struct quote_prices prices = admission_prices(&a->admission);
    struct quote_facts facts = a->admission.facts;
    i128 amounts[UNIT_N_] = {0};
    struct bound bound;

    for (size_t i = 0; i < path->n; i++) {
        const struct spec_budget *s = &path->budgets[i]->spec;
        amounts[s->unit] = i128_max(amounts[s->unit], s == &b->spec ? allowance : s->allowance);
    }
    facts.output = advice_ample_output(a, b);
    bound = quote(&facts, &prices, (struct quote_policy){kind, amounts});
    *ret = (struct budget_cure){
        .allows = kind, .allowance = allowance, .need = bound_for_budget(&bound, &b->spec)};
}

/* Whether the request could use the budget's allowance, if that were not as large as its limit. */
static bool advice_allowance_never_fits(const struct attempt *a, const struct gov_refusal *why,
                                        const struct view_budget *b)
{
    const bool is_loose =
        a->admission.facts.reasoning > 0 || (a->price != NULL && a->price->routes);

    return b->spec.allowance >= why->limit && !why->prepaid &&
           !attempt_is_child_amount(a->req, why) &&
           (a->admission.hosted != NULL || (is_loose && b->spec.allows_all));
}

static const char *advice_hosted(const struct attempt *a, const struct view_budget *b,
                                 struct budget_cure *cure)
{
    if (admission_policy(&a->admission, &b->spec).allows != ALLOWANCE_NONE) {
        return arena_printf(a->req->arena,
                            " The allowance for the hosted tool %s does not fit. Remove the tool, "
                            "or lower the allowance.",
                            a->admission.hosted);
    }
    if (b->spec.allowance == 0) {
        advice_allow(a, b, ALLOWANCE_ALL, budget_cure_usual_allowance(b->spec.unit), cure);
    }
    return arena_printf(a->req->arena,
                        " The hosted tool %s is too expensive: its results may fill the model's "
                        "context several times. Remove it, or %s.",
                        a->admission.hosted, refusal_allowance_step(a->req, b));
}

static const char *advice_more_money(const struct attempt *a, const struct gov_refusal *why,
                                     const struct view_budget *b)
{
    if (attempt_is_child_amount(a->req, why)) {
        return " Give the child key a larger amount.";
    }
    if (why->too_large) {
        return " Ask your operator to raise max_request_share.";
    }
    if (b->spec.step > 0) { /* The link or the cure says who can raise it. */
        return "";
    }
    return why->prepaid ? " Add credit." : " Ask your operator to raise the budget.";
}

/* Returns the reason and the cure if an allowance would replace a part of the bound, or NULL. */
static const char *advice_allowance(const struct attempt *a, const struct view_budget *b,
                                    struct budget_cure *cure)
{
    const struct quote_facts *f = &a->admission.facts;
    const char *reason = "A router counts as the most expensive model that it can choose";

    /* An allowance that is set and was not reserved is even larger than the bound. */
    if (admission_policy(&a->admission, &b->spec).allows == ALLOWANCE_ALL ||
        budget_allows(&b->spec) == ALLOWANCE_ALL) {
        return NULL;
    }
    if (a->price == NULL || !a->price->routes) {
        if (f->reasoning == 0) {
            return NULL;
        }
        reason = arena_printf(
            a->req->arena, "%s, so %lld more tokens are reserved for it",
            view_output_is_uncovered(a->candidate.provider, a->candidate.model, a->price)
                ? "The output limit does not cover this model's hidden reasoning"
                : "The model's hidden reasoning is not known to obey the output limit",
            (long long)f->reasoning);
    }
    advice_allow(a, b, ALLOWANCE_ALL,
                 i128_max(b->spec.allowance, budget_cure_usual_allowance(b->spec.unit)), cure);
    return arena_printf(a->req->arena, " %s. To reserve a fixed amount instead, %s.", reason,
                        refusal_allowance_step(a->req, b));
}

/* The request would not fit even with a short prompt. */
static const char *advice_no_room(const struct attempt *a, const struct gov_refusal *why,
                                  const struct view_budget *b, struct budget_cure *cure)
{
    const struct admission *r = &a->admission;
    const struct chat_facts *f = a->translation.facts;
    const char *allowance;

    if (why->left <= 0) {
        return advice_more_money(a, why, b);
    }
    if (advice_allowance_never_fits(a, why, b)) {
        advice_allow(a, b, budget_allows(&b->spec),
                     i128_min(b->spec.allowance, budget_cure_usual_allowance(why->unit)), cure);
        return arena_printf(
            a->req->arena, " The allowance%s%s does not fit: it is not below the budget's limit.",
            r->hosted != NULL ? " for the hosted tool " : "", r->hosted != NULL ? r->hosted : "");
    }
    if ((allowance = advice_allowance(a, b, cure)) != NULL) {
        return allowance;
    }
    if (r->allowance != NULL && r->allowance->raised_for != NULL) {
        return arena_printf(
            a->req->arena,
            " The allowance for this model has risen for a day, because a response cost more.%s",
            advice_more_money(a, why, b));
    }
    if (r->hosted != NULL) {
        return advice_hosted(a, b, cure);
    }
    if (f->compacts || f->n_fallbacks > 0) {
        return " Compaction and provider-side fallbacks each reserve another run of a model. "
               "Leave them out.";
    }
    if (r->margin == NULL) {
        return advice_more_money(a, why, b);
    }
    return arena_printf(
        a->req->arena, " The model has a margin, because a response cost more than was reserved.%s",
        advice_more_money(a, why, b));
}

/* @output is the limit that would fit. */
static const char *advice_cure(const struct attempt *a, const struct gov_refusal *why,
                               const struct view_budget *b, int64_t output,
                               struct budget_cure *cure)
{
    const struct quote_facts *f = &a->admission.facts;
    const char *allowance;

    if (attempt_is_passthrough(a) || f->choices == 0) {
        const bool draws = a->call->operation != NULL &&
                           slice_starts(slice_str(a->call->operation), SLICE("images/"));
        if (why->code == GOV_RESERVED) {
            return "";
        }
        return draws && why->left > 0 ? " A lower n, size or quality may fit."
                                      : advice_more_money(a, why, b);
    }
    if (why->code == GOV_RESERVED) {
        if ((allowance = advice_allowance(a, b, cure)) != NULL) {
            return allowance;
        }
        return !clamp_is_allowed(&a->admission, b) && output > 0
                   ? " More requests fit at once with a lower "
                     "max_tokens, or with clamp on the budget."
                   : "";
    }
    if (output > 0 && !clamp_is_allowed(&a->admission, b)) {
        /* Neither a customer nor the parent of a child key can set clamp. */
        if (!why->prepaid && !attempt_is_child_amount(a->req, why) &&
            clamp_useful(&a->admission) < f->output) {
            cure->clamp = true;
            cure->need =
                admission_need_for(&a->admission, &b->spec, f->prompt, clamp_useful(&a->admission));
        }
        return arena_printf(a->req->arena,
                            " The output limit of %lld tokens is too expensive. Lower it, or ask "
                            "your operator to set clamp on the budget.",
                            (long long)f->output);
    }
    if (why->left <= 0 ||
        admission_need_for(&a->admission, &b->spec, ADVICE_SHORT_PROMPT, 1) > why->left) {
        return advice_no_room(a, why, b, cure);
    }
    /* A shorter prompt is no help if the lowest useful output limit alone does not fit. */
    return output > 0 && (output <= a->translation.facts->thinking || f->prompt < output ||
                          admission_need_for(&a->admission, &b->spec, 0,
                                             clamp_useful(&a->admission)) > why->left)
               ? advice_more_money(a, why, b)
               : advice_prompt(a);
}

/* Returns the sentence about the largest part of the bound, after a space and before @cure. */
static const char *advice_largest(const struct attempt *a, const struct gov_refusal *why,
                                  const struct spec_budget *b, const char *cure)
{
    static const char *const names[QUOTE_PARTS] = {
        [QUOTE_PROMPT] = "the prompt",          [QUOTE_OUTPUT] = "the output",
        [QUOTE_REASONING] = "hidden reasoning", [QUOTE_TOOLS] = "hosted tools",
        [QUOTE_FURTHER] = "further model runs", [QUOTE_ALLOWANCE] = "the allowance",
        [QUOTE_MARGIN] = "the model's margin"};
    const struct quote_prices prices = admission_prices(&a->admission);
    i128 parts[QUOTE_PARTS];
    size_t largest = 0;
    bool has_fee;

    if (a->api->bound != NULL || a->admission.facts.choices == 0 ||
        !refusal_shows_need(a->req, why)) {
        return cure;
    }
    quote_parts(&a->admission.facts, &prices, admission_policy(&a->admission, b), why->counted,
                parts);
    for (size_t i = 0; i < QUOTE_PARTS; i++) {
        largest = parts[i] > parts[largest] ? i : largest;
    }
    has_fee = largest == QUOTE_PROMPT && why->unit == UNIT_USD && a->admission.facts.fees > 0;
    return arena_printf(a->req->arena, " The largest part is %s for %s%s.%s",
                        refusal_amount(a->req, why->unit, parts[largest], true), names[largest],
                        has_fee ? " and the model's fee per request" : "", cure);
}

/* Programs parse "max_tokens N would fit", so any other name of the field follows that. */
static const char *advice_limit_field(const struct attempt *a)
{
    const enum dialect d = a->req->dialect;

    if (d == DIALECT_OPENAI && a->api->input != CALL_INPUT_PROMPT && output_limit_needs_newer(a)) {
        return " (as max_completion_tokens)";
    }
    if (d == DIALECT_RESPONSES) {
        return " (as max_output_tokens)";
    }
    return d == DIALECT_GEMINI ? " (as maxOutputTokens)" : "";
}

/* Whether only more money would help, and the client's message already has all amounts. */
static bool advice_is_plain(const struct attempt *a, const struct view_budget *b,
                            const struct gov_refusal *why, const struct refusal_advice *advice,
                            const char *cure)
{
    return why->code == GOV_EXCEEDED && why->left > 0 && why->doubt == 0 && advice->reserved <= 0 &&
           advice->output_tokens <= 0 && a->admission.facts.fees == 0 &&
           strcmp(cure, advice_more_money(a, why, b)) == 0;
}

/* Returns the advice for the record, which starts with the arithmetic, or NULL if that would add
 * nothing to the client's message. */
static const char *advice_give(struct attempt *a, const struct view_budget *b,
                               struct gov_refusal *why, struct refusal_advice *ret)
{
    struct quote_facts *f = &a->admission.facts;
    const int64_t fits =
        why->left > 0 ? clamp_affordable(&a->admission, &b->spec, f->prompt, why->left) : -1;
    /* The suggestion must still fit when the client adds it to a request that has no limit. */
    const int64_t added = a->translation.facts->max_output < 0 ? LIMIT_FIELD_BYTES_MAX : 0;
    const int64_t suggested = added > 0 && fits > 0 ? clamp_affordable(&a->admission, &b->spec,
                                                                       f->prompt + added, why->left)
                                                    : fits;
    const char *cure = advice_cure(a, why, b, fits, &ret->cure);

    ret->sentences = cure;
    if (ret->cure.need == 0 && why->code == GOV_EXCEEDED) {
        const int64_t ample = advice_ample_output(a, b);
        ret->cure.need = ample < f->output && f->choices > 0
                             ? admission_need_for(&a->admission, &b->spec, f->prompt, ample)
                             : admission_need(&a->admission, &b->spec);
    }

    /* With clamp, the request would be served as soon as its lowest limit fits. */
    if (why->code == GOV_EXCEEDED && clamp_is_allowed(&a->admission, b) &&
        !attempt_is_passthrough(a) && f->choices > 0 && fits < clamp_useful(&a->admission) &&
        clamp_useful(&a->admission) < f->output &&
        admission_need_for(&a->admission, &b->spec, f->prompt, clamp_useful(&a->admission)) >
            why->left) {
        f->output = clamp_useful(&a->admission);
        f->metered = false;
        admission_requote(&a->admission);
        cure = arena_printf(a->req->arena, " Clamping does not go below %lld tokens.%s",
                            (long long)f->output, cure);
    }
    why->need = admission_need(&a->admission, &b->spec);
    ret->output_tokens = suggested;
    if (why->code == GOV_EXCEEDED && suggested > 0) {
        ret->clause = arena_printf(a->req->arena, "; max_tokens %lld would fit%s%s",
                                   (long long)suggested, advice_limit_field(a),
                                   suggested <= a->translation.facts->thinking
                                       ? ", but budget_tokens alone may exceed that"
                                       : "");
    }
    return advice_is_plain(a, b, why, ret, cure) ? NULL : advice_largest(a, why, &b->spec, cure);
}

static const char *refusal_explanation(struct req *r, const struct view_budget *b,
                                       const struct gov_refusal *why, struct refusal_advice advice,
                                       const char *rest)
{
    rest = refusal_doubt(r, b, why, " (see quoratectl budget resolve --help)", rest);
    return cure_disarm(arena_printf(r->arena, "%s%s.%s", refusal_cause(r, why), advice.clause,
                                    refusal_amounts(r, why, advice.reserved, rest)));
}

void attempt_budget_refused(struct attempt *a, const struct gov_refusal *why, i128 reserved)
{
    const struct view_budget *b = refusal_budget(a->req, why);
    struct refusal_advice advice = {"", "", .reserved = reserved};
    struct gov_refusal quoted = *why;
    const bool is_short = b != NULL && gov_refusal_is_for_credit(why);
    const char *arithmetic = "";
    struct req_error e;

    if (is_short && why->unit != UNIT_REQUESTS) {
        arithmetic = advice_give(a, b, &quoted, &advice);
    }
    e = refusal_of_budget(a->req, &quoted, advice);
    if (is_short && arithmetic != NULL && !why->suspended && !gov_refusal_must_wait(why) &&
        e.http != 401) {
        refusal_record(a, &e, refusal_explanation(a->req, b, &quoted, advice, arithmetic));
    } else {
        refusal_set(a, &e);
    }
}
