/* A rule's scope is the key, team or org in its match, or else the cluster. A rule that matches on
 * more than that never meets most requests that it misses, so its scope counts them. Scopes without
 * such a rule have no counter, and cost a request nothing. */
#include "node/gov/view/coverage.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/capacity/memory_count.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/mem.h"
#include "node/gov/view/view_i.h"

#define COVERAGE_KEY_BYTES (NAME_BYTES_MAX + 1)

struct coverage_counter {
    _Atomic uint64_t n;
    _Atomic int64_t last_ms;
};

struct coverage_skips {
    struct coverage_counter of[COVERAGE_REASONS];
    char unpriced[NAME_BYTES_MAX]; /* Guarded by coverage_lock. */
};
static pthread_mutex_t coverage_lock = PTHREAD_MUTEX_INITIALIZER;

struct coverage_scope {
    struct pmap_entry e;
    size_t n_rules; /* Only the raft loop uses it. */
    _Atomic uint64_t requests[COVERAGE_STAGES];
    char key[];
};

struct rule_coverage {
    struct pmap_entry e;
    uint64_t revision, started_ms;
    struct coverage_scope *scope; /* NULL if the rule matches all requests in its scope. */
    uint64_t earlier;             /* The scope's requests before the rule. */
    struct coverage_counter matched;
    _Atomic(struct coverage_skips *) skipped; /* NULL until it skips a request. */
    char key[];
};

struct coverage_note {
    struct coverage_note *next;
    const struct rule_coverage *rule;
    enum coverage_reason why;
};

static struct slice coverage_key(char out[COVERAGE_KEY_BYTES], unsigned kind, struct slice name)
{
    ASSERT(name.n <= NAME_BYTES_MAX);
    out[0] = (char)kind;
    if (name.n > 0) {
        memcpy(out + 1, name.p, name.n);
    }
    return slice_of(out, name.n + 1);
}

static void *coverage_get(const struct pmap *m, unsigned kind, struct slice name)
{
    char key[COVERAGE_KEY_BYTES];

    return pmap_get(m, coverage_key(key, kind, name));
}

static uint64_t coverage_in_scope(const struct rule_coverage *c)
{
    const bool is_guardrail = c->key[0] == KIND_GUARDRAIL;

    return atomic_load(
        &c->scope->requests[is_guardrail ? COVERAGE_GUARDRAILS : COVERAGE_ADMISSION]);
}

/* --- following the rules --- */

static void coverage_entry_free(struct pmap_entry *e)
{
    mem_free(memory_count_out(METRIC_memory_accounts_bytes, e));
}

static void coverage_rule_free(struct pmap_entry *e)
{
    mem_free(atomic_load(&CONTAINER_OF(e, struct rule_coverage, e)->skipped));
    coverage_entry_free(e);
}

void coverage_init(struct view_scope *s)
{
    pmap_init(&s->coverage, coverage_rule_free);
    pmap_init(&s->coverage_scopes, coverage_entry_free);
}

/* Adds a zeroed entry that ends with its key, at the offset @key_at. */
static void *coverage_put(struct pmap *m, size_t key_at, unsigned kind, struct slice name)
{
    char space[COVERAGE_KEY_BYTES];
    const struct slice key = coverage_key(space, kind, name);
    void *e = memory_count_in(METRIC_memory_accounts_bytes, mem_zalloc(key_at + key.n));

    pmap_entry_init(e, slice_of(memcpy((char *)e + key_at, key.p, key.n), key.n));
    pmap_put(m, e);
    return e;
}

static struct coverage_scope *coverage_scope_add(struct view_scope *s, const struct spec_match *m)
{
    const struct slice names[VIEW_OWNERS] = {m->key, match_only(m->team), m->org, SLICE("")};
    struct coverage_scope *scope;
    unsigned i = 0;

    while (i < VIEW_OWNER_CLUSTER && names[i].n == 0) {
        i++;
    }
    scope = coverage_get(&s->coverage_scopes, i, names[i]);
    if (scope == NULL) {
        scope =
            coverage_put(&s->coverage_scopes, offsetof(struct coverage_scope, key), i, names[i]);
        s->n_coverage_scopes[i]++;
    }
    scope->n_rules++;
    return scope;
}

struct rule_coverage *coverage_add(struct view_scope *s, enum kind k, struct slice name,
                                   uint64_t revision, const struct spec_match *m)
{
    struct rule_coverage *c;

    if (spec_is_child(name)) {
        return NULL;
    }
    c = coverage_get(&s->coverage, k, name);
    if (c != NULL) {
        return c;
    }
    c = coverage_put(&s->coverage, offsetof(struct rule_coverage, key), k, name);
    c->revision = revision;
    c->started_ms = clock_mono_ms(clock_system());
    if (m->user.n + m->session.n + m->n_tags + m->provider.n > 0 ||
        (m->model.n > 0 && !slice_eq(m->model, SLICE("*")))) {
        c->scope = coverage_scope_add(s, m);
        c->earlier = coverage_in_scope(c);
    }
    return c;
}

void coverage_remove(struct view_scope *s, enum kind k, struct slice name)
{
    const struct rule_coverage *c =
        spec_is_child(name) ? NULL : coverage_get(&s->coverage, k, name);
    char key[COVERAGE_KEY_BYTES];

    if (c == NULL) {
        return;
    }
    if (c->scope != NULL && --c->scope->n_rules == 0) {
        const size_t n = c->scope->e.key_n;

        memcpy(key, c->scope->key, n);
        s->n_coverage_scopes[(unsigned char)key[0]]--;
        (void)pmap_remove(&s->coverage_scopes, slice_of(key, n));
    }
    (void)pmap_remove(&s->coverage, coverage_key(key, k, name));
}

/* --- counting --- */

static void coverage_tick(struct coverage_counter *c, int64_t at_ms)
{
    atomic_fetch_add_explicit(&c->n, 1, memory_order_relaxed);
    atomic_store_explicit(&c->last_ms, at_ms, memory_order_relaxed);
}

static struct coverage_skips *coverage_skipped(struct rule_coverage *c)
{
    struct coverage_skips *all = atomic_load(&c->skipped), *made;

    if (all != NULL) {
        return all;
    }
    made = mem_zalloc(sizeof *made);
    if (atomic_compare_exchange_strong(&c->skipped, &all, made)) {
        return made;
    }
    mem_free(made);
    return all;
}

static struct coverage_note *coverage_noted(const struct coverage_notes *n,
                                            const struct rule_coverage *c)
{
    struct coverage_note *it = n->first;

    while (it != NULL && it->rule != c) {
        it = it->next;
    }
    return it;
}

void coverage_note(struct coverage_notes *n, struct rule_coverage *c, enum coverage_reason why)
{
    struct coverage_note *note;

    if (n == NULL || c == NULL) {
        return;
    }
    note = coverage_noted(n, c);
    if (note == NULL) {
        note = arena_alloc(n->arena, sizeof *note);
        *note = (struct coverage_note){n->first, c, COVERAGE_APPLIED};
        n->first = note;
        coverage_tick(&c->matched, n->at_ms);
    }
    if (why > note->why) {
        struct coverage_counter *skipped = coverage_skipped(c)->of;

        if (note->why != COVERAGE_APPLIED) {
            atomic_fetch_sub(&skipped[note->why].n, 1);
        }
        coverage_tick(&skipped[why], n->at_ms);
        note->why = why;
    }
}

void coverage_note_late(struct rule_coverage *c, enum coverage_reason why, int64_t at_ms)
{
    struct coverage_counter *skipped;
    uint64_t n = 0;

    if (c == NULL) {
        return;
    }
    skipped = coverage_skipped(c)->of;
    for (size_t i = 0; i < COVERAGE_REASONS; i++) {
        n += atomic_load(&skipped[i].n);
    }
    if (n < atomic_load(&c->matched.n)) { /* Each attempt of a request comes here. */
        coverage_tick(&skipped[why], at_ms);
    }
}

void coverage_miss(struct coverage_notes *n, struct rule_coverage *c, enum coverage_reason why)
{
    const struct coverage_note *note = n != NULL ? coverage_noted(n, c) : NULL;

    if (note == NULL || note->why != COVERAGE_APPLIED) {
        coverage_note(n, c, why);
    }
}

/* The name is only an example, so no request waits for the lock. */
void coverage_note_unpriced(struct coverage_notes *n, struct rule_coverage *c,
                            struct slice provider, struct slice model)
{
    if (c != NULL && pthread_mutex_trylock(&coverage_lock) == 0) {
        (void)snprintf(coverage_skipped(c)->unpriced, NAME_BYTES_MAX, "%.*s/%.*s",
                       SLICE_FMT(provider), SLICE_FMT(model));
        pthread_mutex_unlock(&coverage_lock);
    }
    coverage_note(n, c, COVERAGE_UNPRICED);
}

static enum coverage_reason coverage_of_each(struct slice each, const struct view_facts *f)
{
    const struct view_facts *who = view_facts_counted(f);

    if (slice_eq(each, SLICE("user"))) {
        return who->user.n > 0 ? COVERAGE_APPLIED : COVERAGE_NO_USER;
    }
    if (slice_eq(each, SLICE("session"))) {
        return f->session.n > 0 ? COVERAGE_APPLIED : COVERAGE_NO_SESSION;
    }
    if (!slice_starts(each, SLICE("tag."))) {
        return COVERAGE_APPLIED;
    }
    for (size_t i = 0; i < who->n_tags; i++) {
        if (slice_eq(who->tags[i].key, slice_of(each.p + 4, each.n - 4))) {
            return who->tags[i].value.n > 0 ? COVERAGE_APPLIED : COVERAGE_NO_TAG;
        }
    }
    return COVERAGE_NO_TAG;
}

void coverage_match(const struct view_facts *f, const struct view_budget *b)
{
    const enum coverage_reason why =
        b->spec.each.n > 0 ? coverage_of_each(b->spec.each, f) : COVERAGE_APPLIED;

    coverage_note(f->notes, b->coverage, why);
}

static void coverage_count_scopes(const struct view *v, const struct view_key *k,
                                  enum coverage_stage stage)
{
    const size_t *n_scopes = v->scope.n_coverage_scopes;
    const struct view_team *team = n_scopes[VIEW_OWNER_ORG] > 0 ? view_team_find(v, k) : NULL;
    const struct slice names[VIEW_OWNERS] = {k->id, k->spec.team,
                                             team != NULL ? team->org : SLICE(""), SLICE("")};

    for (unsigned i = 0; i < VIEW_OWNERS; i++) {
        struct coverage_scope *scope =
            n_scopes[i] > 0 ? coverage_get(&v->scope.coverage_scopes, i, names[i]) : NULL;

        if (scope != NULL) {
            atomic_fetch_add_explicit(&scope->requests[stage], 1, memory_order_relaxed);
        }
    }
}

void coverage_enter(struct coverage_notes *n, const struct view *v, const struct view_key *k,
                    enum coverage_stage stage)
{
    if (v->scope.coverage_scopes.n > 0 && (n->stages & 1u << stage) == 0) {
        n->stages |= 1u << stage;
        coverage_count_scopes(v, k, stage);
    }
}

/* --- reading --- */

struct rule_coverage *coverage_find(const struct view *v, enum kind k, struct slice name)
{
    name.n = slice_find(name, '/');
    return name.n <= NAME_BYTES_MAX ? coverage_get(&v->scope.coverage, k, name) : NULL;
}

static struct coverage_count coverage_load(const struct coverage_counter *c)
{
    return (struct coverage_count){atomic_load(&c->n), atomic_load(&c->last_ms)};
}

/* The counters are read in the opposite order of their increments, so that parts fit in totals. */
void coverage_read(const struct rule_coverage *c, struct coverage_figures *ret)
{
    const struct coverage_skips *skipped = atomic_load(&c->skipped);

    *ret = (struct coverage_figures){.revision = c->revision,
                                     .age_ms = clock_mono_ms(clock_system()) - c->started_ms};
    for (size_t i = COVERAGE_REASONS; skipped != NULL && i-- > 0;) {
        ret->skipped[i] = coverage_load(&skipped->of[i]);
    }
    if (skipped != NULL) {
        pthread_mutex_lock(&coverage_lock);
        memcpy(ret->unpriced, skipped->unpriced, sizeof ret->unpriced);
        pthread_mutex_unlock(&coverage_lock);
    }
    ret->matched = coverage_load(&c->matched);
    ret->requests = c->scope != NULL ? coverage_in_scope(c) - c->earlier : 0;
    if (ret->requests < ret->matched.n) {
        ret->requests = ret->matched.n;
    }
}
