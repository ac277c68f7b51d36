/* Reads the ledger's side of a reconciliation from the admin API. */
#ifndef CLIENT_RECONCILE_RECORDED_FETCH_H_
#define CLIENT_RECONCILE_RECORDED_FETCH_H_

#include "client/cli.h"
#include "client/reconcile/recorded.h"

/* @month is the response of GET /admin/v1/months/MONTH, and @providers has commas between names.
 * *@ret lives in the arena of @bill. Returns an exit code, and has printed any error. */
int recorded_fetch(struct cli *cli, yyjson_val *month, struct slice providers, struct billed *bill,
                   int64_t now_ms, struct recorded *ret);
/* Returns the invoice in @month that has closed one of @providers, or NULL. */
yyjson_val *recorded_fetch_invoice(yyjson_val *month, struct slice providers);
/* Returns the amount in the member @key of @object, or 0. */
i128 recorded_fetch_usd(yyjson_val *object, const char *key);
/* Whether @name is among @providers. */
bool recorded_fetch_lists(struct slice providers, struct slice name);
/* Whether @invoice names one of the @providers, and was not replaced. */
bool recorded_fetch_stands(yyjson_val *invoice, struct slice providers);

#endif /* CLIENT_RECONCILE_RECORDED_FETCH_H_ */
