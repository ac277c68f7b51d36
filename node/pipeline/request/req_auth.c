/* Step auth: whose key is it? Form and checksum are checked before any lookup; what is wrong is
 * told only to who presents the right secret. */
#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/auth/jwt.h"
#include "node/http/server/inner.h"
#include "node/pipeline/request/req.h"

#define OTHERS_MAX 4

/* Clients of other gateways send two credentials: the gateway's, and the vendor's, which is dropped
 * here, unless our key says `byok: allow`. Ours begin with "qk-", or came from that gateway and are
 * known by their hash. */
struct presented {
    struct slice key; /* The first of ours; "" none. */
    bool differ;      /* Another one stands elsewhere. */
    struct slice others[OTHERS_MAX];
    bool vendors[OTHERS_MAX]; /* It stands where vendors want theirs. */
    size_t n_others;
};

static void req_key_add(struct presented *p, struct slice key, bool vendors)
{
    key = slice_trim(key);
    if (key.n > 7 && slice_ieq(slice_of(key.p, 7), SLICE("bearer "))) {
        key = slice_trim(slice_of(key.p + 7, key.n - 7));
    }
    if (slice_starts(key, SLICE("qk-"))) {
        p->differ = p->differ || (p->key.n > 0 && !slice_eq(p->key, key));
        p->key = p->key.n > 0 ? p->key : key;
    } else if (key.n > 0 && p->n_others < OTHERS_MAX) {
        p->vendors[p->n_others] = vendors;
        p->others[p->n_others++] = key;
    }
}

/* Of headers that begin like none of a known client: no more than a look at two letters. */
static bool req_is_foreign(struct slice name)
{
    char a = name.p[0], b = name.p[1], c = name.p[2];

    return (a == 'x'   ? c == 'p' || c == 'l' || c == 'o' || c == 't'
            : a == 'h' ? b != 'o'
                       : a == 'c' && b == 'f') &&
           habit_is_header(name);
}

/* "user:password", by clients that know a pair of keys: ours is either. */
static void req_key_add_pair(struct req *r, struct presented *p, struct slice text)
{
    struct buf b;
    struct slice pair, user;

    buf_init(&b, 1024);
    if (base64_decode(slice_trim(text), &b) == 0) {
        pair = arena_slice(r->arena, buf_slice(&b));
        if (scan_token(&pair, ':', 512, &user) == 0) {
            req_key_add(p, slice_starts(user, SLICE("qk-")) ? user : pair, false);
        }
    }
    mem_wipe(b.p, b.n);
    buf_deinit(&b);
}

/* All places a key may stand in, repeated headers included. */
static void req_keys_presented(struct req *r, struct presented *p)
{
    static const char *const names[] = {"x-api-key", "x-goog-api-key", "api-key"};
    static const char *const foreign[] = {"x-portkey-api-key", "helicone-auth",
                                          "cf-aig-authorization", "x-litellm-api-key"};
    const struct exchange_request *q = exchange_request(r->exchange);
    struct slice query = q->query;

    for (size_t i = 0; i < q->headers.n; i++) {
        const struct header *h = &q->headers.v[i];
        if (slice_eq(h->name, SLICE("authorization")) && h->value.n > 7 &&
            slice_ieq(slice_of(h->value.p, 7), SLICE("bearer "))) {
            req_key_add(p, h->value, true);
        } else if (r->tells && slice_eq(h->name, SLICE("authorization")) && h->value.n > 6 &&
                   slice_ieq(slice_of(h->value.p, 6), SLICE("basic "))) {
            req_key_add_pair(r, p, slice_of(h->value.p + 6, h->value.n - 6));
        }
        for (size_t k = 0; k < ARRAY_LEN(names); k++) {
            if (slice_eq(h->name, slice_str(names[k]))) {
                req_key_add(p, h->value, true);
            }
        }
        if (h->name.n == 11 && h->name.p[0] == 't' && slice_eq(h->name, SLICE("traceparent"))) {
            r->traceparent = h->value;
        }
        r->has_own_headers =
            r->has_own_headers || (h->name.n > 10 && h->name.p[0] == 'x' && h->name.p[2] == 'q');
        if (h->name.n < 7 || !req_is_foreign(h->name)) {
            continue;
        }
        r->foreign = true;
        for (size_t k = 0; k < ARRAY_LEN(foreign); k++) {
            if (slice_eq(h->name, slice_str(foreign[k]))) {
                req_key_add(p, h->value, false);
            }
        }
    }
    while (query.n > 0) { /* ?key=...&... */
        size_t end = slice_find(query, '&');
        if (slice_starts(query, SLICE("key="))) {
            req_key_add(p, slice_of(query.p + 4, end - 4), true);
        }
        query = end < query.n ? slice_of(query.p + end + 1, query.n - end - 1) : SLICE("");
    }
}

/* What the first one of these is that anybody knows: that is no vendor's. */
static enum key_verdict req_key_check(struct req *r, struct presented *p)
{
    int64_t now_ms = loop_wall_ms(r->worker->loop);
    enum key_verdict v = KEY_UNKNOWN;

    if (p->key.n > 0) {
        return view_key_check(r->view, r->worker->key_memo, p->key, now_ms, &r->key);
    }
    if (p->n_others == 0) { /* A request of the node itself. */
        return view_key_of_id(r->view, inner_key(r->exchange), now_ms, &r->key);
    }
    for (size_t i = 0; i < p->n_others && (v == KEY_UNKNOWN || v == KEY_MALFORMED); i++) {
        v = view_key_check(r->view, r->worker->key_memo, p->others[i], now_ms, &r->key);
        p->vendors[i] = p->vendors[i] && (v == KEY_UNKNOWN || v == KEY_MALFORMED);
    }
    return v;
}

/* What an SDK says when it has been given none. */
static bool req_is_no_key(struct slice key)
{
    return slice_eq(key, SLICE("OPENAI_API_KEY"));
}

/* Of the vendor that the request will name. */
static void req_vendor_key(struct req *r, const struct presented *p)
{
    for (size_t i = 0; i < p->n_others; i++) {
        if (p->vendors[i] && !req_is_no_key(p->others[i]) &&
            !slice_eq(p->others[i], r->vendor_key)) {
            r->vendor_keys = r->vendor_keys || r->vendor_key.n > 0;
            r->vendor_key = p->others[i];
        }
    }
}

static enum step_next req_auth_refused(struct req *r, enum key_verdict v)
{
    metric_inc(METRIC_auth_refused_total);
    switch (v) {
    case KEY_EXPIRED:
        return req_fail(r, 401, "key_expired", "This key has expired.");
    case KEY_REVOKED:
        return req_fail(r, 401, "key_revoked", "This key has been revoked.");
    case KEY_DISABLED:
        return req_fail(r, 401, "key_revoked", "This key is disabled.");
    case KEY_TEAM_BLOCKED:
        return req_fail(r, 401, "key_revoked", "The team of this key is blocked.");
    case KEY_OK:
    case KEY_MALFORMED:
    case KEY_UNKNOWN:
        break;
    }
    return req_fail(r, 401, "invalid_api_key",
                    "The API key is not valid. Send a Quorate key (qk-...) as a bearer token.");
}

/* No key has been taken, for the reason @v; a JWT may stand for one. */
static enum step_next req_auth_other(struct req *r, struct presented *p, enum key_verdict v)
{
    struct slice token = SLICE("");
    enum step_next next;

    for (size_t i = 0; i < p->n_others; i++) {
        if (jwt_has_form(p->others[i])) {
            token = token.n > 0 ? token : p->others[i];
            p->vendors[i] = false; /* No vendor gets to see it. */
        }
    }
    if (token.n == 0 || p->key.n > 0 || r->worker->oidc == NULL || !view_has_groups(r->view)) {
        return req_auth_refused(r, v);
    }
    next = req_jwt(r, token, &v);
    return next == STEP_ON && v != KEY_OK ? req_auth_refused(r, v) : next;
}

enum step_next req_auth(struct req *r)
{
    struct presented p = {.key = {"", 0}};
    struct view *view = gov_view(r->worker->gov);
    enum key_verdict v;

    if (view == NULL) {
        return req_join_wait(r);
    }
    if (r->jwt != NULL && req_jwt_waits(r)) {
        return STEP_WAIT; /* News of the body has woken it. */
    }
    timer_stop(&r->deadline);
    r->view = view_ref(view);
    req_keys_presented(r, &p);
    if (p.key.n == 0) { /* Where clients of Kong have theirs. */
        req_key_add(&p, headers_get(&exchange_request(r->exchange)->headers, "apikey"), false);
    }
    if (p.key.n == 0 && p.n_others == 0 && inner_key(r->exchange).n == 0) {
        metric_inc(METRIC_auth_refused_total);
        return req_fail(r, 401, "invalid_api_key",
                        "No API key was sent. Send a Quorate key (qk-...) as a bearer token.");
    }
    if (p.differ) {
        metric_inc(METRIC_auth_refused_total);
        return req_fail(r, 401, "invalid_api_key", "Two different API keys were sent; send one.");
    }
    v = req_key_check(r, &p);
    if (v != KEY_OK) {
        enum step_next next = req_auth_other(r, &p, v);
        if (next != STEP_ON) {
            return next;
        }
    }
    if (r->key->spec.byok == SPEC_BYOK_ALLOW && p.n_others > 0) {
        req_vendor_key(r, &p);
    }
    (void)slice_copy_str(r->key->id, r->record->key, sizeof r->record->key);
    (void)slice_copy_str(r->key->spec.team, r->record->team, sizeof r->record->team);
    return STEP_ON;
}
