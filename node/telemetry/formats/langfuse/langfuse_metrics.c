#include "node/telemetry/formats/langfuse/langfuse_metrics.h"

#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/telemetry/formats/langfuse/langfuse_write.h"
#include "node/telemetry/formats/span.h"
#include "node/telemetry/formats/url_params.h"

#define METRICS_BINS_MAX   100
#define METRICS_ROWS_MAX   1000
#define METRICS_VALUES_MAX 100000 /* A histogram is folded from one group for each value. */
#define METRICS_HOUR_US    3600000000ull

struct metrics_reader {
    struct langfuse_query q;
    struct langfuse_metrics *m;
    yyjson_val *root;
};

static struct slice metrics_text(yyjson_val *object, const char *key)
{
    return json_slice(yyjson_obj_get(object, key));
}

/* Returns NULL if the member is absent or null. */
static yyjson_val *metrics_member(yyjson_val *object, const char *key)
{
    yyjson_val *v = yyjson_obj_get(object, key);

    return yyjson_is_null(v) ? NULL : v;
}

static yyjson_val *metrics_list(struct metrics_reader *r, const char *key, size_t max)
{
    yyjson_val *list = metrics_member(r->root, key);

    if (list != NULL && (!yyjson_is_arr(list) || yyjson_arr_size(list) > max)) {
        langfuse_query_fail(&r->q, "%s: expected an array of at most %zu entries.", key, max);
        return NULL;
    }
    return list;
}

static size_t metrics_setting(struct metrics_reader *r, const char *key, uint64_t otherwise,
                              uint64_t max)
{
    yyjson_val *v = metrics_member(yyjson_obj_get(r->root, "config"), key);
    uint64_t n = otherwise;

    if (v != NULL && (scan_u64(span_number(v), max, &n) != 0 || n == 0)) {
        langfuse_query_fail(&r->q, "config.%s: expected 1 to %llu.", key, (unsigned long long)max);
    }
    return n;
}

static void metrics_view(struct metrics_reader *r, struct arena *a)
{
    static const struct {
        const char *name;
        enum langfuse_view view;
        const char *filter;
    } views[] = {{"observations", LANGFUSE_SPANS, NULL},
                 {"traces", LANGFUSE_TRACES, NULL},
                 {"scores-numeric", LANGFUSE_SCORES, "data_type=(NUMERIC,BOOLEAN)"},
                 {"scores-boolean", LANGFUSE_SCORES, "data_type=BOOLEAN"},
                 {"scores-categorical", LANGFUSE_SCORES, "data_type=CATEGORICAL"}};

    for (size_t i = 0; i < ARRAY_LEN(views); i++) {
        if (slice_eq(metrics_text(r->root, "view"), slice_str(views[i].name))) {
            langfuse_query_begin(&r->q, views[i].view, a);
            if (views[i].filter != NULL) {
                langfuse_query_text(&r->q, views[i].filter);
            }
            return;
        }
    }
    langfuse_query_begin(&r->q, LANGFUSE_SPANS, a);
    langfuse_query_fail(&r->q, "view: expected observations, traces, scores-numeric, "
                               "scores-boolean or scores-categorical.");
}

/* --- time --- */

static const char *metrics_auto(uint64_t period_us)
{
    const uint64_t hours = period_us / METRICS_HOUR_US;

    return hours < 2      ? "minute"
           : hours < 72   ? "hour"
           : hours < 1440 ? "day"
           : hours < 8760 ? "week"
                          : "month";
}

static void metrics_time(struct metrics_reader *r)
{
    yyjson_val *dimension = metrics_member(r->root, "timeDimension");
    const struct slice unit = metrics_text(dimension, "granularity");
    struct langfuse_query *q = &r->q;
    uint64_t from_us, to_us;

    if (!url_params_time(q->arena, metrics_text(r->root, "fromTimestamp"), &q->since, &from_us) ||
        !url_params_time(q->arena, metrics_text(r->root, "toTimestamp"), &q->until, &to_us) ||
        to_us <= from_us) {
        langfuse_query_fail(q, "fromTimestamp and toTimestamp must be times, in that order.");
    } else if (url_params_is_listed(SLICE("auto minute hour day week month"), unit)) {
        r->m->bucket = slice_eq(unit, SLICE("auto")) ? metrics_auto(to_us - from_us)
                                                     : arena_strdup(q->arena, unit);
        r->m->time_name = "time_dimension";
        r->m->time_chars = CIVIL_TEXT_BYTES;
    } else if (dimension != NULL) {
        langfuse_query_fail(q, "granularity: expected auto, minute, hour, day, week or month.");
    }
}

/* --- dimensions and measures --- */

static void metrics_dimension(struct metrics_reader *r, struct slice name)
{
    const struct langfuse_column *c = langfuse_query_column(r->q.view, name);
    const bool is_day = slice_eq(name, SLICE("timestampDay"));
    struct langfuse_metrics *m = r->m;

    if (is_day || url_params_is_listed(SLICE("startTimeMonth timestampMonth"), name)) {
        if (m->bucket != NULL) {
            langfuse_query_fail(&r->q, "dimensions: only one can be a time.");
        }
        m->bucket = is_day ? "day" : "month";
        m->time_name = arena_strdup(r->q.arena, name);
        m->time_chars = is_day ? sizeof "YYYY-MM-DD" - 1 : sizeof "YYYY-MM" - 1;
    } else if (c == NULL || c->type >= LANGFUSE_OBJECT || c->type == LANGFUSE_TIME) {
        langfuse_query_fail(&r->q, "The dimension \"%.*s\" is not supported.", SLICE_FMT(name));
    } else {
        m->dimensions[m->n_dimensions++] = (struct langfuse_output){
            c->name, arena_strdup(r->q.arena, langfuse_query_field(c)), c->type};
    }
}

static void metrics_measure(struct metrics_reader *r, struct slice name, struct slice how)
{
    const struct langfuse_column *c = langfuse_query_column(r->q.view, name);
    const bool is_count = slice_eq(name, SLICE("count"));
    const bool is_number = c != NULL && c->type >= LANGFUSE_NUMBER && c->type <= LANGFUSE_VALUE;
    struct langfuse_output *o = &r->m->measures[r->m->n_measures++];
    struct arena *a = r->q.arena;

    *o = (struct langfuse_output){arena_printf(a, "%.*s_%.*s", SLICE_FMT(how), SLICE_FMT(name)),
                                  "count", LANGFUSE_NUMBER};
    if (is_count ? url_params_is_listed(SLICE("count sum"), how)
                 : is_number && slice_eq(how, SLICE("count"))) {
        return;
    }
    if (c != NULL && c->type == LANGFUSE_TEXT && slice_eq(how, SLICE("uniq"))) {
        o->field = arena_printf(a, "distinct(%.*s)", SLICE_FMT(langfuse_query_field(c)));
    } else if (is_number &&
               url_params_is_listed(SLICE("sum avg min max p50 p75 p90 p95 p99"), how)) {
        o->field = arena_printf(a, "%.*s(%s)", SLICE_FMT(how), c->field);
        o->type = c->type;
    } else if (is_number && slice_eq(how, SLICE("histogram"))) {
        o->field = c->field;
        o->type = c->type;
        r->m->bins = metrics_setting(r, "bins", 10, METRICS_BINS_MAX);
    } else {
        langfuse_query_fail(&r->q,
                            "The measure \"%.*s\" with the aggregation \"%.*s\" is not "
                            "supported.",
                            SLICE_FMT(name), SLICE_FMT(how));
    }
}

static void metrics_outputs(struct metrics_reader *r)
{
    yyjson_val *dimensions = metrics_list(r, "dimensions", LANGFUSE_DIMENSIONS_MAX);
    yyjson_val *measures = metrics_list(r, "metrics", LANGFUSE_MEASURES_MAX), *one;
    size_t i, n;

    yyjson_arr_foreach(dimensions, i, n, one)
    {
        metrics_dimension(r, metrics_text(one, "field"));
    }
    yyjson_arr_foreach(measures, i, n, one)
    {
        metrics_measure(r, metrics_text(one, "measure"), metrics_text(one, "aggregation"));
    }
    if (r->m->n_measures == 0) {
        langfuse_query_fail(&r->q, "metrics: expected at least one.");
    } else if (r->m->bins > 0 && (r->m->n_measures > 1 || r->m->bucket != NULL ||
                                  yyjson_arr_size(yyjson_obj_get(r->root, "orderBy")) > 0)) {
        langfuse_query_fail(&r->q, "A histogram cannot be combined with other metrics, a time "
                                   "dimension or orderBy.");
    }
}

static const char *metrics_sort_field(const struct langfuse_metrics *m, struct slice name)
{
    for (size_t i = 0; i < m->n_dimensions + m->n_measures; i++) {
        const struct langfuse_output *o =
            i < m->n_dimensions ? &m->dimensions[i] : &m->measures[i - m->n_dimensions];
        if (slice_eq(name, slice_str(o->name))) {
            return o->field;
        }
    }
    return m->bucket != NULL && slice_eq(name, slice_str(m->time_name)) ? "time" : NULL;
}

static void metrics_sort(struct metrics_reader *r)
{
    yyjson_val *order = metrics_list(r, "orderBy", 4), *one;
    const struct langfuse_metrics *m = r->m;
    struct jsonw *w = &r->q.w;
    size_t i, n;

    if (m->bins > 0 || (m->n_dimensions == 0 && m->bucket == NULL && order == NULL)) {
        return;
    }
    jsonw_key(w, "sort");
    jsonw_arr(w);
    yyjson_arr_foreach(order, i, n, one)
    {
        const char *field = metrics_sort_field(m, metrics_text(one, "field"));
        const struct slice direction = metrics_text(one, "direction");

        if (field == NULL || !url_params_is_listed(SLICE("asc desc"), direction)) {
            langfuse_query_fail(&r->q, "orderBy: expected a dimension or a metric of the query, "
                                       "such as sum_totalCost, and asc or desc.");
        } else {
            jsonw_str(w, arena_printf(r->q.arena, "%s%s", direction.p[0] == 'd' ? "-" : "", field));
        }
    }
    if (yyjson_arr_size(order) == 0) { /* The row limit should cut off the smallest groups. */
        jsonw_str(w, m->bucket != NULL ? "time"
                                       : arena_printf(r->q.arena, "-%s", m->measures[0].field));
    }
    jsonw_arr_end(w);
}

static void metrics_members(struct metrics_reader *r)
{
    struct langfuse_metrics *m = r->m;
    struct jsonw *w = &r->q.w;

    m->row_limit = metrics_setting(r, "row_limit", m->bucket != NULL ? METRICS_ROWS_MAX : 100,
                                   METRICS_ROWS_MAX);
    jsonw_ku64(w, "limit", m->bins > 0 ? METRICS_VALUES_MAX : m->row_limit);
    if (m->bucket != NULL) {
        jsonw_kstr(w, "bucket", m->bucket);
        jsonw_kstr(w, "zone", "UTC");
    }
    jsonw_key(w, "group");
    jsonw_arr(w);
    for (size_t i = 0; i < m->n_dimensions; i++) {
        jsonw_str(w, m->dimensions[i].field);
    }
    if (m->bins > 0) {
        jsonw_str(w, m->measures[0].field);
    }
    jsonw_arr_end(w);
    jsonw_key(w, "measures");
    jsonw_arr(w);
    for (size_t i = 0; i < m->n_measures; i++) {
        jsonw_str(w, m->bins > 0 ? "count" : m->measures[i].field);
    }
    jsonw_arr_end(w);
    metrics_sort(r);
}

static void metrics_check_keys(struct metrics_reader *r)
{
    const struct slice known = SLICE("view dimensions metrics filters timeDimension fromTimestamp "
                                     "toTimestamp orderBy config");
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(r->root, i, n, key, value)
    {
        if (!url_params_is_listed(known, json_slice(key)) && !yyjson_is_null(value)) {
            langfuse_query_fail(&r->q, "query: \"%s\" is not supported.", yyjson_get_str(key));
        }
    }
}

int langfuse_metrics_parse(struct slice json, struct arena *a, struct langfuse_metrics *ret,
                           struct errmsg *err)
{
    struct metrics_reader r = {.m = ret};
    yyjson_doc *doc;

    *ret = (struct langfuse_metrics){.bucket = NULL};
    if (json_parse_raw_numbers(json, &doc, err) != 0) {
        errmsg_wrap(err, "query");
        return Q_EINVAL;
    }
    r.root = yyjson_doc_get_root(doc);
    metrics_view(&r, a);
    metrics_check_keys(&r);
    r.q.duration_decimals = 3;
    if (metrics_member(r.root, "filters") != NULL) {
        langfuse_query_conditions(&r.q, yyjson_obj_get(r.root, "filters"));
    }
    metrics_time(&r);
    metrics_outputs(&r);
    langfuse_query_members(&r.q);
    if (r.q.err.text[0] == 0) {
        metrics_members(&r);
    }
    ret->query = langfuse_query_end(&r.q);
    *err = r.q.err;
    yyjson_doc_free(doc);
    return ret->query.n > 0 ? 0 : Q_EINVAL;
}

/* --- rows --- */

static void metrics_write_value(struct jsonw *w, const struct langfuse_output *o,
                                const struct value *v)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_key(w, o->name);
    if (o->type == LANGFUSE_LIST) {
        jsonw_arr(w);
        if (v->text.n > 0) {
            jsonw_slice(w, v->text);
        }
        jsonw_arr_end(w);
    } else if (v->type == VALUE_NULL || (v->type == VALUE_TEXT && v->text.n == 0)) {
        jsonw_null(w);
    } else if (v->type == VALUE_TEXT && o->type == LANGFUSE_WORD) {
        langfuse_write_word(w, v->text);
    } else if (v->type == VALUE_TEXT) {
        jsonw_slice(w, v->text);
    } else if (o->type == LANGFUSE_BOOL || o->type == LANGFUSE_FLAG) {
        jsonw_bool(w, v->number != 0);
    } else {
        jsonw_raw(w, slice_str(amount_text(
                         v->number, v->decimals + (o->type == LANGFUSE_DURATION ? 3 : 0), text)));
    }
}

static void metrics_write_keys(struct jsonw *w, const struct langfuse_metrics *m,
                               const struct result_group *g)
{
    char time[CIVIL_TEXT_BYTES];

    for (size_t i = 0; i < m->n_dimensions; i++) {
        metrics_write_value(w, &m->dimensions[i], &g->keys[i]);
    }
    if (m->bucket != NULL) {
        civil_text(g->time_us / 1000, time);
        jsonw_kslice(w, m->time_name, slice_of(time, strnlen(time, m->time_chars)));
    }
}

/* Writes bins of equal width as [lower, upper, count]. The last key of each group is its value. */
static void metrics_write_bins(struct jsonw *w, const struct langfuse_metrics *m,
                               const struct result_group *groups, size_t n)
{
    const double unit = m->measures[0].type == LANGFUSE_DURATION ? 1000 : 1;
    uint64_t counts[METRICS_BINS_MAX] = {0};
    double low = 0, high = 0, width;
    size_t bins = 0;

    for (size_t i = 0; i < n; i++) {
        const struct value *key = &groups[i].keys[m->n_dimensions];
        const double v = result_number(key) / unit;

        if (key->type == VALUE_NUMBER) {
            low = bins == 0 || v < low ? v : low;
            high = bins == 0 || v > high ? v : high;
            bins = high > low ? m->bins : 1;
        }
    }
    width = (high - low) / (double)m->bins;
    for (size_t i = 0; i < n; i++) {
        const struct value *key = &groups[i].keys[m->n_dimensions];

        if (key->type == VALUE_NUMBER) {
            const size_t at = bins > 1 ? (size_t)((result_number(key) / unit - low) / width) : 0;
            counts[at < bins ? at : bins - 1] += (uint64_t)result_number(&groups[i].measures[0]);
        }
    }
    jsonw_key(w, m->measures[0].name);
    jsonw_arr(w);
    for (size_t i = 0; i < bins; i++) {
        char bin[96];

        (void)snprintf(bin, sizeof bin, "[%.12g,%.12g,%llu]", low + width * (double)i,
                       low + width * (double)(i + 1), (unsigned long long)counts[i]);
        jsonw_raw(w, slice_str(bin));
    }
    jsonw_arr_end(w);
}

static bool metrics_same_row(const struct langfuse_metrics *m, const struct result_group *a,
                             const struct result_group *b)
{
    for (size_t i = 0; i < m->n_dimensions; i++) {
        const struct value *x = &a->keys[i], *y = &b->keys[i];
        if (x->type != y->type || x->number != y->number || !slice_eq(x->text, y->text)) {
            return false;
        }
    }
    return true;
}

int langfuse_metrics_write(struct jsonw *w, const struct langfuse_metrics *m,
                           const struct result *r)
{
    if (m->bins > 0 && r->total > r->n_groups) {
        return Q_ETOOBIG;
    }
    for (size_t at = 0, rows = 0; at < r->n_groups && rows < m->row_limit; rows++) {
        const struct result_group *g = &r->groups[at];
        size_t n = 1;

        jsonw_obj(w);
        metrics_write_keys(w, m, g);
        if (m->bins > 0) {
            while (at + n < r->n_groups && metrics_same_row(m, g, g + n)) {
                n++;
            }
            metrics_write_bins(w, m, g, n);
        }
        for (size_t i = 0; i < m->n_measures && m->bins == 0; i++) {
            metrics_write_value(w, &m->measures[i], &g->measures[i]);
        }
        jsonw_obj_end(w);
        at += n;
    }
    return 0;
}
