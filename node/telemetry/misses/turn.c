/* Numbers are little-endian 64-bit words, and texts have the fixed size of their members. */
#include "node/telemetry/misses/turn.h"

#include <string.h>

#include "base/mem.h"
#include "node/telemetry/store/row.h"

const char *turn_cause_name(enum turn_cause cause)
{
#define X(id, name) name,
    static const char *const names[] = {TURN_CAUSES(X)};
#undef X

    return names[cause];
}

void turn_write(const struct turn *t, struct buf *out)
{
    buf_add(out, t->facts.id, sizeof t->facts.id);
#define X(name) buf_add_u64le(out, t->facts.name);
    TURN_FACTS(X)
#undef X
#define X(name) buf_add_u64le(out, t->name);
    TURN_SHAPE(X)
#undef X
    for (size_t i = 0; i < turn_n_blocks(t); i++) {
        buf_add_u64le(out, (uint64_t)t->blocks[i].bytes << 32 | t->blocks[i].id);
    }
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

    return (t->n_tools | t->n_system | t->n_messages) <= UINT16_MAX && t->n_messages > 0 &&
           turn_n_blocks(t) <= TURN_BLOCKS_MAX && t->n_marked <= turn_n_blocks(t) &&
           (f->input_tokens | f->read_tokens | f->written_tokens | f->min_tokens) <= INT32_MAX &&
           (f->sent_ms | f->ready_ms | f->lifetime_ms) <= INT64_MAX / 4;
}

struct turn *turn_read(struct slice *bytes)
{
    struct turn head, *t;
    bool ok = turn_read_text(bytes, head.facts.id, sizeof head.facts.id);
    uint64_t word;

#define X(name) ok = ok && row_numbers(bytes, &head.facts.name, 1);
    TURN_FACTS(X)
#undef X
#define X(name) ok = ok && row_numbers(bytes, &head.name, 1);
    TURN_SHAPE(X)
#undef X
    if (!ok || !turn_is_valid(&head) || bytes->n / sizeof word < turn_n_blocks(&head)) {
        return NULL;
    }
    t = mem_alloc(turn_size(&head));
    *t = head;
    for (size_t i = 0; i < turn_n_blocks(t) && row_numbers(bytes, &word, 1); i++) {
        t->blocks[i] = (struct turn_block){(uint32_t)word, (uint32_t)(word >> 32)};
    }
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
