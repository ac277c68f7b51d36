/* The accounts that views and leases share, by number. Thread: raft. */
#ifndef NODE_GOV_VIEW_ACCTS_H_
#define NODE_GOV_VIEW_ACCTS_H_

#include <stddef.h>
#include <stdint.h>

#include "base/strmap.h"

struct gacct;
struct view_accts {      /* All zeros: none. */
    struct strmap pages; /* By their numbers. */
    size_t at;           /* Where view_accts_forget() goes on. */
};

struct gacct *view_accts_get(const struct view_accts *v, uint64_t id); /* NULL: none. */
/* There is none of its number. Its reference is taken over. */
void view_accts_add(struct view_accts *v, struct gacct *a);
/* Lets go of those that nobody else points at, in some pages. The next call goes on from there. */
void view_accts_forget(struct view_accts *v);
void view_accts_deinit(struct view_accts *v);

#endif /* NODE_GOV_VIEW_ACCTS_H_ */
