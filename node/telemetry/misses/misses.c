#include "node/telemetry/misses/misses.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/capacity/memory_budget.h"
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

#define MISSES_HISTORY_BYTES memory_scaled(32u << 20)
#define MISSES_WAITING_BYTES \
    memory_scaled(64u << 20) /* Beyond this, rows are stored without a verdict. */
#define MISSES_WRITES_BYTES (8u << 20)
#define MISSES_BATCH_MS     20
#define MISSES_CALL_MS      2000
#define MISSES_WRITES_MS    1000
/* Dividing a cost among more pieces could delay a worker for over a millisecond. */
#define MISSES_QUICK_PIECES 1024
/* A read is known only when its response has ended. */
#define MISSES_READ_WAIT_MS (PLANTED(short_prompt_cache) ? 500 : 120000)
/* Alerts see no record that started more than an hour before it arrived. */
#define MISSES_EVENT_AGE_US (50 * 60 * UINT64_C(1000000))

struct misses {
    struct misses_cfg cfg;
    struct body_memo *memo;
    _Atomic size_t waiting_bytes;
    pthread_mutex_t lock; /* For the next two. */
    struct list unsent;   /* Questions. */
    bool is_woken;

    /* These belong to the raft loop. */
    struct letter wake, stop;
    struct list batches; /* Those that another server has. */
    struct timer batch_timer;
    struct letter *stopped; /* NULL until misses_stop(). */

    /* The rest belongs to the query thread. */
    struct records_out rows;
    struct judge *judge;
    struct timer judge_timer;
    /* Questions about writes, which wait until the entry has expired. There is a list for each
     * lifetime, so each is in the order of time. */
    struct misses_writes {
        uint64_t lifetime_ms;
        struct list questions;
    } writes[8];
    size_t writes_bytes;
    struct timer writes_timer;
};

struct misses_question {
    struct list link;
    struct misses *misses;
    enum judge_question kind;
    struct turn *turn; /* If it is NULL, the row only needs its parts. */
    struct misses_prices prices;
    struct divide_bill *bill;
    struct outline outline;
    struct buf row; /* For JUDGE_UNREAD, the event that is recorded if the answer is yes. */
    size_t bytes;
    uint64_t due_ms;
};

struct misses_batch {
    struct letter letter;
    struct misses *misses;
    struct consensus_call call;
    struct consensus_called caller; /* Its `what` is 0 if the questions are this node's own. */
    struct list link, questions;
    struct buf body; /* The questions, and then the answer. */
};

struct misses_amount misses_loss(const struct misses_prices *p, uint64_t tokens)
{
    i128 charged = 0, cost = 0;

    for (const struct misses_price *b = p->of; b < p->of + ARRAY_LEN(p->of); b++) {
        const uint64_t n = tokens < b->tokens ? tokens : b->tokens;
        charged += n > 0 ? (i128)b->extra.charged_pusd * n / b->tokens : 0;
        cost += n > 0 ? (i128)b->extra.cost_pusd * n / b->tokens : 0;
        tokens -= n;
    }
    return (struct misses_amount){(uint64_t)i128_to_i64_sat(charged),
                                  (uint64_t)i128_to_i64_sat(cost)};
}

/* --- rows --- */

static bool misses_read_row(const struct buf *row, size_t at, struct row *ret)
{
    struct slice rows = row->n > at ? slice_of(row->p + at, row->n - at) : SLICE(""), bytes;

    return row_next(&rows, &bytes) == 1 && row_read(bytes, ret) == 0;
}

static void misses_add_parts(struct misses_question *q)
{
    struct buf parts;

    if (q->bill != NULL && q->row.n > RECORDS_HEADROOM_BYTES) {
        buf_init(&parts, ROW_TEXT_BYTES_MAX);
        divide_write(&q->outline, q->bill, &parts);
        row_extend(&q->row, RECORDS_HEADROOM_BYTES, &(struct row){.parts = buf_slice(&parts)});
        buf_deinit(&parts);
    }
}

/* The setting's amount is net: it is negative if the miss that it avoids has cost more. */
static void misses_add_setting(struct misses_question *q, const struct turn_verdict *v)
{
    const struct misses_prices *p = &q->prices;
    const bool is_avoided = v != NULL && (p->setting == ROW_SETTING_MARKS
                                              ? v->cause == CAUSE_NOT_MARKED && v->detail[0] == 0
                                              : strcmp(v->detail, TURN_DETAIL_SHORT_PAUSE) == 0);
    const uint64_t read = is_avoided ? v->tokens : 0, written = p->of[0].tokens + p->dearer.tokens;
    const struct misses_amount less = misses_loss(p, read);
    const struct misses_amount more = misses_loss(&(struct misses_prices){.of = {p->dearer}},
                                                  written > read ? written - read : 0);
    const uint64_t charged = more.charged_pusd - less.charged_pusd;

    row_extend(&q->row, RECORDS_HEADROOM_BYTES,
               &(struct row){.cache_setting = p->setting,
                             .setting_pusd = charged,
                             .setting_markup_pusd = charged - (more.cost_pusd - less.cost_pusd)});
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
    outline_deinit(&q->outline);
    mem_free(q->bill);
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
        .ROW_MISS_PUSD = of->prices.write_premium.charged_pusd,
        .miss_markup_pusd =
            of->prices.write_premium.charged_pusd - of->prices.write_premium.cost_pusd};

    row_add(out, &event);
}

static void misses_await_read(struct misses *m, const struct misses_question *of)
{
    const struct turn_facts *f = &of->turn->facts;
    struct list *writes = f->lifetime_ms > 0 ? misses_writes_of(m, f->lifetime_ms) : NULL;
    struct misses_question *q;
    struct row request;

    if (writes == NULL || !misses_read_row(&of->row, RECORDS_HEADROOM_BYTES, &request)) {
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
    q->due_ms = loop_now_ms(m->cfg.query_loop) + f->lifetime_ms + MISSES_READ_WAIT_MS;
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

    /* Its user may have been erased meanwhile, and an erasure covers only what arrived before. */
    if (!misses_read_row(&q->row, 0, &event) ||
        erasures_cover(records_erasures(m->cfg.records), &event)) {
        return;
    }
    event.seen_us = (uint64_t)loop_cluster_ms(m->cfg.query_loop) * 1000;
    if (event.at_us + MISSES_EVENT_AGE_US < event.seen_us) {
        event.at_us = event.seen_us - MISSES_EVENT_AGE_US;
    }
    records_out_add(&m->rows, &event);
}

/* --- verdicts --- */

/* @v is NULL if there is no verdict. */
static void misses_finish(struct misses_question *q, const struct turn_verdict *v,
                          struct records_out *out)
{
    struct misses *m = q->misses;

    if (v == NULL) {
        metric_add(METRIC_prompt_cache_unchecked_total, q->turn != NULL);
    } else if (q->kind == JUDGE_UNREAD) {
        if (v->cause == CAUSE_NEVER_READ) {
            misses_record_unread(m, q);
        }
    } else if (v->cause != CAUSE_NONE && q->row.n > RECORDS_HEADROOM_BYTES) {
        const struct misses_amount loss = misses_loss(&q->prices, v->tokens);
        row_extend(&q->row, RECORDS_HEADROOM_BYTES,
                   &(struct row){.ROW_MISS_CAUSE = slice_str(turn_cause_name(v->cause)),
                                 .ROW_MISS_DETAIL = slice_str(v->detail),
                                 .ROW_MISS_EARLIER = slice_str(v->earlier),
                                 .ROW_MISS_PUSD = loss.charged_pusd,
                                 .miss_markup_pusd = loss.charged_pusd - loss.cost_pusd});
    } else if (q->turn->facts.written_tokens > 0 && q->turn->facts.read_tokens == 0) {
        misses_await_read(m, q);
    }
    if (q->kind == JUDGE_MISSED) {
        if (q->prices.setting != ROW_SETTING_NONE && q->row.n > RECORDS_HEADROOM_BYTES) {
            misses_add_setting(q, v);
        }
        misses_add_parts(q);
        records_out_take_long(out, &q->row);
    }
    misses_question_free(q);
}

/* An empty @answer gives no verdicts. */
static void misses_finish_all(struct misses *m, struct list *questions, struct slice answer)
{
    bool ok = true;

    LIST_EACH_SAFE (at, questions) {
        struct turn_verdict v;
        ok = ok && turn_verdict_read(&answer, &v);
        misses_finish(CONTAINER_OF(at, struct misses_question, link), ok ? &v : NULL, &m->rows);
    }
}

/* --- batches, which pass between the raft loop and the query thread --- */

static struct misses_batch *misses_batch_new(struct misses *m)
{
    struct misses_batch *b = mem_zalloc(sizeof *b);

    b->misses = m;
    list_init(&b->questions);
    buf_init(&b->body, SIZE_MAX / 2);
    return b;
}

static void misses_pass(struct letter *l, struct mailbox *to, void (*deliver)(struct letter *l))
{
    l->deliver = deliver;
    mailbox_send(to, l);
}

/* Thread: raft for another node's questions, and otherwise query. */
static void misses_on_answer(struct letter *l)
{
    struct misses_batch *b = CONTAINER_OF(l, struct misses_batch, letter);

    if (b->caller.what != 0) {
        atomic_fetch_sub(&b->misses->waiting_bytes, sizeof *b + b->caller.body.n);
        consensus_answer(b->misses->cfg.consensus, &b->caller, 0, buf_slice(&b->body));
    } else {
        misses_finish_all(b->misses, &b->questions, buf_slice(&b->body));
    }
    buf_deinit(&b->body);
    mem_free(b);
}

static void misses_on_judged(void *batch, struct slice answer)
{
    struct misses_batch *b = batch;

    buf_clear(&b->body);
    buf_add_slice(&b->body, answer);
    if (b->caller.what != 0) {
        misses_pass(&b->letter, b->misses->cfg.mailbox, misses_on_answer);
    } else {
        misses_on_answer(&b->letter);
    }
}

static void misses_on_judge_timer(struct timer *t)
{
    struct misses *m = CONTAINER_OF(t, struct misses, judge_timer);

    if (judge_tick(m->judge)) {
        timer_start(t, JUDGE_TICK_MS);
    }
    records_out_flush(&m->rows); /* They have waited long enough. */
}

static void misses_judge(struct letter *l)
{
    struct misses_batch *b = CONTAINER_OF(l, struct misses_batch, letter);

    if (judge_add(b->misses->judge, buf_slice(&b->body), misses_on_judged, b) != 0) {
        misses_on_judged(b, SLICE(""));
    } else if (!timer_is_running(&b->misses->judge_timer)) {
        timer_start(&b->misses->judge_timer, JUDGE_TICK_MS);
    }
}

/* --- the raft loop, which only carries batches --- */

bool misses_on_called(struct misses *m, const struct consensus_called *q)
{
    if (q->what != MISSES_CALL || m == NULL) {
        return false;
    }
    if (m->stopped != NULL || atomic_load(&m->waiting_bytes) > MISSES_WAITING_BYTES) {
        consensus_answer(m->cfg.consensus, q, Q_EBUSY, SLICE(""));
    } else {
        struct misses_batch *b = misses_batch_new(m);
        b->caller = *q;
        buf_add_slice(&b->body, q->body);
        atomic_fetch_add(&m->waiting_bytes, sizeof *b + q->body.n);
        misses_pass(&b->letter, m->cfg.query_mailbox, misses_judge);
    }
    return true;
}

static void misses_on_reply(struct consensus_call *k, int status, struct slice answer)
{
    struct misses_batch *b = CONTAINER_OF(k, struct misses_batch, call);

    list_remove(&b->link);
    buf_add_slice(&b->body, status == 0 ? answer : SLICE(""));
    misses_pass(&b->letter, b->misses->cfg.query_mailbox, misses_on_answer);
}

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

/* Sends the first of @questions, and all others that go to the same server. */
static void misses_send_batch(struct misses *m, struct list *questions)
{
    const uint64_t team = LIST_FIRST(questions, struct misses_question, link)->turn->facts.team;
    const struct member *server = misses_server_of(m, team);
    struct misses_batch *b = misses_batch_new(m);

    LIST_EACH_SAFE (at, questions) {
        const struct misses_question *q = CONTAINER_OF(at, struct misses_question, link);
        if (b->body.n >= RECORDS_PART_BYTES) {
            break;
        }
        if (q->turn->facts.team == team || misses_server_of(m, q->turn->facts.team) == server) {
            buf_add_u8(&b->body, (uint8_t)q->kind);
            turn_write(q->turn, &b->body);
            list_remove(at);
            list_push_back(&b->questions, at);
        }
    }
    if (server != NULL && !slice_eq(server->name, m->cfg.name)) {
        b->call = (struct consensus_call){.to = server->raft_id,
                                          .what = MISSES_CALL,
                                          .body = buf_slice(&b->body),
                                          .wait_ms = MISSES_CALL_MS,
                                          .cb = misses_on_reply};
        consensus_call(m->cfg.consensus, &b->call);
        buf_deinit(&b->body);
        list_push_back(&m->batches, &b->link);
    } else if (server != NULL) {
        misses_pass(&b->letter, m->cfg.query_mailbox, misses_judge);
    } else {
        buf_clear(&b->body);
        misses_pass(&b->letter, m->cfg.query_mailbox, misses_on_answer);
    }
}

/* Rows that need no verdict go straight to the query thread. */
static void misses_send_rows(struct misses *m, struct list *questions)
{
    struct misses_batch *b = NULL;

    LIST_EACH_SAFE (at, questions) {
        if (CONTAINER_OF(at, struct misses_question, link)->turn == NULL) {
            b = b != NULL ? b : misses_batch_new(m);
            list_remove(at);
            list_push_back(&b->questions, at);
        }
    }
    if (b != NULL) {
        misses_pass(&b->letter, m->cfg.query_mailbox, misses_on_answer);
    }
}

static void misses_send(struct timer *t)
{
    struct misses *m = CONTAINER_OF(t, struct misses, batch_timer);
    struct list questions;

    list_init(&questions);
    (void)pthread_mutex_lock(&m->lock);
    list_splice_back(&questions, &m->unsent);
    m->is_woken = m->stopped != NULL; /* The letter may still be on its way then. */
    (void)pthread_mutex_unlock(&m->lock);
    misses_send_rows(m, &questions);
    while (!list_empty(&questions)) {
        misses_send_batch(m, &questions);
    }
}

static void misses_on_wake(struct letter *l)
{
    struct misses *m = CONTAINER_OF(l, struct misses, wake);

    if (m->stopped == NULL) {
        timer_start(&m->batch_timer, MISSES_BATCH_MS);
    }
}

/* --- asking --- */

/* Only the first question of a batch wakes the raft loop. Thread: any. */
static void misses_enqueue(struct misses *m, struct list *question)
{
    list_remove(question);
    (void)pthread_mutex_lock(&m->lock);
    list_push_back(&m->unsent, question);
    if (!m->is_woken) {
        m->is_woken = true;
        misses_pass(&m->wake, m->cfg.mailbox, misses_on_wake);
    }
    (void)pthread_mutex_unlock(&m->lock);
}

static void misses_on_writes_timer(struct timer *t)
{
    struct misses *m = CONTAINER_OF(t, struct misses, writes_timer);

    for (size_t i = 0; i < ARRAY_LEN(m->writes); i++) {
        LIST_EACH_SAFE (at, &m->writes[i].questions) {
            if (CONTAINER_OF(at, struct misses_question, link)->due_ms >
                loop_now_ms(m->cfg.query_loop)) {
                timer_start_on_beat(t, MISSES_WRITES_MS);
                break;
            }
            misses_enqueue(m, at);
        }
    }
}

static void misses_submit(struct misses *m, const struct misses_request *r, struct turn *turn,
                          struct records_out *out)
{
    const bool is_quick =
        turn == NULL && r->outline.pieces.n <= MISSES_QUICK_PIECES * sizeof(struct outline_piece);
    struct misses_question *q = mem_alloc(sizeof *q);

    *q = (struct misses_question){.misses = m,
                                  .kind = JUDGE_MISSED,
                                  .turn = turn,
                                  .prices = r->prices,
                                  .bill = r->bill,
                                  .outline = r->outline,
                                  .row = r->row};
    q->bytes = sizeof *q + sizeof *q->bill + (turn != NULL ? turn_size(turn) : 0) + r->row.alloc +
               r->outline.pieces.alloc + r->outline.names.alloc;
    list_init(&q->link);
    if (atomic_fetch_add(&m->waiting_bytes, q->bytes) > MISSES_WAITING_BYTES || is_quick) {
        misses_finish(q, NULL, out);
    } else {
        misses_enqueue(m, &q->link);
    }
}

void misses_ask(struct misses *m, const struct misses_request *r, struct records_out *out)
{
    misses_submit(m, r, r->awaits_verdict ? r->turn : NULL, out);
    if (!r->awaits_verdict && r->turn != NULL) { /* Later turns are compared with it. */
        misses_submit(m, &(struct misses_request){.turn = NULL}, r->turn, out);
    }
}

/* --- lifecycle --- */

struct misses *misses_new(const struct misses_cfg *cfg)
{
    struct misses *m = mem_zalloc(sizeof *m);

    m->cfg = *cfg;
    m->memo = body_memo_new();
    m->judge = judge_new(MISSES_HISTORY_BYTES);
    (void)pthread_mutex_init(&m->lock, NULL);
    list_init(&m->unsent);
    list_init(&m->batches);
    for (size_t i = 0; i < ARRAY_LEN(m->writes); i++) {
        list_init(&m->writes[i].questions);
    }
    records_out_init(&m->rows, cfg->query_loop);
    m->rows.to = cfg->records;
    timer_init(&m->judge_timer, cfg->query_loop, misses_on_judge_timer);
    timer_init(&m->batch_timer, cfg->loop, misses_send);
    timer_init(&m->writes_timer, cfg->query_loop, misses_on_writes_timer);
    return m;
}

struct body_memo *misses_memo(struct misses *m)
{
    return m->memo;
}

static void misses_on_stop(struct letter *l)
{
    struct misses *m = CONTAINER_OF(l, struct misses, stop);

    while (judge_tick(m->judge)) {
    }
    misses_finish_all(m, &m->unsent, SLICE(""));
    for (size_t i = 0; i < ARRAY_LEN(m->writes); i++) {
        misses_finish_all(m, &m->writes[i].questions, SLICE(""));
    }
    records_out_flush(&m->rows);
    records_out_deinit(&m->rows);
    timer_stop(&m->judge_timer);
    timer_stop(&m->writes_timer);
    mailbox_send(m->cfg.mailbox, m->stopped);
}

/* A batch that another server has loses its questions, and stays until its call ends. */
void misses_stop(struct misses *m, struct letter *stopped)
{
    m->stopped = stopped;
    timer_stop(&m->batch_timer);
    misses_send(&m->batch_timer);
    (void)pthread_mutex_lock(&m->lock);
    LIST_EACH (at, &m->batches) {
        list_splice_back(&m->unsent, &CONTAINER_OF(at, struct misses_batch, link)->questions);
    }
    (void)pthread_mutex_unlock(&m->lock);
    misses_pass(&m->stop, m->cfg.query_mailbox, misses_on_stop);
}

void misses_free(struct misses *m)
{
    ASSERT(list_empty(&m->batches));
    (void)pthread_mutex_destroy(&m->lock);
    judge_free(m->judge);
    mem_free(m->memo);
    mem_free(m);
}
