/* Cohere's API: the input is read as a request, a response and a stream. The translation must not
 * depend on where the bytes are split. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "node/llm/provider/cohere.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void translate_response(struct slice all, size_t cut, struct buf *out)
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

    translate_response(all, n, &whole);
    translate_response(all, n / 2, &halves);
    ASSERT(slice_eq(buf_slice(&whole), buf_slice(&halves)));
    cohere_request(all, &whole);
    buf_deinit(&whole);
    buf_deinit(&halves);
    return 0;
}
