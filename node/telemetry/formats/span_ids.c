#include "node/telemetry/formats/span_ids.h"

#include <ctype.h>

#include "base/check.h"
#include "node/telemetry/formats/message.h"

#define IDS_BYTES         256
#define IDS_REQUEST_BYTES 24 /* "req_" and 20 characters. Providers' ids are longer. */

static uint64_t ids_key(struct body v)
{
    char space[IDS_BYTES];

    return row_response_key(body_string_in(v, space, sizeof space));
}

/* Frameworks give their messages ids of their own, so a bare `id` must be a provider's. */
static uint64_t ids_of_output(struct body output)
{
    if (body_is_given(dialog_member(output, "choices object stop_reason"))) {
        return ids_key(body_get(output, "id"));
    }
    return ids_key(dialog_member(output,
                                 "responseId response_id llm_output.id response_metadata.id "
                                 "generations.0.0.message.kwargs.response_metadata.id "
                                 "generations.0.0.message.response_metadata.id raw.id"));
}

static uint64_t ids_of_meta(struct body meta)
{
    static const struct slice keys[] = {SLICE_INIT("gen_ai.response.id"),
                                        SLICE_INIT("ai.response.id"), SLICE_INIT("llm.response.id"),
                                        SLICE_INIT("response_id"), SLICE_INIT("message.id")};
    struct body_iter it;

    for (body_iter_init(&it, meta); body_next(&it);) {
        if (slice_is_among(it.key, keys, ARRAY_LEN(keys))) {
            return ids_key(it.value);
        }
    }
    return 0;
}

/* Returns the first of the gateway's request ids that follows @mark and then some punctuation. */
static struct slice ids_request_in(struct slice text, struct slice mark)
{
    for (size_t at; (at = slice_search(text, SLICE("req_"))) < text.n;) {
        const struct slice rest = slice_of(text.p + at, text.n - at);
        size_t n = 4, before = at;

        while (n < rest.n && isalnum((unsigned char)rest.p[n])) {
            n++;
        }
        while (before > 0 &&
               (ispunct((unsigned char)text.p[before - 1]) || text.p[before - 1] == ' ')) {
            before--;
        }
        if (n == IDS_REQUEST_BYTES && before >= mark.n &&
            slice_ieq(slice_of(text.p + before - mark.n, mark.n), mark)) {
            return slice_of(rest.p, n);
        }
        text = slice_of(rest.p + n, rest.n - n);
    }
    return SLICE("");
}

/* The history in the input can have the ids of earlier calls. So can the messages in `meta`. */
void span_ids_find(struct row *r)
{
    const size_t messages_at = (size_t)(r->flags >> ROW_META_CONTENT_SHIFT);
    const struct slice meta = slice_of(r->meta.p, messages_at > 0 ? messages_at : r->meta.n);
    const struct slice places[] = {meta, r->output, r->why};

    if (r->kind != ROW_GENERATION && r->kind != ROW_EMBEDDING) {
        return;
    }
    r->response_key = r->response_key > 0 ? r->response_key : ids_of_meta(body_of_text(meta));
    r->response_key =
        r->response_key > 0 ? r->response_key : ids_of_output(body_of_text(r->output));
    for (size_t i = 0; i < ARRAY_LEN(places) && r->request_id.n == 0; i++) {
        r->request_id = ids_request_in(places[i], SLICE("id"));
    }
}
