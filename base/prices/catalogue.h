/* The built-in price list: models of vendors, by the names of base/spec/vendor/vendor.def. */
#ifndef BASE_PRICES_CATALOGUE_H_
#define BASE_PRICES_CATALOGUE_H_

#include "base/spec/spec.h"

struct spec_pricelist catalogue_built_in(struct slice vendor);
const char *catalogue_date(void); /* Of its prices: "2026-12-18". */
/* The built-in price of that name, or else of its family; false when unknown. What @ret has beside
 * itself (further lengths, later prices) is in @arena. */
bool catalogue_find(struct slice vendor, struct slice model, struct arena *arena,
                    struct spec_model *ret);
/* Returns the name without a last part that selects an edition: a date, "-latest", the owner of a
 * fine-tune, or a routing variant such as ":nitro". For a Bedrock ARN, it returns the id within.
 * Other names are returned unchanged. */
struct slice catalogue_family(struct slice model);
/* "claude-haiku-4-5-20251001" -> "claude-haiku-4-5", "gpt-4o-mini-2024-07-18" -> "gpt-4o-mini". */
struct slice catalogue_undated(struct slice model);
/* Returns the words of exactly this name in @rows, or "". */
struct slice catalogue_text(struct slice rows, struct slice model);
/* The same, or else those of its family. */
struct slice catalogue_find_in(struct slice rows, struct slice model);
/* What a text says. @in_region: the provider is asked at the address of a region. */
void catalogue_read(struct slice text, bool in_region, struct arena *arena, struct spec_model *ret);

#endif /* BASE_PRICES_CATALOGUE_H_ */
