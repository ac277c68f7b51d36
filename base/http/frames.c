#include "base/http/frames.h"

#include "base/crypto.h"

#define FRAME_HEAD 12 /* Both lengths and their checksum. */
#define FRAME_REST 4  /* The checksum of all. */

void frames_init(struct frames *f)
{
    buf_init(&f->held, FRAMES_BYTES_MAX);
    f->failed = false;
}

void frames_deinit(struct frames *f)
{
    buf_deinit(&f->held);
}

static uint32_t frame_u32(const char *p)
{
    const unsigned char *b = (const unsigned char *)p;

    return (uint32_t)b[0] << 24 | (uint32_t)b[1] << 16 | (uint32_t)b[2] << 8 | b[3];
}

/* Takes @n bytes off the front; false: there are not so many. */
static bool frame_take(struct slice *rest, size_t n, struct slice *ret)
{
    if (rest->n < n) {
        return false;
    }
    *ret = slice_of(rest->p, n);
    *rest = slice_of(rest->p + n, rest->n - n);
    return true;
}

static bool frame_take_sized(struct slice *rest, size_t size_bytes, struct slice *ret)
{
    struct slice size;
    size_t n = 0;

    if (!frame_take(rest, size_bytes, &size)) {
        return false;
    }
    for (size_t i = 0; i < size.n; i++) {
        n = n << 8 | (unsigned char)size.p[i];
    }
    return frame_take(rest, n, ret);
}

/* Name, type, value; only texts matter to us. */
static bool frame_header(struct slice *rest, struct slice *name, struct slice *text)
{
    static const unsigned char sizes[] = {0, 0, 1, 2, 4, 8, 0, 0, 8, 16}; /* By type. */
    struct slice type, value;
    unsigned char t;

    if (!frame_take_sized(rest, 1, name) || !frame_take(rest, 1, &type)) {
        return false;
    }
    t = (unsigned char)type.p[0];
    *text = SLICE("");
    if (t == 6 || t == 7) {
        if (!frame_take_sized(rest, 2, &value)) {
            return false;
        }
        *text = t == 7 ? value : *text;
        return true;
    }
    return t < sizeof sizes && frame_take(rest, sizes[t], &value);
}

static bool frame_read(struct slice headers, struct frame *ret)
{
    struct slice name, text;

    while (headers.n > 0) {
        if (!frame_header(&headers, &name, &text)) {
            return false;
        }
        if (slice_eq(name, SLICE(":message-type"))) {
            ret->kind = slice_eq(text, SLICE("exception")) ? FRAME_EXCEPTION
                        : slice_eq(text, SLICE("error"))   ? FRAME_ERROR
                                                           : FRAME_EVENT;
        } else if (slice_eq(name, SLICE(":event-type")) ||
                   slice_eq(name, SLICE(":exception-type")) ||
                   slice_eq(name, SLICE(":error-code"))) {
            ret->type = text;
        } else if (slice_eq(name, SLICE(":error-message"))) {
            ret->text = text;
        }
    }
    return true;
}

/* How long the frame is that begins at @p; 0: it cannot be told yet; -1: it is none. */
static int64_t frame_length(const char *p, size_t n)
{
    uint32_t all, headers;

    if (n < FRAME_HEAD) {
        return 0;
    }
    all = frame_u32(p);
    headers = frame_u32(p + 4);
    if (all < FRAME_HEAD + FRAME_REST || all > FRAMES_BYTES_MAX ||
        headers > all - FRAME_HEAD - FRAME_REST ||
        frame_u32(p + 8) != crypto_crc32(slice_of(p, 8))) {
        return -1;
    }
    return all;
}

static int frame_whole(const char *p, size_t n, frames_cb cb, void *arg)
{
    struct frame f = {.kind = FRAME_EVENT, .type = SLICE(""), .text = SLICE("")};
    size_t headers = frame_u32(p + 4);

    if (frame_u32(p + n - FRAME_REST) != crypto_crc32(slice_of(p, n - FRAME_REST)) ||
        !frame_read(slice_of(p + FRAME_HEAD, headers), &f)) {
        return Q_EPROTO;
    }
    f.payload = slice_of(p + FRAME_HEAD + headers, n - FRAME_HEAD - headers - FRAME_REST);
    cb(arg, &f);
    return 0;
}

/* Takes whole frames off the front of @in. */
static int frames_some(struct slice *in, frames_cb cb, void *arg)
{
    int64_t n = frame_length(in->p, in->n);
    int rv = n < 0 ? Q_EPROTO : 0;

    while (rv == 0 && n > 0 && in->n >= (size_t)n) {
        rv = frame_whole(in->p, (size_t)n, cb, arg);
        *in = slice_of(in->p + n, in->n - (size_t)n);
        n = frame_length(in->p, in->n);
        rv = n < 0 ? Q_EPROTO : rv;
    }
    return rv;
}

/* As much of @in as completes the frame that is held. */
static int frames_fill(struct frames *f, struct slice *in, size_t upto)
{
    size_t n = upto - f->held.n < in->n ? upto - f->held.n : in->n;

    buf_add(&f->held, in->p, n);
    *in = slice_of(in->p + n, in->n - n);
    return f->held.full ? Q_EPROTO : 0;
}

int frames_feed(struct frames *f, const char *p, size_t n, frames_cb cb, void *arg)
{
    struct slice in = slice_of(p, n);
    int rv = f->failed ? Q_EPROTO : 0;

    if (rv == 0 && f->held.n > 0) {
        int64_t length;
        if (f->held.n < FRAME_HEAD) {
            rv = frames_fill(f, &in, FRAME_HEAD);
        }
        length = frame_length(f->held.p, f->held.n);
        if (length > 0 && rv == 0) {
            rv = frames_fill(f, &in, (size_t)length);
        }
        if (length > 0 && rv == 0 && f->held.n == (size_t)length) {
            rv = frame_whole(f->held.p, f->held.n, cb, arg);
            buf_clear(&f->held);
        }
        rv = length < 0 ? Q_EPROTO : rv;
    }
    if (rv == 0 && f->held.n == 0) {
        rv = frames_some(&in, cb, arg);
        buf_add_slice(&f->held, in);
    }
    f->failed = rv != 0;
    return rv;
}
