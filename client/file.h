/* A cluster file, or a directory of them: YAML documents of kind, name and spec, or what `get -o
 * json` printed. It is read whole and checked for its shape, with FILE:LINE of the first mistake,
 * before a node is asked. */
#ifndef CLIENT_FILE_H_
#define CLIENT_FILE_H_

#include "base/arena.h"
#include "base/spec/spec.h"
#include "base/strmap.h"
#include "client/cli.h"

#define FILE_BODY_BYTES_MAX (4 * CLI_FILE_BYTES_MAX) /* JSON takes more than YAML. */

struct file_source {
    const char *name;
    struct slice text;
};

struct file_resource {
    yyjson_val *val; /* kind, name, spec */
    const struct file_source *source;
    const char *path;   /* Within its document: "", "items.3." */
    unsigned doc, line; /* Within its source. */
    unsigned place;     /* Among all resources, as they were read. */
};

struct file {
    const char *name;
    struct arena arena;
    size_t text_bytes; /* Of all sources. */
    const char *empty; /* The name of a source without any text, or NULL. */
    yyjson_doc **docs;
    struct file_resource *resources;
    unsigned n_docs, n, docs_alloc, alloc;
    unsigned n_mistakes; /* Each was printed when it was found. */
    size_t json_bytes;   /* Of all documents, with their aliases expanded. */
    struct strmap names; /* Kind and name -> the resource's value. */
    struct buf body;     /* {"resources":[...]} */
    /* Set by prune_plan(); otherwise empty. */
    struct slice owner;     /* Written into every resource. */
    struct slice deletions; /* A JSON array, sent with the last resource. */
    unsigned n_deletions;
};

/* Reads what -f names; from then on refusals of a node are told with their line. The exit code.
 * file_deinit() follows in any case. */
int file_load(struct cli *cli, struct file *f);
/* The same of text that is in memory; @name is what messages call it. */
int file_read(struct cli *cli, struct file *f, const char *name, struct slice text);
void file_deinit(struct cli *cli, struct file *f);

bool file_has(struct file *f, enum kind kind, struct slice name);
/* Puts what others refer to before them. */
void file_sort(struct file *f);
/* Makes f->body of the resources from @at on, as many as fit into @max bytes, but at least one.
 * Gives the first that is left out. */
unsigned file_write_body(struct file *f, unsigned at, size_t max);

/* False for a kind that is so new that the node, of the last release, cannot have any. */
bool file_kind_is_known(struct cli *cli, enum kind kind);

#endif /* CLIENT_FILE_H_ */
