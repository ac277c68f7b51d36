/* OpenAI's paths; Azure has them behind a prefix of its own, which may name the model:
 *
 *   /v1/embeddings      /openai/v1/embeddings      /openai/deployments/MODEL/embeddings
 *   /v1/responses       /openai/v1/responses       /openai/responses
 *
 * What is no chat (pictures, sound, moderations, rerank) goes to a provider that speaks OpenAI's
 * form as it came, but for the model's name, through the steps of all others:
 *
 *   admit   what is judged here is read from JSON or a form: the model, what bounds the cost
 *   send    the body with the provider's name of the model
 *   answer  JSON as that of embeddings; sound, texts and streams go on as they come (attempt.raw),
 *           and the usage at their end is read */
#include "base/check.h"
#include "base/http/form.h"
#include "base/json.h"
#include "node/pipeline/request/attempt.h"
#include "node/policy/guardrails/doc.h"
#include "node/policy/guardrails/rules.h"

#define PASS_TAIL_BYTES 8192 /* Of an answer: its usage stands there. */
#define PASS_NUMBER_MAX 1024
#define PASS_NAME_BYTES (6 * CHAT_MODEL_BYTES_MAX)

/* OpenAI's pictures: so many pixels for a token, by quality; their usual size is 1536x1024. */
#define PASS_PIXELS        (1536 * 1024)
#define PASS_PIXELS_HIGH   252
#define PASS_PIXELS_MEDIUM 993
#define PASS_PIXELS_LOW    3855
#define PASS_PARTIAL       100 /* Tokens of a picture that is shown before it is ready. */

#define PASS_VIDEO_SECONDS 4 /* Unless the request says otherwise. */
#define PASS_VIDEO_PIXELS  (720 * 1280)

static const char *const openai_calls[] = {[OPENAI_CHAT] = "chat/completions",
                                           [OPENAI_RESPONSES] = "responses",
                                           [OPENAI_COUNT] = "responses/input_tokens",
                                           [OPENAI_EMBEDDINGS] = "embeddings",
                                           [OPENAI_COMPLETIONS] = "completions",
                                           [OPENAI_IMAGES] = "images/generations",
                                           [OPENAI_IMAGE_EDITS] = "images/edits",
                                           [OPENAI_IMAGE_VARIATIONS] = "images/variations",
                                           [OPENAI_SPEECH] = "audio/speech",
                                           [OPENAI_TRANSCRIPTIONS] = "audio/transcriptions",
                                           [OPENAI_TRANSLATIONS] = "audio/translations",
                                           [OPENAI_MODERATIONS] = "moderations",
                                           [OPENAI_RERANK] = "rerank",
                                           [OPENAI_VIDEOS] = "videos",
                                           [OPENAI_REALTIME] = "realtime"};

static bool openai_cut(struct slice *path, struct slice prefix)
{
    if (!slice_starts(*path, prefix)) {
        return false;
    }
    *path = slice_of(path->p + prefix.n, path->n - prefix.n);
    return true;
}

/* "sim/echo" of "sim/echo/embeddings": its slash is not always escaped. */
static bool openai_deployment(struct slice path, const char *call, struct slice *ret)
{
    size_t n = strlen(call) + 1;

    *ret = slice_of(path.p, path.n > n ? path.n - n : 0);
    return ret->n > 0 && path.p[ret->n] == '/' && slice_ends(path, slice_str(call));
}

bool req_openai_path(struct slice path, enum openai_call *ret, struct slice *ret_deployment)
{
    bool named = openai_cut(&path, SLICE("/openai/deployments/"));

    *ret_deployment = SLICE("");
    if (!named && !openai_cut(&path, SLICE("/openai/v1/")) && !openai_cut(&path, SLICE("/v1/"))) {
        return false;
    }
    for (size_t i = 0; i < ARRAY_LEN(openai_calls); i++) {
        if (named ? openai_deployment(path, openai_calls[i], ret_deployment)
                  : slice_eq(path, slice_str(openai_calls[i]))) {
            *ret = (enum openai_call)i;
            return true;
        }
    }
    return false;
}

bool req_azure_path(struct slice path, struct arena *a, struct slice *ret)
{
    static const char *const trees[] = {"models",      "files",  "batches", "responses",
                                        "moderations", "videos", "realtime"};
    bool ours = false;
    struct slice part;

    if (!openai_cut(&path, SLICE("/openai/"))) {
        return false;
    }
    (void)openai_cut(&path, SLICE("v1/"));
    part = slice_of(path.p, slice_find(path, '/'));
    for (size_t i = 0; i < ARRAY_LEN(trees); i++) {
        ours = ours || slice_eq(part, slice_str(trees[i]));
    }
    *ret = ours ? slice_str(arena_join(a, SLICE("/v1/"), path)) : SLICE("");
    return ours;
}

bool req_openai_admit(struct req *r)
{
    struct slice deployment;
    enum openai_call call;

    if (r->native.n > 0) {
        req_native_admit(r);
        return true;
    }
    if (r->dialect == DIALECT_OPENAI && req_files_begin(r)) {
        return true;
    }
    if (!req_openai_path(exchange_request(r->exchange)->path, &call, &deployment)) {
        return true;
    }
    r->counts = call == OPENAI_COUNT;
    if (call >= OPENAI_PASS) {
        r->plain = openai_calls[call];
        req_pass_begin(r, call);
        return true;
    }
    if (call == OPENAI_EMBEDDINGS) {
        r->plain = openai_calls[OPENAI_EMBEDDINGS];
        chat_scan_plain(r->scan);
    } else if (call == OPENAI_COMPLETIONS) {
        r->legacy = true;
        chat_scan_legacy(r->scan);
    }
    if (deployment.n > 0 && !chat_scan_named(r->scan, req_unescape(r->arena, deployment))) {
        (void)req_fail(r, 400, "invalid_request",
                       "The model's name must be 1 to %d bytes without control characters.",
                       CHAT_MODEL_BYTES_MAX);
        return false;
    }
    return true;
}

/* --- what is no chat --- */

struct req_pass {
    enum openai_call call;
    bool is_form, has_files, has_model;
    struct slice model, size, quality;
    size_t model_at; /* In the body; its end follows. */
    size_t model_end;
    bool insert; /* The body names none: here is room for it. */
    uint64_t n, partial, seconds;
    struct spec_work video;
    struct chat_facts facts;
};

void req_pass_begin(struct req *r, enum openai_call call)
{
    r->pass = arena_zalloc(r->arena, sizeof *r->pass);
    r->pass->call = call;
}

static bool openai_makes_pictures(const struct req_pass *p)
{
    return p->call == OPENAI_IMAGES || p->call == OPENAI_IMAGE_EDITS ||
           p->call == OPENAI_IMAGE_VARIATIONS;
}

/* --- the request --- */

/* False: said twice, so that two readers could take another one each. */
static bool openai_take(struct req_pass *p, struct slice name, struct slice value, size_t at)
{
    if (slice_eq(name, SLICE("model"))) {
        if (p->has_model) {
            return false;
        }
        p->has_model = true;
        p->model = value;
        p->model_at = at;
        p->model_end = at + value.n;
    } else if (slice_eq(name, SLICE("size"))) {
        if (p->size.n > 0) {
            return false;
        }
        p->size = value;
    } else if (p->call == OPENAI_VIDEOS && slice_eq(name, SLICE("seconds"))) {
        return p->seconds == 0 && scan_u64(value, PASS_NUMBER_MAX, &p->seconds) == 0 &&
               p->seconds > 0;
    } else if (slice_eq(name, SLICE("quality"))) {
        p->quality = value;
    } else if (slice_eq(name, SLICE("n"))) {
        return scan_u64(value, PASS_NUMBER_MAX, &p->n) == 0 && p->n > 0;
    } else if (slice_eq(name, SLICE("partial_images"))) {
        return scan_u64(value, PASS_NUMBER_MAX, &p->partial) == 0;
    }
    return true;
}

static bool openai_read_form(struct req_pass *p, struct slice body, struct slice boundary)
{
    struct slice rest = body;
    struct form_part part;
    int rv;

    while ((rv = form_parse(&rest, boundary, &part)) == 0) {
        p->has_files = p->has_files || part.is_file;
        if (!part.is_file &&
            !openai_take(p, part.name, part.value, (size_t)(part.value.p - body.p))) {
            return false;
        }
    }
    return rv == Q_ENOTFOUND;
}

/* Where the string at @at ends, as it was written: "openai\/gpt-image-1". */
static size_t openai_string_end(const struct chunkq *body, size_t at)
{
    char text[PASS_NAME_BYTES];
    size_t n = chunkq_peek(body, at, text, sizeof text), i = 0;

    while (i < n && text[i] != '"') {
        i += text[i] == '\\' ? 2 : 1;
    }
    return at + i;
}

/* @body has room behind it, and is changed. */
static bool openai_read_json(struct req *r, struct req_pass *p, char *body, size_t n)
{
    yyjson_val *key, *val;
    yyjson_doc *doc = NULL;
    size_t i, max;
    bool good = json_parse_in_place(body, n, &doc) == 0 && yyjson_is_obj(yyjson_doc_get_root(doc));

    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, max, key, val)
    {
        struct slice name = json_slice(key), text = doc_raw(val);
        p->has_files = p->has_files || (slice_starts(name, SLICE("image")) && !yyjson_is_raw(val));
        if (yyjson_is_str(val) || (yyjson_is_raw(val) && !slice_eq(name, SLICE("model")))) {
            good = good && openai_take(p, arena_slice(r->arena, name), arena_slice(r->arena, text),
                                       (size_t)(text.p - body));
        }
    }
    yyjson_doc_free(doc);
    if (p->has_model) {
        p->model_end = openai_string_end(&r->body, p->model_at);
    }
    return good;
}

/* --- what is known of it --- */

/* Of "1280x720". */
static uint64_t openai_pixels(struct slice size, uint64_t otherwise)
{
    size_t x = slice_find(size, 'x');
    uint64_t w, h;

    return x < size.n && scan_u64(slice_of(size.p, x), 65536, &w) == 0 &&
                   scan_u64(slice_of(size.p + x + 1, size.n - x - 1), 65536, &h) == 0
               ? w * h
               : otherwise;
}

/* The tokens of one picture, at most. */
static int64_t openai_picture_tokens(const struct req_pass *p)
{
    uint64_t pixels = openai_pixels(p->size, PASS_PIXELS);
    uint64_t per = slice_eq(p->quality, SLICE("low"))      ? PASS_PIXELS_LOW
                   : slice_eq(p->quality, SLICE("medium")) ? PASS_PIXELS_MEDIUM
                                                           : PASS_PIXELS_HIGH;

    return (int64_t)(pixels / per + 1 + PASS_PARTIAL * p->partial);
}

static enum step_next openai_facts(struct req *r, struct req_pass *p)
{
    struct chat_facts *f = &p->facts;

    if (!p->has_model && p->call == OPENAI_MODERATIONS) { /* As OpenAI has it. */
        p->model = SLICE("omni-moderation-latest");
        p->insert = !p->is_form;
        p->has_model = p->insert;
    }
    *f = (struct chat_facts){.n = 1, .n_messages = 1, .max_output = -1};
    if (!p->has_model || p->model.n == 0 || !slice_copy_str(p->model, f->model, sizeof f->model)) {
        (void)req_fail(r, 400, "invalid_request",
                       "The request body is not valid: `model` must be a string of 1 to %d bytes.",
                       CHAT_MODEL_BYTES_MAX);
        r->error.param = "model";
        return STEP_REFUSED;
    }
    for (const char *c = f->model; *c != 0; c++) {
        if ((unsigned char)*c < ' ' || *c == 0x7f) {
            return req_fail(r, 400, "invalid_request", "`model` has control characters.");
        }
    }
    f->body_bytes = r->body.n_bytes;
    f->refers = f->media = p->has_files;
    f->files = p->call == OPENAI_VIDEOS || p->call == OPENAI_IMAGE_EDITS; /* It may name some. */
    if (openai_makes_pictures(p)) {
        f->n = p->n > 0 ? (int64_t)p->n : 1;
        f->max_output = openai_picture_tokens(p);
        f->media = true;
    } else if (p->call == OPENAI_VIDEOS) {
        p->video.seconds = p->seconds > 0 ? (int64_t)p->seconds : PASS_VIDEO_SECONDS;
        p->video.pixels =
            p->size.n > 0 ? (int64_t)openai_pixels(p->size, INT32_MAX) : PASS_VIDEO_PIXELS;
        r->job = JOB_VIDEO;
        r->work = &p->video;
    } else if (p->call == OPENAI_MODERATIONS || p->call == OPENAI_RERANK) {
        f->max_output = 1; /* For bounds, which need one. */
    }
    r->facts = f;
    return p->call == OPENAI_REALTIME ? realtime_facts(r, f) : STEP_ON;
}

/* Files and batches have no model of their own: what they hold is not looked at. */
static enum step_next openai_read_kept(struct req *r)
{
    struct slice type = headers_get(&exchange_request(r->exchange)->headers, "content-type");
    struct chat_facts *f = &r->pass->facts;

    r->pass->is_form = form_boundary(type).n > 0 || (r->native.n > 0 && type.n > 0);
    *f = (struct chat_facts){.n = 1, .n_messages = 1, .max_output = 1};
    (void)slice_copy_str(slice_str(req_files_name(r)), f->model, sizeof f->model);
    r->facts = f;
    return req_files_read(r) ? STEP_ON
                             : req_fail(r, 400, "invalid_request",
                                        "A batch needs the id of a file: input_file_id.");
}

static enum step_next openai_read(struct req *r)
{
    struct slice type = headers_get(&exchange_request(r->exchange)->headers, "content-type");
    struct slice boundary = form_boundary(type);
    struct req_pass fresh = {.call = r->pass->call, .is_form = boundary.n > 0};
    size_t n = r->body.n_bytes;
    char *body = arena_alloc(r->arena, n + JSON_ROOM);
    bool good;

    *r->pass = fresh;
    n = chunkq_peek(&r->body, 0, body, n);
    good = boundary.n > 0 ? openai_read_form(r->pass, slice_of(body, n), boundary)
                          : openai_read_json(r, r->pass, body, n);
    if (!good) {
        r->body_bad = true;
        return req_fail(r, 400, "invalid_request",
                        "The request body is not valid: expected %s, with each field once.",
                        boundary.n > 0 ? "a form (multipart/form-data)" : "a JSON object");
    }
    return openai_facts(r, r->pass);
}

enum step_next req_pass_read(struct req *r)
{
    return r->files != NULL ? openai_read_kept(r) : openai_read(r);
}

/* A form can be read by no guardrail; nor can pictures and sound that come back. */
enum step_next req_pass_guard(struct req *r, const struct spec_guardrail *g, struct slice name)
{
    bool blind;

    if (r->pass == NULL || req_files_is_result(r)) {
        return (g->on & SPEC_ON_OUTPUT) == 0
                   ? STEP_ON
                   : req_fail(r, 403, "guardrail_blocked",
                              "The guardrail %.*s cannot judge answers that are fetched later.",
                              SLICE_FMT(name));
    }
    blind = openai_makes_pictures(r->pass) || r->pass->call == OPENAI_SPEECH || r->job == JOB_VIDEO;
    if (r->files != NULL || r->turn != NULL) {
        return req_fail(r, 403, "guardrail_blocked",
                        "The guardrail %.*s cannot judge %s: they do not pass where it holds.",
                        SLICE_FMT(name),
                        r->native.n > 0 ? "requests in a form of the provider's own"
                                        : "files, batches and realtime sessions");
    }
    if (!r->pass->is_form && !(blind && (g->on & SPEC_ON_OUTPUT) != 0)) {
        return STEP_ON;
    }
    return req_fail(r, 403, "guardrail_blocked",
                    "The guardrail %.*s cannot judge %s: such requests do not pass where it holds.",
                    SLICE_FMT(name),
                    r->pass->is_form ? "forms with files" : "pictures and sound in answers");
}

/* --- the provider --- */

void attempt_media_body(struct attempt *a, struct chunkq *out)
{
    const struct req_pass *p = a->req->pass;
    struct chunkq rest;
    char first = 0;

    chunkq_init(&rest);
    chunkq_share(&rest, &a->req->body);
    if (a->req->files != NULL) {
        chunkq_move(out, &rest);
        chunkq_deinit(&rest);
        return;
    }
    if (p->insert) {
        const char *member =
            arena_printf(&a->arena, "{\"model\":\"%.*s\",", SLICE_FMT(a->candidate.model));
        while (rest.n_bytes > 0 && first != '{') {
            (void)chunkq_peek(&rest, 0, &first, 1);
            chunkq_consume(&rest, 1);
        }
        chunkq_add_copy(out, member, strlen(member));
    } else {
        struct buf name;
        struct jsonw w;
        buf_init(&name, PASS_NAME_BYTES);
        jsonw_init(&w, &name);
        jsonw_slice(&w, a->candidate.model);
        chunkq_move_n(out, &rest, p->model_at);
        if (p->is_form) {
            chunkq_add_copy(out, a->candidate.model.p, a->candidate.model.n);
        } else {
            chunkq_add_copy(out, name.p + 1, name.n - 2); /* The quotes are there. */
        }
        chunkq_consume(&rest, p->model_end - p->model_at);
        buf_deinit(&name);
    }
    chunkq_move(out, &rest);
    chunkq_deinit(&rest);
}

void attempt_media_headers(const struct attempt *a, struct headers *h)
{
    const struct headers *client = &exchange_request(a->req->exchange)->headers;
    struct slice type = headers_get(client, "content-type"), accept = headers_get(client, "accept");

    if (a->req->pass->is_form) {
        headers_set(h, "content-type", type); /* It names the boundary. */
    }
    headers_set(h, "accept", accept.n > 0 ? accept : SLICE("*/*"));
}

uint64_t req_pass_output(const struct req *r)
{
    const struct chat_facts *f = &r->pass->facts;

    return f->max_output > 0 ? (uint64_t)(f->max_output * f->n) : 0;
}

/* --- the answer --- */

void attempt_media_some(struct attempt *a, struct block *block, const char *p, size_t n,
                        struct chunkq *out)
{
    size_t last = n < PASS_TAIL_BYTES ? n : PASS_TAIL_BYTES;

    if (a->tail.cap == 0) {
        buf_init(&a->tail, 4 * PASS_TAIL_BYTES);
    }
    buf_add(&a->tail, p + n - last, last);
    if (a->tail.n > 2 * PASS_TAIL_BYTES) {
        buf_consume(&a->tail, a->tail.n - PASS_TAIL_BYTES);
    }
    chunkq_add(out, block, p, n);
}

/* The last `"usage":{...}` that it has seen, in a stream's last event. */
int attempt_media_end(struct attempt *a)
{
    struct slice tail = buf_slice(&a->tail), found = SLICE("");
    size_t at;

    while ((at = slice_search(tail, SLICE("\"usage\":"))) < tail.n) {
        tail = slice_of(tail.p + at + 8, tail.n - at - 8);
        found = tail;
    }
    for (size_t i = 0, depth = 0; i < found.n; i++) {
        depth += found.p[i] == '{';
        depth -= found.p[i] == '}' && depth > 0;
        if (depth == 0 && found.p[i] == '}') {
            answer_usage_told(a->answer, slice_of(found.p, i + 1));
            break;
        }
    }
    buf_deinit(&a->tail);
    return 0;
}
