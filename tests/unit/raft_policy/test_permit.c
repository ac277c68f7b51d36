/* Pools and shares in the state machine; what nodes and the leader say, as frames; the policy. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "raft/link/wire.h"
#include "raft/policy/permit_policy.h"
#include "raft/state/permit_hurry.h"
#include "tests/unit/raft_state/kit.h"

#define LIMIT_10 "{\"match\":{\"model\":\"*\"},\"requests_per_minute\":10}"

static char key_bytes[PERMIT_KEY_BYTES];

static struct slice rpm(void)
{
    return permit_key(key_bytes, KIND_LIMIT, METER_REQUESTS_MINUTE, SLICE("l"));
}

static void begin(struct kit *k)
{
    kit_init(k);
    for (unsigned i = 1; i <= 3; i++) {
        char name[8];
        (void)snprintf(name, sizeof name, "n%u", i);
        assert_int_equal(kit_member(k, name, i), 0);
        assert_int_equal(kit_register(k, name, 1), 0);
    }
    assert_int_equal(kit_put(k, KIND_LIMIT, "l", LIMIT_10), 0);
}

static void end(struct kit *k)
{
    fsm_free(kit_copy(k->f)); /* Through a snapshot, and from the log: the same. */
    kit_replay(k);
    kit_deinit(k);
}

static void op(struct kit *k, struct permit_op o)
{
    struct cmd c = {.type = CMD_PERMITS, .permits = {&o, 1}};

    assert_int_equal(kit_apply(k, &c), 0);
    assert_true(permit_held(k->f, o.pool) >= 0);
}

static void share(struct kit *k, const char *node, uint32_t inc, int64_t R, int64_t g, int64_t fl)
{
    const struct permit_share *s = permit_share_get(k->f, rpm(), slice_str(node), inc);

    op(k, (struct permit_op){.what = PERMIT_SHARE,
                             .pool = rpm(),
                             .node = slice_str(node),
                             .inc = inc,
                             .epoch = s != NULL ? s->epoch : 0,
                             .R = R,
                             .g = g,
                             .floor = fl});
}

static int64_t held_by(struct kit *k, const char *node, uint32_t inc)
{
    const struct permit_share *s = permit_share_get(k->f, rpm(), slice_str(node), inc);

    return s != NULL ? s->G - s->R : 0;
}

static void test_shares_never_exceed_the_limit(void **state)
{
    struct kit k;

    (void)state;
    begin(&k);
    share(&k, "n1", 1, 0, 7, 1);
    share(&k, "n2", 1, 0, 7, 1);
    share(&k, "n3", 1, 0, 7, 1);
    assert_int_equal(held_by(&k, "n1", 1), 7);
    assert_int_equal(held_by(&k, "n2", 1), 3);
    assert_int_equal(held_by(&k, "n3", 1), 0);
    share(&k, "n1", 1, 5, 0, 0); /* Five come back; said twice they come back once. */
    share(&k, "n1", 1, 5, 0, 0);
    share(&k, "n3", 1, 0, 9, 1);
    assert_int_equal(held_by(&k, "n1", 1), 2);
    assert_int_equal(held_by(&k, "n3", 1), 5);
    share(&k, "n1", 1, 99, 0, 0); /* More than it was given: all of it, no more. */
    assert_int_equal(held_by(&k, "n1", 1), 0);
    assert_int_equal(permit_held(k.f, rpm()), 8);
    end(&k);
}

static void test_an_old_epoch_says_nothing(void **state)
{
    struct permit_op late;
    struct kit k;

    (void)state;
    begin(&k);
    share(&k, "n1", 1, 0, 4, 0);
    late = (struct permit_op){.what = PERMIT_SHARE,
                              .pool = rpm(),
                              .node = SLICE("n1"),
                              .inc = 1,
                              .epoch = permit_share_get(k.f, rpm(), SLICE("n1"), 1)->epoch,
                              .R = 4};
    op(&k, late); /* All came back: the share is gone. */
    assert_int_equal(held_by(&k, "n1", 1), 0);
    share(&k, "n1", 1, 0, 6, 0);
    op(&k, late);
    assert_int_equal(held_by(&k, "n1", 1), 6);
    end(&k);
}

static void test_a_cut_leaves_the_floor(void **state)
{
    const struct permit_share *s;
    struct permit_op cut;
    struct kit k;

    (void)state;
    begin(&k);
    share(&k, "n1", 1, 0, 8, 3);
    s = permit_share_get(k.f, rpm(), SLICE("n1"), 1);
    cut = (struct permit_op){
        .what = PERMIT_CUT, .pool = rpm(), .node = SLICE("n1"), .inc = 1, .ver = s->ver};
    share(&k, "n1", 1, 2, 0, 0); /* It was heard meanwhile: the cut is void. */
    op(&k, cut);
    assert_int_equal(held_by(&k, "n1", 1), 6);
    cut.ver = permit_share_get(k.f, rpm(), SLICE("n1"), 1)->ver;
    op(&k, cut);
    assert_int_equal(held_by(&k, "n1", 1), 3);
    cut.ver = permit_share_get(k.f, rpm(), SLICE("n1"), 1)->ver;
    cut.what = PERMIT_CLOSE; /* That life goes on: it cannot be closed. */
    op(&k, cut);
    assert_int_equal(held_by(&k, "n1", 1), 3);
    share(&k, "n1", 1, 2, 0, 0); /* A floor is lent by who owns it. */
    assert_int_equal(permit_share_get(k.f, rpm(), SLICE("n1"), 1)->floor, 1);
    end(&k);
}

static void test_a_closed_life_gets_nothing(void **state)
{
    struct permit_op close_op;
    struct kit k;

    (void)state;
    begin(&k);
    share(&k, "n1", 1, 0, 8, 3);
    assert_int_equal(kit_register(&k, "n1", 2), 0);
    share(&k, "n1", 1, 0, 2, 3);
    assert_int_equal(held_by(&k, "n1", 1), 8);
    share(&k, "n1", 2, 0, 9, 3); /* The new life gets what is left. */
    assert_int_equal(held_by(&k, "n1", 2), 2);
    close_op = (struct permit_op){.what = PERMIT_CLOSE,
                                  .pool = rpm(),
                                  .node = SLICE("n1"),
                                  .inc = 1,
                                  .ver = permit_share_get(k.f, rpm(), SLICE("n1"), 1)->ver};
    op(&k, close_op);
    assert_int_equal(held_by(&k, "n1", 1), 0);
    assert_int_equal(permit_held(k.f, rpm()), 2);
    end(&k);
}

/* What the lives 1 and 2 of n1 held goes to its third one, as far as it was used. */
static void test_a_new_life_takes_over(void **state)
{
    struct permit_op move = {.what = PERMIT_MOVE,
                             .pool = rpm(),
                             .node = SLICE("n1"),
                             .inc = 2,
                             .epoch = 1,
                             .g = 4,
                             .floor = 1};
    const struct permit_share *s;
    struct kit k;

    (void)state;
    begin(&k);
    share(&k, "n1", 1, 0, 6, 1);
    share(&k, "n2", 1, 0, 3, 1);
    op(&k, move); /* Its second life has not begun. */
    assert_int_equal(permit_held(k.f, rpm()), 9);
    assert_int_equal(kit_register(&k, "n1", 2), 0);
    op(&k, move);
    s = permit_share_get(k.f, rpm(), SLICE("n1"), 2);
    assert_true(s != NULL && s->G == 4 && s->floor == 1);
    assert_int_equal(permit_held(k.f, rpm()), 7);
    op(&k, move); /* Said twice. */
    assert_int_equal(permit_held(k.f, rpm()), 7);

    assert_int_equal(kit_register(&k, "n1", 3), 0);
    op(&k, move); /* Late: nothing is given back that the third life does not get. */
    assert_int_equal(permit_held(k.f, rpm()), 7);
    move.inc = 3;
    move.epoch = 3;
    op(&k, move); /* It does not know what the second has used. */
    assert_int_equal(permit_held(k.f, rpm()), 7);
    move.epoch = 1;
    move.g = 100; /* No more than they held. */
    op(&k, move);
    assert_int_equal(permit_share_get(k.f, rpm(), SLICE("n1"), 3)->G, 4);
    assert_null(permit_share_get(k.f, rpm(), SLICE("n1"), 2));
    assert_int_equal(permit_held(k.f, rpm()), 7);
    end(&k);
}

static void test_limits_change_under_shares(void **state)
{
    struct kit k;

    (void)state;
    begin(&k);
    share(&k, "n1", 1, 0, 8, 0);
    assert_int_equal(
        kit_put(&k, KIND_LIMIT, "l", "{\"match\":{\"model\":\"*\"},\"requests_per_minute\":4}"), 0);
    share(&k, "n2", 1, 0, 2, 0);
    assert_int_equal(held_by(&k, "n2", 1), 0); /* More is held than there is: nothing is granted. */
    share(&k, "n1", 1, 6, 0, 0);
    share(&k, "n2", 1, 0, 9, 0);
    assert_int_equal(held_by(&k, "n2", 1), 2);
    assert_int_equal(kit_delete(&k, KIND_LIMIT, "l"), 0);
    assert_non_null(permit_pool_get(k.f, rpm())); /* Until the last share is gone. */
    share(&k, "n1", 1, 8, 0, 0);
    share(&k, "n2", 1, 0, 1, 0);
    assert_int_equal(held_by(&k, "n2", 1), 2);
    assert_int_equal(kit_put(&k, KIND_LIMIT, "l", LIMIT_10), 0); /* The same pool again. */
    share(&k, "n3", 1, 0, 10, 0);
    assert_int_equal(held_by(&k, "n3", 1), 8);
    assert_int_equal(kit_delete(&k, KIND_LIMIT, "l"), 0);
    share(&k, "n2", 1, 2, 0, 0);
    share(&k, "n3", 1, 8, 0, 0);
    assert_null(permit_pool_get(k.f, rpm()));
    end(&k);
}

static void test_a_provider_has_pools(void **state)
{
    char bytes[PERMIT_KEY_BYTES];
    struct slice key = permit_key(bytes, KIND_PROVIDER, METER_CONCURRENCY, SLICE("p"));
    struct kit k;

    (void)state;
    begin(&k);
    assert_int_equal(kit_put(&k, KIND_PROVIDER, "p", "{\"dialect\":\"sim\",\"concurrency\":3}"), 0);
    assert_int_equal(permit_pool_get(k.f, key)->limit, 3);
    assert_int_equal(kit_put(&k, KIND_PROVIDER, "p", "{\"dialect\":\"sim\"}"), 0);
    assert_null(permit_pool_get(k.f, key));
    end(&k);
}

static void test_what_answers_tell(void **state)
{
    char bytes[PERMIT_KEY_BYTES], other[PERMIT_KEY_BYTES];
    struct slice key = permit_key(bytes, KIND_MODEL, METER_TOKENS_MINUTE, SLICE("p/m"));
    struct slice odd = permit_key(other, KIND_MODEL, METER_TOKENS_MINUTE, SLICE("q/m"));
    static const char learns[] = "{\"dialect\":\"sim\",\"learn_limits\":true}";
    uint64_t revision;
    struct kit k;

    (void)state;
    begin(&k);
    op(&k, (struct permit_op){.what = PERMIT_LEARN, .pool = key, .g = 100});
    assert_null(permit_pool_get(k.f, key)); /* There is no such provider. */
    assert_int_equal(kit_put(&k, KIND_PROVIDER, "p", learns), 0);
    revision = fsm_kind_revision(k.f, KIND_LIMIT);
    op(&k, (struct permit_op){.what = PERMIT_LEARN, .pool = key, .g = 100});
    assert_int_equal(permit_pool_get(k.f, key)->limit, 100);
    assert_true(fsm_kind_revision(k.f, KIND_LIMIT) > revision);
    revision = fsm_kind_revision(k.f, KIND_LIMIT);
    op(&k, (struct permit_op){.what = PERMIT_LEARN, .pool = key, .g = 100}); /* Known. */
    op(&k, (struct permit_op){.what = PERMIT_LEARN, .pool = odd, .g = 100});
    op(&k, (struct permit_op){.what = PERMIT_LEARN, .pool = rpm(), .g = 100});
    assert_int_equal(permit_pool_get(k.f, rpm())->limit, 10); /* An operator's is not told. */
    assert_int_equal(fsm_kind_revision(k.f, KIND_LIMIT), revision);
    op(&k, (struct permit_op){.what = PERMIT_LEARN, .pool = key, .g = 60});
    assert_int_equal(permit_pool_get(k.f, key)->limit, 60);
    assert_int_equal(kit_put(&k, KIND_PROVIDER, "p", "{\"dialect\":\"sim\"}"), 0);
    assert_null(permit_pool_get(k.f, key)); /* It is not to be learned any more. */
    end(&k);
}

static void test_frames_round_trip(void **state)
{
    const struct permit_release releases[] = {{100, 1}, {59000, 19}};
    struct permit_wish wish = {
        .pool = rpm(), .epoch = 7, .R = 8, .want = 9, .releases = releases, .n_releases = 2};
    struct permit_ask ask = {.node = SLICE("n1"), .inc = 2, .seq = 3, .wishes = &wish, .n = 1}, a;
    struct permit_grant grant = {rpm(), 7, 8, 100, 30, -1, 5, 6, NULL, 0, {59000, 2}, NULL, 0};
    struct permit_answer answer = {.inc = 2, .seq = 3, .grants = &grant, .n = 1}, b;
    struct wire_frame f;
    struct arena arena;
    struct buf out;
    size_t n;

    (void)state;
    arena_init(&arena, NULL);
    buf_init(&out, 4096);
    wire_permit(&out, &ask);
    assert_int_equal(wire_next(buf_slice(&out), &f, &n), 1);
    assert_int_equal(wire_read_permit(f.body, &arena, &a), 0);
    assert_true(slice_eq(a.node, ask.node));
    assert_int_equal(a.seq, 3);
    assert_int_equal(a.n, 1);
    assert_true(slice_eq(a.wishes[0].pool, wish.pool));
    assert_int_equal(a.wishes[0].R, 8);
    assert_int_equal(a.wishes[0].want, 9);
    assert_int_equal(a.wishes[0].n_releases, 2);
    assert_memory_equal(a.wishes[0].releases, releases, sizeof releases);
    buf_clear(&out);
    wire_permit_answer(&out, &answer);
    assert_int_equal(wire_next(buf_slice(&out), &f, &n), 1);
    assert_int_equal(wire_read_permit_answer(f.body, &arena, &b), 0);
    assert_int_equal(b.n, 1);
    assert_true(slice_eq(b.grants[0].pool, grant.pool));
    assert_int_equal(b.grants[0].G, 100);
    assert_int_equal(b.grants[0].cap, -1);
    assert_int_equal(b.grants[0].due, 5);
    assert_int_equal(b.grants[0].elsewhere, 6);
    assert_memory_equal(&b.grants[0].next, &grant.next, sizeof grant.next);
    buf_deinit(&out);
    arena_deinit(&arena);
}

/* --- the policy --- */

struct bench {
    struct kit k;
    struct permit_policy *p;
    uint64_t now_ms, seq;
    bool armed;
    struct buf queue[32];
    size_t n_queued, n_applied, n_answers, n_at_once;
    struct permit_grant last[4]; /* By node's number. */
};

static void on_answer(void *arg, struct slice node, const struct permit_answer *a)
{
    struct bench *b = arg;

    b->n_answers++;
    if (a->n > 0) {
        b->last[node.p[1] - '0'] = a->grants[0];
    }
}

static void on_submit(void *arg, struct slice cmd)
{
    struct bench *b = arg;

    assert_true(b->n_queued < ARRAY_LEN(b->queue));
    buf_init(&b->queue[b->n_queued], CMD_BYTES_MAX);
    buf_add_slice(&b->queue[b->n_queued++], cmd);
}

static void on_arm(void *arg, uint64_t ms)
{
    struct bench *b = arg;

    b->armed = true;
    b->n_at_once += ms == 0;
}

static const struct permit_policy_ops bench_ops = {on_answer, on_submit, on_arm};

static void bench_begin(struct bench *b)
{
    *b = (struct bench){.now_ms = 1000};
    begin(&b->k);
    b->p = permit_policy_new(b->k.f, &bench_ops, b, b->now_ms);
}

static void bench_apply(struct bench *b)
{
    for (size_t i = 0; i < b->n_queued; i++) {
        struct errmsg err;
        struct arena arena;
        struct cmd c;
        arena_init(&arena, NULL);
        assert_int_equal(cmd_decode(buf_slice(&b->queue[i]), &arena, &c, &err), 0);
        assert_int_equal(kit_apply(&b->k, &c), 0);
        permit_policy_applied(b->p, &c, b->now_ms);
        arena_deinit(&arena);
        buf_deinit(&b->queue[i]);
        b->n_applied++;
    }
    b->n_queued = 0;
}

static void bench_settle(struct bench *b)
{
    while (b->armed) {
        b->armed = false;
        permit_policy_flush(b->p, b->now_ms);
        bench_apply(b);
    }
}

static void wish(struct bench *b, unsigned node, struct permit_wish w)
{
    char name[8];
    const struct permit_share *s;
    struct permit_ask ask = {.inc = 1, .seq = ++b->seq, .wishes = &w, .n = 1};

    (void)snprintf(name, sizeof name, "n%u", node);
    w.pool = rpm();
    s = permit_share_get(b->k.f, w.pool, slice_str(name), 1);
    w.epoch = s != NULL ? s->epoch : 0;
    ask.node = slice_str(name);
    permit_policy_ask(b->p, &ask, b->now_ms);
    bench_settle(b);
}

/* The node uses what it has, up to @n, and refuses requests for the rest. */
static void want(struct bench *b, unsigned node, int64_t n, int64_t R)
{
    const char name[] = {'n', (char)('0' + node)};
    const struct permit_share *s = permit_share_get(b->k.f, rpm(), slice_of(name, sizeof name), 1);
    const int64_t has = s != NULL ? s->G - R : 0;

    wish(b, node,
         (struct permit_wish){.R = R,
                              .want = n,
                              .used = MIN(has, n),
                              .pressure = n > has ? PERMIT_REFUSING : PERMIT_CALM});
}

/* One request of @need waits, unless that is 0. */
static void report(struct bench *b, unsigned node, int64_t used, int64_t need, int64_t R)
{
    b->now_ms += 10;
    wish(
        b, node,
        (struct permit_wish){
            .R = R, .want = 10, .used = used, .need = need, .size = need, .pressure = PERMIT_CALM});
}

static void bench_end(struct bench *b)
{
    permit_policy_free(b->p);
    end(&b->k);
}

static void test_one_node_gets_it_all(void **state)
{
    struct bench b;

    (void)state;
    bench_begin(&b);
    want(&b, 1, 2, 0);
    assert_true(held_by(&b.k, "n1", 1) >= 2); /* And some in advance. */
    want(&b, 1, 10, 0);
    assert_int_equal(held_by(&b.k, "n1", 1), 10);
    assert_int_equal(b.last[1].floor, 1); /* 30 % over three nodes. */
    assert_int_equal(b.last[1].cap, -1);
    bench_end(&b);
}

static void test_who_holds_more_than_its_part_is_told(void **state)
{
    struct bench b;

    (void)state;
    bench_begin(&b);
    want(&b, 1, 10, 0);
    b.now_ms += 1000;
    want(&b, 2, 10, 0);
    assert_int_equal(held_by(&b.k, "n2", 1), 0);
    assert_int_equal(b.last[1].cap, 5); /* Both want as much. */
    b.now_ms += 1000;
    want(&b, 1, 10, 5);
    assert_int_equal(held_by(&b.k, "n1", 1), 5);
    assert_int_equal(held_by(&b.k, "n2", 1), 5);
    b.now_ms += 1000;
    want(&b, 2, 10, 0);
    assert_int_equal(b.last[1].cap, -1); /* Each has its part. */
    b.now_ms += 1000;
    want(&b, 2, 0, 5); /* Idle: lent to who wants it. */
    want(&b, 1, 10, 5);
    assert_int_equal(held_by(&b.k, "n1", 1), 10);
    bench_end(&b);
}

/* 60 and 20 are asked for where there are 40: each its floor, and the rest by what they ask. */
static void test_shares_follow_demand(void **state)
{
    struct bench b;

    (void)state;
    bench_begin(&b);
    assert_int_equal(
        kit_put(&b.k, KIND_LIMIT, "l", "{\"match\":{\"model\":\"*\"},\"requests_per_minute\":40}"),
        0);
    want(&b, 1, 40, 0);
    want(&b, 2, 20, 0);
    b.now_ms += 300;
    want(&b, 1, 40, 0);
    assert_int_equal(b.last[1].cap, 26); /* 4, and 36 of 52 parts of 32. */
    want(&b, 1, 40, 14);
    b.now_ms += 1000;
    want(&b, 2, 20, 0);
    assert_int_equal(held_by(&b.k, "n1", 1), 26);
    assert_int_equal(held_by(&b.k, "n2", 1), 14);
    b.now_ms += 1000;
    want(&b, 2, 22, 0); /* A little more than before: nothing moves. */
    assert_int_equal(b.last[1].cap, -1);
    assert_int_equal(held_by(&b.k, "n2", 1), 14);
    bench_end(&b);
}

static void test_a_request_gets_more_than_a_fair_part_and_the_floors(void **state)
{
    struct bench b;

    (void)state;
    bench_begin(&b);
    report(&b, 1, 0, 1, 0);
    report(&b, 1, 0, 0, 0);
    report(&b, 2, 0, 10, 0);
    assert_int_equal(b.last[1].cap, 0);
    assert_int_equal(b.last[2].due, PERMIT_UNDECIDED);
    report(&b, 1, 0, 0, 10);
    assert_int_equal(held_by(&b.k, "n2", 1), 10);
    bench_end(&b);
}

static void test_no_is_said_only_after_the_holders_have_reported(void **state)
{
    struct bench b;

    (void)state;
    bench_begin(&b);
    report(&b, 1, 0, 7, 0);
    report(&b, 1, 7, 0, 0);
    report(&b, 2, 0, 6, 0);
    assert_int_equal(b.last[1].due, PERMIT_POLL);
    assert_int_equal(b.last[2].due, PERMIT_UNDECIDED);
    report(&b, 1, 7, 0, 0);
    assert_int_equal(b.last[2].due, 3); /* A smaller request would still fit. */
    bench_end(&b);
}

static void test_a_new_leader_polls_idle_holders(void **state)
{
    struct bench b;

    (void)state;
    bench_begin(&b);
    report(&b, 1, 0, 10, 0);
    permit_policy_free(b.p);
    b.p = permit_policy_new(b.k.f, &bench_ops, &b, b.now_ms);
    permit_policy_ask(b.p, &(struct permit_ask){.node = SLICE("n1"), .inc = 1}, b.now_ms);
    report(&b, 2, 0, 6, 0);
    assert_int_equal(b.last[1].due, PERMIT_POLL);
    assert_int_equal(b.last[1].cap, 0);
    report(&b, 1, 0, 0, 6);
    assert_int_equal(held_by(&b.k, "n2", 1), 6);
    bench_end(&b);
}

static void test_a_silent_node_is_cut_when_its_last_use_has_cooled(void **state)
{
    struct bench b;
    uint64_t wait_ms = PERMIT_TTL_MS + PERMIT_SLACK_MS + 60000;

    (void)state;
    bench_begin(&b);
    want(&b, 1, 10, 0);
    for (uint64_t ms = 0; ms < wait_ms; ms += 1000) {
        b.now_ms += 1000;
        want(&b, 2, 4, 0);
        permit_policy_tick(b.p, b.now_ms);
        bench_apply(&b);
        assert_int_equal(held_by(&b.k, "n1", 1), 10);
    }
    b.now_ms += 2000;
    permit_policy_tick(b.p, b.now_ms);
    bench_apply(&b);
    assert_int_equal(held_by(&b.k, "n1", 1), 1); /* Its floor. */
    want(&b, 2, 9, 0);
    assert_int_equal(held_by(&b.k, "n2", 1), 9);
    bench_end(&b);
}

/* A reply would let it use permits that the cut gives to others. */
static void test_a_node_gets_no_reply_while_its_share_is_being_cut(void **state)
{
    struct bench b;
    size_t n_answers;

    (void)state;
    bench_begin(&b);
    want(&b, 1, 10, 0);
    n_answers = b.n_answers;
    b.now_ms += PERMIT_TTL_MS + PERMIT_SLACK_MS + 61000;
    permit_policy_tick(b.p, b.now_ms);
    assert_int_equal(b.n_queued, 1);
    permit_policy_ask(b.p, &(struct permit_ask){.node = SLICE("n1"), .inc = 1, .seq = ++b.seq},
                      b.now_ms);
    assert_int_equal(b.n_answers, n_answers);
    bench_apply(&b);
    assert_int_equal(held_by(&b.k, "n1", 1), 1);
    want(&b, 1, 10, 0);
    assert_int_equal(held_by(&b.k, "n1", 1), 10);
    bench_end(&b);
}

static void test_a_wish_for_a_deleted_pool_learns_that_its_share_is_gone(void **state)
{
    struct bench b;

    (void)state;
    bench_begin(&b);
    b.last[1].epoch = 5;
    assert_int_equal(kit_delete(&b.k, KIND_LIMIT, "l"), 0);
    want(&b, 1, 0, 0);
    assert_int_equal(b.last[1].epoch, 0);
    assert_int_equal(b.last[1].ver, fsm_applied(b.k.f));
    bench_end(&b);
}

static void test_a_new_leader_waits_all_the_time_again(void **state)
{
    struct bench b;

    (void)state;
    bench_begin(&b);
    want(&b, 1, 10, 0);
    b.now_ms += PERMIT_TTL_MS + PERMIT_SLACK_MS + 59000;
    permit_policy_free(b.p);
    b.p = permit_policy_new(b.k.f, &bench_ops, &b, b.now_ms);
    b.now_ms += 60000;
    permit_policy_tick(b.p, b.now_ms);
    bench_apply(&b);
    assert_int_equal(held_by(&b.k, "n1", 1), 10);
    b.now_ms += 60000;
    permit_policy_tick(b.p, b.now_ms);
    bench_apply(&b);
    assert_int_equal(held_by(&b.k, "n1", 1), 1);
    bench_end(&b);
}

static void test_a_life_that_is_over_cools_and_goes(void **state)
{
    struct bench b;

    (void)state;
    bench_begin(&b);
    want(&b, 1, 10, 0);
    assert_int_equal(kit_register(&b.k, "n1", 2), 0);
    permit_policy_tick(b.p, b.now_ms);
    b.now_ms += 60000;
    permit_policy_tick(b.p, b.now_ms);
    bench_apply(&b);
    assert_int_equal(held_by(&b.k, "n1", 1), 10);
    b.now_ms += PERMIT_REGISTER_MS + 1000;
    permit_policy_tick(b.p, b.now_ms);
    bench_apply(&b);
    assert_int_equal(held_by(&b.k, "n1", 1), 0);
    bench_end(&b);
}

/* The leader's tick comes between a restarted node's takeover and its first wish. */
static void test_a_share_that_was_just_taken_over_is_not_cut(void **state)
{
    const uint64_t wait_ms = PERMIT_TTL_MS + PERMIT_SLACK_MS + 60000;
    struct permit_op move = {.what = PERMIT_MOVE,
                             .pool = rpm(),
                             .node = SLICE("n1"),
                             .inc = 2,
                             .epoch = 1,
                             .g = 10,
                             .floor = 1};
    struct cmd cmd = {.type = CMD_PERMITS, .permits = {&move, 1}};
    struct bench b;

    (void)state;
    bench_begin(&b);
    b.now_ms += 2 * wait_ms;
    want(&b, 1, 10, 0);
    assert_int_equal(kit_register(&b.k, "n1", 2), 0);
    assert_int_equal(kit_apply(&b.k, &cmd), 0);
    permit_policy_applied(b.p, &cmd, b.now_ms);
    move.inc = 1; /* A late command of the earlier incarnation changes nothing. */
    assert_int_equal(kit_apply(&b.k, &cmd), 0);
    permit_policy_applied(b.p, &cmd, b.now_ms);
    b.now_ms += wait_ms;
    permit_policy_tick(b.p, b.now_ms);
    bench_apply(&b);
    assert_int_equal(held_by(&b.k, "n1", 2), 10);
    b.now_ms += 1000;
    permit_policy_tick(b.p, b.now_ms);
    bench_apply(&b);
    assert_int_equal(held_by(&b.k, "n1", 2), 1);
    bench_end(&b);
}

static void test_what_a_request_waits_for_is_decided_at_once_but_not_without_end(void **state)
{
    struct bench b;

    (void)state;
    bench_begin(&b);
    report(&b, 1, 0, 0, 0);
    assert_int_equal(b.n_at_once, 0);
    report(&b, 1, 0, 1, 0);
    assert_int_equal(b.n_at_once, 1);
    for (unsigned i = 0; i < 100; i++) { /* For one second. */
        report(&b, 2 + i % 2, 0, 10, 0);
    }
    assert_in_range(b.n_at_once, PERMIT_HURRY_BURST, PERMIT_HURRY_BURST + 6);
    bench_end(&b);
}

static void test_a_reply_says_what_others_do_not_use(void **state)
{
    struct bench b;

    (void)state;
    bench_begin(&b);
    share(&b.k, "n1", 1, 0, 6, 1);
    share(&b.k, "n2", 1, 0, 3, 1);
    wish(&b, 2, (struct permit_wish){.pressure = PERMIT_CALM});
    assert_int_equal(b.last[2].elsewhere, 1); /* n1 has not reported, so it may use all. */
    wish(&b, 1, (struct permit_wish){.used = 2, .pressure = PERMIT_CALM});
    wish(&b, 2, (struct permit_wish){.pressure = PERMIT_CALM});
    assert_int_equal(b.last[2].elsewhere, 1 + 4);
    b.now_ms += 6000; /* What a silent node holds is out of reach. */
    wish(&b, 2, (struct permit_wish){.pressure = PERMIT_CALM});
    assert_int_equal(b.last[2].elsewhere, 1);
    bench_end(&b);
}

static void raise_level(struct kit *k)
{
    static const char *const others[] = {"n2", "n3"};

    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        struct cmd c = {.type = CMD_MEMBER,
                        .member = {.name = slice_str(others[i]),
                                   .raft_id = i + 2,
                                   .peer_addr = SLICE("127.0.0.1:8082"),
                                   .level = CMD_LEVEL}};
        assert_int_equal(kit_apply(k, &c), 0);
    }
    kit_raise_level(k);
}

static void open_for(struct kit *k, const char *user, const char *node, uint32_t inc, i128 tokens)
{
    struct cmd_open_item item = {
        .kind = KIND_LIMIT, .name = SLICE("e"), .value = slice_str(user), .amount = tokens};
    struct cmd c = {.type = CMD_OPEN,
                    .open = {.node = slice_str(node), .inc = inc, .items = &item, .n = 1}};

    assert_int_equal(kit_apply(k, &c), 0);
}

static int64_t held_of_ann(const struct kit *k, enum meter meter)
{
    char bytes[PERMIT_KEY_BYTES];

    return permit_held(k->f, permit_key(bytes, KIND_LIMIT, meter, SLICE("e/ann")));
}

static void test_first_shares_come_out_of_what_is_free(void **state)
{
    struct kit k;

    (void)state;
    begin(&k);
    raise_level(&k);
    assert_int_equal(kit_put(&k, KIND_LIMIT, "e",
                             "{\"match\":{\"model\":\"*\"},\"each\":\"user\","
                             "\"requests_per_minute\":100,\"tokens_per_day\":1000}"),
                     0);
    open_for(&k, "ann", "n1", 2, 200); /* That incarnation does not exist. */
    assert_int_equal(held_of_ann(&k, METER_REQUESTS_MINUTE), 0);
    for (int i = 0; i < 2; i++) { /* A repeated command grants nothing. */
        open_for(&k, "ann", "n1", 1, 200);
        assert_int_equal(held_of_ann(&k, METER_REQUESTS_MINUTE), 55);
        assert_int_equal(held_of_ann(&k, METER_TOKENS_DAY), 800);
    }
    open_for(&k, "ann", "n2", 1, 201); /* A part of a request is of no use. */
    assert_int_equal(held_of_ann(&k, METER_TOKENS_DAY), 800);
    open_for(&k, "ann", "n3", 1, 200);
    assert_int_equal(held_of_ann(&k, METER_TOKENS_DAY), 1000);
    end(&k);
}

static void test_many_shares_of_an_ended_incarnation_are_closed_in_slices(void **state)
{
    struct bench b;

    (void)state;
    bench_begin(&b);
    raise_level(&b.k);
    assert_int_equal(
        kit_put(&b.k, KIND_LIMIT, "e",
                "{\"match\":{\"model\":\"*\"},\"each\":\"user\",\"requests_per_second\":9,"
                "\"tokens_per_second\":9,\"input_tokens_per_second\":9,\"concurrency\":9}"),
        0);
    for (int i = 0; i < 300; i++) {
        char user[16];
        (void)snprintf(user, sizeof user, "u%d", i);
        open_for(&b.k, user, "n1", 1, 1);
    }
    assert_int_equal(kit_register(&b.k, "n1", 2), 0);
    permit_policy_tick(b.p, b.now_ms);
    assert_int_equal(b.n_queued, 0);
    b.now_ms += 12000;
    permit_policy_tick(b.p, b.now_ms);
    assert_int_equal(b.n_queued, 1);
    bench_apply(&b); /* Each command that is applied brings the next. */
    assert_int_equal(b.n_applied, 2);
    assert_null(permit_cursor_next(b.k.f, &(struct permit_cursor){.n = 0}));
    bench_end(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_shares_never_exceed_the_limit),
        cmocka_unit_test(test_an_old_epoch_says_nothing),
        cmocka_unit_test(test_a_cut_leaves_the_floor),
        cmocka_unit_test(test_a_closed_life_gets_nothing),
        cmocka_unit_test(test_a_new_life_takes_over),
        cmocka_unit_test(test_limits_change_under_shares),
        cmocka_unit_test(test_a_provider_has_pools),
        cmocka_unit_test(test_what_answers_tell),
        cmocka_unit_test(test_frames_round_trip),
        cmocka_unit_test(test_one_node_gets_it_all),
        cmocka_unit_test(test_who_holds_more_than_its_part_is_told),
        cmocka_unit_test(test_shares_follow_demand),
        cmocka_unit_test(test_a_request_gets_more_than_a_fair_part_and_the_floors),
        cmocka_unit_test(test_no_is_said_only_after_the_holders_have_reported),
        cmocka_unit_test(test_a_new_leader_polls_idle_holders),
        cmocka_unit_test(test_a_silent_node_is_cut_when_its_last_use_has_cooled),
        cmocka_unit_test(test_a_node_gets_no_reply_while_its_share_is_being_cut),
        cmocka_unit_test(test_a_wish_for_a_deleted_pool_learns_that_its_share_is_gone),
        cmocka_unit_test(test_a_new_leader_waits_all_the_time_again),
        cmocka_unit_test(test_a_life_that_is_over_cools_and_goes),
        cmocka_unit_test(test_a_share_that_was_just_taken_over_is_not_cut),
        cmocka_unit_test(test_what_a_request_waits_for_is_decided_at_once_but_not_without_end),
        cmocka_unit_test(test_a_reply_says_what_others_do_not_use),
        cmocka_unit_test(test_first_shares_come_out_of_what_is_free),
        cmocka_unit_test(test_many_shares_of_an_ended_incarnation_are_closed_in_slices),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
