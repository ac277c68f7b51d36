/* Converts lists of models. A team gets those of its list that the proxy served, so that none of
 * its keys can reach a vendor's other models. A key gets its own list, within its owner's. */
#include "interop/litellm/database_i.h"

#define ALLOWLIST_MAX  256                 /* The longest `models` of a key or team. */
#define ALLOWLIST_NONE "no-default-models" /* A key's empty list would allow all. */

struct slice litellm_route_pattern(struct litellm *l, struct slice name)
{
    return slice_find(name, '*') < name.n ? name : litellm_route_name(l, name);
}

static struct litellm_served *allowlist_served(struct litellm *l, const struct deployment *d,
                                               struct slice name, struct slice target)
{
    struct litellm_served *s = arena_alloc(&l->arena, sizeof *s);
    const char *vendor = litellm_matches("gpt-3* gpt-4* gpt-5* o? o?-* text-embedding-3-*", target)
                             ? "openai/"
                         : litellm_matches("claude-*-*", target) ? "anthropic/"
                                                                 : "";

    *s = (struct litellm_served){
        .name = name,
        .route = d->provider != NULL ? litellm_route_pattern(l, name) : SLICE(""),
        .target = target,
        .qualified = LITELLM_FORMAT(l, "%s%.*s", vendor, SLICE_FMT(target)),
        .info = d->info};
    return s;
}

void litellm_list_served(struct litellm *l)
{
    yyjson_val *aliases = litellm_setting(l, "model_group_alias"), *alias, *v;
    struct litellm_served **last = &l->served;
    size_t i, n;

    for (const struct deployment *d = l->deployments; d < l->deployments + l->n_deployments; d++) {
        *last = allowlist_served(l, d, d->name, d->name);
        last = &(*last)->next;
        LITELLM_EACH (group, litellm_look(l, d->info, "access_groups")) {
            (void)litellm_take_text(l, group, "");
        }
        yyjson_obj_foreach(aliases, i, n, alias, v)
        {
            const struct slice target = litellm_text(v, yyjson_is_obj(v) ? "model" : "");
            if (slice_glob(d->name, target)) {
                *last = allowlist_served(l, d, json_slice(alias), target);
                last = &(*last)->next;
            }
        }
    }
}

/* Adds the routes and patterns that the entries of @list stand for to @set. */
static void allowlist_add(struct litellm *l, yyjson_val *list, struct strmap *set)
{
    LITELLM_EACH (item, list) {
        const bool is_all = litellm_matches("all-proxy-models all-team-models", json_slice(item));
        const struct slice entry = is_all ? SLICE("*") : json_slice(item);
        const bool is_pattern = slice_find(entry, '*') < entry.n;
        bool is_group = false;

        for (const struct litellm_served *s = l->served; s != NULL; s = s->next) {
            const bool is_member = litellm_has(litellm_at(s->info, "access_groups"), entry);
            const bool is_named = slice_glob(entry, s->name) || slice_glob(entry, s->target) ||
                                  (is_pattern && slice_glob(entry, s->qualified));
            is_group = is_group || is_member;
            if (s->route.n > 0 && (is_member || is_named) &&
                !(is_pattern && slice_glob(entry, s->route))) {
                (void)strmap_put(set, s->route, l);
            }
        }
        if (!is_group && entry.n > 0 && entry.n <= 2 * NAME_BYTES_MAX) {
            (void)strmap_put(set, litellm_route_pattern(l, entry), l);
        }
    }
}

/* Initializes @ret with what @row allows, in @column or through its access groups. */
static void allowlist_init(struct litellm *l, yyjson_val *row, const char *column,
                           struct strmap *ret)
{
    yyjson_val *list = litellm_list(l, row, column);

    strmap_init(ret);
    if (yyjson_arr_size(list) == 0) {
        (void)strmap_put(ret, SLICE("*"), l);
        return;
    }
    allowlist_add(l, list, ret);
    LITELLM_EACH (id, litellm_list(l, row, "access_group_ids")) {
        yyjson_val *group = strmap_get(&l->rows[LITELLM_GROUPS], json_slice(id));
        allowlist_add(l, litellm_list(l, group, "access_model_names"), ret);
    }
}

/* Writes `models` with what both @sets allow, and frees them. If the list is too long, the
 * comparison reports the consequence. */
static void allowlist_put(struct litellm *l, struct strmap sets[2])
{
    const bool is_key = l->open.kind == KIND_KEY;
    const struct strmap_entry *e, *pattern;
    struct strmap both;

    strmap_init(&both);
    for (int side = 0; side < 2; side++) {
        for (size_t i = 0; (e = strmap_next(&sets[side], &i)) != NULL;) {
            for (size_t k = 0; (pattern = strmap_next(&sets[!side], &k)) != NULL;) {
                if (slice_glob(slice_of(pattern->key, pattern->key_n),
                               slice_of(e->key, e->key_n))) {
                    (void)strmap_put(&both, slice_of(e->key, e->key_n), l);
                }
            }
        }
    }
    if (both.n_live > ALLOWLIST_MAX && strmap_get(&both, SLICE("*")) == NULL) {
        litellm_report(l, LITELLM_NOTE, kind_name(l->open.kind), l->open.name,
                       LITELLM_FORMAT(l, "`models` cannot hold over %d names; set it to patterns",
                                      ALLOWLIST_MAX)
                           .p);
    }
    if (both.n_live == 0 && is_key) {
        (void)strmap_put(&both, SLICE(ALLOWLIST_NONE), l);
    }
    if (strmap_get(&both, SLICE("*")) == NULL && (is_key || l->level >= TEAM_LIMITS_LEVEL) &&
        (is_key || both.n_live <= ALLOWLIST_MAX || strmap_get(&sets[0], SLICE("*")) == NULL)) {
        jsonw_karr(&l->out, "models");
        for (size_t i = 0; i < ALLOWLIST_MAX && (e = strmap_next(&both, &i)) != NULL;) {
            jsonw_slice(&l->out, slice_of(e->key, e->key_n));
        }
        jsonw_arr_end(&l->out);
    }
    strmap_deinit(&both);
    strmap_deinit(&sets[0]);
    strmap_deinit(&sets[1]);
}

void litellm_put_team_models(struct litellm *l, yyjson_val *team)
{
    struct strmap sets[2];

    allowlist_init(l, team, "models", &sets[0]);
    strmap_init(&sets[1]);
    if (l->is_one_object) {
        (void)strmap_put(&sets[1], SLICE("*"), l);
    }
    for (const struct litellm_served *s = l->served; s != NULL; s = s->next) {
        const struct slice owner = litellm_text(s->info, "team_id");
        if (s->route.n > 0 && (owner.n == 0 || slice_eq(owner, litellm_text(team, "team_id")))) {
            (void)strmap_put(&sets[1], s->route, l);
        }
    }
    allowlist_put(l, sets);
}

void litellm_put_key_models(struct litellm *l, yyjson_val *key)
{
    yyjson_val *user = litellm_parent(l, LITELLM_USERS, key);
    yyjson_val *member = litellm_parent(l, LITELLM_MEMBERS, key);
    yyjson_val *budget = litellm_parent(l, LITELLM_BUDGETS, member);
    struct strmap sets[2];

    allowlist_init(l, key, "models", &sets[0]);
    if (litellm_text(key, "team_id").n > 0) {
        allowlist_init(l, budget != NULL ? budget : member, "allowed_models", &sets[1]);
    } else if (litellm_has(litellm_list(l, user, "models"), SLICE(ALLOWLIST_NONE))) {
        strmap_init(&sets[1]);
    } else {
        allowlist_init(l, user, "models", &sets[1]);
    }
    allowlist_put(l, sets);
}
