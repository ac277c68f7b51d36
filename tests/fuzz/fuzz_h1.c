/* HTTP/1.1 requests and responses give the same result whole and in two pieces. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/check.h"
#include "base/http/h1.h"

#define SEEN_BYTES (4u << 20)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void fuzz_head(struct h1 *p, struct h1_head *head)
{
    struct buf *seen = h1_owner(p);

    buf_printf(seen, "%d %d %d %d %d %d %lld %zu\n", head->status, head->version_minor,
               head->keep_alive, head->has_body, head->upgrade, head->expect_continue,
               (long long)head->content_length, head->headers.n_bytes);
    buf_add_slice(seen, head->method);
    buf_add_slice(seen, head->target.path);
    buf_add_str(seen, "\n");
    buf_add_slice(seen, head->target.query);
    for (size_t i = 0; i < head->headers.n; i++) {
        const struct header *h = &head->headers.v[i];
        ASSERT(header_name_ok(h->name));
        ASSERT(header_value_ok(h->value));
        buf_add(seen, h->name.p, h->name.n + 1); /* With the terminator. */
        buf_add(seen, h->value.p, h->value.n + 1);
    }
}

static void fuzz_body(struct h1 *p, struct block *block, const char *s, size_t n)
{
    ASSERT(s >= block->data && s + n <= block->data + block->cap);
    buf_add(h1_owner(p), s, n);
}

static void fuzz_end(struct h1 *p)
{
    buf_add_str(h1_owner(p), "\nend");
}

static void fuzz_run(bool request, struct block *b, size_t n, size_t cut, struct buf *seen)
{
    static const struct h1_ops ops = {fuzz_head, fuzz_body, fuzz_end};
    static const struct h1_limits limits = {4096, 1024, 20};
    struct h1 *p = h1_new(request, &limits, &ops, seen);
    struct arena arena;
    int64_t took;

    buf_clear(seen);
    arena_init(&arena, NULL);
    h1_begin(p, &arena, false);
    took = h1_parse(p, b, b->data, cut);
    if (took == (int64_t)cut && cut < n) {
        const int64_t more = h1_parse(p, b, b->data + cut, n - cut);
        took = more < 0 ? more : took + more;
    }
    buf_printf(seen, "\n%lld %d", took < 0 ? -1 : (long long)took, took < 0 ? 0 : h1_eof(p));
    h1_free(p);
    arena_deinit(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const size_t cuts[] = {n > 0, n / 2, n - n / 8};
    struct block *b = block_new(n + 1);
    struct buf whole, parts;

    buf_init(&whole, SEEN_BYTES);
    buf_init(&parts, SEEN_BYTES);
    memcpy(b->data, data, n);
    for (int request = 0; request < 2; request++) {
        fuzz_run(request != 0, b, n, n, &whole);
        for (size_t i = 0; i < ARRAY_LEN(cuts); i++) {
            fuzz_run(request != 0, b, n, cuts[i], &parts);
            ASSERT(whole.full || slice_eq(buf_slice(&whole), buf_slice(&parts)));
        }
    }
    buf_deinit(&whole);
    buf_deinit(&parts);
    block_unref(b);
    return 0;
}
