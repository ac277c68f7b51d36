#include "node/llm/dialect/signature.h"

#include "base/body/jsonscan.h"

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

struct signature_sink {
    signature_cb cb;
    void *arg;
};

static void signature_on_piece(void *ends, struct slice piece)
{
    signature_add(ends, piece);
}

static bool signature_on_member(void *sink, struct body value)
{
    const struct signature_sink *s = sink;
    struct signature_ends ends = {.n_first = 0};

    if (body_type(value) == BODY_STRING) {
        body_string_each(value, signature_on_piece, &ends);
        s->cb(s->arg, signature_hash(&ends));
    }
    return false;
}

void signature_scan_body(enum dialect d, struct body request, signature_cb cb, void *arg)
{
    (void)body_find(request, d == DIALECT_RESPONSES ? "*rypted_content" : "*ignature",
                    signature_on_member, &(struct signature_sink){cb, arg});
}
