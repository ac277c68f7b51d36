/* What opens an account, as its owner wrote it or as a machine has it, and what comes of it:
 *
 *   a key                             goes into a header as it stands
 *   an AWS access key                 signs requests (sigv4.h)
 *   a service account, an app, ...    an identity service gives a token or an access key for it,
 *                                     which ends: keeper.h has it renewed
 *
 * Everything is read as the clouds' own SDKs and tools read and write it: the same variables, the
 * same files. Here is who is asked what, and what the answers mean; who asks is elsewhere. */
#ifndef NODE_LLM_CREDENTIALS_CRED_H_
#define NODE_LLM_CREDENTIALS_CRED_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "base/http/headers.h"
#include "base/http/url.h"
#include "node/llm/credentials/sigv4.h"

#define CRED_TEXT_BYTES_MAX 65536

enum cred_kind {
    CRED_KEY,      /* `text` is all. */
    CRED_AWS_KEY,  /* `aws` */
    CRED_AWS_ROLE, /* A role for a token of the cluster that this node runs in: `file`, `id`. */
    CRED_AWS_TASK, /* ECS, EKS: `url`, `secret`. */
    CRED_AWS_HOST, /* EC2: `url`. */
    CRED_GOOGLE_ACCOUNT, /* A service account: `id`, `secret` is its private key. */
    CRED_GOOGLE_USER,    /* `id`, `secret`, `refresh` */
    CRED_GOOGLE_HOST,    /* The metadata server: also that of a GKE workload. */
    CRED_GOOGLE_GUEST,   /* Who is known elsewhere (workload identity federation): `file`. */
    CRED_AZURE_APP,      /* `tenant`, `id`, and `secret` or `file`. */
    CRED_AZURE_SITE,     /* App Service, Functions, Arc: `url`, `secret`. */
    CRED_AZURE_HOST,     /* A virtual machine's managed identity. */
};
enum cred_cloud { CRED_CLOUD_NONE, CRED_CLOUD_AWS, CRED_CLOUD_GOOGLE, CRED_CLOUD_AZURE };

struct cred {
    enum cred_kind kind;
    struct slice text;
    struct sigv4_key aws;
    struct slice id, secret, refresh, tenant, file, session;
    struct slice url; /* Who is asked. */
    /* Of a guest: whose, what the file's token is and where in it, and whom it acts for. */
    struct slice audience, token_type, field, acts_url;
};

/* What somebody wrote as a credential: a key; ID:SECRET or ID:SECRET:SESSION of AWS; the file of
 * access keys that AWS's tools have; or a JSON object as the tools of Google, Azure and AWS write
 * one. Fuzzed. Lives in @a and borrows @text. */
int cred_read(struct slice text, struct arena *a, struct cred *ret, struct errmsg *err);
/* What this machine has at a cloud, found where its SDKs look, in their order. */
int cred_find(enum cred_cloud cloud, struct arena *a, struct cred *ret, struct errmsg *err);

/* What there is in the end; it lives in the arena of the answer. */
struct cred_grant {
    struct slice token;   /* A bearer token, or */
    struct sigv4_key aws; /* an access key. */
    int64_t ends_ms;      /* 0: it does not say. */
};

/* One question to an identity service, and where the talk is: some need several. */
struct cred_talk {
    unsigned step;
    struct slice session, name; /* What was answered before. */
};
struct cred_ask {
    const char *method;
    struct url url;
    const char *rest; /* After the URL's path: "?a=b", "/" or "". */
    struct headers headers;
    struct slice body;
};
bool cred_is_ready(const struct cred *c); /* Nobody need be asked. */
int cred_ask(const struct cred *c, const struct cred_talk *t, int64_t now_ms, struct arena *a,
             struct cred_ask *ret, struct errmsg *err);
/* Q_EAGAIN: @t has changed, ask again. @err never holds a part of the answer that may be secret.
 * Fuzzed. */
int cred_hear(const struct cred *c, struct cred_talk *t, int status, struct slice body,
              int64_t now_ms, struct arena *a, struct cred_grant *ret, struct errmsg *err);

/* --- for cred_*.c --- */

/* The value of a variable, "" when it is not set. */
struct slice cred_env(const char *name);
/* The whole file, trimmed. */
int cred_file(struct slice name, struct arena *a, struct slice *ret, struct errmsg *err);
/* "a=1&b=2%2F" */
void cred_form(struct buf *out, const char *name, struct slice value);
int cred_url(struct slice text, struct arena *a, struct cred_ask *ret, struct errmsg *err);
/* {"access_token": ..., "expires_in": 3599}, with Azure's ways to say the same. */
int cred_hear_token(struct slice body, int64_t now_ms, struct arena *a, struct cred_grant *ret,
                    struct errmsg *err);

int cred_aws_find(struct arena *a, struct cred *ret, struct errmsg *err);
bool cred_aws_read(struct slice text, struct slice profile, struct cred *ret);
int cred_aws_ask(const struct cred *c, const struct cred_talk *t, struct arena *a,
                 struct cred_ask *ret, struct errmsg *err);
int cred_aws_hear(const struct cred *c, struct cred_talk *t, struct slice body, struct arena *a,
                  struct cred_grant *ret, struct errmsg *err);
/* cred_guest.c: 1 when @text is no such credential. */
int cred_google_read_guest(struct slice text, struct arena *a, struct cred *ret,
                           struct errmsg *err);
int cred_google_ask_guest(const struct cred *c, const struct cred_talk *t, struct arena *a,
                          struct cred_ask *ret, struct errmsg *err);
int cred_google_hear_guest(const struct cred *c, struct cred_talk *t, struct slice body,
                           int64_t now_ms, struct arena *a, struct cred_grant *ret,
                           struct errmsg *err);
int cred_google_find(struct arena *a, struct cred *ret, struct errmsg *err);
int cred_google_ask(const struct cred *c, int64_t now_ms, struct arena *a, struct cred_ask *ret,
                    struct errmsg *err);
int cred_azure_find(struct cred *ret);
int cred_azure_ask(const struct cred *c, struct arena *a, struct cred_ask *ret, struct errmsg *err);

#endif /* NODE_LLM_CREDENTIALS_CRED_H_ */
