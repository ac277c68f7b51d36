/* What a subrequest sent to providers and what they returned, for `quoratectl provider test
 * --full`.
 *
 * It is meant for bug reports, so it has neither hosts nor credentials: only a few known request
 * headers are kept, and the values of all others are masked wherever a provider repeats them.
 * Thread: the subrequest's worker. */
#ifndef NODE_HTTP_SERVER_TRANSCRIPT_H_
#define NODE_HTTP_SERVER_TRANSCRIPT_H_

#include "base/arena.h"
#include "base/chunkq.h"
#include "base/http/headers.h"
#include "base/jsonw.h"

#define TRANSCRIPT_EXCHANGES_MAX 8          /* Further ones replace the last. */
#define TRANSCRIPT_BODY_BYTES    (1u << 20) /* The rest of a response is left out. */

struct transcript_exchange {
    struct slice path, request, content_type;
    struct headers headers;
    int status; /* 0 until the head arrives. */
    char *response;
    size_t response_bytes;
    bool is_truncated;
};

struct transcript {
    struct arena *arena; /* It holds everything, and must outlive the subrequest. */
    struct transcript_exchange exchanges[TRANSCRIPT_EXCHANGES_MAX];
    unsigned n;
    /* The reasoning tokens that a budget reserves beyond the output limit; -1 if they have no
     * bound. */
    int64_t reasoning_allowance;
};

/* Begins an exchange. The next two functions add to the latest one. */
void transcript_add_request(struct transcript *t, struct slice target, const struct headers *h,
                            const struct chunkq *body);
void transcript_add_head(struct transcript *t, int status, const struct headers *h);
void transcript_add_body(struct transcript *t, struct slice bytes);
/* Masks the secrets, and writes the exchanges as an array. */
void transcript_write(struct transcript *t, struct jsonw *w);

#endif /* NODE_HTTP_SERVER_TRANSCRIPT_H_ */
