/* What is kept of a request for longer than its record in memory: a row for the node's records. */
#include <string.h>

#include "base/json.h"
#include "node/pipeline/request/req.h"
#include "node/telemetry/formats/export.h"

#define TRACEPARENT_CHARS 55 /* "00-" trace "-" span "-" flags (W3C Trace Context). */
#define TRACE_BYTES_MAX   64
#define META_BYTES        (16u << 10)

/* The request is a child of the span that its client is in. */
static void row_trace(const struct req *r, struct row *row)
{
    struct slice v = r->traceparent;

    if (v.n >= TRACEPARENT_CHARS && v.p[2] == '-' && v.p[35] == '-') {
        row->trace = slice_of(v.p + 3, 32);
        row->parent = slice_of(v.p + 36, 16);
    } else if (r->habits != NULL && r->habits->trace.n <= TRACE_BYTES_MAX) {
        row->trace = r->habits->trace; /* What feedback on it will name. */
    }
}

/* What a guardrail has hidden is hidden here, too. */
static void row_content(const struct req *r, struct row *row)
{
    size_t n = r->body.n_bytes < ROW_TEXT_BYTES_MAX + 1 ? r->body.n_bytes : ROW_TEXT_BYTES_MAX + 1;
    char *text;

    if (r->recorded) {
        text = arena_alloc(r->arena, n + 1);
        row->input = slice_of(text, chunkq_peek(&r->body, 0, text, n));
        row->output = r->said_text;
        row->name = r->record->internal ? SLICE(RECORD_INTERNAL) : SLICE("");
    }
}

static void row_attempts(struct jsonw *w, const struct record_attempt *a)
{
    jsonw_key(w, EXPORT_ATTEMPTS);
    jsonw_arr(w);
    for (; a != NULL; a = a->next) {
        jsonw_obj(w);
        jsonw_kstr(w, "provider", a->provider);
        jsonw_kstr(w, "model", a->model);
        jsonw_kstr(w, "error", a->code);
        jsonw_ku64(w, "end_us", a->end_us);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}

static void row_meta(const struct req *r, struct buf *out)
{
    struct jsonw w;

    jsonw_init(&w, out);
    jsonw_obj(&w);
    if (r->record->earlier != NULL) {
        row_attempts(&w, r->record->earlier);
    }
    for (size_t i = 0; i < r->facts_of.n_tags; i++) {
        jsonw_key_slice(&w, r->facts_of.tags[i].key);
        jsonw_slice(&w, r->facts_of.tags[i].value);
    }
    jsonw_obj_end(&w);
}

void req_row(const struct req *r)
{
    const struct record *rec = r->record;
    struct row row = {.id = slice_str(rec->id),
                      .seen_us = (uint64_t)loop_wall_ms(r->worker->loop) * 1000,
                      .at_us = (uint64_t)rec->at_ms * 1000,
                      .node = r->worker->node,
                      .team = slice_str(rec->team),
                      .key = slice_str(rec->key),
                      .user = r->facts_of.user,
                      .session = r->facts_of.session,
                      .model_asked = slice_str(rec->model_asked),
                      .provider = slice_str(rec->provider),
                      .model = slice_str(rec->model),
                      .code = slice_str(rec->code),
                      .why = slice_str(rec->why),
                      .status = (uint64_t)rec->status,
                      .attempts = rec->attempts,
                      .flags =
                          (rec->stream ? ROW_STREAM : 0) | (rec->client_left ? ROW_CLIENT_LEFT : 0),
                      .input_tokens = rec->input_tokens,
                      .output_tokens = rec->output_tokens,
                      .cached_tokens = r->cached_tokens,
                      .prompt = r->prompt_name,
                      .prompt_version = r->prompt_version,
                      .chosen = rec->chosen != NULL ? slice_str(rec->chosen) : SLICE(""),
                      .cost_pusd = (uint64_t)i128_to_i64_sat(rec->cost_pusd),
                      .total_us = rec->total_us,
                      .first_byte_us = rec->first_byte_us,
                      .overhead_us = rec->overhead_us};
    struct buf meta;

    row_trace(r, &row);
    row_content(r, &row);
    if (r->facts_of.n_tags == 0 && rec->earlier == NULL) {
        records_out_add(&r->worker->rows, &row);
        return;
    }
    buf_init(&meta, META_BYTES);
    row_meta(r, &meta);
    row.meta = buf_slice(&meta);
    records_out_add(&r->worker->rows, &row);
    buf_deinit(&meta);
}
