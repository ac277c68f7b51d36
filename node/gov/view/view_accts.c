/* The accounts of budgets by number. Numbers rise, and those of values that came once are never
 * seen again: a page of which nothing is left goes. */
#include "node/gov/view/view_accts.h"

#include <string.h>

#include "base/mem.h"
#include "node/gov/view/gacct.h"

#define ACCTS_PAGE 512

struct gacct *view_accts_get(const struct view_accts *v, uint64_t id)
{
    uint64_t page = id / ACCTS_PAGE;

    return page < v->n && v->pages[page] != NULL ? v->pages[page][id % ACCTS_PAGE] : NULL;
}

void view_accts_add(struct view_accts *v, struct gacct *a)
{
    size_t page = (size_t)(a->id / ACCTS_PAGE), n = page + page / 2 + 1;

    if (page >= v->n) {
        v->pages = mem_realloc(v->pages, n * sizeof *v->pages);
        memset(v->pages + v->n, 0, (n - v->n) * sizeof *v->pages);
        v->n = n;
    }
    if (v->pages[page] == NULL) {
        v->pages[page] = mem_zalloc(ACCTS_PAGE * sizeof *v->pages[page]);
    }
    v->pages[page][a->id % ACCTS_PAGE] = a;
}

void view_accts_forget(struct view_accts *v)
{
    struct gacct **page;
    size_t left = 0;

    while (v->at < v->n && v->pages[v->at] == NULL) {
        v->at++;
    }
    if (v->at >= v->n) {
        v->at = 0;
        return;
    }
    page = v->pages[v->at];
    for (size_t i = 0; i < ACCTS_PAGE; i++) {
        if (page[i] != NULL && atomic_load_explicit(&page[i]->refs, memory_order_acquire) == 1) {
            gacct_unref(page[i]);
            page[i] = NULL;
        }
        left += page[i] != NULL;
    }
    if (left == 0) {
        mem_free(page);
        v->pages[v->at] = NULL;
    }
    v->at++;
}

void view_accts_deinit(struct view_accts *v)
{
    for (size_t i = 0; i < v->n * ACCTS_PAGE; i++) {
        gacct_unref(view_accts_get(v, i));
    }
    for (size_t i = 0; i < v->n; i++) {
        mem_free(v->pages[i]);
    }
    mem_free(v->pages);
}
