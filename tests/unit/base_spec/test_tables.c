/* The tables themselves: whatever is told of a field must be there and be true. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/spec/node.h"
#include "base/spec/spec.h"

/* Calls @see for every row of every table below @t. */
static unsigned walk(const struct field_table *t,
                     void (*see)(const struct field_table *t, const struct field *f))
{
    unsigned n = 0;

    for (size_t i = 0; i < t->n; i++) {
        const struct field *f = &t->rows[i];
        see(t, f);
        n += 1 + (f->table != NULL ? walk(f->table, see) : 0);
        n += f->item != NULL && f->item->table != NULL ? walk(f->item->table, see) : 0;
    }
    return n;
}

static void walk_kinds(void (*see)(const struct field_table *t, const struct field *f))
{
    for (int k = 0; k < KIND_N_; k++) {
        const struct field_table *t = kind_table((enum kind)k);
        assert_non_null(t->doc);
        assert_true(walk(t, see) >= t->n);
    }
    assert_true(walk(&node_table, see) > node_table.n);
}

static void sees_documents(const struct field_table *t, const struct field *f)
{
    bool spoken_of = f->type != FIELD_LATER && (f->flags & FIELD_HIDDEN) == 0;

    (void)t;
    if (spoken_of && (f->doc == NULL || f->doc[strlen(f->doc) - 1] != '.')) {
        fail_msg("%s has no sentence", f->name);
    }
    assert_true(f->type != FIELD_WORD || f->values != NULL);
    assert_true(f->type != FIELD_OBJECT || f->table != NULL);
    assert_true(f->type != FIELD_LIST || (f->item != NULL && f->read != NULL));
}

static void test_every_field_has_its_sentence(void **state)
{
    (void)state;
    walk_kinds(sees_documents);
}

static void sees_default(const struct field_table *t, const struct field *f)
{
    char member[64];
    struct arena arena;

    (void)t;
    if (f->otherwise == NULL) {
        return;
    }
    arena_init(&arena, NULL);
    if (!field_scalar(f, slice_str(f->otherwise), &arena, member)) {
        fail_msg("%s does not take its own default %s", f->name, f->otherwise);
    }
    arena_deinit(&arena);
}

static void test_every_default_can_be_written(void **state)
{
    (void)state;
    walk_kinds(sees_default);
}

static void sees_condition(const struct field_table *t, const struct field *f)
{
    struct slice when = f->when != NULL ? slice_str(f->when) : SLICE("");
    const struct field *other;

    if (when.n == 0) {
        return;
    }
    assert_non_null(f->effect);
    other = field_find(t, slice_of(when.p, slice_find(when, '=')));
    assert_non_null(other);
    assert_ptr_not_equal(other, f);
}

static void test_every_condition_names_a_field_beside_it(void **state)
{
    (void)state;
    walk_kinds(sees_condition);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_field_has_its_sentence),
        cmocka_unit_test(test_every_default_can_be_written),
        cmocka_unit_test(test_every_condition_names_a_field_beside_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
