/* The accounts of budgets by number. Numbers rise, and those of values that came once are never
 * seen again: a page of which nothing is left goes. */
#include "node/gov/view/view_accts.h"

#include "base/mem.h"
#include "node/gov/view/gacct.h"

#define ACCTS_PAGE         512
#define ACCTS_FORGET_PAGES 64 /* Many thousands of child keys may end in a second. */

static struct slice accts_key(const uint64_t *page_no)
{
    return slice_of((const char *)page_no, sizeof *page_no);
}

struct gacct *view_accts_get(const struct view_accts *v, uint64_t id)
{
    const uint64_t no = id / ACCTS_PAGE;
    struct gacct **page = strmap_get(&v->pages, accts_key(&no));

    return page != NULL ? page[id % ACCTS_PAGE] : NULL;
}

void view_accts_add(struct view_accts *v, struct gacct *a)
{
    const uint64_t no = a->id / ACCTS_PAGE;
    struct gacct **page = strmap_get(&v->pages, accts_key(&no));

    if (page == NULL) {
        page = mem_zalloc(ACCTS_PAGE * sizeof(struct gacct *));
        (void)strmap_put(&v->pages, accts_key(&no), page);
    }
    page[a->id % ACCTS_PAGE] = a;
}

/* Returns whether the page is empty afterwards. */
static bool accts_forget_page(struct gacct **page)
{
    bool is_empty = true;

    for (size_t i = 0; i < ACCTS_PAGE; i++) {
        if (page[i] != NULL && atomic_load_explicit(&page[i]->refs, memory_order_acquire) == 1) {
            gacct_unref(page[i]);
            page[i] = NULL;
        }
        is_empty = is_empty && page[i] == NULL;
    }
    return is_empty;
}

void view_accts_forget(struct view_accts *v)
{
    size_t n = ACCTS_FORGET_PAGES;
    struct strmap_entry *e;

    for (; n > 0 && (e = strmap_next(&v->pages, &v->at)) != NULL; n--) {
        if (accts_forget_page(e->value)) {
            mem_free(strmap_remove(&v->pages, slice_of(e->key, e->key_n)));
        }
    }
    v->at = n > 0 ? 0 : v->at;
}

void view_accts_deinit(struct view_accts *v)
{
    struct strmap_entry *e;

    for (size_t at = 0; (e = strmap_next(&v->pages, &at)) != NULL;) {
        struct gacct **page = e->value;
        for (size_t i = 0; i < ACCTS_PAGE; i++) {
            gacct_unref(page[i]);
        }
        mem_free(page);
    }
    strmap_deinit(&v->pages);
}
