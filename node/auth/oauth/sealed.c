#include "node/auth/oauth/sealed.h"

#include "base/crypto.h"
#include "base/err.h"
#include "base/mem.h"
#include "raft/table/record.h"

#define SEALED_PLAIN_BYTES (OAUTH_SEALED_BYTES / 4 * 3 - SEAL_OVERHEAD_BYTES)
#define RANDOM_CHARS       43

static struct slice sealed_text(struct slice bytes, struct arena *a)
{
    struct slice result;
    struct buf text;

    buf_init(&text, OAUTH_SEALED_BYTES);
    base64url_encode(bytes, &text);
    result = arena_slice(a, buf_slice(&text));
    buf_deinit(&text);
    return result;
}

static int64_t sealed_rewound_ms(const struct oauth_sealer *by, int64_t expires_ms)
{
    return by->clock != NULL && expires_ms > 0 && expires_ms < OAUTH_NEVER / 2
               ? clock_rewound_ms(by->clock)
               : 0;
}

struct slice oauth_seal(const struct oauth_sealer *by, const char *purpose, int64_t expires_ms,
                        const struct slice *fields, size_t n, struct arena *a)
{
    struct slice result = SLICE("");
    struct buf plain, sealed;
    bool fits = true;

    buf_init(&plain, SEALED_PLAIN_BYTES);
    buf_init(&sealed, OAUTH_SEALED_BYTES);
    buf_add_u64le(&plain, (uint64_t)(expires_ms + sealed_rewound_ms(by, expires_ms)));
    for (size_t i = 0; i < n; i++) {
        fits = fits && fields[i].n <= SEALED_PLAIN_BYTES;
        record_add_text(&plain, fits && fields[i].n > 0 ? fields[i] : SLICE(""));
    }
    if (fits && !plain.full) {
        crypto_seal(by->key, slice_str(purpose), buf_slice(&plain), &sealed);
        result = sealed_text(buf_slice(&sealed), a);
    }
    mem_wipe(plain.p, plain.n);
    buf_deinit(&plain);
    buf_deinit(&sealed);
    return result;
}

/* Returns "" unless @text is genuine. */
static struct slice sealed_decrypt(const struct oauth_sealer *by, struct slice purpose,
                                   struct slice text, struct arena *a)
{
    struct slice result = SLICE("");
    struct buf sealed, plain;

    buf_init(&sealed, OAUTH_SEALED_BYTES);
    buf_init(&plain, OAUTH_SEALED_BYTES);
    if (text.n > 0 && text.n <= OAUTH_SEALED_BYTES && base64url_decode(text, &sealed) == 0 &&
        (by->accepts_retired ? crypto_open : crypto_open_recent)(by->key, purpose,
                                                                 buf_slice(&sealed), &plain) == 0) {
        result = arena_slice(a, buf_slice(&plain));
        mem_wipe(plain.p, plain.n);
    }
    buf_deinit(&plain);
    buf_deinit(&sealed);
    return result;
}

int oauth_open_until(const struct oauth_sealer *by, const char *purpose, struct slice text,
                     struct slice *ret_fields, size_t n, int64_t *ret_expires_ms, struct arena *a)
{
    struct record_reader r = {sealed_decrypt(by, slice_str(purpose), text, a), false};
    const int64_t now_ms = by->clock != NULL ? clock_expiry_ms(by->clock) : by->now_ms;

    *ret_expires_ms = record_i64(&r);
    *ret_expires_ms -= sealed_rewound_ms(by, *ret_expires_ms);
    for (size_t i = 0; i < n; i++) {
        ret_fields[i] = record_text(&r);
    }
    if (record_end(&r) != 0) {
        return Q_EPERM;
    }
    return *ret_expires_ms <= now_ms ? Q_ETIMEDOUT : 0;
}

int oauth_open(const struct oauth_sealer *by, const char *purpose, struct slice text,
               struct slice *ret_fields, size_t n, struct arena *a)
{
    int64_t expires_ms;

    return oauth_open_until(by, purpose, text, ret_fields, n, &expires_ms, a);
}

struct slice oauth_random(struct arena *a)
{
    char *text = arena_alloc(a, RANDOM_CHARS + 1);

    base62_random(text, RANDOM_CHARS);
    return slice_of(text, RANDOM_CHARS);
}

struct slice oauth_pkce_challenge(struct slice verifier, struct arena *a)
{
    uint8_t hash[SHA256_BYTES];

    crypto_sha256(verifier, hash);
    return sealed_text(slice_of((const char *)hash, sizeof hash), a);
}
