/* A value is split into pieces that fit into a frame and into the disk tier. Each piece is an entry
 * of its own, and its first byte says whether another one follows. */
#include "node/policy/items/item_store.h"

#include "base/body/body.h"
#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "base/spec/spec.h"
#include "node/policy/cache/disk_cache.h"
#include "node/policy/items/item_table.h"
#include "raft/cluster/broadcast.h"
#include "raft/cluster/consensus.h"

/* Values of consensus_call.what. They are part of the wire protocol. */
#define ITEMS_CALL_PUT 40 /* The body is an entry. */
#define ITEMS_CALL_GET 41 /* The body is a key, and the reply is an entry. */

#define PIECE_BYTES     (512u << 10)
#define ENTRY_BYTES_MAX (PIECE_BYTES + 1024)
#define COPIES          2
/* Beyond this, no further copy is sent, because the links also carry the Raft log. */
#define SENDING_BYTES_MAX (8u << 20)
#define DISK_WAIT_MS      2000
#define EXPIRY_MS         60000

struct item_store {
    struct item_store_cfg cfg;
    struct item_table *table;
    struct timer timer;
    uint64_t sending_bytes;
    bool stopped;
};

/* A team's name for a value. */
struct item_name {
    char team[NAME_BYTES_MAX + 1];
    uint8_t hash[SHA256_BYTES];
};

static void name_init(struct item_name *n, struct slice team, struct slice name)
{
    (void)slice_copy_str(team, n->team, sizeof n->team);
    crypto_hmac_sha256(team.p, team.n, name, n->hash);
}

static void name_key(const struct item_name *n, size_t piece, uint8_t key[ITEM_KEY_BYTES])
{
    char digits[SLICE_U64_BYTES];

    crypto_hmac_sha256(n->hash, sizeof n->hash, slice_u64(piece, digits), key);
}

/* --- an entry as bytes, for other nodes and the disk: key, expiry, team and value --- */

static void entry_write(const struct item_entry *e, struct buf *out)
{
    buf_init(out, ENTRY_BYTES_MAX);
    buf_add(out, e->key, sizeof e->key);
    buf_printf(out, "%lld\n%.*s\n", (long long)e->until_ms, SLICE_FMT(e->team));
    buf_add_slice(out, e->value);
}

static bool entry_read(struct slice bytes, struct item_entry *ret)
{
    struct slice until;

    if (bytes.n < sizeof ret->key || bytes.n > ENTRY_BYTES_MAX) {
        return false;
    }
    memcpy(ret->key, bytes.p, sizeof ret->key);
    ret->value = slice_of(bytes.p + sizeof ret->key, bytes.n - sizeof ret->key);
    return scan_token(&ret->value, '\n', SLICE_U64_BYTES, &until) == 0 &&
           scan_i64(until, 0, INT64_MAX, &ret->until_ms) == 0 &&
           scan_token(&ret->value, '\n', NAME_BYTES_MAX, &ret->team) == 0 &&
           slice_find(ret->team, 0) == ret->team.n && ret->value.n > 0;
}

/* --- where entries are kept --- */

/* Whether the team's `residency` lets a node in @region store its data. */
static bool store_allows(const struct item_store *s, struct slice team, struct slice region)
{
    struct resource r;
    struct arena arena;
    struct spec spec;
    bool allowed = false;

    if (!fsm_get(consensus_fsm(s->cfg.consensus), KIND_TEAM, team, &r) ||
        !body_may_have(body_of_text(r.spec), "residency")) {
        return true;
    }
    arena_init(&arena, NULL);
    if (spec_parse(KIND_TEAM, r.name, r.spec, &arena, &spec, NULL) == 0) {
        allowed = spec_labels_has_region(&spec.team.residency, region);
    }
    arena_deinit(&arena);
    return allowed;
}

static void store_on_written(struct disk_cache_job *j, bool ok)
{
    (void)ok; /* The disk tier logs its failures. */
    buf_deinit(&j->text);
    mem_free(j);
}

/* Returns false if this node may not keep @e. */
static bool store_keep(struct item_store *s, const struct item_entry *e, bool on_disk)
{
    struct disk_cache_job *j;

    if (!store_allows(s, e->team, s->cfg.region)) {
        return false;
    }
    item_table_put(s->table, e);
    if (on_disk && s->cfg.disk != NULL) {
        j = mem_zalloc(sizeof *j);
        memcpy(j->key, e->key, sizeof j->key);
        j->until_ms = e->until_ms;
        j->done = store_on_written;
        entry_write(e, &j->text);
        if (!disk_cache_write(s->cfg.disk, j)) {
            store_on_written(j, false);
        }
    }
    return true;
}

struct item_copy {
    struct consensus_call call;
    struct item_store *store;
    size_t bytes;
};

static void store_on_copied(struct consensus_call *k, int status, struct slice reply)
{
    struct item_copy *c = CONTAINER_OF(k, struct item_copy, call);

    (void)status; /* The other copy still serves reads. */
    (void)reply;
    c->store->sending_bytes -= c->bytes;
    mem_free(c);
}

static void store_send(struct item_store *s, const struct item_entry *e, uint64_t to)
{
    struct item_copy *c = mem_zalloc(sizeof *c);
    struct buf bytes;

    entry_write(e, &bytes);
    c->store = s;
    c->bytes = bytes.n;
    c->call = (struct consensus_call){
        .to = to, .what = ITEMS_CALL_PUT, .body = buf_slice(&bytes), .cb = store_on_copied};
    s->sending_bytes += bytes.n;
    consensus_call(s->cfg.consensus, &c->call);
    buf_deinit(&bytes);
}

/* Nodes in this node's region come first. The key spreads the copies evenly over them. */
static void store_replicate(struct item_store *s, const struct item_entry *e, size_t wanted)
{
    uint64_t others[MEMBERS_MAX];
    size_t n = consensus_others(s->cfg.consensus, others, MEMBERS_MAX);

    for (size_t i = 0; i < 2 * n && wanted > 0 && s->sending_bytes < SENDING_BYTES_MAX; i++) {
        const struct member *m =
            fsm_member_by_raft_id(consensus_fsm(s->cfg.consensus), others[(e->key[0] + i) % n]);
        if (slice_eq(m->region, s->cfg.region) == (i < n) && m->wish != WISH_LEAVE &&
            store_allows(s, e->team, m->region)) {
            store_send(s, e, m->raft_id);
            wanted--;
        }
    }
}

/* --- writing a value --- */

struct item_put {
    struct letter letter;
    struct item_store *store;
    struct item_name name;
    uint64_t keep_ms;
    char *value;
    size_t n;
};

static void put_deliver(struct letter *l)
{
    struct item_put *p = CONTAINER_OF(l, struct item_put, letter);
    struct item_store *s = p->store;
    struct item_entry e = {.team = slice_str(p->name.team),
                           .until_ms = loop_cluster_ms(s->cfg.loop) + (int64_t)p->keep_ms};
    struct buf piece;

    buf_init(&piece, PIECE_BYTES + 1);
    for (size_t at = 0; at < p->n; at += PIECE_BYTES) {
        bool is_last = p->n - at <= PIECE_BYTES;
        buf_clear(&piece);
        buf_add_u8(&piece, !is_last);
        buf_add(&piece, p->value + at, is_last ? p->n - at : PIECE_BYTES);
        name_key(&p->name, at / PIECE_BYTES, e.key);
        e.value = buf_slice(&piece);
        store_replicate(s, &e, store_keep(s, &e, true) ? COPIES - 1 : COPIES);
    }
    buf_deinit(&piece);
    mem_free(p->value);
    mem_free(p);
}

static struct item_put *put_new(struct item_store *s, struct slice team, struct slice name,
                                uint64_t keep_ms)
{
    struct item_put *p = mem_zalloc(sizeof *p);

    p->store = s;
    name_init(&p->name, team, name);
    p->keep_ms = keep_ms;
    return p;
}

/* The value is a whole piece. */
static void spread_deliver(struct letter *l)
{
    struct item_put *p = CONTAINER_OF(l, struct item_put, letter);
    struct item_store *s = p->store;
    struct item_entry e = {.team = slice_str(p->name.team),
                           .until_ms = loop_cluster_ms(s->cfg.loop) + (int64_t)p->keep_ms,
                           .value = slice_of(p->value, p->n)};
    const struct fsm *f = consensus_fsm(s->cfg.consensus);

    name_key(&p->name, 0, e.key);
    (void)store_keep(s, &e, true);
    for (const struct member *m = NULL; (m = fsm_node_next(f, m)) != NULL;) {
        if (consensus_can_call(s->cfg.consensus, m)) {
            store_send(s, &e, m->raft_id);
        }
    }
    mem_free(p->value);
    mem_free(p);
}

void item_store_spread(struct item_store *s, struct slice team, struct slice name, uint64_t keep_ms,
                       struct slice value)
{
    struct item_put *p = put_new(s, team, name, keep_ms);

    ASSERT(value.n <= PIECE_BYTES);
    p->letter.deliver = spread_deliver;
    p->n = 1 + value.n;
    p->value = mem_zalloc(p->n);
    (void)slice_put(p->value + 1, value);
    mailbox_send(s->cfg.mailbox, &p->letter);
}

/* Any node that has read the value may have a copy. Without its first piece, the others are not
 * found. */
void item_store_delete(struct item_store *s, struct slice team, struct slice name, uint64_t keep_ms)
{
    item_store_spread(s, team, name, keep_ms, SLICE(""));
}

void item_store_put(struct item_store *s, struct slice team, struct slice name, uint64_t keep_ms,
                    struct buf *value)
{
    struct item_put *p = put_new(s, team, name, keep_ms);

    p->letter.deliver = put_deliver;
    p->value = buf_take(value, &p->n);
    mailbox_send(s->cfg.mailbox, &p->letter);
}

/* --- finding one entry: in memory, on disk, then at the other nodes --- */

struct item_search {
    struct letter letter;
    struct item_store *store;
    struct disk_cache_job job; /* It has the key. */
    bool asks_peers, is_loaded;
    /* Called once, with NULL if there is no such entry. It is NULL after that. */
    void (*done)(void *owner, const struct item_entry *e);
    void *owner;
    struct timer disk_timer;
    bool is_overdue; /* The search has gone on without the disk, which still has the job. */
    struct broadcast peers;
};

static void search_report(struct item_search *f, const struct item_entry *e)
{
    void (*done)(void *owner, const struct item_entry *e) = f->done;

    f->done = NULL;
    if (done != NULL) {
        done(f->owner, e);
    }
}

static void search_end(struct item_search *f, const struct item_entry *e)
{
    search_report(f, e);
    buf_deinit(&f->job.text);
    mem_free(f);
}

static void search_release(struct item_search *f)
{
    if (f->peers.n_pending == 0 && !f->is_overdue) {
        search_end(f, NULL);
    }
}

/* Reports the entry in @bytes, and keeps it in memory for the conversation's next turn. */
static void search_accept(struct item_search *f, struct slice bytes)
{
    struct item_entry e;

    if (f->done != NULL && entry_read(bytes, &e) && memcmp(e.key, f->job.key, sizeof e.key) == 0 &&
        e.until_ms > loop_cluster_ms(f->store->cfg.loop)) {
        (void)store_keep(f->store, &e, false);
        search_report(f, &e);
    }
}

/* The first node that has the entry decides, so a slow node delays only a search that fails. */
static bool search_on_reply(struct broadcast *b, uint64_t raft_id, struct slice reply)
{
    (void)raft_id;
    search_accept(CONTAINER_OF(b, struct item_search, peers), reply);
    return true;
}

static void search_after_peers(struct broadcast *b)
{
    struct item_search *f = CONTAINER_OF(b, struct item_search, peers);

    search_report(f, NULL);
    search_release(f);
}

static void search_peers(struct item_search *f)
{
    if (f->done == NULL || !f->asks_peers || f->store->stopped) {
        search_after_peers(&f->peers);
        return;
    }
    f->peers = (struct broadcast){.what = ITEMS_CALL_GET,
                                  .body = slice_of((char *)f->job.key, sizeof f->job.key),
                                  .skips_gateways = true,
                                  .on_reply = search_on_reply,
                                  .done = search_after_peers};
    broadcast_start(f->store->cfg.consensus, &f->peers);
}

static void search_after_disk(struct letter *l)
{
    struct item_search *f = CONTAINER_OF(l, struct item_search, letter);

    if (f->is_loaded) {
        search_accept(f, buf_slice(&f->job.text));
    }
    timer_stop(&f->disk_timer);
    if (f->is_overdue) {
        f->is_overdue = false;
        search_release(f);
    } else {
        search_peers(f);
    }
}

static void search_on_disk_timeout(struct timer *t)
{
    struct item_search *f = CONTAINER_OF(t, struct item_search, disk_timer);

    f->is_overdue = true;
    search_peers(f);
}

/* Runs on the disk's thread. */
static void search_on_disk(struct disk_cache_job *j, bool ok)
{
    struct item_search *f = CONTAINER_OF(j, struct item_search, job);

    f->is_loaded = ok;
    f->letter.deliver = search_after_disk;
    mailbox_send(f->store->cfg.mailbox, &f->letter);
}

static void search_deliver(struct letter *l)
{
    struct item_search *f = CONTAINER_OF(l, struct item_search, letter);
    struct item_store *s = f->store;
    int64_t now_ms = loop_cluster_ms(s->cfg.loop);
    const struct item_entry *e = item_table_get(s->table, f->job.key, now_ms);

    if (e != NULL) {
        search_end(f, e);
    } else if (s->cfg.disk != NULL && disk_cache_has(s->cfg.disk, f->job.key, now_ms)) {
        timer_init(&f->disk_timer, s->cfg.loop, search_on_disk_timeout);
        timer_start(&f->disk_timer, DISK_WAIT_MS);
        disk_cache_read(s->cfg.disk, &f->job);
    } else {
        search_peers(f);
    }
}

/* The search goes through the mailbox, so it follows every write that was started before it.
 * Thread: any. */
static void search_start(struct item_store *s, const uint8_t key[ITEM_KEY_BYTES], bool asks_peers,
                         void (*done)(void *owner, const struct item_entry *e), void *owner)
{
    struct item_search *f = mem_alloc(sizeof *f);

    *f = (struct item_search){.letter.deliver = search_deliver,
                              .store = s,
                              .job.done = search_on_disk,
                              .asks_peers = asks_peers,
                              .done = done,
                              .owner = owner};
    memcpy(f->job.key, key, ITEM_KEY_BYTES);
    buf_init(&f->job.text, ENTRY_BYTES_MAX);
    mailbox_send(s->cfg.mailbox, &f->letter);
}

/* --- reading a value --- */

struct item_get {
    struct letter letter;
    struct item_store *store;
    struct item_name name;
    enum item_reach reach;
    size_t piece;
    struct buf value;
    struct mailbox *reply;
    item_store_cb cb;
    void *owner;
};

static void get_deliver(struct letter *l)
{
    struct item_get *g = CONTAINER_OF(l, struct item_get, letter);

    g->cb(g->owner, buf_slice(&g->value));
    buf_deinit(&g->value);
    mem_free(g);
}

static void get_next_piece(struct item_get *g);

static void get_on_piece(void *owner, const struct item_entry *e)
{
    struct item_get *g = owner;

    if (e != NULL) {
        buf_add(&g->value, e->value.p + 1, e->value.n - 1);
    }
    if (e == NULL || g->value.full) {
        buf_clear(&g->value);
    } else if (e->value.p[0] != 0) {
        get_next_piece(g);
        return;
    }
    mailbox_send(g->reply, &g->letter);
}

static void get_next_piece(struct item_get *g)
{
    uint8_t key[ITEM_KEY_BYTES];

    name_key(&g->name, g->piece++, key);
    search_start(g->store, key, g->reach == ITEM_ANYWHERE, get_on_piece, g);
}

void item_store_get(struct item_store *s, struct slice team, struct slice name,
                    enum item_reach reach, struct mailbox *reply, item_store_cb cb, void *owner)
{
    struct item_get *g = mem_alloc(sizeof *g);

    *g = (struct item_get){.letter.deliver = get_deliver,
                           .store = s,
                           .reach = reach,
                           .reply = reply,
                           .cb = cb,
                           .owner = owner};
    name_init(&g->name, team, name);
    buf_init(&g->value, ITEM_VALUE_BYTES_MAX);
    get_next_piece(g);
}

/* --- serving other nodes --- */

struct item_caller {
    struct consensus *consensus;
    struct consensus_called call;
};

static void serve_on_found(void *owner, const struct item_entry *e)
{
    struct item_caller *c = owner;
    struct buf bytes;

    if (e == NULL) {
        consensus_answer(c->consensus, &c->call, Q_ENOTFOUND, SLICE(""));
    } else {
        entry_write(e, &bytes);
        consensus_answer(c->consensus, &c->call, 0, buf_slice(&bytes));
        buf_deinit(&bytes);
    }
    mem_free(c);
}

bool item_store_on_called(struct item_store *s, const struct consensus_called *q)
{
    const struct item_caller caller = {s->cfg.consensus, *q};
    struct item_entry e;

    if (q->what != ITEMS_CALL_PUT && q->what != ITEMS_CALL_GET) {
        return false;
    }
    if (s->stopped) {
        consensus_answer(s->cfg.consensus, q, Q_EDRAINING, SLICE(""));
    } else if (q->what == ITEMS_CALL_GET && q->body.n == ITEM_KEY_BYTES) {
        search_start(s, (const uint8_t *)q->body.p, false, serve_on_found,
                     mem_dup(&caller, sizeof caller));
    } else {
        bool kept = q->what == ITEMS_CALL_PUT && entry_read(q->body, &e) && store_keep(s, &e, true);
        consensus_answer(s->cfg.consensus, q, kept ? 0 : Q_EINVAL, SLICE(""));
    }
    return true;
}

/* --- start and stop --- */

static void store_on_timer(struct timer *t)
{
    struct item_store *s = CONTAINER_OF(t, struct item_store, timer);

    item_table_expire(s->table, clock_confirmed_ms(loop_clock(s->cfg.loop)));
    timer_start(t, EXPIRY_MS);
}

struct item_store *item_store_new(const struct item_store_cfg *cfg)
{
    struct item_store *s = mem_zalloc(sizeof *s);

    s->cfg = *cfg;
    s->table = item_table_new(cfg->bytes_max);
    timer_init(&s->timer, cfg->loop, store_on_timer);
    timer_start(&s->timer, EXPIRY_MS);
    return s;
}

void item_store_stop(struct item_store *s)
{
    s->stopped = true;
    timer_stop(&s->timer);
    disk_cache_stop(s->cfg.disk);
    s->cfg.disk = NULL;
}

void item_store_free(struct item_store *s)
{
    item_table_free(s->table);
    mem_free(s);
}
