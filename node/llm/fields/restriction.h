/* Finds the fields with which a request restricts who may get it: residency, retention, and MCP
 * servers with their tokens. A server ignores those that it does not know, so sharing an API does
 * not mean honoring them. restriction.def has the data. Pure; fuzzed. */
#ifndef NODE_LLM_FIELDS_RESTRICTION_H_
#define NODE_LLM_FIELDS_RESTRICTION_H_

#include "node/llm/dialect/dialect.h"

struct restriction {
    struct slice member;
    const char *key;
    struct slice kind;    /* Its word in a provider's `honors`. */
    struct slice vendors; /* Separated by spaces. */
    enum { RESTRICTION_ANY_API, RESTRICTION_MESSAGES, RESTRICTION_GEMINI } api; /* Of @vendors. */
    /* The targets that it concerns: all, the vendors that it lists, or fallbacks if it is false. */
    enum { RESTRICTION_ALL, RESTRICTION_LISTED, RESTRICTION_FALLBACKS } scope;
    const char *off;  /* A value that restricts nothing, like null, false and []; or NULL. */
    bool is_label;    /* A target with @kind as a label meets it without getting the field. */
    bool is_region;   /* On a cloud platform, the endpoint decides instead of this field. */
    bool is_mcp_tool; /* It stands for a tool of the type `mcp`, wherever that is declared. */
};

/* Returns the set of restrictions in @request. @s has accepted it, or is NULL. */
uint32_t restriction_find(const struct chat_scan *s, const struct chunkq *request);
/* Returns the first of @set, which must not be empty. `set &= set - 1` removes it. */
const struct restriction *restriction_first(uint32_t set);
/* Whether @vendor is known to enforce @r in its API @d. */
bool restriction_is_known_at(const struct restriction *r, const char *vendor, enum dialect d);
/* Whether a server of @vendor, which is NULL if unknown, may pass restrictions on to another. */
bool restriction_may_be_proxy(const char *vendor);
/* Whether @vendor is known to enforce any restriction in its API @d. */
bool restriction_any_is_known_at(const char *vendor, enum dialect d);

#endif /* NODE_LLM_FIELDS_RESTRICTION_H_ */
