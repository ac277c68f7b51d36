/* What lets other threads plan and apply a large change: read sets, and applying to a copy. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/arena.h"
#include "raft/command/cmd_peek.h"
#include "raft/state/fsm_ahead.h"
#include "raft/state/fsm_annotation.h"
#include "raft/state/fsm_authored.h"
#include "raft/state/fsm_reads.h"
#include "tests/unit/raft_state/kit.h"

#define USERS           300
#define OWNED_BY(owner) "{\"annotations\":{\"litellm/user_id\":\"" owner "\"}}"

static struct kit kit;
static struct fsm *planned;

static int setup(void **state)
{
    (void)state;
    kit_start(&kit);
    kit_raise_level(&kit);
    assert_int_equal(kit_put(&kit, KIND_TEAM, "other", "{}"), 0);
    assert_int_equal(kit_put(&kit, KIND_USER, "ann", "{}"), 0);
    assert_int_equal(kit_put(&kit, KIND_DATASET, "set", "{\"team\":\"t\",\"title\":\"x\"}"), 0);
    planned = fsm_clone(kit.f);
    fsm_reads_begin(planned);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    fsm_free(planned);
    kit_finish(&kit);
    return 0;
}

static bool holds_after(enum kind kind, const char *name, const char *spec)
{
    assert_int_equal(spec != NULL ? kit_put(&kit, kind, name, spec) : kit_delete(&kit, kind, name),
                     0);
    return fsm_reads_hold(planned, kit.f, true);
}

static void test_only_a_resource_that_was_read_outdates_a_plan(void **state)
{
    (void)state;
    assert_true(fsm_get(planned, KIND_USER, SLICE("ann"), NULL));
    assert_true(holds_after(KIND_USER, "anne", "{}"));
    assert_true(holds_after(KIND_TEAM, "ann", "{}"));
    assert_false(holds_after(KIND_USER, "ann", NULL));
    assert_false(fsm_reads_hold(planned, kit.f, false));
}

static void test_an_absent_resource_was_read_too(void **state)
{
    (void)state;
    assert_false(fsm_get(planned, KIND_USER, SLICE("bob"), NULL));
    assert_false(holds_after(KIND_USER, "bob", "{}"));
}

static void test_a_walk_reads_its_whole_kind(void **state)
{
    (void)state;
    assert_true(fsm_next(planned, KIND_USER, &(struct resource){0}));
    assert_true(holds_after(KIND_TEAM, "new", "{}"));
    assert_false(holds_after(KIND_USER, "zoe", "{}"));
    assert_true(fsm_reads_hold(planned, kit.f, false));
    assert_false(holds_after(KIND_USER, "ann", "{\"team\":\"t\"}"));
    assert_false(fsm_reads_hold(planned, kit.f, false));
}

static void test_only_new_referrers_can_be_tolerated(void **state)
{
    struct slice at = SLICE("");

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_USER, "bob", "{\"team\":\"other\"}"), 0);
    fsm_free(planned);
    planned = fsm_clone(kit.f);
    fsm_reads_begin(planned);
    assert_true(fsm_referrer_next(planned, KIND_TEAM, SLICE("other"), KIND_USER, &at));
    assert_false(holds_after(KIND_USER, "eve", "{\"team\":\"other\"}"));
    assert_true(fsm_reads_hold(planned, kit.f, false));
    assert_false(holds_after(KIND_USER, "bob", NULL));
    assert_false(fsm_reads_hold(planned, kit.f, false));
}

static void test_a_new_referrer_outdates_a_plan(void **state)
{
    struct slice at = SLICE("");

    (void)state;
    assert_false(fsm_referrer_next(planned, KIND_TEAM, SLICE("t"), KIND_USER, &at));
    assert_true(holds_after(KIND_USER, "bob", "{\"team\":\"other\"}"));
    assert_true(holds_after(KIND_KEY, "k", "{" KIT_MAC ",\"team\":\"t\"}"));
    assert_false(holds_after(KIND_USER, "eve", "{\"team\":\"t\"}"));
}

static void test_a_new_annotation_outdates_a_plan(void **state)
{
    struct fsm_annotation at = {KIND_USER, SLICE("litellm/user_id"), SLICE("42"), SLICE("")};

    (void)state;
    assert_false(fsm_annotation_next(planned, &at, true));
    assert_true(holds_after(KIND_USER, "bob", OWNED_BY("421")));
    assert_false(holds_after(KIND_USER, "eve", OWNED_BY("42")));
}

static void on_authored(void *arg, const struct authored_change *c)
{
    assert_ptr_equal(c->fsm, kit.f);
    assert_int_equal(c->what, AUTHORED_DROP);
    assert_true(slice_eq(c->name, SLICE("set")));
    *(uint64_t *)arg = c->seq;
}

/* Does what kit_apply() does, by way of a copy. The teardown compares that with a replay. */
static int apply_ahead(struct cmd *c)
{
    const uint64_t hash = fsm_hash(kit.f);
    struct fsm_ahead *a;
    struct buf b;

    buf_init(&b, CMD_BYTES_MAX);
    assert_int_equal(cmd_encode(c, &b), 0);
    cmd_stamp(b.p, b.n, kit.t_ms, false);
    a = fsm_ahead_new(kit.f, ++kit.index, buf_slice(&b));
    assert_non_null(a);
    buf_add_u32le(&kit.log, (uint32_t)b.n);
    buf_add_slice(&kit.log, buf_slice(&b));
    buf_deinit(&b);
    fsm_ahead_run(a);
    assert_int_equal(fsm_hash(kit.f), hash);
    fsm_ahead_finish(a, kit.f, &kit.res);
    fsm_ahead_free(a);
    return kit.res.status;
}

static void test_applying_to_a_copy_equals_applying(void **state)
{
    struct cmd rows = {.type = CMD_AUTHORED,
                       .authored = {AUTHORED_PUT, SLICE("set"), SLICE("r"), 0}};
    struct cmd_resource_op ops[USERS + 1];
    struct cmd c = {.type = CMD_RESOURCES, .resources = {ops, USERS + 1}};
    uint64_t dropped = 0;
    struct arena arena;

    (void)state;
    assert_int_equal(kit_apply(&kit, &rows), 0);
    fsm_authored_watch(kit.f, (struct authored_watcher){on_authored, &dropped});
    arena_init(&arena, NULL);
    for (size_t i = 0; i < USERS; i++) {
        ops[i] = (struct cmd_resource_op){
            .kind = KIND_USER, .name = arena_u64_slice(&arena, i), .spec = SLICE("{}")};
    }
    ops[USERS] = (struct cmd_resource_op){
        .kind = KIND_DATASET, .name = SLICE("set"), .spec = SLICE(""), .is_delete = true};
    assert_int_equal(apply_ahead(&c), Q_ECONFLICT);
    assert_false(fsm_get(kit.f, KIND_USER, SLICE("0"), NULL));

    ops[USERS].expect_revision = -1;
    assert_int_equal(apply_ahead(&c), 0);
    assert_true(fsm_get(kit.f, KIND_USER, SLICE("0"), NULL));
    assert_int_equal(dropped, fsm_authored_seq(kit.f));
    arena_deinit(&arena);
}

static void test_datasets_are_found_by_team_and_title(void **state)
{
    static const char *const asked[][3] = {{"t", "x", NULL},      {"t", "", NULL},
                                           {"", "x", "second"},   {"other", "", "second"},
                                           {"other", "y", "set"}, {"", "y", "set"}};

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_DATASET, "second", "{\"team\":\"other\",\"title\":\"x\"}"),
                     0);
    assert_int_equal(kit_put(&kit, KIND_DATASET, "set", "{\"team\":\"other\",\"title\":\"y\"}"), 0);
    for (size_t i = 0; i < ARRAY_LEN(asked); i++) {
        struct slice name = SLICE("");
        const bool is_found = fsm_annotation_next_dataset(kit.f, slice_str(asked[i][0]),
                                                          slice_str(asked[i][1]), &name);

        assert_true(asked[i][2] != NULL ? is_found && slice_eq(name, slice_str(asked[i][2]))
                                        : !is_found);
    }
}

#define T(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {T(test_only_a_resource_that_was_read_outdates_a_plan),
                                       T(test_an_absent_resource_was_read_too),
                                       T(test_a_walk_reads_its_whole_kind),
                                       T(test_only_new_referrers_can_be_tolerated),
                                       T(test_a_new_referrer_outdates_a_plan),
                                       T(test_a_new_annotation_outdates_a_plan),
                                       T(test_applying_to_a_copy_equals_applying),
                                       T(test_datasets_are_found_by_team_and_title)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
