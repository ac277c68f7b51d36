/* The leader deletes the scores that are older than their team's record_keep. Deletions go through
 * the log, so that every copy has the same rows whatever its node's clock says. */
#include "base/body/body.h"
#include "base/mem.h"
#include "node/telemetry/authored/authored_i.h"

struct expire_rule {
    struct slice team;
    uint64_t keep_ms;
    struct expire_rule *next;
};

struct expiry {
    struct authored_job job;
    struct submit submit;
    struct arena arena;
    struct expire_rule *rules;
    uint64_t revision;            /* Of the teams that the rules come from. */
    const struct expire_rule *at; /* The rule in progress, or NULL. */
    bool busy;
    uint64_t now_ms, before_us;
};

static void expire_load(struct expiry *e, const struct fsm *f)
{
    struct spec s;

    e->revision = fsm_kind_revision(f, KIND_TEAM);
    e->rules = NULL;
    arena_deinit(&e->arena);
    arena_init(&e->arena, NULL);
    for (struct resource r = {0}; fsm_next(f, KIND_TEAM, &r);) {
        if (body_may_have(body_of_text(r.spec), "record_keep") &&
            spec_parse(KIND_TEAM, r.name, r.spec, &e->arena, &s, NULL) == 0 &&
            s.team.record_keep_ms > 0) {
            const struct expire_rule rule = {arena_slice(&e->arena, r.name), s.team.record_keep_ms,
                                             e->rules};
            e->rules = arena_dup(&e->arena, &rule, sizeof rule);
        }
    }
}

/* Thread: authored. */
static int expire_find(struct authored_job *j, struct errmsg *err)
{
    struct expiry *e = CONTAINER_OF(j, struct expiry, job);

    (void)err;
    e->before_us = e->now_ms > e->at->keep_ms
                       ? rowdb_expiry_us(j->a->db, e->at->team, (e->now_ms - e->at->keep_ms) * 1000)
                       : 0;
    if (e->before_us > 0) {
        return 0;
    }
    e->at = e->at->next;
    return e->at != NULL;
}

static void expire_on_deleted(struct submit *s)
{
    struct expiry *e = CONTAINER_OF(s, struct expiry, submit);

    e->busy = s->result.status == 0 && !e->job.a->stopping;
    if (e->busy) {
        authored_run(e->job.a, &e->job);
    }
}

static void expire_on_found(struct authored_job *j)
{
    struct expiry *e = CONTAINER_OF(j, struct expiry, job);

    e->busy = e->at != NULL && !j->a->stopping &&
              e->revision == fsm_kind_revision(consensus_fsm(j->a->consensus), KIND_TEAM);
    if (e->busy) {
        e->submit = (struct submit){.needs_leader = true, .cb = expire_on_deleted};
        authored_submit(j->a, &e->submit,
                        &(struct authored_change){
                            .what = AUTHORED_EXPIRE, .name = e->at->team, .number = e->before_us});
    }
}

void authored_expire(struct authored *a)
{
    const struct fsm *f = consensus_fsm(a->consensus);
    struct expiry *e = a->expiry;
    struct consensus_status s;

    consensus_status(a->consensus, &s);
    /* A node that is catching up must not delete by rules that have since been lifted. */
    if (a->seq == 0 || a->stopping || !s.is_leader || s.applied_index < s.commit_index ||
        (e != NULL && e->busy)) {
        return;
    }
    if (e == NULL) {
        e = a->expiry = mem_zalloc(sizeof *e);
        arena_init(&e->arena, NULL);
        e->job = (struct authored_job){.run = expire_find, .done = expire_on_found};
    }
    if (e->revision != fsm_kind_revision(f, KIND_TEAM)) {
        expire_load(e, f);
    }
    e->at = e->rules;
    e->now_ms = (uint64_t)clock_confirmed_ms(loop_clock(a->cfg.loop));
    e->busy = e->at != NULL;
    if (e->busy) {
        authored_run(a, &e->job);
    }
}
