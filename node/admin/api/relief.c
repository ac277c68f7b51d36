#include "node/admin/api/relief.h"

#include "base/check.h"
#include "node/admin/api/plan.h"

/* A change of one of these may take access away or free space. The opposite change passes too,
 * because it takes no more space than an entry in the log, and undoes a mistake. */
static const char *const relief_fields[] = {
    "disabled",       "revoked",     "blocked",        "enabled",
    "expires",        "can",         "models",         "hash",
    "record_size",    "record_keep", "record_content", "record_content_keep",
    "responses_keep", "quotas"};

static bool relief_differs(yyjson_val *a, yyjson_val *b)
{
    return a != NULL && b != NULL ? !yyjson_equals(a, b) : a != b;
}

static bool relief_restricts(struct slice old, struct slice now)
{
    yyjson_doc *a = yyjson_read(old.p, old.n, 0), *b = yyjson_read(now.p, now.n, 0);
    bool restricts = false;

    for (size_t i = 0; i < ARRAY_LEN(relief_fields) && !restricts; i++) {
        restricts = relief_differs(yyjson_obj_get(yyjson_doc_get_root(a), relief_fields[i]),
                                   yyjson_obj_get(yyjson_doc_get_root(b), relief_fields[i]));
    }
    yyjson_doc_free(a);
    yyjson_doc_free(b);
    return restricts;
}

/* A change that was made already passes, so that a client can repeat it. */
bool relief_allows(struct call *c)
{
    const struct fsm *f = plan_fsm(c);
    bool relieves = false;
    struct resource old;

    for (const struct cmd_resource_op *op = c->change.ops; op < c->change.ops + c->change.n_ops;
         op++) {
        if (!op->is_delete && !fsm_get(f, op->kind, op->name, &old)) {
            return false;
        }
        relieves = relieves || op->is_delete || relief_restricts(old.spec, op->spec) ||
                   (slice_eq(old.spec, op->spec) && relief_restricts(SLICE("{}"), op->spec));
    }
    return relieves;
}
