/* NH, the first layer of UMAC (Black et al., "UMAC: Fast and Secure Message Authentication", 1999).
 * Under a secret random key, two blocks of the same length have the same four sums with a
 * probability of at most 2^-128. The sums reveal the key, so use it through crypto_bulk_hash_new()
 * in base/crypto.h. */
#ifndef BASE_HASH_NH_H_
#define BASE_HASH_NH_H_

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

#endif /* BASE_HASH_NH_H_ */
