#ifndef BASE_SPEC_MODEL_H_
#define BASE_SPEC_MODEL_H_

#include "base/spec/annotations.h"
#include "base/spec/field.h"
#include "base/spec/pricing/named_prices.h"

struct spec_price { /* Per token. */
    int64_t input_pusd, output_pusd;
    int64_t cache_read_pusd, cache_write_pusd; /* -1: as input. */
    /* 0: as cache_write, input or output. The first is for an hour or more. */
    int64_t cache_write_long_pusd, input_audio_pusd, input_image_pusd;
    int64_t reasoning_pusd, output_audio_pusd, output_image_pusd;
    int64_t cache_read_audio_pusd; /* 0: as cache_read. */
    int64_t cache_read_image_pusd; /* 0: as cache_read. */
    /* A hit in a cache that the request asked for, where that is cheaper; 0: as cache_read. */
    int64_t cache_read_explicit_pusd;
    int64_t citation_pusd, input_video_pusd; /* 0: as input. */
    int64_t output_video_pusd;               /* 0: as output. */
};
enum spec_tier {
    SPEC_TIER_PRIORITY,
    SPEC_TIER_FLEX,
    SPEC_TIER_FAST,
    SPEC_TIER_BATCH,
    SPEC_TIER_ULTRAFAST,
    SPEC_TIER_BALANCED,
    /* Discounts on the standard tier, whose price is what a request reserves. */
    SPEC_TIER_OFF_PEAK,
    SPEC_TIER_WINDOW_2H,
    SPEC_TIER_WINDOW_8H,
    SPEC_TIER_N_
};
struct spec_model { /* name is "provider/model" */
    struct slice provider, model;
    struct slice same_as; /* "vendor/model" of the built-in list: instead of prices. */
    struct spec_price price;
    /* Of a request with more prompt tokens than long_above, for all of its tokens; 0: no such tier.
     */
    int64_t long_above;
    struct spec_price long_price;
    int64_t request_pusd;
    int64_t video_pusd, video_hd_pusd; /* A second up to 720p, and up to 1792x1024; 0: unknown. */
    int64_t search_pusd;               /* One web search by the provider; 0: as its vendor's. */
    /* One file search, and one container of 1 GB that runs code; -1: as its vendor's. */
    int64_t file_search_pusd, container_pusd;
    /* By what prices are multiplied in a service tier, in fast mode, and for inference in the US
     * only; 0: as its vendor's (catalogue.c). */
    int64_t priority_times, flex_times, fast_times, us_times, batch_times;
    int64_t ultrafast_times, balanced_times;
    int64_t window_2h_times, window_8h_times; /* The completion windows of a background response. */
    int64_t off_peak_times;                   /* Outside @peak_hours. */
    struct slice peak_hours;                  /* See peak_hours.h; "": the price does not vary. */
    int64_t region_times;                     /* Of lists, at the address of a region. */
    int64_t gov_times; /* Of lists. It becomes region_times at an address for governments. */
    /* One character to speak, one second of audio that is sent or generated, and one generated
     * image; 0: unknown. A model with one of these and no token prices is billed by it alone. */
    int64_t character_pusd, input_second_pusd, output_second_pusd, image_pusd;
    int64_t maps_pusd; /* One query to Google Maps; 0: unknown. */
    /* A router is billed as the model that responds, plus the fee for each input token. Its own
     * prices and limits are the highest of the models that it can choose, the fee included. */
    bool routes;
    int64_t router_fee_pusd;
    int64_t max_input_tokens, max_output_tokens; /* 0: unknown. */
    bool reasoning_bounded;
    bool has_own_output; /* A resource has replaced the max_output_tokens of a list. */
    const struct named_price *named[NAMED_KIND_N_]; /* They replace those of the provider. */
    struct slice profile;            /* Settings for profile_apply(); of resources alone. */
    struct slice source, date;       /* The list that says it; "": a resource. */
    const struct spec_model *listed; /* The row whose prices this resource replaces, or NULL. */
    /* They come from lists alone; NULL: there are none. */
    const struct spec_model *longer; /* Its long_price, of prompts that are longer still. */
    const struct spec_model *later;  /* What it costs from later_ms on. */
    int64_t later_ms;
    /* The token prices of a service tier whose multiplier is exact only for some of them. */
    const struct spec_model *tiers[SPEC_TIER_N_];
};

/* Returns the model to charge in @tier: @m, or a copy in @space that has the tier's own prices and
 * a multiplier of 1. Reservations use @m and its multiplier. */
const struct spec_model *spec_model_in_tier(const struct spec_model *m, enum spec_tier tier,
                                            struct spec_model *space);

/* The prices that can stand in for those of tokens. */
#define MODEL_UNITS "character_usd input_audio_second_usd output_audio_second_usd image_usd"

#ifdef SPEC_TABLES
#include "base/spec/model_profile.h"
#include "base/spec/pricing/peak_hours.h"

#define MODEL_PUSD_MAX ((int64_t)1 << 53)
/* Dollars for a million tokens -> pico-dollars for one, rounded up. */
#define MODEL_PRICE(name, needed, member, text)                  \
    {name,          FIELD_DECIMAL, .max = MODEL_PUSD_MAX,        \
     .unset = -1,   .decimals = 6, FIELD_AT(spec_model, member), \
     .unit = "usd", .doc = text,   .flags = needed}
/* Prices of what is cheaper or dearer than the rest of its kind. */
#define MODEL_SPECIAL(name, member, text)                                              \
    {name, FIELD_DECIMAL, 0,          FIELD_AT(spec_model, member), MODEL_PUSD_MAX, 0, \
     6,    .unit = "usd", .doc = text}
#define MODEL_UNIT(name, member, text)                                                 \
    {name, FIELD_DECIMAL, 0,          FIELD_AT(spec_model, member), MODEL_PUSD_MAX, 0, \
     12,   .unit = "usd", .doc = text}
#define MODEL_SPECIALS(price)                                                                   \
    MODEL_SPECIAL(                                                                              \
        "cache_write_1h_usd_per_mtok", price.cache_write_long_pusd,                             \
        "The price per million input tokens written to the prompt cache for an hour or more."), \
        MODEL_SPECIAL("input_audio_usd_per_mtok", price.input_audio_pusd,                       \
                      "The price per million audio input tokens."),                             \
        MODEL_SPECIAL("input_image_usd_per_mtok", price.input_image_pusd,                       \
                      "The price per million image input tokens."),                             \
        MODEL_SPECIAL("reasoning_usd_per_mtok", price.reasoning_pusd,                           \
                      "The price per million reasoning tokens."),                               \
        MODEL_SPECIAL("output_audio_usd_per_mtok", price.output_audio_pusd,                     \
                      "The price per million audio output tokens."),                            \
        MODEL_SPECIAL("output_image_usd_per_mtok", price.output_image_pusd,                     \
                      "The price per million image output tokens."),                            \
        MODEL_SPECIAL("input_video_usd_per_mtok", price.input_video_pusd,                       \
                      "The price per million video input tokens."),                             \
        MODEL_SPECIAL("output_video_usd_per_mtok", price.output_video_pusd,                     \
                      "The price per million video output tokens."),                            \
        MODEL_SPECIAL("cache_read_image_usd_per_mtok", price.cache_read_image_pusd,             \
                      "The price per million cached image tokens."),                            \
        MODEL_SPECIAL(                                                                          \
            "cache_read_explicit_usd_per_mtok", price.cache_read_explicit_pusd,                 \
            "The price per million tokens read from a cache that the request asked for."),      \
        MODEL_SPECIAL("citation_usd_per_mtok", price.citation_pusd,                             \
                      "The price per million citation tokens.")
#define MODEL_TIMES(name, member, text)                                                \
    {name, FIELD_DECIMAL, 0, FIELD_AT(spec_model, member), 1000ll * SPEC_TIMES_ONE, 0, \
     9,    .doc = text}

#define MODEL_DISCOUNT(name, member, text) \
    {name, FIELD_DECIMAL, 0, FIELD_AT(spec_model, member), SPEC_TIMES_ONE, 0, 9, .doc = text}

static const struct field model_long_rows[] = {
    {"above_tokens", FIELD_COUNT, FIELD_REQUIRED | FIELD_FILLED, FIELD_AT(spec_model, long_above),
     INT32_MAX,
     .doc = "The prompt length, in tokens, above which these prices apply to the whole request."},
    MODEL_PRICE("input_usd_per_mtok", FIELD_REQUIRED, long_price.input_pusd,
                "The price per million input tokens."),
    MODEL_PRICE("output_usd_per_mtok", FIELD_REQUIRED, long_price.output_pusd,
                "The price per million output tokens."),
    MODEL_PRICE("cache_read_usd_per_mtok", 0, long_price.cache_read_pusd,
                "The price per million input tokens read from the provider's prompt cache."),
    MODEL_PRICE("cache_write_usd_per_mtok", 0, long_price.cache_write_pusd,
                "The price per million input tokens written to the provider's prompt cache."),
    MODEL_SPECIALS(long_price),
};
static const struct field_table model_long_table = {
    .doc = "Long-context pricing: the prices for prompts above a certain length.",
    FIELD_ROWS(model_long_rows)};

/* A resource with a profile may leave the prices to the lists, but not just some of them. */
static void model_check_unpriced(struct field_reader *r, const struct field_at *at, yyjson_val *obj)
{
    yyjson_val *key, *v;
    size_t i, n;

    yyjson_obj_foreach(obj, i, n, key, v)
    {
        struct field_at here = {at, yyjson_get_str(key), 0};
        (void)v;
        if (!yyjson_equals_str(key, "profile") && !yyjson_equals_str(key, "reasoning_bounded") &&
            !yyjson_equals_str(key, "tier_multipliers") && !yyjson_equals_str(key, "counter_usd") &&
            !yyjson_equals_str(key, MANAGED_BY) && !yyjson_equals_str(key, ANNOTATIONS) &&
            !slice_starts(json_slice(key), SLICE("max_"))) {
            field_fail(r, &here, "requires both input_usd_per_mtok and output_usd_per_mtok");
        }
    }
}

static void model_check_discounts(struct field_reader *r, const struct field_at *at,
                                  yyjson_val *obj, const struct spec_model *m)
{
    const struct {
        const char *name;
        int64_t times;
    } discounts[] = {{"off_peak_multiplier", m->off_peak_times},
                     {"window_2h_multiplier", m->window_2h_times},
                     {"window_8h_multiplier", m->window_8h_times}};
    const struct field_at hours = {at, "peak_hours", 0};

    for (size_t i = 0; i < sizeof discounts / sizeof *discounts; i++) {
        if (discounts[i].times == 0 && field_text(yyjson_obj_get(obj, discounts[i].name)).n > 0) {
            field_fail(r, &(struct field_at){at, discounts[i].name, 0},
                       "expected more than 0, and at most 1");
        }
    }
    if (m->peak_hours.n > 0 && !peak_hours_are_valid(m->peak_hours)) {
        field_fail(r, &hours,
                   "expected times in UTC, such as \"mon-fri 01:00-04:00 06:00-10:00\"; split a "
                   "range that passes midnight at 24:00");
    } else if (m->peak_hours.n > 0 && m->off_peak_times == 0) {
        field_fail(r, &hours, "requires off_peak_multiplier");
    } else if (m->peak_hours.n == 0 && m->off_peak_times > 0 &&
               m->off_peak_times < SPEC_TIMES_ONE) {
        field_fail(r, &hours, "is required with off_peak_multiplier");
    }
}

static void model_check(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                        void *to)
{
    struct field_at same = {at, "same_as", 0};
    size_t slash = slice_find(r->name, '/');
    struct spec_model *m = to;

    /* The zeros are not stored, so that removing the unit's price cannot make the model free. */
    if (m->same_as.n == 0 && m->price.input_pusd < 0 && m->price.output_pusd < 0 &&
        (m->character_pusd | m->input_second_pusd | m->output_second_pusd | m->image_pusd) > 0) {
        m->price.input_pusd = m->price.output_pusd = 0;
    } else if (m->same_as.n == 0 && (m->price.input_pusd < 0 || m->price.output_pusd < 0)) {
        model_check_unpriced(r, at, obj);
    } else if (m->same_as.n > 0 && (m->price.input_pusd >= 0 || m->price.output_pusd >= 0)) {
        field_fail(r, &same, "cannot be combined with prices; set either same_as or prices");
    } else if (m->same_as.n > 0 && slice_find(m->same_as, '/') == m->same_as.n) {
        field_fail(r, &same, "expected vendor/model, such as azure/gpt-5.4");
    }
    model_check_discounts(r, at, obj, m);
    if (m->router_fee_pusd > 0 && !m->routes) {
        field_fail(r, &(struct field_at){at, "router_fee_usd_per_mtok", 0},
                   "requires router: true");
    }
    m->provider = arena_slice(r->arena, slice_of(r->name.p, slash));
    m->model = arena_slice(r->arena, slice_of(r->name.p + slash + 1, r->name.n - slash - 1));
}

#define MODEL_NEEDED              \
    FIELD_REQUIRED | FIELD_GIVEN, \
        .unless = "same_as profile tier_multipliers counter_usd " MODEL_UNITS

static const struct field model_rows[] = {
    MODEL_PRICE("input_usd_per_mtok", MODEL_NEEDED, price.input_pusd,
                "The price per million input tokens; 0 if they are free."),
    MODEL_PRICE("output_usd_per_mtok", MODEL_NEEDED, price.output_pusd,
                "The price per million output tokens; 0 if they are free."),
    {"same_as", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_model, same_as), 2 * NAME_BYTES_MAX,
     .values = "vendor/model, such as azure/gpt-5.4",
     .doc = "Uses the prices, token limits and profile of another model, instead of own prices. "
            "For deployments and renamed models."},
    MODEL_PRICE("cache_read_usd_per_mtok", 0, price.cache_read_pusd,
                "The price per million input tokens read from the provider's prompt cache. The "
                "default is the input price, times the ratio that a listed model has."),
    MODEL_PRICE("cache_write_usd_per_mtok", 0, price.cache_write_pusd,
                "The price per million input tokens written to the provider's prompt cache. The "
                "default is the input price, times the ratio that a listed model has."),
    {"request_usd", FIELD_DECIMAL, FIELD_AT(spec_model, request_pusd), MODEL_PUSD_MAX, 0, 12,
     .unit = "usd", .doc = "A fixed price per request, in addition to its tokens."},
    {"cache_read_audio_usd_per_mtok", FIELD_DECIMAL,
     FIELD_AT(spec_model, price.cache_read_audio_pusd), MODEL_PUSD_MAX, 0, 6, .unit = "usd",
     .doc = "The price per million cached audio tokens."},
    {"video_second_usd", FIELD_DECIMAL, FIELD_AT(spec_model, video_pusd), MODEL_PUSD_MAX, 0, 12,
     .unit = "usd", .doc = "The price per second of video, up to 1280x720."},
    {"video_hd_second_usd", FIELD_DECIMAL, FIELD_AT(spec_model, video_hd_pusd), MODEL_PUSD_MAX, 0,
     12, .unit = "usd", .doc = "The price per second of larger video, up to 1792x1024."},
    MODEL_SPECIALS(price),
    {"web_search_usd", FIELD_DECIMAL, FIELD_AT(spec_model, search_pusd), MODEL_PUSD_MAX, 0, 12,
     .unit = "usd", .doc = "The price of one web search run by the provider."},
    {"file_search_usd", FIELD_DECIMAL, FIELD_AT(spec_model, file_search_pusd), MODEL_PUSD_MAX, -1,
     12, .unit = "usd", .doc = "The price of one file search run by the provider."},
    {"container_usd", FIELD_DECIMAL, FIELD_AT(spec_model, container_pusd), MODEL_PUSD_MAX, -1, 12,
     .unit = "usd",
     .doc = "The price of one container in which the provider runs code, per GB of its memory."},
    MODEL_TIMES("priority_multiplier", priority_times,
                "The factor applied to prices in the service tier `priority`."),
    MODEL_TIMES("flex_multiplier", flex_times,
                "The factor applied to prices in the service tier `flex`."),
    MODEL_TIMES("fast_multiplier", fast_times,
                "The factor applied to prices in fast mode (`speed: fast`)."),
    MODEL_TIMES("us_multiplier", us_times, "The factor applied to prices for US-only inference."),
    {"batch_multiplier", FIELD_DECIMAL, 0, FIELD_AT(spec_model, batch_times),
     1000ll * SPEC_TIMES_ONE, 0, 9, .doc = "The factor applied to prices in batches."},
    {"ultrafast_multiplier", FIELD_DECIMAL, 0, FIELD_AT(spec_model, ultrafast_times),
     1000ll * SPEC_TIMES_ONE, 0, 9,
     .doc = "The factor applied to prices in the service tier `ultrafast`."},
    {"balanced_multiplier", FIELD_DECIMAL, 0, FIELD_AT(spec_model, balanced_times),
     1000ll * SPEC_TIMES_ONE, 0, 9,
     .doc = "The factor applied to prices in the service tier `balanced`."},
    NAMED_PRICES_ROWS(spec_model),
    MODEL_DISCOUNT("window_2h_multiplier", window_2h_times,
                   "The factor, at most 1, applied to token prices of a background response with "
                   "the completion window `2h`."),
    MODEL_DISCOUNT("window_8h_multiplier", window_8h_times,
                   "The same for the completion window `8h`."),
    MODEL_DISCOUNT("off_peak_multiplier", off_peak_times,
                   "The factor, at most 1, applied to token prices outside `peak_hours`."),
    {"peak_hours", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_model, peak_hours), PEAK_HOURS_BYTES_MAX,
     .values = "times in UTC, such as \"mon-fri 01:00-04:00 06:00-10:00\"",
     .doc = "The hours in which the full prices apply. Days apply to the times after them."},
    MODEL_UNIT("character_usd", character_pusd,
               "The price per character of text that is turned into speech."),
    MODEL_UNIT("input_audio_second_usd", input_second_pusd,
               "The price per second of audio that is transcribed."),
    MODEL_UNIT("output_audio_second_usd", output_second_pusd,
               "The price per second of generated speech."),
    MODEL_UNIT("image_usd", image_pusd, "The price per generated image."),
    MODEL_UNIT("maps_search_usd", maps_pusd,
               "The price of one Google Maps query run by the provider."),
    {"router", FIELD_BOOL, FIELD_AT(spec_model, routes), .otherwise = "false",
     .doc = "Declares that the provider chooses another model, whose prices are charged. The "
            "router's own prices are reserved, so set them to the highest that can apply."},
    MODEL_SPECIAL(
        "router_fee_usd_per_mtok", router_fee_pusd,
        "What a router adds per million input tokens to the price of the model that responds."),
    {"max_input_tokens", FIELD_COUNT, FIELD_AT(spec_model, max_input_tokens), INT32_MAX,
     .doc = "The model's context window: the maximum number of input tokens."},
    {"max_output_tokens", FIELD_COUNT, FIELD_AT(spec_model, max_output_tokens), INT32_MAX,
     .doc = "The model's maximum number of output tokens. Budgets reserve this many for a request "
            "without max_tokens."},
    {"reasoning_bounded", FIELD_BOOL, FIELD_AT(spec_model, reasoning_bounded), .otherwise = "false",
     .doc = "Declares that the output token limit also covers hidden reasoning tokens, or that the "
            "model has none."},
    {"long_context", FIELD_OBJECT, .table = &model_long_table,
     .doc = "Long-context pricing: the prices for prompts above a certain length."},
    {"profile", FIELD_OBJECT, FIELD_AT(spec_model, profile), .table = &model_profile_table,
     .read = model_read_profile,
     .doc = "Which requests the model accepts. Each field overrides the built-in profile."},
    FIELD_INSTEAD("batch_discount", "use batch_multiplier"),
    FIELD_NOT_YET("allowances"),
    FIELD_INSTEAD("aliases", "use a route to give a model another name"),
    FIELD_NOT_YET("tokenizer"),
    ANNOTATIONS_ROW(),
    MANAGED_BY_ROW,
};
static const struct field_table model_table = {
    .doc = "Custom prices, token limits and profile for provider/model. They override the built-in "
           "catalog.",
    FIELD_ROWS(model_rows),
    .check = model_check};
#endif

#endif /* BASE_SPEC_MODEL_H_ */
