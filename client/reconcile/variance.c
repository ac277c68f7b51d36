#include "client/reconcile/variance.h"

#include <stdlib.h>

#include "base/text/split.h"
#include "client/reconcile/variance_i.h"

/* No key of a model starts with a space. */
#define VARIANCE_TOOLS_KEY     SLICE(" tools")
#define VARIANCE_UNMATCHED_KEY SLICE(" unmatched")
#define VARIANCE_NAMES_SHOWN   5

const char *variance_cause_name(enum variance_cause cause)
{
    static const char *const names[] = {
#define X(id, name, kind) name,
        VARIANCE_CAUSES(X)
#undef X
    };

    return names[cause];
}

/* --- matching the two sides --- */

static struct slice variance_key(const struct variance_work *w, struct slice model)
{
    struct slice rest = w->options->aliases, pair;

    while (split_next_trimmed(&rest, ',', &pair)) {
        if (slice_eq(slice_trim(split_next(&pair, '=')), model)) {
            return sku_key_of(slice_trim(pair), w->arena);
        }
    }
    return sku_key_of(model, w->arena);
}

static struct variance_model *variance_model(struct variance_work *w, struct slice key,
                                             enum variance_group group, struct slice name)
{
    struct variance_model *m = strmap_get(&w->models, key);

    if (m == NULL) {
        m = arena_dup(w->arena, &(struct variance_model){.group = group, .name = name}, sizeof *m);
        (void)strmap_put(&w->models, key, m);
    }
    return m;
}

static struct variance_model *variance_tools(struct variance_work *w)
{
    return variance_model(w, VARIANCE_TOOLS_KEY, VARIANCE_TOOLS, SLICE("(tool fees)"));
}

static void variance_add_row(struct variance_work *w, struct variance_model *m,
                             const struct recorded_row *row)
{
    const i128 prompt =
        row->tokens[SKU_INPUT] + row->tokens[SKU_CACHE_READ] + row->tokens[SKU_CACHE_WRITE];

    m->rows = arena_dup(w->arena, &(struct variance_row){m->rows, row}, sizeof *m->rows);
    if (row->place != RECORDED_INSIDE || m->group == VARIANCE_TOOLS) {
        return;
    }
    if (row->basis == RECORDED_UNCONFIRMED) {
        m->has_unconfirmed[row->day] = true;
        return;
    }
    for (size_t side = 0; side < 2; side++) {
        const i128 tokens = side == 0 ? prompt : row->tokens[SKU_OUTPUT];

        m->tokens[side].recorded += tokens;
        m->tokens[side].spare_days[row->day] -= tokens;
    }
    m->has_units =
        m->has_units || (prompt + row->tokens[SKU_OUTPUT] == 0 && row->pusd > row->fee_pusd);
}

static void variance_match_rows(struct variance_work *w)
{
    for (const struct recorded_row *row = w->ledger->rows; row != NULL; row = row->next) {
        if (row->tier == SKU_PRIORITY && w->bill->omits_priority) {
            struct variance_line *line = variance_line(
                w, &(struct variance_line){.cause = VARIANCE_UNREPORTED,
                                           .model = row->model,
                                           .detail = "Priority Tier is not in the cost report"});
            const i128 pusd = row->place == RECORDED_INSIDE ? row->pusd : 0;

            variance_line_add(line, row->day, -pusd);
            variance_line_share(w, line, row->team, row->provider, pusd);
            continue;
        }
        variance_add_row(
            w, variance_model(w, variance_key(w, row->model), VARIANCE_MODEL, row->model), row);
        if (row->fee_pusd != 0 && row->basis != RECORDED_UNCONFIRMED) {
            variance_add_row(w, variance_tools(w), row);
        }
    }
}

static bool variance_takes(const struct variance_model *m, const struct billed_item *billed)
{
    if (billed->kind == SKU_OTHER) {
        return m->has_units;
    }
    return billed->kind < SKU_TOKEN_KINDS &&
           (m->group == VARIANCE_MODEL || m->tokens[0].recorded + m->tokens[1].recorded > 0);
}

static void variance_add_item(struct variance_model *m, struct variance_item *item)
{
    item->model = m;
    item->next_in_model = m->items;
    m->items = item;
}

static void variance_match_items(struct variance_work *w)
{
    const struct billed_item *billed;

    for (size_t i = 0; (billed = billed_next(w->bill, &i)) != NULL;) {
        struct variance_model *m = strmap_get(&w->models, sku_key_of(billed->model, w->arena));

        w->items = arena_dup(w->arena, &(struct variance_item){.next = w->items, .billed = billed},
                             sizeof *w->items);
        if (billed->kind == SKU_TOOL) {
            variance_add_item(variance_tools(w), w->items);
        } else if (m != NULL && variance_takes(m, billed)) {
            variance_add_item(m, w->items);
        }
    }
}

/* Whether the bill should have the model by now, but has nothing of that name. */
static bool variance_is_missing(const struct variance_work *w, const struct variance_model *m)
{
    for (const struct variance_row *at = m->rows;
         m->group == VARIANCE_MODEL && m->items == NULL && at != NULL; at = at->next) {
        if (at->recorded->place == RECORDED_INSIDE && at->recorded->basis != RECORDED_UNCONFIRMED &&
            at->recorded->day < w->n_days_settled) {
            return true;
        }
    }
    return false;
}

static const char *variance_list(const struct variance_work *w, const struct strmap *names)
{
    const struct strmap_entry *e;
    const char *list = "";

    for (size_t i = 0, n = 0; n <= VARIANCE_NAMES_SHOWN && (e = strmap_next(names, &i)) != NULL;
         n++) {
        const struct slice name =
            n < VARIANCE_NAMES_SHOWN ? slice_of(e->key, e->key_n) : SLICE("...");

        list = arena_printf(w->arena, "%s%s%.*s", list, n > 0 ? ", " : "", SLICE_FMT(name));
    }
    return list;
}

/* A deployment can have any name. If both sides have models that the other lacks, they may be the
 * same, so calling the vendor's outside traffic would be a guess. They are compared as one. */
static void variance_match_rest(struct variance_work *w)
{
    struct variance_model *pool = arena_zalloc(w->arena, sizeof *pool);
    struct strmap ours, theirs;
    const struct strmap_entry *e;

    *pool =
        (struct variance_model){.group = VARIANCE_UNMATCHED, .name = SLICE("(unmatched models)")};
    strmap_init(&ours);
    strmap_init(&theirs);
    for (size_t i = 0; (e = strmap_next(&w->models, &i)) != NULL;) {
        struct variance_model *m = e->value;

        if (variance_is_missing(w, m)) {
            (void)strmap_put(&ours, m->name, m);
            for (const struct variance_row *at = m->rows; at != NULL; at = at->next) {
                variance_add_row(w, pool, at->recorded);
            }
        }
    }
    for (struct variance_item *item = w->items; item != NULL; item = item->next) {
        if (item->model == NULL && variance_takes(pool, item->billed)) {
            (void)strmap_put(&theirs, item->billed->model, item);
            variance_add_item(pool, item);
        }
    }
    if (pool->items != NULL) {
        for (size_t i = 0; (e = strmap_next(&ours, &i)) != NULL;) {
            (void)strmap_remove(&w->models, variance_key(w, slice_of(e->key, e->key_n)));
        }
        (void)strmap_put(&w->models, VARIANCE_UNMATCHED_KEY, pool);
        billed_note(w->bill,
                    arena_printf(w->arena,
                                 "Only the ledger has %s, and only the bill has %s. Pair them "
                                 "with --alias NAME=MODEL.",
                                 variance_list(w, &ours), variance_list(w, &theirs)));
    }
    strmap_deinit(&ours);
    strmap_deinit(&theirs);
}

/* --- lines that belong to no model of the ledger --- */

/* A line for what is not compared with the ledger. */
static struct variance_line *variance_add_charge(struct variance_work *w,
                                                 const struct billed_item *b)
{
    static const enum variance_cause causes[BILLED_CATEGORIES] = {VARIANCE_OTHER, VARIANCE_PURCHASE,
                                                                  VARIANCE_TAX, VARIANCE_CREDIT};
    const struct slice payer = w->options->payers[b->category];
    struct variance_line *line = variance_line(
        w, &(struct variance_line){.cause = causes[b->category],
                                   .detail = b->model.n > 0 ? arena_strdup(w->arena, b->model)
                                                            : "charges without a name"});

    variance_line_add(line, b->day, b->pusd);
    if (b->category != BILLED_USE && line->shares == NULL &&
        !slice_eq(payer, SLICE(VARIANCE_BY_USE))) {
        variance_line_share(w, line, payer.n > 0 ? payer : SLICE(""), SLICE(""), 1);
    }
    return line;
}

/* The bill's other models are compared with an empty ledger, which divides them by API key. */
static void variance_explain_unrecorded(struct variance_work *w)
{
    for (struct variance_item *item = w->items; item != NULL; item = item->next) {
        const struct billed_item *b = item->billed;

        if (item->model != NULL) {
            continue;
        }
        if (b->kind < SKU_TOKEN_KINDS) {
            const struct slice key =
                slice_str(arena_join(w->arena, SLICE("  "), sku_key_of(b->model, w->arena)));

            variance_add_item(variance_model(w, key, VARIANCE_MODEL, b->model), item);
        } else if (item->is_foreign && b->kind == SKU_OTHER) {
            variance_line_add(variance_line_outside(w, b->model, item), b->day, b->pusd);
        } else {
            (void)variance_add_charge(w, b);
        }
    }
}

/* The lines so far compare the bill with the usage of its own period. These lead from that usage
 * to the month's books. */
static void variance_explain_books(struct variance_work *w)
{
    const struct recorded *ledger = w->ledger;
    const char *why =
        ledger->is_shifted
            ? arena_printf(w->arena, "the vendor's month is not the month in %s", ledger->zone)
            : "usage that is booked in another month, or not yet";
    struct variance_line *period =
        variance_line(w, &(struct variance_line){.cause = VARIANCE_PERIOD, .detail = why});
    struct variance_line *late = variance_line(
        w, &(struct variance_line){.cause = VARIANCE_PERIOD,
                                   .detail = "late charges that an earlier invoice has billed"});
    struct variance_line *presumed = variance_line(
        w, &(struct variance_line){.cause = VARIANCE_PRESUMED,
                                   .detail = "charged after a crash, for no known request"});

    for (const struct recorded_row *row = ledger->rows; row != NULL; row = row->next) {
        if (row->place == RECORDED_INSIDE && !w->bill->is_total_only) {
            period->pusd += row->pusd;
            variance_line_share(w, period, row->team, row->provider, row->pusd);
        }
    }
    for (const struct recorded_use *use = ledger->uses; use != NULL; use = use->next) {
        struct variance_line *line = use->is_late ? late : period;

        if (use->is_late || !w->bill->is_total_only) {
            line->pusd -= use->pusd;
            variance_line_share(w, line, use->team, use->provider, -use->pusd);
        }
    }
    presumed->pusd = -ledger->presumed_pusd;
    variance_line_share(w, presumed, SLICE(""), SLICE(""), 1);
}

/* Lets presumed and estimated amounts take their part of @rest. If it is
 * still a shortfall, nothing is left of the estimates, so only reported cost shares it. */
static void variance_explain_difference(struct variance_work *w, struct variance_line *rest)
{
    rest->pusd = variance_unsure_take(w, rest->pusd);
    for (const struct recorded_use *use = w->ledger->uses;
         rest->pusd < 0 && w->estimates != NULL && use != NULL; use = use->next) {
        if (!use->is_late) {
            variance_line_share(w, rest, use->team, use->provider,
                                i128_max(use->pusd - use->unconfirmed_pusd, 0));
        }
    }
}

/* What the invoice has beyond the report is first of all what the report is known to omit. */
static void variance_explain_total(struct variance_work *w)
{
    struct variance_line beyond = {.cause = VARIANCE_UNEXPLAINED,
                                   .detail = "the invoice differs from the vendor's figures",
                                   .pusd = w->options->total_pusd - w->bill->pusd};
    const struct strmap_entry *e;

    for (size_t i = 0; beyond.pusd > 0 && (e = strmap_next(&w->lines, &i)) != NULL;) {
        const struct variance_line *line = e->value;

        for (const struct variance_share *s = line->shares;
             line->cause == VARIANCE_UNREPORTED && s != NULL; s = s->next) {
            beyond.cause = VARIANCE_UNREPORTED;
            beyond.detail = "on the invoice, but not in the cost report";
            variance_line_share(w, &beyond, s->team, s->provider, s->weight);
        }
    }
    if (beyond.cause == VARIANCE_UNEXPLAINED) {
        variance_explain_difference(w, &beyond);
    }
    (void)variance_line(w, &beyond);
}

/* The books have the estimates, but only usage knows how many requests they are of. */
static void variance_find_estimates(struct variance_work *w)
{
    for (const struct recorded_use *use = w->ledger->uses; use != NULL; use = use->next) {
        if (!use->is_late) {
            variance_unsure_add(w, (struct variance_estimate){NULL, use->team, use->provider,
                                                              .pusd = use->unconfirmed_pusd});
        }
    }
    for (const struct recorded_row *row = w->ledger->rows; row != NULL; row = row->next) {
        if (row->place == RECORDED_INSIDE) {
            variance_unsure_add(w, (struct variance_estimate){NULL, row->team, row->provider,
                                                              .room_pusd = row->room_pusd});
        }
    }
}

/* Without the vendor's figures, or once an earlier invoice has the ledger's use, there is nothing
 * to compare by model. A model's charges go to its users, and the rest is one difference. */
static void variance_explain_sums(struct variance_work *w)
{
    const bool is_additional = w->options->is_additional;
    struct variance_line rest = {
        .cause = is_additional ? VARIANCE_OTHER : VARIANCE_UNEXPLAINED,
        .detail = is_additional ? "a further invoice" : "the invoice is known only by its total",
        .pusd = w->options->has_total ? w->options->total_pusd - w->bill->pusd : 0};
    const struct billed_item *b;
    struct strmap charged; /* From a model's key to its line. */

    strmap_init(&charged);
    for (size_t i = 0; (b = billed_next(w->bill, &i)) != NULL;) {
        struct variance_line *line = variance_add_charge(w, b);

        if (b->kind < SKU_TOKEN_KINDS) {
            (void)strmap_put(&charged, sku_key_of(b->model, w->arena), line);
        }
    }
    for (const struct recorded_use *use = w->ledger->uses; use != NULL; use = use->next) {
        struct variance_line *line = strmap_get(&charged, variance_key(w, use->model));

        if (line != NULL && !use->is_late) {
            variance_line_share(w, line, use->team, use->provider, i128_max(use->pusd, 0));
        }
        rest.pusd -= is_additional || use->is_late ? 0 : use->pusd;
    }
    strmap_deinit(&charged);
    if (!is_additional) {
        variance_find_estimates(w);
        variance_explain_difference(w, &rest);
        variance_explain_books(w);
    }
    (void)variance_line(w, &rest);
}

static void variance_explain_models(struct variance_work *w)
{
    const struct strmap_entry *e;

    variance_match_rows(w);
    variance_match_items(w);
    variance_match_rest(w);
    variance_keys_find(w);
    variance_explain_unrecorded(w);
    for (size_t i = 0; (e = strmap_next(&w->models, &i)) != NULL;) {
        variance_model_explain(w, e->value);
    }
    variance_explain_books(w);
    if (w->options->has_total) {
        variance_explain_total(w);
    }
}

static int variance_order(const void *a, const void *b)
{
    const struct variance_line *x = *(struct variance_line *const *)a,
                               *y = *(struct variance_line *const *)b;
    int order = (int)x->cause - (int)y->cause;

    if (order == 0 && exact_abs(x->pusd) != exact_abs(y->pusd)) {
        order = exact_abs(x->pusd) > exact_abs(y->pusd) ? -1 : 1;
    }
    order = order != 0 ? order : slice_cmp(x->model, y->model);
    order = order != 0 ? order : slice_cmp(x->api_key, y->api_key);
    return order != 0 ? order : strcmp(x->detail, y->detail);
}

static void variance_finish(struct variance_work *w, struct variance *v)
{
    struct variance_line *rounding = variance_line(
        w, &(struct variance_line){.cause = VARIANCE_ROUNDING, .detail = "fractions of cents"});
    struct variance_line all = {.shares = NULL};
    const struct strmap_entry *e;

    v->lines = (struct variance_line **)arena_alloc(w->arena, w->lines.n_live *
                                                                  sizeof(struct variance_line *));
    rounding->pusd = v->billed_pusd - v->ledger_pusd;
    for (size_t i = 0; (e = strmap_next(&w->lines, &i)) != NULL;) {
        struct variance_line *line = e->value;

        if (line != rounding) {
            line->pusd = exact_round(line->pusd, EXACT_CENT);
            rounding->pusd -= line->pusd;
        }
        if (line->pusd != 0) { /* The rounding is the last line, so it is final here. */
            v->lines[v->n_lines++] = line;
        }
    }
    qsort((void *)v->lines, v->n_lines, sizeof(struct variance_line *), variance_order);
    for (const struct recorded_use *use = w->ledger->uses; use != NULL; use = use->next) {
        variance_line_share(w, &all, use->team, use->provider,
                            use->is_late ? 0 : i128_max(use->pusd, 0));
    }
    v->everyone = all.shares;
}

void variance_explain(struct billed *bill, const struct recorded *ledger,
                      const struct variance_options *options, struct variance *ret)
{
    struct variance_work w = {.bill = bill,
                              .ledger = ledger,
                              .options = options,
                              .arena = &bill->arena,
                              .n_days = billed_day(bill, bill->end_ms) + 1,
                              .has_days = !bill->lacks_days && !ledger->has_own_days &&
                                          !bill->is_total_only};

    w.n_days_settled =
        options->settled_ms < bill->end_ms ? billed_day(bill, options->settled_ms) : w.n_days;
    w.n_days_settled = MIN(w.n_days_settled, bill->n_days_covered);
    memcpy(w.presumed_days, ledger->presumed_days, sizeof w.presumed_days);
    strmap_init(&w.models);
    strmap_init(&w.lines);
    if (options->is_additional || bill->is_total_only) {
        variance_explain_sums(&w);
    } else {
        variance_explain_models(&w);
    }
    *ret = (struct variance){.billed_pusd = exact_round(
                                 options->has_total ? options->total_pusd : bill->pusd, EXACT_CENT),
                             .ledger_pusd = options->is_additional ? 0 : ledger->pusd,
                             .has_days = w.has_days};
    variance_finish(&w, ret);
    strmap_deinit(&w.models);
    strmap_deinit(&w.lines);
}
