/* A scan that takes over the omitted items of an edit finds exactly what a full scan finds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/body/bulk.h"
#include "base/body/jsonscan_i.h"
#include "base/check.h"
#include "base/rng.h"

#define DOCUMENTS 1500
#define EDITS     3 /* Each one builds on the scan of the one before it. */

/* Nothing is counted in `metadata`, and `other` is no field. */
static const char *const lists[] = {"input", "tools", "metadata", "squeezed", "other"};

static struct jsonscan *scanner(void)
{
    static const char *const keys[] = {"image", "tools"}, *const types[] = {"file", "audio"};
    struct jsonscan *s = jsonscan_new(lists, ARRAY_LEN(lists) - 1, keys, 2, types, 2);

    jsonscan_ignore_spelling(s, 1 << 3);
    return s;
}

static struct jsonscan *scan_all(const struct chunkq *q)
{
    struct jsonscan *s = scanner();

    for (const struct chunk *c = q->first; c != NULL; c = c->next) {
        assert_int_equal(jsonscan_feed(s, c->p, c->n), 0);
    }
    assert_int_equal(jsonscan_end(s), 0);
    return s;
}

static void add_element(struct rng *rng, struct buf *out)
{
    static const char *const forms[][2] = {
        {"{\"type\":\"file\",\"text\":\"", "\"}"},
        {"{\"image\":\"", "\"}"},
        {"{\"type\":1,\"type\":\"audio\",\"x\":[{\"im\\u0061ge\":\"\\n", "\"}]}"},
        {"{\"args\":{\"image\":\"é", "\"},\"tools\":[]}"},
        {"[{\"type\":\"audio\"}", "]"},
        {"\"", "\""},
        {"1", ""}};
    const size_t i = rng_below(rng, ARRAY_LEN(forms));

    buf_printf(out, "%s%*s%s", forms[i][0], (int)rng_below(rng, 3) * 300, "", forms[i][1]);
}

static void make_document(struct rng *rng, size_t elements_max, struct chunkq *ret)
{
    struct buf text;

    buf_init(&text, INT32_MAX);
    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        buf_printf(&text, "%s\"%s\":[", i > 0 ? "]," : "{", lists[i]);
        for (size_t n = rng_below(rng, elements_max); n > 0; n--) {
            add_element(rng, &text);
            buf_add_str(&text, n > 1 ? "," : "");
        }
    }
    buf_add_str(&text, "]}");
    chunkq_init(ret);
    for (size_t at = 0, n; at < text.n; at += n) {
        n = 1 + rng_below(rng, text.n - at);
        chunkq_add_copy(ret, text.p + at, n);
    }
    buf_deinit(&text);
}

static void omit_some(struct rng *rng, struct body_edit *e, struct body list)
{
    struct body_parts p;

    if (rng_below(rng, 4) == 0) {
        body_edit_omit(e, list);
        return;
    }
    body_parts_init(&p, list);
    for (size_t first = rng_below(rng, 2), end; first < p.n; first = end + rng_below(rng, 2)) {
        end = first + 1 + rng_below(rng, p.n - first);
        body_edit_omit_parts(e, &p, first, end);
    }
}

/* Drops, repeats and nests elements, and moves lists to other members. */
static void rewrite(struct rng *rng, struct body_edit *e)
{
    const struct body text = body_of_text(body_edit_write(e));
    struct body_iter it;

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        const size_t from = rng_below(rng, 4) == 0 ? rng_below(rng, ARRAY_LEN(lists)) : i;
        const struct body list = body_get(text, lists[from]);
        const bool nests = rng_below(rng, 10) == 0;
        const char *comma = "";

        buf_printf(&e->out, "%s\"%s\":", i > 0 ? "," : "{", lists[i]);
        if (body_type(list) != BODY_ARRAY) {
            body_add_json(list, &e->out);
            continue;
        }
        buf_add_str(&e->out, nests ? "[[" : "[");
        for (body_iter_init(&it, list); body_next(&it);) {
            for (size_t n = rng_below(rng, 3); n > 0; n--, comma = ", ") {
                buf_add_str(&e->out, comma);
                body_add_json(it.value, &e->out);
            }
        }
        buf_add_str(&e->out, nests ? "]]" : "]");
    }
    buf_add_str(&e->out, "}");
}

static void assert_same(const struct jsonscan *got, const struct jsonscan *full)
{
    size_t n, n_full;
    const struct jsonindex_text *a = jsonindex_texts(&got->index, &n);
    const struct jsonindex_text *b = jsonindex_texts(&full->index, &n_full);

    assert_int_equal(got->index.n_bytes, full->index.n_bytes);
    assert_memory_equal(got->deep, full->deep, sizeof got->deep);
    assert_memory_equal(got->types, full->types, sizeof got->types);
    assert_true(slice_eq(buf_slice(&got->index.members), buf_slice(&full->index.members)));
    assert_true(slice_eq(buf_slice(&got->index.items), buf_slice(&full->index.items)));
    assert_int_equal(n, n_full);
    for (size_t i = 0; i < n; i++) {
        assert_true(a[i].at == b[i].at && a[i].end == b[i].end && a[i].depth == b[i].depth);
        assert_true(!a[i].is_ascii || b[i].is_ascii);
    }
    for (size_t i = 0; i < got->fields.n; i++) {
        const struct jsonscan_value *v = jsonscan_get(got, i), *w = jsonscan_get(full, i);

        assert_true(v->at == w->at && v->end == w->end && v->n_items == w->n_items);
        assert_true(slice_eq(slice_of(v->raw, v->raw_n), slice_of(w->raw, w->raw_n)));
    }
}

/* Replaces @q by an edit of it, and returns its scan in place of @before. */
static struct jsonscan *check_edit(struct rng *rng, struct jsonscan *before, struct chunkq *q)
{
    const struct body whole = jsonscan_body(before, q, NULL, NULL);
    struct jsonscan *s = scanner(), *full;
    struct chunkq edited;
    struct body_iter it;
    struct body_edit e;

    body_edit_init(&e, whole);
    for (body_iter_init(&it, whole); body_next(&it);) {
        omit_some(rng, &e, it.value);
    }
    rewrite(rng, &e);
    body_edit_finish(&e, &edited);
    jsonscan_feed_edit(s, before, &e, &edited);
    assert_int_equal(jsonscan_end(s), 0);
    full = scan_all(&edited);
    assert_same(s, full);
    body_edit_deinit(&e);
    jsonscan_free(full);
    jsonscan_free(before);
    chunkq_deinit(q);
    chunkq_move(q, &edited);
    return s;
}

static void test_random_edits(void **state)
{
    size_t n_overflows = 0;
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (size_t i = 0; i < DOCUMENTS; i++) {
        struct jsonscan *s;
        struct chunkq q;

        make_document(&rng, i < 3 ? 4000 : 12, &q);
        s = scan_all(&q);
        n_overflows += s->hits.full;
        for (size_t k = 0; k < EDITS; k++) {
            s = check_edit(&rng, s, &q);
        }
        jsonscan_free(s);
        chunkq_deinit(&q);
    }
    assert_true(n_overflows > 0);
}

/* A byte that is damaged after the first scan shows whether the second reads it. */
static void test_messages_are_not_read_again(void **state)
{
    struct jsonscan *before, *s = scanner();
    struct chunkq q, edited;
    struct body_edit e;
    char text[700];

    (void)state;
    chunkq_init(&q);
    chunkq_add_copy(&q, text,
                    (size_t)snprintf(text, sizeof text, "{\"input\":[{\"image\":%600d}]}", 1));
    before = scan_all(&q);
    (void)body_edit_begin(&e, jsonscan_body(before, &q, jsonscan_get(before, 0), NULL),
                          BODY_SETTINGS);
    buf_printf(&e.out, " %.*s", SLICE_FMT(e.text));
    body_edit_finish(&e, &edited);
    q.first->block->data[100] = '?';
    jsonscan_feed_edit(s, before, &e, &edited);
    assert_int_equal(jsonscan_end(s), 0);
    assert_int_equal(jsonscan_deep(s, 0), 1);
    body_edit_deinit(&e);
    jsonscan_free(before);
    jsonscan_free(s);
    chunkq_deinit(&q);
    chunkq_deinit(&edited);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random_edits),
        cmocka_unit_test(test_messages_are_not_read_again),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
