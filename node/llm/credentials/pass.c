#include "node/llm/credentials/pass.h"

#include <stdio.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"

static struct slice secret_copy(struct slice s)
{
    return slice_of(mem_strndup(s.n > 0 ? s.p : "", s.n), s.n);
}

static void secret_free(struct slice *s)
{
    mem_free_secret((void *)(uintptr_t)s->p, s->n);
    *s = SLICE("");
    s->p = NULL;
}

static void credential_free_grant(struct pass *p)
{
    secret_free(&p->token);
    secret_free(&p->aws.id);
    secret_free(&p->aws.secret);
    secret_free(&p->aws.session);
}

int pass_read(const struct pass *p, struct arena *a, struct cred_source *ret, struct errmsg *err)
{
    return p->cloud != CRED_CLOUD_NONE ? cred_find(p->cloud, a, ret, err)
                                       : cred_read(p->text, a, ret, err);
}

static enum pass_kind credential_kind_of(enum cred_kind kind)
{
    switch (kind) {
    case CRED_KEY:
        return PASS_KEY;
    case CRED_AWS_KEY:
    case CRED_AWS_ROLE:
    case CRED_AWS_TASK:
    case CRED_AWS_INSTANCE:
        return PASS_AWS;
    case CRED_GOOGLE_ACCOUNT:
    case CRED_GOOGLE_USER:
    case CRED_GOOGLE_METADATA:
    case CRED_GOOGLE_FEDERATION:
    case CRED_AZURE_APP:
    case CRED_AZURE_APP_SERVICE:
    case CRED_AZURE_VM:
        return PASS_TOKEN;
    }
    UNREACHABLE();
}

struct pass *pass_new(enum cred_cloud cloud, struct slice text, const char *from,
                      struct errmsg *err)
{
    uint8_t hash[SHA256_BYTES];
    struct pass *p;
    struct arena arena;
    struct cred_source c;

    arena_init(&arena, NULL);
    if (cloud == CRED_CLOUD_NONE && cred_read(text, &arena, &c, err) != 0) {
        arena_deinit(&arena);
        return NULL;
    }
    p = mem_zalloc(sizeof *p);
    atomic_store(&p->refs, 1);
    p->cloud = cloud;
    p->text = secret_copy(text);
    p->from = mem_strdup(from);
    crypto_sha256(p->text, hash);
    hex_encode(hash, sizeof p->account / 2, p->account);
    ASSERT(pthread_mutex_init(&p->lock, NULL) == 0);
    if (cloud != CRED_CLOUD_NONE) {
        p->kind = cloud == CRED_CLOUD_AWS ? PASS_AWS : PASS_TOKEN;
    } else {
        p->kind = credential_kind_of(c.kind);
        atomic_store(&p->ready, p->kind == PASS_KEY);
        if (c.kind == CRED_AWS_KEY) {
            pass_give(p, &(struct cred_grant){.aws = c.aws});
        }
    }
    arena_deinit(&arena);
    return p;
}

struct pass *pass_new_broken(const char *from, const char *why)
{
    struct pass *p = pass_new(CRED_CLOUD_NONE, SLICE(""), from, NULL);

    p->broken = mem_strdup(why);
    atomic_store(&p->ready, false);
    return p;
}

struct pass *pass_ref(struct pass *p)
{
    atomic_fetch_add_explicit(&p->refs, 1, memory_order_relaxed);
    return p;
}

void pass_unref(struct pass *p)
{
    if (p == NULL || atomic_fetch_sub_explicit(&p->refs, 1, memory_order_acq_rel) > 1) {
        return;
    }
    credential_free_grant(p);
    secret_free(&p->text);
    mem_free((void *)(uintptr_t)p->from);
    mem_free((void *)(uintptr_t)p->broken);
    (void)pthread_mutex_destroy(&p->lock);
    mem_free(p);
}

bool pass_is(const struct pass *p, enum cred_cloud cloud, struct slice text)
{
    return p->broken == NULL && p->cloud == cloud && slice_eq(p->text, text);
}

struct pass *pass_of_account(struct pass *const *credentials, size_t n, struct slice account)
{
    struct pass *found = NULL;

    for (size_t i = 0; i < n; i++) {
        if (credentials[i]->broken == NULL &&
            (found == NULL || slice_eq(slice_str(credentials[i]->account), account))) {
            found = credentials[i];
        }
    }
    return found;
}

bool pass_is_renewed(const struct pass *p)
{
    return p->cloud != CRED_CLOUD_NONE || p->kind == PASS_TOKEN;
}

bool pass_take(struct pass *p, int64_t now_ms, struct arena *a, struct cred_grant *ret)
{
    bool good;

    *ret = (struct cred_grant){.token = p->text};
    if (p->kind == PASS_KEY) {
        return true;
    }
    (void)pthread_mutex_lock(&p->lock);
    good = atomic_load(&p->ready) && (p->ends_ms == 0 || now_ms < p->ends_ms);
    if (good) {
        *ret = (struct cred_grant){.token = arena_slice(a, p->token),
                                   .aws = {.id = arena_slice(a, p->aws.id),
                                           .secret = arena_slice(a, p->aws.secret),
                                           .session = arena_slice(a, p->aws.session)},
                                   .ends_ms = p->ends_ms};
    }
    (void)pthread_mutex_unlock(&p->lock);
    return good;
}

void pass_give(struct pass *p, const struct cred_grant *g)
{
    (void)pthread_mutex_lock(&p->lock);
    credential_free_grant(p);
    p->token = secret_copy(g->token);
    p->aws = (struct sigv4_key){.id = secret_copy(g->aws.id),
                                .secret = secret_copy(g->aws.secret),
                                .session = secret_copy(g->aws.session)};
    p->ends_ms = g->ends_ms;
    p->why[0] = 0;
    (void)pthread_mutex_unlock(&p->lock);
    atomic_store(&p->ready, true);
}

void pass_fail(struct pass *p, const char *why)
{
    (void)pthread_mutex_lock(&p->lock);
    (void)snprintf(p->why, sizeof p->why, "%s", why);
    (void)pthread_mutex_unlock(&p->lock);
}

void pass_why(struct pass *p, char out[PASS_WHY_BYTES])
{
    (void)pthread_mutex_lock(&p->lock);
    (void)snprintf(out, PASS_WHY_BYTES, "%s", p->why);
    (void)pthread_mutex_unlock(&p->lock);
}

void pass_refuse(struct pass *p, int status, uint64_t now_us, uint64_t rest_us)
{
    atomic_store(&p->rest_us, now_us + rest_us);
    atomic_store(&p->refused, status);
}

bool pass_rests(const struct pass *p, uint64_t now_us)
{
    return atomic_load_explicit(&p->rest_us, memory_order_relaxed) > now_us;
}
