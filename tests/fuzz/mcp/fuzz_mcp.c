/* The input is an MCP message, a header value, a session id, the plain text of a session id and a
 * handle at once. A message that is accepted is accepted again as it is written or edited, and
 * agrees with the headers that are made for it. */
#include "base/check.h"
#include "base/crypto.h"
#include "base/text/split.h"
#include "node/mcp/arguments.h"
#include "node/mcp/cookie.h"
#include "node/mcp/schema.h"
#include "node/mcp/token.h"
#include "node/mcp/tools.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static const uint8_t key[32] = {1};

/* A header that names something else is refused, even after one that agrees. */
static void fuzz_headers(const struct mcp_message *m, struct arena *a)
{
    yyjson_mut_val *version = mcp_get(mcp_get(m->params, "_meta"), MCP_META_VERSION);
    const struct slice other = mcp_header_encode(m->text, a); /* It is longer than any member. */
    struct headers h;

    headers_init(&h, a);
    ASSERT(mcp_headers_check(m, &h, true, a) != NULL);
    mcp_headers_add(m, &h);
    ASSERT(mcp_headers_check(m, &h, false, a) == NULL);
    headers_add(&h, SLICE("mcp-protocol-version"), mcp_header_encode(mcp_text(version), a));
    ASSERT((mcp_headers_check(m, &h, true, a) == NULL) == (m->kind != MCP_RESPONSE));
    headers_add(&h, SLICE("mcp-name"), other);
    ASSERT((mcp_headers_check(m, &h, false, a) == NULL) == (mcp_message_name(m) == NULL));
    headers_add(&h, SLICE("mcp-method"), other);
    ASSERT(mcp_headers_check(m, &h, false, a) != NULL);
    ASSERT(!mcp_version_has_sessions(mcp_text(version)) ||
           !yyjson_mut_equals_str(version, MCP_VERSION_STATELESS));
}

/* The gateway renames tools and removes metadata. The id must stay as the client wrote it. */
static void fuzz_edits(struct mcp_message *m, struct arena *a)
{
    const struct slice id = mcp_json_text(m->id, a);
    yyjson_mut_val *name = mcp_message_name(m);
    struct mcp_message again;
    struct errmsg err;
    struct buf out;

    if (name == NULL) {
        return;
    }
    mcp_set_text(m, name, m->method);
    mcp_remove(m, m->params, "_meta");
    mcp_put(m, m->params, "arguments", yyjson_mut_obj(m->doc));
    buf_init(&out, MCP_MESSAGE_BYTES_MAX);
    mcp_message_write(m, &out);
    ASSERT(mcp_message_parse(buf_slice(&out), &again, &err) == 0);
    ASSERT(slice_eq(mcp_text(mcp_message_name(&again)), m->method));
    ASSERT(mcp_get(again.params, "_meta") == NULL);
    ASSERT(slice_eq(mcp_json_text(mcp_get(again.params, "arguments"), a), SLICE("{}")));
    ASSERT(slice_eq(mcp_json_text(again.id, a), id));
    mcp_message_deinit(&again);
    buf_deinit(&out);
}

static void fuzz_accepted(struct mcp_message *m)
{
    char before[MCP_DIGEST_CHARS + 1], after[MCP_DIGEST_CHARS + 1];
    struct mcp_message again;
    struct errmsg err;
    struct buf out;

    (void)mcp_message_error(m);
    (void)mcp_result_is_stateless(m->result);
    buf_init(&out, MCP_MESSAGE_BYTES_MAX);
    mcp_message_write(m, &out);
    ASSERT(slice_find(buf_slice(&out), '\n') == out.n);
    buf_clear(&out);
    m->edited = true;
    mcp_message_write(m, &out);
    ASSERT(slice_find(buf_slice(&out), '\n') == out.n);
    ASSERT(mcp_message_parse(buf_slice(&out), &again, &err) == 0 && again.kind == m->kind);
    mcp_tool_digest(m->params, before);
    mcp_tool_digest(again.params, after);
    ASSERT(strcmp(before, after) == 0);
    mcp_message_deinit(&again);
    buf_deinit(&out);
}

/* The id stands in for an argument too, because every request has one. */
static void fuzz_rules(const struct mcp_message *m)
{
    static const char *const arguments[] = {"id", "params.name", "params.arguments.*.a"};
    struct slice texts[] = {SLICE("/"), SLICE("a*"), SLICE("true")};
    const struct spec_patterns list = {texts, ARRAY_LEN(texts), true};
    struct spec_mcp_rule rules[] = {{.path_prefix = {texts, 1, true}},
                                    {.path_prefix = list},
                                    {.allow = list},
                                    {.min = 1, .max = 1500000}};
    yyjson_mut_val *root = yyjson_mut_doc_get_root(m->doc);
    const struct slice id = mcp_text(m->id);
    struct buf out;

    buf_init(&out, 4096);
    for (size_t i = 0; i < ARRAY_LEN(rules) * ARRAY_LEN(arguments); i++) {
        struct spec_mcp_rule *rule = &rules[i % ARRAY_LEN(rules)];
        enum mcp_argument_fault fault;
        rule->argument = slice_str(arguments[i / ARRAY_LEN(rules)]);
        fault = mcp_arguments_check(rule, root);
        mcp_arguments_explain(rule, fault, &out);
        ASSERT(i > 0 || fault != MCP_ARGUMENT_OK ||
               (slice_starts(id, SLICE("/")) && slice_search(id, SLICE("/..")) == id.n));
    }
    buf_deinit(&out);
    ASSERT(mcp_schema_fits(root, m->params, m->params, &(struct slice){0}) || m->params == NULL);
    (void)mcp_schema_fits(m->params, NULL, mcp_get(m->params, "arguments"), &(struct slice){0});
}

static bool same_binding(const struct mcp_binding *a, const struct mcp_binding *b)
{
    return slice_eq(a->server, b->server) && slice_eq(a->session, b->session) &&
           slice_eq(a->version, b->version) && slice_eq(a->address, b->address) &&
           a->url_hash == b->url_hash && a->before_login == b->before_login &&
           slice_eq(a->cookie, b->cookie);
}

static void fuzz_opened(const struct mcp_sealer *by, const struct mcp_session *s, struct arena *a)
{
    const struct mcp_sealer stranger = {key, SLICE("stranger")};
    const struct slice id = mcp_session_seal(by, s, a);
    struct mcp_session back;

    ASSERT(!mcp_session_open(&stranger, id, 0, a, &back));
    ASSERT(!mcp_session_open(by, id, s->expires_ms, a, &back));
    ASSERT(mcp_session_open(by, id, s->expires_ms - 1, a, &back));
    ASSERT(back.n == s->n && back.opens_urls == s->opens_urls);
    ASSERT(slice_eq(back.version, s->version));
    for (size_t i = 0; i < s->n; i++) {
        ASSERT(same_binding(&back.bindings[i], &s->bindings[i]));
    }
}

/* The input is encrypted here, because no mutation gets past the authentication tag. */
static void fuzz_session(struct slice plain, struct arena *a)
{
    const struct mcp_sealer by = {key, SLICE("caller")};
    struct mcp_session session;
    struct buf sealed, id;

    buf_init(&sealed, plain.n + 64);
    buf_init(&id, 2 * sealed.cap);
    crypto_seal(key, by.caller, plain, &sealed);
    base64url_encode(buf_slice(&sealed), &id);
    ASSERT(!sealed.full && !id.full);
    if (mcp_session_open(&by, buf_slice(&id), 0, a, &session)) {
        fuzz_opened(&by, &session, a);
    }
    buf_deinit(&sealed);
    buf_deinit(&id);
}

static void fuzz_tokens(struct slice text, struct arena *a)
{
    const struct mcp_sealer by = {key, SLICE("caller")};
    struct mcp_handle h = {SLICE("server"), SLICE(""), text, text.n % 2 == 0};
    struct mcp_session session;
    struct slice value;

    ASSERT(
        mcp_handle_open(&by, MCP_HANDLE_TASK, mcp_handle_sign(&by, MCP_HANDLE_TASK, &h, a), a, &h));
    ASSERT(slice_eq(h.value, text) && h.redacted == (text.n % 2 == 0));
    ASSERT(!mcp_handle_open(&by, MCP_HANDLE_STATE, text, a, &h));
    ASSERT(!mcp_session_open(&by, text, 0, a, &session));
    (void)mcp_header_decode(text, a, &value);
    ASSERT(mcp_header_decode(mcp_header_encode(text, a), a, &value) && slice_eq(value, text));
}

/* Each line is a Set-Cookie header. */
static void fuzz_cookies(struct slice text, struct arena *a)
{
    struct slice cookie;
    struct headers h;

    headers_init(&h, a);
    while (text.n > 0 && h.n < 100) {
        headers_add(&h, SLICE("set-cookie"), split_next(&text, '\n'));
    }
    cookie = mcp_cookie_read(&h, a);
    ASSERT(cookie.n <= MCP_COOKIE_BYTES_MAX && header_is_printable(cookie));
}

/* table_put() asserts that every record is well formed. */
static void fuzz_changes(struct slice text)
{
    static const struct table_type type = {"MCP session", 1, 0, mcp_sessions_bind, 0};
    struct table t;

    table_init(&t, &type);
    (void)mcp_sessions_apply(&t, text, 1, 0);
    (void)mcp_sessions_apply(&t, text, 2, (int64_t)1 << 40);
    table_deinit(&t);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const struct slice text = slice_of(n > 0 ? (const char *)data : "", n);
    struct mcp_message m;
    struct errmsg err;
    struct arena a;

    arena_init(&a, NULL);
    if (mcp_message_parse(text, &m, &err) == 0) {
        fuzz_headers(&m, &a);
        fuzz_accepted(&m);
        fuzz_rules(&m);
        fuzz_edits(&m, &a);
    }
    mcp_message_deinit(&m);
    fuzz_session(text, &a);
    fuzz_tokens(text, &a);
    fuzz_cookies(text, &a);
    fuzz_changes(text);
    arena_deinit(&a);
    return 0;
}
