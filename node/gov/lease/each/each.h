/* Creates the budgets and limits that a request lacks for its values of `each`. Thread: worker. */
#ifndef NODE_GOV_LEASE_EACH_EACH_H_
#define NODE_GOV_LEASE_EACH_EACH_H_

#include "node/gov/view/view.h"

struct gov_worker;
struct gov_each;

struct gov_each_result {
    /* With 0, the worker's view has the first at least, and their first leases can be reserved. A
     * customer gets Q_ENOSPC without credit, and Q_EPERM while credit is suspended. Any
     * other new value gets Q_EQUOTA or Q_ENOMEM if there is no room for it. */
    int status;
    size_t failed;   /* The index of the one that @status is about. */
    const char *why; /* A sentence, if there is more to say. */
};
typedef void (*gov_each_cb)(void *owner, const struct gov_each_result *result);

/* Asks for @n of what view_each_lacking() has found, in that order. @cb may be NULL. It is called
 * exactly once, never before this returns, unless gov_each_cancel() comes first. */
struct gov_each *gov_each(struct gov_worker *w, const struct view_each *what, size_t n,
                          gov_each_cb cb, void *owner);
void gov_each_cancel(struct gov_each *e);

#endif /* NODE_GOV_LEASE_EACH_EACH_H_ */
