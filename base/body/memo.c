#include "base/body/memo.h"

#include <assert.h>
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
#define MEMO_EDGE_BYTES  48 /* What skimming reads at each end of a long string. */

static_assert(2 * MEMO_EDGE_BYTES < JSONINDEX_TEXT_BYTES_MIN, "the ends must not overlap");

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

/* Adds the bytes from @at to @end, and moves @c to @at. */
static inline uint64_t memo_add_range(const struct body_memo *m, uint64_t sum, struct body *c,
                                      size_t at, size_t end)
{
    const size_t n = end - at;

    body_seek(c, at);
    return n <= c->here_ && n <= MEMO_BLOCK_BYTES ? memo_add_block(m, sum, c->p_, n)
                                                  : memo_add_blocks(m, sum, *c, n);
}

struct memo_reader {
    struct body cursor;
    const struct jsonindex_text *texts; /* The long strings that are yet to be skimmed. */
    size_t n_texts;
};

/* The place and length of each skimmed string count, so equal sums mean an equal structure. */
static inline uint64_t memo_add_part(const struct body_memo *m, uint64_t sum, struct memo_reader *r,
                                     const struct jsonindex_item *part)
{
    size_t at = part->at;

    for (; r->n_texts > 0 && r->texts->at < part->end; r->texts++, r->n_texts--) {
        if (r->texts->at >= at) {
            sum = memo_mix(sum, (uint64_t)(r->texts->at - at) << 32 | (r->texts->end - at));
            sum = memo_add_range(m, sum, &r->cursor, at, r->texts->at + MEMO_EDGE_BYTES);
            at = r->texts->end - MEMO_EDGE_BYTES;
        }
    }
    return memo_add_range(m, sum, &r->cursor, at, part->end);
}

uint64_t *body_memo_keys(const struct body_memo *m, const struct body_parts *p,
                         struct body_memo_scope scope)
{
    const char *digests = body_is_hashed(p->member_) ? body_parts_digests(p) : NULL;
    uint64_t *keys = mem_alloc(p->n * sizeof *keys);
    struct memo_reader r = {.cursor = p->member_};

    if (scope.skims) {
        r.texts = jsonindex_texts(p->member_.index_, &r.n_texts);
    }
    for (size_t i = 0; i < p->n; i++) {
        const struct jsonindex_item *part = body_item(p, i);
        uint64_t key = scope.hash ^ (uint64_t)(part->end - part->at) << 32, digest;

        if (digests != NULL) {
            memcpy(&digest, digests + i * BODY_DIGEST_BYTES, sizeof digest);
            key = memo_mix(key, digest);
        } else {
            key = memo_add_part(m, key, &r, part);
        }
        keys[i] = key | 1ull << 63; /* An empty slot then matches no key. */
    }
    /* Each lookup would miss the cache and the TLB. In a loop of their own, the misses overlap. */
#pragma GCC unroll 8
    for (size_t i = 0; i < p->n; i++) {
        __builtin_prefetch(m->sets[keys[i] % MEMO_SETS]);
    }
    return keys;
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
