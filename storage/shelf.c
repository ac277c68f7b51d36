#include "storage/shelf.h"

#include <rocksdb/c.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <zstd.h>

#include "base/capacity/descriptors.h"
#include "base/capacity/memory_budget.h"
#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "storage/damage.h"
#include "storage/files.h"
#include "storage/footprint.h"

#define MIB              (1ull << 20)
#define KEY_BYTES        8
#define PACK_LEVEL       1            /* Higher levels gain little on rows. */
#define NOTE_BIT         (1ull << 63) /* Notes share the tail's column family, above its numbers. */
#define EXTRA_BITS       (15ull << 60) /* Extras share that of the blocks, above their keys. */
#define BUFFER_BYTES_MAX (2 * MIB + memory_scaled(14 * MIB))
#define LONG_BYTES       (2 * MIB)
#define LONG_WINDOW_LOG  24

enum shelf_cf { SHELF_TAIL, SHELF_HEADS, SHELF_BLOCKS, SHELF_CF_N_ };

struct shelf {
    rocksdb_t *rocks;
    rocksdb_options_t *options[SHELF_CF_N_];
    rocksdb_column_family_handle_t *cf[SHELF_CF_N_];
    rocksdb_writeoptions_t *write, *sync;
    rocksdb_readoptions_t *read;
    rocksdb_writebatch_t *changes;
    ZSTD_CCtx *packer;
    ZSTD_DCtx *unpacker;
    uint8_t key[32];
    struct buf
        last; /* The last block, if read twice in a row: lookups come in runs, scans do not. */
    uint64_t last_at;
    bool failed;          /* A write has: Debian's RocksDB would abort at a sync. */
    bool is_aside;        /* It is known to be damaged, and is read for what is left. */
    struct errmsg damage; /* Empty if none was found. */
    unsigned scrub_cf;
    uint64_t scrub_at;
};

static void shelf_key(uint64_t v, char key[KEY_BYTES])
{
    for (unsigned i = 0; i < KEY_BYTES; i++) {
        key[i] = (char)(v >> (56 - 8 * i));
    }
}

static uint64_t shelf_key_read(const char *p, size_t n)
{
    uint64_t v = 0;

    for (size_t i = 0; i < n && i < KEY_BYTES; i++) {
        v = v << 8 | (uint8_t)p[i];
    }
    return v;
}

/* A value belongs to its place: the family and the key. */
static struct slice shelf_place(enum shelf_cf cf, uint64_t at, char place[KEY_BYTES + 1])
{
    place[0] = (char)cf;
    shelf_key(at, place + 1);
    return slice_of(place, KEY_BYTES + 1);
}

static void shelf_hide(const struct shelf *s, enum shelf_cf cf, uint64_t at, struct slice plain,
                       struct buf *out)
{
    char place[KEY_BYTES + 1];

    buf_init(out, plain.n + SEAL_OVERHEAD_BYTES);
    crypto_seal(s->key, shelf_place(cf, at, place), plain, out);
}

static int shelf_show(const struct shelf *s, enum shelf_cf cf, uint64_t at, struct slice sealed,
                      struct buf *out)
{
    char place[KEY_BYTES + 1];

    buf_init(out, sealed.n + 1);
    return crypto_open(s->key, shelf_place(cf, at, place), sealed, out);
}

/* RocksDB's sentence becomes ours. */
static int shelf_said(struct shelf *s, char *why, struct errmsg *err)
{
    struct errmsg said;
    int rv = damage_status(why, &said);

    if (rv != 0) {
        errmsg_set(err, "%s", said.text);
    }
    if (rv == Q_ECORRUPT && !s->is_aside) {
        s->damage = said;
        return Q_EIO;
    }
    return rv;
}

static int shelf_wrote(struct shelf *s, char *why, struct errmsg *err)
{
    s->failed = s->failed || why != NULL;
    return shelf_said(s, why, err);
}

bool shelf_has_room(const char *dir, uint64_t bytes)
{
    const struct files_space v = files_space(dir);

    return v.size_bytes == 0 || v.free_bytes >= bytes + SHELF_ROOM_BYTES;
}

/* Each log file would reserve the size of a write buffer. The C API has no function to stop it. */
static rocksdb_options_t *shelf_options_unreserved(void)
{
    rocksdb_options_t *base = rocksdb_options_create(), *o = rocksdb_options_create();
    char *why = NULL;

    rocksdb_get_options_from_string(base, "allow_fallocate=false", o, &why);
    ASSERT(why == NULL);
    rocksdb_options_destroy(base);
    return o;
}

static rocksdb_options_t *shelf_options(enum shelf_cf cf, uint64_t unit)
{
    const uint64_t buffer = unit < BUFFER_BYTES_MAX ? unit : BUFFER_BYTES_MAX;
    rocksdb_options_t *o = shelf_options_unreserved();

    rocksdb_options_set_create_if_missing(o, 1);
    rocksdb_options_set_create_missing_column_families(o, 1);
    rocksdb_options_set_wal_recovery_mode(o, rocksdb_point_in_time_recovery);
    rocksdb_options_set_max_total_wal_size(o, 3 * unit);
    rocksdb_options_set_max_manifest_file_size(o, unit);
    rocksdb_options_set_max_open_files(o, descriptors_for_database());
    rocksdb_options_set_max_background_jobs(o, 2);
    rocksdb_options_set_info_log_level(
        o, 5); /* Errors are the caller's to log: this disk may be full. */
    rocksdb_options_set_keep_log_file_num(o, 2);
    rocksdb_options_set_max_log_file_size(o, unit / 4);
    rocksdb_options_set_stats_dump_period_sec(o, 0);
    rocksdb_options_set_stats_persist_period_sec(o, 0);
    rocksdb_options_set_write_buffer_size(o, cf == SHELF_HEADS ? buffer / 4 : buffer);
    /* A compaction keeps its input until it ends, so small ones need little space. */
    rocksdb_options_set_target_file_size_base(o, unit);
    rocksdb_options_set_max_compaction_bytes(o, 4 * unit);
    rocksdb_options_set_max_bytes_for_level_base(o, 4 * unit);
    rocksdb_options_set_level0_file_num_compaction_trigger(o, 2);
    if (cf == SHELF_TAIL) { /* Its files hold little but rows that are in blocks by now. */
        rocksdb_options_set_level0_slowdown_writes_trigger(o, 3);
        rocksdb_options_set_level0_stop_writes_trigger(o, 4);
        /* It stays in level 1. RocksDB would move rows down for free, but never their deletion,
         * which overlaps all of them. */
        rocksdb_options_set_level_compaction_dynamic_level_bytes(o, 0);
        rocksdb_options_set_max_bytes_for_level_base(o, 1ull << 40);
    }
    rocksdb_options_set_compression(o, rocksdb_no_compression); /* All is sealed. */
    return o;
}

static int shelf_open_once(const char *dir, struct shelf *s, struct errmsg *err)
{
    static const char *const names[SHELF_CF_N_] = {"default", "heads", "blocks"};
    char *why = NULL;

    if (!shelf_has_room(dir, 0)) {
        errmsg_set(err, "the disk is full");
        return Q_ENOSPC;
    }
    files_begin();
    s->rocks =
        rocksdb_open_column_families(s->options[0], dir, SHELF_CF_N_, names,
                                     (const rocksdb_options_t *const *)s->options, s->cf, &why);
    files_end();
    footprint_add(s->rocks);
    return damage_status(why, err);
}

static void shelf_free(struct shelf *s)
{
    for (unsigned i = 0; i < SHELF_CF_N_; i++) {
        rocksdb_options_destroy(s->options[i]);
    }
    rocksdb_writeoptions_destroy(s->write);
    rocksdb_writeoptions_destroy(s->sync);
    rocksdb_readoptions_destroy(s->read);
    rocksdb_writebatch_destroy(s->changes);
    (void)ZSTD_freeCCtx(s->packer);
    (void)ZSTD_freeDCtx(s->unpacker);
    mem_wipe(s->key, sizeof s->key);
    buf_deinit(&s->last);
    mem_free(s);
}

static struct shelf *shelf_new(const uint8_t key[32], uint64_t unit)
{
    struct shelf *s = mem_zalloc(sizeof *s);

    for (unsigned i = 0; i < SHELF_CF_N_; i++) {
        s->options[i] = shelf_options((enum shelf_cf)i, unit);
    }
    s->write = rocksdb_writeoptions_create();
    s->sync = rocksdb_writeoptions_create();
    rocksdb_writeoptions_set_sync(s->sync, 1);
    buf_init(&s->last, 2 * MIB);
    s->read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_fill_cache(s->read, 0);
    s->changes = rocksdb_writebatch_create();
    s->packer = ZSTD_createCCtx();
    s->unpacker = ZSTD_createDCtx();
    ASSERT(s->packer != NULL && s->unpacker != NULL);
    memcpy(s->key, key, sizeof s->key);
    return s;
}

static int shelf_opened(const char *dir, struct shelf *s, int rv, struct shelf **ret,
                        struct errmsg *err)
{
    if (rv != 0) {
        shelf_free(s);
        errmsg_wrap(err, "%s", dir);
        return rv;
    }
    *ret = s;
    return 0;
}

static bool shelf_tail_has_sunk(struct shelf *s)
{
    const rocksdb_livefiles_t *files = rocksdb_livefiles(s->rocks);
    bool has_sunk = false;

    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        has_sunk |= rocksdb_livefiles_level(files, i) > 1 &&
                    strcmp(rocksdb_livefiles_column_family_name(files, i), "default") == 0;
    }
    rocksdb_livefiles_destroy(files);
    return has_sunk;
}

/* Older versions left deleted rows of the tail below level 1, where nothing else reaches them. */
static void shelf_raise_tail(struct shelf *s)
{
    rocksdb_compactoptions_t *o = rocksdb_compactoptions_create();

    rocksdb_compactoptions_set_change_level(o, 1);
    rocksdb_compactoptions_set_target_level(o, 1);
    files_begin();
    rocksdb_compact_range_cf_opt(s->rocks, s->cf[SHELF_TAIL], o, NULL, 0, NULL, 0);
    files_end();
    rocksdb_compactoptions_destroy(o);
}

int shelf_open(const char *dir, const uint8_t key[32], uint64_t unit, struct shelf **ret,
               struct errmsg *err)
{
    struct shelf *s = shelf_new(key, unit);
    int rv = damage_check(dir, err);

    files_begin();
    (void)mkdir(dir, 0700);
    files_end();
    rv = rv != 0 ? rv : shelf_open_once(dir, s, err);
    if (rv == 0 && shelf_has_room(dir, 4 * unit) && shelf_tail_has_sunk(s)) {
        shelf_raise_tail(s);
    }
    return shelf_opened(dir, s, rv, ret, err);
}

/* --- damage --- */

/* Returns whether it exists. */
static bool shelf_find_aside(const char *dir, char ret[FILES_PATH_BYTES])
{
    (void)snprintf(ret, FILES_PATH_BYTES, "%s/damaged", dir);
    if (files_exist(ret)) {
        return true;
    }
    ret[strlen(ret) - strlen("/damaged")] = '.';
    return files_exist(ret);
}

bool shelf_has_aside(const char *dir)
{
    char aside[FILES_PATH_BYTES];

    return shelf_find_aside(dir, aside);
}

void shelf_drop_aside(const char *dir)
{
    char aside[FILES_PATH_BYTES];

    if (shelf_find_aside(dir, aside)) {
        files_remove(aside);
    }
}

int shelf_move_aside(const char *dir, struct errmsg *err)
{
    char aside[FILES_PATH_BYTES];
    int rv;

    if (!files_exist(dir)) {
        return 0;
    }
    shelf_drop_aside(dir);
    (void)snprintf(aside, sizeof aside, "%s.damaged", dir);
    files_begin();
    rv = files_is_volume(dir) ? -1 : rename(dir, aside);
    files_end();
    if (rv != 0) {
        (void)snprintf(aside, sizeof aside, "%s/damaged", dir);
        rv = files_move(dir, aside);
    }
    if (rv != 0) {
        errmsg_set(err, "the damaged files in %s cannot be moved aside (%s); delete them", dir,
                   err_str(rv));
    }
    return rv;
}

int shelf_open_aside(const char *dir, const uint8_t key[32], uint64_t unit, struct shelf **ret,
                     struct errmsg *err)
{
    struct shelf *s = shelf_new(key, unit);
    char aside[FILES_PATH_BYTES];
    int rv;

    s->is_aside = true;
    for (unsigned i = 0; i < SHELF_CF_N_; i++) {
        rocksdb_options_set_disable_auto_compactions(s->options[i], 1);
        rocksdb_options_set_create_if_missing(s->options[i], 0);
    }
    (void)shelf_find_aside(dir, aside);
    rv = shelf_open_once(aside, s, err);
    if (rv != 0 && rv != Q_ENOSPC && damage_repair(s->options[SHELF_BLOCKS], aside)) {
        rv = shelf_open_once(aside, s, err);
    }
    return shelf_opened(aside, s, rv, ret, err);
}

const struct errmsg *shelf_damage(const struct shelf *s)
{
    return s->damage.text[0] != 0 ? &s->damage : NULL;
}

/* RocksDB verifies the checksum of each block that an iterator reads. */
bool shelf_scrub(struct shelf *s, uint64_t bytes)
{
    rocksdb_iterator_t *it = rocksdb_create_iterator_cf(s->rocks, s->read, s->cf[s->scrub_cf]);
    char key[KEY_BYTES], *why = NULL;
    size_t n, n_read = 0;
    bool has_more;

    shelf_key(s->scrub_at, key);
    files_begin();
    for (rocksdb_iter_seek(it, key, KEY_BYTES); rocksdb_iter_valid(it) != 0 && n_read < bytes;
         rocksdb_iter_next(it)) {
        (void)rocksdb_iter_value(it, &n);
        n_read += n;
    }
    files_end();
    has_more = rocksdb_iter_valid(it) != 0;
    if (has_more) {
        const char *at = rocksdb_iter_key(it, &n);
        s->scrub_at = shelf_key_read(at, n);
    } else {
        s->scrub_at = 0;
        s->scrub_cf = (s->scrub_cf + 1) % SHELF_CF_N_;
    }
    rocksdb_iter_get_error(it, &why);
    rocksdb_iter_destroy(it);
    return shelf_said(s, why, NULL) == 0 && (has_more || s->scrub_cf > 0);
}

/* --- writing and reading --- */

void shelf_close(struct shelf *s)
{
    footprint_remove(s->rocks);
    for (unsigned i = 0; i < SHELF_CF_N_; i++) {
        rocksdb_column_family_handle_destroy(s->cf[i]);
    }
    files_begin();
    rocksdb_close(s->rocks);
    files_end();
    shelf_free(s);
}

int shelf_add(struct shelf *s, uint64_t no, struct slice bytes, bool sync, struct errmsg *err)
{
    char key[KEY_BYTES], *why = NULL;
    struct buf sealed;

    shelf_key(no, key);
    shelf_hide(s, SHELF_TAIL, no, bytes, &sealed);
    files_begin();
    rocksdb_put_cf(s->rocks, sync ? s->sync : s->write, s->cf[SHELF_TAIL], key, KEY_BYTES, sealed.p,
                   sealed.n, &why);
    files_end();
    buf_deinit(&sealed);
    return shelf_wrote(s, why, err);
}

int shelf_sync(struct shelf *s, struct errmsg *err)
{
    char *why = NULL;

    if (s->failed) {
        errmsg_set(err, "an earlier write has failed");
        return Q_EIO;
    }
    files_begin();
    rocksdb_flush_wal(s->rocks, 1, &why);
    files_end();
    return shelf_wrote(s, why, err);
}

/* The rows of such a block repeat each other over distances beyond the usual window. */
static size_t shelf_pack_long(struct shelf *s, struct slice plain, char *to, size_t room)
{
    (void)ZSTD_CCtx_reset(s->packer, ZSTD_reset_session_and_parameters);
    (void)ZSTD_CCtx_setParameter(s->packer, ZSTD_c_compressionLevel, PACK_LEVEL);
    (void)ZSTD_CCtx_setParameter(s->packer, ZSTD_c_enableLongDistanceMatching, 1);
    (void)ZSTD_CCtx_setParameter(s->packer, ZSTD_c_windowLog, LONG_WINDOW_LOG);
    return ZSTD_compress2(s->packer, to, room, plain.p, plain.n);
}

void shelf_pack(struct shelf *s, struct slice plain, struct buf *out)
{
    size_t room = ZSTD_compressBound(plain.n), n;
    char *to = buf_reserve(out, room);

    if (to != NULL) {
        n = plain.n > LONG_BYTES
                ? shelf_pack_long(s, plain, to, room)
                : ZSTD_compressCCtx(s->packer, to, room, plain.p, plain.n, PACK_LEVEL);
        ASSERT(ZSTD_isError(n) == 0);
        out->n += n;
    }
}

int shelf_unpack(struct shelf *s, struct slice packed, struct buf *out)
{
    unsigned long long n = ZSTD_getFrameContentSize(packed.p, packed.n);
    char *to = n <= out->cap ? buf_reserve(out, (size_t)n) : NULL;

    if (to == NULL || ZSTD_decompressDCtx(s->unpacker, to, (size_t)n, packed.p, packed.n) != n) {
        return Q_ECORRUPT;
    }
    out->n += (size_t)n;
    return 0;
}

static void shelf_change(struct shelf *s, enum shelf_cf cf, uint64_t at, struct slice value)
{
    char key[KEY_BYTES];
    struct buf sealed;

    shelf_key(at, key);
    if (value.n == 0) {
        rocksdb_writebatch_delete_cf(s->changes, s->cf[cf], key, KEY_BYTES);
        return;
    }
    shelf_hide(s, cf, at, value, &sealed);
    rocksdb_writebatch_put_cf(s->changes, s->cf[cf], key, KEY_BYTES, sealed.p, sealed.n);
    buf_deinit(&sealed);
}

void shelf_drop_tail(struct shelf *s, uint64_t last_no)
{
    char none[KEY_BYTES] = {0}, end[KEY_BYTES];

    shelf_key(last_no + 1, end);
    rocksdb_writebatch_delete_range_cf(s->changes, s->cf[SHELF_TAIL], none, KEY_BYTES, end,
                                       KEY_BYTES);
}

void shelf_put(struct shelf *s, uint64_t at, struct slice head, struct slice block)
{
    shelf_change(s, SHELF_HEADS, at, head);
    shelf_change(s, SHELF_BLOCKS, at, head.n > 0 ? block : head);
}

void shelf_note(struct shelf *s, uint64_t id, struct slice bytes)
{
    shelf_change(s, SHELF_TAIL, id | NOTE_BIT, bytes);
}

int shelf_commit(struct shelf *s, struct errmsg *err)
{
    char *why = NULL;

    if (rocksdb_writebatch_count(s->changes) > 0) {
        buf_clear(&s->last);
        files_begin();
        rocksdb_write(s->rocks, s->write, s->changes, &why);
        files_end();
        rocksdb_writebatch_clear(s->changes);
    }
    return shelf_wrote(s, why, err);
}

/* Returns false if the iterator has met an error. */
static bool shelf_seek(rocksdb_iterator_t *it, uint64_t at)
{
    char key[KEY_BYTES], *why = NULL;

    shelf_key(at, key);
    files_begin();
    rocksdb_iter_seek(it, key, KEY_BYTES);
    files_end();
    rocksdb_iter_get_error(it, &why);
    return damage_status(why, NULL) == 0;
}

/* Moves to the first readable key from @at on. The steps double, so that one damaged range does not
 * hide the keys between it and the next. */
static void shelf_skip_damage(rocksdb_iterator_t *it, uint64_t at)
{
    uint64_t bad = at, good = at;

    for (uint64_t step = 1; !shelf_seek(it, good); step *= 2) {
        if (good == UINT64_MAX) {
            return;
        }
        bad = good;
        if (ckd_add(&good, good, step)) {
            good = UINT64_MAX;
        }
    }
    while (good - bad > 1) {
        const uint64_t middle = bad + (good - bad) / 2;
        *(shelf_seek(it, middle) ? &good : &bad) = middle;
    }
    (void)shelf_seek(it, good);
}

static int shelf_walk(struct shelf *s, enum shelf_cf cf, uint64_t from, bool back, shelf_each each,
                      void *arg, struct errmsg *err)
{
    rocksdb_iterator_t *it = rocksdb_create_iterator_cf(s->rocks, s->read, s->cf[cf]);
    const uint64_t space = cf == SHELF_TAIL ? NOTE_BIT : cf == SHELF_BLOCKS ? EXTRA_BITS : 0;
    char key[KEY_BYTES], *why = NULL;

    shelf_key(from, key);
    if (back) {
        files_begin();
        rocksdb_iter_seek_for_prev(it, key, KEY_BYTES);
        files_end();
    } else if (!shelf_seek(it, from) && s->is_aside) {
        shelf_skip_damage(it, from);
    }
    while (rocksdb_iter_valid(it) != 0) {
        size_t n_key, n;
        const char *at = rocksdb_iter_key(it, &n_key);
        const char *p = rocksdb_iter_value(it, &n);
        uint64_t no = shelf_key_read(at, n_key);
        struct buf plain;
        bool more;
        if ((no & space) != (from & space)) {
            break;
        }
        more = shelf_show(s, cf, no, slice_of(p, n), &plain) == 0
                   ? each(arg, no & ~space, buf_slice(&plain))
                   : each(arg, no & ~space, SLICE(""));
        buf_deinit(&plain);
        if (!more) {
            break;
        }
        files_begin();
        if (back) {
            rocksdb_iter_prev(it);
        } else {
            rocksdb_iter_next(it);
        }
        files_end();
        if (s->is_aside && !back && rocksdb_iter_valid(it) == 0 && no < UINT64_MAX) {
            shelf_skip_damage(it, no + 1);
        }
    }
    rocksdb_iter_get_error(it, &why);
    rocksdb_iter_destroy(it);
    return shelf_said(s, why, err);
}

int shelf_tail(struct shelf *s, shelf_each each, void *arg, struct errmsg *err)
{
    return shelf_walk(s, SHELF_TAIL, 0, false, each, arg, err);
}

int shelf_heads(struct shelf *s, uint64_t below, shelf_each each, void *arg, struct errmsg *err)
{
    return below == 0 ? 0 : shelf_walk(s, SHELF_HEADS, below - 1, true, each, arg, err);
}

int shelf_heads_old(struct shelf *s, uint64_t from, shelf_each each, void *arg, struct errmsg *err)
{
    return shelf_walk(s, SHELF_HEADS, from, false, each, arg, err);
}

int shelf_notes(struct shelf *s, shelf_each each, void *arg, struct errmsg *err)
{
    return shelf_walk(s, SHELF_TAIL, NOTE_BIT, false, each, arg, err);
}

static int shelf_get(struct shelf *s, enum shelf_cf cf, uint64_t at, struct buf *out,
                     struct errmsg *err)
{
    char key[KEY_BYTES], place[KEY_BYTES + 1], *why = NULL, *p;
    size_t n = 0;
    int rv;

    shelf_key(at, key);
    files_begin();
    p = rocksdb_get_cf(s->rocks, s->read, s->cf[cf], key, KEY_BYTES, &n, &why);
    files_end();
    rv = shelf_said(s, why, err);
    if (rv != 0 || p == NULL) {
        return rv != 0 ? rv : Q_ENOTFOUND;
    }
    rv = crypto_open(s->key, shelf_place(cf, at, place), slice_of(p, n), out);
    rocksdb_free(p);
    return rv;
}

int shelf_read_note(struct shelf *s, uint64_t id, struct buf *out, struct errmsg *err)
{
    return shelf_get(s, SHELF_TAIL, id | NOTE_BIT, out, err);
}

int shelf_head(struct shelf *s, uint64_t at, struct buf *out, struct errmsg *err)
{
    return shelf_get(s, SHELF_HEADS, at, out, err);
}

int shelf_packed(struct shelf *s, uint64_t at, struct buf *out, struct errmsg *err)
{
    return shelf_get(s, SHELF_BLOCKS, at, out, err);
}

int shelf_block(struct shelf *s, uint64_t at, struct buf *out, struct errmsg *err)
{
    size_t from = out->n;
    struct buf packed;
    int rv;

    if (s->last.n > 0 && s->last_at == at) {
        buf_add_slice(out, buf_slice(&s->last));
        return out->full ? Q_ETOOBIG : 0;
    }
    buf_init(&packed, 1024 * MIB);
    rv = shelf_packed(s, at, &packed, err);
    rv = rv != 0 ? rv : shelf_unpack(s, buf_slice(&packed), out);
    buf_clear(&s->last);
    if (rv == 0 && s->last_at == at && out->n > from && out->n - from <= MIB) {
        buf_add(&s->last, out->p + from, out->n - from);
    }
    s->last_at = at;
    buf_deinit(&packed);
    return rv;
}

void shelf_reclaim(struct shelf *s, uint64_t from, uint64_t to)
{
    char first[KEY_BYTES], last[KEY_BYTES];

    shelf_key(from, first);
    shelf_key(to, last);
    for (unsigned cf = SHELF_HEADS; cf <= SHELF_BLOCKS && !s->failed; cf++) {
        files_begin();
        rocksdb_compact_range_cf(s->rocks, s->cf[cf], first, KEY_BYTES, last, KEY_BYTES);
        files_end();
    }
}

static uint64_t shelf_extra_key(enum shelf_extra kind, uint64_t id)
{
    return NOTE_BIT | (uint64_t)kind << 60 | id;
}

void shelf_put_extra(struct shelf *s, enum shelf_extra kind, uint64_t id, struct slice bytes)
{
    shelf_change(s, SHELF_BLOCKS, shelf_extra_key(kind, id), bytes);
}

int shelf_extra(struct shelf *s, enum shelf_extra kind, uint64_t id, struct buf *out)
{
    return shelf_get(s, SHELF_BLOCKS, shelf_extra_key(kind, id), out, NULL);
}

int shelf_extras(struct shelf *s, enum shelf_extra kind, shelf_each each, void *arg,
                 struct errmsg *err)
{
    return shelf_walk(s, SHELF_BLOCKS, shelf_extra_key(kind, 0), false, each, arg, err);
}

void shelf_reclaim_extras(struct shelf *s, enum shelf_extra kind, uint64_t from, uint64_t to)
{
    shelf_reclaim(s, shelf_extra_key(kind, from), shelf_extra_key(kind, to));
}
