/* The memory of a command. Responses, buffers and paths live until the command ends, so nothing
 * frees them one by one. A loop that pages, polls or imports takes a mark, and releases to it in
 * each round. Thread: main. */
#ifndef CLIENT_OWNED_H_
#define CLIENT_OWNED_H_

#include "base/arena.h"
#include "base/buf.h"
#include "base/json.h"

struct cli;

/* A zeroed one is empty. */
struct owned {
    struct owned_item *newest;
    size_t n_added;
};

/* An empty buffer of at most @cap bytes. Its contents are wiped when it is released. */
struct buf *owned_buf(struct cli *cli, size_t cap);
struct arena *owned_arena(struct cli *cli);
/* Takes over @doc, which may be NULL, and returns its root. */
yyjson_val *owned_doc(struct cli *cli, yyjson_doc *doc);
yyjson_mut_doc *owned_mut_doc(struct cli *cli);
/* Parses @json, with numbers as raw text. Returns NULL if it is invalid. */
yyjson_val *owned_parse(struct cli *cli, struct slice json);

size_t owned_mark(const struct cli *cli);
/* Frees what was added since @mark, which stays valid. 0 frees everything. */
void owned_release(struct cli *cli, size_t mark);
/* Frees what was added between two marks, for a loop that still needs its latest round. */
void owned_release_between(struct cli *cli, size_t from, size_t to);

#endif /* CLIENT_OWNED_H_ */
