/* A webhook's secret as a signing key, a URL or headers. */
#ifndef NODE_ADMIN_WEBHOOKS_HOOK_SECRET_H_
#define NODE_ADMIN_WEBHOOKS_HOOK_SECRET_H_

#include "base/http/headers.h"
#include "base/http/url.h"
#include "base/spec/spec.h"

#define HOOKS_SECRET_MAX 65536

/* Returns Q_EINVAL if the secret is not what the webhook's format needs. */
int hook_secret_check(struct slice name, const struct spec_webhook *w, const uint8_t *seal_key,
                      struct errmsg *err);
int hook_secret_url(enum webhook_format format, struct slice secret, struct url *ret,
                    struct slice *ret_query, struct errmsg *err);
int hook_secret_headers(struct slice secret, struct headers *out, struct errmsg *err);
/* Writes the value of x-quorate-signature. @out holds HOOKS_SIGNATURE_BYTES. */
#define HOOKS_SIGNATURE_BYTES 96
void hook_secret_sign(struct slice secret, int64_t unix_s, struct slice body, char *out);

#endif /* NODE_ADMIN_WEBHOOKS_HOOK_SECRET_H_ */
