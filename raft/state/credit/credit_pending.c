/* What the ledger has posted to a prepaid account, and its bill does not have.
 *
 * A lease's report limits spending, and usage makes the bill. The two travel apart, so either may
 * be ahead for a moment, and a node that loses its disk in that moment leaves a difference. The
 * bill is right by definition: a difference that rests is taken out of the ledger. That waits
 * for unread journals, which would count the same use again.
 *
 * The records, in FSM_T_CREDIT:
 *
 *   'p' account -> pending, held by jobs, the time of the last change; the TICKs since it is due
 *   'u'         -> the first month whose charges are those of its lines, and the first hour whose
 *                  usage all names its payers; only if there was credit at level 8 */
#include "base/check.h"
#include "base/plant.h"
#include "raft/state/credit/credit_i.h"
#include "raft/state/sums.h"

#define PENDING_REST_MS (10 * 60000ll) /* Far longer than a report takes, or a fence. */
#define PENDING_A_TICK  256
/* The time also passes while the cluster is down. These TICKs are enough to fence a silent node. */
#define PENDING_DUE_TICKS 60

struct pending {
    struct credit_pending sums;
    int64_t changed_ms;
    uint8_t due_ticks;
};

struct pending_upgrade {
    uint32_t month, hour;
};

/* --- records --- */

static int pending_read(struct slice value, struct pending *ret)
{
    struct record_reader r = {value, false};

    ret->sums.pusd = record_signed(&r);
    ret->sums.jobs = record_signed(&r);
    ret->changed_ms = record_i64(&r);
    ret->due_ticks = r.rest.n > 0 ? record_u8(&r) : 0;
    r.bad = r.bad || ret->sums.pusd > LEDGER_AMOUNT_MAX || ret->sums.pusd < -LEDGER_AMOUNT_MAX ||
            ret->sums.jobs > LEDGER_AMOUNT_MAX || ret->sums.jobs < 0 || ret->changed_ms < 0 ||
            ret->changed_ms > FSM_TIME_MS_MAX;
    return record_end(&r);
}

int credit_pending_bind(struct slice key, struct slice value)
{
    if (key.p[0] == 'u') {
        return key.n == 1 && value.n == 2 * sizeof(uint32_t) ? 0 : Q_EPROTO;
    }
    return key.n > 1 && key.n <= 1 + NAME_BYTES_MAX
               ? pending_read(value, &(struct pending){.changed_ms = 0})
               : Q_EPROTO;
}

static struct slice pending_key(struct slice name, char out[1 + NAME_BYTES_MAX])
{
    ASSERT(name.n <= NAME_BYTES_MAX);
    out[0] = 'p';
    (void)slice_put(out + 1, name);
    return slice_of(out, 1 + name.n);
}

struct credit_pending credit_pending_of(const struct fsm *f, struct slice name)
{
    char key[1 + NAME_BYTES_MAX];
    const struct table_rec *rec = name.n <= NAME_BYTES_MAX
                                      ? table_get(&f->tables[FSM_T_CREDIT], pending_key(name, key))
                                      : NULL;
    struct pending p = {.changed_ms = 0};

    if (rec != NULL) {
        (void)pending_read(table_value(rec), &p);
    }
    return p.sums;
}

/* Advances *@name to the next account that has a record. */
static bool pending_next(const struct fsm *f, struct slice *name, struct pending *ret)
{
    char key[1 + NAME_BYTES_MAX];
    const struct table_rec *rec =
        table_next(&f->tables[FSM_T_CREDIT], pending_key(*name, key), false);

    if (rec == NULL || table_key(rec).p[0] != 'p') {
        return false;
    }
    *name = slice_of(table_key(rec).p + 1, table_key(rec).n - 1);
    return pending_read(table_value(rec), ret) == 0;
}

struct credit_pending credit_pending_of_budget(const struct fsm *f, struct slice budget)
{
    struct credit_pending sum = credit_pending_of(f, budget);
    struct slice name = budget;
    struct pending p;

    while (budget.n <= NAME_BYTES_MAX && pending_next(f, &name, &p) && slice_starts(name, budget)) {
        if (name.p[budget.n] == '/') {
            sum.pusd += p.sums.pusd;
            sum.jobs += p.sums.jobs;
        }
    }
    return sum;
}

static void pending_put(struct fsm *f, struct slice name, struct pending p)
{
    const i128 pusd = p.sums.pusd, jobs = p.sums.jobs;
    char key[1 + NAME_BYTES_MAX], sums[2 * RECORD_VAR_BYTES];
    struct buf *v;

    if (pusd == 0 && jobs == 0) {
        (void)table_remove(&f->tables[FSM_T_CREDIT], pending_key(name, key));
        return;
    }
    v = fsm_value(f);
    buf_add(v, sums, (size_t)(record_put_signed(record_put_signed(sums, pusd), jobs) - sums));
    buf_add_u64le(v, (uint64_t)p.changed_ms);
    if (p.due_ticks > 0) {
        buf_add_u8(v, p.due_ticks);
    }
    buf_add_slice(fsm_key(f), pending_key(name, key));
    fsm_put(f, FSM_T_CREDIT);
}

static void pending_change(struct fsm *f, struct slice name, struct credit_pending more)
{
    struct pending p = {.sums = credit_pending_of(f, name), .changed_ms = f->s.now_ms};

    p.sums.pusd += more.pusd;
    p.sums.jobs = i128_max(0, p.sums.jobs + more.jobs);
    pending_put(f, name, p);
}

/* --- the two sides --- */

void credit_pending_add(struct fsm *f, struct slice name, i128 pusd)
{
    if (fsm_level(f) >= USAGE_PAYERS_LEVEL) {
        pending_change(f, name, (struct credit_pending){.pusd = pusd});
    } else {
        credit_month_add(f, name, &(struct credit_month){.charges = pusd});
    }
}

void credit_pending_bill(struct fsm *f, struct slice name, i128 pusd)
{
    if (pusd != 0) {
        credit_month_add(f, name, &(struct credit_month){.charges = pusd});
        pending_change(f, name, (struct credit_pending){.pusd = -pusd});
    }
}

void credit_pending_hold(struct fsm *f, struct slice name, i128 pusd)
{
    pending_change(f, name, (struct credit_pending){.jobs = pusd});
}

/* --- what level 8 has left --- */

static struct pending_upgrade pending_upgrade_get(const struct fsm *f)
{
    const struct table_rec *rec = table_get(&f->tables[FSM_T_CREDIT], SLICE("u"));
    struct record_reader r = {rec != NULL ? table_value(rec) : SLICE(""), false};
    struct pending_upgrade u;

    u.month = record_u32(&r);
    u.hour = record_u32(&r);
    return u;
}

static void pending_upgrade_put(struct fsm *f, struct pending_upgrade u)
{
    struct buf *v;

    if (fsm_level(f) < USAGE_PAYERS_LEVEL ||
        !credit_budget_next(f, &(struct credit_budget){.accounts = 0})) {
        return;
    }
    v = fsm_value(f);
    buf_add_u32le(v, u.month);
    buf_add_u32le(v, u.hour);
    buf_add_u8(fsm_key(f), 'u');
    fsm_put(f, FSM_T_CREDIT);
}

/* Nodes learn of the level a moment later, when the hour may have turned. */
void credit_pending_begin(struct fsm *f)
{
    pending_upgrade_put(f,
                        (struct pending_upgrade){credit_month_now(f) + 1,
                                                 (uint32_t)((f->s.now_ms + 60000) / 3600000) + 1});
    ledger_job_uncharge(f);
}

bool credit_pending_began_after(const struct fsm *f, uint32_t hour)
{
    return hour < pending_upgrade_get(f).hour;
}

bool credit_month_is_itemized(const struct fsm *f, uint32_t month)
{
    if (PLANTED(months_lag)) { /* An assertion would find that fault before the nemesis can. */
        return false;
    }
    return fsm_level(f) >= USAGE_PAYERS_LEVEL && month >= pending_upgrade_get(f).month;
}

void credit_pending_lines_expire(struct fsm *f, uint32_t month)
{
    const struct pending_upgrade u = pending_upgrade_get(f);

    if (month >= u.month) {
        pending_upgrade_put(f, (struct pending_upgrade){month + 1, u.hour});
    }
}

/* --- differences that rest --- */

static void pending_settle(struct fsm *f, struct slice name, struct credit_pending p)
{
    struct ledger_account a;
    struct ledger_at at;

    pending_change(f, name, (struct credit_pending){0}); /* What remains waits again. */
    if (!ledger_account(f, ledger_budget_account(f, name), &a) || !a.prepaid || !a.has_entries ||
        !ledger_open(f, a.id, a.cur.wid, &at)) {
        return;
    }
    if (p.pusd > p.jobs) {
        credit_release_posted(f, &at, p.pusd - p.jobs);
    } else if (at.w.presumed == 0) { /* Otherwise a journal may still post it. */
        const i128 more = p.jobs - i128_max(0, p.pusd);

        credit_post_late(f, &at, i128_max(0, -p.pusd));
        if (more < 0) {
            sums_withdraw(f, &at, -more, 0);
        } else {
            sums_charge(f, &at, i128_min(more, ledger_avail(&at.w)), more);
        }
    }
    ledger_save(f, &at);
}

/* A node that has stopped cleanly is fenced too, but it has left neither leases nor claims. */
static bool pending_awaits_journal(struct fsm *f)
{
    for (const struct member *m = NULL; (m = fsm_node_next(f, m)) != NULL;) {
        const uint32_t node = fsm_member_find(f, m->name)->node;

        if (m->fenced && (ledger_holds(f, node, m->inc) || credit_has_claims(f, node))) {
            return true;
        }
    }
    return false;
}

void credit_pending_sweep(struct fsm *f)
{
    struct slice name = SLICE("");
    struct pending p;

    if (pending_awaits_journal(f)) {
        return;
    }
    for (size_t n = 0; n < PENDING_A_TICK && pending_next(f, &name, &p);) {
        const int64_t age_ms = f->s.now_ms - p.changed_ms; /* The time may have been set back. */

        if (p.sums.pusd != p.sums.jobs &&
            (age_ms >= PENDING_REST_MS || age_ms <= -PENDING_REST_MS)) {
            name = arena_slice(&f->arena, name);
            if (++p.due_ticks < PENDING_DUE_TICKS) {
                pending_put(f, name, p);
            } else {
                pending_settle(f, name, p.sums);
            }
            n++;
        }
    }
}
