/* Converts organizations, teams, users, memberships and keys, with their budgets and limits. */
#include "base/crypto.h"
#include "interop/litellm/database_i.h"

/* Begins the resource for the row with @id, which is named after its alias if it has one. */
static struct slice people_open(struct litellm *l, enum kind kind, struct slice id,
                                struct slice alias)
{
    const struct slice name = litellm_name_for(l, kind, alias.n > 0 ? alias : id, id);

    (void)litellm_open(l, kind, name);
    return name;
}

/* Converts budget_limits, the further windows of the key or team with @id. */
static void people_windows(struct litellm *l, yyjson_val *row, struct slice id,
                           const struct litellm_match *m, struct slice rule)
{
    LITELLM_EACH (window, litellm_json(l, row, "budget_limits")) {
        struct litellm_limits b = litellm_limits_of(l, window, NULL);

        b.id = LITELLM_FORMAT(l, "window/%s", litellm_pair(&l->arena, b.duration, rule).p);
        b.resets_ms = litellm_time(window, "reset_at");
        b.spent = litellm_text(
            strmap_get(&l->rows[LITELLM_WINDOWS], litellm_pair(&l->arena, id, b.duration)),
            "spend");
        litellm_add_limits(l, m->of[0].value, m, &b);
        if (l->tables != NULL && litellm_rows(l, LITELLM_WINDOWS) == NULL) {
            litellm_report(l, LITELLM_WIDER, m->of[0].key, m->of[0].value,
                           "budget_limits start at 0, because the dump lacks "
                           "LiteLLM_BudgetWindowSpend");
        }
    }
}

/* Writes the rules of the organization, team or key with @id. */
static void people_add_limits(struct litellm *l, yyjson_val *row, const char *what, struct slice id,
                              struct slice name)
{
    const struct litellm_match m = {{{what, name}}};
    struct litellm_limits b = litellm_limits_of(l, row, litellm_parent(l, LITELLM_BUDGETS, row));

    b.id = LITELLM_FORMAT(l, "%s/%.*s", what, SLICE_FMT(id));
    litellm_add_counter(l, name, &m, &b);
    litellm_add_limits(l, name, &m, &b);
    people_windows(l, row, id, &m, b.id);
    litellm_note_columns(l, row, what, name);
}

static void people_org(struct litellm *l, yyjson_val *row)
{
    const struct slice id = litellm_text(row, "organization_id");
    const struct slice name = people_open(l, KIND_ORG, id, litellm_text(row, "organization_alias"));

    litellm_annotate(l, id, row);
    litellm_close(l);
    people_add_limits(l, row, "org", id, name);
}

static struct slice people_write_team(struct litellm *l, yyjson_val *row, struct slice id,
                                      struct slice alias)
{
    const struct slice name = people_open(l, KIND_TEAM, id, alias);

    litellm_put(&l->out, "org", litellm_name_of(l, KIND_ORG, litellm_text(row, "organization_id")));
    if (litellm_is_blocked(row)) {
        jsonw_kbool(&l->out, "blocked", true);
    }
    litellm_annotate(l, id, row);
    litellm_put_team_models(l, row);
    litellm_put_tools(l, &l->out);
    litellm_put_records(l, &l->out);
    litellm_close(l);
    litellm_add_card(l, name);
    return name;
}

/* Records that the user whom @row names is a member, so that a portal can manage them. */
static void people_membership(struct litellm *l, struct slice team_id, yyjson_val *row)
{
    const struct slice team = litellm_name_of(l, KIND_TEAM, team_id),
                       user = litellm_text(row, "user_id");
    const struct slice id =
        LITELLM_FORMAT(l, "member/%s", litellm_pair(&l->arena, team_id, user).p);

    if (team.n == 0 || user.n == 0 ||
        !litellm_first_time(l, LITELLM_FORMAT(l, "joined/%s", id.p))) {
        return;
    }
    (void)people_open(l, KIND_USER, id, litellm_stable_name(&l->arena, id));
    jsonw_kslice(&l->out, "team", team);
    jsonw_kobj(&l->out, ANNOTATIONS);
    litellm_put(&l->out, LITELLM_ID, id);
    litellm_put(&l->out, LITELLM_TEAM, team_id);
    litellm_put(&l->out, LITELLM_USER, user);
    litellm_put(&l->out, LITELLM_ROLE, litellm_text(row, "role"));
    jsonw_obj_end(&l->out);
    litellm_close(l);
}

static void people_team(struct litellm *l, yyjson_val *row)
{
    const struct slice id = litellm_text(row, "team_id");

    people_add_limits(l, row, "team", id,
                      people_write_team(l, row, id, litellm_text(row, "team_alias")));
    LITELLM_EACH (member, litellm_json(l, row, "members_with_roles")) {
        people_membership(l, id, member);
    }
}

static struct slice people_default_team(struct litellm *l)
{
    const struct slice id = SLICE(LITELLM_DEFAULT_TEAM_ID),
                       name = litellm_name_of(l, KIND_TEAM, id);

    return name.n > 0 ? name : people_write_team(l, NULL, id, SLICE(LITELLM_DEFAULT_TEAM));
}

/* A user's rate limits cover all of their keys, but their budget only those without a team. */
static void people_user(struct litellm *l, yyjson_val *row)
{
    const struct slice id = litellm_text(row, "user_id");
    struct litellm_limits b = litellm_limits_of(l, row, NULL);
    const struct litellm_match m = {{{"user", id}}};

    if (id.n == 0 || slice_eq(id, SLICE(LITELLM_PROXY_USER))) {
        return;
    }
    (void)people_open(l, KIND_USER, id, litellm_stable_name(&l->arena, id));
    litellm_annotate(l, id, row);
    litellm_close(l);
    b.id = LITELLM_FORMAT(l, "user/%.*s", SLICE_FMT(id));
    b.rollover_max = litellm_text(row, "rollover_max_budget");
    b.credit = litellm_text(row, "rollover_credit");
    if (l->user_budgets_cover_teams) {
        litellm_add_counter(l, id, &m, &b);
    } else if (b.max_budget.n + b.spent.n > 0) {
        const struct litellm_match personal = {{{"team", people_default_team(l)}, {"user", id}}};

        litellm_add_counter(l, id, &personal, &b);
        if (b.max_budget.n > 0) {
            (void)litellm_add_budget(l, id, &personal, &b);
        }
        b.max_budget = SLICE("");
    }
    litellm_add_limits(l, id, &m, &b);
    litellm_note_columns(l, row, "user", id);
}

/* Returns the limits of the user whom @row names, within the team that it names. */
static struct litellm_limits people_member_limits(struct litellm *l, yyjson_val *row)
{
    yyjson_val *member = litellm_parent(l, LITELLM_MEMBERS, row);
    yyjson_val *budget = litellm_parent(l, LITELLM_BUDGETS, member);
    yyjson_val *team_budget = litellm_member_default(l, litellm_parent(l, LITELLM_TEAMS, row));
    const struct litellm_limits usual = litellm_limits_of(l, NULL, team_budget);
    struct litellm_limits b = litellm_limits_of(l, member, budget);

    if (b.max_budget.n == 0 && litellm_amount(usual.max_budget) > 0) {
        b.max_budget = usual.max_budget;
        b.duration = usual.duration;
        b.resets_ms = usual.resets_ms;
        budget = team_budget;
    }
    b.rollover_max = litellm_text(budget, "rollover_max_budget");
    b.credit = litellm_text(member, "rollover_credit");
    b.model_budgets = yyjson_obj_size(b.model_budgets) > 0 ? b.model_budgets : usual.model_budgets;
    return b;
}

/* @row is a membership, or a key whose owner may have the team's default budget without one. */
static void people_member(struct litellm *l, yyjson_val *row)
{
    const struct slice team_id = litellm_text(row, "team_id"), user = litellm_text(row, "user_id");
    const struct slice team = litellm_name_of(l, KIND_TEAM, team_id);
    const struct litellm_match m = {{{"team", team}, {"user", user}}};
    struct litellm_limits b = people_member_limits(l, row);

    b.id = LITELLM_FORMAT(l, "member/%s", litellm_pair(&l->arena, team_id, user).p);
    if (team.n > 0 && user.n > 0 && litellm_first_time(l, b.id)) {
        const struct slice name = LITELLM_FORMAT(l, "%.*s-%.*s", SLICE_FMT(team), SLICE_FMT(user));

        if (litellm_parent(l, LITELLM_MEMBERS, row) != NULL || litellm_has_limits(&b)) {
            people_membership(l, team_id, row);
        }
        litellm_add_counter(l, name, &m, &b);
        litellm_add_limits(l, name, &m, &b);
        litellm_note_members(l, litellm_parent(l, LITELLM_MEMBERS, row), false, "member", name);
    }
}

/* --- keys --- */

/* In LiteLLM, the team's priority takes precedence over the key's. */
static void people_put_pins(struct litellm *l, yyjson_val *row)
{
    struct slice priority =
        field_text(litellm_metadata(l, litellm_parent(l, LITELLM_TEAMS, row), "priority"));

    priority = priority.n > 0 ? priority : field_text(litellm_metadata(l, row, "priority"));
    priority = litellm_is_priority(l, priority) ? priority : SLICE("");
    if (priority.n > 0) {
        jsonw_kraw(&l->out, "pin", jsonw_single(&l->arena, "tag.priority", priority));
    }
}

/* Ends the open key. @row is NULL for the master key. */
static void people_close_key(struct litellm *l, yyjson_val *row, struct slice id)
{
    jsonw_kstr(&l->out, "client", "litellm");
    litellm_put_user_header(l, &l->out);
    if (spec_is_owner_id(litellm_text(row, "user_id"))) {
        jsonw_kslice(&l->out, "user", litellm_text(row, "user_id"));
        jsonw_kbool(&l->out, "end_users", true);
    }
    litellm_annotate(l, id, row);
    if (litellm_take_flag(l, litellm_look(l, l->config, "general_settings.enforce_user_param"))) {
        jsonw_karr(&l->out, "require");
        jsonw_str(&l->out, "user");
        jsonw_arr_end(&l->out);
    }
    people_put_pins(l, row);
    litellm_put_key_models(l, row);
    litellm_close(l);
}

bool litellm_is_for_management(struct litellm *l, yyjson_val *key)
{
    yyjson_val *routes = litellm_list(l, key, "allowed_routes");

    LITELLM_EACH (route, routes) {
        if (!litellm_matches("management_routes info_routes", json_slice(route))) {
            return false;
        }
    }
    return yyjson_arr_size(routes) > 0;
}

/* Keys that have expired, and the sessions of LiteLLM's dashboard, are left out. */
static bool people_is_imported(struct litellm *l, yyjson_val *key)
{
    const int64_t expires_ms = litellm_time(key, "expires");
    uint8_t hash[SHA256_BYTES];

    return hex_decode(litellm_text(key, "token"), hash, sizeof hash) == 0 &&
           !slice_eq(litellm_text(key, "team_id"), SLICE("litellm-dashboard")) &&
           (expires_ms <= 0 || expires_ms > l->from->now_ms);
}

static void people_key(struct litellm *l, yyjson_val *row)
{
    const struct slice hash = litellm_text(row, "token"), alias = litellm_text(row, "key_alias");
    struct slice team = litellm_name_of(l, KIND_TEAM, litellm_text(row, "team_id")), name;
    const bool is_orphan = team.n == 0 && litellm_text(row, "team_id").n > 0;
    const int64_t expires_ms = litellm_time(row, "expires");
    char expires[CIVIL_TEXT_BYTES];

    team = team.n > 0 ? team : people_default_team(l);
    name =
        people_open(l, KIND_KEY, hash, alias.n > 0 ? alias : LITELLM_FORMAT(l, "key-%.8s", hash.p));
    jsonw_kslice(&l->out, "team", team);
    jsonw_kslice(&l->out, "hash", hash);
    if (expires_ms > 0) {
        civil_text(expires_ms, expires);
        jsonw_kstr(&l->out, "expires", expires);
    }
    if (is_orphan || expires_ms < 0) {
        litellm_report(l, LITELLM_NARROWER, "key", name,
                       is_orphan ? "disabled, because LiteLLM_TeamTable lacks the team"
                                 : "disabled, because `expires` is not a time");
    }
    if (is_orphan || expires_ms < 0 || litellm_is_blocked(row) ||
        litellm_is_for_management(l, row) ||
        yyjson_is_false(
            litellm_metadata(l, litellm_parent(l, LITELLM_USERS, row), "scim_active"))) {
        jsonw_kbool(&l->out, "disabled", true);
    }
    people_close_key(l, row, hash);
    people_add_limits(l, row, "key", hash, name);
}

/* Clients may use the master key, so it is imported as an ordinary key without admin rights. */
static void people_master_key(struct litellm *l)
{
    const struct slice text = litellm_take_text(l, l->config, "general_settings.master_key");
    struct slice unset, team, id, name;
    const struct slice key =
        litellm_resolve(l, text.n > 0 ? text : SLICE("os.environ/LITELLM_MASTER_KEY"), &unset);
    uint8_t hash[SHA256_BYTES];
    char hex[2 * SHA256_BYTES + 1];

    if (key.n == 0) {
        litellm_note(l,
                     "the master key is in the variable %.*s, which is not set; clients that use "
                     "it will need another key",
                     SLICE_FMT(unset));
        return;
    }
    crypto_sha256(key, hash);
    hex_encode(hash, sizeof hash, hex);
    if (people_is_imported(l, strmap_get(&l->rows[LITELLM_KEYS], slice_str(hex)))) {
        return; /* Older versions store it among the other keys. */
    }
    /* People choose this key, so its whole hash would let readers guess it. */
    id = LITELLM_FORMAT(l, "master/%.4s", hex);
    team = people_default_team(l);
    name = people_open(l, KIND_KEY, id, SLICE("master"));
    jsonw_kslice(&l->out, "team", team);
    jsonw_kstr(&l->out, "hash", hex);
    people_close_key(l, NULL, id);
    litellm_note(l,
                 "the master key was imported as the key '%.*s', which can only call models; the "
                 "admin API has its own tokens",
                 SLICE_FMT(name));
}

static void people_budget_row(struct litellm *l, yyjson_val *row)
{
    const struct slice id = litellm_text(row, "budget_id");
    const struct slice ours = LITELLM_FORMAT(l, LITELLM_BUDGET_ROW "%.*s", SLICE_FMT(id));

    if (id.n > 0) {
        const char *mark = strmap_get(&l->tiers, id);

        (void)people_open(l, KIND_USER, ours, litellm_stable_name(&l->arena, ours));
        litellm_annotate(l, ours, row);
        jsonw_reopen(&l->out);
        litellm_put(&l->out, LITELLM_CUSTOMERS, slice_str(mark != NULL ? mark : ""));
        jsonw_obj_end(&l->out);
        litellm_close(l);
    }
    litellm_note_columns(l, row, "budget", id);
}

void litellm_convert_row(struct litellm *l, enum litellm_table table, yyjson_val *row)
{
    static void (*const convert[])(struct litellm *, yyjson_val *) = {
        people_org, people_team, people_user, people_member, people_key};

    ASSERT(table < ARRAY_LEN(convert));
    convert[table](l, row);
}

void litellm_people(struct litellm *l)
{
    l->user_budgets_cover_teams = litellm_take_flag(
        l, litellm_look(l, l->config, "general_settings.apply_user_budget_to_team_keys"));
    litellm_list_served(l);
    for (enum litellm_table table = 0; table < LITELLM_KEYS; table++) {
        LITELLM_EACH (row, litellm_rows(l, table)) {
            litellm_convert_row(l, table, row);
        }
    }
    litellm_end_users(l);
    people_master_key(l);
    LITELLM_EACH (key, litellm_rows(l, LITELLM_KEYS)) {
        if (people_is_imported(l, key)) {
            people_key(l, key);
            people_member(l, key);
        }
    }
    LITELLM_EACH (row, litellm_rows(l, LITELLM_BUDGETS)) {
        people_budget_row(l, row);
    }
    if (litellm_has_defaults(l)) {
        (void)people_default_team(l);
    }
}
