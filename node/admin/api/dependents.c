/* The state machine refuses a deletion with the first resource that refers to it. Its text is part
 * of the replicated result, so the others are added here. */
#include "node/admin/api/plan.h"

#define DEPENDENTS_NAMED   20   /* Of each kind, so that many keys hide no budget. */
#define DEPENDENTS_COUNTED 1000 /* Of each kind. */
#define DEPENDENTS_LISTED  100
#define DEPENDENTS_VISITED 20000

struct dependents {
    struct call *call;
    struct strmap changed[KIND_N_]; /* These may refer to something else afterwards. */
    struct buf *out;
    size_t n, n_visited;
};

static void dependents_add_kind(struct dependents *d, const struct cmd_resource_op *op,
                                enum kind by)
{
    char past[NAME_BYTES_MAX + 1];
    struct slice name = SLICE("");
    size_t n_named = 0, n_more = 0;

    for (size_t i = 0; i < DEPENDENTS_COUNTED &&
                       fsm_referrer_next(plan_fsm(d->call), op->kind, op->name, by, &name);
         i++, d->n_visited++) {
        if ((by == KIND_BUDGET || by == KIND_LIMIT) && spec_is_child(name)) {
            name = fsm_each_past(name, past);
        } else if (strmap_get(&d->changed[by], name) != NULL) {
            continue;
        } else if (n_named < DEPENDENTS_NAMED && subtree_shows(d->call, by, name)) {
            buf_printf(d->out, "%s%s %.*s", d->n++ > 0 ? ", " : "", kind_name(by), SLICE_FMT(name));
            n_named++;
        } else {
            n_more++;
        }
    }
    if (n_more > 0) {
        buf_printf(d->out, "%s%s%zu other %s", d->n++ > 0 ? ", " : "",
                   fsm_referrer_next(plan_fsm(d->call), op->kind, op->name, by, &name) ? "over "
                                                                                       : "",
                   n_more, n_more == 1 ? kind_name(by) : kind_plural(by));
    }
}

void dependents_describe(struct call *c, struct buf *out)
{
    const struct cmd_resource_op *ops = c->change.ops, *end = ops + c->change.n_ops;
    struct dependents d = {.call = c, .out = out};
    const size_t start = out->n;

    for (int k = 0; k < KIND_N_; k++) {
        strmap_init(&d.changed[k]);
    }
    for (const struct cmd_resource_op *op = ops; op < end; op++) {
        struct resource old;

        if (op->is_delete ||
            (fsm_get(plan_fsm(c), op->kind, op->name, &old) && !slice_eq(old.spec, op->spec))) {
            (void)strmap_put(&d.changed[op->kind], op->name, c);
        }
    }
    buf_add_str(out, ". Delete or change these first: ");
    for (const struct cmd_resource_op *op = ops; op < end; op++) {
        const bool is_blocked = op->is_delete && op->kind != KIND_BUDGET && op->kind != KIND_LIMIT;

        for (int by = 0; is_blocked && by < KIND_N_; by++, d.n_visited++) {
            dependents_add_kind(&d, op, (enum kind)by);
        }
        if (op + 1 < end && (d.n >= DEPENDENTS_LISTED || d.n_visited >= DEPENDENTS_VISITED)) {
            buf_add_str(out, ", and perhaps more");
            break;
        }
    }
    out->n = d.n > 1 ? out->n : start;
    for (int k = 0; k < KIND_N_; k++) {
        strmap_deinit(&d.changed[k]);
    }
}
