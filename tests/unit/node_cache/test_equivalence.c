/* The semantic cache: which questions count as equivalent, and how the index finds them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/policy/cache/scripts.h"
#include "node/policy/cache/semantic_index.h"

static bool equivalent(const char *a, const char *b)
{
    bool yes = equivalence_possible(slice_str(a), slice_str(b));

    assert_int_equal(yes, equivalence_possible(slice_str(b), slice_str(a)));
    return yes;
}

static void test_paraphrases_are_equivalent(void **state)
{
    (void)state;
    assert_true(
        equivalent("How do I reset my password?", "What are the steps to reset my password?"));
    assert_true(equivalent("Do you ship to Canada?", "Is shipping to Canada possible?"));
    assert_true(equivalent("How long do two eggs take to cook?", "For how long do I cook 2 eggs?"));
    assert_true(equivalent("Why can’t I use GPT-4?", "Why can't I use GPT 4?"));
}

static void test_differences_in_meaning_are_detected(void **state)
{
    static const char *const pairs[][2] = {
        {"Is 200 mg a lot?", "Is 300 mg a lot?"},
        {"Do you ship to Canada?", "Do you ship to France?"},
        {"Are you open on Monday?", "Are you open on Friday?"},
        {"Can I eat this?", "Can I not eat this?"},
        {"How do I enable sync?", "How do I disable sync?"},
        {"Convert celsius to kelvin", "Convert kelvin to celsius"},
        {"Can I eat hazelnuts?", "Can I eat peanuts?"},
        {"Why can I log in?", "Why can’t I log in?"},
        {"Why does it start?", "Why doesn’t it start?"},
        {"Why can I log in?", "Why cant I log in?"},
        {"What is 5+3?", "What is 5-3?"},
        {"What is 5 * 3?", "What is 5 / 3?"},
        {"Is -5 cold?", "Is 5 cold?"},
        {"How do I sort in C++?", "How do I sort in C?"},
        {"Is 5 km far?", "Is 5 miles far?"},
        {"What does a = b do?", "What does a == b do?"},
        {"Do you ship to Canada?", "Do you ship from Canada?"},
        {"What causes inflation?", "What does inflation cause?"},
        {"Is it safe to take aspirin daily?", "Is it unsafe to stop taking aspirin daily?"},
        {"Undo the commit but keep the changes", "Undo the commit and discard the changes"},
        {"How do TCP and UDP differ, what is the difference?",
         "What do TCP and UDP have in common?"},
        {"Explain print(i)", "Explain print(i * i)"}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(pairs); i++) {
        if (equivalent(pairs[i][0], pairs[i][1])) {
            fail_msg("%s / %s", pairs[i][0], pairs[i][1]);
        }
    }
}

static struct semantic_question question(uint8_t part, const char *text, double x, double y)
{
    const double v[] = {x, y, 0};
    struct semantic_question q = {.part = {part}, .key = {(uint8_t)text[0]}, .until_ms = 100};

    assert_true(semantic_vector_of(v, 3, &q.vector));
    (void)snprintf(q.text, sizeof q.text, "%s", text);
    return q;
}

static void test_the_most_similar_question_is_found(void **state)
{
    struct semantic_index *n = semantic_index_new(1u << 20);
    struct semantic_question a = question(1, "about cats", 1, 0.1),
                             b = question(1, "big cats", 1, 1);
    struct semantic_question query = question(1, "so what of cats", 1, 0), ret;
    struct semantic_question other = question(2, "so what of cats", 1, 0);

    (void)state;
    assert_int_equal(semantic_index_find(n, &query, 0, 1, &ret), 0);
    semantic_index_add(n, &a);
    semantic_index_add(n, &b);
    assert_in_range(semantic_index_find(n, &query, 0, 5000, &ret), 9900, 10000);
    assert_string_equal(ret.text, "about cats");
    assert_int_equal(ret.key[0], 'a');
    assert_int_equal(semantic_index_find(n, &other, 0, 1, &ret), 0);   /* Another partition. */
    assert_int_equal(semantic_index_find(n, &query, 100, 1, &ret), 0); /* Expired. */
    semantic_index_free(n);
}

static void test_the_oldest_entries_are_evicted(void **state)
{
    struct semantic_index *n = semantic_index_new(2000);
    struct semantic_question query = question(1, "what of them", 1, 0), ret;

    (void)state;
    for (int i = 0; i < 100; i++) {
        struct semantic_question q = question(1, i == 0 ? "all of them" : "again of them", 1, i);
        semantic_index_add(n, &q);
    }
    assert_int_equal(semantic_index_find(n, &query, 0, 9999, &ret), 0);
    semantic_index_free(n);
}

static void test_a_number_is_found_without_spaces(void **state)
{
    (void)state;
    assert_false(equivalent("请问我上个星期下的订单123在哪里", "请问我上个星期下的订单456在哪里"));
}

static uint32_t differ(const char *a, const char *b)
{
    return scripts_that_differ(slice_str(a), slice_str(b));
}

static void test_only_the_scripts_of_differing_words_count(void **state)
{
    const char *const *pair;
    size_t i;

    (void)state;
    assert_int_equal(differ("Where’s a “café” — now?", "Find a Café"), 0);
    assert_int_equal(differ("如何重置密码？", "如何重置密码"), 0);
    assert_int_equal(differ("I like 🐶", "I like it"), SCRIPTS_UNTESTABLE);
    assert_int_equal(differ("in", "in €"), SCRIPTS_UNTESTABLE);
    assert_int_equal(differ("სად არის", "სად"), SCRIPTS_UNTESTABLE);
    /* Each pair is in its own script, and a script of which only one text has a word counts. */
    for (i = 1; (pair = scripts_pair(UINT32_MAX, i)) != NULL; i++) {
        assert_int_equal(differ(pair[0], pair[1]), 1u << i);
        assert_int_equal(differ("a", pair[1]), 1u << i);
        assert_ptr_equal(scripts_pair(1u << i, 1), pair);
        assert_null(scripts_pair(1u << i, 2));
    }
    assert_int_equal(i, 13);
}

static void test_any_bytes_have_the_same_scripts_both_ways(void **state)
{
    uint64_t seed = 1;

    (void)state;
    for (size_t run = 0; run < 5000; run++) {
        char bytes[24];
        const struct slice a = slice_of(bytes, run % 25), b = slice_of(bytes + a.n, 24 - a.n);

        for (size_t i = 0; i < sizeof bytes; i++) {
            seed = seed * 6364136223846793005u + 1442695040888963407u;
            bytes[i] = (char)(seed >> 56);
        }
        assert_int_equal(scripts_that_differ(a, a), 0);
        assert_int_equal(scripts_that_differ(a, b), scripts_that_differ(b, a));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_paraphrases_are_equivalent),
        cmocka_unit_test(test_differences_in_meaning_are_detected),
        cmocka_unit_test(test_the_most_similar_question_is_found),
        cmocka_unit_test(test_the_oldest_entries_are_evicted),
        cmocka_unit_test(test_a_number_is_found_without_spaces),
        cmocka_unit_test(test_only_the_scripts_of_differing_words_count),
        cmocka_unit_test(test_any_bytes_have_the_same_scripts_both_ways),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
