#include "node/pipeline/attempt/relay/response_id.h"

#include "base/text/split.h"
#include "base/thresholds.h"
#include "node/pipeline/request/record/exported.h"

#define RESPONSE_ID_BYTES    256
#define RESPONSE_START_BYTES 8192 /* Of a stream. Azure's first event has no id. */

static uint64_t response_id_key(struct req *r, struct body v, const char *path)
{
    char space[RESPONSE_ID_BYTES];
    const struct slice id = body_string_in(body_get(v, path), space, sizeof space);

    if (r->worker->exports) {
        exported_note_id(r, id);
    }
    return row_response_key(id);
}

/* Most responses and streams begin with the id. Returns 0 otherwise. */
static uint64_t response_id_at_start(struct slice text)
{
    const struct slice field = SLICE("data: "), start = SLICE("{\"id\":\"");
    const size_t skip = slice_starts(text, field) ? field.n : 0;
    size_t n;

    text = slice_of(text.p + skip, text.n - skip);
    if (!slice_starts(text, start)) {
        return 0;
    }
    text = slice_of(text.p + start.n, text.n - start.n);
    n = slice_find(text, '"');
    return n < text.n && slice_find(slice_of(text.p, n), '\\') == n
               ? row_response_key(slice_of(text.p, n))
               : 0;
}

static uint64_t response_id_of_events(struct req *r, struct slice events)
{
    static const char *const paths[DIALECT_N_] = {[DIALECT_OPENAI] = "id",
                                                  [DIALECT_ANTHROPIC] = "message.id",
                                                  [DIALECT_RESPONSES] = "response.id",
                                                  [DIALECT_GEMINI] = "responseId",
                                                  [DIALECT_BEDROCK] = "id"};
    uint64_t key = 0;

    while (events.n > 0 && key == 0) {
        const struct slice line = split_next(&events, '\n');

        if (slice_starts(line, SLICE("data:"))) {
            key = response_id_key(r, body_of_text(slice_of(line.p + 5, line.n - 5)),
                                  paths[r->dialect]);
        }
    }
    return key;
}

void response_id_note(const struct attempt *a)
{
    const struct chunkq *q = &a->relay.hold;
    struct req *r = a->req;
    char start[RESPONSE_START_BYTES];

    if (q->first == NULL || r->worker->rows.to == NULL || !call_generates_text(a->call)) {
        return;
    }
    r->log.response_key = response_id_at_start(slice_of(q->first->p, q->first->n));
    if (r->log.response_key > 0 && !r->worker->exports) {
        return;
    }
    if (!a->stream) {
        const struct body document =
            q->n_bytes <= THRESHOLD_SCAN_BYTES
                ? body_of_chunks(q)
                : body_of_text(slice_of(start, chunkq_peek(q, 0, start, sizeof start)));

        r->log.response_key =
            response_id_key(r, document, r->dialect == DIALECT_GEMINI ? "responseId" : "id");
        return;
    }
    r->log.response_key = response_id_of_events(
        r, q->first->n == q->n_bytes ? slice_of(q->first->p, q->first->n)
                                     : slice_of(start, chunkq_peek(q, 0, start, sizeof start)));
}
