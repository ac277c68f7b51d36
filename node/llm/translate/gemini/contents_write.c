/* Writes `contents` and `systemInstruction` for a Gemini request. */
#include "base/json.h"
#include "base/jsonw.h"
#include "node/llm/translate/core/splice.h"
#include "node/llm/translate/gemini/gemini.h"

#define RESULT_BYTES_MAX (64u << 20)

/* Gemini requires a MIME type, so for a URL it is guessed from the extension. */
static struct slice guess_mime_type(const struct conv_part *p)
{
    static const struct {
        const char *end, *mime;
    } rows[] = {{".png", "image/png"},    {".webp", "image/webp"},    {".gif", "image/gif"},
                {".heic", "image/heic"},  {".txt", "text/plain"},     {".html", "text/html"},
                {".md", "text/markdown"}, {".csv", "text/csv"},       {".mp4", "video/mp4"},
                {".mp3", "audio/mpeg"},   {".wav", "audio/wav"},      {".jpg", "image/jpeg"},
                {".jpeg", "image/jpeg"},  {".pdf", "application/pdf"}};
    struct slice path = slice_of(p->url.p, slice_find(p->url, '?'));

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (slice_ends(path, slice_str(rows[i].end))) {
            return slice_str(rows[i].mime);
        }
    }
    return p->kind == CONV_IMAGE ? SLICE("image/jpeg") : SLICE("application/pdf");
}

/* If the model @needs a signature and the part has none, Google's placeholder is sent. */
static void write_signature(struct jsonw *w, const struct conv_part *p, bool needs)
{
    if (p->signature.n > 0 || needs) {
        jsonw_kslice(w, "thoughtSignature",
                     p->signature.n > 0 ? p->signature : SLICE(GEMINI_SIGNATURE_PLACEHOLDER));
    }
}

static void write_text(struct jsonw *w, const struct conv_part *p)
{
    jsonw_obj(w);
    jsonw_kslice(w, "text", p->text);
    write_signature(w, p, false);
    jsonw_obj_end(w);
}

static void write_media(struct jsonw *w, const struct conv_part *p, bool needs_signature)
{
    static const char *const levels[] = {[CONV_RESOLUTION_LOW] = "MEDIA_RESOLUTION_LOW",
                                         "MEDIA_RESOLUTION_MEDIUM",
                                         "MEDIA_RESOLUTION_HIGH",
                                         "MEDIA_RESOLUTION_ULTRA_HIGH"};

    jsonw_obj(w);
    jsonw_key(w, p->data.n > 0 ? "inlineData" : "fileData");
    jsonw_obj(w);
    jsonw_kslice(w, "mimeType", p->mime.n > 0 ? p->mime : guess_mime_type(p));
    jsonw_kslice(w, p->data.n > 0 ? "data" : "fileUri", p->data.n > 0 ? p->data : p->url);
    jsonw_obj_end(w);
    if (p->resolution != CONV_RESOLUTION_UNSET) {
        jsonw_kobj(w, "mediaResolution");
        jsonw_kstr(w, "level", levels[p->resolution]);
        jsonw_obj_end(w);
    }
    write_signature(w, p, needs_signature);
    jsonw_obj_end(w);
}

/* --- tool calls and results --- */

/* IDs that look like another vendor's or our own are omitted, because Gemini did not issue them. */
static void write_id(struct jsonw *w, struct slice id)
{
    if (!slice_starts(id, SLICE("call_")) && !slice_starts(id, SLICE("toolu"))) {
        jsonw_kslice(w, "id", id);
    }
}

static void write_call(struct jsonw *w, const struct conv_part *p)
{
    jsonw_obj(w);
    jsonw_key(w, "functionCall");
    jsonw_obj(w);
    write_id(w, p->id);
    jsonw_kslice(w, "name", p->tool);
    jsonw_key(w, "args");
    if (p->custom) {
        jsonw_obj(w);
        jsonw_kslice(w, "input", p->args);
        jsonw_obj_end(w);
    } else {
        jsonw_raw(w, p->args);
    }
    jsonw_obj_end(w);
    write_signature(w, p, false);
    jsonw_obj_end(w);
}

/* Writes a JSON object as it is, and wraps anything else as {"output": text} or {"error": text}.
 * Gemini would read a "$ref" in the object as the name of a media part. */
static void write_response(const struct conv *c, struct jsonw *w, const struct conv_part *p,
                           struct slice text)
{
    yyjson_doc *doc = NULL;
    bool object = !p->failed && slice_starts(slice_trim(text), SLICE("{"));

    text = object ? splice_whole_text(c, text) : text;
    object = object && !body_may_have(body_of_text(text), "*$ref") &&
             json_parse_raw_numbers(text, &doc, NULL) == 0;
    yyjson_doc_free(doc);
    jsonw_key(w, "response");
    if (object) {
        jsonw_raw(w, text);
        return;
    }
    jsonw_obj(w);
    jsonw_kslice(w, p->failed ? "error" : "output", text);
    jsonw_obj_end(w);
}

/* @calls is the previous turn. */
static void write_result(const struct conv *c, struct jsonw *w, const struct conv_part *p,
                         const struct conv_turn *calls, const struct conv_part **at)
{
    const struct conv_part *call = conv_find(calls, *at, CONV_CALL, p->id);
    bool media = false;
    struct buf text;

    *at = call->next; /* Fitting has checked that the call exists. */
    buf_init(&text, RESULT_BYTES_MAX);
    conv_add_texts(&text, p);
    jsonw_obj(w);
    jsonw_key(w, "functionResponse");
    jsonw_obj(w);
    write_id(w, p->id);
    jsonw_kslice(w, "name", call->tool);
    write_response(c, w, p, buf_slice(&text));
    buf_deinit(&text);
    for (const struct conv_part *q = p->parts; q != NULL; q = q->next) {
        if (q->kind == CONV_TEXT || q->kind == CONV_REFUSAL) {
            continue;
        }
        if (!media) {
            jsonw_key(w, "parts");
            jsonw_arr(w);
            media = true;
        }
        write_media(w, q, false);
    }
    if (media) {
        jsonw_arr_end(w);
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

/* --- turns --- */

static void write_parts(const struct conv *c, struct jsonw *w, const struct conv_turn *t,
                        const struct conv_turn *before, bool needs_signatures)
{
    const struct conv_part *at = before != NULL ? before->parts : NULL;

    jsonw_key(w, "parts");
    jsonw_arr(w);
    for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
        switch (p->kind) {
        case CONV_TEXT:
        case CONV_REFUSAL:
            write_text(w, p);
            break;
        case CONV_IMAGE:
        case CONV_FILE:
        case CONV_AUDIO:
            write_media(w, p, needs_signatures && t->role == CONV_ASSISTANT);
            break;
        case CONV_CALL:
            write_call(w, p);
            break;
        case CONV_RESULT:
            write_result(c, w, p, before, &at);
            break;
        case CONV_THINKING: /* Gemini needs only the signatures of other parts. */
            break;
        }
    }
    jsonw_arr_end(w);
}

void gemini_write_contents(const struct conv *c, bool needs_signatures, struct jsonw *w)
{
    const struct conv_turn *t = c->turns, *before = NULL;

    if (t != NULL && t->role == CONV_SYSTEM) {
        jsonw_key(w, "systemInstruction");
        jsonw_obj(w);
        write_parts(c, w, t, NULL, needs_signatures);
        jsonw_obj_end(w);
        t = t->next;
    }
    jsonw_key(w, "contents");
    jsonw_arr(w);
    for (; t != NULL; before = t, t = t->next) {
        jsonw_obj(w);
        jsonw_kstr(w, "role", t->role == CONV_ASSISTANT ? "model" : "user");
        write_parts(c, w, t, before, needs_signatures);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}
