/* Turns the body of a request into a row. A member that is absent keeps its stored value. */
#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "node/telemetry/annotations/annotations_i.h"
#include "node/telemetry/formats/score_config.h"
#include "node/telemetry/formats/span.h"
#include "node/telemetry/formats/url_params.h"

#define READ_NAME_BYTES 255
#define READ_TEXT_BYTES 20000 /* Langfuse allows 5,000 characters. */

struct reader {
    struct annotations_call *call;
    struct row *row;
    yyjson_val *body;
    struct slice known; /* The members that have been looked for. */
};

void annotations_fail(struct annotations_call *c, int http, const char *fmt, ...)
{
    va_list args;

    if (c->http != 200) {
        return;
    }
    c->http = http;
    c->code = http == 404   ? "not_found"
              : http == 403 ? "quota_exceeded"
              : http == 503 ? "overloaded"
                            : "invalid_request";
    va_start(args, fmt);
    (void)vsnprintf(c->err.text, sizeof c->err.text, fmt, args);
    va_end(args);
}

struct slice annotations_word(struct annotations_call *c, const char *key, struct slice given,
                              const char *words)
{
    const struct annotations_name name = annotations_name(c, key);
    struct slice rest = slice_str(words);

    for (struct slice word = scan_word(&rest); word.n > 0; word = scan_word(&rest)) {
        if (slice_ieq(word, given)) {
            return word;
        }
    }
    if (given.n > 0) {
        annotations_fail(c, 400, "%s: expected one of %s.", name.text, words);
    }
    return SLICE("");
}

/* --- members --- */

static void read_refuse(struct reader *r, const char *key, const char *expected)
{
    const struct annotations_name name = annotations_name(r->call, key);

    annotations_fail(r->call, 400, "%s: expected %s.", name.text, expected);
}

/* Returns NULL if the member is absent or null. */
static yyjson_val *read_member(struct reader *r, const char *key)
{
    const struct annotations_name name = annotations_name(r->call, key);
    yyjson_val *v = yyjson_obj_get(r->body, name.text);

    r->known = slice_str(arena_printf(&r->call->arena, "%.*s %s", SLICE_FMT(r->known), name.text));
    return yyjson_is_null(v) ? NULL : v;
}

static void read_text(struct reader *r, const char *key, size_t max, struct slice *to)
{
    yyjson_val *v = read_member(r, key);

    if (v != NULL && (!yyjson_is_str(v) || yyjson_get_len(v) > max)) {
        read_refuse(r, key, arena_printf(&r->call->arena, "a string of at most %zu bytes", max));
    } else if (v != NULL) {
        *to = arena_slice(&r->call->arena, json_slice(v));
    }
}

static void read_required(struct reader *r, const char *key, size_t max, struct slice *to)
{
    read_text(r, key, max, to);
    if (to->n == 0) {
        read_refuse(r, key, "a value");
    }
}

static void read_word(struct reader *r, const char *key, const char *words, struct slice *to)
{
    read_required(r, key, READ_NAME_BYTES, to);
    *to = annotations_word(r->call, key, *to, words);
}

static void read_number(struct reader *r, const char *key, struct slice *to)
{
    yyjson_val *v = read_member(r, key);

    if (v != NULL && !yyjson_is_raw(v)) {
        read_refuse(r, key, "a number");
    } else if (v != NULL) {
        *to = arena_slice(&r->call->arena, span_number(v));
    }
}

/* --- score configs --- */

static void read_categories(struct reader *r, struct score_config *config)
{
    yyjson_val *list = read_member(r, "categories"), *one;
    size_t i, n;

    if (list == NULL) {
        return;
    }
    config->categories =
        arena_alloc(&r->call->arena, (yyjson_arr_size(list) + 1) * sizeof *config->categories);
    config->n_categories = 0;
    yyjson_arr_foreach(list, i, n, one)
    {
        yyjson_val *value = yyjson_obj_get(one, "value");
        if (yyjson_is_raw(value)) {
            config->categories[config->n_categories++] = (struct score_category){
                json_slice(yyjson_obj_get(one, "label")), span_number(value)};
        }
    }
    if (!yyjson_is_arr(list) || config->n_categories != n) {
        read_refuse(r, "categories", "a list of objects with a label and a numeric value");
    }
}

static void read_config(struct reader *r)
{
    yyjson_val *archived = read_member(r, "isArchived");
    struct annotations_call *c = r->call;
    struct score_config config;
    struct errmsg err;

    score_config_of(r->row, &c->arena, &config);
    read_required(r, "name", READ_NAME_BYTES, &config.name);
    if (c->action == ANNOTATIONS_CREATE) {
        read_word(r, "dataType", "NUMERIC BOOLEAN CATEGORICAL TEXT", &config.type);
    }
    read_text(r, "description", READ_TEXT_BYTES, &config.description);
    read_number(r, "minValue", &config.min);
    read_number(r, "maxValue", &config.max);
    read_categories(r, &config);
    if (archived != NULL && !yyjson_is_bool(archived)) {
        read_refuse(r, "isArchived", "true or false");
    }
    config.archived = archived != NULL ? yyjson_is_true(archived) : config.archived;
    if (score_config_store(&config, &c->arena, r->row, &err) != 0) {
        annotations_fail(c, 400, "%s", err.text);
    }
}

/* --- queues --- */

static void read_queue_configs(struct reader *r, yyjson_val *list, struct jsonw *w)
{
    yyjson_val *one;
    size_t i, n;

    if (!yyjson_is_arr(list) || yyjson_arr_size(list) > SCORE_CONFIG_CATEGORIES_MAX) {
        read_refuse(r, "scoreConfigIds", "a list of at most 200 ids");
        return;
    }
    jsonw_key(w, "configs");
    jsonw_arr(w);
    yyjson_arr_foreach(list, i, n, one)
    {
        if (score_config_find(r->call->configs, r->call->n_configs, json_slice(one)) == NULL) {
            read_refuse(r, "scoreConfigIds", "the ids of this team's score configs");
        }
        jsonw_slice(w, json_slice(one));
    }
    jsonw_arr_end(w);
}

static void read_queue(struct reader *r)
{
    yyjson_val *configs = read_member(r, "scoreConfigIds"), *old;
    struct slice description;
    yyjson_doc *doc = NULL;
    struct jsonw w;
    struct buf meta;

    old = r->row->meta.n > 0 && json_parse(r->row->meta, &doc, NULL) == 0 ? yyjson_doc_get_root(doc)
                                                                          : NULL;
    description = json_slice(yyjson_obj_get(old, "description"));
    read_required(r, "name", READ_NAME_BYTES, &r->row->name);
    read_text(r, "description", READ_TEXT_BYTES / 4, &description);
    buf_init(&meta, ROW_TEXT_BYTES_MAX);
    jsonw_init(&w, &meta);
    jsonw_obj(&w);
    jsonw_kslice(&w, "description", description);
    read_queue_configs(r, configs != NULL ? configs : yyjson_obj_get(old, "configs"), &w);
    jsonw_obj_end(&w);
    r->row->meta = arena_slice(&r->call->arena, buf_slice(&meta));
    buf_deinit(&meta);
    yyjson_doc_free(doc);
}

static void read_item(struct reader *r)
{
    const bool was_pending = !slice_eq(r->row->code, SLICE("COMPLETED"));

    if (r->call->action == ANNOTATIONS_CREATE) {
        read_required(r, "objectId", READ_NAME_BYTES, &r->row->trace);
        read_word(r, "objectType", "TRACE OBSERVATION SESSION", &r->row->model_asked);
        r->row->code = SLICE("PENDING");
    }
    read_word(r, "status", ANNOTATIONS_STATUSES, &r->row->code);
    if (was_pending && slice_eq(r->row->code, SLICE("COMPLETED"))) {
        r->row->end_us = r->row->seen_us;
    }
}

static void read_assignment(struct reader *r)
{
    struct row *row = r->row;

    read_required(r, "userId", READ_NAME_BYTES, &row->name);
    row->id = slice_str(
        arena_printf(&r->call->arena, "%.*s/%.*s", SLICE_FMT(row->queue), SLICE_FMT(row->name)));
}

static void read_view(struct reader *r)
{
    read_required(r, "name", READ_NAME_BYTES, &r->row->name);
    read_required(r, "screen", READ_NAME_BYTES, &r->row->identifier);
    read_text(r, "params", READ_TEXT_BYTES, &r->row->output);
}

/* --- comments and scores --- */

static void read_comment(struct reader *r)
{
    struct row *row = r->row;
    struct slice project = row->team;

    if (!r->call->is_admin) { /* The admin API knows the author. */
        read_text(r, "projectId", READ_NAME_BYTES, &project);
        read_text(r, "authorUserId", READ_NAME_BYTES, &row->author);
    }
    if (!slice_eq(project, row->team)) {
        read_refuse(r, "projectId", "the name of the key's team");
    }
    read_required(r, "objectId", READ_NAME_BYTES, &row->trace);
    read_word(r, "objectType", ANNOTATIONS_OBJECTS, &row->model_asked);
    read_required(r, "content", READ_TEXT_BYTES, &row->output);
    row->name = row->author;
}

static void read_score_value(struct reader *r)
{
    yyjson_val *v = read_member(r, "value");
    struct row *row = r->row;

    row->output = arena_slice(&r->call->arena, yyjson_is_raw(v)     ? span_number(v)
                                               : yyjson_is_true(v)  ? SLICE("true")
                                               : yyjson_is_false(v) ? SLICE("false")
                                                                    : json_slice(v));
    row->model_asked = yyjson_is_raw(v)    ? SLICE("NUMERIC")
                       : yyjson_is_bool(v) ? SLICE("BOOLEAN")
                                           : SLICE("CATEGORICAL");
    if (row->output.n == 0 || row->output.n > READ_TEXT_BYTES) {
        read_refuse(r, "value", "a number, a boolean or a string of at most 20000 bytes");
    }
}

static void read_score(struct reader *r)
{
    struct annotations_call *c = r->call;
    struct row *row = r->row;
    const struct row *config;
    const char *fault;

    row->source = SLICE("HUMAN");
    read_text(r, "id", 64, &row->id);
    read_text(r, "trace", READ_NAME_BYTES, &row->trace);
    read_text(r, "span", READ_NAME_BYTES, &row->parent);
    read_text(r, "session", READ_NAME_BYTES, &row->session);
    read_text(r, "name", READ_NAME_BYTES, &row->name);
    read_text(r, "config", READ_NAME_BYTES, &row->config);
    read_text(r, "queue", READ_NAME_BYTES, &row->queue);
    read_text(r, "comment", READ_TEXT_BYTES, &row->why);
    read_score_value(r);
    config = score_config_find(c->configs, c->n_configs, row->config);
    fault = config != NULL ? score_config_apply(config, &c->arena, row) : NULL;
    if (config == NULL && row->config.n > 0) {
        read_refuse(r, "config", "the id of one of this team's score configs");
    } else if (fault != NULL) {
        annotations_fail(c, 400, "The score is refused: %s.", fault);
    } else if (row->id.n == 0 || row->name.n == 0 || row->trace.n + row->session.n == 0) {
        annotations_fail(c, 400, "A score needs a name or a config, and a trace or a session.");
    }
}

static void read_check_known(struct reader *r)
{
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(r->body, i, n, key, value)
    {
        if (!url_params_is_listed(r->known, json_slice(key)) && !yyjson_is_null(value)) {
            annotations_fail(r->call, 400, "\"%s\" is not supported here.", yyjson_get_str(key));
        }
    }
}

void annotations_parse(struct annotations_call *c)
{
    static void (*const readers[ROW_KIND_N_])(struct reader *r) = {
        [ROW_SCORE_CONFIG] = read_config,   [ROW_QUEUE] = read_queue,
        [ROW_QUEUE_ITEM] = read_item,       [ROW_COMMENT] = read_comment,
        [ROW_ASSIGNMENT] = read_assignment, [ROW_SCORE] = read_score,
        [ROW_DOCUMENT] = read_view};
    struct reader r = {.call = c, .row = &c->row, .known = SLICE("")};
    struct errmsg err;
    yyjson_doc *doc;

    ASSERT(readers[c->row.kind] != NULL);
    if (json_parse_raw_numbers(c->body, &doc, &err) != 0) {
        annotations_fail(c, 400, "%s", err.text);
        return;
    }
    r.body = yyjson_doc_get_root(doc);
    if (!yyjson_is_obj(r.body)) {
        annotations_fail(c, 400, "Expected a JSON object.");
    }
    readers[c->row.kind](&r);
    read_check_known(&r);
    yyjson_doc_free(doc);
}
