/* Pairs earlier tool calls with their results and rewrites IDs that the provider would reject. Some
 * models restart their numbering in every response or use IDs such as "functions.weather:0", and
 * other providers accept neither. */
#include "base/table_hash.h"
#include "node/llm/translate/fit/fit_i.h"

/* The calls that share one client ID, in order. */
struct calls_slot {
    struct slice id;
    struct conv_part *waiting, *last; /* The first call without a result, and the newest call. */
    size_t exchange;                  /* That of the newest call. */
    ptrdiff_t missing;                /* How many more calls than results that exchange has. */
};

struct calls {
    struct conv *c;
    const struct model_profile *profile;
    struct calls_slot *slots; /* Four slots per call keep the hash table at most half full. */
    size_t n_slots;
    unsigned n_generated;
    size_t exchange; /* Counts the runs of assistant turns, each with the turns that follow it. */
    bool ambiguous;  /* Several calls of this exchange have the same ID. */
};

/* Returns the slot for @id. A free slot has an empty ID. */
static struct calls_slot *calls_find(const struct calls *all, struct slice id)
{
    size_t at = table_hash(id) % all->n_slots;

    while (all->slots[at].id.n > 0 && !slice_eq(all->slots[at].id, id)) {
        at = (at + 1) % all->n_slots;
    }
    return &all->slots[at];
}

static bool calls_is_accepted(const struct calls *all, struct slice id)
{
    return fit_is_name(id, all->profile->call_id_chars, all->profile->call_id_max);
}

/* The ID depends only on earlier turns, so the provider's prompt cache still hits on the next
 * turn. */
static struct slice calls_make_id(struct calls *all)
{
    struct calls_slot *slot;
    struct slice id;

    do {
        unsigned n = all->n_generated++;
        id = slice_str(arena_printf(all->c->arena, "call_quorate_%u", n));
        if (!calls_is_accepted(all, id)) {
            id = slice_str(arena_printf(all->c->arena, "q%08u", n));
        }
        slot = calls_find(all, id);
    } while (slot->id.n > 0);
    slot->id = id;
    return id;
}

static void calls_call(struct calls *all, struct conv_part *p)
{
    struct calls_slot *slot = calls_find(all, p->id);
    bool seen = slot->id.n > 0;

    slot->id = p->id;
    if (slot->waiting == NULL || slot->exchange != all->exchange) {
        slot->waiting = p; /* An earlier call that still waits was interrupted. */
        slot->exchange = all->exchange;
        slot->missing = 1;
    } else {
        all->ambiguous = true;
        slot->missing++;
        slot->last->next_same_id = p;
    }
    slot->last = p;
    /* A model that restarts its numbering in each response takes its own IDs back. */
    if (slot->waiting == p && all->c->origin != NULL && !origin_repairs(all->c, FIT_CALL_IDS)) {
        return;
    }
    if (seen || !calls_is_accepted(all, p->id)) {
        if (all->c->origin != NULL) {
            conv_ignore(all->c, "tool_call_id");
        }
        p->id = calls_make_id(all);
    }
}

/* A result without a call is left for fit_order() to repair. */
static void calls_result(const struct calls *all, struct conv_part *p)
{
    struct calls_slot *slot = calls_find(all, p->id);
    struct conv_part *call = slot->waiting;

    /* If there are too few results, they belong to the latest turn that has the ID. */
    while (call != NULL && slot->missing > 0 && call->turn_at != slot->last->turn_at) {
        call = call->next_same_id;
        slot->missing--;
    }
    if (call != NULL) {
        slot->waiting = call->next_same_id;
        call->pair = p;
        p->pair = call;
        p->id = call->id;
    } else if (slot->last != NULL) {
        p->id = slot->last->id;
    }
}

/* @t is the first turn after the calls of an exchange. */
static void calls_end_exchange(struct calls *all, const struct conv_turn *t)
{
    for (; all->ambiguous && t != NULL && t->role != CONV_ASSISTANT; t = t->next) {
        for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
            if (p->kind == CONV_RESULT) {
                calls_find(all, p->id)->missing--;
            }
        }
    }
    all->ambiguous = false;
    all->exchange++;
}

int fit_pair_calls(struct fit *f)
{
    struct conv *c = f->c;
    struct calls all = {.c = c, .profile = f->p};

    if (!fit_is_repair(f)) {
        conv_restore_signatures(c);
    }

    for (const struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
            all.n_slots += p->kind == CONV_CALL ? 4 : 0;
        }
    }
    if (all.n_slots == 0) {
        return 0;
    }
    all.slots = arena_zalloc(c->arena, all.n_slots * sizeof *all.slots);
    for (const struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        for (struct conv_part *p = t->parts; p != NULL; p = p->next) {
            if (p->kind == CONV_CALL && p->id.n > 0) {
                calls_call(&all, p);
            } else if (p->kind == CONV_RESULT) {
                calls_result(&all, p);
            }
        }
        if (t->role == CONV_ASSISTANT && t->next != NULL && t->next->role != CONV_ASSISTANT) {
            calls_end_exchange(&all, t->next);
        }
    }
    return 0;
}

void fit_sort_results(struct conv *c)
{
    for (struct conv_turn *t = c->turns; t != NULL && t->next != NULL; t = t->next) {
        struct conv_part **at = &t->next->parts;
        while (*at != NULL) {
            if ((*at)->kind == CONV_RESULT && (*at)->pair != NULL) {
                *at = (*at)->next;
            } else {
                at = &(*at)->next;
            }
        }
        at = &t->next->parts;
        for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
            if (p->kind == CONV_CALL && p->pair != NULL) {
                p->pair->next = *at;
                *at = p->pair;
                at = &p->pair->next;
            }
        }
    }
}
