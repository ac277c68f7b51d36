/* A prompt and the value of its variable `name`: the first line is the text, the rest the value.
 * Whatever they hold, the request is one message whose text has the value where the name stood. And
 * a request as a whole, which a route changes. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "node/policy/prompts/template.h"
#include "node/policy/prompts/transform.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void put(struct buf *out, const char *head, struct slice text, const char *tail)
{
    struct jsonw w;

    buf_add_str(out, head);
    jsonw_init(&w, out);
    jsonw_slice(&w, text);
    buf_add_str(out, tail);
}

/* What the message should say; false: a variable lacks. */
static bool expected(struct slice text, struct slice value, struct buf *out)
{
    struct prompt_slot slot;
    size_t at = 0;

    for (; prompt_slot(text, at, &slot); at = slot.to) {
        ASSERT(slot.from >= at && slot.to <= text.n && slot.name.n > 0);
        if (!slice_eq(slot.name, SLICE("name"))) {
            return false;
        }
        buf_add(out, text.p + at, slot.from - at);
        buf_add_slice(out, value);
    }
    buf_add(out, text.p + at, text.n - at);
    return true;
}

static void check(struct slice request, const struct buf *want)
{
    yyjson_val *messages, *root;
    yyjson_doc *doc;
    struct buf both;

    ASSERT(json_parse_loose(request, &doc) == 0);
    root = yyjson_doc_get_root(doc);
    messages = yyjson_obj_get(root, "messages");
    ASSERT(yyjson_arr_size(messages) == 1);
    ASSERT(slice_eq(json_slice(yyjson_obj_get(yyjson_arr_get(messages, 0), "content")),
                    buf_slice(want)));
    buf_init(&both, 1u << 24);
    ASSERT(template_join(request, SLICE("m"), root, "messages", &both));
    yyjson_doc_free(doc);
    ASSERT(json_parse_loose(buf_slice(&both), &doc) == 0);
    ASSERT(yyjson_arr_size(yyjson_obj_get(yyjson_doc_get_root(doc), "messages")) == 2);
    yyjson_doc_free(doc);
    buf_deinit(&both);
}

/* A good object stays one under any change, in every dialect, and has what was set. */
static void change(struct slice body)
{
    struct spec_said said[] = {{TRANSFORM_SYSTEM, {"a", 1}}, {TRANSFORM_USER, {"b", 1}}};
    struct spec_member set[] = {{{"name", 4}, {"[0]", 3}}}, drop[] = {{{"n", 1}, {NULL, 0}}};
    const struct spec_transform t = {.prepend = {said, 2},
                                     .append = {said, 2},
                                     .set = {set, 1},
                                     .otherwise = {set, 1},
                                     .drop = {drop, 1}};
    yyjson_doc *doc = NULL;
    struct buf out;

    if (json_parse(body, &doc, NULL) != 0 || !yyjson_is_obj(yyjson_doc_get_root(doc))) {
        yyjson_doc_free(doc);
        return;
    }
    yyjson_doc_free(doc);
    for (int d = 0; d < DIALECT_BEDROCK; d++) {
        buf_init(&out, 1u << 24);
        transform_body(&t, (enum dialect)d, false, body, &out);
        ASSERT(json_parse_loose(buf_slice(&out), &doc) == 0);
        ASSERT(yyjson_is_arr(yyjson_obj_get(yyjson_doc_get_root(doc), "name")));
        ASSERT(yyjson_obj_get(yyjson_doc_get_root(doc), "n") == NULL);
        yyjson_doc_free(doc);
        buf_deinit(&out);
    }
}

/* As JSON gives it back: bytes that are no UTF-8 are not what they were. */
static struct slice clean(struct slice text, yyjson_doc **doc)
{
    struct buf b;

    buf_init(&b, 1u << 24);
    put(&b, "", text, "");
    ASSERT(json_parse_loose(buf_slice(&b), doc) == 0);
    buf_deinit(&b);
    return json_slice(yyjson_doc_get_root(*doc));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice all = slice_of((const char *)data, n), text, value, lacks;
    yyjson_doc *text_doc, *value_doc, *doc;
    struct spec_prompt_text prompt = {.params = {"{\"n\":1}", 7}};
    struct buf messages, variables, out, want;
    size_t line = slice_find(all, '\n');
    bool good;

    change(all);
    text = clean(slice_of(all.p, line), &text_doc);
    value = clean(slice_of(all.p + line, n - line), &value_doc);
    buf_init(&messages, 1u << 24);
    buf_init(&variables, 1u << 24);
    buf_init(&out, 1u << 24);
    buf_init(&want, 1u << 24);
    put(&messages, "[{\"role\":\"user\",\"content\":", text, "}]");
    put(&variables, "{\"name\":", value, "}");
    ASSERT(json_parse_loose_raw(buf_slice(&variables), &doc) == 0);
    prompt.messages = buf_slice(&messages);
    good = expected(text, value, &want);
    ASSERT((template_write(&prompt, yyjson_doc_get_root(doc), &out, &lacks) == 0) == good);
    if (good) {
        check(buf_slice(&out), &want);
    }
    (void)prompt_has_code(text);
    yyjson_doc_free(doc);
    yyjson_doc_free(text_doc);
    yyjson_doc_free(value_doc);
    buf_deinit(&messages);
    buf_deinit(&variables);
    buf_deinit(&out);
    buf_deinit(&want);
    return 0;
}
