/* Internal declarations for converting Google's interactions. */
#ifndef NODE_LLM_TRANSLATE_INTERACTIONS_INTERACTIONS_I_H_
#define NODE_LLM_TRANSLATE_INTERACTIONS_INTERACTIONS_I_H_

#include "base/jsonw.h"
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/interactions/interactions.h"

/* A thought's `signature` is base64: of this mark, followed by an item's `encrypted_content`. */
#define INTERACTIONS_SIGNATURE_MARK "quorate:"

#define INTERACTIONS_HOSTED "only generateContent passes Google's own tools on to Gemini"

/* The conversation stays empty. It only accounts for the request's members. */
struct interactions_reader {
    struct conv conv;
    struct jsonw w;
    struct slice previous;
};

static inline struct jsonw *interactions_writer(struct conv *c)
{
    return &CONTAINER_OF(c, struct interactions_reader, conv)->w;
}

/* request.c: refuses what no model can be given, and returns Q_EINVAL. */
int interactions_refuse(struct conv *c, const char *field, const char *why);
/* Writes the definition of @tool, which has the place @at in the field @list. */
int interactions_read_tool(struct conv *c, yyjson_val *tool, const char *list, size_t at);
/* input.c */
int interactions_read_input(struct conv *c, yyjson_val *input);

#endif /* NODE_LLM_TRANSLATE_INTERACTIONS_INTERACTIONS_I_H_ */
