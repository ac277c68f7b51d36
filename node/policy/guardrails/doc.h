/* Visits the texts of a JSON request, response or event in order, and lets a callback replace each
 * one. All other bytes stay unchanged. It works for every dialect, because any string that is not
 * known to be an identifier or a constant counts as text. So does a decoded text file. */
#ifndef NODE_POLICY_GUARDRAILS_DOC_H_
#define NODE_POLICY_GUARDRAILS_DOC_H_

#include "base/body/tree.h"
#include "node/policy/guardrails/doc_paths.h"
#include "node/policy/guardrails/turns.h"

struct empty_response;

enum doc_kind {
    DOC_REQUEST,
    DOC_RESPONSE,
    DOC_EVENT /* A stream event; some of its texts continue in the next one. */
};

#define DOC_WORD_BYTES 32
#define DOC_TYPE_BYTES 64 /* It holds "response.function_call_arguments.delta". */
/* A text, or one fragment of a streamed text. */
struct doc_text {
    struct slice text;
    bool part, ends;  /* Whether this is a fragment, and whether it is the last one. */
    uint64_t text_id; /* Identifies the text that a fragment belongs to. */
    /* The next four lines locate a fragment, so that an event with more text can be synthesized. */
    char key[DOC_WORD_BYTES], type[DOC_TYPE_BYTES]; /* For example "arguments", and "text_delta". */
    /* The choice or block, and the tool call or reasoning item ("" if none). */
    char index[8], tool[8];
    const struct doc_path *path; /* NULL unless it is a fragment. */
    bool reasoning;
    bool is_attached;         /* It is the decoded content of a file. */
    bool data;                /* Inside tool arguments or a tool result that is a JSON object. */
    struct slice name;        /* The member name, if `data` is set and this is a value. */
    size_t at;                /* The byte offset in the document. */
    bool is_signed;           /* A change voids the signature of its block (blocks.h). */
    struct turns_place place; /* In a request, with doc_edit.places. */
    struct slice after;       /* With doc_edit.seams: how the next blocks continue the text. */
};
/* The number at the offset @at stands for @n messages that have been left out of their list. */
struct doc_gap {
    size_t at, n;
};

/* When to blank the log probabilities, whose tokens would leak redacted text. */
enum doc_logprobs { DOC_LOGPROBS_KEEP, DOC_LOGPROBS_HIDE_IF_EDITED, DOC_LOGPROBS_HIDE };

struct doc_edit {
    enum doc_kind kind;
    enum dialect dialect; /* Of an event; it may be DOC_ANY_DIALECT. */
    enum doc_logprobs logprobs;
    bool only_reads; /* Ignore the replacements. */
    bool
        holds_back; /* A fragment can differ only by what waits, so on_signature() alone decides. */
    bool members;   /* In tool data, also visit member names and numbers. */
    bool echoes;    /* Also visit what a response repeats from its request. */
    bool definitions;   /* In a request, also visit tools, schemas and names. */
    bool places, seams; /* Set doc_text.place and doc_text.after. */
    int64_t number;     /* Added to each `sequence_number`. */
    /* Appends the replacement for @t to @out. Returns false to block the document. */
    bool (*on_text)(void *arg, const struct doc_text *t, struct buf *out);
    /* Called for a file of a request that is not text, or not inline. Only the position is set in
     * @t. Returns false to block the document. May be NULL. */
    bool (*on_file)(void *arg, const struct doc_text *t, bool is_image);
    /* Called when choice @index has a finish reason, before its texts are visited. May be NULL. */
    void (*on_end)(void *arg, const char *index);
    /* Called for a signature in an event. Returns whether text that it covers was changed in
     * earlier events. May be NULL. */
    bool (*on_signature)(void *arg);
    struct empty_response *empty; /* Observes every object. May be NULL. */
    const struct doc_gap *gaps;   /* They count in @where. They are in the document's order. */
    size_t n_gaps;
    void *arg;
    /* Set to where the document was blocked, such as "messages.3". */
    char where[64];
    bool hid_logprobs; /* Set if there were some to blank. */
};

struct slice doc_raw(yyjson_val *v); /* A string, or a number as it was written. */
/* Returns whether @t is message content, not reasoning or tool data. */
bool doc_is_content(const struct doc_text *t);
/* The same for a request, where a prompt or a tool result can also be a plain string. */
bool doc_is_prose(const struct doc_text *t);

enum [[nodiscard]] doc_result { DOC_UNCHANGED, DOC_CHANGED, DOC_BLOCKED, DOC_INVALID };
/* Appends the edited document to @out if the result is DOC_CHANGED, and nothing otherwise. */
enum doc_result doc_edit(struct doc_edit *e, struct slice json, struct buf *out);
/* The same in place. @tree is NULL for invalid JSON. A blocked one may be partly edited. */
enum doc_result doc_edit_tree(struct doc_edit *e, struct body_tree *tree);

#endif /* NODE_POLICY_GUARDRAILS_DOC_H_ */
