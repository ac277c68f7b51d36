#include "node/mcp/message.h"

#include <stdlib.h>

#include "base/body/body.h"
#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"

#define METHOD_BYTES_MAX 128
#define ENCODED_HEAD     "=?base64?"
#define ENCODED_TAIL     "?="

/* --- values --- */

struct slice mcp_text(yyjson_mut_val *v)
{
    return yyjson_mut_is_str(v) ? slice_of(yyjson_mut_get_str(v), yyjson_mut_get_len(v))
                                : SLICE("");
}

bool mcp_is_printable(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        if ((unsigned char)text.p[i] < ' ' || text.p[i] == 0x7f) {
            return false;
        }
    }
    return true;
}

void mcp_json(yyjson_mut_val *v, struct buf *out)
{
    size_t n = 0;
    char *text = yyjson_mut_val_write_opts(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, NULL, &n, NULL);

    buf_add_slice(out, text != NULL ? slice_of(text, n) : SLICE("null"));
    free(text);
}

struct slice mcp_json_text(yyjson_mut_val *v, struct arena *a)
{
    struct slice text;
    struct buf out;

    if (yyjson_mut_is_raw(v)) {
        return arena_slice(a, slice_of(yyjson_mut_get_raw(v), yyjson_mut_get_len(v)));
    }
    buf_init(&out, 2 * MCP_MESSAGE_BYTES_MAX);
    mcp_json(v, &out);
    text = arena_slice(a, buf_slice(&out));
    buf_deinit(&out);
    return text;
}

void mcp_set(struct mcp_message *m, yyjson_mut_val *v, const yyjson_mut_val *value)
{
    ASSERT(value != NULL);
    v->tag = value->tag;
    v->uni = value->uni;
    m->edited = true;
}

void mcp_set_text(struct mcp_message *m, yyjson_mut_val *v, struct slice text)
{
    mcp_set(m, v, yyjson_mut_strncpy(m->doc, text.n > 0 ? text.p : "", text.n));
}

void mcp_put(struct mcp_message *m, yyjson_mut_val *obj, const char *key, yyjson_mut_val *value)
{
    m->edited = yyjson_mut_obj_put(obj, yyjson_mut_strcpy(m->doc, key), value) || m->edited;
}

void mcp_remove(struct mcp_message *m, yyjson_mut_val *obj, const char *key)
{
    m->edited = yyjson_mut_obj_remove_key(obj, key) != NULL || m->edited;
}

/* --- parsing --- */

/* Go's decoder matches names in any case, and folds some letters outside ASCII too. It would take
 * "Name" for the "name" that the gateway has authorized. */
static bool message_has_lookalike(yyjson_mut_val *obj)
{
    static const char *const names[] = {"id",    "method",    "params",       "result",
                                        "error", "name",      "uri",          "taskId",
                                        "_meta", "arguments", "requestState", "notifications"};
    yyjson_mut_obj_iter members = yyjson_mut_obj_iter_with(obj);

    for (yyjson_mut_val *key; (key = yyjson_mut_obj_iter_next(&members)) != NULL;) {
        struct slice text = mcp_text(key);
        for (size_t i = 0; i < text.n; i++) {
            if (text.p[i] == 0 || (unsigned char)text.p[i] >= 0x80) {
                return true;
            }
        }
        for (size_t i = 0; i < ARRAY_LEN(names); i++) {
            struct slice name = slice_str(names[i]);
            if (text.n == name.n && !slice_eq(text, name) && slice_ieq(text, name)) {
                return true;
            }
        }
    }
    return false;
}

static bool message_id_ok(yyjson_mut_val *id)
{
    return (yyjson_mut_is_str(id) || yyjson_mut_is_raw(id)) &&
           yyjson_mut_get_len(id) <= MCP_ID_BYTES_MAX;
}

/* Returns what is wrong with the message, or NULL. */
static const char *message_classify(struct mcp_message *m, yyjson_mut_val *root)
{
    yyjson_mut_val *method = mcp_get(root, "method"), *id = mcp_get(root, "id");

    m->id = message_id_ok(id) ? id : NULL;
    m->params = mcp_get(root, "params");
    m->result = mcp_get(root, "result");
    m->error = mcp_get(root, "error");
    m->method = mcp_text(method);
    if (!yyjson_mut_equals_str(mcp_get(root, "jsonrpc"), "2.0")) {
        return "expected an object with \"jsonrpc\": \"2.0\"";
    }
    if (message_has_lookalike(root) || message_has_lookalike(m->params)) {
        return "the name of a member is not ASCII, or differs from a standard one only in case";
    }
    /* An error about an unreadable request has no id. */
    if (m->id == NULL && id != NULL && !(m->error != NULL && yyjson_mut_is_null(id))) {
        return "id: expected a string or a number of at most 512 bytes";
    }
    if ((method != NULL) + (m->result != NULL) + (m->error != NULL) != 1) {
        return "expected exactly one of method, result and error";
    }
    if (method == NULL) {
        m->kind = MCP_RESPONSE;
        return m->result != NULL && m->id == NULL ? "id: required with result" : NULL;
    }
    if (m->method.n == 0 || m->method.n > METHOD_BYTES_MAX || !mcp_is_printable(m->method)) {
        return "method: expected 1 to 128 bytes without control characters";
    }
    if (m->params != NULL && !yyjson_mut_is_obj(m->params) && !yyjson_mut_is_null(m->params)) {
        return "params: expected an object";
    }
    m->kind = m->id != NULL ? MCP_REQUEST : MCP_NOTIFICATION;
    return NULL;
}

/* JavaScript writes half a surrogate pair when it has cut a text within an emoji. */
static int message_parse_mended(struct slice text, yyjson_doc **ret, struct errmsg *err)
{
    char *copy = mem_strndup(text.n > 0 ? text.p : "", text.n);
    int rv;

    json_mend_surrogates(copy, text.n);
    rv = json_parse_raw_numbers(slice_of(copy, text.n), ret, err);
    mem_free(copy);
    return rv;
}

static void *message_alloc(void *unused, size_t n)
{
    (void)unused;
    return mem_alloc(n);
}

static void *message_realloc(void *unused, void *p, size_t was, size_t n)
{
    (void)unused;
    (void)was;
    return mem_realloc(p, n);
}

static void message_free(void *unused, void *p)
{
    (void)unused;
    mem_free(p);
}

int mcp_message_parse(struct slice text, struct mcp_message *ret, struct errmsg *err)
{
    /* The worker frees a message. Unlike free(), mem_free() does not stall it on a large one. */
    static const yyjson_alc heap = {message_alloc, message_realloc, message_free, NULL};
    yyjson_doc *doc = NULL;
    const char *why;

    *ret = (struct mcp_message){.text = text, .method = SLICE("")};
    if (text.n > MCP_MESSAGE_VALUES_MAX && body_count_all(text) > MCP_MESSAGE_VALUES_MAX) {
        errmsg_set(err, "it has more than %d values", MCP_MESSAGE_VALUES_MAX);
        return MCP_INVALID_REQUEST;
    }
    if (json_parse_raw_numbers(text, &doc, err) != 0) {
        if (slice_find(text, 0) < text.n || message_parse_mended(text, &doc, err) != 0) {
            return MCP_PARSE_ERROR;
        }
        ret->edited = true;
    }
    ret->doc = yyjson_doc_mut_copy(doc, &heap);
    ASSERT(ret->doc != NULL);
    yyjson_doc_free(doc);
    why = message_classify(ret, yyjson_mut_doc_get_root(ret->doc));
    if (why != NULL) {
        ret->kind = MCP_NONE;
        errmsg_set(err, "%s", why);
        return MCP_INVALID_REQUEST;
    }
    return 0;
}

void mcp_message_deinit(struct mcp_message *m)
{
    yyjson_mut_doc_free(m->doc);
    *m = (struct mcp_message){.method = SLICE("")};
}

void mcp_message_write(const struct mcp_message *m, struct buf *out)
{
    if (m->edited || slice_find(m->text, '\n') < m->text.n ||
        slice_find(m->text, '\r') < m->text.n) {
        mcp_json(yyjson_mut_doc_get_root(m->doc), out);
    } else {
        buf_add_slice(out, m->text);
    }
}

yyjson_mut_val *mcp_message_name(const struct mcp_message *m)
{
    const char *key =
        slice_eq(m->method, SLICE("tools/call")) || slice_eq(m->method, SLICE("prompts/get"))
            ? "name"
        : slice_eq(m->method, SLICE("resources/read")) ? "uri"
        : slice_starts(m->method, SLICE("tasks/"))     ? "taskId"
                                                       : NULL;
    yyjson_mut_val *name = key != NULL ? mcp_get(m->params, key) : NULL;

    return yyjson_mut_is_str(name) ? name : NULL;
}

int64_t mcp_message_error(const struct mcp_message *m)
{
    yyjson_mut_val *code = mcp_get(m->error, "code");
    int64_t number = 0;

    if (yyjson_mut_is_raw(code)) {
        (void)scan_i64(slice_of(yyjson_mut_get_raw(code), yyjson_mut_get_len(code)), INT32_MIN,
                       INT32_MAX, &number);
    }
    return number;
}

/* --- headers --- */

bool mcp_version_has_sessions(struct slice version)
{
    return slice_eq(version, SLICE(MCP_VERSION_SESSIONS)) ||
           slice_eq(version, SLICE("2025-06-18")) ||
           slice_eq(version, SLICE(MCP_VERSION_BATCHES)) || slice_eq(version, SLICE("2024-11-05"));
}

bool mcp_result_is_stateless(yyjson_mut_val *result)
{
    yyjson_mut_arr_iter versions = yyjson_mut_arr_iter_with(mcp_get(result, "supportedVersions"));

    for (yyjson_mut_val *v; (v = yyjson_mut_arr_iter_next(&versions)) != NULL;) {
        if (yyjson_mut_equals_str(v, MCP_VERSION_STATELESS)) {
            return true;
        }
    }
    return false;
}

static bool header_is_encoded(struct slice value)
{
    return value.n >= sizeof ENCODED_HEAD ENCODED_TAIL - 1 &&
           slice_starts(value, SLICE(ENCODED_HEAD)) && slice_ends(value, SLICE(ENCODED_TAIL));
}

struct slice mcp_header_encode(struct slice value, struct arena *a)
{
    bool plain = slice_trim(value).n == value.n && !header_is_encoded(value);
    struct buf out;

    for (size_t i = 0; i < value.n && plain; i++) {
        plain = value.p[i] >= ' ' && (unsigned char)value.p[i] < 0x7f;
    }
    if (plain) {
        return value;
    }
    buf_init(&out, 2 * value.n + 32);
    buf_add_str(&out, ENCODED_HEAD);
    base64_encode(value, &out);
    buf_add_str(&out, ENCODED_TAIL);
    value = arena_slice(a, buf_slice(&out));
    buf_deinit(&out);
    return value;
}

bool mcp_header_decode(struct slice value, struct arena *a, struct slice *ret)
{
    const size_t head = sizeof ENCODED_HEAD - 1, tail = sizeof ENCODED_TAIL - 1;
    struct buf out;
    bool ok;

    if (!header_is_encoded(value)) {
        *ret = value;
        return true;
    }
    buf_init(&out, value.n);
    ok = base64_decode(slice_of(value.p + head, value.n - head - tail), &out) == 0;
    *ret = arena_slice(a, buf_slice(&out));
    buf_deinit(&out);
    return ok;
}

static bool header_agrees(const struct headers *h, struct slice name, struct slice wanted,
                          bool required, struct arena *a)
{
    bool found = false;

    for (size_t i = 0; i < h->n; i++) {
        struct slice value;
        if (!slice_eq(h->v[i].name, name)) {
            continue;
        }
        if (!mcp_header_decode(h->v[i].value, a, &value) || !slice_eq(value, wanted)) {
            return false;
        }
        found = true;
    }
    return found || !required;
}

const char *mcp_headers_check(const struct mcp_message *m, const struct headers *h, bool required,
                              struct arena *a)
{
    yyjson_mut_val *version = mcp_get(mcp_get(m->params, "_meta"), MCP_META_VERSION);
    yyjson_mut_val *name = mcp_message_name(m);

    if (version != NULL &&
        !header_agrees(h, SLICE("mcp-protocol-version"), mcp_text(version), required, a)) {
        return "MCP-Protocol-Version";
    }
    if (!header_agrees(h, SLICE("mcp-method"), m->method, required, a)) {
        return "Mcp-Method";
    }
    if (name != NULL && !header_agrees(h, SLICE("mcp-name"), mcp_text(name), required, a)) {
        return "Mcp-Name";
    }
    return NULL;
}

void mcp_headers_add(const struct mcp_message *m, struct headers *h)
{
    yyjson_mut_val *name = mcp_message_name(m);

    if (m->method.n > 0) {
        headers_add(h, SLICE("mcp-method"), mcp_header_encode(m->method, h->arena));
    }
    if (name != NULL) {
        headers_add(h, SLICE("mcp-name"), mcp_header_encode(mcp_text(name), h->arena));
    }
}
