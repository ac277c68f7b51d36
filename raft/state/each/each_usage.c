#include "raft/state/each/each_usage.h"

#include <stdio.h>

#include "raft/state/people/people.h"
#include "raft/state/totals/totals.h"

#define USED_HOUR_MS 3600000

struct used_scan {
    struct fsm *f;
    const struct spec_budget *budget;
    struct each_usage *sums;
    uint32_t hour; /* The first that counts. */
    bool is_by_model;
    i128 all;
    struct strmap spans; /* The dimensions of the rows of "other", by span and shape. */
};

static struct slice used_user(const struct fsm *f, struct slice name, char room[NAME_BYTES_MAX])
{
    const struct people people = people_of(f);

    return name.n > 0 ? people_current_name(&people, name, room) : SLICE("");
}

static struct slice used_value(const struct fsm *f, struct slice each, const struct usage_dims *d,
                               char room[NAME_BYTES_MAX])
{
    if (slice_eq(each, SLICE("user"))) {
        return used_user(f, d->at[USAGE_USER], room);
    }
    if (match_is_each_team(each)) {
        return d->at[USAGE_TEAM];
    }
    if (slice_starts(each, SLICE("tag."))) {
        return usage_dims_tag(d->at[USAGE_TAGS], slice_of(each.p + 4, each.n - 4));
    }
    return slice_eq(each, SLICE("key")) ? d->at[USAGE_KEY] : SLICE("");
}

struct slice each_usage_value(struct fsm *f, const struct spec_budget *b,
                              const struct usage_dims *d)
{
    char room[NAME_BYTES_MAX];
    struct slice value = used_value(f, b->each, d, room);
    struct spec key;

    if (match_is_each_team(b->each) && fsm_spec_of(f, KIND_KEY, d->at[USAGE_KEY], &key)) {
        value = key.key.team; /* Jobs and child keys name only their key. */
    }
    return value.n > 0 ? arena_slice(&f->arena, value) : SLICE("");
}

static bool used_is(struct slice wanted, struct slice is)
{
    return wanted.n == 0 || slice_eq(wanted, is);
}

static bool used_has_model(const struct spec_match *m, const struct usage_dims *d)
{
    char bytes[2 * USAGE_TEXT_BYTES_MAX + 2];
    const int n = snprintf(bytes, sizeof bytes, "%.*s/%.*s", SLICE_FMT(d->at[USAGE_PROVIDER]),
                           SLICE_FMT(d->at[USAGE_MODEL]));

    return match_globs(m, d->at[USAGE_MODEL]) ||
           (n > 0 && (size_t)n < sizeof bytes && match_globs(m, slice_of(bytes, (size_t)n)));
}

/* The user is compared later, because the totals may yet name them. */
static bool used_is_in_scope(const struct used_scan *s, const struct usage_dims *d)
{
    const struct spec_match *m = &s->budget->match;
    bool is = used_is(m->org, d->at[USAGE_ORG]) && match_allows(m->team, d->at[USAGE_TEAM]) &&
              used_is(m->key, d->at[USAGE_KEY]) &&
              match_allows(m->provider, d->at[USAGE_PROVIDER]) &&
              (!s->is_by_model || used_has_model(m, d));

    for (size_t i = 0; is && i < m->n_tags; i++) {
        is = slice_eq(m->tags[i].value, usage_dims_tag(d->at[USAGE_TAGS], m->tags[i].key));
    }
    return is;
}

static i128 used_amount(const struct spec_budget *b, const struct usage_sums *s)
{
    if (b->unit == UNIT_USD) {
        return budget_counted(b) == COUNTED_COST ? s->cost_pusd : usage_sums_charged(s);
    }
    if (b->unit == UNIT_REQUESTS) {
        return s->requests;
    }
    return (i128)(b->unit != UNIT_OUTPUT_TOKENS ? s->input_tokens : 0) +
           (b->unit != UNIT_INPUT_TOKENS ? s->output_tokens : 0);
}

static void used_add(struct used_scan *s, const struct usage_dims *d, const struct usage_sums *sums)
{
    const struct slice user = s->budget->match.user;
    const i128 amount = used_amount(s->budget, sums);
    char room[NAME_BYTES_MAX], other[NAME_BYTES_MAX];
    struct slice value;
    i128 *sum;

    if (amount <= 0 || (user.n > 0 && !slice_eq(used_user(s->f, user, other),
                                                used_user(s->f, d->at[USAGE_USER], room)))) {
        return;
    }
    value = used_value(s->f, s->budget->each, d, room);
    sum = value.n > 0 ? strmap_get(&s->sums->values, value) : &s->sums->of_none;
    if (sum == NULL) {
        sum = arena_zalloc(&s->f->arena, sizeof *sum);
        (void)strmap_put(&s->sums->values, value, sum);
    }
    *sum += amount;
    s->all += amount;
}

static struct slice used_span_key(const struct totals *t, uint32_t day, uint32_t shape,
                                  uint32_t id[2])
{
    id[0] = totals_span_start(day, totals_first_day(t));
    id[1] = shape;
    return slice_of((const char *)id, 2 * sizeof *id);
}

static void used_add_merged(struct used_scan *s, const struct usage_cell *c)
{
    const struct totals t = totals_of(s->f);
    const uint32_t day = usage_day(c->hour, &c->dims), shape = totals_shape(&t, day, &c->dims);
    uint32_t id[2];
    const struct slice key = used_span_key(&t, day, shape, id);

    if (shape != 0 && strmap_get(&s->spans, key) == NULL) {
        (void)strmap_put(&s->spans, key, arena_dup(&s->f->arena, &c->dims, sizeof c->dims));
    }
}

/* A row that may reach into the window counts in full. */
static void used_read_rows(struct used_scan *s, enum fsm_table table, uint32_t hours)
{
    const struct table *t = &s->f->tables[table];
    const bool needs_user = slice_eq(s->budget->each, SLICE("user")) || s->budget->match.user.n > 0;
    const struct totals totals = totals_of(s->f);
    const bool has_erasures = totals_have_erasures(&totals);
    struct table_cursor at;
    struct usage_cell c;

    for (const struct table_rec *rec = table_first(t, SLICE(""), &at); usage_read(rec, &c) != NULL;
         rec = table_step(t, &at)) {
        if (c.hour + hours <= s->hour || !used_is_in_scope(s, &c.dims)) {
            continue;
        }
        if (has_erasures && totals_is_erased(&totals, &c.dims, usage_day(c.hour, &c.dims))) {
            c.dims.at[USAGE_USER] = SLICE(""); /* No account may bring the name back. */
        }
        if (slice_eq(c.dims.at[USAGE_USER], SLICE(TOTALS_ERASED))) {
            c.dims.at[USAGE_USER] = SLICE("");
        }
        if (needs_user && slice_eq(c.dims.at[USAGE_USER], SLICE(USAGE_OTHER))) {
            used_add_merged(s, &c);
        } else {
            used_add(s, &c.dims, &c.sums);
        }
    }
}

static void used_read_totals(struct used_scan *s)
{
    const struct totals t = totals_of(s->f);
    struct totals_reader reader;
    struct totals_user u;
    uint32_t id[2];

    totals_reader_init(&reader, &t);
    while (s->spans.n_live > 0 && totals_reader_next(&reader, &u)) {
        const uint32_t erased_day = totals_erased_until(&t, &u);

        while (totals_entry_next(&u)) {
            const struct usage_dims *shape =
                strmap_get(&s->spans, used_span_key(&t, u.last.day, u.last.shape, id));

            if (shape != NULL && u.last.day > erased_day) {
                struct usage_dims d = *shape;

                d.at[USAGE_USER] = u.name;
                used_add(s, &d, &u.last.sums);
            }
        }
    }
    totals_reader_deinit(&reader);
}

static i128 used_read(struct used_scan s)
{
    *s.sums = (struct each_usage){.of_none = 0};
    strmap_init(&s.sums->values);
    strmap_init(&s.spans);
    used_read_rows(&s, FSM_T_USAGE, 1);
    used_read_rows(&s, FSM_T_USAGE_HOUR, 1);
    used_read_rows(&s, FSM_T_USAGE_DAY, 24);
    used_read_totals(&s);
    strmap_deinit(&s.spans);
    return s.all;
}

void each_usage_read(struct fsm *f, const struct spec_budget *b, int64_t from_ms, i128 least,
                     struct each_usage *ret)
{
    struct used_scan s = {.f = f,
                          .budget = b,
                          .sums = ret,
                          .hour = (uint32_t)(from_ms > 0 ? from_ms / USED_HOUR_MS : 0),
                          .is_by_model = b->match.model.n > 0};

    if (used_read(s) < least && s.is_by_model) {
        strmap_deinit(&ret->values);
        s.is_by_model = false;
        (void)used_read(s);
    }
}
