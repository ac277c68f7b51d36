/* What is looked for among rows, as the query of a URL says it: "team=search&errors=1&limit=50".
 * The same text goes to other nodes. Pure functions. */
#ifndef NODE_TELEMETRY_STORE_QUERY_H_
#define NODE_TELEMETRY_STORE_QUERY_H_

#include "base/arena.h"
#include "node/telemetry/store/row.h"

#define QUERY_LIMIT_MAX   1000
#define QUERY_LIMIT       100
#define QUERY_TERMS_MAX   16
#define QUERY_COUNTS_MAX  256
#define QUERY_BYTES_MAX   4096
#define QUERY_HOUR_US     3600000000ull
#define QUERY_BIT(member) (1ull << QUERY_TAG_##member)

enum query_tag {
#define X(tag, type, member) QUERY_TAG_##member = (tag),
#include "node/telemetry/store/row.def"
#undef X
};

struct query_term {
    unsigned tag; /* Of row.def. */
    struct slice value;
};
struct query {
    struct query_term terms[QUERY_TERMS_MAX]; /* All hold. */
    size_t n_terms;
    uint64_t since_us, until_us; /* Of coming in; until 0: now. */
    uint64_t before_us;          /* A place in the list: only what comes after it. 0: the top. */
    struct slice before_id;
    uint64_t min_total_us, min_cost_pusd;
    uint64_t status;
    uint64_t *input_tokens; /* One of these, if there are any. */
    size_t n_input_tokens;
    enum row_kind kind;
    bool has_kind, errors, content;
    bool lasting;      /* What datasets have, and nothing else; such a kind says so as well. */
    struct slice text; /* Somewhere in a text of the row. */
    size_t limit;
    uint64_t by;        /* Sums are grouped by the members with these QUERY_BIT()s, */
    uint64_t bucket_us; /* and by stretches of time; 0: not by time. */
};

/* @text percent-encoded; values are decoded into @a. Q_EINVAL names the parameter. */
int query_read(struct slice text, struct arena *a, struct query *ret, struct errmsg *err);
/* @bytes: the row as it is stored. */
bool query_matches(const struct query *q, const struct row *r, struct slice bytes);

/* Members of a row that are compared whole. */
#define QUERY_NAMES 19
struct query_name {
    const char *name;
    unsigned tag; /* Of row.def. */
};
extern const struct query_name query_names[QUERY_NAMES];
struct slice query_text_of(const struct row *r, unsigned tag);

#endif /* NODE_TELEMETRY_STORE_QUERY_H_ */
