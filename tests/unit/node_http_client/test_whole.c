/* Fetching a whole response, with a client that waits. */
#include "node/http/client/whole.h"
#include "site.h"

struct fixture {
    struct site site;
    struct whole_client client;
    struct whole_fetch fetch;
    struct buf body;
    _Atomic bool cancel;
};

static void fixture_init(struct fixture *f, size_t cap)
{
    *f = (struct fixture){.fetch.body = &f->body};
    site_init(&f->site, NULL, false);
    f->site.arg = f;
    buf_init(&f->body, cap);
    whole_client_init(&f->client, f->site.loop, &f->cancel);
}

static void fixture_deinit(struct fixture *f)
{
    whole_client_deinit(&f->client);
    buf_deinit(&f->body);
    site_deinit(&f->site);
}

static int get(struct fixture *f)
{
    static const struct headers none;
    const struct fetch_request q = {
        .origin = {.host = "127.0.0.1", .port = f->site.port, .allow_private = true, .proxy = ""},
        .method = SLICE("GET"),
        .target = SLICE("/"),
        .headers = &none};

    buf_clear(&f->body);
    return whole_client_fetch(&f->client, &f->fetch, &q);
}

static void test_collects_body_and_reuses_connection(void **state)
{
    struct fixture f;

    (void)state;
    fixture_init(&f, 5);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(get(&f), 0);
        assert_int_equal(whole_fetch_status(&f.fetch), 200);
        assert_true(slice_eq(buf_slice(&f.body), SLICE("hello")));
    }
    assert_int_equal(f.site.n_conns, 1);
    fixture_deinit(&f);
}

static void test_body_over_cap_fails(void **state)
{
    struct fixture f;

    (void)state;
    fixture_init(&f, 4);
    assert_int_equal(get(&f), Q_ETOOBIG);
    assert_int_equal(whole_fetch_status(&f.fetch), 0);
    assert_string_equal(f.fetch.why.text, "the response is larger than 4 bytes");
    fixture_deinit(&f);
}

static void respond_in_part(struct site_conn *c, uint32_t id)
{
    (void)id;
    site_write(c, "HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nhe");
    site_close(c);
}

static void test_cut_body_fails_with_its_status(void **state)
{
    struct fixture f;

    (void)state;
    fixture_init(&f, 5);
    f.site.on_request = respond_in_part;
    assert_int_equal(get(&f), Q_ERESET);
    assert_int_equal(f.fetch.status, 200);
    assert_int_equal(whole_fetch_status(&f.fetch), 0);
    fixture_deinit(&f);
}

static bool refuse_head(struct whole_fetch *w, const struct headers *h)
{
    (void)w;
    return !headers_has(h, "content-type");
}

static void test_head_can_end_it(void **state)
{
    struct fixture f;

    (void)state;
    fixture_init(&f, 5);
    f.fetch.on_head = refuse_head;
    assert_int_equal(get(&f), Q_ECANCELED);
    assert_int_equal(f.body.n, 0);
    fixture_deinit(&f);
}

static void cancel_job(struct site_conn *c, uint32_t id)
{
    (void)id;
    atomic_store(&((struct fixture *)c->site->arg)->cancel, true);
}

static void test_cancellation_ends_waits(void **state)
{
    struct fixture f;

    (void)state;
    fixture_init(&f, 5);
    f.site.on_request = cancel_job;
    assert_int_equal(get(&f), Q_ECANCELED);
    whole_client_sleep(&f.client, 3600 * 1000);
    fixture_deinit(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_collects_body_and_reuses_connection),
                                       cmocka_unit_test(test_body_over_cap_fails),
                                       cmocka_unit_test(test_cut_body_fails_with_its_status),
                                       cmocka_unit_test(test_head_can_end_it),
                                       cmocka_unit_test(test_cancellation_ends_waits)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
