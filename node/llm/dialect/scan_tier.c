/* Reads the options of a request that select a service tier or a region. */
#include "base/check.h"
#include "node/llm/dialect/scan.h"

#define TIER_NAME_BYTES 32

static const struct {
    const char *name;
    enum usage_tier tier;
} scan_tiers[] = {
    {"default", USAGE_TIER_STANDARD},       {"standard", USAGE_TIER_STANDARD},
    {"standard_only", USAGE_TIER_STANDARD}, {"on_demand", USAGE_TIER_STANDARD},
    {"unspecified", USAGE_TIER_STANDARD},   {"flex", USAGE_TIER_FLEX},
    {"priority", USAGE_TIER_PRIORITY},      {"fast", USAGE_TIER_PRIORITY},
    {"ultrafast", USAGE_TIER_ULTRAFAST},    {"balanced", USAGE_TIER_BALANCED},
};

/* Returns "" unless @v is a short string. */
static struct slice scan_tier_word(const struct jsonscan_value *v, char text[TIER_NAME_BYTES])
{
    size_t n;

    return jsonscan_string(v, text, TIER_NAME_BYTES, &n) == 0 ? slice_of(text, n) : SLICE("");
}

void scan_tier_named(struct chat_facts *f, struct slice name)
{
    const struct slice proto = SLICE("SERVICE_TIER_"); /* Google's enum names have this prefix. */

    if (slice_starts(name, proto)) {
        name = slice_of(name.p + proto.n, name.n - proto.n);
    }
    for (size_t i = 0; i < ARRAY_LEN(scan_tiers); i++) {
        if (slice_ieq(name, slice_str(scan_tiers[i].name))) {
            f->tier = f->likely_tier = scan_tiers[i].tier;
            if (f->tier == USAGE_TIER_FLEX || f->tier == USAGE_TIER_BALANCED) {
                f->tier = USAGE_TIER_STANDARD;
            }
            return;
        }
    }
    f->tier_open = slice_eq(name, SLICE("auto"));
    f->tier_odd = !f->tier_open;
    usage_copy_name(f->tier_odd ? name : SLICE(""), f->odd_tier, sizeof f->odd_tier);
}

void scan_tier_name(struct chat_facts *f, const struct jsonscan_value *tier)
{
    char text[TIER_NAME_BYTES];

    f->tier_open = tier->kind == JSONSCAN_ABSENT || tier->kind == JSONSCAN_NULL;
    if (!f->tier_open) {
        scan_tier_named(f, scan_tier_word(tier, text));
    }
}

void scan_tier(struct chat_scan *s)
{
    const bool anthropic = s->dialect == DIALECT_ANTHROPIC;
    struct chat_facts *f = &s->facts;
    char text[TIER_NAME_BYTES];

    scan_tier_name(f, jsonscan_get(s->json, FIELD_SERVICE_TIER));
    if (scan_given(s, FIELD_SPEED)) {
        const struct slice speed = scan_tier_word(jsonscan_get(s->json, FIELD_SPEED), text);
        if (anthropic && slice_eq(speed, SLICE("fast"))) {
            f->tier = f->likely_tier = USAGE_TIER_FAST;
        } else if (!slice_eq(speed, SLICE("standard")) && !slice_eq(speed, SLICE("default"))) {
            usage_copy_name(f->tier_odd ? SLICE("") : speed, f->odd_tier, sizeof f->odd_tier);
            f->tier_odd = true;
        }
    }
    f->may_be_us =
        anthropic && !slice_eq(scan_tier_word(jsonscan_get(s->json, FIELD_INFERENCE_GEO), text),
                               SLICE("global"));
}
