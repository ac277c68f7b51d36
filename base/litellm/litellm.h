/* Converts a LiteLLM proxy's config.yaml, and the teams and keys in its database, to Quorate
 * resources. Existing keys keep working, because the database holds their SHA-256 hashes.
 *
 *   providers.c   creates one provider for each URL and credential
 *   models.c      converts model_list to routes, with their targets and fallbacks
 *   rules.c       converts the other settings of a route, such as retries and default parameters
 *   prices.c      converts the prices of deployments
 *   guardrails.c  converts guardrails
 *   people.c      converts organizations, teams, users and keys, with their budgets and limits
 *   budgets.c     converts the global budgets
 *   unused.c      reports every value that none of the above has imported
 *   dump.c        parses the output of pg_dump
 *
 * It does no I/O. A setting without an equivalent produces a note, never an error. */
#ifndef BASE_LITELLM_LITELLM_H_
#define BASE_LITELLM_LITELLM_H_

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"

struct litellm_source {
    struct slice config;                 /* The contents of config.yaml as JSON. */
    struct slice dump;                   /* The database dump, or "". */
    int64_t now_ms;                      /* Keys that expired before this time are skipped. */
    char *(*variable)(const char *name); /* Looks up an environment variable, like getenv(). */
};

/* Appends a JSON array of resources to @resources, and one line per note for the user to @notes.
 * Returns Q_EINVAL with a message if the configuration or the dump is invalid. */
int litellm_read(const struct litellm_source *from, struct buf *resources, struct buf *notes,
                 struct errmsg *err);

#endif /* BASE_LITELLM_LITELLM_H_ */
