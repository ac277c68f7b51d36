#include "node/telemetry/formats/helicone.h"

#include <stdlib.h>

static struct slice helicone_value(struct spans *s, yyjson_val *v)
{
    struct slice json = SLICE("");
    size_t n = 0;
    char *text;

    if (yyjson_is_str(v)) {
        return json_slice(v);
    }
    if (v != NULL && !yyjson_is_null(v)) {
        text = yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);
        json = text != NULL ? arena_slice(&s->arena, slice_of(text, n)) : json;
        free(text);
    }
    return json;
}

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

static void helicone_usage(struct spans *s, yyjson_val *result, struct row *r)
{
    yyjson_val *usage = yyjson_obj_get(result, "usage");
    struct slice model = json_slice(yyjson_obj_get(result, "model"));

    if (yyjson_is_obj(usage)) {
        span_usage(helicone_value(s, usage), r);
    }
    r->model = model.n > 0 ? arena_slice(&s->arena, model) : r->model;
}

/* Extracts the content and usage from a raw event stream. */
static void helicone_stream(struct spans *s, struct slice text, struct row *r)
{
    struct buf content;

    buf_init(&content, ROW_TEXT_BYTES_MAX * 2);
    while (text.n > 0) {
        size_t end = slice_find(text, '\n');
        struct slice line = slice_trim(slice_of(text.p, end));
        yyjson_doc *doc;
        if (slice_starts(line, SLICE("data:")) &&
            json_parse_loose_raw(slice_of(line.p + 5, line.n - 5), &doc) == 0) {
            yyjson_val *root = yyjson_doc_get_root(doc);
            yyjson_val *choice = yyjson_arr_get_first(yyjson_obj_get(root, "choices"));
            buf_add_slice(&content,
                          json_slice(yyjson_obj_get(yyjson_obj_get(choice, "delta"), "content")));
            helicone_usage(s, root, r);
            yyjson_doc_free(doc);
        }
        text = end < text.n ? slice_of(text.p + end + 1, text.n - end - 1) : SLICE("");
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
    r->input = helicone_value(s, input != NULL ? input : json);
}

int helicone_read(struct spans *s, struct slice body, struct errmsg *err)
{
    yyjson_val *root, *request, *response, *result, *status, *timing;
    struct row r = s->defaults;
    struct slice text;
    yyjson_doc *doc;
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
    r.output = text.n > 0 ? text : helicone_value(s, result);
    helicone_usage(s, result, &r);
    helicone_stream(s, text, &r);
    status = yyjson_obj_get(response, "status");
    (void)scan_u64(span_number(status), 999, &http);
    r.status = http;
    r.code = http >= 400 ? SLICE("error") : SLICE("");
    r.at_us = helicone_time(timing, "startTime");
    r.end_us = helicone_time(timing, "endTime");
    r.total_us = r.end_us > r.at_us && r.at_us > 0 ? r.end_us - r.at_us : 0;
    r.at_us = r.at_us > 0 ? r.at_us : r.seen_us;
    spans_put(s, &r);
    yyjson_doc_free(doc);
    return 0;
}
