/* The input is the body of /model/new. Unless it is refused, its provider has no private address
 * and uses nothing of the node's. */
#include "base/http/url.h"
#include "base/net/listener.h"
#include "node/admin/api/adapter/adapter.h"
#include "node/gov/view/models/view_names.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void check_provider(struct call *c, const struct cmd_resource_op *op)
{
    yyjson_val *spec = adapter_parse(c, op->spec), *key = litellm_at(spec, "api_key");
    struct url url;

    ASSERT(op->kind == KIND_PROVIDER && view_provider_is_routed(op->name));
    ASSERT(url_parse(litellm_text(spec, "base_url"), &url, NULL) == 0 && !addr_is_near(url.host));
    ASSERT(litellm_at(spec, "identity") == NULL && litellm_at(spec, "allow_private") == NULL);
    ASSERT(key == NULL || (yyjson_obj_size(key) == 1 && litellm_at(key, "value") != NULL));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const struct adapter_object route = {.kind = KIND_ROUTE, .name = SLICE("id")};
    struct listing listing = {.clone = fsm_new()};
    struct strmap queued;
    struct adapter_call adapter = {.queued = &queued};
    struct call c = {.listing = &listing, .adapter = &adapter};
    yyjson_val *body;

    strmap_init(&queued);
    arena_init(&c.arena, NULL);
    c.input = (struct input){.arena = &c.arena, .ignored = SLICE("")};
    body = adapter_parse(&c, slice_of((const char *)data, n));
    if (yyjson_is_obj(body) && deployment_put(&c, &route, body) != NULL && adapter.error == NULL) {
        check_provider(&c, &c.change.ops[0]);
    }
    strmap_deinit(&queued);
    arena_deinit(&c.arena);
    fsm_free(listing.clone);
    return 0;
}
