/* Turns the course of one call into events for its target's machines (blame.h), and learns what is
 * usual there. A call gives at most one answer and one strike. Headers and keep-alives are no
 * output, and a first token is no answer, because a stream can stall after it. Time is passed in.
 * Thread: the call's. */
#ifndef NODE_GOV_HEALTH_WATCH_H_
#define NODE_GOV_HEALTH_WATCH_H_

#include "node/gov/health/health.h"

#define HEALTH_TICK_MS 1000

struct health_watch {
    /* The caller sets these, and zeroes the rest. */
    struct health_record *record;
    struct health_scope of;
    uint64_t sent_us;
    bool ignores_silence;    /* Its route accepts long waits. */
    bool is_last;            /* Its request has no other target. */
    bool was_paused;         /* It tests a pause. */
    bool is_light;           /* It may be answered while the model does not run. */
    bool has_bad_credential; /* That is known, and there are others, so the target is spared. */

    uint64_t first_us;                /* Its first output; 0 until then. */
    uint64_t output_us, bytes;        /* Its latest output, and the size of all of it. */
    uint64_t progress_us, step_bytes; /* The same for the latest that was enough to be progress. */
    uint64_t gap_us;                  /* The longest time without progress. */
    int probed;                       /* The highest enum health_need that a probe has met. */
    bool is_waiting, is_answered, is_struck, is_counted;
    bool has_left; /* Its client has left it without output. */
};

struct target_health {
    /* Percentiles of the last 100 times to the first output; 0 without history. A usual call has
     * its first output, or without streaming its response, within the first. */
    uint64_t p80_us, p99_us;
    uint64_t late_us, early_us; /* See usual_late_us() and usual_early_us(). Neither is ever 0. */
    unsigned n_samples;         /* One is history enough: a race allows for how few they are. */
    uint64_t answered_us;       /* Its latest answer or passed probe on this node; 0 means never. */
    bool is_suspect;            /* It has had a strike or has been out within the last 60 s. */
    bool is_out;                /* It is ejected. That includes the time of its trials. */
    bool is_trial;              /* This call is to find out whether it is back. */
    bool has_failing_probes;
    bool has_lost_calls; /* Among its last 32 on this node, and since it was last out. */
};
/* Leaves @is_trial to the caller. @r is NULL for a target of which nothing is known. */
struct target_health health_of_target(struct health_record *r, struct health_scope of,
                                      bool ignores_silence, uint64_t now_us);

/* It has output for the first time. */
void health_watch_on_output(struct health_watch *w, uint64_t now_us);
/* Its response is complete. */
void health_watch_on_answer(struct health_watch *w, uint64_t now_us);
/* One of these two follows every HEALTH_TICK_MS. A pause is not the provider's doing. @bytes is the
 * size of a stream's output so far. Returns the enum health_need of the call. */
int health_watch_on_tick(struct health_watch *w, uint64_t bytes, uint64_t now_us);
void health_watch_on_pause(struct health_watch *w, uint64_t now_us);
/* Whether, just after its tick, it has made no progress for longer than its target's streams do.
 * That is long before the strike, so it may be wrong, and only keeps money for a fallback. */
bool health_watch_seems_stalled(const struct health_watch *w, uint64_t now_us);

struct health_strike {
    enum incident_cause cause;
    bool is_lost, is_nobodys; /* As in struct health_event. */
};
/* It has failed, or has lost a race. */
void health_watch_on_strike(struct health_watch *w, struct health_strike s, uint64_t now_us);
/* Its client has given up. The call may go on. */
void health_watch_on_left(struct health_watch *w, uint64_t now_us);
/* Returns the enum health_need of a call whose client is leaving. No request may be left to ask for
 * a probe later, so a shorter silence is enough. */
int health_watch_last_need(struct health_watch *w, uint64_t now_us);
void health_watch_end(struct health_watch *w);

/* The probe that @w stands for has been completed. It passes unless it has had a strike. */
void health_watch_on_probe_answer(struct health_watch *w, uint64_t now_us);
void health_watch_on_probe_strike(struct health_watch *w, struct health_strike s, uint64_t now_us);
/* It was rejected, or could not be sent. */
void health_watch_on_probe_unclear(struct health_watch *w, uint64_t now_us);

#endif /* NODE_GOV_HEALTH_WATCH_H_ */
