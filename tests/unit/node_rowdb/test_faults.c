/* Three nodes follow one log with real state machines and stores, through power failures, log
 * compaction, installed snapshots, lost and damaged stores, replacement and restored backups, all
 * under writes. Whenever a store calls itself complete, it must hold exactly the rows of a model.
 * The environment variable SEEDS sets the number of runs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/log.h"
#include "tests/unit/node_rowdb/memory_kv.h"
#include "tests/unit/node_rowdb/search.h"

#define NODES    3
#define GROUPS   3 /* The scores, and two datasets. */
#define IDS      6
#define STEPS    300
#define LOG_MAX  (2 * STEPS + 16)
#define DATASET  "{\"team\":\"t\",\"title\":\"x\"}"
#define IMPORTED 5 /* The time of migrated rows, before all others. */

static const char *const datasets[GROUPS] = {"", "a", "b"};
static const char *const texts[] = {"", "one", "two", "three", "four", "five", "six"};
static const char *const dirs[NODES] = {"n1", "n2", "n3"};

struct model_row {
    bool present, deleted, whole;
    const char *input, *output;
    uint64_t seen_us;
};

struct node {
    const char *dir;
    struct rowdb *db;
    struct fsm *fsm, *snapshot;
    bool fetching;
    bool damaged; /* During the fetch. The store may then start over, and want another page. */
    struct rowdb_cursor at;
    uint64_t min_seq;
    struct buf page;
};

static struct world {
    uint64_t seed;
    struct rng rng;
    struct fsm *fsm;
    struct buf log[LOG_MAX]; /* By index. */
    struct model_row rows[GROUPS][IDS];
    bool recreated[GROUPS];
    uint64_t digests[LOG_MAX]; /* Of the model, by change. */
    struct node nodes[NODES];
    uint64_t now_us;
} w;
static struct {
    uint64_t checks, copies, restores;
} counts;
static struct errmsg err;

static uint64_t below(uint64_t n)
{
    return rng_below(&w.rng, n);
}

/* --- the model and the log --- */

static struct row model_row(size_t group, size_t id, const struct model_row *m)
{
    return (struct row){.kind = group == 0 ? ROW_SCORE : ROW_ITEM,
                        .id = slice_str(texts[id + 1]),
                        .team = SLICE("t"),
                        .trace = slice_str(group == 0 ? "trace" : datasets[group]),
                        .dataset = slice_str(datasets[group]),
                        .code = slice_str(m->deleted ? "DELETED" : ""),
                        .input = slice_str(m->input),
                        .output = slice_str(m->output),
                        .seen_us = m->seen_us};
}

static uint64_t digest_of(struct slice rows)
{
    struct slice bytes;
    uint64_t sum = 0;

    while (row_next(&rows, &bytes) == 1) {
        sum += slice_hash(bytes, 1);
    }
    return sum;
}

static void model_record(void)
{
    struct buf rows;

    buf_init(&rows, 1u << 20);
    for (size_t i = 0; i < GROUPS * IDS; i++) {
        if (w.rows[i / IDS][i % IDS].present) {
            const struct row r = model_row(i / IDS, i % IDS, &w.rows[i / IDS][i % IDS]);
            row_add(&rows, &r);
        }
    }
    w.digests[fsm_authored_seq(w.fsm)] = digest_of(buf_slice(&rows));
    buf_deinit(&rows);
}

static int commit(struct cmd c)
{
    struct buf *entry = &w.log[fsm_applied(w.fsm) + 1];
    struct fsm_result result;

    buf_init(entry, CMD_BYTES_MAX);
    c.t_ms = 1790000000000;
    assert_int_equal(cmd_encode(&c, entry), 0);
    fsm_apply(w.fsm, fsm_applied(w.fsm) + 1, buf_slice(entry), &result);
    return result.status;
}

static void commit_dataset(size_t group, bool exists)
{
    struct cmd_resource_op op = {!exists, KIND_DATASET, slice_str(datasets[group]),
                                 slice_str(exists ? DATASET : ""), -1};

    assert_int_equal(commit((struct cmd){.type = CMD_RESOURCES, .resources = {&op, 1}}), 0);
}

static void model_fill(struct model_row *m, const struct model_row *older)
{
    m->input = m->input[0] != 0 ? m->input : older->input;
    m->output = m->output[0] != 0 ? m->output : older->output;
}

static void model_put(struct model_row *old, struct model_row in, bool import)
{
    if (!old->present) {
        *old = in;
    } else if (import && !old->whole) {
        model_fill(old, &in);
    } else if (!import) {
        if (!in.deleted && !old->deleted) {
            model_fill(&in, old);
        }
        in.whole = in.whole || old->whole;
        in.seen_us = in.seen_us > old->seen_us ? in.seen_us : old->seen_us + 1;
        *old = in;
    }
}

static void write_rows(bool import)
{
    size_t group = below(GROUPS);
    bool exists = group == 0 || fsm_get(w.fsm, KIND_DATASET, slice_str(datasets[group]), NULL);
    struct cmd c = {.type = CMD_AUTHORED, .origin = SLICE("n1"), .reqno = fsm_applied(w.fsm)};
    struct buf rows, sealed;

    buf_init(&rows, 4096);
    buf_init(&sealed, 4096);
    w.now_us += below(3);
    for (size_t n = 1 + below(4); n > 0; n--) {
        bool deletes = !import && group > 0 && below(4) == 0;
        const struct model_row in = {true,
                                     deletes,
                                     deletes,
                                     import ? "old" : texts[deletes ? 0 : below(3)],
                                     import ? "older" : texts[deletes ? 0 : below(3)],
                                     import ? IMPORTED : w.now_us - below(2) * 10};
        size_t id = below(IDS);
        const struct row r = model_row(group, id, &in);
        row_add(&rows, &r);
        if (exists && !(import && w.recreated[group])) {
            model_put(&w.rows[group][id], in, import);
        }
    }
    rowdb_seal(w.nodes[0].db, buf_slice(&rows), &sealed);
    c.authored.what = import ? AUTHORED_IMPORT : AUTHORED_PUT;
    c.authored.name = slice_str(datasets[group]);
    c.authored.rows = buf_slice(&sealed);
    assert_int_equal(commit(c), exists || import ? 0 : Q_ENOTFOUND);
    if (below(8) == 0) { /* It is sent again after a change of leader. */
        assert_int_equal(commit(c), exists || import ? 0 : Q_ENOTFOUND);
    }
    buf_deinit(&rows);
    buf_deinit(&sealed);
}

static void write_something(void)
{
    size_t what = below(16), group = 1 + below(GROUPS - 1);
    uint64_t before_us = w.now_us - below(12);

    if (what == 0) {
        commit_dataset(group, !fsm_get(w.fsm, KIND_DATASET, slice_str(datasets[group]), NULL));
        memset(w.rows[group], 0, sizeof w.rows[group]);
        w.recreated[group] = true;
    } else if (what == 1) {
        assert_int_equal(
            commit((struct cmd){.type = CMD_AUTHORED,
                                .authored = {AUTHORED_EXPIRE, SLICE("t"), SLICE(""), before_us}}),
            0);
        for (size_t i = 0; i < IDS; i++) {
            w.rows[0][i].present = w.rows[0][i].present && w.rows[0][i].seen_us >= before_us;
        }
    } else {
        write_rows(what < 4);
    }
    model_record();
}

/* --- nodes --- */

/* Returns false if the store is, or turns out to be, incomplete. */
static bool check(struct rowdb *db)
{
    struct found scores, items;
    bool complete;

    found_init(&scores);
    found_init(&items);
    complete = found_all(&scores, db, "kind=score&content=1&limit=4") == 0 &&
               found_all(&items, db, "lasting=1&content=1") == 0;
    if (complete) {
        const struct rowdb_usage u = rowdb_usage(db, SLICE("t"));
        if (digest_of(buf_slice(&scores.rows)) + digest_of(buf_slice(&items.rows)) !=
            w.digests[rowdb_status(db).seq]) {
            fail_msg("seed %llu: the rows differ from the model", (unsigned long long)w.seed);
        }
        assert_int_equal(u.rows[0], scores.n);
        assert_int_equal(u.bytes[1], items.rows.n - 4 * items.n);
        counts.checks++;
    }
    buf_deinit(&scores.rows);
    buf_deinit(&items.rows);
    return complete;
}

static struct rowdb *open_store(const char *dir)
{
    struct rowdb *db;

    assert_int_equal(rowdb_open(&(struct rowdb_cfg){dir, {7}, 150, NULL, NULL}, &db, &err), 0);
    return db;
}

static void node_on_change(void *arg, const struct authored_change *c)
{
    assert_int_equal(rowdb_apply(((struct node *)arg)->db, c, &err), 0);
}

static void node_load_snapshot(struct node *n)
{
    fsm_free(n->fsm);
    n->fsm = fsm_clone(n->snapshot);
    fsm_authored_watch(n->fsm, (struct authored_watcher){node_on_change, n});
    assert_int_equal(rowdb_skip_to(n->db, fsm_authored_seq(n->fsm), &err), 0);
}

static void node_set_snapshot(struct node *n, struct fsm *snapshot)
{
    fsm_free(n->snapshot);
    n->snapshot = snapshot;
}

static void node_restart(struct node *n, bool loses_store)
{
    rowdb_close(n->db);
    if (loses_store) {
        kv_destroy(n->dir);
    }
    n->db = open_store(n->dir);
    n->fetching = false;
    node_load_snapshot(n);
}

static void node_apply(struct node *n, uint64_t entries)
{
    struct fsm_result result;

    for (; entries > 0 && fsm_applied(n->fsm) < fsm_applied(w.fsm); entries--) {
        uint64_t index = fsm_applied(n->fsm) + 1;
        fsm_apply(n->fsm, index, buf_slice(&w.log[index]), &result);
    }
}

static void node_compact(struct node *n)
{
    assert_int_equal(rowdb_sync(n->db, &err), 0);
    if (rowdb_status(n->db).synced_seq >= fsm_authored_seq(n->fsm)) {
        node_set_snapshot(n, fsm_clone(n->fsm));
    }
}

/* One of three steps: ask for a page, have @source read it, or receive it. */
static void node_copy(struct node *n, struct node *source)
{
    struct rowdb_page_info info;

    if (!n->fetching) {
        n->fetching = rowdb_copy_begin(n->db, &n->at, &n->min_seq);
        n->damaged = memory_kv_is_damaged(n->dir);
        buf_clear(&n->page);
    } else if (n->page.n == 0 && below(8) != 0) {
        struct rowdb_view *v = rowdb_view(source->db, 0);
        if (v != NULL && rowdb_view_seq(v) >= n->min_seq) {
            (void)rowdb_page(v, &n->at, &n->page, &info, &err);
        }
        rowdb_view_release(v);
    } else {
        bool garbled = n->page.n > 0 && below(16) == 0;
        bool restarted = n->damaged && !memory_kv_is_damaged(n->dir);
        int rv;
        if (garbled) {
            n->page.p[below(n->page.n)] ^= 1;
        }
        n->fetching = false;
        rv = rowdb_copy_end(n->db, buf_slice(&n->page), &err);
        assert_int_equal(rv, garbled || (restarted && rv == Q_EPROTO) ? Q_EPROTO : 0);
        counts.copies += !rowdb_status(n->db).incomplete;
    }
}

/* Writes go on while the backup is read. */
static void node_back_up(struct node *n)
{
    struct rowdb_view *v = rowdb_view(n->db, 0);
    struct rowdb *restored = open_store("restored");
    struct rowdb_page_info info = {.last = false};
    struct rowdb_cursor at = {{0}};
    struct buf page;

    buf_init(&page, ROWDB_PAGE_BYTES_MAX);
    while (v != NULL && !info.last && rowdb_page(v, &at, &page, &info, &err) == 0) {
        assert_int_equal(rowdb_load(restored, buf_slice(&page), &err), 0);
        buf_clear(&page);
        node_apply(n, 2);
        if (info.last) {
            assert_int_equal(rowdb_adopt(restored, rowdb_view_seq(v), &err), 0);
            rowdb_close(restored);
            restored = open_store("restored");
            assert_int_equal(rowdb_status(restored).seq, rowdb_view_seq(v));
            assert_true(check(restored));
            counts.restores++;
        }
    }
    rowdb_view_release(v);
    buf_deinit(&page);
    rowdb_close(restored);
    kv_destroy("restored");
}

/* Faults that destroy a copy happen only while @other has one. */
static void node_harm(struct node *n, const struct node *other)
{
    size_t what = below(4);

    if (rowdb_status(other->db).incomplete || memory_kv_is_damaged(other->dir)) {
        return;
    }
    if (what == 0 && fsm_applied(other->snapshot) > fsm_applied(n->fsm)) {
        node_set_snapshot(n, fsm_clone(other->snapshot));
        node_load_snapshot(n);
    } else if (what == 1) {
        memory_kv_damage(n->dir);
        n->damaged = true;
    } else if (what == 2) {
        node_restart(n, true);
    } else if (what == 3) { /* A new machine, which gets a snapshot or the whole log. */
        node_set_snapshot(n, below(4) == 0 ? fsm_new() : fsm_clone(other->snapshot));
        node_restart(n, true);
    }
}

/* --- runs --- */

static void step(void)
{
    size_t at = below(NODES), what = below(100);
    struct node *n = &w.nodes[at], *other = &w.nodes[(at + 1 + below(NODES - 1)) % NODES];

    if (what < 18) {
        write_something();
    } else if (what < 40) {
        node_apply(n, 1 + below(6));
    } else if (what < 77) {
        node_copy(n, other);
        node_copy(n, other);
    } else if (what < 84) {
        node_compact(n);
    } else if (what < 87) {
        node_restart(n, false);
    } else if (what < 88) { /* The power fails everywhere. */
        for (size_t i = 0; i < NODES; i++) {
            node_restart(&w.nodes[i], false);
        }
    } else if (what < 94) {
        node_harm(n, other);
    } else if (what < 95) {
        node_back_up(n);
    } else {
        assert_int_equal(rowdb_tick(n->db, &err), 0);
        (void)check(n->db);
    }
}

static void begin(uint64_t seed)
{
    w = (struct world){.seed = seed, .fsm = fsm_new(), .now_us = 1000};
    rng_init_seed(&w.rng, seed);
    memory_kv_reset(&w.rng);
    assert_int_equal(commit((struct cmd){.type = CMD_MEMBER,
                                         .member = {.name = SLICE("n1"),
                                                    .raft_id = 1,
                                                    .peer_addr = SLICE("127.0.0.1:1"),
                                                    .level = CMD_LEVEL}}),
                     0);
    commit_dataset(1, true);
    commit_dataset(2, true);
    assert_int_equal(commit((struct cmd){.type = CMD_GATE, .gate = {CMD_LEVEL_AUTHORED}}), 0);
    for (size_t i = 0; i < NODES; i++) {
        w.nodes[i] =
            (struct node){.dir = dirs[i], .db = open_store(dirs[i]), .snapshot = fsm_new()};
        buf_init(&w.nodes[i].page, ROWDB_PAGE_BYTES_MAX);
        node_load_snapshot(&w.nodes[i]);
    }
}

static void heal_and_end(void)
{
    for (size_t i = 0; i < NODES; i++) {
        node_apply(&w.nodes[i], LOG_MAX);
    }
    for (size_t i = 0; i < NODES; i++) {
        struct node *n = &w.nodes[i];
        for (size_t tries = 0; !check(n->db); tries++) {
            if (tries == 1000) {
                fail_msg("seed %llu: %s stays incomplete", (unsigned long long)w.seed, n->dir);
            }
            node_copy(n, &w.nodes[below(NODES)]);
        }
        assert_int_equal(rowdb_status(n->db).seq, fsm_authored_seq(w.fsm));
    }
    for (size_t i = 0; i < NODES; i++) {
        rowdb_close(w.nodes[i].db);
        fsm_free(w.nodes[i].fsm);
        fsm_free(w.nodes[i].snapshot);
        buf_deinit(&w.nodes[i].page);
    }
    for (size_t i = 0; i < LOG_MAX; i++) {
        buf_deinit(&w.log[i]);
    }
    fsm_free(w.fsm);
}

static void complete_stores_hold_exactly_the_committed_rows(void **state)
{
    const char *text = getenv("SEEDS");
    uint64_t seeds = 25;

    (void)state;
    assert_true(text == NULL || scan_u64(slice_str(text), UINT32_MAX, &seeds) == 0);
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        begin(seed);
        for (size_t i = 0; i < STEPS; i++) {
            step();
        }
        heal_and_end();
    }
    memory_kv_reset(NULL);
    print_message("%llu seeds: %llu comparisons, %llu finished copies, %llu restores\n",
                  (unsigned long long)seeds, (unsigned long long)counts.checks,
                  (unsigned long long)counts.copies, (unsigned long long)counts.restores);
    assert_true(counts.copies >= seeds && counts.restores >= seeds / 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(complete_stores_hold_exactly_the_committed_rows)};

    log_set_level((enum log_level)(LOG_LEVEL_ERROR + 1)); /* Damage is expected. */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
