/* Events of OpenAI's Realtime API as bytes: what the gateway reads of them, and changes. Pure;
 * fuzzed. */
#ifndef NODE_ENDPOINTS_REALTIME_VOICE_H_
#define NODE_ENDPOINTS_REALTIME_VOICE_H_

#include "base/json.h"

/* The first event that the provider gets: it detects turns as ever, but answers none by itself. */
#define VOICE_SETUP                                                                          \
    "{\"type\":\"session.update\",\"session\":{\"type\":\"realtime\",\"audio\":{\"input\":{" \
    "\"turn_detection\":{\"type\":\"server_vad\",\"create_response\":false}}}}}"
#define VOICE_ID_BYTES 513

struct voice {           /* What the client has made of its session. */
    bool hard;           /* A hard budget holds: what has no bound is refused. */
    bool manual;         /* It wants no response at the end of its turns. */
    bool extras;         /* It uses what is billed beside responses. */
    bool refers;         /* To what has no size here: the prompt may be a whole context. */
    uint64_t tokens;     /* Else at most so much is in the conversation. */
    uint64_t max_output; /* 0: the model's. */
};
struct voice_event {
    const char *refused; /* Why it does not pass; NULL: it does. */
    bool creates;        /* response.create, */
    uint64_t max_output; /* with this limit; 0: none. */
    char id[VOICE_ID_BYTES];
};
/* An event of the client; @out is what the provider gets. */
void voice_read(struct voice *v, struct slice text, struct voice_event *ret, struct buf *out);
/* A response.create of voice_read(), under our @id and limit. */
void voice_create(struct slice text, const char *id, int64_t max_output, struct buf *out);
/* Events of the provider, as the client expects them: session.updated; an error about its @id. */
void voice_updated(const struct voice *v, yyjson_doc *event, struct buf *out);
void voice_error(yyjson_val *error, const char *id, struct buf *out);
/* A response's usage as an answer of the Responses API. Gives the cached tokens of sound. */
uint64_t voice_usage(struct voice *v, yyjson_val *response, struct buf *out);

#endif /* NODE_ENDPOINTS_REALTIME_VOICE_H_ */
