/* Tests the AWS event stream decoder with events, exceptions, errors and every header type, on
 * input that is split at any point or corrupted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/crypto.h"
#include "base/http/frames.h"

static void add_u32(struct buf *b, size_t v)
{
    for (int shift = 24; shift >= 0; shift -= 8) {
        buf_add_u8(b, (uint8_t)(v >> shift));
    }
}

static void add_text(struct buf *b, const char *name, const char *value)
{
    buf_add_u8(b, (uint8_t)strlen(name));
    buf_add_str(b, name);
    buf_add_u8(b, 7);
    buf_add_u8(b, 0);
    buf_add_u8(b, (uint8_t)strlen(value));
    buf_add_str(b, value);
}

static void add_frame(struct buf *out, const struct buf *headers, const char *payload)
{
    size_t from = out->n;

    add_u32(out, 16 + headers->n + strlen(payload));
    add_u32(out, headers->n);
    add_u32(out, crypto_crc32(slice_of(out->p + from, 8)));
    buf_add(out, headers->p, headers->n);
    buf_add_str(out, payload);
    add_u32(out, crypto_crc32(slice_of(out->p + from, out->n - from)));
}

static void on_frame(void *arg, const struct frame *f)
{
    buf_printf(arg, "%d %.*s %.*s%.*s\n", f->kind, SLICE_FMT(f->type), SLICE_FMT(f->text),
               SLICE_FMT(f->payload));
}

static int feed(struct slice in, size_t piece, struct buf *decoded)
{
    struct frames f;
    int rv = 0;

    frames_init(&f);
    for (size_t at = 0; at < in.n && rv == 0; at += piece) {
        rv = frames_feed(&f, in.p + at, piece < in.n - at ? piece : in.n - at, on_frame, decoded);
    }
    frames_deinit(&f);
    return rv;
}

/* Writes one frame of each kind. The first has a header of every type. */
static void sample(struct buf *out)
{
    static const char others[] = "\1a\0\1b\1\1c\2x\1d\3xx\1e\4xxxx\1f\5xxxxxxxx\1g\6\0\2xx"
                                 "\1h\10xxxxxxxx\1i\11xxxxxxxxxxxxxxxx";
    struct buf h;

    buf_init(&h, 4096);
    add_text(&h, ":event-type", "contentBlockDelta");
    buf_add(&h, others, sizeof others - 1);
    add_text(&h, ":message-type", "event");
    add_frame(out, &h, "{\"delta\":1}");
    buf_clear(&h);
    add_frame(out, &h, ""); /* The smallest possible frame. */
    add_text(&h, ":exception-type", "throttlingException");
    add_text(&h, ":message-type", "exception");
    add_frame(out, &h, "{\"message\":\"slow\"}");
    buf_clear(&h);
    add_text(&h, ":message-type", "error");
    add_text(&h, ":error-code", "Internal");
    add_text(&h, ":error-message", "sorry");
    add_frame(out, &h, "");
    buf_deinit(&h);
}

static void test_frames(void **state)
{
    struct buf in, decoded;

    (void)state;
    buf_init(&in, 4096);
    buf_init(&decoded, 4096);
    sample(&in);
    for (size_t piece = 1; piece <= in.n; piece++) {
        buf_clear(&decoded);
        assert_int_equal(feed(buf_slice(&in), piece, &decoded), 0);
        assert_true(
            slice_eq(buf_slice(&decoded), SLICE("0 contentBlockDelta {\"delta\":1}\n0  \n"
                                                "1 throttlingException {\"message\":\"slow\"}\n"
                                                "2 Internal sorry\n")));
    }
    buf_deinit(&in);
    buf_deinit(&decoded);
}

/* Corrupting any byte causes a protocol error. */
static void test_damage(void **state)
{
    struct buf in, decoded;

    (void)state;
    buf_init(&in, 4096);
    buf_init(&decoded, 4096);
    sample(&in);
    for (size_t i = 0; i < in.n; i++) {
        in.p[i] ^= 4;
        assert_int_equal(feed(buf_slice(&in), in.n, &decoded), Q_EPROTO);
        assert_int_equal(feed(buf_slice(&in), 7, &decoded), Q_EPROTO);
        in.p[i] ^= 4;
    }
    buf_deinit(&in);
    buf_deinit(&decoded);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_frames),
        cmocka_unit_test(test_damage),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
