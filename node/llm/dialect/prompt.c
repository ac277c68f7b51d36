/* Computes the prompt's token bound when the scanner has seen possible images or audio. Their
 * base64 data is not text, so it is bounded by media rules instead of by length. */
#include "node/llm/dialect/prompt.h"

#include "base/body/bulk.h"
#include "base/body/data.h"
#include "base/check.h"
#include "node/llm/dialect/dialog.h"
#include "node/llm/dialect/media.h"
#include "node/llm/dialect/scan.h"

/* Vendors put a recording, or a link to it, in the part itself or in one of two members. */
static bool prompt_is_inline_audio(yyjson_val *part)
{
    yyjson_val *inner = yyjson_obj_get(part, "audio_url"), *url;
    struct slice data;

    inner = inner != NULL ? inner : yyjson_obj_get(part, "source");
    part = inner != NULL ? inner : part;
    url = yyjson_is_obj(part) ? yyjson_obj_get(part, "url") : part;
    if (yyjson_is_str(url)) {
        return slice_starts(json_slice(url), SLICE("data:"));
    }
    data = json_slice(yyjson_obj_get(part, "data"));
    data = data.n > 0 ? data : json_slice(yyjson_obj_get(part, "bytes"));
    return data.n > 0 && slice_search(data, SLICE("://")) == data.n;
}

/* Inline `audio` and `audio_url` parts are bounded by their bytes, like text. */
static bool prompt_is_media(enum dialog_kind kind, struct slice word, yyjson_val *part)
{
    return (kind == DIALOG_IMAGE || kind == DIALOG_MEDIA) &&
           !(slice_starts(word, SLICE("audio")) && prompt_is_inline_audio(part));
}

static void prompt_add(struct prompt *p, struct slice data, int64_t tokens)
{
    p->unbounded = p->unbounded || tokens < 0 || tokens > 1ll << 40;
    p->tokens += tokens < 0 ? 0 : tokens;
    p->bytes += data.n;
}

/* Counts what a placeholder hides of @data, and returns the part before that. It suffices only
 * for an image whose dimensions it shows. */
static struct slice prompt_head(struct prompt *p, struct slice data, bool is_image)
{
    struct slice head = data;
    const size_t no =
        p->abridged != NULL ? body_edit_next(p->abridged, &data, &head) : BODY_NO_PLACEHOLDER;

    if (no != BODY_NO_PLACEHOLDER) {
        p->bytes += body_size(body_edit_omitted(p->abridged, no));
        p->needs_whole = p->needs_whole || !is_image || !media_image_has_size(head);
    }
    return head;
}

/* Returns the base64 data of a data URL, and otherwise an empty slice. */
static struct slice prompt_url_data(struct slice url)
{
    size_t comma = slice_starts(url, SLICE("data:")) ? slice_find(url, ',') : url.n;

    return comma < url.n ? slice_of(url.p + comma + 1, url.n - comma - 1) : SLICE("");
}

/* Returns the base64 data of either form, or an empty slice for a remote image:
 *   {"type": "image_url", "image_url": {"url": "data:image/png;base64,..."}}
 *   {"type": "image", "source": {"type": "base64", "data": "..."}} */
static struct slice prompt_image_data(const struct prompt *p, yyjson_val *part)
{
    yyjson_val *url = yyjson_obj_get(part, "image_url");

    if (p->dialect == DIALECT_ANTHROPIC) {
        return json_slice(yyjson_obj_get(yyjson_obj_get(part, "source"), "data"));
    }
    return prompt_url_data(json_slice(yyjson_is_obj(url) ? yyjson_obj_get(url, "url") : url));
}

static bool prompt_has(yyjson_val *obj, const char *name)
{
    yyjson_val *v = yyjson_obj_get(obj, name);

    return v != NULL && !yyjson_is_null(v);
}

/* Whether @part names an uploaded file, whose content cannot change, and nothing else. */
static bool prompt_is_upload(yyjson_val *part)
{
    return prompt_has(part, "file_id") && !prompt_has(part, "url") &&
           !prompt_has(part, "image_url") && !prompt_has(part, "file_url") &&
           !prompt_has(part, "file_data");
}

/* Citations may double the text, as they do outside of documents. */
static void prompt_add_pdf(struct prompt *p, struct slice data, bool cites)
{
    int64_t tokens = p->pdf != NULL && data.n > 0 ? p->pdf(p, data) : -1;

    prompt_add(p, data, cites && tokens > 0 ? 2 * tokens : tokens);
}

/* `detail` counts only where the dialect defines it, because a vendor may ignore it elsewhere. */
static bool prompt_image_is_low(const struct prompt *p, yyjson_val *part)
{
    yyjson_val *holder = p->dialect == DIALECT_RESPONSES ? part
                         : p->dialect == DIALECT_OPENAI  ? yyjson_obj_get(part, "image_url")
                                                         : NULL;

    return slice_eq(json_slice(yyjson_obj_get(holder, "detail")), SLICE("low"));
}

/* Accounts for an image or audio part. Returns false for other parts, and for screenshots. */
static bool prompt_media(struct prompt *p, yyjson_val *part, struct slice type,
                         enum dialog_kind kind)
{
    yyjson_val *audio = yyjson_obj_get(part, "input_audio");
    struct slice data;

    if (kind == DIALOG_IMAGE && !slice_eq(type, SLICE("computer_screenshot"))) {
        data = prompt_head(p, prompt_image_data(p, part), true);
        p->remote = p->remote || (data.n == 0 && !prompt_is_upload(part) &&
                                  !prompt_is_upload(yyjson_obj_get(part, "source")));
        prompt_add(p, data,
                   prompt_image_is_low(p, part)
                       ? media_image_tokens_low(p->dialect, p->images, data)
                       : media_image_tokens(p->dialect, p->images, data));
        return true;
    }
    /* Audio from another source has no known length, whatever else the part holds. */
    if (slice_eq(type, SLICE("input_audio"))) {
        p->remote = p->remote ||
                    (prompt_has(part, "audio_url") &&
                     !slice_starts(json_slice(yyjson_obj_get(part, "audio_url")), SLICE("data:")));
        audio = prompt_has(part, "audio_url") || prompt_has(part, "file_id") ? NULL : audio;
        data = prompt_head(p, json_slice(yyjson_obj_get(audio, "data")), false);
        prompt_add(p, data, media_audio_tokens(json_slice(yyjson_obj_get(audio, "format")), data));
        return true;
    }
    return false;
}

/* Matches search results and documents with inline text. */
static bool prompt_is_text(yyjson_val *part, struct slice type)
{
    struct slice source = json_slice(yyjson_obj_get(yyjson_obj_get(part, "source"), "type"));

    return slice_eq(type, SLICE("search_result")) ||
           (slice_eq(type, SLICE("document")) &&
            (slice_eq(source, SLICE("text")) || slice_eq(source, SLICE("content"))));
}

/* Accounts for a file or a document that is not text. Returns false for other parts.
 *   {"type": "document", "source": {"type": "base64", "data": "..."}}
 *   {"type": "input_file", "file_data": "data:application/pdf;base64,..."}
 *   {"type": "file", "file": {"file_data": "..."}} */
static bool prompt_file(struct prompt *p, yyjson_val *part, struct slice type)
{
    yyjson_val *file = slice_eq(type, SLICE("input_file")) ? part
                       : slice_eq(type, SLICE("file"))     ? yyjson_obj_get(part, "file")
                       : slice_eq(type, SLICE("document")) ? yyjson_obj_get(part, "source")
                                                           : NULL;
    struct slice data = json_slice(yyjson_obj_get(file, "file_data"));

    if (file == NULL || prompt_is_text(part, type)) {
        return false;
    }
    if (slice_eq(type, SLICE("document"))) {
        data = json_slice(yyjson_obj_get(file, "data"));
    } else if (slice_find(data, ':') < data.n) { /* Base64 has no colon, so this is a URL. */
        data = prompt_url_data(data);
    }
    if (prompt_has(file, "file_id") || prompt_has(file, "file_url") || prompt_has(file, "url")) {
        data = SLICE("");
    }
    p->remote = p->remote || (data.n == 0 && !prompt_is_upload(file));
    prompt_add_pdf(p, data, prompt_has(part, "citations"));
    return true;
}

static void prompt_walk(struct prompt *p, yyjson_val *v);

static void prompt_object(struct prompt *p, yyjson_val *obj)
{
    static const struct slice keys[] = {SLICE_INIT("image_url"), SLICE_INIT("file_id"),
                                        SLICE_INIT("input_audio"), SLICE_INIT("file_data"),
                                        SLICE_INIT("audio")};
    struct slice type = json_slice(yyjson_obj_get(obj, "type"));
    const enum dialog_kind kind = type.n > 0 ? dialog_kind_of_type(type) : DIALOG_OTHER;
    yyjson_val *key, *val;
    size_t i, n;

    /* A tool call holds only text, and an agent's turn has hundreds. */
    if (slice_eq(type, SLICE("tool_use")) ||
        ((kind == DIALOG_IMAGE || kind == DIALOG_MEDIA) &&
         (prompt_media(p, obj, type, kind) || prompt_file(p, obj, type)))) {
        return;
    }
    if (prompt_is_text(obj, type)) {
        p->cites = true;
    } else if (prompt_is_media(kind, type, obj) || slice_eq(type, SLICE("url")) ||
               slice_eq(type, SLICE("item_reference")) ||
               slice_eq(type, SLICE("video_read_call_output"))) {
        p->unbounded = true;
        p->remote = p->remote || !slice_eq(type, SLICE("item_reference"));
    }
    yyjson_obj_foreach(obj, i, n, key, val)
    {
        if (slice_is_among(json_slice(key), keys, ARRAY_LEN(keys)) && !yyjson_is_null(val)) {
            p->unbounded = p->remote = true;
        }
        if (!body_data_is_member(key, val, false)) {
            prompt_walk(p, val);
        }
    }
}

/* JSON_DEPTH_MAX bounds the recursion. */
static void prompt_walk(struct prompt *p, yyjson_val *v)
{
    yyjson_val *item;
    size_t i, n;

    if (yyjson_is_obj(v)) {
        prompt_object(p, v);
    } else if (yyjson_is_arr(v)) {
        yyjson_arr_foreach(v, i, n, item)
        {
            prompt_walk(p, item);
        }
    }
}

/* --- Gemini and Bedrock --- */

/* Handles {"inlineData": {"mimeType", "data"}}, and Bedrock's {"image": {"source": {"bytes"}}} and
 * {"document": {"format", "source": {"bytes"}}}. */
static void prompt_path_part(struct prompt *p, struct slice key, yyjson_val *val)
{
    yyjson_val *given = yyjson_obj_get(val, "mimeType");
    struct slice mime = json_slice(given != NULL ? given : yyjson_obj_get(val, "mime_type"));
    struct slice data = json_slice(yyjson_obj_get(val, "data"));
    bool image = slice_eq(key, SLICE("image"));

    if (image || slice_eq(key, SLICE("document"))) {
        data = json_slice(yyjson_obj_get(yyjson_obj_get(val, "source"), "bytes"));
    }
    if (data.n == 0) {
        p->unbounded = p->remote = true;
    } else if (image || slice_starts(mime, SLICE("image/"))) {
        data = prompt_head(p, data, true);
        prompt_add(p, data, media_image_tokens(p->dialect, p->images, data));
    } else if (slice_eq(mime, SLICE("application/pdf")) ||
               yyjson_equals_str(yyjson_obj_get(val, "format"), "pdf")) {
        prompt_add_pdf(p, data, prompt_has(val, "citations"));
    } else {
        p->unbounded = true;
    }
}

/* JSON_DEPTH_MAX bounds the recursion. */
static void prompt_path_walk(struct prompt *p, yyjson_val *v)
{
    yyjson_val *key, *val;
    size_t i, n;

    yyjson_arr_foreach(v, i, n, val)
    {
        prompt_path_walk(p, val);
    }
    yyjson_obj_foreach(v, i, n, key, val)
    {
        if (prompt_is_media(dialog_kind_of_key(json_slice(key)), json_slice(key), val)) {
            prompt_path_part(p, json_slice(key), val);
        } else if (!body_data_is_member(key, val, false)) {
            prompt_path_walk(p, val);
        }
    }
}

/* --- whole requests --- */

/* Skips members that are pure text or configure the response, since their fields can look like
 * media. For example, a tool may have a parameter named `image_url`. */
void prompt_measure(struct prompt *p, struct slice name, yyjson_val *v)
{
    static const struct slice plain[] = {SLICE_INIT("tools"),         SLICE_INIT("functions"),
                                         SLICE_INIT("audio"),         SLICE_INIT("response_format"),
                                         SLICE_INIT("output_config"), SLICE_INIT("text")};

    if (p->dialect == DIALECT_GEMINI || p->dialect == DIALECT_BEDROCK) {
        if (dialog_is_list(name) || slice_eq(name, dialog_apis[DIALECT_GEMINI].system) ||
            slice_eq(name, dialog_apis[DIALECT_GEMINI].system_alias)) {
            prompt_path_walk(p, v);
        }
    } else if (!slice_is_among(name, plain, ARRAY_LEN(plain)) &&
               body_data_of(name, true) == BODY_DATA_NONE) {
        prompt_walk(p, v);
    }
}

int64_t prompt_bound(const struct prompt *p, int64_t by_bytes)
{
    int64_t text = by_bytes - (int64_t)p->bytes;

    return p->unbounded ? -1 : (p->cites ? 2 * text : text) + p->tokens;
}

static struct prompt prompt_of_request(const struct chat_scan *s, const struct chunkq *body,
                                       enum media_images images, bool abridges_media)
{
    struct body_edit e;
    struct prompt p = {.dialect = s->dialect, .images = images, .abridged = &e};
    yyjson_doc *doc = NULL;
    yyjson_val *key, *val;
    size_t i, n;

    body_edit_init(&e, chat_body(s, body));
    body_edit_omit_tails(&e, abridges_media);
    p.unbounded = json_parse_raw_numbers(body_edit_write(&e), &doc, NULL) != 0;
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, val)
    {
        prompt_measure(&p, json_slice(key), val);
    }
    yyjson_doc_free(doc);
    body_edit_deinit(&e);
    p.abridged = NULL;
    return p;
}

int64_t prompt_bound_of_media(const struct chat_scan *s, const struct chunkq *body,
                              enum media_images images)
{
    struct prompt p;

    if (s->facts.state) {
        return -1;
    }
    p = prompt_of_request(s, body, images, true);
    if (p.needs_whole) {
        p = prompt_of_request(s, body, images, false);
    }
    return prompt_bound(&p, chat_prompt_bound(&s->facts));
}
