/* A model request in any dialect, or another node's questions or verdicts. A fingerprint does not
 * depend on the body's index or on the memo, and it survives the way to another node. The same
 * holds for the parts of its cost, which always add up. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/plant.h"
#include "node/telemetry/misses/fingerprint.h"
#include "node/telemetry/misses/judge.h"
#include "node/telemetry/parts/divide.h"
#include "node/telemetry/parts/savings.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void check_answer(void *owner, struct slice answer)
{
    struct turn_verdict v;

    (void)owner;
    while (answer.n > 0) {
        ASSERT(turn_verdict_read(&answer, &v));
    }
}

static int judge(struct slice questions)
{
    static struct judge *j;
    int rv;

    j = j != NULL ? j : judge_new(1u << 16);
    rv = judge_add(j, questions, check_answer, NULL);
    while (judge_tick(j)) {
    }
    return rv;
}

/* The report asserts its own sums. */
static void report(struct slice parts)
{
    const struct row r = {.parts = parts, .input_tokens = 1u << 30, .cost_pusd = 1ull << 40};
    struct savings s;
    struct buf out;

    savings_init(&s, PART_COST);
    s.has_turns = true;
    ASSERT(savings_group_by(&s, SLICE("team,day"), NULL) == 0);
    savings_add(&s, &r);
    buf_init(&out, 1u << 20);
    savings_write(&s, &(struct result){.total = 0}, &out);
    buf_deinit(&out);
    savings_deinit(&s);
}

/* Frees @o, and returns a hash of its parts under a bill that follows from @text. */
static uint64_t divide(struct outline *o, struct slice text)
{
    struct divide_bill bill = {.hidden = (enum divide_hidden)(text.n % 3)};
    uint64_t hash = slice_hash(text, 0);
    struct buf parts;

    bill.amounts[PART_COST].pusd = hash >> 25;
    for (size_t b = 0; b < BUCKET_N_; b++, hash = turn_mix(hash, b)) {
        bill.tokens[b] = hash % 3 == 0 ? (hash >> 8) % (text.n + 1) : 0;
        bill.amounts[PART_COST].weights[b] = hash >> 40;
    }
    buf_init(&parts, ROW_TEXT_BYTES_MAX);
    divide_write(o, &bill, &parts);
    report(buf_slice(&parts));
    hash = slice_hash(buf_slice(&parts), 0);
    buf_deinit(&parts);
    outline_deinit(o);
    return hash;
}

static void check(enum dialect d, struct body scanned, struct slice text)
{
    static struct body_memo *memo;
    struct fingerprint_request q = {.dialect = d};
    struct outline outline;
    struct turn *plain, *none;
    uint64_t parts;
    struct buf call;

    q.memo = memo = memo != NULL ? memo : body_memo_new();
    plain = fingerprint_make(&q, body_of_text(text), &outline);
    parts = divide(&outline, text);
    for (int i = 0; i < 2; i++) {
        struct turn *t = fingerprint_make(&q, scanned, &outline);
        ASSERT(divide(&outline, text) == parts);
        ASSERT((t == NULL) == (plain == NULL));
        ASSERT(t == NULL || (turn_size(t) == turn_size(plain) && !memcmp(t, plain, turn_size(t))));
        mem_free(t);
    }
    q.only_outline = true;
    for (size_t most = 0; !fingerprint_try(&q, scanned, most, &none, &outline);) {
        most = 4 * most + 1;
    }
    ASSERT(none == NULL);
    (void)divide(&outline, text);
    if (plain != NULL) {
        plain->facts.input_tokens = text.n * 10;
        buf_init(&call, 1u << 20);
        buf_add_u8(&call, JUDGE_MISSED);
        turn_write(plain, &call);
        ASSERT(judge(buf_slice(&call)) == 0);
        buf_deinit(&call);
    }
    mem_free(plain);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const struct slice text = slice_of((const char *)data, n);
    const struct chat_facts *facts;
    struct slice rest = text;
    struct turn_verdict v;
    struct chunkq body;

    plant_set("no_thresholds");
    report(text);
    (void)judge(text);
    (void)turn_verdict_read(&rest, &v);
    chunkq_init(&body);
    chunkq_add_copy(&body, data, n);
    for (int d = 0; d < DIALECT_N_; d++) {
        struct chat_scan *s = chat_scan_new((enum dialect)d);
        if (chat_scan_feed(s, text.p, n) == 0 && chat_scan_end(s, &facts) == 0) {
            check((enum dialect)d, chat_body(s, &body), text);
        }
        chat_scan_free(s);
    }
    chunkq_deinit(&body);
    return 0;
}
