#include "client/reconcile/cost_api.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/text/percent.h"
#include "base/text/split.h"

#define COST_API_BUCKETS       31 /* The most days in a page that all of these reports allow. */
#define COST_API_CENT_DECIMALS (EXACT_DECIMALS - 2)

/* One result of a day's bucket. The first error sticks. */
struct cost_api_row {
    struct cost_api *api;
    yyjson_val *result;
    unsigned day;
    struct arena *scratch;
    struct errmsg *err;
    int rv;
};

static void cost_api_refuse(struct cost_api_row *r, const char *member, const char *expected)
{
    if (r->rv == 0) {
        errmsg_set(r->err, "\"%s\" is not %s", member + (member[0] == '/'), expected);
        r->rv = Q_EPROTO;
    }
}

static struct slice cost_api_text(yyjson_val *v)
{
    if (yyjson_is_raw(v)) {
        return slice_of(yyjson_get_raw(v), yyjson_get_len(v));
    }
    return yyjson_is_str(v) ? json_slice(v) : SLICE("");
}

/* Returns the string or number at the JSON pointer @at, or "". */
static struct slice cost_api_member(const struct cost_api_row *r, const char *at)
{
    return cost_api_text(yyjson_ptr_get(r->result, at));
}

static i128 cost_api_number(struct cost_api_row *r, const char *at, int decimals)
{
    i128 v;

    if (exact_read(cost_api_member(r, at), decimals, &v) != 0) {
        cost_api_refuse(r, at, "a number");
        return 0;
    }
    return v;
}

static i128 cost_api_optional(struct cost_api_row *r, const char *at, int decimals)
{
    yyjson_val *v = yyjson_ptr_get(r->result, at);

    return v == NULL || yyjson_is_null(v) ? 0 : cost_api_number(r, at, decimals);
}

static void cost_api_check_currency(struct cost_api_row *r, const char *at)
{
    const struct slice currency = cost_api_member(r, at);

    if (currency.n > 0 && !slice_ieq(currency, SLICE("usd"))) {
        cost_api_refuse(r, at, "USD, which is the only currency of the ledger");
    }
}

static void cost_api_add(struct cost_api_row *r, struct billed_item item)
{
    item.day = r->day;
    r->rv = r->rv != 0 ? r->rv : billed_add(r->api->bill, &item, r->err);
}

static void cost_api_add_tokens(struct cost_api_row *r, enum sku_tier tier,
                                const i128 tokens[SKU_TOKEN_KINDS])
{
    for (enum sku_kind kind = 0; kind < SKU_TOKEN_KINDS; kind++) {
        cost_api_add(r, (struct billed_item){.model = cost_api_member(r, "/model"),
                                             .api_key = cost_api_member(r, "/api_key_id"),
                                             .tier = tier,
                                             .kind = kind,
                                             .tokens = tokens[kind]});
    }
}

/* --- OpenAI --- */

/* A line item looks like "priority | gpt-audio-2025-08-28 audio, cached input". */
static struct billed_item cost_api_line_item(const struct cost_api_row *r)
{
    const struct slice line = cost_api_member(r, "/line_item"),
                       type = cost_api_member(r, "/token_type");
    struct slice rest = line, name;
    struct billed_item item = {.api_key = cost_api_member(r, "/api_key_id")};

    if (slice_find(rest, '|') < rest.n) {
        item.tier = sku_tier_of(split_next(&rest, '|'));
    }
    name = slice_trim(split_next(&rest, ','));
    item.kind = sku_kind_of(rest.n > 0 ? rest : name);
    if (item.kind == SKU_OTHER) {
        item.kind = sku_kind_of(type.n > 0 ? type : line);
    }
    item.model = item.kind < SKU_TOKEN_KINDS ? scan_word(&name) : line;
    return item;
}

static void cost_api_openai_cost(struct cost_api_row *r)
{
    const struct slice unit = cost_api_member(r, "/quantity_unit");
    const bool is_thousands = slice_eq(unit, SLICE("1000_tokens"));
    struct billed_item item = cost_api_line_item(r);

    cost_api_check_currency(r, "/amount/currency");
    item.pusd = cost_api_optional(r, "/amount/value", EXACT_DECIMALS);
    if (is_thousands || slice_eq(unit, SLICE("tokens"))) {
        item.tokens = cost_api_optional(r, "/quantity", is_thousands ? 3 : 0);
    }
    if (item.kind < SKU_TOKEN_KINDS && item.pusd > 0 && item.tokens == 0) {
        (void)strmap_put(&r->api->uncounted, sku_key_of(item.model, r->scratch), r->api);
    }
    cost_api_add(r, item);
}

/* The usage report counts all tokens of such a model, so the costs must count none. */
static void cost_api_forget_counts(struct cost_api *c, struct arena *scratch)
{
    struct billed_item *item;

    for (size_t i = 0; c->uncounted.n_live > 0 && (item = billed_next(c->bill, &i)) != NULL;) {
        if (strmap_get(&c->uncounted, sku_key_of(item->model, scratch)) != NULL) {
            item->tokens = 0;
        }
    }
}

static void cost_api_openai_usage(struct cost_api_row *r)
{
    const i128 input = cost_api_number(r, "/input_tokens", 0);
    i128 tokens[SKU_TOKEN_KINDS] = {
        [SKU_CACHE_READ] = cost_api_optional(r, "/input_cached_tokens", 0),
        [SKU_CACHE_WRITE] = cost_api_optional(r, "/input_cache_write_tokens", 0),
        [SKU_OUTPUT] = cost_api_optional(r, "/output_tokens", 0)};
    const bool is_batch = yyjson_is_true(yyjson_obj_get(r->result, "batch"));

    tokens[SKU_INPUT] = input - tokens[SKU_CACHE_READ] - tokens[SKU_CACHE_WRITE];
    if (strmap_get(&r->api->uncounted, sku_key_of(cost_api_member(r, "/model"), r->scratch)) !=
        NULL) {
        cost_api_add_tokens(
            r, is_batch ? SKU_BATCH : sku_tier_of(cost_api_member(r, "/service_tier")), tokens);
    }
}

/* --- Anthropic --- */

/* The cost report has no filter, and calls the default workspace null. */
static bool cost_api_is_wanted(struct cost_api_row *r)
{
    const struct slice id = cost_api_member(r, "/workspace_id"),
                       name = id.n > 0 ? id : SLICE("default");
    struct slice rest = r->api->projects, wanted;

    (void)strmap_put(&r->api->seen, name, r->api);
    while (split_next_trimmed(&rest, ',', &wanted)) {
        if (slice_eq(wanted, name)) {
            return true;
        }
    }
    return r->api->projects.n == 0;
}

static void cost_api_anthropic_cost(struct cost_api_row *r)
{
    const struct slice type = cost_api_member(r, "/cost_type");
    struct billed_item item = {.model = cost_api_member(r, "/model"),
                               .tier = sku_tier_of(cost_api_member(r, "/service_tier")),
                               .kind = sku_kind_of(cost_api_member(r, "/token_type")),
                               .pusd = cost_api_number(r, "/amount", COST_API_CENT_DECIMALS)};

    cost_api_check_currency(r, "/currency");
    if (item.kind >= SKU_TOKEN_KINDS || item.model.n == 0) {
        item.kind = sku_kind_of(type) == SKU_TOOL ? SKU_TOOL : SKU_OTHER;
        item.model = cost_api_member(r, "/description");
    }
    if (item.tier == SKU_PRIORITY) {
        r->api->bill->omits_priority = false;
    }
    if (cost_api_is_wanted(r)) {
        cost_api_add(r, item);
    }
}

static void cost_api_anthropic_usage(struct cost_api_row *r)
{
    const enum sku_tier tier = sku_tier_of(cost_api_member(r, "/service_tier"));
    const i128 tokens[SKU_TOKEN_KINDS] = {
        [SKU_INPUT] = cost_api_number(r, "/uncached_input_tokens", 0),
        [SKU_CACHE_READ] = cost_api_optional(r, "/cache_read_input_tokens", 0),
        [SKU_CACHE_WRITE] = cost_api_optional(r, "/cache_creation/ephemeral_5m_input_tokens", 0) +
                            cost_api_optional(r, "/cache_creation/ephemeral_1h_input_tokens", 0),
        [SKU_OUTPUT] = cost_api_number(r, "/output_tokens", 0)};

    if (cost_api_is_wanted(r) && !(tier == SKU_PRIORITY && r->api->bill->omits_priority)) {
        cost_api_add_tokens(r, tier, tokens);
    }
}

/* --- pages --- */

static const struct {
    const char *path, *groups;
    void (*read)(struct cost_api_row *r);
} cost_api_reports[] = {
    [COST_API_OPENAI_COSTS] = {"/v1/organization/costs", "line_item api_key_id",
                               cost_api_openai_cost},
    [COST_API_OPENAI_COMPLETIONS] = {"/v1/organization/usage/completions",
                                     "model api_key_id batch service_tier", cost_api_openai_usage},
    [COST_API_OPENAI_EMBEDDINGS] = {"/v1/organization/usage/embeddings", "model api_key_id",
                                    cost_api_openai_usage},
    [COST_API_ANTHROPIC_COST] = {"/v1/organizations/cost_report", "description workspace_id",
                                 cost_api_anthropic_cost},
    [COST_API_ANTHROPIC_USAGE] = {"/v1/organizations/usage_report/messages",
                                  "model api_key_id service_tier workspace_id",
                                  cost_api_anthropic_usage},
};

static bool cost_api_is_openai(enum cost_api_report report)
{
    return report < COST_API_ANTHROPIC_COST;
}

const struct cost_api_vendor *cost_api_vendor_find(struct slice name)
{
    static const struct cost_api_vendor vendors[] = {
        {"openai", "https://api.openai.com", "OPENAI_ADMIN_KEY", "Authorization: Bearer ", NULL,
         COST_API_OPENAI_COSTS, COST_API_OPENAI_EMBEDDINGS},
        {"anthropic", "https://api.anthropic.com", "ANTHROPIC_ADMIN_API_KEY", "X-Api-Key: ",
         "anthropic-version: 2023-06-01", COST_API_ANTHROPIC_COST, COST_API_ANTHROPIC_USAGE},
    };

    for (size_t i = 0; i < ARRAY_LEN(vendors); i++) {
        if (slice_eq(name, slice_str(vendors[i].name))) {
            return &vendors[i];
        }
    }
    return NULL;
}

void cost_api_init(struct cost_api *c, struct billed *bill, struct slice projects)
{
    *c = (struct cost_api){.bill = bill, .projects = projects};
    strmap_init(&c->uncounted);
    strmap_init(&c->seen);
}

void cost_api_deinit(struct cost_api *c)
{
    strmap_deinit(&c->uncounted);
    strmap_deinit(&c->seen);
}

bool cost_api_needs(const struct cost_api *c, enum cost_api_report report)
{
    return cost_api_reports[report].read != cost_api_openai_usage || c->uncounted.n_live > 0;
}

void cost_api_add_path(const struct cost_api *c, enum cost_api_report report, struct slice cursor,
                       struct buf *out)
{
    struct slice groups = slice_str(cost_api_reports[report].groups), rest = c->projects, project;
    char start[CIVIL_TEXT_BYTES], end[CIVIL_TEXT_BYTES];

    buf_printf(out, "%s?bucket_width=1d&limit=%d", cost_api_reports[report].path, COST_API_BUCKETS);
    if (cost_api_is_openai(report)) {
        buf_printf(out, "&start_time=%lld&end_time=%lld", (long long)(c->bill->start_ms / 1000),
                   (long long)(c->bill->end_ms / 1000));
        while (split_next_trimmed(&rest, ',', &project)) {
            buf_add_str(out, "&project_ids%5B%5D=");
            percent_encode(out, project, PERCENT_UNRESERVED);
        }
    } else {
        /* It returns the buckets that end "before" ending_at, so that is a day later. */
        civil_text(c->bill->start_ms, start);
        civil_text(c->bill->end_ms + BILLED_DAY_MS, end);
        buf_printf(out, "&starting_at=%s&ending_at=%s", start, end);
    }
    while (groups.n > 0) {
        buf_add_str(out, "&group_by%5B%5D=");
        buf_add_slice(out, scan_word(&groups));
    }
    if (cursor.n > 0) {
        buf_add_str(out, "&page=");
        percent_encode(out, cursor, PERCENT_UNRESERVED);
    }
}

static void cost_api_bucket(struct cost_api_row *r, enum cost_api_report report, yyjson_val *bucket)
{
    yyjson_val *results = yyjson_obj_get(bucket, "results");
    const struct billed *bill = r->api->bill;
    int64_t start_ms = 0;
    size_t i, n;

    r->result = bucket;
    if (cost_api_is_openai(report)) {
        start_ms = i128_to_i64_sat(cost_api_number(r, "/start_time", 3));
    } else if (civil_parse_any(arena_strdup(r->scratch, cost_api_member(r, "/starting_at")),
                               &start_ms) != 0) {
        cost_api_refuse(r, "starting_at", "a time");
    }
    if (!yyjson_is_arr(results)) {
        cost_api_refuse(r, "results", "a list");
    }
    if (r->rv != 0 || start_ms < bill->start_ms || start_ms >= bill->end_ms) {
        return;
    }
    r->day = billed_day(bill, start_ms);
    yyjson_arr_foreach(results, i, n, r->result)
    {
        if (!yyjson_is_obj(r->result)) {
            cost_api_refuse(r, "results", "a list of objects");
        }
        cost_api_reports[report].read(r);
    }
}

int cost_api_parse(struct cost_api *c, enum cost_api_report report, struct slice page,
                   struct buf *cursor, struct errmsg *err)
{
    struct arena scratch;
    struct cost_api_row r = {.api = c, .scratch = &scratch, .err = err};
    yyjson_val *root, *bucket;
    yyjson_doc *doc;
    size_t i, n;

    if (json_parse_raw_numbers(page, &doc, NULL) != 0) {
        errmsg_set(err, "it is not JSON");
        return Q_EPROTO;
    }
    arena_init(&scratch, NULL);
    root = yyjson_doc_get_root(doc);
    if (!yyjson_is_arr(yyjson_obj_get(root, "data")) ||
        !yyjson_is_bool(yyjson_obj_get(root, "has_more"))) {
        cost_api_refuse(&r, "data", "a list beside \"has_more\"");
    }
    if (report == COST_API_ANTHROPIC_COST && cursor->n == 0) {
        c->bill->omits_priority = true;
    }
    yyjson_arr_foreach(yyjson_obj_get(root, "data"), i, n, bucket)
    {
        cost_api_bucket(&r, report, bucket);
    }
    buf_clear(cursor);
    if (yyjson_is_true(yyjson_obj_get(root, "has_more"))) {
        buf_add_slice(cursor, cost_api_text(yyjson_obj_get(root, "next_page")));
        if (cursor->n == 0) {
            cost_api_refuse(&r, "next_page", "a cursor, although there are more pages");
        }
    } else if (report == COST_API_OPENAI_COSTS) {
        cost_api_forget_counts(c, &scratch);
    }
    arena_deinit(&scratch);
    yyjson_doc_free(doc);
    return r.rv;
}
