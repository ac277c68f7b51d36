#include "node/pipeline/call/restricted.h"

#include "base/check.h"

static bool restricted_lists(const struct spec_labels *list, const struct restriction *r)
{
    return slice_is_among(r->kind, list->of, list->n);
}

static bool restricted_is_mcp(const struct restriction *r)
{
    return slice_eq(r->kind, SLICE("mcp"));
}

static bool restricted_may_be_proxy(const struct vendor *v)
{
    static const struct slice gateways[] = {SLICE_INIT("cloudflare"), SLICE_INIT("helicone"),
                                            SLICE_INIT("requesty")};

    return v == NULL || slice_is_among(slice_str(v->name), gateways, ARRAY_LEN(gateways));
}

static bool restricted_is_met(const struct call *call, const struct candidate *c,
                              const struct restriction *r, bool is_sent)
{
    const struct view_provider *p = c->provider;

    if (r->is_label &&
        (restricted_lists(&p->spec.labels, r) || restricted_lists(&c->target->spec->labels, r))) {
        return true;
    }
    if (!is_sent) { /* The token of a server that is dropped goes nowhere. */
        return restricted_is_mcp(r) && c->lenient;
    }
    /* Many vendors have adopted the tool, and the others reject a type that they do not know. */
    if (p == call->trusted && (r->is_mcp_tool || restricted_may_be_proxy(p->vendor))) {
        return true;
    }
    return restricted_lists(&p->spec.honors, r) ||
           (p->vendor != NULL && restriction_is_known_at(r, p->vendor->name, c->dialect));
}

const struct restriction *restricted_unmet(const struct call *call, const struct candidate *c,
                                           uint32_t sent)
{
    for (uint32_t set = call->restrictions; set != 0 && c->route != NULL; set &= set - 1) {
        const uint32_t first = set & ~(set - 1);
        if (!restricted_is_met(call, c, restriction_first(first), (sent & first) != 0)) {
            return restriction_first(first);
        }
    }
    return NULL;
}

/* No translation carries a restriction. The attempt checks the body that is really sent. */
static const struct restriction *restricted_predict(const struct call *call,
                                                    const struct candidate *c)
{
    const bool is_native = c->dialect == call->req->dialect || call_is_passthrough(call);

    return restricted_unmet(call, c, is_native ? call->restrictions : 0);
}

/* If no target is known to honor the restrictions, returns the provider that the route lists first.
 * The choice depends on neither balancing nor health, so the request never moves. */
static const struct view_provider *restricted_choose_trusted(const struct call *call)
{
    const struct route_plan *p = &call->plan;
    const struct candidate *first = NULL;

    for (const struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        if (c->route == NULL) {
            continue;
        }
        if (restricted_predict(call, c) == NULL &&
            restricted_unmet(call, c, call->restrictions) == NULL) {
            return NULL;
        }
        if (c->group == 0 && c->named.n > 0 &&
            (first == NULL || (c->route == first->route && c->target < first->target))) {
            first = c;
        }
    }
    return first != NULL ? first->provider : NULL;
}

static const char *restricted_name(const struct call *call, const struct restriction *r)
{
    if (r->is_mcp_tool) {
        return "tools of the type `mcp`";
    }
    if (r->key[0] == 0) {
        return arena_printf(call->req->arena, "`%s`", r->member.p);
    }
    return arena_printf(call->req->arena, "`%s` in `%s`", r->key, r->member.p);
}

const struct restriction *restricted_prune(struct call *call, struct route_notes *notes)
{
    struct route_plan *p = &call->plan;
    const struct restriction *cause = NULL;
    struct req *r = call->req;
    size_t n = 0;

    call->restrictions =
        restriction_find(call_is_passthrough(call) ? NULL : call->scan, &r->body.data);
    if (call->restrictions == 0) {
        return NULL;
    }
    call->trusted = restricted_choose_trusted(call);
    for (const struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        const struct restriction *unmet = restricted_predict(call, c);
        /* Whether a platform's request loses its MCP servers is known only in the attempt. */
        if (unmet == NULL ||
            (c->lenient && restricted_is_mcp(unmet) && !call_is_passthrough(call))) {
            p->candidates[n++] = *c;
            continue;
        }
        cause = unmet;
        if (notes != NULL) {
            route_note(notes, c->target, "skipped: it is not known to honor %s",
                       restricted_name(call, unmet));
        }
    }
    if (cause != NULL) {
        record_why(r->record, "Targets that are not known to honor %s were skipped.",
                   restricted_name(call, cause));
    }
    p->n = p->n_all = n;
    return n == 0 ? cause : NULL;
}

const char *restricted_message(const struct call *call, const struct restriction *r)
{
    return arena_printf(call->req->arena,
                        "No available target of %s is known to honor %s in this API. Name a "
                        "provider as provider/model, or add %s to the `honors` of one that does.",
                        call->facts->model, restricted_name(call, r), r->kind.p);
}
