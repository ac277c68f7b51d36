/* Classifies the items of a conversation by items.def, and finds the tools that they declare.
 * Budgets, guardrails, retries, the cache and translation all ask here. Thread: any. */
#ifndef NODE_LLM_DIALECT_ITEMS_H_
#define NODE_LLM_DIALECT_ITEMS_H_

#include "base/json.h"
#include "node/llm/dialect/dialect.h"

enum items_kind {
    ITEMS_UNKNOWN,
    ITEMS_MESSAGE,
    ITEMS_CONTENT,
    ITEMS_REASONING,

    /* The client runs these tools. */
    ITEMS_CALL,
    ITEMS_RESULT,
    ITEMS_BUILT_IN_CALL, /* The vendor defines the tool, or asks for an approval. */
    ITEMS_BUILT_IN_RESULT,
    ITEMS_TOOL_SEARCH,

    /* These change what the model is offered, from their place on. */
    ITEMS_FOUND_TOOLS,
    ITEMS_TOOLS,
    ITEMS_SETTINGS,

    /* These say what the provider has done, and ask for nothing. */
    ITEMS_TIME,    /* It has told the model the time. */
    ITEMS_RECORD,  /* The following message has what came of it, so another model can do without. */
    ITEMS_LISTING, /* The same for the `tools` that an MCP server has offered. */
    ITEMS_HOSTED,  /* Any other call or result of a hosted tool. */
    ITEMS_IMAGE,
    ITEMS_REFERENCE, /* It stands for an item that the provider stores. */
    ITEMS_COMPACTION
};

enum items_kind items_kind_of(struct slice type);

/* Whether an item of @kind in a response waits for the client. */
static inline bool items_is_call(enum items_kind kind)
{
    return kind == ITEMS_CALL || kind == ITEMS_BUILT_IN_CALL || kind == ITEMS_TOOL_SEARCH;
}

/* Visits the definitions in the `tools` of @holder, which is a list or an update of one. Every
 * value of a duplicate key counts. */
typedef void (*items_tool_cb)(void *arg, yyjson_val *tool);
void items_each_tool(yyjson_val *holder, items_tool_cb cb, void *arg);

/* Returns the types of the request's items that the table lacks, separated by spaces. They come
 * from the client, so only a few short identifiers are among them. */
struct slice items_unknown_in(const struct chat_scan *s);

#endif /* NODE_LLM_DIALECT_ITEMS_H_ */
