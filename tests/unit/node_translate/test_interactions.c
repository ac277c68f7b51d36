/* Seeded properties of the conversion between Google's interactions and the Responses API. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/body/body.h"
#include "base/check.h"
#include "base/jsonw.h"
#include "base/rng.h"
#include "node/llm/translate/interactions/interactions.h"

#define ROUNDS 300

static struct slice random_text(struct rng *rng, struct arena *a)
{
    static const char *const pieces[] = {"a", " ", "\"", "\\", "\n", "ü", "😀", ":", "quorate:"};
    const char *text = "x";

    for (uint64_t n = rng_below(rng, 8); n > 0; n--) {
        text = arena_printf(a, "%s%s", text, pieces[rng_below(rng, ARRAY_LEN(pieces))]);
    }
    return slice_str(text);
}

static void write_part(struct jsonw *w, const char *key, const char *type, struct slice text)
{
    jsonw_karr(w, key);
    jsonw_obj(w);
    jsonw_kstr(w, "type", type);
    jsonw_kslice(w, "text", text);
    jsonw_obj_end(w);
    jsonw_arr_end(w);
}

static void write_item(struct rng *rng, struct arena *a, struct jsonw *w)
{
    const uint64_t kind = rng_below(rng, 3);

    jsonw_obj(w);
    if (kind == 0) {
        jsonw_kstr(w, "role", "assistant");
        write_part(w, "content", "output_text", random_text(rng, a));
    } else if (kind == 1) {
        jsonw_kstr(w, "type", "reasoning");
        write_part(w, "summary", "summary_text", random_text(rng, a));
        jsonw_kslice(w, "encrypted_content", random_text(rng, a));
    } else {
        jsonw_kstr(w, "type", "function_call");
        jsonw_kslice(w, "call_id", random_text(rng, a));
        jsonw_kstr(w, "name", "f");
        jsonw_kslice(w, "arguments", jsonw_single(a, "text", random_text(rng, a)));
    }
    jsonw_obj_end(w);
}

/* Returns a request whose input are the steps for @items. */
static struct slice request_for(struct arena *a, yyjson_val *items)
{
    struct jsonw_object steps, request;
    struct jsonw *w = jsonw_begin(&request);

    interactions_write_steps(jsonw_begin(&steps), items);
    jsonw_kraw(w, "input",
               body_text(body_get(body_of_text(jsonw_finish(&steps, a)), "steps"), BODY_WHOLE, a));
    return jsonw_finish(&request, a);
}

/* A damaged request is either refused with a cause or converted to valid JSON. */
static void check_damaged(struct rng *rng, struct arena *a, struct slice request)
{
    char *damaged = arena_strdup(a, request);
    struct interactions_request read;
    struct buf out;

    damaged[rng_below(rng, request.n)] = (char)(' ' + rng_below(rng, 95));
    buf_init(&out, 1u << 20);
    if (interactions_read(a, slice_str(damaged), &out, &read) == 0) {
        assert_true(body_is_valid(buf_slice(&out)));
    } else {
        assert_string_not_equal(read.error.text, "");
    }
    buf_deinit(&out);
}

static void test_items_return_unchanged(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= ROUNDS; seed++) {
        struct interactions_request read;
        struct jsonw_object object;
        struct jsonw *w = jsonw_begin(&object);
        yyjson_doc *sent, *returned;
        yyjson_val *items;
        struct slice request;
        struct arena a;
        struct buf out;
        struct rng rng;

        rng_init_seed(&rng, seed);
        arena_init(&a, NULL);
        buf_init(&out, 1u << 20);
        jsonw_karr(w, "output");
        for (uint64_t n = 1 + rng_below(&rng, 6); n > 0; n--) {
            write_item(&rng, &a, w);
        }
        jsonw_arr_end(w);
        assert_int_equal(json_parse(jsonw_finish(&object, &a), &sent, NULL), 0);
        items = yyjson_doc_ptr_get(sent, "/output");
        request = request_for(&a, items);
        assert_int_equal(interactions_read(&a, request, &out, &read), 0);
        assert_string_equal(read.ignored, "");
        assert_int_equal(json_parse(buf_slice(&out), &returned, NULL), 0);
        assert_true(yyjson_equals(items, yyjson_doc_ptr_get(returned, "/input")));
        check_damaged(&rng, &a, request);
        yyjson_doc_free(sent);
        yyjson_doc_free(returned);
        buf_deinit(&out);
        arena_deinit(&a);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_items_return_unchanged)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
