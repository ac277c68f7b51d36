/* Images and audio in requests, whose headers determine the upper bound of their cost. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/crypto.h"
#include "node/llm/bound/duration.h"
#include "node/llm/dialect/media.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice bytes = slice_of((const char *)data, n);
    const struct duration duration = duration_of_file(bytes);
    uint32_t width, height;
    struct buf base64;

    ASSERT(duration.ms <= duration.ms_max);
    (void)duration_of_stream(bytes, 1000 * n);
    (void)media_image_size(bytes, &width, &height);
    buf_init(&base64, 2 * n + 4);
    base64_encode(bytes, &base64);
    for (int d = 0; d < DIALECT_N_; d++) {
        enum media_images images = (enum media_images)(n % (MEDIA_IMAGES_COSTLY_TILES + 1));

        ASSERT(media_image_tokens((enum dialect)d, images, buf_slice(&base64)) >= -1);
        ASSERT(media_image_tokens_low((enum dialect)d, images, buf_slice(&base64)) >= -1);
    }
    ASSERT(media_audio_tokens(SLICE("wav"), buf_slice(&base64)) >= -1);
    ASSERT(media_audio_tokens(SLICE("mp3"), buf_slice(&base64)) >= -1);
    buf_deinit(&base64);
    return 0;
}
