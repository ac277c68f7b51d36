#include "node/telemetry/misses/misses.h"

#include <stdatomic.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/money.h"
#include "base/plant.h"
#include "node/telemetry/misses/fingerprint.h"
#include "node/telemetry/misses/judge.h"
#include "node/telemetry/store/erasures.h"
#include "raft/cluster/consensus.h"
#include "raft/state/fsm.h"

#define MISSES_HISTORY_BYTES (32u << 20)
#define MISSES_WAITING_BYTES (64u << 20) /* Beyond this, rows are stored without a verdict. */
#define MISSES_WRITES_BYTES  (8u << 20)
#define MISSES_BATCH_MS      20
#define MISSES_CALL_MS       2000
#define MISSES_WRITES_MS     1000
/* A read is known only when its response has ended. */
#define MISSES_READ_WAIT_MS (PLANTED(short_prompt_cache) ? 500 : 120000)
/* Alerts see no record that started more than an hour before it arrived. */
#define MISSES_EVENT_AGE_US (50 * 60 * UINT64_C(1000000))

struct misses {
    struct misses_cfg cfg;
    struct fingerprint_memo *memo;
    struct judge *judge;
    struct timer judge_timer;
    _Atomic size_t waiting_bytes;
    struct list unsent; /* Questions. */
    struct list batches;
    struct timer batch_timer;
    /* Questions about writes, which wait until the entry has expired. There is a list for each
     * lifetime, so each is in the order of time. */
    struct misses_writes {
        uint64_t lifetime_ms;
        struct list questions;
    } writes[8];
    size_t writes_bytes;
    struct timer writes_timer;
    bool is_stopped;
};

struct misses_question {
    struct letter letter;
    struct list link;
    struct misses *misses;
    enum judge_question kind;
    struct turn *turn;
    struct misses_prices prices;
    struct buf row; /* For JUDGE_UNREAD, the event that is recorded if the answer is yes. */
    size_t bytes;
    uint64_t due_ms;
};

struct misses_batch {
    struct consensus_call call;
    struct list link;
    struct list questions;
};

uint64_t misses_loss(const struct misses_prices *p, uint64_t tokens)
{
    i128 sum = 0;

    for (const struct misses_price *b = p->of; b < p->of + ARRAY_LEN(p->of); b++) {
        const uint64_t n = tokens < b->tokens ? tokens : b->tokens;
        sum += n > 0 ? (i128)b->extra_pusd * n / b->tokens : 0;
        tokens -= n;
    }
    return (uint64_t)i128_to_i64_sat(sum);
}

/* --- rows --- */

static bool misses_read_row(const struct buf *row, size_t at, struct row *ret)
{
    struct slice rows = row->n > at ? slice_of(row->p + at, row->n - at) : SLICE(""), bytes;

    return row_next(&rows, &bytes) == 1 && row_read(bytes, ret) == 0;
}

static void misses_store_row(struct misses *m, struct buf *row)
{
    if (row->n > RECORDS_HEADROOM_BYTES + RECORDS_PART_BYTES) {
        records_add_long(m->cfg.records, row);
    } else if (row->n > RECORDS_HEADROOM_BYTES) { /* It can be gathered with others. */
        buf_consume(row, RECORDS_HEADROOM_BYTES);
        records_add(m->cfg.records, row);
    }
    buf_deinit(row);
}

static void misses_question_free(struct misses_question *q)
{
    if (q->kind == JUDGE_MISSED) {
        atomic_fetch_sub(&q->misses->waiting_bytes, q->bytes);
    } else {
        q->misses->writes_bytes -= q->bytes;
    }
    list_remove(&q->link);
    buf_deinit(&q->row);
    mem_free(q->turn);
    mem_free(q);
}

/* --- writes that were never read --- */

static struct list *misses_writes_of(struct misses *m, uint64_t lifetime_ms)
{
    struct misses_writes *unused = NULL;

    for (struct misses_writes *w = m->writes; w < m->writes + ARRAY_LEN(m->writes); w++) {
        if (w->lifetime_ms == lifetime_ms) {
            return &w->questions;
        }
        unused = list_empty(&w->questions) ? w : unused;
    }
    if (unused == NULL) {
        metric_inc(METRIC_prompt_cache_unchecked_total);
        return NULL;
    }
    unused->lifetime_ms = lifetime_ms;
    return &unused->questions;
}

/* The event has the request's dimensions, so that it falls into the same groups. */
static void misses_write_event(const struct misses_question *of, const struct row *r,
                               struct buf *out)
{
    char id[TURN_ID_BYTES + sizeof "-cache"];
    const struct row event = {
        .kind = ROW_EVENT,
        .id = slice_of(id, (size_t)(stpcpy(stpcpy(id, of->turn->facts.id), "-cache") - id)),
        .name = SLICE("prompt cache never read"),
        .trace = r->trace.n > 0 ? r->trace : r->id,
        .parent = r->id,
        .at_us = r->at_us,
        .seen_us = r->seen_us,
        .node = r->node,
        .team = r->team,
        .key = r->key,
        .child_path = r->child_path,
        .user = r->user,
        .owners = r->owners,
        .flags = r->flags & ROW_USER_OF_BODY,
        .session = r->session,
        .agent = r->agent,
        .subagent = r->subagent,
        .prompt = r->prompt,
        .model_asked = r->model_asked,
        .provider = r->provider,
        .model = r->model,
        .ROW_MISS_CAUSE = slice_str(turn_cause_name(CAUSE_NEVER_READ)),
        .ROW_MISS_DETAIL = of->turn->n_marked > 0 ? SLICE("marked by the client") : SLICE(""),
        .ROW_MISS_PUSD = of->prices.write_premium_pusd};

    row_add(out, &event);
}

static void misses_await_read(struct misses *m, const struct misses_question *of)
{
    const struct turn_facts *f = &of->turn->facts;
    struct list *writes = f->lifetime_ms > 0 ? misses_writes_of(m, f->lifetime_ms) : NULL;
    struct misses_question *q;
    struct row request;

    if (writes == NULL || m->is_stopped ||
        !misses_read_row(&of->row, RECORDS_HEADROOM_BYTES, &request)) {
        return;
    }
    if (m->writes_bytes > MISSES_WRITES_BYTES) {
        metric_inc(METRIC_prompt_cache_unchecked_total);
        return;
    }
    q = mem_zalloc(sizeof *q);
    q->misses = m;
    q->kind = JUDGE_UNREAD;
    q->turn = mem_zalloc(sizeof *q->turn + sizeof *q->turn->blocks);
    q->turn->facts = *f;
    q->turn->n_messages = 1;
    q->due_ms = loop_now_ms(m->cfg.loop) + f->lifetime_ms + MISSES_READ_WAIT_MS;
    buf_init(&q->row, ROW_BYTES_MAX);
    misses_write_event(of, &request, &q->row);
    q->bytes = sizeof *q + turn_size(q->turn) + q->row.alloc;
    m->writes_bytes += q->bytes;
    list_push_back(writes, &q->link);
    if (!timer_is_running(&m->writes_timer)) {
        timer_start(&m->writes_timer, MISSES_WRITES_MS);
    }
}

static void misses_record_unread(struct misses *m, const struct misses_question *q)
{
    struct row event;
    struct buf out;

    /* Its user may have been erased meanwhile, and an erasure covers only what arrived before. */
    if (!misses_read_row(&q->row, 0, &event) ||
        erasures_cover(records_erasures(m->cfg.records), &event)) {
        return;
    }
    event.seen_us = (uint64_t)loop_cluster_ms(m->cfg.loop) * 1000;
    if (event.at_us + MISSES_EVENT_AGE_US < event.seen_us) {
        event.at_us = event.seen_us - MISSES_EVENT_AGE_US;
    }
    buf_init(&out, ROW_BYTES_MAX);
    row_add(&out, &event);
    records_add(m->cfg.records, &out);
    buf_deinit(&out);
}

/* --- verdicts --- */

/* @v is NULL if there is no verdict. */
static void misses_finish(struct misses_question *q, const struct turn_verdict *v)
{
    struct misses *m = q->misses;
    const struct turn_facts *f = &q->turn->facts;

    if (v == NULL) {
        metric_inc(METRIC_prompt_cache_unchecked_total);
    } else if (q->kind == JUDGE_UNREAD) {
        if (v->cause == CAUSE_NEVER_READ) {
            misses_record_unread(m, q);
        }
    } else if (v->cause != CAUSE_NONE && q->row.n > RECORDS_HEADROOM_BYTES) {
        row_extend(&q->row, RECORDS_HEADROOM_BYTES,
                   &(struct row){.ROW_MISS_CAUSE = slice_str(turn_cause_name(v->cause)),
                                 .ROW_MISS_DETAIL = slice_str(v->detail),
                                 .ROW_MISS_EARLIER = slice_str(v->earlier),
                                 .ROW_MISS_PUSD = misses_loss(&q->prices, v->tokens)});
    } else if (f->written_tokens > 0 && f->read_tokens == 0) {
        misses_await_read(m, q);
    }
    if (q->kind == JUDGE_MISSED) {
        misses_store_row(m, &q->row);
    }
    misses_question_free(q);
}

/* An empty @answer gives no verdicts. */
static void misses_finish_all(struct list *questions, struct slice answer)
{
    bool ok = true;

    LIST_EACH_SAFE (at, questions) {
        struct turn_verdict v;
        ok = ok && turn_verdict_read(&answer, &v);
        misses_finish(CONTAINER_OF(at, struct misses_question, link), ok ? &v : NULL);
    }
}

static void misses_on_answer(void *batch, struct slice answer)
{
    struct misses_batch *b = batch;

    misses_finish_all(&b->questions, answer);
    list_remove(&b->link);
    mem_free(b);
}

static void misses_on_reply(struct consensus_call *k, int status, struct slice answer)
{
    misses_on_answer(CONTAINER_OF(k, struct misses_batch, call), status == 0 ? answer : SLICE(""));
}

/* --- answering --- */

static void misses_on_judge_timer(struct timer *t)
{
    if (judge_tick(CONTAINER_OF(t, struct misses, judge_timer)->judge)) {
        timer_start(t, JUDGE_TICK_MS);
    }
}

static int misses_judge(struct misses *m, struct slice questions, judge_cb done, void *owner)
{
    const int rv = m->is_stopped ? Q_ECANCELED : judge_add(m->judge, questions, done, owner);

    if (rv == 0 && !timer_is_running(&m->judge_timer)) {
        timer_start(&m->judge_timer, JUDGE_TICK_MS);
    }
    return rv;
}

struct misses_caller {
    struct consensus *consensus;
    struct consensus_called call;
};

static void misses_reply(void *caller, struct slice answer)
{
    struct misses_caller *c = caller;

    consensus_answer(c->consensus, &c->call, 0, answer);
    mem_free(c);
}

bool misses_on_called(struct misses *m, const struct consensus_called *q)
{
    struct misses_caller *c;
    int rv;

    if (q->what != MISSES_CALL || m == NULL) {
        return false;
    }
    c = mem_dup(&(struct misses_caller){m->cfg.consensus, *q}, sizeof *c);
    rv = misses_judge(m, q->body, misses_reply, c);
    if (rv != 0) {
        consensus_answer(m->cfg.consensus, q, rv, SLICE(""));
        mem_free(c);
    }
    return true;
}

/* --- asking --- */

/* Returns the reachable server that ranks highest for @team, or NULL. Every node chooses the same
 * one, and a team moves only when that server leaves or returns. */
static const struct member *misses_server_of(const struct misses *m, uint64_t team)
{
    const struct fsm *f = consensus_fsm(m->cfg.consensus);
    const struct member *best = NULL;
    uint64_t best_rank = 0;

    for (const struct member *s = NULL; (s = fsm_member_next(f, s)) != NULL;) {
        const uint64_t rank = slice_hash(s->name, team);
        if (rank >= best_rank &&
            (slice_eq(s->name, m->cfg.name) || consensus_can_call(m->cfg.consensus, s))) {
            best = s;
            best_rank = rank;
        }
    }
    return best;
}

/* Sends the first of the unsent questions, and all others that go to the same server. */
static void misses_send_batch(struct misses *m)
{
    const uint64_t team = LIST_FIRST(&m->unsent, struct misses_question, link)->turn->facts.team;
    const struct member *server = misses_server_of(m, team);
    struct misses_batch *b = mem_zalloc(sizeof *b);
    struct buf body;

    list_init(&b->questions);
    list_push_back(&m->batches, &b->link);
    buf_init(&body, 2 * RECORDS_PART_BYTES);
    LIST_EACH_SAFE (at, &m->unsent) {
        const struct misses_question *q = CONTAINER_OF(at, struct misses_question, link);
        if (body.n >= RECORDS_PART_BYTES) {
            break;
        }
        if (q->turn->facts.team == team || misses_server_of(m, q->turn->facts.team) == server) {
            buf_add_u8(&body, (uint8_t)q->kind);
            turn_write(q->turn, &body);
            list_remove(at);
            list_push_back(&b->questions, at);
        }
    }
    if (server != NULL && !slice_eq(server->name, m->cfg.name)) {
        b->call = (struct consensus_call){.to = server->raft_id,
                                          .what = MISSES_CALL,
                                          .body = buf_slice(&body),
                                          .wait_ms = MISSES_CALL_MS,
                                          .cb = misses_on_reply};
        consensus_call(m->cfg.consensus, &b->call);
    } else if (server == NULL || misses_judge(m, buf_slice(&body), misses_on_answer, b) != 0) {
        misses_on_answer(b, SLICE(""));
    }
    buf_deinit(&body);
}

static void misses_send(struct misses *m)
{
    while (!list_empty(&m->unsent)) {
        misses_send_batch(m);
    }
}

static void misses_on_batch_timer(struct timer *t)
{
    misses_send(CONTAINER_OF(t, struct misses, batch_timer));
}

static void misses_on_writes_timer(struct timer *t)
{
    struct misses *m = CONTAINER_OF(t, struct misses, writes_timer);

    for (size_t i = 0; i < ARRAY_LEN(m->writes); i++) {
        LIST_EACH_SAFE (at, &m->writes[i].questions) {
            if (CONTAINER_OF(at, struct misses_question, link)->due_ms > loop_now_ms(m->cfg.loop)) {
                timer_start_on_beat(t, MISSES_WRITES_MS);
                break;
            }
            list_remove(at);
            list_push_back(&m->unsent, at);
        }
    }
    misses_send(m);
}

static void misses_on_question(struct letter *l)
{
    struct misses_question *q = CONTAINER_OF(l, struct misses_question, letter);
    struct misses *m = q->misses;

    list_push_back(&m->unsent, &q->link);
    if (!timer_is_running(&m->batch_timer)) {
        timer_start(&m->batch_timer, MISSES_BATCH_MS);
    }
}

void misses_ask(struct misses *m, struct turn *turn, const struct misses_prices *prices,
                struct buf *row)
{
    struct misses_question *q = mem_alloc(sizeof *q);

    *q = (struct misses_question){.letter.deliver = misses_on_question,
                                  .misses = m,
                                  .kind = JUDGE_MISSED,
                                  .turn = turn,
                                  .prices = *prices,
                                  .row = *row,
                                  .bytes = sizeof *q + turn_size(turn) + row->alloc};
    buf_init(row, 0);
    list_init(&q->link);
    if (atomic_fetch_add(&m->waiting_bytes, q->bytes) > MISSES_WAITING_BYTES) {
        misses_finish(q, NULL);
    } else {
        mailbox_send(m->cfg.mailbox, &q->letter);
    }
}

/* --- lifecycle --- */

struct misses *misses_new(const struct misses_cfg *cfg)
{
    struct misses *m = mem_zalloc(sizeof *m);

    m->cfg = *cfg;
    m->memo = fingerprint_memo_new();
    m->judge = judge_new(MISSES_HISTORY_BYTES);
    list_init(&m->unsent);
    list_init(&m->batches);
    for (size_t i = 0; i < ARRAY_LEN(m->writes); i++) {
        list_init(&m->writes[i].questions);
    }
    timer_init(&m->judge_timer, cfg->loop, misses_on_judge_timer);
    timer_init(&m->batch_timer, cfg->loop, misses_on_batch_timer);
    timer_init(&m->writes_timer, cfg->loop, misses_on_writes_timer);
    return m;
}

struct fingerprint_memo *misses_memo(struct misses *m)
{
    return m->memo;
}

/* A batch that another server has stays until consensus cancels its call. */
void misses_stop(struct misses *m)
{
    misses_send(m);
    m->is_stopped = true;
    while (judge_tick(m->judge)) {
    }
    LIST_EACH (at, &m->batches) {
        misses_finish_all(&CONTAINER_OF(at, struct misses_batch, link)->questions, SLICE(""));
    }
    for (size_t i = 0; i < ARRAY_LEN(m->writes); i++) {
        misses_finish_all(&m->writes[i].questions, SLICE(""));
    }
    timer_stop(&m->judge_timer);
    timer_stop(&m->batch_timer);
    timer_stop(&m->writes_timer);
}

void misses_free(struct misses *m)
{
    ASSERT(list_empty(&m->batches));
    judge_free(m->judge);
    fingerprint_memo_free(m->memo);
    mem_free(m);
}
