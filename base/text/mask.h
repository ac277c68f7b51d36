/* Hides the secrets that people type in the wrong place, before text is stored, logged or echoed.
 *
 * It knows Quorate's keys and tokens, JWTs, the vendors' tokens of secret_kinds.def, whatever
 * follows "Bearer ", and the texts given to mask_learn(), also if they are percent-encoded.
 * A secret keeps its prefix, and an API key also its public id: "qk-ci-***5d41402abc4b". The digest
 * keeps different secrets apart. What follows a prefix must look random, so "sk-team-2026" stays as
 * it is, and so does about one in a hundred random keys of only 22 characters. Thread: any. */
#ifndef BASE_TEXT_MASK_H_
#define BASE_TEXT_MASK_H_

#include "base/arena.h"
#include "base/slice.h"

#define MASK_BYTES_MIN 16 /* Nothing shorter is taken for a secret. */

bool mask_has_secret(struct slice text);
/* Counts only what cannot be a name: a text with the right checksum, or a learned one. */
bool mask_has_proven(struct slice text);
/* Returns @text itself if it has no secret, and otherwise a copy in @a. */
struct slice mask_copy(struct slice text, struct arena *a);
/* Masks a C string, which never grows. */
void mask_in_place(char *text);
/* Returns the first secret that is not encoded, or an empty slice. */
struct slice mask_find(struct slice text);
/* Returns the public id if @text is an API key with the right checksum, or an empty slice. */
struct slice mask_key_id(struct slice text);
/* Adds a secret that has no known form, such as the admin token. Thread: one at a time. */
void mask_learn(struct slice secret);

#endif /* BASE_TEXT_MASK_H_ */
