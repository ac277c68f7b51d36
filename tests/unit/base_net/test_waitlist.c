/* Waits for a condition on one loop. */
#include "base/net/waitlist.h"
#include "pair.h"

#define DISTANT_MS 60000 /* Only a lost event reaches this deadline. */

struct rig {
    struct waitlist list;
    struct waitlist_entry entry;
    uint64_t until_ms;
    bool holds, was_met;
    unsigned n_done;
};

static bool rig_holds(struct waitlist_entry *e)
{
    return CONTAINER_OF(e, struct rig, entry)->holds;
}

static void rig_on_done(struct waitlist_entry *e, bool is_met)
{
    struct rig *r = CONTAINER_OF(e, struct rig, entry);

    r->n_done++;
    r->was_met = is_met;
    mailbox_close(r->list.mailbox);
}

static void rig_wait(struct rig *r, uint64_t ms)
{
    struct loop *l = loop_new(clock_system());

    waitlist_init(&r->list, l, mailbox_new(l));
    r->until_ms = loop_now_ms(l) + ms;
    waitlist_add(&r->list, &r->entry, r->until_ms, rig_holds, rig_on_done);
    assert_int_equal(r->n_done, 0);
}

/* Returns whether the wait has ended before its deadline. */
static bool rig_finish(struct rig *r)
{
    loop_run(r->list.loop);
    loop_free(r->list.loop);
    assert_int_equal(r->n_done, 1);
    assert_int_equal(r->was_met, r->holds);
    return clock_mono_ms(clock_system()) < r->until_ms;
}

static void a_check_ends_a_wait_once_its_condition_holds(void **state)
{
    struct rig r = {0};

    (void)state;
    rig_wait(&r, DISTANT_MS);
    waitlist_check(&r.list);
    assert_int_equal(r.n_done, 0);
    r.holds = true;
    waitlist_notify(&r.list);
    waitlist_notify(&r.list);
    assert_true(rig_finish(&r));
}

static void a_condition_that_already_holds_needs_no_event(void **state)
{
    struct rig r = {.holds = true};

    (void)state;
    rig_wait(&r, DISTANT_MS);
    assert_true(rig_finish(&r));
}

static void a_wait_fails_when_it_is_late_abandoned_or_closed(void **state)
{
    struct rig late = {0}, abandoned = {0}, closed = {0};

    (void)state;
    rig_wait(&late, 10);
    assert_false(rig_finish(&late));
    rig_wait(&abandoned, DISTANT_MS);
    waitlist_abandon(&abandoned.list, &abandoned.entry);
    assert_true(rig_finish(&abandoned));
    rig_wait(&closed, DISTANT_MS);
    waitlist_deinit(&closed.list);
    assert_true(rig_finish(&closed));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_check_ends_a_wait_once_its_condition_holds),
        cmocka_unit_test(a_condition_that_already_holds_needs_no_event),
        cmocka_unit_test(a_wait_fails_when_it_is_late_abandoned_or_closed),
    };

    return cmocka_run_group_tests_name("waitlist", tests, NULL, NULL);
}
