/* Lets code that parses and rewrites JSON skip the bulk of a large body. Ranges of the body, the
 * gaps, are replaced by short markers. The code works on the remaining outline, and the markers in
 * its output are then replaced by the original bytes, which were neither parsed nor copied.
 *
 * A marker consists of digits, so it can stand inside a string or for a whole value. It includes a
 * random number, so that a body cannot imitate one.
 * Thread: any, while the body stays unchanged; but see jsongaps_join(). */
#ifndef BASE_BODY_JSONGAPS_H_
#define BASE_BODY_JSONGAPS_H_

#include "base/body/jsonindex.h"
#include "base/chunk_cursor.h"

#define JSONGAPS_RANDOM_DIGITS 18

struct jsongap {
    size_t at, end;
    struct chunk_cursor cursor; /* It is at or shortly before `at`. */
    bool filled;                /* The outline has the original bytes after all. */
};

/* A marker in the output; `found` lists them. */
struct jsongaps_place {
    size_t at;
    const struct jsongap *gap;
};

struct jsongaps {
    const struct chunkq *body;
    struct chunk_cursor cursor;
    /* Follows each marker. An escape here reveals whether the output has escaped it again. */
    struct slice suffix;
    char random[JSONGAPS_RANDOM_DIGITS];
    struct buf gaps, found;
};

/* Returns the key whose value is @text, as it is written, or "" if it has none or a long one. Of a
 * key that contains a quote, it returns what follows that. */
#define JSONGAPS_KEY_BYTES 24
struct slice jsongaps_key_of(struct chunk_cursor *c, struct jsonindex_text text,
                             char space[JSONGAPS_KEY_BYTES]);
/* Returns how many bytes after the opening quote hold at least the first JSONGAPS_HEAD_BYTES of the
 * text, and a character that is not white space. Returns 0 if there is no good cut after those. */
#define JSONGAPS_HEAD_BYTES 32
size_t jsongaps_head_of(struct chunk_cursor *c, struct jsonindex_text text);

void jsongaps_init(struct jsongaps *g, const struct chunkq *body);
void jsongaps_deinit(struct jsongaps *g);
/* Gaps must be added in the body's order. */
void jsongaps_add(struct jsongaps *g, size_t at, size_t end);
/* Adds the middle of a string, if it is valid UTF-8. The outline keeps at least the first
 * @head_bytes of the text, and its first and last character that is not white space, so that
 * testing a prefix and trimming give the same result as on the whole text. */
void jsongaps_add_middle(struct jsongaps *g, struct jsonindex_text text, size_t head_bytes);
struct jsongap *jsongaps_list(const struct jsongaps *g, size_t *ret_n);

/* Returns how large the outline is. */
size_t jsongaps_outline_bytes(const struct jsongaps *g);
/* Initializes @ret with the outline. */
void jsongaps_outline(const struct jsongaps *g, struct buf *ret);
/* Returns how many bytes of the outline stand for a gap. */
size_t jsongaps_marker_bytes(const struct jsongaps *g);

/* Returns where the outline has the body's offset @at, which must not lie in a gap. */
size_t jsongaps_outline_offset(const struct jsongaps *g, size_t at);

/* Cuts *@rest after its next marker, without the suffix, and returns the marker's gap. Returns NULL
 * if there is none. In both cases *@ret_before is the text that was passed over. */
struct jsongap *jsongaps_next(const struct jsongaps *g, struct slice *rest,
                              struct slice *ret_before);

/* Locates the markers in @output. Returns false if one of them lacks its suffix. */
bool jsongaps_find(struct jsongaps *g, struct slice output);
/* After jsongaps_find(), passes the output with its gaps restored to @cb. @block holds a piece of
 * the body, and is NULL for a piece of @output. */
typedef void (*jsongaps_cb)(void *arg, struct block *block, struct slice piece);
void jsongaps_each(const struct jsongaps *g, struct slice output, jsongaps_cb cb, void *arg);
/* The same into @out, which shares the body's blocks. @output lies in @block.
 * Thread: the one that owns the body. */
void jsongaps_join(const struct jsongaps *g, struct block *block, struct slice output,
                   struct chunkq *out);
/* Does all of that with a copy of @output, whose markers must have their suffixes. */
void jsongaps_restore(struct jsongaps *g, struct slice output, struct chunkq *out);

/* Returns the first of the @n @texts that ends after @at. */
size_t jsongaps_first_text(const struct jsonindex_text *texts, size_t n, size_t at);

struct jsongaps_range {
    size_t at, end;
};
/* After jsongaps_find(), appends to @ret where the restored output has the insides of the long
 * strings that the body's index @x lists, as far as they lay in gaps. */
void jsongaps_map_texts(const struct jsongaps *g, const struct jsonindex *x, struct buf *ret);

#endif /* BASE_BODY_JSONGAPS_H_ */
