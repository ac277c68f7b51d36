#include "tests/unit/node_translate/splice_kit.h"

#include "base/body/jsonscan.h"
#include "base/check.h"
#include "node/llm/translate/spliced.h"

#define KIT_BYTES_MAX (64u << 20)

struct kit_result {
    struct buf json;
    size_t shared_bytes;
    struct chat_scan *scan; /* It skips what is shared. */
};

static void kit_on_piece(void *arg, struct slice piece, bool is_valid)
{
    struct kit_result *r = arg;

    buf_add_slice(&r->json, piece);
    chat_scan_feed_piece(r->scan, piece, is_valid);
    r->shared_bytes += is_valid ? piece.n : 0;
}

/* Spliced text keeps the client's escapes, so both sides are written again before comparing. */
static struct slice kit_normalize(struct conv *c, struct slice json)
{
    yyjson_doc *doc = NULL;
    int rv = json_parse_loose_raw(json, &doc);
    struct slice text;

    ASSERT(rv == 0);
    text = conv_json(c, yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
    return text;
}

static struct splice_outcome kit_compare(struct spliced_request *s, enum dialect from,
                                         struct slice body, const struct translate_target *to)
{
    struct kit_result got = {.scan = chat_scan_new(to->dialect)};
    const struct chat_facts *facts;
    struct translate_error err = {0};
    struct translate *plain;
    struct buf expected;
    struct arena a;
    struct conv c;
    bool same, one_pass;

    arena_init(&a, NULL);
    conv_init(&c, &a);
    buf_init(&expected, KIT_BYTES_MAX);
    buf_init(&got.json, KIT_BYTES_MAX);
    plain = translate_request(&a, from, body, to, &expected, &err);
    /* The first call has too little room, unless all the long texts are left out. */
    one_pass = spliced_translate(s, &a, from, to, body_edit_size(&s->edit));
    same = one_pass || spliced_translate(s, &a, from, to, SIZE_MAX);
    same = same && (plain == NULL) == (s->translator == NULL) &&
           strcmp(err.text.text, s->error.text.text) == 0;
    if (same && plain != NULL) {
        body_edit_seal(&s->edit, kit_on_piece, &got);
        (void)chat_scan_end(got.scan, &facts); /* Any valid JSON gets an index. */
        same = body_is_scanned(chat_body(got.scan, &(struct chunkq){.n_bytes = got.json.n})) &&
               slice_eq(kit_normalize(&c, buf_slice(&expected)),
                        kit_normalize(&c, buf_slice(&got.json))) &&
               strcmp(translate_ignored(plain), translate_ignored(s->translator)) == 0;
    }
    chat_scan_free(got.scan);
    translate_free(plain);
    translate_free(s->translator);
    buf_deinit(&expected);
    buf_deinit(&got.json);
    arena_deinit(&a);
    return (struct splice_outcome){same, plain != NULL, got.shared_bytes, one_pass};
}

struct splice_outcome splice_kit_compare(enum dialect from, struct slice body, size_t chunk_bytes,
                                         const struct translate_target *to)
{
    struct jsonscan *scan = jsonscan_new(NULL, 0, NULL, 0, NULL, 0);
    struct splice_outcome outcome = {.same = true};
    struct spliced_request s = {.translator = NULL};
    struct chunkq q;

    chunkq_init(&q);
    for (size_t at = 0; at < body.n; at += chunk_bytes) {
        chunkq_add_copy(&q, body.p + at, chunk_bytes < body.n - at ? chunk_bytes : body.n - at);
    }
    if (jsonscan_feed(scan, body.p, body.n) == 0 && jsonscan_end(scan) == 0) {
        splice_init(&s.edit, from, jsonscan_body(scan, &q, NULL, NULL));
        outcome = kit_compare(&s, from, body, to);
        body_edit_deinit(&s.edit);
    }
    chunkq_deinit(&q);
    jsonscan_free(scan);
    return outcome;
}
