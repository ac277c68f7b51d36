/* LiteLLM's routes that create, change and delete users. */
#include "node/admin/api/adapter/tenants.h"

static void users_put(struct call *c, const struct adapter_object *user)
{
    const struct slice email = call_member(c, "user_email");
    struct adapter_owner owner = {.id = tenants_owner_id(c, user), .user = user->id};
    struct adapter_object usual, other = {0};

    if (email.n > 0 && !slice_eq(email, adapter_note(user, LITELLM_EMAIL)) &&
        adapter_next(c, KIND_USER, LITELLM_EMAIL, email, &other)) {
        adapter_fail(c, 409, "User with email %.*s already exists.", SLICE_FMT(email));
    }
    (void)adapter_get(c, KIND_TEAM, adapter_default_team(c), &usual);
    if (!slice_eq(adapter_note(&usual, LITELLM_COVERS_TEAMS), SLICE("true"))) {
        owner.budget_team = usual.name;
    }
    c->adapter->id = user->id;
    adapter_put_object(
        c, user, tenants_pick(c, c->input.body, "user_email user_alias user_role models metadata"));
    tenants_put_caps(c, &owner, c->input.body, user->spec == NULL);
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
    yyjson_val *key = tenants_pick(c, c->input.body, "team_id key_alias duration metadata");
    struct adapter_object user;

    if (tenants_find(c, KIND_USER, call_member(c, "user_id"), &user)) {
        adapter_fail(c, 409, "User with id %.*s already exists.", SLICE_FMT(user.id));
    }
    users_put(c, &user);
    if (call_member(c, "team_id").n > 0) {
        users_join(c, user.id, litellm_at(key, "team_id"));
    }
    LITELLM_EACH (entry, tenants_list(c, "teams")) {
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
    users_put(c, &user);
    adapter_commit(c, tenants_respond);
}

static void users_delete(struct call *c, const struct adapter_object *user)
{
    struct adapter_object key = {0}, member = {0};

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
