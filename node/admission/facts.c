#include "node/admission/facts.h"

#include <assert.h>

#define FACTS_MEDIA_STEP  32 /* Tokens. Bounds are rounded up. */
#define FACTS_HIDDEN_STEP 1024

#define WORD(word)
#define X(name, bits) static_assert(FACT_FIRST_##name % 64 + (bits) <= 63, "a word has 63 bits");
#include "node/admission/facts.def"
#undef X
#undef WORD
static_assert(DIALECT_GEMINI == 3 && USAGE_TIER_BALANCED == 6 && USAGE_TIER_WINDOW_8H == 9,
              "records store these numbers");

/* Each member of these two structs is either KEPT under its own name, or NOT, with the reason. */
/* clang-format off */
#define FACTS_OF_CHAT(KEPT, NOT) \
    KEPT(int64_t, thinking) KEPT(int64_t, n) KEPT(uint64_t, n_messages) KEPT(uint64_t, n_tools) \
    KEPT(enum usage_tier, tier) KEPT(enum usage_tier, likely_tier) KEPT(bool, tier_open) \
    KEPT(bool, tier_odd) KEPT(bool, may_be_us) KEPT(bool, refers) KEPT(bool, media) \
    KEPT(bool, files) KEPT(bool, state) KEPT(bool, long_cache) KEPT(bool, compacts) \
    KEPT(bool, hosted_tools) \
    /* A row has these in fields of its own, like the model. */ \
    NOT(stream) NOT(max_output) NOT(body_bytes) \
    /* These are unknown. Each comes with PARAMETER_OTHER, `refers` or `built_in`. */ \
    NOT(predicts) NOT(prompts) NOT(litellm) NOT(thread) NOT(begins_thread) NOT(background) \
    NOT(mcp_tools) NOT(audio) NOT(inline_tools) NOT(n_fallbacks) \
    /* No refusal and no price depends on these. */ \
    NOT(include_usage) NOT(named) NOT(may_name_user) NOT(thoughts) NOT(is_hard)
#define FACTS_OF_TOOLS(KEPT, NOT) \
    KEPT(bool, built_in) KEPT(bool, hosted) KEPT(bool, unlimited) KEPT(bool, only_cached_search) \
    KEPT(bool, google_search) KEPT(bool, search_options) KEPT(bool, pro_search) \
    KEPT(int64_t, runs) KEPT(int64_t, searches) KEPT(int64_t, file_searches) \
    /* It is kept in steps. */ \
    NOT(hidden_tokens) \
    /* With one of these, the tools are unknown. */ \
    NOT(search_results) NOT(other_models) NOT(tier) \
    /* Like the name, these only word a refusal or forbid a retry. */ \
    NOT(acts) NOT(is_field) NOT(limit) NOT(item) NOT(may_outlast)
/* clang-format on */

/* A member that is in neither list is a missing initializer. */
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wmissing-field-initializers"
#define FACTS_ZERO(...) 0,
static const struct chat_facts facts_no_chat = {"", "", FACTS_OF_CHAT(FACTS_ZERO, FACTS_ZERO)};
static const struct chat_tools facts_no_tools = {"", FACTS_OF_TOOLS(FACTS_ZERO, FACTS_ZERO)};
#pragma GCC diagnostic pop

#define FACTS_SKIP(member)
#define FACTS_OR(type, member)    | (int64_t)from->member
#define FACTS_WRITE(type, member) fits &= FACT_SET(&to, member, from->member);
#define FACTS_READ(type, member)  ret->member = (type)FACT(f, member);

struct facts facts_of_request(enum dialect d, enum facts_endpoint endpoint,
                              const struct chat_facts *chat)
{
    const struct chat_facts *from = chat;
    struct facts to = {{0}};
    bool fits = true;

    FACTS_OF_CHAT(FACTS_WRITE, FACTS_SKIP)
    FACT_SET(&to, has_request, true);
    FACT_SET(&to, dialect, d);
    FACT_SET(&to, endpoint, endpoint);
    FACT_SET(&to, is_inexact, !fits);
    return to;
}

void facts_get_request(const struct facts *f, struct chat_facts *ret)
{
    *ret = facts_no_chat;
    FACTS_OF_CHAT(FACTS_READ, FACTS_SKIP)
}

void facts_set_tools(struct facts *f, const struct chat_tools *tools)
{
    const struct chat_tools *from = tools;
    struct facts to = *f;
    bool fits =
        tools->search_results == 0 && !tools->other_models && tools->tier == USAGE_TIER_STANDARD;

    /* Most requests have none of this. What an earlier target was sent then stays. */
    if ((tools->hidden_tokens FACTS_OF_TOOLS(FACTS_OR, FACTS_SKIP)) != 0) {
        FACTS_OF_TOOLS(FACTS_WRITE, FACTS_SKIP)
        fits &= FACT_SET(&to, hidden_steps,
                         (tools->hidden_tokens + FACTS_HIDDEN_STEP - 1) / FACTS_HIDDEN_STEP);
    }
    FACT_SET(&to, has_tools, fits);
    *f = to;
}

bool facts_get_tools(const struct facts *f, struct chat_tools *ret)
{
    *ret = facts_no_tools;
    FACTS_OF_TOOLS(FACTS_READ, FACTS_SKIP)
    ret->hidden_tokens = (int64_t)FACT(f, hidden_steps) * FACTS_HIDDEN_STEP;
    return FACT(f, has_tools);
}

/* The highest value stands for a prompt that may fill the context. */
void facts_set_media(struct facts *f, int64_t tokens)
{
    FACT_SET(f, media_steps, tokens >= 0 ? tokens / FACTS_MEDIA_STEP + 1 : INT64_MAX);
}

bool facts_get_media(const struct facts *f, int64_t *ret)
{
    const uint64_t steps = FACT(f, media_steps);

    *ret = steps > 0 && steps < FACT_MAX(media_steps) ? (int64_t)steps * FACTS_MEDIA_STEP : -1;
    return steps > 0;
}

void facts_set_own_bound(struct facts *f, uint64_t input, uint64_t output, int64_t pusd,
                         bool is_for_rates)
{
    FACT_SET(f, has_own_bound, true);
    FACT_SET(f, own_is_for_rates, is_for_rates);
    if (!FACT_SET(f, own_input, input) || !FACT_SET(f, own_output, output) ||
        !FACT_SET(f, own_steps, pusd / FACTS_PUSD_STEP + (pusd % FACTS_PUSD_STEP > 0))) {
        f->words[FACTS_OWN_BOUND] = 0;
    }
}

void facts_set_usage(struct facts *f, const struct chat_usage *u, bool long_cache)
{
    const uint64_t *t = u->parts[0].tokens;
    const bool wrote_long = t[BUCKET_CACHE_WRITE_LONG] > 0;
    /* Any other kind of token, and any other pass, makes this less than the total. */
    const uint64_t known = t[BUCKET_INPUT] + t[BUCKET_INPUT_IMAGE] + t[BUCKET_CACHE_READ] +
                           t[wrote_long ? BUCKET_CACHE_WRITE_LONG : BUCKET_CACHE_WRITE] +
                           t[BUCKET_OUTPUT] + t[BUCKET_REASONING];
    bool fits = known == u->input_tokens + u->output_tokens && u->parts[0].model[0] == 0 &&
                (u->tools.containers | u->tools.maps | u->citation_tokens) == 0 &&
                !usage_has_image(&u->tools) &&
                (u->tools.counters_pusd | (uint64_t)u->odd_times) == 0;
    struct facts to = {{0}};

    FACT_SET(&to, has_usage, true);
    FACT_SET(&to, cost_told, u->cost_told);
    FACT_SET(&to, in_us, u->in_us);
    FACT_SET(&to, wrote_long, wrote_long || (long_cache && !u->write_told));
    FACT_SET(&to, billed_tier, u->tier);
    fits &= FACT_SET(&to, reasoning_tokens, t[BUCKET_REASONING]);
    fits &= FACT_SET(&to, image_tokens, t[BUCKET_INPUT_IMAGE]);
    fits &= FACT_SET(&to, billed_searches, u->tools.searches);
    fits &= FACT_SET(&to, billed_file_searches, u->tools.file_searches);
    FACT_SET(&to, is_irregular, !fits);
    f->words[FACTS_USAGE] = to.words[FACTS_USAGE];
}

static void facts_move(uint64_t *from, uint64_t *to, uint64_t most)
{
    *to = most < *from ? most : *from;
    *from -= *to;
}

void facts_get_usage(const struct facts *f, uint64_t tokens[BUCKET_N_], struct chat_usage *ret)
{
    facts_move(&tokens[BUCKET_OUTPUT], &tokens[BUCKET_REASONING], FACT(f, reasoning_tokens));
    facts_move(&tokens[BUCKET_INPUT], &tokens[BUCKET_INPUT_IMAGE], FACT(f, image_tokens));
    usage_clear(ret);
    usage_supply(ret, tokens);
    if (FACT(f, billed_tier) <= USAGE_TIER_WINDOW_8H) {
        ret->tier = (enum usage_tier)FACT(f, billed_tier);
    }
    ret->in_us = FACT(f, in_us);
    ret->tools.searches = FACT(f, billed_searches);
    ret->tools.file_searches = FACT(f, billed_file_searches);
}
