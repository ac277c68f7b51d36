/* A test fixture with one compiled guardrail and a text to feed. */
#ifndef TESTS_UNIT_NODE_GUARDRAILS_FIXTURE_H_
#define TESTS_UNIT_NODE_GUARDRAILS_FIXTURE_H_

#include "node/policy/guardrails/text.h"

struct fixture {
    struct arena arena;
    struct guard_context c;
    struct hs_scratch *scratch;
    struct guard_text *text;
};

void fixture_init(struct fixture *d, const char *json, unsigned side);
void fixture_deinit(struct fixture *d);
const char *check_whole(struct fixture *d, const char *text, char *out, size_t cap);

#endif /* TESTS_UNIT_NODE_GUARD_DESK_H_ */
