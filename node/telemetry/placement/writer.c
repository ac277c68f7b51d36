/* Writes new rows. For each residency there is one open segment, a stream, whose two targets get
 * every part in order, and a second one for derived rows. When a target fails, or better ones
 * exist, the stream is closed and a new one begun; repair completes the copies of the old one. */
#include "base/check.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/telemetry/placement/keeper_i.h"

#define WRITER_STREAM_MS    86400000
#define WRITER_STREAM_BYTES (256u << 20)
#define WRITER_QUEUE_BYTES  (8u << 20) /* The limit for each target, and for the parked parts. */
#define WRITER_AVOID_MS     2000
#define WRITER_RETRY_MS     500
#define WRITER_OUTCOME_MS   120000 /* How long a part waits to learn whether it was stored. */
#define WRITER_TRIES        3
#define WRITER_ROOM_TRIES   10 /* For this node's disk, while its store does not shrink. */

struct stream {
    struct list link;
    uint64_t id, end, bytes, began_ms;
    uint64_t settled_end; /* Its targets had acknowledged this much when the round began. */
    char *regions;
    uint64_t targets[PLACEMENT_COPIES];
    size_t n_targets, n_parts;
    bool is_closed; /* It is freed with its last part. */
};

struct job { /* A batch whose caller waits. Its parts are sent one after another. */
    struct slice rest;
    bool is_derived;
    void (*done)(void *arg, int status);
    void *arg;
};

struct part {
    struct list link; /* In writer.parked. */
    struct keeper *keeper;
    struct job *job; /* NULL for the node's own rows. */
    char *regions;
    /* Room for the start of a request, and then the rows, so that calls need no copy of them. */
    struct buf request;
    size_t request_at;
    struct slice rows;
    uint64_t n, from;
    struct stream *stream;                /* Where it has a position, or NULL. */
    bool may_be_stored[PLACEMENT_COPIES]; /* That target may have stored it without saying so. */
    size_t n_waiting, n_stored, n_tries;
    uint64_t began_ms;
    uint64_t store_bytes; /* The size of this node's store when it last had no room for the part. */
};

static void part_place(struct part *p);

/* --- streams --- */

static bool writer_can_use(struct keeper *k, const struct keeper_peer *p, struct slice regions)
{
    if (!keeper_may_hold(p, regions)) {
        return false;
    }
    if (p->member.is_self) {
        return keeper_store(k) != NULL && k->cfg.has_room(k->cfg.arg, 0);
    }
    return p->member.is_linked && !p->is_unfit && keeper_now_ms(k) >= p->avoid_ms &&
           p->in_flight < WRITER_QUEUE_BYTES;
}

/* This node comes first if it may, because that copy costs no call. */
static size_t writer_choose(struct keeper *k, uint64_t id, struct slice regions,
                            uint64_t ret[PLACEMENT_COPIES])
{
    static const struct catalog_entry head_start = {.end = 1};
    const struct placement_candidate *chosen[PLACEMENT_COPIES];
    struct placement_candidate v[KEEPER_PEERS_MAX];
    size_t n = 0;

    for (const struct keeper_peer *p = k->peers; p < k->peers + k->n_peers; p++) {
        if (writer_can_use(k, p, regions)) {
            v[n++] = (struct placement_candidate){p->member.id, slice_str(p->member.region),
                                                  p->catalog.fill,
                                                  p->member.is_self ? &head_start : NULL};
        }
    }
    n = n > 0 ? placement_choose(id, v, n, chosen) : 0;
    for (size_t i = 0; i < n; i++) {
        ret[i] = chosen[i]->id;
    }
    return n;
}

/* Returns how many failures it takes to lose rows on these members: two regions count most. */
static size_t writer_strength(struct keeper *k, const uint64_t *ids, size_t n)
{
    return n + (n == PLACEMENT_COPIES && strcmp(keeper_peer(k, ids[0])->member.region,
                                                keeper_peer(k, ids[1])->member.region) != 0);
}

static bool stream_is_good(struct keeper *k, const struct stream *s)
{
    uint64_t best[PLACEMENT_COPIES];
    const size_t n = writer_choose(k, s->id, slice_str(s->regions), best);

    for (size_t i = 0; i < s->n_targets; i++) {
        const struct keeper_peer *p = keeper_peer(k, s->targets[i]);
        const bool is_best = n > 0 && best[0] == s->targets[i]; /* Saves a look at the disk. */
        if (p == NULL || !(is_best || writer_can_use(k, p, slice_str(s->regions)))) {
            return false;
        }
    }
    return s->end < KEEPER_SEGMENT_ROWS && s->bytes < WRITER_STREAM_BYTES &&
           keeper_now_ms(k) < s->began_ms + WRITER_STREAM_MS &&
           writer_strength(k, s->targets, s->n_targets) >= writer_strength(k, best, n);
}

static void stream_close(struct stream *s)
{
    s->is_closed = true;
    if (s->n_parts == 0) {
        list_remove(&s->link);
        mem_free(s->regions);
        mem_free(s);
    }
}

/* Returns NULL if no node can take the rows. */
static struct stream *stream_for(struct keeper *k, const char *regions, bool is_derived)
{
    struct stream fresh = {.began_ms = keeper_now_ms(k)}, *s;

    LIST_EACH_SAFE (it, &k->writer.streams) {
        s = LIST_ENTRY(it, struct stream, link);
        if (!s->is_closed && SEGMENT_IS_DERIVED(s->id) == is_derived &&
            strcmp(s->regions, regions) == 0) {
            if (stream_is_good(k, s)) {
                return s;
            }
            stream_close(s);
        }
    }
    fresh.id = is_derived ? keeper_new_derived_id(k) : keeper_new_id(k);
    fresh.n_targets = writer_choose(k, fresh.id, slice_str(regions), fresh.targets);
    if (fresh.n_targets == 0) {
        return NULL;
    }
    fresh.regions = mem_strdup(regions);
    s = mem_dup(&fresh, sizeof fresh);
    list_push_back(&k->writer.streams, &s->link);
    return s;
}

void writer_begin_round(struct keeper *k)
{
    LIST_EACH (it, &k->writer.streams) {
        struct stream *s = LIST_ENTRY(it, struct stream, link);
        s->settled_end = s->n_parts == 0 ? s->end : s->settled_end;
    }
}

/* Repair leaves open segments alone, and without new rows nothing else would close this one. */
void writer_on_catalog(struct keeper *k, const struct keeper_peer *p)
{
    struct catalog_entry e;

    LIST_EACH_SAFE (it, &k->writer.streams) {
        struct stream *s = LIST_ENTRY(it, struct stream, link);
        const bool is_target =
            s->targets[0] == p->member.id || (s->n_targets > 1 && s->targets[1] == p->member.id);
        if (!s->is_closed && is_target && s->settled_end > 0 &&
            (!catalog_find(p->catalog.entries, s->id, CATALOG_HELD, &e) ||
             e.end < s->settled_end)) {
            stream_close(s);
        }
    }
}

bool writer_is_open(const struct keeper *k, uint64_t segment)
{
    LIST_EACH (it, &k->writer.streams) {
        const struct stream *s = LIST_ENTRY(it, struct stream, link);
        if (s->id == segment) {
            return !s->is_closed;
        }
    }
    return false;
}

void writer_list(const struct keeper *k, const struct store *store, struct buf *out)
{
    LIST_EACH (it, &k->writer.streams) {
        const struct stream *s = LIST_ENTRY(it, struct stream, link);
        if (!s->is_closed && segment_find(store, s->id) == NULL) {
            catalog_write_entry(&(struct catalog_entry){.id = s->id, .flags = CATALOG_OPEN}, out);
        }
    }
}

/* --- parts --- */

static size_t part_head_bytes(struct slice regions)
{
    return 1 + piece_head_bytes(regions);
}

/* Takes the memory of @request, whose rows start at the offset @at. */
static struct part *part_take(struct keeper *k, struct slice regions, struct buf *request,
                              size_t at)
{
    struct part *p = mem_zalloc(sizeof *p);
    struct slice rest = slice_of(request->p + at, request->n - at), bytes;

    p->keeper = k;
    p->regions = mem_strndup(regions.n > 0 ? regions.p : "", regions.n);
    p->began_ms = keeper_now_ms(k);
    p->request = *request;
    p->request_at = at - part_head_bytes(regions);
    p->rows = rest;
    buf_init(request, request->cap);
    while (row_next(&rest, &bytes) == 1) {
        p->n++;
    }
    return p;
}

static struct part *part_new(struct keeper *k, struct slice regions, struct slice rows)
{
    const size_t head = part_head_bytes(regions);
    struct buf request;

    buf_init(&request, head + rows.n);
    (void)buf_reserve(&request, head + rows.n);
    request.n = head;
    buf_add_slice(&request, rows);
    return part_take(k, regions, &request, head);
}

static void part_leave_stream(struct part *p)
{
    if (p->stream != NULL && --p->stream->n_parts == 0 && p->stream->is_closed) {
        stream_close(p->stream);
    }
    p->stream = NULL;
}

static void part_free(struct part *p)
{
    part_leave_stream(p);
    buf_deinit(&p->request);
    mem_free(p->regions);
    mem_free(p);
}

/* The rows are recorded as a loss, so that lists and sums over their time say so. */
static void part_drop(struct part *p)
{
    struct slice rest = p->rows, bytes;
    struct unsent u = {.rows = 0};
    struct row r;

    while (row_next(&rest, &bytes) == 1 && row_read(bytes, &r) == 0) {
        unsent_add(&u, &r);
    }
    if (u.rows > 0) {
        loss_note_dropped(p->keeper, &u);
    }
    metric_add(METRIC_records_dropped_total, (int64_t)p->n);
    part_free(p);
}

/* Counts an attempt that this node's disk had no room for, and returns whether it was the last.
 * Eviction takes a moment to notice a shortage, and then runs on this thread. So the wait is
 * measured in attempts, and starts again whenever the store has shrunk. */
static bool part_gives_up(struct part *p)
{
    const struct store *s = keeper_store(p->keeper);
    const uint64_t bytes = s != NULL ? store_bytes(s) : 0;

    p->n_tries = bytes < p->store_bytes ? 0 : p->n_tries + 1;
    p->store_bytes = bytes;
    return p->n_tries > WRITER_ROOM_TRIES;
}

/* Own rows wait in memory for a node that may store them. They wait only briefly for this node's
 * disk, so that a lasting shortage is reported. */
static void part_park(struct part *p)
{
    struct keeper *k = p->keeper;
    const struct keeper_peer *self = keeper_self(k);

    if (k->is_stopped || k->writer.parked_bytes + p->rows.n > WRITER_QUEUE_BYTES ||
        (p->stream == NULL && self != NULL && keeper_may_hold(self, slice_str(p->regions)) &&
         part_gives_up(p))) {
        part_drop(p);
        return;
    }
    k->writer.parked_bytes += p->rows.n;
    list_push_back(&k->writer.parked, &p->link);
}

static void job_continue(struct keeper *k, struct job *j, int status)
{
    struct slice rest = j->rest, bytes, regions = SLICE("");
    struct part *p;
    size_t n = 0;
    struct row r;

    while (status == 0 && row_next(&rest, &bytes) == 1) {
        struct slice own =
            k->residency.n_live > 0 && row_read(bytes, &r) == 0 ? keeper_regions(k, &r) : SLICE("");
        if (n > 0 && (j->rest.n - rest.n > KEEPER_PART_BYTES || !slice_eq(own, regions))) {
            break;
        }
        regions = own;
        n = j->rest.n - rest.n;
    }
    if (n == 0) {
        j->done(j->arg, status);
        mem_free(j);
        return;
    }
    p = part_new(k, regions, slice_of(j->rest.p, n));
    p->job = j;
    j->rest = slice_of(j->rest.p + n, j->rest.n - n);
    part_place(p);
}

static void part_end_job(struct part *p, bool is_stored)
{
    struct keeper *k = p->keeper;
    const struct keeper_peer *self = keeper_self(k);
    bool is_full = p->n_stored == 0 && self != NULL && keeper_may_hold(self, slice_str(p->regions));
    struct job *j = p->job;

    part_free(p);
    job_continue(k, j, is_stored ? 0 : is_full ? Q_ENOSPC : Q_ENOQUORUM);
}

/* An SDK's rows may be stored twice, as when the SDK itself retries: lists merge them, and sums do
 * not count them. The node's own rows must not be, so they stay at their position until the
 * outcome is known. */
static void part_settle(struct part *p)
{
    struct keeper *k = p->keeper;
    size_t wanted = keeper_copies_wanted(k, slice_str(p->regions));
    uint64_t ids[PLACEMENT_COPIES];

    if (p->job != NULL && p->n_stored > 0 && p->n_stored >= wanted) {
        part_end_job(p, true);
    } else if (p->job != NULL && ++p->n_tries < WRITER_TRIES &&
               writer_choose(k, 0, slice_str(p->regions), ids) >= wanted) {
        part_place(p);
    } else if (p->job != NULL) {
        part_end_job(p, false);
    } else if (p->n_stored > 0) {
        metric_add(METRIC_records_uncopied_total, p->n_stored < wanted ? (int64_t)p->n : 0);
        part_free(p);
    } else {
        part_park(p);
    }
}

static void part_on_answer(struct keeper_call *c)
{
    struct part *p = c->arg;
    struct keeper_peer *peer = keeper_peer(p->keeper, c->to);
    size_t i = p->stream->targets[0] == c->to ? 0 : 1;

    if (peer != NULL) {
        peer->in_flight -= p->rows.n < peer->in_flight ? p->rows.n : peer->in_flight;
    }
    if (peer != NULL && c->status != 0 && c->status != Q_ECONFLICT) {
        peer->avoid_ms = keeper_now_ms(p->keeper) + WRITER_AVOID_MS;
    }
    p->stream->is_closed = p->stream->is_closed || c->status != 0;
    p->n_stored += c->status == 0;
    p->may_be_stored[i] = c->status == Q_EREFUSED || c->status == Q_ECANCELED ||
                          (p->may_be_stored[i] && c->status != Q_ECONFLICT);
    if (--p->n_waiting == 0) {
        part_settle(p);
    }
}

/* Many rows travel as a block, so that they are compressed and indexed only once. */
static void part_send(struct part *p)
{
    struct keeper *k = p->keeper;
    struct store *s = keeper_store(k);
    struct piece piece = {p->stream->id, slice_str(p->regions), p->from,
                          p->from,       p->from + p->n,        .data = p->rows};
    const struct slice head =
        slice_of(p->request.p + p->request_at, part_head_bytes(piece.regions));
    struct buf block;

    buf_init(&block, KEEPER_CALL_BYTES);
    if (s != NULL && p->job == NULL &&
        (p->n >= STORE_BLOCK_ROWS || p->rows.n >= KEEPER_PART_BYTES) &&
        !store_would_share(piece.data)) {
        store_make_block(s, piece.data, &block);
        piece.is_block = !block.full && block.n < p->rows.n + KEEPER_PART_BYTES;
        piece.data = piece.is_block ? buf_slice(&block) : piece.data;
    }
    p->request.n = p->request_at; /* No earlier call is in flight, and the rows stay in place. */
    buf_add_u8(&p->request, p->job != NULL);
    piece_write_head(&piece, &p->request);
    ASSERT(p->request.p + p->request.n == p->rows.p);
    p->n_stored = 0;
    p->n_waiting = p->stream->n_targets;
    for (size_t i = 0; i < p->stream->n_targets; i++) {
        struct keeper_call *c =
            keeper_call_new(k, p->stream->targets[i], RECORDS_CALL_APPEND, part_on_answer, p);
        struct keeper_peer *peer = keeper_peer(k, c->to);
        if (peer != NULL) {
            peer->in_flight += p->rows.n;
        }
        if (piece.is_block) {
            buf_add_slice(&c->body, head);
            buf_add_slice(&c->body, piece.data);
        } else {
            c->request = slice_of(head.p, head.n + p->rows.n);
        }
        keeper_send(c);
    }
    buf_deinit(&block);
}

static void part_place(struct part *p)
{
    const bool is_derived = p->job != NULL && p->job->is_derived;
    struct keeper *k = p->keeper;

    part_leave_stream(p);
    memset(p->may_be_stored, 0, sizeof p->may_be_stored);
    p->stream = k->is_stopped ? NULL : stream_for(k, p->regions, is_derived);
    if (p->stream == NULL && p->job != NULL) {
        part_end_job(p, false);
    } else if (p->stream == NULL) {
        part_park(p);
    } else {
        p->from = p->stream->end;
        p->stream->end += p->n;
        p->stream->bytes += p->rows.n;
        p->stream->n_parts++;
        part_send(p);
    }
}

static void part_retry(struct part *p)
{
    bool may_be_stored = false;

    for (size_t i = 0; p->stream != NULL && i < p->stream->n_targets; i++) {
        may_be_stored =
            may_be_stored || (p->may_be_stored[i] && keeper_peer(p->keeper, p->stream->targets[i]));
    }
    if (may_be_stored && keeper_now_ms(p->keeper) < p->began_ms + WRITER_OUTCOME_MS) {
        part_send(p);
    } else {
        part_place(p);
    }
}

/* --- the interface --- */

/* A worker's batch, or a gathered block with one more batch, is one part. Anything larger is
 * cut. */
static void writer_add(struct keeper *k, struct slice regions, struct slice rows)
{
    struct slice rest = rows, bytes;

    while (rows.n > 2 * KEEPER_PART_BYTES && row_next(&rest, &bytes) == 1) {
        if (rows.n - rest.n >= KEEPER_PART_BYTES) {
            part_place(part_new(k, regions, slice_of(rows.p, rows.n - rest.n)));
            rows = rest;
        }
    }
    if (rows.n > 0) {
        part_place(part_new(k, regions, rows));
    }
}

void keeper_add(struct keeper *k, struct slice rows)
{
    const struct strmap_entry *e;
    struct strmap sorted;
    struct slice bytes;
    struct row r;

    if (k->residency.n_live == 0) {
        writer_add(k, SLICE(""), rows);
        return;
    }
    strmap_init(&sorted);
    while (row_next(&rows, &bytes) == 1 && row_read(bytes, &r) == 0) {
        keeper_sort_row(&sorted, keeper_regions(k, &r), bytes);
    }
    for (size_t i = 0; (e = strmap_next(&sorted, &i)) != NULL;) {
        writer_add(k, slice_of(e->key, e->key_n), buf_slice(e->value));
    }
    keeper_sorted_deinit(&sorted);
}

void keeper_take(struct keeper *k, struct buf *row, size_t at)
{
    const struct slice rows = slice_of(row->p + at, row->n - at);
    struct slice rest = rows, bytes;
    struct row r;

    if (row_next(&rest, &bytes) == 1 && rest.n == 0 && row_read(bytes, &r) == 0 &&
        part_head_bytes(keeper_regions(k, &r)) <= at) {
        part_place(part_take(k, keeper_regions(k, &r), row, at));
    } else {
        keeper_add(k, rows);
    }
}

void keeper_write(struct keeper *k, struct slice rows, bool is_derived,
                  void (*done)(void *arg, int status), void *arg)
{
    const struct job j = {rows, is_derived, done, arg};

    job_continue(k, mem_dup(&j, sizeof j), 0);
}

static void writer_unpark(struct writer *w, void (*each)(struct part *p))
{
    struct list parts;

    list_init(&parts);
    list_splice_back(&parts, &w->parked);
    w->parked_bytes = 0;
    LIST_EACH_SAFE (it, &parts) {
        list_remove(it);
        each(LIST_ENTRY(it, struct part, link));
    }
}

void writer_tick(struct keeper *k)
{
    LIST_EACH_SAFE (it, &k->writer.streams) {
        struct stream *s = LIST_ENTRY(it, struct stream, link);
        if (!s->is_closed && !stream_is_good(k, s)) {
            stream_close(s);
        }
    }
    if (keeper_now_ms(k) >= k->writer.retry_ms && !k->is_stopped) {
        k->writer.retry_ms = keeper_now_ms(k) + WRITER_RETRY_MS;
        writer_unpark(&k->writer, part_retry);
    }
}

void writer_init(struct writer *w)
{
    list_init(&w->streams);
    list_init(&w->parked);
}

void writer_stop(struct keeper *k)
{
    writer_unpark(&k->writer, part_drop);
}

void writer_deinit(struct writer *w)
{
    writer_unpark(w, part_free);
    LIST_EACH_SAFE (it, &w->streams) {
        stream_close(LIST_ENTRY(it, struct stream, link));
    }
}
