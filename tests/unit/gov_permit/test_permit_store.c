/* Tests that rate limit usage survives a stop, a kill and a reboot, and that a corrupt file is
 * handled safely. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/plant.h"
#include "base/rng.h"
#include "node/gov/permit/permit_estimate.h"
#include "node/gov/permit/permit_store.h"
#include "tests/unit/gov_permit/permit_oracle.h"
#include "tests/unit/scratch.h"

#define LIMIT     50
#define WINDOW_US 60000000ull

static uint64_t mono_us, wall_us;

static uint64_t store_mono_us(struct clock *c)
{
    (void)c;
    return mono_us;
}
static int64_t store_wall_ms(struct clock *c)
{
    (void)c;
    return (int64_t)(wall_us / 1000);
}
static const struct clock_ops store_clock_ops = {store_mono_us, store_wall_ms};
static struct clock store_clock = {.ops = &store_clock_ops};

static void pass(uint64_t us)
{
    mono_us += us;
    wall_us += us;
}

static char dir[SCRATCH_DIR_BYTES], path[SCRATCH_PATH_BYTES];

static int begin(void **state)
{
    (void)state;
    (void)snprintf(path, sizeof path, "%s/PERMITS", dir);
    (void)unlink(path);
    mono_us = 5 * WINDOW_US;
    wall_us = 1800000000000000;
    return 0;
}

static struct permit *permit_of(struct permit_store *s, const char *name)
{
    char bytes[PERMIT_KEY_BYTES];
    struct permit *p =
        permit_new_bare(permit_key(bytes, KIND_LIMIT, METER_REQUESTS_MINUTE, slice_str(name)),
                        METER_REQUESTS_MINUTE, LIMIT, SPEC_LOSS_STATIC);

    permit_store_attach(s, p);
    return p;
}

static void use(struct permit *p, int64_t n)
{
    assert_true(permit_take(p, n, mono_us, true));
    (void)permit_send(p, n, mono_us);
}

static void file_read(char *out, size_t n)
{
    FILE *f = fopen(path, "rb");

    assert_non_null(f);
    assert_int_equal(fread(out, 1, n, f), n);
    (void)fclose(f);
}
static void file_write(const char *bytes, size_t n)
{
    FILE *f = fopen(path, "wb");

    assert_non_null(f);
    assert_int_equal(fwrite(bytes, 1, n, f), n);
    (void)fclose(f);
}

static void test_debt_survives_a_restart(void **state)
{
    struct permit_store *s = permit_store_new(dir, &store_clock);
    struct permit *p = permit_of(s, "l");

    (void)state;
    permit_learn(p, 1, 1, LIMIT, 0);
    permit_owe(p, 3 * LIMIT, mono_us);
    permit_unref(p);
    permit_store_free(s);
    pass(2 * WINDOW_US);
    s = permit_store_new(dir, &store_clock);
    p = permit_of(s, "l");
    (void)permit_cool(p, mono_us);
    assert_int_equal(atomic_load(&p->free), -2 * LIMIT);
    permit_unref(p);
    permit_store_free(s);
}

/* Across repeated kills and reboots, no window exceeds the limit and throughput stays high. */
static void test_limit_holds_across_kills_and_reboots(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct oracle o = {.window_us = WINDOW_US};
        uint64_t true_us = 0;
        struct rng r;
        (void)begin(NULL);
        rng_init_seed(&r, seed);
        while (true_us < 20 * WINDOW_US) {
            struct permit_store *s = permit_store_new(dir, &store_clock);
            struct permit *p = permit_of(s, "l");
            permit_learn(p, 1, 1, LIMIT, 0);
            for (uint64_t turns = 1 + rng_below(&r, 200); turns > 0; turns--) {
                uint64_t us = rng_below(&r, WINDOW_US / 50);
                pass(us);
                true_us += us;
                if (permit_take(p, 1, mono_us, true)) {
                    (void)permit_send(p, 1, mono_us);
                    oracle_use(&o, true_us, 1);
                }
            }
            permit_unref(p);
            permit_store_free(s);
            if (rng_below(&r, 4) == 0) { /* A reboot resets the monotonic clock to any value. */
                uint64_t us = rng_below(&r, WINDOW_US / 4);
                wall_us += us;
                true_us += us;
                mono_us = rng_below(&r, 20 * WINDOW_US);
            }
        }
        assert_true(o.most <= LIMIT);
        assert_true(o.total >= 10 * LIMIT);
        free(o.uses);
    }
}

static void test_usage_before_a_kill_expires_on_time(void **state)
{
    const pid_t child = fork();
    struct permit *p, *other;
    struct permit_store *s;
    int status;

    (void)state;
    if (child == 0) {
        s = permit_store_new(dir, &store_clock);
        p = permit_of(s, "l");
        (void)permit_of(s, "other");
        permit_store_begin(s, 1);
        permit_learn(p, 1, 1, LIMIT, 0);
        use(p, 20);
        pass(WINDOW_US / 2);
        use(p, 5);
        (void)raise(SIGKILL);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    pass(WINDOW_US / 2);

    s = permit_store_new(dir, &store_clock);
    p = permit_of(s, "l");
    other = permit_of(s, "other");
    assert_int_equal(atomic_load(&p->free), -25);
    assert_int_equal(atomic_load(&other->free), 0);
    pass(WINDOW_US / 2 + WINDOW_US / 30);
    assert_true(permit_cool(p, mono_us));
    assert_int_equal(atomic_load(&p->free), -5);
    pass(WINDOW_US / 2);
    assert_true(permit_cool(p, mono_us));
    assert_int_equal(atomic_load(&p->free), 0);
    permit_unref(p);
    permit_unref(other);
    permit_store_free(s);
}

static void test_usage_survives_a_kill_without_shared_memory(void **state)
{
    plant_set("no_shm");
    test_usage_before_a_kill_expires_on_time(state);
    plant_set(NULL);
}

/* The store reports the first incarnation since which it has recorded usage without a gap. */
static void test_reports_covered_incarnations(void **state)
{
    struct permit_store *s = permit_store_new(dir, &store_clock);

    (void)state;
    permit_store_begin(s, 7);
    permit_store_begin(s, 8);
    permit_store_free(s);
    s = permit_store_new(dir, &store_clock);
    permit_store_begin(s, 9);
    assert_int_equal(permit_store_since(s), 7);
    permit_store_begin(s, 11); /* Incarnation 10 did not use this file. */
    assert_int_equal(permit_store_since(s), 11);
    permit_store_begin(s, 12);
    assert_int_equal(permit_store_since(s), 11);
    permit_store_distrust(s);
    assert_int_equal(permit_store_since(s), 12);
    permit_store_free(s);
}

static void test_file_grows_and_reuses_slots(void **state)
{
    struct permit *all[200];
    char name[32];

    (void)state;
    for (int life = 0; life < 3; life++) {
        struct permit_store *s = permit_store_new(dir, &store_clock);
        for (int i = 0; i < 200; i++) {
            (void)snprintf(name, sizeof name, "l%d-%d", life, i);
            all[i] = permit_of(s, name);
            permit_learn(all[i], 1, 1, LIMIT, 0);
            use(all[i], 1);
        }
        for (int i = 0; i < 200; i++) {
            permit_unref(all[i]);
        }
        permit_store_free(s);
        pass(2 * WINDOW_US);
    }
    FILE *f = fopen(path, "rb");
    assert_non_null(f);
    assert_int_equal(fseek(f, 0, SEEK_END), 0);
    assert_int_equal(ftell(f), 4096 + 4 * 64 * 1024);
    (void)fclose(f);
}

/* The slots of forgotten limits are reused, so the file does not grow. */
static void test_forgotten_limits_free_their_slots(void **state)
{
    struct permit_store *s = permit_store_new(dir, &store_clock);
    char bytes[PERMIT_KEY_BYTES], name[16];
    struct stat st;

    (void)state;
    for (int i = 0; i < 1000; i++) { /* Values of an `each` limit that occur once. */
        (void)snprintf(name, sizeof name, "l/%d", i);
        permit_unref(permit_of(s, name));
        permit_store_forget(s,
                            permit_key(bytes, KIND_LIMIT, METER_REQUESTS_MINUTE, slice_str(name)));
    }
    permit_store_free(s);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_size, 4096 + 64 * 1024);
}

static void test_corrupt_file_opens_and_expires(void **state)
{
    static char bytes[4096 + 64 * 1024];
    struct rng r;

    (void)state;
    rng_init_seed(&r, 5);
    for (int round = 0; round < 300; round++) {
        struct permit_store *s;
        struct permit *p;
        size_t n = sizeof bytes;
        (void)begin(NULL);
        s = permit_store_new(dir, &store_clock);
        p = permit_of(s, "l");
        permit_learn(p, 1, 1, LIMIT, 0);
        use(p, 3);
        permit_unref(p);
        permit_store_free(s);
        file_read(bytes, sizeof bytes);
        for (uint64_t i = rng_below(&r, 40); i > 0; i--) {
            size_t at = rng_below(&r, 3) == 0 ? rng_below(&r, 1024) : 4096 + rng_below(&r, 1024);
            bytes[at] = (char)rng_u64(&r);
        }
        n = rng_below(&r, 5) == 0 ? rng_below(&r, n) : n;
        file_write(bytes, n);
        s = permit_store_new(dir, &store_clock);
        p = permit_of(s, "l");
        assert_true(atomic_load(&p->free) <= 0);
        pass(3 * WINDOW_US);
        (void)permit_cool(p, mono_us);
        assert_int_equal(atomic_load(&p->free), 0);
        permit_unref(p);
        permit_store_free(s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_debt_survives_a_restart, begin),
        cmocka_unit_test_setup(test_limit_holds_across_kills_and_reboots, begin),
        cmocka_unit_test_setup(test_usage_before_a_kill_expires_on_time, begin),
        cmocka_unit_test_setup(test_usage_survives_a_kill_without_shared_memory, begin),
        cmocka_unit_test_setup(test_reports_covered_incarnations, begin),
        cmocka_unit_test_setup(test_file_grows_and_reuses_slots, begin),
        cmocka_unit_test_setup(test_forgotten_limits_free_their_slots, begin),
        cmocka_unit_test_setup(test_corrupt_file_opens_and_expires, begin),
    };
    int rv;

    if (!scratch_create(dir)) {
        return 1;
    }
    rv = cmocka_run_group_tests(tests, NULL, NULL);
    (void)unlink(path);
    (void)rmdir(dir);
    return rv;
}
