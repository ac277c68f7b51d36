#include "node/gov/confirm.h"

#include "base/check.h"
#include "base/json.h"
#include "base/mem.h"
#include "node/gov/lease/manager.h"

/* One question to the workers of this node. */
struct confirm_wait {
    struct confirmer *by;
    uint64_t revision, until_ms;
    struct broadcast *own; /* Who asks: this node, or if NULL, */
    struct consensus_called from;
    struct waitlist_entry view;
    struct timer timer; /* The deadline for the letters. */
    size_t n_letters;   /* Under way; they may outlast the answer. */
    bool answered;
};
struct confirm_letter {
    struct letter letter;
    struct confirm_wait *wait;
    struct mailbox *reply;
};

/* --- the workers of this node --- */

static void confirm_finish(struct confirm_wait *w, int status)
{
    timer_stop(&w->timer);
    if (!w->answered && w->own != NULL) {
        broadcast_count(w->own, slice_str(w->by->gov->name), status == 0);
    } else if (!w->answered) {
        consensus_answer(w->by->gov->consensus, &w->from, status, SLICE(""));
    }
    w->answered = true;
    if (w->n_letters == 0) {
        mem_free(w);
    }
}

static void confirm_on_return(struct letter *letter)
{
    struct confirm_letter *l = CONTAINER_OF(letter, struct confirm_letter, letter);
    struct confirm_wait *w = l->wait;

    mem_free(l);
    if (--w->n_letters == 0) {
        confirm_finish(w, 0);
    }
}

/* Thread: worker. */
static void confirm_on_worker(struct letter *letter)
{
    letter->deliver = confirm_on_return;
    mailbox_send(CONTAINER_OF(letter, struct confirm_letter, letter)->reply, letter);
}

static bool confirm_has_view(struct waitlist_entry *e)
{
    const struct confirm_wait *w = CONTAINER_OF(e, struct confirm_wait, view);

    return w->by->stopped || view_builder_published(w->by->gov->builder) >= w->revision;
}

static void confirm_on_view(struct waitlist_entry *e, bool has_view)
{
    struct confirm_wait *w = CONTAINER_OF(e, struct confirm_wait, view);
    struct gov *g = w->by->gov;

    if (!has_view || w->by->stopped) {
        confirm_finish(w, has_view ? Q_ECANCELED : Q_EBUSY);
        return;
    }
    timer_start(&w->timer, (uint64_t)MAX(1, (i128)w->until_ms - loop_now_ms(g->loop)));
    LIST_EACH (it, &g->workers) {
        struct confirm_letter *l = mem_alloc(sizeof *l);
        *l = (struct confirm_letter){{.deliver = confirm_on_worker}, w, w->by->mailbox};
        w->n_letters++;
        mailbox_send(LIST_ENTRY(it, struct gov_worker, link)->mailbox, &l->letter);
    }
    if (w->n_letters == 0) {
        confirm_finish(w, 0);
    }
}

static void confirm_on_timer(struct timer *t)
{
    confirm_finish(CONTAINER_OF(t, struct confirm_wait, timer), Q_EBUSY);
}

static struct confirm_wait *confirm_wait_start(struct confirmer *by, uint64_t revision)
{
    struct confirm_wait *w = mem_zalloc(sizeof *w);

    w->by = by;
    w->revision = revision;
    w->until_ms = loop_now_ms(by->gov->loop) + CONFIRM_MS;
    timer_init(&w->timer, by->gov->loop, confirm_on_timer);
    waitlist_add(gov_waits(by->gov), &w->view, w->until_ms, confirm_has_view, confirm_on_view);
    consensus_tell_commit(by->gov->consensus); /* The leader is among those who are asked. */
    return w;
}

void confirmer_init(struct confirmer *by, struct gov *g, struct mailbox *raft_mailbox)
{
    *by = (struct confirmer){.gov = g, .loop = g->loop, .mailbox = raft_mailbox};
}

void confirmer_called(struct confirmer *by, const struct consensus_called *q)
{
    uint64_t revision;

    if (scan_u64(q->body, INT64_MAX, &revision) != 0) {
        consensus_answer(by->gov->consensus, q, Q_EPROTO, SLICE(""));
    } else if (by->stopped) {
        consensus_answer(by->gov->consensus, q, Q_ECANCELED, SLICE(""));
    } else {
        confirm_wait_start(by, revision)->from = *q;
    }
}

void confirmer_stop(struct confirmer *by)
{
    by->stopped = true;
    waitlist_check(gov_waits(by->gov));
}

/* --- all nodes --- */

static bool confirm_revokes(const struct cmd_resource_op *op)
{
    yyjson_doc *doc;
    bool revokes;

    if (op->is_delete) {
        return true;
    }
    if (slice_search(op->spec, SLICE("revoked")) == op->spec.n ||
        json_parse_raw_numbers(op->spec, &doc, NULL) != 0) {
        return false;
    }
    revokes = yyjson_is_true(yyjson_obj_get(yyjson_doc_get_root(doc), "revoked"));
    yyjson_doc_free(doc);
    return revokes;
}

bool confirm_is_needed(const struct cmd_resource_op *ops, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        enum kind k = ops[i].kind;
        if (k == KIND_PROMPT || k == KIND_GUARDRAIL || k == KIND_ROUTE || k == KIND_PROVIDER ||
            k == KIND_MCP_SERVER || k == KIND_TOOLSET || k == KIND_RATECARD ||
            k == KIND_AUTHORIZER || (k == KIND_KEY && confirm_revokes(&ops[i]))) {
            return true;
        }
    }
    return false;
}

void confirm_begin(struct broadcast *c, struct confirmer *by, uint64_t revision, struct arena *a,
                   void (*done)(struct broadcast *c))
{
    char space[SLICE_U64_BYTES];

    *c = (struct broadcast){.what = ASK_CONFIRM,
                            .body = slice_u64(revision, space),
                            .wait_ms = CONFIRM_MS,
                            .includes_self = true,
                            .done = done,
                            .arena = a};
    confirm_wait_start(by, revision)->own = c;
    broadcast_start(by->gov->consensus, c);
}
