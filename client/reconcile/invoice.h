/* What the user says about an invoice on the command line: its total, its currency and rate, its
 * lines, and who pays for them. Each function returns the exit code. */
#ifndef CLIENT_RECONCILE_INVOICE_H_
#define CLIENT_RECONCILE_INVOICE_H_

#include "client/cli.h"
#include "client/reconcile/variance.h"

/* Reads the flags, before the vendor's figures are read into @bill. */
int invoice_begin(const struct cli *cli, struct billed *bill, struct variance_options *options);
/* Adds the lines and converts the total, once those figures have shown the currency. */
int invoice_finish(const struct cli *cli, struct billed *bill, struct variance_options *options);

#endif /* CLIENT_RECONCILE_INVOICE_H_ */
