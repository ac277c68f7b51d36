/* The body API against yyjson. */
#include <stdint.h>

#include "tests/unit/base_body/body_kit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    (void)body_kit_check(slice_of((const char *)data, n), 1 + n % 23);
    return 0;
}
