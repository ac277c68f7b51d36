/* Searches at any depth. Encoders do not escape letters, so a substring search finds the
 * candidates. Only in a text that does have such an escape is every string a candidate. */
#include <ctype.h>

#include "base/body/body_i.h"
#include "base/body/data.h"
#include "base/body/jsonscan_short.h"
#include "base/check.h"

#define SEARCH_ESCAPE_BYTES 6

struct search {
    struct slice text; /* The bytes of the value, or its skeleton. */
    struct slice word;
    bool any_start, any_end;
    struct slice needle; /* The word, with a quote at each end that has no wildcard. */
    char space[BODY_KEY_BYTES];
    bool is_respelled;
    struct buf copy;
};

static bool search_is_escaped(struct slice text, size_t at)
{
    size_t n = 0;

    while (n < at && text.p[at - n - 1] == '\\') {
        n++;
    }
    return n % 2 == 1;
}

/* Whether @text escapes a character that a pattern can have. */
static bool search_is_respelled(struct slice text)
{
    size_t at;

    while ((at = slice_search(text, SLICE("\\u00"))) + SEARCH_ESCAPE_BYTES <= text.n) {
        const uint32_t c = scan_hex_digit(text.p[at + 4]) << 4 | scan_hex_digit(text.p[at + 5]);
        if (c > ' ' && c < 0x7f && (isalnum((int)c) || strchr("_-.:@$/", (int)c) != NULL) &&
            !search_is_escaped(text, at)) {
            return true;
        }
        text = slice_of(text.p + at + 4, text.n - at - 4);
    }
    return false;
}

static bool search_uses_skeleton(const struct body *v)
{
    return v->is_root_ && v->index_ != NULL;
}

static void search_init(struct search *s, struct body v, const char *pattern)
{
    s->word = slice_str(pattern);
    s->any_start = pattern[0] == '*';
    s->any_end = slice_ends(s->word, SLICE("*"));
    ASSERT(s->word.n > (size_t)s->any_start + s->any_end && s->word.n + 2 <= sizeof s->space);
    s->word = slice_of(pattern + s->any_start, s->word.n - s->any_start - s->any_end);
    s->space[0] = '"';
    *slice_put(s->space + 1, s->word) = '"';
    s->needle = slice_of(s->space + s->any_start, s->word.n + !s->any_start + !s->any_end);
    buf_init(&s->copy, SIZE_MAX / 2);
    if (search_uses_skeleton(&v)) {
        s->text = body_skeleton(v);
        if (v.index_->spelling == JSONINDEX_UNCHECKED) {
            v.index_->spelling =
                search_is_respelled(s->text) ? JSONINDEX_RESPELLED : JSONINDEX_PLAIN;
        }
        s->is_respelled = v.index_->spelling == JSONINDEX_RESPELLED;
    } else {
        s->text = slice_of(v.p_, body_size(v));
        if (s->text.n > v.here_) {
            body_add_json(v, &s->copy);
            s->text = buf_slice(&s->copy);
        }
        s->is_respelled = search_is_respelled(s->text);
    }
    if (slice_find(s->word, '/') < s->word.n && slice_search(s->text, SLICE("\\/")) < s->text.n) {
        s->is_respelled = true;
    }
}

/* Returns where the word of the next literal match from @at on ends, or SIZE_MAX. */
static size_t search_word(const struct search *s, size_t at)
{
    if (at < s->text.n) {
        at += slice_search(slice_of(s->text.p + at, s->text.n - at), s->needle);
    }
    return at < s->text.n ? at + s->needle.n - !s->any_end : SIZE_MAX;
}

bool body_may_have(struct body v, const char *pattern)
{
    struct search s;
    bool may;

    search_init(&s, v, pattern);
    may = s.is_respelled || search_word(&s, 0) != SIZE_MAX;
    buf_deinit(&s.copy);
    return may;
}

/* Returns the next quote from @at on that may end a matching key, or s->text.n. */
static size_t search_quote(const struct search *s, size_t at)
{
    at = s->is_respelled ? at : search_word(s, at);
    for (; at < s->text.n; at++) {
        at += slice_find(slice_of(s->text.p + at, s->text.n - at), '"');
        if (at < s->text.n && !search_is_escaped(s->text, at)) {
            return at;
        }
    }
    return s->text.n;
}

/* Whether the quote at @end closes a matching key. If it opens a string instead, only punctuation
 * and literals lie between it and the previous one. */
static bool search_is_key(const struct search *s, size_t end)
{
    const struct body all = body_of_text(s->text);
    const char *open = s->text.p + end;
    char space[BODY_KEY_BYTES];
    struct slice key;

    if (body_type(body_after_key(body_range(&all, end + 1, all.end_))) == BODY_ABSENT) {
        return false;
    }
    do {
        open = memrchr(s->text.p, '"', (size_t)(open - s->text.p));
    } while (open != NULL && search_is_escaped(s->text, (size_t)(open - s->text.p)));
    if (open == NULL) {
        return false;
    }
    key =
        body_string_in(body_range(&all, (size_t)(open - s->text.p), end + 1), space, sizeof space);
    if (s->any_start && s->any_end) {
        return slice_search(key, s->word) < key.n;
    }
    if (s->any_start) {
        return slice_ends(key, s->word);
    }
    return s->any_end ? slice_starts(key, s->word) : slice_eq(key, s->word);
}

/* How far the structure of the text has been followed. */
struct search_place {
    size_t at;
    size_t depth, data_depth;
    struct body string; /* The latest one, which is the key if a container follows a colon. */
    bool is_member;
};

static void search_open(struct search_place *p, char bracket)
{
    char space[BODY_KEY_BYTES];

    if (p->is_member && p->data_depth == 0) {
        const struct slice key = body_string_in(p->string, space, sizeof space);
        p->data_depth =
            body_data_opens(body_data_of(key, p->depth == 1), bracket) ? p->depth + 1 : 0;
    }
    p->depth++;
}

/* Whether the offset @at lies in users' data. It continues from the previous, smaller offset, so
 * all calls together read the text once. */
static bool search_is_in_data(const struct search *s, struct search_place *p, size_t at)
{
    while (p->at < at) {
        const char c = s->text.p[p->at];
        size_t n = 1;
        if (c == '"') {
            p->string = body_at_start(slice_of(s->text.p + p->at, s->text.n - p->at));
            n = body_size(p->string);
        } else if (c == '{' || c == '[') {
            search_open(p, c);
        } else if ((c == '}' || c == ']') && p->depth > 0) {
            p->data_depth = p->depth == p->data_depth ? 0 : p->data_depth;
            p->depth--;
        }
        p->is_member = c == ':' || (p->is_member && (unsigned char)c <= ' ');
        p->at += n;
    }
    return p->data_depth != 0;
}

/* With a @place, members of users' data do not count. */
static struct body search_find(struct body v, const char *pattern, struct search_place *place,
                               bool (*accepts)(void *arg, struct body value), void *arg)
{
    struct body found = {0}, cursor = v;
    const struct jsonindex_cut *cuts = NULL;
    size_t n_cuts = 0, shift = v.at_;
    struct search s;

    search_init(&s, v, pattern);
    if (search_uses_skeleton(&v)) {
        cuts = jsonindex_cuts(v.index_, &n_cuts);
    }
    for (size_t at = search_quote(&s, 0); at < s.text.n; at = search_quote(&s, at + 1)) {
        if (!search_is_key(&s, at)) {
            continue;
        }
        for (; n_cuts > 0 && cuts->at <= at; cuts++, n_cuts--) {
            shift += cuts->bytes;
        }
        body_seek(&cursor, shift + at + 1);
        if ((accepts == NULL || accepts(arg, body_after_key(cursor))) &&
            (place == NULL || !search_is_in_data(&s, place, at))) {
            found = body_after_key(cursor);
            break;
        }
    }
    buf_deinit(&s.copy);
    return found;
}

struct body body_find(struct body v, const char *pattern,
                      bool (*accepts)(void *arg, struct body value), void *arg)
{
    return search_find(v, pattern, NULL, accepts, arg);
}

struct body body_find_field(struct body v, const char *pattern,
                            bool (*accepts)(void *arg, struct body value), void *arg)
{
    return search_find(v, pattern, &(struct search_place){0}, accepts, arg);
}
