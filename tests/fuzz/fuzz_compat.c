/* Requests written for other gateways. Once their extensions have been removed from a body, a
 * second pass must accept it and leave it unchanged.
 *
 * Input: the path on the first line, then "name:value" headers up to an empty line, then the
 * body. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "node/policy/compat/compat.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static struct slice next_line(struct slice *rest)
{
    size_t end = slice_find(*rest, '\n');
    struct slice line = slice_of(rest->p, end);

    *rest = end < rest->n ? slice_of(rest->p + end + 1, rest->n - end - 1) : SLICE("");
    return line;
}

static void fuzz_body(struct compat_options *h, struct slice text)
{
    struct buf once, twice;
    struct compat_options other;

    buf_init(&once, 8 * text.n + 64);
    buf_init(&twice, 8 * text.n + 64);
    compat_options_init(&other, h->arena, h->gateway);
    other.is_declared = h->is_declared;
    if (compat_read_body(h, text, &once) && !once.full) {
        ASSERT(compat_read_body(&other, buf_slice(&once), &twice));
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
    enum compat_gateway of = COMPAT_NONE;
    struct arena arena;
    struct compat_options h;

    arena_init(&arena, NULL);
    if (compat_rewrite_path(line, &arena, &path, &provider, &of)) {
        ASSERT(path.n > 0 && path.p[0] == '/');
    }
    compat_options_init(&h, &arena, of);
    for (line = next_line(&rest); line.n > 0; line = next_line(&rest)) {
        size_t colon = slice_find(line, ':');
        (void)compat_is_header(slice_of(line.p, colon));
        compat_read_header(&h, slice_of(line.p, colon),
                           colon < line.n ? slice_of(line.p + colon + 1, line.n - colon - 1)
                                          : SLICE(""));
    }
    h.is_declared = n % 2 == 0;
    h.model = SLICE("m");
    fuzz_body(&h, rest);
    ASSERT(h.n_tags <= TAGS_MAX && h.models.n <= COMPAT_NAMES_MAX &&
           h.targets.n <= COMPAT_NAMES_MAX && h.users.n <= COMPAT_NAMES_MAX &&
           h.n_statuses <= COMPAT_STATUSES_MAX);
    (void)compat_vendor_name(rest);
    (void)compat_model_name(&h, rest);
    (void)compat_model_list(&h, rest, is_known_model, NULL);
    arena_deinit(&arena);
    return 0;
}
