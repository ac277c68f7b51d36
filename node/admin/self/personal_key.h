/* The keys that people create for themselves. An owner has PERSONAL_KEYS_MAX slots, and the key in
 * a slot is always named me-OWNER-SLOT, where OWNER is a hash. Thread: Raft loop. */
#ifndef NODE_ADMIN_SELF_PERSONAL_KEY_H_
#define NODE_ADMIN_SELF_PERSONAL_KEY_H_

#include "node/admin/self/caller.h"

struct personal_key {
    struct slice name;
    uint64_t revision;
    struct spec_key spec;
};
struct personal_keys {
    struct personal_key v[PERSONAL_KEYS_MAX];
    size_t n;
};
/* Returns the caller's personal keys, including expired ones, in the arena. Those of a person who
 * uses single sign-on are apart from those that were created with a key. */
struct personal_keys *personal_keys_find(const struct self_world *w, const struct self_caller *who);

/* Returns why the caller may not create or delete personal keys, or NULL. */
const char *personal_keys_refusal(const struct self_caller *who);
/* Returns the key that a new personal key would stand for, or NULL. @team may be "" for any. */
const struct view_key *personal_key_source(const struct self_world *w,
                                           const struct self_caller *who, struct slice team);
/* Sets the name and the expected revision of @op to a slot that is empty or holds an expired key.
 * Returns false if the first @n_slots are all taken. */
bool personal_key_slot(const struct self_world *w, const struct self_caller *who, size_t n_slots,
                       struct cmd_resource_op *op);

struct personal_key_draft {
    const struct view_key *source;
    struct slice label;
    int64_t expires_ms;
    uint8_t mac[32];
};
struct slice personal_key_spec(const struct self_world *w, const struct self_caller *who,
                               const struct personal_key_draft *d);

/* Returns whether a budget refuses a key. @person is who uses a group's key, and otherwise "". */
typedef bool personal_key_refuses_fn(void *arg, struct slice id, struct slice person);
/* Writes a list of the keys that the caller's requests count against, and their personal keys. */
void personal_keys_write(const struct self_world *w, const struct self_caller *who,
                         personal_key_refuses_fn *refuses, void *arg, struct jsonw *out);

/* Returns whether @person has a personal key under any of their names. */
bool personal_keys_exist(const struct self_world *w, struct slice person);
/* Returns the word for any key with the verdict @v, such as "revoked". */
const char *personal_key_state(enum key_verdict v);

#endif /* NODE_ADMIN_SELF_PERSONAL_KEY_H_ */
