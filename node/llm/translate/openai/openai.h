/* Inside node/llm/translate/openai: chat completions. */
#ifndef NODE_LLM_TRANSLATE_OPENAI_OPENAI_H_
#define NODE_LLM_TRANSLATE_OPENAI_OPENAI_H_

#include "node/llm/translate/format.h"

/* messages.c */
int openai_read_messages(struct conv *c, yyjson_val *messages);
int openai_write_messages(struct conv *c, const struct translate_to *to, struct jsonw *w);
/* tools.c */
int openai_read_tools(struct conv *c, yyjson_val *tools);
int openai_read_functions(struct conv *c, yyjson_val *functions); /* The old way. */
int openai_read_choice(struct conv *c, yyjson_val *choice);
void openai_write_tools(struct conv *c, struct jsonw *w);
/* request.c */
int openai_read(struct conv *c, yyjson_val *request);
int openai_write(struct conv *c, const struct translate_to *to, struct jsonw *w);
/* answer.c */
int openai_hear(struct translate *t, struct slice event, yyjson_val *data);
int openai_hear_whole(struct translate *t, yyjson_val *doc);
/* tell.c */
void openai_tell(struct translate *t, const struct say *s);
void openai_tell_whole(struct translate *t, struct jsonw *w);

/* A source on the web: {"type": "url_citation", ...}, flat in the Responses API. @before:
 * characters that do not count. */
void openai_write_source(struct jsonw *w, const struct say_source *s, bool flat, int64_t before);
/* Gives false for sources of other kinds. */
bool openai_read_source(yyjson_val *annotation, struct say_source *ret);

/* OpenRouter's `reasoning_details`: thoughts with the signature of who made them. */
const char *openai_maker_name(enum conv_maker m);
enum conv_maker openai_maker_of(struct slice format);

#endif /* NODE_LLM_TRANSLATE_OPENAI_OPENAI_H_ */
