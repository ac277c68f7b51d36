#include "node/prices/retiring.h"

#include "base/check.h"
#include "base/clock.h"
#include "raft/state/conditions/fsm_prices.h"

#define RETIRING_DAY_MS      86400000
#define RETIRING_NAMES_MAX   30    /* Of teams, and of routes. */
#define RETIRING_MODEL_BYTES 16384 /* One model's JSON is shorter. */

static const uint32_t retiring_lead_days[] = {1, 7, 30};

struct retiring_target {
    struct retiring_target *next;
    struct slice route, provider, model;
};

static struct retiring_target **retiring_add_targets(struct in_use *u, struct slice route,
                                                     const struct spec_targets *targets,
                                                     struct retiring_target **end)
{
    for (size_t i = 0; i < targets->n; i++) {
        const struct spec_target *t = &targets->of[i];
        const struct retiring_target one = {NULL, route, t->provider, t->model};
        *end = arena_dup(&u->arena, &one, sizeof one);
        end = &(*end)->next;
        if (!spec_is_pattern(t->model)) {
            (void)in_use_add(u, t->provider, t->model);
        }
    }
    return end;
}

/* A fallback is needed even if it has served nothing, so the targets also count as in use. */
static const struct retiring_target *retiring_read_routes(struct in_use *u)
{
    struct retiring_target *all = NULL, **end = &all;
    struct spec s;

    for (struct resource r = {0}; fsm_next(u->fsm, KIND_ROUTE, &r);) {
        if (spec_parse(KIND_ROUTE, r.name, r.spec, &u->arena, &s, NULL) == 0) {
            end = retiring_add_targets(u, r.name, &s.route.targets, end);
            end = retiring_add_targets(u, r.name, &s.route.fallbacks, end);
        }
    }
    return all;
}

/* Writes the keys of @names as the list @key, and frees them. */
static void retiring_write_names(struct strmap *names, const char *key, const char *more,
                                 struct jsonw *w)
{
    struct strmap_entry *e;
    size_t n = 0;

    jsonw_karr(w, key);
    for (size_t i = 0; n < RETIRING_NAMES_MAX && (e = strmap_next(names, &i)) != NULL; n++) {
        jsonw_slice(w, slice_of(e->key, e->key_n));
    }
    jsonw_arr_end(w);
    if (n < names->n_live) {
        jsonw_ku64(w, more, names->n_live - n);
    }
    strmap_deinit(names);
}

static void retiring_write_users(const struct in_use *u, const struct in_use_model *m,
                                 const struct retiring_target *t, struct jsonw *w)
{
    struct strmap teams, routes;

    strmap_init(&teams);
    strmap_init(&routes);
    for (const struct in_use_part *part = m->parts; part != NULL; part = part->next) {
        if (part->team.n > 0) {
            (void)strmap_put(&teams, part->team, &teams);
        }
    }
    for (const struct in_use_alias *a = u->aliases; a != NULL; a = a->next) {
        if (a->team.n > 0 && slice_eq(a->provider, m->provider->name) &&
            slice_eq(a->model, m->model)) {
            (void)strmap_put(&teams, a->team, &teams);
        }
    }
    for (; t != NULL; t = t->next) {
        if (slice_eq(t->provider, m->provider->name) && slice_glob(t->model, m->model)) {
            (void)strmap_put(&routes, t->route, &routes);
        }
    }
    retiring_write_names(&teams, "teams", "more_teams", w);
    retiring_write_names(&routes, "routes", "more_routes", w);
}

/* Returns the shortest lead time that has begun, or 0. */
static uint32_t retiring_lead(int64_t left_ms)
{
    for (size_t i = 0; left_ms > 0 && i < ARRAY_LEN(retiring_lead_days); i++) {
        if (left_ms <= (int64_t)retiring_lead_days[i] * RETIRING_DAY_MS) {
            return retiring_lead_days[i];
        }
    }
    return 0;
}

size_t retiring_write(struct in_use *u, struct jsonw *w)
{
    const struct retiring_target *targets = retiring_read_routes(u);
    char day[CIVIL_TEXT_BYTES];
    struct strmap_entry *e;
    size_t n = 0;

    for (const struct in_use_alias *a = u->aliases; a != NULL; a = a->next) {
        (void)in_use_add(u, a->provider, a->model); /* It may have a date of its own. */
    }
    jsonw_karr(w, "models");
    for (size_t i = 0; w->out->n < FSM_PRICES_VALUE_BYTES_MAX - RETIRING_MODEL_BYTES &&
                       (e = strmap_next(&u->models, &i)) != NULL;) {
        struct in_use_model *m = e->value;
        struct model_profile p;
        uint32_t lead;
        view_book_profile(&u->book, m->provider, m->model, &p);
        lead = retiring_lead(p.retires_ms - u->now_ms);
        if (lead == 0 || (m->record.retires_ms == p.retires_ms && m->record.lead_days <= lead)) {
            continue;
        }
        m->record.retires_ms = p.retires_ms;
        m->record.lead_days = lead;
        n++;
        civil_text(p.retires_ms, day);
        jsonw_obj(w);
        jsonw_kslice(w, "provider", m->provider->name);
        jsonw_kslice(w, "model", m->model);
        jsonw_kslice(w, "retirement_date", slice_of(day, sizeof "2027-01-15" - 1));
        jsonw_ki64(w, "days_left",
                   (p.retires_ms - u->now_ms + RETIRING_DAY_MS - 1) / RETIRING_DAY_MS);
        if (p.successor.n > 0 && p.successor.n <= 2 * NAME_BYTES_MAX) {
            jsonw_kslice(w, "successor", p.successor);
        }
        retiring_write_users(u, m, targets, w);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    return n;
}
