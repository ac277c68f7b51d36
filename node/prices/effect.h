/* What changes of prices do to the cost of last week's usage. Events, the list of held changes and
 * the preview of an import all report it with this code. Thread: any. */
#ifndef NODE_PRICES_EFFECT_H_
#define NODE_PRICES_EFFECT_H_

#include "base/jsonw.h"
#include "node/prices/in_use.h"
#include "node/pricing/tariff.h"

struct effect_price {
    const struct spec_model *list; /* NULL: the model has no price. */
    int64_t share;                 /* As in struct in_use_record. */
};
static inline bool effect_is_custom(struct effect_price p)
{
    return p.list != NULL && p.list->source.n == 0;
}
/* Returns what @m costs by @book, with its provider's discount there. */
struct effect_price effect_price_in(const struct view_book *book, const struct in_use_model *m,
                                    int64_t now_ms);
/* Returns the discount of @p with the markup of @card, which may be NULL. */
struct tariff effect_tariff(struct effect_price p, const struct spec_ratecard *card);
/* Returns what the tokens and requests of @part cost at the list prices @list. */
i128 effect_list_cost(const struct spec_model *list, const struct in_use_part *part);
/* Returns what was recorded for the same, at list prices and without the fees of tools. */
i128 effect_recorded_cost(const struct in_use_part *part);

struct effect_sum {
    i128 was, is;
    bool is_estimate;
};
struct effect {
    const struct fsm *fsm; /* It has the rate cards. */
    struct arena *arena;
    struct effect_sum total;
    struct strmap teams, models;
};
void effect_init(struct effect *e, const struct fsm *f, struct arena *arena);
void effect_deinit(struct effect *e);
/* Adds @m and returns true, unless it is unused or the prices are the same. */
bool effect_add(struct effect *e, const struct in_use_model *m, struct effect_price was,
                struct effect_price is);

enum effect_detail {
    EFFECT_EVENT,  /* As many teams and models as an event holds, and the number of the others. */
    EFFECT_ALL,    /* All teams and models. */
    EFFECT_AMOUNTS /* All teams, and no models. */
};
/* Writes members into an open object. The largest changes come first. */
void effect_write(const struct effect *e, enum effect_detail detail, struct jsonw *w);

/* Writes an object with the effect of going from the state @was to @is. */
void effect_write_preview(const struct fsm *was, const struct fsm *is, struct jsonw *w);

#endif /* NODE_PRICES_EFFECT_H_ */
