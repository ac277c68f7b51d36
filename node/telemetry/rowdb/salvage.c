/* Finds damage before a read does, and copies the rows that can still be read from a damaged store
 * into its successor. That store remains incomplete: a copy from another node overwrites the rows,
 * and without another node they are all that is left. */
#include <endian.h>
#include <string.h>

#include "base/log.h"
#include "node/telemetry/rowdb/rowdb_i.h"
#include "storage/files.h"

#define SALVAGE_BATCH_BYTES (1u << 20)
/* A fifth of the disk stays free for the rest of the node, but no more than this. */
#define SALVAGE_ROOM_BYTES (192u << 20)
#define SALVAGE_ROOM_SHARE 5
#define SALVAGE_KEY_BYTES  (1 + ROWDB_GROUP_BYTES + 8)

int rowdb_scrub(struct rowdb *db, size_t bytes, struct errmsg *err)
{
    struct kv_iter *it;
    size_t n = 0;
    bool more;
    int rv;

    if (db->kv == NULL) {
        return 0;
    }
    it = kv_iter_new(db->kv, NULL);
    for (more = kv_iter_seek(it, SLICE(""), rowdb_key_slice(&db->scrubbed)); more && n < bytes;
         more = kv_iter_next(it)) {
        n += kv_iter_key(it).n + kv_iter_value(it).n;
    }
    more = more && kv_iter_key(it).n <= sizeof db->scrubbed.bytes;
    db->scrubbed.n = 0;
    if (more) {
        rowdb_key_add(&db->scrubbed, kv_iter_key(it).p, kv_iter_key(it).n);
    }
    rv = kv_iter_end(it, err);
    return rv == Q_ECORRUPT ? rowdb_survive(db, rv, err) : more;
}

/* --- salvage --- */

static bool salvage_can_seek(struct kv *from, const struct rowdb_key *at)
{
    struct kv_iter *it = kv_iter_new(from, NULL);

    (void)kv_iter_seek(it, slice_of(at->bytes, 1), rowdb_key_slice(at));
    return kv_iter_end(it, NULL) == 0;
}

/* Adds 2 to the power of @bit to the group and the hash in a row's key. False if that overflows. */
static bool salvage_advance(struct rowdb_key *k, unsigned bit)
{
    unsigned carry = 1u << bit % 8;

    for (size_t i = SALVAGE_KEY_BYTES - 1 - bit / 8; i > 0 && carry > 0; i--) {
        carry += (uint8_t)k->bytes[i];
        k->bytes[i] = (char)carry;
        carry >>= 8;
    }
    return carry == 0;
}

/* Moves @at beyond the damage that follows it, in steps that double, and then back towards it in
 * steps that halve. Returns false if the damage reaches to the end. */
static bool salvage_skip(struct kv *from, struct rowdb_key *at)
{
    struct rowdb_key good;
    unsigned bit = 0;

    at->n = SALVAGE_KEY_BYTES;
    for (;; bit++) {
        good = *at;
        if (bit == 8 * (SALVAGE_KEY_BYTES - 1) || !salvage_advance(&good, bit)) {
            memset(good.bytes + 1, 0xff, SALVAGE_KEY_BYTES - 1);
            if (memcmp(good.bytes, at->bytes, at->n) == 0 || !salvage_can_seek(from, &good)) {
                return false;
            }
            break;
        }
        if (salvage_can_seek(from, &good)) {
            break;
        }
        *at = good;
    }
    while (bit-- > 0) {
        struct rowdb_key middle = *at;
        if (salvage_advance(&middle, bit)) {
            *(salvage_can_seek(from, &middle) ? &good : at) = middle;
        }
    }
    *at = good;
    return true;
}

static bool salvage_has_room(const char *dir)
{
    const struct files_space v = files_space(dir);

    return v.free_bytes >= SALVAGE_ROOM_BYTES || v.free_bytes >= v.size_bytes / SALVAGE_ROOM_SHARE;
}

/* Returns 1 if it has met damage after @at, 0 at the end, or an error. */
static int salvage_run(struct rowdb *db, struct kv *from, struct rowdb_key *at, struct buf *plain,
                       struct errmsg *err)
{
    struct kv_iter *it = kv_iter_new(from, NULL);
    const char space = ROWDB_ROW;
    struct rowdb_record r;
    size_t staged = 0;
    int rv = 0;

    for (bool more = kv_iter_seek(it, slice_of(&space, 1), rowdb_key_slice(at)); more && rv == 0;
         more = kv_iter_next(it)) {
        const struct slice key = kv_iter_key(it);
        if (key.n != 1 + ROWDB_KEY_BYTES) {
            continue;
        }
        *at = rowdb_key(ROWDB_ROW, key.p + 1, key.n - 1);
        if (rowdb_unseal(db, key, kv_iter_value(it), plain, NULL) == 0 &&
            rowdb_record_read(buf_slice(plain), &r)) {
            rowdb_replace(db, at, NULL, &r);
            staged += plain->n;
        }
        if (staged >= SALVAGE_BATCH_BYTES) {
            staged = 0;
            rv = rowdb_commit(db, false, err);
            rv = rv == 0 && !salvage_has_room(db->cfg.dir) ? Q_ENOSPC : rv;
        }
    }
    return kv_iter_end(it, NULL) != 0 && rv == 0 ? 1 : rv;
}

/* Returns the last change that the damaged store had applied, or 0. */
static uint64_t salvage_seq(struct rowdb *db, struct kv *from, struct buf *plain)
{
    const struct rowdb_key k = rowdb_key(ROWDB_META, "", 0);
    uint64_t seq = 0;

    buf_clear(&db->sealed);
    if (kv_get(from, NULL, rowdb_key_slice(&k), &db->sealed, NULL) == 0 &&
        rowdb_unseal(db, rowdb_key_slice(&k), buf_slice(&db->sealed), plain, NULL) == 0 &&
        plain->n == ROWDB_META_BYTES) {
        memcpy(&seq, plain->p + 2, sizeof seq);
        memcpy(db->uuid, plain->p + plain->n - sizeof db->uuid, sizeof db->uuid);
    }
    return le64toh(seq);
}

int rowdb_salvage(struct rowdb *db, const char *damaged, struct errmsg *err)
{
    struct rowdb_key at = {.bytes = {ROWDB_ROW}, .n = 1};
    struct buf plain;
    struct kv *from;
    int rv;

    if (!salvage_has_room(damaged) || kv_open_damaged(damaged, &from, NULL) != 0) {
        return 0;
    }
    buf_init(&plain, ROWDB_VALUE_BYTES);
    db->seq = db->seq > 0 ? db->seq : salvage_seq(db, from, &plain);
    db->incomplete = true;
    rv = rowdb_create(db, err);
    while (rv == 0 && (rv = salvage_run(db, from, &at, &plain, err)) == 1) {
        rv = salvage_skip(from, &at) ? 0 : Q_ENOTFOUND;
    }
    buf_deinit(&plain);
    kv_close(from);
    if (db->kv == NULL || (rv != 0 && rv != Q_ENOTFOUND && rv != Q_ENOSPC)) {
        return rv;
    }
    LOG_INFO("datasets and scores are salvaged from the damaged store", LOG_U64("rows", db->rows));
    return rowdb_commit(db, true, err);
}
