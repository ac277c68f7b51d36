/* Internal declarations for translating to and from Anthropic's Messages API. */
#ifndef NODE_LLM_TRANSLATE_ANTHROPIC_ANTHROPIC_H_
#define NODE_LLM_TRANSLATE_ANTHROPIC_ANTHROPIC_H_

#include "node/llm/translate/core/format.h"

extern const struct format format_anthropic;

/* blocks.c */
int anthropic_read_messages(struct conv *c, yyjson_val *messages);
int anthropic_read_system(struct conv *c, yyjson_val *system);
/* blocks_write.c */
int anthropic_write_turns(struct conv *c, struct jsonw *w); /* Writes `system` and `messages`. */
/* request.c */
int anthropic_read(struct conv *c, yyjson_val *request);
/* schema.c: writes a JSON Schema reduced to what Anthropic's structured outputs accept. */
void anthropic_write_strict_schema(struct jsonw *w, const char *key, yyjson_val *schema);
/* request_write.c */
int anthropic_write(struct conv *c, const struct translate_target *to, struct jsonw *w);
/* decode.c */
int anthropic_decode(struct translate *t, struct slice event, yyjson_val *data);
int anthropic_decode_document(struct translate *t, yyjson_val *doc);
/* encode.c */
void anthropic_encode(struct translate *t, const struct emit_event *s);
void anthropic_encode_document(struct translate *t, struct jsonw *w);

/* Other vendors' signatures travel in Anthropic's `signature` field with a prefix such as
 * "quorate-google:", so that they are sent back only to their issuer. */
struct slice anthropic_signature(struct arena *a, enum conv_vendor vendor, struct slice signature);
enum conv_vendor anthropic_signature_of(struct slice *signature); /* Strips the prefix. */

/* Capabilities inferred from a model name such as claude-opus-4-6 or claude-3-5-sonnet-20241022. */
struct anthropic_model {
    bool adaptive; /* The model takes an effort level and chooses its own thinking budget. */
    bool thinks;   /* The model takes a thinking budget in tokens. */
    bool samples;  /* The model accepts temperature, top_p and top_k. */
    bool structured_output; /* The model accepts output_config.format. */
};
struct anthropic_model anthropic_model_of(struct slice name);
/* Clamps the temperature to 1, the maximum of Anthropic and Bedrock. Others allow up to 2. */
struct slice anthropic_temperature(struct slice text);
/* Maps the requested effort or budget to a level that an adaptive model accepts. */
enum conv_effort anthropic_effort(const struct conv *c, const struct anthropic_model *m);

#endif /* NODE_LLM_TRANSLATE_ANTHROPIC_ANTHROPIC_H_ */
