#include "client/reconcile/sku.h"

#include <ctype.h>
#include <string.h>

#include "base/check.h"

#define SKU_WORDS_MAX 48

#define SKU_INPUT_WORDS    "input inp inpt"
#define SKU_OUTPUT_WORDS   "output outp outpt opt out response"
#define SKU_CACHE_WORDS    "cache cached caching cchd cd"
#define SKU_WRITE_WORDS    "write writes wr creation"
#define SKU_CAPACITY_WORDS "reserved provisioned ptu tpm hosting"
#define SKU_MEDIA_WORDS    "text txt image img audio aud video"
/* Words that describe how a model is served or sold. */
#define SKU_METER_WORDS                                                                            \
    "generate content token tokens count units batch api flex priority standard global glbl "      \
    "regional ga long short co context thinking bedrock edition cloud vertex model models garden " \
    "as service pp million thousand sh lo longco fl mantle gl dz dzone datazone data zone regnl "  \
    "rgnl"
/* Words that only some spellings of a model have. */
#define SKU_OPTIONAL_WORDS                                                                  \
    "us eu apac au jp gov global anthropic amazon meta openai google azure ai publishers "  \
    "mistral moonshot moonshotai xai zai models gpt latest preview prvw instruct text txt " \
    "thinking ga"

/* A run of letters or of digits. Capitals within a run start a word, as in "InputTokenCount". */
struct sku_words {
    struct slice at[SKU_WORDS_MAX];
    size_t n;
};

static bool sku_is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static void sku_split(struct slice text, struct sku_words *ret)
{
    ret->n = 0;
    for (size_t i = 0; i < text.n && ret->n < SKU_WORDS_MAX;) {
        const size_t start = i++;

        if (!isalnum((uint8_t)text.p[start])) {
            continue;
        }
        while (i < text.n && isalnum((uint8_t)text.p[i]) &&
               sku_is_digit(text.p[i]) == sku_is_digit(text.p[start]) &&
               !(isupper((uint8_t)text.p[i]) && islower((uint8_t)text.p[i - 1]))) {
            i++;
        }
        ret->at[ret->n++] = slice_of(text.p + start, i - start);
    }
}

static bool sku_is(struct slice word, const char *list)
{
    struct slice rest = slice_str(list);

    while (rest.n > 0) {
        if (slice_ieq(scan_word(&rest), word)) {
            return true;
        }
    }
    return false;
}

/* Returns the index of the first word that is in @list, or the number of words. */
static size_t sku_find(const struct sku_words *w, const char *list)
{
    size_t i = 0;

    while (i < w->n && !sku_is(w->at[i], list)) {
        i++;
    }
    return i;
}

static bool sku_has(const struct sku_words *w, const char *list)
{
    return sku_find(w, list) < w->n;
}

/* Some of Azure's meters shorten "input" to "in", which is a preposition in other names. */
static size_t sku_find_input(const struct sku_words *w)
{
    const size_t at = sku_find(w, SKU_INPUT_WORDS);

    return at == w->n && at > 0 && sku_is(w->at[at - 1], "tokens") ? sku_find(w, "in") : at;
}

bool sku_is_capacity(struct slice name)
{
    struct sku_words w;

    sku_split(name, &w);
    return sku_has(&w, SKU_CAPACITY_WORDS);
}

enum sku_kind sku_kind_of(struct slice name)
{
    struct sku_words w;

    sku_split(name, &w);
    if (sku_has(&w, "storage training tuning " SKU_CAPACITY_WORDS)) {
        return SKU_OTHER;
    }
    if (sku_has(&w, SKU_CACHE_WORDS)) {
        return sku_has(&w, SKU_WRITE_WORDS) ? SKU_CACHE_WRITE : SKU_CACHE_READ;
    }
    if (sku_has(&w, SKU_OUTPUT_WORDS)) {
        return SKU_OUTPUT;
    }
    if (sku_find_input(&w) < w.n && sku_has(&w, "write")) {
        return SKU_CACHE_WRITE;
    }
    if (sku_find_input(&w) < w.n || sku_has(&w, "embedding embeddings")) {
        return SKU_INPUT;
    }
    if (sku_has(&w, "search grounding grounded execution interpreter container containers")) {
        return SKU_TOOL;
    }
    return SKU_OTHER;
}

const char *sku_kind_name(enum sku_kind kind)
{
    static const char *const names[] = {"input", "cache_read", "cache_write", "output",
                                        "tool",  "other",      "extra"};

    return names[kind];
}

enum sku_tier sku_tier_of(struct slice name)
{
    struct sku_words w;

    sku_split(name, &w);
    if (sku_has(&w, "batch")) {
        return SKU_BATCH;
    }
    if (sku_has(&w, "flex fl")) {
        return SKU_FLEX;
    }
    return sku_has(&w, "priority pp") ? SKU_PRIORITY : SKU_STANDARD;
}

uint32_t sku_block_of(struct slice text)
{
    struct sku_words w;

    sku_split(text, &w);
    for (size_t i = 0; i < w.n; i++) {
        const bool after_one = i > 0 && slice_eq(w.at[i - 1], SLICE("1"));
        const bool after_zeros = i > 0 && slice_eq(w.at[i - 1], SLICE("000"));

        if (sku_is(w.at[i], "million 1000000") || (after_one && sku_is(w.at[i], "m")) ||
            (after_zeros && sku_is(w.at[i], "000"))) {
            return 1000000;
        }
    }
    for (size_t i = 0; i < w.n; i++) {
        if (sku_is(w.at[i], "thousand 1000") ||
            (i > 0 && slice_eq(w.at[i - 1], SLICE("1")) && sku_is(w.at[i], "k 000"))) {
            return 1000;
        }
    }
    return 1;
}

/* Returns the text from the word @from up to the word @to, without meter words at either end. */
static struct slice sku_span(const struct sku_words *w, size_t from, size_t to,
                             const char *trailing)
{
    while (from < to &&
           sku_is(w->at[from], SKU_METER_WORDS " " SKU_INPUT_WORDS " " SKU_CACHE_WORDS)) {
        from++;
    }
    while (from < to && sku_is(w->at[to - 1], SKU_METER_WORDS)) {
        to--;
    }
    to -= from < to && sku_is(w->at[to - 1], trailing);
    while (from < to && sku_is(w->at[to - 1], SKU_METER_WORDS)) {
        to--;
    }
    if (from >= to) {
        return SLICE("");
    }
    return slice_of(w->at[from].p, (size_t)(w->at[to - 1].p - w->at[from].p) + w->at[to - 1].n);
}

struct slice sku_model_of(struct slice name, struct arena *arena)
{
    struct sku_words w;
    struct slice model;
    size_t end;

    sku_split(name, &w);
    end = sku_find(&w, SKU_OUTPUT_WORDS " " SKU_CACHE_WORDS " glbl regional");
    end = sku_find_input(&w) < end ? sku_find_input(&w) : end;
    model = sku_span(&w, 0, end, SKU_MEDIA_WORDS);
    if (model.n == 0) { /* "Generate content input token count gemini 3 pro text" */
        model = sku_span(&w, end + 1, w.n, SKU_MEDIA_WORDS);
    }
    return arena_slice(arena, model);
}

/* Removes what follows a model's name: "@20250929", "-1:0", or the owner of a fine-tuned one. */
static struct slice sku_stem(struct slice model)
{
    const size_t skip = slice_starts(model, SLICE("ft:")) ? 3 : 0;

    for (size_t slash; (slash = slice_find(model, '/')) + 1 < model.n && skip == 0;) {
        model = slice_of(model.p + slash + 1, model.n - slash - 1);
    }
    model.n -= slice_ends(model, SLICE("-1:0")) ? strlen("-1:0") : 0;
    model.n = skip + slice_find(slice_of(model.p + skip, model.n - skip), ':');
    model.n = slice_find(model, '@');
    return model;
}

/* Returns how many words from @i on are a date or a revision, which a key leaves out. */
static size_t sku_snapshot(const struct sku_words *w, size_t i)
{
    const struct slice word = w->at[i];

    if (i + 2 == w->n && sku_is(word, "v") && sku_is(w->at[i + 1], "1 2")) {
        return 2;
    }
    if (!sku_is_digit(word.p[0])) {
        return 0;
    }
    if (word.n == 4 && i + 2 < w->n && w->at[i + 1].n == 2 && sku_is_digit(w->at[i + 1].p[0]) &&
        w->at[i + 2].n == 2 && sku_is_digit(w->at[i + 2].p[0])) {
        return 3;
    }
    if (word.n == 2 && word.p[0] == '0' && i + 1 < w->n && w->at[i + 1].n == 2) {
        return 2;
    }
    return word.n >= 4 || word.p[0] == '0' || (i > 0 && sku_is(w->at[i - 1], "whisper"));
}

/* The order of these words matters: 4.5 is not 5.4, and o4 is not 4o. */
static bool sku_is_version(const struct sku_words *w, size_t i)
{
    const struct slice word = w->at[i];

    return sku_is_digit(word.p[0]) ||
           (word.n == 1 && i + 1 < w->n && w->at[i + 1].p == word.p + 1 &&
            sku_is_digit(w->at[i + 1].p[0]));
}

/* Returns the word at @i as a key has it: in full, or empty if only some spellings have it. */
static struct slice sku_key_word(const struct sku_words *w, size_t i)
{
    static const char *const short_forms[][2] = {{"aud", "audio"},
                                                 {"img", "image"},
                                                 {"mn", "mini"},
                                                 {"rt rtime", "realtime"},
                                                 {"embed", "embedding"}};
    const struct slice word = w->at[i];

    /* Bedrock puts the maker first, as in "qwen.qwen3". */
    if (sku_is(word, SKU_OPTIONAL_WORDS) || (i > 0 && slice_ieq(word, w->at[i - 1])) ||
        (sku_is(word, "aud") && sku_has(w, "rt"))) {
        return SLICE("");
    }
    for (size_t k = 0; k < ARRAY_LEN(short_forms); k++) {
        if (sku_is(word, short_forms[k][0])) {
            return slice_str(short_forms[k][1]);
        }
    }
    return word;
}

struct slice sku_key_of(struct slice model, struct arena *arena)
{
    char *key = arena_alloc(arena, model.n + SKU_WORDS_MAX * strlen("embedding"));
    size_t counts[26] = {0}, n = 0;
    struct sku_words w;

    sku_split(sku_stem(model), &w);
    for (size_t i = 0; i < w.n; i++) {
        const size_t skipped = sku_snapshot(&w, i);

        if (skipped > 0) {
            i += skipped - 1;
        } else if (sku_is_version(&w, i)) {
            n = (size_t)(slice_put(key + n, w.at[i]) - key);
            key[n - 1] = (char)tolower((uint8_t)key[n - 1]);
        } else {
            const struct slice word = sku_key_word(&w, i);

            for (size_t k = 0; k < word.n; k++) {
                counts[(word.p[k] | 0x20) - 'a']++;
            }
        }
    }
    /* Sorted letters ignore both the order of words and where they break, as in "DeepSeek". */
    for (size_t c = 0; c < 26; c++) {
        memset(key + n, (int)('a' + c), counts[c]);
        n += counts[c];
    }
    return n > 0 ? slice_of(key, n) : arena_slice(arena, model);
}
