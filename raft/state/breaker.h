/* Circuit breakers: the log's record that a region avoids a cell, which is one model at one
 * provider, because of its errors. They have events, and decide nothing: nodes follow their health
 * machines (node/gov/health/machine.h). The leader opens and closes them (health_policy.h).
 *
 *   (none) --TRIP--> OPEN --CLOSE--> (none)
 *
 * Logs up to feature level 12 also have PROBE and PROBED, with their stages and tokens. */
#ifndef RAFT_BREAKER_H_
#define RAFT_BREAKER_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/levels.h"
#include "base/limits.h"
#include "base/slice.h"
#include "raft/command/ops.h"
#include "raft/state/incidents/incident.h"

#define BREAKERS_MAX         4096 /* Open at once; more are not agreed on: nodes judge alone. */
#define BREAKER_BACKOFF_MS   1000 /* Doubles with each trip in a row, up to: */
#define BREAKER_BACKOFF_MAX  60000
#define BREAKER_URGENT_MS    4000  /* The longest back-off before an urgent probe. */
#define BREAKER_PROBE_MS     30000 /* A token's life: a first byte may take long. */
#define BREAKER_GOOD_PROBES  2
#define BREAKER_RAMP_MS      6000 /* 5, 25 and 50 percent of the requests, 2 s each. */
#define BREAKER_RAMP_STEP_MS 2000

enum breaker_stage { BREAKER_OPEN = 1, BREAKER_PROBING = 2, BREAKER_RAMP = 3 };
struct breaker {
    struct slice key;
    struct slice cell, region; /* "openai/gpt-4o", "eu-west" or "" */
    enum breaker_stage stage;
    uint32_t trips;    /* In a row. */
    uint32_t good;     /* Probes that went well in a row. */
    uint64_t token;    /* PROBING; else 0. */
    uint32_t node;     /* PROBING: whose it is (fsm_member_by_node()); else 0. */
    int64_t since_ms;  /* Of the present state. */
    int64_t until_ms;  /* OPEN: no probe before; PROBING: the token ends; RAMP: it is over. */
    uint64_t incident; /* The id of its incident; 0 if it has none. */
};

/* @out holds BREAKER_KEY_BYTES; names are at most NAME_BYTES_MAX. */
struct slice breaker_key(char *out, struct slice cell, struct slice region);

/* --- reading the state --- */
struct fsm;
const struct breaker *breaker_get(const struct fsm *f, struct slice key);
const struct breaker *breaker_next(const struct fsm *f, const struct breaker *after);
/* Those of one cell, region by region: NULL after the last. */
const struct breaker *breaker_of(const struct fsm *f, struct slice cell,
                                 const struct breaker *after);
size_t breaker_count(const struct fsm *f);
/* The name of who holds the token; "" when nobody does. */
struct slice breaker_owner(const struct fsm *f, const struct breaker *b);
/* The part of a cell's name before the model. A cell of active checks has only that. */
static inline struct slice breaker_provider(struct slice cell)
{
    return slice_of(cell.p, slice_find(cell, '/'));
}
/* The part after the provider, or "". */
static inline struct slice breaker_model(struct slice cell)
{
    const size_t at = slice_find(cell, '/');

    return at < cell.n ? slice_of(cell.p + at + 1, cell.n - at - 1) : SLICE("");
}
/* What @b is to its incident. */
struct incident_symptom breaker_symptom(const struct breaker *b);
/* Another number whenever one has changed. */
uint64_t breaker_version(const struct fsm *f);

/* For the state machine: the provider has been deleted. */
void breaker_drop_provider(struct fsm *f, struct slice provider);

/* --- what nodes and the leader tell each other of providers --- */

/* Once a second, and at once when one says "too many requests". Not in the log: what is lost comes
 * again with the next message, or is learned anew by the next request. Decoded form;
 * raft/link/health_wire.c encodes it. */
#define HEALTH_CELLS_MAX    4096  /* In one message, and known to anybody. */
#define HEALTH_WINDOW_S     10    /* The leader judges by what was told within it. */
#define HEALTH_COOL_MS      60000 /* At most: then one request tries, whatever the provider said. */
#define HEALTH_JITTER_MS    20    /* Two pauses whose ends are so close are the same. */
#define HEALTH_FREE_MS      10000 /* After a pause that was over too soon the next is doubted. */
#define HEALTH_SYMPTOMS_MAX 1024  /* In one message, and as many moves. */
#define HEALTH_USUALS_MAX   256   /* In one message. */
#define HEALTH_COUNTS_MAX   1000000u

enum health_verdict { HEALTH_UNCHECKED, HEALTH_UP, HEALTH_DOWN }; /* Of active checks. */

struct health_cell {
    struct slice cell; /* "openai/gpt-4o"; for active checks "openai" */
    /* To the leader: answers since the last message. From it: within the window, of all nodes. */
    uint32_t good, bad;
    uint32_t waiting; /* Attempts without output at the sender; from the leader, at all nodes. */
    uint32_t cool_ms; /* It takes nothing for so long, it says; 0: it has not said so. */
    bool cool_over;   /* It takes requests again. */
    bool is_news;     /* From the leader: only about a pause. */
    bool has_errors;  /* To the leader: the sender has ejected it for its errors. */
    bool checks; /* To the leader: the sender can run the checks. From it: the receiver does. */
    enum health_verdict verdict; /* The sender's; from the leader, the region's. */
    uint32_t first_us, token_us; /* Likewise, its latency. */
};
/* A node has ejected or restored some of a cell's calls. The leader tells its region. */
struct health_move {
    struct slice cell;
    uint64_t credential;       /* As in struct health_scope. */
    uint8_t class;             /* Its number between nodes; see share.c. */
    enum incident_cause cause; /* INCIDENT_NONE if it is back. */
    uint32_t age_ms;           /* Nodes share no clock. */
};
/* To the leader, for incidents: a state that diverts traffic, or else diverted requests. */
struct health_symptom {
    struct slice cell, credential; /* The latter may be "". */
    enum incident_cause cause;     /* INCIDENT_NONE unless it is a state. */
    bool is_confirmed;             /* A probe has failed. */
    uint32_t age_ms;
    struct slice to;     /* The cell that has got them, or "". */
    uint32_t n_diverted; /* Since the last message. */
};
/* A node's times to the first output for one class, or if @n is 0 the question for them. */
struct health_usual {
    struct slice cell;
    struct slice asker; /* The leader names it when it passes the question on. */
    uint8_t class;      /* As in struct health_scope. */
    uint32_t n, p80_ms, p99_ms;
};
struct health_report {
    struct slice node; /* Who tells; "" from the leader. */
    struct health_cell *cells;
    size_t n;
    struct health_symptom *symptoms;
    size_t n_symptoms;
    struct health_move *moves;
    size_t n_moves;
    struct health_usual *usuals; /* Only questions, or only the answers for one node. */
    size_t n_usuals;
};

#endif /* RAFT_BREAKER_H_ */
