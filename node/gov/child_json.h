/* Child keys as the gateway and the admin API show them. Thread: raft. */
#ifndef NODE_GOV_CHILD_JSON_H_
#define NODE_GOV_CHILD_JSON_H_

#include "base/json.h"
#include "raft/state/child/child_tree.h"

#define CHILD_JSON_KEYS_MAX 1000 /* In one nested response. */

/* Writes the members that describe @c into an open object. */
void child_json_members(struct jsonw *w, struct child_tree t, const struct child *c);
/* The same, and its subtree as `children`. */
void child_json_tree(struct jsonw *w, struct child_tree t, const struct child *c);
/* Writes `data`: the caller's own children with numbers above @after, each with its subtree. */
struct fsm;
void child_json_list(struct jsonw *w, const struct fsm *f, const struct child_caller *caller,
                     uint64_t after);

#endif /* NODE_GOV_CHILD_JSON_H_ */
