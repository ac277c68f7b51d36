/* Converts a published price list to `pricelist` resources, one per vendor. It reads LiteLLM's
 * model_prices_and_context_window.json and the data.json of Pydantic's genai-prices.
 *
 *   litellm_prices.c   reads one member per model, in USD per token
 *   litellm_profile.c  reads what such a member states about the model's profile
 *   genai.c            reads vendors and their models, in USD per million tokens
 *   price_kinds.def    says which keys of the lists are applied, and why the others are not
 *   price_row.c        writes one model's prices as a row of base/spec/pricing/pricelist.h
 *
 * script/prices builds the built-in list from the same sources. Amounts never pass through floating
 * point. The module does no I/O and is fuzzed. */
#ifndef BASE_PRICES_PRICES_H_
#define BASE_PRICES_PRICES_H_

#include "base/buf.h"
#include "base/err.h"
#include "base/limits.h"
#include "base/slice.h"

struct prices_count {
    unsigned vendors, models, skipped; /* Entries without a usable price or name are skipped. */
    unsigned omitted;                  /* Prices that do not fit into their vendor's resource. */
    char first_omitted[2 * NAME_BYTES_MAX + 2]; /* As "vendor/model". */
    unsigned profiles_omitted;                  /* Profiles that do not fit. */
    char unknown[256]; /* The first keys that look like prices and are not known, as "a, b". */
};

/* Appends a JSON array of resources to @out. @today is a date such as "2026-12-18". Returns
 * Q_EINVAL if the file is in neither format. */
[[nodiscard]] int prices_parse(struct slice json, const char *today, struct buf *out,
                               struct prices_count *ret, struct errmsg *err);

#endif /* BASE_PRICES_PRICES_H_ */
