/* Converts the organizations, teams, users and keys in LiteLLM's database, with their allowed
 * models, budgets and rate limits. */
#include <stdio.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/jsonw.h"
#include "base/litellm/dump.h"
#include "base/litellm/litellm_i.h"

#define PEOPLE_ELEMENT_BYTES_MAX (64u << 10)
#define PEOPLE_MODELS_BYTES_MAX  (1u << 20)
/* Matches no model. An empty list would allow all. */
#define PEOPLE_NO_MODEL     "no-default-models"
#define PEOPLE_DEFAULT_TEAM "litellm" /* The team for keys without one. */

struct people {
    struct litellm *l;
    struct strmap orgs, teams;              /* Maps LiteLLM's IDs to resource names in the arena. */
    struct strmap team_models, user_models; /* Maps LiteLLM's IDs to their `models` column. */
    struct strmap team_priorities;
    bool has_default_team;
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

static void people_remember(struct people *p, struct strmap *names, struct slice id,
                            struct slice text)
{
    (void)strmap_put(names, id, arena_strdup(&p->l->arena, text));
}

static bool people_is_all(struct slice models)
{
    return slice_eq(models, SLICE("")) || slice_eq(models, SLICE("{}")) ||
           slice_search(models, SLICE("all-proxy-models")) < models.n;
}

/* --- budgets --- */

/* Returns the row's own limits, with those of its budget_id as defaults. */
static struct litellm_limits people_limits(struct litellm *l, yyjson_val *row)
{
    struct slice id = litellm_text(row, "budget_id");
    yyjson_val *budget;
    size_t i, n;
    struct litellm_limits b = {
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

/* Converts model_max_budget: {"gpt-4o": {"budget_limit": "5", "time_period": "1d"}}. */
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
        struct litellm_limits b = {
            .max_budget =
                yyjson_is_obj(value) ? litellm_text(value, "budget_limit") : field_text(value),
            .duration = litellm_text(value, "time_period"),
        };
        b.max_budget = b.max_budget.n > 0 ? b.max_budget : litellm_text(value, "max_budget");
        b.duration = b.duration.n > 0 ? b.duration : litellm_text(value, "budget_duration");
        litellm_add_limits(
            p->l,
            slice_str(arena_printf(&p->l->arena, "%.*s-%.*s", SLICE_FMT(name), SLICE_FMT(model))),
            &m, &b);
    }
    yyjson_doc_free(doc);
}

static bool people_is_set(struct slice text)
{
    static const char *const unset[] = {"", "{}", "\"{}\"", "[]", "null", "f"};

    for (size_t i = 0; i < ARRAY_LEN(unset); i++) {
        if (slice_eq(text, slice_str(unset[i]))) {
            return false;
        }
    }
    return true;
}

/* Whether a column is imported, or only describes its row or what happened to it. */
static bool people_is_accounted(struct slice column)
{
    static const char *const patterns[] = {"token",
                                           "expires",
                                           "blocked",
                                           "models",
                                           "metadata",
                                           "max_budget",
                                           "model_max_budget",
                                           "budget_duration",
                                           "rpm_limit",
                                           "tpm_limit",
                                           "max_parallel_requests",
                                           "key_id",
                                           "user_id",
                                           "team_id",
                                           "budget_id",
                                           "organization_id",
                                           "*name",
                                           "*alias",
                                           "*_at",
                                           "*_by",
                                           "*spend",
                                           "*_count",
                                           "last_active",
                                           "admins",
                                           "members*",
                                           "teams",
                                           "user_email",
                                           "user_role",
                                           "password*",
                                           "sso_user_id"};

    for (size_t i = 0; i < ARRAY_LEN(patterns); i++) {
        if (slice_glob(slice_str(patterns[i]), column)) {
            return true;
        }
    }
    return false;
}

static struct slice people_priority(struct litellm *l, yyjson_val *row)
{
    struct slice name = SLICE("");
    yyjson_doc *doc = NULL;

    if (json_parse_loose_raw(litellm_text(row, "metadata"), &doc) == 0) {
        name = arena_slice(&l->arena, litellm_text(yyjson_doc_get_root(doc), "priority"));
        yyjson_doc_free(doc);
    }
    return name;
}

/* Adds a note for each column and each member of `metadata` that is set but not imported. */
static void people_note_unsupported(struct litellm *l, yyjson_val *row, const char *what,
                                    struct slice name)
{
    bool keeps_models = strcmp(what, "org") != 0 || people_is_all(litellm_text(row, "models"));
    yyjson_val *key, *v;
    yyjson_doc *doc = NULL;
    size_t i, n;

    yyjson_obj_foreach(row, i, n, key, v)
    {
        if (people_is_set(field_text(v)) && (!people_is_accounted(json_slice(key)) ||
                                             (!keeps_models && yyjson_equals_str(key, "models")))) {
            litellm_note(l, "%s %.*s: %s: not imported", what, SLICE_FMT(name),
                         yyjson_get_str(key));
        }
    }
    if (json_parse_loose_raw(litellm_text(row, "metadata"), &doc) != 0) {
        return;
    }
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, v)
    {
        const bool is_pinned = yyjson_equals_str(key, "priority") &&
                               litellm_is_priority(l, field_text(v)) &&
                               (strcmp(what, "key") == 0 || strcmp(what, "team") == 0);
        if (!is_pinned && (yyjson_get_len(v) > 0 || yyjson_is_true(v))) {
            litellm_note(l, "%s %.*s: %s: not imported", what, SLICE_FMT(name),
                         yyjson_get_str(key));
        }
    }
    yyjson_doc_free(doc);
}

static void people_add_limits(struct people *p, yyjson_val *row, const char *what,
                              struct slice name)
{
    const struct litellm_match m = {{{what, name}, {"", {"", 0}}}};
    const struct litellm_limits b = people_limits(p->l, row);

    litellm_add_limits(p->l, name, &m, &b);
    people_model_budgets(p, row, what, name);
    people_note_unsupported(p->l, row, what, name);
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
        people_remember(p, &p->orgs, id, name);
        (void)litellm_open(p->l, KIND_ORG, name);
        litellm_close(p->l);
        people_add_limits(p, row, "org", name);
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
        litellm_put_tools(p->l, w);
        litellm_close(p->l);
        litellm_add_card(p->l, name);
        people_remember(p, &p->teams, id, name);
        people_remember(p, &p->team_models, id, litellm_text(row, "models"));
        people_remember(p, &p->team_priorities, id, people_priority(p->l, row));
        people_add_limits(p, row, "team", name);
    }
}

/* Converts the limits of users, who are named by a request or own its key. */
static void people_users(struct people *p, const char *table)
{
    yyjson_val *row;
    size_t i, n;

    yyjson_arr_foreach(people_table(p->l, table), i, n, row)
    {
        struct slice id = litellm_text(row, "user_id");
        const struct litellm_match m = {{{"user", id}, {"", {"", 0}}}};
        const struct litellm_limits b = people_limits(p->l, row);
        if (id.n > 0 && id.n <= NAME_BYTES_MAX && !slice_eq(id, SLICE("default_user_id"))) {
            litellm_add_limits(p->l, id, &m, &b);
            people_model_budgets(p, row, "user", id);
            people_note_unsupported(p->l, row, "user", id);
        }
        if (slice_eq(litellm_text(row, "blocked"), SLICE("t"))) {
            litellm_note(p->l,
                         "user %.*s is blocked in LiteLLM, but only keys and teams can be blocked "
                         "in Quorate; disable the user's keys",
                         SLICE_FMT(id));
        }
    }
}

/* Converts the limits of each member within a team. */
static void people_members(struct people *p)
{
    yyjson_val *row;
    size_t i, n;

    yyjson_arr_foreach(people_table(p->l, "LiteLLM_TeamMembership"), i, n, row)
    {
        struct slice team = people_name(&p->teams, litellm_text(row, "team_id"));
        struct slice user = litellm_text(row, "user_id");
        const struct litellm_match m = {{{"team", team}, {"user", user}}};
        const struct litellm_limits b = people_limits(p->l, row);
        if (team.n > 0 && user.n > 0 && user.n <= NAME_BYTES_MAX) {
            litellm_add_limits(p->l,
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

/* Writes the route names and patterns of @models, one per line. An access group such as "beta" is
 * expanded to its models. */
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

/* Writes each of @names that matches one of @patterns and is not in @written yet. */
static void people_add_covered(struct jsonw *w, struct slice names, struct slice patterns,
                               struct strmap *written)
{
    struct slice name, pattern;

    while (scan_token(&names, '\n', names.n, &name) == 0) {
        for (struct slice rest = patterns; scan_token(&rest, '\n', rest.n, &pattern) == 0;) {
            if (slice_glob(pattern, name) && strmap_put(written, name, w) == NULL) {
                jsonw_slice(w, name);
            }
        }
    }
}

/* LiteLLM allows a model only if the key and its team both do. For a key without a team, the user's
 * list takes the team's place. */
static void people_add_models(struct people *p, struct jsonw *w, yyjson_val *row)
{
    struct slice own = litellm_text(row, "models"), team = litellm_text(row, "team_id");
    struct slice parent = team.n > 0 ? people_name(&p->team_models, team)
                                     : people_name(&p->user_models, litellm_text(row, "user_id"));
    struct buf own_names, parent_names;
    struct strmap written;

    own = slice_search(own, SLICE("all-team-models")) < own.n ? SLICE("") : own;
    if (people_is_all(own) && people_is_all(parent)) {
        return;
    }
    people_expand(p, own, &own_names);
    people_expand(p, parent, &parent_names);
    strmap_init(&written);
    jsonw_key(w, "models");
    jsonw_arr(w);
    people_add_covered(w, buf_slice(&own_names), buf_slice(&parent_names), &written);
    people_add_covered(w, buf_slice(&parent_names), buf_slice(&own_names), &written);
    if (written.n_live == 0) {
        jsonw_str(w, PEOPLE_NO_MODEL);
    }
    jsonw_arr_end(w);
    strmap_deinit(&written);
    buf_deinit(&own_names);
    buf_deinit(&parent_names);
}

/* "2026-12-31 00:00:00" -> "2026-12-31T00:00:00Z" */
static struct slice people_time(struct litellm *l, struct slice text)
{
    return text.n < 19 ? SLICE("")
                       : slice_str(arena_printf(&l->arena, "%.10sT%.8sZ", text.p, text.p + 11));
}

static struct slice people_default_team(struct people *p)
{
    if (!p->has_default_team) {
        p->has_default_team = true;
        people_remember(p, &p->teams, SLICE(" "),
                        litellm_name(p->l, KIND_TEAM, SLICE(PEOPLE_DEFAULT_TEAM)));
        litellm_put_tools(p->l, litellm_open(p->l, KIND_TEAM, people_name(&p->teams, SLICE(" "))));
        litellm_close(p->l);
        litellm_add_card(p->l, people_name(&p->teams, SLICE(" ")));
    }
    return people_name(&p->teams, SLICE(" "));
}

/* In LiteLLM, the team's priority takes precedence over the key's. */
static void people_add_pins(struct people *p, struct jsonw *w, yyjson_val *row)
{
    struct slice priority = people_name(&p->team_priorities, litellm_text(row, "team_id"));
    struct slice user = litellm_text(row, "user_id");

    priority = priority.n > 0 ? priority : people_priority(p->l, row);
    priority = litellm_is_priority(p->l, priority) ? priority : SLICE("");
    user = user.n <= NAME_BYTES_MAX && !slice_eq(user, SLICE("default_user_id")) ? user : SLICE("");
    if (user.n + priority.n > 0) {
        jsonw_kobj(w, "pin");
        litellm_put(w, "user", user);
        litellm_put(w, "tag.priority", priority);
        jsonw_obj_end(w);
    }
}

static void people_key(struct people *p, yyjson_val *row)
{
    struct slice hash = litellm_text(row, "token"), alias = litellm_text(row, "key_alias");
    struct slice team = people_name(&p->teams, litellm_text(row, "team_id"));
    struct slice expires = people_time(p->l, litellm_text(row, "expires")), name;
    char now[CIVIL_TEXT_BYTES];
    struct jsonw *w;

    civil_text(p->l->from->now_ms, now);
    if (hash.n != 64 || slice_eq(litellm_text(row, "team_id"), SLICE("litellm-dashboard")) ||
        (expires.n > 0 && slice_cmp(expires, slice_str(now)) < 0)) {
        return; /* The key has expired, or it belongs to a dashboard session. */
    }
    team = team.n > 0 ? team : people_default_team(p);
    alias = alias.n > 0 ? alias : slice_str(arena_printf(&p->l->arena, "key-%.8s", hash.p));
    name = litellm_name(p->l, KIND_KEY, alias);
    w = litellm_open(p->l, KIND_KEY, name);
    jsonw_kslice(w, "team", team);
    jsonw_kslice(w, "hash", hash);
    litellm_put(w, "expires", expires);
    if (slice_eq(litellm_text(row, "blocked"), SLICE("t"))) {
        jsonw_kbool(w, "disabled", true);
    }
    people_add_pins(p, w, row);
    people_add_models(p, w, row);
    litellm_close(p->l);
    people_add_limits(p, row, "key", name);
}

/* Clients may use the master key, so it is imported as an ordinary key without admin rights. */
static void people_master_key(struct people *p)
{
    struct slice text = litellm_take_text(p->l, p->l->config, "general_settings.master_key"), unset,
                 key;
    uint8_t hash[SHA256_BYTES];
    char hex[2 * SHA256_BYTES + 1];
    struct jsonw *w;

    key = litellm_resolve(p->l, text, &unset);
    if (text.n == 0) {
        return;
    }
    if (key.n == 0) {
        litellm_note(p->l,
                     "the master key is in the variable %.*s, which is not set; clients that use "
                     "it will need another key",
                     SLICE_FMT(unset));
        return;
    }
    crypto_sha256(key, hash);
    hex_encode(hash, sizeof hash, hex);
    text = people_default_team(p);
    w = litellm_open(p->l, KIND_KEY, litellm_name(p->l, KIND_KEY, SLICE("master")));
    jsonw_kslice(w, "team", text);
    jsonw_kstr(w, "hash", hex);
    litellm_close(p->l);
    litellm_note(p->l, "the master key was imported as the key 'master', which can only call "
                       "models; the admin API has its own tokens");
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
    strmap_init(&p.team_priorities);
    yyjson_arr_foreach(people_table(l, "LiteLLM_UserTable"), i, n, row)
    {
        people_remember(&p, &p.user_models, litellm_text(row, "user_id"),
                        litellm_text(row, "models"));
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
    yyjson_arr_foreach(people_table(l, "LiteLLM_BudgetTable"), i, n, row)
    {
        people_note_unsupported(l, row, "budget", litellm_text(row, "budget_id"));
        if (people_is_set(litellm_text(row, "model_max_budget"))) {
            litellm_note(l, "budget %.*s: model_max_budget: not imported",
                         SLICE_FMT(litellm_text(row, "budget_id")));
        }
    }
    if (yyjson_arr_size(people_table(l, "LiteLLM_ProxyModelTable")) > 0) {
        litellm_note(
            l,
            "models that were added in LiteLLM's dashboard were not imported; add them manually");
    }
    strmap_deinit(&p.orgs);
    strmap_deinit(&p.teams);
    strmap_deinit(&p.team_models);
    strmap_deinit(&p.user_models);
    strmap_deinit(&p.team_priorities);
}
