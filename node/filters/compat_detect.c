/* Recognizes a client of another gateway by its key, its path, its headers or its body. */
#include "node/filters/compat.h"
#include "node/filters/filters.h"
#include "node/gov/view/models/view_names.h"
#include "node/http/server/subrequest.h"
#include "node/pipeline/request/naming.h"

static bool detect_alias(struct slice path, struct arena *a, struct slice *ret)
{
    struct slice provider;
    enum compat_gateway of;

    return compat_rewrite_path(path, a, ret, &provider, &of);
}

/* Most headers are ruled out by their first three letters. */
static bool detect_is_foreign(struct slice name)
{
    char a = name.p[0], b = name.p[1], c = name.p[2];

    return (a == 'x'   ? c == 'p' || c == 'l' || c == 'o' || c == 't'
            : a == 'h' ? b != 'o'
                       : a == 'c' && b == 'f') &&
           compat_is_header(name);
}

static enum step_result detect_in_head(struct req *r)
{
    const struct headers *from = &exchange_request(r->exchange)->headers;
    struct slice provider = SLICE(""), path;
    enum compat_gateway of = COMPAT_NONE;
    bool foreign = r->alias.n > 0 && compat_rewrite_path(r->alias, r->arena, &path, &provider, &of);
    bool is_declared = of == COMPAT_OPENROUTER;
    struct compat_options *h;

    if (r->caller.key->spec.client == SPEC_CLIENT_LITELLM &&
        (of == COMPAT_NONE || of == COMPAT_LITELLM) && !subrequest_is_internal(r->exchange)) {
        of = COMPAT_LITELLM;
        foreign = is_declared = true;
    }
    if (r->alias.n > 0 && !foreign && slice_ends(exchange_request(r->exchange)->path, r->alias)) {
        of = COMPAT_LITELLM; /* The path came without /v1. */
        foreign = true;
    }
    for (size_t i = 0; i < from->n; i++) {
        const struct header *one = &from->v[i];

        if (slice_eq(one->name, SLICE("x-openwebui-user-id"))) {
            naming_offer_user(r, NAMING_APPLICATION_HEADER, one->value);
        } else if (one->name.n >= 7 && detect_is_foreign(one->name)) {
            foreign = true;
        }
    }
    if (!foreign) {
        return STEP_NEXT;
    }
    h = compat_filter_attach(r, of);
    h->provider = provider;
    h->is_declared = is_declared;
    for (size_t i = 0; i < from->n; i++) {
        compat_read_header(h, from->v[i].name, from->v[i].value);
    }
    for (size_t i = 0; r->caller.key->spec.user_header.n > 0 && i < from->n; i++) {
        if (slice_ieq(from->v[i].name, r->caller.key->spec.user_header)) {
            compat_add_user(h, from->v[i].value);
        }
    }
    naming_offer_user(r, NAMING_GATEWAY_HEADER, h->user.n > 0 ? h->user : h->users.v[0]);
    for (size_t i = 0; i < h->n_tags; i++) {
        naming_offer_tag(r, h->tag_names[i], h->tag_values[i]);
    }
    return STEP_NEXT;
}

/* Providers use LiteLLM's field names too. The fields are meant for the gateway if they name a
 * prompt or guardrail that exists here. */
static bool detect_names_resource(const struct req *r, yyjson_val *body)
{
    yyjson_val *one, *guards = yyjson_obj_get(body, "guardrails");
    bool ours = view_prompt_find(r->view, r->caller.key,
                                 json_slice(yyjson_obj_get(body, "prompt_id"))) != NULL;
    size_t i, n;

    yyjson_arr_foreach(guards, i, n, one)
    {
        yyjson_obj_iter it = yyjson_obj_iter_with(one); /* An item is "name" or {"name": ...}. */
        yyjson_val *name = yyjson_is_obj(one) ? yyjson_obj_iter_next(&it) : one;
        ours = ours || view_guard_exists(r->view, json_slice(name));
    }
    return ours;
}

static bool detect_controls_cache(yyjson_val *body)
{
    return yyjson_is_obj(yyjson_obj_get(body, "cache")) ||
           yyjson_is_false(yyjson_obj_get(body, "caching"));
}

/* LiteLLM's cache controls are meant for the gateway if the route has a cache. */
static bool detect_may_control_cache(struct req *r)
{
    struct body_iter it;
    bool may = false;

    if (!view_name_is_cached(r->view, r->caller.key, slice_str(call_of(r)->facts->model)) ||
        call_is_passthrough(call_of(r))) {
        return false;
    }
    for (body_iter_init(&it, req_body(r)); !may && body_next(&it);) {
        may = slice_starts(it.key, SLICE("cach"));
    }
    return may;
}

static enum step_result detect_in_body(struct req *r)
{
    /* A body that was expanded from a stored prompt is not the client's own. */
    bool names = call_of(r)->facts->litellm && r->log.prompt.n == 0;
    bool caches = detect_may_control_cache(r);
    yyjson_doc *doc = NULL;

    if (!(names || caches) || compat_filter_options(r) != NULL) {
        return STEP_NEXT;
    }
    if (json_parse_loose_raw(body_text(req_body(r), BODY_SETTINGS, r->arena), &doc) == 0 &&
        ((names && detect_names_resource(r, yyjson_doc_get_root(doc))) ||
         (caches && detect_controls_cache(yyjson_doc_get_root(doc))))) {
        (void)compat_filter_attach(r, COMPAT_LITELLM);
    }
    yyjson_doc_free(doc);
    return STEP_NEXT;
}

const struct filter compat_detect_filter = {"compat_detect", .alias = detect_alias,
                                            .request.run = detect_in_head,
                                            .rewrite.run = detect_in_body};
