/* Converts a LiteLLM proxy's config.yaml, and the teams and keys in its database, to Quorate
 * resources. Existing keys keep working, because the database holds their SHA-256 hashes.
 *
 * README.md lists the files, and the other parts of LiteLLM support.
 * It does no I/O. A setting without an equivalent produces a finding, never an error. */
#ifndef INTEROP_LITELLM_LITELLM_H_
#define INTEROP_LITELLM_LITELLM_H_

#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/money.h"
#include "base/slice.h"
#include "base/spec/annotations.h"
#include "base/strmap.h"

/* Asks whether a hard budget admits a model. */
struct litellm_trial {
    yyjson_val *provider, *price; /* Their specs. The price may be NULL. */
    struct slice model;
    struct slice lacks; /* The answer: the fields that the model needs, or "". */
};

struct litellm_source {
    struct slice config;                 /* The contents of config.yaml as JSON. */
    struct slice dump;                   /* The database dump, or "". */
    int64_t now_ms;                      /* Keys that expired before this time are skipped. */
    char *(*variable)(const char *name); /* Looks up an environment variable, like getenv(). */
    struct slice model_info;             /* A saved response of /model/info, or "". */
    bool stores_credentials;    /* The result goes to a node, so it may hold variables' values. */
    const struct strmap *known; /* Maps "KIND/ID" to the name that it must keep. It may be NULL. */
    const struct strmap *taken; /* Each "KIND/NAME" in use, also the known ones. It may be NULL. */
    /* Sets `lacks` in @n trials. If it is NULL, the built-in price list decides. */
    void (*lacks)(void *arg, struct litellm_trial *trials, size_t n);
    void *arg;
};

#define LITELLM_WIDER_TITLE "Wider than in LiteLLM:" /* A line of the report. */

/* The annotations of converted resources. */
#define LITELLM_ID        ANNOTATION_ID       /* The object's id. That of a key is its SHA-256. */
#define LITELLM_NO_MODELS "no-default-models" /* In LiteLLM, an empty list allows all. */
#define LITELLM_ALIAS     "litellm/alias"
#define LITELLM_USER      ANNOTATION_USER /* The owner of a key. */
#define LITELLM_TEAM      "litellm/team_id"
#define LITELLM_OWNER     ANNOTATION_RULE    /* The main rule of a rule for one model or window. */
#define LITELLM_KEY_NAME  "litellm/key_name" /* Such as "sk-...a1b2". */
#define LITELLM_EMAIL     ANNOTATION_EMAIL
#define LITELLM_ROLE      "litellm/user_role"
#define LITELLM_CREATED   "litellm/created_at" /* Only on what the management API has created. */
#define LITELLM_DURATION  "litellm/budget_duration" /* Several spellings mean the same window. */
#define LITELLM_METADATA  "litellm/metadata"        /* A JSON object, without credentials. */

/* The state of a budget that its resource cannot express. Amounts are in picodollars. */
struct litellm_account {
    struct litellm_account *next;
    struct slice budget;
    struct slice user; /* The value in a budget with `each: user`, or "". */
    i128 spent;        /* In LiteLLM's current period. It is 0 if that period has ended. */
    int64_t resets_ms; /* The end of that period, or 0 if it is unknown or has none. */
    i128 limit;        /* If positive, the user needs a lasting override to this higher limit. */
    bool rolls_over;
    i128 carry; /* What has rolled over into the current period. */
};

/* A finding about one setting that stops an import, unless it is accepted by name. */
struct litellm_difference {
    struct litellm_difference *next;
    const char *path;   /* Such as "litellm_params.aws_role_name". */
    struct slice owner; /* The model_name or guardrail that has it, or "". */
    const char *text;
};

struct litellm_result {
    struct buf resources; /* A JSON array, in which a resource follows those that it names. */
    struct litellm_account *accounts; /* Those with spending, and every user of `each`. */
    size_t n_accounts;
    struct buf report; /* Lines to print: differences, what became wider or narrower, notes. */
    size_t n_wider;    /* The number of findings about what became wider. */
    size_t n_wider_settings; /* Those of them that are among the differences. */
    struct litellm_difference *differences;
    bool has_keys;     /* The dump has the table of keys, so a key that it lacks is gone. */
    struct strmap ids; /* Maps "KIND/NAME" to its id, for each name that was chosen. */
    struct arena arena;
};

/* Returns an error with a message if the configuration or the dump is invalid, incomplete or too
 * large. Nothing is ever truncated. Call litellm_result_deinit() in either case. */
int litellm_convert(const struct litellm_source *from, struct litellm_result *ret,
                    struct errmsg *err);
void litellm_result_deinit(struct litellm_result *r);

#endif /* INTEROP_LITELLM_LITELLM_H_ */
