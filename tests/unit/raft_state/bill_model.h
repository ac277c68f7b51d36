/* A hard budget against a model that knows what the provider has billed, and none of the ledger's
 * arithmetic. It reads the budget's status, as an admin does. */
#ifndef TESTS_UNIT_RAFT_STATE_BILL_MODEL_H_
#define TESTS_UNIT_RAFT_STATE_BILL_MODEL_H_

#include <stdint.h>

enum bill_fault {
    BILL_RIGHT,
    BILL_NOT_COVERED,      /* The provider has billed more than the budget counts. */
    BILL_OVER_LIMIT,       /* Credit was granted beyond the limit. */
    BILL_REPORTED_UNSURE,  /* Reported usage is shown as unconfirmed, or was given back. */
    BILL_UNSURE_CONFIRMED, /* What nobody has vouched for is shown as confirmed. */
    BILL_DOUBT_WRONG,      /* Doubt is lost, or exceeds what lost calls have counted. */
    BILL_OVERRUN_STAYS,    /* A refund has left overrun that it should have taken. */
    BILL_REPAIR_SPENDS,    /* The upgrade has changed what counts as spent. */
    BILL_FAULT_N_
};

struct bill_verdict {
    enum bill_fault fault; /* The first one. */
    const char *step;      /* After which it showed. */
    int n_steps;
};

/* Starts at the level @from, and goes to @to on the way. */
struct bill_verdict bill_model_run(uint64_t seed, uint32_t from, uint32_t to);
/* Goes to the highest level, and fails the test at a fault. */
void bill_model_require(uint64_t seed, uint32_t from);

#endif /* TESTS_UNIT_RAFT_STATE_BILL_MODEL_H_ */
