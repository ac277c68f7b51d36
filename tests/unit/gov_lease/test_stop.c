/* Clean stops of a node with the watermark journal, when no quorum takes its credit back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/usage/usage_scan.h"
#include "tests/unit/gov_lease/disk.h"
#include "tests/unit/gov_lease/lone.h"

#define STOP_COST (LONE_USD / 4)

static struct lone n;

static bool it_registers_again(struct lone *l)
{
    return l->n_registers >= 2;
}

/* Leaves a mark far above what was spent, and spending that the ledger has not heard of. */
static void spend_unheard(void)
{
    struct reservation *r = lone_admit(&n, 0, LONE_USD / 2);

    n.deaf = true;
    lone_settle(&n, 0, r, STOP_COST);
}

static void stop_without_quorum(void)
{
    n.no_quorum = true;
    lone_stop(&n, true);
    n.no_quorum = n.deaf = false;
}

static void assert_books(i128 posted)
{
    struct account_view v = kit_view(&n.kit, "b");
    struct usage_scan *scan = usage_scan_new(n.kit.f, 0, UINT32_MAX);
    i128 used = 0;

    assert_true(v.posted == posted && v.presumed == 0 && v.unsure == 0);
    for (struct usage_row r; usage_scan_next(scan, &r); used += r.sums.cost_pusd) {
        assert_false(slice_eq(r.node, SLICE("recovered")));
    }
    usage_scan_free(scan);
    assert_true(used == posted);
}

static void test_a_clean_stop_without_a_quorum_costs_nothing(void **state)
{
    (void)state;
    lone_init(&n);
    n.watermark = true;
    for (int life = 1; life <= 3; life++) {
        lone_start(&n);
        assert_books((life - 1) * STOP_COST);
        spend_unheard();
        if (life == 2) {
            lone_fence(&n);
        }
        stop_without_quorum();
    }
    lone_start(&n);
    assert_books(3 * STOP_COST);
    lone_stop(&n, true);
    lone_deinit(&n);
}

static void test_a_crash_after_a_clean_stop_is_charged_its_marks(void **state)
{
    (void)state;
    lone_init(&n);
    n.watermark = true;
    lone_start(&n);
    spend_unheard();
    stop_without_quorum();
    lone_start(&n);
    spend_unheard();
    lone_stop(&n, false);
    n.deaf = false;
    n.no_quorum = true; /* A start that never registers, and stops cleanly, knows no better. */
    n.n_registers = 0;
    lone_begin(&n);
    lone_run(&n, it_registers_again);
    stop_without_quorum();
    lone_start(&n);
    assert_true(kit_view(&n.kit, "b").posted >= STOP_COST + LONE_USD / 2);
    lone_stop(&n, true);
    lone_deinit(&n);
}

static void test_a_copy_of_a_cleanly_stopped_disk_frees_no_later_credit(void **state)
{
    struct account_view v;
    size_t copy;

    (void)state;
    lone_init(&n);
    n.watermark = true;
    lone_start(&n);
    spend_unheard();
    stop_without_quorum();
    copy = disk_n();
    lone_start(&n);
    spend_unheard();
    lone_stop(&n, false);
    n.deaf = false;
    disk_truncate(copy);
    lone_start(&n);
    v = kit_view(&n.kit, "b");
    assert_true(v.posted == STOP_COST && v.presumed >= LONE_USD / 2);
    lone_stop(&n, true);
    lone_deinit(&n);
}

static void test_a_new_disk_that_restarts_before_it_registers_frees_no_credit(void **state)
{
    (void)state;
    lone_init(&n);
    n.watermark = true;
    lone_start(&n);
    spend_unheard();
    lone_stop(&n, false);
    n.deaf = false;
    disk_truncate(0);
    n.no_quorum = true;
    n.n_registers = 0;
    lone_begin(&n);
    lone_run(&n, it_registers_again);
    stop_without_quorum();
    lone_start(&n);
    assert_true(kit_view(&n.kit, "b").presumed >= LONE_USD / 2);
    lone_stop(&n, true);
    lone_deinit(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_clean_stop_without_a_quorum_costs_nothing),
        cmocka_unit_test(test_a_crash_after_a_clean_stop_is_charged_its_marks),
        cmocka_unit_test(test_a_copy_of_a_cleanly_stopped_disk_frees_no_later_credit),
        cmocka_unit_test(test_a_new_disk_that_restarts_before_it_registers_frees_no_credit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
