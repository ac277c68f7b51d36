/* Time is a parameter: production reads the kernel, the simulator counts by itself.
 *
 * A node's wall clock may be wrong, so each use of time picks one of these:
 *
 *   clock_mono_ms       durations and timeouts
 *   clock_cluster_ms    timestamps, schedules, and the start of a credential's lifetime
 *   clock_confirmed_ms  deletion, and anything else that cannot be undone
 *   clock_expiry_ms     whether a credential has expired
 *   clock_wall_ms       logs, and exchanges with other systems, such as signing a request */
#ifndef BASE_CLOCK_H_
#define BASE_CLOCK_H_

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct clock;
struct clock_ops {
    uint64_t (*mono_us)(struct clock *c); /* Never goes back; counts while the machine sleeps. */
    int64_t (*wall_ms)(struct clock *c);  /* Unix time. */
};
struct clock {
    const struct clock_ops *ops;
    /* The last clock_report. All are 0 before the first. */
    _Atomic int64_t offset_ms, confirmed_ms, expired_ms, rewound_ms;
    _Atomic bool is_synced;
};

/* CLOCK_BOOTTIME and CLOCK_REALTIME. Thread: any. */
struct clock *clock_system(void);

static inline uint64_t clock_mono_us(struct clock *c)
{
    return c->ops->mono_us(c);
}
static inline uint64_t clock_mono_ms(struct clock *c)
{
    return c->ops->mono_us(c) / 1000;
}
static inline int64_t clock_wall_ms(struct clock *c)
{
    return c->ops->wall_ms(c);
}

#define CLOCK_TOLERANCE_MS 5000 /* A wall clock this close to the cluster's time stands for it. */
#define CLOCK_SKEW_S_MAX   30   /* A larger difference is reported as a fault. */

struct clock_report {  /* What consensus knows (raft/cluster/timekeeper.c). */
    int64_t offset_ms; /* The cluster's time minus the monotonic clock. */
    bool is_synced;    /* Otherwise no leader has been heard, and the offset is a lower bound. */
    int64_t confirmed_ms;
    int64_t expired_ms; /* Credentials count as expired up to this time in any case. */
    int64_t rewound_ms;
};
void clock_publish(struct clock *c, const struct clock_report *r);

/* The cluster's time at the moment when the two clocks read @mono_ms and @wall_ms. */
static inline int64_t clock_cluster_at(struct clock *c, uint64_t mono_ms, int64_t wall_ms)
{
    const int64_t now_ms = (int64_t)mono_ms + c->offset_ms;

    if (wall_ms < now_ms - CLOCK_TOLERANCE_MS) {
        return c->offset_ms != 0 ? now_ms : wall_ms;
    }
    return wall_ms > now_ms + CLOCK_TOLERANCE_MS && c->is_synced ? now_ms : wall_ms;
}
int64_t clock_cluster_ms(struct clock *c);

/* The later of the wall clock and the cluster's time. It needs no quorum to advance. */
static inline int64_t clock_expiry_at(struct clock *c, uint64_t mono_ms, int64_t wall_ms)
{
    const int64_t offset_ms = c->offset_ms, expired_ms = c->expired_ms;
    const int64_t now_ms = offset_ms != 0 ? (int64_t)mono_ms + offset_ms : 0;
    const int64_t later_ms = now_ms > wall_ms ? now_ms : wall_ms;

    return later_ms > expired_ms ? later_ms : expired_ms;
}
int64_t clock_expiry_ms(struct clock *c);

/* A time that a majority has confirmed to have passed. It stands still without a quorum, and is 0
 * until the node has its state and has heard from a leader or a majority. */
int64_t clock_confirmed_ms(struct clock *c);

/* By how much the cluster's time has been set back in all. A token that only its holder stores adds
 * this to its expiry, and so does its check, so that setting the time back does not revive it. */
static inline int64_t clock_rewound_ms(struct clock *c)
{
    return c->rewound_ms;
}

/* Civil time in UTC, pure integers, valid for years 1970 to 9999. */
struct civil {
    int year, month, day; /* month 1..12, day 1..31 */
    int hour, minute, second, ms;
};
void civil_from_ms(int64_t unix_ms, struct civil *ret);
int64_t civil_to_ms(const struct civil *c);
/* "2026-11-24T10:15:00Z"; @out holds CIVIL_TEXT_BYTES. */
#define CIVIL_TEXT_BYTES 32
void civil_text(int64_t unix_ms, char *out);
/* Parses RFC 3339 in UTC ("Z") or "YYYY-MM-DD"; Q_EINVAL otherwise. */
[[nodiscard]] int civil_parse(const char *text, int64_t *ret_unix_ms);
/* The same and the rest of RFC 3339, as programs write it: "2026-11-24T10:15:00.123+01:00". For
 * what people ask, not for what replicas must read alike. */
[[nodiscard]] int civil_parse_any(const char *text, int64_t *ret_unix_ms);

#endif /* BASE_CLOCK_H_ */
