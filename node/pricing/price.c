#include "node/pricing/price.h"

#include <string.h>

#include "base/check.h"
#include "base/spec/pricing/peak_hours.h"
#include "raft/command/usage_dims.h"

#define PRICE_VIDEO_PIXELS    (1280 * 720)
#define PRICE_VIDEO_HD_PIXELS (1792 * 1024)

static int64_t price_or(int64_t own, int64_t otherwise)
{
    return own > 0 ? own : otherwise;
}

/* Returns the price of one token in a bucket. A bucket without its own price uses that of its
 * general kind. */
static int64_t price_bucket(const struct spec_price *p, enum usage_bucket b)
{
    int64_t write = p->cache_write_pusd >= 0 ? p->cache_write_pusd : p->input_pusd;

    switch (b) {
    case BUCKET_INPUT:
        return p->input_pusd;
    case BUCKET_CACHE_READ:
        return p->cache_read_pusd >= 0 ? p->cache_read_pusd : p->input_pusd;
    case BUCKET_CACHE_WRITE:
        return write;
    case BUCKET_CACHE_WRITE_LONG:
        return price_or(p->cache_write_long_pusd, write);
    case BUCKET_INPUT_AUDIO:
        return price_or(p->input_audio_pusd, p->input_pusd);
    case BUCKET_INPUT_IMAGE:
        return price_or(p->input_image_pusd, p->input_pusd);
    case BUCKET_INPUT_VIDEO:
        return price_or(p->input_video_pusd, p->input_pusd);
    case BUCKET_CACHE_READ_IMAGE:
        return price_or(p->cache_read_image_pusd, price_bucket(p, BUCKET_CACHE_READ));
    case BUCKET_CACHE_READ_EXPLICIT:
        return price_or(p->cache_read_explicit_pusd, price_bucket(p, BUCKET_CACHE_READ));
    case BUCKET_CACHE_READ_AUDIO:
        return price_or(p->cache_read_audio_pusd, price_bucket(p, BUCKET_CACHE_READ));
    case BUCKET_OUTPUT:
        return p->output_pusd;
    case BUCKET_REASONING:
        return price_or(p->reasoning_pusd, p->output_pusd);
    case BUCKET_OUTPUT_AUDIO:
        return price_or(p->output_audio_pusd, p->output_pusd);
    case BUCKET_OUTPUT_IMAGE:
        return price_or(p->output_image_pusd, p->output_pusd);
    case BUCKET_OUTPUT_VIDEO:
        return price_or(p->output_video_pusd, p->output_pusd);
    case BUCKET_N_:
        break;
    }
    UNREACHABLE();
}

/* Rounds up, and works in two steps to avoid overflow. */
static i128 price_multiply(i128 amount, int64_t times)
{
    if (times == SPEC_TIMES_ONE) {
        return amount;
    }
    return amount / SPEC_TIMES_ONE * times +
           (amount % SPEC_TIMES_ONE * times + SPEC_TIMES_ONE - 1) / SPEC_TIMES_ONE;
}

int64_t price_tier_times(const struct spec_model *m, enum usage_tier tier)
{
    switch (tier) {
    case USAGE_TIER_STANDARD:
        return SPEC_TIMES_ONE;
    case USAGE_TIER_FLEX:
        return m->flex_times;
    case USAGE_TIER_PRIORITY:
        return m->priority_times;
    case USAGE_TIER_FAST:
        return m->fast_times;
    case USAGE_TIER_BATCH:
        return m->batch_times;
    case USAGE_TIER_ULTRAFAST:
        return m->ultrafast_times;
    case USAGE_TIER_BALANCED:
        return m->balanced_times;
    case USAGE_TIER_OFF_PEAK:
        return m->off_peak_times;
    case USAGE_TIER_WINDOW_2H:
        return m->window_2h_times;
    case USAGE_TIER_WINDOW_8H:
        return m->window_8h_times;
    }
    UNREACHABLE();
}

int64_t price_times(const struct spec_model *m, enum usage_tier tier, bool in_us)
{
    int64_t times = tier == USAGE_TIER_STANDARD ? SPEC_TIMES_ONE : price_tier_times(m, tier);

    if (times <= 0) { /* The fastest tier is never cheaper than the one below it. */
        times = price_or(tier == USAGE_TIER_ULTRAFAST ? m->priority_times : 0, SPEC_TIMES_ONE);
    }
    times = m->region_times > 0 ? (int64_t)price_multiply(times, m->region_times) : times;
    return in_us && m->us_times > 0 ? (int64_t)price_multiply(times, m->us_times) : times;
}

static int64_t price_times_with(int64_t times, int64_t odd)
{
    return odd > 0 ? i128_to_i64_sat(price_multiply(times, odd)) : times;
}

static int64_t price_times_of(const struct spec_model *m, const struct chat_usage *u)
{
    return price_times_with(price_times(m, u->tier, u->in_us), u->odd_times);
}

int64_t price_times_most(const struct spec_model *m, enum usage_tier tier, bool may_be_us)
{
    const int64_t times = MAX(price_times(m, USAGE_TIER_STANDARD, may_be_us), SPEC_TIMES_ONE);

    return tier == USAGE_TIER_STANDARD ? times : MAX(times, price_times(m, tier, may_be_us));
}

/* Returns the next context-length tier that a prompt of @input tokens reaches, or NULL. */
static const struct spec_price *price_longer(const struct spec_model **m, uint64_t input)
{
    const struct spec_model *at = *m;

    if (at == NULL || at->long_above <= 0 || input <= (uint64_t)at->long_above) {
        return NULL;
    }
    *m = at->longer;
    return &at->long_price;
}

/* All input buckets together select the context-length tier. */
static inline const struct spec_price *price_for_context(const struct spec_model *m,
                                                         const uint64_t tokens[BUCKET_N_])
{
    const struct spec_price *p = &m->price, *longer;
    uint64_t input = 0;

    for (int b = 0; b < BUCKET_OUTPUT; b++) {
        input += tokens[b];
    }
    while ((longer = price_longer(&m, input)) != NULL) {
        p = longer;
    }
    return p;
}

/* Prices the buckets [from, to). */
static i128 price_of_buckets(const struct spec_model *m, const uint64_t tokens[BUCKET_N_],
                             int64_t times, int from, int to)
{
    const struct spec_price *p = price_for_context(m, tokens);
    i128 sum = 0;

    for (int b = from; b < to; b++) {
        if (tokens[b] > 0) {
            sum += (i128)tokens[b] * price_bucket(p, (enum usage_bucket)b);
        }
    }
    return price_multiply(sum, times);
}

i128 price_of(const struct spec_model *m, const uint64_t tokens[BUCKET_N_], int64_t times)
{
    return price_of_buckets(m, tokens, times, 0, BUCKET_N_);
}

i128 price_of_units(const struct spec_model *m, const struct usage_units *units, int64_t times)
{
    const i128 ms = (i128)units->input_ms * m->input_second_pusd +
                    (i128)units->output_ms * m->output_second_pusd;

    return price_multiply((i128)units->characters * m->character_pusd +
                              (i128)units->images * m->image_pusd + (ms + 999) / 1000,
                          times);
}

i128 price_of_extras(const struct spec_model *m, const struct chat_usage *u)
{
    const int64_t times = price_times_of(m, u);
    const int64_t citation = price_or(m->price.citation_pusd, m->price.input_pusd);

    return price_multiply((i128)u->citation_tokens * citation, times) +
           price_of_units(m, &u->units, times);
}

/* Some tiers have prices that no multiplier describes, such as cache reads without a discount. */
static const struct spec_model *price_in_tier(const struct spec_model *m, enum usage_tier tier,
                                              struct spec_model *space)
{
    static const enum spec_tier tiers[] = {
        [USAGE_TIER_FLEX] = SPEC_TIER_FLEX,           [USAGE_TIER_PRIORITY] = SPEC_TIER_PRIORITY,
        [USAGE_TIER_FAST] = SPEC_TIER_FAST,           [USAGE_TIER_BATCH] = SPEC_TIER_BATCH,
        [USAGE_TIER_ULTRAFAST] = SPEC_TIER_ULTRAFAST, [USAGE_TIER_BALANCED] = SPEC_TIER_BALANCED,
        [USAGE_TIER_OFF_PEAK] = SPEC_TIER_OFF_PEAK,   [USAGE_TIER_WINDOW_2H] = SPEC_TIER_WINDOW_2H,
        [USAGE_TIER_WINDOW_8H] = SPEC_TIER_WINDOW_8H};

    return tier == USAGE_TIER_STANDARD ? m : spec_model_in_tier(m, tiers[tier], space);
}

static void price_part_tokens(const struct chat_usage *u, const struct usage_part *part,
                              bool lasting, uint64_t ret[BUCKET_N_])
{
    for (int b = 0; b < BUCKET_N_; b++) {
        ret[b] = part->tokens[b];
    }
    if (lasting && !u->write_told) {
        ret[BUCKET_CACHE_WRITE_LONG] += ret[BUCKET_CACHE_WRITE];
        ret[BUCKET_CACHE_WRITE] = 0;
    }
}

/* Where a list has a higher price for reasoning, it is that of Qwen's thinking mode, which also
 * applies to the answer. */
static bool price_has_thinking_mode(const struct spec_model *m)
{
    m = m->listed != NULL ? m->listed : m;
    return m->price.reasoning_pusd > m->price.output_pusd && m->source.n > 0;
}

static i128 price_run(const struct spec_model *m, const uint64_t tokens[BUCKET_N_],
                      enum usage_tier tier, bool in_us, int64_t odd)
{
    uint64_t thinking[BUCKET_N_];
    struct spec_model space;

    m = price_in_tier(m, tier, &space);
    if (tokens[BUCKET_REASONING] > 0 && price_has_thinking_mode(m)) {
        memcpy(thinking, tokens, sizeof thinking);
        thinking[BUCKET_REASONING] += thinking[BUCKET_OUTPUT];
        thinking[BUCKET_OUTPUT] = 0;
        tokens = thinking;
    }
    return price_of(m, tokens, price_times_with(price_times(m, tier, in_us), odd));
}

i128 price_of_run(const struct spec_model *m, const uint64_t tokens[BUCKET_N_],
                  enum usage_tier tier, bool in_us)
{
    return price_run(m, tokens, tier, in_us, 0);
}

i128 price_of_part(const struct spec_model *m, const struct chat_usage *u,
                   const struct usage_part *part, bool lasting)
{
    uint64_t tokens[BUCKET_N_];

    price_part_tokens(u, part, lasting, tokens);
    return price_run(m, tokens, u->tier, u->in_us, u->odd_times);
}

i128 price_add_buckets(const struct spec_model *m, const struct chat_usage *u,
                       const struct usage_part *part, bool lasting, uint64_t sums[BUCKET_N_])
{
    struct spec_model space;
    const struct spec_model *tier = price_in_tier(m, u->tier, &space);
    const struct spec_price *p = price_for_context(tier, part->tokens);
    const int64_t times = price_times_of(tier, u);
    const bool thinks = part->tokens[BUCKET_REASONING] > 0 && price_has_thinking_mode(tier);

    for (enum usage_bucket b = 0; b < BUCKET_N_; b++) {
        enum usage_bucket as = b;

        if (part->tokens[b] == 0) {
            continue;
        }
        if (b == BUCKET_CACHE_WRITE && lasting && !u->write_told) {
            as = BUCKET_CACHE_WRITE_LONG;
        } else if (b == BUCKET_OUTPUT && thinks) {
            as = BUCKET_REASONING;
        }
        sums[b] = (uint64_t)i128_to_i64_sat(
            sums[b] + price_multiply((i128)part->tokens[b] * price_bucket(p, as), times));
    }
    return price_of_part(m, u, part, lasting);
}

/* Sums tell only cached and reasoning tokens apart from the rest. */
bool price_is_additive(const struct spec_model *m, enum usage_tier tier)
{
    struct spec_model space;

    m = price_in_tier(m, tier, &space);
    return m->long_above <= 0 && !m->routes && !price_has_thinking_mode(m) &&
           m->price.output_audio_pusd == 0 && m->price.output_image_pusd == 0 &&
           m->price.cache_write_pusd <= m->price.input_pusd;
}

struct spec_model price_for_sum(const struct spec_model *m, enum usage_tier tier, int64_t requests,
                                uint64_t prompt)
{
    struct spec_model space, sum;
    const struct spec_price *longer;

    ASSERT(requests >= 0);
    m = price_in_tier(m, tier, &space);
    sum = *m;
    while ((longer = price_longer(&m, prompt)) != NULL) {
        sum.price = *longer;
    }
    sum.long_above = 0;
    sum.request_pusd = i128_to_i64_sat((i128)requests * sum.request_pusd);
    memset((void *)sum.tiers, 0, sizeof sum.tiers);
    return sum;
}

i128 price_of_tools(const struct spec_model *m, const struct usage_tools *tools,
                    int64_t container_gb)
{
    /* Google lists the queries to Maps as web searches, if it lists them at all. */
    const i128 search = tools->maps > 0 && m->maps_pusd > 0
                            ? i128_max(tools->searches, 1) * m->maps_pusd
                            : (i128)tools->searches * m->search_pusd;

    return search + tools->counters_pusd +
           (i128)tools->file_searches * i128_max(m->file_search_pusd, 0) +
           i128_max(container_gb, 1) * tools->containers * i128_max(m->container_pusd, 0);
}

i128 price_of_text(const struct spec_model *m, int64_t tokens)
{
    return (i128)tokens * m->price.output_pusd;
}

i128 price_speech_tokens(const struct spec_model *m, uint64_t ms)
{
    const int64_t token = MAX(m->price.output_audio_pusd, m->price.output_pusd);

    if (token <= 0 || m->output_second_pusd <= 0) {
        return -1;
    }
    return (i128)ms * m->output_second_pusd / 1000 / token + 1;
}

i128 price_of_cache_writes(const struct spec_model *m, const struct chat_usage *u,
                           const struct usage_part *part, bool lasting)
{
    uint64_t tokens[BUCKET_N_];
    struct spec_model space;

    static_assert(BUCKET_CACHE_WRITE + 1 == BUCKET_CACHE_WRITE_LONG, "they form a range");
    m = price_in_tier(m, u->tier, &space);
    price_part_tokens(u, part, lasting, tokens);
    return price_of_buckets(m, tokens, price_times_of(m, u), BUCKET_CACHE_WRITE,
                            BUCKET_CACHE_WRITE_LONG + 1);
}

i128 price_of_cache_discount(const struct spec_model *m, const struct chat_usage *u,
                             const struct usage_part *part)
{
    uint64_t tokens[BUCKET_N_];
    struct spec_model space;
    int64_t times;

    m = price_in_tier(m, u->tier, &space);
    times = price_times_of(m, u);
    price_part_tokens(u, part, false, tokens);
    tokens[BUCKET_INPUT] += tokens[BUCKET_CACHE_READ] + tokens[BUCKET_CACHE_READ_EXPLICIT];
    tokens[BUCKET_INPUT_IMAGE] += tokens[BUCKET_CACHE_READ_IMAGE];
    tokens[BUCKET_CACHE_READ_EXPLICIT] = tokens[BUCKET_CACHE_READ_IMAGE] = 0;
    tokens[BUCKET_INPUT_AUDIO] += tokens[BUCKET_CACHE_READ_AUDIO];
    tokens[BUCKET_CACHE_READ] = tokens[BUCKET_CACHE_READ_AUDIO] = 0;
    return i128_max(0, price_of(m, tokens, times) - price_of(m, part->tokens, times));
}

const char *price_tier_name(enum usage_tier tier)
{
    static const char *const names[] = {[USAGE_TIER_FLEX] = "flex",
                                        [USAGE_TIER_PRIORITY] = "priority",
                                        [USAGE_TIER_FAST] = "fast",
                                        [USAGE_TIER_BATCH] = "batch",
                                        [USAGE_TIER_ULTRAFAST] = USAGE_ULTRAFAST,
                                        [USAGE_TIER_BALANCED] = "balanced",
                                        [USAGE_TIER_OFF_PEAK] = "off_peak",
                                        [USAGE_TIER_WINDOW_2H] = "2h",
                                        [USAGE_TIER_WINDOW_8H] = "8h"};

    return names[tier];
}

enum usage_tier price_tier_named(struct slice name)
{
    for (enum usage_tier t = USAGE_TIER_FLEX; name.n > 0 && t <= USAGE_TIER_WINDOW_8H; t++) {
        if (slice_eq(name, slice_str(price_tier_name(t)))) {
            return t;
        }
    }
    return USAGE_TIER_STANDARD;
}

enum usage_tier price_tier_in_window(const struct spec_model *m, enum usage_tier tier,
                                     struct slice window)
{
    if (m == NULL || tier != USAGE_TIER_STANDARD) {
        return tier;
    }
    if (m->window_2h_times > 0 && slice_eq(window, SLICE("2h"))) {
        return USAGE_TIER_WINDOW_2H;
    }
    return m->window_8h_times > 0 && slice_eq(window, SLICE("8h")) ? USAGE_TIER_WINDOW_8H : tier;
}

/* Vendors do not say which moment of a request counts, so the dearer end does. */
enum usage_tier price_tier_between(const struct spec_model *m, enum usage_tier tier,
                                   int64_t sent_ms, int64_t ended_ms)
{
    if (tier != USAGE_TIER_STANDARD && tier != USAGE_TIER_OFF_PEAK) {
        return tier;
    }
    return peak_hours_include(m->peak_hours, sent_ms) || peak_hours_include(m->peak_hours, ended_ms)
               ? USAGE_TIER_STANDARD
               : USAGE_TIER_OFF_PEAK;
}

/* These return the highest price of a bucket. One without its own price has that of its kind. */
static int64_t price_dearest_input(const struct spec_price *p, const struct price_terms *t)
{
    int64_t max = MAX(p->input_pusd, p->cache_write_pusd);

    max = MAX(max, MAX(p->cache_read_pusd, p->cache_read_explicit_pusd));
    max = MAX(max, MAX(p->cache_read_audio_pusd, p->cache_read_image_pusd));
    max = t->brief ? max : MAX(max, p->cache_write_long_pusd);
    return t->media
               ? MAX(MAX(max, p->input_video_pusd), MAX(p->input_audio_pusd, p->input_image_pusd))
               : max;
}

/* A model chooses the kind of its output, so this does not depend on the request. */
static int64_t price_dearest_output(const struct spec_price *p)
{
    const int64_t media = MAX(p->output_audio_pusd, p->output_image_pusd);

    static_assert(BUCKET_N_ == 15, "a new bucket needs its place in the dearest prices");
    return MAX(MAX(p->output_pusd, p->reasoning_pusd), MAX(media, p->output_video_pusd));
}

/* Finds the highest input and output prices among the tiers that @input tokens can reach. */
static void price_worst(const struct spec_model *m, const struct price_terms *t, int64_t input,
                        int64_t *ret_in, int64_t *ret_out)
{
    const struct spec_price *p = &m->price;

    *ret_in = *ret_out = 0;
    for (; p != NULL; p = price_longer(&m, input > 0 ? (uint64_t)input : 0)) {
        *ret_in = MAX(*ret_in, price_dearest_input(p, t));
        *ret_out = MAX(*ret_out, price_dearest_output(p));
    }
}

i128 price_max(const struct spec_model *m, const struct price_terms *t, int64_t input,
               int64_t output)
{
    return price_max_many(m, t, input, input, output);
}

i128 price_max_many(const struct spec_model *m, const struct price_terms *t, int64_t longest,
                    int64_t input, int64_t output)
{
    int64_t in, out;

    price_worst(m, t, longest, &in, &out);
    return price_multiply((i128)input * in + (i128)output * out, t->times);
}

i128 price_of_video(const struct spec_model *m, int64_t seconds, int64_t pixels)
{
    int64_t second;

    if (m == NULL || seconds <= 0) {
        return -1;
    }
    if (m->video_pusd == 0 && m->request_pusd > 0) {
        return m->request_pusd; /* The price is per video. */
    }
    second = pixels <= PRICE_VIDEO_PIXELS      ? m->video_pusd
             : pixels <= PRICE_VIDEO_HD_PIXELS ? m->video_hd_pusd
                                               : 0;
    return second > 0 ? (i128)seconds * second + m->request_pusd : -1;
}
