/* What the leader does for prepaid credit: it recalls leases for a refund, tells nodes of new
 * balances, and announces the months of the reporting time zone. */
#include "base/clock.h"
#include "base/log.h"
#include "raft/policy/policy_i.h"
#include "raft/state/credit/credit.h"

#define CREDIT_PRESSED_MS   1000 /* The refund is repeated well within this time. */
#define CREDIT_MONTH_MS_MAX (63 * 86400000ll)
#define CREDIT_ANNOUNCE_MS  2000

/* Without the press, a node would lease again what it has just returned. */
static void policy_credit_recall(struct policy *p, uint64_t acct, uint64_t now_ms)
{
    policy_acct(p, acct)->pressed_until_ms = now_ms + CREDIT_PRESSED_MS;
    policy_recall_holders(p, acct, slice_of(NULL, 0), now_ms);
}

static void policy_credit_booked(struct policy *p, struct slice entries, int status,
                                 uint64_t now_ms)
{
    struct credit_entry entry;
    struct credit_order o;
    struct account_view v;
    struct arena arena;
    struct slice name;
    bool is_booked = true;

    arena_init(&arena, NULL);
    while (is_booked && credit_order_next(&entries, &o)) {
        is_booked = credit_entry_find(p->f, o.id, &name, &entry);
        name = credit_account_name(&arena, o.budget, o.customer);
        if (fsm_account_by_budget(p->f, name, &v) != 0) {
            continue;
        }
        if (is_booked) {
            policy_tell_budget(p, name, now_ms);
        } else if (status == Q_EAGAIN) {
            policy_credit_recall(p, v.acct, now_ms);
        }
    }
    arena_deinit(&arena);
}

static void policy_credit_tell_all(struct policy *p)
{
    const struct strmap_entry *e;
    struct account_view v;

    for (size_t i = 0; (e = strmap_next(&p->accts, &i)) != NULL;) {
        const struct policy_acct *a = e->value;
        if (fsm_account_by_id(p->f, a->id, &v) == 0 && v.prepaid) {
            policy_tell_account(p, a->id);
        }
    }
}

void policy_credit_applied(struct policy *p, const struct cmd *c, const struct fsm_result *r,
                           uint64_t now_ms)
{
    struct account_view v;
    struct credit_cmd cmd;

    if (p->is_ready && c->type == CMD_ADJUST && r->status == Q_EAGAIN &&
        fsm_account_by_budget(p->f, c->adjust.budget, &v) == 0) {
        policy_credit_recall(p, v.acct, now_ms); /* A transfer waits for leases like a refund. */
        if (v.is_pool) {
            policy_pool_press(p, v.acct, 0, now_ms);
        }
    }
    if (!p->is_ready || c->type != CMD_CREDIT || credit_cmd_read(c->credit, &cmd) != 0) {
        return;
    }
    if (cmd.op == CREDIT_OP_BOOK) {
        policy_credit_booked(p, cmd.entries, r->status, now_ms);
    } else if ((cmd.op == CREDIT_OP_RELEASE || cmd.op == CREDIT_OP_RESUME) && r->revision > 0) {
        policy_credit_tell_all(p);
    }
}

bool policy_credit_is_first_request(const struct cmd *c)
{
    struct credit_cmd cmd;

    return c->type == CMD_CREDIT && credit_cmd_read(c->credit, &cmd) == 0 &&
           cmd.op == CREDIT_OP_OPEN;
}

/* --- months --- */

static struct slice policy_credit_zone(const struct policy *p, struct arena *arena)
{
    struct resource r;
    struct spec s;

    return fsm_get(p->f, KIND_SETTING, SLICE(SETTING_REPORTING), &r) &&
                   spec_parse(KIND_SETTING, r.name, r.spec, arena, &s, NULL) == 0
               ? s.setting.time_zone
               : SLICE("UTC");
}

/* A month that has begun goes on, even if another time zone is still in the one before. */
static struct credit_cmd policy_credit_month(const struct policy *p, const struct tz *zone)
{
    const int64_t now_s = fsm_now_ms(p->f) / 1000;
    struct credit_cmd c = {.op = CREDIT_OP_MONTH};
    struct civil t;

    civil_from_ms(i128_to_i64_sat(i128_max(0, now_s + tz_offset_s(zone, now_s))) * 1000, &t);
    c.month = (uint32_t)(t.year * 12 + t.month - 1);
    c.month += c.month + 1 == credit_month_now(p->f);
    t = (struct civil){
        .year = (int)(c.month + 1) / 12, .month = (int)(c.month + 1) % 12 + 1, .day = 1};
    c.end_ms = tz_from_local_s(zone, civil_to_ms(&t) / 1000) * 1000;
    return c;
}

static void policy_credit_announce(struct policy *p, const struct credit_cmd *month,
                                   struct arena *arena)
{
    const struct cmd c = {.type = CMD_CREDIT, .credit = credit_cmd_write(month, arena)};
    struct buf out;

    buf_init(&out, CMD_BYTES_MAX);
    if (cmd_encode(&c, &out) == 0) {
        (void)p->ops->submit(p->arg, buf_slice(&out)); /* It is repeated until it shows. */
    }
    buf_deinit(&out);
}

void policy_credit_tick(struct policy *p, uint64_t now_ms)
{
    const uint64_t revision = fsm_kind_revision(p->f, KIND_SETTING);
    const int64_t time_ms = fsm_now_ms(p->f);
    struct errmsg err = {{0}};
    struct credit_cmd month;
    struct arena arena;
    struct slice name;
    struct tz zone;
    uint32_t known;
    int64_t end_ms;
    const bool is_known = credit_month_known(p->f, &known, &end_ms);

    if (now_ms < p->month_retry_ms ||
        (revision == p->month_revision &&
         (!is_known || (time_ms < end_ms && end_ms - time_ms < CREDIT_MONTH_MS_MAX)))) {
        return;
    }
    p->month_retry_ms = now_ms + CREDIT_ANNOUNCE_MS;
    arena_init(&arena, NULL);
    name = policy_credit_zone(p, &arena);
    if (!is_known && slice_eq(name, SLICE("UTC"))) {
        p->month_revision = revision;
    } else if (p->ops->zone(p->arg, name, &arena, &zone, &err) != 0) {
        p->month_retry_ms = now_ms + POLICY_FORGET_MS;
        LOG_ERROR("the months of prepaid credit need a time zone that this node does not have",
                  LOG_SLICE("zone", name), LOG_STR("why", err.text));
    } else {
        month = policy_credit_month(p, &zone);
        if (is_known && month.month == known && month.end_ms == end_ms) {
            p->month_revision = revision;
        } else {
            policy_credit_announce(p, &month, &arena);
        }
    }
    arena_deinit(&arena);
}
