/* Encodes responses for a Gemini client. Stream chunks have the shape of a complete response. */
#include "base/limits.h"
#include "node/llm/translate/gemini/gemini.h"

static const char *gemini_reason(enum stop_reason end)
{
    switch (end) {
    case STOP_REASON_LENGTH:
        return "MAX_TOKENS";
    case STOP_REASON_REFUSED:
        return "SAFETY";
    case STOP_REASON_PAUSED:
    case STOP_REASON_UNKNOWN:
        return "OTHER";
    case STOP_REASON_STOP:
    case STOP_REASON_SEQUENCE:
    case STOP_REASON_TOOL_CALLS: /* Gemini also reports STOP after tool calls. */
        break;
    }
    return "STOP";
}

static void gemini_finish(struct jsonw *w, const struct choice_state *c)
{
    jsonw_kstr(w, "finishReason", gemini_reason(emit_end_with_refusal(c)));
    if (c->end_text.n > 0 && (c->end == STOP_REASON_REFUSED || c->end == STOP_REASON_UNKNOWN)) {
        jsonw_kslice(w, "finishMessage", c->end_text);
    }
}

/* In this dialect, candidatesTokenCount excludes reasoning tokens. */
static void gemini_usage(const struct translate *t, struct jsonw *w)
{
    const struct chat_usage *u = t->usage;
    uint64_t reasoning = 0;

    for (size_t i = 0; i < u->n_parts; i++) {
        reasoning += u->parts[i].tokens[BUCKET_REASONING];
    }
    reasoning = reasoning < u->output_tokens ? reasoning : u->output_tokens;
    jsonw_key(w, "usageMetadata");
    jsonw_obj(w);
    jsonw_ku64(w, "promptTokenCount", u->input_tokens);
    jsonw_ku64(w, "candidatesTokenCount", u->output_tokens - reasoning);
    if (reasoning > 0) {
        jsonw_ku64(w, "thoughtsTokenCount", reasoning);
    }
    if (u->cache_read_tokens > 0) {
        jsonw_ku64(w, "cachedContentTokenCount", u->cache_read_tokens);
    }
    jsonw_ku64(w, "totalTokenCount", u->input_tokens + u->output_tokens);
    conv_write_number(w, "cost", t->cost);
    jsonw_obj_end(w);
}

static void gemini_tail(const struct translate *t, struct jsonw *w)
{
    jsonw_kslice(w, "modelVersion", t->model);
    jsonw_kstr(w, "responseId", t->id);
}

/* --- parts --- */

static void gemini_part_signature(const struct translate *t, struct jsonw *w,
                                  enum conv_vendor vendor, bool redacted, struct slice signature)
{
    if (signature.n > 0) {
        jsonw_kslice(w, "thoughtSignature",
                     gemini_signature(t->arena, vendor, redacted, signature));
    }
}

static void gemini_part_text(struct jsonw *w, enum conv_kind kind, struct slice text)
{
    jsonw_kslice(w, "text", text);
    if (kind == CONV_THINKING) {
        jsonw_kbool(w, "thought", true);
    }
}

/* Gemini rejects a turn whose first tool call has no signature. The placeholder lets a Gemini model
 * continue this conversation later. */
static void gemini_part_unsigned(struct jsonw *w, struct slice signature, bool first)
{
    if (signature.n == 0 && first) {
        jsonw_kstr(w, "thoughtSignature", GEMINI_SIGNATURE_PLACEHOLDER);
    }
}

static void gemini_part_call(struct jsonw *w, struct slice id, struct slice name, struct slice args)
{
    jsonw_key(w, "functionCall");
    jsonw_obj(w);
    jsonw_kslice(w, "id", id);
    jsonw_kslice(w, "name", name);
    conv_write_args(w, "args", args);
    jsonw_obj_end(w);
}

static void gemini_part_image(struct jsonw *w, struct slice mime, struct slice data)
{
    jsonw_key(w, "inlineData");
    jsonw_obj(w);
    jsonw_kslice(w, "mimeType", mime);
    jsonw_kslice(w, "data", data);
    jsonw_obj_end(w);
}

/* --- streams --- */

/* Opens a chunk up to its single part. The caller writes the part's members. */
static void gemini_chunk(struct translate *t, struct jsonw *w, unsigned choice)
{
    buf_add_str(&t->out, "data: ");
    jsonw_init(w, &t->out);
    jsonw_obj(w);
    jsonw_key(w, "candidates");
    jsonw_arr(w);
    jsonw_obj(w);
    jsonw_ku64(w, "index", choice);
    jsonw_key(w, "content");
    jsonw_obj(w);
    jsonw_kstr(w, "role", "model");
    jsonw_key(w, "parts");
    jsonw_arr(w);
    jsonw_obj(w);
}

static void gemini_chunk_parts_end(struct jsonw *w)
{
    jsonw_obj_end(w);
    jsonw_arr_end(w);
    jsonw_obj_end(w);
}

static void gemini_chunk_end(struct translate *t, struct jsonw *w, bool last)
{
    jsonw_obj_end(w);
    jsonw_arr_end(w);
    if (last) {
        gemini_usage(t, w);
    }
    gemini_tail(t, w);
    jsonw_obj_end(w);
    buf_add_str(&t->out, "\r\n\r\n");
}

static void gemini_encode_delta(struct translate *t, const struct emit_event *s)
{
    struct jsonw w;

    if (s->part == CONV_CALL) {
        return; /* A tool call is sent when it is complete. */
    }
    gemini_chunk(t, &w, s->choice);
    if (s->part == CONV_IMAGE) {
        gemini_part_image(&w, t->choices[s->choice].mime, s->text);
    } else {
        gemini_part_text(&w, s->part, s->text);
    }
    gemini_chunk_parts_end(&w);
    if (s->token_logprobs.n > 0) {
        jsonw_key(&w, "logprobsResult");
        logprobs_write_google(&w, s->token_logprobs);
    }
    gemini_chunk_end(t, &w, false);
}

static void gemini_encode_close(struct translate *t, const struct emit_event *s)
{
    const struct output_part *part = t->choices[s->choice].part;
    struct jsonw w;

    if (s->part != CONV_CALL && (s->part != CONV_THINKING || s->signature.n == 0)) {
        return;
    }
    gemini_chunk(t, &w, s->choice);
    if (s->part == CONV_CALL) {
        gemini_part_call(&w, part->id, part->name, buf_slice(&part->text));
        gemini_part_unsigned(&w, s->signature, t->choices[s->choice].n_calls == 1);
    } else {
        gemini_part_text(&w, s->part, SLICE(""));
    }
    gemini_part_signature(t, &w, s->vendor, s->redacted, s->signature);
    gemini_chunk_parts_end(&w);
    gemini_chunk_end(t, &w, false);
}

/* Sends each choice's finish reason. The last chunk also carries the usage. */
static void gemini_encode_end(struct translate *t)
{
    unsigned last = 0;
    struct jsonw w;

    for (unsigned i = 0; i < CONV_CHOICES_MAX; i++) {
        last = t->choices[i].finished ? i : last;
    }
    for (unsigned i = 0; i <= last; i++) {
        if (t->choices[i].finished) {
            gemini_chunk(t, &w, i);
            gemini_part_text(&w, CONV_TEXT, SLICE(""));
            gemini_chunk_parts_end(&w);
            gemini_finish(&w, &t->choices[i]);
            gemini_encode_citations(t, i, &w);
            gemini_chunk_end(t, &w, i == last);
        }
    }
}

void gemini_encode(struct translate *t, const struct emit_event *s)
{
    switch (s->kind) {
    case EMIT_START: /* This dialect has no events for starting a response or a part. */
    case EMIT_OPEN:
    case EMIT_CITATION: /* Citations and finish reasons are sent at the end. */
    case EMIT_FINISH:
        return;
    case EMIT_DELTA:
        gemini_encode_delta(t, s);
        return;
    case EMIT_CLOSE:
        gemini_encode_close(t, s);
        return;
    case EMIT_END:
        gemini_encode_end(t);
        return;
    }
}

/* --- non-streaming responses --- */

static void gemini_whole_part(const struct translate *t, struct jsonw *w,
                              const struct output_part *p, bool first)
{
    struct slice text = buf_slice(&p->text);

    jsonw_obj(w);
    if (p->kind == CONV_CALL) {
        gemini_part_call(w, p->id, p->name, text);
        gemini_part_unsigned(w, p->signature, first);
    } else if (p->kind == CONV_IMAGE) {
        gemini_part_image(w, p->mime, text);
    } else {
        gemini_part_text(w, p->kind, text);
    }
    gemini_part_signature(t, w, p->vendor, p->redacted, p->signature);
    jsonw_obj_end(w);
}

static void gemini_whole_logprobs(const struct translate *t, unsigned choice, struct jsonw *w)
{
    struct buf b;

    if (!t->logprobs) {
        return;
    }
    buf_init(&b, UPSTREAM_JSON_BYTES_MAX);
    for (const struct output_part *p = t->parts; p != NULL; p = p->next) {
        if (p->choice == choice && p->token_logprobs.n > 0) {
            buf_add_str(&b, b.n > 0 ? "," : "");
            buf_add_slice(&b, buf_slice(&p->token_logprobs));
        }
    }
    if (b.n > 0) {
        jsonw_key(w, "logprobsResult");
        logprobs_write_google(w, buf_slice(&b));
    }
    buf_deinit(&b);
}

void gemini_encode_document(struct translate *t, struct jsonw *w)
{
    jsonw_obj(w);
    jsonw_key(w, "candidates");
    jsonw_arr(w);
    for (unsigned i = 0; i < CONV_CHOICES_MAX; i++) {
        bool called = false;
        if (!t->choices[i].finished) {
            continue;
        }
        jsonw_obj(w);
        jsonw_ku64(w, "index", i);
        jsonw_key(w, "content");
        jsonw_obj(w);
        jsonw_kstr(w, "role", "model");
        jsonw_key(w, "parts");
        jsonw_arr(w);
        for (const struct output_part *p = t->parts; p != NULL; p = p->next) {
            if (p->choice == i) {
                gemini_whole_part(t, w, p, !called);
                called = called || p->kind == CONV_CALL;
            }
        }
        jsonw_arr_end(w);
        jsonw_obj_end(w);
        gemini_finish(w, &t->choices[i]);
        gemini_encode_citations(t, i, w);
        gemini_whole_logprobs(t, i, w);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    gemini_usage(t, w);
    gemini_tail(t, w);
    jsonw_obj_end(w);
}
