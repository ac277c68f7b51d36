#ifndef BASE_SPEC_LIMIT_H_
#define BASE_SPEC_LIMIT_H_

#include "base/spec/match.h"
#include "base/spec/rates.h"

/* What a node without a leader admits of a rate limit: its floor, nothing, everything. */
enum spec_quorum_loss { SPEC_LOSS_STATIC, SPEC_LOSS_CLOSED, SPEC_LOSS_OPEN };
struct spec_limit {
    struct spec_match match;
    struct slice each, of; /* As a budget's. */
    struct spec_rates rates;
    enum spec_quorum_loss on_loss;
};

#ifdef SPEC_TABLES
static void limit_check(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                        void *to)
{
    struct spec_limit *l = to;

    (void)obj;
    rates_count(&l->rates);
    match_check_each(r, at, l->each, l->of, &l->match);
    if (l->rates.n == 0) {
        field_fail(r, at,
                   "expected a rate such as requests_per_minute or tokens_per_minute, or "
                   "concurrency");
    }
}

static const struct field limit_rows[] = {
    {"match", FIELD_OBJECT, FIELD_REQUIRED, FIELD_AT(spec_limit, match), .table = &match_table,
     .doc = "Which requests it is for."},
    {"each", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_limit, each), NAME_BYTES_MAX + 4,
     .level = EACH_LEVEL, .values = "user, key, session or tag.<k>",
     .doc = "Not one limit for all of them, but one for each value."},
    {"of", FIELD_NAME, FIELD_HIDDEN, FIELD_AT(spec_limit, of), .of = KIND_LIMIT},
#define X(id, name, doc) RATES_ROW(spec_limit, id, name, doc)
    METERS(X)
#undef X
        {"on_quorum_loss", FIELD_WORD, FIELD_AT(spec_limit, on_loss),
         .values = "static closed open", .otherwise = "static",
         .doc = "What a node admits that has lost the leader: its share, nothing, everything."},
    FIELD_NOT_YET("priority"),
    FIELD_NOT_YET("burst"),
};
static const struct field_table limit_table = {
    .doc = "How much may be sent in any second, minute, hour or day, and at once, by all nodes "
           "together.",
    FIELD_ROWS(limit_rows),
    .check = limit_check};
#endif

#endif /* BASE_SPEC_LIMIT_H_ */
