/* Internal declarations of the LiteLLM converter. */
#ifndef CLIENT_LITELLM_LITELLM_I_H_
#define CLIENT_LITELLM_LITELLM_I_H_

#include "base/arena.h"
#include "base/json.h"
#include "base/spec/spec.h"
#include "base/strmap.h"
#include "client/litellm/litellm.h"

/* A provider that was created for one combination of URL and credential. */
struct litellm_provider {
    struct litellm_provider *next;
    struct slice id;     /* The settings that distinguish it from other providers. */
    struct slice name;   /* Empty if it could not be created. */
    const char *vendor;  /* A name in vendor.def, or "" for a self-hosted server. */
    struct slice theirs; /* LiteLLM's name for the vendor. */
};

struct litellm {
    const struct litellm_source *from;
    struct arena arena;
    yyjson_val *config;
    yyjson_val *tables; /* Maps table names to rows of strings. NULL without a dump. */
    struct strmap taken;
    struct strmap noted;
    struct litellm_provider *providers;
    struct jsonw out;
    struct { /* The resource that is being written. */
        enum kind kind;
        struct slice name;
        struct jsonw before;    /* The state of `out` before the resource, for rolling back. */
        size_t from, spec_from; /* The offsets at which the resource and its spec begin. */
    } open;
    struct buf *notes;
};

/* Returns the member at a path such as "litellm_settings.cache", or NULL. */
yyjson_val *litellm_at(yyjson_val *obj, const char *path);
/* Returns the string or number at @path as text, or "". */
struct slice litellm_text(yyjson_val *obj, const char *path);

/* Adds a note for the user. */
void litellm_note(struct litellm *l, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Returns true only for the first call with @what, so that a note is not repeated. */
bool litellm_first_time(struct litellm *l, struct slice what);

/* Resolves "os.environ/X" from the configuration's `environment_variables` or from the environment.
 * Any other @text is returned unchanged. For a variable that the configuration does not define,
 * @ret_name is set to its name; if it is unset, the result is "". */
struct slice litellm_resolve(struct litellm *l, struct slice text, struct slice *ret_name);

/* Turns @wanted into a valid name that no other resource of @kind has. */
struct slice litellm_name(struct litellm *l, enum kind kind, struct slice wanted);
/* Begins a resource, and returns the writer positioned inside its spec. */
struct jsonw *litellm_open(struct litellm *l, enum kind kind, struct slice name);
/* Ends the resource and validates it. An invalid one gets a note. If nothing can refer to it, it is
 * also dropped, and the result is false. */
bool litellm_close(struct litellm *l);
/* Writes a string member unless @value is empty. */
void litellm_put(struct jsonw *w, const char *key, struct slice value);

struct litellm_match { /* The `match` of a budget or limit. The second entry may be empty. */
    struct {
        const char *key;
        struct slice value;
    } of[2];
};
/* The budget and rate limits of a LiteLLM object. Unset values are "". */
struct litellm_limits {
    struct slice max_budget, duration, spent;
    struct slice rpm, tpm, parallel;
};
/* Writes a budget and a limit for the values that are set. Their names begin with @owner. */
void litellm_add_limits(struct litellm *l, struct slice owner, const struct litellm_match *m,
                        const struct litellm_limits *b);

/* Returns the provider of a deployment, creating it if needed, and the model's name at that
 * provider. Returns NULL, with a note, if the deployment cannot be converted. */
struct litellm_provider *litellm_provider_of(struct litellm *l, yyjson_val *params,
                                             struct slice *ret_model);

void litellm_models(struct litellm *l);
void litellm_people(struct litellm *l);
void litellm_settings(struct litellm *l);
/* Returns the name of the route for a model_name of model_list. */
struct slice litellm_route_name(struct litellm *l, struct slice model);

#endif /* CLIENT_LITELLM_LITELLM_I_H_ */
