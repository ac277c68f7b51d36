/* What a node reports for incidents (raft/state/incidents/incident.h): the states of its records
 * that divert traffic, and where that traffic goes. Open breakers are missing, because the
 * leader knows them. Thread: raft, unless noted. */
#ifndef NODE_GOV_HEALTH_TROUBLE_H_
#define NODE_GOV_HEALTH_TROUBLE_H_

#include <stdatomic.h>

#include "raft/state/breaker.h"

/* One pause is no outage. A storm of 429s has paused a target for so many of the last seconds. */
#define TROUBLE_STORM_S  10
#define TROUBLE_WINDOW_S 32

struct health_record;
struct trouble { /* A part of each record. */
    struct {
        _Atomic(struct health_record *) to; /* NULL if the slot is free. */
        _Atomic uint32_t n;                 /* Since the last tick. */
        uint32_t n_held;                    /* Earlier ones, which wait for an incident to open. */
    } diverted[INCIDENT_DESTINATIONS_MAX];
    /* The enum incident_cause of the last failure, if that says more than INCIDENT_ERRORS. */
    _Atomic int refusal;
    uint64_t second;            /* The newest of the window. */
    uint32_t paused, diverting; /* A bit for each of its seconds. Bit 0 is the newest. */
};

/* A request goes to @to first, because of the state of @from. Thread: any. */
void trouble_divert(struct health_record *from, struct health_record *to);
/* Appends what there is to say of @r to the symptoms of @report. */
void trouble_report(const struct fsm *f, struct health_record *r, uint64_t now_us,
                    struct health_report *report);
/* Appends @s, if there is room. The owner of @report frees its symptoms. */
void trouble_add(struct health_report *report, struct health_symptom s);

#endif /* NODE_GOV_HEALTH_TROUBLE_H_ */
