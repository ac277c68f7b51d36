#include "base/text/text_decoder.h"

#include "base/text/textfile.h"

#define DECODER_BYTES_MAX       (SIZE_MAX / 4)
#define DECODER_CHARACTER_BYTES 4

void text_decoder_init(struct text_decoder *d)
{
    *d = (struct text_decoder){.line = 1};
    buf_init(&d->pending, DECODER_BYTES_MAX);
}

void text_decoder_deinit(struct text_decoder *d)
{
    buf_deinit(&d->pending);
}

/* Returns the size of the UTF-8 character at @p, or 0 if it is invalid. */
static size_t decoder_character(const uint8_t *p, size_t left)
{
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    const size_t n = 2u + (p[0] >= 0xe0) + (p[0] >= 0xf0);
    uint32_t c = p[0] & (0xffu >> n);

    if (p[0] < 0x80) {
        return 1;
    }
    if (p[0] < 0xc0 || n > left) {
        return 0;
    }
    for (size_t i = 1; i < n; i++) {
        if ((p[i] & 0xc0) != 0x80) {
            return 0;
        }
        c = c << 6 | (p[i] & 0x3fu);
    }
    return c >= least[n] && c <= 0x10ffff && (c < 0xd800 || c > 0xdfff) ? n : 0;
}

static void decoder_add_windows_1252(struct buf *out, unsigned byte)
{
    static const uint16_t from_0x80[32] = {
        0x20ac, 0xfffd, 0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021, 0x02c6, 0x2030, 0x0160,
        0x2039, 0x0152, 0xfffd, 0x017d, 0xfffd, 0xfffd, 0x2018, 0x2019, 0x201c, 0x201d, 0x2022,
        0x2013, 0x2014, 0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0xfffd, 0x017e, 0x0178};
    const unsigned c = byte < 0xa0 ? from_0x80[byte - 0x80] : byte;

    if (c >= 0x800) {
        buf_add_u8(out, (uint8_t)(0xe0 | c >> 12));
        buf_add_u8(out, (uint8_t)(0x80 | (c >> 6 & 0x3f)));
    } else {
        buf_add_u8(out, (uint8_t)(0xc0 | c >> 6));
    }
    buf_add_u8(out, (uint8_t)(0x80 | (c & 0x3f)));
}

/* Returns how many of the pending bytes it has converted. */
static size_t decoder_bytes(struct text_decoder *d, bool is_last, struct buf *out)
{
    const uint8_t *p = (const uint8_t *)d->pending.p;
    const size_t end = d->pending.n;
    size_t at = 0, copied = 0;

    while (at < end) {
        const size_t n = p[at] < 0x80 ? 1 : decoder_character(p + at, end - at);

        if (n == 0 && !is_last && end - at < DECODER_CHARACTER_BYTES) {
            break;
        }
        if (n == 0) {
            buf_add(out, p + copied, at - copied);
            decoder_add_windows_1252(out, p[at]);
            d->legacy_line = d->legacy_line > 0 ? d->legacy_line : d->line;
            copied = ++at;
        } else {
            d->has_utf8 |= n > 1;
            d->line += p[at] == '\n';
            at += n;
        }
    }
    buf_add(out, p + copied, at - copied);
    return at;
}

/* The same, or 0 with *@ret_is_valid cleared. */
static size_t decoder_utf16(const struct text_decoder *d, struct buf *out, bool *ret_is_valid)
{
    const bool is_le = d->encoding == TEXT_UTF16_LE;
    const struct slice mark = is_le ? SLICE("\xff\xfe") : SLICE("\xfe\xff");
    size_t n = d->pending.n - d->pending.n % 2;
    struct buf piece;

    n -= n > 0 && (d->pending.p[n - 2 + is_le] & 0xfc) == 0xd8 ? 2 : 0; /* Half a surrogate pair. */
    if (n == 0) {
        return 0;
    }
    buf_init(&piece, 2 * n + DECODER_CHARACTER_BYTES);
    buf_add_slice(&piece, mark);
    buf_add(&piece, d->pending.p, n);
    textfile_mend(&piece);
    *ret_is_valid = !slice_starts(buf_slice(&piece), mark);
    if (*ret_is_valid) {
        buf_add_slice(out, buf_slice(&piece));
    }
    buf_deinit(&piece);
    return *ret_is_valid ? n : 0;
}

static void decoder_detect(struct text_decoder *d)
{
    const struct slice head = buf_slice(&d->pending);

    memcpy(d->magic, head.p, head.n < sizeof d->magic ? head.n : sizeof d->magic);
    d->encoding = TEXT_BYTES;
    if (slice_starts(head, SLICE("\xff\xfe")) || (head.n > 1 && head.p[1] == 0)) {
        d->encoding = TEXT_UTF16_LE;
    } else if (slice_starts(head, SLICE("\xfe\xff")) || (head.n > 1 && head.p[0] == 0)) {
        d->encoding = TEXT_UTF16_BE;
    }
}

int text_decoder_feed(struct text_decoder *d, struct slice bytes, bool is_last, struct buf *out,
                      struct errmsg *err)
{
    bool is_valid = true;

    if (bytes.n > 0) {
        buf_add_slice(&d->pending, bytes);
    }
    if (d->pending.n == 0 ||
        (d->encoding == TEXT_UNKNOWN && !is_last && d->pending.n < sizeof d->magic)) {
        return 0;
    }
    if (d->encoding == TEXT_UNKNOWN) {
        decoder_detect(d);
    }
    buf_consume(&d->pending, d->encoding == TEXT_BYTES ? decoder_bytes(d, is_last, out)
                                                       : decoder_utf16(d, out, &is_valid));
    if (!is_valid) {
        errmsg_set(err, "the file is not valid UTF-16; save it as CSV UTF-8");
        return Q_EPROTO;
    }
    if (is_last && d->pending.n > 0) {
        errmsg_set(err, "the file ends within a character, so it is incomplete");
        return Q_EPROTO;
    }
    return 0;
}
