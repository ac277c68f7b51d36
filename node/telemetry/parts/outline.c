#include "node/telemetry/parts/outline.h"

#include <ctype.h>

#include "base/body/bulk.h"
#include "base/buf_fixed.h"
#include "node/llm/dialect/dialog.h"
#include "node/telemetry/parts/weigh.h"

#define OUTLINE_PIECES_MAX    16384
#define OUTLINE_PIECES_USUAL  200
#define OUTLINE_ID_BYTES      128
#define OUTLINE_FRAME_TOKENS  4  /* What a provider puts around a text, */
#define OUTLINE_CALL_TOKENS   12 /* and around a call or a result. */
#define OUTLINE_SEALED_BYTES  6  /* Of signed or encrypted reasoning, for each token. */
#define OUTLINE_UNSIZED_LEAST 100

struct outline_reader {
    struct outline *outline;
    struct body block;
    size_t first;                 /* The offset of the block's pieces. */
    struct outline_piece of_text; /* What a text counts as. */
};

void outline_init(struct outline *o)
{
    buf_init(&o->pieces, OUTLINE_PIECES_MAX * sizeof(struct outline_piece));
    (void)buf_reserve(&o->pieces, OUTLINE_PIECES_USUAL * sizeof(struct outline_piece));
    buf_init(&o->names, OUTLINE_NAMES_MAX * sizeof(struct outline_name));
}

void outline_deinit(struct outline *o)
{
    buf_deinit(&o->pieces);
    buf_deinit(&o->names);
}

/* --- names --- */

/* No vendor allows other characters, and these are safe on a terminal. */
static bool outline_spell(void *to, struct slice more)
{
    struct outline_name *name = to;

    for (size_t i = 0; i < more.n && name->n < PART_NAME_BYTES; i++) {
        const char c = more.p[i];
        const bool is_plain = isalnum((uint8_t)c) || c == '_' || c == '-' || c == '.' || c == ':';
        name->text[name->n++] = is_plain ? c : '?';
    }
    return name->n < PART_NAME_BYTES;
}

/* Definitions have the name of their server. */
static void outline_read_name(const struct outline_piece *p, struct body block,
                              struct outline_name *ret)
{
    *ret = (struct outline_name){.hash = p->name};
    if (p->namespace_at > 0) {
        body_string_while(body_inside(block, p->namespace_at), outline_spell, ret);
        if (!slice_ends(slice_of(ret->text, ret->n), SLICE("__"))) {
            (void)outline_spell(ret, SLICE("__"));
        }
    }
    body_string_while(body_inside(block, p->name_at), outline_spell, ret);
    if (p->kind == PART_DEFINITIONS) {
        ret->n = (uint32_t)part_server_of(slice_of(ret->text, ret->n)).n;
    }
}

void outline_add_name(struct outline *o, const struct outline_piece *p, struct body block)
{
    struct outline_name name;

    if (!o->names.full) {
        outline_read_name(p, block, &name);
        buf_add(&o->names, &name, sizeof name);
    }
}

/* Codex has a namespace for each MCP server. Calls may leave out its other namespaces. */
static void outline_name(struct outline_reader *r, struct outline_piece *p, struct body space,
                         struct body name)
{
    struct outline_name read;

    if (body_type(name) != BODY_STRING) {
        return;
    }
    p->name_at = (uint32_t)(body_offset(name) - body_offset(r->block));
    if (body_starts(space, SLICE("mcp"))) {
        p->namespace_at = (uint32_t)(body_offset(space) - body_offset(r->block));
    }
    outline_read_name(p, r->block, &read);
    p->name = read.hash = read.n > 0 ? (uint32_t)slice_hash(slice_of(read.text, read.n), 0) | 1 : 0;
    if (p->name != 0 && outline_find(r->outline, p->name) == NULL) {
        buf_add(&r->outline->names, &read, sizeof read);
    }
}

/* --- pieces --- */

/* Neighbors merge where they can, so that most blocks are one piece. */
static void outline_put(struct outline_reader *r, struct outline_piece p)
{
    struct buf *all = &r->outline->pieces;
    struct outline_piece *last = all->n > r->first ? (void *)(all->p + all->n - sizeof p) : NULL;

    if (last != NULL && last->kind == p.kind && last->flags == 0 &&
        (p.kind == PART_HISTORY || (last->name == p.name && last->id == p.id))) {
        p.tokens += last->tokens;
        *last = p;
    } else {
        buf_add_fixed(all, &p, sizeof p);
    }
}

static void outline_put_text(struct outline_reader *r, uint32_t tokens)
{
    struct outline_piece p = r->of_text;

    p.tokens = tokens;
    outline_put(r, p);
}

/* Returns 0 if @id is absent. */
static uint16_t outline_id(struct body id)
{
    char space[OUTLINE_ID_BYTES];
    size_t n = body_type(id) == BODY_STRING ? body_size(id) : 0;

    n = n < sizeof space ? n : sizeof space;
    if (n == 0) {
        return 0;
    }
    return (uint16_t)(slice_hash(slice_of(body_peek(&id, body_offset(id), n, space), n), 0) | 1);
}

/* Whether the provider runs @tool, and its usage may not say so. */
static bool outline_is_hosted(struct body tool, struct body name)
{
    if (!body_is_given(name)) {
        return body_is_given(
            dialog_member(tool, "urlContext url_context codeExecution code_execution"));
    }
    return (body_is(name, SLICE("web_fetch")) || body_is(name, SLICE("code_execution"))) &&
           !body_is_given(dialog_member(tool, "description function input_schema parameters"));
}

/* A deferred definition is not in the prompt until the model has searched for it. */
static void outline_put_tool(struct outline_reader *r, struct body space, struct body tool)
{
    const struct body name = dialog_name(&(struct dialog_part){.fields = tool});
    struct outline_piece p = {.kind = PART_DEFINITIONS, .tokens = weigh_text(tool)};

    if (r->of_text.kind == PART_DEFINITIONS &&
        body_type(body_get(tool, "defer_loading")) == BODY_TRUE) {
        p.flags = OUTLINE_DEFERRED;
        p.id = outline_id(name);
    } else if (outline_is_hosted(tool, name)) {
        p.flags = OUTLINE_UNSIZED;
    }
    outline_name(r, &p, space, name);
    outline_put(r, p);
}

/* The provider puts the deferred definition in place of a reference to it. */
static void outline_put_reference(struct outline_reader *r, struct body name)
{
    struct outline_piece p = {.kind = PART_DEFINITIONS, .id = outline_id(name)};

    outline_name(r, &p, (struct body){0}, name);
    outline_put(r, p);
}

static void outline_put_tools(struct outline_reader *r, struct body entry)
{
    const struct body list =
        dialog_member(entry, "tools functionDeclarations function_declarations");
    struct body space = {0};
    struct body_iter it;

    if (body_type(list) != BODY_ARRAY) {
        outline_put_tool(r, space, entry);
        return;
    }
    space = body_get(entry, "name");
    for (body_iter_init(&it, list); body_next(&it);) {
        outline_put_tool(r, space, it.value);
    }
}

static void outline_put_media(struct outline_reader *r, const struct dialog_part *part)
{
    static const char paths[] = "source.data image_url.url image_url image.source.bytes";
    struct outline_piece p = {.kind = PART_MEDIA, .tokens = OUTLINE_UNSIZED_LEAST};

    if (part->kind == DIALOG_IMAGE) {
        p.tokens = weigh_image(dialog_member(part->value, paths));
    } else {
        p.flags = OUTLINE_UNSIZED;
    }
    outline_put(r, p);
}

static void outline_put_call(struct outline_reader *r, const struct dialog_part *part)
{
    const struct body name = dialog_name(part);
    struct outline_piece p = {.kind = PART_HISTORY,
                              .flags = OUTLINE_CALL,
                              .id = outline_id(dialog_id(part)),
                              .tokens = OUTLINE_CALL_TOKENS + weigh_text(dialog_content(part))};

    outline_name(r, &p, body_get(part->fields, "namespace"),
                 body_is_given(name) ? name : body_get(part->value, "type"));
    outline_put(r, p);
}

/* It does not descend, so it serves for the content of a result too. */
static void outline_on_content(void *reader, const struct dialog_part *part)
{
    if (part->kind == DIALOG_IMAGE || part->kind == DIALOG_MEDIA) {
        outline_put_media(reader, part);
    } else if (part->kind == DIALOG_REASONING) {
        outline_put_text(reader, (uint32_t)(body_size(part->value) / OUTLINE_SEALED_BYTES));
    } else if (part->kind == DIALOG_OTHER &&
               body_is(body_get(part->value, "type"), SLICE("tool_reference"))) {
        outline_put_reference(reader, body_get(part->value, "tool_name"));
    } else if (part->kind != DIALOG_MARK) {
        const struct body text = part->kind == DIALOG_TEXT ? dialog_content(part) : part->value;
        outline_put_text(reader, OUTLINE_FRAME_TOKENS + weigh_text(text));
    }
}

static void outline_put_result(struct outline_reader *r, const struct dialog_part *part)
{
    struct body id;
    const struct body content = dialog_result(part, &id);
    const enum body_type type = body_type(content);
    const struct outline_piece outer = r->of_text;

    r->of_text = (struct outline_piece){.kind = PART_RESULTS, .id = outline_id(id)};
    /* Gemini's results are objects, and have a name. Their calls may lack the id. */
    if (r->of_text.id == 0 || type == BODY_OBJECT) {
        outline_name(r, &r->of_text, (struct body){0}, dialog_name(part));
    }
    if (r->of_text.id == 0) { /* This keeps two results of one tool apart. No call has it. */
        r->of_text.id = (uint16_t)(r->outline->pieces.n - r->first);
    }
    if (type == BODY_ARRAY) {
        outline_put_text(r, OUTLINE_CALL_TOKENS);
        dialog_each_part(content, outline_on_content, r);
    } else if (part->is_builtin && body_is_given(body_get(content, "tool_references"))) {
        dialog_each_part(body_get(content, "tool_references"), outline_on_content, r);
    } else if (type == BODY_OBJECT && dialog_part_of(content).kind == DIALOG_IMAGE) {
        outline_put_media(r, &(struct dialog_part){.kind = DIALOG_IMAGE, .value = content});
    } else {
        outline_put_text(r, OUTLINE_CALL_TOKENS +
                                weigh_text(type != BODY_ABSENT ? content : part->value));
    }
    r->of_text = outer;
}

/* Adds the tools that an item among the messages declares. */
static void outline_put_declared(struct outline_reader *r, struct body item)
{
    struct body_iter it;

    for (body_iter_init(&it, body_get(item, "tools")); body_next(&it);) {
        outline_put_tools(r, it.value);
    }
}

static void outline_on_part(void *reader, const struct dialog_part *part)
{
    if (part->kind == DIALOG_CALL) {
        outline_put_call(reader, part);
    } else if ((part->kind == DIALOG_OTHER || part->is_builtin) &&
               body_is_given(body_get(part->value, "tools"))) { /* Such as a tool search finds. */
        outline_put_declared(reader, part->value);
    } else if (part->kind == DIALOG_RESULT) {
        outline_put_result(reader, part);
    } else {
        outline_on_content(reader, part);
    }
}

/* No reply starts with a result, so the role of most large messages need not be read. */
static void outline_mark_reply(const struct outline_reader *r, enum dialect d)
{
    size_t n, i = r->first / sizeof(struct outline_piece);
    struct outline_piece *v = outline_pieces(r->outline, &n);

    if (i < n && v[i].kind == PART_HISTORY && body_type(r->block) == BODY_OBJECT &&
        dialog_role_of(d, r->block) == DIALOG_ASSISTANT) {
        for (; i < n; i++) {
            v[i].flags |= OUTLINE_REPLY;
        }
    }
}

void outline_add(struct outline *o, enum dialect d, struct body block, enum part_kind kind)
{
    struct outline_reader r = {o, block, o->pieces.n, {.kind = (uint8_t)kind}};

    if (kind == PART_DEFINITIONS) {
        outline_put_tools(&r, block);
    } else {
        dialog_each_part(block, outline_on_part, &r);
    }
    if (o->pieces.n == r.first) { /* Codex can declare its tools in a message without content. */
        r.of_text.kind = PART_DEFINITIONS;
        outline_put_declared(&r, block);
    }
    if (o->pieces.n == r.first) {
        outline_put_text(&r, 0);
    }
    outline_mark_reply(&r, d);
}
