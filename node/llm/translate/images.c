/* A request for an image is a conversation of one turn: the images to edit, and the prompt. */
#include "node/llm/translate/images.h"

#include "base/check.h"
#include "base/crypto.h"
#include "base/http/form.h"
#include "base/jsonw.h"
#include "node/llm/dialect/finish.h"
#include "node/llm/translate/translate_i.h"

#define IMAGES_SIDE_MAX 65536
/* OpenAI's usual sizes are Gemini's default of 1K. */
#define IMAGES_1K_SIDE_MAX     1792
#define IMAGES_2K_SIDE_MAX     3072
#define IMAGES_QUOTE_BYTES_MAX 200

/* --- the request --- */

struct images_reader {
    struct conv conv;
    struct conv_turn *turn;
    struct images_request *request;
    struct slice prompt;
};

/* Gemini chooses the pixels itself, from an aspect ratio and a class of sizes. */
static int images_read_size(struct conv *c, struct slice size)
{
    static const unsigned ratios[][2] = {{1, 1}, {2, 3}, {3, 2},  {3, 4},  {4, 3},
                                         {4, 5}, {5, 4}, {9, 16}, {16, 9}, {21, 9}};
    const size_t x = slice_find(size, 'x');
    uint64_t width, height, side, least = UINT64_MAX;
    size_t best = 0;

    if (x == size.n || scan_u64(slice_of(size.p, x), IMAGES_SIDE_MAX, &width) != 0 ||
        scan_u64(slice_of(size.p + x + 1, size.n - x - 1), IMAGES_SIDE_MAX, &height) != 0 ||
        width == 0 || height == 0) {
        return conv_invalid(c, "auto, or a size such as 1024x1024", "size");
    }
    for (size_t i = 0; i < ARRAY_LEN(ratios); i++) {
        const uint64_t one = width * ratios[i][1], other = height * ratios[i][0];
        const uint64_t distance = one > other ? 1000 * one / other : 1000 * other / one;
        if (distance < least) {
            least = distance;
            best = i;
        }
    }
    c->aspect_ratio = slice_str(arena_printf(c->arena, "%u:%u", ratios[best][0], ratios[best][1]));
    side = width > height ? width : height;
    if (side > IMAGES_1K_SIDE_MAX) {
        c->image_size = side > IMAGES_2K_SIDE_MAX ? SLICE("4K") : SLICE("2K");
    }
    if (!slice_eq(size, SLICE("1024x1024"))) {
        conv_ignore(c, "size");
    }
    return 0;
}

/* Fields that can have only one value, or none if that is NULL. */
static const struct images_rule {
    const char *name, *value, *why;
} images_rules[] = {
    {"n", "1", "it makes one image per request"},
    {"stream", "false", "it cannot stream here; use /v1/chat/completions with `modalities`"},
    {"response_format", "b64_json", "it returns images only as b64_json"},
    {"mask", NULL, "it takes no mask; describe the area in the prompt"},
};

static int images_read_field(struct images_reader *r, struct slice name, struct slice value)
{
    struct conv *c = &r->conv;

    if (slice_eq(name, SLICE("prompt"))) {
        r->prompt = value;
        return 0;
    }
    for (size_t i = 0; i < ARRAY_LEN(images_rules); i++) {
        const struct images_rule *rule = &images_rules[i];
        if (slice_eq(name, slice_str(rule->name))) {
            return rule->value != NULL && slice_ieq(value, slice_str(rule->value))
                       ? 0
                       : conv_refuse(c, rule->name, rule->why);
        }
    }
    if (slice_eq(name, SLICE("model")) || slice_eq(value, SLICE("auto"))) {
        return 0;
    }
    if (slice_eq(name, SLICE("size"))) {
        return images_read_size(c, value);
    }
    conv_ignore(c, arena_strdup(c->arena, name));
    return 0;
}

static bool images_is_input(struct slice name)
{
    return slice_eq(name, SLICE("image")) || slice_eq(name, SLICE("images")) ||
           slice_starts(name, SLICE("image["));
}

static int images_add(struct images_reader *r, struct slice data)
{
    struct conv_part *p = conv_add(&r->conv, r->turn, CONV_IMAGE);

    r->request->n_images++;
    p->data = data;
    p->mime = conv_image_kind(data);
    return p->mime.n > 0 ? 0 : conv_invalid(&r->conv, "a PNG, JPEG, GIF or WebP image", "image");
}

static int images_add_file(struct images_reader *r, struct slice bytes)
{
    struct buf text;
    int rv;

    buf_init(&text, INT32_MAX);
    base64_encode(bytes, &text);
    rv = images_add(r, arena_slice(r->conv.arena, buf_slice(&text)));
    buf_deinit(&text);
    return rv;
}

static int images_add_reference(struct images_reader *r, yyjson_val *v)
{
    struct conv_part p = {0};

    if (!conv_read_url(&p, json_slice(yyjson_is_obj(v) ? yyjson_obj_get(v, "image_url") : v)) ||
        p.data.n == 0) {
        return conv_refuse_always(&r->conv, "images",
                                  "it needs each image as a file or a data URL");
    }
    return images_add(r, p.data);
}

static int images_read_form(struct images_reader *r)
{
    struct slice rest = r->request->body;
    struct form_part part;
    int rv = 0;

    while (rv == 0 && form_parse(&rest, r->request->boundary, &part) == 0) {
        rv = images_is_input(part.name) ? images_add_file(r, part.value)
                                        : images_read_field(r, part.name, part.value);
    }
    return rv;
}

static int images_read_json(struct images_reader *r, yyjson_val *request)
{
    yyjson_val *key, *v, *one;
    size_t i, n, k, m;
    int rv = 0;

    yyjson_obj_foreach(request, i, n, key, v)
    {
        if (rv != 0 || yyjson_is_null(v)) {
            continue;
        }
        if (!images_is_input(json_slice(key))) {
            rv = images_read_field(r, json_slice(key),
                                   yyjson_is_str(v) ? json_slice(v) : conv_json(&r->conv, v));
            continue;
        }
        rv = yyjson_is_arr(v) ? 0 : images_add_reference(r, v);
        yyjson_arr_foreach(v, k, m, one)
        {
            rv = rv != 0 ? rv : images_add_reference(r, one);
        }
    }
    return rv;
}

int images_translate_request(struct arena *a, struct images_request *q, struct buf *out,
                             struct translate_error *err)
{
    const struct translate_target to = {.dialect = DIALECT_GEMINI, .model = SLICE("gemini")};
    struct images_reader r = {.request = q, .prompt = SLICE("")};
    struct conv *c = &r.conv;
    struct translate *t = NULL;
    yyjson_doc *doc = NULL;
    struct arena scratch;
    int rv;

    arena_init(&scratch, NULL);
    conv_init(c, &scratch);
    c->kept = a;
    c->lenient = q->lenient;
    c->turns_name = "prompt";
    c->max_output = q->max_output;
    c->modalities = CONV_MODALITIES_BOTH; /* A model that refuses can then say why. */
    r.turn = conv_add_turn(c, CONV_USER, 0);
    if (q->boundary.n > 0) {
        rv = images_read_form(&r);
    } else if ((rv = translate_parse(c, q->body, &doc)) == 0) {
        rv = images_read_json(&r, yyjson_doc_get_root(doc));
    }
    if (rv == 0 && r.prompt.n == 0) {
        rv = conv_invalid(c, "a text", "prompt");
    }
    if (rv == 0) {
        conv_add(c, r.turn, CONV_TEXT)->text = r.prompt;
        t = translate_write(c, DIALECT_OPENAI, to, out);
    }
    q->ignored = arena_strdup(a, slice_str(c->ignored));
    q->prompt_bytes = r.prompt.n;
    translate_fault(c, err);
    translate_free(t);
    yyjson_doc_free(doc);
    arena_deinit(&scratch);
    return t != NULL ? 0 : Q_EINVAL;
}

/* --- the response --- */

static void images_write_tokens(struct jsonw *w, const char *key, const char *details, uint64_t all,
                                uint64_t image)
{
    jsonw_ku64(w, key, all);
    jsonw_kobj(w, details);
    jsonw_ku64(w, "image_tokens", image);
    jsonw_ku64(w, "text_tokens", all > image ? all - image : 0);
    jsonw_obj_end(w);
}

static void images_write_usage(struct jsonw *w, const struct chat_usage *u, yyjson_val *cost)
{
    jsonw_kobj(w, "usage");
    images_write_tokens(w, "input_tokens", "input_tokens_details", u->input_tokens,
                        u->parts[0].tokens[BUCKET_INPUT_IMAGE]);
    images_write_tokens(w, "output_tokens", "output_tokens_details", u->output_tokens,
                        u->parts[0].tokens[BUCKET_OUTPUT_IMAGE]);
    jsonw_ku64(w, "total_tokens", u->input_tokens + u->output_tokens);
    if (cost != NULL) {
        conv_write(w, "cost", cost);
    }
    jsonw_obj_end(w);
}

static int images_explain(yyjson_val *doc, struct slice text, struct errmsg *why)
{
    const struct slice blocked = json_slice(yyjson_ptr_get(doc, "/promptFeedback/blockReason"));
    const struct slice reason =
        blocked.n > 0 ? blocked : json_slice(yyjson_ptr_get(doc, "/candidates/0/finishReason"));

    text.n = text.n < IMAGES_QUOTE_BYTES_MAX ? text.n : IMAGES_QUOTE_BYTES_MAX;
    errmsg_set(why, "The model made no image (%.*s)%s%.*s", SLICE_FMT(reason),
               text.n > 0 ? ": " : ".", SLICE_FMT(text));
    return blocked.n > 0 || finish_classify(reason) == FINISH_FILTERED ? Q_EPERM : Q_EPROTO;
}

int images_translate_response(yyjson_val *doc, const struct chat_usage *usage, int64_t now_s,
                              struct buf *out, struct errmsg *why)
{
    const struct slice prefix = SLICE("image/");
    struct slice format = SLICE(""), text = SLICE("");
    yyjson_val *part;
    struct jsonw w;
    size_t i, n;

    jsonw_init_obj(&w, out);
    jsonw_ki64(&w, "created", now_s);
    jsonw_karr(&w, "data");
    yyjson_arr_foreach(yyjson_ptr_get(doc, "/candidates/0/content/parts"), i, n, part)
    {
        const struct slice mime = json_slice(yyjson_ptr_get(part, "/inlineData/mimeType"));
        if (yyjson_is_true(yyjson_obj_get(part, "thought"))) {
            continue; /* It may be a draft. */
        }
        if (mime.n > prefix.n && slice_starts(mime, prefix)) {
            format = slice_of(mime.p + prefix.n, mime.n - prefix.n);
            jsonw_obj(&w);
            jsonw_kslice(&w, "b64_json", json_slice(yyjson_ptr_get(part, "/inlineData/data")));
            jsonw_obj_end(&w);
        } else if (text.n == 0) {
            text = json_slice(yyjson_obj_get(part, "text"));
        }
    }
    jsonw_arr_end(&w);
    jsonw_kslice(&w, "output_format", format);
    if (usage->known) {
        images_write_usage(&w, usage, yyjson_ptr_get(doc, "/usageMetadata/cost"));
    }
    jsonw_obj_end(&w);
    return format.n > 0 ? 0 : images_explain(doc, text, why);
}
