/* Lists, reads and changes score configs, annotation queues with their items and assignments, and
 * comments, and writes the scores of people. See README.md. Thread: any that has a mailbox. */
#ifndef NODE_TELEMETRY_ANNOTATIONS_ANNOTATIONS_H_
#define NODE_TELEMETRY_ANNOTATIONS_ANNOTATIONS_H_

#include "base/arena.h"
#include "node/telemetry/query/trace_query.h"
#include "node/telemetry/store/records.h"

enum annotations_action {
    ANNOTATIONS_LIST,
    ANNOTATIONS_GET,
    ANNOTATIONS_CREATE,
    ANNOTATIONS_UPDATE,
    ANNOTATIONS_DELETE
};

/* The caller owns it, and must keep it until done() and then call annotations_end(). */
struct annotations_call {
    /* Set by the caller. annotations_begin() copies the texts. */
    const struct cluster_query_env *by;
    struct mailbox *reply;
    void (*done)(struct annotations_call *c); /* Called on the loop of `reply`. */
    const atomic_bool *client_left; /* Optional, as in struct trace_query. Only for reads. */
    enum annotations_action action;
    /* The kind, the id if the action needs one, the team, node, key, author and seen_us. Only the
     * admin API may leave the team empty, which means any. */
    struct row row;
    struct slice queue; /* For items and assignments. */
    struct slice body;  /* JSON. */
    struct slice query; /* The URL's query, with a list's filters. */
    const char *others; /* Its parameters that the caller reads, separated by spaces. */
    size_t offset, limit;
    bool is_admin; /* Names are in snake case, and otherwise in Langfuse's camel case. */

    /* The outcome. Unless `http` is 200, `code` and `err` describe the error. */
    int http;
    const char *code;
    struct errmsg err;
    const struct row *rows; /* The page, or the one row that the call is about. */
    size_t n, total;
    bool is_repeat;       /* The queue had the new item already, and `rows` is that one. */
    struct slice missing; /* Not empty if the result may be incomplete. */

    /* Internal. */
    struct arena arena;
    unsigned stage;
    struct annotations_lookup *lookups; /* The latest first. */
    const struct row *configs;
    size_t n_configs;
    struct records_ingest write;
    struct letter letter;
};

/* The action of an HTTP method, on the row with @id or on the list. */
enum annotations_action annotations_action_of(struct slice method, struct slice id);
/* Calls c->done() once, never before returning. */
void annotations_begin(struct annotations_call *c);
void annotations_end(struct annotations_call *c);
/* Writes the members of one of c->rows into an object. */
void annotations_write(struct jsonw *w, const struct annotations_call *c, const struct row *r);

#endif /* NODE_TELEMETRY_ANNOTATIONS_ANNOTATIONS_H_ */
