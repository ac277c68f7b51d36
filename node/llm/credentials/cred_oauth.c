/* Obtains tokens with the OAuth client credentials grant (RFC 6749, section 4.4). */
#include "base/crypto.h"
#include "base/mem.h"
#include "base/text/percent.h"
#include "node/llm/credentials/cred.h"

/* The id and the secret are form-encoded before they are joined (RFC 6749, section 2.3.1). */
void cred_oauth_add_basic(const struct cred_source *c, struct arena *a, struct headers *h)
{
    struct buf pair, value;
    size_t colon;

    buf_init(&pair, 4 * CRED_TEXT_BYTES_MAX);
    buf_init(&value, 8 * CRED_TEXT_BYTES_MAX);
    percent_encode(&pair, c->id, PERCENT_UNRESERVED);
    colon = pair.n;
    buf_add_u8(&pair, ':');
    percent_encode(&pair, c->secret, PERCENT_UNRESERVED);
    buf_add_str(&value, "Basic ");
    base64_encode(buf_slice(&pair), &value);
    headers_add(h, SLICE("authorization"), arena_slice(a, buf_slice(&value)));
    mem_wipe(pair.p + colon, pair.n - colon);
    mem_wipe(value.p, value.n);
    buf_deinit(&pair);
    buf_deinit(&value);
}

int cred_oauth_request(const struct cred_source *c, struct arena *a, struct cred_request *ret,
                       struct errmsg *err)
{
    struct buf body;

    buf_init(&body, 4 * CRED_TEXT_BYTES_MAX);
    percent_add_param(&body, "grant_type", SLICE("client_credentials"));
    if (c->scope.n > 0) {
        percent_add_param(&body, "scope", c->scope);
    }
    if (c->audience.n > 0) {
        percent_add_param(&body, "resource", c->audience);
    }
    if (c->secret_in_form) {
        percent_add_param(&body, "client_id", c->id);
        percent_add_param(&body, "client_secret", c->secret);
    } else {
        cred_oauth_add_basic(c, a, &ret->headers);
    }
    ret->body = arena_slice(a, buf_slice(&body));
    mem_wipe(body.p, body.n);
    buf_deinit(&body);
    headers_add_str(&ret->headers, "content-type", "application/x-www-form-urlencoded");
    headers_add_str(&ret->headers, "accept", "application/json");
    ret->ca = c->ca;
    return cred_url(c->url, a, ret, err);
}
