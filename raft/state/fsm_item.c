/* FSM_T_ITEM:
 *
 *   'i' id, team       -> nothing
 *   'o' team, number   -> id            a team's items in the order of their arrival
 *   't' team           -> first, next   the range of these numbers */
#include "base/check.h"
#include "base/crypto.h"
#include "raft/state/fsm_i.h"

#define ITEM_EVICT_RUN 64 /* Of one team, before the fullest is looked for again. */

struct item_team {
    char hash[ITEM_TEAM_BYTES];
    uint64_t first, next;
};

struct item_key fsm_item_key(struct slice id, struct slice team)
{
    uint8_t hash[SHA256_BYTES];
    struct item_key k;

    crypto_sha256(id, hash);
    memcpy(k.id, hash, sizeof k.id);
    crypto_sha256(team, hash);
    memcpy(k.team, hash, sizeof k.team);
    return k;
}

int fsm_item_bind(void *head, struct slice key, struct slice value)
{
    char sort = key.n > 0 ? key.p[0] : '\0';
    bool good = sort == 'i'   ? key.n == 1 + CMD_ITEM_BYTES && value.n == 0
                : sort == 'o' ? key.n == 1 + ITEM_TEAM_BYTES + 8 && value.n == ITEM_ID_BYTES
                              : sort == 't' && key.n == 1 + ITEM_TEAM_BYTES && value.n == 16;

    (void)head;
    return good ? 0 : Q_EPROTO;
}

enum item_owner fsm_item_owner(const struct fsm *f, const struct item_key *k)
{
    const struct table *t = &f->tables[FSM_T_ITEM];
    char key[1 + sizeof *k] = {'i'};
    struct slice any = slice_of(key, 1 + ITEM_ID_BYTES);
    const struct table_rec *rec;

    memcpy(key + 1, k, sizeof *k);
    rec = table_next(t, any, true);
    if (rec == NULL || !slice_starts(table_key(rec), any)) {
        return ITEM_UNKNOWN;
    }
    return table_get(t, slice_of(key, sizeof key)) != NULL ? ITEM_OWN : ITEM_FOREIGN;
}

bool fsm_item_find(const struct fsm *f, struct slice prefix, struct item_key *ret)
{
    const struct table *t = &f->tables[FSM_T_ITEM];
    char key[1 + ITEM_ID_BYTES] = {'i'};
    const struct slice any = slice_of(key, 1 + prefix.n);
    const struct table_rec *rec;

    ASSERT(prefix.n <= ITEM_ID_BYTES);
    memcpy(key + 1, prefix.p, prefix.n);
    rec = table_next(t, any, true);
    if (rec == NULL || !slice_starts(table_key(rec), any)) {
        return false;
    }
    memcpy(ret, table_key(rec).p + 1, sizeof *ret);
    rec = table_next(t, table_key(rec), false);
    return rec == NULL || !slice_starts(table_key(rec), any);
}

/* Begins a key in the scratch buffer. */
static struct buf *item_key_of(struct fsm *f, char sort, const void *bytes, size_t n)
{
    struct buf *key = fsm_key(f);

    buf_add_u8(key, (uint8_t)sort);
    buf_add(key, bytes, n);
    return key;
}

static struct item_team item_team_of(const struct table_rec *rec)
{
    struct record_reader v = {table_value(rec), false};
    struct item_team team;

    memcpy(team.hash, table_key(rec).p + 1, sizeof team.hash);
    team.first = record_u64(&v);
    team.next = record_u64(&v);
    return team;
}

static void item_team_put(struct fsm *f, const struct item_team *team)
{
    struct buf *key = item_key_of(f, 't', team->hash, sizeof team->hash), *value = fsm_value(f);

    if (team->first == team->next) {
        (void)table_remove(&f->tables[FSM_T_ITEM], buf_slice(key));
        return;
    }
    buf_add_u64le(value, team->first);
    buf_add_u64le(value, team->next);
    fsm_put(f, FSM_T_ITEM);
}

static void item_add(struct fsm *f, const struct item_key *k)
{
    const struct table_rec *rec =
        table_get(&f->tables[FSM_T_ITEM], buf_slice(item_key_of(f, 't', k->team, sizeof k->team)));
    struct item_team team = rec != NULL ? item_team_of(rec) : (struct item_team){.first = 0};

    memcpy(team.hash, k->team, sizeof team.hash);
    (void)item_key_of(f, 'i', k, sizeof *k);
    (void)fsm_value(f);
    fsm_put(f, FSM_T_ITEM);
    record_key_u64(item_key_of(f, 'o', k->team, sizeof k->team), team.next++);
    buf_add(fsm_value(f), k->id, sizeof k->id);
    fsm_put(f, FSM_T_ITEM);
    item_team_put(f, &team);
}

static void item_forget_oldest(struct fsm *f, struct item_team *team)
{
    struct table *t = &f->tables[FSM_T_ITEM];
    struct buf *key = item_key_of(f, 'o', team->hash, sizeof team->hash);
    const struct table_rec *rec;
    struct item_key k;

    record_key_u64(key, team->first++);
    rec = table_get(t, buf_slice(key));
    if (rec != NULL) {
        memcpy(k.id, table_value(rec).p, sizeof k.id);
        memcpy(k.team, team->hash, sizeof k.team);
        (void)table_remove(t, buf_slice(key));
        (void)table_remove(t, buf_slice(item_key_of(f, 'i', &k, sizeof k)));
    }
}

/* The teams' records are the last ones of the table. */
static struct item_team item_fullest_team(const struct table *t)
{
    struct item_team fullest = {.first = 0};

    for (const struct table_rec *rec = table_next(t, SLICE("t"), true); rec != NULL;
         rec = table_next(t, table_key(rec), false)) {
        struct item_team team = item_team_of(rec);
        fullest = team.next - team.first > fullest.next - fullest.first ? team : fullest;
    }
    return fullest;
}

void fsm_item_apply(struct fsm *f, struct slice keys)
{
    const struct table *t = &f->tables[FSM_T_ITEM];
    struct item_key k;

    for (size_t at = 0; at + sizeof k <= keys.n; at += sizeof k) {
        memcpy(&k, keys.p + at, sizeof k);
        if (fsm_item_owner(f, &k) != ITEM_OWN) {
            item_add(f, &k);
        }
    }
    /* An item has two records. Every round removes at least one item. */
    for (size_t round = 0; t->n > 2 * ITEMS_MAX && round < keys.n / sizeof k; round++) {
        struct item_team team = item_fullest_team(t);
        for (size_t i = 0; i < ITEM_EVICT_RUN && team.first < team.next; i++) {
            item_forget_oldest(f, &team);
        }
        item_team_put(f, &team);
    }
}
