/* Explains the difference between a vendor's bill and the ledger, line by line, and says which
 * teams each line belongs to. README.md describes the method. Does no I/O. */
#ifndef CLIENT_RECONCILE_VARIANCE_H_
#define CLIENT_RECONCILE_VARIANCE_H_

#include "client/reconcile/recorded.h"

/* id, name in reports, kind of the correction that books it. Lines are sorted in this order. */
#define VARIANCE_CAUSES(X)                       \
    X(OUTSIDE, "outside", "outside")             \
    X(PRICE, "price", "price")                   \
    X(UNCONFIRMED, "unconfirmed", "unconfirmed") \
    X(PRESUMED, "presumed", "unconfirmed")       \
    X(UNREPORTED, "unreported", "other")         \
    X(PENDING, "pending", "other")               \
    X(PERIOD, "period", "other")                 \
    X(OTHER, "other", "other")                   \
    X(PURCHASE, "purchase", "purchase")          \
    X(TAX, "tax", "tax")                         \
    X(CREDIT, "credit", "credit")                \
    X(UNEXPLAINED, "unexplained", "other")       \
    X(ROUNDING, "rounding", "other")

enum variance_cause {
#define X(id, name, kind) VARIANCE_##id,
    VARIANCE_CAUSES(X)
#undef X
};

/* A line is divided in proportion to these weights. If their signs differ, they are amounts that
 * add up to the line, apart from its rounding. A team may appear many times. */
struct variance_share {
    struct variance_share *next;
    struct slice team, provider;
    i128 weight;
};

struct variance_line {
    enum variance_cause cause;
    struct slice model, api_key; /* "" where they do not apply. */
    const char *token_kind;      /* Of a price, if it is known. Otherwise NULL. */
    const char *detail;
    i128 pusd;                     /* Whole cents, except for VARIANCE_ROUNDING. */
    i128 days[BILLED_DAYS];        /* The parts that have a day, before rounding. */
    struct variance_share *shares; /* NULL if no team has caused it. */
};

#define VARIANCE_BY_USE "*"

struct variance_options {
    struct slice aliases; /* "NAME=MODEL,...": the vendor bills the ledger's NAME as MODEL. */
    int64_t settled_ms;   /* The vendor's figures are complete up to this time. */
    bool has_total;
    i128 total_pusd;    /* What the invoice says, if that is known. */
    bool is_additional; /* An earlier invoice has the ledger's use, so all of this one is new. */
    /* Who pays for each category but use: a team, VARIANCE_BY_USE, or "" for no team. */
    struct slice payers[BILLED_CATEGORIES];
};

struct variance {
    struct variance_line **lines; /* Their sum is exactly billed_pusd - ledger_pusd. */
    size_t n_lines;
    i128 billed_pusd, ledger_pusd;   /* The first is whole cents. */
    bool has_days;                   /* Both sides have the same days. */
    struct variance_share *everyone; /* The teams by their use in this month. It may be NULL. */
};

const char *variance_cause_name(enum variance_cause cause);
/* *@ret lives in the arena of @bill, which may also get notes. */
void variance_explain(struct billed *bill, const struct recorded *ledger,
                      const struct variance_options *options, struct variance *ret);

#endif /* CLIENT_RECONCILE_VARIANCE_H_ */
