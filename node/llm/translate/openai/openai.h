/* Internal declarations for translating to and from OpenAI's Chat Completions API. */
#ifndef NODE_LLM_TRANSLATE_OPENAI_OPENAI_H_
#define NODE_LLM_TRANSLATE_OPENAI_OPENAI_H_

#include "node/llm/translate/core/format.h"

extern const struct format format_openai;

/* messages.c */
int openai_read_messages(struct conv *c, yyjson_val *messages);
int openai_write_messages(struct conv *c, const struct translate_target *to, struct jsonw *w);
/* tools.c */
int openai_read_tools(struct conv *c, yyjson_val *tools);
/* Reads the legacy `functions`. */
int openai_read_functions(struct conv *c, yyjson_val *functions);
int openai_read_choice(struct conv *c, yyjson_val *choice);
/* request.c */
int openai_read(struct conv *c, yyjson_val *request);
/* request_write.c */
int openai_write(struct conv *c, const struct translate_target *to, struct jsonw *w);
/* The readers of the Responses API share these. @field names the member in errors. */
void openai_read_common(struct conv *c, yyjson_val *request);
int openai_read_effort(struct conv *c, yyjson_val *v, const char *field);
int openai_read_format(struct conv *c, yyjson_val *format, yyjson_val *schema, const char *field);
void openai_read_search(struct conv *c, yyjson_val *options, const char *field);
/* Returns false if the tool's parameters are not an object. */
bool openai_read_definition(struct conv *c, struct conv_tool *t, yyjson_val *body);
/* Returns a call's `arguments` as a JSON object. Truncated arguments are wrapped as {"_raw": text},
 * so that the conversation can continue. */
struct slice openai_read_args(struct conv *c, yyjson_val *call);
void openai_read_detail(struct conv *c, struct conv_part *p, yyjson_val *obj);
/* These return false if the data is missing. */
bool openai_read_file_data(struct conv *c, struct conv_part *p, yyjson_val *file);
bool openai_read_audio_data(struct conv *c, struct conv_part *p, yyjson_val *audio);
/* decode.c */
int openai_decode(struct translate *t, struct slice event, yyjson_val *data);
int openai_decode_document(struct translate *t, yyjson_val *doc);
/* encode.c */
void openai_encode(struct translate *t, const struct emit_event *s);
void openai_encode_document(struct translate *t, struct jsonw *w);

/* Writes a "url_citation" annotation. The Responses API uses the @flat form. @before is subtracted
 * from the offsets. */
void openai_write_citation(struct jsonw *w, const struct citation *s, bool flat, int64_t before);
/* Returns false if the annotation has no URL. */
bool openai_read_citation(yyjson_val *annotation, struct citation *ret);

/* Writes an entry of OpenRouter's `reasoning_details`. SDKs merge entries with the same @index. */
void openai_write_detail(struct jsonw *w, const struct reasoning_envelope *e, struct slice text,
                         unsigned index);

#endif /* NODE_LLM_TRANSLATE_OPENAI_OPENAI_H_ */
