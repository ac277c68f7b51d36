/* GET usage/forecast: each team's estimated spending at the end of the month. A team has no account
 * in the ledger, so its days come from hourly usage.
 * Thread: the admin API's worker, once the Raft loop has copied the usage. */
#include <stdlib.h>

#include "base/calendar/named_period.h"
#include "node/admin/api/usage_i.h"
#include "node/gov/view/view_zone.h"
#include "raft/state/forecast/forecast.h"
#include "raft/state/quotas/team_since.h"

#define OUTLOOK_DAYS        32 /* They cover the month in any zone. */
#define OUTLOOK_HOURS       (OUTLOOK_DAYS * 24)
#define OUTLOOK_ROWS_A_TURN 4096

struct outlook_team {
    struct slice name;
    i128 spent, days[OUTLOOK_DAYS], hours[2]; /* The present day and hour come first. */
    uint64_t n_unpriced;
};

struct outlook {
    struct call *call;
    struct usage_scan *scan;
    struct slice team; /* "" for all. */
    struct period month;
    struct slice month_name;
    int64_t now_ms;
    struct strmap teams;
    struct outlook_team all;
};

static struct outlook_team *outlook_team(struct outlook *o, struct slice name)
{
    struct outlook_team *t = strmap_get(&o->teams, name);

    if (t == NULL) {
        t = arena_alloc(&o->call->arena, sizeof *t);
        *t = (struct outlook_team){.name = arena_slice(&o->call->arena, name)};
        (void)strmap_put(&o->teams, name, t);
    }
    return t;
}

static int64_t outlook_days_left(const struct outlook *o, int64_t at_ms)
{
    return (o->month.to_ms - 1 - at_ms) / FORECAST_DAY_MS;
}

/* Rows do not come in the order of time. */
static void outlook_add_row(struct outlook *o, const struct usage_row *r)
{
    struct outlook_team *const both[] = {&o->all, outlook_team(o, r->dims.at[USAGE_TEAM])};
    const i128 pusd = call_sees_cost(o->call) ? r->sums.cost_pusd : usage_sums_charged(&r->sums);
    const bool is_in_month = period_place(&o->month, r, &(struct period_place){0});
    const bool is_unpriced =
        pusd == 0 && slice_eq(usage_dims_mark_of(&r->dims), SLICE(USAGE_MARK_UNPRICED));
    const int64_t hour = o->now_ms / FORECAST_HOUR_MS - r->hour;
    const int64_t day =
        outlook_days_left(o, r->hour * FORECAST_HOUR_MS) - outlook_days_left(o, o->now_ms);

    for (size_t i = 0; i < ARRAY_LEN(both); i++) {
        if (day >= 0 && day < OUTLOOK_DAYS) {
            both[i]->days[day] += pusd;
        }
        if (hour == 0 || hour == 1) {
            both[i]->hours[hour] += pusd;
        }
        both[i]->spent += is_in_month ? pusd : 0;
        both[i]->n_unpriced += is_in_month && is_unpriced ? r->sums.requests : 0;
    }
}

static void outlook_write_team(const struct outlook *o, const struct outlook_team *t,
                               struct jsonw *w)
{
    const struct forecast_input in = {.scale = 1,
                                      .trend_ms = 2 * FORECAST_DAY_MS,
                                      .now_ms = o->now_ms,
                                      .end_ms = o->month.to_ms,
                                      .spent = t->spent};
    const i128 recent = i128_max(t->hours[0], t->hours[1]);
    const int decimals = unit_decimals(UNIT_USD);
    char text[AMOUNT_TEXT_BYTES];
    struct forecast_days days = {.n = 0};
    struct forecast forecast;

    for (int i = OUTLOOK_DAYS - 1; i >= 0; i--) {
        forecast_days_add(&days, in.end_ms, in.now_ms - i * FORECAST_DAY_MS,
                          i128_max(0, t->days[i]));
    }
    forecast = forecast_from_days(&in, days);
    if (forecast.trend_ph > 0 && recent > 2 * forecast_active_day(&days)) {
        forecast_add_rise(&forecast, &in, recent);
    }
    jsonw_kstr(w, "spent", amount_text(t->spent, decimals, text));
    jsonw_ku64(w, "unpriced_requests", t->n_unpriced);
    forecast_write(&forecast, decimals, w);
}

static int outlook_by_spent(const void *a, const void *b)
{
    const struct outlook_team *x = a, *y = b;

    return (x->spent < y->spent) - (x->spent > y->spent);
}

static void outlook_write(struct outlook *o)
{
    struct call *c = o->call;
    struct outlook_team *teams = arena_alloc(&c->arena, (o->teams.n_live + 1) * sizeof *teams);
    const struct strmap_entry *e;
    struct jsonw w;
    size_t n = 0;

    for (size_t i = 0; (e = strmap_next(&o->teams, &i)) != NULL;) {
        teams[n++] = *(struct outlook_team *)e->value;
    }
    qsort(teams, n, sizeof *teams, outlook_by_spent);
    jsonw_init_obj(&w, &c->out);
    jsonw_kslice(&w, "month", o->month_name);
    jsonw_kslice(&w, "time_zone", o->month.zone);
    outlook_write_team(o, &o->all, &w);
    jsonw_karr(&w, "items");
    for (size_t i = 0; i < n; i++) {
        jsonw_obj(&w);
        jsonw_kslice(&w, "team", teams[i].name);
        outlook_write_team(o, &teams[i], &w);
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
}

static void outlook_read_usage(struct letter *l)
{
    struct call *c = CONTAINER_OF(l, struct call, letter);
    struct outlook *o = CALL_STATE(c, outlook);
    struct usage_row r;
    size_t n = 0;

    for (; n < OUTLOOK_ROWS_A_TURN && c->exchange != NULL && usage_scan_next(o->scan, &r); n++) {
        if (o->team.n == 0 || slice_eq(o->team, r.dims.at[USAGE_TEAM])) {
            outlook_add_row(o, &r);
        }
    }
    if (n == OUTLOOK_ROWS_A_TURN) {
        mailbox_send(c->api->mailbox, &c->letter);
        return;
    }
    outlook_write(o);
    strmap_deinit(&o->teams);
    call_reply(c, 200);
}

static void outlook_run(struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct outlook *o = CALL_STATE(c, outlook);
    const char *wrong = period_parse(view_zone_name(f, &c->arena), SLICE("this-month"), SLICE(""),
                                     o->now_ms, &c->arena, &o->month);
    const uint32_t hour = (uint32_t)(o->now_ms / FORECAST_HOUR_MS);

    if (wrong != NULL) {
        call_error(c, 503, "unavailable", "%s", wrong);
    } else if (o->team.n > 0 &&
               (!subtree_shows(c, KIND_TEAM, o->team) || !fsm_get(f, KIND_TEAM, o->team, NULL))) {
        call_error(c, 404, "not_found", "Team %.*s not found. `quoratectl get teams` lists them.",
                   SLICE_FMT(o->team));
    } else {
        char text[CIVIL_TEXT_BYTES];

        o->month_name = arena_slice(
            &c->arena, named_period_month(SLICE("this-month"), o->now_ms, &o->month.tz, text));
        strmap_init(&o->teams);
        o->scan = usage_scan_new(
            f, team_since_hour(f, c->within, hour > OUTLOOK_HOURS ? hour - OUTLOOK_HOURS : 0),
            hour + 1);
        c->letter.deliver = outlook_read_usage;
        mailbox_send(c->api->mailbox, &c->letter);
    }
}

static void outlook_deinit(struct call *c)
{
    usage_scan_free(CALL_STATE(c, outlook)->scan);
}

void usage_forecast(struct call *c)
{
    struct outlook *o = CALL_STATE_NEW(c, outlook);
    const struct slice team = call_param(c, "team");

    o->call = c;
    c->state.deinit = outlook_deinit;
    o->team = team.n > 0 ? arena_slice(&c->arena, team) : c->within;
    o->now_ms = clock_cluster_ms(clock_system());
    call_to_raft(c, outlook_run, true);
}
