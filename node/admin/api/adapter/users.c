/* LiteLLM's routes that create, change and delete users. */
#include "node/admin/api/adapter/tenants.h"

static void users_put_caps(struct call *c, const struct adapter_object *user, yyjson_val *fields)
{
    struct adapter_owner owner = {.id = tenants_owner_id(c, user), .user = user->id};
    struct adapter_object usual;

    (void)adapter_get(c, KIND_TEAM, adapter_default_team(c), &usual);
    if (!slice_eq(adapter_note(&usual, LITELLM_COVERS_TEAMS), SLICE("true"))) {
        owner.budget_team = usual.name;
    }
    tenants_put_caps(c, &owner, fields, user->spec == NULL);
}

static void users_put(struct call *c, const struct adapter_object *user, yyjson_val *fields)
{
    const struct slice email = call_member(c, "user_email");
    struct adapter_object other = {0};

    if (email.n > 0 && !slice_eq(email, adapter_note(user, LITELLM_EMAIL)) &&
        adapter_next(c, KIND_USER, LITELLM_EMAIL, email, &other)) {
        adapter_fail(c, 409, "User with email %.*s already exists.", SLICE_FMT(email));
    }
    if (slice_eq(call_member(c, "user_role"), SLICE("internal_user"))) {
        fields = defaults_fill(c, LITELLM_INTERNAL_USER_DEFAULTS, fields,
                               c->input.row->handler == adapter_user_update ? "*" : NULL);
    }
    c->adapter->id = user->id;
    adapter_put_object(c, user,
                       tenants_pick(c, fields, "user_email user_alias user_role models metadata"));
    users_put_caps(c, user, fields);
}

void users_put_joining(struct call *c, const struct adapter_object *user, yyjson_val *member)
{
    yyjson_val *fields = tenants_pick(c, member, "user_email");

    fields = defaults_fill(c, LITELLM_USER_DEFAULTS, fields, NULL);
    fields = defaults_fill(c, LITELLM_INTERNAL_USER_DEFAULTS, fields, NULL);
    adapter_put_object(c, user, tenants_pick(c, fields, "user_email models"));
    adapter_set_text(c, user, ANNOTATIONS, LITELLM_ROLE, SLICE("internal_user"));
    if (litellm_text(fields, "max_budget").n + litellm_text(fields, "budget_duration").n > 0) {
        users_put_caps(c, user, tenants_pick(c, fields, "max_budget budget_duration"));
    }
}

/* @entry is a team's id, or an object with one. Sign-ups rely on an unknown team being skipped. */
static void users_join(struct call *c, struct slice user, yyjson_val *entry)
{
    const struct slice id =
        yyjson_is_obj(entry) ? litellm_text(entry, "team_id") : json_slice(entry);
    struct adapter_object team;

    if (yyjson_obj_size(tenants_pick(c, entry, "team_id user_role max_budget_in_team")) <
        yyjson_obj_size(entry)) {
        adapter_fail(c, 400, "teams: expected only team_id, user_role and max_budget_in_team.");
    } else if (!tenants_is_internal(id) && adapter_find(c, KIND_TEAM, id, &team)) {
        (void)members_join(c, &team, user, litellm_text(entry, "user_role"), entry);
    } else if (c->adapter->tries == 0) {
        input_ignore(&c->input, SLICE("teams.*"));
    }
}

void adapter_user_new(struct call *c)
{
    const bool is_admin = slice_eq(call_member(c, "user_role"), SLICE("proxy_admin"));
    yyjson_val *filled = defaults_fill(c, LITELLM_USER_DEFAULTS, c->input.body, NULL);
    yyjson_val *fields = is_admin ? c->input.body : filled, *teams = tenants_list(c, "teams");
    /* LiteLLM does not apply its defaults and bounds for keys to this one. */
    yyjson_val *key = tenants_pick(c, fields, "team_id key_alias duration metadata models");
    struct adapter_object user;

    if (tenants_find(c, KIND_USER, call_member(c, "user_id"), &user)) {
        adapter_fail(c, 409, "User with id %.*s already exists.", SLICE_FMT(user.id));
    }
    users_put(c, &user, fields);
    if (litellm_text(key, "team_id").n > 0) {
        users_join(c, user.id, litellm_at(key, "team_id"));
    } else if (!yyjson_is_arr(teams)) {
        teams = litellm_at(filled, "teams");
    }
    LITELLM_EACH (entry, teams) {
        users_join(c, user.id, entry);
    }
    if (!slice_eq(call_member(c, "auto_create_key"), SLICE("false"))) {
        adapter_new_key(
            c, "sk-",
            adapter_parse(c, adapter_merge(c, key, jsonw_single(&c->arena, "user_id", user.id))));
    }
    adapter_commit(c, tenants_respond);
}

void adapter_user_update(struct call *c)
{
    struct adapter_object user;

    (void)tenants_find(c, KIND_USER, tenants_user_id(c, c->input.body), &user);
    users_put(c, &user, c->input.body);
    adapter_commit(c, tenants_respond);
}

static void users_delete(struct call *c, const struct adapter_object *user)
{
    struct adapter_object key = {0}, member = {0};

    pins_note_address(c, user);
    while (adapter_goes_on(c) && adapter_next_key(c, LITELLM_USER, user->id, &key)) {
        adapter_delete_key(c, &key);
    }
    while (adapter_goes_on(c) && adapter_next(c, KIND_USER, LITELLM_USER, user->id, &member)) {
        if (slice_starts(member.id, SLICE(TENANTS_MEMBER))) {
            adapter_delete_caps(c, member.id);
            adapter_delete(c, KIND_USER, member.name);
        }
    }
    adapter_delete_caps(c, tenants_owner_id(c, user));
    adapter_delete(c, KIND_USER, user->name);
}

static void users_on_deleted(struct call *c)
{
    jsonw_u64(&c->adapter->w, yyjson_arr_size(tenants_list(c, "user_ids")));
    call_answer(c, 200);
}

void adapter_user_delete(struct call *c)
{
    struct adapter_object user;

    LITELLM_EACH (id, tenants_list(c, "user_ids")) {
        if (tenants_need(c, KIND_USER, json_slice(id), &user)) {
            users_delete(c, &user);
        }
    }
    adapter_commit(c, users_on_deleted);
}
