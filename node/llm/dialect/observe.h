/* Observers of a model response. Each stream event is parsed once and passed to the observers that
 * subscribe to its contents. An observer may modify the event or drop it. Of an event over 64 KiB
 * it sees only the end, because the rest has been forwarded. */
#ifndef NODE_LLM_DIALECT_OBSERVE_H_
#define NODE_LLM_DIALECT_OBSERVE_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/chunkq.h"
#include "base/slice.h"

/* Why a response cannot go on. Whatever stops one returns this, and NULL otherwise. */
struct response_error {
    int http;
    const char *code;
    const char *message; /* A sentence, or with @is_fault a clause about the provider. */
    bool is_fault;       /* The response is malformed, so another target may be tried. */
    bool http_is_set;    /* As in struct req_error. */
};

enum chat_found {
    CHAT_OUTPUT = 1, /* Output that the client can see: text, reasoning, a tool call or an image. */
    CHAT_FINISH = 2, /* A choice or the message has a finish reason. */
    CHAT_USAGE = 4,
    CHAT_ERROR = 8, /* The event holds an error instead of content. */
    CHAT_END = 16,  /* The last event of a complete stream, such as [DONE] or message_stop. */
};
struct chat_event {
    unsigned found; /* A set of enum chat_found flags. */
    uint64_t output_bytes;
    bool usage_only;      /* This is OpenAI's extra usage event, which has no choices. */
    struct chunkq *bytes; /* The bytes to forward. An observer may change or drop them. */
    /* These are ranges in `bytes`. Both ends are 0 if the item is absent or already forwarded. */
    size_t usage_at, usage_end; /* The `usage` object. */
    size_t text_at, text_end;   /* The event's generated text, JSON-escaped and without quotes. */
};
struct chat_observer {
    struct chat_observer *next;
    /* The observer receives events that match one of these flags. */
    unsigned wants;
    /* An error stops forwarding, and chat_answer_stop() then returns it. */
    const struct response_error *(*on_event)(struct chat_observer *o, struct chat_event *e);
};
/* Discards the event. */
void chat_event_drop(struct chat_event *e);
/* Adjusts the event's ranges after @was bytes ending at @end have been replaced by @now bytes. */
void chat_event_shift(struct chat_event *e, size_t end, size_t was, size_t now);

#endif /* NODE_LLM_DIALECT_OBSERVE_H_ */
