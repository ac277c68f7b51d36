#include "node/daemon/confine.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>

#include "base/crypto.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/text/split.h"
#include "node/daemon/confine_paths.h"
#include "node/sandbox/helper.h"
#include "node/sandbox/seccomp.h"

/* Tells a gateway that has restarted itself what it has inherited: "SECCOMP LANDLOCK TOKEN". A
 * second filter could not lift the first, and the kernel limits how many there are. */
#define CONFINE_INHERITED "QUORATE_INHERITED_CONFINEMENT"

struct mechanism {
    bool is_active;
    struct errmsg missing; /* Why it is not, although it was asked for. */
};

static struct {
    bool is_enabled;
    struct mechanism seccomp, landlock;
    uint64_t exec_token;
} confine;

static bool confine_has_no_new_privs(void)
{
    return prctl(PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0) == 1;
}

static void confine_inherit(void)
{
    const char *text = getenv(CONFINE_INHERITED);
    struct slice rest = slice_str(text != NULL && confine_has_no_new_privs() ? text : "");

    confine.seccomp.is_active = slice_eq(split_next(&rest, ' '), SLICE("1"));
    confine.landlock.is_active = slice_eq(split_next(&rest, ' '), SLICE("1"));
    (void)scan_u64(rest, UINT64_MAX, &confine.exec_token);
}

static void confine_bequeath(void)
{
    char text[32];

    (void)snprintf(text, sizeof text, "%d %d %" PRIu64, confine.seccomp.is_active,
                   confine.landlock.is_active, confine.exec_token);
    (void)setenv(CONFINE_INHERITED, text, 1);
}

static int confine_files(const struct config *c, const char *config_file, struct errmsg *err)
{
    struct landlock l;
    int rv;

    if (landlock_init(&l, &confine.landlock.missing) != 0) {
        return 0;
    }
    rv = confine_paths_allow(&l, c, config_file, err);
    confine.landlock.is_active = rv == 0 && landlock_enforce(&l, &confine.landlock.missing) == 0;
    landlock_deinit(&l);
    return rv;
}

static void confine_calls(const struct config *c)
{
    if (c->role == CONFIG_ROLE_GATEWAY) {
        crypto_random(&confine.exec_token, sizeof confine.exec_token);
        confine.exec_token |= 1;
    }
    confine.seccomp.is_active =
        seccomp_confine_daemon(
            (struct seccomp_exceptions){confine.exec_token, .ptrace = helper_is_sanitized()},
            &confine.seccomp.missing) == 0;
}

static bool confine_is_missing(const struct mechanism *m)
{
    return m->missing.text[0] != 0;
}

int confine_apply(const struct config *c, const char *config_file, struct errmsg *err)
{
    const struct mechanism *worst;
    int rv;

    confine_inherit();
    confine.is_enabled = c->confinement.enabled;
    helper_configure(confine.is_enabled);
    if (!confine.is_enabled) {
        return 0;
    }
    if (c->confinement.landlock && !confine.landlock.is_active &&
        (rv = confine_files(c, config_file, err)) != 0) {
        return rv;
    }
    if (!confine.seccomp.is_active) {
        confine_calls(c);
    }
    if (c->role == CONFIG_ROLE_GATEWAY) {
        confine_bequeath();
    }
    worst = confine_is_missing(&confine.seccomp) ? &confine.seccomp : &confine.landlock;
    if (c->confinement.required && confine_is_missing(worst)) {
        errmsg_set(err, "confinement.required is set, but this system lacks or refuses %s",
                   worst->missing.text);
        return Q_EPERM;
    }
    return 0;
}

static void confine_report_one(const struct mechanism *m, enum metric metric)
{
    metric_add(metric, m->is_active);
    if (confine_is_missing(m)) {
        metric_inc(METRIC_confinement_unavailable);
        LOG_WARN("running without a confinement mechanism that this system lacks or refuses",
                 LOG_STR("why", m->missing.text));
    }
}

void confine_report(void)
{
    metric_add(METRIC_confinement_enabled, confine.is_enabled);
    confine_report_one(&confine.seccomp, METRIC_confinement_seccomp);
    confine_report_one(&confine.landlock, METRIC_confinement_landlock);
    LOG_INFO("confinement", LOG_BOOL("enabled", confine.is_enabled),
             LOG_BOOL("no_new_privs", confine_has_no_new_privs()),
             LOG_BOOL("seccomp", confine.seccomp.is_active),
             LOG_BOOL("landlock", confine.landlock.is_active));
}

void confine_restart(const char *program, char **argv)
{
    seccomp_execute(confine.exec_token, program, argv);
}
