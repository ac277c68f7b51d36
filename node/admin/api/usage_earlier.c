/* GET and POST /admin/v1/budgets/{name}/earlier-spending: what a budget has not counted of its
 * window, and a charge of that.
 *
 * It is the usage report for the budget's scope and window, less what the budget has counted.
 * Charging that difference therefore leaves none for a repeated call. The charge's idempotency key
 * names the one before it, so two calls at the same moment charge only once. */
#include "node/admin/api/budgets.h"
#include "node/admin/api/usage_i.h"
#include "raft/state/changes/fsm_child_aside.h"
#include "raft/usage/budget_history.h"

#define EARLIER_REPORT_MS    1200 /* Within this time, every node has reported its spending. */
#define EARLIER_WINDOW_MS    100  /* A window in a time zone begins once the leader has added it. */
#define EARLIER_WINDOW_TRIES 20
#define EARLIER_REASON       "earlier spending in this window"
#define EARLIER_NOTE_BYTES   2048

struct usage_earlier {
    struct call *call;
    struct timer timer;
    void (*then)(struct call *c); /* On the raft loop, after the timer. */
    bool charges;
    unsigned n_tries;
    struct spec spec;
    uint64_t acct;
    int64_t since_ms;
    i128 amount;
    struct slice warning;
};

static void earlier_on_timer(struct timer *t)
{
    struct usage_earlier *e = CONTAINER_OF(t, struct usage_earlier, timer);

    call_to_raft(e->call, e->then, true);
}

/* Worker. A charge waits, so that nothing is on its way to what @then reads. */
static void earlier_wait(struct usage_earlier *e, void (*then)(struct call *c))
{
    e->then = then;
    timer_start(&e->timer, e->charges ? EARLIER_REPORT_MS : 0);
}

static void earlier_unknown(struct call *c, const char *why)
{
    call_error(c, 409, "conflict",
               "budget %.*s: its earlier spending is unknown, because %s; charge an amount with "
               "`budget adjust`",
               SLICE_FMT(c->wanted), why);
}

static void earlier_answer(struct call *c)
{
    const struct usage_earlier *e = usage_query(c)->earlier;
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    budgets_amount(&w, "amount", e->amount, e->spec.budget.unit);
    budgets_time(&w, "since", e->since_ms);
    if (e->warning.n > 0) {
        jsonw_kslice(&w, "warning", e->warning);
    }
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

static void earlier_compare(struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct usage_earlier *e = usage_query(c)->earlier;
    struct cmd cmd = {.type = CMD_ADJUST};
    struct account_view v;
    uint64_t last = 0;

    if (fsm_account_by_budget(f, c->wanted, &v) != 0 || v.acct != e->acct ||
        budget_history_start_ms(f, &v) != e->since_ms) {
        earlier_unknown(c, "the budget or its window has just changed");
        return;
    }
    e->amount -= v.posted - v.doubt - fsm_child_aside_of(f, &v);
    for (struct audit_view a = {0}; fsm_audit_next(f, a.no, &a);) {
        if (!slice_eq(a.budget, v.budget) || a.unit != v.unit || a.t_ms < e->since_ms) {
            continue;
        }
        if (a.what == AUDIT_RESOLVE) {
            earlier_unknown(c, "some was resolved in this window");
            return;
        }
        /* What an admin has given back stays in the report, and must not be charged again. */
        e->amount -= a.what == AUDIT_SPENT && a.credit ? a.amount : 0;
        last = slice_eq(a.reason, SLICE(EARLIER_REASON)) ? a.no : last;
    }
    e->amount = i128_max(0, e->amount);
    if (!e->charges || e->amount == 0) {
        earlier_answer(c);
        return;
    }
    cmd.adjust.what = CMD_ADJUST_SPENT;
    cmd.adjust.budget = c->wanted;
    cmd.adjust.amount = e->amount;
    cmd.adjust.reason = SLICE(EARLIER_REASON);
    cmd.adjust.key =
        slice_str(arena_printf(&c->arena, "count-spent-%llu-%lld-%llu", (unsigned long long)v.acct,
                               (long long)e->since_ms, (unsigned long long)last));
    cmd.adjust.who = c->who;
    call_commit(c, &cmd, earlier_answer);
}

void usage_earlier_summed(struct usage_query *q)
{
    struct usage_earlier *e = q->earlier;
    const struct spec_budget *b = &e->spec.budget;
    const struct usage_sums *s = &q->found->total.sums;
    struct buf note;

    if (b->unit == UNIT_USD) {
        e->amount = b->counts == SPEC_COUNTS_COST ? s->cost_pusd : usage_sums_charged(s);
    } else {
        e->amount = (i128)(b->unit != UNIT_OUTPUT_TOKENS ? s->input_tokens : 0) +
                    (b->unit != UNIT_INPUT_TOKENS ? s->output_tokens : 0);
    }
    buf_init(&note, EARLIER_NOTE_BYTES);
    usage_explain(q->found, &note);
    e->warning = note.n > 0 ? arena_slice(&q->call->arena, buf_slice(&note)) : SLICE("");
    buf_deinit(&note);
    earlier_wait(e, earlier_compare);
}

/* Usage has no sessions, and knows a model only by the name that served it. */
static const char *earlier_obstacle(const struct spec_budget *b)
{
    if (b->is_pool) {
        return "a pool counts only what others borrow";
    }
    if (b->match.session.n + b->match.model.n + b->match.n_tags > 0 || b->each.n > 0) {
        return "usage cannot be selected by its session, model, tag or each";
    }
    if (b->match.team.n + b->match.provider.n >
        match_only(b->match.team).n + match_only(b->match.provider).n) {
        return "usage cannot be selected by a list of teams or providers";
    }
    if (b->window.every == WINDOW_ROLLING || b->window.every == WINDOW_ONCE) {
        return "its window does not follow the calendar";
    }
    return b->unit == UNIT_REQUESTS ? "usage counts requests in another way" : NULL;
}

static void earlier_select(struct usage_query *q, const struct spec_budget *b)
{
    const struct slice team = q->call->within.n > 0 ? q->call->within : b->match.team;
    const struct spec_kv terms[] = {
        {team.n > 0 ? SLICE("team") : SLICE("org"), team.n > 0 ? team : b->match.org},
        {SLICE("key"), b->match.key},
        {SLICE("user"), b->match.user},
        {SLICE("provider"), b->match.provider}};
    char since[CIVIL_TEXT_BYTES];

    static_assert(ARRAY_LEN(terms) <= ARRAY_LEN(q->scope), "every term has room");
    for (size_t i = 0; i < ARRAY_LEN(terms); i++) {
        if (terms[i].value.n > 0) {
            (void)usage_parse_field(terms[i].key, &q->scope[q->n_scope]);
            q->scope[q->n_scope++].wanted = terms[i].value;
        }
    }
    (void)usage_parse_field(SLICE("team"), &q->by[q->n_by++]);
    (void)usage_filter_read(SLICE(""), &q->call->arena, &q->filter, &(struct errmsg){{0}});
    civil_text(q->earlier->since_ms, since);
    q->from = arena_slice(&q->call->arena, slice_str(since));
    q->zone = b->window.tz; /* In another, it would begin with the end of the window before. */
    q->to = q->search = q->after = q->question = SLICE("");
    q->now_ms = clock_cluster_ms(clock_system());
}

static void earlier_retry(struct letter *l)
{
    timer_start(&usage_query(CONTAINER_OF(l, struct call, letter))->earlier->timer,
                EARLIER_WINDOW_MS);
}

static void earlier_scan(struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct usage_earlier *e = usage_query(c)->earlier;
    struct account_view v;
    struct resource r;

    if (!fsm_get(f, KIND_BUDGET, c->wanted, &r) || !subtree_shows(c, KIND_BUDGET, c->wanted) ||
        spec_parse(KIND_BUDGET, c->wanted, arena_slice(&c->arena, r.spec), &c->arena, &e->spec,
                   NULL) != 0) {
        budgets_not_found(c, c->wanted);
    } else if (earlier_obstacle(&e->spec.budget) != NULL) {
        earlier_unknown(c, earlier_obstacle(&e->spec.budget));
    } else if (fsm_account_by_budget(f, c->wanted, &v) == 0 &&
               (e->since_ms = budget_history_start_ms(f, &v)) > 0) {
        e->acct = v.acct;
        earlier_select(usage_query(c), &e->spec.budget);
        usage_run(c);
    } else if (++e->n_tries < EARLIER_WINDOW_TRIES) {
        c->letter.deliver = earlier_retry;
        mailbox_send(c->api->mailbox, &c->letter);
    } else {
        earlier_unknown(c, "its window has not begun");
    }
}

void usage_earlier(struct call *c)
{
    struct usage_earlier *e = arena_zalloc(&c->arena, sizeof *e);

    usage_query_new(c)->earlier = e;
    e->call = c;
    e->charges = slice_eq(c->method, SLICE("POST"));
    timer_init(&e->timer, c->api->cfg.loop, earlier_on_timer);
    earlier_wait(e, earlier_scan);
}
