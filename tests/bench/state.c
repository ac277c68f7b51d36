/* A state as large as wanted, as a snapshot file that a node can be restored from. Everything in it
 * was applied by commands: teams and their budgets, keys, credit, spending and usage of four days.
 *
 *   bench_state FILE MIB        of the state as it is sent, before it is packed
 *
 * Prints one JSON object. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/rng.h"
#include "raft/state/fsm.h"
#include "raft/table/snapshot_file.h"
#include "tests/unit/snapshot_writer.h"

#define SAMPLE_TEAMS 4000 /* How large a team is. */
#define OPS          512
#define ITEMS        1024
#define TEXT_BYTES   256
#define TEAMS_ORG    100 /* Teams of one organisation. */
#define TEAMS_KEY    10  /* One of so many teams has a key, and spends. */
#define HOURS        96
#define HOURS_REST   8 /* A key is used in one of so many hours. */
#define HOUR_MS      3600000
#define GRANT        1000000000000 /* A dollar. */
#define SPENT        3000000000

static struct state {
    struct fsm *fsm;
    uint64_t index, seq;
    int64_t now_ms;
    struct rng rng;
    struct buf cmd;
    struct cmd_resource_op ops[OPS];
    size_t n_ops;
    char text[OPS][2][TEXT_BYTES]; /* Of the operations: name, specification. */
    struct cmd_sync_item items[ITEMS];
    struct sync_cell cells[ITEMS];
    char keys[ITEMS][2][32], users[ITEMS][32];
} s;

static void state_apply(const struct cmd *c)
{
    struct fsm_result res;

    buf_clear(&s.cmd);
    ASSERT(cmd_encode(c, &s.cmd) == 0);
    cmd_stamp(s.cmd.p, s.cmd.n, s.now_ms, true);
    fsm_apply(s.fsm, ++s.index, buf_slice(&s.cmd), &res);
    if (res.status != 0) {
        (void)fprintf(stderr, "bench_state: %s\n", res.err.text);
        exit(1);
    }
}

/* Names in no order: what is sent is not smaller for it than that of people. */
static unsigned state_no(unsigned i)
{
    return i * 2654435761u; /* Odd: no two are equal. */
}

/* --- resources --- */

static void state_put_all(void)
{
    const struct cmd c = {.type = CMD_RESOURCES, .resources = {s.ops, s.n_ops}};

    if (s.n_ops > 0) {
        state_apply(&c);
        s.n_ops = 0;
    }
}

static void state_put(enum kind kind, const char *name, const char *spec)
{
    char (*text)[TEXT_BYTES] = s.text[s.n_ops];

    (void)snprintf(text[0], TEXT_BYTES, "%s", name);
    (void)snprintf(text[1], TEXT_BYTES, "%s", spec);
    s.ops[s.n_ops++] =
        (struct cmd_resource_op){false, kind, slice_str(text[0]), slice_str(text[1]), -1};
    if (s.n_ops == OPS) {
        state_put_all();
    }
}

static void state_team(unsigned i)
{
    char name[32], budget[48], spec[TEXT_BYTES];

    (void)snprintf(name, sizeof name, "team-%08x", state_no(i));
    (void)snprintf(spec, sizeof spec, "{\"org\":\"org-%05u\"}", i / TEAMS_ORG);
    state_put(KIND_TEAM, name, spec);
    (void)snprintf(budget, sizeof budget, "%s-month", name);
    (void)snprintf(spec, sizeof spec,
                   "{\"limit\":%u,\"match\":{\"team\":\"%s\"},\"mode\":\"hard\",\"unit\":\"usd\","
                   "\"window\":{\"every\":\"month\"}}",
                   100 + (unsigned)rng_below(&s.rng, 900), name);
    state_put(KIND_BUDGET, budget, spec);
}

static void state_key(unsigned i)
{
    char name[32], spec[TEXT_BYTES];
    unsigned long long mac[4];

    for (size_t k = 0; k < ARRAY_LEN(mac); k++) {
        mac[k] = (unsigned long long)rng_u64(&s.rng);
    }
    (void)snprintf(name, sizeof name, "key-%08x", state_no(i));
    (void)snprintf(spec, sizeof spec,
                   "{\"mac\":\"%016llx%016llx%016llx%016llx\",\"team\":\"team-%08x\"}", mac[0],
                   mac[1], mac[2], mac[3], state_no(i));
    state_put(KIND_KEY, name, spec);
}

static void state_resources(unsigned n)
{
    char name[32];

    for (unsigned i = 0; i < n; i += TEAMS_ORG) {
        (void)snprintf(name, sizeof name, "org-%05u", i / TEAMS_ORG);
        state_put(KIND_ORG, name, "{}");
    }
    state_put_all();
    for (unsigned i = 0; i < n; i++) {
        state_team(i);
    }
    state_put_all();
    for (unsigned i = 0; i < n; i += TEAMS_KEY) {
        state_key(i);
    }
    state_put_all();
}

/* --- what a node reports --- */

static void state_member(void)
{
    struct cmd c = {.type = CMD_MEMBER};

    c.member.name = SLICE("before");
    c.member.raft_id = 1;
    c.member.peer_addr = SLICE("127.0.0.1:1");
    state_apply(&c);
    c = (struct cmd){.type = CMD_REGISTER};
    c.reg.node = SLICE("before");
    c.reg.inc = 1;
    state_apply(&c);
}

/* What the key of team @i used in its @nth hour of use. */
static void state_use(size_t at, unsigned i, unsigned nth)
{
    static const char *const models[] = {"gpt-4o", "gpt-4o-mini", "claude-sonnet-4",
                                         "llama-3.3-70b"};
    struct sync_cell *cell = &s.cells[at];
    char budget[48], *key = s.keys[at][0], *team = s.keys[at][1];
    struct account_view v;

    (void)snprintf(team, 32, "team-%08x", state_no(i));
    (void)snprintf(key, 32, "key-%08x", state_no(i));
    (void)snprintf(s.users[at], 32, "user-%04x", (unsigned)rng_below(&s.rng, 65536));
    (void)snprintf(budget, sizeof budget, "%s-month", team);
    ASSERT(fsm_account_by_budget(s.fsm, slice_str(budget), &v) == 0);
    s.items[at] = (struct cmd_sync_item){
        .acct = v.acct, .wid = v.wid, .S = (i128)nth * SPENT, .R = 0, .O = 0, .g = GRANT};
    *cell = (struct sync_cell){.worker = 0, .hour = (uint32_t)(s.now_ms / HOUR_MS)};
    for (int d = 0; d < USAGE_DIMS_BASIC; d++) {
        cell->dims.at[d] = SLICE("");
    }
    cell->dims.at[USAGE_TEAM] = slice_str(team);
    cell->dims.at[USAGE_KEY] = slice_str(key);
    cell->dims.at[USAGE_USER] = slice_str(s.users[at]);
    cell->dims.at[USAGE_MODEL] = slice_str(models[rng_below(&s.rng, ARRAY_LEN(models))]);
    cell->dims.at[USAGE_PROVIDER] = SLICE("sim");
    cell->sums = (struct usage_sums){.requests = 1 + rng_below(&s.rng, 1000),
                                     .input_tokens = rng_below(&s.rng, 1000000),
                                     .output_tokens = rng_below(&s.rng, 300000),
                                     .cost_pusd = SPENT - (i128)rng_below(&s.rng, SPENT / 2)};
}

static void state_report(size_t n)
{
    struct cmd_sync sync = {.node = SLICE("before"),
                            .inc = 1,
                            .seq = ++s.seq,
                            .items = s.items,
                            .n_items = n,
                            .cells = s.cells,
                            .n_cells = n};
    struct cmd c = {.type = CMD_BATCH};

    c.batch.syncs = &sync;
    c.batch.n_syncs = 1;
    state_apply(&c);
}

static void state_spend(unsigned n)
{
    for (unsigned hour = 0; hour < HOURS; hour++) {
        size_t at = 0;
        s.now_ms += HOUR_MS;
        for (unsigned i = TEAMS_KEY * (hour % HOURS_REST); i < n; i += TEAMS_KEY * HOURS_REST) {
            state_use(at++, i, hour / HOURS_REST);
            if (at == ITEMS) {
                state_report(at);
                at = 0;
            }
        }
        if (at > 0) {
            state_report(at);
        }
    }
}

/* --- whole states --- */

static void state_make(unsigned n)
{
    fsm_free(s.fsm);
    s.fsm = fsm_new();
    s.index = 0;
    s.seq = 0;
    s.now_ms = clock_wall_ms(clock_system()) - (int64_t)(HOURS + 1) * HOUR_MS;
    rng_init_seed(&s.rng, 1);
    state_member();
    state_resources(n);
    state_spend(n);
}

/* Writes it to @f, unless that is NULL; gives its bytes before they are packed. */
static uint64_t state_save(FILE *f)
{
    struct fsm_snapshot *copy = fsm_snapshot_new(s.fsm);
    struct snapshot_writer w;
    struct buf plain, out;
    uint64_t bytes = 0;
    bool good = true;

    buf_init(&plain, SNAPSHOT_CHUNK_BYTES);
    buf_init(&out, 2 * SNAPSHOT_PACKED_BYTES_MAX);
    snapshot_writer_begin(&w, &out);
    while (fsm_snapshot_next(copy, &plain)) {
        bytes += plain.n;
        if (f != NULL) {
            snapshot_writer_chunk(&w, buf_slice(&plain), &out);
            good = good && fwrite(out.p, 1, out.n, f) == out.n;
            buf_clear(&out);
        }
        buf_clear(&plain);
    }
    if (f != NULL) {
        snapshot_writer_end(&w, &out);
        good = good && fwrite(out.p, 1, out.n, f) == out.n;
    }
    if (!good) {
        (void)fprintf(stderr, "bench_state: %s\n", strerror(errno));
        exit(1);
    }
    buf_deinit(&plain);
    buf_deinit(&out);
    fsm_snapshot_free(copy);
    return bytes;
}

int main(int argc, char **argv)
{
    uint64_t mib = argc == 3 ? strtoull(argv[2], NULL, 10) : 0, bytes, teams;
    FILE *f;

    if (mib == 0) {
        (void)fprintf(stderr, "usage: bench_state FILE MIB\n");
        return 2;
    }
    buf_init(&s.cmd, CMD_BYTES_MAX);
    state_make(SAMPLE_TEAMS);
    teams = (mib << 20) * SAMPLE_TEAMS / state_save(NULL) + 1;
    state_make((unsigned)teams);
    f = fopen(argv[1], "we");
    if (f == NULL) {
        (void)fprintf(stderr, "bench_state: %s: %s\n", argv[1], strerror(errno));
        return 1;
    }
    bytes = state_save(f);
    (void)printf("{\"teams\": %llu, \"keys\": %llu, \"bytes\": %llu, \"packed\": %lld}\n",
                 (unsigned long long)teams, (unsigned long long)(teams + TEAMS_KEY - 1) / TEAMS_KEY,
                 (unsigned long long)bytes, (long long)ftell(f));
    if (fclose(f) != 0) {
        (void)fprintf(stderr, "bench_state: %s: %s\n", argv[1], strerror(errno));
        return 1;
    }
    fsm_free(s.fsm);
    buf_deinit(&s.cmd);
    return 0;
}
