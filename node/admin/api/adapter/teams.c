/* LiteLLM's routes that create, change and delete teams. */
#include "node/admin/api/adapter/tenants.h"

static void teams_put(struct call *c, const struct adapter_object *team, yyjson_val *fields)
{
    yyjson_val *org_id = litellm_at(fields, "organization_id");
    struct adapter_object org;

    c->adapter->id = team->id;
    adapter_put_object(c, team, fields);
    if (adapter_find(c, KIND_ORG, json_slice(org_id), &org)) {
        adapter_put(c, KIND_TEAM, team->name, jsonw_single(&c->arena, "org", org.name));
    } else if (org.id.n > 0) {
        adapter_fail(c, 400, "Organization not found for organization_id=%.*s.", SLICE_FMT(org.id));
    } else if (org_id != NULL) {
        adapter_set(c, team, "org", NULL);
    }
    (void)adapter_put_caps(
        c, &(struct adapter_owner){.id = tenants_owner_id(c, team), .team = team->name}, fields);
}

/* An import turns LiteLLM's global margin into a rate card for each team, under the team's name. */
static void teams_copy_margin(struct call *c, const struct adapter_object *team)
{
    struct adapter_object usual, card;

    if (adapter_find(c, KIND_TEAM, SLICE(LITELLM_DEFAULT_TEAM_ID), &usual) &&
        adapter_get(c, KIND_RATECARD, usual.name, &card)) {
        card.name = team->name;
        adapter_put(
            c, KIND_RATECARD, card.name,
            adapter_merge(c, card.spec,
                          SLICE("{\"annotations\":null,\"managed_by\":null,\"match\":null}")));
        adapter_set_text(c, &card, "match", "team", team->name);
    }
}

void adapter_team_new(struct call *c)
{
    struct adapter_object team;

    if (tenants_find(c, KIND_TEAM, call_member(c, "team_id"), &team)) {
        adapter_fail(c, 400, "Team id = %.*s already exists. Please use a different team id.",
                     SLICE_FMT(team.id));
    }
    team.name = tenants_team_name(c, team.id, true);
    teams_put(c, &team, defaults_fill(c, LITELLM_TEAM_DEFAULTS, c->input.body, NULL));
    teams_copy_margin(c, &team);
    (void)members_join_all(c, &team, tenants_list(c, "members_with_roles"), NULL);
    adapter_commit(c, tenants_respond);
}

void adapter_team_update(struct call *c)
{
    struct adapter_object team;

    if (tenants_need(c, KIND_TEAM, call_member(c, "team_id"), &team)) {
        teams_put(c, &team, c->input.body);
    }
    adapter_commit(c, tenants_respond);
}

/* What LiteLLM does not know stays, so the state machine refuses the deletion and names it. */
static void teams_delete_parts(struct call *c, struct slice team, enum kind k)
{
    char past[NAME_BYTES_MAX + 1];
    struct adapter_object o;

    for (struct slice name = SLICE("");
         adapter_goes_on(c) && fsm_referrer_next(listing_fsm(c), KIND_TEAM, team, k, &name);) {
        if (spec_is_child(name)) {
            name = fsm_each_past(name, past);
            continue;
        }
        if (!adapter_get(c, k, name, &o) ||
            (o.id.n == 0 && !(k == KIND_RATECARD && slice_eq(name, team)))) {
            continue;
        }
        if (k == KIND_KEY) {
            adapter_set(c, &o, "team", NULL); /* It may stay as a revoked key, for the logs. */
            adapter_delete_key(c, &o);
        } else {
            adapter_delete(c, k, name);
        }
    }
}

static void teams_on_deleted(struct call *c)
{
    jsonw_obj(&c->adapter->w);
    jsonw_kraw(&c->adapter->w, "deleted_teams", adapter_json(c, tenants_list(c, "team_ids")));
    jsonw_obj_end(&c->adapter->w);
    call_answer(c, 200);
}

void adapter_team_delete(struct call *c)
{
    static const enum kind parts[] = {KIND_KEY, KIND_USER, KIND_BUDGET, KIND_LIMIT, KIND_RATECARD};
    struct adapter_object team;

    LITELLM_EACH (id, tenants_list(c, "team_ids")) {
        if (tenants_need(c, KIND_TEAM, json_slice(id), &team)) {
            for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
                teams_delete_parts(c, team.name, parts[i]);
            }
            adapter_delete(c, KIND_TEAM, team.name);
        }
    }
    adapter_commit(c, teams_on_deleted);
}
