/* A worker's requests about child keys: a letter to the raft loop, and one back. Thread: worker. */
#ifndef NODE_GOV_CHILD_CALL_H_
#define NODE_GOV_CHILD_CALL_H_

#include "node/gov/lease/reserve.h"
#include "raft/state/child/child.h"

enum child_call_what {
    CHILD_CALL_CHANGE, /* Submits the command, and describes the child afterwards. */
    CHILD_CALL_GET,    /* Describes the child `id`. */
    CHILD_CALL_LIST    /* Lists the caller's children after `id`, which may be "". */
};
struct child_call_result {
    int status;
    const char *why;  /* If the state machine has refused; otherwise "". */
    bool is_new;      /* A child was created by this call, and not by an earlier one. */
    struct buf *json; /* The callback may take it. */
};
typedef void (*child_call_cb)(void *owner, const struct child_call_result *r);

/* @cmd is copied. @cb follows exactly once, never before returning, unless it is cancelled. */
struct child_call *child_call_start(struct gov_worker *w, enum child_call_what what,
                                    const struct child_cmd *cmd, child_call_cb cb, void *owner);
void child_call_cancel(struct child_call *c);

#endif /* NODE_GOV_CHILD_CALL_H_ */
