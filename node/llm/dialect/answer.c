/* Answers in passing: where events end, what may be forwarded, whether it is complete. The bytes of
 * an event are read once, by skim.c, as they come; they go on as slices of what was received. */
#include "node/llm/dialect/answer.h"

#include <string.h>

#include "base/check.h"
#include "base/mem.h"

#define ANSWER_ERROR_BYTES_MAX 4096

static const struct response_error *answer_hide(struct chat_observer *o, struct chat_event *e);

struct chat_answer *chat_answer_new(enum dialect d)
{
    struct chat_answer *a = mem_zalloc(sizeof *a);

    a->dialect = d;
    chunkq_init(&a->pending);
    hosted_init(&a->hosted, &a->usage.tools);
    a->hosted.usage = &a->usage;
    skim_init(&a->skim, &a->hosted);
    a->skim.model = a->usage.model;
    buf_init(&a->type, SKIM_WORD_BYTES);
    buf_init(&a->error, ANSWER_ERROR_BYTES_MAX);
    return a;
}

void chat_answer_free(struct chat_answer *a)
{
    if (a == NULL) {
        return;
    }
    chunkq_deinit(&a->pending);
    skim_deinit(&a->skim);
    hosted_deinit(&a->hosted);
    buf_deinit(&a->type);
    buf_deinit(&a->error);
    mem_free(a);
}

/* The next byte begins an event. */
static void answer_event_begin(struct chat_answer *a)
{
    a->event_n = a->line_n = a->data_n = 0;
    a->passing = false;
    a->line = LINE_NAME;
    if (a->type.n > 0 || a->type.full) {
        buf_clear(&a->type);
    }
    skim_begin(&a->skim);
}

void chat_answer_begin(struct chat_answer *a, bool stream, bool hide_usage, int64_t choices)
{
    a->stream = stream;
    a->n = choices > 1 ? choices : 1;
    usage_clear(&a->usage);
    hosted_begin(&a->hosted);
    a->content_seen = a->content_sent = a->finish_seen = a->terminal_seen = a->done_sent = false;
    a->choices = a->finished = 0;
    a->text_bytes = a->output_bytes = a->output_events = a->media_bytes = a->escape_bytes = 0;
    a->skim.counts_escapes = stream;
    a->observers = NULL;
    a->stop = NULL;
    a->skim.saw_error = false;
    a->skim.reason = FINISH_NONE;
    a->skim.has_call = false;
    a->skim.refusals = (struct skim_refusals){0};
    a->tally = NULL;
    a->cost_member = NULL;
    a->wanted = 0;
    a->dropped = a->after_cr = a->begun = a->odd = a->document = false;
    a->mark_n = 0;
    a->shape.n = 0;
    a->answered = a->start_only = a->hides = false;
    chunkq_consume(&a->pending, a->pending.n_bytes);
    buf_clear(&a->error);
    answer_event_begin(a);
    if (stream && hide_usage) {
        a->hide = (struct chat_observer){.wants = CHAT_USAGE, .on_event = answer_hide};
        chat_answer_observe(a, &a->hide);
    }
}

void chat_answer_observe(struct chat_answer *a, struct chat_observer *o)
{
    struct chat_observer **at = &a->observers;

    while (*at != NULL) {
        at = &(*at)->next;
    }
    *at = o;
    o->next = NULL;
    a->wanted |= o->wants;
}

void chat_answer_over(struct chat_answer *a)
{
    a->observers = NULL;
    a->wanted = 0;
}

/* --- words for the two dialects --- */

static void (*const answer_readers[DIALECT_N_])(struct chat_usage *, yyjson_val *) = {
    [DIALECT_OPENAI] = usage_read_openai,    [DIALECT_ANTHROPIC] = usage_read_anthropic,
    [DIALECT_RESPONSES] = usage_read_openai, [DIALECT_GEMINI] = usage_read_gemini,
    [DIALECT_BEDROCK] = usage_read_bedrock,
};

bool answer_read_usage(struct chat_answer *a)
{
    const struct buf *text = &a->skim.usage.text;
    yyjson_doc *doc;

    if (text->n == 0 || text->full || json_parse_loose(buf_slice(text), &doc) != 0) {
        return false;
    }
    answer_readers[a->dialect](&a->usage, yyjson_doc_get_root(doc));
    usage_find_counters(&a->usage, yyjson_doc_get_root(doc), a->usage.n_read);
    yyjson_doc_free(doc);
    if (a->dialect == DIALECT_ANTHROPIC) {
        answer_anthropic_refusals(a);
    }
    if (a->cost_member != NULL) {
        usage_read_cost(&a->usage, buf_slice(text), a->cost_member, a->cost_decimals);
    }
    return true;
}

static bool answer_read_error(struct chat_answer *a)
{
    const struct buf *text = &a->skim.error.text;

    if (text->n > 0 && a->error.n == 0) {
        buf_add_slice(&a->error, text->n <= ANSWER_ERROR_BYTES_MAX
                                     ? buf_slice(text)
                                     : SLICE("{\"message\":\"(long)\"}"));
    }
    return text->n > 0;
}

/* --- streams: events --- */

/* The extra usage event is not for who did not ask. */
static const struct response_error *answer_hide(struct chat_observer *o, struct chat_event *e)
{
    (void)o;
    if (e->usage_only) {
        chat_event_drop(e);
    }
    return NULL;
}

/* A piece of a stream: [from, ...) has not been handed on yet. */
struct answer_piece {
    struct block *block;
    const char *p;
    size_t from;
    struct chunkq *out;
};

static void answer_pass(struct answer_piece *w, size_t to)
{
    chunkq_add(w->out, w->block, w->p + w->from, to - w->from);
    w->from = to;
}

static void answer_read_event(struct chat_answer *a, struct chat_event *e)
{
    e->output_bytes = a->skim.output_bytes;
    if (a->data_n == 0) {
        return; /* A comment: keep-alive. */
    }
    if (e->output_bytes > 0) {
        a->output_bytes += e->output_bytes;
        if (a->skim.has_media) {
            a->media_bytes += e->output_bytes;
        } else {
            a->escape_bytes += a->skim.escape_bytes;
        }
        a->output_events++;
        a->content_seen = true;
        e->found |= CHAT_OUTPUT;
    }
    if (answer_read_error(a)) {
        e->found |= CHAT_ERROR;
    }
    usage_read_tier(&a->usage, slice_str(a->skim.tier));
    switch (a->dialect) {
    case DIALECT_OPENAI:
        answer_openai_event(a, e);
        return;
    case DIALECT_ANTHROPIC:
        answer_anthropic_event(a, e);
        return;
    case DIALECT_RESPONSES:
        answer_responses_event(a, e);
        return;
    case DIALECT_GEMINI:
        answer_gemini_event(a, e);
        return;
    case DIALECT_BEDROCK:
        answer_bedrock_event(a, e);
        return;
    case DIALECT_N_:
        break;
    }
    UNREACHABLE();
}

/* Shows it to those who want it; then what they have left of it goes on. */
static int answer_show(struct chat_answer *a, struct chat_event *e, struct chunkq *out)
{
    const unsigned content = CHAT_OUTPUT | CHAT_FINISH | CHAT_END;

    for (struct chat_observer *o = a->observers; o != NULL && a->stop == NULL; o = o->next) {
        if ((o->wants & e->found) != 0) {
            a->stop = o->on_event(o, e);
        }
    }
    a->dropped = chunkq_empty(e->bytes);
    a->content_sent =
        a->content_sent || (a->content_seen && !a->dropped && (e->found & content) != 0);
    if (a->stop == NULL) {
        chunkq_move(out, e->bytes);
    }
    chunkq_deinit(e->bytes);
    return a->stop == NULL ? 0 : Q_EPERM;
}

static void answer_places(const struct chat_answer *a, struct chat_event *e)
{
    if (a->passing) {
        return;
    }
    if (a->skim.usage.text.n > 0 && a->skim.usage.end > 0) {
        e->usage_at = a->skim.usage.at;
        e->usage_end = a->skim.usage.end;
    }
    if (a->skim.n_texts == 1) {
        e->text_at = a->skim.text_at;
        e->text_end = a->skim.text_end;
    }
}

/* Forwards an event that has been read, and whose last bytes are [begin, end). */
static int answer_forward(struct chat_answer *a, struct answer_piece *w, struct chat_event *e,
                          size_t begin, size_t end)
{
    struct chunkq bytes;

    a->dropped = false;
    if ((e->found & a->wanted) == 0) {
        a->text_bytes += a->event_n + (end - begin);
        a->content_sent = a->content_sent || (e->found & CHAT_OUTPUT) != 0;
        chunkq_move(w->out, &a->pending);
        return 0;
    }
    answer_pass(w, begin);
    chunkq_init(&bytes);
    chunkq_move(&bytes, &a->pending);
    chunkq_add(&bytes, w->block, w->p + begin, end - begin);
    w->from = end;
    e->bytes = &bytes;
    a->text_bytes += e->usage_only ? 0 : a->event_n + (end - begin);
    return answer_show(a, e, w->out);
}

/* Whether reading the event again with another text would only add to the output. */
static bool answer_is_text_only(const struct chat_answer *a, const struct chat_event *e,
                                struct slice bytes)
{
    const struct skim *s = &a->skim;

    return e->found == CHAT_OUTPUT && s->n_texts == 1 && s->usage.text.n == 0 && !s->has_tools &&
           !s->has_media && a->error.n == 0 && a->event_n == 0 &&
           bytes.p[0] != '\xef' && /* A byte-order mark. */
           bytes.p[bytes.n - 1] == '\n';
}

/* The event is complete: its last bytes are [begin, end). */
static int answer_event_end(struct chat_answer *a, struct answer_piece *w, size_t begin, size_t end)
{
    struct slice bytes = slice_of(w->p + begin, end - begin);
    struct chat_event e = {.found = 0};
    int rv = 0;

    a->shape.n = 0;
    a->n_parsed++;
    if (a->done_sent) { /* Whatever comes after the end is not for the client. */
        answer_pass(w, begin);
        w->from = end;
        a->dropped = true;
    } else {
        answer_read_event(a, &e);
        if (answer_is_text_only(a, &e, bytes)) {
            shape_learn(&a->shape, bytes, &a->skim.gaps);
        }
        answer_places(a, &e);
        rv = answer_forward(a, w, &e, begin, end);
    }
    answer_event_begin(a);
    return rv;
}

/* Forwards the events from *@at on that have the shape of the last one, without parsing them. */
static int answer_repeat(struct chat_answer *a, struct answer_piece *w, size_t *at, size_t n)
{
    bool has_escapes = false;
    struct slice text;
    size_t length;
    int rv = 0;

    while (rv == 0 && *at < n &&
           (length = shape_match(&a->shape, slice_of(w->p + *at, n - *at), &text, &has_escapes)) >
               0) {
        struct chat_event e = {.found = CHAT_OUTPUT, .output_bytes = text.n};
        e.text_at = (size_t)(text.p - w->p) - *at;
        e.text_end = e.text_at + text.n;
        a->output_bytes += text.n;
        if (has_escapes) {
            struct escapes escapes = {0};
            escapes_feed(&escapes, text);
            a->escape_bytes += escapes.extra;
            has_escapes = false;
        }
        a->output_events++;
        a->after_cr = false;
        rv = answer_forward(a, w, &e, *at, *at + length);
        *at += length;
    }
    return rv;
}

/* --- streams: lines --- */

/* What stands before the colon; gives where its value begins. */
static size_t answer_name(struct chat_answer *a, const char *p, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct slice name = slice_of(a->name, a->line_n);
        if (p[i] != ':') {
            if (a->line_n == sizeof a->name) {
                a->line = LINE_OTHER;
                return n;
            }
            a->name[a->line_n++] = p[i];
            continue;
        }
        if (!a->begun && slice_starts(name, SLICE("\xef\xbb\xbf"))) {
            name = slice_of(name.p + 3, name.n - 3);
        }
        a->line = slice_eq(name, SLICE("data"))    ? LINE_DATA
                  : slice_eq(name, SLICE("event")) ? LINE_EVENT
                                                   : LINE_OTHER;
        a->line_n++;
        a->begun = a->after_colon = true;
        return i + 1;
    }
    return n;
}

/* Bytes of a line without its end; @at: where they are in the event. */
static void answer_line(struct chat_answer *a, const char *p, size_t n, size_t at)
{
    size_t i;

    if (!a->begun && a->line_n == 0 && (p[0] == '[' || p[0] == '<')) {
        a->odd = true; /* A document, whatever it was said to be. */
    }
    if (a->line_n == 0 && p[0] == '{') {
        a->skim.saw_error = true; /* Google ends a stream with a bare error object. */
    }
    i = a->line == LINE_NAME ? answer_name(a, p, n) : 0;
    if (i == n) {
        return;
    }
    i += a->after_colon && p[i] == ' ';
    a->after_colon = false;
    if (a->line == LINE_DATA) {
        if (a->data_n < sizeof a->data) {
            size_t room = sizeof a->data - a->data_n;
            memcpy(a->data + a->data_n, p + i, n - i < room ? n - i : room);
        }
        a->data_n += n - i;
        skim_feed(&a->skim, p + i, n - i, at + i);
    } else if (a->line == LINE_EVENT) {
        buf_add(&a->type, p + i, n - i);
        if (slice_eq(buf_slice(&a->type), SLICE("error"))) {
            a->skim.saw_error = true;
        }
    }
}

/* Index of the first CR or LF, or @n. */
static size_t answer_line_end(const char *p, size_t i, size_t n)
{
    const char *lf = memchr(p + i, '\n', n - i);
    size_t end = lf != NULL ? (size_t)(lf - p) : n;
    const char *cr = memchr(p + i, '\r', end - i);

    return cr != NULL ? (size_t)(cr - p) : end;
}

/* [begin, n) belongs to an event that goes on in the next piece. */
static void answer_keep(struct chat_answer *a, struct answer_piece *w, size_t begin, size_t n)
{
    answer_pass(w, begin);
    if (a->done_sent) {
        a->dropped = a->dropped || n > begin;
        return;
    }
    a->event_n += n - begin;
    if (a->passing) {
        chunkq_add(w->out, w->block, w->p + begin, n - begin);
    } else if (n > begin) {
        chunkq_add_compact(&a->pending, w->block, w->p + begin, n - begin);
    }
    if (a->pending.n_bytes > ANSWER_EVENT_BYTES) {
        a->passing = true;
        a->content_seen = a->content_sent = true;
        chunkq_move(w->out, &a->pending);
    }
}

/* An error, or the whole answer of a server that does not stream: it says what it cost. */
static int answer_feed_document(struct chat_answer *a, const char *p, size_t n)
{
    a->document = true;
    chunkq_consume(&a->pending, a->pending.n_bytes);
    skim_feed(&a->skim, p, n, 0);
    return 0;
}

static int answer_feed_stream(struct chat_answer *a, struct block *block, const char *p, size_t n,
                              struct chunkq *out)
{
    struct answer_piece w = {.block = block, .p = p, .out = out};
    size_t i = 0, begin = 0;

    if (a->document) {
        return answer_feed_document(a, p, n);
    }
    if (a->after_cr && n > 0 && p[0] == '\n') { /* The tail of a CRLF. */
        i = 1;
        begin = a->event_n == 0 ? 1 : 0;
        w.from = begin == 1 && a->dropped ? 1 : 0;
    }
    a->after_cr = a->after_cr && n == 0;
    while (i < n) {
        size_t end;
        bool empty;
        int rv = 0;
        if (a->shape.n > 0 && i == begin && a->event_n == 0) {
            rv = answer_repeat(a, &w, &i, n);
            begin = i;
        }
        if (rv != 0) {
            return rv;
        }
        end = answer_line_end(p, i, n);
        empty = a->line_n == 0 && end == i;
        if (end > i && !a->begun && a->line_n == 0 && p[i] == '{') {
            return answer_feed_document(a, p + i, n - i);
        }
        if (end > i) {
            answer_line(a, p + i, end - i, a->event_n + (i - begin));
        }
        if (end == n) {
            break;
        }
        i = end + 1;
        if (p[end] == '\r' && i < n && p[i] == '\n') {
            i++;
        }
        a->after_cr = p[end] == '\r' && i == n && p[i - 1] == '\r';
        a->line = LINE_NAME;
        a->line_n = 0;
        if (empty) {
            rv = answer_event_end(a, &w, begin, i);
            begin = i;
        }
        if (rv != 0) {
            return rv;
        }
    }
    answer_keep(a, &w, begin, n);
    return a->odd ? Q_EPROTO : 0;
}

/* --- both --- */

/* The first byte of a document decides: HTML and plain text are none. */
static bool answer_is_object(struct chat_answer *a, const char *p, size_t n)
{
    struct slice rest = slice_trim(slice_of(p, n));

    if (a->skim.depth == 0 && !a->skim.whole && rest.n > 0 && rest.p[0] != '{') {
        a->odd = true;
    }
    return !a->odd;
}

/* Clients read over a byte-order mark. Gives how many bytes of @p are of it. */
static size_t answer_mark(struct chat_answer *a, const char *p, size_t n)
{
    static const char mark[] = "\xef\xbb\xbf";
    size_t i = 0;

    while (i < n && a->mark_n < 3 && a->text_bytes + i == a->mark_n && p[i] == mark[a->mark_n]) {
        a->mark_n++;
        i++;
    }
    return i;
}

int chat_answer_feed(struct chat_answer *a, struct block *block, const char *p, size_t n,
                     struct chunkq *out)
{
    size_t mark;

    if (a->tally != NULL) {
        tally_feed(a->tally, slice_of(p, n));
    }
    if (a->stream) {
        return answer_feed_stream(a, block, p, n, out);
    }
    mark = answer_mark(a, p, n);
    if (!answer_is_object(a, p + mark, n - mark)) {
        return Q_EPROTO;
    }
    skim_feed(&a->skim, p + mark, n - mark, a->text_bytes + mark);
    a->text_bytes += n;
    chunkq_add(out, block, p, n);
    return 0;
}

static int answer_end_json(struct chat_answer *a)
{
    if (!a->skim.whole || a->skim.depth > 0) {
        return Q_ERESET;
    }
    if (!answer_read_usage(a) && a->skim.counted > 0 && a->skim.counted <= UINT32_MAX) {
        usage_supply(&a->usage, (const uint64_t[BUCKET_N_]){[BUCKET_INPUT] = a->skim.counted});
    }
    (void)answer_read_error(a);
    usage_read_tier(&a->usage, slice_str(a->skim.tier));
    a->answered = a->skim.has_choices || a->usage.known ||
                  slice_eq(slice_str(a->skim.type), SLICE("message")) ||
                  slice_eq(slice_str(a->skim.type), SLICE("response"));
    a->terminal_seen = true;
    return 0;
}

/* All has been said, but not that. */
static int answer_add_done(struct chat_answer *a, struct chunkq *out)
{
    static const char done[] = "data: [DONE]\n\n";
    struct chunkq bytes;
    struct chat_event e = {.found = CHAT_END, .bytes = &bytes};

    chunkq_init(&bytes);
    chunkq_add_copy(&bytes, done, sizeof done - 1);
    a->done_sent = true;
    a->terminal_seen = true;
    return answer_show(a, &e, out);
}

/* The dialect has no event that ends a stream. */
static bool answer_just_ends(const struct chat_answer *a)
{
    return a->dialect == DIALECT_GEMINI || a->dialect == DIALECT_BEDROCK;
}

int chat_answer_end(struct chat_answer *a, struct chunkq *out)
{
    if (!a->stream) {
        return answer_end_json(a);
    }
    if (a->document) {
        int rv = answer_end_json(a);
        return rv != 0 ? rv : Q_EPROTO;
    }
    /* A last event without its empty line is forwarded when it ends the stream all the same,
     * unless its JSON is cut off. */
    if (a->event_n > 0 && !a->done_sent && (a->skim.depth == 0 || a->passing)) {
        struct block *tail = block_new(2);
        int rv;
        memcpy(tail->data, "\n\n", 2);
        rv = answer_feed_stream(a, tail, tail->data, 2, out);
        block_unref(tail);
        if (rv != 0) {
            return rv;
        }
    }
    if (a->error.n > 0) {
        return 0; /* The provider has said why it ended. */
    }
    if (a->dialect == DIALECT_OPENAI && a->finish_seen && !a->done_sent &&
        a->finished == a->choices) {
        return answer_add_done(a, out);
    }
    return a->terminal_seen || (answer_just_ends(a) && a->finish_seen && a->finished == a->choices)
               ? 0
               : Q_ERESET;
}
