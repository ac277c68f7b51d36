/* Between the two sides of an answer: what providers say in any order and number becomes one
 * sequence of parts, each opened once and closed before the next. */
#include <stdio.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/mem.h"
#include "node/llm/translate/format.h"

static void say_tell(struct translate *t, const struct say *s)
{
    if (t->stream) {
        t->to->tell(t, s);
    }
}

void say_start(struct translate *t, struct slice model)
{
    const struct say s = {.kind = SAY_START, .name = model};

    if (!t->started) {
        t->started = true;
        t->model = model.n > 0 ? arena_slice(t->arena, model) : t->model;
        say_tell(t, &s);
    }
}

static struct saying *say_choice(struct translate *t, unsigned choice)
{
    say_start(t, SLICE(""));
    return choice < CONV_CHOICES_MAX && !t->failed && !t->ended ? &t->choices[choice] : NULL;
}

/* --- parts --- */

static void say_open(struct translate *t, struct saying *c, struct say *s, int64_t key)
{
    struct said *part;

    c->open = true;
    c->spoken = false;
    c->kind = s->part;
    c->key = key;
    c->custom = s->custom;
    c->hidden = s->hidden;
    c->mime = s->mime;
    c->n_calls += s->part == CONV_CALL;
    buf_clear(&c->sign);
    buf_clear(&c->text);
    c->maker = CONV_MAKER_NONE;
    c->part_from = c->chars;
    if (t->keep) {
        part = arena_zalloc(t->arena, sizeof *part);
        part->choice = s->choice;
        part->kind = s->part;
        part->id = s->id;
        part->name = s->name;
        part->mime = s->mime;
        part->custom = s->custom;
        part->hidden = s->hidden;
        part->from = c->chars;
        part->last_source = &part->sources;
        buf_init(&part->text, UPSTREAM_JSON_BYTES_MAX);
        buf_init(&part->odds, UPSTREAM_JSON_BYTES_MAX);
        *t->last_said = part;
        t->last_said = &part->next;
        c->said = part;
    }
    s->kind = SAY_OPEN;
    say_tell(t, s);
    t->n_parts++;
}

static void say_more(struct translate *t, struct saying *c, unsigned choice, struct slice text)
{
    struct say s = {.kind = SAY_MORE, .choice = choice, .part = c->kind, .text = text};

    if (c->kind == CONV_TEXT) {
        s.odds = buf_slice(&c->odds);
        c->chars += (int64_t)source_chars(text);
    }
    if (text.n == 0 && s.odds.n == 0) {
        return;
    }
    c->spoken = true;
    if (t->keep) {
        buf_add_slice(&c->said->text, text);
        if (s.odds.n > 0) {
            buf_add_str(&c->said->odds, c->said->odds.n > 0 ? "," : "");
            buf_add_slice(&c->said->odds, s.odds);
        }
    }
    if (c->kind == CONV_THINKING) {
        buf_add_slice(&c->text, text);
    } else if (c->kind == CONV_TEXT && t->from->counts) {
        buf_add_slice(&c->shown, text);
    }
    say_tell(t, &s);
    if (s.odds.n > 0) {
        buf_clear(&c->odds);
    }
}

/* What was held is an object with one text, or the answer's own form. */
static void say_held(struct translate *t, struct saying *c, unsigned choice)
{
    struct slice text = buf_slice(&c->text);
    yyjson_doc *doc = NULL;

    if (!c->is_form && json_parse_loose(text, &doc) == 0) {
        yyjson_val *input = yyjson_obj_get(yyjson_doc_get_root(doc), "input");
        text = yyjson_is_str(input) ? json_slice(input) : text;
    }
    say_more(t, c, choice, text);
    yyjson_doc_free(doc);
    buf_clear(&c->text);
    c->held = c->is_form = false;
}

void say_close(struct translate *t, unsigned choice)
{
    struct saying *c = say_choice(t, choice);
    struct say s = {.kind = SAY_CLOSE, .choice = choice};

    if (c == NULL || !c->open) {
        return;
    }
    if (c->held) {
        say_held(t, c, choice);
    } else if (c->kind == CONV_CALL && !c->spoken) {
        say_more(t, c, choice, SLICE("{}"));
    } else if (c->kind == CONV_TEXT && c->odds.n > 0) {
        say_more(t, c, choice, SLICE("")); /* Of a token that shows nothing. */
    }
    c->open = false;
    s.part = c->kind;
    s.text = c->kind == CONV_THINKING ? buf_slice(&c->text) : SLICE("");
    s.sign = buf_slice(&c->sign);
    s.maker = c->maker;
    s.hidden = c->hidden;
    if (t->keep) {
        c->said->sign = arena_slice(t->arena, s.sign);
        c->said->maker = c->maker;
    }
    say_tell(t, &s);
}

void say_text(struct translate *t, unsigned choice, enum conv_kind kind, int64_t key,
              struct slice text)
{
    struct saying *c = say_choice(t, choice);
    struct say s = {.choice = choice, .part = kind};

    if (c == NULL || text.n == 0) {
        return; /* Many begin with nothing. */
    }
    if (c->open && (c->kind != kind || c->key != key)) {
        say_close(t, choice);
    }
    if (!c->open) {
        say_open(t, c, &s, key);
    }
    say_more(t, c, choice, text);
}

static bool say_is_custom(const struct translate *t, struct slice tool)
{
    for (const struct translate_tool *o = t->custom; o != NULL; o = o->next) {
        if (slice_eq(o->name, tool)) {
            return true;
        }
    }
    return false;
}

void say_call(struct translate *t, unsigned choice, int64_t key, struct slice id, struct slice tool)
{
    struct saying *c = say_choice(t, choice);
    struct say s = {.choice = choice, .part = CONV_CALL};

    if (c == NULL) {
        return;
    }
    say_close(t, choice);
    c->is_form = t->form_as_tool && slice_eq(tool, SLICE(FORM_TOOL));
    c->held = c->is_form || say_is_custom(t, tool);
    if (c->is_form) {
        s.part = CONV_TEXT;
    } else {
        c->called = true;
        s.name = arena_slice(t->arena, tool);
        s.id = id.n > 0 ? arena_slice(t->arena, id)
                        : slice_str(arena_printf(t->arena, "call_%s_%u", t->id, c->n_calls));
        s.custom = c->held;
    }
    say_open(t, c, &s, key);
}

void say_args(struct translate *t, unsigned choice, struct slice text)
{
    struct saying *c = say_choice(t, choice);

    if (c == NULL || !c->open || (c->kind != CONV_CALL && !c->held)) {
        return; /* Of a tool that the provider runs: it is nobody else's. */
    }
    if (c->held) {
        buf_add_slice(&c->text, text);
    } else {
        say_more(t, c, choice, text);
    }
}

void say_args_json(struct translate *t, unsigned choice, yyjson_val *args)
{
    size_t n = 0;
    char *text =
        yyjson_is_obj(args) ? yyjson_val_write(args, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n) : NULL;

    say_args(t, choice, slice_of(text, n));
    mem_free(text);
}

void say_image(struct translate *t, unsigned choice, struct slice mime, struct slice base64)
{
    struct saying *c = say_choice(t, choice);
    struct say s = {.choice = choice, .part = CONV_IMAGE};

    if (c != NULL) {
        say_close(t, choice);
        s.mime = arena_slice(t->arena, mime);
        say_open(t, c, &s, 0);
        say_more(t, c, choice, base64);
        say_close(t, choice);
    }
}

void say_sign(struct translate *t, unsigned choice, enum conv_maker maker, struct slice sign)
{
    struct saying *c = say_choice(t, choice);
    struct say s = {.choice = choice, .part = CONV_THINKING};

    if (c == NULL || sign.n == 0) {
        return;
    }
    if (!c->open) { /* Thoughts of which nothing is shown. */
        say_open(t, c, &s, 0);
    }
    buf_add_slice(&c->sign, sign); /* It may come in pieces. */
    c->maker = maker;
}

void say_hidden(struct translate *t, unsigned choice, enum conv_maker maker, struct slice data)
{
    struct saying *c = say_choice(t, choice);
    struct say s = {.choice = choice, .part = CONV_THINKING, .hidden = true};

    if (c != NULL && data.n > 0) {
        say_close(t, choice);
        say_open(t, c, &s, 0);
        say_sign(t, choice, maker, data);
        say_close(t, choice);
    }
}

/* --- ends --- */

void say_finish(struct translate *t, unsigned choice, enum say_end end, struct slice text)
{
    struct saying *c = say_choice(t, choice);
    struct say s = {.kind = SAY_FINISH, .choice = choice};

    if (c == NULL || c->finished) {
        return;
    }
    say_close(t, choice);
    if (end == SAY_END_STOP && c->called) { /* Some say so of calls, too. */
        end = SAY_END_CALLS;
    } else if (end == SAY_END_CALLS && !c->called) {
        end = SAY_END_STOP;
    }
    c->finished = true;
    c->end = s.end = end;
    c->end_text = s.text = arena_slice(t->arena, text);
    say_tell(t, &s);
}

void say_error(struct translate *t, int http, struct slice message)
{
    struct dialect_error e = {.http = http,
                              .code = "upstream_bad_response",
                              .request_id = t->id,
                              .n_events = t->n_events};

    if (t->failed || t->ended) {
        return;
    }
    t->failed = true;
    e.message = arena_printf(t->arena, "The provider failed: %.*s", SLICE_FMT(message));
    if (t->stream) {
        dialect_error_event(t->client, &e, &t->out);
    }
}

void say_end(struct translate *t)
{
    const struct say s = {.kind = SAY_END};

    if (t->failed || t->ended) {
        return;
    }
    for (unsigned i = 0; i < CONV_CHOICES_MAX; i++) {
        if (i == 0 || t->choices[i].open || t->choices[i].spoken) {
            say_finish(t, i, SAY_END_STOP, SLICE(""));
        }
    }
    say_tell(t, &s);
    t->ended = true;
}
