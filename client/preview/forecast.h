/* Reads the figures of a replay's report, and puts them into words, as text or as Markdown. */
#ifndef CLIENT_PREVIEW_FORECAST_H_
#define CLIENT_PREVIEW_FORECAST_H_

#include "base/buf.h"
#include "base/json.h"
#include "base/money.h"

struct forecast_cost { /* In picodollars. */
    i128 was, low, high;
};

/* These return the figure at @path, such as "present.usd", or 0. */
uint64_t forecast_count(yyjson_val *obj, const char *path);
i128 forecast_pusd(yyjson_val *obj, const char *path);
uint64_t forecast_replayed(yyjson_val *report);
struct forecast_cost forecast_total(yyjson_val *report);

/* Appends "1,204 requests". */
void forecast_add_count(struct buf *out, uint64_t n, const char *noun);
/* Appends "12 USD instead of 10 (+20%)", or "9 to 12 USD instead of 10 (at worst +20%)". */
void forecast_add_cost(struct buf *out, struct forecast_cost cost);
/* Appends @before and why the report may miss an effect. Returns false if there is no reason. */
bool forecast_add_unknown(struct buf *out, const char *before, yyjson_val *report);
/* Prints @diff, and the members `replay` and `checks` of @result. Links lead to the dashboard at
 * @endpoint. */
void forecast_print(yyjson_val *result, struct slice diff, bool is_markdown, const char *endpoint);
/* Prints the largest groups of refusals in the report of a sample, to stderr. */
void forecast_warn(yyjson_val *report);

#endif /* CLIENT_PREVIEW_FORECAST_H_ */
