/* Tells a slow disk from one that hangs. A single RocksDB write can need many syncs in a row, and
 * gives no sign of life between them. While it lasts, a second thread therefore writes and syncs a
 * file of its own on request, and each success counts as progress of that write. Only the first
 * PROBES_PER_STEP count, so a storage thread that is stuck on a working disk is noticed too. */
#ifndef STORAGE_PROBE_H_
#define STORAGE_PROBE_H_

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define PROBES_PER_STEP 12

struct probe {
    _Atomic uint64_t progress; /* See db_progress(). */
    uint64_t steps;            /* Thread: storage. */
    int fd;
    sem_t wake;
    pthread_t thread;
    _Atomic bool is_requested, is_closing;
    bool has_thread;
};

void probe_open(struct probe *p, const char *dir);
void probe_close(struct probe *p);
/* The storage thread begins another piece of work, or has none left. */
void probe_step(struct probe *p);
void probe_idle(struct probe *p);
/* Starts a probe unless one is running. Never blocks. Only one thread may call it. */
void probe_request(struct probe *p);

#endif /* STORAGE_PROBE_H_ */
