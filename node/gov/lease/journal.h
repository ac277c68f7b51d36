/* The node's ledger journal (column family `journal`): what recovery needs to say what an
 * incarnation really used (strict mode).
 *
 *   I                                        -> inc u32 | registered u32 | seq u64 [| token u64]
 *   all integers of keys big endian, of values little endian
 *   R | inc u32 | worker u16 | rid u64       -> n u8 | n x (acct u64 | wid u32 | bound i128)
 *                                               | hour u32 | dollars i128 | 7 x (len u8 | text)
 *   a reservation that is open, and whose it is
 *   S | inc u32 | worker u16 | acct u64 | wid u32 -> spent i128
 *   settled by that worker, cumulative
 *   O | inc u32 | worker u16 | acct u64 | wid u32 -> over i128 [| estimated i128 | doubt i128]
 *   ... and what went beyond all credit: overruns, and all of soft budgets; then two parts of all
 *   that the worker has settled, which older versions ignore
 *   T | inc u32 | worker u16 | acct u64 | wid u32 -> settled i128
 *   as S, but within the mark, whose rest is doubt
 *   W | inc u32 | 0 u16 | acct u64 | wid u32 -> mark i128
 *   all workers together never use more
 *   U | inc u32 | worker u16 | hour u32 | 7 x (len u8 | text) -> 5 x u64 | cost i128
 *   usage cell, cumulative
 *   V | id 16 bytes                          -> struct book_charge
 *   spent for a value of `each`, in any incarnation, and not booked yet (each/unbooked.h)
 *
 * RES (put R) is durable before its request is forwarded; SET (delete R, put S and U) is one atomic
 * batch and never waited for. So at any crash: used <= sum of S + sum of open R. In watermark mode
 * a life has W instead: durable before the credit below it is used, so used <= W. A clean stop
 * replaces W by S (mark_make_exact). After a kill, the live journal replaces W and R. */
#ifndef NODE_GOV_JOURNAL_H_
#define NODE_GOV_JOURNAL_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/money.h"
#include "raft/command/cmd.h"
#include "raft/state/each/ledger_book.h"
#include "storage/db.h"

struct journal_meta {
    uint32_t inc;        /* The newest incarnation that was begun. */
    uint32_t registered; /* The newest that the ledger has confirmed. */
    uint64_t seq;        /* The newest SYNC that may have left. */
    uint64_t token;      /* Of the live journal (live/live.h); 0 after a clean stop. */
};
void journal_put_meta(struct batch *b, const struct journal_meta *m);

struct journal_item {
    uint64_t acct;
    uint32_t wid;
    i128 bound;
};
void journal_put_res(struct batch *b, uint32_t inc, unsigned worker, uint64_t rid,
                     const struct journal_item *items, size_t n, const struct sync_cell *open);
void journal_del_res(struct batch *b, uint32_t inc, unsigned worker, uint64_t rid);
void journal_put_sum(struct batch *b, uint32_t inc, unsigned worker, uint64_t acct, uint32_t wid,
                     i128 spent);
struct journal_over {
    i128 over, estimated, doubt;
};
void journal_put_over(struct batch *b, uint32_t inc, unsigned worker, uint64_t acct, uint32_t wid,
                      const struct journal_over *o);
void journal_put_settled(struct batch *b, uint32_t inc, unsigned worker, uint64_t acct,
                         uint32_t wid, i128 settled);
/* Deletes a record of the type 'S', 'O', 'T' or 'W'. */
void journal_del_total(struct batch *b, char type, uint32_t inc, unsigned worker, uint64_t acct,
                       uint32_t wid);
#define JOURNAL_NO_WORKER 0xffff
#define JOURNAL_CARRIED   0xfffe /* Of cells: from lives before (carryover.c). */
void journal_put_mark(struct batch *b, uint32_t inc, uint64_t acct, uint32_t wid, i128 mark);
void journal_drop_marks(struct batch *b, uint32_t inc);
void journal_put_cell(struct batch *b, uint32_t inc, const struct sync_cell *c);
void journal_del_cell(struct batch *b, uint32_t inc, const struct sync_cell *c);
/* Deletes that worker's cells of hours @from to, not with, @to. */
void journal_drop_hours(struct batch *b, uint32_t inc, unsigned worker, uint32_t from, uint32_t to);
void journal_put_charge(struct batch *b, const struct book_charge *c);
void journal_del_charge(struct batch *b, i128 id);
/* Deletes everything of incarnations below @inc, except for their charges. */
void journal_drop_before(struct batch *b, uint32_t inc);

/* What an earlier life left. finals and cells of incarnation meta.registered. */
struct journal_past {
    bool found;    /* There is a journal. */
    bool is_exact; /* The live journal has completed it. */
    struct journal_meta meta;
    struct cmd_final *finals;
    size_t n_finals;
    size_t n_open; /* Reservations that were open. */
    struct sync_cell *cells;
    size_t n_cells;
    struct book_charge *charges; /* By id. */
    size_t n_charges;
};

/* Record by record, in the order of keys: a pure reader of what a disk says. */
struct journal_reader {
    struct arena *arena;
    struct journal_past *past;
    size_t finals_alloc, cells_alloc, charges_alloc;
    struct journal_marked {
        i128 mark, settled;
    } *marked;       /* For each final, the sums of its records W and T. */
    uint32_t *index; /* A hash table of 2 * finals_alloc places in the finals, counted from 1. */
    bool bad;
    char bad_type;
};
void journal_read_begin(struct journal_reader *l, struct arena *arena, struct journal_past *ret);
bool journal_read(struct journal_reader *l, struct slice key,
                  struct slice value); /* False: stop. */
int journal_read_end(struct journal_reader *l,
                     struct errmsg *err); /* Q_ECORRUPT names the record. */
/* Blocking. In @arena. Q_ECORRUPT names the record. @live may be NULL. */
struct live;
int journal_load(struct db *db, const struct live *live, struct arena *arena,
                 struct journal_past *ret, struct errmsg *err);

#endif /* NODE_GOV_JOURNAL_H_ */
