#include "node/gov/health/blame.h"

#include "base/mem.h"
#include "base/money.h"

#define BLAME_PARTS_MAX 128 /* Further teams get none. So many failing teams eject the class. */
#define BLAME_SEVERAL   3   /* Lost calls among the last 32, which a slow tail does not explain. */

#define BLAME_ROUTINE_US  (60 * HEALTH_SECOND_US) /* After a pass, probes are routine so long. */
#define BLAME_PASSED_US   (5 * HEALTH_SECOND_US)  /* The rest after a probe that has passed, */
#define BLAME_REJECTED_US (30 * HEALTH_SECOND_US) /* and after one that has shown nothing. */
#define BLAME_CLAIM_US    (15 * HEALTH_SECOND_US) /* Slower probes overlap. */
#define BLAME_HEARD_US    (3 * HEALTH_SECOND_US)  /* The time that an ejection takes at least. */

#define BLAME_DEADLINE_US_MIN (3 * HEALTH_SECOND_US)
#define BLAME_DEADLINE_US     (10 * HEALTH_SECOND_US) /* If nothing is known. */
#define BLAME_DEADLINE_US_MAX (90 * HEALTH_SECOND_US)

struct health_machines *health_machines_new(void)
{
    struct health_machines *ms = mem_zalloc(sizeof *ms);

    pthread_mutex_init(&ms->lock, NULL);
    ms->parts = mem_zalloc(sizeof *ms->parts);
    health_machine_init(&ms->parts[ms->n++].machine, HEALTH_WHOLE);
    return ms;
}

void health_machines_free(struct health_machines *ms)
{
    pthread_mutex_destroy(&ms->lock);
    mem_free(ms->parts);
    mem_free(ms);
}

/* --- scopes --- */

static bool blame_is_same(struct health_scope a, struct health_scope b)
{
    return a.credential == b.credential && a.team == b.team && a.class == b.class;
}

static bool blame_covers(struct health_scope scope, struct health_scope call)
{
    return (scope.credential == 0 || scope.credential == call.credential) &&
           (scope.team == 0 || scope.team == call.team) &&
           (scope.class == HEALTH_ANY_CLASS || scope.class == call.class);
}

static void blame_add(struct health_machines *ms, struct health_scope scope)
{
    for (size_t i = 0; i < ms->n; i++) {
        if (blame_is_same(ms->parts[i].machine.scope, scope)) {
            return;
        }
    }
    if (scope.team == 0 || ms->n < BLAME_PARTS_MAX) {
        ms->parts = mem_realloc(ms->parts, (ms->n + 1) * sizeof *ms->parts);
        ms->parts[ms->n] = (struct health_part){.told_us = 0};
        health_machine_init(&ms->parts[ms->n].machine, scope);
        ms->parts[ms->n++].machine.back_us = ms->parts[0].machine.back_us;
    }
}

/* Gives each scope that @e may be about its machine. */
static void blame_add_suspects(struct health_machines *ms, const struct health_event *e)
{
    const bool is_strike = e->input == HEALTH_STRIKE || e->input == HEALTH_PROBE_FAILED;

    if (e->is_exact && (is_strike || e->input == HEALTH_PAUSE || e->input == HEALTH_EJECT)) {
        blame_add(ms, e->of);
    } else if (is_strike) {
        blame_add(ms, (struct health_scope){.class = e->of.class});
        blame_add(ms, (struct health_scope){e->of.credential, 0, HEALTH_ANY_CLASS});
        blame_add(ms, (struct health_scope){0, e->is_nobodys ? 0 : e->of.team, e->of.class});
    }
}

/* --- events --- */

static bool blame_is_refuted(const struct health_record *r, struct health_scope scope,
                             const struct health_event *e)
{
    const uint64_t since_us = e->is_heard ? health_age(BLAME_HEARD_US, e->sent_us) : e->sent_us;

    for (uint8_t class = 0; class < HEALTH_CLASSES && scope.credential == 0; class ++) {
        if ((scope.class == HEALTH_ANY_CLASS || scope.class == class) &&
            atomic_load(&r->proven_us[class]) > since_us) {
            return true;
        }
    }
    return false;
}

static void blame_decide(struct health_record *r, struct health_part *p, struct health_event e)
{
    struct health_machine *m = &p->machine;
    const bool was_ejected = health_is_ejected(m), was_paused = e.now_us < m->paused_until_us;
    const enum incident_cause cause = m->cause;

    e.is_refuted = blame_is_refuted(r, m->scope, &e);
    health_decide(m, &e);
    if (e.is_heard || m->scope.team != 0) {
        return;
    }
    /* Checks have their own way to the other nodes, and each node finds a bad account at once. */
    if (was_ejected != health_is_ejected(m) && m->sm.state != HEALTH_WELL && e.pause_us == 0 &&
        (!was_ejected || cause != INCIDENT_CHECK)) {
        p->told_us = e.now_us;
        atomic_store(&r->news, true);
    }
    if (p == r->machines->parts && (was_paused || m->paused_until_us > e.now_us)) {
        if (e.input == HEALTH_PAUSE) {
            r->machines->own_pause_us = m->paused_until_us;
        }
        r->machines->has_ended_pause |= m->paused_until_us <= e.now_us;
        if (!was_paused || m->paused_until_us <= e.now_us) {
            atomic_store(&r->news, true);
        }
    }
}

static void blame_note_probe(struct health_machines *ms, const struct health_event *e)
{
    if (e->input == HEALTH_PROBE_PASSED) {
        ms->passed_us = e->now_us;
        ms->resting_until_us = e->now_us + BLAME_PASSED_US;
        ms->probing_until_us = 0;
    } else if (e->input == HEALTH_PROBE_UNCLEAR) {
        ms->resting_until_us = e->now_us + BLAME_REJECTED_US;
        ms->probing_until_us = 0;
    } else if (e->input == HEALTH_PROBE_FAILED && !e->is_lost) {
        ms->probing_until_us = e->now_us + HEALTH_SECOND_US;
    }
}

/* Drops the machines that are well, and tells the record about the others. */
static void blame_summarize(struct health_record *r)
{
    struct health_machines *ms = r->machines;
    bool is_uneasy = false, diverts = false, wants_probe = false;
    size_t n = 0;

    for (size_t i = 0; i < ms->n; i++) {
        const struct health_machine *m = &ms->parts[i].machine;

        is_uneasy |= m->sm.state != HEALTH_WELL;
        diverts |= m->sm.state >= HEALTH_OUT;
        wants_probe |= m->wants_probe;
        if (i == 0 || m->sm.state != HEALTH_WELL) {
            ms->parts[n++] = ms->parts[i];
        }
    }
    ms->n = n;
    ms->own_pause_us = MIN(ms->own_pause_us, ms->parts[0].machine.paused_until_us);
    atomic_store(&r->is_uneasy, is_uneasy);
    atomic_store(&r->diverts, diverts);
    atomic_store(&r->wants_probe, wants_probe);
    atomic_store(&r->is_ejected, health_is_ejected(&ms->parts[0].machine));
    atomic_store(&r->cool_until_us, ms->parts[0].machine.paused_until_us);
}

/* What has failed together with @wide is back with it. */
static void blame_restore_within(struct health_machines *ms, const struct health_machine *wide)
{
    for (size_t i = 0; i < ms->n; i++) {
        struct health_machine *m = &ms->parts[i].machine;

        if (blame_covers(wide->scope, m->scope)) {
            health_decide(m,
                          &(struct health_event){.input = HEALTH_RESTORE, .now_us = wide->back_us});
            m->back_us = wide->back_us;
        }
    }
}

/* The calls of a class that is known to fail say nothing more about the target or a credential. */
static bool blame_is_explained(const struct health_machines *ms, const struct health_event *e)
{
    const struct health_scope class = {.class = e->of.class};

    if (e->input != HEALTH_STRIKE || health_is_ejected(&ms->parts[0].machine)) {
        return false;
    }
    for (size_t i = 1; i < ms->n; i++) {
        if (blame_is_same(ms->parts[i].machine.scope, class)) {
            return health_is_ejected(&ms->parts[i].machine);
        }
    }
    return false;
}

static void blame_feed(struct health_record *r, struct health_event e)
{
    struct health_machines *ms = r->machines;
    const bool is_explained = blame_is_explained(ms, &e);

    blame_add_suspects(ms, &e);
    for (struct health_part *p = ms->parts; p < ms->parts + ms->n; p++) {
        const struct health_scope scope = p->machine.scope;
        const uint64_t back_us = p->machine.back_us;

        if (e.input == HEALTH_TICK ||
            (e.is_exact ? blame_is_same(scope, e.of)
                        : blame_covers(scope, e.of) &&
                              !(is_explained && scope.class == HEALTH_ANY_CLASS))) {
            blame_decide(r, p, e);
        }
        if (p->machine.back_us != back_us) {
            blame_restore_within(ms, &p->machine);
        }
    }
    blame_note_probe(ms, &e);
    blame_summarize(r);
}

void health_feed(struct health_record *r, struct health_event e)
{
    pthread_mutex_lock(&r->machines->lock);
    blame_feed(r, e);
    pthread_mutex_unlock(&r->machines->lock);
}

void health_machines_forget(struct health_record *r)
{
    struct health_machines *ms = r->machines;

    pthread_mutex_lock(&ms->lock);
    ms->n = 1;
    ms->parts[0] = (struct health_part){.told_us = 0};
    health_machine_init(&ms->parts[0].machine, HEALTH_WHOLE);
    ms->probing_until_us = ms->resting_until_us = ms->thrifty_until_us = ms->passed_us = 0;
    blame_summarize(r);
    pthread_mutex_unlock(&ms->lock);
}

/* --- what they mean for a request --- */

static enum health_way blame_way(const struct health_machine *m)
{
    if (m->cause == INCIDENT_SILENT && m->scope.team == 0) {
        return HEALTH_SILENT;
    }
    return health_is_quiet(m->cause) || m->scope.team != 0 ? HEALTH_DEGRADED : HEALTH_ILL;
}

/* The widest scope names the cause. Every machine must be ready for a trial. */
static void blame_weigh(const struct health_machine *m, uint64_t now_us, struct health_standing *s)
{
    const bool is_first = s->cause == INCIDENT_NONE;

    s->is_suspect |= now_us < m->wary_until_us || health_is_ejected(m);
    s->has_lost_calls |= m->lost_bits != 0;
    if (!health_is_ejected(m)) {
        s->has_several_strikes |= __builtin_popcount(m->lost_bits) >= BLAME_SEVERAL;
        s->since_us = is_first ? MAX(s->since_us, m->back_us) : s->since_us;
        return;
    }
    if (is_first || (!s->is_shared && m->scope.team == 0)) {
        s->way = blame_way(m);
        s->cause = m->cause;
        s->since_us = m->since_us;
    }
    s->is_due = (is_first || s->is_due) && m->sm.state == HEALTH_TRIAL && now_us >= m->next_us;
    s->is_shared |= m->scope.team == 0;
    s->has_lost_probes |= health_loses_probes(m);
}

static struct health_standing blame_ask(struct health_machines *ms, struct health_scope of,
                                        bool ignores_silence, uint64_t now_us)
{
    const bool is_exact = of.class == HEALTH_ANY_CLASS;
    struct health_standing s = {.way = HEALTH_FINE};
    bool may_feel = true;

    for (size_t i = 0; i < ms->n; i++) {
        const struct health_machine *m = &ms->parts[i].machine;

        if (!(is_exact ? blame_is_same(m->scope, of) : blame_covers(m->scope, of))) {
            continue;
        }
        if (now_us < m->paused_until_us) {
            s.cool_until_us = MAX(s.cool_until_us, m->paused_until_us);
            may_feel = may_feel && now_us >= m->feel_us;
        }
        if (!ignores_silence || !health_is_quiet(m->cause)) {
            blame_weigh(m, now_us, &s);
        }
    }
    if (s.cool_until_us != 0) {
        s.way = HEALTH_COOLING;
        s.is_due = may_feel;
    }
    return s;
}

struct health_standing health_ask(struct health_record *r, struct health_scope of,
                                  bool ignores_silence, uint64_t now_us)
{
    struct health_standing s = {.way = HEALTH_FINE};

    if (atomic_load(&r->is_uneasy)) {
        pthread_mutex_lock(&r->machines->lock);
        s = blame_ask(r->machines, of, ignores_silence, now_us);
        pthread_mutex_unlock(&r->machines->lock);
    }
    return s;
}

struct health_standing health_ask_credential(struct health_record *r, uint64_t credential,
                                             uint64_t now_us)
{
    return health_ask(r, (struct health_scope){credential, 0, HEALTH_ANY_CLASS}, false, now_us);
}

bool health_claim(struct health_record *r, struct health_scope of, bool ignores_silence,
                  uint64_t now_us)
{
    struct health_standing s;

    pthread_mutex_lock(&r->machines->lock);
    s = blame_ask(r->machines, of, ignores_silence, now_us);
    if (s.is_due) {
        blame_feed(r, (struct health_event){.input = HEALTH_TRIAL_SENT,
                                            .of = of,
                                            .now_us = now_us,
                                            .was_paused = s.way == HEALTH_COOLING,
                                            .is_exact = of.class == HEALTH_ANY_CLASS});
    }
    pthread_mutex_unlock(&r->machines->lock);
    return s.is_due;
}

/* --- probes --- */

/* A team can make a target suspect at will, and must not spend the money for an outage on that. */
static struct health_order blame_order(const struct health_machines *ms, struct health_scope of,
                                       enum health_need own, uint64_t now_us)
{
    const bool is_routine = ms->passed_us != 0 && now_us < ms->passed_us + BLAME_ROUTINE_US;
    struct health_order o = {own, own != HEALTH_NO_PROBE ? of.credential : 0, false, true};

    for (size_t i = 0; i < ms->n; i++) {
        const struct health_machine *m = &ms->parts[i].machine;

        of.credential = m->scope.credential;
        if (!blame_covers(m->scope, of)) {
            continue;
        }
        if (health_needs_probe(m, now_us) && health_is_ejected(m)) {
            return (struct health_order){HEALTH_URGENT_PROBE, m->scope.credential, true,
                                         m->scope.class != HEALTH_ANY_CLASS};
        }
        if (i == 0 && (m->sm.state == HEALTH_OUT || now_us < m->paused_until_us)) {
            return (struct health_order){.need = HEALTH_NO_PROBE};
        }
        if (health_needs_probe(m, now_us)) {
            o.need = HEALTH_URGENT_PROBE;
            o.credential = o.credential != 0 ? o.credential : m->scope.credential;
        }
    }
    o.need = is_routine && o.need != HEALTH_NO_PROBE && own != HEALTH_URGENT_PROBE
                 ? HEALTH_ROUTINE_PROBE
                 : o.need;
    if (now_us < ms->resting_until_us ||
        (o.need == HEALTH_ROUTINE_PROBE && now_us < ms->thrifty_until_us)) {
        o.need = HEALTH_NO_PROBE;
    }
    return o;
}

struct health_order health_probe_order(struct health_record *r, struct health_scope of,
                                       enum health_need own, uint64_t now_us)
{
    struct health_order o = {.need = HEALTH_NO_PROBE};

    pthread_mutex_lock(&r->machines->lock);
    if (now_us >= r->machines->probing_until_us) {
        o = blame_order(r->machines, of, own, now_us);
    }
    pthread_mutex_unlock(&r->machines->lock);
    return o;
}

bool health_probe_claim(struct health_record *r, uint64_t now_us)
{
    /* The second probe starts when half of the deadline has passed. */
    const i128 us = i128_min(health_probe_deadline_us(r, now_us) * 3 / 2, BLAME_CLAIM_US);
    bool is_free;

    pthread_mutex_lock(&r->machines->lock);
    is_free = now_us >= r->machines->probing_until_us;
    if (is_free) {
        r->machines->probing_until_us = now_us + (uint64_t)us;
    }
    pthread_mutex_unlock(&r->machines->lock);
    return is_free;
}

void health_probe_save(struct health_record *r, uint64_t now_us)
{
    pthread_mutex_lock(&r->machines->lock);
    r->machines->thrifty_until_us = now_us + BLAME_ROUTINE_US;
    pthread_mutex_unlock(&r->machines->lock);
}

/* Until a probe has been timed, it is taken to be as quick as the quickest class of calls here. */
static uint64_t blame_usual_probe_us(struct health_record *r)
{
    const struct usual_times probe = usual_times(&r->usual_probe);
    uint64_t us = 0;

    if (probe.n > 0) {
        return usual_bound_us(probe.p95_us, probe.n);
    }
    for (size_t class = 0; class < HEALTH_CLASSES; class ++) {
        const struct usual_times t = usual_own_times(&r->usual_first[class]);
        /* Gaps are measured in ticks, and the first one may have no progress. */
        const uint64_t flow_us =
            class & HEALTH_STREAMED
                ? health_age(2 * HEALTH_SECOND_US, usual_times(&r->usual_gap).p80_us)
                : 0;
        const uint64_t class_us = usual_bound_us(t.p80_us + flow_us, t.n);

        us = t.n > 0 && (us == 0 || class_us < us) ? class_us : us;
    }
    return us;
}

uint64_t health_probe_deadline_us(struct health_record *r, uint64_t now_us)
{
    const uint64_t usual_us = blame_usual_probe_us(r), good_us = atomic_load(&r->all_good_us);

    if (usual_us != 0) {
        return MIN(MAX(2 * usual_us, BLAME_DEADLINE_US_MIN), BLAME_DEADLINE_US_MAX);
    }
    /* The nodes that it has served know better how long it takes. */
    return good_us != 0 && health_age(good_us, now_us) < BLAME_DEADLINE_US_MAX
               ? BLAME_DEADLINE_US_MAX
               : BLAME_DEADLINE_US;
}
