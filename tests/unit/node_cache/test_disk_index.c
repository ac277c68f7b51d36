/* The index of the disk cache while it grows, and at its greatest size. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/policy/cache/disk_index.h"

static struct sip_id id_of(uint64_t no)
{
    static const uint8_t key[32];

    return crypto_sip_id(key, (const uint64_t[2]){no, 0}, SLICE(""));
}

static void add(struct disk_index *index, uint64_t first, uint64_t end)
{
    for (uint64_t no = first; no < end; no++) {
        disk_index_set(index, id_of(no), (struct disk_location){no + 1, (int64_t)no + 1000});
    }
}

static uint64_t count_found(const struct disk_index *index, uint64_t first, uint64_t end)
{
    struct disk_location at;
    uint64_t n = 0;

    for (uint64_t no = first; no < end; no++) {
        n += disk_index_find(index, id_of(no), 0, 0, &at) && at.at == no + 1 &&
             at.until_ms == (int64_t)no + 1000;
    }
    return n;
}

static void test_growing_loses_no_entry(void **state)
{
    struct disk_index *index = disk_index_new(1u << 21);
    struct disk_location at;

    (void)state;
    add(index, 0, 100);
    disk_index_forget(index, id_of(7));
    add(index, 100, 100000);
    assert_int_equal(count_found(index, 0, 100000), 100000 - 1);
    assert_false(disk_index_find(index, id_of(7), 0, 0, &at));
    for (uint64_t no = 100000; no < 110000; no++) {
        assert_false(disk_index_find(index, id_of(no), 0, 0, &at));
    }
    disk_index_free(index);
}

static void test_a_full_index_keeps_the_newest(void **state)
{
    struct disk_index *index = disk_index_new(16384);

    (void)state;
    add(index, 0, 100000);
    assert_int_equal(count_found(index, 0, 100000), 16384);
    assert_int_equal(count_found(index, 99000, 100000), 1000);
    assert_int_equal(count_found(index, 0, 10000), 0);
    disk_index_free(index);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_growing_loses_no_entry),
        cmocka_unit_test(test_a_full_index_keeps_the_newest),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
