/* Inside node/llm/translate: what each dialect brings, and what the two sides of an answer
 * share. */
#ifndef NODE_LLM_TRANSLATE_FORMAT_H_
#define NODE_LLM_TRANSLATE_FORMAT_H_

#include "base/http/sse.h"
#include "node/llm/translate/say.h"
#include "node/llm/translate/translate.h"

struct translate;

struct format {
    /* Requests. Q_EINVAL: c->error says why. NULL, as tell: no client speaks it. */
    int (*read)(struct conv *c, yyjson_val *request);
    int (*write)(struct conv *c, const struct translate_to *to, struct jsonw *w);
    /* Answers of a provider: one event of a stream, or a whole document, becomes say_...() calls.
     * Q_EPROTO: nobody can read it. */
    int (*hear)(struct translate *t, struct slice event, yyjson_val *data);
    int (*hear_whole)(struct translate *t, yyjson_val *doc);
    /* Answers to a client: events into t->out, */
    void (*tell)(struct translate *t, const struct say *s);
    /* or a whole document, from what was kept. */
    void (*tell_whole)(struct translate *t, struct jsonw *w);
    bool keeps;  /* Its streams repeat whole parts at their end. */
    bool cites;  /* It can tell where in a document a text is from. */
    bool counts; /* Its sources are about bytes of the text, which is kept for them. */
};

extern const struct format format_openai, format_anthropic, format_responses, format_gemini,
    format_bedrock;

/* A part of an answer that has been kept whole. */
struct said {
    struct said *next;
    unsigned choice;
    enum conv_kind kind;
    struct slice id, name, mime, sign;
    enum conv_maker maker;
    bool custom, hidden;
    struct buf text, odds;
    int64_t from; /* Characters of the choice before it. */
    struct say_source *sources, **last_source;
};

/* What is open in a choice, on the provider's side. */
struct saying {
    bool open, finished;
    bool called;  /* A tool of the client's. */
    bool spoken;  /* Something of the open part has gone on. */
    bool custom;  /* The open call takes plain text. */
    bool hidden;  /* The open thoughts are for their maker alone. */
    bool held;    /* It goes on when it is whole: */
    bool is_form; /* the answer itself, asked for as a call; else the text for a custom tool. */
    enum conv_kind kind;
    int64_t key;           /* The provider's number of the part. */
    struct buf text, sign; /* Of the open part: what is held, or all thoughts so far. */
    struct slice mime;
    unsigned n_calls, n_details; /* Told so far. */
    struct slice head; /* What the client's events begin with, and the writer behind it. */
    struct jsonw head_w;
    enum conv_maker maker;
    enum say_end end;
    struct slice end_text;
    struct said *said;             /* The open part, where parts are kept. */
    int64_t chars;                 /* Of its texts so far; */
    int64_t part_from, block_from; /* before the open part, and the provider's block. */
    struct say_source *waiting, **last_waiting; /* Sources of a block that goes on. */
    struct buf odds;                            /* Of the next text. */
    struct buf shown;                           /* All texts so far, for who counts bytes. */
    struct gemini_piece *pieces;                /* Of arguments that come in pieces, */
    unsigned n_pieces;
    bool partial; /* of the call that is open. */
};

struct translate_tool {
    struct translate_tool *next;
    struct slice name, space, inner;
};

struct translate {
    struct arena *arena;
    const struct format *from, *to; /* The provider's; the client's. */
    enum dialect client;
    char ignored[CONV_IGNORED_BYTES];

    /* Of the request. */
    struct slice model, echo;
    bool stream, include_usage, logprobs, functions;
    struct translate_tool *custom;  /* Tools that take plain text: they were sent as functions. */
    struct translate_tool *grouped; /* Others know no groups of tools: these have longer names. */
    bool form_as_tool; /* The answer's form was asked for as a call of FORM_TOOL; by the writer. */

    /* Of what is no chat: writes the client's answer. NULL: it is one. */
    int (*plain)(struct translate *t, yyjson_val *doc);
    bool one, base64;  /* Vectors: there is one, not a list; they are packed. */
    uint64_t estimate; /* Tokens, where the provider tells none. */

    /* Of the answer. */
    const char *id;
    int64_t now_s;
    const struct chat_usage *usage;
    struct slice cost; /* A JSON number in the provider's usage; "" none. */
    struct sse sse;
    struct buf out;
    bool started, finished, ended, failed;
    int status;
    struct saying choices[CONV_CHOICES_MAX];
    unsigned n_sources;
    bool keep; /* Parts are kept in `said`. */
    struct said *said, **last_said;
    unsigned n_events, n_parts; /* Told to the client: some dialects number them. */
};

struct translate *translate_new(const struct conv *c, enum dialect from, enum dialect to);
/* count.c: {"input_tokens": 5} and the like. */
int count_answer(struct translate *t, yyjson_val *doc);

/* A function whose arguments are the answer, where the provider knows no other way to a form. */
#define FORM_TOOL "answer"

/* tools.c: tools that the provider would refuse are not sent there. */
int conv_check_tools(struct conv *c, const struct translate_to *to);
/* calls.c: each call gets its result, and both an id that the provider takes, and no other has. */
void conv_pair_calls(struct conv *c, const struct translate_to *to);
/* After conv_settle(): results stand in the order of their calls, for who does not go by ids. */
void conv_order_results(struct conv *c);

/* --- say.c: what format.hear calls --- */

void say_start(struct translate *t, struct slice model);
/* Some of a text; @key tells parts of one kind apart. */
void say_text(struct translate *t, unsigned choice, enum conv_kind kind, int64_t key,
              struct slice text);
/* A call begins; its arguments follow by say_args(). */
void say_call(struct translate *t, unsigned choice, int64_t key, struct slice id,
              struct slice tool);
void say_args(struct translate *t, unsigned choice, struct slice text);
void say_args_json(struct translate *t, unsigned choice, yyjson_val *args); /* All of them. */
void say_image(struct translate *t, unsigned choice, struct slice mime, struct slice base64);
/* Thoughts that only their maker can read. */
void say_hidden(struct translate *t, unsigned choice, enum conv_maker maker, struct slice data);
/* Of the part that is open. */
void say_sign(struct translate *t, unsigned choice, enum conv_maker maker, struct slice sign);
void say_close(struct translate *t, unsigned choice);
void say_finish(struct translate *t, unsigned choice, enum say_end end, struct slice text);
/* In place of the rest: the client's dialect has its own event for it. */
void say_error(struct translate *t, int http, struct slice message);
/* All has been said. */
void say_end(struct translate *t);

/* --- source.c: what a text has something from --- */

/* Some say it of a whole block: from say_block() to say_block_end(). */
void say_block(struct translate *t, unsigned choice);
void say_block_end(struct translate *t, unsigned choice);
/* @s->from < 0: it is about the block that goes on. Copied. */
void say_source(struct translate *t, unsigned choice, const struct say_source *s);
size_t source_chars(struct slice text);

/* Finds bytes by characters and back, without reading all of a long text again. */
struct ruler {
    struct slice text;
    unsigned *chars; /* Before every 256th byte. */
};
void source_ruler(struct ruler *r, struct arena *a, struct slice text);
int64_t source_chars_at(const struct ruler *r, int64_t bytes);
int64_t source_bytes_at(const struct ruler *r, int64_t chars);

/* --- odds.c: how likely tokens were, as OpenAI writes it: objects with commas between --- */

/* Before the text that they are of. @list: of such objects. */
void say_odds(struct translate *t, unsigned choice, yyjson_val *list);
void say_odds_google(struct translate *t, unsigned choice, yyjson_val *result);
/* {"chosenCandidates": [...], "topCandidates": [...]} */
void odds_write_google(struct jsonw *w, struct slice odds);
void odds_write(struct jsonw *w, const char *key, struct slice odds); /* As a list. */

#endif /* NODE_LLM_TRANSLATE_FORMAT_H_ */
