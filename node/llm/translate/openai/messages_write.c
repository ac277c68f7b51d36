/* Writes `messages` for a Chat Completions request. */
#include "node/llm/translate/core/billing.h"
#include "node/llm/translate/openai/openai.h"

#define MESSAGE_BYTES_MAX (64u << 20)

static void openai_write_url(struct jsonw *w, const char *key, const struct conv_part *p)
{
    struct buf b;

    if (p->data.n == 0) {
        jsonw_kslice(w, key, p->url);
        return;
    }
    buf_init(&b, MESSAGE_BYTES_MAX);
    buf_printf(&b, "data:%.*s;base64,", SLICE_FMT(p->mime));
    buf_add_slice(&b, p->data);
    jsonw_kslice(w, key, buf_slice(&b));
    buf_deinit(&b);
}

/* @marked is the part whose cache mark follows the text, or NULL. */
static void openai_write_text(const struct conv *c, struct jsonw *w, struct slice text,
                              const struct conv_part *marked)
{
    jsonw_obj(w);
    jsonw_kstr(w, "type", "text");
    jsonw_kslice(w, "text", text);
    billing_write_mark(c, w, marked);
    jsonw_obj_end(w);
}

/* Writes `content` as a string, unless it needs a list to carry a cache mark. */
static void openai_write_content(const struct conv *c, struct jsonw *w, struct slice text,
                                 const struct conv_part *marked)
{
    jsonw_key(w, "content");
    if (marked == NULL || !marked->cache_breakpoint || text.n == 0) {
        jsonw_slice(w, text);
        return;
    }
    jsonw_arr(w);
    openai_write_text(c, w, text, marked);
    jsonw_arr_end(w);
}

static void openai_write_image(const struct conv *c, struct jsonw *w, const struct conv_part *p)
{
    jsonw_obj(w);
    jsonw_kstr(w, "type", "image_url");
    jsonw_key(w, "image_url");
    jsonw_obj(w);
    openai_write_url(w, "url", p);
    if (p->detail.n > 0) {
        jsonw_kslice(w, "detail", p->detail);
    }
    jsonw_obj_end(w);
    billing_write_mark(c, w, p);
    jsonw_obj_end(w);
}

static int openai_write_file(struct conv *c, struct jsonw *w, const struct conv_part *p)
{
    if (p->data.n == 0) {
        return conv_refuse_part(c, p, "it accepts only inline documents, not URLs");
    }
    jsonw_obj(w);
    jsonw_kstr(w, "type", "file");
    jsonw_key(w, "file");
    jsonw_obj(w);
    jsonw_kslice(w, "filename", p->name.n > 0 ? p->name : SLICE("document.pdf"));
    openai_write_url(w, "file_data", p);
    jsonw_obj_end(w);
    billing_write_mark(c, w, p);
    jsonw_obj_end(w);
    return 0;
}

static int openai_write_audio(struct conv *c, struct jsonw *w, const struct conv_part *p)
{
    bool mp3 = slice_eq(p->mime, SLICE("audio/mpeg")) || slice_eq(p->mime, SLICE("audio/mp3"));
    /* This also matches audio/x-wav and audio/wave. */
    bool wav = slice_search(p->mime, SLICE("wav")) < p->mime.n;

    if (p->data.n == 0 || (!mp3 && !wav)) {
        return conv_refuse_part(c, p, "it accepts only inline WAV or MP3 audio");
    }
    jsonw_obj(w);
    jsonw_kstr(w, "type", "input_audio");
    jsonw_key(w, "input_audio");
    jsonw_obj(w);
    jsonw_kslice(w, "data", p->data);
    jsonw_kstr(w, "format", mp3 ? "mp3" : "wav");
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    return 0;
}

static int openai_write_part(struct conv *c, struct jsonw *w, const struct conv_part *p)
{
    switch (p->kind) {
    case CONV_TEXT:
    case CONV_REFUSAL:
        openai_write_text(c, w, p->text, p);
        return 0;
    case CONV_IMAGE:
        openai_write_image(c, w, p);
        return 0;
    case CONV_FILE:
        return openai_write_file(c, w, p);
    case CONV_AUDIO:
        return openai_write_audio(c, w, p);
    case CONV_THINKING:
    case CONV_CALL:
    case CONV_RESULT:
        break;
    }
    return 0;
}

/* --- tool results --- */

static void openai_write_result(const struct conv *c, struct jsonw *w, const struct conv_part *p)
{
    const struct conv_part *first = p->parts;
    const bool is_one_text =
        !p->failed && first != NULL && first->next == NULL && first->kind == CONV_TEXT;
    struct buf b;

    buf_init(&b, MESSAGE_BYTES_MAX);
    if (!is_one_text) {
        buf_add_str(&b, p->failed ? "Error: " : "");
        conv_add_texts(&b, p);
    }
    jsonw_obj(w);
    jsonw_kstr(w, "role", "tool");
    jsonw_kslice(w, "tool_call_id", p->id);
    openai_write_content(c, w, is_one_text ? first->text : buf_slice(&b), p);
    jsonw_obj_end(w);
    buf_deinit(&b);
}

/* --- turns --- */

/* Tool results come first in their turn, and each is a message of its own. */
static int openai_write_user(struct conv *c, struct jsonw *w, const struct conv_turn *t)
{
    const struct conv_part *p = t->parts;
    int rv = 0;

    for (; p != NULL && p->kind == CONV_RESULT; p = p->next) {
        openai_write_result(c, w, p);
    }
    if (p == NULL) {
        return 0;
    }
    jsonw_obj(w);
    jsonw_kstr(w, "role", t->role == CONV_SYSTEM ? "system" : "user");
    if (p->next == NULL && p->kind == CONV_TEXT) {
        openai_write_content(c, w, p->text, p);
        jsonw_obj_end(w);
        return 0;
    }
    jsonw_key(w, "content");
    jsonw_arr(w);
    for (; p != NULL && rv == 0; p = p->next) {
        rv = openai_write_part(c, w, p);
    }
    jsonw_arr_end(w);
    jsonw_obj_end(w);
    return rv;
}

/* Wraps a custom tool's input as {"input": "..."}, because the tool was declared as a function. */
static void openai_write_text_args(struct jsonw *w, struct slice text)
{
    struct jsonw args;
    struct buf b;

    buf_init(&b, MESSAGE_BYTES_MAX);
    jsonw_init(&args, &b);
    jsonw_obj(&args);
    jsonw_kslice(&args, "input", text);
    jsonw_obj_end(&args);
    jsonw_kslice(w, "arguments", buf_slice(&b));
    buf_deinit(&b);
}

static void openai_write_call(const struct translate_target *to, struct jsonw *w,
                              const struct conv_part *p)
{
    jsonw_obj(w);
    jsonw_kslice(w, "id", p->id);
    jsonw_kstr(w, "type", "function");
    jsonw_key(w, "function");
    jsonw_obj(w);
    jsonw_kslice(w, "name", p->tool);
    if (p->custom) {
        openai_write_text_args(w, p->args);
    } else {
        jsonw_kslice(w, "arguments", p->args);
    }
    jsonw_obj_end(w);
    if (p->vendor == CONV_VENDOR_GOOGLE && p->signature.n > 0 &&
        to->profile->call_signatures != PROFILE_SIGNATURES_REFUSED) {
        /* This is Google's extension to the OpenAI format. */
        jsonw_key(w, "extra_content");
        jsonw_obj(w);
        jsonw_key(w, "google");
        jsonw_obj(w);
        jsonw_kslice(w, "thought_signature", p->signature);
        jsonw_obj_end(w);
        jsonw_obj_end(w);
    }
    jsonw_obj_end(w);
}

static bool openai_takes_reasoning_text(const struct model_profile *profile)
{
    return profile->replays_reasoning || profile->reads_reasoning;
}

static void openai_write_reasoning(struct jsonw *w, const struct conv_turn *t, bool required)
{
    bool calls = false;
    struct buf b;

    buf_init(&b, MESSAGE_BYTES_MAX);
    for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
        buf_add_slice(&b, p->kind == CONV_THINKING ? p->text : SLICE(""));
        calls = calls || p->kind == CONV_CALL;
    }
    /* Some models reject a tool call without the field, even one that another model made. */
    if (b.n > 0 || (calls && required)) {
        jsonw_kslice(w, "reasoning_content", buf_slice(&b));
    }
    buf_deinit(&b);
}

/* OpenAI's reasoning is encrypted even if a summary comes with it. */
static void openai_write_details(const struct model_profile *profile, struct jsonw *w,
                                 const struct conv_turn *t)
{
    unsigned n = 0;

    for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
        if (p->kind != CONV_THINKING ||
            (p->signature.n == 0 && openai_takes_reasoning_text(profile))) {
            continue;
        }
        const bool is_signed = p->signature.n > 0;
        struct reasoning_envelope e = {
            .issuer = slice_str(reasoning_format_name(is_signed ? p->vendor : CONV_VENDOR_NONE)),
            .signature = p->signature,
            .redacted = is_signed && (p->redacted || p->vendor == CONV_VENDOR_OPENAI)};
        if (is_signed && p->issuer.n > 0) {
            e.issuer = p->issuer;
        }
        e.id = is_signed ? p->id : SLICE("");
        if (n == 0) {
            jsonw_key(w, "reasoning_details");
            jsonw_arr(w);
        }
        openai_write_detail(w, &e, p->text, n++);
    }
    if (n > 0) {
        jsonw_arr_end(w);
    }
}

static void openai_write_answer(const struct conv *c, struct jsonw *w, const struct conv_turn *t)
{
    const struct conv_part *marked = NULL;
    struct slice text = SLICE("");
    struct buf b;

    buf_init(&b, MESSAGE_BYTES_MAX);
    for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
        if (p->kind != CONV_TEXT && p->kind != CONV_REFUSAL) {
            continue;
        }
        if (text.n > 0) { /* A single text, which is usual, needs no copy. */
            buf_add_slice(&b, b.n == 0 ? text : SLICE(""));
            buf_add_slice(&b, p->text);
        }
        text = text.n > 0 ? buf_slice(&b) : p->text;
        marked = p->cache_breakpoint ? p : marked;
    }
    if (text.n > 0) {
        openai_write_content(c, w, text, marked);
    } else {
        jsonw_key(w, "content");
        jsonw_null(w);
    }
    buf_deinit(&b);
}

static void openai_write_assistant(const struct conv *c, const struct translate_target *to,
                                   struct jsonw *w, const struct conv_turn *t)
{
    bool calls = false;

    jsonw_obj(w);
    jsonw_kstr(w, "role", "assistant");
    if (openai_takes_reasoning_text(to->profile)) {
        openai_write_reasoning(w, t, to->profile->replays_reasoning);
    }
    if (to->profile->reasoning_details) {
        openai_write_details(to->profile, w, t);
    }
    openai_write_answer(c, w, t);
    for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
        if (p->kind != CONV_CALL) {
            continue;
        }
        if (!calls) {
            jsonw_key(w, "tool_calls");
            jsonw_arr(w);
            calls = true;
        }
        openai_write_call(to, w, p);
    }
    if (calls) {
        jsonw_arr_end(w);
    }
    jsonw_obj_end(w);
}

int openai_write_messages(struct conv *c, const struct translate_target *to, struct jsonw *w)
{
    int rv = 0;

    jsonw_key(w, "messages");
    jsonw_arr(w);
    for (const struct conv_turn *t = c->turns; t != NULL && rv == 0; t = t->next) {
        if (t->role != CONV_ASSISTANT) {
            rv = openai_write_user(c, w, t);
        } else {
            openai_write_assistant(c, to, w, t);
        }
    }
    jsonw_arr_end(w);
    return rv;
}
