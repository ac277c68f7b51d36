#include "node/mcp/token.h"

#include "base/buf.h"
#include "base/crypto.h"

#define TOKEN_FORMAT   1
#define BINDING_FIELDS 6

/* A field ends with a zero byte. Only a handle's value, which is last, may contain one. */
static void token_add(struct buf *out, struct slice field)
{
    buf_add_slice(out, field);
    buf_add_u8(out, 0);
}

static bool token_take(struct slice *rest, struct slice *ret)
{
    return scan_token(rest, 0, rest->n, ret) == 0;
}

static void token_add_flag(struct buf *out, bool flag)
{
    token_add(out, flag ? SLICE("1") : SLICE(""));
}

static bool token_take_flag(struct slice *rest, bool *ret)
{
    struct slice field;

    if (!token_take(rest, &field)) {
        return false;
    }
    *ret = field.n > 0;
    return true;
}

/* Frees @bytes. */
static struct slice token_encode(struct buf *bytes, struct arena *a)
{
    struct slice text;
    struct buf out;

    buf_init(&out, 2 * bytes->n + 4);
    base64url_encode(buf_slice(bytes), &out);
    text = bytes->full ? SLICE("") : arena_slice(a, buf_slice(&out));
    buf_deinit(&out);
    buf_deinit(bytes);
    return text;
}

/* --- sessions --- */

uint32_t mcp_url_hash(struct slice url)
{
    static const uint8_t key[SIP_KEY_BYTES] = {0};

    return (uint32_t)crypto_sip(key, url);
}

struct slice mcp_session_seal(const struct mcp_sealer *by, const struct mcp_session *s,
                              struct arena *a)
{
    char digits[SLICE_U64_BYTES];
    struct buf plain, sealed;

    buf_init(&plain, MCP_SESSION_BYTES_MAX);
    buf_init(&sealed, MCP_SESSION_BYTES_MAX / 4 * 3);
    buf_add_u8(&plain, TOKEN_FORMAT);
    token_add(&plain, slice_u64((uint64_t)s->expires_ms, digits));
    token_add(&plain, s->version);
    token_add_flag(&plain, s->opens_urls);
    for (const struct mcp_binding *b = s->bindings; b < s->bindings + s->n; b++) {
        token_add(&plain, b->server);
        token_add(&plain, b->session);
        token_add(&plain, b->version);
        token_add(&plain, b->address);
        token_add(&plain, slice_u64(b->url_hash, digits));
        token_add_flag(&plain, b->before_login);
    }
    crypto_seal(by->key, by->caller, buf_slice(&plain), &sealed);
    sealed.full = sealed.full || plain.full;
    buf_deinit(&plain);
    return token_encode(&sealed, a);
}

static bool session_read(struct slice rest, struct arena *a, struct mcp_session *ret)
{
    struct slice expires;
    size_t fields = 0;

    if (rest.n == 0 || rest.p[0] != TOKEN_FORMAT) {
        return false;
    }
    rest = slice_of(rest.p + 1, rest.n - 1);
    if (!token_take(&rest, &expires) || scan_i64(expires, 0, INT64_MAX, &ret->expires_ms) != 0 ||
        !token_take(&rest, &ret->version) || !token_take_flag(&rest, &ret->opens_urls)) {
        return false;
    }
    for (size_t i = 0; i < rest.n; i++) {
        fields += rest.p[i] == 0;
    }
    ret->bindings = arena_alloc(a, (fields / BINDING_FIELDS + 1) * sizeof *ret->bindings);
    for (ret->n = 0; rest.n > 0; ret->n++) {
        struct mcp_binding *b = &ret->bindings[ret->n];
        struct slice digits;
        uint64_t url_hash;
        if (!token_take(&rest, &b->server) || !token_take(&rest, &b->session) ||
            !token_take(&rest, &b->version) || !token_take(&rest, &b->address) ||
            !token_take(&rest, &digits) || scan_u64(digits, UINT32_MAX, &url_hash) != 0 ||
            !token_take_flag(&rest, &b->before_login)) {
            return false;
        }
        b->url_hash = (uint32_t)url_hash;
    }
    return true;
}

bool mcp_session_open(const struct mcp_sealer *by, struct slice id, int64_t now_ms, struct arena *a,
                      struct mcp_session *ret)
{
    struct buf sealed, plain;
    bool ok;

    buf_init(&sealed, MCP_SESSION_BYTES_MAX);
    buf_init(&plain, MCP_SESSION_BYTES_MAX);
    ok = id.n <= MCP_SESSION_BYTES_MAX && base64url_decode(id, &sealed) == 0 &&
         crypto_open(by->key, by->caller, buf_slice(&sealed), &plain) == 0 &&
         session_read(arena_slice(a, buf_slice(&plain)), a, ret) && now_ms < ret->expires_ms;
    buf_deinit(&sealed);
    buf_deinit(&plain);
    return ok;
}

/* --- handles --- */

/* The MAC is little-endian on every node, and its key is not the one that encrypts. */
static void handle_add_mac(const struct mcp_sealer *by, enum mcp_handle_kind kind,
                           struct slice payload, struct buf *out)
{
    const uint64_t first[2] = {TOKEN_FORMAT, kind};
    uint8_t key[SHA256_BYTES];
    struct sip_id mac;

    crypto_hmac_sha256(by->key, 32, by->caller, key);
    mac = crypto_sip_id(key, first, payload);
    buf_add_u64le(out, mac.v[0]);
    buf_add_u64le(out, mac.v[1]);
}

struct slice mcp_handle_sign(const struct mcp_sealer *by, enum mcp_handle_kind kind,
                             const struct mcp_handle *h, struct arena *a)
{
    struct buf bytes;

    buf_init(&bytes, h->server.n + h->subject.n + h->value.n + 2 + sizeof(struct sip_id));
    token_add(&bytes, h->server);
    token_add(&bytes, h->subject);
    buf_add_slice(&bytes, h->value);
    handle_add_mac(by, kind, buf_slice(&bytes), &bytes);
    return token_encode(&bytes, a);
}

bool mcp_handle_open(const struct mcp_sealer *by, enum mcp_handle_kind kind, struct slice text,
                     struct arena *a, struct mcp_handle *ret)
{
    struct buf bytes, mac;
    bool ok;

    buf_init(&bytes, text.n + 4);
    buf_init(&mac, sizeof(struct sip_id));
    ok = base64url_decode(text, &bytes) == 0 && bytes.n > mac.cap;
    if (ok) {
        ret->value = arena_slice(a, slice_of(bytes.p, bytes.n - mac.cap));
        handle_add_mac(by, kind, ret->value, &mac);
        ok = crypto_equal(mac.p, bytes.p + ret->value.n, mac.n) &&
             token_take(&ret->value, &ret->server) && token_take(&ret->value, &ret->subject);
    }
    buf_deinit(&bytes);
    buf_deinit(&mac);
    return ok;
}
