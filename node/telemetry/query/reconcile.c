/* Finds the tangled rows of the cluster, and remembers how far it has come. The identities of new
 * rows are compared with each other here, and with those of older rows by the nodes that have them,
 * so only the identities that repeat are kept. Parents with usage are found in the same way. */
#include "base/clock.h"
#include "node/telemetry/query/run_i.h"

#define RECONCILE_ROWS    400000 /* In one round. */
#define RECONCILE_KEYS    200000 /* With more, every row counts as tangled. */
#define RECONCILE_MINUTES 4000000
#define RECONCILE_MS      (24 * 3600 * 1000) /* Then it starts anew, without expired rows. */

static void reconcile_next(struct query_run *r);

static void reconcile_start(struct reconciled *k)
{
    k->tangle.all = k->parents.all = k->has_pairs = false;
    k->since_ms = clock_mono_ms(clock_system());
    strmap_init(&k->ends);
    arena_init(&k->arena, NULL);
    buf_init(&k->added, RUN_ROWS_BYTES);
}

void reconcile_init(struct reconciled *k)
{
    list_init(&k->queue);
    reconcile_start(k);
}

void reconcile_deinit(struct reconciled *k)
{
    keyset_clear(&k->tangle.keys);
    keyset_clear(&k->parents.keys);
    keyset_clear(&k->minutes);
    strmap_deinit(&k->ends);
    arena_deinit(&k->arena);
    buf_deinit(&k->added);
}

static uint64_t *reconcile_end_of(struct reconciled *k, uint64_t segment)
{
    const struct slice id = slice_of((const char *)&segment, sizeof segment);
    uint64_t *end = strmap_get(&k->ends, id);

    if (end == NULL) {
        end = arena_zalloc(&k->arena, sizeof *end);
        (void)strmap_put(&k->ends, id, end);
    }
    return end;
}

uint64_t reconcile_backlog(struct query_run *r)
{
    struct scan_range range;
    uint64_t n = 0;

    for (const struct shard *s = r->shards; s < r->shards + r->n_shards; s++) {
        for (struct slice rest = buf_slice(&s->ranges); scan_call_next_range(&rest, &range);) {
            const uint64_t end = *reconcile_end_of(&r->engine->reconciled, range.segment);

            n += end < range.to ? range.to - end : 0;
        }
    }
    return n;
}

static void reconcile_finish(struct query_run *r, bool is_complete)
{
    struct reconciled *k = &r->engine->reconciled;
    const bool sums_usage = statement_sums_span_usage(&r->statement);

    r->may_pair = k->tangle.all || !is_complete || k->has_pairs || r->archive != NULL;
    r->tangle.all = k->tangle.all || !is_complete || (sums_usage && k->parents.all);
    if (!r->tangle.all) {
        keyset_write(&k->tangle.keys, &r->tangle_keys);
        if (sums_usage) {
            keyset_write(&k->parents.keys, &r->tangle_keys);
        }
        keyset_add_written(&r->tangle.keys, buf_slice(&r->tangle_keys));
    }
    keyset_clear(&k->fresh);
    list_remove(&r->link);
    if (!list_empty(&k->queue)) {
        struct query_run *next = LIST_FIRST(&k->queue, struct query_run, link);
        round_begin(next, &(struct scan_request){.op = SCAN_KEYS}, NULL, reconcile_next);
    }
    r->after_reconcile(r);
}

static void reconcile_on_probed(struct query_run *r)
{
    struct reconciled *k = &r->engine->reconciled;
    struct scan_range range;

    if (r->round.has_gaps) {
        reconcile_finish(r, false);
        return;
    }
    for (struct slice rest = buf_slice(&k->added); scan_call_next_range(&rest, &range);) {
        *reconcile_end_of(k, range.segment) = range.to;
    }
    k->tangle.all = k->tangle.keys.n > RECONCILE_KEYS || k->minutes.n > RECONCILE_MINUTES;
    reconcile_next(r);
}

/* Notes that a row has @key, and that it is in `fresh` because of another row. */
static void reconcile_note(struct reconciled *k, uint64_t key)
{
    if ((key & TANGLE_ROLE) == 0) {
        (void)keyset_add(&k->tangle.keys, key);
    } else if (!k->parents.all) {
        (void)keyset_add(&k->parents.keys, key & ~(uint64_t)TANGLE_ROLE);
        k->parents.all = k->parents.keys.n > RECONCILE_KEYS;
    }
}

static void reconcile_on_repeats(struct query_run *r, struct shard *s, struct slice data)
{
    uint64_t key;

    (void)s;
    while (row_numbers(&data, &key, 1)) {
        reconcile_note(&r->engine->reconciled, key);
    }
}

static void reconcile_on_listed(struct query_run *r)
{
    struct reconciled *k = &r->engine->reconciled;
    struct scan_range range;

    if (r->round.has_gaps) {
        reconcile_finish(r, false);
        return;
    }
    for (struct shard *s = r->shards; s < r->shards + r->n_shards && k->fresh.n > 0; s++) {
        for (struct slice rest = buf_slice(&s->ranges); scan_call_next_range(&rest, &range);) {
            range.to = *reconcile_end_of(k, range.segment);
            scan_call_write_range(&range, &s->left);
        }
    }
    buf_clear(&r->keys);
    keyset_write(&k->fresh, &r->keys);
    round_begin(r, &(struct scan_request){.op = SCAN_PROBE, .keys = buf_slice(&r->keys)},
                reconcile_on_repeats, reconcile_on_probed);
}

static void reconcile_on_keys(struct query_run *r, struct shard *s, struct slice data)
{
    struct reconciled *k = &r->engine->reconciled;
    uint64_t key;

    (void)s;
    while (row_numbers(&data, &key, 1) && key != 0) {
        const uint64_t other_role =
            (key & TANGLE_ROLE) != 0 ? TANGLE_HAS_USAGE ^ TANGLE_HAS_CHILD : 0;

        if (keyset_has(&k->fresh, key)) {
            reconcile_note(k, key);
        }
        (void)keyset_add(&k->fresh, key ^ other_role);
    }
    while (row_numbers(&data, &key, 1)) {
        if (keyset_add(&k->minutes, key) && keyset_has(&k->minutes, key ^ 1)) {
            (void)keyset_add(&k->tangle.keys, key | 1);
            k->has_pairs = true;
        }
    }
}

/* Each shard gets a share of the round, so that they all work at once. */
static void reconcile_select(struct query_run *r, struct shard *s)
{
    struct reconciled *k = &r->engine->reconciled;
    uint64_t room = RECONCILE_ROWS / r->n_shards;
    struct scan_range range;

    buf_clear(&s->left);
    for (struct slice rest = buf_slice(&s->ranges); scan_call_next_range(&rest, &range);) {
        range.from = *reconcile_end_of(k, range.segment);
        if (range.from < range.to && room > 0) {
            range.to = range.to - range.from > room ? range.from + room : range.to;
            room -= range.to - range.from;
            scan_call_write_range(&range, &s->left);
        }
    }
    buf_add_slice(&k->added, buf_slice(&s->left));
}

static void reconcile_next(struct query_run *r)
{
    struct reconciled *k = &r->engine->reconciled;

    if (k->tangle.all || run_is_over(r)) {
        reconcile_finish(r, false);
        return;
    }
    keyset_clear(&k->fresh);
    buf_clear(&k->added);
    for (size_t i = 0; i < r->n_shards; i++) {
        reconcile_select(r, &r->shards[i]);
    }
    if (k->added.n == 0) {
        reconcile_finish(r, true);
    } else {
        round_begin(r, &(struct scan_request){.op = SCAN_KEYS}, reconcile_on_keys,
                    reconcile_on_listed);
    }
}

void reconcile_begin(struct query_run *r, run_step then)
{
    struct reconciled *k = &r->engine->reconciled;
    const bool is_first = list_empty(&k->queue);

    r->after_reconcile = then;
    list_push_back(&k->queue, &r->link);
    if (is_first && clock_mono_ms(clock_system()) - k->since_ms > RECONCILE_MS) {
        reconcile_deinit(k);
        reconcile_start(k);
    }
    if (is_first) {
        reconcile_next(r);
    }
}
