/* Resources, described once: each kind is a file that has its struct and, for kind.c, the table of
 * its fields (field.h). From that come the reader here, what `quoratectl` explains and completes,
 * docs/reference/configuration.md and the schema.
 *
 *   a new field: a member and a row in the file of its kind
 *   a new kind:  a file as team.h, its line in KINDS and its #include
 *
 * Pure: the same text gives the same struct on every node and in every version. */
#ifndef BASE_SPEC_SPEC_H_
#define BASE_SPEC_SPEC_H_

#include "base/clock.h"
#include "base/json.h"
#include "base/limits.h"
#include "base/spec/annotations.h"
#include "base/spec/field.h"
#include "base/spec/managed_by.h"

/* In the order in which they refer to each other. The state holds their numbers: add at the end. */
#define KINDS(X)              \
    X(PROVIDER, provider)     \
    X(MODEL, model)           \
    X(ROUTE, route)           \
    X(ORG, org)               \
    X(TEAM, team)             \
    X(USER, user)             \
    X(KEY, key)               \
    X(BUDGET, budget)         \
    X(LIMIT, limit)           \
    X(WEBHOOK, webhook)       \
    X(GUARDRAIL, guardrail)   \
    X(PRICELIST, pricelist)   \
    X(PROMPT, prompt)         \
    X(OBJECT, object)         \
    X(DATASET, dataset)       \
    X(EVALUATOR, evaluator)   \
    X(BACKUP, backup)         \
    X(PRICEFEED, pricefeed)   \
    X(MCP_SERVER, mcp_server) \
    X(ALERT, alert)           \
    X(SETTING, setting)       \
    X(TOOLSET, toolset)       \
    X(RATECARD, ratecard)     \
    X(AUTHORIZER, authorizer)

enum kind {
#define X(id, name) KIND_##id,
    KINDS(X)
#undef X
        KIND_N_
};
/* "provider" <-> KIND_PROVIDER; accepts "Provider" and "providers" too. */
[[nodiscard]] int kind_parse(struct slice name, enum kind *ret);
const char *kind_name(enum kind k);   /* "provider" */
const char *kind_plural(enum kind k); /* "providers" */
const char *kind_names(void);         /* "provider model route ..." */
const struct field_table *kind_table(enum kind k);

/* 1 to NAME_BYTES_MAX letters, digits, '.', '_' and '-'; a model's has more, as has that of a
 * route, which stands for one, and a user's may be an e-mail address. */
[[nodiscard]] int spec_check_name(enum kind kind, struct slice name, struct errmsg *err);

#include "base/spec/alert.h"
#include "base/spec/authorizer.h"
#include "base/spec/backup.h"
#include "base/spec/budget.h"
#include "base/spec/dataset.h"
#include "base/spec/evaluator.h"
#include "base/spec/guardrail.h"
#include "base/spec/key.h"
#include "base/spec/limit.h"
#include "base/spec/mcp/mcp_server.h"
#include "base/spec/mcp/mcp_toolset.h"
#include "base/spec/model.h"
#include "base/spec/object.h"
#include "base/spec/org.h"
#include "base/spec/pricing/pricelist.h"
#include "base/spec/pricing/ratecard.h"
#include "base/spec/prompt.h"
#include "base/spec/provider.h"
#include "base/spec/route.h"
#include "base/spec/setting.h"
#include "base/spec/team.h"
#include "base/spec/user.h"
#include "base/spec/webhook.h"

struct spec {
    enum kind kind;
    union {
#define X(id, name) struct spec_##name name;
        KINDS(X)
#undef X
    };
};
/* @json is the text of `spec` ("{...}"). Checks the name too. What is parsed lives in @arena and
 * borrows nothing else. Q_EINVAL with a sentence that names the path and what was expected. */
int spec_parse(enum kind kind, struct slice name, struct slice json, struct arena *arena,
               struct spec *ret, struct errmsg *err);
/* The same for what is written now (API): also refuses, by name, fields that would do nothing where
 * they stand. Earlier versions took them, so the log and the state may hold some: spec_parse(). */
int spec_parse_new(enum kind kind, struct slice name, struct slice json, struct arena *arena,
                   struct spec *ret, struct errmsg *err);
/* Q_EINVAL when a member of a cluster at feature level @level would refuse it. */
[[nodiscard]] int spec_check_level(enum kind kind, struct slice name, struct slice json, int level,
                                   struct errmsg *err);
/* Whether only a request of one key, of one team's or of one org's keys can come under it, whatever
 * else it says of itself; else the match is open to all. */
bool spec_match_is_bound(const struct spec_match *m);
/* Reports each field of a new spec that is wrong by itself. The parsers stop at the first. */
void spec_find_faults(enum kind kind, struct slice name, struct slice json,
                      void (*fault)(void *arg, const char *text), void *arg);

/* --- writing: as they are stored, compact, keys in order, numbers as they were written --- */

/* Not deeper than specs may be: spec_shallow(). */
void spec_write(struct jsonw *w, yyjson_val *v);

#define SPEC_WRITE_DEPTH_MAX 16

struct spec_pair {
    struct slice key;
    yyjson_val *value;
};
/* Into @n pairs that are in order; there is room for one more. */
void spec_pair_insert(struct spec_pair *pairs, size_t n, struct spec_pair p);
/* Not deeper, nor wider, than spec_write() may be given. */
bool spec_shallow(yyjson_val *v, unsigned depth);

#endif /* BASE_SPEC_SPEC_H_ */
