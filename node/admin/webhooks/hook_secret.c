#include "node/admin/webhooks/hook_secret.h"

#include <stdio.h>

#include "base/crypto.h"
#include "base/mem.h"
#include "base/text/percent.h"
#include "base/text/split.h"
#include "node/admin/webhooks/payload.h"
#include "raft/command/spec.h"

void hook_secret_sign(struct slice secret, int64_t unix_s, struct slice body, char *out)
{
    char hex[2 * SHA256_BYTES + 1];
    uint8_t mac[SHA256_BYTES];
    struct buf text;

    buf_init(&text, body.n + 64);
    buf_printf(&text, "%lld.", (long long)unix_s);
    buf_add_slice(&text, body);
    crypto_hmac_sha256(secret.p, secret.n, buf_slice(&text), mac);
    buf_deinit(&text);
    hex_encode(mac, sizeof mac, hex);
    (void)snprintf(out, HOOKS_SIGNATURE_BYTES, "t=%lld,v1=%s", (long long)unix_s, hex);
}

/* The parser's message could quote the secret, so it is not passed on. A workflow of Teams has its
 * signature in the query. */
int hook_secret_url(enum webhook_format format, struct slice secret, struct url *ret,
                    struct slice *ret_query, struct errmsg *err)
{
    const struct slice text = slice_trim(secret);
    const size_t n = format == WEBHOOK_TEAMS ? slice_find(text, '?') : text.n;
    bool is_valid = url_parse(slice_of(text.p, n), ret, &(struct errmsg){{0}}) == 0;

    for (size_t i = n; i < text.n && is_valid; i++) {
        is_valid = ret->path[0] != 0 && text.p[i] > ' ' && text.p[i] < 0x7f && text.p[i] != '#';
    }
    if (!is_valid) {
        errmsg_set(err, "spec.secret: expected the URL of a %s webhook, beginning with https://",
                   format == WEBHOOK_SLACK ? "Slack" : "Teams");
        return Q_EINVAL;
    }
    *ret_query = slice_of(text.p + n, text.n - n);
    return 0;
}

/* An OTLP webhook's secret has the form of OTEL_EXPORTER_OTLP_HEADERS. */
int hook_secret_headers(struct slice secret, struct headers *out, struct errmsg *err)
{
    for (struct slice pair; split_next_trimmed(&secret, ',', &pair);) {
        const struct slice name = slice_trim(split_next(&pair, '='));
        const struct slice value = percent_decode(out->arena, slice_trim(pair));
        if (value.n == 0 || !header_name_ok(name) || !header_value_ok(value)) {
            errmsg_set(err, "spec.secret: expected headers as NAME=VALUE,NAME=VALUE");
            return Q_EINVAL;
        }
        headers_add(out, name, value);
    }
    return 0;
}

int hook_secret_check(struct slice name, const struct spec_webhook *w, const uint8_t *seal_key,
                      struct errmsg *err)
{
    struct buf secret;
    struct headers headers;
    struct arena arena;
    struct url url;
    int rv = 0;

    arena_init(&arena, NULL);
    headers_init(&headers, &arena);
    buf_init(&secret, HOOKS_SECRET_MAX);
    if (w->format != WEBHOOK_JSON && w->secret.from == SPEC_SECRET_SEALED &&
        spec_unseal_of(KIND_WEBHOOK, name, &w->secret, seal_key, &secret) == 0) {
        if (webhook_has_secret_url(w->format)) {
            rv = hook_secret_url(w->format, buf_slice(&secret), &url, &(struct slice){0}, err);
        } else if (w->format == WEBHOOK_OTLP) {
            rv = hook_secret_headers(buf_slice(&secret), &headers, err);
        } else if (slice_trim(buf_slice(&secret)).n != PAYLOAD_PAGERDUTY_KEY_BYTES) {
            errmsg_set(err, "spec.secret: expected the 32 characters of an integration key for "
                            "PagerDuty's Events API v2");
            rv = Q_EINVAL;
        }
        mem_wipe(secret.p, secret.n);
        mem_wipe(&url, sizeof url);
    }
    buf_deinit(&secret);
    arena_deinit(&arena);
    return rv;
}
