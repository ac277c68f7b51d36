/* A LiteLLM proxy becomes a cluster file: its config.yaml, and what its database knows of teams
 * and keys. Keys go on working: the database has their SHA-256, which `hash` of a key takes.
 *
 *   providers.c   who is asked: one provider for each address and credential
 *   models.c      model_list: providers, prices, routes, fallbacks
 *   people.c      organisations, teams, users, keys; their budgets and limits
 *   settings.c    what else the configuration says, and what becomes of it here
 *   dump.c        the text of pg_dump
 *
 * Pure. What has no counterpart is a note, never an error. */
#ifndef CLIENT_LITELLM_LITELLM_H_
#define CLIENT_LITELLM_LITELLM_H_

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"

struct litellm_source {
    struct slice config;               /* config.yaml as JSON. */
    struct slice dump;                 /* Of its database; "" none. */
    int64_t now_ms;                    /* Keys that have ended by then are left out. */
    char *(*variable)(const char *of); /* getenv() */
};

/* Appends a JSON list of resources to @resources, and a line for each thing to know to @notes.
 * Q_EINVAL: @err says what is wrong with the configuration, or the dump. */
int litellm_read(const struct litellm_source *from, struct buf *resources, struct buf *notes,
                 struct errmsg *err);

#endif /* CLIENT_LITELLM_LITELLM_H_ */
