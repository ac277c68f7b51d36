/* Tests the store of authored rows on RocksDB. */
#include <dirent.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/capacity/memory_budget.h"
#include "base/check.h"
#include "base/crypto.h"
#include "base/limits.h"
#include "base/metrics.h"
#include "base/rng.h"
#include "node/telemetry/model/collector.h"
#include "node/telemetry/model/score_index.h"
#include "node/telemetry/model/statement.h"
#include "node/telemetry/rowdb/reasons.h"
#include "node/telemetry/store/erasures.h"
#include "storage/kv.h"
#include "tests/unit/node_rowdb/search.h"
#include "tests/unit/scratch.h"

static char root[SCRATCH_DIR_BYTES], dir[SCRATCH_PATH_BYTES];
static struct rowdb *db;
static struct erasures *erasures;
static struct buf batch;
static struct arena arena;
static struct errmsg err;

static int open_with(uint8_t key)
{
    return rowdb_open(&(struct rowdb_cfg){dir, {key}, 4096, NULL, erasures}, &db, &err);
}

static void reopen(void)
{
    rowdb_close(db);
    assert_int_equal(open_with(1), 0);
}

static int setup(void **state)
{
    (void)state;
    assert_true(scratch_create(root));
    (void)snprintf(dir, sizeof dir, "%s/authored", root);
    buf_init(&batch, CMD_BYTES_MAX);
    arena_init(&arena, NULL);
    erasures = erasures_new(4096);
    return open_with(1);
}

static int teardown(void **state)
{
    (void)state;
    rowdb_close(db);
    erasures_free(erasures);
    buf_deinit(&batch);
    arena_deinit(&arena);
    return !scratch_remove(root);
}

static void add(const char *dataset, const char *id, struct row r)
{
    r.kind = dataset[0] != 0 ? ROW_ITEM : ROW_SCORE;
    r.trace = r.trace.n > 0 ? r.trace : slice_str(dataset);
    r.dataset = slice_str(dataset);
    r.id = slice_str(id);
    r.team = r.team.n > 0 ? r.team : SLICE("t");
    row_add(&batch, &r);
}

static void apply(enum authored_op what, const char *name, uint64_t number)
{
    struct authored_change c = {rowdb_status(db).seq + 1, what, slice_str(name), .number = number};
    struct buf sealed;

    buf_init(&sealed, CMD_BYTES_MAX);
    if (batch.n > 0) {
        rowdb_seal(db, buf_slice(&batch), &sealed);
    }
    c.rows = buf_slice(&sealed);
    assert_int_equal(rowdb_apply(db, &c, &err), 0);
    buf_deinit(&sealed);
    buf_clear(&batch);
}

/* Returns "id=input/output/code " for each row that is found. */
static const char *show(const char *query)
{
    const char *text = "";
    struct slice rest, bytes;
    struct found f;
    struct row r;

    found_init(&f);
    assert_int_equal(found_all(&f, db, arena_printf(&arena, "content=1&%s", query)), 0);
    for (rest = buf_slice(&f.rows); row_next(&rest, &bytes) == 1 && row_read(bytes, &r) == 0;) {
        text = arena_printf(&arena, "%s%.*s=%.*s/%.*s/%.*s ", text, SLICE_FMT(r.id),
                            SLICE_FMT(r.input), SLICE_FMT(r.output), SLICE_FMT(r.code));
    }
    buf_deinit(&f.rows);
    return text;
}

/* Returns the size of the store's files. @each, if not NULL, gets their paths. */
static size_t files(void (*each)(const char *path, size_t size))
{
    DIR *d = opendir(dir);
    size_t bytes = 0;
    struct stat st;

    for (const struct dirent *e; (e = readdir(d)) != NULL;) {
        const char *path = arena_printf(&arena, "%s/%s", dir, e->d_name);
        if (stat(path, &st) == 0 && S_ISREG(st.st_mode)) {
            bytes += (size_t)st.st_size;
            if (each != NULL) {
                each(path, (size_t)st.st_size);
            }
        }
    }
    (void)closedir(d);
    return bytes;
}

static void nothing_is_written_before_the_first_change(void **state)
{
    (void)state;
    assert_int_equal(rowdb_bind(db, (const uint8_t[16]){1}, &err), 0);
    assert_int_equal(rowdb_tick(db, &err), 0);
    assert_string_equal(show("lasting=1"), "");
    assert_false(kv_exists(dir));
}

static void an_update_keeps_omitted_fields_and_a_deletion_does_not(void **state)
{
    (void)state;
    add("d", "a", (struct row){.input = SLICE("q"), .output = SLICE("1"), .seen_us = 50});
    add("d", "a", (struct row){.output = SLICE("2"), .seen_us = 40}); /* A slower clock. */
    apply(AUTHORED_PUT, "d", 0);
    assert_string_equal(show("kind=item"), "a=q/2/ ");
    add("d", "a", (struct row){.code = SLICE("DELETED"), .seen_us = 60});
    apply(AUTHORED_PUT, "d", 0);
    assert_string_equal(show("kind=item"), "a=//DELETED ");
    assert_int_equal(rowdb_usage(db, SLICE("t")).rows[1], 0);
    add("d", "a", (struct row){.input = SLICE("migrated"), .seen_us = 99});
    apply(AUTHORED_IMPORT, "d", 0);
    assert_string_equal(show("kind=item"), "a=//DELETED ");
    add("d", "a", (struct row){.input = SLICE("new"), .seen_us = 70});
    apply(AUTHORED_PUT, "d", 0);
    assert_string_equal(show("kind=item"), "a=new// ");
}

static void migrated_versions_may_arrive_in_any_order_and_twice(void **state)
{
    const struct row versions[] = {{.input = SLICE("q"), .output = SLICE("1"), .seen_us = 1},
                                   {.output = SLICE("2"), .seen_us = 2},
                                   {.code = SLICE("DELETED"), .seen_us = 3}};
    static const char *const orders[] = {"012", "021", "102", "120", "201", "210"};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(orders); i++) {
        for (size_t k = 0; k < 6; k++) {
            const struct row *v = &versions[orders[i][k % 3] - '0'];
            add(orders[i], "gone", *v);
            if (v->code.n == 0) {
                add(orders[i], "kept", *v);
            }
            apply(AUTHORED_IMPORT, orders[i], 0);
        }
        assert_string_equal(show(arena_printf(&arena, "lasting=1&dataset=%s", orders[i])),
                            "gone=//DELETED kept=q/2/ ");
    }
}

static void filters_find_scores_of_all_teams_newest_first(void **state)
{
    (void)state;
    add("", "a", (struct row){.trace = SLICE("x"), .name = SLICE("n"), .seen_us = 1000});
    add("", "b", (struct row){.team = SLICE("u"), .name = SLICE("n"), .seen_us = 2000});
    add("", "c", (struct row){.trace = SLICE("x"), .code = SLICE("e"), .seen_us = 2000});
    add("", "d", (struct row){.why = SLICE("a needle"), .seen_us = 3000});
    apply(AUTHORED_PUT, "", 0);
    add("d", "item", (struct row){.seen_us = 2500});
    apply(AUTHORED_PUT, "d", 0);
    assert_string_equal(show("limit=1"), "d=// c=//e b=// a=// ");
    assert_string_equal(show("kind=score&name=n"), "b=// a=// ");
    assert_string_equal(show("team=t&trace=x"), "c=//e a=// ");
    assert_string_equal(show("code=e"), "c=//e ");
    assert_string_equal(show("since=2&until=3"), "c=//e b=// ");
    assert_string_equal(show("trace=&name=n"), "b=// ");
    assert_string_equal(show("kind=request"), "");
    assert_string_equal(show("kind=item&id=item&team=u"), "");
}

static void pages_of_an_upload_miss_no_row_that_is_updated_meanwhile(void **state)
{
    struct slice rest, bytes;
    struct found f;
    struct row r;

    (void)state;
    for (int i = 0; i < 250; i++) {
        add("d", arena_printf(&arena, "%03d", i), (struct row){.seen_us = 7});
    }
    apply(AUTHORED_PUT, "d", 0);
    found_init(&f);
    assert_int_equal(found_page(&f, db, "kind=item&limit=100"), 0);
    add("d", "000", (struct row){.seen_us = 8});
    apply(AUTHORED_PUT, "d", 0);
    assert_int_equal(found_all(&f, db, "kind=item&limit=100"), 0);
    assert_int_equal(f.n, 250);
    rest = buf_slice(&f.rows);
    for (int i = 249; row_next(&rest, &bytes) == 1 && row_read(bytes, &r) == 0; i--) {
        assert_true(slice_eq(r.id, slice_str(arena_printf(&arena, "%03d", i))));
    }
    buf_deinit(&f.rows);
}

static void scores_expire_in_bounded_steps(void **state)
{
    uint64_t at, steps = 0;

    (void)state;
    for (uint64_t i = 1; i <= 3000; i++) {
        add("", arena_u64(&arena, i), (struct row){.seen_us = 1790000000000000 + i});
    }
    add("", "other", (struct row){.team = SLICE("u"), .seen_us = 1});
    apply(AUTHORED_PUT, "", 0);
    for (; (at = rowdb_expiry_us(db, SLICE("t"), 1790000000003000)) > 0; steps++) {
        apply(AUTHORED_EXPIRE, "t", at);
    }
    assert_in_range(steps, 2, 6);
    assert_string_equal(show("kind=score"), "3000=// other=// ");
}

static void reasons_expire_in_bounded_steps_and_revive_no_score(void **state)
{
    struct row score = {
        .why = SLICE("A quote"), .ran = SLICE("r"), .source = SLICE("LLM"), .output = SLICE("1")};
    uint64_t steps = 0;
    struct buf late;

    (void)state;
    for (uint64_t i = 0; i <= 3000; i++) { /* Many have the same time. */
        score.seen_us = 1 + i / 1500;
        add("", arena_u64(&arena, i), score);
    }
    apply(AUTHORED_PUT, "", 0);
    for (uint64_t at = 2; at > 0; steps++) {
        at = rowdb_reasons_find(db, SLICE("t"), at, 0, &batch);
        apply(AUTHORED_PUT, "", 0);
    }
    assert_in_range(steps, 2, 10);
    assert_int_equal(rowdb_reasons_find(db, SLICE("t"), 2, 2, &batch), 0);
    assert_int_equal(rowdb_reasons_find(db, SLICE("t"), 1, 1, &batch), 0);
    assert_int_equal(batch.n, 0);
    assert_string_equal(show("kind=score&id=7"), "7=/1/ ");

    buf_init(&late, CMD_BYTES_MAX);
    (void)rowdb_reasons_find(db, SLICE("t"), 3, 3, &late);
    assert_true(late.n > 0);
    apply(AUTHORED_EXPIRE, "t", 4);
    buf_add_slice(&batch, buf_slice(&late));
    apply(AUTHORED_PUT, "", 0);
    assert_string_equal(show("kind=score"), "");
    buf_deinit(&late);
}

static void deleting_a_dataset_frees_its_disk_space(void **state)
{
    static char text[60000];

    (void)state;
    for (uint64_t i = 0; i < 400; i++) { /* More than a write buffer, so that tables exist. */
        add("big", arena_u64(&arena, i), (struct row){.input = {text, sizeof text}, .seen_us = 1});
        apply(AUTHORED_PUT, "big", 0);
    }
    add("small", "a", (struct row){.seen_us = 1});
    apply(AUTHORED_PUT, "small", 0);
    reopen();
    assert_true(rowdb_usage(db, SLICE("t")).bytes[1] > 400 * sizeof text);
    assert_true(files(NULL) > 400 * sizeof text);
    apply(AUTHORED_DROP, "big", 0);
    assert_string_equal(show("lasting=1"), "a=// ");
    assert_int_equal(rowdb_usage(db, SLICE("t")).rows[1], 1);
    for (int i = 0; i < 6000 && files(NULL) > 1u << 20; i++) { /* It compacts in the background. */
        assert_int_equal(rowdb_tick(db, &err), 0);
        (void)poll(NULL, 0, 10);
    }
    assert_true(files(NULL) <= 1u << 20);
}

static void assert_no_secret(const char *path, size_t size)
{
    char *bytes = arena_alloc(&arena, size + 1);
    FILE *f = fopen(path, "re");
    struct slice all = slice_of(bytes, fread(bytes, 1, size, f));

    (void)fclose(f);
    assert_int_equal(slice_search(all, SLICE("secret")), all.n);
}

static void files_reveal_nothing_and_need_their_key(void **state)
{
    (void)state;
    add("secret-set", "secret-id",
        (struct row){.team = SLICE("secret-team"), .input = SLICE("secret"), .seen_us = 1});
    apply(AUTHORED_PUT, "secret-set", 0);
    rowdb_close(db);
    assert_true(files(assert_no_secret) > 0);
    assert_int_equal(open_with(2), Q_EPERM);
    assert_int_equal(open_with(1), 0);
    assert_string_equal(show("lasting=1"), "secret-id=secret// ");
}

static void the_store_of_another_cluster_is_moved_aside(void **state)
{
    (void)state;
    assert_int_equal(rowdb_bind(db, (const uint8_t[16]){1}, &err), 0);
    add("", "a", (struct row){.seen_us = 1});
    apply(AUTHORED_PUT, "", 0);
    assert_int_equal(rowdb_adopt(db, 1, &err), 0); /* A recovery gives the cluster a new uuid. */
    assert_int_equal(rowdb_bind(db, (const uint8_t[16]){2}, &err), 0);
    reopen();
    assert_string_equal(show(""), "a=// ");
    assert_int_equal(rowdb_bind(db, (const uint8_t[16]){3}, &err), 0);
    assert_int_equal(rowdb_status(db).seq, 0);
    assert_string_equal(show(""), "");
    assert_true(kv_exists(arena_printf(&arena, "%s.foreign", dir)));
}

static void empty_manifest(const char *path, size_t size)
{
    if (slice_search(slice_str(path), SLICE("MANIFEST")) < strlen(path)) {
        assert_int_equal(truncate(path, (off_t)(size > 0)), 0);
    }
}

static void a_damaged_store_does_not_pass_for_an_empty_one(void **state)
{
    (void)state;
    add("", "a", (struct row){.seen_us = 1});
    apply(AUTHORED_PUT, "", 0);
    rowdb_close(db);
    (void)files(empty_manifest);
    assert_int_equal(open_with(1), 0);
    assert_int_equal(rowdb_skip_to(db, 1, &err), 0);
    assert_true(rowdb_status(db).incomplete);
    assert_null(rowdb_view(db, 0));
    assert_true(kv_exists(arena_printf(&arena, "%s.damaged", dir)));
}

/* Returns by how much the batch is predicted to grow the datasets, less what it really adds. */
static int64_t growth_error(void)
{
    struct rowdb_growth g = {.rows = buf_slice(&batch)};
    int64_t before = (int64_t)rowdb_status(db).bytes;

    strmap_init(&g.seen);
    while (rowdb_growth_step(db, &g, 1) == 1) {
    }
    strmap_deinit(&g.seen);
    apply(AUTHORED_PUT, "d", 0);
    return g.bytes[1] - ((int64_t)rowdb_status(db).bytes - before);
}

static void growth_is_predicted_and_never_too_low(void **state)
{
    const struct slice text = slice_str(arena_printf(&arena, "%1000s", ""));

    (void)state;
    add("d", "a", (struct row){.input = text, .seen_us = 10});
    add("d", "b", (struct row){.input = text, .seen_us = 10});
    add("d", "c", (struct row){.input = text, .seen_us = 10});
    assert_int_equal(growth_error(), 0);
    add("d", "a", (struct row){.output = text, .seen_us = 20}); /* It keeps its input. */
    add("d", "b", (struct row){.code = SLICE("DELETED"), .seen_us = 20});
    assert_int_equal(growth_error(), 0);
    add("d", "c", (struct row){.code = SLICE("DELETED"), .seen_us = 30});
    add("d", "c", (struct row){.code = SLICE("DELETED"), .seen_us = 31});
    assert_in_range(growth_error(), 0, 100);
}

static void put_score(const char *team, uint64_t number, const char *value)
{
    add("", arena_printf(&arena, "%u", (unsigned)number),
        (struct row){.team = slice_str(team),
                     .trace = SLICE("x"),
                     .name = SLICE("good"),
                     .output = slice_str(value),
                     .seen_us = 10 * number});
    apply(AUTHORED_PUT, "", 0);
}

static void a_column_follows_the_changes_between_its_steps(void **state)
{
    struct statement s;
    struct buf out;
    struct rowdb_select q = {.team = SLICE("t"), .statement = &s, .out = &out};
    struct score_index x;
    size_t steps = 0, n;

    (void)state;
    for (unsigned i = 1; i <= 100; i++) {
        const char *dataset = arena_printf(&arena, "d%u", i % 5);

        put_score("t", i, "0");
        put_score("other", i, "0");
        add(dataset, arena_printf(&arena, "%u", i), (struct row){.seen_us = 1});
        apply(AUTHORED_PUT, dataset, 0);
    }
    assert_int_equal(statement_read(&s, SLICE("{\"filter\":\"score.good<1\"}"), 1, &err), 0);
    buf_init(&out, CMD_BYTES_MAX);
    while (rowdb_column_step(db, &q, 10, &err) == 1) {
        put_score("t", 100 - steps++, "1");
        apply(AUTHORED_EXPIRE, "t", 10 * steps + 1);
    }
    score_index_init(&x);
    assert_true(q.form == ROWDB_VALUES && score_index_read(&x, buf_slice(&out)));
    (void)score_index_cells(&x, &n);
    assert_in_range(steps, 18, 21);
    assert_int_equal(n, 100 - 2 * steps);
    score_index_deinit(&x);
    buf_deinit(&out);
    statement_end(&s);
}

static void a_column_stays_within_its_share_of_the_memory_budget(void **state)
{
    struct statement s;
    struct buf out;
    struct rowdb_select q = {.team = SLICE("t"), .statement = &s, .out = &out};

    (void)state;
    (void)memory_plan(8 * 4096, NULL, 0);
    assert_int_equal(statement_read(&s, SLICE("{\"filter\":\"score.good<1\"}"), 1, &err), 0);
    buf_init(&out, CMD_BYTES_MAX);
    for (unsigned i = 0; i < 50; i++) { /* A replaced score takes no more memory. */
        put_score("t", 1, i % 2 == 0 ? "0" : "1");
        assert_int_equal(rowdb_column_step(db, &q, 100, &err), 0);
    }
    for (unsigned i = 2; i < 50; i++) {
        put_score("t", i, "0");
        assert_in_range(metric_read(METRIC_memory_columns_bytes), 0, 4096);
    }
    /* After the first hour it overflows while it is read, and after the second it fits. */
    for (unsigned i = 1; i <= 2 * 3600; i++) {
        assert_int_equal(rowdb_column_step(db, &q, 100, &err), Q_ETOOBIG);
        assert_int_equal(rowdb_tick(db, &err), 0);
    }
    assert_int_equal(metric_read(METRIC_memory_columns_bytes), 0);
    (void)memory_plan(INT64_MAX, NULL, 0);
    assert_int_equal(rowdb_column_step(db, &q, 100, &err), 0);
    assert_in_range(metric_read(METRIC_memory_columns_bytes), 49 * 200, 49 * 300);
    buf_deinit(&out);
    statement_end(&s);
}

/* --- statements --- */

static uint64_t n_read; /* By the last answer(). */

/* Returns the result of a statement for the team "t", from the store's answer or from all rows. */
static const char *answer(const char *json, bool selects, struct slice *ret_next)
{
    struct statement s;
    struct found f;
    struct rowdb_select q = {.team = SLICE("t"), .statement = &s, .out = &f.rows};
    struct entity e = {.any = 0};
    struct slice rest, bytes;
    struct collector c;
    struct result r;
    const char *text;
    int rv = selects;

    assert_int_equal(statement_read(&s, slice_str(json), 1, &err), 0);
    found_init(&f);
    while (rv == 1) {
        rv = rowdb_select_step(db, &q, 50, &err);
    }
    rv = selects
             ? rv
             : found_all(&f, db,
                         arena_printf(&arena, "content=1&team=t&kind=%s", row_kind_text(s.kind)));
    assert_int_equal(rv, 0);
    n_read = q.n_read;
    s.offset -= q.skipped;
    collector_init(&c, &s, NULL);
    assert_true(q.form != ROWDB_GROUPS || aggregate_merge(&c.aggregate, buf_slice(&f.rows)));
    for (rest = buf_slice(&f.rows); q.form != ROWDB_GROUPS && row_next(&rest, &bytes) == 1;) {
        assert_int_equal(row_read(bytes, &e.item.row), 0);
        collector_add(&c, &e);
    }
    collector_page(&c);
    collector_finish(&c, &r);
    text = arena_printf(
        &arena, "%llu %.*s:", (unsigned long long)(q.has_total ? q.total : s.wants_total * r.total),
        SLICE_FMT(r.next));
    for (size_t i = 0; i < r.n_items; i++) {
        text = arena_printf(&arena, "%s %.*s", text, SLICE_FMT(r.items[i].row.id));
    }
    for (size_t i = 0; i < r.n_groups * s.n_measures; i++) {
        text =
            arena_printf(&arena, "%s %lld", text,
                         (long long)r.groups[i / s.n_measures].measures[i % s.n_measures].number);
    }
    if (ret_next != NULL) {
        *ret_next = arena_slice(&arena, r.next);
    }
    collector_deinit(&c);
    buf_deinit(&f.rows);
    statement_end(&s);
    return text;
}

#define ANY_OF(rng, ...) \
    ((const char *[]){__VA_ARGS__})[rng_below(rng, ARRAY_LEN(((const char *[]){__VA_ARGS__})))]

static void change_at_random(struct rng *rng, const char *dataset)
{
    for (int i = 0; i < 150; i++) {
        const unsigned no = (unsigned)rng_below(rng, 900) + (dataset[0] == 'e' ? 900 : 0);

        add(dataset, arena_printf(&arena, no % 2 ? "%u" : "a-long-prefix-%u", no),
            (struct row){.team = slice_str(ANY_OF(rng, "t", "t", "t", "u")),
                         .trace =
                             dataset[0] != 0 ? SLICE("") : slice_str(arena_u64(&arena, no % 9)),
                         .name = slice_str(ANY_OF(rng, "a", "a", "b")),
                         .code = slice_str(ANY_OF(rng, "", "", "", "ARCHIVED")),
                         .output = slice_str(ANY_OF(rng, "0", "1", "true", "0.5", "-0.5", "-1e18",
                                                    "1e18", "2e18", "good", "bad", "")),
                         .ran = slice_str(ANY_OF(rng, "", "x", "y")),
                         .at_us = 1000 * (1 + rng_below(rng, 30)),
                         .seen_us = 1000 * (1 + rng_below(rng, 5))});
    }
    apply(AUTHORED_PUT, dataset, 0);
}

static void compare_at_random(struct rng *rng)
{
    const bool by_value = rng_below(rng, 3) == 0;
    const char *json = arena_printf(
        &arena, "{\"from\":\"%s\",\"filter\":[%s]%s",
        by_value ? "scores" : ANY_OF(rng, "scores", "item"),
        ANY_OF(rng, "", "\"name=a\"", "\"value=1\"", "\"value<1\"", "\"value>0 value<=1\"",
               "\"value>=0.5\"", "\"value=good\"", "\"experiment=x\"", "\"comment=*\"",
               "\"dataset=d not code=ARCHIVED\"", "\"trace=3 name=b\"", "\"received>=3\"",
               "\"id=1 or id=3 or name=b\"", "\"name=c\""),
        ANY_OF(rng, "", "", ",\"since\":7,\"until\":22"));
    const char *page =
        arena_printf(&arena, "%s,\"sort\":[%s],\"total\":%s,\"limit\":%s", json,
                     by_value ? ANY_OF(rng, "\"value\"", "\"-value\"")
                              : ANY_OF(rng, "\"start\"", "\"-start\"", "\"-start\",\"-received\"",
                                       "\"received\"", "\"name\""),
                     ANY_OF(rng, "true", "false"), ANY_OF(rng, "1", "7", "40"));
    const char *offsets[] = {"0", ANY_OF(rng, "1", "30", "290", "5000")};
    struct slice next;

    for (size_t i = 0; i < ARRAY_LEN(offsets); i++) {
        const char *one = arena_printf(&arena, "%s,\"offset\":%s}", page, offsets[i]);

        assert_string_equal(answer(one, true, &next), answer(one, false, NULL));
        one = arena_printf(&arena, "%s,\"offset\":%zu,\"cursor\":\"%.*s\"}", page, i,
                           SLICE_FMT(next));
        assert_string_equal(answer(one, true, NULL), answer(one, false, NULL));
    }
    json = arena_printf(&arena, "%s,\"group\":[\"name\",\"code\"],\"measures\":[%s]}", json,
                        ANY_OF(rng, "\"count\"", "\"distinct(received)\"",
                               "\"avg(value)\",\"count\",\"min(value)\",\"max(value)\"",
                               "\"count\",\"min(start)\",\"max(received)\""));
    assert_string_equal(answer(json, true, NULL), answer(json, false, NULL));
}

static void statements_are_answered_as_from_all_rows(void **state)
{
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (int round = 1; round <= 12; round++) {
        change_at_random(&rng, "");
        change_at_random(&rng, "d");
        if (round % 4 == 0) { /* Changes then meet a catalog that is partly loaded. */
            struct statement s;
            struct rowdb_select q = {.team = SLICE("t"), .statement = &s, .out = &batch};

            reopen();
            assert_int_equal(statement_read(&s, SLICE("{\"from\":\"item\"}"), 1, &err), 0);
            assert_int_equal(rowdb_select_step(db, &q, 70, &err), 1);
            change_at_random(&rng, "");
            change_at_random(&rng, "d");
            while (rowdb_select_step(db, &q, 70, &err) == 1) {
            }
            buf_clear(&batch);
            statement_end(&s);
        }
        change_at_random(&rng, "e");
        if (round % 5 == 0) {
            apply(AUTHORED_DROP, "e", 0);
            apply(AUTHORED_EXPIRE, "t", 3000);
        }
        for (int i = 0; i < 15; i++) {
            compare_at_random(&rng);
        }
    }
}

static void a_statement_reads_only_what_it_returns(void **state)
{
    struct buf targets;
    struct rowdb_select q = {.out = &batch};

    (void)state;
    for (uint64_t i = 0; i < 3000; i++) { /* All scores have the same times. */
        add("", arena_u64(&arena, i),
            (struct row){.trace = slice_str(arena_u64(&arena, i / 3)),
                         .ran = slice_str(arena_u64(&arena, i / 2)),
                         .output = slice_str(arena_u64(&arena, i)),
                         .at_us = 5,
                         .seen_us = 5});
    }
    apply(AUTHORED_PUT, "", 0);
    for (uint64_t i = 0; i < 3000; i++) {
        add("d", arena_u64(&arena, i), (struct row){.at_us = 1 + i, .seen_us = 5});
    }
    apply(AUTHORED_PUT, "d", 0);
    reopen();
    assert_memory_equal(answer("{\"from\":\"scores\",\"limit\":50,\"total\":true}", true, NULL),
                        "3000 ", 5);
    assert_int_equal(n_read, 51);
    assert_string_equal(answer("{\"from\":\"item\",\"offset\":2998,\"total\":true}", true, NULL),
                        "3000 : 1 0");
    assert_int_equal(n_read, 2);
    assert_string_equal(answer("{\"from\":\"item\",\"group\":[\"dataset\"]}", true, NULL),
                        "0 : 3000");
    assert_int_equal(n_read, 0);
    assert_string_equal(answer("{\"from\":\"scores\",\"filter\":\"trace=7\"}", true, NULL),
                        "0 : 21 22 23");
    assert_int_equal(n_read, 3);
    assert_string_equal(answer("{\"from\":\"scores\",\"filter\":\"experiment=7\"}", true, NULL),
                        "0 : 14 15");
    assert_int_equal(n_read, 2);
    assert_string_equal(
        answer("{\"from\":\"scores\",\"filter\":\"value>2997\",\"total\":true}", true, NULL),
        "2 : 2998 2999");
    assert_int_equal(n_read, 2);
    assert_non_null(
        strstr(answer("{\"from\":\"scores\",\"sort\":\"-value\",\"limit\":2}", true, NULL),
               ": 2999 2998"));
    assert_int_equal(n_read, 3);

    buf_init(&targets, 100);
    rowdb_add_target(&targets, QUERY_TAG_trace, SLICE("t"), SLICE("7"));
    rowdb_add_target(&targets, QUERY_TAG_trace, SLICE("u"), SLICE("8"));
    q.targets = buf_slice(&targets);
    assert_int_equal(rowdb_select_step(db, &q, 100, &err), 0);
    assert_int_equal(q.n_read, 3);
    buf_deinit(&targets);
}

static void pages_by_value_follow_each_other(void **state)
{
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 2);
    change_at_random(&rng, "");
    for (int descends = 0; descends < 2; descends++) {
        struct slice next = SLICE("");

        do {
            const char *page = arena_printf(
                &arena, "{\"from\":\"scores\",\"sort\":\"%s\",\"limit\":3,\"cursor\":\"%.*s\"}",
                descends ? "-value" : "value", SLICE_FMT(next));

            assert_string_equal(answer(page, true, &next), answer(page, false, NULL));
        } while (next.n > 0);
    }
}

static void a_score_that_is_committed_after_its_erasure_is_not_counted(void **state)
{
    static const char page[] = "{\"from\":\"scores\",\"total\":true}";
    static const char sums[] = "{\"from\":\"scores\",\"measures\":\"count,sum(value)\"}";
    const struct authored_change replayed = {.seq = 1, .what = AUTHORED_ERASE};
    struct buf things;

    (void)state;
    buf_init(&things, 100);
    erasure_add_thing(&things, ERASE_TRACE, SLICE("x"));
    erasures_add(erasures, &(struct erasure){1, 10, SLICE("t"), buf_slice(&things)});
    assert_string_equal(answer(page, true, NULL), "0 :");
    add("", "before", (struct row){.trace = SLICE("x"), .output = SLICE("2"), .seen_us = 10});
    add("", "after", (struct row){.trace = SLICE("x"), .output = SLICE("1"), .seen_us = 11});
    apply(AUTHORED_PUT, "", 0);
    for (int i = 0; i < 2; i++) {
        assert_string_equal(answer(page, true, NULL), "1 : after");
        assert_string_equal(answer(sums, true, NULL), "0 : 1 1000000000000");
        reopen();
    }
    /* After a start, the rows may be loaded before the log has brought the erasure again. */
    assert_string_equal(answer(page, true, NULL), "1 : after");
    erasures_add(erasures, &(struct erasure){2, 11, SLICE("t"), buf_slice(&things)});
    assert_int_equal(rowdb_apply(db, &replayed, &err), 0);
    assert_string_equal(answer(page, true, NULL), "0 :");
    buf_deinit(&things);
}

static void values_are_summed_without_rows_unless_one_is_too_large(void **state)
{
    static const char json[] = "{\"from\":\"scores\",\"group\":\"name\",\"bucket\":\"1m\","
                               "\"measures\":\"count,sum(value),avg(value),min(value)\"}";
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (uint64_t i = 1; i <= 300; i++) {
        add("", arena_u64(&arena, i),
            (struct row){.name = slice_str(ANY_OF(&rng, "a", "b")),
                         .code = slice_str(ANY_OF(&rng, "", "x")),
                         .output = slice_str(ANY_OF(&rng, "-3", "0.25", "true", "good", "9e6")),
                         .at_us = i * 1000000,
                         .seen_us = 1});
    }
    apply(AUTHORED_PUT, "", 0);
    for (int has_large = 0; has_large < 2; has_large++) {
        const char *expected = answer(json, false, NULL);

        assert_string_equal(answer(json, true, NULL), expected);
        assert_int_equal(n_read > 0, has_large);
        add("", "large", (struct row){.output = SLICE("1e7"), .at_us = 1, .seen_us = 1});
        apply(AUTHORED_PUT, "", 0);
    }
}

static void only_the_largest_catalog_gives_way_to_the_memory_budget(void **state)
{
    struct statement s;
    struct rowdb_select q = {.team = SLICE("t"), .statement = &s, .out = &batch};

    (void)state;
    (void)memory_plan(8 * 80000, NULL, 0);
    assert_int_equal(rowdb_tick(db, &err), 0);
    add("d", "item", (struct row){.at_us = 1, .seen_us = 1});
    apply(AUTHORED_PUT, "d", 0);
    for (uint64_t i = 1; i < 1500; i++) {
        add("", arena_u64(&arena, i), (struct row){.at_us = i, .seen_us = i});
    }
    apply(AUTHORED_PUT, "", 0);
    assert_int_equal(statement_read(&s, SLICE("{\"from\":\"scores\"}"), 1, &err), 0);
    assert_int_equal(rowdb_select_step(db, &q, 100, &err), Q_ETOOBIG);
    assert_string_equal(answer("{\"from\":\"item\"}", true, NULL), "0 : item");
    apply(AUTHORED_EXPIRE, "t", 1499);
    assert_string_equal(answer("{\"from\":\"scores\"}", true, NULL), "0 : 1499");
    (void)memory_plan(INT64_MAX, NULL, 0);
    statement_end(&s);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(nothing_is_written_before_the_first_change),
        TEST(an_update_keeps_omitted_fields_and_a_deletion_does_not),
        TEST(migrated_versions_may_arrive_in_any_order_and_twice),
        TEST(filters_find_scores_of_all_teams_newest_first),
        TEST(pages_of_an_upload_miss_no_row_that_is_updated_meanwhile),
        TEST(growth_is_predicted_and_never_too_low),
        TEST(a_column_follows_the_changes_between_its_steps),
        TEST(a_column_stays_within_its_share_of_the_memory_budget),
        TEST(statements_are_answered_as_from_all_rows),
        TEST(a_statement_reads_only_what_it_returns),
        TEST(pages_by_value_follow_each_other),
        TEST(a_score_that_is_committed_after_its_erasure_is_not_counted),
        TEST(values_are_summed_without_rows_unless_one_is_too_large),
        TEST(scores_expire_in_bounded_steps),
        TEST(only_the_largest_catalog_gives_way_to_the_memory_budget),
        TEST(scores_expire_in_bounded_steps),
        TEST(reasons_expire_in_bounded_steps_and_revive_no_score),
        TEST(deleting_a_dataset_frees_its_disk_space),
        TEST(files_reveal_nothing_and_need_their_key),
        TEST(the_store_of_another_cluster_is_moved_aside),
        TEST(a_damaged_store_does_not_pass_for_an_empty_one)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
