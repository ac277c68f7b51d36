/* What an HTTP/2 origin may do wrong. */
#include <string.h>

#include "site.h"

#define EACH_ALPN(alpn)                                                      \
    for (const char *const *alpn = (const char *const[]){NULL, "h2", "end"}; \
         *alpn == NULL || (*alpn)[0] == 'h'; alpn++)

enum { NO_ERROR, PROTOCOL_ERROR, INTERNAL_ERROR, REFUSED = 7, CANCEL = 8, WANTS_H1 = 13 };

/* One request to @on_request, which must end so; then another, to a well-behaved site. */
static void expect_bad(void (*on_request)(struct site_conn *, uint32_t), int code,
                       enum fetch_stage stage, int n_conns)
{
    EACH_ALPN(alpn)
    {
        struct site w;
        struct got g = {0}, next = {0};
        site_init(&w, *alpn, true);
        w.on_request = on_request;
        site_post(&w, &g, 10, NULL);
        site_run(&w);
        got_expect_fail(&g, code, stage, true);
        w.on_request = NULL;
        site_post(&w, &next, 10, NULL);
        site_run(&w);
        got_expect(&next, 200, "hello");
        assert_int_equal(w.n_conns, n_conns);
        got_deinit(&g);
        got_deinit(&next);
        site_deinit(&w);
    }
}

/* --- the stream is cut --- */

static void reset_before(struct site_conn *c, uint32_t id)
{
    site_u32(c, H2_RST, id, INTERNAL_ERROR);
}

static void reset_inside(struct site_conn *c, uint32_t id)
{
    site_head(c, id, 0, NULL, NULL);
    site_data(c, id, 0, "half");
    site_u32(c, H2_RST, id, CANCEL);
}

static void reset_without_an_error(struct site_conn *c, uint32_t id)
{
    site_head(c, id, 0, NULL, NULL);
    site_data(c, id, 0, "half");
    site_u32(c, H2_RST, id, NO_ERROR);
}

static void cut_inside(struct site_conn *c, uint32_t id)
{
    site_head(c, id, 0, NULL, NULL);
    site_data(c, id, 0, "half");
    site_close(c);
}

static void a_cut_stream_never_ends_well(void **state)
{
    (void)state;
    expect_bad(reset_before, Q_ERESET, FETCH_SENT, 1);
    expect_bad(reset_inside, Q_ERESET, FETCH_STREAMING, 1); /* The connection lives on. */
    expect_bad(reset_without_an_error, Q_ERESET, FETCH_STREAMING, 1);
    expect_bad(cut_inside, Q_ERESET, FETCH_STREAMING, 2);
}

/* --- lengths; malformed heads --- */

static void length_too_long(struct site_conn *c, uint32_t id)
{
    site_head(c, id, 0, "content-length", "10");
    site_data(c, id, H2_END_STREAM, "short");
}

static void length_too_short(struct site_conn *c, uint32_t id)
{
    site_head(c, id, 0, "content-length", "2");
    site_data(c, id, H2_END_STREAM, "too long");
}

static void upper_case(struct site_conn *c, uint32_t id)
{
    site_head(c, id, H2_END_STREAM, "Upper", "x");
}

static void no_status(struct site_conn *c, uint32_t id)
{
    site_frame(c, H2_HEADERS, H2_END_STREAM | H2_END_HEADERS, id,
               "\x00\x01"
               "a\x01"
               "b",
               5);
}

static void switching(struct site_conn *c, uint32_t id)
{
    site_frame(c, H2_HEADERS, H2_END_HEADERS, id,
               "\x08\x03"
               "101",
               5);
}

static void answers_that_are_malformed(void **state)
{
    (void)state;
    expect_bad(length_too_long, Q_EPROTO, FETCH_STREAMING, 1);
    expect_bad(length_too_short, Q_EPROTO, FETCH_STREAMING, 1);
    expect_bad(upper_case, Q_EPROTO, FETCH_SENT, 1);
    expect_bad(no_status, Q_EPROTO, FETCH_SENT, 1);
    expect_bad(switching, Q_EPROTO, FETCH_SENT, 1);
}

/* --- informational responses and trailers --- */

static void nine_interim(struct site_conn *c, uint32_t id)
{
    for (int i = 0; i < 9; i++) {
        site_frame(c, H2_HEADERS, H2_END_HEADERS, id,
                   "\x08\x03"
                   "103",
                   5);
    }
    site_answer(c, id, "late");
}

static void eight_interim(struct site_conn *c, uint32_t id)
{
    for (int i = 0; i < 8; i++) {
        site_frame(c, H2_HEADERS, H2_END_HEADERS, id,
                   "\x08\x03"
                   "103",
                   5);
    }
    site_answer(c, id, "hello");
}

static void grpc_failure(struct site_conn *c, uint32_t id)
{
    site_head(c, id, 0, NULL, NULL);
    site_data(c, id, 0, "x");
    site_frame(c, H2_HEADERS, H2_END_STREAM | H2_END_HEADERS, id,
               "\x00\x0bgrpc-status\x02"
               "13",
               16);
}

static void endless_head(struct site_conn *c, uint32_t id)
{
    uint8_t p[1 + 4 + 100] = {0x88, 0, 1, 'a', 100};

    memset(p + 5, 'v', 100);
    site_frame(c, H2_HEADERS, 0, id, p, sizeof p);
    for (int i = 0; i < 700; i++) {
        site_frame(c, 9, 0, id, p + 1, sizeof p - 1);
    }
    site_frame(c, 9, H2_END_HEADERS, id, p + 1, sizeof p - 1);
}

static void heads_have_limits(void **state)
{
    struct site w;
    struct got g = {0};

    (void)state;
    expect_bad(nine_interim, Q_EPROTO, FETCH_SENT, 1);
    expect_bad(grpc_failure, Q_EPROTO, FETCH_STREAMING, 1);
    site_init(&w, NULL, true);
    w.on_request = eight_interim;
    site_get(&w, &g);
    site_run(&w);
    got_expect(&g, 200, "hello");
    got_deinit(&g);
    w.on_request = endless_head;
    g = (struct got){0};
    site_get(&w, &g);
    site_run(&w);
    assert_int_equal(g.fails, 1);
    assert_true(g.failure.status == Q_ETOOBIG || g.failure.status == Q_EPROTO);
    got_deinit(&g);
    site_deinit(&w);
}

/* --- GOAWAY, REFUSED_STREAM --- */

static void goaway_then_finish(struct site_conn *c, uint32_t id)
{
    if (c->nth == 1) {
        site_head(c, id, 0, NULL, NULL);
        site_goaway(c, id, NO_ERROR);
        site_data(c, id, 0, "he");
        site_data(c, id, H2_END_STREAM, "llo");
    } else {
        site_answer(c, id, "elsewhere");
    }
}

static void goaway_lets_ours_finish(void **state)
{
    (void)state;
    EACH_ALPN(alpn)
    {
        struct site w;
        struct got g[2] = {{0}};
        site_init(&w, *alpn, true);
        w.on_request = goaway_then_finish;
        site_post(&w, &g[0], 10, NULL);
        site_run(&w);
        got_expect(&g[0], 200, "hello");
        site_post(&w, &g[1], 10, NULL);
        site_run(&w);
        got_expect(&g[1], 200, "elsewhere");
        assert_int_equal(w.n_conns, 2);
        got_deinit(&g[0]);
        got_deinit(&g[1]);
        site_deinit(&w);
    }
}

static void goaway_below(struct site_conn *c, uint32_t id)
{
    if (c->nth == 1) {
        site_goaway(c, 0, NO_ERROR);
    } else {
        site_answer(c, id, "sent again");
    }
}

static void refuse_it(struct site_conn *c, uint32_t id)
{
    if (c->nth == 1) {
        site_u32(c, H2_RST, id, REFUSED);
    } else {
        site_answer(c, id, "sent again");
    }
}

static void refuse_always(struct site_conn *c, uint32_t id)
{
    site_u32(c, H2_RST, id, REFUSED);
}

static struct block *forgotten;

static void forget_and_refuse(struct site_conn *c, uint32_t id)
{
    struct got *g = c->site->arg;

    assert_false(fetch_is_incomplete(g->f));
    assert_false(block_is_exclusive(forgotten));
    fetch_forget_body(g->f);
    assert_true(block_is_exclusive(forgotten));
    site_u32(c, H2_RST, id, REFUSED);
}

static void a_forgotten_body_is_freed_and_never_sent_again(void **state)
{
    struct fetch_request q = {.method = SLICE("POST"), .target = SLICE("/")};
    struct block *block = block_new(10);
    struct chunkq body;
    struct got g = {0};
    struct site w;

    (void)state;
    site_init(&w, NULL, true);
    w.on_request = forget_and_refuse;
    w.arg = &g;
    memset(block->data, 'b', 10);
    chunkq_init(&body);
    chunkq_add(&body, block, block->data, 10);
    q.body = &body;
    forgotten = block;
    got_start(&w, &g, &q);
    assert_true(fetch_is_incomplete(g.f));
    site_run(&w);
    got_expect_fail(&g, Q_ERESET, FETCH_SENT, false);
    assert_int_equal(w.n_requests, 1);
    block_unref(block);
    chunkq_deinit(&body);
    got_deinit(&g);
    site_deinit(&w);
}

static void what_was_not_processed_is_sent_again(void **state)
{
    void (*const ways[])(struct site_conn *, uint32_t) = {goaway_below, refuse_it};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(ways); i++) {
        EACH_ALPN(alpn)
        {
            struct site w;
            struct got g = {0};
            site_init(&w, *alpn, true);
            w.on_request = ways[i];
            site_post(&w, &g, 30000, NULL);
            site_run(&w);
            got_expect(&g, 200, "sent again");
            assert_int_equal(w.n_conns, 2);
            assert_int_equal(w.n_requests, 2);
            got_deinit(&g);
            site_deinit(&w);
        }
    }
}

static void refused_too_often_is_told_as_not_processed(void **state)
{
    struct site w;
    struct got g = {0};

    (void)state;
    site_init(&w, NULL, true);
    w.on_request = refuse_always;
    site_post(&w, &g, 10, NULL);
    site_run(&w);
    got_expect_fail(&g, Q_ERESET, FETCH_SENT, false);
    assert_int_equal(w.n_requests, 4);
    got_deinit(&g);
    site_deinit(&w);
}

/* A warm connection that dies without a word is tried once more. */
static void die_on_the_second(struct site_conn *c, uint32_t id)
{
    if (c->nth == 1 && c->n_requests == 2) {
        site_close(c);
    } else {
        site_answer(c, id, "hello");
    }
}

static void a_warm_connection_that_dies_is_replaced(void **state)
{
    (void)state;
    EACH_ALPN(alpn)
    {
        struct site w;
        struct got g[2] = {{0}};
        site_init(&w, *alpn, true);
        w.on_request = die_on_the_second;
        for (int i = 0; i < 2; i++) {
            site_post(&w, &g[i], 10, NULL);
            site_run(&w);
            got_expect(&g[i], 200, "hello");
            got_deinit(&g[i]);
        }
        assert_int_equal(w.n_requests, 3);
        assert_int_equal(w.n_conns, 2);
        site_deinit(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cut_stream_never_ends_well),
        cmocka_unit_test(answers_that_are_malformed),
        cmocka_unit_test(heads_have_limits),
        cmocka_unit_test(goaway_lets_ours_finish),
        cmocka_unit_test(what_was_not_processed_is_sent_again),
        cmocka_unit_test(a_forgotten_body_is_freed_and_never_sent_again),
        cmocka_unit_test(refused_too_often_is_told_as_not_processed),
        cmocka_unit_test(a_warm_connection_that_dies_is_replaced),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
