/* `contents` and `systemInstruction`, as clients of Gemini's write them. */
#include "base/json.h"
#include "node/llm/translate/gemini/gemini.h"

#define THOUGHTS_BYTES_MAX (64u << 20)

/* Clients give back a stream's pieces as they came: thoughts go on until they are signed, or
 * something else follows. */
struct contents_call {
    struct contents_call *next;
    const struct conv_part *part;
    bool answered;
};
struct contents {
    struct conv *c;
    struct conv_turn *turn;
    struct conv_part *thoughts; /* Going on; NULL none. */
    struct buf text;            /* Of them. */
    /* Calls since the last result but one; results mostly come in their order, so the next is
     * looked for from @from on first. */
    struct contents_call *calls, **last, *from;
    bool answering;
};

static int contents_bad(const struct contents *r, size_t at, const char *expected,
                        const char *member)
{
    return conv_bad(r->c, expected, "contents[%u].parts[%zu]%s", r->turn->at, at, member);
}

static struct conv_part *contents_add(struct contents *r, enum conv_kind kind, size_t at)
{
    struct conv_part *p = conv_add(r->c, r->turn, kind);

    p->at = (unsigned)at;
    return p;
}

/* --- thoughts --- */

static void contents_thoughts_end(struct contents *r)
{
    if (r->thoughts != NULL) {
        r->thoughts->text = arena_slice(r->c->arena, buf_slice(&r->text));
        r->thoughts = NULL;
        buf_clear(&r->text);
    }
}

static void contents_thoughts(struct contents *r, size_t at, struct slice text, struct slice sign)
{
    bool hidden;

    if (r->thoughts == NULL) {
        r->thoughts = contents_add(r, CONV_THINKING, at);
    }
    buf_add_slice(&r->text, text);
    if (sign.n > 0) {
        r->thoughts->maker = gemini_sign_of(r->c->arena, &sign, &hidden);
        r->thoughts->sign = sign;
        r->thoughts->hidden = hidden;
        contents_thoughts_end(r);
    }
}

/* --- pictures, sound, documents --- */

static enum conv_kind contents_kind(struct slice mime)
{
    return slice_starts(mime, SLICE("image/"))   ? CONV_IMAGE
           : slice_starts(mime, SLICE("audio/")) ? CONV_AUDIO
                                                 : CONV_FILE;
}

static int contents_blob(struct contents *r, struct conv_part *within, yyjson_val *blob, size_t at)
{
    struct slice mime = json_slice(gemini_get(blob, "mimeType"));
    enum conv_kind kind = contents_kind(mime);
    struct conv_part *p =
        within != NULL ? conv_add_within(r->c, within, kind) : contents_add(r, kind, at);

    p->mime = mime;
    p->name = json_slice(gemini_get(blob, "displayName"));
    p->data = gemini_base64(r->c->arena, json_slice(yyjson_obj_get(blob, "data")));
    if (p->data.n == 0 || mime.n == 0) {
        return contents_bad(r, at, "an object with mimeType and data", ".inlineData");
    }
    if (slice_starts(mime, SLICE("video/"))) {
        return conv_refuse_part(r->c, p, "it does not take video");
    }
    return kind == CONV_IMAGE ? conv_check_image(r->c, p) : 0;
}

static int contents_file(struct contents *r, yyjson_val *file, size_t at)
{
    struct slice mime = json_slice(gemini_get(file, "mimeType"));
    struct slice uri = json_slice(gemini_get(file, "fileUri"));
    struct conv_part *p = contents_add(r, contents_kind(mime), at);

    p->mime = mime;
    if (slice_search(uri, SLICE("generativelanguage.googleapis.com/")) < uri.n) {
        return conv_refuse_part(r->c, p, "only Google knows the files that are kept there");
    }
    return conv_read_url(p, uri) ? 0 : contents_bad(r, at, "a URL", ".fileData.fileUri");
}

/* --- calls and their results --- */

static void contents_called(struct contents *r, const struct conv_part *p)
{
    struct contents_call *call = arena_zalloc(r->c->arena, sizeof *call);

    if (r->answering || r->calls == NULL) {
        r->answering = false;
        r->last = &r->calls;
        r->from = call;
    }
    call->part = p;
    *r->last = call;
    r->last = &call->next;
}

static int contents_call(struct contents *r, yyjson_val *call, size_t at, struct slice sign)
{
    yyjson_val *args = yyjson_obj_get(call, "args");
    struct conv_part *p = contents_add(r, CONV_CALL, at);

    p->tool = json_slice(yyjson_obj_get(call, "name"));
    p->id = json_slice(yyjson_obj_get(call, "id"));
    if (p->id.n == 0) {
        p->id = slice_str(arena_printf(r->c->arena, "call_%u_%zu", r->turn->at, at));
    }
    if (sign.n > 0) {
        p->maker = gemini_sign_of(r->c->arena, &sign, &p->hidden);
        p->sign = sign;
    }
    if (p->tool.n == 0 || (args != NULL && !yyjson_is_obj(args) && !yyjson_is_null(args))) {
        return contents_bad(r, at, "an object with a name, and args that are an object",
                            ".functionCall");
    }
    p->args = yyjson_is_obj(args) ? conv_json(r->c, args) : SLICE("{}");
    contents_called(r, p);
    return 0;
}

/* Ids are optional: then a result is of the first call of its name that has none. */
static struct slice contents_id_of(struct contents *r, struct slice tool)
{
    r->answering = true;
    while (r->calls != NULL && r->calls->answered) {
        r->calls = r->calls->next;
    }
    for (int round = 0; round < 2; round++) {
        for (struct contents_call *o = round == 0 ? r->from : r->calls; o != NULL; o = o->next) {
            if (!o->answered && slice_eq(o->part->tool, tool)) {
                o->answered = true;
                r->from = o->next;
                return o->part->id;
            }
        }
    }
    return SLICE("");
}

/* {"result": "..."} is how SDKs wrap what is no object. */
static struct slice contents_output(struct contents *r, yyjson_val *response, bool *ret_failed)
{
    static const char *const names[] = {"error", "result", "output"};

    for (size_t i = 0; i < 3 && yyjson_obj_size(response) == 1; i++) {
        yyjson_val *v = yyjson_obj_get(response, names[i]);
        if (v != NULL) {
            *ret_failed = i == 0;
            return yyjson_is_str(v) ? json_slice(v) : conv_json(r->c, v);
        }
    }
    return yyjson_is_obj(response) ? conv_json(r->c, response) : SLICE("{}");
}

static int contents_result(struct contents *r, yyjson_val *result, size_t at)
{
    struct conv_part *p = contents_add(r, CONV_RESULT, at);
    yyjson_val *part;
    size_t i, n;
    int rv = 0;

    p->tool = json_slice(yyjson_obj_get(result, "name"));
    p->id = json_slice(yyjson_obj_get(result, "id"));
    p->id = p->id.n > 0 ? p->id : contents_id_of(r, p->tool);
    if (p->id.n == 0) {
        return contents_bad(r, at, "the result of a functionCall before it, by its name",
                            ".functionResponse");
    }
    conv_add_within(r->c, p, CONV_TEXT)->text =
        contents_output(r, yyjson_obj_get(result, "response"), &p->failed);
    yyjson_arr_foreach(yyjson_obj_get(result, "parts"), i, n, part)
    {
        rv = rv != 0 ? rv : contents_blob(r, p, gemini_get(part, "inlineData"), at);
    }
    return rv;
}

/* --- parts --- */

static int contents_part(struct contents *r, yyjson_val *part, size_t at)
{
    yyjson_val *text = yyjson_obj_get(part, "text"), *v;
    struct slice sign = json_slice(gemini_get(part, "thoughtSignature"));
    bool call = (v = gemini_get(part, "functionCall")) != NULL;

    if (yyjson_is_true(yyjson_obj_get(part, "thought")) && !call) {
        contents_thoughts(r, at, json_slice(text), sign);
        return 0;
    }
    if (yyjson_is_str(text) && yyjson_get_len(text) == 0) {
        return 0; /* The end of a stream. */
    }
    contents_thoughts_end(r);
    if (call) {
        return contents_call(r, v, at, sign);
    }
    if (yyjson_is_str(text)) {
        contents_add(r, CONV_TEXT, at)->text = json_slice(text);
        return 0;
    }
    if ((v = gemini_get(part, "functionResponse")) != NULL) {
        return contents_result(r, v, at);
    }
    if ((v = gemini_get(part, "inlineData")) != NULL) {
        return contents_blob(r, NULL, v, at);
    }
    if ((v = gemini_get(part, "fileData")) != NULL) {
        return contents_file(r, v, at);
    }
    if (yyjson_obj_size(part) > 0) { /* Tools that Google runs, and the like. */
        return conv_refuse_part(r->c, contents_add(r, CONV_TEXT, at),
                                "only Google's models know parts of this kind");
    }
    return contents_bad(r, at, "an object with text, inlineData, functionCall or the like", "");
}

/* A text stands for a list of one part. */
static int contents_parts(struct contents *r, yyjson_val *content)
{
    yyjson_val *parts = yyjson_obj_get(content, "parts"), *part;
    size_t i, n;
    int rv = 0;

    if (yyjson_is_str(content)) {
        contents_add(r, CONV_TEXT, 0)->text = json_slice(content);
        return 0;
    }
    if (yyjson_is_obj(parts)) {
        return contents_part(r, parts, 0);
    }
    yyjson_arr_foreach(parts, i, n, part)
    {
        rv = rv != 0 ? rv : contents_part(r, part, i);
    }
    return rv;
}

int gemini_read_system(struct conv *c, yyjson_val *content)
{
    struct contents r = {.c = c, .turn = conv_add_turn(c, CONV_SYSTEM, 0)};
    int rv;

    buf_init(&r.text, THOUGHTS_BYTES_MAX);
    rv = contents_parts(&r, content);
    buf_deinit(&r.text);
    return rv;
}

int gemini_read_contents(struct conv *c, yyjson_val *contents)
{
    struct contents r = {.c = c};
    yyjson_val *content;
    size_t i, n;
    int rv = 0;

    if (yyjson_arr_size(contents) == 0) {
        return conv_bad(c, "a list of at least one content", "contents");
    }
    buf_init(&r.text, THOUGHTS_BYTES_MAX);
    yyjson_arr_foreach(contents, i, n, content)
    {
        struct slice role = json_slice(yyjson_obj_get(content, "role"));
        bool model = slice_eq(role, SLICE("model"));
        if (rv != 0) {
            break;
        }
        if (!model && role.n > 0 && !slice_eq(role, SLICE("user")) &&
            !slice_eq(role, SLICE("function")) && !slice_eq(role, SLICE("tool"))) {
            rv = conv_bad(c, "user or model", "contents[%zu].role", i);
            break;
        }
        if (!model) {
            contents_thoughts_end(&r);
        }
        r.turn = conv_add_turn(c, model ? CONV_ASSISTANT : CONV_USER, i);
        rv = contents_parts(&r, content);
    }
    contents_thoughts_end(&r);
    buf_deinit(&r.text);
    return rv;
}
