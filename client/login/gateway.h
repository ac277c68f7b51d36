/* Calls to the gateway's own port, with an API key or the token of `quoratectl login`. They need no
 * admin token. These return exit codes. */
#ifndef CLIENT_LOGIN_GATEWAY_H_
#define CLIENT_LOGIN_GATEWAY_H_

#include "base/arena.h"
#include "client/cli.h"

/* Returns NULL if the variable is unset or empty. */
const char *gateway_env(const char *name);
/* Returns --url or QUORATE_GATEWAYS, or NULL. Without either, the variables of a cluster that
 * script/server runs in this directory are loaded first. */
const char *gateway_urls(const struct cli *cli);
/* Reads --key-file or QUORATE_KEY. *@ret is NULL without either. */
int gateway_key(const struct cli *cli, struct arena *a, const char **ret);

struct gateway {
    struct cli *cli;
    const char *urls[ARGS_ENDPOINTS_MAX];
    unsigned n_urls, at;    /* `at` has responded last. */
    const char *key;        /* NULL if the login is used. */
    int64_t token_until_ms; /* When the login's token that was last sent expires; else 0. */
    const char *cacert, *proxy;
};
/* A key takes precedence over the login. */
int gateway_open(struct gateway *g, struct cli *cli, struct arena *a);

struct gateway_call {
    const char *method, *path;
    struct slice body;   /* JSON. The request must be safe to repeat. */
    const char *key;     /* Replaces the gateway's credential if it is set. */
    unsigned rounds;     /* How many more times all nodes are tried. */
    uint64_t timeout_ms; /* For each try; 0 means ten seconds. */
    /* The results. */
    long status;     /* 0 if no node has responded. */
    yyjson_val *doc; /* After CLI_OK. The command owns it. */
    struct errmsg err;
};
/* It prints nothing, except why the login cannot be used. */
int gateway_call(struct gateway *g, struct gateway_call *c);
/* Whether a budget of /v1/quorate/quota reserves the most that a call can cost. */
bool gateway_budget_bounds_calls(yyjson_val *budget);

#endif /* CLIENT_LOGIN_GATEWAY_H_ */
