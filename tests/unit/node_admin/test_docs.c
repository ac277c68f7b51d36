/* The tables at the end of docs/reference/metrics.md and docs/reference/admin-api.md must be what
 * the code produces. With UPDATE=1 in the environment, the tests rewrite them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/metrics.h"
#include "node/admin/describe/budget_metrics.h"
#include "node/admin/describe/link_metrics.h"
#include "node/gov/share_report.h"
#include "node/telemetry/store/request_metrics.h"
#include "node/telemetry/store/row.h"

#define PAGE_BYTES_MAX (1u << 18)
#define UPDATE_COMMAND "UPDATE=1 ctest --test-dir build/dev -R api_docs"
#define MARKER         "<!-- Generated from the code: " UPDATE_COMMAND " -->\n"

static void assert_page_ends_with(const char *path, struct slice table)
{
    static char stored[PAGE_BYTES_MAX];
    FILE *f = fopen(path, "re");
    size_t n, at;

    assert_non_null(f);
    n = fread(stored, 1, sizeof stored, f);
    (void)fclose(f);
    at = slice_search(slice_of(stored, n), SLICE(MARKER));
    assert_true(at < n);
    at += sizeof MARKER - 1;
    if (slice_eq(slice_of(stored + at, n - at), table)) {
        return;
    }
    if (getenv("UPDATE") == NULL) {
        fail_msg("%s is stale: " UPDATE_COMMAND, path);
    }
    f = fopen(path, "we");
    assert_non_null(f);
    assert_int_equal(fwrite(stored, 1, at, f), at);
    assert_int_equal(fwrite(table.p, 1, table.n, f), table.n);
    assert_int_equal(fclose(f), 0);
}

/* Returns the text before the next @separator, and advances @rest past it. */
static struct slice cut(struct slice *rest, char separator)
{
    struct slice head = slice_of(rest->p, slice_find(*rest, separator));
    size_t used = head.n + (head.n < rest->n);

    *rest = slice_of(rest->p + used, rest->n - used);
    return head;
}

/* What /admin/v1/metrics returns after one request, so that every metric has a sample. */
static void scrape(struct buf *out)
{
    const struct row request = {.kind = ROW_REQUEST,
                                .id = SLICE("r"),
                                .provider = SLICE("p"),
                                .model = SLICE("m"),
                                .team = SLICE("t"),
                                .status = 200,
                                .wait_us = 1,
                                .marks = 1,
                                .first_byte_us = 1};
    struct share_row share = {.pool = SLICE(""), .name = SLICE("s"), .is_listed = true};
    struct request_metrics *tally = request_metrics_new();
    struct buf rows;

    buf_init(&rows, PAGE_BYTES_MAX);
    row_add(&rows, &request);
    request_metrics_add(tally, buf_slice(&rows));
    metrics_print(out);
    request_metrics_print(tally, out);
    budget_metrics_print(&(struct account_view){.budget = SLICE("b")}, 1, false, out);
    budget_metrics_print_loss(&(struct credit_budget){.name = SLICE("b")}, true, out);
    link_metrics_print_head(out);
    link_metrics_print(SLICE("a"), SLICE("b"), out);
    share_report_print(&(struct share_report){.rows = &share, .n = 1}, out);
    request_metrics_free(tally);
    buf_deinit(&rows);
}

static void add_label_names(struct buf *table, struct slice sample)
{
    (void)cut(&sample, '{');
    for (const char *comma = ""; sample.n > 0; comma = ", ") {
        struct slice label = cut(&sample, ',');
        struct slice name = cut(&label, '=');
        buf_printf(table, "%s`%.*s`", comma, SLICE_FMT(name));
    }
}

/* Cuts a line "# HELP NAME TEXT" or "# TYPE NAME TEXT" and returns its TEXT. */
static struct slice cut_comment(struct slice *rest, struct slice prefix, struct slice *ret_name)
{
    struct slice line = cut(rest, '\n');

    assert_true(slice_starts(line, prefix));
    line = slice_of(line.p + prefix.n, line.n - prefix.n);
    *ret_name = cut(&line, ' ');
    return line;
}

static void test_every_metric_is_documented(void **state)
{
    struct buf scraped, table, labeled;
    struct slice rest;

    (void)state;
    buf_init(&scraped, PAGE_BYTES_MAX);
    buf_init(&table, PAGE_BYTES_MAX);
    scrape(&scraped);
    buf_init(&labeled, PAGE_BYTES_MAX);
    buf_add_str(&table, "\n### Without labels\n\n| Name | Type | Meaning |\n|---|---|---|\n");
    buf_add_str(&labeled,
                "\n### With labels\n\n| Name | Type | Labels | Meaning |\n|---|---|---|---|\n");
    for (rest = buf_slice(&scraped); rest.n > 0;) {
        struct slice name;
        struct slice help = cut_comment(&rest, SLICE("# HELP "), &name);
        struct slice type = cut_comment(&rest, SLICE("# TYPE "), &name);
        struct slice sample = cut(&rest, '\n');
        struct buf *to = slice_find(sample, '{') < sample.n ? &labeled : &table;
        assert_true(slice_starts(sample, name));
        buf_printf(to, "| `%.*s` | %.*s | ", SLICE_FMT(name), SLICE_FMT(type));
        if (to == &labeled) {
            add_label_names(to, sample);
            buf_add_str(to, " | ");
        }
        buf_printf(to, "%.*s |\n", SLICE_FMT(help));
        while (slice_starts(rest, name)) {
            (void)cut(&rest, '\n');
        }
    }
    buf_add_slice(&table, buf_slice(&labeled));
    assert_page_ends_with(DOCS_DIR "/metrics.md", buf_slice(&table));
    buf_deinit(&labeled);
    buf_deinit(&scraped);
    buf_deinit(&table);
}

enum {
    MAY_ADMIN = 0,
    MAY_RUN = 1,
    MAY_READ = 2,
    MAY_TEAM = 4,
    MAY_CONTENT = 8,
    MAY_SCIM = 256,
    MAY_SELF = 16,
    MAY_DEV = 32 | MAY_TEAM
};

/* Lists the roles beside admin, in the terms that the page defines. */
static void add_roles(struct buf *table, unsigned roles)
{
    const unsigned all = MAY_READ | MAY_DEV | MAY_SELF;
    const bool reads = (roles & MAY_READ) != 0;
    const struct {
        bool may;
        const char *name;
    } names[] = {
        {reads, "readers"},
        {!reads && (roles & (MAY_RUN | MAY_CONTENT)) != 0, "operator"},
        {!reads && (roles & MAY_CONTENT) != 0, "read"},
        {(roles & MAY_TEAM) != 0, "team"},
        {(roles & MAY_DEV) == MAY_DEV, "developer"},
        {(roles & MAY_SELF) != 0, "self"},
        {(roles & MAY_SCIM) != 0, "scim"},
    };
    const char *comma = "";

    if ((roles & (all | MAY_SCIM)) == all) {
        buf_add_str(table, "all");
        return;
    }
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (names[i].may) {
            buf_printf(table, "%s%s", comma, names[i].name);
            comma = ", ";
        }
    }
}

static void add_route(struct buf *table, const char *method, const char *path, unsigned roles,
                      const char *description)
{
    buf_printf(table, "| %s | `/admin/v1/", method);
    for (; *path != 0; path++) {
        buf_add_slice(table, *path == '*'   ? SLICE("NAME")
                             : *path == '@' ? SLICE("KIND")
                                            : slice_of(path, 1));
    }
    buf_add_str(table, "` | ");
    add_roles(table, roles);
    buf_printf(table, " | %s |\n", description);
}

static void test_every_route_is_documented(void **state)
{
    struct buf table;

    (void)state;
    buf_init(&table, PAGE_BYTES_MAX);
    buf_add_str(&table, "\n| Method | Path | Other roles | Description |\n|---|---|---|---|\n");
#define FIRST(description, ...) description
#define X(method, path, roles, handler, ...) \
    add_route(&table, #method, path, roles, FIRST(__VA_ARGS__, 0));
#include "node/admin/api/calls.def"
#undef X
    assert_page_ends_with(DOCS_DIR "/admin-api.md", buf_slice(&table));
    buf_deinit(&table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_metric_is_documented),
        cmocka_unit_test(test_every_route_is_documented),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
