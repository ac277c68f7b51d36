/* Placeholders of values: "<EMAIL_3f2a9c1d>". The same value has the same one in every turn of a
 * conversation, so that the provider's prompt cache goes on to work; nobody without the key can
 * tell one from the other. */
#ifndef NODE_POLICY_GUARDRAILS_MARK_H_
#define NODE_POLICY_GUARDRAILS_MARK_H_

#include "node/policy/guardrails/text.h"

#define MARK_BYTES_MAX 48

/* @what: "email". */
struct slice mark_name(const uint8_t key[32], const char *what, struct slice value,
                       char out[MARK_BYTES_MAX]);
struct guard_mark *mark_find(const struct guard_case *c, struct slice name); /* NULL: none. */
void mark_keep(struct guard_case *c, struct slice name, struct slice value);
/* All of @m, in @a. */
struct guard_mark *mark_copy(const struct guard_mark *m, struct arena *a);

#endif /* NODE_POLICY_GUARDRAILS_MARK_H_ */
