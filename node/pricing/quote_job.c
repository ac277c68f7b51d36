#include "node/pricing/quote_job.h"

#include "base/check.h"

static struct price_terms job_terms(const struct quote_batch *f, const struct spec_model *m)
{
    return (struct price_terms){price_times(m, USAGE_TIER_BATCH, f->may_be_us), f->media, false};
}

static i128 job_fees(const struct quote_batch *f, const struct spec_model *m)
{
    return m != NULL ? f->requests * price_of_request(m, f->searches) : 0;
}

static i128 job_listed(const struct quote_batch *f, const struct spec_model *m)
{
    struct price_terms terms;

    if (m == NULL) {
        return 0;
    }
    terms = job_terms(f, m);
    return price_max_many(m, &terms, f->longest, f->input, f->output) + job_fees(f, m);
}

/* Adds @n times the bound of @one to @sum. */
static void job_add(const struct quote_batch *one, const struct quote_prices *p, int64_t n,
                    struct bound *sum)
{
    struct tariff_work work = {
        .longest = one->longest, .requests = one->requests, .fees = job_fees(one, p->listed)};
    struct bound b;

    ASSERT(n >= 0);
    quote_set(&b, i128_max(job_listed(one, p->listed), job_listed(one, p->held)), one->input,
              one->output);
    if (p->tariff != NULL) {
        if (p->tariff->own != NULL) {
            work.terms = job_terms(one, p->tariff->own);
        }
        tariff_bound(p->tariff, &work, &b);
    }
    quote_add(sum, &b, n);
    sum->to_cost += n * b.to_cost;
    sum->to_charged += n * b.to_charged;
}

/* Each request's cost is rounded up on its own, so the bound rounds up each token and fee. */
struct bound quote_batch(const struct quote_batch *f, const struct quote_prices *p)
{
    struct bound sum = {.amount[UNIT_REQUESTS] = f->requests};
    struct quote_batch request = *f, input, output;

    request.requests = request.input = request.output = 0;
    input = output = request;
    request.requests = input.input = output.output = 1;
    job_add(&request, p, f->requests, &sum);
    job_add(&input, p, f->input, &sum);
    job_add(&output, p, f->output, &sum);
    return sum;
}

bool quote_video(const struct quote_prices *p, int64_t seconds, int64_t pixels, struct bound *ret)
{
    const i128 listed = price_of_video(p->listed, seconds, pixels);
    const i128 most = i128_max(0, i128_max(listed, price_of_video(p->held, seconds, pixels)));

    quote_set(ret, most, 0, 0);
    if (p->tariff != NULL) {
        const struct tariff_work work = {{.times = SPEC_TIMES_ONE}, .requests = 1, .fees = most};
        tariff_bound(p->tariff, &work, ret);
    }
    return listed >= 0;
}

struct quote_cost quote_cost_of_sum(const struct quote_prices *p, const struct chat_usage *sum,
                                    int64_t requests, bool searches)
{
    const uint64_t prompt = requests > 0 ? sum->input_tokens / (uint64_t)requests : 0;
    struct quote_prices prices = {.tariff = p->tariff};
    struct quote_usage usage = {.reported = sum};
    struct spec_model listed, own;
    struct tariff tariff;
    struct quote_cost c;

    if (p->listed != NULL) {
        listed = price_for_sum(p->listed, sum->tier, requests, prompt);
        prices.listed = usage.model = &listed;
        usage.fees = requests * price_of_request(p->listed, searches);
    }
    for (size_t i = 0; i < sum->n_parts; i++) {
        usage.parts[i] = usage.model;
    }
    if (p->tariff != NULL && p->tariff->own != NULL) {
        own = price_for_sum(p->tariff->own, sum->tier, requests, prompt);
        tariff = *p->tariff;
        tariff.own = &own;
        prices.tariff = &tariff;
    }
    c = quote_cost(&prices, &usage);
    c.total.amount[UNIT_REQUESTS] = requests;
    return c;
}

void quote_prorate(const struct spec_bill *bound, struct spec_bill *used)
{
    i128 whole = (i128)bound->input_tokens + bound->output_tokens;
    i128 part = i128_min(whole, (i128)used->input_tokens + used->output_tokens);

    if (whole == 0) { /* A video has no tokens. */
        whole = part = 1;
    }
    used->pusd = (int64_t)(bound->pusd * part / whole);
    used->discount_pusd = (int64_t)(bound->discount_pusd * part / whole);
    used->charged_pusd = (int64_t)(bound->charged_pusd * part / whole);
    ASSERT(used->pusd <= bound->pusd && used->charged_pusd <= bound->charged_pusd);
}
