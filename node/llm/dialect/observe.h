/* An event of a stream is read once; what was found in it is told to those who want it. They may
 * change its bytes, or hold them back until a later event. */
#ifndef NODE_LLM_DIALECT_OBSERVE_H_
#define NODE_LLM_DIALECT_OBSERVE_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/chunkq.h"
#include "base/slice.h"

enum chat_found {
    CHAT_OUTPUT = 1, /* Text, reasoning, a call, a picture: what a client can see. */
    CHAT_FINISH = 2, /* A choice, or the message, has a reason to end. */
    CHAT_USAGE = 4,
    CHAT_ERROR = 8,  /* In place of content. */
    CHAT_END = 16,   /* [DONE], message_stop: always the last of a stream that is complete. */
    CHAT_WHOLE = 32, /* No stream: the whole document. */
    /* Nothing to be found: who wants it sees events of over 64 KiB whole, too. Of others only the
     * end is shown, the rest has passed. For all who change or keep events. */
    CHAT_LONG = 64
};
struct chat_event {
    unsigned found; /* enum chat_found */
    uint64_t output_bytes;
    bool usage_only;      /* OpenAI: the extra event, without choices. */
    struct chunkq *bytes; /* What goes on: an observer may change, keep or drop it. */
    /* Where things stand in @bytes; 0, 0: nowhere, or it has passed. */
    size_t usage_at, usage_end; /* The object `usage`. */
    size_t text_at, text_end;   /* The one text that the model has made, as JSON without quotes. */
};
struct chat_observer {
    struct chat_observer *next;
    /* Told of events in which one of these was found; while it keeps something, of all. */
    unsigned wants;
    /* 0, or a code that chat_answer_feed() gives back: nothing goes on. */
    int (*on_event)(struct chat_observer *o, struct chat_event *e);
    struct chunkq kept; /* By chat_event_keep(); what is left in it at the end is never sent. */
};
/* Nothing of it goes on. */
void chat_event_drop(struct chat_event *e);
/* Nothing of it goes on now. */
void chat_event_keep(struct chat_event *e, struct chat_observer *o);
/* All that was kept goes on before it. */
void chat_event_release(struct chat_event *e, struct chat_observer *o);
/* @text takes the place of the bytes [@at, @end). */
void chat_event_put(struct chat_event *e, size_t at, size_t end, struct slice text);
/* @was bytes that end at @end have become @now: what stands there and behind moves. */
void chat_event_shift(struct chat_event *e, size_t end, size_t was, size_t now);

#endif /* NODE_LLM_DIALECT_OBSERVE_H_ */
