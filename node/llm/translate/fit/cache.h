/* What the gateway needs to plan the use of a provider's prompt cache (struct cache_plan), and to
 * apply the plan to a request that is not translated. Pure. */
#ifndef NODE_LLM_TRANSLATE_FIT_CACHE_H_
#define NODE_LLM_TRANSLATE_FIT_CACHE_H_

#include "base/body/body.h"
#include "node/llm/translate/core/target.h"

enum cache_form {
    CACHE_FORM_NONE,
    CACHE_FORM_CONTROL,   /* Anthropic's `cache_control`, or Converse's `cachePoint`. */
    CACHE_FORM_BREAKPOINT /* OpenAI's `prompt_cache_breakpoint`. */
};

/* These need the target's profile. */
enum cache_form fit_cache_form(const struct translate_target *to);
bool fit_takes_breakpoints(const struct translate_target *to);
/* Whether the host is known to accept `prompt_cache_key`. */
bool fit_takes_cache_key(const struct translate_target *to);

/* --- cache_shape.c --- */

enum cache_turn { CACHE_TURN_FIRST, CACHE_TURN_SECOND, CACHE_TURN_LATER };

/* The beginning of a client's request. Sizes are bytes of JSON. */
struct cache_shape {
    struct body tools, system, first; /* `first` is the first message after the system prompt. */
    size_t tools_bytes, system_bytes;
    size_t opening_bytes; /* The messages before the first reply. */
    enum cache_turn turn;
};

/* It reads no further than the second reply. */
void cache_shape_read(enum dialect d, struct body request, struct cache_shape *ret);
/* Appends the first few hundred bytes of the prompt, which all requests that can share a cache
 * entry have in common. */
void cache_shape_add_start(const struct cache_shape *s, struct buf *out);

/* --- cache_native.c --- */

/* Whether @request has marks, or says how it is to be cached. */
bool cache_native_is_marked(struct body request);
/* Adds the planned marks to e->text, which needs BODY_STRUCTURE. Returns whether it added any. */
bool cache_native_mark(struct body_edit *e, const struct translate_target *to);
/* Adds the planned key to e->text, which is a request without one. */
void cache_native_add_key(struct body_edit *e, const struct translate_target *to);

/* Removes the least useful of @marks (CACHE_AT_*) until the model accepts their number. */
unsigned cache_limit_marks(const struct model_profile *p, unsigned marks);
/* Returns the lifetime of the planned marks. */
uint32_t cache_added_ttl_s(const struct translate_target *to);

#endif /* NODE_LLM_TRANSLATE_FIT_CACHE_H_ */
