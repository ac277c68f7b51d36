#include "node/admin/api/rights/access.h"

#include <stdio.h>

#include "base/metrics.h"
#include "node/admin/api/adapter/adapter.h"

/* Other gateways' routes accept a key's secret in the path, even one that looks like a name. */
static struct slice access_public_path(struct slice path)
{
    return slice_search(path, SLICE(ADAPTER_PATH)) < path.n
               ? slice_of(path.p, slice_search(path, SLICE("/sk-")))
               : path;
}

static void access_add_call(const struct call *c, struct access_event e)
{
    char call[HTTP_URL_BYTES_MAX + 32]; /* The log masks it before it is cut. */

    if (e.name.n == 0 && c->method.n > 0) { /* The query is left out: it can quote content. */
        const struct slice path = access_public_path(c->path);

        (void)snprintf(call, sizeof call, "%.*s %.*s", SLICE_FMT(c->method), SLICE_FMT(path));
        e.name = slice_str(call);
    }
    e.who = c->who;
    e.address = c->address;
    access_log_add(c->api->cfg.access_log, &e);
}

void access_note(const struct call *c, enum access_type type, const char *name)
{
    access_add_call(
        c, (struct access_event){.type = type,
                                 .name = slice_str(name),
                                 .session = type == ACCESS_LOGIN ? c->credential.login_ms : 0});
}

void access_note_bad_token(const struct api *a, struct slice who, struct slice address,
                           const char *code)
{
    metric_inc(METRIC_admin_auth_refused_total);
    access_log_add(a->cfg.access_log,
                   &(struct access_event){
                       .type = ACCESS_BAD_TOKEN, .who = who, .address = address, .reason = code});
}

void access_note_error(const struct call *c, int status, const char *code)
{
    if (status == 401) {
        access_note_bad_token(c->api, c->who, c->address, code);
    } else if (status == 403) {
        access_add_call(c, (struct access_event){.type = ACCESS_FORBIDDEN, .reason = code});
    }
}
