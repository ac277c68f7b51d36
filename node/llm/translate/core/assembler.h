/* Assembles tool calls from the pieces that a provider sends, for all decoders.
 *
 * A provider may keep many calls open and alternate between them, but clients get one part after
 * another. So the first unfinished call is streamed as it arrives, and later calls and other output
 * wait in a queue until its arguments are complete. */
#ifndef NODE_LLM_TRANSLATE_CORE_ASSEMBLER_H_
#define NODE_LLM_TRANSLATE_CORE_ASSEMBLER_H_

#include "base/strmap.h"
#include "node/llm/translate/core/conv.h"

/* A choice with more calls than this fails. So does a response whose arguments and waiting output
 * exceed UPSTREAM_JSON_BYTES_MAX. */
#define ASSEMBLER_CALLS_MAX 4096

struct translate;
struct assembler_item;

enum call_place {
    CALL_INFERRED, /* The index, ID, name and arguments show which call the piece belongs to. */
    CALL_STARTS,   /* The piece starts a new call. */
    CALL_CONTINUES /* It belongs to the latest call with its index, or is ignored. */
};

struct call_piece {
    enum call_place place;
    int64_t index;     /* -1 if the provider sent none. */
    struct slice item; /* The Responses API's item ID, which takes precedence over the index. */
    struct slice id, name, signature;
    struct slice args;
    yyjson_val *json; /* The arguments as a JSON string or any other value, instead of `args`. */
    bool typed;       /* The piece has a `type`, as the first piece of a call does. */
    bool plain_text;  /* The arguments are a custom tool's input and not JSON. */
    bool snapshot;    /* The arguments are complete, and repeat earlier pieces. */
    bool ends;        /* No more pieces follow. */
};

/* Output other than a call, which waits while a call is unfinished. */
struct deferred_output {
    enum { DEFERRED_TEXT, DEFERRED_SIGNATURE, DEFERRED_REDACTED, DEFERRED_IMAGE } what;
    enum conv_kind kind;
    enum conv_vendor vendor;
    int64_t key;
    struct slice mime;
};

/* The state of one choice. It starts zeroed. */
struct assembler {
    struct assembler_item *head, *tail; /* The items that the client has not received in full. */
    struct assembler_item *newest;      /* The list of all calls, newest first. */
    struct strmap by_index, by_item, by_id; /* The newest call that has each. */
    struct strmap opened;                   /* The IDs of the calls that the client has. */
    unsigned n_calls;
    bool draining; /* Queued output is being emitted, and must not be queued again. */
    bool cut;      /* A call ended in the middle of its arguments. */
};

void assembler_add(struct translate *t, unsigned choice, const struct call_piece *piece);
/* Returns true if the output has been queued. Otherwise no call is open, and it can be emitted. */
bool assembler_defer(struct translate *t, unsigned choice, const struct deferred_output *output,
                     struct slice text);
/* Ends all calls and emits the queue. @truncated means that the output limit was reached. */
void assembler_flush(struct translate *t, unsigned choice, bool truncated);
void assembler_deinit(struct assembler *s);

#endif /* NODE_LLM_TRANSLATE_CORE_ASSEMBLER_H_ */
