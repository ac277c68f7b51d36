#ifndef BASE_SPEC_LIMIT_H_
#define BASE_SPEC_LIMIT_H_

#include "base/levels.h"
#include "base/spec/admin_set.h"
#include "base/spec/match.h"
#include "base/spec/rates.h"

/* What a node without a leader admits of a rate limit: its floor, nothing, everything. */
enum spec_quorum_loss { SPEC_LOSS_STATIC, SPEC_LOSS_CLOSED, SPEC_LOSS_OPEN };
struct spec_limit {
    struct spec_match match;
    struct slice each, of, excepted; /* As a budget's. */
    struct spec_rates rates;
    enum spec_quorum_loss on_loss;
    bool exempts_cache_reads;
    uint64_t queue_ms;
};

#ifdef SPEC_TABLES
static void limit_check(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                        void *to)
{
    struct spec_limit *l = to;

    l->match.whose = match_whose(obj);
    rates_count(&l->rates);
    match_check_each(r, at, l->each, l->of, &l->match);
    match_check_teams(r, at, obj, &l->match, l->excepted);
    if (l->rates.n == 0) {
        field_fail(r, at,
                   "expected a rate such as requests_per_minute or tokens_per_minute, or "
                   "concurrency");
    }
}

static const struct field limit_rows[] = {
    {"match", FIELD_OBJECT, FIELD_REQUIRED, FIELD_AT(spec_limit, match), .table = &match_table,
     .unless = "each",
     .doc = "Selects the requests that count against this limit. Optional with `each: team`."},
    {"each", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_limit, each), NAME_BYTES_MAX + 4,
     .values = "team, user, key, session or tag.<k>",
     .doc =
         "Gives each team, user, key, session or tag value its own limit instead of a shared one."},
    EXCEPTIONS_ROW(spec_limit,
                   "With `each: team`: what differs for some teams, by name. Each can set "
                   "rates, concurrency and queue. A null removes the field."),
    {"of", FIELD_NAME, FIELD_HIDDEN, FIELD_AT(spec_limit, of), .of = KIND_LIMIT},
#define X(id, name, doc) RATES_ROW(spec_limit, id, name, doc)
    METERS(X) RATES_ESTIMATE_ROW(spec_limit)
#undef X
        {"on_quorum_loss", FIELD_WORD, FIELD_AT(spec_limit, on_loss),
         .values = "static closed open", .otherwise = "static",
         .doc = "What a node admits when it cannot reach the leader: its floor "
                "(static), nothing (closed) or everything (open)."},
    {"exempt_cache_reads", FIELD_BOOL, FIELD_AT(spec_limit, exempts_cache_reads),
     .otherwise = "false",
     .doc = "Tokens that the provider reads from its prompt cache do not count against token "
            "rates. A request still takes its whole prompt until the provider reports them."},
    {"queue", FIELD_DURATION, FIELD_FILLED, FIELD_AT(spec_limit, queue_ms), QUEUE_MS_MAX,
     .doc = "How long a request may queue when this limit is reached. By default it is rejected "
            "at once."},
    FIELD_INSTEAD("priority", "set priorities in the provider's `shares` instead"),
    FIELD_NOT_YET("burst"),
    ADMIN_SET_ROW,
    ANNOTATIONS_ROW(),
    MANAGED_BY_ROW,
};
static const struct field_table limit_table = {
    .doc = "A rate limit (RPM, TPM) or concurrency limit, enforced across all nodes.",
    FIELD_ROWS(limit_rows),
    .check = limit_check};
#endif

#endif /* BASE_SPEC_LIMIT_H_ */
