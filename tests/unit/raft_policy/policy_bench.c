#include "tests/unit/raft_policy/policy_bench.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "raft/state/ledger.h"

static void on_reply(void *arg, struct slice node, const struct sync_reply *r)
{
    struct bench *b = arg;

    b->n_replies++;
    b->last = *r;
    assert_true(slice_copy_str(node, b->last_node, sizeof b->last_node));
    for (size_t i = 0; i < r->n_grants && i < 32; i++) {
        b->grants[i] = r->grants[i];
    }
    if (b->replied != NULL) {
        b->replied(r);
    }
}

static void on_recall(void *arg, struct slice node, const struct sync_recall *r)
{
    struct bench *b = arg;

    assert_true(slice_copy_str(node, b->recalled, sizeof b->recalled));
    b->n_recalls++;
    if (b->recalled_of != NULL) {
        b->recalled_of(b->recalled, r->acct);
    } else {
        assert_int_equal(r->acct, b->acct);
    }
}

static int on_submit(void *arg, struct slice cmd)
{
    struct bench *b = arg;

    assert_true(b->n_queued < QUEUE_MAX);
    buf_init(&b->queue[b->n_queued], CMD_BYTES_MAX);
    buf_add_slice(&b->queue[b->n_queued++], cmd);
    return 0;
}

static void on_arm(void *arg, uint64_t ms)
{
    struct bench *b = arg;

    b->armed = true;
    b->armed_ms = b->now_ms + ms;
}

static int on_zone(void *arg, struct slice name, struct arena *arena, struct tz *ret,
                   struct errmsg *err)
{
    (void)arg;
    return tz_load(name, arena, ret, err);
}

static const struct policy_ops ops = {
    .reply = on_reply, .recall = on_recall, .submit = on_submit, .zone = on_zone, .arm = on_arm};

void bench_commit(struct bench *b)
{
    struct errmsg err = {{0}};
    struct arena arena;

    for (size_t i = 0; i < b->n_queued; i++) {
        struct cmd c;
        arena_init(&arena, NULL);
        cmd_stamp(b->queue[i].p, b->queue[i].n, b->k.t_ms, false);
        assert_int_equal(cmd_decode(buf_slice(&b->queue[i]), &arena, &c, &err), 0);
        c.jump_ok = true;
        (void)kit_apply(&b->k, &c);
        policy_applied(b->p, b->k.index, &c, b->now_ms);
        arena_deinit(&arena);
        buf_deinit(&b->queue[i]);
    }
    b->n_queued = 0;
}

void bench_raise_level(struct bench *b)
{
    for (uint64_t id = 2; id <= 3; id++) {
        struct cmd c = {.type = CMD_MEMBER};
        c.member.name = id == 2 ? SLICE("n2") : SLICE("n3");
        c.member.raft_id = id;
        c.member.peer_addr = SLICE("127.0.0.1:8082");
        c.member.level = CMD_LEVEL;
        assert_int_equal(kit_apply(&b->k, &c), 0);
    }
    kit_raise_level(&b->k);
}

void bench_turn(struct bench *b)
{
    assert_true(b->armed);
    b->k.t_ms += (int64_t)(b->armed_ms - b->now_ms);
    b->now_ms = b->armed_ms;
    b->armed = false;
    policy_flush(b->p, b->now_ms);
    bench_commit(b);
}

void bench_send(struct bench *b, const char *node, uint64_t seq, struct sync_item item)
{
    struct sync_req r = {
        .node = slice_str(node), .inc = 1, .seq = seq, .items = &item, .n_items = 1};

    policy_sync(b->p, &r, b->now_ms);
}

struct sync_item bench_item(struct bench *b, i128 S, i128 R, i128 ask, i128 need)
{
    return (struct sync_item){.acct = b->acct,
                              .wid = kit_view(&b->k, "b").wid,
                              .S = S,
                              .R = R,
                              .ask = ask,
                              .need = need,
                              .wmax = need};
}

int bench_setup(void **state)
{
    static const char *const names[] = {"n1", "n2", "n3"};
    static struct bench b;

    memset(&b, 0, sizeof b);
    kit_init(&b.k);
    assert_int_equal(kit_put(&b.k, KIND_TEAM, "t", "{}"), 0);
    assert_int_equal(kit_put(&b.k, KIND_BUDGET, "b",
                             "{\"match\":{\"team\":\"t\"},\"unit\":\"tokens\",\"limit\":1000,"
                             "\"window\":{\"every\":\"hour\"}}"),
                     0);
    for (uint64_t i = 0; i < 3; i++) {
        assert_int_equal(kit_member(&b.k, names[i], i + 1), 0);
        assert_int_equal(kit_register(&b.k, names[i], 1), 0);
    }
    b.acct = kit_view(&b.k, "b").acct;
    b.now_ms = 1000000;
    b.p = policy_new(b.k.f, &ops, &b);
    policy_tick(b.p, b.now_ms);
    *state = &b;
    return 0;
}

void bench_elect(struct bench *b)
{
    policy_free(b->p);
    b->p = policy_new(b->k.f, &ops, b);
    policy_tick(b->p, b->now_ms);
    bench_commit(b);
}

int bench_teardown(void **state)
{
    struct bench *b = *state;

    policy_free(b->p);
    for (size_t i = 0; i < b->n_queued; i++) {
        buf_deinit(&b->queue[i]);
    }
    kit_deinit(&b->k);
    return 0;
}
