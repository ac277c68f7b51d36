#include "raft/usage/usage_names.h"

#include "base/mem.h"
#include "base/strmap.h"
#include "raft/command/usage_note.h"
#include "raft/state/totals/totals.h"

#define NAMES_MARGIN_HOURS 26 /* Between a day's date in UTC and its hours. */
#define NAMES_WORK_BYTES   64 /* Reading so many from disk counts as much as a row. */

struct names_place { /* Sums one user's spans, so that a month is one row and not 31. */
    struct usage_row row;
    struct slice text;
    struct names_place *next_used;
    bool is_used;
};

struct names_span {
    uint32_t day, shape;
    struct names_place *place; /* That of its first row; NULL if the report leaves that out. */
    struct usage_sums held;
    bool is_cut; /* It is not divided. */
};

struct usage_names {
    struct table recent, meta, blocks;
    struct totals totals;
    uint32_t first_day;
    struct usage_names_reader reader;
    struct strmap spans, places;
    size_t span_at;
    bool has_divided, has_cut, has_erasures;
    struct totals_reader users;
    struct names_place *used;
    struct arena arena;
};

struct usage_names *usage_names_new(const struct fsm *f, uint32_t *first, uint32_t *last,
                                    struct usage_names_reader reader)
{
    const struct totals stored = totals_of(f);
    const uint32_t first_day = totals_first_day(&stored);
    const uint32_t start = totals_span_start(*first / 24, first_day) * 24;
    struct usage_names *n;

    if (first_day == 0) {
        return NULL;
    }
    n = mem_zalloc(sizeof *n);
    n->recent = table_clone(stored.recent);
    n->blocks = table_clone(stored.blocks);
    n->meta = table_clone(stored.meta);
    n->totals = (struct totals){&n->recent, &n->meta, &n->blocks};
    n->first_day = first_day;
    n->reader = reader;
    n->has_erasures = totals_have_erasures(&n->totals);
    totals_reader_init(&n->users, &n->totals);
    strmap_init(&n->spans);
    strmap_init(&n->places);
    arena_init(&n->arena, NULL);
    if (*first / 24 < first_day) {
        *first = start > NAMES_MARGIN_HOURS ? start - NAMES_MARGIN_HOURS : 0;
    }
    *last += *last / 24 <= first_day ? 31 * 24 : 0;
    return n;
}

void usage_names_free(struct usage_names *n)
{
    if (n != NULL) {
        totals_reader_deinit(&n->users);
        table_deinit(&n->recent);
        table_deinit(&n->blocks);
        table_deinit(&n->meta);
        strmap_deinit(&n->spans);
        strmap_deinit(&n->places);
        arena_deinit(&n->arena);
        mem_free(n);
    }
}

bool usage_names_has_cut(const struct usage_names *n)
{
    return n->has_cut;
}

/* --- rows of "other" --- */

static struct names_span *names_span(struct usage_names *n, uint32_t day, uint32_t shape, bool make)
{
    const uint32_t id[] = {totals_span_start(day, n->first_day), shape};
    const struct slice key = slice_of((const char *)id, sizeof id);
    struct names_span *s = strmap_get(&n->spans, key);

    if (s == NULL && make) {
        s = arena_zalloc(&n->arena, sizeof *s);
        s->day = id[0];
        s->shape = shape;
        (void)strmap_put(&n->spans, key, s);
    }
    return s;
}

/* A report has columns for the marks, so each has its own place. */
static struct names_place *names_place(struct usage_names *n, const struct usage_row *r,
                                       struct slice text)
{
    struct names_place *p;
    struct buf key;

    buf_init(&key, USAGE_NAMES_PLACE_BYTES + USAGE_TEXT_BYTES_MAX);
    buf_add_slice(&key, text);
    buf_add_slice(&key, usage_dims_kept_mark(&r->dims));
    p = strmap_get(&n->places, buf_slice(&key));
    if (p == NULL) {
        p = arena_zalloc(&n->arena, sizeof *p);
        p->row = *r;
        p->row.booking = r->booking.n > 0 ? arena_slice(&n->arena, r->booking) : SLICE("");
        p->text = arena_slice(&n->arena, text);
        (void)strmap_put(&n->places, buf_slice(&key), p);
    }
    buf_deinit(&key);
    return p;
}

bool usage_names_hold(struct usage_names *n, const struct usage_row *r, struct slice place)
{
    const uint32_t day = usage_day(r->hour, &r->dims);
    const uint32_t shape = totals_shape(&n->totals, day, &r->dims);
    struct names_span *s = shape != 0 ? names_span(n, day, shape, false) : NULL;

    if (shape == 0) {
        return false;
    }
    if (s == NULL) {
        s = names_span(n, day, shape, true);
        s->place = place.n > 0 ? names_place(n, r, place) : NULL;
    }
    if (!slice_eq(place, s->place != NULL ? s->place->text : SLICE(""))) {
        s->is_cut = n->has_cut = true;
        return false;
    }
    usage_sums_add(&s->held, &r->sums);
    return true;
}

static void names_add(struct usage_names *n, const struct names_place *p, struct slice user,
                      const struct usage_sums *sums, bool is_named)
{
    struct usage_row r = p->row;

    r.dims.at[USAGE_USER] = user;
    r.sums = *sums;
    r.is_named = is_named;
    if (!usage_sums_are_empty(sums)) {
        n->reader.add(n->reader.arg, &r);
    }
}

/* Subtracts @part from @whole. Returns false, and changes nothing, if it does not fit. */
static bool names_subtract(struct usage_sums *whole, const struct usage_sums *part)
{
    struct usage_sums rest;

    if (part->requests > whole->requests || part->input_tokens > whole->input_tokens ||
        part->output_tokens > whole->output_tokens || part->cost_pusd > whole->cost_pusd) {
        return false;
    }
    (void)usage_sums_beyond(whole, part, &rest);
    rest.discount_pusd = whole->discount_pusd - part->discount_pusd;
    rest.markup_pusd = whole->markup_pusd - part->markup_pusd;
    *whole = rest;
    return true;
}

static void names_end_span(struct usage_names *n, struct names_span *s)
{
    struct totals_sums named;

    if (s->place == NULL) {
        s->is_cut = true;
        return;
    }
    named = totals_sums_of(&n->totals, s->day, s->shape);
    s->is_cut = s->is_cut || !names_subtract(&named.all, &named.dropped) ||
                !names_subtract(&s->held, &named.all);
    names_add(n, s->place, SLICE(USAGE_OTHER), &s->held, false);
    if (!s->is_cut) {
        names_add(n, s->place, SLICE(TOTALS_ERASED), &named.erased, true);
        n->has_divided = true;
    }
}

/* --- users --- */

static size_t names_add_user(struct usage_names *n, struct totals_user u, struct slice name)
{
    const uint32_t erased_until = n->has_erasures ? totals_erased_until(&n->totals, &u) : 0;
    size_t work = 0;

    if (erased_until == 0 && !n->reader.wants(n->reader.arg, name)) {
        return 0;
    }
    for (; totals_entry_next(&u); work++) {
        const struct names_span *s = names_span(n, u.last.day, u.last.shape, false);
        struct names_place *p = s != NULL && !s->is_cut ? s->place : NULL;

        if (p != NULL && u.last.day <= erased_until) {
            names_add(n, p, SLICE(TOTALS_ERASED), &u.last.sums, true);
        } else if (p != NULL && p->is_used) {
            usage_sums_add(&p->row.sums, &u.last.sums);
        } else if (p != NULL) {
            p->row.sums = u.last.sums;
            p->is_used = true;
            p->next_used = n->used;
            n->used = p;
        }
    }
    for (; n->used != NULL; n->used = n->used->next_used) {
        n->used->is_used = false;
        names_add(n, n->used, name, &n->used->row.sums, true);
    }
    return work;
}

size_t usage_names_step(struct usage_names *n, struct usage_scan *scan)
{
    const struct strmap_entry *e = strmap_next(&n->spans, &n->span_at);
    struct totals_user u;

    if (e != NULL) {
        names_end_span(n, e->value);
        return 1;
    }
    if (!n->has_divided || !totals_reader_next(&n->users, &u)) {
        return 0;
    }
    return 1 + u.rest.n / NAMES_WORK_BYTES + names_add_user(n, u, usage_scan_user(scan, u.name));
}
