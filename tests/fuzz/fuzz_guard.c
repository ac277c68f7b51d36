/* Requests and answers under guardrails, and what the cache reads of them: any bytes. A stream that
 * comes in pieces gives what it gives in one. Feeds json_parse_in_place(), guard_text_feed() and
 * guard_flow_feed(). */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/check.h"
#include "node/policy/cache/key.h"
#include "node/policy/guardrails/flow.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static struct guard_rules *fuzz_rules(void)
{
    static const char spec[] =
        "{\"on\":[\"input\",\"output\"],\"checks\":[{\"type\":\"pii\",\"action\":\"redact\","
        "\"restore\":true},{\"type\":\"secrets\",\"action\":\"redact\"},{\"type\":\"invisible\","
        "\"action\":\"redact\"},{\"type\":\"urls\",\"allow_hosts\":[\"a.b\"],\"action\":\"redact\"}"
        ","
        "{\"type\":\"list\",\"words\":[\"ab c\"],\"action\":\"redact\"}]}";
    static struct guard_rules *rules;
    struct errmsg err = {{0}};

    if (rules == NULL) {
        ASSERT(guard_rules_new(SLICE("g"), SLICE(spec), 1, &rules, &err) == 0);
    }
    while (guard_rules_ready(rules) == GUARD_COMING) {
    }
    return rules;
}

static void fuzz_stream(struct guard_case *c, enum dialect d, struct slice s, size_t piece,
                        struct buf *out)
{
    struct guard_flow *f = guard_flow_new(c, d, false);
    struct chunkq q;
    int rv = 0;

    chunkq_init(&q);
    for (size_t at = 0, some; at < s.n && rv == 0; at += some) {
        some = s.n - at < piece ? s.n - at : piece;
        chunkq_add_copy(&q, s.p + at, some);
        rv = guard_flow_feed(f, &q, at + some == s.n);
        if (rv == 0 && q.n_bytes > 0) {
            char *room = buf_reserve(out, q.n_bytes);
            out->n += chunkq_peek(&q, 0, room, q.n_bytes);
            chunkq_consume(&q, q.n_bytes);
        }
    }
    chunkq_deinit(&q);
    guard_flow_free(f);
}

static void fuzz_streams(struct guard_case *c, enum dialect d, struct slice s)
{
    struct buf whole, pieces;

    buf_init(&whole, 64u << 20);
    buf_init(&pieces, 64u << 20);
    fuzz_stream(c, d, s, s.n, &whole);
    fuzz_stream(c, d, s, 7, &pieces);
    /* What comes before an event that is none has gone on in pieces. */
    ASSERT(whole.n == 0 || slice_eq(buf_slice(&whole), buf_slice(&pieces)));
    buf_deinit(&whole);
    buf_deinit(&pieces);
}

static void fuzz_cache(struct slice s)
{
    struct buf b;

    buf_init(&b, 64u << 20);
    (void)cache_key_body(&b, s);
    (void)cache_calls_tools(s);
    (void)cache_has_failed(s);
    buf_deinit(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    static const enum dialect dialects[] = {DIALECT_OPENAI, DIALECT_ANTHROPIC, DIALECT_RESPONSES,
                                            DIALECT_GEMINI};
    struct hs_scratch *scratch = NULL;
    struct guard_case c = {.scratch = &scratch, .n_rules = 1};
    char where[64];
    struct arena a;
    struct slice s;
    struct buf out;

    if (n < 2) {
        return 0;
    }
    arena_init(&a, NULL);
    c.arena = &a;
    c.rules[0] = fuzz_rules();
    s = slice_of((const char *)data + 1, n - 1);
    buf_init(&out, 64u << 20);
    if (data[0] % 5 == 4) {
        fuzz_cache(s);
        (void)guard_request(&c, s, &out, where);
    } else {
        fuzz_streams(&c, dialects[data[0] % 5], s);
    }
    buf_deinit(&out);
    guard_scratch_free(scratch);
    arena_deinit(&a);
    return 0;
}
