/* Internal: the steps of fitting, in the order in which fit.c runs them. */
#ifndef NODE_LLM_TRANSLATE_FIT_FIT_I_H_
#define NODE_LLM_TRANSLATE_FIT_FIT_I_H_

#include "node/llm/translate/core/origin.h"
#include "node/llm/translate/fit/fit.h"
#include "node/llm/translate/fit/schema.h"

#define FIT_EMPTY_SCHEMA \
    "{\"type\":\"object\",\"properties\":{},\"required\":[],\"additionalProperties\":false}"

struct fit {
    struct conv *c;
    enum dialect client, dialect;
    const struct translate_target *to;
    const struct model_profile *p;
    struct fit_result *result;

    bool reasons;                  /* The model will reason, by request or by default. */
    struct conv_tool *answer;      /* The tool that emulates structured output, or NULL. */
    struct schema_totals totals;   /* Of the schemas that the provider is to enforce. */
    const struct conv_tool *named; /* The tool that the client has forced by name, or NULL. */
    bool forces_by_output;         /* Structured output stands in for the forced call. */
};

/* safety.c: passes safety settings and web search on, or refuses them. */
int fit_safety(struct fit *f);
int fit_search(struct fit *f);
/* tools.c: checks the number and names of the tools, and `tool_choice`. */
int fit_tool_choice(struct fit *f);
/* cache.c: moves cache marks to parts that will be sent and can carry one. */
int fit_cache_places(struct fit *f);
/* billing_line.c */
int fit_billing_line(struct fit *f);
/* calls.c: links tool calls to their results and gives them unique IDs that the provider
 * accepts. */
int fit_pair_calls(struct fit *f);
/* order.c: gives the turns an order that the provider accepts. */
int fit_order(struct fit *f);
/* media.c: documents, images and tool results. */
int fit_media(struct fit *f);
/* order.c: adds the turns that the provider requires between the client's. */
int fit_fill_turns(struct fit *f);
/* output.c: structured output and JSON mode. */
int fit_output(struct fit *f);
/* tools.c */
int fit_tool_schemas(struct fit *f);
/* reasoning.c: the output limit and the reasoning controls. */
int fit_reasoning(struct fit *f);
/* reasoning_history.c */
int fit_phases(struct fit *f);
int fit_signatures(struct fit *f);
/* sampling.c */
int fit_sampling(struct fit *f);
int fit_stops(struct fit *f);
/* names.c: tool names and the end user's ID. */
int fit_names(struct fit *f);
int fit_user(struct fit *f);
/* forced.c: asks for a forced call as structured output, once the tools have their final form. */
int fit_forced_output(struct fit *f);
/* cache.c: the number and lifetimes of cache marks. */
int fit_cache_marks(struct fit *f);
/* billing.c: the service tier and the options of the prompt cache. */
int fit_billing(struct fit *f);

/* --- helpers --- */

/* forced.c: replaces or refuses a forced choice that the model does not accept. */
int fit_forced_choice(struct fit *f);
/* calls.c: sorts results into call order, for providers that match by position. */
void fit_sort_results(struct conv *c);
/* names.c: returns whether @name has only characters of @chars and at most @max bytes. */
bool fit_is_name(struct slice name, enum profile_chars chars, int64_t max);
/* Returns the first hexadecimal @digits of the SHA-256 of @text. */
struct slice fit_hash(struct arena *a, struct slice text, size_t digits);
/* reasoning_history.c: removes the reasoning and signatures that the model cannot read. */
void fit_earlier_reasoning(struct fit *f);
/* Whether the first call of each turn must have a signature. */
bool fit_needs_signatures(const struct translate_target *to);
/* reasoning.c: @effort may be any number. */
bool fit_accepts_effort(const struct model_profile *p, int effort);
/* tools.c: returns the strict form of @schema, or NULL if the provider cannot enforce it. */
yyjson_val *fit_strict_schema(struct fit *f, yyjson_val *schema, const char *field);
/* fit.c: inserts a text part at @at and returns it. */
struct conv_part *fit_insert_text(struct fit *f, struct conv_part **at, struct slice text);
struct conv_part **fit_end_of(struct conv_part **parts);
bool fit_has_part(const struct conv_turn *t, enum conv_kind kind);
/* Reports a member of the client's messages, such as "messages.name". */
void fit_report_member(struct fit *f, const char *member);
yyjson_val *fit_parse(struct fit *f, const char *json);

/* Whether the client wrote the request for the provider's API. A value that the provider accepts
 * then stays, even if a translation would have another. */
static inline bool fit_is_repair(const struct fit *f)
{
    return f->c->origin != NULL;
}

static inline bool fit_is_openai(const struct fit *f)
{
    return f->dialect == DIALECT_OPENAI || f->dialect == DIALECT_RESPONSES;
}

/* Whether the provider has the client's API too, and so takes the fields that both APIs have. */
static inline bool fit_is_moved(const struct fit *f)
{
    return f->client == DIALECT_OPENAI && f->dialect == DIALECT_RESPONSES && !f->to->counts;
}

/* Whether the request has the form that Claude takes: Messages or Converse. */
static inline bool fit_is_claude_api(const struct fit *f)
{
    return f->dialect == DIALECT_ANTHROPIC || f->dialect == DIALECT_BEDROCK;
}

/* Whether structured output takes only the schemas that the provider can enforce. */
static inline bool fit_output_is_strict(const struct fit *f)
{
    return fit_is_claude_api(f) || f->p->schema == PROFILE_SCHEMA_ANTHROPIC;
}

static inline bool fit_wants_reasoning(const struct conv *c)
{
    return c->effort != CONV_EFFORT_NONE && c->thinking != 0 &&
           (c->effort != CONV_EFFORT_UNSET || c->thinking > 0 || c->thinking_auto);
}

#endif /* NODE_LLM_TRANSLATE_FIT_FIT_I_H_ */
