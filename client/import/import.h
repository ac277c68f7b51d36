/* Code shared by `import langfuse` and `import helicone`. Both write to the gateway through its
 * Langfuse-compatible API. A function that returns an exit code has already printed the error. */
#ifndef CLIENT_IMPORT_IMPORT_H_
#define CLIENT_IMPORT_IMPORT_H_

#include "client/cli.h"

struct import {
    struct cli *cli;
    struct http from, to;
    const char *proxy; /* The --proxy for every connection, or NULL. */
    unsigned prompts, versions, datasets, items, scores, existing, too_large;
};

/* Connects to the source with basic authentication, or with @secret as a bearer token if @user is
 * "". @key is the API key for the gateway. */
int import_begin(struct import *l, struct cli *cli, const char *user, const char *secret,
                 const char *key);
void import_end(struct import *l); /* Prints the counts and closes both connections. */
/* Sends a request, and retries on 429 and 503. An HTTP error is not a failure here: the caller
 * checks *ret_status. */
int import_call(const struct import *l, struct http *h, const char *method, const char *path,
                const struct buf *body, long *ret_status, yyjson_val **ret);
/* Reports the HTTP error in @doc and returns CLI_REFUSED. */
int import_fail_status(const char *what, long status, yyjson_val *doc);
/* Sets @path to @rest under the API's prefix. */
void import_path(struct buf *path, const char *rest);
/* Terminates @path and returns it as a C string. */
const char *import_path_end(struct buf *path);
/* Posts @body to the gateway. A dataset item that is too large is reported and skipped. */
int import_post(struct import *l, const char *where, const struct buf *body);
/* Copies the members of @from that are named in @keys and are not null. */
void import_copy(struct jsonw *w, yyjson_val *from, const char *const *keys, size_t n);
/* Stores the latest version of the prompt on the gateway in *ret, or 0 if it has none. */
int import_latest_version(struct import *l, const char *name, uint64_t *ret);

#endif /* CLIENT_IMPORT_IMPORT_H_ */
