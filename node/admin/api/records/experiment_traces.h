/* Completes the rows of experiments that ran in an application with what only their traces say.
 *
 *     reported by              stored with the dataset   read from traces
 *     Langfuse, as spans       nothing                   everything
 *     Langfuse, as run items   each item's trace         output, latency, scores, cost and model
 *     Phoenix                  runs and evaluations      cost, model and annotations
 *
 * The result has the form of formats/report.h. Thread: any; done() runs on the worker. */
#ifndef NODE_ADMIN_API_RECORDS_EXPERIMENT_TRACES_H_
#define NODE_ADMIN_API_RECORDS_EXPERIMENT_TRACES_H_

#include "node/admin/api/api_i.h"
#include "node/telemetry/formats/report.h"

struct experiment_traces {
    struct call *call; /* Its arena holds what is added. */
    struct slice team;
    struct slice dataset; /* Empty for the experiments on an application's own data. */
    uint64_t since_ms;    /* Earlier spans belong to a deleted dataset of the same name. */
    /* The experiments to compare, or NULL to summarize all. Its limit may be lowered. */
    struct report_page *page;
    struct row *rows; /* The dataset's stored rows, and then the result. */
    size_t n;
    bool incomplete; /* Is set if some traces could not be read. */
    void (*done)(struct experiment_traces *x);
};

void experiment_traces_begin(struct experiment_traces *x);

#endif /* NODE_ADMIN_API_RECORDS_EXPERIMENT_TRACES_H_ */
