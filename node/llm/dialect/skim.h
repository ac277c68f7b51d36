/* What a chat answer says, read once while it passes: the JSON of one event of a stream, or of a
 * whole document, in any pieces. It knows both dialects' words and finds only what somebody asks
 * for. Lenient: whether the rest is good JSON is for the client to judge. */
#ifndef NODE_LLM_DIALECT_SKIM_H_
#define NODE_LLM_DIALECT_SKIM_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "node/llm/dialect/escapes.h"
#include "node/llm/dialect/finish.h"
#include "node/llm/dialect/shape.h"
#include "node/llm/dialect/usage.h"

#define SKIM_DEPTH_MAX  63 /* Deeper containers are counted, not told apart. */
#define SKIM_WORD_BYTES 32 /* Longer keys are none that we know. */
#define SKIM_PIECES_BYTES \
    384 /* Enough for a key or a model's name in which every byte is escaped. */
#define SKIM_VALUE_BYTES (256u << 10) /* Of a `usage` or an `error`; over it `text.full` is set. */

/* An object of which the text is kept. text.n == 0: there is none. */
struct skim_value {
    struct buf text;
    size_t at, end; /* Where it stands, as told to skim_feed(). */
};

/* Anthropic's refusals in the whole response. skim_begin() leaves them. */
struct skim_refusals {
    unsigned n_blocks;    /* All content blocks, */
    unsigned n_fallbacks; /* and those that say why another model has taken over. */
    bool is_final;        /* The last model has refused. */
    bool is_billed;       /* One has a category that is not known to be free. */
};

struct hosted;

struct skim {
    struct skim_value usage, error;
    struct hosted *hosted; /* Is told about tools that the provider ran. */
    char *model; /* Receives the last model that is named, in USAGE_MODEL_BYTES; may be NULL. */
    char type[SKIM_WORD_BYTES]; /* Of the top level; "" none. */
    char tier[SKIM_WORD_BYTES]; /* Its `service_tier`. */
    uint64_t output_bytes;    /* Of strings that the model has made: at least as many as tokens. */
    uint64_t escape_bytes;    /* The part of that which decoding would remove. */
    size_t text_at, text_end; /* Where the first string that says something stands, */
    unsigned n_texts;         /* and how many do. */
    uint64_t counted; /* The sum of the token counts of Vertex AI's or Titan's embeddings. */
    bool has_choices; /* OpenAI: `choices` is there, if only an empty array. */
    bool is_text;     /* Anthropic: the `type` of its content block is "text". */
    unsigned n_choices;
    uint64_t choices, finished; /* A bit for each index (modulo 64). */
    bool has_tools;             /* Something in it was passed to @hosted. */
    bool has_media;             /* Its output has an image, audio or encrypted data. */
    bool saw_error;             /* Here or in an earlier event: skim_begin() leaves it. */
    enum finish_kind reason;    /* skim_begin() leaves this too, and the next. */
    bool has_call;              /* Responses API: an item is a call for the client. */
    struct skim_refusals refusals;
    struct shape_gaps gaps; /* What may differ in another event that means the same. */

    /* The machine. */
    unsigned depth;
    uint8_t in[SKIM_DEPTH_MAX + 1]; /* What each open container is. */
    uint8_t next;                   /* What the next value is. */
    bool is_key;                    /* The next string is a key. */
    bool in_string, escaped;
    bool counts_escapes;    /* Only streams need @escape_bytes. skim_begin() leaves it. */
    struct escapes escapes; /* Of the open string. */
    bool finish;            /* The open choice has a reason to end. */
    bool whole;             /* The outermost container has been closed. */
    uint64_t index;
    char word[SKIM_PIECES_BYTES]; /* The beginning of a string that came in pieces. */
    size_t word_n;                /* All of its bytes so far. */
    struct skim_value *kept;      /* Being kept; it was opened at kept_depth. */
    unsigned kept_depth;
    size_t kept_from; /* In this piece. */
};

void skim_init(struct skim *s, struct hosted *hosted);
void skim_deinit(struct skim *s);
/* A new event or document. */
void skim_begin(struct skim *s);
/* @at: the offset of @p, for skim_value.at. */
void skim_feed(struct skim *s, const char *p, size_t n, size_t at);

#endif /* NODE_LLM_DIALECT_SKIM_H_ */
