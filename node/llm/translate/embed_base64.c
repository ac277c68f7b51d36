/* Encodes embeddings as base64 of little-endian 32-bit floats. OpenAI's SDKs ask for that by
 * default, and the one for Node decodes whatever it gets. */
#include <endian.h>
#include <string.h>

#include "base/body/floats.h"
#include "base/jsonw.h"
#include "base/limits.h"
#include "base/mem.h"
#include "node/llm/translate/embed.h"
#include "node/llm/translate/translate_i.h"

bool embed_write_base64(struct jsonw *w, yyjson_val *values)
{
    uint32_t *raw = mem_alloc((yyjson_arr_size(values) + 1) * sizeof *raw);
    bool ok = yyjson_is_arr(values);
    yyjson_val *v;
    size_t i, n;

    yyjson_arr_foreach(values, i, n, v)
    {
        yyjson_val number = {0};
        uint32_t bits;
        float f;
        ok = ok && yyjson_is_raw(v) &&
             yyjson_read_number(yyjson_get_raw(v), &number, 0, NULL, NULL) != NULL;
        f = (float)yyjson_get_num(&number);
        memcpy(&bits, &f, sizeof bits);
        raw[i] = htole32(bits);
    }
    jsonw_key(w, "embedding");
    jsonw_base64(w, "", slice_of((const char *)raw, n * sizeof *raw));
    mem_free(raw);
    return ok;
}

enum embed_encoding embed_encoding_of(struct slice head)
{
    const enum body_type type = body_type(body_find(body_of_text(head), "embedding", NULL, NULL));

    if (type == BODY_ABSENT) {
        return EMBED_UNKNOWN;
    }
    return type == BODY_ARRAY ? EMBED_FLOATS : EMBED_BASE64;
}

bool embed_asks_for_base64(struct body request)
{
    return body_is(body_get(request, "encoding_format"), SLICE("base64"));
}

/* A tree would be larger than the text, so the text is copied around the lists instead. */
struct embed_packer {
    struct slice text;
    size_t copied;
    struct buf floats, *out;
};

static bool embed_pack_entry(struct embed_packer *p, struct body_iter *entry)
{
    struct body_iter it;
    struct jsonw w;

    for (body_iter_init(&it, entry->value); body_next(&it);) {
        if (!slice_eq(it.key, SLICE("embedding")) || body_type(it.value) != BODY_ARRAY) {
            continue;
        }
        buf_clear(&p->floats);
        if (!body_iter_floats(&it, &p->floats) || p->floats.full) {
            return false;
        }
        buf_add(p->out, p->text.p + p->copied, body_offset(it.value) - p->copied);
        p->copied = body_offset(it.value) + body_size(it.value);
        jsonw_init(&w, p->out);
        jsonw_base64(&w, "", buf_slice(&p->floats));
    }
    body_iter_leave(&it, entry);
    return body_type(entry->value) == BODY_OBJECT;
}

int embed_to_base64(struct slice response, struct buf *out)
{
    struct embed_packer p = {.text = response, .out = out};
    const size_t start = out->n;
    struct body_iter member, entry;
    yyjson_doc *doc = NULL;
    bool ok = true;

    buf_init(&p.floats, out->cap);
    for (body_iter_init(&member, body_of_text(response)); ok && body_next(&member);) {
        if (slice_eq(member.key, SLICE("data")) && body_type(member.value) == BODY_ARRAY) {
            for (body_iter_init(&entry, member.value); ok && body_next(&entry);) {
                ok = embed_pack_entry(&p, &entry);
            }
            body_iter_leave(&entry, &member);
        }
    }
    buf_deinit(&p.floats);
    buf_add(out, response.p + p.copied, response.n - p.copied);
    /* The lists were validated as they were read, and this validates the rest. */
    ok = ok && !out->full && out->n > start;
    if (ok && !body_is_valid(slice_of(out->p + start, out->n - start))) {
        ok = json_parse_loose_raw(slice_of(out->p + start, out->n - start), &doc) == 0 &&
             yyjson_is_obj(yyjson_doc_get_root(doc));
        yyjson_doc_free(doc);
    }
    return ok ? 0 : Q_EPROTO;
}
