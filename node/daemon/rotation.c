#include "node/daemon/rotation.h"

#include "base/check.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/net/certs.h"
#include "base/threads/fileread.h"
#include "node/gov/view/view.h"
#include "node/llm/credentials/credential.h"
#include "node/secrets/file_watch.h"
#include "node/secrets/kms_probe.h"
#include "node/secrets/master_key.h"
#include "node/secrets/unwrap.h"
#include "node/secrets/vault.h"
#include "raft/link/peer.h"

#define ROTATION_POLL_MS  500
#define ROTATION_RETRY_MS 10000

struct rotation {
    struct node *node;
    struct master_key master_key;
    struct vault *vault; /* NULL if none is configured. */
    struct file_watch *key_file, *certificates, *secrets;
    uint64_t late_changes; /* Those of fileread_late_changes() that have been followed. */
    bool is_accepted;      /* The peer certificate in use has passed rotation_check_peer(). */
    uint64_t retry_ms;     /* When refused certificates are tried again; 0 if there are none. */
    bool awaits_kms;       /* The master key file is read again until it is unwrapped. */
    bool kms_has_failed;   /* That has been logged. */
    struct timer timer;    /* Runs between the start and the stop. */
};

/* --- certificates --- */

static void rotation_publish_expiry(const struct config *c)
{
    metric_set(METRIC_tls_certificate_expiry_seconds, certs_expiry(c->tls_cert).first_s);
    metric_set(METRIC_peer_certificate_expiry_seconds, certs_expiry(c->peer_cert).first_s);
    metric_set(METRIC_peer_ca_expiry_seconds, certs_expiry(c->peer_ca).last_s);
}

/* Fails if the other nodes would refuse the peer certificate. Open links would hide that mistake
 * until one of them breaks. */
static int rotation_check_peer(const struct config *c, struct errmsg *err)
{
    const bool is_gateway = c->role == CONFIG_ROLE_GATEWAY;
    const int rv = certs_verify(c->peer_cert, c->peer_ca, !is_gateway, err);

    if (rv == 0 && is_gateway && !certs_have_name(c->peer_cert, PEER_GATEWAY_NAME) &&
        !certs_have_name(c->peer_cert, c->name)) {
        errmsg_set(err, "%s: expected a certificate with DNS:%s among its alternative names",
                   c->peer_cert, PEER_GATEWAY_NAME);
        return Q_EINVAL;
    }
    return rv;
}

static void rotation_reload_certificates(struct rotation *r, bool is_retry)
{
    struct node *n = r->node;
    struct errmsg err = {{0}};
    struct tls_ctx *tls = NULL;
    const int verdict = rotation_check_peer(&n->cfg, &err);
    int rv = r->is_accepted ? verdict : 0; /* A node's CA file may name only the other nodes. */

    rv = rv != 0 ? rv : config_tls(&n->cfg, &tls, &err);
    rv = rv != 0 || r->vault == NULL ? rv : vault_reload_ca(r->vault, &err);
    rv = rv != 0 ? rv : consensus_reload_tls(n->consensus, &err);
    metric_set(METRIC_certificate_reload_failing, rv != 0);
    /* A certificate that is not valid yet becomes so without a change to its file. */
    r->retry_ms = rv != 0 ? loop_now_ms(n->loop) + ROTATION_RETRY_MS : 0;
    if (rv != 0) {
        if (!is_retry) {
            LOG_ERROR("reload: the old certificates stay", LOG_STR("why", err.text));
        }
        tls_ctx_unref(tls);
        return;
    }
    for (unsigned i = 0; tls != NULL && i < n->n_workers; i++) {
        worker_set_tls(&n->workers[i], tls);
    }
    tls_ctx_expire_tickets(n->tls, UINT64_MAX); /* Open connections may keep it for days. */
    tls_ctx_unref(n->tls);
    n->tls = tls;
    r->is_accepted = verdict == 0;
    rotation_publish_expiry(&n->cfg);
    LOG_INFO("certificates are read again");
}

/* --- the master key --- */

static void rotation_reload_master_key(struct rotation *r)
{
    struct errmsg err = {{0}};
    const int rv = master_key_reload(&r->master_key, &err);

    r->awaits_kms = rv == Q_EAGAIN || rv == Q_EREFUSED;
    if (rv == Q_EAGAIN || (rv == Q_EREFUSED && r->kms_has_failed)) {
        return;
    }
    if (rv == 0 && r->kms_has_failed) {
        LOG_INFO("master_key_file is usable again");
    }
    r->kms_has_failed = rv == Q_EREFUSED;
    if (rv == Q_ETIMEDOUT) { /* A late read is followed by another reload. */
        return;
    }
    metric_set(METRIC_master_key_unusable, rv != 0);
    if (rv != 0) {
        LOG_ERROR("master_key_file is unusable; repair it before this node restarts",
                  LOG_STR("why", err.text));
    }
}

static int64_t rotation_count_unusable(const struct view *v)
{
    const struct view_provider *p;
    int64_t n = 0;

    for (size_t at = 0; v != NULL && (p = view_provider_next(v, &at)) != NULL;) {
        for (size_t i = 0; i < p->n_passes; i++) {
            n += p->passes[i]->broken != NULL;
        }
    }
    return n;
}

static void rotation_publish_gauges(const struct rotation *r)
{
    metric_set(METRIC_credentials_unusable, rotation_count_unusable(gov_newest(r->node->gov)));
    metric_set(METRIC_master_key_active, (int64_t)r->master_key.active);
    metric_set(METRIC_master_key_pending, r->master_key.n > r->master_key.active);
    metric_set(METRIC_vault_failing, r->vault != NULL ? (int64_t)vault_count_failing(r->vault) : 0);
}

struct master_key *rotation_master_key(struct rotation *r)
{
    return &r->master_key;
}

int rotation_on_applied(struct rotation *r, struct errmsg *err)
{
    const struct fsm *f = consensus_fsm(r->node->consensus);

    if (r->vault != NULL) {
        vault_follow(r->vault, f);
    }
    return master_key_follow(&r->master_key, f, err);
}

/* --- the secrets of resources --- */

static void rotation_reread_secrets(void *arg)
{
    struct rotation *r = arg;

    /* The new view names the files that are still in use. */
    file_watch_clear(r->secrets);
    gov_reread_secrets(r->node->gov);
}

static void rotation_on_secret_file(void *arg, const char *path)
{
    file_watch_add(((struct rotation *)arg)->secrets, path);
}

static const char *rotation_vault_value(void *arg, struct slice reference, struct buf *out)
{
    return vault_value(((struct rotation *)arg)->vault, reference, out);
}

static bool rotation_vault_is_loading(void *arg)
{
    return vault_is_loading(((struct rotation *)arg)->vault);
}

struct view_secret_hooks rotation_secret_hooks(struct rotation *r)
{
    return (struct view_secret_hooks){.vault = r->vault != NULL ? rotation_vault_value : NULL,
                                      .is_loading =
                                          r->vault != NULL ? rotation_vault_is_loading : NULL,
                                      .on_file = rotation_on_secret_file,
                                      .arg = r};
}

/* --- lifecycle --- */

/* Changes so far are forgotten, because the caller is about to read the files. */
static void rotation_watch_files(struct rotation *r)
{
    const struct config *c = &r->node->cfg;
    const char *const certificates[] = {c->tls_cert,  c->tls_key,  c->peer_ca,
                                        c->peer_cert, c->peer_key, c->vault.ca};

    file_watch_clear(r->key_file);
    file_watch_clear(r->certificates);
    file_watch_add(r->key_file, c->master_key_file);
    for (size_t i = 0; i < ARRAY_LEN(certificates); i++) {
        file_watch_add(r->certificates, certificates[i]);
    }
}

static void rotation_on_timer(struct timer *t)
{
    struct rotation *r = CONTAINER_OF(t, struct rotation, timer);

    if (file_watch_take_change(r->key_file)) {
        r->kms_has_failed = false;
        rotation_reload_master_key(r);
    } else if (r->awaits_kms) {
        rotation_reload_master_key(r);
    }
    if (file_watch_take_change(r->certificates)) {
        rotation_reload_certificates(r, false);
    } else if (r->retry_ms != 0 && loop_now_ms(r->node->loop) >= r->retry_ms &&
               !file_watch_is_settling(r->certificates)) {
        rotation_reload_certificates(r, true);
    }
    if (file_watch_take_change(r->secrets)) {
        LOG_INFO("secret files have changed and are read again");
        rotation_reread_secrets(r);
    }
    tls_ctx_expire_tickets(r->node->tls, loop_now_ms(r->node->loop));
    kms_probe_poll(&r->node->cfg, r->master_key.n_wrapped);
    rotation_publish_gauges(r);
    timer_start_on_beat(t, ROTATION_POLL_MS);
    if (r->late_changes != fileread_late_changes()) {
        r->late_changes = fileread_late_changes();
        LOG_INFO("a slow file has been read: secrets and certificates are read again");
        rotation_reload(r);
    }
}

void rotation_reload(struct rotation *r)
{
    if (!timer_is_running(&r->timer)) { /* The workers may be gone. */
        return;
    }
    rotation_watch_files(r);
    rotation_reload_master_key(r);
    rotation_reload_certificates(r, false);
    rotation_reread_secrets(r);
}

int rotation_new(struct node *n, struct errmsg *err)
{
    const struct config *c = &n->cfg;
    struct rotation *r = mem_zalloc(sizeof *r);
    struct errmsg ignored; /* The links report it. */
    int rv;

    n->rotation = r;
    r->node = n;
    timer_init(&r->timer, n->loop, rotation_on_timer);
    r->key_file = file_watch_new();
    r->certificates = file_watch_new();
    r->secrets = file_watch_new();
    rotation_watch_files(r);
    rotation_publish_expiry(c);
    r->is_accepted = rotation_check_peer(c, &ignored) == 0;
    rv = master_key_init(&r->master_key, c, err);
    r->master_key.loop = n->loop;
    return rv != 0 || c->vault.address == NULL
               ? rv
               : vault_new(&c->vault, n->loop, rotation_reread_secrets, r, &r->vault, err);
}

void rotation_start(struct rotation *r)
{
    struct worker *first = &r->node->workers[0];

    if (r->vault != NULL) {
        vault_start(r->vault, &first->poster, first->mailbox);
        vault_follow(r->vault, consensus_fsm(r->node->consensus));
    }
    rotation_publish_gauges(r);
    timer_start(&r->timer, ROTATION_POLL_MS);
}

void rotation_stop(struct rotation *r)
{
    timer_stop(&r->timer);
    if (r->vault != NULL) {
        vault_stop(r->vault);
    }
}

void rotation_free(struct rotation *r)
{
    unwrap_stop();
    kms_probe_stop();
    vault_free(r->vault);
    file_watch_free(r->key_file);
    file_watch_free(r->certificates);
    file_watch_free(r->secrets);
    mem_free(r);
}
