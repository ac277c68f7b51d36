#include "node/resources/key_secrets.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/crypto.h"

struct key_secrets key_secrets_of(const struct spec_key *k)
{
    struct key_secrets s = {.n = 0};

    while (spec_key_secret_at(k, s.n, &s.of[s.n])) {
        s.n++;
    }
    return s;
}

bool key_secrets_are_same(const struct spec_key *a, const struct spec_key *b)
{
    const struct key_secrets x = key_secrets_of(a), y = key_secrets_of(b);

    return x.n == y.n && memcmp(x.of, y.of, x.n * sizeof x.of[0]) == 0;
}

void key_secrets_add(struct key_secrets *s, const uint8_t mac[32], int64_t until_ms)
{
    ASSERT(s->n < ARRAY_LEN(s->of));
    memcpy(s->of[s->n].mac, mac, sizeof s->of[0].mac);
    s->of[s->n++].until_ms = until_ms;
}

struct key_secrets key_secrets_rotated(const struct spec_key *was, const uint8_t mac[32],
                                       int64_t now_ms, int64_t overlap_ms)
{
    struct key_secrets is = {.n = 0};
    struct spec_key_secret s;

    key_secrets_add(&is, mac, KEY_SECRET_LISTED_MS);
    for (size_t i = 0; overlap_ms > 0 && spec_key_secret_at(was, i, &s); i++) {
        if (s.until_ms > now_ms) {
            key_secrets_add(&is, s.mac,
                            spec_secret_is_replaced(&s) ? s.until_ms : now_ms + overlap_ms);
        }
    }
    return is;
}

/* Whether the secrets of @k without a deadline are the @listed ones, in that order. */
static bool secrets_are_listed(const struct spec_key *k, const struct key_secrets *listed)
{
    struct spec_key_secret s;
    size_t n = 0;

    for (size_t i = 0; spec_key_secret_at(k, i, &s); i++) {
        if (!spec_secret_is_replaced(&s) &&
            (n == listed->n || memcmp(s.mac, listed->of[n++].mac, sizeof s.mac) != 0)) {
            return false;
        }
    }
    return n == listed->n;
}

struct key_secrets key_secrets_listed(const struct spec_key *was, const struct key_secrets *listed,
                                      int64_t now_ms)
{
    struct key_secrets is = *listed;
    struct spec_key_secret s;

    if (secrets_are_listed(was, listed)) {
        return key_secrets_of(was); /* An overlap that has passed is no reason for a change. */
    }
    for (size_t i = 0; spec_key_secret_at(was, i, &s); i++) {
        if (spec_secret_is_replaced(&s) && s.until_ms > now_ms) {
            key_secrets_add(&is, s.mac, s.until_ms);
        } else if (!spec_secret_is_replaced(&s) && !spec_mac_is_imported(s.mac)) {
            key_secrets_add(&is, s.mac, now_ms + KEY_OVERLAP_MS);
        }
    }
    return is;
}

static void secrets_write_one(const struct spec_key_secret *s, const char *mac, const char *until,
                              struct jsonw *w)
{
    char hex[2 * sizeof s->mac + 1], time[CIVIL_TEXT_BYTES];

    hex_encode(s->mac, sizeof s->mac, hex);
    jsonw_kstr(w, mac, hex);
    if (until != NULL) {
        civil_text(s->until_ms, time);
        jsonw_kstr(w, until, time);
    }
}

void key_secrets_write(const struct key_secrets *s, struct jsonw *w)
{
    ASSERT(s->n > 0);
    secrets_write_one(&s->of[0], "mac", NULL, w);
    if (s->n > 1) {
        secrets_write_one(&s->of[1], "old_mac", "old_until", w);
    }
    if (s->n > 2) {
        jsonw_karr(w, "older");
        for (size_t i = 2; i < s->n; i++) {
            jsonw_obj(w);
            secrets_write_one(&s->of[i], "mac", "until", w);
            jsonw_obj_end(w);
        }
        jsonw_arr_end(w);
    }
}
