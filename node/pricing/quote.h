/* What a request can cost at most, and what it did cost.
 *
 * Without an allowance, quote_cost() does not exceed quote() in anything that a budget counts, for
 * any usage within the facts. A quote never falls when one of the facts grows. The functions are
 * pure: they know no attempt, view or clock. */
#ifndef NODE_PRICING_QUOTE_H_
#define NODE_PRICING_QUOTE_H_

#include "node/pricing/tariff.h"

/* A margin multiplies a quote by at most this, and an allowance rises as far. Whatever one request
 * has cost, later ones can therefore still be served. */
#define MARGIN_TIMES_MAX 4

/* The most that a request may use. Dollars are at list prices. */
struct quote_facts {
    int64_t prompt;    /* In tokens; -1 while it is not known. */
    int64_t output;    /* The limit of each choice; -1 while it is not known. */
    int64_t reasoning; /* Hidden reasoning of each choice beyond @output. */
    int64_t choices;
    bool metered;           /* Only a part of the output is quoted: */
    int64_t metered_output; /* this many tokens of all choices together. */
    bool other_models;      /* The request allows models beside its own. */
    struct price_terms terms;
    int64_t tool_runs; /* Further runs for hosted tools, each of which may fill the context. */
    i128 tool_fees;
    i128 fees;            /* For the request itself. */
    struct bound further; /* Media, compaction and other models. */
    i128 further_held;    /* What those cost more at held prices. */
    /* The same without other models' routing and hidden reasoning; NULL if they have neither. */
    const struct bound *further_tight;
};

/* Each member may be NULL. */
struct quote_prices {
    const struct spec_model *listed;
    const struct spec_model *held; /* It awaits approval, but the provider may bill it already. */
    const struct tariff *tariff;
    const struct bound *margin; /* By how much responses have exceeded their quotes. */
};

struct quote_policy {
    enum allowance allows;
    const i128 *allowance; /* For each unit, as budgets count it. NULL if nothing is allowed. */
};

struct bound quote(const struct quote_facts *f, const struct quote_prices *p,
                   struct quote_policy policy);

/* Whether tokens of @unit, which is input or output, add nothing to any amount in dollars. */
bool quote_is_free(const struct quote_facts *f, const struct quote_prices *p, enum unit unit);

/* Returns the facts of one choice of text without tools. @m may be NULL. */
struct quote_facts quote_plain_facts(const struct spec_model *m, enum usage_tier tier,
                                     int64_t prompt, int64_t output);
/* Returns the most that one run of @m can use, at list prices and with the fee of a request. */
struct bound quote_run(const struct spec_model *m, const struct price_terms *t, int64_t input,
                       int64_t output);

/* Returns the list price that is reserved beside an allowance for a prompt to the router @m. */
i128 quote_router_prompt(const struct spec_model *m, const struct price_terms *t, int64_t prompt);
/* Returns the part of @cost that an allowance for @allows had to cover. */
struct bound quote_allowance_used(const struct quote_facts *f, const struct quote_prices *p,
                                  enum allowance allows, const struct bound *cost);

enum quote_part {
    QUOTE_PROMPT, /* With the request's fees. */
    QUOTE_OUTPUT,
    QUOTE_REASONING,
    QUOTE_TOOLS,
    QUOTE_FURTHER,
    QUOTE_ALLOWANCE,
    QUOTE_MARGIN,
    QUOTE_PARTS
};
/* Divides what the quote has of @what into parts that add up to it. */
void quote_parts(const struct quote_facts *f, const struct quote_prices *p,
                 struct quote_policy policy, enum counted what, i128 ret[QUOTE_PARTS]);

/* Sets @b to one request with these amounts. */
void quote_set(struct bound *b, i128 usd, int64_t input, int64_t output);
/* Adds @more at list prices @times times, but no requests. */
void quote_add(struct bound *to, const struct bound *more, int64_t times);
/* Returns by how much @b exceeds @less, or 0, in everything that a budget counts. */
struct bound quote_excess(const struct bound *b, const struct bound *less);
/* Completes @b, which is at list prices, with the tariff of @p. At most @fees of it are not for
 * the tokens of the request's own model. */
void quote_rate(const struct quote_facts *f, const struct quote_prices *p, i128 fees,
                struct bound *b);

/* --- quote_cost.c --- */

/* What a response has reported, with the prices of the models that it names. */
struct quote_usage {
    const struct chat_usage *reported;
    const struct spec_model *model;                  /* NULL if it has no price. */
    const struct spec_model *parts[USAGE_PARTS_MAX]; /* Of each pass; NULL if @model is. */
    i128 fees;                                       /* For the request and its tools. */
    bool long_cache;                                 /* See price_of_part(). */
    bool has_units;    /* It may have characters, seconds or images. */
    bool may_be_other; /* The client has let the provider use other models. */
};
struct quote_cost {
    struct bound total;
    i128 cache_write, tool_fees; /* Parts of our cost, where they are known. */
};
struct quote_cost quote_cost(const struct quote_prices *p, const struct quote_usage *u);

/* A response whose usage is missing or incomplete. */
struct quote_unreported {
    const struct bound *known;    /* The cost of what it has reported; NULL if that is nothing. */
    int64_t input, output;        /* Upper bounds, which include what is known. */
    i128 fees;                    /* Those that are not part of @known. */
    bool ran_further;             /* Whatever else was quoted may have happened too. */
    const struct bound *reserved; /* Only what is known may exceed this. NULL: there is no limit. */
};
/* Returns the most that it can have cost at the approved prices. */
struct bound quote_estimate(const struct quote_facts *f, const struct quote_prices *p,
                            struct quote_policy policy, const struct quote_unreported *u);

#endif /* NODE_PRICING_QUOTE_H_ */
