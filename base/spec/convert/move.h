/* Credentials on their way to another cluster. `export --with-secrets KEY` shows each as a text
 * that only the cluster with the private key to KEY can open, and only at its place: a value of
 * "moved:..." is taken there as if it stood in clear.
 *
 * A cluster's pair of keys follows from its sealing key, so all of its nodes have it. */
#ifndef BASE_SPEC_MOVE_H_
#define BASE_SPEC_MOVE_H_

#include "base/crypto.h"
#include "base/err.h"

#define MOVE_PREFIX         "moved:"
#define MOVE_KEY_TEXT_BYTES 76 /* "qp-", the key and its checksum in hexadecimal digits, 0. */

void move_key_text(const uint8_t seal_key[32], char out[MOVE_KEY_TEXT_BYTES]);
/* Q_EINVAL: not one, or mistyped. */
[[nodiscard]] int move_key_parse(struct slice text, uint8_t ret[PUBLIC_KEY_BYTES],
                                 struct errmsg *err);

/* Appends "moved:...". @place: what it is for. */
int move_seal(const uint8_t public_key[PUBLIC_KEY_BYTES], struct slice place, struct slice plain,
              struct buf *out);
/* The credential in clear, appended to @out (wipe it). */
int move_open(const uint8_t seal_key[32], struct slice place, struct slice moved, struct buf *out);

#endif /* BASE_SPEC_MOVE_H_ */
