/* Texts are still shared after the index of chunks has grown, and after it has been loaded. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rng.h"
#include "storage/chunks.h"
#include "tests/unit/storage/folder.h"

enum { TEXTS = 60, TEXT_BYTES = 100000 };

static const uint8_t key[32] = {1};

/* Stores every text, reads it back, and returns the disk space that this took. */
static uint64_t put_all(struct shelf *shelf, struct chunks *chunks)
{
    static char text[TEXT_BYTES];
    uint64_t added = 0;
    struct rng rng;

    rng_init_seed(&rng, 1);
    for (unsigned i = 0; i < TEXTS; i++) {
        struct buf ref, read;
        for (size_t k = 0; k < sizeof text; k++) {
            text[k] = (char)rng_below(&rng, 256);
        }
        buf_init(&ref, sizeof text);
        buf_init(&read, sizeof text);
        chunks_put(chunks, SLICE("team"), slice_of(text, sizeof text), &ref);
        assert_int_equal(shelf_commit(shelf, NULL), 0);
        assert_true(chunks_get(chunks, buf_slice(&ref), &read));
        assert_memory_equal(read.p, text, sizeof text);
        added += chunks_added_bytes(buf_slice(&ref));
        buf_deinit(&ref);
        buf_deinit(&read);
    }
    return added;
}

static void test_known_texts_take_no_space(void **state)
{
    struct chunks *chunks;
    struct shelf *shelf;
    struct folder folder;

    (void)state;
    folder_init(&folder);
    assert_int_equal(shelf_open(folder.dir, key, 1u << 20, &shelf, NULL), 0);
    assert_int_equal(chunks_open(shelf, key, 1, &chunks, NULL), 0);
    assert_true(put_all(shelf, chunks) >= TEXTS * TEXT_BYTES);
    assert_true(put_all(shelf, chunks) < TEXTS * TEXT_BYTES / 100);
    chunks_close(chunks);
    assert_int_equal(chunks_open(shelf, key, 1000, &chunks, NULL), 0);
    assert_true(put_all(shelf, chunks) < TEXTS * TEXT_BYTES / 100);
    chunks_close(chunks);
    shelf_close(shelf);
    folder_deinit(&folder);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_known_texts_take_no_space)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
