/* What the adapters share. */
#ifndef NODE_POLICY_GUARDRAILS_ADAPTERS_ADAPTER_I_H_
#define NODE_POLICY_GUARDRAILS_ADAPTERS_ADAPTER_I_H_

#include "node/llm/dialect/dialog.h"
#include "node/policy/guardrails/adapters/adapter.h"

#define CONTENT_ALL (CONTENT_TEXT | CONTENT_CALL | CONTENT_IMAGE)
/* Detectors of prompt injection would take a system prompt's instructions for an attack. */
#define ADAPTER_UNTRUSTED (SPEC_ROLE_USER | SPEC_ROLE_TOOL)

#define ADAPTER_CLASSIFIER_BYTES 1200 /* Most classifiers read 512 tokens. */

extern const struct adapter adapter_litellm, adapter_portkey, adapter_openai, adapter_presidio,
    adapter_bedrock, adapter_azure_content_safety, adapter_azure_prompt_shields,
    adapter_model_armor, adapter_lakera, adapter_huggingface, adapter_llama_guard,
    adapter_classifier, adapter_judge, adapter_topics, adapter_tags;

static inline bool adapter_is_input(const struct adapter_part *p)
{
    return p->all->kind == DOC_REQUEST;
}
/* Whether @p is one image. */
static inline bool adapter_is_image(const struct adapter_part *p)
{
    return p->n == 1 && p->items[0].kind == CONTENT_IMAGE;
}
static inline struct slice adapter_str(yyjson_val *o, const char *key)
{
    return json_slice(yyjson_obj_get(o, key));
}

/* Returns @base with @path at its end, which is not added twice. */
const char *adapter_path(struct arena *a, struct slice base, const char *path);
/* Returns the check's `score`, or else @otherwise. */
double adapter_score(const struct adapter_part *p, double otherwise);
/* Whether the check's `categories` are absent or include @name. */
bool adapter_wants(const struct adapter_part *p, struct slice name);
/* Whether a classifier's @label stands for a match. */
bool adapter_label_matches(const struct adapter_part *p, struct slice label);
void adapter_write_list(struct jsonw *w, const char *key, const struct spec_texts *list);
/* Writes the caller's tags as the object @key. */
void adapter_write_tags(const struct adapter_part *p, struct jsonw *w, const char *key);
/* Writes the items as the list @key of Chat Completions messages. */
void adapter_write_messages(const struct adapter_part *p, struct jsonw *w, const char *key);
/* Writes the base64 data of the image that @p is as the member @key. */
void adapter_write_image_data(const struct adapter_part *p, struct jsonw *w, const char *key);

void adapter_block(struct adapter_verdict *v, struct slice reason);
/* Adds a span for [@from, @to) of the part's joined text. */
void adapter_add_range(const struct adapter_part *p, size_t from, size_t to, struct slice what,
                       struct adapter_verdict *v);
/* Adds one for each occurrence of @value. Returns false if there is none. */
bool adapter_add_value(const struct adapter_part *p, struct slice value, struct slice what,
                       struct adapter_verdict *v);
/* Adds one for the part of @item that differs in @now. */
void adapter_add_rewrite(const struct content_item *item, struct slice now,
                         struct adapter_verdict *v);

#endif /* NODE_POLICY_GUARDRAILS_ADAPTERS_ADAPTER_I_H_ */
