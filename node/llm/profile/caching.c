#include "node/llm/profile/caching.h"

#include <string.h>

#include "base/spec/vendor/vendor.h"

#define CACHING_USUAL_MIN_TOKENS 1024
#define CACHING_BREAKPOINT_TTL_S 1800

static bool caching_is(const struct vendor *v, const char *name)
{
    return v != NULL && strcmp(v->name, name) == 0;
}

void profile_add_caching(struct model_profile *p, const struct vendor *v, enum dialect dialect,
                         int version)
{
    p->cache_ttl_s = CACHING_SHORT_TTL_S;
    if (caching_is(v, "deepseek")) { /* It ignores marks, and keeps entries for "a few hours". */
        p->cache = PROFILE_CACHE_AUTOMATIC;
        p->cache_min_tokens = 64;
        p->cache_ttl_s = CACHING_HOUR_TTL_S;
    } else if (strcmp(p->family, "gpt") == 0 && version >= 506) {
        p->cache_breakpoints = dialect == DIALECT_OPENAI || dialect == DIALECT_RESPONSES;
        p->cache_ttl_s = CACHING_BREAKPOINT_TTL_S;
    } else if (strcmp(p->family, "qwen") == 0 && dialect == DIALECT_OPENAI &&
               (caching_is(v, "alibaba") || caching_is(v, "openrouter"))) {
        p->cache_takes_marks = true;
        p->cache_marks_max = 4;
    }
}

struct caching profile_caching(const struct model_profile *p)
{
    return (struct caching){
        .kind = p->cache,
        .min_tokens = p->cache_min_tokens > 0 ? p->cache_min_tokens : CACHING_USUAL_MIN_TOKENS,
        .ttl_s = p->cache == PROFILE_CACHE_MARKS ? CACHING_SHORT_TTL_S : p->cache_ttl_s};
}
