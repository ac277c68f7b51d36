#include "node/policy/guardrails/inspect.h"

#include <string.h>

#include "base/body/body.h"
#include "base/check.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/strmap.h"
#include "node/policy/guardrails/blocks.h"
#include "node/policy/guardrails/empty_response.h"
#include "node/policy/guardrails/events.h"
#include "node/policy/guardrails/inspect_i.h"
#include "node/policy/guardrails/logprobs.h"
#include "node/policy/guardrails/seam_stream.h"

#define INSPECT_TEXTS_MAX 4096 /* The most streamed texts in one response. */
#define INSPECT_NAMED_MAX 4096 /* The longest name and value that are checked together. */

/* A text that arrives in fragments. */
struct streamed_text {
    struct streamed_text *next;      /* The one before it. */
    struct streamed_text *next_held; /* The same among those that are held. */
    size_t no;
    struct doc_text last; /* The last fragment; its text is not valid. */
    struct guard_text *text;
    struct buf event;    /* Responses API: the last event with a fragment of this text. */
    uint64_t event_no;   /* Of the event with the last fragment. */
    uint64_t counted_no; /* Of the last event that changed @undecided. */
    size_t undecided;    /* The bytes that are held back, as long as nothing is redacted. */
    bool held, ends;
};
struct guard_inspector {
    struct guard_context *owner;
    enum dialect dialect;
    bool restore;
    bool has_skipped;         /* It restores, and has passed on an event that it could not parse. */
    struct guard_text *whole; /* Checks the texts that arrive whole. */
    struct streamed_text *texts, *held; /* Newest first. */
    struct strmap older;                /* All texts but the newest, by their `text_id`. */
    size_t n_texts, n_undecided;        /* The second counts those with undecided bytes. */
    bool has_ended;                     /* A held text may have ended. */
    struct buf in, out;
    struct slice event; /* The JSON of the current event. */
    int64_t added;      /* Synthesized events, to renumber a numbered stream. */
    uint64_t number;    /* The provider's `sequence_number` of the last event. */
    uint64_t event_no;
    struct inspect_head head;
    struct logprobs_hold logprobs;
    unsigned n_redacted_before; /* The owner's count when the response began. */
    struct seam_stream seams;
    struct streamed_text *content; /* The latest message content, if blocks can split it. */
    unsigned n_redacted;           /* The owner's count when the current reasoning began. */
    bool after_signature;          /* No text has followed the latest signature. */
    int flushed;                   /* The result of flushing before a signature. */
    struct empty_response empty;   /* Starts with has_output set if no schema applies. */
};

static struct guard_text *inspect_new_text(const struct guard_inspector *f)
{
    return f->restore ? guard_text_new_restorer(f->owner)
                      : guard_text_new(f->owner, SPEC_ON_OUTPUT);
}

struct guard_inspector *guard_inspector_new(struct guard_context *c, enum dialect d, bool restore)
{
    struct guard_inspector *f = mem_zalloc(sizeof *f);

    f->owner = c;
    f->dialect = d;
    f->restore = restore;
    f->whole = restore && c->placeholders == NULL ? NULL : inspect_new_text(f);
    if (f->whole == NULL) {
        mem_free(f);
        return NULL;
    }
    f->empty.has_output = !guard_text_has_schema(f->whole);
    f->n_redacted = f->n_redacted_before = c->n_redacted;
    logprobs_init(&f->logprobs);
    seam_stream_init(&f->seams, c, f->whole);
    buf_init_incoming(&f->in, INSPECT_BYTES_MAX);
    buf_init(&f->out, INSPECT_BYTES_MAX);
    return f;
}

bool guard_inspector_only_logs(const struct guard_inspector *f)
{
    return guard_text_only_logs(f->whole);
}

void guard_inspector_free(struct guard_inspector *f)
{
    struct streamed_text *next;

    if (f == NULL) {
        return;
    }
    for (struct streamed_text *l = f->texts; l != NULL; l = next) {
        next = l->next;
        guard_text_free(l->text);
        buf_deinit(&l->event);
        mem_free(l);
    }
    strmap_deinit(&f->older);
    guard_text_free(f->whole);
    seam_stream_deinit(&f->seams);
    logprobs_deinit(&f->logprobs);
    buf_deinit(&f->in);
    buf_deinit(&f->out);
    mem_free(f);
}

/* --- texts --- */

bool inspect_is_json(const struct doc_text *t)
{
    return strcmp(t->key, "arguments") == 0 || strcmp(t->key, "partial_json") == 0 ||
           strstr(t->type, "arguments") != NULL;
}

static struct slice inspect_text_key(const struct doc_text *t)
{
    return slice_of((const char *)&t->text_id, sizeof t->text_id);
}

static struct streamed_text *inspect_streamed_text(struct guard_inspector *f,
                                                   const struct doc_text *t)
{
    struct streamed_text *l = f->texts;

    if (l != NULL && l->last.text_id != t->text_id) {
        l = strmap_get(&f->older, inspect_text_key(t));
    }
    if (l == NULL && f->n_texts < INSPECT_TEXTS_MAX) {
        if (f->texts != NULL) {
            (void)strmap_put(&f->older, inspect_text_key(&f->texts->last), f->texts);
        }
        l = mem_zalloc(sizeof *l);
        l->no = f->n_texts;
        l->text = inspect_new_text(f);
        buf_init(&l->event, INSPECT_BYTES_MAX);
        guard_text_set_json(l->text, inspect_is_json(t));
        guard_text_set_content(l->text, doc_is_content(t));
        l->next = f->texts;
        f->texts = l;
        f->n_texts++;
    }
    return l;
}

bool inspect_with_name(struct guard_context *c, struct guard_text *text, const struct doc_text *t,
                       struct buf *out)
{
    uint64_t chars[2] = {c->chars[0], c->chars[1]};
    struct buf both, left;
    size_t head;
    bool ok;

    if (t->name.n == 0 || t->name.n + t->text.n > INSPECT_NAMED_MAX) {
        return true;
    }
    buf_init(&both, INSPECT_BYTES_MAX);
    buf_init(&left, INSPECT_BYTES_MAX);
    buf_add_slice(&both, t->name);
    buf_add_str(&both, ":\"");
    head = both.n;
    buf_add_slice(&both, t->text);
    memset(c->chars, 0, sizeof chars); /* Do not count the characters twice. */
    ok = guard_text_check_cached(text, buf_slice(&both), &left);
    memcpy(c->chars, chars, sizeof chars);
    if (ok && slice_starts(buf_slice(&left), slice_of(both.p, head))) {
        out->n -= t->text.n;
        buf_add(out, left.p + head, left.n - head);
    }
    buf_deinit(&both);
    buf_deinit(&left);
    return ok;
}

/* Checks a text that arrives whole. After fragments it is a repeat, so it is not counted again. */
static bool inspect_whole_text(struct guard_inspector *f, const struct doc_text *t, struct buf *out)
{
    uint64_t chars = f->owner->chars[1];
    unsigned found = f->owner->n_found;
    struct slice text = t->text;
    bool ok;

    if (f->texts != NULL) {
        f->owner->chars[1] = 0;
    }
    f->owner->repeats = f->texts != NULL;
    guard_text_set_json(f->whole, inspect_is_json(t));
    guard_text_set_content(f->whole, doc_is_content(t));
    ok = (f->restore || t->data || strcmp(t->key, "text") != 0 ||
          seam_stream_whole(&f->seams, t->after, &text)) &&
         guard_text_feed(f->whole, text, true, out);
    f->owner->repeats = false;
    if (f->texts != NULL) {
        f->owner->chars[1] = chars;
    }
    return ok && (f->restore || f->owner->n_found != found ||
                  inspect_with_name(f->owner, f->whole, t, out));
}

/* Signed reasoning keeps its placeholders, so that the client can send it back unchanged. In a
 * stream the signature comes after the text. */
static bool inspect_may_be_signed(const struct doc_text *t)
{
    return t->is_signed || (t->part && t->path->may_be_signed);
}

/* Returns the fragment without the rest of a value that began in an earlier block. */
static struct slice inspect_fragment(struct guard_inspector *f, struct streamed_text *l,
                                     const struct doc_text *t)
{
    bool begins = l != f->content;

    if (f->restore || (f->dialect != DIALECT_ANTHROPIC && f->dialect != DIALECT_RESPONSES) ||
        !doc_is_content(t)) {
        return t->text;
    }
    f->content = l;
    return seam_stream_fragment(&f->seams, t->text, begins);
}

static void inspect_count_undecided(struct guard_inspector *f, struct streamed_text *l, size_t fed,
                                    size_t released)
{
    struct logprobs_hold *h = &f->logprobs;

    if (fed == 0 && released == 0) {
        return;
    }
    h->is_mixed = h->is_mixed || (l->counted_no < h->first_event && l->undecided > 0);
    h->has_text = true;
    h->undecided += fed - released;
    f->n_undecided -= l->undecided > 0;
    l->undecided += fed - released;
    f->n_undecided += l->undecided > 0;
    l->counted_no = f->event_no;
}

static void inspect_set_held(struct guard_inspector *f, struct streamed_text *l, bool held)
{
    struct streamed_text **at = &f->held;

    if (held == l->held) {
        return;
    }
    while (*at != NULL && (*at)->no > l->no) {
        at = &(*at)->next_held;
    }
    l->held = held;
    l->next_held = held ? *at : l->next_held;
    *at = held ? l : l->next_held;
}

static bool inspect_on_text(void *arg, const struct doc_text *t, struct buf *out)
{
    struct guard_inspector *f = arg;
    struct streamed_text *l;
    size_t start = out->n;
    bool is_changed;

    f->empty.has_output = f->empty.has_output || (t->text.n > 0 && doc_is_content(t));
    if (f->restore && inspect_may_be_signed(t)) {
        buf_add_slice(out, t->text);
        return true;
    }
    if (f->after_signature) {
        f->after_signature = false;
        f->n_redacted = f->owner->n_redacted;
    }
    if (!t->part) {
        return inspect_whole_text(f, t, out);
    }
    l = inspect_streamed_text(f, t);
    if (l == NULL || !guard_text_feed(l->text, inspect_fragment(f, l, t), t->ends, out)) {
        return false;
    }
    inspect_count_undecided(f, l, t->text.n, out->n - start);
    l->last = *t;
    l->event_no = f->event_no;
    l->ends = false;
    /* Compare the bytes too: a replacement may add exactly as many as are held back. */
    is_changed = out->n - start != t->text.n ||
                 (out->n > start && memcmp(out->p + start, t->text.p, t->text.n) != 0);
    inspect_set_held(f, l, !t->ends && (l->held || is_changed));
    if (l->held && f->dialect == DIALECT_RESPONSES) {
        buf_clear(&l->event);
        buf_add_slice(&l->event, f->event);
    }
    return true;
}

static void inspect_on_end(void *arg, const char *index)
{
    struct guard_inspector *f = arg;

    for (struct streamed_text *l = f->held; l != NULL; l = l->next_held) {
        l->ends = l->ends || strcmp(l->last.index, index) == 0;
    }
    f->has_ended = true;
}

/* Blocks an empty response before the client sees a successful finish. */
static enum doc_result inspect_check_empty(struct guard_inspector *f, enum doc_result result)
{
    if ((result == DOC_UNCHANGED || result == DOC_CHANGED) && f->empty.finished &&
        !f->empty.has_output) {
        f->empty.has_output = true; /* Count it only once. */
        return guard_text_check_empty(f->whole) ? result : DOC_BLOCKED;
    }
    return result;
}

/* --- synthesized events --- */

/* Repeats the last event with the rest of its text in place of its fragment. */
struct replay {
    size_t at;
    struct slice rest;
};

static bool inspect_on_replay(void *arg, const struct doc_text *t, struct buf *out)
{
    const struct replay *a = arg;

    if (t->at == a->at) {
        buf_add_slice(out, a->rest);
    } else if (!t->part) {
        buf_add_slice(out, t->text);
    }
    return true;
}

static void inspect_write_replay(struct guard_inspector *f, struct streamed_text *l,
                                 struct slice rest)
{
    const struct slice event = buf_slice(&l->event);
    struct replay replay = {l->last.at, rest};
    struct doc_edit e = {.kind = DOC_EVENT,
                         .dialect = f->dialect,
                         .logprobs = DOC_LOGPROBS_HIDE,
                         .number = f->added + 1,
                         .on_text = inspect_on_replay,
                         .arg = &replay};
    char space[EVENTS_TYPE_BYTES];
    uint64_t number;

    if (body_u64(body_get(body_of_text(event), "sequence_number"), f->number, &number)) {
        e.number += (int64_t)(f->number - number); /* Other events have come since. */
    }
    buf_add_str(&f->out, "event: ");
    buf_add_slice(&f->out,
                  body_string_in(body_get(body_of_text(event), "type"), space, sizeof space));
    buf_add_str(&f->out, "\ndata: ");
    if (doc_edit(&e, event, &f->out) != DOC_CHANGED) {
        buf_add_slice(&f->out, event);
    }
    buf_add_str(&f->out, "\n\n");
    f->added++;
}

/* The event at @start in f->out ends a text from before the wait for log probabilities, such as
 * the reasoning, so both versions need it. */
static void inspect_keep_earlier_end(struct guard_inspector *f, size_t start)
{
    struct logprobs_hold *h = &f->logprobs;

    buf_add(&h->intact, f->out.p + start, f->out.n - start);
    h->added += f->dialect == DIALECT_RESPONSES;
    h->is_mixed = h->is_mixed || h->added != f->added;
}

/* Flushes the held bytes of the texts that have ended, or of @all texts. */
static int inspect_flush_texts(struct guard_inspector *f, bool all)
{
    struct streamed_text **at = &f->held, *l;
    struct buf rest;
    bool ok = true;

    if (!all && !f->has_ended) {
        return 0;
    }
    f->has_ended = false;
    buf_init(&rest, INSPECT_BYTES_MAX);
    while (ok && (l = *at) != NULL) {
        const size_t start = f->out.n;
        if (!all && !l->ends) {
            at = &l->next_held;
            continue;
        }
        *at = l->next_held;
        buf_clear(&rest);
        ok = guard_text_feed(l->text, SLICE(""), true, &rest);
        l->held = false;
        if (l->counted_no >= f->logprobs.first_event) {
            f->logprobs.undecided -= rest.n;
        }
        f->n_undecided -= l->undecided > 0;
        l->undecided = 0;
        if (l == f->content) {
            seam_stream_end(&f->seams, &rest);
        }
        if (ok && rest.n > 0 && f->dialect == DIALECT_RESPONSES) {
            inspect_write_replay(f, l, buf_slice(&rest));
        } else if (ok && rest.n > 0) {
            inspect_write_delta(&f->head, &l->last, buf_slice(&rest), &f->out);
        }
        if (l->counted_no < f->logprobs.first_event && f->out.n > start) {
            inspect_keep_earlier_end(f, start);
        }
    }
    buf_deinit(&rest);
    return ok ? 0 : Q_EPERM;
}

/* --- events --- */

/* A signature ends its reasoning, whose held end may still be redacted. That end goes before this
 * event, so a text that continues in this event must wait. */
static bool inspect_on_signature(void *arg)
{
    struct guard_inspector *f = arg;

    for (struct streamed_text *l = f->held; l != NULL; l = l->next_held) {
        l->ends = l->ends || (l->event_no != f->event_no && !doc_is_content(&l->last) &&
                              !inspect_is_json(&l->last));
    }
    f->has_ended = true;
    f->flushed = f->flushed != 0 ? f->flushed : inspect_flush_texts(f, false);
    f->after_signature = true;
    return f->owner->n_redacted != f->n_redacted;
}

static bool inspect_closes(const struct guard_inspector *f, struct slice event)
{
    char space[EVENTS_TYPE_BYTES];
    struct slice type;

    if (f->dialect != DIALECT_ANTHROPIC && f->dialect != DIALECT_RESPONSES) {
        return false;
    }
    type = events_type(event, space);
    if (f->dialect == DIALECT_ANTHROPIC) {
        return slice_eq(type, SLICE("content_block_stop")) || slice_starts(type, SLICE("message_"));
    }
    return slice_ends(type, SLICE(".done")) || slice_eq(type, SLICE("response.completed")) ||
           slice_eq(type, SLICE("response.incomplete")) || slice_eq(type, SLICE("response.failed"));
}

/* Azure's first chunk has an empty id, so this is repeated until there is one. */
static void inspect_read_head(struct inspect_head *head, yyjson_val *chunk)
{
    (void)slice_copy_str(json_slice(yyjson_obj_get(chunk, "id")), head->id, sizeof head->id);
    (void)slice_copy_str(json_slice(yyjson_obj_get(chunk, "model")), head->model,
                         sizeof head->model);
    head->has_created =
        scan_u64(doc_raw(yyjson_obj_get(chunk, "created")), INT64_MAX, &head->created) == 0;
}

static enum logprobs_verdict inspect_logprobs_verdict(const struct guard_inspector *f)
{
    if (f->owner->n_redacted != f->n_redacted_before || f->logprobs.is_mixed) {
        return LOGPROBS_REDACTED;
    }
    return f->logprobs.undecided == 0 ? LOGPROBS_CLEAN : LOGPROBS_UNDECIDED;
}

/* Log probabilities that come without a text may spell one that is still held back. */
static bool inspect_may_keep_logprobs(const struct guard_inspector *f)
{
    return f->n_undecided == 0 || f->logprobs.has_text;
}

/* What f->out has from @start on may have to wait. */
static void inspect_settle_logprobs(struct guard_inspector *f, enum logprobs_verdict verdict,
                                    size_t start)
{
    if (logprobs_settle(&f->logprobs, verdict, &f->out, start)) {
        f->added = f->logprobs.added;
    }
}

static bool inspect_on_copy(void *arg, const struct doc_text *t, struct buf *out)
{
    (void)arg;
    buf_add_slice(out, t->text);
    return true;
}

/* Keeps the current event, which starts at @event, with no change but to its number. */
static void inspect_keep_intact(struct guard_inspector *f, const char *event)
{
    struct buf *out = &f->logprobs.intact;
    struct doc_edit e = {.kind = DOC_EVENT,
                         .dialect = f->dialect,
                         .number = f->logprobs.added,
                         .on_text = inspect_on_copy};

    buf_add(out, event, (size_t)(f->event.p - event));
    if (e.number == 0 || doc_edit(&e, f->event, out) != DOC_CHANGED) {
        buf_add_slice(out, f->event);
    }
    buf_add_str(out, "\n\n");
}

/* Checks f->event, the data of @all, and forwards the result. Returns whether it had log
 * probabilities in @ret_logprobs. */
static int inspect_json_event(struct guard_inspector *f, struct slice all, unsigned lines,
                              bool *ret_logprobs)
{
    struct doc_edit e = {.kind = DOC_EVENT,
                         .dialect = f->dialect,
                         .logprobs = f->restore ? DOC_LOGPROBS_KEEP : DOC_LOGPROBS_HIDE,
                         .members = true,
                         .echoes = f->restore,
                         .number = f->added,
                         .on_text = inspect_on_text,
                         .holds_back = !f->restore,
                         .on_end = inspect_on_end,
                         .on_signature = f->restore ? NULL : inspect_on_signature,
                         .empty = f->empty.has_output ? NULL : &f->empty,
                         .arg = f};
    struct body_tree *tree = body_tree_parse(f->event);
    uint64_t number = f->number;
    enum doc_result result;
    int rv;

    if (f->dialect == DIALECT_OPENAI && f->head.id[0] == 0) {
        inspect_read_head(&f->head, body_tree_root(tree));
    }
    if (f->dialect == DIALECT_RESPONSES) {
        (void)scan_u64(doc_raw(yyjson_obj_get(body_tree_root(tree), "sequence_number")), INT32_MAX,
                       &number);
    }
    result = inspect_check_empty(f, doc_edit_tree(&e, tree));
    *ret_logprobs = e.hid_logprobs;
    if (result == DOC_INVALID && f->restore) { /* The client may be able to read it. */
        f->has_skipped = true;
        rv = inspect_flush_texts(f, true);
        buf_add(&f->out, all.p, (size_t)(f->event.p - all.p));
        buf_add_slice(&f->out, f->event);
        buf_add_str(&f->out, "\n\n");
        return rv;
    }
    if (f->flushed != 0 || result == DOC_BLOCKED) {
        rv = Q_EPERM;
    } else {
        rv = result == DOC_INVALID ? Q_EPROTO : inspect_flush_texts(f, false);
    }
    if (rv == 0 && result == DOC_UNCHANGED && lines == 1) {
        buf_add_slice(&f->out, all);
    } else if (rv == 0) {
        buf_add(&f->out, all.p, (size_t)(f->event.p - all.p));
        body_tree_write(tree, &f->out);
        buf_add_str(&f->out, "\n\n");
    }
    body_tree_free(tree);
    f->number = number;
    return rv == 0 && f->out.full ? Q_EPERM : rv;
}

/* Processes one event. @n includes the blank line. */
static int inspect_event(struct guard_inspector *f, char *event, size_t n, bool closes)
{
    const struct slice all = slice_of(event, n);
    const size_t start = f->out.n;
    bool has_logprobs = false;
    unsigned lines = 0;
    int rv;

    logprobs_begin(&f->logprobs, ++f->event_no, f->added);
    rv = closes ? inspect_flush_texts(f, true) : 0;
    f->event = events_data(event, n, &lines);
    if (rv == 0 && body_type(body_of_text(f->event)) == BODY_OBJECT) {
        rv = inspect_json_event(f, all, lines, &has_logprobs);
        if (has_logprobs && inspect_may_keep_logprobs(f)) {
            f->logprobs.is_waiting = true;
        }
        if (f->logprobs.is_waiting) {
            inspect_keep_intact(f, event);
        }
    } else if (rv == 0) {
        rv = f->event.n > 0 ? inspect_flush_texts(f, true) : 0; /* [DONE] */
        buf_add_slice(&f->out, all);
        if (f->logprobs.is_waiting) {
            buf_add_slice(&f->logprobs.intact, all);
        }
    }
    if (rv == 0) {
        inspect_settle_logprobs(f, inspect_logprobs_verdict(f), start);
    }
    return rv;
}

/* Processes all complete events. The end of a block waits for the start of the next one. */
static int inspect_events(struct guard_inspector *f, bool end)
{
    size_t at = 0, n;
    int rv = 0;

    while (rv == 0 && (n = events_end(f->in.p + at, f->in.n - at)) > 0) {
        char space[BLOCKS_AFTER_BYTES];
        struct slice after;
        const bool closes = inspect_closes(f, slice_of(f->in.p + at, n));
        if (f->seams.tail.n > 0 && closes) {
            if (!blocks_after_events(slice_of(f->in.p + at, f->in.n - at), space, &after) && !end) {
                break;
            }
            rv = seam_stream_close(&f->seams, after) ? 0 : Q_EPERM;
        }
        rv = rv != 0 ? rv : inspect_event(f, f->in.p + at, n, closes);
        at += n;
    }
    buf_consume(&f->in, at);
    return rv;
}

/* Some clients accept a final event without its blank line, so it must be checked too. */
static int inspect_last_event(struct guard_inspector *f)
{
    if (f->restore || slice_search(buf_slice(&f->in), SLICE("data:")) == f->in.n) {
        return 0;
    }
    buf_add_str(&f->in, "\n\n");
    return f->in.full ? Q_EPROTO : inspect_events(f, true);
}

int guard_inspector_feed(struct guard_inspector *f, struct chunkq *q, bool end)
{
    size_t from = f->in.n > 0 ? f->in.n - 1 : 0;
    char *room = buf_reserve(&f->in, q->n_bytes);
    int rv = room != NULL ? 0 : Q_EPROTO;

    if (room != NULL) {
        f->in.n += chunkq_peek(q, 0, room, q->n_bytes);
        events_normalize_newlines(f->in.p + from, f->in.n - from, end);
    }
    chunkq_consume(q, q->n_bytes);
    buf_clear(&f->out);
    rv = rv != 0 ? rv : inspect_events(f, end);
    rv = rv != 0 || !end ? rv : inspect_last_event(f);
    if (rv == 0 && end) {
        const size_t start = f->out.n;
        rv = inspect_flush_texts(f, true);
        inspect_settle_logprobs(
            f, inspect_logprobs_verdict(f) == LOGPROBS_CLEAN ? LOGPROBS_CLEAN : LOGPROBS_REDACTED,
            start);
        buf_add_slice(&f->out, buf_slice(&f->in));
        buf_clear(&f->in);
    }
    if (rv == 0 && f->out.n > 0) {
        chunkq_add_copy(q, f->out.p, f->out.n);
    }
    return rv == 0 && f->has_skipped ? Q_EPROTO : rv;
}

int guard_inspector_tree(struct guard_inspector *f, struct body_tree *tree)
{
    struct doc_edit e = {.kind = DOC_RESPONSE,
                         .seams = !f->restore,
                         .logprobs = f->restore ? DOC_LOGPROBS_KEEP : DOC_LOGPROBS_HIDE_IF_EDITED,
                         .only_reads = !f->restore && guard_inspector_only_logs(f),
                         .members = true,
                         .echoes = f->restore,
                         .on_text = inspect_on_text,
                         .empty = f->empty.has_output ? NULL : &f->empty,
                         .arg = f};
    const enum doc_result result = inspect_check_empty(f, doc_edit_tree(&e, tree));

    if (result == DOC_INVALID) {
        return Q_EPROTO;
    }
    return result == DOC_BLOCKED ? Q_EPERM : 0;
}

int guard_inspector_document(struct guard_inspector *f, struct chunkq *doc)
{
    struct body_tree *tree = body_tree_parse_chunks(doc);
    int rv = guard_inspector_tree(f, tree);

    buf_clear(&f->out);
    if (rv == 0 && body_tree_is_dirty(tree)) {
        body_tree_write(tree, &f->out);
        rv = f->out.full ? Q_EPERM : 0;
    }
    if (rv == 0 && f->out.n > 0) {
        chunkq_consume(doc, doc->n_bytes);
        chunkq_add_copy(doc, f->out.p, f->out.n);
    }
    body_tree_free(tree);
    return rv;
}
