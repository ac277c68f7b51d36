/* A tokenizer mostly splits where the class of characters changes. So a character's weight depends
 * on its class and on that of the one before it. */
#include "node/telemetry/parts/weigh.h"

#include "base/body/bulk.h"
#include "node/llm/dialect/media.h"

#define WEIGH_UNIT         32 /* The weight of one token. */
#define WEIGH_WINDOW_BYTES 32
#define WEIGH_WINDOWS_MIN  8
#define WEIGH_WINDOWS_MAX  64
#define WEIGH_STRIDE_BYTES 512
#define WEIGH_ESCAPE_BYTES 6 /* As in \u4e2d. */
#define WEIGH_IMAGE_BYTES  4096
#define WEIGH_IMAGE_TOKENS 1000 /* For an image of unknown size. */
#define WEIGH_IMAGE_MAX    1600 /* Most providers shrink larger ones. */

/* The class of each byte, as an index into weigh_pairs. */
static const char weigh_classes[] =
    "3333333333333333333333333333333334444444444444442222222222444444"
    "4111111111111111111111111114444440000000000000000000000000044444"
    "7777777777777777777777777777777777777777777777777777777777777777"
    "5555555555555555555555555555555566666666666666666666666666666666";

/* They are fitted to the tokenizer o200k_base; parts-tokens.test.mjs measures the error.
 * A row is for the class before, and a column for the class itself. */
static const uint8_t weigh_pairs[8][8] = {
    {1, 22, 30, 15, 21, 17, 24, 0},  /* Small letters. */
    {23, 5, 33, 5, 23, 10, 24, 0},   /* Capitals. */
    {27, 33, 14, 37, 24, 10, 24, 0}, /* Digits. */
    {12, 19, 38, 2, 17, 8, 20, 0},   /* Spaces. */
    {30, 11, 19, 22, 5, 11, 31, 0},  /* Punctuation and escapes. */
    {16, 16, 16, 16, 16, 10, 24, 0}, /* The first of two bytes. */
    {16, 16, 16, 16, 16, 10, 24, 0}, /* The first of more bytes. */
    {21, 16, 15, 18, 21, 6, 23, 0},  /* Further bytes. */
};

static size_t weigh_class(char c)
{
    return (size_t)weigh_classes[(uint8_t)c] - '0';
}

/* Weighs the characters that start from @p to @end. An escape before or across them can be read. */
static uint64_t weigh_window(const char *p, const char *end)
{
    const uint8_t *row = weigh_pairs[weigh_class(p[-1])];
    const char *e = memrchr(p - (WEIGH_ESCAPE_BYTES - 1), '\\', WEIGH_ESCAPE_BYTES - 1);
    uint64_t sum = 0;

    if (e != NULL && (e[1] == 'u' || e >= p - 2)) {
        row = weigh_pairs[weigh_class(e[1] == 'u' ? '\x80' : '\\')];
        p = e + (e[1] == 'u' ? WEIGH_ESCAPE_BYTES : 2);
    }
    for (; p < end; p++) {
        size_t own = weigh_class(*p);
        if (*p == '\\' && *++p == 'u') { /* It counts as its bytes in UTF-8 would. */
            sum += row[weigh_class(p[1] == '0' && p[2] < '8' ? '\xc0' : '\xe0')];
            own = weigh_class('\x80');
            p += WEIGH_ESCAPE_BYTES - 2;
        }
        sum += row[own];
        row = weigh_pairs[own];
    }
    return sum;
}

uint32_t weigh_text(struct body v)
{
    char space[WEIGH_WINDOWS_MIN * WEIGH_WINDOW_BYTES + 4 * WEIGH_ESCAPE_BYTES];
    const size_t size = body_size(v), margins = 2 * (size_t)WEIGH_ESCAPE_BYTES;
    const size_t first = body_offset(v);
    size_t n = size / WEIGH_STRIDE_BYTES, stride;
    uint64_t sum = 0;

    if (size + margins <= sizeof space) {
        char *text = (char *)memset(space, ' ', sizeof space) + WEIGH_ESCAPE_BYTES;
        if (size <= 2) {
            return 0;
        }
        memmove(text, body_peek(&v, first, size, text), size);
        return (uint32_t)(weigh_window(text + 1, text + size - 1) / WEIGH_UNIT);
    }
    n = n < WEIGH_WINDOWS_MIN ? WEIGH_WINDOWS_MIN : n;
    n = n > WEIGH_WINDOWS_MAX ? WEIGH_WINDOWS_MAX : n;
    stride = (size - margins) / n;
    for (size_t i = 0; i < n; i++) {
        /* Uneven steps keep the windows from meeting the same column of every line. */
        const size_t at = i * stride + (stride - WEIGH_WINDOW_BYTES) * (i * i * 37 % 64) / 64;
        const char *p =
            body_peek(&v, first + at, WEIGH_WINDOW_BYTES + margins, space) + WEIGH_ESCAPE_BYTES;
        sum += weigh_window(p, p + WEIGH_WINDOW_BYTES);
    }
    return (uint32_t)(sum * size / (n * WEIGH_WINDOW_BYTES * WEIGH_UNIT));
}

static void weigh_collect(void *head, struct slice piece)
{
    buf_add_slice(head, piece);
}

uint32_t weigh_image(struct body data)
{
    int64_t tokens = WEIGH_IMAGE_TOKENS;
    struct buf head;

    buf_init(&head, WEIGH_IMAGE_BYTES);
    body_string_each(body_head(data, WEIGH_IMAGE_BYTES), weigh_collect, &head);
    if (slice_find(buf_slice(&head), ',') < head.n) { /* It is a data URL. */
        buf_consume(&head, slice_find(buf_slice(&head), ',') + 1);
    }
    head.n -= head.n % 4;
    if (head.n > 0 && media_image_has_size(buf_slice(&head))) {
        tokens = media_image_tokens(DIALECT_ANTHROPIC, MEDIA_IMAGES_UNKNOWN, buf_slice(&head));
    }
    buf_deinit(&head);
    return (uint32_t)(tokens < WEIGH_IMAGE_MAX ? tokens : WEIGH_IMAGE_MAX);
}
