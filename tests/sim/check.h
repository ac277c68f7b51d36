/* What must hold after every step, and what must come true after healing. */
#ifndef TESTS_SIM_CHECK_H_
#define TESTS_SIM_CHECK_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "base/money.h"
#include "raft/state/fsm.h"

#define CHECK_T0_MS 1790002770000ll /* 30 s before an hour ends: windows roll during a run. */
#define CHECK_KEYS  3

struct sim_node;

struct check_charge { /* One account that a request is charged to. */
    uint64_t acct;
    uint32_t wid;
    enum unit unit;
    int64_t bound;
    bool is_drawn; /* From an overdraft, so no lease covers it. */
};

void check_init(void);
/* A node took part in something. */
void check_node(struct sim_node *n);
/* An entry was applied by somebody. */
void check_applied(const struct fsm *f, uint64_t index, struct slice entry);
/* The reference: what has been committed, applied once. NULL before the first entry. */
const struct fsm *check_reference(void);
uint64_t check_reference_index(void);
/* Money: at the provider's, from admission on at its bound, then at the bill. */
void check_admitted(const struct check_charge *c);
void check_billed(const struct check_charge *c, i128 cost);
/* Lives. */
void check_starting(struct sim_node *n);
void check_started(struct sim_node *n);
void check_refused(struct sim_node *n, int rv);
/* The next start of @n meets a flipped bit, and must refuse. */
void check_flip(struct sim_node *n);
/* No requests any more: what is held must come back. */
void check_quiet(void);
bool check_is_quiet(void);
/* Everything is equal and at rest; else @why says what is not yet. */
bool check_converged(char *why, size_t cap);
void check_say_state(void); /* To the log. */
/* A write was acknowledged. */
void check_acknowledged(struct slice name, uint64_t revision);

#endif /* TESTS_SIM_CHECK_H_ */
