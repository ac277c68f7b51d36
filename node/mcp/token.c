#include "node/mcp/token.h"

#include "base/buf.h"
#include "base/crypto.h"

#define TOKEN_FORMAT   1
#define BINDING_FIELDS 6
/* Later additions look like bindings, with names that no server can have. */
#define COOKIE_NAME "__k" /* It follows its binding. */
#define CLIENT_NAME "__c"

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

/* --- bindings --- */

struct mcp_binding mcp_binding_copy(const struct mcp_binding *b, struct arena *a)
{
    struct mcp_binding copy = *b;

    copy.server = arena_slice(a, b->server);
    copy.session = arena_slice(a, b->session);
    copy.version = arena_slice(a, b->version);
    copy.address = arena_slice(a, b->address);
    copy.cookie = arena_slice(a, b->cookie);
    return copy;
}

static void binding_write(const struct mcp_binding *b, struct buf *out)
{
    char digits[SLICE_U64_BYTES];

    token_add(out, b->server);
    token_add(out, b->session);
    token_add(out, b->version);
    token_add(out, b->address);
    token_add(out, slice_u64(b->url_hash, digits));
    token_add_flag(out, b->before_login);
    if (b->cookie.n > 0) {
        binding_write(&(struct mcp_binding){.server = SLICE(COOKIE_NAME), .session = b->cookie},
                      out);
    }
}

static bool binding_read_fields(struct slice *rest, struct mcp_binding *b)
{
    struct slice digits;
    uint64_t url_hash;

    *b = (struct mcp_binding){.cookie = SLICE("")};
    if (!token_take(rest, &b->server) || !token_take(rest, &b->session) ||
        !token_take(rest, &b->version) || !token_take(rest, &b->address) ||
        !token_take(rest, &digits) || scan_u64(digits, UINT32_MAX, &url_hash) != 0 ||
        !token_take_flag(rest, &b->before_login)) {
        return false;
    }
    b->url_hash = (uint32_t)url_hash;
    return true;
}

static bool binding_read(struct slice *rest, struct mcp_binding *b)
{
    struct mcp_binding extra;

    if (!binding_read_fields(rest, b) || slice_eq(b->server, SLICE(COOKIE_NAME))) {
        return false;
    }
    if (slice_starts(*rest, slice_of(COOKIE_NAME, sizeof COOKIE_NAME))) {
        if (!binding_read_fields(rest, &extra)) {
            return false;
        }
        b->cookie = extra.session;
    }
    return true;
}

void mcp_binding_seal(const uint8_t *key, const struct mcp_session_key *of,
                      const struct mcp_binding *b, struct buf *out)
{
    struct buf plain;

    buf_init(&plain, MCP_SESSION_VALUE_BYTES_MAX);
    binding_write(b, &plain);
    crypto_seal(key, slice_of(of->nonce, sizeof of->nonce), buf_slice(&plain), out);
    buf_deinit(&plain);
}

bool mcp_binding_open(const uint8_t *key, const struct mcp_session_key *of, struct slice sealed,
                      struct arena *a, struct mcp_binding *ret)
{
    struct slice rest = SLICE("");
    struct buf plain;

    buf_init(&plain, MCP_SESSION_VALUE_BYTES_MAX);
    if (crypto_open(key, slice_of(of->nonce, sizeof of->nonce), sealed, &plain) == 0) {
        rest = arena_slice(a, buf_slice(&plain));
    }
    buf_deinit(&plain);
    return binding_read(&rest, ret);
}

/* --- sessions --- */

/* An id begins with the random nonce of its encryption. */
struct mcp_session_key mcp_session_key(struct slice id, int64_t expires_ms)
{
    struct mcp_session_key key = {.expires_ms = expires_ms};

    memcpy(key.nonce, id.p, id.n < sizeof key.nonce ? id.n : sizeof key.nonce);
    return key;
}

static void session_write_head(const struct mcp_session *s, struct buf *out)
{
    char digits[SLICE_U64_BYTES], lists[SLICE_U64_BYTES];

    buf_add_u8(out, TOKEN_FORMAT);
    token_add(out, slice_u64((uint64_t)s->expires_ms, digits));
    token_add(out, s->version);
    token_add_flag(out, s->opens_urls);
    if (s->client.n > 0 || s->lists != 0 || s->tools_stamp != 0 || s->token_until_ms != 0) {
        binding_write(
            &(struct mcp_binding){.server = SLICE(CLIENT_NAME),
                                  .session = s->client,
                                  .version = slice_u64((uint64_t)s->token_until_ms, digits),
                                  .address = slice_u64(s->lists, lists),
                                  .url_hash = s->tools_stamp},
            out);
    }
}

static bool session_read_client(const struct mcp_binding *b, struct mcp_session *ret)
{
    uint64_t lists = 0;
    const bool ok = scan_i64(b->version, 0, INT64_MAX, &ret->token_until_ms) == 0 &&
                    scan_u64(b->address, UINT32_MAX, &lists) == 0;

    ret->client = b->session;
    ret->tools_stamp = b->url_hash;
    ret->lists = (unsigned)lists;
    return ok;
}

size_t mcp_session_fit(const struct mcp_session *s, size_t bytes)
{
    struct buf plain;
    size_t n = 0;

    buf_init(&plain, bytes / 4 * 3 - SEAL_OVERHEAD_BYTES);
    session_write_head(s, &plain);
    for (; n < s->n; n++) {
        binding_write(&s->bindings[n], &plain);
        if (plain.full) {
            break;
        }
    }
    buf_deinit(&plain);
    return n;
}

struct slice mcp_session_seal(const struct mcp_sealer *by, const struct mcp_session *s,
                              struct arena *a)
{
    struct buf plain, sealed;

    buf_init(&plain, MCP_SESSION_BYTES_MAX);
    buf_init(&sealed, MCP_SESSION_BYTES_MAX / 4 * 3);
    session_write_head(s, &plain);
    for (size_t i = 0; i < s->n; i++) {
        binding_write(&s->bindings[i], &plain);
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

    *ret = (struct mcp_session){.client = SLICE("")};
    if (rest.n == 0 || rest.p[0] != TOKEN_FORMAT) {
        return false;
    }
    rest = slice_of(rest.p + 1, rest.n - 1);
    if (!token_take(&rest, &expires) || scan_i64(expires, 0, INT64_MAX, &ret->expires_ms) != 0 ||
        !token_take(&rest, &ret->version) || !token_take_flag(&rest, &ret->opens_urls)) {
        return false;
    }
    for (struct slice left = rest, field; token_take(&left, &field);) {
        fields++;
    }
    ret->bindings = arena_alloc(a, (fields / BINDING_FIELDS + 1) * sizeof *ret->bindings);
    while (rest.n > 0) {
        struct mcp_binding *b = &ret->bindings[ret->n];
        if (!binding_read(&rest, b)) {
            return false;
        }
        if (!slice_eq(b->server, SLICE(CLIENT_NAME))) {
            ret->n++;
        } else if (!session_read_client(b, ret)) {
            return false;
        }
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
    if (ok) {
        ret->key = mcp_session_key(id, ret->expires_ms);
    }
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

    buf_init(&bytes, h->server.n + h->subject.n + h->value.n + 3 + sizeof(struct sip_id));
    if (h->redacted) { /* A server's name is never empty. */
        token_add(&bytes, SLICE(""));
    }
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
        ret->redacted = ret->value.p[0] == 0;
        ok = crypto_equal(mac.p, bytes.p + ret->value.n, mac.n) &&
             (!ret->redacted || token_take(&ret->value, &ret->server)) &&
             token_take(&ret->value, &ret->server) && token_take(&ret->value, &ret->subject);
    }
    buf_deinit(&bytes);
    buf_deinit(&mac);
    return ok;
}
