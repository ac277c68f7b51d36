/* Passes the rows that arrive at the record store on to those who observe them. */
#include "node/daemon/node.h"
#include "node/telemetry/evals/eval.h"
#include "node/telemetry/export/exporter.h"
#include "node/telemetry/store/request_metrics.h"

void node_on_rows(void *arg, struct slice rows)
{
    struct node *n = arg;

    request_metrics_add(n->tally, rows);
    eval_rows(n->eval, rows);
    if (n->exporter != NULL) {
        exporter_add_rows(n->exporter, rows);
    }
}

void node_on_spans(void *arg, struct slice rows)
{
    struct node *n = arg;

    eval_rows(n->eval, rows);
}
