#include "node/secrets/unwrap.h"

#include <string.h>

#include "base/clock.h"
#include "base/mem.h"
#include "base/threads/thread.h"
#include "node/secrets/kms.h"

#define UNWRAP_RETRY_MS 3000

/* What is known about one place in the file. */
struct unwrapped {
    uint8_t line[SHA256_BYTES]; /* A hash. */
    uint8_t key[MASTER_KEY_BYTES];
};

static struct {
    pthread_t thread;
    bool has_thread; /* It owns the members from `config` on, until it is joined. */
    _Atomic bool is_done, cancel;
    const struct config *config;
    struct kms *kms;
    struct unwrapped known[MASTER_KEYS_MAX];
    uint8_t failed_line[SHA256_BYTES];
    uint64_t retry_ms;
    struct errmsg failure;
} unwrap;

static int unwrap_recall(const struct master_keys_wrapped *w, uint8_t *ret, struct errmsg *err)
{
    uint8_t line[SHA256_BYTES];

    crypto_sha256(w->line, line);
    if (memcmp(unwrap.known[w->index].line, line, sizeof line) == 0) {
        memcpy(ret, unwrap.known[w->index].key, MASTER_KEY_BYTES);
        return 0;
    }
    if (memcmp(unwrap.failed_line, line, sizeof line) == 0 &&
        clock_mono_ms(clock_system()) < unwrap.retry_ms) {
        errmsg_set(err, "%s", unwrap.failure.text);
        return Q_EREFUSED;
    }
    return Q_EAGAIN;
}

static int unwrap_fetch(const struct master_keys_wrapped *w, uint8_t *ret, struct errmsg *err)
{
    struct buf key;
    int rv;

    if (unwrap_recall(w, ret, NULL) == 0) {
        return 0;
    }
    if (unwrap.kms == NULL) {
        unwrap.kms = kms_new(&unwrap.config->vault, &unwrap.cancel);
    }
    buf_init(&key, MASTER_KEYS_FILE_BYTES);
    rv = kms_run(unwrap.kms, (struct kms_call){.key = w->kms_key, .input = w->ciphertext}, &key,
                 &unwrap.failure);
    if (rv == 0 && key.n == MASTER_KEY_BYTES) {
        crypto_sha256(w->line, unwrap.known[w->index].line);
        memcpy(unwrap.known[w->index].key, key.p, key.n);
    } else {
        if (rv == 0) {
            errmsg_set(&unwrap.failure, "the unwrapped key has %zu bytes instead of 32", key.n);
        }
        crypto_sha256(w->line, unwrap.failed_line);
        unwrap.retry_ms = clock_mono_ms(clock_system()) + UNWRAP_RETRY_MS;
    }
    mem_wipe(key.p, key.n);
    buf_deinit(&key);
    return unwrap_recall(w, ret, err);
}

static int unwrap_all(struct buf *file, struct master_keys *ret, struct errmsg *err)
{
    const int rv = file != NULL
                       ? master_keys_parse(file, unwrap_fetch, ret, err)
                       : master_keys_read(unwrap.config->master_key_file, unwrap_fetch, ret, err);

    kms_free(unwrap.kms);
    unwrap.kms = NULL;
    return rv;
}

void unwrap_stop(void)
{
    if (unwrap.has_thread) {
        atomic_store(&unwrap.cancel, true);
        thread_join(unwrap.thread);
        atomic_store(&unwrap.cancel, false);
        unwrap.has_thread = false;
    }
}

int unwrap_text(const struct config *c, struct buf *file, struct master_keys *ret,
                struct errmsg *err)
{
    unwrap_stop();
    unwrap.config = c;
    return unwrap_all(file, ret, err);
}

int unwrap_read(const struct config *c, struct master_keys *ret, struct errmsg *err)
{
    return unwrap_text(c, NULL, ret, err);
}

static void unwrap_run(void *arg)
{
    struct master_keys keys;

    (void)arg;
    (void)unwrap_all(NULL, &keys, NULL); /* The next poll finds the same result. */
    mem_wipe(&keys, sizeof keys);
    atomic_store(&unwrap.is_done, true);
}

int unwrap_poll(const struct config *c, struct master_keys *ret, struct errmsg *err)
{
    if (!unwrap.has_thread || atomic_load(&unwrap.is_done)) {
        int rv;
        unwrap_stop();
        rv = master_keys_read(c->master_key_file, unwrap_recall, ret, err);
        if (rv != Q_EAGAIN) {
            return rv;
        }
        unwrap.config = c;
        atomic_store(&unwrap.is_done, false);
        unwrap.has_thread = thread_start(&unwrap.thread, "kms", unwrap_run, NULL) == 0;
    }
    errmsg_set(err, "the KMS has not unwrapped the keys of %s yet", c->master_key_file);
    return Q_EAGAIN;
}
