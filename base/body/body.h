/* The one way to read and edit a JSON body: a request, a response or the data of a stream event.
 * Keys and strings arrive unescaped, so no result depends on how the sender has spelled them.
 *
 * Reading builds no tree, and touches only the bytes that it must pass over. It does not validate:
 * it is safe on any bytes, and finds in a truncated text what precedes the cut.
 * Thread: any, while the bytes stay unchanged. A scanned body keeps what a search has prepared, so
 * only one thread at a time may use it. */
#ifndef BASE_BODY_BODY_H_
#define BASE_BODY_BODY_H_

#include "base/arena.h"
#include "base/buf.h"
#include "base/chunkq.h"

/* A body, or a value in one. It borrows the bytes, and is absent if it is zeroed. Its members are
 * private. */
struct body {
    const char *p_;
    size_t here_, at_, end_;
    const struct chunk *chunk_;
    const struct chunkq *chunks_;
    struct jsonindex *index_;
    bool is_root_, is_measured_;
};

enum body_type {
    BODY_ABSENT,
    BODY_NULL,
    BODY_FALSE,
    BODY_TRUE,
    BODY_NUMBER,
    BODY_STRING,
    BODY_OBJECT,
    BODY_ARRAY
};

struct body body_of_text(struct slice json);
struct body body_of_chunks(const struct chunkq *json);
/* Returns the value that @text starts with, whatever follows it. */
struct body body_at_start(struct slice text);
/* Whether @json is one valid JSON object. */
bool body_is_valid(struct slice json);

/* --- values --- */

/* Follows a path of keys and positions, such as "choices.0.delta". The first of duplicate keys
 * counts. The result is absent if a step fails, and every function accepts an absent value. */
struct body body_get(struct body v, const char *path);
/* The same for one key, which may contain anything. */
struct body body_member(struct body v, struct slice key);
enum body_type body_type(struct body v);
/* Whether @v is neither absent nor null. */
static inline bool body_is_given(struct body v)
{
    return body_type(v) > BODY_NULL;
}
/* Returns the number of members or elements; 0 for other values. */
size_t body_count(struct body v);

/* Returns a bound on the values and keys at any depth of @json, for the size of its tree. */
size_t body_count_all(struct slice json);

/* Whether @v is the string @text, or a string that starts with @prefix. */
bool body_is(struct body v, struct slice text);
bool body_starts(struct body v, struct slice prefix);
/* Returns a string's text, or "" for other values. It is copied to @a only if necessary. */
struct slice body_string(struct body v, struct arena *a);
/* The same into @space, with a final 0. It also returns "" if the text does not fit. */
struct slice body_string_in(struct body v, char *space, size_t cap);
/* Passes a string's text to @cb in pieces. */
void body_string_each(struct body v, void (*cb)(void *arg, struct slice piece), void *arg);
/* Returns false unless @v is a whole number from 0 to @max, in digits alone. */
bool body_u64(struct body v, uint64_t max, uint64_t *ret);

/* The JSON text of @v as it was sent: its offset in the body, its size, and its bytes. */
size_t body_offset(struct body v);
size_t body_size(struct body v);
void body_add_json(struct body v, struct buf *out);
/* Appends it to @out without a copy, if the body lies in chunks. Thread: the one that owns them. */
void body_share_json(struct body v, struct chunkq *out);

/* --- iteration: for (body_iter_init(&it, v); body_next(&it);) --- */

#define BODY_KEY_BYTES 128

struct body_iter {
    struct body value;
    size_t no;        /* The position of `value`, from 0. */
    struct slice key; /* Empty in an array, and if it has BODY_KEY_BYTES or more. */
    struct body name; /* The key as a string value, whatever its length. */

    struct body rest_;
    size_t item_;
    enum body_type type_;
    char space_[BODY_KEY_BYTES];
};

/* Visits the members of an object or the elements of an array, and nothing of other values. */
void body_iter_init(struct body_iter *it, struct body v);
bool body_next(struct body_iter *it);

/* --- searches at any depth ---
 * They are as fast as a substring search, and also accept a run of stream events as @v. A pattern
 * consists of letters, digits and _-.:@$/ and may have a * at either end. */

/* Returns the value of the first member whose key matches @pattern and that @accepts, which may be
 * NULL. */
struct body body_find(struct body v, const char *pattern,
                      bool (*accepts)(void *arg, struct body value), void *arg);
/* The same for a field of the protocol, so members of users' data (data.h) do not count. @v must
 * not start in the middle of a value. @accepts is also asked about members that do not count. */
struct body body_find_field(struct body v, const char *pattern,
                            bool (*accepts)(void *arg, struct body value), void *arg);
/* A check that saves parsing: returns false only if no key and no string matches @pattern. It need
 * not look at what BODY_STRUCTURE leaves out. */
bool body_may_have(struct body v, const char *pattern);

/* --- text for a parser, and edits --- */

/* What a caller needs of a request. The module may leave the rest out if that is cheaper. */
enum body_scope {
    BODY_WHOLE,
    /* All but the ends of long prose, tool arguments, signatures and media. Such a string keeps at
     * least its first 32 bytes. All others, such as IDs, stay whole. */
    BODY_STRUCTURE,
    /* All but the list of messages. For reading, the list of tools is left out too. */
    BODY_SETTINGS
};

/* Returns JSON text with @scope of @v. It may lie in @a, and is valid until the request waits or
 * its body is replaced. */
struct slice body_text(struct body v, enum body_scope scope, struct arena *a);

/* An edit reads `text` and writes the new JSON to `out`. What lies outside its scope appears in
 * `text` as a placeholder: a number among the elements of a list, or digits inside a string. The
 * editor copies or drops placeholders with the rest, and they are restored without a copy.
 * Thread: the one that owns the body. */
struct body_edit {
    struct slice text;
    struct buf out;

    struct body_draft *draft_;
    size_t copied_;
};

/* Returns e->text. @whole must be a whole body. */
struct slice body_edit_begin(struct body_edit *e, struct body whole, enum body_scope scope);
/* Copies `text` to `out` with @json in place of @v, a value of body_of_text(e->text). Values must
 * be replaced in their order. body_edit_finish() copies what follows the last one. */
void body_edit_replace(struct body_edit *e, struct body v, struct slice json);
/* Appends all of @string, an unescaped string of `text` that may have placeholders, to @out. */
void body_edit_add_string(const struct body_edit *e, struct slice string, struct buf *out);
/* Appends @json, which may have placeholders, to @out with those restored. */
void body_edit_restore(struct body_edit *e, struct slice json, struct chunkq *out);
/* Initializes @ret with the new body. After that, the old one may change. */
void body_edit_finish(struct body_edit *e, struct chunkq *ret);
void body_edit_deinit(struct body_edit *e); /* Accepts a zeroed @e. */

#endif /* BASE_BODY_BODY_H_ */
