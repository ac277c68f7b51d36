/* What the steps of variance_explain() share. */
#ifndef CLIENT_RECONCILE_VARIANCE_I_H_
#define CLIENT_RECONCILE_VARIANCE_I_H_

#include "client/reconcile/variance.h"

enum variance_group {
    VARIANCE_MODEL,
    VARIANCE_TOOLS,     /* The tool fees of all models. */
    VARIANCE_UNMATCHED, /* The models that have no counterpart, when both sides have some. */
};

struct variance_item {
    struct variance_item *next, *next_in_model, *next_of_key;
    const struct billed_item *billed;
    struct variance_model *model; /* NULL if the ledger has nothing like it. */
    bool is_foreign;              /* Its API key is not one of the gateway's. */
};

struct variance_row {
    struct variance_row *next;
    const struct recorded_row *recorded;
};

struct variance_tokens {
    i128 recorded, billed, foreign;
    i128 spare_days[BILLED_DAYS]; /* The billed tokens, less the recorded and the foreign ones. */
};

/* The charges of both sides that are compared with each other. */
struct variance_model {
    enum variance_group group;
    struct slice name;
    struct variance_item *items;
    struct variance_row *rows;
    struct variance_tokens tokens[2]; /* Of prompts, and of output. */
    bool has_unconfirmed[BILLED_DAYS];
    bool has_units; /* Some of its cost is for something else than tokens. */
};

/* A team's unconfirmed cost, after the lines so far. */
struct variance_estimate {
    struct variance_estimate *next;
    struct slice team, provider;
    i128 pusd, room_pusd; /* How far it can fall, and how far it can rise. */
};

struct variance_work {
    struct billed *bill;
    const struct recorded *ledger;
    const struct variance_options *options;
    struct arena *arena;
    struct strmap models; /* By sku_key_of(). */
    struct strmap lines;
    struct variance_item *items;
    i128 presumed_days[BILLED_DAYS]; /* What no model has used yet. */
    i128 presumed_billed_pusd;       /* What the models have used. */
    struct variance_estimate *estimates;
    unsigned n_days, n_days_settled;
    bool has_days;
};

/* Returns the line that is @like in all its texts, and creates it if it is new. */
struct variance_line *variance_line(struct variance_work *w, const struct variance_line *like);
void variance_line_add(struct variance_line *line, unsigned day, i128 pusd);
void variance_line_share(struct variance_work *w, struct variance_line *line, struct slice team,
                         struct slice provider, i128 weight);
/* Returns the line for traffic that has bypassed the gateway, with the API key of @item if that is
 * foreign. @item may be NULL. */
struct variance_line *variance_line_outside(struct variance_work *w, struct slice model,
                                            const struct variance_item *item);

/* Sets is_foreign of the items whose API keys the ledger's tokens do not need. */
void variance_keys_find(struct variance_work *w);
/* Adds the lines of one model. */
void variance_model_explain(struct variance_work *w, const struct variance_model *m);

void variance_unsure_add(struct variance_work *w, struct variance_estimate e);
/* Adds lines for as much of @pusd as presumed and estimated amounts explain. Returns the rest. */
i128 variance_unsure_take(struct variance_work *w, i128 pusd);

#endif /* CLIENT_RECONCILE_VARIANCE_I_H_ */
