/* The output of pg_dump. Its tables must become valid JSON, or be refused with a message. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "interop/litellm/dump.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice text = slice_of((const char *)data, n), array = text;
    struct errmsg err = {{0}};
    yyjson_doc *doc = NULL;
    struct buf out;

    buf_init(&out, 64u << 20);
    if (dump_parse(text, SLICE(""), &out, &err) == 0) {
        ASSERT(out.full || json_parse_loose(buf_slice(&out), &doc) == 0);
    } else {
        ASSERT(err.text[0] != 0);
    }
    yyjson_doc_free(doc);
    while (dump_next_element(&array, &out)) { /* Each call must make progress. */
        ASSERT(array.n < n);
        n = array.n;
    }
    buf_deinit(&out);
    return 0;
}
