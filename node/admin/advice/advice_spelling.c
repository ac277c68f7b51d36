#include "node/admin/advice/advice_spelling.h"

#include "node/gov/view/catalogue.h"
#include "node/gov/view/view.h"

#define ADVICE_WORD_MAX   64
#define ADVICE_TYPING_MAX 2 /* Letters that a misspelt name may be off. */

/* How many letters to change, add or drop; more than ADVICE_TYPING_MAX is no misspelling. */
static unsigned advice_distance(struct slice a, struct slice b)
{
    unsigned row[ADVICE_WORD_MAX + 1];

    if (a.n > ADVICE_WORD_MAX || b.n > ADVICE_WORD_MAX) {
        return UINT32_MAX;
    }
    for (unsigned i = 0; i <= b.n; i++) {
        row[i] = i;
    }
    for (unsigned i = 1; i <= a.n; i++) {
        unsigned before = row[0];
        row[0] = i;
        for (unsigned k = 1; k <= b.n; k++) {
            unsigned changed = before + (a.p[i - 1] != b.p[k - 1]);
            unsigned one = (row[k] < row[k - 1] ? row[k] : row[k - 1]) + 1;
            before = row[k];
            row[k] = changed < one ? changed : one;
        }
    }
    return row[b.n];
}

struct advice_nearest {
    struct slice wanted, found;
    unsigned distance;
    struct arena *arena; /* Set if the names do not outlast the search. */
};

static bool advice_compare(void *arg, struct slice model, struct slice text)
{
    struct advice_nearest *n = arg;
    bool far =
        n->wanted.n > model.n + ADVICE_TYPING_MAX || model.n > n->wanted.n + ADVICE_TYPING_MAX;
    unsigned distance = far ? UINT32_MAX : advice_distance(n->wanted, model);

    (void)text;
    if (distance < n->distance) {
        n->distance = distance;
        n->found = n->arena != NULL ? arena_slice(n->arena, model) : model;
    }
    return true;
}

struct slice advice_meant(struct slice vendor, struct slice model)
{
    struct advice_nearest n = {model, SLICE(""), ADVICE_TYPING_MAX + 1, NULL};

    catalogue_each(vendor, advice_compare, &n);
    return n.found;
}

struct slice advice_meant_listed(const struct view *v, struct slice name, struct arena *a)
{
    struct advice_nearest n = {name, SLICE(""), ADVICE_TYPING_MAX + 1, a};

    view_models_each(v, advice_compare, &n);
    return n.distance > 0 ? n.found : SLICE("");
}
