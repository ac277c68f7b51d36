/* Fixture for the circuit breaker tests: three members in two regions, and one model. */
#ifndef TESTS_UNIT_RAFT_POLICY_BREAKERS_H_
#define TESTS_UNIT_RAFT_POLICY_BREAKERS_H_

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/state/breaker.h"
#include "tests/unit/raft_state/kit.h"

#define CELL SLICE("openai/gpt-4o")

static char key_bytes[BREAKER_KEY_BYTES];

static inline struct slice key_in(const char *region)
{
    return breaker_key(key_bytes, CELL, slice_str(region));
}

static inline void member(struct kit *k, const char *name, uint64_t raft_id, const char *region)
{
    struct cmd c = {.type = CMD_MEMBER,
                    .member = {.name = slice_str(name),
                               .raft_id = raft_id,
                               .peer_addr = SLICE("h:1"),
                               .gateway_addr = SLICE("h:2"),
                               .region = slice_str(region),
                               .level = CMD_LEVEL,
                               .version = SLICE("1")}};

    assert_int_equal(kit_apply(k, &c), 0);
}

static inline void gate(struct kit *k)
{
    struct cmd c = {.type = CMD_GATE, .gate = {.level = CMD_LEVEL}};

    assert_int_equal(kit_apply(k, &c), 0);
}

static inline void begin_old(struct kit *k)
{
    kit_init(k);
    assert_int_equal(kit_put(k, KIND_PROVIDER, "openai", "{\"dialect\":\"sim\"}"), 0);
    member(k, "n1", 1, "eu");
    member(k, "n2", 2, "eu");
    member(k, "n3", 3, "us");
}

static inline void begin(struct kit *k)
{
    begin_old(k);
    gate(k);
}

static inline void end(struct kit *k)
{
    fsm_free(kit_copy(k->f)); /* A snapshot and a log replay must give the same state. */
    kit_replay(k);
    kit_deinit(k);
}

static inline void op(struct kit *k, struct breaker_op o)
{
    struct cmd c = {.type = CMD_BREAKERS, .breakers = {&o, 1}};

    assert_int_equal(kit_apply(k, &c), 0);
}

static inline void probe(struct kit *k, const char *node)
{
    op(k, (struct breaker_op){.what = BREAKER_PROBE, .key = key_in("eu"), .node = slice_str(node)});
}

static inline void probe_result(struct kit *k, uint64_t token, bool good)
{
    op(k, (struct breaker_op){
              .what = BREAKER_PROBED, .key = key_in("eu"), .token = token, .good = good});
}

static inline const struct breaker *eu(struct kit *k)
{
    return breaker_get(k->f, key_in("eu"));
}

#endif /* TESTS_UNIT_RAFT_POLICY_BREAKERS_H_ */
