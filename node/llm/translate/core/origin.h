/* Links a conversation to the request that it was read from, for a repair within one API. Readers
 * report here which JSON value each message, part and tool came from. What they cannot read is
 * carried: it keeps its place, and no rule changes it.
 *
 * In a translation c->origin is NULL, and the inline functions only return @rv. */
#ifndef NODE_LLM_TRANSLATE_CORE_ORIGIN_H_
#define NODE_LLM_TRANSLATE_CORE_ORIGIN_H_

#include "node/llm/translate/core/conv.h"
#include "node/llm/translate/core/target.h"

struct origin {
    const struct translate_target *to;
    struct slice text;   /* The request. */
    struct slice *spans; /* The text of each of its values, or NULL until one is needed. */
    int64_t open_calls;  /* How many more calls than results are carried. */
    bool skips_history;  /* The messages are not read. */
    bool has_references; /* The provider stores some items, which may be calls or results. */
    bool has_own_calls;  /* The response may have calls that no decoder reads. */
    bool limits_tools;   /* The tool choice lists the tools that are allowed. */
};

struct origin_part {
    /* A block, a string or all of `message`. It is NULL for another member of the message, and for
     * a part that the reader has made up. */
    yyjson_val *value;
    yyjson_val *message; /* NULL outside the list of messages, and within another part. */
    enum conv_role role;
    struct conv_part read; /* The part before fitting. */
};

struct origin_tool {
    yyjson_val *value;
    struct conv_tool read;
};

/* Whether @c is repaired by one of @rules. */
static inline bool origin_repairs(const struct conv *c, unsigned rules)
{
    return c->origin != NULL && (c->origin->to->repairs & rules) != 0;
}

/* Whether the repair needs the top-level member @name to be read. */
bool origin_needs(const struct conv *c, const char *name);
/* Returns the bytes of @v, a value of the request, or an empty slice if it is NULL. */
struct slice origin_text(const struct conv *c, const yyjson_val *v);
/* The provider judges what the reader has refused. */
void origin_forget_error(struct conv *c);
/* Records the parts as they are before fitting. */
void origin_end_reading(struct conv *c);

void origin_set(struct conv *c, struct conv_part *p, yyjson_val *v);
void origin_carry_part(struct conv *c, struct conv_part *p, yyjson_val *v);
void origin_carry_tool(struct conv *c, yyjson_val *v);
/* Appends @v as a turn of its own. It continues the previous turn unless it @is_result. */
void origin_carry_message(struct conv *c, yyjson_val *v, bool is_result);

/* These are internal. */
void origin_link_part(struct conv *c, struct conv_part ***last, struct conv_part **at,
                      yyjson_val *v, int rv);
void origin_link_message(struct conv *c, struct conv_turn **at, yyjson_val *v, int rv);
void origin_link_tool(struct conv *c, struct conv_tool **at, yyjson_val *v, int rv);

/* Call these after reading @v with the result @rv. The list ended at @at before that. */
static inline int origin_part(struct conv *c, struct conv_part ***last, struct conv_part **at,
                              yyjson_val *v, int rv)
{
    if (c->origin == NULL) {
        return rv;
    }
    origin_link_part(c, last, at, v, rv);
    return 0;
}

static inline int origin_message(struct conv *c, struct conv_turn **at, yyjson_val *v, int rv)
{
    if (c->origin == NULL) {
        return rv;
    }
    origin_link_message(c, at, v, rv);
    return 0;
}

static inline int origin_tool(struct conv *c, struct conv_tool **at, yyjson_val *v, int rv)
{
    if (c->origin == NULL) {
        return rv;
    }
    origin_link_tool(c, at, v, rv);
    return 0;
}

#endif /* NODE_LLM_TRANSLATE_CORE_ORIGIN_H_ */
