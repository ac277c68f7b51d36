#include "base/capacity/cgroup.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "base/text/split.h"

/* Returns the number in column @column of a file, or 0 for "max", -1 and anything else. */
static uint64_t cgroup_number(const char *dir, const char *name, unsigned column)
{
    char path[2 * PATH_MAX], line[64];
    uint64_t number = 0;
    FILE *f;

    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    f = fopen(path, "re");
    if (f == NULL) {
        return 0;
    }
    if (fgets(line, sizeof line, f) != NULL) {
        struct slice rest = slice_of(line, strcspn(line, "\n"));

        while (column-- > 0) {
            (void)split_next(&rest, ' ');
        }
        number = scan_u64(split_next(&rest, ' '), INT64_MAX, &number) == 0 ? number : 0;
    }
    (void)fclose(f);
    return number;
}

static void cgroup_lower(uint64_t *limit, uint64_t to)
{
    *limit = to > 0 && to < *limit ? to : *limit;
}

static uint64_t cgroup_cpus(uint64_t quota_us, uint64_t period_us)
{
    return period_us > 0 ? (quota_us + period_us - 1) / period_us : 0;
}

static void cgroup_read(const char *dir, struct cgroup_limits *limits)
{
    cgroup_lower(&limits->memory_bytes, cgroup_number(dir, "memory.max", 0));
    cgroup_lower(&limits->memory_bytes, cgroup_number(dir, "memory.high", 0));
    cgroup_lower(&limits->memory_bytes, cgroup_number(dir, "memory.limit_in_bytes", 0));
    cgroup_lower(&limits->cpus,
                 cgroup_cpus(cgroup_number(dir, "cpu.max", 0), cgroup_number(dir, "cpu.max", 1)));
    cgroup_lower(&limits->cpus, cgroup_cpus(cgroup_number(dir, "cpu.cfs_quota_us", 0),
                                            cgroup_number(dir, "cpu.cfs_period_us", 0)));
}

/* A container may have its own group mounted as the root, where the walk also ends. */
static void cgroup_walk(const char *root, const char *controller, struct slice group,
                        struct cgroup_limits *limits)
{
    char dir[PATH_MAX];

    for (size_t n = group.n + 1; n-- > 0;) {
        if ((n == group.n || group.p[n] == '/') &&
            snprintf(dir, sizeof dir, "%s/%s%.*s", root, controller, (int)n, group.p) < PATH_MAX) {
            cgroup_read(dir, limits);
        }
    }
}

void cgroup_lower_limits(const char *membership, const char *root, struct cgroup_limits *limits)
{
    FILE *f = fopen(membership, "re");
    char line[PATH_MAX];

    if (f == NULL) {
        return;
    }
    while (fgets(line, sizeof line, f) != NULL) {
        struct slice group = slice_of(line, strcspn(line, "\n")), controllers, name;

        (void)split_next(&group, ':');
        controllers = split_next(&group, ':');
        if (controllers.n == 0) {
            cgroup_walk(root, "", group, limits);
        }
        while (split_next_trimmed(&controllers, ',', &name)) {
            if (slice_eq(name, SLICE("memory"))) {
                cgroup_walk(root, "memory", group, limits);
            } else if (slice_eq(name, SLICE("cpu"))) {
                cgroup_walk(root, "cpu", group, limits);
            }
        }
    }
    (void)fclose(f);
}
