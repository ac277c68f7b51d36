/* The rows of price lists as text. */
#include "base/arena.h"
#include "base/text/split.h"
#include "node/gov/view/catalogue.h"

struct slice catalogue_region(struct slice model)
{
    size_t n = slice_find(model, '/'), dashes = 0;
    bool fits = n > 2 && n < model.n && model.p[n - 2] == '-' && model.p[n - 1] >= '1' &&
                model.p[n - 1] <= '9';

    for (size_t i = 0; fits && i + 1 < n; i++) {
        fits = (model.p[i] >= 'a' && model.p[i] <= 'z') || model.p[i] == '-';
        dashes += model.p[i] == '-';
    }
    return slice_of(model.p, fits && dashes > 1 ? n : 0);
}

static struct slice rows_first_name(struct slice rows)
{
    struct slice words;

    return pricelist_next(&rows, &words);
}

struct slice catalogue_patch(struct slice rows, struct slice changes, struct arena *arena)
{
    char *const start = arena_alloc(arena, rows.n + changes.n + 2);
    char *at = start;

    while (rows.n > 0 || changes.n > 0) {
        int order = rows.n > 0 ? -1 : 1;
        struct slice name, words;
        if (rows.n > 0 && changes.n > 0) {
            order = slice_cmp(rows_first_name(rows), rows_first_name(changes));
        }
        if (order == 0) {
            (void)split_next(&rows, '\n');
        }
        name = pricelist_next(order < 0 ? &rows : &changes, &words);
        if (words.n > 0) {
            at = slice_put(at, name);
            *at++ = ' ';
            at = slice_put(at, words);
            *at++ = '\n';
        }
    }
    return slice_of(start, (size_t)(at - start));
}
