/* Datasets, as all SDKs share them. A dataset is a cluster resource, and its contents are rows in
 * node/telemetry/authored. An item's trace is the dataset's name; the trace of a run, and of its
 * evaluations, is the experiment's name. */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_DATA_H_
#define NODE_ENDPOINTS_OBSERVABILITY_DATA_H_

#include "node/endpoints/observability/sdk.h"
#include "node/telemetry/formats/report.h"

struct data_set {
    struct slice name; /* The resource's name, which SDKs see as the id. */
    struct spec_dataset spec;
    uint64_t changed_us;
};
/* Finds the team's dataset by @title or by @id. @then calls data_found(). */
enum step_result data_find(struct sdk_request *t, struct slice title, struct slice id, sdk_fn then);
/* Creates or updates the dataset with spec->title. */
enum step_result data_put(struct sdk_request *t, const struct spec_dataset *spec, sdk_fn then);
/* The same, but the request fails with 409 if the dataset exists. */
enum step_result data_create(struct sdk_request *t, const struct spec_dataset *spec, sdk_fn then);
enum step_result data_drop(struct sdk_request *t, struct slice id, sdk_fn then);
/* Returns false after req_fail(). */
bool data_found(struct sdk_request *t, struct data_set *ret);
/* Lists the team's datasets; all of them if @title is empty. */
enum step_result data_list(struct sdk_request *t, struct slice title, sdk_fn then);
size_t data_listed(struct sdk_request *t, struct data_set **ret);

/* --- items --- */
/* This field of an item is 1 if its author has chosen its id. */
#define DATA_HAS_OWN_ID position
/* Prepares @r to be stored in full. Returns false after req_fail() if a part is too long. */
bool data_fits(struct sdk_request *t, struct row *r);
/* Counts the items of @set. @then calls data_surveyed(). */
enum step_result data_survey(struct sdk_request *t, struct slice set, sdk_fn then);
struct data_survey {
    uint64_t n_items;
    uint64_t version_ms; /* When an item last changed, or 0. */
};
struct data_survey data_surveyed(const struct sdk_request *t);
/* Returns the items of data_items_at() that are not deleted, in order of creation. */
size_t data_items_found(struct sdk_request *t, struct row **ret);
/* Turns @rows, which are oldest first, into the order of the SDKs' lists. */
void data_newest_first(struct row *rows, size_t n);
/* Loads all items of @set as they were at the end of the millisecond @at_ms; 0 means now.
 * The request fails if a revision from then was not kept. */
enum step_result data_items_at(struct sdk_request *t, struct slice set, uint64_t at_ms,
                               sdk_fn then);
/* The same for only the items that have changed since. If a revision is missing, it goes on with
 * @otherwise instead. */
enum step_result data_items_changed(struct sdk_request *t, struct slice set, uint64_t at_ms,
                                    sdk_fn then, sdk_fn otherwise);

/* --- rows that outlive their query --- */
struct data_rows {
    struct row *v; /* Newest first, in the request's arena. */
    size_t n;
    bool more; /* The query reached its limit. */
};
struct data_rows data_rows_copy(struct arena *a, struct data_rows from);
/* As sdk_query() without a limit, but stores the result in @ret. Frees @query. */
enum step_result data_load(struct sdk_request *t, struct buf *query, struct data_rows *ret,
                           sdk_fn then);
void data_id(struct sdk_request *t, char ret[25]);

#endif /* NODE_ENDPOINTS_OBSERVABILITY_DATA_H_ */
