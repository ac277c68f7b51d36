/* How a refusal is described to the request. */
#include "base/check.h"
#include "base/metrics.h"
#include "base/plant.h"
#include "node/gov/lease/worker.h"
#include "node/gov/view/view_rules.h"

i128 worker_share(const struct view_budget *b)
{
    struct slot *s = atomic_load_explicit(&view_budget_acct(b)->cur, memory_order_acquire);
    i128 limit = b->spec.limit;

    if (b->spec.share_millionth == 0) {
        return (i128)1 << 100;
    }
    if (s != NULL && atomic_load_explicit(&s->left_at_us, memory_order_acquire) != 0) {
        limit = atomic_load_explicit(&s->limit, memory_order_relaxed); /* It may be overridden. */
    }
    return view_rules_share(&b->spec, limit);
}

/* Appends "@what @name", and "=@value" for a tag, unless that does not fit whole. */
static void worker_scope_add(struct buf *text, struct slice what, struct slice name,
                             const struct slice *value)
{
    const struct slice comma = text->n > 0 ? SLICE(", ") : SLICE("");

    if (buf_reserve(text, comma.n + what.n + name.n + (value != NULL ? 1 + value->n : 0)) != NULL) {
        buf_add_slice(text, comma);
        buf_add_slice(text, what);
        buf_add_slice(text, name);
        if (value != NULL) {
            buf_add_u8(text, '=');
            buf_add_slice(text, *value);
        }
    }
}

void worker_scope(const struct spec_match *m, char *out, size_t cap)
{
    /* A client does not learn the names of other teams. */
    const bool is_list = m->team.n > match_only(m->team).n;
    const struct slice parts[][2] = {
        {SLICE("org "), m->org},
        {is_list ? SLICE("several ") : SLICE("team "), is_list ? SLICE("teams") : m->team},
        {SLICE("user "), m->user},
        {SLICE("key "), m->key},
        {SLICE("provider "), m->provider},
        {SLICE("model "), m->model},
        {SLICE("session "), m->session}};
    struct buf text = buf_over(out, cap);

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        if (parts[i][1].n > 0) {
            worker_scope_add(&text, parts[i][0], parts[i][1], NULL);
        }
    }
    for (size_t i = 0; i < m->n_tags; i++) {
        worker_scope_add(&text, SLICE("tag "), m->tags[i].key, &m->tags[i].value);
    }
    out[text.n] = 0;
}

static struct slot *worker_short_slot(const struct reservation *r)
{
    return atomic_load_explicit(&view_budget_acct(r->short_of)->cur, memory_order_acquire);
}

static int64_t worker_back_s(const struct reservation *r, const struct slot *s)
{
    i128 back_ps = atomic_load_explicit(&s->back_ps, memory_order_relaxed);
    i128 lacks = r->short_by - atomic_load_explicit(&s->avail, memory_order_relaxed);

    return back_ps <= 0 ? 0 : i128_to_i64_sat((i128_max(lacks, 1) + back_ps - 1) / back_ps);
}

void worker_refusal(const struct reservation *r, enum gov_refusal_code code,
                    struct gov_refusal *ret)
{
    const struct view_budget *b = r->short_of;
    struct slot *s = worker_short_slot(r);

    *ret = (struct gov_refusal){.code = code,
                                .every = b->spec.window.every,
                                .rolling_ms = b->spec.window.rolling_ms,
                                .unit = b->spec.unit,
                                .counted = budget_counted(&b->spec)};
    (void)slice_copy_str(b->name, ret->budget, sizeof ret->budget);
    worker_scope(&b->spec.match, ret->scope, sizeof ret->scope);
    ret->status = b->spec.status > 0 ? (int)b->spec.status : SPEC_BUDGET_STATUS;
    ret->status_is_set = b->spec.status > 0;
    ret->need = worker_need(r, b);
    ret->prepaid = b->spec.prepaid;
    ret->too_large = r->too_large;
    ret->unspent = ret->limit = b->spec.limit;
    if (s != NULL) {
        ret->suspended = (atomic_load(&s->flags) & SYNC_SUSPENDED) != 0;
        ret->back_s = worker_back_s(r, s);
        ret->unspent = 0;
        if (slot_left(s, &ret->unspent)) { /* An override may hold. */
            /* slot_left() ignores a grant that answers no SYNC, but that may be what refuses. */
            const i128 latest = atomic_load_explicit(&s->left, memory_order_relaxed);
            ret->unspent = i128_min(ret->unspent, latest);
            ret->unspent -= latest <= 0 ? atomic_load(&s->overspent) : 0;
            ret->limit = atomic_load_explicit(&s->limit, memory_order_relaxed);
        }
        ret->reach = atomic_load_explicit(&s->reach, memory_order_relaxed);
        ret->doubt = atomic_load_explicit(&s->window_doubt, memory_order_relaxed);
        ret->presumed = atomic_load_explicit(&s->presumed, memory_order_relaxed);
        ret->withheld = PLANTED(withheld_means_pay)
                            ? 0
                            : atomic_load_explicit(&s->withheld, memory_order_relaxed);
        ret->resets_at_ms = atomic_load_explicit(&s->resets_at_ms, memory_order_relaxed);
    }
    ret->left = i128_min(i128_max(0, ret->unspent), worker_share(b));
}

void worker_count_refusal(enum gov_refusal_code code)
{
    switch (code) {
    case GOV_EXCEEDED:
    case GOV_NO_ROOM:
        metric_inc(METRIC_budget_refused_total);
        break;
    case GOV_RESERVED:
        metric_inc(METRIC_budget_reserved_total);
        break;
    case GOV_UNAVAILABLE:
    case GOV_CHANGED:
        metric_inc(METRIC_budget_unavailable_total);
        break;
    }
}
