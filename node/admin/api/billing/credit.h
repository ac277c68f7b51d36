/* The calls under credit/: prepaid balances and their entries (raft/state/credit/credit.h). */
#ifndef NODE_ADMIN_API_BILLING_CREDIT_H_
#define NODE_ADMIN_API_BILLING_CREDIT_H_

#include "node/admin/api/api_i.h"
#include "raft/state/credit/credit.h"

/* credit_read.c */
/* Raft loop. @name is the account's. */
void credit_write_entry(struct call *c, struct jsonw *w, struct slice name,
                        const struct credit_entry *e);
void credit_write_account(struct call *c, struct jsonw *w, const struct credit_account *a);

#endif /* NODE_ADMIN_API_BILLING_CREDIT_H_ */
