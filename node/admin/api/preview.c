/* What a change would come to, without making it: `quoratectl diff`. The state machine itself
 * decides, on a copy, so that what is refused here is what apply refuses. */
#include "node/admin/advice/advice.h"
#include "node/admin/api/billing/price_changes.h"
#include "node/admin/api/kept.h"
#include "node/admin/api/plan.h"
#include "node/admin/api/rights/misplaced.h"
#include "node/resources/key_secrets.h"

static void preview_spec(const struct call *c, struct jsonw *w, const char *key,
                         const struct fsm *f, const struct cmd_resource_op *op)
{
    struct resource r;
    struct buf spec;

    jsonw_key(w, key);
    if (!fsm_get(f, op->kind, op->name, &r)) {
        jsonw_null(w);
        return;
    }
    buf_init(&spec, SPEC_BYTES_MAX * 2);
    resources_show(c, &r, &spec);
    jsonw_raw(w, buf_slice(&spec));
    buf_deinit(&spec);
}

/* Secrets are never shown, so the two specs would look the same. */
static bool preview_rotates(struct call *c, const struct fsm *before,
                            const struct cmd_resource_op *op)
{
    struct spec was, is;
    struct resource r;

    return op->kind == KIND_KEY && !op->is_delete && fsm_get(before, KIND_KEY, op->name, &r) &&
           !slice_eq(r.spec, op->spec) &&
           spec_parse(KIND_KEY, op->name, r.spec, &c->arena, &was, NULL) == 0 &&
           spec_parse(KIND_KEY, op->name, op->spec, &c->arena, &is, NULL) == 0 &&
           !key_secrets_are_same(&was.key, &is.key);
}

static void preview_hand_over(struct call *c, struct fsm *after, void (*to)(struct call *c))
{
    c->change.before = fsm_clone(plan_fsm(c));
    c->change.after = after;
    plan_then(c, to);
}

/* With `parts`, it is the preview of a whole change, rather than a check before the first write. */
static void preview_send(struct call *c)
{
    if (call_flag(c, "parts")) {
        kept_begin(c);
    }
    call_answer(c, 200);
}

/* Responds, and frees @after. */
static void preview_answer(struct call *c, const struct fsm *before, struct fsm *after)
{
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_kbool(&w, "dry_run", true);
    jsonw_ku64(&w, "revision", fsm_revision(before));
    jsonw_ku64(&w, "applied", c->change.n_ops);
    jsonw_karr(&w, "resources");
    for (size_t i = 0; i < c->change.n_ops; i++) {
        jsonw_obj(&w);
        jsonw_kstr(&w, "kind", kind_name(c->change.ops[i].kind));
        jsonw_kslice(&w, "name", c->change.ops[i].name);
        preview_spec(c, &w, "was", before, &c->change.ops[i]);
        preview_spec(c, &w, "spec", after, &c->change.ops[i]);
        if (preview_rotates(c, before, &c->change.ops[i])) {
            jsonw_kbool(&w, "rotated", true);
        }
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    c->change.advice->newest = plan_view(c);
    advice_write(after, c->change.advice, c->change.warning, &w);
    if (call_flag(c, "price_changes")) {
        preview_hand_over(c, after, price_changes_finish);
        return;
    }
    jsonw_obj_end(&w);
    plan_then(c, preview_send);
    fsm_free(after);
}

static bool preview_fits(const struct cmd *cmd)
{
    struct buf encoded;
    int rv;

    buf_init(&encoded, CMD_BYTES_MAX);
    rv = cmd_encode(cmd, &encoded);
    buf_deinit(&encoded);
    return rv == 0;
}

void preview_run(struct call *c)
{
    const struct fsm *now = plan_fsm(c);
    struct cmd cmd = {.type = CMD_RESOURCES};
    struct fsm_result result;
    struct fsm *after;

    if (!subtree_may_change(c) || misplaced_refuse_change(c)) {
        return;
    }
    resources_warn_omitted(c);
    if (call_flag(c, "price_changes") && c->within.n > 0) {
        call_error(c, 403, "forbidden", "price_changes needs a role in the whole cluster.");
        return;
    }
    cmd.resources.ops = c->change.ops;
    cmd.resources.n = c->change.n_ops;
    /* A preview may exceed the size of one change, if that will be applied in parts. */
    if (!call_flag(c, "parts") && c->change.on_previewed == NULL && !preview_fits(&cmd)) {
        call_too_large(c);
        return;
    }
    after = fsm_try(now, &cmd, &result);
    if (result.status != 0) {
        if (result.status == Q_EINVAL) {
            resources_find_faults(c, NULL);
        }
        call_result(c, &result);
        fsm_free(after);
    } else if (c->change.on_previewed != NULL) {
        preview_hand_over(c, after, c->change.on_previewed);
    } else {
        preview_answer(c, now, after);
    }
}
