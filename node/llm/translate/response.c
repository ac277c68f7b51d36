/* The entry points for translating a response: they feed the provider's decoder and collect what
 * the client's encoder writes. */
#include "node/llm/translate/response.h"

#include "base/jsonw.h"
#include "base/mem.h"
#include "node/llm/translate/responses/responses.h"
#include "node/llm/translate/translate_i.h"

void translate_begin_response(struct translate *t, const char *id, const struct chat_usage *usage,
                              int64_t now_s)
{
    t->id = id;
    t->usage = usage;
    t->now_s = now_s;
    t->keep = !t->stream || t->to->needs_whole_parts;
}

void translate_use_clock(struct translate *t, struct clock *clock)
{
    t->clock = clock;
}

struct slice translate_response_head(const struct translate *t)
{
    struct jsonw_object o;

    if (t == NULL || t->client != DIALECT_RESPONSES || t->id == NULL) {
        return SLICE("");
    }
    responses_head(t, jsonw_begin(&o));
    return jsonw_finish_members(&o, t->arena);
}

void translate_expect_input(struct translate *t, uint64_t tokens)
{
    t->early_input = tokens;
}

static void translate_event(void *arg, const struct sse_event *ev)
{
    struct translate *t = arg;
    yyjson_doc *doc;

    if (ev->is_comment || t->status != 0 || t->progress != TRANSLATE_OPEN) {
        return;
    }
    if (slice_eq(slice_trim(ev->data), SLICE("[DONE]"))) {
        emit_end(t);
        return;
    }
    if (slice_trim(ev->data).n == 0) {
        return;
    }
    if (conv_parse_response(ev->data, &doc) != 0) {
        t->status = Q_EPROTO;
        return;
    }
    t->status = t->from->decode(t, ev->event, yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
}

static int translate_out(struct translate *t, struct chunkq *out)
{
    if (t->out.full) {
        return Q_EPROTO;
    }
    if (t->out.n > 0) {
        chunkq_add_copy(out, t->out.p, t->out.n);
        buf_clear(&t->out);
    }
    return t->status;
}

int translate_feed(struct translate *t, struct chunkq *in, struct chunkq *out)
{
    for (const struct chunk *c = in->first; c != NULL && t->status == 0; c = c->next) {
        if (sse_feed(&t->sse, c->p, c->n, translate_event, t) != 0) {
            t->status = Q_EPROTO;
        }
    }
    chunkq_consume(in, in->n_bytes);
    return translate_out(t, out);
}

int translate_end(struct translate *t, struct chunkq *out)
{
    emit_end(t);
    return translate_out(t, out);
}

int translate_document(struct translate *t, struct chunkq *doc)
{
    size_t n = doc->n_bytes;
    char *text = mem_alloc(n + 1);
    yyjson_doc *parsed = NULL;
    struct jsonw w;

    (void)chunkq_peek(doc, 0, text, n);
    if (conv_parse_response(slice_of(text, n), &parsed) != 0) {
        t->status = Q_EPROTO;
    } else if (t->convert != NULL) {
        t->status = t->convert(t, yyjson_doc_get_root(parsed));
    } else {
        t->status = t->from->decode_document(t, yyjson_doc_get_root(parsed));
    }
    if (t->status == 0 && t->convert == NULL) {
        emit_end(t);
    }
    if (t->status == 0 && t->convert != NULL) {
        chunkq_consume(doc, n);
    } else if (t->status == 0 && t->progress != TRANSLATE_FAILED) {
        jsonw_init(&w, &t->out);
        t->to->encode_document(t, &w);
        chunkq_consume(doc, n);
    } else {
        t->status = Q_EPROTO;
    }
    yyjson_doc_free(parsed);
    mem_free(text);
    return translate_out(t, doc);
}

const struct error_report *translate_failure(const struct translate *t)
{
    return t != NULL && t->progress == TRANSLATE_FAILED ? &t->failure : NULL;
}

bool translate_is_filtered(const struct translate *t)
{
    return t->choices[0].end == STOP_REASON_REFUSED;
}

bool translate_is_uncertain(const struct translate *t)
{
    for (size_t i = 0; t != NULL && i < CONV_CHOICES_MAX; i++) {
        if (t->choices[i].end == STOP_REASON_UNKNOWN) {
            return true;
        }
    }
    return false;
}

const char *translate_left_out(const struct translate *t)
{
    return t->left_out;
}

size_t translate_held_bytes(const struct translate *t)
{
    return t->out.n;
}
