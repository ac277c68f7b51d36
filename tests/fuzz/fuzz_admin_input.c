/* The input is a byte of flags, a query, a line feed and a body. What is reported fits into a
 * header, and a dry run is never lost, whatever else the call says. */
#include "base/check.h"
#include "base/text/split.h"
#include "node/admin/input/input.h"

#define FIELDS "team a:boolean~ b:1..9 c:duration~ d:x|y? e- f:Declarations g:text h:object"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    if (n == 0) {
        return 0;
    }
    const struct api_row row = {.method = "POST",
                                .flags = data[0] * (unsigned)API_PREVIEWS,
                                .query = FIELDS,
                                .body = FIELDS};
    struct slice body = slice_of((const char *)data + 1, n - 1);
    const struct slice query = split_next(&body, '\n');
    struct arena arena;
    struct headers h;
    struct input in;

    arena_init(&arena, NULL);
    headers_init(&h, &arena);
    headers_add(&h, SLICE("prefer"), query);
    input_init(&in, &row, query, &h, body, &arena);
    ASSERT(in.ignored.n <= INPUT_IGNORED_BYTES_MAX && header_is_printable(in.ignored));
    input_deinit(&in);
    input_init(&in, &row, slice_str(arena_printf(&arena, "%.*s&dryRun=1", SLICE_FMT(query))), &h,
               body, &arena);
    ASSERT(in.dry_run && ((row.flags & API_PREVIEWS) != 0 || in.refusal != NULL));
    input_deinit(&in);
    arena_deinit(&arena);
    return 0;
}
