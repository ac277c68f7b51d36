#include "node/llm/translate/core/assembler.h"

#include "base/body/body.h"
#include "base/limits.h"
#include "base/mem.h"
#include "node/llm/translate/core/format.h"

/* Follows the nesting of a JSON object or array, to notice when it is complete. */
struct args_scan {
    unsigned depth;
    bool in_string, escaped, complete;
    char last; /* The last byte that is not white space. */
};

struct assembler_item {
    struct assembler_item *next;  /* The next item in the queue. */
    struct assembler_item *older; /* The previous call. */
    bool is_call;
    struct deferred_output output; /* Set unless this is a call. */
    struct buf text;               /* The arguments so far, or the deferred output. */

    unsigned no; /* Its position among the calls. */
    int64_t index;
    struct slice id, name, signature;
    struct args_scan scan;
    size_t sent; /* How much of `text` has been emitted. */
    bool plain_text;
    bool announced;   /* The provider marked its start, so its name is final. */
    bool provisional; /* Later arguments replace the present ones. */
    bool cumulative;  /* Each piece repeats all earlier arguments. */
    bool tentative;   /* It may be a repeated header, so it is dropped if it gets no arguments. */
    bool opened, ended, closed;
};

static void assembler_fail(struct translate *t, const char *why)
{
    emit_error(t, slice_str(why));
}

/* Counts @n more bytes toward the limit on what a response may hold. */
static bool assembler_may_hold(struct translate *t, size_t n)
{
    t->assembled_bytes += n;
    if (t->assembled_bytes > UPSTREAM_JSON_BYTES_MAX) {
        assembler_fail(t, "its tool calls are too large");
    }
    return t->progress != TRANSLATE_FAILED;
}

static struct slice assembler_keep(struct translate *t, struct slice text)
{
    return text.n > 0 && assembler_may_hold(t, text.n) ? arena_slice(t->arena, text) : SLICE("");
}

/* --- arguments --- */

static void args_scan_feed(struct args_scan *s, struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        char ch = text.p[i];
        if (s->escaped) {
            s->escaped = false;
        } else if (s->in_string) {
            s->escaped = ch == '\\';
            s->in_string = ch != '"';
        } else if (ch == '"') {
            s->in_string = true;
        } else if (ch == '{' || ch == '[') {
            s->depth++;
        } else if ((ch == '}' || ch == ']') && s->depth > 0) {
            s->complete = --s->depth == 0;
        }
        if (ch != ' ' && ch != '\n' && ch != '\r' && ch != '\t') {
            s->last = ch;
        }
    }
}

static bool args_are_complete(const struct assembler_item *call)
{
    return call->scan.complete && call->scan.depth == 0;
}

static bool args_are_unfinished(const struct assembler_item *call)
{
    return call->scan.depth > 0;
}

static bool args_are_empty_object(struct slice args)
{
    const struct body v = body_of_text(args);

    return body_type(v) == BODY_OBJECT && body_count_all(args) == 1 &&
           slice_ends(slice_trim(args), SLICE("}"));
}

/* Groq and others write `null` for a tool without parameters. */
static bool args_may_be_null(const struct assembler_item *call)
{
    return !call->plain_text && slice_starts(SLICE("null"), buf_slice(&call->text));
}

static bool args_are_null(const struct assembler_item *call)
{
    return call->text.n == strlen("null") && args_may_be_null(call);
}

/* Whether @args repeats all arguments so far. A nested object can also begin like its parent, so
 * without earlier evidence this holds only where no value may start. */
static bool args_are_repeated(const struct assembler_item *call, struct slice args)
{
    char last = call->scan.last;

    return call->text.n > 0 && call->text.p[0] == '{' &&
           slice_starts(args, buf_slice(&call->text)) &&
           (call->cumulative || args_are_complete(call) ||
            (call->scan.in_string ? call->text.n > 2 : last != ':' && last != '[' && last != ','));
}

static void args_add(struct translate *t, struct assembler_item *call, struct slice args,
                     bool snapshot)
{
    if (args.n == 0 ||
        (args_are_complete(call) && (slice_trim(args).n == 0 || args_are_empty_object(args)))) {
        return;
    }
    if (call->provisional || args_are_null(call) || (snapshot && call->sent == 0)) {
        buf_clear(&call->text);
        call->scan = (struct args_scan){0};
    } else if (snapshot && !slice_starts(args, buf_slice(&call->text))) {
        return; /* The provider has formatted the arguments again. */
    } else if (snapshot || (!call->plain_text && args_are_repeated(call, args))) {
        call->cumulative = true;
        args = slice_of(args.p + call->text.n, args.n - call->text.n);
    }
    if (args.n > 0 && call->closed) {
        assembler_fail(t, "it sent more arguments for a tool call that was complete");
    } else if (args.n > 0 && assembler_may_hold(t, args.n)) {
        /* Some servers start with an empty object and then send the real arguments. */
        call->provisional = call->text.n == 0 && !call->plain_text && args_are_empty_object(args);
        buf_add_slice(&call->text, args);
        if (!call->plain_text) {
            args_scan_feed(&call->scan, args);
        }
    }
}

/* --- finding a piece's call --- */

static struct slice assembler_index_key(const int64_t *index)
{
    return slice_of((const char *)index, sizeof *index);
}

static struct assembler_item *assembler_by_index(const struct assembler *s, int64_t index)
{
    if (s->newest == NULL || index < 0 || s->newest->index == index) {
        return s->newest;
    }
    return strmap_get(&s->by_index, assembler_index_key(&index));
}

/* The piece has an ID that no call has. It still belongs to @call if that has none yet, or if the
 * server makes up an ID for every piece. */
static bool assembler_takes_new_id(const struct assembler_item *call, const struct call_piece *p)
{
    if (p->name.n > 0 && call->name.n > 0) {
        return slice_eq(p->name, call->name) && args_are_unfinished(call) && p->args.n > 0 &&
               p->args.p[0] != '{';
    }
    return !args_are_complete(call) && (call->id.n == 0 || (p->name.n == 0 && p->args.n > 0));
}

/* The piece has a name, and so has @call, which its index or ID points to. Returns whether it
 * repeats or extends that name and does not start another call. */
static bool assembler_takes_name(const struct assembler_item *call, const struct call_piece *p)
{
    bool same_id = p->id.n > 0;

    if (!slice_eq(p->name, call->name)) {
        return call->text.n == 0 && !call->opened && (same_id || !p->typed);
    }
    if (!args_are_complete(call)) {
        return true;
    }
    if (!same_id && call->id.n == 0) {
        return false;
    }
    return call->provisional || slice_eq(p->args, buf_slice(&call->text));
}

/* Returns NULL if the piece starts a call. */
static struct assembler_item *assembler_infer(const struct assembler *s, const struct call_piece *p)
{
    struct assembler_item *call = assembler_by_index(s, p->index);

    if (p->id.n > 0 && (call == NULL || !slice_eq(call->id, p->id))) {
        struct assembler_item *same = strmap_get(&s->by_id, p->id);
        if (same == NULL) {
            return call != NULL && assembler_takes_new_id(call, p) ? call : NULL;
        }
        if (p->name.n > 0 && p->index >= 0 && same->index >= 0 && same->index != p->index) {
            return NULL; /* The server gives all calls the same ID. */
        }
        call = same;
    }
    return call != NULL && p->name.n > 0 && call->name.n > 0 && !assembler_takes_name(call, p)
               ? NULL
               : call;
}

static struct assembler_item *assembler_enqueue(struct translate *t, struct assembler *s)
{
    struct assembler_item *item = arena_zalloc(t->arena, sizeof *item);

    buf_init(&item->text, UPSTREAM_JSON_BYTES_MAX);
    *(s->head != NULL ? &s->tail->next : &s->head) = item;
    s->tail = item;
    return item;
}

static struct assembler_item *assembler_start(struct translate *t, struct assembler *s,
                                              const struct call_piece *p)
{
    const struct assembler_item *before = assembler_by_index(s, p->index);
    struct assembler_item *call;

    if (s->n_calls++ >= ASSEMBLER_CALLS_MAX) {
        assembler_fail(t, "it made too many tool calls");
        return NULL;
    }
    call = assembler_enqueue(t, s);
    call->is_call = true;
    call->index = p->index;
    call->no = s->n_calls;
    (void)strmap_put(&s->by_index, assembler_index_key(&p->index), call);
    if (p->item.n > 0 && assembler_may_hold(t, p->item.n)) {
        (void)strmap_put(&s->by_item, p->item, call);
    }
    call->plain_text = p->plain_text;
    call->announced = p->place != CALL_INFERRED;
    call->tentative = p->place == CALL_INFERRED && before != NULL &&
                      slice_eq(before->name, p->name) &&
                      (p->id.n == 0 || slice_eq(before->id, p->id));
    call->older = s->newest;
    s->newest = call;
    return call;
}

static struct assembler_item *assembler_find(struct translate *t, struct assembler *s,
                                             const struct call_piece *p)
{
    struct assembler_item *call = NULL;

    if (p->place == CALL_INFERRED) {
        call = assembler_infer(s, p);
    } else if (p->place == CALL_CONTINUES) {
        call = p->item.n > 0 ? strmap_get(&s->by_item, p->item) : NULL;
        call = call != NULL ? call : assembler_by_index(s, p->index);
        if (p->name.n == 0 || p->id.n == 0) {
            return call;
        }
        /* A finished item describes its call in full, and may be the only event about it. */
        if (call != NULL && call->id.n > 0 && !slice_eq(call->id, p->id)) {
            struct assembler_item *same = strmap_get(&s->by_id, p->id);
            call = same != NULL ? same : call->ended ? NULL : call;
        }
    }
    return call != NULL ? call : assembler_start(t, s, p);
}

/* --- emitting the queue --- */

/* Clients match results to calls by ID, so an ID that an earlier call has is replaced. */
static struct slice assembler_client_id(struct assembler *s, struct assembler_item *call)
{
    return call->id.n > 0 && strmap_put(&s->opened, call->id, call) == NULL ? call->id : SLICE("");
}

/* Some servers send the arguments under another index than the name. */
static void assembler_adopt(struct translate *t, struct assembler_item *call)
{
    for (struct assembler_item *o = call->next; o != NULL && !args_are_complete(call);
         o = o->next) {
        if (!o->is_call || o->name.n > 0 || o->id.n > 0) {
            return;
        }
        args_add(t, call, buf_slice(&o->text), false);
        buf_clear(&o->text);
    }
}

/* Emits what has arrived of the first call. Returns true if the call is over. */
static bool assembler_emit_call(struct translate *t, unsigned choice, struct assembler_item *call,
                                bool more_follows)
{
    bool over = call->ended || (more_follows && args_are_complete(call) && !call->provisional);

    if (call->name.n == 0 || (call->tentative && call->text.n == 0)) {
        if (call->ended && call->name.n == 0 && (call->text.n > 0 || call->id.n > 0)) {
            assembler_fail(t, "it sent a tool call without a name");
        }
        return call->ended;
    }
    /* Until arguments arrive, the rest of the name or the ID may still follow. */
    if (!call->opened && (over || call->announced || call->text.n > 0)) {
        emit_call_open(t, choice, assembler_client_id(&t->choices[choice].calls, call), call->name,
                       call->signature, call->plain_text);
        call->opened = true;
    }
    if (call->opened && call->sent < call->text.n &&
        (over ? !args_are_null(call) : !call->provisional && !args_may_be_null(call))) {
        emit_call_args(t, choice, slice_of(call->text.p + call->sent, call->text.n - call->sent));
        call->sent = call->text.n;
        call->provisional = false;
    }
    if (over) {
        t->choices[choice].calls.cut |= args_are_unfinished(call);
        emit_call_close(t, choice, call->signature);
    }
    return over;
}

static void assembler_emit_output(struct translate *t, unsigned choice, struct assembler_item *item)
{
    const struct deferred_output *o = &item->output;
    struct slice text = buf_slice(&item->text);

    switch (o->what) {
    case DEFERRED_TEXT:
        emit_text(t, choice, o->kind, o->key, text);
        break;
    case DEFERRED_SIGNATURE:
        emit_signature(t, choice, o->vendor, text);
        break;
    case DEFERRED_REDACTED:
        emit_redacted(t, choice, o->vendor, text);
        break;
    case DEFERRED_IMAGE:
        emit_image(t, choice, o->mime, text);
        break;
    }
    buf_deinit(&item->text);
}

/* @more_follows means that output is about to be added after the queue. */
static void assembler_drain(struct translate *t, unsigned choice, bool more_follows)
{
    struct assembler *s = &t->choices[choice].calls;

    s->draining = true;
    while (s->head != NULL && t->progress != TRANSLATE_FAILED) {
        struct assembler_item *item = s->head;
        if (!item->is_call) {
            assembler_emit_output(t, choice, item);
        } else if (!assembler_emit_call(t, choice, item, more_follows || item->next != NULL)) {
            break;
        }
        item->closed = true;
        s->head = item->next;
    }
    s->draining = false;
}

/* --- the entry points --- */

static void assembler_set_id(struct assembler *s, struct assembler_item *call, struct slice id)
{
    const struct assembler_item *other = strmap_get(&s->by_id, id);

    call->id = id;
    if (id.n > 0 && (other == NULL || other->no < call->no)) {
        (void)strmap_put(&s->by_id, id, call);
    }
}

static void assembler_merge(struct translate *t, struct assembler *s, struct assembler_item *call,
                            const struct call_piece *p)
{
    if (call->id.n == 0 && p->id.n > 0) {
        assembler_set_id(s, call, assembler_keep(t, p->id));
    }
    if (p->name.n > 0 && !call->opened && !slice_eq(p->name, call->name)) {
        bool whole = call->name.n == 0 || slice_starts(p->name, call->name);
        if (assembler_may_hold(t, call->name.n + p->name.n)) {
            call->name = slice_str(arena_join(t->arena, whole ? SLICE("") : call->name, p->name));
        }
    }
    if (p->signature.n > 0 && !slice_eq(p->signature, call->signature)) {
        call->signature = assembler_keep(t, p->signature);
    }
    args_add(t, call, p->args, p->snapshot);
    /* Deltas replace the arguments that came with the start of a call. */
    call->provisional |= p->place == CALL_STARTS && args_are_complete(call);
    call->ended = call->ended || p->ends;
}

void assembler_add(struct translate *t, unsigned choice, const struct call_piece *piece)
{
    struct call_piece p = *piece;
    struct assembler_item *call;
    char *written = NULL;

    emit_start(t, SLICE(""));
    if (choice >= CONV_CHOICES_MAX || t->progress != TRANSLATE_OPEN) {
        return;
    }
    if (yyjson_is_str(p.json)) {
        p.args = json_slice(p.json);
    } else if (p.json != NULL && !yyjson_is_null(p.json)) {
        written = yyjson_val_write(p.json, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &p.args.n);
        p.args.p = written;
    }
    call = assembler_find(t, &t->choices[choice].calls, &p);
    if (call != NULL) {
        assembler_merge(t, &t->choices[choice].calls, call, &p);
        assembler_drain(t, choice, false);
    }
    mem_free(written);
}

bool assembler_defer(struct translate *t, unsigned choice, const struct deferred_output *output,
                     struct slice text)
{
    struct assembler *s = &t->choices[choice].calls;
    struct assembler_item *item;

    if (s->head == NULL || s->draining) {
        return false;
    }
    assembler_drain(t, choice, true);
    if (s->head == NULL) {
        return false;
    }
    item = s->tail;
    if (item->is_call || output->what != DEFERRED_TEXT || item->output.what != DEFERRED_TEXT ||
        item->output.kind != output->kind || item->output.key != output->key) {
        if (!assembler_may_hold(t, sizeof *item)) {
            return true;
        }
        item = assembler_enqueue(t, s);
        item->output = *output;
        item->output.mime = assembler_keep(t, output->mime);
    }
    if (assembler_may_hold(t, text.n)) {
        buf_add_slice(&item->text, text);
    }
    return true;
}

void assembler_flush(struct translate *t, unsigned choice, bool truncated)
{
    struct assembler *s = &t->choices[choice].calls;

    for (struct assembler_item *item = s->head; item != NULL; item = item->next) {
        if (!item->is_call) {
            continue;
        }
        if (item->name.n > 0) {
            assembler_adopt(t, item);
        }
        /* The last call was cut off before its arguments, and must not look like one without. */
        if (truncated && item == s->newest && !item->ended && !item->tentative &&
            !item->plain_text && item->text.n == 0 && item->name.n > 0) {
            args_add(t, item, SLICE("{"), false);
        }
        item->ended = true;
    }
    assembler_drain(t, choice, true);
}

void assembler_deinit(struct assembler *s)
{
    if (s->newest == NULL) {
        return; /* Nothing waits without a call. */
    }
    for (struct assembler_item *item = s->head; item != NULL; item = item->next) {
        if (!item->is_call) {
            buf_deinit(&item->text);
        }
    }
    for (struct assembler_item *call = s->newest; call != NULL; call = call->older) {
        buf_deinit(&call->text);
    }
    strmap_deinit(&s->by_index);
    strmap_deinit(&s->by_item);
    strmap_deinit(&s->by_id);
    strmap_deinit(&s->opened);
}
