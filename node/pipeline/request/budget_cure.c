#include "node/pipeline/request/budget_cure.h"

#include "base/clock.h"
#include "base/http/url.h"
#include "base/jsonw.h"
#include "base/levels.h"
#include "node/gov/lease/each/each.h"
#include "node/gov/view/people/view_personal.h"
#include "node/pipeline/request/key_cure.h"
#include "raft/command/reason.h"

#define USUAL_ALLOWANCE_TOKENS 50000

i128 budget_cure_usual_allowance(enum unit unit)
{
    return unit == UNIT_USD ? PUSD_PER_USD / 4 : USUAL_ALLOWANCE_TOKENS;
}

static const char *cure_amount(const struct req *r, enum unit unit, i128 amount)
{
    return amount_text(amount, unit_decimals(unit), arena_alloc(r->arena, AMOUNT_TEXT_BYTES));
}

static i128 cure_rounded(enum unit unit, i128 amount)
{
    return cure_round(amount, unit == UNIT_USD ? PUSD_PER_USD / 100 : 1);
}

static bool cure_is_child(const struct req *r, const struct view_budget *b)
{
    return r->caller.key->child != NULL && b == r->caller.key->child->budget;
}

/* Returns the changes of @c, each after a space. */
static const char *cure_changes(const struct req *r, const struct view_budget *b,
                                const struct budget_cure *c)
{
    const char *field = "allowance=";

    if (c->allows == ALLOWANCE_NONE) {
        return c->clamp && !cure_is_child(r, b) ? " clamp=true" : "";
    }
    if (cure_is_child(r, b)) {
        return arena_printf(r->arena, " --allowance %susd", cure_amount(r, UNIT_USD, c->allowance));
    }
    if (budget_allows(&b->spec) == ALLOWANCE_TOOLS) {
        field = c->allows == ALLOWANCE_TOOLS ? "hosted_tool_allowance="
                                             : "hosted_tool_allowance- allowance=";
    }
    return arena_printf(r->arena, " %s%s", field, cure_amount(r, b->spec.unit, c->allowance));
}

/* One value of a budget with `each` has no fields of its own. */
static const char *cure_set_budget(const struct req *r, const struct view_budget *b,
                                   const char *changes)
{
    const struct slice name = b->spec.of.n > 0 ? b->spec.of : b->name;

    return changes[0] != 0 ? cure_set(r->arena, "budget", name, changes + 1) : NULL;
}

/* A small budget keeps half for the rest of the request. */
static i128 cure_first_allowance(const struct req *r, const struct view_budget *b)
{
    const i128 usual = budget_cure_usual_allowance(b->spec.unit);
    const bool sees = cure_is_child(r, b) ||
                      view_personal_sees(r->view, r->caller.key, req_bound_user(r), &b->spec);

    return i128_max(b->spec.allowance,
                    sees && b->spec.limit > 1 ? i128_min(usual, b->spec.limit / 2) : usual);
}

const char *budget_cure_unbounded(const struct req *r, const struct view_path *path,
                                  enum allowance kind)
{
    const char *command = NULL, *run = "";

    for (size_t i = 0; i < path->n; i++) {
        const struct view_budget *b = path->budgets[i];
        const struct budget_cure c = {.allows = ALLOWANCE_ALL,
                                      .allowance = cure_first_allowance(r, b)};
        if (b->spec.mode != SPEC_MODE_HARD || b->spec.unit == UNIT_REQUESTS ||
            budget_allows(&b->spec) >= kind) {
            continue;
        }
        if (view_hides_amounts(r->view, r->caller.key, budget_counted(&b->spec))) {
            return "";
        }
        if (cure_is_child(r, b)) {
            run = key_cure_run(r, b->spec.limit, cure_changes(r, b, &c));
        } else {
            command = cure_both(r->arena, command, cure_set_budget(r, b, cure_changes(r, b, &c)));
        }
    }
    /* The next child key inherits the allowance of the budgets above it. */
    return command != NULL ? key_cure_by_admin(r, command) : run;
}

/* --- more money --- */

/* Returns a limit with room for the request and for what follows it. */
static i128 cure_limit(const struct gov_refusal *why, i128 need)
{
    const i128 spent = i128_max(0, why->limit - why->unspent);
    i128 limit;

    if (need <= why->unspent) {
        return why->limit;
    }
    limit = cure_rounded(why->unit, spent + i128_max(2 * need, why->limit / 4));
    ASSERT(limit > why->limit && limit - spent >= need);
    return limit;
}

/* Returns an increase that is enough, and reveals neither the limit nor what is left. */
static i128 cure_increase(const struct gov_refusal *why, i128 need)
{
    return cure_round(2 * need - i128_min(why->unspent, 0),
                      why->unit == UNIT_USD ? PUSD_PER_USD : 10);
}

/* The key of a run always has a name and clamp. */
static bool cure_may_be_run(const struct view_child *child)
{
    return child->budget->spec.clamp && !slice_ends(child->path, child->id);
}

static const char *cure_child(const struct req *r, const struct view_budget *b,
                              const struct gov_refusal *why, const struct budget_cure *c)
{
    const i128 limit = cure_limit(why, c->need);
    const char *run = key_cure_run(r, limit, cure_changes(r, b, c)), *top_up;

    if (c->allows != ALLOWANCE_NONE) {
        return run;
    }
    if (limit == why->limit) {
        return "";
    }
    if (cure_may_be_run(r->caller.key->child)) {
        return arena_printf(r->arena, "%s The parent key's holder can also top it up.", run);
    }
    top_up = arena_printf(
        r->arena,
        "curl \"${QUORATE_GATEWAYS%%%%[ ,]*}/v1/quorate/keys/%.*s/top-up\" "
        "--oauth2-bearer \"$QUORATE_KEY\" -d '%s'",
        SLICE_FMT(b->name),
        jsonw_single(r->arena, "amount", slice_str(cure_amount(r, UNIT_USD, limit - why->limit)))
            .p);
    return cure_sentence(r->arena, "The parent key's holder", top_up);
}

static struct slice cure_customer(const struct req *r, const struct view_budget *b)
{
    const struct spec_match *m = &b->spec.match;
    const struct slice values[] = {m->user, m->key, m->session};

    /* The name may hold only a hash of the value, but the match has the value itself. */
    for (size_t i = 0; b->spec.of.n > 0 && i < ARRAY_LEN(values) + m->n_tags; i++) {
        const struct slice value =
            i < ARRAY_LEN(values) ? values[i] : m->tags[i - ARRAY_LEN(values)].value;
        if (slice_eq(fsm_each_name(r->arena, b->spec.of, value), b->name)) {
            return value;
        }
    }
    return SLICE("");
}

/* Raises the amount of @b to @limit for a while. That takes a grant, since carry and grants would
 * come on top of an absolute override. No grant lifts a stop, though. */
static const char *cure_override(const struct req *r, const struct view_budget *b,
                                 const struct gov_refusal *why, i128 limit)
{
    const bool grants = why->limit > 0;
    char reset[CIVIL_TEXT_BYTES];
    const char *until = "30d";

    if (why->every == WINDOW_ROLLING) {
        until = arena_printf(r->arena, "%llds", (long long)(why->rolling_ms / 1000));
    } else if (why->resets_at_ms > 0) {
        civil_text(why->resets_at_ms, reset);
        until = reset;
    }
    return arena_printf(r->arena, "quoratectl budget override %s %s%s --until %s --reason %s",
                        cure_quote(r->arena, b->name), grants ? "+" : "",
                        cure_amount(r, why->unit, grants ? limit - why->limit : limit), until,
                        r->id);
}

static const char *cure_ask(const struct req *r, const struct view_budget *b, i128 more)
{
    return cure_sentence(
        r->arena, "With your API key in the file that QUORATE_TOKEN_FILE names, you",
        arena_printf(r->arena, "quoratectl budget ask %s %s --reason %s",
                     cure_quote(r->arena, b->name), cure_amount(r, b->spec.unit, more), r->id));
}

/* Whether the caller's user could log in, and would find @b among their budgets. */
static bool cure_can_log_in(const struct req *r, const struct view_budget *b)
{
    const struct slice user = r->caller.key->user.n > 0 ? r->caller.key->user : r->caller.subject;

    return r->worker->oidc != NULL && view_has_self_service(r->view) &&
           slice_find(user, '@') < user.n && r->exchange != NULL &&
           !view_hides_amounts(r->view, r->caller.key, budget_counted(&b->spec));
}

static bool cure_has_steps(const struct req *r, const struct view_budget *b)
{
    return b->spec.step > 0 && cure_can_log_in(r, b);
}

static bool cure_may_ask(const struct req *r, const struct view_budget *b)
{
    return view_has_self_service(r->view) && req_bound_user(r).n > 0 && b->spec.match.user.n > 0 &&
           view_user_is_same(r->view, b->spec.match.user, req_bound_user(r));
}

static const char *cure_dashboard(const struct req *r)
{
    return url_reachable(r->worker->admin_url, exchange_request(r->exchange)->authority, r->arena);
}

/* Words follow the link, because a terminal may take a full stop for a part of it. */
static const char *cure_open(const struct req *r, const char *purpose, const char *url)
{
    return arena_printf(r->arena, "%s, open %s in a browser and log in", purpose, url);
}

static const char *cure_step(const struct req *r, const struct view_budget *b, const char *purpose)
{
    return cure_open(r, purpose, cure_approval_url(r->arena, cure_dashboard(r), b->name));
}

static bool cure_steps_suffice(const struct spec_budget *b, const struct gov_refusal *why)
{
    /* A node does not know how much of its limit has rolled over. */
    const i128 room = i128_min(b->steps_max, b->limit + b->rollover + b->steps_max - why->limit);

    return why->code == GOV_EXCEEDED && !why->too_large && why->limit > 0 &&
           why->limit >= b->limit && room > 0 && why->need <= why->unspent + room;
}

const char *budget_cure_link(const struct req *r, const struct view_budget *b,
                             const struct gov_refusal *why)
{
    if (why->code != GOV_EXCEEDED || why->too_large || why->prepaid || why->limit == 0 ||
        !cure_can_log_in(r, b)) {
        return "";
    }
    if (b->spec.step > 0 && cure_steps_suffice(&b->spec, why)) {
        return cure_step(r, b, "; to approve more yourself");
    }
    return cure_may_ask(r, b) && !key_cure_is_customer(r)
               ? cure_open(r, "; to ask for more",
                           arena_printf(r->arena, "%s/ui/#/me", cure_dashboard(r)))
               : "";
}

static const char *cure_visible(const struct req *r, const struct view_budget *b,
                                const struct gov_refusal *why, const struct budget_cure *c)
{
    const struct spec_budget *s = &b->spec;
    const i128 limit = cure_limit(why, c->need);
    const bool is_teams = s->of.n > 0 && match_only(s->match.team).n > 0 && s->match.key.n == 0 &&
                          s->match.user.n + s->match.session.n + s->match.n_tags > 0 &&
                          budget_counted(s) != COUNTED_COST;
    const char *changes = cure_changes(r, b, c), *override = NULL;

    if (s->share_millionth > 0 && limit > 0 && c->need > limit * s->share_millionth / 1000000) {
        char text[AMOUNT_TEXT_BYTES];
        changes = arena_printf(r->arena, "%s max_request_share=%s", changes,
                               amount_text(i128_min(100, 110 * c->need / limit + 1), 2, text));
    }
    /* No approval raises a limit of 0. */
    if (changes[0] == 0 && limit > why->limit && why->limit > 0 && cure_may_ask(r, b)) {
        return cure_ask(r, b, limit - why->limit);
    }
    if (limit > why->limit && (s->of.n > 0 || why->limit != s->limit)) {
        override = cure_override(r, b, why, limit);
    } else if (limit > why->limit) {
        changes = arena_printf(r->arena, "%s limit=%s", changes, cure_amount(r, s->unit, limit));
    }
    return cure_sentence(r->arena, is_teams && override == NULL ? "A team admin" : CURE_ADMIN,
                         cure_both(r->arena, cure_set_budget(r, b, changes), override));
}

static const char *cure_hidden(const struct req *r, const struct view_budget *b,
                               const struct gov_refusal *why, const struct budget_cure *c)
{
    const char *changes =
        arena_printf(r->arena, "%s%s", cure_changes(r, b, c),
                     why->too_large && c->need > why->left ? " max_request_share-" : "");

    if (c->need > why->unspent) {
        if (why->limit != b->spec.limit) {
            return ""; /* An override can only be replaced by a whole limit. */
        }
        changes = arena_printf(r->arena, "%s limit+=%s", changes,
                               cure_amount(r, why->unit, cure_increase(why, c->need)));
    }
    return cure_sentence(r->arena, CURE_ADMIN, cure_set_budget(r, b, changes));
}

const char *budget_cure_shortage(const struct req *r, const struct view_budget *b,
                                 const struct gov_refusal *why, const struct budget_cure *c)
{
    if (cure_is_child(r, b)) {
        return cure_child(r, b, why, c);
    }
    if (why->prepaid && why->code == GOV_EXCEEDED) {
        return key_cure_credit(r, b->spec.of.n > 0 ? b->spec.of : b->name, cure_customer(r, b),
                               cure_increase(why, i128_max(c->need, why->need)));
    }
    if (cure_has_steps(r, b) && cure_steps_suffice(&b->spec, why)) {
        const i128 missing = cure_rounded(why->unit, i128_max(0, why->need - why->unspent));

        /* The dashboard may be out of reach, or an admin's override may allow no step. */
        return key_cure_is_customer(r) ? "" : cure_ask(r, b, i128_max(b->spec.step, missing));
    }
    if (key_cure_is_customer(r) || view_hides_amounts(r->view, r->caller.key, why->counted)) {
        return "";
    }
    return view_personal_sees(r->view, r->caller.key, req_bound_user(r), &b->spec)
               ? cure_visible(r, b, why, c)
               : cure_hidden(r, b, why, c);
}

const char *budget_cure_cut(const struct req *r)
{
    for (size_t i = 0; i < r->budgets.n; i++) {
        const struct view_budget *b = r->budgets.budgets[i];
        if (b->spec.unit != UNIT_REQUESTS && cure_has_steps(r, b)) {
            return cure_step(r, b, "; to check yours and approve more");
        }
    }
    return "";
}

/* The Raft log fixes the message, which alone names the budget. */
const char *budget_cure_set_aside(const struct req *r, const char *why, i128 amount)
{
    const struct reason reason = reason_of(why);
    struct view_path path;

    (void)view_path_find(r->view, r->caller.key, &r->caller.attribution, SLICE(""), SLICE(""),
                         &path);
    for (size_t i = 0; i < path.n && !key_cure_is_customer(r); i++) {
        const struct view_budget *b = path.budgets[i];

        if (reason.code == REASON_TOO_LITTLE_LEFT && slice_eq(reason.values[0], b->name)) {
            const char *more = cure_amount(r, UNIT_USD, cure_round(2 * amount, PUSD_PER_USD));
            const char *who = arena_printf(r->arena,
                                           "To raise the budget%s, which is enough unless it is "
                                           "overspent or has an override, an admin",
                                           b->spec.of.n > 0 ? " for everyone" : "");
            const char *cure = cure_sentence(
                r->arena, who, cure_set_budget(r, b, arena_printf(r->arena, " limit+=%s", more)));
            return cure_has_steps(r, b)
                       ? arena_printf(r->arena, "%s.%s",
                                      cure_step(r, b, " To approve more yourself"), cure)
                       : cure;
        }
    }
    return "";
}
