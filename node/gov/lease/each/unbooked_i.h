/* What unbooked.c and unbooked_book.c share. */
#ifndef NODE_GOV_LEASE_EACH_UNBOOKED_I_H_
#define NODE_GOV_LEASE_EACH_UNBOOKED_I_H_

#include "node/gov/lease/each/unbooked.h"
#include "node/gov/lease/manager.h"

#define UNBOOKED_OPEN ((uint64_t)1 << 63) /* In the id of a charge that the manager has not had. */

struct debt {
    i128 open, spent;
    i128 ceiling;     /* -1 if there is no room for the value. */
    i128 left, limit; /* For refusals. The first includes the debt, and the unused lease. */
    int64_t resets_at_ms;
    uint64_t until_us; /* The ceiling admits requests until then; 0 if it has none. */
    uint32_t wid;      /* The window of the ceiling. */
    i128 ended_unused; /* What was left of the ceiling when the window before that ended. */
    bool is_asked;
    size_t refs;         /* Its charges, and the debts that point at it. */
    struct debt *total;  /* Of its budget, or NULL if it is that. */
    struct debt *team;   /* Counts the values that the team's quota lacks; NULL if it is none. */
    struct list settled; /* Its charges, by @of_debt. Thread: raft. */
};

struct charge {
    struct letter letter;
    struct list link, of_debt;
    struct gov *gov;
    struct debt *debt;
    int64_t end_ms; /* Of its window, once the manager has it. */
    uint32_t wid;   /* The window of the ceiling that admitted it. */
    struct book_charge pub;
    char texts[];
};

struct unbooked {
    pthread_mutex_t lock;
    struct strmap debts; /* By PARENT/VALUE, PARENT, and "PARENT TEAM". */
    size_t n_charges, max;
    uint32_t inc;
    uint64_t count;
    /* Thread: raft. */
    struct gov *gov;
    struct list charges; /* The settled ones, by id. */
    i128 sent;           /* Those up to this id may have been booked, and never change. */
    struct batch *batch; /* Changes of the journal that nothing waits for, or NULL. */
    struct db_write write;
    struct submit submit;
    bool is_writing, is_submitting;
    struct loop_task wake;
    size_t sweep_at;
    void (*drained)(struct gov *g); /* Set while a node that stops is booking. */
    struct timer drain_timer;
    uint64_t drain_until_ms;
};

/* The caller holds the lock. */
void unbooked_owe(struct debt *d, i128 open, i128 spent);
i128 unbooked_new_id(struct unbooked *u, uint64_t flag);
void unbooked_free(struct charge *c);
void unbooked_append(struct unbooked *u, struct charge *c);
void unbooked_drop(struct unbooked *u, struct charge *c);

void unbooked_sweep(struct unbooked *u); /* Frees some debts that nothing needs. */

#endif /* NODE_GOV_LEASE_EACH_UNBOOKED_I_H_ */
