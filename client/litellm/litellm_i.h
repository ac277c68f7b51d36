/* What the files of this folder share. */
#ifndef CLIENT_LITELLM_LITELLM_I_H_
#define CLIENT_LITELLM_LITELLM_I_H_

#include "base/arena.h"
#include "base/json.h"
#include "base/spec/spec.h"
#include "base/strmap.h"
#include "client/litellm/litellm.h"

/* An address and a credential. */
struct litellm_provider {
    struct litellm_provider *next;
    struct slice id;     /* All that tells it from others. */
    struct slice name;   /* "": it could not be made. */
    const char *vendor;  /* Of vendor.def; "": a server of one's own. */
    struct slice theirs; /* What LiteLLM calls that. */
};

struct litellm {
    const struct litellm_source *from;
    struct arena arena;
    yyjson_val *config; /* An object. */
    yyjson_val *tables; /* Name -> rows, whose fields are text; an object, or NULL. */
    struct strmap taken;
    struct strmap noted;
    struct litellm_provider *providers;
    struct jsonw out;
    struct { /* The resource that is being written. */
        enum kind kind;
        struct slice name;
        struct jsonw before;    /* `out` as it was, */
        size_t from, spec_from; /* and where in its text the resource and its spec begin. */
    } open;
    struct buf *notes;
};

/* A member by its path, "litellm_settings.cache"; NULL. */
yyjson_val *litellm_at(yyjson_val *obj, const char *path);
/* Text or number as text; "". */
struct slice litellm_text(yyjson_val *obj, const char *path);

/* A line for whoever brings this over. */
void litellm_note(struct litellm *l, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* The same, once for each @what. */
bool litellm_note_first(struct litellm *l, struct slice what);

/* What variables of the configuration stand for: "os.environ/X" by its `environment_variables`, or
 * those of this process. Gives @text itself when it names none; "" when the variable is not set,
 * whose name is then in @ret_name. */
struct slice litellm_resolve(struct litellm *l, struct slice text, struct slice *ret_name);

/* @wanted as a name that no other resource of @kind has, of characters that names may have. */
struct slice litellm_name(struct litellm *l, enum kind kind, struct slice wanted);
/* {"kind":...,"name":...,"spec":{ ... } */
struct jsonw *litellm_open(struct litellm *l, enum kind kind, struct slice name);
/* What `apply` would refuse is noted, and left out where nothing refers to it: false then. */
bool litellm_close(struct litellm *l);
/* A member, unless it is "". */
void litellm_put(struct jsonw *w, const char *key, struct slice value);

struct litellm_match { /* Of a budget or limit; the second may be {"", ""}. */
    struct {
        const char *key;
        struct slice value;
    } of[2];
};
/* What LiteLLM keeps beside whatever has a budget; "" not set. */
struct litellm_bounds {
    struct slice max_budget, duration, spent;
    struct slice rpm, tpm, parallel;
};
/* A budget and a limit, as far as there is something to hold. @owner is in their names. */
void litellm_bound(struct litellm *l, struct slice owner, const struct litellm_match *m,
                   const struct litellm_bounds *b);

/* Who answers for a deployment, and the model's name there. NULL: nobody can; that is noted. */
struct litellm_provider *litellm_provider_of(struct litellm *l, yyjson_val *params,
                                             struct slice *ret_model);

void litellm_models(struct litellm *l);
void litellm_people(struct litellm *l);
void litellm_settings(struct litellm *l);
/* By what name clients ask for a model of model_list here. */
struct slice litellm_route_name(struct litellm *l, struct slice model);

#endif /* CLIENT_LITELLM_LITELLM_I_H_ */
