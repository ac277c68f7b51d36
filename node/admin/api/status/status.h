/* The status of a key, provider, webhook or evaluator: what its next use would meet.
 * Thread: Raft loop, and then the worker of a listing. */
#ifndef NODE_ADMIN_API_STATUS_STATUS_H_
#define NODE_ADMIN_API_STATUS_STATUS_H_

#include "node/admin/api/api_i.h"
#include "node/admin/api/budgets.h"
#include "node/gov/view/view.h"

struct status {
    const char *state;
    const char *reason; /* A clause without a period, or NULL if all is well. */
};

struct status_report { /* The state of one call, in its arena. */
    struct budget_report budgets;
    struct view *view;
    int64_t now_ms;
    /* By a resource's name: what only the Raft loop or the records know, as a struct status. */
    struct strmap known;
    bool lacks_records; /* The query for that has failed. */
    void (*then)(struct call *c, struct status_report *r);
};

bool status_exists(enum kind k);
/* Gathers what the resources of c->kind need. It then calls @then on the Raft loop, with NULL if
 * the call has not asked for a status. Otherwise status_end() must follow. */
void status_begin(struct call *c, void (*then)(struct call *c, struct status_report *r));
void status_end(struct status_report *r);
/* Texts are allocated in @a. */
struct status status_of(struct status_report *r, const struct resource *of, struct arena *a);
/* Writes the member `status`. */
void status_write(struct status s, struct jsonw *w);

/* --- what each kind contributes --- */

struct status applies_key_status(const struct status_report *r, struct slice id, struct arena *a);
/* Adds the least healthy model of each provider to r->known. */
void health_find_providers(struct status_report *r);
/* Adds the evaluators whose latest sample has failed to r->known, and then calls r->then. */
void status_find_evaluators(struct status_report *r);
struct status status_of_evaluator(const struct status_report *r, const struct resource *of,
                                  struct arena *a);

#endif /* NODE_ADMIN_API_STATUS_STATUS_H_ */
