/* A compiled guardrail: its spec and one pattern database for each check. Compiling can take
 * seconds, so it runs on a thread of its own. Views and requests share it by reference count.
 * Thread: any. */
#ifndef NODE_POLICY_GUARDRAILS_RULES_H_
#define NODE_POLICY_GUARDRAILS_RULES_H_

#include "base/arena.h"
#include "base/err.h"
#include "base/spec/spec.h"

struct hs_database;
struct hs_scratch;

#define GUARD_PATTERNS_BYTES_MAX (32u << 20) /* The largest database of one check. */
#define GUARD_WIDTH_MAX          1024 /* The longest match that a pattern for responses may have. */

struct pcre_regex;
struct guard_regexes {
    struct pcre_regex **v;
    size_t n;
};
struct guard_patterns {       /* The compiled patterns of one check. */
    struct hs_database *db;   /* The patterns that Vectorscan supports, or NULL. */
    size_t width;             /* The longest possible match in `db`. */
    struct pcre_regex **pcre; /* The other patterns, which need the whole text. */
    size_t n_pcre;
    struct guard_regexes allow, except;
    struct schema *schema; /* The JSON Schema for responses, or NULL. */
};
enum guard_ready { GUARD_COMPILING, GUARD_READY, GUARD_FAILED };

struct guard_rules;
/* Parses @json, the stored spec, and starts compiling it. Fails if the spec is invalid. */
int guard_rules_new(struct slice name, struct slice json, uint64_t revision,
                    struct guard_rules **ret, struct errmsg *err);
struct guard_rules *guard_rules_ref(struct guard_rules *g);
void guard_rules_unref(struct guard_rules *g); /* NULL is fine. */
enum guard_ready guard_rules_ready(const struct guard_rules *g);
/* Returns the variant of @g for copies of a conversation, or NULL if @g withholds nothing. It
 * checks every text of a request, whatever its role, and its local checks redact what they would
 * block. It lives as long as @g, and has no reference count of its own. */
struct guard_rules *guard_rules_withholding(const struct guard_rules *g);
struct slice guard_rules_name(const struct guard_rules *g);
uint64_t guard_rules_revision(const struct guard_rules *g);
uint64_t guard_rules_id(const struct guard_rules *g); /* Differs for each revision. */
const struct spec_guardrail *guard_rules_spec(const struct guard_rules *g);
const struct guard_patterns *guard_rules_patterns(const struct guard_rules *g, size_t check);
bool guard_rules_any_match(const struct guard_regexes *list, struct slice text);

/* Checks that all patterns compile within the limits, and blocks while it does. Returns Q_EINVAL
 * with a message such as "spec.checks.0: ...". */
int guard_rules_validate(const struct spec_guardrail *spec, struct errmsg *err);
bool guard_rules_has_patterns(const struct spec_guardrail *spec);
void guard_rules_scratch_free(struct hs_scratch *s); /* NULL is fine. */

#endif /* NODE_POLICY_GUARDRAILS_RULES_H_ */
