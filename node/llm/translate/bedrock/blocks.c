/* Writes `system` and `messages` for a Converse request. */
#include "node/llm/translate/bedrock/bedrock.h"

static void write_text(struct jsonw *w, struct slice text)
{
    jsonw_obj(w);
    jsonw_kslice(w, "text", text);
    jsonw_obj_end(w);
}

/* Maps a MIME type to Bedrock's format name, such as "png". It is empty for an unsupported type. */
static struct slice write_format(const struct conv_part *p)
{
    static const struct {
        const char *mime, *format;
    } formats[] = {
        {"application/pdf", "pdf"},
        {"application/msword", "doc"},
        {"application/vnd.openxmlformats-officedocument.wordprocessingml.document", "docx"},
        {"application/vnd.ms-excel", "xls"},
        {"application/vnd.openxmlformats-officedocument.spreadsheetml.sheet", "xlsx"}};

    if (p->kind == CONV_IMAGE) {
        return slice_starts(p->mime, SLICE("image/")) ? slice_of(p->mime.p + 6, p->mime.n - 6)
                                                      : SLICE("");
    }
    for (size_t i = 0; i < sizeof formats / sizeof formats[0]; i++) {
        if (slice_eq(p->mime, slice_str(formats[i].mime))) {
            return slice_str(formats[i].format);
        }
    }
    return SLICE("");
}

/* A document has text only if it is to be cited. Fitting has turned other text files into text. */
static int write_media(struct conv *c, struct jsonw *w, const struct conv_part *p)
{
    struct slice format = p->text.n > 0 ? SLICE("txt") : write_format(p);

    if (p->kind == CONV_AUDIO) {
        return conv_refuse_part(c, p, "it does not accept audio");
    }
    if (p->data.n == 0 && p->text.n == 0) {
        return conv_refuse_part(c, p, "it accepts only inline images and documents, not URLs");
    }
    if (format.n == 0) {
        return conv_refuse_part(c, p, "it accepts only PDF, Word, Excel and plain text documents");
    }
    jsonw_obj(w);
    jsonw_key(w, p->kind == CONV_IMAGE ? "image" : "document");
    jsonw_obj(w);
    jsonw_kslice(w, "format", format);
    if (p->kind == CONV_FILE) {
        jsonw_kslice(w, "name", p->name);
    }
    jsonw_key(w, "source");
    jsonw_obj(w);
    jsonw_kslice(w, p->text.n > 0 ? "text" : "bytes", p->text.n > 0 ? p->text : p->data);
    jsonw_obj_end(w);
    if (p->cites) {
        jsonw_key(w, "citations");
        jsonw_raw(w, SLICE("{\"enabled\":true}"));
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    return 0;
}

static void write_call(struct jsonw *w, const struct conv_part *p)
{
    jsonw_obj(w);
    jsonw_key(w, "toolUse");
    jsonw_obj(w);
    jsonw_kslice(w, "toolUseId", p->id);
    jsonw_kslice(w, "name", p->tool);
    jsonw_key(w, "input");
    if (p->custom) {
        jsonw_obj(w);
        jsonw_kslice(w, "input", p->args);
        jsonw_obj_end(w);
    } else {
        jsonw_raw(w, p->args);
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

static int write_result(struct conv *c, struct jsonw *w, const struct conv_part *p)
{
    int rv = 0;

    jsonw_obj(w);
    jsonw_key(w, "toolResult");
    jsonw_obj(w);
    jsonw_kslice(w, "toolUseId", p->id);
    jsonw_key(w, "content");
    jsonw_arr(w);
    for (const struct conv_part *q = p->parts; q != NULL && rv == 0; q = q->next) {
        if (q->kind == CONV_TEXT || q->kind == CONV_REFUSAL) {
            write_text(w, q->text);
        } else {
            rv = write_media(c, w, q);
        }
    }
    if (p->parts == NULL) { /* Bedrock rejects empty content. */
        jsonw_raw(w, SLICE("{\"json\":{}}"));
    }
    jsonw_arr_end(w);
    if (p->failed) {
        jsonw_kstr(w, "status", "error");
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    return rv;
}

static void write_reasoning(struct jsonw *w, const struct conv_part *p)
{
    jsonw_obj(w);
    jsonw_key(w, "reasoningContent");
    jsonw_obj(w);
    if (p->redacted) {
        jsonw_kslice(w, "redactedContent", p->signature);
    } else {
        jsonw_key(w, "reasoningText");
        jsonw_obj(w);
        jsonw_kslice(w, "text", p->text);
        if (p->signature.n > 0) {
            jsonw_kslice(w, "signature", p->signature);
        }
        jsonw_obj_end(w);
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

static int write_block(struct conv *c, struct jsonw *w, const struct conv_part *p)
{
    switch (p->kind) {
    case CONV_TEXT:
    case CONV_REFUSAL:
        write_text(w, p->text);
        return 0;
    case CONV_IMAGE:
    case CONV_FILE:
    case CONV_AUDIO:
        return write_media(c, w, p);
    case CONV_THINKING:
        write_reasoning(w, p);
        return 0;
    case CONV_CALL:
        write_call(w, p);
        return 0;
    case CONV_RESULT:
        return write_result(c, w, p);
    }
    return 0;
}

void bedrock_write_mark(struct jsonw *w, bool set, bool hour)
{
    if (set) {
        jsonw_raw(w, hour ? SLICE("{\"cachePoint\":{\"type\":\"default\",\"ttl\":\"1h\"}}")
                          : SLICE("{\"cachePoint\":{\"type\":\"default\"}}"));
    }
}

static int write_blocks(struct conv *c, struct jsonw *w, const struct conv_turn *t)
{
    int rv = 0;

    jsonw_arr(w);
    for (const struct conv_part *p = t->parts; p != NULL && rv == 0; p = p->next) {
        rv = write_block(c, w, p);
        bedrock_write_mark(w, p->cache_breakpoint, p->cache_long);
    }
    jsonw_arr_end(w);
    return rv;
}

int bedrock_write_turns(struct conv *c, struct jsonw *w)
{
    const struct conv_turn *t = c->turns;
    int rv = 0;

    if (t != NULL && t->role == CONV_SYSTEM) {
        jsonw_key(w, "system");
        rv = write_blocks(c, w, t);
        t = t->next;
    }
    jsonw_key(w, "messages");
    jsonw_arr(w);
    for (; t != NULL && rv == 0; t = t->next) {
        jsonw_obj(w);
        jsonw_kstr(w, "role", t->role == CONV_ASSISTANT ? "assistant" : "user");
        jsonw_key(w, "content");
        rv = write_blocks(c, w, t);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    return rv;
}
