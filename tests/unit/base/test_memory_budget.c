/* The memory budget, and the limits of control groups that it follows. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/capacity/cgroup.h"
#include "base/capacity/memory_budget.h"
#include "base/capacity/working_copies.h"

#define MIB (1ull << 20)

static void write_file(char *path, const char *text)
{
    FILE *f;

    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = 0;
        (void)mkdir(path, 0700);
        *slash = '/';
    }
    f = fopen(path, "we");
    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
}

/* Also removes the directories that become empty, down to the first @root_n bytes. */
static void remove_file(char *path, size_t root_n)
{
    while (strlen(path) >= root_n && remove(path) == 0) {
        *strrchr(path, '/') = 0;
    }
}

/* @files has names and contents in turn, and ends with NULL. The machine has 8 GiB and 16 cores. */
static void expect_limits(uint64_t mib, uint64_t cpus, const char *const *files)
{
    const char *tmp = getenv("TMPDIR");
    struct cgroup_limits limits = {8192 * MIB, 16};
    char root[512], path[1024];

    (void)snprintf(root, sizeof root, "%s/cgroup-XXXXXX", tmp != NULL ? tmp : "/tmp");
    assert_non_null(mkdtemp(root));
    for (const char *const *f = files; *f != NULL; f += 2) {
        (void)snprintf(path, sizeof path, "%s/%s", root, f[0]);
        write_file(path, f[1]);
    }
    (void)snprintf(path, sizeof path, "%s/self", root);
    cgroup_lower_limits(path, root, &limits);
    for (const char *const *f = files; *f != NULL; f += 2) {
        (void)snprintf(path, sizeof path, "%s/%s", root, f[0]);
        remove_file(path, strlen(root));
    }
    assert_int_equal(limits.memory_bytes, mib * MIB);
    assert_int_equal(limits.cpus, cpus);
}
#define EXPECT_LIMITS(mib, cpus, ...) \
    expect_limits(mib, cpus, (const char *const[]){__VA_ARGS__, NULL})

static void test_limits_of_version_2(void **state)
{
    (void)state;
    EXPECT_LIMITS(256, 2, "self", "0::/\n", "memory.max", "268435456\n", "cpu.max",
                  "150000 100000\n");
    EXPECT_LIMITS(8192, 16, "self", "0::/\n", "memory.max", "max\n", "cpu.max", "max 100000\n");
    EXPECT_LIMITS(512, 1, "self", "0::/a.slice/q.service\n", "a.slice/memory.high", "536870912\n",
                  "a.slice/q.service/memory.max", "1073741824\n", "a.slice/q.service/cpu.max",
                  "10000 100000\n", "b.slice/memory.max", "1048576\n");
}

static void test_limits_of_version_1(void **state)
{
    (void)state;
    EXPECT_LIMITS(256, 3, "self", "4:memory:/docker/1\n3:cpuset:/\n2:cpu,cpuacct:/docker/1\n",
                  "memory/memory.limit_in_bytes", "268435456\n", "cpu/cpu.cfs_quota_us", "300000\n",
                  "cpu/cpu.cfs_period_us", "100000\n");
    EXPECT_LIMITS(8192, 16, "self", "4:memory:/\n2:cpu:/\n", "memory/memory.limit_in_bytes",
                  "9223372036854771712\n", "cpu/cpu.cfs_quota_us", "-1\n", "cpu/cpu.cfs_period_us",
                  "100000\n");
    EXPECT_LIMITS(8192, 16, "self", "\n:\nnonsense", "memory.max", "");
}

static void test_given_settings_win_and_the_others_share_the_rest(void **state)
{
    uint64_t bodies = MEMORY_UNSET, cache = MEMORY_UNSET;
    const struct memory_setting settings[] = {{&bodies, 1024 * MIB}, {&cache, 256 * MIB}};

    (void)state;
    (void)memory_plan(10 * MEMORY_FULL_BYTES, settings, 2);
    assert_true(bodies == 1024 * MIB && cache == 256 * MIB && memory_scaled(7) == 7);
    bodies = cache = MEMORY_UNSET;
    (void)memory_plan(MEMORY_FULL_BYTES / 8, settings, 2);
    assert_true(bodies == 128 * MIB && cache == 32 * MIB && memory_scaled(1) == 1);
    bodies = MEMORY_UNSET;
    cache = 184 * MIB;
    assert_true(memory_plan(MEMORY_FULL_BYTES / 8, settings, 2) < MEMORY_FULL_BYTES / 8);
    assert_true(bodies == 64 * MIB && cache == 184 * MIB);
    bodies = cache = INT64_MAX;
    assert_true(memory_plan(MEMORY_FULL_BYTES, settings, 2) > MEMORY_FULL_BYTES);
}

static void test_room_follows_resident_memory(void **state)
{
    void *block = mmap(NULL, 64 * MIB, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    (void)state;
    assert_true(block != MAP_FAILED);
    (void)memory_plan(MEMORY_FULL_BYTES, NULL, 0);
    (void)memory_plan(memory_resident_bytes() + 96 * MIB, NULL, 0);
    assert_true(memory_has_room(64 * MIB));
    memset(block, 1, 64 * MIB);
    assert_false(memory_has_room(64 * MIB));
    assert_int_equal(munmap(block, 64 * MIB), 0);
}

static void test_announced_copies_add_up_until_they_end(void **state)
{
    uint64_t first = 0, second = 0;

    (void)state;
    working_copies_announce(&first, 30 * MIB);
    working_copies_announce(&second, 20 * MIB);
    working_copies_announce(&first, 10 * MIB);
    assert_int_equal(working_copies_bytes(MIB), (30 + WORKING_COPIES) * MIB);
    working_copies_announce(&first, 0);
    working_copies_announce(&second, 0);
    assert_int_equal(working_copies_bytes(0), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_limits_of_version_2), cmocka_unit_test(test_limits_of_version_1),
        cmocka_unit_test(test_given_settings_win_and_the_others_share_the_rest),
        cmocka_unit_test(test_room_follows_resident_memory),
        cmocka_unit_test(test_announced_copies_add_up_until_they_end)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
