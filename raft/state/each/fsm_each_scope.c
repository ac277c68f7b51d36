#include "raft/state/each/fsm_each_scope.h"

#include "raft/state/fsm_i.h"

bool fsm_each_scope_is_teams(struct slice spec)
{
    yyjson_doc *doc = NULL;
    const bool is = json_parse_raw_numbers(spec, &doc, NULL) == 0 &&
                    yyjson_equals_str(yyjson_obj_get(yyjson_doc_get_root(doc), "each"), "team");

    yyjson_doc_free(doc);
    return is;
}

static bool each_scope_lists(yyjson_val *teams, struct slice team)
{
    bool has = teams == NULL || slice_eq(json_slice(teams), team);
    yyjson_val *item;
    size_t i, n;

    yyjson_arr_foreach(teams, i, n, item)
    {
        has = has || slice_eq(json_slice(item), team);
    }
    return has;
}

bool fsm_each_scope_has(struct fsm *f, const struct strmap *changed, yyjson_val *spec,
                        struct slice team)
{
    const struct cmd_resource_op *op = changed != NULL ? strmap_get(changed, team) : NULL;
    yyjson_val *match = yyjson_obj_get(spec, "match");
    const struct slice org = json_slice(yyjson_obj_get(match, "org"));
    struct resource r;
    struct spec s;

    if ((op != NULL ? op->is_delete : !fsm_get(f, KIND_TEAM, team, &r)) ||
        !each_scope_lists(yyjson_obj_get(match, "team"), team)) {
        return false;
    }
    return org.n == 0 ||
           (spec_parse(KIND_TEAM, team, op != NULL ? op->spec : r.spec, &f->arena, &s, NULL) == 0 &&
            slice_eq(s.team.org, org));
}

void fsm_each_scope_walk(struct fsm *f, yyjson_val *spec, size_t *room,
                         void (*each)(void *arg, struct slice team), void *arg)
{
    yyjson_val *match = yyjson_obj_get(spec, "match"), *teams = yyjson_obj_get(match, "team");
    const struct slice org = json_slice(yyjson_obj_get(match, "org"));
    struct resource at = {.name = SLICE("")};
    yyjson_val *key, *item;
    size_t i, n;

    yyjson_obj_foreach(yyjson_obj_get(spec, EXCEPTIONS), i, n, key, item)
    {
        each(arg, json_slice(key));
    }
    if (yyjson_is_str(teams)) {
        each(arg, json_slice(teams));
    }
    for (i = 0; *room > 0 && (item = yyjson_arr_get(teams, i)) != NULL; i++, (*room)--) {
        each(arg, json_slice(item));
    }
    for (; *room > 0 && teams == NULL && org.n <= NAME_BYTES_MAX &&
           (org.n > 0 ? fsm_referrer_next(f, KIND_ORG, org, KIND_TEAM, &at.name)
                      : fsm_next(f, KIND_TEAM, &at));
         (*room)--) {
        each(arg, at.name);
    }
}
