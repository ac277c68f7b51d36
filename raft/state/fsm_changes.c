/* What readers ask to keep up with the resources: what has changed since they last looked, and who
 * refers to whom. Reading is a few ways down the tables, however many resources there are. */
#include "base/check.h"
#include "base/mem.h"
#include "raft/state/fsm_i.h"

struct fsm *fsm_clone(const struct fsm *f)
{
    struct fsm *c = fsm_new();

    c->s = f->s;
    for (int t = 0; t < FSM_ALL_N_; t++) {
        c->tables[t] = table_clone(&f->tables[t]);
    }
    return c;
}

bool fsm_free_some(struct fsm *f, size_t steps)
{
    for (int t = 0; t < FSM_ALL_N_; t++) {
        if (!table_deinit_some(&f->tables[t], &steps)) {
            return false;
        }
    }
    fsm_free(f);
    return true;
}

struct fsm_resources {
    struct table table;
};

void fsm_resources_swap(struct fsm_resources **r, struct fsm *f)
{
    struct table *t = &f->tables[FSM_T_RESOURCE], old = *t;

    if (*r == NULL) {
        *r = mem_alloc(sizeof **r);
        table_init(&(*r)->table, t->type);
    }
    *t = (*r)->table;
    (*r)->table = old;
}

void fsm_resources_free(struct fsm_resources *r)
{
    if (r != NULL) {
        table_deinit(&r->table);
        mem_free(r);
    }
}

struct fsm_changes {
    struct table_diff *diff;
    fsm_changed_cb cb; /* Of whoever goes on at present. */
    void *arg;
};

struct fsm_changes *fsm_changes_new(const struct fsm_resources *was, const struct fsm *f)
{
    struct fsm_changes *c = mem_zalloc(sizeof *c);

    c->diff = table_diff_new(&was->table, &f->tables[FSM_T_RESOURCE]);
    return c;
}

void fsm_changes_free(struct fsm_changes *c)
{
    if (c != NULL) {
        table_diff_free(c->diff);
        mem_free(c);
    }
}

static void fsm_changes_tell(void *arg, const struct table_rec *was, const struct table_rec *is)
{
    const struct fsm_changes *c = arg;
    struct resource before, now;
    bool old = fsm_resource_of(was, &before), is_there = fsm_resource_of(is, &now);

    c->cb(c->arg, old ? &before : NULL, is_there ? &now : NULL);
}

bool fsm_changes_some(struct fsm_changes *c, size_t *steps, fsm_changed_cb cb, void *arg)
{
    c->cb = cb;
    c->arg = arg;
    return table_diff_some(c->diff, steps, fsm_changes_tell, c);
}

bool fsm_referrer_next(const struct fsm *f, enum kind kind, struct slice name, enum kind by,
                       struct slice *at)
{
    char bytes[2 * NAME_BYTES_MAX + 3];
    size_t n = 0, head;
    const struct table_rec *rec;
    struct slice key;

    ASSERT(name.n <= NAME_BYTES_MAX && at->n <= NAME_BYTES_MAX);
    bytes[n++] = (char)kind;
    if (name.n > 0) {
        memcpy(bytes + n, name.p, name.n);
    }
    n += name.n;
    bytes[n++] = 0;
    bytes[n++] = (char)by;
    head = n;
    if (at->n > 0) {
        memcpy(bytes + n, at->p, at->n);
    }
    rec = table_next(&f->tables[FSM_X_REF], slice_of(bytes, n + at->n), false);
    key = rec != NULL ? table_key(rec) : SLICE("");
    if (!slice_starts(key, fsm_reads_note(f, FSM_X_REF, slice_of(bytes, head)))) {
        return false;
    }
    *at = slice_of(key.p + head, key.n - head);
    return true;
}

bool fsm_open_budget_next(const struct fsm *f, struct slice *at)
{
    const struct table_rec *rec = table_next(&f->tables[FSM_X_OPEN], *at, false);

    if (rec == NULL) {
        return false;
    }
    *at = table_key(rec);
    return true;
}

static void fsm_open_budget_set(struct fsm *f, struct slice name, const struct spec_match *m)
{
    if (m == NULL || spec_match_is_bound(m)) {
        (void)table_remove(&f->tables[FSM_X_OPEN], name);
        return;
    }
    buf_add_slice(fsm_key(f), name);
    (void)fsm_value(f);
    fsm_put(f, FSM_X_OPEN);
}

static struct slice fsm_prepaid_key(char out[NAME_BYTES_MAX + 1], bool names_key, struct slice name)
{
    ASSERT(name.n <= NAME_BYTES_MAX);
    out[0] = (char)names_key;
    if (name.n > 0) {
        memcpy(out + 1, name.p, name.n);
    }
    return slice_of(out, name.n + 1);
}

bool fsm_prepaid_next(const struct fsm *f, bool names_key, struct slice *at, struct slice *ret_of)
{
    char bytes[NAME_BYTES_MAX + 1];
    const struct table_rec *rec =
        table_next(&f->tables[FSM_X_PREPAID], fsm_prepaid_key(bytes, names_key, *at), false);

    if (rec == NULL || table_key(rec).p[0] != bytes[0]) {
        return false;
    }
    *at = slice_of(table_key(rec).p + 1, table_key(rec).n - 1);
    *ret_of = table_value(rec);
    return true;
}

void fsm_budget_index(struct fsm *f, struct slice name, const struct spec_budget *b)
{
    struct table *prepaid = &f->tables[FSM_X_PREPAID];
    char bytes[NAME_BYTES_MAX + 1];

    fsm_open_budget_set(f, name, b != NULL && !b->is_pool ? &b->match : NULL);
    if (spec_is_child(name)) {
        return;
    }
    (void)table_remove(prepaid, fsm_prepaid_key(bytes, false, name));
    (void)table_remove(prepaid, fsm_prepaid_key(bytes, true, name));
    if (b != NULL && b->prepaid) {
        const struct slice of = b->match.key.n > 0 ? b->match.key : b->match.team;
        table_put(prepaid, fsm_prepaid_key(bytes, b->match.key.n > 0, name),
                  of.n > 0 ? of : SLICE(""));
    }
}
