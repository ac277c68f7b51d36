/* Translates token count responses. Each dialect names the count differently. */
#include "base/check.h"
#include "node/llm/translate/translate_i.h"

void translate_encode_count(enum dialect client, uint64_t tokens, struct buf *out)
{
    struct jsonw w;

    jsonw_init(&w, out);
    jsonw_obj(&w);
    if (client == DIALECT_RESPONSES) {
        jsonw_kstr(&w, "object", "response.input_tokens");
    }
    jsonw_ku64(&w, client == DIALECT_GEMINI ? "totalTokens" : "input_tokens", tokens);
    jsonw_obj_end(&w);
}

int count_response(struct translate *t, yyjson_val *doc)
{
    static const char *const names[] = {"input_tokens", "totalTokens", "inputTokens"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        int64_t n = conv_count(yyjson_obj_get(doc, names[i]));
        if (n >= 0) {
            translate_encode_count(t->client, (uint64_t)n, &t->out);
            return 0;
        }
    }
    return Q_EPROTO;
}
