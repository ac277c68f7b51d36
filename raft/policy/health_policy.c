#include "raft/policy/health_policy.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/money.h"
#include "base/strmap.h"

#define HEALTH_FORGET_MS 60000 /* A cell that nobody tells of. */

struct health_seen { /* One node's answers from one cell. */
    uint64_t raft_id;
    const struct member *member; /* After health_resolve(), until the next entry is applied. */
    uint64_t second;             /* The newest that is counted. */
    uint32_t good[HEALTH_WINDOW_S], bad[HEALTH_WINDOW_S];
    uint64_t errors_ms;          /* Until then it has the cell out for its errors. */
    uint32_t first_us, token_us; /* Since the last tick; 0: nothing new. */
    uint64_t offer_ms;           /* Until then it can run active checks. */
    uint64_t verdict_ms;         /* When it told: */
    enum health_verdict verdict;
    uint64_t waiting, waiting_until_ms;
};
struct health_known {
    struct health_seen *nodes; /* In the order of their raft ids. */
    size_t n;
    uint64_t heard_ms, cool_until_ms;
    uint64_t offer_ms; /* The latest of its nodes'. */
    uint64_t free_ms;  /* A pause was over: until then, who still repeats it is not believed. */
    bool told;         /* The nodes know of it: they must hear that it has become quiet. */
};
struct health_sum {
    uint64_t good, bad, waiting;
    bool is_out;  /* A node has ejected it for its errors. */
    bool is_well; /* A node that has not gets answers. */
};
struct health_region { /* One cell, as the nodes of one region see it. */
    const struct health_known *k;
    int64_t first_us, token_us, firsts, tokens; /* Sums, and how many nodes they are of. */
    uint64_t checker;                           /* A raft id; 0: no node offers to check. */
    enum health_verdict verdict;
};
struct health_policy {
    const struct fsm *f;
    const struct health_policy_ops *ops;
    void *arg;
    struct strmap cells; /* -> health_known */
    struct breaker_op todo[CMD_PART_BREAKERS];
    char keys[CMD_PART_BREAKERS][BREAKER_KEY_BYTES]; /* Of those. */
    size_t n_todo;
    uint64_t began_ms; /* The first tick. */
};

struct health_policy *health_policy_new(const struct fsm *f, const struct health_policy_ops *ops,
                                        void *arg)
{
    struct health_policy *p = mem_zalloc(sizeof *p);

    p->f = f;
    p->ops = ops;
    p->arg = arg;
    strmap_init(&p->cells);
    return p;
}

static void health_known_free(struct health_known *k)
{
    mem_free(k->nodes);
    mem_free(k);
}

void health_policy_free(struct health_policy *p)
{
    struct strmap_entry *e;

    if (p == NULL) {
        return;
    }
    for (size_t i = 0; (e = strmap_next(&p->cells, &i)) != NULL;) {
        health_known_free(e->value);
    }
    strmap_deinit(&p->cells);
    mem_free(p);
}

/* --- counting --- */

/* Seconds that have passed since are empty. */
static void health_turn(struct health_seen *s, uint64_t now_ms)
{
    uint64_t second = now_ms / 1000;

    if (second >= s->second + HEALTH_WINDOW_S) {
        s->second = second - HEALTH_WINDOW_S;
    }
    while (s->second < second) {
        s->second++;
        s->good[s->second % HEALTH_WINDOW_S] = 0;
        s->bad[s->second % HEALTH_WINDOW_S] = 0;
    }
}

static int health_by_raft_id(const void *a, const void *b)
{
    const struct health_seen *x = a, *y = b;

    return (x->raft_id > y->raft_id) - (x->raft_id < y->raft_id);
}

static struct health_seen *health_find(const struct health_known *k, uint64_t raft_id)
{
    const struct health_seen key = {.raft_id = raft_id};

    return k->n > 0 ? bsearch(&key, k->nodes, k->n, sizeof key, health_by_raft_id) : NULL;
}

static struct health_seen *health_node(struct health_known *k, uint64_t raft_id)
{
    struct health_seen *s = health_find(k, raft_id);

    if (s == NULL) {
        k->nodes = mem_realloc(k->nodes, (k->n + 1) * sizeof *k->nodes);
        for (s = &k->nodes[k->n++]; s > k->nodes && s[-1].raft_id > raft_id; s--) {
            *s = s[-1];
        }
        *s = (struct health_seen){.raft_id = raft_id};
    }
    return s;
}

/* Finds each node's member, and drops the nodes that have left. */
static void health_resolve(const struct health_policy *p, struct health_known *k)
{
    size_t n = 0;

    for (size_t i = 0; i < k->n; i++) {
        k->nodes[i].member = fsm_member_by_raft_id(p->f, k->nodes[i].raft_id);
        if (k->nodes[i].member != NULL) {
            k->nodes[n++] = k->nodes[i];
        }
    }
    k->n = n;
}

static bool health_is_deleted(const struct health_policy *p, struct slice cell)
{
    return !fsm_get(p->f, KIND_PROVIDER, breaker_provider(cell), NULL);
}

static struct health_known *health_cell_of(struct health_policy *p, struct slice cell)
{
    struct health_known *k = strmap_get(&p->cells, cell);

    if (k == NULL && p->cells.n_live < HEALTH_CELLS_MAX && !health_is_deleted(p, cell)) {
        k = mem_zalloc(sizeof *k);
        (void)strmap_put(&p->cells, cell, k);
    }
    return k;
}

/* Counts those of @region, whose members must be resolved, or else all. */
static struct health_sum health_sum(struct health_known *k, const struct slice *region,
                                    uint64_t now_ms)
{
    struct health_sum sum = {0};

    for (size_t i = 0; k != NULL && i < k->n; i++) {
        struct health_seen *s = &k->nodes[i];
        uint64_t good = 0, bad = 0;
        if (region != NULL && !slice_eq(s->member->region, *region)) {
            continue;
        }
        health_turn(s, now_ms);
        for (size_t b = 0; b < HEALTH_WINDOW_S; b++) {
            good += s->good[b];
            bad += s->bad[b];
        }
        sum.good += good;
        sum.bad += bad;
        sum.waiting += now_ms < s->waiting_until_ms ? s->waiting : 0;
        sum.is_out |= now_ms < s->errors_ms;
        sum.is_well |= now_ms >= s->errors_ms && good > bad;
    }
    return sum;
}

/* --- what is proposed --- */

static void health_submit(struct health_policy *p)
{
    struct cmd c = {.type = CMD_BREAKERS, .breakers = {p->todo, p->n_todo}};
    struct buf out;

    if (p->n_todo > 0) {
        buf_init(&out, CMD_BYTES_MAX);
        if (cmd_encode(&c, &out) == 0) {
            p->ops->submit(p->arg, buf_slice(&out));
        }
        buf_deinit(&out);
    }
    p->n_todo = 0;
}

static void health_propose(struct health_policy *p, struct breaker_op op)
{
    if (p->n_todo == CMD_PART_BREAKERS) {
        health_submit(p);
    }
    memcpy(p->keys[p->n_todo], op.key.p, op.key.n);
    op.key.p = p->keys[p->n_todo];
    p->todo[p->n_todo++] = op;
}

/* --- what is told --- */

/* Tells the nodes of @region, or else all, except for the one called @but. */
static void health_tell(struct health_policy *p, const struct health_report *r,
                        const struct slice *region, struct slice but)
{
    for (const struct member *m = NULL;
         r->n + r->n_moves + r->n_usuals > 0 && (m = fsm_node_next(p->f, m)) != NULL;) {
        if (!slice_eq(m->name, but) && (region == NULL || slice_eq(m->region, *region))) {
            p->ops->tell(p->arg, m->name, r);
        }
    }
}

/* @sign is -1 to take it out again. @s may be NULL. */
static void health_add_latency(struct health_region *r, const struct health_seen *s, int64_t sign)
{
    if (s != NULL && s->first_us > 0) {
        r->first_us += sign * s->first_us;
        r->firsts += sign;
        r->token_us += sign * s->token_us;
        r->tokens += sign * (s->token_us > 0);
    }
}

/* What the nodes of @region have said of a cell. The one that runs its checks is chosen by a hash,
 * so the next leader chooses the same node. */
static struct health_region health_of_region(const struct health_policy *p, struct slice cell,
                                             struct slice region, uint64_t now_ms)
{
    struct health_region r = {.k = strmap_get(&p->cells, cell), .verdict = HEALTH_UNCHECKED};
    uint64_t newest_ms = 0, best = 0;

    for (size_t i = 0; i < r.k->n; i++) {
        const struct health_seen *s = &r.k->nodes[i];
        if (!slice_eq(s->member->region, region)) {
            continue;
        }
        health_add_latency(&r, s, 1);
        if (s->offer_ms > now_ms && slice_hash(cell, s->raft_id) >= best) {
            best = slice_hash(cell, s->raft_id);
            r.checker = s->raft_id;
        }
        if (s->verdict_ms > newest_ms) {
            newest_ms = s->verdict_ms;
            r.verdict = s->verdict;
        }
    }
    return r;
}

/* What @to hears of its own region: the mean of the others' latencies, the newest verdict, and
 * whether the checks are its job. */
static void health_address(struct health_region r, const struct member *to, struct health_cell *c)
{
    health_add_latency(&r, health_find(r.k, to->raft_id), -1);
    c->checks = r.checker == to->raft_id;
    c->verdict = r.verdict;
    c->first_us = r.firsts > 0 ? (uint32_t)(r.first_us / r.firsts) : 0;
    c->token_us = r.tokens > 0 ? (uint32_t)(r.token_us / r.tokens) : 0;
}

static void health_tell_each(struct health_policy *p, struct health_report *r, uint64_t now_ms)
{
    struct strmap regions; /* -> one struct health_region for each cell of @r */
    struct strmap_entry *e;

    strmap_init(&regions);
    for (const struct member *m = NULL; r->n > 0 && (m = fsm_node_next(p->f, m)) != NULL;) {
        struct health_region *of = strmap_get(&regions, m->region);
        if (of == NULL) {
            of = mem_alloc(r->n * sizeof *of);
            (void)strmap_put(&regions, m->region, of);
            for (size_t i = 0; i < r->n; i++) {
                of[i] = health_of_region(p, r->cells[i].cell, m->region, now_ms);
            }
        }
        for (size_t i = 0; i < r->n; i++) {
            health_address(of[i], m, &r->cells[i]);
        }
        p->ops->tell(p->arg, m->name, r);
    }
    for (size_t i = 0; (e = strmap_next(&regions, &i)) != NULL;) {
        mem_free(e->value);
    }
    strmap_deinit(&regions);
    for (size_t i = 0; i < r->n; i++) {
        struct health_known *k = strmap_get(&p->cells, r->cells[i].cell);
        for (size_t n = 0; n < k->n; n++) {
            k->nodes[n].first_us = 0; /* Passed on once. */
            k->nodes[n].verdict_ms = k->offer_ms > now_ms ? k->nodes[n].verdict_ms : 0;
        }
    }
}

static void health_share(struct health_policy *p, uint64_t now_ms)
{
    struct health_report r = {.node = SLICE("")};
    struct strmap_entry *e;

    r.cells = mem_alloc((p->cells.n_live + 1) * sizeof *r.cells);
    for (size_t i = 0; (e = strmap_next(&p->cells, &i)) != NULL;) {
        struct health_known *k = e->value;
        struct health_sum sum = health_sum(k, NULL, now_ms);
        bool says = sum.good + sum.bad + sum.waiting > 0 || k->cool_until_ms > now_ms ||
                    k->offer_ms > now_ms;
        if (says || k->told) {
            r.cells[r.n++] = (struct health_cell){
                .cell = slice_of(e->key, e->key_n),
                .good = (uint32_t)MIN(sum.good, HEALTH_COUNTS_MAX),
                .bad = (uint32_t)MIN(sum.bad, HEALTH_COUNTS_MAX),
                .waiting = (uint32_t)MIN(sum.waiting, HEALTH_COUNTS_MAX),
                .cool_ms = k->cool_until_ms > now_ms ? (uint32_t)(k->cool_until_ms - now_ms) : 0};
        }
        k->told = says;
    }
    health_tell_each(p, &r, now_ms);
    mem_free(r.cells);
}

/* --- circuit breakers --- */

/* A provider's own cell has a breaker that follows its active checks. */
static bool health_is_check(struct slice cell)
{
    return breaker_provider(cell).n == cell.n;
}

/* One node's broken path opens none while the others of its region are served. */
static void health_look_closed(struct health_policy *p, struct slice cell, struct health_known *k,
                               uint64_t now_ms)
{
    char bytes[BREAKER_KEY_BYTES];
    struct strmap regions;

    strmap_init(&regions);
    for (size_t i = 0; i < k->n && breaker_count(p->f) < BREAKERS_MAX; i++) {
        const struct health_seen *s = &k->nodes[i];
        const struct slice region = s->member->region, key = breaker_key(bytes, cell, region);
        const bool is_down = s->verdict == HEALTH_DOWN && s->offer_ms > now_ms;

        if ((!is_down && now_ms >= s->errors_ms) || breaker_get(p->f, key) != NULL ||
            strmap_put(&regions, region, k) != NULL) {
            continue;
        }
        if (is_down ? health_of_region(p, cell, region, now_ms).verdict == HEALTH_DOWN
                    : !health_sum(k, &region, now_ms).is_well) {
            health_propose(p, (struct breaker_op){.what = BREAKER_TRIP, .key = key});
        }
    }
    strmap_deinit(&regions);
}

static void health_look_open(struct health_policy *p, const struct breaker *b, uint64_t now_ms)
{
    struct health_known *k = strmap_get(&p->cells, b->cell);
    struct breaker_op op = {.what = BREAKER_CLOSE, .key = b->key};
    bool lasts = false;

    if (k != NULL && health_is_check(b->cell)) {
        const struct health_region r = health_of_region(p, b->cell, b->region, now_ms);

        op.good = r.verdict == HEALTH_UP;
        lasts = !op.good && r.checker != 0;
    } else if (k != NULL) {
        const struct health_sum sum = health_sum(k, &b->region, now_ms);

        lasts = sum.is_out;
        op.good = !lasts && sum.good > 0;
    }
    /* A new leader has yet to hear from the nodes. */
    if (health_is_deleted(p, b->cell) ||
        (!lasts && now_ms > p->began_ms + (op.good ? HEALTH_REPORT_MS : HEALTH_WINDOW_S * 1000))) {
        health_propose(p, op);
    }
}

/* --- from outside --- */

static void health_note(struct health_known *k, struct health_seen *s, const struct health_cell *c,
                        uint64_t now_ms)
{
    health_turn(s, now_ms);
    s->good[s->second % HEALTH_WINDOW_S] += c->good;
    s->bad[s->second % HEALTH_WINDOW_S] += c->bad;
    s->waiting = c->waiting;
    s->waiting_until_ms = now_ms + HEALTH_REPORT_MS;
    s->errors_ms = c->has_errors ? now_ms + HEALTH_REPORT_MS : s->errors_ms;
    if (c->first_us > 0) {
        s->first_us = c->first_us;
        s->token_us = c->token_us;
    }
    if (c->checks) {
        k->offer_ms = s->offer_ms = now_ms + HEALTH_REPORT_MS;
    }
    if (c->verdict != HEALTH_UNCHECKED) {
        s->verdict = c->verdict;
        s->verdict_ms = now_ms;
    }
}

static void health_hear_cell(struct health_policy *p, const struct member *m,
                             const struct health_cell *c, struct health_report *cool,
                             uint64_t now_ms)
{
    struct health_known *k = health_cell_of(p, c->cell);

    if (k == NULL) {
        return;
    }
    k->heard_ms = now_ms;
    health_note(k, health_node(k, m->raft_id), c, now_ms);
    k->free_ms = c->cool_over ? now_ms + HEALTH_FREE_MS : k->free_ms;
    if (c->cool_over || /* A repeated one says the same as the first. */
        (c->cool_ms > 0 && now_ms >= k->free_ms &&
         now_ms + c->cool_ms > k->cool_until_ms + HEALTH_JITTER_MS)) {
        k->cool_until_ms = c->cool_over ? 0 : now_ms + c->cool_ms;
        cool->cells[cool->n++] = (struct health_cell){
            .cell = c->cell, .cool_ms = c->cool_ms, .cool_over = c->cool_over, .is_news = true};
    }
}

/* Questions go to the region of their sender @m, and answers to the node that has asked. */
static void health_pass_usuals(struct health_policy *p, const struct member *m,
                               const struct health_report *r)
{
    struct health_report on = {.node = SLICE(""), .usuals = r->usuals, .n_usuals = r->n_usuals};

    if (r->usuals[0].n > 0) {
        p->ops->tell(p->arg, r->usuals[0].asker, &on);
        return;
    }
    on.usuals = mem_dup(r->usuals, r->n_usuals * sizeof *r->usuals);
    for (size_t i = 0; i < on.n_usuals; i++) {
        on.usuals[i].asker = m->name;
    }
    health_tell(p, &on, &m->region, m->name);
    mem_free(on.usuals);
}

void health_policy_hear(struct health_policy *p, const struct health_report *r, uint64_t now_ms)
{
    const struct member *m = fsm_member(p->f, r->node);
    const struct health_report moves = {
        .node = SLICE(""), .moves = r->moves, .n_moves = r->n_moves};
    struct health_report cool = {.node = SLICE("")};
    bool over = false;

    if (m == NULL) {
        return;
    }
    cool.cells = mem_alloc((r->n + 1) * sizeof *cool.cells);
    for (size_t i = 0; i < r->n; i++) {
        health_hear_cell(p, m, &r->cells[i], &cool, now_ms);
        over = over || r->cells[i].cool_over;
    }
    health_tell(p, &moves, &m->region, m->name);
    if (r->n_usuals > 0) {
        health_pass_usuals(p, m, r);
    }
    /* Who told it knows; but what was shared before a pause was over may reach it after that. */
    health_tell(p, &cool, NULL, over ? SLICE("") : r->node);
    mem_free(cool.cells);
}

void health_policy_tick(struct health_policy *p, uint64_t now_ms)
{
    struct strmap_entry *e;

    p->began_ms = p->began_ms != 0 ? p->began_ms : now_ms;
    for (size_t i = 0; (e = strmap_next(&p->cells, &i)) != NULL;) {
        const struct slice cell = slice_of(e->key, e->key_n);
        struct health_known *k = e->value;

        if (health_is_deleted(p, cell) || now_ms - k->heard_ms > HEALTH_FORGET_MS) {
            health_known_free(strmap_remove(&p->cells, cell));
        } else {
            health_resolve(p, k);
            health_look_closed(p, cell, k, now_ms);
        }
    }
    for (const struct breaker *b = NULL; (b = breaker_next(p->f, b)) != NULL;) {
        health_look_open(p, b, now_ms);
    }
    health_submit(p);
    health_share(p, now_ms);
}
