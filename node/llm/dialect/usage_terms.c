/* What a response says about its price: the service tier, and the provider's own figure. */
#include "base/check.h"
#include "base/json.h"
#include "base/money.h"
#include "node/llm/dialect/usage.h"

/* Other names, such as "auto", leave the tier open. */
enum usage_tier usage_tier_named(struct slice service_tier, enum usage_tier otherwise)
{
    static const struct {
        struct slice name;
        enum usage_tier tier;
    } names[] = {{SLICE_INIT("default"), USAGE_TIER_STANDARD},
                 {SLICE_INIT("standard"), USAGE_TIER_STANDARD},
                 {SLICE_INIT("on_demand"), USAGE_TIER_STANDARD},
                 {SLICE_INIT("ON_DEMAND"), USAGE_TIER_STANDARD},
                 {SLICE_INIT("PROVISIONED_THROUGHPUT"), USAGE_TIER_STANDARD},
                 {SLICE_INIT("priority"), USAGE_TIER_PRIORITY},
                 {SLICE_INIT("fast"), USAGE_TIER_PRIORITY},
                 {SLICE_INIT("ON_DEMAND_PRIORITY"), USAGE_TIER_PRIORITY},
                 {SLICE_INIT("flex"), USAGE_TIER_FLEX},
                 {SLICE_INIT("ON_DEMAND_FLEX"), USAGE_TIER_FLEX},
                 {SLICE_INIT("batch"), USAGE_TIER_BATCH},
                 {SLICE_INIT("ultrafast"), USAGE_TIER_ULTRAFAST},
                 {SLICE_INIT("balanced"), USAGE_TIER_BALANCED}};

    for (size_t i = 0; service_tier.n > 0 && i < ARRAY_LEN(names); i++) {
        if (slice_eq(service_tier, names[i].name)) {
            return names[i].tier;
        }
    }
    return otherwise;
}

void usage_read_tier(struct chat_usage *u, struct slice service_tier)
{
    /* These leave the tier open, or name capacity that was paid for in advance. */
    static const struct slice plain[] = {SLICE_INIT("auto"),
                                         SLICE_INIT("unspecified"),
                                         SLICE_INIT("SERVICE_TIER_UNSPECIFIED"),
                                         SLICE_INIT("TRAFFIC_TYPE_UNSPECIFIED"),
                                         SLICE_INIT("scale"),
                                         SLICE_INIT("reserved"),
                                         SLICE_INIT("provisioned")};
    const enum usage_tier none = USAGE_TIER_OFF_PEAK; /* No response names it. */
    enum usage_tier tier;

    if (service_tier.n == 0) {
        return;
    }
    tier = usage_tier_named(service_tier, none);
    if (tier != none) {
        u->tier = tier;
        u->odd_tier[0] = 0;
        u->odd_times = 0;
    } else if (!slice_is_among(service_tier, plain, ARRAY_LEN(plain))) {
        usage_copy_name(service_tier, u->odd_tier, sizeof u->odd_tier);
    }
}

static bool usage_amount(yyjson_val *v, int decimals, i128 *ret)
{
    return yyjson_is_raw(v) &&
           amount_parse_number(slice_of(yyjson_get_raw(v), yyjson_get_len(v)), decimals, ret) == 0;
}

static yyjson_val *usage_member(yyjson_val *obj, struct slice path)
{
    const size_t dot = slice_find(path, '.');
    yyjson_val *v = yyjson_obj_getn(obj, path.p, dot);

    return dot < path.n ? usage_member(v, slice_of(path.p + dot + 1, path.n - dot - 1)) : v;
}

void usage_read_cost(struct chat_usage *u, struct slice usage, const char *member, int decimals)
{
    i128 cost, own = 0;
    yyjson_doc *doc;
    yyjson_val *root;

    if (json_parse_loose_raw(usage, &doc) != 0) {
        return;
    }
    root = yyjson_doc_get_root(doc);
    if (usage_amount(usage_member(root, slice_str(member)), decimals, &cost) && cost >= 0) {
        /* OpenRouter with a key of one's own: its maker's bill comes on top of its fee. */
        if (yyjson_is_true(yyjson_obj_get(root, "is_byok"))) {
            (void)usage_amount(
                yyjson_obj_get(yyjson_obj_get(root, "cost_details"), "upstream_inference_cost"),
                decimals, &own);
        }
        u->cost_told = true;
        u->cost_pusd = i128_to_i64_sat(cost + i128_max(own, 0));
    }
    yyjson_doc_free(doc);
}
