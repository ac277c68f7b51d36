/* The environment and the arguments with which `quoratectl run` starts its program. */
#ifndef CLIENT_RUN_ENVIRONMENT_H_
#define CLIENT_RUN_ENVIRONMENT_H_

#include "base/arena.h"

struct environment_plan { /* What is absent is NULL. */
    const char *url;      /* The gateway for the SDKs. */
    const char *urls;     /* All of them, for a nested run. */
    const char *key;      /* The child key. */
    const char *cacert, *model;
    const char *parent_key;  /* Wherever it appears, the child key takes its place. */
    const char *admin_token; /* Variables that hold it are removed. */
    bool denies_searching;   /* The budget would reject a request that offers web search. */
};

/* Returns the last part of the program's path. */
const char *environment_program(char *const *argv);
/* Returns why the program would not use the gateway, or NULL. */
const char *environment_obstacle(char *const *argv, struct arena *a);
/* These return lists that end with NULL. */
char **environment_variables(const struct environment_plan *p, char *const *argv,
                             char *const *inherited, struct arena *a);
char **environment_arguments(const struct environment_plan *p, char *const *argv, struct arena *a);

#endif /* CLIENT_RUN_ENVIRONMENT_H_ */
