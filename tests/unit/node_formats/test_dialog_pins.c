/* Nodes of two versions must agree on affinity, and stored hashes must keep their meaning. The
 * expected digests come from the code that preceded dialog.h. Do not update them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/endpoints/observability/span_prompt.h"
#include "node/llm/bound/conversation.h"
#include "node/llm/translate/fit/cache.h"
#include "node/pipeline/request/record/last_prompt.h"

enum { AFFINITY, REQUEST_PROMPT, SPAN_PROMPT, CACHE_PREFIXES, PINS };

static const uint8_t key[SIP_KEY_BYTES] = {1, 2, 3};

static void mix(uint64_t *digest, uint64_t value)
{
    *digest = slice_hash(slice_of((const char *)&value, sizeof value), *digest);
}

static void add_affinity(enum dialect d, struct body body, uint64_t *digest)
{
    struct conversation c;

    conversation_read(
        &(struct conversation_request){d, body, key, SLICE("t"), CONVERSATION_STEPS_MAX}, &c);
    for (size_t i = 0; i < c.n; i++) {
        mix(digest, c.steps[i]);
    }
    mix(digest, c.system);
    mix(digest, c.system_bytes * 4 + (c.has_replies ? 2 : 0) + c.ends_within_turn);
}

static void add_prefixes(enum dialect d, struct body body, uint64_t *digest)
{
    struct cache_prefixes prefixes;
    struct cache_shape shape;

    cache_shape_read(d, body, &shape);
    assert_true(cache_shape_prefixes(&shape, ~0u, 1, &prefixes));
    for (size_t i = 0; i < prefixes.n; i++) {
        mix(digest, prefixes.of[i].id);
    }
    mix(digest, shape.opening_bytes * 4 + shape.turn);
}

static void add_request(enum dialect d, struct slice json, uint64_t digests[PINS])
{
    const struct row span = {.kind = ROW_GENERATION, .team = SLICE("t"), .input = json};
    const struct chat_facts *facts;
    struct chat_scan *scan;
    struct chunkq q;

    add_affinity(d, body_of_text(json), &digests[AFFINITY]);
    mix(&digests[SPAN_PROMPT], span_prompt_hash(key, &span));
    if (d == DIALECT_BEDROCK) { /* No client speaks it. */
        return;
    }
    add_prefixes(d, body_of_text(json), &digests[CACHE_PREFIXES]);
    scan = chat_scan_new(d);
    chunkq_init(&q);
    chunkq_add_copy(&q, json.p, json.n);
    assert_true(d != DIALECT_GEMINI || chat_scan_path(scan, SLICE("m"), false));
    if (chat_scan_feed_all(scan, &q) == 0 && chat_scan_end(scan, &facts) == 0) {
        const struct body whole = chat_body(scan, &q);
        mix(&digests[REQUEST_PROMPT], last_prompt_hash(key, SLICE("t"), &whole));
    }
    chat_scan_free(scan);
    chunkq_deinit(&q);
}

static void expect(const uint64_t digests[PINS], const char *expected)
{
    char text[80];

    (void)snprintf(text, sizeof text, "%08x %08x %08x %08x", (unsigned)digests[0],
                   (unsigned)digests[1], (unsigned)digests[2], (unsigned)digests[3]);
    assert_string_equal(text, expected);
}

/* Every API gets every sequence of three of these, also of those that it would refuse. */
static void test_sequences(void **state)
{
    static const char *const heads[] = {"'messages'", "'system':'S','messages'",
                                        "'instructions':'S','input'",
                                        "'system_instruction':{'parts':[{'text':'S'}]},'contents'",
                                        "'system':[{'text':'S'}],'messages'"};
    static const char *const m[] = {
        "{'role':'user','content':'The question'}",
        "{'content':[{'text':'Another','type':'TEXT'}],'role':'user'}",
        "{'parts':[{'function_response':null,'text':'No role'},{'text':'Hm','thought':true}]}",
        "{'role':'developer','content':'A rule'}",
        "{'role':'model','parts':[{'functionCall':{'name':'f'}}]}",
        "{'role':'tool','tool_call_id':'1','content':'A result'}",
        "{'role':'function','name':'f','content':'A result'}",
        "{'role':'critic','content':'An opinion'}",
        "{'role':'user','content':[{'type':'tool_result','tool_use_id':'1','content':'7'}]}",
        "{'role':'user','parts':[{'function_response':{'name':'f'}},{'text':'More'}]}",
        "{'role':'user','content':[{'toolResult':{'toolUseId':'1'}},{'cachePoint':{}}]}",
        "{'type':'function_call','call_id':'1','name':'f'}",
        "{'type':'local_shell_call_output','id':'1','output':'7'}",
        "{'type':'item_reference','id':'a reference'}"};
    const size_t n = ARRAY_LEN(m);
    uint64_t digests[PINS] = {0};
    char json[512];

    (void)state;
    for (size_t i = 0; i < DIALECT_N_ * n * n * n; i++) {
        const enum dialect d = (enum dialect)(i / n / n / n);
        (void)snprintf(json, sizeof json, "{'model':'m',%s:[%s,%s,%s]}", heads[d], m[i % n],
                       m[i / n % n], m[i / n / n % n]);
        for (char *p = json; (p = strchr(p, '\'')) != NULL;) {
            *p = '"';
        }
        add_request(d, slice_str(json), digests);
    }
    expect(digests, "94c950b8 b62258dc 5a5b1882 d78acc24");
}

static void test_recorded_traffic(void **state)
{
    static const char *const apis[] = {"chat", "messages", "responses", "gemini", "converse"};
    uint64_t digests[PINS] = {0};
    char *line = NULL;
    size_t room = 0;
    FILE *f;

    (void)state;
    if (getenv("QUORATE_TEST_DATA") == NULL) {
        print_message("SKIP recorded traffic: QUORATE_TEST_DATA is not set\n");
        skip();
    }
    /* NOLINTNEXTLINE(cert-env33-c) */
    f = popen("xz -dc \"$QUORATE_TEST_DATA/recordings.jsonl.xz\"", "re");
    assert_non_null(f);
    while (getline(&line, &room, f) > 0) {
        const struct body one = body_of_text(slice_str(line)), request = body_get(one, "request");
        for (size_t d = 0; d < ARRAY_LEN(apis); d++) {
            if (body_is(body_get(one, "api"), slice_str(apis[d]))) {
                add_request((enum dialect)d,
                            slice_of(line + body_offset(request), body_size(request)), digests);
            }
        }
    }
    free(line);
    assert_int_equal(pclose(f), 0);
    expect(digests, "6715620d 53dd4028 69cd15ae 44437f54");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_sequences),
                                       cmocka_unit_test(test_recorded_traffic)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
