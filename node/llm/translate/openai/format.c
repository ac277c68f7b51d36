#include "node/llm/translate/openai/openai.h"

const struct format format_openai = {.read = openai_read,
                                     .write = openai_write,
                                     .hear = openai_hear,
                                     .hear_whole = openai_hear_whole,
                                     .tell = openai_tell,
                                     .tell_whole = openai_tell_whole};

void openai_write_source(struct jsonw *w, const struct say_source *s, bool flat, int64_t before)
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

bool openai_read_source(yyjson_val *annotation, struct say_source *ret)
{
    yyjson_val *nested = yyjson_obj_get(annotation, "url_citation");
    yyjson_val *v = nested != NULL ? nested : annotation;
    int64_t from = conv_count(yyjson_obj_get(v, "start_index"));
    int64_t to = conv_count(yyjson_obj_get(v, "end_index"));

    *ret = (struct say_source){.url = json_slice(yyjson_obj_get(v, "url")),
                               .title = json_slice(yyjson_obj_get(v, "title")),
                               .quote = json_slice(yyjson_obj_get(v, "content")),
                               .from = from > 0 ? from : 0,
                               .to = to > 0 ? to : 0};
    return ret->url.n > 0;
}

static const char *const openai_makers[] = {
    [CONV_MAKER_NONE] = "unknown",
    [CONV_MAKER_OPENAI] = "openai-responses-v1",
    [CONV_MAKER_ANTHROPIC] = "anthropic-claude-v1",
    [CONV_MAKER_GOOGLE] = "google-gemini-v1",
};

const char *openai_maker_name(enum conv_maker m)
{
    return openai_makers[m];
}

enum conv_maker openai_maker_of(struct slice format)
{
    for (int m = CONV_MAKER_OPENAI; m <= CONV_MAKER_GOOGLE; m++) {
        if (slice_eq(format, slice_str(openai_makers[m]))) {
            return (enum conv_maker)m;
        }
    }
    return CONV_MAKER_NONE;
}
