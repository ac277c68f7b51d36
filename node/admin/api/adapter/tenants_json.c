/* Describes teams, users and members as LiteLLM does. */
#include "base/text/split.h"
#include "node/admin/api/adapter/outline.h"
#include "node/admin/api/adapter/tenants.h"
#include "node/admin/self/caller.h"

/* --- fields --- */

static struct slice tenants_org_id(struct call *c, const struct adapter_object *team)
{
    return adapter_id_of(c, KIND_ORG, litellm_text(team->spec, "org"));
}

/* A team's admin can create a key in a user's name, but may not read users. */
static bool tenants_hides_user(struct call *c)
{
    struct adapter_object key;

    return c->is_self && (!adapter_get(c, KIND_KEY, c->self->key, &key) ||
                          yyjson_is_true(litellm_at(
                              adapter_parse(c, litellm_text(key.spec, "admin_set")), "team_made")));
}

static void tenants_write(struct call *c, struct jsonw *w, const struct adapter_object *o)
{
    if (o->kind == KIND_USER && tenants_hides_user(c)) {
        jsonw_kslice(w, "user_id", o->id);
        return;
    }
    adapter_write_object(c, w, o);
    if (!c->is_self || o->kind == KIND_USER) { /* A key may not read its team's budget. */
        adapter_write_caps(c, w, tenants_owner_id(c, o));
    }
    adapter_write_text(w, "organization_id", tenants_org_id(c, o));
}

static void tenants_write_id(struct call *c, struct jsonw *w, const struct adapter_object *o)
{
    jsonw_kslice(w, arena_printf(&c->arena, "%s_id", kind_name(o->kind)), o->id);
}

static void tenants_write_secret(struct call *c, struct jsonw *w, const struct adapter_object *user)
{
    (void)user;
    jsonw_kstr(w, "key", c->key_text);
    adapter_write_text(w, "token_id", c->adapter->new_key);
}

/* These are also the fields of TeamMemberUpdateResponse and LiteLLM_BudgetTable. */
static void tenants_write_member(struct call *c, struct jsonw *w,
                                 const struct adapter_object *member)
{
    struct jsonw_object table;
    struct slice caps;
    yyjson_val *limit;

    jsonw_kslice(jsonw_begin(&table), "budget_id", member->id);
    adapter_write_caps(c, &table.w, member->id);
    caps = jsonw_finish(&table, &c->arena);
    limit = litellm_at(adapter_parse(c, caps), "max_budget");
    jsonw_kslice(w, "team_id", adapter_note(member, LITELLM_TEAM));
    jsonw_kslice(w, "user_id", adapter_note(member, LITELLM_USER));
    jsonw_items(w, slice_of(caps.p + 1, caps.n - 2));
    jsonw_key(w, "max_budget_in_team");
    jsonw_val(w, limit);
    /* OpenHands takes a missing table for 0, but would subtract from a null in it. */
    if (yyjson_is_raw(limit) ||
        adapter_find(c, KIND_LIMIT, member->id, &(struct adapter_object){0})) {
        jsonw_kstr(w, "budget_source", "custom");
        jsonw_kraw(w, "litellm_budget_table", caps);
    } else {
        jsonw_kstr(w, "budget_source", "none");
        jsonw_kraw(w, "litellm_budget_table", SLICE("null"));
    }
}

static void tenants_write_role(struct call *c, struct jsonw *w, const struct adapter_object *member)
{
    struct adapter_object user;

    (void)adapter_find(c, KIND_USER, adapter_note(member, LITELLM_USER), &user);
    jsonw_obj(w);
    jsonw_kslice(w, "user_id", user.id);
    adapter_write_text(w, "user_email",
                       tenants_hides_user(c) ? SLICE("") : adapter_note(&user, LITELLM_EMAIL));
    jsonw_kstr(w, "role",
               slice_eq(adapter_note(member, LITELLM_ROLE), SLICE("admin")) ? "admin" : "user");
    jsonw_obj_end(w);
}

static void tenants_write_team_id(struct call *c, struct jsonw *w,
                                  const struct adapter_object *member)
{
    (void)c;
    jsonw_slice(w, adapter_note(member, LITELLM_TEAM));
}

/* Callers take the first membership of each team in /user/info for that user's own. */
static void tenants_write_own_team(struct call *c, struct jsonw *w,
                                   const struct adapter_object *member)
{
    struct adapter_object team;

    (void)adapter_get(c, KIND_TEAM, litellm_text(member->spec, "team"), &team);
    jsonw_obj(w);
    tenants_write(c, w, &team);
    jsonw_karr(w, "members_with_roles");
    tenants_write_role(c, w, member);
    jsonw_arr_end(w);
    jsonw_karr(w, "team_memberships");
    jsonw_obj(w);
    tenants_write_member(c, w, member);
    jsonw_obj_end(w);
    jsonw_arr_end(w);
    jsonw_obj_end(w);
}

static void tenants_write_added(struct call *c, struct jsonw *w, const struct adapter_object *team)
{
    struct adapter_object o;

    for (int i = 0; i < 2; i++) {
        jsonw_karr(w, i == 0 ? "updated_users" : "updated_team_memberships");
        LITELLM_EACH (item, tenants_list(c, "member")) {
            const struct slice user = tenants_user_id(c, item);

            if (i == 0 ? adapter_find(c, KIND_USER, user, &o)
                       : tenants_find_member(c, team->id, user, &o)) {
                jsonw_obj(w);
                (i == 0 ? tenants_write : tenants_write_member)(c, w, &o);
                jsonw_obj_end(w);
            }
        }
        jsonw_arr_end(w);
    }
}

static void tenants_write_org(struct call *c, struct jsonw *w, const struct adapter_object *org)
{
    yyjson_val *columns = adapter_parse(c, adapter_note(org, LITELLM_COLUMNS));

    adapter_write_object(c, w, org);
    litellm_key_write_usd(w, "spend",
                          i128_max(adapter_budget(c, tenants_owner_id(c, org)).spent, 0));
    jsonw_kraw(w, "members", SLICE("[]"));
    jsonw_kobj(w, "litellm_budget_table");
    adapter_write_text(w, "budget_id", litellm_text(columns, "budget_id"));
    adapter_write_caps(c, w, tenants_owner_id(c, org));
    jsonw_obj_end(w);
}

static void tenants_write_budget(struct call *c, struct jsonw *w, const struct adapter_object *row)
{
    yyjson_val *nulls =
        adapter_parse(c, SLICE("{\"max_budget\":null,\"soft_budget\":null,\"budget_duration\":null,"
                               "\"budget_reset_at\":null,\"rpm_limit\":null,\"tpm_limit\":null,"
                               "\"max_parallel_requests\":null,\"model_max_budget\":null}"));
    const struct slice columns = adapter_note(row, LITELLM_COLUMNS);

    jsonw_raw(w, adapter_merge(c, nulls, columns));
}

/* --- filters --- */

static bool tenants_equals(struct call *c, const char *param, struct slice text)
{
    return call_param(c, param).n == 0 || slice_eq(call_param(c, param), text);
}

static bool tenants_contains(struct call *c, const char *param, struct slice text)
{
    return strcasestr(arena_strdup(&c->arena, text),
                      arena_strdup(&c->arena, call_param(c, param))) != NULL;
}

static bool tenants_lists_team(struct call *c, const struct adapter_object *team)
{
    const struct slice user = call_param(c, "user_id");

    return !tenants_is_internal(team->id) && tenants_equals(c, "team_id", team->id) &&
           tenants_contains(c, "team_alias", adapter_note(team, LITELLM_ALIAS)) &&
           tenants_equals(c, "organization_id", tenants_org_id(c, team)) &&
           (user.n == 0 || tenants_find_member(c, team->id, user, &(struct adapter_object){0}));
}

static bool tenants_lists_user(struct call *c, const struct adapter_object *user)
{
    const struct slice team = call_param(c, "team");
    struct slice ids = call_param(c, "user_ids");
    bool is_named = ids.n == 0;

    while (ids.n > 0 && !is_named) {
        is_named = slice_eq(slice_trim(split_next(&ids, ',')), user->id);
    }
    return is_named && !tenants_is_internal(user->id) &&
           tenants_equals(c, "role", adapter_note(user, LITELLM_ROLE)) &&
           tenants_contains(c, "user_email", adapter_note(user, LITELLM_EMAIL)) &&
           (team.n == 0 || tenants_find_member(c, team, user->id, &(struct adapter_object){0}));
}

static bool tenants_lists_org(struct call *c, const struct adapter_object *org)
{
    return tenants_equals(c, "org_id", org->id) &&
           tenants_contains(c, "org_alias", adapter_note(org, LITELLM_ALIAS));
}

static bool tenants_has_id(struct call *c, const struct adapter_object *team)
{
    (void)c;
    return team->id.n > 0 && !tenants_is_internal(team->id);
}

static bool tenants_lists_budget(struct call *c, const struct adapter_object *row)
{
    return slice_starts(row->id, SLICE(LITELLM_BUDGET_ROW)) &&
           yyjson_is_obj(adapter_parse(c, adapter_note(row, LITELLM_COLUMNS)));
}

/* A team's admin can create a key for any member, so a team's key shows nothing of other teams. */
static bool tenants_shows(struct call *c, const struct adapter_object *o)
{
    return !c->is_self || slice_eq(c->self->team, litellm_text(o->spec, "team")) ||
           (tenants_is_internal(adapter_id_of(c, KIND_TEAM, c->self->team)) &&
            !tenants_hides_user(c));
}

static bool tenants_lists_key(struct call *c, const struct adapter_object *key)
{
    return !yyjson_is_true(litellm_at(key->spec, "revoked")) && tenants_shows(c, key);
}

/* --- responses --- */

/* clang-format off */
#define PARTS(...)        (const struct outline_part[]){__VA_ARGS__, {0}}
#define OBJECT(key, ...)  {.name = (key), .parts = PARTS(__VA_ARGS__)}
#define LIST(key, k, ...) {.name = (key), .kind = (k), __VA_ARGS__}
#define FIELDS(writer)    {.write = (writer)}
#define KEYS(owner) \
    LIST("keys", KIND_KEY, .by = (owner), .filter = tenants_lists_key, \
         .parts = PARTS(FIELDS(adapter_write_key)))
#define MEMBERS LIST("team_memberships", KIND_USER, .by = LITELLM_TEAM, \
                     .parts = PARTS(FIELDS(tenants_write_member)))
#define TEAM    FIELDS(tenants_write), \
    LIST("members_with_roles", KIND_USER, .by = LITELLM_TEAM, .write = tenants_write_role)
#define USER    FIELDS(tenants_write), \
    LIST("teams", KIND_USER, .by = LITELLM_USER, .filter = tenants_shows, \
         .write = tenants_write_team_id)

static const struct tenants_response {
    const char *paths;
    enum kind kind;
    struct outline_part root;
} tenants_responses[] = {
    {"*/team/new */member_delete", KIND_TEAM, OBJECT(NULL, TEAM)},
    {"*/team/update", KIND_TEAM, OBJECT(NULL, FIELDS(tenants_write_id), OBJECT("data", TEAM))},
    {"*/team/info", KIND_TEAM, OBJECT(NULL,
        FIELDS(tenants_write_id), OBJECT("team_info", TEAM), KEYS(LITELLM_TEAM), MEMBERS)},
    {"*/v2/team/list", KIND_TEAM, OBJECT(NULL, LIST("teams", KIND_TEAM, .by = LITELLM_ID,
        .filter = tenants_lists_team, .parts = PARTS(TEAM), .page_size = 10))},
    {"*/team/list", KIND_TEAM, LIST(NULL, KIND_TEAM, .by = LITELLM_ID,
        .filter = tenants_lists_team, .parts = PARTS(TEAM, KEYS(LITELLM_TEAM), MEMBERS))},
    {"*/member_add", KIND_TEAM, OBJECT(NULL, TEAM, FIELDS(tenants_write_added))},
    {"*/member_update */budget/update", KIND_USER, OBJECT(NULL, FIELDS(tenants_write_member))},
    {"*/user/new", KIND_USER, OBJECT(NULL, USER, FIELDS(tenants_write_secret))},
    {"*/user/update", KIND_USER, OBJECT(NULL, FIELDS(tenants_write_id), OBJECT("data", USER))},
    {"*/v2/user/info", KIND_USER, OBJECT(NULL, USER)},
    {"*/user/info", KIND_USER, OBJECT(NULL,
        FIELDS(tenants_write_id), OBJECT("user_info", USER), KEYS(LITELLM_USER),
        LIST("teams", KIND_USER, .by = LITELLM_USER, .filter = tenants_shows,
             .write = tenants_write_own_team))},
    {"*/organization/list", KIND_ORG, LIST(NULL, KIND_ORG, .by = LITELLM_ID,
        .filter = tenants_lists_org, .parts = PARTS(FIELDS(tenants_write_org),
        LIST("teams", KIND_TEAM, .by = "", .filter = tenants_has_id, .parts = PARTS(TEAM))))},
    {"*/budget/list", KIND_USER, LIST(NULL, KIND_USER, .by = LITELLM_ID,
        .filter = tenants_lists_budget, .write = tenants_write_budget)},
    {"*/user/list", KIND_USER, OBJECT(NULL, LIST("users", KIND_USER, .by = LITELLM_ID,
        .filter = tenants_lists_user, .parts = PARTS(USER), .page_size = 25))}};
/* clang-format on */
#undef PARTS
#undef OBJECT
#undef LIST
#undef FIELDS
#undef KEYS
#undef MEMBERS
#undef TEAM
#undef USER

/* Answers a read, or describes call.adapter->id after a write. */
void tenants_respond(struct call *c)
{
    const struct slice path = ADAPTER_FORMAT(c, "/%s", c->input.row->path);
    const struct tenants_response *r = tenants_responses;
    struct slice id = c->adapter->id;
    struct adapter_object o = {0};

    while (!litellm_matches(r->paths, path)) {
        r++;
        ASSERT(r < tenants_responses + ARRAY_LEN(tenants_responses));
    }
    if (slice_ends(path, SLICE("/info"))) {
        id = call_param(c, r->kind == KIND_TEAM ? "team_id" : "user_id");
        id = id.n == 0 && c->is_self ? c->self->user : id;
        if (id.n == 0) {
            call_error(c, 400, "invalid_request", "The parameter user_id is required.");
            return;
        }
        if (c->is_self && !slice_eq(id, c->self->user)) {
            call_error(c, 403, "forbidden", "A key may read only its own user.");
            return;
        }
    }
    if (slice_ends(path, SLICE("/list")) ||
        (c->adapter->id.n > 0 && adapter_find(c, r->kind, id, &o)) ||
        tenants_need(c, r->kind, id, &o)) {
        outline_respond(c, &r->root, &o);
    } else {
        call_error(c, 404, "not_found", "%s", c->adapter->error);
    }
}

void adapter_list_none(struct call *c)
{
    jsonw_obj(&c->adapter->w);
    jsonw_kraw(&c->adapter->w, c->input.row->returns, SLICE("[]"));
    jsonw_obj_end(&c->adapter->w);
    call_reply(c, 200);
}
