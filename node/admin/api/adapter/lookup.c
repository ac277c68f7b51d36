/* Finds resources by LiteLLM's ids. */
#include "node/admin/api/adapter/adapter.h"
#include "raft/state/fsm_annotation.h"

bool adapter_next(struct call *c, enum kind k, const char *annotation, struct slice value,
                  struct adapter_object *at)
{
    struct fsm_annotation a = {k, slice_str(annotation),
                               value.n > 0 ? value : adapter_note(at, annotation), at->name};

    while (plan_affords(c, 0) && fsm_annotation_next(listing_fsm(c), &a, value.n > 0)) {
        if (subtree_shows(c, k, a.name) && adapter_get(c, k, arena_slice(&c->arena, a.name), at)) {
            const struct slice text = adapter_note(at, annotation);

            if (value.n > 0 ? slice_eq(text, value) : text.n > 0) {
                return true;
            }
        }
    }
    return false;
}

bool adapter_find(struct call *c, enum kind k, struct slice id, struct adapter_object *ret)
{
    const struct slice name = litellm_stable_name(&c->arena, id);

    /* The stable name comes first, so that a copy with the same annotations cannot take over. */
    if (subtree_shows(c, k, name) && adapter_get(c, k, name, ret) && slice_eq(ret->id, id)) {
        return true;
    }
    *ret = (struct adapter_object){.kind = k};
    if (id.n > 0 && adapter_next(c, k, LITELLM_ID, id, ret)) {
        return true;
    }
    *ret = (struct adapter_object){k, name, id, NULL};
    return false;
}

bool adapter_find_any(struct call *c, enum kind k, struct slice id, struct adapter_object *ret)
{
    const struct slice within = c->within;
    bool exists;

    c->within = SLICE("");
    exists = adapter_find(c, k, id, ret);
    c->within = within;
    return exists;
}
