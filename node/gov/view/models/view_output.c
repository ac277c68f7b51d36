#include "node/gov/view/models/view_output.h"

#include "base/spec/vendor/billing.h"
#include "node/gov/view/models/view_names.h"

/* Without a known output limit, a model is asked for an eighth of its context window, within these
 * bounds. Nearly every model accepts the lower one. */
#define OUTPUT_DEFAULT_MIN   4096
#define OUTPUT_DEFAULT_MAX   32768
#define OUTPUT_DEFAULT_PARTS 8

struct slice view_output_name(struct slice model, const struct spec_model *m)
{
    size_t slash = m != NULL ? slice_find(m->same_as, '/') : 0;

    return m != NULL && slash < m->same_as.n
               ? slice_of(m->same_as.p + slash + 1, m->same_as.n - slash - 1)
               : model;
}

int64_t view_output_reasoning(const struct view_provider *p, struct slice model,
                              const struct spec_model *m)
{
    int64_t tokens;

    if (p->spec.reasoning_bounded || (m != NULL && m->reasoning_bounded)) {
        return 0;
    }
    /* A server of one's own honors the limit, but one that offers a closed model is a proxy. */
    if (p->is_own_server && p->biller == NULL && !view_output_is_uncovered(p, model, m)) {
        return 0;
    }
    tokens = billing_reasoning(p->biller, p->spec.dialect, view_output_name(model, m));
    if (tokens >= 0) {
        return tokens;
    }
    return m != NULL && m->max_input_tokens > 0 ? MAX(m->max_input_tokens, m->max_output_tokens)
                                                : -1;
}

bool view_output_is_uncovered(const struct view_provider *p, struct slice model,
                              const struct spec_model *m)
{
    return billing_is_uncovered(p->biller, view_output_name(model, m));
}

int64_t view_output_own(const struct view_provider *p, struct slice model,
                        const struct spec_model *m)
{
    return p->vendor != NULL && m != NULL && m->source.n > 0 && !m->has_own_output && !m->routes &&
                   !view_price_is_of_family(m) &&
                   billing_keeps_maximum(p->vendor, view_output_name(model, m))
               ? m->max_output_tokens
               : 0;
}

/* Many vendors reject a request whose prompt and output limit together exceed the context window.
 * @prompt overestimates, so a share of the window is asked for even if it seems not to fit. */
int64_t view_output_limit(const struct spec_model *m, int64_t prompt)
{
    int64_t context = m != NULL ? m->max_input_tokens : 0;
    int64_t own = m != NULL ? m->max_output_tokens : 0;
    int64_t share = MIN(context / OUTPUT_DEFAULT_PARTS + 1, OUTPUT_DEFAULT_MAX);

    if (own <= 0) {
        return context <= 0 ? OUTPUT_DEFAULT_MIN
                            : MAX(share, MIN(context - prompt, OUTPUT_DEFAULT_MIN));
    }
    /* A model without a separate limit is given the whole window, or in lists most of it. */
    if (own == context || (m->source.n > 0 && own > context / 2 && own < context)) {
        return MIN(own, MAX(share, context - prompt));
    }
    return own;
}
