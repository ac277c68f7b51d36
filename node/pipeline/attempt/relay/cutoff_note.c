#include "node/pipeline/attempt/relay/cutoff_note.h"

#include "base/check.h"
#include "base/text/percent.h"
#include "node/pipeline/request/agent.h"

#define CUTOFF_NOTE_BYTES 4096

struct cutoff_note {
    struct req *req;
    const char *header, *text; /* NULL until cutoff_note_prepare(). */
};

/* The model's own limit would have ended the response without the gateway too. */
bool cutoff_note_is_due(const struct attempt *a)
{
    const struct chat_usage *u = chat_answer_usage(a->relay.parser);
    const uint64_t tokens = u->known ? u->output_tokens : UINT64_MAX;
    int64_t limit;

    if (chat_answer_finish(a->relay.parser) != FINISH_LENGTH) {
        return false;
    }
    if (a->admission.lowered_for != nullptr) {
        return clamp_has_cut(&a->admission, tokens);
    }
    limit = a->req->record->lowered_output;
    return limit > 0 && tokens >= (uint64_t)limit &&
           (a->price == nullptr || limit != a->price->max_output_tokens);
}

const char *cutoff_note_text(const struct attempt *a, struct arena *arena)
{
    const struct view_budget *b = a->admission.lowered_for;
    const long long limit = a->req->record->lowered_output;

    if (b == nullptr) {
        return arena_printf(
            arena, "The gateway's output limit of %lld tokens cut off the response.", limit);
    }
    return arena_printf(
        arena, "The response was cut off at %lld tokens, the gateway's limit for the budget %.*s.",
        limit, SLICE_FMT(b->name));
}

/* --- in the body --- */

/* Gemini's API has a field for it. Codex prints the reason itself, which other clients compare. */
static bool cutoff_note_has_room(const struct req *r)
{
    return r->dialect == DIALECT_GEMINI ||
           (r->dialect == DIALECT_RESPONSES && agent_is(r, AGENT_CODEX));
}

static bool cutoff_note_is_length(void *, struct body reason)
{
    return finish_classify_value(reason) == FINISH_LENGTH;
}

static void cutoff_note_insert(const struct req *r, struct chunkq *q, const char *text)
{
    const bool is_gemini = r->dialect == DIALECT_GEMINI;
    const struct body all = body_of_chunks(q);
    const struct body reason =
        body_find_field(all, is_gemini ? "finishReason" : "reason", cutoff_note_is_length, nullptr);
    SCOPED(buf_deinit) struct buf json = {.cap = CUTOFF_NOTE_BYTES};
    struct chunkq rest;
    struct jsonw w;
    size_t at, end;

    if (!body_is_given(reason) ||
        body_is_given(body_find_field(all, "finishMessage", nullptr, nullptr))) {
        return;
    }
    end = body_offset(reason) + body_size(reason);
    at = is_gemini ? end : body_offset(reason);
    if (is_gemini) {
        jsonw_resume(&w, &json, true);
        jsonw_kstr(&w, "finishMessage", text);
    } else {
        jsonw_init(&w, &json);
        jsonw_str(&w, arena_printf(r->arena, "max_output_tokens. %s", text));
    }
    chunkq_init(&rest);
    chunkq_move(&rest, q);
    chunkq_move_n(q, &rest, at);
    chunkq_consume(&rest, end - at);
    chunkq_add_copy(q, json.p, json.n);
    chunkq_move(q, &rest);
    chunkq_deinit(&rest);
}

static void cutoff_note_on_output(void *state, struct chunkq *q, enum filter_output)
{
    const struct req *r = ((struct cutoff_note *)state)->req;
    const struct attempt *a = call_of(r)->attempt;

    if (cutoff_note_has_room(r) && a->relay.parser != nullptr && cutoff_note_is_due(a)) {
        cutoff_note_insert(r, q, cutoff_note_text(a, r->arena));
    }
}

static bool cutoff_note_is_set(const struct cutoff_note *n)
{
    return n->text != nullptr && (n->req->record->marks & MARK_CUT_OFF) != 0;
}

static void cutoff_note_on_document(void *state, struct body_document *doc)
{
    const struct cutoff_note *n = state;

    if (cutoff_note_has_room(n->req) && cutoff_note_is_set(n)) {
        body_document_write(doc);
        body_document_reset(doc);
        cutoff_note_insert(n->req, doc->bytes, n->text);
    }
}

/* --- in a header --- */

static void cutoff_note_on_headers(void *state, struct headers *h)
{
    const struct cutoff_note *n = state;

    if (cutoff_note_is_set(n)) {
        headers_set(h, "x-quorate-cut-off", slice_str(n->header));
    }
}

static void cutoff_note_on_trailers(void *state, const char *, struct headers *h)
{
    cutoff_note_on_headers(state, h);
}

/* --- the filter --- */

static struct cutoff_note *cutoff_note_of(struct req *r)
{
    static const struct filter filter = {"cutoff_note",
                                         .headers = cutoff_note_on_headers,
                                         .cost_headers = cutoff_note_on_trailers,
                                         .output = cutoff_note_on_output,
                                         .document = cutoff_note_on_document,
                                         .stage = STAGE_CLIENT};
    struct cutoff_note *n = filter_state(r, &filter);

    if (n == nullptr) {
        n = filter_attach(r, &filter, sizeof *n);
        n->req = r;
    }
    return n;
}

void cutoff_note_expect(struct req *r)
{
    if (cutoff_note_has_room(r)) {
        (void)cutoff_note_of(r);
    }
}

void cutoff_note_prepare(const struct attempt *a)
{
    const struct view_budget *b = a->admission.lowered_for;
    struct req *r = a->req;
    struct cutoff_note *n = cutoff_note_of(r);

    n->text = cutoff_note_text(a, r->arena);
    n->header = b == nullptr ? "gateway"
                             : arena_join(r->arena, SLICE("budget="),
                                          percent_encode_copy(r->arena, b->name, "-._~:/@"));
}
