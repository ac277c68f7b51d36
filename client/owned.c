#include "client/owned.h"

#include "base/mem.h"
#include "client/cli.h"

/* It holds a buffer, an arena or a document. */
struct owned_item {
    struct owned_item *older;
    size_t number;
    struct buf buf;
    struct arena arena;
    yyjson_doc *doc;
    yyjson_mut_doc *mut_doc;
};

static struct owned_item *owned_add(struct cli *cli)
{
    struct owned_item *item = mem_alloc(sizeof *item);

    *item = (struct owned_item){.older = cli->owned.newest, .number = cli->owned.n_added++};
    arena_init(&item->arena, NULL);
    cli->owned.newest = item;
    return item;
}

struct buf *owned_buf(struct cli *cli, size_t cap)
{
    struct buf *b = &owned_add(cli)->buf;

    buf_init(b, cap);
    return b;
}

struct arena *owned_arena(struct cli *cli)
{
    return &owned_add(cli)->arena;
}

yyjson_val *owned_doc(struct cli *cli, yyjson_doc *doc)
{
    if (doc != NULL) {
        owned_add(cli)->doc = doc;
    }
    return yyjson_doc_get_root(doc);
}

yyjson_mut_doc *owned_mut_doc(struct cli *cli)
{
    struct owned_item *item = owned_add(cli);

    item->mut_doc = yyjson_mut_doc_new(NULL);
    return item->mut_doc;
}

yyjson_val *owned_parse(struct cli *cli, struct slice json)
{
    yyjson_doc *doc = NULL;

    return json_parse_raw_numbers(json, &doc, NULL) == 0 ? owned_doc(cli, doc) : NULL;
}

size_t owned_mark(const struct cli *cli)
{
    return cli->owned.n_added;
}

void owned_release(struct cli *cli, size_t mark)
{
    owned_release_between(cli, mark, owned_mark(cli));
}

void owned_release_between(struct cli *cli, size_t from, size_t to)
{
    struct owned_item **at = &cli->owned.newest;

    while (*at != NULL && (*at)->number >= to) {
        at = &(*at)->older;
    }
    while (*at != NULL && (*at)->number >= from) {
        struct owned_item *item = *at;

        *at = item->older;
        mem_free_secret(item->buf.p, item->buf.n);
        arena_deinit(&item->arena);
        yyjson_doc_free(item->doc);
        yyjson_mut_doc_free(item->mut_doc);
        mem_free(item);
    }
}
