/* Finds what guardrails must read in a message: everything but the protocol's own members and the
 * bytes of media. So a member that a later revision adds is checked too. */
#include "node/endpoints/mcp/policy.h"

#define PARAM_PREFIX "mcp-param-"

static bool guard_is_among(struct slice key, const char *const *names, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (slice_eq(key, slice_str(names[i]))) {
            return true;
        }
    }
    return false;
}

/* The protocol's members are scalars. An object of such a name is a field of a form or a schema. */
static bool guard_is_protocol(yyjson_mut_val *obj, struct slice key, yyjson_mut_val *v)
{
    static const char *const names[] = {
        "type",   "mimeType",      "role",      "resultType",    "requestState",  "taskId",
        "status", "createdAt",     "level",     "lastUpdatedAt", "progressToken", "method",
        "action", "elicitationId", "requestId", "cacheScope",    "nextCursor",    "cursor",
        "mode",   "stopReason",    "model"};
    const bool is_media = yyjson_mut_equals_str(mcp_get(obj, "type"), "image") ||
                          yyjson_mut_equals_str(mcp_get(obj, "type"), "audio");

    if (yyjson_mut_is_ctn(v)) {
        return slice_eq(key, SLICE("_meta"));
    }
    return guard_is_among(key, names, ARRAY_LEN(names)) ||
           (slice_eq(key, SLICE("data")) && is_media) ||
           (slice_eq(key, SLICE("blob")) && mcp_get(obj, "uri") != NULL);
}

/* In these, names mean nothing to the protocol, so they are checked as a whole. */
static bool guard_is_data(yyjson_mut_val *obj, struct slice key, yyjson_mut_val *v)
{
    static const char *const names[] = {"arguments", "structuredContent", "data", "input"};

    if (!slice_eq(key, SLICE("content")) || !yyjson_mut_is_obj(v)) {
        return guard_is_among(key, names, ARRAY_LEN(names));
    }
    /* Next to "action" it is a completed form, whose fields may have any names. */
    return mcp_get(obj, "action") != NULL ||
           (!yyjson_mut_is_str(mcp_get(v, "mimeType")) && mcp_get(v, "resource") == NULL &&
            mcp_get(v, "text") == NULL);
}

static void guard_add(struct mcp_exchange *x, yyjson_mut_val *v)
{
    buf_add(&x->values, (const void *)&v, sizeof(yyjson_mut_val *));
}

/* The members of inputRequests and inputResponses have names that the server has chosen. */
static void guard_collect(struct mcp_exchange *x, yyjson_mut_val *v, bool is_map)
{
    yyjson_mut_obj_iter members = yyjson_mut_obj_iter_with(v);
    yyjson_mut_arr_iter items = yyjson_mut_arr_iter_with(v);
    yyjson_mut_val *next;

    if (yyjson_mut_is_str(v)) {
        guard_add(x, v);
    }
    while ((next = yyjson_mut_arr_iter_next(&items)) != NULL) {
        guard_collect(x, next, false);
    }
    while ((next = yyjson_mut_obj_iter_next(&members)) != NULL) {
        yyjson_mut_val *value = yyjson_mut_obj_iter_get_val(next);
        struct slice key = mcp_text(next);
        if (!is_map && guard_is_protocol(v, key, value)) {
            continue;
        }
        /* The tool and the prompt have been authorized by these names. */
        if (v == x->in.params && slice_eq(key, SLICE("name"))) {
            continue;
        }
        if (!is_map && guard_is_data(v, key, value)) {
            guard_add(x, value);
        } else {
            guard_collect(x, value,
                          slice_eq(key, SLICE("inputRequests")) ||
                              slice_eq(key, SLICE("inputResponses")));
        }
    }
}

enum step_result mcp_guard(struct mcp_exchange *x, struct mcp_message *m, unsigned side,
                           void (*done)(void *owner, enum step_result result))
{
    if (x->guard == NULL) {
        return STEP_NEXT;
    }
    buf_clear(&x->values);
    guard_collect(x, m->params, false);
    guard_collect(x, m->result, false);
    guard_collect(x, m->error, false);
    return guardrails_data_check(
        x->guard, &(struct guardrails_values){.side = side,
                                              .doc = m->doc,
                                              .v = (yyjson_mut_val **)(void *)x->values.p,
                                              .n = x->values.n / sizeof(yyjson_mut_val *),
                                              .bytes = m->text.n,
                                              .edited = &m->edited,
                                              .before_restore = mcp_relay_record,
                                              .done = done,
                                              .owner = x});
}

/* --- Mcp-Param-* headers --- */

/* Which argument a header repeats is in the tool's schema, which the server enforces. Under
 * guardrails a header must still not carry what they have not seen, or what they have redacted. So
 * it is matched to an argument by its value, and is written anew from what that has become. */

static struct slice param_text(yyjson_mut_val *v)
{
    return yyjson_mut_is_raw(v)    ? slice_of(yyjson_mut_get_raw(v), yyjson_mut_get_len(v))
           : yyjson_mut_is_bool(v) ? slice_str(yyjson_mut_is_true(v) ? "true" : "false")
                                   : mcp_text(v);
}

/* Looks for @value in @before, and returns what is in its place in @after. */
static yyjson_mut_val *param_find(yyjson_mut_val *before, yyjson_mut_val *after, struct slice value)
{
    yyjson_mut_obj_iter old = yyjson_mut_obj_iter_with(before);
    yyjson_mut_obj_iter new = yyjson_mut_obj_iter_with(after);
    yyjson_mut_val *found = NULL, *key;

    if (!yyjson_mut_is_ctn(before)) {
        return slice_eq(param_text(before), value) ? after : NULL;
    }
    while (found == NULL && (key = yyjson_mut_obj_iter_next(&old)) != NULL) {
        found = param_find(yyjson_mut_obj_iter_get_val(key),
                           yyjson_mut_obj_iter_get_val(yyjson_mut_obj_iter_next(&new)), value);
    }
    return found;
}

static bool param_rewrite(struct mcp_exchange *x, yyjson_mut_val *before, struct slice *value)
{
    struct arena *a = x->req->arena;
    yyjson_mut_val *now = mcp_header_decode(*value, a, value)
                              ? param_find(before, mcp_get(x->in.params, "arguments"), *value)
                              : NULL;

    *value = mcp_header_encode(param_text(now), a);
    return now != NULL;
}

static bool guard_checks_params(const struct mcp_exchange *x)
{
    return x->guard != NULL || mcp_policy_has_rules(x);
}

static bool guard_has_params(const struct mcp_exchange *x)
{
    const struct headers *from = &exchange_request(x->req->exchange)->headers;

    for (size_t i = 0; i < from->n && x->purpose == MCP_FOR_TOOL; i++) {
        if (slice_starts(from->v[i].name, SLICE(PARAM_PREFIX))) {
            return true;
        }
    }
    return false;
}

static void guard_keep_original(void *owner, struct arena *unused)
{
    struct mcp_exchange *x = owner;
    struct errmsg err;

    (void)unused;
    (void)mcp_message_parse(x->in.text, &x->original, &err);
}

static enum step_result guard_copy_params(struct mcp_exchange *x)
{
    const struct headers *from = &exchange_request(x->req->exchange)->headers;
    bool ok = true;

    for (size_t i = 0; i < from->n && ok && x->purpose == MCP_FOR_TOOL; i++) {
        struct slice value = from->v[i].value;
        if (!slice_starts(from->v[i].name, SLICE(PARAM_PREFIX))) {
            continue;
        }
        ok = !guard_checks_params(x) ||
             param_rewrite(x, mcp_get(x->original.params, "arguments"), &value);
        headers_add(&x->params, from->v[i].name, value);
    }
    mcp_message_deinit(&x->original);
    return ok ? STEP_NEXT
              : mcp_refuse(x, 400, MCP_HEADER_MISMATCH,
                           "An Mcp-Param header has a value that no argument has.");
}

static void guard_on_request_checked(void *owner, enum step_result result)
{
    struct mcp_exchange *x = owner;

    req_resume(x->req, result == STEP_NEXT ? guard_copy_params(x) : result);
}

static enum step_result guard_check_request(struct mcp_exchange *x)
{
    enum step_result result = mcp_guard(x, &x->in, SPEC_ON_INPUT, guard_on_request_checked);

    return result == STEP_NEXT ? guard_copy_params(x) : result;
}

static void guard_on_original_kept(void *owner)
{
    struct mcp_exchange *x = owner;
    const enum step_result result = guard_check_request(x);

    if (result != STEP_WAIT) {
        req_resume(x->req, result);
    }
}

enum step_result mcp_guard_request(struct mcp_exchange *x)
{
    const struct borrow w = {.bytes = x->in.text.n,
                             .run = guard_keep_original,
                             .done = guard_on_original_kept,
                             .owner = x};

    if (guard_checks_params(x) && guard_has_params(x) && !borrow_run(x->req, &w)) {
        return STEP_WAIT;
    }
    return guard_check_request(x);
}
