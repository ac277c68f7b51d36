#include "node/telemetry/formats/conversation.h"

#include "base/body/bulk.h"
#include "base/check.h"
#include "base/jsonw.h"

#define CONVERSATION_DEPTH_MAX  4 /* Of the wrappers around a list of messages. */
#define CONVERSATION_BYTES_MAX  (32u << 20)
#define CONVERSATION_HEAD_BYTES 128 /* A message mostly shows its kind within so many bytes. */
/* A worker reads so much of a request in well under a millisecond. */
#define CONVERSATION_QUICK_MESSAGES 1024
#define CONVERSATION_QUICK_BYTES    (32u << 10)

struct source {         /* Where a text has its messages. */
    struct body list;   /* A list of messages, a single one, or a user's text. */
    struct body holder; /* The object around it. */
};

static void *conversation_keep(struct buf *items, size_t size, struct arena *a, size_t *ret_n)
{
    void *copy = items->n > 0 ? arena_dup(a, items->p, items->n) : NULL;

    *ret_n = items->n / size;
    buf_deinit(items);
    return copy;
}

/* --- finding the messages --- */

static bool conversation_is_wrapper(struct slice key)
{
    static const struct slice keys[] = {
        SLICE_INIT("messages"),   SLICE_INIT("contents"), SLICE_INIT("input"),
        SLICE_INIT("prompt"),     SLICE_INIT("inputs"),   SLICE_INIT("args"),
        SLICE_INIT("kwargs"),     SLICE_INIT("output"),   SLICE_INIT("outputs"),
        SLICE_INIT("message"),    SLICE_INIT("update"),   SLICE_INIT("choices"),
        SLICE_INIT("content"),    SLICE_INIT("response"), SLICE_INIT("candidates"),
        SLICE_INIT("generations")};

    return slice_is_among(key, keys, ARRAY_LEN(keys));
}

/* Whether a string under @key in a request is the text of a user, as in the Responses API. */
static bool conversation_is_prompt(struct slice key)
{
    return slice_eq(key, SLICE("input")) || slice_eq(key, SLICE("prompt")) ||
           slice_eq(key, SLICE("contents"));
}

/* An object is searched only once, however often it repeats the member that raises the question. */
struct conversation_search {
    bool is_done, has_found;
};

static bool conversation_has(struct body v, const char *names, struct conversation_search *s)
{
    if (!s->is_done) {
        *s = (struct conversation_search){true, body_is_given(dialog_member(v, names))};
    }
    return s->has_found;
}

/* The members are tried before the object itself, so that a long request is passed over once. */
static bool conversation_find(struct body v, unsigned depth, struct source *ret)
{
    const bool is_list = body_type(v) == BODY_ARRAY;
    const struct body first = is_list ? body_get(v, "0") : (struct body){0};
    struct conversation_search request = {0}, role = {0};
    struct body_iter it;

    if (is_list && message_is_one(first)) {
        ret->list = v;
        return true;
    }
    if (is_list) {
        return depth > 0 && conversation_find(first, depth - 1, ret);
    }
    for (body_iter_init(&it, v); depth > 0 && body_next(&it);) {
        if (slice_eq(it.key, SLICE("role"))) {
            break;
        }
        if (!conversation_is_wrapper(it.key)) {
            continue;
        }
        if (body_type(it.value) == BODY_STRING && conversation_is_prompt(it.key) &&
            conversation_has(v, "model system instructions", &request)) {
            *ret = (struct source){it.value, v};
            return true;
        }
        if (!(slice_eq(it.key, SLICE("content")) && body_type(it.value) == BODY_ARRAY) &&
            !(slice_eq(it.key, SLICE("message")) && conversation_has(v, "role", &role)) &&
            conversation_find(it.value, depth - 1, ret)) {
            ret->holder = body_is_given(ret->holder) ? ret->holder : v;
            return true;
        }
    }
    ret->list = v;
    return body_type(v) == BODY_OBJECT && message_is_one(v);
}

/* Returns the list that @meta has as members such as "llm.input_messages.0.message.role". The
 * members of a message are adjacent. */
static struct body conversation_unflatten(struct slice meta, struct slice prefix, struct arena *a)
{
    uint64_t last = UINT64_MAX, index;
    struct body_iter it;
    struct slice json;
    struct buf out;
    struct jsonw w;

    if (slice_search(meta, prefix) == meta.n) {
        return (struct body){0};
    }
    buf_init(&out, CONVERSATION_BYTES_MAX);
    jsonw_init(&w, &out);
    jsonw_arr(&w);
    for (body_iter_init(&it, body_of_text(meta)); body_next(&it);) {
        struct slice key = it.key, no;

        key = slice_starts(key, prefix) ? slice_of(key.p + prefix.n, key.n - prefix.n) : SLICE("");
        if (scan_token(&key, '.', SLICE_U64_BYTES, &no) != 0 ||
            scan_u64(no, UINT32_MAX, &index) != 0) {
            continue;
        }
        if (index != last && last != UINT64_MAX) {
            jsonw_obj_end(&w);
        }
        if (index != last) {
            jsonw_obj(&w);
        }
        last = index;
        jsonw_key_slice(&w, slice_starts(key, SLICE("message.")) ? slice_of(key.p + 8, key.n - 8)
                                                                 : key);
        jsonw_raw(&w, body_text(it.value, BODY_WHOLE, a));
    }
    if (last != UINT64_MAX) {
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    json = arena_slice(a, buf_slice(&out));
    buf_deinit(&out);
    return body_of_text(json);
}

static bool conversation_source(struct slice text, struct slice meta, const char *flat,
                                struct arena *a, struct source *ret)
{
    *ret = (struct source){0};
    if (conversation_find(body_of_text(text), CONVERSATION_DEPTH_MAX, ret)) {
        return true;
    }
    *ret = (struct source){0};
    return conversation_find(conversation_unflatten(meta, slice_str(flat), a), 0, ret);
}

/* --- tools --- */

static void conversation_find_tools(struct jsonw *tools, const struct row *r, struct body holder,
                                    struct arena *a)
{
    const struct body meta = body_of_text(r->meta);
    const struct body places[] = {
        dialog_member(holder, "tools functions toolConfig.tools config.tools"),
        body_member(meta, SLICE("gen_ai.tool.definitions")),
        body_member(meta, SLICE("ai.prompt.tools")),
        conversation_unflatten(r->meta, SLICE("llm.tools."), a),
        conversation_unflatten(r->meta, SLICE("llm.request.functions."), a),
        body_get(body_member(meta, SLICE("llm.invocation_parameters")), "tools"),
        dialog_member(meta, "tools model_request_parameters.function_tools"),
        body_get(body_of_text(r->details), "parameters.tools")};

    for (size_t i = 0; i < ARRAY_LEN(places) && tools->out->n == 0; i++) {
        dialog_write_tools(tools, places[i], false);
    }
}

/* Langfuse's callback for LangChain appends each tool's definition as a message. */
static bool conversation_is_definition(struct body v)
{
    const struct body content = body_get(v, "content");

    return body_is(body_get(v, "role"), SLICE("tool")) &&
           !body_is_given(body_get(v, "tool_call_id")) &&
           (body_is_given(dialog_member(content, "function.name function_declarations")) ||
            (body_is_given(dialog_member(content, "name")) &&
             body_is_given(dialog_member(content, "input_schema parameters"))));
}

/* --- reading --- */

static void conversation_add(struct buf *messages, struct body v, struct arena *a)
{
    struct message m;

    if (!message_read(v, a, &m)) {
        m.role = DIALOG_USER;
        message_add_content(&m, v, a);
    }
    if (m.first != NULL) {
        buf_add(messages, &m, sizeof m);
    }
}

/* @tools may be NULL. */
static void conversation_add_list(struct buf *messages, struct jsonw *tools, struct body list,
                                  struct arena *a)
{
    struct body_iter it;

    if (body_type(list) != BODY_ARRAY) {
        conversation_add(messages, list, a);
        return;
    }
    for (body_iter_init(&it, list); body_next(&it);) {
        if (tools != NULL && conversation_is_definition(it.value)) {
            dialog_write_tools(tools, body_get(it.value, "content"), false);
        } else {
            conversation_add(messages, it.value, a);
        }
    }
}

static void conversation_add_system(struct buf *messages, const struct row *r,
                                    const struct source *from, struct arena *a)
{
    struct body v = dialog_member(from->holder, "system instructions systemInstruction "
                                                "system_instruction config.system_instruction");
    struct message m = {.role = DIALOG_SYSTEM}, first;

    if (!body_is_given(v) &&
        !(message_read(body_get(from->list, "0"), a, &first) && first.role == DIALOG_SYSTEM)) {
        v = body_member(body_of_text(r->meta), SLICE("gen_ai.system_instructions"));
    }
    message_add_content(&m, v, a);
    if (m.first != NULL) {
        buf_add(messages, &m, sizeof m);
    }
}

bool conversation_read_input(const struct row *r, struct arena *a, struct conversation *ret)
{
    struct buf messages, tools;
    struct source from;
    struct jsonw w;

    *ret = (struct conversation){0};
    if (!conversation_source(r->input, r->meta, "llm.input_messages.", a, &from)) {
        return false;
    }
    buf_init(&messages, CONVERSATION_BYTES_MAX);
    buf_init(&tools, CONVERSATION_BYTES_MAX);
    jsonw_resume(&w, &tools, false);
    conversation_add_system(&messages, r, &from, a);
    conversation_add_list(&messages, &w, from.list, a);
    conversation_find_tools(&w, r, from.holder, a);
    ret->messages = conversation_keep(&messages, sizeof *ret->messages, a, &ret->n);
    tools.n = tools.full ? 0 : tools.n;
    ret->tools.p = conversation_keep(&tools, 1, a, &ret->tools.n);
    ret->list = from.list;
    ret->settings = from.holder;
    return ret->n > 0;
}

/* A completion without chat has a text in place of a message. */
static struct body conversation_completion(struct body output)
{
    const struct body text =
        dialog_member(output, "choices.0.text choices.0.message.content generations.0.0.text");

    return body_type(text) == BODY_STRING ? text : (struct body){0};
}

/* The Vercel AI SDK reports all steps of an agent as one message. */
static void conversation_skip_steps(struct message *m)
{
    for (const struct message_part *p = m->first; p != NULL; p = p->next) {
        if (m->role == DIALOG_ASSISTANT && p->type == DIALOG_RESULT && p->next != NULL) {
            m->first = p->next;
        }
    }
}

/* Gemini CLI reports the chunks of a stream. */
static bool conversation_read_chunks(struct body list, struct arena *a, struct conversation *ret)
{
    struct message m = {.role = DIALOG_ASSISTANT};
    struct body_iter it;

    if (body_type(list) != BODY_ARRAY || !body_is_given(body_get(list, "0.candidates"))) {
        return false;
    }
    for (body_iter_init(&it, list); body_next(&it);) {
        message_add_content(&m, body_get(it.value, "candidates.0.content.parts"), a);
    }
    ret->messages = arena_dup(a, &m, sizeof m);
    ret->n = m.first != NULL;
    return true;
}

bool conversation_read_output(const struct row *r, struct arena *a, struct conversation *ret)
{
    struct buf messages;
    struct source from;
    size_t at;

    *ret = (struct conversation){0};
    if (conversation_read_chunks(body_of_text(r->output), a, ret)) {
        return true;
    }
    if (!conversation_source(r->output, r->meta, "llm.output_messages.", a, &from) ||
        body_type(from.list) == BODY_STRING) {
        from.list = conversation_completion(body_of_text(r->output));
    }
    if (!body_is_given(from.list)) {
        return false;
    }
    buf_init(&messages, CONVERSATION_BYTES_MAX);
    conversation_add_list(&messages, NULL, from.list, a);
    ret->messages = conversation_keep(&messages, sizeof *ret->messages, a, &ret->n);
    if (ret->n == 0) { /* An application's own JSON can have a `role` too. */
        return body_is_given(from.holder) || body_is_given(body_get(from.list, "content"));
    }
    at = ret->n - 1;
    while (at > 0 && ret->messages[at].role == DIALOG_ASSISTANT &&
           ret->messages[at - 1].role == DIALOG_ASSISTANT) {
        at--;
    }
    ret->messages += at;
    ret->n -= at;
    conversation_skip_steps(&ret->messages[ret->n - 1]);
    return true;
}

/* A question follows the documents that it is about. Coding agents add reminders around it. */
static struct slice conversation_user_text(struct body v, struct arena *a)
{
    struct slice text = SLICE("");
    struct message m;

    if (!message_read(v, a, &m)) {
        return body_string(v, a);
    }
    for (const struct message_part *p = m.first; p != NULL && m.role == DIALOG_USER; p = p->next) {
        if (p->type == DIALOG_TEXT && !slice_starts(p->text, SLICE("<system-reminder>"))) {
            text = p->text;
        }
    }
    return text;
}

/* Most of an agent's history is tool calls and results. Their first members give them away. */
static bool conversation_is_step(struct body v)
{
    struct body_iter it;

    for (body_iter_init(&it, v); body_next(&it);) {
        if (slice_eq(it.key, SLICE("role")) &&
            (dialog_role_in(it.value) & (DIALOG_ASSISTANT | DIALOG_TOOL))) {
            return true;
        }
        if (slice_eq(it.key, SLICE("type")) &&
            (body_is(it.value, SLICE("reasoning")) || body_is(it.value, SLICE("function_call")))) {
            return true;
        }
        if (slice_eq(it.key, SLICE("call_id")) || slice_eq(it.key, SLICE("tool_call_id"))) {
            return body_is_given(it.value);
        }
        if (dialog_is_content(it.key)) {
            return dialog_opens_with_result(it.value);
        }
    }
    return false;
}

struct slice conversation_question(const struct row *r, struct arena *a)
{
    struct slice text = SLICE("");
    struct body_iter it;
    struct source from;
    struct buf list;

    if (!conversation_source(r->input, r->meta, "llm.input_messages.", a, &from)) {
        return text;
    }
    if (body_type(from.list) != BODY_ARRAY) {
        return conversation_user_text(from.list, a);
    }
    buf_init(&list, CONVERSATION_BYTES_MAX);
    for (body_iter_init(&it, from.list); body_next(&it);) {
        if (!conversation_is_step(it.value)) {
            buf_add(&list, &it.value, sizeof it.value);
        }
    }
    for (size_t i = list.n / sizeof it.value; i > 0 && text.n == 0; i--) {
        text = conversation_user_text(((const struct body *)(void *)list.p)[i - 1], a);
    }
    buf_deinit(&list);
    return text;
}

/* Returns the list that conversation_find() would, if the head of its first message shows that. */
static struct body conversation_find_quickly(struct body request)
{
    struct body_iter it;

    for (body_iter_init(&it, request); body_next(&it) && !slice_eq(it.key, SLICE("role"));) {
        if (conversation_is_wrapper(it.key)) {
            const struct body first = body_get(body_head(it.value, CONVERSATION_HEAD_BYTES), "0");
            const bool is_list = dialog_is_list(it.key) && body_type(it.value) == BODY_ARRAY &&
                                 body_type(body_get(first, "role")) == BODY_STRING &&
                                 message_is_one(first);

            return is_list ? it.value : (struct body){0};
        }
    }
    return (struct body){0};
}

struct slice conversation_question_quickly(struct body request, struct arena *a)
{
    const struct body list = conversation_find_quickly(request);
    struct slice text = SLICE("");
    struct body *messages;
    struct body_parts p;
    size_t n, bytes = 0;

    body_parts_init(&p, list);
    n = p.n < CONVERSATION_QUICK_MESSAGES ? p.n : CONVERSATION_QUICK_MESSAGES;
    messages = arena_alloc(a, n * sizeof *messages);
    for (size_t i = 0; i < n; i++) { /* Chunks can only be followed forward. */
        messages[i] = body_part(&p, p.n - n + i);
    }
    if (n == 0 || body_part_no(&p, p.n - 1) != p.n - 1 ||
        body_offset(messages[n - 1]) + body_size(messages[n - 1]) + 1 !=
            body_offset(list) + body_size(list)) {
        return text; /* An element may be too short to be a part. */
    }
    while (n > 0 && text.n == 0) {
        struct body m = messages[--n];

        if (conversation_is_step(body_head(m, CONVERSATION_HEAD_BYTES))) {
            continue;
        }
        bytes += body_size(m);
        if (bytes > CONVERSATION_QUICK_BYTES) {
            break;
        }
        m = body_of_text(body_text(m, BODY_WHOLE, a));
        text = conversation_is_step(m) ? text : conversation_user_text(m, a);
    }
    return text;
}

/* --- other values --- */

static bool conversation_is_empty(struct body v)
{
    return !body_is_given(v) || (body_type(v) >= BODY_OBJECT && body_count(v) == 0);
}

static struct body conversation_inner(struct body v)
{
    const struct body args = body_get(v, "args"), kwargs = body_get(v, "kwargs");
    const struct body named =
        dialog_member(v, "answer final_output outputs output result response question query "
                         "inputs input prompt message text content");
    struct body_iter it;

    if (body_type(args) == BODY_ARRAY && body_type(kwargs) == BODY_OBJECT) {
        return conversation_is_empty(args) ? kwargs : args;
    }
    if (!conversation_is_empty(named)) {
        return named;
    }
    body_iter_init(&it, v);
    return body_count(v) == 1 && body_next(&it) && body_type(it.value) >= BODY_STRING
               ? it.value
               : (struct body){0};
}

struct body conversation_unwrap(struct body v)
{
    for (unsigned depth = 0; depth < CONVERSATION_DEPTH_MAX; depth++) {
        const struct body inner = conversation_inner(v);

        v = body_is_given(inner) ? inner : v;
    }
    return v;
}
