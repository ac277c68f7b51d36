/* The routes of self-service (node/admin/self/README.md), and those with which admins decide
 * requests for more budget. */
#include <string.h>

#include "base/clock.h"
#include "base/http/url.h"
#include "base/wording/cure.h"
#include "node/admin/api/api_i.h"
#include "node/admin/api/applies.h"
#include "node/admin/api/budgets.h"
#include "node/admin/self/entitlements.h"
#include "node/admin/self/personal_key.h"
#include "node/auth/oidc.h"
#include "raft/state/approvals/budget_request.h"

#define SELF_LABEL_BYTES_MAX 64

struct self_input { /* The members of all bodies. */
    struct slice label, team;
    uint64_t expires_ms;
    struct slice budget, amount, reason;
    enum budget_request_status status;
    uint64_t id;
    const char *dashboard, *approval_url; /* For the response to a new request. */
};

static void self_read_amount(struct field_reader *r, const struct field_at *at,
                             const struct field *f, yyjson_val *v, void *to)
{
    struct self_input *in = to;

    in->amount = arena_slice(r->arena, field_text(v));
    if (in->amount.n == 0) {
        field_refuse(r, at, f, v);
    }
}

static const struct field self_key_rows[] = {
    {"label", FIELD_TEXT, FIELD_AT(self_input, label), SELF_LABEL_BYTES_MAX},
    {"team", FIELD_TEXT, FIELD_AT(self_input, team), NAME_BYTES_MAX},
    {"expires", FIELD_DURATION, FIELD_FILLED, FIELD_AT(self_input, expires_ms)},
};
static const struct field self_request_rows[] = {
    {"budget", FIELD_TEXT, FIELD_REQUIRED, FIELD_AT(self_input, budget), NAME_BYTES_MAX},
    {"amount", FIELD_DECIMAL, FIELD_REQUIRED, .read = self_read_amount, .values = "an amount"},
    {"reason", FIELD_TEXT, FIELD_REQUIRED | FIELD_FILLED, FIELD_AT(self_input, reason),
     CMD_REASON_BYTES_MAX},
};
static const struct field self_decision_rows[] = {
    {"comment", FIELD_TEXT, FIELD_AT(self_input, reason), CMD_REASON_BYTES_MAX},
    {"amount", FIELD_DECIMAL, .read = self_read_amount, .values = "an amount"},
};
static const struct field_table self_key_table = {FIELD_ROWS(self_key_rows)},
                                self_request_table = {FIELD_ROWS(self_request_rows)},
                                self_approval_table = {FIELD_ROWS(self_decision_rows)},
                                self_comment_table = {.rows = self_decision_rows, .n = 1};

bool self_read_body(struct call *c, const struct field_table *t, void *to)
{
    struct errmsg err = {{0}};
    struct field_reader r = {.arena = &c->arena, .err = &err, .is_new = true, .name = SLICE("")};
    yyjson_doc *doc = NULL;

    if (json_parse_raw_numbers(c->body.n > 0 ? buf_slice(&c->body) : SLICE("{}"), &doc, &err) !=
        0) {
        call_refuse(c, 400, "invalid_request", "Expected a JSON object. %s", err.text);
        return false;
    }
    field_read(&r, &(struct field_at){NULL, "body", 0}, t, yyjson_doc_get_root(doc), to);
    yyjson_doc_free(doc);
    if (r.rv != 0) {
        call_refuse(c, 400, "invalid_request", "%s", err.text);
    }
    return r.rv == 0;
}

/* Parses the body into the call's state. On false, the error response has been sent. */
static bool self_read(struct call *c, const struct field_table *t)
{
    const struct slice none = SLICE("");
    const struct self_input empty = {none, none, .budget = none, .amount = none, .reason = none};
    struct self_input *in = CALL_STATE_NEW(c, self_input);

    *in = empty;
    return self_read_body(c, t, in);
}

struct self_world self_world_of(struct call *c)
{
    return (struct self_world){consensus_fsm(c->api->cfg.consensus), gov_newest(c->api->cfg.gov),
                               clock_expiry_ms(clock_system()), &c->arena};
}

/* Worker. On false, the error response has been sent. */
static bool self_has_caller(struct call *c)
{
    const bool reads = slice_eq(c->method, SLICE("GET"));

    if (c->self == NULL) {
        call_refuse(c, reads ? 404 : 403, reads ? "not_found" : "forbidden",
                    "This needs an API key or a single sign-on login, and the setting "
                    "self_service to be enabled.");
    }
    return c->self != NULL;
}

/* Leaves the object open. */
static void self_open_request(const struct budget_request *r, struct arena *a, struct jsonw *w)
{
    jsonw_obj(w);
    jsonw_kstr(w, "id", arena_printf(a, "%llu", (unsigned long long)r->id));
    jsonw_kslice(w, "budget", r->budget);
    budget_request_write(r, w);
}

/* A personal key asks in its owner's name, which admins know, and within its owner's allowance. */
static struct slice self_requester(const struct call *c)
{
    return c->self != NULL && c->self->is_personal ? c->self->owner : c->who;
}

/* A key's name may have been another team's before, and an address another person's. */
static bool self_owns_request(const struct call *c, const struct budget_request *r)
{
    return slice_eq(r->requester, self_requester(c)) &&
           (c->self == NULL || r->created_ms >= c->self->since_ms) &&
           (c->self != NULL ? c->self->key.n == 0 || slice_eq(r->team, c->self->team)
                            : slice_eq(r->team, c->team));
}

/* A team admin cannot raise the budgets of the whole team, and so may always ask for that. */
static bool self_leads_team(const struct call *c)
{
    return c->team.n > 0 && !c->is_developer;
}

/* --- what the caller has --- */

static void self_write_key_policy(const struct self_world *world, const struct self_caller *who,
                                  struct jsonw *w)
{
    const char *refusal = personal_keys_refusal(who);
    struct spec_setting setting = {.enabled = false};

    if (!self_is_enabled(world->fsm, world->arena, &setting) || setting.personal_keys == 0) {
        refusal = "Personal keys are turned off.";
    } else if (refusal == NULL && personal_key_source(world, who, SLICE("")) == NULL) {
        refusal = "You have no access to models through a team. Ask an admin for it.";
    }
    jsonw_kobj(w, "personal_keys");
    jsonw_ki64(w, "max", setting.personal_keys);
    jsonw_ku64(w, "lifetime_seconds", setting.key_lifetime_ms / 1000);
    jsonw_kbool(w, "may_delete", personal_keys_refusal(who) == NULL);
    if (refusal != NULL) {
        jsonw_kstr(w, "refusal", refusal);
    }
    jsonw_obj_end(w);
}

static void self_run_get(struct call *c)
{
    const struct self_world world = self_world_of(c);
    const struct table *requests = fsm_budget_requests(world.fsm);
    char since[CIVIL_TEXT_BYTES];
    struct budget_report report;
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_kslice(&w, "name", c->who);
    jsonw_kslice(&w, "user", c->self->user);
    if (c->self->person != 0) {
        jsonw_ku64(&w, "person", c->self->person);
    }
    if (c->self->since_ms > 0) {
        civil_text(c->self->since_ms, since);
        jsonw_kstr(&w, "since", since);
    }
    jsonw_karr(&w, "aliases");
    for (size_t i = 0; i < c->self->n_aliases; i++) {
        jsonw_slice(&w, c->self->aliases[i]);
    }
    jsonw_arr_end(&w);
    jsonw_key(&w, "budgets");
    budgets_report_begin(&report, c);
    budgets_write_own(
        &report, self_budgets_find(&world, self_as_customer(&world, c->self, c->credential.claims)),
        &w);
    jsonw_key(&w, "keys");
    personal_keys_write(&world, c->self, applies_key_is_refusing, &report, &w);
    budgets_report_end(&report);
    self_write_key_policy(&world, c->self, &w);
    jsonw_karr(&w, "budget_requests");
    for (struct budget_request r = {0}; budget_request_next(requests, fsm_now_ms(world.fsm), &r);) {
        if (self_owns_request(c, &r)) {
            self_open_request(&r, &c->arena, &w);
            jsonw_obj_end(&w);
        }
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

void self_get(struct call *c)
{
    if (self_has_caller(c)) {
        call_to_raft(c, self_run_get, true);
    }
}

static void self_run_models(struct call *c)
{
    const struct self_world world = self_world_of(c);
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_key(&w, "items");
    self_models_write(&world, c->self, NULL, &w);
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

void self_models(struct call *c)
{
    if (self_has_caller(c)) {
        call_to_raft(c, self_run_models, false);
    }
}

/* --- personal keys --- */

static void self_key_changed(struct call *c)
{
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_kslice(&w, "id", c->change.ops[0].name);
    if (c->key_text[0] != 0) {
        jsonw_kstr(&w, "secret", c->key_text);
        jsonw_kslice(&w, "expires_at", c->wanted);
    }
    call_tell_unconfirmed(c, &w);
    jsonw_obj_end(&w);
    call_answer(c, c->key_text[0] != 0 ? 201 : 200);
}

/* The change takes from @team's share of the audit log. */
static void self_change_key(struct call *c, const struct cmd_resource_op *op, struct slice team)
{
    c->change.ops = arena_dup(&c->arena, op, sizeof *op);
    c->change.n_ops = 1;
    c->within = arena_slice(&c->arena, team);
    c->change.is_own = true;
    call_change(c, self_key_changed);
}

static void self_run_key_create(struct call *c)
{
    const struct self_world world = self_world_of(c);
    const struct self_input *in = CALL_STATE(c, self_input);
    const struct self_caller *owner = self_as_customer(&world, c->self, c->credential.claims);
    struct personal_key_draft d = {.source = personal_key_source(&world, c->self, in->team),
                                   .label = in->label};
    struct cmd_resource_op op = {.kind = KIND_KEY};
    char expires[CIVIL_TEXT_BYTES];
    struct spec_setting setting;

    /* The token was checked before the body arrived, which a client can delay. */
    if (c->credential.login_ms > 0 &&
        c->credential.login_ms + LOGIN_MS_MAX <= fsm_token_logout_ms(world.fsm, c->who)) {
        call_error(c, 401, "token_expired", "This session has ended. Log in again.");
    } else if (!self_is_enabled(world.fsm, world.arena, &setting) || setting.personal_keys == 0) {
        call_error(c, 403, "forbidden", "Personal keys are turned off.");
    } else if (d.source == NULL) {
        call_error(c, 403, "forbidden", "You have no access to models through %s team.",
                   in->team.n > 0 ? "that" : "a");
    } else if (in->expires_ms > setting.key_lifetime_ms) {
        call_error(c, 400, "invalid_request",
                   "expires: a personal key is valid for at most %llu seconds.",
                   (unsigned long long)setting.key_lifetime_ms / 1000);
    } else if (!personal_key_slot(&world, owner, (size_t)setting.personal_keys, &op)) {
        call_error(c, 403, "quota_exceeded",
                   "You have reached the limit of %lld personal keys. Delete one first.",
                   (long long)setting.personal_keys);
    } else {
        d.expires_ms =
            world.now_ms + (int64_t)(in->expires_ms > 0 ? in->expires_ms : setting.key_lifetime_ms);
        civil_text(d.expires_ms, expires);
        c->wanted = arena_slice(&c->arena, slice_str(expires));
        gov_key_make(gov_pepper(c->api->cfg.gov), arena_strdup(&c->arena, op.name), c->key_text,
                     d.mac);
        op.spec = personal_key_spec(&world, owner, &d);
        self_change_key(c, &op, d.source->spec.team);
    }
}

static bool self_may_manage_keys(struct call *c)
{
    const char *refusal;

    if (!self_has_caller(c)) {
        return false;
    }
    refusal = personal_keys_refusal(c->self);
    if (refusal != NULL) {
        call_refuse(c, 403, "forbidden", "%s", refusal);
    }
    return refusal == NULL;
}

void self_key_create(struct call *c)
{
    if (self_may_manage_keys(c) && self_read(c, &self_key_table)) {
        call_to_raft(c, self_run_key_create, true);
    }
}

static struct cmd_resource_op self_deletion(const struct personal_key *k, int64_t revision)
{
    return (struct cmd_resource_op){true, KIND_KEY, k->name, SLICE(""), revision};
}

static void self_run_key_delete(struct call *c)
{
    const struct self_world world = self_world_of(c);
    const struct personal_keys *keys = personal_keys_find(&world, c->self);

    for (const struct personal_key *k = keys->v; k < keys->v + keys->n; k++) {
        if (slice_eq(k->name, c->wanted)) {
            const struct cmd_resource_op op = self_deletion(k, (int64_t)k->revision);

            self_change_key(c, &op, k->spec.team);
            return;
        }
    }
    call_error(c, 404, "not_found", "You have no personal key of that name.");
}

void self_key_delete(struct call *c)
{
    if (self_may_manage_keys(c)) {
        call_to_raft(c, self_run_key_delete, true);
    }
}

/* --- requests for more budget --- */

void self_request_respond(struct call *c, int status, const char *approval_url)
{
    const struct submit *s = &c->submit;
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct budget_request r;
    struct jsonw w;

    if (s->result.status != 0) {
        call_result(c, &s->result);
        return;
    }
    if (!budget_request_get(fsm_budget_requests(f), fsm_now_ms(f), s->result.revision, &r)) {
        call_error(c, 504, "outcome_unknown", "The change was made, but cannot be read yet.");
        return;
    }
    jsonw_init(&w, &c->out);
    self_open_request(&r, &c->arena, &w);
    if (approval_url != NULL) {
        jsonw_kstr(&w, "approval_url", approval_url);
    }
    jsonw_obj_end(&w);
    call_answer(c, status);
}

static void self_request_done(struct submit *s)
{
    struct call *c = CONTAINER_OF(s, struct call, submit);
    const struct self_input *in = CALL_STATE(c, self_input);

    self_request_respond(c, in->id == 0 ? 201 : 200, in->approval_url);
}

/* Adds the caller's input to @r, and submits it. */
static void self_request_submit(struct call *c, struct cmd_budget_request r, enum unit unit)
{
    const struct self_input *in = CALL_STATE(c, self_input);
    struct cmd cmd = {.type = CMD_BUDGET_REQUEST};
    bool is_positive;

    if (in->amount.n > 0 && (!adjust_amount(in->amount, unit, &is_positive, &r.amount) ||
                             !is_positive || r.amount == 0 || r.amount > (i128)1 << 100)) {
        call_error(c, 400, "invalid_request", "amount: expected more than 0 %s, such as \"50\".",
                   unit_name(unit));
        return;
    }
    r.what = in->status;
    r.id = in->id;
    r.reason = in->reason;
    cmd.budget_request = r;
    if (call_submit(c, &cmd, self_request_done) != 0) {
        call_too_large(c);
    }
}

static void self_ask_for_team(struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    const struct slice name = CALL_STATE(c, self_input)->budget;
    const struct slice parent = slice_of(name.p, slice_find(name, '/'));
    const struct slice value = spec_is_child(name) ? c->team : SLICE("");
    struct resource r;
    struct spec s;

    c->within = c->team;
    if (!self_leads_team(c) || !subtree_shows(c, KIND_BUDGET, name) ||
        !fsm_get(f, KIND_BUDGET, parent, &r) ||
        spec_parse(KIND_BUDGET, parent, r.spec, &c->arena, &s, NULL) != 0 ||
        (value.n > 0 && !match_is_each_team(s.budget.each))) {
        call_error(c, 404, "not_found",
                   "No budget of that name applies to you. Use the whole name that the refusal "
                   "shows, such as BUDGET/USER.");
    } else {
        self_request_submit(c, (struct cmd_budget_request){.budget = parent, .value = value},
                            s.budget.unit);
    }
}

static void self_run_request_create(struct call *c)
{
    const struct self_world world = self_world_of(c);
    const struct self_budgets *own =
        c->self != NULL
            ? self_budgets_find(&world, self_as_customer(&world, c->self, c->credential.claims))
            : NULL;
    struct self_input *in = CALL_STATE(c, self_input);

    for (size_t i = 0; own != NULL && i < own->n; i++) {
        const struct self_budget *b = &own->v[i];
        if (slice_eq(b->name, in->budget)) {
            if (budgets_own_step(c, b).refusal == NULL) {
                in->approval_url = cure_approval_url(&c->arena, in->dashboard, b->name);
            }
            c->who = self_requester(c);
            c->within = arena_slice(&c->arena, b->team);
            self_request_submit(c,
                                (struct cmd_budget_request){.budget = b->parent, .value = b->value},
                                b->spec.unit);
            return;
        }
    }
    self_ask_for_team(c);
}

void self_request_create(struct call *c)
{
    if ((self_leads_team(c) || self_has_caller(c)) && self_read(c, &self_request_table)) {
        CALL_STATE(c, self_input)->dashboard = url_reachable(
            c->api->cfg.admin_url, exchange_request(c->exchange)->authority, &c->arena);
        call_to_raft(c, self_run_request_create, true);
    }
}

/* A team admin decides what they could also change by hand. */
static bool self_may_decide(struct call *c, const struct budget_request *r)
{
    const struct slice within = c->within;
    bool may;

    if (c->role == TOKEN_ADMIN || c->role == TOKEN_OPERATOR) {
        return true;
    }
    c->within = c->team;
    may = c->team.n > 0 && slice_eq(r->team, c->team) && subtree_may_raise(c, r->budget);
    c->within = within;
    return may;
}

static bool self_shows_request(const struct call *c, const struct budget_request *r)
{
    return c->within.n == 0 || slice_eq(r->team, c->within);
}

static void self_run_request_decide(struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    const struct self_input *in = CALL_STATE(c, self_input);
    const bool withdraws = in->status == BUDGET_REQUEST_WITHDRAWN;
    struct budget_request r;

    if (!budget_request_get(fsm_budget_requests(f), fsm_now_ms(f), in->id, &r) ||
        !(withdraws ? self_owns_request(c, &r) : self_shows_request(c, &r))) {
        call_error(c, 404, "not_found", "This budget request does not exist, or has expired.");
    } else if (!withdraws && !self_may_decide(c, &r)) {
        call_error(c, 403, "forbidden", "Only an admin or an operator can raise the budget %.*s.",
                   SLICE_FMT(r.budget));
    } else {
        c->within = withdraws ? arena_slice(&c->arena, r.team) : c->within;
        self_request_submit(c, (struct cmd_budget_request){.budget = SLICE(""), .value = SLICE("")},
                            r.unit);
    }
}

static void self_request_decide(struct call *c, enum budget_request_status status)
{
    if (self_read(c,
                  status == BUDGET_REQUEST_APPROVED ? &self_approval_table : &self_comment_table)) {
        struct self_input *in = CALL_STATE(c, self_input);

        in->status = status;
        if (scan_u64(c->wanted, INT64_MAX, &in->id) != 0) {
            in->id = 0; /* No request has it. */
        }
        call_to_raft(c, self_run_request_decide, true);
    }
}

void self_request_withdraw(struct call *c)
{
    if (self_leads_team(c) || self_has_caller(c)) {
        self_request_decide(c, BUDGET_REQUEST_WITHDRAWN);
    }
}

void self_request_approve(struct call *c)
{
    self_request_decide(c, BUDGET_REQUEST_APPROVED);
}

void self_request_decline(struct call *c)
{
    self_request_decide(c, BUDGET_REQUEST_DECLINED);
}

/* The amounts help to decide. A team admin sees only those of the team's budgets. */
static void self_write_pending(struct call *c, const struct budget_request *r, struct jsonw *w)
{
    char text[AMOUNT_TEXT_BYTES];
    struct account_view a;

    jsonw_kbool(w, "may_decide", self_may_decide(c, r));
    if (subtree_shows(c, KIND_BUDGET, r->budget) &&
        fsm_account_by_budget(consensus_fsm(c->api->cfg.consensus), r->budget, &a) == 0 &&
        a.unit == r->unit) {
        jsonw_kstr(w, "limit", amount_text(a.limit, unit_decimals(a.unit), text));
        jsonw_kstr(w, "spent", amount_text(a.posted, unit_decimals(a.unit), text));
    }
}

void self_requests_list(struct call *c)
{
    const struct slice status = call_param(c, "status");
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    const struct table *requests = fsm_budget_requests(f);
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_kbool(&w, "enabled", self_is_enabled(f, &c->arena, NULL));
    jsonw_karr(&w, "items");
    for (struct budget_request r = {0}; budget_request_next(requests, fsm_now_ms(f), &r);) {
        if (!subtree_lists(c, KIND_TEAM, r.team) ||
            (status.n > 0 && !slice_eq(status, slice_str(budget_request_status_name(r.status))))) {
            continue;
        }
        self_open_request(&r, &c->arena, &w);
        if (r.status == BUDGET_REQUEST_PENDING) {
            self_write_pending(c, &r, &w);
        }
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    call_answer(c, 200);
}
