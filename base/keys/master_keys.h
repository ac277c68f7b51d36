/* The master key file: one key of 32 raw bytes, or keys of 64 hexadecimal digits, one per line and
 * oldest first. A line may instead be a wrapped key: "KMS_KEY CIPHERTEXT FINGERPRINT".
 * Thread: any. */
#ifndef BASE_KEYS_MASTER_KEYS_H_
#define BASE_KEYS_MASTER_KEYS_H_

#include "base/buf.h"
#include "base/crypto.h"
#include "base/err.h"

#define MASTER_KEYS_MAX               128
#define MASTER_KEYS_FILE_BYTES        (256u << 10)
#define MASTER_KEYS_FINGERPRINT_BYTES 17

struct master_keys { /* The caller wipes it. */
    uint8_t v[MASTER_KEYS_MAX][MASTER_KEY_BYTES];
    size_t n, n_wrapped;
};

struct master_keys_wrapped {
    size_t index;
    struct slice line, kms_key, ciphertext;
};
/* Writes the key to @ret. Without such a function, wrapped keys are refused. */
typedef int (*master_keys_unwrap_cb)(const struct master_keys_wrapped *w, uint8_t *ret,
                                     struct errmsg *err);

/* Parses the contents of a file, which it may change. Errors never quote them. */
[[nodiscard]] int master_keys_parse(struct buf *file, master_keys_unwrap_cb unwrap,
                                    struct master_keys *ret, struct errmsg *err);
int master_keys_read(const char *file, master_keys_unwrap_cb unwrap, struct master_keys *ret,
                     struct errmsg *err);
/* Writes the first 16 digits of the SHA-256 of the key in hexadecimal. Deployment scripts compare
 * files by it, because they cannot unwrap. */
void master_keys_fingerprint(const uint8_t *key, char out[MASTER_KEYS_FINGERPRINT_BYTES]);
/* Appends the keys in hexadecimal, one per line. */
void master_keys_write(const struct master_keys *keys, struct buf *out);

#endif /* BASE_KEYS_MASTER_KEYS_H_ */
