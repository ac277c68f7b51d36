/* Calls of SDKs that ask no model: what they send is kept, what they ask for is found. A call is a
 * function; what it waits for is named by the next one:
 *
 *   req_told.c: path -> call -> told_look(), told_change(), told_keep() -> then ... -> the answer
 *
 * Thread: worker. Everything here lives as long as the request. */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_TOLD_H_
#define NODE_ENDPOINTS_OBSERVABILITY_TOLD_H_

#include "base/json.h"
#include "node/endpoints/change/change.h"
#include "node/endpoints/observability/req_keep.h"
#include "node/telemetry/formats/groups.h"
#include "node/telemetry/query/look.h"

#define TOLD_ANSWER_MAX (64u << 20)
#define TOLD_PARTS_MAX  3

struct told;
typedef enum step_next (*told_fn)(struct told *t);
struct told {
    struct req *req;
    struct slice part[TOLD_PARTS_MAX]; /* What stands for {} in its path, decoded. */
    struct slice body;
    void *own; /* Of the call. */
    /* What it has waited for; for the length of `then`. */
    struct look *look;
    struct change *change;
    struct slice unconfirmed; /* Of the last change. */
};

/* --- the request --- */
/* Of the query, decoded; "" none. */
struct slice told_param(const struct told *t, const char *name);
uint64_t told_param_u64(const struct told *t, const char *name, uint64_t otherwise, uint64_t max);
/* A filter that records cannot apply: all values of a parameter that may be repeated. */
struct told_filter {
    struct slice *v;
    size_t n;
};
struct told_filter told_filter(const struct told *t, const char *name);
bool told_passes(struct told_filter f, struct slice value); /* It has no values, or this one. */
/* An object, or a list; to be freed. False: refused. */
bool told_json(struct told *t, yyjson_doc **ret);
/* The value as JSON, in the request's arena; "" for none and for null. */
struct slice told_value(const struct told *t, yyjson_val *obj, const char *key);
struct slice told_text(const struct told *t, yyjson_val *obj, const char *key);

/* --- what it waits for; gives STEP_WAIT --- */
/* Rows of its own team. @limit 0: all of them. @query as query_read() takes it; values must be
 * escaped: told_escape(). */
enum step_next told_look(struct told *t, const struct buf *query, size_t limit, told_fn then);
void told_escape(struct buf *out, const char *name, struct slice value);
/* A resource: set make() and what it needs, then begin. */
struct change *told_change_new(struct told *t);
enum step_next told_change(struct told *t, struct change *c, told_fn then);
/* Refused unless it went well: for the begin of `then`. */
bool told_changed(struct told *t);

/* --- the answer --- */
enum step_next told_answer(struct told *t, int status, struct buf *json);
enum step_next told_say(struct told *t, int status, const char *type, struct slice body);
/* @k->rows are kept, then @k->answer is the answer, with @k->http. */
struct req_keep *told_keep_new(struct told *t);
enum step_next told_keep(struct told *t, struct req_keep *k);
void told_raw(struct jsonw *w, const char *key, struct slice json, const char *otherwise);
/* An answer that is a list under @key, begun; and ended with the "meta" of its pages. */
void told_list(struct jsonw *w, struct buf *out, const char *key);
enum step_next told_list_end(struct told *t, struct jsonw *w, struct buf *out, uint64_t page,
                             uint64_t limit, uint64_t n);
void told_opt(struct jsonw *w, const char *key, struct slice text); /* "": null. */

#endif /* NODE_ENDPOINTS_OBSERVABILITY_TOLD_H_ */
