/* The machines of one target (machine.h): which of them hear of an event, and what they mean for a
 * request together. The whole target always has one. A class, a team's class and a credential get
 * theirs with their first strike, and lose it when they are well again. Time is passed in.
 * Thread: any; a record's machines share a lock. */
#ifndef NODE_GOV_HEALTH_BLAME_H_
#define NODE_GOV_HEALTH_BLAME_H_

#include <pthread.h>

#include "node/gov/health/machine.h"

struct health_part {
    struct health_machine machine;
    uint64_t told_us; /* When it last made a move that other nodes should follow; or 0. */
};
struct health_machines { /* Only this folder looks inside. */
    pthread_mutex_t lock;
    struct health_part *parts; /* The first is that of the whole target. */
    size_t n;
    uint64_t own_pause_us;     /* The end of the pause that this node was told itself. */
    bool has_ended_pause;      /* The leader has yet to hear that. */
    uint64_t probing_until_us; /* Until then no further probe is sent, */
    uint64_t resting_until_us; /* only those for a recovery are, */
    uint64_t thrifty_until_us; /* and only urgent ones are. */
    uint64_t passed_us;        /* When a probe last passed. */
};
struct health_machines *health_machines_new(void);
void health_machines_free(struct health_machines *ms);
void health_machines_forget(struct health_record *r);

void health_feed(struct health_record *r, struct health_event e);

struct health_standing {
    enum health_way way;       /* It is never HEALTH_PROBE. */
    enum incident_cause cause; /* Why it is ejected, or INCIDENT_NONE. */
    uint64_t since_us;         /* When that began, or else when it last came back. */
    uint64_t cool_until_us;
    bool is_suspect, has_lost_calls, has_several_strikes;
    bool is_shared; /* It is ejected for more than this team. */
    bool is_due;    /* The next request should test it. */
    bool has_lost_probes;
};
/* What holds for a call @of a team, a class and perhaps a credential. */
struct health_standing health_ask(struct health_record *r, struct health_scope of,
                                  bool ignores_silence, uint64_t now_us);
/* The same for the machine of one credential alone. */
struct health_standing health_ask_credential(struct health_record *r, uint64_t credential,
                                             uint64_t now_us);
/* Returns true for only one of the requests that find a trial, or the test of a pause, due. If that
 * is not sent, HEALTH_TRIAL_UNSENT gives it back. */
bool health_claim(struct health_record *r, struct health_scope of, bool ignores_silence,
                  uint64_t now_us);

/* --- probes --- */

#define HEALTH_PROBE_TOKENS 16 /* The lowest limit that all hosts accept; it shows a stall. */

enum health_need {
    HEALTH_NO_PROBE,
    HEALTH_ROUTINE_PROBE, /* It may be left out to save money. */
    HEALTH_URGENT_PROBE
};
struct health_order {
    enum health_need need;
    uint64_t credential; /* The one in question, or 0. */
    bool is_recovery;    /* It may end an ejection. */
    bool has_second;     /* Another kind of probe follows if it is slow or fails. */
};
/* Returns the probe that a request @of should send. @own is what its own call needs. */
struct health_order health_probe_order(struct health_record *r, struct health_scope of,
                                       enum health_need own, uint64_t now_us);
/* Returns true for only one of the workers that have got an order. */
bool health_probe_claim(struct health_record *r, uint64_t now_us);
/* Routine probes have used up their money. */
void health_probe_save(struct health_record *r, uint64_t now_us);
/* Returns the time within which a probe must be complete. */
uint64_t health_probe_deadline_us(struct health_record *r, uint64_t now_us);

#endif /* NODE_GOV_HEALTH_BLAME_H_ */
