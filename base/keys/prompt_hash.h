/* A short keyed hash of a user's text, which tells whether a span and a request had the same prompt
 * even if neither is stored. It covers a bounded head and tail. Some of its bits depend only on the
 * first bytes, so that a truncated copy does not contradict the whole. 0 stands for no hash. Rows
 * store it, so it must not change. Pure. */
#ifndef BASE_KEYS_PROMPT_HASH_H_
#define BASE_KEYS_PROMPT_HASH_H_

#include "base/crypto.h"
#include "base/levels.h"

#define PROMPT_HASH_START_BYTES 64
#define PROMPT_HASH_HEAD_BYTES  128
#define PROMPT_HASH_TAIL_BYTES  96
/* The other side may have read another text of the same call, so a mismatch means nothing. */
#define PROMPT_HASH_LOOSE       1u
#define PROMPT_HASH_START_SHIFT 28

/* @head and @tail are at least so many bytes of one text, or all of it. @tail is read only if the
 * head is full. */
static inline uint64_t prompt_hash(const uint8_t key[SIP_KEY_BYTES], struct slice team,
                                   struct slice head, struct slice tail)
{
    const size_t n = head.n < PROMPT_HASH_HEAD_BYTES ? head.n : PROMPT_HASH_HEAD_BYTES;
    const size_t start = n < PROMPT_HASH_START_BYTES ? n : PROMPT_HASH_START_BYTES;
    uint64_t first, all;

    if (n == 0) {
        return 0;
    }
    first = slice_hash(slice_of(head.p, start), slice_hash(team, 0));
    all = first = crypto_sip(key, slice_of((const char *)&first, sizeof first - 1));
    if (n > start) {
        all = slice_hash(slice_of(head.p + start, n - start), all);
    }
    if (n == PROMPT_HASH_HEAD_BYTES && tail.n >= PROMPT_HASH_TAIL_BYTES) {
        all = slice_hash(slice_of(tail.p + tail.n - PROMPT_HASH_TAIL_BYTES, PROMPT_HASH_TAIL_BYTES),
                         all);
    }
    return first >> 50 << PROMPT_HASH_START_SHIFT | (all << 2 & 0xfffffffu) | 2;
}

/* Returns what equal texts have in common, or 0. */
static inline uint64_t prompt_hash_text(uint64_t hash)
{
    return hash >> 1;
}

static inline bool prompt_hash_agrees(uint64_t a, uint64_t b)
{
    return a != 0 && prompt_hash_text(a) == prompt_hash_text(b);
}

static inline bool prompt_hash_differs(uint64_t a, uint64_t b)
{
    return a != 0 && b != 0 && ((a | b) & PROMPT_HASH_LOOSE) == 0 &&
           (a ^ b) >> PROMPT_HASH_START_SHIFT != 0;
}

#endif /* BASE_KEYS_PROMPT_HASH_H_ */
