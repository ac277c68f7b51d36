/* Describes a key as LiteLLM's /key/info does. The caller decides what may be shown.
 * Thread: any. */
#ifndef NODE_POLICY_LITELLM_LITELLM_KEY_H_
#define NODE_POLICY_LITELLM_LITELLM_KEY_H_

#include "base/jsonw.h"
#include "node/gov/view/view.h"

struct litellm_key_budget {
    const struct spec_budget *spec; /* NULL if no budget counts the spending. */
    i128 limit, spent;
    int64_t resets_at_ms; /* 0 if it never resets. */
};

/* Whether @b counts all dollars of one key, and nothing else. */
bool litellm_key_owns(const struct spec_budget *b);
/* These write members of an open object. Teams and users have the same ones for their budgets. */
void litellm_key_write_budget(struct jsonw *w, const struct litellm_key_budget *b);
/* @user is the owner, unless an annotation names one. */
void litellm_key_write(struct jsonw *w, const struct view *v, const struct view_key *k,
                       const struct spec_annotations *notes, struct slice user);
void litellm_key_write_usd(struct jsonw *w, const char *name, i128 pusd); /* Null if negative. */
void litellm_key_write_time(struct jsonw *w, const char *name, int64_t at_ms); /* Null if 0. */

#endif /* NODE_POLICY_LITELLM_LITELLM_KEY_H_ */
