#include "node/gov/view/view_mcp.h"

#include <pthread.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "node/gov/view/view_i.h"

#define SEEN_TOOLS_MAX 20000 /* For one server. Beyond it, all are forgotten. */

struct view_mcp_seen {
    pthread_mutex_t lock;
    struct strmap tools; /* An alias -> struct view_mcp_tool. */
};

static void seen_clear(struct view_mcp_seen *seen)
{
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&seen->tools, &i)) != NULL;) {
        mem_free(e->value);
    }
    strmap_deinit(&seen->tools);
    strmap_init(&seen->tools);
}

bool view_mcp_note_tool(const struct view_mcp_server *s, struct slice alias,
                        const struct view_mcp_tool *tool)
{
    struct view_mcp_tool *known;
    bool news;

    ASSERT(pthread_mutex_lock(&s->seen->lock) == 0);
    known = strmap_get(&s->seen->tools, alias);
    news = known == NULL || known->approved != tool->approved;
    if (known == NULL) {
        if (s->seen->tools.n_live == SEEN_TOOLS_MAX) {
            seen_clear(s->seen);
        }
        known = mem_alloc(sizeof *known);
        (void)strmap_put(&s->seen->tools, alias, known);
    }
    *known = *tool;
    ASSERT(pthread_mutex_unlock(&s->seen->lock) == 0);
    return news;
}

bool view_mcp_find_tool(const struct view_mcp_server *s, struct slice alias,
                        struct view_mcp_tool *ret)
{
    const struct view_mcp_tool *known;

    ASSERT(pthread_mutex_lock(&s->seen->lock) == 0);
    known = strmap_get(&s->seen->tools, alias);
    if (known != NULL) {
        *ret = *known;
    }
    ASSERT(pthread_mutex_unlock(&s->seen->lock) == 0);
    return known != NULL;
}

void view_mcp_forget_tools(const struct view_mcp_server *s)
{
    ASSERT(pthread_mutex_lock(&s->seen->lock) == 0);
    seen_clear(s->seen);
    ASSERT(pthread_mutex_unlock(&s->seen->lock) == 0);
}

const struct view_mcp_server *view_mcp_find(const struct view *v, struct slice name)
{
    return strmap_get(&v->mcp->map, name);
}

const struct view_mcp_server *view_mcp_next(const struct view *v, size_t *at)
{
    const struct strmap_entry *e = strmap_next(&v->mcp->map, at);

    return e != NULL ? e->value : NULL;
}

const struct spec_toolset *view_mcp_toolset(const struct view *v, struct slice name)
{
    return v->toolsets->map.n_live > 0 && view_mcp_find(v, name) == NULL
               ? strmap_get(&v->toolsets->map, name)
               : NULL;
}

const uint8_t *view_mcp_key(const struct view *v)
{
    return v->mcp_key;
}

const struct table *view_mcp_sessions(const struct view *v)
{
    return &v->mcp_sessions;
}

/* --- building --- */

static void server_free(void *entry)
{
    struct view_mcp_server *s = entry;

    view_passes_drop(&s->link);
    tls_ctx_unref(s->link.tls);
    strmap_deinit(&s->pins);
    view_mcp_health_unref(s->health);
    seen_clear(s->seen);
    strmap_deinit(&s->seen->tools);
    ASSERT(pthread_mutex_destroy(&s->seen->lock) == 0);
}

void view_mcp_oauth_text(const struct spec_mcp_server *s, struct slice secret, struct buf *out)
{
    const struct spec_mcp_oauth *o = &s->oauth;
    struct jsonw w;

    jsonw_init(&w, out);
    jsonw_obj(&w);
    jsonw_kstr(&w, "type", "oauth_client");
    jsonw_kslice(&w, "token_url", o->token_url);
    jsonw_kslice(&w, "client_id", o->client_id);
    jsonw_kslice(&w, "scope", o->scope);
    if (!slice_eq(o->resource, SLICE("none"))) {
        jsonw_kslice(&w, "resource", o->resource.n > 0 ? o->resource : s->url);
    }
    jsonw_kslice(&w, "ca", s->ca);
    jsonw_kbool(&w, "allow_private", s->allow_private);
    jsonw_kbool(&w, "secret_in_form", o->auth_method == SPEC_OAUTH_POST);
    jsonw_kslice(&w, "client_secret", secret);
    jsonw_obj_end(&w);
}

static void server_connect(struct view_passing passing, struct view_mcp_server *s)
{
    struct view_provider *link = &s->link;
    const struct spec_mcp_server *spec = &s->spec;
    struct errmsg err = {{0}};

    link->spec = (struct spec_provider){.api_key = spec->api_key,
                                        .identity = spec->identity,
                                        .aws_region = spec->aws_region,
                                        .ca = spec->ca};
    if (url_parse(spec->url, &link->url, &err) != 0) {
        view_trouble(link, "no_healthy_upstream", "its url cannot be used");
    }
    s->path = slice_str(
        arena_printf(passing.arena, "%s%s%.*s", link->url.path,
                     link->url.path[0] == 0 || slice_ends(spec->url, SLICE("/")) ? "/" : "",
                     (int)(spec->full_url.n - spec->url.n), spec->full_url.p + spec->url.n));
    view_connection(passing.secrets, passing.arena, link);
    passing.mcp = spec;
    view_passes(&passing, link);
}

struct view_table *view_build_toolsets(const struct fsm *f, uint64_t stamp)
{
    struct view_table *t = view_table_new(stamp);
    struct spec spec;

    for (struct resource r = {0}; fsm_next(f, KIND_TOOLSET, &r);) {
        if (view_parse(&t->arena, &r, &spec)) {
            (void)strmap_put(&t->map, r.name,
                             arena_dup(&t->arena, &spec.toolset, sizeof spec.toolset));
        }
    }
    return t;
}

static uint64_t server_hash_pairs(const struct spec_kv *pairs, size_t n)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < n; i++) {
        sum += slice_hash(pairs[i].value, slice_hash(pairs[i].key, 0));
    }
    return sum;
}

static uint64_t server_tools_stamp(const struct view_mcp_server *s)
{
    const struct spec_mcp_server *spec = &s->spec;
    uint64_t stamp = slice_hash(spec->full_url, 2u * spec->pinned + spec->tools.given);

    for (size_t i = 0; i < spec->tools.n; i++) {
        stamp = slice_hash(spec->tools.of[i], stamp);
    }
    return slice_hash(s->link.name, stamp + server_hash_pairs(spec->headers, spec->n_headers) +
                                        server_hash_pairs(spec->pins, spec->n_pins));
}

static void server_identify(struct view_mcp_server *s, const struct view_table *before)
{
    static const uint8_t key[SIP_KEY_BYTES] = {0};
    const struct view_mcp_server *old =
        before != NULL ? strmap_get(&before->map, s->link.name) : NULL;

    s->url_hash = (uint32_t)crypto_sip(key, s->spec.full_url);
    s->tools_stamp = server_tools_stamp(s);
    s->health = old != NULL && slice_eq(old->spec.full_url, s->spec.full_url)
                    ? view_mcp_health_ref(old->health)
                    : view_mcp_health_new();
}

struct view_table *view_build_mcp(const struct fsm *f, struct view_passing passing, uint64_t stamp)
{
    struct view_table *t = view_table_new(stamp);
    struct spec spec;

    t->entry_free = server_free;
    passing.arena = &t->arena;
    for (struct resource r = {0}; fsm_next(f, KIND_MCP_SERVER, &r);) {
        struct view_mcp_server *s;
        if (!view_parse(&t->arena, &r, &spec)) {
            continue;
        }
        s = arena_zalloc(&t->arena, sizeof *s);
        s->link.name = arena_slice(&t->arena, r.name);
        s->spec = spec.mcp_server;
        s->revision = r.revision;
        s->seen = arena_zalloc(&t->arena, sizeof *s->seen);
        ASSERT(pthread_mutex_init(&s->seen->lock, NULL) == 0);
        strmap_init(&s->seen->tools);
        strmap_init(&s->pins);
        for (size_t i = 0; i < s->spec.n_pins; i++) {
            (void)strmap_put(&s->pins, s->spec.pins[i].key, &s->spec.pins[i]);
        }
        server_identify(s, passing.before);
        server_connect(passing, s);
        (void)strmap_put(&t->map, s->link.name, s);
    }
    return t;
}
