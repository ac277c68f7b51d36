#include "raft/state/totals/totals.h"

#include "base/plant.h"
#include "raft/command/usage_note.h"
#include "raft/state/each/fsm_each_team.h"
#include "raft/state/quotas/fsm_quota.h"
#include "raft/state/totals/totals_i.h"

#define TOTALS_LIST_BITS  12   /* A team's counted users of a month are in so many lists. */
#define TOTALS_LIST_BYTES 8192 /* Eight times what a million users give each. */

/* --- the quota --- */

struct totals_quota { /* Of a team and month. */
    struct totals_key key;
    uint64_t n_users, limit;
    bool is_stale; /* `limit` may have changed since it was read, which takes a parse. */
};

static uint64_t totals_quota_revision(const struct fsm *f)
{
    return 2 * f->s.kind_revision[KIND_TEAM] + fsm_quota_enforced(f);
}

static void totals_quota_read(const struct fsm *f, struct slice team, uint32_t day,
                              struct totals_quota *ret)
{
    const struct table_rec *rec;
    struct record_reader r;

    totals_key_of_month(&ret->key, day, 'q');
    totals_key_add(&ret->key, team);
    rec = table_get(&f->tables[FSM_T_TOTAL_META], totals_key_slice(&ret->key));
    r = (struct record_reader){rec != NULL ? table_value(rec) : SLICE(""), false};
    ret->n_users = record_var(&r);
    ret->limit = record_var(&r);
    ret->is_stale = record_var(&r) != totals_quota_revision(f) || r.bad;
}

/* Clients can invent users, but not `user` resources. */
static bool totals_quota_has_room(const struct fsm *f, const struct totals_quota *q,
                                  struct slice user)
{
    return q->n_users < q->limit || fsm_get(f, KIND_USER, user, NULL);
}

struct totals_counted { /* Where a user is noted who counts in the quota of a month. */
    struct totals_key key;
    struct slice list;
    uint32_t hash; /* Little endian. */
};

/* Hashes answer this without the disk, and a collision only admits one user more. They are kept for
 * months that still have days. Older usage comes from rows, whose number has its own bound. */
static bool totals_is_counted(const struct totals *t, uint32_t team, struct slice user,
                              uint32_t day, struct totals_counted *ret)
{
    const uint64_t hash = slice_hash(user, team);
    const struct table_rec *rec;

    if (day < totals_span_start(totals_first_day(t), UINT32_MAX)) {
        return true;
    }
    totals_key_of_counted(&ret->key, day);
    totals_key_u32(&ret->key, team);
    totals_key_u32(&ret->key, (uint32_t)(hash >> (64 - TOTALS_LIST_BITS)));
    rec = table_get(t->meta, totals_key_slice(&ret->key));
    ret->list = rec != NULL ? table_value(rec) : SLICE("");
    ret->hash = htole32((uint32_t)hash);
    for (size_t i = 0; i + sizeof ret->hash <= ret->list.n; i += sizeof ret->hash) {
        if (memcmp(ret->list.p + i, &ret->hash, sizeof ret->hash) == 0) {
            return true;
        }
    }
    return false;
}

/* Counts the user of @d if they are new in that month. Returns false without room. */
static bool totals_admit(struct fsm *f, const struct usage_dims *d, uint32_t team, uint32_t day)
{
    const uint64_t bytes_max = PLANTED(totals_few) ? TOTALS_RECORD_BYTES / 2 : TOTALS_BYTES_MAX;
    const struct totals t = totals_of(f);
    struct table *meta = &f->tables[FSM_T_TOTAL_META];
    struct totals_counted counted;
    struct totals_quota q;
    struct buf *v;
    bool has_room;

    totals_quota_read(f, d->at[USAGE_TEAM], day, &q);
    if (q.n_users >= TOTALS_USERS_FAIR && totals_get(meta, SLICE("B")) > bytes_max) {
        return false;
    }
    if (totals_is_counted(&t, team, d->at[USAGE_USER], day, &counted)) {
        return true;
    }
    q.limit = q.is_stale ? fsm_each_team_limit(f, d->at[USAGE_TEAM]) : q.limit;
    has_room =
        counted.list.n < TOTALS_LIST_BYTES && totals_quota_has_room(f, &q, d->at[USAGE_USER]);
    if (has_room) {
        v = fsm_value(f);
        buf_add_slice(v, counted.list);
        buf_add(v, &counted.hash, sizeof counted.hash);
        table_put(meta, totals_key_slice(&counted.key), buf_slice(v));
    }
    v = fsm_value(f);
    record_add_var(v, q.n_users + has_room);
    record_add_var(v, q.limit);
    record_add_var(v, totals_quota_revision(f));
    table_put(meta, totals_key_slice(&q.key), buf_slice(v));
    return has_room;
}

/* --- booking --- */

/* Makes @ret_key that of the user's recent record, and returns its entries. */
static struct slice totals_entries(const struct fsm *f, uint32_t team, struct slice user,
                                   struct totals_key *ret_key)
{
    const struct table_rec *rec;

    ret_key->n = (size_t)(record_put_var(ret_key->bytes, team) - ret_key->bytes);
    totals_key_add(ret_key, user);
    rec = table_get(&f->tables[FSM_T_TOTAL], totals_key_slice(ret_key));
    return rec != NULL ? table_value(rec) : SLICE("");
}

bool totals_may_admit(const struct fsm *f, const struct sync_cell *note)
{
    const struct totals t = totals_of(f);
    const struct slice team = note->dims.at[USAGE_TEAM], user = note->dims.at[USAGE_USER];
    const uint32_t day = usage_day(note->hour, &note->dims);
    struct totals_counted counted;
    struct totals_quota q;

    totals_quota_read(f, team, day, &q);
    return q.is_stale || totals_quota_has_room(f, &q, user) ||
           totals_is_counted(&t, totals_team(&t, team), user, day, &counted);
}

static uint32_t totals_shape_add(struct fsm *f, uint32_t day, const struct usage_dims *d)
{
    struct totals_key k, counter;

    totals_key_of_shape(&k, day, d);
    totals_key_of_month(&counter, day, 'i');
    return totals_intern(f, totals_key_slice(&k), totals_key_slice(&counter));
}

/* Returns the number of the shape, or 0 if the user has no room. */
static uint32_t totals_book_user(struct fsm *f, const struct usage_cell *c, uint32_t day)
{
    const struct totals t = totals_of(f);
    struct totals_entry e = {totals_span_start(day, totals_first_day(&t)), 0, c->sums};
    const uint32_t team = totals_team_add(f, c->dims.at[USAGE_TEAM]);
    struct totals_key k;
    const struct slice entries = totals_entries(f, team, c->dims.at[USAGE_USER], &k);

    if (entries.n >= TOTALS_RECORD_BYTES || !totals_admit(f, &c->dims, team, day)) {
        return 0;
    }
    e.shape = totals_shape_add(f, day, &c->dims);
    totals_entry_add(entries, e, fsm_value(f));
    totals_user_put(f, totals_key_slice(&k), entries.n, buf_slice(&f->value));
    return e.shape;
}

void totals_book(struct fsm *f, const struct usage_cell *c)
{
    const struct totals t = totals_of(f);
    const uint32_t day = usage_day(c->hour, &c->dims);
    struct totals_sums more = {.all = c->sums};
    uint32_t shape;

    if (c->dims.at[USAGE_USER].n == 0 ||
        slice_starts(c->dims.at[USAGE_TAGS], SLICE(USAGE_TAGS_HELD))) {
        return;
    }
    totals_begin(f);
    if (slice_eq(c->dims.at[USAGE_USER], SLICE(TOTALS_ERASED)) ||
        totals_is_erased(&t, &c->dims, day)) {
        more.erased = c->sums;
        shape = totals_shape_add(f, day, &c->dims);
    } else {
        shape = totals_book_user(f, c, day);
    }
    if (shape != 0) {
        totals_sums_add(f, day, shape, &more);
    }
}

/* --- notes --- */

/* Numbers rise within each month too, and expire with it. */
static struct slice totals_key_of_note(struct totals_key *k, uint32_t node, uint32_t inc,
                                       const struct sync_cell *note)
{
    totals_key_of_month(k, note->hour / 24, 'a');
    totals_key_u32(k, node);
    totals_key_u32(k, inc);
    totals_key_u32(k, note->worker);
    return totals_key_slice(k);
}

bool totals_take_note(struct fsm *f, uint32_t node, uint32_t inc, const struct sync_cell *note)
{
    const uint64_t number = usage_note_number(note);
    struct totals_key k;

    if (number <= totals_get(totals_of(f).meta, totals_key_of_note(&k, node, inc, note))) {
        return false;
    }
    totals_set(f, totals_key_slice(&k), number);
    return true;
}

bool totals_has_note(const struct fsm *f, struct slice node, uint32_t inc,
                     const struct sync_cell *note)
{
    const struct fsm_member *m = fsm_member_find(f, node);
    struct totals_key k;

    return m != NULL &&
           usage_note_number(note) <=
               totals_get(totals_of(f).meta, totals_key_of_note(&k, m->node, inc, note));
}
