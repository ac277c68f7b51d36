#include "node/llm/dialect/error_feature.h"

#include <ctype.h>

#include "base/body/data.h"
#include "base/check.h"
#include "base/text/split.h"
#include "node/llm/dialect/error_policy.h"

#define FEATURE_TEXT_BYTES 1024
#define FEATURE_NAME_BYTES 64
#define FEATURE_WORDS_MAX  96
#define FEATURE_DEPTH_MAX  9
#define FEATURE_VALUES_MAX 100000
#define FEATURE_ECHO_BYTES 10 /* So much text beside a word shows that it is a quotation. */

#define FEATURE_SAYS_MISSING                                                                      \
    "unsupported|not support|n't support|supported|supports|no support|that support|unknown|"     \
    "unrecogni|unexpected|extra input|extraneous|not enabled|--enable|disabled|not available|"    \
    "unavailable|only available|not implemented|deprecated|incompatible|not compatible|is not a|" \
    "capab|lacks|does not accept|does not take|not handle|text-only|text only|only text|"         \
    "this model|expected t|beta flag"
#define FEATURE_SAYS_INVALID                                          \
    "invalid|not valid|malformed|must be|must have|should be|should " \
    "match|required|missing|exceed|too large|too many|"               \
    "too long|too small|at most|at least|out of range|expected|cannot fetch|download|decod"

/* Names are compared in lower case and without separators. Every request has these, or they hold
 * its text. */
#define FEATURE_NEVER                                                                       \
    "model|messages|message|contents|content|parts|input|inputtext|outputtext|text|prompt|" \
    "query|documents|user|assistant|type|id|name|data|source|output|description|arguments|" \
    "status|metadata|requests"
/* These count only in a complaint about their form. */
#define FEATURE_TEXT_HOLDERS                                                                 \
    "system|systeminstruction|instructions|role|tool|tooluse|toolcalls|toolresult|function|" \
    "functioncall|functioncalloutput|functionresponse"
/* Unlike `stop` or `tools`, these settings are no everyday words. */
#define FEATURE_TERMS "temperature|logprobs|verbosity|modalities|dimensions|seed"

/* Errors often describe a feature in other words than the request does. */
static const struct feature_family {
    const char *words; /* The error has one of these, */
    const char *stems; /* and a name in the request contains one of these. */
} feature_families[] = {
    {"image|images|vision|picture|pictures", "image"},
    {"audio", "audio"},
    {"video|videos", "video"},
    {"file|files|document|documents|pdf|pdfs|attachment|attachments", "file|document|pdf"},
    {"multimodal|modality|media|mime|imageurl", "image|audio|video|file|document|inlinedata"},
    {"url|uri", "url|fileuri"},
    {"tool|tools|function|functions", "tools|functions"},
    {"schema|json|structured", "schema|responseformat|jsonobject|responsemimetype|parameters"},
    {"reasoning|thinking", "reasoning|thinking"},
    {"caching|cache", "cache"},
    {"search|grounding", "search"},
    {"maxtokens|maxnewtokens|maxoutputtokens", "maxtokens|maxcompletiontokens|maxoutputtokens"},
    {"streaming", "stream"},
    {"instruction", "system"},
};

struct feature_word {
    uint64_t hash; /* Of its name. */
    struct slice text;
};

struct feature_search {
    bool complains; /* The error says that something is missing or invalid. */
    size_t n_words, n_values;
    struct feature_word words[FEATURE_WORDS_MAX];
    struct slice families[ARRAY_LEN(feature_families)]; /* The word that has named each. */
    struct slice found; /* A word that the request has too; empty until there is one. */
};

static bool feature_is_among(struct slice name, const char *names)
{
    for (struct slice rest = slice_str(names); rest.n > 0;) {
        if (slice_eq(name, split_next(&rest, '|'))) {
            return true;
        }
    }
    return false;
}

/* Google's errors write thinking_config for thinkingConfig. */
static struct slice feature_name(struct slice word, char space[FEATURE_NAME_BYTES])
{
    size_t n = 0;

    for (size_t i = 0; i < word.n && n < FEATURE_NAME_BYTES; i++) {
        if (word.p[i] != '_' && word.p[i] != '-') {
            space[n++] = (char)tolower((unsigned char)word.p[i]);
        }
    }
    return slice_of(space, n);
}

/* --- the error's words --- */

static struct slice feature_first_word(struct slice text)
{
    size_t n = 0;

    while (n < text.n &&
           (isalnum((unsigned char)text.p[n]) || text.p[n] == '_' || text.p[n] == '-')) {
        n++;
    }
    return slice_of(text.p, n);
}

/* Whether @word is written as the name of a field. The text @after follows it. */
static bool feature_is_identifier(struct slice word, struct slice after)
{
    for (size_t i = 1; i < word.n; i++) {
        if (word.p[i] == '_' ||
            (isupper((unsigned char)word.p[i]) && islower((unsigned char)word.p[i - 1]))) {
            return true;
        }
    }
    if (after.n > 1 && after.p[0] == '.') {
        return isalnum((unsigned char)after.p[1]);
    }
    return after.n > 0 && islower((unsigned char)word.p[0]) &&
           error_has_phrase(slice_of(after.p, 1), "`|'|\"|[");
}

static void feature_add_word(struct feature_search *s, struct slice word, bool is_identifier)
{
    char space[FEATURE_NAME_BYTES];
    const struct slice name = feature_name(word, space);
    const bool is_clear = feature_is_among(name, FEATURE_TERMS) ||
                          (is_identifier && !feature_is_among(name, FEATURE_TEXT_HOLDERS));

    for (size_t i = 0; s->complains && i < ARRAY_LEN(feature_families); i++) {
        if (feature_is_among(name, feature_families[i].words)) {
            s->families[i] = word;
        }
    }
    if ((is_clear || s->complains) && name.n > 0 && s->n_words < FEATURE_WORDS_MAX &&
        !feature_is_among(name, FEATURE_NEVER)) {
        s->words[s->n_words++] = (struct feature_word){slice_hash(name, 0), word};
    }
}

static void feature_add_words(struct feature_search *s, struct slice text)
{
    for (size_t at = 0; at < text.n; at++) {
        const struct slice word = feature_first_word(slice_of(text.p + at, text.n - at));

        at += word.n;
        if (word.n > 0) {
            feature_add_word(s, word,
                             feature_is_identifier(word, slice_of(text.p + at, text.n - at)));
        }
    }
}

/* --- the request's names --- */

static void feature_compare(struct feature_search *s, struct slice used)
{
    char space[FEATURE_NAME_BYTES];
    const struct slice name = feature_name(used, space);
    const uint64_t hash = slice_hash(name, 0);

    for (size_t i = 0; i < s->n_words; i++) {
        if (s->words[i].hash == hash) {
            s->found = s->words[i].text;
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(feature_families); i++) {
        if (s->families[i].n > 0 && error_has_phrase(name, feature_families[i].stems)) {
            s->found = s->families[i];
        }
    }
}

static void feature_walk(struct feature_search *s, struct body v, unsigned depth)
{
    char space[FEATURE_NAME_BYTES];
    struct body_iter it;

    for (body_iter_init(&it, v);
         s->found.n == 0 && s->n_values++ < FEATURE_VALUES_MAX && body_next(&it);) {
        const enum body_type type = body_type(it.value);

        if (it.key.n > 0 && (type != BODY_FALSE || !slice_eq(it.key, SLICE("stream")))) {
            feature_compare(s, it.key);
        }
        if (type == BODY_STRING && feature_is_among(it.key, "type|role|mimeType|mime_type")) {
            feature_compare(s, body_string_in(it.value, space, sizeof space));
        } else if (type >= BODY_OBJECT && depth < FEATURE_DEPTH_MAX &&
                   !body_data_opens(body_data_of(it.key, depth == 0),
                                    type == BODY_OBJECT ? '{' : '[')) {
            feature_walk(s, it.value, depth + 1);
        }
    }
}

bool error_quotes_request(struct slice text, struct slice word, struct body request)
{
    const size_t at = (size_t)(word.p - text.p), n = word.n + FEATURE_ECHO_BYTES;
    struct slice json;
    struct arena a;
    bool is_quoted;

    arena_init(&a, NULL);
    json = body_text(request, BODY_WHOLE, &a);
    is_quoted = (at + n <= text.n && slice_search(json, slice_of(word.p, n)) < json.n) ||
                (at >= FEATURE_ECHO_BYTES &&
                 slice_search(json, slice_widen(word, FEATURE_ECHO_BYTES, 0)) < json.n);
    arena_deinit(&a);
    return is_quoted;
}

static bool feature_is_used(struct slice text, struct slice param, bool complains,
                            struct body request)
{
    struct feature_search s = {.complains = complains};

    feature_add_word(&s, feature_first_word(param), true);
    feature_add_words(&s, text);
    if (s.n_words > 0) {
        feature_walk(&s, request, 0);
    }
    return s.found.n > 0 && (s.found.p == param.p || !error_quotes_request(text, s.found, request));
}

enum error_feature error_feature_of(const struct error_report *e, struct body request,
                                    bool has_betas)
{
    struct slice text = error_before_echo(e->message), lower;
    char space[FEATURE_TEXT_BYTES];
    bool is_missing, is_invalid;

    text.n = text.n < sizeof space ? text.n : sizeof space;
    for (size_t i = 0; i < text.n; i++) {
        space[i] = (char)tolower((unsigned char)text.p[i]);
    }
    lower = slice_of(space, text.n);
    if (e->blames_content) { /* A filter can name the part in which it has found something. */
        return ERROR_FEATURE_NONE;
    }
    is_missing = error_has_phrase(lower, FEATURE_SAYS_MISSING);
    is_invalid = error_has_phrase(lower, FEATURE_SAYS_INVALID);
    if (has_betas && (is_missing || is_invalid) && error_has_phrase(lower, " beta|-beta|_beta")) {
        return ERROR_FEATURE_MISSING;
    }
    if (!feature_is_used(text, e->param, is_missing || is_invalid, request)) {
        return ERROR_FEATURE_NONE;
    }
    return is_invalid && !is_missing ? ERROR_FEATURE_INVALID : ERROR_FEATURE_MISSING;
}
