#include "node/admin/api/rights/misplaced.h"

#include "base/text/mask.h"
#include "node/admin/api/adapter/adapter.h"
#include "node/admin/api/plan.h"

#define MISPLACED_ADVICE "Give a name instead. Secrets are not stored in the clear."

bool misplaced_refuse_call(struct call *c, const struct api_row *row)
{
    /* A resource may have had such a name before, and these handlers look a secret up. */
    const bool takes_any_name = row->path[0] == '@' || row->handler == keys_revoke ||
                                slice_starts(c->path, SLICE(ADAPTER_PATH));
    struct slice name = json_slice(yyjson_obj_get(c->input.body, "name"));

    if (slice_eq(c->method, SLICE("GET")) || (row->flags & API_READS) != 0 || takes_any_name) {
        return false;
    }
    name = mask_has_secret(c->wanted) ? c->wanted : name;
    if (!mask_has_secret(name)) {
        return false;
    }
    call_refuse(c, 400, "invalid_request", "%.*s looks like a secret. " MISPLACED_ADVICE,
                SLICE_FMT(name));
    return true;
}

/* The other kinds have credentials of their own, or text that may quote a secret on purpose. */
static bool misplaced_has_only_names(enum kind k)
{
    return k == KIND_KEY || k == KIND_TEAM || k == KIND_ORG || k == KIND_USER || k == KIND_BUDGET ||
           k == KIND_LIMIT || k == KIND_ROUTE || k == KIND_ALERT || k == KIND_RATECARD ||
           k == KIND_MODEL || k == KIND_TOOLSET;
}

/* Returns a secret that @op would add to the state, or an empty slice. */
static struct slice misplaced_find(const struct fsm *f, const struct cmd_resource_op *op)
{
    struct slice rest = misplaced_has_only_names(op->kind) ? op->spec : SLICE(""), secret;
    struct resource old = {.spec = SLICE("")};

    if (op->spec.n == 0 || (!mask_has_secret(op->name) && mask_find(rest).n == 0)) {
        return SLICE("");
    }
    if (!fsm_get(f, op->kind, op->name, &old) && mask_has_secret(op->name)) {
        return op->name;
    }
    while ((secret = mask_find(rest)).n > 0 && slice_search(old.spec, secret) < old.spec.n) {
        rest = slice_of(secret.p + secret.n, (size_t)(rest.p + rest.n - secret.p) - secret.n);
    }
    return secret;
}

bool misplaced_refuse_change(struct call *c)
{
    for (size_t i = 0; i < c->change.n_ops; i++) {
        const struct cmd_resource_op *op = &c->change.ops[i];
        const struct slice secret = misplaced_find(plan_fsm(c), op);

        if (secret.n > 0) {
            const struct slice shown = mask_has_secret(secret) ? secret : SLICE("a bearer token");

            call_error(c, 400, "invalid_request",
                       "%s %.*s: %.*s looks like a secret. " MISPLACED_ADVICE, kind_name(op->kind),
                       SLICE_FMT(op->name), SLICE_FMT(shown));
            return true;
        }
    }
    return false;
}
