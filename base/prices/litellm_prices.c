/* Reads LiteLLM's format:
 * {"azure/gpt-4o": {"litellm_provider": "azure", "input_cost_per_token": 2.5e-06, ...}, ...} */
#include "base/check.h"
#include "base/prices/price_kinds.h"
#include "base/prices/price_row.h"
#include "base/spec/field.h"

#define LITELLM_DEPTH_MAX 4

/* Vendors that LiteLLM names differently. NULL marks one that is billed by subscription. */
static const struct {
    const char *theirs, *ours;
} litellm_vendors[] = {
    {"text-completion-openai", "openai"},
    {"azure_text", "azure"},
    {"azure_ai", "azure"},
    {"bedrock_converse", "bedrock"},
    {"together_ai", "together"},
    {"fireworks_ai", "fireworks"},
    {"fireworks_ai-embedding-models", "fireworks"},
    {"dashscope", "alibaba"},
    {"nvidia_nim", "nvidia"},
    {"cohere_chat", "cohere"},
    {"vercel_ai_gateway", "vercel"},
    {"lambda_ai", "lambda"},
    {"jina_ai", "jina"},
    {"featherless_ai", "featherless"},
    {"meta_llama", "meta"},
    {"codestral", "mistral"},
    {"text-completion-codestral", "mistral"},
    {"text-completion-inception", "inception"},
    {"amazon_nova", "nova"},
    {"bigmodel", "zhipu"},
    {"bedrock_mantle", "bedrock-mantle"},
    {"xiaomi_mimo", "xiaomi"},
    {"github_copilot", NULL},
    {"chatgpt", NULL},
    {"microsoft_365_copilot", NULL},
    {"opencode_go", NULL},
};

/* Returns Quorate's name for the vendor, or "" if it is skipped. */
static struct slice litellm_vendor(struct slice theirs)
{
    for (size_t i = 0; i < ARRAY_LEN(litellm_vendors); i++) {
        if (slice_eq(theirs, slice_str(litellm_vendors[i].theirs))) {
            const char *ours = litellm_vendors[i].ours;
            return ours != NULL ? slice_str(ours) : SLICE("");
        }
    }
    return slice_starts(theirs, SLICE("vertex_ai")) ? SLICE("vertex") : theirs;
}

/* Strips the vendor prefix: "azure/gpt-4o" becomes "gpt-4o". */
static struct slice litellm_model(struct slice name, struct slice theirs)
{
    static const char *const heads[] = {"vertex_ai", "gemini",      "cohere",
                                        "azure",     "bedrock",     "fireworks_ai",
                                        "azure_ai",  "amazon-nova", "text-completion-codestral"};
    size_t slash = slice_find(name, '/');
    struct slice head = slice_of(name.p, slash);
    struct slice maker = slice_of(theirs.p, slice_find(theirs, '-'));
    bool cut = slice_eq(head, theirs) || slice_eq(head, maker);

    for (size_t i = 0; i < ARRAY_LEN(heads); i++) {
        cut = cut || slice_eq(head, slice_str(heads[i]));
    }
    return cut && slash < name.n ? slice_of(name.p + slash + 1, name.n - slash - 1) : name;
}

/* The parts of "input_cost_per_token_above_200k_tokens_flex". */
struct litellm_key {
    struct slice kind;
    uint64_t above; /* 0: any length. */
    int tier;       /* Its enum price_row_extra; 0: the standard tier. */
};

static bool litellm_is_price(struct slice key)
{
    return slice_search(key, SLICE("cost")) < key.n || slice_search(key, SLICE("pric")) < key.n ||
           slice_search(key, SLICE("multiplier")) < key.n;
}

static struct litellm_key litellm_key(struct slice key)
{
    static const struct {
        const char *suffix;
        enum price_row_extra tier;
    } tiers[] = {{"_priority", ROW_PRIORITY},
                 {"_flex", ROW_FLEX},
                 {"_batches", ROW_BATCH},
                 {"_ultrafast", ROW_ULTRAFAST},
                 {"_balanced", ROW_BALANCED}};
    const struct slice head = SLICE("_above_"), tail = SLICE("k_tokens");
    struct litellm_key k = {.kind = key};

    for (size_t i = 0; i < ARRAY_LEN(tiers); i++) {
        if (slice_ends(key, slice_str(tiers[i].suffix))) {
            k.kind.n -= strlen(tiers[i].suffix);
            k.tier = (int)tiers[i].tier;
        }
    }
    if (slice_ends(k.kind, tail)) {
        const size_t end = k.kind.n - tail.n;
        size_t at = end;
        uint64_t thousands;
        while (at > 0 && key.p[at - 1] != '_') {
            at--;
        }
        if (slice_ends(slice_of(key.p, at), head) &&
            scan_u64(slice_of(key.p + at, end - at), 1000000, &thousands) == 0 && thousands > 0) {
            k.kind.n = at - head.n;
            k.above = thousands * 1000;
        }
    }
    return k;
}

/* Only token prices have lengths and tiers. */
static bool litellm_is_known(struct slice key)
{
    const struct slice kind = litellm_key(key).kind;

    return price_kind_is_applied(PRICE_LIST_LITELLM, key) ||
           price_row_price_of(price_kind_word(PRICE_LIST_LITELLM, kind, SLICE(""))) >= 0 ||
           price_kind_is_read(PRICE_LIST_LITELLM, key) ||
           price_kind_is_ignored(PRICE_LIST_LITELLM, kind);
}

/* Reports the unknown kinds of price in @v, at any depth. */
static void litellm_classify(struct prices *p, yyjson_val *v, int depth)
{
    yyjson_val *key, *item;
    size_t i, n;

    if (depth > LITELLM_DEPTH_MAX) {
        return;
    }
    yyjson_arr_foreach(v, i, n, item)
    {
        litellm_classify(p, item, depth + 1);
    }
    yyjson_obj_foreach(v, i, n, key, item)
    {
        if (litellm_is_price(json_slice(key)) && !litellm_is_known(json_slice(key))) {
            prices_add_unknown(p, json_slice(key));
        } else if (yyjson_is_ctn(item) &&
                   !price_kind_is_ignored(PRICE_LIST_LITELLM, json_slice(key))) {
            litellm_classify(p, item, depth + 1);
        }
    }
}

/* Returns the amount, or the highest in an object such as search_context_cost_per_query, or -1. */
static i128 litellm_amount(yyjson_val *v, int decimals)
{
    i128 most = -1, amount;
    yyjson_val *key, *item;
    size_t i, n;

    yyjson_obj_foreach(v, i, n, key, item)
    {
        most = price_row_amount(item, decimals, &amount) ? i128_max(most, amount) : most;
    }
    return price_row_amount(v, decimals, &amount) ? amount : most;
}

/* Returns the place for the prices above a length. Unlike price_row_longer(), it begins empty. */
static struct price_row_prices *litellm_length(struct price_row_set *s, uint64_t above)
{
    const size_t before = s->n_longer;
    struct price_row_prices *to = above > 0 ? price_row_longer(s, above) : &s->base;

    for (int i = 0; s->n_longer > before && i < ROW_PRICE_N_; i++) {
        to->of[i] = -1;
    }
    return to;
}

/* Puts what @entry states over @to. The tiers get their stated prices, for litellm_prices() to
 * complete. Except for input and output, 0 means unset. */
static void litellm_state(yyjson_val *entry, struct slice mode, uint64_t above,
                          struct price_row *to)
{
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(entry, i, n, key, value)
    {
        if (!litellm_is_price(json_slice(key))) {
            continue;
        }
        const struct litellm_key k = litellm_key(json_slice(key));
        const struct slice word = price_kind_word(PRICE_LIST_LITELLM, k.kind, mode);
        const int price = price_row_price_of(word), extra = price_row_extra_of(word);
        const i128 amount = litellm_amount(value, extra >= ROW_PRIORITY ? 9 : 12);
        if (extra >= 0 && k.above == 0 && k.tier == 0) {
            to->extra[extra] = i128_max(to->extra[extra], amount);
        } else if (price >= 0 && amount >= (price > ROW_OUT)) {
            struct price_row_prices *there =
                litellm_length(k.tier > 0 ? &to->tiers[k.tier - ROW_PRIORITY] : &to->now,
                               k.above > 0 ? k.above : above);
            if (there != NULL) {
                there->of[price] = amount;
            }
        }
    }
}

static struct slice litellm_day(yyjson_val *change)
{
    const struct slice at = json_slice(yyjson_obj_get(change, "effective_at"));

    return slice_of(at.p, slice_find(at, 'T'));
}

/* Reads what @entry and its changes up to @day state. */
static void litellm_stated(yyjson_val *entry, struct slice day, struct price_row *ret)
{
    const struct slice mode = json_slice(yyjson_obj_get(entry, "mode"));
    yyjson_val *item;
    size_t i, n;
    i128 from;

    price_row_init(ret);
    litellm_state(entry, mode, 0, ret);
    yyjson_arr_foreach(yyjson_obj_get(entry, "tiered_pricing"), i, n, item)
    {
        if (price_row_amount(yyjson_arr_get_first(yyjson_obj_get(item, "range")), 0, &from)) {
            litellm_state(item, mode, i > 0 ? (uint64_t)from : 0, ret);
        }
    }
    yyjson_arr_foreach(yyjson_obj_get(entry, "scheduled_pricing"), i, n, item)
    {
        if (slice_cmp(litellm_day(item), day) <= 0) {
            litellm_state(item, mode, 0, ret);
        }
    }
}

/* Reads the prices that apply on @day. */
static void litellm_prices(yyjson_val *entry, struct slice day, struct price_row *r)
{
    const struct slice mode = json_slice(yyjson_obj_get(entry, "mode"));
    i128 *of = r->now.base.of;

    litellm_stated(entry, day, r);
    if (slice_eq(mode, SLICE("image_generation")) && of[ROW_IOUT] < 0) {
        price_row_set_init(&r->now); /* These are prices of steps, or only of the prompt. */
    }
    if (of[ROW_OUT] < 0) { /* The output is audio, images, or vectors and scores, which are free. */
        of[ROW_OUT] = i128_max(of[ROW_AOUT], of[ROW_IOUT]);
        if (of[ROW_OUT] < 0 &&
            (slice_eq(mode, SLICE("embedding")) || slice_eq(mode, SLICE("rerank")) ||
             slice_eq(mode, SLICE("moderation")))) {
            of[ROW_OUT] = 0;
        }
    }
    for (size_t i = 0; i < r->now.n_longer; i++) {
        price_row_inherit(&r->now.longer[i].prices,
                          i > 0 ? &r->now.longer[i - 1].prices : &r->now.base);
    }
    for (int t = 0; t < ROW_TIERS; t++) {
        const struct price_row_set stated = r->tiers[t];
        price_row_set_init(&r->tiers[t]);
        price_row_add_tier(r, (enum price_row_extra)(ROW_PRIORITY + t), &stated);
    }
    price_row_settle_units(r);
}

/* Keeps the first change after @today for later. */
static void litellm_later(yyjson_val *entry, struct slice today, struct price_row *r)
{
    struct slice next = SLICE("");
    struct price_row then;
    yyjson_val *change;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(entry, "scheduled_pricing"), i, n, change)
    {
        const struct slice day = litellm_day(change);
        next = slice_cmp(day, today) > 0 && (next.n == 0 || slice_cmp(day, next) < 0) ? day : next;
    }
    if (next.n > 0 && r->now.base.of[ROW_IN] > 0 &&
        slice_copy_str(next, r->later_from, sizeof r->later_from)) {
        litellm_prices(entry, next, &then);
        r->later = then.now;
    }
}

/* Returns false if the entry has off-peak prices that cannot be applied. */
static bool litellm_off_peak(yyjson_val *entry, struct price_row *r)
{
    yyjson_val *off_peak = yyjson_obj_get(entry, "off_peak_pricing");
    struct price_row stated;
    struct peak_week week;

    if (off_peak == NULL || yyjson_is_null(off_peak)) {
        return true;
    }
    price_row_init(&stated);
    litellm_state(off_peak, SLICE(""), 0, &stated);
    return litellm_hours_read(off_peak, &week) &&
           price_row_add_off_peak(r, &week, &stated.now.base);
}

/* LiteLLM lists the price of high-resolution video in a separate entry, @high_res. */
static void litellm_row(yyjson_val *entry, yyjson_val *high_res, struct slice vendor,
                        struct slice today, struct price_row *r)
{
    yyjson_val *special = yyjson_obj_get(entry, "provider_specific_entry");
    i128 n;

    litellm_prices(entry, today, r);
    litellm_later(entry, today, r);
    (void)price_row_amount(yyjson_obj_get(special, "fast"), 9, &r->extra[ROW_FAST]);
    (void)price_row_amount(yyjson_obj_get(special, "us"), 9, &r->extra[ROW_US]);
    if (r->extra[ROW_VIDEO] > 0) {
        (void)price_row_amount(yyjson_obj_get(high_res, "output_cost_per_video_per_second"), 12,
                               &r->extra[ROW_HD]);
    }
    r->context =
        price_row_amount(yyjson_obj_get(entry, "max_input_tokens"), 0, &n) ? (uint64_t)n : 0;
    r->output =
        price_row_amount(yyjson_obj_get(entry, "max_output_tokens"), 0, &n) ? (uint64_t)n : 0;
    r->bounded = slice_eq(vendor, SLICE("openai")) || slice_eq(vendor, SLICE("anthropic"));
}

static void litellm_describe(struct prices *p, struct slice vendor, struct slice model,
                             yyjson_val *entry, struct slice theirs)
{
    struct slice successor = json_slice(yyjson_obj_get(entry, "successor_model"));
    struct buf settings;

    buf_init(&settings, PRICES_ROW_BYTES_MAX);
    litellm_profile(&p->arena, entry, litellm_model(successor, theirs), &settings);
    prices_add_profile(p, vendor, model, buf_slice(&settings));
    buf_deinit(&settings);
}

void litellm_prices_read(struct prices *p, yyjson_val *root, const char *today)
{
    const struct slice tail = SLICE("-high-res");
    struct strmap high_res;
    yyjson_val *key, *entry;
    size_t i, n;

    strmap_init(&high_res);
    yyjson_obj_foreach(root, i, n, key, entry)
    {
        struct slice name = json_slice(key);
        if (slice_ends(name, tail)) {
            (void)strmap_put(&high_res, slice_of(name.p, name.n - tail.n), entry);
        }
    }
    yyjson_obj_foreach(root, i, n, key, entry)
    {
        struct slice alias = json_slice(yyjson_obj_get(entry, "alias_of"));
        yyjson_val *source = alias.n > 0 ? yyjson_obj_getn(root, alias.p, alias.n) : entry;
        struct slice theirs = json_slice(yyjson_obj_get(source, "litellm_provider"));
        struct slice vendor = litellm_vendor(theirs);
        struct price_row r;
        if (theirs.n == 0 || vendor.n == 0 || slice_eq(json_slice(key), SLICE("sample_spec"))) {
            continue;
        }
        litellm_classify(p, source, 0);
        litellm_row(source, strmap_get(&high_res, json_slice(key)), vendor, slice_str(today), &r);
        if (!litellm_off_peak(source, &r)) {
            prices_add_unknown(p, SLICE("off_peak_pricing"));
        }
        prices_add(p, vendor, litellm_model(json_slice(key), theirs), &r);
        litellm_describe(p, vendor, litellm_model(json_slice(key), theirs), source, theirs);
    }
    strmap_deinit(&high_res);
}
