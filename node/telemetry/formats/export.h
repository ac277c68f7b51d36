/* Encodes the gateway's own requests as OTLP spans and metrics in JSON, for export to any
 * OpenTelemetry backend. Does no I/O. */
#ifndef NODE_TELEMETRY_FORMATS_EXPORT_H_
#define NODE_TELEMETRY_FORMATS_EXPORT_H_

#include "base/arena.h"
#include "base/json.h"
#include "base/strmap.h"
#include "node/telemetry/store/row.h"

/* The metadata key that lists a request's attempts before the last, each with provider, model,
 * error and end_us. */
#define EXPORT_ATTEMPTS "quorate.attempts"
/* The same for the targets that were not tried because of their health. */
#define EXPORT_SKIPPED "quorate.skipped"

enum export_names : int { EXPORT_GEN_AI, EXPORT_OPENINFERENCE, EXPORT_LANGFUSE };

struct export_cfg {
    uint64_t percent;   /* The share of successful traces to export; failures always are. */
    uint64_t slow_us;   /* Requests at least this slow are always exported; 0 disables. */
    uint64_t cost_pusd; /* Likewise for requests that cost at least this. */
    enum export_names names;
};
bool export_wants(const struct export_cfg *cfg, const struct row *r);
/* Appends one export request, and stops adding rows once it reaches @max bytes. Returns the bytes
 * of @rows consumed. *@ret_n is the number of requests exported; if it is 0, there is nothing to
 * send. */
size_t export_write(const struct export_cfg *cfg, struct slice rows, struct slice node, size_t max,
                    struct buf *out, size_t *ret_n);

/* Cumulative histograms; see export_metrics.c. */
struct export_metrics {
    struct strmap series;
    struct arena arena;
    uint64_t since_us;
};
void export_metrics_init(struct export_metrics *m, uint64_t now_us);
void export_metrics_deinit(struct export_metrics *m);
void export_metrics_add(struct export_metrics *m, const struct row *r);
void export_metrics_write(const struct export_metrics *m, struct slice node, uint64_t now_us,
                          struct buf *out);

/* Helpers for both spans and metrics: the envelope, an attribute and a timestamp. */
void export_begin(struct jsonw *w, struct buf *out, struct slice node, bool metrics);
void export_end(struct jsonw *w);
void export_text(struct jsonw *w, const char *key, struct slice v);
/* Returns the text at @path of a request's `details`, which a node that exports has set. */
struct slice export_detail(const struct row *r, const char *path, struct slice otherwise);
void export_time(struct jsonw *w, const char *key, uint64_t at_us);

/* Returns how many spans a response, in JSON or protobuf, says were rejected. */
uint64_t export_rejected(struct slice response);

#endif /* NODE_TELEMETRY_FORMATS_EXPORT_H_ */
