/* Phoenix's annotation configs, which are Langfuse's score configs, and their assignment to
 * projects. The bounds of a freeform config, which Langfuse lacks, are JSON in `input`. */
#include "base/jsonw.h"
#include "node/endpoints/observability/phoenix/phoenix.h"
#include "node/telemetry/formats/score_config.h"

struct configs_call {
    struct data_rows all, links;
    struct row project;
    sdk_fn then;
};

static const char *const config_bounds[] = {"threshold", "lower_bound", "upper_bound"};

/* --- the format --- */

static void config_write_values(struct jsonw *w, const struct score_config *c)
{
    struct score_category booleans[] = {{SLICE("True"), SLICE("1")}, {SLICE("False"), SLICE("0")}};
    const struct score_category *v = c->n_categories > 0 ? c->categories : booleans;

    jsonw_key(w, "values");
    jsonw_arr(w);
    for (size_t i = 0; i < (c->n_categories > 0 ? c->n_categories : ARRAY_LEN(booleans)); i++) {
        jsonw_obj(w);
        jsonw_kslice(w, "label", v[i].label);
        sdk_write_raw(w, "score", v[i].value, "null");
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}

static void config_write(struct sdk_request *t, struct jsonw *w, const struct row *r)
{
    const bool freeform = slice_eq(r->model_asked, SLICE("TEXT"));
    const bool continuous = slice_eq(r->model_asked, SLICE("NUMERIC"));
    struct score_config c;

    score_config_of(r, t->req->arena, &c);
    jsonw_obj(w);
    phoenix_write_id(w, "id", "AnnotationConfig", r->id);
    jsonw_kslice(w, "name", c.name);
    jsonw_kstr(w, "type", freeform ? "FREEFORM" : continuous ? "CONTINUOUS" : "CATEGORICAL");
    sdk_write_optional(w, "description", c.description);
    sdk_write_optional(w, "optimization_direction",
                       c.direction.n > 0 || freeform ? c.direction : SLICE("NONE"));
    if (continuous) {
        sdk_write_raw(w, "lower_bound", c.min, "null");
        sdk_write_raw(w, "upper_bound", c.max, "null");
    } else if (!freeform) {
        config_write_values(w, &c);
    }
    for (size_t i = 0; freeform && i < ARRAY_LEN(config_bounds); i++) {
        phoenix_write_member(w, &(struct row){.meta = r->input}, config_bounds[i], "null");
    }
    jsonw_obj_end(w);
}

static const char *config_read_bounds(struct sdk_request *t, yyjson_val *body, struct row *r)
{
    struct slice v[ARRAY_LEN(config_bounds)];
    struct jsonw_object o;
    struct jsonw *w;

    for (size_t i = 0; i < ARRAY_LEN(config_bounds); i++) {
        v[i] = sdk_value(t, body, config_bounds[i]);
        if (v[i].n > 64 || (v[i].n > 0 && !span_is_json(v[i], YYJSON_TYPE_RAW))) {
            return "threshold, lower_bound and upper_bound must be numbers.";
        }
        v[i] = v[i].n > 0 ? v[i] : SLICE("null");
    }
    w = jsonw_begin(&o);
    for (size_t i = 0; i < ARRAY_LEN(config_bounds); i++) {
        jsonw_kraw(w, config_bounds[i], v[i]);
    }
    r->input = jsonw_finish(&o, t->req->arena);
    return NULL;
}

/* Returns what is wrong with @body, or NULL. */
static const char *config_read(struct sdk_request *t, yyjson_val *body, struct row *r)
{
    yyjson_val *type = yyjson_obj_get(body, "type"), *values = yyjson_obj_get(body, "values"), *one;
    struct score_config c = {.name = sdk_text(t, body, "name"),
                             .type = yyjson_equals_str(type, "CATEGORICAL")  ? SLICE("CATEGORICAL")
                                     : yyjson_equals_str(type, "CONTINUOUS") ? SLICE("NUMERIC")
                                                                             : SLICE("TEXT"),
                             .description = sdk_text(t, body, "description"),
                             .direction = sdk_text(t, body, "optimization_direction")};
    struct errmsg err;
    size_t i, n;

    if (slice_eq(c.type, SLICE("TEXT")) && !yyjson_equals_str(type, "FREEFORM")) {
        return "type: expected CATEGORICAL, CONTINUOUS or FREEFORM.";
    }
    if (c.direction.n > 0 && !slice_eq(c.direction, SLICE("MINIMIZE")) &&
        !slice_eq(c.direction, SLICE("MAXIMIZE")) && !slice_eq(c.direction, SLICE("NONE"))) {
        return "optimization_direction: expected MINIMIZE, MAXIMIZE or NONE.";
    }
    if (slice_eq(c.name, SLICE("note"))) {
        return "name: \"note\" is reserved for notes.";
    }
    if (slice_eq(c.type, SLICE("NUMERIC"))) {
        c.min = sdk_value(t, body, "lower_bound");
        c.max = sdk_value(t, body, "upper_bound");
    }
    c.categories = arena_alloc(t->req->arena, (yyjson_arr_size(values) + 1) * sizeof *c.categories);
    yyjson_arr_foreach(values, i, n, one)
    {
        c.categories[c.n_categories++] =
            (struct score_category){sdk_text(t, one, "label"), sdk_value(t, one, "score")};
    }
    if (score_config_store(&c, t->req->arena, r, &err) != 0) {
        return arena_strdup(t->req->arena, slice_str(err.text));
    }
    return config_read_bounds(t, body, r);
}

/* --- configs --- */

/* Langfuse archives a config where Phoenix deletes it. */
static enum step_result configs_on_loaded(struct sdk_request *t)
{
    struct configs_call *c = t->ctx;
    struct score_config config;
    size_t n = 0;

    for (size_t i = 0; i < c->all.n; i++) {
        score_config_of(&c->all.v[i], t->req->arena, &config);
        c->all.v[n] = c->all.v[i];
        c->all.v[n].identifier = c->all.v[n].id;
        n += !config.archived;
    }
    c->all.n = n;
    phoenix_oldest_first(c->all.v, n);
    return c->then(t);
}

static enum step_result configs_read(struct sdk_request *t)
{
    struct configs_call *c = t->ctx;
    struct buf query;

    if (!phoenix_has_documents(t)) {
        return c->then(t);
    }
    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "&kind=score_config");
    sdk_query_add(&query, "dataset", SLICE(ROW_ANNOTATIONS));
    return data_load(t, &query, &c->all, configs_on_loaded);
}

static struct configs_call *configs_call_new(struct sdk_request *t, sdk_fn then)
{
    struct configs_call *c = t->ctx = arena_zalloc(t->req->arena, sizeof *c);

    c->then = then;
    return c;
}

static enum step_result configs_load(struct sdk_request *t, sdk_fn then)
{
    (void)configs_call_new(t, then);
    return configs_read(t);
}

/* Takes an id or a name. Returns NULL after req_fail(). */
static struct row *config_named(struct sdk_request *t, struct slice name)
{
    const struct configs_call *c = t->ctx;
    struct row *r = phoenix_by_key(&c->all, phoenix_id_of(t, name, "AnnotationConfig"));

    r = r != NULL ? r : phoenix_by_name(&c->all, name);
    if (r == NULL) {
        (void)phoenix_missing(t, "Annotation config", name);
    }
    return r;
}

static enum step_result configs_respond(struct sdk_request *t)
{
    const struct configs_call *c = t->ctx;

    return phoenix_respond_page(t, c->all.v, c->all.n, config_write);
}

static enum step_result phoenix_configs(struct sdk_request *t)
{
    return sdk_params_known(t, "cursor limit") ? configs_load(t, configs_respond) : STEP_REFUSED;
}

static enum step_result config_respond(struct sdk_request *t)
{
    const struct row *r = config_named(t, t->params[0]);

    return r != NULL ? phoenix_respond(t, r, config_write) : STEP_REFUSED;
}

static enum step_result phoenix_config(struct sdk_request *t)
{
    return configs_load(t, config_respond);
}

static enum step_result config_store(struct sdk_request *t)
{
    const struct row *old = t->params[0].n > 0 ? config_named(t, t->params[0]) : NULL, *same;
    const struct configs_call *c = t->ctx;
    const char *fault;
    struct ingest *k;
    struct row r;
    char id[25];

    if ((t->params[0].n > 0 && old == NULL) || sdk_body(t) == NULL) {
        return STEP_REFUSED;
    }
    ingest_row_template(t->req, &r);
    data_id(t, id);
    r.id = old != NULL ? old->id : slice_str(id);
    r.trace = old != NULL ? old->trace : SLICE("");
    r.at_us = old != NULL ? old->at_us : r.seen_us;
    if ((fault = config_read(t, sdk_body(t), &r)) != NULL) {
        return phoenix_invalid(t, fault);
    }
    same = phoenix_by_name(&c->all, r.name);
    if (same != NULL && (old == NULL || !slice_eq(old->name, r.name))) {
        return req_fail(t->req, 409, "invalid_request",
                        "An annotation config has this name already.");
    }
    k = sdk_ingest_new(t);
    row_add(&k->write.rows, &r);
    return phoenix_store(t, k, &r, config_write);
}

static enum step_result phoenix_config_put(struct sdk_request *t)
{
    return configs_load(t, config_store);
}

static enum step_result config_remove(struct sdk_request *t)
{
    const struct row *r = config_named(t, t->params[0]);
    const struct configs_call *c = t->ctx;
    struct ingest *k;

    if (r == NULL) {
        return STEP_REFUSED;
    }
    k = sdk_ingest_new(t);
    phoenix_remove(&k->write.rows, r);
    for (size_t i = 0; i < c->links.n; i++) {
        if (slice_eq(c->links.v[i].parent, r->id)) {
            phoenix_remove(&k->write.rows, &c->links.v[i]);
        }
    }
    return phoenix_store(t, k, r, config_write);
}

static enum step_result configs_read_links(struct sdk_request *t)
{
    struct configs_call *c = t->ctx;

    return phoenix_documents(t, SLICE(""), PHOENIX_PROJECT_CONFIG, &c->links, configs_read);
}

static enum step_result phoenix_config_gone(struct sdk_request *t)
{
    (void)configs_call_new(t, config_remove);
    return configs_read_links(t);
}

/* --- the configs of a project --- */

static enum step_result assigned_load(struct sdk_request *t, sdk_fn then)
{
    struct configs_call *c = configs_call_new(t, then);

    return phoenix_project_find(t, phoenix_id_of(t, t->params[0], "Project"), &c->project,
                                configs_read_links);
}

static enum step_result assigned_respond(struct sdk_request *t)
{
    struct configs_call *c = t->ctx;

    phoenix_keep_linked(&c->all, &c->links, c->project.identifier);
    return configs_respond(t);
}

static enum step_result phoenix_assigned(struct sdk_request *t)
{
    return sdk_params_known(t, "cursor limit") ? assigned_load(t, assigned_respond) : STEP_REFUSED;
}

static void assigned_write(struct sdk_request *t, struct jsonw *w, const struct row *unused)
{
    const struct configs_call *c = t->ctx;

    (void)unused;
    jsonw_arr(w);
    for (size_t i = 0; i < c->all.n; i++) {
        config_write(t, w, &c->all.v[i]);
    }
    jsonw_arr_end(w);
    sdk_write_optional(w, "next_cursor", SLICE(""));
}

static enum step_result assigned_replace(struct sdk_request *t)
{
    struct configs_call *c = t->ctx;
    const struct row like =
        phoenix_document(t, SLICE(""), PHOENIX_PROJECT_CONFIG, c->project.identifier);
    struct sdk_filter ids;
    struct ingest *k;

    if (!phoenix_ids(t, "annotation_config_ids", "AnnotationConfig", &ids)) {
        return STEP_REFUSED;
    }
    if (!yyjson_is_arr(yyjson_obj_get(sdk_body(t), "annotation_config_ids"))) {
        return phoenix_invalid(t, "annotation_config_ids is required.");
    }
    k = phoenix_relink(t, &c->all, &c->links, &like, ids);
    return k != NULL ? phoenix_store(t, k, NULL, assigned_write) : STEP_REFUSED;
}

static enum step_result phoenix_assigned_put(struct sdk_request *t)
{
    return assigned_load(t, assigned_replace);
}

static enum step_result assigned_change(struct sdk_request *t, bool add)
{
    const struct row *r = config_named(t, t->params[1]);
    const struct configs_call *c = t->ctx;
    struct ingest *k;
    struct row link;

    if (r == NULL) {
        return STEP_REFUSED;
    }
    link = phoenix_link(t, SLICE(""), PHOENIX_PROJECT_CONFIG, c->project.identifier, r->id);
    k = sdk_ingest_new(t);
    (add ? row_add : phoenix_remove)(&k->write.rows, &link);
    return phoenix_store(t, k, r, add ? config_write : NULL);
}

static enum step_result assigned_add(struct sdk_request *t)
{
    return assigned_change(t, true);
}

static enum step_result assigned_remove(struct sdk_request *t)
{
    return assigned_change(t, false);
}

static enum step_result phoenix_assign(struct sdk_request *t)
{
    return assigned_load(t, assigned_add);
}

static enum step_result phoenix_unassign(struct sdk_request *t)
{
    return assigned_load(t, assigned_remove);
}

SDK_HANDLER(phoenix_configs, SDK_NEEDS_STORE);
SDK_HANDLER(phoenix_config, SDK_NEEDS_STORE);
SDK_HANDLER(phoenix_config_put, SDK_NEEDS_STORE);
SDK_HANDLER(phoenix_config_gone, SDK_NEEDS_STORE);
SDK_HANDLER(phoenix_assigned, SDK_NEEDS_STORE);
SDK_HANDLER(phoenix_assigned_put, SDK_NEEDS_STORE);
SDK_HANDLER(phoenix_assign, SDK_NEEDS_STORE);
SDK_HANDLER(phoenix_unassign, SDK_NEEDS_STORE);
