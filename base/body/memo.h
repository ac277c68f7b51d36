/* Remembers a small value for each part of a body (bulk.h), so that a conversation's old messages
 * need not be parsed in every turn. It has a fixed size of 8 MiB, and forgets old values.
 *
 * A part is recognized by its digest if the body has been hashed, and otherwise by a keyed checksum
 * that costs a fifth as much. That checksum is not cryptographic, so the memo is only for
 * diagnostics. Thread: any. */
#ifndef BASE_BODY_MEMO_H_
#define BASE_BODY_MEMO_H_

#include "base/body/bulk.h"

#define BODY_MEMO_VALUE_BYTES 24

struct body_memo;
struct body_memo *body_memo_new(void); /* Free it with mem_free(). */

struct body_memo_scope {
    uint64_t hash; /* Of all else on which a part's value depends. */
    bool skims;    /* A long string may be recognized by its length and its ends alone. */
};
/* Returns the keys of all parts, which the caller frees with mem_free(). */
uint64_t *body_memo_keys(const struct body_memo *m, const struct body_parts *p,
                         struct body_memo_scope scope);
/* Values have BODY_MEMO_VALUE_BYTES. A part with more of them uses the keys that follow its own. */
bool body_memo_get(const struct body_memo *m, uint64_t key, void *ret);
void body_memo_put(struct body_memo *m, uint64_t key, const void *value);

#endif /* BASE_BODY_MEMO_H_ */
