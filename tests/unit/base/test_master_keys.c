/* Tests the master key file, and encryption across rotations. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/keys/master_keys.h"

#define ONE "0101010101010101010101010101010101010101010101010101010101010101"
#define TWO "ABABABABABABABABABABABABABABABABABABABABABABABABABABABABABABABAB"

/* Returns the number of keys, or 0 if @text is refused. */
static size_t count_keys(const char *text)
{
    struct master_keys keys;
    struct errmsg err;
    struct buf file;
    int rv;

    buf_init(&file, 4096);
    buf_add_str(&file, text);
    rv = master_keys_parse(&file, NULL, &keys, &err);
    buf_deinit(&file);
    return rv == 0 ? keys.n : 0;
}

static void test_file(void **state)
{
    (void)state;
    assert_int_equal(count_keys("thirty-two raw bytes,\nany at all"), 1);
    assert_int_equal(count_keys(ONE), 1);
    assert_int_equal(count_keys("\xef\xbb\xbf" ONE "\r\n\r\n " TWO "\r\n"), 2);
    assert_int_equal(count_keys(""), 0);
    assert_int_equal(count_keys(ONE TWO), 0);
    assert_int_equal(count_keys(ONE "\n" ONE), 0);
    assert_int_equal(count_keys(ONE "\nabab"), 0);
}

static void test_error_names_the_line(void **state)
{
    struct master_keys keys;
    struct errmsg err;
    struct buf file;

    (void)state;
    buf_init(&file, 4096);
    buf_add_str(&file, "\n" ONE "\r\n\r\n# rotated\n" TWO);
    assert_int_equal(master_keys_parse(&file, NULL, &keys, &err), Q_EINVAL);
    assert_true(slice_starts(slice_str(err.text), SLICE("line 4: expected a master key")));
    buf_deinit(&file);
}

static void test_ring(void **state)
{
    static const uint8_t key[32] = {1}, other[32] = {2}, masters[3][32] = {{0}, {3}, {4}};
    struct buf sealed[3], plain;

    (void)state;
    buf_init(&plain, 64);
    for (unsigned slot = 0; slot < 3; slot++) {
        assert_int_equal(slot > 0 ? crypto_ring_add(masters[slot]) : 0, slot);
        crypto_ring_activate(slot);
        buf_init(&sealed[slot], 64);
        crypto_seal(key, SLICE("place"), SLICE("text"), &sealed[slot]);
    }
    assert_int_equal(crypto_ring_add(masters[1]), 1);
    for (unsigned i = 0; i < 9; i++) {
        const struct slice one = buf_slice(&sealed[i % 3]);
        crypto_ring_activate(i / 3);
        assert_int_equal(crypto_ring_is_current(key, SLICE("place"), one), i % 3 == i / 3);
        assert_int_equal(crypto_open(other, SLICE("place"), one, &plain), Q_EPERM);
        assert_int_equal(crypto_open(key, SLICE("elsewhere"), one, &plain), Q_EPERM);
        assert_int_equal(crypto_open(key, SLICE("place"), one, &plain), 0);
        assert_true(slice_eq(buf_slice(&plain), SLICE("text")));
        buf_clear(&plain);
    }
    for (unsigned slot = 0; slot < 3; slot++) {
        buf_deinit(&sealed[slot]);
    }
    buf_deinit(&plain);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_file),
                                       cmocka_unit_test(test_error_names_the_line),
                                       cmocka_unit_test(test_ring)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
