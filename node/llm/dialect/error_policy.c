#include "node/llm/dialect/error_policy.h"

#include <ctype.h>

#include "base/text/split.h"

#define POLICY_FILTER_STEMS                                                                      \
    "guardrail|moderation|jailbreak|content_filter|contentfilter|content-safety|content_safety|" \
    "contentsafety"
#define POLICY_STEMS POLICY_FILTER_STEMS "|policy|policies|safety|unsafe"
#define POLICY_FILTER_PHRASES                                                              \
    "content filter|content-filter|guard rail|prompt injection|prompt shield|model armor|" \
    "data loss prevention|responsible ai|content safety|safety filter|safety system"
/* A name with one of these is the code of an error, and not that of a model or a tool. */
#define POLICY_VERBS "violat|block|denied|deny|reject|trigger|interven|fail|error|exception"
/* These are request fields, and settings of proxies. */
#define POLICY_OTHER_NAMES                                                                         \
    "safety_identifier|safety_settings|safetysettings|referrerpolicy|network_policy|retry_policy|" \
    "retrypolicy|ratelimit|rate_limit"
/* A policy of these kinds concerns the account or the connection, whatever the content is. */
#define POLICY_OTHER_KINDS                                                                   \
    "identity-based |resource-based |service control |resource control |session |endpoint |" \
    "iam |rate limit |rate-limit |rate limiting |throttling |quota |billing |retry |"        \
    "deprecation |cookie "
#define POLICY_HINTS                                                                          \
    "blocked|banned|flagged|prohibit|sensitive|inappropriate|harmful|violat|offensive|nsfw|"  \
    "sexual|malicious|suspicious|objectionable|illegal content|explicit content|not be sent|" \
    "censorship|high risk|was filtered|敏感|违规"
/* These do not count in an HTML page, where any footer can have them. */
#define POLICY_WEAK_HINTS "confidential|secret|personal|complian|abus|copyright|detected|security"
#define POLICY_HINT_BYTES 1024

bool error_has_phrase(struct slice text, const char *phrases)
{
    for (struct slice rest = slice_str(phrases); rest.n > 0;) {
        if (slice_search(text, split_next(&rest, '|')) < text.n) {
            return true;
        }
    }
    return false;
}

struct slice error_before_echo(struct slice text)
{
    struct slice marks = SLICE("\"failed_generation\":|\"input\":|, 'input':|input_value=|"
                               "\"messages\":|'messages': [");

    while (marks.n > 0 && text.n > 0) {
        text.n = slice_search(text, split_next(&marks, '|'));
    }
    return text;
}

static bool policy_is_other_kind(struct slice before)
{
    for (struct slice rest = SLICE(POLICY_OTHER_KINDS); rest.n > 0;) {
        if (slice_ends(before, split_next(&rest, '|'))) {
            return true;
        }
    }
    /* This is a link in the footer of an error page. */
    return slice_starts(before, SLICE("<")) && slice_ends(before, SLICE("privacy "));
}

/* Errors also name models, tools and addresses, such as omni-moderation-latest or 'get_policy'. */
static bool policy_is_name(struct slice before, struct slice word, struct slice after)
{
    if (slice_ends(before, SLICE("'")) || slice_ends(before, SLICE("`"))) {
        return slice_starts(after, SLICE("'")) || slice_starts(after, SLICE("`"));
    }
    if (slice_ends(before, SLICE(" \\\"")) && before.n > 3 &&
        isalpha((unsigned char)before.p[before.n - 4])) {
        return slice_starts(after, SLICE("\\\""));
    }
    return error_has_phrase(word, "-|.|/") && !slice_starts(word, SLICE("content-policy")) &&
           !slice_eq(word, SLICE("content-safety")) && !slice_ends(word, SLICE("guardrail"));
}

static bool policy_word_counts(struct slice before, struct slice word, struct slice after)
{
    if (!error_has_phrase(word, POLICY_STEMS) || error_has_phrase(word, POLICY_OTHER_NAMES) ||
        policy_is_other_kind(before)) {
        return false;
    }
    return !policy_is_name(before, word, after) || error_has_phrase(word, POLICY_VERBS);
}

static bool policy_is_in_word(struct slice text, size_t at)
{
    const char c = text.p[at];

    if (c == '-' || c == '.' || c == '/') {
        return at + 1 < text.n && isalnum((unsigned char)text.p[at + 1]);
    }
    return isalnum((unsigned char)c) || c == '_';
}

enum error_suspicion error_policy_named(struct slice text)
{
    enum error_suspicion found = ERROR_SUSPICION_NONE;

    text = error_before_echo(text);
    for (size_t at = 0, end; at < text.n; at = end + 1) {
        for (end = at; end < text.n && policy_is_in_word(text, end); end++) {
        }
        if (end > at && policy_word_counts(slice_of(text.p, at), slice_of(text.p + at, end - at),
                                           slice_of(text.p + end, text.n - end))) {
            if (error_has_phrase(slice_of(text.p + at, end - at), POLICY_FILTER_STEMS)) {
                return ERROR_SUSPICION_FILTER;
            }
            found = ERROR_SUSPICION_POLICY;
        }
    }
    return error_has_phrase(text, POLICY_FILTER_PHRASES) ? ERROR_SUSPICION_FILTER : found;
}

/* Three letters also occur by chance in the id of an organization or a request. */
static bool policy_has_acronym(struct slice text)
{
    for (size_t at = 0; at + 3 <= text.n; at++) {
        if ((at == 0 || !isalnum((unsigned char)text.p[at - 1])) &&
            error_has_phrase(slice_of(text.p + at, 3), "pii|dlp")) {
            return true;
        }
    }
    return false;
}

bool error_policy_is_hinted(struct slice message)
{
    char lower[POLICY_HINT_BYTES] = "";
    size_t n = 0;

    for (; n < message.n && n < sizeof lower; n++) {
        lower[n] = (char)tolower((unsigned char)message.p[n]);
    }
    /* Proxies quote Google's rate limit errors, which list "violations". */
    n = slice_search(slice_of(lower, n), SLICE("google.rpc.quotafailure"));
    message = slice_trim(error_before_echo(slice_of(lower, n)));
    return error_has_phrase(message, POLICY_HINTS) || policy_has_acronym(message) ||
           (!slice_starts(message, SLICE("<")) && error_has_phrase(message, POLICY_WEAK_HINTS));
}

uint64_t error_wording(struct slice message)
{
    uint64_t hash = 0;

    while (message.n > 0) {
        const struct slice word = split_next(&message, ' ');
        if (!error_has_phrase(word, "0|1|2|3|4|5|6|7|8|9")) {
            hash = slice_hash(word, hash);
        }
    }
    return hash;
}
