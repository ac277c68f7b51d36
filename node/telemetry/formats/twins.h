/* A call through the gateway that an SDK traces as well is recorded twice: as a request and as a
 * span. This finds such pairs and makes one row of each. Pure.
 *
 * They belong together when the request's traceparent names the span. Most SDKs send none: then
 * when team, model and token counts agree and they end at about the same time. */
#ifndef NODE_TELEMETRY_FORMATS_TWINS_H_
#define NODE_TELEMETRY_FORMATS_TWINS_H_

#include "base/arena.h"
#include "node/telemetry/store/row.h"

#define TWINS_SKEW_US 2000000u /* Between the clocks of an application and a node. */

struct twins {
    struct row *rows;
    size_t n;
    struct row **other; /* For each row its twin, or NULL. */
};

bool twins_is_call(const struct row *r); /* A span of a model call. */
void twins_find(struct twins *ret, struct row *rows, size_t n, struct arena *a);
/* The gateway's counts, cost and outcome in the span's place. @as_span: with the span's id and
 * kind, which SDKs know; else with the request's. */
struct row twins_join(const struct row *request, const struct row *span, bool as_span);

#endif /* NODE_TELEMETRY_FORMATS_TWINS_H_ */
