/* What a client of chat completions is told: chunks, or a whole completion. */
#include "base/limits.h"
#include "node/llm/translate/openai/openai.h"

static const char *openai_reason(const struct translate *t, enum say_end end)
{
    switch (end) {
    case SAY_END_LENGTH:
        return "length";
    case SAY_END_CALLS:
        return t->functions ? "function_call" : "tool_calls";
    case SAY_END_REFUSED:
        return "content_filter";
    case SAY_END_STOP:
    case SAY_END_SEQUENCE:
    case SAY_END_PAUSED:
        break;
    }
    return "stop";
}

static void openai_head(const struct translate *t, struct jsonw *w, const char *object)
{
    jsonw_obj(w);
    jsonw_kstr(w, "id", t->id);
    jsonw_kstr(w, "object", object);
    jsonw_ki64(w, "created", t->now_s);
    jsonw_kslice(w, "model", t->model);
}

static void openai_usage(const struct translate *t, struct jsonw *w)
{
    const struct chat_usage *u = t->usage;
    uint64_t reasoning = 0;

    for (size_t i = 0; i < u->n_parts; i++) {
        reasoning += u->parts[i].tokens[BUCKET_REASONING];
    }
    jsonw_key(w, "usage");
    if (!u->known) {
        jsonw_null(w);
        return;
    }
    jsonw_obj(w);
    jsonw_ku64(w, "prompt_tokens", u->input_tokens);
    jsonw_ku64(w, "completion_tokens", u->output_tokens);
    jsonw_ku64(w, "total_tokens", u->input_tokens + u->output_tokens);
    jsonw_key(w, "prompt_tokens_details");
    jsonw_obj(w);
    jsonw_ku64(w, "cached_tokens", u->cache_read_tokens);
    jsonw_ku64(w, "cache_write_tokens", u->cache_write_tokens);
    jsonw_obj_end(w);
    jsonw_key(w, "completion_tokens_details");
    jsonw_obj(w);
    jsonw_ku64(w, "reasoning_tokens", reasoning);
    jsonw_obj_end(w);
    conv_write_number(w, "cost", t->cost);
    jsonw_obj_end(w);
}

/* --- streams --- */

/* Up to the inside of `delta`. All chunks of a choice begin alike: it is written once. */
static void openai_chunk(struct translate *t, struct jsonw *w, unsigned choice)
{
    struct saying *c = &t->choices[choice];
    size_t from = t->out.n;

    if (c->head.n > 0) {
        buf_add_slice(&t->out, c->head);
        *w = c->head_w;
        return;
    }
    buf_add_str(&t->out, "data: ");
    jsonw_init(w, &t->out);
    openai_head(t, w, "chat.completion.chunk");
    jsonw_key(w, "choices");
    jsonw_arr(w);
    jsonw_obj(w);
    jsonw_ki64(w, "index", choice);
    jsonw_key(w, "delta");
    jsonw_obj(w);
    c->head = arena_slice(t->arena, slice_of(t->out.p + from, t->out.n - from));
    c->head_w = *w;
}

static void openai_odds(struct jsonw *w, struct slice odds)
{
    jsonw_key(w, "logprobs");
    jsonw_obj(w);
    odds_write(w, "content", odds);
    jsonw_key(w, "refusal");
    jsonw_null(w);
    jsonw_obj_end(w);
}

/* Behind `delta` and what belongs beside it. */
static void openai_choice_end(const struct translate *t, struct jsonw *w, const char *reason)
{
    jsonw_key(w, "finish_reason");
    if (reason != NULL) {
        jsonw_str(w, reason);
    } else {
        jsonw_null(w);
    }
    jsonw_obj_end(w);
    jsonw_arr_end(w);
    if (t->include_usage) {
        jsonw_key(w, "usage");
        jsonw_null(w);
    }
    jsonw_obj_end(w);
    buf_add_str(w->out, "\n\n");
}

static void openai_chunk_end(const struct translate *t, struct jsonw *w, const char *reason)
{
    jsonw_obj_end(w);
    openai_choice_end(t, w, reason);
}

static void openai_tell_start(struct translate *t)
{
    struct jsonw w;

    openai_chunk(t, &w, 0);
    jsonw_kstr(&w, "role", "assistant");
    jsonw_kstr(&w, "content", "");
    openai_chunk_end(t, &w, NULL);
}

/* The older form knows one call, without an id. */
static void openai_tell_function(struct translate *t, const struct say *s)
{
    struct jsonw w;

    if (t->choices[s->choice].n_calls > 1) {
        return;
    }
    openai_chunk(t, &w, s->choice);
    jsonw_key(&w, "function_call");
    jsonw_obj(&w);
    if (s->kind == SAY_OPEN) {
        jsonw_kslice(&w, "name", s->name);
    }
    jsonw_kslice(&w, "arguments", s->kind == SAY_OPEN ? SLICE("") : s->text);
    jsonw_obj_end(&w);
    openai_chunk_end(t, &w, NULL);
}

static void openai_call_key(struct translate *t, struct jsonw *w, unsigned choice)
{
    jsonw_key(w, "tool_calls");
    jsonw_arr(w);
    jsonw_obj(w);
    jsonw_ku64(w, "index", t->choices[choice].n_calls - 1);
}

static void openai_tell_call(struct translate *t, const struct say *s)
{
    const char *kind = s->custom ? "custom" : "function";
    struct jsonw w;

    openai_chunk(t, &w, s->choice);
    openai_call_key(t, &w, s->choice);
    jsonw_kslice(&w, "id", s->id);
    jsonw_kstr(&w, "type", kind);
    jsonw_key(&w, kind);
    jsonw_obj(&w);
    jsonw_kslice(&w, "name", s->name);
    jsonw_kstr(&w, s->custom ? "input" : "arguments", "");
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    jsonw_arr_end(&w);
    openai_chunk_end(t, &w, NULL);
}

static void openai_image(struct jsonw *w, struct slice mime, struct slice base64)
{
    jsonw_key(w, "images"); /* OpenRouter's way: OpenAI's own chat has none. */
    jsonw_arr(w);
    jsonw_obj(w);
    jsonw_kstr(w, "type", "image_url");
    jsonw_key(w, "image_url");
    jsonw_obj(w);
    jsonw_key(w, "url");
    buf_printf(w->out, "\"data:%.*s;base64,", SLICE_FMT(mime));
    buf_add_slice(w->out, base64);
    buf_add_str(w->out, "\"");
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    jsonw_arr_end(w);
}

static void openai_call_piece(struct jsonw *w, bool custom, struct slice text)
{
    jsonw_key(w, custom ? "custom" : "function");
    jsonw_obj(w);
    jsonw_kslice(w, custom ? "input" : "arguments", text);
    jsonw_obj_end(w);
}

static void openai_tell_more(struct translate *t, const struct say *s)
{
    const struct saying *c = &t->choices[s->choice];
    struct jsonw w;

    openai_chunk(t, &w, s->choice);
    switch (s->part) {
    case CONV_THINKING:
        jsonw_kslice(&w, "reasoning_content", s->text);
        break;
    case CONV_REFUSAL:
        jsonw_kslice(&w, "refusal", s->text);
        break;
    case CONV_CALL:
        openai_call_key(t, &w, s->choice);
        openai_call_piece(&w, c->custom, s->text);
        jsonw_obj_end(&w);
        jsonw_arr_end(&w);
        break;
    case CONV_IMAGE:
        openai_image(&w, c->mime, s->text);
        break;
    case CONV_TEXT:
    case CONV_FILE:
    case CONV_AUDIO:
    case CONV_RESULT:
        jsonw_kslice(&w, "content", s->text);
        break;
    }
    if (s->odds.n > 0) {
        jsonw_obj_end(&w);
        openai_odds(&w, s->odds);
        openai_choice_end(t, &w, NULL);
        return;
    }
    openai_chunk_end(t, &w, NULL);
}

static void openai_tell_source(struct translate *t, const struct say *s)
{
    struct jsonw w;

    if (s->source->url.n == 0) {
        return; /* It knows those on the web alone. */
    }
    openai_chunk(t, &w, s->choice);
    jsonw_key(&w, "annotations");
    jsonw_arr(&w);
    openai_write_source(&w, s->source, false, 0);
    jsonw_arr_end(&w);
    openai_chunk_end(t, &w, NULL);
}

/* OpenRouter's form: clients give it back as it is. SDKs join pieces of one @index. */
static void openai_detail(struct jsonw *w, unsigned index, bool hidden, struct slice text,
                          struct slice sign, enum conv_maker maker)
{
    jsonw_obj(w);
    jsonw_kstr(w, "type", hidden ? "reasoning.encrypted" : "reasoning.text");
    if (!hidden) {
        jsonw_kslice(w, "text", text);
    }
    jsonw_kslice(w, hidden ? "data" : "signature", sign);
    jsonw_kstr(w, "format", openai_maker_name(maker));
    jsonw_ku64(w, "index", index);
    jsonw_obj_end(w);
}

static void openai_google(struct jsonw *w, struct slice sign)
{
    jsonw_key(w, "extra_content");
    jsonw_obj(w);
    jsonw_key(w, "google");
    jsonw_obj(w);
    jsonw_kslice(w, "thought_signature", sign);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

/* A part is over: what its maker wants to see again. */
static void openai_tell_sign(struct translate *t, const struct say *s)
{
    struct jsonw w;

    if (s->sign.n == 0 || (t->functions && s->part == CONV_CALL)) {
        return;
    }
    openai_chunk(t, &w, s->choice);
    if (s->part == CONV_CALL) {
        openai_call_key(t, &w, s->choice);
        openai_call_piece(&w, t->choices[s->choice].custom, SLICE("")); /* SDKs count on it. */
        openai_google(&w, s->sign);
        jsonw_obj_end(&w);
        jsonw_arr_end(&w);
    } else {
        jsonw_key(&w, "reasoning_details");
        jsonw_arr(&w);
        openai_detail(&w, t->choices[s->choice].n_details++, s->hidden, s->text, s->sign, s->maker);
        jsonw_arr_end(&w);
    }
    openai_chunk_end(t, &w, NULL);
}

static void openai_tell_finish(struct translate *t, const struct say *s)
{
    struct jsonw w;

    openai_chunk(t, &w, s->choice);
    openai_chunk_end(t, &w, openai_reason(t, s->end));
}

static void openai_tell_end(struct translate *t)
{
    struct jsonw w;

    if (t->include_usage || t->cost.n > 0) {
        buf_add_str(&t->out, "data: ");
        jsonw_init(&w, &t->out);
        openai_head(t, &w, "chat.completion.chunk");
        jsonw_key(&w, "choices");
        jsonw_arr(&w);
        jsonw_arr_end(&w);
        openai_usage(t, &w);
        jsonw_obj_end(&w);
        buf_add_str(&t->out, "\n\n");
    }
    buf_add_str(&t->out, "data: [DONE]\n\n");
}

void openai_tell(struct translate *t, const struct say *s)
{
    if (t->functions && s->part == CONV_CALL && (s->kind == SAY_OPEN || s->kind == SAY_MORE)) {
        openai_tell_function(t, s);
        return;
    }
    switch (s->kind) {
    case SAY_START:
        openai_tell_start(t);
        return;
    case SAY_OPEN:
        if (s->part == CONV_CALL) {
            openai_tell_call(t, s);
        }
        return;
    case SAY_MORE:
        openai_tell_more(t, s);
        return;
    case SAY_SOURCE:
        openai_tell_source(t, s);
        return;
    case SAY_CLOSE:
        openai_tell_sign(t, s);
        return;
    case SAY_FINISH:
        openai_tell_finish(t, s);
        return;
    case SAY_END:
        openai_tell_end(t);
        return;
    }
}

/* --- whole --- */

/* All texts of one kind, joined; null where there are none. */
static void openai_joined(const struct translate *t, struct jsonw *w, unsigned choice,
                          enum conv_kind kind, const char *key)
{
    struct buf b;

    buf_init(&b, UPSTREAM_JSON_BYTES_MAX);
    for (const struct said *p = t->said; p != NULL; p = p->next) {
        if (p->choice == choice && p->kind == kind) {
            buf_add_slice(&b, buf_slice(&p->text));
        }
    }
    if (b.n > 0) {
        jsonw_kslice(w, key, buf_slice(&b));
    } else if (kind != CONV_THINKING) {
        jsonw_key(w, key);
        jsonw_null(w);
    }
    buf_deinit(&b);
}

static void openai_whole_call(struct jsonw *w, const struct said *p)
{
    const char *kind = p->custom ? "custom" : "function";

    jsonw_obj(w);
    jsonw_kslice(w, "id", p->id);
    jsonw_kstr(w, "type", kind);
    jsonw_key(w, kind);
    jsonw_obj(w);
    jsonw_kslice(w, "name", p->name);
    jsonw_kslice(w, p->custom ? "input" : "arguments", buf_slice(&p->text));
    jsonw_obj_end(w);
    if (p->sign.n > 0) {
        openai_google(w, p->sign);
    }
    jsonw_obj_end(w);
}

/* The parts of one kind as a list; nothing where there are none. */
static void openai_listed(const struct translate *t, struct jsonw *w, unsigned choice,
                          enum conv_kind kind, const char *key)
{
    unsigned n_details = 0;
    bool any = false;

    for (const struct said *p = t->said; p != NULL; p = p->next) {
        if (p->choice != choice || p->kind != kind || (kind == CONV_THINKING && p->sign.n == 0)) {
            continue;
        }
        if (!any) {
            jsonw_key(w, key);
            jsonw_arr(w);
            any = true;
        }
        if (kind == CONV_CALL) {
            openai_whole_call(w, p);
        } else {
            openai_detail(w, n_details++, p->hidden, buf_slice(&p->text), p->sign, p->maker);
        }
    }
    if (any) {
        jsonw_arr_end(w);
    }
}

static void openai_whole_sources(const struct translate *t, struct jsonw *w, unsigned choice)
{
    bool any = false;

    for (const struct said *p = t->said; p != NULL; p = p->next) {
        for (const struct say_source *s = p->sources; s != NULL; s = s->next) {
            if (p->choice != choice || s->url.n == 0) {
                continue;
            }
            if (!any) {
                jsonw_key(w, "annotations");
                jsonw_arr(w);
                any = true;
            }
            openai_write_source(w, s, false, 0);
        }
    }
    if (any) {
        jsonw_arr_end(w);
    }
}

static void openai_whole_function(const struct translate *t, struct jsonw *w, unsigned choice)
{
    const struct said *p = t->said;

    while (p != NULL && (p->choice != choice || p->kind != CONV_CALL)) {
        p = p->next;
    }
    if (p != NULL) {
        jsonw_key(w, "function_call");
        jsonw_obj(w);
        jsonw_kslice(w, "name", p->name);
        jsonw_kslice(w, "arguments", buf_slice(&p->text));
        jsonw_obj_end(w);
    }
}

static void openai_whole_odds(const struct translate *t, struct jsonw *w, unsigned choice)
{
    struct buf b;

    buf_init(&b, UPSTREAM_JSON_BYTES_MAX);
    for (const struct said *p = t->logprobs ? t->said : NULL; p != NULL; p = p->next) {
        if (p->choice == choice && p->odds.n > 0) {
            buf_add_str(&b, b.n > 0 ? "," : "");
            buf_add_slice(&b, buf_slice(&p->odds));
        }
    }
    if (b.n > 0) {
        openai_odds(w, buf_slice(&b));
    } else {
        jsonw_key(w, "logprobs");
        jsonw_null(w);
    }
    buf_deinit(&b);
}

static void openai_whole_choice(const struct translate *t, struct jsonw *w, unsigned choice)
{
    jsonw_obj(w);
    jsonw_ki64(w, "index", choice);
    jsonw_key(w, "message");
    jsonw_obj(w);
    jsonw_kstr(w, "role", "assistant");
    openai_joined(t, w, choice, CONV_TEXT, "content");
    openai_joined(t, w, choice, CONV_REFUSAL, "refusal");
    openai_joined(t, w, choice, CONV_THINKING, "reasoning_content");
    openai_listed(t, w, choice, CONV_THINKING, "reasoning_details");
    if (t->functions) {
        openai_whole_function(t, w, choice);
    } else {
        openai_listed(t, w, choice, CONV_CALL, "tool_calls");
    }
    for (const struct said *p = t->said; p != NULL; p = p->next) {
        if (p->choice == choice && p->kind == CONV_IMAGE) {
            openai_image(w, p->mime, buf_slice(&p->text));
            break;
        }
    }
    openai_whole_sources(t, w, choice);
    jsonw_obj_end(w);
    openai_whole_odds(t, w, choice);
    jsonw_kstr(w, "finish_reason", openai_reason(t, t->choices[choice].end));
    jsonw_obj_end(w);
}

void openai_tell_whole(struct translate *t, struct jsonw *w)
{
    openai_head(t, w, "chat.completion");
    jsonw_key(w, "system_fingerprint"); /* Some clients refuse an answer without it. */
    jsonw_null(w);
    jsonw_key(w, "choices");
    jsonw_arr(w);
    for (unsigned i = 0; i < CONV_CHOICES_MAX; i++) {
        if (t->choices[i].finished) {
            openai_whole_choice(t, w, i);
        }
    }
    jsonw_arr_end(w);
    openai_usage(t, w);
    jsonw_obj_end(w);
}
