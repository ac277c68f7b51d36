/* Commands on their way: waiting for a leader, sent to it, proposed in our own log, applied.
 *
 * When it goes well: consensus_submit -> the end of the turn: one RAFT_SUBMIT with all that wait
 * (leader), or one frame each, gathered into one write to the leader -> applied there -> result ->
 * applied here -> cb. When it does not: whatever was on its way to a leader that is none any more
 * waits again and is sent anew; the state machine answers a repeated (origin, incarnation, number)
 * as the first time. The deadline ends it: with "surely not done" only when every leader that had
 * it has said that it did not take it.
 *
 * A submit is in exactly one list: submits (waiting), sent (in the order of seq), proposed,
 * applying, answered. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "raft/cluster/consensus_i.h"

#define SUBMIT_ROUND_MAX   1024
#define SUBMIT_ROUND_BYTES WIRE_APPEND_BYTES_MAX

enum { WHERE, SEQ, TO, COPY, OPEN }; /* submit.internal[]. OPEN: tries whose end is not known. */

static void submit_move(struct submit *s, struct list *to, enum submit_where where)
{
    list_remove(&s->link);
    s->internal[WHERE] = where;
    list_push_back(to, &s->link);
}

static void submit_finish(struct consensus *c, struct submit *s)
{
    mem_free((void *)(uintptr_t)s->internal[COPY]);
    s->internal[COPY] = 0;
    list_remove(&s->link);
    c->n_submits--;
    s->cb(s);
}

struct slice submit_cmd(const struct submit *s)
{
    return slice_of((const char *)(uintptr_t)s->internal[COPY], s->cmd.n);
}

/* Its result is known without the log: called back at the end of the turn. */
static void submit_answer_soon(struct consensus *c, struct submit *s, int status, const char *why)
{
    s->result.status = status;
    errmsg_set(&s->result.err, "%s", why);
    submit_move(s, &c->answered, SUBMIT_ANSWERED);
    loop_at_turn_end(c->loop, &c->pump);
}

void consensus_submit(struct consensus *c, struct submit *s)
{
    ASSERT(s->cmd.n > 0 && s->cmd.n <= CMD_BYTES_MAX);
    s->internal[WHERE] = SUBMIT_WAITING;
    s->internal[COPY] = (uint64_t)(uintptr_t)mem_dup(s->cmd.p, s->cmd.n);
    s->internal[TO] = 0;
    s->internal[OPEN] = 0;
    s->result = (struct fsm_result){0};
    s->index = 0;
    if (s->deadline_ms == 0) {
        s->deadline_ms = loop_now_ms(c->loop) + CONSENSUS_SUBMIT_MS;
    }
    list_push_back(&c->submits, &s->link);
    metric_inc(METRIC_raft_submits_total);
    if (++c->n_submits > SUBMITS_PENDING_MAX) {
        submit_answer_soon(c, s, Q_EBUSY,
                           "too many changes are waiting for the Raft log; retry later");
    } else if (c->aside.text[0] != 0) {
        submit_answer_soon(c, s, Q_EVERSION, c->aside.text);
    } else if (cmd_level_of(s->cmd) > fsm_level(c->fsm)) {
        submit_answer_soon(c, s, Q_EVERSION,
                           "not every member supports this yet: upgrade them all first, and run "
                           "`quoratectl cluster finalize` if the feature level is held");
    }
    loop_at_turn_end(c->loop, &c->pump);
}

uint64_t consensus_reqno(struct consensus *c)
{
    return ++c->reqno;
}

void consensus_origin(struct consensus *c, struct slice *ret_name, uint32_t *ret_inc)
{
    *ret_name = slice_str(c->cfg.name);
    *ret_inc = c->origin_inc;
}

/* --- to the log --- */

struct submit_round { /* What becomes one RAFT_SUBMIT. */
    struct slice cmds[SUBMIT_ROUND_MAX];
    struct proposal *made[SUBMIT_ROUND_MAX];
    unsigned n;
    size_t bytes;
};

static bool submit_round_full(const struct submit_round *r)
{
    return r->n == SUBMIT_ROUND_MAX || r->bytes >= SUBMIT_ROUND_BYTES;
}

static void submit_round_add(struct submit_round *r, struct submit *local,
                             struct remote_submit *remote)
{
    struct proposal *p = mem_zalloc(sizeof *p);

    p->local = local;
    p->remote = remote;
    list_init(&p->link);
    r->cmds[r->n] = local != NULL ? submit_cmd(local) : slice_of(remote->cmd, remote->n);
    r->bytes += r->cmds[r->n].n;
    r->made[r->n++] = p;
}

static void submit_gather(struct consensus *c, struct submit_round *r)
{
    r->n = 0;
    r->bytes = 0;
    while (!list_empty(&c->submits) && !submit_round_full(r)) {
        struct submit *s = LIST_FIRST(&c->submits, struct submit, link);
        submit_move(s, &c->proposed, SUBMIT_PROPOSED);
        s->internal[OPEN]++;
        submit_round_add(r, s, NULL);
    }
    while (!list_empty(&c->remotes) && !submit_round_full(r)) {
        struct remote_submit *remote = LIST_FIRST(&c->remotes, struct remote_submit, link);
        list_remove(&remote->link);
        submit_round_add(r, NULL, remote);
    }
}

/* Not taken (leadership is being handed over): all wait again, in their old order. */
static void submit_put_back(struct consensus *c, struct submit_round *r)
{
    for (unsigned i = r->n; i-- > 0;) {
        struct proposal *p = r->made[i];
        list_remove(&p->link);
        if (p->local != NULL) {
            list_remove(&p->local->link);
            p->local->internal[WHERE] = SUBMIT_WAITING;
            p->local->internal[OPEN]--;
            list_push_front(&c->submits, &p->local->link);
        } else {
            list_push_front(&c->remotes, &p->remote->link);
        }
        mem_free(p);
    }
}

static void submit_propose(struct consensus *c)
{
    struct submit_round r;
    raft_index first;

    if (pace_holds(c)) {
        return;
    }
    submit_gather(c, &r);
    if (r.n == 0) {
        return;
    }
    first = engine_last(c->engine) + 1;
    for (unsigned i = 0; i < r.n; i++) { /* Listed before: a single voter may apply inside. */
        timekeeper_stamp(c, (char *)(uintptr_t)r.cmds[i].p, r.cmds[i].n);
        r.made[i]->index = first + i;
        list_push_back(&c->proposals, &r.made[i]->link);
    }
    if (engine_submit(c->engine, r.cmds, r.n, &first) != 0) {
        submit_put_back(c, &r);
    } else {
        submit_pump_soon(c); /* More than one round's worth may wait. */
    }
    consensus_rearm(c);
}

/* --- to the leader --- */

static void submit_forward(struct consensus *c, raft_id leader)
{
    struct buf b;

    buf_init(&b, CMD_BYTES_MAX + 4096);
    while (!list_empty(&c->submits)) {
        struct submit *s = LIST_FIRST(&c->submits, struct submit, link);
        s->internal[SEQ] = ++c->submit_seq;
        buf_clear(&b);
        wire_submit(&b, &(struct wire_submit){.seq = s->internal[SEQ], .cmd = submit_cmd(s)});
        if (!consensus_send_frame(c, leader, buf_slice(&b))) {
            break;
        }
        s->internal[TO] = leader;
        s->internal[OPEN]++;
        submit_move(s, &c->sent, SUBMIT_SENT);
    }
    buf_deinit(&b);
}

static void submit_deliver_answered(struct consensus *c)
{
    struct list all;

    list_init(&all);
    list_splice_back(&all, &c->answered);
    while (!list_empty(&all)) {
        submit_finish(c, LIST_FIRST(&all, struct submit, link));
    }
}

static void submit_on_pump(struct loop_task *t)
{
    struct consensus *c = CONTAINER_OF(t, struct consensus, pump);
    raft_id leader;

    submit_deliver_answered(c);
    if (c->engine == NULL || c->stopping || c->stall.is_stalled) {
        return;
    }
    leader = consensus_leader_id(c);
    if (engine_is_leader(c->engine)) {
        submit_propose(c);
    } else if (leader != 0 && leader != c->id) {
        submit_forward(c, leader);
    }
}

void submit_pump_soon(struct consensus *c)
{
    if (!list_empty(&c->remotes) || !list_empty(&c->submits) || c->pace.n_syncs > 0) {
        loop_at_turn_end(c->loop, &c->pump);
    }
}

static void submit_answer(struct consensus *c, raft_id to, const struct wire_result *r)
{
    struct buf b;

    buf_init(&b, 4096);
    wire_result(&b, r);
    (void)consensus_send_frame(c, to, buf_slice(&b));
    buf_deinit(&b);
}

void submit_on_remote(struct consensus *c, raft_id from, const struct wire_submit *m)
{
    struct remote_submit *r;

    if (c->engine != NULL && cmd_level_of(m->cmd) > fsm_level(c->fsm)) {
        submit_answer(c, from, &(struct wire_result){.seq = m->seq, .status = Q_EVERSION});
        return;
    }
    if (c->engine == NULL || !engine_is_leader(c->engine) || m->cmd.n == 0 ||
        c->n_remotes >= SUBMITS_PENDING_MAX) { /* It is sent again by the sender's sweep. */
        submit_answer(c, from, &(struct wire_result){.seq = m->seq, .status = Q_ENOTLEADER});
        return;
    }
    r = mem_alloc(sizeof *r + m->cmd.n);
    list_init(&r->link);
    r->from = from;
    r->seq = m->seq;
    r->n = m->cmd.n;
    memcpy(r->cmd, m->cmd.p, m->cmd.n);
    list_push_back(&c->remotes, &r->link);
    c->n_remotes++;
    loop_at_turn_end(c->loop, &c->pump);
}

/* Answers the sender and forgets the command. */
static void submit_remote_over(struct consensus *c, struct remote_submit *r,
                               const struct fsm_result *result, raft_index index)
{
    struct peer *p = peers_find(&c->peers, r->from);

    if (p != NULL && index != 0) {
        /* A gateway gets the entry from whichever server it follows. */
        c->tells_all = c->tells_all || p->is_gateway;
        p->awaits_commit = !p->is_gateway;
    }
    submit_answer(c, r->from,
                  &(struct wire_result){.seq = r->seq,
                                        .status = result->status,
                                        .index = index,
                                        .revision = result->revision,
                                        .err = slice_str(result->err.text)});
    c->n_remotes--;
    list_remove(&r->link);
    mem_free(r);
}

/* --- back --- */

static bool submit_awaits_hooks(const struct submit *s)
{
    return s->follows_hooks && s->result.status == 0;
}

void submit_on_result(struct consensus *c, const struct wire_result *m)
{
    struct submit *s = NULL;

    LIST_EACH (it, &c->sent) { /* Results come about in the order of sending. */
        struct submit *one = LIST_ENTRY(it, struct submit, link);
        if (one->internal[SEQ] >= m->seq) {
            s = one->internal[SEQ] == m->seq ? one : NULL;
            break;
        }
    }
    if (s == NULL) {
        return;
    }
    if (m->status == Q_ENOTLEADER || m->status == Q_EUNKNOWN) {
        s->internal[OPEN] -= m->status == Q_ENOTLEADER; /* It is in no log for this try. */
        submit_move(s, &c->submits, SUBMIT_WAITING);    /* For the next sweep or leader. */
        if (consensus_leader_id(c) != s->internal[TO]) {
            submit_pump_soon(c);
        }
        return;
    }
    s->result.status = (int)m->status;
    s->result.revision = m->revision;
    (void)slice_copy_str(m->err, s->result.err.text, sizeof s->result.err.text);
    s->index = m->index;
    submit_move(s, &c->applying, SUBMIT_APPLYING);
    if (engine_applied(c->engine) >= s->index && !(c->applied_dirty && submit_awaits_hooks(s))) {
        submit_finish(c, s);
    }
}

void submit_applied(struct consensus *c, raft_index index, const struct fsm_result *r)
{
    while (!list_empty(&c->proposals)) {
        struct proposal *p = LIST_FIRST(&c->proposals, struct proposal, link);
        if (p->index > index) {
            break;
        }
        ASSERT(p->index == index);
        list_remove(&p->link);
        if (p->local != NULL) {
            p->local->result = *r;
            p->local->index = index;
            submit_move(p->local, &c->applying, SUBMIT_APPLYING);
            if (!submit_awaits_hooks(p->local)) {
                submit_finish(c, p->local);
            }
        } else {
            submit_remote_over(c, p->remote, r, index);
        }
        mem_free(p);
    }
}

/* Tells the other servers how far the log is committed: all, or those that wait to hear it. */
static void submit_tell_commits(struct consensus *c, bool all)
{
    const struct raft_configuration *conf = &engine_raft(c->engine)->configuration;

    for (unsigned i = 0; i < conf->n; i++) {
        struct peer *p = peers_find(&c->peers, conf->servers[i].id);
        if (p != NULL && (all || p->awaits_commit)) {
            p->awaits_commit = false;
            engine_tell_commit(c->engine, p->id);
        }
    }
}

void consensus_tell_commit(struct consensus *c)
{
    if (c->engine != NULL && !c->stopping && engine_is_leader(c->engine)) {
        submit_tell_commits(c, true);
    }
}

/* Those that the leader has answered and that our own state machine has reached. */
void submit_applied_all(struct consensus *c)
{
    struct list done;

    if (c->engine != NULL && engine_is_leader(c->engine)) {
        submit_tell_commits(c, c->tells_all);
    }
    c->tells_all = false;
    list_init(&done);
    LIST_EACH_SAFE (it, &c->applying) {
        struct submit *s = LIST_ENTRY(it, struct submit, link);
        if (s->index <= engine_applied(c->engine)) {
            submit_move(s, &done, SUBMIT_APPLYING);
        }
    }
    while (!list_empty(&done)) {
        submit_finish(c, LIST_FIRST(&done, struct submit, link));
    }
    submit_pump_soon(c); /* There may be room in the log again. */
}

static void submit_own_done(struct submit *s)
{
    mem_free(s);
}

void submit_lost_leadership(struct consensus *c)
{
    while (!list_empty(&c->proposals)) {
        struct proposal *p = LIST_FIRST(&c->proposals, struct proposal, link);
        list_remove(&p->link);
        if (p->local != NULL) {
            submit_move(p->local, &c->submits, SUBMIT_WAITING);
        } else {
            submit_remote_over(c, p->remote, &(struct fsm_result){.status = Q_EUNKNOWN}, 0);
        }
        mem_free(p);
    }
    while (!list_empty(&c->remotes)) {
        struct remote_submit *r = LIST_FIRST(&c->remotes, struct remote_submit, link);
        submit_remote_over(c, r, &(struct fsm_result){.status = Q_ENOTLEADER}, 0);
    }
    /* A leader's decisions end with its term. One that was frozen takes all others for silent. */
    LIST_EACH_SAFE (it, &c->submits) {
        struct submit *s = LIST_ENTRY(it, struct submit, link);
        if (s->cb == submit_own_done) {
            submit_finish(c, s);
        }
    }
}

void submit_leader_changed(struct consensus *c)
{
    while (!list_empty(&c->sent)) { /* In front of those that were never sent. */
        struct submit *s = LIST_ENTRY(c->sent.prev, struct submit, link);
        list_remove(&s->link);
        s->internal[WHERE] = SUBMIT_WAITING;
        list_push_front(&c->submits, &s->link);
    }
    read_reset(c);
    submit_pump_soon(c);
}

static void submit_move_late(struct consensus *c, struct list *from, struct list *late)
{
    bool waits_in_vain = from == &c->submits && leader_is_missing(c);

    LIST_EACH_SAFE (it, from) {
        struct submit *s = LIST_ENTRY(it, struct submit, link);
        if (loop_now_ms(c->loop) >= s->deadline_ms || c->stall.is_stalled ||
            (waits_in_vain && s->needs_leader)) {
            submit_move(s, late, (enum submit_where)s->internal[WHERE]);
        }
    }
}

/* Ends without a result: with @status when it is in no log. */
static void submit_give_up(struct submit *s, int status, const char *why)
{
    s->result.status = s->internal[OPEN] > 0 ? Q_EUNKNOWN : status;
    errmsg_set(&s->result.err, "%s",
               s->internal[OPEN] > 0 ? "the leader lost its quorum after accepting the change, "
                                       "which may or may not be applied; check before you retry"
                                     : why);
}

static void submit_give_up_stalled(struct submit *s)
{
    const bool is_open = s->internal[OPEN] > 0;

    s->result.status = is_open ? Q_EUNKNOWN : Q_ENOQUORUM;
    errmsg_set(&s->result.err, "the disk of this node is stalled; %s",
               is_open ? "the change may or may not be applied, so check before you retry"
                       : "nothing is changed, so retry on another node");
}

/* Its result stands, although the hooks have not run yet. */
static bool submit_is_applied(const struct consensus *c, const struct submit *s)
{
    return s->internal[WHERE] == SUBMIT_APPLYING && submit_awaits_hooks(s) &&
           s->index <= fsm_applied(c->fsm);
}

void submit_sweep(struct consensus *c)
{
    struct list late;

    list_init(&late);
    submit_move_late(c, &c->submits, &late);
    submit_move_late(c, &c->sent, &late);
    submit_move_late(c, &c->applying, &late);
    while (!list_empty(&late)) {
        struct submit *s = LIST_FIRST(&late, struct submit, link);
        if (submit_is_applied(c, s)) {
            submit_finish(c, s);
            continue;
        }
        if (s->internal[WHERE] == SUBMIT_APPLYING) { /* In the log, but not in our state. */
            s->result.status = Q_EUNKNOWN;
            errmsg_set(
                &s->result.err,
                "the change is in the log, but this node is too far behind to report its result");
        } else if (c->stall.is_stalled) {
            submit_give_up_stalled(s);
        } else {
            submit_give_up(s, Q_ENOQUORUM, "there is no leader with a quorum; nothing is changed");
        }
        submit_finish(c, s);
    }
    submit_pump_soon(c);
}

void submit_fail_all(struct consensus *c, int status)
{
    struct list all;

    submit_lost_leadership(c);
    list_init(&all);
    list_splice_back(&all, &c->submits);
    list_splice_back(&all, &c->sent);
    list_splice_back(&all, &c->applying);
    list_splice_back(&all, &c->answered);
    while (!list_empty(&all)) {
        struct submit *s = LIST_FIRST(&all, struct submit, link);
        if (!submit_is_applied(c, s)) {
            submit_give_up(s, status, err_str(status));
        }
        submit_finish(c, s);
    }
}

/* --- ours --- */

void submit_own_encoded(struct consensus *c, struct slice cmd)
{
    struct submit *s = mem_zalloc(sizeof *s);

    s->cmd = cmd;
    s->cb = submit_own_done;
    consensus_submit(c, s);
}

void submit_own(struct consensus *c, const struct cmd *cmd)
{
    struct cmd whole = *cmd;
    struct buf b;

    consensus_origin(c, &whole.origin, &whole.origin_inc);
    buf_init(&b, CMD_BYTES_MAX);
    if (cmd_encode(&whole, &b) == 0) {
        submit_own_encoded(c, buf_slice(&b));
    }
    buf_deinit(&b);
}

void submit_init(struct consensus *c)
{
    list_init(&c->submits);
    list_init(&c->sent);
    list_init(&c->proposed);
    list_init(&c->applying);
    list_init(&c->answered);
    list_init(&c->proposals);
    list_init(&c->remotes);
    loop_task_init(&c->pump, submit_on_pump);
    crypto_random(&c->origin_inc, sizeof c->origin_inc);
    c->origin_inc |= 1;
    /* Never the numbers of our life before: a result that was meant for it would pass for one of
     * ours. */
    c->submit_seq = (uint64_t)c->origin_inc << 32;
}
