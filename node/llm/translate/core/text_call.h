/* Turns structured output into the tool call that it stands for (see fit/forced.c). */
#ifndef NODE_LLM_TRANSLATE_CORE_TEXT_CALL_H_
#define NODE_LLM_TRANSLATE_CORE_TEXT_CALL_H_

#include "base/buf.h"
#include "node/llm/translate/core/emit.h"

/* The members of an envelope: the name of a tool, and its arguments as a string of JSON. */
#define TEXT_CALL_TOOL      "tool"
#define TEXT_CALL_ARGUMENTS "arguments_json"

struct translate;

enum text_call_treatment {
    TEXT_CALL_BLANK,    /* There has been only white space. */
    TEXT_CALL_STREAMED, /* The text goes to the client as arguments. */
    TEXT_CALL_HELD,     /* The text waits for the end of the choice. */
    TEXT_CALL_PROSE     /* The text is no call, as in a refusal. */
};

struct text_call {
    struct slice *tools; /* The provider's names of those that the text may call. */
    size_t n_tools;
    bool has_envelope; /* Otherwise the text is the arguments of the only tool. */
    bool may_call;     /* The model may make real calls, which then replace the text. */
    struct text_call_choice {
        enum text_call_treatment treatment;
        struct buf text;
    } choices[CONV_CHOICES_MAX];
};

/* Makes room for @tools_max names. It holds nothing outside @a until it has been fed. */
struct text_call *text_call_new(struct arena *a, size_t tools_max);
void text_call_deinit(struct text_call *call);
/* Returns false if the client is to get @text as text. */
bool text_call_feed(struct translate *t, unsigned choice, int64_t key, struct slice text);
void text_call_finish(struct translate *t, unsigned choice, enum stop_reason end);

#endif /* NODE_LLM_TRANSLATE_CORE_TEXT_CALL_H_ */
