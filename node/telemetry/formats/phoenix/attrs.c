#include "node/telemetry/formats/phoenix/attrs.h"

#include <stdlib.h>

#include "base/body/body.h"
#include "base/check.h"
#include "base/money.h"
#include "base/strmap.h"
#include "node/telemetry/formats/phoenix/phoenix.h"
#include "node/telemetry/model/joined.h"

#define ATTRS_DEPTH_MAX  24  /* Below that, the rest of a key is one name. */
#define ATTRS_PREFIX_MAX 256 /* A list under a longer key stays one value. */
#define ATTRS_BYTES_MAX  (64u << 20)

struct attrs_builder {
    struct arena *arena;
    struct buf list; /* Of struct attr. */
    struct strmap taken;
    bool is_flat;
};

static bool attrs_is_one_of(struct slice word, const char *words)
{
    for (struct slice rest = slice_str(words); rest.n > 0;) {
        if (slice_eq(scan_word(&rest), word)) {
            return true;
        }
    }
    return false;
}

static struct slice attrs_head(struct slice key)
{
    return slice_of(key.p, slice_find(key, '.'));
}

static struct slice attrs_after(struct slice key, size_t n)
{
    return n < key.n ? slice_of(key.p + n, key.n - n) : SLICE("");
}

static bool attrs_is_index(struct slice name)
{
    uint64_t index;

    return scan_u64(name, UINT32_MAX, &index) == 0;
}

static bool attrs_is_convention(struct slice key)
{
    return attrs_is_one_of(attrs_head(key),
                           "llm input output retrieval reranker embedding tool session user tag "
                           "openinference agent graph prompt message message_content document "
                           "tool_call");
}

struct slice attrs_quote(struct slice text, struct arena *a)
{
    struct slice json;
    struct jsonw w;
    struct buf b;

    buf_init(&b, 6 * text.n + 16);
    jsonw_init(&w, &b);
    jsonw_slice(&w, text);
    json = arena_slice(a, buf_slice(&b));
    buf_deinit(&b);
    return json;
}

struct slice attrs_text(yyjson_val *v, struct arena *a)
{
    size_t n = 0;
    char *text = yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);
    struct slice json = text != NULL ? arena_slice(a, slice_of(text, n)) : SLICE("null");

    free(text);
    return json;
}

/* --- building the list --- */

static void attrs_add(struct attrs_builder *b, struct slice key, struct slice json)
{
    if (key.n > 0 && strmap_put(&b->taken, key, b) == NULL) {
        buf_add(&b->list, &(struct attr){key, json}, sizeof(struct attr));
    }
}

/* The store parses attributes that look like JSON, but these are strings in OpenInference. */
static bool attrs_is_string(struct slice key)
{
    static const char *const ends[] = {".content",     ".text",     ".arguments",
                                       ".json_schema", ".template", ".invocation_parameters"};

    for (size_t i = 0; i < ARRAY_LEN(ends); i++) {
        if (slice_ends(key, slice_str(ends[i]))) {
            return attrs_is_convention(key);
        }
    }
    return false;
}

static bool attrs_holds_objects(yyjson_val *list)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(list, i, n, one)
    {
        if (yyjson_obj_size(one) == 0) {
            return false;
        }
    }
    return yyjson_arr_size(list) > 0;
}

bool attrs_is_nested(struct slice key, yyjson_val *v)
{
    static const char *const whole[] = {"metadata", "parameters", ".variables", ".value"};

    if (key.n >= ATTRS_PREFIX_MAX / 2 || attrs_is_string(key)) {
        return false;
    }
    for (size_t i = 0; i < ARRAY_LEN(whole); i++) {
        if (slice_ends(key, slice_str(whole[i]))) {
            return false;
        }
    }
    if (attrs_is_convention(key)) {
        return yyjson_obj_size(v) > 0 || attrs_holds_objects(v);
    }
    return yyjson_obj_size(v) > 0 &&
           attrs_is_one_of(key, "gen_ai gen_ai.request gen_ai.response gen_ai.usage");
}

/* A list of objects is flattened as an OpenTelemetry exporter would. */
static void attrs_add_value(struct attrs_builder *b, struct slice key, yyjson_val *v, bool in_list)
{
    yyjson_val *name, *one;
    size_t i, n;

    if (yyjson_is_ctn(v) && attrs_is_string(key)) {
        attrs_add(b, key, attrs_quote(attrs_text(v, b->arena), b->arena));
    } else if (key.n < ATTRS_PREFIX_MAX && attrs_holds_objects(v)) {
        yyjson_arr_foreach(v, i, n, one)
        {
            attrs_add_value(b, slice_str(arena_printf(b->arena, "%.*s.%zu", SLICE_FMT(key), i)),
                            one, true);
        }
    } else if (key.n < ATTRS_PREFIX_MAX && yyjson_obj_size(v) > 0 &&
               (b->is_flat || (in_list && !slice_ends(key, SLICE("metadata"))))) {
        yyjson_obj_foreach(v, i, n, name, one)
        {
            attrs_add_value(b,
                            slice_str(arena_printf(b->arena, "%.*s.%.*s", SLICE_FMT(key),
                                                   SLICE_FMT(json_slice(name)))),
                            one, true);
        }
    } else {
        attrs_add(b, key, attrs_text(v, b->arena));
    }
}

static void attrs_add_fields(struct attrs_builder *b, const struct row *r)
{
    const struct {
        const char *key;
        struct slice text;
        uint64_t number;
    } fields[] = {
        {"openinference.span.kind", .text = slice_str(phoenix_kind(r))},
        {"llm.model_name", .text = r->model},
        {"llm.provider", .text = r->provider},
        {"input.value", .text = r->input},
        {"output.value", .text = r->output},
        {"session.id", .text = joined_own_session(r)},
        {"user.id", .text = joined_own_user(r)},
        {"llm.token_count.prompt", .number = r->input_tokens},
        {"llm.token_count.completion", .number = r->output_tokens},
        {"llm.token_count.total", .number = r->input_tokens + r->output_tokens},
        {"llm.token_count.prompt_details.cache_read", .number = r->cached_tokens},
    };
    char cost[AMOUNT_TEXT_BYTES];
    struct jsonw w;
    struct buf tags;

    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        if (fields[i].text.n > 0) {
            attrs_add(b, slice_str(fields[i].key), attrs_quote(fields[i].text, b->arena));
        } else if (fields[i].number > 0) {
            attrs_add(b, slice_str(fields[i].key),
                      slice_str(arena_u64(b->arena, fields[i].number)));
        }
    }
    if (row_cost(r) > 0) {
        attrs_add(b, SLICE("llm.cost.total"),
                  arena_slice(b->arena, slice_str(amount_text((i128)row_cost(r), 12, cost))));
    }
    if (r->tags.n > 0) {
        buf_init(&tags, 6 * r->tags.n + 16);
        jsonw_init(&w, &tags);
        span_write_tags(&w, r->tags);
        attrs_add(b, SLICE("tag.tags"), arena_slice(b->arena, buf_slice(&tags)));
        buf_deinit(&tags);
    }
}

/* Compares name by name. Indexes come first, in the order of their numbers. */
static int attrs_cmp(const void *p, const void *q)
{
    struct slice a = ((const struct attr *)p)->key, b = ((const struct attr *)q)->key;
    const int by_length = (a.n > b.n) - (a.n < b.n);

    while (a.n > 0 && b.n > 0) {
        const struct slice x = attrs_head(a), y = attrs_head(b);

        if (!slice_eq(x, y)) {
            const bool i = attrs_is_index(x), k = attrs_is_index(y);

            return i != k ? k - i : i && x.n != y.n ? (x.n > y.n) - (x.n < y.n) : slice_cmp(x, y);
        }
        a = attrs_after(a, x.n + 1);
        b = attrs_after(b, y.n + 1);
    }
    return by_length;
}

static void attrs_begin(struct attrs_builder *b, struct arena *a)
{
    *b = (struct attrs_builder){.arena = a};
    buf_init(&b->list, 4 * ATTRS_BYTES_MAX);
    strmap_init(&b->taken);
}

/* These were sent as strings, so their white space is part of their value. */
static void attrs_add_strings(struct attrs_builder *b, struct slice json)
{
    struct body_iter it;

    for (body_iter_init(&it, body_of_text(json)); body_next(&it);) {
        if (body_type(it.value) > BODY_STRING && attrs_is_string(it.key)) {
            attrs_add(b, arena_slice(b->arena, it.key),
                      attrs_quote(body_text(it.value, BODY_WHOLE, b->arena), b->arena));
        }
    }
}

static void attrs_add_object(struct attrs_builder *b, struct slice json)
{
    yyjson_val *key, *v;
    yyjson_doc *doc;
    size_t i, n;

    if (json.n > 0 && json_parse_raw_numbers(json, &doc, NULL) == 0) {
        attrs_add_strings(b, json);
        yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, v)
        {
            attrs_add_value(b, arena_slice(b->arena, json_slice(key)), v, false);
        }
        yyjson_doc_free(doc);
    }
}

static struct attrs attrs_end(struct attrs_builder *b)
{
    const size_t n = b->list.n / sizeof(struct attr);
    struct attr *v = n > 0 ? arena_dup(b->arena, b->list.p, b->list.n) : NULL;

    if (n > 0) {
        qsort(v, n, sizeof *v, attrs_cmp);
    }
    buf_deinit(&b->list);
    strmap_deinit(&b->taken);
    return (struct attrs){.v = v, .n = n};
}

struct attrs attrs_of_span(const struct row *r, bool flat, struct arena *a)
{
    struct attrs_builder b;

    attrs_begin(&b, a);
    b.is_flat = flat;
    attrs_add_fields(&b, r);
    attrs_add_object(&b, r->meta);
    return attrs_end(&b);
}

/* --- reading it --- */

static struct slice attrs_key(struct attrs s, size_t i)
{
    return attrs_after(s.v[i].key, s.skip);
}

static bool attrs_is_below(struct slice key, struct slice name)
{
    return key.n > name.n + 1 && key.p[name.n] == '.' && slice_starts(key, name);
}

static bool attrs_is_value(struct attrs s)
{
    return s.n == 1 && s.v[0].key.n <= s.skip;
}

/* The name of a convention extends to the next index. */
static struct slice attrs_name(struct slice key, enum attrs_style style)
{
    struct slice name = attrs_head(key);

    while (style == ATTRS_CONVENTIONS && attrs_is_convention(key) && name.n < key.n) {
        const struct slice next = attrs_head(attrs_after(key, name.n + 1));

        if (attrs_is_index(next)) {
            break;
        }
        name.n += 1 + next.n;
    }
    return name;
}

/* A name cannot have both a value and members, so after "a", "a.b" is a name of its own. */
bool attrs_next(struct attrs *rest, enum attrs_style style, struct slice *ret_name,
                struct attrs *ret)
{
    struct slice key, name;
    size_t n = 1;

    if (rest->n == 0 || attrs_is_value(*rest)) {
        return false;
    }
    key = attrs_key(*rest, 0);
    name = attrs_name(key, style);
    if (!attrs_is_below(key, name) || (rest->shadow.n > 0 && attrs_is_below(key, rest->shadow))) {
        name = key;
    }
    while (name.n < key.n && n < rest->n && attrs_is_below(attrs_key(*rest, n), name) &&
           slice_eq(attrs_name(attrs_key(*rest, n), style), name)) {
        n++;
    }
    if (name.n == key.n && !attrs_is_below(key, rest->shadow)) {
        rest->shadow = name;
    }
    *ret_name = name;
    *ret = (struct attrs){.v = rest->v, .n = n, .skip = rest->skip + name.n + 1};
    rest->v += n;
    rest->n -= n;
    return true;
}

struct attrs attrs_at(struct attrs all, struct slice path, struct arena *a)
{
    struct attrs found = {.skip = all.skip + path.n + 1};
    struct attrs_builder b;

    for (size_t i = 0; i < all.n; i++) {
        const struct slice key = attrs_key(all, i);

        if (slice_eq(key, path)) {
            return (struct attrs){.v = &all.v[i], .n = 1, .skip = found.skip};
        }
        if (attrs_is_below(key, path)) {
            found.v = found.n++ == 0 ? &all.v[i] : found.v;
        } else if (found.n > 0) {
            break;
        } else if (attrs_is_below(path, key) && slice_starts(all.v[i].json, SLICE("{"))) {
            attrs_begin(&b, a);
            attrs_add_object(&b, all.v[i].json);
            return attrs_at(attrs_end(&b), attrs_after(path, key.n + 1), a);
        }
    }
    return found;
}

bool attrs_is_list(struct attrs member)
{
    for (size_t i = 0; i < member.n; i++) {
        const struct slice key = attrs_key(member, i), index = attrs_head(key);

        if (!attrs_is_index(index) || !attrs_is_below(key, index)) {
            return false;
        }
    }
    return member.n > 0;
}

static void attrs_write(struct jsonw *w, struct attrs s, enum attrs_style style)
{
    const bool list = w->depth < ATTRS_DEPTH_MAX && attrs_is_list(s);
    struct attrs member;
    struct slice name;

    if (attrs_is_value(s)) {
        jsonw_raw(w, s.v[0].json);
        return;
    }
    (list ? jsonw_arr : jsonw_obj)(w);
    for (size_t i = 0; w->depth > ATTRS_DEPTH_MAX && i < s.n; i++) {
        jsonw_key_slice(w, attrs_key(s, i));
        jsonw_raw(w, s.v[i].json);
    }
    while (w->depth <= ATTRS_DEPTH_MAX && attrs_next(&s, style, &name, &member)) {
        if (!list) {
            jsonw_key_slice(w, name);
        }
        attrs_write(w, member, style);
    }
    (list ? jsonw_arr_end : jsonw_obj_end)(w);
}

struct slice attrs_json(struct attrs member, enum attrs_style style, struct arena *a)
{
    struct slice json;
    struct jsonw w;
    struct buf b;

    if (member.n == 0 || attrs_is_value(member)) {
        return member.n > 0 ? member.v[0].json : SLICE("null");
    }
    buf_init(&b, 4 * ATTRS_BYTES_MAX);
    jsonw_init(&w, &b);
    attrs_write(&w, member, style);
    json = arena_slice(a, buf_slice(&b));
    buf_deinit(&b);
    return json;
}
