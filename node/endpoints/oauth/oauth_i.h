/* What the endpoints of the issuer share. Thread: worker. */
#ifndef NODE_ENDPOINTS_OAUTH_OAUTH_I_H_
#define NODE_ENDPOINTS_OAUTH_OAUTH_I_H_

#include "node/endpoints/oauth/provider.h"

/* Defines the handler NAME, which serves its rows with @run on nodes that have `oidc.login`. */
#define OAUTH_HANDLER(name, run)                                       \
    static void name##_serve(struct exchange *e, struct req_worker *w) \
    {                                                                  \
        visit_start(e, w, run);                                        \
    }                                                                  \
    const struct handler name##_handler = {.accepts = oauth_accepts, .serve = name##_serve}

/* metadata.c */
bool oauth_accepts(const struct req_worker *w, const struct exchange_request *q);
/* Converts the parameter `resource` (RFC 8707) to the audience of an access token. Returns false
 * if it is not one of the gateway's. */
bool oauth_read_audience(const struct visit *v, struct slice *ret);
#define OAUTH_BAD_RESOURCE "The resource is neither this gateway nor one of its MCP endpoints."

static inline const struct config_login *oauth_cfg(const struct visit *v)
{
    return oidc_login(v->worker->oidc);
}

/* --- flow.c: what a browser carries through the identity provider and the consent page --- */
enum flow_field {
    FLOW_BROWSER,
    FLOW_VERIFIER, /* For the identity provider. */
    FLOW_TARGET,   /* Set only by identify_begin(). */
    /* The client's request. Without FLOW_REDIRECT it is the device flow. */
    FLOW_USER_CODE,
    FLOW_CLIENT, /* The hash of its id. */
    FLOW_CLIENT_NAME,
    FLOW_REDIRECT,
    FLOW_STATE,
    FLOW_CHALLENGE,
    FLOW_AUDIENCE,
    /* What the identity provider has said. */
    FLOW_LOGIN, /* The id of the login, which makes the consent work only once. */
    FLOW_PERSON,
    FLOW_SUBJECT,
    FLOW_REFRESH_TOKEN,
    FLOW_GROUPS, /* Those that lead to keys, each followed by a newline. */
    FLOW_CONFIRMED_MS,
    FLOW_N_
};
struct flow {
    struct slice f[FLOW_N_];
};
struct flow flow_new(void);
/* Sends the browser to the identity provider. */
void flow_begin(struct visit *v, const struct flow *flow);
/* Opens the parameter that a step has sealed for @purpose. Responds and returns false unless it is
 * valid, and from this browser. */
bool flow_resume(struct visit *v, const char *param, const char *purpose, struct flow *ret);
/* Sends the browser back to the client with @name=@value. */
void flow_return(struct visit *v, const struct flow *flow, const char *name, struct slice value);
/* Returns @url with the parameters in @query, which is freed. */
struct slice flow_url(struct visit *v, struct slice url, struct buf *query);
#define FLOW_QUERY_BYTES 32768

/* identify.c and consent.c: the steps after the identity provider has confirmed a person. */
void identify_finish(struct visit *v, const struct flow *flow, struct slice person);
void consent_ask(struct visit *v, struct flow *flow, const struct provider_check *who);

/* --- what a login's record holds, sealed; see renew.c --- */
enum grant_field {
    GRANT_REFRESH_TOKEN,
    GRANT_SUBJECT,
    GRANT_USER,
    GRANT_KEY,
    GRANT_GROUP,
    GRANT_N_
};
/* Returns "" if it is too large to be stored. */
struct slice renew_seal_grant(struct visit *v, struct slice login,
                              const struct slice fields[GRANT_N_]);

/* --- token.c --- */
struct slice token_seal_code(struct visit *v, const struct flow *flow);
#define TOKEN_CODE_MS 120000

/* --- renew.c: issues tokens for a code or a refresh token that is genuine --- */
struct renew_request {
    struct slice person, login;
    uint64_t generation; /* 0 for a code. */
    bool is_device_code;
    struct slice client;      /* The hash of its id; "" if it has none. */
    struct slice client_name; /* Only with a device code. */
    struct slice audience;    /* Of the login. */
    struct slice narrowed;    /* Of this access token. */
};
void renew(struct visit *v, const struct renew_request *q);
/* Responds with invalid_grant. */
void renew_refuse(struct visit *v, const char *description);
#define REFRESH_PREFIX "qrefresh-"
/* Reads all but `narrowed` from a refresh token. Returns false if it is not genuine. */
bool renew_open_token(struct visit *v, struct slice token, struct renew_request *ret);

#endif /* NODE_ENDPOINTS_OAUTH_OAUTH_I_H_ */
