#include "node/telemetry/evals/eval.h"

#include "base/check.h"
#include "base/mem.h"
#include "node/telemetry/evals/eval_i.h"
#include "raft/state/fsm.h"

uint64_t eval_now_us(const struct eval *e)
{
    return (uint64_t)loop_cluster_ms(e->cfg.loop) * 1000;
}

void eval_row_add(const struct eval *e, struct buf *rows, struct row r)
{
    r.node = e->cfg.node;
    r.seen_us = eval_now_us(e);
    r.at_us = r.at_us > 0 ? r.at_us : r.seen_us;
    row_add(rows, &r);
}

void eval_record(const struct eval *e, const struct row *r)
{
    struct buf rows;

    buf_init(&rows, ROW_BYTES_MAX);
    eval_row_add(e, &rows, *r);
    authored_add(e->cfg.finder->authored, &rows);
    buf_deinit(&rows);
}

struct eval_judge eval_judge_copy(struct arena *a, const struct eval_judge *judge)
{
    struct eval_judge copy = *judge;
    struct spec_evaluator *s = &copy.spec;
    struct slice *const texts[] = {&copy.name,  &s->team,  &s->key,         &s->prompt,
                                   &s->model,   &s->asked, &s->span_name,   &s->span_kind,
                                   &s->project, &s->value, &s->environment, &s->pattern,
                                   &s->schema,  &copy.text};

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        *texts[i] = arena_slice(a, *texts[i]);
    }
    return copy;
}

void eval_reload(struct eval *e, const struct fsm *f)
{
    struct spec spec;

    if (fsm_kind_revision(f, KIND_EVALUATOR) == e->revision) {
        return;
    }
    e->revision = fsm_kind_revision(f, KIND_EVALUATOR);
    (void)pthread_mutex_lock(&e->lock);
    strmap_deinit(&e->teams);
    strmap_init(&e->teams);
    arena_deinit(&e->rules);
    arena_init(&e->rules, NULL);
    for (struct resource r = {0}; fsm_next(f, KIND_EVALUATOR, &r);) {
        if (spec_parse(KIND_EVALUATOR, r.name, r.spec, &e->rules, &spec, NULL) == 0 &&
            spec.evaluator.team.n > 0) {
            struct eval_rule *rule = arena_alloc(&e->rules, sizeof *rule);

            rule->judge =
                (struct eval_judge){.name = arena_slice(&e->rules, r.name), .spec = spec.evaluator};
            rule->next = strmap_put(&e->teams, spec.evaluator.team, rule);
        }
    }
    (void)pthread_mutex_unlock(&e->lock);
}

/* --- lifecycle --- */

struct eval *eval_new(void)
{
    struct eval *e = mem_zalloc(sizeof *e);

    (void)pthread_mutex_init(&e->lock, NULL);
    strmap_init(&e->teams);
    arena_init(&e->rules, NULL);
    strmap_init(&e->sampled);
    rule_cache_init(&e->compiled);
    list_init(&e->calls);
    list_init(&e->delayed);
    list_init(&e->waiting);
    list_init(&e->experiments);
    arena_init(&e->resume.arena, NULL);
    return e;
}

static void eval_set_open(struct eval *e, bool open)
{
    (void)pthread_mutex_lock(&e->lock);
    e->open = open;
    (void)pthread_mutex_unlock(&e->lock);
}

void eval_start(struct eval *e, const struct eval_cfg *cfg)
{
    e->cfg = *cfg;
    eval_set_open(e, true);
    eval_resume_start(e);
}

static void eval_on_stop(struct letter *l)
{
    struct eval *e = CONTAINER_OF(l, struct eval, stop);

    e->stopped = true;
    eval_resume_stop(e);
    eval_live_stop(e);
    while (!list_empty(&e->calls)) {
        eval_call_cancel(CONTAINER_OF(e->calls.next, struct eval_call, link));
    }
}

void eval_stop(struct eval *e)
{
    eval_set_open(e, false);
    e->stop.deliver = eval_on_stop;
    mailbox_send(e->cfg.mailbox, &e->stop);
}

void eval_free(struct eval *e)
{
    if (e != NULL) {
        strmap_deinit(&e->teams);
        strmap_deinit(&e->sampled);
        rule_cache_deinit(&e->compiled);
        arena_deinit(&e->resume.arena);
        arena_deinit(&e->rules);
        (void)pthread_mutex_destroy(&e->lock);
        mem_free(e);
    }
}
