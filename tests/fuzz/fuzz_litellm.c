/* The import of a LiteLLM installation. It must produce a JSON array of resources or an error
 * message.
 *
 * Input: config.yaml as JSON on the first line, then the output of pg_dump or, if it starts with a
 * brace, a response of /model/info. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/json.h"
#include "interop/litellm/litellm.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

/* Half of the environment variables are set. */
static char *variable(const char *name)
{
    static char value[] = "http://localhost:1/v1";

    return strlen(name) % 2 == 0 ? value : NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice all = slice_of((const char *)data, n);
    size_t line = slice_find(all, '\n');
    const struct slice rest = line < n ? slice_of(all.p + line + 1, n - line - 1) : SLICE("");
    const bool is_json = slice_starts(rest, SLICE("{"));
    const struct litellm_source source = {.config = slice_of(all.p, line),
                                          .dump = is_json ? SLICE("") : rest,
                                          .model_info = is_json ? rest : SLICE(""),
                                          .now_ms = 1790000000000,
                                          .variable = variable};
    struct errmsg err = {{0}};
    struct litellm_result result;
    yyjson_doc *doc = NULL;

    if (litellm_convert(&source, &result, &err) == 0) {
        ASSERT(json_parse_loose_raw(buf_slice(&result.resources), &doc) == 0);
        ASSERT(yyjson_is_arr(yyjson_doc_get_root(doc)));
    } else {
        ASSERT(err.text[0] != 0);
    }
    yyjson_doc_free(doc);
    litellm_result_deinit(&result);
    return 0;
}
