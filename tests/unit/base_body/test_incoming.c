/* Tests that only long strings are left out of a response, however it is split. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/body/bulk.h"
#include "base/http/sse.h"

static void only_long_strings_become_empty(void **state)
{
    struct buf in;

    (void)state;
    buf_init(&in, 1u << 20);
    buf_add_str(&in, "{\"a\":\"\\\"\\\\\",\"image\":[\"");
    while (in.n < 2 * BODY_INCOMING_STRING_BYTES_MAX) {
        buf_add_str(&in, "x\\\"\\\\");
    }
    buf_add_str(&in, "\",\"\",1],\"id\":\"b\"}");
    for (size_t step = 1; step < 2 * in.n; step += step / 4 + 1) {
        struct body_incoming a = {0};
        buf_init(&a.text, in.n);
        for (size_t at = 0; at < in.n; at += step) {
            body_incoming_add(&a, slice_of(in.p + at, step < in.n - at ? step : in.n - at));
        }
        buf_add_u8(&a.text, 0);
        assert_string_equal(a.text.p, "{\"a\":\"\\\"\\\\\",\"image\":[\"\",\"\",1],\"id\":\"b\"}");
        buf_deinit(&a.text);
    }
    buf_deinit(&in);
}

static void keep_event(void *all, const struct sse_event *e)
{
    buf_add_slice(all, e->data);
    buf_add_u8(all, '|');
}

static void a_stream_gives_the_same_events_in_any_pieces(void **state)
{
    struct buf in;

    (void)state;
    buf_init(&in, 1u << 20);
    buf_add_str(&in, ": \"odd\\\r\ndata: {\"id\":\"a\",\"image\":\"");
    while (in.n < 2 * BODY_INCOMING_STRING_BYTES_MAX) {
        buf_add_str(&in, "x\\\"\\\\");
    }
    buf_add_str(&in, "\"}\n\n: \"\ndata: {\"id\":\"b\"}\n\n");
    for (size_t step = 1; step < 2 * in.n; step += step / 4 + 1) {
        struct body_incoming a = {0};
        struct sse events;
        struct buf all;
        buf_init(&a.text, in.n);
        buf_init(&all, in.n);
        sse_init(&events, 64);
        for (size_t at = 0; at < in.n; at += step) {
            const struct slice text =
                body_incoming_pass(&a, slice_of(in.p + at, step < in.n - at ? step : in.n - at));
            (void)sse_feed(&events, text.p, text.n, keep_event, &all);
        }
        buf_add_u8(&all, 0);
        assert_string_equal(all.p, " \"odd\\|{\"id\":\"a\",\"image\":\"\"}| \"|{\"id\":\"b\"}|");
        sse_deinit(&events);
        buf_deinit(&all);
        buf_deinit(&a.text);
    }
    buf_deinit(&in);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_long_strings_become_empty),
        cmocka_unit_test(a_stream_gives_the_same_events_in_any_pieces),
    };

    return cmocka_run_group_tests_name("incoming", tests, NULL, NULL);
}
