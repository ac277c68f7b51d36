/* What budgets have spent and limits have admitted, in the time of the records. */
#include <string.h>

#include "base/capacity/memory_budget.h"
#include "base/check.h"
#include "base/mem.h"
#include "node/replay/replay_i.h"
#include "raft/command/calendar.h"
#include "raft/state/ledger.h"

#define ACCOUNTS_VALUE_BYTES   memory_scaled(48u << 20)
#define ACCOUNTS_BUCKETS       (LEDGER_BUCKETS + 1) /* One counts until a window after its end. */
#define ACCOUNTS_COOL_US       3600000000u
#define ACCOUNTS_LEAD_IN_MS    (32 * 86400000ll)
#define ACCOUNTS_OPENING_PARTS 100 /* Less than this part of what is spent needs no second pass. */

struct accounts_opening { /* What the ledger has in a window, but the records do not. */
    int64_t from_ms;
    enum counted counted;
    i128 amount;
};

/* --- windows --- */

/* Sets the first two of @ret to the window at @now_ms, or to the bucket of a rolling one. */
static void accounts_window(struct replay *r, const struct spec_window *w, int64_t now_ms,
                            int64_t ret[3])
{
    struct tz *zone;

    ret[0] = 0;
    ret[1] = INT64_MAX;
    if (w->every == WINDOW_ROLLING) {
        ret[0] = now_ms - now_ms % LEDGER_BUCKET_MS(w->rolling_ms);
        ret[1] = ret[0] + LEDGER_BUCKET_MS(w->rolling_ms);
    } else if (w->every != WINDOW_ONCE) {
        zone = strmap_get(&r->zones, w->tz);
        if (zone == NULL) {
            zone = arena_zalloc(&r->arena, sizeof *zone);
            (void)strmap_put(&r->zones, w->tz, zone);
            r->lacks_zone |= tz_load(w->tz, &r->arena, zone, NULL) != 0;
        }
        (void)calendar_fill(w, zone, now_ms, ret, 3);
    }
}

static int64_t accounts_began_ms(struct replay *r, const struct spec *s, int64_t now_ms)
{
    const struct spec_rates *rates = s->kind == KIND_LIMIT ? &s->limit.rates : &s->provider.rates;
    int64_t bounds[3], longest_ms = 0;

    if (s->kind == KIND_BUDGET) {
        accounts_window(r, &s->budget.window, now_ms, bounds);
        return s->budget.window.every == WINDOW_ONCE ? now_ms
                                                     : bounds[0] - s->budget.window.rolling_ms;
    }
    for (int m = 0; m < METER_N_; m++) {
        if (rates->of[m] >= 0) {
            longest_ms = MAX(longest_ms, permit_window_ms((enum meter)m));
        }
    }
    return now_ms - longest_ms;
}

uint64_t replay_lead_in_us(struct replay *r, const struct fsm *f)
{
    static const enum kind kinds[] = {KIND_BUDGET, KIND_LIMIT, KIND_PROVIDER};
    const int64_t since_ms = (int64_t)(r->cfg.since_us / 1000);
    i128 first_ms = since_ms;
    struct arena arena;
    struct spec s;

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        for (struct resource it = {0}; fsm_next(f, kinds[i], &it);) {
            arena_init(&arena, &r->pool);
            if (!spec_is_child(it.name) &&
                spec_parse(it.kind, it.name, it.spec, &arena, &s, NULL) == 0) {
                first_ms = i128_min(first_ms, accounts_began_ms(r, &s, since_ms));
                r->has_near_end |= s.kind == KIND_BUDGET && s.budget.near_end.route.n > 0;
            }
            arena_deinit(&arena);
        }
    }
    return (uint64_t)MAX(0, MAX(first_ms, since_ms - ACCOUNTS_LEAD_IN_MS)) * 1000;
}

/* --- budgets --- */

struct slice replay_account_name(const struct replay_account *a, struct arena *arena)
{
    return a->rule.value.n > 0 ? fsm_each_name(arena, a->rule.of->name, a->rule.value)
                               : a->rule.of->name;
}

static bool accounts_predates(const struct replay_account *a, uint64_t us)
{
    return a->from_ms - a->rule.of->spec.window.rolling_ms < (int64_t)(us / 1000);
}

bool replay_is_shared(const struct replay *r, const struct view_rule *rule)
{
    const struct spec_budget *b = &rule->of->spec;

    return r->cfg.team.n > 0 && match_only(b->match.team).n + b->match.key.n == 0 &&
           !match_is_each_team(b->each);
}

void replay_find_openings(struct replay *r)
{
    const struct strmap_entry *e;
    struct account_view ledger;
    struct arena arena;

    arena_init(&arena, NULL);
    for (size_t at = 0; (e = strmap_next(&r->sides[0].accounts, &at)) != NULL;) {
        const struct replay_account *a = e->value;
        const struct slice name = replay_account_name(a, &arena);

        if (a->rule.owner == KIND_BUDGET && a->buckets == NULL &&
            accounts_predates(a, r->tally.oldest_us) && !replay_is_shared(r, &a->rule) &&
            a->to_ms > fsm_now_ms(r->cfg.present) &&
            fsm_account_by_budget(r->cfg.present, name, &ledger) == 0 &&
            ledger.posted - a->spent > ledger.posted / ACCOUNTS_OPENING_PARTS) {
            const struct accounts_opening o = {a->from_ms, budget_counted(&a->rule.of->spec),
                                               ledger.posted - a->spent};

            (void)strmap_put(&r->openings, name, arena_dup(&r->arena, &o, sizeof o));
        }
    }
    arena_deinit(&arena);
}

static i128 accounts_opening(struct replay *r, const struct replay_account *a)
{
    const struct accounts_opening *o;
    struct arena arena;

    if (r->openings.n_live == 0) {
        return 0;
    }
    arena_init(&arena, &r->pool);
    o = strmap_get(&r->openings, replay_account_name(a, &arena));
    arena_deinit(&arena);
    return o != NULL && o->from_ms == a->from_ms && o->counted == budget_counted(&a->rule.of->spec)
               ? o->amount
               : 0;
}

static void accounts_roll(struct replay_side *s, struct replay_account *a)
{
    const int64_t ended_ms = a->to_ms;
    struct replay *r = s->replay;
    int64_t bounds[3];

    accounts_window(r, &a->rule.of->spec.window, (int64_t)(s->now_us / 1000), bounds);
    a->from_ms = bounds[0];
    a->to_ms = bounds[1];
    if (a->buckets == NULL) {
        a->spent = accounts_opening(r, a);
    } else {
        const int64_t width = a->to_ms - a->from_ms;

        for (int64_t no = ended_ms / width; no < a->to_ms / width && a->spent > 0; no++) {
            a->spent -= a->buckets[no % ACCOUNTS_BUCKETS];
            a->buckets[no % ACCOUNTS_BUCKETS] = 0;
        }
    }
    a->unsure = a->spent > 0 ? a->unsure : 0;
    if (a->spent == 0 && a->to_ms > (int64_t)(r->cfg.since_us / 1000) &&
        accounts_predates(a, r->tally.covered_us)) {
        REPLAY_NOTE(r, earlier_spend);
    }
}

/* A budget that never resets starts with the period, and with what the ledger had by then. */
void replay_spend(const struct replay_side *s, struct replay_account *a, i128 amount)
{
    if (a->rule.of->spec.window.every != WINDOW_ONCE || s->now_us >= s->replay->cfg.since_us) {
        a->spent += amount;
    }
    forecast_days_add(&a->days, a->buckets == NULL ? a->to_ms : 0, (int64_t)(s->now_us / 1000),
                      amount);
    if (a->buckets != NULL) {
        a->buckets[a->from_ms / (a->to_ms - a->from_ms) % ACCOUNTS_BUCKETS] += amount;
    }
}

/* --- limits --- */

static void accounts_add_permit(struct replay_account *a, struct permit *p)
{
    const int64_t limit = atomic_load(&p->limit);

    atomic_store(&p->elsewhere, 0);
    permit_learn(p, 1, 1, limit, limit);
    a->permits = mem_realloc(a->permits, (a->n_permits + 1) * sizeof(struct permit *));
    a->permits[a->n_permits++] = p;
    a->bytes += sizeof *p + PERMIT_RING * sizeof *p->ring;
}

/* A view has no rates for a limit with `each`. */
static const struct spec_limit *accounts_limit(struct replay_side *s, struct slice name)
{
    struct spec *spec = strmap_get(&s->limits, name);
    struct resource r;

    if (spec == NULL) {
        bool is_valid;

        spec = arena_alloc(&s->replay->arena, sizeof *spec);
        is_valid = fsm_get(s->fsm, KIND_LIMIT, name, &r) &&
                   spec_parse(r.kind, name, r.spec, &s->replay->arena, spec, NULL) == 0;
        ASSERT(is_valid);
        (void)strmap_put(&s->limits, name, spec);
    }
    return &spec->limit;
}

static void accounts_open_limit(struct replay_side *s, struct replay_account *a)
{
    const struct slice name = a->rule.of->name;
    const struct spec_limit *each = a->rule.value.n > 0 ? accounts_limit(s, name) : NULL;
    char key[PERMIT_KEY_BYTES];

    for (size_t i = 0; i < a->rule.n_permits; i++) {
        accounts_add_permit(a, permit_ref(a->rule.permits[i]));
    }
    for (enum meter m = 0; each != NULL && m < METER_N_; m++) {
        if (each->rates.of[m] >= 0) {
            struct permit *p = permit_new(permit_key(key, KIND_LIMIT, m, name), m,
                                          each->rates.of[m], each->on_loss);

            atomic_store(&p->exempts_cache_reads, each->exempts_cache_reads);
            atomic_store(&p->queue_ms, (uint32_t)each->queue_ms);
            permit_set_estimates(p, each->rates.estimates);
            accounts_add_permit(a, p);
        }
    }
}

/* A ring cools by itself only when it is short, and its numbers would wrap in a long pause. Debt is
 * repaid window by window. */
static void accounts_cool(const struct replay_side *s, struct replay_account *a)
{
    const bool is_due = s->now_us > a->cooled_us + ACCOUNTS_COOL_US;

    for (size_t i = 0; i < a->n_permits; i++) {
        struct permit *p = a->permits[i];
        bool goes_on = is_due || atomic_load(&p->debt) > 0;

        for (uint64_t us = a->used_us; goes_on;) {
            us = MIN(s->now_us, us + p->window_us + 2 * p->bucket_us);
            goes_on = permit_cool(p, us) && us < s->now_us;
        }
    }
    a->cooled_us = is_due ? s->now_us : a->cooled_us;
    a->used_us = s->now_us;
}

/* --- the table --- */

static struct replay_account *accounts_open(struct replay_side *s, const struct view_rule *rule,
                                            struct slice key)
{
    struct replay_account *a = mem_alloc(sizeof *a + key.n);

    *a = (struct replay_account){.rule = *rule,
                                 .key = slice_of(memcpy(a + 1, key.p, key.n), key.n),
                                 .bytes = sizeof *a + 2 * (key.n + sizeof(struct strmap_entry)),
                                 .used_us = s->now_us};
    a->rule.value = slice_of(a->key.p + sizeof(uintptr_t), key.n - sizeof(uintptr_t));
    list_init(&a->link);
    if (rule->owner != KIND_BUDGET) {
        accounts_open_limit(s, a);
    } else if (rule->of->spec.window.every == WINDOW_ROLLING) {
        a->buckets = mem_zalloc(ACCOUNTS_BUCKETS * sizeof *a->buckets);
        a->bytes += ACCOUNTS_BUCKETS * sizeof *a->buckets;
    }
    if (replay_is_shared(s->replay, rule)) {
        REPLAY_NOTE(s->replay, other_teams);
    }
    s->value_bytes += rule->value.n > 0 ? a->bytes : 0;
    (void)strmap_put(&s->accounts, key, a);
    return a;
}

static void accounts_free(struct replay_account *a)
{
    for (size_t i = 0; i < a->n_permits; i++) {
        permit_unref(a->permits[i]);
    }
    mem_free(a->permits);
    mem_free(a->buckets);
    mem_free(a);
}

struct replay_account *replay_account(struct replay_side *s, const struct view_rule *rule)
{
    const uintptr_t id = (uintptr_t)rule->of;
    char bytes[sizeof id + NAME_BYTES_MAX];
    const size_t n = MIN(rule->value.n, NAME_BYTES_MAX);
    struct replay_account *a;

    memcpy(bytes, &id, sizeof id);
    memcpy(bytes + sizeof id, rule->value.p, n);
    a = strmap_get(&s->accounts, slice_of(bytes, sizeof id + n));
    a = a != NULL ? a : accounts_open(s, rule, slice_of(bytes, sizeof id + n));
    if (n > 0) {
        list_remove(&a->link);
        list_push_back(&s->values[rule->owner == KIND_BUDGET], &a->link);
    }
    if (rule->owner == KIND_BUDGET && (int64_t)(s->now_us / 1000) >= a->to_ms) {
        accounts_roll(s, a);
    }
    accounts_cool(s, a);
    return a;
}

static bool accounts_is_idle(const struct replay_side *s, const struct replay_account *a)
{
    bool is = (int64_t)(s->now_us / 1000) - a->rule.of->spec.window.rolling_ms >= a->to_ms;

    for (size_t i = 0; i < a->n_permits && is; i++) {
        is = s->now_us > a->used_us + 2 * a->permits[i]->window_us + permit_debt_us(a->permits[i]);
    }
    return is;
}

static void accounts_forget(struct replay_side *s, struct list *values)
{
    LIST_EACH_SAFE (it, values) {
        struct replay_account *a = LIST_ENTRY(it, struct replay_account, link);
        const bool is_idle = accounts_is_idle(s, a);

        if (!is_idle && s->value_bytes <= ACCOUNTS_VALUE_BYTES) {
            return;
        }
        list_remove(it);
        if (a->n_flights > 0) {
            list_push_back(values, it);
            return;
        }
        s->replay->tally.notes[REPLAY_NOTE_many_values] |= !is_idle;
        s->value_bytes -= a->bytes;
        accounts_free(strmap_remove(&s->accounts, a->key));
    }
}

void replay_accounts_init(struct replay_side *s)
{
    strmap_init(&s->accounts);
    strmap_init(&s->limits);
    list_init(&s->values[0]);
    list_init(&s->values[1]);
    buf_init(&s->flights, SIZE_MAX / 2);
}

void replay_accounts_deinit(struct replay_side *s)
{
    const struct strmap_entry *e;

    for (size_t at = 0; (e = strmap_next(&s->accounts, &at)) != NULL;) {
        accounts_free(e->value);
    }
    strmap_deinit(&s->accounts);
    strmap_deinit(&s->limits);
    buf_deinit(&s->flights);
}

/* --- requests in flight --- */

static struct replay_flight *accounts_heap(const struct replay_side *s)
{
    return (void *)s->flights.p;
}

void replay_hold(struct replay_side *s, const struct replay_flight *f)
{
    size_t at = s->flights.n / sizeof *f;
    struct replay_flight *heap;

    buf_add(&s->flights, f, sizeof *f);
    for (heap = accounts_heap(s); at > 0 && heap[(at - 1) / 2].end_us > f->end_us;
         at = (at - 1) / 2) {
        heap[at] = heap[(at - 1) / 2];
    }
    heap[at] = *f;
    f->account->n_flights++;
    f->account->held += f->permit == NULL ? f->amount : 0;
}

static struct replay_flight accounts_pop(struct replay_side *s)
{
    struct replay_flight *heap = accounts_heap(s), first = heap[0];
    const size_t n = s->flights.n / sizeof first - 1;
    size_t at = 0;

    for (size_t child = 1; child < n; at = child, child = 2 * child + 1) {
        child += child + 1 < n && heap[child + 1].end_us < heap[child].end_us;
        if (heap[child].end_us >= heap[n].end_us) {
            break;
        }
        heap[at] = heap[child];
    }
    heap[at] = heap[n];
    s->flights.n -= sizeof first;
    return first;
}

uint64_t replay_next_end_us(const struct replay_side *s)
{
    return s->flights.n > 0 ? accounts_heap(s)->end_us : UINT64_MAX;
}

void replay_advance(struct replay_side *s, uint64_t now_us)
{
    ASSERT(now_us >= s->now_us);
    while (s->flights.n > 0 && accounts_heap(s)->end_us <= now_us) {
        const struct replay_flight f = accounts_pop(s);

        f.account->n_flights--;
        if (f.permit != NULL) {
            f.account->used_us = f.end_us;
            permit_settle(f.permit, f.amount, f.used, f.bucket, f.end_us);
        } else {
            f.account->held -= f.amount;
        }
    }
    s->now_us = now_us;
    accounts_forget(s, &s->values[1]);
    accounts_forget(s, &s->values[0]);
}
