/* Writes a month as finance sees it: by provider, with its invoices. */
#ifndef NODE_ADMIN_STATEMENTS_MONTH_JSON_H_
#define NODE_ADMIN_STATEMENTS_MONTH_JSON_H_

#include "base/json.h"
#include "raft/state/months/month.h"

struct month_report {
    const struct fsm *fsm;
    struct arena *arena;
    uint32_t month;
    struct slice zone;      /* The reporting zone. A closed month keeps its own. */
    struct slice providers; /* Selects some, with commas between them; "" for all. */
    bool with_recovered;    /* Adds the charges without a provider to that selection. */
    struct slice loaded;    /* The zone that @tz has. */
    struct tz tz;
};

/* Stores when @month begins in @zone. Returns false if this machine lacks the zone's file. */
bool month_begins_ms(struct month_report *r, uint32_t month, struct slice zone, int64_t *ret);

const char *month_unpriced_text(i128 n, struct arena *a); /* "3 calls without a price" */

/* These write members of an open object. */
void month_json_usd(struct jsonw *w, const char *key, i128 pusd);
void month_json_month(struct jsonw *w, const char *key, uint32_t month);
void month_json_unpriced(struct jsonw *w, i128 n);                   /* Nothing for 0. */
void month_json_source(const struct month_line *l, struct jsonw *w); /* All but its amounts. */
void month_json_summary(struct month_report *r, struct jsonw *w);
void month_json_invoice(const struct month_invoice *i, struct jsonw *w);

/* Writes @l as an object, if its provider is selected. */
void month_json_line(const struct month_report *r, const struct month_line *l, struct jsonw *w);

#endif /* NODE_ADMIN_STATEMENTS_MONTH_JSON_H_ */
