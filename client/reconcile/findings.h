/* Writes a reconciliation as JSON, as tables, and as the invoice that closes the month. */
#ifndef CLIENT_RECONCILE_FINDINGS_H_
#define CLIENT_RECONCILE_FINDINGS_H_

#include "base/json.h"
#include "client/reconcile/corrections.h"

struct findings {
    const char *month, *source;
    struct slice providers; /* With commas between them. */
    const struct billed *bill;
    const struct recorded *ledger;
    const struct variance *variance;
    const struct correction *corrections;
    bool is_additional;
};

/* Writes the members of the report into the open object. */
void findings_add_json(struct jsonw *w, const struct findings *f);
/* Appends the totals, the lines, each team's correction and the notes. */
void findings_add_tables(struct buf *out, const struct findings *f);
/* Appends the body of POST /admin/v1/months/MONTH/invoices. */
void findings_add_invoice(struct buf *out, const struct findings *f, const char *id, bool replace);

#endif /* CLIENT_RECONCILE_FINDINGS_H_ */
