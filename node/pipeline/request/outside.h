/* Guardrails that ask somebody else: a service in the ways of LiteLLM, Portkey or OpenAI's
 * moderations, or a model through the gateway itself. All of a request are asked at once, each has
 * its time, and what becomes of one that fails its rule says. Texts that passed are not sent again
 * with every turn of a conversation.
 * Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_OUTSIDE_H_
#define NODE_PIPELINE_REQUEST_OUTSIDE_H_

#include "node/policy/guardrails/text.h"
#include "node/policy/guardrails/texts.h"

struct req;
struct outside;

/* Whether anybody is to be asked. */
bool outside_is_needed(const struct guard_case *c, unsigned side);

struct outside_ask {
    struct req *req; /* In whose name; it outlives the call, or cancels it. */
    struct arena *arena;
    struct guard_case *guard;
    unsigned side;
    enum doc_kind kind;
    struct slice request, doc; /* The request's body; what is looked at. */
    void (*done)(void *owner); /* Once, never from inside outside_start(). */
    void *owner;
};
/* NULL: there is nothing new to look at, or @guard->by says why nobody can. */
struct outside *outside_start(const struct outside_ask *q);
void outside_cancel(struct outside *o); /* NULL is fine. */

enum outside_is { OUTSIDE_PASSES, OUTSIDE_CHANGED, OUTSIDE_REFUSED, OUTSIDE_FAILED };
/* After done(): what has come of it, and frees it. Refused, or failed and closed: @guard->by and
 * @guard->what say why. */
enum outside_is outside_end(struct outside *o, struct buf *out);

/* Of a request of our own (node/http/server/inner.h) in the name of @r: the client's credentials,
 * what it
 * says of itself for budgets, and one tag more. */
struct headers;
void outside_headers(const struct req *r, struct arena *a, const char *tag, struct slice value,
                     struct headers *ret);

#endif /* NODE_PIPELINE_REQUEST_OUTSIDE_H_ */
