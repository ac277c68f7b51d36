/* Requests written for other gateways. Once their extensions have been removed from a body, a
 * second pass must accept it and leave it unchanged.
 *
 * Input: the path on the first line, then "name:value" headers up to an empty line, then the
 * body. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "node/policy/compat/habit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static struct slice next_line(struct slice *rest)
{
    size_t end = slice_find(*rest, '\n');
    struct slice line = slice_of(rest->p, end);

    *rest = end < rest->n ? slice_of(rest->p + end + 1, rest->n - end - 1) : SLICE("");
    return line;
}

static void fuzz_body(struct habits *h, struct slice text)
{
    struct buf once, twice;
    struct habits other;

    buf_init(&once, 8 * text.n + 64);
    buf_init(&twice, 8 * text.n + 64);
    habits_init(&other, h->arena, HABIT_NOBODY);
    if (habit_body(h, text, &once) && !once.full) {
        ASSERT(habit_body(&other, buf_slice(&once), &twice));
        ASSERT(slice_eq(buf_slice(&once), buf_slice(&twice)));
    }
    buf_deinit(&twice);
    buf_deinit(&once);
}

static bool is_known_model(const void *arg, struct slice model)
{
    (void)arg;
    return slice_starts(model, SLICE("o"));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice rest = slice_of((const char *)data, n), line = next_line(&rest), path, provider;
    enum habit_of of = HABIT_NOBODY;
    struct arena arena;
    struct habits h;

    arena_init(&arena, NULL);
    if (habit_door(line, &arena, &path, &provider, &of)) {
        ASSERT(path.n > 0 && path.p[0] == '/');
    }
    habits_init(&h, &arena, of);
    for (line = next_line(&rest); line.n > 0; line = next_line(&rest)) {
        size_t colon = slice_find(line, ':');
        (void)habit_is_header(slice_of(line.p, colon));
        habit_header(&h, slice_of(line.p, colon),
                     colon < line.n ? slice_of(line.p + colon + 1, line.n - colon - 1) : SLICE(""));
    }
    fuzz_body(&h, rest);
    ASSERT(h.n_tags <= TAGS_MAX && h.models.n <= HABIT_NAMES_MAX && h.targets.n <= HABIT_NAMES_MAX);
    (void)habit_vendor(rest);
    (void)habit_model(&h, rest);
    (void)habit_model_list(&h, rest, is_known_model, NULL);
    arena_deinit(&arena);
    return 0;
}
