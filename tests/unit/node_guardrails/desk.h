/* One guardrail, ready for texts. */
#ifndef TESTS_UNIT_NODE_GUARD_DESK_H_
#define TESTS_UNIT_NODE_GUARD_DESK_H_

#include "node/policy/guardrails/text.h"

struct desk {
    struct arena arena;
    struct guard_case c;
    struct hs_scratch *scratch;
    struct guard_text *text;
};

void desk_init(struct desk *d, const char *json, unsigned side);
void desk_deinit(struct desk *d);
const char *whole(struct desk *d, const char *text, char *out, size_t cap);

#endif /* TESTS_UNIT_NODE_GUARD_DESK_H_ */
