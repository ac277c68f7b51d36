/* What clients of other gateways say, as ideas of our own: who comes from one of them changes the
 * base URL and the key. Pure; fuzzed (tests/fuzz/fuzz_habit.c).
 *
 *   door    /api/v1/chat/completions -> /v1/chat/completions, of OpenRouter
 *   headers helicone-user-id -> the user            habit.def has them all
 *   body    models, provider, fallbacks ...         read and taken out
 *
 * A wish is honoured; or, when it is one of comfort, left out and named in x-quorate-ignored; or,
 * when privacy, safety, money or an exact target hang on it, refused. */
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

/* Whose client it is: answers carry that one's names too. */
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
    struct slice provider; /* Who is asked, where the model's name does not say it; "" none. */
    struct slice route;    /* Asked in place of the model. */
    struct slice user, session, trace;
    struct slice tag_names[TAGS_MAX], tag_values[TAGS_MAX];
    size_t n_tags;
    uint64_t timeout_ms; /* 0: not said. */
    int64_t retries;     /* -1: not said. */
    const char *cache;   /* As x-quorate-cache says it; NULL not said. */
    bool include_cost;
    const char *unrecorded; /* The header that forbids keeping its texts; NULL none. */
    enum habit_sort sort;   /* Of the providers of each model. */
    struct {
        bool is_said;
        int64_t input_pusd, output_pusd, request_pusd; /* INT64_MAX: any. */
    } max_price;
    struct habit_names models; /* To ask after the request's, in order. */
    /* To ask in its place; what ends with a slash asks for the request's model there. */
    struct habit_names targets;
    uint32_t weights[HABIT_NAMES_MAX];
    bool balanced;                          /* The first one is drawn by weight. */
    struct habit_names order, only, ignore; /* Providers. */
    bool exact;                             /* Nobody else is asked. */
    struct habit_names guards;              /* Guardrails that it wants as well, */
    const char *guards_param;               /* and where it says so. */
    struct slice wants[4];                  /* Labels that all who answer must have. */
    size_t n_wants;
    char ignored[512]; /* "plugins, transforms" */
    const char *param; /* What is refused; NULL nothing. */
    const char *why;
};

void habits_init(struct habits *h, struct arena *a, enum habit_of of);

/* A path that is one of ours by another name; false: it is none, or ours already. */
bool habit_door(struct slice path, struct arena *a, struct slice *ret_path,
                struct slice *ret_provider, enum habit_of *ret);

/* Does this header belong to one of them? */
bool habit_is_header(struct slice name);
void habit_header(struct habits *h, struct slice name, struct slice value);

/* Takes its wishes out of a request's body; @out is what is left of it. False: it is no JSON
 * object, and stays as it is. */
bool habit_body(struct habits *h, struct slice body, struct buf *out);

/* "@openai/gpt-5", "dynamic/support", "gpt-5:nitro": as our names. */
struct slice habit_model(struct habits *h, struct slice model);
/* Helicone's "gpt-5/openai,claude-sonnet-4/anthropic": gives the first; the others are fallbacks.
 * @is_ours: whether that is a route, or begins with a provider. */
struct slice habit_model_list(struct habits *h, struct slice list,
                              bool (*is_ours)(const void *arg, struct slice model),
                              const void *arg);
/* How other gateways call a vendor: "google-ai-studio" is gemini. */
struct slice habit_vendor(struct slice name);

/* --- inside --- */

void habit_ignore(struct habits *h, const char *name);
void habit_refuse(struct habits *h, const char *name, const char *why); /* The first one counts. */
void habit_tag(struct habits *h, struct slice name, struct slice value);
void habit_tags(struct habits *h, yyjson_val *object); /* `_user` and `user_id` are the user. */
void habit_text(const struct habits *h, struct slice value, struct slice *ret); /* Unless said. */
void habit_names_read(const struct habits *h, yyjson_val *array, struct habit_names *ret);
/* Names of guardrails; what is no name is refused. */
void habit_guards(struct habits *h, const char *param, yyjson_val *list);
/* Portkey's `x-portkey-config`: the name of a route, or one as JSON. */
void habit_config(struct habits *h, struct slice value);

#endif /* NODE_POLICY_COMPAT_HABIT_H_ */
