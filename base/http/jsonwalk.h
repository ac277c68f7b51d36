/* Walks the top-level members of an indexed body, each with its name and its items. */
#ifndef BASE_HTTP_JSONWALK_H_
#define BASE_HTTP_JSONWALK_H_

#include "base/http/chunk_cursor.h"
#include "base/http/jsonindex.h"

struct jsonwalk {
    const struct jsonindex_member *member;
    struct slice name;                  /* As it is written; empty if it is longer than `space`. */
    const struct jsonindex_item *items; /* Those of all members. */
    size_t first, end;                  /* The range of this member's items. */

    /* The rest is internal. */
    const struct jsonindex *index;
    struct chunk_cursor cursor;
    size_t next;
    char space[32];
};

static inline struct jsonwalk jsonwalk_of(const struct jsonindex *x, const struct chunkq *body)
{
    return (struct jsonwalk){.index = x, .cursor = chunk_cursor_of(body)};
}

static inline bool jsonwalk_next(struct jsonwalk *w)
{
    size_t n, n_items, name_bytes;
    const struct jsonindex_member *m = jsonindex_members(w->index, &n);

    if (w->next == n) {
        return false;
    }
    w->member = m += w->next++;
    w->items = jsonindex_items(w->index, &n_items);
    w->first = w->end;
    while (w->end < n_items && w->items[w->end].at < m->end) {
        w->end++;
    }
    name_bytes = m->key_end - m->key_at - 2;
    w->name = name_bytes > 0 && name_bytes <= sizeof w->space
                  ? chunk_cursor_view(&w->cursor, m->key_at + 1, m->key_end - 1, w->space)
                  : SLICE("");
    return true;
}

#endif /* BASE_HTTP_JSONWALK_H_ */
