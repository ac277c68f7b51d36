/* The gateway's own requests as OTLP in JSON, for any backend. Pure functions. */
#ifndef NODE_TELEMETRY_FORMATS_EXPORT_H_
#define NODE_TELEMETRY_FORMATS_EXPORT_H_

#include "base/arena.h"
#include "base/json.h"
#include "base/strmap.h"
#include "node/telemetry/store/row.h"

/* In the metadata of a request with several attempts: all but the last, each with provider, model,
 * error and end_us. */
#define EXPORT_ATTEMPTS "quorate.attempts"

enum export_names { EXPORT_GEN_AI, EXPORT_OPENINFERENCE, EXPORT_LANGFUSE };

struct export_cfg {
    uint64_t percent;   /* Of the traces in which all goes well; the others go all. */
    uint64_t slow_us;   /* What takes so long goes as well; 0: not by itself. */
    uint64_t cost_pusd; /* Likewise what costs so much. */
    enum export_names names;
};
bool export_wants(const struct export_cfg *cfg, const struct row *r);
/* Appends a whole request of at most @max bytes; how many of @rows are in it or left out for good,
 * in bytes. *@ret_n: spans; 0: there is nothing to send. */
size_t export_write(const struct export_cfg *cfg, struct slice rows, struct slice node, size_t max,
                    struct buf *out, size_t *ret_n);

/* export_metrics.c */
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

/* What both write: the envelope around spans or metrics, an attribute, a time. */
void export_begin(struct jsonw *w, struct buf *out, struct slice node, bool metrics);
void export_end(struct jsonw *w);
void export_text(struct jsonw *w, const char *key, struct slice v);
void export_time(struct jsonw *w, const char *key, uint64_t at_us);

#endif /* NODE_TELEMETRY_FORMATS_EXPORT_H_ */
