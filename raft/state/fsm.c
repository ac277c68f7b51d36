/* The state machine: apply, and what readers ask of accounts. Applying never fails: a command that
 * is refused has a result that says so, and leaves the state as it was but for time and index. */
#include "raft/state/fsm.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "base/mem.h"
#include "raft/state/approvals/budget_request.h"
#include "raft/state/child/child.h"
#include "raft/state/conditions/fsm_allowance.h"
#include "raft/state/conditions/fsm_condition.h"
#include "raft/state/conditions/fsm_prices.h"
#include "raft/state/conditions/fsm_ranking.h"
#include "raft/state/conditions/fsm_unknown.h"
#include "raft/state/credit/credit_i.h"
#include "raft/state/doubt/ledger_doubt.h"
#include "raft/state/each/fsm_open.h"
#include "raft/state/each/ledger_book.h"
#include "raft/state/each/ledger_merge.h"
#include "raft/state/each/ledger_raise.h"
#include "raft/state/fsm_i.h"
#include "raft/state/ledger.h"
#include "raft/state/ledger_import.h"
#include "raft/state/levels/fsm_transition.h"
#include "raft/state/login/logins.h"
#include "raft/state/lost/lost.h"
#include "raft/state/mcp/mcp_logins.h"
#include "raft/state/mcp/mcp_sessions.h"
#include "raft/state/months/month.h"
#include "raft/state/people/ended_secrets.h"
#include "raft/state/plan/ledger_plan.h"
#include "raft/state/pool/ledger_pool.h"
#include "raft/state/time/fsm_time.h"
#include "raft/state/totals/totals.h"
#include "raft/state/usage.h"
#include "raft/table/table_spill.h"

#define FSM_RECORD_BYTES_MAX (SPEC_BYTES_MAX + 4096)

const struct table_type fsm_table_types[FSM_ALL_N_] = {
    [FSM_T_RESOURCE] = {"resource", 1, 0, fsm_resource_bind, 0},
    [FSM_T_MEMBER] = {"member", 2, sizeof(struct fsm_member), fsm_member_bind, 0},
    [FSM_T_ACCOUNT] = {"account", 3, 0, ledger_account_bind, LEDGER_ACCOUNT_GROWS},
    [FSM_T_WINDOW] = {"window", 4, sizeof(struct ledger_window), ledger_window_bind, 0},
    [FSM_T_HISTORY] = {"history", 5, sizeof(struct ledger_window), ledger_history_bind, 0},
    [FSM_T_LEASE] = {"lease", 6, 0, ledger_lease_bind, 0},
    [FSM_T_USAGE] = {"usage", 7, 0, usage_cell_bind, 0},
    [FSM_T_RESULT] = {"result", 8, 0, NULL, 0},
    [FSM_T_ORIGIN] = {"origin", 9, 0, NULL, 0},
    [FSM_T_BUCKET] = {"bucket", 13, sizeof(struct ledger_bucket), ledger_bucket_bind, 0},
    [FSM_T_CALENDAR] = {"calendar", 14, sizeof(struct ledger_calendar), ledger_calendar_bind, 0},
    [FSM_T_AUDIT] = {"audit", 15, sizeof(struct ledger_audit), ledger_audit_bind, 0},
    [FSM_T_EVENT] = {"event", 17, sizeof(struct ledger_event), ledger_event_bind, 0},
    [FSM_T_POOL] = {"pool", 18, sizeof(struct permit_pool), permit_pool_bind, 0},
    [FSM_T_SHARE] = {"share", 19, sizeof(struct permit_share), permit_share_bind, 0},
    [FSM_T_HOOK] = {"webhook", 24, sizeof(uint64_t), fsm_hook_bind, 0},
    [FSM_T_USAGE_HOUR] = {"usage of hours", 20, 0, usage_cell_bind, 0},
    [FSM_T_USAGE_DAY] = {"usage of days", 21, 0, usage_cell_bind, 0},
    [FSM_T_BREAKER] = {"breaker", 25, sizeof(struct breaker), breaker_bind, 0},
    [FSM_T_CHANGE] = {"audit log", 26, 0, chain_bind, 0},
    [FSM_T_TOKEN] = {"token", 27, 0, fsm_token_bind, 0},
    [FSM_T_AUTHORED] = {"authored data", 40, 0, NULL, 0},
    [FSM_T_QUOTA] = {"quota", 50, 0, NULL, 0},
    [FSM_T_PERSON] = {"person", 60, 0, fsm_person_bind, 0},
    [FSM_T_ITEM] = {"response item", 61, 0, fsm_item_bind, 0},
    [FSM_T_BACKUP] = {"backup", 70, 0, fsm_backup_bind, 0},
    [FSM_T_MASTER_KEY] = {"master key", 90, 0, NULL, 0},
    [FSM_T_CONDITION] = {"condition", 75, 0, fsm_condition_bind, 0},
    [FSM_T_BUDGET_REQUEST] = {"budget request", 76, 0, budget_request_bind, 0},
    [FSM_T_MCP_LOGIN] = {"MCP login", 78, 0, mcp_logins_bind, 0},
    [FSM_T_MCP_SESSION] = {"MCP session", 79, 0, mcp_sessions_bind, 0},
    [FSM_T_CHILD] = {"child key", 100, 0, child_bind, 0},
    [FSM_X_CHILD] = {"trees of child keys", 101, 0, NULL, 0},
    [FSM_T_PRICES] = {"announced prices", 160, 0, NULL, 0},
    [FSM_T_MONTH] = {"month", 140, 0, month_bind, 0},
    [FSM_T_LOGIN] = {"login", 85, 0, logins_bind, 0},
    [FSM_T_TIME] = {"time", 120, 0, fsm_time_bind, 0},
    [FSM_T_CREDIT] = {"credit", 130, 0, credit_bind, 0},
    [FSM_T_SCIM] = {"provisioned user", 170, 0, fsm_scim_bind, 0},
    [FSM_T_ENDED_SECRET] = {"ended secret", 175, 0, ended_secrets_bind, 0},
    [FSM_T_LOST] = {"failed nodes", 176, 0, lost_bind, 0},
    [FSM_T_LOAN] = {"loan", 179, 0, ledger_pool_bind, 0},
    [FSM_T_GRANT] = {"grant", 177, 0, ledger_grant_bind, 0},
    [FSM_T_INCIDENT] = {"incident", 180, 0, incident_bind, 0},
    [FSM_T_TOTAL] = {"totals of users", 190, 0, NULL, 0},
    [FSM_T_TOTAL_META] = {"index of totals", 191, 0, NULL, 0},
    [FSM_T_TOTAL_BLOCK] = {"blocks of totals", 192, TABLE_SPILL_HEAD_BYTES, NULL, 0},
    [FSM_X_HELD] = {"held permits", 110, 0, NULL, 0},
    [FSM_X_HOLDER] = {"shares by holder", 111, 0, NULL, 0},
    [FSM_X_QUOTA] = {"use of quotas", 51, 0, NULL, 0},
    [FSM_X_MEMBER] = {"members by number", 80, 0, NULL, 0},
    [FSM_X_USAGE] = {"rows of teams", 22, 0, NULL, 0},
    [FSM_X_OPEN] = {"open budgets", 23, 0, NULL, 0},
    [FSM_X_PREPAID] = {"prepaid budgets", 131, 0, NULL, 0},
    [FSM_X_AUDIT] = {"audit by key", 16, 0, NULL, 0},
    [FSM_X_REF] = {"ref", 10, 0, NULL, 0},
    [FSM_X_BUDGET] = {"budget", 11, 0, NULL, 0},
    [FSM_X_EACH] = {"accounts of each", 28, 0, NULL, 0},
    [FSM_X_LEASE] = {"leases of nodes", 12, 0, NULL, 0},
    [FSM_X_PRESUMED] = {"presumed leases", 139, 0, NULL, 0},
};

struct fsm *fsm_new(void)
{
    struct fsm *f = mem_zalloc(sizeof *f);

    for (int t = 0; t < FSM_ALL_N_; t++) {
        table_init(&f->tables[t], &fsm_table_types[t]);
    }
    f->s.node_next = USAGE_NODE_RECOVERED + 1;
    f->s.raft_id_next = 1;
    f->s.level = 1;
    arena_pool_init(&f->pool);
    arena_init(&f->arena, &f->pool);
    buf_init(&f->key, FSM_RECORD_BYTES_MAX);
    buf_init(&f->value, FSM_RECORD_BYTES_MAX);
    buf_init(&f->refunded, FSM_REFUNDED_MAX * sizeof(uint64_t));
    return f;
}

void fsm_free(struct fsm *f)
{
    if (f == NULL) {
        return;
    }
    for (int t = 0; t < FSM_ALL_N_; t++) {
        table_deinit(&f->tables[t]);
    }
    fsm_restore_free(f);
    fsm_reads_free(f->reads);
    arena_deinit(&f->arena);
    arena_pool_deinit(&f->pool);
    buf_deinit(&f->key);
    buf_deinit(&f->value);
    buf_deinit(&f->refunded);
    mem_free(f);
}

/* --- writing records --- */

struct buf *fsm_key(struct fsm *f)
{
    buf_clear(&f->key);
    return &f->key;
}

struct buf *fsm_value(struct fsm *f)
{
    buf_clear(&f->value);
    return &f->value;
}

const void *fsm_numbered_next(const struct fsm *f, enum fsm_table t, uint64_t after)
{
    char key[8];

    for (size_t i = 0; i < sizeof key; i++) {
        key[i] = (char)(after >> (56 - 8 * i));
    }
    return table_head(table_next(&f->tables[t], slice_of(key, sizeof key), false));
}

void fsm_put(struct fsm *f, enum fsm_table t)
{
    fsm_put_at(f, t, NULL);
}

void fsm_put_at(struct fsm *f, enum fsm_table t, const struct table_place *place)
{
    ASSERT(!f->key.full);
    ASSERT(!f->value.full);
    table_put_at(&f->tables[t], place, buf_slice(&f->key), buf_slice(&f->value));
}

void fsm_result_fail(struct fsm_result *ret, int status, const char *fmt, ...)
{
    va_list ap;

    ASSERT(status < 0);
    ret->status = status;
    va_start(ap, fmt);
    (void)vsnprintf(ret->err.text, sizeof ret->err.text, fmt, ap);
    va_end(ap);
}

/* --- applying --- */

static void fsm_apply_batch(struct fsm *f, const struct cmd *c)
{
    for (size_t i = 0; i < c->batch.n_syncs; i++) {
        ledger_sync(f, &c->batch.syncs[i]);
    }
    for (size_t i = 0; i < c->batch.n_fence; i++) {
        ledger_fence_silent(f, c->batch.fence[i].node, c->batch.fence[i].inc);
    }
    ledger_sweep(f, LEDGER_SWEEP_ACCOUNTS);
    fsm_child_sweep(f);
    usage_sweep(f);
}

/* Values that come and go have many accounts: each is looked at soon after its window is over. */
static size_t fsm_sweep_accounts(const struct fsm *f)
{
    size_t n = f->tables[FSM_T_ACCOUNT].n / LEDGER_SWEEP_TICKS;

    return f->s.level >= CMD_LEVEL_EACH && n > LEDGER_SWEEP_ACCOUNTS ? n : LEDGER_SWEEP_ACCOUNTS;
}

/* Two replicas that disagree must not both go on: the one that differs from the leader stops.
 */
static void fsm_apply_tick(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    if (c->tick.hash_index != 0 && c->tick.hash_index == f->s.tick_index &&
        c->tick.hash != f->s.tick_hash) {
        fsm_result_fail(ret, Q_ECORRUPT, "the state after entry %llu is not the leader's",
                        (unsigned long long)c->tick.hash_index);
    }
    ledger_sweep(f, fsm_sweep_accounts(f));
    credit_release_sweep(f);
    lost_doubt_sweep(f);
    fsm_each_sweep(f);
    fsm_child_sweep(f);
    fsm_token_sweep_logins(f);
    fsm_margin_sweep(f);
    fsm_allowance_sweep(f);
    fsm_time_sweep(f);
    month_sweep(f);
    credit_pending_sweep(f);
    usage_sweep(f);
    totals_sweep(f);
    f->s.tick_index = f->s.applied;
    f->s.tick_hash = fsm_hash(f);
}

static void fsm_apply_cluster(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    if (f->s.has_cluster) {
        fsm_result_fail(ret, Q_EEXIST, "the cluster has its identity already");
        return;
    }
    f->s.has_cluster = true;
    memcpy(f->s.uuid, c->cluster.uuid, sizeof f->s.uuid);
    memcpy(f->s.key_check, c->cluster.key_check, sizeof f->s.key_check);
}

struct cmd_master_key fsm_master_key(const struct fsm *f)
{
    const struct table_rec *rec = table_get(&f->tables[FSM_T_MASTER_KEY], SLICE("active"));
    struct cmd_master_key active = {.number = 1};
    struct slice check = slice_of((const char *)f->s.key_check, sizeof f->s.key_check);

    if (rec != NULL) {
        struct record_reader r = {table_value(rec), false};
        active.number = record_u32(&r);
        check = record_bytes(&r, sizeof active.check);
    }
    memcpy(active.check, check.p, check.n);
    return active;
}

static void fsm_apply_master_key(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    const struct cmd_master_key active = fsm_master_key(f), *next = &c->master_key;
    struct fsm_note note;
    struct buf *value;

    if (next->number <= active.number) {
        if (next->number < active.number ||
            memcmp(next->check, active.check, sizeof active.check) != 0) {
            fsm_result_fail(ret, Q_EEXIST, "another master key, number %u, is already active",
                            active.number);
        }
        return;
    }
    buf_add_str(fsm_key(f), "active");
    value = fsm_value(f);
    buf_add_u32le(value, next->number);
    buf_add(value, next->check, sizeof next->check);
    fsm_put(f, FSM_T_MASTER_KEY);
    fsm_token_on_rotation(f);
    if (fsm_note_begin(f, &note, c, "rotate", "cluster", SLICE("master-key"))) {
        jsonw_key(&note.w, "after");
        jsonw_obj(&note.w);
        jsonw_ku64(&note.w, "number", next->number);
        jsonw_obj_end(&note.w);
        fsm_note_end(f, &note);
    }
}

static void fsm_apply_condition(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    if (c->condition.kind == KIND_PROVIDER && f->s.level >= CMD_LEVEL_MARGINS) {
        fsm_margin_apply(f, c, ret);
    } else if (c->condition.kind == KIND_MODEL) {
        fsm_unknown_apply(f, &c->condition);
    } else if (c->condition.event == EVENT_TARGET_REJECTING) {
        fsm_condition_repeat(f, &c->condition, ret);
    } else if (c->condition.kind == KIND_BUDGET && f->s.level >= ALLOWANCE_RISE_LEVEL) {
        fsm_allowance_apply(f, &c->condition);
    } else if (c->condition.kind == KIND_ROUTE && f->s.level >= ROUTE_QUALITY_LEVEL) {
        fsm_ranking_apply(f, &c->condition, ret);
    } else {
        fsm_condition_apply(f, &c->condition, ret);
    }
}

static void fsm_apply_cmd(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    switch (c->type) {
    case CMD_NOOP:
        fsm_transition_run(f, TRANSITION_PEOPLE, TRANSITION_N_ - 1);
        break;
    case CMD_RESOURCES:
        fsm_resource_apply(f, c, ret);
        break;
    case CMD_BATCH:
        fsm_apply_batch(f, c);
        break;
    case CMD_REGISTER:
        ledger_register(f, c, ret);
        break;
    case CMD_RELEASE:
        ledger_release(f, c, ret);
        break;
    case CMD_RECONCILE:
        ledger_reconcile(f, c, ret);
        break;
    case CMD_MEMBER:
        fsm_member_apply(f, c, ret);
        break;
    case CMD_TICK:
        fsm_apply_tick(f, c, ret);
        break;
    case CMD_CLUSTER:
        fsm_apply_cluster(f, c, ret);
        break;
    case CMD_ADJUST:
        if (c->adjust.what == CMD_ADJUST_SETTLE) {
            ledger_settle_apply(f, c, ret);
        } else if (c->adjust.what == CMD_ADJUST_IMPORT) {
            ledger_import_apply(f, c, ret);
        } else if (c->adjust.what == CMD_ADJUST_INVOICE) {
            ledger_invoice_apply(f, c, ret);
        } else {
            ledger_adjust_apply(f, c, ret);
        }
        break;
    case CMD_CALENDAR:
        ledger_calendar_apply(f, c, ret);
        break;
    case CMD_NOTIFIED:
        fsm_hook_apply(f, c, ret);
        break;
    case CMD_GATE:
        fsm_gate_apply(f, c, ret);
        break;
    case CMD_PERMITS:
        permit_apply(f, c);
        break;
    case CMD_BREAKERS:
        breaker_apply(f, c);
        break;
    case CMD_BOOK:
        ledger_book_apply(f, c, ret);
        break;
    case CMD_INCIDENT:
        incident_apply(f, c->incident);
        break;
    case CMD_TOKEN:
        fsm_token_apply(f, c, ret);
        break;
    case CMD_NOTE:
        fsm_note_apply(f, c);
        break;
    case CMD_QUOTAS:
        fsm_quota_apply(f, c);
        break;
    case CMD_EACH:
        fsm_each_apply(f, c, ret);
        break;
    case CMD_OPEN:
        fsm_open_apply(f, c, ret);
        break;
    case CMD_PERSON:
        fsm_person_apply(f, &c->person);
        break;
    case CMD_BACKUP:
        fsm_backup_apply(f, c);
        break;
    case CMD_MASTER_KEY:
        fsm_apply_master_key(f, c, ret);
        break;
    case CMD_CONDITION:
        fsm_apply_condition(f, c, ret);
        break;
    case CMD_BUDGET_REQUEST:
        fsm_budget_request_apply(f, c, ret);
        break;
    case CMD_PRICES:
        fsm_prices_apply(f, c, ret);
        break;
    case CMD_MONTH:
        month_apply(f, c, ret);
        break;
    case CMD_SCIM:
        fsm_scim_apply(f, c, ret);
        break;
    case CMD_CREDIT:
        credit_apply(f, c, ret);
        break;
    case CMD_LOGIN:
        fsm_token_apply_login(f, c, ret);
        break;
    case CMD_MCP_LOGIN:
        fsm_mcp_login_apply(f, c, ret);
        break;
    case CMD_CHILD:
        fsm_child_apply(f, c, ret);
        break;
    case CMD_ITEMS:
        fsm_item_apply(f, c->items);
        break;
    case CMD_SET_TIME:
        fsm_time_set(f, c, ret);
        break;
    case CMD_AUTHORED:
        fsm_authored_apply(f, c, ret);
        break;
    }
}

void fsm_apply(struct fsm *f, uint64_t index, struct slice entry, struct fsm_result *ret)
{
    struct cmd c;

    *ret = (struct fsm_result){.status = 0};
    f->s.applied = index;
    buf_clear(&f->refunded);
    ret->status = cmd_decode(entry, &f->arena, &c, &ret->err);
    if (ret->status == 0 && (c.type == CMD_SET_TIME || fsm_time_advance(f, &c, ret)) &&
        !fsm_result_recall(f, &c, ret)) {
        f->applying = &c;
        if (!fsm_note_refuses(f, &c, ret)) {
            fsm_apply_cmd(f, &c, ret);
        }
        f->applying = NULL;
        fsm_result_remember(f, &c, ret);
    }
    arena_deinit(&f->arena);
    arena_init(&f->arena, &f->pool);
}

struct fsm *fsm_try(const struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    struct fsm *copy = fsm_clone(f);

    ASSERT(c->type == CMD_RESOURCES);
    *ret = (struct fsm_result){.status = 0};
    fsm_resource_apply(copy, c, ret);
    return copy;
}

/* --- reading --- */

uint64_t fsm_applied(const struct fsm *f)
{
    return f->s.applied;
}

const uint64_t *fsm_refunded(const struct fsm *f, size_t *ret_n)
{
    *ret_n = f->refunded.n / sizeof(uint64_t);
    return (const void *)f->refunded.p;
}

int64_t fsm_now_ms(const struct fsm *f)
{
    return f->s.now_ms;
}

uint64_t fsm_revision(const struct fsm *f)
{
    return f->s.revision;
}

uint64_t fsm_kind_revision(const struct fsm *f, enum kind k)
{
    ASSERT(k < KIND_N_);
    return f->s.kind_revision[k];
}

uint64_t fsm_hash(const struct fsm *f)
{
    uint64_t hash;
    struct buf b;

    buf_init(&b, 4096);
    fsm_encode_scalars(&f->s, true, &b);
    hash = slice_hash(buf_slice(&b), 0);
    buf_deinit(&b);
    for (int t = 0; t < FSM_T_N_; t++) {
        hash += f->tables[t].hash;
    }
    return hash;
}

void fsm_tick_hash(const struct fsm *f, uint64_t *ret_index, uint64_t *ret_hash)
{
    *ret_index = f->s.tick_index;
    *ret_hash = f->s.tick_hash;
}

bool fsm_cluster(const struct fsm *f, uint8_t uuid[16], uint8_t key_check[32])
{
    if (f->s.has_cluster) {
        memcpy(uuid, f->s.uuid, sizeof f->s.uuid);
        memcpy(key_check, f->s.key_check, sizeof f->s.key_check);
    }
    return f->s.has_cluster;
}

/* The window of now is the stored one, or an empty one when nothing has touched the account since
 * that one ended; of a rolling one what has aged out since is not in it any more. */
int fsm_account_alone(const struct fsm *f, uint64_t acct, struct account_view *ret)
{
    struct ledger_account a;
    struct ledger_window w;
    struct ledger_override holds;
    uint32_t wid;
    int64_t end_ms;

    if (!ledger_account(f, acct, &a)) {
        return Q_ENOTFOUND;
    }
    if (ledger_has_plan(&a) || a.ovr_until_ms > 0 || a.cur.terms.carry > 0) {
        struct ledger_grants grants;

        ledger_plan_peek(f, &a, &grants);
    }
    w = a.cur;
    holds = ledger_raise_limit(f, &a);
    if (f->s.now_ms >= w.end_ms && ledger_window_now(f, &a, &wid, &end_ms)) {
        w = wid > w.wid ? (struct ledger_window){.limit = w.limit} : w;
        w.wid = wid;
        w.end_ms = end_ms;
    }
    *ret = (struct account_view){.acct = a.id,
                                 .budget = a.budget,
                                 .unit = a.unit,
                                 .mode = a.mode,
                                 .every = a.every,
                                 .rolling_ms = a.rolling_ms,
                                 .live = a.live,
                                 .pending = w.end_ms == LEDGER_PENDING,
                                 .wid = w.wid,
                                 .limit = ledger_amount(holds.limit, &w.terms),
                                 .stated = holds.limit,
                                 .terms = w.terms,
                                 .cuts = a.plan.cuts,
                                 .changes_at_ms = a.plan.next_ms,
                                 .base = a.base,
                                 .override_until_ms = holds.until_ms,
                                 .posted = w.posted,
                                 .held = w.held,
                                 .presumed = w.presumed,
                                 .overrun = w.overrun,
                                 .unsure = w.unsure,
                                 .doubt = w.doubt,
                                 .ends_at_ms = w.end_ms == INT64_MAX ? 0 : w.end_ms};
    ret->prepaid = a.prepaid;
    ret->suspended = a.prepaid && credit_suspended_ms(f) > 0;
    ret->resets_at_ms = ret->ends_at_ms;
    ret->burn_ph = ledger_burn_per_hour(&a, f->s.now_ms);
    if (a.every == WINDOW_ROLLING) {
        const struct ledger_bucket in = ledger_bucket_read(f, &a, &ret->resets_at_ms);

        ret->posted = in.posted;
        ret->overrun = in.over;
        ret->unsure = in.unsure;
        ret->doubt = in.doubt;
    }
    ret->unsure = i128_min(ret->unsure, ret->posted); /* It may not be repaired yet. */
    ret->doubt = i128_min(ret->doubt, ret->posted);
    return 0;
}

int fsm_account_by_id(const struct fsm *f, uint64_t acct, struct account_view *ret)
{
    const int rv = fsm_account_alone(f, acct, ret);

    if (rv == 0) {
        ledger_merge_add_linked(f, ret);
        ledger_pool_describe(f, ret);
    }
    return rv;
}

int fsm_account_by_budget(const struct fsm *f, struct slice budget, struct account_view *ret)
{
    return fsm_account_by_id(f, ledger_budget_account(f, budget), ret);
}

static size_t fsm_account_leases(const struct fsm *f, uint64_t acct, bool held_only,
                                 struct account_node *out, size_t max)
{
    struct ledger_lease l = {0};
    struct account_view v;
    size_t n = 0;

    if (fsm_account_by_id(f, acct, &v) != 0) {
        return 0;
    }
    while (n < max && ledger_lease_next(f, acct, v.wid, &l)) {
        const struct fsm_member *m;
        if (held_only ? l.presumed || ledger_out(&l) == 0
                      : l.presumed && ledger_out(&l) + l.O == 0) {
            continue;
        }
        m = fsm_member_by_node(f, l.node);
        out[n++] = (struct account_node){
            .node = m != NULL ? m->pub.name : SLICE(""),
            .inc = l.inc,
            .G = l.G,
            .S = l.S,
            .R = l.R,
            .O = l.O,
            .presumed = l.presumed ? ledger_out(&l) : 0,
            .revoked = l.revoked,
        };
    }
    return n;
}

size_t fsm_account_nodes(const struct fsm *f, uint64_t acct, struct account_node *out, size_t max)
{
    return fsm_account_leases(f, acct, false, out, max);
}

size_t fsm_account_holders(const struct fsm *f, uint64_t acct, struct account_node *out, size_t max)
{
    return fsm_account_leases(f, acct, true, out, max);
}

bool fsm_lease(const struct fsm *f, uint64_t acct, uint32_t wid, struct slice node, uint32_t inc,
               struct account_node *ret)
{
    const struct fsm_member *m = fsm_member_find(f, node);
    struct ledger_lease l;

    if (m == NULL || !ledger_lease(f, acct, wid, m->node, inc, &l)) {
        return false;
    }
    *ret = (struct account_node){.node = m->pub.name,
                                 .inc = inc,
                                 .G = l.G,
                                 .S = l.S,
                                 .R = l.R,
                                 .O = l.O,
                                 .presumed = l.presumed ? ledger_out(&l) : 0,
                                 .revoked = l.revoked};
    return true;
}

bool fsm_lease_next(struct fsm *f, struct slice node, uint32_t inc, uint64_t *acct, uint32_t *wid,
                    bool first, struct account_node *ret)
{
    const struct fsm_member *m = fsm_member_find(f, node);
    struct ledger_lease l;

    return m != NULL && ledger_lease_of(f, m->node, inc, acct, wid, first, &l) &&
           fsm_lease(f, *acct, *wid, node, inc, ret);
}
