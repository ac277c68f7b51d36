/* What is told of fields is made from the tables that they are read by. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/spec/node.h"
#include "base/spec/schema.h"
#include "base/spec/spec.h"
#include "client/explain.h"
#include "client/rules/rules.h"
#include "tests/unit/client/reference.h"

#define TEXT_BYTES_MAX (1u << 20)

/* Every field that is read is explained under its path, with its sentence. */
static unsigned walk(const struct field_table *t, const char *above)
{
    unsigned n = 0;

    for (size_t i = 0; i < t->n; i++) {
        const struct field *f = &t->rows[i];
        struct errmsg err = {{0}};
        char path[256];
        struct buf out;
        bool told = field_is_told(f);
        (void)snprintf(path, sizeof path, "%s.%s", above, f->name);
        buf_init(&out, TEXT_BYTES_MAX);
        if (explain_add(slice_str(path), &out, &err) != (told ? 0 : Q_ENOTFOUND)) {
            fail_msg("%s: %s", path, err.text);
        }
        if (told && slice_search(buf_slice(&out), slice_str(f->doc)) == out.n) {
            fail_msg("%s: %.*s", path, SLICE_FMT(buf_slice(&out)));
        }
        buf_deinit(&out);
        n += 1 + (f->table != NULL ? walk(f->table, path) : 0);
        n += f->item != NULL && f->item->table != NULL ? walk(f->item->table, path) : 0;
    }
    return n;
}

static void test_every_field_that_is_read_is_explained(void **state)
{
    (void)state;
    for (int k = 0; k < KIND_N_; k++) {
        assert_true(walk(kind_table((enum kind)k), kind_name((enum kind)k)) >=
                    kind_table((enum kind)k)->n);
    }
    assert_true(walk(&node_table, "node") > node_table.n);
}

static void explains(const char *path, const char *text)
{
    struct errmsg err = {{0}};
    struct buf out;

    buf_init(&out, TEXT_BYTES_MAX);
    if (explain_add(slice_str(path), &out, &err) != 0) {
        buf_add_str(&out, err.text);
    }
    if (slice_search(buf_slice(&out), slice_str(text)) == out.n) {
        fail_msg("%s: %.*s", path, SLICE_FMT(buf_slice(&out)));
    }
    buf_deinit(&out);
}

static void test_every_rule_is_printed_with_its_field(void **state)
{
    const struct rule *r;

    (void)state;
    for (size_t i = 0; (r = rules_at(i)) != NULL; i++) {
        explains(r->path, r->text);
    }
    explains("budgets.spec.window", "in which it was admitted");
}

static void test_paths_as_people_and_messages_write_them(void **state)
{
    (void)state;
    explains("budget.mode", "one of: hard soft shadow; default hard");
    explains("budgets.window", "every");
    explains("budget.spec.match.tag.app", "the value of tag <k>");
    explains("route.targets.0.model", "as the provider calls it");
    explains("node.limits.body", "default 32MiB");
    explains("budget.colour", "budget has no field colour; valid fields: match each ");
    explains("budget.mode.hard", "mode has no field hard; valid fields: none");
    explains("route.guardrails", "route.guardrails: not enforced by this version");
    assert_true(explain_is_path(SLICE("limits")));
    assert_false(explain_is_path(SLICE("req_01HZX.budget")));
}

static void test_paths_are_completed_by_one_name(void **state)
{
    struct buf out;

    (void)state;
    buf_init(&out, TEXT_BYTES_MAX);
    explain_add_paths(SLICE("budget.window.e"), &out);
    assert_true(slice_starts(buf_slice(&out), SLICE("budget.window.every\nbudget.window.tz\n")));
    buf_clear(&out);
    explain_add_paths(SLICE("budget.colour."), &out);
    explain_add_paths(SLICE("colour."), &out);
    assert_int_equal(out.n, 0);
    buf_deinit(&out);
}

static void test_schemas_are_json(void **state)
{
    void (*const add[])(struct buf *out) = {schema_add_cluster, schema_add_node};

    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        struct errmsg err = {{0}};
        yyjson_doc *doc = NULL;
        struct buf out;
        buf_init(&out, TEXT_BYTES_MAX);
        add[i](&out);
        if (json_parse(buf_slice(&out), &doc, &err) != 0) {
            fail_msg("%s", err.text);
        }
        assert_non_null(yyjson_obj_get(yyjson_doc_get_root(doc), "properties"));
        yyjson_doc_free(doc);
        buf_deinit(&out);
    }
}

/* UPDATE=1 writes it. */
static void check_reference_page(enum reference_page page, const char *file)
{
    static char stored[TEXT_BYTES_MAX];
    struct buf out;
    size_t n;
    FILE *f;

    buf_init(&out, TEXT_BYTES_MAX);
    reference_add_fields(page, &out);
    if (getenv("UPDATE") != NULL) {
        f = fopen(file, "we");
        assert_non_null(f);
        assert_int_equal(fwrite(out.p, 1, out.n, f), out.n);
        (void)fclose(f);
    }
    f = fopen(file, "re");
    assert_non_null(f);
    n = fread(stored, 1, sizeof stored, f);
    (void)fclose(f);
    if (!slice_eq(slice_of(stored, n), buf_slice(&out))) {
        fail_msg("%s is old: UPDATE=1 ctest --test-dir build/dev -R client_explain", file);
    }
    buf_deinit(&out);
}

static void test_the_reference_is_what_the_tables_give(void **state)
{
    (void)state;
    check_reference_page(REFERENCE_COMMON, REFERENCE_DIR "configuration.md");
    check_reference_page(REFERENCE_ADVANCED, REFERENCE_DIR "advanced-configuration.md");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_field_that_is_read_is_explained),
        cmocka_unit_test(test_every_rule_is_printed_with_its_field),
        cmocka_unit_test(test_paths_as_people_and_messages_write_them),
        cmocka_unit_test(test_paths_are_completed_by_one_name),
        cmocka_unit_test(test_schemas_are_json),
        cmocka_unit_test(test_the_reference_is_what_the_tables_give),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
