/* The records, in FSM_T_MONTH:
 *
 *   'a' month, account                -> its lines, packed, because customers are many
 *   'b' dimension, value, budget      -> a prepaid budget's `each` and conditions, under the most
 *                                        selective of them
 *   'n' budget                        -> the key of that record
 *   'p' team, first month, budget     -> the last month in which it covered exactly that team
 *   'u' month, team                   -> the number of its users who are billed in arrears */
#include "raft/state/months/month_account.h"

#include "base/check.h"
#include "base/text/split.h"
#include "raft/state/credit/credit_i.h"
#include "raft/state/months/month_i.h"
#include "raft/state/months/month_setting.h"
#include "raft/state/usage.h"

/* A budget is filed under the first of these that it matches on. USAGE_TAGS stands for none. */
static const enum usage_dim month_scopes[] = {USAGE_KEY, USAGE_USER, USAGE_TEAM, USAGE_ORG,
                                              USAGE_TAGS};

static void month_scope_key(struct month_key *k, enum usage_dim scope, const struct usage_dims *d)
{
    k->bytes[0] = 'b';
    k->bytes[1] = (char)scope;
    k->n = 2;
    month_key_name(k, scope != USAGE_TAGS ? d->at[scope] : SLICE(""));
}

static void month_named_key(struct month_key *k, char tag, struct slice name)
{
    k->bytes[0] = tag;
    k->n = 1;
    month_key_name(k, name);
}

/* --- the budget of a team --- */

struct month_cover {
    uint32_t first, last;
    struct slice budget;
};

static bool month_cover_next(const struct fsm *f, struct slice team, struct slice *at,
                             struct month_cover *ret)
{
    const struct table_rec *rec;
    struct record_reader k;
    struct month_key prefix;

    month_named_key(&prefix, 'p', team);
    rec = month_next(f, &prefix, at);
    if (rec == NULL) {
        return false;
    }
    k = (struct record_reader){table_key(rec), false};
    (void)record_bytes(&k, prefix.n);
    ret->first = record_from_key_u32(&k);
    ret->budget = k.rest;
    ret->last = record_u32(&(struct record_reader){table_value(rec), false});
    return ret->budget.n <= NAME_BYTES_MAX;
}

static void month_cover_put(struct fsm *f, struct slice team, const struct month_cover *c)
{
    struct month_key k;

    month_named_key(&k, 'p', team);
    month_key_u32(&k, c->first);
    month_key_add(&k, c->budget);
    buf_add_u32le(fsm_value(f), c->last);
    month_put(f, &k);
}

static void month_cover_end(struct fsm *f, struct slice team, struct slice budget)
{
    struct month_cover c;

    for (struct slice at = SLICE(""); month_cover_next(f, team, &at, &c);) {
        if (c.last == UINT32_MAX && slice_eq(c.budget, budget)) {
            c.last = credit_month_now(f);
            month_cover_put(f, team, &c);
            return;
        }
    }
}

/* An edit ends a cover and begins it again, which must not make the budget a younger one. */
static void month_cover_begin(struct fsm *f, struct slice team, struct slice budget)
{
    const uint32_t now = credit_month_now(f);
    struct month_cover c;
    uint32_t first = now;

    for (struct slice at = SLICE(""); month_cover_next(f, team, &at, &c);) {
        first = c.last == now && slice_eq(c.budget, budget) ? c.first : first;
    }
    month_cover_put(f, team, &(struct month_cover){first, UINT32_MAX, budget});
}

/* Moves the covers of @team in @was that begin or end after the present month. */
static void month_cover_rewind(struct fsm *f, const struct fsm *was, struct slice team)
{
    const uint32_t now = credit_month_now(f);
    struct month_cover c;

    for (struct slice at = SLICE(""); month_cover_next(was, team, &at, &c);) {
        (void)table_remove(&f->tables[FSM_T_MONTH], at);
        c.first = c.first < now ? c.first : now;
        c.last = c.last < now || c.last == UINT32_MAX ? c.last : now;
        month_cover_put(f, team, &c);
    }
}

struct slice month_account_of_team(const struct fsm *f, uint32_t month, struct slice team)
{
    struct month_cover c;

    for (struct slice at = SLICE(""); month_cover_next(f, team, &at, &c);) {
        if (c.first <= month && month <= c.last) {
            return c.budget;
        }
    }
    return SLICE("");
}

bool month_account_team_next(const struct fsm *f, struct slice *team)
{
    const struct table_rec *rec;
    struct record_reader r;
    struct month_key k;

    month_named_key(&k, 'p', *team);
    k.bytes[k.n - 1] = 1; /* This is above all of its own keys. */
    rec = table_next(&f->tables[FSM_T_MONTH], month_key_slice(&k), true);
    if (rec == NULL) {
        return false;
    }
    r = (struct record_reader){table_key(rec), false};
    if (record_u8(&r) != 'p') {
        return false;
    }
    *team = month_read_name(&r);
    return !r.bad && team->n <= NAME_BYTES_MAX;
}

/* --- prepaid budgets --- */

static void month_budget_remove(struct fsm *f, struct slice name)
{
    const struct table_rec *rec;
    struct record_reader filed;
    struct month_key k;

    month_named_key(&k, 'n', name);
    rec = month_get(f, &k);
    if (rec == NULL) {
        return;
    }
    filed = (struct record_reader){arena_slice(&f->arena, table_value(rec)), false};
    (void)table_remove(&f->tables[FSM_T_MONTH], month_key_slice(&k));
    (void)table_remove(&f->tables[FSM_T_MONTH], filed.rest);
    (void)record_u8(&filed); /* The tag. */
    if (record_u8(&filed) == USAGE_TEAM && filed.rest.n <= 2 * NAME_BYTES_MAX + 1) {
        month_cover_end(f, month_read_name(&filed), name);
    }
}

void month_account_follow(struct fsm *f, struct slice name, const struct spec_budget *b)
{
    const enum usage_dim *scope = month_scopes;
    const struct spec_match *m;
    struct month_key k, by_name;
    struct usage_dims d;
    struct buf *v;

    if (spec_is_child(name)) {
        return;
    }
    month_budget_remove(f, name);
    if (b == NULL || !b->prepaid || b->match.session.n > 0) { /* Usage has no sessions. */
        return;
    }
    m = &b->match;
    d = (struct usage_dims){{m->org, m->team, m->key, m->user}};
    while (*scope != USAGE_TAGS && d.at[*scope].n == 0) {
        scope++;
    }
    month_scope_key(&k, *scope, &d);
    month_key_add(&k, name);
    v = fsm_value(f);
    record_add_text(v, b->each);
    for (int i = 0; i <= USAGE_USER; i++) {
        record_add_text(v, d.at[i]);
    }
    for (size_t i = 0; i < m->n_tags; i++) {
        record_add_text(v, m->tags[i].key);
        record_add_text(v, m->tags[i].value);
    }
    month_put(f, &k);
    month_named_key(&by_name, 'n', name);
    buf_add_slice(fsm_value(f), month_key_slice(&k));
    month_put(f, &by_name);
    if (*scope == USAGE_TEAM && b->each.n + m->n_tags == 0) {
        month_cover_begin(f, m->team, name);
    }
}

static bool month_budget_matches(struct record_reader *r, const struct usage_dims *d)
{
    for (int i = 0; i <= USAGE_USER; i++) {
        const struct slice wanted = record_text(r);

        if (wanted.n > 0 && !slice_eq(wanted, d->at[i])) {
            return false;
        }
    }
    while (!r->bad && r->rest.n > 0) {
        const struct slice tag = record_text(r);

        if (!slice_eq(record_text(r), usage_dims_tag(d->at[USAGE_TAGS], tag))) {
            return false;
        }
    }
    return !r->bad;
}

/* Returns "" if usage does not tell whose it was. */
static struct slice month_customer(struct slice each, const struct usage_dims *d)
{
    struct slice value = SLICE("");

    if (slice_eq(each, SLICE("key"))) {
        return d->at[USAGE_KEY];
    }
    if (slice_eq(each, SLICE("user"))) {
        value = d->at[USAGE_USER];
    } else if (slice_starts(each, SLICE("tag."))) {
        value = usage_dims_tag(d->at[USAGE_TAGS], slice_of(each.p + 4, each.n - 4));
    }
    return slice_eq(value, SLICE(USAGE_OTHER)) ? SLICE("") : value;
}

/* --- lines --- */

static const struct table_rec *month_account_get(const struct fsm *f, uint32_t month,
                                                 struct slice account)
{
    struct month_key k;

    month_key_begin(&k, 'a', month);
    month_key_add(&k, account);
    return month_get(f, &k);
}

bool month_account_has_lines(const struct fsm *f, uint32_t month, struct slice account)
{
    return month_account_get(f, month, account) != NULL;
}

size_t month_account_lines(const struct fsm *f, uint32_t month, struct slice account,
                           struct month_line ret[MONTH_ACCOUNT_LINES_MAX + 1])
{
    const struct table_rec *rec = month_account_get(f, month, account);
    struct record_reader r = {rec != NULL ? table_value(rec) : SLICE(""), false};
    size_t n = 0;

    while (r.rest.n > 0 && !r.bad && n <= MONTH_ACCOUNT_LINES_MAX) {
        struct month_line *l = &ret[n];

        *l = (struct month_line){.month = month, .provider = SLICE(""), .note = SLICE("")};
        l->used_in = month - record_u8(&r);
        l->model = record_bytes(&r, record_u8(&r));
        month_requests_read(&r, &l->sums);
        l->sums.input_tokens = record_signed(&r);
        l->sums.output_tokens = record_signed(&r);
        l->sums.cost_pusd = record_signed(&r);
        l->sums.charged_pusd = l->sums.cost_pusd + record_signed(&r);
        n += !r.bad;
    }
    return n;
}

i128 month_account_charged(const struct fsm *f, uint32_t month, struct slice account)
{
    struct month_line lines[MONTH_ACCOUNT_LINES_MAX + 1];
    i128 sum = 0;

    for (size_t n = month_account_lines(f, month, account, lines); n > 0; n--) {
        sum += lines[n - 1].sums.charged_pusd;
    }
    return sum;
}

static void month_account_put(struct fsm *f, uint32_t month, struct slice account,
                              const struct month_line *lines, size_t n)
{
    struct buf *v = fsm_value(f);
    struct month_key k;

    for (const struct month_line *l = lines; l < lines + n; l++) {
        buf_add_u8(v, (uint8_t)(month - l->used_in));
        buf_add_u8(v, (uint8_t)l->model.n);
        buf_add_slice(v, l->model);
        month_requests_add(v, &l->sums);
        month_add_signed(v, l->sums.input_tokens);
        month_add_signed(v, l->sums.output_tokens);
        month_add_signed(v, l->sums.cost_pusd);
        month_add_signed(v, l->sums.charged_pusd - l->sums.cost_pusd);
    }
    month_key_begin(&k, 'a', month);
    month_key_add(&k, account);
    month_put(f, &k);
}

static int month_account_cmp(const struct month_line *a, const struct month_line *b)
{
    if (a->used_in != b->used_in) {
        return a->used_in < b->used_in ? -1 : 1;
    }
    return slice_cmp(a->model, b->model);
}

/* Finds the place of @l, and returns whether a line like it is there. */
static bool month_account_find(const struct month_line *lines, size_t n, const struct month_line *l,
                               size_t *ret)
{
    for (*ret = 0; *ret < n && month_account_cmp(&lines[*ret], l) < 0;) {
        (*ret)++;
    }
    return *ret < n && month_account_cmp(&lines[*ret], l) == 0;
}

static void month_account_add(struct fsm *f, struct slice account, struct month_line use)
{
    const uint32_t month = credit_month_now(f);
    struct month_line lines[MONTH_ACCOUNT_LINES_MAX + 2];
    size_t n = month_account_lines(f, month, account, lines), at;

    use.used_in = month - use.used_in <= UINT8_MAX ? use.used_in : month;
    if (n >= MONTH_ACCOUNT_LINES_MAX && !month_account_find(lines, n, &use, &at)) {
        use.used_in = month;
        use.model = SLICE(USAGE_OTHER);
    }
    if (month_account_find(lines, n, &use, &at)) {
        month_sums_add(&lines[at].sums, &use.sums);
    } else {
        memmove(&lines[at + 1], &lines[at], (n++ - at) * sizeof *lines);
        lines[at] = use;
    }
    month_account_put(f, month, account, lines, n);
}

void month_account_rewind(struct fsm *f)
{
    struct month_line lines[MONTH_ACCOUNT_LINES_MAX + 1];
    const struct month_key all = {1, {'a'}};
    struct fsm *was = fsm_clone(f);
    struct month_key later;

    credit_month_rewind(f);
    month_setting_rewind(f);
    month_key_begin(&later, 'a', credit_month_now(f) + 1);
    for (struct slice at = month_key_slice(&later); month_next(was, &all, &at) != NULL;) {
        struct record_reader k = {slice_of(at.p + 1, at.n - 1), false};
        const uint32_t month = record_from_key_u32(&k);
        const size_t n = month_account_lines(was, month, k.rest, lines);

        (void)table_remove(&f->tables[FSM_T_MONTH], at);
        for (size_t i = 0; i < n; i++) {
            month_account_add(f, k.rest, lines[i]);
        }
    }
    for (struct slice team = SLICE(""); month_account_team_next(was, &team);) {
        month_cover_rewind(f, was, team);
    }
    fsm_free(was);
}

/* --- users who are billed in arrears --- */

static void month_user_add(struct month_key *k, struct slice team, struct slice user)
{
    month_key_name(k, SLICE(""));
    month_key_name(k, team);
    month_key_add(k, user);
}

struct slice month_account_of_user(struct arena *a, struct slice team, struct slice user)
{
    struct month_key k = {0};

    month_user_add(&k, team, user);
    return arena_slice(a, month_key_slice(&k));
}

bool month_account_user_next(const struct fsm *f, uint32_t month, struct slice team,
                             struct slice *user)
{
    struct month_key prefix, last;
    struct slice at;

    month_key_begin(&prefix, 'a', month);
    month_user_add(&prefix, team, SLICE(""));
    last = prefix;
    month_key_add(&last, *user);
    at = month_key_slice(&last);
    if (month_next(f, &prefix, &at) == NULL) {
        return false;
    }
    *user = slice_of(at.p + prefix.n, at.n - prefix.n);
    return user->n <= USAGE_TEXT_BYTES_MAX;
}

/* Counts a new user. Returns false if the team has too many: a client can invent them. */
static bool month_user_admit(struct fsm *f, struct slice team, struct slice user)
{
    const struct table_rec *rec;
    struct month_key k;
    uint32_t n;

    if (fsm_level(f) >= USAGE_PAYERS_LEVEL && fsm_get(f, KIND_USER, user, NULL)) {
        return true;
    }
    month_key_begin(&k, 'u', credit_month_now(f));
    month_key_add(&k, team);
    rec = month_get(f, &k);
    n = rec != NULL ? record_u32(&(struct record_reader){table_value(rec), false}) : 0;
    if (n >= MONTH_CUSTOMERS_MAX) {
        return false;
    }
    buf_add_u32le(fsm_value(f), n + 1);
    month_put(f, &k);
    return true;
}

static void month_user_book(struct fsm *f, const struct usage_dims *d, const struct month_line *use)
{
    const struct slice team = d->at[USAGE_TEAM];
    struct slice account = month_account_of_user(&f->arena, team, d->at[USAGE_USER]);

    if (!month_account_has_lines(f, credit_month_now(f), account) &&
        !month_user_admit(f, team, d->at[USAGE_USER])) {
        account = month_account_of_user(&f->arena, team, SLICE(USAGE_OTHER));
    }
    month_account_add(f, account, *use);
}

/* --- booking --- */

/* What level 8 has charged in the present month without a line. */
static i128 month_account_unitemized(const struct fsm *f, struct slice account)
{
    const uint32_t now = credit_month_now(f);
    struct credit_month m = {.month = now - 1};

    return credit_month_next(f, account, &m) && m.month == now
               ? i128_max(0, m.charges - month_account_charged(f, now, account))
               : 0;
}

/* Books a line and the charge for it, of which @charged_before was charged without one. */
static void month_account_bill(struct fsm *f, struct slice account, const struct month_line *use,
                               i128 charged_before)
{
    struct credit_account found;

    if (!credit_account_find(f, account, &found)) {
        return;
    }
    month_account_add(f, account, *use);
    if (fsm_level(f) >= USAGE_PAYERS_LEVEL) {
        credit_pending_bill(f, account, i128_max(0, use->sums.charged_pusd - charged_before));
    }
}

/* Returns whether the budget pays for @use, even if the customer is not known. */
static bool month_budget_book(struct fsm *f, struct slice budget, struct slice conditions,
                              const struct usage_dims *d, const struct month_line *use)
{
    struct record_reader r = {conditions, false};
    const struct slice each = record_text(&r), customer = month_customer(each, d);
    struct slice account;

    if (budget.n > NAME_BYTES_MAX || !month_budget_matches(&r, d)) {
        return false;
    }
    account = credit_account_name(&f->arena, budget, customer);
    if (each.n == 0 || customer.n > 0) {
        month_account_bill(f, account, use,
                           d->at[USAGE_PAYERS].n == 0 ? month_account_unitemized(f, account) : 0);
    }
    return true;
}

/* For usage that does not name its payers. Returns whether any prepaid budget pays for @use. */
static bool month_budgets_book(struct fsm *f, const struct usage_dims *d,
                               const struct month_line *use)
{
    struct month_key prefix = {1, {'b'}};
    struct slice at = SLICE("");
    const struct table_rec *rec;
    bool is_paid = false;

    if (month_next(f, &prefix, &at) == NULL) {
        return false;
    }
    for (size_t i = 0; i < ARRAY_LEN(month_scopes); i++) {
        month_scope_key(&prefix, month_scopes[i], d);
        for (at = SLICE(""); (rec = month_next(f, &prefix, &at)) != NULL;) {
            at = arena_slice(&f->arena, at); /* Booking writes to this table. */
            is_paid |= month_budget_book(f, slice_of(at.p + prefix.n, at.n - prefix.n),
                                         table_value(rec), d, use);
        }
    }
    return is_paid;
}

void month_account_book(struct fsm *f, const struct usage_cell *c, const struct month_line *use)
{
    const struct usage_dims *d = &c->dims;
    const bool has_payers = fsm_level(f) >= USAGE_PAYERS_LEVEL;
    struct slice payers = d->at[USAGE_PAYERS];
    bool is_paid = payers.n > 0;

    if (has_payers && use->sums.requests == 0 && use->sums.charged_pusd == 0) {
        return; /* A failure at our cost is on no customer's bill. */
    }
    if (!has_payers || slice_eq(payers, SLICE(USAGE_PAYERS_MANY)) ||
        (payers.n == 0 && credit_pending_began_after(f, c->hour))) {
        is_paid = month_budgets_book(f, d, use);
    } else {
        while (payers.n > 0) {
            month_account_bill(f, split_next(&payers, '\n'), use, 0);
        }
    }
    if (!is_paid && use->is_rated && d->at[USAGE_USER].n > 0) {
        month_user_book(f, d, use);
    }
}
