/* Describes a model name as LiteLLM's /model/info does, with an entry for each target that is not a
 * fallback. It never writes a URL or a credential. Thread: any. */
#ifndef NODE_POLICY_LITELLM_LITELLM_MODEL_H_
#define NODE_POLICY_LITELLM_LITELLM_MODEL_H_

#include "base/jsonw.h"
#include "node/gov/view/models/view_names.h"

struct litellm_model_query {
    const struct view *view;
    const struct spec_ratecard *card; /* The reader's rate card, or NULL. */
    const struct spec_labels *labels; /* What targets must have, or NULL. */
    int64_t output_max;               /* The reader's own limit, or 0. */
    int64_t now_ms;
    struct slice id; /* The only entry to write, or "". */
    struct arena *arena;
    bool is_admin; /* Others get only an imported model_info's id, mode and capabilities. */
};

/* Adds the entries for @name, which has resolved to @o, to an open array. */
void litellm_model_write(struct jsonw *w, const struct litellm_model_query *q, struct slice name,
                         const struct view_offers *o);

/* Returns the id of the entry for the target that has served a request for @name, or "". */
struct slice litellm_model_id(const struct view *v, struct slice name, struct slice provider,
                              struct slice model, struct arena *a);

struct litellm_model_mode {
    const char *word; /* The part of a model's name that shows it. */
    const char *name, *operation;
};
/* Guesses which API serves @o. Price lists do not record that. */
const struct litellm_model_mode *litellm_model_mode(const struct view_offers *o);

#endif /* NODE_POLICY_LITELLM_LITELLM_MODEL_H_ */
