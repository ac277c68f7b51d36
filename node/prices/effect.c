#include "node/prices/effect.h"

#include <stdlib.h>

#include "node/gov/view/models/view_rates.h"
#include "node/prices/losses.h"
#include "node/prices/price_diff.h"
#include "node/pricing/likely.h"
#include "raft/state/conditions/fsm_prices.h"

#define EFFECT_EVENT_TEAMS  50
#define EFFECT_EVENT_LOSSES 10
#define EFFECT_LOSSES       1000
#define EFFECT_MODEL_BYTES  8192 /* One model's JSON is shorter. */
#define EFFECT_TOLERANCE    1000 /* One part in this many. */
#define EFFECT_RATIO_MAX    ((i128)1000000 * SPEC_TIMES_ONE)

struct effect_entry { /* A team or a model. */
    struct slice name;
    struct effect_sum sum;
    const struct in_use_model *model;
    struct effect_price was, is;
};

static i128 effect_multiply(i128 amount, i128 times)
{
    return amount / SPEC_TIMES_ONE * times + amount % SPEC_TIMES_ONE * times / SPEC_TIMES_ONE;
}

struct effect_price effect_price_in(const struct view_book *book, const struct in_use_model *m,
                                    int64_t now_ms)
{
    const struct view_provider *p = view_book_provider(book, m->provider->name);

    return (struct effect_price){view_book_price(book, p->name, m->model, now_ms),
                                 (SPEC_PPM - view_discount_ppm(&p->spec, m->model)) *
                                     (SPEC_TIMES_ONE / SPEC_PPM)};
}

struct tariff effect_tariff(struct effect_price p, const struct spec_ratecard *card)
{
    struct tariff t = {.terms = tariff_of_card(card)};

    t.terms.discount_ppm = SPEC_PPM - p.share / (SPEC_TIMES_ONE / SPEC_PPM);
    return t;
}

i128 effect_list_cost(const struct spec_model *list, const struct in_use_part *part)
{
    const struct usage_sums *s = &part->sums;
    struct likely_usage u = {.tokens[BUCKET_OUTPUT] = s->output_tokens, .tier = part->tier};

    if (list == NULL) {
        return 0;
    }
    /* Usage does not say which prompts were long; effect_of_part() accounts for those. */
    likely_set_prompt(&u, s->input_tokens, s->cached_tokens, s->cache_write_tokens);
    return likely_price_of_sum(list, &u,
                               i128_to_i64_sat(i128_max(0, (i128)s->requests - s->errors)), 0);
}

/* Usage has the fees after the discount. */
static i128 effect_recorded_fees(const struct in_use_part *part)
{
    const struct usage_sums *s = &part->sums;

    return s->cost_pusd > 0
               ? effect_multiply(
                     s->tool_fees_pusd,
                     i128_min(usage_sums_list(s) * SPEC_TIMES_ONE / s->cost_pusd, EFFECT_RATIO_MAX))
               : 0;
}

i128 effect_recorded_cost(const struct in_use_part *part)
{
    return usage_sums_list(&part->sums) - effect_recorded_fees(part);
}

/* --- one model --- */

/* How the prices of one enum price_kind have moved. */
struct effect_trend {
    i128 ratios;
    int64_t n; /* The old prices that are not 0, of which `ratios` sums the changes. */
    bool has_changed, has_split;
};

static void effect_note_item(void *arg, const struct price_item *item)
{
    struct effect_trend *t = (struct effect_trend *)arg + item->kind;

    t->has_changed = t->has_changed || item->was != item->is;
    t->has_split = t->has_split || item->is_split;
    if (item->was > 0) {
        t->ratios += i128_min((i128)item->is * SPEC_TIMES_ONE / item->was, EFFECT_RATIO_MAX);
        t->n++;
    }
}

/* Adds a cost whose quantities are not recorded. It is assumed to follow the mean of its prices. */
static void effect_add_scaled(struct effect_sum *sum, i128 cost, const struct effect_trend *t)
{
    sum->was += cost;
    sum->is += t->n > 0 ? effect_multiply(cost, t->ratios / t->n) : cost;
    sum->is_estimate = sum->is_estimate || (cost != 0 && t->has_changed);
}

/* Returns the list cost of @part at both prices. @t has an entry for each enum price_kind. */
static struct effect_sum effect_of_part(const struct in_use_part *part,
                                        const struct spec_model *was, const struct spec_model *is,
                                        const struct effect_trend *t)
{
    const i128 recorded = effect_recorded_cost(part), fees = effect_recorded_fees(part);
    const bool has_writes = part->sums.cache_write_tokens > 0;
    struct effect_sum sum = {effect_list_cost(was, part), effect_list_cost(is, part),
                             part->has_bound};
    const i128 rest = recorded - sum.was;

    if (was == NULL) {
        return (struct effect_sum){recorded + fees, sum.is + fees, true};
    }
    if (recorded == 0 && sum.was > 0 && !part->has_unpriced && !part->is_earlier) {
        return (struct effect_sum){0, 0, false}; /* Clients paid with their own credentials. */
    }
    if (is == NULL) {
        return (struct effect_sum){recorded + fees, recorded + fees, true};
    }
    /* The tolerance covers rounding, and the requests between a change and its comparison. */
    if (i128_max(rest, -rest) > recorded / EFFECT_TOLERANCE) {
        const struct effect_trend *cause =
            &t[has_writes && t[PRICE_LONG_WRITE].n > 0 ? PRICE_LONG_WRITE : PRICE_UNCOUNTED];
        sum.is_estimate = true;
        if (cause->n > 0 && recorded > 0 &&
            (!(part->is_earlier || part->is_later) || sum.was == 0)) {
            effect_add_scaled(&sum, rest, cause);
        }
    }
    effect_add_scaled(&sum, fees, &t[PRICE_TOOL_FEE]);
    sum.is = i128_max(0, sum.is);
    sum.is_estimate = sum.is_estimate || t[PRICE_UNCOUNTED].has_split ||
                      (has_writes && t[PRICE_LONG_WRITE].has_split);
    return sum;
}

static void effect_sum_add(struct effect_sum *to, struct effect_sum more)
{
    to->was += more.was;
    to->is += more.is;
    to->is_estimate = to->is_estimate || more.is_estimate;
}

static struct effect_entry *effect_entry(struct effect *e, struct strmap *in, struct slice name)
{
    struct effect_entry *entry = strmap_get(in, name);

    if (entry == NULL) {
        entry = arena_zalloc(e->arena, sizeof *entry);
        entry->name = name;
        (void)strmap_put(in, name, entry);
    }
    return entry;
}

bool effect_add(struct effect *e, const struct in_use_model *m, struct effect_price was,
                struct effect_price is)
{
    const struct tariff before = effect_tariff(was, NULL), after = effect_tariff(is, NULL);
    struct effect_trend trends[PRICE_UNCOUNTED + 1] = {{0}};
    struct effect_entry *entry;

    if (m->parts == NULL ||
        (!price_diff_exceeds(was.list, is.list, 0) && (was.share == is.share || is.list == NULL))) {
        return false;
    }
    entry = effect_entry(e, &e->models, m->name);
    *entry = (struct effect_entry){.name = m->name, .model = m, .was = was, .is = is};
    price_diff_each(was.list, is.list, effect_note_item, trends);
    for (const struct in_use_part *part = m->parts; part != NULL; part = part->next) {
        struct effect_sum sum = effect_of_part(part, was.list, is.list, trends);
        sum.was = tariff_cost(&before, sum.was);
        sum.is = tariff_cost(&after, sum.is);
        effect_sum_add(&entry->sum, sum);
        effect_sum_add(&effect_entry(e, &e->teams, part->team)->sum, sum);
    }
    effect_sum_add(&e->total, entry->sum);
    return true;
}

void effect_init(struct effect *e, const struct fsm *f, struct arena *arena)
{
    *e = (struct effect){.fsm = f, .arena = arena};
    strmap_init(&e->teams);
    strmap_init(&e->models);
}

void effect_deinit(struct effect *e)
{
    strmap_deinit(&e->teams);
    strmap_deinit(&e->models);
}

/* --- as JSON --- */

static i128 effect_size(const struct effect_sum *s)
{
    return i128_max(s->is - s->was, s->was - s->is);
}

static int effect_by_size(const void *a, const void *b)
{
    const struct effect_entry *x = a, *y = b;

    if (effect_size(&x->sum) != effect_size(&y->sum)) {
        return effect_size(&x->sum) > effect_size(&y->sum) ? -1 : 1;
    }
    return slice_cmp(x->name, y->name);
}

static const struct effect_entry *effect_sorted(const struct effect *e, const struct strmap *map)
{
    struct effect_entry *all = arena_alloc(e->arena, (map->n_live + 1) * sizeof *all);
    struct strmap_entry *entry;

    for (size_t i = 0, n = 0; (entry = strmap_next(map, &i)) != NULL;) {
        all[n++] = *(const struct effect_entry *)entry->value;
    }
    qsort(all, map->n_live, sizeof *all, effect_by_size);
    return all;
}

static void effect_write_sum(const struct effect_sum *s, struct jsonw *w)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kstr(w, "old_cost_usd", amount_text(s->was, 12, text));
    jsonw_kstr(w, "new_cost_usd", amount_text(s->is, 12, text));
    jsonw_kstr(w, "change_usd", amount_text(s->is - s->was, 12, text));
    jsonw_kbool(w, "estimate", s->is_estimate);
}

static void effect_write_model(const struct effect_entry *m, enum effect_detail detail,
                               struct jsonw *w)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_obj(w);
    jsonw_kslice(w, "provider", m->model->provider->name);
    jsonw_kslice(w, "model", m->model->model);
    if (m->is.list != NULL) {
        jsonw_kslice(w, "source", m->is.list->source.n > 0 ? m->is.list->source : SLICE("model"));
    }
    if (effect_is_custom(m->was) || effect_is_custom(m->is)) {
        jsonw_kbool(w, "custom", true);
    }
    price_diff_write(m->was.list, m->is.list,
                     detail == EFFECT_EVENT ? PRICE_DIFF_BRIEF : PRICE_DIFF_FULL, w);
    if (m->was.share != SPEC_TIMES_ONE || m->is.share != SPEC_TIMES_ONE) {
        jsonw_kstr(w, "old_discount_percent", amount_text(SPEC_TIMES_ONE - m->was.share, 7, text));
        jsonw_kstr(w, "new_discount_percent", amount_text(SPEC_TIMES_ONE - m->is.share, 7, text));
    }
    effect_write_sum(&m->sum, w);
    jsonw_obj_end(w);
}

void effect_write(const struct effect *e, enum effect_detail detail, struct jsonw *w)
{
    const struct effect_entry *teams = effect_sorted(e, &e->teams);
    const struct effect_entry *models = effect_sorted(e, &e->models);
    const size_t teams_max = detail == EFFECT_EVENT ? EFFECT_EVENT_TEAMS : SIZE_MAX;
    const size_t bytes_max =
        detail == EFFECT_EVENT ? FSM_PRICES_VALUE_BYTES_MAX - EFFECT_MODEL_BYTES : SIZE_MAX;
    struct losses losses;
    size_t n;

    effect_write_sum(&e->total, w);
    jsonw_karr(w, "teams");
    for (n = 0; n < e->teams.n_live && n < teams_max; n++) {
        jsonw_obj(w);
        jsonw_kslice(w, "team", teams[n].name);
        effect_write_sum(&teams[n].sum, w);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    if (n < e->teams.n_live) {
        jsonw_ku64(w, "more_teams", e->teams.n_live - n);
    }
    if (detail == EFFECT_AMOUNTS) {
        return;
    }
    losses_begin(&losses, e->fsm, detail == EFFECT_EVENT ? EFFECT_EVENT_LOSSES : EFFECT_LOSSES,
                 e->arena, w);
    for (n = 0; n < e->models.n_live; n++) {
        losses_add(&losses, models[n].model, models[n].was, models[n].is);
    }
    losses_end(&losses);
    jsonw_karr(w, "models");
    for (n = 0; n < e->models.n_live && w->out->n < bytes_max; n++) {
        effect_write_model(&models[n], detail, w);
    }
    jsonw_arr_end(w);
    if (n < e->models.n_live) {
        jsonw_ku64(w, "more_models", e->models.n_live - n);
    }
}

void effect_write_preview(const struct fsm *was, const struct fsm *is, struct jsonw *w)
{
    struct view_book next = view_book_new(is, CATALOGUE_CURRENT);
    struct strmap_entry *entry;
    struct effect e;
    struct in_use u;

    in_use_init(&u, was);
    effect_init(&e, is, &u.arena);
    for (size_t i = 0; (entry = strmap_next(&u.models, &i)) != NULL;) {
        const struct in_use_model *m = entry->value;
        if (view_book_provider(&next, m->provider->name) != NULL) {
            (void)effect_add(&e, m, effect_price_in(&u.book, m, u.now_ms),
                             effect_price_in(&next, m, u.now_ms));
        }
    }
    jsonw_obj(w);
    effect_write(&e, EFFECT_ALL, w);
    jsonw_obj_end(w);
    effect_deinit(&e);
    in_use_deinit(&u);
    view_book_deinit(&next);
}
