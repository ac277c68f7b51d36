/* Amazon's event stream encoding. An input gives the same events whole and in two pieces.
 * Mutations break the checksums, so the input is also tried as the headers of a valid frame. */
#include <endian.h>
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/crypto.h"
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

static void check_splits(struct slice stream)
{
    int whole, cut;
    size_t a = fuzz_feed(stream.p, stream.n, stream.n, &whole);
    size_t b = fuzz_feed(stream.p, stream.n, stream.n / 3, &cut);

    ASSERT(whole == cut && a == b);
}

static void add_u32be(struct buf *out, size_t v)
{
    uint32_t big_endian = htobe32((uint32_t)v);

    buf_add(out, &big_endian, sizeof big_endian);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct buf frame;

    check_splits(slice_of((const char *)data, n));
    buf_init(&frame, n + 16);
    add_u32be(&frame, n + 16);
    add_u32be(&frame, n);
    add_u32be(&frame, crypto_crc32(buf_slice(&frame)));
    buf_add(&frame, data, n);
    add_u32be(&frame, crypto_crc32(buf_slice(&frame)));
    check_splits(buf_slice(&frame));
    buf_deinit(&frame);
    return 0;
}
