/* A price book: the prices that requests would have in some state, without the rest of a view. It
 * is built by the same code as a view's, so a comparison of two books sees every cause of a change.
 * Thread: any. */
#ifndef NODE_GOV_VIEW_BOOK_H_
#define NODE_GOV_VIEW_BOOK_H_

#include "node/gov/view/catalogue.h"
#include "node/gov/view/view.h"
#include "node/llm/profile/profile.h"

struct view_table;
struct view_book {
    struct view_table *providers, *models;
};

struct view_book view_book_new(const struct fsm *f, enum catalogue_variant variant);
/* Shares the prices of @v. Only view_book_price() may be asked of such a book. */
struct view_book view_book_of(const struct view *v);
bool view_book_is_of(const struct view_book *b, const struct view *v);
struct view_book view_book_share(const struct view_book *b);
void view_book_deinit(struct view_book *b); /* A zeroed one is fine. */

/* These return NULL for a model without a price. The second is the price once all held changes are
 * approved. */
const struct spec_model *view_book_price(const struct view_book *b, struct slice provider,
                                         struct slice model, int64_t now_ms);
const struct spec_model *view_book_held_price(const struct view_book *b, struct slice provider,
                                              struct slice model, int64_t now_ms);
/* The same for a request, if its view has held changes. */
bool view_book_has_held(const struct view *v);
const struct spec_model *view_book_held_in(const struct view *v, struct slice provider,
                                           struct slice model, int64_t now_ms);

const struct view_provider *view_book_provider(const struct view_book *b, struct slice name);
void view_book_profile(const struct view_book *b, const struct view_provider *p, struct slice model,
                       struct model_profile *ret);
/* Whether a provider or a `same_as` takes prices from the lists of @vendor. */
bool view_book_has_vendor(const struct view_book *b, struct slice vendor);
/* Whether the row @row in a list of @vendor can set the price of @model. */
bool view_book_follows(const struct view_book *b, const struct view_provider *p, struct slice model,
                       struct slice vendor, struct slice row);

#endif /* NODE_GOV_VIEW_BOOK_H_ */
