/* Tests the hash chain, which lets a reader detect changed, removed or inserted entries. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/crypto.h"
#include "base/err.h"
#include "raft/table/chain.h"

static const struct table_type type = {"chain", 1, 0, chain_bind, 0};
static struct table t;

static int setup(void **state)
{
    (void)state;
    table_init(&t, &type);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    table_deinit(&t);
    return 0;
}

static void add(uint64_t no, size_t n_max, size_t bytes_max)
{
    char text[32];

    (void)snprintf(text, sizeof text, "text %llu", (unsigned long long)no);
    chain_add_watched(&t, no, slice_str(text), n_max, bytes_max, NULL, NULL);
}

/* Returns how many consecutive links verify, starting from the chain's initial hash. */
static size_t verified(void)
{
    struct chain_link l = {.no = 0};
    uint8_t hash[CHAIN_HASH_BYTES];
    size_t n = 0;

    (void)chain_start(&t, hash);
    for (; chain_next(&t, l.no, &l); n++) {
        struct buf b;
        buf_init(&b, 1024);
        buf_add(&b, hash, sizeof hash);
        buf_add_slice(&b, l.text);
        crypto_sha256(buf_slice(&b), hash);
        buf_deinit(&b);
        if (memcmp(hash, l.hash, sizeof hash) != 0) {
            break;
        }
    }
    return n;
}

static void test_each_link_hashes_its_predecessor(void **state)
{
    uint8_t hash[CHAIN_HASH_BYTES];
    struct chain_link l;

    (void)state;
    assert_false(chain_next(&t, 0, &l));
    for (uint64_t no = 3; no < 30; no += 3) { /* Numbers may have gaps. */
        add(no, 100, 10000);
    }
    assert_true(chain_start(&t, hash) == 0);
    assert_int_equal(verified(), 9);
    assert_int_equal(chain_check(&t, 27), 0);
    assert_int_equal(chain_check(&t, 26), Q_EPROTO);
}

static void test_trimmed_chain_still_verifies(void **state)
{
    uint8_t hash[CHAIN_HASH_BYTES];
    struct chain_link l;

    (void)state;
    for (uint64_t no = 1; no <= 20; no++) {
        add(no, 5, 10000);
        assert_int_equal(verified(), no < 5 ? no : 5);
        assert_int_equal(chain_check(&t, no), 0);
    }
    assert_true(chain_start(&t, hash) == 15);
    assert_true(chain_next(&t, 0, &l) && l.no == 16 && slice_eq(l.text, SLICE("text 16")));
    add(21, 100, 20); /* Two 7-byte entries fit. */
    assert_int_equal(verified(), 2);
    add(22, 0, 0); /* The newest entry is always kept. */
    assert_int_equal(verified(), 1);
    assert_int_equal(chain_check(&t, 22), 0);
}

static void test_a_change_or_a_gap_is_found(void **state)
{
    static const char key4[8] = {0, 0, 0, 0, 0, 0, 0, 4};
    struct slice key = slice_of(key4, sizeof key4);
    struct table whole;
    struct buf b;

    (void)state;
    for (uint64_t no = 1; no <= 8; no++) {
        add(no, 100, 10000);
    }
    whole = table_clone(&t);
    buf_init(&b, 1024);
    buf_add_slice(&b, table_value(table_get(&t, key)));
    b.p[b.n - 1] = '5';
    table_put(&t, key, buf_slice(&b));
    buf_deinit(&b);
    assert_int_equal(verified(), 3);
    table_deinit(&t);
    t = whole;
    assert_true(table_remove(&t, key));
    assert_int_equal(verified(), 3);
    assert_int_equal(chain_check(&t, 8), Q_EPROTO);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_each_link_hashes_its_predecessor),
        T(test_trimmed_chain_still_verifies),
        T(test_a_change_or_a_gap_is_found),
    };

    return cmocka_run_group_tests_name("chain", tests, NULL, NULL);
}
