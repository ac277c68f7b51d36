/* Datasets: the cluster knows their names, the records what is in them. An item has the dataset's
 * name as its trace; a run, and what was judged of it, that of its experiment. */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_DATA_H_
#define NODE_ENDPOINTS_OBSERVABILITY_DATA_H_

#include "node/endpoints/observability/told.h"
#include "node/telemetry/formats/report.h"

struct data_set {
    struct slice name; /* Of the resource: its id. */
    struct spec_dataset spec;
    uint64_t changed_us;
};
/* Its team's dataset by @title, or by @id; data_found() in `then`. */
enum step_next data_find(struct told *t, struct slice title, struct slice id, told_fn then);
/* Makes or changes that of spec->title. */
enum step_next data_put(struct told *t, const struct spec_dataset *spec, told_fn then);
enum step_next data_drop(struct told *t, struct slice id, told_fn then);
bool data_found(struct told *t, struct data_set *ret); /* False: refused. */
/* All of the team; @title "": whatever it is. */
enum step_next data_list(struct told *t, struct slice title, told_fn then);
size_t data_listed(struct told *t, struct data_set **ret);

/* --- items: rows --- */
/* False: refused, because a part of it is too long to be kept whole. */
bool data_fits(struct told *t, const struct row *r);
/* Items of @set, deleted ones left out, in the order in which they were made. */
enum step_next data_items(struct told *t, struct slice set, told_fn then);
size_t data_items_found(struct told *t, struct row **ret);
void data_id(struct told *t, char ret[25]);

#endif /* NODE_ENDPOINTS_OBSERVABILITY_DATA_H_ */
