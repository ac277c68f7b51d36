/* Inside node/llm/translate/responses: OpenAI's Responses API. */
#ifndef NODE_LLM_TRANSLATE_RESPONSES_RESPONSES_H_
#define NODE_LLM_TRANSLATE_RESPONSES_RESPONSES_H_

#include "node/llm/translate/format.h"

/* items.c */
int responses_read_input(struct conv *c, yyjson_val *input);
int responses_read_instructions(struct conv *c, yyjson_val *instructions);
/* items_write.c */
int responses_write_input(struct conv *c, struct jsonw *w);
/* tools.c */
/* Groups are known here alone: to others a tool has the name of its group before its own, unless
 * that is too long for them. */
struct slice responses_tool_name(struct conv *c, struct slice space, struct slice name);
int responses_read_tools(struct conv *c, yyjson_val *tools);
int responses_read_choice(struct conv *c, yyjson_val *choice);
void responses_write_tools(const struct conv *c, struct jsonw *w);
/* request.c */
int responses_read(struct conv *c, yyjson_val *request);
int responses_write(struct conv *c, const struct translate_to *to, struct jsonw *w);
/* answer.c */
int responses_hear(struct translate *t, struct slice event, yyjson_val *data);
int responses_hear_whole(struct translate *t, yyjson_val *doc);
/* tell.c */
void responses_tell(struct translate *t, const struct say *s);
void responses_tell_whole(struct translate *t, struct jsonw *w);
/* tell_items.c: the item number @at of an answer; @done: with what it holds. */
void responses_item(const struct translate *t, struct jsonw *w, const struct said *p, unsigned at,
                    bool done);
/* Behind a call: what its maker wants to see again with it. */
void responses_call_sign(const struct translate *t, struct jsonw *w, const struct said *p,
                         unsigned at);
void responses_output(const struct translate *t, struct jsonw *w);
void responses_item_id(const struct translate *t, struct jsonw *w, const char *key,
                       enum conv_kind kind, unsigned at);
const char *responses_part_type(enum conv_kind kind); /* "output_text" */
/* What stands beside a text: its sources, and how likely its tokens were. */
void responses_beside(struct jsonw *w, const struct said *p, bool done);

/* `encrypted_content` is OpenAI's own; of other makers it is "quorate-google:...", so that it is
 * shown to nobody else. */
enum responses_sign { RESPONSES_SIGN, RESPONSES_SIGN_HIDDEN, RESPONSES_SIGN_CALL };
struct slice responses_sign(struct arena *a, enum conv_maker maker, enum responses_sign kind,
                            struct slice sign);
/* Cuts the name off. */
enum conv_maker responses_sign_of(struct slice *sign, enum responses_sign *ret_kind);

#endif /* NODE_LLM_TRANSLATE_RESPONSES_RESPONSES_H_ */
