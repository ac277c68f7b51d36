/* What an answer has from elsewhere, in Google's way: a list of pages, and which bytes of the text
 * each of them supports. */
#include "base/limits.h"
#include "node/llm/translate/gemini/gemini.h"

/* --- hearing --- */

/* {"web": {"uri", "title"}}, or "retrievedContext", "maps" in place of "web". */
static struct say_source hear_chunk(yyjson_val *chunk)
{
    static const char *const names[] = {"web", "retrievedContext", "maps"};
    struct say_source s = {0};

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

/* Each names its pages by their places in the list. */
static void hear_support(struct translate *t, unsigned choice, yyjson_val *support,
                         yyjson_val *const *chunks, size_t n_chunks, const struct ruler *r)
{
    yyjson_val *segment = yyjson_obj_get(support, "segment"), *number;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(support, "groundingChunkIndices"), i, n, number)
    {
        int64_t at = conv_count(number);
        struct say_source s;
        if (at >= 0 && (size_t)at < n_chunks) {
            s = hear_chunk(chunks[at]);
            s.from = source_chars_at(r, conv_count(yyjson_obj_get(segment, "startIndex")));
            s.to = source_chars_at(r, conv_count(yyjson_obj_get(segment, "endIndex")));
            say_source(t, choice, &s);
        }
    }
}

static void hear_grounding(struct translate *t, unsigned choice, yyjson_val *grounding)
{
    yyjson_val *list = yyjson_obj_get(grounding, "groundingChunks"), *one;
    yyjson_val *supports = yyjson_obj_get(grounding, "groundingSupports");
    yyjson_val **chunks;
    struct ruler r;
    size_t i, n;

    if (yyjson_arr_size(list) == 0 || t->n_sources > 0) {
        return;
    }
    chunks = arena_alloc(t->arena, yyjson_arr_size(list) * sizeof(yyjson_val *));
    yyjson_arr_foreach(list, i, n, one)
    {
        chunks[i] = one;
    }
    source_ruler(&r, t->arena, buf_slice(&t->choices[choice].shown));
    yyjson_arr_foreach(supports, i, n, one)
    {
        hear_support(t, choice, one, chunks, yyjson_arr_size(list), &r);
    }
    for (i = 0; yyjson_arr_size(supports) == 0 && i < yyjson_arr_size(list); i++) {
        struct say_source s = hear_chunk(chunks[i]);
        say_source(t, choice, &s);
    }
}

void gemini_hear_sources(struct translate *t, unsigned choice, yyjson_val *candidate)
{
    yyjson_val *grounding = yyjson_obj_get(candidate, "groundingMetadata");

    /* Pieces before the last may have the beginning of it. */
    if (grounding != NULL && json_slice(yyjson_obj_get(candidate, "finishReason")).n > 0) {
        hear_grounding(t, choice, grounding);
    }
}

/* --- telling --- */

static void tell_support(struct jsonw *w, const struct say_source *s, const struct ruler *r,
                         unsigned number)
{
    int64_t from = source_bytes_at(r, s->from), to = source_bytes_at(r, s->to);

    if (to <= from) {
        return; /* It is about nothing that could be shown. */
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

/* All texts of a choice, in which the ranges are. */
static struct slice tell_text(const struct translate *t, unsigned choice)
{
    struct slice all;
    struct buf b;

    buf_init(&b, UPSTREAM_JSON_BYTES_MAX);
    for (const struct said *p = t->said; p != NULL; p = p->next) {
        if (p->choice == choice && p->kind == CONV_TEXT) {
            buf_add_slice(&b, buf_slice(&p->text));
        }
    }
    all = arena_slice(t->arena, buf_slice(&b));
    buf_deinit(&b);
    return all;
}

void gemini_tell_sources(const struct translate *t, unsigned choice, struct jsonw *w)
{
    unsigned number = 0;
    struct ruler r;

    if (t->n_sources == 0) {
        return;
    }
    source_ruler(&r, t->arena, tell_text(t, choice));
    jsonw_key(w, "groundingMetadata");
    jsonw_obj(w);
    for (int supports = 0; supports < 2; supports++) {
        jsonw_key(w, supports ? "groundingSupports" : "groundingChunks");
        jsonw_arr(w);
        number = 0;
        for (const struct said *p = t->said; p != NULL; p = p->next) {
            for (const struct say_source *s = p->sources; s != NULL; s = s->next) {
                if (p->choice != choice || s->url.n == 0) {
                    continue;
                }
                if (supports) {
                    tell_support(w, s, &r, number++);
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
