#include "node/daemon/dev_providers.h"

#include "base/mem.h"
#include "base/spec/convert/discover.h"
#include "base/spec/convert/mend.h"
#include "node/daemon/node.h"
#include "raft/command/spec.h"

/* Completes, encrypts and checks the spec, as the admin API does. */
static int dev_providers_prepare(struct node *n, const struct discover_finding *f, struct arena *a,
                                 struct cmd_resource_op *op, struct errmsg *err)
{
    const int level = (int)fsm_level(consensus_fsm(n->consensus));
    struct buf written, mended, sealed;
    struct spec spec;
    struct jsonw w;
    int rv;

    buf_init(&written, SPEC_BYTES_MAX);
    buf_init(&mended, SPEC_BYTES_MAX);
    buf_init(&sealed, SPEC_BYTES_MAX);
    jsonw_init(&w, &written);
    discover_write_spec(f, &w);
    mend_resource(KIND_PROVIDER, buf_slice(&written), &mended);
    *op = (struct cmd_resource_op){.kind = KIND_PROVIDER, .name = slice_str(f->name)};
    rv = spec_seal(op->kind, op->name, buf_slice(&mended), SLICE(""), gov_seal_key(n->gov), &sealed,
                   err);
    op->spec = arena_slice(a, buf_slice(&sealed));
    rv = rv != 0 ? rv : spec_parse_new(op->kind, op->name, op->spec, a, &spec, err);
    rv = rv != 0 ? rv : spec_check_level(op->kind, op->name, op->spec, level, err);
    mem_wipe(written.p, written.n);
    mem_wipe(mended.p, mended.n);
    buf_deinit(&written);
    buf_deinit(&mended);
    buf_deinit(&sealed);
    return rv;
}

void dev_providers_find(struct node *n, struct arena *a, struct dev_providers *ret)
{
    struct discover_finding f;
    size_t n_vendors = 0;

    while (vendor_at(n_vendors) != NULL) {
        n_vendors++;
    }
    *ret = (struct dev_providers){arena_alloc(a, n_vendors * sizeof *ret->ops), 0, ""};
    for (size_t at = 0; discover_next(&at, n->cfg.advertise_gateway, a, &f);) {
        struct errmsg err = {{0}};
        struct resource r;
        if (fsm_get(consensus_fsm(n->consensus), KIND_PROVIDER, slice_str(f.name), &r)) {
            discover_skip_existing(&f, a);
        } else if (f.skipped == NULL && dev_providers_prepare(n, &f, a, &ret->ops[ret->n], &err)) {
            f.skipped = err.text;
        }
        ret->n += f.skipped == NULL;
        ret->report = arena_printf(a, "%s%s\n", ret->report, discover_report(&f, a));
    }
}
