/* A response repeats the request's settings. Its schema requires many members that a request may
 * omit, and those get their defaults. */
#include "base/jsonw.h"
#include "node/llm/translate/responses/responses.h"

#define ECHO_BYTES_MAX (16u << 20)

/* A list of these ends with a NULL name. */
struct echo_member {
    const char *name, *otherwise;
    const struct echo_member *members; /* Of the object, or of each object in the list; or NULL. */
    const char *type; /* Only objects of this type have those members; NULL means all. */
};

static const struct echo_member echo_function[] = {{"description", .otherwise = "null"},
                                                   {"parameters", .otherwise = "null"},
                                                   {"strict", .otherwise = "false"},
                                                   {0}};
static const struct echo_member echo_schema[] = {{"name", .otherwise = "\"response\""},
                                                 {"description", .otherwise = "null"},
                                                 {"strict", .otherwise = "false"},
                                                 {0}};
static const struct echo_member echo_text[] = {
    {"format", "{\"type\":\"text\"}", echo_schema, "json_schema"}, {0}};
static const struct echo_member echo_reasoning[] = {
    {"effort", .otherwise = "null"}, {"summary", .otherwise = "null"}, {0}};
static const struct echo_member echo_settings[] = {
    {"instructions", .otherwise = "null"},
    {"max_output_tokens", .otherwise = "null"},
    {"max_tool_calls", .otherwise = "null"},
    {"metadata", .otherwise = "{}"},
    {"parallel_tool_calls", .otherwise = "true"},
    {"prompt_cache_key", .otherwise = "null"},
    {"reasoning", "{\"effort\":null,\"summary\":null}", echo_reasoning, NULL},
    {"safety_identifier", .otherwise = "null"},
    {"temperature", .otherwise = "1.0"},
    {"text", "{\"format\":{\"type\":\"text\"}}", echo_text, NULL},
    {"tool_choice", .otherwise = "\"auto\""},
    {"tools", "[]", echo_function, "function"},
    {"top_logprobs", .otherwise = "0"},
    {"top_p", .otherwise = "1.0"},
    {"frequency_penalty", .otherwise = "0.0"},
    {"presence_penalty", .otherwise = "0.0"},
    {"truncation", .otherwise = "\"disabled\""},
    {"user", .otherwise = "null"},
    {0}};

static void echo_write_members(struct jsonw *w, const struct echo_member *m, yyjson_val *obj);

static bool echo_lists(const struct echo_member *m, yyjson_val *key)
{
    while (m->name != NULL && !yyjson_equals_str(key, m->name)) {
        m++;
    }
    return m->name != NULL;
}

static bool echo_is_complete(const struct echo_member *m, yyjson_val *obj)
{
    for (; m->name != NULL; m++) {
        yyjson_val *v = yyjson_obj_get(obj, m->name);
        if (v == NULL || yyjson_is_null(v) || m->members != NULL) {
            return false;
        }
    }
    return true;
}

static void echo_write_value(struct jsonw *w, const struct echo_member *m, yyjson_val *v)
{
    yyjson_val *key, *value;
    size_t i, n;

    if (m->members == NULL || !yyjson_is_obj(v) || echo_is_complete(m->members, v) ||
        (m->type != NULL && !yyjson_equals_str(yyjson_obj_get(v, "type"), m->type))) {
        jsonw_val(w, v);
        return;
    }
    jsonw_obj(w);
    yyjson_obj_foreach(v, i, n, key, value)
    {
        if (!yyjson_is_null(value) && !echo_lists(m->members, key)) {
            jsonw_key_slice(w, json_slice(key));
            jsonw_val(w, value);
        }
    }
    echo_write_members(w, m->members, v);
    jsonw_obj_end(w);
}

static void echo_write_members(struct jsonw *w, const struct echo_member *m, yyjson_val *obj)
{
    for (; m->name != NULL; m++) {
        yyjson_val *v = yyjson_obj_get(obj, m->name), *one;
        size_t i, n;

        jsonw_key(w, m->name);
        if (v == NULL || yyjson_is_null(v)) {
            jsonw_raw(w, slice_str(m->otherwise));
        } else if (yyjson_is_arr(v)) {
            jsonw_arr(w);
            yyjson_arr_foreach(v, i, n, one)
            {
                echo_write_value(w, m, one);
            }
            jsonw_arr_end(w);
        } else {
            echo_write_value(w, m, v);
        }
    }
}

void responses_echo(struct conv *c, yyjson_val *request)
{
    struct jsonw w;
    struct buf b;

    buf_init(&b, ECHO_BYTES_MAX);
    jsonw_resume(&w, &b, false);
    echo_write_members(&w, echo_settings, request);
    jsonw_kbool(&w, "store", c->stores);
    jsonw_key(&w, "previous_response_id");
    if (c->previous_response.n > 0) {
        jsonw_slice(&w, c->previous_response);
    } else {
        jsonw_null(&w);
    }
    c->echo = b.full ? SLICE("") : arena_slice(c->kept, buf_slice(&b));
    buf_deinit(&b);
}
