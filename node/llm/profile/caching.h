/* How a provider caches the prompts of a model. Pure. */
#ifndef NODE_LLM_PROFILE_CACHING_H_
#define NODE_LLM_PROFILE_CACHING_H_

#include "node/llm/profile/profile.h"

#define CACHING_SHORT_TTL_S 300
#define CACHING_HOUR_TTL_S  3600

struct caching {
    /* NONE also stands for a server about which nothing is known, which may have a cache. */
    enum profile_cache kind;
    int64_t min_tokens; /* Shorter prefixes are not cached. */
    uint32_t ttl_s;     /* How long an unused entry lasts, unless a request asks for more. */
};

/* @p comes from view_profile() or profile_find(). */
struct caching profile_caching(const struct model_profile *p);

/* For profile_find(): sets what no setting describes. @version is 506 for GPT-5.6. */
void profile_add_caching(struct model_profile *p, const struct vendor *v, enum dialect dialect,
                         int version);

#endif /* NODE_LLM_PROFILE_CACHING_H_ */
