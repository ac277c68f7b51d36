/* Child keys in a view. Each is a copy of its parent's struct view_key, narrowed by its own terms,
 * so it follows every change of its root. Thread: any. */
#ifndef NODE_GOV_VIEW_VIEW_CHILD_H_
#define NODE_GOV_VIEW_VIEW_CHILD_H_

#include "node/gov/view/view.h"

#define VIEW_CHILD_TEXT_BYTES 96

struct view_child {
    struct slice id;
    struct slice path; /* "ID:name/ID", from the top of its tree. */
    uint64_t no;
    const struct view_key *parent;
    const struct view_budget *budget; /* Its own amount. */
    int64_t depth;                    /* The levels that it may still create. */

    /* The rest is that of the tree's top. */
    struct slice person; /* Whose login created the tree; "" if a key did. */
    struct slice *aliases;
    size_t n_aliases;
    struct slice payments; /* The budgets that it is set aside from, as in struct child. */
    int64_t paid_ms;       /* When they were last charged; 0 if that is not recorded. */
};

/* Returns the parent of a child key, or NULL. Lists of models and tools apply at every level. */
static inline const struct view_key *view_child_parent(const struct view_key *k)
{
    return k->child != NULL ? k->child->parent : NULL;
}

const struct view_key *view_child_find(const struct view *v, struct slice id);

/* Whether @k's tree has been charged to that budget in advance. */
bool view_child_has_paid(const struct view_key *k, struct slice budget);

/* keyring.c. A child's secret is derived, so any node can repeat it after a lost response. */
void view_child_text(const uint8_t pepper[32], struct slice id, const uint8_t nonce[16],
                     char text[VIEW_CHILD_TEXT_BYTES], uint8_t mac[32]);
/* Whether the cluster has issued @presented after this view was made. */
bool view_child_is_new(const struct view *v, struct slice presented);

#endif /* NODE_GOV_VIEW_VIEW_CHILD_H_ */
