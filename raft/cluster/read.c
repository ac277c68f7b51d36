/* Linearizable reads by read index: no log entry, no sync.
 *
 * When it goes well: the reads of a turn become one round. The leader notes its commit index and
 * asks the others whether its term is still theirs; when a majority of the voters (it counts
 * itself) says so, nobody else can have committed anything before the round began, and everything
 * up to the noted index is what a read must see. Another node asks the leader for such an index.
 * Then it waits until its own state machine is there.
 * When it does not: a new leader's commit index counts only once it covers the log that it was
 * elected with. A leader that was paused or cut off gets no majority for its term: its reads wait
 * for the next leader until their deadline. When the leader changes, or an answer does not come,
 * everything is asked anew: asking twice is harmless.
 *
 * No clock is trusted, so there is no leader lease for reads. */
#include "base/check.h"
#include "base/mem.h"
#include "raft/cluster/consensus_i.h"

#define READ_ROUNDS_MAX 64  /* Under way; the reads of later turns gather for the next. */
#define READ_REPEAT_MS  200 /* A round without its answers repeats itself, at least. */

struct read_ask { /* Another node's. */
    struct list link;
    raft_id from;
    uint64_t seq;
};

struct read_round {
    struct list link;
    uint64_t seq, sent_ms, began_ms;
    raft_index index;           /* Leader: what was committed when it began. */
    struct list barriers;       /* Ours. */
    struct list asks;           /* Others'. */
    raft_id acked[MEMBERS_MAX]; /* Leader: who has confirmed the term. */
    unsigned n_acked;
};

static void read_soon(struct consensus *c)
{
    if (!list_empty(&c->barriers) || !list_empty(&c->read_asks)) {
        loop_at_turn_end(c->loop, &c->read_task);
    }
}

void consensus_barrier(struct consensus *c, struct barrier *b)
{
    if (b->deadline_ms == 0) {
        b->deadline_ms = loop_now_ms(c->loop) + CONSENSUS_BARRIER_MS;
    }
    list_push_back(&c->barriers, &b->link);
    loop_at_turn_end(c->loop, &c->read_task);
}

static bool read_send(struct consensus *c, raft_id to, enum wire_type type,
                      const struct wire_ask *m)
{
    struct buf b;
    bool sent;

    buf_init(&b, 4096);
    wire_ask(&b, type, m);
    sent = consensus_send_frame(c, to, buf_slice(&b));
    buf_deinit(&b);
    return sent;
}

/* --- what an index is good for --- */

void read_applied(struct consensus *c)
{
    struct list done;

    list_init(&done);
    LIST_EACH_SAFE (it, &c->read_applying) {
        struct barrier *b = LIST_ENTRY(it, struct barrier, link);
        if (b->internal <= engine_applied(c->engine)) {
            list_remove(&b->link);
            list_push_back(&done, &b->link);
        }
    }
    while (!list_empty(&done)) {
        struct barrier *b = LIST_FIRST(&done, struct barrier, link);
        list_remove(&b->link);
        b->cb(b, 0);
    }
    read_soon(c); /* A new leader's commit index may count now. */
}

static void read_round_free(struct read_round *r)
{
    LIST_EACH_SAFE (it, &r->asks) {
        list_remove(it);
        mem_free(LIST_ENTRY(it, struct read_ask, link));
    }
    list_remove(&r->link);
    mem_free(r);
}

static void read_round_over(struct consensus *c, struct read_round *r, raft_index index)
{
    LIST_EACH (it, &r->barriers) {
        LIST_ENTRY(it, struct barrier, link)->internal = index;
    }
    list_splice_back(&c->read_applying, &r->barriers);
    LIST_EACH (it, &r->asks) {
        const struct read_ask *a = LIST_ENTRY(it, struct read_ask, link);
        (void)read_send(c, a->from, WIRE_ASK_REPLY,
                        &(struct wire_ask){.seq = a->seq, .index = index});
    }
    read_round_free(r);
}

/* --- the leader's rounds --- */

static bool read_round_confirmed(struct consensus *c, const struct read_round *r)
{
    const struct raft_configuration *conf = &engine_raft(c->engine)->configuration;
    unsigned voters = 0, agree = 0;

    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].role != RAFT_VOTER) {
            continue;
        }
        voters++;
        agree += conf->servers[i].id == c->id;
        for (unsigned k = 0; k < r->n_acked; k++) {
            agree += r->acked[k] == conf->servers[i].id;
        }
    }
    return agree * 2 > voters;
}

/* An answer to a round is one to all before it as well: so the oldest are confirmed first. */
static void read_confirm(struct consensus *c)
{
    while (!list_empty(&c->read_rounds)) {
        struct read_round *r = LIST_FIRST(&c->read_rounds, struct read_round, link);
        if (!read_round_confirmed(c, r)) {
            break;
        }
        read_round_over(c, r, r->index);
    }
    read_applied(c);
}

static void read_probe(struct consensus *c, struct read_round *r)
{
    const struct raft_configuration *conf = &engine_raft(c->engine)->configuration;
    const struct wire_ask m = {.seq = r->seq, .term = raft_current_term(engine_raft(c->engine))};

    r->sent_ms = loop_now_ms(c->loop);
    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].role == RAFT_VOTER && conf->servers[i].id != c->id) {
            (void)read_send(c, conf->servers[i].id, WIRE_PROBE, &m);
        }
    }
}

static struct read_round *read_round_new(struct consensus *c)
{
    struct read_round *r = mem_zalloc(sizeof *r);

    r->seq = ++c->read_seq;
    r->began_ms = loop_now_ms(c->loop);
    r->sent_ms = r->began_ms;
    list_init(&r->barriers);
    list_init(&r->asks);
    list_splice_back(&r->barriers, &c->barriers);
    list_splice_back(&r->asks, &c->read_asks);
    list_push_back(&c->read_rounds, &r->link);
    return r;
}

static void read_lead(struct consensus *c)
{
    raft_index commit = raft_commit_index(engine_raft(c->engine));
    struct read_round *r;

    if (commit < c->read_floor) {
        return; /* What earlier leaders committed is not known yet; looked at after each apply. */
    }
    r = read_round_new(c);
    r->index = commit;
    read_probe(c, r);
    read_confirm(c); /* A single voter is its own majority. */
}

static size_t read_n_rounds(const struct consensus *c)
{
    size_t n = 0;

    LIST_EACH (it, &c->read_rounds) {
        n++;
    }
    return n;
}

static void read_on_task(struct loop_task *t)
{
    struct consensus *c = CONTAINER_OF(t, struct consensus, read_task);
    raft_id leader = consensus_leader_id(c);

    if (c->aside.text[0] != 0) {
        read_fail_all(c, Q_ENOQUORUM);
        return;
    }
    if (c->engine == NULL || c->stopping || read_n_rounds(c) >= READ_ROUNDS_MAX ||
        (list_empty(&c->barriers) && list_empty(&c->read_asks))) {
        return;
    }
    if (engine_is_leader(c->engine)) {
        read_lead(c);
    } else if (leader != 0 && leader != c->id && !list_empty(&c->barriers)) {
        struct read_round *r = read_round_new(c);
        (void)read_send(c, leader, WIRE_ASK, &(struct wire_ask){.seq = r->seq});
    }
}

/* --- frames --- */

static void read_on_ask(struct consensus *c, raft_id from, uint64_t seq)
{
    struct read_ask *a;

    if (!engine_is_leader(c->engine)) {
        (void)read_send(c, from, WIRE_ASK_REPLY,
                        &(struct wire_ask){.seq = seq, .status = Q_ENOTLEADER});
        return;
    }
    LIST_EACH (it, &c->read_asks) { /* The answer to its newest question answers all before. */
        a = LIST_ENTRY(it, struct read_ask, link);
        if (a->from == from) {
            a->seq = seq > a->seq ? seq : a->seq;
            return;
        }
    }
    a = mem_zalloc(sizeof *a);
    a->from = from;
    a->seq = seq;
    list_push_back(&c->read_asks, &a->link);
    loop_at_turn_end(c->loop, &c->read_task);
}

static void read_on_reply(struct consensus *c, const struct wire_ask *m)
{
    bool ours = false;

    LIST_EACH (it, &c->read_rounds) {
        ours = ours || LIST_ENTRY(it, struct read_round, link)->seq == m->seq;
    }
    if (!ours || engine_is_leader(c->engine) || m->status != 0) {
        return; /* The sweep asks whoever leads then. */
    }
    LIST_EACH_SAFE (it, &c->read_rounds) {
        struct read_round *r = LIST_ENTRY(it, struct read_round, link);
        if (r->seq <= m->seq) {
            read_round_over(c, r, m->index);
        }
    }
    read_applied(c);
}

static void read_on_ack(struct consensus *c, raft_id from, const struct wire_ask *m)
{
    if (!engine_is_leader(c->engine) || m->term != raft_current_term(engine_raft(c->engine))) {
        return;
    }
    LIST_EACH (it, &c->read_rounds) {
        struct read_round *r = LIST_ENTRY(it, struct read_round, link);
        bool known = r->n_acked == ARRAY_LEN(r->acked);
        for (unsigned k = 0; k < r->n_acked; k++) {
            known = known || r->acked[k] == from;
        }
        if (r->seq <= m->seq && !known) {
            r->acked[r->n_acked++] = from;
        }
    }
    read_confirm(c);
}

void read_on_frame(struct consensus *c, raft_id from, enum wire_type type, const struct wire_ask *m)
{
    switch ((int)type) {
    case WIRE_ASK:
        read_on_ask(c, from, m->seq);
        break;
    case WIRE_ASK_REPLY:
        read_on_reply(c, m);
        break;
    case WIRE_PROBE:
        if (m->term == raft_current_term(engine_raft(c->engine))) {
            (void)read_send(c, from, WIRE_PROBE_ACK,
                            &(struct wire_ask){.seq = m->seq, .term = m->term});
        }
        break;
    case WIRE_PROBE_ACK:
        read_on_ack(c, from, m);
        break;
    }
}

/* --- when it does not go well --- */

void read_reset(struct consensus *c)
{
    while (!list_empty(&c->read_rounds)) {
        struct read_round *r = LIST_FIRST(&c->read_rounds, struct read_round, link);
        list_splice_back(&c->barriers, &r->barriers);
        read_round_free(r); /* Other nodes notice by themselves. */
    }
    LIST_EACH_SAFE (it, &c->read_asks) {
        list_remove(it);
        mem_free(LIST_ENTRY(it, struct read_ask, link));
    }
    read_soon(c);
}

static void read_fail_late(struct list *from, uint64_t now, int status)
{
    struct list late;

    list_init(&late);
    LIST_EACH_SAFE (it, from) {
        struct barrier *b = LIST_ENTRY(it, struct barrier, link);
        if (now >= b->deadline_ms) {
            list_remove(&b->link);
            list_push_back(&late, &b->link);
        }
    }
    while (!list_empty(&late)) {
        struct barrier *b = LIST_FIRST(&late, struct barrier, link);
        list_remove(&b->link);
        b->cb(b, status);
    }
}

/* The newest round asks again for all before it; a node that does not lead asks whoever leads. */
static void read_repeat(struct consensus *c, uint64_t now)
{
    uint64_t after = c->heartbeat_ms * 4 > READ_REPEAT_MS ? c->heartbeat_ms * 4 : READ_REPEAT_MS;
    struct read_round *r;

    if (list_empty(&c->read_rounds)) {
        return;
    }
    r = LIST_ENTRY(c->read_rounds.prev, struct read_round, link);
    if (now < r->sent_ms + after) {
        return;
    }
    if (engine_is_leader(c->engine)) {
        read_probe(c, r);
    } else {
        read_reset(c);
    }
}

void read_sweep(struct consensus *c)
{
    uint64_t now = loop_now_ms(c->loop);

    LIST_EACH (it, &c->read_rounds) { /* Callbacks make no rounds: only a task does. */
        read_fail_late(&LIST_ENTRY(it, struct read_round, link)->barriers, now, Q_ENOQUORUM);
    }
    read_fail_late(&c->barriers, leader_is_missing(c) ? UINT64_MAX : now, Q_ENOQUORUM);
    read_fail_late(&c->read_applying, now, Q_ENOQUORUM);
    LIST_EACH_SAFE (it, &c->read_rounds) {
        struct read_round *r = LIST_ENTRY(it, struct read_round, link);
        if (list_empty(&r->barriers) && now >= r->began_ms + CONSENSUS_BARRIER_MS) {
            read_round_free(r);
        }
    }
    read_repeat(c, now);
    read_soon(c);
}

void read_fail_all(struct consensus *c, int status)
{
    read_reset(c);
    read_fail_late(&c->barriers, UINT64_MAX, status);
    read_fail_late(&c->read_applying, UINT64_MAX, status);
}

void read_init(struct consensus *c)
{
    list_init(&c->barriers);
    list_init(&c->read_applying);
    list_init(&c->read_asks);
    list_init(&c->read_rounds);
    loop_task_init(&c->read_task, read_on_task);
    c->read_seq = (uint64_t)c->origin_inc << 32; /* Never the numbers of our life before. */
}
