#include "node/telemetry/query/find.h"

#include "base/check.h"
#include "node/telemetry/store/ask.h"

#define FIND_ANSWER_BYTES (64u << 20)

static void find_deliver(struct letter *l)
{
    struct find_all *f = CONTAINER_OF(l, struct find_all, letter);

    f->done(f);
}

static void find_look_missing(struct find_all *f)
{
    struct fsm *fsm = consensus_fsm(f->by->consensus);

    for (const struct member *m = fsm_member_next(fsm, NULL); m != NULL;
         m = fsm_member_next(fsm, m)) {
        bool has = slice_eq(m->name, slice_str(f->by->node)) && f->own.status == 0;
        for (size_t i = 0; i < f->n; i++) {
            if (f->nodes[i].answered && f->nodes[i].call.to == m->raft_id) {
                f->nodes[i].name = arena_slice(&f->arena, m->name);
                has = true;
            }
        }
        if (!has && f->n_missing < ARRAY_LEN(f->missing)) {
            f->missing[f->n_missing++] = arena_slice(&f->arena, m->name);
        }
    }
}

static void find_merge_page(struct find_all *f)
{
    struct slice answers[MEMBERS_MAX + 2] = {buf_slice(&f->own.answer),
                                             buf_slice(&f->archive.answer)};

    for (size_t i = 0; i < f->n; i++) {
        answers[i + 2] = buf_slice(&f->nodes[i].answer);
    }
    search_merge(answers, f->n + 2, f->limit, &f->arena, &f->page);
}

static void find_merge_sums(struct find_all *f)
{
    struct sums_answer answers[MEMBERS_MAX + 1] = {
        {slice_str(f->by->node), buf_slice(&f->own.answer)}};

    for (size_t i = 0; i < f->n; i++) {
        answers[i + 1] = (struct sums_answer){f->nodes[i].name, buf_slice(&f->nodes[i].answer)};
    }
    sums_merge(f->sums, answers, f->n + 1, buf_slice(&f->archive.answer));
}

static void find_one_less(struct find_all *f)
{
    if (--f->left > 0) {
        return;
    }
    find_look_missing(f);
    if (f->sums != NULL) {
        find_merge_sums(f);
    } else {
        find_merge_page(f);
    }
    f->letter.deliver = find_deliver;
    mailbox_send(f->reply, &f->letter);
}

static void find_own(struct records_ask *a)
{
    find_one_less(CONTAINER_OF(a, struct find_all, own));
}

static void find_archived(struct records_ask *a)
{
    struct find_all *f = CONTAINER_OF(a, struct find_all, archive);

    if (a->status != 0) {
        f->missing[f->n_missing++] = slice_str(records_archive_name(f->by->records));
    }
    find_one_less(f);
}

static void find_answered(struct consensus_call *k, int status, struct slice answer)
{
    struct find_node *node = CONTAINER_OF(k, struct find_node, call);

    if (status == 0) {
        node->answered = true;
        buf_add_slice(&node->answer, answer);
    }
    find_one_less(node->find);
}

static void find_on_raft(struct letter *l)
{
    struct find_all *f = CONTAINER_OF(l, struct find_all, letter);
    uint64_t others[MEMBERS_MAX];

    f->n = consensus_others(f->by->consensus, others, MEMBERS_MAX);
    f->left = f->n + 1;
    records_ask_init(&f->own, f->query, f->by->raft_mailbox, find_own);
    for (size_t i = 0; i < f->n; i++) {
        struct find_node *node = &f->nodes[i];
        node->find = f;
        buf_init(&node->answer, FIND_ANSWER_BYTES);
        node->call = (struct consensus_call){.to = others[i],
                                             .what = f->sums != NULL ? ASK_SUM : ASK_FIND,
                                             .body = f->query,
                                             .cb = find_answered};
        consensus_call(f->by->consensus, &node->call);
    }
    f->own.sums = f->sums != NULL;
    if (records_archive_name(f->by->records) != NULL) {
        f->left++;
        records_ask_init(&f->archive, f->query, f->by->raft_mailbox, find_archived);
        f->archive.sums = f->own.sums;
        f->archive.of_archive = true;
        records_ask(f->by->records, &f->archive);
    }
    records_ask(f->by->records, &f->own);
}

static void find_send(struct find_all *f, struct slice query)
{
    arena_init(&f->arena, NULL);
    f->query = arena_slice(&f->arena, query);
    f->letter.deliver = find_on_raft;
    mailbox_send(f->by->raft_mailbox, &f->letter);
}

void find_begin(struct find_all *f, const struct finder *by, struct slice query, size_t limit,
                struct mailbox *reply, void (*done)(struct find_all *f))
{
    *f = (struct find_all){.by = by, .limit = limit, .reply = reply, .done = done};
    find_send(f, query);
}

void find_sums(struct find_all *f, const struct finder *by, struct slice query, struct sums *sums,
               struct mailbox *reply, void (*done)(struct find_all *f))
{
    *f = (struct find_all){.by = by, .sums = sums, .reply = reply, .done = done};
    find_send(f, query);
}

void find_end(struct find_all *f)
{
    for (size_t i = 0; i < f->n; i++) {
        buf_deinit(&f->nodes[i].answer);
    }
    buf_deinit(&f->archive.answer);
    buf_deinit(&f->archive.query);
    buf_deinit(&f->own.answer);
    buf_deinit(&f->own.query);
    arena_deinit(&f->arena);
}
