/* A row and its encoding. A row describes a request that the gateway served, a span that an
 * application reported, or part of a dataset. It is encoded as tagged fields, and readers skip tags
 * that they do not know. Does no I/O. */
#ifndef NODE_TELEMETRY_STORE_ROW_H_
#define NODE_TELEMETRY_STORE_ROW_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/json.h"
#include "base/levels.h"
#include "base/slice.h"

#define ROW_TEXT_BYTES_MAX (64u << 10) /* Longer text fields are truncated. */
#define ROW_BYTES_MAX      (512u << 10)
/* The limits of a row with ROW_LONG: for input, output, meta, events and links; for the bytes of a
 * ROW_MEDIA; and for the whole row. */
#define ROW_LONG_TEXT_BYTES_MAX (4u << 20)
#define ROW_MEDIA_BYTES_MAX     (12u << 20)
#define ROW_LONG_BYTES_MAX      (13u << 20)

/* X(id, name in the API). The order is part of the disk format. */
#define ROW_KINDS(X)                \
    X(REQUEST, "request")           \
    X(SPAN, "span")                 \
    X(GENERATION, "generation")     \
    X(EMBEDDING, "embedding")       \
    X(TOOL, "tool")                 \
    X(AGENT, "agent")               \
    X(RETRIEVER, "retriever")       \
    X(GUARDRAIL, "guardrail")       \
    X(EVENT, "event")               \
    X(EVALUATOR, "evaluator")       \
    X(TRACE, "trace")               \
    X(SCORE, "score")               \
    X(ITEM, "item")                 \
    X(EXPERIMENT, "experiment")     \
    X(RUN, "run")                   \
    X(VERDICT, "verdict")           \
    X(SCORE_CONFIG, "score_config") \
    X(QUEUE, "queue")               \
    X(QUEUE_ITEM, "queue_item")     \
    X(ASSIGNMENT, "assignment")     \
    X(COMMENT, "comment")           \
    X(DOCUMENT, "document")         \
    X(MEDIA, "media")               \
    X(ATTEMPT, "attempt")
enum row_kind {
#define X(id, name) ROW_##id,
    ROW_KINDS(X)
#undef X
        ROW_KIND_N_
};
/* These rows belong to their `parent`, and only a query for their kind finds them. */
#define ROW_IS_AUXILIARY(kind) ((kind) == ROW_MEDIA || (kind) == ROW_ATTEMPT)
/* Dataset rows never expire. */
#define ROW_IS_PERMANENT(kind) ((kind) >= ROW_ITEM && (kind) < ROW_MEDIA)
/* The kinds from ROW_SCORE_CONFIG up to ROW_MEDIA that belong to no dataset are stored like the
 * rows of a dataset named ROW_ANNOTATIONS, a name that no resource can have. A document is any
 * other object of an SDK's API, with its type in `model_asked`. */
#define ROW_ANNOTATIONS "#annotations"
/* From feature level 8 on, this is added to the kind of a row that was derived from the others of
 * its trace. Only queries read such rows. */
#define ROW_JOINED          64u
#define ROW_IS_JOINED(kind) ((kind) >= ROW_JOINED)
const char *row_kind_text(uint64_t kind);
bool row_kind_parse(struct slice name, enum row_kind *ret);

#define ROW_STREAM      1u
#define ROW_CLIENT_LEFT 2u
#define ROW_CUT         4u /* A text was longer than its limit. */
#define ROW_LONG        8u /* The higher limits apply. */
/* Only inside a store: the field holds references, which store_whole() resolves. */
#define ROW_INPUT_SHARED  16u
#define ROW_OUTPUT_SHARED 32u
#define ROW_OK            64u  /* The span's status is OK, not merely unset. */
#define ROW_DEBUG         128u /* These four are Langfuse's: a level, a type and two marks. */
#define ROW_CHAIN         256u
#define ROW_PUBLIC        512u
#define ROW_APP_ROOT      1024u
#define ROW_EMBEDS        2048u  /* The request asked for embeddings. */
#define ROW_EVENTS_SHARED 4096u  /* As ROW_INPUT_SHARED, for `events` and the content in `meta`. */
#define ROW_CACHE_HIT     8192u  /* The response cache served the request. */
#define ROW_UNPRICED      16384u /* The request used a model without a known price. */
/* The row stands for one call to a provider. Every ROW_ATTEMPT does, and so does a request whose
 * only attempt went well. */
#define ROW_CALLED 32768u
#define ROW_FAILED 65536u /* That call failed through no fault of the client or the gateway. */
/* Only the request's body or an application's header names its `user`, often by a hash, so in a
 * trace, a span's user takes precedence. */
#define ROW_USER_OF_BODY  131072u
#define ROW_USER_COUNTED  524288u    /* Budgets and usage have counted that user. */
#define ROW_USER_IS_OWNER (1u << 20) /* That user owns the key, and no end user was named. */
#define ROW_OWN_LIST      262144u    /* It lists only the caller's objects; see foreign_lists.h. */
#define ROW_UNCHARGED     (1u << 27) /* Of a trace: row_is_uncharged() holds for a call in it. */
#define ROW_UNRECORDED    (1u << 28) /* The span had content, which its team does not record. */
#define ROW_SHARED        (ROW_INPUT_SHARED | ROW_OUTPUT_SHARED | ROW_EVENTS_SHARED)
/* A span has joined a request that may be somebody else's. With the next two, only that request
 * names the row's user or session. */
#define ROW_GUESSED         (1u << 24)
#define ROW_GUESSED_USER    (1u << 25)
#define ROW_GUESSED_SESSION (1u << 26)
/* The bits of `flags` from this one on may hold an offset in `meta`. The members from there on are
 * messages. They expire with the content, and if they are long, are stored and returned with it. */
#define ROW_META_CONTENT_SHIFT 32

__extension__ typedef unsigned __int128 row_tags; /* A bit for each tag of row.def. */
#define ROW_TAG_BIT(tag) ((row_tags)1 << (tag))
#define ROW_TAGS_ALL     (~(row_tags)0)

struct row { /* Unknown fields are "" or 0. */
#define ROW_TYPE_TEXT        struct slice
#define ROW_TYPE_NUM         uint64_t
#define X(tag, type, member) ROW_TYPE_##type member;
#include "node/telemetry/store/row.def"
#undef X
};

/* The explanation of a prompt cache miss lies in fields that otherwise only annotations have, where
 * older nodes keep it too. */
#define ROW_MISS_CAUSE   config
#define ROW_MISS_DETAIL  identifier
#define ROW_MISS_EARLIER queue /* The request whose cache was missed. */
#define ROW_MISS_PUSD    position
static inline bool row_has_miss(const struct row *r)
{
    return r->kind < ROW_TRACE && r->ROW_MISS_CAUSE.n > 0;
}

/* The order is part of the disk format. */
enum row_cache_setting {
    ROW_SETTING_NONE,
    ROW_SETTING_CLIENT_HOUR, /* The client's own marks last an hour. */
    ROW_SETTING_ROUTE_HOUR,  /* The same on those that the gateway adds. */
    ROW_SETTING_MARKS
};

/* A run's `cost_pusd` is the amount charged. This is subtracted, modulo 2^64, for our cost. */
#define ROW_RUN_MARKUP discount_pusd

/* A short hash takes a quarter of the space of the id, which does not compress. */
static inline uint64_t row_response_key(struct slice id)
{
    return id.n > 0 ? slice_hash(id, 0) >> 22 | 1 : 0;
}

/* What a call cost: as charged or reported, or else by the price catalogue. */
static inline uint64_t row_cost(const struct row *r)
{
    return r->cost_pusd > 0 ? r->cost_pusd : r->estimated_pusd;
}

static inline uint64_t row_list_cost(const struct row *r)
{
    return row_cost(r) + r->discount_pusd;
}

static inline uint64_t row_charged(const struct row *r)
{
    return row_cost(r) + r->markup_pusd;
}

static inline uint64_t row_cache_savings(const struct row *r)
{
    return r->saved_pusd - r->saved_markup_pusd;
}

static inline uint64_t row_paid_twice(const struct row *r)
{
    return r->twice_pusd - r->twice_markup_pusd;
}

static inline uint64_t row_cache_loss(const struct row *r)
{
    return r->ROW_MISS_PUSD - r->miss_markup_pusd;
}

/* Whether the amount charged is unknown too. A rate card may have the price that a model lacks. */
static inline bool row_is_uncharged(const struct row *r)
{
    return (r->flags & ROW_UNCHARGED) != 0 ||
           ((r->flags & ROW_UNPRICED) != 0 && (int64_t)r->markup_pusd <= 0);
}

/* Leaves only the prices charged, for a reader who must not see our cost. */
static inline void row_as_charged(struct row *r)
{
    if (!row_is_uncharged(r)) {
        r->flags &= ~(uint64_t)ROW_UNPRICED;
    }
    r->cost_pusd += r->markup_pusd;
    r->discount_pusd = r->markup_pusd = r->saved_markup_pusd = r->miss_markup_pusd = 0;
    r->setting_markup_pusd = r->twice_markup_pusd = 0;
}

/* Whether the user of @r gives way to that of @other, a row of the same trace. */
static inline bool row_yields_user(const struct row *r, const struct row *other)
{
    return other->user.n > 0 &&
           (r->user.n == 0 || (r->flags & ~other->flags & ROW_USER_OF_BODY) != 0);
}

static inline bool row_has_meta_content(const struct row *r)
{
    const size_t at = (size_t)(r->flags >> ROW_META_CONTENT_SHIFT);

    return at > 0 && at + 1 < r->meta.n;
}

static inline bool row_has_content(const struct row *r)
{
    return r->input.n + r->output.n + r->events.n + r->input_preview.n + r->output_preview.n > 0 ||
           row_has_meta_content(r);
}

/* Leaves the previews, as a list needs them. */
static inline void row_drop_content(struct row *r)
{
    r->input = r->output = r->events = SLICE("");
    r->flags &= ~(uint64_t)ROW_SHARED;
}

static inline void row_purge_content(struct row *r)
{
    row_drop_content(r);
    r->input_preview = r->output_preview = SLICE("");
}

/* Removes the messages from `meta`, which may then point into @scratch. */
void row_purge_meta_content(struct row *r, struct buf *scratch);

bool row_is_long(const struct row *r); /* Whether row_add() would truncate a text. */
/* Returns @text within @limit, of at least ROW_TEXT_BYTES_MAX. JSON, or the start of it, stays
 * valid. Its shortened strings end with ROW_CUT_MARK, and if its end is missing, the outermost
 * container ends with ROW_CUT_KEY. */
#define ROW_CUT_MARK " [cut]"
#define ROW_CUT_KEY  "quorate_cut"
struct slice row_cut(struct slice text, size_t limit, struct arena *a);
/* Appends the row, prefixed with its length. */
void row_add(struct buf *out, const struct row *r);
/* Adds the fields of @more to the row that begins at the offset @at of @out, and ends it. */
void row_extend(struct buf *out, size_t at, const struct row *more);
/* Consumes the next row of @rows. Returns 1 for a row, 0 at the end, or Q_EPROTO. */
int row_next(struct slice *rows, struct slice *ret_row);
/* Consumes @n little-endian 64-bit numbers. Returns false if there are fewer. */
bool row_numbers(struct slice *bytes, uint64_t *ret, size_t n);
bool row_varint(struct slice *s, uint64_t *ret); /* Consumes a LEB128 number. */
void row_add_varint(struct buf *out, uint64_t v);
/* These two use a text after its length as LEB128. */
bool row_text(struct slice *s, struct slice *ret);
void row_add_text(struct buf *out, struct slice text);
/* Decodes a row, whose strings point into @bytes. Returns Q_EPROTO if it is malformed. */
int row_read(struct slice bytes, struct row *ret);
/* The same with what row_read() hides, for code that rewrites stored rows. */
int row_read_stored(struct slice bytes, struct row *ret);
/* Returns false if the row certainly has another id. This is much faster than row_read(). */
bool row_may_be(struct slice bytes, struct slice id);
/* Fills the empty fields of @r from @before, an earlier version of the same row. */
void row_fill(struct row *r, const struct row *before);
/* Does the same, and also unites their tags and metadata, in @a. */
void row_merge(struct row *r, const struct row *before, struct arena *a);
/* Merges @n versions, the newest first, into the first one. The others may change. */
void row_merge_all(struct row *const *versions, size_t n, struct arena *a);
/* Writes the row as the admin API shows it. @content includes input and output. */
void row_json(struct jsonw *w, const struct row *r, bool content);
/* Writes a time such as "2026-12-18T02:59:43.189071+00:00". */
void row_json_time(struct jsonw *w, const char *key, uint64_t at_us);
/* Compares rows in list order: newest first, with ties broken by id. */
int row_order(uint64_t a_us, struct slice a_id, uint64_t b_us, struct slice b_id);

#endif /* NODE_TELEMETRY_STORE_ROW_H_ */
