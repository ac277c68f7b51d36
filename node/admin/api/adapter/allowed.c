/* The lists of models of keys, teams and users. A user's list restricts their keys without a team,
 * so such a key's `models` is what both its own list and its owner's allow. LITELLM_MODELS keeps
 * the list as it was given, for reading it back and for the next change of the owner's. */
#include "node/admin/api/adapter/adapter.h"

#define ALLOWED_MAX 256

yyjson_val *allowed_stored(struct call *c, const struct adapter_object *o)
{
    yyjson_val *list = litellm_at(o->spec, "models");

    return o->kind == KIND_KEY && yyjson_is_arr(list) && yyjson_arr_size(list) == 0
               ? adapter_parse(c, SLICE("[\"" LITELLM_NO_MODELS "\"]"))
               : list;
}

/* Writes the routes of the access group @name, and returns whether it has any. As in LiteLLM, a
 * deployment puts its whole model_name into a group. */
static bool allowed_expand(struct call *c, struct jsonw *w, struct slice name)
{
    const struct allowed_model *changed = c->adapter->model;
    const char *group = arena_printf(&c->arena, LITELLM_GROUP, SLICE_FMT(name));
    bool has_any = changed != NULL && litellm_has(changed->groups, name);

    if (has_any) {
        jsonw_slice(w, changed->name);
    }
    for (struct adapter_object route = {0};
         adapter_next(c, KIND_ROUTE, group, SLICE("true"), &route);) {
        const struct slice model =
            litellm_text(adapter_parse(c, adapter_note(&route, LITELLM_METADATA)), "model_name");

        if (changed == NULL || !slice_eq(changed->route, route.name)) {
            jsonw_slice(w, model.n > 0 ? litellm_unique_model(&c->arena, model) : route.name);
            has_any = true;
        }
    }
    return has_any;
}

/* Returns a row with the @list, in which access groups are expanded. */
static yyjson_val *allowed_row(struct call *c, const char *id, yyjson_val *list)
{
    struct jsonw_object row;
    struct jsonw *w = jsonw_begin(&row);

    jsonw_kstr(w, "user_id", "any");
    litellm_put(w, id, slice_str(id != NULL ? "any" : ""));
    jsonw_karr(w, "models");
    LITELLM_EACH (model, list) {
        if (json_slice(model).n == 0 || model_at.idx > ALLOWED_MAX) {
            adapter_fail(c, 400, "models: expected at most %d names.", ALLOWED_MAX);
            break;
        }
        if (!allowed_expand(c, w, json_slice(model))) {
            jsonw_slice(w, spec_is_pattern(json_slice(model))
                               ? json_slice(model)
                               : adapter_route_name(c, json_slice(model)));
        }
    }
    jsonw_arr_end(w);
    return adapter_parse(c, jsonw_finish(&row, &c->arena));
}

/* Returns the `models` of a key or team with these lists, or NULL if they allow everything. */
static yyjson_val *allowed_convert(struct call *c, enum kind k, yyjson_val *own, yyjson_val *owners)
{
    if (yyjson_arr_size(own) + yyjson_arr_size(owners) == 0) {
        return NULL;
    }
    return litellm_at(adapter_convert(c, k,
                                      allowed_row(c, k == KIND_KEY ? "token" : "team_id", own),
                                      allowed_row(c, NULL, owners)),
                      "models");
}

/* Callers compare what they read with what they wrote, so a list that was translated is kept. */
static void allowed_put(struct call *c, const struct adapter_object *o, yyjson_val *asked,
                        yyjson_val *stored)
{
    const struct slice text = yyjson_is_arr(asked) ? adapter_json(c, asked) : SLICE("[]");
    const bool is_same =
        stored != NULL ? yyjson_equals(asked, stored) : yyjson_arr_size(asked) == 0;

    adapter_set(c, o, "models", stored);
    adapter_set_text(c, o, ANNOTATIONS, ADAPTER_MODELS, is_same ? SLICE("") : text);
}

void allowed_put_team(struct call *c, const struct adapter_object *team, yyjson_val *asked,
                      yyjson_val *served)
{
    yyjson_val *models = allowed_convert(c, KIND_TEAM, asked, NULL);

    allowed_put(c, team, asked, models != NULL ? models : served);
}

static bool allowed_has_no_team(struct slice team_id)
{
    return team_id.n == 0 || slice_eq(team_id, SLICE(LITELLM_DEFAULT_TEAM_ID));
}

/* Returns the stored list that restricts a key of @user in this team, or NULL. */
static yyjson_val *allowed_of_owner(struct call *c, struct slice team_id, struct slice user)
{
    struct adapter_object o;

    return allowed_has_no_team(team_id) && adapter_find_any(c, KIND_USER, user, &o)
               ? adapter_parse(c, adapter_note(&o, ADAPTER_MODELS))
               : NULL;
}

static yyjson_val *allowed_of_present_owner(struct call *c, const struct adapter_object *key)
{
    return allowed_of_owner(c, adapter_note(key, LITELLM_TEAM), adapter_note(key, LITELLM_USER));
}

/* Whether the key's list @outer has every entry of @inner. An empty one allows everything. */
static bool allowed_covers(yyjson_val *outer, yyjson_val *inner)
{
    bool covers = yyjson_arr_size(inner) > 0;

    LITELLM_EACH (model, inner) {
        covers = covers && litellm_has(outer, json_slice(model));
    }
    return covers || yyjson_arr_size(outer) == 0;
}

/* Queues the `models` that @key has under the owner's list @owners. If an admin has narrowed them
 * since the key's own list was given, they take its place. */
static void allowed_follow(struct call *c, const struct adapter_object *key, yyjson_val *owners)
{
    yyjson_val *stored = allowed_stored(c, key);
    yyjson_val *own = adapter_parse(c, adapter_note(key, ADAPTER_MODELS));

    if (own == NULL || !allowed_covers(stored, allowed_convert(c, KIND_KEY, own,
                                                               allowed_of_present_owner(c, key)))) {
        own = stored;
    }
    allowed_put(c, key, own, allowed_convert(c, KIND_KEY, own, owners));
}

void allowed_put_key(struct call *c, const struct adapter_object *key, yyjson_val *asked,
                     struct slice team_id, struct slice user)
{
    yyjson_val *owners = allowed_of_owner(c, team_id, user), *was;

    if (asked != NULL || key->spec == NULL) {
        allowed_put(c, key, asked, allowed_convert(c, KIND_KEY, asked, owners));
    } else if (!slice_eq(team_id, adapter_note(key, LITELLM_TEAM)) ||
               !slice_eq(user, adapter_note(key, LITELLM_USER))) {
        was = allowed_of_present_owner(c, key);
        if (owners != was) { /* They are the same only if neither is a list. */
            allowed_follow(c, key, owners);
        }
    } else {
        return;
    }
    c->adapter->allowed_key = key->name;
}

/* As in LiteLLM, an empty list changes nothing. */
void allowed_put_user(struct call *c, const struct adapter_object *user, yyjson_val *asked)
{
    if (yyjson_arr_size(asked) == 0) {
        return;
    }
    (void)allowed_convert(c, KIND_KEY, NULL, asked); /* It refuses an invalid list. */
    adapter_set_text(c, user, ANNOTATIONS, ADAPTER_MODELS, adapter_json(c, asked));
    for (struct adapter_object key = {0};
         adapter_goes_on(c) && adapter_next_key(c, LITELLM_USER, user->id, &key);) {
        if (allowed_has_no_team(adapter_note(&key, LITELLM_TEAM))) {
            allowed_follow(c, &key, asked);
        }
    }
    c->adapter->allowed_user = user->id;
}

/* Adds and removes what the change of @model does for the key or team @o. Whatever else an admin
 * has done to its `models` stays. */
static void allowed_regroup(struct call *c, const struct adapter_object *o,
                            const struct allowed_model *model)
{
    yyjson_val *stored = litellm_at(o->spec, "models"), *was, *is;
    yyjson_val *asked = adapter_parse(c, adapter_note(o, ADAPTER_MODELS));
    yyjson_val *owners = o->kind == KIND_KEY ? allowed_of_present_owner(c, o) : NULL;
    struct jsonw_object next;
    size_t n = 0;

    asked = asked != NULL ? asked : allowed_stored(c, o);
    was = allowed_convert(c, o->kind, asked, owners);
    c->adapter->model = model;
    is = allowed_convert(c, o->kind, asked, owners);
    c->adapter->model = NULL;
    if (stored == NULL || is == NULL || yyjson_equals(was, is)) {
        return;
    }
    jsonw_karr(jsonw_begin(&next), "models");
    LITELLM_EACH (v, stored) {
        if (litellm_has(is, json_slice(v)) || !litellm_has(was, json_slice(v))) {
            jsonw_val(&next.w, v);
            n++;
        }
    }
    LITELLM_EACH (v, is) {
        if (!litellm_has(was, json_slice(v)) && !litellm_has(stored, json_slice(v))) {
            jsonw_val(&next.w, v);
            n++;
        }
    }
    if (n == 0) {
        jsonw_str(&next.w, LITELLM_NO_MODELS);
    }
    jsonw_arr_end(&next.w);
    allowed_put(c, o, asked,
                litellm_at(adapter_parse(c, jsonw_finish(&next, &c->arena)), "models"));
}

/* Whether the text of a spec may name one of @groups. Most need not be parsed. */
static bool allowed_may_name(struct slice spec, yyjson_val *groups)
{
    bool may = false;

    LITELLM_EACH (group, groups) {
        may = may || slice_search(spec, json_slice(group)) < spec.n;
    }
    return may;
}

void allowed_put_groups(struct call *c, const struct allowed_model *model, yyjson_val *was)
{
    static const enum kind kinds[] = {KIND_TEAM, KIND_KEY, KIND_USER};
    const struct adapter_object route = {.kind = KIND_ROUTE, .name = model->route};

    for (int i = 0; i < 2 && model->name.n > 0; i++) {
        LITELLM_EACH (group, i == 0 ? was : model->groups) {
            if (json_slice(group).n == 0 || group_at.idx > ANNOTATIONS_MAX / 2) {
                adapter_fail(c, 400, "access_groups: expected at most %d names.",
                             ANNOTATIONS_MAX / 2);
                return;
            }
            adapter_set_text(c, &route, ANNOTATIONS,
                             arena_printf(&c->arena, LITELLM_GROUP, SLICE_FMT(json_slice(group))),
                             slice_str(i == 0 ? "" : "true"));
        }
    }
    for (size_t i = 0;
         i < ARRAY_LEN(kinds) && yyjson_arr_size(was) + yyjson_arr_size(model->groups) > 0; i++) {
        for (struct resource r = {0}; adapter_goes_on(c) &&
                                      fsm_next(listing_fsm(c), kinds[i], &r) &&
                                      plan_affords(c, r.spec.n);) {
            struct adapter_object o, key = {0};

            if (!(allowed_may_name(r.spec, was) || allowed_may_name(r.spec, model->groups)) ||
                !adapter_get(c, kinds[i], r.name, &o) || o.id.n == 0) {
                continue;
            }
            if (o.kind != KIND_USER) {
                allowed_regroup(c, &o, model);
            }
            while (o.kind == KIND_USER && adapter_next_key(c, LITELLM_USER, o.id, &key)) {
                allowed_regroup(c, &key, model);
            }
        }
    }
}

static void allowed_narrow(struct call *c, const struct adapter_object *key)
{
    yyjson_val *owners = allowed_of_present_owner(c, key);
    yyjson_val *stored = allowed_stored(c, key);

    if (owners != NULL && !allowed_covers(allowed_convert(c, KIND_KEY, stored, owners), stored)) {
        allowed_follow(c, key, owners);
    }
}

void allowed_put_missed(struct call *c)
{
    struct adapter_object key = {0};

    while (adapter_goes_on(c) &&
           adapter_next_key(c, LITELLM_USER, c->adapter->allowed_user, &key)) {
        allowed_narrow(c, &key);
    }
    if (c->adapter->allowed_key.n > 0 && adapter_get(c, KIND_KEY, c->adapter->allowed_key, &key)) {
        allowed_narrow(c, &key);
    }
}
