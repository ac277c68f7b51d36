#include "node/secrets/kms_probe.h"

#include <string.h>

#include "base/clock.h"
#include "base/keys/master_keys.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/threads/thread.h"
#include "node/secrets/kms.h"

#define PROBE_EVERY_MS   60000
#define PROBE_FAILING_MS 10000
#define PROBE_LOGIN_MS   600000 /* A login at Vault may use up an AppRole's secret ID. */

static struct {
    size_t n_wrapped;
    uint64_t due_ms, login_ms;
    struct errmsg error;
    pthread_t thread;
    bool has_thread; /* It owns the members from `config` on, until it is joined. */
    _Atomic bool is_done, cancel;
    const struct config *config;
    struct kms *kms;
    struct kms_session session;
    bool may_log_in;
    struct errmsg found;
} probe;

static int probe_unwrap(const struct master_keys_wrapped *w, uint8_t *ret, struct errmsg *err)
{
    struct buf key;
    int rv;

    buf_init(&key, MASTER_KEYS_FILE_BYTES);
    rv = kms_run(probe.kms, (struct kms_call){.key = w->kms_key, .input = w->ciphertext}, &key,
                 &probe.found);
    if (rv == 0 && key.n == MASTER_KEY_BYTES) {
        probe.found.text[0] = 0;
        memcpy(ret, key.p, key.n);
    } else if (rv == 0) {
        errmsg_set(&probe.found, "the unwrapped key has %zu bytes instead of 32", key.n);
        rv = Q_EPROTO;
    }
    (void)err;
    mem_wipe(key.p, key.n);
    buf_deinit(&key);
    return rv;
}

/* Faults of the file itself are left to its watcher. */
static void probe_read(void)
{
    struct errmsg ignored = {{0}};
    struct master_keys keys;

    probe.found.text[0] = 0;
    probe.kms = kms_new(&probe.config->vault, &probe.cancel);
    kms_keep_session(probe.kms, &probe.session);
    (void)master_keys_read(probe.config->master_key_file, probe_unwrap, &keys, &ignored);
    mem_wipe(&keys, sizeof keys);
    kms_free(probe.kms);
    probe.kms = NULL;
}

static void probe_run(void *arg)
{
    const bool had_session = probe.session.n > 0;

    (void)arg;
    probe_read();
    /* A restart would log in again, so a revoked token is no failure. */
    probe.may_log_in = probe.may_log_in && had_session && probe.found.text[0] != 0;
    if (probe.may_log_in) {
        mem_wipe(&probe.session, sizeof probe.session);
        probe_read();
    }
    atomic_store(&probe.is_done, true);
}

static void probe_set_error(const char *why)
{
    if (why[0] != 0 && probe.error.text[0] == 0) {
        LOG_ERROR("the KMS does not unwrap the master key; this node could not restart",
                  LOG_STR("why", why));
    } else if (why[0] == 0 && probe.error.text[0] != 0) {
        LOG_INFO("the master key can be unwrapped again");
    }
    errmsg_set(&probe.error, "%s", why);
    metric_set(METRIC_master_key_kms_failing, why[0] != 0);
}

bool kms_probe_is_running(void)
{
    if (probe.has_thread && atomic_load(&probe.is_done)) {
        const uint64_t now_ms = clock_mono_ms(clock_system());
        thread_join(probe.thread);
        probe.has_thread = false;
        probe_set_error(probe.found.text);
        probe.due_ms = now_ms + (probe.found.text[0] != 0 ? PROBE_FAILING_MS : PROBE_EVERY_MS);
        probe.login_ms = probe.may_log_in ? now_ms + PROBE_LOGIN_MS : probe.login_ms;
    }
    return probe.has_thread;
}

void kms_probe_now(const struct config *c, size_t n_wrapped)
{
    const uint64_t now_ms = clock_mono_ms(clock_system());

    if (kms_probe_is_running()) {
        return;
    }
    if (n_wrapped == 0) {
        probe_set_error("");
        return;
    }
    probe.config = c;
    probe.may_log_in = now_ms >= probe.login_ms;
    probe.due_ms = now_ms + PROBE_FAILING_MS;
    atomic_store(&probe.is_done, false);
    probe.has_thread = thread_start(&probe.thread, "kms", probe_run, NULL) == 0;
}

void kms_probe_poll(const struct config *c, size_t n_wrapped)
{
    const uint64_t now_ms = clock_mono_ms(clock_system());

    if (kms_probe_is_running()) {
        return;
    }
    if (n_wrapped > probe.n_wrapped && probe.error.text[0] == 0) { /* The KMS has just worked. */
        probe.due_ms = now_ms + PROBE_EVERY_MS;
    }
    probe.n_wrapped = n_wrapped;
    if (now_ms >= probe.due_ms) {
        kms_probe_now(c, n_wrapped);
    }
}

const char *kms_probe_error(void)
{
    (void)kms_probe_is_running();
    return probe.error.text;
}

void kms_probe_stop(void)
{
    if (probe.has_thread) {
        atomic_store(&probe.cancel, true);
        thread_join(probe.thread);
    }
    mem_wipe(&probe, sizeof probe);
}
