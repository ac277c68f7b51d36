/* An attached file, as a data URL and as bytes. Its text is always UTF-8, and writing that in the
 * file's encoding gives a file with the same text, unless the encoding was a guess. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/json.h"
#include "node/llm/dialect/attachment.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void check_utf8(struct slice text)
{
    yyjson_mut_doc *doc = yyjson_mut_doc_new(NULL);
    char *json =
        yyjson_mut_val_write(yyjson_mut_strn(doc, text.n > 0 ? text.p : "", text.n), 0, NULL);

    ASSERT(json != NULL);
    free(json);
    yyjson_mut_doc_free(doc);
}

static void check(struct attachment a)
{
    struct attachment_encoding encoding;
    struct buf text, file, again;

    buf_init(&text, SIZE_MAX / 2);
    buf_init(&file, SIZE_MAX / 2);
    buf_init(&again, SIZE_MAX / 2);
    (void)attachment_is_pdf(a);
    if (attachment_decode(a, &text, &encoding) == ATTACHMENT_TEXT) {
        ASSERT(attachment_may_be_text(a));
        check_utf8(buf_slice(&text));
        attachment_encode(buf_slice(&text), encoding, &file);
        a = (struct attachment){SLICE("text/plain"), buf_slice(&file), false};
        if (encoding.has_bom && (encoding.unit_bytes != 2 || text.n == 0 || text.p[0] != 0)) {
            ASSERT(attachment_decode(a, &again, &encoding) == ATTACHMENT_TEXT);
            ASSERT(slice_eq(buf_slice(&again), buf_slice(&text)));
        }
    } else {
        ASSERT(text.n == 0);
    }
    buf_deinit(&text);
    buf_deinit(&file);
    buf_deinit(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const struct slice input = slice_of((const char *)data, n);
    struct attachment a;
    struct buf base64;

    if (attachment_of_url(input, &a)) {
        check(a);
    }
    buf_init(&base64, SIZE_MAX / 2);
    base64_encode(input, &base64);
    check((struct attachment){SLICE("text/csv"), buf_slice(&base64), false});
    check((struct attachment){SLICE(""), buf_slice(&base64), false});
    buf_deinit(&base64);
    return 0;
}
