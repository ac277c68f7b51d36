/* In FSM_T_GRANT:
 *
 *   account u64, place u32  -> struct ledger_grant */
#include "base/check.h"
#include "base/err.h"
#include "raft/state/plan/ledger_plan.h"

#define GRANT_KEY_BYTES 12

static struct slice grant_key(uint64_t acct, uint32_t i, char out[GRANT_KEY_BYTES])
{
    const uint64_t id = htobe64(acct);
    const uint32_t place = htobe32(i);

    memcpy(out, &id, sizeof id);
    memcpy(out + sizeof id, &place, sizeof place);
    return slice_of(out, GRANT_KEY_BYTES);
}

static int grant_read(struct slice value, struct ledger_grant *g)
{
    struct record_reader v = {value, false};
    const uint8_t source = record_u8(&v);

    g->source = source <= GRANT_FILE ? (enum grant_source)source : GRANT_OPERATOR;
    g->is_cut = record_bool(&v);
    g->is_revoked = record_bool(&v);
    g->size = record_var_amount(&v);
    g->spent = record_var_amount(&v);
    g->lapsed = record_var_amount(&v);
    g->from_ms = (int64_t)record_var(&v);
    g->until_ms = (int64_t)record_var(&v);
    g->name = record_text(&v);
    g->who = record_text(&v);
    g->reason = record_text(&v);
    return source > GRANT_FILE || g->from_ms < 0 || g->until_ms < 0 ||
                   i128_max(g->size, i128_max(g->spent, g->lapsed)) > LEDGER_G_MAX
               ? Q_EPROTO
               : record_end(&v);
}

int ledger_grant_bind(void *head, struct slice key, struct slice value)
{
    struct ledger_grant g;

    (void)head;
    return key.n == GRANT_KEY_BYTES ? grant_read(value, &g) : Q_EPROTO;
}

bool ledger_grant(const struct fsm *f, uint64_t acct, uint32_t i, struct ledger_grant *ret)
{
    char key[GRANT_KEY_BYTES];
    const struct table_rec *rec = table_get(&f->tables[FSM_T_GRANT], grant_key(acct, i, key));

    return rec != NULL && grant_read(table_value(rec), ret) == 0;
}

void ledger_grants_load(const struct fsm *f, const struct ledger_account *a,
                        struct ledger_grants *ret)
{
    ret->n = 0;
    while (ret->n < a->plan.n_grants && ret->n < LEDGER_GRANTS_MAX &&
           ledger_grant(f, a->id, (uint32_t)ret->n, &ret->of[ret->n])) {
        ret->n++;
    }
}

/* A name in a spec keeps what it has spent, so that no edit grants that again. */
static bool grant_matters(const struct fsm *f, const struct ledger_grant *g)
{
    const bool is_due = g->until_ms <= f->s.now_ms;

    if (ledger_grant_left(g) > 0 || (!is_due && !g->is_revoked)) {
        return true;
    }
    return g->source == GRANT_FILE && (!g->is_revoked || (!is_due && g->spent > 0));
}

static void grant_put(struct fsm *f, uint64_t acct, uint32_t i, const struct ledger_grant *g)
{
    const i128 numbers[] = {g->source, g->is_cut, g->is_revoked, g->size,
                            g->spent,  g->lapsed, g->from_ms,    g->until_ms};
    struct buf *v = fsm_value(f);
    char key[GRANT_KEY_BYTES];

    for (size_t k = 0; k < ARRAY_LEN(numbers); k++) {
        ASSERT(numbers[k] >= 0 && numbers[k] <= LEDGER_G_MAX);
        record_add_var(v, (unsigned __int128)numbers[k]);
    }
    record_add_text(v, g->name);
    record_add_text(v, g->who);
    record_add_text(v, g->reason);
    buf_add_slice(fsm_key(f), grant_key(acct, i, key));
    fsm_put(f, FSM_T_GRANT);
}

void ledger_grants_store(struct fsm *f, struct ledger_account *a, struct ledger_grants *all)
{
    uint32_t n = 0;

    for (struct ledger_grant *g = all->of; g < all->of + all->n; g++) {
        g->name = arena_slice(&f->arena, g->name); /* They point into the records. */
        g->who = arena_slice(&f->arena, g->who);
        g->reason = arena_slice(&f->arena, g->reason);
    }
    for (size_t i = 0; i < all->n; i++) {
        if (grant_matters(f, &all->of[i])) {
            grant_put(f, a->id, n++, &all->of[i]);
        }
    }
    ledger_grants_forget(f, a->id, n);
    a->plan.n_grants = n;
}

void ledger_grants_forget(struct fsm *f, uint64_t acct, uint32_t from)
{
    char key[GRANT_KEY_BYTES];

    while (ledger_grant(f, acct, from, &(struct ledger_grant){.size = 0})) {
        (void)table_remove(&f->tables[FSM_T_GRANT], grant_key(acct, from++, key));
    }
}
