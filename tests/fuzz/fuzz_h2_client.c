/* What an HTTP/2 server may send us, in pieces of any size: three calls are under way, and each
 * ends once. The first byte is the size of the pieces, the second what is done meanwhile. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "node/http/client/h2_client.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

#define CALLS 3

struct caller {
    struct h2_client *client;
    struct h2_call *call; /* NULL: over. */
    struct arena arena;
    bool head, drops, keeps;
    size_t n, kept;
};

static void fuzz_head(void *owner, int status, const struct headers *h)
{
    struct caller *c = owner;

    ASSERT(c->call != NULL && !c->head);
    ASSERT(status >= 200 && status <= 999);
    ASSERT(h->n <= FETCH_HEADERS_MAX && h->n_bytes <= FETCH_HEAD_BYTES_MAX);
    for (size_t i = 0; i < h->n; i++) {
        ASSERT(header_name_ok(h->v[i].name) && header_value_ok(h->v[i].value));
    }
    c->head = true;
    if (c->drops) {
        h2_call_drop(c->call);
        c->call = NULL;
    }
}

static void fuzz_body(void *owner, struct block *block, const char *p, size_t n)
{
    struct caller *c = owner;

    ASSERT(c->call != NULL && c->head && n > 0);
    ASSERT(p >= block->data && p + n <= block->data + block->cap);
    c->n += n;
    if (c->keeps) {
        c->kept += n;
        ASSERT(c->kept <= H2_UPSTREAM_WINDOW); /* Or flow control does not hold. */
    } else {
        h2_call_taken(c->call, n);
    }
}

static void fuzz_end(void *owner)
{
    struct caller *c = owner;

    ASSERT(c->call != NULL && c->head);
    c->call = NULL;
}

static void fuzz_fail(void *owner, const struct h2_failure *why)
{
    struct caller *c = owner;

    ASSERT(c->call != NULL && why->status < 0 && why->why[0] != 0);
    ASSERT(!why->unprocessed || !c->head);
    c->call = NULL;
}

static const struct h2_client_ops fuzz_ops = {fuzz_head, fuzz_body, fuzz_end, fuzz_fail};

static void fuzz_open(struct caller *c, bool body)
{
    struct headers none;
    struct chunkq q;
    struct h2_request r = {.method = SLICE("POST"),
                           .scheme = SLICE("https"),
                           .authority = SLICE("a.test"),
                           .target = SLICE("/v1/x"),
                           .headers = &none,
                           .arena = &c->arena};

    headers_init(&none, &c->arena);
    chunkq_init(&q);
    if (body) {
        chunkq_add_copy(&q, "body", 4);
        r.body = &q;
        r.body_n = 4;
    }
    c->call = h2_call_new(c->client, &r, c);
    chunkq_deinit(&q);
}

static bool fuzz_send(struct h2_client *c)
{
    struct chunkq out;
    int rv;

    chunkq_init(&out);
    rv = h2_client_send(c, &out, 1 << 20, NULL);
    chunkq_deinit(&out);
    return rv == 0 && !h2_client_is_over(c);
}

static void fuzz_feed(struct h2_client *c, const uint8_t *p, size_t n, size_t piece)
{
    struct block *b = block_new(piece);
    bool alive = fuzz_send(c);

    for (size_t at = 0; at < n && alive;) {
        size_t take = n - at < piece ? n - at : piece;
        memcpy(b->data, p + at, take);
        alive = h2_client_recv(c, b, b->data, take, NULL) == 0 && fuzz_send(c);
        at += take;
    }
    block_unref(b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct caller callers[CALLS] = {{0}};
    struct h2_client *c;

    if (n < 2) {
        return 0;
    }
    c = h2_client_new(&fuzz_ops);
    for (size_t i = 0; i < CALLS; i++) {
        callers[i].client = c;
        arena_init(&callers[i].arena, NULL);
        callers[i].drops = (data[1] >> i & 1) != 0;
        callers[i].keeps = (data[1] >> (i + 3) & 1) != 0;
        fuzz_open(&callers[i], i != 1);
        ASSERT(callers[i].call != NULL);
    }
    fuzz_feed(c, data + 2, n - 2, data[0] == 0 ? 4096 : data[0]);
    (void)h2_client_is_going(c);
    (void)h2_client_calls_max(c);
    h2_client_fail_calls(c, Q_ERESET, "cut");
    for (size_t i = 0; i < CALLS; i++) {
        ASSERT(callers[i].call == NULL); /* Each call has ended, once. */
    }
    h2_client_free(c);
    for (size_t i = 0; i < CALLS; i++) {
        arena_deinit(&callers[i].arena);
    }
    return 0;
}
