/* The same bytes as a request for Cohere, as its answer and as its stream. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "node/llm/provider/cohere.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void answer(struct slice all, size_t cut, struct buf *out)
{
    buf_init(out, INT32_MAX);
    for (int stream = 0; stream < 2; stream++) {
        struct cohere c;
        cohere_init(&c, stream, SLICE("m"), 1);
        (void)cohere_feed(&c, slice_of(all.p, cut), out);
        (void)cohere_feed(&c, slice_of(all.p + cut, all.n - cut), out);
        (void)cohere_end(&c, out);
        cohere_deinit(&c);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice all = n > 0 ? slice_of((const char *)data, n) : SLICE("");
    struct buf whole, halves;

    answer(all, n, &whole);
    answer(all, n / 2, &halves);
    ASSERT(slice_eq(buf_slice(&whole), buf_slice(&halves)));
    cohere_request(all, &whole);
    buf_deinit(&whole);
    buf_deinit(&halves);
    return 0;
}
