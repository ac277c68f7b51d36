/* Encodes the body of each type of command. cmd.c writes the fields around it. */
#include "raft/command/cmd_pack_i.h"

#include "base/check.h"
#include "base/limits.h"

void cmd_pack_slice(msgpack_packer *k, struct slice s)
{
    msgpack_pack_str(k, s.n);
    msgpack_pack_str_body(k, s.p, s.n);
}

/* An int when it fits into 64 bits, else 16 bytes, little endian. */
static void cmd_pack_i128(msgpack_packer *k, i128 v)
{
    uint64_t parts[2] = {(uint64_t)v, (uint64_t)(v >> 64)};
    char bytes[16];

    if (v >= INT64_MIN && v <= INT64_MAX) {
        msgpack_pack_int64(k, (int64_t)v);
        return;
    }
    for (size_t i = 0; i < 16; i++) {
        bytes[i] = (char)(parts[i / 8] >> (i % 8 * 8));
    }
    msgpack_pack_bin(k, 16);
    msgpack_pack_bin_body(k, bytes, 16);
}

static void cmd_pack_bool(msgpack_packer *k, bool v)
{
    if (v) {
        msgpack_pack_true(k);
    } else {
        msgpack_pack_false(k);
    }
}

static void cmd_pack_resources(msgpack_packer *k, const struct cmd *c)
{
    msgpack_pack_array(k, c->resources.n);
    for (size_t i = 0; i < c->resources.n; i++) {
        const struct cmd_resource_op *op = &c->resources.ops[i];
        msgpack_pack_array(k, 5);
        cmd_pack_bool(k, op->is_delete);
        msgpack_pack_uint32(k, (uint32_t)op->kind);
        cmd_pack_slice(k, op->name);
        cmd_pack_slice(k, op->spec);
        msgpack_pack_int64(k, op->expect_revision);
    }
}

static void cmd_pack_cells(msgpack_packer *k, const struct sync_cell *cells, size_t n)
{
    msgpack_pack_array(k, n);
    for (size_t i = 0; i < n; i++) {
        const struct sync_cell *c = &cells[i];
        const bool detailed = usage_has_detail(&c->dims, &c->sums);
        const bool priced = usage_has_prices(&c->dims, &c->sums);
        const bool paid = c->dims.at[USAGE_PAYERS].n > 0;
        msgpack_pack_array(k, CMD_CELL_FIELDS + (detailed ? USAGE_DETAIL_FIELDS : 0u) +
                                  (priced ? USAGE_PRICE_FIELDS : 0u) + paid);
        msgpack_pack_uint32(k, c->worker);
        msgpack_pack_uint32(k, c->hour);
        for (int d = 0; d < USAGE_DIMS_BASIC; d++) {
            cmd_pack_slice(k, c->dims.at[d]);
        }
        msgpack_pack_uint64(k, c->sums.requests);
        msgpack_pack_uint64(k, c->sums.errors);
        msgpack_pack_uint64(k, c->sums.input_tokens);
        msgpack_pack_uint64(k, c->sums.cached_tokens);
        msgpack_pack_uint64(k, c->sums.output_tokens);
        cmd_pack_i128(k, c->sums.cost_pusd);
        if (detailed) {
            cmd_pack_slice(k, c->dims.at[USAGE_TIER]);
            cmd_pack_slice(k, c->dims.at[USAGE_DAY]);
            msgpack_pack_uint64(k, c->sums.cache_write_tokens);
            cmd_pack_i128(k, c->sums.cache_write_pusd);
            cmd_pack_i128(k, c->sums.tool_fees_pusd);
        }
        if (priced) {
            cmd_pack_i128(k, usage_sums_list(&c->sums));
            cmd_pack_i128(k, usage_sums_charged(&c->sums));
            msgpack_pack_uint64(k, c->sums.rated_requests);
        }
        if (paid) {
            cmd_pack_slice(k, c->dims.at[USAGE_PAYERS]);
        }
    }
}

static void cmd_pack_sync(msgpack_packer *k, const struct cmd_sync *s)
{
    msgpack_pack_array(k, 5);
    cmd_pack_slice(k, s->node);
    msgpack_pack_uint32(k, s->inc);
    msgpack_pack_uint64(k, s->seq);
    msgpack_pack_array(k, s->n_items);
    for (size_t i = 0; i < s->n_items; i++) {
        const struct cmd_sync_item *it = &s->items[i];
        const bool has_doubt = it->doubt > 0, has_busy = it->busy || has_doubt;
        const bool has_unsure = it->unsure > 0 || has_busy;
        msgpack_pack_array(k, 7u + has_unsure + has_busy + has_doubt);
        msgpack_pack_uint64(k, it->acct);
        msgpack_pack_uint32(k, it->wid);
        cmd_pack_i128(k, it->S);
        cmd_pack_i128(k, it->R);
        cmd_pack_i128(k, it->O);
        cmd_pack_i128(k, it->g);
        cmd_pack_bool(k, it->refused);
        if (has_unsure) {
            cmd_pack_i128(k, it->unsure);
        }
        if (has_busy) {
            cmd_pack_bool(k, it->busy);
        }
        if (has_doubt) {
            cmd_pack_i128(k, it->doubt);
        }
    }
    cmd_pack_cells(k, s->cells, s->n_cells);
}

static void cmd_pack_batch(msgpack_packer *k, const struct cmd *c)
{
    msgpack_pack_array(k, 2);
    msgpack_pack_array(k, c->batch.n_syncs);
    for (size_t i = 0; i < c->batch.n_syncs; i++) {
        cmd_pack_sync(k, &c->batch.syncs[i]);
    }
    msgpack_pack_array(k, c->batch.n_fence);
    for (size_t i = 0; i < c->batch.n_fence; i++) {
        msgpack_pack_array(k, 2);
        cmd_pack_slice(k, c->batch.fence[i].node);
        msgpack_pack_uint32(k, c->batch.fence[i].inc);
    }
}

static void cmd_pack_finals(msgpack_packer *k, const struct cmd_final *finals, size_t n)
{
    msgpack_pack_array(k, n);
    for (size_t i = 0; i < n; i++) {
        const bool has_parts = finals[i].settled_unsure > 0 || finals[i].doubt > 0;
        const bool has_unsure = finals[i].unsure > 0 || has_parts;
        msgpack_pack_array(k, 4u + has_unsure + 2u * has_parts);
        msgpack_pack_uint64(k, finals[i].acct);
        msgpack_pack_uint32(k, finals[i].wid);
        cmd_pack_i128(k, finals[i].spent);
        cmd_pack_i128(k, finals[i].over);
        if (has_unsure) {
            cmd_pack_i128(k, finals[i].unsure);
        }
        if (has_parts) {
            cmd_pack_i128(k, finals[i].settled_unsure);
            cmd_pack_i128(k, finals[i].doubt);
        }
    }
}

static void cmd_pack_reg(msgpack_packer *k, const struct cmd *c)
{
    const bool has_lost = c->reg.lost != CMD_LOST_NOTHING;

    msgpack_pack_array(k, has_lost ? 9u : 6u + c->reg.has_open);
    cmd_pack_slice(k, c->reg.node);
    msgpack_pack_uint32(k, c->reg.inc);
    cmd_pack_bool(k, c->reg.journal_ok);
    msgpack_pack_uint64(k, c->reg.last_seq);
    cmd_pack_finals(k, c->reg.finals, c->reg.n_finals);
    cmd_pack_cells(k, c->reg.cells, c->reg.n_cells);
    if (c->reg.has_open || has_lost) {
        cmd_pack_i128(k, c->reg.open);
    }
    if (has_lost) {
        cmd_pack_bool(k, c->reg.has_open);
        msgpack_pack_uint32(k, c->reg.lost);
    }
}

static void cmd_pack_reconcile(msgpack_packer *k, const struct cmd *c)
{
    msgpack_pack_array(k, 5);
    cmd_pack_slice(k, c->reconcile.node);
    msgpack_pack_uint32(k, c->reconcile.inc_old);
    msgpack_pack_uint32(k, (uint32_t)c->reconcile.proof);
    cmd_pack_finals(k, c->reconcile.finals, c->reconcile.n_finals);
    cmd_pack_bool(k, c->reconcile.all);
}

bool cmd_needs_gateways(const struct cmd *c)
{
    return c->type == CMD_MEMBER && (c->member.gateway || c->member.may_return);
}

static void cmd_pack_member(msgpack_packer *k, const struct cmd *c)
{
    const bool has_memory = c->member.memory_bytes > 0;
    const bool has_gateways = has_memory || cmd_needs_gateways(c);

    msgpack_pack_array(k, (has_gateways ? 13u : 11u) + has_memory);
    cmd_pack_bool(k, c->member.remove);
    cmd_pack_slice(k, c->member.name);
    msgpack_pack_uint64(k, c->member.raft_id);
    cmd_pack_slice(k, c->member.peer_addr);
    cmd_pack_slice(k, c->member.gateway_addr);
    cmd_pack_slice(k, c->member.region);
    cmd_pack_slice(k, c->member.version);
    msgpack_pack_uint8(k, (uint8_t)c->member.wish);
    cmd_pack_bool(k, c->member.invite);
    msgpack_pack_uint32(k, c->member.level);
    cmd_pack_bool(k, c->member.prefer_leader);
    if (has_gateways) {
        cmd_pack_bool(k, c->member.gateway);
        cmd_pack_bool(k, c->member.may_return);
    }
    if (has_memory) {
        msgpack_pack_uint64(k, c->member.memory_bytes);
    }
}

static void cmd_pack_cluster(msgpack_packer *k, const struct cmd *c)
{
    msgpack_pack_array(k, 2);
    msgpack_pack_bin(k, sizeof c->cluster.uuid);
    msgpack_pack_bin_body(k, c->cluster.uuid, sizeof c->cluster.uuid);
    msgpack_pack_bin(k, sizeof c->cluster.key_check);
    msgpack_pack_bin_body(k, c->cluster.key_check, sizeof c->cluster.key_check);
}

static void cmd_pack_calendar(msgpack_packer *k, const struct cmd *c)
{
    msgpack_pack_array(k, 3);
    msgpack_pack_uint32(k, c->calendar.id);
    msgpack_pack_uint32(k, c->calendar.first);
    msgpack_pack_array(k, c->calendar.n);
    for (size_t i = 0; i < c->calendar.n; i++) {
        msgpack_pack_int64(k, c->calendar.bounds[i]);
    }
}

static void cmd_pack_adjust(msgpack_packer *k, const struct cmd *c)
{
    const bool is_import = c->adjust.what == CMD_ADJUST_IMPORT;
    const bool is_invoice = c->adjust.what == CMD_ADJUST_INVOICE;

    msgpack_pack_array(k, is_invoice                                         ? 11
                          : c->adjust.what == CMD_ADJUST_SETTLE || is_import ? 10
                                                                             : 9);
    msgpack_pack_uint32(k, (uint32_t)c->adjust.what);
    cmd_pack_slice(k, c->adjust.budget);
    cmd_pack_bool(k, c->adjust.credit);
    cmd_pack_i128(k, c->adjust.amount);
    msgpack_pack_int64(k, c->adjust.until_ms);
    cmd_pack_slice(k, c->adjust.key);
    cmd_pack_slice(k, c->adjust.reason);
    cmd_pack_slice(k, c->adjust.who);
    cmd_pack_slice(k, c->adjust.node);
    if (c->adjust.what == CMD_ADJUST_SETTLE) {
        msgpack_pack_uint32(k, (uint32_t)c->adjust.spent);
    } else if (is_invoice) {
        msgpack_pack_int64(k, c->adjust.from_ms);
        msgpack_pack_uint64(k, c->adjust.after);
    } else if (is_import) {
        msgpack_pack_array(k, c->adjust.n_imports);
        for (size_t i = 0; i < c->adjust.n_imports; i++) {
            const struct cmd_import *it = &c->adjust.imports[i];
            msgpack_pack_array(k, 5 + it->has_carry);
            cmd_pack_slice(k, it->budget);
            cmd_pack_slice(k, it->value);
            cmd_pack_i128(k, it->spent);
            cmd_pack_i128(k, it->limit);
            msgpack_pack_int64(k, it->resets_ms);
            if (it->has_carry) {
                cmd_pack_i128(k, it->carry);
            }
        }
    }
}

static void cmd_pack_permits(msgpack_packer *k, const struct cmd *c)
{
    msgpack_pack_array(k, c->permits.n);
    for (size_t i = 0; i < c->permits.n; i++) {
        const struct permit_op *op = &c->permits.ops[i];
        msgpack_pack_array(k, 9);
        msgpack_pack_uint8(k, (uint8_t)op->what);
        cmd_pack_slice(k, op->pool);
        cmd_pack_slice(k, op->node);
        msgpack_pack_uint32(k, op->inc);
        msgpack_pack_uint64(k, op->epoch);
        msgpack_pack_uint64(k, op->ver);
        msgpack_pack_int64(k, op->R);
        msgpack_pack_int64(k, op->g);
        msgpack_pack_int64(k, op->floor);
    }
}

static void cmd_pack_breakers(msgpack_packer *k, const struct cmd *c)
{
    msgpack_pack_array(k, c->breakers.n);
    for (size_t i = 0; i < c->breakers.n; i++) {
        const struct breaker_op *op = &c->breakers.ops[i];
        msgpack_pack_array(k, 5);
        msgpack_pack_uint8(k, (uint8_t)op->what);
        cmd_pack_slice(k, op->key);
        cmd_pack_slice(k, op->node);
        msgpack_pack_uint64(k, op->token);
        cmd_pack_bool(k, op->good);
    }
}

static void cmd_pack_token(msgpack_packer *k, const struct cmd *c)
{
    msgpack_pack_array(k, (TOKEN_HAS_TEAM(c->token.role) ? 6u : 5u) + (c->token.owner.n > 0));
    cmd_pack_bool(k, c->token.is_delete);
    cmd_pack_slice(k, c->token.name);
    msgpack_pack_uint32(k, (uint32_t)c->token.role);
    msgpack_pack_bin(k, sizeof c->token.hash);
    msgpack_pack_bin_body(k, c->token.hash, sizeof c->token.hash);
    msgpack_pack_int64(k, c->token.expires_ms);
    if (TOKEN_HAS_TEAM(c->token.role)) {
        cmd_pack_slice(k, c->token.team);
    }
    if (c->token.owner.n > 0) {
        cmd_pack_slice(k, c->token.owner);
    }
}

static void cmd_pack_authored(msgpack_packer *k, const struct cmd *c)
{
    msgpack_pack_array(k, 4);
    msgpack_pack_uint32(k, c->authored.what);
    cmd_pack_slice(k, c->authored.name);
    cmd_pack_slice(k, c->authored.rows);
    msgpack_pack_uint64(k, c->authored.number);
}

static void cmd_pack_backup(msgpack_packer *k, const struct cmd_backup *b)
{
    msgpack_pack_array(k, 6);
    cmd_pack_slice(k, b->name);
    msgpack_pack_uint64(k, b->revision);
    msgpack_pack_int64(k, b->started_ms);
    cmd_pack_slice(k, b->file);
    msgpack_pack_uint64(k, b->bytes);
    cmd_pack_slice(k, b->error);
}

static void cmd_pack_master_key(msgpack_packer *k, const struct cmd_master_key *m)
{
    msgpack_pack_array(k, 2);
    msgpack_pack_uint32(k, m->number);
    msgpack_pack_bin(k, sizeof m->check);
    msgpack_pack_bin_body(k, m->check, sizeof m->check);
}

static void cmd_pack_condition(msgpack_packer *k, const struct cmd_condition *c)
{
    msgpack_pack_array(k, 7);
    msgpack_pack_uint32(k, c->kind);
    cmd_pack_slice(k, c->name);
    msgpack_pack_uint64(k, c->revision);
    cmd_pack_slice(k, c->key);
    cmd_pack_bool(k, c->active);
    msgpack_pack_uint32(k, c->event);
    cmd_pack_slice(k, c->details);
}

static void cmd_pack_note(msgpack_packer *k, const struct cmd *c)
{
    msgpack_pack_array(k, c->note.count > 0 ? 6 : 3);
    cmd_pack_slice(k, c->note.what);
    cmd_pack_slice(k, c->note.kind);
    cmd_pack_slice(k, c->note.name);
    if (c->note.count > 0) {
        msgpack_pack_uint64(k, c->note.count);
        msgpack_pack_int64(k, c->note.since_ms);
        cmd_pack_slice(k, c->note.reason);
    }
}

static void cmd_pack_person(msgpack_packer *k, const struct cmd_person *p)
{
    msgpack_pack_array(k, 4 + CMD_PERSON_ALIASES + (p->token.n > 0));
    cmd_pack_slice(k, p->name);
    cmd_pack_slice(k, p->subject);
    cmd_pack_bool(k, p->verified);
    msgpack_pack_int64(k, p->issued_ms);
    for (size_t i = 0; i < CMD_PERSON_ALIASES; i++) {
        cmd_pack_slice(k, p->aliases[i]);
    }
    if (p->token.n > 0) {
        cmd_pack_slice(k, p->token);
    }
}

/* A body that has an encoding of its own. */
static void cmd_pack_opaque(msgpack_packer *k, struct slice body)
{
    msgpack_pack_array(k, 1);
    cmd_pack_slice(k, body);
}

static void cmd_pack_each(msgpack_packer *k, const struct cmd *c)
{
    msgpack_pack_array(k, 3);
    msgpack_pack_uint32(k, (uint32_t)c->each.kind);
    cmd_pack_slice(k, c->each.name);
    cmd_pack_slice(k, c->each.value);
}

static void cmd_pack_open(msgpack_packer *k, const struct cmd_open *open)
{
    msgpack_pack_array(k, open->spelling.n > 0 ? 5 : 4);
    cmd_pack_slice(k, open->node);
    msgpack_pack_uint32(k, open->inc);
    cmd_pack_bool(k, open->is_short_of_memory);
    msgpack_pack_array(k, open->n);
    for (size_t i = 0; i < open->n; i++) {
        const struct cmd_open_item *item = &open->items[i];
        msgpack_pack_array(k, 5);
        msgpack_pack_uint32(k, (uint32_t)item->kind);
        cmd_pack_slice(k, item->name);
        cmd_pack_slice(k, item->value);
        cmd_pack_bool(k, item->is_customer);
        cmd_pack_i128(k, item->amount);
    }
    if (open->spelling.n > 0) {
        cmd_pack_slice(k, open->spelling);
    }
}

static void cmd_pack_tick(msgpack_packer *k, const struct cmd *c)
{
    msgpack_pack_array(k, 2);
    msgpack_pack_uint64(k, c->tick.hash_index);
    msgpack_pack_uint64(k, c->tick.hash);
}

static void cmd_pack_notified(msgpack_packer *k, const struct cmd *c)
{
    const bool has_places = c->notified.places.n > 0;
    const bool has_trouble = c->notified.lost > 0 || c->notified.error.n > 0 || has_places;

    msgpack_pack_array(k, has_trouble ? 5 + has_places : 2 + c->notified.is_audit);
    cmd_pack_slice(k, c->notified.webhook);
    msgpack_pack_uint64(k, c->notified.upto);
    if (c->notified.is_audit || has_trouble) {
        cmd_pack_bool(k, c->notified.is_audit);
    }
    if (has_trouble) {
        msgpack_pack_uint64(k, c->notified.lost);
        cmd_pack_slice(k, c->notified.error);
    }
    if (has_places) {
        cmd_pack_slice(k, c->notified.places);
    }
}

static void cmd_pack_gate(msgpack_packer *k, const struct cmd *c)
{
    msgpack_pack_array(k, 1);
    msgpack_pack_uint32(k, c->gate.level);
}

static void cmd_pack_budget_request(msgpack_packer *k, const struct cmd_budget_request *r)
{
    msgpack_pack_array(k, 6);
    msgpack_pack_uint32(k, r->what);
    msgpack_pack_uint64(k, r->id);
    cmd_pack_slice(k, r->budget);
    cmd_pack_slice(k, r->value);
    cmd_pack_i128(k, r->amount);
    cmd_pack_slice(k, r->reason);
}

void cmd_pack_body(msgpack_packer *k, const struct cmd *c)
{
    switch (c->type) {
    case CMD_NOOP:
    case CMD_SET_TIME:
        msgpack_pack_array(k, 0);
        break;
    case CMD_RESOURCES:
        cmd_pack_resources(k, c);
        break;
    case CMD_BATCH:
        cmd_pack_batch(k, c);
        break;
    case CMD_REGISTER:
    case CMD_RELEASE:
        cmd_pack_reg(k, c);
        break;
    case CMD_RECONCILE:
        cmd_pack_reconcile(k, c);
        break;
    case CMD_MEMBER:
        cmd_pack_member(k, c);
        break;
    case CMD_TICK:
        cmd_pack_tick(k, c);
        break;
    case CMD_CLUSTER:
        cmd_pack_cluster(k, c);
        break;
    case CMD_ADJUST:
        cmd_pack_adjust(k, c);
        break;
    case CMD_CALENDAR:
        cmd_pack_calendar(k, c);
        break;
    case CMD_GATE:
        cmd_pack_gate(k, c);
        break;
    case CMD_PERMITS:
        cmd_pack_permits(k, c);
        break;
    case CMD_BREAKERS:
        cmd_pack_breakers(k, c);
        break;
    case CMD_NOTIFIED:
        cmd_pack_notified(k, c);
        break;
    case CMD_TOKEN:
        cmd_pack_token(k, c);
        break;
    case CMD_EACH:
        cmd_pack_each(k, c);
        break;
    case CMD_OPEN:
        cmd_pack_open(k, &c->open);
        break;
    case CMD_QUOTAS:
        msgpack_pack_array(k, 1);
        cmd_pack_bool(k, c->quotas.enforce);
        break;
    case CMD_NOTE:
        cmd_pack_note(k, c);
        break;
    case CMD_PERSON:
        cmd_pack_person(k, &c->person);
        break;
    case CMD_BACKUP:
        cmd_pack_backup(k, &c->backup);
        break;
    case CMD_MASTER_KEY:
        cmd_pack_master_key(k, &c->master_key);
        break;
    case CMD_CONDITION:
        cmd_pack_condition(k, &c->condition);
        break;
    case CMD_BUDGET_REQUEST:
        cmd_pack_budget_request(k, &c->budget_request);
        break;
    case CMD_CHILD:
        cmd_pack_opaque(k, c->child);
        break;
    case CMD_ITEMS:
        cmd_pack_opaque(k, c->items);
        break;
    case CMD_PRICES:
        cmd_pack_opaque(k, c->prices);
        break;
    case CMD_MONTH:
        cmd_pack_opaque(k, c->month);
        break;
    case CMD_BOOK:
        cmd_pack_opaque(k, c->book);
        break;
    case CMD_INCIDENT:
        cmd_pack_opaque(k, c->incident);
        break;
    case CMD_SCIM:
        cmd_pack_opaque(k, c->scim);
        break;
    case CMD_CREDIT:
        cmd_pack_opaque(k, c->credit);
        break;
    case CMD_LOGIN:
        cmd_pack_opaque(k, c->login);
        break;
    case CMD_MCP_LOGIN:
        cmd_pack_opaque(k, c->mcp_login);
        break;
    case CMD_AUTHORED:
        cmd_pack_authored(k, c);
        break;
    }
}
