/* NH, the first layer of UMAC (Black et al., "UMAC: Fast and Secure Message Authentication", 1999).
 * Under a secret random key, two blocks of the same length have the same four sums with a
 * probability of at most 2^-128. The sums reveal the key, so use it through crypto_bulk_hash_new()
 * in base/crypto.h. */
#ifndef BASE_KEYS_NH_H_
#define BASE_KEYS_NH_H_

#include <stddef.h>
#include <stdint.h>

#define NH_BLOCK_BYTES 2048
#define NH_PASSES      4
#define NH_UNIT_BYTES  32 /* Each pass starts this much later in the key (a Toeplitz extension). */
#define NH_KEY_BYTES   (NH_BLOCK_BYTES + (NH_PASSES - 1) * NH_UNIT_BYTES)

/* Hashes whole units of one block. @key has the offset in the key that @p has in the block. */
typedef void (*nh_fn)(const char *key, const char *p, size_t n, uint64_t sums[NH_PASSES]);

/* Returns the implementations that this CPU can run, the fastest at 0, and NULL after the last. */
nh_fn nh_get(size_t i);

/* The first sum alone, of any number of whole units for which @key is long enough. Two texts have
 * the same one with a probability of at most 2^-32, so it is only a checksum. */
uint64_t nh_first_sum(const char *key, const char *p, size_t n);

/* A block that arrives in pieces. NH is a sum over units, so they need not be copied together.
 * Start with zeros, and set the first two members. */
struct nh_block {
    char key[NH_KEY_BYTES];
    nh_fn fn;
    size_t n;
    uint64_t sums[NH_PASSES];    /* Of its whole units. */
    char pending[NH_UNIT_BYTES]; /* Its incomplete unit. */
};

/* Returns how many of the @n bytes it has taken, which is some unless the block is complete. */
size_t nh_block_add(struct nh_block *b, const char *p, size_t n);
/* Gives the sums of the block, with zeros up to the end of its last unit, and begins the next. */
void nh_block_end(struct nh_block *b, uint64_t sums[NH_PASSES]);

#endif /* BASE_KEYS_NH_H_ */
