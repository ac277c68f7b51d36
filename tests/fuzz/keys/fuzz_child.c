/* Child keys: the input is read as the JSON body of a request, as the body of a command, and as an
 * id. What a request yields must survive its way through the log. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "node/endpoints/system/child_request.h"
#include "raft/command/cmd.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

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
        ASSERT(r.amount > 0 || (op == CHILD_TOP_UP && r.life_ms > 0));
        round_trip(&(struct child_cmd){
            .op = op, .amount = r.amount, .life_ms = r.life_ms, .terms = r.terms});
    }
    if (child_cmd_read(input, &cmd) == 0) {
        round_trip(&cmd);
    }
    ASSERT(child_no_of_id(input) == 0 || n < CHILD_ID_BYTES);
    arena_deinit(&arena);
    return 0;
}
