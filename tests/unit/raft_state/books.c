#include "tests/unit/raft_state/books.h"

#include "base/check.h"

const char *books_node(int no)
{
    return no == 0 ? "n1" : "n2";
}

int books_draw(struct books *b, int below)
{
    return (int)rng_below(&b->rng, (uint64_t)below);
}

int books_gate(struct books *b, uint32_t level)
{
    for (int i = 0; i < BOOKS_NODES; i++) {
        (void)kit_apply(&b->k, &(struct cmd){.type = CMD_MEMBER,
                                             .member = {.name = slice_str(books_node(i)),
                                                        .raft_id = (uint64_t)i + 1,
                                                        .peer_addr = SLICE("127.0.0.1:8082"),
                                                        .level = level}});
    }
    return kit_apply(&b->k, &(struct cmd){.type = CMD_GATE, .gate.level = level});
}

void books_start(struct books *b, uint64_t seed, uint32_t level)
{
    int rv;

    b->n_ids = 0;
    rng_init_seed(&b->rng, seed);
    arena_init(&b->arena, NULL);
    kit_start(&b->k);
    rv = books_gate(b, level) | kit_register(&b->k, "n2", 1);
    rv |= kit_put(&b->k, KIND_KEY, "root", "{\"team\":\"t\",\"can\":[\"delegate\"]," KIT_MAC "}");
    ASSERT(rv == 0);
}

void books_end(struct books *b)
{
    fsm_free(kit_copy(b->k.f));
    kit_deinit(&b->k);
    arena_deinit(&b->arena);
}

int books_pass(struct books *b, int64_t ms)
{
    b->k.t_ms += ms;
    return kit_apply(&b->k, &(struct cmd){.type = CMD_TICK, .jump_ok = true});
}

int books_budget(struct books *b, int limit, const char *every, const char *mode, bool continues)
{
    struct resource old;
    const char *note =
        continues && fsm_get(b->k.f, KIND_BUDGET, SLICE("b"), &old)
            ? arena_printf(&b->arena, "\"annotations\":{\"litellm/continues\":\"%llu\"},",
                           (unsigned long long)old.revision)
            : "";

    return kit_put(&b->k, KIND_BUDGET, "b",
                   arena_printf(&b->arena,
                                "{%s\"limit\":%d,\"match\":{\"team\":\"t\"},\"mode\":\"%s\","
                                "\"unit\":\"usd\",\"window\":{\"every\":\"%s\"}}",
                                note, limit, mode, every));
}

static int books_apply_adjust(struct books *b, struct cmd c)
{
    c.type = CMD_ADJUST;
    c.adjust.reason = SLICE("a test");
    return kit_apply(&b->k, &c);
}

int books_adjust(struct books *b, const char *budget, enum cmd_adjust what, bool credit,
                 i128 amount, const char *node)
{
    return books_apply_adjust(b, (struct cmd){.adjust = {.what = what,
                                                         .budget = slice_str(budget),
                                                         .credit = credit,
                                                         .amount = amount,
                                                         .node = slice_str(node)}});
}

int books_override(struct books *b, i128 limit, int64_t for_ms)
{
    return books_apply_adjust(b, (struct cmd){.adjust = {.what = CMD_ADJUST_OVERRIDE,
                                                         .budget = SLICE("b"),
                                                         .amount = limit,
                                                         .until_ms = b->k.t_ms + for_ms}});
}

int books_import(struct books *b, i128 total)
{
    struct cmd_import it = {.budget = SLICE("b"), .spent = total};

    return books_apply_adjust(
        b, (struct cmd){.adjust = {.what = CMD_ADJUST_IMPORT, .imports = &it, .n_imports = 1}});
}

int books_settle(struct books *b, int node, enum cmd_spent spent)
{
    const struct slice name = slice_str(books_node(node));

    return books_apply_adjust(
        b, (struct cmd){.adjust = {.what = CMD_ADJUST_SETTLE, .node = name, .spent = spent}});
}

int books_sync(struct books *b, int node, uint32_t inc, uint64_t seq, struct cmd_sync_item item)
{
    struct cmd_sync s = {slice_str(books_node(node)), inc, seq, &item, 1, NULL, 0};

    return kit_apply(&b->k, &(struct cmd){.type = CMD_BATCH, .batch = {.syncs = &s, .n_syncs = 1}});
}

int books_fence(struct books *b, int node, uint32_t inc)
{
    struct cmd_fence fence = {slice_str(books_node(node)), inc};

    return kit_apply(&b->k,
                     &(struct cmd){.type = CMD_BATCH, .batch = {.fence = &fence, .n_fence = 1}});
}

int books_restart(struct books *b, int node, uint32_t inc, uint64_t seq, struct cmd_final *final)
{
    return kit_apply(&b->k, &(struct cmd){.type = CMD_REGISTER,
                                          .reg = {.node = slice_str(books_node(node)),
                                                  .inc = inc + 1,
                                                  .journal_ok = final != NULL,
                                                  .last_seq = seq,
                                                  .finals = final,
                                                  .n_finals = final != NULL}});
}

const char *books_job(struct books *b, const struct account_view *v, i128 hold)
{
    const char *name = arena_printf(&b->arena, "job%llu", (unsigned long long)++b->n_ids);

    (void)kit_put(&b->k, KIND_OBJECT, name,
                  arena_printf(&b->arena,
                               "{\"job\":{\"at_ms\":%lld,\"holds\":\"0 %llu %u %lld %.*s\\n\","
                               "\"kind\":\"batch\"},\"provider\":\"sim\",\"team\":\"t\"}",
                               (long long)b->k.t_ms, (unsigned long long)v->acct, v->wid,
                               (long long)hold, SLICE_FMT(v->budget)));
    return name;
}

int books_job_end(struct books *b, const char *name, int usd, bool is_estimate)
{
    return kit_put(&b->k, KIND_OBJECT, name,
                   arena_printf(&b->arena,
                                "{\"bill\":{\"basis\":\"%s\",\"requests\":1,\"usd\":%d},"
                                "\"provider\":\"sim\",\"team\":\"t\"}",
                                is_estimate ? "bound" : "result", usd));
}

static int books_apply_child(struct books *b, struct child_cmd cmd)
{
    static const uint8_t mac[8] = {0x00, 0x11, 0x22, 0x33, 0x44, 0x55, 0x66, 0x77};
    struct buf body;
    int rv;

    b->n_ids++;
    memcpy(cmd.marks.request, &b->n_ids, sizeof b->n_ids);
    memcpy(cmd.marks.root_mac, mac, sizeof mac);
    cmd.caller.root = SLICE("root");
    buf_init(&body, CMD_CHILD_BYTES_MAX);
    child_cmd_add(&body, &cmd);
    rv = kit_apply(&b->k, &(struct cmd){.type = CMD_CHILD, .child = buf_slice(&body)});
    buf_deinit(&body);
    return rv;
}

uint64_t books_child(struct books *b, i128 amount)
{
    return books_child_of(b, "b", amount);
}

uint64_t books_child_of(struct books *b, const char *budget, i128 amount)
{
    const size_t n = strlen(budget);
    const char *list = arena_printf(&b->arena, "%c%c%s", (char)n, 0, budget);
    const struct child_cmd cmd = {
        .op = CHILD_CREATE,
        .amount = amount,
        .terms = {.can = CHILD_CAN_ALL, .depth = CHILD_DEPTH_MAX, .set_aside = true},
        .budgets = {list, n + 2}};

    return books_apply_child(b, cmd) == 0 ? b->k.res.revision : 0;
}

int books_child_change(struct books *b, enum child_op op, uint64_t no, i128 amount)
{
    char id[CHILD_ID_BYTES];
    const struct slice name = child_id(&(struct child){.path = {no}, .n_path = 1}, id);

    return books_apply_child(b, (struct child_cmd){.op = op, .id = name, .amount = amount});
}

int books_credit(struct books *b, enum credit_kind kind, i128 amount)
{
    const struct slice id = arena_u64_slice(&b->arena, ++b->n_ids);
    struct buf entries;
    struct slice bytes;

    buf_init(&entries, 1024);
    credit_order_add(&entries,
                     &(struct credit_order){kind, amount, SLICE("w"), SLICE(""), id, SLICE(""), 0});
    bytes = credit_cmd_write(&(struct credit_cmd){.entries = buf_slice(&entries)}, &b->arena);
    buf_deinit(&entries);
    return kit_apply(&b->k, &(struct cmd){.type = CMD_CREDIT, .credit = bytes});
}
