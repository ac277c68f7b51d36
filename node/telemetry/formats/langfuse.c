/* Each event creates or updates a trace, span, generation, event or score, and becomes a row of its
 * own. Rows with the same id are merged when read, so they may arrive in any order. */
#include "node/telemetry/formats/langfuse.h"

#include "base/check.h"
#include "node/telemetry/formats/score_config.h"
#include "node/telemetry/formats/url_params.h"

#define EVENT_TEXT_MAX  64    /* The longest id. */
#define EVENT_AHEAD_MAX 10000 /* Keeps a batch's rows near its arrival time. */

static struct slice member_text(struct spans *s, yyjson_val *body, const char *key)
{
    return span_value(s, yyjson_obj_get(body, key));
}

static uint64_t member_time(yyjson_val *body, const char *key)
{
    uint64_t us;

    return url_params_time(NULL, json_slice(yyjson_obj_get(body, key)), NULL, &us) ? us : 0;
}

static uint64_t member_count(struct spans *s, yyjson_val *body, const char *key)
{
    struct slice text = member_text(s, body, key);
    uint64_t n = 0;

    (void)scan_u64(text, UINT32_MAX, &n);
    return n;
}

/* --- events --- */

static void event_common(struct spans *s, yyjson_val *body, struct row *r)
{
    struct slice level = json_slice(yyjson_obj_get(body, "level"));

    r->name = json_slice(yyjson_obj_get(body, "name"));
    r->input = member_text(s, body, "input");
    r->output = member_text(s, body, "output");
    r->meta = member_text(s, body, "metadata");
    r->environment = json_slice(yyjson_obj_get(body, "environment"));
    r->release = json_slice(yyjson_obj_get(body, "release"));
    r->code = slice_eq(level, SLICE("ERROR"))     ? SLICE("error")
              : slice_eq(level, SLICE("WARNING")) ? SLICE("warning")
                                                  : SLICE("");
    r->why = json_slice(yyjson_obj_get(body, "statusMessage"));
    r->version = json_slice(yyjson_obj_get(body, "version"));
    r->flags |= (slice_eq(level, SLICE("DEBUG")) ? ROW_DEBUG : 0) |
                (yyjson_is_true(yyjson_obj_get(body, "public")) ? ROW_PUBLIC : 0);
}

static void event_trace(struct spans *s, yyjson_val *body, struct row *r)
{
    r->kind = ROW_TRACE;
    r->trace = r->id;
    r->at_us = member_time(body, "timestamp");
    r->trace_name = r->name;
    r->user = json_slice(yyjson_obj_get(body, "userId"));
    r->session = json_slice(yyjson_obj_get(body, "sessionId"));
    r->tags = member_text(s, body, "tags");
}

/* The older `usage` has the cost too, and may count something other than tokens. */
static void event_usage(struct spans *s, yyjson_val *body, struct row *r)
{
    yyjson_val *old = yyjson_obj_get(body, "usage"), *unit = yyjson_obj_get(old, "unit");
    const struct slice total = span_number(yyjson_obj_get(old, "totalCost"));
    struct span_details d = {.usage = member_text(s, body, "usageDetails"),
                             .cost = member_text(s, body, "costDetails"),
                             .parameters = member_text(s, body, "modelParameters")};

    span_usage(d.usage.n > 2 ? d.usage : span_value(s, old), &d.tokens);
    r->cost_pusd = d.cost.n > 2  ? span_cost(d.cost)
                   : total.n > 0 ? span_usd(total)
                                 : span_usd(span_number(yyjson_obj_get(old, "inputCost"))) +
                                       span_usd(span_number(yyjson_obj_get(old, "outputCost")));
    d.has_other_unit = yyjson_is_str(unit) && !yyjson_equals_str(unit, "TOKENS");
    spans_set_details(s, &d, r);
}

static void event_observation(struct spans *s, yyjson_val *body, enum row_kind kind, struct row *r)
{
    const struct slice type = json_slice(yyjson_obj_get(body, "type"));
    uint64_t first = member_time(body, "completionStartTime");
    enum row_kind named;

    r->kind = kind == ROW_SPAN && row_kind_parse(type, &named) && named != ROW_REQUEST &&
                      named < ROW_TRACE
                  ? named
                  : kind;
    r->flags |= slice_eq(type, SLICE("CHAIN")) ? ROW_CHAIN : 0;
    r->trace = json_slice(yyjson_obj_get(body, "traceId"));
    r->parent = json_slice(yyjson_obj_get(body, "parentObservationId"));
    r->at_us = member_time(body, "startTime");
    r->end_us = member_time(body, "endTime");
    r->total_us = r->at_us > 0 && r->end_us > r->at_us ? r->end_us - r->at_us : 0;
    r->first_byte_us = r->at_us > 0 && first > r->at_us ? first - r->at_us : 0;
    r->model = json_slice(yyjson_obj_get(body, "model"));
    r->prompt = json_slice(yyjson_obj_get(body, "promptName"));
    r->prompt_version = member_count(s, body, "promptVersion");
    event_usage(s, body, r);
}

/* A team without configs may still send the ids that it had in Langfuse. */
static const char *event_score_config(struct spans *s, struct row *r)
{
    const struct row *config = score_config_find(s->configs, s->n_configs, r->config);

    s->needs_configs = true;
    return config != NULL     ? score_config_apply(config, &s->arena, r)
           : s->n_configs > 0 ? "its configId is not that of one of the team's score configs"
                              : NULL;
}

/* The value keeps its type: numeric, categorical or boolean. */
static const char *event_score(struct spans *s, yyjson_val *body, struct row *r)
{
    yyjson_val *v = yyjson_obj_get(body, "value");
    struct slice type = json_slice(yyjson_obj_get(body, "dataType"));
    struct slice source = json_slice(yyjson_obj_get(body, "source"));

    r->kind = ROW_SCORE;
    r->trace = json_slice(yyjson_obj_get(body, "traceId"));
    r->parent = json_slice(yyjson_obj_get(body, "observationId"));
    r->session = json_slice(yyjson_obj_get(body, "sessionId"));
    r->at_us = member_time(body, "timestamp");
    r->output = member_text(s, body, "value");
    r->model_asked = type.n > 0          ? type
                     : yyjson_is_str(v)  ? SLICE("CATEGORICAL")
                     : yyjson_is_bool(v) ? SLICE("BOOLEAN")
                                         : SLICE("NUMERIC");
    r->why = json_slice(yyjson_obj_get(body, "comment"));
    if (r->trace.n + r->session.n == 0) { /* It scores a whole dataset run. */
        r->trace = r->ran = json_slice(yyjson_obj_get(body, "datasetRunId"));
    }
    r->config = json_slice(yyjson_obj_get(body, "configId"));
    r->queue = json_slice(yyjson_obj_get(body, "queueId"));
    r->author = json_slice(yyjson_obj_get(body, "authorUserId"));
    r->source = slice_eq(source, SLICE("ANNOTATION")) ? SLICE("HUMAN")
                : slice_eq(source, SLICE("EVAL"))     ? SLICE("LLM")
                                                      : r->source;
    if (r->name.n == 0 || r->output.n == 0 || r->trace.n + r->session.n + r->parent.n == 0) {
        return "a score needs a name, a value, and a traceId, sessionId or datasetRunId";
    }
    return r->config.n > 0 ? event_score_config(s, r) : NULL;
}

/* Among rows with one id the latest wins, so each row of a batch gets its own microsecond. Updates
 * go after all other events, because some SDKs send them before the event that they update. */
static uint64_t event_seen_us(const struct spans *s, struct slice type, size_t n_batch)
{
    size_t ahead = n_batch < EVENT_AHEAD_MAX ? n_batch : EVENT_AHEAD_MAX;

    return s->defaults.seen_us + s->n + (slice_ends(type, SLICE("-update")) ? ahead : 0);
}

/* Returns NULL, or the reason for rejecting the event. @sent_us is its own time, or 0. */
static const char *event_add(struct spans *s, struct slice type, yyjson_val *body, uint64_t sent_us,
                             size_t n_batch)
{
    static const struct {
        const char *type;
        enum row_kind kind;
    } types[] = {{"trace-", ROW_TRACE}, {"span-", ROW_SPAN},   {"generation-", ROW_GENERATION},
                 {"event-", ROW_EVENT}, {"score-", ROW_SCORE}, {"observation-", ROW_SPAN}};
    struct row r = s->defaults;

    r.id = json_slice(yyjson_obj_get(body, "id"));
    if (slice_eq(type, SLICE("sdk-log"))) {
        return NULL;
    }
    if (r.id.n == 0 && s->defaults.id.n > 0) {
        r.id = slice_str(arena_printf(&s->arena, "%.*s-%zu", SLICE_FMT(s->defaults.id), s->n));
    }
    if (r.id.n == 0 || r.id.n > EVENT_TEXT_MAX) {
        return "expected an id of 1 to 64 bytes";
    }
    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        if (!slice_starts(type, slice_str(types[i].type))) {
            continue;
        }
        event_common(s, body, &r);
        if (types[i].kind == ROW_TRACE) {
            event_trace(s, body, &r);
        } else if (types[i].kind == ROW_SCORE) {
            const char *why = event_score(s, body, &r);
            if (why != NULL) {
                return why;
            }
        } else {
            event_observation(s, body, types[i].kind, &r);
            if (r.trace.n == 0) {
                return "expected a traceId";
            }
        }
        if (r.at_us == 0 && !slice_ends(type, SLICE("-update"))) {
            r.at_us = sent_us > 0 ? sent_us : r.seen_us;
        }
        r.seen_us = event_seen_us(s, type, n_batch);
        spans_put(s, &r);
        return NULL;
    }
    return "unknown event type";
}

static void events_write_outcome(struct jsonw *w, struct slice id, const char *why, const char *cut)
{
    jsonw_obj(w);
    jsonw_kslice(w, "id", id);
    jsonw_ki64(w, "status", why != NULL ? 400 : 201);
    if (why != NULL || cut != NULL) {
        jsonw_kstr(w, "message", why != NULL ? why : cut);
    }
    jsonw_obj_end(w);
}

int langfuse_read_events(struct spans *s, struct slice body, struct buf *response,
                         struct errmsg *err)
{
    yyjson_val *batch, *one;
    struct jsonw w, bad;
    struct buf errors;
    yyjson_doc *doc;
    size_t i, n;
    int rv = json_parse_raw_numbers(body, &doc, err);

    if (rv != 0) {
        return rv;
    }
    batch = yyjson_obj_get(yyjson_doc_get_root(doc), "batch");
    if (!yyjson_is_arr(batch)) {
        yyjson_doc_free(doc);
        errmsg_set(err, "expected an object with batch");
        return Q_EPROTO;
    }
    buf_init(&errors, response->cap);
    jsonw_init(&bad, &errors);
    jsonw_arr(&bad);
    jsonw_init(&w, response);
    jsonw_obj(&w);
    jsonw_key(&w, "successes");
    jsonw_arr(&w);
    yyjson_arr_foreach(batch, i, n, one)
    {
        struct slice type = json_slice(yyjson_obj_get(one, "type"));
        size_t n_cut = s->n_cut;
        const char *why =
            event_add(s, type, yyjson_obj_get(one, "body"), member_time(one, "timestamp"), n);
        if (why != NULL) {
            spans_refuse(s, why);
        }
        events_write_outcome(why != NULL ? &bad : &w, json_slice(yyjson_obj_get(one, "id")), why,
                             s->n_cut > n_cut ? SPAN_CUT : NULL);
    }
    jsonw_arr_end(&w);
    jsonw_arr_end(&bad);
    jsonw_key(&w, "errors");
    jsonw_raw(&w, buf_slice(&errors));
    jsonw_obj_end(&w);
    buf_deinit(&errors);
    yyjson_doc_free(doc);
    return 0;
}

/* --- the scores endpoint --- */

int langfuse_read_scores(struct spans *s, struct slice body, struct slice *ret_id,
                         struct errmsg *err)
{
    yyjson_val *root, *one;
    yyjson_doc *doc;
    size_t i, n;
    int rv = json_parse_raw_numbers(body, &doc, err);

    *ret_id = SLICE("");
    if (rv != 0) {
        return rv;
    }
    root = yyjson_doc_get_root(doc);
    if (yyjson_is_arr(root)) {
        yyjson_arr_foreach(root, i, n, one)
        {
            const char *why = event_add(s, SLICE("score-create"), one, 0, n);
            if (why != NULL) {
                spans_refuse(s, why);
            }
        }
    } else {
        const char *why = event_add(s, SLICE("score-create"), root, 0, 1);
        *ret_id = arena_slice(&s->arena, json_slice(yyjson_obj_get(root, "id")));
        if (ret_id->n == 0 && why == NULL) {
            *ret_id = slice_str(arena_printf(&s->arena, "%.*s-0", SLICE_FMT(s->defaults.id)));
        }
        if (why != NULL) {
            errmsg_set(err, "%s", why);
            rv = Q_EPROTO;
        }
    }
    yyjson_doc_free(doc);
    return rv;
}

/* --- experiments --- */

void langfuse_mark_item(const struct span *span, struct row *r)
{
    struct slice experiment = SLICE("");
    bool is_root = false;

    for (size_t i = 0; i < span->n_attrs; i++) {
        const struct span_attr *a = &span->attrs[i];
        if (slice_eq(a->key, SLICE("langfuse.experiment.id"))) {
            experiment = a->value;
        } else if (slice_eq(a->key, SLICE("langfuse.experiment.item.root_observation_id"))) {
            is_root = slice_eq(a->value, span->id);
        }
    }
    r->ran = is_root ? experiment : r->ran;
}
