/* Internal declarations for translating to and from Gemini's generateContent API. */
#ifndef NODE_LLM_TRANSLATE_GEMINI_GEMINI_H_
#define NODE_LLM_TRANSLATE_GEMINI_GEMINI_H_

#include "node/llm/translate/core/format.h"

extern const struct format format_gemini;

/* Other vendors' signatures travel in `thoughtSignature` with a vendor prefix, so that they are
 * sent back only to their issuer. The result is base64 because SDKs decode and re-encode the
 * field. */
struct slice gemini_signature(struct arena *a, enum conv_vendor vendor, bool redacted,
                              struct slice signature);
enum conv_vendor gemini_signature_of(struct arena *a, struct slice *signature, bool *ret_hidden);
/* Converts the URL-safe base64 of Google's SDKs to the standard alphabet. */
struct slice gemini_base64(struct arena *a, struct slice text);

/* contents.c */
int gemini_read_contents(struct conv *c, yyjson_val *contents);
int gemini_read_system(struct conv *c, yyjson_val *content);
/* tools.c */
int gemini_read_tools(struct conv *c, yyjson_val *tools);
int gemini_read_tool_config(struct conv *c, yyjson_val *config);
/* schema.c: converts Google's OpenAPI-style schema to JSON Schema, allocated in the arena. */
yyjson_val *gemini_read_schema(struct conv *c, yyjson_val *schema);
/* request.c */
int gemini_read(struct conv *c, yyjson_val *request);
/* contents_write.c */
/* Set @needs_signatures if the model requires a signature on the first tool call of each turn. */
void gemini_write_contents(const struct conv *c, bool needs_signatures, struct jsonw *w);
/* request_write.c */
int gemini_write(struct conv *c, const struct translate_target *to, struct jsonw *w);
/* decode.c */
int gemini_decode(struct translate *t, struct slice event, yyjson_val *data);
int gemini_decode_document(struct translate *t, yyjson_val *doc);
/* encode.c */
void gemini_encode(struct translate *t, const struct emit_event *s);
void gemini_encode_document(struct translate *t, struct jsonw *w);

/* partial.c: decodes a `functionCall`, whose arguments may be streamed. */
void gemini_decode_call(struct translate *t, unsigned choice, yyjson_val *call,
                        struct slice signature);
/* Ends the call whose arguments are being streamed, if there is one. */
void gemini_end_partial(struct translate *t, unsigned choice, bool complete);

/* citations.c: converts `groundingMetadata`, whose offsets count bytes. */
void gemini_decode_citations(struct translate *t, unsigned choice, yyjson_val *candidate);
void gemini_encode_citations(const struct translate *t, unsigned choice, struct jsonw *w);

#endif /* NODE_LLM_TRANSLATE_GEMINI_GEMINI_H_ */
