#include "node/endpoints/jobs/bill.h"

#include "base/check.h"
#include "node/pipeline/attempt/fees.h"
#include "node/pricing/tariff.h"

void bill_init(struct bill *b, const struct spec_object *of, const struct spec_model *price)
{
    *b = (struct bill){.of = of, .price = price, .times = SPEC_TIMES_ONE};
    buf_init(&b->line, BILL_LINE_BYTES_MAX);
    if (of->job.tariff.rate.n > 0) {
        struct arena arena; /* It gets only the pattern, which is not needed again. */
        arena_init(&arena, NULL);
        b->has_own = spec_rate_parse(of->job.tariff.rate, &arena, &b->own);
        b->own.model = SLICE("");
        tariff_inherit(&b->own, price);
        arena_deinit(&arena);
    }
}

void bill_deinit(struct bill *b)
{
    buf_deinit(&b->line);
}

static void bill_add(int64_t *to, i128 more)
{
    *to = (int64_t)i128_min(*to + more, OBJECT_COUNT_MAX);
}

static void bill_fees(struct bill *b, i128 pusd)
{
    bill_add(&b->sum.pusd, pusd);
    bill_add(&b->sum.tool_fees_pusd, pusd);
}

static i128 bill_tools(const struct bill *b, yyjson_val *response)
{
    struct hosted_options options;
    struct usage_tools tools;

    hosted_count(response, &tools);
    hosted_read_options(yyjson_obj_get(response, "tools"), &options);
    return fees_of_tools(NULL, b->of->provider, b->price, &tools, &options, b->of->job.at_ms);
}

static void bill_tokens(struct bill *b, const struct chat_usage *u)
{
    const struct spec_model *m;
    struct spec_model space;

    if (b->of->job.kind != JOB_BATCH) {
        bill_add(&b->sum.pusd, price_of_part(b->price, u, &u->parts[0], false));
        return;
    }
    m = spec_model_in_tier(b->price, SPEC_TIER_BATCH, &space);
    b->times = price_times(m, USAGE_TIER_BATCH, false);
    b->list_pusd =
        i128_min(b->list_pusd + price_of(m, u->parts[0].tokens, SPEC_TIMES_ONE), OBJECT_COUNT_MAX);
}

static void bill_own_tokens(struct bill *b, const struct chat_usage *u, bool lasting)
{
    struct chat_usage plain = *u;

    plain.tier = b->of->job.kind == JOB_BATCH ? USAGE_TIER_STANDARD : u->tier;
    for (size_t i = 0; i < u->n_parts && b->has_own; i++) {
        b->own_pusd = i128_min(b->own_pusd + price_of_part(&b->own, &plain, &u->parts[i], lasting),
                               OBJECT_COUNT_MAX);
    }
}

/* Adds the usage in @response, which covers @requests requests. */
static void bill_usage(struct bill *b, yyjson_val *response, uint64_t requests)
{
    struct chat_usage u = {.tier = USAGE_TIER_STANDARD};
    const struct spec_model *m = b->price;

    usage_read_openai(&u, yyjson_obj_get(response, "usage"));
    usage_read_tier(&u, json_slice(yyjson_obj_get(response, "service_tier")));
    u.tier = price_tier_in_window(m, u.tier, b->of->job.bound.tier);
    b->unreadable = b->unreadable || !u.known || u.odd;
    bill_add(&b->sum.requests, requests);
    bill_add(&b->sum.input_tokens, u.input_tokens);
    bill_add(&b->sum.cached_tokens, u.cache_read_tokens);
    bill_add(&b->sum.output_tokens, u.output_tokens);
    b->sum.tier = u.tier != USAGE_TIER_STANDARD ? slice_str(price_tier_name(u.tier)) : SLICE("");
    if (m != NULL) {
        bill_tokens(b, &u);
        bill_add(&b->sum.pusd, (i128)requests * m->request_pusd);
        bill_fees(b, bill_tools(b, response));
    }
    bill_own_tokens(b, &u, false);
}

/* Adds the usage of one of Anthropic's messages. Its region can differ from that of the others. */
static void bill_message(struct bill *b, yyjson_val *message)
{
    struct chat_usage u = {.tier = USAGE_TIER_BATCH};
    const struct hosted_options options = {.container_gb = 0};
    const struct spec_model *m = b->price;

    usage_read_anthropic(&u, yyjson_obj_get(message, "usage"));
    u.tier = USAGE_TIER_BATCH;
    b->unreadable = b->unreadable || !u.known || u.odd;
    bill_add(&b->sum.requests, 1);
    bill_add(&b->sum.input_tokens, u.input_tokens);
    bill_add(&b->sum.cached_tokens, u.cache_read_tokens);
    bill_add(&b->sum.output_tokens, u.output_tokens);
    bill_add(&b->sum.cache_write_tokens, u.cache_write_tokens);
    bill_own_tokens(b, &u, true);
    if (m == NULL) {
        return;
    }
    for (size_t i = 0; i < u.n_parts; i++) {
        bill_add(&b->sum.cache_write_pusd, price_of_cache_writes(m, &u, &u.parts[i], true));
        bill_add(&b->sum.pusd, price_of_part(m, &u, &u.parts[i], true));
    }
    bill_add(&b->sum.pusd, m->request_pusd);
    bill_fees(b, fees_of_tools(NULL, b->of->provider, m, &u.tools, &options, b->of->job.at_ms));
}

/* Only the results of a message batch have its usage. */
static enum bill_next bill_message_batch(struct bill *b, yyjson_val *batch)
{
    yyjson_val *done = yyjson_obj_get(yyjson_obj_get(batch, "request_counts"), "succeeded");

    b->unreadable = !yyjson_is_uint(done) || yyjson_get_uint(done) > 0;
    return b->unreadable ? BILL_RESULTS : BILL_DONE;
}

/* The fallback if the output file is gone: every token at the highest price that any line
 * allowed. */
static void bill_coarse(struct bill *b)
{
    const struct spec_work *w = &b->of->work;
    bool uncounted = w->unbounded.n > 0;
    const struct price_terms t = {SPEC_TIMES_ONE, w->media || uncounted, false};
    const int64_t longest = w->open_inputs > 0 || uncounted ? INT32_MAX : w->longest;
    const int64_t input = b->sum.input_tokens, output = b->sum.output_tokens;

    if (b->price != NULL) {
        b->times = price_times(b->price, USAGE_TIER_BATCH, false);
        b->list_pusd =
            i128_min(price_max_many(b->price, &t, longest, input, output), OBJECT_COUNT_MAX);
    }
    if (b->has_own) {
        b->own_pusd =
            i128_min(price_max_many(&b->own, &t, longest, input, output), OBJECT_COUNT_MAX);
    }
}

/* A batch's totals do not distinguish long prompts, audio or searches, and older batches have no
 * totals. */
static enum bill_next bill_batch(struct bill *b, yyjson_val *batch, bool failed)
{
    yyjson_val *done = yyjson_obj_get(yyjson_obj_get(batch, "request_counts"), "completed");
    bool has_output = json_slice(yyjson_obj_get(batch, "output_file_id")).n > 0;
    const struct spec_model *m = b->price;
    bool coarse = b->of->work.media || b->own.long_above > 0 || b->of->work.unbounded.n > 0 ||
                  (m != NULL && (m->long_above > 0 || m->price.output_audio_pusd > 0));

    if (!has_output && yyjson_get_uint(done) == 0 && (failed || yyjson_is_uint(done))) {
        return BILL_DONE;
    }
    bill_usage(b, batch, yyjson_get_uint(done));
    b->unreadable = b->unreadable || b->sum.input_tokens == 0;
    if (coarse) {
        bill_coarse(b);
    }
    return has_output && (coarse || b->unreadable) ? BILL_OUTPUT : BILL_DONE;
}

static void bill_video(struct bill *b, yyjson_val *video)
{
    uint64_t seconds;
    i128 usd;

    if (scan_u64(json_slice(yyjson_obj_get(video, "seconds")), INT32_MAX, &seconds) != 0) {
        seconds = (uint64_t)b->of->work.seconds;
    }
    usd = price_of_video(b->price, (int64_t)seconds, b->of->work.pixels);
    b->sum.requests = 1;
    b->price = usd < 0 ? NULL : b->price;
    bill_add(&b->sum.pusd, i128_max(usd, 0));
}

bool bill_is_over(yyjson_val *job)
{
    static const char *const ends[] = {"completed", "failed", "cancelled", "expired", "incomplete"};
    bool over = false;

    for (size_t i = 0; i < ARRAY_LEN(ends); i++) {
        over = over || yyjson_equals_str(yyjson_obj_get(job, "status"), ends[i]);
    }
    return over;
}

enum bill_next bill_read(struct bill *b, yyjson_val *job)
{
    bool failed = yyjson_equals_str(yyjson_obj_get(job, "status"), "failed");

    if (b->of->job.kind == JOB_BATCH &&
        yyjson_equals_str(yyjson_obj_get(job, "processing_status"), "ended")) {
        return bill_message_batch(b, job);
    }
    if (!bill_is_over(job)) {
        return BILL_RUNNING;
    }
    if (b->of->job.kind == JOB_BATCH) {
        return bill_batch(b, job, failed);
    }
    if (failed && !yyjson_is_obj(yyjson_obj_get(job, "usage"))) {
        b->sum.requests = 1;
    } else if (b->of->job.kind == JOB_VIDEO) {
        bill_video(b, job);
    } else {
        bill_usage(b, job, 1);
    }
    return BILL_DONE;
}

/* Reads a line such as {"custom_id": "1", "response": {"status_code": 200, "body": {"usage":
 * ...}}}, or Anthropic's {"custom_id": "1", "result": {"type": "succeeded", "message": ...}}. */
static void bill_line(struct bill *b)
{
    yyjson_doc *doc = NULL;
    yyjson_val *response, *result;

    if (b->line.n > 1) { /* Ignore a lone CR. */
        b->unreadable =
            b->unreadable || b->line.full || json_parse_loose(buf_slice(&b->line), &doc) != 0;
        response = yyjson_obj_get(yyjson_doc_get_root(doc), "response");
        result = yyjson_obj_get(yyjson_doc_get_root(doc), "result");
        if (yyjson_equals_str(yyjson_obj_get(result, "type"), "succeeded")) {
            bill_message(b, yyjson_obj_get(result, "message"));
        } else if (!yyjson_is_str(yyjson_obj_get(result, "type")) && !yyjson_is_null(response) &&
                   yyjson_get_uint(yyjson_obj_get(response, "status_code")) < 400) {
            bill_usage(b, yyjson_obj_get(response, "body"), 1);
        }
        yyjson_doc_free(doc);
    }
    buf_clear(&b->line);
}

void bill_feed(struct bill *b, struct slice bytes)
{
    size_t end;

    while ((end = slice_find(bytes, '\n')) < bytes.n) {
        buf_add(&b->line, bytes.p, end);
        bill_line(b);
        bytes = slice_of(bytes.p + end + 1, bytes.n - end - 1);
    }
    buf_add_slice(&b->line, bytes);
}

static i128 bill_own_charge(const struct bill *b, const struct tariff *t,
                            const struct spec_bill *sum)
{
    const int64_t times = b->of->job.kind == JOB_BATCH
                              ? price_times(&b->own, USAGE_TIER_BATCH, false)
                              : SPEC_TIMES_ONE;
    const i128 requests =
        sum->input_tokens > 0 || sum->pusd > 0 ? sum->requests : 0; /* Not a failure. */
    const i128 fees =
        sum->tool_fees_pusd + (b->price != NULL ? requests * b->price->request_pusd : 0);

    return (b->own_pusd * times + SPEC_TIMES_ONE - 1) / SPEC_TIMES_ONE +
           requests * b->own.request_pusd +
           tariff_charge(t, b->of->job.kind == JOB_VIDEO ? sum->pusd : fees);
}

/* Turns @sum, which is at list prices, into our cost and the amount charged. */
static void bill_rate(const struct bill *b, struct spec_bill *sum)
{
    const struct tariff t = {.terms = b->of->job.tariff};
    const int64_t list = sum->pusd;

    sum->is_rated = t.terms.is_rated;
    if (sum->is_rated) {
        bill_add(&sum->charged_pusd,
                 b->has_own ? bill_own_charge(b, &t, sum) : tariff_charge(&t, list));
    }
    sum->pusd = (int64_t)tariff_cost(&t, list);
    sum->discount_pusd = list - sum->pusd;
    sum->cache_write_pusd = (int64_t)tariff_cost(&t, sum->cache_write_pusd);
    sum->tool_fees_pusd = (int64_t)tariff_cost(&t, sum->tool_fees_pusd);
}

struct spec_bill bill_end(struct bill *b)
{
    struct spec_bill ret = b->of->job.bound;

    bill_line(b);
    if (b->unreadable ||
        (b->price == NULL && ret.pusd + ret.discount_pusd > 0 && b->sum.requests > 0)) {
        ret.basis = BASIS_BOUND;
        return ret;
    }
    ret = b->sum;
    bill_add(&ret.pusd, (b->list_pusd * b->times + SPEC_TIMES_ONE - 1) / SPEC_TIMES_ONE);
    bill_rate(b, &ret);
    ret.basis = b->price != NULL ? BASIS_RESULT : BASIS_UNPRICED;
    return ret;
}
