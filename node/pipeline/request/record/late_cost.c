/* Adds the costs of attempts to a request's record. A cost that becomes known after the request was
 * logged goes to the row that log.c has prepared for it. */
#include "node/http/server/subrequest.h"
#include "node/pipeline/request/record/held_row.h"
#include "node/pipeline/request/record/miss_watch.h"
#include "node/pipeline/request/req.h"

/* No single usage explains the sum of several attempts' costs. */
static uint64_t req_usage_facts(i128 earlier_pusd, uint64_t earlier, const struct req_cost *cost)
{
    if (earlier_pusd == 0) {
        return cost->usage_facts;
    }
    return cost->pusd == 0 ? earlier : 0;
}

void req_add_cost(struct req *r, const struct req_cost *cost)
{
    uint64_t *usage = &r->log.facts.words[FACTS_USAGE];

    *usage = req_usage_facts(r->record->cost_pusd, *usage, cost);
    r->record->cost_pusd += cost->pusd;
    r->record->discount_pusd += cost->discount_pusd;
    r->record->markup_pusd += cost->markup_pusd;
    if (cost->is_twice) {
        r->record->twice_pusd += i128_to_i64_sat(cost->pusd);
        r->record->twice_markup_pusd += i128_to_i64_sat(cost->markup_pusd);
    }
    r->record->unpriced = cost->is_unpriced; /* A failure does not hide its fallback's cost. */
    r->record->input_tokens += cost->input_tokens;
    r->record->output_tokens += cost->output_tokens;
    r->log.cached_tokens += cost->cached_tokens;
    r->log.cache_write_tokens += cost->cache_write_tokens;
    r->log.saved_pusd += cost->saved_pusd;
    r->log.saved_markup_pusd += cost->saved_markup_pusd;
    if (r->record->internal && r->exchange != NULL) {
        subrequest_set_cost(
            r->exchange,
            (struct subrequest_cost){i128_to_i64_sat(r->record->markup_pusd), r->record->unpriced});
    }
}

void req_late_cost_begin(struct req_late_cost *l, struct req *r)
{
    list_init(&l->peers);
    if (r->log.late != NULL) {
        list_push_back(&r->log.late->peers, &l->peers);
    }
    l->req = r;
    r->log.late = l;
}

void req_late_cost_add(struct req_late_cost *l, const struct req_cost *cost)
{
    l->cost.usage_facts = req_usage_facts(l->cost.pusd, l->cost.usage_facts, cost);
    l->cost.pusd += cost->pusd;
    l->cost.discount_pusd += cost->discount_pusd;
    l->cost.markup_pusd += cost->markup_pusd;
    l->cost.input_tokens += cost->input_tokens;
    l->cost.output_tokens += cost->output_tokens;
    l->cost.cached_tokens += cost->cached_tokens;
    l->cost.cache_write_tokens += cost->cache_write_tokens;
    l->cost.saved_pusd += cost->saved_pusd;
    l->cost.saved_markup_pusd += cost->saved_markup_pusd;
    l->cost.is_unpriced = l->cost.is_unpriced || cost->is_unpriced;
    l->cost.is_twice = cost->is_twice;
}

/* The ring has no records for late costs, and `explain` reads it. */
static void req_late_cost_amend(const struct req_late_cost *l, struct record_ring *ring)
{
    struct record rec;

    if (!record_ring_get(ring, l->number, &rec)) {
        return;
    }
    rec.cost_pusd += l->cost.pusd;
    rec.discount_pusd += l->cost.discount_pusd;
    rec.markup_pusd += l->cost.markup_pusd;
    rec.twice_pusd += l->cost.is_twice ? i128_to_i64_sat(l->cost.pusd) : 0;
    rec.unpriced = rec.unpriced || l->cost.is_unpriced;
    rec.input_tokens += l->cost.input_tokens;
    rec.output_tokens += l->cost.output_tokens;
    record_ring_replace(ring, l->number, &rec);
}

static void req_late_cost_fill(const struct req_cost *cost, struct row *row)
{
    const struct facts held = {.words[FACTS_USAGE] = row->usage_facts};

    row->usage_facts = held_row_usage_facts(cost->usage_facts, FACT(&held, inferred_tags));
    row->cost_pusd = (uint64_t)i128_to_i64_sat(cost->pusd);
    row->discount_pusd = (uint64_t)i128_to_i64_sat(cost->discount_pusd);
    row->markup_pusd = (uint64_t)i128_to_i64_sat(cost->markup_pusd);
    if (cost->is_twice) {
        row->twice_pusd = (uint64_t)i128_to_i64_sat(cost->pusd + cost->markup_pusd);
        row->twice_markup_pusd = (uint64_t)i128_to_i64_sat(cost->markup_pusd);
    }
    row->flags |= cost->is_unpriced ? ROW_UNPRICED : 0;
    row->input_tokens = cost->input_tokens;
    row->output_tokens = cost->output_tokens;
    row->cached_tokens = cost->cached_tokens;
    row->cache_write_tokens = cost->cache_write_tokens;
    row->saved_pusd = cost->saved_pusd;
    row->saved_markup_pusd = cost->saved_markup_pusd;
}

/* A probe's row is its whole record. The others are only stored for their amounts. */
static bool req_late_cost_is_worth_storing(const struct req_cost *cost, const struct row *row)
{
    return slice_eq(row->name, SLICE(RECORD_INTERNAL)) || cost->pusd != 0 ||
           cost->markup_pusd != 0 || cost->input_tokens + cost->output_tokens != 0;
}

void req_late_cost_end(struct req_late_cost *l, struct req_worker *w)
{
    struct row row;
    struct buf out;

    if (l->req != NULL) {
        l->cost.is_unpriced = l->cost.is_unpriced || l->req->record->unpriced;
        req_add_cost(l->req, &l->cost);
        l->req->log.late =
            list_empty(&l->peers) ? NULL : LIST_FIRST(&l->peers, struct req_late_cost, peers);
        list_remove(&l->peers);
        return;
    }
    if (l->number != 0) {
        req_late_cost_amend(l, &w->records);
    }
    if (l->row.n == 0 && l->watch == NULL) {
        return;
    }
    buf_init(&out, 0);
    if (held_row_decode(&l->row, &row) && req_late_cost_is_worth_storing(&l->cost, &row)) {
        req_late_cost_fill(&l->cost, &row);
        if (l->watch != NULL) {
            records_out_init_long(&out);
            row_add(&out, &row);
        } else {
            records_out_add(&w->rows, &row);
        }
    }
    if (l->watch != NULL) {
        miss_watch_expect_row(l->watch);
        miss_watch_add_row(l->watch, &out);
    }
    buf_deinit(&l->row);
}
