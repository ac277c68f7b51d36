/* What goes well, the same over every way to speak: HTTP/1.1 and HTTP/2, plain and TLS. */
#include <string.h>

#include "node/http/client/fetch_i.h"
#include "site.h"

struct way {
    const char *name, *alpn;
    bool h2;
};
static const struct way ways[] = {{"h1", NULL, false},
                                  {"h1 over TLS", "http/1.1", false},
                                  {"h2 by prior knowledge", NULL, true},
                                  {"h2 by ALPN", "h2,http/1.1", true}};

#define EACH_WAY(w) for (const struct way *w = ways; w < ways + ARRAY_LEN(ways); w++)

/* One answer after the other, all on one connection. */
static void a_connection_is_used_again(void **state)
{
    (void)state;
    EACH_WAY(way)
    {
        struct site w;
        site_init(&w, way->alpn, way->h2);
        for (int i = 0; i < 5; i++) {
            struct got g = {0};
            site_post(&w, &g, 1000, NULL);
            site_run(&w);
            got_expect(&g, 200, "hello");
            assert_string_equal(g.type, "text/plain");
            assert_int_equal(g.reused, i > 0);
            got_deinit(&g);
        }
        assert_int_equal(w.n_conns, 1);
        assert_int_equal(site_conn(&w, 1)->n_requests, 5);
        site_deinit(&w);
    }
}

static void hold_until_all_are_here(struct site_conn *c, uint32_t id)
{
    (void)id;
    if (c->site->n_requests == 50) {
        for (uint32_t i = 0; i < 50; i++) {
            site_answer(c, 2 * i + 1, "together");
        }
    }
}

/* Fifty at once share one HTTP/2 connection: none is answered before all have come. */
static void fifty_calls_share_a_connection(void **state)
{
    struct got g[50] = {{0}};

    (void)state;
    for (const struct way *way = ways + 2; way < ways + 4; way++) {
        struct site w;
        site_init(&w, way->alpn, way->h2);
        w.on_request = hold_until_all_are_here;
        for (size_t i = 0; i < ARRAY_LEN(g); i++) {
            g[i] = (struct got){0};
            site_post(&w, &g[i], 10, NULL);
        }
        site_run(&w);
        for (size_t i = 0; i < ARRAY_LEN(g); i++) {
            got_expect(&g[i], 200, "together");
            got_deinit(&g[i]);
        }
        assert_int_equal(w.n_conns, 1);
        site_deinit(&w);
    }
}

/* A large request and a large answer arrive whole. */
static void answer_a_megabyte(struct site_conn *c, uint32_t id)
{
    static char piece[16000];

    assert_true(c->h2 || c->body.n == 3000000);
    memset(piece, 'x', sizeof piece);
    if (!c->h2) {
        site_write(c, "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n");
        for (int i = 0; i < 64; i++) {
            site_write(c, "3e80\r\n");
            site_write_n(c, piece, sizeof piece);
            site_write(c, "\r\n");
        }
        site_write(c, "0\r\n\r\n");
        return;
    }
    site_head(c, id, 0, NULL, NULL);
    for (int i = 0; i < 4; i++) { /* 64 kB: within the window whatever was said. */
        site_frame(c, H2_DATA, i == 3 ? H2_END_STREAM : 0, id, piece, sizeof piece);
    }
}

/* The site's window is 65,535 bytes: it is opened as bytes come. */
static void open_the_window(struct site_conn *c, uint8_t type, uint8_t flags, uint32_t id,
                            const uint8_t *p, size_t n)
{
    (void)flags;
    (void)p;
    if (type == H2_DATA && n > 0) {
        site_u32(c, H2_WINDOW, 0, (uint32_t)n);
        site_u32(c, H2_WINDOW, id, (uint32_t)n);
    }
}

static void large_bodies_arrive_whole(void **state)
{
    (void)state;
    EACH_WAY(way)
    {
        struct site w;
        struct got g = {0};
        site_init(&w, way->alpn, way->h2);
        w.on_request = answer_a_megabyte;
        w.on_frame = open_the_window;
        site_post(&w, &g, 3000000, NULL);
        site_run(&w);
        assert_int_equal(g.ends, 1);
        assert_int_equal(g.body.n, way->h2 ? 64000 : 64 * 16000);
        got_deinit(&g);
        site_deinit(&w);
    }
}

/* Where nobody says otherwise: what the official SDKs wait, and no end while it flows. */
static void patience_is_that_of_the_sdks(void **state)
{
    struct got g = {0};
    struct site w;

    (void)state;
    site_init(&w, NULL, false);
    site_post(&w, &g, 10, NULL);
    assert_int_equal(g.f->timeouts.first_byte_ms, 600000);
    assert_int_equal(g.f->timeouts.idle_ms, 600000);
    assert_int_equal(g.f->timeouts.total_ms, 0);
    assert_false(timer_is_running(&g.f->total_timer));
    site_run(&w);
    got_expect(&g, 200, "hello");
    got_deinit(&g);
    site_deinit(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(patience_is_that_of_the_sdks),
        cmocka_unit_test(a_connection_is_used_again),
        cmocka_unit_test(fifty_calls_share_a_connection),
        cmocka_unit_test(large_bodies_arrive_whole),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
