#include "node/endpoints/system/child_request.h"

#include <ctype.h>

#include "base/check.h"
#include "base/json.h"

#define PATTERN_BYTES_MAX (2 * NAME_BYTES_MAX)

struct reader {
    struct arena *arena;
    struct child_request *request;
};

static struct slice raw_text(yyjson_val *v)
{
    return yyjson_is_raw(v) ? slice_of(yyjson_get_raw(v), yyjson_get_len(v)) : SLICE("");
}

static bool read_usd(yyjson_val *v, i128 *ret)
{
    struct slice text = json_slice(v);

    text.n -= slice_ends(text, SLICE("usd")) ? 3 : 0;
    return (yyjson_is_str(v) ? amount_parse(text, 12, ret)
                             : amount_parse_number(raw_text(v), 12, ret)) == 0 &&
           *ret > 0 && *ret <= CHILD_AMOUNT_MAX;
}

static bool read_bool(yyjson_val *v, bool *ret)
{
    *ret = yyjson_is_true(v);
    return yyjson_is_bool(v);
}

static bool read_patterns(struct reader *r, yyjson_val *v, struct slice *ret)
{
    bool ok = yyjson_is_arr(v);
    yyjson_val *item;
    struct buf list;
    size_t i, n;

    buf_init(&list, CHILD_LIST_BYTES_MAX);
    yyjson_arr_foreach(v, i, n, item)
    {
        const struct slice text = json_slice(item);
        ok = ok && text.n > 0 && text.n <= PATTERN_BYTES_MAX;
        if (ok) {
            record_add_text(&list, text);
        }
    }
    ok = ok && !list.full;
    *ret = ok && list.n > 0 ? arena_slice(r->arena, buf_slice(&list)) : SLICE("");
    buf_deinit(&list);
    return ok;
}

/* --- members --- */

static bool read_amount(struct reader *r, yyjson_val *v)
{
    return read_usd(v, &r->request->amount);
}

static bool read_expires_in(struct reader *r, yyjson_val *v)
{
    uint64_t seconds = 0;
    const bool ok =
        scan_u64(raw_text(v), CHILD_LIFETIME_MS_MAX / 1000, &seconds) == 0 && seconds > 0;

    r->request->lifetime_ms = ok ? (int64_t)seconds * 1000 : 0;
    return ok;
}

static bool read_request_id(struct reader *r, yyjson_val *v)
{
    r->request->request_id = arena_slice(r->arena, json_slice(v));
    return json_slice(v).n > 0 && json_slice(v).n <= CHILD_REQUEST_ID_BYTES_MAX;
}

static bool read_name(struct reader *r, yyjson_val *v)
{
    const struct slice name = json_slice(v);
    bool ok = name.n > 0 && name.n <= CHILD_NAME_BYTES_MAX;

    for (size_t i = 0; ok && i < name.n; i++) {
        ok = isalnum((unsigned char)name.p[i]) || slice_find(SLICE("._-"), name.p[i]) < 3;
    }
    r->request->terms.name = arena_slice(r->arena, name);
    return ok;
}

static bool read_set_aside(struct reader *r, yyjson_val *v)
{
    return read_bool(v, &r->request->terms.set_aside);
}

static bool read_clamp(struct reader *r, yyjson_val *v)
{
    return read_bool(v, &r->request->terms.clamp);
}

static bool read_own_allowance(struct reader *r, yyjson_val *v)
{
    return read_usd(v, &r->request->own_tool_allowance);
}

static bool read_tool_allowance(struct reader *r, yyjson_val *v)
{
    return read_usd(v, &r->request->terms.allowance);
}

static bool read_allowance(struct reader *r, yyjson_val *v)
{
    return read_usd(v, &r->request->allowance);
}

/* An empty list would mean all models, as it does for a key, which nobody would expect here. */
static bool read_models(struct reader *r, yyjson_val *v)
{
    return read_patterns(r, v, &r->request->terms.models) && yyjson_arr_size(v) > 0;
}

static bool read_tools(struct reader *r, yyjson_val *v)
{
    r->request->terms.has_tools = true;
    return read_patterns(r, v, &r->request->terms.tools);
}

static bool read_can(struct reader *r, yyjson_val *v)
{
    struct child_terms *t = &r->request->terms;
    bool ok = yyjson_is_arr(v);
    yyjson_val *item;
    size_t i, n;

    r->request->has_can = true;
    yyjson_arr_foreach(v, i, n, item)
    {
        unsigned bit = 0;
        while (bit < CHILD_RIGHTS && !yyjson_equals_str(item, child_right_names[bit])) {
            bit++;
        }
        ok = ok && bit < CHILD_RIGHTS;
        t->can |= (uint8_t)(1u << bit);
    }
    if ((t->can & (CHILD_CAN_PROMPTS | CHILD_CAN_DELETE)) != 0) {
        t->can |= CHILD_CAN_READ;
    }
    return ok;
}

static bool read_depth(struct reader *r, yyjson_val *v)
{
    uint64_t depth = 0;
    const bool ok = scan_u64(raw_text(v), CHILD_DEPTH_MAX - 1, &depth) == 0;

    r->request->has_depth = true;
    r->request->terms.depth = (uint8_t)depth;
    return ok;
}

#define USD      "an amount in USD above 0 and at most 1000000, such as \"2usd\" or 0.5"
#define PATTERNS "names or patterns, of at most 2 KiB together"

static const struct child_member {
    const char *name;
    bool (*read)(struct reader *r, yyjson_val *v);
    bool tops_up;
    const char *expected;
} members[] = {
    {"amount", read_amount, true, USD},
    {"expires_in", read_expires_in, true, "a whole number of seconds from 1 to 2592000 (30 days)"},
    {"request_id", read_request_id, true, "a text of 1 to 128 bytes"},
    {"name", read_name, false, "1 to 40 letters, digits, dots, hyphens and underscores"},
    {"set_aside", read_set_aside, false, "true or false"},
    {"clamp", read_clamp, false, "true or false"},
    {"allowance", read_allowance, false, USD},
    {"tool_allowance", read_tool_allowance, false, USD},
    {"own_tool_allowance", read_own_allowance, false, USD},
    {"models", read_models, false, "a list of one or more " PATTERNS},
    {"tools", read_tools, false, "a list of " PATTERNS},
    {"can", read_can, false, "a list of read, prompts, delete and delegate"},
    {"depth", read_depth, false, "a whole number from 0 to 7"},
};

static int read_member(struct reader *r, enum child_op op, struct slice name, yyjson_val *v,
                       struct errmsg *err)
{
    for (const struct child_member *m = members; m < members + ARRAY_LEN(members); m++) {
        if (!slice_eq(name, slice_str(m->name)) || (op == CHILD_TOP_UP && !m->tops_up)) {
            continue;
        }
        if (yyjson_is_null(v) || m->read(r, v)) {
            return 0;
        }
        r->request->param = m->name;
        errmsg_set(err, "%s: expected %s.", m->name, m->expected);
        return Q_EINVAL;
    }
    name.n = name.n < NAME_BYTES_MAX ? name.n : NAME_BYTES_MAX;
    errmsg_set(
        err, "Unknown member \"%.*s\". Expected amount, expires_in%s request_id.", SLICE_FMT(name),
        op == CHILD_TOP_UP ? " or"
                           : ", name, set_aside, models, tools, can, depth, clamp, allowance, "
                             "tool_allowance, own_tool_allowance or");
    return Q_EINVAL;
}

int child_request_parse(struct slice body, enum child_op op, struct arena *a,
                        struct child_request *ret, struct errmsg *err)
{
    struct reader r = {a, ret};
    yyjson_val *name, *value;
    yyjson_doc *doc = NULL;
    size_t i, n;
    int rv = 0;

    *ret = (struct child_request){.terms = {.clamp = true}};
    if (json_parse_raw_numbers(body, &doc, NULL) != 0 || !yyjson_is_obj(yyjson_doc_get_root(doc))) {
        errmsg_set(err, "The body must be a JSON object, such as {\"amount\": \"2usd\"}.");
        rv = Q_EINVAL;
    }
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, name, value)
    {
        rv = rv != 0 ? rv : read_member(&r, op, json_slice(name), value, err);
    }
    yyjson_doc_free(doc);
    if (rv == 0 && ret->allowance > 0 && ret->terms.allowance + ret->own_tool_allowance > 0) {
        ret->param = "allowance";
        errmsg_set(err, "allowance covers hosted tools too. Leave out tool_allowance and "
                        "own_tool_allowance.");
        rv = Q_EINVAL;
    }
    if (rv == 0 && ret->amount == 0 && (op == CHILD_CREATE || ret->lifetime_ms == 0)) {
        ret->param = "amount";
        errmsg_set(err, "%s is required.", op == CHILD_CREATE ? "amount" : "amount or expires_in");
        rv = Q_EINVAL;
    }
    return rv;
}
