#include "raft/usage/usage_booked.h"

#include <stdio.h>

#include "base/mem.h"
#include "raft/state/usage.h"

#define BOOKED_DAY_MS     86400000ll
#define BOOKED_HEAD_BYTES (sizeof "u02026-11" - 1) /* The entry, its kind and its month of use. */

struct usage_booked {
    struct fsm *fsm;
    bool shows_cost;
    char zone[TZ_NAME_BYTES_MAX + 1];
    uint32_t month, last;
    struct slice at;
    struct month_line line;
    bool has_moved_out; /* The other half of @line comes next. */
    char day[USAGE_DAY_BYTES_MAX], text[2 + MONTH_TEXT_BYTES + MONTH_ID_BYTES_MAX];
};

struct usage_booking usage_booking_read(struct slice text)
{
    struct usage_booking b = {.entry = USAGE_ENTRY_USE, .invoice = SLICE("")};

    if (text.n >= BOOKED_HEAD_BYTES) {
        b.entry = (enum usage_entry)text.p[0];
        b.kind = (enum month_kind)(text.p[1] - '0');
        (void)month_parse(slice_of(text.p + 2, BOOKED_HEAD_BYTES - 2), &b.used_in);
        b.invoice = slice_of(text.p + BOOKED_HEAD_BYTES, text.n - BOOKED_HEAD_BYTES);
    }
    return b;
}

static struct slice booked_text(struct usage_booked *b, const struct usage_booking *k)
{
    char month[MONTH_TEXT_BYTES];

    (void)snprintf(b->text, sizeof b->text, "%c%c%.7s%.*s", (char)k->entry, (char)('0' + k->kind),
                   month_text(k->used_in, month),
                   SLICE_FMT(b->shows_cost ? k->invoice : SLICE("")));
    return slice_str(b->text);
}

static struct slice booked_invoice(const struct usage_booked *b, uint32_t month,
                                   struct slice provider)
{
    struct month_provider p;

    (void)month_provider_get(b->fsm, month, provider, &p);
    return month_invoice_id(b->fsm, month, p.invoice);
}

/* A late charge is in the month after its use, so that month is read too. Corrections expire from
 * reports together with the usage that they correct. */
struct usage_booked *usage_booked_new(const struct fsm *f, uint32_t first, uint32_t last,
                                      struct slice zone, bool shows_cost)
{
    struct usage_booked *b = mem_zalloc(sizeof *b);
    const uint32_t asked = month_of_ms(first * 3600000ll);
    const uint32_t oldest = month_of_ms(fsm_now_ms(f) - USAGE_DAYS_KEPT * BOOKED_DAY_MS);

    b->fsm = fsm_clone(f);
    b->shows_cost = shows_cost;
    (void)slice_copy_str(zone, b->zone, sizeof b->zone);
    b->month = asked > oldest ? asked : oldest;
    b->last = month_of_ms(last * 3600000ll) + 1;
    return b;
}

void usage_booked_free(struct usage_booked *b)
{
    if (b != NULL) {
        fsm_free(b->fsm);
        mem_free(b);
    }
}

void usage_booked_mark(struct usage_booked *b, struct usage_row *use)
{
    const struct usage_booking k = {
        .entry = USAGE_ENTRY_USE,
        .invoice =
            booked_invoice(b, month_of_usage(use->hour, &use->dims), use->dims.at[USAGE_PROVIDER])};

    use->booking = k.invoice.n > 0 && b->shows_cost ? booked_text(b, &k) : SLICE("");
}

struct usage_row usage_booked_row(const struct fsm *f, const struct month_line *l, uint32_t month,
                                  int sign, struct slice zone, char space[USAGE_DAY_BYTES_MAX])
{
    const int64_t day_ms =
        month == l->used_in ? month_start_ms(month + 1) - BOOKED_DAY_MS : month_start_ms(month);
    const uint32_t day = (uint32_t)(day_ms / BOOKED_DAY_MS);
    const struct slice none = SLICE("");
    struct month_team team;
    struct usage_row r;

    (void)month_team_get(f, l->month, l->team, &team);
    r = (struct usage_row){.hour = day * 24,
                           .is_day = true,
                           .node = none,
                           .dims = {{team.org, l->team, none, none, l->model, l->provider, none,
                                     none, usage_dims_day(day, zone, space)}},
                           .sums.cost_pusd = sign * l->sums.cost_pusd};
    usage_sums_set_prices(&r.sums, r.sums.cost_pusd, sign * l->sums.charged_pusd);
    return r;
}

static void booked_row(struct usage_booked *b, enum usage_entry entry, uint32_t month,
                       struct usage_row *ret)
{
    const struct month_line *l = &b->line;
    const struct usage_booking k = {entry, l->kind, l->used_in,
                                    l->kind == MONTH_USE
                                        ? booked_invoice(b, month, l->provider)
                                        : month_invoice_id(b->fsm, l->used_in, l->invoice)};

    *ret = usage_booked_row(b->fsm, l, month, entry == USAGE_ENTRY_MOVED_OUT ? -1 : 1,
                            slice_str(b->zone), b->day);
    ret->booking = booked_text(b, &k);
}

static bool booked_next_line(struct usage_booked *b)
{
    while (!month_line_next(b->fsm, b->month, NULL, &b->at, &b->line)) {
        b->at = SLICE("");
        b->month++;
        if (!month_seek(b->fsm, &b->month) || b->month > b->last) {
            return false;
        }
    }
    return true;
}

bool usage_booked_next(struct usage_booked *b, struct usage_row *ret)
{
    const struct month_line *l = &b->line;

    if (b->has_moved_out) {
        b->has_moved_out = false;
        booked_row(b, USAGE_ENTRY_MOVED_IN, l->month, ret);
        return true;
    }
    while (b->month <= b->last && booked_next_line(b)) {
        if (l->kind != MONTH_USE && (b->shows_cost || l->sums.charged_pusd != 0)) {
            booked_row(b, USAGE_ENTRY_CORRECTION, l->month, ret);
            return true;
        }
        if (l->kind == MONTH_USE && l->used_in != l->month) {
            b->has_moved_out = true;
            booked_row(b, USAGE_ENTRY_MOVED_OUT, l->used_in, ret);
            return true;
        }
    }
    return false;
}
