#include "node/llm/translate/core/billing.h"

#include "base/jsonw.h"
#include "node/llm/translate/core/take.h"

void billing_read_tier(struct conv *c, yyjson_val *request, const char *field)
{
    const struct slice tier = take_str(c, request, field);

    if (tier.n > 0 && !slice_eq(tier, SLICE("auto"))) { /* That is the default everywhere. */
        c->billing.tier = tier;
        c->billing.tier_field = field;
    }
}

void billing_read_openai(struct conv *c, yyjson_val *request)
{
    yyjson_val *options = take_peek(c, request, "prompt_cache_options");

    billing_read_tier(c, request, "service_tier");
    c->billing.cache_key = take_str(c, request, "prompt_cache_key");
    c->billing.cache_retention = take_str(c, request, "prompt_cache_retention");
    c->billing.cache_mode = take_str(c, options, "mode");
    c->billing.cache_ttl = take_str(c, options, "ttl");
}

void billing_end_reading(struct conv *c)
{
    c->billing.no_cache_writes = slice_eq(c->billing.cache_mode, SLICE("explicit")) &&
                                 !c->billing.breakpoints && !c->cache_breakpoint;
}

static void billing_write_text(struct jsonw *w, const char *key, struct slice text)
{
    if (text.n > 0) {
        jsonw_kslice(w, key, text);
    }
}

void billing_write_tier(const struct conv *c, struct jsonw *w, const char *key)
{
    billing_write_text(w, key, c->billing.tier);
}

void billing_write_openai(const struct conv *c, struct jsonw *w)
{
    const struct conv_billing *b = &c->billing;

    billing_write_tier(c, w, "service_tier");
    billing_write_text(w, "prompt_cache_key", b->cache_key);
    billing_write_text(w, "prompt_cache_retention", b->cache_retention);
    if (b->cache_mode.n > 0 || b->cache_ttl.n > 0) {
        jsonw_key(w, "prompt_cache_options");
        jsonw_obj(w);
        billing_write_text(w, "mode", b->cache_mode);
        billing_write_text(w, "ttl", b->cache_ttl);
        jsonw_obj_end(w);
    }
    if (b->metadata != NULL) {
        conv_write(w, "metadata", b->metadata);
    }
}

void billing_write_mark(const struct conv *c, struct jsonw *w, const struct conv_part *p)
{
    if (p == NULL || !p->cache_breakpoint) {
        return;
    }
    if (c->billing.breakpoints) {
        jsonw_kraw(w, "prompt_cache_breakpoint",
                   p->cache_long ? SLICE("{\"mode\":\"explicit\",\"ttl\":\"12h\"}")
                                 : SLICE("{\"mode\":\"explicit\"}"));
    } else {
        conv_write_mark(w, true, p->cache_long);
    }
}
