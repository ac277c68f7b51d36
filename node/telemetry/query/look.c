#include "node/telemetry/query/look.h"

#include "base/check.h"
#include "base/mem.h"

struct look_page {
    struct look_page *next;
    struct look *look;
    struct find_all find;
};

static void look_page(struct look *l, struct slice query);

/* A place in the list, as a URL has it. */
static void look_place(const struct search_page *p, struct buf *out)
{
    buf_printf(out, "&after=%llu:", (unsigned long long)p->next_us);
    for (size_t i = 0; i < p->next_id.n; i++) {
        buf_printf(out, "%%%02x", (unsigned)(uint8_t)p->next_id.p[i]);
    }
}

static void look_join(struct look *l)
{
    size_t n = l->n_rows;

    l->rows = arena_alloc(&l->arena, (n + 1) * sizeof *l->rows);
    for (struct look_page *p = l->pages; p != NULL; p = p->next) {
        n -= p->find.page.n;
        if (p->find.page.n > 0) {
            memcpy(&l->rows[n], p->find.page.rows, p->find.page.n * sizeof *l->rows);
        }
    }
    l->n = search_unique(l->rows, l->n_rows);
}

static void look_found(struct find_all *f)
{
    struct look_page *p = CONTAINER_OF(f, struct look_page, find);
    struct look *l = p->look;
    struct buf query;

    l->n_rows += f->page.n;
    l->next_us = f->page.next_us;
    l->next_id = f->page.next_id;
    if (l->limit == 0 && f->page.next_us > 0 && l->n_pages < LOOK_PAGES_MAX &&
        l->n_rows < LOOK_ROWS_MAX) {
        buf_init(&query, QUERY_BYTES_MAX);
        buf_add_slice(&query, l->query);
        look_place(&f->page, &query);
        if (!query.full) {
            look_page(l, buf_slice(&query));
            buf_deinit(&query);
            return;
        }
        buf_deinit(&query);
    }
    l->more = f->page.next_us > 0;
    look_join(l);
    l->done(l);
}

static void look_page(struct look *l, struct slice query)
{
    struct look_page *p = mem_zalloc(sizeof *p);

    p->look = l;
    p->next = l->pages;
    l->pages = p;
    l->n_pages++;
    find_begin(&p->find, l->by, query, l->limit > 0 ? l->limit : QUERY_LIMIT_MAX, l->reply,
               look_found);
}

void look_begin(struct look *l, const struct finder *by, struct slice query, size_t limit,
                struct mailbox *reply, void (*done)(struct look *l))
{
    *l = (struct look){.by = by, .limit = limit, .reply = reply, .done = done};
    arena_init(&l->arena, NULL);
    l->query = slice_str(arena_printf(&l->arena, "limit=%zu&%.*s",
                                      limit > 0 ? limit : QUERY_LIMIT_MAX, SLICE_FMT(query)));
    look_page(l, l->query);
}

void look_end(struct look *l)
{
    while (l->pages != NULL) {
        struct look_page *p = l->pages;
        l->pages = p->next;
        find_end(&p->find);
        mem_free(p);
    }
    arena_deinit(&l->arena);
}
