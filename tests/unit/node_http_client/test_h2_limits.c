/* Limits, windows and floods of an HTTP/2 origin. */
#include <string.h>

#include "site.h"

enum { CALM = 11 }; /* ENHANCE_YOUR_CALM */

/* --- limits, windows and floods --- */

static void answer_the_last(struct site *w)
{
    LIST_EACH (it, &w->conns) {
        struct site_conn *c = LIST_ENTRY(it, struct site_conn, link);
        if (c->last_id != 0) {
            uint32_t id = c->last_id;
            c->last_id = 0;
            site_answer(c, id, "hello");
        }
    }
}

/* A second HEADERS before the answer to the first would be over the limit. */
static void one_at_a_time(struct site_conn *c, uint8_t type, uint8_t flags, uint32_t id,
                          const uint8_t *p, size_t n)
{
    (void)flags;
    (void)p;
    (void)n;
    if (type == H2_HEADERS) {
        assert_int_equal(c->last_id, 0);
        assert_true(id != 0);
    }
}

static void answer_later(struct site_conn *c, uint32_t id)
{
    (void)id;
    site_after(c->site, 10, answer_the_last);
}

static void a_limit_of_one_is_kept(void **state)
{
    struct site w;
    struct got g[6] = {{0}};

    (void)state;
    site_init(&w, "h2", true);
    w.max_streams = 1;
    w.on_frame = one_at_a_time;
    w.on_request = answer_later;
    for (size_t i = 0; i < ARRAY_LEN(g); i++) {
        site_post(&w, &g[i], 10, NULL);
    }
    site_run(&w);
    for (size_t i = 0; i < ARRAY_LEN(g); i++) {
        got_expect(&g[i], 200, "hello");
        got_deinit(&g[i]);
    }
    assert_in_range(w.n_conns, 1, 6);
    site_deinit(&w);
}

static void say_nothing(struct site_conn *c, uint32_t id)
{
    (void)c;
    (void)id;
}

static void stop_at_the_ack(struct site_conn *c, uint8_t type, uint8_t flags, uint32_t id,
                            const uint8_t *p, size_t n)
{
    (void)id;
    (void)p;
    (void)n;
    if (type == H2_SETTINGS && flags == H2_ACK) {
        loop_stop(c->site->loop);
    }
}

/* A limit of none: who waits has a deadline, and connections are not opened without end. */
static void a_limit_of_none_is_waited_for(void **state)
{
    const struct fetch_timeouts t = {.connect_ms = 200};
    struct site w;
    struct got g[2] = {{0}};

    (void)state;
    site_init(&w, NULL, true);
    site_post(&w, &g[0], 10, NULL);
    site_run(&w);
    got_expect(&g[0], 200, "hello");
    w.on_frame = stop_at_the_ack;
    site_setting(site_conn(&w, 1), 3, 0);
    loop_run(w.loop);
    w.on_frame = NULL;
    site_post(&w, &g[1], 10, &t);
    site_run(&w);
    got_expect_fail(&g[1], Q_ETIMEDOUT, FETCH_CONNECTING, false);
    assert_int_equal(w.n_conns, 1);
    got_deinit(&g[0]);
    got_deinit(&g[1]);
    site_deinit(&w);
}

static void window_of_none(struct site_conn *c)
{
    site_setting(c, 4, 0);
}

static void a_window_of_none_times_out(void **state)
{
    const struct fetch_timeouts t = {.first_byte_ms = 200};
    struct site w;
    struct got g = {0};

    (void)state;
    site_init(&w, NULL, true);
    w.quiet = true;
    w.on_conn = window_of_none;
    w.on_request = say_nothing;
    site_post(&w, &g, 100000, &t);
    site_run(&w);
    got_expect_fail(&g, Q_ETIMEDOUT, FETCH_SENT, true);
    got_deinit(&g);
    site_deinit(&w);
}

static void push(struct site_conn *c, uint32_t id)
{
    site_frame(c, H2_PUSH, H2_END_HEADERS, id, "\0\0\0\2\x82", 5);
}

static void data_first(struct site_conn *c, uint32_t id)
{
    site_data(c, id, H2_END_STREAM, "no head");
}

static void bad_hpack(struct site_conn *c, uint32_t id)
{
    site_frame(c, H2_HEADERS, H2_END_HEADERS, id, "\xff\xff\xff\xff\xff\xff", 6);
}

static void bad_frame(struct site_conn *c, uint32_t id)
{
    (void)id;
    site_frame(c, H2_SETTINGS, 0, 0, "odd", 3);
}

static void settings_storm(struct site_conn *c, uint32_t id)
{
    (void)id;
    for (int i = 0; i < 3000; i++) {
        site_setting(c, 3, 100 + (uint32_t)i);
    }
}

static void ping_storm(struct site_conn *c, uint32_t id)
{
    (void)id;
    for (int i = 0; i < 3000; i++) {
        site_frame(c, H2_PING, 0, 0, "12345678", 8);
    }
}

static void empty_data_storm(struct site_conn *c, uint32_t id)
{
    site_head(c, id, 0, NULL, NULL);
    for (int i = 0; i < 3000; i++) {
        site_data(c, id, 0, "");
    }
}

/* A warm connection each: so the origin is not taken for one without HTTP/2. */
static void breaking_the_protocol_closes_the_connection(void **state)
{
    void (*const ways[])(struct site_conn *, uint32_t) = {
        push, bad_hpack, bad_frame, data_first, settings_storm, ping_storm, empty_data_storm};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(ways); i++) {
        struct site w;
        struct got g[3] = {{0}};
        site_init(&w, "h2", true);
        site_post(&w, &g[0], 10, NULL);
        site_run(&w);
        got_expect(&g[0], 200, "hello");
        w.on_request = ways[i];
        site_post(&w, &g[1], 10, NULL);
        site_run(&w);
        got_expect_fail(&g[1], Q_EPROTO, ways[i] == empty_data_storm ? FETCH_STREAMING : FETCH_SENT,
                        true);
        w.on_request = NULL;
        site_post(&w, &g[2], 10, NULL);
        site_run(&w);
        got_expect(&g[2], 200, "hello");
        assert_int_equal(w.n_conns, 2);
        for (size_t j = 0; j < 3; j++) {
            got_deinit(&g[j]);
        }
        site_deinit(&w);
    }
}

/* A server that reads a large body in small pieces gives back window for each of them. Bug: 1,000
 * of those counted as a flood, and every call on the connection failed. */
static void window_by_window(struct site_conn *c, uint32_t id)
{
    for (int i = 0; i < 3000; i++) {
        site_u32(c, H2_WINDOW, i % 2 == 0 ? 0 : id, 4096);
    }
    site_answer(c, id, "hello");
}

static void window_updates_are_no_flood(void **state)
{
    struct got g = {0};
    struct site w;

    (void)state;
    site_init(&w, "h2", true);
    w.on_request = window_by_window;
    site_post(&w, &g, 10, NULL);
    site_run(&w);
    got_expect(&g, 200, "hello");
    got_deinit(&g);
    site_deinit(&w);
}

/* --- ENHANCE_YOUR_CALM --- */

static int running, most_running;

static void release_all(struct site *w)
{
    struct site_conn *c = site_conn(w, 1);
    uint32_t id = c->last_id;

    running = 0;
    for (uint32_t i = 1; i <= id; i += 2) {
        site_answer(c, i, "hello"); /* Those that are closed are ignored. */
    }
}

static void calm_the_first(struct site_conn *c, uint32_t id)
{
    if (id == 1) {
        site_answer(c, id, "hello");
    } else if (c->n_requests <= 9) {
        if (c->n_requests == 9) { /* Eight are under way. */
            for (uint32_t i = 3; i <= id; i += 2) {
                site_u32(c, H2_RST, i, CALM);
            }
        }
    } else {
        running++;
        most_running = running > most_running ? running : most_running;
        site_after(c->site, 30, release_all);
    }
}

static void calm_means_fewer_at_once(void **state)
{
    struct site w;
    struct got g[25] = {{0}};

    (void)state;
    running = most_running = 0;
    site_init(&w, NULL, true);
    w.on_request = calm_the_first;
    site_post(&w, &g[0], 10, NULL);
    site_run(&w);
    for (size_t i = 1; i < 9; i++) {
        site_post(&w, &g[i], 10, NULL);
    }
    site_run(&w);
    for (size_t i = 1; i < 9; i++) {
        got_expect_fail(&g[i], Q_ERESET, FETCH_SENT, true);
    }
    for (size_t i = 9; i < 25; i++) {
        site_post(&w, &g[i], 10, NULL);
    }
    site_run(&w);
    for (size_t i = 9; i < 25; i++) {
        got_expect(&g[i], 200, "hello");
    }
    assert_in_range(most_running, 1, 4);
    for (size_t i = 0; i < 25; i++) {
        got_deinit(&g[i]);
    }
    site_deinit(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_limit_of_one_is_kept),
        cmocka_unit_test(a_limit_of_none_is_waited_for),
        cmocka_unit_test(a_window_of_none_times_out),
        cmocka_unit_test(breaking_the_protocol_closes_the_connection),
        cmocka_unit_test(window_updates_are_no_flood),
        cmocka_unit_test(calm_means_fewer_at_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
