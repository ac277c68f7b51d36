/* Replays an hour of production conversations over four targets and three nodes, in virtual time
 * and with caches that never forget. The trace is conversation_trace.jsonl of kvcache-ai/Mooncake,
 * compressed with xz. It is not in this repository; QUORATE_TEST_DATA names its directory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/text/split.h"
#include "tests/unit/node_routing/talk.h"

#define T(p)           "{\"provider\":\"" p "\",\"model\":\"m\"}"
#define TARGETS        4
#define BLOCK_TOKENS   512
#define BLOCKS_MAX     (1u << 20)
#define BLOCKS_WRITTEN 48 /* The gateway reads no further. */
#define OPEN_MAX       4096

/* The trace has blocks of tokens and no messages, so it is replayed in several forms. */
enum layout { SYSTEM_THEN_TURNS, SYSTEM_THEN_QUESTION, TURNS_ONLY, LAYOUTS };
enum policy { SHARED, ROUND_ROBIN, AFFINITY, POLICIES };

struct tally {
    uint8_t *holders; /* For each block, a bit for each target that has it. */
    uint64_t cached, tokens[TARGETS], requests[TARGETS];
};

struct flight {
    uint64_t until_ms;
    struct health_record *record;
};

static uint64_t number(struct body v)
{
    uint64_t n;

    assert_true(body_u64(v, UINT32_MAX, &n));
    return n;
}

static void tally_add(struct tally *t, size_t target, struct body request)
{
    const uint64_t tokens = number(body_get(request, "input_length"));
    uint64_t cached = 0;
    struct body_iter it;

    for (body_iter_init(&it, body_get(request, "hash_ids")); body_next(&it);) {
        const uint64_t id = number(it.value);
        assert_true(id < BLOCKS_MAX);
        if (cached == it.no * BLOCK_TOKENS && (t->holders[id] >> target & 1) != 0) {
            cached += BLOCK_TOKENS;
        }
        t->holders[id] |= (uint8_t)(1u << target);
    }
    t->cached += cached < tokens ? cached : tokens;
    t->tokens[target] += tokens;
    t->requests[target]++;
}

/* Returns the largest of @parts, as a multiple of an equal share. */
static double largest_share(const uint64_t parts[TARGETS])
{
    uint64_t sum = 0, most = 0;

    for (size_t i = 0; i < TARGETS; i++) {
        sum += parts[i];
        most = parts[i] > most ? parts[i] : most;
    }
    return (double)most * TARGETS / (double)sum;
}

static const char *role_of(enum layout layout, size_t block)
{
    if (layout == TURNS_ONLY) {
        return block % 2 == 0 ? "user" : "assistant";
    }
    if (block == 0) {
        return "system";
    }
    return layout == SYSTEM_THEN_QUESTION || block % 2 == 1 ? "user" : "assistant";
}

static size_t route_request(struct talk *t, enum layout layout, size_t node, struct body request)
{
    struct body_iter it;
    char provider;

    talk_begin(t);
    body_iter_init(&it, body_get(request, "hash_ids"));
    while (body_next(&it) && it.no < BLOCKS_WRITTEN) {
        talk_say(t, role_of(layout, it.no), number(it.value), BLOCK_TOKENS * 4);
    }
    t->w.chat.body_bytes = 4 * number(body_get(request, "input_length"));
    provider = talk_plan(t, node, "r");
    talk_served(t, 0);
    return (size_t)(provider - 'a');
}

static size_t land(struct flight *open, size_t n, uint64_t now_ms)
{
    for (size_t i = n; i-- > 0;) {
        if (open[i].until_ms <= now_ms) {
            atomic_fetch_sub(&open[i].record->open, 1);
            open[i] = open[--n];
        }
    }
    return n;
}

static void replay(struct slice trace, enum layout layout, struct tally *tallies)
{
    static struct flight open[OPEN_MAX];
    static struct talk t;
    size_t n_open = 0;

    talk_init(&t);
    fixture_put(&t.w, KIND_PROVIDER, "d",
                "{\"dialect\":\"openai\",\"base_url\":\"http://127.0.0.1:22001\"}");
    fixture_put(
        &t.w, KIND_ROUTE, "r",
        "{\"sticky\":\"prefix\",\"targets\":[" T("a") "," T("b") "," T("c") "," T("d") "]}");
    for (size_t no = 0; trace.n > 0; no++) {
        const struct body request = body_of_text(split_next(&trace, '\n'));
        const uint64_t now_ms = 1000 + number(body_get(request, "timestamp"));
        const size_t node = rng_below(&t.w.rng, TALK_NODES);
        size_t target;
        n_open = land(open, n_open, now_ms);
        t.w.request.now_us = now_ms * 1000;
        target = route_request(&t, layout, node, request);
        assert_true(n_open < OPEN_MAX);
        /* A target reads 10,000 tokens a second, and writes 40. */
        open[n_open] = (struct flight){now_ms + number(body_get(request, "input_length")) / 10 +
                                           number(body_get(request, "output_length")) * 25,
                                       talk_record(&t, node, (char)('a' + target))};
        atomic_fetch_add(&open[n_open++].record->open, 1);
        tally_add(&tallies[SHARED], 0, request);
        tally_add(&tallies[ROUND_ROBIN], no % TARGETS, request);
        tally_add(&tallies[AFFINITY], target, request);
    }
    talk_deinit(&t);
}

static void read_trace(struct buf *ret)
{
    char piece[65536];
    FILE *f;

    if (getenv("QUORATE_TEST_DATA") == NULL) {
        print_message("SKIP Mooncake's trace: QUORATE_TEST_DATA is not set\n");
        skip();
    }
    /* NOLINTNEXTLINE(cert-env33-c) */
    f = popen("xz -dc \"$QUORATE_TEST_DATA/mooncake-conversations.jsonl.xz\"", "re");
    assert_non_null(f);
    buf_init(ret, SIZE_MAX / 2);
    for (size_t n; (n = fread(piece, 1, sizeof piece, f)) > 0;) {
        buf_add(ret, piece, n);
    }
    assert_int_equal(pclose(f), 0);
}

static void affinity_comes_close_to_one_shared_cache(void **state)
{
    static const char *const names[LAYOUTS] = {"system prompt and turns",
                                               "system prompt and one question", "turns only"};
    struct buf trace;

    (void)state;
    read_trace(&trace);
    for (int layout = 0; layout < LAYOUTS; layout++) {
        struct tally t[POLICIES] = {0};
        for (size_t i = 0; i < POLICIES; i++) {
            t[i].holders = mem_zalloc(BLOCKS_MAX);
        }
        replay(buf_slice(&trace), (enum layout)layout, t);
        print_message("%s: %.1f %% of a shared cache's hits (round robin: %.1f %%); the busiest "
                      "target has %.2f times its share of requests and %.2f of tokens\n",
                      names[layout], 100.0 * (double)t[AFFINITY].cached / (double)t[SHARED].cached,
                      100.0 * (double)t[ROUND_ROBIN].cached / (double)t[SHARED].cached,
                      largest_share(t[AFFINITY].requests), largest_share(t[AFFINITY].tokens));
        assert_true(t[SHARED].cached > 0 && t[AFFINITY].cached * 10 >= t[SHARED].cached * 9);
        assert_true(largest_share(t[AFFINITY].requests) <= 1.5);
        assert_true(largest_share(t[AFFINITY].tokens) <= 1.5);
        for (size_t i = 0; i < POLICIES; i++) {
            mem_free(t[i].holders);
        }
    }
    buf_deinit(&trace);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(affinity_comes_close_to_one_shared_cache)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
