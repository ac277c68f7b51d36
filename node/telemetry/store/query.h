/* Parses and evaluates a lookup of rows as they are stored, written as a URL query such as
 * "team=search&kind=item&limit=50". The same text is sent to other nodes. Users' filters are in the
 * language of node/telemetry/model instead. Does no I/O. */
#ifndef NODE_TELEMETRY_STORE_QUERY_H_
#define NODE_TELEMETRY_STORE_QUERY_H_

#include "base/arena.h"
#include "node/telemetry/store/row.h"

#define QUERY_LIMIT_MAX   1000
#define QUERY_LIMIT       100
#define QUERY_TERMS_MAX   16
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
    enum row_kind kind;
    bool has_kind, content;
    bool lasting; /* Match only dataset rows. Filtering by such a kind sets it too. */
    size_t limit;
};

struct query_targets {  /* Narrows a query of scores to those that name some traces or sessions. */
    struct slice list;  /* From rowdb_add_target(). If it is empty, all scores match. */
    bool with_indirect; /* One for which score_index_is_indirect() holds matches too. */
};

/* Parses the percent-encoded @text, and decodes values into @a. On Q_EINVAL, @err names the
 * parameter. */
int query_read(struct slice text, struct arena *a, struct query *ret, struct errmsg *err);
/* Parses Unix milliseconds, an age such as "7d", or a date. */
int query_read_time(struct slice v, uint64_t *ret_us);
/* Appends "&name=value", with the value escaped. */
void query_add_param(struct buf *out, const char *name, struct slice value);
bool query_matches(const struct query *q, const struct row *r);

/* The row fields that can be filtered by exact match. */
#define QUERY_NAMES 22
struct query_name {
    const char *name;
    unsigned tag; /* A tag from row.def. */
};
extern const struct query_name query_names[QUERY_NAMES];
struct slice query_text_of(const struct row *r, unsigned tag);

#endif /* NODE_TELEMETRY_STORE_QUERY_H_ */
