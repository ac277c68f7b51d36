/* Writes rows as JSON. The admin API has the members of Langfuse's API, in snake case. */
#include "node/telemetry/annotations/annotations_i.h"
#include "node/telemetry/formats/score_config.h"

struct writer {
    struct jsonw *w;
    const struct annotations_call *call;
};

struct annotations_name annotations_name(const struct annotations_call *c, const char *camel)
{
    struct annotations_name name = {{0}};
    size_t n = 0;

    for (; *camel != 0 && n + 2 < sizeof name.text; camel++) {
        if (c->is_admin && *camel >= 'A' && *camel <= 'Z') {
            name.text[n++] = '_';
            name.text[n++] = (char)(*camel - 'A' + 'a');
        } else {
            name.text[n++] = *camel;
        }
    }
    return name;
}

static void write_key(const struct writer *o, const char *key)
{
    const struct annotations_name name = annotations_name(o->call, key);

    jsonw_key(o->w, name.text);
}

static void write_text(const struct writer *o, const char *key, struct slice v)
{
    write_key(o, key);
    if (v.n > 0) {
        jsonw_slice(o->w, v);
    } else {
        jsonw_null(o->w);
    }
}

static void write_number(const struct writer *o, const char *key, struct slice v)
{
    write_key(o, key);
    jsonw_raw(o->w, v.n > 0 ? v : SLICE("null"));
}

static void write_time(const struct writer *o, const char *key, uint64_t at_us)
{
    const struct annotations_name name = annotations_name(o->call, key);

    row_json_time(o->w, name.text, at_us);
}

/* Phoenix's categories need no number, so their position stands in for it. */
static void write_categories(const struct writer *o, const struct score_category *v, size_t n)
{
    write_key(o, "categories");
    if (n == 0) {
        jsonw_null(o->w);
        return;
    }
    jsonw_arr(o->w);
    for (size_t i = 0; i < n; i++) {
        char position[SLICE_U64_BYTES];

        jsonw_obj(o->w);
        write_text(o, "label", v[i].label);
        write_number(o, "value", v[i].value.n > 0 ? v[i].value : slice_u64(i, position));
        jsonw_obj_end(o->w);
    }
    jsonw_arr_end(o->w);
}

static void write_config(const struct writer *o, const struct row *r)
{
    const struct score_category booleans[] = {{SLICE("True"), SLICE("1")},
                                              {SLICE("False"), SLICE("0")}};
    struct score_config config;
    struct arena a;

    arena_init(&a, NULL);
    score_config_of(r, &a, &config);
    write_text(o, "name", config.name);
    write_text(o, "dataType", config.type);
    write_text(o, "description", config.description);
    write_key(o, "isArchived");
    jsonw_bool(o->w, config.archived);
    write_number(o, "minValue", config.min);
    write_number(o, "maxValue", config.max);
    if (slice_eq(config.type, SLICE("BOOLEAN"))) {
        write_categories(o, booleans, 2);
    } else {
        write_categories(o, config.categories, config.n_categories);
    }
    arena_deinit(&a);
}

static void write_queue(const struct writer *o, const struct row *r)
{
    yyjson_doc *doc = NULL;
    yyjson_val *meta = json_parse(r->meta, &doc, NULL) == 0 ? yyjson_doc_get_root(doc) : NULL;
    yyjson_val *configs = yyjson_obj_get(meta, "configs"), *one;
    size_t i, n;

    write_text(o, "name", r->name);
    write_text(o, "description", json_slice(yyjson_obj_get(meta, "description")));
    write_key(o, "scoreConfigIds");
    jsonw_arr(o->w);
    yyjson_arr_foreach(configs, i, n, one)
    {
        jsonw_slice(o->w, json_slice(one));
    }
    jsonw_arr_end(o->w);
    yyjson_doc_free(doc);
}

static void write_item(const struct writer *o, const struct row *r)
{
    write_text(o, "status", r->code);
    if (slice_eq(r->code, SLICE("COMPLETED"))) {
        write_time(o, "completedAt", r->end_us);
    } else {
        write_text(o, "completedAt", SLICE(""));
    }
}

void annotations_write(struct jsonw *w, const struct annotations_call *c, const struct row *r)
{
    const struct writer o = {w, c};

    write_text(&o, "id", r->id);
    write_text(&o, c->is_admin ? "team" : "projectId", r->team);
    write_time(&o, "createdAt", r->at_us);
    write_time(&o, "updatedAt", r->seen_us);
    if (r->kind == ROW_QUEUE_ITEM || r->kind == ROW_ASSIGNMENT) {
        write_text(&o, "queueId", r->queue);
    }
    if (r->kind == ROW_QUEUE_ITEM || r->kind == ROW_COMMENT) {
        write_text(&o, "objectType", r->model_asked);
        write_text(&o, "objectId", r->trace);
    }
    if (r->kind == ROW_SCORE_CONFIG) {
        write_config(&o, r);
    } else if (r->kind == ROW_QUEUE) {
        write_queue(&o, r);
    } else if (r->kind == ROW_QUEUE_ITEM) {
        write_item(&o, r);
    } else if (r->kind == ROW_ASSIGNMENT) {
        write_text(&o, "userId", r->name);
    } else if (r->kind == ROW_DOCUMENT) {
        write_text(&o, "name", r->name);
        write_text(&o, "screen", r->identifier);
        write_text(&o, "params", r->output);
        write_text(&o, "author", r->author);
    } else if (r->kind == ROW_COMMENT) {
        write_text(&o, "content", r->output);
        write_text(&o, "authorUserId", r->author);
    }
}
