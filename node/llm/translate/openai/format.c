/* The Chat Completions format's function table, and helpers for its readers and writers. */
#include "node/llm/translate/openai/openai.h"

const struct format format_openai = {.read = openai_read,
                                     .write = openai_write,
                                     .decode = openai_decode,
                                     .decode_document = openai_decode_document,
                                     .encode = openai_encode,
                                     .encode_document = openai_encode_document};

void openai_write_citation(struct jsonw *w, const struct citation *s, bool flat, int64_t before)
{
    jsonw_obj(w);
    jsonw_kstr(w, "type", "url_citation");
    if (!flat) {
        jsonw_key(w, "url_citation");
        jsonw_obj(w);
    }
    jsonw_ki64(w, "start_index", s->from > before ? s->from - before : 0);
    jsonw_ki64(w, "end_index", s->to > before ? s->to - before : 0);
    jsonw_kslice(w, "title", s->title);
    jsonw_kslice(w, "url", s->url);
    if (!flat) {
        jsonw_obj_end(w);
    }
    jsonw_obj_end(w);
}

bool openai_read_citation(yyjson_val *annotation, struct citation *ret)
{
    yyjson_val *nested = yyjson_obj_get(annotation, "url_citation");
    yyjson_val *v = nested != NULL ? nested : annotation;
    int64_t from = conv_count(yyjson_obj_get(v, "start_index"));
    int64_t to = conv_count(yyjson_obj_get(v, "end_index"));

    *ret = (struct citation){.url = json_slice(yyjson_obj_get(v, "url")),
                             .title = json_slice(yyjson_obj_get(v, "title")),
                             .quote = json_slice(yyjson_obj_get(v, "content")),
                             .from = from > 0 ? from : 0,
                             .to = to > 0 ? to : 0};
    return ret->url.n > 0;
}

static const char *const openai_vendors[] = {
    [CONV_VENDOR_NONE] = "unknown",
    [CONV_VENDOR_OPENAI] = "openai-responses-v1",
    [CONV_VENDOR_ANTHROPIC] = "anthropic-claude-v1",
    [CONV_VENDOR_GOOGLE] = "google-gemini-v1",
};

const char *openai_vendor_name(enum conv_vendor m)
{
    return openai_vendors[m];
}

enum conv_vendor openai_vendor_of(struct slice format)
{
    for (int m = CONV_VENDOR_OPENAI; m <= CONV_VENDOR_GOOGLE; m++) {
        if (slice_eq(format, slice_str(openai_vendors[m]))) {
            return (enum conv_vendor)m;
        }
    }
    return CONV_VENDOR_NONE;
}
