#include "base/chunk_cursor.h"

#include "base/check.h"

struct slice chunk_cursor_piece(struct chunk_cursor *c, size_t at, size_t end)
{
    size_t left;

    if (at < c->at) {
        c->chunk = c->first;
        c->at = 0;
    }
    while (c->chunk != NULL && at - c->at >= c->chunk->n) {
        c->at += c->chunk->n;
        c->chunk = c->chunk->next;
    }
    ASSERT(at < end && c->chunk != NULL);
    left = c->chunk->n - (at - c->at);
    return slice_of(c->chunk->p + (at - c->at), left < end - at ? left : end - at);
}

struct slice chunk_cursor_view(struct chunk_cursor *c, size_t at, size_t end, char *space)
{
    struct slice piece = chunk_cursor_piece(c, at, end);
    struct chunk_cursor ahead = *c;

    if (piece.n == end - at) {
        return piece;
    }
    for (size_t n = 0; n < end - at; n += piece.n) {
        piece = chunk_cursor_piece(&ahead, at + n, end);
        memcpy(space + n, piece.p, piece.n);
    }
    return slice_of(space, end - at);
}

void chunk_cursor_copy(struct chunk_cursor *c, size_t at, size_t end, struct buf *out)
{
    while (at < end) {
        struct slice piece = chunk_cursor_piece(c, at, end);
        buf_add_slice(out, piece);
        at += piece.n;
    }
}
