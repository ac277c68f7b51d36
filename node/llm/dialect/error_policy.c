#include "node/llm/dialect/error_policy.h"

#include <ctype.h>

#include "base/split.h"

#define POLICY_STEMS "guardrail|policy|policies|safety|unsafe|moderation|jailbreak"
#define POLICY_PHRASES                                                                     \
    "content filter|content-filter|guard rail|prompt injection|prompt shield|model armor|" \
    "data loss prevention|responsible ai"
/* A name with one of these is the code of an error, and not that of a model or a tool. */
#define POLICY_VERBS "violat|block|denied|deny|reject|trigger|interven|fail|error|exception"
/* These are request fields, and settings of proxies. */
#define POLICY_OTHER_NAMES \
    "safety_identifier|network_policy|retry_policy|retrypolicy|ratelimit|rate_limit"
/* A policy of these kinds concerns the account or the connection, whatever the content is. */
#define POLICY_OTHER_KINDS                                                                   \
    "identity-based |resource-based |service control |resource control |session |endpoint |" \
    "iam |rate limit |rate-limit |rate limiting |throttling |quota |billing |retry |"        \
    "deprecation |cookie "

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
    return slice_ends(before, SLICE(">privacy ")); /* This is a link in a page's footer. */
}

/* Errors also name models, tools and addresses, such as omni-moderation-latest or 'get_policy'. */
static bool policy_is_name(struct slice before, struct slice word, struct slice after)
{
    if (slice_ends(before, SLICE("'")) || slice_ends(before, SLICE("`"))) {
        return slice_starts(after, SLICE("'")) || slice_starts(after, SLICE("`"));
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

bool error_policy_is_named(struct slice text)
{
    text = error_before_echo(text);
    for (size_t at = 0, end; at < text.n; at = end + 1) {
        for (end = at; end < text.n && policy_is_in_word(text, end); end++) {
        }
        if (end > at && policy_word_counts(slice_of(text.p, at), slice_of(text.p + at, end - at),
                                           slice_of(text.p + end, text.n - end))) {
            return true;
        }
    }
    return error_has_phrase(text, POLICY_PHRASES);
}
