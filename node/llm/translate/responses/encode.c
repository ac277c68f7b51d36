/* Encodes responses for a client of OpenAI's Responses API. A stream contains the full lifecycle of
 * numbered events, because the SDKs and Codex depend on nearly all of them. */
#include "base/clock.h"
#include "base/jsonw.h"
#include "node/llm/translate/openai/openai.h"
#include "node/llm/translate/responses/responses.h"

/* --- the response object --- */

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

/* Returns the reason for `incomplete_details`, or NULL if the response is complete. */
static const char *responses_incomplete(const struct translate *t)
{
    switch (t->choices[0].end) {
    case STOP_REASON_LENGTH:
    case STOP_REASON_PAUSED: /* Clients know no other reason that fits. */
    case STOP_REASON_UNKNOWN:
        return "max_output_tokens";
    case STOP_REASON_REFUSED:
        return "content_filter";
    case STOP_REASON_STOP:
    case STOP_REASON_SEQUENCE:
    case STOP_REASON_TOOL_CALLS:
        break;
    }
    return NULL;
}

/* Returns the tier that the provider has reported, in OpenAI's terms. */
static const char *responses_served_tier(enum usage_tier tier)
{
    if (tier == USAGE_TIER_PRIORITY || tier == USAGE_TIER_FAST || tier == USAGE_TIER_ULTRAFAST) {
        return "priority";
    }
    return tier == USAGE_TIER_FLEX ? "flex" : "default";
}

static int64_t responses_now_s(const struct translate *t)
{
    const int64_t now_s = t->clock != NULL ? clock_wall_ms(t->clock) / 1000 : 0;

    return now_s > t->now_s ? now_s : t->now_s;
}

static void responses_identity(const struct translate *t, struct jsonw *w)
{
    jsonw_kstr(w, "id", arena_join(t->arena, SLICE("resp_"), slice_str(t->id)));
    jsonw_kstr(w, "object", "response");
    jsonw_ki64(w, "created_at", t->now_s);
}

static void responses_settings(const struct translate *t, struct jsonw *w)
{
    jsonw_kraw(w, "access_programs", SLICE("null")); /* Only OpenAI's own models have one. */
    jsonw_kbool(w, "background", false);
    jsonw_kslice(w, "model", t->model);
    jsonw_items(w, t->echo);
}

void responses_head(const struct translate *t, struct jsonw *w)
{
    responses_identity(t, w);
    responses_settings(t, w);
}

static void responses_response(const struct translate *t, struct jsonw *w, bool done)
{
    const char *why = done ? responses_incomplete(t) : NULL;

    jsonw_obj(w);
    responses_identity(t, w);
    jsonw_key(w, "completed_at");
    if (done && why == NULL) {
        jsonw_i64(w, responses_now_s(t));
    } else {
        jsonw_null(w);
    }
    if (done) {
        jsonw_kstr(w, "status", why != NULL ? "incomplete" : "completed");
    } else {
        jsonw_kstr(w, "status", "in_progress");
    }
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
    jsonw_kstr(w, "service_tier", done ? responses_served_tier(t->usage->tier) : "auto");
    responses_settings(t, w);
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

static void responses_lifecycle_event(struct translate *t, const char *type, bool done)
{
    struct jsonw w;

    responses_event(t, &w, type);
    jsonw_key(&w, "response");
    responses_response(t, &w, done);
    responses_event_end(t, &w);
}

static void responses_encode_item(struct translate *t, unsigned at, bool done)
{
    struct jsonw w;

    responses_event(t, &w, done ? "response.output_item.done" : "response.output_item.added");
    jsonw_ku64(&w, "output_index", at);
    jsonw_key(&w, "item");
    responses_item(t, &w, t->choices[0].part, at, done);
    responses_event_end(t, &w);
}

/* Opens an event about the current item. The caller adds the event's own members. */
static void responses_item_event(struct translate *t, struct jsonw *w, const char *type,
                                 unsigned at, const char *index)
{
    responses_event(t, w, type);
    responses_item_id(t, w, "item_id", t->choices[0].part, at);
    jsonw_ku64(w, "output_index", at);
    if (index != NULL) {
        jsonw_ki64(w, index, 0);
    }
}

/* Sends an event for the single part of a message or reasoning summary. */
static void responses_encode_part(struct translate *t, unsigned at, const char *type, bool done)
{
    const struct output_part *p = t->choices[0].part;
    bool summary = p->kind == CONV_THINKING;
    struct jsonw w;

    responses_item_event(t, &w, type, at, summary ? "summary_index" : "content_index");
    jsonw_key(&w, "part");
    jsonw_obj(&w);
    jsonw_kstr(&w, "type", summary ? "summary_text" : responses_part_type(p->kind));
    jsonw_kslice(&w, p->kind == CONV_REFUSAL ? "refusal" : "text",
                 done ? buf_slice(&p->text) : SLICE(""));
    if (p->kind == CONV_TEXT) {
        responses_text_metadata(&w, p, done);
    }
    jsonw_obj_end(&w);
    responses_event_end(t, &w);
}

/* The event types and member names used to stream one kind of part. */
struct responses_part_names {
    const char *delta, *done, *whole, *index;
};
static const struct responses_part_names *responses_part_names_of(const struct output_part *p)
{
    static const struct responses_part_names
        text = {"response.output_text.delta", "response.output_text.done", "text", "content_index"},
        refusal = {"response.refusal.delta", "response.refusal.done", "refusal", "content_index"},
        reasoning = {"response.reasoning_summary_text.delta",
                     "response.reasoning_summary_text.done", "text", "summary_index"},
        call = {"response.function_call_arguments.delta", "response.function_call_arguments.done",
                "arguments", NULL},
        custom = {"response.custom_tool_call_input.delta", "response.custom_tool_call_input.done",
                  "input", NULL};

    if (p->kind == CONV_CALL) {
        return p->custom ? &custom : &call;
    }
    if (p->kind == CONV_THINKING) {
        return &reasoning;
    }
    return p->kind == CONV_REFUSAL ? &refusal : &text;
}

static void responses_encode_open(struct translate *t, const struct emit_event *s)
{
    unsigned at = t->n_parts;

    responses_encode_item(t, at, false);
    if (s->part == CONV_TEXT || s->part == CONV_REFUSAL) {
        responses_encode_part(t, at, "response.content_part.added", false);
    }
}

static void responses_encode_delta(struct translate *t, const struct emit_event *s)
{
    const struct output_part *p = t->choices[0].part;
    const struct responses_part_names *names = responses_part_names_of(p);
    unsigned at = t->n_parts - 1;
    struct jsonw w;

    if (s->part == CONV_IMAGE || responses_is_built_in(t, p)) {
        return; /* The content is sent with the finished item. */
    }
    if (s->part == CONV_THINKING && p->text.n == s->text.n) {
        /* The summary opens with the first delta, because reasoning may have no text. */
        responses_encode_part(t, at, "response.reasoning_summary_part.added", false);
    }
    responses_item_event(t, &w, names->delta, at, names->index);
    jsonw_kslice(&w, "delta", s->text);
    if (s->part == CONV_TEXT) {
        logprobs_write(&w, "logprobs", s->token_logprobs);
    }
    responses_event_end(t, &w);
}

static void responses_encode_citation(struct translate *t, const struct emit_event *s)
{
    const struct output_part *p = t->choices[0].part;
    unsigned at = t->n_parts - 1, n = 0;
    struct jsonw w;

    if (s->citation->url.n == 0) {
        return; /* This dialect can cite documents only by file ID. */
    }
    for (const struct citation *o = p->citations; o != s->citation; o = o->next) {
        n += o->url.n > 0;
    }
    responses_item_event(t, &w, "response.output_text.annotation.added", at, "content_index");
    jsonw_ku64(&w, "annotation_index", n);
    jsonw_key(&w, "annotation");
    openai_write_citation(&w, s->citation, true, p->from);
    responses_event_end(t, &w);
}

/* The signature follows the call as a separate item, which clients send back unchanged. */
static void responses_encode_call_signature(struct translate *t)
{
    unsigned at = t->n_parts++;
    struct jsonw w;

    for (int done = 0; done < 2; done++) {
        responses_event(t, &w, done ? "response.output_item.done" : "response.output_item.added");
        jsonw_ku64(&w, "output_index", at);
        jsonw_key(&w, "item");
        responses_call_signature(t, &w, t->choices[0].part, at);
        responses_event_end(t, &w);
    }
}

static void responses_encode_close(struct translate *t, const struct emit_event *s)
{
    const struct output_part *p = t->choices[0].part;
    const struct responses_part_names *names = responses_part_names_of(p);
    unsigned at = t->n_parts - 1;
    struct jsonw w;

    if (s->part != CONV_IMAGE && !responses_is_built_in(t, p) &&
        (s->part != CONV_THINKING || p->text.n > 0)) {
        responses_item_event(t, &w, names->done, at, names->index);
        jsonw_kslice(&w, names->whole, buf_slice(&p->text));
        if (s->part == CONV_TEXT) {
            logprobs_write(&w, "logprobs", buf_slice(&p->token_logprobs));
        } else if (s->part == CONV_CALL && !p->custom) {
            responses_name(t, &w, p->name);
        }
        responses_event_end(t, &w);
        if (s->part != CONV_CALL) {
            responses_encode_part(t, at,
                                  s->part == CONV_THINKING ? "response.reasoning_summary_part.done"
                                                           : "response.content_part.done",
                                  true);
        }
    }
    responses_encode_item(t, at, true);
    if (s->part == CONV_CALL && s->signature.n > 0) {
        responses_encode_call_signature(t);
    }
}

void responses_encode(struct translate *t, const struct emit_event *s)
{
    if (s->choice > 0) {
        return; /* This dialect has only one choice. */
    }
    switch (s->kind) {
    case EMIT_START:
        responses_lifecycle_event(t, "response.created", false);
        responses_lifecycle_event(t, "response.in_progress", false);
        return;
    case EMIT_OPEN:
        responses_encode_open(t, s);
        return;
    case EMIT_DELTA:
        responses_encode_delta(t, s);
        return;
    case EMIT_CITATION:
        responses_encode_citation(t, s);
        return;
    case EMIT_CLOSE:
        responses_encode_close(t, s);
        return;
    case EMIT_FINISH: /* The status is sent at the end, with the usage. */
        return;
    case EMIT_END:
        responses_lifecycle_event(
            t, responses_incomplete(t) != NULL ? "response.incomplete" : "response.completed",
            true);
        return;
    }
}

void responses_encode_document(struct translate *t, struct jsonw *w)
{
    responses_response(t, w, true);
}
