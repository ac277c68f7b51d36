/* State that a client or a browser carries for the gateway, so that any node can continue a flow.
 * It is encrypted, bound to its purpose, and expires. Also PKCE (RFC 7636). Does no I/O. */
#ifndef NODE_AUTH_OAUTH_SEALED_H_
#define NODE_AUTH_OAUTH_SEALED_H_

#include "base/arena.h"
#include "base/clock.h"

#define OAUTH_SEALED_BYTES 60000 /* The longest text that is written or read. */
#define OAUTH_NEVER        INT64_MAX

struct oauth_sealer {
    const uint8_t *key; /* 32 bytes. */
    int64_t now_ms;
    /* Whether a text may be from before the last rotation of the master key. Whoever has a leaked
     * key could write such a text at any time. */
    bool accepts_retired;
    /* Adds clock_expiry_ms() and clock_rewound_ms() to the check of expiry. May be NULL. */
    struct clock *clock;
};

/* Returns @n fields as base64url text, or "" if they are too long. */
struct slice oauth_seal(const struct oauth_sealer *by, const char *purpose, int64_t expires_ms,
                        const struct slice *fields, size_t n, struct arena *a);
/* Returns Q_ETIMEDOUT, with the fields, if @text has expired. Returns Q_EPERM if it is forged or
 * has another purpose. It is fuzzed. */
int oauth_open(const struct oauth_sealer *by, const char *purpose, struct slice text,
               struct slice *ret_fields, size_t n, struct arena *a);
/* The same, and tells when the text expires. */
int oauth_open_until(const struct oauth_sealer *by, const char *purpose, struct slice text,
                     struct slice *ret_fields, size_t n, int64_t *ret_expires_ms, struct arena *a);

/* Returns 43 random letters and digits (256 bits), which are also a valid PKCE verifier. */
struct slice oauth_random(struct arena *a);
/* Returns the SHA-256 of @verifier in base64url. */
struct slice oauth_pkce_challenge(struct slice verifier, struct arena *a);

#endif /* NODE_AUTH_OAUTH_SEALED_H_ */
