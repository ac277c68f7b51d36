/* Hashes, MACs, sealing and encodings over OpenSSL. Thread: any. */
#ifndef BASE_CRYPTO_H_
#define BASE_CRYPTO_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"

struct arena;
struct rng;

#define SHA1_BYTES          20
#define SHA256_BYTES        32
#define MASTER_KEY_BYTES    32
#define SEAL_OVERHEAD_BYTES 28 /* nonce 12 + tag 16 */

void crypto_random(void *out, size_t n); /* From the kernel; aborts when it cannot. */
void crypto_sha256(struct slice data, uint8_t out[SHA256_BYTES]);
void crypto_sha1(struct slice data, uint8_t out[SHA1_BYTES]); /* Where a protocol wants it. */
struct chunkq;
void crypto_sha256_chunks(const struct chunkq *q, uint8_t out[SHA256_BYTES]);
/* The same piece by piece. crypto_sha256_end() frees the state. */
struct sha256;
struct sha256 *crypto_sha256_begin(void);
void crypto_sha256_add(struct sha256 *s, struct slice data);
void crypto_sha256_end(struct sha256 *s, uint8_t out[SHA256_BYTES]);
void crypto_hmac_sha256(const void *key, size_t key_n, struct slice data,
                        uint8_t out[SHA256_BYTES]);
/* HKDF-SHA256 with @label as info: the pepper of key MACs, the sealing key, check values. */
void crypto_derive(const uint8_t master[MASTER_KEY_BYTES], const char *label, uint8_t out[32]);
bool crypto_equal(const void *a, const void *b, size_t n); /* Constant time. */
/* AES-256-GCM: nonce | ciphertext | tag appended to @out. @aad binds the place it is for. After a
 * rotation, the cipher's key depends on @key and the active master key. */
void crypto_seal(const uint8_t key[32], struct slice aad, struct slice plain, struct buf *out);
/* Q_EPERM when the key, the aad or the bytes are wrong. */
[[nodiscard]] int crypto_open(const uint8_t key[32], struct slice aad, struct slice sealed,
                              struct buf *out);

/* The process's ring of master keys. Callers derive their keys from the first master key, which is
 * slot 0, and the ring adds the later ones: crypto_seal() uses the active slot, and crypto_open()
 * accepts every slot. Only one thread may change the ring. */
#define CRYPTO_RING_SLOTS 256
/* Returns the slot of a later master key, which is added if it is new, or 0 if the ring is full. */
unsigned crypto_ring_add(const uint8_t master[MASTER_KEY_BYTES]);
void crypto_ring_activate(unsigned slot);
/* As crypto_open(), but only with the active slot or a later one. */
[[nodiscard]] int crypto_open_recent(const uint8_t key[32], struct slice aad, struct slice sealed,
                                     struct buf *out);
/* Returns true if @sealed opens with the active slot. */
bool crypto_ring_is_current(const uint8_t key[32], struct slice aad, struct slice sealed);

/* For whoever has the private key to @public_key, and nobody else: X25519 with a key of its own for
 * each text, and crypto_seal() under what the two agree on. Q_EPERM: that is no public key. */
#define PUBLIC_KEY_BYTES 32
void crypto_public_key(const uint8_t private_key[32], uint8_t ret[PUBLIC_KEY_BYTES]);
int crypto_seal_for(const uint8_t public_key[PUBLIC_KEY_BYTES], struct slice aad,
                    struct slice plain, struct buf *out);
/* Q_EPERM: it is for somebody else, for another place, or damaged. */
[[nodiscard]] int crypto_open_for(const uint8_t private_key[32], struct slice aad,
                                  struct slice sealed, struct buf *out);

/* RSASSA-PKCS1-v1_5 with SHA-256, which JWTs call RS256, appended to @out. Q_EINVAL: @pem is no
 * private key of RSA. */
[[nodiscard]] int crypto_sign_rs256(struct slice pem, struct slice data, struct buf *out);

/* SipHash-2-4: a MAC for short values and for tables that outsiders fill, a hundred times faster
 * than HMAC. */
#define SIP_KEY_BYTES 16
uint64_t crypto_sip(const uint8_t key[SIP_KEY_BYTES], struct slice s);
/* 128 bits: nobody without the key finds two texts with the same one. @first: what else it is
 * of. */
struct sip_id {
    uint64_t v[2];
};
struct sip_id crypto_sip_id(const uint8_t key[SIP_KEY_BYTES], const uint64_t first[2],
                            struct slice s);

/* A keyed hash for long texts, with the same guarantee and about ten times the speed: the SipHash
 * of the NH sums (base/keys/nh.h) of each block, and of the text's length. */
#define BULK_HASH_BYTES 16
struct bulk_hash;
struct bulk_hash *crypto_bulk_hash_new(struct sip_id key);
void crypto_bulk_hash_free(struct bulk_hash *h);
void crypto_bulk_hash_add(struct bulk_hash *h, struct slice piece);
/* Gives the digest of the pieces since the last call. */
void crypto_bulk_hash_end(struct bulk_hash *h, uint8_t out[BULK_HASH_BYTES]);

uint32_t crypto_crc32(struct slice data); /* IEEE, as zlib. */
uint32_t crypto_crc32c(uint32_t crc, const void *p, size_t n);
void hex_encode(const void *p, size_t n, char *out); /* 2n + 1 bytes. */
[[nodiscard]] int hex_decode(struct slice text, void *out, size_t n);
/* "%2F" in a URL; what is no escape stays as it is. In the arena. */
struct slice percent_decode(struct arena *a, struct slice text);
/* Base62, big endian, fixed width, for key ids and secrets. */
void base62_random(char *out, size_t n_chars); /* Adds the final 0. */
/* The same from @r, without a system call: for names that need not be hard to guess. */
void base62_rng(struct rng *r, char *out, size_t n_chars);
void base62_u32(uint32_t v, char out[7]); /* Six characters. */
void base64_encode(struct slice data, struct buf *out);
[[nodiscard]] int base64_decode(struct slice text, struct buf *out);
void base64url_encode(struct slice data, struct buf *out);              /* "-_", without padding. */
[[nodiscard]] int base64url_decode(struct slice text, struct buf *out); /* Without padding. */

#endif /* BASE_CRYPTO_H_ */
