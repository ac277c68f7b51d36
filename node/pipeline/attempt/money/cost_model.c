/* Chooses whose prices apply: those of the requested model, or of the one that responded. */
#include "node/gov/view/catalogue.h"
#include "node/gov/view/models/view_names.h"
#include "node/pipeline/attempt/money/cost.h"

static bool cost_is_custom(const struct spec_model *m)
{
    return m != NULL && (m->source.n == 0 || m->same_as.n > 0) && !view_price_is_of_family(m);
}

static bool cost_is_known(const struct spec_model *m)
{
    return m != NULL && !view_price_is_of_family(m);
}

/* Some encoders escape slashes, and Google may put "models/" in front. */
static struct slice cost_plain_name(const char *text, char out[USAGE_MODEL_BYTES])
{
    size_t n = 0;

    for (text += strncmp(text, "models/", 7) == 0 ? 7 : 0; *text != 0; text++) {
        out[n] = *text;
        n += *text != '\\';
    }
    return slice_of(out, n);
}

static const struct spec_model *cost_find(const struct attempt *a, struct slice name)
{
    return view_model_find(a->view, a->candidate.provider->name, name,
                           loop_cluster_ms(a->worker->loop));
}

/* An API without its own bound counts only tokens, which would make such a model look free. */
const struct spec_model *cost_model_asked(const struct attempt *a)
{
    const struct spec_model *m = cost_find(a, a->candidate.model);

    return a->api->bound == NULL && view_price_unit(m, NULL) != NULL ? NULL : m;
}

/* The operator's price for a model also covers a dated name that a list has. */
static const struct spec_model *cost_find_edition(const struct attempt *a, struct slice name,
                                                  struct slice family)
{
    const struct spec_model *m = cost_find(a, name);
    const struct spec_model *own =
        family.n < name.n && !cost_is_custom(m) ? cost_find(a, family) : NULL;

    return cost_is_custom(own) ? own : m;
}

/* Whether @asked is the model @family with a prefix or suffix, such as a region or "-fast".
 * Responses often leave that out, although it is billed. */
static bool cost_is_variant(struct slice asked, struct slice family)
{
    size_t slash;

    while ((slash = slice_find(family, '/')) < family.n) {
        family = slice_of(family.p + slash + 1, family.n - slash - 1);
    }
    return slice_search(asked, family) < asked.n && !slice_ends(asked, SLICE("-latest"));
}

/* At Azure, a deployment with a model's name can run any edition of it. Elsewhere the lists give
 * an undated name the price of the edition that it stands for. */
static bool cost_names_deployments(const struct view_provider *p)
{
    return p->biller != NULL && strcmp(p->biller->name, "azure") == 0;
}

const struct spec_model *cost_model_named(const struct attempt *a, const char *text)
{
    const struct spec_model *asked = a->price, *other;
    char bytes[USAGE_MODEL_BYTES];
    struct slice name, family;

    if (text[0] == 0 || slice_eq(slice_str(text), a->candidate.model)) {
        return asked;
    }
    name = cost_plain_name(text, bytes);
    family = catalogue_family(name);
    if (asked != NULL && slice_eq(family, a->candidate.model) &&
        (cost_is_custom(asked) || !cost_names_deployments(a->candidate.provider))) {
        return asked;
    }
    other = cost_find_edition(a, name, family);
    if (other == NULL ||
        (view_price_unit(other, NULL) == NULL) != (view_price_unit(asked, NULL) == NULL)) {
        return asked;
    }
    if (!cost_is_known(asked)) {
        return other;
    }
    if (!cost_is_known(other) ||
        (cost_is_variant(a->candidate.model, family) && !slice_eq(family, a->candidate.model) &&
         other->price.output_pusd <= asked->price.output_pusd)) {
        return asked;
    }
    return other;
}

const struct spec_model *cost_model(const struct attempt *a, const struct chat_usage *u)
{
    /* Only a vendor's names are known to say what is billed. */
    if (a->price == NULL ? a->candidate.provider->biller == NULL
                         : cost_is_custom(a->price) && !a->price->routes) {
        return a->price;
    }
    /* If the passes name their models, the response's model is only that of the last one. */
    for (size_t i = 0; i < u->n_parts; i++) {
        if (u->parts[i].model[0] != 0 && a->price != NULL) {
            return a->price;
        }
    }
    return cost_model_named(a, u->model);
}

struct slice cost_model_name(struct attempt *a, const struct chat_usage *u)
{
    const struct slice name = cost_plain_name(u->model, arena_alloc(&a->arena, USAGE_MODEL_BYTES));

    return cost_find(a, name) == cost_model(a, u) ? name : catalogue_family(name);
}
