/* Who says hello: certificate name (checked before), raft id and record must agree. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "raft/cluster/consensus_i.h"
#include "tests/unit/raft_state/kit.h"

static uint64_t now(void *ctx)
{
    (void)ctx;
    return 1;
}

static const struct engine_ops ops = {.now_ms = now};

struct fixture {
    struct kit kit;
    struct consensus *c;
    int n_fatal;
};

static void on_fatal(void *arg, const char *why)
{
    struct fixture *f = arg;

    assert_non_null(strstr(why, "n2 at 10.0.0.2:1 already belongs to a cluster"));
    f->n_fatal++;
}

static const struct consensus_hooks hooks = {.fatal = on_fatal};

/* n1 (raft id 1) is us, n2 has raft id 2. */
static int setup(void **state)
{
    struct fixture *f = mem_zalloc(sizeof *f);

    kit_init(&f->kit);
    assert_int_equal(kit_member(&f->kit, "n1", 1), 0);
    assert_int_equal(kit_member(&f->kit, "n2", 2), 0);
    f->c = mem_zalloc(sizeof *f->c);
    f->c->id = 1;
    list_init(&f->c->peers.inbounds);
    f->c->fsm = f->kit.f;
    f->c->cfg.hooks = &hooks;
    f->c->cfg.hooks_arg = f;
    f->c->engine = engine_new(1, "n1@127.0.0.1:1", &ops, f->c);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    engine_free(f->c->engine);
    mem_free(f->c);
    kit_deinit(&f->kit);
    mem_free(f);
    return 0;
}

static const char *hello(struct fixture *f, const char *name, uint64_t raft_id)
{
    struct inbound from = {.id = 0};

    return members_on_hello(f->c, &from,
                            &(struct wire_hello){.name = slice_str(name), .raft_id = raft_id});
}

static void members_are_heard(void **state)
{
    assert_true(hello(*state, "n2", 2) == NULL);
    assert_true(hello(*state, "n3", 3) == NULL); /* Joined, and we have not applied it yet. */
    assert_true(hello(*state, "n2", 4) == NULL); /* A new disk of which we have not heard yet. */
}

/* A member with a good certificate of its own could else speak and vote as another. */
static void a_raft_id_belongs_to_one_name(void **state)
{
    assert_non_null(hello(*state, "n3", 2));
    assert_non_null(hello(*state, "n2", 1));
    assert_non_null(hello(*state, "n3", 1)); /* Ours. */
}

/* Without an identity there is nobody to talk to yet: they come again. */
static void who_is_nobody_hears_nobody(void **state)
{
    struct fixture *f = *state;
    struct engine *engine = f->c->engine;

    f->c->engine = NULL;
    assert_string_equal(hello(f, "n2", 2), "");
    f->c->engine = engine;
}

/* n2 says hello as a member of the cluster whose identity is sixteen times @uuid. */
static const char *hello_of(struct fixture *f, char uuid)
{
    struct inbound from = {.id = 0};
    char text[16];

    memset(text, uuid, sizeof text);
    return members_on_hello(f->c, &from,
                            &(struct wire_hello){.name = SLICE("n2"),
                                                 .peer_addr = SLICE("10.0.0.2:1"),
                                                 .raft_id = 2,
                                                 .uuid = slice_of(text, sizeof text)});
}

static void another_cluster_is_refused(void **state)
{
    struct fixture *f = *state;

    f->c->has_uuid = true;
    memset(f->c->uuid, 'a', sizeof f->c->uuid);
    assert_null(hello_of(f, 'a'));
    assert_string_equal(hello_of(f, 'b'), "it belongs to another cluster");
    assert_int_equal(f->n_fatal, 0);
}

/* The first node lost its disk, and its file still says `bootstrap: true`: the others look for it
 * under the raft id that it has given itself again. Not one word of theirs may reach the log,
 * though this cluster has no identity yet; and it is no use to go on beside them. */
static void a_cluster_begun_twice_ends(void **state)
{
    struct fixture *f = *state;
    struct kit young;

    kit_init(&young);
    assert_int_equal(kit_member(&young, "n1", 1), 0);
    f->c->fsm = young.f;
    assert_string_equal(hello_of(f, 'b'), "it belongs to another cluster");
    assert_int_equal(f->n_fatal, 1);
    f->c->fsm = f->kit.f;
    kit_deinit(&young);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(members_are_heard, setup, teardown),
        cmocka_unit_test_setup_teardown(a_raft_id_belongs_to_one_name, setup, teardown),
        cmocka_unit_test_setup_teardown(who_is_nobody_hears_nobody, setup, teardown),
        cmocka_unit_test_setup_teardown(another_cluster_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(a_cluster_begun_twice_ends, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
