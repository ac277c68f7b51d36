#include "node/telemetry/model/summary.h"

#include "base/strmap.h"
#include "node/telemetry/formats/pairing.h"

struct branch {
    struct entity *record;
    struct branch *parent;
    size_t n_waiting;   /* Its children that have not been added to `below`. */
    struct tally below; /* What its descendants count. */
};

static struct tally summary_counted(const struct entity *e)
{
    const struct row *r = &e->item.row;

    return (struct tally){r->input_tokens - e->repeated.input,
                          r->output_tokens - e->repeated.output,
                          r->cached_tokens - e->repeated.cached,
                          e->item.gateway_pusd,
                          row_cost(r) - e->item.gateway_pusd - e->repeated.traced_pusd,
                          r->discount_pusd,
                          r->markup_pusd};
}

static void tally_add(struct tally *to, struct tally t)
{
    to->input = operand_add(to->input, t.input);
    to->output = operand_add(to->output, t.output);
    to->cached = operand_add(to->cached, t.cached);
    to->gateway_pusd = operand_add(to->gateway_pusd, t.gateway_pusd);
    to->traced_pusd = operand_add(to->traced_pusd, t.traced_pusd);
    to->discount_pusd += t.discount_pusd;
    to->markup_pusd += t.markup_pusd;
}

static void branch_settle(struct branch *b)
{
    struct row *r = &b->record->item.row;
    const struct tally *below = &b->below;
    /* A span can only repeat what its client was told, which is the amount charged. */
    const uint64_t below_pusd =
        operand_add(below->gateway_pusd + below->markup_pusd, below->traced_pusd);
    const bool has_tokens = r->input_tokens > 0 || r->output_tokens > 0;
    const bool is_covered = r->input_tokens <= below->input && r->output_tokens <= below->output;
    const bool is_equal = r->input_tokens == below->input && r->output_tokens == below->output;

    if (b->record->is_echo) {
        b->record->repeated = (struct tally){r->input_tokens, r->output_tokens, r->cached_tokens,
                                             .traced_pusd = row_cost(r)};
        r->flags &= ~(uint64_t)ROW_UNPRICED; /* The record that counts the call decides this. */
        return;
    }
    /* What the gateway measured is a call of its own, and so is a call with other tokens. */
    if (r->kind == ROW_REQUEST || r->status > 0 ||
        (pairing_is_call(r) && has_tokens && !is_equal)) {
        return;
    }
    b->record->repeated = (struct tally){.input = MIN(r->input_tokens, below->input),
                                         .output = MIN(r->output_tokens, below->output),
                                         .cached = MIN(r->cached_tokens, below->cached),
                                         .traced_pusd = MIN(row_cost(r), below_pusd)};
    r->flags &= is_covered ? ~(uint64_t)ROW_UNPRICED : UINT64_MAX;
    if (has_tokens && is_covered && r->cost_pusd == 0 && below_pusd > 0) {
        b->record->repeated.traced_pusd = row_cost(r); /* It is an estimate for the same tokens. */
    }
}

/* Works from the leaves up, without recursion. Spans in a cycle are never settled, and count. */
void summary_link(struct entity *const *records, size_t n, struct arena *a)
{
    struct branch *branches = arena_zalloc(a, (n + 1) * sizeof *branches);
    struct strmap ids;

    strmap_init(&ids);
    for (size_t i = 0; i < n && n > 1; i++) {
        (void)strmap_put(&ids, records[i]->item.row.id, &branches[i]);
    }
    for (size_t i = 0; i < n; i++) {
        const struct slice parent = records[i]->item.row.parent;

        branches[i].record = records[i];
        branches[i].parent = parent.n > 0 ? strmap_get(&ids, parent) : NULL;
        records[i]->is_orphan = parent.n > 0 && branches[i].parent == NULL;
        if (branches[i].parent != NULL) {
            branches[i].parent->n_waiting++;
        }
    }
    strmap_deinit(&ids);
    for (size_t i = 0; i < n; i++) {
        for (struct branch *b = &branches[i]; b != NULL && b->n_waiting == 0; b = b->parent) {
            branch_settle(b);
            b->n_waiting = SIZE_MAX;
            if (b->parent != NULL) {
                tally_add(&b->parent->below, b->below);
                tally_add(&b->parent->below, summary_counted(b->record));
                b->parent->n_waiting--;
            }
        }
    }
}

/* Takes from @r what describes the whole trace and is still unknown. */
static void summary_inherit(struct row *t, const struct row *r)
{
#define INHERIT(member) t->member = t->member.n > 0 ? t->member : r->member
    INHERIT(key);
    if ((r->flags & ROW_GUESSED_USER) != 0) {
        t->user = t->user.n > 0 ? t->user : r->span_user;
    } else if (row_yields_user(t, r)) {
        t->user = r->user;
        t->flags = (t->flags & ~(uint64_t)ROW_USER_OF_BODY) | (r->flags & ROW_USER_OF_BODY);
    }
    t->session =
        t->session.n > 0 || (r->flags & ROW_GUESSED_SESSION) != 0 ? t->session : r->session;
    INHERIT(trace_name);
    INHERIT(environment);
    INHERIT(release);
    INHERIT(version);
    INHERIT(project);
    INHERIT(source);
    INHERIT(agent);
    t->flags |= r->flags & (ROW_PUBLIC | ROW_UNRECORDED);
}

/* Unites the trace's tags and metadata with those of @root, which may be NULL, and of @records. */
static void summary_unite(struct row *t, const struct row *root, struct entity *const *records,
                          size_t n, struct arena *a)
{
    struct row **all = arena_alloc(a, (n + 2) * sizeof(struct row *));
    size_t n_all = 0;

    all[n_all++] = t;
    for (size_t i = root == NULL; i <= n; i++) {
        const struct row *r = i == 0 ? root : &records[i - 1]->item.row, *last = all[n_all - 1];

        if ((r->tags.n > 0 && !slice_eq(r->tags, last->tags)) ||
            (r->trace_meta.n > 0 && !slice_eq(r->trace_meta, last->meta))) {
            all[n_all++] =
                arena_dup(a, &(struct row){.tags = r->tags, .meta = r->trace_meta}, sizeof *t);
        }
    }
    row_merge_all(all, n_all, a);
}

static const struct row *summary_root(struct entity *const *records, size_t n)
{
    const struct row *root = NULL;

    for (size_t i = 0; i < n; i++) {
        if (records[i]->item.row.parent.n == 0) {
            return &records[i]->item.row;
        }
        root = root == NULL && records[i]->is_orphan ? &records[i]->item.row : root;
    }
    return root != NULL || n == 0 ? root : &records[0]->item.row;
}

/* A root without an input or output stands for the first and the last model call. Coding
 * agents have no root, and report the prompt and the response as events. */
static void summary_preview(struct row *t, const struct row *root, struct entity *const *records,
                            size_t n)
{
    const struct row *first = NULL, *last = NULL;

    for (size_t i = 0; i < n; i++) {
        const struct row *r = &records[i]->item.row;

        if (r->kind == ROW_GENERATION || (r->kind == ROW_EVENT && r->parent.n == 0) ||
            (r->kind == ROW_REQUEST && r->rpc_method.n == 0)) {
            first =
                r->input_preview.n > 0 && (first == NULL || r->at_us < first->at_us) ? r : first;
            last = r->output_preview.n > 0 && (last == NULL || r->at_us >= last->at_us) ? r : last;
        }
    }
    first = first == NULL || root->input_preview.n > 0 ? root : first;
    last = last == NULL || root->output_preview.n > 0 ? root : last;
    t->input_preview = t->input_preview.n > 0 ? t->input_preview : first->input_preview;
    t->output_preview = t->output_preview.n > 0 ? t->output_preview : last->output_preview;
}

static void summary_describe(struct row *t, struct entity *const *records, size_t n,
                             struct arena *a)
{
    const struct row *r = summary_root(records, n);

    if (r != NULL) {
        summary_inherit(t, r);
    }
    for (size_t i = 0; i < n; i++) {
        summary_inherit(t, &records[i]->item.row);
    }
    summary_unite(t, r, records, n, a);
    t->trace_meta = t->meta;
    t->name = t->trace_name.n > 0 ? t->trace_name : t->name;
    if (r == NULL) {
        return;
    }
    INHERIT(name);
    t->name = t->name.n > 0 ? t->name : r->model_asked;
    INHERIT(input);
    INHERIT(output);
    summary_preview(t, r, records, n);
    if (r->meta.n > 0) {
        row_merge(t, &(struct row){.meta = r->meta}, a);
    }
}

void summary_make(const struct row *own, struct entity *const *records, size_t n, struct arena *a,
                  struct item *ret)
{
    const struct row *first = own != NULL ? own : &records[0]->item.row;
    struct row *t = &ret->row;
    struct tally sum = {0};
    uint64_t end_us = 0;

    *ret = (struct item){.n_traces = own != NULL, .n_spans = n};
    if (own != NULL) {
        *t = *own;
    }
    t->id = t->trace = first->trace.n > 0 ? first->trace : first->id;
    t->team = first->team;
    t->kind = ROW_TRACE;
    t->at_us = first->at_us;
    summary_describe(t, records, n, a);
    for (size_t i = 0; i < n; i++) {
        const struct row *r = &records[i]->item.row;
        const uint64_t ends_us = operand_add(r->at_us, r->total_us);

        t->at_us = MIN(t->at_us, r->at_us);
        t->seen_us = r->seen_us > t->seen_us ? r->seen_us : t->seen_us;
        end_us = ends_us > end_us ? ends_us : end_us;
        ret->n_traces |= !operand_is_own_call(r);
        ret->n_errors += operand_is_error(r);
        t->flags |= (r->flags & ROW_UNPRICED) | (row_is_uncharged(r) ? ROW_UNCHARGED : 0);
        tally_add(&sum, summary_counted(records[i]));
    }
    t->total_us = end_us > t->at_us ? end_us - t->at_us : 0;
    t->input_tokens = sum.input;
    t->output_tokens = sum.output;
    t->cached_tokens = sum.cached;
    t->cost_pusd = operand_add(sum.gateway_pusd, sum.traced_pusd);
    t->estimated_pusd = 0;
    t->discount_pusd = sum.discount_pusd;
    t->markup_pusd = sum.markup_pusd;
    ret->gateway_pusd = sum.gateway_pusd;
}

row_tags summary_tags(row_tags tags)
{
    tags |= (tags & QUERY_BIT(name)) != 0 ? QUERY_BIT(trace_name) | QUERY_BIT(model_asked) : 0;
    tags |= (tags & QUERY_BIT(meta)) != 0 ? QUERY_BIT(trace_meta) : 0;
    tags |= (tags & QUERY_BIT(n_errors)) != 0 ? QUERY_BIT(status) | QUERY_BIT(code) : 0;
    return tags | OPERAND_OWN_CALL |
           ((tags & QUERY_BIT(cost_pusd)) != 0 ? QUERY_BIT(estimated_pusd) | QUERY_BIT(source) : 0);
}
