/* HTTP headers as a small array in an arena; names lower case. */
#ifndef BASE_HTTP_HEADERS_H_
#define BASE_HTTP_HEADERS_H_

#include <stdbool.h>
#include <stddef.h>

#include "base/arena.h"
#include "base/slice.h"

#define HEADERS_FIRST 8 /* The first allocation has room for this many. */

struct header {
    struct slice name; /* Lower case. */
    struct slice value;
};

struct headers {
    struct arena *arena; /* Where names and values live. */
    struct header *v;
    size_t n, alloc;
    size_t n_bytes; /* Names + values + 32 each, as HTTP/2 counts. */
};

void headers_init(struct headers *h, struct arena *arena);
/* Makes room for @n more headers in one allocation. */
void headers_reserve(struct headers *h, size_t n);
/* Adds copies of all headers of @from. */
void headers_copy(struct headers *h, const struct headers *from);
/* Copies; lower-cases the name. The caller has checked the limits. */
void headers_add(struct headers *h, struct slice name, struct slice value);
/* Borrows both for the life of the arena; @name must be lower case. */
static inline void headers_add_static(struct headers *h, struct slice name, struct slice value)
{
    if (h->n == h->alloc) {
        headers_reserve(h, h->n > HEADERS_FIRST ? h->n : HEADERS_FIRST);
    }
    h->v[h->n++] = (struct header){name, value};
    h->n_bytes += name.n + value.n + 32;
}
/* Borrows @name and copies @value. */
static inline void headers_add_str(struct headers *h, const char *name, const char *value)
{
    headers_add_static(h, slice_str(name), arena_slice(h->arena, slice_str(value)));
}
void headers_set(struct headers *h, const char *name,
                 struct slice value); /* Replaces all of that name. */
void headers_remove(struct headers *h, const char *name);
/* The first value; NULL pointer in the slice when absent. */
struct slice headers_find(const struct headers *h, struct slice name);
/* These are inline, so that the length of a literal is known when they are compiled. */
static inline struct slice headers_get(const struct headers *h, const char *name)
{
    return headers_find(h, slice_str(name));
}
static inline bool headers_has(const struct headers *h, const char *name)
{
    return headers_get(h, name).p != NULL;
}
/* Valid per RFC 9110: token characters / no CTL but HTAB, no leading or trailing space. */
bool header_name_ok(struct slice name);
/* Returns a lower-case copy of @name, or a NULL pointer in the slice if it is not valid. */
struct slice header_name_copy(struct arena *arena, struct slice name);
bool header_value_ok(struct slice value);

static inline slice_vector header_unprintable(slice_vector v)
{
    return (v < ' ') | (v == 0x7f);
}

/* Whether @s has only ASCII without control characters, not even a tab. */
static inline bool header_is_printable(struct slice s)
{
    return slice_has_none(s, header_unprintable);
}
/* connection, keep-alive, te, transfer-encoding, upgrade, proxy-*, trailer, http2-settings, expect.
 */
bool header_is_hop_by_hop(struct slice name);
/* A Connection header says more than keep-alive or close. */
bool headers_connection_names(const struct headers *h);
/* A Connection header names @name: it belongs to this hop too. */
bool headers_connection_has(const struct headers *h, struct slice name);

#endif /* BASE_HTTP_HEADERS_H_ */
