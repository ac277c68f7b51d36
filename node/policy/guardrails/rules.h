/* A guardrail that is ready to check: its spec, and its patterns as one machine a check, made by a
 * thread of its own, for that may take seconds. Shared by views and requests.
 * Thread: any. */
#ifndef NODE_POLICY_GUARDRAILS_RULES_H_
#define NODE_POLICY_GUARDRAILS_RULES_H_

#include "base/arena.h"
#include "base/err.h"
#include "base/spec/spec.h"

struct hs_database;
struct hs_scratch;

#define GUARD_PATTERNS_BYTES_MAX (32u << 20) /* The machine of a check. */
#define GUARD_WIDTH_MAX          1024        /* Of what a pattern finds in answers. */

struct slow;
struct guard_patterns {     /* Of one check. */
    struct hs_database *db; /* NULL: there are none, or: */
    size_t width;           /* What it finds is at most so long. */
    struct slow **slow;     /* Those that need whole texts. */
    size_t n_slow;
    struct schema *schema; /* For answers; NULL: none. */
};
enum guard_ready { GUARD_COMING, GUARD_READY, GUARD_BROKEN };

struct guard_rules;
/* @json: the spec, as the state has it; Q_E...: it is not understood. */
int guard_rules_new(struct slice name, struct slice json, uint64_t revision,
                    struct guard_rules **ret, struct errmsg *err);
struct guard_rules *guard_rules_ref(struct guard_rules *g);
void guard_rules_unref(struct guard_rules *g); /* NULL is fine. */
enum guard_ready guard_rules_ready(const struct guard_rules *g);
struct slice guard_rules_name(const struct guard_rules *g);
uint64_t guard_rules_revision(const struct guard_rules *g);
uint64_t guard_rules_id(const struct guard_rules *g); /* Another one for each version. */
const struct spec_guardrail *guard_rules_spec(const struct guard_rules *g);
const struct guard_patterns *guard_rules_patterns(const struct guard_rules *g, size_t check);

/* Whether all patterns can be compiled and held; takes as long as that does. Q_EINVAL: "checks.0:
 * ..." */
int guard_rules_try(const struct spec_guardrail *spec, struct errmsg *err);
bool guard_rules_has_patterns(const struct spec_guardrail *spec);
void guard_scratch_free(struct hs_scratch *s); /* NULL is fine. */

#endif /* NODE_POLICY_GUARDRAILS_RULES_H_ */
