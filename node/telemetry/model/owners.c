#include "node/telemetry/model/owners.h"

void owners_init(struct owners *x, const struct statement *s)
{
    x->statement = s;
    x->is_full = false;
    strmap_init(&x->all);
    buf_init(&x->key, 4 * ROW_TEXT_BYTES_MAX);
    arena_init(&x->arena, NULL);
}

void owners_deinit(struct owners *x)
{
    strmap_deinit(&x->all);
    buf_deinit(&x->key);
    arena_deinit(&x->arena);
}

static struct slice owners_text(struct owners *x, struct slice text)
{
    return text.n > 0 ? arena_slice(&x->arena, text) : SLICE("");
}

static struct owner *owners_find(struct owners *x, const struct owner *part)
{
    struct owner *o;

    buf_clear(&x->key);
    buf_add_u32le(&x->key, (uint32_t)part->team.n);
    buf_add_slice(&x->key, part->team);
    buf_add_slice(&x->key, part->id);
    o = strmap_get(&x->all, buf_slice(&x->key));
    if (o != NULL) {
        return o;
    }
    if (x->all.n_live == OWNERS_MAX) {
        x->is_full = true;
        return NULL;
    }
    o = arena_zalloc(&x->arena, sizeof *o);
    o->team = owners_text(x, part->team);
    o->id = owners_text(x, part->id);
    o->v[OWNER_AT] = UINT64_MAX;
    (void)strmap_put(&x->all, buf_slice(&x->key), o);
    return o;
}

static void owners_add_part(struct owners *x, const struct owner *part)
{
    struct owner *o = part->id.n > 0 ? owners_find(x, part) : NULL;
    const uint64_t *v = part->v;

    if (o == NULL) {
        return;
    }
    for (size_t i = 0; i < OWNER_AT; i++) {
        o->v[i] = operand_add(o->v[i], v[i]);
    }
    o->v[OWNER_AT] = v[OWNER_AT] < o->v[OWNER_AT] ? v[OWNER_AT] : o->v[OWNER_AT];
    o->v[OWNER_END] = v[OWNER_END] > o->v[OWNER_END] ? v[OWNER_END] : o->v[OWNER_END];
    o->v[OWNER_SEEN] = v[OWNER_SEEN] > o->v[OWNER_SEEN] ? v[OWNER_SEEN] : o->v[OWNER_SEEN];
    o->v[OWNER_ANY] |= v[OWNER_ANY];
    for (size_t i = 0; i < OWNER_TEXTS; i++) {
        const struct slice text = part->texts[i];
        const uint64_t at_us = v[OWNER_TEXT_AT + i];
        uint64_t *best_us = &o->v[OWNER_TEXT_AT + i];

        if (text.n > 0 && (o->texts[i].n == 0 || at_us < *best_us ||
                           (at_us == *best_us && slice_cmp(text, o->texts[i]) < 0))) {
            o->texts[i] = slice_eq(o->texts[i], text) ? o->texts[i] : owners_text(x, text);
            *best_us = at_us;
        }
    }
}

void owners_add(struct owners *x, const struct entity *trace)
{
    const struct item *item = &trace->item;
    const struct row *t = &item->row;
    const uint64_t n_errors = item->n_traces > 0 ? item->n_errors : 0;
    struct owner part = {
        t->team,
        x->statement->source == FROM_SESSIONS ? t->session : t->user,
        {t->user, t->environment, t->project},
        {t->input_tokens, t->output_tokens, t->cached_tokens, t->cost_pusd, item->gateway_pusd,
         item->n_traces, item->n_spans, n_errors, row_list_cost(t), row_charged(t), t->at_us,
         operand_add(t->at_us, t->total_us), t->seen_us, 0, t->at_us, t->at_us, t->at_us}};

    statement_test_any(x->statement, x->statement->source, trace, &part.v[OWNER_ANY]);
    owners_add_part(x, &part);
}

void owners_write(const struct owners *x, struct buf *out)
{
    const struct strmap_entry *e;

    for (size_t at = 0; (e = strmap_next(&x->all, &at)) != NULL;) {
        const struct owner *o = e->value;

        row_add_text(out, o->team);
        row_add_text(out, o->id);
        for (size_t i = 0; i < OWNER_TEXTS; i++) {
            row_add_text(out, o->texts[i]);
        }
        for (size_t i = 0; i < OWNER_NUMBERS; i++) {
            buf_add_u64le(out, o->v[i]);
        }
    }
}

bool owners_merge(struct owners *x, struct slice written)
{
    while (written.n > 0) {
        struct owner part;
        bool ok = row_text(&written, &part.team) && row_text(&written, &part.id);

        for (size_t i = 0; i < OWNER_TEXTS && ok; i++) {
            ok = row_text(&written, &part.texts[i]);
        }
        if (!ok || !row_numbers(&written, part.v, OWNER_NUMBERS)) {
            return false;
        }
        owners_add_part(x, &part);
    }
    return true;
}

struct entity *owners_next(struct owners *x, size_t *cursor)
{
    const struct strmap_entry *e = strmap_next(&x->all, cursor);
    const struct owner *o = e != NULL ? e->value : NULL;

    if (o == NULL) {
        return NULL;
    }
    x->current = (struct entity){
        .item = {.row = {.id = o->id,
                         .team = o->team,
                         .session = x->statement->source == FROM_SESSIONS ? o->id : SLICE(""),
                         .user = o->texts[0],
                         .environment = o->texts[1],
                         .project = o->texts[2],
                         .kind = ROW_TRACE,
                         .at_us = o->v[OWNER_AT],
                         .seen_us = o->v[OWNER_SEEN],
                         .total_us = o->v[OWNER_END] - o->v[OWNER_AT],
                         .input_tokens = o->v[OWNER_INPUT],
                         .output_tokens = o->v[OWNER_OUTPUT],
                         .cached_tokens = o->v[OWNER_CACHED],
                         .cost_pusd = o->v[OWNER_COST],
                         .discount_pusd = o->v[OWNER_LIST_COST] - o->v[OWNER_COST],
                         .markup_pusd = o->v[OWNER_CHARGED] - o->v[OWNER_COST]},
                 .n_traces = o->v[OWNER_TRACES],
                 .n_spans = o->v[OWNER_SPANS],
                 .n_errors = o->v[OWNER_ERRORS],
                 .gateway_pusd = o->v[OWNER_GATEWAY_COST]},
        .any = o->v[OWNER_ANY]};
    return &x->current;
}
