/* Converts Gemini's grounding metadata: a list of sources, and the byte ranges of the text that
 * each one supports. */
#include "base/limits.h"
#include "node/llm/translate/gemini/gemini.h"

/* --- decoding --- */

/* Reads {"web": {"uri", "title"}}, or the same under "retrievedContext" or "maps". */
static struct citation decode_chunk(yyjson_val *chunk)
{
    static const char *const names[] = {"web", "retrievedContext", "maps"};
    struct citation s = {0};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        yyjson_val *v = yyjson_obj_get(chunk, names[i]);
        if (v != NULL) {
            s.url = json_slice(yyjson_obj_get(v, "uri"));
            s.title = json_slice(yyjson_obj_get(v, "title"));
            s.quote = json_slice(yyjson_obj_get(v, "text"));
        }
    }
    return s;
}

/* A support refers to its sources by their index in @chunks. */
static void decode_support(struct translate *t, unsigned choice, yyjson_val *support,
                           yyjson_val *const *chunks, size_t n_chunks, const struct offset_index *r)
{
    yyjson_val *segment = yyjson_obj_get(support, "segment"), *number;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(support, "groundingChunkIndices"), i, n, number)
    {
        int64_t at = conv_count(number);
        struct citation s;
        if (at >= 0 && (size_t)at < n_chunks) {
            s = decode_chunk(chunks[at]);
            s.from = citation_chars_at(r, conv_count(yyjson_obj_get(segment, "startIndex")));
            s.to = citation_chars_at(r, conv_count(yyjson_obj_get(segment, "endIndex")));
            emit_citation(t, choice, &s);
        }
    }
}

static void decode_grounding(struct translate *t, unsigned choice, yyjson_val *grounding)
{
    yyjson_val *list = yyjson_obj_get(grounding, "groundingChunks"), *one;
    yyjson_val *supports = yyjson_obj_get(grounding, "groundingSupports");
    yyjson_val **chunks;
    struct offset_index r;
    size_t i, n;

    if (yyjson_arr_size(list) == 0 || t->n_citations > 0) {
        return;
    }
    chunks = arena_alloc(t->arena, yyjson_arr_size(list) * sizeof(yyjson_val *));
    yyjson_arr_foreach(list, i, n, one)
    {
        chunks[i] = one;
    }
    citation_index_init(&r, t->arena, buf_slice(&t->choices[choice].all_text));
    yyjson_arr_foreach(supports, i, n, one)
    {
        decode_support(t, choice, one, chunks, yyjson_arr_size(list), &r);
    }
    for (i = 0; yyjson_arr_size(supports) == 0 && i < yyjson_arr_size(list); i++) {
        struct citation s = decode_chunk(chunks[i]);
        emit_citation(t, choice, &s);
    }
}

void gemini_decode_citations(struct translate *t, unsigned choice, yyjson_val *candidate)
{
    yyjson_val *grounding = yyjson_obj_get(candidate, "groundingMetadata");

    /* Earlier chunks may carry incomplete metadata. */
    if (grounding != NULL && json_slice(yyjson_obj_get(candidate, "finishReason")).n > 0) {
        decode_grounding(t, choice, grounding);
    }
}

/* --- encoding --- */

static void encode_support(struct jsonw *w, const struct citation *s, const struct offset_index *r,
                           unsigned number)
{
    int64_t from = citation_bytes_at(r, s->from), to = citation_bytes_at(r, s->to);

    if (to <= from) {
        return; /* The range covers no text. */
    }
    jsonw_obj(w);
    jsonw_key(w, "segment");
    jsonw_obj(w);
    jsonw_ki64(w, "startIndex", from);
    jsonw_ki64(w, "endIndex", to);
    jsonw_kslice(w, "text", slice_of(r->text.p + from, (size_t)(to - from)));
    jsonw_obj_end(w);
    jsonw_key(w, "groundingChunkIndices");
    jsonw_arr(w);
    jsonw_u64(w, number);
    jsonw_arr_end(w);
    jsonw_obj_end(w);
}

/* Returns all text of a choice, which is what citation offsets refer to. */
static struct slice encode_text(const struct translate *t, unsigned choice)
{
    struct slice all;
    struct buf b;

    buf_init(&b, UPSTREAM_JSON_BYTES_MAX);
    for (const struct output_part *p = t->parts; p != NULL; p = p->next) {
        if (p->choice == choice && p->kind == CONV_TEXT) {
            buf_add_slice(&b, buf_slice(&p->text));
        }
    }
    all = arena_slice(t->arena, buf_slice(&b));
    buf_deinit(&b);
    return all;
}

void gemini_encode_citations(const struct translate *t, unsigned choice, struct jsonw *w)
{
    unsigned number = 0;
    struct offset_index r;

    if (t->n_citations == 0) {
        return;
    }
    citation_index_init(&r, t->arena, encode_text(t, choice));
    jsonw_key(w, "groundingMetadata");
    jsonw_obj(w);
    for (int supports = 0; supports < 2; supports++) {
        jsonw_key(w, supports ? "groundingSupports" : "groundingChunks");
        jsonw_arr(w);
        number = 0;
        for (const struct output_part *p = t->parts; p != NULL; p = p->next) {
            for (const struct citation *s = p->citations; s != NULL; s = s->next) {
                if (p->choice != choice || s->url.n == 0) {
                    continue;
                }
                if (supports) {
                    encode_support(w, s, &r, number++);
                    continue;
                }
                jsonw_obj(w);
                jsonw_key(w, "web");
                jsonw_obj(w);
                jsonw_kslice(w, "uri", s->url);
                jsonw_kslice(w, "title", s->title);
                jsonw_obj_end(w);
                jsonw_obj_end(w);
            }
        }
        jsonw_arr_end(w);
    }
    jsonw_obj_end(w);
}
