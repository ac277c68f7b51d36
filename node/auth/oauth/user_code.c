#include "node/auth/oauth/user_code.h"

#include <ctype.h>
#include <stdio.h>

#include "base/crypto.h"

#define CODE_LETTERS "BCDFGHJKLMNPQRSTVWXZ"
#define CODE_BASE    (sizeof CODE_LETTERS - 1)
#define CODE_RANDOM  10
#define CODE_CHARS   12

static void code_spell(uint64_t number, char *out, size_t n)
{
    for (size_t i = 0; i < n; i++, number /= CODE_BASE) {
        out[i] = CODE_LETTERS[number % CODE_BASE];
    }
}

static void code_check(const struct oauth_sealer *by, int64_t period, const char *code, char *out)
{
    uint8_t mac[SHA256_BYTES];
    uint64_t number;
    char text[64];

    (void)snprintf(text, sizeof text, "user code %lld %.*s", (long long)period, CODE_RANDOM, code);
    crypto_hmac_sha256(by->key, 32, slice_str(text), mac);
    memcpy(&number, mac, sizeof number);
    code_spell(number, out, CODE_CHARS - CODE_RANDOM);
}

static struct slice code_format(const char code[CODE_CHARS], struct arena *a)
{
    return slice_str(arena_printf(a, "%.4s-%.4s-%.4s", code, code + 4, code + 8));
}

struct slice user_code_new(const struct oauth_sealer *by, struct arena *a)
{
    char code[CODE_CHARS];
    uint64_t number;

    crypto_random(&number, sizeof number);
    code_spell(number, code, CODE_RANDOM);
    code_check(by, by->now_ms / USER_CODE_MS, code, code + CODE_RANDOM);
    return code_format(code, a);
}

struct slice user_code_read(const struct oauth_sealer *by, struct slice typed, struct arena *a)
{
    char code[CODE_CHARS], check[CODE_CHARS - CODE_RANDOM];
    size_t n = 0;

    for (size_t i = 0; i < typed.n; i++) {
        const char c = (char)toupper((unsigned char)typed.p[i]);
        if (c == '-' || c == ' ') {
            continue;
        }
        if (n == CODE_CHARS || memchr(CODE_LETTERS, c, CODE_BASE) == NULL) {
            return SLICE("");
        }
        code[n++] = c;
    }
    /* The node that made the code may be slightly ahead of this one. */
    for (int64_t period = by->now_ms / USER_CODE_MS - 1;
         n == CODE_CHARS && period <= (by->now_ms + USER_CODE_MS / 10) / USER_CODE_MS; period++) {
        code_check(by, period, code, check);
        if (memcmp(check, code + CODE_RANDOM, sizeof check) == 0) {
            return code_format(code, a);
        }
    }
    return SLICE("");
}
