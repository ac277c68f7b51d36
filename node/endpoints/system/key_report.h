/* Costly reads that any key may ask for. Those of a team take turns, which leaves most of the
 * node's queries free. Thread: worker. */
#ifndef NODE_ENDPOINTS_SYSTEM_KEY_REPORT_H_
#define NODE_ENDPOINTS_SYSTEM_KEY_REPORT_H_

#include "node/pipeline/request/req.h"
#include "node/telemetry/query/trace_query.h"

#define KEY_REPORT_POLL_MS   40
#define KEY_REPORT_BYTES_MAX (1u << 20)

struct key_report {  /* The first member of a struct on the heap, which it frees. */
    struct req *req; /* NULL if the client has left. */
    struct req_worker *worker;
    struct trace_query query; /* Ready for the team's records when a turn begins. */
    uint64_t began_ms;
    /* Private. */
    void (*on_turn)(struct key_report *p);
    _Atomic bool *slot;
    struct timer timer; /* It runs between turns. */
};

enum step_result key_report_begin(struct req *r, struct key_report *p,
                                  void (*on_turn)(struct key_report *p));
enum step_result key_report_respond(struct req *r, struct buf *json);
/* Ends a turn. Another follows after @again_ms. With 0, @p is freed. */
void key_report_end_turn(struct key_report *p, uint64_t again_ms);

#endif /* NODE_ENDPOINTS_SYSTEM_KEY_REPORT_H_ */
