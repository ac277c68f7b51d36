/* Saves what only this node had when its store was damaged, and reports the rest as lost.
 *
 * The node's own catalog is kept in a file beside the store, so it knows what it had even if the
 * store is gone or is an older copy. A segment is read from the damaged store only if no other
 * node has all of it, because blocks that cannot be read become holes, and holes stay. */
#include "base/check.h"
#include "base/log.h"
#include "node/telemetry/placement/keeper_i.h"

#define SALVAGE_STEP_BYTES (2u << 20)

/* --- the file: the node's name, a newline, and the entries of its catalog --- */

void salvage_save_catalog(struct keeper *k)
{
    const struct keeper_peer *self = keeper_self(k);
    struct buf text;
    uint64_t hash;

    if (k->cfg.save_catalog == NULL || !k->is_loaded || self == NULL || !self->is_reachable) {
        return;
    }
    buf_init(&text, 2 * CATALOG_BYTES_MAX);
    buf_printf(&text, "%s\n", self->member.name);
    buf_add_slice(&text, self->catalog.entries);
    hash = slice_hash(buf_slice(&text), 0);
    if (hash != k->salvage.saved_hash && k->cfg.save_catalog(k->cfg.arg, buf_slice(&text)) == 0) {
        k->salvage.saved_hash = hash;
    }
    buf_deinit(&text);
}

/* The next survey keeps only the losses that no other copy covers. */
void salvage_load_catalog(struct keeper *k, const struct store *s)
{
    struct slice rest, name;
    struct catalog_entry e;
    struct buf text;

    if (k->cfg.load_catalog == NULL) {
        return;
    }
    buf_init(&text, 2 * CATALOG_BYTES_MAX);
    rest = k->cfg.load_catalog(k->cfg.arg, &text) == 0 ? buf_slice(&text) : SLICE("");
    if (scan_token(&rest, '\n', KEEPER_NAME_BYTES, &name) != 0) {
        rest = SLICE("");
    }
    while (catalog_next(&rest, &e)) {
        const struct segment *g = segment_find(s, e.id);
        if ((e.flags & (CATALOG_HELD | CATALOG_DROPPING)) == CATALOG_HELD && e.rows > 0 &&
            (g == NULL || g->end < e.end)) {
            e.flags = CATALOG_LOST;
            e.text = name;
        }
        if ((e.flags & CATALOG_LOST) != 0) {
            catalog_write_entry(&e, &k->losses);
        }
    }
    buf_deinit(&text);
}

/* --- the damaged store --- */

static bool salvage_is_needed(const struct keeper *k, const struct store *s,
                              const struct segment *damaged)
{
    const struct segment *own = segment_find(s, damaged->id);
    struct catalog_entry e;

    if (damaged->rows == 0 || (own != NULL && own->end >= damaged->end)) {
        return false;
    }
    for (const struct keeper_peer *p = k->peers; p < k->peers + k->n_peers; p++) {
        if (p->is_member && !p->member.is_self &&
            (!p->is_known || (catalog_find(p->catalog.entries, damaged->id, CATALOG_HELD, &e) &&
                              e.end >= damaged->end))) {
            return false;
        }
    }
    return true;
}

/* The damaged store does not know the rows whose block headers it has lost, but the last catalog
 * does. Rows beyond its end remain part of the loss that follows from that catalog. */
static void salvage_begin(struct keeper *k, const struct store *s, const struct segment *damaged)
{
    const struct segment *own = segment_find(s, damaged->id);
    struct catalog_entry *missing = &k->salvage.missing, e;

    *missing =
        (struct catalog_entry){damaged->id, CATALOG_LOST, .rows = damaged->rows,
                               .oldest_us = damaged->oldest_us, .newest_us = damaged->newest_us};
    if (catalog_find(buf_slice(&k->losses), damaged->id, CATALOG_LOST, &e)) {
        if (e.rows + damaged->end > e.end + missing->rows) {
            missing->rows = e.rows + damaged->end - e.end;
        }
        missing->oldest_us = e.oldest_us < missing->oldest_us ? e.oldest_us : missing->oldest_us;
        missing->newest_us = e.newest_us > missing->newest_us ? e.newest_us : missing->newest_us;
    }
    if (own != NULL) {
        missing->rows -= own->rows < missing->rows ? own->rows : missing->rows;
    }
}

/* The copy now covers its holes, so they become a loss with an id of its own. */
static void salvage_end(struct keeper *k, const struct segment *own, uint64_t end)
{
    struct catalog_entry *missing = &k->salvage.missing;
    const uint64_t unread = end - (own != NULL ? own->end : 0);

    if (own != NULL && missing->rows > unread && !SEGMENT_IS_DERIVED(missing->id)) {
        missing->id = keeper_new_id(k);
        missing->end = missing->rows -= unread;
        missing->text = slice_str(keeper_self(k)->member.name);
        catalog_write_entry(missing, &k->losses);
    }
    missing->id = 0;
}

/* Returns whether the copy has grown and is still short. */
static bool salvage_step(struct keeper *k, struct store *s, struct store *aside,
                         const struct segment *damaged)
{
    const struct segment *own = segment_find(s, damaged->id);
    const uint64_t before = own != NULL ? own->end : 0;
    uint64_t *missing = &k->salvage.missing.rows;
    struct buf pieces;
    struct piece p;
    int n;

    buf_init(&pieces, 4 * KEEPER_CALL_BYTES);
    (void)segment_read(aside, damaged->id, before, SALVAGE_STEP_BYTES, &pieces);
    for (struct slice rest = buf_slice(&pieces);
         piece_read(&rest, &p) && (n = segment_append(s, &p, k->cfg.rules(k->cfg.arg))) >= 0;) {
        *missing -= (uint64_t)n < *missing ? (uint64_t)n : *missing;
        k->salvage.rows += SEGMENT_IS_DERIVED(p.id) ? 0 : (uint64_t)n;
    }
    buf_deinit(&pieces);
    own = segment_find(s, damaged->id);
    return own != NULL && own->end > before && own->end < damaged->end;
}

static void salvage_finish(struct keeper *k)
{
    LOG_INFO("the record store is repaired", LOG_U64("salvaged_records", k->salvage.rows));
    k->salvage.rows = 0;
    k->cfg.drop_aside(k->cfg.arg);
}

void salvage_on_survey(struct keeper *k, const struct keeper_status *status)
{
    bool is_complete = status->under_replicated == 0;

    for (size_t i = 0; i < status->n_members; i++) {
        is_complete = is_complete && status->members[i].is_reachable;
    }
    if (!k->salvage.is_due) {
        k->salvage.is_due = true;
        k->salvage.is_last = is_complete;
        k->salvage.cursor = 0;
    }
}

/* A pass over the damaged store follows each survey. The store goes after a pass that has found
 * nothing to read while all records had their copies. */
bool salvage_tick(struct keeper *k)
{
    struct salvage *v = &k->salvage;
    const struct keeper_peer *self = keeper_self(k);
    struct store *s = keeper_store(k), *aside = NULL;
    const struct segment *g;
    uint64_t store_id;

    if (v->is_due && k->cfg.aside != NULL && s != NULL && self != NULL && k->is_current &&
        k->cfg.rules(k->cfg.arg) != NULL) {
        aside = k->cfg.aside(k->cfg.arg);
    }
    if (aside == NULL || keeper_store_id(k, s, &store_id) != 0 ||
        store_id != self->catalog.store_id) {
        v->is_due = false;
        return false;
    }
    g = v->missing.id != 0 ? segment_find(aside, v->missing.id) : NULL;
    while (g == NULL && (g = segment_next(aside, &v->cursor)) != NULL) {
        if (salvage_is_needed(k, s, g)) {
            salvage_begin(k, s, g);
        } else {
            g = NULL;
        }
    }
    if (g == NULL) {
        v->is_due = false;
        if (v->is_last) {
            salvage_finish(k);
        }
    } else if (k->cfg.has_room(k->cfg.arg, KEEPER_ROOM_BYTES) && !salvage_step(k, s, aside, g)) {
        const struct segment *own = segment_find(s, g->id);
        v->is_last = v->is_last && (own == NULL || own->end < g->end);
        salvage_end(k, own, own != NULL && own->end > g->end ? own->end : g->end);
    }
    return v->is_due;
}
