/* Usage summed into groups, in the order of their values: what pages are cut from.
 *
 * All rows have to be read before the first group is complete, so what was found is kept for a
 * minute, and the pages that follow cost no more than what is on them. Thread: the api's. */
#ifndef NODE_ADMIN_API_USAGE_FOUND_H_
#define NODE_ADMIN_API_USAGE_FOUND_H_

#include "base/buf.h"
#include "base/list.h"
#include "base/net/loop.h"
#include "raft/state/usage_scan.h"
#include "raft/table/table.h"

#define USAGE_FOUND_MAX \
    262144 /* Groups in memory, about 200 bytes each; then the later half goes. */
#define USAGE_FOUND_MS   60000
#define USAGE_FOUND_KEPT 2 /* Questions; the oldest goes. */

struct usage_group {
    struct usage_sums sums;
    i128 bound_pusd;   /* Of the cost: what stands for costs that no answer told. */
    uint64_t unpriced; /* Requests whose cost nobody knows. */
};
struct usage_found {
    struct list link;
    uint64_t made_ms;
    struct buf question;
    struct buf after; /* Only groups above it are here, */
    struct buf until; /* and below it; "" for either: all. */
    struct table groups;
    size_t n; /* Of them below @until. */
};

struct usage_found *usage_found_new(struct slice question, struct slice after);
void usage_found_free(struct usage_found *f);
void usage_found_add(struct usage_found *f, struct slice key, const struct usage_row *r);
/* The first group above @key; false: there is none, or none is known: *ret_end tells. The key is
 * valid while @f is. */
bool usage_found_next(const struct usage_found *f, struct slice key, struct slice *ret_key,
                      struct usage_group *ret, bool *ret_end);

struct usage_kept {
    struct list all; /* The newest first. */
    size_t n;
    struct timer timer;
};
void usage_kept_init(struct usage_kept *k, struct loop *loop);
void usage_kept_deinit(struct usage_kept *k);
/* Takes @f, in place of what there is for the same question. */
void usage_kept_put(struct usage_kept *k, struct usage_found *f);
/* Has @n groups above @after, or all that there are; NULL: nothing has. */
const struct usage_found *usage_kept_find(const struct usage_kept *k, struct slice question,
                                          struct slice after, size_t n);

#endif /* NODE_ADMIN_API_USAGE_FOUND_H_ */
