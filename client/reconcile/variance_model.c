/* One model's difference has two parts. The ledger's tokens at the vendor's prices, less their
 * recorded cost, is a difference in price. The rest is a difference in volume. */
#include "base/mem.h"
#include "client/reconcile/variance_i.h"

#define VARIANCE_MILLION     1000000
#define VARIANCE_ANY_KIND    SKU_TOKEN_KINDS /* A cost that cannot be split by kind of token. */
#define VARIANCE_PRICES      (SKU_TOKEN_KINDS + 1)
#define VARIANCE_FIT_PARTS   1000 /* Today's prices fit a recorded cost to one part in so many. */
#define VARIANCE_UNIT_FACTOR 300  /* Counts that differ so much, for like money, differ in unit. */

struct variance_sum {
    i128 tokens, pusd;
};

/* The sums of the rows that the vendor bills above their cost, and of those below it. */
struct variance_gaps {
    i128 more_pusd, less_pusd;
};

struct variance_price {
    struct variance_gaps gaps[BILLED_DAYS][SKU_TIERS];
    i128 tokens, billed_pusd, recorded_pusd;
    struct variance_line line;
};

struct variance_state {
    struct variance_work *w;
    const struct variance_model *m;
    /* The vendor's sums: by day, tier and kind, and then over the cells that have a price. */
    struct variance_sum cells[BILLED_DAYS][SKU_TIERS][SKU_TOKEN_KINDS];
    struct variance_sum tiers[SKU_TIERS][SKU_TOKEN_KINDS], kinds[SKU_TOKEN_KINDS];
    bool has_tier[SKU_TIERS], has_kind[SKU_TOKEN_KINDS];
    bool counts_tokens;                    /* Otherwise only money can be compared. */
    bool is_mixed[BILLED_DAYS][SKU_TIERS]; /* Today's prices do not give the recorded cost. */
    struct variance_price prices[VARIANCE_PRICES];
    i128 volume[BILLED_DAYS], unconfirmed[BILLED_DAYS], room[BILLED_DAYS];
    i128 within[BILLED_DAYS], beyond[BILLED_DAYS]; /* What was billed of those two. */
    i128 reported_pusd, may_be_billed_pusd, may_be_unbilled_pusd;
};

static i128 variance_row_cost(const struct variance_state *s, const struct recorded_row *row)
{
    if (s->m->group == VARIANCE_TOOLS) {
        return row->fee_pusd;
    }
    return row->basis == RECORDED_UNCONFIRMED ? row->pusd : row->pusd - row->fee_pusd;
}

static bool variance_row_is_reported(const struct recorded_row *row)
{
    return row->place == RECORDED_INSIDE && row->basis != RECORDED_UNCONFIRMED;
}

static i128 variance_total(const i128 *values, size_t n)
{
    i128 sum = 0;

    for (size_t i = 0; i < n; i++) {
        sum += values[i];
    }
    return sum;
}

/* --- the vendor's prices --- */

/* A foreign key's own cost is known, and says nothing about the gateway's traffic. */
static bool variance_is_apart(const struct variance_item *item)
{
    return item->is_foreign && item->billed->pusd != 0 &&
           (item->billed->tokens > 0 || item->billed->kind >= SKU_TOKEN_KINDS);
}

static enum sku_tier variance_tier(const struct variance_state *s, enum sku_tier tier)
{
    return s->has_tier[tier] ? tier : SKU_STANDARD;
}

static void variance_sum_add(struct variance_sum *to, i128 tokens, i128 pusd)
{
    to->tokens += tokens;
    to->pusd += pusd;
}

static void variance_sum_bill(struct variance_state *s)
{
    struct variance_sum by_tier[SKU_TIERS] = {{0}};
    const struct variance_item *item;

    for (item = s->m->items; item != NULL; item = item->next_in_model) {
        if (!variance_is_apart(item)) {
            variance_sum_add(&by_tier[item->billed->tier], item->billed->tokens,
                             item->billed->pusd);
        }
    }
    for (enum sku_tier tier = 0; tier < SKU_TIERS; tier++) {
        s->has_tier[tier] = by_tier[tier].tokens > 0 && by_tier[tier].pusd > 0;
    }
    for (item = s->m->items; item != NULL; item = item->next_in_model) {
        const struct billed_item *b = item->billed;

        s->volume[b->day] += b->pusd;
        if (b->kind < SKU_TOKEN_KINDS && !variance_is_apart(item)) {
            variance_sum_add(&s->cells[b->day][variance_tier(s, b->tier)][b->kind], b->tokens,
                             b->pusd);
            s->has_kind[b->kind] = s->has_kind[b->kind] || b->tokens > 0;
        }
    }
    for (unsigned day = 0; day < BILLED_DAYS; day++) {
        for (size_t i = 0; i < (size_t)SKU_TIERS * SKU_TOKEN_KINDS; i++) {
            const size_t tier = i / SKU_TOKEN_KINDS, kind = i % SKU_TOKEN_KINDS;
            const struct variance_sum cell = s->cells[day][tier][kind];

            if (cell.tokens > 0 && cell.pusd > 0) {
                variance_sum_add(&s->tiers[tier][kind], cell.tokens, cell.pusd);
                variance_sum_add(&s->kinds[kind], cell.tokens, cell.pusd);
            }
        }
    }
}

/* Returns what the vendor bills for @tokens, at the nearest price that its bill shows. */
static i128 variance_worth(const struct variance_state *s, unsigned day, enum sku_tier tier,
                           enum sku_kind kind, i128 tokens)
{
    const enum sku_kind as = s->has_kind[kind] || kind == SKU_OUTPUT ? kind : SKU_INPUT;
    const struct variance_sum *rate = &s->cells[day][variance_tier(s, tier)][as];

    if (rate->tokens == 0 || rate->pusd == 0) {
        rate = &s->tiers[variance_tier(s, tier)][as];
    }
    if (rate->tokens == 0) {
        rate = &s->kinds[as];
    }
    return exact_scale(tokens, rate->pusd, rate->tokens);
}

static bool variance_counts_tokens(const struct variance_state *s)
{
    const i128 prompt = s->m->tokens[0].recorded, output = s->m->tokens[1].recorded;
    struct variance_sum all = {0};

    for (const struct variance_item *item = s->m->items; item != NULL; item = item->next_in_model) {
        if (item->billed->is_uncounted) {
            return false;
        }
    }
    for (enum sku_kind kind = 0; kind < SKU_TOKEN_KINDS; kind++) {
        variance_sum_add(&all, s->kinds[kind].tokens, s->kinds[kind].pusd);
    }
    if (s->m->group != VARIANCE_MODEL || all.tokens == 0 ||
        (prompt > 0 && !s->has_kind[SKU_INPUT]) || (output > 0 && !s->has_kind[SKU_OUTPUT]) ||
        (prompt + output == 0 && s->reported_pusd > 0)) {
        return false;
    }
    /* A file may count in thousands without saying so. */
    return !(all.tokens * VARIANCE_UNIT_FACTOR < prompt + output &&
             all.pusd * 10 > s->reported_pusd) &&
           !(all.tokens > (prompt + output) * VARIANCE_UNIT_FACTOR &&
             all.pusd < s->reported_pusd * 10);
}

static void variance_take_foreign(struct variance_state *s)
{
    for (const struct variance_item *item = s->m->items; item != NULL; item = item->next_in_model) {
        const struct billed_item *b = item->billed;
        i128 pusd = b->pusd;

        if (!item->is_foreign) {
            continue;
        }
        if (!variance_is_apart(item)) {
            pusd = b->kind < SKU_TOKEN_KINDS
                       ? variance_worth(s, b->day, b->tier, b->kind, b->tokens)
                       : 0;
        }
        variance_line_add(variance_line_outside(
                              s->w, s->m->group == VARIANCE_MODEL ? s->m->name : b->model, item),
                          b->day, pusd);
        s->volume[b->day] -= pusd;
    }
}

/* --- price --- */

/* The ledger has no cost by kind of token. Today's prices split it, if they give the same total,
 * before or after a discount. */
static bool variance_split(const struct recorded_row *row, i128 ret[SKU_TOKEN_KINDS])
{
    const i128 paid = row->pusd - row->fee_pusd - row->write_pusd;
    const i128 listed = exact_scale(paid, row->list_pusd, row->pusd);
    i128 today;

    for (enum sku_kind kind = 0; kind < SKU_TOKEN_KINDS; kind++) {
        ret[kind] = row->prices != NULL
                        ? exact_scale(row->tokens[kind], row->prices[kind], VARIANCE_MILLION)
                        : 0;
    }
    today = variance_total(ret, SKU_TOKEN_KINDS);
    ret[SKU_CACHE_READ] = exact_scale(ret[SKU_CACHE_READ], paid, today);
    ret[SKU_OUTPUT] = exact_scale(ret[SKU_OUTPUT], paid, today);
    ret[SKU_INPUT] = paid - ret[SKU_CACHE_READ] - ret[SKU_OUTPUT];
    ret[SKU_CACHE_WRITE] = row->write_pusd;
    return paid == 0 || exact_abs(today - paid) <= paid / VARIANCE_FIT_PARTS ||
           (today > 0 && exact_abs(today - listed) <= listed / VARIANCE_FIT_PARTS);
}

/* For each of s->prices: what the vendor bills for @row, and how far that is above its cost. */
static void variance_price_gaps(const struct variance_state *s, const struct recorded_row *row,
                                i128 ret_worth[VARIANCE_PRICES], i128 ret_gaps[VARIANCE_PRICES])
{
    const bool is_mixed = s->is_mixed[row->day][variance_tier(s, row->tier)];
    i128 costs[SKU_TOKEN_KINDS];

    (void)variance_split(row, costs);
    for (size_t i = 0; i < VARIANCE_PRICES; i++) {
        ret_worth[i] = ret_gaps[i] = 0;
    }
    for (enum sku_kind kind = 0; kind < SKU_TOKEN_KINDS; kind++) {
        const size_t i = is_mixed ? VARIANCE_ANY_KIND : kind;
        const i128 worth = variance_worth(s, row->day, row->tier, kind, row->tokens[kind]);

        ret_worth[i] += worth;
        ret_gaps[i] += worth - costs[kind];
    }
}

/* A bill without days has one average price for the whole month. */
static struct variance_gaps *variance_gaps_of(struct variance_state *s,
                                              const struct recorded_row *row, size_t price)
{
    return &s->prices[price]
                .gaps[s->w->bill->lacks_days ? 0 : row->day][variance_tier(s, row->tier)];
}

static void variance_price_row(struct variance_state *s, const struct recorded_row *row)
{
    i128 worth[VARIANCE_PRICES], gaps[VARIANCE_PRICES];

    variance_price_gaps(s, row, worth, gaps);
    for (size_t i = 0; i < VARIANCE_PRICES; i++) {
        struct variance_price *p = &s->prices[i];
        struct variance_gaps *sum = variance_gaps_of(s, row, i);

        p->tokens += i < SKU_TOKEN_KINDS && (worth[i] != 0 || gaps[i] != 0) ? row->tokens[i] : 0;
        p->billed_pusd += worth[i];
        p->recorded_pusd += worth[i] - gaps[i];
        *(gaps[i] > 0 ? &sum->more_pusd : &sum->less_pusd) += gaps[i];
        variance_line_add(&p->line, row->day, gaps[i]);
        s->volume[row->day] -= worth[i];
    }
}

/* The vendor's price is an average, so rows may differ from it in both directions without being
 * wrong. Only the net difference of a day and tier is booked, to the rows that differ that way. */
static void variance_share_row(struct variance_state *s, const struct recorded_row *row)
{
    i128 worth[VARIANCE_PRICES], gaps[VARIANCE_PRICES];

    variance_price_gaps(s, row, worth, gaps);
    for (size_t i = 0; i < VARIANCE_PRICES; i++) {
        const struct variance_gaps *sum = variance_gaps_of(s, row, i);
        const i128 net = sum->more_pusd + sum->less_pusd;

        if ((gaps[i] > 0) == (net > 0)) {
            variance_line_share(
                s->w, &s->prices[i].line, row->team, row->provider,
                exact_scale(gaps[i], net, net > 0 ? sum->more_pusd : sum->less_pusd));
        }
    }
}

static bool variance_row_is_priced(const struct variance_state *s, const struct recorded_row *row)
{
    return variance_row_is_reported(row) && s->counts_tokens &&
           variance_total(row->tokens, SKU_TOKEN_KINDS) > 0;
}

static const char *variance_rate_text(const struct variance_state *s, i128 pusd, i128 tokens)
{
    char text[AMOUNT_TEXT_BYTES];
    const i128 rate = exact_scale(i128_min(pusd, EXACT_PUSD_MAX), VARIANCE_MILLION, tokens);

    return arena_strdup(s->w->arena, slice_str(amount_text(exact_round(rate, EXACT_CENT / 100),
                                                           EXACT_DECIMALS, text)));
}

static const char *variance_price_detail(const struct variance_state *s, size_t kind)
{
    const struct variance_price *p = &s->prices[kind];
    const char *text = "billed per million tokens:";

    if (kind != VARIANCE_ANY_KIND) {
        return arena_printf(s->w->arena, "%s: billed %s per million tokens, recorded %s",
                            sku_kind_name((enum sku_kind)kind),
                            variance_rate_text(s, p->billed_pusd, p->tokens),
                            variance_rate_text(s, p->recorded_pusd, p->tokens));
    }
    for (enum sku_kind k = 0; k < SKU_TOKEN_KINDS; k++) {
        if (s->kinds[k].tokens > 0) {
            text = arena_printf(s->w->arena, "%s %s %s", text, sku_kind_name(k),
                                variance_rate_text(s, s->kinds[k].pusd, s->kinds[k].tokens));
        }
    }
    return text;
}

static void variance_explain_price(struct variance_state *s)
{
    const struct variance_row *at;
    i128 costs[SKU_TOKEN_KINDS], total = 0;

    for (at = s->m->rows; at != NULL; at = at->next) {
        const struct recorded_row *row = at->recorded;

        if (variance_row_is_reported(row) && !variance_split(row, costs)) {
            s->is_mixed[row->day][variance_tier(s, row->tier)] = true;
        }
    }
    for (at = s->m->rows; at != NULL; at = at->next) {
        const struct recorded_row *row = at->recorded;

        if (variance_row_is_priced(s, row)) {
            variance_price_row(s, row);
        } else if (variance_row_is_reported(row)) {
            s->volume[row->day] -= variance_row_cost(s, row);
        }
    }
    for (at = s->m->rows; at != NULL; at = at->next) {
        if (variance_row_is_priced(s, at->recorded)) {
            variance_share_row(s, at->recorded);
        }
    }
    for (size_t kind = 0; kind <= VARIANCE_ANY_KIND; kind++) {
        total += s->prices[kind].line.pusd;
    }
    /* The parts of a correct total can differ, where the vendor's prices are averages. */
    for (size_t kind = 0; kind <= VARIANCE_ANY_KIND && exact_round(total, EXACT_CENT) != 0;
         kind++) {
        struct variance_line *line = &s->prices[kind].line;

        line->cause = VARIANCE_PRICE;
        line->model = s->m->name;
        line->token_kind = kind != VARIANCE_ANY_KIND ? sku_kind_name((enum sku_kind)kind) : NULL;
        line->detail = variance_price_detail(s, kind);
        (void)variance_line(s->w, line);
    }
}

/* --- volume --- */

/* Returns a line that is shared by the cost of the model's reported requests. */
static struct variance_line *variance_model_line(struct variance_state *s,
                                                 enum variance_cause cause, const char *detail)
{
    struct variance_line *line = variance_line(
        s->w, &(struct variance_line){.cause = cause, .model = s->m->name, .detail = detail});

    for (const struct variance_row *at = s->m->rows; at != NULL; at = at->next) {
        const struct recorded_row *row = at->recorded;

        if (variance_row_is_reported(row)) {
            variance_line_share(s->w, line, row->team, row->provider,
                                i128_max(variance_row_cost(s, row), 0));
        }
    }
    return line;
}

static void variance_move(struct variance_state *s, struct variance_line *line, unsigned day,
                          i128 pusd)
{
    variance_line_add(line, day, pusd);
    s->volume[day] -= pusd;
}

static i128 variance_rest(const struct variance_state *s)
{
    return variance_total(s->volume, BILLED_DAYS);
}

/* Returns how much of the excess can have arisen on @day. */
static i128 variance_excess(const struct variance_state *s, unsigned day)
{
    const i128 rest = variance_rest(s);

    return i128_max(0, s->w->has_days ? i128_min(rest, s->volume[day]) : rest);
}

/* The day before counts too, because a request can start on one day and be billed on the next. */
static void variance_explain_pending(struct variance_state *s)
{
    const unsigned first = s->w->n_days_settled, before = first - (first > 0);
    i128 lacking = variance_total(s->volume + before, BILLED_DAYS - before);
    struct variance_line *line = NULL;

    for (unsigned day = s->w->n_days; day-- > first && lacking < 0;) {
        const i128 pusd = i128_max(lacking, i128_min(s->volume[day], 0));

        line = line != NULL
                   ? line
                   : variance_model_line(s, VARIANCE_PENDING, "not in the vendor's figures yet");
        variance_move(s, line, day, pusd);
        lacking -= pusd;
    }
}

/* Takes up to @most of each day out of the excess, and stores it in @ret. */
static void variance_take_excess(struct variance_state *s, const i128 *most, i128 *ret)
{
    for (unsigned day = 0; day < s->w->n_days; day++) {
        ret[day] = i128_min(most[day], variance_excess(s, day));
        s->volume[day] -= ret[day];
    }
}

/* Returns the part of @amounts that falls to @weight, which is one of the @weights of @day. */
static i128 variance_day_part(const struct variance_state *s, const i128 *amounts,
                              const i128 *weights, unsigned day, i128 weight)
{
    const unsigned first = s->w->has_days ? day : 0, n = s->w->has_days ? 1 : BILLED_DAYS;
    const i128 all = variance_total(weights + first, n);

    return all > 0 ? exact_scale(variance_total(amounts + first, n), weight, all) : 0;
}

/* The ledger has estimates for these requests, and the excess is what they really cost. */
static void variance_explain_unconfirmed(struct variance_state *s)
{
    const i128 recorded = variance_total(s->unconfirmed, BILLED_DAYS);
    struct variance_line line = {.cause = VARIANCE_UNCONFIRMED, .model = s->m->name};
    char texts[2][AMOUNT_TEXT_BYTES];

    for (unsigned day = 0; day < s->w->n_days; day++) {
        variance_line_add(&line, day, s->within[day] + s->beyond[day] - s->unconfirmed[day]);
    }
    for (const struct variance_row *at = s->m->rows; at != NULL; at = at->next) {
        const struct recorded_row *row = at->recorded;

        if (row->place == RECORDED_INSIDE && row->basis == RECORDED_UNCONFIRMED) {
            const i128 billed =
                variance_day_part(s, s->within, s->unconfirmed, row->day, row->pusd) +
                variance_day_part(s, s->beyond, s->room, row->day, row->room_pusd);

            variance_line_share(s->w, &line, row->team, row->provider, billed - row->pusd);
            variance_unsure_add(s->w,
                                (struct variance_estimate){NULL, row->team, row->provider, billed,
                                                           row->pusd + row->room_pusd - billed});
        }
    }
    line.detail = arena_printf(s->w->arena, "interrupted requests: billed %s, recorded %s",
                               exact_cents(recorded + line.pusd, false, texts[0]),
                               exact_cents(recorded, false, texts[1]));
    (void)variance_line(s->w, &line);
}

/* A crash is charged when the node is back, which may be on the next day. */
static void variance_explain_presumed(struct variance_state *s)
{
    for (unsigned i = 0; i + 1 < 2 * s->w->n_days; i++) {
        const unsigned day = i / 2;
        i128 *presumed = &s->w->presumed_days[day + i % 2];
        const i128 pusd = i128_min(*presumed, variance_excess(s, day));

        if (pusd > 0) {
            const struct variance_line like = {.cause = VARIANCE_PRESUMED,
                                               .model = s->m->name,
                                               .detail = "billed for requests that a crash lost"};

            variance_move(s, variance_line(s->w, &like), day, pusd);
            *presumed -= pusd;
            s->w->presumed_billed_pusd += pusd;
        }
    }
}

static void variance_explain_edges(struct variance_state *s)
{
    const i128 pusd =
        i128_max(-s->may_be_unbilled_pusd, i128_min(variance_rest(s), s->may_be_billed_pusd));

    if (pusd != 0) {
        variance_model_line(s, VARIANCE_PERIOD, "estimate: hours at the edge of the vendor's month")
            ->pusd += pusd;
        s->volume[0] -= pusd;
    }
}

static void variance_explain_rest(struct variance_state *s)
{
    const i128 rest = variance_rest(s);
    const char *detail = "billed differently, and the tokens cannot be compared";
    struct variance_line *line;

    if (s->m->items == NULL) {
        detail = "recorded, but not on the bill";
    } else if (s->counts_tokens) {
        detail = "the vendor counts fewer tokens";
    } else if (s->m->group == VARIANCE_TOOLS) {
        detail = "the fees differ";
    }
    if (rest > 0 && s->m->rows == NULL) {
        line = variance_line_outside(s->w, s->m->name, NULL);
    } else if (rest > 0 && s->counts_tokens) {
        /* Only a hard budget in dollars makes a node record its requests before they end. */
        line = variance_line(s->w, &(struct variance_line){
                                       .cause = VARIANCE_OUTSIDE,
                                       .model = s->m->name,
                                       .detail = "bypassed the gateway, or was lost in a crash"});
    } else if (s->m->items != NULL && slice_eq(s->m->name, SLICE(SKU_CAPACITY))) {
        line = variance_model_line(s, VARIANCE_PRICE, "differs from flat_usd_per_hour");
    } else {
        line = variance_model_line(s, VARIANCE_UNEXPLAINED, detail);
    }
    for (unsigned day = 0; day < BILLED_DAYS; day++) {
        variance_move(s, line, day, s->volume[day]);
    }
}

static void variance_sum_ledger(struct variance_state *s)
{
    for (const struct variance_row *at = s->m->rows; at != NULL; at = at->next) {
        const struct recorded_row *row = at->recorded;
        const i128 pusd = variance_row_cost(s, row);

        if (row->place == RECORDED_MAY_BE_BILLED) {
            s->may_be_billed_pusd += pusd;
        } else if (row->place == RECORDED_MAY_BE_UNBILLED) {
            s->may_be_unbilled_pusd += pusd;
        } else if (row->basis == RECORDED_UNCONFIRMED) {
            s->unconfirmed[row->day] += pusd;
            s->room[row->day] += row->room_pusd;
        } else {
            s->reported_pusd += pusd;
        }
    }
}

void variance_model_explain(struct variance_work *w, const struct variance_model *m)
{
    struct variance_state *s = mem_zalloc(sizeof *s);

    s->w = w;
    s->m = m;
    variance_sum_bill(s);
    variance_sum_ledger(s);
    s->counts_tokens = variance_counts_tokens(s);
    variance_take_foreign(s);
    variance_explain_price(s);
    variance_explain_pending(s);
    variance_take_excess(s, s->unconfirmed, s->within);
    variance_explain_presumed(s);
    variance_explain_edges(s);
    variance_take_excess(s, s->room, s->beyond);
    variance_explain_unconfirmed(s);
    variance_explain_rest(s);
    mem_free(s);
}
