/* For the few algorithms that must not read the bulk of a long conversation on each turn:
 * translation, the prompt bound, guardrails and the cache key; and for those that follow a large
 * response. All other code needs only body.h. */
#ifndef BASE_BODY_BULK_H_
#define BASE_BODY_BULK_H_

#include "base/body/body.h"
#include "base/crypto.h"

/* Whether @whole has been scanned, and is large enough for the functions below to save work. */
bool body_is_bulky(struct body whole);
bool body_is_scanned(struct body whole);

/* Like body_member(), but in the same pass it validates @json and finds where the value ends. The
 * result is absent if @json is not a valid object, or has @key twice. */
struct body body_validated_member(struct slice json, const char *key);

/* Returns a body for another thread that outlives @whole. It shares the bytes through @bytes, an
 * empty queue that the caller frees after the clone.
 * Thread: the one that owns @whole, also for freeing. */
struct body body_clone(struct body whole, struct chunkq *bytes);
void body_clone_free(struct body clone); /* Accepts an absent body. */

/* Returns the first @bytes of @v's JSON text, as a truncated value. */
struct body body_head(struct body v, size_t bytes);
/* Returns the value that starts @offset bytes into @v. It is absent if @v is shorter. */
struct body body_inside(struct body v, size_t offset);
/* Returns @n bytes of *@v from the body's offset @at, in @space if they are not contiguous. After
 * that, *@v serves only for further calls, with no lower offset. */
const char *body_peek(struct body *v, size_t at, size_t n, char *space);
/* Like body_string_each(), but it stops when @cb returns false. */
void body_string_while(struct body v, bool (*cb)(void *arg, struct slice piece), void *arg);
/* Appends the end of a string's text to @out: at least @bytes, or else all of it. What precedes
 * those may be garbled. In a scanned body, it does not pass over the rest. */
void body_string_tail(struct body v, size_t bytes, struct buf *out);
/* Returns the contiguous bytes with which the last message of a scanned body starts, and sets
 * *@ret_end to those with which it ends. Returns "" if the index does not have it. */
struct slice body_last_message(const struct body *whole, struct slice *ret_end);

/* --- parts ---
 * The parts of a top-level member of a scanned body are the elements of its list, such as messages,
 * or the member itself if it is a string. Those of only a few bytes are not parts. */

#define BODY_DIGEST_BYTES     BULK_HASH_BYTES
#define BODY_DIGEST_KEY_BYTES 32

struct body_parts {
    size_t n;

    struct body member_, cursor_;
    size_t first_;
};

void body_parts_init(struct body_parts *p, struct body member);
struct body body_part(struct body_parts *p, size_t i);
size_t body_part_size(const struct body_parts *p, size_t i);
size_t body_part_no(const struct body_parts *p, size_t i); /* Its position in the list. */
/* Returns the part's `type`. The result is null if the part is no object or has several.
 * The scanner must have watched types. */
struct body body_part_type(struct body_parts *p, size_t i);
/* Appends the member's JSON text between the parts @i - 1 and @i, for any @i up to p->n. */
void body_parts_add_before(struct body_parts *p, size_t i, struct buf *out);

/* Computes a keyed hash of each part, unless that has been done. The hash key is derived from the
 * second half of @key, so that the first half can serve another purpose. */
void body_hash(struct body whole, const uint8_t key[BODY_DIGEST_KEY_BYTES]);
bool body_is_hashed(struct body whole);
/* Returns a hash with the key of those digests. Changing between two keys is slow. */
struct bulk_hash *body_hash_new(const uint8_t key[BODY_DIGEST_KEY_BYTES]);
/* Saves hashing @whole again after its @clone has been hashed. */
void body_adopt_hashes(struct body whole, struct body clone);
/* Returns the BODY_DIGEST_BYTES of each part, one after another. */
const char *body_parts_digests(const struct body_parts *p);

/* --- edits with a scope of their own ---
 * Call body_edit_init(), omit values in the body's order, and call body_edit_write(). Each omission
 * gets a placeholder, and they are numbered from 0.
 * Thread: any, except for body_edit_restore() and body_edit_finish(). */

#define BODY_NO_PLACEHOLDER    SIZE_MAX
#define BODY_STRING_HEAD_BYTES 32

void body_edit_init(struct body_edit *e, struct body whole);
void body_edit_omit(struct body_edit *e, struct body v);
/* Omits the parts from @first up to @end, and all between them. */
void body_edit_omit_parts(struct body_edit *e, const struct body_parts *p, size_t first,
                          size_t end);
/* Omits what BODY_STRUCTURE may, or with !@of_media only prose. Media keep their first kilobytes,
 * and what is omitted of them has no escapes. */
void body_edit_omit_tails(struct body_edit *e, bool of_media);

struct body_long_string {
    struct slice key; /* A hint: it is empty if it is long, and is not unescaped. */
    unsigned depth;   /* How many containers the string lies in. */
    struct body value;
};
/* Omits the middle of each long string for which @head returns how many bytes to keep, rather than
 * 0. Its last character that is not white space is kept too, so that trimming needs no care. */
void body_edit_omit_middles(struct body_edit *e,
                            size_t (*head)(const void *arg, const struct body_long_string *s),
                            const void *arg);

/* Returns the size that `text` will have. */
size_t body_edit_size(const struct body_edit *e);
/* Returns where `text` will have a part that follows all omissions so far. */
size_t body_edit_part_offset(const struct body_edit *e, const struct body_parts *p, size_t i);
/* Sets e->text, and returns it. */
struct slice body_edit_write(struct body_edit *e);
/* Initializes @ret with the same text, for a parser that works in place. */
void body_edit_write_to(const struct body_edit *e, struct buf *ret);

size_t body_edit_count(const struct body_edit *e);
/* Returns the omitted bytes, for body_size() and body_add_json(). */
struct body body_edit_omitted(const struct body_edit *e, size_t no);
/* Takes an omission back for the next body_edit_write(). Returns false if that had been done. */
bool body_edit_keep(struct body_edit *e, size_t no);
/* Cuts *@rest after its next placeholder, and returns its number or BODY_NO_PLACEHOLDER. In both
 * cases *@ret_before is the text that was passed over. */
size_t body_edit_next(const struct body_edit *e, struct slice *rest, struct slice *ret_before);
/* After body_edit_omit_middles(): whether the placeholder before @rest is in an unescaped string,
 * and not in JSON that is nested in one. */
bool body_edit_is_in_text(struct slice rest);
/* The same edits: whether no placeholder in e->out has been escaped a second time. */
bool body_edit_is_intact(struct body_edit *e);

/* Receives the new body in pieces. A valid one is the inside of a string that has been scanned
 * before. Consecutive valid pieces together cover whole escapes. */
typedef void (*body_piece_cb)(void *arg, struct slice piece, bool is_valid);
/* Passes @body, the result of body_edit_finish(), to @cb. If @e is NULL, it can be any body. */
void body_edit_feed(const struct body_edit *e, const struct chunkq *body, body_piece_cb cb,
                    void *arg);
/* After body_edit_is_intact(): does the same before body_edit_finish(), and leaves that next to no
 * work. */
void body_edit_seal(struct body_edit *e, body_piece_cb cb, void *arg);

/* --- a response that is not held ---
 * Collects the JSON of a response as it arrives, with long strings such as images empty. It is for
 * code that needs only IDs and a status. */

#define BODY_INCOMING_STRING_BYTES_MAX 4096

struct body_incoming {
    struct buf text; /* The owner initializes and frees it. The rest starts zeroed. */

    size_t string_at_; /* Where the unfinished string begins in `text`; 0 if there is none. */
    size_t string_bytes_, taken_;
    bool escaped_;
};

void body_incoming_add(struct body_incoming *a, struct slice more);
/* The same for a stream, whose text is not kept. Returns what has become final, which is valid
 * until the next call. */
struct slice body_incoming_pass(struct body_incoming *a, struct slice more);

#endif /* BASE_BODY_BULK_H_ */
