/* The input chooses prices, a request and a response. The cost must not exceed the quote. */
#include <stddef.h>
#include <stdint.h>

#include "tests/unit/node_pipeline/quote_kit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    (void)quote_kit_check(slice_of((const char *)data, size));
    return 0;
}
