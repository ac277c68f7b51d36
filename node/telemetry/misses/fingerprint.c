#include "node/telemetry/misses/fingerprint.h"

#include <assert.h>
#include <endian.h>
#include <string.h>

#include "base/body/data.h"
#include "base/buf_fixed.h"
#include "base/check.h"
#include "base/mem.h"
#include "node/llm/dialect/dialog.h"

#define USUAL_BLOCKS  200
#define USUAL_MEMBERS 100
#define EDGE_BYTES    48
/* Marks lie no deeper than this. The rest is hashed as it is spelled, in one pass. */
#define DEPTH_MAX 5

/* A block's last piece in the outline has its id, and these flags. */
#define PIECE_LAST    OUTLINE_FREE
#define PIECE_MARKED  (OUTLINE_FREE << 1)
#define PIECE_SKIPPED (OUTLINE_FREE << 2) /* The block is no part of the prompt. */

static_assert(sizeof(struct outline_piece) == BODY_MEMO_VALUE_BYTES, "the memo holds pieces");

enum fingerprint_section { SECTION_TOOLS, SECTION_SYSTEM, SECTION_MESSAGES };

struct fingerprint {
    const struct fingerprint_request *q;
    bool has_parts;
    struct bulk_hash *hash;
    struct buf scratch;
    bool saw_mark;
    struct outline outline;
    struct buf out; /* The turn. Its head is written last. */
    size_t n[SECTION_MESSAGES + 1], n_marked;
    struct body longest_system;
    size_t longest_system_bytes;
    size_t parsed_bytes, parsed_bytes_max;
};

/* Counts @v as parsed. Returns false, and ends the fingerprint, if that is too much. */
static bool fingerprint_may_parse(struct fingerprint *f, struct body v)
{
    if (f->parsed_bytes_max < SIZE_MAX) {
        f->parsed_bytes += body_size(v);
        f->out.full = f->out.full || f->parsed_bytes > f->parsed_bytes_max;
    }
    return !f->out.full;
}

/* --- one value --- */

/* Returns the hash of the scratch buffer, and empties it. */
static uint64_t fingerprint_end(struct fingerprint *f)
{
    uint64_t digest[BULK_HASH_BYTES / sizeof(uint64_t)];

    crypto_bulk_hash_add(f->hash, buf_slice(&f->scratch));
    crypto_bulk_hash_end(f->hash, (uint8_t *)digest);
    buf_clear(&f->scratch);
    return le64toh(digest[0]);
}

/* A text needs a block of its own to carry a mark, and is a plain string again when the mark has
 * moved on. Returns that text, or @content. */
static struct body fingerprint_plain(struct fingerprint *f, struct body content)
{
    struct body block, text = content;
    struct body_iter it;

    body_iter_init(&it, content);
    if (body_type(content) != BODY_ARRAY || !body_next(&it)) {
        return content;
    }
    block = it.value;
    if (!body_is(body_member(block, SLICE("type")), SLICE("text")) ||
        (body_next(&it) && body_is_given(it.value))) {
        return content;
    }
    for (body_iter_init(&it, block); body_next(&it);) {
        if (slice_eq(it.key, SLICE("text"))) {
            text = it.value;
        } else if (slice_eq(it.key, SLICE("cache_control"))) {
            f->saw_mark = f->saw_mark || body_is_given(it.value);
        }
    }
    return text;
}

/* Bedrock's mark is a block of its own, whose only member is this. */
static bool fingerprint_is_cache_point(const struct fingerprint *f, struct body v)
{
    struct body_iter it;

    if (f->q->dialect != DIALECT_BEDROCK) {
        return false;
    }
    body_iter_init(&it, v);
    return body_type(v) == BODY_OBJECT && body_next(&it) &&
           dialog_kind_of_key(it.key) == DIALOG_MARK;
}

static bool fingerprint_is_mark(const struct fingerprint *f, const struct body_iter *it)
{
    return slice_eq(it->key, SLICE("cache_control")) ||
           slice_eq(it->key, SLICE("prompt_cache_breakpoint")) ||
           (it->key.n == 0 && fingerprint_is_cache_point(f, it->value));
}

/* Appends @v without marks to the scratch buffer. The separators are bytes that UTF-8 does not use.
 * Strings keep their escapes: a client does not change those, and decoding is slow. */
static void fingerprint_add(struct fingerprint *f, struct body v, unsigned depth)
{
    struct body_iter it;

    if (body_type(v) < BODY_OBJECT || depth == DEPTH_MAX) {
        body_add_json(v, &f->scratch);
    } else {
        buf_add_u8(&f->scratch, 0xfe);
        for (body_iter_init(&it, v); body_next(&it);) {
            if (fingerprint_is_mark(f, &it)) {
                f->saw_mark = f->saw_mark || body_is_given(it.value);
                continue;
            }
            buf_add_slice(&f->scratch, it.key);
            if (body_type(it.value) == BODY_OBJECT &&
                body_data_of(it.key, false) != BODY_DATA_NONE) {
                fingerprint_add(f, it.value, DEPTH_MAX); /* Users' data has no marks. */
                continue;
            }
            fingerprint_add(
                f, slice_eq(it.key, SLICE("content")) ? fingerprint_plain(f, it.value) : it.value,
                depth + 1);
        }
    }
    buf_add_u8(&f->scratch, 0xff);
}

/* --- blocks --- */

/* Adds @block to the outline, and returns its last piece. */
static struct outline_piece fingerprint_summarize(struct fingerprint *f, struct body block,
                                                  enum fingerprint_section section)
{
    static const enum part_kind kinds[] = {PART_DEFINITIONS, PART_SYSTEM, PART_HISTORY};
    struct outline_piece none = {.flags = PIECE_LAST | PIECE_SKIPPED}, *last;
    struct body text = {0};
    size_t n;

    if (!fingerprint_may_parse(f, block)) {
        return none;
    }
    if (fingerprint_is_cache_point(f, block)) {
        none.flags |= PIECE_MARKED;
        return none;
    }
    if (section == SECTION_SYSTEM) {
        text = body_type(block) == BODY_STRING ? block : body_get(block, "text");
    }
    if (body_type(block) == BODY_OBJECT &&
        body_starts(text, SLICE("x-anthropic-billing-header:"))) {
        return none;
    }
    if (!f->outline.pieces.full) {
        outline_add(&f->outline, f->q->dialect, block, kinds[section]);
    }
    last = outline_pieces(&f->outline, &n);
    last += n - 1; /* In a full outline it is another block's, but that outline is not used. */
    if (!f->q->only_outline) {
        f->saw_mark = body_is_given(text) && body_is_given(body_get(block, "cache_control"));
        fingerprint_add(f, body_is_given(text) ? text : block, 0);
        last->block = (uint32_t)fingerprint_end(f);
    }
    last->flags =
        (last->flags & (OUTLINE_FREE - 1)) | PIECE_LAST | (f->saw_mark ? PIECE_MARKED : 0);
    return *last;
}

static inline void fingerprint_append(struct fingerprint *f, const struct outline_piece *last,
                                      size_t bytes, enum fingerprint_section section)
{
    if ((last->flags & PIECE_SKIPPED) == 0) {
        const struct turn_block b = {(uint32_t)turn_mix(f->q->team, last->block), (uint32_t)bytes};
        buf_add_fixed(&f->out, &b, sizeof b);
        f->n[section]++;
    }
    if ((last->flags & PIECE_MARKED) != 0) {
        f->n_marked = f->n[SECTION_TOOLS] + f->n[SECTION_SYSTEM] + f->n[SECTION_MESSAGES];
    }
}

/* Returns the section of @block, which lies in the member for @section. System messages count as
 * the system prompt until another message comes. */
static enum fingerprint_section fingerprint_place(struct fingerprint *f, struct body block,
                                                  enum fingerprint_section section)
{
    if (section == SECTION_MESSAGES && f->n[section] == 0 &&
        dialog_role_of(f->q->dialect, block) == DIALOG_SYSTEM) {
        section = SECTION_SYSTEM;
    }
    if (section == SECTION_SYSTEM && body_size(block) > f->longest_system_bytes) {
        f->longest_system = block;
        f->longest_system_bytes = body_size(block);
    }
    return section;
}

static void fingerprint_add_block(struct fingerprint *f, struct body block,
                                  enum fingerprint_section section)
{
    const enum fingerprint_section own = fingerprint_place(f, block, section);
    const struct outline_piece last = fingerprint_summarize(f, block, own);

    fingerprint_append(f, &last, body_size(block), own);
}

/* Adds the elements of a list, or any other value as one block. */
static void fingerprint_add_blocks(struct fingerprint *f, struct body v,
                                   enum fingerprint_section section)
{
    struct body_iter it;

    if (body_type(v) == BODY_ARRAY) {
        /* These are not remembered, so a part of them would be parsed in vain. */
        if (f->parsed_bytes_max < SIZE_MAX &&
            f->parsed_bytes + body_size(v) > f->parsed_bytes_max) {
            f->out.full = true;
        }
        for (body_iter_init(&it, v); !f->out.full && body_next(&it);) {
            fingerprint_add_block(f, it.value, section);
        }
    } else if (body_is_given(v)) {
        fingerprint_add_block(f, v, section);
    }
}

/* The index leaves out tiny elements. One at the end needs at least ",0]". */
static bool fingerprint_has_all_parts(struct body member, struct body_parts *parts)
{
    const size_t last = parts->n - 1;

    return parts->n > 0 && body_part_no(parts, last) == last &&
           body_offset(member) + body_size(member) <
               body_offset(body_part(parts, last)) + body_part_size(parts, last) + strlen(",0]");
}

/* Adds the part @i to the outline from the memo. Returns its last piece, or NULL if any is gone. */
static inline const struct outline_piece *fingerprint_recall(struct fingerprint *f,
                                                             struct body_parts *parts, size_t i,
                                                             uint64_t key)
{
    struct buf *all = &f->outline.pieces;

    for (size_t end = all->n + sizeof(struct outline_piece);; end += sizeof(struct outline_piece)) {
        struct outline_piece *p;

        if (end > all->alloc && buf_reserve(all, end - all->n) == NULL) {
            return NULL;
        }
        p = (void *)(all->p + end - sizeof *p);
        if (!body_memo_get(f->q->memo, key++, p)) {
            return NULL;
        }
        if (p->name != 0 && outline_find(&f->outline, p->name) == NULL) {
            outline_add_name(&f->outline, p, body_part(parts, i));
        }
        if ((p->flags & PIECE_LAST) != 0) {
            all->n = end;
            return p;
        }
    }
}

/* Adds a part that the memo lacks, and remembers its pieces. */
static void fingerprint_learn(struct fingerprint *f, struct body part, uint64_t key,
                              enum fingerprint_section section)
{
    const struct buf *all = &f->outline.pieces;
    const size_t first = all->n;
    const struct outline_piece last = fingerprint_summarize(f, part, section);

    for (size_t at = first; at < all->n && !all->full; at += sizeof last) {
        body_memo_put(f->q->memo, key++, all->p + at);
    }
    fingerprint_append(f, &last, body_size(part), section);
}

/* Adds the blocks of a top-level member, whose elements may be in the memo. */
static void fingerprint_add_member(struct fingerprint *f, struct body member,
                                   enum fingerprint_section section)
{
    const uint64_t scope = turn_mix(f->q->team, 2u * f->q->dialect + f->q->only_outline);
    struct body_parts parts = {.n = 0};
    uint64_t *keys;

    if (f->has_parts && body_is_given(member)) {
        body_parts_init(&parts, member);
    }
    if (!fingerprint_has_all_parts(member, &parts)) {
        fingerprint_add_blocks(f, member, section);
        return;
    }
    /* An outline only samples long texts, so it need not read them to recognize them. */
    keys = body_memo_keys(f->q->memo, &parts,
                          (struct body_memo_scope){.hash = scope, .skims = f->q->only_outline});
    for (size_t i = 0; i < parts.n && !f->out.full; i++) {
        const enum fingerprint_section own =
            section != SECTION_TOOLS && f->n[SECTION_MESSAGES] == 0
                ? fingerprint_place(f, body_part(&parts, i), section)
                : section;
        const uint64_t key = keys[i] ^ (uint64_t)own << 32;
        const struct outline_piece *last = fingerprint_recall(f, &parts, i, key);
        if (last != NULL) {
            fingerprint_append(f, last, body_part_size(&parts, i), own);
        } else {
            fingerprint_learn(f, body_part(&parts, i), key, own);
        }
    }
    mem_free(keys);
}

/* --- the request --- */

static void fingerprint_edges(struct fingerprint *f, struct turn *t)
{
    const struct body text = dialog_first_text(f->longest_system);
    char end[EDGE_BYTES];
    size_t n;

    if (f->longest_system_bytes == 0) {
        return;
    }
    body_add_json(body_is_given(text) ? text : f->longest_system, &f->scratch);
    n = f->scratch.n / 2 < EDGE_BYTES ? f->scratch.n / 2 : EDGE_BYTES;
    memcpy(end, f->scratch.p + f->scratch.n - n, n);
    f->scratch.n = n;
    t->system_start = turn_mix(f->q->team, fingerprint_end(f));
    buf_add(&f->scratch, end, n);
    t->system_end = turn_mix(f->q->team, fingerprint_end(f));
}

/* The top-level members that a fingerprint reads. */
struct fingerprint_members {
    struct body tools, system, messages;
    struct body tool_config; /* Bedrock's. */
    uint64_t parameters;
    bool marks_all;
};

static void fingerprint_find(struct fingerprint *f, struct body body, struct fingerprint_members *m)
{
    static const struct slice parameters[] = {
        SLICE_INIT("tool_choice"),      SLICE_INIT("thinking"),
        SLICE_INIT("reasoning"),        SLICE_INIT("reasoning_effort"),
        SLICE_INIT("response_format"),  SLICE_INIT("text"),
        SLICE_INIT("output_config"),    SLICE_INIT("speed"),
        SLICE_INIT("prompt_cache_key"), SLICE_INIT("additionalModelRequestFields")};
    const struct dialog_api *api = &dialog_apis[f->q->dialect];
    struct body_iter it;

    for (body_iter_init(&it, body); body_next(&it);) {
        /* Without an index, or beyond it, finding the members reads the whole body. */
        if (it.no == (f->has_parts ? USUAL_MEMBERS : 0) && !fingerprint_may_parse(f, body)) {
            return;
        }
        if (slice_eq(it.key, api->messages)) {
            m->messages = it.value;
        } else if (slice_eq(it.key, SLICE("tools"))) {
            m->tools = it.value;
        } else if (it.key.n > 0 &&
                   (slice_eq(it.key, api->system) || slice_eq(it.key, api->system_alias))) {
            m->system = it.value;
        } else if (slice_eq(it.key, SLICE("toolConfig"))) {
            m->tool_config = it.value;
        } else if (slice_eq(it.key, SLICE("cache_control"))) {
            m->marks_all = body_is_given(it.value);
        } else if (slice_is_among(it.key, parameters, ARRAY_LEN(parameters)) &&
                   body_is_given(it.value) && !f->q->only_outline &&
                   fingerprint_may_parse(f, it.value)) {
            buf_add_slice(&f->scratch, it.key);
            fingerprint_add(f, it.value, 0);
            m->parameters += turn_mix(f->q->team, fingerprint_end(f));
        }
    }
}

bool fingerprint_try(const struct fingerprint_request *q, struct body body, size_t new_bytes_max,
                     struct turn **ret_turn, struct outline *ret)
{
    struct fingerprint f = {
        .q = q, .has_parts = body_is_bulky(body), .parsed_bytes_max = new_bytes_max};
    struct fingerprint_members m = {.parameters = 0};
    struct turn head = {.n_marked = 0}, *t = NULL;

    f.hash = q->only_outline ? NULL : body_hash_new(q->key);
    outline_init(&f.outline);
    buf_init(&f.scratch, SIZE_MAX / 2);
    buf_init(&f.out, sizeof head + TURN_BLOCKS_MAX * sizeof *head.blocks);
    (void)buf_reserve(&f.out, sizeof head + USUAL_BLOCKS * sizeof *head.blocks);
    buf_add(&f.out, &head, sizeof head);
    fingerprint_find(&f, body, &m);
    fingerprint_add_member(&f, m.tools, SECTION_TOOLS);
    fingerprint_add_blocks(&f, body_get(m.tool_config, "tools"), SECTION_TOOLS);
    if (q->dialect == DIALECT_GEMINI) { /* Its system prompt is a message. */
        fingerprint_add_blocks(&f, body_get(m.system, "parts"), SECTION_SYSTEM);
    } else {
        fingerprint_add_member(&f, m.system, SECTION_SYSTEM);
    }
    fingerprint_add_member(&f, m.messages, SECTION_MESSAGES);
    if (!f.out.full && f.n[SECTION_MESSAGES] > 0 && !q->only_outline) {
        t = mem_dup(f.out.p, f.out.n);
        t->n_tools = f.n[SECTION_TOOLS];
        t->n_system = f.n[SECTION_SYSTEM];
        t->n_messages = f.n[SECTION_MESSAGES];
        t->n_marked = m.marks_all ? turn_n_blocks(t) : f.n_marked;
        t->parameters = m.parameters;
        fingerprint_edges(&f, t);
    }
    f.outline.pieces.full = f.outline.pieces.full || f.out.full;
    buf_deinit(&f.out);
    buf_deinit(&f.scratch);
    crypto_bulk_hash_free(f.hash);
    if (f.parsed_bytes > new_bytes_max) {
        outline_deinit(&f.outline);
        return false;
    }
    *ret_turn = t;
    *ret = f.outline;
    return true;
}

struct turn *fingerprint_make(const struct fingerprint_request *q, struct body body,
                              struct outline *ret)
{
    struct turn *t = NULL;

    (void)fingerprint_try(q, body, SIZE_MAX, &t, ret);
    return t;
}
