/* Inside node/llm/translate/gemini: generateContent. */
#ifndef NODE_LLM_TRANSLATE_GEMINI_GEMINI_H_
#define NODE_LLM_TRANSLATE_GEMINI_GEMINI_H_

#include "node/llm/translate/format.h"

/* A member by its name in camel case; Google takes snake_case, too. */
yyjson_val *gemini_get(yyjson_val *obj, const char *name);

/* Signatures of other makers' thoughts stand in `thoughtSignature`, which is base64 and comes back
 * encoded anew: with the name of who made them, so that they are shown to nobody else. */
struct slice gemini_sign(struct arena *a, enum conv_maker maker, bool hidden, struct slice sign);
enum conv_maker gemini_sign_of(struct arena *a, struct slice *sign, bool *ret_hidden);
/* In the place of a signature that is lost, or that another maker's model never gave. */
#define GEMINI_SIGN_LOST "skip_thought_signature_validator"
/* SDKs write base64 with - and _, which others do not take. */
struct slice gemini_base64(struct arena *a, struct slice text);

/* contents.c */
int gemini_read_contents(struct conv *c, yyjson_val *contents);
int gemini_read_system(struct conv *c, yyjson_val *content);
/* tools.c */
int gemini_read_tools(struct conv *c, yyjson_val *tools);
int gemini_read_tool_config(struct conv *c, yyjson_val *config);
/* schema.c: Google's own schemas (OpenAPI's) as JSON Schema; in the arena. */
yyjson_val *gemini_read_schema(struct conv *c, yyjson_val *schema);
/* request.c */
int gemini_read(struct conv *c, yyjson_val *request);
/* contents_write.c */
/* @signs: the model refuses a step whose first call has no signature. */
int gemini_write_contents(struct conv *c, bool signs, struct jsonw *w);
/* request_write.c */
int gemini_write(struct conv *c, const struct translate_to *to, struct jsonw *w);
/* answer.c */
int gemini_hear(struct translate *t, struct slice event, yyjson_val *data);
int gemini_hear_whole(struct translate *t, yyjson_val *doc);
/* tell.c */
void gemini_tell(struct translate *t, const struct say *s);
void gemini_tell_whole(struct translate *t, struct jsonw *w);

/* partial.c: a call whose arguments come in pieces. False: it is whole. */
bool gemini_hear_partial(struct translate *t, unsigned choice, yyjson_val *call);

/* sources.c: {"groundingChunks": [...], "groundingSupports": [...]}, which counts bytes. */
void gemini_hear_sources(struct translate *t, unsigned choice, yyjson_val *candidate);
void gemini_tell_sources(const struct translate *t, unsigned choice, struct jsonw *w);

#endif /* NODE_LLM_TRANSLATE_GEMINI_GEMINI_H_ */
