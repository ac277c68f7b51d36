/* multipart/form-data bodies. Every part must lie within the input.
 *
 * Input: the content type on the first line, then the body. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/http/form.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice all = slice_of((const char *)data, n), rest, boundary;
    size_t line = slice_find(all, '\n'), before;
    struct form_part part;

    rest = slice_of(all.p + line, all.n - line);
    rest = rest.n > 0 ? slice_of(rest.p + 1, rest.n - 1) : rest;
    boundary = form_boundary(slice_of(all.p, line));
    before = rest.n + 1;
    while (form_parse(&rest, boundary, &part) == 0) {
        ASSERT(rest.n < before); /* Each call must make progress. */
        before = rest.n;
        ASSERT(part.value.p >= (const char *)data);
        ASSERT(part.value.p + part.value.n <= (const char *)data + n);
    }
    return 0;
}
