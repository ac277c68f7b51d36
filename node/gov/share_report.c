/* A node's reply lists the rows that have figures: the pool as a text, the class's id, and each
 * figure as a 64-bit word. */
#include "node/gov/share_report.h"

#include <stdlib.h>

#include "base/check.h"
#include "node/gov/lease/manager.h"
#include "node/gov/permit/permit_class.h"
#include "raft/table/record.h"

#define REPORT_WAIT_MS    1000
#define REPORT_BYTES_MAX  (4u << 20)
#define REPORT_FIGURE_MAX (INT64_MAX / (MEMBERS_MAX + GATEWAYS_MAX + 1))

/* --- this node --- */

static struct share_row report_row(const struct permit_classes *all, const struct permit_class *c,
                                   struct slice pool, struct arena *a)
{
    return (struct share_row){.pool = pool,
                              .name = arena_slice(a, slice_str(c->name)),
                              .id = atomic_load(&c->id),
                              .position = c->position,
                              .is_listed = c->origin == CLASS_SHARE,
                              .has_queue = all->has_queue,
                              .priority = atomic_load(&c->priority),
                              .guaranteed = atomic_load(&c->guaranteed),
                              .figures = {[SHARE_USED] = permit_class_used(c),
                                          [SHARE_WAITING] = atomic_load(&c->use->waiters),
                                          [SHARE_SPILLED] = (int64_t)atomic_load(&c->spilled),
                                          [SHARE_REJECTED] = (int64_t)atomic_load(&c->rejected)}};
}

static int report_order(const void *a, const void *b)
{
    const struct share_row *x = a, *y = b;
    const int order = slice_cmp(x->pool, y->pool);

    return order != 0 ? order : (x->position > y->position) - (x->position < y->position);
}

/* The permits of a deleted limit linger until they are free. */
static const struct permit_classes *report_classes(struct gov *g, const struct permit *p)
{
    const struct permit_classes *all = permit_classes_of(p);
    const struct permit_pool *pool =
        all != NULL ? permit_pool_get(consensus_fsm(g->consensus), permit_key_of(p)) : NULL;

    return pool != NULL && pool->live ? all : NULL;
}

void share_report_local(struct gov *g, struct arena *a, struct share_report *ret)
{
    const struct permit *p;
    size_t n = 0;

    for (size_t at = 0; (p = permit_table_next(g->permits.table, &at)) != NULL;) {
        const struct permit_classes *all = report_classes(g, p);
        n += all != NULL ? atomic_load(&all->n) : 0;
    }
    *ret = (struct share_report){.rows = arena_alloc(a, (n + 1) * sizeof *ret->rows)};
    for (size_t at = 0; n > 0 && (p = permit_table_next(g->permits.table, &at)) != NULL;) {
        const struct permit_classes *all = report_classes(g, p);
        const struct slice pool = all != NULL ? arena_slice(a, permit_key_of(p)) : SLICE("");
        for (size_t i = 0; all != NULL && i < atomic_load(&all->n); i++) {
            ret->rows[ret->n++] = report_row(all, &all->of[i], pool, a);
        }
    }
    qsort(ret->rows, ret->n, sizeof *ret->rows, report_order);
}

struct share_row *share_report_of(const struct share_report *r, struct slice pool, size_t *ret_n)
{
    size_t from = 0, to = r->n;

    while (from < to) {
        const size_t middle = from + (to - from) / 2;
        if (slice_cmp(r->rows[middle].pool, pool) < 0) {
            from = middle + 1;
        } else {
            to = middle;
        }
    }
    while (to < r->n && slice_eq(r->rows[to].pool, pool)) {
        to++;
    }
    *ret_n = to - from;
    return to > from ? r->rows + from : NULL;
}

static bool report_has_figures(const struct share_row *row)
{
    bool has = false;

    for (size_t i = 0; i < SHARE_FIGURES; i++) {
        has = has || row->figures[i] > 0;
    }
    return has;
}

bool share_report_shows(const struct share_row *row)
{
    return row->is_listed || report_has_figures(row);
}

/* --- all nodes --- */

void share_report_called(struct gov *g, const struct consensus_called *q)
{
    struct share_report r;
    struct arena arena;
    struct buf out;

    arena_init(&arena, NULL);
    buf_init(&out, REPORT_BYTES_MAX);
    share_report_local(g, &arena, &r);
    for (const struct share_row *row = r.rows; row < r.rows + r.n; row++) {
        if (!report_has_figures(row)) {
            continue;
        }
        record_add_text(&out, row->pool);
        buf_add_u64le(&out, row->id);
        for (size_t i = 0; i < SHARE_FIGURES; i++) {
            buf_add_u64le(&out, (uint64_t)row->figures[i]);
        }
    }
    consensus_answer(g->consensus, q, out.full ? Q_ETOOBIG : 0,
                     out.full ? SLICE("") : buf_slice(&out));
    buf_deinit(&out);
    arena_deinit(&arena);
}

bool share_report_add(struct share_report *r, struct slice reply)
{
    struct record_reader in = {reply, false};

    while (in.rest.n > 0 && !in.bad) {
        size_t n;
        struct share_row *row = share_report_of(r, record_text(&in), &n);
        const uint64_t id = record_u64(&in);
        for (; n > 0 && row->id != id; n--) {
            row++;
        }
        for (size_t i = 0; i < SHARE_FIGURES; i++) {
            const i128 more = record_u64(&in);
            if (n > 0) {
                row->figures[i] = (int64_t)MIN(row->figures[i] + more, REPORT_FIGURE_MAX);
            }
        }
    }
    return !in.bad;
}

static bool report_on_reply(struct broadcast *b, uint64_t raft_id, struct slice reply)
{
    (void)raft_id;
    return share_report_add(CONTAINER_OF(b, struct share_report, others), reply);
}

void share_report_gather(struct share_report *r, struct gov *g, struct arena *a,
                         void (*done)(struct broadcast *others))
{
    /* Without shares nobody is asked, so nodes that predate them never are. */
    if (r->n == 0) {
        done(&r->others);
        return;
    }
    r->others = (struct broadcast){.what = ASK_SHARES,
                                   .body = SLICE(""),
                                   .wait_ms = REPORT_WAIT_MS,
                                   .on_reply = report_on_reply,
                                   .done = done,
                                   .arena = a};
    broadcast_start(g->consensus, &r->others);
}

/* --- metrics --- */

static void report_add_label(struct buf *out, const char *name, struct slice value)
{
    buf_printf(out, "%s=\"", name);
    for (size_t i = 0; i < value.n; i++) {
        if (value.p[i] == '\\' || value.p[i] == '"' || value.p[i] == '\n') {
            buf_add_u8(out, '\\');
        }
        buf_add_u8(out, value.p[i] == '\n' ? 'n' : (uint8_t)value.p[i]);
    }
    buf_add_u8(out, '"');
}

static void report_add_sample(struct buf *out, const char *metric, const struct share_row *row,
                              int64_t value)
{
    struct slice name = SLICE("");
    enum kind owner = KIND_LIMIT;
    enum meter meter = METER_CONCURRENCY;

    (void)permit_key_parts(row->pool, &owner, &meter, &name);
    buf_printf(out, "quorate_share_%s{", metric);
    report_add_label(out, "name", name);
    buf_printf(out, ",of=\"%s\",rate=\"%s\",", kind_name(owner), permit_meter_name(meter));
    report_add_label(out, "share", row->name);
    buf_printf(out, "} %lld\n", (long long)value);
}

void share_report_print(const struct share_report *r, struct buf *out)
{
    static const struct {
        const char *name, *type, *help;
    } metrics[SHARE_FIGURES + 1] = {
        [SHARE_USED] = {"used", "gauge",
                        "What a share uses of a limit on this node. The sum over the nodes, minus "
                        "the guarantee, is what it borrows."},
        [SHARE_WAITING] = {"waiting", "gauge", "Requests of a share that wait for a limit."},
        [SHARE_SPILLED] = {"spilled_total", "counter",
                           "Requests of a share that went to another target because of a limit."},
        [SHARE_REJECTED] = {"rejected_total", "counter",
                            "Requests of a share that a limit rejected, with no target left."},
        [SHARE_FIGURES] = {"guaranteed", "gauge",
                           "A share's guarantee in the limit's unit, for the whole cluster."}};

    for (size_t i = 0; r->n > 0 && i < ARRAY_LEN(metrics); i++) {
        buf_printf(out, "# HELP quorate_share_%s %s\n# TYPE quorate_share_%s %s\n", metrics[i].name,
                   metrics[i].help, metrics[i].name, metrics[i].type);
        for (const struct share_row *row = r->rows; row < r->rows + r->n; row++) {
            if (share_report_shows(row)) {
                report_add_sample(out, metrics[i].name, row,
                                  i < SHARE_FIGURES ? row->figures[i] : row->guaranteed);
            }
        }
    }
}
