/* GHASH with 512-bit carry-less multiplication, which OpenSSL 3.0 does not use. It is four times as
 * fast, and its results are the same. Use it through crypto_ghash_new() in base/crypto.h. */
#ifndef BASE_GHASH_WIDE_GHASH_H_
#define BASE_GHASH_WIDE_GHASH_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define WIDE_GHASH_BATCH_BLOCKS 32 /* These share one reduction. */

struct wide_ghash {
    /* The key's powers in descending order, and zeros to fill the last vector. */
    uint8_t powers[WIDE_GHASH_BATCH_BLOCKS + 3][16];
    uint8_t sum[16];
    uint8_t pending[16]; /* The incomplete block. */
    uint64_t n_bytes;
};

/* Returns false if the CPU lacks the instructions. The other functions must then not be called. */
bool wide_ghash_init(struct wide_ghash *g, const uint8_t key[16]);
void wide_ghash_add(struct wide_ghash *g, const char *p, size_t n);
/* Gives the hash of the text as GCM's associated data, and starts a new text. */
void wide_ghash_end(struct wide_ghash *g, uint8_t out[16]);

#endif /* BASE_GHASH_WIDE_GHASH_H_ */
