/* The structural index of a JSON object, which the scanner builds while it validates the bytes.
 * Later steps use it to find members, messages and long strings without reading the body again.
 * All offsets count from the first byte of the body, and each list is in the body's order. */
#ifndef BASE_BODY_JSONINDEX_H_
#define BASE_BODY_JSONINDEX_H_

#include <stdint.h>

#include "base/buf.h"

#define JSONINDEX_MEMBERS_MAX 128
/* Smaller things are not listed, which keeps the index smaller than the body. */
#define JSONINDEX_ITEM_BYTES_MIN 24
#define JSONINDEX_TEXT_BYTES_MIN 512

/* A member of the top level. Both ranges include their quotes or brackets. */
struct jsonindex_member {
    uint32_t key_at, key_end;
    uint32_t at, end;
};

/* An element of a top-level array, such as a message, or a top-level string. */
struct jsonindex_item {
    uint32_t at, end;
    uint32_t no; /* The position in its array. */
    /* The offset after its own key "type": 0 if it has none, UINT32_MAX if it has several. Only a
     * scanner that watches types sets this. */
    uint32_t type_at;
};

/* A long string value at any depth, with its quotes. */
struct jsonindex_text {
    uint32_t at, end;
    uint32_t depth : 31;   /* How many containers it lies in. */
    uint32_t is_ascii : 1; /* It is not set if the scanner has skipped some of the bytes. */
};

struct jsonindex_range {
    uint32_t at, end;
};

/* So many bytes of the body are missing before this offset of its skeleton. */
struct jsonindex_cut {
    uint32_t at, bytes;
};

/* Whether the skeleton escapes a character that a search can look for. */
enum jsonindex_spelling { JSONINDEX_UNCHECKED, JSONINDEX_PLAIN, JSONINDEX_RESPELLED };

struct jsonindex {
    size_t n_bytes;     /* The size of the body; 0 until all of it has been accepted. */
    struct buf members; /* It is `full` if there are too many. */
    struct buf items, texts;
    /* The values that BODY_SETTINGS leaves out; both offsets are 0 if one is absent. */
    struct jsonindex_range messages, tools;
    bool has_messages; /* They are a list, and it is not empty. */

    /* These are made when they are first needed. */
    struct buf digests;
    struct buf skeleton, cuts;
    enum jsonindex_spelling spelling;
};

static inline void jsonindex_deinit(struct jsonindex *x)
{
    buf_deinit(&x->members);
    buf_deinit(&x->items);
    buf_deinit(&x->texts);
    buf_deinit(&x->digests);
    buf_deinit(&x->skeleton);
    buf_deinit(&x->cuts);
}

static inline const struct jsonindex_member *jsonindex_members(const struct jsonindex *x,
                                                               size_t *ret_n)
{
    *ret_n = x->members.n / sizeof(struct jsonindex_member);
    return (const struct jsonindex_member *)(const void *)x->members.p;
}

static inline const struct jsonindex_item *jsonindex_items(const struct jsonindex *x, size_t *ret_n)
{
    *ret_n = x->items.n / sizeof(struct jsonindex_item);
    return (const struct jsonindex_item *)(const void *)x->items.p;
}

static inline const struct jsonindex_text *jsonindex_texts(const struct jsonindex *x, size_t *ret_n)
{
    *ret_n = x->texts.n / sizeof(struct jsonindex_text);
    return (const struct jsonindex_text *)(const void *)x->texts.p;
}

static inline const struct jsonindex_cut *jsonindex_cuts(const struct jsonindex *x, size_t *ret_n)
{
    *ret_n = x->cuts.n / sizeof(struct jsonindex_cut);
    return (const struct jsonindex_cut *)(const void *)x->cuts.p;
}

#endif /* BASE_BODY_JSONINDEX_H_ */
