/* Resolves `$id`, anchors and references within one schema document, and rejects cycles. */
#include "base/check.h"
#include "base/crypto.h"
#include "node/policy/guardrails/schema/schema_i.h"

#define URI_BYTES_MAX 1024
#define URI_DEFAULT   "quorate://schema/" /* The base of a document without an `$id`. */

/* --- URIs (RFC 3986, section 5.2) --- */

/* Returns the offset of the first of @bytes in @s from @at on, or s.n. */
static size_t uri_span(struct slice s, size_t at, const char *bytes)
{
    while (at < s.n && (s.p[at] == 0 || strchr(bytes, s.p[at]) == NULL)) {
        at++;
    }
    return at;
}

/* Returns the length of "scheme:", or 0. */
static size_t uri_scheme_end(struct slice uri)
{
    size_t n = uri_span(uri, 0, ":/?");

    return n < uri.n && uri.p[n] == ':' ? n + 1 : 0;
}

static size_t uri_path_start(struct slice uri)
{
    size_t at = uri_scheme_end(uri);

    return slice_starts(slice_of(uri.p + at, uri.n - at), SLICE("//")) ? uri_span(uri, at + 2, "/?")
                                                                       : at;
}

/* Removes "." and ".." from the path of @uri in place. */
static struct slice uri_normalize(char *uri)
{
    struct slice all = slice_str(uri);
    size_t path = uri_path_start(all), end = uri_span(all, path, "?"), n = path;

    for (size_t at = path, next; at < end; at = next) {
        struct slice segment;
        next = uri_span(all, at + 1, "/?");
        segment = slice_of(uri + at, next - at);
        if (slice_eq(segment, SLICE("/.."))) {
            while (n > path && uri[--n] != '/') {
            }
        } else if (!slice_eq(segment, SLICE("/."))) {
            memmove(uri + n, segment.p, segment.n);
            n += segment.n;
        }
    }
    memmove(uri + n, uri + end, all.n - end);
    return slice_of(uri, n + all.n - end);
}

/* Neither URI has a fragment, and @ref is not empty. */
static struct slice uri_resolve(struct arena *a, struct slice base, struct slice ref)
{
    size_t path = uri_path_start(base), keep = uri_span(base, path, "?");

    if (uri_scheme_end(ref) > 0) {
        keep = 0;
    } else if (slice_starts(ref, SLICE("/"))) {
        keep = slice_starts(ref, SLICE("//")) ? uri_scheme_end(base) : path;
    } else if (keep == path && path > uri_scheme_end(base)) { /* A host without a path. */
        ref = slice_str(arena_join(a, SLICE("/"), ref));
    } else if (ref.p[0] != '?') {
        while (keep > path && base.p[keep - 1] != '/') {
            keep--;
        }
    }
    return uri_normalize(arena_join(a, slice_of(base.p, keep), ref));
}

/* Cuts the fragment off @uri and returns it without the '#'. */
static struct slice uri_cut_fragment(struct slice *uri)
{
    const struct slice all = *uri;

    uri->n = slice_find(all, '#');
    return uri->n < all.n ? slice_of(all.p + uri->n + 1, all.n - uri->n - 1) : SLICE("");
}

/* --- identifiers --- */

static struct schema_resource *reference_add_resource(struct schema_compiler *c, struct slice uri,
                                                      yyjson_val *root)
{
    struct schema_resource *r = arena_zalloc(&c->schema->arena, sizeof *r);

    r->uri = uri;
    r->root = root;
    strmap_init(&r->anchors);
    strmap_init(&r->dynamic_anchors);
    r->next = c->schema->resources;
    c->schema->resources = r;
    if (uri.n > 0 && strmap_get(&c->resources, uri) == NULL) {
        (void)strmap_put(&c->resources, uri, r);
    }
    return r;
}

static void reference_add_anchor(struct strmap *anchors, struct slice name,
                                 struct schema_node *node)
{
    if (name.n > 0) {
        (void)strmap_put(anchors, name, node);
    }
}

int reference_identify(struct schema_compiler *c, struct schema_node *node,
                       struct schema_resource *outer)
{
    struct slice id = json_slice(yyjson_obj_get(node->source, "$id"));
    struct slice dynamic = json_slice(yyjson_obj_get(node->source, "$dynamicAnchor"));
    struct slice fragment = id.n > 0 ? uri_cut_fragment(&id) : id;
    struct slice uri = outer != NULL ? outer->uri : SLICE(URI_DEFAULT);
    struct schema_resource *r = outer;

    if (uri.n + id.n > URI_BYTES_MAX) {
        if (c->purpose == SCHEMA_NEW) {
            errmsg_set(c->err, "$id: expected a URI of at most %d bytes", URI_BYTES_MAX);
            return Q_EINVAL;
        }
        id.n = 0;
    }
    if (id.n > 0 || outer == NULL) {
        r = reference_add_resource(c, id.n > 0 ? uri_resolve(&c->schema->arena, uri, id) : uri,
                                   node->source);
    }
    node->resource = r;
    reference_add_anchor(&r->anchors, fragment, node); /* Drafts 6 and 7. */
    reference_add_anchor(&r->anchors, json_slice(yyjson_obj_get(node->source, "$anchor")), node);
    reference_add_anchor(&r->anchors, dynamic, node);
    reference_add_anchor(&r->dynamic_anchors, dynamic, node);
    if (yyjson_is_true(yyjson_obj_get(node->source, "$recursiveAnchor"))) {
        reference_add_anchor(&r->dynamic_anchors, SLICE("#"), node);
    }
    return 0;
}

/* --- references --- */

/* Generators often leave a '%' in a name unescaped, so the pointer is also tried as written. */
static yyjson_val *reference_follow(struct arena *a, yyjson_val *root, struct slice pointer)
{
    struct slice decoded = percent_decode(a, pointer);
    yyjson_val *v = yyjson_ptr_getn(root, decoded.p, decoded.n);

    return v != NULL ? v : yyjson_ptr_getn(root, pointer.p, pointer.n);
}

/* Returns the value that @fragment names in @r, or NULL. */
static yyjson_val *reference_find(struct schema_compiler *c, struct schema_resource *r,
                                  struct slice fragment)
{
    const struct schema_node *anchor;

    if (fragment.n == 0) {
        return r->root;
    }
    if (fragment.p[0] == '/') {
        return reference_follow(&c->schema->arena, r->root, fragment);
    }
    anchor = strmap_get(&r->anchors, fragment);
    return anchor != NULL ? anchor->source : NULL;
}

static int reference_resolve(struct schema_compiler *c, const struct schema_node *node,
                             struct schema_rule *rule)
{
    struct schema *s = c->schema;
    struct slice uri = json_slice(rule->value), fragment = uri_cut_fragment(&uri);
    struct slice anchor = rule->keyword == KEYWORD_RECURSIVE_REF ? SLICE("#") : fragment;
    struct schema_resource *r = node->resource;
    yyjson_val *target;

    if (uri.n > 0) {
        uri = uri_resolve(&s->arena, r->uri, uri);
        r = uri.n > 0 ? strmap_get(&c->resources, uri) : NULL;
    }
    target = r != NULL ? reference_find(c, r, fragment) : NULL;
    if (target == NULL && r == node->resource) {
        /* Some generators give every definition an `$id`, yet refer to them from the root. */
        r = s->nodes[0]->resource;
        target = reference_find(c, r, fragment);
    }
    if (target == NULL) {
        errmsg_set(c->err,
                   "$ref: expected a reference within this schema, like #/$defs/name, "
                   "not %.100s",
                   yyjson_get_str(rule->value));
        return Q_EINVAL;
    }
    if (compile_node(c, target, r) != 0) {
        errmsg_wrap(c->err, "$ref: %.100s", yyjson_get_str(rule->value));
        return c->purpose == SCHEMA_NEW ? Q_EINVAL : 0;
    }
    rule->target = schema_node_of(s, target);
    if (rule->keyword != KEYWORD_REF && anchor.n > 0 &&
        strmap_get(&r->dynamic_anchors, anchor) == rule->target) {
        rule->anchor = anchor;
    }
    return 0;
}

static bool reference_is(enum schema_keyword keyword)
{
    return keyword == KEYWORD_REF || keyword == KEYWORD_DYNAMIC_REF ||
           keyword == KEYWORD_RECURSIVE_REF;
}

/* --- cycles --- */

static bool reference_loops(const struct schema *s, struct schema_node *node, unsigned depth);

static bool reference_rule_loops(const struct schema *s, const struct schema_rule *rule,
                                 unsigned depth)
{
    struct schema_node *only = schema_node_of(s, rule->value);
    yyjson_val *key, *item;
    bool loops = false;
    size_t i, n;

    if (reference_is(rule->keyword)) { /* A dynamic target is known only at run time. */
        return rule->anchor.p == NULL && reference_loops(s, rule->target, depth);
    }
    if (rule->keyword >= KEYWORD_NOT) {
        return reference_loops(s, only, depth);
    }
    yyjson_arr_foreach(rule->value, i, n, item)
    {
        loops = loops || reference_loops(s, schema_node_of(s, item), depth);
    }
    yyjson_obj_foreach(rule->value, i, n, key, item)
    {
        loops = loops || reference_loops(s, schema_node_of(s, item), depth);
    }
    return loops;
}

/* Returns whether references loop without descending into the value. No text could then match. */
static bool reference_loops(const struct schema *s, struct schema_node *node, unsigned depth)
{
    if (node == NULL || node->search == NODE_ACYCLIC) {
        return false;
    }
    if (node->search == NODE_OPEN || depth >= SCHEMA_NESTING_MAX) {
        return true;
    }
    node->search = NODE_OPEN;
    for (size_t i = 0; i < node->n_rules; i++) {
        const struct schema_rule *rule = &node->rules[i];
        if (rule->keyword >= KEYWORD_DEPENDENCIES && rule->keyword <= KEYWORD_ELSE &&
            reference_rule_loops(s, rule, depth + 1)) {
            return true;
        }
    }
    node->search = NODE_ACYCLIC;
    return false;
}

int reference_link(struct schema_compiler *c)
{
    struct schema_node *first = c->schema->nodes[0];
    const struct schema_node *last = CONTAINER_OF(c->last, struct schema_node, next);
    bool is_keyword = true; /* Later nodes are values that only a reference made a schema. */

    for (struct schema_node *node = first; node != NULL; node = node->next) {
        for (size_t i = 0; i < node->n_rules && !node->is_broken; i++) {
            struct schema_rule *rule = &node->rules[i];
            if (reference_is(rule->keyword) && reference_resolve(c, node, rule) != 0 &&
                (is_keyword || c->purpose == SCHEMA_NEW)) {
                return Q_EINVAL;
            }
        }
        is_keyword = is_keyword && node != last;
    }
    for (struct schema_node *node = first; node != NULL && c->purpose == SCHEMA_NEW;
         node = node->next) {
        if (reference_loops(c->schema, node, 0)) {
            errmsg_set(c->err,
                       "$ref: expected references that form no cycle, and no chain of more than %d",
                       SCHEMA_NESTING_MAX);
            return Q_EINVAL;
        }
    }
    return 0;
}
