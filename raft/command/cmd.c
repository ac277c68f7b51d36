/* Encoding of commands. A command is one msgpack array; every struct in it is an array too, so that
 * a later version can add fields at the end:
 *
 *   98|99 version type d3 t_ms(8) c2|c3 origin inc reqno body [who]
 *       0       1    2  3   4..11    12
 *
 * The packer is msgpack-c's. The bodies are packed in cmd_pack.c; decoding is in cmd_decode.c. */
#include "raft/command/cmd.h"

#include <msgpack.h>

#include "base/check.h"
#include "base/levels.h"
#include "base/limits.h"
#include "base/plant.h"
#include "raft/command/calendar.h"
#include "raft/command/cmd_pack_i.h"
#include "raft/command/cmd_peek.h"

#define CMD_LEVEL_AT   1
#define CMD_TYPE_AT    2
#define CMD_STAMP_AT   4
#define CMD_JUMP_AT    12
#define CMD_HEAD_BYTES 13

static int cmd_write(void *data, const char *p, size_t n)
{
    buf_add(data, p, n);
    return 0; /* The buffer's `full` tells. */
}

static uint32_t cmd_level(const struct cmd *c)
{
    for (size_t i = 0; c->type == CMD_PERMITS && i < c->permits.n; i++) {
        if (c->permits.ops[i].what == PERMIT_MOVE) {
            return CMD_LEVEL_MOVE;
        }
    }
    if (c->type == CMD_RELEASE && !c->reg.journal_ok) {
        return CMD_LEVEL_PARTS;
    }
    return c->type == CMD_BREAKERS ? CMD_LEVEL_BREAKERS : 1;
}

uint32_t cmd_level_known(void)
{
    return CMD_LEVEL + (PLANTED(next_level) ? 1 : 0);
}

uint32_t cmd_level_of(struct slice encoded)
{
    uint8_t level = encoded.n > CMD_LEVEL_AT ? (uint8_t)encoded.p[CMD_LEVEL_AT] : 0;

    return level < 0x80 ? level : 0; /* A msgpack number of one byte. */
}

bool cmd_has_type(struct slice encoded, enum cmd_type type)
{
    return encoded.n > CMD_TYPE_AT && (uint8_t)encoded.p[CMD_TYPE_AT] == type;
}

bool cmd_has_fixed_head(struct slice encoded)
{
    const uint8_t *p = (const uint8_t *)encoded.p;

    /* An array, a level and a type of one byte each, and then a 64-bit integer. */
    return encoded.n >= CMD_HEAD_BYTES && p[0] >> 4 == 9 && p[CMD_LEVEL_AT] < 0x80 &&
           p[CMD_TYPE_AT] < 0x80 && p[CMD_STAMP_AT - 1] == 0xd3;
}

/* The first operation on MCP sessions (raft/state/mcp/mcp_sessions.h). */
#define CMD_MCP_SESSION_OP 64

static bool cmd_has_client(const struct cmd *c)
{
    return c->address.n > 0 || c->by != CMD_BY_ADMIN;
}

/* Somebody asked for it: that is one more field. */
static void cmd_head_who(char *head, const struct cmd *c)
{
    static const char levels[] = {
        [CMD_AUTHORED] = CMD_LEVEL_AUTHORED,   [CMD_PERSON] = CMD_LEVEL_PERSON,
        [CMD_ITEMS] = CMD_LEVEL_ITEMS,         [CMD_CHILD] = CMD_LEVEL_CHILD,
        [CMD_BACKUP] = BACKUP_LEVEL,           [CMD_MASTER_KEY] = CMD_LEVEL_MASTER_KEY,
        [CMD_CONDITION] = CMD_LEVEL_CONDITION, [CMD_MCP_LOGIN] = MCP_LEVEL,
        [CMD_LOGIN] = CMD_LEVEL_LOGIN,         [CMD_BUDGET_REQUEST] = SELF_SERVICE_LEVEL,
        [CMD_MONTH] = CMD_LEVEL_MONTH,         [CMD_SET_TIME] = CMD_LEVEL_SET_TIME,
        [CMD_PRICES] = CMD_LEVEL_PRICES,       [CMD_INCIDENT] = INCIDENT_LEVEL,
        [CMD_BOOK] = EACH_LEVEL_BOOK};

    if (c->who.n > 0 || c->type >= CMD_TOKEN) {
        head[CMD_LEVEL_AT] = c->type == CMD_EACH ? CMD_LEVEL_EACH : CMD_LEVEL_AUDIT;
    }
    if (c->type == CMD_TOKEN && c->token.role > TOKEN_READ) {
        head[CMD_LEVEL_AT] = CMD_LEVEL_ROLES;
    }
    if (c->type < ARRAY_LEN(levels) && levels[c->type] != 0) {
        head[CMD_LEVEL_AT] = levels[c->type];
    }
    if (cmd_needs_gateways(c)) {
        head[CMD_LEVEL_AT] = CMD_LEVEL_GATEWAYS;
    }
    if (c->team.n > 0 || c->type == CMD_QUOTAS ||
        (c->type == CMD_TOKEN && c->token.role == TOKEN_ANALYST)) {
        head[CMD_LEVEL_AT] = QUOTA_LEVEL;
    }
    if (c->type == CMD_CREDIT) {
        head[CMD_LEVEL_AT] = CMD_LEVEL_CREDIT;
    }
    if (c->type == CMD_TOKEN && c->token.role == TOKEN_DEVELOPER) {
        head[CMD_LEVEL_AT] = CMD_LEVEL_DEVELOPER;
    }
    if (c->type == CMD_MCP_LOGIN && c->mcp_login.n > 0 &&
        (uint8_t)c->mcp_login.p[0] >= CMD_MCP_SESSION_OP) {
        head[CMD_LEVEL_AT] = MCP_SESSIONS_LEVEL;
    }
    if (c->type == CMD_CONDITION && c->condition.kind == KIND_BUDGET) {
        head[CMD_LEVEL_AT] = ALLOWANCE_RISE_LEVEL;
    }
    if (c->type == CMD_CONDITION && c->condition.kind == KIND_PROVIDER) {
        head[CMD_LEVEL_AT] = CMD_LEVEL_MARGINS;
    }
    if (c->type == CMD_CONDITION && c->condition.kind == KIND_MODEL) {
        head[CMD_LEVEL_AT] = UNKNOWN_USAGE_LEVEL;
    }
    if (c->type == CMD_CONDITION && c->condition.kind == KIND_KEY) {
        head[CMD_LEVEL_AT] = KEY_LEVEL_EXPIRING;
    }
    if (c->type == CMD_CONDITION && c->condition.kind == KIND_ROUTE) {
        head[CMD_LEVEL_AT] = c->condition.key.n > 0 ? ROUTE_LEVEL_REJECTED : ROUTE_QUALITY_LEVEL;
    }
    if (c->type == CMD_ADJUST && c->adjust.what == CMD_ADJUST_SETTLE) {
        head[CMD_LEVEL_AT] = CMD_LEVEL_SETTLE;
    }
    if (c->type == CMD_ADJUST && c->adjust.what == CMD_ADJUST_DOUBT) {
        head[CMD_LEVEL_AT] = BUDGET_LEVEL_BREAKS;
    }
    if (c->type == CMD_ADJUST && c->adjust.what == CMD_ADJUST_IMPORT) {
        head[CMD_LEVEL_AT] = LEDGER_LEVEL_IMPORT;
        for (size_t i = 0; i < c->adjust.n_imports; i++) {
            if (c->adjust.imports[i].has_carry) {
                head[CMD_LEVEL_AT] = LEVEL_GRANTS;
            }
        }
    }
    if (c->type == CMD_ADJUST && c->adjust.what == CMD_ADJUST_SET) {
        head[CMD_LEVEL_AT] = MANAGEMENT_LEVEL;
    }
    if (c->type == CMD_ADJUST && c->adjust.what == CMD_ADJUST_INVOICE) {
        head[CMD_LEVEL_AT] = LEVEL_LOST_CALLS;
    }
    if (c->type == CMD_ADJUST &&
        (c->adjust.what == CMD_ADJUST_GRANT || c->adjust.what == CMD_ADJUST_TRANSFER)) {
        head[CMD_LEVEL_AT] = LEVEL_GRANTS;
    }
    if (c->type == CMD_SCIM || (c->type == CMD_TOKEN && c->token.role == TOKEN_SCIM)) {
        head[CMD_LEVEL_AT] = CMD_LEVEL_SCIM;
    }
    if (c->type == CMD_NOTIFIED && c->notified.is_audit) {
        head[CMD_LEVEL_AT] = WEBHOOK_AUDIT_LEVEL;
    }
    if (c->type == CMD_MEMBER && c->member.memory_bytes > 0) {
        head[CMD_LEVEL_AT] = EACH_LEVEL_MEMORY;
    }
    if ((c->type == CMD_PERSON && c->person.token.n > 0) ||
        (c->type == CMD_TOKEN && c->token.owner.n > 0)) {
        head[CMD_LEVEL_AT] = PERSON_LEVEL_ID;
    }
    if (c->type == CMD_BUDGET_REQUEST && c->budget_request.what == CMD_BUDGET_STEP) {
        head[CMD_LEVEL_AT] = BUDGET_LEVEL_STEPS;
    }
    if (c->type == CMD_OPEN) {
        head[CMD_LEVEL_AT] = EACH_LEVEL_OPEN;
    }
    if (c->who.n > 0 || c->team.n > 0) {
        head[0] = (char)(c->team.n > 0 ? 0x9a : 0x99);
    }
    if (cmd_has_client(c)) {
        head[0] = (char)0x9c;
    }
    if (cmd_has_client(c) || (c->type == CMD_NOTE && c->note.count > 0) ||
        (c->type == CMD_NOTIFIED && (c->notified.lost > 0 || c->notified.error.n > 0))) {
        head[CMD_LEVEL_AT] = AUDIT_LEVEL_ACCESS;
    }
    if (c->type == CMD_NOTIFIED && c->notified.places.n > 0) {
        head[CMD_LEVEL_AT] = LEVEL_USAGE_HOOK;
    }
}

size_t cmd_permit_bytes(const struct permit_op *op)
{
    return op->pool.n + op->node.n + 64;
}

bool cmd_permits_has_room(size_t n_ops, size_t bytes)
{
    return n_ops < PERMIT_OPS_MAX && bytes <= CMD_BYTES_MAX / 2;
}

/* What no decoder takes may not get into a log: its sender would be refused for ever. */
static bool cmd_has_room(const struct cmd *c)
{
    size_t most = 0, room = SYNC_CELLS_MAX;

    if (c->type == CMD_REGISTER || c->type == CMD_RELEASE) {
        most = c->reg.n_cells;
    } else if (c->type == CMD_PERMITS) {
        most = c->permits.n;
        room = PERMIT_OPS_MAX;
    } else if (c->type == CMD_BREAKERS) {
        most = c->breakers.n;
        room = BREAKER_OPS_MAX;
    } else if (c->type == CMD_OPEN) {
        most = c->open.n;
        room = CMD_OPEN_MAX;
    } else if (c->type == CMD_CALENDAR) {
        most = c->calendar.n;
        room = CALENDAR_BOUNDS_MAX;
    }
    for (size_t i = 0; c->type == CMD_BATCH && i < c->batch.n_syncs; i++) {
        const struct cmd_sync *s = &c->batch.syncs[i];
        static_assert(SYNC_ITEMS_MAX == SYNC_CELLS_MAX, "one bound for both");
        most = s->n_items > most ? s->n_items : most;
        most = s->n_cells > most ? s->n_cells : most;
    }
    return most <= room;
}

/* A test of what does not fit need not have 30,000 accounts. */
static size_t cmd_bytes_max(const struct cmd *c)
{
    bool is_life = c->type == CMD_REGISTER || c->type == CMD_RELEASE;

    return is_life && PLANTED(cmd_small) ? 4096 : CMD_BYTES_MAX;
}

int cmd_encode(const struct cmd *c, struct buf *out)
{
    static const char head[CMD_HEAD_BYTES] = {(char)0x98, 0, 0, (char)0xd3};
    size_t before = out->n;
    msgpack_packer k;
    struct buf all;

    if (!cmd_has_room(c)) {
        return Q_ETOOBIG;
    }
    buf_init(&all, cmd_bytes_max(c));
    buf_add(&all, head, sizeof head);
    all.p[CMD_LEVEL_AT] = (char)cmd_level(c);
    all.p[CMD_TYPE_AT] = (char)c->type;
    cmd_stamp(all.p, all.n, c->t_ms, c->jump_ok);
    cmd_head_who(all.p, c);
    msgpack_packer_init(&k, &all, cmd_write);
    cmd_pack_slice(&k, c->origin);
    msgpack_pack_uint32(&k, c->origin_inc);
    msgpack_pack_uint64(&k, c->reqno);
    cmd_pack_body(&k, c);
    if (c->who.n > 0 || c->team.n > 0 || cmd_has_client(c)) {
        cmd_pack_slice(&k, c->who.n > 0 ? c->who : SLICE(""));
    }
    if (c->team.n > 0 || cmd_has_client(c)) {
        cmd_pack_slice(&k, c->team.n > 0 ? c->team : SLICE(""));
    }
    if (cmd_has_client(c)) {
        cmd_pack_slice(&k, c->address.n > 0 ? c->address : SLICE(""));
        msgpack_pack_uint32(&k, c->by);
    }
    if (!all.full) {
        buf_add_slice(out, buf_slice(&all));
    }
    buf_deinit(&all);
    return out->n > before ? 0 : Q_ETOOBIG;
}

void cmd_stamp(char *encoded, size_t n, int64_t t_ms, bool jump_ok)
{
    ASSERT(n >= CMD_HEAD_BYTES);
    ASSERT((uint8_t)encoded[CMD_STAMP_AT - 1] == 0xd3);
    for (size_t i = 0; i < 8; i++) {
        encoded[CMD_STAMP_AT + i] = (char)((uint64_t)t_ms >> (56 - 8 * i));
    }
    encoded[CMD_JUMP_AT] = (char)(jump_ok ? 0xc3 : 0xc2);
}
