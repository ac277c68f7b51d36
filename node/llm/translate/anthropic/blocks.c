/* Reads `system` and `messages` from a Messages request. */
#include "node/llm/dialect/items.h"
#include "node/llm/translate/anthropic/anthropic.h"
#include "node/llm/translate/core/take.h"

static int anthropic_read_blocks(struct conv *c, struct conv_turn *t, struct conv_part *within,
                                 yyjson_val *blocks);

static int anthropic_bad_block(struct conv *c, const struct conv_part *p, const char *expected,
                               const char *member)
{
    return conv_invalid(c, expected, "messages[%u].content[%u].%s", p->turn_at, p->at, member);
}

static int anthropic_read_text(struct conv *c, struct conv_part *p, yyjson_val *b)
{
    return take_text(c, p, take_peek(c, b, "text")) ? 0
                                                    : anthropic_bad_block(c, p, "a string", "text");
}

/* Other dialects get a document made of blocks as one text, so all blocks must be text. */
static int anthropic_read_pages(struct conv *c, struct conv_part *p, yyjson_val *blocks)
{
    int rv = anthropic_read_blocks(c, NULL, p, blocks);

    for (const struct conv_part *q = p->parts; q != NULL && rv == 0; q = q->next) {
        if (q->kind != CONV_TEXT) {
            return settings_refuse_part(c, p, "it accepts only text blocks in a document");
        }
        p->cache_breakpoint = p->cache_breakpoint || q->cache_breakpoint;
        p->cache_long = p->cache_long || q->cache_long;
    }
    return rv;
}

/* Reads an image or document `source` of type base64, url, text, content or file. */
static int anthropic_read_source(struct conv *c, struct conv_part *p, yyjson_val *b)
{
    yyjson_val *source = take_peek(c, b, "source");
    struct slice type = take_str(c, source, "type");

    if (p->kind == CONV_FILE) {
        p->name = p->title = take_str(c, b, "title");
        p->context = take_str(c, b, "context");
        p->cites = take_flag(c, take_peek(c, b, "citations"), "enabled");
        c->cites = c->cites || p->cites;
    }
    p->mime = take_str(c, source, "media_type");
    if (slice_eq(type, SLICE("file"))) {
        (void)take_value(c, source);
        return settings_refuse_file_id(c, p);
    }
    if (slice_eq(type, SLICE("url"))) {
        p->url = take_str(c, source, "url");
        return p->url.n > 0 ? 0 : anthropic_bad_block(c, p, "a URL", "source.url");
    }
    if (slice_eq(type, SLICE("text"))) {
        (void)take_text(c, p, take_peek(c, source, "data"));
        return 0;
    }
    if (slice_eq(type, SLICE("content"))) {
        return anthropic_read_pages(c, p, take_peek(c, source, "content"));
    }
    p->data = take_str(c, source, "data");
    if (!slice_eq(type, SLICE("base64")) || p->data.n == 0) {
        return anthropic_bad_block(c, p, "a source of type base64, url or text", "source");
    }
    return p->kind == CONV_IMAGE ? conv_check_image(c, p) : 0;
}

static int anthropic_read_thinking(struct conv *c, struct conv_part *p, yyjson_val *b)
{
    p->redacted = yyjson_is_str(take_peek(c, b, "data"));
    (void)take_text(c, p, take_peek(c, b, "thinking"));
    p->signature = take_str(c, b, p->redacted ? "data" : "signature");
    p->vendor = anthropic_signature_of(&p->signature);
    return 0;
}

static int anthropic_read_call(struct conv *c, struct conv_part *p, yyjson_val *b)
{
    yyjson_val *input = take_any(c, b, "input");

    (void)take_word(c, take_peek(c, b, "caller"), "type", "direct");
    p->id = take_str(c, b, "id");
    p->tool = take_str(c, b, "name");
    if (p->id.n == 0 || p->tool.n == 0) {
        return anthropic_bad_block(c, p, "set, together with the tool's name", "id");
    }
    if (input != NULL && !yyjson_is_obj(input)) {
        return anthropic_bad_block(c, p, "an object", "input");
    }
    p->args = input != NULL ? conv_json(c, input) : SLICE("{}");
    return 0;
}

static int anthropic_read_result(struct conv *c, struct conv_part *p, yyjson_val *b)
{
    yyjson_val *content = take_peek(c, b, "content");

    p->id = take_str(c, b, "tool_use_id");
    p->failed = take_flag(c, b, "is_error");
    if (p->id.n == 0) {
        return anthropic_bad_block(c, p, "the ID of the corresponding tool call", "tool_use_id");
    }
    return content == NULL ? 0 : anthropic_read_blocks(c, NULL, p, content);
}

/* The result of a tool search names a tool, which the model can call from then on. */
static int anthropic_read_reference(struct conv *c, struct conv_part *p, yyjson_val *b)
{
    struct slice name = take_str(c, b, "tool_name");

    if (name.n == 0) {
        return anthropic_bad_block(c, p, "the name of a tool", "tool_name");
    }
    conv_find_tool(c, name);
    p->text = slice_str(arena_printf(c->arena, TOOL_FOUND, SLICE_FMT(name)));
    return 0;
}

/* Other APIs have one list of tools, so the change is applied to it. A text says when it
 * happened. */
static int anthropic_read_tool_change(struct conv *c, struct conv_part *p, yyjson_val *b)
{
    const bool removed = take_word(c, b, "type", "tool_removal");
    yyjson_val *tool = take_peek(c, b, "tool");
    const bool defines = !removed && take_word(c, tool, "type", "tool_definition");
    struct slice name;

    if (!(removed || take_word(c, b, "type", "tool_addition")) ||
        !(defines || take_word(c, tool, "type", "tool_reference"))) {
        (void)take_value(c, b);
        return settings_refuse_part(c, p, "only Anthropic models support this change of tools");
    }
    tool = defines ? take_peek(c, tool, "definition") : tool;
    if (defines && anthropic_read_tool(c, tool, 0) != 0) {
        const bool unsupported = c->unsupported;
        c->error.text[0] = 0; /* The error must name this block, and no entry of `tools`. */
        return unsupported ? conv_refuse_part(c, p, "only Anthropic models support this tool")
                           : anthropic_bad_block(c, p, "a tool with a name and an input_schema",
                                                 "tool.definition");
    }
    name = take_str(c, tool, "name");
    if (name.n == 0) {
        return defines ? 0 : anthropic_bad_block(c, p, "the name of a tool", "tool.name");
    }
    conv_change_tool(c, name, removed);
    if (c->origin != NULL) {
        origin_set(c, p, NULL);
    }
    p->text = slice_str(arena_printf(
        c->arena, removed ? "The tool %.*s is no longer available." : TOOL_FOUND, SLICE_FMT(name)));
    conv_ignore(c, "messages.tool_change");
    return 0;
}

/* A block without content stands for a compaction that failed, and has no effect. */
static int anthropic_read_compaction(struct conv *c, struct conv_part *p, yyjson_val *b)
{
    yyjson_val *change;
    size_t i, n;
    int rv = 0;

    CONV_FOREACH (take_peek(c, b, "tool_changes"), i, n, change) {
        rv = rv != 0 ? rv : anthropic_read_tool_change(c, p, change);
    }
    p->text = SLICE("");
    if (take_text(c, p, take_peek(c, b, "content")) && p->text.n > 0) {
        c->summary = p;
    }
    conv_ignore(c, "messages.compaction");
    return rv;
}

/* A result of the client's own search is a document with a source. */
static int anthropic_read_search_result(struct conv *c, struct conv_part *p, yyjson_val *b)
{
    p->name = p->title = take_str(c, b, "title");
    p->context = take_str(c, b, "source");
    return anthropic_read_pages(c, p, take_peek(c, b, "content"));
}

static const struct anthropic_block {
    struct slice type;
    enum conv_kind kind;
    int (*read)(struct conv *c, struct conv_part *p, yyjson_val *b);
} anthropic_blocks[] = {
    {SLICE_INIT("text"), CONV_TEXT, anthropic_read_text},
    {SLICE_INIT("image"), CONV_IMAGE, anthropic_read_source},
    {SLICE_INIT("document"), CONV_FILE, anthropic_read_source},
    {SLICE_INIT("thinking"), CONV_THINKING, anthropic_read_thinking},
    {SLICE_INIT("redacted_thinking"), CONV_THINKING, anthropic_read_thinking},
    {SLICE_INIT("tool_use"), CONV_CALL, anthropic_read_call},
    {SLICE_INIT("tool_result"), CONV_RESULT, anthropic_read_result},
    {SLICE_INIT("tool_reference"), CONV_TEXT, anthropic_read_reference},
    {SLICE_INIT("tool_addition"), CONV_TEXT, anthropic_read_tool_change},
    {SLICE_INIT("tool_removal"), CONV_TEXT, anthropic_read_tool_change},
    {SLICE_INIT("compaction"), CONV_TEXT, anthropic_read_compaction},
    {SLICE_INIT("search_result"), CONV_FILE, anthropic_read_search_result},
};

/* The loop is unrolled, so that the types are compared as constants. */
static const struct anthropic_block *anthropic_block_of(struct slice type)
{
#pragma GCC unroll 16
    for (size_t i = 0; i < ARRAY_LEN(anthropic_blocks); i++) {
        if (slice_eq(anthropic_blocks[i].type, type)) {
            return &anthropic_blocks[i];
        }
    }
    return NULL;
}

static bool anthropic_is_translated(const struct conv *c, const struct anthropic_block *row,
                                    bool nested)
{
    if (c->origin != NULL &&
        (row->read == anthropic_read_compaction || row->read == anthropic_read_search_result)) {
        return false;
    }
    /* A repair applies a change of tools only if the system message that has it cannot stay. */
    if (c->origin != NULL && row->read == anthropic_read_tool_change &&
        (c->origin->to->profile->late_system || !origin_repairs(c, FIT_HISTORY))) {
        return false;
    }
    /* What a tool returns must not change the tools or the history. */
    return !nested || row->read == anthropic_read_text || row->read == anthropic_read_reference ||
           row->kind == CONV_IMAGE || row->kind == CONV_FILE;
}

static int anthropic_read_block(struct conv *c, struct conv_turn *t, struct conv_part *within,
                                yyjson_val *b, size_t at)
{
    struct slice type = take_str(c, b, "type");
    const struct anthropic_block *row = anthropic_block_of(type);
    enum items_kind kind;
    struct conv_part *p;

    if (row != NULL && anthropic_is_translated(c, row, within != NULL)) {
        p = within != NULL ? conv_add_within(c, within, row->kind) : conv_add(c, t, row->kind);
        p->at = within != NULL ? within->at : (unsigned)at;
        settings_cache(c, b, &p->cache_breakpoint, &p->cache_long);
        return row->read(c, p, b);
    }
    if (c->origin != NULL) {
        return 0;
    }
    (void)take_value(c, b); /* It is reported or refused as a whole. */
    kind = items_kind_of(type);
    if (t != NULL && t->role == CONV_ASSISTANT &&
        (kind == ITEMS_RECORD || kind == ITEMS_LISTING || slice_ends(type, SLICE("_tool_use")) ||
         slice_ends(type, SLICE("_tool_result")))) {
        conv_ignore(c, "server_tool_use"); /* The following text contains its findings. */
        return 0;
    }
    if (type.n > 0) { /* For example, a block of a server-side tool. */
        char name[96];
        (void)snprintf(name, sizeof name, "messages[%u].content[%zu]",
                       within != NULL ? within->turn_at : t->at, at);
        return conv_refuse(c, name, "only Anthropic models support this block type");
    }
    return conv_invalid(c, "the type of the block", "messages[%u].content[%zu].type",
                        within != NULL ? within->turn_at : t->at, at);
}

static int anthropic_read_blocks(struct conv *c, struct conv_turn *t, struct conv_part *within,
                                 yyjson_val *blocks)
{
    yyjson_val *b;
    size_t i, n;
    int rv = 0;

    if (yyjson_is_str(blocks)) {
        struct conv_part *p =
            within != NULL ? conv_add_within(c, within, CONV_TEXT) : conv_add(c, t, CONV_TEXT);
        (void)take_text(c, p, blocks);
        return 0;
    }
    if (!yyjson_is_arr(blocks)) {
        return conv_invalid(c, "a string or a list of blocks", "messages[%u].content",
                            within != NULL ? within->turn_at : t->at);
    }
    yyjson_arr_foreach(blocks, i, n, b)
    {
        struct conv_part ***last = within != NULL ? &within->last : &t->last, **end = *last;
        rv = rv != 0 ? rv : origin_part(c, last, end, b, anthropic_read_block(c, t, within, b, i));
    }
    return rv;
}

int anthropic_read_system(struct conv *c, yyjson_val *system)
{
    return anthropic_read_blocks(c, conv_add_turn(c, CONV_SYSTEM, 0), NULL, system);
}

/* Claude reads the summary in place of everything before it. Instructions stay in force. */
static void anthropic_apply_summary(struct conv *c)
{
    struct conv_turn **at = &c->turns, *user = arena_zalloc(c->arena, sizeof *user);
    struct conv_part *summary = c->summary;

    for (struct conv_turn *t = *at; t != NULL; t = *at) {
        const struct conv_part *p = t->parts;
        while (p != NULL && p != summary) {
            p = p->next;
        }
        if (p != NULL) {
            *user = (struct conv_turn){.role = CONV_USER, .at = t->at, .last = &user->parts};
            conv_add(c, user, CONV_TEXT)->text = SLICE("A summary of the conversation so far:");
            *user->last = summary;
            t->parts = summary->next;
            summary->next = NULL;
            user->next = t->parts != NULL ? t : t->next;
            *at = user;
            return;
        }
        if (t->role == CONV_SYSTEM) {
            at = &t->next;
        } else {
            *at = t->next;
        }
    }
}

struct anthropic_expiring {
    struct conv_turn *turn;
    struct anthropic_expiring *next;
};

/* A system message may have only a setting. Its text may last only until the user's next message,
 * and then its turn is added to *@expiring. */
static int anthropic_read_instruction(struct conv *c, yyjson_val *m, size_t at,
                                      struct anthropic_expiring **expiring)
{
    yyjson_val *content = take_peek(c, m, "content"), *config = take_peek(c, m, "output_config");
    /* In a repair, a provider that has such messages applies them itself. */
    const bool applies = c->origin == NULL ||
                         (origin_repairs(c, FIT_HISTORY) && !c->origin->to->profile->late_system);
    struct conv_turn *t = conv_add_turn(c, CONV_SYSTEM, at);
    int rv = settings_late_effort(c, config, at, "output_config");

    (void)take_word(c, m, "clear_at", "never");
    if (rv == 0 && (content != NULL || config == NULL || !applies)) {
        rv = anthropic_read_blocks(c, t, NULL, content);
    }
    if (take_word(c, m, "clear_at", "next_user_message") && applies && rv == 0) {
        const struct anthropic_expiring entry = {t, *expiring};
        *expiring = arena_dup(c->arena, &entry, sizeof entry);
    }
    return rv;
}

static int anthropic_read_message(struct conv *c, yyjson_val *m, size_t at,
                                  struct anthropic_expiring **expiring)
{
    const struct slice name = take_str(c, m, "role");
    enum conv_role role = CONV_USER;

    if (slice_eq(name, SLICE("assistant"))) {
        role = CONV_ASSISTANT;
    } else if (slice_eq(name, SLICE("system"))) {
        return anthropic_read_instruction(c, m, at, expiring);
    } else if (!slice_eq(name, SLICE("user"))) {
        return conv_invalid(c, "user or assistant", "messages[%zu].role", at);
    }
    for (; *expiring != NULL && role == CONV_USER; *expiring = (*expiring)->next) {
        (*expiring)->turn->parts = NULL;
        (*expiring)->turn->last = &(*expiring)->turn->parts;
    }
    return anthropic_read_blocks(c, conv_add_turn(c, role, at), NULL, take_peek(c, m, "content"));
}

int anthropic_read_messages(struct conv *c, yyjson_val *messages)
{
    struct anthropic_expiring *expiring = NULL;
    yyjson_val *m;
    size_t i, n;
    int rv = 0;

    if (yyjson_arr_size(messages) == 0) {
        return conv_invalid(c, "a list of at least one message", "messages");
    }
    yyjson_arr_foreach(messages, i, n, m)
    {
        struct conv_turn **end = c->last;
        rv = rv != 0 ? rv : origin_message(c, end, m, anthropic_read_message(c, m, i, &expiring));
    }
    if (c->summary != NULL) {
        anthropic_apply_summary(c);
    }
    return rv;
}
