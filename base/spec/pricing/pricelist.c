/* Each word of a row sets a price or a limit. ">N" begins the prices of longer prompts, "+TIER"
 * those of a service tier, and "@DAY" those from that day on. Any other word is invalid. */
#include "base/spec/pricing/pricelist.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/money.h"
#include "base/spec/pricing/peak_hours.h"
#include "base/spec/profile/profile.h"
#include "base/spec/spec.h"
#include "base/text/split.h"

#define PRICELIST_VALUE_MAX ((int64_t)1 << 53)
#define PRICELIST_PEAK      "peak="
#define PRICELIST_PARTS_MAX 32 /* Lengths and days of one row. */

/* "in=2.5" */
static const struct pricelist_word {
    const char *key;
    bool of_price; /* `at` is in struct spec_price, not in struct spec_model. */
    size_t at;
    int decimals;
} pricelist_words[] = {
#define PRICE(key, member)           {key, true, offsetof(struct spec_price, member), 6}
#define MODEL(key, member, decimals) {key, false, offsetof(struct spec_model, member), decimals}
    PRICE("in", input_pusd),
    PRICE("out", output_pusd),
    PRICE("read", cache_read_pusd),
    PRICE("write", cache_write_pusd),
    PRICE("hour", cache_write_long_pusd),
    PRICE("ain", input_audio_pusd),
    PRICE("iin", input_image_pusd),
    PRICE("think", reasoning_pusd),
    PRICE("aout", output_audio_pusd),
    PRICE("iout", output_image_pusd),
    PRICE("aread", cache_read_audio_pusd),
    PRICE("iread", cache_read_image_pusd),
    PRICE("xread", cache_read_explicit_pusd),
    PRICE("cite", citation_pusd),
    PRICE("vin", input_video_pusd),
    PRICE("vout", output_video_pusd),
    MODEL("ctx", max_input_tokens, 0),
    MODEL("max", max_output_tokens, 0),
    MODEL("request", request_pusd, 12),
    MODEL("video", video_pusd, 12),
    MODEL("hd", video_hd_pusd, 12),
    MODEL("search", search_pusd, 12),
    MODEL("priority", priority_times, 9),
    MODEL("flex", flex_times, 9),
    MODEL("fast", fast_times, 9),
    MODEL("batch", batch_times, 9),
    MODEL("us", us_times, 9),
    MODEL("region", region_times, 9),
    MODEL("ultrafast", ultrafast_times, 9),
    MODEL("balanced", balanced_times, 9),
    MODEL("off_peak", off_peak_times, 9),
    MODEL("2h", window_2h_times, 9),
    MODEL("8h", window_8h_times, 9),
    MODEL("gov", gov_times, 9),
    MODEL("char", character_pusd, 12),
    MODEL("second", input_second_pusd, 12),
    MODEL("spoken", output_second_pusd, 12),
    MODEL("image", image_pusd, 12),
    MODEL("maps", maps_pusd, 12),
    MODEL("files", file_search_pusd, 12),
    MODEL("container", container_pusd, 12),
    MODEL("fee", router_fee_pusd, 6),
#undef MODEL
#undef PRICE
};

static const struct {
    const char *word;
    size_t times_at;
} pricelist_tiers[SPEC_TIER_N_] = {
    [SPEC_TIER_PRIORITY] = {"priority", offsetof(struct spec_model, priority_times)},
    [SPEC_TIER_FLEX] = {"flex", offsetof(struct spec_model, flex_times)},
    [SPEC_TIER_FAST] = {"fast", offsetof(struct spec_model, fast_times)},
    [SPEC_TIER_BATCH] = {"batch", offsetof(struct spec_model, batch_times)},
    [SPEC_TIER_ULTRAFAST] = {"ultrafast", offsetof(struct spec_model, ultrafast_times)},
    [SPEC_TIER_BALANCED] = {"balanced", offsetof(struct spec_model, balanced_times)},
    [SPEC_TIER_OFF_PEAK] = {"off_peak", offsetof(struct spec_model, off_peak_times)},
    [SPEC_TIER_WINDOW_2H] = {"2h", offsetof(struct spec_model, window_2h_times)},
    [SPEC_TIER_WINDOW_8H] = {"8h", offsetof(struct spec_model, window_8h_times)},
};

const struct spec_model *spec_model_in_tier(const struct spec_model *m, enum spec_tier tier,
                                            struct spec_model *space)
{
    const struct spec_model *own = m->tiers[tier];
    const int64_t one = SPEC_TIMES_ONE;

    if (own == NULL) {
        return m;
    }
    *space = *m;
    space->price = own->price;
    space->long_above = own->long_above;
    space->long_price = own->long_price;
    space->longer = own->longer;
    memcpy((char *)space + pricelist_tiers[tier].times_at, &one, sizeof one);
    return space;
}

/* One price or length after another, each in the place that is left. */
struct pricelist_reader {
    struct arena *arena;
    struct spec_model *m, *length; /* What is read; where its last length went. */
    struct spec_price *price;
    int parts;
};

static bool pricelist_number(struct slice text, int decimals, int64_t *ret)
{
    i128 v;

    if (amount_parse(text, decimals, &v) != 0 || v < 0 || v > PRICELIST_VALUE_MAX) {
        return false;
    }
    *ret = (int64_t)v;
    return true;
}

static const struct pricelist_word *pricelist_word(struct slice word)
{
    const size_t eq = slice_find(word, '=');

    for (size_t i = 0; i < ARRAY_LEN(pricelist_words) && eq < word.n; i++) {
        if (slice_eq(slice_of(word.p, eq), slice_str(pricelist_words[i].key))) {
            return &pricelist_words[i];
        }
    }
    return NULL;
}

static bool pricelist_is_discount(struct slice name)
{
    for (int t = SPEC_TIER_OFF_PEAK; t < SPEC_TIER_N_; t++) {
        if (slice_eq(name, slice_str(pricelist_tiers[t].word))) {
            return true;
        }
    }
    return false;
}

static bool pricelist_set(struct spec_model *m, struct spec_price *p, struct slice word)
{
    const struct pricelist_word *w = pricelist_word(word);
    const size_t eq = slice_find(word, '=');
    int64_t v;

    if (slice_eq(word, SLICE("bounded"))) {
        m->reasoning_bounded = true;
        return true;
    }
    if (slice_eq(word, SLICE("router"))) {
        m->routes = true;
        return true;
    }
    if (w == NULL ||
        !pricelist_number(slice_of(word.p + eq + 1, word.n - eq - 1), w->decimals, &v) ||
        (pricelist_is_discount(slice_of(word.p, eq)) && v > SPEC_TIMES_ONE)) {
        return false;
    }
    memcpy((char *)(w->of_price ? (void *)p : (void *)m) + w->at, &v, sizeof v);
    return true;
}

static struct spec_price *pricelist_price(struct spec_price *p)
{
    p->cache_read_pusd = p->cache_write_pusd = -1;
    return p;
}

/* ">272000" */
static bool pricelist_longer(struct pricelist_reader *r, struct slice above)
{
    int64_t n;

    if (!pricelist_number(above, 0, &n) || n == 0 || n <= r->length->long_above) {
        return false;
    }
    if (r->length->long_above > 0) {
        struct spec_model *next = arena_zalloc(r->arena, sizeof *next);
        r->length->longer = next;
        r->length = next;
    }
    r->length->long_above = n;
    r->price = pricelist_price(&r->length->long_price);
    return true;
}

/* "+flex" */
static bool pricelist_tier(struct pricelist_reader *r, struct slice name)
{
    for (int t = 0; t < SPEC_TIER_N_; t++) {
        if (slice_eq(name, slice_str(pricelist_tiers[t].word)) && r->m->tiers[t] == NULL) {
            r->m->tiers[t] = r->length = arena_zalloc(r->arena, sizeof *r->length);
            r->price = pricelist_price(&r->length->price);
            return true;
        }
    }
    return false;
}

/* "@2027-01-01": all that is not a price stays. */
static bool pricelist_later(struct pricelist_reader *r, struct slice day)
{
    struct spec_model *later;
    char text[16];
    int64_t ms;

    if (!slice_copy_str(day, text, sizeof text) || civil_parse(text, &ms) != 0) {
        return false;
    }
    later = arena_dup(r->arena, r->m, sizeof *later);
    r->m->later_ms = ms;
    later->price = later->long_price = (struct spec_price){.input_pusd = 0};
    later->long_above = 0;
    later->longer = NULL;
    memset((void *)later->tiers, 0, sizeof later->tiers);
    r->m->later = later;
    r->m = r->length = later;
    r->price = pricelist_price(&later->price);
    return true;
}

int pricelist_read(struct slice text, bool in_region, struct arena *arena, struct spec_model *ret)
{
    struct pricelist_reader r = {arena, ret, ret, &ret->price, 0};

    *ret = (struct spec_model){.file_search_pusd = -1, .container_pusd = -1};
    (void)pricelist_price(r.price);
    while (text.n > 0) {
        struct slice word = scan_word(&text);
        struct slice rest = word.n > 0 ? slice_of(word.p + 1, word.n - 1) : word;
        bool more = slice_starts(word, SLICE(">")), good;
        if (!in_region && slice_starts(word, SLICE("region="))) {
            continue;
        }
        if (slice_starts(word, SLICE("+"))) {
            good = pricelist_tier(&r, rest);
        } else if (more || slice_starts(word, SLICE("@"))) {
            good = r.parts++ < PRICELIST_PARTS_MAX &&
                   (more ? pricelist_longer(&r, rest) : pricelist_later(&r, rest));
        } else if (slice_starts(word, SLICE(PRICELIST_PEAK))) {
            (void)split_next(&word, '=');
            r.m->peak_hours = arena_slice(arena, word);
            good = peak_hours_are_valid(word);
        } else {
            good = pricelist_set(r.m, r.price, word);
        }
        if (!good) {
            return Q_EINVAL;
        }
    }
    return 0;
}

/* Appends the words of @m, or of its prices @p if that is not NULL. */
static void pricelist_write_words(const struct spec_model *m, const struct spec_price *p,
                                  struct buf *out)
{
    for (size_t i = 0; i < ARRAY_LEN(pricelist_words); i++) {
        const struct pricelist_word *w = &pricelist_words[i];
        char text[AMOUNT_TEXT_BYTES];
        bool zero_counts;
        int64_t v;
        if (w->of_price != (p != NULL) || w->decimals == 0) {
            continue;
        }
        memcpy(&v, (p != NULL ? (const char *)p : (const char *)m) + w->at, sizeof v);
        zero_counts = p != NULL ? w->at <= offsetof(struct spec_price, cache_write_pusd)
                                : w->at == offsetof(struct spec_model, file_search_pusd) ||
                                      w->at == offsetof(struct spec_model, container_pusd);
        if (v > 0 || (v == 0 && zero_counts)) {
            buf_printf(out, "%s%s=%s", out->n > 0 ? " " : "", w->key,
                       amount_text(v, w->decimals, text));
        }
    }
}

static void pricelist_write_lengths(const struct spec_model *m, struct buf *out)
{
    pricelist_write_words(m, &m->price, out);
    for (; m != NULL && m->long_above > 0; m = m->longer) {
        buf_printf(out, " >%lld", (long long)m->long_above);
        pricelist_write_words(m, &m->long_price, out);
    }
}

void pricelist_write(const struct spec_model *m, struct buf *out)
{
    pricelist_write_words(m, NULL, out);
    if (m->peak_hours.n > 0) {
        buf_printf(out, "%s" PRICELIST_PEAK, out->n > 0 ? " " : "");
        for (size_t i = 0; i < m->peak_hours.n; i++) {
            buf_add_u8(out, m->peak_hours.p[i] <= ' ' ? ',' : (uint8_t)m->peak_hours.p[i]);
        }
    }
    pricelist_write_lengths(m, out);
    for (int t = 0; t < SPEC_TIER_N_; t++) {
        if (m->tiers[t] != NULL) {
            buf_printf(out, " +%s", pricelist_tiers[t].word);
            pricelist_write_lengths(m->tiers[t], out);
        }
    }
}

struct slice pricelist_next(struct slice *rows, struct slice *ret_words)
{
    *ret_words = split_next(rows, '\n');
    return scan_word(ret_words);
}

/* No published list states these settings. */
#define PRICELIST_NOT_IN_PROFILES                                                                 \
    "reasoning_on reasoning_off effort_field budget_field efforts_without_limit reads_reasoning " \
    "reasoning_details message_phases tool_types tolerates_late_system_messages"

static bool pricelist_is_profile(struct model_profile *profile, struct slice words)
{
    for (struct slice rest = words; rest.n > 0;) {
        struct slice word = scan_word(&rest);
        if (field_is_word(PRICELIST_NOT_IN_PROFILES, split_next(&word, '='))) {
            return false;
        }
    }
    return profile_apply(profile, words);
}

static int pricelist_check_rows_of(struct slice rows, bool profiles, struct errmsg *err)
{
    struct slice before = SLICE(""), words;
    struct model_profile profile = {.family = ""};
    struct spec_model ignored;
    struct arena arena;
    size_t line = 0;
    int rv = 0;

    arena_init(&arena, NULL);
    while (rv == 0 && rows.n > 0) {
        struct slice name = pricelist_next(&rows, &words);
        line++;
        if (name.n == 0 || name.n > 2 * NAME_BYTES_MAX || slice_cmp(before, name) >= 0) {
            errmsg_set(err, "row %zu: expected a model name; names must be unique and sorted",
                       line);
            rv = Q_EINVAL;
        } else if (profiles ? !pricelist_is_profile(&profile, words)
                            : pricelist_read(words, true, &arena, &ignored) != 0) {
            errmsg_set(err, "row %zu: expected words such as %s, not \"%.*s\"", line,
                       profiles ? "prefill=false" : "in=2.5", words.n < 80 ? (int)words.n : 80,
                       words.p);
            rv = Q_EINVAL;
        }
        before = name;
    }
    arena_deinit(&arena);
    return rv;
}

int pricelist_check(struct slice rows, struct errmsg *err)
{
    return pricelist_check_rows_of(rows, false, err);
}

int pricelist_check_profiles(struct slice rows, struct errmsg *err)
{
    return pricelist_check_rows_of(rows, true, err);
}
