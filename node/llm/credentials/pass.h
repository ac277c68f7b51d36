/* A pass: one way into an account at a provider. It outlives the views that have it, so that what
 * requests learn of it (it was refused) and what is renewed (a token) is the same for all of them.
 * Thread: any, but for what is marked. */
#ifndef NODE_LLM_CREDENTIALS_PASS_H_
#define NODE_LLM_CREDENTIALS_PASS_H_

#include <pthread.h>
#include <stdatomic.h>

#include "node/llm/credentials/cred.h"

#define PASS_WHY_BYTES 256
#define PASS_REST_US   300000000 /* One that was refused, while there are others. */

enum pass_kind {
    PASS_KEY,   /* Its text goes into a header as it stands. */
    PASS_TOKEN, /* A bearer token, renewed. */
    PASS_AWS    /* An access key that signs; it may be renewed. */
};

struct pass {
    _Atomic uint32_t refs;
    enum pass_kind kind;
    enum cred_cloud cloud;    /* Found on this machine, in place of a text. */
    struct slice text;        /* As somebody wrote it; wiped. */
    const char *from;         /* "env OPENAI_API_KEY": for people. */
    char account[9];          /* Tells it from a provider's others: the start of its text's hash. */
    const char *broken;       /* Why it cannot be used on this node; NULL: it can. */
    _Atomic uint64_t rest_us; /* Refused: it rests until then. */
    _Atomic int refused;      /* The status that said so; 0: it is good. */
    _Atomic bool ready;       /* Something is there to send. */
    _Atomic bool stale;       /* What is there was refused: the keeper gets another. */
    _Atomic int64_t skew_ms;  /* What the other side's clock is ahead of ours. */
    pthread_mutex_t lock;     /* For the rest: not taken for a PASS_KEY. */
    struct slice token;       /* Of a PASS_TOKEN. */
    struct sigv4_key aws;     /* Of a PASS_AWS. */
    int64_t ends_ms;          /* 0: it does not end. */
    char why[PASS_WHY_BYTES]; /* It could not be renewed; "": all is well. */
};

/* @text or @cloud; @from is copied. One reference, the caller's. */
struct pass *pass_new(enum cred_cloud cloud, struct slice text, const char *from,
                      struct errmsg *err);
struct pass *pass_new_broken(const char *from, const char *why);
struct pass *pass_ref(struct pass *p);
void pass_unref(struct pass *p);
bool pass_is(const struct pass *p, enum cred_cloud cloud, struct slice text);
/* The one of @account; else the first that can be used here; NULL: there is none. */
struct pass *pass_of_account(struct pass *const *passes, size_t n, struct slice account);
/* Somebody must be asked, again and again. */
bool pass_is_renewed(const struct pass *p);
/* The credential or grant as its owner wrote it: read anew each time, since files change. */
int pass_read(const struct pass *p, struct arena *a, struct cred *ret, struct errmsg *err);

/* What is there now, copied to @a unless it is a PASS_KEY. False: nothing that is still good. */
bool pass_take(struct pass *p, int64_t now_ms, struct arena *a, struct cred_grant *ret);
void pass_give(struct pass *p, const struct cred_grant *g); /* It is there from now on. */
void pass_fail(struct pass *p, const char *why);            /* What was there stays. */
void pass_why(struct pass *p, char out[PASS_WHY_BYTES]);    /* "": all is well. */

void pass_refuse(struct pass *p, int status, uint64_t now_us, uint64_t rest_us);
bool pass_rests(const struct pass *p, uint64_t now_us);

#endif /* NODE_LLM_CREDENTIALS_PASS_H_ */
