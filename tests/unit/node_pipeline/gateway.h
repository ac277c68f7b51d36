/* A gateway in the test's own process: the real listener, pipeline and connections, on the lone
 * node of tests/unit/gov_lease; a provider that sends what its name stands for; and a client. */
#ifndef TESTS_UNIT_NODE_REQ_GATEWAY_H_
#define TESTS_UNIT_NODE_REQ_GATEWAY_H_

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/pipeline/request/req.h"
#include "tests/unit/gov_lease/lone.h"

struct gateway {
    struct lone lone;
    const struct filter *filters[2];
    struct pipeline pipeline;
    struct req_worker worker;
    struct req_bodies bodies;
    _Atomic bool disk_low;
    struct serve *front, *provider;
    struct upstream *out, *client; /* The gateway's, and the client's. */
    char key[96];                  /* Of the team t. */
    unsigned n_asked;              /* Requests that have come to the provider. */
    unsigned closing;
};

/* What a client has seen. */
struct asked {
    struct gateway *gateway;
    struct fetch *f;
    bool over, broken;
    int status;
    struct buf body;
};

/* The gateway serves the real endpoints. @filter is its only filter, or NULL. */
void gateway_init(struct gateway *g, const struct filter *filter);
void gateway_deinit(struct gateway *g);
void gateway_put(struct gateway *g, enum kind kind, const char *name, const char *spec);
/* After gateway_put(): until the workers know. */
void gateway_learn(struct gateway *g);
/* Turns until @what is true; a test that hangs fails. */
void gateway_until(struct gateway *g, bool (*what)(struct gateway *g));
/* Asks for the model of that name; @trial goes into the header x-trial. */
void gateway_ask(struct gateway *g, struct asked *q, bool h2, bool stream, const char *model,
                 const char *trial);
void gateway_wait(struct asked *q); /* Until it is over. */
void gateway_leave(struct asked *q);
void asked_deinit(struct asked *q);

#endif /* TESTS_UNIT_NODE_REQ_GATEWAY_H_ */
