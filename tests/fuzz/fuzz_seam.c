/* The first byte chooses the dialect and the options. Two streams follow, with a zero byte between
 * them. The first passes unchanged, and what the client gets does not depend on the pieces. */
#include "base/check.h"
#include "node/llm/translate/seam/seam.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void pass(struct seam *s, struct slice text, size_t step, struct buf *out)
{
    for (size_t at = 0; at < text.n; at += step) {
        struct chunkq q;

        chunkq_init(&q);
        chunkq_add_copy(&q, text.p + at, MIN(step, text.n - at));
        seam_pass(s, &q);
        for (const struct chunk *c = q.first; c != NULL; c = c->next) {
            buf_add(out, c->p, c->n);
        }
        chunkq_deinit(&q);
    }
}

static void run(uint8_t options, struct slice streams, size_t step, struct buf *out)
{
    struct seam *s = seam_new((enum dialect)(options % 4), SLICE("req_1"), (options & 4) != 0);
    const struct slice first = slice_of(streams.p, slice_find(streams, 0));
    struct slice ids[2];

    buf_init(out, INT32_MAX);
    pass(s, first, step, out);
    ASSERT(slice_eq(buf_slice(out), first));
    if (first.n < streams.n && seam_can_restart(s)) {
        seam_restart(s, (options & 8) != 0 && seam_is_stored_by_provider(s));
        pass(s, slice_of(streams.p + first.n + 1, streams.n - first.n - 1), step, out);
        ASSERT(seam_is_restarted(s) && !seam_can_restart(s));
    }
    buf_add_u8(out, (uint8_t)seam_stage(s));
    buf_add_u8(out, seam_has_two_ids(s, &ids[0], &ids[1]));
    seam_free(s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct buf whole, pieces;

    if (n == 0) {
        return 0;
    }
    run(data[0], slice_of((const char *)data + 1, n - 1), n, &whole);
    run(data[0], slice_of((const char *)data + 1, n - 1), 1 + data[0] / 16, &pieces);
    ASSERT(slice_eq(buf_slice(&whole), buf_slice(&pieces)));
    buf_deinit(&whole);
    buf_deinit(&pieces);
    return 0;
}
