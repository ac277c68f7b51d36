/* Commands: what is encoded is decoded; what is cut, changed or newer is refused or ignored. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/limits.h"
#include "raft/command/calendar.h"
#include "raft/command/cmd.h"

static struct arena arena;
static struct buf bytes;

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, NULL);
    buf_init(&bytes, 2 * CMD_BYTES_MAX);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    arena_deinit(&arena);
    buf_deinit(&bytes);
    return 0;
}

/* Encodes, and decodes; then tries every shorter text. */
static struct cmd there_and_back(struct cmd *c)
{
    struct errmsg err = {{0}};
    struct cmd back;

    c->origin = SLICE("n1");
    c->origin_inc = 3;
    c->reqno = 1ull << 40;
    assert_int_equal(cmd_encode(c, &bytes), 0);
    cmd_stamp(bytes.p, bytes.n, 1790000000123, true);
    for (size_t n = 0; n < bytes.n; n++) {
        assert_int_equal(cmd_decode(slice_of(bytes.p, n), &arena, &back, &err), Q_EPROTO);
    }
    assert_int_equal(cmd_decode(buf_slice(&bytes), &arena, &back, &err), 0);
    assert_int_equal(back.type, c->type);
    assert_true(back.t_ms == 1790000000123 && back.jump_ok);
    assert_true(slice_eq(back.origin, c->origin) && back.origin_inc == 3);
    assert_true(back.reqno == 1ull << 40);
    return back;
}

static void test_resources(void **state)
{
    struct cmd_resource_op ops[2] = {
        {.kind = KIND_TEAM, .name = SLICE("t"), .spec = SLICE("{}"), .expect_revision = -1},
        {.is_delete = true, .kind = KIND_KEY, .name = SLICE("k"), .expect_revision = 77}};
    struct cmd c = {.type = CMD_RESOURCES, .resources = {ops, 2}}, back;

    (void)state;
    back = there_and_back(&c);
    assert_int_equal(back.resources.n, 2);
    assert_true(slice_eq(back.resources.ops[0].spec, SLICE("{}")));
    assert_int_equal(back.resources.ops[0].expect_revision, -1);
    assert_true(back.resources.ops[1].is_delete);
    assert_int_equal(back.resources.ops[1].kind, KIND_KEY);
    assert_int_equal(back.resources.ops[1].expect_revision, 77);
}

static void test_batch(void **state)
{
    struct cmd_sync_item items[1] = {{.acct = UINT64_MAX,
                                      .wid = 9,
                                      .S = (i128)1 << 99,
                                      .R = INT64_MAX,
                                      .O = 0,
                                      .unsure = 3,
                                      .doubt = 2,
                                      .g = 128}};
    struct sync_cell cells[1] = {{.worker = 1,
                                  .hour = 2,
                                  .dims = {{[USAGE_USER] = SLICE("u")}},
                                  .sums = {.requests = 5, .cost_pusd = (i128)1 << 80}}};
    struct cmd_sync syncs[1] = {{.node = SLICE("n1"),
                                 .inc = 1,
                                 .seq = 300,
                                 .items = items,
                                 .n_items = 1,
                                 .cells = cells,
                                 .n_cells = 1}};
    struct cmd_fence fence[1] = {{SLICE("n2"), 70000}};
    struct cmd c = {.type = CMD_BATCH}, back;

    (void)state;
    c.batch.syncs = syncs;
    c.batch.n_syncs = 1;
    c.batch.fence = fence;
    c.batch.n_fence = 1;
    back = there_and_back(&c);
    assert_true(back.batch.syncs[0].items[0].acct == UINT64_MAX);
    assert_true(back.batch.syncs[0].items[0].S == (i128)1 << 99);
    assert_true(back.batch.syncs[0].items[0].R == INT64_MAX);
    assert_true(back.batch.syncs[0].items[0].g == 128);
    assert_true(back.batch.syncs[0].items[0].unsure == 3);
    assert_true(back.batch.syncs[0].items[0].doubt == 2);
    assert_true(slice_eq(back.batch.syncs[0].cells[0].dims.at[USAGE_USER], SLICE("u")));
    assert_true(back.batch.syncs[0].cells[0].sums.cost_pusd == (i128)1 << 80);
    assert_int_equal(back.batch.fence[0].inc, 70000);
}

static void test_register(void **state)
{
    struct cmd_final final = {5, 6, 7, 8, 9, 10, 11};
    struct cmd c = {.type = CMD_REGISTER}, back;

    (void)state;
    c.reg.node = SLICE("n1");
    c.reg.inc = 8;
    c.reg.journal_ok = true;
    c.reg.last_seq = 9;
    c.reg.finals = &final;
    c.reg.n_finals = 1;
    back = there_and_back(&c);
    assert_true(back.reg.journal_ok && back.reg.last_seq == 9 && back.reg.finals[0].spent == 7);
    assert_true(back.reg.finals[0].unsure == 9);
    assert_true(back.reg.finals[0].settled_unsure == 10 && back.reg.finals[0].doubt == 11);
    assert_false(back.reg.has_open);
    buf_clear(&bytes);
    c.reg.has_open = true;
    c.reg.open = 10;
    back = there_and_back(&c);
    assert_true(back.reg.has_open && back.reg.open == 10);
    buf_clear(&bytes);
}

static void test_the_others(void **state)
{
    int64_t bounds[2] = {7, 1ll << 40};
    struct cmd c = {.type = CMD_RECONCILE}, back;

    (void)state;
    c.reconcile.node = SLICE("n1");
    c.reconcile.proof = CMD_PROOF_OPERATOR;
    c.reconcile.all = true;
    back = there_and_back(&c);
    assert_true(back.reconcile.all && back.reconcile.proof == CMD_PROOF_OPERATOR);
    buf_clear(&bytes);
    c = (struct cmd){.type = CMD_MEMBER};
    c.member.name = SLICE("n1");
    c.member.raft_id = 4;
    c.member.region = SLICE("eu");
    c.member.level = 7;
    c.member.prefer_leader = true;
    back = there_and_back(&c);
    assert_true(back.member.raft_id == 4 && slice_eq(back.member.region, SLICE("eu")));
    assert_true(back.member.level == 7 && back.member.prefer_leader);
    buf_clear(&bytes);
    c = (struct cmd){.type = CMD_GATE};
    c.gate.level = 9;
    assert_true(there_and_back(&c).gate.level == 9);
    buf_clear(&bytes);
    c = (struct cmd){.type = CMD_ADJUST};
    c.adjust.what = CMD_ADJUST_RESOLVE;
    c.adjust.node = SLICE("n2");
    c.adjust.amount = 5;
    back = there_and_back(&c);
    assert_true(back.adjust.what == CMD_ADJUST_RESOLVE && slice_eq(back.adjust.node, SLICE("n2")));
    buf_clear(&bytes);
    c = (struct cmd){.type = CMD_NOTIFIED};
    c.notified.webhook = SLICE("w");
    c.notified.upto = UINT64_MAX;
    back = there_and_back(&c);
    assert_true(slice_eq(back.notified.webhook, SLICE("w")) && back.notified.upto == UINT64_MAX);
    buf_clear(&bytes);
    c = (struct cmd){.type = CMD_CLUSTER};
    memset(c.cluster.key_check, 3, sizeof c.cluster.key_check);
    back = there_and_back(&c);
    assert_memory_equal(back.cluster.key_check, c.cluster.key_check, 32);
    buf_clear(&bytes);
    c = (struct cmd){.type = CMD_TICK};
    c.tick.hash = UINT64_MAX;
    assert_true(there_and_back(&c).tick.hash == UINT64_MAX);
    buf_clear(&bytes);
    c = (struct cmd){.type = CMD_CALENDAR};
    c.calendar.id = 3;
    c.calendar.bounds = bounds;
    c.calendar.n = 2;
    back = there_and_back(&c);
    assert_true(back.calendar.id == 3 && back.calendar.n == 2 &&
                back.calendar.bounds[1] == 1ll << 40);
}

static void test_later_fields_are_ignored_later_types_are_not(void **state)
{
    static const char more[] =
        "\x99\x01\x08\xd3\0\0\0\0\0\0\0\1\xc2\xa0\0\0\x93\1\2\xc0\x92\xa1x\xcb";
    struct errmsg err = {{0}};
    struct cmd back;
    char text[sizeof more];

    (void)state;
    memcpy(text, more, sizeof more);
    assert_int_equal(cmd_decode(slice_of(text, sizeof more - 1), &arena, &back, &err), Q_EPROTO);
    text[sizeof more - 2] = (char)0xc3; /* In the place of the float. */
    assert_int_equal(cmd_decode(slice_of(text, sizeof more - 1), &arena, &back, &err), 0);
    assert_true(back.tick.hash_index == 1 && back.tick.hash == 2 && back.t_ms == 1);
    text[2] = 99;
    assert_int_equal(cmd_decode(slice_of(text, sizeof more - 1), &arena, &back, &err), Q_EVERSION);
}

static void test_who_asked(void **state)
{
    struct cmd c = {.type = CMD_TOKEN, .who = SLICE("alice")}, back;

    (void)state;
    c.token.name = SLICE("ci");
    c.token.role = TOKEN_READ;
    c.token.hash[31] = 9;
    c.token.expires_ms = 5;
    back = there_and_back(&c);
    assert_int_equal(cmd_level_of(buf_slice(&bytes)), CMD_LEVEL_AUDIT);
    assert_true(slice_eq(back.who, SLICE("alice")) && slice_eq(back.token.name, SLICE("ci")));
    assert_true(back.token.role == TOKEN_READ && back.token.hash[31] == 9);
    assert_true(back.token.expires_ms == 5 && !back.token.is_delete);
    buf_clear(&bytes);
    c = (struct cmd){.type = CMD_NOTE};
    c.note.what = SLICE("transfer");
    c.note.name = SLICE("n1");
    back = there_and_back(&c);
    assert_true(back.who.n == 0 && slice_eq(back.note.what, SLICE("transfer")));
    buf_clear(&bytes);
    c = (struct cmd){.type = CMD_NOOP}; /* As ever. */
    (void)there_and_back(&c);
    assert_int_equal(cmd_level_of(buf_slice(&bytes)), 1);
}

static void test_counts_are_not_believed(void **state)
{
    static const char text[] = "\x98\x01\x02\xd3\0\0\0\0\0\0\0\0\xc2\xa0\0\0\xdd\xff\xff\xff\xff";
    struct errmsg err = {{0}};
    struct cmd back;

    (void)state;
    assert_int_equal(cmd_decode(slice_of(text, sizeof text - 1), &arena, &back, &err), Q_EPROTO);
    assert_true(arena.used_bytes < 4096);
}

static void test_too_large_is_refused(void **state)
{
    static char big[CMD_BYTES_MAX / 4];
    struct cmd_resource_op ops[4];
    struct cmd c = {.type = CMD_RESOURCES, .resources = {ops, 4}};

    (void)state;
    memset(big, 'x', sizeof big);
    for (int i = 0; i < 4; i++) {
        ops[i] = (struct cmd_resource_op){.name = SLICE("n"), .spec = slice_of(big, sizeof big)};
    }
    assert_int_equal(cmd_encode(&c, &bytes), Q_ETOOBIG);
    assert_int_equal(bytes.n, 0);
    c.resources.n = 3;
    assert_int_equal(cmd_encode(&c, &bytes), 0);
}

/* Of everything that grows with use: what can be sent is taken, at the bound and beyond it. A node
 * whose REGISTER was taken by the log and by no state machine was refused for ever. */
static void test_what_is_encoded_is_decoded(void **state)
{
    enum { MOST = SYNC_CELLS_MAX + 1 };
    static struct sync_cell cells[MOST];
    static struct cmd_sync_item items[MOST];
    static struct cmd_final finals[MOST];
    static struct permit_op permits[MOST];
    static struct breaker_op breakers[MOST];
    static int64_t bounds[MOST];
    static const size_t sizes[] = {0,        1,   CALENDAR_BOUNDS_MAX, CALENDAR_BOUNDS_MAX + 1,
                                   MOST - 1, MOST};
    static const enum cmd_type grow[] = {CMD_BATCH,   CMD_REGISTER, CMD_RELEASE, CMD_RECONCILE,
                                         CMD_PERMITS, CMD_BREAKERS, CMD_CALENDAR};
    struct cmd_sync sync = {.node = SLICE("n1"), .items = items, .cells = cells};
    unsigned n_taken = 0, n_refused = 0;
    struct errmsg err = {{0}};
    struct cmd back;

    (void)state;
    for (size_t i = 0; i < MOST; i++) {
        permits[i] =
            (struct permit_op){.what = PERMIT_SHARE, .pool = SLICE("p"), .node = SLICE("n1")};
        breakers[i] =
            (struct breaker_op){.what = BREAKER_TRIP, .key = SLICE("p"), .node = SLICE("n1")};
    }
    for (size_t i = 0; i < ARRAY_LEN(grow) * ARRAY_LEN(sizes); i++) {
        struct cmd c = {.type = grow[i / ARRAY_LEN(sizes)]};
        size_t n = sizes[i % ARRAY_LEN(sizes)];
        if (c.type == CMD_BATCH) {
            sync.n_items = sync.n_cells = n;
            c.batch.syncs = &sync;
            c.batch.n_syncs = 1;
        } else if (c.type == CMD_RECONCILE) {
            c.reconcile.proof = CMD_PROOF_JOURNAL;
            c.reconcile.finals = finals;
            c.reconcile.n_finals = n;
        } else if (c.type == CMD_PERMITS) {
            c.permits.ops = permits;
            c.permits.n = n;
        } else if (c.type == CMD_BREAKERS) {
            c.breakers.ops = breakers;
            c.breakers.n = n;
        } else if (c.type == CMD_CALENDAR) {
            c.calendar.bounds = bounds;
            c.calendar.n = n;
        } else {
            c.reg.node = SLICE("n1");
            c.reg.finals = finals;
            c.reg.cells = cells;
            c.reg.n_finals = c.reg.n_cells = n;
        }
        buf_clear(&bytes);
        if (cmd_encode(&c, &bytes) == 0) {
            assert_int_equal(cmd_decode(buf_slice(&bytes), &arena, &back, &err), 0);
            n_taken++;
        } else {
            assert_true(n > CALENDAR_BOUNDS_MAX);
            n_refused++;
        }
    }
    assert_int_equal(n_taken + n_refused, ARRAY_LEN(grow) * ARRAY_LEN(sizes));
    assert_int_equal(n_refused, 3 + 5); /* Calendars; what has one more than the others take. */
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_resources),
        T(test_batch),
        T(test_register),
        T(test_the_others),
        T(test_later_fields_are_ignored_later_types_are_not),
        T(test_who_asked),
        T(test_counts_are_not_believed),
        T(test_too_large_is_refused),
        T(test_what_is_encoded_is_decoded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
