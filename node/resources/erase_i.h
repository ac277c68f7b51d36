/* What the parts of an erasure share. Thread: raft. */
#ifndef NODE_RESOURCES_ERASE_I_H_
#define NODE_RESOURCES_ERASE_I_H_

#include "node/resources/erase.h"

/* These are the steps. Each goes on with the next. The first three fill e->things. */
void erase_search(struct erase *e);
void erase_find_tries(struct erase *e);
void erase_find_copies(struct erase *e);
void erase_send(struct erase *e);
void erase_report(struct erase *e); /* Sets e->kept, and finishes the erasure. */
void erase_finish(struct erase *e, int status, const char *why);

#define ERASE_PAGE 5000

void erase_find_owners(struct erase *e, const struct fsm *f); /* Fills e->owners. */
bool erase_is_owner(const struct erase *e, struct slice name);
/* The same, but also for the id of a deleted user who had @key. */
bool erase_is_owner_of(const struct erase *e, struct slice key, struct slice name);

void erase_add(struct erase *e, struct buf *things, enum erase_what what, struct slice id);
/* Erases a request apart from its span. @trace is the one that it has joined, or "". */
void erase_add_request(struct erase *e, struct slice team, struct slice id, struct slice trace);
void erase_note_call(struct erase *e, const struct row *r); /* @r is any erased record. */

struct erase_unsure {
    struct slice team, id, trace;
};
/* Reports the request or span @id as unattributed, unless it or @trace is erased after all. */
void erase_add_unsure(struct erase *e, struct slice team, struct slice id, struct slice trace);

/* Begins e->find in the erasure's team. */
void erase_query(struct erase *e, struct slice json, bool as_span,
                 void (*done)(struct trace_query *q));

/* Remembers that a trace, span or session of @team is erased. Returns false if that was known. */
bool erase_note(struct erase *e, struct slice team, enum erase_what what, struct slice id);
bool erase_is_noted(const struct erase *e, struct slice team, enum erase_what what,
                    struct slice id);

/* Returns @id as records and budgets have it: a user's address in lower case, in @room. */
struct slice erase_counted_id(const struct erase *e, struct slice id, char room[NAME_BYTES_MAX]);

#endif /* NODE_RESOURCES_ERASE_I_H_ */
