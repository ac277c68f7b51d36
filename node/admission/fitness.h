/* Through which API a target gets a request, and what the translator is told about it. Pure. */
#ifndef NODE_ADMISSION_FITNESS_H_
#define NODE_ADMISSION_FITNESS_H_

#include "node/gov/view/models/view_profile.h"
#include "node/llm/translate/core/target.h"

struct fitness_target {
    const struct view *view;
    const struct view_provider *provider;
    struct slice model;
    enum dialect dialect;           /* In which the provider is called. */
    const struct spec_model *price; /* NULL if the model has none. */
};

/* A new member needs a row in node/replay/inputs.c. */
struct fitness_request {
    enum dialect client;
    const struct chat_facts *chat;
    const struct chat_scan *scan;
    const struct chunkq *body;
    struct body effort; /* The `reasoning_effort` that the route's target sets, if any. */
};

static inline void fitness_profile(const struct fitness_target *t, struct model_profile *ret)
{
    view_profile(t->view, t->provider, t->dialect, t->model, ret);
}

static inline bool fitness_has_two_apis(const struct view_provider *p)
{
    return (p->spec.responses || (p->vendor != NULL && p->vendor->gemini_url != NULL)) &&
           p->spec.dialect == SPEC_DIALECT_OPENAI;
}

/* Returns the dialect for a conversation with such a provider. */
enum dialect fitness_choose_api(const struct fitness_target *t, const struct fitness_request *q);
bool fitness_serves_completions(const struct fitness_target *t);
bool fitness_serves_embeddings(const struct fitness_target *t, enum dialect client);
/* Whether the target is Gemini on Vertex AI. */
bool fitness_is_vertex(const struct fitness_target *t);
/* Whether the provider has a token counter that accepts the model, as far as its profile says. */
bool fitness_can_count(const struct fitness_target *t);

/* Fills @profile, and what @ret says about the target itself. */
void fitness_describe(const struct fitness_target *t, struct model_profile *profile,
                      struct translate_target *ret);
/* Adds the service tiers that it lacks. @needs_price: a hard budget counts dollars. */
void fitness_describe_tiers(const struct fitness_target *t, bool needs_price,
                            struct translate_target *to);
/* Whether the gateway adds prompt cache marks where the model takes them. */
bool fitness_adds_marks(const struct fitness_target *t, const struct translate_target *to,
                        struct spec_prompt_cache settings, enum dialect client, bool is_native);

#endif /* NODE_ADMISSION_FITNESS_H_ */
