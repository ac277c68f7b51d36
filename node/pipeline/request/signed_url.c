/* The query ends with "&signature=UNTIL.KEY.MAC". The MAC covers the method and all that comes
 * before it. */
#include "node/pipeline/request/signed_url.h"

#include "base/crypto.h"

#define SIGNED_PARAM     "&signature="
#define SIGNED_MAC_CHARS (2 * SHA256_BYTES)

static void signed_url_mac(const struct req *r, const char *text, char ret[SIGNED_MAC_CHARS + 1])
{
    uint8_t digest[SHA256_BYTES], mac[SHA256_BYTES];

    crypto_sha256(slice_str(text), digest);
    view_flight_mac(r->view, digest, SLICE("(url)"), mac); /* No node has this name. */
    hex_encode(mac, sizeof mac, ret);
}

const char *signed_url_make(const struct req *r, const char *method, const char *target,
                            int64_t until_ms)
{
    const struct exchange_request *q = exchange_request(r->exchange);
    const bool is_https =
        q->tls || slice_starts(headers_get(&q->headers, "x-forwarded-proto"), SLICE("https"));
    const char *claims =
        arena_printf(r->arena, "%s" SIGNED_PARAM "%lld.%.*s.", target,
                     (long long)(until_ms + clock_rewound_ms(loop_clock(r->worker->loop))),
                     SLICE_FMT(r->caller.key->id));
    char mac[SIGNED_MAC_CHARS + 1];

    signed_url_mac(r, arena_printf(r->arena, "%s %s", method, claims), mac);
    return arena_printf(r->arena, "%s://%.*s%s%s", is_https ? "https" : "http",
                        SLICE_FMT(q->authority), claims, mac);
}

struct slice signed_url_key(const struct req *r)
{
    const struct exchange_request *q = exchange_request(r->exchange);
    const size_t at = slice_search(q->query, SLICE(SIGNED_PARAM)) + strlen(SIGNED_PARAM);
    char mac[SIGNED_MAC_CHARS + 1];
    struct slice key, until;
    uint64_t until_ms;
    size_t end;

    if (at + 1 + SIGNED_MAC_CHARS >= q->query.n) {
        return SLICE("");
    }
    end = q->query.n - SIGNED_MAC_CHARS;
    key = slice_of(q->query.p + at, end - 1 - at);
    signed_url_mac(r,
                   arena_printf(r->arena, "%.*s %.*s?%.*s", SLICE_FMT(q->method),
                                SLICE_FMT(q->path), (int)end, q->query.p),
                   mac);
    return crypto_equal(mac, q->query.p + end, SIGNED_MAC_CHARS) &&
                   scan_token(&key, '.', SLICE_U64_BYTES, &until) == 0 &&
                   scan_u64(until, INT64_MAX, &until_ms) == 0 &&
                   (int64_t)until_ms > loop_expiry_ms(r->worker->loop) +
                                           clock_rewound_ms(loop_clock(r->worker->loop))
               ? key
               : SLICE("");
}
