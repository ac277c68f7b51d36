/* Parses and evaluates a filter on rows, written as a URL query such as
 * "team=search&errors=1&limit=50". The same text is sent to other nodes. Does no I/O. */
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
#define QUERY_BIT(member) ROW_TAG_BIT(QUERY_TAG_##member)

enum query_tag {
#define X(tag, type, member) QUERY_TAG_##member = (tag),
#include "node/telemetry/store/row.def"
#undef X
};

struct query_term {
    unsigned tag; /* A tag from row.def. */
    struct slice value;
};
struct query {
    struct query_term terms[QUERY_TERMS_MAX]; /* All must match. */
    size_t n_terms;
    uint64_t since_us, until_us; /* Arrival times; an until_us of 0 is unbounded. */
    uint64_t before_us; /* The page cursor: only rows after it match. 0 for the first page. */
    struct slice before_id;
    uint64_t min_total_us, min_cost_pusd;
    uint64_t status;
    uint64_t *input_tokens; /* If not empty, the row's count must be in this list. */
    size_t n_input_tokens;
    enum row_kind kind;
    bool has_kind, errors, content;
    bool lasting;      /* Match only dataset rows. Filtering by such a kind sets it too. */
    struct slice text; /* A substring of any text field. */
    size_t limit;
    uint64_t by;        /* The QUERY_BIT()s of the fields that sums are grouped by. */
    uint64_t bucket_us; /* The width of their time buckets; 0 for none. */
};

/* Parses the percent-encoded @text, and decodes values into @a. On Q_EINVAL, @err names the
 * parameter. */
int query_read(struct slice text, struct arena *a, struct query *ret, struct errmsg *err);
/* Appends "&name=value", with the value escaped. */
void query_add_param(struct buf *out, const char *name, struct slice value);
/* @bytes is the encoded form of @r. */
bool query_matches(const struct query *q, const struct row *r, struct slice bytes);

/* The row fields that can be filtered by exact match. */
#define QUERY_NAMES 22
struct query_name {
    const char *name;
    unsigned tag; /* A tag from row.def. */
};
extern const struct query_name query_names[QUERY_NAMES];
struct slice query_text_of(const struct row *r, unsigned tag);

#endif /* NODE_TELEMETRY_STORE_QUERY_H_ */
