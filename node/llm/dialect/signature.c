#include "node/llm/dialect/signature.h"

#include "base/http/chunk_cursor.h"
#include "base/http/jsonscan.h"

static size_t signature_counts(char c)
{
    static const uint8_t counts[256] = {['0' ... '9'] = 1, ['A' ... 'Z'] = 1, ['a' ... 'z'] = 1};

    return counts[(unsigned char)c];
}

/* Adds @text, which has no escapes, and reads as little of its middle as it can. */
static void signature_add(struct signature_ends *e, struct slice text)
{
    char last[SIGNATURE_END_CHARS];
    size_t from = 0, n = e->n_first, room = sizeof last;

    for (; from < text.n && n < sizeof e->first; from++) {
        e->first[n] = text.p[from];
        n += signature_counts(text.p[from]);
    }
    e->n_first = n;
    for (size_t i = text.n; i > from && room > 0; i--) {
        last[room - 1] = text.p[i - 1];
        room -= signature_counts(text.p[i - 1]);
    }
    memcpy(last, e->last + sizeof last - room, room);
    memcpy(e->last, last, sizeof last);
}

static uint64_t signature_hash(const struct signature_ends *e)
{
    return slice_hash(slice_of(e->last, sizeof e->last),
                      slice_hash(slice_of(e->first, e->n_first), 0));
}

uint64_t signature_fingerprint(struct slice signature)
{
    struct signature_ends ends = {.n_first = 0};

    signature_add(&ends, signature);
    return signature_hash(&ends);
}

/* The first covers `encrypted_content`; the second `signature`, `thoughtSignature` and
 * `thought_signature`. Neither repeats its first letter, so matches never overlap. */
void signature_scan_init(struct signature_scan *s, enum dialect d)
{
    *s = (struct signature_scan){.name = d == DIALECT_RESPONSES ? SLICE("rypted_content\"")
                                                                : SLICE("ignature\"")};
}

/* Reads a signature's bytes. Returns how many belong to it. */
static size_t signature_value(struct signature_scan *s, struct slice text, signature_cb cb,
                              void *arg)
{
    for (size_t i = 0; i < text.n; i++) {
        char c = text.p[i];
        if (s->escaped) {
            s->escaped = false;
            s->skip = c == 'u' ? 4 : 0;
        } else if (c == '"') {
            s->in_value = false;
            cb(arg, signature_hash(&s->ends));
            return i + 1;
        } else if (s->skip > 0) {
            s->skip--;
        } else if (c == '\\') {
            s->escaped = true;
        } else {
            const size_t more = jsonscan_plain_run(text.p + i + 1, text.n - i - 1);
            signature_add(&s->ends, slice_of(text.p + i, 1 + more));
            i += more;
        }
    }
    return text.n;
}

/* Reads one byte of a member's name, or of what separates it from its value. */
static void signature_step(struct signature_scan *s, char c)
{
    if (s->matched < s->name.n) {
        s->matched = c == s->name.p[s->matched] ? s->matched + 1 : c == s->name.p[0];
    } else if (c != ':' && c != ' ' && c != '\n' && c != '\r' && c != '\t') {
        s->matched = 0;
        s->in_value = c == '"';
        s->skip = 0;
        s->ends = (struct signature_ends){.n_first = 0};
    }
}

void signature_scan_feed(struct signature_scan *s, struct slice text, signature_cb cb, void *arg)
{
    while (text.n > 0) {
        size_t used = 1;
        if (s->in_value) {
            used = signature_value(s, text, cb, arg);
        } else if (s->matched == 0 && text.n >= s->name.n) {
            size_t at = slice_search(text, s->name);
            s->matched = at < text.n ? s->name.n : 0;
            /* The last bytes may begin a name that continues in the next piece. */
            used = at < text.n ? at + s->name.n : text.n - s->name.n + 1;
        } else {
            signature_step(s, text.p[0]);
        }
        text = slice_of(text.p + used, text.n - used);
    }
}

void signature_scan_body(enum dialect d, const struct chunkq *body, const struct jsonindex *index,
                         signature_cb cb, void *arg)
{
    struct chunk_cursor c = chunk_cursor_of(body);
    size_t n = 0, at = 0;
    const struct jsonindex_text *texts = index != NULL ? jsonindex_texts(index, &n) : NULL;
    struct signature_scan s;

    signature_scan_init(&s, d);
    for (size_t i = 0; i <= n; i++) {
        const size_t end = i < n ? texts[i].at + 1 : body->n_bytes;
        while (at < end) {
            const struct slice piece = chunk_cursor_piece(&c, at, end);
            signature_scan_feed(&s, piece, cb, arg);
            at += piece.n;
        }
        at = i < n && !s.in_value ? texts[i].end : at;
    }
}
