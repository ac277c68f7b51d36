/* The accounts that views and leases share, by number. Thread: raft. */
#ifndef NODE_GOV_VIEW_ACCTS_H_
#define NODE_GOV_VIEW_ACCTS_H_

#include <stddef.h>
#include <stdint.h>

struct gacct;
struct view_accts { /* All zeros: none. */
    struct gacct ***pages;
    size_t n, at;
};

struct gacct *view_accts_get(const struct view_accts *v, uint64_t id); /* NULL: none. */
/* There is none of its number. Its reference is taken over. */
void view_accts_add(struct view_accts *v, struct gacct *a);
/* Lets go of those of a page that nobody else points at; the next call looks at the next page. */
void view_accts_forget(struct view_accts *v);
void view_accts_deinit(struct view_accts *v);

#endif /* NODE_GOV_VIEW_ACCTS_H_ */
