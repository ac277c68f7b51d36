/* POST spending/import: the totals of another gateway (raft/state/ledger_import.h). */
#include "base/clock.h"
#include "node/admin/api/api_i.h"
#include "node/gov/quota/account_memory.h"
#include "raft/state/ledger_import.h"

#define SPENDING_PUSD_MAX ((i128)PUSD_PER_USD * PUSD_PER_USD * 1000)

struct spending {
    struct cmd_import items[CMD_IMPORTS_MAX];
    size_t n;
};

static void spending_done(struct call *c)
{
    const struct spending *s = CALL_STATE(c, spending);
    char text[AMOUNT_TEXT_BYTES];
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_ku64(&w, "charged", c->submit.result.revision);
    jsonw_karr(&w, "lower");
    for (const struct cmd_import *it = s->items; it < s->items + s->n; it++) {
        const i128 highest =
            ledger_import_highest(consensus_fsm(c->api->cfg.consensus), it, &c->arena);

        if (it->spent < highest) {
            jsonw_obj(&w);
            jsonw_kslice(&w, "budget", it->budget);
            jsonw_kslice(&w, "value", it->value);
            jsonw_kstr(&w, "by", amount_text(highest - it->spent, unit_decimals(UNIT_USD), text));
            jsonw_obj_end(&w);
        }
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

static void spending_run(struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct spending *s = CALL_STATE(c, spending);
    struct cmd cmd = {.type = CMD_ADJUST};
    struct errmsg err = {{0}};

    for (const struct cmd_import *it = s->items; it < s->items + s->n; it++) {
        if (it->value.n > 0 &&
            account_memory_admit_value(f, SLICE(""), it->value, false, &err) != 0) {
            call_error(c, 409, "conflict",
                       "There is no memory for more users. Raise limits.memory.");
            return;
        }
    }
    cmd.adjust.what = CMD_ADJUST_IMPORT;
    cmd.adjust.budget = cmd.adjust.key = cmd.adjust.reason = cmd.adjust.node = SLICE("");
    cmd.adjust.who = c->who;
    cmd.adjust.imports = s->items;
    cmd.adjust.n_imports = s->n;
    call_commit(c, &cmd, spending_done);
}

static bool spending_read_amount(yyjson_val *v, i128 *ret)
{
    return amount_parse_number(field_text(v), unit_decimals(UNIT_USD), ret) == 0 && *ret >= 0 &&
           *ret <= SPENDING_PUSD_MAX;
}

static bool spending_read(struct call *c, yyjson_val *v, struct cmd_import *ret)
{
    yyjson_val *limit = yyjson_obj_get(v, "limit"), *carry = yyjson_obj_get(v, "carry");
    const char *resets = yyjson_get_str(yyjson_obj_get(v, "resets_at"));

    ret->budget = arena_slice(&c->arena, json_slice(yyjson_obj_get(v, "budget")));
    ret->value = arena_slice(&c->arena, json_slice(yyjson_obj_get(v, "value")));
    ret->has_carry = carry != NULL;
    return yyjson_obj_size(v) ==
               2u + (ret->value.n > 0) + (limit != NULL) + (resets != NULL) + ret->has_carry &&
           (carry == NULL || spending_read_amount(carry, &ret->carry)) && ret->budget.n > 0 &&
           ret->budget.n <= NAME_BYTES_MAX && ret->value.n <= NAME_BYTES_MAX &&
           spending_read_amount(yyjson_obj_get(v, "spent"), &ret->spent) &&
           (limit == NULL || (spending_read_amount(limit, &ret->limit) && ret->limit > 0)) &&
           (resets == NULL ||
            (civil_parse_any(resets, &ret->resets_ms) == 0 && ret->resets_ms > 0));
}

void spending_import(struct call *c)
{
    yyjson_val *list = yyjson_obj_get(c->input.body, "accounts"), *v;
    struct spending *s = CALL_STATE_NEW(c, spending);
    size_t i;

    if (yyjson_arr_size(list) == 0 || yyjson_arr_size(list) > CMD_IMPORTS_MAX) {
        call_refuse(c, 400, "invalid_request", "accounts: expected 1 to %d.", CMD_IMPORTS_MAX);
        return;
    }
    yyjson_arr_foreach(list, i, s->n, v)
    {
        if (!spending_read(c, v, &s->items[i])) {
            call_refuse(c, 400, "invalid_request",
                        "accounts.%zu: expected budget, spent in USD, and optionally a value of at "
                        "most %d bytes, the time resets_at, a carry, and a positive limit.",
                        i, NAME_BYTES_MAX);
            return;
        }
    }
    call_to_raft(c, spending_run, true);
}
