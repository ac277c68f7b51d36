/* Looks up the account that has issued the ids which item_references.c and file_references.c have
 * found, and puts it first in the plan. See node/pipeline/attempt/failover/issuer.h. */
#include "base/plant.h"
#include "node/filters/filters.h"
#include "node/gov/lease/owners.h"
#include "node/pipeline/attempt/failover/issuer.h"

#define ISSUERS_ITEMS 8 /* The last items of a request may be the client's own. */
/* Nodes record ids in groups, so an agent's next turn can arrive before the record does. */
#define ISSUERS_WAIT_MS (PLANTED(patient) ? 10000 : 350)

struct item_issuers {
    struct req *req;
    struct owners_ask *lookup; /* Or NULL. */
    uint32_t account;
};

static void issuers_on_lookup(void *owner, size_t account)
{
    struct item_issuers *f = owner;

    f->lookup = NULL;
    f->account = (uint32_t)account;
    req_resume(f->req, STEP_NEXT);
}

static void issuers_look_up(struct item_issuers *f)
{
    const struct issuer *s = call_of(f->req)->issuer;
    const struct slice *ids = s->needed.of;
    size_t n = s->needed.n;

    if (n == 0) {
        n = s->n_items < ISSUERS_ITEMS ? s->n_items : ISSUERS_ITEMS;
        ids = s->items + s->n_items - n;
    }
    f->lookup = owners_find_issuer(f->req->worker->gov, ids, n, s->continues ? ISSUERS_WAIT_MS : 0,
                                   issuers_on_lookup, f);
}

/* Returns false if the client names a provider at which it can reach only one account. */
static bool issuers_have_choice(const struct req *r)
{
    const struct slice model = slice_str(call_of(r)->facts->model);
    const struct view_provider *p =
        view_provider_find(r->view, slice_of(model.p, slice_find(model, '/')));

    return view_route_find(r->view, model) != NULL ||
           (r->caller.vendor_key.n == 0 && (p == NULL || p->n_passes > 1));
}

static enum step_result issuers_run(struct req *r)
{
    const struct call *call = call_of(r);
    struct item_issuers *f;

    if (call->issuer == NULL || call->object != NULL || !issuers_have_choice(r) ||
        !issuer_is_recorded(r->view, r->dialect)) {
        return STEP_NEXT;
    }
    f = filter_attach(r, &item_issuers_filter, sizeof *f);
    f->req = r;
    issuers_look_up(f);
    return STEP_WAIT;
}

static void issuers_cancel(struct req *r)
{
    struct item_issuers *f = filter_state(r, &item_issuers_filter);

    if (f->lookup != NULL) {
        owners_cancel(f->lookup);
        f->lookup = NULL;
    }
}

static enum step_result issuers_order_plan(void *state)
{
    const struct item_issuers *f = state;

    if (f->account != 0) {
        issuer_prefer(call_of(f->req), f->account);
    }
    return STEP_NEXT;
}

const struct filter item_issuers_filter = {
    "item_issuers", .resolve = {.run = issuers_run, .cancel = issuers_cancel},
    .restrict_plan = issuers_order_plan};
