#include "raft/policy/incident_policy.h"

#include "base/mem.h"
#include "base/strmap.h"

#define INCIDENT_DOUBLINGS_MAX 4
#define INCIDENT_WINDOW_MS     (HEALTH_WINDOW_S * 1000)

struct incident_watch { /* What the leader has heard of one open incident. */
    uint64_t began_ms, counted_ms, ticked_ms;
    uint64_t heard_ms[INCIDENT_SYMPTOMS_MAX];
    int64_t heard_at_ms[INCIDENT_SYMPTOMS_MAX]; /* The same in the ledger's time, which can jump. */
    uint64_t success_ms, failure_ms; /* The latest reports of what is affected; 0 means never. */
    struct {
        char target[NAME_BYTES_MAX + 1];
        uint64_t n_requests;
    } uncounted[INCIDENT_DESTINATIONS_MAX];
};
struct incident_policy {
    const struct fsm *f;
    const struct health_policy_ops *ops;
    void *arg;
    struct strmap watches; /* The bytes of an id -> struct incident_watch */
    size_t n_proposals;    /* Symptoms that may still be proposed before the next tick. */
};

struct incident_policy *incident_policy_new(const struct fsm *f,
                                            const struct health_policy_ops *ops, void *arg)
{
    struct incident_policy *p = mem_alloc(sizeof *p);

    *p = (struct incident_policy){.f = f, .ops = ops, .arg = arg};
    strmap_init(&p->watches);
    return p;
}

/* Drops the watches that the tick at @now_ms has not seen. */
static void incident_prune(struct incident_policy *p, uint64_t now_ms)
{
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&p->watches, &i)) != NULL;) {
        if (((struct incident_watch *)e->value)->ticked_ms != now_ms) {
            mem_free(strmap_remove(&p->watches, slice_of(e->key, e->key_n)));
        }
    }
}

void incident_policy_free(struct incident_policy *p)
{
    if (p != NULL) {
        incident_prune(p, UINT64_MAX);
        strmap_deinit(&p->watches);
        mem_free(p);
    }
}

static void incident_heard(const struct incident_policy *p, struct incident_watch *w, size_t at,
                           uint64_t now_ms)
{
    w->heard_ms[at] = now_ms;
    w->heard_at_ms[at] = fsm_now_ms(p->f);
}

static struct incident_watch *incident_watch(struct incident_policy *p, const struct incident *i,
                                             uint64_t now_ms)
{
    const struct slice key = slice_of((const char *)&i->id, sizeof i->id);
    struct incident_watch *w = strmap_get(&p->watches, key);

    if (w == NULL) {
        w = mem_zalloc(sizeof *w);
        w->began_ms = now_ms;
        (void)strmap_put(&p->watches, key, w);
    }
    /* Nodes need time to report to a new leader, and to repeat a new symptom. */
    for (size_t n = 0; n < i->n_symptoms; n++) {
        if (w->heard_ms[n] == 0) {
            incident_heard(p, w, n, now_ms);
        }
    }
    return w;
}

static void incident_submit(struct incident_policy *p, const struct incident_cmd *c)
{
    struct buf body, out;

    buf_init(&body, CMD_INCIDENT_BYTES_MAX);
    buf_init(&out, CMD_BYTES_MAX);
    incident_cmd_write(c, &body);
    if (cmd_encode(&(struct cmd){.type = CMD_INCIDENT, .incident = buf_slice(&body)}, &out) == 0) {
        p->ops->submit(p->arg, buf_slice(&out));
    }
    buf_deinit(&out);
    buf_deinit(&body);
}

/* --- hearing --- */

/* A symptom that is lost or over the limit comes again with the next report. */
static void incident_hear_symptom(struct incident_policy *p, struct slice provider,
                                  const struct incident_symptom *s, uint64_t now_ms)
{
    struct incident i;
    size_t at;

    if (!incident_find(p->f, provider, s, &i, &at)) {
        if (!fsm_get(p->f, KIND_PROVIDER, provider, NULL) ||
            incident_count_open(p->f) >= INCIDENTS_OPEN_MAX) {
            return;
        }
    } else if (at < i.n_symptoms) {
        const struct incident_symptom *known = &i.symptoms[at];

        incident_heard(p, incident_watch(p, &i, now_ms), at, now_ms);
        if (known->until_ms == 0 && (s->causes & ~known->causes) == 0 &&
            (known->is_confirmed || !s->is_confirmed)) {
            return;
        }
    }
    if (p->n_proposals > 0) {
        p->n_proposals--;
        incident_submit(p, &(struct incident_cmd){
                               .op = INCIDENT_OP_SYMPTOM, .provider = provider, .symptom = *s});
    }
}

static struct incident_watch *incident_of_cell(struct incident_policy *p, struct slice cell,
                                               uint64_t now_ms)
{
    struct incident i;

    return incident_of_target(p->f, breaker_provider(cell), breaker_model(cell), &i)
               ? incident_watch(p, &i, now_ms)
               : NULL;
}

static void incident_hear_diversion(struct incident_policy *p, const struct health_symptom *s,
                                    uint64_t now_ms)
{
    struct incident_watch *w = s->to.n > 0 ? incident_of_cell(p, s->cell, now_ms) : NULL;

    for (size_t n = 0; w != NULL && n < INCIDENT_DESTINATIONS_MAX; n++) {
        if (w->uncounted[n].n_requests == 0 || slice_eq(slice_str(w->uncounted[n].target), s->to)) {
            (void)slice_copy_str(s->to, w->uncounted[n].target, sizeof w->uncounted[n].target);
            w->uncounted[n].n_requests += s->n_diverted;
            return;
        }
    }
}

static void incident_hear_cell(struct incident_policy *p, const struct health_cell *c,
                               uint64_t now_ms)
{
    struct incident_watch *w = incident_of_cell(p, c->cell, now_ms);

    if (w != NULL && c->bad > c->good) {
        w->failure_ms = now_ms;
    } else if (w != NULL && (c->good > 0 || c->verdict == HEALTH_UP)) {
        w->success_ms = now_ms;
    }
}

void incident_policy_hear(struct incident_policy *p, const struct health_report *r, uint64_t now_ms)
{
    const struct member *m = fsm_member(p->f, r->node);

    if (m == NULL) {
        return;
    }
    for (size_t i = 0; i < r->n_symptoms; i++) {
        const struct health_symptom *s = &r->symptoms[i];

        if (s->cause == INCIDENT_NONE) {
            incident_hear_diversion(p, s, now_ms);
            continue;
        }
        incident_hear_symptom(p, breaker_provider(s->cell),
                              &(struct incident_symptom){.model = breaker_model(s->cell),
                                                         .credential = s->credential,
                                                         .region = m->region,
                                                         .causes = 1u << s->cause,
                                                         .is_confirmed = s->is_confirmed,
                                                         .since_ms = fsm_now_ms(p->f) - s->age_ms},
                              now_ms);
    }
    for (size_t i = 0; p->watches.n_live > 0 && i < r->n; i++) {
        incident_hear_cell(p, &r->cells[i], now_ms);
    }
}

/* --- deciding --- */

/* Returns true if any request has been diverted since the last time. */
static bool incident_count(struct incident_policy *p, struct incident_cmd c,
                           struct incident_watch *w, uint64_t now_ms)
{
    size_t n = 0;

    c.op = INCIDENT_OP_DIVERT;
    for (; n < INCIDENT_DESTINATIONS_MAX && w->uncounted[n].n_requests > 0; n++) {
        c.destination = (struct incident_destination){slice_str(w->uncounted[n].target),
                                                      w->uncounted[n].n_requests};
        incident_submit(p, &c);
        w->uncounted[n].n_requests = 0;
        w->counted_ms = now_ms;
    }
    return n > 0;
}

static enum incident_reason incident_judge(const struct incident_policy *p,
                                           const struct incident *i, const struct incident_watch *w,
                                           uint64_t now_ms)
{
    const uint32_t doublings = i->n_repetitions > 0 ? i->n_repetitions - 1 : 0;
    const int64_t wait_ms =
        (int64_t)INCIDENT_QUIET_MS
        << (doublings < INCIDENT_DOUBLINGS_MAX ? doublings : INCIDENT_DOUBLINGS_MAX);
    const int64_t until_ms = incident_until_ms(i), quiet_ms = fsm_now_ms(p->f) - until_ms;
    /* The success that ends a symptom comes just before its end. */
    const bool has_served =
        w->success_ms != 0 && (int64_t)(now_ms - w->success_ms) < quiet_ms + INCIDENT_WINDOW_MS;

    if (until_ms == 0 || quiet_ms < wait_ms) {
        return INCIDENT_OPEN;
    }
    if (quiet_ms >= wait_ms + INCIDENT_UNUSED_MS) {
        return has_served ? INCIDENT_RECOVERED : INCIDENT_UNUSED;
    }
    /* Failures may be the start of a relapse. */
    return has_served && w->success_ms > w->failure_ms &&
                   now_ms >= w->failure_ms + INCIDENT_WINDOW_MS
               ? INCIDENT_RECOVERED
               : INCIDENT_OPEN;
}

static void incident_look(struct incident_policy *p, const struct incident *i, uint64_t now_ms)
{
    struct incident_watch *w = incident_watch(p, i, now_ms);
    struct incident_cmd c = {
        .provider = i->provider, .id = i->id, .reason = incident_judge(p, i, w, now_ms)};
    bool has_moved = false;

    w->ticked_ms = now_ms;
    if (i->n_destinations == 0 || c.reason != INCIDENT_OPEN ||
        now_ms >= w->counted_ms + INCIDENT_COUNT_MS) {
        has_moved = incident_count(p, c, w, now_ms);
    }
    if (!i->is_announced && (has_moved || now_ms >= w->began_ms + INCIDENT_ANNOUNCE_MS)) {
        c.op = INCIDENT_OP_ANNOUNCE;
        incident_submit(p, &c);
    }
    for (size_t n = 0; n < i->n_symptoms; n++) {
        if (i->symptoms[n].until_ms == 0 && now_ms > w->heard_ms[n] + INCIDENT_REPORT_MS) {
            c.op = INCIDENT_OP_END;
            c.symptom = i->symptoms[n];
            c.symptom.until_ms = w->heard_at_ms[n];
            incident_submit(p, &c);
        }
    }
    if (c.reason != INCIDENT_OPEN) {
        c.op = INCIDENT_OP_CLOSE;
        incident_submit(p, &c);
    }
}

void incident_policy_tick(struct incident_policy *p, uint64_t now_ms)
{
    p->n_proposals = INCIDENTS_OPEN_MAX;
    for (const struct breaker *b = NULL; (b = breaker_next(p->f, b)) != NULL;) {
        if (b->incident != 0) { /* Otherwise its own events have told of it. */
            const struct incident_symptom s = breaker_symptom(b);

            incident_hear_symptom(p, breaker_provider(b->cell), &s, now_ms);
        }
    }
    for (struct incident i = {0}; incident_next_open(p->f, &i);) {
        incident_look(p, &i, now_ms);
    }
    incident_prune(p, now_ms);
}
