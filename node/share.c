#include "node/share.h"

#include <string.h>

#include "base/mem.h"
#include "node/node.h"
#include "node/telemetry/store/ask.h"
#include "node/telemetry/store/retention.h"

/* --- out: one member after the other is asked, from the next one on --- */

struct share_out {
    struct letter letter;
    struct node *node;
    struct records_copy *copy;
    struct consensus_call call;
    uint64_t others[MEMBERS_MAX];
    size_t n, at;
};

static void share_next(struct share_out *s);

static void share_done(struct share_out *s, int status)
{
    records_copied(s->copy, status);
    mem_free(s);
}

static void share_answered(struct consensus_call *k, int status, struct slice answer)
{
    struct share_out *s = CONTAINER_OF(k, struct share_out, call);

    (void)answer;
    if (status == 0 || status == Q_ECANCELED) {
        share_done(s, status);
    } else {
        share_next(s);
    }
}

static void share_next(struct share_out *s)
{
    if (s->at == s->n) {
        share_done(s, Q_ENOQUORUM);
        return;
    }
    s->call = (struct consensus_call){.to = s->others[s->at++],
                                      .what = s->copy->is_block ? ASK_BLOCK : ASK_KEEP,
                                      .body = buf_slice(&s->copy->rows),
                                      .cb = share_answered};
    consensus_call(s->node->consensus, &s->call);
}

static bool share_is_alone(struct fsm *f)
{
    const struct member *first = fsm_member_next(f, NULL);

    return first == NULL || fsm_member_next(f, first) == NULL;
}

/* Turned so that it begins with who comes after us: every node has a neighbour of its own. */
static void share_order(struct share_out *s, uint64_t own)
{
    uint64_t turned[MEMBERS_MAX];
    size_t first = 0;

    for (size_t i = 1; i < s->n; i++) { /* By id; there are a few. */
        uint64_t v = s->others[i];
        size_t at = i;
        for (; at > 0 && s->others[at - 1] > v; at--) {
            s->others[at] = s->others[at - 1];
        }
        s->others[at] = v;
    }
    while (first < s->n && s->others[first] < own) {
        first++;
    }
    for (size_t i = 0; i < s->n; i++) {
        turned[i] = s->others[(first + i) % s->n];
    }
    memcpy(s->others, turned, s->n * sizeof *turned);
}

static void share_begin(struct letter *l)
{
    struct share_out *s = CONTAINER_OF(l, struct share_out, letter);
    struct consensus *c = s->node->consensus;
    struct consensus_status status;

    consensus_status(c, &status);
    if (share_is_alone(consensus_fsm(c))) {
        share_done(s, 0);
        return;
    }
    s->n = consensus_others(c, s->others, MEMBERS_MAX);
    share_order(s, status.raft_id);
    share_next(s);
}

void share_copy(void *arg, struct records_copy *c)
{
    struct share_out *s = mem_zalloc(sizeof *s);

    s->node = arg;
    s->copy = c;
    s->letter.deliver = share_begin;
    mailbox_send(s->node->mailbox, &s->letter);
}

/* --- datasets --- */

void share_look(struct node *n)
{
    const struct fsm *f;
    struct buf names;

    if (n->records == NULL || n->records_closing) {
        return; /* Or nothing has started yet. */
    }
    f = consensus_fsm(n->consensus);
    if (fsm_kind_revision(f, KIND_DATASET) == n->datasets_revision) {
        return;
    }
    n->datasets_revision = fsm_kind_revision(f, KIND_DATASET);
    buf_init(&names, 64u << 20);
    for (struct resource r = {0}; fsm_next(f, KIND_DATASET, &r);) {
        buf_add_slice(&names, r.name);
        buf_add_u8(&names, '\n');
    }
    if (!names.full) {
        records_datasets(n->records, buf_slice(&names));
    }
    buf_deinit(&names);
}

/* --- what teams say of their records --- */

struct share_letter {
    struct letter letter;
    struct node *node;
};

static void share_add_rule(struct retention *rules, const struct resource *r)
{
    struct errmsg err;
    struct spec spec;
    struct arena a;

    arena_init(&a, NULL);
    if (spec_parse(KIND_TEAM, r->name, r->spec, &a, &spec, &err) == 0) {
        const struct retention_rule rule = {.keep_ms = spec.team.record_keep_ms,
                                            .content_ms = spec.team.record_content_keep_ms,
                                            .bytes_max = spec.team.record_bytes_max};
        retention_add(rules, r->name, &rule);
    }
    arena_deinit(&a);
}

static void share_rules(struct letter *l)
{
    struct share_letter *m = CONTAINER_OF(l, struct share_letter, letter);
    struct node *n = m->node;
    struct consensus_status status;
    struct retention *rules;
    const struct fsm *f;

    mem_free(m);
    if (n->records_closing) {
        return;
    }
    f = consensus_fsm(n->consensus);
    consensus_status(n->consensus, &status);
    /* A node that is catching up must not delete by rules that have been lifted since. */
    if (n->rules_revision > fsm_kind_revision(f, KIND_TEAM) || status.leader[0] == 0 ||
        status.applied_index < status.commit_index) {
        return;
    }
    n->rules_revision = fsm_kind_revision(f, KIND_TEAM) + 1;
    rules = retention_new();
    for (struct resource r = {0}; fsm_next(f, KIND_TEAM, &r);) {
        if (slice_search(r.spec, SLICE("\"record_")) < r.spec.n) { /* Few have any. */
            share_add_rule(rules, &r);
        }
    }
    records_retain(n->records, rules);
}

void share_tick(void *arg)
{
    struct share_letter *m = mem_zalloc(sizeof *m);

    *m = (struct share_letter){.letter.deliver = share_rules, .node = arg};
    mailbox_send(m->node->mailbox, &m->letter);
}

/* --- in --- */

struct share_in {
    struct node *node;
    struct consensus_called from;
    struct records_keep keep;
    struct records_ask ask;
};

static void share_kept(struct records_keep *k)
{
    struct share_in *s = CONTAINER_OF(k, struct share_in, keep);

    consensus_answer(s->node->consensus, &s->from, k->status, SLICE(""));
    buf_deinit(&k->rows);
    mem_free(s);
}

static void share_found(struct records_ask *a)
{
    struct share_in *s = CONTAINER_OF(a, struct share_in, ask);

    consensus_answer(s->node->consensus, &s->from, a->status,
                     a->status == 0 ? buf_slice(&a->answer) : SLICE(""));
    buf_deinit(&a->query);
    buf_deinit(&a->answer);
    mem_free(s);
}

void share_called(void *arg, const struct consensus_called *q)
{
    struct node *n = arg;
    bool keeps = q->what == ASK_KEEP || q->what == ASK_BLOCK;
    struct share_in *s;

    if (n->records == NULL || n->records_closing ||
        (!keeps && q->what != ASK_FIND && q->what != ASK_SUM)) {
        return;
    }
    s = mem_zalloc(sizeof *s);
    s->node = n;
    s->from = *q;
    if (keeps) {
        buf_init(&s->keep.rows, q->body.n + 1);
        buf_add_slice(&s->keep.rows, q->body);
        s->keep.is_copy = true;
        s->keep.is_block = q->what == ASK_BLOCK;
        s->keep.reply = n->mailbox;
        s->keep.done = share_kept;
        records_keep(n->records, &s->keep);
        return;
    }
    records_ask_init(&s->ask, q->body, n->mailbox, share_found);
    s->ask.sums = q->what == ASK_SUM;
    records_ask(n->records, &s->ask);
}
