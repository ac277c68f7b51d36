/* What a request says, whatever its dialect: a reader fills it, a writer makes another dialect's
 * request of it. It lives for one translation: slices lie in the request's document or in the
 * arena. */
#ifndef NODE_LLM_TRANSLATE_CONV_H_
#define NODE_LLM_TRANSLATE_CONV_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/err.h"
#include "base/json.h"
#include "base/slice.h"

enum conv_role { CONV_SYSTEM, CONV_USER, CONV_ASSISTANT };

enum conv_kind {
    CONV_TEXT,
    CONV_REFUSAL,
    CONV_THINKING,
    CONV_IMAGE,
    CONV_FILE, /* A document. */
    CONV_AUDIO,
    CONV_CALL,  /* The model calls a tool; */
    CONV_RESULT /* the client tells what it gave. */
};

/* Who can read a signature: it is kept from all others. */
enum conv_maker { CONV_MAKER_NONE, CONV_MAKER_OPENAI, CONV_MAKER_ANTHROPIC, CONV_MAKER_GOOGLE };

struct conv_part {
    struct conv_part *next;
    enum conv_kind kind;
    unsigned turn_at, at; /* Where the client wrote it, for messages. */
    struct slice text;    /* TEXT, REFUSAL, THINKING; of a FILE that is plain text. */
    /* IMAGE, FILE, AUDIO: in base64, or elsewhere. */
    struct slice mime, data, url, name, detail;
    struct slice id;                 /* CALL, RESULT: of the call. */
    struct slice tool;               /* CALL; of a RESULT "" where the dialect goes by ids. */
    struct slice args;               /* CALL: a JSON object, of a custom tool plain text. */
    bool custom, failed;             /* CALL; RESULT. */
    struct conv_part *parts, **last; /* RESULT: texts and media. */
    struct conv_part *pair;          /* CALL: its result; RESULT: its call. */
    struct conv_part *twin;          /* CALL: the next to which the client gave the same id. */
    struct slice sign;               /* THINKING, CALL: to be shown to its maker again. */
    enum conv_maker maker;
    bool hidden;          /* THINKING of which only the signature is known. */
    bool mark, mark_long; /* The vendor is to keep what stands up to here. */
    bool cites;           /* FILE: the answer is to tell what it has from there. */
};

struct conv_turn {
    struct conv_turn *next;
    enum conv_role role;
    unsigned at; /* Where the client wrote it. */
    struct conv_part *parts, **last;
};

struct conv_tool {
    struct conv_tool *next;
    struct slice name, about;
    struct slice space, inner; /* The group that it is of, and its name there; "" none. */
    yyjson_val *schema;        /* NULL: it takes nothing, or says nothing of it. */
    bool custom;               /* Takes plain text. */
    bool strict, mark;
};

/* The provider is to search the web itself. */
struct conv_search {
    const char *field;             /* As the client calls it; NULL: it has not asked. */
    struct slice max_uses;         /* "" any. */
    yyjson_val *allowed, *blocked; /* Lists of domains. */
    yyjson_val *place;             /* Of the user: {"city", "region", "country", "timezone"} */
};

enum conv_choice { CONV_CHOICE_AUTO, CONV_CHOICE_NONE, CONV_CHOICE_ANY, CONV_CHOICE_ONE };
enum conv_form { CONV_FORM_TEXT, CONV_FORM_JSON, CONV_FORM_SCHEMA };

/* How much a model is to think. */
#define CONV_EFFORTS(X)   \
    X(NONE, "none")       \
    X(MINIMAL, "minimal") \
    X(LOW, "low")         \
    X(MEDIUM, "medium")   \
    X(HIGH, "high")       \
    X(XHIGH, "xhigh")     \
    X(MAX, "max")
enum conv_effort {
    CONV_EFFORT_UNSAID,
#define X(id, name) CONV_EFFORT_##id,
    CONV_EFFORTS(X)
#undef X
};

#define CONV_IGNORED_BYTES 512
#define CONV_CHOICES_MAX   8 /* Answers of one request that is translated. */

struct conv {
    struct arena *arena;

    struct slice model; /* At the provider. */
    bool stream, include_usage;
    struct conv_turn *turns, **last;
    struct conv_tool *tools, **last_tool;
    struct conv_search search;
    enum conv_choice choice;
    bool choice_said;
    struct slice choice_name;
    bool one_call;  /* At most one at a time. */
    bool functions; /* OpenAI's older form of tools: the answer has a `function_call`. */
    const struct conv_part *called; /* The last of those calls: results name the function. */
    int64_t max_output;             /* -1: not said. */
    int64_t n;                      /* Answers. */
    /* Numbers as they were written; "" not said. */
    struct slice temperature, top_p, top_k, frequency_penalty, presence_penalty, seed;
    struct slice *stops;
    size_t n_stops;
    enum conv_effort effort;
    int64_t thinking; /* In tokens; -1 not said. */
    enum conv_form form;
    struct slice form_name, form_about;
    yyjson_val *form_schema;
    bool form_strict;
    bool form_as_tool; /* Said by a writer: it asks for the form as a call of FORM_TOOL. */
    struct slice user; /* An end user's name. */
    int64_t top_logprobs;
    bool logprobs;
    bool cites;        /* Of some document. */
    struct slice echo; /* What an answer repeats of the request: more members, as JSON. */

    /* What could not be said to the provider. */
    bool lenient;                        /* `unsupported: drop`: go on without it. */
    char ignored[CONV_IGNORED_BYTES];    /* "seed, logit_bias" */
    struct errmsg error;                 /* A whole sentence; "" all is well. */
    const char *param;                   /* The field that it is about; NULL none. */
    bool unsupported;                    /* Another provider may take it. */
    const char *turns_name, *parts_name; /* "messages", "content": how the client calls them. */
};

void conv_init(struct conv *c, struct arena *a);

/* --- for readers --- */

/* @at: its place among what the client sent. */
struct conv_turn *conv_add_turn(struct conv *c, enum conv_role role, size_t at);
struct conv_part *conv_add(struct conv *c, struct conv_turn *t, enum conv_kind kind);
struct conv_part *conv_add_within(struct conv *c, struct conv_part *result, enum conv_kind kind);
struct conv_tool *conv_add_tool(struct conv *c, struct slice name);
/* The client is told that the field must be something else: "`messages[2].role` must be ...".
 * Gives Q_EINVAL; the first one counts. */
int conv_bad(struct conv *c, const char *expected, const char *field, ...)
    __attribute__((format(printf, 3, 4)));
/* The text of a number, as it was written; "" for anything else. */
struct slice conv_number(const struct conv *c, yyjson_val *v);
/* -1: it is none. */
int64_t conv_count(yyjson_val *v);
enum conv_effort conv_effort_of(struct slice name); /* UNSAID: unknown. */
/* A URL of a picture or a file, with its bytes ("data:...") or not. False: it is neither. */
bool conv_read_url(struct conv_part *p, struct slice url);
/* The text of a JSON value, of which the document goes. */
struct slice conv_json(const struct conv *c, yyjson_val *v);

/* --- for writers --- */

const char *conv_effort_name(enum conv_effort e);
/* It does not change the answer: left out, and the client is told its name. */
void conv_ignore(struct conv *c, const char *field);
/* The answer would be another one: Q_EINVAL, unless the client's route says to go on without. */
int conv_refuse(struct conv *c, const char *field, const char *why);
/* The same of a part of a message. */
int conv_refuse_part(struct conv *c, const struct conv_part *p, const char *why);
/* For dialects that are strict: neighbours of one role become one turn, results stand first in
 * theirs, what a system turn says after the first of another role is said by the user, and nothing
 * is empty. Each call must have its result, each result its call. */
int conv_settle(struct conv *c, bool late_system); /* @late_system: it knows that. */
/* Leaves out what only other makers' models can read. */
void conv_keep_thoughts(struct conv *c, enum conv_maker maker);
/* Pictures must be what they say they are: a known kind, by their first bytes. */
int conv_check_image(struct conv *c, struct conv_part *p);
/* The call, or the result, with this id in a turn; most stand in the same order on both sides, so
 * it is looked for from @from on first. NULL: there is none. */
const struct conv_part *conv_find(const struct conv_turn *t, const struct conv_part *from,
                                  enum conv_kind kind, struct slice id);
/* The texts within a RESULT or FILE as one, each on a line of its own. */
void conv_add_texts(struct buf *b, const struct conv_part *p);
/* Of a FILE that is text, in base64 too; "" for others. */
struct slice conv_file_text(const struct conv *c, const struct conv_part *p);
void conv_write(struct jsonw *w, const char *key, yyjson_val *v); /* Numbers as they were. */
void conv_write_number(struct jsonw *w, const char *key, struct slice text); /* Unless "". */
/* A call's arguments as an object; what is none, since the answer was cut, as its text. */
void conv_write_args(struct jsonw *w, const char *key, struct slice text);
/* Who cannot search refuses it. */
int conv_refuse_search(struct conv *c);
/* "user_location", as all but chat completions write it. */
void conv_write_place(const struct conv *c, struct jsonw *w);
/* A tool that takes plain text is a function of one text to those who know no such tool. */
#define CONV_TEXT_SCHEMA                                                                   \
    "{\"type\":\"object\",\"properties\":{\"input\":{\"type\":\"string\"}},\"required\":[" \
    "\"input\"]}"
/* An object with nothing in it, for a tool that takes nothing. */
void conv_write_schema(struct jsonw *w, const char *key, yyjson_val *schema);

#endif /* NODE_LLM_TRANSLATE_CONV_H_ */
