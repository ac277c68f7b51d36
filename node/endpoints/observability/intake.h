/* Reads the body of an SDK's request: decompresses it, parses it and applies the team's quotas. A
 * large or compressed body is read on another thread, so that the worker goes on serving.
 * Thread: worker, except for read(). */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_INTAKE_H_
#define NODE_ENDPOINTS_OBSERVABILITY_INTAKE_H_

#include "node/endpoints/observability/ingest.h"
#include "node/pipeline/request/body_memory.h"
#include "node/pipeline/request/offload/pure_job.h"
#include "node/pipeline/request/record/record_policy.h"
#include "node/telemetry/formats/span.h"

struct intake_pending {    /* What a handler has of it. Any of these can be NULL. */
    struct intake *intake; /* It is being read. */
    struct intake *kept;   /* It has been read, and its then() has been called. */
    struct ingest *ingest; /* Its rows are being stored. */
};

struct intake {
    struct pure_job job; /* Private. Its body is the request's, as it arrived. */

    /* The handler sets these. The request may end first, so what they point to is in @arena. */
    void (*read)(struct intake *in); /* Parses @body. It must touch nothing but this struct. */
    struct row like;                 /* The template for rows; intake_new() fills in the basics. */
    struct slice arg;
    const void *data;
    void *ctx;
    bool is_grpc, is_json;
    struct slice coding; /* The name of the compression, or "". */
    bool is_telemetry;   /* The body counts toward the rates even with then(). */
    /* If set, it continues in place of storing the rows, and the body counts toward no rate.
     * The intake stays in intake_pending.kept until intake_continue() or intake_end(). */
    enum step_result (*then)(struct req *r, struct intake *in);

    /* read() may set this in the same sense, if it needs something looked up and must then run
     * again. The body has counted toward the rates. */
    enum step_result (*again)(struct req *r, struct intake *in);

    /* For read(). */
    struct arena arena;
    struct buf text;       /* Holds @body. */
    struct slice body;     /* Decompressed, and without lone surrogates if it is JSON. */
    struct ingest *ingest; /* Takes the rows and the response. */
    size_t n_items;        /* What counts toward the quota spans_per_second. */
    yyjson_doc *doc;       /* Freed with this struct. */
    int http;              /* If not 0, the request is refused with @err. */
    const char *code;      /* For an intake with then(); by default it follows from @http. */
    struct errmsg err;

    /* The rest is private. */
    struct req *req;
    struct intake_pending *pending;
    struct record_policy policy;
    struct slice sdk_name, sdk_version;
    bool is_unpacked;
    struct body_hold hold;
    int status;       /* Q_EQUOTA or Q_EBUSY if there was no room, with the message in @err. */
    uint64_t wait_ms; /* The time until there is room again. */
};

/* A handler's check(): refuses a batch before its body is read if its team is above a rate. */
enum step_result intake_check(struct req *r);
/* @on_stored is as for ingest_new(). */
struct intake *intake_new(struct req *r,
                          enum step_result (*on_stored)(struct req *r, struct ingest *k));
/* Takes over @in and the request's body, runs read(), and stores the rows. */
enum step_result intake_run(struct intake *in, struct intake_pending *pending);
/* Runs @read on the intake that was kept, off the worker, and stores the rows. */
enum step_result intake_continue(struct intake_pending *pending, void (*read)(struct intake *in));
void intake_cancel(struct intake_pending *pending);
void intake_end(struct intake_pending *pending);

/* --- for read() --- */

void intake_refuse(struct intake *in, int http, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* These return false after refusing the request for lack of memory. */
bool intake_reserve_more(struct intake *in, uint64_t bytes);
bool intake_replace_body(struct intake *in, struct buf *json); /* Takes over @json. */
/* Parses the body and returns its root, or NULL after intake_refuse(). */
yyjson_val *intake_json(struct intake *in);
void intake_spans_begin(struct intake *in, struct spans *s);
/* Counts the items of @s, describes its problems in the ingest's `why`, and ends it. */
void intake_spans_end(struct intake *in, struct spans *s);

#endif /* NODE_ENDPOINTS_OBSERVABILITY_INTAKE_H_ */
