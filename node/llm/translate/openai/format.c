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

void openai_write_detail(struct jsonw *w, const struct reasoning_envelope *e, struct slice text,
                         unsigned index)
{
    jsonw_obj(w);
    jsonw_kstr(w, "type", e->redacted ? "reasoning.encrypted" : "reasoning.text");
    if (!e->redacted) {
        jsonw_kslice(w, "text", text);
    }
    if (e->signature.n > 0) {
        jsonw_kslice(w, e->redacted ? "data" : "signature", e->signature);
    }
    if (e->id.n > 0) {
        jsonw_kslice(w, "id", e->id);
    }
    jsonw_kslice(w, "format", e->issuer);
    jsonw_ku64(w, "index", index);
    jsonw_obj_end(w);
}
