/* FSM_T_PRICES: name -> bytes that only node/prices reads. */
#include "raft/state/conditions/fsm_prices.h"

#include "base/jsonw.h"
#include "raft/state/fsm_i.h"
#include "raft/state/ledger.h"

struct slice fsm_prices_get(const struct fsm *f, struct slice name)
{
    const struct table_rec *rec = table_get(&f->tables[FSM_T_PRICES], name);

    return rec != NULL ? table_value(rec) : SLICE("");
}

bool fsm_prices_next(const struct fsm *f, struct slice *at)
{
    const struct table_rec *rec = table_next(&f->tables[FSM_T_PRICES], *at, false);

    if (rec != NULL) {
        *at = table_key(rec);
    }
    return rec != NULL;
}

uint64_t fsm_prices_stamp(const struct fsm *f)
{
    return f->tables[FSM_T_PRICES].hash;
}

void fsm_prices_on_gate(struct fsm *f, uint32_t level_before)
{
    if (level_before == FSM_PRICES_UPGRADED_LEVEL) {
        table_put(&f->tables[FSM_T_PRICES], SLICE(FSM_PRICES_UPGRADED), SLICE("1"));
    }
}

/* --- the command --- */

void fsm_prices_add(struct buf *body, const struct fsm_prices_step *s)
{
    buf_add_u8(body, (uint8_t)s->op);
    buf_add_u64le(body, s->number);
    record_add_text(body, s->name);
    buf_add_u32le(body, (uint32_t)s->value.n);
    buf_add_slice(body, s->value);
}

static bool prices_is_object(struct slice json)
{
    yyjson_doc *doc = NULL;
    const bool is_object =
        json_parse_raw_numbers(json, &doc, NULL) == 0 && yyjson_is_obj(yyjson_doc_get_root(doc));

    yyjson_doc_free(doc);
    return is_object;
}

/* Returns false if the step is malformed. */
static bool prices_read_step(struct record_reader *r, bool is_first, struct fsm_prices_step *s)
{
    s->op = (enum fsm_prices_op)record_u8(r);
    s->number = record_u64(r);
    s->name = record_text(r);
    s->value = record_bytes(r, record_u32(r));
    if (r->bad || s->name.n > FSM_PRICES_KEY_BYTES_MAX ||
        s->value.n > (s->op == FSM_PRICES_LIST ? SPEC_BYTES_MAX : FSM_PRICES_VALUE_BYTES_MAX)) {
        return false;
    }
    switch (s->op) {
    case FSM_PRICES_EXPECT:
        return is_first;
    case FSM_PRICES_LIST:
        return is_first && s->name.n > 0 && s->name.n <= NAME_BYTES_MAX && s->number <= INT64_MAX;
    case FSM_PRICES_RECORD:
        return s->name.n > 0;
    case FSM_PRICES_EVENT:
        return s->number >= EVENT_PRICE_CHANGED && s->number <= EVENT_MODEL_RETIRING &&
               prices_is_object(s->value);
    case FSM_PRICES_APPROVED:
    case FSM_PRICES_REJECTED:
        return prices_is_object(s->value);
    }
    return false;
}

static void prices_put_list(struct fsm *f, const struct cmd *c, const struct fsm_prices_step *s,
                            struct fsm_result *ret)
{
    struct cmd_resource_op op = {.kind = KIND_PRICELIST,
                                 .name = s->name,
                                 .spec = s->value,
                                 .expect_revision = (int64_t)s->number};
    struct cmd put = *c;

    put.type = CMD_RESOURCES;
    put.resources.ops = &op;
    put.resources.n = 1;
    fsm_resource_apply(f, &put, ret);
}

static void prices_note(struct fsm *f, const struct cmd *c, const struct fsm_prices_step *s)
{
    struct fsm_note note;

    if (fsm_note_begin(f, &note, c, s->op == FSM_PRICES_APPROVED ? "approve" : "reject", "price",
                       s->name)) {
        jsonw_kraw(&note.w, "change", s->value);
        fsm_note_end(f, &note);
    }
}

static void prices_apply_step(struct fsm *f, const struct cmd *c, const struct fsm_prices_step *s,
                              struct fsm_result *ret)
{
    switch (s->op) {
    case FSM_PRICES_EXPECT:
        if (s->number != fsm_prices_stamp(f)) {
            fsm_result_fail(ret, Q_ECONFLICT, "the announced prices have changed meanwhile");
        }
        break;
    case FSM_PRICES_LIST:
        prices_put_list(f, c, s, ret);
        break;
    case FSM_PRICES_RECORD:
        if (s->value.n > 0) {
            table_put(&f->tables[FSM_T_PRICES], s->name, s->value);
        } else {
            (void)table_remove(&f->tables[FSM_T_PRICES], s->name);
        }
        break;
    case FSM_PRICES_EVENT:
        ledger_event_condition(f, (enum event_what)s->number, SLICE(""), s->value);
        break;
    case FSM_PRICES_APPROVED:
    case FSM_PRICES_REJECTED:
        prices_note(f, c, s);
        break;
    }
}

void fsm_prices_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    struct record_reader r = {c->prices, false};
    struct fsm_prices_step s;

    while (r.rest.n > 0) {
        if (!prices_read_step(&r, r.rest.n == c->prices.n, &s)) {
            fsm_result_fail(ret, Q_EINVAL, "the change of prices is malformed");
            return;
        }
    }
    r.rest = c->prices;
    while (ret->status == 0 && r.rest.n > 0) {
        (void)prices_read_step(&r, r.rest.n == c->prices.n, &s);
        prices_apply_step(f, c, &s, ret);
    }
}
