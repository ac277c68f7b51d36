/* What a node may use, what it says to the leader and when, and what it keeps in memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/metrics.h"
#include "node/gov/permit/permit_manager.h"
#include "raft/policy/permit_policy.h"
#include "tests/unit/raft_state/kit.h"

#define SHARE 30
#define FLOOR 4

struct bench {
    struct clock clock;
    uint64_t now_us;
    int reads_to_grant; /* If positive, `grant` arrives at that reading of the clock. */
    struct permit_contact contact;
    struct permit_manager manager;
    struct permit *permit;
    char key[PERMIT_KEY_BYTES];
    struct permit_grant grant;
    size_t n_returns; /* Wishes that return the whole share. */
    size_t n_asks, n_wishes;
    struct kit kit;
    struct permit_table table;
    /* If there is a leader, what the node and the leader have sent, and is not delivered yet. */
    struct permit_policy *leader;
    struct arena mail;
    struct permit_answer answers[4096];
    struct slice cmds[64];
    size_t n_answers, n_cmds;
    bool is_flush_due;
};

static uint64_t bench_mono_us(struct clock *c)
{
    struct bench *b = CONTAINER_OF(c, struct bench, clock);

    if (b->reads_to_grant > 0 && --b->reads_to_grant == 0) {
        permit_learn(b->permit, b->grant.epoch, b->grant.ver, b->grant.G, b->grant.floor);
    }
    return b->now_us;
}

static int64_t bench_wall_ms(struct clock *c)
{
    return (int64_t)(bench_mono_us(c) / 1000);
}

static uint32_t bench_life(void *arg, bool *ret_ends)
{
    (void)arg;
    *ret_ends = false;
    return 1;
}

static const struct fsm *bench_state(void *arg)
{
    return ((struct bench *)arg)->kit.f;
}

static void bench_retry(void *arg)
{
    (void)arg;
}

/* The leader replies to a question that was sent @ago_ms ago, with @grant or about no share. */
static void reply(struct bench *b, uint64_t ago_ms, const struct permit_grant *grant)
{
    struct permit_manager *m = &b->manager;
    struct permit_grant copy = grant != NULL ? *grant : (struct permit_grant){0};
    const struct permit_answer a = {.inc = 1, .seq = ++m->seq, .grants = &copy, .n = grant != NULL};

    m->sent_seq[a.seq % PERMIT_SENT_RING] = a.seq;
    m->sent_us[a.seq % PERMIT_SENT_RING] = b->now_us - ago_ms * 1000;
    permit_manager_hear(m, &a);
}

static int64_t usable_of(struct bench *b, struct permit *p)
{
    int64_t n = 0;

    while (permit_take(p, 1, b->now_us, b->now_us < b->contact.until_us)) {
        n++;
    }
    permit_untake(p, n);
    return n;
}

static int64_t usable(struct bench *b)
{
    return usable_of(b, b->permit);
}

/* The consensus of this program is the bench. */
int consensus_permit(struct consensus *c, const struct permit_ask *a)
{
    struct bench *b = (void *)c;

    b->n_asks++;
    b->n_wishes += a->n;
    b->n_returns += a->n > 0 && a->wishes[0].R == SHARE;
    if (b->leader != NULL) {
        permit_policy_ask(b->leader, a, b->now_us / 1000);
    }
    return 0;
}

static void leader_answer(void *arg, struct slice node, const struct permit_answer *a)
{
    struct bench *b = arg;
    struct permit_answer *copy = &b->answers[b->n_answers++];

    (void)node;
    assert_true(b->n_answers <= ARRAY_LEN(b->answers));
    *copy = *a;
    copy->grants = arena_dup(&b->mail, a->grants, (a->n > 0 ? a->n : 1) * sizeof *a->grants);
    for (size_t i = 0; i < a->n; i++) {
        copy->grants[i].pool = arena_slice(&b->mail, a->grants[i].pool);
    }
}

static void leader_submit(void *arg, struct slice cmd)
{
    struct bench *b = arg;

    assert_true(b->n_cmds < ARRAY_LEN(b->cmds));
    b->cmds[b->n_cmds++] = arena_slice(&b->mail, cmd);
}

static void leader_arm(void *arg, uint64_t ms)
{
    ((struct bench *)arg)->is_flush_due = ms == 0;
}

static void elect(struct bench *b)
{
    static const struct permit_policy_ops ops = {leader_answer, leader_submit, leader_arm};

    b->leader = permit_policy_new(b->kit.f, &ops, b, b->now_us / 1000);
}

static bool run_task(struct loop_task *t)
{
    const bool is_queued = !list_empty(&t->link);

    if (is_queued) {
        loop_task_cancel(t);
        t->run(t);
    }
    return is_queued;
}

/* Does all that needs no timer. */
static void settle(struct bench *b)
{
    struct permit_manager *m = &b->manager;

    while (run_task(&m->ask_task) || run_task(&m->round_task) || run_task(&m->lapse_task) ||
           b->n_answers + b->n_cmds > 0 || b->is_flush_due) {
        if (b->is_flush_due) {
            b->is_flush_due = false;
            permit_policy_flush(b->leader, b->now_us / 1000);
        }
        for (size_t i = 0; i < b->n_answers; i++) {
            permit_manager_hear(m, &b->answers[i]);
        }
        b->n_answers = 0;
        if (b->n_cmds > 0) {
            struct errmsg err;
            struct cmd c;
            assert_int_equal(cmd_decode(b->cmds[0], &b->mail, &c, &err), 0);
            memmove(b->cmds, b->cmds + 1, --b->n_cmds * sizeof *b->cmds);
            assert_int_equal(kit_apply(&b->kit, &c), 0);
            permit_policy_applied(b->leader, &c, b->now_us / 1000);
        }
    }
}

static void pass(struct bench *b, uint64_t seconds)
{
    for (uint64_t i = 0; i < 5 * seconds; i++) {
        b->now_us += 200000;
        timer_stop(&b->manager.timer);
        b->manager.timer.cb(&b->manager.timer);
        settle(b);
        if (b->leader != NULL) {
            permit_policy_flush(b->leader, b->now_us / 1000);
        }
        if (b->leader != NULL && i % 5 == 0) {
            permit_policy_tick(b->leader, b->now_us / 1000);
        }
        settle(b);
        permit_manager_on_applied(&b->manager);
    }
}

static int setup(void **state)
{
    static const struct clock_ops clock_ops = {bench_mono_us, bench_wall_ms};
    static const struct permit_manager_ops ops = {bench_life, bench_state, bench_retry};
    static struct bench b;

    b = (struct bench){.clock = {.ops = &clock_ops}, .now_us = 1000000000};
    kit_start(&b.kit);
    kit_raise_level(&b.kit);
    arena_init(&b.mail, NULL);
    b.grant = (struct permit_grant){
        .pool = permit_key(b.key, KIND_PROVIDER, METER_REQUESTS_SECOND, SLICE("p")),
        .epoch = 500,
        .ver = 500,
        .G = SHARE,
        .floor = FLOOR,
        .cap = -1,
        .due = PERMIT_UNDECIDED};
    permit_table_init(&b.table);
    b.table.store = permit_store_new(NULL, &b.clock);
    b.permit = permit_ref(permit_table_open(&b.table, b.grant.pool, METER_REQUESTS_SECOND, 40));
    b.manager = (struct permit_manager){.ops = &ops,
                                        .arg = &b,
                                        .loop = loop_new(&b.clock),
                                        .name = "n1",
                                        .consensus = (void *)&b,
                                        .contact = &b.contact,
                                        .table = &b.table,
                                        .store = b.table.store};
    permit_manager_init(&b.manager);
    *state = &b;
    return 0;
}

static int teardown(void **state)
{
    struct bench *b = *state;

    permit_manager_deinit(&b->manager);
    permit_policy_free(b->leader);
    permit_unref(b->permit);
    permit_table_deinit(&b->table);
    permit_store_free(b->manager.store);
    loop_free(b->manager.loop);
    arena_deinit(&b->mail);
    kit_deinit(&b->kit);
    return 0;
}

static void test_a_share_is_confirmed_again_after_a_silence(void **state)
{
    struct bench *b = *state;

    reply(b, 0, &b->grant);
    b->now_us += 4000000;
    reply(b, 0, NULL);
    assert_int_equal(usable(b), SHARE);

    b->now_us += 22000000; /* The share may have been cut, and the notice lost. */
    assert_int_equal(usable(b), FLOOR);
    reply(b, 21000, &b->grant); /* This one has waited in the connection. */
    reply(b, 0, NULL);
    assert_int_equal(usable(b), FLOOR);
    assert_true(b->permit->news);
    reply(b, 0, &b->grant);
    assert_int_equal(usable(b), SHARE);
}

static void test_a_return_is_repeated_until_the_share_is_gone(void **state)
{
    struct bench *b = *state;

    reply(b, 0, &b->grant);
    pass(b, 40);
    assert_true(b->n_returns >= 5);
    b->grant.epoch = 0;
    b->grant.G = b->grant.floor = 0;
    b->grant.ver++;
    reply(b, 0, &b->grant);
    pass(b, 2);
    assert_true(list_empty(&b->permit->active));
}

static void expect_taken(void *owner, const struct permit_refusal *why)
{
    (void)owner;
    assert_null(why);
}

/* The raft thread may run between any two steps of a worker. */
static void test_a_grant_of_the_whole_limit_during_a_retry_is_no_refusal(void **state)
{
    struct bench *b = *state;
    const struct permit_path path = {{b->permit}, 1};
    const struct bound one = {.amount[UNIT_REQUESTS] = 1};
    struct permit_hold h = {.cb = expect_taken};
    struct permit_refusal why;
    struct permit_desk desk;

    reply(b, 0, NULL);
    atomic_store(&b->permit->limit, SHARE);
    atomic_store(&b->permit->woken, true); /* The bench has no mailbox. */
    permit_desk_init(&desk, b->manager.loop, &b->manager);
    for (int reads = 1; reads <= 4; reads++) {
        permit_drop(b->permit);
        assert_int_equal(permit_hold_take(&desk, &h, &path, &one, 2000, &why), PERMIT_PARKED);
        for (b->reads_to_grant = reads; b->reads_to_grant > 0;) {
            permit_desk_retry(&desk);
        }
        permit_desk_retry(&desk);
        assert_int_equal(h.step, HOLD_TAKEN);
        permit_hold_end(&h, NULL);
    }
}

/* --- instances of `each` --- */

static void put_limit(struct bench *b, const char *rate)
{
    char spec[128];

    (void)snprintf(spec, sizeof spec, "{\"match\":{\"team\":\"t\"},\"each\":\"user\",%s}", rate);
    assert_int_equal(kit_put(&b->kit, KIND_LIMIT, "l", spec), 0);
}

static struct slice pool_of(struct bench *b, enum meter meter, int user)
{
    return permit_key(arena_alloc(&b->mail, PERMIT_KEY_BYTES), KIND_LIMIT, meter,
                      slice_str(arena_printf(&b->mail, "l/u%d", user)));
}

/* Applies the command that opens the instance of @user for this node. */
static void open_user(struct bench *b, int user)
{
    struct cmd_open_item item = {.kind = KIND_LIMIT,
                                 .name = SLICE("l"),
                                 .value = slice_str(arena_printf(&b->mail, "u%d", user))};
    struct cmd c = {.type = CMD_OPEN,
                    .team = SLICE("t"),
                    .open = {.node = SLICE("n1"), .inc = 1, .items = &item, .n = 1}};

    assert_int_equal(kit_apply(&b->kit, &c), 0);
}

static struct permit *adopt_user(struct bench *b, enum meter meter, int user)
{
    permit_manager_adopt(&b->manager, slice_str(arena_printf(&b->mail, "l/u%d", user)));
    return permit_table_find(&b->table, pool_of(b, meter, user));
}

/* The first request of @user, as far as permits go. */
static struct permit *arrive(struct bench *b, enum meter meter, int user)
{
    struct permit *p;

    permit_manager_expect(&b->manager);
    settle(b);
    open_user(b, user);
    p = adopt_user(b, meter, user);
    assert_true(permit_take(p, 1, b->now_us, b->now_us < b->contact.until_us));
    (void)permit_send(p, 1, b->now_us);
    return p;
}

static void test_a_first_share_is_usable_when_its_entry_is_applied(void **state)
{
    struct bench *b = *state;
    struct permit *p;

    put_limit(b, "\"requests_per_minute\":100");
    elect(b);
    p = arrive(b, METER_REQUESTS_MINUTE, 1);
    assert_int_equal(usable_of(b, p), 64); /* Its floor of 30, and half of the rest. */
    assert_int_equal(atomic_load(&p->elsewhere), 35);
    assert_int_equal(b->n_asks, 1);
    (void)arrive(b, METER_REQUESTS_MINUTE, 2);
    assert_int_equal(b->n_asks, 1); /* It is still in contact. */
    open_user(b, 1);
    pass(b, 2);
    assert_int_equal(permit_held(b->kit.f, permit_key_of(p)), 65); /* Nothing else was granted. */
}

/* The leader has cut the share in an entry that this node has not applied yet. */
static void test_a_node_that_lags_uses_only_the_floor_of_a_first_share(void **state)
{
    struct bench *b = *state;
    struct permit_answer ahead = {.inc = 1, .seq = 1};

    put_limit(b, "\"requests_per_minute\":100");
    permit_manager_expect(&b->manager);
    settle(b);
    open_user(b, 1);
    ahead.applied = fsm_applied(b->kit.f) + 1;
    permit_manager_hear(&b->manager, &ahead);
    assert_true(b->now_us < b->contact.until_us);
    assert_int_equal(usable_of(b, adopt_user(b, METER_REQUESTS_MINUTE, 1)), 30);
}

static void test_idle_users_leave_nothing(void **state)
{
    struct bench *b = *state;
    int64_t before;

    put_limit(b, "\"requests_per_minute\":100");
    elect(b);
    before = metric_read(METRIC_memory_permits_bytes);
    for (int user = 0; user < 1100; user++) { /* More than one slice. */
        (void)arrive(b, METER_REQUESTS_MINUTE, user);
    }
    open_user(b, 1100); /* Its request has gone, so nobody adopts the share. */
    pass(b, 59);
    assert_int_equal(permit_held(b->kit.f, pool_of(b, METER_REQUESTS_MINUTE, 1099)), 1);
    pass(b, 45);
    assert_null(permit_cursor_next(b->kit.f, &(struct permit_cursor){.n = 0}));
    assert_int_equal(b->table.instances.n_live, 0);
    /* An empty chunk of the store, and a few demands, are all that may be left. */
    assert_true(metric_read(METRIC_memory_permits_bytes) - before < 80000);
    b->n_asks = 0;
    pass(b, 10);
    assert_int_equal(b->n_asks, 0);
}

static void test_a_late_grant_does_not_bring_a_returned_share_back(void **state)
{
    struct bench *b = *state;
    const struct slice pool = pool_of(b, METER_REQUESTS_SECOND, 1);
    struct permit_grant late = {.pool = pool, .cap = -1, .due = PERMIT_UNDECIDED};
    const struct permit *p;

    put_limit(b, "\"requests_per_second\":100");
    elect(b);
    p = arrive(b, METER_REQUESTS_SECOND, 1);
    late.epoch = late.ver = p->ver;
    late.G = late.floor = p->G;
    pass(b, 40);
    assert_null(permit_table_find(&b->table, pool));
    reply(b, 0, &late);
    assert_null(permit_table_find(&b->table, pool));
}

static void test_what_only_cools_for_a_day_is_not_reported(void **state)
{
    struct bench *b = *state;
    struct permit *p;

    put_limit(b, "\"requests_per_day\":100");
    elect(b);
    p = arrive(b, METER_REQUESTS_DAY, 1);
    pass(b, 40);
    b->n_asks = 0;
    pass(b, 100);
    assert_int_equal(b->n_asks, 0);
    assert_int_equal(permit_held(b->kit.f, permit_key_of(p)), 1);
    b->now_us += 25 * 3600 * 1000000ull;
    pass(b, 5);
    assert_int_equal(permit_held(b->kit.f, pool_of(b, METER_REQUESTS_DAY, 1)), 0);
}

static void test_a_return_that_no_leader_got_is_repeated(void **state)
{
    struct bench *b = *state;
    struct permit *p;

    put_limit(b, "\"requests_per_day\":100");
    elect(b);
    p = arrive(b, METER_REQUESTS_DAY, 1);
    pass(b, 28);
    permit_policy_free(b->leader);
    b->leader = NULL;
    pass(b, 5);
    assert_int_equal(atomic_load(&p->total), 1);
    assert_int_equal(permit_held(b->kit.f, permit_key_of(p)), 30);
    elect(b);
    pass(b, 3);
    assert_int_equal(permit_held(b->kit.f, permit_key_of(p)), 1);
}

/* What a worker does for a request that is short of one permit. */
static void park(struct bench *b, struct permit *p)
{
    struct permit_need *n = mem_zalloc(sizeof *n);

    atomic_fetch_add(&p->need, 1);
    atomic_fetch_add(&p->waiters, 1);
    n->manager = &b->manager;
    n->permit = permit_ref(p);
    permit_manager_deliver(&n->letter);
}

static void test_a_request_gets_its_grant_without_a_timer(void **state)
{
    struct bench *b = *state;

    put_limit(b, "\"requests_per_minute\":100");
    elect(b);
    for (int user = 0; user < 3; user++) { /* No time passes between them. */
        const struct slice value = slice_str(arena_printf(&b->mail, "u%d", user));
        struct cmd c = {.type = CMD_EACH, .each = {KIND_LIMIT, SLICE("l"), value}};
        struct permit *p;
        assert_int_equal(kit_apply(&b->kit, &c), 0);
        p = permit_table_open(&b->table, pool_of(b, METER_REQUESTS_MINUTE, user),
                              METER_REQUESTS_MINUTE, 100);
        assert_true(permit_is_bare(p));
        park(b, p);
        settle(b);
        assert_true(usable_of(b, p) > 0);
    }
    assert_int_equal(b->n_wishes, 3);
}

/* Returns the permit of a user whom this node has not seen, and for whom a request waits. */
static struct permit *join_user(struct bench *b)
{
    struct cmd c = {.type = CMD_EACH, .each = {KIND_LIMIT, SLICE("l"), SLICE("u1")}};
    struct permit *p;
    uint64_t before;

    put_limit(b, "\"requests_per_day\":100");
    elect(b);
    assert_int_equal(kit_apply(&b->kit, &c), 0);
    before = b->kit.index;
    p = permit_table_open(&b->table, pool_of(b, METER_REQUESTS_DAY, 1), METER_REQUESTS_DAY, 100);
    assert_true(permit_manager_join(&b->manager, SLICE("l/u1")));
    assert_false(permit_manager_join(&b->manager, SLICE("l/u1")));
    park(b, p);
    pass(b, 1);
    assert_int_equal(b->kit.index, before);
    return p;
}

static void test_a_node_that_joins_gets_only_its_first_share(void **state)
{
    struct bench *b = *state;
    struct permit *p = join_user(b);

    open_user(b, 1);
    b->n_asks = 0;
    permit_manager_join_end(&b->manager, SLICE("l/u1"));
    settle(b);
    assert_int_equal(usable_of(b, p), 30);
    assert_int_equal(atomic_load(&p->elsewhere), 70);
    assert_int_equal(b->n_asks, 0);
}

static void test_a_node_that_fails_to_join_asks_at_once(void **state)
{
    struct bench *b = *state;
    struct permit *p = join_user(b);

    permit_manager_join_end(&b->manager, SLICE("l/u1"));
    settle(b);
    assert_int_equal(usable_of(b, p), 30);
}

#define CROWD 1000

static void arrive_in_a_crowd(struct bench *b)
{
    put_limit(b, "\"requests_per_day\":1000");
    elect(b);
    for (int user = 0; user < CROWD; user++) {
        struct permit *p = arrive(b, METER_REQUESTS_DAY, user);
        atomic_store(&p->offered, 1);
        atomic_store(&p->wmax, 1);
    }
}

/* They are its use, the end of its demand, and its return. */
static void test_an_occasional_user_costs_three_reports(void **state)
{
    struct bench *b = *state;

    arrive_in_a_crowd(b);
    pass(b, 40);
    assert_in_range(b->n_wishes, 3 * CROWD, 3 * CROWD + CROWD / 5);
    assert_int_equal(permit_held(b->kit.f, pool_of(b, METER_REQUESTS_DAY, CROWD - 1)), 1);
}

static void test_a_lower_limit_reaches_an_ample_share_in_a_crowd(void **state)
{
    struct bench *b = *state;
    struct permit *p;

    arrive_in_a_crowd(b);
    pass(b, 1);
    put_limit(b, "\"requests_per_day\":2");
    open_user(b, CROWD - 1);
    p = adopt_user(b, METER_REQUESTS_DAY, CROWD - 1);
    atomic_store(&p->limit, 2); /* As the next view does. */
    pass(b, 2);
    assert_int_equal(usable_of(b, p), 1);
}

/* Other nodes may have used so much that even a limit above this share leaves it too large. */
static void test_a_share_is_not_ample_until_it_is_reported_under_a_new_limit(void **state)
{
    struct bench *b = *state;
    struct permit *p;

    arrive_in_a_crowd(b);
    pass(b, 1);
    p = adopt_user(b, METER_REQUESTS_DAY, CROWD - 1);
    assert_true(permit_demand_is_ample(p));
    atomic_store(&p->elsewhere, 250);
    atomic_store(&p->limit, 600);
    assert_false(permit_demand_is_ample(p));
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_a_share_is_confirmed_again_after_a_silence),
        TEST(test_a_return_is_repeated_until_the_share_is_gone),
        TEST(test_a_first_share_is_usable_when_its_entry_is_applied),
        TEST(test_a_node_that_lags_uses_only_the_floor_of_a_first_share),
        TEST(test_idle_users_leave_nothing),
        TEST(test_a_late_grant_does_not_bring_a_returned_share_back),
        TEST(test_what_only_cools_for_a_day_is_not_reported),
        TEST(test_a_return_that_no_leader_got_is_repeated),
        TEST(test_a_request_gets_its_grant_without_a_timer),
        TEST(test_a_grant_of_the_whole_limit_during_a_retry_is_no_refusal),
        TEST(test_a_node_that_joins_gets_only_its_first_share),
        TEST(test_a_node_that_fails_to_join_asks_at_once),
        TEST(test_an_occasional_user_costs_three_reports),
        TEST(test_a_lower_limit_reaches_an_ample_share_in_a_crowd),
        TEST(test_a_share_is_not_ample_until_it_is_reported_under_a_new_limit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
