/* AWS's signature, version 4: a request says who sends it, and that it is as it was sent. Its parts
 * are there for tests. Pure. */
#ifndef NODE_LLM_CREDENTIALS_SIGV4_H_
#define NODE_LLM_CREDENTIALS_SIGV4_H_

#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/crypto.h"

struct sigv4_key {
    struct slice id, secret;
    struct slice session; /* Of a key that ends; "" none. */
};
struct sigv4 {
    struct slice region, service; /* "us-east-1", "bedrock" */
    struct slice host;            /* As the header has it. */
    struct slice target;          /* As it is sent; without a query. */
    struct slice content_type;
    uint8_t body[SHA256_BYTES]; /* Its SHA-256. */
    int64_t now_ms;
};
#define SIGV4_DATE_BYTES 17 /* "20260102T030405Z" */
/* Headers to send beside host and content-type; x-amz-security-token is the key's session. */
struct sigv4_said {
    char date[SIGV4_DATE_BYTES], body[2 * SHA256_BYTES + 1];
    const char *authorization;
};
void sigv4_sign(const struct sigv4 *q, const struct sigv4_key *key, struct arena *a,
                struct sigv4_said *ret);

void sigv4_date(int64_t now_ms, char out[SIGV4_DATE_BYTES]);
/* "POST\n/model/...": what is signed of a POST. */
void sigv4_canonical(const struct sigv4 *q, struct slice session, struct buf *out);
/* "AWS4-HMAC-SHA256\n20260102T030405Z\n...": its hash, and where and when it counts. */
void sigv4_text(const struct sigv4 *q, struct slice canonical, struct buf *out);
/* Step by step: of the day, the region, the service, and what signs. */
#define SIGV4_STEPS 4
void sigv4_derive(const struct sigv4 *q, struct slice secret,
                  uint8_t ret[SIGV4_STEPS][SHA256_BYTES]);

#endif /* NODE_LLM_CREDENTIALS_SIGV4_H_ */
