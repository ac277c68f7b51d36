#include "base/body/memo.h"

#include <stdatomic.h>
#include <string.h>

#include "base/body/body_i.h"
#include "base/keys/nh.h"
#include "base/mem.h"

/* The memo is set-associative, so that two parts of a conversation whose keys collide do not evict
 * each other in every turn. */
#define MEMO_WAYS        4
#define MEMO_SETS        (1u << 16)
#define MEMO_WORDS       (BODY_MEMO_VALUE_BYTES / sizeof(uint64_t))
#define MEMO_BLOCK_BYTES 8192

/* It needs no lock, because a slot that two threads have mixed up matches no key. */
struct memo_slot {
    _Atomic uint64_t check; /* The sum of the key and the words. */
    _Atomic uint64_t words[MEMO_WORDS];
};

struct body_memo {
    char nh_key[MEMO_BLOCK_BYTES];
    struct memo_slot sets[MEMO_SETS][MEMO_WAYS]; /* The newest value of a set is first. */
};

struct body_memo *body_memo_new(void)
{
    struct body_memo *m = mem_zalloc(sizeof *m); /* Untouched pages are not resident. */

    crypto_random(m->nh_key, sizeof m->nh_key);
    return m;
}

static inline uint64_t memo_fold(uint64_t a, uint64_t b)
{
    const unsigned __int128 x = (unsigned __int128)a * b;

    return (uint64_t)x ^ (uint64_t)(x >> 64);
}

static inline uint64_t memo_mix(uint64_t hash, uint64_t more)
{
    return memo_fold(hash ^ more, 0x9e3779b97f4a7c15u);
}

/* The last bytes are read as a whole unit, which overlaps the one before it. */
static inline uint64_t memo_add_block(const struct body_memo *m, uint64_t sum, const char *p,
                                      size_t n)
{
    if (n < NH_UNIT_BYTES) {
        return slice_hash(slice_of(p, n), sum);
    }
    sum = memo_mix(sum, nh_first_sum(m->nh_key, p, (n - 1) / NH_UNIT_BYTES * NH_UNIT_BYTES));
#pragma GCC unroll 2
    for (size_t back = NH_UNIT_BYTES; back > 0; back -= 2 * sizeof sum) {
        uint64_t words[2], secret;
        memcpy(words, p + n - back, sizeof words);
        memcpy(&secret, m->nh_key, sizeof secret);
        sum = memo_fold(words[0] ^ sum, words[1] ^ secret);
    }
    return sum;
}

/* A block that spans chunks is copied, so that they make no difference. */
__attribute__((noinline)) static uint64_t memo_add_blocks(const struct body_memo *m, uint64_t sum,
                                                          struct body c, size_t left)
{
    char space[MEMO_BLOCK_BYTES];

    while (left > 0) {
        const size_t n = left < sizeof space ? left : sizeof space;
        sum = memo_add_block(m, sum, body_peek(&c, c.at_, n, space), n);
        body_seek(&c, c.at_ + n);
        left -= n;
    }
    return sum;
}

uint64_t body_memo_key(const struct body_memo *m, struct body_parts *p, size_t i, uint64_t scope)
{
    const size_t at = body_item(p, i)->at, n = body_item(p, i)->end - at;
    struct body *c = &p->cursor_;
    uint64_t key = scope ^ (uint64_t)n << 32;

    if (body_is_hashed(p->member_)) {
        uint64_t digest;
        memcpy(&digest, body_parts_digests(p) + i * BODY_DIGEST_BYTES, sizeof digest);
        key = memo_mix(key, digest);
    } else {
        if (at < c->at_) {
            *c = p->member_;
        }
        body_seek(c, at);
        key = n <= c->here_ && n <= MEMO_BLOCK_BYTES ? memo_add_block(m, key, c->p_, n)
                                                     : memo_add_blocks(m, key, *c, n);
    }
    return key | 1ull << 63; /* An empty slot then matches no key. */
}

/* Copies the value to @ret, and returns its key. */
static inline uint64_t memo_load(const struct memo_slot *slot, void *ret)
{
    uint64_t key = atomic_load_explicit(&slot->check, memory_order_relaxed);

#pragma GCC unroll 4
    for (size_t i = 0; i < MEMO_WORDS; i++) {
        const uint64_t word = atomic_load_explicit(&slot->words[i], memory_order_relaxed);
        memcpy((char *)ret + i * sizeof word, &word, sizeof word);
        key -= word;
    }
    return key;
}

static void memo_store(struct memo_slot *slot, uint64_t key, const void *value)
{
    for (size_t i = 0; i < MEMO_WORDS; i++) {
        uint64_t word;
        memcpy(&word, (const char *)value + i * sizeof word, sizeof word);
        atomic_store_explicit(&slot->words[i], word, memory_order_relaxed);
        key += word;
    }
    atomic_store_explicit(&slot->check, key, memory_order_relaxed);
}

bool body_memo_get(const struct body_memo *m, uint64_t key, void *ret)
{
    for (size_t way = 0; way < MEMO_WAYS; way++) {
        if (memo_load(&m->sets[key % MEMO_SETS][way], ret) == key) {
            return true;
        }
    }
    return false;
}

void body_memo_put(struct body_memo *m, uint64_t key, const void *value)
{
    struct memo_slot *set = m->sets[key % MEMO_SETS];
    char older[BODY_MEMO_VALUE_BYTES];

    for (size_t way = MEMO_WAYS - 1; way > 0; way--) {
        memo_store(&set[way], memo_load(&set[way - 1], older), older);
    }
    memo_store(set, key, value);
}
