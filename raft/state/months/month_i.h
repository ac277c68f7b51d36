/* The records of FSM_T_MONTH. Names in a key end with a zero byte, unless they are its last part.
 *
 *   'l' month, team, kind, used in, invoice, position, provider, model -> struct month_line
 *   't' month, team         -> struct month_team
 *   'v' month, provider     -> struct month_provider
 *   'i' month, number       -> struct month_invoice
 *   'c' month               -> struct month_close
 *   'f'                     -> the first hour that is not booked yet, after an upgrade
 *   'a', 'b', 'n', 'p', 'u' -> see month_account.c
 *   'r'                     -> see month_setting.c
 *   's', 'w'                -> see month_subject.c */
#ifndef RAFT_STATE_MONTH_MONTH_I_H_
#define RAFT_STATE_MONTH_MONTH_I_H_

#include "raft/state/fsm_i.h"
#include "raft/state/months/month.h"

#define MONTH_KEY_BYTES_MAX 1024
#define MONTH_CURSOR_KEY    SLICE("f")

struct month_key {
    size_t n;
    char bytes[MONTH_KEY_BYTES_MAX];
};
static inline struct slice month_key_slice(const struct month_key *k)
{
    return slice_of(k->bytes, k->n);
}
void month_key_begin(struct month_key *k, char tag, uint32_t month);
void month_key_add(struct month_key *k, struct slice bytes);
void month_key_name(struct month_key *k, struct slice name); /* With its zero byte. */
void month_key_u32(struct month_key *k, uint32_t v);
struct slice month_read_name(struct record_reader *r);
/* Returns the next record whose key starts with @prefix, and moves *@at as the iterators do. */
const struct table_rec *month_next(const struct fsm *f, const struct month_key *prefix,
                                   struct slice *at);
const struct table_rec *month_get(const struct fsm *f, const struct month_key *k);
void month_put(struct fsm *f, const struct month_key *k); /* With the value in f->value. */
void month_add_signed(struct buf *b, i128 v);
/* The counts of requests in @s, and its estimated cost. Usually that is one number. */
void month_requests_add(struct buf *b, const struct month_sums *s);
void month_requests_read(struct record_reader *r, struct month_sums *s);
/* Terms end a command or a record, and take no bytes if there are none. */
void month_terms_add(struct buf *b, const struct month_terms *t);
struct month_terms month_terms_read(struct record_reader *r);

/* A write invalidates the texts of all records that were read before it. */
bool month_line_get(const struct fsm *f, struct month_line *l); /* Fills in the sums. */
void month_line_put(struct fsm *f, const struct month_line *l); /* Removes a line without sums. */
void month_team_put(struct fsm *f, const struct month_team *t);
void month_provider_put(struct fsm *f, const struct month_provider *p);
void month_invoice_put(struct fsm *f, const struct month_invoice *i);
void month_close_put(struct fsm *f, uint32_t month, const struct month_close *c);

/* month_book.c: adds @l to its line, its team and its provider. Its texts are not the table's. */
void month_add(struct fsm *f, const struct month_line *l, struct slice org);
void month_sums_add(struct month_sums *to, const struct month_sums *s);

#endif /* RAFT_STATE_MONTH_MONTH_I_H_ */
