/* A libFuzzer mutator that keeps JSON valid. Byte mutations nearly always break the syntax, so
 * they rarely reach the code behind the JSON parser. This mutator replaces, inserts and deletes
 * whole values instead, and leaves the text around them (a selector byte, SSE framing) alone.
 *
 * New values come from a list of edge cases, from the dictionary that $QUORATE_FUZZ_DICT names,
 * and from the inputs that were mutated earlier. */
#include <stdio.h>
#include <stdlib.h>

#include "base/buf.h"
#include "base/check.h"

#define SPANS_MAX       2048
#define DEPTH_MAX       64
#define WORDS_MAX       4096
#define WORD_BYTES_MAX  64
#define POOL_SIZE       8192
#define POOL_BYTES_MAX  400
#define BYTE_LEVEL_ODDS 6 /* One mutation in so many is libFuzzer's own. */

size_t LLVMFuzzerMutate(uint8_t *data, size_t n, size_t n_max);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t n, size_t n_max, unsigned seed);

/* A value at [at, end). In an object its key begins at @key_at; otherwise key_at == at. */
struct span {
    size_t key_at, at, end;
};

/* A copy of a span of an earlier input. Its first @n_key bytes are the key and the colon. */
struct member {
    char text[POOL_BYTES_MAX];
    size_t n_key, n;
};

static struct span spans[SPANS_MAX];
static size_t n_spans;
static char words[WORDS_MAX][WORD_BYTES_MAX];
static size_t n_words;
static struct member pool[POOL_SIZE];
static size_t n_pool;
static unsigned random_state;

static size_t random_below(size_t n)
{
    return (size_t)rand_r(&random_state) % n;
}

static void load_words(void)
{
    const char *path = getenv("QUORATE_FUZZ_DICT");
    FILE *f = path != NULL ? fopen(path, "r") : NULL;
    char line[1024];

    (void)slice_copy_str(SLICE("type"), words[n_words++], WORD_BYTES_MAX);
    while (f != NULL && n_words < WORDS_MAX && fgets(line, sizeof line, f) != NULL) {
        struct slice rest = slice_str(line + 1), word; /* A line is a word in quotes. */

        /* The dictionary's \x escapes are not valid in JSON. */
        if (strchr(line, '\\') == NULL && scan_token(&rest, '"', WORD_BYTES_MAX, &word) == 0 &&
            slice_copy_str(word, words[n_words], WORD_BYTES_MAX)) {
            n_words++;
        }
    }
    if (f != NULL) {
        fclose(f);
    }
}

static size_t scalar_end(struct slice text, size_t at)
{
    size_t i = at + 1;

    if (text.p[at] != '"') {
        while (i < text.n && strchr(",]} \r\n", text.p[i]) == NULL) {
            i++;
        }
        return i;
    }
    while (i < text.n && text.p[i] != '"') {
        i += text.p[i] == '\\' ? 2 : 1;
    }
    return i < text.n ? i + 1 : text.n;
}

/* Finds every object and array in @text, and the values in them. Tolerates any input. */
static void find_spans(struct slice text)
{
    struct span open[DEPTH_MAX];
    size_t depth = 0, key_at = SIZE_MAX;

    n_spans = 0;
    for (size_t at = 0, end; at < text.n && n_spans < SPANS_MAX; at = end) {
        char c = text.p[at];
        struct span span = {key_at < at ? key_at : at, at, at + 1};

        end = at + 1;
        if ((c == '{' || c == '[') && depth < DEPTH_MAX) {
            open[depth++] = span;
        } else if (depth == 0 || strchr(":, \r\n", c) != NULL) {
            continue;
        } else if (c == '}' || c == ']') {
            open[--depth].end = end;
            spans[n_spans++] = open[depth];
        } else {
            end = span.end = scalar_end(text, at);
            if (end < text.n && text.p[end] == ':') {
                key_at = at;
                continue;
            }
            spans[n_spans++] = span;
        }
        key_at = SIZE_MAX;
    }
}

static void remember(struct slice text, const struct span *span)
{
    if (span->end - span->key_at <= POOL_BYTES_MAX) {
        struct member *m = &pool[n_pool < POOL_SIZE ? n_pool++ : random_below(POOL_SIZE)];

        m->n_key = span->at - span->key_at;
        m->n = span->end - span->key_at;
        memcpy(m->text, text.p + span->key_at, m->n);
    }
}

/* Returns a remembered member, preferably one whose key and colon are @key. */
static const struct member *recall(struct slice key)
{
    const struct member *m = NULL;

    for (int tries = 0; tries < 300; tries++) {
        m = &pool[random_below(n_pool)];
        if (slice_eq(slice_of(m->text, m->n_key), key)) {
            break;
        }
    }
    return m;
}

static void add_value(struct buf *out, struct slice key)
{
    static const char *const edge_cases[] = {"null",
                                             "true",
                                             "false",
                                             "0",
                                             "1",
                                             "2",
                                             "-1",
                                             "0.5",
                                             "1e308",
                                             "-1e308",
                                             "1e-30",
                                             "100000",
                                             "2147483648",
                                             "4294967296",
                                             "9223372036854775807",
                                             "-9223372036854775808",
                                             "18446744073709551615",
                                             "\"\"",
                                             "\"1\"",
                                             "\"a\"",
                                             "\"{}\"",
                                             "\"\\u0000\\n\\\"\"",
                                             "\"\\ud83d\\ude00\"",
                                             "\"\\ud83d\"",
                                             "{}",
                                             "[]",
                                             "[{}]",
                                             "[[]]",
                                             "[1]",
                                             "[\"a\"]"};
    size_t choice = random_below(10);

    if (choice < 3 && n_pool > 0) {
        const struct member *m = recall(key);
        buf_add(out, m->text + m->n_key, m->n - m->n_key);
    } else if (choice < 6) {
        buf_add_str(out, edge_cases[random_below(ARRAY_LEN(edge_cases))]);
    } else if (choice < 8) {
        buf_printf(out, "\"%s\"", words[random_below(n_words)]);
    } else if (choice < 9) {
        buf_printf(out, "{\"%s\":", words[random_below(n_words)]);
        add_value(out, key);
        buf_add_u8(out, '}');
    } else {
        buf_add_u8(out, '[');
        add_value(out, SLICE(""));
        buf_add_u8(out, ']');
    }
}

static void add_member(struct buf *out)
{
    const struct member *m = n_pool > 0 ? &pool[random_below(n_pool)] : NULL;

    if (m != NULL && m->n_key > 0 && random_below(2) == 0) {
        buf_add(out, m->text, m->n);
    } else {
        buf_printf(out, "\"%s\":", words[random_below(n_words)]);
        add_value(out, SLICE(""));
    }
}

/* Lets libFuzzer mutate the inside of a string, and drops the bytes that would make it invalid. */
static void add_mutated_string(struct buf *out, struct slice string)
{
    uint8_t bytes[1024];
    size_t n = string.n - 2 < sizeof bytes / 2 ? string.n - 2 : sizeof bytes / 2;

    memcpy(bytes, string.p + 1, n);
    n = LLVMFuzzerMutate(bytes, n, n + WORD_BYTES_MAX);
    buf_add_u8(out, '"');
    for (size_t i = 0; i < n; i++) {
        if (bytes[i] == '\\' && i + 1 < n && bytes[i + 1] != 0 &&
            strchr("\"\\nrtu", bytes[i + 1]) != NULL) {
            buf_add(out, &bytes[i++], 2);
        } else if (bytes[i] >= ' ' && bytes[i] <= '~' && bytes[i] != '"' && bytes[i] != '\\') {
            buf_add_u8(out, bytes[i]);
        }
    }
    buf_add_u8(out, '"');
}

/* Writes @text to @out with one change at @span. */
static void mutate(struct slice text, const struct span *span, struct buf *out)
{
    struct slice key = slice_of(text.p + span->key_at, span->at - span->key_at);
    struct slice value = slice_of(text.p + span->at, span->end - span->at);
    bool has_next = span->end < text.n && text.p[span->end] == ',';
    bool has_previous = span->key_at > 0 && text.p[span->key_at - 1] == ',';
    size_t choice = random_below(10), resume = span->end;

    if (choice < 1 && (has_next || has_previous)) { /* Delete it, with one comma. */
        buf_add(out, text.p, span->key_at - (has_next ? 0 : 1));
        resume += has_next ? 1 : 0;
    } else if (choice < 4 && key.n > 0) { /* Add a sibling. */
        buf_add(out, text.p, span->end);
        buf_add_u8(out, ',');
        add_member(out);
    } else if (choice < 7 && (value.p[0] == '{' || value.p[0] == '[')) { /* Add a child. */
        buf_add(out, text.p, resume = span->at + 1);
        value.p[0] == '{' ? add_member(out) : add_value(out, SLICE(""));
        buf_add_str(out, value.n > 2 ? "," : "");
    } else if (choice < 6 && value.p[0] == '"' && value.n >= 2) {
        buf_add(out, text.p, span->at);
        add_mutated_string(out, value);
    } else {
        buf_add(out, text.p, span->at);
        add_value(out, key);
    }
    buf_add(out, text.p + resume, text.n - resume);
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t n, size_t n_max, unsigned seed)
{
    struct slice text = slice_of((const char *)data, n);
    struct buf out;

    if (n_words == 0) {
        load_words();
    }
    random_state = seed;
    find_spans(text);
    if (n_spans == 0 || random_below(BYTE_LEVEL_ODDS) == 0) {
        return LLVMFuzzerMutate(data, n, n_max);
    }
    remember(text, &spans[random_below(n_spans)]);
    buf_init(&out, n_max);
    mutate(text, &spans[random_below(n_spans)], &out);
    if (out.full || out.n == 0) {
        n = LLVMFuzzerMutate(data, n, n_max);
    } else {
        n = out.n;
        memcpy(data, out.p, n);
    }
    buf_deinit(&out);
    return n;
}
