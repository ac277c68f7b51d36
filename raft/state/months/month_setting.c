/* The record, in FSM_T_MONTH:
 *
 *   'r' month -> the spec before its first change in that month, or "" if there was none */
#include "raft/state/months/month_setting.h"

#include "raft/state/credit/credit.h"
#include "raft/state/months/month_i.h"

static struct month_setting month_setting_parse(struct slice spec, struct arena *a)
{
    struct spec s;

    if (spec.n == 0 || spec_parse(KIND_SETTING, SLICE(SETTING_REPORTING), spec, a, &s, NULL) != 0) {
        return (struct month_setting){SLICE("UTC"), SLICE("")};
    }
    return (struct month_setting){s.setting.time_zone,
                                  s.setting.issuer.n > 0 ? s.setting.issuer : SLICE("")};
}

struct month_setting month_setting_now(const struct fsm *f, struct arena *a)
{
    struct resource r;

    return month_setting_parse(
        fsm_get(f, KIND_SETTING, SLICE(SETTING_REPORTING), &r) ? r.spec : SLICE(""), a);
}

static const struct table_rec *month_setting_after(const struct fsm *f, uint32_t month)
{
    const struct month_key all = {1, {'r'}};
    struct month_key k;
    struct slice at;

    month_key_begin(&k, 'r', month);
    at = month_key_slice(&k);
    return month_next(f, &all, &at);
}

struct month_setting month_setting_at_end(const struct fsm *f, uint32_t month, struct arena *a)
{
    const struct table_rec *rec = month_setting_after(f, month);

    return rec != NULL ? month_setting_parse(table_value(rec), a) : month_setting_now(f, a);
}

static void month_setting_put(struct fsm *f, struct slice spec)
{
    struct month_key k;

    month_key_begin(&k, 'r', credit_month_now(f));
    if (month_get(f, &k) == NULL) {
        buf_add_slice(fsm_value(f), spec);
        month_put(f, &k);
    }
}

void month_setting_keep(struct fsm *f, const struct resource *old)
{
    if (f->s.level >= MONTH_LEVEL_DETAILS) {
        month_setting_put(f, old->revision != 0 ? old->spec : SLICE(""));
    }
}

void month_setting_rewind(struct fsm *f)
{
    const struct table_rec *rec;

    while ((rec = month_setting_after(f, credit_month_now(f))) != NULL) {
        const struct slice key = arena_slice(&f->arena, table_key(rec));

        month_setting_put(f, table_value(rec));
        (void)table_remove(&f->tables[FSM_T_MONTH], key);
    }
}
