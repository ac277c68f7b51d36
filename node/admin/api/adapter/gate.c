/* Decides which calls reach a handler, and writes errors as the other gateways do. */
#include "node/admin/api/adapter/adapter.h"

/* Fields that restrict something. A row that honors one lists it. */
static const char gate_restrictions[] =
    "*max_budget* budget_id *_budget_id budget_limits budget_duration team_member_* *_limit "
    "max_parallel_requests duration expires* blocked models *_models allowed_* denied_* "
    "enforced_* guardrails policies object_permission* access_group_ids organization* "
    "project_id agent_id workspace_id key_type auto_rotate require_* prompts disable_fallbacks";

bool adapter_is_set(yyjson_val *v)
{
    yyjson_val *name, *member;
    bool is_set = yyjson_is_true(v) || (!yyjson_is_obj(v) && yyjson_get_len(v) > 0);
    size_t i, n;

    yyjson_obj_foreach(v, i, n, name, member)
    {
        is_set = is_set || adapter_is_set(member);
    }
    return is_set;
}

static bool gate_would_lose(const struct api_row *row, struct slice name, yyjson_val *v)
{
    struct slice rest = slice_str(row->body != NULL ? row->body : "");
    struct api_field f;

    while (input_next_field(&rest, &f) && !slice_eq(f.name, name)) {
    }
    /* Every key here is for the models' routes, and none can manage anything. */
    return f.name.n == 0 && litellm_matches(gate_restrictions, name) && adapter_is_set(v) &&
           !(slice_eq(name, SLICE("allowed_routes")) && litellm_has(v, SLICE("llm_api_routes"))) &&
           !(slice_eq(name, SLICE("key_type")) &&
             litellm_matches("default llm_api", json_slice(v)));
}

bool adapter_admit(struct call *c)
{
    const struct view *view = gov_view(c->api->cfg.gov_worker);
    yyjson_val *name, *v;
    size_t i, n;

    if (view == NULL || !view_management(view)->serve) {
        call_refuse(c, 403, "forbidden", ADAPTER_IS_OFF);
        return false;
    }
    if (c->input.body != NULL && !yyjson_is_obj(c->input.body)) {
        call_refuse(c, 400, "invalid_request", "Expected a JSON object.");
        return false;
    }
    yyjson_obj_foreach(c->input.body, i, n, name, v)
    {
        if (gate_would_lose(c->input.row, json_slice(name), v)) {
            call_refuse(
                c, 400, "invalid_request",
                "%.64s: this route cannot enforce that restriction, so nothing was changed.",
                yyjson_get_str(name));
            return false;
        }
    }
    c->adapter = arena_zalloc(&c->arena, sizeof *c->adapter);
    c->adapter->plan = c->input.row->handler;
    jsonw_init(&c->adapter->w, &c->out);
    return true;
}

void adapter_refuse_unserved(struct call *c)
{
    static const char *const nearest[][2] = {
        {"*/regenerate", "key rotate"},
        {"*spend* *activity* */analytics/*", "usage"},
        {"*/key/* */keys*", "get keys"},
        {"*/team/* */project/* */access_group*", "get teams"},
        {"*/user/*", "get users"},
        {"*/organization/*", "get orgs"},
        {"*/budget/* */customer/* */end_user/* */tag/* */credits", "get budgets"},
        {"*/guardrails*", "get guardrails"},
        {"*/health*", "provider test"},
        {"*/credentials* */providers*", "get providers"},
        {"*margin*", "get ratecards"},
        {"*/model* */router/* */cache/*", "get routes"},
        {"*", "export"}};
    size_t i = 0;

    while (!litellm_matches(nearest[i][0], c->path)) {
        i++;
    }
    call_refuse(c, 501, "not_implemented",
                "Quorate does not serve this route. The nearest command is `quoratectl %s`.",
                nearest[i][1]);
}

void adapter_write_error(struct buf *out, struct slice path, int status, const char *code,
                         const char *message)
{
    const bool is_openrouter = litellm_matches("*" ADAPTER_PATH "v1/*", path) &&
                               !litellm_matches("*/model/* */access_group*", path);
    struct jsonw w;

    jsonw_init_obj(&w, out);
    jsonw_kobj(&w, "error");
    jsonw_kstr(&w, "message", message);
    jsonw_kstr(&w, "type", code);
    if (is_openrouter) {
        jsonw_ki64(&w, "code", status);
    } else {
        jsonw_kraw(&w, "param", SLICE("null"));
        jsonw_kslice(&w, "code", slice_u64((uint64_t)status, (char[SLICE_U64_BYTES]){0}));
    }
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
}
