#include "node/secrets/master_key.h"

#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "node/gov/key_labels.h"
#include "node/secrets/unwrap.h"

static int master_key_adopt(struct master_key *m, const struct master_keys *keys,
                            struct errmsg *err)
{
    struct master_key next = {.config = m->config,
                              .loop = m->loop,
                              .n = keys->n,
                              .n_wrapped = keys->n_wrapped,
                              .active = m->active};

    for (size_t i = 0; i < keys->n; i++) {
        crypto_derive(keys->v[i], KEY_LABEL_CHECK, next.checks[i]);
    }
    if (m->n > 0 && memcmp(next.checks, m->checks, m->active * MASTER_KEY_CHECK_BYTES) != 0) {
        errmsg_set(err,
                   "%s no longer starts with the keys that are in use. Add a new key as the last "
                   "line, and keep all earlier ones",
                   m->config->master_key_file);
        return Q_EPERM;
    }
    for (size_t i = 1; i < keys->n; i++) {
        next.slots[i] = crypto_ring_add(keys->v[i]);
        if (next.slots[i] == 0) {
            errmsg_set(err, "%s has held too many different keys; restart the node",
                       m->config->master_key_file);
            return Q_ETOOBIG;
        }
    }
    /* Wrapping changes no key, so nothing else shows that it has taken effect. */
    if (next.n_wrapped != m->n_wrapped || (next.n_wrapped > 0 && next.n != m->n)) {
        LOG_INFO("master_key_file is read", LOG_U64("wrapped_keys", next.n_wrapped),
                 LOG_U64("clear_keys", next.n - next.n_wrapped));
    }
    *m = next;
    return 0;
}

static int master_key_load(struct master_key *m, bool may_wait, struct errmsg *err)
{
    struct master_keys keys;
    int rv = (may_wait ? unwrap_read : unwrap_poll)(m->config, &keys, err);

    rv = rv != 0 ? rv : master_key_adopt(m, &keys, err);
    mem_wipe(&keys, sizeof keys);
    return rv;
}

int master_key_reload(struct master_key *m, struct errmsg *err)
{
    return master_key_load(m, false, err);
}

int master_key_init(struct master_key *m, const struct config *c, struct errmsg *err)
{
    *m = (struct master_key){.config = c, .active = 1};
    return master_key_load(m, true, err);
}

static bool master_key_has(const struct master_key *m, const struct cmd_master_key *k)
{
    return k->number <= m->n && memcmp(m->checks[k->number - 1], k->check, sizeof k->check) == 0;
}

int master_key_follow(struct master_key *m, const struct fsm *f, struct errmsg *err)
{
    const struct cmd_master_key wanted = fsm_master_key(f);

    if (wanted.number <= m->active) { /* Consensus checks the first key. */
        return 0;
    }
    /* The loop may wait for a KMS here, because the alternative is to stop the node. */
    if (!master_key_has(m, &wanted) && master_key_load(m, true, err) == Q_EREFUSED) {
        errmsg_wrap(err, "the master key was rotated");
        return Q_EPERM;
    }
    if (!master_key_has(m, &wanted)) {
        errmsg_set(err,
                   "the master key was rotated, and %s does not have the active key as number %u. "
                   "Use the same file as the other nodes",
                   m->config->master_key_file, wanted.number);
        return Q_EPERM;
    }
    m->active = wanted.number;
    crypto_ring_activate(m->slots[m->active - 1]);
    return 0;
}

struct slice master_key_checks(const struct master_key *m)
{
    return slice_of((const char *)m->checks, m->n * MASTER_KEY_CHECK_BYTES);
}
