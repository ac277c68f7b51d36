/* Reads a resource, changes it, and writes it on condition that its revision is still the same.
 * If another writer was faster, the change is made again on top of theirs. Stored secrets stay on
 * the node. Functions return the exit code. */
#ifndef CLIENT_CMD_EDIT_UPDATE_H_
#define CLIENT_CMD_EDIT_UPDATE_H_

#include "base/spec/spec.h"
#include "client/cli.h"
#include "client/cmd/edit/titles.h"

#define UPDATE_HIDDEN "(hidden)" /* Stands for a header or URL, which may hold a credential. */

struct update {
    struct cli *cli;
    enum kind kind;
    bool may_create;
    const char *name;
    struct titles_name resolved;
    const char *path;
    yyjson_val *item;      /* As last read; NULL if it does not exist. */
    yyjson_mut_doc *doc;   /* Holds every version of the spec. */
    yyjson_mut_val *spec;  /* That of `item`. */
    yyjson_mut_val *named; /* An array of the fields to send even if they are unchanged. */
};

/* Changes @spec, a copy of u->spec. It runs again after each conflict. */
typedef int (*update_cb)(struct update *u, yyjson_mut_val *spec, void *arg);

/* To users, settings and providers' models exist without a resource. */
static inline bool update_is_implicit(enum kind kind)
{
    return kind == KIND_SETTING || kind == KIND_MODEL;
}

void update_init(struct update *u, struct cli *cli, enum kind kind, bool may_create);
/* Reads the resource, which must exist unless it may be created. See titles.h for @or_title. */
int update_open(struct update *u, const char *name, bool or_title);
/* Returns @spec as JSON, or "" if it is not valid UTF-8. */
struct slice update_json(yyjson_mut_val *spec, struct arena *a);
/* Writes the change, and gives the node's response. */
int update_store(struct update *u, void *arg, update_cb change, yyjson_val **ret_reply);
/* Prints "KIND NAME: @change", and the fields that the write with this @reply has changed. */
void update_show_difference(struct update *u, const char *change, yyjson_val *reply);
/* Writes the change, and prints it. */
int update_commit(struct update *u, void *arg, update_cb change);

#endif /* CLIENT_CMD_EDIT_UPDATE_H_ */
