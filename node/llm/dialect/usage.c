/* Reading `usage`: first into the buckets as this object tells them, then merged into what was told
 * before. */
#include "node/llm/dialect/usage.h"

#include <assert.h>
#include <string.h>

#include "base/check.h"
#include "base/json.h"

/* More tokens than any model can make or take. */
#define USAGE_TOKENS_MAX (1ull << 40)

/* Buckets of one object, and which of them it tells. */
struct usage_told {
    uint64_t tokens[BUCKET_N_];
    bool told[BUCKET_N_];
};

/* A count that may be trusted; sets u->odd otherwise. False when absent or null. */
static bool usage_number(struct chat_usage *u, yyjson_val *v, uint64_t *ret)
{
    double real;

    if (v == NULL || yyjson_is_null(v)) {
        return false;
    }
    if (yyjson_is_uint(v) && yyjson_get_uint(v) <= USAGE_TOKENS_MAX) {
        *ret = yyjson_get_uint(v);
        u->n_read += *ret > 0;
        return true;
    }
    real = yyjson_is_real(v) ? yyjson_get_real(v) : -1;
    if (real >= 0 && real <= (double)USAGE_TOKENS_MAX && real == (double)(uint64_t)real) {
        *ret = (uint64_t)real; /* 12.0 */
        return true;
    }
    u->odd = true;
    return false;
}

/* These are inlined, so that the length of each name is known when it is compiled. */
static inline __attribute__((always_inline)) bool usage_count(struct chat_usage *u, yyjson_val *obj,
                                                              const char *name, uint64_t *ret)
{
    yyjson_val *v = yyjson_obj_get(obj, name);

    return v != NULL && usage_number(u, v, ret);
}

static inline __attribute__((always_inline)) bool usage_count_either(
    struct chat_usage *u, yyjson_val *obj, const char *name, const char *other, uint64_t *ret)
{
    return usage_count(u, obj, name, ret) || usage_count(u, obj, other, ret);
}

/* Takes up to @n tokens out of *@rest into bucket @b. */
static void usage_split(struct usage_told *t, enum usage_bucket b, uint64_t n, uint64_t *rest)
{
    t->tokens[b] = MIN(n, *rest);
    *rest -= t->tokens[b];
}

/* --- what was told stays --- */

static uint64_t usage_sum(const uint64_t *tokens, int from, int to)
{
    uint64_t sum = 0;

    for (int i = from; i < to; i++) {
        sum += tokens[i];
    }
    return sum;
}

/* Buckets [from, to): what is told now holds, unless it is less in all because some fell to 0. */
static inline __attribute__((always_inline)) void usage_merge(uint64_t *old,
                                                              const struct usage_told *now,
                                                              int from, int to)
{
    uint64_t next[BUCKET_N_], before = 0, after = 0;

#pragma GCC unroll 16
    for (int i = from; i < to; i++) {
        next[i] = now->told[i] ? now->tokens[i] : old[i];
        before += old[i];
        after += next[i];
    }
#pragma GCC unroll 16
    for (int i = from; i < to; i++) {
        old[i] = after >= before || next[i] > 0 ? next[i] : old[i];
    }
}

static void usage_sum_up(struct chat_usage *u)
{
    u->input_tokens = u->cache_read_tokens = u->cache_write_tokens = u->output_tokens = 0;
    for (size_t i = 0; i < u->n_parts; i++) {
        const uint64_t *t = u->parts[i].tokens;
        u->input_tokens += usage_sum(t, 0, BUCKET_OUTPUT);
        u->cache_read_tokens += t[BUCKET_CACHE_READ] + t[BUCKET_CACHE_READ_AUDIO] +
                                t[BUCKET_CACHE_READ_IMAGE] + t[BUCKET_CACHE_READ_EXPLICIT];
        u->cache_write_tokens += t[BUCKET_CACHE_WRITE] + t[BUCKET_CACHE_WRITE_LONG];
        u->output_tokens += usage_sum(t, BUCKET_OUTPUT, BUCKET_N_);
    }
}

/* Further parts are rare, and are written whole before n_parts includes them. */
void usage_clear(struct chat_usage *u)
{
    memset(u, 0, offsetof(struct chat_usage, parts) + sizeof u->parts[0]);
}

static void usage_take(struct chat_usage *u, const struct usage_told *now)
{
    u->n_parts = 1;
    usage_merge(u->parts[0].tokens, now, 0, BUCKET_OUTPUT);
    usage_merge(u->parts[0].tokens, now, BUCKET_OUTPUT, BUCKET_N_);
    usage_sum_up(u);
}

void usage_reclassify(struct chat_usage *u, enum usage_bucket from, enum usage_bucket to)
{
    ASSERT(from != to && (from < BUCKET_OUTPUT) == (to < BUCKET_OUTPUT));
    u->parts[0].tokens[to] += u->parts[0].tokens[from];
    u->parts[0].tokens[from] = 0;
}

void usage_drop_unbilled(struct chat_usage *u)
{
    static_assert(USAGE_PARTS_MAX <= 8 * sizeof u->unbilled, "each part has a bit");
    for (size_t i = 0; i < u->n_parts; i++) {
        if ((u->unbilled >> i & 1) != 0) {
            memset(u->parts[i].tokens, 0, sizeof u->parts[i].tokens);
        }
    }
    u->unbilled = 0;
    usage_sum_up(u);
}

void usage_supply(struct chat_usage *u, const uint64_t tokens[BUCKET_N_])
{
    memcpy(u->parts[0].tokens, tokens, sizeof u->parts[0].tokens);
    u->n_parts = 1;
    u->known = true;
    u->unbilled = 0;
    u->odd = u->total_only = false;
    usage_sum_up(u);
}

/* --- OpenAI's format, and what its many relatives make of it --- */

/* The counts among the members of `usage` and of its prompt details. */
enum usage_detail {
    DETAIL_READ,
    DETAIL_WRITE,
    DETAIL_AUDIO,
    DETAIL_IMAGE,
    DETAIL_VIDEO,
    DETAIL_N_
};

/* Compatible servers and proxies each have their own spelling, and some send several. Returns
 * DETAIL_N_ for any other name. */
static enum usage_detail usage_detail_of(struct slice name)
{
    static const struct slice reads[] = {
        SLICE_INIT("cached_tokens"), SLICE_INIT("prompt_cache_hit_tokens"),
        SLICE_INIT("cache_read_input_tokens"), SLICE_INIT("cache_read_tokens"),
        SLICE_INIT("num_cached_tokens")};
    static const struct slice writes[] = {
        SLICE_INIT("cache_write_tokens"), SLICE_INIT("cache_creation_input_tokens"),
        SLICE_INIT("cache_creation_tokens"), SLICE_INIT("cache_write_input_tokens"),
        SLICE_INIT("cached_creation_tokens")};

    return slice_is_among(name, reads, ARRAY_LEN(reads))     ? DETAIL_READ
           : slice_is_among(name, writes, ARRAY_LEN(writes)) ? DETAIL_WRITE
           : slice_eq(name, SLICE("audio_tokens"))           ? DETAIL_AUDIO
           : slice_eq(name, SLICE("image_tokens"))           ? DETAIL_IMAGE
           : slice_eq(name, SLICE("video_tokens"))           ? DETAIL_VIDEO
                                                             : DETAIL_N_;
}

struct usage_details {
    uint64_t of[DETAIL_N_];
    yyjson_val *lifetimes; /* Written tokens by how long they are cached. */
    yyjson_val *cached;    /* Cached tokens by modality. */
    bool is_explicit;      /* Alibaba: the request marked what to cache. */
    bool is_plain;         /* Beside its objects, `usage` has only the three totals. */
};

static void usage_openai_details(struct chat_usage *u, yyjson_val *obj, bool nested,
                                 struct usage_details *d)
{
    yyjson_val *key, *v;
    size_t i, n;

    yyjson_obj_foreach(obj, i, n, key, v)
    {
        struct slice name = slice_of(unsafe_yyjson_get_str(key), unsafe_yyjson_get_len(key));
        uint64_t count;
        if (!yyjson_is_obj(v)) {
            if (!nested && d->is_plain) {
                continue;
            }
            const enum usage_detail detail = usage_detail_of(name);
            u->read_told = u->read_told || (detail == DETAIL_READ && !yyjson_is_null(v));
            if (detail < (nested ? DETAIL_N_ : DETAIL_WRITE + 1) && usage_number(u, v, &count) &&
                count > d->of[detail]) {
                d->of[detail] = count;
            } else if (nested && detail == DETAIL_N_ && slice_eq(name, SLICE("cache_type"))) {
                d->is_explicit = yyjson_equals_str(v, "ephemeral");
            }
        } else if (slice_eq(name, SLICE("cached_tokens_details"))) {
            d->cached = v;
        } else if (slice_eq(name, SLICE("cache_write_tokens_details")) ||
                   slice_eq(name, SLICE("cache_creation_token_details")) ||
                   slice_eq(name, SLICE("cache_creation"))) {
            d->lifetimes = v;
        } else if (!nested && (slice_eq(name, SLICE("prompt_tokens_details")) ||
                               slice_eq(name, SLICE("input_tokens_details")) ||
                               slice_eq(name, SLICE("input_token_details")) ||
                               slice_eq(name, SLICE("prompt_token_details")))) {
            usage_openai_details(u, v, true, d);
        }
    }
}

/* Splits the prompt's tokens, of which the audio and image counts include the cached ones. */
static void usage_split_input(struct usage_told *t, const uint64_t details[DETAIL_N_],
                              uint64_t cached_audio, uint64_t cached_image, uint64_t *prompt)
{
    cached_audio = MIN(cached_audio, details[DETAIL_READ]);
    usage_split(t, BUCKET_CACHE_READ_AUDIO, cached_audio, prompt);
    cached_image = MIN(cached_image, details[DETAIL_READ] - cached_audio);
    usage_split(t, BUCKET_CACHE_READ_IMAGE, cached_image, prompt);
    usage_split(t, BUCKET_CACHE_READ, details[DETAIL_READ] - cached_audio - cached_image, prompt);
    usage_split(t, BUCKET_CACHE_WRITE, details[DETAIL_WRITE], prompt);
    usage_split(t, BUCKET_INPUT_AUDIO,
                details[DETAIL_AUDIO] - MIN(cached_audio, details[DETAIL_AUDIO]), prompt);
    usage_split(t, BUCKET_INPUT_IMAGE,
                details[DETAIL_IMAGE] - MIN(cached_image, details[DETAIL_IMAGE]), prompt);
    usage_split(t, BUCKET_INPUT_VIDEO, details[DETAIL_VIDEO], prompt);
    t->tokens[BUCKET_INPUT] = *prompt;
}

/* Whether @usage is Anthropic's own, whose input tokens exclude the cached ones. */
static bool usage_is_anthropic(yyjson_val *usage)
{
    return yyjson_obj_get(usage, "prompt_tokens") == NULL &&
           yyjson_obj_get(usage, "total_tokens") == NULL &&
           yyjson_obj_get(usage, "cache_read_input_tokens") != NULL;
}

/* The prompt's tokens include cached and written ones; where they cannot, or where the total says
 * otherwise, they are beside it. @extra: what the total has beyond prompt and completion. */
static void usage_openai_input(struct chat_usage *u, yyjson_val *usage, uint64_t prompt,
                               bool is_plain, uint64_t *extra, struct usage_told *t)
{
    uint64_t lasting = 0, cached_audio = 0, cached_image = 0, cached;
    struct usage_details d = {.is_plain = is_plain};

    usage_openai_details(u, usage, false, &d);
    cached = d.of[DETAIL_READ] + d.of[DETAIL_WRITE];
    if (cached > prompt && d.of[DETAIL_READ] == d.of[DETAIL_WRITE] && d.of[DETAIL_READ] <= prompt &&
        cached != *extra && !usage_is_anthropic(usage)) {
        /* OpenRouter creates a Gemini cache and reads it at once, and counts its tokens as both. */
        d.of[DETAIL_WRITE] = 0;
    } else if (cached > 0 && (cached > prompt || cached == *extra || usage_is_anthropic(usage))) {
        *extra -= MIN(*extra, cached);
        prompt += cached;
    }
    if (d.cached != NULL) {
        (void)usage_count(u, d.cached, "audio_tokens", &cached_audio);
        (void)usage_count(u, d.cached, "image_tokens", &cached_image);
    }
    usage_split_input(t, d.of, cached_audio, cached_image, &prompt);
    if (d.is_explicit) {
        usage_split(t, BUCKET_CACHE_READ_EXPLICIT, UINT64_MAX, &t->tokens[BUCKET_CACHE_READ]);
    }
    if (d.lifetimes != NULL) {
        u->write_told = true;
        (void)usage_count_either(u, d.lifetimes, "ttl_12h_tokens", "ephemeral_1h_input_tokens",
                                 &lasting);
        usage_split(t, BUCKET_CACHE_WRITE_LONG, lasting, &t->tokens[BUCKET_CACHE_WRITE]);
    }
}

static yyjson_val *usage_openai_output_details(yyjson_val *usage)
{
    yyjson_val *details = yyjson_obj_get(usage, "completion_tokens_details");

    details = details != NULL ? details : yyjson_obj_get(usage, "output_tokens_details");
    return details != NULL ? details : yyjson_obj_get(usage, "output_token_details");
}

static void usage_openai_output(struct chat_usage *u, yyjson_val *details, uint64_t completion,
                                uint64_t reasoning, struct usage_told *t)
{
    uint64_t audio = 0, image = 0;

    (void)usage_count(u, details, "audio_tokens", &audio);
    (void)usage_count(u, details, "image_tokens", &image);
    usage_split(t, BUCKET_OUTPUT_AUDIO, audio, &completion);
    usage_split(t, BUCKET_OUTPUT_IMAGE, image, &completion);
    usage_split(t, BUCKET_REASONING, reasoning, &completion);
    t->tokens[BUCKET_OUTPUT] = completion;
}

/* Perplexity bills searches, citations and reasoning beside the prompt and the completion. Returns
 * the reasoning tokens. */
static uint64_t usage_openai_research(struct chat_usage *u, yyjson_val *usage)
{
    uint64_t searches = 0, reasoning = 0;
    const bool searched = usage_count(u, usage, "num_search_queries", &searches);

    u->tools.searches = searches > u->tools.searches ? searches : u->tools.searches;
    if (usage_count(u, usage, "citation_tokens", &u->citation_tokens) || searched) {
        (void)usage_count(u, usage, "reasoning_tokens", &reasoning);
    }
    return reasoning;
}

/* A transcription can report its duration: OpenAI in place of tokens, and Mistral beside them. */
static void usage_openai_duration(struct chat_usage *u, yyjson_val *v)
{
    const double ms = yyjson_get_num(v) * 1000;

    if (ms > 0 && ms < (double)USAGE_TOKENS_MAX) {
        u->units.input_ms = (uint64_t)(ms + 0.5);
    }
}

static size_t usage_count_scalars(yyjson_val *obj)
{
    size_t i, n, count = 0;
    yyjson_val *key, *v;

    yyjson_obj_foreach(obj, i, n, key, v)
    {
        count += !unsafe_yyjson_is_ctn(v);
    }
    return count;
}

void usage_read_openai(struct chat_usage *u, yyjson_val *usage)
{
    uint64_t prompt = 0, completion = 0, total = 0, extra = 0, reasoning = 0, research;
    yyjson_val *details = usage_openai_output_details(usage);
    struct usage_told t = {{0}, {0}};
    bool has_prompt, is_plain;

    if (!yyjson_is_obj(usage)) {
        return;
    }
    u->n_read = 0;
    u->odd = false; /* The last one counts. */
    has_prompt = usage_count_either(u, usage, "prompt_tokens", "input_tokens", &prompt);
    (void)usage_count_either(u, usage, "completion_tokens", "output_tokens", &completion);
    (void)usage_count(u, usage, "total_tokens", &total);
    is_plain = usage_count_scalars(usage) == u->n_read; /* That spares the search for rare names. */
    if (!is_plain) {
        usage_openai_duration(u, has_prompt ? yyjson_obj_get(usage, "prompt_audio_seconds")
                                            : yyjson_obj_get(usage, "seconds"));
    }
    if (!has_prompt && total <= completion) {
        return;
    }
    if (!has_prompt || prompt + completion == 0) {
        prompt = total - completion;
        if (completion == 0 && total > 0 && u->known && !u->total_only) {
            return; /* The stream has already reported more detail. */
        }
        u->total_only = completion == 0 && total > 0;
    } else {
        u->total_only = false;
    }
    extra = total > prompt + completion ? total - prompt - completion : 0;
    (void)usage_count(u, details, "reasoning_tokens", &reasoning);
    if (extra > 0 && extra == reasoning) { /* Beside the completion: paid for as such. */
        completion += extra;
        extra = 0;
    } else if (total == 0 && reasoning > completion) { /* It cannot be a part of the completion. */
        completion += reasoning;
    }
    research = is_plain ? 0 : usage_openai_research(u, usage);
    if (research > 0) {
        extra -= MIN(extra, research);
        completion += research;
        reasoning = research;
    }
    usage_openai_input(u, usage, prompt, is_plain, &extra, &t);
    /* What the total has beyond that is hidden reasoning. */
    usage_openai_output(u, details, completion + extra, reasoning, &t);
    memset(t.told, 1, sizeof t.told);
    u->known = true;
    usage_take(u, &t);
}

/* --- Anthropic --- */

/* Written tokens in all, and by how long they last. The second is not told again in
 * message_delta. */
static void usage_anthropic_writes(struct chat_usage *u, yyjson_val *usage, const uint64_t *old,
                                   struct usage_told *t)
{
    yyjson_val *spans = yyjson_obj_get(usage, "cache_creation");
    uint64_t all = 0, brief = 0, lasting = 0;
    bool any = usage_count(u, usage, "cache_creation_input_tokens", &all);
    bool split = usage_count(u, spans, "ephemeral_5m_input_tokens", &brief);

    split = usage_count(u, spans, "ephemeral_1h_input_tokens", &lasting) || split;
    if (!any && !split) {
        return;
    }
    if (split && brief + lasting > 0) {
        u->write_told = true;
    } else {
        lasting = MIN(old[BUCKET_CACHE_WRITE_LONG], all);
    }
    t->tokens[BUCKET_CACHE_WRITE_LONG] = lasting;
    t->tokens[BUCKET_CACHE_WRITE] = all > brief + lasting ? all - lasting : brief;
    t->told[BUCKET_CACHE_WRITE] = t->told[BUCKET_CACHE_WRITE_LONG] = true;
}

/* False: the object tells nothing of the output. */
static bool usage_anthropic_counts(struct chat_usage *u, yyjson_val *usage, const uint64_t *old,
                                   struct usage_told *t)
{
    uint64_t output = 0, thinking = 0;
    bool any = usage_count(u, usage, "output_tokens", &output);

    t->told[BUCKET_INPUT] = usage_count(u, usage, "input_tokens", &t->tokens[BUCKET_INPUT]);
    t->told[BUCKET_CACHE_READ] =
        usage_count(u, usage, "cache_read_input_tokens", &t->tokens[BUCKET_CACHE_READ]);
    u->read_told = u->read_told || t->told[BUCKET_CACHE_READ];
    usage_anthropic_writes(u, usage, old, t);
    (void)usage_count(u, yyjson_obj_get(usage, "output_tokens_details"), "thinking_tokens",
                      &thinking);
    usage_split(t, BUCKET_REASONING, thinking, &output);
    t->tokens[BUCKET_OUTPUT] = output;
    t->told[BUCKET_REASONING] = t->told[BUCKET_OUTPUT] = any;
    return any;
}

/* Passes of models that the counts beside them leave out. All of them are billed. */
static void usage_anthropic_iterations(struct chat_usage *u, yyjson_val *list)
{
    static const uint64_t none[BUCKET_N_];
    struct chat_usage all = {.odd = false};
    yyjson_val *pass;
    size_t i, n;

    yyjson_arr_foreach(list, i, n, pass)
    {
        struct usage_part *p =
            &all.parts[all.n_parts < USAGE_PARTS_MAX ? all.n_parts++ : USAGE_PARTS_MAX - 1];
        struct usage_told t = {{0}, {0}};
        (void)usage_anthropic_counts(&all, pass, none, &t);
        (void)slice_copy_str(json_slice(yyjson_obj_get(pass, "model")), p->model, sizeof p->model);
        for (int b = 0; b < BUCKET_N_; b++) {
            p->tokens[b] += t.tokens[b];
        }
    }
    usage_sum_up(&all);
    u->odd = u->odd || all.odd;
    if (all.input_tokens >= u->input_tokens && all.output_tokens >= u->output_tokens) {
        memcpy(u->parts, all.parts, sizeof u->parts);
        u->n_parts = all.n_parts;
        u->write_told = u->write_told || all.write_told;
        usage_sum_up(u);
    }
}

void usage_read_anthropic(struct chat_usage *u, yyjson_val *usage)
{
    yyjson_val *iterations = yyjson_obj_get(usage, "iterations");
    struct slice geo = json_slice(yyjson_obj_get(usage, "inference_geo"));
    struct slice tier = json_slice(yyjson_obj_get(usage, "service_tier"));
    struct slice speed = json_slice(yyjson_obj_get(usage, "speed"));
    struct usage_told t = {{0}, {0}};
    uint64_t searches = 0;

    if (!yyjson_is_obj(usage)) {
        return;
    }
    u->n_read = 0;
    u->known = usage_anthropic_counts(u, usage, u->parts[0].tokens, &t) || u->known;
    if (u->n_parts <= 1) {
        usage_take(u, &t);
    }
    if (yyjson_arr_size(iterations) > 0) {
        usage_anthropic_iterations(u, iterations);
    }
    if (usage_count(u, yyjson_obj_get(usage, "server_tool_use"), "web_search_requests",
                    &searches) &&
        searches > u->tools.searches) {
        u->tools.searches = searches;
    }
    u->in_us = geo.n > 0 ? slice_eq(geo, SLICE("us")) : u->in_us;
    if (speed.n > 0) {
        usage_read_tier(u, speed);
        u->tier = slice_eq(speed, SLICE("fast")) ? USAGE_TIER_FAST : USAGE_TIER_STANDARD;
    }
    /* Of the known tiers, only batch changes the price. Priority is paid for in advance. */
    if (tier.n > 0 && usage_tier_named(tier, USAGE_TIER_BATCH) == USAGE_TIER_BATCH) {
        usage_read_tier(u, tier);
    }
}

/* --- Gemini --- */

/* Reads one count from a list such as [{"modality": "AUDIO", "tokenCount": 9}]. */
static uint64_t usage_gemini_modality(struct chat_usage *u, yyjson_val *details, const char *name)
{
    uint64_t sum = 0, count;
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(details, i, n, one)
    {
        if (yyjson_equals_str(yyjson_obj_get(one, "modality"), name) &&
            usage_count(u, one, "tokenCount", &count)) {
            sum += count;
        }
    }
    return sum;
}

static void usage_gemini_input(struct chat_usage *u, yyjson_val *usage, uint64_t prompt,
                               struct usage_told *t)
{
    yyjson_val *all = yyjson_obj_get(usage, "promptTokensDetails");
    yyjson_val *cached = yyjson_obj_get(usage, "cacheTokensDetails");
    uint64_t details[DETAIL_N_] = {[DETAIL_AUDIO] = usage_gemini_modality(u, all, "AUDIO"),
                                   [DETAIL_IMAGE] = usage_gemini_modality(u, all, "IMAGE")};
    const uint64_t video = usage_gemini_modality(u, all, "VIDEO");

    (void)usage_gemini_modality(u, all, "TEXT"); /* This spares usage_find_counters() a search. */
    details[DETAIL_VIDEO] = video - MIN(video, usage_gemini_modality(u, cached, "VIDEO"));
    (void)usage_count(u, usage, "cachedContentTokenCount", &details[DETAIL_READ]);
    usage_split_input(t, details, usage_gemini_modality(u, cached, "AUDIO"),
                      usage_gemini_modality(u, cached, "IMAGE"), &prompt);
}

/* The prompt's tokens include cached ones; what tools of Google's read comes on top, and thoughts
 * are beside the answer. Zeros are left out. */
void usage_read_gemini(struct chat_usage *u, yyjson_val *usage)
{
    uint64_t prompt = 0, tools = 0, answer = 0, thoughts = 0, total = 0;
    yyjson_val *media = yyjson_obj_get(usage, "candidatesTokensDetails");
    struct slice tier = json_slice(yyjson_obj_get(usage, "serviceTier"));
    struct usage_told t = {{0}, {0}};

    if (!yyjson_is_obj(usage)) {
        return;
    }
    u->n_read = 0;
    u->odd = false; /* The last one counts. */
    u->known = usage_count(u, usage, "promptTokenCount", &prompt) || u->known;
    (void)usage_count(u, usage, "toolUsePromptTokenCount", &tools);
    (void)usage_count(u, usage, "candidatesTokenCount", &answer);
    (void)usage_count(u, usage, "thoughtsTokenCount", &thoughts);
    if (usage_count(u, usage, "totalTokenCount", &total) &&
        total > prompt + tools + answer + thoughts) {
        thoughts += total - prompt - tools - answer - thoughts; /* Some do not tell of them. */
    }
    usage_gemini_input(u, usage, prompt + tools, &t);
    usage_split(&t, BUCKET_OUTPUT_AUDIO, usage_gemini_modality(u, media, "AUDIO"), &answer);
    usage_split(&t, BUCKET_OUTPUT_IMAGE, usage_gemini_modality(u, media, "IMAGE"), &answer);
    usage_split(&t, BUCKET_OUTPUT_VIDEO, usage_gemini_modality(u, media, "VIDEO"), &answer);
    t.tokens[BUCKET_OUTPUT] = answer;
    t.tokens[BUCKET_REASONING] = thoughts;
    memset(t.told, 1, sizeof t.told);
    usage_take(u, &t);
    usage_read_tier(u, tier);
    usage_read_tier(u, json_slice(yyjson_obj_get(usage, "trafficType"))); /* Vertex's word. */
}

/* --- Bedrock --- */

/* None includes another. */
void usage_read_bedrock(struct chat_usage *u, yyjson_val *usage)
{
    struct usage_told t = {{0}, {0}};
    yyjson_val *detail;
    uint64_t lasting = 0, n = 0;
    size_t i, len;

    if (!yyjson_is_obj(usage)) {
        return;
    }
    u->n_read = 0;
    u->known = usage_count(u, usage, "inputTokens", &t.tokens[BUCKET_INPUT]) || u->known;
    (void)usage_count(u, usage, "outputTokens", &t.tokens[BUCKET_OUTPUT]);
    (void)usage_count(u, usage, "cacheReadInputTokens", &t.tokens[BUCKET_CACHE_READ]);
    (void)usage_count(u, usage, "cacheWriteInputTokens", &t.tokens[BUCKET_CACHE_WRITE]);
    yyjson_arr_foreach(yyjson_obj_get(usage, "cacheDetails"), i, len, detail)
    {
        const struct slice ttl = json_slice(yyjson_obj_get(detail, "ttl"));

        u->write_told = true;
        if (slice_eq(ttl, SLICE("5m")) || !usage_count(u, detail, "inputTokens", &n)) {
            continue;
        }
        if (slice_eq(ttl, SLICE("1h"))) {
            lasting += n;
        } else {
            usage_note_counter(u, "cacheDetails", ttl, n);
        }
    }
    usage_split(&t, BUCKET_CACHE_WRITE_LONG, lasting, &t.tokens[BUCKET_CACHE_WRITE]);
    memset(t.told, 1, sizeof t.told);
    usage_take(u, &t);
}
