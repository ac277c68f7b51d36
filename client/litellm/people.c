/* The tables of LiteLLM's database: who may ask, for what, and for how much. */
#include <stdio.h>

#include "base/check.h"
#include "base/crypto.h"
#include "client/litellm/dump.h"
#include "client/litellm/litellm_i.h"

#define PEOPLE_ELEMENT_BYTES_MAX (64u << 10)
#define PEOPLE_MODELS_BYTES_MAX  (1u << 20)
#define PEOPLE_NO_MODEL          "no-default-models" /* Matches none; an empty list is all. */
#define PEOPLE_OTHERS            "litellm"           /* The team of keys that have none there. */

struct people {
    struct litellm *l;
    struct strmap orgs, teams;              /* Their id -> its name here, as C text in the arena. */
    struct strmap team_models, user_models; /* Their id -> their `models`, likewise. */
    bool has_others;
};

static yyjson_val *people_table(struct litellm *l, const char *name)
{
    return yyjson_obj_get(l->tables, name);
}

static struct slice people_name(const struct strmap *names, struct slice id)
{
    const char *name = id.n > 0 ? strmap_get(names, id) : NULL;

    return name != NULL ? slice_str(name) : SLICE("");
}

static void people_keep(struct people *p, struct strmap *names, struct slice id, struct slice text)
{
    (void)strmap_put(names, id, arena_strdup(&p->l->arena, text));
}

static bool people_is_all(struct slice models)
{
    return slice_eq(models, SLICE("")) || slice_eq(models, SLICE("{}")) ||
           slice_search(models, SLICE("all-proxy-models")) < models.n;
}

/* --- budgets --- */

/* A row has its own bounds, or those of the budget that it names. */
static struct litellm_bounds people_bounds(struct litellm *l, yyjson_val *row)
{
    struct slice id = litellm_text(row, "budget_id");
    yyjson_val *budget;
    size_t i, n;
    struct litellm_bounds b = {
        .max_budget = litellm_text(row, "max_budget"),
        .duration = litellm_text(row, "budget_duration"),
        .spent = litellm_text(row, "spend"),
        .rpm = litellm_text(row, "rpm_limit"),
        .tpm = litellm_text(row, "tpm_limit"),
        .parallel = litellm_text(row, "max_parallel_requests"),
    };

    yyjson_arr_foreach(people_table(l, "LiteLLM_BudgetTable"), i, n, budget)
    {
        if (id.n == 0 || !slice_eq(litellm_text(budget, "budget_id"), id)) {
            continue;
        }
        if (b.max_budget.n == 0) {
            b.max_budget = litellm_text(budget, "max_budget");
            b.duration = litellm_text(budget, "budget_duration");
        }
        b.rpm = b.rpm.n > 0 ? b.rpm : litellm_text(budget, "rpm_limit");
        b.tpm = b.tpm.n > 0 ? b.tpm : litellm_text(budget, "tpm_limit");
        b.parallel = b.parallel.n > 0 ? b.parallel : litellm_text(budget, "max_parallel_requests");
        break;
    }
    return b;
}

/* {"gpt-4o": {"budget_limit": "5", "time_period": "1d"}} */
static void people_model_budgets(struct people *p, yyjson_val *row, const char *what,
                                 struct slice name)
{
    yyjson_val *key, *value;
    yyjson_doc *doc = NULL;
    size_t i, n;

    if (json_parse_loose_raw(litellm_text(row, "model_max_budget"), &doc) != 0) {
        return;
    }
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, value)
    {
        struct slice model = json_slice(key);
        const struct litellm_match m = {{{what, name}, {"model", model}}};
        struct litellm_bounds b = {
            .max_budget =
                yyjson_is_obj(value) ? litellm_text(value, "budget_limit") : field_text(value),
            .duration = litellm_text(value, "time_period"),
        };
        b.max_budget = b.max_budget.n > 0 ? b.max_budget : litellm_text(value, "max_budget");
        b.duration = b.duration.n > 0 ? b.duration : litellm_text(value, "budget_duration");
        litellm_bound(
            p->l,
            slice_str(arena_printf(&p->l->arena, "%.*s-%.*s", SLICE_FMT(name), SLICE_FMT(model))),
            &m, &b);
    }
    yyjson_doc_free(doc);
}

/* What restricts a key, team or organisation there, and does not here. */
static void people_note_rest(struct litellm *l, yyjson_val *row, const char *what,
                             struct slice name)
{
    static const char *const columns[] = {"aliases", "allowed_routes", "soft_budget"};
    static const char *const members[] = {"guardrails", "model_rpm_limit", "model_tpm_limit",
                                          "enforced_params"};
    struct slice models = litellm_text(row, "models");
    yyjson_doc *doc = NULL;

    for (size_t i = 0; i < ARRAY_LEN(columns); i++) {
        struct slice text = litellm_text(row, columns[i]);
        if (text.n > 0 && !slice_eq(text, SLICE("{}")) && !slice_eq(text, SLICE("\"{}\""))) {
            litellm_note(l, "%s %.*s: %s: not brought over", what, SLICE_FMT(name), columns[i]);
        }
    }
    if (strcmp(what, "org") == 0 && !people_is_all(models)) {
        litellm_note(l, "org %.*s: models: not brought over", SLICE_FMT(name));
    }
    if (json_parse_loose_raw(litellm_text(row, "metadata"), &doc) != 0) {
        return;
    }
    for (size_t i = 0; i < ARRAY_LEN(members); i++) {
        if (yyjson_get_len(yyjson_obj_get(yyjson_doc_get_root(doc), members[i])) > 0) {
            litellm_note(l, "%s %.*s: %s: not brought over", what, SLICE_FMT(name), members[i]);
        }
    }
    yyjson_doc_free(doc);
}

static void people_bound(struct people *p, yyjson_val *row, const char *what, struct slice name)
{
    const struct litellm_match m = {{{what, name}, {"", {"", 0}}}};
    const struct litellm_bounds b = people_bounds(p->l, row);

    litellm_bound(p->l, name, &m, &b);
    people_model_budgets(p, row, what, name);
    people_note_rest(p->l, row, what, name);
}

/* --- organisations, teams, users --- */

static void people_orgs(struct people *p)
{
    yyjson_val *row;
    size_t i, n;

    yyjson_arr_foreach(people_table(p->l, "LiteLLM_OrganizationTable"), i, n, row)
    {
        struct slice id = litellm_text(row, "organization_id");
        struct slice alias = litellm_text(row, "organization_alias");
        struct slice name = litellm_name(p->l, KIND_ORG, alias.n > 0 ? alias : id);
        people_keep(p, &p->orgs, id, name);
        (void)litellm_open(p->l, KIND_ORG, name);
        litellm_close(p->l);
        people_bound(p, row, "org", name);
    }
}

static void people_teams(struct people *p)
{
    yyjson_val *row;
    size_t i, n;

    yyjson_arr_foreach(people_table(p->l, "LiteLLM_TeamTable"), i, n, row)
    {
        struct slice id = litellm_text(row, "team_id"), alias = litellm_text(row, "team_alias");
        struct slice name = litellm_name(p->l, KIND_TEAM, alias.n > 0 ? alias : id);
        struct jsonw *w = litellm_open(p->l, KIND_TEAM, name);
        litellm_put(w, "org", people_name(&p->orgs, litellm_text(row, "organization_id")));
        if (slice_eq(litellm_text(row, "blocked"), SLICE("t"))) {
            jsonw_kbool(w, "blocked", true);
        }
        litellm_close(p->l);
        people_keep(p, &p->teams, id, name);
        people_keep(p, &p->team_models, id, litellm_text(row, "models"));
        people_bound(p, row, "team", name);
    }
}

/* Whom requests name, or whose keys they come with. */
static void people_users(struct people *p, const char *table)
{
    yyjson_val *row;
    size_t i, n;

    yyjson_arr_foreach(people_table(p->l, table), i, n, row)
    {
        struct slice id = litellm_text(row, "user_id");
        const struct litellm_match m = {{{"user", id}, {"", {"", 0}}}};
        const struct litellm_bounds b = people_bounds(p->l, row);
        if (id.n > 0 && id.n <= NAME_BYTES_MAX && !slice_eq(id, SLICE("default_user_id"))) {
            litellm_bound(p->l, id, &m, &b);
        }
        if (slice_eq(litellm_text(row, "blocked"), SLICE("t"))) {
            litellm_note(p->l, "user %.*s is blocked there: here keys and teams are",
                         SLICE_FMT(id));
        }
    }
}

/* What one person may spend of a team's. */
static void people_members(struct people *p)
{
    yyjson_val *row;
    size_t i, n;

    yyjson_arr_foreach(people_table(p->l, "LiteLLM_TeamMembership"), i, n, row)
    {
        struct slice team = people_name(&p->teams, litellm_text(row, "team_id"));
        struct slice user = litellm_text(row, "user_id");
        const struct litellm_match m = {{{"team", team}, {"user", user}}};
        const struct litellm_bounds b = people_bounds(p->l, row);
        if (team.n > 0 && user.n > 0 && user.n <= NAME_BYTES_MAX) {
            litellm_bound(p->l,
                          slice_str(arena_printf(&p->l->arena, "%.*s-%.*s", SLICE_FMT(team),
                                                 SLICE_FMT(user))),
                          &m, &b);
        }
    }
}

/* --- keys --- */

static void people_add_name(struct people *p, struct buf *names, struct slice name)
{
    name = slice_find(name, '*') < name.n ? name : litellm_route_name(p->l, name);
    buf_add_slice(names, name);
    buf_add_u8(names, '\n');
}

/* The patterns of @models as they are called here, a line each. A group of models ("beta") stands
 * for those that are in it. */
static void people_expand(struct people *p, struct slice models, struct buf *ret)
{
    yyjson_val *item, *group;
    size_t i, n, k, m;
    struct buf one;

    buf_init(ret, PEOPLE_MODELS_BYTES_MAX);
    if (people_is_all(models)) {
        buf_add_str(ret, "*\n");
        return;
    }
    buf_init(&one, PEOPLE_ELEMENT_BYTES_MAX);
    while (dump_next_element(&models, &one)) {
        size_t before = ret->n;
        yyjson_arr_foreach(litellm_at(p->l->config, "model_list"), i, n, item)
        {
            yyjson_arr_foreach(litellm_at(item, "model_info.access_groups"), k, m, group)
            {
                if (slice_eq(json_slice(group), buf_slice(&one))) {
                    people_add_name(p, ret, litellm_text(item, "model_name"));
                }
            }
        }
        if (ret->n == before && one.n > 0) {
            people_add_name(p, ret, buf_slice(&one));
        }
    }
    buf_deinit(&one);
}

/* Those of @names that one of @patterns covers, and that are not in @told yet. */
static void people_add_covered(struct jsonw *w, struct slice names, struct slice patterns,
                               struct strmap *told)
{
    struct slice name, pattern;

    while (scan_token(&names, '\n', names.n, &name) == 0) {
        for (struct slice rest = patterns; scan_token(&rest, '\n', rest.n, &pattern) == 0;) {
            if (slice_glob(pattern, name) && strmap_put(told, name, w) == NULL) {
                jsonw_slice(w, name);
            }
        }
    }
}

/* LiteLLM asks the key's list and its team's; of a key without a team, its user's. */
static void people_add_models(struct people *p, struct jsonw *w, yyjson_val *row)
{
    struct slice own = litellm_text(row, "models"), team = litellm_text(row, "team_id");
    struct slice above = team.n > 0 ? people_name(&p->team_models, team)
                                    : people_name(&p->user_models, litellm_text(row, "user_id"));
    struct buf owns, aboves;
    struct strmap told;

    own = slice_search(own, SLICE("all-team-models")) < own.n ? SLICE("") : own;
    if (people_is_all(own) && people_is_all(above)) {
        return;
    }
    people_expand(p, own, &owns);
    people_expand(p, above, &aboves);
    strmap_init(&told);
    jsonw_key(w, "models");
    jsonw_arr(w);
    people_add_covered(w, buf_slice(&owns), buf_slice(&aboves), &told);
    people_add_covered(w, buf_slice(&aboves), buf_slice(&owns), &told);
    if (told.n_live == 0) {
        jsonw_str(w, PEOPLE_NO_MODEL);
    }
    jsonw_arr_end(w);
    strmap_deinit(&told);
    buf_deinit(&owns);
    buf_deinit(&aboves);
}

/* "2026-12-31 00:00:00" -> "2026-12-31T00:00:00Z" */
static struct slice people_time(struct litellm *l, struct slice text)
{
    return text.n < 19 ? SLICE("")
                       : slice_str(arena_printf(&l->arena, "%.10sT%.8sZ", text.p, text.p + 11));
}

static struct slice people_others(struct people *p)
{
    if (!p->has_others) {
        p->has_others = true;
        people_keep(p, &p->teams, SLICE(" "), litellm_name(p->l, KIND_TEAM, SLICE(PEOPLE_OTHERS)));
        (void)litellm_open(p->l, KIND_TEAM, people_name(&p->teams, SLICE(" ")));
        litellm_close(p->l);
    }
    return people_name(&p->teams, SLICE(" "));
}

static void people_key(struct people *p, yyjson_val *row)
{
    struct slice hash = litellm_text(row, "token"), alias = litellm_text(row, "key_alias");
    struct slice team = people_name(&p->teams, litellm_text(row, "team_id"));
    struct slice expires = people_time(p->l, litellm_text(row, "expires")), name;
    struct slice user = litellm_text(row, "user_id");
    char now[CIVIL_TEXT_BYTES];
    struct jsonw *w;

    civil_text(p->l->from->now_ms, now);
    if (hash.n != 64 || slice_eq(litellm_text(row, "team_id"), SLICE("litellm-dashboard")) ||
        (expires.n > 0 && slice_cmp(expires, slice_str(now)) < 0)) {
        return; /* Has ended, or is of somebody's visit to the dashboard. */
    }
    team = team.n > 0 ? team : people_others(p);
    alias = alias.n > 0 ? alias : slice_str(arena_printf(&p->l->arena, "key-%.8s", hash.p));
    name = litellm_name(p->l, KIND_KEY, alias);
    w = litellm_open(p->l, KIND_KEY, name);
    jsonw_kslice(w, "team", team);
    jsonw_kslice(w, "hash", hash);
    litellm_put(w, "expires", expires);
    if (slice_eq(litellm_text(row, "blocked"), SLICE("t"))) {
        jsonw_kbool(w, "disabled", true);
    }
    if (user.n > 0 && user.n <= NAME_BYTES_MAX && !slice_eq(user, SLICE("default_user_id"))) {
        jsonw_key(w, "pin");
        jsonw_obj(w);
        jsonw_kslice(w, "user", user);
        jsonw_obj_end(w);
    }
    people_add_models(p, w, row);
    litellm_close(p->l);
    people_bound(p, row, "key", name);
}

/* Clients may have it too; here it is a key, and no more. */
static void people_master_key(struct people *p)
{
    struct slice text = litellm_text(p->l->config, "general_settings.master_key"), unset, key;
    uint8_t hash[SHA256_BYTES];
    char hex[2 * SHA256_BYTES + 1];
    struct jsonw *w;

    key = litellm_resolve(p->l, text, &unset);
    if (text.n == 0) {
        return;
    }
    if (key.n == 0) {
        litellm_note(p->l,
                     "the master key is in the variable %.*s, which is not set here: clients "
                     "that use it will need another key",
                     SLICE_FMT(unset));
        return;
    }
    crypto_sha256(key, hash);
    hex_encode(hash, sizeof hash, hex);
    text = people_others(p);
    w = litellm_open(p->l, KIND_KEY, litellm_name(p->l, KIND_KEY, SLICE("master")));
    jsonw_kslice(w, "team", text);
    jsonw_kstr(w, "hash", hex);
    litellm_close(p->l);
    litellm_note(p->l, "the master key works on as the key master, for models alone: the admin API "
                       "has tokens of its own");
}

void litellm_people(struct litellm *l)
{
    struct people p = {.l = l};
    yyjson_val *row;
    size_t i, n;

    strmap_init(&p.orgs);
    strmap_init(&p.teams);
    strmap_init(&p.team_models);
    strmap_init(&p.user_models);
    yyjson_arr_foreach(people_table(l, "LiteLLM_UserTable"), i, n, row)
    {
        people_keep(&p, &p.user_models, litellm_text(row, "user_id"), litellm_text(row, "models"));
    }
    people_orgs(&p);
    people_teams(&p);
    people_master_key(&p);
    yyjson_arr_foreach(people_table(l, "LiteLLM_VerificationToken"), i, n, row)
    {
        people_key(&p, row);
    }
    people_users(&p, "LiteLLM_UserTable");
    people_users(&p, "LiteLLM_EndUserTable");
    people_members(&p);
    if (yyjson_arr_size(people_table(l, "LiteLLM_ProxyModelTable")) > 0) {
        litellm_note(l, "the database has models that were added in the dashboard: add them");
    }
    strmap_deinit(&p.orgs);
    strmap_deinit(&p.teams);
    strmap_deinit(&p.team_models);
    strmap_deinit(&p.user_models);
}
