/* Keeps what describes a row as annotations, and reports what loses its effect. Everybody who can
 * read a resource sees its annotations, so whatever looks like a credential is dropped. */
#include "base/clock.h"
#include "base/text/split.h"
#include "interop/litellm/database_i.h"

#define METADATA_BYTES_MAX      (8u << 10)
#define METADATA_TEXT_BYTES_MAX 512        /* The longest of the other annotations. */
#define METADATA_LIST_BYTES_MAX (4u << 10) /* Of a list of models, and of the columns. */
#define METADATA_DEPTH_MAX      16
#define METADATA_BUDGETS_USUAL  20000 /* These two are the defaults of a team's quotas. */
#define METADATA_CONFIG_USUAL   (32u << 20)

/* These patterns are matched in lower case. The names add to those of pairs_is_credential(). */
static const char metadata_secret_names[] =
    "*secret* *passw* *passphrase* pass pwd *keys bearer jwt *headers *webhook* *dsn "
    "*connection?string callback_vars";
static const char metadata_secret_words[] =
    "sk-????* *=sk-* *:sk-* sk_????* qk-????* bearer akia???????????????? aiza??????????* "
    "gh?_?????* "
    "github_pat_* glpat-* hf_??????????* gsk_* xox?-* eyj*.*.* -----begin *://*@* *://hooks.* "
    "*key=* "
    "*token=* *sig=* *secret=* *password=* *key?:* *token?:* *secret?:* *password*:*";

/* Columns that are converted, or that only describe their row or what happened to it. */
static const char metadata_accounted[] =
    "*spend user_id budget_id blocked token expires models metadata max_budget model_max_budget "
    "budget_duration budget_limits ?pm_limit max_parallel_requests key_id team_id organization_id "
    "access_group_ids allowed_models *name *alias *_at *_by *_count last_active admins members* "
    "teams user_email user_role password* sso_user_id key_type soft_budget_cooldown";
/* Columns and metadata that restrict requests. */
static const char metadata_restrictions[] =
    "allowed_routes allowed_ips allowed_model_region allowed_tools guardrails policies project_id "
    "agent_id tpd_limit model_?tpm_limit mcp_rpm_limit tag_rpm_limit enforced_* end_user_budget_id "
    "require_trace_id denied_passthrough_routes allowed_vector_store_indexes";
/* These have an effect only as columns. In metadata, they are a portal's own. */
static const char metadata_only_columns[] = "project_id agent_id model_id aliases";
/* Columns and metadata that allow more. */
static const char metadata_grants[] =
    "aliases model_id budget_fallbacks temp_budget_increase throttle_on_budget_exceeded "
    "disable_global_guardrails allowed_passthrough_routes object_permission_id";
/* Metadata with another effect. */
static const char metadata_effects[] =
    "priority tags logging callback_settings prompts cache enable_prompt_caching disable_fallbacks";
/* These change no served request's destination, data policy or cost, and give no credit. Any other
 * field that is lost stops the import, also a column that LiteLLM adds later. */
static const char metadata_harmless[] =
    "soft_budget priority tags prompts *permission* allowed_cache_controls "
    "allowed_passthrough_routes "
    "throttle_on_budget_exceeded temp_budget_expiry auto_rotate rotation_interval "
    "allow_team_guardrail_config default_team_member_models spend_reset_window lens_*";

/* Whether a word of @text matches one of @patterns. */
static bool metadata_has_word(struct litellm *l, const char *patterns, struct slice text)
{
    char *lower = arena_strdup(&l->arena, text);
    bool found = false;

    for (char *c = lower; c < lower + text.n; c++) {
        *c = (char)(*c >= 'A' && *c <= 'Z' ? *c + 'a' - 'A' : strchr("\n\t,(", *c) ? ' ' : *c);
    }
    for (struct slice rest = slice_of(lower, text.n); rest.n > 0 && !found;) {
        struct slice word = scan_word(&rest);
        const bool is_quoted = word.n > 0 && (word.p[0] == '"' || word.p[0] == '\'');
        found = litellm_matches(patterns, slice_of(word.p + is_quoted, word.n - is_quoted));
    }
    return found;
}

static void metadata_drop(struct litellm *l, const char *path, const char *reason)
{
    litellm_report(l, LITELLM_NOTE, kind_name(l->open.kind), l->open.name,
                   arena_printf(&l->arena, "%s: dropped, because it %s", path, reason));
}

/* Copies the value @v, which is the member @name unless that is NULL, if it is safe and fits. */
static void metadata_copy(struct litellm *l, struct jsonw *w, const char *path, yyjson_val *name,
                          yyjson_val *v, unsigned depth)
{
    const bool is_secret_name = metadata_has_word(l, metadata_secret_words, json_slice(name));
    const struct jsonw before = *w;
    const size_t from = w->out->n;
    yyjson_val *key, *child;
    size_t i, n;

    if (name != NULL) {
        path = arena_printf(&l->arena, "%s.%.64s", path, is_secret_name ? "*" : json_slice(name).p);
    }
    if (is_secret_name || metadata_has_word(l, metadata_secret_words, json_slice(v)) ||
        (yyjson_get_len(v) > 0 && !yyjson_is_raw(v) && pairs_is_credential(json_slice(name))) ||
        (yyjson_get_len(v) > 0 && metadata_has_word(l, metadata_secret_names, json_slice(name)))) {
        metadata_drop(l, path, "may be a credential");
        return;
    }
    if (name != NULL) {
        jsonw_key_slice(w, json_slice(name));
    }
    if (yyjson_is_obj(v) && depth < METADATA_DEPTH_MAX) {
        jsonw_obj(w);
        yyjson_obj_foreach(v, i, n, key, child)
        {
            metadata_copy(l, w, path, key, child, depth + 1);
        }
        jsonw_obj_end(w);
    } else if (yyjson_is_arr(v) && depth < METADATA_DEPTH_MAX) {
        jsonw_arr(w);
        LITELLM_EACH (item, v) {
            metadata_copy(l, w, path, NULL, item, depth + 1);
        }
        jsonw_arr_end(w);
    } else if (!yyjson_is_ctn(v)) {
        jsonw_val(w, v);
    }
    if (depth == METADATA_DEPTH_MAX || (depth == 1 && w->out->n >= METADATA_BYTES_MAX)) {
        *w = before;
        w->out->n = from;
        metadata_drop(l, path, "is too large");
    }
}

void litellm_copy_public(struct litellm *l, struct jsonw *w, const char *path, yyjson_val *v)
{
    metadata_copy(l, w, path, NULL, v, 0);
}

static void metadata_put(struct litellm *l, const char *name, struct slice text)
{
    if (text.n > METADATA_TEXT_BYTES_MAX) {
        metadata_drop(l, name, "is too large");
    } else {
        litellm_put(&l->out, name, text);
    }
}

/* Returns the RULE in the id of a rule for one model or window (object.h), or "". */
static struct slice metadata_owner(struct slice id)
{
    uint64_t n;

    return litellm_matches("model window", split_next(&id, '/')) &&
                   scan_u64(split_next(&id, ':'), UINT32_MAX, &n) == 0 && n < id.n
               ? slice_of(id.p + n + 1, id.n - n - 1)
               : SLICE("");
}

static void metadata_put_defaults(struct litellm *l, yyjson_val *team)
{
    const struct litellm_limits usual = litellm_limits_of(l, NULL, litellm_member_default(l, team));
    yyjson_val *models = litellm_list(l, team, "models");
    struct jsonw_object budget;

    if (team != NULL &&
        (yyjson_arr_size(models) == 0 || litellm_has(models, SLICE("all-proxy-models")))) {
        jsonw_kstr(&l->out, LITELLM_MODELS, "[]");
    }
    if (team == NULL && l->user_budgets_cover_teams) {
        jsonw_kstr(&l->out, LITELLM_COVERS_TEAMS, "true");
    }
    if (team == NULL) {
        litellm_put_defaults(l);
    }
    if (usual.max_budget.n > 0 && litellm_amount(usual.max_budget) > 0) {
        litellm_put(jsonw_begin(&budget), "max_budget", usual.max_budget);
        litellm_put(&budget.w, "budget_duration", usual.duration);
        metadata_put(l, LITELLM_MEMBER_BUDGET, jsonw_finish(&budget, &l->arena));
    }
}

/* Every user gets a budget of the default team, whose quotas must have room for them. */
static void metadata_put_room(struct litellm *l)
{
    const uint64_t times =
        1 + 2 * yyjson_arr_size(litellm_rows(l, LITELLM_USERS)) / METADATA_BUDGETS_USUAL;

    if (times > 1) {
        jsonw_kobj(&l->out, "quotas");
        jsonw_ku64(&l->out, "budgets", times * METADATA_BUDGETS_USUAL);
        jsonw_ku64(&l->out, "config_size", times * METADATA_CONFIG_USUAL);
        jsonw_obj_end(&l->out);
    }
}

/* Keeps the columns of @row that match @patterns, with the types of LiteLLM's API. */
static void metadata_put_columns(struct litellm *l, yyjson_val *row, const char *patterns)
{
    char text[CIVIL_TEXT_BYTES + AMOUNT_TEXT_BYTES];
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);
    yyjson_val *name, *v;
    struct slice json;
    size_t i, n;
    i128 amount;

    yyjson_obj_foreach(row, i, n, name, v)
    {
        const struct slice column = json_slice(name), value = field_text(v);

        if (value.n == 0 || !litellm_matches(patterns, column)) {
            continue;
        }
        jsonw_key_slice(w, column);
        if (slice_ends(column, SLICE("_at")) && litellm_time(row, column.p) > 0) {
            civil_text(litellm_time(row, column.p), text);
            jsonw_str(w, text);
        } else if (litellm_matches("*_id *_by *_duration", column)) {
            jsonw_slice(w, value);
        } else if (amount_parse_number(value, 12, &amount) == 0) {
            jsonw_raw(w, slice_str(amount_text(amount, 12, text)));
        } else {
            jsonw_val(w, slice_ends(column, SLICE("_models")) ? litellm_list(l, row, column.p)
                                                              : litellm_json(l, row, column.p));
        }
    }
    json = jsonw_finish(&o, &l->arena);
    if (json.n > METADATA_LIST_BYTES_MAX / 2) {
        metadata_drop(l, LITELLM_COLUMNS, "is too large");
    } else if (json.n > 2) {
        jsonw_kslice(&l->out, LITELLM_COLUMNS, json);
    }
}

/* Whether the `models` of the open key or team will differ from the @list of its @row. */
static bool metadata_is_translated(struct litellm *l, yyjson_val *row, yyjson_val *list)
{
    bool is_translated =
        l->open.kind == KIND_KEY &&
        (litellm_has(list, SLICE("all-team-models")) ||
         litellm_has(list, SLICE("all-proxy-models")) ||
         (litellm_text(row, "team_id").n == 0 &&
          yyjson_arr_size(litellm_list(l, litellm_parent(l, LITELLM_USERS, row), "models")) > 0));

    for (const struct litellm_served *s = l->served; s != NULL && list != NULL; s = s->next) {
        LITELLM_EACH (group, litellm_at(s->info, "access_groups")) {
            is_translated = is_translated || litellm_has(list, json_slice(group));
        }
    }
    return is_translated &&
           !(l->open.kind == KIND_TEAM && litellm_has(list, SLICE("all-proxy-models")));
}

/* A user's list also restricts the keys that a portal creates later. */
static void metadata_put_models(struct litellm *l, yyjson_val *row)
{
    yyjson_val *list = litellm_list(l, row, "models");
    struct jsonw_object o;
    struct slice json;

    if (l->open.kind == KIND_KEY || l->open.kind == KIND_TEAM
            ? !metadata_is_translated(l, row, list)
            : yyjson_arr_size(list) == 0) {
        return;
    }
    jsonw_val(jsonw_begin(&o), list);
    json = jsonw_finish_members(&o, &l->arena);
    if (json.n <= METADATA_LIST_BYTES_MAX) {
        jsonw_kslice(&l->out, LITELLM_MODELS, list != NULL ? json : SLICE("[]"));
    } else if (l->open.kind == KIND_USER) {
        litellm_report(l, LITELLM_WIDER, "user", litellm_text(row, "user_id"),
                       "models: too long to restrict the keys that are created later");
    }
}

/* Prices and limits are left out, because /model/info shows those that apply here. */
void litellm_put_model_info(struct litellm *l, struct slice name)
{
    struct jsonw_object all, info;
    struct jsonw *w = jsonw_begin(&all);
    yyjson_val *key, *v;
    struct slice json;
    size_t i, n;

    LITELLM_EACH_DEPLOYMENT (d, l, name) {
        const struct slice target =
            LITELLM_FORMAT(l, "%.*s/%.*s", SLICE_FMT(d->provider->name), SLICE_FMT(d->model));

        (void)jsonw_begin(&info);
        yyjson_obj_foreach(d->info, i, n, key, v)
        {
            if (yyjson_equals_str(key, "id")) { /* It may name a variable. */
                litellm_put(&info.w, "id", litellm_value(l, v));
            } else if (!yyjson_is_null(v) &&
                       !litellm_matches("*cost* *pricing max_*tokens key litellm_provider db_model "
                                        "access_via_team_ids direct_access",
                                        json_slice(key))) {
                metadata_copy(l, &info.w, "model_info", key, v, 1);
            }
        }
        json = jsonw_finish(&info, &l->arena);
        if (all.text.n + target.n + json.n > METADATA_BYTES_MAX) {
            metadata_drop(l, "model_info", "is too large");
        } else if (json.n > 2 &&
                   litellm_first_time(
                       l, LITELLM_FORMAT(l, "info/%.*s %s", SLICE_FMT(l->open.name), target.p))) {
            jsonw_kraw(w, target.p, json);
        }
    }
    json = jsonw_finish(&all, &l->arena);
    if (json.n > 2 && !l->is_one_object) {
        jsonw_kslice(&l->out, LITELLM_MODEL_INFO, json);
    }
}

void litellm_annotate(struct litellm *l, struct slice id, yyjson_val *row)
{
    static const struct {
        enum kind kind;
        const char *column, *name;
    } kept[] = {{KIND_ORG, "organization_alias", LITELLM_ALIAS},
                {KIND_TEAM, "team_alias", LITELLM_ALIAS},
                {KIND_USER, "user_alias", LITELLM_ALIAS},
                {KIND_USER, "user_email", LITELLM_EMAIL},
                {KIND_USER, "user_role", LITELLM_ROLE},
                {KIND_KEY, "key_alias", LITELLM_ALIAS},
                {KIND_KEY, "key_name", LITELLM_KEY_NAME},
                {KIND_KEY, "user_id", LITELLM_USER},
                {KIND_KEY, "team_id", LITELLM_TEAM}};
    yyjson_val *metadata = litellm_json(l, row, "metadata");
    struct buf json;
    struct jsonw w;

    if (id.n == 0) {
        return;
    }
    if (l->open.kind == KIND_TEAM && row == NULL) {
        metadata_put_room(l);
    }
    jsonw_kobj(&l->out, ANNOTATIONS);
    metadata_put(l, LITELLM_ID, id);
    metadata_put(l, LITELLM_OWNER, metadata_owner(id));
    for (size_t i = 0; i < ARRAY_LEN(kept); i++) {
        if (kept[i].kind == l->open.kind) {
            metadata_put(l, kept[i].name, litellm_text(row, kept[i].column));
        }
    }
    if (l->open.kind == KIND_TEAM) {
        metadata_put_defaults(l, row);
    }
    if (row != NULL && !l->is_one_object) {
        metadata_put_models(l, row);
        /* Every request changes `updated_at` of the others, so each import would rewrite them. */
        metadata_put_columns(l, row,
                             slice_starts(id, SLICE(LITELLM_BUDGET_ROW)) ? "*"
                             : l->open.kind == KIND_ORG ? "*ated_at *ated_by budget_id"
                                                        : "created_?? budget_id sso_user_id");
    }
    if (yyjson_obj_size(metadata) > 0) {
        buf_init(&json, LITELLM_BYTES_MAX);
        jsonw_init(&w, &json);
        metadata_copy(l, &w, "metadata", NULL, metadata, 0);
        litellm_put(&l->out, LITELLM_METADATA, buf_slice(&json));
        buf_deinit(&json);
    }
    jsonw_obj_end(&l->out);
}

/* Whether the value @v of @field has an effect that the conversion does not keep. */
static bool metadata_is_lost(struct litellm *l, yyjson_val *row, struct slice field, yyjson_val *v)
{
    if (slice_eq(field, SLICE("allowed_routes"))) {
        yyjson_val *routes = litellm_list(l, row, "allowed_routes");
        return yyjson_arr_size(routes) > 0 && !litellm_has(routes, SLICE("llm_api_routes")) &&
               !litellm_is_for_management(l, row);
    }
    if (litellm_matches("rollover_* temp_budget_increase", field)) {
        return field_text(v).n > 0 && litellm_amount(field_text(v)) > 0;
    }
    return (yyjson_get_len(v) > 0 || yyjson_is_true(v)) &&
           !litellm_matches("f {} ?{}? [] ?[]? null ?null?", json_slice(v)) &&
           !(slice_eq(field, SLICE("priority")) && litellm_is_priority(l, field_text(v)));
}

void litellm_note_members(struct litellm *l, yyjson_val *object, bool is_metadata, const char *what,
                          struct slice name)
{
    yyjson_val *key, *v;
    size_t i, n;

    yyjson_obj_foreach(object, i, n, key, v)
    {
        const struct slice field = json_slice(key);
        /* Only the windows of keys and teams are converted. */
        const bool is_window = !is_metadata && slice_eq(field, SLICE("budget_limits")) &&
                               !litellm_matches("key team", slice_str(what));
        enum litellm_section section;

        if ((litellm_matches(is_metadata ? metadata_only_columns : metadata_accounted, field) &&
             !is_window) ||
            (slice_starts(field, SLICE("rollover_")) &&
             litellm_matches("user member", slice_str(what))) ||
            !metadata_is_lost(l, object, field, v)) {
            continue;
        }
        section = is_window || litellm_matches(metadata_restrictions, field) ? LITELLM_WIDER
                  : litellm_matches(metadata_grants, field)                  ? LITELLM_NARROWER
                                                                             : LITELLM_NOTE;
        if (is_metadata && section == LITELLM_NOTE && !litellm_matches(metadata_effects, field)) {
            continue;
        }
        litellm_report(l, section, what, name,
                       arena_join(&l->arena, field, SLICE(": not imported")));
        /* One flag accepts it for all rows, of which there may be thousands. */
        if (section != LITELLM_WIDER && !l->is_one_object &&
            !litellm_matches(metadata_harmless, field)) {
            litellm_differs(l, arena_strdup(&l->arena, field), SLICE(""),
                            "it has no equivalent; the objects that have it are listed below");
        }
    }
}

void litellm_note_columns(struct litellm *l, yyjson_val *row, const char *what, struct slice name)
{
    litellm_note_members(l, row, false, what, name);
    litellm_note_members(l, litellm_json(l, row, "metadata"), true, what, name);
}
