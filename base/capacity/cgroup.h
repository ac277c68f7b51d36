/* The limits that Linux's control groups, version 1 or 2, put on this process. */
#ifndef BASE_CAPACITY_CGROUP_H_
#define BASE_CAPACITY_CGROUP_H_

#include <stdint.h>

struct cgroup_limits {
    uint64_t memory_bytes;
    uint64_t cpus; /* The quota, rounded up. */
};

/* Lowers @limits to those of the process's groups and their ancestors. @membership is normally
 * /proc/self/cgroup, and @root is /sys/fs/cgroup. What cannot be read sets no limit. */
void cgroup_lower_limits(const char *membership, const char *root, struct cgroup_limits *limits);

#endif /* BASE_CAPACITY_CGROUP_H_ */
