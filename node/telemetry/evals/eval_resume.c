/* After a start, the node continues the experiments that it was running:
 *
 *   read all experiments -> for each unfinished one of this node: read its dataset -> run the rest
 *
 * A read that may lack rows is repeated, because a run that it missed would be paid for twice. */
#include "base/check.h"
#include "base/log.h"
#include "node/telemetry/evals/eval_i.h"
#include "node/telemetry/formats/report.h"

#define RESUME_PAUSE_MS 1000
#define RESUME_TRIES    120 /* After that many, nodes that stay unreachable are not waited for. */

static void resume_take_heads(struct eval *e, const struct paged_query *l)
{
    struct eval_resume *r = &e->resume;

    r->heads = arena_alloc(&r->arena, (l->n + 1) * sizeof *r->heads);
    for (const struct row *h = l->rows; h < l->rows + l->n; h++) {
        if (h->input.n > 0 && h->status != REPORT_FINISHED && slice_eq(h->node, e->cfg.node) &&
            !eval_experiment_is_running(e, h->id)) {
            r->heads[r->n++] = (struct row){.id = arena_slice(&r->arena, h->id),
                                            .team = arena_slice(&r->arena, h->team),
                                            .dataset = arena_slice(&r->arena, h->dataset)};
        }
    }
}

/* The experiment is taken from this read, because it may have been deleted since the first. */
static void resume_continue(struct eval *e, struct paged_query *l)
{
    const struct slice id = e->resume.heads[--e->resume.n].id;

    if (l->more) {
        LOG_WARN("an experiment cannot resume, because its dataset has too many rows",
                 LOG_SLICE("experiment", id));
        return;
    }
    for (size_t i = 0; i < l->n; i++) {
        const struct row head = l->rows[i];

        if (head.kind == ROW_EXPERIMENT && slice_eq(head.id, id) &&
            head.status != REPORT_FINISHED) {
            LOG_INFO("resuming an experiment", LOG_SLICE("experiment", id));
            eval_experiment_resume(e, &head, l->rows, l->n);
            return;
        }
    }
}

static void resume_on_rows(struct paged_query *l)
{
    struct eval *e = CONTAINER_OF(l, struct eval, resume.query);
    struct eval_resume *r = &e->resume;
    const bool usable = l->unavailable == NULL && (l->missing.n == 0 || ++r->tries > RESUME_TRIES);

    if (!e->stopped && usable && r->heads == NULL) {
        resume_take_heads(e, l);
    } else if (!e->stopped && usable) {
        resume_continue(e, l);
    }
    if (!e->stopped && (r->heads == NULL || r->n > 0)) {
        timer_start(&r->timer, usable ? 0 : RESUME_PAUSE_MS);
    }
    paged_query_end(l);
    e->cfg.hold(e->cfg.arg, false);
}

static void resume_read(struct timer *t)
{
    struct eval *e = CONTAINER_OF(t, struct eval, resume.timer);
    struct eval_resume *r = &e->resume;
    const struct row *head = r->heads != NULL ? &r->heads[r->n - 1] : NULL;
    struct buf query;

    buf_init(&query, QUERY_BYTES_MAX);
    if (head == NULL) {
        buf_add_str(&query, "content=1&kind=experiment");
    } else {
        buf_printf(&query, "content=1&lasting=1&dataset=%.*s&team=%.*s", SLICE_FMT(head->dataset),
                   SLICE_FMT(head->team));
    }
    e->cfg.hold(e->cfg.arg, true);
    paged_query_begin(&r->query, e->cfg.finder, buf_slice(&query), 0, NULL, e->cfg.mailbox,
                      resume_on_rows);
    buf_deinit(&query);
}

void eval_resume_start(struct eval *e)
{
    timer_init(&e->resume.timer, e->cfg.loop, resume_read);
    if (e->cfg.finder->records != NULL) {
        timer_start(&e->resume.timer, RESUME_PAUSE_MS);
    }
}

void eval_resume_stop(struct eval *e)
{
    timer_stop(&e->resume.timer);
}
