/* Turns a feed's windows into figures and costs, and replicates the decision. */
#include <math.h>

#include "node/admin/webhooks/condition.h"
#include "node/policy/ranker/ranker_i.h"
#include "node/policy/routing/route_quality.h"
#include "raft/state/conditions/fsm_ranking.h"

/* The request that is assumed before there is any score. */
static const struct quality_usage report_usage_default = {.input = 1000, .output = 250};

/* Returns the average of all scored requests. */
static struct quality_usage report_typical(const struct ranker_round *r,
                                           const struct quality_summary *summaries)
{
    struct quality_usage sum = {0};
    double total = 0;

    for (size_t i = 0; i < r->route->spec.targets.n; i++) {
        const double n = (double)r->feed->windows[i].n;
        sum.input += n * summaries[i].mean.input;
        sum.cached += n * summaries[i].mean.cached;
        sum.output += n * summaries[i].mean.output;
        total += n;
    }
    return total > 0 ? (struct quality_usage){sum.input / total, sum.cached / total,
                                              sum.output / total, 0}
                     : report_usage_default;
}

/* All targets get the same prompts, but one that reasons at length writes more than the others.
 * What a nested route costs depends on its own strategy, so that is measured. */
static void report_cost(const struct ranker_round *r, const struct view_target *t,
                        const struct quality_summary *own, struct quality_usage usage,
                        struct quality_target *ret)
{
    const bool is_measured = ret->n >= (uint64_t)r->spec->min_scores;
    const int64_t wall_ms = (int64_t)(r->now_us / 1000);

    if (t->route != NULL && is_measured) {
        ret->cost_pusd = own->mean.cost_pusd;
        ret->cost_error = own->cost_error;
        return;
    }
    usage.output = is_measured ? own->mean.output : usage.output;
    ret->cost_pusd = route_price(t, &usage, wall_ms);
    if (is_measured && isfinite(ret->cost_pusd)) {
        usage.output += own->output_error;
        ret->cost_error = route_price(t, &usage, wall_ms) - ret->cost_pusd;
    }
}

static void report_measure(const struct ranker_round *r, const struct quality_state *before,
                           struct quality_state *ret)
{
    struct quality_summary summaries[ROUTE_TARGETS_MAX];
    const struct ranker_feed *f = r->feed;
    struct quality_usage typical;

    for (size_t i = 0; i < r->route->spec.targets.n; i++) {
        summaries[i] = quality_window_summarize(&f->windows[i]);
    }
    typical = report_typical(r, summaries);
    for (size_t i = 0; i < r->route->spec.targets.n; i++) {
        const struct view_target *t = &r->route->targets[i];
        const struct quality_target *was = quality_find(before, t->hash);
        const struct quality_target *twin = quality_find(ret, t->hash);
        struct quality_target *is =
            &ret->targets[twin != NULL ? twin - ret->targets : (long)ret->n++];

        /* A target may be listed again with other conditions. Its first entry has the scores. */
        if (twin == NULL && f->backfill != BACKFILL_DONE && was != NULL &&
            was->n > f->windows[i].n) {
            *is = *was; /* The previous leader's figures stand until this one has caught up. */
            is->weight = 0;
        } else if (twin == NULL) {
            *is = (struct quality_target){
                .id = t->hash, .n = f->windows[i].n, .mean = summaries[i].value};
            report_cost(r, t, &summaries[i], typical, is);
        }
        is->weight += t->spec->weight > 0;
    }
    memcpy(ret->skipped, f->skipped, sizeof ret->skipped);
    for (size_t i = 0; i < f->n_pending; i++) {
        const struct ranker_score *s = f->pending[i];
        ret->skipped[s->is_invalid ? QUALITY_INVALID : QUALITY_UNMATCHED] +=
            !s->is_foreign && ranker_age_us(r, s) >= RANKER_FRESH_US;
    }
    memcpy(ret->error, r->error, sizeof ret->error);
}

void ranker_report(struct ranker_round *r)
{
    const struct slice stored = fsm_ranking(consensus_fsm(r->finder->consensus), r->route->name);
    const struct view_target *preferred = r->route->targets;
    struct quality_state before, now = {.n = 0};
    struct buf details;

    quality_state_read(r->spec, stored, &before);
    report_measure(r, &before, &now);
    quality_decide(r->spec, &before, &now);
    if (!quality_state_is_urgent(&before, &now) &&
        r->now_us - r->feed->told_us < QUALITY_FIGURES_MS * 1000) {
        return;
    }
    while (preferred->hash != now.targets[0].id) {
        preferred++;
    }
    buf_init(&details, CMD_CONDITION_DETAILS_BYTES_MAX);
    quality_state_write(r->spec, &now, slice_str(route_target_name(&r->arena, preferred)),
                        &details);
    if (!details.full && !slice_eq(buf_slice(&details), stored)) {
        r->feed->told_us = r->now_us;
        condition_submit(r->finder->consensus,
                         &(struct cmd_condition){.kind = KIND_ROUTE,
                                                 .name = r->route->name,
                                                 .revision = r->route->revision,
                                                 .key = SLICE(""),
                                                 .active = true,
                                                 .details = buf_slice(&details)});
    }
    buf_deinit(&details);
}
