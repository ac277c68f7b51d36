#include "node/llm/profile/profile.h"

#include <ctype.h>

#include "base/check.h"
#include "base/spec/vendor/vendor.h"
#include "node/llm/profile/caching.h"

#define PROFILE_NEWEST 9999 /* The version of a name such as "gemini-flash-latest". */

/* A model's name in the one spelling that the rules are written for. */
struct profile_name {
    char bytes[CHAT_MODEL_BYTES_MAX];
    struct slice text;
    const char *family;
    int version; /* 0 if the name states none. */
};

/* The first mark that begins a word of the name decides the family. */
static const struct profile_family {
    const char *family;
    struct slice mark;
} profile_families[] = {
#define MARK(family, mark) {family, {mark, sizeof(mark) - 1}}
    MARK("claude", "claude"),     MARK("gemini", "gemini"),     MARK("gemma", "gemma"),
    MARK("gpt-oss", "gpt-oss"),   MARK("gpt", "gpt-"),          MARK("gpt", "chatgpt-"),
    MARK("codex", "codex"),       MARK("nova", "amazon-nova"),  MARK("llama", "llama"),
    MARK("mistral", "mistral"),   MARK("mistral", "mixtral"),   MARK("mistral", "ministral"),
    MARK("mistral", "magistral"), MARK("mistral", "codestral"), MARK("mistral", "devstral"),
    MARK("mistral", "pixtral"),   MARK("qwen", "qwen"),         MARK("deepseek", "deepseek"),
    MARK("kimi", "kimi"),         MARK("sonar", "sonar"),       MARK("grok", "grok"),
#undef MARK
};

enum {
    CHAT = 1 << DIALECT_OPENAI,
    RESPONSES = 1 << DIALECT_RESPONSES,
    MESSAGES = 1 << DIALECT_ANTHROPIC,
    GEMINI = 1 << DIALECT_GEMINI,
    CONVERSE = 1 << DIALECT_BEDROCK,
    OPENAI = CHAT | RESPONSES,
    CLAUDE = MESSAGES | CONVERSE,
    ANY = OPENAI | CLAUDE | GEMINI
};

/* A condition that is NULL or 0 always holds. A text lists alternatives, separated by spaces. */
static const struct profile_rule {
    unsigned dialects;
    const char *settings;
    const char *vendor, *family; /* The vendor "unknown" is a server of no known vendor. */
    int from, below;             /* A name without a version is in no range. */
    const char *has, *lacks;     /* Parts of the name. */
    const char *is;              /* Patterns for the whole name. */
} profile_rules[] = {
#define X(dialects_, ...) {.dialects = dialects_, .settings = __VA_ARGS__},
#include "node/llm/profile/rules.def"
#undef X
};

/* --- names --- */

static size_t profile_digits(struct slice s, size_t at)
{
    size_t n = 0;

    while (at + n < s.n && isdigit((unsigned char)s.p[at + n])) {
        n++;
    }
    return n;
}

static int profile_number(const char *p, size_t digits)
{
    return digits == 1 ? p[0] - '0' : (p[0] - '0') * 10 + p[1] - '0';
}

/* Reads the first number in @s: 407 for "-opus-4-7-20260416-v1:0". Longer numbers are dates, and
 * one that a letter follows ("-4-32k") is a size. */
static int profile_version(struct slice s)
{
    size_t at = 0, major, minor;

    while (at < s.n && profile_digits(s, at) == 0) {
        at++;
    }
    major = profile_digits(s, at);
    if (major == 0 || major > 2) {
        return slice_ends(s, SLICE("latest")) || slice_ends(s, SLICE("mythos-preview"))
                   ? PROFILE_NEWEST
                   : 0;
    }
    if (major == 2 && s.p[at] >= '3') { /* Azure drops the dot: "gpt-35-turbo". */
        return (s.p[at] - '0') * 100 + s.p[at + 1] - '0';
    }
    minor = at + major < s.n && s.p[at + major] == '-' ? profile_digits(s, at + major + 1) : 0;
    if (minor > 2 ||
        (at + major + 1 + minor < s.n && isalpha((unsigned char)s.p[at + major + 1 + minor]))) {
        minor = 0;
    }
    return profile_number(s.p + at, major) * 100 +
           (minor > 0 ? profile_number(s.p + at + major + 1, minor) : 0);
}

/* Sets the family if one begins at @rest. */
static bool profile_family_at(struct profile_name *name, struct slice rest)
{
    if (rest.n >= 2 && rest.p[0] == 'o' && profile_digits(rest, 1) == 1 &&
        (rest.n == 2 || !isalpha((unsigned char)rest.p[2])) &&
        (rest.p == name->text.p || slice_starts(name->text, SLICE("ft:")) ||
         slice_starts(name->text, SLICE("openai-")))) {
        name->family = "o";
        name->version = profile_number(rest.p + 1, 1) * 100;
        return true;
    }
    for (size_t i = 0; i < ARRAY_LEN(profile_families); i++) {
        const struct profile_family *f = &profile_families[i];
        if (rest.p[0] == f->mark.p[0] && slice_starts(rest, f->mark)) {
            rest = slice_of(rest.p + f->mark.n, rest.n - f->mark.n);
            name->family = f->family;
            /* "gpt-image-1" is not the first GPT. */
            name->version = strcmp(f->family, "gpt") != 0 || profile_digits(rest, 0) > 0 ||
                                    slice_eq(rest, SLICE("chat-latest"))
                                ? profile_version(rest)
                                : 0;
            return true;
        }
    }
    return false;
}

/* Platforms put a path, an ARN, a region or a maker in front of the name, and write its dots as
 * hyphens or underscores. What follows the base model in a fine-tune's name is the customer's. */
static void profile_name_of(struct slice model, struct profile_name *ret)
{
    size_t from = model.n, n = 0;

    while (from > 0 && model.p[from - 1] != '/') {
        from--;
    }
    for (size_t i = from; i < model.n && n < sizeof ret->bytes; i++) {
        char c = model.p[i];
        if (c == ':' && n > 2 && memcmp(ret->bytes, "ft:", 3) == 0) {
            break;
        }
        ret->bytes[n++] = c == '.' || c == '_' ? '-' : (char)tolower((unsigned char)c);
    }
    ret->text = slice_of(ret->bytes, n);
    ret->family = "";
    ret->version = 0;
    for (size_t i = 0; i < n; i++) {
        if ((i == 0 || !isalnum((unsigned char)ret->bytes[i - 1])) &&
            profile_family_at(ret, slice_of(ret->bytes + i, n - i))) {
            return;
        }
    }
}

/* --- rules --- */

/* Whether one of @words is @s or, with @part, occurs in it. */
static bool profile_any(const char *words, struct slice s, bool part)
{
    struct slice rest = slice_str(words);

    while (rest.n > 0) {
        struct slice word = scan_word(&rest);
        if (part ? slice_search(s, word) < s.n : slice_eq(s, word)) {
            return true;
        }
    }
    return false;
}

static bool profile_is(const char *patterns, struct slice name)
{
    struct slice rest = slice_str(patterns);

    name = slice_starts(name, SLICE("ft:")) ? slice_of(name.p + 3, name.n - 3) : name;
    name.n = slice_find(name, ':'); /* A variant, as in "gpt-4o:online". */
    while (rest.n > 0) {
        if (slice_glob(scan_word(&rest), name)) {
            return true;
        }
    }
    return false;
}

static bool profile_matches(const struct profile_rule *r, const struct vendor *vendor,
                            const struct profile_name *name)
{
    return name->version >= r->from &&
           (r->below == 0 || (name->version > 0 && name->version < r->below)) &&
           (r->family == NULL || profile_any(r->family, slice_str(name->family), false)) &&
           (r->vendor == NULL ||
            profile_any(r->vendor, slice_str(vendor != NULL ? vendor->name : "unknown"), false)) &&
           (r->has == NULL || profile_any(r->has, name->text, true)) &&
           (r->is == NULL || profile_is(r->is, name->text)) &&
           (r->lacks == NULL || !profile_any(r->lacks, name->text, true));
}

/* Adds what the vendor's row in vendor.def says about all of its models. */
static void profile_add_vendor(struct model_profile *p, const struct vendor *v)
{
    p->tools_max = v->tools_max > 0 ? v->tools_max : p->tools_max;
    p->replays_reasoning = p->replays_reasoning || v->replays_thoughts;
    if (v->top_k && (p->sampling & PROFILE_TEMPERATURE)) {
        p->sampling |= PROFILE_TOP_K;
    }
    if (v->gemini_url == NULL && !v->shares_thoughts && p->maker != PROFILE_GOOGLE) {
        p->call_signatures = PROFILE_SIGNATURES_REFUSED;
    }
}

/* OpenAI's own research models use only the tools that the request lists and limits. From GPT-5.6
 * on, a name with `-pro` stands for `reasoning.mode: pro`, which makes several passes. */
static enum profile_work profile_work_of(const struct vendor *v, enum dialect dialect,
                                         struct slice model, const struct profile_name *name)
{
    const bool lists_tools = dialect == DIALECT_RESPONSES && strcmp(name->family, "o") == 0 &&
                             (v == NULL || profile_any("openai azure", slice_str(v->name), false));

    if (profile_any(":online fugu-ultra fugu-max enable-web-search=on "
                    "enable-web-search=auto enable-web-scraping=true enable-x-search=true",
                    name->text, true) ||
        profile_any("preset/ openrouter/fusion", model, true) ||
        profile_is("compound compound-mini* compound-beta* gemini-*-search *grok*-multi-agent*",
                   name->text) ||
        (profile_any("deep-research", name->text, true) && !lists_tools) ||
        (strcmp(name->family, "gpt") == 0 && name->version >= 506 &&
         profile_is("*-pro *-pro-*", name->text))) {
        return PROFILE_WORK_UNBOUNDED;
    }
    if (profile_any("-pro-search", name->text, true)) {
        return PROFILE_WORK_PRO_SEARCH;
    }
    if (strcmp(name->family, "sonar") == 0) {
        return PROFILE_WORK_SONAR;
    }
    if (strcmp(name->family, "gpt") != 0 || !profile_any("-search-", name->text, true)) {
        return PROFILE_WORK_NONE;
    }
    return profile_any("-search-preview", name->text, true) ? PROFILE_WORK_PREVIEW
                                                            : PROFILE_WORK_SEARCH;
}

/* A recorded request to Grok 4 was billed 687 tokens for three words. Venice adds its own system
 * prompt unless the request declines it. */
static int profile_preamble(const struct vendor *v, const struct profile_name *name)
{
    return (strcmp(name->family, "grok") == 0 ? 1024 : 0) +
           (v != NULL && strcmp(v->name, "venice") == 0 ? 4096 : 0);
}

void profile_find(const struct vendor *vendor, enum dialect dialect, struct slice model,
                  struct model_profile *ret)
{
    struct profile_name name;

    profile_name_of(model, &name);
    *ret = (struct model_profile){.family = name.family};
    for (size_t i = 0; i < ARRAY_LEN(profile_rules); i++) {
        const struct profile_rule *r = &profile_rules[i];
        if ((r->dialects & 1u << dialect) && profile_matches(r, vendor, &name)) {
            bool valid = profile_apply(ret, slice_str(r->settings));
            ASSERT(valid);
        }
    }
    if (vendor != NULL) {
        profile_add_vendor(ret, vendor);
    }
    profile_add_caching(ret, vendor, dialect, name.version);
    ret->work = profile_work_of(vendor, dialect, model, &name);
    ret->preamble_tokens = profile_preamble(vendor, &name);
    ret->later_versions = name.version >= 407;
    /* Bedrock counts tokens only for a foundation model, not for an inference profile. */
    if (dialect == DIALECT_BEDROCK && profile_bedrock_id(model).n < model.n) {
        ret->counts_tokens = false;
    }
}

struct slice profile_bedrock_id(struct slice model)
{
    size_t dot;

    if (slice_starts(model, SLICE("arn:"))) {
        size_t slash = slice_find(model, '/');
        model = slash < model.n ? slice_of(model.p + slash + 1, model.n - slash - 1) : model;
    }
    dot = slice_find(model, '.');
    return dot < model.n && profile_any("us us-gov eu apac au jp ca in sa global",
                                        slice_of(model.p, dot), false)
               ? slice_of(model.p + dot + 1, model.n - dot - 1)
               : model;
}
