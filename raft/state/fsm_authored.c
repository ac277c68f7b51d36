#include "raft/state/fsm_authored.h"

#include "raft/state/fsm_i.h"
#include "raft/state/totals/totals.h"

/* The first byte of a key in FSM_T_AUTHORED. Every value is a number, except an erasure. */
enum fsm_authored_key {
    KEY_ERASURE, /* Followed by the number of its change. Alone, it has the bytes of all. */
    KEY_SEQ = 1,
    KEY_MIGRATED,
    /* These two exist only until the migration ends. */
    KEY_MEMBER, /* Followed by the raft id of a member that has migrated. */
    KEY_VOID    /* Followed by the name of a dataset that was created or deleted meanwhile. */
};

#define ERASURE_FIXED_BYTES    64
#define ERASURE_NAME_BYTES_MAX 4096

struct fsm_authored_name {
    char bytes[NAME_BYTES_MAX + 1];
};

static struct slice fsm_authored_key(struct fsm_authored_name *k, enum fsm_authored_key what,
                                     struct slice rest)
{
    size_t n = rest.n < NAME_BYTES_MAX ? rest.n : NAME_BYTES_MAX;

    k->bytes[0] = (char)what;
    if (n > 0) {
        memcpy(k->bytes + 1, rest.p, n);
    }
    return slice_of(k->bytes, n + 1);
}

static uint64_t fsm_authored_get(const struct fsm *f, enum fsm_authored_key what, struct slice rest)
{
    struct fsm_authored_name k;
    const struct table_rec *rec =
        table_get(&f->tables[FSM_T_AUTHORED], fsm_authored_key(&k, what, rest));
    struct record_reader r = {rec != NULL ? table_value(rec) : SLICE(""), false};

    return record_u64(&r);
}

static void fsm_authored_set(struct fsm *f, enum fsm_authored_key what, struct slice rest,
                             uint64_t value)
{
    struct fsm_authored_name k;

    buf_add_slice(fsm_key(f), fsm_authored_key(&k, what, rest));
    buf_add_u64le(fsm_value(f), value);
    fsm_put(f, FSM_T_AUTHORED);
}

void fsm_authored_watch(struct fsm *f, struct authored_watcher watcher)
{
    f->authored_watcher = watcher;
}

uint64_t fsm_authored_seq(const struct fsm *f)
{
    return fsm_authored_get(f, KEY_SEQ, SLICE(""));
}

static void fsm_authored_change(struct fsm *f, struct authored_change c)
{
    c.fsm = f;
    c.seq = fsm_authored_seq(f) + 1;
    fsm_authored_set(f, KEY_SEQ, SLICE(""), c.seq);
    if (f->authored_watcher.changed != NULL) {
        f->authored_watcher.changed(f->authored_watcher.arg, &c);
    }
}

/* --- the migration --- */

bool fsm_authored_migrated(const struct fsm *f)
{
    return fsm_authored_get(f, KEY_MIGRATED, SLICE("")) != 0;
}

bool fsm_authored_member_migrated(const struct fsm *f, uint64_t raft_id)
{
    const uint64_t id = htole64(raft_id);

    return fsm_authored_migrated(f) ||
           fsm_authored_get(f, KEY_MEMBER, slice_of((const char *)&id, sizeof id)) != 0;
}

bool fsm_authored_members_migrated(const struct fsm *f)
{
    const struct member *m = fsm_member_next(f, NULL);

    while (m != NULL && fsm_authored_member_migrated(f, m->raft_id)) {
        m = fsm_member_next(f, m);
    }
    return m == NULL;
}

bool fsm_authored_imports(const struct fsm *f, struct slice dataset)
{
    return !fsm_authored_migrated(f) &&
           (dataset.n == 0 || (fsm_get(f, KIND_DATASET, dataset, NULL) &&
                               fsm_authored_get(f, KEY_VOID, dataset) == 0));
}

static void fsm_authored_end_migration(struct fsm *f)
{
    struct table *t = &f->tables[FSM_T_AUTHORED];
    const char first = KEY_MEMBER;
    const struct table_rec *rec;

    while ((rec = table_next(t, slice_of(&first, 1), true)) != NULL) {
        struct buf *k = fsm_key(f);
        buf_add_slice(k, table_key(rec));
        (void)table_remove(t, buf_slice(k));
    }
    fsm_authored_set(f, KEY_MIGRATED, SLICE(""), 1);
}

static void fsm_authored_member_done(struct fsm *f, uint64_t raft_id)
{
    const uint64_t id = htole64(raft_id);

    if (fsm_authored_migrated(f) || fsm_member_by_raft_id(f, raft_id) == NULL) {
        return;
    }
    fsm_authored_set(f, KEY_MEMBER, slice_of((const char *)&id, sizeof id), 1);
    if (fsm_authored_members_migrated(f)) {
        fsm_authored_end_migration(f);
    }
}

/* --- erasures --- */

static void fsm_erasure_add_text(struct buf *out, struct slice text)
{
    buf_add_u64le(out, text.n);
    buf_add_slice(out, text);
}

static struct slice fsm_erasure_text(struct record_reader *r)
{
    return record_bytes(r, record_u64(r));
}

void fsm_erasure_write(const char *kind, struct slice name, struct slice things, struct buf *out)
{
    fsm_erasure_add_text(out, slice_str(kind));
    fsm_erasure_add_text(out, name);
    fsm_erasure_add_text(out, things);
}

static struct slice fsm_erasure_key(struct fsm_authored_name *k, uint64_t seq)
{
    const uint64_t be = htobe64(seq);

    return fsm_authored_key(k, KEY_ERASURE, slice_of((const char *)&be, sizeof be));
}

bool fsm_erasure_next(const struct fsm *f, uint64_t seq, struct authored_change *ret)
{
    struct fsm_authored_name k;
    const struct table_rec *rec =
        table_next(&f->tables[FSM_T_AUTHORED], fsm_erasure_key(&k, seq), false);
    struct record_reader key = {rec != NULL ? table_key(rec) : SLICE(""), false}, value;

    if (rec == NULL || key.rest.n != 1 + sizeof seq || key.rest.p[0] != KEY_ERASURE) {
        return false;
    }
    value = (struct record_reader){table_value(rec), false};
    (void)record_bytes(&key, 1);
    *ret = (struct authored_change){.seq = record_from_key_u64(&key), .what = AUTHORED_ERASE};
    ret->number = record_u64(&value);
    ret->name = fsm_erasure_text(&value);
    ret->rows = fsm_erasure_text(&value);
    return true;
}

static uint64_t fsm_erasure_bytes(const struct authored_change *c)
{
    return ERASURE_FIXED_BYTES + c->name.n + c->rows.n;
}

static void fsm_erasure_keep(struct fsm *f, const struct authored_change *c)
{
    uint64_t bytes = fsm_authored_get(f, KEY_ERASURE, SLICE("")) + fsm_erasure_bytes(c);
    struct authored_change old;
    struct fsm_authored_name k;

    while (bytes > FSM_ERASURES_BYTES_MAX && fsm_erasure_next(f, 0, &old)) {
        bytes -= fsm_erasure_bytes(&old);
        (void)table_remove(&f->tables[FSM_T_AUTHORED], fsm_erasure_key(&k, old.seq));
    }
    fsm_authored_set(f, KEY_ERASURE, SLICE(""), bytes);
    buf_add_slice(fsm_key(f), fsm_erasure_key(&k, fsm_authored_seq(f) + 1));
    buf_add_u64le(fsm_value(f), c->number);
    fsm_erasure_add_text(&f->value, c->name);
    fsm_erasure_add_text(&f->value, c->rows);
    fsm_put(f, FSM_T_AUTHORED);
}

static void fsm_authored_erase(struct fsm *f, const struct cmd *c, struct authored_change change,
                               struct fsm_result *ret)
{
    struct record_reader r = {change.rows, false};
    const struct slice kind = fsm_erasure_text(&r), name = fsm_erasure_text(&r);
    char kind_text[NAME_BYTES_MAX];
    struct fsm_note note;

    change.rows = fsm_erasure_text(&r);
    if (r.bad || c->authored.rows.n > FSM_ERASURE_BYTES_MAX || name.n > ERASURE_NAME_BYTES_MAX ||
        !slice_copy_str(kind, kind_text, sizeof kind_text)) {
        fsm_result_fail(ret, Q_EINVAL, "the erasure is malformed");
        return;
    }
    if (kind.n > 0 && fsm_note_begin(f, &note, c, "erase", kind_text, name)) {
        jsonw_kslice(&note.w, "team", change.name);
        fsm_note_end(f, &note);
    }
    if (r.rest.n > 0 && f->s.level >= USAGE_LEVEL_USERS) {
        totals_erase(f, change.name, r.rest);
    }
    fsm_erasure_keep(f, &change);
    fsm_authored_change(f, change);
}

/* --- commands --- */

void fsm_authored_dataset(struct fsm *f, struct slice name, bool deleted)
{
    if (f->s.level < CMD_LEVEL_AUTHORED) {
        return;
    }
    if (!fsm_authored_migrated(f)) {
        fsm_authored_set(f, KEY_VOID, name, 1);
    }
    if (deleted && fsm_authored_seq(f) > 0) {
        fsm_authored_change(f, (struct authored_change){.what = AUTHORED_DROP, .name = name});
    }
}

/* Scores have no name, and a name that starts with '#' is a group that always exists. */
static bool fsm_authored_is_dataset(struct slice name)
{
    return name.n > 0 && name.p[0] != '#';
}

void fsm_authored_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    const struct authored_change change = {.what = (enum authored_op)c->authored.what,
                                           .name = c->authored.name,
                                           .rows = c->authored.rows,
                                           .number = c->authored.number};

    if (change.what == AUTHORED_MIGRATED) {
        fsm_authored_member_done(f, change.number);
    } else if (change.what == AUTHORED_ERASE) {
        fsm_authored_erase(f, c, change, ret);
    } else if (change.what == AUTHORED_PUT && fsm_authored_is_dataset(change.name) &&
               !fsm_get(f, KIND_DATASET, change.name, NULL)) {
        fsm_result_fail(ret, Q_ENOTFOUND, "dataset %.*s does not exist", SLICE_FMT(change.name));
    } else if (change.what != AUTHORED_IMPORT || fsm_authored_imports(f, change.name)) {
        fsm_authored_change(f, change);
    }
}
