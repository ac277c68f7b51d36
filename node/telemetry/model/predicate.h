/* A typed filter tree. It is read from JSON or from the text syntax, and evaluated on items. Does
 * no I/O. */
#ifndef NODE_TELEMETRY_MODEL_PREDICATE_H_
#define NODE_TELEMETRY_MODEL_PREDICATE_H_

#include "node/telemetry/model/calendar.h"
#include "node/telemetry/model/operand.h"

#define PREDICATE_TERMS_MAX  256
#define PREDICATE_DEPTH_MAX  16
#define PREDICATE_VALUES_MAX 10000
#define PREDICATE_ANY_MAX    64

enum predicate_op {
    PREDICATE_AND, /* These four have children. */
    PREDICATE_OR,
    PREDICATE_NOT,
    PREDICATE_ANY,
    PREDICATE_IN, /* Also equality. */
    PREDICATE_LT,
    PREDICATE_LTE,
    PREDICATE_GT,
    PREDICATE_GTE,
    PREDICATE_LIKE, /* Also prefixes, suffixes and parts. */
    PREDICATE_ICONTAINS,
    PREDICATE_EXISTS
};
struct predicate {
    enum predicate_op op;
    struct predicate *first, *next; /* Its first child, and its next sibling. */
    struct operand operand;
    /* For PREDICATE_IN, ordered by number, or by text after the numbers. For PREDICATE_LIKE, the
     * parts between the stars. */
    struct value *values;
    size_t n_values;
    struct { /* The term as it was given, without its negation, for predicate_write(). */
        const char *op;
        const struct value *v;
        size_t n;
    } written;
    enum query_source source; /* For PREDICATE_ANY, the source of the item that it tests. */
    uint64_t any;             /* And its bit in entity.any. */
};

/* The state of reading one filter, and what that filter needs. */
struct predicate_reader {
    struct arena *arena;
    const struct calendar *calendar;
    struct errmsg *err;
    /* If set, it finds the fields, which are then not those of fields.def. */
    bool (*find)(struct predicate_reader *r, struct slice name, struct operand *ret);
    bool is_plain; /* The filter is from predicate_write(), so `model` is only the model served. */
    bool names_model; /* It has a term that is_plain would change. */
    size_t n_terms;
    const struct predicate *anys[PREDICATE_ANY_MAX];
    size_t n_anys;
    row_tags tags; /* From operand_tags(). */
    bool needs_scores, needs_trace;
    bool reads_name;  /* The query mentions the field `name`. */
    bool as_charged;  /* See operand_as_charged(). */
    bool of_attempts; /* Names are those of FROM_ATTEMPTS. */
};

/* These return NULL and set r->err if the filter is invalid. Texts must outlive the result. */
struct predicate *predicate_read(struct predicate_reader *r, yyjson_val *v,
                                 enum query_source source, unsigned depth);
struct predicate *predicate_read_text(struct predicate_reader *r, struct slice text,
                                      enum query_source source, unsigned depth);
/* Returns the field that @name stands for: itself, unless it is a spelling of the request list. */
struct slice predicate_field_name(struct slice name, enum query_source source);
/* Finds the field @name, and notes what it needs. */
bool predicate_operand(struct predicate_reader *r, struct slice name, enum query_source source,
                       struct operand *ret);
/* Makes a node with children. Set `first` afterwards. */
struct predicate *predicate_node(struct predicate_reader *r, enum predicate_op op,
                                 enum query_source source, unsigned depth);
/* Makes a term with the operator named @op. Values of type VALUE_NUMBER were JSON numbers. */
struct predicate *predicate_term(struct predicate_reader *r, const struct operand *o,
                                 enum query_source source, struct slice op, struct value *values,
                                 size_t n);
/* Makes the term "field=value", in which @value may be a pattern. */
struct predicate *predicate_equals(struct predicate_reader *r, const struct operand *o,
                                   enum query_source source, struct slice value);
void predicate_write(const struct predicate *p, struct jsonw *w);
/* Writes the names of the operators that apply to @type. */
void predicate_write_ops(enum operand_type type, struct jsonw *w);

bool predicate_matches(const struct predicate *p, const struct entity *e);
/* Returns the QUERY_BIT()s that @p reads. */
row_tags predicate_tags(const struct predicate *p);
bool predicate_is_local(const struct predicate *p); /* As operand_is_local(). */
int predicate_order(const void *a, const void *b);  /* Of predicate.values. */

/* Returns the source of what an any() looks at. */
static inline enum query_source predicate_members(enum query_source source)
{
    return source == FROM_TRACES ? FROM_RECORDS : FROM_TRACES;
}
/* Returns what the term @p searches for in content, as people read it, or "" for other terms. */
struct slice predicate_needle(const struct predicate *p);

#endif /* NODE_TELEMETRY_MODEL_PREDICATE_H_ */
