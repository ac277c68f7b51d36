/* Reads the body of POST /admin/v1/months/MONTH/invoices. Pure. */
#ifndef NODE_ADMIN_STATEMENTS_INVOICE_BODY_H_
#define NODE_ADMIN_STATEMENTS_INVOICE_BODY_H_

#include "raft/state/months/month.h"

/* Sets the operation and the invoice of @ret, in @arena. Returns Q_EINVAL with a sentence. */
int invoice_body_read(struct slice json, struct arena *arena, struct month_cmd *ret,
                      struct errmsg *err);

#endif /* NODE_ADMIN_STATEMENTS_INVOICE_BODY_H_ */
