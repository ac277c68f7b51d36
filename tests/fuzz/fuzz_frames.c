/* Amazon's event streams, whole and in two pieces. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/http/frames.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void fuzz_frame(void *arg, const struct frame *f)
{
    size_t *sum = arg;

    *sum += 1 + f->payload.n + f->type.n + f->text.n;
}

static size_t fuzz_feed(const char *p, size_t n, size_t cut, int *ret)
{
    struct frames f;
    size_t sum = 0;

    frames_init(&f);
    *ret = frames_feed(&f, p, cut, fuzz_frame, &sum);
    if (*ret == 0) {
        *ret = frames_feed(&f, p + cut, n - cut, fuzz_frame, &sum);
    }
    frames_deinit(&f);
    return sum;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    int whole, cut;
    size_t a = fuzz_feed((const char *)data, n, n, &whole);
    size_t b = fuzz_feed((const char *)data, n, n / 3, &cut);

    ASSERT(whole == cut && a == b);
    return 0;
}
