/* Names are compared in lower case and without punctuation, so "cacheReadTokens" is
 * "cache_read_tokens". */
#include "node/telemetry/formats/span_usage.h"

#include "base/check.h"
#include "base/money.h"
#include "node/telemetry/formats/span.h"

#define USAGE_TOKENS_MAX UINT32_MAX
#define USAGE_NAME_BYTES 96

struct usage_name {
    char text[USAGE_NAME_BYTES];
    size_t n;
};

uint64_t span_count(struct slice number)
{
    i128 v;

    return number.n > 0 && amount_parse_number(number, 0, &v) == 0 && v >= 0 &&
                   v <= USAGE_TOKENS_MAX
               ? (uint64_t)v
               : 0;
}

uint64_t span_usd(struct slice number)
{
    i128 pusd;

    return number.n > 0 && amount_parse_number(number, 12, &pusd) == 0 && pusd > 0 &&
                   pusd < INT64_MAX
               ? (uint64_t)pusd
               : 0;
}

/* --- names --- */

static struct usage_name usage_name(struct usage_name parent, struct slice key)
{
    for (size_t i = 0; i < key.n && parent.n + 1 < USAGE_NAME_BYTES; i++) {
        const char c = key.p[i] >= 'A' && key.p[i] <= 'Z' ? (char)(key.p[i] | 0x20) : key.p[i];
        if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9')) {
            parent.text[parent.n++] = c;
        }
    }
    parent.text[parent.n] = 0;
    return parent;
}

static bool usage_has(const struct usage_name *name, const char *part)
{
    return strstr(name->text, part) != NULL;
}

static bool usage_is(const struct usage_name *name, const char *words)
{
    struct slice rest = slice_str(words);
    bool is = false;

    while (rest.n > 0 && !is) {
        is = slice_eq(scan_word(&rest), slice_of(name->text, name->n));
    }
    return is;
}

/* Returns the part of the usage that @name counts, or NULL. */
static uint64_t *usage_part(struct span_tokens *t, const struct usage_name *name)
{
    if (usage_has(name, "cost") || usage_has(name, "miss") || usage_has(name, "nocache") ||
        usage_has(name, "uncached")) {
        return NULL;
    }
    if (usage_has(name, "cache")) {
        return usage_has(name, "1h")                                     ? &t->cache_write_long
               : usage_has(name, "creation") || usage_has(name, "write") ? &t->cache_write
                                                                         : &t->cache_read;
    }
    if (usage_has(name, "reasoning") || usage_has(name, "thoughts")) {
        return &t->reasoning;
    }
    if (usage_has(name, "audio")) {
        return usage_has(name, "input") || usage_has(name, "prompt") ? &t->input_audio
                                                                     : &t->output_audio;
    }
    return usage_is(name, "genaiusagetotaltokens llmtokencounttotal aiusagetotaltokens "
                          "llmusagetotaltokens")
               ? &t->total
               : NULL;
}

/* A part may be reported twice, under two names. */
static void usage_note(struct span_tokens *t, const struct usage_name *name, uint64_t tokens)
{
    uint64_t *part = usage_part(t, name);

    if (part != NULL && tokens > *part) {
        *part = tokens;
    }
}

/* A whole was reported without its part if the part exceeds it, or if the total has both. Some
 * providers estimate the reasoning, so an output that agrees with the total stands. */
void span_usage_settle(struct span_tokens *t)
{
    const uint64_t apart = t->total - t->input - t->output;
    uint64_t cached;

    t->cache_write = t->cache_write > t->cache_write_long ? t->cache_write : t->cache_write_long;
    cached = t->cache_read + t->cache_write;
    t->input += cached > t->input || apart == cached || apart == cached + t->reasoning ? cached : 0;
    t->output +=
        (t->reasoning > t->output && (t->total == 0 || t->input + t->output != t->total)) ||
                t->input + t->output + t->reasoning == t->total
            ? t->reasoning
            : 0;
}

void span_usage_attr(struct span_tokens *t, struct slice key, struct slice value)
{
    if (slice_starts(key, SLICE("gen_ai.usage.")) || slice_starts(key, SLICE("llm.token_count.")) ||
        slice_starts(key, SLICE("ai.usage.")) || slice_starts(key, SLICE("llm.usage."))) {
        const struct usage_name name = usage_name((struct usage_name){.n = 0}, key);
        usage_note(t, &name, span_count(value));
    }
}

/* --- usage objects --- */

struct usage_totals {
    uint64_t input_buckets, output_buckets; /* The sums of Langfuse's exclusive buckets. */
    bool has_wholes;                        /* It is a provider's object. */
    bool input_tokens, cache_apart, thoughts_apart;
};

static void usage_read_count(struct span_tokens *t, struct usage_totals *u,
                             const struct usage_name *name, uint64_t tokens)
{
    if (usage_is(name, "prompttokens inputtokens prompttokencount promptevalcount")) {
        t->input = tokens > t->input ? tokens : t->input;
        u->input_tokens = usage_is(name, "inputtokens");
        u->has_wholes = true;
    } else if (usage_is(name, "completiontokens outputtokens candidatestokencount evalcount")) {
        t->output = tokens > t->output ? tokens : t->output;
        u->has_wholes = true;
    } else if (usage_is(name, "total totaltokens totaltokencount")) {
        t->total = tokens;
    } else if (!usage_has(name, "cost")) {
        usage_note(t, name, tokens);
        u->cache_apart = u->cache_apart || usage_is(name, "cachereadinputtokens "
                                                          "cachecreationinputtokens "
                                                          "cachewriteinputtokens");
        u->thoughts_apart = u->thoughts_apart || usage_is(name, "thoughtstokencount");
        if (usage_has(name, "cache") || strncmp(name->text, "input", 5) == 0) {
            u->input_buckets += tokens;
        } else if (strncmp(name->text, "output", 6) == 0) {
            u->output_buckets += tokens;
        }
    }
}

static void usage_read_details(struct span_tokens *t, const struct usage_name *parent,
                               yyjson_val *details)
{
    yyjson_val *key, *v;
    size_t i, n;

    yyjson_obj_foreach(details, i, n, key, v)
    {
        const struct usage_name name = usage_name(*parent, json_slice(key));
        usage_note(t, &name, span_count(span_number(v)));
    }
}

/* Anthropic and Bedrock count cached tokens apart from the input, and Gemini its thoughts apart
 * from the output. SDKs that have added them in already reveal that by their total. */
void span_usage(struct slice json, struct span_tokens *ret)
{
    struct usage_totals u = {.input_buckets = 0};
    yyjson_val *key, *v;
    yyjson_doc *doc;
    uint64_t cached;
    size_t i, n;

    *ret = (struct span_tokens){.input = 0};
    if (json.n == 0 || json_parse_raw_numbers(json, &doc, NULL) != 0) {
        return;
    }
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, v)
    {
        const struct usage_name name = usage_name((struct usage_name){.n = 0}, json_slice(key));
        if (yyjson_is_raw(v)) {
            usage_read_count(ret, &u, &name, span_count(span_number(v)));
        }
        usage_read_details(ret, &name, v);
    }
    yyjson_doc_free(doc);
    cached = ret->cache_read + ret->cache_write;
    if (!u.has_wholes) {
        ret->input = u.input_buckets;
        ret->output = u.output_buckets;
        ret->input -=
            cached <= ret->input && ret->input - cached + ret->output == ret->total ? cached : 0;
    } else if (ret->input + ret->output != ret->total) {
        ret->input += u.input_tokens && u.cache_apart ? cached : 0;
        ret->output += u.thoughts_apart ? ret->reasoning : 0;
    }
    span_usage_settle(ret);
}

/* Parses {"input": 0.001, "output": 0.002, "total": 0.003}, or sums the parts if there is no
 * total. */
uint64_t span_cost(struct slice json)
{
    yyjson_val *total, *key, *v;
    yyjson_doc *doc;
    uint64_t sum = 0;
    size_t i, n;

    if (json.n == 0 || json_parse_raw_numbers(json, &doc, NULL) != 0) {
        return 0;
    }
    total = yyjson_obj_get(yyjson_doc_get_root(doc), "total");
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, v)
    {
        sum += total == NULL || v == total ? span_usd(span_number(v)) : 0;
    }
    yyjson_doc_free(doc);
    return sum;
}
