#include "node/prices/in_use.h"

#include <stdlib.h>

#include "base/check.h"
#include "node/prices/price_diff.h"
#include "raft/command/usage_priced_as.h"
#include "raft/state/conditions/fsm_prices.h"
#include "raft/table/record.h"
#include "raft/usage/usage_scan.h"

#define IN_USE_HOUR_MS 3600000

/* --- records --- */

struct slice in_use_record_write(const struct in_use_record *r, struct arena *arena)
{
    struct slice bytes;
    struct buf b;

    buf_init(&b, SIZE_MAX / 2);
    buf_add_u8(&b, r->has_price);
    buf_add_u8(&b, r->is_custom);
    buf_add_u64le(&b, (uint64_t)r->share);
    buf_add_u32le(&b, r->since_hour);
    buf_add_u64le(&b, r->held_hash);
    buf_add_u64le(&b, (uint64_t)r->retires_ms);
    buf_add_u32le(&b, r->lead_days);
    record_add_text(&b, r->price);
    bytes = arena_slice(arena, buf_slice(&b));
    buf_deinit(&b);
    return bytes;
}

/* A later release may append fields. */
static struct in_use_record in_use_record_read(struct slice bytes)
{
    struct record_reader r = {bytes, false};
    struct in_use_record record;

    record.has_price = record_u8(&r) != 0;
    record.is_custom = record_u8(&r) != 0;
    record.share = record_i64(&r);
    record.since_hour = record_u32(&r);
    record.held_hash = record_u64(&r);
    record.retires_ms = record_i64(&r);
    record.lead_days = record_u32(&r);
    record.price = record_text(&r);
    return r.bad ? (struct in_use_record){.price = SLICE("")} : record;
}

/* --- usage --- */

struct in_use_model *in_use_add(struct in_use *u, struct slice provider, struct slice model)
{
    const struct view_provider *p = view_book_provider(&u->book, provider);
    char bytes[FSM_PRICES_KEY_BYTES_MAX];
    const struct slice name = slice_of(bytes, provider.n + 1 + model.n);
    struct in_use_model *m;

    if (p == NULL || model.n == 0 || name.n > sizeof bytes) {
        return NULL;
    }
    *slice_put(bytes, provider) = '/';
    (void)slice_put(bytes + provider.n + 1, model);
    m = strmap_get(&u->models, name);
    if (m == NULL) {
        m = arena_zalloc(&u->arena, sizeof *m);
        m->name = arena_slice(&u->arena, name);
        m->model = slice_of(m->name.p + provider.n + 1, model.n);
        m->provider = p;
        m->record = in_use_record_read(fsm_prices_get(u->fsm, name));
        (void)strmap_put(&u->models, name, m);
    }
    return m;
}

static void in_use_count(struct in_use *u, const struct usage_row *r, struct strmap *parts,
                         struct buf *key)
{
    const struct slice sent = r->dims.at[USAGE_MODEL], other = usage_priced_as(&r->dims);
    struct in_use_model *m = in_use_add(u, r->dims.at[USAGE_PROVIDER], other.n > 0 ? other : sent);
    const struct slice mark = usage_dims_mark_of(&r->dims);
    struct in_use_part first = {.team = r->dims.at[USAGE_TEAM],
                                .tier = price_tier_named(r->dims.at[USAGE_TIER])};
    struct in_use_part *part;

    if (m == NULL) {
        return;
    }
    first.is_earlier = r->hour <= m->record.since_hour;
    first.has_bound = slice_eq(mark, SLICE(USAGE_MARK_BOUND));
    first.has_unpriced = slice_eq(mark, SLICE(USAGE_MARK_UNPRICED));
    buf_clear(key);
    buf_add_u64le(key, (uintptr_t)m);
    buf_add_u8(key, (uint8_t)first.tier);
    buf_add_u8(key, first.is_earlier);
    buf_add_u8(key, first.has_bound);
    buf_add_u8(key, first.has_unpriced);
    record_add_text(key, sent);
    buf_add_slice(key, first.team);
    part = strmap_get(parts, buf_slice(key));
    if (part == NULL) {
        first.next = m->parts;
        first.team = arena_slice(&u->arena, first.team);
        part = m->parts = arena_dup(&u->arena, &first, sizeof first);
        (void)strmap_put(parts, buf_slice(key), part);
        if (other.n > 0) {
            const struct in_use_alias alias = {u->aliases, m->provider->name,
                                               arena_slice(&u->arena, sent), first.team};
            u->aliases = arena_dup(&u->arena, &alias, sizeof alias);
        }
    }
    usage_sums_add(&part->sums, &r->sums);
    m->cost_pusd += r->sums.cost_pusd;
    m->requests += r->sums.requests;
}

static int in_use_by_cost(const void *a, const void *b)
{
    const struct in_use_model *x = *(struct in_use_model *const *)a;
    const struct in_use_model *y = *(struct in_use_model *const *)b;

    if (x->cost_pusd != y->cost_pusd) {
        return x->cost_pusd > y->cost_pusd ? -1 : 1;
    }
    if (x->requests != y->requests) {
        return x->requests > y->requests ? -1 : 1;
    }
    return slice_cmp(x->name, y->name);
}

static void in_use_sort(struct in_use *u)
{
    const size_t n = u->models.n_live;
    struct in_use_model **all = arena_alloc(&u->arena, (n + 1) * sizeof(struct in_use_model *));
    struct strmap_entry *e;

    for (size_t i = 0, k = 0; (e = strmap_next(&u->models, &i)) != NULL;) {
        all[k++] = e->value;
    }
    qsort((void *)all, n, sizeof(struct in_use_model *), in_use_by_cost);
    strmap_deinit(&u->models);
    strmap_init(&u->models);
    for (size_t i = 0; i < n && i < IN_USE_MODELS_MAX; i++) {
        (void)strmap_put(&u->models, all[i]->name, all[i]);
    }
}

void in_use_init(struct in_use *u, const struct fsm *f)
{
    const uint32_t hour = (uint32_t)(fsm_now_ms(f) / IN_USE_HOUR_MS);
    struct usage_scan *scan =
        usage_scan_new(f, hour >= IN_USE_HOURS ? hour - IN_USE_HOURS + 1 : 0, UINT32_MAX);
    struct usage_row row;
    struct strmap parts;
    struct buf key;

    *u = (struct in_use){
        .fsm = f, .book = view_book_new(f, CATALOGUE_CURRENT), .now_ms = fsm_now_ms(f)};
    arena_init(&u->arena, NULL);
    strmap_init(&u->models);
    strmap_init(&parts);
    buf_init(&key, 2 * USAGE_TEXT_BYTES_MAX + 32);
    while (usage_scan_next(scan, &row)) {
        if ((row.sums.requests > row.sums.errors || row.sums.cost_pusd > 0) &&
            !slice_eq(usage_dims_mark_of(&row.dims), SLICE(USAGE_MARK_FLAT))) {
            in_use_count(u, &row, &parts, &key);
        }
    }
    buf_deinit(&key);
    strmap_deinit(&parts);
    usage_scan_free(scan);
    in_use_sort(u);
}

void in_use_deinit(struct in_use *u)
{
    strmap_deinit(&u->models);
    view_book_deinit(&u->book);
    arena_deinit(&u->arena);
}
