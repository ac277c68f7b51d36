/* GET status/overdrafts: the rules that refuse without a quorum despite an overdraft. */
#include "node/admin/advice/advice_overdraft.h"
#include "node/admin/api/listing.h"

#define OVERDRAFTS_LISTED_MAX 1000

struct overdrafts_list {
    struct listing listing;
    struct advice_overdraft_search search;
    size_t n;
};

static void overdrafts_write(struct advice_overdraft_search *s, struct slice budget,
                             const struct resource *rule, const char *message)
{
    struct overdrafts_list *l = CONTAINER_OF(s, struct overdrafts_list, search);
    struct jsonw *w = &l->listing.w;

    if (l->n++ < OVERDRAFTS_LISTED_MAX) {
        jsonw_obj(w);
        jsonw_kslice(w, "budget", budget);
        jsonw_kstr(w, "kind", kind_name(rule->kind));
        jsonw_kslice(w, "name", rule->name);
        jsonw_kstr(w, "message", message);
        jsonw_obj_end(w);
    }
}

static bool overdrafts_step(struct call *c)
{
    struct overdrafts_list *l = CONTAINER_OF(c->listing, struct overdrafts_list, listing);

    return l->n < OVERDRAFTS_LISTED_MAX && advice_overdraft_step(&l->search, listing_fsm(c));
}

void overdrafts_list(struct call *c)
{
    struct overdrafts_list *l = arena_zalloc(&c->arena, sizeof *l);

    l->search.arena = &c->arena;
    l->search.found = overdrafts_write;
    listing_open(c, &l->listing);
    listing_start(c, &l->listing, overdrafts_step, listing_close);
}
