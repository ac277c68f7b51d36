/* A note tells whose requests a cell of the user "other" has counted. It travels as a cell, but is
 * no usage of its own: it only adds to that user's totals (raft/state/totals/README.md).
 *
 * A note is not cumulative, and does not change once it is sent. Each worker numbers its notes, the
 * node reports them in that order, and the state machine ignores numbers that it has passed. So
 * nobody keeps a note after it is applied. From USAGE_LEVEL_USERS on. */
#ifndef RAFT_COMMAND_USAGE_NOTE_H_
#define RAFT_COMMAND_USAGE_NOTE_H_

#include "raft/command/sync.h"

#define USAGE_NOTE_WORKER  0x4000u /* In the worker's number. */
#define USAGE_NOTE_CARRIED 0x7fffu /* The worker of the notes from earlier incarnations. */
/* A node with so many unreported cells and notes makes no more notes. */
#define USAGE_NOTES_BACKLOG_MAX 100000

static inline bool usage_is_note(const struct sync_cell *c)
{
    return (c->worker & ~(USAGE_NOTE_WORKER - 1)) == USAGE_NOTE_WORKER;
}
/* Returns the mark of @d if merging keeps it, and otherwise "". */
struct slice usage_dims_kept_mark(const struct usage_dims *d);
/* Returns the tags of note @number about the cell with @dims: its mark, and the number. */
struct slice usage_note_tags(const struct usage_dims *dims, uint64_t number,
                             char out[USAGE_TEXT_BYTES_MAX]);
uint64_t usage_note_number(const struct sync_cell *note); /* 0 if it has none. */

#endif /* RAFT_COMMAND_USAGE_NOTE_H_ */
