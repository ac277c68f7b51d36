/* Tests that the largest command of each type that a node can build fits and round-trips. Each has
 * the maximum number of parts, the longest strings and the widest numbers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/limits.h"
#include "raft/command/calendar.h"
#include "raft/command/cmd.h"

#define WIDE ((i128)1 << 99)
#define NAME text(NAME_BYTES_MAX)

static struct arena arena;

static struct slice text(size_t n)
{
    static char letters[SPEC_BYTES_MAX];

    return slice_of(memset(letters, 'x', n), n);
}

static void *times(size_t n, const void *one, size_t bytes)
{
    char *all = arena_alloc(&arena, n * bytes);

    for (size_t i = 0; i < n; i++) {
        memcpy(all + i * bytes, one, bytes);
    }
    return all;
}

static struct sync_cell *cells(size_t n)
{
    struct sync_cell c = {.worker = UINT32_MAX,
                          .hour = UINT32_MAX,
                          .sums = {UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX, WIDE,
                                   UINT64_MAX, WIDE, WIDE, WIDE, WIDE, UINT64_MAX}};

    for (int d = 0; d < USAGE_DIMS_BASIC; d++) {
        c.dims.at[d] = text(USAGE_TEXT_BYTES_MAX);
    }
    c.dims.at[USAGE_TIER] = text(USAGE_TIER_BYTES_MAX);
    c.dims.at[USAGE_DAY] = text(USAGE_DAY_BYTES_MAX);
    c.dims.at[USAGE_PAYERS] = text(USAGE_TEXT_BYTES_MAX);
    return times(n, &c, sizeof c);
}

static void condition(struct cmd *c)
{
    c->condition = (struct cmd_condition){.kind = KIND_ALERT,
                                          .name = NAME,
                                          .key = text(CMD_CONDITION_KEY_BYTES_MAX),
                                          .details = text(CMD_CONDITION_DETAILS_BYTES_MAX)};
}

static void token(struct cmd *c)
{
    c->token.role = TOKEN_TEAM;
    c->token.name = c->token.team = NAME;
}

static void each(struct cmd *c)
{
    c->each.kind = KIND_BUDGET;
    c->each.name = c->each.value = NAME;
}

static void open_values(struct cmd *c)
{
    c->team = NAME;
    c->open = (struct cmd_open){NAME, UINT32_MAX, true, NULL, CMD_OPEN_MAX, NAME};
    c->open.items = arena_alloc(&arena, CMD_OPEN_MAX * sizeof *c->open.items);
    for (size_t i = 0; i < CMD_OPEN_MAX; i++) {
        c->open.items[i] = (struct cmd_open_item){KIND_LIMIT, NAME, NAME, true, WIDE};
    }
}

static void quotas(struct cmd *c)
{
    c->quotas.enforce = true;
    c->team = NAME;
}

static struct cmd_final *finals(size_t n)
{
    const struct cmd_final f = {UINT64_MAX, UINT32_MAX, WIDE, WIDE, WIDE, WIDE, WIDE};

    return times(n, &f, sizeof f);
}

/* Builds a leader's batch or, if @stops, the final usage report of a stopping node. */
static void batch(struct cmd *c, bool stops)
{
    const struct cmd_sync_item item = {UINT64_MAX, UINT32_MAX, WIDE, WIDE, WIDE,
                                       WIDE,       WIDE,       WIDE, true, true};
    const struct cmd_fence fence = {NAME, UINT32_MAX};
    struct cmd_sync s = {.node = NAME, .inc = UINT32_MAX, .seq = UINT64_MAX};

    s.items = times(SYNC_ITEMS_MAX, &item, sizeof item);
    s.n_items = stops ? 0 : SYNC_ITEMS_MAX;
    s.n_cells = stops ? CMD_PART_CELLS : CMD_PART_SYNC_CELLS;
    s.cells = cells(s.n_cells);
    c->batch.syncs = times(1, &s, sizeof s);
    c->batch.n_syncs = 1;
    c->batch.fence = times(MEMBERS_MAX, &fence, sizeof fence);
    c->batch.n_fence = MEMBERS_MAX;
}

/* Builds the partial command that is sent when an incarnation's whole report does not fit. */
static void incarnation_report(struct cmd *c, bool of_cells)
{
    c->reg.node = NAME;
    c->reg.n_finals = of_cells ? 0 : CMD_PART_FINALS;
    c->reg.finals = finals(CMD_PART_FINALS);
    c->reg.n_cells = of_cells ? CMD_PART_CELLS : 1;
    c->reg.cells = cells(c->reg.n_cells);
    c->reg.has_open = true;
    c->reg.open = WIDE;
}

static void permits(struct cmd *c, bool short_names)
{
    const struct permit_op op = {.what = PERMIT_SHARE,
                                 .pool = text(short_names ? 4 : PERMIT_KEY_BYTES),
                                 .node = short_names ? text(1) : NAME,
                                 .inc = UINT32_MAX,
                                 .epoch = UINT64_MAX,
                                 .ver = UINT64_MAX,
                                 .R = INT64_MAX,
                                 .g = INT64_MAX,
                                 .floor = INT64_MAX};

    for (size_t bytes = 0; cmd_permits_has_room(c->permits.n, bytes); c->permits.n++) {
        bytes += cmd_permit_bytes(&op);
    }
    c->permits.ops = times(c->permits.n, &op, sizeof op);
}

static void resources(struct cmd *c, bool other)
{
    const struct cmd_resource_op put = {
        .name = NAME, .spec = text(other ? 2 : SPEC_BYTES_MAX), .expect_revision = INT64_MAX};

    c->resources.n = (CMD_BYTES_MAX - 1024) / (put.name.n + put.spec.n + 20);
    c->resources.ops = times(c->resources.n, &put, sizeof put);
}

static void breakers(struct cmd *c)
{
    const struct breaker_op trip = {
        .what = BREAKER_TRIP, .key = text(BREAKER_KEY_BYTES), .node = NAME, .token = UINT64_MAX};

    c->breakers.n = CMD_PART_BREAKERS;
    c->breakers.ops = times(c->breakers.n, &trip, sizeof trip);
}

static void reconciliation(struct cmd *c)
{
    c->reconcile.node = NAME;
    c->reconcile.proof = CMD_PROOF_OPERATOR;
    c->reconcile.n_finals = CMD_PART_FINALS;
    c->reconcile.finals = finals(CMD_PART_FINALS);
}

static void adjustment(struct cmd *c)
{
    c->adjust.what = CMD_ADJUST_RESOLVE;
    c->adjust.budget = c->adjust.key = c->adjust.who = c->adjust.node = NAME;
    c->adjust.reason = text(CMD_REASON_BYTES_MAX);
    c->adjust.amount = WIDE;
}

static void authored_rows(struct cmd *c)
{
    c->authored.what = 1;
    c->authored.name = NAME;
    c->authored.rows = slice_of(arena_zalloc(&arena, CMD_PART_ROWS_BYTES), CMD_PART_ROWS_BYTES);
    c->authored.number = UINT64_MAX;
}

/* Builds the largest command of a type. @other selects a second large variant, if there is one. The
 * switch has no default, so a new type does not compile until it is added here. */
static void items(struct cmd *c)
{
    c->items.n = CMD_PART_ITEMS * CMD_ITEM_BYTES;
    c->items.p = arena_zalloc(&arena, c->items.n);
}

static void member(struct cmd *c)
{
    c->member.name = c->member.region = c->member.version = NAME;
    c->member.peer_addr = c->member.gateway_addr = text(2 * NAME_BYTES_MAX);
}

static void largest(struct cmd *c, bool other)
{
    switch (c->type) {
    case CMD_NOOP:
    case CMD_SET_TIME:
    case CMD_TICK:
    case CMD_CLUSTER:
    case CMD_GATE:
    case CMD_MASTER_KEY:
        break;          /* These have a fixed size. */
    case CMD_RESOURCES: /* Larger requests are refused or split. */
        resources(c, other);
        break;
    case CMD_BATCH:
        batch(c, other);
        break;
    case CMD_REGISTER:
    case CMD_RELEASE:
        incarnation_report(c, other);
        break;
    case CMD_RECONCILE:
        reconciliation(c);
        break;
    case CMD_MEMBER:
        member(c);
        break;
    case CMD_CALENDAR:
        c->calendar.n = CALENDAR_BOUNDS_MAX;
        c->calendar.bounds = times(c->calendar.n, &(int64_t){INT64_MAX}, sizeof(int64_t));
        break;
    case CMD_ADJUST:
        adjustment(c);
        break;
    case CMD_PERMITS:
        permits(c, other);
        break;
    case CMD_NOTIFIED:
        c->notified.webhook = c->notified.error = NAME;
        c->notified.lost = UINT64_MAX;
        break;
    case CMD_BREAKERS:
        breakers(c);
        break;
    case CMD_TOKEN:
        token(c);
        c->token.owner = NAME;
        break;
    case CMD_NOTE:
        c->note.what = c->note.kind = c->note.name = c->note.reason = NAME;
        c->note.count = UINT64_MAX;
        break;
    case CMD_QUOTAS:
        quotas(c);
        break;
    case CMD_OPEN:
        open_values(c);
        break;
    case CMD_EACH:
        each(c);
        break;
    case CMD_PERSON:
        c->person = (struct cmd_person){NAME, NAME, true, INT64_MAX, {NAME, NAME, NAME}, NAME};
        c->person.token =
            slice_of(arena_zalloc(&arena, CMD_PERSON_TOKEN_BYTES_MAX), CMD_PERSON_TOKEN_BYTES_MAX);
        break;
    case CMD_BACKUP:
        c->backup = (struct cmd_backup){NAME, UINT64_MAX, INT64_MAX, NAME, UINT64_MAX, NAME};
        break;
    case CMD_CONDITION:
        condition(c);
        break;
    case CMD_BUDGET_REQUEST:
        c->budget_request = (struct cmd_budget_request){1, UINT64_MAX, NAME, NAME, WIDE, NAME};
        break;
    case CMD_MCP_LOGIN:
        c->mcp_login = text(CMD_MCP_LOGIN_BYTES_MAX);
        break;
    case CMD_CHILD:
        c->child = slice_of(arena_zalloc(&arena, CMD_CHILD_BYTES_MAX), CMD_CHILD_BYTES_MAX);
        break;
    case CMD_PRICES:
        c->prices = slice_of(arena_zalloc(&arena, CMD_PRICES_BYTES_MAX), CMD_PRICES_BYTES_MAX);
        break;
    case CMD_MONTH:
        c->month = slice_of(arena_zalloc(&arena, CMD_MONTH_BYTES_MAX), CMD_MONTH_BYTES_MAX);
        break;
    case CMD_BOOK:
        c->book = text(CMD_BOOK_BYTES_MAX);
        break;
    case CMD_INCIDENT:
        c->incident = text(CMD_INCIDENT_BYTES_MAX);
        break;
    case CMD_SCIM:
        c->scim = slice_of(arena_zalloc(&arena, CMD_SCIM_BYTES_MAX), CMD_SCIM_BYTES_MAX);
        break;
    case CMD_CREDIT:
        c->credit = slice_of(arena_zalloc(&arena, CMD_CREDIT_BYTES_MAX), CMD_CREDIT_BYTES_MAX);
        break;
    case CMD_LOGIN:
        c->login = text(CMD_LOGIN_BYTES_MAX);
        break;
    case CMD_ITEMS:
        items(c);
        break;
    case CMD_AUTHORED:
        authored_rows(c);
        break;
    }
}

static void test_largest_commands_round_trip(void **state)
{
    struct errmsg err = {{0}};
    struct buf sent, again;
    struct cmd back;

    (void)state;
    for (unsigned i = 2 * CMD_NOOP; i / 2 <= CMD_TYPE_LAST; i++) {
        struct cmd c;
        memset(&c, 0, sizeof c);
        c.type = (enum cmd_type)(i / 2);
        c.origin = c.who = NAME;
        c.address = slice_of(NAME.p, CMD_ADDRESS_BYTES_MAX);
        arena_init(&arena, NULL);
        buf_init(&sent, CMD_BYTES_MAX);
        buf_init(&again, CMD_BYTES_MAX);
        largest(&c, i % 2 == 1);
        if (cmd_encode(&c, &sent) != 0 || cmd_decode(buf_slice(&sent), &arena, &back, &err) != 0) {
            fail_msg("type %u of %zu bytes: %s", i / 2, sent.n, err.text);
        }
        assert_int_equal(cmd_encode(&back, &again), 0);
        assert_true(slice_eq(buf_slice(&sent), buf_slice(&again)));
        buf_deinit(&sent);
        buf_deinit(&again);
        arena_deinit(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_largest_commands_round_trip)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
