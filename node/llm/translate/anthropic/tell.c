/* What a client of Messages is told: its events, or a whole message. */
#include "node/llm/translate/anthropic/anthropic.h"

static const char *anthropic_reason(enum say_end end)
{
    switch (end) {
    case SAY_END_SEQUENCE:
        return "stop_sequence";
    case SAY_END_LENGTH:
        return "max_tokens";
    case SAY_END_CALLS:
        return "tool_use";
    case SAY_END_REFUSED:
        return "refusal";
    case SAY_END_PAUSED:
        return "pause_turn";
    case SAY_END_STOP:
        break;
    }
    return "end_turn";
}

/* Here a prompt's tokens do not hold those from and for the cache. */
static void anthropic_usage(const struct translate *t, struct jsonw *w, bool known)
{
    const struct chat_usage *u = t->usage;
    uint64_t cached = u->cache_read_tokens + u->cache_write_tokens;

    jsonw_key(w, "usage");
    jsonw_obj(w);
    jsonw_ku64(w, "input_tokens", known && u->input_tokens > cached ? u->input_tokens - cached : 0);
    jsonw_ku64(w, "cache_creation_input_tokens", known ? u->cache_write_tokens : 0);
    jsonw_ku64(w, "cache_read_input_tokens", known ? u->cache_read_tokens : 0);
    jsonw_ku64(w, "output_tokens", known ? u->output_tokens : 0);
    conv_write_number(w, "cost", known ? t->cost : SLICE(""));
    jsonw_obj_end(w);
}

static void anthropic_head(const struct translate *t, struct jsonw *w)
{
    jsonw_kstr(w, "id", arena_join(t->arena, SLICE("msg_"), slice_str(t->id)));
    jsonw_kstr(w, "type", "message");
    jsonw_kstr(w, "role", "assistant");
    jsonw_kslice(w, "model", t->model);
}

static void anthropic_stop(struct jsonw *w, enum say_end end, struct slice text)
{
    jsonw_kstr(w, "stop_reason", anthropic_reason(end));
    jsonw_key(w, "stop_sequence");
    if (end == SAY_END_SEQUENCE) {
        jsonw_slice(w, text);
    } else {
        jsonw_null(w);
    }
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

static void anthropic_tell_start(struct translate *t)
{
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
    anthropic_usage(t, &w, false); /* Others tell it at the end. */
    jsonw_obj_end(&w);
    anthropic_event_end(t, &w);
}

static void anthropic_tell_open(struct translate *t, const struct say *s)
{
    struct jsonw w;

    anthropic_event(t, &w, "content_block_start");
    jsonw_ku64(&w, "index", t->n_parts);
    jsonw_key(&w, "content_block");
    jsonw_obj(&w);
    if (s->part == CONV_CALL) {
        jsonw_kstr(&w, "type", "tool_use");
        jsonw_kslice(&w, "id", s->id);
        jsonw_kslice(&w, "name", s->name);
        jsonw_key(&w, "input");
        jsonw_obj(&w);
        jsonw_obj_end(&w);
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

static void anthropic_tell_more(struct translate *t, const struct say *s)
{
    if (s->part == CONV_CALL) {
        anthropic_delta(t, "input_json_delta", "partial_json", s->text);
    } else if (s->part == CONV_THINKING) {
        anthropic_delta(t, "thinking_delta", "thinking", s->text);
    } else if (s->part != CONV_IMAGE) { /* It has no place for pictures that a model made. */
        anthropic_delta(t, "text_delta", "text", s->text);
    }
}

/* Sources of others have no index that Anthropic could read: see strip.c. */
static void anthropic_source(struct jsonw *w, const struct say_source *s)
{
    static const char *const types[] = {[SAY_PLACE_WEB] = "web_search_result_location",
                                        [SAY_PLACE_CHARS] = "char_location",
                                        [SAY_PLACE_PAGES] = "page_location",
                                        [SAY_PLACE_BLOCKS] = "content_block_location"};
    static const char *const begins[] = {[SAY_PLACE_CHARS] = "start_char_index",
                                         [SAY_PLACE_PAGES] = "start_page_number",
                                         [SAY_PLACE_BLOCKS] = "start_block_index"};
    static const char *const ends[] = {[SAY_PLACE_CHARS] = "end_char_index",
                                       [SAY_PLACE_PAGES] = "end_page_number",
                                       [SAY_PLACE_BLOCKS] = "end_block_index"};

    jsonw_obj(w);
    jsonw_kstr(w, "type", types[s->place]);
    jsonw_kslice(w, "cited_text", s->quote);
    jsonw_kslice(w, s->place == SAY_PLACE_WEB ? "title" : "document_title", s->title);
    if (s->place == SAY_PLACE_WEB) {
        jsonw_kslice(w, "url", s->url);
        jsonw_kstr(w, "encrypted_index", "quorate-none");
    } else {
        jsonw_ki64(w, "document_index", s->document);
        jsonw_ki64(w, begins[s->place], s->begins);
        jsonw_ki64(w, ends[s->place], s->finishes);
    }
    jsonw_obj_end(w);
}

static void anthropic_tell_source(struct translate *t, const struct say *s)
{
    struct jsonw w;

    anthropic_event(t, &w, "content_block_delta");
    jsonw_ku64(&w, "index", t->n_parts - 1);
    jsonw_key(&w, "delta");
    jsonw_obj(&w);
    jsonw_kstr(&w, "type", "citations_delta");
    jsonw_key(&w, "citation");
    anthropic_source(&w, s->source);
    jsonw_obj_end(&w);
    anthropic_event_end(t, &w);
}

static void anthropic_tell_close(struct translate *t, const struct say *s)
{
    struct jsonw w;

    if (s->part == CONV_THINKING) {
        anthropic_delta(t, "signature_delta", "signature",
                        anthropic_sign(t->arena, s->maker, s->sign));
    }
    anthropic_event(t, &w, "content_block_stop");
    jsonw_ku64(&w, "index", t->n_parts - 1);
    anthropic_event_end(t, &w);
}

static void anthropic_tell_end(struct translate *t)
{
    struct jsonw w;

    anthropic_event(t, &w, "message_delta");
    jsonw_key(&w, "delta");
    jsonw_obj(&w);
    anthropic_stop(&w, t->choices[0].end, t->choices[0].end_text);
    jsonw_obj_end(&w);
    anthropic_usage(t, &w, true);
    anthropic_event_end(t, &w);
    anthropic_event(t, &w, "message_stop");
    anthropic_event_end(t, &w);
}

void anthropic_tell(struct translate *t, const struct say *s)
{
    if (s->choice > 0) {
        return; /* It knows one answer alone. */
    }
    switch (s->kind) {
    case SAY_START:
        anthropic_tell_start(t);
        return;
    case SAY_OPEN:
        anthropic_tell_open(t, s);
        return;
    case SAY_MORE:
        anthropic_tell_more(t, s);
        return;
    case SAY_SOURCE:
        anthropic_tell_source(t, s);
        return;
    case SAY_CLOSE:
        anthropic_tell_close(t, s);
        return;
    case SAY_FINISH: /* With the usage, which comes later. */
        return;
    case SAY_END:
        anthropic_tell_end(t);
        return;
    }
}

/* --- whole --- */

static void anthropic_whole_part(const struct translate *t, struct jsonw *w, const struct said *p)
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
        jsonw_kstr(w, "type", "thinking");
        jsonw_kslice(w, "thinking", buf_slice(&p->text));
        jsonw_kslice(w, "signature", anthropic_sign(t->arena, p->maker, p->sign));
        break;
    case CONV_TEXT:
    case CONV_REFUSAL:
    case CONV_IMAGE:
    case CONV_FILE:
    case CONV_AUDIO:
    case CONV_RESULT:
        jsonw_kstr(w, "type", "text");
        jsonw_kslice(w, "text", buf_slice(&p->text));
        if (p->sources != NULL) {
            jsonw_key(w, "citations");
            jsonw_arr(w);
            for (const struct say_source *s = p->sources; s != NULL; s = s->next) {
                anthropic_source(w, s);
            }
            jsonw_arr_end(w);
        }
        break;
    }
    jsonw_obj_end(w);
}

void anthropic_tell_whole(struct translate *t, struct jsonw *w)
{
    jsonw_obj(w);
    anthropic_head(t, w);
    jsonw_key(w, "content");
    jsonw_arr(w);
    for (const struct said *p = t->said; p != NULL; p = p->next) {
        if (p->choice == 0 && p->kind != CONV_IMAGE) {
            anthropic_whole_part(t, w, p);
        }
    }
    jsonw_arr_end(w);
    anthropic_stop(w, t->choices[0].end, t->choices[0].end_text);
    anthropic_usage(t, w, true);
    jsonw_obj_end(w);
}
