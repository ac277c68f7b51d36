/* What a client of generateContent is told: pieces that look like a whole answer, or one. */
#include "base/limits.h"
#include "node/llm/translate/gemini/gemini.h"

static const char *gemini_reason(enum say_end end)
{
    switch (end) {
    case SAY_END_LENGTH:
        return "MAX_TOKENS";
    case SAY_END_REFUSED:
        return "SAFETY";
    case SAY_END_STOP:
    case SAY_END_SEQUENCE:
    case SAY_END_CALLS: /* Google's models say no more of calls either. */
    case SAY_END_PAUSED:
        break;
    }
    return "STOP";
}

/* Here thoughts are beside the answer's tokens. */
static void gemini_usage(const struct translate *t, struct jsonw *w)
{
    const struct chat_usage *u = t->usage;
    uint64_t thoughts = 0;

    for (size_t i = 0; i < u->n_parts; i++) {
        thoughts += u->parts[i].tokens[BUCKET_REASONING];
    }
    thoughts = thoughts < u->output_tokens ? thoughts : u->output_tokens;
    jsonw_key(w, "usageMetadata");
    jsonw_obj(w);
    jsonw_ku64(w, "promptTokenCount", u->input_tokens);
    jsonw_ku64(w, "candidatesTokenCount", u->output_tokens - thoughts);
    if (thoughts > 0) {
        jsonw_ku64(w, "thoughtsTokenCount", thoughts);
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

static void gemini_part_sign(const struct translate *t, struct jsonw *w, enum conv_maker maker,
                             bool hidden, struct slice sign)
{
    if (sign.n > 0) {
        jsonw_kslice(w, "thoughtSignature", gemini_sign(t->arena, maker, hidden, sign));
    }
}

static void gemini_part_text(struct jsonw *w, enum conv_kind kind, struct slice text)
{
    jsonw_kslice(w, "text", text);
    if (kind == CONV_THINKING) {
        jsonw_kbool(w, "thought", true);
    }
}

/* Google's models refuse a step whose first call has no signature: should one of them be asked to
 * go on, it takes this word of Google's for it. */
static void gemini_part_unsigned(struct jsonw *w, struct slice sign, bool first)
{
    if (sign.n == 0 && first) {
        jsonw_kstr(w, "thoughtSignature", GEMINI_SIGN_LOST);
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

/* Up to the one part; its members follow. */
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

static void gemini_tell_more(struct translate *t, const struct say *s)
{
    struct jsonw w;

    if (s->part == CONV_CALL) {
        return; /* It goes on when it is whole. */
    }
    gemini_chunk(t, &w, s->choice);
    if (s->part == CONV_IMAGE) {
        gemini_part_image(&w, t->choices[s->choice].mime, s->text);
    } else {
        gemini_part_text(&w, s->part, s->text);
    }
    gemini_chunk_parts_end(&w);
    if (s->odds.n > 0) {
        jsonw_key(&w, "logprobsResult");
        odds_write_google(&w, s->odds);
    }
    gemini_chunk_end(t, &w, false);
}

static void gemini_tell_close(struct translate *t, const struct say *s)
{
    const struct said *said = t->choices[s->choice].said;
    struct jsonw w;

    if (s->part != CONV_CALL && (s->part != CONV_THINKING || s->sign.n == 0)) {
        return;
    }
    gemini_chunk(t, &w, s->choice);
    if (s->part == CONV_CALL) {
        gemini_part_call(&w, said->id, said->name, buf_slice(&said->text));
        gemini_part_unsigned(&w, s->sign, t->choices[s->choice].n_calls == 1);
    } else {
        gemini_part_text(&w, s->part, SLICE(""));
    }
    gemini_part_sign(t, &w, s->maker, s->hidden, s->sign);
    gemini_chunk_parts_end(&w);
    gemini_chunk_end(t, &w, false);
}

/* Each answer's reason to end; with the last, what has been used. */
static void gemini_tell_end(struct translate *t)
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
            jsonw_kstr(&w, "finishReason", gemini_reason(t->choices[i].end));
            gemini_tell_sources(t, i, &w);
            gemini_chunk_end(t, &w, i == last);
        }
    }
}

void gemini_tell(struct translate *t, const struct say *s)
{
    switch (s->kind) {
    case SAY_START: /* Nothing announces an answer, a part, or its end. */
    case SAY_OPEN:
    case SAY_SOURCE: /* All of them stand at the end. */
    case SAY_FINISH:
        return;
    case SAY_MORE:
        gemini_tell_more(t, s);
        return;
    case SAY_CLOSE:
        gemini_tell_close(t, s);
        return;
    case SAY_END:
        gemini_tell_end(t);
        return;
    }
}

/* --- whole --- */

static void gemini_whole_part(const struct translate *t, struct jsonw *w, const struct said *p,
                              bool first)
{
    struct slice text = buf_slice(&p->text);

    jsonw_obj(w);
    if (p->kind == CONV_CALL) {
        gemini_part_call(w, p->id, p->name, text);
        gemini_part_unsigned(w, p->sign, first);
    } else if (p->kind == CONV_IMAGE) {
        gemini_part_image(w, p->mime, text);
    } else {
        gemini_part_text(w, p->kind, text);
    }
    gemini_part_sign(t, w, p->maker, p->hidden, p->sign);
    jsonw_obj_end(w);
}

static void gemini_whole_odds(const struct translate *t, unsigned choice, struct jsonw *w)
{
    struct buf b;

    if (!t->logprobs) {
        return;
    }
    buf_init(&b, UPSTREAM_JSON_BYTES_MAX);
    for (const struct said *p = t->said; p != NULL; p = p->next) {
        if (p->choice == choice && p->odds.n > 0) {
            buf_add_str(&b, b.n > 0 ? "," : "");
            buf_add_slice(&b, buf_slice(&p->odds));
        }
    }
    if (b.n > 0) {
        jsonw_key(w, "logprobsResult");
        odds_write_google(w, buf_slice(&b));
    }
    buf_deinit(&b);
}

void gemini_tell_whole(struct translate *t, struct jsonw *w)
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
        for (const struct said *p = t->said; p != NULL; p = p->next) {
            if (p->choice == i) {
                gemini_whole_part(t, w, p, !called);
                called = called || p->kind == CONV_CALL;
            }
        }
        jsonw_arr_end(w);
        jsonw_obj_end(w);
        jsonw_kstr(w, "finishReason", gemini_reason(t->choices[i].end));
        gemini_tell_sources(t, i, w);
        gemini_whole_odds(t, i, w);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    gemini_usage(t, w);
    gemini_tail(t, w);
    jsonw_obj_end(w);
}
