#include "node/policy/compat/habit.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"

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
    IS_RETRIES,
    IS_ATTEMPTS,
    IS_CACHE_ON, /* Only routes enable caching; a client can opt out. */
    IS_CACHE_OFF,
    IS_CACHE_FRESH,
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
    enum habit_of of;
} known_headers[] = {
#define X(name, kind, of) {name, IS_##kind, HABIT_##of},
#include "node/policy/compat/headers.def"
#undef X
};

static const struct compat_family {
    const char *prefix;
    enum habit_of of;
} header_families[] = {{"x-portkey-", HABIT_PORTKEY},       {"x-litellm-", HABIT_LITELLM},
                       {"x-openrouter-", HABIT_OPENROUTER}, {"helicone-", HABIT_HELICONE},
                       {"cf-aig-", HABIT_CLOUDFLARE},       {"cf-cache-ttl", HABIT_CLOUDFLARE},
                       {"cf-skip-cache", HABIT_CLOUDFLARE}, {"http-referer", HABIT_OPENROUTER},
                       {"x-title", HABIT_OPENROUTER}};

void habits_init(struct habits *h, struct arena *a, enum habit_of of)
{
    *h = (struct habits){.arena = a, .of = of, .retries = -1};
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

bool habit_is_header(struct slice name)
{
    return compat_family(name) != NULL;
}

/* --- applying options --- */

void habit_ignore(struct habits *h, const char *name)
{
    size_t n = strlen(h->ignored);

    if (n + strlen(name) + 3 < sizeof h->ignored) {
        (void)snprintf(h->ignored + n, sizeof h->ignored - n, "%s%s", n > 0 ? ", " : "", name);
    }
}

void habit_refuse(struct habits *h, const char *name, const char *why)
{
    if (h->param == NULL) {
        h->param = arena_strdup(h->arena, slice_str(name));
        h->why = why;
    }
}

void habit_text(const struct habits *h, struct slice value, struct slice *ret)
{
    if (ret->n == 0 && value.n > 0 && value.n <= NAME_BYTES_MAX) {
        *ret = arena_slice(h->arena, value);
    }
}

void habit_tag(struct habits *h, struct slice name, struct slice value)
{
    if (name.n == 0 || name.n > NAME_BYTES_MAX || value.n > NAME_BYTES_MAX ||
        h->n_tags == TAGS_MAX) {
        habit_ignore(h, "a tag of over 128 bytes, or the 33rd");
        return;
    }
    h->tag_names[h->n_tags] = arena_slice(h->arena, name);
    h->tag_values[h->n_tags++] = arena_slice(h->arena, value);
}

void habit_tags(struct habits *h, yyjson_val *object)
{
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(object, i, n, key, value)
    {
        struct slice name = json_slice(key);
        char *text;
        if (yyjson_is_str(value)) {
            if (slice_eq(name, SLICE("_user")) || slice_eq(name, SLICE("user_id"))) {
                habit_text(h, json_slice(value), &h->user);
            } else {
                habit_tag(h, name, json_slice(value));
            }
            continue;
        }
        text = yyjson_val_write(value, 0, NULL); /* Such as 7 or true. */
        habit_tag(h, name, slice_str(text != NULL ? text : ""));
        mem_free(text);
    }
}

static void compat_tag_list(struct habits *h, struct slice list)
{
    while (list.n > 0) {
        size_t end = slice_find(list, ',');
        struct slice one = slice_trim(slice_of(list.p, end));
        if (one.n > 0) {
            habit_tag(h, one, SLICE("true"));
        }
        list = end < list.n ? slice_of(list.p + end + 1, list.n - end - 1) : SLICE("");
    }
}

/* Parses a timeout such as "9" or "0.5", in units of @unit_ms. */
static void compat_read_timeout(struct habits *h, const char *name, struct slice value,
                                uint64_t unit_ms)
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
        habit_ignore(h, name);
        return;
    }
    for (size_t i = digits.n; i < 3; i++) {
        part *= 10;
    }
    whole = whole * unit_ms + part * unit_ms / 1000;
    h->timeout_ms = whole > 0 ? whole : h->timeout_ms;
}

static void compat_read_retries(struct habits *h, const char *name, struct slice value,
                                uint64_t offset)
{
    uint64_t n;

    if (scan_u64(value, 100, &n) != 0 || n < offset) {
        habit_ignore(h, name);
    } else {
        h->retries = (int64_t)(n - offset);
    }
}

static void compat_read_tags(struct habits *h, const char *name, struct slice value)
{
    yyjson_doc *doc;

    if (json_parse_loose(value, &doc) != 0) {
        habit_ignore(h, name);
        return;
    }
    habit_tags(h, yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
}

/* Returns a header name without its gateway prefix: "session-name" for "helicone-session-name". */
static struct slice compat_header_suffix(const char *name)
{
    const struct compat_family *f = compat_family(slice_str(name));

    ASSERT(f != NULL);
    return slice_str(name + strlen(f->prefix));
}

static void compat_cache(struct habits *h, enum header_kind kind, const char *name, bool yes)
{
    if (kind == IS_CACHE_ON && yes) {
        habit_ignore(h, name); /* The route decides that. */
    } else if (kind == IS_CACHE_FRESH ? yes : kind == IS_CACHE_OFF ? yes : !yes) {
        h->cache = kind == IS_CACHE_FRESH ? "refresh" : "off";
    }
}

static void compat_apply(struct habits *h, const struct known_header *row, struct slice value)
{
    bool yes = slice_ieq(value, SLICE("true")) || slice_eq(value, SLICE("1"));

    switch (row->kind) {
    case IS_NOTHING:
        break;
    case IS_IGNORED:
        habit_ignore(h, row->name);
        break;
    case IS_USER:
        habit_text(h, value, &h->user);
        break;
    case IS_SESSION:
        habit_text(h, value, &h->session);
        break;
    case IS_TRACE:
        habit_text(h, value, &h->trace);
        break;
    case IS_TAG:
        habit_tag(h, compat_header_suffix(row->name), value);
        break;
    case IS_TAG_LIST:
        compat_tag_list(h, value);
        break;
    case IS_TAGS:
        compat_read_tags(h, row->name, value);
        break;
    case IS_APP:
        habit_tag(h, SLICE("app"), value);
        break;
    case IS_TIMEOUT_MS:
    case IS_TIMEOUT_S:
        compat_read_timeout(h, row->name, value, row->kind == IS_TIMEOUT_S ? 1000 : 1);
        break;
    case IS_RETRIES:
    case IS_ATTEMPTS:
        compat_read_retries(h, row->name, value, row->kind == IS_ATTEMPTS);
        break;
    case IS_LOG_ON:
    case IS_LOG_OFF:
        h->unrecorded = yes == (row->kind == IS_LOG_OFF) ? row->name : h->unrecorded;
        break;
    case IS_CACHE_ON:
    case IS_CACHE_OFF:
    case IS_CACHE_FRESH:
        compat_cache(h, row->kind, row->name, yes);
        break;
    case IS_PROVIDER:
        habit_text(h, value.n > 0 && value.p[0] == '@' ? slice_of(value.p + 1, value.n - 1) : value,
                   &h->provider);
        break;
    case IS_CONFIG:
        habit_config(h, value);
        break;
    case IS_HOST:
        habit_refuse(h, row->name, "custom hosts are not supported; use a configured provider");
        break;
    case IS_SAFETY:
        if (yes) {
            habit_refuse(h, row->name, "this check is not available; use a guardrail instead");
        }
        break;
    }
}

void habit_header(struct habits *h, struct slice name, struct slice value)
{
    const struct compat_family *f = compat_family(name);

    if (f == NULL) {
        return;
    }
    h->of = h->of == HABIT_NOBODY ? f->of : h->of;
    for (size_t i = 0; i < ARRAY_LEN(known_headers); i++) {
        if (slice_eq(name, slice_str(known_headers[i].name))) {
            compat_apply(h, &known_headers[i], slice_trim(value));
            return;
        }
    }
    if (slice_starts(name, SLICE("helicone-property-"))) {
        habit_tag(h, slice_of(name.p + 18, name.n - 18), value);
    } else {
        habit_ignore(h, arena_strdup(h->arena, name));
    }
}

/* --- names --- */

struct slice habit_vendor(struct slice name)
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

struct slice habit_model_list(struct habits *h, struct slice list,
                              bool (*is_ours)(const void *arg, struct slice model), const void *arg)
{
    struct slice first = SLICE("");

    while (list.n > 0 && (first.n == 0 || h->models.n < HABIT_NAMES_MAX)) {
        size_t end = slice_find(list, ',');
        struct slice one = arena_slice(h->arena, slice_trim(slice_of(list.p, end)));
        size_t slash = slice_find(one, '/');
        if (slash < one.n && !is_ours(arg, one)) {
            struct slice vendor = habit_vendor(slice_of(one.p + slash + 1, one.n - slash - 1));
            struct slice swapped = slice_str(
                arena_printf(h->arena, "%.*s/%.*s", SLICE_FMT(vendor), (int)slash, one.p));
            one = is_ours(arg, swapped) ? swapped : one;
        }
        if (first.n == 0) {
            first = one;
        } else {
            h->models.v[h->models.n++] = one;
        }
        list = end < list.n ? slice_of(list.p + end + 1, list.n - end - 1) : SLICE("");
    }
    return first;
}

struct slice habit_model(struct habits *h, struct slice model)
{
    static const struct slice dynamic = {"dynamic/", 8};
    size_t colon = slice_find(model, ':');
    struct slice variant = slice_of(model.p + colon, model.n - colon);

    if (slice_eq(variant, SLICE(":nitro")) || slice_eq(variant, SLICE(":floor"))) {
        h->sort = slice_eq(variant, SLICE(":nitro")) ? HABIT_BY_LATENCY : HABIT_BY_PRICE;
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
