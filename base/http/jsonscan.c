/* The scanner: a byte machine over strict JSON. Only keys and values of the top level, and keys
 * anywhere while deep words are watched, are looked at. Strings are jsonscan_string.c's. */
#include "base/http/jsonscan.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/http/jsonscan_i.h"
#include "base/mem.h"

static void scan_words_init(struct jsonscan_words *w, const char *const *words, size_t n)
{
    w->v = words;
    w->n = n;
    for (size_t i = 0; i < n; i++) {
        w->length[i] = (uint8_t)strlen(words[i]);
        w->lengths |= 1ull << (w->length[i] & 63);
    }
}

struct jsonscan *jsonscan_new(const char *const *fields, size_t n_fields,
                              const char *const *deep_keys, size_t n_deep,
                              const char *const *deep_types, size_t n_types)
{
    struct jsonscan *s = mem_alloc(sizeof *s);

    memset(s, 0, offsetof(struct jsonscan, values));
    ASSERT(n_fields <= JSONSCAN_FIELDS_MAX);
    ASSERT(n_deep <= JSONSCAN_WORDS_MAX && n_types <= JSONSCAN_WORDS_MAX);
    scan_words_init(&s->fields, fields, n_fields);
    scan_words_init(&s->deep_keys, deep_keys, n_deep);
    scan_words_init(&s->deep_types, deep_types, n_types);
    jsonscan_reset(s);
    return s;
}

void jsonscan_free(struct jsonscan *s)
{
    mem_free(s);
}

void jsonscan_reset(struct jsonscan *s)
{
    for (size_t i = 0; i < s->fields.n; i++) { /* Not the captured text: it is large. */
        s->values[i].kind = JSONSCAN_ABSENT;
        s->values[i].captured = false;
        s->values[i].n_items = 0;
        s->values[i].key_at = s->values[i].at = s->values[i].end = 0;
    }
    memset(s->deep, 0, sizeof s->deep);
    memset(s->types, 0, sizeof s->types);
    s->expect = SCAN_START;
    s->at = 0;
    s->depth = 0;
    memset(s->is_array, 0, sizeof s->is_array);
    s->type_value = false;
    s->surrogate = 0;
    s->value = NULL;
    s->object_empty = true;
    s->error[0] = 0;
}

int jsonscan_fail(struct jsonscan *s, const char *expected)
{
    s->expect = SCAN_BAD;
    (void)snprintf(s->error, sizeof s->error, "offset %zu: expected %s", s->at, expected);
    return Q_EPROTO;
}

/* --- containers --- */

static bool scan_in_array(const struct jsonscan *s)
{
    return (s->is_array[s->depth / 64] >> (s->depth % 64) & 1) != 0;
}

static int scan_open(struct jsonscan *s, bool array)
{
    if (s->depth == JSON_DEPTH_MAX) {
        return jsonscan_fail(s, "less nesting");
    }
    s->depth++;
    if (array) {
        s->is_array[s->depth / 64] |= 1ull << (s->depth % 64);
    } else {
        s->is_array[s->depth / 64] &= ~(1ull << (s->depth % 64));
    }
    s->expect = array ? SCAN_VALUE_FIRST : SCAN_KEY_FIRST;
    return 0;
}

void jsonscan_value_done(struct jsonscan *s, size_t end)
{
    struct jsonscan_value *v = s->value;

    if (v != NULL && s->depth == 1) {
        v->end = end;
        v->captured = end - v->at <= JSONSCAN_SMALL_BYTES;
        s->value = NULL;
    }
    s->expect = SCAN_AFTER;
}

static int scan_close(struct jsonscan *s, bool array)
{
    if (scan_in_array(s) != array) {
        return jsonscan_fail(s, array ? "}" : "]");
    }
    s->depth--;
    if (s->depth == 0) {
        s->expect = SCAN_END;
    } else {
        jsonscan_value_done(s, s->at + 1);
    }
    return 0;
}

/* --- numbers and words --- */

static bool scan_number_may_end(enum number_state n)
{
    return n == NUM_ZERO || n == NUM_INT || n == NUM_FRACTION || n == NUM_EXP;
}

/* True when @c belongs to the number. */
static bool scan_number_byte(struct jsonscan *s, char c)
{
    bool digit = c >= '0' && c <= '9';

    switch (s->number) {
    case NUM_MINUS:
        s->number = c == '0' ? NUM_ZERO : NUM_INT;
        return digit;
    case NUM_ZERO:
    case NUM_INT:
        if (digit && s->number == NUM_INT) {
            return true;
        }
        if (c == '.' || c == 'e' || c == 'E') {
            s->number = c == '.' ? NUM_DOT : NUM_E;
            return true;
        }
        return false;
    case NUM_DOT:
        s->number = digit ? NUM_FRACTION : NUM_DOT;
        return digit;
    case NUM_FRACTION:
        if (c == 'e' || c == 'E') {
            s->number = NUM_E;
            return true;
        }
        return digit;
    case NUM_E:
        if (c == '+' || c == '-') {
            s->number = NUM_SIGN;
            return true;
        }
        s->number = digit ? NUM_EXP : NUM_E;
        return digit;
    case NUM_SIGN:
        s->number = digit ? NUM_EXP : NUM_SIGN;
        return digit;
    case NUM_EXP:
        return digit;
    }
    UNREACHABLE();
}

/* --- values --- */

static void scan_wanted(struct jsonscan *s, enum jsonscan_kind kind)
{
    if (s->value != NULL && s->depth == 1) {
        s->value->kind = kind;
        s->value->at = s->at;
    } else if (s->value != NULL && s->depth == 2 && scan_in_array(s)) {
        s->value->n_items++;
    }
}

static int scan_value(struct jsonscan *s, char c)
{
    if (c != '"') {
        s->type_value = false;
    }
    switch (c) {
    case '{':
    case '[':
        scan_wanted(s, c == '{' ? JSONSCAN_OBJECT : JSONSCAN_ARRAY);
        return scan_open(s, c == '[');
    case '"':
        scan_wanted(s, JSONSCAN_STRING);
        jsonscan_string_begin(s, false);
        return 0;
    case 't':
        scan_wanted(s, JSONSCAN_TRUE);
        s->word = "rue";
        s->expect = SCAN_WORD;
        return 0;
    case 'f':
        scan_wanted(s, JSONSCAN_FALSE);
        s->word = "alse";
        s->expect = SCAN_WORD;
        return 0;
    case 'n':
        scan_wanted(s, JSONSCAN_NULL);
        s->word = "ull";
        s->expect = SCAN_WORD;
        return 0;
    default:
        if (c != '-' && (c < '0' || c > '9')) {
            return jsonscan_fail(s, "a value");
        }
        scan_wanted(s, JSONSCAN_NUMBER);
        s->number = c == '-' ? NUM_MINUS : c == '0' ? NUM_ZERO : NUM_INT;
        s->expect = SCAN_NUMBER;
        return 0;
    }
}

static int scan_key(struct jsonscan *s, char c)
{
    if (c != '"') {
        return jsonscan_fail(s, "a key in quotes");
    }
    if (s->depth == 1) {
        s->object_empty = false;
    } else if (s->depth == 2 && s->value != NULL) {
        s->value->n_items++;
    }
    jsonscan_string_begin(s, true);
    return 0;
}

static int scan_after(struct jsonscan *s, char c)
{
    if (c == ',') {
        s->expect = scan_in_array(s) ? SCAN_VALUE : SCAN_KEY;
        return 0;
    }
    if (c == '}' || c == ']') {
        return scan_close(s, c == ']');
    }
    return jsonscan_fail(s, scan_in_array(s) ? "a comma or ]" : "a comma or }");
}

/* One byte outside of strings; *ret_again: it was not consumed. */
static int scan_byte(struct jsonscan *s, char c, bool *ret_again)
{
    *ret_again = false;
    if (s->expect == SCAN_NUMBER) {
        if (scan_number_byte(s, c)) {
            return 0;
        }
        if (!scan_number_may_end(s->number)) {
            return jsonscan_fail(s, "a digit");
        }
        jsonscan_value_done(s, s->at);
        *ret_again = true;
        return 0;
    }
    if (s->expect == SCAN_WORD) {
        if (c != s->word[0]) {
            return jsonscan_fail(s, "true, false or null");
        }
        if (*++s->word == 0) {
            jsonscan_value_done(s, s->at + 1);
        }
        return 0;
    }
    if (c == ' ' || c == '\t' || c == '\n' || c == '\r') {
        return 0;
    }
    switch (s->expect) {
    case SCAN_START:
        if (c != '{') {
            return jsonscan_fail(s, (unsigned char)c == 0xef || (unsigned char)c >= 0xfe
                                        ? "an object in UTF-8, without a byte-order mark"
                                        : "an object");
        }
        s->object_at = s->at;
        return scan_open(s, false);
    case SCAN_KEY_FIRST:
        return c == '}' ? scan_close(s, false) : scan_key(s, c);
    case SCAN_KEY:
        return scan_key(s, c);
    case SCAN_COLON:
        s->expect = SCAN_VALUE;
        return c == ':' ? 0 : jsonscan_fail(s, "a colon");
    case SCAN_VALUE_FIRST:
        return c == ']' ? scan_close(s, true) : scan_value(s, c);
    case SCAN_VALUE:
        return scan_value(s, c);
    case SCAN_AFTER:
        return scan_after(s, c);
    case SCAN_END:
        return jsonscan_fail(s, "nothing after the object");
    case SCAN_STRING:
    case SCAN_ESCAPE:
    case SCAN_HEX:
    case SCAN_NUMBER:
    case SCAN_WORD:
    case SCAN_BAD:
        break;
    }
    return Q_EPROTO;
}

static int64_t scan_some(struct jsonscan *s, const char *p, size_t n)
{
    bool again = false;
    int rv;

    if (s->expect == SCAN_STRING || s->expect == SCAN_ESCAPE || s->expect == SCAN_HEX) {
        return jsonscan_string_some(s, p, n);
    }
    rv = scan_byte(s, p[0], &again);
    if (rv != 0) {
        return rv;
    }
    s->at += !again;
    return again ? 0 : 1;
}

/* Bytes of the value being read are kept while it is small. */
static void scan_capture(struct jsonscan *s, struct jsonscan_value *v, size_t base, const char *p,
                         size_t from, size_t to)
{
    size_t lo = v->at > from ? v->at : from;
    size_t hi = v->at + JSONSCAN_SMALL_BYTES < to ? v->at + JSONSCAN_SMALL_BYTES : to;

    (void)s;
    if (lo < hi) {
        memcpy(v->raw + (lo - v->at), p + (lo - base), hi - lo);
    }
}

int jsonscan_feed(struct jsonscan *s, const char *p, size_t n)
{
    size_t base = s->at, i = 0;

    if (s->expect == SCAN_BAD) {
        return Q_EPROTO;
    }
    while (i < n) {
        struct jsonscan_value *before = s->value;
        size_t from = s->at;
        int64_t took = scan_some(s, p + i, n - i);
        struct jsonscan_value *v = s->value != NULL ? s->value : before;
        if (took < 0) {
            return (int)took;
        }
        i += (size_t)took;
        if (v != NULL && v->kind != JSONSCAN_ABSENT) {
            scan_capture(s, v, base, p, from, s->at);
        }
    }
    return 0;
}

int jsonscan_end(struct jsonscan *s)
{
    if (s->expect == SCAN_BAD) {
        return Q_EPROTO;
    }
    return s->expect == SCAN_END ? 0 : jsonscan_fail(s, "the rest of the object");
}

const char *jsonscan_error(const struct jsonscan *s)
{
    return s->error;
}

const struct jsonscan_value *jsonscan_get(const struct jsonscan *s, size_t field_no)
{
    ASSERT(field_no < s->fields.n);
    return &s->values[field_no];
}

unsigned jsonscan_deep(const struct jsonscan *s, size_t key_no)
{
    ASSERT(key_no < s->deep_keys.n);
    return s->deep[key_no];
}

unsigned jsonscan_deep_type(const struct jsonscan *s, size_t type_no)
{
    ASSERT(type_no < s->deep_types.n);
    return s->types[type_no];
}

size_t jsonscan_object_at(const struct jsonscan *s)
{
    return s->object_at;
}

bool jsonscan_object_empty(const struct jsonscan *s)
{
    return s->object_empty;
}

int jsonscan_u64(const struct jsonscan_value *v, uint64_t max, uint64_t *ret)
{
    struct slice s = slice_of(v->raw, v->end - v->at);

    if (v->kind != JSONSCAN_NUMBER || !v->captured) {
        return Q_EPROTO;
    }
    if (slice_ends(s, SLICE(".0"))) {
        s.n -= 2;
    }
    return scan_u64(s, max, ret);
}
