/* The master key file: one key of 32 raw bytes, or keys of 64 hexadecimal digits, one per line and
 * oldest first. Thread: any. */
#ifndef BASE_MASTER_KEYS_H_
#define BASE_MASTER_KEYS_H_

#include "base/buf.h"
#include "base/crypto.h"
#include "base/err.h"

#define MASTER_KEYS_MAX 128

struct master_keys { /* The caller wipes it. */
    uint8_t v[MASTER_KEYS_MAX][MASTER_KEY_BYTES];
    size_t n;
};

/* Parses the contents of a file, which it may change. Errors never quote them. */
int master_keys_parse(struct buf *file, struct master_keys *ret, struct errmsg *err);
int master_keys_read(const char *file, struct master_keys *ret, struct errmsg *err);
/* Appends the keys in hexadecimal, one per line. */
void master_keys_write(const struct master_keys *keys, struct buf *out);

#endif /* BASE_MASTER_KEYS_H_ */
