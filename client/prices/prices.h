/* Published lists of prices become `pricelist` resources, one a vendor: LiteLLM's
 * model_prices_and_context_window.json, and the data.json of Pydantic's genai-prices.
 *
 *   litellm_prices.c   a member a model, dollars for one token
 *   genai.c            vendors, their models, dollars for a million tokens, dates and tiers
 *   row.c              what one model costs, as a row of base/spec/pricelist.h
 *
 * script/prices makes the built-in list of the same; amounts are decimal text from file to row.
 * Pure; fuzzed. */
#ifndef CLIENT_PRICES_PRICES_H_
#define CLIENT_PRICES_PRICES_H_

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"

struct prices_count {
    unsigned vendors, models, left_out; /* The last: priced by no token or request. */
};

/* Appends a JSON list of resources to @out. @today: "2026-12-18". Q_EINVAL: the file is neither. */
int prices_parse(struct slice json, const char *today, struct buf *out, struct prices_count *ret,
                 struct errmsg *err);

#endif /* CLIENT_PRICES_PRICES_H_ */
