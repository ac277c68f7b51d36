#include "node/people.h"

#include "base/file/textfile.h"
#include "base/mem.h"

#define PEOPLE_SECRET_BYTES 1024

/* In the arena of the configuration. */
static int people_read_secret(const struct config *cfg, const char **ret, struct errmsg *err)
{
    const char *file = cfg->oidc_client_secret_file;
    struct arena *a = (struct arena *)(uintptr_t)&cfg->arena;
    char text[PEOPLE_SECRET_BYTES];
    struct slice secret;

    *ret = NULL;
    if (file == NULL) {
        return 0;
    }
    if (textfile_read(file, text, sizeof text, &secret) == Q_ENOTFOUND) {
        errmsg_set(err, "oidc.client_secret_file %s cannot be read", file);
        return Q_ENOTFOUND;
    }
    if (secret.n == 0) {
        errmsg_set(err, "oidc.client_secret_file %s: expected a secret of 1 to %d characters", file,
                   PEOPLE_SECRET_BYTES - 1);
        return Q_EINVAL;
    }
    *ret = arena_strdup(a, secret);
    mem_wipe(text, sizeof text);
    return 0;
}

int people_new(const struct config *cfg, struct loop *loop, struct upstream *u, struct oidc **ret,
               struct errmsg *err)
{
    struct oidc_cfg oidc = {.issuer = cfg->oidc_issuer,
                            .client_id = cfg->oidc_client_id,
                            .scope = cfg->oidc_scope,
                            .groups = cfg->oidc_groups,
                            .admin_group = cfg->oidc_admin_group,
                            .operator_group = cfg->oidc_operator_group,
                            .team_admin_prefix = cfg->oidc_team_admin_prefix,
                            .read_group = cfg->oidc_read_group};
    int rv;

    *ret = NULL;
    if (cfg->oidc_issuer == NULL) {
        return 0;
    }
    rv = people_read_secret(cfg, &oidc.client_secret, err);
    if (rv == 0) {
        *ret = oidc_new(&oidc, loop, u);
    }
    return rv;
}
