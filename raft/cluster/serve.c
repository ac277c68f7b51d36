/* Our snapshot for a member that fetches it: chunk by chunk from the disk, by the storage thread,
 * on the link on which it was asked for. What is asked for is answered in order, one read at a
 * time, so that the log's writes wait for one at most. While somebody fetches, and until it has
 * caught up from there, no newer snapshot replaces the one that is being fetched, and the log after
 * it stays: it may take a quarter of what the state takes, as much as the packed state does. */
#include "raft/cluster/consensus_i.h"

#include "base/check.h"
#include "base/mem.h"
#include "raft/table/snapshot_file.h"

#define SERVE_READS_MAX 256   /* That wait, of all that fetch. */
#define SERVE_HOLD_MS   60000 /* Since it was heard of last: it loads, installs, catches up. */
#define SERVE_LAG       1000  /* Entries behind: it has caught up. */

struct serve_read {
    struct list link;
    struct consensus *c;
    uint64_t inbound;
    struct wire_snapshot_get get;
    struct buf bytes;
    int rv;
    struct errmsg err;
    struct db_run run;
};

static void serve_answer(struct inbound *to, const struct wire_snapshot_chunk *k)
{
    struct buf b;

    buf_init(&b, SNAPSHOT_PACKED_BYTES_MAX + 4096);
    wire_snapshot_chunk(&b, k);
    inbound_reply(to, buf_slice(&b));
    buf_deinit(&b);
}

static void serve_run(struct db_run *r, struct db *db)
{
    struct serve_read *s = CONTAINER_OF(r, struct serve_read, run);

    s->rv = rlog_read_chunk(db, s->get.index, s->get.chunk, &s->bytes, &s->err);
}

static void serve_free(struct serve_read *s)
{
    list_remove(&s->link);
    s->c->n_serves--;
    buf_deinit(&s->bytes);
    mem_free(s);
}

static void serve_next(struct consensus *c);

static void serve_ran(struct db_run *r)
{
    struct serve_read *s = CONTAINER_OF(r, struct serve_read, run);
    struct consensus *c = s->c;
    struct inbound *to = inbound_find(&c->peers, s->inbound);

    if (s->rv == Q_ECORRUPT) { /* Otherwise nobody could catch up for as long as we lead. */
        consensus_fatal(c, "the snapshot is damaged: %s. Start this node once with --rejoin",
                        s->err.text);
    }
    if (to != NULL && !c->stopping) {
        serve_answer(to, &(struct wire_snapshot_chunk){.index = s->get.index,
                                                       .chunk = s->get.chunk,
                                                       .found = s->rv == 0,
                                                       .bytes = buf_slice(&s->bytes)});
    }
    serve_free(s);
    serve_next(c);
}

/* Begins the first read that waits; who has gone meanwhile is not read for. */
static void serve_next(struct consensus *c)
{
    while (!list_empty(&c->serves) && !c->stopping) {
        struct serve_read *s = LIST_FIRST(&c->serves, struct serve_read, link);
        struct inbound *to = inbound_find(&c->peers, s->inbound);
        bool held = engine_snapshot(c->engine)->index == s->get.index;
        if (to != NULL && held && s->get.chunk < c->snapshot_chunks) {
            s->run = (struct db_run){.run = serve_run, .done = serve_ran, .reply = c->mailbox};
            db_run(c->db, &s->run);
            return;
        }
        if (to != NULL) { /* The empty one after the last; or there is no such chunk. */
            bool last = held && s->get.chunk == c->snapshot_chunks;
            serve_answer(
                to, &(struct wire_snapshot_chunk){
                        .index = s->get.index, .chunk = s->get.chunk, .found = last, .last = last});
        }
        serve_free(s);
    }
}

static void serve_hold(struct consensus *c, raft_id to)
{
    c->serve_to = to;
    c->serve_match = 0;
    c->serve_hold_ms = loop_now_ms(c->loop) + SERVE_HOLD_MS;
    engine_hold(c->engine, (size_t)c->snapshot_chunks * (SNAPSHOT_CHUNK_BYTES / 4) + 1);
}

void serve_on_get(struct consensus *c, struct inbound *from, const struct wire_snapshot_get *g)
{
    struct serve_read *s;

    if (c->engine == NULL || engine_snapshot(c->engine)->index != g->index ||
        c->n_serves >= SERVE_READS_MAX) {
        serve_answer(from, &(struct wire_snapshot_chunk){.index = g->index, .chunk = g->chunk});
        return;
    }
    serve_hold(c, from->id);
    s = mem_zalloc(sizeof *s);
    s->c = c;
    s->inbound = from->no;
    s->get = *g;
    buf_init(&s->bytes, SNAPSHOT_PACKED_BYTES_MAX);
    list_push_back(&c->serves, &s->link);
    if (c->n_serves++ == 0) {
        serve_next(c);
    }
}

void serve_sweep(struct consensus *c)
{
    const struct peer *p = c->serve_hold_ms != 0 ? peers_find(&c->peers, c->serve_to) : NULL;
    raft_index match = 0;

    if (c->serve_hold_ms == 0) {
        return;
    }
    if (p != NULL && p->is_gateway) {
        match = p->feed_next > 0 ? p->feed_next - 1 : 0;
    } else if (engine_is_leader(c->engine)) {
        (void)raft_match_index(engine_raft(c->engine), c->serve_to, &match);
    }
    if (match > c->serve_match) {
        c->serve_match = match;
        c->serve_hold_ms = loop_now_ms(c->loop) + SERVE_HOLD_MS;
    }
    if (loop_now_ms(c->loop) >= c->serve_hold_ms || (match >= engine_snapshot(c->engine)->index &&
                                                     match + SERVE_LAG >= engine_last(c->engine))) {
        c->serve_hold_ms = 0;
        engine_hold(c->engine, 0);
    }
}
