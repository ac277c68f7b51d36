#include "node/policy/compat/compat.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/text/split.h"

/* What a header means; see headers.def. */
enum header_kind {
    IS_NOTHING, /* Accepted without effect. */
    IS_IGNORED,
    IS_USER,
    IS_SESSION,
    IS_TRACE,
    IS_TAG,      /* A tag named after the header, without its prefix. */
    IS_TAG_LIST, /* "a, b": one tag for each name. */
    IS_TAGS,     /* A JSON object of tags. */
    IS_APP,
    IS_TIMEOUT_MS,
    IS_TIMEOUT_S,
    IS_STREAM_TIMEOUT_S,
    IS_RETRIES,
    IS_ATTEMPTS,
    IS_CACHE_ON, /* Only routes enable caching; a client can opt out. */
    IS_CACHE_OFF,
    IS_CACHE_FRESH,
    IS_CACHE_TTL, /* The route sets the lifetime, but 0 opts out. */
    IS_CACHE_KEY, /* It separates cached responses, but cannot make different requests share one. */
    IS_NAMESPACE,
    IS_LOG_ON, /* Only teams enable content logging; a client can opt out. */
    IS_LOG_OFF,
    IS_PROVIDER,
    IS_CONFIG,
    IS_HOST,
    IS_SAFETY
};

static const struct known_header {
    const char *name;
    enum header_kind kind;
    enum compat_gateway of;
} known_headers[] = {
#define X(name, kind, of) {name, IS_##kind, COMPAT_##of},
#include "node/policy/compat/headers.def"
#undef X
};

static const struct compat_family {
    const char *prefix;
    enum compat_gateway of;
} header_families[] = {{"x-portkey-", COMPAT_PORTKEY},       {"x-litellm-", COMPAT_LITELLM},
                       {"x-openrouter-", COMPAT_OPENROUTER}, {"helicone-", COMPAT_HELICONE},
                       {"cf-aig-", COMPAT_CLOUDFLARE},       {"cf-cache-ttl", COMPAT_CLOUDFLARE},
                       {"cf-skip-cache", COMPAT_CLOUDFLARE}, {"http-referer", COMPAT_OPENROUTER},
                       {"x-title", COMPAT_OPENROUTER}};

void compat_options_init(struct compat_options *h, struct arena *a, enum compat_gateway gateway)
{
    *h = (struct compat_options){
        .arena = a, .gateway = gateway, .retries = -1, .cache_max_age_s = -1};
}

static const struct compat_family *compat_family(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(header_families); i++) {
        if (slice_starts(name, slice_str(header_families[i].prefix))) {
            return &header_families[i];
        }
    }
    return NULL;
}

bool compat_is_header(struct slice name)
{
    return compat_family(name) != NULL;
}

/* --- applying options --- */

void compat_ignore(struct compat_options *h, const char *name)
{
    size_t n = strlen(h->ignored);

    if (n + strlen(name) + 3 < sizeof h->ignored) {
        (void)snprintf(h->ignored + n, sizeof h->ignored - n, "%s%s", n > 0 ? ", " : "", name);
    }
}

void compat_reject(struct compat_options *h, const char *name, const char *why)
{
    if (h->param == NULL) {
        h->param = arena_strdup(h->arena, slice_str(name));
        h->why = why;
    }
}

void compat_set_once(const struct compat_options *h, struct slice value, struct slice *ret)
{
    if (ret->n == 0 && value.n > 0 && value.n <= NAME_BYTES_MAX) {
        *ret = arena_slice(h->arena, value);
    }
}

static void compat_add_scope(struct compat_options *h, struct slice name, struct compat_names *to)
{
    if (to->n == COMPAT_NAMES_MAX) {
        compat_set_cache(h, "off"); /* Its responses could not be kept apart. */
    } else if (name.n > 0) {
        to->v[to->n++] = arena_slice(h->arena, name);
    }
}

void compat_add_user(struct compat_options *h, struct slice name)
{
    compat_set_once(h, name, &h->user);
    compat_add_scope(h, name, &h->users);
}

void compat_add_namespace(struct compat_options *h, struct slice name)
{
    compat_add_scope(h, name, &h->namespaces);
}

void compat_set_cache(struct compat_options *h, const char *value)
{
    if (h->cache == NULL || strcmp(value, "off") == 0) {
        h->cache = value;
    }
}

void compat_add_tag(struct compat_options *h, struct slice name, struct slice value)
{
    for (size_t i = 0; i < h->n_tags; i++) {
        if (slice_eq(h->tag_names[i], name)) {
            return; /* A header's tag wins over the body's. */
        }
    }
    if (name.n == 0 || name.n > NAME_BYTES_MAX || value.n > NAME_BYTES_MAX ||
        h->n_tags == TAGS_MAX) {
        compat_ignore(h, "a tag of over 128 bytes, or the 33rd");
        return;
    }
    h->tag_names[h->n_tags] = arena_slice(h->arena, name);
    h->tag_values[h->n_tags++] = arena_slice(h->arena, value);
}

void compat_add_tags(struct compat_options *h, yyjson_val *object)
{
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(object, i, n, key, value)
    {
        struct slice name = json_slice(key);
        char *text;
        if (yyjson_is_str(value)) {
            if (slice_eq(name, SLICE("_user")) || slice_eq(name, SLICE("user_id"))) {
                compat_add_user(h, json_slice(value));
            } else {
                compat_add_tag(h, name, json_slice(value));
            }
            continue;
        }
        text = yyjson_val_write(value, 0, NULL); /* Such as 7 or true. */
        compat_add_tag(h, name, slice_str(text != NULL ? text : ""));
        mem_free(text);
    }
}

static void compat_tag_list(struct compat_options *h, struct slice list)
{
    for (struct slice tag; split_next_trimmed(&list, ',', &tag);) {
        compat_add_tag(h, tag, SLICE("true"));
    }
}

void compat_read_timeout(struct compat_options *h, const char *name, struct slice value,
                         uint64_t unit_ms, uint32_t *ret_ms)
{
    size_t dot = slice_find(value, '.');
    uint64_t whole, part = 0;
    struct slice digits = SLICE("");

    if (dot < value.n) {
        digits = slice_of(value.p + dot + 1, value.n - dot - 1);
        digits.n = digits.n > 3 ? 3 : digits.n;
    }
    if (scan_u64(slice_of(value.p, dot), 86400000 / unit_ms, &whole) != 0 ||
        (digits.n > 0 && scan_u64(digits, 999, &part) != 0)) {
        compat_ignore(h, name);
        return;
    }
    for (size_t i = digits.n; i < 3; i++) {
        part *= 10;
    }
    whole = whole * unit_ms + part * unit_ms / 1000;
    *ret_ms = whole > 0 ? (uint32_t)whole : *ret_ms;
}

static void compat_read_retries(struct compat_options *h, const char *name, struct slice value,
                                uint64_t offset)
{
    uint64_t n;

    if (scan_u64(value, 100, &n) != 0 || n < offset) {
        compat_ignore(h, name);
    } else {
        h->retries = (int64_t)(n - offset);
    }
}

static void compat_read_tags(struct compat_options *h, const char *name, struct slice value)
{
    yyjson_doc *doc;

    if (json_parse_loose(value, &doc) != 0) {
        compat_ignore(h, name);
        return;
    }
    compat_add_tags(h, yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
}

/* Returns a header name without its gateway prefix: "session-name" for "helicone-session-name". */
static struct slice compat_header_suffix(const char *name)
{
    const struct compat_family *f = compat_family(slice_str(name));

    ASSERT(f != NULL);
    return slice_str(name + strlen(f->prefix));
}

struct slice compat_without_at(struct slice name)
{
    return name.n > 0 && name.p[0] == '@' ? slice_of(name.p + 1, name.n - 1) : name;
}

static bool compat_is_yes(struct slice value)
{
    return slice_ieq(value, SLICE("true")) || slice_eq(value, SLICE("1"));
}

static void compat_cache(struct compat_options *h, const struct known_header *row,
                         struct slice value)
{
    bool yes = compat_is_yes(value);

    if (row->kind == IS_NAMESPACE || row->kind == IS_CACHE_KEY) {
        compat_add_namespace(h, value);
    }
    if ((row->kind == IS_CACHE_OFF && yes) || (row->kind == IS_CACHE_ON && !yes) ||
        (row->kind == IS_CACHE_TTL && slice_eq(value, SLICE("0")))) {
        compat_set_cache(h, "off");
    } else if (row->kind == IS_CACHE_FRESH && yes) {
        compat_set_cache(h, "refresh");
    } else if (row->kind == IS_CACHE_ON || row->kind == IS_CACHE_TTL || row->kind == IS_CACHE_KEY) {
        compat_ignore(h, row->name); /* The route decides that. */
    }
}

static void compat_apply(struct compat_options *h, const struct known_header *row,
                         struct slice value)
{
    switch (row->kind) {
    case IS_NOTHING:
        break;
    case IS_IGNORED:
        compat_ignore(h, row->name);
        break;
    case IS_USER:
        compat_add_user(h, value);
        break;
    case IS_SESSION:
        compat_set_once(h, value, &h->session);
        break;
    case IS_TRACE:
        compat_set_once(h, value, &h->trace);
        break;
    case IS_TAG:
        compat_add_tag(h, compat_header_suffix(row->name), value);
        break;
    case IS_TAG_LIST:
        compat_tag_list(h, value);
        break;
    case IS_TAGS:
        compat_read_tags(h, row->name, value);
        break;
    case IS_APP:
        compat_add_tag(h, SLICE("app"), value);
        break;
    case IS_TIMEOUT_MS:
    case IS_TIMEOUT_S:
    case IS_STREAM_TIMEOUT_S:
        compat_read_timeout(h, row->name, value, row->kind == IS_TIMEOUT_MS ? 1 : 1000,
                            row->kind == IS_STREAM_TIMEOUT_S ? &h->stream_timeout_ms
                                                             : &h->timeout_ms);
        break;
    case IS_RETRIES:
    case IS_ATTEMPTS:
        compat_read_retries(h, row->name, value, row->kind == IS_ATTEMPTS);
        break;
    case IS_LOG_ON:
    case IS_LOG_OFF:
        h->unrecorded =
            compat_is_yes(value) == (row->kind == IS_LOG_OFF) ? row->name : h->unrecorded;
        break;
    case IS_CACHE_ON:
    case IS_CACHE_OFF:
    case IS_CACHE_FRESH:
    case IS_CACHE_TTL:
    case IS_CACHE_KEY:
    case IS_NAMESPACE:
        compat_cache(h, row, value);
        break;
    case IS_PROVIDER:
        compat_set_once(h, compat_without_at(value), &h->provider);
        break;
    case IS_CONFIG:
        compat_read_config(h, value);
        break;
    case IS_HOST:
        compat_reject(h, row->name, "custom hosts are not supported; use a configured provider");
        break;
    case IS_SAFETY:
        if (compat_is_yes(value)) {
            compat_reject(h, row->name, "this check is not available; use a guardrail instead");
        }
        break;
    }
}

void compat_read_header(struct compat_options *h, struct slice name, struct slice value)
{
    const struct compat_family *f = compat_family(name);

    if (f == NULL) {
        return;
    }
    h->gateway = h->gateway == COMPAT_NONE ? f->of : h->gateway;
    for (size_t i = 0; i < ARRAY_LEN(known_headers); i++) {
        if (slice_eq(name, slice_str(known_headers[i].name))) {
            compat_apply(h, &known_headers[i], slice_trim(value));
            return;
        }
    }
    if (slice_starts(name, SLICE("helicone-property-"))) {
        compat_add_tag(h, slice_of(name.p + 18, name.n - 18), value);
    } else {
        compat_ignore(h, arena_strdup(h->arena, name));
    }
}

/* --- names --- */

struct slice compat_vendor_name(struct slice name)
{
    static const char *const names[][2] = {{"google-ai-studio", "gemini"},
                                           {"google", "gemini"},
                                           {"azure-openai", "azure"},
                                           {"azure", "azure"},
                                           {"grok", "xai"},
                                           {"x-ai", "xai"},
                                           {"mistralai", "mistral"},
                                           {"perplexity-ai", "perplexity"},
                                           {"together-ai", "together"},
                                           {"fireworks-ai", "fireworks"},
                                           {"aws-bedrock", "bedrock"},
                                           {"amazon-bedrock", "bedrock"},
                                           {"workers-ai", "cloudflare"}};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (slice_eq(name, slice_str(names[i][0]))) {
            return slice_str(names[i][1]);
        }
    }
    return name;
}

struct slice compat_model_list(struct compat_options *h, struct slice list,
                               bool (*is_ours)(const void *arg, struct slice model),
                               const void *arg)
{
    struct slice first = SLICE("");

    while (list.n > 0 && (first.n == 0 || h->models.n < COMPAT_NAMES_MAX)) {
        struct slice one = arena_slice(h->arena, slice_trim(split_next(&list, ',')));
        size_t slash = slice_find(one, '/');
        if (slash < one.n && !is_ours(arg, one)) {
            struct slice vendor =
                compat_vendor_name(slice_of(one.p + slash + 1, one.n - slash - 1));
            struct slice swapped = slice_str(
                arena_printf(h->arena, "%.*s/%.*s", SLICE_FMT(vendor), (int)slash, one.p));
            one = is_ours(arg, swapped) ? swapped : one;
        }
        if (first.n == 0) {
            first = one;
        } else {
            h->models.v[h->models.n++] = one;
        }
    }
    return first;
}

struct slice compat_model_name(struct compat_options *h, struct slice model)
{
    static const struct slice dynamic = {"dynamic/", 8};
    size_t colon = slice_find(model, ':');
    struct slice variant = slice_of(model.p + colon, model.n - colon);

    if (slice_eq(variant, SLICE(":nitro")) || slice_eq(variant, SLICE(":floor"))) {
        h->sort = slice_eq(variant, SLICE(":nitro")) ? COMPAT_BY_LATENCY : COMPAT_BY_PRICE;
        model.n = colon;
    }
    if (model.n > 1 && model.p[0] == '@' && !slice_starts(model, SLICE("@preset/"))) {
        return slice_of(model.p + 1, model.n - 1);
    }
    if (slice_starts(model, dynamic) && model.n > dynamic.n) {
        return slice_of(model.p + dynamic.n, model.n - dynamic.n);
    }
    return model;
}
