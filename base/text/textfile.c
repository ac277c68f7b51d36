#include "base/text/textfile.h"

#include <string.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/threads/fileread.h"

/* Appends the UTF-16 character at @at as UTF-8. Returns its size in bytes, or 0 if invalid. */
static size_t textfile_add_utf16(struct buf *out, struct slice text, size_t at)
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    const uint8_t *p = (const uint8_t *)text.p + at;
    size_t high = text.p[0] == '\xff', n = 2;
    uint32_t c;
    unsigned more;

    if (text.n - at < 2) {
        return 0;
    }
    c = (uint32_t)p[high] << 8 | p[1 - high];
    if ((c & 0xf800) == 0xd800) {
        if (c >= 0xdc00 || text.n - at < 4 || (p[2 + high] & 0xfc) != 0xdc) {
            return 0;
        }
        c = 0x10000 + ((c & 0x3ff) << 10 | (p[2 + high] & 3u) << 8 | p[3 - high]);
        n = 4;
    }
    more = c < 0x80 ? 0 : c < 0x800 ? 1 : c < 0x10000 ? 2 : 3;
    buf_add_u8(out, (uint8_t)(leads[more] | c >> 6 * more));
    while (more > 0) {
        more--;
        buf_add_u8(out, (uint8_t)(0x80 | (c >> 6 * more & 0x3f)));
    }
    return n;
}

void textfile_mend(struct buf *file)
{
    struct slice text = buf_slice(file);
    struct buf plain;
    size_t at = 2, n = 1;

    if (slice_starts(text, SLICE("\xef\xbb\xbf"))) {
        memmove(file->p, file->p + 3, file->n - 3);
        mem_wipe(file->p + file->n - 3, 3);
        file->n -= 3;
        return;
    }
    if (!slice_starts(text, SLICE("\xff\xfe")) && !slice_starts(text, SLICE("\xfe\xff"))) {
        return;
    }
    buf_init(&plain, file->cap);
    (void)buf_reserve(&plain, 2 * text.n < file->cap ? 2 * text.n : file->cap); /* No copies. */
    while (at < text.n && n > 0) {
        n = textfile_add_utf16(&plain, text, at);
        at += n;
    }
    if (at == text.n && !plain.full) {
        mem_wipe(file->p, file->n); /* It may be a credential. */
        buf_clear(file);
        buf_add_slice(file, buf_slice(&plain));
    }
    mem_wipe(plain.p, plain.n);
    buf_deinit(&plain);
}

int textfile_read(const char *name, char *space, size_t size, struct slice *ret)
{
    struct buf text;
    int rv;

    *ret = SLICE("");
    buf_init(&text, size);
    if (fileread_get(FILEREAD_CONTENTS, name, &text) != 0) {
        return Q_ENOTFOUND;
    }
    rv = text.n == size ? Q_ETOOBIG : 0;
    if (rv == 0 && text.n > 0) {
        textfile_mend(&text);
        memcpy(space, text.p, text.n);
        *ret = slice_trim(slice_of(space, text.n));
    }
    mem_wipe(text.p, text.n);
    buf_deinit(&text);
    return rv;
}
