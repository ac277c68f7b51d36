/* Rows that were dropped from a shelf's tail leave the disk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <rocksdb/c.h>

#include "storage/files.h"
#include "storage/shelf.h"
#include "tests/unit/storage/folder.h"

enum { UNIT = 256 << 10, ROW_BYTES = 4096, BLOCK_ROWS = 800, BLOCKS = 10, KEPT_ROWS = 3 };

static const uint8_t key[32] = {1};

static void add_rows(struct shelf *s, uint64_t *last_no, unsigned n)
{
    static const char row[ROW_BYTES];

    while (n-- > 0) {
        assert_int_equal(shelf_add(s, ++*last_no, slice_of(row, sizeof row), false, NULL), 0);
    }
}

static void drop_rows(struct shelf *s, uint64_t last_no)
{
    shelf_drop_tail(s, last_no);
    shelf_note(s, 1, SLICE("note"));
    assert_int_equal(shelf_commit(s, NULL), 0);
}

static void test_the_tail_does_not_grow(void **state)
{
    struct folder folder;
    struct shelf *s;
    uint64_t no = 0;

    (void)state;
    folder_init(&folder);
    assert_int_equal(shelf_open(folder.dir, key, UNIT, &s, NULL), 0);
    for (unsigned i = 0; i < BLOCKS; i++) {
        add_rows(s, &no, BLOCK_ROWS);
        drop_rows(s, no);
    }
    shelf_close(s);
    assert_in_range(files_bytes(folder.dir), 1, 3 * BLOCK_ROWS * ROW_BYTES);
    folder_deinit(&folder);
}

/* Leaves the tail as older versions did: its rows in level 3, and their deletion above them. */
static void sink_and_drop(const char *dir, uint16_t last_no)
{
    static const char *const names[] = {"default", "heads", "blocks"};
    const char first[8] = {0}, end[8] = {[6] = (char)((last_no + 1) >> 8), (char)(last_no + 1)};
    rocksdb_options_t *o = rocksdb_options_create();
    const rocksdb_options_t *const options[] = {o, o, o};
    rocksdb_compactoptions_t *down = rocksdb_compactoptions_create();
    rocksdb_writeoptions_t *write = rocksdb_writeoptions_create();
    rocksdb_column_family_handle_t *cf[3];
    char *why = NULL;
    rocksdb_t *db;

    rocksdb_options_set_level_compaction_dynamic_level_bytes(o, 0);
    db = rocksdb_open_column_families(o, dir, 3, names, options, cf, &why);
    assert_null(why);
    rocksdb_compactoptions_set_change_level(down, 1);
    rocksdb_compactoptions_set_target_level(down, 3);
    rocksdb_compact_range_cf_opt(db, cf[0], down, NULL, 0, NULL, 0);
    rocksdb_delete_range_cf(db, write, cf[0], first, sizeof first, end, sizeof end, &why);
    assert_null(why);
    for (size_t i = 0; i < 3; i++) {
        rocksdb_column_family_handle_destroy(cf[i]);
    }
    rocksdb_close(db);
    rocksdb_writeoptions_destroy(write);
    rocksdb_compactoptions_destroy(down);
    rocksdb_options_destroy(o);
}

static bool count_bytes(void *total, uint64_t at, struct slice bytes)
{
    (void)at;
    *(size_t *)total += bytes.n;
    return true;
}

static void test_opening_frees_what_older_versions_left(void **state)
{
    struct folder folder;
    struct shelf *s;
    uint64_t no = 0;
    size_t kept = 0;

    (void)state;
    folder_init(&folder);
    assert_int_equal(shelf_open(folder.dir, key, UNIT, &s, NULL), 0);
    add_rows(s, &no, BLOCK_ROWS + KEPT_ROWS);
    shelf_close(s);
    sink_and_drop(folder.dir, BLOCK_ROWS);
    assert_true(files_bytes(folder.dir) > BLOCK_ROWS * ROW_BYTES);
    assert_int_equal(shelf_open(folder.dir, key, UNIT, &s, NULL), 0);
    assert_int_equal(shelf_tail(s, count_bytes, &kept, NULL), 0);
    assert_int_equal(kept, KEPT_ROWS * ROW_BYTES);
    shelf_close(s);
    assert_in_range(files_bytes(folder.dir), 1, 2 * UNIT);
    folder_deinit(&folder);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_tail_does_not_grow),
        cmocka_unit_test(test_opening_frees_what_older_versions_left)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
