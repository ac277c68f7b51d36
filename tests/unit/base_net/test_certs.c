/* Certificates made in the process are good for what nodes do with them: TLS 1.3, both ends
 * known. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/net/certs.h"
#include "pair.h"
#include "tests/unit/scratch.h"

static char dir[SCRATCH_DIR_BYTES];

static const char *write_file(const char *name, const struct buf *pem)
{
    char path[SCRATCH_PATH_BYTES];
    FILE *f;

    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    f = fopen(path, "we");
    assert_non_null(f);
    assert_int_equal(fwrite(pem->p, 1, pem->n, f), pem->n);
    assert_int_equal(fclose(f), 0);
    return strdup(path);
}

struct identity {
    const char *ca, *cert, *key;
};

static struct identity make(const char *name)
{
    struct certs c;
    struct identity ret;
    char file[32];

    assert_int_equal(certs_make(name, &c, NULL), 0);
    (void)snprintf(file, sizeof file, "%s.ca", name);
    ret.ca = write_file(file, &c.ca);
    (void)snprintf(file, sizeof file, "%s.pem", name);
    ret.cert = write_file(file, &c.cert);
    (void)snprintf(file, sizeof file, "%s.key", name);
    ret.key = write_file(file, &c.key);
    certs_deinit(&c);
    return ret;
}

static void forget(struct identity *i)
{
    const char *all[] = {i->ca, i->cert, i->key};

    for (size_t k = 0; k < 3; k++) {
        (void)unlink(all[k]);
        free((void *)(uintptr_t)all[k]);
    }
}

static struct tls_ctx *context(const struct identity *i, bool server, const char *ca,
                               const char *name)
{
    const struct tls_ctx_cfg cfg = {.server = server,
                                    .cert_file = i->cert,
                                    .key_file = i->key,
                                    .ca_file = ca,
                                    .own_name = name,
                                    .require_peer_cert = server,
                                    .tls13_only = true};
    return pair_tls(&cfg);
}

static void say_hello(struct end *e)
{
    stream_write_copy(e->s, "hello", 5);
    stream_close_gently(e->s);
}

static void peers_know_each_other(void **state)
{
    struct identity dev = make("dev");
    struct pair p;

    (void)state;
    pair_init(&p, context(&dev, true, dev.ca, "dev"), context(&dev, false, dev.ca, "dev"));
    p.dial.verify_name = "dev";
    p.client.on_open = say_hello;
    pair_run(&p);
    assert_int_equal(p.client.status, 0);
    assert_int_equal(p.server.n, 5);
    pair_deinit(&p);
    forget(&dev);
}

static void another_authority_is_another(void **state)
{
    struct identity dev = make("dev"), other = make("other");
    struct pair p;

    (void)state;
    pair_init(&p, context(&dev, true, dev.ca, "dev"), context(&other, false, dev.ca, "other"));
    p.dial.verify_name = "dev";
    p.client.on_open = say_hello;
    pair_run(&p);
    assert_int_equal(p.server.n, 0);
    assert_int_equal(p.server.status, Q_ETLS);
    pair_deinit(&p);
    forget(&dev);
    forget(&other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(peers_know_each_other),
        cmocka_unit_test(another_authority_is_another),
    };
    int failed;

    if (!scratch_create(dir)) {
        return 1;
    }
    failed = cmocka_run_group_tests_name("certs", tests, NULL, NULL);
    (void)rmdir(dir);
    return failed;
}
