/* class, expiry, nonce, name -> version, value
 *
 * The order of the keys is the order in which records make room. */
#include "raft/state/mcp/mcp_sessions.h"

#include "base/err.h"
#include "raft/table/record.h"

#define PREFIX_BYTES  (1 + 8 + MCP_SESSION_NONCE_BYTES)
#define KEY_BYTES_MAX (PREFIX_BYTES + MCP_SESSION_NAME_BYTES_MAX)
#define EXPIRE_RUN    16 /* For each change, which adds at most one record. */

/* Some clients end a session after every call, which must not displace what live ones need. */
enum sessions_class { CLASS_END = '0', CLASS_MARK = 'a', CLASS_BINDING = 'b' };

static struct slice sessions_key(enum sessions_class class, const struct mcp_session_key *key,
                                 struct slice name, char room[KEY_BYTES_MAX])
{
    const uint64_t expires = htobe64((uint64_t)key->expires_ms);

    room[0] = (char)class;
    memcpy(room + 1, &expires, sizeof expires);
    memcpy(room + 1 + sizeof expires, key->nonce, sizeof key->nonce);
    memcpy(room + PREFIX_BYTES, name.n > 0 ? name.p : "", name.n);
    return slice_of(room, PREFIX_BYTES + name.n);
}

int mcp_sessions_bind(void *head, struct slice key, struct slice value)
{
    (void)head;
    return key.n >= PREFIX_BYTES && key.n <= KEY_BYTES_MAX &&
                   (key.p[0] == CLASS_END || key.p[0] == CLASS_MARK || key.p[0] == CLASS_BINDING) &&
                   value.n >= 8 && value.n <= 8 + MCP_SESSION_VALUE_BYTES_MAX
               ? 0
               : Q_EPROTO;
}

/* --- reading --- */

static struct mcp_session_record sessions_get(const struct table *t, enum sessions_class class,
                                              const struct mcp_session_key *key, struct slice name)
{
    char room[KEY_BYTES_MAX];
    const struct table_rec *rec = t->n > 0 && name.n <= MCP_SESSION_NAME_BYTES_MAX
                                      ? table_get(t, sessions_key(class, key, name, room))
                                      : NULL;
    struct mcp_session_record found = {.value = SLICE("")};

    if (rec != NULL) {
        struct record_reader r = {table_value(rec), false};
        found.version = record_u64(&r);
        found.value = r.rest;
    }
    return found;
}

struct mcp_session_record mcp_sessions_binding(const struct table *t,
                                               const struct mcp_session_key *key,
                                               struct slice server)
{
    return sessions_get(t, CLASS_BINDING, key, server);
}

struct mcp_session_record mcp_sessions_mark(const struct table *t,
                                            const struct mcp_session_key *key, struct slice name)
{
    return sessions_get(t, CLASS_MARK, key, name);
}

struct mcp_session_record mcp_sessions_next_mark(const struct table *t,
                                                 const struct mcp_session_key *key,
                                                 struct slice *name)
{
    char room[KEY_BYTES_MAX];
    const struct table_rec *rec = table_next(t, sessions_key(CLASS_MARK, key, *name, room), false);

    if (rec == NULL || !slice_starts(table_key(rec), slice_of(room, PREFIX_BYTES))) {
        return (struct mcp_session_record){.value = SLICE("")};
    }
    *name = slice_of(table_key(rec).p + PREFIX_BYTES, table_key(rec).n - PREFIX_BYTES);
    return mcp_sessions_mark(t, key, *name);
}

bool mcp_sessions_has_ended(const struct table *t, const struct mcp_session_key *key)
{
    return sessions_get(t, CLASS_END, key, SLICE("")).version != 0;
}

/* --- changes --- */

/* Removes the first record whose key starts with @prefix and sorts before @end, unless that is
 * empty. Returns whether there was one. */
static bool sessions_remove_first(struct table *t, struct slice prefix, struct slice end)
{
    const struct table_rec *rec = table_next(t, prefix, true);
    const struct slice key = rec != NULL ? table_key(rec) : SLICE("");
    char room[KEY_BYTES_MAX];

    if (rec == NULL || !slice_starts(key, prefix) || (end.n > 0 && slice_cmp(key, end) >= 0)) {
        return false;
    }
    memcpy(room, key.p, key.n);
    return table_remove(t, slice_of(room, key.n));
}

static void sessions_expire(struct table *t, enum sessions_class class, int64_t now_ms)
{
    char room[KEY_BYTES_MAX];
    const struct slice end =
        sessions_key(class, &(struct mcp_session_key){.expires_ms = now_ms}, SLICE(""), room);
    size_t n = 0;

    while (n < EXPIRE_RUN && sessions_remove_first(t, slice_of(room, 1), end)) {
        n++;
    }
}

static void sessions_clear(struct table *t, enum sessions_class class,
                           const struct mcp_session_key *key)
{
    char room[KEY_BYTES_MAX];
    const struct slice prefix = sessions_key(class, key, SLICE(""), room);

    while (sessions_remove_first(t, prefix, SLICE(""))) {
    }
}

/* A client can send any number of cancellations, so the oldest of a kind makes room for @name. */
static void sessions_limit_marks(struct table *t, const struct mcp_session_key *key,
                                 struct slice name)
{
    char room[KEY_BYTES_MAX];
    const struct slice prefix = sessions_key(CLASS_MARK, key, slice_of(name.p, 1), room);
    struct slice oldest = SLICE("");
    uint64_t least = UINT64_MAX;
    size_t n = 0;

    for (const struct table_rec *rec = table_next(t, prefix, true);
         rec != NULL && slice_starts(table_key(rec), prefix);
         rec = table_next(t, table_key(rec), false)) {
        const uint64_t version = record_u64(&(struct record_reader){table_value(rec), false});
        if (n++ == 0 || version < least) {
            least = version;
            oldest = table_key(rec);
        }
    }
    if (n >= MCP_SESSION_MARKS_MAX) {
        memcpy(room, oldest.p, oldest.n);
        (void)table_remove(t, slice_of(room, oldest.n));
    }
}

static enum sessions_class sessions_class_of(enum mcp_session_op op)
{
    if (op == MCP_SESSION_END) {
        return CLASS_END;
    }
    return op == MCP_SESSION_BIND ? CLASS_BINDING : CLASS_MARK;
}

static int sessions_change(struct table *t, const struct mcp_session_change *c, uint64_t index)
{
    const enum sessions_class class = sessions_class_of(c->op);
    const uint64_t version = sessions_get(t, class, &c->key, c->name).version;
    char room[KEY_BYTES_MAX];
    struct buf value;

    if (mcp_sessions_has_ended(t, &c->key)) {
        return Q_ENOTFOUND;
    }
    if (c->op == MCP_SESSION_BIND && version != 0 && version != c->record.version) {
        return Q_ECONFLICT;
    }
    if (c->op == MCP_SESSION_END) {
        sessions_clear(t, CLASS_MARK, &c->key);
        sessions_clear(t, CLASS_BINDING, &c->key);
    } else if (c->op == MCP_SESSION_MARK && version == 0) {
        sessions_limit_marks(t, &c->key, c->name);
    }
    if (version == 0 && t->n >= MCP_SESSION_RECORDS_MAX) {
        (void)sessions_remove_first(t, SLICE(""), SLICE(""));
    }
    buf_init(&value, 8 + MCP_SESSION_VALUE_BYTES_MAX);
    buf_add_u64le(&value, index);
    buf_add_slice(&value, c->record.value);
    table_put(t, sessions_key(class, &c->key, c->name, room), buf_slice(&value));
    buf_deinit(&value);
    return 0;
}

void mcp_sessions_encode(const struct mcp_session_change *c, struct buf *out)
{
    buf_add_u8(out, (uint8_t)c->op);
    buf_add_u64le(out, (uint64_t)c->key.expires_ms);
    buf_add(out, c->key.nonce, sizeof c->key.nonce);
    record_add_text(out, c->name);
    buf_add_u64le(out, c->record.version);
    record_add_text(out, c->record.value);
}

static bool sessions_read(struct record_reader *r, struct mcp_session_change *ret)
{
    const uint8_t op = record_u8(r);
    struct slice nonce;

    ret->op = (enum mcp_session_op)op;
    ret->key.expires_ms = record_i64(r);
    nonce = record_bytes(r, sizeof ret->key.nonce);
    memcpy(ret->key.nonce, nonce.p, nonce.n);
    ret->name = record_text(r);
    ret->record.version = record_u64(r);
    ret->record.value = record_text(r);
    return !r->bad && op >= MCP_SESSION_BIND && op <= MCP_SESSION_END && ret->key.expires_ms > 0 &&
           (ret->name.n == 0) == (op == MCP_SESSION_END) &&
           ret->name.n <= MCP_SESSION_NAME_BYTES_MAX &&
           ret->record.value.n <= MCP_SESSION_VALUE_BYTES_MAX;
}

int mcp_sessions_apply(struct table *t, struct slice changes, uint64_t index, int64_t now_ms)
{
    struct record_reader r = {changes, false};
    int status = 0;

    while (r.rest.n > 0) {
        struct mcp_session_change c;
        int rv;
        if (!sessions_read(&r, &c)) {
            return Q_EPROTO;
        }
        sessions_expire(t, CLASS_END, now_ms);
        sessions_expire(t, CLASS_MARK, now_ms);
        sessions_expire(t, CLASS_BINDING, now_ms);
        rv = sessions_change(t, &c, index);
        status = rv != 0 ? rv : status;
    }
    return status;
}
