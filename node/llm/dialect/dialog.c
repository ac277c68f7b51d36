#include "node/llm/dialect/dialog.h"

#include <ctype.h>

#include "base/check.h"

#define DIALOG_WORD_BYTES 64
#define DIALOG_TEXT_DEPTH 4
#define DIALOG_WALK_DEPTH 12

#define S SLICE_INIT
const struct dialog_api dialog_apis[DIALECT_N_] = {
    [DIALECT_OPENAI] = {S("messages"), S("content"), S(""), S(""), S("tool_call_id")},
    [DIALECT_ANTHROPIC] = {S("messages"), S("content"), S("system"), S(""), S("tool_use_id")},
    [DIALECT_RESPONSES] = {S("input"), S("content"), S("instructions"), S(""), S("call_id")},
    [DIALECT_GEMINI] = {S("contents"), S("parts"), S("systemInstruction"), S("system_instruction"),
                        S("")},
    [DIALECT_BEDROCK] = {S("messages"), S("content"), S("system"), S(""), S("")}};
#undef S

enum dialog_place {
    ROLE = 1,     /* A message's role. */
    FIELD = 2,    /* A member of a message, beside its content. */
    TYPE = 4,     /* The type of a part or an item. */
    SUFFIX = 8,   /* The end of any other type, which belongs to a built-in tool. */
    KEY = 16,     /* A member of a part that has no type. */
    TRUSTED = 32, /* With it, a result escapes the guardrails for the user's role. */
    HASHED = 64   /* Stored hashes of prompts depend on exactly these results. */
};

/* It is inlined, so that only comparisons with the words that have all of @place remain. */
static inline __attribute__((always_inline)) unsigned dialog_find(unsigned place, struct slice s)
{
#define X(places, word, meaning)                                                                   \
    if (((places) & place) == place && (place & SUFFIX ? slice_ends : slice_eq)(s, SLICE(word))) { \
        return DIALOG_##meaning;                                                                   \
    }
#include "node/llm/dialect/dialog.def"
#undef X
    return 0;
}

struct body dialog_member(struct body v, const char *paths)
{
    char path[DIALOG_WORD_BYTES];

    for (struct slice rest = slice_str(paths); rest.n > 0 && body_type(v) == BODY_OBJECT;) {
        struct body found;

        (void)slice_copy_str(scan_word(&rest), path, sizeof path);
        found = body_get(v, path);
        if (body_is_given(found)) {
            return found;
        }
    }
    return (struct body){0};
}

struct body dialog_system(enum dialect d, struct body request)
{
    const struct dialog_api *api = &dialog_apis[d];
    const struct body v = api->system.n > 0 ? body_member(request, api->system) : (struct body){0};

    return api->system_alias.n == 0 || body_is_given(v) ? v
                                                        : body_member(request, api->system_alias);
}

bool dialog_is_list(struct slice key)
{
    return slice_eq(key, dialog_apis[DIALECT_OPENAI].messages) ||
           slice_eq(key, dialog_apis[DIALECT_RESPONSES].messages) ||
           slice_eq(key, dialog_apis[DIALECT_GEMINI].messages);
}

/* Only the types of items count, because the others say nothing about a whole message. */
enum dialog_role dialog_role_named(struct slice role, struct slice type)
{
    if (role.n > 0) {
        return (enum dialog_role)dialog_find(ROLE, role);
    }
    if (slice_ends(type, SLICE("_call")) || slice_eq(type, SLICE("reasoning"))) {
        return DIALOG_ASSISTANT;
    }
    return slice_ends(type, SLICE("_output")) ? DIALOG_TOOL : DIALOG_NO_ROLE;
}

enum dialog_role dialog_role_in(struct body role)
{
    char space[DIALOG_WORD_BYTES];

    return (enum dialog_role)dialog_find(ROLE, body_string_in(role, space, sizeof space));
}

enum dialog_role dialog_role_of(enum dialect d, struct body message)
{
    const struct body role = body_member(message, SLICE("role"));

    if (body_is_given(role)) {
        return dialog_role_in(role);
    }
    if (d != DIALECT_RESPONSES) {
        return DIALOG_USER;
    }
    return dialog_part_of(message).kind == DIALOG_RESULT ? DIALOG_TOOL : DIALOG_ASSISTANT;
}

const char *dialog_role_name(enum dialog_role role)
{
    static const char *const names[] = {
        [DIALOG_SYSTEM] = "system", [DIALOG_ASSISTANT] = "assistant", [DIALOG_TOOL] = "tool"};

    return names[role] != NULL ? names[role] : "user";
}

enum dialog_kind dialog_kind_of_type(struct slice type)
{
    const unsigned kind = dialog_find(TYPE, type);

    return (enum dialog_kind)(kind != DIALOG_OTHER ? kind : dialog_find(SUFFIX, type));
}

enum dialog_kind dialog_kind_of_key(struct slice key)
{
    return (enum dialog_kind)dialog_find(KEY, key);
}

struct dialog_part dialog_part_of(struct body block)
{
    struct dialog_part p = {body_type(block) == BODY_STRING ? DIALOG_TEXT : DIALOG_OTHER, false,
                            block, block};
    char space[DIALOG_WORD_BYTES];
    struct body_iter it;
    struct slice type;

    for (body_iter_init(&it, block); body_next(&it);) {
        const enum dialog_kind kind = dialog_kind_of_key(it.key);

        if (slice_eq(it.key, SLICE("type")) &&
            (type = body_string_in(it.value, space, sizeof space)).n > 0) {
            for (size_t i = 0; i < type.n; i++) { /* Some SDKs' spans have capitals. */
                space[i] = (char)tolower((unsigned char)space[i]);
            }
            p.kind = dialog_kind_of_type(type);
            return (struct dialog_part){p.kind, p.kind != dialog_find(TYPE, type), block, block};
        }
        if (slice_eq(it.key, SLICE("thought")) && body_type(it.value) == BODY_TRUE) {
            p.kind = DIALOG_REASONING;
        } else if (kind > p.kind && (kind == DIALOG_TEXT ? body_type(it.value) == BODY_STRING
                                                         : body_is_given(it.value))) {
            p = (struct dialog_part){kind, false, block, it.value};
        }
    }
    return p;
}

bool dialog_opens_with_result(struct body content)
{
    char space[DIALOG_WORD_BYTES];
    struct body_iter it;

    body_iter_init(&it, body_get(content, "0"));
    return body_next(&it) &&
           (slice_eq(it.key, dialog_apis[DIALECT_ANTHROPIC].result_id) ||
            dialog_find(KEY | HASHED, it.key) ||
            dialog_find(TYPE | HASHED, body_string_in(it.value, space, sizeof space)));
}

bool dialog_is_trusted_result(yyjson_val *block)
{
    bool is = dialog_find(SUFFIX | TRUSTED, json_slice(yyjson_obj_get(block, "type")));
    yyjson_obj_iter it = yyjson_obj_iter_with(block);

    for (yyjson_val *key; !is && (key = yyjson_obj_iter_next(&it)) != NULL;) {
        is = dialog_find(KEY | TRUSTED, json_slice(key));
    }
    return is && !yyjson_equals_str(yyjson_obj_get(block, "role"), "user");
}

static struct body dialog_text_within(struct body v, unsigned depth)
{
    const enum body_type type = body_type(v);
    struct body text = {0};
    struct body_iter it;

    if (type == BODY_STRING) {
        return body_starts(v, SLICE("x-anthropic-billing-header:")) ? text : v;
    }
    for (body_iter_init(&it, v); depth > 0 && !body_is_given(text) && body_next(&it);) {
        if (type == BODY_ARRAY || slice_eq(it.key, SLICE("text")) || dialog_is_content(it.key)) {
            text = dialog_text_within(it.value, depth - 1);
        }
    }
    return text;
}

struct body dialog_first_text(struct body v)
{
    return dialog_text_within(v, DIALOG_TEXT_DEPTH);
}

/* Returns the position of @key in @names if that is below @n, and otherwise @n. */
static inline size_t dialog_rank(struct slice key, const struct slice *names, size_t n)
{
    size_t i = 0;

    while (i < n && !slice_eq(key, names[i])) {
        i++;
    }
    return i;
}

/* The earlier names take precedence. */
struct body dialog_result(const struct dialog_part *p, struct body *ret_id)
{
    static const struct slice ids[] = {SLICE_INIT("tool_call_id"), SLICE_INIT("tool_use_id"),
                                       SLICE_INIT("call_id"),      SLICE_INIT("toolCallId"),
                                       SLICE_INIT("toolUseId"),    SLICE_INIT("id")};
    static const struct slice contents[] = {SLICE_INIT("response"), SLICE_INIT("result"),
                                            SLICE_INIT("output"), SLICE_INIT("content")};
    size_t id_rank = ARRAY_LEN(ids), content_rank = ARRAY_LEN(contents), rank;
    struct body content = *ret_id = (struct body){0};
    struct body_iter it;

    for (body_iter_init(&it, p->fields); body_next(&it);) {
        if ((rank = dialog_rank(it.key, ids, id_rank)) < id_rank && body_is_given(it.value)) {
            id_rank = rank;
            *ret_id = it.value;
        } else if ((rank = dialog_rank(it.key, contents, content_rank)) < content_rank &&
                   body_is_given(it.value)) {
            content_rank = rank;
            content = it.value;
        }
    }
    return content;
}

struct body dialog_id(const struct dialog_part *p)
{
    struct body id;

    (void)dialog_result(p, &id);
    return id;
}

struct body dialog_name(const struct dialog_part *p)
{
    return dialog_member(p->fields, "name function.name custom.name toolSpec.name toolName");
}

struct body dialog_content(const struct dialog_part *p)
{
    if (p->kind == DIALOG_CALL) {
        const struct body inner = dialog_member(p->fields, "function custom");
        return dialog_member(body_type(inner) == BODY_OBJECT ? inner : p->fields,
                             "arguments args input");
    }
    if (p->kind == DIALOG_RESULT) {
        return dialog_result(p, &(struct body){0});
    }
    return body_type(p->fields) == BODY_STRING ? p->fields
                                               : dialog_member(p->fields, "text content refusal");
}

/* Visits @v or its elements. Without a @kind, each shows its own. */
static void dialog_each(struct body v, enum dialog_kind kind, dialog_cb cb, void *arg)
{
    const bool is_list = body_type(v) == BODY_ARRAY;
    struct body_iter it;

    body_iter_init(&it, v);
    for (bool more = is_list ? body_next(&it) : body_is_given(v); more;
         more = is_list && body_next(&it)) {
        const struct body one = is_list ? it.value : v;
        const struct dialog_part p = kind != DIALOG_OTHER
                                         ? (struct dialog_part){kind, false, one, one}
                                         : dialog_part_of(one);
        cb(arg, &p);
    }
}

void dialog_each_part(struct body message, dialog_cb cb, void *arg)
{
    const struct body role = body_member(message, SLICE("role"));
    const bool is_tool = dialog_role_in(role) == DIALOG_TOOL;

    if ((is_tool || !body_is_given(role)) && !body_is_given(body_member(message, SLICE("parts")))) {
        dialog_each(message, is_tool ? DIALOG_RESULT : DIALOG_OTHER, cb, arg);
    } else {
        dialog_each_field(message, cb, arg);
    }
}

void dialog_each_field(struct body message, dialog_cb cb, void *arg)
{
    struct body_iter it;

    for (body_iter_init(&it, message); body_next(&it);) {
        const enum dialog_kind kind = (enum dialog_kind)dialog_find(FIELD, it.key);
        if (kind != DIALOG_OTHER || dialog_is_content(it.key)) {
            dialog_each(it.value, kind, cb, arg);
        }
    }
}

static void dialog_descend(yyjson_val *v, bool (*enter)(void *, yyjson_val *), void *arg,
                           unsigned depth)
{
    static const char *const holders[] = {
        "choices",    "candidates", "response",      "output", "item", "message", "delta",
        "tool_calls", "content",    "content_block", "parts",  "data", "text"};
    yyjson_arr_iter list = yyjson_arr_iter_with(v);

    if (v == NULL || depth == 0 || !enter(arg, v)) {
        return;
    }
    while (yyjson_arr_iter_has_next(&list)) {
        dialog_descend(yyjson_arr_iter_next(&list), enter, arg, depth - 1);
    }
    for (size_t i = 0; yyjson_is_obj(v) && i < ARRAY_LEN(holders); i++) {
        dialog_descend(yyjson_obj_get(v, holders[i]), enter, arg, depth - 1);
    }
}

void dialog_walk(yyjson_val *v, bool (*enter)(void *arg, yyjson_val *v), void *arg)
{
    dialog_descend(v, enter, arg, DIALOG_WALK_DEPTH);
}

size_t dialog_add_text(yyjson_val *content, struct buf *out)
{
    yyjson_arr_iter parts = yyjson_arr_iter_with(content);
    size_t bytes = json_slice(content).n;

    buf_add_slice(out, json_slice(content));
    for (yyjson_val *part; (part = yyjson_arr_iter_next(&parts)) != NULL;) {
        const struct slice text = json_slice(yyjson_obj_get(part, "text"));
        buf_add_slice(out, text);
        bytes += text.n;
    }
    return bytes;
}
