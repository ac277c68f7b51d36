/* What `import langfuse` and `import helicone` share. Both write to a gateway by Langfuse's API.
 * Functions give an exit code, and have then said why. */
#ifndef CLIENT_IMPORT_IMPORT_H_
#define CLIENT_IMPORT_IMPORT_H_

#include "client/cli.h"

struct import {
    struct http from, to;
    unsigned prompts, versions, datasets, items, scores, left, too_large;
};

/* @user "": @secret is a bearer token. @key is the gateway's. */
int import_begin(struct import *l, const struct cli *cli, const char *user, const char *secret,
                 const char *key);
void import_end(struct import *l); /* Prints the counts. */
/* *ret_status: also of a refusal, which is the caller's to say. */
int import_call(struct http *h, const char *method, const char *path, const struct buf *body,
                long *ret_status, yyjson_doc **ret);
int import_refused(const char *what, long status, yyjson_doc *doc);
void import_path(struct buf *path, const char *rest);
/* The path as C text. */
const char *import_path_end(struct buf *path);
int import_post(struct import *l, const char *where, const struct buf *body);
void import_copy(struct jsonw *w, yyjson_val *from, const char *const *keys, size_t n);
/* The newest version that the gateway has; 0: it does not know the prompt. */
int import_known(struct import *l, const char *name, uint64_t *ret);

#endif /* CLIENT_IMPORT_IMPORT_H_ */
