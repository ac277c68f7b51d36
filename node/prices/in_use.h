/* The models that served requests in the last seven days, with that usage and with what the cluster
 * has announced about them. A request belongs to the model whose price it was charged. Reading this
 * takes long in a large cluster, so no loop does it.
 * Thread: any, on a clone of the state. */
#ifndef NODE_PRICES_IN_USE_H_
#define NODE_PRICES_IN_USE_H_

#include "base/strmap.h"
#include "node/gov/view/models/view_book.h"
#include "node/pricing/price.h"
#include "raft/command/usage_dims.h"

#define IN_USE_HOURS (7 * 24)
/* Clients can invent names at a server that accepts any. Those that cost most are followed. */
#define IN_USE_MODELS_MAX 5000

struct in_use_record {   /* A record of conditions/fsm_prices.h, named "provider/model". */
    bool has_price;      /* The next four were announced, or seen at the model's first use. */
    struct slice price;  /* As pricelist_write() gives it; "" for a model without a price. */
    bool is_custom;      /* A `model` resource stated it. */
    int64_t share;       /* The part of it that the discount leaves; SPEC_TIMES_ONE for all. */
    uint32_t since_hour; /* When it was announced; 0 if it never changed. */
    uint64_t held_hash;  /* Of the held price that was announced; 0 for none. */
    int64_t retires_ms;  /* The retirement that was announced, */
    uint32_t lead_days;  /* and the shortest lead time so far. */
};
struct slice in_use_record_write(const struct in_use_record *r, struct arena *arena);

struct in_use_part { /* The usage of one team in one tier. */
    struct in_use_part *next;
    struct slice team;
    enum usage_tier tier;
    bool is_earlier; /* It may have been charged before the announced price took effect. */
    bool is_later;   /* It may have been charged at the price that is being announced. */
    bool has_bound, has_unpriced;
    struct usage_sums sums;
};
struct in_use_model {
    struct slice name, model; /* The first is "provider/model". */
    const struct view_provider *provider;
    struct in_use_record record;
    struct in_use_part *parts; /* NULL if it has served nothing. */
    i128 cost_pusd;
    uint64_t requests;
};
struct in_use_alias { /* A name that a team has used, and whose price was another model's. */
    struct in_use_alias *next;
    struct slice provider, model, team;
};
struct in_use {
    struct arena arena;
    const struct fsm *fsm;
    struct view_book book; /* The prices of that state. */
    int64_t now_ms;
    struct strmap models; /* Name -> struct in_use_model, the most expensive first. */
    struct in_use_alias *aliases;
};

void in_use_init(struct in_use *u, const struct fsm *f);
void in_use_deinit(struct in_use *u);
/* Returns the model, which it adds if necessary, or NULL for an unknown provider. */
struct in_use_model *in_use_add(struct in_use *u, struct slice provider, struct slice model);

#endif /* NODE_PRICES_IN_USE_H_ */
