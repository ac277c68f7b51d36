#include "node/telemetry/formats/helicone.h"

#include "base/split.h"
#include "base/strmap.h"

#define HELICONE_PROPERTY "helicone-property-"

static uint64_t helicone_time(yyjson_val *timing, const char *key)
{
    static const char *const parts[] = {"seconds", "milliseconds"};
    yyjson_val *at = yyjson_obj_get(timing, key);
    uint64_t v[2] = {0, 0};

    for (size_t i = 0; i < 2; i++) {
        yyjson_val *part = yyjson_obj_get(at, parts[i]);
        struct slice text = span_number(part);
        (void)scan_u64(slice_of(text.p, slice_find(text, '.')), UINT32_MAX * 10ull, &v[i]);
    }
    return v[0] * 1000000 + v[1] * 1000;
}

/* Anthropic's streams count the input in their first event and the output in their last. */
static void helicone_usage(struct spans *s, yyjson_val *result, struct span_details *d,
                           struct row *r)
{
    yyjson_val *usage = yyjson_obj_get(result, "usage");
    struct slice model = json_slice(yyjson_obj_get(result, "model"));
    struct span_tokens t;

    usage = usage != NULL ? usage : yyjson_obj_get(result, "usageMetadata");
    usage = usage != NULL ? usage : yyjson_ptr_get(result, "/message/usage");
    if (yyjson_is_obj(usage)) {
        span_usage(span_json(s, usage), &t);
        d->tokens = t.input > 0 ? t : d->tokens;
        d->tokens.output = t.output;
    }
    r->model = model.n > 0 ? arena_slice(&s->arena, model) : r->model;
}

static bool helicone_is_credential(struct slice name)
{
    return slice_ieq(name, SLICE("helicone-auth")) || slice_ieq(name, SLICE("authorization")) ||
           (name.n > 4 && slice_ieq(slice_of(name.p + name.n - 4, 4), SLICE("-key")));
}

/* The logger passes the request's Helicone headers, and anything else, as `meta`. Headers of the
 * log request itself win. */
static void helicone_meta(struct spans *s, yyjson_val *meta, struct row *r)
{
    const size_t prefix = strlen(HELICONE_PROPERTY);
    yyjson_val *key, *v;
    struct strmap taken;
    struct jsonw w;
    size_t i, n;

    strmap_init(&taken);
    jsonw_init(&w, &s->meta);
    jsonw_obj(&w);
    (void)(r->meta.n > 0 && jsonw_merge(&w, r->meta, &taken));
    yyjson_obj_foreach(meta, i, n, key, v)
    {
        struct slice name = json_slice(key);
        if (slice_ieq(name, SLICE("helicone-user-id"))) {
            r->user = r->user.n > 0 ? r->user : span_value(s, v);
        } else if (slice_ieq(name, SLICE("helicone-session-id"))) {
            r->session = r->session.n > 0 ? r->session : span_value(s, v);
        } else if (!helicone_is_credential(name)) {
            if (name.n > prefix && slice_ieq(slice_of(name.p, prefix), SLICE(HELICONE_PROPERTY))) {
                name = slice_of(name.p + prefix, name.n - prefix);
            }
            if (strmap_put(&taken, name, s) == NULL) {
                jsonw_key_slice(&w, name);
                jsonw_raw(&w, span_json(s, v));
            }
        }
    }
    jsonw_obj_end(&w);
    r->meta = s->meta.n > 2 ? buf_slice(&s->meta) : r->meta;
    strmap_deinit(&taken);
}

/* Extracts the content and usage from a raw event stream. */
static void helicone_stream(struct spans *s, struct slice text, struct span_details *d,
                            struct row *r)
{
    struct buf content;

    buf_init(&content, SPAN_JSON_BYTES_MAX);
    while (text.n > 0) {
        struct slice line = slice_trim(split_next(&text, '\n'));
        yyjson_doc *doc;
        if (slice_starts(line, SLICE("data:")) &&
            json_parse_loose_raw(slice_of(line.p + 5, line.n - 5), &doc) == 0) {
            yyjson_val *root = yyjson_doc_get_root(doc);
            yyjson_val *choice = yyjson_arr_get_first(yyjson_obj_get(root, "choices"));
            buf_add_slice(&content,
                          json_slice(yyjson_obj_get(yyjson_obj_get(choice, "delta"), "content")));
            buf_add_slice(&content, json_slice(yyjson_ptr_get(root, "/delta/text")));
            helicone_usage(s, root, d, r);
            yyjson_doc_free(doc);
        }
    }
    r->output = content.n > 0 ? arena_slice(&s->arena, buf_slice(&content)) : r->output;
    buf_deinit(&content);
}

static void helicone_request(struct spans *s, yyjson_val *json, struct row *r)
{
    struct slice type = json_slice(yyjson_obj_get(json, "_type"));
    yyjson_val *input = yyjson_obj_get(json, "messages");

    if (slice_eq(type, SLICE("tool"))) {
        r->kind = ROW_TOOL;
        r->name = json_slice(yyjson_obj_get(json, "toolName"));
        input = yyjson_obj_get(json, "input");
    } else if (slice_eq(type, SLICE("vector_db"))) {
        r->kind = ROW_RETRIEVER;
        r->name = json_slice(yyjson_obj_get(json, "operation"));
        input = yyjson_obj_get(json, "text");
    } else {
        r->kind = ROW_GENERATION;
        r->model = json_slice(yyjson_obj_get(json, "model"));
    }
    r->input = span_value(s, input != NULL ? input : json);
}

int helicone_read(struct spans *s, struct slice body, struct errmsg *err)
{
    yyjson_val *root, *request, *response, *result, *status, *timing;
    struct row r = s->defaults;
    struct slice text;
    struct span_details d = {.states_cost = false};
    yyjson_doc *doc, *whole;
    uint64_t http = 0;
    int rv = json_parse_raw_numbers(body, &doc, err);

    if (rv != 0) {
        return rv;
    }
    root = yyjson_doc_get_root(doc);
    request = yyjson_obj_get(yyjson_obj_get(root, "providerRequest"), "json");
    response = yyjson_obj_get(root, "providerResponse");
    timing = yyjson_obj_get(root, "timing");
    if (!yyjson_is_obj(request) || !yyjson_is_obj(response)) {
        yyjson_doc_free(doc);
        errmsg_set(err, "expected an object with providerRequest.json and providerResponse");
        return Q_EPROTO;
    }
    helicone_request(s, request, &r);
    result = yyjson_obj_get(response, "json");
    text = json_slice(yyjson_obj_get(response, "textBody"));
    r.output = text.n > 0 ? text : span_value(s, result);
    helicone_usage(s, result, &d, &r);
    if (text.n > 0 && json_parse_loose_raw(text, &whole) == 0) {
        helicone_usage(s, yyjson_doc_get_root(whole), &d, &r);
        yyjson_doc_free(whole);
    }
    helicone_stream(s, text, &d, &r);
    helicone_meta(s, yyjson_ptr_get(root, "/providerRequest/meta"), &r);
    status = yyjson_obj_get(response, "status");
    (void)scan_u64(span_number(status), 999, &http);
    r.status = http;
    r.code = http >= 400 ? SLICE("error") : SLICE("");
    r.at_us = helicone_time(timing, "startTime");
    r.end_us = helicone_time(timing, "endTime");
    r.total_us = r.end_us > r.at_us && r.at_us > 0 ? r.end_us - r.at_us : 0;
    r.at_us = r.at_us > 0 ? r.at_us : r.seen_us;
    spans_set_details(s, &d, &r);
    spans_put(s, &r);
    yyjson_doc_free(doc);
    return 0;
}
