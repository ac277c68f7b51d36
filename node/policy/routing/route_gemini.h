/* The choice between Google's two APIs. Thread: worker. */
#ifndef NODE_POLICY_ROUTING_ROUTE_GEMINI_H_
#define NODE_POLICY_ROUTING_ROUTE_GEMINI_H_

#include "node/policy/routing/route.h"

/* Moves the candidates at Google's OpenAI-compatible API to the Gemini API beside it. */
void route_prefer_gemini_api(struct route_plan *p);

#endif /* NODE_POLICY_ROUTING_ROUTE_GEMINI_H_ */
