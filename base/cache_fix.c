#include "base/cache_fix.h"

#include <string.h>

#include "base/check.h"

/* The dashboard has the same advice, in ui/src/features/misses/causes.ts. */
static const char *const cache_fixes[][2] = {
    {"system_changed", "Move text that varies, such as the time, into the last message."},
    {"tools_changed", "Send the same tools in the same order in every request."},
    {"model_changed", "Keep one model per conversation; on a route, set sticky: prefix."},
    {"messages_changed", "Only append messages, and trim the history rarely, in large steps."},
    {"parameters_changed", "Keep reasoning, tool choice, output format and cache key the same."},
    {"expired", "Ask for a longer lifetime, such as prompt_cache.ttl: 1h on the route."},
    {"too_short", "Lengthen the repeated part, or use a model with a lower minimum."},
    {"not_marked", "Add cache marks, or set prompt_cache.marks: always on the route."},
    {"account_changed", "Keep conversations on one account with sticky: prefix on the route."},
    {"failover", "Fix the target that failed, or raise its limits."},
    {"gateway_changed", "Change routes, guardrails and stored prompts less often."},
    {"never_read", "Mark only what later requests repeat, such as the system prompt."},
    {"unexplained", "If it is frequent, ask the provider or enlarge the server's cache."}};

const char *cache_fix(const char *cause)
{
    for (size_t i = 0; i < ARRAY_LEN(cache_fixes); i++) {
        if (strcmp(cause, cache_fixes[i][0]) == 0) {
            return cache_fixes[i][1];
        }
    }
    return "";
}
