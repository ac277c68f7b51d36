/* A provider's list of models. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/text/split.h"
#include "node/llm/dialect/dialect.h"
#include "node/policy/routing/model_list.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct buf names;
    bool is_list;

    buf_init(&names, MODEL_LIST_BYTES_MAX);
    is_list = model_list_parse(slice_of((const char *)data, n), &names);
    ASSERT(names.n <= (is_list ? n : 0));
    for (struct slice rest = buf_slice(&names); rest.n > 0;) {
        const struct slice name = split_next(&rest, '\n');
        ASSERT(name.n > 0 && name.n < CHAT_MODEL_BYTES_MAX && slice_find(name, 0) == name.n);
    }
    buf_deinit(&names);
    return 0;
}
