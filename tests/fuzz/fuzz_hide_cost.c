/* Removing providers' prices from a response. The input is read as a document, as events and as a
 * file, whole and in two pieces. Nothing may grow, and a valid document stays valid. */
#include <stddef.h>
#include <stdint.h>

#include "base/body/body.h"
#include "base/check.h"
#include "node/pipeline/attempt/relay/hide_cost_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void fuzz_pass(enum hide_cost_form form, struct slice text, size_t cut)
{
    const struct slice pieces[] = {slice_of(text.p, cut), slice_of(text.p + cut, text.n - cut)};
    struct hide_cost_text t;
    struct buf out;

    hide_cost_text_init(&t, form);
    buf_init(&out, SIZE_MAX / 2);
    for (size_t i = 0; i < ARRAY_LEN(pieces); i++) {
        struct chunkq q;
        chunkq_init(&q);
        chunkq_add_copy(&q, pieces[i].p, pieces[i].n);
        hide_cost_text_pass(&t, &q, i == 1);
        for (const struct chunk *c = q.first; c != NULL; c = c->next) {
            buf_add(&out, c->p, c->n);
        }
        chunkq_deinit(&q);
    }
    ASSERT(out.n <= text.n);
    ASSERT(form != HIDE_COST_DOCUMENT || !body_is_valid(text) || body_is_valid(buf_slice(&out)));
    buf_deinit(&out);
    hide_cost_text_deinit(&t);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const struct slice text = n > 0 ? slice_of((const char *)data, n) : SLICE("");
    struct buf out;

    buf_init(&out, SIZE_MAX / 2);
    ASSERT(!hide_cost_text_whole(text, &out) || out.n <= n);
    buf_deinit(&out);
    for (enum hide_cost_form form = HIDE_COST_DOCUMENT; form <= HIDE_COST_FILE; form++) {
        fuzz_pass(form, text, 0);
        fuzz_pass(form, text, n / 2);
    }
    return 0;
}
