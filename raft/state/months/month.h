/* Months: what each team has used and been charged, and the invoices that close a month.
 *
 * Usage rows fold and expire, and a late report changes an old row. So each increase of a row is
 * also booked here: in its own month while that is open, and otherwise in the next open one.
 * Nothing writes to a closed month, which is why it cannot change. raft/MONTHS.md has the design.
 *
 * A month is a number: year * 12 + month - 1. Texts that are returned point into the table. */
#ifndef RAFT_STATE_MONTH_MONTH_H_
#define RAFT_STATE_MONTH_MONTH_H_

#include "base/levels.h"
#include "raft/state/fsm.h"

#define MONTH_KEPT            84   /* Months before the present one. */
#define MONTH_TEAM_LINES_MAX  4096 /* Of use. Further models of that team and month are "other". */
#define MONTH_PROVIDERS_MAX   64   /* Of one invoice. */
#define MONTH_CORRECTIONS_MAX 4096
#define MONTH_ID_BYTES_MAX    128
#define MONTH_NOTE_BYTES_MAX  200
#define MONTH_RATE_DECIMALS   9
#define MONTH_TEXT_BYTES      16
#define PUSD_PER_CENT         (PUSD_PER_USD / 100)

/* --- month_numbers.c: pure --- */

uint32_t month_of_ms(int64_t local_ms);
int64_t month_start_ms(uint32_t month); /* On a clock that shows UTC. */
bool month_parse(struct slice text, uint32_t *ret);
const char *month_text(uint32_t month, char out[MONTH_TEXT_BYTES]); /* "2026-11" */
/* The month of a usage row: that of its day in the reporting zone, or else of its hour in UTC. */
uint32_t month_of_usage(uint32_t hour, const struct usage_dims *d);
i128 month_round(i128 pusd); /* To whole cents, half away from zero. */
/* Rounds @n amounts to whole cents that add up to @total, by the largest remainders. @total is
 * whole cents, and at most a cent away from their sum. */
void month_apportion(const i128 *exact, size_t n, i128 total, i128 *ret);

/* --- month_record.c --- */

enum month_kind {
    MONTH_USE,
    MONTH_OUTSIDE, /* This and the following are corrections. */
    MONTH_PRICE,
    MONTH_UNCONFIRMED,
    MONTH_OTHER,
    MONTH_ROUNDING,
    MONTH_PURCHASE, /* This and the following are an invoice's charges that are not for use. */
    MONTH_TAX,
    MONTH_CREDIT,
    MONTH_KIND_N_
};
const char *month_kind_name(enum month_kind k);
const char *month_kind_title(enum month_kind k);

struct month_sums {
    i128 requests, input_tokens, cached_tokens, output_tokens; /* Failed requests do not count. */
    i128 cost_pusd, charged_pusd;
    i128 unconfirmed_pusd; /* A part of cost_pusd. */
    i128 unpriced;         /* Requests whose cost is unknown. */
    i128 uncharged;        /* Those of them that no rate card has priced either. */
    /* The unconfirmed cost that was booked from level 10 on, which subjects have too. */
    i128 estimated_pusd;
};

struct month_line {
    uint32_t month;
    struct slice team;
    enum month_kind kind;
    uint32_t used_in; /* Before @month if the charge or correction came after that was closed. */
    uint32_t invoice, position; /* Of a correction: its invoice of @used_in, and its place there. */
    struct slice provider, model;
    struct month_sums sums;
    bool is_reversal; /* It cancels a correction of the invoice that was replaced. */
    struct slice note;
    bool is_rated; /* For month_add(): a rate card has priced it. */
};

struct month_team {
    uint32_t month;
    struct slice name, org;
    uint32_t n_lines;
    bool has_own_prices; /* A rate card has priced some of its use. */
};

struct month_provider {
    uint32_t month;
    struct slice name;                             /* "" for what a recovery charged. */
    uint32_t invoice;                              /* 0 until it is closed with one. */
    i128 ledger_pusd, unconfirmed_pusd, late_pusd; /* The cost of its use, and two parts of it. */
    i128 corrections_pusd, charged_pusd;
    i128 unpriced; /* As in struct month_sums. */
};

/* What an invoice has beyond its amount in USD. Most have none of it. */
struct month_terms {
    bool is_additional;    /* An earlier invoice of its providers has their use. */
    struct slice currency; /* "" for USD. */
    i128 total;            /* In that currency, with 12 decimals. */
    i128 rate;             /* USD for one unit of it, with MONTH_RATE_DECIMALS. */
};

struct month_invoice {
    uint32_t month, number; /* From 1 in each month. */
    uint32_t booked_in;     /* The month that has its corrections. */
    uint32_t replaced_by;   /* 0 if it stands. */
    struct slice id, who;
    int64_t at_ms;
    i128 amount_pusd, ledger_pusd;
    uint64_t digest;        /* Of its corrections. */
    struct slice providers; /* Each is followed by a zero byte. */
    struct month_terms terms;
};

struct month_close {
    int64_t at_ms;
    struct slice who, zone, issuer;
};

int month_bind(void *head, struct slice key, struct slice value);
bool month_is_expired(const struct fsm *f, uint32_t month);
/* False while the usage from before an upgrade is still being booked. */
bool month_is_ready(const struct fsm *f);
/* Moves *@at to the first month from there on that has use, an invoice or a close. */
bool month_seek(const struct fsm *f, uint32_t *at);
bool month_close_get(const struct fsm *f, uint32_t month, struct month_close *ret);
/* These two leave a record without sums in @ret if there is none. */
bool month_team_get(const struct fsm *f, uint32_t month, struct slice name, struct month_team *ret);
bool month_provider_get(const struct fsm *f, uint32_t month, struct slice name,
                        struct month_provider *ret);
bool month_invoice_get(const struct fsm *f, uint32_t month, uint32_t number,
                       struct month_invoice *ret);
/* Returns the id under which an invoice stands today: its own or its replacement's. "" for 0. */
struct slice month_invoice_id(const struct fsm *f, uint32_t month, uint32_t number);

/* Iterators, in order of names. *@at is the key of the last record; begin with an empty one. */
bool month_team_next(const struct fsm *f, uint32_t month, struct slice *at, struct month_team *ret);
bool month_provider_next(const struct fsm *f, uint32_t month, struct slice *at,
                         struct month_provider *ret);
/* The lines of one @team, or of all if it is NULL. Use comes before corrections. */
bool month_line_next(const struct fsm *f, uint32_t month, const struct slice *team,
                     struct slice *at, struct month_line *ret);

/* --- month_close.c: CMD_MONTH --- */

enum month_op { MONTH_OP_CLOSE = 1, MONTH_OP_INVOICE, MONTH_OP_REPLACE };

struct month_correction {
    enum month_kind kind;
    struct slice team, provider, model, note;
    i128 pusd;
};

struct month_cmd {
    enum month_op op;
    uint32_t month;
    struct slice zone; /* The state machine reads no zone files, so it is told the month's end. */
    int64_t ends_ms;
    /* Of an invoice. */
    struct slice id;
    i128 amount_pusd, ledger_pusd;
    struct slice providers[MONTH_PROVIDERS_MAX + 1]; /* In rising order. "" may be among them. */
    size_t n_providers;
    struct month_correction *corrections;
    size_t n_corrections;
    struct month_terms terms;
};
uint32_t month_cmd_level(const struct month_cmd *m); /* The feature level that it needs. */
void month_cmd_encode(const struct month_cmd *m, struct buf *out);

/* The result's revision is twice the invoice's number, plus one if nothing was changed. */
enum month_refusal {
    MONTH_UNBALANCED = Q_EINVAL,
    MONTH_STALE = Q_ECONFLICT,
    MONTH_NOT_ENDED = Q_EPERM,
    MONTH_HAS_INVOICE = Q_EEXIST,
};
void month_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret);

/* --- month_book.c: called by usage.c --- */

struct usage_cell;
/* Books @more, by which a row with the hour and dimensions of @c has grown. */
void month_book(struct fsm *f, const struct usage_cell *c, const struct usage_sums *more);
/* The time was set back, and the row @was has become @is, or has gone if that is NULL. */
void month_rebook(struct fsm *f, const struct usage_cell *was, const struct usage_cell *is);
/* The ledger's time has moved on from @before_ms, which may have ended hours with a flat cost. */
void month_advance(struct fsm *f, int64_t before_ms);
void month_rewind(struct fsm *f, int64_t from_ms); /* Must precede usage_rewind(). */
void month_begin(struct fsm *f);                   /* The cluster has reached CMD_LEVEL_MONTH. */
/* Books some hours of the usage from before that. While it returns true, no row may move. */
bool month_catch_up(struct fsm *f);
void month_sweep(struct fsm *f);

#endif /* RAFT_STATE_MONTH_MONTH_H_ */
