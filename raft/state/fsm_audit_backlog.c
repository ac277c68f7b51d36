/* Slows a writer whose audit entries pile up, because a webhook does not take them fast enough.
 *
 * Undelivered entries stay in their writer's share of the log, even beyond its size (fsm_audit.c).
 * A lesser role whose share is full of them gets Q_EBUSY until the webhook catches up. Admins are
 * never refused, nor is a command that ends access, logs in or keeps the cluster running. */
#include "raft/state/fsm_i.h"
#include "raft/state/quotas/fsm_quota.h"

#define BACKLOG_ENTRIES_MIN 5000 /* Also for a team with a smaller share. */

enum backlog_need {
    BACKLOG_NEVER,  /* The command is never refused. */
    BACKLOG_URGENT, /* It cannot wait, but could be repeated until entries are dropped. */
    BACKLOG_ORDINARY
};

static enum backlog_need backlog_need_of_op(const struct fsm *f, const struct cmd_resource_op *op)
{
    yyjson_doc *was = NULL, *is = NULL;
    struct slice what = SLICE("");
    struct resource old;

    if (op->is_delete) {
        return BACKLOG_NEVER;
    }
    if (op->kind == KIND_KEY && fsm_get(f, KIND_KEY, op->name, &old) &&
        json_parse_raw_numbers(old.spec, &was, NULL) == 0 &&
        json_parse_raw_numbers(op->spec, &is, NULL) == 0) {
        what =
            slice_str(fsm_note_verb(KIND_KEY, yyjson_doc_get_root(was), yyjson_doc_get_root(is)));
    }
    yyjson_doc_free(was);
    yyjson_doc_free(is);
    if (slice_eq(what, SLICE("revoke")) || slice_eq(what, SLICE("disable"))) {
        return BACKLOG_NEVER;
    }
    return slice_eq(what, SLICE("rotate")) ? BACKLOG_URGENT : BACKLOG_ORDINARY;
}

static enum backlog_need backlog_need(const struct fsm *f, const struct cmd *c)
{
    enum backlog_need need = BACKLOG_NEVER;

    for (size_t i = 0; c->type == CMD_RESOURCES && i < c->resources.n && need != BACKLOG_ORDINARY;
         i++) {
        const enum backlog_need of_op = backlog_need_of_op(f, &c->resources.ops[i]);
        need = of_op > need ? of_op : need;
    }
    if (c->type == CMD_CREDIT || (c->type == CMD_SCIM && c->by != CMD_BY_SCIM_LOCKOUT) ||
        (c->type == CMD_BUDGET_REQUEST && c->budget_request.what == CMD_BUDGET_STEP)) {
        return f->s.level >= AUDIT_LEVEL_URGENT ? BACKLOG_URGENT : BACKLOG_ORDINARY;
    }
    if (c->type == CMD_ADJUST || c->type == CMD_BUDGET_REQUEST || c->type == CMD_CONDITION ||
        (c->type == CMD_AUTHORED && c->authored.what == AUTHORED_ERASE)) {
        return BACKLOG_ORDINARY;
    }
    return need;
}

bool fsm_note_refuses(const struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    struct slice share;
    enum backlog_need need;
    uint64_t far;

    if (f->s.level < AUDIT_LEVEL_ACCESS || c->who.n == 0 ||
        (c->team.n == 0 && c->by == CMD_BY_ADMIN)) {
        return false;
    }
    share = c->type == CMD_CREDIT ? SLICE(FSM_NOTE_SHARE_CREDIT) : fsm_note_share(c);
    if (!fsm_note_is_backed_up(f, share, BACKLOG_ENTRIES_MIN)) {
        return false;
    }
    need = backlog_need(f, c);
    far = fsm_quota_limits(f, share).of[QUOTA_audit_entries] + FSM_NOTES_UNSENT_MAX / 2;
    if (need == BACKLOG_NEVER ||
        (need == BACKLOG_URGENT && !fsm_note_is_backed_up(f, share, far))) {
        return false;
    }
    fsm_result_fail(ret, Q_EBUSY,
                    "A webhook has not yet taken the audit entries of earlier changes. Retry "
                    "later, or ask an admin.");
    return true;
}
