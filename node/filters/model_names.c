#include "node/filters/model_names.h"

#include <string.h>

#include "node/filters/compat.h"
#include "node/filters/filters.h"
#include "node/gov/view/models/view_names.h"

static bool names_find_alias(struct req *r, struct slice name, struct call_name *ret)
{
    /* The key's allowlist does not apply to the gateway's own calls. */
    const struct view_alias *a =
        view_alias_find(r->view, call_is_internal(call_of(r)) ? NULL : r->caller.key, name);

    if (a != NULL) {
        *ret = (struct call_name){a->route->name, a->of_targets};
    }
    return a != NULL;
}

/* Returns our spelling of @name, which has a slash: OpenRouter's "x-ai/grok-4", LiteLLM's
 * "litellm_proxy/chat" or "together_ai/MODEL", or Helicone's "gpt-5/openai". */
static struct slice names_respell(struct req *r, struct slice name)
{
    const size_t slash = slice_find(name, '/');
    struct slice head = slice_of(name.p, slash);
    const struct slice rest = slice_of(name.p + slash + 1, name.n - slash - 1);
    const bool is_reversed = view_provider_find(r->view, compat_vendor_name(rest)) != NULL;

    if (slice_eq(head, SLICE("litellm_proxy"))) {
        return rest;
    }
    head.n -= !is_reversed && slice_ends(head, SLICE("_ai")) ? strlen("_ai") : 0;
    return slice_str(arena_printf(r->arena, "%.*s/%.*s",
                                  SLICE_FMT(compat_vendor_name(is_reversed ? rest : head)),
                                  SLICE_FMT(is_reversed ? head : rest)));
}

static bool names_find_spelling(struct req *r, struct slice asked, struct call_name *ret,
                                enum compat_sort *sort)
{
    const struct compat_options *h = compat_filter_options(r);
    struct compat_options options = {.sort = *sort};
    struct slice name = compat_model_name(&options, asked);

    /* The compat filter reads Helicone's lists of models itself. */
    if ((h != NULL && h->gateway == COMPAT_HELICONE) || view_name_is_served(r->view, asked)) {
        return false;
    }
    if (slice_find(name, '/') < name.n && !view_name_is_served(r->view, name) &&
        view_alias_find(r->view, NULL, name) == NULL) {
        name = names_respell(r, name);
    }
    if (!names_find_alias(r, name, ret)) {
        if (name.n > CHAT_MODEL_BYTES_MAX || !view_name_is_served(r->view, name)) {
            return false;
        }
        *ret = (struct call_name){name, SLICE("")};
    }
    *sort = options.sort;
    return true;
}

/* Most names are a word, or begin with a provider. */
static bool names_may_be_spelling(const struct view *v, struct slice name)
{
    const size_t slash = slice_find(name, '/');

    return slash < name.n ? view_provider_find(v, slice_of(name.p, slash)) == NULL
                          : name.n > 0 && (name.p[0] == '@' || slice_find(name, ':') < name.n);
}

bool model_names_find(struct req *r, struct slice name, struct call_name *ret,
                      enum compat_sort *sort)
{
    return (view_has_aliases(r->view) && names_find_alias(r, name, ret)) ||
           (names_may_be_spelling(r->view, name) && names_find_spelling(r, name, ret, sort));
}

void model_names_rewrite(struct req *r)
{
    struct call *call = call_of(r);
    const struct slice asked = slice_str(call->facts->model);
    enum compat_sort sort = COMPAT_UNSORTED;
    const struct compat_state *s;
    struct compat_options *h;
    struct call_name name;

    if (!model_names_find(r, asked, &name, &sort)) {
        return;
    }
    s = filter_state(r, &compat_filter);
    h = s != NULL ? s->options : NULL;
    /* These requests name their provider or route elsewhere. */
    if (call->plan.n > 0 || call->api->resolve != NULL ||
        (h != NULL && h->provider.n + h->route.n > 0)) {
        return;
    }
    if (sort != COMPAT_UNSORTED) {
        h = h != NULL ? h : compat_filter_attach(r, COMPAT_NONE);
        h->sort = sort;
    }
    if (h != NULL) {
        h->model = arena_slice(r->arena, asked);
    }
    call_rename(call, name);
}
