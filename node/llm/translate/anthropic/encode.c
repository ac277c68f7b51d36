/* Encodes responses for a client of Anthropic's Messages API. */
#include "base/jsonw.h"
#include "node/llm/translate/anthropic/anthropic.h"

static const char *anthropic_reason(enum stop_reason end)
{
    switch (end) {
    case STOP_REASON_SEQUENCE:
        return "stop_sequence";
    case STOP_REASON_LENGTH:
    case STOP_REASON_UNKNOWN: /* Clients treat this reason as an incomplete response. */
        return "max_tokens";
    case STOP_REASON_TOOL_CALLS:
        return "tool_use";
    case STOP_REASON_REFUSED:
        return "refusal";
    case STOP_REASON_PAUSED:
        return "pause_turn";
    case STOP_REASON_STOP:
        break;
    }
    return "end_turn";
}

/* The schema requires these members even where there is nothing to report. */
static JSONW_INLINE void anthropic_null(struct jsonw *w, const char *key)
{
    jsonw_key(w, key);
    jsonw_null(w);
}

/* In this dialect, input_tokens excludes cache reads and writes. */
static void anthropic_usage(struct jsonw *w, const struct chat_usage *u, struct slice cost,
                            bool is_delta)
{
    uint64_t cached = u->cache_read_tokens + u->cache_write_tokens;

    jsonw_key(w, "usage");
    jsonw_obj(w);
    jsonw_ku64(w, "input_tokens", u->input_tokens > cached ? u->input_tokens - cached : 0);
    jsonw_ku64(w, "cache_creation_input_tokens", u->cache_write_tokens);
    jsonw_ku64(w, "cache_read_input_tokens", u->cache_read_tokens);
    jsonw_ku64(w, "output_tokens", u->output_tokens);
    anthropic_null(w, "output_tokens_details");
    anthropic_null(w, "server_tool_use");
    if (!is_delta) {
        anthropic_null(w, "cache_creation");
        anthropic_null(w, "inference_geo");
        anthropic_null(w, "service_tier");
        anthropic_null(w, "speed");
    }
    conv_write_number(w, "cost", cost);
    jsonw_obj_end(w);
}

static void anthropic_head(const struct translate *t, struct jsonw *w)
{
    jsonw_kstr(w, "id", arena_join(t->arena, SLICE("msg_"), slice_str(t->id)));
    jsonw_kstr(w, "type", "message");
    jsonw_kstr(w, "role", "assistant");
    jsonw_kslice(w, "model", t->model);
    anthropic_null(w, "container");
    anthropic_null(w, "diagnostics");
}

static void anthropic_stop(struct jsonw *w, enum stop_reason end, struct slice text)
{
    jsonw_kstr(w, "stop_reason", anthropic_reason(end));
    jsonw_key(w, "stop_sequence");
    if (end == STOP_REASON_SEQUENCE) {
        jsonw_slice(w, text);
    } else {
        jsonw_null(w);
    }
    if (end == STOP_REASON_REFUSED && text.n > 0) {
        jsonw_key(w, "stop_details");
        jsonw_obj(w);
        jsonw_kstr(w, "type", "refusal");
        jsonw_key(w, "category");
        jsonw_null(w);
        jsonw_kslice(w, "explanation", text);
        jsonw_obj_end(w);
    } else {
        anthropic_null(w, "stop_details");
    }
}

/* Claude generates no images, so this is the block that requests use. */
static void anthropic_image(struct jsonw *w, struct slice mime, struct slice base64)
{
    jsonw_kstr(w, "type", "image");
    jsonw_key(w, "source");
    jsonw_obj(w);
    jsonw_kstr(w, "type", "base64");
    jsonw_kslice(w, "media_type", mime);
    jsonw_kslice(w, "data", base64);
    jsonw_obj_end(w);
}

/* Claude accepts its redacted reasoning back only in a block of this type. */
static bool anthropic_is_redacted(bool redacted, enum conv_vendor vendor)
{
    return redacted && vendor == CONV_VENDOR_ANTHROPIC;
}

static void anthropic_redacted(struct jsonw *w, struct slice data)
{
    jsonw_kstr(w, "type", "redacted_thinking");
    jsonw_kslice(w, "data", data);
}

/* --- streams --- */

static void anthropic_event(struct translate *t, struct jsonw *w, const char *type)
{
    buf_add_str(&t->out, "event: ");
    buf_add_str(&t->out, type);
    buf_add_str(&t->out, "\ndata: ");
    jsonw_init(w, &t->out);
    jsonw_obj(w);
    jsonw_kstr(w, "type", type);
}

static void anthropic_event_end(struct translate *t, struct jsonw *w)
{
    jsonw_obj_end(w);
    buf_add_str(&t->out, "\n\n");
}

static void anthropic_encode_start(struct translate *t)
{
    const struct chat_usage early = {.input_tokens = t->early_input,
                                     .cache_read_tokens = t->early_cached};
    struct jsonw w;

    anthropic_event(t, &w, "message_start");
    jsonw_key(&w, "message");
    jsonw_obj(&w);
    anthropic_head(t, &w);
    jsonw_key(&w, "content");
    jsonw_arr(&w);
    jsonw_arr_end(&w);
    jsonw_key(&w, "stop_reason");
    jsonw_null(&w);
    jsonw_key(&w, "stop_sequence");
    jsonw_null(&w);
    anthropic_null(&w, "stop_details");
    /* Most providers report usage only at the end. */
    anthropic_usage(&w, &early, SLICE(""), false);
    jsonw_obj_end(&w);
    anthropic_event_end(t, &w);
}

static void anthropic_encode_open(struct translate *t, const struct emit_event *s)
{
    struct jsonw w;

    anthropic_event(t, &w, "content_block_start");
    jsonw_ku64(&w, "index", t->n_parts - (s->kind != EMIT_OPEN));
    jsonw_key(&w, "content_block");
    jsonw_obj(&w);
    if (s->part == CONV_IMAGE) {
        anthropic_image(&w, t->choices[0].mime, s->text);
    } else if (s->part == CONV_CALL) {
        jsonw_kstr(&w, "type", "tool_use");
        jsonw_kslice(&w, "id", s->id);
        jsonw_kslice(&w, "name", s->name);
        jsonw_key(&w, "input");
        jsonw_obj(&w);
        jsonw_obj_end(&w);
    } else if (anthropic_is_redacted(s->redacted, s->vendor)) {
        anthropic_redacted(&w, s->signature);
    } else if (s->part == CONV_THINKING) {
        jsonw_kstr(&w, "type", "thinking");
        jsonw_kstr(&w, "thinking", "");
        jsonw_kstr(&w, "signature", "");
    } else {
        jsonw_kstr(&w, "type", "text");
        jsonw_kstr(&w, "text", "");
    }
    jsonw_obj_end(&w);
    anthropic_event_end(t, &w);
}

static void anthropic_delta(struct translate *t, const char *type, const char *key,
                            struct slice text)
{
    struct jsonw w;

    anthropic_event(t, &w, "content_block_delta");
    jsonw_ku64(&w, "index", t->n_parts - 1);
    jsonw_key(&w, "delta");
    jsonw_obj(&w);
    jsonw_kstr(&w, "type", type);
    jsonw_kslice(&w, key, text);
    jsonw_obj_end(&w);
    anthropic_event_end(t, &w);
}

static void anthropic_encode_delta(struct translate *t, const struct emit_event *s)
{
    if (s->part == CONV_CALL) {
        anthropic_delta(t, "input_json_delta", "partial_json", s->text);
    } else if (s->part == CONV_THINKING) {
        anthropic_delta(t, "thinking_delta", "thinking", s->text);
    } else if (s->part == CONV_IMAGE) { /* An image has no deltas, so its block starts here. */
        anthropic_encode_open(t, s);
    } else {
        anthropic_delta(t, "text_delta", "text", s->text);
    }
}

/* Web citations get a placeholder `encrypted_index`, which strip.c removes on the next turn. */
static void anthropic_citation(struct jsonw *w, const struct citation *s)
{
    static const char *const types[] = {[CITATION_WEB] = "web_search_result_location",
                                        [CITATION_CHARS] = "char_location",
                                        [CITATION_PAGES] = "page_location",
                                        [CITATION_BLOCKS] = "content_block_location"};
    static const char *const range_start[] = {[CITATION_CHARS] = "start_char_index",
                                              [CITATION_PAGES] = "start_page_number",
                                              [CITATION_BLOCKS] = "start_block_index"};
    static const char *const ends[] = {[CITATION_CHARS] = "end_char_index",
                                       [CITATION_PAGES] = "end_page_number",
                                       [CITATION_BLOCKS] = "end_block_index"};

    jsonw_obj(w);
    jsonw_kstr(w, "type", types[s->location]);
    jsonw_kslice(w, "cited_text", s->quote);
    jsonw_kslice(w, s->location == CITATION_WEB ? "title" : "document_title", s->title);
    if (s->location == CITATION_WEB) {
        jsonw_kslice(w, "url", s->url);
        jsonw_kstr(w, "encrypted_index", "quorate-none");
    } else {
        jsonw_ki64(w, "document_index", s->document);
        jsonw_ki64(w, range_start[s->location], s->range_start);
        jsonw_ki64(w, ends[s->location], s->range_end);
    }
    jsonw_obj_end(w);
}

static void anthropic_encode_citation(struct translate *t, const struct emit_event *s)
{
    struct jsonw w;

    anthropic_event(t, &w, "content_block_delta");
    jsonw_ku64(&w, "index", t->n_parts - 1);
    jsonw_key(&w, "delta");
    jsonw_obj(&w);
    jsonw_kstr(&w, "type", "citations_delta");
    jsonw_key(&w, "citation");
    anthropic_citation(&w, s->citation);
    jsonw_obj_end(&w);
    anthropic_event_end(t, &w);
}

static void anthropic_encode_close(struct translate *t, const struct emit_event *s)
{
    struct jsonw w;

    if (s->redacted) { /* The type of the block depends on the vendor, which is known only now. */
        anthropic_encode_open(t, s);
    }
    if (s->part == CONV_THINKING && !anthropic_is_redacted(s->redacted, s->vendor)) {
        anthropic_delta(t, "signature_delta", "signature",
                        anthropic_signature(t->arena, s->vendor, s->signature));
    }
    anthropic_event(t, &w, "content_block_stop");
    jsonw_ku64(&w, "index", t->n_parts - 1);
    anthropic_event_end(t, &w);
}

static void anthropic_encode_end(struct translate *t)
{
    struct jsonw w;

    anthropic_event(t, &w, "message_delta");
    jsonw_key(&w, "delta");
    jsonw_obj(&w);
    anthropic_stop(&w, emit_end_with_refusal(&t->choices[0]), t->choices[0].end_text);
    anthropic_null(&w, "container");
    jsonw_obj_end(&w);
    anthropic_usage(&w, t->usage, t->cost, true);
    anthropic_event_end(t, &w);
    anthropic_event(t, &w, "message_stop");
    anthropic_event_end(t, &w);
}

void anthropic_encode(struct translate *t, const struct emit_event *s)
{
    if (s->choice > 0) {
        return; /* This dialect has only one choice. */
    }
    switch (s->kind) {
    case EMIT_START:
        anthropic_encode_start(t);
        return;
    case EMIT_OPEN:
        if (s->part != CONV_IMAGE && !s->redacted) {
            anthropic_encode_open(t, s);
        }
        return;
    case EMIT_DELTA:
        anthropic_encode_delta(t, s);
        return;
    case EMIT_CITATION:
        anthropic_encode_citation(t, s);
        return;
    case EMIT_CLOSE:
        anthropic_encode_close(t, s);
        return;
    case EMIT_FINISH: /* The stop reason is sent at the end, with the usage. */
        return;
    case EMIT_END:
        anthropic_encode_end(t);
        return;
    }
}

/* --- non-streaming responses --- */

static void anthropic_whole_part(const struct translate *t, struct jsonw *w,
                                 const struct output_part *p)
{
    jsonw_obj(w);
    switch (p->kind) {
    case CONV_CALL:
        jsonw_kstr(w, "type", "tool_use");
        jsonw_kslice(w, "id", p->id);
        jsonw_kslice(w, "name", p->name);
        conv_write_args(w, "input", buf_slice(&p->text));
        break;
    case CONV_THINKING:
        if (anthropic_is_redacted(p->redacted, p->vendor)) {
            anthropic_redacted(w, p->signature);
            break;
        }
        jsonw_kstr(w, "type", "thinking");
        jsonw_kslice(w, "thinking", buf_slice(&p->text));
        jsonw_kslice(w, "signature", anthropic_signature(t->arena, p->vendor, p->signature));
        break;
    case CONV_IMAGE:
        anthropic_image(w, p->mime, buf_slice(&p->text));
        break;
    case CONV_TEXT:
    case CONV_REFUSAL:
    case CONV_FILE:
    case CONV_AUDIO:
    case CONV_RESULT:
        jsonw_kstr(w, "type", "text");
        jsonw_kslice(w, "text", buf_slice(&p->text));
        if (p->citations != NULL) {
            jsonw_key(w, "citations");
            jsonw_arr(w);
            for (const struct citation *s = p->citations; s != NULL; s = s->next) {
                anthropic_citation(w, s);
            }
            jsonw_arr_end(w);
        }
        break;
    }
    jsonw_obj_end(w);
}

void anthropic_encode_document(struct translate *t, struct jsonw *w)
{
    jsonw_obj(w);
    anthropic_head(t, w);
    jsonw_key(w, "content");
    jsonw_arr(w);
    for (const struct output_part *p = t->parts; p != NULL; p = p->next) {
        if (p->choice == 0) {
            anthropic_whole_part(t, w, p);
        }
    }
    jsonw_arr_end(w);
    anthropic_stop(w, emit_end_with_refusal(&t->choices[0]), t->choices[0].end_text);
    anthropic_usage(w, t->usage, t->cost, false);
    jsonw_obj_end(w);
}
