#include "base/http/jsondigest.h"

#include "base/check.h"
#include "base/http/chunk_cursor.h"

void jsondigest_items(struct jsonindex *x, const struct chunkq *body,
                      const uint8_t key[JSONDIGEST_KEY_BYTES])
{
    struct chunk_cursor c = chunk_cursor_of(body);
    size_t n;
    const struct jsonindex_item *items = jsonindex_items(x, &n);
    uint8_t digest[JSONDIGEST_BYTES];
    struct bulk_hash *g;

    ASSERT(x->n_bytes == body->n_bytes);
    if (x->digests.n == n * JSONDIGEST_BYTES) {
        return;
    }
    g = crypto_bulk_hash_new(
        crypto_sip_id(key + SIP_KEY_BYTES, (const uint64_t[2]){0}, SLICE("message digests")));
    for (size_t i = 0; i < n; i++) {
        for (size_t at = items[i].at; at < items[i].end;) {
            struct slice piece = chunk_cursor_piece(&c, at, items[i].end);
            crypto_bulk_hash_add(g, piece);
            at += piece.n;
        }
        crypto_bulk_hash_end(g, digest);
        buf_add(&x->digests, digest, sizeof digest);
    }
    crypto_bulk_hash_free(g);
}
