/* A read is noted as a key of FSM_T_RESOURCE, and a walk as the prefix that all its keys share. */
#include "raft/state/fsm_reads.h"

#include "base/mem.h"
#include "base/strmap.h"
#include "raft/state/fsm_i.h"

#define FSM_READS_STEPS_MAX 100000

struct fsm_reads {
    struct strmap resources, refs;
};

struct fsm_reads_check {
    const struct fsm_reads *reads;
    bool with_new, has_conflict;
};

void fsm_reads_begin(struct fsm *clone)
{
    clone->reads = mem_alloc(sizeof *clone->reads);
    strmap_init(&clone->reads->resources);
    strmap_init(&clone->reads->refs);
}

void fsm_reads_free(struct fsm_reads *r)
{
    if (r != NULL) {
        strmap_deinit(&r->resources);
        strmap_deinit(&r->refs);
        mem_free(r);
    }
}

void fsm_reads_add(struct fsm_reads *r, enum fsm_table t, struct slice key)
{
    (void)strmap_put(t == FSM_T_RESOURCE ? &r->resources : &r->refs, key, r);
}

static void fsm_reads_on_resource(void *arg, const struct table_rec *was,
                                  const struct table_rec *is)
{
    struct fsm_reads_check *c = arg;
    const struct slice key = table_key(is != NULL ? is : was);

    c->has_conflict = c->has_conflict || strmap_get(&c->reads->resources, key) != NULL ||
                      ((c->with_new || was != NULL) &&
                       strmap_get(&c->reads->resources, slice_of(key.p, 1)) != NULL);
}

/* The prefix of an annotation ends with a NUL, and that of a referrer one byte after a NUL. */
static void fsm_reads_on_ref(void *arg, const struct table_rec *was, const struct table_rec *is)
{
    struct fsm_reads_check *c = arg;
    const struct slice key = table_key(is != NULL ? is : was);
    const size_t after = (uint8_t)key.p[0] == 0xff ? 1 : 2;

    if (is != NULL && !c->with_new) {
        return;
    }
    for (size_t i = 1; i + after <= key.n && !c->has_conflict; i++) {
        c->has_conflict =
            key.p[i] == 0 && strmap_get(&c->reads->refs, slice_of(key.p, i + after)) != NULL;
    }
}

static bool fsm_reads_compare(const struct table *was, const struct table *is, table_diff_cb cb,
                              struct fsm_reads_check *c)
{
    struct table_diff *diff = table_diff_new(was, is);
    size_t steps = FSM_READS_STEPS_MAX;
    const bool has_ended = table_diff_some(diff, &steps, cb, c);

    table_diff_free(diff);
    return has_ended && !c->has_conflict;
}

bool fsm_reads_hold(const struct fsm *clone, const struct fsm *now, bool with_new)
{
    struct fsm_reads_check c = {.reads = clone->reads, .with_new = with_new};

    return fsm_level(clone) == fsm_level(now) &&
           fsm_reads_compare(&clone->tables[FSM_T_RESOURCE], &now->tables[FSM_T_RESOURCE],
                             fsm_reads_on_resource, &c) &&
           (clone->reads->refs.n_live == 0 ||
            fsm_reads_compare(&clone->tables[FSM_X_REF], &now->tables[FSM_X_REF], fsm_reads_on_ref,
                              &c));
}
