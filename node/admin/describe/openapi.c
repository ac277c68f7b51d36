#include "node/admin/describe/openapi.h"

#include <ctype.h>
#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/spec/schema.h"
#include "base/spec/spec.h"
#include "base/text/split.h"
#include "node/admin/input/input.h"

/* A route, or for a route with @, its instance for one kind. */
struct openapi_operation {
    const char *path; /* "/admin/v1/teams/{name}" */
    const char *kind; /* NULL if the route has no @. */
    const struct api_row *route;
};

struct openapi {
    struct arena arena;
    struct jsonw w;
    struct openapi_operation *operations;
    size_t n;
    const char *kind; /* What @ stands for in a type. */
};

static const struct openapi_shape {
    const char *name, *description, *fields;
} openapi_shapes[] = {
#define SHAPE(name, description, fields) {#name, description, fields},
#include "node/admin/describe/shapes.def"
#undef SHAPE
};

/* --- schemas --- */

static void openapi_ref(struct openapi *o, struct slice name)
{
    jsonw_obj(&o->w);
    jsonw_kstr(&o->w, "$ref", arena_join(&o->arena, SLICE("#/components/schemas/"), name));
    jsonw_obj_end(&o->w);
}

static void openapi_raw(struct openapi *o, const char *key, const char *json)
{
    jsonw_key(&o->w, key);
    jsonw_raw(&o->w, slice_str(json));
}

static void openapi_type(struct openapi *o, struct slice type);

/* Writes @type if it is one that only responses have. */
static bool openapi_response_type(struct openapi *o, struct slice type)
{
    const bool is_list = type.p[type.n - 1] == ']';

    if (type.p[0] == '@' && !is_list) {
        openapi_ref(
            o, slice_str(arena_printf(&o->arena, "%s%.*s", o->kind, (int)type.n - 1, type.p + 1)));
    } else if (is_list) {
        jsonw_obj(&o->w);
        jsonw_kstr(&o->w, "type", "array");
        jsonw_key(&o->w, "items");
        openapi_type(o, slice_of(type.p, type.n - 2));
        jsonw_obj_end(&o->w);
    } else if (slice_ends(type, SLICE("|null"))) {
        jsonw_obj(&o->w);
        jsonw_karr(&o->w, "anyOf");
        openapi_type(o, slice_of(type.p, type.n - strlen("|null")));
        openapi_type(o, SLICE("null"));
        jsonw_arr_end(&o->w);
        jsonw_obj_end(&o->w);
    } else {
        return false;
    }
    return true;
}

static void openapi_type(struct openapi *o, struct slice type)
{
    bool is_enum = slice_find(type, '|') < type.n;
    uint64_t min, max;

    if (openapi_response_type(o, type)) {
        return;
    }
    if (!is_enum && isupper((unsigned char)type.p[0])) {
        openapi_ref(o,
                    input_word(SLICE("Variants|Categories"), type).n > 0 ? SLICE("Objects") : type);
        return;
    }
    jsonw_obj(&o->w);
    if (input_range(type, &min, &max)) {
        jsonw_kstr(&o->w, "type", "integer");
        jsonw_ku64(&o->w, "minimum", min);
        jsonw_ku64(&o->w, "maximum", max);
    } else if (is_enum || input_word(SLICE("text|duration"), type).n > 0) {
        jsonw_kstr(&o->w, "type", "string");
    } else if (!slice_eq(type, SLICE("any"))) {
        jsonw_kslice(&o->w, "type", type);
    }
    if (is_enum) {
        jsonw_karr(&o->w, "enum");
        while (type.n > 0) {
            jsonw_slice(&o->w, split_next(&type, '|'));
        }
        jsonw_arr_end(&o->w);
    }
    jsonw_obj_end(&o->w);
}

/* @description may be NULL. */
static void openapi_object(struct openapi *o, const char *description, const char *fields)
{
    const struct slice all = slice_str(fields != NULL ? fields : "");
    struct api_field f;

    jsonw_obj(&o->w);
    jsonw_kstr(&o->w, "type", "object");
    if (description != NULL) {
        jsonw_kstr(&o->w, "description", description);
    }
    if (slice_search(all, SLICE("tag.*")) < all.n) {
        openapi_raw(o, "patternProperties", "{\"^tag[.:]\":{\"type\":\"string\"}}");
    }
    jsonw_kobj(&o->w, "properties");
    for (struct slice rest = all; input_next_field(&rest, &f);) {
        if (!slice_eq(f.name, SLICE("tag.*"))) {
            jsonw_key_slice(&o->w, f.name);
            openapi_type(o, f.type);
        }
    }
    jsonw_obj_end(&o->w);
    jsonw_karr(&o->w, "required");
    for (struct slice rest = all; input_next_field(&rest, &f);) {
        if (input_has_mark(&f, '!')) {
            jsonw_slice(&o->w, f.name);
        }
    }
    jsonw_arr_end(&o->w);
    jsonw_obj_end(&o->w);
}

/* The elements of `resources` in POST apply. */
static void openapi_declarations(struct openapi *o)
{
    struct jsonw *w = &o->w;

    jsonw_kobj(w, "Declarations");
    jsonw_kstr(w, "type", "array");
    jsonw_kobj(w, "items");
    jsonw_karr(w, "oneOf");
    for (int k = 0; k < KIND_N_; k++) {
        const struct slice kind = slice_str(kind_name((enum kind)k));
        jsonw_obj(w);
        jsonw_kstr(w, "type", "object");
        openapi_raw(o, "required", "[\"kind\",\"name\",\"spec\"]");
        jsonw_kobj(w, "properties");
        jsonw_kraw(w, "kind", jsonw_single(&o->arena, "const", kind));
        openapi_raw(o, "name", "{\"type\":\"string\"}");
        openapi_raw(o, "if_revision", "{\"type\":\"integer\"}");
        jsonw_key(w, "spec");
        openapi_ref(o, kind);
        jsonw_obj_end(w);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

static void openapi_schemas(struct openapi *o)
{
    static const struct field key_rows[] = {
        {"name", FIELD_TEXT, .doc = "The key's public id. By default one is generated."},
        {"budget", FIELD_MAP, .doc = "The spec of a budget for this key alone, without match."},
        {"limit", FIELD_MAP, .doc = "The spec of a rate limit for this key alone, without match."}};
    static const struct field_table key_extra = {FIELD_ROWS(key_rows)};
    static const struct field value_rows[] = {
        {"of", FIELD_TEXT,
         .doc = "Set by Quorate in a resource that `each` has created: its parent."}};
    static const struct field_table value_extra = {FIELD_ROWS(value_rows)};

    jsonw_kobj(&o->w, "schemas");
    for (int k = 0; k < KIND_N_; k++) {
        o->kind = kind_name((enum kind)k);
        jsonw_key(&o->w, o->kind);
        schema_write(&o->w, kind_table((enum kind)k),
                     k == KIND_BUDGET || k == KIND_LIMIT ? &value_extra : NULL);
        jsonw_key(&o->w, arena_printf(&o->arena, "%s_resource", o->kind));
        /* Nodes keep their own notes in the spec of an object. */
        openapi_object(
            o, NULL,
            arena_printf(
                &o->arena,
                "kind! name! spec:%s! revision:integer! read_only:boolean warnings:Strings%s%s%s",
                k == KIND_OBJECT ? "object" : "@", k == KIND_KEY ? " created_by:string|null" : "",
                k == KIND_TEAM ? " quotas:Quotas" : "",
                field_is_word("key provider webhook evaluator", slice_str(o->kind))
                    ? " status:Status"
                    : ""));
    }
    jsonw_key(&o->w, "NewKey");
    schema_write(&o->w, kind_table(KIND_KEY), &key_extra);
    openapi_declarations(o);
    for (const struct openapi_shape *s = openapi_shapes;
         s < openapi_shapes + ARRAY_LEN(openapi_shapes); s++) {
        jsonw_key(&o->w, s->name);
        openapi_object(o, s->description, s->fields);
    }
    openapi_raw(
        o, "Amount",
        "{\"type\":\"string\",\"pattern\":\"^-?[0-9]+([.][0-9]+)?$\","
        "\"description\":\"An exact decimal. It is in the object's `unit`, or else in USD.\"}");
    openapi_raw(o, "Time", "{\"type\":\"string\",\"format\":\"date-time\"}");
    jsonw_key(&o->w, "Deletions");
    openapi_type(o, SLICE("Deletion[]"));
    openapi_raw(o, "Objects", "{\"type\":\"array\",\"items\":{\"type\":\"object\"}}");
    openapi_raw(o, "Strings", "{\"type\":\"array\",\"items\":{\"type\":\"string\"}}");
    openapi_raw(o, "PageSize", "{\"type\":\"integer\",\"minimum\":1,\"maximum\":10000}");
    jsonw_obj_end(&o->w);
}

/* --- operations --- */

static void openapi_parameter(struct openapi *o, const char *in, const struct api_field *f)
{
    jsonw_obj(&o->w);
    jsonw_kslice(&o->w, "name", f->name);
    jsonw_kstr(&o->w, "in", in);
    jsonw_kbool(&o->w, "required", input_has_mark(f, '!'));
    jsonw_key(&o->w, "schema");
    openapi_type(o, f->type);
    jsonw_obj_end(&o->w);
}

static void openapi_parameters(struct openapi *o, const struct openapi_operation *op)
{
    const struct api_row *d = op->route;
    struct api_field f = {SLICE("name"), slice_str(d->names != NULL ? d->names : "string"),
                          SLICE("!")};

    jsonw_karr(&o->w, "parameters");
    if (strchr(op->route->path, '*') != NULL) {
        openapi_parameter(o, "path", &f);
    }
    for (struct slice rest = slice_str(d->query != NULL ? d->query : "");
         input_next_field(&rest, &f);) {
        if (!input_has_mark(&f, '-')) {
            openapi_parameter(o, "query", &f);
        }
    }
    if ((d->flags & API_PREVIEWS) != 0) {
        openapi_parameter(o, "query",
                          &(struct api_field){SLICE("dry_run"), SLICE("boolean"), SLICE("")});
    }
    for (struct slice rest = slice_str(d->headers != NULL ? d->headers : "");
         input_next_field(&rest, &f);) {
        openapi_parameter(o, "header", &f);
    }
    jsonw_arr_end(&o->w);
}

/* Writes `content`: JSON by @schema or else by @fields, and @other if it is not NULL. */
static void openapi_content(struct openapi *o, const char *schema, const char *fields,
                            const char *other)
{
    jsonw_kobj(&o->w, "content");
    if (other != NULL) {
        openapi_raw(o, other, "{}");
    }
    if (other == NULL || fields != NULL) {
        jsonw_kobj(&o->w, "application/json");
        jsonw_key(&o->w, "schema");
        if (schema != NULL) {
            openapi_type(o, slice_str(schema));
        } else {
            openapi_object(o, NULL, fields);
        }
        jsonw_obj_end(&o->w);
    }
    jsonw_obj_end(&o->w);
}

static void openapi_body(struct openapi *o, const struct openapi_operation *op)
{
    const struct api_row *d = op->route;
    const char *method = op->route->method;

    if (strcmp(method, "GET") == 0 || (strcmp(method, "DELETE") == 0 && d->body == NULL)) {
        return;
    }
    jsonw_kobj(&o->w, "requestBody");
    jsonw_kbool(&o->w, "required",
                strcmp(method, "PUT") == 0 || strcmp(method, "PATCH") == 0 ||
                    (d->body != NULL && strchr(d->body, '!') != NULL));
    openapi_content(o, d->schema, d->body, NULL);
    jsonw_obj_end(&o->w);
}

static void openapi_responses(struct openapi *o, const struct api_row *d)
{
    const char *error =
        arena_printf(&o->arena, "#/components/responses/%s", d->error != NULL ? d->error : "Error");
    const struct slice ref = jsonw_single(&o->arena, "$ref", slice_str(error));

    jsonw_kobj(&o->w, "responses");
    jsonw_kobj(&o->w, "2XX");
    jsonw_kstr(&o->w, "description", "Success.");
    openapi_content(o, d->result, d->returns, d->media);
    jsonw_obj_end(&o->w);
    jsonw_kraw(&o->w, "4XX", ref);
    jsonw_kraw(&o->w, "5XX", ref);
    jsonw_obj_end(&o->w);
}

/* Keeps the lower-case letters of @text, with one underscore between words. */
static const char *openapi_identifier(struct openapi *o, const char *text)
{
    char *id = arena_zalloc(&o->arena, strlen(text) + 1);
    size_t n = 0;

    for (bool is_gap = false; *text != 0; text++) {
        if (isalnum((unsigned char)*text)) {
            if (is_gap) {
                id[n++] = '_';
            }
            id[n++] = (char)tolower((unsigned char)*text);
        }
        is_gap = !isalnum((unsigned char)*text);
    }
    return id;
}

static void openapi_operation(struct openapi *o, const struct openapi_operation *op)
{
    const char *method = op->route->method, *path = op->path + strlen("/admin/v1/");

    o->kind = op->kind;
    jsonw_kobj(&o->w, openapi_identifier(o, method));
    jsonw_kstr(&o->w, "operationId",
               openapi_identifier(o, arena_printf(&o->arena, "%s %s", method, path)));
    jsonw_kstr(&o->w, "description", op->route->description);
    jsonw_karr(&o->w, "tags");
    jsonw_slice(&o->w, slice_of(path, strcspn(path, "/.")));
    jsonw_arr_end(&o->w);
    openapi_parameters(o, op);
    openapi_body(o, op);
    openapi_responses(o, op->route);
    jsonw_obj_end(&o->w);
}

/* --- paths --- */

/* @kind is ignored unless the route has an @. */
static void openapi_add(struct openapi *o, const struct api_row *route, enum kind kind)
{
    const bool has_kind = route->path[0] == '@';
    const char *rest = route->path + has_kind, *star = rest + strcspn(rest, "*");
    struct openapi_operation op = {
        .path =
            arena_printf(&o->arena, "/admin/v1/%s%.*s%s%s", has_kind ? kind_plural(kind) : "",
                         (int)(star - rest), rest, *star != 0 ? "{name}" : "", star + (*star != 0)),
        .kind = has_kind ? kind_name(kind) : NULL,
        .route = route};

    for (size_t i = 0; i < o->n; i++) { /* As in the dispatcher, the first match wins. */
        if (strcmp(o->operations[i].path, op.path) == 0 &&
            strcmp(o->operations[i].route->method, route->method) == 0) {
            return;
        }
    }
    o->operations[o->n++] = op;
}

static void openapi_paths(struct openapi *o)
{
    jsonw_kobj(&o->w, "paths");
    for (size_t i = 0; i < o->n; i++) {
        const char *path = o->operations[i].path;
        if (path == NULL) {
            continue;
        }
        jsonw_kobj(&o->w, path);
        for (size_t k = i; k < o->n; k++) {
            if (o->operations[k].path != NULL && strcmp(o->operations[k].path, path) == 0) {
                openapi_operation(o, &o->operations[k]);
                o->operations[k].path = NULL; /* It has been written. */
            }
        }
        jsonw_obj_end(&o->w);
    }
    jsonw_obj_end(&o->w);
}

static void openapi_components(struct openapi *o)
{
    jsonw_kobj(&o->w, "components");
    openapi_raw(o, "securitySchemes", "{\"token\":{\"type\":\"http\",\"scheme\":\"bearer\"}}");
    openapi_raw(o, "responses",
                "{\"Error\":{\"description\":\"An error. Test its code, not its message.\","
                "\"content\":{\"application/json\":{\"schema\":"
                "{\"$ref\":\"#/components/schemas/Error\"}}}},"
                "\"ScimError\":{\"description\":\"An error of SCIM, or of authentication.\","
                "\"content\":{\"application/scim+json\":{},\"application/json\":{}}}}");
    openapi_schemas(o);
    jsonw_obj_end(&o->w);
}

void openapi_write(const struct api_row *routes, size_t n, const char *version, struct buf *out)
{
    struct openapi o = {.n = 0};

    arena_init(&o.arena, NULL);
    o.operations = arena_zalloc(&o.arena, n * KIND_N_ * sizeof *o.operations);
    for (size_t i = 0; i < n; i++) {
        for (int k = 0; k < (routes[i].path[0] == '@' ? KIND_N_ : 1); k++) {
            openapi_add(&o, &routes[i], (enum kind)k);
        }
    }
    jsonw_init_obj(&o.w, out);
    jsonw_kstr(&o.w, "openapi", "3.1.0");
    jsonw_kobj(&o.w, "info");
    jsonw_kstr(&o.w, "title", "Quorate admin API");
    jsonw_kstr(&o.w, "version", version);
    jsonw_obj_end(&o.w);
    openapi_raw(&o, "security", "[{\"token\":[]}]");
    openapi_paths(&o);
    openapi_components(&o);
    jsonw_obj_end(&o.w);
    arena_deinit(&o.arena);
}
