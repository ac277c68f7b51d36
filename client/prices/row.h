/* What one model costs, while it is read. */
#ifndef CLIENT_PRICES_ROW_H_
#define CLIENT_PRICES_ROW_H_

#include "base/arena.h"
#include "base/buf.h"
#include "base/json.h"
#include "base/money.h"
#include "base/strmap.h"

/* Of a million tokens, in the order of a row; which one holds when there is none of its own. */
#define ROW_PRICES(X)      \
    X(IN, "in", IN)        \
    X(OUT, "out", OUT)     \
    X(READ, "read", IN)    \
    X(WRITE, "write", IN)  \
    X(HOUR, "hour", WRITE) \
    X(AIN, "ain", IN)      \
    X(IIN, "iin", IN)      \
    X(THINK, "think", OUT) \
    X(AOUT, "aout", OUT)   \
    X(IOUT, "iout", OUT)   \
    X(AREAD, "aread", READ)
enum row_price {
#define X(id, word, kind) ROW_##id,
    ROW_PRICES(X)
#undef X
        ROW_PRICE_N_
};
/* Beside tokens: dollars for one, with 12 decimals, then multipliers with 9. */
enum row_more {
    ROW_REQUEST,
    ROW_VIDEO,
    ROW_HD,
    ROW_SEARCH,
    ROW_PRIORITY,
    ROW_FLEX,
    ROW_FAST,
    ROW_BATCH,
    ROW_MORE_N_
};

struct row_prices {
    i128 of[ROW_PRICE_N_]; /* Pico-dollars for one token; -1: not said. */
};
#define ROW_LENGTHS_MAX 8
struct row_set { /* Of a day. */
    struct row_prices base;
    struct {
        uint64_t above; /* Tokens of a prompt. */
        struct row_prices prices;
    } longer[ROW_LENGTHS_MAX]; /* Rising. */
    size_t n_longer;
};
struct row {
    struct row_set now, later;
    char later_from[11];    /* "2027-01-01"; "" never. */
    i128 more[ROW_MORE_N_]; /* 0: not said. */
    uint64_t context, output;
    bool bounded; /* The limit of the output holds for hidden reasoning, too. */
};

void row_init(struct row *r);
void row_set_init(struct row_set *s);
/* Prices of longer prompts, as those of shorter ones until something else is said; NULL: there are
 * too many lengths. */
struct row_prices *row_longer(struct row_set *s, uint64_t above);
/* By what a tier's prices are more than the usual, in ROW_MORE's decimals: the greatest. */
i128 row_times(const struct row_prices *usual, const struct row_prices *tier);
/* Whether there is a price that holds. */
bool row_is_priced(const struct row *r);
/* "ctx=128000 in=2.5 out=10" */
void row_write(const struct row *r, struct buf *out);

/* Dollars as a number or text, times 10^@shift, into @ret; false: it is none. */
bool row_amount(yyjson_val *v, int decimals, i128 *ret);

struct prices { /* All that has been read. */
    struct arena arena;
    struct strmap vendors; /* Name -> struct strmap of model -> row as text. */
    unsigned left_out;
};
/* The first one counts. */
void prices_add(struct prices *p, struct slice vendor, struct slice model, const struct row *r);
void litellm_prices_read(struct prices *p, yyjson_val *root);
void genai_read(struct prices *p, yyjson_val *providers, const char *today);

#endif /* CLIENT_PRICES_ROW_H_ */
