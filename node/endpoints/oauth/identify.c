#include "node/endpoints/oauth/identify.h"

#include "base/text/percent.h"
#include "node/endpoints/oauth/oauth_i.h"
#include "node/llm/credentials/cred.h"

#define IDENTIFY_PURPOSE "identity"
#define IDENTIFY_MS      120000

enum { IDENTIFY_BROWSER, IDENTIFY_PATH, IDENTIFY_PERSON, IDENTIFY_N_ };

bool identify_is_possible(const struct req_worker *w)
{
    return oidc_login(w->oidc) != NULL;
}

void identify_begin(struct visit *v, struct slice target)
{
    struct flow flow = flow_new();

    flow.f[FLOW_TARGET] = target;
    flow_begin(v, &flow);
}

void identify_finish(struct visit *v, const struct flow *flow, struct slice person)
{
    const struct slice target = flow->f[FLOW_TARGET];
    const struct slice fields[IDENTIFY_N_] = {flow->f[FLOW_BROWSER],
                                              slice_of(target.p, slice_find(target, '?')), person};
    const char *url = arena_join(&v->arena, slice_str(v->worker->public_url), target);
    struct buf query;

    buf_init(&query, FLOW_QUERY_BYTES);
    percent_add_param(&query, "identity",
                      oauth_seal(&v->sealer, IDENTIFY_PURPOSE, v->sealer.now_ms + IDENTIFY_MS,
                                 fields, IDENTIFY_N_, &v->arena));
    visit_redirect(v, flow_url(v, slice_str(url), &query));
}

struct slice identify_person(struct visit *v)
{
    struct slice f[IDENTIFY_N_];

    return oauth_open(&v->sealer, IDENTIFY_PURPOSE, visit_param(v, "identity"), f, IDENTIFY_N_,
                      &v->arena) == 0 &&
                   visit_is_from(v, f[IDENTIFY_BROWSER]) && slice_eq(f[IDENTIFY_PATH], v->path)
               ? f[IDENTIFY_PERSON]
               : SLICE("");
}
