#include "node/admin/statements/monthly_tally.h"

#include <string.h>

#include "raft/table/record.h"

void monthly_tally_init(struct table *t)
{
    static const struct table_type type = {.name = "lines of a statement"};

    table_init(t, &type);
}

static void tally_key(const struct month_line *l, struct buf *k)
{
    buf_add_u8(k, (uint8_t)l->kind);
    record_key_u32(k, l->used_in);
    record_key_u32(k, l->invoice);
    record_key_u32(k, l->position);
    buf_add_slice(k, l->provider);
    buf_add_u8(k, 0);
    buf_add_slice(k, l->model);
}

void monthly_tally_add(struct table *t, const struct month_line *l, int sign)
{
    struct month_line sum = *l;
    struct month_sums *s = &sum.sums;
    const struct table_rec *rec;
    struct buf k;

    buf_init(&k, TABLE_KEY_MAX);
    tally_key(l, &k);
    *s = (struct month_sums){0};
    rec = table_get(t, buf_slice(&k));
    if (rec != NULL) {
        memcpy(&sum, table_value(rec).p, sizeof sum);
    }
    s->requests += sign * l->sums.requests;
    s->input_tokens += sign * l->sums.input_tokens;
    s->output_tokens += sign * l->sums.output_tokens;
    s->cost_pusd += sign * l->sums.cost_pusd;
    s->charged_pusd += sign * l->sums.charged_pusd;
    s->unpriced += sign * l->sums.unpriced;
    s->uncharged += sign * l->sums.uncharged;
    s->estimated_pusd += sign * l->sums.estimated_pusd;
    if (s->requests != 0 || s->unpriced != 0 || s->cost_pusd != 0 || s->charged_pusd != 0) {
        table_put(t, buf_slice(&k), slice_of((const char *)&sum, sizeof sum));
    } else {
        (void)table_remove(t, buf_slice(&k));
    }
    buf_deinit(&k);
}

bool monthly_tally_next(const struct table *t, struct slice *at, struct month_line *ret)
{
    const struct table_rec *rec = table_next(t, *at, false);

    if (rec != NULL) {
        *at = table_key(rec);
        memcpy(ret, table_value(rec).p, sizeof *ret);
    }
    return rec != NULL;
}
