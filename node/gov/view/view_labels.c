#include "node/gov/view/view_labels.h"

static const struct spec_labels *view_labels_join(const struct spec_labels *x,
                                                  const struct spec_labels *y, struct arena *a)
{
    struct spec_labels all;

    if (x == NULL || y->n == 0) {
        return y->n > 0 ? y : x;
    }
    all = (struct spec_labels){arena_alloc(a, (x->n + y->n) * sizeof *all.of), x->n};
    memcpy(all.of, x->of, x->n * sizeof *all.of);
    for (size_t i = 0; i < y->n; i++) {
        size_t k = 0;

        while (k < x->n && !slice_eq(x->of[k], y->of[i])) {
            k++;
        }
        all.of[all.n] = y->of[i];
        all.n += k == x->n;
    }
    return arena_dup(a, &all, sizeof all);
}

const struct spec_labels *view_labels_add(const struct view *v, const struct view_key *k,
                                          const struct spec_labels *so_far, struct arena *a)
{
    const struct spec_labels *more[2];

    return view_requires(v, k, more)
               ? view_labels_join(view_labels_join(so_far, more[0], a), more[1], a)
               : so_far;
}

struct slice view_labels_lacking(const struct spec_labels *required, const struct spec_provider *p,
                                 const struct spec_target *t)
{
    if (required == NULL) {
        return SLICE("");
    }
    return labels_lacking(required, t != NULL && t->region.n > 0 ? t->region : p->region,
                          &p->labels, t != NULL ? &t->labels : NULL);
}
