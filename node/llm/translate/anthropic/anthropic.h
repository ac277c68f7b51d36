/* Inside node/llm/translate/anthropic: Messages. */
#ifndef NODE_LLM_TRANSLATE_ANTHROPIC_ANTHROPIC_H_
#define NODE_LLM_TRANSLATE_ANTHROPIC_ANTHROPIC_H_

#include "node/llm/translate/format.h"

/* blocks.c */
int anthropic_read_messages(struct conv *c, yyjson_val *messages);
int anthropic_read_system(struct conv *c, yyjson_val *system);
/* blocks_write.c */
int anthropic_write_turns(struct conv *c, struct jsonw *w); /* `system` and `messages`. */
/* request.c */
int anthropic_read(struct conv *c, yyjson_val *request);
/* schema.c: a JSON Schema as Anthropic's structured outputs take it. */
void anthropic_write_form(struct jsonw *w, const char *key, yyjson_val *schema);
/* request_write.c */
int anthropic_write(struct conv *c, const struct translate_to *to, struct jsonw *w);
/* answer.c */
int anthropic_hear(struct translate *t, struct slice event, yyjson_val *data);
int anthropic_hear_whole(struct translate *t, yyjson_val *doc);
/* tell.c */
void anthropic_tell(struct translate *t, const struct say *s);
void anthropic_tell_whole(struct translate *t, struct jsonw *w);

/* Signatures of other makers' thoughts stand in Anthropic's own field; "quorate-google:..." tells
 * whose they are, so that they are shown to nobody else. */
struct slice anthropic_sign(struct arena *a, enum conv_maker maker, struct slice sign);
enum conv_maker anthropic_sign_of(struct slice *sign); /* Cuts the name off. */

/* What a model takes, by its name: claude-opus-4-6, claude-3-5-sonnet-20241022, ... */
struct anthropic_model {
    bool adaptive; /* Decides itself how much to think, given an effort. */
    bool thinks;   /* Given a number of tokens. */
    bool samples;  /* Takes temperature, top_p, top_k. */
    bool forms;    /* output_config.format */
};
struct anthropic_model anthropic_model_of(struct slice name);
/* At most 1, where others go up to 2; Bedrock's Converse has the same bound. */
struct slice anthropic_temperature(struct slice text);
/* How hard an adaptive model is to think, in words that it knows. */
enum conv_effort anthropic_effort(const struct conv *c, const struct anthropic_model *m);

#endif /* NODE_LLM_TRANSLATE_ANTHROPIC_ANTHROPIC_H_ */
