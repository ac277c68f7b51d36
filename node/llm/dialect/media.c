/* Vendors scale an image and bill by 512-pixel tiles or by patches of 32 or 28 pixels. They bill
 * audio by the second. A bound is the largest result of any rule that may apply. */
#include "node/llm/dialect/media.h"

#include "base/crypto.h"

#define IMAGE_HEAD_BYTES  (96u << 10) /* A JPEG's dimensions may follow a 64 KiB thumbnail. */
#define IMAGE_FIRST_BYTES 40
#define IMAGE_SIDE_MAX    65535

/* OpenAI's patch limits for detail "original". Small models bill up to 2.46 tokens per patch. The
 * newest models accept more patches and bill 1.2 tokens each. */
#define OPENAI_PATCHES_MAX        10000
#define OPENAI_PATCHES_NEWEST_MAX 30000
#define OPENAI_TILES_MAX          8
#define ANTHROPIC_MAX             5000
/* Newer models may bill this much for an image of any size. */
#define GEMINI_MIN  2240
#define GEMINI_TILE 258

#define AUDIO_TOKENS_PER_SECOND 32   /* This is Google's rate; OpenAI bills 10. */
#define MP3_BYTES_PER_SECOND    1000 /* The lowest MP3 bit rate gives the longest duration. */
#define WAV_HEAD_BYTES          36
#define WAV_RATE_MAX            192000

static uint32_t media_be(struct slice s, size_t at, size_t n)
{
    uint32_t v = 0;

    for (size_t i = at; i < at + n; i++) {
        v = v << 8 | (uint8_t)s.p[i];
    }
    return v;
}

static uint32_t media_le(struct slice s, size_t at, size_t n)
{
    uint32_t v = 0;

    for (size_t i = n; i > 0; i--) {
        v = v << 8 | (uint8_t)s.p[at + i - 1];
    }
    return v;
}

/* Skips segments up to the frame header, which holds the dimensions. */
static bool image_jpeg(struct slice s, uint32_t *ret_w, uint32_t *ret_h)
{
    size_t at = 2;

    while (at + 9 <= s.n && (uint8_t)s.p[at] == 0xff) {
        uint8_t marker = (uint8_t)s.p[at + 1];
        bool frame =
            marker >= 0xc0 && marker <= 0xcf && marker != 0xc4 && marker != 0xc8 && marker != 0xcc;
        if (marker == 0xff) { /* Skip a fill byte. */
            at++;
            continue;
        }
        if (frame) {
            *ret_h = media_be(s, at + 5, 2);
            *ret_w = media_be(s, at + 7, 2);
            return true;
        }
        at += 2 + media_be(s, at + 2, 2);
    }
    return false;
}

static bool image_webp(struct slice s, uint32_t *ret_w, uint32_t *ret_h)
{
    struct slice kind = slice_of(s.p + 12, 4);

    if (slice_eq(kind, SLICE("VP8X"))) {
        *ret_w = media_le(s, 24, 3) + 1;
        *ret_h = media_le(s, 27, 3) + 1;
    } else if (slice_eq(kind, SLICE("VP8 "))) {
        *ret_w = media_le(s, 26, 2) & 0x3fff;
        *ret_h = media_le(s, 28, 2) & 0x3fff;
    } else if (slice_eq(kind, SLICE("VP8L"))) {
        uint32_t bits = media_le(s, 21, 4);
        *ret_w = (bits & 0x3fff) + 1;
        *ret_h = (bits >> 14 & 0x3fff) + 1;
    } else {
        return false;
    }
    return true;
}

bool media_image_size(struct slice s, uint32_t *ret_w, uint32_t *ret_h)
{
    uint32_t w = 0, h = 0;
    bool ok = false;

    if (s.n >= 24 && slice_starts(s, SLICE("\x89PNG\r\n\x1a\n"))) {
        w = media_be(s, 16, 4);
        h = media_be(s, 20, 4);
        ok = true;
    } else if (s.n >= 10 && slice_starts(s, SLICE("GIF8"))) {
        w = media_le(s, 6, 2);
        h = media_le(s, 8, 2);
        ok = true;
    } else if (s.n >= 30 && slice_starts(s, SLICE("RIFF"))) {
        ok = image_webp(s, &w, &h);
    } else if (s.n >= 4 && slice_starts(s, SLICE("\xff\xd8"))) {
        ok = image_jpeg(s, &w, &h);
    }
    if (!ok || w == 0 || h == 0 || w > IMAGE_SIDE_MAX || h > IMAGE_SIDE_MAX) {
        return false;
    }
    *ret_w = w;
    *ret_h = h;
    return true;
}

/* Most images have their dimensions in the first bytes, so it decodes more only if it has to. */
static bool image_size_of_base64(struct slice base64, uint32_t *ret_w, uint32_t *ret_h)
{
    const size_t most = (base64.n < IMAGE_HEAD_BYTES ? base64.n : IMAGE_HEAD_BYTES) / 4 * 4;
    bool valid = true, found = false;
    struct buf bytes;

    buf_init(&bytes, IMAGE_HEAD_BYTES);
    for (size_t n = 0; n < most && valid && !found;) {
        n = 8 * n + IMAGE_FIRST_BYTES < most ? 8 * n + IMAGE_FIRST_BYTES : most;
        buf_clear(&bytes);
        valid = base64_decode(slice_of(base64.p, n), &bytes) == 0;
        found = valid && media_image_size(buf_slice(&bytes), ret_w, ret_h);
    }
    buf_deinit(&bytes);
    return found;
}

bool media_image_has_size(struct slice base64)
{
    uint32_t w, h;

    return image_size_of_base64(base64, &w, &h);
}

static int64_t image_squares(int64_t w, int64_t h, int64_t side)
{
    return ((w + side - 1) / side) * ((h + side - 1) / side);
}

/* The short side is scaled to 768 pixels and the long side to at most 2048. OpenAI's guide is
 * ambiguous about enlarging small images, so the bound assumes that it does. */
static int64_t image_tiles(int64_t w, int64_t h)
{
    int64_t short_side = MIN(w, h), long_side = w > h ? w : h;

    long_side = MIN((long_side * 768 + short_side - 1) / short_side, 2048);
    return image_squares(768, long_side, 512);
}

static bool image_is_tiled(enum media_images images)
{
    return images == MEDIA_IMAGES_TILES || images == MEDIA_IMAGES_COSTLY_TILES;
}

/* gpt-4o-mini bills 33 times the usual tokens per tile. That also exceeds what other
 * OpenAI-compatible vendors bill, so it serves as the bound for unknown models. */
static int64_t image_by_tile(enum media_images images, int64_t tiles)
{
    return images == MEDIA_IMAGES_COSTLY_TILES || images == MEDIA_IMAGES_UNKNOWN
               ? 2833 + 5667 * tiles
               : 85 + 170 * tiles;
}

/* The extra token allows for OpenAI's rounding. */
static int64_t image_by_patch(int64_t patches)
{
    int64_t small = (MIN(patches, OPENAI_PATCHES_MAX) * 246 + 99) / 100;
    int64_t newest = (MIN(patches, OPENAI_PATCHES_NEWEST_MAX) * 12 + 9) / 10 + 1;

    return small > newest ? small : newest;
}

int64_t media_image_tokens(enum dialect d, enum media_images images, struct slice base64)
{
    bool tiled = image_is_tiled(images);
    int64_t patches = tiled ? OPENAI_PATCHES_MAX : OPENAI_PATCHES_NEWEST_MAX;
    int64_t tiles = OPENAI_TILES_MAX, by_tile, by_patch;
    uint32_t w, h;
    bool known = image_size_of_base64(base64, &w, &h);

    if (d == DIALECT_ANTHROPIC) {
        return known ? MIN(image_squares(w, h, 27) + 16, ANTHROPIC_MAX) : ANTHROPIC_MAX;
    }
    if (d == DIALECT_GEMINI) {
        by_tile = known ? GEMINI_TILE * image_squares(w, h, 768) : -1;
        return known && by_tile < GEMINI_MIN ? GEMINI_MIN : by_tile;
    }
    if (known && tiled) { /* An image that fits one tile is billed as one. */
        return image_by_tile(images, image_squares(w, h, 512) == 1 ? 1 : image_tiles(w, h));
    }
    if (known) {
        patches = image_squares(w, h, 32);
        tiles = image_tiles(w, h);
    }
    by_tile = image_by_tile(images, tiles);
    by_patch = image_by_patch(patches);
    return by_tile > by_patch ? by_tile : by_patch;
}

int64_t media_image_tokens_low(enum dialect d, enum media_images images, struct slice base64)
{
    return image_is_tiled(images) ? image_by_tile(images, 0)
                                  : media_image_tokens(d, images, base64);
}

/* Google bills a page as one image of the usual size. Others do not say how large they make it. */
int64_t media_page_tokens(enum dialect d, enum media_images images)
{
    return d == DIALECT_GEMINI ? GEMINI_MIN : media_image_tokens(d, images, SLICE(""));
}

/* Returns the bytes per second of PCM audio, or 0 for any other encoding. */
static int64_t audio_wav_rate(struct slice base64)
{
    struct buf b;
    struct slice s;
    int64_t rate = 0;

    buf_init(&b, WAV_HEAD_BYTES);
    if (base64.n >= WAV_HEAD_BYTES / 3 * 4 &&
        base64_decode(slice_of(base64.p, WAV_HEAD_BYTES / 3 * 4), &b) == 0) {
        s = buf_slice(&b);
        if (slice_starts(s, SLICE("RIFF")) && slice_eq(slice_of(s.p + 8, 8), SLICE("WAVEfmt ")) &&
            media_le(s, 20, 2) == 1 && media_le(s, 24, 4) <= WAV_RATE_MAX) {
            rate = (int64_t)media_le(s, 24, 4) * (media_le(s, 22, 2) & 7) *
                   (media_le(s, 34, 2) & 63) / 8;
        }
    }
    buf_deinit(&b);
    return rate;
}

int64_t media_audio_tokens(struct slice format, struct slice base64)
{
    int64_t bytes = (int64_t)(base64.n / 4 + 1) * 3;
    int64_t rate = slice_eq(format, SLICE("mp3"))   ? MP3_BYTES_PER_SECOND
                   : slice_eq(format, SLICE("wav")) ? audio_wav_rate(base64)
                                                    : 0;

    return rate > 0 && base64.n > 0 ? (bytes / rate + 1) * AUDIO_TOKENS_PER_SECOND : -1;
}
