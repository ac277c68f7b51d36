/* A vendor's bill for one month, in the same form for every source. Equal items are summed, so its
 * size does not grow with the number of rows that were read. Does no I/O. */
#ifndef CLIENT_RECONCILE_BILLED_H_
#define CLIENT_RECONCILE_BILLED_H_

#include "base/err.h"
#include "base/strmap.h"
#include "client/reconcile/exact.h"
#include "client/reconcile/sku.h"

#define BILLED_DAY_MS    86400000ll
#define BILLED_DAYS      33 /* The most UTC days that a billing period touches. */
#define BILLED_ITEMS_MAX 500000
#define BILLED_NOTES_MAX 16

#define BILLED_RATE_DECIMALS 9
#define BILLED_RATE_ONE      1000000000

/* The categories of FOCUS. Only use belongs to a team by itself. */
enum billed_category { BILLED_USE, BILLED_PURCHASE, BILLED_TAX, BILLED_CREDIT };
#define BILLED_CATEGORIES 4

/* A source may report money and tokens in separate items. */
struct billed_item {
    struct slice model;   /* For other kinds than tokens, what the vendor calls the charge. */
    struct slice api_key; /* The vendor's id of the key, or "". */
    unsigned day;         /* UTC days since the period's first. */
    enum sku_tier tier;
    enum sku_kind kind;
    i128 tokens, pusd;
    bool is_uncounted; /* Some of its tokens are not known. */
    enum billed_category category;
};

struct billed {
    struct arena arena;
    struct strmap items;      /* The values are struct billed_item. */
    int64_t start_ms, end_ms; /* The billing period. */
    i128 pusd;                /* The total. */
    i128 gross_pusd, gross_tokens;
    unsigned n_days_covered;     /* The source has nothing at all after so many days. */
    bool lacks_days;             /* Charges are summed over more than a day. */
    bool omits_priority;         /* The source has no cost for the priority tier. */
    bool is_total_only;          /* There is no source, so the items do not include the use. */
    char currency[sizeof "EUR"]; /* The invoice's, or "" for USD. The items are in USD. */
    i128 rate;          /* USD for one unit, times BILLED_RATE_ONE; 0 if it is not known. */
    i128 foreign_total; /* In that currency, with EXACT_DECIMALS. */
    const char *notes[BILLED_NOTES_MAX];
    size_t n_notes;
};

void billed_init(struct billed *b, int64_t start_ms, int64_t end_ms);
void billed_deinit(struct billed *b);
/* Returns the category that FOCUS calls @name in any case, or else BILLED_USE. */
enum billed_category billed_category_of(struct slice name);
/* Returns false unless @code is three letters. */
bool billed_set_currency(struct billed *b, struct slice code);
/* Returns an amount of the bill's currency in pico-dollars. */
i128 billed_to_pusd(const struct billed *b, i128 amount);
/* Returns the day of the period that contains @ms, or else the nearest one. */
unsigned billed_day(const struct billed *b, int64_t ms);
/* Copies @item. A negative amount is never usage. Returns Q_ETOOBIG if the bill is too large. */
int billed_add(struct billed *b, const struct billed_item *item, struct errmsg *err);
/* Adds a sentence for the reader of the report. @text must live as long as the bill. */
void billed_note(struct billed *b, const char *text);
/* for (size_t i = 0; (item = billed_next(b, &i)) != NULL;) */
struct billed_item *billed_next(const struct billed *b, size_t *cursor);

#endif /* CLIENT_RECONCILE_BILLED_H_ */
