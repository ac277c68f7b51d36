/* Translates the paths, headers and body fields of other gateways into Quorate's options, so that a
 * migrating client changes only its base URL and key. Each option is honored, or ignored and listed
 * in x-quorate-ignored if it is a convenience, or rejected if privacy, safety, cost or the exact
 * target depends on it. Does no I/O; fuzzed. */
#ifndef NODE_POLICY_COMPAT_HABIT_H_
#define NODE_POLICY_COMPAT_HABIT_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/json.h"
#include "base/limits.h"
#include "base/slice.h"

/* The gateway that the client was written for. Responses also carry that gateway's headers. */
enum habit_of {
    HABIT_NOBODY,
    HABIT_LITELLM,
    HABIT_OPENROUTER,
    HABIT_PORTKEY,
    HABIT_CLOUDFLARE,
    HABIT_HELICONE
};

#define HABIT_NAMES_MAX 16

struct habit_names {
    struct slice v[HABIT_NAMES_MAX];
    size_t n;
};

enum habit_sort { HABIT_UNSORTED, HABIT_BY_PRICE, HABIT_BY_LATENCY };

struct habits {
    struct arena *arena;
    enum habit_of of;
    struct slice provider; /* The provider, if the model name has none; may be "". */
    struct slice route;    /* A route to use instead of the model. */
    struct slice user, session, trace;
    struct slice tag_names[TAGS_MAX], tag_values[TAGS_MAX];
    size_t n_tags;
    uint64_t timeout_ms; /* 0 if unset. */
    int64_t retries;     /* -1 if unset. */
    const char *cache;   /* A value of x-quorate-cache, or NULL. */
    bool include_cost;
    const char *unrecorded; /* The header that forbids logging content, or NULL. */
    enum habit_sort sort;   /* How to order each model's providers. */
    struct {
        bool is_said;
        int64_t input_pusd, output_pusd, request_pusd; /* INT64_MAX if unlimited. */
    } max_price;
    struct habit_names models; /* Fallback models, in order. */
    /* Targets that replace the request's model. "provider/" means that model at that provider. */
    struct habit_names targets;
    uint32_t weights[HABIT_NAMES_MAX];
    bool balanced;                          /* The first target is drawn by weight. */
    struct habit_names order, only, ignore; /* Provider preferences. */
    bool exact;                             /* Fallbacks are disabled. */
    struct habit_names guards;              /* Additional guardrails. */
    const char *guards_param;               /* The parameter that named them. */
    struct slice wants[4];                  /* Labels that every target must have. */
    size_t n_wants;
    char ignored[512]; /* For example "plugins, transforms". */
    const char *param; /* The rejected parameter, or NULL. */
    const char *why;
};

void habits_init(struct habits *h, struct arena *a, enum habit_of of);

/* Maps another gateway's path to Quorate's, such as OpenRouter's /api/v1/models to /v1/models.
 * Returns false if the path is native or unknown. */
bool habit_door(struct slice path, struct arena *a, struct slice *ret_path,
                struct slice *ret_provider, enum habit_of *ret);

/* Returns whether @name is a header of one of these gateways. */
bool habit_is_header(struct slice name);
void habit_header(struct habits *h, struct slice name, struct slice value);

/* Reads the gateway options in a request body, and writes the remaining members to @out. Returns
 * false if @body is not a JSON object. */
bool habit_body(struct habits *h, struct slice body, struct buf *out);

/* Converts names such as "@openai/gpt-5", "dynamic/support" and "gpt-5:nitro" to Quorate's. */
struct slice habit_model(struct habits *h, struct slice model);
/* Parses Helicone's "gpt-5/openai,claude-sonnet-4/anthropic". Returns the first model and adds the
 * rest as fallbacks. @is_ours reports whether a name is a route or starts with a provider. */
struct slice habit_model_list(struct habits *h, struct slice list,
                              bool (*is_ours)(const void *arg, struct slice model),
                              const void *arg);
/* Maps another gateway's vendor name to Quorate's, such as "google-ai-studio" to "gemini". */
struct slice habit_vendor(struct slice name);

/* --- for the files of this directory --- */

void habit_ignore(struct habits *h, const char *name);
void habit_refuse(struct habits *h, const char *name, const char *why); /* The first call wins. */
void habit_tag(struct habits *h, struct slice name, struct slice value);
void habit_tags(struct habits *h, yyjson_val *object); /* `_user` and `user_id` set the user. */
/* Keeps an earlier value. */
void habit_text(const struct habits *h, struct slice value, struct slice *ret);
void habit_names_read(const struct habits *h, yyjson_val *array, struct habit_names *ret);
/* Adds the guardrails named in @list, and rejects anything that is not a name. */
void habit_guards(struct habits *h, const char *param, yyjson_val *list);
/* Reads Portkey's `x-portkey-config`, which is a route name or an inline JSON config. */
void habit_config(struct habits *h, struct slice value);

#endif /* NODE_POLICY_COMPAT_HABIT_H_ */
