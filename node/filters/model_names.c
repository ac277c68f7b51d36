/* Replaces a model name that the cluster does not serve with the one that it stands for: a route's
 * alias, or another gateway's spelling. Every later step sees only the result, so no rule can be
 * bypassed with another name. */
#include <string.h>

#include "node/filters/compat.h"
#include "node/filters/filters.h"
#include "node/gov/view/models/view_names.h"

static bool names_follow_alias(struct call *call, struct slice name)
{
    const struct req *r = call->req;
    /* The key's allowlist does not apply to the gateway's own calls. */
    const struct view_alias *a =
        view_alias_find(r->view, call_is_internal(call) ? NULL : r->caller.key, name);

    if (a != NULL) {
        call_rename(call, (struct call_name){a->route->name, a->of_targets});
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

static void names_follow_spelling(struct req *r, struct slice asked)
{
    struct compat_options options = {.sort = COMPAT_UNSORTED};
    struct slice name = arena_slice(r->arena, compat_model_name(&options, asked));

    if (slice_find(name, '/') < name.n && !view_name_is_served(r->view, name) &&
        view_alias_find(r->view, NULL, name) == NULL) {
        name = names_respell(r, name);
    }
    if (!names_follow_alias(call_of(r), name)) {
        if (name.n > CHAT_MODEL_BYTES_MAX || !view_name_is_served(r->view, name)) {
            return;
        }
        call_rename(call_of(r), (struct call_name){name, SLICE("")});
    }
    if (options.sort != COMPAT_UNSORTED) {
        const struct compat_state *s = filter_state(r, &compat_filter);

        (s != NULL ? s->options : compat_filter_attach(r, COMPAT_NONE))->sort = options.sort;
    }
}

static enum step_result names_rewrite(struct req *r)
{
    struct call *call = call_of(r);
    const char *model = call->facts->model;
    const bool may_be_spelling = model[strcspn(model, "/@:")] != 0;
    const struct compat_options *h;

    if (!may_be_spelling && !view_has_aliases(r->view)) {
        return STEP_NEXT;
    }
    /* These requests name their provider or route elsewhere. */
    h = compat_filter_options(r);
    if (call->plan.n > 0 || call->api->resolve != NULL ||
        (h != NULL && h->provider.n + h->route.n > 0)) {
        return STEP_NEXT;
    }
    const struct slice name = slice_str(model);
    /* The compat filter reads Helicone's lists of models itself. */
    if (!names_follow_alias(call, name) && may_be_spelling &&
        (h == NULL || h->gateway != COMPAT_HELICONE) &&
        view_provider_find(r->view, slice_of(model, slice_find(name, '/'))) == NULL &&
        !view_name_is_served(r->view, name)) {
        names_follow_spelling(r, name);
    }
    return STEP_NEXT;
}

const struct filter model_names_filter = {"model_names", .rewrite.run = names_rewrite};
