/* Screening a provider's errors. The input is read as an error, as a document, and in two pieces
 * as a stream and as a batch's results. A valid document stays valid, no event shows the
 * credential, and a file without results is unchanged. */
#include <stddef.h>
#include <stdint.h>

#include "base/body/body.h"
#include "base/check.h"
#include "node/pipeline/attempt/relay/error_screen.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void fuzz_stream(const struct error_screen *s, struct slice text, bool is_file)
{
    const size_t cut = text.n / 2;
    const struct slice pieces[] = {slice_of(text.p, cut), slice_of(text.p + cut, text.n - cut)};
    struct buf held = {0}, out;

    buf_init(&out, SIZE_MAX / 2);
    for (size_t i = 0; i < ARRAY_LEN(pieces); i++) {
        struct chunkq q;
        chunkq_init(&q);
        chunkq_add_copy(&q, pieces[i].p, pieces[i].n);
        (is_file ? error_screen_results : error_screen_events)(s, &held, &q, i == 1);
        for (const struct chunk *c = q.first; c != NULL; c = c->next) {
            buf_add(&out, c->p, c->n);
        }
        chunkq_deinit(&q);
    }
    ASSERT(held.n == 0);
    ASSERT(is_file ? slice_search(text, SLICE("custom_id")) < text.n ||
                         slice_find(text, '\\') < text.n || slice_eq(buf_slice(&out), text)
                   : slice_search(buf_slice(&out), s->secret) == out.n);
    buf_deinit(&out);
    buf_deinit(&held);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const struct slice text = n > 0 ? slice_of((const char *)data, n) : SLICE("");

    for (unsigned has_card = 0; has_card < 2; has_card++) {
        const struct error_screen s = {.dialect = (enum dialect)(n % DIALECT_N_),
                                       .vendor = "openai",
                                       .secret = SLICE("sk-12345"),
                                       .has_card = has_card != 0};
        struct buf out;

        ASSERT(error_screen_judge(&s, 400, text) != NULL || !error_screen_shows_secret(&s, text));
        buf_init(&out, SIZE_MAX / 2);
        ASSERT(!error_screen_json(&s, text, &out) || !body_is_valid(text) ||
               body_is_valid(buf_slice(&out)));
        buf_deinit(&out);
        fuzz_stream(&s, text, false);
        fuzz_stream(&s, text, true);
    }
    return 0;
}
