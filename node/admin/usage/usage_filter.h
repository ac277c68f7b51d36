/* The filter of a usage report: the query language's, on dimensions that are all texts. Does no
 * I/O. */
#ifndef NODE_ADMIN_USAGE_USAGE_FILTER_H_
#define NODE_ADMIN_USAGE_USAGE_FILTER_H_

#include "node/telemetry/model/predicate.h"
#include "raft/usage/usage_scan.h"

#define USAGE_FILTER_NAMES 16

struct usage_filter {
    struct predicate *root;
    /* The fields that it reads. They are set even if it is invalid, so that the caller can refuse
     * an unknown name first. */
    struct slice names[USAGE_FILTER_NAMES];
    size_t n_names;
};

/* Parses a list of base/text/filter_list.h into @a. */
int usage_filter_read(struct slice list, struct arena *a, struct usage_filter *ret,
                      struct errmsg *err);
/* Replaces each user that the filter names with the person under whom that user's rows appear. */
void usage_filter_resolve(struct usage_filter *f, struct usage_scan *scan);
/* Returns whether a term compares `model` with exactly @name. */
bool usage_filter_names_model(const struct usage_filter *f, struct slice name);
/* @values are those of f->names. @unknown has a bit for each that could really be any other. */
bool usage_filter_may_match(const struct usage_filter *f, const struct slice *values,
                            unsigned unknown);

#endif /* NODE_ADMIN_USAGE_USAGE_FILTER_H_ */
