/* The texts of a JSON document, one after another, each of which may be replaced; all other bytes
 * stay as they are. It knows no dialect: what is not known to be a name is a text. */
#ifndef NODE_POLICY_GUARDRAILS_DOC_H_
#define NODE_POLICY_GUARDRAILS_DOC_H_

#include "base/buf.h"
#include "base/json.h"

struct silence;

enum doc_kind {
    DOC_REQUEST,
    DOC_ANSWER,
    DOC_EVENT /* Some of its texts go on in the next event. */
};

#define DOC_WORD_BYTES 32
/* A text, or a part of one. */
struct doc_text {
    struct slice text;
    bool part, ends; /* It goes on, unless the event says that it ends. */
    uint64_t line;   /* The same for all parts of a text. */
    /* Of a part: what it takes to write another one. */
    char key[DOC_WORD_BYTES], type[DOC_WORD_BYTES]; /* "arguments"; Anthropic: "text_delta". */
    char index[8], tool[8]; /* Of the choice or block; of the call or thought, "" none. */
    const char *within;     /* The member that holds it: "delta", "function"; "" another one. */
    bool thought;
    bool data;         /* Within arguments or a result that are an object. */
    struct slice name; /* Of its member, if it is a value there. */
    size_t at;         /* In the document. */
};
struct doc_edit {
    enum doc_kind kind;
    bool hide_tokens; /* Lists of single tokens tell what their text does not. */
    bool members;     /* Of data: names of members and numbers are texts, too. */
    bool echoes;      /* What an answer repeats of its request is told, too. */
    int64_t number;   /* What is added to each `sequence_number`. */
    /* Appends what takes its place. False: the document may not pass. */
    bool (*on_text)(void *arg, const struct doc_text *t, struct buf *out);
    /* The choice of that index has a reason to end; told before its texts. May be NULL. */
    void (*on_end)(void *arg, const char *index);
    struct silence *silence; /* Hears of all objects. May be NULL. */
    void *arg;
    /* Where it was refused: "messages.3". */
    char where[64];
};

struct slice doc_raw(yyjson_val *v); /* A text, or a number as it was written. */

enum doc_is { DOC_SAME, DOC_CHANGED, DOC_REFUSED, DOC_ODD };
/* DOC_CHANGED: @out has the new one; else it is as it was. */
enum doc_is doc_edit(struct doc_edit *e, struct slice json, struct buf *out);

#endif /* NODE_POLICY_GUARDRAILS_DOC_H_ */
