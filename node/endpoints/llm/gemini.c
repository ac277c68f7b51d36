#include "node/endpoints/llm/gemini.h"

#include "base/crypto.h"
#include "base/mem.h"
#include "base/text/split.h"
#include "node/endpoints/llm/llm.h"

bool gemini_has_method(struct slice name)
{
    static const char *const methods[] = {":generateContent", ":streamGenerateContent",
                                          ":countTokens", ":embedContent", ":batchEmbedContents"};

    for (size_t i = 0; i < ARRAY_LEN(methods); i++) {
        if (slice_ends(name, slice_str(methods[i]))) {
            return true;
        }
    }
    return false;
}

static bool gemini_read_model(struct call *call, bool stream)
{
    struct req *r = call->req;

    return chat_scan_path(call->scan, percent_decode(r->arena, r->params[0]), stream) ||
           call_refuse_model_name(call);
}

/* --- generateContent --- */

static bool gemini_generate_begin(struct call *call)
{
    return gemini_read_model(call, false);
}

static const struct call_api generate_api = {.begin = gemini_generate_begin};

const struct handler gemini_generate_handler = CALL_HANDLER(DIALECT_GEMINI, &generate_api);

/* --- streamGenerateContent: without alt=sse the stream is one JSON array --- */

/* Converts an event stream to the items of an array. */
struct gemini_array {
    bool any;      /* The array has an item. */
    bool open;     /* An event has begun. */
    bool skips;    /* The current line is not a data line. */
    bool after_cr; /* The last byte was a CR, so an LF belongs to it. */
    size_t at;     /* How much of "data:" the line has matched. */
};

static void array_line_end(struct gemini_array *l)
{
    if (l->at == 0 && !l->skips) {
        l->open = false; /* An empty line ends an event. */
    }
    l->at = 0;
    l->skips = false;
}

/* Returns how many bytes of @s it has consumed. */
static size_t array_feed(struct gemini_array *l, struct slice s, struct buf *out)
{
    static const char name[] = "data:";
    const size_t n_name = sizeof name - 1;
    size_t n = 0;

    if (s.p[0] == '\n' || s.p[0] == '\r') {
        if (s.p[0] == '\r' || !l->after_cr) {
            array_line_end(l);
        }
        l->after_cr = s.p[0] == '\r';
        return 1;
    }
    l->after_cr = false;
    if (l->skips || l->at > n_name) {
        while (n < s.n && s.p[n] != '\n' && s.p[n] != '\r') {
            n++;
        }
        if (!l->skips) {
            buf_add(out, s.p, n);
        }
        return n;
    }
    if (l->at < n_name) {
        l->skips = s.p[0] != name[l->at];
        l->at++;
        return 1;
    }
    buf_add_str(out, l->open ? "\n" : l->any ? ",\r\n" : "[");
    l->any = l->open = true;
    l->at++;
    return s.p[0] == ' ';
}

static void gemini_encode_array(struct call *call, struct chunkq *piece, bool end)
{
    struct gemini_array *array = call->api_state;
    struct buf out;

    buf_init(&out, piece->n_bytes * 2 + 64);
    for (const struct chunk *c = piece->first; c != NULL; c = c->next) {
        for (size_t at = 0; at < c->n;) {
            at += array_feed(array, slice_of(c->p + at, c->n - at), &out);
        }
    }
    if (end) {
        buf_add_str(&out, array->any ? "]" : "[]");
    }
    chunkq_consume(piece, piece->n_bytes);
    if (out.n > 0) {
        chunkq_add_copy(piece, out.p, out.n);
    }
    buf_deinit(&out);
}

static bool gemini_query_has(struct slice query, struct slice word)
{
    while (query.n > 0) {
        if (slice_eq(split_next(&query, '&'), word)) {
            return true;
        }
    }
    return false;
}

static bool gemini_stream_begin(struct call *call);

static const struct call_api event_stream_api = {.begin = gemini_stream_begin};
static const struct call_api array_stream_api = {.begin = gemini_stream_begin,
                                                 .encode_stream = gemini_encode_array,
                                                 .stream_type = "application/json; charset=utf-8"};

static bool gemini_stream_begin(struct call *call)
{
    struct req *r = call->req;

    if (!gemini_query_has(exchange_request(r->exchange)->query, SLICE("alt=sse"))) {
        call->api = &array_stream_api;
        call->api_state = arena_zalloc(r->arena, sizeof(struct gemini_array));
    }
    return gemini_read_model(call, true);
}

const struct handler gemini_stream_handler = CALL_HANDLER(DIALECT_GEMINI, &event_stream_api);

/* --- countTokens and embeddings --- */

static bool gemini_json_begin(struct call *call)
{
    if (!gemini_read_model(call, false)) {
        return false;
    }
    chat_scan_plain(call->scan);
    return true;
}

static enum step_result gemini_embed_prepare(struct attempt *a)
{
    const struct fitness_target target = attempt_fitness_target(a);

    if (fitness_serves_embeddings(&target, DIALECT_GEMINI)) {
        return STEP_NEXT;
    }
    attempt_error(a, 400, "unsupported_parameter",
                  "%s requires a provider with the dialect gemini, openai or bedrock, but "
                  "%.*s has a different dialect.",
                  a->call->operation, SLICE_FMT(a->candidate.provider->name));
    a->call->last_error.try_next = true;
    return STEP_REFUSED;
}

static enum step_result gemini_respond_locally(struct attempt *a)
{
    if (a->provider == NULL) {
        return llm_sim_gemini(a);
    }
    return a->api->output == CALL_OUTPUT_TOKEN_COUNT ? llm_estimate_tokens(a) : STEP_NEXT;
}

static void gemini_set_model(yyjson_mut_doc *doc, yyjson_mut_val *obj, const char *name)
{
    if (yyjson_mut_obj_get(obj, "model") != NULL) {
        (void)yyjson_mut_obj_remove_key(obj, "model");
        (void)yyjson_mut_obj_add_str(doc, obj, "model", name);
    }
}

/* These bodies name the model again, in several places. */
static bool gemini_write_body(struct attempt *a, struct chunkq *out)
{
    yyjson_mut_val *root, *request;
    yyjson_doc *doc = NULL;
    yyjson_mut_doc *copy;
    size_t i, n, len = 0;
    struct body_edit e;
    const char *name;
    char *text;

    if (a->dialect != DIALECT_GEMINI) {
        return llm_embeddings_write_body(a, out); /* The body has been translated. */
    }
    name = arena_join(&a->arena, SLICE("models/"), a->candidate.model);
    (void)json_parse_loose_raw(body_edit_begin(&e, attempt_body(a), BODY_STRUCTURE), &doc);
    copy = yyjson_doc_mut_copy(doc, NULL);
    root = yyjson_mut_doc_get_root(copy);
    gemini_set_model(copy, root, name);
    gemini_set_model(copy, yyjson_mut_obj_get(root, "generateContentRequest"), name);
    yyjson_mut_arr_foreach(yyjson_mut_obj_get(root, "requests"), i, n, request)
    {
        gemini_set_model(copy, request, name);
    }
    text = yyjson_mut_write(copy, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &len);
    body_edit_restore(&e, text != NULL ? slice_of(text, len) : SLICE("{}"), out);
    body_edit_deinit(&e);
    mem_free(text);
    yyjson_mut_doc_free(copy);
    yyjson_doc_free(doc);
    return true;
}

#define GEMINI_JSON_API(method)                                                  \
    .input = CALL_INPUT_JSON, .operation = (method), .begin = gemini_json_begin, \
    .respond_locally = gemini_respond_locally, .write_body = gemini_write_body,  \
    .writes_early = true

static const struct call_api gemini_count_api = {
    GEMINI_JSON_API("countTokens"), .output = CALL_OUTPUT_TOKEN_COUNT, .reserves_nothing = true,
    .on_error = llm_estimate_after_error};
static const struct call_api embed_api = {
    GEMINI_JSON_API("embedContent"), .output = CALL_OUTPUT_EMBEDDINGS, .billing = BILLING_ESTIMATE,
    .prepare = gemini_embed_prepare};
static const struct call_api embed_batch_api = {
    GEMINI_JSON_API("batchEmbedContents"), .output = CALL_OUTPUT_EMBEDDINGS,
    .billing = BILLING_ESTIMATE, .prepare = gemini_embed_prepare,
    .next_page = llm_embeddings_next_page};

const struct handler gemini_count_handler = CALL_HANDLER(DIALECT_GEMINI, &gemini_count_api);
const struct handler gemini_embed_handler = CALL_HANDLER(DIALECT_GEMINI, &embed_api);
const struct handler gemini_embed_batch_handler = CALL_HANDLER(DIALECT_GEMINI, &embed_batch_api);
