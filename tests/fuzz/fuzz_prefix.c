/* A model request in any dialect, or the response of a token counter. A longer prefix never leaves
 * more to pay for, and the request to the counter is valid JSON. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/json.h"
#include "node/llm/bound/conversation.h"
#include "node/llm/bound/count_request.h"
#include "node/llm/bound/gauge.h"
#include "node/llm/bound/pdf_helper.h"
#include "node/llm/bound/prefix.h"
#include "tests/unit/node_bound/prefix_kit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

/* The opening depends neither on the index nor on how many steps are read. */
static void check_conversation(const struct prefix_request *q, struct slice text)
{
    struct conversation all, first;

    conversation_read(&(struct conversation_request){q->dialect, q->body, q->key, SLICE(""),
                                                     CONVERSATION_STEPS_MAX},
                      &all);
    conversation_read(
        &(struct conversation_request){q->dialect, body_of_text(text), q->key, SLICE(""), 1},
        &first);
    ASSERT(all.n <= CONVERSATION_STEPS_MAX && first.n == (all.n > 0));
    ASSERT(all.steps[0] == first.steps[0]);
}

static void check(struct prefix_request q, struct slice body)
{
    const struct count_target to = {q.dialect, SLICE("m"), body.n % 2 == 0};
    const struct count_target other = {to.vertex ? DIALECT_GEMINI : DIALECT_RESPONSES, to.model,
                                       false};
    struct prefixes p;
    yyjson_doc *doc;
    struct buf out;

    ASSERT(gauge_body(q.body, true).repeated <= gauge_body(q.body, true).tokens);
    prefix_kit_check(q, &p);
    q.pdfs = &(struct pdf_helper){0}; /* There is no supervisor; fuzz_pdf.c covers the parser. */
    ASSERT(prefixes_parse(&q, SIZE_MAX, &p));
    ASSERT(p.whole >= -1);
    for (size_t i = 1; i < p.n; i++) {
        ASSERT(p.rest[i - 1] == -1 || (p.rest[i] > 0 && p.rest[i] <= p.rest[i - 1]));
    }
    buf_init(&out, 1u << 20);
    if ((q.dialect == DIALECT_OPENAI ? count_request_write_chat(&other, body, &out)
                                     : count_request_write(&to, body, &out)) >= 0) {
        doc = yyjson_read(out.p, out.n, YYJSON_READ_NUMBER_AS_RAW);
        ASSERT(doc != NULL);
        yyjson_doc_free(doc);
    }
    buf_deinit(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    static const uint8_t key[SIP_KEY_BYTES];
    const struct slice text = slice_of((const char *)data, n);
    struct chunkq body;
    struct prefix_request q = {.key = key};

    ASSERT(count_response_parse(text) >= -1);
    chunkq_init(&body);
    chunkq_add_copy(&body, data, n);
    for (int d = 0; d < DIALECT_N_; d++) {
        struct chat_scan *s = chat_scan_new((enum dialect)d);
        q.dialect = (enum dialect)d;
        if (chat_scan_feed(s, text.p, n) == 0 && chat_scan_end(s, &q.facts) == 0) {
            q.body = chat_body(s, &body);
            check(q, text);
            check_conversation(&q, text);
        }
        chat_scan_free(s);
    }
    chunkq_deinit(&body);
    return 0;
}
