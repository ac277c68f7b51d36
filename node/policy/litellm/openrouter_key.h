/* Describes the limit and the usage of a key as OpenRouter does. Thread: any. */
#ifndef NODE_POLICY_LITELLM_OPENROUTER_KEY_H_
#define NODE_POLICY_LITELLM_OPENROUTER_KEY_H_

#include "node/policy/litellm/litellm_key.h"
#include "raft/usage/usage_scan.h"

struct openrouter_usage { /* The amounts charged. The periods are in UTC. */
    i128 total, daily, weekly, monthly;
    uint32_t last_hour;
};

void openrouter_key_count(struct openrouter_usage *u, const struct usage_row *r, int64_t now_ms);
/* These write members of an open object. The second gives @json to the space-separated @names:
 * OpenRouter's SDKs require many members that mean nothing here. */
void openrouter_key_write(struct jsonw *w, const struct litellm_key_budget *b,
                          const struct openrouter_usage *u);
void openrouter_key_fill(struct jsonw *w, const char *names, const char *json);

#endif /* NODE_POLICY_LITELLM_OPENROUTER_KEY_H_ */
