/* The fields of fields.def, and how their values are read from an item. Does no I/O. */
#ifndef NODE_TELEMETRY_MODEL_OPERAND_H_
#define NODE_TELEMETRY_MODEL_OPERAND_H_

#include "node/telemetry/model/result.h"
#include "node/telemetry/store/query.h"

#define OPERAND_DECIMALS 12 /* Of amounts, and of numbers in metadata and scores. */
#define OPERAND_ONE      ((i128)1000000000000)
#define OPERAND_PREVIEWS (QUERY_BIT(input_preview) | QUERY_BIT(output_preview))
#define OPERAND_CONTENT  (QUERY_BIT(input) | QUERY_BIT(output) | QUERY_BIT(events))
#define OPERAND_SCORES   ROW_TAG_BIT(0) /* No field of a row has this tag. */
#define OPERAND_OWN_CALL (QUERY_BIT(kind) | QUERY_BIT(name) | QUERY_BIT(source))

enum query_source {
    FROM_RECORDS = 1,
    FROM_REQUESTS = 2,
    FROM_TRACES = 4,
    FROM_SESSIONS = 8,
    FROM_USERS = 16,
    FROM_AUTHORED = 32, /* Scores, or the rows of another kind that the authored store keeps. */
    FROM_ATTEMPTS = 64  /* Only selects fields. Such a statement runs as one FROM_REQUESTS. */
};
#define FROM_CALLS  (FROM_RECORDS | FROM_REQUESTS)
#define FROM_ROWS   (FROM_CALLS | FROM_AUTHORED)
#define FROM_OWNERS (FROM_SESSIONS | FROM_USERS)
#define FROM_TOTALS (FROM_TRACES | FROM_OWNERS)
#define FROM_ALL    (FROM_ROWS | FROM_TOTALS)

struct tally { /* The usage that totals add up. */
    uint64_t input, output, cached, gateway_pusd, traced_pusd;
    uint64_t discount_pusd, markup_pusd; /* As in a row. */
};
/* An item while a query is evaluated. Its row.at_us is always set. */
struct entity {
    struct item item;
    struct tally repeated;      /* The part of its usage that its descendants also report. */
    uint64_t any;               /* A bit for each any() that one of its members matches. */
    const struct entity *trace; /* For trace.FIELD; NULL if it has none. */
    bool is_orphan;             /* It names a parent that is not stored. */
    bool is_echo;               /* Another record counts the same call. */
    bool as_span;               /* For a joined row; see pairing_join(). */
};

enum operand_type {
    OPERAND_TEXT,
    OPERAND_TEXTS,
    OPERAND_MIXED, /* Any number of texts, some of which are also numbers. */
    OPERAND_COUNT, /* The remaining types are one unsigned integer. */
    OPERAND_DURATION,
    OPERAND_AMOUNT,
    OPERAND_TIME,
    OPERAND_BOOLEAN
};
enum operand_how {
    HOW_MEMBER,
    HOW_OPTIONAL, /* A member in which 0 means that there is no value. */
    HOW_OWN,      /* A member, unless it is inherited from the trace. */
    HOW_TRACE,
    HOW_KIND,
    HOW_TYPE,
    HOW_ORIGIN,
    HOW_LEVEL,
    HOW_ENVIRONMENT,
    HOW_CHILD,
    HOW_CHILD_ROOT,
    HOW_CHILD_ROOT_NAME,
    HOW_SEARCH,
    HOW_LIST,
    HOW_KEYS,
    HOW_PATH,
    HOW_SCORE,
    HOW_VALUE,
    HOW_TOKENS,
    HOW_COST,
    HOW_LIST_COST,
    HOW_CHARGED,
    HOW_GATEWAY_COST,
    HOW_GATEWAY_CHARGED,
    HOW_TRACED_COST,
    HOW_CACHE_SAVINGS,
    HOW_CACHE_LOSS,
    HOW_PAID_TWICE,
    HOW_CUT_OFF, /* These five are in the order of enum row_mark. */
    HOW_REPEATED,
    HOW_DELAYED,
    HOW_MOVED,
    HOW_REJOINED,
    HOW_END,
    HOW_HOUR,
    HOW_DAY,
    HOW_ERROR,
    HOW_CALLED,
    HOW_FAILED,
    HOW_STREAM,
    HOW_CACHE_HIT,
    HOW_USER_INFERRED,
    HOW_UNPRICED,
    HOW_UNCHARGED,
    HOW_ROOT,
    HOW_ORPHAN,
    HOW_APP_ROOT,
    HOW_PUBLIC,
    HOW_TRACES,
    HOW_SPANS,
    HOW_ERRORS
};
struct operand_field {
    const char *name; /* With a final dot if a key follows. */
    enum operand_type type;
    unsigned sources;
    enum operand_how how;
    unsigned tag;
    size_t offset;
};
struct operand {
    const struct operand_field *field;
    struct slice name; /* As the query spells it. */
    struct slice key;
    bool of_trace;
};

/* The values of a field of any type. Those of a text that is also a number have both. */
struct operand_values {
    const struct value *v;
    size_t n;
    /* Internal. */
    struct value one;
    struct buf many;
    struct arena arena;
    yyjson_doc *doc;
};

/* Iterates over the fields of @source. Start with NULL. */
const struct operand_field *operand_next(const struct operand_field *f, enum query_source source);
const char *operand_type_name(enum operand_type type);
int operand_find(struct slice name, enum query_source source, struct operand *ret,
                 struct errmsg *err);
/* Replaces a field that reads our cost or the list price with one for the amount charged. */
void operand_as_charged(struct operand *o);
/* Returns the boolean that is true for the rows of `from: attempts`. */
struct operand operand_is_attempt(void);
/* Returns the QUERY_BIT()s of the row's fields from which the value follows. */
row_tags operand_tags(const struct operand *o);
/* Returns whether a record's own row is enough to find the value. */
bool operand_is_local(const struct operand *o);
/* Returns whether a span may repeat its descendants' values. */
bool operand_is_usage(const struct operand *o);
/* Returns whether @r is a call of the gateway's own: a probe, a call for an evaluator, experiment
 * or guardrail, or the cost of a lost race. It reads OPERAND_OWN_CALL. */
bool operand_is_own_call(const struct row *r);
/* Of those, whether it is only the cost of a call that has ended after its request. */
bool operand_is_late_cost(const struct row *r);
bool operand_has_error(const struct item *item); /* The field `error`. */

struct slice operand_text(const struct operand *o, const struct entity *e);
uint64_t operand_number(const struct operand *o, const struct entity *e);
/* Returns the part of that number which sums count. */
uint64_t operand_counted(const struct operand *o, const struct entity *e);
void operand_values(const struct operand *o, const struct entity *e, struct operand_values *ret);
void operand_values_end(struct operand_values *v);
/* Returns @text as a value of type OPERAND_MIXED. */
struct value operand_mixed(struct slice text);

static inline bool operand_is_number(const struct operand *o)
{
    return o->field->type >= OPERAND_COUNT;
}

/* Returns the enum row_mark that the field tests, or 0. */
static inline unsigned operand_mark(const struct operand *o)
{
    return o->field->tag == QUERY_TAG_marks ? 1u << (o->field->how - HOW_CUT_OFF) : 0;
}

static inline int operand_decimals(const struct operand *o)
{
    return o->field->type == OPERAND_AMOUNT || o->field->type == OPERAND_MIXED ? OPERAND_DECIMALS
                                                                               : 0;
}

static inline uint64_t operand_add(uint64_t a, uint64_t b)
{
    return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

static inline bool operand_is_error(const struct row *r)
{
    return r->status >= 400 || (r->code.n > 0 && !slice_eq(r->code, SLICE("warning")));
}

static inline uint64_t operand_gateway_pusd(const struct row *r)
{
    return r->kind == ROW_REQUEST && r->source.n == 0 ? r->cost_pusd : 0;
}

#endif /* NODE_TELEMETRY_MODEL_OPERAND_H_ */
