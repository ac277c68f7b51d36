/* Personal keys, and what a key's holder may know of budgets. Thread: any. */
#ifndef NODE_GOV_VIEW_PEOPLE_VIEW_PERSONAL_H_
#define NODE_GOV_VIEW_PEOPLE_VIEW_PERSONAL_H_

#include "node/gov/view/models/view_rates.h"
#include "node/gov/view/people/view_user.h"
#include "node/gov/view/view.h"
#include "node/gov/view/view_child.h"

/* Returns the user for whom the holder of @k acts, or "". That is not an owner without a pin: the
 * key may run an application for others, and must not reach its owner's logins or keys. */
static inline struct slice view_personal_user(const struct view_key *k)
{
    return k->user.n > 0 ? k->user : k->spec.pin_user;
}

/* A personal key that was created with an API key has that key's user as its person. The person who
 * made the key chose that name, and no identity provider has confirmed it. Its child keys remember
 * this by having the person as their only alias, because their root's user can change. */
static inline bool view_personal_marks_child(const struct view_child *c)
{
    return c->n_aliases == 1 && slice_eq(c->aliases[0], c->person);
}

/* Returns whether @person, who calls with @k, may have only the word of a key for their name. */
static inline bool view_personal_is_unconfirmed(const struct view_key *k, struct slice person)
{
    return slice_eq(person, view_personal_user(k)) ||
           (k->child != NULL && view_personal_marks_child(k->child));
}

/* Identifies a secret by a part of its MAC, which reveals nothing without the master key. */
void view_personal_tie(const uint8_t mac[32], char ret[SPEC_PERSONAL_TIE_CHARS + 1]);
/* Finds the secret of @source that @p is tied to. */
bool view_personal_find_secret(const struct spec_personal *p, const struct spec_key *source,
                               struct spec_key_secret *ret);
/* Finds the key that the personal key @k stands for. It is KEY_REVOKED once that key is gone, has
 * another secret or team, or is no longer the person's. */
enum key_verdict view_personal_source(const struct view *v, const struct view_key *k,
                                      int64_t now_ms, const struct view_key **ret);

/* Returns whether @user, who holds @k, may see the amounts of a budget that applies to them. A
 * wider budget (an org, several teams, a model, a user named only in a header) reveals what others
 * spend, so it needs `see_amounts`. */
static inline bool view_personal_sees(const struct view *v, const struct view_key *k,
                                      struct slice user, const struct spec_budget *b)
{
    const struct spec_match *m = &b->match;

    return !view_hides_amounts(v, k, budget_counted(b)) &&
           (k->spec.see_amounts || m->key.n > 0 || match_only(m->team).n > 0 ||
            (m->user.n > 0 &&
             (view_user_is_same(v, m->user, user) ||
              (m->whose != SPEC_END_USER_ONLY && view_user_is_same(v, m->user, k->spec.owner)))));
}

#endif /* NODE_GOV_VIEW_PEOPLE_VIEW_PERSONAL_H_ */
