/* What the cluster has recorded for some providers in one month: the ledger's side of a
 * reconciliation. recorded_fetch.h fills it. */
#ifndef CLIENT_RECONCILE_RECORDED_H_
#define CLIENT_RECONCILE_RECORDED_H_

#include "client/reconcile/billed.h"

enum recorded_basis { RECORDED_REPORTED, RECORDED_UNCONFIRMED, RECORDED_UNPRICED };

/* Old usage is stored by the days of the reporting zone, which may not start where the billing
 * period does. A day of usage beside such an edge bounds what that can explain. */
enum recorded_place { RECORDED_INSIDE, RECORDED_MAY_BE_BILLED, RECORDED_MAY_BE_UNBILLED };

struct recorded_row {
    struct recorded_row *next;
    struct slice team, provider, model;
    unsigned day; /* As in struct billed_item. */
    enum sku_tier tier;
    enum recorded_basis basis;
    enum recorded_place place;
    i128 tokens[SKU_TOKEN_KINDS];
    i128 pusd, list_pusd;
    i128 write_pusd, fee_pusd; /* Parts of pusd: cache writes and tool fees. */
    i128 room_pusd; /* How much more than its estimate an unconfirmed row can have cost. */
    /* The model's price today for a million tokens of each kind but cache writes, or NULL. */
    const i128 *prices;
};

/* A team's total for a model in the month's books. */
struct recorded_use {
    struct recorded_use *next;
    struct slice team, provider, model;
    bool is_late; /* It was used in an earlier month, which had been closed. */
    i128 pusd;
    i128 unconfirmed_pusd; /* A part of it. */
};

struct recorded {
    struct recorded_row *rows; /* Over the vendor's billing period. */
    struct recorded_use *uses; /* Over the month in the reporting zone. */
    i128 pusd;                 /* The sum of @uses and @presumed_pusd. */
    /* What crashes were charged without a provider: the part that goes on this invoice, and all of
     * it by day. */
    i128 presumed_pusd, presumed_days[BILLED_DAYS];
    const char *zone;
    bool is_shifted;   /* The month and the billing period differ. */
    bool has_own_days; /* The rows' days are not those of UTC. */
};

#endif /* CLIENT_RECONCILE_RECORDED_H_ */
