/* The report on where to save: it sums the parts of many requests, and derives advice from their
 * sessions. Rows may come in any order. Thread: one at a time. */
#ifndef NODE_TELEMETRY_PARTS_SAVINGS_H_
#define NODE_TELEMETRY_PARTS_SAVINGS_H_

#include "base/strmap.h"
#include "base/tz.h"
#include "node/telemetry/model/operand.h"
#include "node/telemetry/parts/part.h"

#define SAVINGS_GROUP_MAX 4
#define SAVINGS_TURNS_MAX 2000
#define SAVINGS_AGE_MIN   5 /* A large result is worth advice once it has been resent so often. */

struct savings_sum { /* Of one part in a group, or of one fix for cache misses. */
    struct savings_sum *next;
    enum part_kind kind;
    struct slice name;
    const char *cause; /* Of the misses. Their @name is the text of the fix. */
    uint64_t tokens;
    i128 pusd;
    /* Only the total has these. They count sessions, or for a fix, requests. */
    uint64_t n, n_wasteful, wasteful_requests;
    i128 saving_pusd;
    const struct savings_use *worst;
};
/* What one session has spent on a server's definitions, or on the excess of a tool's results. */
struct savings_use {
    struct savings_sum *sum;
    struct slice team, key, session;
    i128 pusd;
    enum part_calls calls;
    uint64_t requests;
    bool is_wasteful;
};
struct savings_group {
    struct slice keys[SAVINGS_GROUP_MAX];
    uint64_t requests, unpriced;
    i128 pusd;
    struct savings_sum *sums;
    size_t n_sums;
};
struct savings_turn {
    struct slice id, subagent, model;
    uint64_t at_us, pusd, input_tokens, cached_tokens, output_tokens, tokens[PART_REASONING];
    bool is_unpriced;
};

struct savings {
    size_t limit; /* The caller may set these three before the first row. */
    bool has_turns;
    struct tz zone; /* Of the days. */

    enum part_prices prices;
    struct operand group[SAVINGS_GROUP_MAX];
    size_t n_group;
    struct savings_group total, misses;
    struct strmap groups, sums, uses;
    struct buf turns, key;
    struct arena arena;
    uint64_t first_us; /* The start of the earliest request. */
    bool is_full;      /* Rows were left out for lack of memory. */
};

void savings_init(struct savings *s, enum part_prices prices);
void savings_deinit(struct savings *s); /* It owns nothing before the first row or the writing. */
/* Takes a list such as "team,user", which must outlive @s. Returns Q_EINVAL for other fields. */
int savings_group_by(struct savings *s, struct slice names, struct errmsg *err);
void savings_add(struct savings *s, const struct row *request); /* Or the event of a cache miss. */
/* Writes the API's response, once. @of is the result of the query that has supplied the rows. */
void savings_write(struct savings *s, const struct result *of, struct buf *out);

#endif /* NODE_TELEMETRY_PARTS_SAVINGS_H_ */
