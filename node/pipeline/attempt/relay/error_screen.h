/* Decides whether a provider's error may be passed on, and replaces one that may not. The same
 * rules hold for the body of an error response, for an event of a stream, for a member of a
 * response with status 200, and for a result of a batch. Pure; fuzzed. */
#ifndef NODE_PIPELINE_ATTEMPT_RELAY_ERROR_SCREEN_H_
#define NODE_PIPELINE_ATTEMPT_RELAY_ERROR_SCREEN_H_

#include "base/buf.h"
#include "base/chunkq.h"
#include "node/llm/dialect/dialect.h"

struct error_screen {
    enum dialect dialect; /* The provider's. */
    const char *vendor;   /* As for error_classify(). */
    struct slice secret;  /* The credential that the provider was sent. */
    bool is_byok;         /* The account is the client's own. */
    bool has_card;        /* The client has a rate card, so it must learn nothing of the account. */
};

/* Whether @error shows the credential or its start, however JSON spells it. */
bool error_screen_shows_secret(const struct error_screen *s, struct slice error);
/* Returns NULL if @error, JSON or plain text, may be passed on, and otherwise the message that
 * takes its place. @status is that of the response which it came in. */
const char *error_screen_judge(const struct error_screen *s, int status, struct slice error);

/* Appends @json, a response or the data of an event, to @out with such errors replaced. Returns
 * false, and appends nothing, if it has none. */
bool error_screen_json(const struct error_screen *s, struct slice json, struct buf *out);
/* Does that to each event of @q, a piece of a stream. An incomplete event waits in @held, which
 * starts zeroed and belongs to the caller. */
void error_screen_events(const struct error_screen *s, struct buf *held, struct chunkq *q,
                         bool is_last);
/* The same for each line of a stored file that is a result of a batch. */
void error_screen_results(const struct error_screen *s, struct buf *held, struct chunkq *q,
                          bool is_last);

#endif /* NODE_PIPELINE_ATTEMPT_RELAY_ERROR_SCREEN_H_ */
