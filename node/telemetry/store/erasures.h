/* What has been erased in the cluster. An erasure names things of one team, and covers their rows
 * that arrived up to its time. Erasures come from the Raft log, so a node that was down learns of
 * them, and they are applied again to whatever a repair or a restore brings. Thread: any. */
#ifndef NODE_TELEMETRY_STORE_ERASURES_H_
#define NODE_TELEMETRY_STORE_ERASURES_H_

#include "node/telemetry/store/row.h"

#define ERASURE_ALL_TEAMS  "*"
#define ERASE_ID_BYTES_MAX 1024

/* The values are part of the log's format. */
enum erase_what {
    ERASE_TRACE, /* With its scores. A request outside any trace is a trace with its own id. */
    ERASE_SPAN,  /* With its scores. */
    ERASE_SCORE,
    ERASE_USER,
    ERASE_SESSION,
    ERASE_PROJECT,
    ERASE_ANONYMOUS, /* The rows of a trace that name no user. */
    ERASE_JOINED,    /* The revisions of a trace so far, from feature level 8 on. */
    ERASE_WHAT_N_
};
const char *erase_what_text(enum erase_what what);
/* A revision that is so much later than an erasure may still have been made before it applied. */
#define ERASURE_REVISION_US 5000000u

struct erasure {
    uint64_t no; /* Later erasures have higher numbers. */
    uint64_t until_us;
    struct slice team;
    struct slice things; /* From erasure_add_thing(). */
};
void erasure_add_thing(struct buf *things, enum erase_what what, struct slice id);
/* Consumes the next thing. Returns false at the end, or if it is malformed. */
bool erasure_next_thing(struct slice *things, enum erase_what *ret_what, struct slice *ret_id);
/* Returns the id by which an erasure of @what would name @r, or "". */
struct slice erasure_id_of(const struct row *r, enum erase_what what);
unsigned erasure_tag(enum erase_what what); /* The field that has that id, in a score. */
bool erasure_has_team(const struct erasure *e, struct slice team);

struct erasures;
/* The oldest erasures are forgotten while all take more than @bytes_max. */
struct erasures *erasures_new(size_t bytes_max);
void erasures_free(struct erasures *s);
/* Copies @e, unless it is not newer than the last. */
void erasures_add(struct erasures *s, const struct erasure *e);

/* In the following functions, an @s of NULL is empty. */
uint64_t erasures_last(struct erasures *s); /* The number of the newest erasure, or 0. */
/* The number of the newest erasure of more than scores that concerns @team, or 0. For
 * ERASURE_ALL_TEAMS, any team's counts. */
uint64_t erasures_last_of(struct erasures *s, struct slice team);
/* Whether one of those erasures of @team is from @at_us or later. */
bool erasures_any_since(struct erasures *s, struct slice team, uint64_t at_us);
bool erasures_cover(struct erasures *s, const struct row *r);
/* Removes the covered rows from @rows, after its first @from bytes. */
void erasures_filter(struct erasures *s, struct buf *rows, size_t from);
/* Replaces them with rows of no kind, so that the others keep their positions. Returns whether
 * there were any. */
bool erasures_blank(struct erasures *s, struct buf *rows);
/* Calls @each for the erasures after the number @after, oldest first, until it returns false.
 * Returns whether it did. @each must not use @s. */
bool erasures_each(struct erasures *s, uint64_t after,
                   bool (*each)(void *arg, const struct erasure *e), void *arg);

#endif /* NODE_TELEMETRY_STORE_ERASURES_H_ */
