/* Child keys: the input is read as the JSON body of a request, as the body of a command, as an id
 * and as a stored record. What a request yields must survive its way through the log, and a record
 * that loads must survive being stored again.
 *
 * A record is the size of its key in one byte, then the key and the value. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "node/endpoints/system/child_request.h"
#include "raft/command/cmd.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static const struct table_type records_type = {.name = "child key", .bind = child_bind};

static void round_trip(const struct child_cmd *cmd)
{
    struct buf first, second;
    struct child_cmd back;

    buf_init(&first, CMD_CHILD_BYTES_MAX);
    buf_init(&second, CMD_CHILD_BYTES_MAX);
    child_cmd_add(&first, cmd);
    ASSERT(!first.full && child_cmd_read(buf_slice(&first), &back) == 0);
    child_cmd_add(&second, &back);
    ASSERT(slice_eq(buf_slice(&first), buf_slice(&second)));
    buf_deinit(&first);
    buf_deinit(&second);
}

/* The value may have overlong numbers, so only its second encoding must equal the first. */
static void store_again(const struct child *c, struct slice key)
{
    struct table first, second;
    struct child back;

    table_init(&first, &records_type);
    table_init(&second, &records_type);
    child_put(&first, c);
    ASSERT(child_of_rec(table_get(&first, key), &back));
    ASSERT(back.status == c->status && back.paid == c->paid && back.expires_ms == c->expires_ms);
    ASSERT(memcmp(&back.marks, &c->marks, sizeof back.marks) == 0);
    ASSERT(slice_eq(back.person, c->person) && slice_eq(back.payments, c->payments));
    child_put(&second, &back);
    ASSERT(first.hash == second.hash);
    table_deinit(&first);
    table_deinit(&second);
}

/* A record loads without a look into its lists, so their readers must accept any bytes. */
static void read_lists(const struct child *c)
{
    struct child_payment payment, back;
    struct slice rest = c->terms.models, item;
    struct buf out;

    for (size_t before = rest.n; child_list_next(&rest, &item); before = rest.n) {
        ASSERT(item.n + rest.n < before);
    }
    buf_init(&out, c->payments.n + RECORD_VAR_BYTES);
    for (rest = c->payments; child_payment_next(&rest, &payment); buf_clear(&out)) {
        child_payment_add(&out, &payment);
        item = buf_slice(&out);
        ASSERT(payment.amount >= 0 && child_payment_next(&item, &back) && item.n == 0);
        ASSERT(slice_eq(back.budget, payment.budget));
        ASSERT(back.wid == payment.wid && back.amount == payment.amount);
    }
    buf_deinit(&out);
}

/* The key decides who may manage the child, and where a walk through the table finds it. */
static void check_place(const struct table *records, const struct child *c)
{
    const struct child root = {.root = c->root};
    struct child at = root;
    char id[CHILD_ID_BYTES];

    ASSERT(child_no_of_id(child_id(c, id)) == child_no(c));
    ASSERT(child_next(records, &root, &at) && child_no(&at) == child_no(c));
    ASSERT(!child_next(records, NULL, &at));
    ASSERT(child_is_below(c, &(struct child_caller){.root = SLICE("")}, false));
    ASSERT(!child_is_below(c, &(struct child_caller){.root = SLICE("\0")}, true));
    for (size_t i = 0; i < c->n_path; i++) {
        const struct child_caller ancestor = {c->root, c->path[i], c->person};
        ASSERT(child_is_below(c, &ancestor, i + 1 == c->n_path));
    }
}

static void load_record(struct slice input)
{
    struct record_reader r = {input, false};
    const struct slice key = record_bytes(&r, record_u8(&r));
    struct table records;
    struct child c;

    table_init(&records, &records_type);
    if (table_load(&records, key, r.rest) == 0) {
        const uint64_t newest = child_newest(&records);
        child_set_newest(&records, newest + 1);
        ASSERT(child_newest(&records) == newest + 1);
        /* Only the record of the newest number loads without being a child. */
        ASSERT(child_of_rec(table_get(&records, key), &c) == (records.n == 2));
    }
    if (records.n == 2) {
        store_again(&c, key);
        read_lists(&c);
        check_place(&records, &c);
    }
    table_deinit(&records);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const struct slice input = slice_of((const char *)data, n);
    struct child_request r;
    struct child_cmd cmd;
    struct arena arena;

    arena_init(&arena, NULL);
    for (enum child_op op = CHILD_CREATE; op <= CHILD_TOP_UP; op++) {
        struct errmsg err = {{0}};
        if (child_request_parse(input, op, &arena, &r, &err) != 0) {
            ASSERT(err.text[0] != 0);
            continue;
        }
        ASSERT(r.amount > 0 || (op == CHILD_TOP_UP && r.lifetime_ms > 0));
        round_trip(&(struct child_cmd){
            .op = op, .amount = r.amount, .lifetime_ms = r.lifetime_ms, .terms = r.terms});
    }
    if (child_cmd_read(input, &cmd) == 0) {
        round_trip(&cmd);
    }
    ASSERT(child_no_of_id(input) == 0 || n < CHILD_ID_BYTES);
    load_record(input);
    arena_deinit(&arena);
    return 0;
}
