/* Writes rows in the form that Langfuse's SDKs read. */
#include "node/telemetry/formats/langfuse.h"

#include "base/money.h"

static void write_text(struct jsonw *w, const char *key, struct slice v)
{
    jsonw_key(w, key);
    if (v.n > 0) {
        jsonw_slice(w, v);
    } else {
        jsonw_null(w);
    }
}

/* Writes a stored object or array as JSON, and anything else as a string. */
static void write_json(struct jsonw *w, const char *key, struct slice v, const char *otherwise)
{
    yyjson_doc *doc;

    if (v.n == 0) {
        jsonw_key(w, key);
        jsonw_raw(w, slice_str(otherwise));
    } else if ((v.p[0] == '{' || v.p[0] == '[') && json_parse_raw_numbers(v, &doc, NULL) == 0) {
        yyjson_doc_free(doc);
        jsonw_key(w, key);
        jsonw_raw(w, v);
    } else {
        write_text(w, key, v);
    }
}

static void write_tags(struct jsonw *w, struct slice tags)
{
    jsonw_key(w, "tags");
    span_write_tags(w, tags);
}

static void write_usage(struct jsonw *w, const struct row *r)
{
    uint64_t uncached = r->input_tokens > r->cached_tokens ? r->input_tokens - r->cached_tokens : 0;
    char cost[AMOUNT_TEXT_BYTES];

    jsonw_key(w, "usageDetails");
    jsonw_obj(w);
    if (r->input_tokens + r->output_tokens > 0) {
        jsonw_ku64(w, "input", uncached);
        jsonw_ku64(w, "output", r->output_tokens);
        jsonw_ku64(w, "input_cached_tokens", r->cached_tokens);
        jsonw_ku64(w, "total", r->input_tokens + r->output_tokens);
    }
    jsonw_obj_end(w);
    jsonw_key(w, "usage");
    jsonw_obj(w);
    jsonw_ku64(w, "input", r->input_tokens);
    jsonw_ku64(w, "output", r->output_tokens);
    jsonw_ku64(w, "total", r->input_tokens + r->output_tokens);
    jsonw_kstr(w, "unit", "TOKENS");
    jsonw_obj_end(w);
    jsonw_key(w, "costDetails");
    jsonw_obj(w);
    if (r->cost_pusd > 0) {
        jsonw_key(w, "total");
        jsonw_raw(w, slice_str(amount_text((i128)r->cost_pusd, 12, cost)));
    }
    jsonw_obj_end(w);
}

struct slice langfuse_type(const struct row *r, char text[LANGFUSE_TYPE_BYTES])
{
    const char *kind = row_kind_text(r->kind == ROW_REQUEST ? ROW_GENERATION : r->kind);
    size_t n = 0;

    for (; kind[n] != 0 && n < LANGFUSE_TYPE_BYTES; n++) {
        text[n] = (char)(kind[n] >= 'a' && kind[n] <= 'z' ? kind[n] - 'a' + 'A' : kind[n]);
    }
    return slice_of(text, n);
}

struct slice langfuse_level(const struct row *r)
{
    return slice_eq(r->code, SLICE("warning")) ? SLICE("WARNING")
           : r->code.n > 0                     ? SLICE("ERROR")
                                               : SLICE("DEFAULT");
}

struct slice langfuse_source(const struct row *score)
{
    return slice_eq(score->source, SLICE("LLM")) ? SLICE("EVAL") : SLICE("API");
}

static void write_prompt(struct jsonw *w, const struct row *r)
{
    write_text(w, "promptName", r->prompt);
    jsonw_key(w, "promptVersion");
    if (r->prompt_version > 0) {
        jsonw_u64(w, r->prompt_version);
    } else {
        jsonw_null(w);
    }
}

void langfuse_write_observation(struct jsonw *w, const struct row *r)
{
    char type[LANGFUSE_TYPE_BYTES];

    jsonw_obj(w);
    jsonw_kslice(w, "id", r->id);
    jsonw_kslice(w, "traceId", r->trace);
    write_text(w, "parentObservationId", r->parent);
    write_text(w, "name", r->name.n > 0 ? r->name : r->model_asked);
    jsonw_kslice(w, "type", langfuse_type(r, type));
    jsonw_kslice(w, "level", langfuse_level(r));
    write_text(w, "statusMessage", r->why);
    row_json_time(w, "startTime", r->at_us);
    row_json_time(w, "endTime", r->at_us + r->total_us);
    write_text(w, "model", r->model);
    jsonw_key(w, "modelParameters");
    jsonw_raw(w, SLICE("{}"));
    write_json(w, "input", r->input, "null");
    write_json(w, "output", r->output, "null");
    write_json(w, "metadata", r->meta, "{}");
    write_usage(w, r);
    write_text(w, "userId", r->user);
    write_text(w, "sessionId", r->session);
    write_text(w, "traceName", r->trace_name);
    write_tags(w, r->tags);
    write_prompt(w, r);
    jsonw_kslice(w, "environment", r->environment.n > 0 ? r->environment : SLICE("default"));
    write_text(w, "release", r->release);
    jsonw_kslice(w, "projectId", r->team);
    jsonw_obj_end(w);
}

/* Older API versions always have a numeric value, with the text in stringValue. */
static void write_score_value(struct jsonw *w, const struct row *r, bool typed)
{
    bool yes = slice_eq(r->output, SLICE("true")) || slice_eq(r->output, SLICE("1")) ||
               slice_eq(r->output, SLICE("1.0"));
    bool is_bool = slice_eq(r->model_asked, SLICE("BOOLEAN"));
    struct slice text = is_bool ? (yes ? SLICE("True") : SLICE("False")) : r->output;

    jsonw_key(w, "value");
    if (slice_eq(r->model_asked, SLICE("NUMERIC")) && span_is_json(r->output, YYJSON_TYPE_RAW)) {
        jsonw_raw(w, r->output);
    } else if (!typed) {
        jsonw_i64(w, is_bool && yes);
        jsonw_kslice(w, "stringValue", text);
    } else if (is_bool) {
        jsonw_bool(w, yes);
    } else {
        jsonw_slice(w, r->output);
    }
}

void langfuse_write_score(struct jsonw *w, const struct row *r, bool typed)
{
    jsonw_obj(w);
    jsonw_kslice(w, "id", r->id);
    jsonw_kslice(w, "projectId", r->team);
    write_text(w, "traceId", r->ran.n > 0 ? SLICE("") : r->trace);
    write_text(w, "observationId", r->parent);
    write_text(w, "sessionId", r->session);
    write_text(w, "datasetRunId", r->ran);
    jsonw_kslice(w, "name", r->name);
    jsonw_kslice(w, "source", langfuse_source(r));
    write_text(w, "comment", r->why);
    jsonw_kslice(w, "dataType", r->model_asked);
    write_score_value(w, r, typed);
    write_json(w, "metadata", r->meta, "{}");
    jsonw_kslice(w, "environment", r->environment.n > 0 ? r->environment : SLICE("default"));
    row_json_time(w, "timestamp", r->at_us);
    row_json_time(w, "createdAt", r->seen_us);
    row_json_time(w, "updatedAt", r->seen_us);
    jsonw_obj_end(w);
}

/* --- traces: the trace's own fields, completed from its spans --- */

static bool is_observation(const struct row *r)
{
    return r->kind != ROW_TRACE && r->kind != ROW_SCORE;
}

static struct row trace_summary(struct slice id, const struct row *rows, size_t n)
{
    struct row t = {.id = id, .kind = ROW_TRACE};
    uint64_t end_us = 0, cost = 0;

    for (size_t i = 0; i < n; i++) {
        if (rows[i].kind == ROW_TRACE) {
            row_fill(&t, &rows[i]);
        }
    }
    for (size_t i = 0; i < n; i++) {
        const struct row *r = &rows[i];
        if (!is_observation(r)) {
            continue;
        }
        t.user = t.user.n > 0 ? t.user : r->user;
        t.session = t.session.n > 0 ? t.session : r->session;
        t.tags = t.tags.n > 0 ? t.tags : r->tags;
        t.trace_name = t.trace_name.n > 0 ? t.trace_name : r->trace_name;
        t.environment = t.environment.n > 0 ? t.environment : r->environment;
        t.release = t.release.n > 0 ? t.release : r->release;
        t.at_us = t.at_us == 0 || (r->at_us > 0 && r->at_us < t.at_us) ? r->at_us : t.at_us;
        end_us = r->at_us + r->total_us > end_us ? r->at_us + r->total_us : end_us;
        cost += r->cost_pusd;
        if (r->parent.n == 0) {
            t.name = t.name.n > 0 ? t.name : r->name;
            t.input = t.input.n > 0 ? t.input : r->input;
            t.output = t.output.n > 0 ? t.output : r->output;
        }
    }
    t.total_us = end_us > t.at_us ? end_us - t.at_us : 0;
    t.cost_pusd = cost;
    return t;
}

bool langfuse_has_tags(const struct row *rows, size_t n, const struct slice *tags, size_t n_tags)
{
    yyjson_doc *doc;
    bool has = true;

    if (n_tags == 0 || json_parse(trace_summary(SLICE(""), rows, n).tags, &doc, NULL) != 0) {
        return n_tags == 0;
    }
    for (size_t k = 0; k < n_tags && has; k++) {
        yyjson_val *tag;
        size_t i, n_has;

        has = false;
        yyjson_arr_foreach(yyjson_doc_get_root(doc), i, n_has, tag)
        {
            has = has || slice_eq(json_slice(tag), tags[k]);
        }
    }
    yyjson_doc_free(doc);
    return has;
}

static void write_rows(struct jsonw *w, const char *key, const struct row *rows, size_t n,
                       bool scores, bool ids)
{
    jsonw_key(w, key);
    jsonw_arr(w);
    for (size_t i = n; i > 0; i--) { /* Oldest first. */
        const struct row *r = &rows[i - 1];
        if (scores ? r->kind != ROW_SCORE : !is_observation(r)) {
            continue;
        }
        if (ids) {
            jsonw_slice(w, r->id);
        } else if (scores) {
            langfuse_write_score(w, r, false);
        } else {
            langfuse_write_observation(w, r);
        }
    }
    jsonw_arr_end(w);
}

void langfuse_write_trace(struct jsonw *w, struct slice id, const struct row *rows, size_t n,
                          bool ids)
{
    const struct row t = trace_summary(id, rows, n);
    char cost[AMOUNT_TEXT_BYTES], latency[AMOUNT_TEXT_BYTES];

    jsonw_obj(w);
    jsonw_kslice(w, "id", id);
    row_json_time(w, "timestamp", t.at_us);
    write_text(w, "name", t.trace_name.n > 0 ? t.trace_name : t.name);
    write_text(w, "userId", t.user);
    write_text(w, "sessionId", t.session);
    write_tags(w, t.tags);
    write_json(w, "input", t.input, "null");
    write_json(w, "output", t.output, "null");
    write_json(w, "metadata", t.meta, "{}");
    write_text(w, "release", t.release);
    jsonw_kslice(w, "environment", t.environment.n > 0 ? t.environment : SLICE("default"));
    jsonw_kbool(w, "public", false);
    jsonw_kstr(w, "htmlPath", "/ui/");
    jsonw_key(w, "latency");
    jsonw_raw(w, slice_str(amount_text((i128)t.total_us, 6, latency)));
    jsonw_key(w, "totalCost");
    jsonw_raw(w, slice_str(amount_text((i128)t.cost_pusd, 12, cost)));
    write_rows(w, "observations", rows, n, false, ids);
    write_rows(w, "scores", rows, n, true, ids);
    jsonw_obj_end(w);
}
