/* What a client of the Responses API is told: the whole life of an answer in numbered events, or
 * the answer as one document. SDKs and Codex need nearly all of them. */
#include "node/llm/translate/openai/openai.h"
#include "node/llm/translate/responses/responses.h"

/* --- the answer itself --- */

static void responses_usage(const struct translate *t, struct jsonw *w)
{
    const struct chat_usage *u = t->usage;
    uint64_t reasoning = 0;

    for (size_t i = 0; i < u->n_parts; i++) {
        reasoning += u->parts[i].tokens[BUCKET_REASONING];
    }
    jsonw_obj(w);
    jsonw_ku64(w, "input_tokens", u->input_tokens);
    jsonw_key(w, "input_tokens_details");
    jsonw_obj(w);
    jsonw_ku64(w, "cached_tokens", u->cache_read_tokens);
    jsonw_ku64(w, "cache_write_tokens", u->cache_write_tokens);
    jsonw_obj_end(w);
    jsonw_ku64(w, "output_tokens", u->output_tokens);
    jsonw_key(w, "output_tokens_details");
    jsonw_obj(w);
    jsonw_ku64(w, "reasoning_tokens", reasoning);
    jsonw_obj_end(w);
    jsonw_ku64(w, "total_tokens", u->input_tokens + u->output_tokens);
    conv_write_number(w, "cost", t->cost);
    jsonw_obj_end(w);
}

/* NULL: it is complete. A model that has said no itself is. */
static const char *responses_incomplete(const struct translate *t)
{
    switch (t->choices[0].end) {
    case SAY_END_LENGTH:
        return "max_output_tokens";
    case SAY_END_REFUSED:
        return "content_filter";
    case SAY_END_STOP:
    case SAY_END_SEQUENCE:
    case SAY_END_CALLS:
    case SAY_END_PAUSED:
        break;
    }
    return NULL;
}

static void responses_response(const struct translate *t, struct jsonw *w, bool done)
{
    const char *why = done ? responses_incomplete(t) : NULL;

    jsonw_obj(w);
    jsonw_kstr(w, "id", arena_join(t->arena, SLICE("resp_"), slice_str(t->id)));
    jsonw_kstr(w, "object", "response");
    jsonw_ki64(w, "created_at", t->now_s);
    jsonw_kstr(w, "status", !done ? "in_progress" : why != NULL ? "incomplete" : "completed");
    jsonw_kbool(w, "background", false);
    jsonw_key(w, "error");
    jsonw_null(w);
    jsonw_key(w, "incomplete_details");
    if (why != NULL) {
        jsonw_obj(w);
        jsonw_kstr(w, "reason", why);
        jsonw_obj_end(w);
    } else {
        jsonw_null(w);
    }
    jsonw_kslice(w, "model", t->model);
    buf_add_slice(w->out, t->echo);
    jsonw_kbool(w, "store", false);
    jsonw_key(w, "output");
    if (done) {
        responses_output(t, w);
    } else {
        jsonw_raw(w, SLICE("[]"));
    }
    jsonw_key(w, "usage");
    if (done && t->usage->known) {
        responses_usage(t, w);
    } else {
        jsonw_null(w);
    }
    jsonw_obj_end(w);
}

/* --- events --- */

static void responses_event(struct translate *t, struct jsonw *w, const char *type)
{
    buf_add_str(&t->out, "event: ");
    buf_add_str(&t->out, type);
    buf_add_str(&t->out, "\ndata: ");
    jsonw_init(w, &t->out);
    jsonw_obj(w);
    jsonw_kstr(w, "type", type);
    jsonw_ku64(w, "sequence_number", t->n_events++);
}

static void responses_event_end(struct translate *t, struct jsonw *w)
{
    jsonw_obj_end(w);
    buf_add_str(&t->out, "\n\n");
}

static void responses_life(struct translate *t, const char *type, bool done)
{
    struct jsonw w;

    responses_event(t, &w, type);
    jsonw_key(&w, "response");
    responses_response(t, &w, done);
    responses_event_end(t, &w);
}

static void responses_tell_item(struct translate *t, unsigned at, bool done)
{
    struct jsonw w;

    responses_event(t, &w, done ? "response.output_item.done" : "response.output_item.added");
    jsonw_ku64(&w, "output_index", at);
    jsonw_key(&w, "item");
    responses_item(t, &w, t->choices[0].said, at, done);
    responses_event_end(t, &w);
}

/* About the item that is open, up to what is new. */
static void responses_about(struct translate *t, struct jsonw *w, const char *type, unsigned at,
                            const char *index)
{
    responses_event(t, w, type);
    responses_item_id(t, w, "item_id", t->choices[0].kind, at);
    jsonw_ku64(w, "output_index", at);
    if (index != NULL) {
        jsonw_ki64(w, index, 0);
    }
}

/* The one part of a message, or of a summary. */
static void responses_tell_part(struct translate *t, unsigned at, const char *type, bool done)
{
    const struct said *p = t->choices[0].said;
    bool summary = p->kind == CONV_THINKING;
    struct jsonw w;

    responses_about(t, &w, type, at, summary ? "summary_index" : "content_index");
    jsonw_key(&w, "part");
    jsonw_obj(&w);
    jsonw_kstr(&w, "type", summary ? "summary_text" : responses_part_type(p->kind));
    jsonw_kslice(&w, p->kind == CONV_REFUSAL ? "refusal" : "text",
                 done ? buf_slice(&p->text) : SLICE(""));
    if (p->kind == CONV_TEXT) {
        responses_beside(&w, p, done);
    }
    jsonw_obj_end(&w);
    responses_event_end(t, &w);
}

/* How pieces of a part are called, and the whole of it at its end. */
struct responses_words {
    const char *delta, *done, *whole, *index;
};
static const struct responses_words *responses_words_of(const struct said *p)
{
    static const struct responses_words
        text = {"response.output_text.delta", "response.output_text.done", "text", "content_index"},
        refusal = {"response.refusal.delta", "response.refusal.done", "refusal", "content_index"},
        thought = {"response.reasoning_summary_text.delta", "response.reasoning_summary_text.done",
                   "text", "summary_index"},
        call = {"response.function_call_arguments.delta", "response.function_call_arguments.done",
                "arguments", NULL},
        custom = {"response.custom_tool_call_input.delta", "response.custom_tool_call_input.done",
                  "input", NULL};

    return p->kind == CONV_CALL       ? p->custom ? &custom : &call
           : p->kind == CONV_THINKING ? &thought
           : p->kind == CONV_REFUSAL  ? &refusal
                                      : &text;
}

static void responses_tell_open(struct translate *t, const struct say *s)
{
    unsigned at = t->n_parts;

    responses_tell_item(t, at, false);
    if (s->part == CONV_TEXT || s->part == CONV_REFUSAL) {
        responses_tell_part(t, at, "response.content_part.added", false);
    }
}

static void responses_tell_more(struct translate *t, const struct say *s)
{
    const struct said *p = t->choices[0].said;
    const struct responses_words *words = responses_words_of(p);
    unsigned at = t->n_parts - 1;
    struct jsonw w;

    if (s->part == CONV_IMAGE) {
        return; /* It is in the item when that is done. */
    }
    if (s->part == CONV_THINKING && p->text.n == s->text.n) { /* The first: some show none. */
        responses_tell_part(t, at, "response.reasoning_summary_part.added", false);
    }
    responses_about(t, &w, words->delta, at, words->index);
    jsonw_kslice(&w, "delta", s->text);
    if (s->part == CONV_TEXT) {
        odds_write(&w, "logprobs", s->odds);
    }
    responses_event_end(t, &w);
}

static void responses_tell_source(struct translate *t, const struct say *s)
{
    const struct said *p = t->choices[0].said;
    unsigned at = t->n_parts - 1, n = 0;
    struct jsonw w;

    if (s->source->url.n == 0) {
        return; /* Its documents are files of an account. */
    }
    for (const struct say_source *o = p->sources; o != s->source; o = o->next) {
        n += o->url.n > 0;
    }
    responses_about(t, &w, "response.output_text.annotation.added", at, "content_index");
    jsonw_ku64(&w, "annotation_index", n);
    jsonw_key(&w, "annotation");
    openai_write_source(&w, s->source, true, p->from);
    responses_event_end(t, &w);
}

/* Behind a call, as an item of its own: clients give those back as they are. */
static void responses_tell_call_sign(struct translate *t)
{
    unsigned at = t->n_parts++;
    struct jsonw w;

    for (int done = 0; done < 2; done++) {
        responses_event(t, &w, done ? "response.output_item.done" : "response.output_item.added");
        jsonw_ku64(&w, "output_index", at);
        jsonw_key(&w, "item");
        responses_call_sign(t, &w, t->choices[0].said, at);
        responses_event_end(t, &w);
    }
}

static void responses_tell_close(struct translate *t, const struct say *s)
{
    const struct said *p = t->choices[0].said;
    const struct responses_words *words = responses_words_of(p);
    unsigned at = t->n_parts - 1;
    struct jsonw w;

    if (s->part != CONV_IMAGE && (s->part != CONV_THINKING || p->text.n > 0)) {
        responses_about(t, &w, words->done, at, words->index);
        jsonw_kslice(&w, words->whole, buf_slice(&p->text));
        if (s->part == CONV_TEXT) {
            odds_write(&w, "logprobs", buf_slice(&p->odds));
        }
        responses_event_end(t, &w);
        if (s->part != CONV_CALL) {
            responses_tell_part(t, at,
                                s->part == CONV_THINKING ? "response.reasoning_summary_part.done"
                                                         : "response.content_part.done",
                                true);
        }
    }
    responses_tell_item(t, at, true);
    if (s->part == CONV_CALL && s->sign.n > 0) {
        responses_tell_call_sign(t);
    }
}

void responses_tell(struct translate *t, const struct say *s)
{
    if (s->choice > 0) {
        return; /* It knows one answer alone. */
    }
    switch (s->kind) {
    case SAY_START:
        responses_life(t, "response.created", false);
        responses_life(t, "response.in_progress", false);
        return;
    case SAY_OPEN:
        responses_tell_open(t, s);
        return;
    case SAY_MORE:
        responses_tell_more(t, s);
        return;
    case SAY_SOURCE:
        responses_tell_source(t, s);
        return;
    case SAY_CLOSE:
        responses_tell_close(t, s);
        return;
    case SAY_FINISH: /* With the usage, which comes later. */
        return;
    case SAY_END:
        responses_life(
            t, responses_incomplete(t) != NULL ? "response.incomplete" : "response.completed",
            true);
        return;
    }
}

void responses_tell_whole(struct translate *t, struct jsonw *w)
{
    responses_response(t, w, true);
}
