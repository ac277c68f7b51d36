/* Silence: a target accepts requests and produces nothing. A circuit breaker learns only from
 * attempts that end, which takes ten minutes by default.
 *
 *   answering --attempts wait far longer than usual--> a probe is due --it waits too--> silent
 *       ^------------------ any output, or a response to a probe -------------------------/
 *
 * The state is the latest time of each enum health_sign, so the nodes of a region can merge what
 * they know in any order. Thread: any. */
#ifndef NODE_GOV_HEALTH_SILENCE_H_
#define NODE_GOV_HEALTH_SILENCE_H_

#include <stdatomic.h>

#include "raft/state/breaker.h"

#define SILENCE_TICK_MS    1000    /* An attempt looks for progress this often. */
#define SILENCE_STAGGER_US 2000000 /* The nodes' turns to probe are spread over this time. */

struct silence {
    _Atomic uint64_t at_us[HEALTH_SIGN_N_];  /* In the region; 0 means never. */
    _Atomic uint64_t own_us[HEALTH_SIGN_N_]; /* On this node. */
    _Atomic uint64_t report_until_us;        /* Until then the leader is sent @own_us. */
    _Atomic uint64_t usual_us;               /* The usual wait for the first output. */
    /* For how long some attempt has been waiting since the last answer, up to @counted_us. */
    _Atomic uint64_t quiet_us, counted_us;
    _Atomic uint64_t since_us;     /* When the first probe of this silence was sent. */
    _Atomic uint64_t recovered_us; /* When an answer last ended an unusual wait. */
    _Atomic uint64_t claimed_us;   /* Until then a worker is preparing a probe. */
    /* Attempts that have had no output for a tick, on this node and on all nodes. */
    _Atomic uint32_t waiting, all_waiting;
    bool is_logged; /* Thread: raft. */
};

static inline bool silence_is_confirmed(const struct silence *s)
{
    return atomic_load(&s->at_us[HEALTH_SIGN_SILENT]) >
           atomic_load(&s->at_us[HEALTH_SIGN_ANSWERED]);
}

/* Records the first output of an attempt that began at @began_us. */
void silence_learn(struct silence *s, uint64_t began_us, uint64_t now_us);
/* An attempt has had output. */
void silence_on_output(struct silence *s, uint64_t now_us);
/* An attempt has had none for a tick. */
void silence_on_wait(struct silence *s, uint64_t now_us);
/* Records a step of this node's probe, which has happened at @at_us. */
void silence_on_probe(struct silence *s, enum health_sign sign, uint64_t at_us, uint64_t now_us);

/* Returns how long a probe may wait before it counts as silent. */
uint64_t silence_probe_wait_us(const struct silence *s);
/* A probe that @is_costly leaves much doubt in a hard budget, and is therefore repeated less. */
bool silence_probe_is_due(const struct silence *s, uint64_t stagger_us, bool is_costly,
                          uint64_t now_us);
/* Returns true for only one of the workers that find a probe due. */
bool silence_claim(struct silence *s, uint64_t now_us);

/* Sets the signs and the waiting attempts of @c. Returns false if there is nothing to report. */
bool silence_report(const struct silence *s, uint64_t now_us, struct health_cell *c);
void silence_merge(struct silence *s, const struct health_cell *c, uint64_t now_us);
/* Ends a silence that no probe has confirmed for a long time. */
void silence_expire(struct silence *s, uint64_t now_us);
void silence_forget(struct silence *s);

#endif /* NODE_GOV_HEALTH_SILENCE_H_ */
