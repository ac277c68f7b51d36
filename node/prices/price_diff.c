#include "node/prices/price_diff.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/money.h"
#include "base/spec/pricing/peak_hours.h"

/* The first four are those that usage counts. */
enum { DIFF_INPUT, DIFF_OUTPUT, DIFF_READ, DIFF_WRITE };
static const struct diff_token {
    const char *name;
    size_t at;
    int parent; /* The row whose price applies if this one is not stated. */
    enum price_kind kind;
} diff_tokens[] = {
#define TOKEN(name, member, parent, kind) \
    {name "_usd_per_mtok", offsetof(struct spec_price, member), DIFF_##parent, PRICE_##kind}
    TOKEN("input", input_pusd, INPUT, COUNTED),
    TOKEN("output", output_pusd, OUTPUT, COUNTED),
    TOKEN("cache_read", cache_read_pusd, INPUT, COUNTED),
    TOKEN("cache_write", cache_write_pusd, INPUT, COUNTED),
    TOKEN("cache_write_1h", cache_write_long_pusd, WRITE, LONG_WRITE),
    TOKEN("input_audio", input_audio_pusd, INPUT, UNCOUNTED),
    TOKEN("input_image", input_image_pusd, INPUT, UNCOUNTED),
    TOKEN("input_video", input_video_pusd, INPUT, UNCOUNTED),
    TOKEN("citation", citation_pusd, INPUT, UNCOUNTED),
    TOKEN("reasoning", reasoning_pusd, OUTPUT, UNCOUNTED),
    TOKEN("output_audio", output_audio_pusd, OUTPUT, UNCOUNTED),
    TOKEN("output_image", output_image_pusd, OUTPUT, UNCOUNTED),
    TOKEN("output_video", output_video_pusd, OUTPUT, UNCOUNTED),
    TOKEN("cache_read_audio", cache_read_audio_pusd, READ, UNCOUNTED),
    TOKEN("cache_read_image", cache_read_image_pusd, READ, UNCOUNTED),
    TOKEN("cache_read_explicit", cache_read_explicit_pusd, READ, UNCOUNTED),
#undef TOKEN
};
static_assert(ARRAY_LEN(diff_tokens) * sizeof(int64_t) == sizeof(struct spec_price),
              "every token price is compared");

static const struct diff_field {
    const char *name;
    size_t at;
    int decimals; /* A multiplier has 9. */
    enum price_kind kind;
} diff_fields[] = {
#define FIELD(name, member, decimals, kind) \
    {name, offsetof(struct spec_model, member), decimals, PRICE_##kind}
    FIELD("request_usd", request_pusd, 12, COUNTED),
    FIELD("character_usd", character_pusd, 12, UNCOUNTED),
    FIELD("input_audio_second_usd", input_second_pusd, 12, UNCOUNTED),
    FIELD("output_audio_second_usd", output_second_pusd, 12, UNCOUNTED),
    FIELD("image_usd", image_pusd, 12, UNCOUNTED),
    FIELD("video_second_usd", video_pusd, 12, UNCOUNTED),
    FIELD("video_hd_second_usd", video_hd_pusd, 12, UNCOUNTED),
    FIELD("router_fee_usd_per_mtok", router_fee_pusd, 6, UNCOUNTED),
    FIELD("web_search_usd", search_pusd, 12, TOOL_FEE),
    FIELD("maps_search_usd", maps_pusd, 12, TOOL_FEE),
    FIELD("file_search_usd", file_search_pusd, 12, TOOL_FEE),
    FIELD("container_usd", container_pusd, 12, TOOL_FEE),
    FIELD("region_multiplier", region_times, 9, COUNTED),
    FIELD("us_multiplier", us_times, 9, UNCOUNTED),
#undef FIELD
};

static const struct {
    const char *name;
    size_t at;
} diff_tiers[SPEC_TIER_N_] = {
    [SPEC_TIER_PRIORITY] = {"priority", offsetof(struct spec_model, priority_times)},
    [SPEC_TIER_FLEX] = {"flex", offsetof(struct spec_model, flex_times)},
    [SPEC_TIER_FAST] = {"fast", offsetof(struct spec_model, fast_times)},
    [SPEC_TIER_BATCH] = {"batch", offsetof(struct spec_model, batch_times)},
    [SPEC_TIER_ULTRAFAST] = {"ultrafast", offsetof(struct spec_model, ultrafast_times)},
    [SPEC_TIER_BALANCED] = {"balanced", offsetof(struct spec_model, balanced_times)},
    [SPEC_TIER_OFF_PEAK] = {"off_peak", offsetof(struct spec_model, off_peak_times)},
    [SPEC_TIER_WINDOW_2H] = {"window_2h", offsetof(struct spec_model, window_2h_times)},
    [SPEC_TIER_WINDOW_8H] = {"window_8h", offsetof(struct spec_model, window_8h_times)},
};

/* --- one side --- */

static int64_t diff_at(const void *from, size_t at)
{
    int64_t v;

    memcpy(&v, (const char *)from + at, sizeof v);
    return v;
}

static bool diff_is_stated(const struct spec_price *p, size_t row)
{
    const int64_t v = diff_at(p, diff_tokens[row].at);

    return row <= DIFF_OUTPUT || v > 0 || (v == 0 && row <= DIFF_WRITE);
}

static int64_t diff_token(const struct spec_price *p, size_t row)
{
    while (!diff_is_stated(p, row)) {
        row = (size_t)diff_tokens[row].parent;
    }
    return diff_at(p, diff_tokens[row].at);
}

static int64_t diff_multiply(int64_t v, int64_t times)
{
    return i128_to_i64_sat(((i128)v * times + SPEC_TIMES_ONE - 1) / SPEC_TIMES_ONE);
}

static bool diff_has_own(const struct spec_model *m, enum spec_tier tier)
{
    return tier != PRICE_TIER_STANDARD && m->tiers[tier] != NULL;
}

/* Returns the model that has the token prices of @tier. */
static const struct spec_model *diff_in_tier(const struct spec_model *m, enum spec_tier tier)
{
    return diff_has_own(m, tier) ? m->tiers[tier] : m;
}

static int64_t diff_times(const struct spec_model *m, enum spec_tier tier)
{
    int64_t times;

    if (tier == PRICE_TIER_STANDARD || diff_has_own(m, tier)) {
        return SPEC_TIMES_ONE;
    }
    times = diff_at(m, diff_tiers[tier].at);
    if (times == 0 && tier == SPEC_TIER_ULTRAFAST) {
        times = m->priority_times;
    }
    return times > 0 ? times : SPEC_TIMES_ONE;
}

/* Returns the prices of prompts with just over @above tokens, and lowers *@next to the length at
 * which they end. */
static const struct spec_price *diff_length(const struct spec_model *m, int64_t above,
                                            int64_t *next)
{
    const struct spec_price *p = &m->price;

    for (; m != NULL && m->long_above > 0; m = m->longer) {
        if (m->long_above > above) {
            *next = m->long_above < *next ? m->long_above : *next;
            break;
        }
        p = &m->long_price;
    }
    return p;
}

/* --- both sides --- */

struct diff {
    const struct spec_model *was, *is;
    void (*each)(void *arg, const struct price_item *item);
    void *arg;
};

/* Whether the row of @p has the price of the short text tokens among which it is counted. */
static bool diff_is_plain(const struct spec_model *m, const struct spec_price *p, size_t row)
{
    const size_t counted = row <= DIFF_WRITE ? row : (size_t)diff_tokens[row].parent;

    return diff_token(p, row) == diff_token(&m->price, counted);
}

static void diff_tokens_of(const struct diff *d, enum spec_tier tier)
{
    const struct spec_model *old = diff_in_tier(d->was, tier), *now = diff_in_tier(d->is, tier);
    const bool is_standard = tier == PRICE_TIER_STANDARD;
    char length[48] = "", name[128];

    for (int64_t above = 0, next; above < INT64_MAX; above = next) {
        const struct spec_price *was, *is;
        next = INT64_MAX;
        was = diff_length(old, above, &next);
        is = diff_length(now, above, &next);
        if (above > 0) {
            (void)snprintf(length, sizeof length, "above_%lld_tokens.", (long long)above);
        }
        for (size_t i = 0; i < ARRAY_LEN(diff_tokens); i++) {
            const struct price_item item = {
                .name = name,
                .kind = above > 0 ? PRICE_UNCOUNTED : diff_tokens[i].kind,
                .decimals = 6,
                .was = diff_multiply(diff_token(was, i), diff_times(d->was, tier)),
                .is = diff_multiply(diff_token(is, i), diff_times(d->is, tier)),
                .is_split = diff_is_plain(old, was, i) && !diff_is_plain(now, is, i)};
            if (diff_is_stated(was, i) || diff_is_stated(is, i)) {
                (void)snprintf(name, sizeof name, "%s%s%s%s",
                               is_standard ? "" : diff_tiers[tier].name, is_standard ? "" : ".",
                               length, diff_tokens[i].name);
                d->each(d->arg, &item);
            }
        }
    }
}

static void diff_field_of(const struct diff *d, const struct diff_field *f)
{
    const int64_t was = diff_at(d->was, f->at), is = diff_at(d->is, f->at);
    const int64_t unset = f->decimals == 9 ? SPEC_TIMES_ONE : 0;

    if (was > 0 || is > 0) {
        d->each(d->arg, &(struct price_item){f->name, f->kind, f->decimals, was > 0 ? was : unset,
                                             is > 0 ? is : unset, was <= 0});
    }
}

void price_diff_each(const struct spec_model *was, const struct spec_model *is,
                     void (*each)(void *arg, const struct price_item *item), void *arg)
{
    static const struct spec_model none = {
        .price = {.cache_read_pusd = -1, .cache_write_pusd = -1}};
    const struct diff d = {was != NULL ? was : &none, is != NULL ? is : &none, each, arg};
    char name[32];

    diff_tokens_of(&d, PRICE_TIER_STANDARD);
    for (size_t i = 0; i < ARRAY_LEN(diff_fields); i++) {
        diff_field_of(&d, &diff_fields[i]);
    }
    if (d.was->peak_hours.n > 0 || d.is->peak_hours.n > 0) {
        each(arg, &(struct price_item){"peak_minutes_per_week", PRICE_COUNTED, 0,
                                       peak_hours_minutes(d.was->peak_hours),
                                       peak_hours_minutes(d.is->peak_hours), false});
    }
    for (enum spec_tier t = 0; t < SPEC_TIER_N_; t++) {
        if (diff_has_own(d.was, t) || diff_has_own(d.is, t)) {
            diff_tokens_of(&d, t);
        } else if (diff_at(d.was, diff_tiers[t].at) > 0 || diff_at(d.is, diff_tiers[t].at) > 0) {
            (void)snprintf(name, sizeof name, "%s_multiplier", diff_tiers[t].name);
            each(arg, &(struct price_item){name, PRICE_COUNTED, 9, diff_times(d.was, t),
                                           diff_times(d.is, t), false});
        }
    }
}

struct diff_threshold {
    int64_t percent;
    bool is_exceeded;
};

static void diff_check(void *arg, const struct price_item *item)
{
    struct diff_threshold *t = arg;
    const i128 by = (i128)item->is - item->was;

    t->is_exceeded = t->is_exceeded || i128_max(by, -by) * 100 > (i128)item->was * t->percent;
}

bool price_diff_exceeds(const struct spec_model *was, const struct spec_model *is, int64_t percent)
{
    struct diff_threshold t = {percent, false};

    if (was == NULL || is == NULL) {
        return was != is;
    }
    price_diff_each(was, is, diff_check, &t);
    return t.is_exceeded;
}

/* --- as JSON --- */

struct diff_writer {
    struct jsonw *w;
    bool is_new;
    size_t n, max;
};

static void diff_write_item(void *arg, const struct price_item *item)
{
    struct diff_writer *t = arg;
    char text[AMOUNT_TEXT_BYTES];

    if (t->n <= DIFF_OUTPUT || (item->was != item->is && t->n < t->max)) {
        jsonw_kstr(t->w, item->name,
                   amount_text(t->is_new ? item->is : item->was, item->decimals, text));
        t->n++;
    }
}

static void diff_write_side(const struct spec_model *was, const struct spec_model *is,
                            struct diff_writer t)
{
    jsonw_key(t.w, t.is_new ? "new" : "old");
    if ((t.is_new ? is : was) == NULL) {
        jsonw_null(t.w);
        return;
    }
    jsonw_obj(t.w);
    price_diff_each(was, is, diff_write_item, &t);
    jsonw_obj_end(t.w);
}

void price_diff_write(const struct spec_model *was, const struct spec_model *is, size_t max,
                      struct jsonw *w)
{
    diff_write_side(was, is, (struct diff_writer){w, false, 0, max});
    diff_write_side(was, is, (struct diff_writer){w, true, 0, max});
}
