/* Numbers are little-endian 64-bit words, and texts have the fixed size of their members. */
#include "node/telemetry/misses/turn.h"

#include <assert.h>
#include <string.h>

#include "base/mem.h"
#include "node/telemetry/store/row.h"

const char *turn_cause_name(enum turn_cause cause)
{
    static const char *const names[] = {
        "",
#define X(id, name, ...) name,
#include "base/wording/cache_causes.def"
#undef X
    };

    return names[cause];
}

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ && sizeof(struct turn) == 216,
              "a turn in memory is in its wire format");

void turn_write(const struct turn *t, struct buf *out)
{
    buf_add(out, t, turn_size(t));
}

static bool turn_read_text(struct slice *bytes, char *ret, size_t size)
{
    if (bytes->n < size || bytes->p[size - 1] != 0) {
        return false;
    }
    memcpy(ret, bytes->p, size);
    *bytes = slice_of(bytes->p + size, bytes->n - size);
    return true;
}

/* The limits keep all later arithmetic from overflowing. */
static bool turn_is_valid(const struct turn *t)
{
    const struct turn_facts *f = &t->facts;

    return f->id[TURN_ID_BYTES - 1] == 0 &&
           (t->n_tools | t->n_system | t->n_messages) <= UINT16_MAX && t->n_messages > 0 &&
           turn_n_blocks(t) <= TURN_BLOCKS_MAX && t->n_marked <= turn_n_blocks(t) &&
           (f->input_tokens | f->read_tokens | f->written_tokens | f->min_tokens) <= INT32_MAX &&
           (f->sent_ms | f->ready_ms | f->lifetime_ms) <= INT64_MAX / 4;
}

struct turn *turn_read(struct slice *bytes)
{
    struct turn head, *t;

    if (bytes->n < sizeof head || !turn_is_valid(memcpy(&head, bytes->p, sizeof head)) ||
        bytes->n < turn_size(&head)) {
        return NULL;
    }
    t = mem_dup(bytes->p, turn_size(&head));
    *bytes = slice_of(bytes->p + turn_size(t), bytes->n - turn_size(t));
    return t;
}

void turn_verdict_write(const struct turn_verdict *v, struct buf *out)
{
    buf_add_u64le(out, v->cause);
    if (v->cause != CAUSE_NONE) {
        buf_add_u64le(out, v->tokens);
        buf_add(out, v->detail, sizeof v->detail);
        buf_add(out, v->earlier, sizeof v->earlier);
    }
}

bool turn_verdict_read(struct slice *bytes, struct turn_verdict *ret)
{
    uint64_t cause;

    *ret = (struct turn_verdict){.cause = CAUSE_NONE};
    if (!row_numbers(bytes, &cause, 1) || cause >= CAUSE_N_) {
        return false;
    }
    if (cause != CAUSE_NONE && !(row_numbers(bytes, &ret->tokens, 1) &&
                                 turn_read_text(bytes, ret->detail, sizeof ret->detail) &&
                                 turn_read_text(bytes, ret->earlier, sizeof ret->earlier))) {
        return false;
    }
    ret->cause = (enum turn_cause)cause;
    return true;
}
