#include "node/llm/bound/prefix.h"

#include "base/body/bulk.h"
#include "base/check.h"
#include "base/mem.h"
#include "node/llm/bound/members.h"
#include "node/llm/bound/prefix_memo.h"
#include "node/llm/dialect/dialog.h"

#define PREFIX_MESSAGE_TOKENS  64   /* A message's role and framing. */
#define PREFIX_PREAMBLE_TOKENS 1024 /* The instructions that come with tools or citations. */
#define PREFIX_BYTES_PER_TOKEN 64   /* No real prompt has more on average. */
#define PREFIX_TOKENS_MIN      8    /* One word, with the framing of its message. */
#define PREFIX_MEMO_BYTES_MIN  64   /* A shorter part is read as fast as it is looked up. */

struct prefix_reader {
    const struct prefix_request *q;
    struct prefixes *out;
    struct prefix_part_reader parts;
    struct body_edit edit;     /* It omits the parts that are read one by one, or remembered. */
    struct prefix_part *known; /* These three have an element for each omitted part. */
    struct buf keys, names;
    struct prompt all;
    int64_t skipped;       /* The bytes that were left out of all parts. */
    int64_t largest_tool;  /* In bytes. */
    struct sip_id id;      /* Of all parts so far. */
    bool edits_its_prompt; /* The provider may drop some of the prompt before it counts. */
};

/* --- parts of earlier turns --- */

/* Returns @name as a constant if agents repeat that member, and otherwise NULL. */
static const char *prefix_repeated(enum dialect d, struct slice name)
{
    const char *const names[] = {dialog_apis[d].messages.p, "tools", "system", "instructions"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (slice_eq(name, slice_str(names[i]))) {
            return names[i];
        }
    }
    return NULL;
}

/* Omits each repeated part, and looks it up. Returns the bytes of the unknown ones. */
static size_t prefix_recall(struct prefix_reader *r)
{
    const struct prefix_request *q = r->q;
    const uint64_t rules[2] = {q->target.v[0] + q->dialect, q->target.v[1] + q->images};
    struct body_parts parts;
    struct body_iter it;
    size_t n, unknown = 0;

    for (body_iter_init(&it, q->body); body_next(&it);) {
        const char *name = prefix_repeated(q->dialect, it.key), *digest;
        struct sip_id salt;
        if (name == NULL) {
            continue;
        }
        salt = crypto_sip_id(q->key, rules, it.key);
        body_parts_init(&parts, it.value);
        digest = body_parts_digests(&parts);
        for (size_t i = 0; i < parts.n; i++, digest += BODY_DIGEST_BYTES) {
            if (body_part_size(&parts, i) >= PREFIX_MEMO_BYTES_MIN) {
                const struct sip_id key =
                    crypto_sip_id(q->key, salt.v, slice_of(digest, BODY_DIGEST_BYTES));
                body_edit_omit_parts(&r->edit, &parts, i, i + 1);
                buf_add(&r->keys, &key, sizeof key);
                buf_add(&r->names, &name, sizeof name);
            }
        }
    }
    n = body_edit_count(&r->edit);
    r->known = mem_zalloc((n + 1) * sizeof *r->known);
    prefix_memo_get(q->memo, (const void *)r->keys.p, r->known, n);
    for (size_t i = 0; i < n; i++) {
        unknown += r->known[i].bytes == 0 ? body_size(body_edit_omitted(&r->edit, i)) : 0;
    }
    return unknown;
}

/* Reads and remembers an omitted part. Returns false if it is invalid. */
static bool prefix_learn(struct prefix_reader *r, size_t no)
{
    const struct sip_id *keys = (const void *)r->keys.p;
    const char *const *names = (const void *)r->names.p;
    yyjson_doc *doc = NULL;
    struct buf text;
    bool valid;

    buf_init(&text, SIZE_MAX / 2);
    body_add_json(body_edit_omitted(&r->edit, no), &text);
    valid = json_parse_raw_numbers(buf_slice(&text), &doc, NULL) == 0;
    buf_deinit(&text);
    if (valid) {
        r->known[no] = prefix_part_of(&r->parts, slice_str(names[no]), yyjson_doc_get_root(doc));
        prefix_memo_put(r->q->memo, keys[no], &r->known[no]);
    }
    yyjson_doc_free(doc);
    return valid;
}

/* Reads the unknown parts, and returns all the rest. Returns NULL if anything is invalid. */
static yyjson_doc *prefix_parse(struct prefix_reader *r)
{
    yyjson_doc *doc = NULL;

    for (size_t i = 0; r->known != NULL && i < body_edit_count(&r->edit); i++) {
        if (r->known[i].bytes == 0 && !prefix_learn(r, i)) {
            return NULL;
        }
    }
    (void)json_parse_raw_numbers(body_edit_write(&r->edit), &doc, NULL);
    return doc;
}

/* --- adding up the parts --- */

/* Returns the part that @v is or stands for, after adding it to the request's sums. */
static struct prefix_part prefix_count(struct prefix_reader *r, struct slice name, yyjson_val *v)
{
    struct slice raw = slice_of(yyjson_get_raw(v), yyjson_get_len(v)), before;
    const size_t no = r->known != NULL && raw.p != NULL ? body_edit_next(&r->edit, &raw, &before)
                                                        : BODY_NO_PLACEHOLDER;
    const struct prefix_part p =
        no != BODY_NO_PLACEHOLDER ? r->known[no] : prefix_part_of(&r->parts, name, v);

    r->skipped += p.skipped_bytes;
    r->out->signature_bytes += p.signature_bytes;
    r->all.tokens += p.media_tokens;
    r->all.bytes += p.media_bytes;
    r->all.cites = r->all.cites || p.cites;
    r->all.unbounded = r->all.unbounded || p.unbounded;
    r->all.remote = r->all.remote || p.remote;
    r->out->has_pdfs = r->out->has_pdfs || p.has_pdfs;
    return p;
}

static void prefix_chain(struct prefix_reader *r, struct slice bytes)
{
    r->id = crypto_sip_id(r->q->key, r->id.v, bytes);
}

static void prefix_chain_part(struct prefix_reader *r, struct prefix_part p)
{
    prefix_chain(r, slice_of((const char *)p.id.v, sizeof p.id.v));
}

/* Clearing old reasoning is the only edit that is sure to clear as much from a longer prompt. */
static bool prefix_edits(struct slice name, yyjson_val *v)
{
    yyjson_val *edit;
    size_t i, n;

    if (!slice_eq(name, SLICE("context_management"))) {
        return slice_eq(name, SLICE("truncation")) && !yyjson_equals_str(v, "disabled");
    }
    yyjson_arr_foreach(yyjson_obj_get(v, "edits"), i, n, edit)
    {
        if (!slice_starts(json_slice(yyjson_obj_get(edit, "type")), SLICE("clear_thinking"))) {
            return true;
        }
    }
    return !yyjson_is_obj(v);
}

static void prefix_read_list(struct prefix_reader *r, struct slice name, yyjson_val *list)
{
    const bool has_tools = slice_eq(name, SLICE("tools"));
    yyjson_val *item;
    size_t i, n;

    prefix_chain(r, SLICE("["));
    yyjson_arr_foreach(list, i, n, item)
    {
        const struct prefix_part p = prefix_count(r, name, item);
        if (p.is_volatile && !has_tools) {
            r->skipped += p.bytes + 1;
        } else {
            prefix_chain_part(r, p);
        }
        if (has_tools && p.bytes > r->largest_tool) {
            r->largest_tool = p.bytes;
        }
    }
    prefix_chain(r, SLICE("]"));
}

/* Reads all members of @root but @turns. */
static void prefix_read_head(struct prefix_reader *r, yyjson_val *root, yyjson_val *turns)
{
    yyjson_val *key, *val;
    size_t i, n;

    yyjson_obj_foreach(root, i, n, key, val)
    {
        struct slice name = json_slice(key);
        if (val == turns || yyjson_is_null(val) || members_is_setting(name)) {
            continue;
        }
        r->all.remote = r->all.remote || members_is_remote(name);
        r->edits_its_prompt = r->edits_its_prompt || prefix_edits(name, val);
        prefix_chain(r, SLICE(","));
        prefix_chain(r, name);
        if (yyjson_is_arr(val)) {
            prefix_read_list(r, name, val);
        } else {
            prefix_chain_part(r, prefix_count(r, name, val));
        }
    }
    prefix_chain(r, SLICE("}"));
}

/* Returns a bound on the message's tokens, or -1. */
static int64_t prefix_read_message(struct prefix_reader *r, yyjson_val *message)
{
    const struct prefix_part p = prefix_count(r, dialog_apis[r->q->dialect].messages, message);
    const struct prompt media = {.tokens = p.media_tokens,
                                 .bytes = p.media_bytes,
                                 .cites = p.cites,
                                 .unbounded = p.unbounded};
    int64_t bytes = (int64_t)p.bytes + PREFIX_MESSAGE_TOKENS + p.references * r->largest_tool;

    prefix_chain_part(r, p);
    r->out->has_replies = r->out->has_replies || p.is_reply;
    if (p.cites || p.references > 0 || p.has_tools) {
        bytes += PREFIX_PREAMBLE_TOKENS;
    }
    return p.is_stored ? -1 : prompt_bound(&media, bytes);
}

/* --- the request --- */

static int64_t prefix_sum(int64_t a, int64_t b)
{
    return a < 0 || b < 0 ? -1 : a + b;
}

/* Leaves in rest[k] the bound of the messages between the prefixes k and k + 1. */
static void prefix_read_messages(struct prefix_reader *r, yyjson_val *turns)
{
    struct prefixes *out = r->out;
    yyjson_val *message;
    size_t i, n;

    out->ids[out->n++] = r->id;
    yyjson_arr_foreach(turns, i, n, message)
    {
        out->rest[out->n - 1] = prefix_sum(out->rest[out->n - 1], prefix_read_message(r, message));
        if (n - i < PREFIXES_MAX) {
            out->ids[out->n++] = r->id;
        }
    }
}

static void prefix_read_request(struct prefix_reader *r, yyjson_val *root)
{
    const struct prefix_request *q = r->q;
    yyjson_val *turns = yyjson_obj_get(root, dialog_apis[q->dialect].messages.p);
    struct prefixes *out = r->out;

    turns = yyjson_is_arr(turns) ? turns : NULL;
    prefix_read_head(r, root, turns);
    prefix_read_messages(r, turns);
    out->rest[out->n - 1] = r->skipped + PREFIX_MARGIN_TOKENS;
    for (size_t k = out->n - 1; k > 0; k--) {
        out->rest[k - 1] = prefix_sum(out->rest[k - 1], out->rest[k]);
    }
    out->whole = q->facts->state ? -1 : prompt_bound(&r->all, chat_prompt_bound(q->facts));
    out->text_bytes = (int64_t)(body_size(q->body) - r->all.bytes);
    out->remote = r->all.remote || q->facts->thread;
    out->n = out->remote || r->edits_its_prompt ? 0 : out->n;
}

bool prefixes_parse(const struct prefix_request *q, size_t bytes_max, struct prefixes *ret)
{
    struct prefix_reader r = {.q = q, .out = ret, .id = q->target};
    yyjson_doc *doc;
    size_t bytes;

    *ret = (struct prefixes){.whole = -1, .remote = true, .has_stored = q->facts->state};
    prefix_part_reader_init(&r.parts, q);
    body_edit_init(&r.edit, q->body);
    buf_init(&r.keys, SIZE_MAX / 2);
    buf_init(&r.names, SIZE_MAX / 2);
    bytes = q->memo != NULL && body_is_hashed(q->body) && q->pdfs == NULL ? prefix_recall(&r) : 0;
    bytes += body_edit_size(&r.edit);
    doc = bytes <= bytes_max ? prefix_parse(&r) : NULL;
    if (doc != NULL) {
        ret->is_valid = true;
        prefix_read_request(&r, yyjson_doc_get_root(doc));
    }
    yyjson_doc_free(doc);
    body_edit_deinit(&r.edit);
    prefix_part_reader_deinit(&r.parts);
    mem_free(r.known);
    buf_deinit(&r.keys);
    buf_deinit(&r.names);
    return bytes <= bytes_max;
}

int64_t prefixes_bound(const struct prefixes *p, const int64_t *tokens)
{
    int64_t least = -1;

    for (size_t i = 0; i < p->n; i++) {
        int64_t bound = prefix_sum(tokens[i], p->rest[i]);
        least = bound >= 0 && (least < 0 || bound < least) ? bound : least;
    }
    return least;
}

/* A later message can make a provider drop parts of earlier replies: reasoning, in whatever form
 * the vendor keeps it, or all that a compaction replaces. Without that message they count again. */
bool prefixes_is_covered(const struct prefixes *p, size_t i)
{
    return i + 1 == p->n || (!p->has_stored && (i == 0 || !p->has_replies));
}

bool prefixes_is_plausible(const struct prefixes *p, int64_t tokens)
{
    return tokens >= PREFIX_TOKENS_MIN && tokens >= p->text_bytes / PREFIX_BYTES_PER_TOKEN;
}
