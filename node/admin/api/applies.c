/* GET applies and GET status/teams: what applies to a team, key or user. */
#include "node/admin/api/applies.h"

#include <string.h>

#include "base/body/body.h"
#include "node/admin/api/listing.h"
#include "node/admin/api/status/status.h"
#include "node/admin/self/entitlements.h"
#include "node/admin/self/personal_key.h"
#include "node/telemetry/model/statement.h"

static void applies_write_text(struct jsonw *w, const char *key, struct slice text)
{
    if (text.n > 0) {
        jsonw_kslice(w, key, text);
    }
}

/* Opens the object. */
static void applies_write_rule(const struct applies_rule *r, struct jsonw *w)
{
    const struct body match = body_get(body_of_text(r->resource.spec), "match");

    jsonw_obj(w);
    jsonw_kslice(w, "name", r->name);
    if (r->is_shown) {
        jsonw_kraw(w, "match",
                   body_is_given(match)
                       ? slice_of(r->resource.spec.p + body_offset(match), body_size(match))
                       : SLICE("{}"));
    }
    applies_write_text(w, "each", r->each);
    jsonw_kbool(w, "partial", r->is_partial);
}

static void applies_write_budget(const struct budget_report *report, const struct applies_rule *r,
                                 struct jsonw *w)
{
    const struct spec_budget *b = &r->spec.budget;
    const struct account_view *a = &r->account;
    char window[WINDOW_TEXT_BYTES];

    applies_write_rule(r, w);
    jsonw_kstr(w, "unit", unit_name(b->unit));
    jsonw_kstr(w, "mode", spec_mode_name(b->mode));
    jsonw_kstr(w, "window", window_text(b->window.every, b->window.rolling_ms, window));
    jsonw_kbool(w, "prepaid", b->prepaid);
    jsonw_kbool(w, "refusing", r->is_refusing);
    budgets_write_state(report, a, r->is_refusing, r->is_shown && r->has_account, w);
    if (!a->pending && a->resets_at_ms > 0) {
        budgets_time(w, "resets_at", a->resets_at_ms);
    }
    if (r->is_shown && (r->has_account || !b->prepaid)) {
        budgets_write_limit(a, w);
    }
    if (r->is_shown && r->has_account) {
        budgets_amount(w, "spent", a->posted, a->unit);
        budgets_amount(w, "left", i128_max(0, applies_left(a)), a->unit);
        jsonw_ku64(w, "used_percent", budgets_percent(a));
    }
    jsonw_obj_end(w);
}

/* Returns the tightest budget that covers all requests, or NULL. */
static const struct applies_rule *applies_tightest(const struct applies *a)
{
    for (size_t i = 0; i < a->budgets.n; i++) {
        if (!a->budgets.v[i]->is_partial) {
            return a->budgets.v[i];
        }
    }
    return NULL;
}

/* What the next request would meet. */
static struct status applies_status(const struct applies *a, enum key_verdict verdict)
{
    const struct applies_rule *tightest = applies_tightest(a);
    const char *state = personal_key_state(verdict);

    if (verdict == KEY_TEAM_BLOCKED || (verdict == KEY_OK && a->spec.blocked)) {
        return (struct status){"blocked", "the team is blocked"};
    }
    if (verdict != KEY_OK) {
        return (struct status){state,
                               arena_printf(a->arena, "the key%s is %s",
                                            a->has_ended_source ? " that it acts as" : "", state)};
    }
    if (tightest != NULL && tightest->is_refusing) {
        return (struct status){"refusing", arena_printf(a->arena, "the budget %.*s is refusing",
                                                        SLICE_FMT(tightest->name))};
    }
    return (struct status){state, NULL};
}

static void applies_write_state(const struct applies *a, enum key_verdict verdict, struct jsonw *w)
{
    const struct applies_rule *tightest = applies_tightest(a);
    const struct status status = applies_status(a, verdict);

    status_write(status, w);
    jsonw_kstr(w, "state", strcmp(status.state, "refusing") == 0 ? "active" : status.state);
    jsonw_kbool(w, "refusing", tightest != NULL && tightest->is_refusing);
    jsonw_kbool(w, "truncated", a->is_truncated);
}

/* Each rate is an item, and the lowest of a kind comes first. Those that the caller cannot read
 * follow, without their values. */
static void applies_write_limits(const struct applies *a, struct jsonw *w)
{
    jsonw_karr(w, "limits");
    for (int m = 0; m < METER_N_; m++) {
        const struct applies_rule *sorted[APPLIES_RULES_MAX];
        int64_t order[APPLIES_RULES_MAX];
        size_t n = 0;

        for (struct applies_rule *const *r = a->limits.v; r < a->limits.v + a->limits.n; r++) {
            const int64_t limit = (*r)->spec.limit.rates.of[m];
            const int64_t place = (*r)->is_shown ? limit : INT64_MAX;
            size_t at = n;

            if (limit < 0) {
                continue;
            }
            for (n++; at > 0 && order[at - 1] > place; at--) {
                sorted[at] = sorted[at - 1];
                order[at] = order[at - 1];
            }
            sorted[at] = *r;
            order[at] = place;
        }
        for (size_t i = 0; i < n; i++) {
            applies_write_rule(sorted[i], w);
            jsonw_kstr(w, "rate", permit_meter_name((enum meter)m));
            if (sorted[i]->is_shown) {
                jsonw_ki64(w, "limit", order[i]);
            }
            jsonw_obj_end(w);
        }
    }
    jsonw_arr_end(w);
}

/* Whether the filter of @alert requires another team or key. Any other is shown to the reader. */
static bool applies_is_excluded(const struct applies *a, const struct spec_alert *alert)
{
    const struct entity own = {.item.row = {.team = a->team, .key = a->key.id}};
    bool is_excluded = false;
    struct jsonw_object query;
    struct errmsg ignored;
    struct statement s;

    if (alert->filter.n == 0) {
        return false;
    }
    jsonw_kslice(jsonw_begin(&query), "from", alert->source);
    jsonw_kslice(&query.w, "filter", alert->filter);
    if (statement_read(&s, jsonw_finish(&query, a->arena), 0, &ignored) == 0) {
        for (size_t i = 0; i < s.n_terms && !is_excluded; i++) {
            const struct predicate *p = s.terms[i];

            is_excluded = (p->op == PREDICATE_IN || p->op == PREDICATE_LIKE) &&
                          field_is_word("team key", p->operand.name) &&
                          operand_text(&p->operand, &own).n > 0 && !predicate_matches(p, &own);
        }
    }
    statement_end(&s);
    return is_excluded;
}

/* Writes the thresholds of @r that @of has too. An alert takes them out, so none comes twice. */
static void applies_write_thresholds(struct applies_rule *r, const struct resource *by,
                                     struct spec_percents of, struct jsonw *w)
{
    struct spec_percents *own = &r->spec.budget.alerts;

    for (size_t i = 0; r->is_shown && i < of.n; i++) {
        uint8_t *at = of.of[i] > 0 ? memchr(own->of, of.of[i], own->n) : NULL;

        if (at != NULL) {
            *at = 0;
            jsonw_obj(w);
            jsonw_kstr(w, "kind", kind_name(by->kind));
            jsonw_kslice(w, "name", by->name);
            jsonw_kslice(w, "budget", r->resource.name);
            jsonw_ku64(w, "percent", of.of[i]);
            jsonw_obj_end(w);
        }
    }
}

static void applies_write_alerts(struct applies *a, struct jsonw *w)
{
    struct applies_rule **const budgets = a->budgets.v, **const end = budgets + a->budgets.n;
    size_t n = 0;

    jsonw_karr(w, "alerts");
    for (struct resource r = {0}; fsm_next(a->report->fsm, KIND_ALERT, &r);) {
        const struct body spec = body_of_text(r.spec);
        struct spec s;

        if ((body_type(body_get(spec, "team")) == BODY_STRING &&
             !body_is(body_get(spec, "team"), a->team)) ||
            !subtree_shows(a->report->call, KIND_ALERT, r.name) ||
            !applies_read(a, KIND_ALERT, r.name, &s) || applies_is_excluded(a, &s.alert)) {
            continue;
        }
        for (struct applies_rule **b = budgets; b < end; b++) {
            if (slice_eq((*b)->resource.name, s.alert.budget)) {
                applies_write_thresholds(*b, &r, s.alert.thresholds, w);
            }
        }
        if (s.alert.budget.n > 0 || n++ >= APPLIES_RULES_MAX) {
            continue;
        }
        jsonw_obj(w);
        jsonw_kstr(w, "kind", "alert");
        jsonw_kslice(w, "name", r.name);
        applies_write_text(w, "measure", s.alert.measure);
        applies_write_text(w, "above", s.alert.above);
        applies_write_text(w, "below", s.alert.below);
        applies_write_text(w, "filter", s.alert.filter);
        jsonw_obj_end(w);
    }
    for (struct applies_rule **b = budgets; b < end; b++) {
        applies_write_thresholds(*b, &(*b)->resource, (*b)->spec.budget.alerts, w);
    }
    a->is_truncated = a->is_truncated || n > APPLIES_RULES_MAX;
    jsonw_arr_end(w);
}

static void applies_write_models(const struct applies *a, const struct self_world *world,
                                 struct jsonw *w)
{
    const struct spec_patterns *team = &a->spec.models;
    const int64_t own_max = a->key.spec.max_output_tokens, team_max = a->spec.max_output_tokens;
    struct view_key key = a->key;

    jsonw_kobj(w, "models");
    jsonw_kbool(w, "all", !spec_key_limits_models(&key.spec) && !team->given);
    if (spec_key_limits_models(&key.spec)) {
        jsonw_kslices(w, "key", key.spec.models, key.spec.n_models);
    } else { /* The view lacks a team without keys. */
        key.spec.models = team->of;
        key.spec.n_models = team->n;
    }
    if (team->given) {
        jsonw_kslices(w, "team", team->of, team->n);
    }
    if (key.spec.n_models > 0) {
        jsonw_key(w, "items");
        self_models_write(world, &(struct self_caller){.user = a->facts.user}, &key, w);
    }
    if (own_max + team_max > 0) {
        jsonw_ki64(w, "max_output_tokens",
                   own_max > 0 && (team_max == 0 || own_max < team_max) ? own_max : team_max);
    }
    jsonw_obj_end(w);
}

/* Returns false if the team does not exist. */
static bool applies_set_team(struct applies *a, struct slice team)
{
    struct spec s = {.kind = KIND_TEAM};
    const bool is_known = team.n == 0 || applies_read(a, KIND_TEAM, team, &s);

    a->team = a->key.spec.team = team;
    a->spec = s.team;
    return is_known;
}

static bool applies_not_found(struct call *c, enum kind k, struct slice name)
{
    call_error(c, 404, "not_found", "%s %.*s does not exist. `quoratectl get %s` lists them.",
               kind_name(k), SLICE_FMT(name), kind_plural(k));
    return false;
}

/* Sets a->key to @k, or to the key that a personal one acts as. That sets *@user too. */
static enum key_verdict applies_set_key(struct applies *a, const struct view_key *k, int64_t now_ms,
                                        struct slice *user)
{
    enum key_verdict verdict = view_key_of_id(a->view, k->id, now_ms, &k);

    if (k->spec.personal.key.n > 0) {
        *user = k->spec.personal.user;
        if (verdict == KEY_OK) {
            verdict = view_personal_source(a->view, k, now_ms, &k);
            a->has_ended_source = verdict != KEY_OK;
        }
    }
    a->key = *k;
    return verdict;
}

/* The user beside the shared key @id is the one whom its client names. */
static void applies_set_facts(struct applies *a, struct slice id, struct slice user)
{
    const struct slice bound =
        slice_eq(a->key.id, id) && id.n > 0 ? view_personal_user(&a->key) : user;

    a->facts = (struct view_facts){.user = bound.n > 0 ? bound : user,
                                   .session = a->key.spec.pin_session,
                                   .tags = a->key.spec.pin_tags,
                                   .n_tags = a->key.spec.n_pin_tags};
    a->facts.counted = view_user_counted(a->view, &a->key, &a->facts, bound, user, a->arena);
}

/* @person is who has logged in with a group's key, or "". */
static struct status applies_status_of(struct applies *a, struct slice id, struct slice person,
                                       int64_t now_ms)
{
    const struct view_key *k = view_key_find(a->view, id);
    struct slice user = person;
    enum key_verdict verdict;
    struct strmap partial;

    if (k == NULL) {
        return (struct status){"unknown", "this node has not loaded the key yet"};
    }
    verdict = applies_set_key(a, k, now_ms, &user);
    if (verdict == KEY_OK) {
        (void)applies_set_team(a, a->key.spec.team);
        applies_set_facts(a, person.n > 0 ? SLICE("") : id, user);
        strmap_init(&partial);
        applies_find_budgets(a, &partial);
        strmap_deinit(&partial);
    }
    return applies_status(a, verdict);
}

struct status applies_key_status(const struct status_report *r, struct slice id,
                                 struct arena *arena)
{
    struct applies a = {.report = &r->budgets, .view = r->view, .arena = arena};

    return applies_status_of(&a, id, SLICE(""), r->now_ms);
}

bool applies_key_is_refusing(void *report, struct slice id, struct slice person)
{
    const struct budget_report *r = report;
    const struct self_world world = self_world_of(r->call);
    struct applies a = {.report = r, .view = world.view, .arena = world.arena};

    return strcmp(applies_status_of(&a, id, person, world.now_ms).state, "refusing") == 0;
}

/* Describes the requests that the call asks about. On false, the error response has been sent. */
static bool applies_begin(struct call *c, struct applies *a, int64_t now_ms, enum key_verdict *ret)
{
    const struct slice id = call_param(c, "key");
    struct slice team = call_param(c, "team"), user = call_param(c, "user");
    const struct view_key *k = view_key_find(a->view, id);
    struct spec s;

    if (id.n + team.n + user.n == 0 || user.n > NAME_BYTES_MAX) {
        call_error(c, 400, "invalid_request", "Name a team, a key or a user, in at most %d bytes.",
                   NAME_BYTES_MAX);
        return false;
    }
    if (id.n > 0) {
        if (k == NULL || !subtree_lists(c, KIND_KEY, id)) {
            return applies_not_found(c, KIND_KEY, id);
        }
        *ret = applies_set_key(a, k, now_ms, &user);
        team = a->key.spec.team;
    } else if (applies_read(a, KIND_USER, user, &s)) {
        if (!subtree_shows(c, KIND_USER, user)) {
            return applies_not_found(c, KIND_USER, user);
        }
        team = team.n > 0 ? team : s.user.team;
    }
    team = team.n > 0 ? team : c->within;
    if (!subtree_shows(c, KIND_TEAM, team) || !applies_set_team(a, team)) {
        return applies_not_found(c, KIND_TEAM, team);
    }
    applies_set_facts(a, id, user);
    return true;
}

static bool applies_has_view(struct call *c, const struct view *v)
{
    if (v == NULL) {
        call_error(c, 503, "overloaded", "This node is still starting. Try again shortly.");
    }
    return v != NULL;
}

void applies_get(struct call *c)
{
    const struct self_world world = self_world_of(c);
    enum key_verdict verdict = KEY_OK;
    struct budget_report report;
    struct applies a = {.report = &report, .view = world.view, .arena = &c->arena};
    struct jsonw w;

    budgets_report_begin(&report, c);
    if (!applies_has_view(c, a.view) || !applies_begin(c, &a, world.now_ms, &verdict)) {
        budgets_report_end(&report);
        return;
    }
    applies_find(&a);
    jsonw_init_obj(&w, &c->out);
    applies_write_text(&w, "team", a.team);
    applies_write_text(&w, "org", a.spec.org);
    applies_write_text(&w, "key", call_param(c, "key"));
    applies_write_text(&w, "user", a.facts.user);
    jsonw_karr(&w, "budgets");
    for (size_t i = 0; i < a.budgets.n; i++) {
        applies_write_budget(&report, a.budgets.v[i], &w);
    }
    jsonw_arr_end(&w);
    applies_write_limits(&a, &w);
    jsonw_karr(&w, "guardrails");
    for (size_t i = 0; i < a.guardrails.n; i++) {
        applies_write_rule(a.guardrails.v[i], &w);
        jsonw_kbool(&w, "only_logs", a.guardrails.v[i]->spec.guardrail.only_logs);
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    applies_write_models(&a, &world, &w);
    applies_write_alerts(&a, &w);
    applies_write_state(&a, verdict, &w);
    jsonw_obj_end(&w);
    budgets_report_end(&report);
    call_answer(c, 200);
}

/* --- the list of teams --- */

struct applies_list {
    struct listing listing;
    struct budget_report report;
    struct view *view;
    struct resource at;
    struct strmap partial;
    size_t n_owed; /* Each rule that was read counts as a step, so that a turn stays short. */
};

static bool applies_list_step(struct call *c)
{
    struct applies_list *l = CALL_STATE(c, applies_list);
    struct jsonw *w = &l->listing.w;
    struct arena arena;
    struct applies a = {.report = &l->report, .view = l->view, .arena = &arena};

    if (l->n_owed > 0) {
        l->n_owed--;
        return true;
    }
    l->report.fsm = listing_fsm(c);
    if (!fsm_next(l->report.fsm, KIND_TEAM, &l->at)) {
        return false;
    }
    if (subtree_lists(c, KIND_TEAM, l->at.name) && page_take(&l->listing.page, l->at.name)) {
        arena_init(&arena, NULL);
        (void)applies_set_team(&a, l->at.name);
        applies_find_budgets(&a, &l->partial);
        l->n_owed = a.n_considered;
        jsonw_obj(w);
        jsonw_kslice(w, "name", a.team);
        applies_write_state(&a, KEY_OK, w);
        if (applies_tightest(&a) != NULL) {
            jsonw_key(w, "budget");
            applies_write_budget(&l->report, applies_tightest(&a), w);
        }
        jsonw_obj_end(w);
        arena_deinit(&arena);
    }
    return !l->listing.page.more;
}

static void applies_list_end(struct call *c)
{
    struct applies_list *l = CALL_STATE(c, applies_list);

    listing_close(c);
    budgets_report_end(&l->report);
    strmap_deinit(&l->partial);
    view_unref(l->view);
}

void applies_list_teams(struct call *c)
{
    struct applies_list *l = CALL_STATE_NEW(c, applies_list);
    const struct view *view = gov_newest(c->api->cfg.gov);

    if (applies_has_view(c, view) && page_begin(c, NAME_BYTES_MAX, &l->listing.page)) {
        l->view = view_ref((struct view *)(uintptr_t)view);
        l->at.name = l->listing.page.after;
        strmap_init(&l->partial);
        budgets_report_begin(&l->report, c);
        listing_open(c, &l->listing);
        listing_start(c, &l->listing, applies_list_step, applies_list_end);
    }
}
