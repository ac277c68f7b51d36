/* The inside of a chat_answer: framing in answer.c, words in skim.c, meaning in answer_openai.c,
 * answer_anthropic.c and answer_responses.c. */
#ifndef NODE_LLM_DIALECT_ANSWER_H_
#define NODE_LLM_DIALECT_ANSWER_H_

#include "base/json.h"
#include "node/llm/dialect/dialect.h"
#include "node/llm/dialect/hosted.h"
#include "node/llm/dialect/tally.h"

/* An event is held until it is whole; one that is longer goes on as it comes: it is content. */
#define ANSWER_EVENT_BYTES (64u << 10)

enum answer_line { LINE_NAME, LINE_DATA, LINE_EVENT, LINE_OTHER };

struct chat_answer {
    enum dialect dialect;
    bool stream;
    int64_t n; /* Choices that were asked for. */
    struct chat_usage usage;
    bool content_seen, content_sent; /* Read; appended for the client. */
    bool finish_seen, terminal_seen, done_sent;
    uint64_t choices, finished; /* Bits as in struct skim. */
    uint64_t text_bytes, output_bytes, output_events;
    uint64_t media_bytes;  /* The part of @output_bytes that came in events with media. */
    uint64_t escape_bytes; /* The part of the rest that decoding would remove. */
    struct buf error;      /* Of an error event or object. */
    struct skim skim;
    struct shape shape; /* Of the last event, if that held only text. */
    unsigned n_parsed;  /* Events that did not have it. It wraps around. */
    struct hosted hosted;
    struct tally *tally; /* Only if there are several choices. */
    struct chat_observer *observers, hide, cost;
    const struct response_error *stop;
    unsigned wanted; /* By any of them. */
    chat_cost_cb cost_cb;
    void *cost_arg;
    const char *cost_member; /* Of the provider's own cost; NULL: it tells none. */
    int cost_decimals;

    /* Streams: the event that is not complete yet, and its current line. */
    struct chunkq pending;
    size_t event_n;   /* Its bytes in earlier pieces. */
    bool passing;     /* It is long: those have gone on. */
    bool dropped;     /* The last event was: so is a LF that still belongs to it. */
    bool after_cr;    /* The last byte was CR: a LF belongs to it. */
    bool begun;       /* A field has been seen: it is a stream. */
    bool after_colon; /* One space belongs to it. */
    enum answer_line line;
    size_t line_n;   /* Its bytes so far. */
    char name[8];    /* The field's. */
    char data[8];    /* The first bytes of the event's data. */
    size_t data_n;   /* All of them. */
    struct buf type; /* The event's name. */

    bool document;   /* It is JSON, though a stream was asked for: nothing of it goes on. */
    unsigned mark_n; /* Bytes of a byte-order mark before a JSON answer. */
    bool odd;        /* It does not begin as what it should be. */
    bool answered;   /* A model has begun to: more came than an error or an end. */
    bool hides;      /* Anthropic: a block other than text is open. */
    bool start_only; /* No message_delta yet: its output count is a beginning, not a result. */
};

/* What the event that was just skimmed means; the usage is read into a->usage. */
void answer_openai_event(struct chat_answer *a, struct chat_event *e);
void answer_anthropic_event(struct chat_answer *a, struct chat_event *e);
void answer_responses_event(struct chat_answer *a, struct chat_event *e);
void answer_gemini_event(struct chat_answer *a, struct chat_event *e);
void answer_bedrock_event(struct chat_answer *a, struct chat_event *e);
/* Marks the parts of the usage that are not billed. */
void answer_anthropic_refusals(struct chat_answer *a);
/* The text that was kept of `usage`, for the functions above; false: there is none to read. */
bool answer_read_usage(struct chat_answer *a);
/* answer_cost.c: the observer that puts the cost into a usage. */
const struct response_error *answer_cost_event(struct chat_observer *o, struct chat_event *e);
void answer_cost_doc(const struct chat_answer *a, struct slice cost, struct chunkq *doc);

/* Bytes [at, end) of @q make room for @text. */
void answer_replace(struct chunkq *q, size_t at, size_t end, struct slice text);

#endif /* NODE_LLM_DIALECT_ANSWER_H_ */
