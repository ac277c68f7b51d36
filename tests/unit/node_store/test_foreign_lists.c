/* The lists of all teams' objects that earlier versions recorded are hidden at once, and then leave
 * the disk. Every other row keeps its content. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/telemetry/formats/preview.h"
#include "node/telemetry/store/store_i.h"
#include "tests/unit/scratch.h"

#define LIST "{\n  \"object\": \"list\",\n  \"data\": [{\"id\": \"file-1\", \"name\": \"private"
#define ONE  "{\"id\":\"batch_1\",\"errors\":{\"data\":[{\"message\":\"own"

static const struct sample {
    const char *model, *input, *start, *end;
    uint64_t flags;
    bool is_foreign;
} samples[] = {
    {"files", "", LIST, "\"}]}", 0, true},
    {"batches", "", LIST, "\"}]}", 0, true},
    {"videos", "", LIST, "\"}]}", 0, true},
    {"files", "", LIST, "\"}]}", ROW_OWN_LIST, false},
    {"batches", "", ONE, "\"}]}}", 0, false},
    {"files", "{\"input\":\"a route with this name\"}", LIST, "\"}]}", 0, false},
    {"native", "", LIST, "\"}]}", 0, false},
};
/* The second is long enough to be stored apart from its row. */
static const size_t paddings[] = {0, 40000};

static void add_rows(struct store *s)
{
    uint64_t n = 0;

    for (size_t i = 0; i < ARRAY_LEN(samples) * ARRAY_LEN(paddings); i++, n++) {
        const struct sample *one = &samples[i % ARRAY_LEN(samples)];
        char id[SLICE_U64_BYTES];
        struct preview preview;
        struct buf output, rows;
        struct row r = {.id = slice_u64(i, id),
                        .kind = ROW_REQUEST,
                        .team = SLICE("a"),
                        .model_asked = slice_str(one->model),
                        .model = slice_str(one->model),
                        .input = slice_str(one->input),
                        .flags = one->flags | ROW_LONG,
                        .status = i,
                        .seen_us = (uint64_t)clock_wall_ms(clock_system()) * 1000 - 1000000 + i};

        buf_init(&output, INT32_MAX);
        buf_printf(&output, "%s%*s%s", one->start, (int)paddings[i / ARRAY_LEN(samples)], "",
                   one->end);
        r.output = buf_slice(&output);
        preview_set(&r, &preview);
        buf_init(&rows, INT32_MAX);
        row_add(&rows, &r);
        assert_int_equal(segment_append(s,
                                        &(struct piece){SEGMENT_ID_MIN, SLICE(""), n, n, n + 1,
                                                        .data = buf_slice(&rows)},
                                        NULL),
                         1);
        buf_deinit(&rows);
        buf_deinit(&output);
    }
    assert_int_equal(store_seal(s), 0);
}

static void check_rows(struct store *s, bool is_purged)
{
    struct buf rows, scratch;
    struct slice rest, bytes;
    size_t n = 0;

    buf_init(&rows, INT32_MAX);
    buf_init(&scratch, INT32_MAX);
    for (size_t i = 0; i < s->n_blocks; i++) {
        assert_int_equal(store_block_rows(s, s->blocks[i].at, &rows), 0);
    }
    for (rest = buf_slice(&rows); row_next(&rest, &bytes) == 1; n++) {
        struct row r, stored;
        bool is_foreign;

        assert_int_equal(row_read_stored(bytes, &stored), 0);
        is_foreign = samples[stored.status % ARRAY_LEN(samples)].is_foreign;
        assert_int_equal(row_has_content(&stored), !(is_foreign && is_purged));
        assert_int_equal(row_read(bytes, &r), 0);
        assert_int_equal(r.output_preview.n == 0, is_foreign);
        store_whole(s, &r, &scratch);
        assert_int_equal(r.output.n == 0, is_foreign);

        /* The totals of its trace repeat the preview. */
        r = (struct row){.kind = ROW_JOINED + ROW_TRACE, .output_preview = stored.output_preview};
        buf_clear(&scratch);
        row_add(&scratch, &r);
        assert_int_equal(row_read(slice_of(scratch.p + 4, scratch.n - 4), &r), 0);
        assert_true(!is_foreign || r.output_preview.n == 0);
    }
    assert_int_equal(n, ARRAY_LEN(samples) * ARRAY_LEN(paddings));
    buf_deinit(&rows);
    buf_deinit(&scratch);
}

static void test_foreign_lists_are_hidden_and_then_removed(void **state)
{
    static const uint8_t key[32] = {7};
    char dir[SCRATCH_DIR_BYTES];
    const struct store_cfg cfg = {dir, key, 86400000, 0, clock_system()};
    struct store *s;
    int rv;

    (void)state;
    assert_true(scratch_create(dir));
    assert_int_equal(store_open(&cfg, &s, NULL), 0);
    add_rows(s);
    store_close(s);
    assert_int_equal(store_open(&cfg, &s, NULL), 0);
    check_rows(s, false);
    while ((rv = store_tidy(s, NULL)) > 0) {
    }
    assert_int_equal(rv, 0);
    check_rows(s, true);
    store_close(s);
    assert_int_equal(store_open(&cfg, &s, NULL), 0);
    check_rows(s, true);
    store_close(s);
    assert_true(scratch_remove(dir));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_foreign_lists_are_hidden_and_then_removed)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
