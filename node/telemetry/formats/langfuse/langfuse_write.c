#include "node/telemetry/formats/langfuse/langfuse_write.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/text/percent.h"
#include "node/telemetry/formats/span.h"
#include "node/telemetry/formats/url_params.h"
#include "node/telemetry/model/operand.h"

#define EXPERIMENT         "langfuse.experiment."
#define COST_ROUNDING_PUSD 1000 /* SDKs add up costs in floating point. */

static void write_text(struct jsonw *w, const char *key, struct slice v)
{
    jsonw_key(w, key);
    if (v.n > 0) {
        jsonw_slice(w, v);
    } else {
        jsonw_null(w);
    }
}

static void write_null(struct jsonw *w, const char *key)
{
    write_text(w, key, SLICE(""));
}

/* Writes a stored object or array as JSON, and anything else as a string. */
static void write_json(struct jsonw *w, const char *key, struct slice v, const char *otherwise)
{
    if (v.n == 0) {
        jsonw_key(w, key);
        jsonw_raw(w, slice_str(otherwise));
    } else if ((v.p[0] == '{' && span_is_json(v, YYJSON_TYPE_OBJ)) ||
               (v.p[0] == '[' && span_is_json(v, YYJSON_TYPE_ARR))) {
        jsonw_key(w, key);
        jsonw_raw(w, v);
    } else {
        write_text(w, key, v);
    }
}

static void write_value(struct jsonw *w, yyjson_val *v, const char *otherwise)
{
    size_t n = 0;
    char *json = v != NULL ? yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n) : NULL;

    jsonw_raw(w, json != NULL ? slice_of(json, n) : slice_str(otherwise));
    free(json);
}

static void write_decimal(struct jsonw *w, const char *key, uint64_t v, int decimals)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_key(w, key);
    jsonw_raw(w, slice_str(amount_text((i128)v, decimals, text)));
}

static void write_optional_decimal(struct jsonw *w, const char *key, uint64_t v, int decimals)
{
    if (v > 0) {
        write_decimal(w, key, v, decimals);
    } else {
        write_null(w, key);
    }
}

static void write_tags(struct jsonw *w, const struct row *r)
{
    jsonw_key(w, "tags");
    span_write_tags(w, r->tags);
}

static void write_environment(struct jsonw *w, const struct row *r)
{
    jsonw_kslice(w, "environment", r->environment.n > 0 ? r->environment : SLICE("default"));
}

/* Returns NULL if @json is not valid. */
static yyjson_doc *write_open(struct slice json)
{
    yyjson_doc *doc;

    return json.n > 0 && json_parse_raw_numbers(json, &doc, NULL) == 0 ? doc : NULL;
}

void langfuse_write_word(struct jsonw *w, struct slice word)
{
    char text[32];
    size_t n = 0;

    for (; n < word.n && n < sizeof text; n++) {
        text[n] = (char)(word.p[n] >= 'a' && word.p[n] <= 'z' ? word.p[n] - 'a' + 'A' : word.p[n]);
    }
    jsonw_slice(w, slice_of(text, n));
}

/* Writes a field that queries derive, so that a row shows what it is filtered by. */
static void write_derived(struct jsonw *w, const char *key, const char *field, const struct row *r)
{
    struct operand o;

    ASSERT(operand_find(slice_str(field), FROM_ROWS, &o, NULL) == 0);
    jsonw_key(w, key);
    langfuse_write_word(w, operand_text(&o, &(struct entity){.item.row = *r}));
}

/* --- usage and cost --- */

/* Writes the numbers of @sent, apart from the total and the costs that old SDKs put beside them. */
static void write_buckets(struct jsonw *w, yyjson_val *sent)
{
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(sent, i, n, key, value)
    {
        const struct slice name = json_slice(key);
        if (yyjson_is_raw(value) && !slice_eq(name, SLICE("total")) &&
            !slice_ends(name, SLICE("Cost"))) {
            jsonw_key_slice(w, name);
            jsonw_raw(w, span_number(value));
        }
    }
}

/* A provider's own usage object has buckets that overlap, so it is not shown as it was sent. */
static void write_usage(struct jsonw *w, const struct row *r, yyjson_val *sent)
{
    const uint64_t total = r->input_tokens + r->output_tokens;
    bool is_foreign = yyjson_obj_size(sent) == 0;
    static const char *const foreign[] = {"prompt_tokens", "input_tokens", "promptTokens",
                                          "inputTokens", "promptTokenCount"};

    for (size_t i = 0; i < ARRAY_LEN(foreign); i++) {
        is_foreign = is_foreign || yyjson_obj_get(sent, foreign[i]) != NULL;
    }
    jsonw_key(w, "usageDetails");
    jsonw_obj(w);
    if (!is_foreign) {
        write_buckets(w, sent);
    } else if (total > 0) {
        jsonw_ku64(w, "input",
                   r->input_tokens > r->cached_tokens ? r->input_tokens - r->cached_tokens : 0);
        jsonw_ku64(w, "output", r->output_tokens);
        jsonw_ku64(w, "input_cached_tokens", r->cached_tokens);
    }
    if (yyjson_is_raw(yyjson_obj_get(sent, "total"))) {
        jsonw_key(w, "total");
        jsonw_raw(w, span_number(yyjson_obj_get(sent, "total")));
    } else if (total > 0) {
        jsonw_ku64(w, "total", total);
    }
    jsonw_obj_end(w);
    jsonw_key(w, "usage");
    jsonw_obj(w);
    jsonw_ku64(w, "input", r->input_tokens);
    jsonw_ku64(w, "output", r->output_tokens);
    jsonw_ku64(w, "total", total);
    jsonw_kstr(w, "unit", "TOKENS");
    jsonw_obj_end(w);
}

static uint64_t write_pusd(yyjson_val *v)
{
    i128 pusd = 0;

    return yyjson_is_raw(v) && amount_parse_number(span_number(v), 12, &pusd) == 0 && pusd > 0
               ? (uint64_t)i128_to_i64_sat(pusd)
               : 0;
}

/* The buckets that were sent do not describe the total if that is the gateway's charge. */
static bool write_adds_up(yyjson_val *sent, uint64_t total)
{
    yyjson_val *key, *value;
    i128 gap = (i128)total;
    size_t i, n;

    if (yyjson_obj_get(sent, "total") != NULL) {
        gap -= write_pusd(yyjson_obj_get(sent, "total"));
    } else {
        yyjson_obj_foreach(sent, i, n, key, value)
        {
            gap -= write_pusd(value);
        }
    }
    return gap <= COST_ROUNDING_PUSD && gap >= -COST_ROUNDING_PUSD;
}

static void write_cost(struct jsonw *w, const struct row *r, yyjson_val *sent)
{
    const uint64_t total = row_cost(r);
    void (*const write_total)(struct jsonw *, const char *, uint64_t, int) =
        (r->flags & ROW_UNPRICED) != 0 ? write_optional_decimal : write_decimal;

    sent = write_adds_up(sent, total) ? sent : NULL;
    jsonw_key(w, "costDetails");
    jsonw_obj(w);
    write_buckets(w, sent);
    if (total > 0) {
        write_decimal(w, "total", total, 12);
    }
    jsonw_obj_end(w);
    write_total(w, "totalCost", total, 12);
    write_optional_decimal(w, "calculatedInputCost", write_pusd(yyjson_obj_get(sent, "input")), 12);
    write_optional_decimal(w, "calculatedOutputCost", write_pusd(yyjson_obj_get(sent, "output")),
                           12);
    write_total(w, "calculatedTotalCost", total, 12);
}

/* --- observations --- */

static void write_span_core(struct jsonw *w, const struct row *r)
{
    jsonw_kslice(w, "id", r->id);
    jsonw_kslice(w, "traceId", r->trace.n > 0 ? r->trace : r->id);
    row_json_time(w, "startTime", r->at_us);
    row_json_time(w, "endTime", r->at_us + r->total_us);
}

static void write_basic(struct jsonw *w, const struct row *r)
{
    write_text(w, "name", r->name.n > 0 ? r->name : r->model_asked);
    write_derived(w, "level", "level", r);
    write_text(w, "statusMessage", r->why);
    write_text(w, "version", r->version);
    write_environment(w, r);
    jsonw_kbool(w, "bookmarked", false);
    jsonw_kbool(w, "public", (r->flags & ROW_PUBLIC) != 0);
    write_text(w, "userId", r->user);
    write_text(w, "sessionId", r->session);
    jsonw_kbool(w, "isRootObservation", r->parent.n == 0 || (r->flags & ROW_APP_ROOT) != 0);
}

static void write_times(struct jsonw *w, const struct row *r)
{
    if (r->first_byte_us > 0) {
        row_json_time(w, "completionStartTime", r->at_us + r->first_byte_us);
    } else {
        write_null(w, "completionStartTime");
    }
    row_json_time(w, "createdAt", r->seen_us);
    row_json_time(w, "updatedAt", r->seen_us);
}

/* A version has no id apart from its name and number. */
static void write_prompt(struct jsonw *w, const struct row *r)
{
    struct buf id;

    buf_init(&id, r->prompt.n + 32);
    if (r->prompt.n > 0 && r->prompt_version > 0) {
        buf_printf(&id, "%.*s@%llu", SLICE_FMT(r->prompt), (unsigned long long)r->prompt_version);
    }
    write_text(w, "promptId", buf_slice(&id));
    write_text(w, "promptName", r->prompt);
    write_optional_decimal(w, "promptVersion", r->prompt_version, 0);
    buf_deinit(&id);
}

static void write_call(struct jsonw *w, const struct row *r, unsigned fields)
{
    static const char *const unknown[] = {"modelId", "inputPrice", "outputPrice", "totalPrice"};
    yyjson_doc *doc = write_open(r->details);
    yyjson_val *details = yyjson_doc_get_root(doc);

    for (size_t i = 0; i < ARRAY_LEN(unknown); i++) {
        write_null(w, unknown[i]);
    }
    if (LANGFUSE_HAS(fields, MODEL)) {
        write_text(w, "model", r->model);
        write_text(w, "providedModelName", r->model);
        jsonw_key(w, "modelParameters");
        write_value(w, yyjson_obj_get(details, "parameters"), "{}");
    }
    if (LANGFUSE_HAS(fields, USAGE)) {
        write_usage(w, r, yyjson_obj_get(details, "usage"));
        write_cost(w, r, yyjson_obj_get(details, "cost"));
    }
    if (LANGFUSE_HAS(fields, PROMPT)) {
        write_prompt(w, r);
    }
    yyjson_doc_free(doc);
}

void langfuse_write_observation(struct jsonw *w, const struct row *r, bool raw, unsigned fields)
{
    write_span_core(w, r);
    jsonw_kslice(w, "projectId", r->team);
    write_text(w, "parentObservationId", r->parent);
    write_derived(w, "type", "type", r);
    if (LANGFUSE_HAS(fields, BASIC)) {
        write_basic(w, r);
    }
    if (LANGFUSE_HAS(fields, TIMES)) {
        write_times(w, r);
    }
    if (LANGFUSE_HAS(fields, IO) && raw) {
        write_text(w, "input", r->input);
        write_text(w, "output", r->output);
    } else if (LANGFUSE_HAS(fields, IO)) {
        write_json(w, "input", r->input, "null");
        write_json(w, "output", r->output, "null");
    }
    if (LANGFUSE_HAS(fields, METADATA)) {
        write_json(w, "metadata", r->meta, "{}");
    }
    write_call(w, r, fields);
    if (LANGFUSE_HAS(fields, METRICS)) {
        write_decimal(w, "latency", r->total_us, 6);
        write_optional_decimal(w, "timeToFirstToken", r->first_byte_us, 6);
    }
    if (LANGFUSE_HAS(fields, CONTEXT)) {
        write_text(w, "traceName", r->trace_name);
        write_tags(w, r);
        write_text(w, "release", r->release);
    }
}

/* --- scores --- */

/* Older API versions always have a numeric value, with the text in stringValue. A numeric score
 * whose value is no number is shown as a category. */
static void write_score_value(struct jsonw *w, const struct row *r, bool typed)
{
    const bool is_bool = slice_eq(r->model_asked, SLICE("BOOLEAN"));
    const bool is_text =
        slice_eq(r->model_asked, SLICE("TEXT")) || slice_eq(r->model_asked, SLICE("CORRECTION"));
    const bool is_number =
        slice_eq(r->model_asked, SLICE("NUMERIC")) && span_is_json(r->output, YYJSON_TYPE_RAW);
    const bool yes = slice_eq(r->output, SLICE("true")) || slice_eq(r->output, SLICE("1")) ||
                     slice_eq(r->output, SLICE("1.0"));

    jsonw_kslice(w, "dataType",
                 is_bool || is_text || is_number ? r->model_asked : SLICE("CATEGORICAL"));
    jsonw_key(w, "value");
    if (is_number) {
        jsonw_raw(w, r->output);
    } else if (is_bool && typed) {
        jsonw_bool(w, yes);
    } else if (is_bool) {
        jsonw_u64(w, yes);
        jsonw_kstr(w, "stringValue", yes ? "True" : "False");
    } else if (typed) {
        jsonw_slice(w, r->output);
    } else {
        jsonw_raw(w, r->config.n > 0 && span_is_json(r->input, YYJSON_TYPE_RAW) ? r->input
                                                                                : SLICE("0"));
        jsonw_kslice(w, "stringValue", r->output);
    }
}

static void write_subject(struct jsonw *w, const struct row *r)
{
    const bool is_span = r->ran.n == 0 && r->parent.n > 0;

    jsonw_key(w, "subject");
    jsonw_obj(w);
    jsonw_kstr(w, "kind",
               r->ran.n > 0     ? "experiment"
               : is_span        ? "observation"
               : r->trace.n > 0 ? "trace"
                                : "session");
    jsonw_kslice(w, "id", is_span ? r->parent : r->trace.n > 0 ? r->trace : r->session);
    if (is_span) {
        write_text(w, "traceId", r->trace);
    }
    jsonw_obj_end(w);
}

void langfuse_write_score(struct jsonw *w, const struct row *r, bool typed, unsigned fields)
{
    jsonw_kslice(w, "id", r->id);
    jsonw_kslice(w, "projectId", r->team);
    jsonw_kslice(w, "name", r->name);
    write_derived(w, "source", "origin", r);
    write_score_value(w, r, typed);
    write_environment(w, r);
    row_json_time(w, "timestamp", r->at_us);
    row_json_time(w, "createdAt", r->seen_us);
    row_json_time(w, "updatedAt", r->seen_us);
    write_text(w, "traceId", r->ran.n > 0 ? SLICE("") : r->trace);
    write_text(w, "observationId", r->parent);
    write_text(w, "sessionId", r->session);
    write_text(w, "datasetRunId", r->ran);
    if (LANGFUSE_HAS(fields, DETAILS)) {
        write_text(w, "comment", r->why);
        write_text(w, "configId", r->config);
        write_json(w, "metadata", r->meta, "{}");
    }
    if (LANGFUSE_HAS(fields, SUBJECT) && typed) {
        write_subject(w, r);
    }
    if (LANGFUSE_HAS(fields, ANNOTATION)) {
        write_text(w, "authorUserId", r->author);
        write_text(w, "queueId", r->queue);
    }
}

/* --- traces and sessions --- */

static void write_parts(struct jsonw *w, const struct item *trace, const struct row *rows, size_t n,
                        bool ids)
{
    jsonw_arr(w);
    for (size_t i = 0; i < n; i++) {
        struct row r = rows[i];

        if (ids) {
            jsonw_slice(w, r.id);
            continue;
        }
        r.trace = trace->row.id; /* A score of a span need not name the trace. */
        jsonw_obj(w);
        if (r.kind == ROW_SCORE) {
            langfuse_write_score(w, &r, false, LANGFUSE_ALL);
        } else {
            r.trace_name = trace->row.name;
            langfuse_write_observation(w, &r, false, LANGFUSE_ALL);
        }
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}

static void write_path(struct jsonw *w, const struct row *t)
{
    struct buf path;

    buf_init(&path, 3 * t->id.n + t->team.n + 32);
    buf_printf(&path, "/project/%.*s/traces/", SLICE_FMT(t->team));
    percent_encode(&path, t->id, "-._");
    jsonw_kslice(w, "htmlPath", buf_slice(&path));
    buf_deinit(&path);
}

void langfuse_write_trace_context(struct jsonw *w, const struct row *trace)
{
    write_text(w, "userId", trace->user);
    write_text(w, "sessionId", trace->session);
    write_tags(w, trace);
    write_environment(w, trace);
}

void langfuse_write_trace(struct jsonw *w, const struct item *trace, bool ids, unsigned fields)
{
    const struct row *t = &trace->row;

    jsonw_kslice(w, "id", t->id);
    row_json_time(w, "timestamp", t->at_us);
    write_text(w, "name", t->trace_name.n > 0 ? t->trace_name : t->name);
    langfuse_write_trace_context(w, t);
    write_text(w, "release", t->release);
    write_text(w, "version", t->version);
    jsonw_kbool(w, "public", (t->flags & ROW_PUBLIC) != 0);
    write_path(w, t);
    if (LANGFUSE_HAS(fields, IO)) {
        write_json(w, "input", t->input, "null");
        write_json(w, "output", t->output, "null");
        write_json(w, "metadata", t->trace_meta.n > 0 ? t->trace_meta : t->meta, "{}");
    }
    if (LANGFUSE_HAS(fields, METRICS)) {
        write_decimal(w, "latency", t->total_us, 6);
        write_decimal(w, "totalCost", row_cost(t), 12);
    } else {
        jsonw_ki64(w, "latency", -1);
        jsonw_ki64(w, "totalCost", -1);
    }
    jsonw_key(w, "observations");
    write_parts(w, trace, trace->spans, LANGFUSE_HAS(fields, OBSERVATIONS) ? trace->n_listed : 0,
                ids);
    jsonw_key(w, "scores");
    write_parts(w, trace, trace->scores, LANGFUSE_HAS(fields, SCORES) ? trace->n_scores : 0, ids);
}

void langfuse_write_session(struct jsonw *w, const struct row *session)
{
    jsonw_kslice(w, "id", session->id);
    row_json_time(w, "createdAt", session->at_us);
    jsonw_kslice(w, "projectId", session->team);
    write_environment(w, session);
}

/* --- experiments, whose attributes are in the metadata of their spans --- */

/* Writes the members of @meta whose keys start with @prefix, without it; or, with @others, those
 * that do not. */
static void write_members(struct jsonw *w, yyjson_val *meta, struct slice prefix, bool others)
{
    const size_t skip = others ? 0 : prefix.n;
    yyjson_val *key, *value;
    size_t i, n;

    jsonw_obj(w);
    yyjson_obj_foreach(meta, i, n, key, value)
    {
        const struct slice name = json_slice(key);
        if (slice_starts(name, prefix) != others) {
            jsonw_key_slice(w, slice_of(name.p + skip, name.n - skip));
            write_value(w, value, "null");
        }
    }
    jsonw_obj_end(w);
}

/* Some SDKs send an object as one attribute, and others as one for each of its members. */
static void write_object(struct jsonw *w, const char *key, yyjson_val *meta, struct slice prefix)
{
    yyjson_val *whole = yyjson_obj_getn(meta, prefix.p, prefix.n - 1);

    jsonw_key(w, key);
    if (yyjson_is_obj(whole)) {
        write_value(w, whole, "{}");
    } else {
        write_members(w, meta, prefix, false);
    }
}

static struct slice write_attribute(yyjson_val *meta, const char *key)
{
    yyjson_val *v = yyjson_obj_get(meta, key);

    return yyjson_is_raw(v) ? span_number(v) : json_slice(v);
}

void langfuse_write_experiment(struct jsonw *w, const struct row *r, unsigned fields)
{
    yyjson_doc *doc = write_open(r->meta);
    yyjson_val *meta = yyjson_doc_get_root(doc);

    jsonw_kslice(w, "id", r->ran);
    jsonw_kslice(w, "name", write_attribute(meta, EXPERIMENT "name"));
    write_text(w, "description", write_attribute(meta, EXPERIMENT "description"));
    write_text(w, "datasetId", r->dataset);
    if (LANGFUSE_HAS(fields, METADATA)) {
        write_object(w, "metadata", meta, SLICE(EXPERIMENT "metadata."));
    }
    yyjson_doc_free(doc);
}

void langfuse_write_experiment_item(struct jsonw *w, const struct row *r, unsigned fields)
{
    yyjson_doc *doc = write_open(r->meta);
    yyjson_val *meta = yyjson_doc_get_root(doc);

    write_span_core(w, r);
    write_derived(w, "level", "level", r);
    write_environment(w, r);
    jsonw_kslice(w, "experimentId", r->ran);
    jsonw_kslice(w, "experimentName", write_attribute(meta, EXPERIMENT "name"));
    jsonw_kslice(w, "experimentItemId", write_attribute(meta, EXPERIMENT "item.id"));
    if (LANGFUSE_HAS(fields, DATASET)) {
        write_text(w, "experimentDatasetId", r->dataset);
        write_text(w, "experimentItemVersion", write_attribute(meta, EXPERIMENT "item.version"));
    }
    if (LANGFUSE_HAS(fields, IO)) {
        write_json(w, "input", r->input, "null");
        write_json(w, "output", r->output, "null");
        jsonw_key(w, "expectedOutput");
        write_value(w, yyjson_obj_get(meta, EXPERIMENT "item.expected_output"), "null");
    }
    if (LANGFUSE_HAS(fields, METADATA)) {
        jsonw_key(w, "metadata");
        write_members(w, meta, SLICE(EXPERIMENT), true);
    }
    if (LANGFUSE_HAS(fields, ITEM_METADATA)) {
        write_object(w, "experimentItemMetadata", meta, SLICE(EXPERIMENT "item.metadata."));
    }
    if (LANGFUSE_HAS(fields, RUN_METADATA)) {
        write_object(w, "experimentMetadata", meta, SLICE(EXPERIMENT "metadata."));
        write_text(w, "experimentDescription", write_attribute(meta, EXPERIMENT "description"));
    }
    yyjson_doc_free(doc);
}
