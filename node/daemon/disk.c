#include "node/daemon/disk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/threads/heartbeat.h"
#include "base/threads/thread.h"
#include "node/daemon/node.h"
#include "node/daemon/sizing.h"
#include "storage/files.h"
#include "storage/mark.h"

#define DISK_LOOK_MS        500
#define DISK_LOW_DEFAULT    (64ull << 20)
#define DISK_HEADROOM_MAX   (128ull << 20)
#define DISK_COMPACTION_MAX (384ull << 20) /* The most that one compaction of datasets rewrites. */
#define DISK_ASIDE          "rejoin-old"

/* --- free space --- */

struct disk_turned {
    struct letter letter;
    struct node *node;
};

static uint64_t disk_above(uint64_t free_bytes, uint64_t threshold)
{
    return free_bytes > threshold ? free_bytes - threshold : 0;
}

/* Thread: raft loop. */
static void disk_on_turned(struct letter *l)
{
    struct disk_turned *m = CONTAINER_OF(l, struct disk_turned, letter);

    if (!m->node->disk.is_stopped) {
        consensus_unfit(m->node->consensus, atomic_load(&m->node->disk_low));
    }
    mem_free(m);
}

static void disk_turn(struct node *n, bool low, uint64_t free_bytes, uint64_t limit)
{
    struct disk_turned *m = mem_alloc(sizeof *m);

    atomic_store(&n->disk_low, low);
    metric_add(METRIC_disk_low, low ? 1 : -1);
    if (low) {
        LOG_WARN("the disk is nearly full: new requests and most admin writes are refused",
                 LOG_U64("free_bytes", free_bytes), LOG_U64("limit_bytes", limit));
    } else {
        LOG_INFO("the disk has room again", LOG_U64("free_bytes", free_bytes));
    }
    *m = (struct disk_turned){.letter.deliver = disk_on_turned, .node = n};
    mailbox_send(n->mailbox, &m->letter);
}

/* Datasets and scores cannot be evicted, so the space for compacting them is always kept free. */
static void disk_divide(struct node *n, struct files_space v, uint64_t limit)
{
    const uint64_t headroom = MIN(v.size_bytes / 10, DISK_HEADROOM_MAX);
    const uint64_t floor = limit + headroom / 2;
    struct disk_watch *d = &n->disk;
    char authored[FILES_PATH_BYTES];
    uint64_t compaction;

    (void)snprintf(authored, sizeof authored, "%s/authored", n->cfg.data_dir);
    compaction = MIN(files_bytes(authored), DISK_COMPACTION_MAX);
    atomic_store(&d->floor_bytes, floor);
    atomic_store(&d->reserve_bytes, limit + headroom + compaction);
    atomic_store(&d->is_tight, v.free_bytes < floor);
    atomic_store(&d->authored_room_bytes, disk_above(v.free_bytes, floor + compaction));
    atomic_store(&d->cache_room_bytes, disk_above(v.free_bytes, limit + headroom + compaction));
}

static void disk_look(struct node *n)
{
    const struct files_space v = files_space(n->cfg.data_dir);
    const uint64_t limit =
        n->cfg.disk_low > 0 ? n->cfg.disk_low : MIN(v.size_bytes / 10, DISK_LOW_DEFAULT);
    const bool low = atomic_load(&n->disk_low);

    metric_set(METRIC_disk_free_bytes, (int64_t)v.free_bytes);
    /* A file system that reports no size is taken to have room. */
    disk_divide(n, v.size_bytes > 0 ? v : (struct files_space){INT64_MAX, INT64_MAX}, limit);
    if (low ? v.free_bytes >= limit + limit / 4 : v.free_bytes < limit) {
        disk_turn(n, !low, v.free_bytes, limit);
    }
    if (!atomic_load(&n->disk_low)) {
        files_begin();
        db_ballast(n->db);
        files_end();
    }
}

static void disk_on_timer(struct timer *t)
{
    struct node *n = CONTAINER_OF(t, struct node, disk.timer);

    disk_look(n);
    sizing_look(loop_now_ms(n->disk.loop));
    timer_start_on_beat(t, DISK_LOOK_MS);
}

static void disk_thread(void *arg)
{
    struct disk_watch *d = arg;

    files_watch(d->heartbeat);
    loop_run(d->loop);
    loop_free(d->loop);
}

void disk_watch_start(struct node *n)
{
    struct disk_watch *d = &n->disk;

    d->loop = loop_new(clock_system());
    d->mailbox = mailbox_new(d->loop);
    d->heartbeat = heartbeat_new(HEARTBEAT_DISK, clock_system());
    timer_init(&d->timer, d->loop, disk_on_timer);
    disk_on_timer(&d->timer);
    ASSERT(thread_start(&d->thread, "disk", disk_thread, d) == 0);
}

static void disk_on_stop(struct letter *l)
{
    struct disk_watch *d = CONTAINER_OF(l, struct disk_watch, stop);

    timer_stop(&d->timer);
    mailbox_close(d->mailbox);
}

void disk_watch_stop(struct node *n)
{
    struct disk_watch *d = &n->disk;

    d->is_stopped = true;
    d->stop.deliver = disk_on_stop;
    mailbox_send(d->mailbox, &d->stop);
    thread_join(d->thread);
    heartbeat_free(d->heartbeat);
}

/* --- rejoin --- */

static void disk_path(const struct node *n, const char *name, char path[4096])
{
    (void)snprintf(path, 4096, "%s/%s", n->cfg.data_dir, name);
}

/* Calls for every file of @dir; folders are left out. */
static int disk_each_file(const char *dir, int (*each)(int at, const char *name, int to), int to)
{
    DIR *d = opendir(dir);
    struct dirent *e;
    int rv = 0;

    while (d != NULL && rv == 0 && (e = readdir(d)) != NULL) {
        struct stat st;
        if (fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISDIR(st.st_mode)) {
            rv = each(dirfd(d), e->d_name, to);
        }
    }
    if (d != NULL) {
        (void)closedir(d);
    }
    return rv;
}

static int disk_unlink(int at, const char *name, int to)
{
    (void)to;
    return unlinkat(at, name, 0) == 0 ? 0 : err_from_errno(errno);
}

static int disk_move(int at, const char *name, int to)
{
    return renameat(at, name, to, name) == 0 ? 0 : err_from_errno(errno);
}

static int disk_put_aside(struct node *n, struct errmsg *err)
{
    char aside[4096];
    int rv, fd;

    (void)mkdir(n->cfg.data_dir, 0700); /* A new disk has none. */
    disk_path(n, DISK_ASIDE, aside);
    if (mkdir(aside, 0700) != 0) {
        /* One is there: of a rejoin that was not finished. It stays; what came after it goes. */
        rv = errno == EEXIST ? disk_each_file(n->cfg.data_dir, disk_unlink, -1)
                             : err_from_errno(errno);
    } else {
        fd = open(aside, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        rv = fd < 0 ? err_from_errno(errno) : disk_each_file(n->cfg.data_dir, disk_move, fd);
        rv = rv == 0 && fsync(fd) != 0 ? err_from_errno(errno) : rv;
        if (fd >= 0) {
            (void)close(fd);
        }
    }
    if (rv != 0) {
        errmsg_set(err, "--rejoin: %s: %s", aside, err_str(rv));
    }
    return rv;
}

int disk_rejoin(struct node *n, struct errmsg *err)
{
    struct errmsg unreadable;
    struct mark mark;

    if (n->cfg.n_join == 0) {
        errmsg_set(err, "--rejoin: cluster.join names no other member: this folder may be the last "
                        "copy. Nothing was touched");
        return Q_EINVAL;
    }
    if (db_in_use(n->cfg.data_dir)) {
        errmsg_set(err, "--rejoin: another process uses %s", n->cfg.data_dir);
        return Q_EBUSY;
    }
    if (mark_read(n->cfg.data_dir, &mark, &unreadable) == 0 && mark.note == CONSENSUS_LAST_COPY) {
        errmsg_set(err,
                   "--rejoin: this node was the only voter of its cluster: %s is the last copy. "
                   "Nothing was touched",
                   n->cfg.data_dir);
        return Q_EPERM;
    }
    return disk_put_aside(n, err);
}

void disk_rejoin_look(struct node *n)
{
    char aside[4096];
    struct stat st;

    disk_path(n, DISK_ASIDE, aside);
    n->rejoining = stat(aside, &st) == 0;
    if (n->rejoining) {
        n->cfg.bootstrap = false;
        n->cfg.expect = 0;
        LOG_WARN("rejoining: what was on disk is deleted once the cluster has taken this node in",
                 LOG_STR("aside", aside));
    }
}

/* Takes the path. Thread: its own. */
static void disk_delete_aside(void *arg)
{
    char *aside = arg;

    (void)disk_each_file(aside, disk_unlink, -1);
    if (rmdir(aside) == 0) {
        LOG_INFO("rejoined: what was put aside is deleted");
    } else {
        LOG_WARN("what was put aside could not be deleted", LOG_STR("folder", aside),
                 LOG_STR("why", strerror(errno)));
    }
    mem_free(aside);
}

void disk_rejoin_done(struct node *n)
{
    struct consensus_status s;
    char aside[4096], *copy;

    if (!n->rejoining) {
        return;
    }
    consensus_status(n->consensus, &s);
    if (!s.joined || s.applied_index == 0) {
        return;
    }
    n->rejoining = false;
    disk_path(n, DISK_ASIDE, aside);
    copy = mem_strdup(aside);
    if (thread_run_detached("files", disk_delete_aside, copy) != 0) {
        mem_free(copy);
        n->rejoining = true; /* It is tried again after the next change. */
    }
}
