/* Decoding of commands: the bodies of all types, read by a cursor (cmd_cursor.h). */
#include "base/check.h"
#include "base/limits.h"
#include "raft/command/calendar.h"
#include "raft/command/cmd.h"
#include "raft/command/cmd_cursor.h"

static void cmd_read_resources(struct cmd_cursor *c, struct cmd *ret)
{
    size_t n = cmd_array(c, 0);

    ret->resources.ops = arena_zalloc(c->arena, (n + 1) * sizeof *ret->resources.ops);
    for (size_t i = 0; i < n && !c->bad; i++) {
        struct cmd_resource_op *op = &ret->resources.ops[i];
        size_t fields = cmd_array(c, 5);
        uint32_t kind;
        op->is_delete = cmd_bool(c);
        kind = cmd_u32(c);
        c->bad = c->bad || kind >= KIND_N_;
        op->kind = c->bad ? KIND_PROVIDER : (enum kind)kind;
        op->name = cmd_text(c, NAME_BYTES_MAX);
        op->spec = cmd_text(c, SPEC_BYTES_MAX);
        op->expect_revision = cmd_i64(c);
        cmd_rest(c, fields, 5);
    }
    ret->resources.n = n;
}

static struct sync_cell *cmd_read_cells(struct cmd_cursor *c, size_t *ret_n)
{
    size_t n = cmd_array(c, 0);
    struct sync_cell *cells = arena_zalloc(c->arena, (n + 1) * sizeof *cells);

    c->bad = c->bad || n > SYNC_CELLS_MAX;
    for (size_t i = 0; i < n && !c->bad; i++) {
        struct sync_cell *s = &cells[i];
        size_t fields = cmd_array(c, CMD_CELL_FIELDS);
        const bool detailed = fields >= CMD_CELL_FIELDS + USAGE_DETAIL_FIELDS;
        const bool priced = fields >= CMD_CELL_FIELDS + USAGE_DETAIL_FIELDS + USAGE_PRICE_FIELDS;
        const bool paid = fields > CMD_CELL_FIELDS + USAGE_DETAIL_FIELDS + USAGE_PRICE_FIELDS;
        s->worker = cmd_u32(c);
        s->hour = cmd_u32(c);
        for (int d = 0; d < USAGE_DIMS_BASIC; d++) {
            s->dims.at[d] = cmd_text(c, 2 * NAME_BYTES_MAX);
        }
        s->sums.requests = cmd_u64(c);
        s->sums.errors = cmd_u64(c);
        s->sums.input_tokens = cmd_u64(c);
        s->sums.cached_tokens = cmd_u64(c);
        s->sums.output_tokens = cmd_u64(c);
        s->sums.cost_pusd = cmd_amount(c);
        s->dims.at[USAGE_TIER] = detailed ? cmd_text(c, USAGE_TIER_BYTES_MAX) : SLICE("");
        s->dims.at[USAGE_DAY] = detailed ? cmd_text(c, USAGE_DAY_BYTES_MAX) : SLICE("");
        if (detailed) {
            s->sums.cache_write_tokens = cmd_u64(c);
            s->sums.cache_write_pusd = cmd_amount(c);
            s->sums.tool_fees_pusd = cmd_amount(c);
        }
        if (priced) {
            const i128 list_pusd = cmd_amount(c);
            usage_sums_set_prices(&s->sums, list_pusd, cmd_amount(c));
            s->sums.rated_requests = cmd_u64(c);
        }
        s->dims.at[USAGE_PAYERS] = paid ? cmd_text(c, USAGE_TEXT_BYTES_MAX) : SLICE("");
        cmd_rest(c, fields,
                 CMD_CELL_FIELDS + (detailed ? USAGE_DETAIL_FIELDS : 0u) +
                     (priced ? USAGE_PRICE_FIELDS : 0u) + paid);
    }
    *ret_n = c->bad ? 0 : n;
    return cells;
}

static void cmd_read_sync(struct cmd_cursor *c, struct cmd_sync *s)
{
    size_t fields = cmd_array(c, 5), n;

    s->node = cmd_text(c, NAME_BYTES_MAX);
    s->inc = cmd_u32(c);
    s->seq = cmd_u64(c);
    n = cmd_array(c, 0);
    c->bad = c->bad || n > SYNC_ITEMS_MAX;
    n = c->bad ? 0 : n;
    s->items = arena_alloc(c->arena, (n + 1) * sizeof *s->items);
    for (size_t i = 0; i < n && !c->bad; i++) {
        struct cmd_sync_item *it = &s->items[i];
        size_t item_fields = cmd_array(c, 6);
        it->acct = cmd_u64(c);
        it->wid = cmd_u32(c);
        it->S = cmd_amount(c);
        it->R = cmd_amount(c);
        it->O = cmd_amount(c);
        it->g = cmd_amount(c);
        it->refused = item_fields > 6 && cmd_bool(c);
        it->unsure = item_fields > 7 ? cmd_amount(c) : 0;
        it->busy = item_fields > 8 && cmd_bool(c);
        it->doubt = item_fields > 9 ? cmd_amount(c) : 0;
        cmd_rest(c, item_fields, 10);
    }
    s->n_items = n;
    s->cells = cmd_read_cells(c, &s->n_cells);
    cmd_rest(c, fields, 5);
}

static void cmd_read_batch(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 2), n = cmd_array(c, 0);

    ret->batch.syncs = arena_zalloc(c->arena, (n + 1) * sizeof *ret->batch.syncs);
    ret->batch.n_syncs = n;
    for (size_t i = 0; i < n && !c->bad; i++) {
        cmd_read_sync(c, &ret->batch.syncs[i]);
    }
    n = cmd_array(c, 0);
    ret->batch.fence = arena_zalloc(c->arena, (n + 1) * sizeof *ret->batch.fence);
    ret->batch.n_fence = n;
    for (size_t i = 0; i < n && !c->bad; i++) {
        size_t fence_fields = cmd_array(c, 2);
        ret->batch.fence[i].node = cmd_text(c, NAME_BYTES_MAX);
        ret->batch.fence[i].inc = cmd_u32(c);
        cmd_rest(c, fence_fields, 2);
    }
    cmd_rest(c, fields, 2);
}

static struct cmd_final *cmd_read_finals(struct cmd_cursor *c, size_t *ret_n)
{
    size_t n = cmd_array(c, 0);
    struct cmd_final *finals = arena_zalloc(c->arena, (n + 1) * sizeof *finals);

    for (size_t i = 0; i < n && !c->bad; i++) {
        size_t fields = cmd_array(c, 3);
        finals[i].acct = cmd_u64(c);
        finals[i].wid = cmd_u32(c);
        finals[i].spent = cmd_amount(c);
        finals[i].over = fields > 3 ? cmd_amount(c) : 0;
        finals[i].unsure = fields > 4 ? cmd_amount(c) : 0;
        finals[i].settled_unsure = fields > 5 ? cmd_amount(c) : 0;
        finals[i].doubt = fields > 6 ? cmd_amount(c) : 0;
        cmd_rest(c, fields, 7);
    }
    *ret_n = c->bad ? 0 : n;
    return finals;
}

static void cmd_read_reg(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 6);

    ret->reg.node = cmd_text(c, NAME_BYTES_MAX);
    ret->reg.inc = cmd_u32(c);
    ret->reg.journal_ok = cmd_bool(c);
    ret->reg.last_seq = cmd_u64(c);
    ret->reg.finals = cmd_read_finals(c, &ret->reg.n_finals);
    ret->reg.cells = cmd_read_cells(c, &ret->reg.n_cells);
    ret->reg.has_open = fields > 6;
    ret->reg.open = fields > 6 ? cmd_amount(c) : 0;
    if (fields > 8) {
        uint32_t lost;

        ret->reg.has_open = cmd_bool(c);
        lost = cmd_u32(c);
        ret->reg.lost = lost <= CMD_LOST_MEMORY ? (enum cmd_lost)lost : CMD_LOST_MEMORY;
    }
    cmd_rest(c, fields, fields > 8 ? 9 : 7);
}

static void cmd_read_reconcile(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 5);
    uint32_t proof;

    ret->reconcile.node = cmd_text(c, NAME_BYTES_MAX);
    ret->reconcile.inc_old = cmd_u32(c);
    proof = cmd_u32(c);
    c->bad = c->bad || proof < CMD_PROOF_JOURNAL || proof > CMD_PROOF_OPERATOR;
    ret->reconcile.proof = c->bad ? CMD_PROOF_JOURNAL : (enum cmd_proof)proof;
    ret->reconcile.finals = cmd_read_finals(c, &ret->reconcile.n_finals);
    ret->reconcile.all = cmd_bool(c);
    cmd_rest(c, fields, 5);
}

static void cmd_read_member(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 9);

    ret->member.remove = cmd_bool(c);
    ret->member.name = cmd_text(c, NAME_BYTES_MAX);
    ret->member.raft_id = cmd_u64(c);
    ret->member.peer_addr = cmd_text(c, 2 * NAME_BYTES_MAX);
    ret->member.gateway_addr = cmd_text(c, 2 * NAME_BYTES_MAX);
    ret->member.region = cmd_text(c, NAME_BYTES_MAX);
    ret->member.version = cmd_text(c, NAME_BYTES_MAX);
    if (fields > 8) { /* A command of before there were wishes has seven. */
        uint64_t wish = cmd_u64(c);
        c->bad = c->bad || wish >= WISH_N_;
        ret->member.wish = c->bad ? WISH_NONE : (enum member_wish)wish;
        ret->member.invite = cmd_bool(c);
    }
    if (fields > 10) { /* And of before there were levels, nine. */
        ret->member.level = cmd_u32(c);
        ret->member.prefer_leader = cmd_bool(c);
    }
    if (fields > 12) {
        ret->member.gateway = cmd_bool(c);
        ret->member.may_return = cmd_bool(c);
    }
    if (fields > 13) {
        ret->member.memory_bytes = cmd_u64(c);
    }
    cmd_rest(c, fields,
             fields > 13   ? 14
             : fields > 12 ? 13
             : fields > 10 ? 11
             : fields > 8  ? 9
                           : 7);
}

static void cmd_read_calendar(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 3), n;

    ret->calendar.id = cmd_u32(c);
    ret->calendar.first = cmd_u32(c);
    n = cmd_array(c, 0);
    c->bad = c->bad || n > CALENDAR_BOUNDS_MAX;
    n = c->bad ? 0 : n;
    ret->calendar.bounds = arena_zalloc(c->arena, (n + 1) * sizeof *ret->calendar.bounds);
    for (size_t i = 0; i < n && !c->bad; i++) {
        ret->calendar.bounds[i] = cmd_i64(c);
        c->bad = c->bad || ret->calendar.bounds[i] < 0;
    }
    ret->calendar.n = n;
    cmd_rest(c, fields, 3);
}

static void cmd_read_imports(struct cmd_cursor *c, struct cmd *ret)
{
    const size_t n = cmd_array(c, 0);

    c->bad = c->bad || n > CMD_IMPORTS_MAX;
    ret->adjust.n_imports = c->bad ? 0 : n;
    ret->adjust.imports =
        arena_zalloc(c->arena, (ret->adjust.n_imports + 1) * sizeof *ret->adjust.imports);
    for (size_t i = 0; i < ret->adjust.n_imports; i++) {
        struct cmd_import *it = &ret->adjust.imports[i];
        const size_t fields = cmd_array(c, 5);
        it->budget = cmd_text(c, NAME_BYTES_MAX);
        it->value = cmd_text(c, NAME_BYTES_MAX);
        it->spent = cmd_amount(c);
        it->limit = cmd_amount(c);
        it->resets_ms = cmd_i64(c);
        it->has_carry = fields > 5;
        it->carry = it->has_carry ? cmd_amount(c) : 0;
        c->bad = c->bad || it->resets_ms < 0;
        cmd_rest(c, fields, 5 + it->has_carry);
    }
}

static void cmd_read_adjust(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 8);
    uint32_t what = cmd_u32(c), spent;

    c->bad = c->bad || what < CMD_ADJUST_SPENT || what > CMD_ADJUST_TRANSFER;
    ret->adjust.what = c->bad ? CMD_ADJUST_SPENT : (enum cmd_adjust)what;
    ret->adjust.budget = cmd_text(c, NAME_BYTES_MAX);
    ret->adjust.credit = cmd_bool(c);
    ret->adjust.amount = cmd_amount(c);
    ret->adjust.until_ms = cmd_i64(c);
    c->bad = c->bad || ret->adjust.until_ms < 0;
    ret->adjust.key = cmd_text(c, NAME_BYTES_MAX);
    ret->adjust.reason = cmd_text(c, CMD_REASON_BYTES_MAX);
    ret->adjust.who = cmd_text(c, NAME_BYTES_MAX);
    if (fields > 8) {
        ret->adjust.node = cmd_text(c, NAME_BYTES_MAX);
    }
    c->bad = c->bad || (what == CMD_ADJUST_TRANSFER &&
                        (ret->adjust.credit || ret->adjust.until_ms != 0 || ret->adjust.to.n == 0));
    spent = fields > 9 && what == CMD_ADJUST_SETTLE ? cmd_u32(c) : 0;
    c->bad = c->bad || spent > CMD_SPENT_ALL;
    ret->adjust.spent = c->bad ? CMD_SPENT_ACTIVE : (enum cmd_spent)spent;
    if (fields > 9 && what == CMD_ADJUST_IMPORT) {
        cmd_read_imports(c, ret);
    }
    if (what == CMD_ADJUST_INVOICE) {
        c->bad = c->bad || fields < 11;
        ret->adjust.from_ms = cmd_i64(c);
        ret->adjust.after = cmd_u64(c);
        c->bad = c->bad || ret->adjust.from_ms <= 0 || ret->adjust.from_ms >= ret->adjust.until_ms;
        cmd_rest(c, fields, 11);
        return;
    }
    cmd_rest(c, fields, what == CMD_ADJUST_SETTLE || what == CMD_ADJUST_IMPORT ? 10 : 9);
}

static int64_t cmd_permit_count(struct cmd_cursor *c)
{
    int64_t v = cmd_i64(c);

    c->bad = c->bad || v < 0;
    return c->bad ? 0 : v;
}

static void cmd_read_permits(struct cmd_cursor *c, struct cmd *ret)
{
    size_t n = cmd_array(c, 0);

    c->bad = c->bad || n > PERMIT_OPS_MAX;
    n = c->bad ? 0 : n;
    ret->permits.ops = arena_zalloc(c->arena, (n + 1) * sizeof *ret->permits.ops);
    for (size_t i = 0; i < n && !c->bad; i++) {
        struct permit_op *op = &ret->permits.ops[i];
        size_t fields = cmd_array(c, 9);
        uint32_t what = cmd_u32(c);
        c->bad = c->bad || what < PERMIT_SHARE || what > PERMIT_MOVE;
        op->what = c->bad ? PERMIT_SHARE : (enum permit_what)what;
        op->pool = cmd_text(c, PERMIT_KEY_BYTES);
        op->node = cmd_text(c, NAME_BYTES_MAX);
        op->inc = cmd_u32(c);
        op->epoch = cmd_u64(c);
        op->ver = cmd_u64(c);
        op->R = cmd_permit_count(c);
        op->g = cmd_permit_count(c);
        op->floor = cmd_permit_count(c);
        cmd_rest(c, fields, 9);
    }
    ret->permits.n = n;
}

static void cmd_read_breakers(struct cmd_cursor *c, struct cmd *ret)
{
    size_t n = cmd_array(c, 0);

    c->bad = c->bad || n > BREAKER_OPS_MAX;
    n = c->bad ? 0 : n;
    ret->breakers.ops = arena_zalloc(c->arena, (n + 1) * sizeof *ret->breakers.ops);
    for (size_t i = 0; i < n && !c->bad; i++) {
        struct breaker_op *op = &ret->breakers.ops[i];
        size_t fields = cmd_array(c, 5);
        uint32_t what = cmd_u32(c);
        c->bad = c->bad || what < BREAKER_TRIP || what > BREAKER_CLOSE;
        op->what = c->bad ? BREAKER_TRIP : (enum breaker_what)what;
        op->key = cmd_text(c, BREAKER_KEY_BYTES);
        op->node = cmd_text(c, NAME_BYTES_MAX);
        op->token = cmd_u64(c);
        op->good = cmd_bool(c);
        cmd_rest(c, fields, 5);
    }
    ret->breakers.n = n;
}

static void cmd_read_token(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 5), known;
    uint32_t role;

    ret->token.is_delete = cmd_bool(c);
    ret->token.name = cmd_text(c, NAME_BYTES_MAX);
    role = cmd_u32(c);
    c->bad = c->bad || role >= TOKEN_ROLE_N_;
    ret->token.role = c->bad ? TOKEN_READ : (enum token_role)role;
    cmd_fixed(c, ret->token.hash, sizeof ret->token.hash);
    ret->token.expires_ms = cmd_i64(c);
    c->bad = c->bad || ret->token.expires_ms < 0 || (TOKEN_HAS_TEAM(role) && fields < 6);
    ret->token.team = TOKEN_HAS_TEAM(role) ? cmd_text(c, NAME_BYTES_MAX) : SLICE("");
    known = TOKEN_HAS_TEAM(role) ? 6 : 5;
    ret->token.owner = fields > known ? cmd_text(c, NAME_BYTES_MAX) : SLICE("");
    cmd_rest(c, fields, known + (fields > known));
}

static void cmd_read_note(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 3);

    ret->note.what = cmd_text(c, NAME_BYTES_MAX);
    ret->note.kind = cmd_text(c, NAME_BYTES_MAX);
    ret->note.name = cmd_text(c, NAME_BYTES_MAX);
    ret->note.count = fields > 5 ? cmd_u64(c) : 0;
    ret->note.since_ms = fields > 5 ? cmd_i64(c) : 0;
    ret->note.reason = fields > 5 ? cmd_text(c, NAME_BYTES_MAX) : SLICE("");
    c->bad = c->bad || ret->note.since_ms < 0;
    cmd_rest(c, fields, fields > 5 ? 6 : 3);
}

static enum kind cmd_read_each_kind(struct cmd_cursor *c)
{
    const uint32_t kind = cmd_u32(c);

    c->bad = c->bad || (kind != KIND_BUDGET && kind != KIND_LIMIT);
    return c->bad ? KIND_BUDGET : (enum kind)kind;
}

static void cmd_read_open(struct cmd_cursor *c, struct cmd_open *ret)
{
    const size_t fields = cmd_array(c, 4);
    size_t n;

    ret->node = cmd_text(c, NAME_BYTES_MAX);
    ret->inc = cmd_u32(c);
    ret->is_short_of_memory = cmd_bool(c);
    n = cmd_array(c, 0);
    c->bad = c->bad || n > CMD_OPEN_MAX;
    ret->n = c->bad ? 0 : n;
    ret->items = arena_zalloc(c->arena, (ret->n + 1) * sizeof *ret->items);
    for (size_t i = 0; i < ret->n; i++) {
        struct cmd_open_item *item = &ret->items[i];
        const size_t item_fields = cmd_array(c, 5);
        item->kind = cmd_read_each_kind(c);
        item->name = cmd_text(c, NAME_BYTES_MAX);
        item->value = cmd_text(c, NAME_BYTES_MAX);
        item->is_customer = cmd_bool(c);
        item->amount = cmd_amount(c);
        cmd_rest(c, item_fields, 5);
    }
    ret->spelling = fields > 4 ? cmd_text(c, NAME_BYTES_MAX) : SLICE("");
    cmd_rest(c, fields, fields > 4 ? 5 : 4);
}

static void cmd_read_each(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 3);

    ret->each.kind = cmd_read_each_kind(c);
    ret->each.name = cmd_text(c, NAME_BYTES_MAX);
    ret->each.value = cmd_text(c, NAME_BYTES_MAX);
    cmd_rest(c, fields, 3);
}

static void cmd_read_authored(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 4);

    ret->authored.what = cmd_u32(c);
    c->bad = c->bad || ret->authored.what < AUTHORED_PUT || ret->authored.what == AUTHORED_DROP ||
             ret->authored.what > AUTHORED_ERASE;
    ret->authored.name = cmd_text(c, NAME_BYTES_MAX);
    ret->authored.rows = cmd_text(c, CMD_PART_ROWS_BYTES);
    ret->authored.number = cmd_u64(c);
    cmd_rest(c, fields, 4);
}

static void cmd_read_backup(struct cmd_cursor *c, struct cmd_backup *ret)
{
    size_t fields = cmd_array(c, 6);

    ret->name = cmd_text(c, NAME_BYTES_MAX);
    ret->revision = cmd_u64(c);
    ret->started_ms = cmd_i64(c);
    ret->file = cmd_text(c, CMD_BACKUP_TEXT_BYTES_MAX);
    ret->bytes = cmd_u64(c);
    ret->error = cmd_text(c, CMD_BACKUP_TEXT_BYTES_MAX);
    c->bad = c->bad || ret->name.n == 0 || ret->started_ms < 0;
    cmd_rest(c, fields, 6);
}

static void cmd_read_condition(struct cmd_cursor *c, struct cmd_condition *ret)
{
    size_t fields = cmd_array(c, 7);
    uint32_t kind = cmd_u32(c);

    ret->name = cmd_text(c, NAME_BYTES_MAX);
    ret->revision = cmd_u64(c);
    ret->key = cmd_text(c, CMD_CONDITION_KEY_BYTES_MAX);
    ret->active = cmd_bool(c);
    ret->event = cmd_u32(c);
    ret->details = cmd_text(c, CMD_CONDITION_DETAILS_BYTES_MAX);
    c->bad = c->bad || kind >= KIND_N_ || ret->name.n == 0;
    ret->kind = c->bad ? KIND_ALERT : (enum kind)kind;
    cmd_rest(c, fields, 7);
}

static void cmd_read_budget_request(struct cmd_cursor *c, struct cmd_budget_request *ret)
{
    size_t fields = cmd_array(c, 6);

    ret->what = cmd_u32(c);
    ret->id = cmd_u64(c);
    ret->budget = cmd_text(c, NAME_BYTES_MAX);
    ret->value = cmd_text(c, NAME_BYTES_MAX);
    ret->amount = cmd_amount(c);
    ret->reason = cmd_text(c, CMD_REASON_BYTES_MAX);
    cmd_rest(c, fields, 6);
}

static void cmd_read_notified(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 2);

    ret->notified.webhook = cmd_text(c, NAME_BYTES_MAX);
    ret->notified.upto = cmd_u64(c);
    ret->notified.is_audit = fields > 2 && cmd_bool(c);
    ret->notified.lost = fields > 4 ? cmd_u64(c) : 0;
    ret->notified.error = fields > 4 ? cmd_text(c, CMD_ERROR_BYTES_MAX) : SLICE("");
    ret->notified.places =
        fields > 5 ? cmd_text(c, CMD_HOOK_PLACES_MAX * CMD_HOOK_PLACE_BYTES) : SLICE("");
    c->bad = c->bad || ret->notified.places.n % CMD_HOOK_PLACE_BYTES != 0;
    cmd_rest(c, fields, fields > 4 ? 5 + (fields > 5) : 2 + (fields > 2));
}

static void cmd_read_client(struct cmd_cursor *c, struct cmd *ret)
{
    uint32_t by;

    ret->address = cmd_text(c, CMD_ADDRESS_BYTES_MAX);
    by = cmd_u32(c);
    c->bad = c->bad || by >= CMD_BY_N_;
    ret->by = c->bad ? CMD_BY_ADMIN : (enum cmd_by)by;
}

static void cmd_read_person(struct cmd_cursor *c, struct cmd_person *ret)
{
    size_t fields = cmd_array(c, 4 + CMD_PERSON_ALIASES);
    const bool has_token = fields > 4 + CMD_PERSON_ALIASES;

    ret->name = cmd_text(c, NAME_BYTES_MAX);
    ret->subject = cmd_text(c, NAME_BYTES_MAX);
    ret->verified = cmd_bool(c);
    ret->issued_ms = cmd_i64(c);
    for (size_t i = 0; i < CMD_PERSON_ALIASES; i++) {
        ret->aliases[i] = cmd_text(c, NAME_BYTES_MAX);
    }
    ret->token = has_token ? cmd_text(c, CMD_PERSON_TOKEN_BYTES_MAX) : SLICE("");
    c->bad = c->bad || ret->name.n == 0 || ret->issued_ms < 0;
    cmd_rest(c, fields, 4 + CMD_PERSON_ALIASES + has_token);
}

static void cmd_read_opaque(struct cmd_cursor *c, size_t max, size_t unit, struct slice *ret)
{
    size_t fields = cmd_array(c, 1);

    *ret = cmd_text(c, max);
    c->bad = c->bad || ret->n % unit != 0;
    cmd_rest(c, fields, 1);
}

static void cmd_read_tick(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 2);

    ret->tick.hash_index = cmd_u64(c);
    ret->tick.hash = cmd_u64(c);
    cmd_rest(c, fields, 2);
}

static void cmd_read_cluster(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 2);

    cmd_fixed(c, ret->cluster.uuid, sizeof ret->cluster.uuid);
    cmd_fixed(c, ret->cluster.key_check, sizeof ret->cluster.key_check);
    cmd_rest(c, fields, 2);
}

static void cmd_read_master_key(struct cmd_cursor *c, struct cmd_master_key *ret)
{
    size_t fields = cmd_array(c, 2);

    ret->number = cmd_u32(c);
    cmd_fixed(c, ret->check, sizeof ret->check);
    cmd_rest(c, fields, 2);
}

static void cmd_read_gate(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 1);

    ret->gate.level = cmd_u32(c);
    cmd_rest(c, fields, 1);
}

static void cmd_read_quotas(struct cmd_cursor *c, struct cmd *ret)
{
    size_t fields = cmd_array(c, 1);

    ret->quotas.enforce = cmd_bool(c);
    cmd_rest(c, fields, 1);
}

static void cmd_read_body(struct cmd_cursor *c, struct cmd *ret)
{
    switch (ret->type) {
    case CMD_NOOP:
    case CMD_SET_TIME:
        cmd_skip(c, 0);
        break;
    case CMD_RESOURCES:
        cmd_read_resources(c, ret);
        break;
    case CMD_BATCH:
        cmd_read_batch(c, ret);
        break;
    case CMD_REGISTER:
    case CMD_RELEASE:
        cmd_read_reg(c, ret);
        break;
    case CMD_RECONCILE:
        cmd_read_reconcile(c, ret);
        break;
    case CMD_MEMBER:
        cmd_read_member(c, ret);
        break;
    case CMD_TICK:
        cmd_read_tick(c, ret);
        break;
    case CMD_CLUSTER:
        cmd_read_cluster(c, ret);
        break;
    case CMD_ADJUST:
        cmd_read_adjust(c, ret);
        break;
    case CMD_CALENDAR:
        cmd_read_calendar(c, ret);
        break;
    case CMD_GATE:
        cmd_read_gate(c, ret);
        break;
    case CMD_PERMITS:
        cmd_read_permits(c, ret);
        break;
    case CMD_BREAKERS:
        cmd_read_breakers(c, ret);
        break;
    case CMD_NOTIFIED:
        cmd_read_notified(c, ret);
        break;
    case CMD_TOKEN:
        cmd_read_token(c, ret);
        break;
    case CMD_QUOTAS:
        cmd_read_quotas(c, ret);
        break;
    case CMD_NOTE:
        cmd_read_note(c, ret);
        break;
    case CMD_EACH:
        cmd_read_each(c, ret);
        break;
    case CMD_OPEN:
        cmd_read_open(c, &ret->open);
        break;
    case CMD_PERSON:
        cmd_read_person(c, &ret->person);
        break;
    case CMD_BACKUP:
        cmd_read_backup(c, &ret->backup);
        break;
    case CMD_MASTER_KEY:
        cmd_read_master_key(c, &ret->master_key);
        break;
    case CMD_CONDITION:
        cmd_read_condition(c, &ret->condition);
        break;
    case CMD_BUDGET_REQUEST:
        cmd_read_budget_request(c, &ret->budget_request);
        break;
    case CMD_CHILD:
        cmd_read_opaque(c, CMD_CHILD_BYTES_MAX, 1, &ret->child);
        break;
    case CMD_ITEMS:
        cmd_read_opaque(c, CMD_PART_ITEMS * CMD_ITEM_BYTES, CMD_ITEM_BYTES, &ret->items);
        break;
    case CMD_PRICES:
        cmd_read_opaque(c, CMD_PRICES_BYTES_MAX, 1, &ret->prices);
        break;
    case CMD_MONTH:
        cmd_read_opaque(c, CMD_MONTH_BYTES_MAX, 1, &ret->month);
        break;
    case CMD_BOOK:
        cmd_read_opaque(c, CMD_BOOK_BYTES_MAX, 1, &ret->book);
        break;
    case CMD_INCIDENT:
        cmd_read_opaque(c, CMD_INCIDENT_BYTES_MAX, 1, &ret->incident);
        break;
    case CMD_SCIM:
        cmd_read_opaque(c, CMD_SCIM_BYTES_MAX, 1, &ret->scim);
        break;
    case CMD_CREDIT:
        cmd_read_opaque(c, CMD_CREDIT_BYTES_MAX, 1, &ret->credit);
        break;
    case CMD_LOGIN:
        cmd_read_opaque(c, CMD_LOGIN_BYTES_MAX, 1, &ret->login);
        break;
    case CMD_MCP_LOGIN:
        cmd_read_opaque(c, CMD_MCP_LOGIN_BYTES_MAX, 1, &ret->mcp_login);
        break;
    case CMD_AUTHORED:
        cmd_read_authored(c, ret);
        break;
    }
}

static bool cmd_is_known(uint32_t type)
{
    return type >= CMD_NOOP && type <= CMD_TYPE_LAST;
}

int cmd_decode(struct slice bytes, struct arena *arena, struct cmd *ret, struct errmsg *err)
{
    struct cmd_cursor c = {(const uint8_t *)bytes.p, bytes.n, false, arena};
    size_t fields;
    uint32_t level, type;
    bool has_who, has_team, has_client;

    if (bytes.n > CMD_BYTES_MAX) {
        errmsg_set(err, "a command of %zu bytes; at most %u", bytes.n, CMD_BYTES_MAX);
        return Q_ETOOBIG;
    }
    *ret = (struct cmd){.type = CMD_NOOP};
    fields = cmd_array(&c, 8);
    level = cmd_u32(&c);
    type = cmd_u32(&c);
    if (!c.bad && level > cmd_level_known()) {
        errmsg_set(err, "it needs feature level %u, and this program knows level %u: upgrade it",
                   level, cmd_level_known());
        return Q_EVERSION;
    }
    if (!c.bad && (level == 0 || !cmd_is_known(type))) {
        errmsg_set(err, "command type %u of level %u is not known here", type, level);
        return Q_EVERSION;
    }
    ret->type = c.bad ? CMD_NOOP : (enum cmd_type)type;
    ret->t_ms = cmd_i64(&c);
    c.bad = c.bad || ret->t_ms < 0;
    ret->jump_ok = cmd_bool(&c);
    ret->origin = cmd_text(&c, NAME_BYTES_MAX);
    ret->origin_inc = cmd_u32(&c);
    ret->reqno = cmd_u64(&c);
    if (!c.bad) {
        cmd_read_body(&c, ret);
    }
    has_who = fields > 8 && level >= CMD_LEVEL_AUDIT; /* Below, it is something else. */
    if (has_who) {
        ret->who = cmd_text(&c, NAME_BYTES_MAX);
    }
    has_team = fields > 9 && level >= QUOTA_LEVEL;
    ret->team = has_team ? cmd_text(&c, NAME_BYTES_MAX) : SLICE("");
    has_client = fields > 11 && level >= AUDIT_LEVEL_ACCESS;
    if (has_client) {
        cmd_read_client(&c, ret);
    }
    cmd_rest(&c, fields, 8 + (size_t)has_who + has_team + 2 * (size_t)has_client);
    if (c.bad || c.n > 0) {
        errmsg_set(err, "a command is not well formed near byte %zu of %zu", bytes.n - c.n,
                   bytes.n);
        return Q_EPROTO;
    }
    return 0;
}
