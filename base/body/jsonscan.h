/* A lazy scan of one JSON object's top level: no tree, no copy, incremental over chunks. It checks
 * the grammar of what it passes (strict JSON, UTF-8 not
 * checked inside skipped strings but control characters refused), finds the values of a few named
 * fields and their byte offsets, and counts. Fuzzed.
 *
 * Feed bytes in any split; offsets are from the first byte of the body. */
#ifndef BASE_BODY_JSONSCAN_H_
#define BASE_BODY_JSONSCAN_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/body/body.h"
#include "base/err.h"
#include "base/slice.h"

#define JSONSCAN_FIELDS_MAX 36
/* Values up to this size are captured; longer ones have only offsets. */
#define JSONSCAN_SMALL_BYTES 512

enum jsonscan_kind {
    JSONSCAN_ABSENT,
    JSONSCAN_NULL,
    JSONSCAN_FALSE,
    JSONSCAN_TRUE,
    JSONSCAN_NUMBER,
    JSONSCAN_STRING,
    JSONSCAN_OBJECT,
    JSONSCAN_ARRAY
};

struct jsonscan_value {
    enum jsonscan_kind kind;
    bool captured;   /* @raw holds the bytes. */
    uint16_t raw_n;  /* Their number. */
    uint32_t raw_at; /* Internal. */
    size_t key_at;   /* Offset of the key's opening quote. */
    size_t at, end;  /* The raw value is [at, end), quotes and brackets included. */
    size_t n_items;  /* Direct members of an object or array. */
    const char *raw; /* Still escaped; valid until the next feed. */
};

struct jsonscan;
/* @fields: names that are looked for at the top level (borrowed, static). A repeated top-level key
 * that is one of them is Q_EPROTO ("field `model` is given twice"), also when
 * it is written with escapes. @deep_keys: object keys that are counted at any depth, e.g.
 * "image_url", "file_id" (may be NULL; counts by jsonscan_deep()). Also
 * string VALUES of a key "type" can be watched: @deep_types. Neither counts in users' data
 * (data.h). */
struct jsonscan *jsonscan_new(const char *const *fields, size_t n_fields,
                              const char *const *deep_keys, size_t n_deep,
                              const char *const *deep_types, size_t n_types);
/* For the fields whose bits are set in @fields, white space does not count towards the size of a
 * captured value, and an escape counts as one byte. So their spelling does not matter. */
void jsonscan_ignore_spelling(struct jsonscan *s, uint64_t fields);
/* Collects the types that @is_known denies, of the objects that lie @depth containers deep in the
 * field @field_no. The outermost object counts, so the elements of a list have the depth 3. */
#define JSONSCAN_UNKNOWN_BYTES 128
void jsonscan_watch_types(struct jsonscan *s, size_t field_no, unsigned depth,
                          bool (*is_known)(struct slice type));
/* Returns whether there are any. @ret gets the plain identifiers that fit, with spaces between. */
bool jsonscan_unknown_types(const struct jsonscan *s, char ret[JSONSCAN_UNKNOWN_BYTES]);
void jsonscan_free(struct jsonscan *s);
void jsonscan_reset(struct jsonscan *s); /* For reuse from a free list. */
/* 0, or Q_EPROTO with jsonscan_error() ("offset 17: expected a comma or }"). */
[[nodiscard]] int jsonscan_feed(struct jsonscan *s, const char *p, size_t n);
/* Passes over @n bytes of a string that another scan has validated. Returns false if they are
 * needed, and must be fed. Once it returns true, it does so for the rest of the string. */
bool jsonscan_skip_text(struct jsonscan *s, size_t n);
/* Feeds all of @body, the result of body_edit_finish(). If @before has scanned the old body, the
 * messages and tools that @e has omitted are not read again. It may be NULL. */
void jsonscan_feed_edit(struct jsonscan *s, const struct jsonscan *before,
                        const struct body_edit *e, const struct chunkq *body);
/* After the last byte: Q_EPROTO when the object is not complete or not an object. */
[[nodiscard]] int jsonscan_end(struct jsonscan *s);
const char *jsonscan_error(const struct jsonscan *s);
const struct jsonscan_value *jsonscan_get(const struct jsonscan *s, size_t field_no);
/* Has the JSONSCAN_LENGTH_BIT() of each top-level key that is no field, which saves lookups. */
uint64_t jsonscan_other_lengths(const struct jsonscan *s);
#define JSONSCAN_LENGTH_BIT(n) (1ull << (n) % 64)
unsigned jsonscan_deep(const struct jsonscan *s, size_t key_no);
unsigned jsonscan_deep_type(const struct jsonscan *s, size_t type_no);
size_t jsonscan_object_at(
    const struct jsonscan
        *s); /* Offset of the opening brace: where a first member can be spliced in, after it. */
/* Returns how many members @bytes has, or SIZE_MAX if the index does not show that. */
size_t jsonscan_n_members(const struct jsonscan *s, const struct chunkq *bytes);
/* Returns @bytes as a body. If they are what @s has accepted, the body uses its index, and is valid
 * until the next reset. BODY_SETTINGS leaves out @messages and @tools, which may be NULL. */
struct body jsonscan_body(struct jsonscan *s, const struct chunkq *bytes,
                          const struct jsonscan_value *messages,
                          const struct jsonscan_value *tools);
struct body jsonscan_value(struct body whole, const struct jsonscan_value *v);
/* The bytes that were fed have been replaced, so no later body may use the index. */
void jsonscan_forget(struct jsonscan *s);
/* Frees what searches have prepared. */
void jsonscan_trim(struct jsonscan *s);
/* Returns an absent value unless @v is captured. */
static inline struct body jsonscan_captured(const struct jsonscan_value *v)
{
    return v->captured ? body_of_text(slice_of(v->raw, v->raw_n)) : (struct body){0};
}
/* Unescapes a captured string into @out (final 0 added); Q_EPROTO when not a string, not captured,
 * or too long for @cap. */
[[nodiscard]] int jsonscan_string(const struct jsonscan_value *v, char *out, size_t cap,
                                  size_t *ret_n);
/* A captured number that is a non-negative integer, also written as 1.0; Q_EPROTO otherwise or when
 * above @max. */
[[nodiscard]] int jsonscan_u64(const struct jsonscan_value *v, uint64_t max, uint64_t *ret);

/* How many bytes from @p are neither quote, backslash nor control: the inside of a string. */
size_t jsonscan_plain_run(const char *p, size_t n);

#endif /* BASE_BODY_JSONSCAN_H_ */
