/* The keys of session tickets rotate, and OpenSSL's own client resumes across that. */
#include <string.h>

#include "base/clock.h"
#include "base/net/tls_i.h"
#include "pair.h"

#define HOUR_MS 3600000ull

static uint64_t now_ms;

static uint64_t held_mono_us(struct clock *c)
{
    (void)c;
    return now_ms * 1000;
}

static int64_t held_wall_ms(struct clock *c)
{
    (void)c;
    return clock_wall_ms(clock_system());
}

/* Connects on a loop of its own, as to another worker. Replaces *@session with the newest one, and
 * returns whether the old one was resumed. */
static bool resumes(struct tls_ctx *server, SSL_CTX *clients, SSL_SESSION **session)
{
    static const struct clock_ops ops = {held_mono_us, held_wall_ms};
    struct clock clock = {.ops = &ops};
    struct loop *loop = loop_new(&clock);
    BIO *in = BIO_new(BIO_s_mem()), *out = BIO_new(BIO_s_mem());
    SSL *client = SSL_new(clients);
    struct errmsg err = {{0}};
    struct tlsio *io;
    struct buf sent;
    char bytes[4096];
    bool is_resumed;

    buf_init(&sent, 1u << 16);
    io = tlsio_new(loop, server, &sent, NULL, NULL, 0);
    SSL_set_bio(client, in, out);
    SSL_set_connect_state(client);
    assert_int_equal(SSL_set_session(client, *session), 1);
    for (int flight = 0; flight < 4; flight++) {
        int n;

        assert_true(SSL_read(client, bytes, sizeof bytes) <= 0); /* It also takes tickets. */
        n = BIO_read(out, bytes, sizeof bytes);
        io->in = bytes;
        io->in_n = n > 0 ? (size_t)n : 0;
        assert_int_not_equal(tlsio_handshake(io, &err), Q_ETLS);
        (void)BIO_write(in, sent.p, (int)sent.n);
        buf_clear(&sent);
    }
    assert_true(SSL_is_init_finished(client));
    is_resumed = SSL_session_reused(client) == 1;
    SSL_SESSION_free(*session);
    *session = SSL_get1_session(client);
    SSL_set_shutdown(client, SSL_SENT_SHUTDOWN | SSL_RECEIVED_SHUTDOWN);
    SSL_free(client);
    tlsio_free(io);
    buf_deinit(&sent);
    loop_run(loop);
    loop_free(loop);
    return is_resumed;
}

static void check_rotation(int version)
{
    static const struct ticket_key wiped;
    struct tls_ctx *server = pair_tls(&(struct tls_ctx_cfg){
        .server = true, .cert_file = pair_cert("server.pem"), .key_file = pair_cert("server.key")});
    SSL_CTX *clients = SSL_CTX_new(TLS_client_method());
    SSL_SESSION *busy = NULL, *idle = NULL;
    struct ticket_key first;

    assert_int_equal(SSL_CTX_set_max_proto_version(clients, version), 1);
    now_ms = 1000;
    assert_false(resumes(server, clients, &busy));
    assert_false(resumes(server, clients, &idle));
    assert_true(resumes(server, clients, &busy));
    assert_true(resumes(server, clients, &busy));
    first = server->tickets.current;

    now_ms += HOUR_MS;
    assert_true(resumes(server, clients, &busy));
    assert_memory_not_equal(server->tickets.current.cipher, first.cipher, sizeof first.cipher);

    now_ms += HOUR_MS;
    assert_false(resumes(server, clients, &idle));
    assert_true(resumes(server, clients, &busy)); /* Its ticket was renewed. */

    tls_ctx_expire_tickets(server, now_ms + 2 * HOUR_MS);
    assert_memory_equal(&server->tickets.current, &wiped, sizeof wiped);
    assert_memory_equal(&server->tickets.previous, &wiped, sizeof wiped);

    tls_ctx_expire_tickets(server, UINT64_MAX); /* A retired context keeps no key. */
    assert_false(resumes(server, clients, &busy));
    assert_false(resumes(server, clients, &busy));
    assert_memory_equal(&server->tickets.current, &wiped, sizeof wiped);
    SSL_SESSION_free(busy);
    SSL_SESSION_free(idle);
    SSL_CTX_free(clients);
    tls_ctx_unref(server);
}

static void keys_rotate_in_tls_1_2(void **state)
{
    (void)state;
    check_rotation(TLS1_2_VERSION);
}

static void keys_rotate_in_tls_1_3(void **state)
{
    (void)state;
    check_rotation(TLS1_3_VERSION);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(keys_rotate_in_tls_1_2),
                                       cmocka_unit_test(keys_rotate_in_tls_1_3)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
