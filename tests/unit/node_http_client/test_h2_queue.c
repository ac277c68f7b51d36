/* The frames that a server provokes and does not read. There is no socket, so nothing leaves unless
 * the test takes it. */
#include <string.h>

#include "base/limits.h"
#include "node/http/client/h2_client.h"
#include "site.h"

static void ignore_head(void *owner, int status, const struct headers *h)
{
    (void)owner;
    (void)status;
    (void)h;
}

static void ignore_body(void *owner, struct block *block, const char *p, size_t n)
{
    (void)owner;
    (void)block;
    (void)p;
    (void)n;
}

static int feed(struct h2_client *c, uint8_t type, uint8_t flags, uint8_t id, struct slice payload,
                struct errmsg *err)
{
    char frame[64] = {0, 0, (char)payload.n, (char)type, (char)flags, 0, 0, 0, (char)id};

    memcpy(frame + 9, payload.p, payload.n);
    return h2_client_recv(c, NULL, frame, 9 + payload.n, err);
}

static void take_output(struct h2_client *c)
{
    struct chunkq out;

    chunkq_init(&out);
    assert_int_equal(h2_client_send(c, &out, 1u << 20, NULL), 0);
    chunkq_deinit(&out);
}

/* Until the server acknowledges our SETTINGS, each PUSH_PROMISE is answered with a reset. A byte of
 * the body after each counts as progress. Returns how many were accepted. */
static unsigned promise(unsigned n, bool server_reads, struct errmsg *err)
{
    static const struct h2_client_ops ops = {.on_head = ignore_head, .on_body = ignore_body};
    struct h2_client *c = h2_client_new(&ops);
    struct headers none;
    struct arena arena;
    unsigned i = 0;

    arena_init(&arena, NULL);
    headers_init(&none, &arena);
    assert_non_null(h2_call_new(c,
                                &(struct h2_request){.method = SLICE("GET"),
                                                     .scheme = SLICE("https"),
                                                     .authority = SLICE("h"),
                                                     .target = SLICE("/"),
                                                     .headers = &none,
                                                     .arena = &arena},
                                c));
    take_output(c);
    assert_int_equal(feed(c, H2_SETTINGS, 0, 0, SLICE(""), err), 0);
    assert_int_equal(feed(c, H2_HEADERS, H2_END_HEADERS, 1, SLICE("\x88"), err), 0);
    take_output(c);
    for (; i < n; i++) {
        const unsigned id = 2 * i + 2;
        const char promised[] = {0, 0, (char)(id >> 8), (char)id};
        if (feed(c, H2_PUSH, H2_END_HEADERS, 1, slice_of(promised, sizeof promised), err) != 0) {
            break;
        }
        assert_int_equal(feed(c, H2_DATA, 0, 1, SLICE("x"), err), 0);
        assert_true(h2_client_queued_bytes(c) > 0);
        if (server_reads) {
            take_output(c);
        }
    }
    h2_client_free(c);
    arena_deinit(&arena);
    return i;
}

static void unread_frames_end_the_connection(void **state)
{
    struct errmsg err = {""};

    (void)state;
    assert_int_equal(promise(2 * H2_QUEUED_FRAMES_MAX, false, &err), H2_QUEUED_FRAMES_MAX);
    assert_non_null(strstr(err.text, "does not read them"));
}

static void frames_that_are_read_do_not(void **state)
{
    struct errmsg err = {""};

    (void)state;
    assert_int_equal(promise(2 * H2_QUEUED_FRAMES_MAX, true, &err), 2 * H2_QUEUED_FRAMES_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unread_frames_end_the_connection),
        cmocka_unit_test(frames_that_are_read_do_not),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
