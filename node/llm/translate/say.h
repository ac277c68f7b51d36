/* What an answer says, whatever its dialect: a neutral stream of events. The provider's side hears
 * them (format.hear), the client's side tells them on (format.tell). A whole document gives the
 * same events as a stream of it.
 *
 *   START (OPEN (MORE | SOURCE)* CLOSE)* FINISH END
 *
 * One part is open at a time in each choice; say.c sees to it. */
#ifndef NODE_LLM_TRANSLATE_SAY_H_
#define NODE_LLM_TRANSLATE_SAY_H_

#include "node/llm/translate/conv.h"

enum say_kind { SAY_START, SAY_OPEN, SAY_MORE, SAY_SOURCE, SAY_CLOSE, SAY_FINISH, SAY_END };

enum say_end {
    SAY_END_STOP,
    SAY_END_SEQUENCE, /* One of the request's; text: which. */
    SAY_END_LENGTH,
    SAY_END_CALLS,
    SAY_END_REFUSED, /* By a filter or the model; text: why. */
    SAY_END_PAUSED   /* A tool of the provider's has more to do. */
};

/* Where a source is: on the web, or in one of the documents that the client has sent. */
enum say_place { SAY_PLACE_WEB, SAY_PLACE_CHARS, SAY_PLACE_PAGES, SAY_PLACE_BLOCKS };

/* What a text has something from. */
struct say_source {
    struct say_source *next;
    enum say_place place;
    struct slice url, title, quote;     /* "" not said. */
    int64_t document, begins, finishes; /* In a document: which, and what of it. */
    int64_t from, to; /* What is said from there: characters of all texts of its choice. */
};

struct say {
    enum say_kind kind;
    unsigned choice;
    enum conv_kind part; /* OPEN, MORE, CLOSE: TEXT, REFUSAL, THINKING, CALL, IMAGE. */
    struct slice id;     /* OPEN of a CALL. */
    struct slice name;   /* START: the model; OPEN of a CALL: the tool. */
    struct slice text;   /* MORE: some; an IMAGE in base64, whole; CLOSE of THINKING: all of it;
                            FINISH: in words. */
    struct slice sign;   /* CLOSE of THINKING or CALL: for who made it. */
    enum conv_maker maker;
    struct slice mime; /* OPEN of an IMAGE. */
    bool custom;       /* OPEN of a CALL: it takes plain text. */
    bool hidden;       /* Of THINKING there is only the signature. */
    enum say_end end;  /* FINISH. */
    struct slice odds; /* MORE of a TEXT: how likely its tokens were, if asked (odds.c). */
    const struct say_source *source; /* SOURCE. */
};

#endif /* NODE_LLM_TRANSLATE_SAY_H_ */
