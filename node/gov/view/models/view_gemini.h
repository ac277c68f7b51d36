/* Which providers have both of Google's APIs. Thread: any. */
#ifndef NODE_GOV_VIEW_MODELS_VIEW_GEMINI_H_
#define NODE_GOV_VIEW_MODELS_VIEW_GEMINI_H_

#include "node/gov/view/view.h"

/* Google's own API is beside its OpenAI-compatible one and takes the same key. Only that one has
 * a token counter and hosted tools. It does not take the prefix `models/` twice. */
static inline bool view_gemini_is_beside(const struct view_provider *p, struct slice model)
{
    return p->vendor != NULL && p->vendor->gemini_url != NULL && p->form == VIEW_FORM_OWN &&
           slice_ends(slice_str(p->url.path), SLICE("/openai")) &&
           !slice_starts(model, SLICE("models/"));
}

#endif /* NODE_GOV_VIEW_MODELS_VIEW_GEMINI_H_ */
