/* Writes `contents` and `systemInstruction` for a Gemini request. */
#include "base/json.h"
#include "node/llm/translate/gemini/gemini.h"

#define RESULT_BYTES_MAX (64u << 20)

static void write_text(struct jsonw *w, struct slice text)
{
    jsonw_obj(w);
    jsonw_kslice(w, "text", text);
    jsonw_obj_end(w);
}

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

static int write_media(struct conv *c, struct jsonw *w, const struct conv_part *p)
{
    struct slice text = p->kind == CONV_FILE ? conv_file_text(c, p) : SLICE("");
    struct slice mime = p->mime;

    if (text.n > 0) {
        write_text(w, text);
        return 0;
    }
    if (mime.n == 0) {
        mime = guess_mime_type(p);
    }
    jsonw_obj(w);
    jsonw_key(w, p->data.n > 0 ? "inlineData" : "fileData");
    jsonw_obj(w);
    jsonw_kslice(w, "mimeType", mime);
    jsonw_kslice(w, p->data.n > 0 ? "data" : "fileUri", p->data.n > 0 ? p->data : p->url);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    return 0;
}

/* --- tool calls and results --- */

/* IDs that look like another vendor's or our own are omitted, because Gemini did not issue them. */
static void write_id(struct jsonw *w, struct slice id)
{
    if (!slice_starts(id, SLICE("call_")) && !slice_starts(id, SLICE("toolu_"))) {
        jsonw_kslice(w, "id", id);
    }
}

static void write_call(struct jsonw *w, const struct conv_part *p, bool first)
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
    if (p->signature.n > 0 || first) {
        jsonw_kslice(w, "thoughtSignature",
                     p->signature.n > 0 ? p->signature : SLICE(GEMINI_SIGNATURE_PLACEHOLDER));
    }
    jsonw_obj_end(w);
}

/* Writes a JSON object as it is, and wraps anything else as {"output": text} or {"error": text}. */
static void write_response(struct jsonw *w, const struct conv_part *p, struct slice text)
{
    yyjson_doc *doc = NULL;
    bool object =
        !p->failed && json_parse_loose(text, &doc) == 0 && yyjson_is_obj(yyjson_doc_get_root(doc));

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

/* @calls is the previous turn. Media in the result is written as separate parts after it. */
static int write_result(struct conv *c, struct jsonw *w, const struct conv_part *p,
                        const struct conv_turn *calls, const struct conv_part **at)
{
    const struct conv_part *call = conv_find(calls, *at, CONV_CALL, p->id);
    struct buf text;
    int rv = 0;

    *at = call->next; /* conv_normalize() has checked that the call exists. */
    buf_init(&text, RESULT_BYTES_MAX);
    conv_add_texts(&text, p);
    jsonw_obj(w);
    jsonw_key(w, "functionResponse");
    jsonw_obj(w);
    write_id(w, p->id);
    jsonw_kslice(w, "name", call->tool);
    write_response(w, p, buf_slice(&text));
    buf_deinit(&text);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    for (const struct conv_part *q = p->parts; q != NULL && rv == 0; q = q->next) {
        rv = q->kind != CONV_TEXT && q->kind != CONV_REFUSAL ? write_media(c, w, q) : 0;
    }
    return rv;
}

/* --- turns --- */

static int write_parts(struct conv *c, struct jsonw *w, const struct conv_turn *t,
                       const struct conv_turn *before, bool needs_signatures)
{
    const struct conv_part *at = before != NULL ? before->parts : NULL;
    bool called = false;
    int rv = 0;

    jsonw_key(w, "parts");
    jsonw_arr(w);
    for (const struct conv_part *p = t->parts; p != NULL && rv == 0; p = p->next) {
        switch (p->kind) {
        case CONV_TEXT:
        case CONV_REFUSAL:
            write_text(w, p->text);
            break;
        case CONV_IMAGE:
        case CONV_FILE:
        case CONV_AUDIO:
            rv = write_media(c, w, p);
            break;
        case CONV_CALL:
            write_call(w, p, needs_signatures && !called);
            called = true;
            break;
        case CONV_RESULT:
            rv = write_result(c, w, p, before, &at);
            break;
        case CONV_THINKING: /* Gemini needs only the signatures of tool calls. */
            break;
        }
    }
    jsonw_arr_end(w);
    return rv;
}

static bool has_content(const struct conv_turn *t)
{
    for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
        if (p->kind != CONV_THINKING) {
            return true;
        }
    }
    return false;
}

int gemini_write_contents(struct conv *c, bool needs_signatures, struct jsonw *w)
{
    const struct conv_turn *t = c->turns, *before = NULL;
    int rv = 0;

    if (t != NULL && t->role == CONV_SYSTEM) {
        jsonw_key(w, "systemInstruction");
        jsonw_obj(w);
        rv = write_parts(c, w, t, NULL, needs_signatures);
        jsonw_obj_end(w);
        t = t->next;
    }
    jsonw_key(w, "contents");
    jsonw_arr(w);
    if (t == NULL) { /* Gemini requires at least one user turn. */
        jsonw_raw(w, SLICE("{\"role\":\"user\",\"parts\":[{\"text\":\" \"}]}"));
    }
    for (; t != NULL && rv == 0; before = t, t = t->next) {
        if (!has_content(t)) {
            continue;
        }
        jsonw_obj(w);
        jsonw_kstr(w, "role", t->role == CONV_ASSISTANT ? "model" : "user");
        rv = write_parts(c, w, t, before, needs_signatures);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    return rv;
}
