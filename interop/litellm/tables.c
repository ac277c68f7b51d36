/* Indexes the rows of LiteLLM's database, and reads their columns. */
#include <stdio.h>

#include "interop/litellm/database_i.h"
#include "interop/litellm/dump.h"

#define TABLES_COMMAND "the pg_dump command in docs/guides/migrating.md"

static const struct {
    const char *name, *id, *second_id;
} tables_known[LITELLM_TABLES_N_] = {
    [LITELLM_ORGS] = {"LiteLLM_OrganizationTable", "organization_id", NULL},
    [LITELLM_TEAMS] = {"LiteLLM_TeamTable", "team_id", NULL},
    [LITELLM_USERS] = {"LiteLLM_UserTable", "user_id", NULL},
    [LITELLM_MEMBERS] = {"LiteLLM_TeamMembership", "team_id", "user_id"},
    [LITELLM_KEYS] = {"LiteLLM_VerificationToken", "token", NULL},
    [LITELLM_END_USERS] = {"LiteLLM_EndUserTable", "user_id", NULL},
    [LITELLM_BUDGETS] = {"LiteLLM_BudgetTable", "budget_id", NULL},
    [LITELLM_GROUPS] = {"LiteLLM_AccessGroupTable", "access_group_id", NULL},
    [LITELLM_WINDOWS] = {"LiteLLM_BudgetWindowSpend", "entity_id", "window_duration"},
};

/* --- columns --- */

/* Parses each text once, because many rows have the same. */
static yyjson_val *tables_parse(struct litellm *l, struct slice text)
{
    yyjson_doc *doc = strmap_get(&l->parsed, text);

    if (doc == NULL && json_parse_loose_raw(text, &doc) == 0) {
        (void)strmap_put(&l->parsed, text, doc);
    }
    return yyjson_doc_get_root(doc);
}

yyjson_val *litellm_json(struct litellm *l, yyjson_val *row, const char *column)
{
    yyjson_val *v = yyjson_obj_get(row, column);

    while (yyjson_is_str(v)) { /* LiteLLM encodes some values twice. */
        v = tables_parse(l, json_slice(v));
    }
    return v;
}

yyjson_val *litellm_list(struct litellm *l, yyjson_val *row, const char *column)
{
    yyjson_val *v = yyjson_obj_get(row, column);
    struct slice rest = json_slice(v);
    yyjson_val *list = strmap_get(&l->lists, rest);
    struct buf element, json;
    struct jsonw w;

    if (!yyjson_is_str(v) || list != NULL) {
        return yyjson_is_str(v) ? list : v;
    }
    buf_init(&element, LITELLM_BYTES_MAX);
    buf_init(&json, LITELLM_BYTES_MAX);
    jsonw_init(&w, &json);
    jsonw_arr(&w);
    while (dump_next_element(&rest, &element)) {
        jsonw_slice(&w, buf_slice(&element));
    }
    if (rest.n > 0 && rest.p[0] != '{' && rest.p[0] != '}') {
        jsonw_slice(&w, rest); /* An empty list would allow everything. */
    }
    jsonw_arr_end(&w);
    list = tables_parse(l, buf_slice(&json));
    (void)strmap_put(&l->lists, json_slice(v), list);
    buf_deinit(&element);
    buf_deinit(&json);
    return list;
}

yyjson_val *litellm_metadata(struct litellm *l, yyjson_val *row, const char *member)
{
    return yyjson_obj_get(litellm_json(l, row, "metadata"), member);
}

int64_t litellm_time(yyjson_val *row, const char *column)
{
    static const char *const zones[] = {"", "Z", ":00"}; /* PostgreSQL writes none, or "+00". */
    const struct slice text = litellm_text(row, column);
    char time[64];
    int64_t ms;

    for (size_t i = 0; i < ARRAY_LEN(zones) && text.n >= 19; i++) {
        (void)snprintf(time, sizeof time, "%.10sT%.40s%s", text.p, text.p + 11, zones[i]);
        if (civil_parse_any(time, &ms) == 0 && ms > 0) {
            return ms;
        }
    }
    return text.n == 0 || slice_eq(text, SLICE("infinity")) ? 0 : -1;
}

bool litellm_is_blocked(yyjson_val *row)
{
    yyjson_val *v = yyjson_obj_get(row, "blocked");

    return yyjson_is_true(v) || litellm_matches("t true True", json_slice(v));
}

bool litellm_has(yyjson_val *list, struct slice text)
{
    LITELLM_EACH (item, list) {
        if (slice_eq(json_slice(item), text)) {
            return true;
        }
    }
    return false;
}

bool litellm_matches(const char *patterns, struct slice text)
{
    for (struct slice rest = slice_str(patterns); rest.n > 0;) {
        if (slice_glob(scan_word(&rest), text)) {
            return true;
        }
    }
    return false;
}

/* --- rows --- */

struct slice litellm_pair(struct arena *a, struct slice first, struct slice second)
{
    return slice_str(
        arena_printf(a, "%zu:%.*s/%.*s", first.n, SLICE_FMT(first), SLICE_FMT(second)));
}

static struct slice tables_id(struct litellm *l, enum litellm_table table, yyjson_val *row)
{
    const struct slice id = litellm_text(row, tables_known[table].id);
    const char *second = tables_known[table].second_id;

    return second != NULL && id.n > 0 ? litellm_pair(&l->arena, id, litellm_text(row, second)) : id;
}

void litellm_add_row(struct litellm *l, enum litellm_table table, yyjson_val *row)
{
    const struct slice id = tables_id(l, table, row);

    if (id.n > 0) {
        (void)strmap_put(&l->rows[table], id, row);
    }
}

yyjson_val *litellm_rows(struct litellm *l, enum litellm_table table)
{
    return yyjson_obj_get(l->tables, tables_known[table].name);
}

yyjson_val *litellm_parent(struct litellm *l, enum litellm_table table, yyjson_val *row)
{
    return strmap_get(&l->rows[table], tables_id(l, table, row));
}

yyjson_val *litellm_member_default(struct litellm *l, yyjson_val *team)
{
    return strmap_get(&l->rows[LITELLM_BUDGETS],
                      json_slice(litellm_metadata(l, team, "team_member_budget_id")));
}

/* --- the dump --- */

/* Whether @row of the table @from refers to a row of @to. */
static bool tables_refers(struct litellm *l, enum litellm_table from, yyjson_val *row,
                          enum litellm_table to)
{
    const struct slice id = litellm_text(row, tables_known[to].id);

    if (to == LITELLM_GROUPS) {
        return yyjson_arr_size(litellm_list(l, row, "access_group_ids")) > 0;
    }
    if (to == LITELLM_MEMBERS) {
        return yyjson_arr_size(litellm_json(l, row, "members_with_roles")) > 0;
    }
    if (to == LITELLM_END_USERS || (to == LITELLM_USERS && from == LITELLM_END_USERS)) {
        return false;
    }
    return (id.n > 0 && !litellm_matches("default_user_id litellm-dashboard", id)) ||
           (to == LITELLM_BUDGETS &&
            yyjson_is_str(litellm_metadata(l, row, "team_member_budget_id")));
}

static int tables_index(struct litellm *l, enum litellm_table table, struct errmsg *err)
{
    yyjson_val *rows = litellm_rows(l, table);

    for (enum litellm_table to = 0; to < LITELLM_TABLES_N_; to++) {
        LITELLM_EACH (row, litellm_rows(l, to) == NULL ? rows : NULL) {
            if (tables_refers(l, table, row, to)) {
                errmsg_set(err, "the dump lacks %s, to which %s refers; use " TABLES_COMMAND,
                           tables_known[to].name, tables_known[table].name);
                return Q_EINVAL;
            }
        }
    }
    LITELLM_EACH (row, rows) {
        litellm_add_row(l, table, row);
    }
    return 0;
}

/* Reports a table that restricts requests and is not converted. */
static void tables_note(struct litellm *l, struct slice name, yyjson_val *rows)
{
    const bool has_rules = litellm_matches("*_GuardrailsTable *_PolicyAttachmentTable", name);
    const bool has_budgets = litellm_matches("*_TagTable *_ModelAccessGroupBudgetTable", name);
    size_t n = 0;

    LITELLM_EACH (row, rows) {
        n += has_rules || (has_budgets && litellm_text(row, "budget_id").n > 0);
    }
    if (n > 0) {
        litellm_wider(l, "%.*s: its %s (%zu) are not imported", SLICE_FMT(name),
                      has_rules ? "rules" : "budgets", n);
    }
}

int litellm_read_tables(struct litellm *l, yyjson_doc **ret, struct errmsg *err)
{
    yyjson_val *name, *rows;
    struct buf json;
    size_t i, n;
    int rv;

    buf_init(&json, LITELLM_BYTES_MAX);
    rv = dump_parse(l->from->dump, SLICE("LiteLLM_"), &json, err);
    if (rv == 0 && (json.full || json_parse_loose(buf_slice(&json), ret) != 0)) {
        errmsg_set(err, "its tables are too large; use " TABLES_COMMAND);
        rv = Q_EINVAL;
    }
    buf_deinit(&json);
    if (rv != 0) {
        errmsg_wrap(err, "the dump");
        return rv;
    }
    l->tables = yyjson_doc_get_root(*ret);
    if (yyjson_obj_size(l->tables) == 0) {
        errmsg_set(err, "the dump has no LiteLLM tables; create it with pg_dump --data-only, in "
                        "plain text format, without --inserts or compression");
        return Q_EINVAL;
    }
    yyjson_obj_foreach(l->tables, i, n, name, rows)
    {
        if (!litellm_first_time(l, json_slice(name))) {
            errmsg_set(err, "the dump has %.64s twice; dump only one schema", yyjson_get_str(name));
            return Q_EINVAL;
        }
        tables_note(l, json_slice(name), rows);
    }
    for (enum litellm_table table = 0; rv == 0 && table < LITELLM_TABLES_N_; table++) {
        rv = tables_index(l, table, err);
    }
    l->result->has_keys = litellm_rows(l, LITELLM_KEYS) != NULL;
    return rv;
}
