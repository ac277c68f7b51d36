/* Converts the budget and the rate limits of any object, and records what it has spent. */
#include "interop/litellm/database_i.h"

/* --- reading --- */

i128 litellm_amount(struct slice text)
{
    i128 micros;

    return amount_parse_number(text, 6, &micros) == 0
               ? i128_min(i128_max(micros, 0) * 1000000, LITELLM_UNLIMITED)
               : LITELLM_UNLIMITED;
}

static struct slice limits_column(yyjson_val *row, yyjson_val *budget, const char *column)
{
    const struct slice text = litellm_text(litellm_text(row, column).n > 0 ? row : budget, column);
    i128 v;

    /* Portals write such values to mean no limit. */
    return litellm_matches("Infinity NaN", text) ||
                   (amount_parse_number(text, 0, &v) == 0 && v > RATES_MAX)
               ? SLICE("")
               : text;
}

struct litellm_limits litellm_limits_of(struct litellm *l, yyjson_val *row, yyjson_val *budget)
{
    yyjson_val *period = litellm_text(row, "budget_duration").n > 0 ? row : budget;
    yyjson_val *by_model = litellm_json(l, row, "model_max_budget");

    return (struct litellm_limits){
        .max_budget = limits_column(row, budget, "max_budget"),
        .duration = litellm_text(period, "budget_duration"),
        .resets_ms = litellm_time(period, "budget_reset_at"),
        .spent = litellm_text(row, "spend"),
        .rpm = limits_column(row, budget, "rpm_limit"),
        .tpm = limits_column(row, budget, "tpm_limit"),
        .parallel = limits_column(row, budget, "max_parallel_requests"),
        .model_budgets =
            yyjson_obj_size(by_model) > 0 ? by_model : litellm_json(l, budget, "model_max_budget"),
        .model_rpm = litellm_metadata(l, row, "model_rpm_limit"),
        .model_tpm = litellm_metadata(l, row, "model_tpm_limit")};
}

bool litellm_has_limits(const struct litellm_limits *b)
{
    return b->max_budget.n + b->rpm.n + b->tpm.n + b->parallel.n > 0 ||
           yyjson_obj_size(b->model_budgets) + yyjson_obj_size(b->model_rpm) +
                   yyjson_obj_size(b->model_tpm) >
               0;
}

/* Common durations such as "30d" reset at calendar boundaries, as they do in LiteLLM. */
const char *litellm_window(struct arena *a, struct slice duration)
{
    static const struct {
        const char *theirs, *ours;
    } usual[] = {{"", "once"},        {"1h", "hour"},     {"60m", "hour"},  {"1d", "day"},
                 {"24h", "day"},      {"7d", "week"},     {"1w", "week"},   {"30d", "month"},
                 {"1mo", "month"},    {"hourly", "hour"}, {"daily", "day"}, {"weekly", "week"},
                 {"monthly", "month"}};
    struct slice months = slice_of(duration.p, duration.n > 2 ? duration.n - 2 : 0);
    uint64_t n = 0;

    for (size_t i = 0; i < ARRAY_LEN(usual); i++) {
        if (slice_eq(duration, slice_str(usual[i].theirs))) {
            return usual[i].ours;
        }
    }
    if (slice_ends(duration, SLICE("mo")) && scan_u64(months, 12, &n) == 0 && n > 0) {
        return arena_printf(a, "rolling %ud", (unsigned)n * 30);
    }
    if (slice_ends(duration, SLICE("w")) &&
        scan_u64(slice_of(duration.p, duration.n - 1), 52, &n) == 0 && n > 0) {
        return arena_printf(a, "rolling %ud", (unsigned)n * 7);
    }
    if (scan_duration_ms(duration, &n) == 0 && n > 0 && n % 60000 == 0) {
        return arena_printf(a, "rolling %.*s", SLICE_FMT(duration));
    }
    return NULL;
}

bool litellm_rate(struct litellm *l, struct slice text, uint64_t *ret)
{
    struct slice unset, value = litellm_resolve(l, text, &unset);
    char *digits = arena_alloc(&l->arena, value.n + 1);
    size_t n = 0;
    i128 v;

    for (size_t i = 0; i < value.n; i++) {
        digits[n] = value.p[i];
        n += value.p[i] != '_';
    }
    if (amount_parse_number(slice_of(digits, n), 0, &v) != 0 || v < 0 || v > RATES_MAX) {
        return false;
    }
    *ret = (uint64_t)v;
    return true;
}

/* --- spending --- */

struct slice litellm_account_id(struct arena *a, struct slice budget, struct slice *user)
{
    char *id = arena_printf(a, "%.*s/%.*s", SLICE_FMT(budget), SLICE_FMT(*user));
    char *name = id + budget.n + 1;

    for (char *c = strchr(name, '@') != NULL ? name : name + strlen(name); *c != 0; c++) {
        *c = (char)(*c >= 'A' && *c <= 'Z' ? *c + 'a' - 'A' : *c);
    }
    *user = slice_str(name);
    return slice_str(id);
}

/* Returns the most that carries, or 0. LiteLLM's cap includes the limit. */
static i128 limits_rollover(const struct litellm_limits *b)
{
    const i128 limit = litellm_amount(b->max_budget), cap = litellm_amount(b->rollover_max);

    return b->duration.n > 0 && limit > 0 && cap < LITELLM_UNLIMITED ? i128_max(0, cap - limit) : 0;
}

static bool limits_rolls_over(struct litellm *l, const struct litellm_limits *b)
{
    const char *every = limits_rollover(b) > 0 ? litellm_window(&l->arena, b->duration) : NULL;

    return every != NULL && !litellm_matches("once rolling*", slice_str(every));
}

/* If the period @has_ended, LiteLLM has yet to add what that has left. */
static i128 limits_carry(const struct litellm_limits *b, bool has_ended)
{
    const i128 most = limits_rollover(b);
    i128 credit = b->credit.n > 0 ? i128_min(litellm_amount(b->credit), most) : 0;

    if (has_ended) {
        credit += litellm_amount(b->max_budget) - (b->spent.n > 0 ? litellm_amount(b->spent) : 0);
    }
    return i128_max(0, i128_min(credit, most));
}

void litellm_add_account(struct litellm *l, struct slice budget, struct slice user,
                         const struct litellm_limits *b, i128 limit)
{
    const struct slice id = litellm_account_id(&l->arena, budget, &user);
    const int64_t resets_ms = b->duration.n > 0 && b->resets_ms > 0 ? b->resets_ms : 0;
    const bool has_ended = resets_ms > 0 && resets_ms <= l->from->now_ms;
    /* On a repeat, a total of 0 may be a reset, which the cluster reports. */
    const bool is_repeat =
        !l->is_one_object && l->from->known != NULL && l->from->known->n_live > 0;
    struct litellm_account *a = strmap_get(&l->accounts, id);
    const bool rolls_over = limits_rolls_over(l, b);
    i128 spent = 0;

    if (has_ended || b->spent.n == 0 || amount_parse_number(b->spent, 12, &spent) != 0 ||
        spent < 0) {
        spent = 0;
    }
    if (a != NULL) { /* Two spellings of one address share an account. */
        a->spent += spent;
        a->limit = i128_min(a->limit, limit);
    } else if (spent > 0 || user.n > 0 || rolls_over ||
               (is_repeat && b->spent.n > 0 && !has_ended)) {
        a = arena_alloc(&l->arena, sizeof *a);
        *a = (struct litellm_account){NULL,
                                      budget,
                                      user,
                                      spent,
                                      has_ended ? 0 : resets_ms,
                                      limit,
                                      rolls_over,
                                      rolls_over ? limits_carry(b, has_ended) : 0};
        (void)strmap_put(&l->accounts, id, a);
        *l->last_account = a;
        l->last_account = &a->next;
        l->result->n_accounts++;
    }
}

/* --- writing --- */

static struct jsonw *limits_open(struct litellm *l, enum kind kind, struct slice wanted,
                                 const struct litellm_match *m, const struct litellm_limits *b)
{
    struct jsonw *w =
        litellm_open(l, kind, litellm_name_for(l, kind, wanted, b->id.n > 0 ? b->id : wanted));

    jsonw_kobj(w, "match");
    for (size_t i = 0; i < ARRAY_LEN(m->of); i++) {
        litellm_put(w, m->of[i].key, m->of[i].value);
    }
    jsonw_obj_end(w);
    if (b->is_for_each_user) {
        jsonw_kstr(w, "each", "user");
    }
    return w;
}

/* Whether a window in UTC resets at @ms. Old versions of LiteLLM count from a budget's creation. */
static bool limits_resets_at(const char *every, int64_t ms)
{
    const int64_t hour_ms = 3600000, day_ms = 24 * hour_ms;
    struct civil c;

    civil_from_ms(ms, &c);
    return ms % (strcmp(every, "hour") == 0 ? hour_ms : day_ms) == 0 &&
           (strcmp(every, "week") != 0 || (ms / day_ms + 3) % 7 == 0) &&
           (strcmp(every, "month") != 0 || c.day == 1);
}

static void limits_put_window(struct litellm *l, const char *every, int64_t resets_ms)
{
    jsonw_kobj(&l->out, "window");
    jsonw_kstr(&l->out, "every", every);
    if (slice_starts(slice_str(every), SLICE("rolling"))) {
        litellm_report(
            l, LITELLM_NARROWER, "budget", l->open.name,
            "the window is rolling, so spending expires gradually instead of at a reset");
    } else if (strcmp(every, "once") != 0) {
        litellm_put(&l->out, "tz", l->zone);
        if (l->zone.n == 0 && resets_ms > l->from->now_ms && !limits_resets_at(every, resets_ms)) {
            litellm_report(
                l, LITELLM_NOTE, "budget", l->open.name,
                LITELLM_FORMAT(l, "resets at the start of each %s, not at budget_reset_at", every)
                    .p);
        }
    }
    jsonw_obj_end(&l->out);
}

/* Portals compare the duration that they read with the one that they wrote. */
static void limits_annotate(struct litellm *l, const struct litellm_limits *b)
{
    litellm_annotate(l, b->id, NULL);
    if (b->id.n > 0 && b->duration.n > 0 && b->duration.n <= NAME_BYTES_MAX &&
        !litellm_matches("1h 1d 7d 1mo", b->duration)) {
        jsonw_reopen(&l->out);
        jsonw_kslice(&l->out, LITELLM_DURATION, b->duration);
        jsonw_obj_end(&l->out);
    }
}

struct slice litellm_add_budget(struct litellm *l, struct slice owner,
                                const struct litellm_match *m, const struct litellm_limits *b)
{
    const char *every = litellm_window(&l->arena, b->duration);
    char text[AMOUNT_TEXT_BYTES];
    struct slice unset;
    struct jsonw *w;
    i128 limit;

    if (amount_parse_number(litellm_resolve(l, b->max_budget, &unset), 6, &limit) != 0 ||
        every == NULL) {
        litellm_wider(l, "%.*s: cannot parse the budget \"%.*s\" per \"%.*s\": skipped",
                      SLICE_FMT(owner), SLICE_FMT(b->max_budget), SLICE_FMT(b->duration));
        return SLICE("");
    }
    w = limits_open(l, KIND_BUDGET, LITELLM_FORMAT(l, "%.*s-%.7s", SLICE_FMT(owner), every), m, b);
    jsonw_kstr(w, "unit", "usd");
    jsonw_kraw(w, "limit", slice_str(amount_text(i128_max(limit, 0), 6, text)));
    limits_put_window(l, every, b->resets_ms);
    if (limits_rolls_over(l, b)) {
        jsonw_kobj(w, "rollover");
        jsonw_kraw(w, "max", slice_str(amount_text(limits_rollover(b), 12, text)));
        jsonw_obj_end(w);
    } else if (limits_rollover(b) > 0) {
        litellm_report(l, LITELLM_NARROWER, "budget", l->open.name,
                       "nothing rolls over in a rolling window");
        litellm_differs(l, "rollover_max_budget", SLICE(""),
                        "it needs a calendar window; the budgets without one are listed below");
    }
    limits_annotate(l, b);
    if (!litellm_close(l)) {
        return SLICE("");
    }
    litellm_add_account(l, l->open.name, SLICE(""), b, 0);
    return l->open.name;
}

void litellm_add_counter(struct litellm *l, struct slice owner, const struct litellm_match *m,
                         const struct litellm_limits *b)
{
    const char *every = litellm_window(&l->arena, b->duration);
    char text[AMOUNT_TEXT_BYTES];
    struct jsonw *w;

    if (b->max_budget.n > 0 || b->spent.n == 0 || m->of[0].value.n > NAME_BYTES_MAX ||
        m->of[1].value.n > NAME_BYTES_MAX) {
        return;
    }
    every = every != NULL ? every : "once";
    w = limits_open(l, KIND_BUDGET, LITELLM_FORMAT(l, "%.*s-%.7s", SLICE_FMT(owner), every), m, b);
    jsonw_kstr(w, "unit", "usd");
    jsonw_kstr(w, "mode", "soft");
    jsonw_kraw(w, "limit", slice_str(amount_text(LITELLM_UNLIMITED, 12, text)));
    jsonw_kobj(w, "window");
    jsonw_kstr(w, "every", every);
    litellm_put(w, "tz", litellm_matches("once rolling*", slice_str(every)) ? SLICE("") : l->zone);
    jsonw_obj_end(w);
    limits_annotate(l, b);
    jsonw_reopen(w);
    jsonw_kstr(w, LITELLM_COUNTER, "true");
    jsonw_obj_end(w);
    if (litellm_close(l)) {
        litellm_add_account(l, l->open.name, SLICE(""), b, 0);
    }
}

static void limits_add_rates(struct litellm *l, struct slice owner, const struct litellm_match *m,
                             const struct litellm_limits *b)
{
    const struct {
        const char *key;
        struct slice value;
    } rates[] = {{"requests_per_minute", b->rpm},
                 {"tokens_per_minute", b->tpm},
                 {"concurrency", b->parallel}};
    struct jsonw *w = NULL;
    uint64_t n;

    for (size_t i = 0; i < ARRAY_LEN(rates); i++) {
        if (rates[i].value.n == 0) {
            continue;
        }
        if (!litellm_rate(l, rates[i].value, &n)) {
            litellm_wider(l, "%.*s: cannot parse the rate limit \"%.*s\": skipped",
                          SLICE_FMT(owner), SLICE_FMT(rates[i].value));
            continue;
        }
        if (w == NULL) {
            w = limits_open(l, KIND_LIMIT, LITELLM_FORMAT(l, "%.*s-rate", SLICE_FMT(owner)), m, b);
            litellm_annotate(l, b->id, NULL);
        }
        jsonw_ku64(w, rates[i].key, n);
    }
    if (w != NULL) {
        litellm_close(l);
    }
}

/* Converts the limits for @model. Its budget is like {"budget_limit": 5, "time_period": "1d"}. */
static void limits_add_model(struct litellm *l, struct slice owner, struct litellm_match m,
                             const struct litellm_limits *all, struct slice model)
{
    yyjson_val *v = yyjson_obj_getn(all->model_budgets, model.p, model.n);
    struct litellm_limits b = {
        .id = LITELLM_FORMAT(l, "model/%s", litellm_pair(&l->arena, model, all->id).p),
        .is_for_each_user = all->is_for_each_user,
        .max_budget = litellm_text(v, yyjson_is_obj(v) ? "budget_limit" : ""),
        .duration = litellm_text(v, "time_period"),
        .rpm = field_text(yyjson_obj_getn(all->model_rpm, model.p, model.n)),
        .tpm = field_text(yyjson_obj_getn(all->model_tpm, model.p, model.n))};
    const size_t at = strcmp(m.of[0].key, "model") == 0 ? 0 : ARRAY_LEN(m.of) - 1;

    if (!litellm_first_time(l, b.id)) {
        return;
    }
    b.max_budget = b.max_budget.n > 0 ? b.max_budget : litellm_text(v, "max_budget");
    b.duration = b.duration.n > 0 ? b.duration : litellm_text(v, "budget_duration");
    m.of[at].key = "model";
    m.of[at].value = litellm_route_pattern(l, model);
    owner = LITELLM_FORMAT(l, "%.*s-%.*s", SLICE_FMT(owner), SLICE_FMT(model));
    if (b.max_budget.n > 0 && litellm_add_budget(l, owner, &m, &b).n > 0 && !l->is_one_object) {
        litellm_report(
            l, LITELLM_NOTE, "budget", l->open.name,
            "spending starts at 0, because LiteLLM counts it for one model only in its cache");
    }
    limits_add_rates(l, owner, &m, &b);
}

struct slice litellm_add_limits(struct litellm *l, struct slice owner,
                                const struct litellm_match *m, const struct litellm_limits *b)
{
    const struct slice budget =
        b->max_budget.n > 0 ? litellm_add_budget(l, owner, m, b) : SLICE("");
    yyjson_val *by_model[] = {b->model_budgets, b->model_rpm, b->model_tpm}, *model, *v;
    size_t i, n;

    limits_add_rates(l, owner, m, b);
    for (size_t k = 0; k < ARRAY_LEN(by_model); k++) {
        yyjson_obj_foreach(by_model[k], i, n, model, v)
        {
            limits_add_model(l, owner, *m, b, json_slice(model));
        }
    }
    return budget;
}
