/* What a change of a provisioned user means to people: the user's person is found or created, a
 * leaver is offboarded, and a name that has a new owner changes hands. */
#include "raft/state/each/ledger_merge.h"
#include "raft/state/people/offboard.h"
#include "raft/state/people/people_i.h"

/* --- the person --- */

static struct slice provision_external_id(const struct scim_record *r)
{
    for (size_t i = r->n_names; i-- > 0;) {
        if (r->names[i].claim == SCIM_CLAIM_NONE) { /* Only the externalId has no claim. */
            return r->names[i].text;
        }
    }
    return SLICE("");
}

static bool provision_has_id(const struct person *who, struct slice external_id)
{
    char digest[SCIM_DIGEST_BYTES];

    return slice_eq(fsm_scim_digest(external_id, digest),
                    slice_of(who->external_id, sizeof digest));
}

bool people_user_is_reused(const struct people *p, const struct scim_record *r)
{
    const struct slice id = provision_external_id(r);
    struct person who;

    return r->is_active && id.n > 0 && people_have_one_name(p) && people_of_user(p, r->id, &who) &&
           who.has_left && who.has_external_id && !provision_has_id(&who, id);
}

/* Entra ID's default externalId is the mail nickname, which a namesake gets with the address. */
static bool provision_is_nickname(const struct scim_record *r, struct slice id, struct arena *a)
{
    const struct slice json = people_fold(r->json, arena_alloc(a, r->json.n + 1));
    const struct slice folded = people_fold(id, arena_alloc(a, id.n + 1));

    return slice_find(id, '@') < id.n || slice_ieq(id, r->names[0].text) ||
           slice_search(json, slice_str(arena_join(a, folded, SLICE("@")))) < json.n;
}

void people_remember_user(struct fsm *f, const struct scim_record *r)
{
    struct people_edit e = people_edit_of(f, NULL);
    struct people_key k;
    struct person who;

    if (f->s.level >= PERSON_LEVEL_NAMES && people_of_user(&e.people, r->id, &who) &&
        who.has_external_id) {
        people_put_number(
            &e, people_key(&k, PEOPLE_DELETED, slice_of(who.external_id, SCIM_DIGEST_BYTES)),
            who.id);
    }
}

static void provision_find_deleted(struct people_edit *e, const struct scim_record *r,
                                   struct person *ret)
{
    const struct slice id = provision_external_id(r);
    char digest[SCIM_DIGEST_BYTES];
    struct people_key k;
    const struct slice key = people_key(&k, PEOPLE_DELETED, fsm_scim_digest(id, digest));

    if (id.n > 0 && !provision_is_nickname(r, id, e->arena) &&
        people_get(&e->people, people_number(&e->people, key), ret)) {
        people_remove(e, key);
    }
}

/* Whether somebody other than the user @id had the name as their own. */
static bool provision_was_others(const struct people_claim *c, struct slice id)
{
    return c->before.claim >= SCIM_CLAIM_FORMER && !c->before.is_shared &&
           !slice_eq(slice_str(c->before.id), id);
}

/* Someone who has logged in before they were provisioned keeps their id. */
static void provision_adopt(struct people_edit *e, struct slice scim_id,
                            const struct people_claim *c, struct person *who)
{
    const struct scim_owner now = people_claimant(&e->people, c->name);
    struct people_name n;
    struct person holder;
    struct people_key k;

    if (!people_name_get(&e->people, c->name, &n) && e->fsm->s.level >= PERSON_LEVEL_NAMES) {
        n.holder = people_number(&e->people, people_key(&k, PEOPLE_ACCOUNT, c->name));
        n.is_proven = true;
    }
    if (now.claim != SCIM_CLAIM_PRIMARY || now.is_shared || !slice_eq(slice_str(now.id), scim_id) ||
        provision_was_others(c, scim_id) || !n.is_proven || n.former_ms > 0 ||
        !people_get(&e->people, n.holder, &holder) || holder.id == who->id ||
        holder.is_provisioned || holder.is_ended || people_is_out(&e->people, &holder, NULL)) {
        return;
    }
    if (who->id == 0) {
        *who = holder;
        who->follows = 0;
    } else {
        people_merge(e, holder.id, who);
    }
}

void people_provision(struct people_edit *e, const struct scim_record *r,
                      const struct people_claim *claims, size_t n, struct person *ret)
{
    const bool exists = r->json.n > 0, has_one_name = people_have_one_name(&e->people);
    const struct slice external_id = provision_external_id(r);
    struct people_key k;
    bool adopts;

    if (!people_of_user(&e->people, r->id, ret) && has_one_name) {
        provision_find_deleted(e, r, ret);
    }
    adopts = exists && !ret->has_subject;
    for (size_t i = 0; i < n && adopts; i++) {
        provision_adopt(e, r->id, &claims[i], ret);
    }
    ret->is_provisioned = true;
    ret->is_matched = ret->is_matched || ret->has_subject;
    memcpy(ret->scim_id, r->id.p, SCIM_ID_CHARS);
    /* A leaver keeps their externalId, because their user may be prepared for a newcomer. */
    if (r->is_active || !ret->has_left || !ret->has_external_id || !has_one_name) {
        ret->has_external_id = external_id.n > 0 || (ret->has_external_id && !exists);
        if (external_id.n > 0) {
            (void)fsm_scim_digest(external_id, ret->external_id);
        }
    }
    people_put_person(e, ret);
    if (exists) {
        people_put_number(e, people_key(&k, PEOPLE_USER, r->id), ret->id);
    } else {
        people_remove(e, people_key(&k, PEOPLE_USER, r->id));
    }
}

/* --- names --- */

static void provision_set_former(struct people_edit *e, struct slice name, bool is_former)
{
    struct people_name n;

    if (people_name_get(&e->people, name, &n) && is_former != (n.former_ms > 0)) {
        n.former_ms = is_former ? e->fsm->s.now_ms : 0;
        people_put_name(e, name, &n);
    }
}

/* Whether @who has left with @name, and nobody has had it since. */
static bool provision_regains(const struct people *p, const struct person *who, struct slice name)
{
    char digest[SCIM_DIGEST_BYTES];
    struct people_key k;

    return people_since_ms(p, name) <= who->ended_ms &&
           table_get(p->records, people_key_of_member(&k, who->id, PEOPLE_USER,
                                                      fsm_scim_digest(name, digest))) != NULL;
}

bool people_is_reserved(const struct people *p, struct slice name, const struct person *holder,
                        const struct person *owner)
{
    struct scim_record user;

    return holder->has_left && owner->has_subject && people_user_record(p, holder, &user) &&
           slice_ieq(user.names[0].text, name) && people_user_record(p, owner, &user) &&
           people_id_of(p, user.names[0].text) == owner->id;
}

static void provision_follow_name(struct people_edit *e, const struct people_claim *c,
                                  const struct person *changed)
{
    const struct scim_owner now = people_claimant(&e->people, c->name);
    const struct slice before = slice_str(c->before.id);
    struct person owner, holder, previous = *changed;
    struct people_name n;
    const bool has_one_name = people_have_one_name(&e->people);
    bool is_lost;

    if (!now.is_active || now.is_shared || now.claim < SCIM_CLAIM_FORMER ||
        !people_of_user(&e->people, slice_str(now.id), &owner)) {
        return;
    }
    (void)people_name_get(&e->people, c->name, &n);
    if (people_get(&e->people, n.holder, &holder) && holder.id == owner.id) {
        if (now.claim != c->before.claim) {
            provision_set_former(e, c->name, now.claim == SCIM_CLAIM_FORMER);
        }
        return;
    }
    if (now.claim != SCIM_CLAIM_PRIMARY ||
        (c->before.claim == now.claim && !c->before.is_shared &&
         slice_eq(before, slice_str(now.id)) && (c->before.is_active || !has_one_name))) {
        return;
    }
    if (has_one_name &&
        (holder.id == 0 ? provision_regains(&e->people, &owner, c->name)
                        : holder.id == changed->id &&
                              people_is_reserved(&e->people, c->name, &holder, &owner))) {
        return;
    }
    is_lost = holder.is_provisioned || holder.is_ended ||
              people_is_out(&e->people, &holder, NULL) || (n.is_proven && !c->before.is_shared);
    if (!slice_eq(before, slice_of(changed->scim_id, SCIM_ID_CHARS))) {
        (void)people_of_user(&e->people, before, &previous);
    }
    if (is_lost || provision_was_others(c, slice_str(now.id))) {
        people_release(e, c->name, holder.id != 0 ? holder.id : previous.id);
    }
}

/* The user's spend moves to their new name before somebody else takes the old one. */
static void provision_follow_names(struct people_edit *e, const struct people_claim *claims,
                                   size_t n, const struct person *who)
{
    const bool has_one_name = people_have_one_name(&e->people);
    uint64_t others[2 * SCIM_NAMES_MAX];
    struct person owner;

    for (size_t i = 0; i < n; i++) {
        others[i] =
            has_one_name && people_owner(&e->people, claims[i].name, &owner) && owner.id != who->id
                ? owner.id
                : 0;
        if (others[i] == 0) {
            provision_follow_name(e, &claims[i], who);
        }
    }
    people_update_name(e, who->id);
    for (size_t i = 0; i < n; i++) {
        if (others[i] != 0) {
            provision_follow_name(e, &claims[i], who);
            people_update_name(e, others[i]);
        }
    }
}

/* Names that only the directory has shown go with the user, so that an erasure leaves none. */
static void provision_forget_names(struct people_edit *e, const struct person *who)
{
    struct slice name;

    for (struct people_key at = {.n = 0}; people_name_next(&e->people, who->id, &at, &name);) {
        ledger_merge_end(e->fsm, name);
        people_forget_name(e, name);
    }
}

static void provision_match(struct people_edit *e, uint64_t id, struct person *user)
{
    struct person who;

    if (people_get(&e->people, id, &who) && !who.is_provisioned &&
        !people_is_out(&e->people, &who, NULL)) {
        who.is_matched = user->is_matched = true;
        people_put_person(e, &who);
    }
}

/* Notes the earlier logins that the departure of @user would lock out by @name. */
static void provision_find_matches(struct people_edit *e, struct slice name, struct person *user)
{
    const struct scim_owner now = people_claimant(&e->people, name);
    struct people_key prefix, at = {.n = 0};
    struct slice id;

    if (now.is_shared || !slice_eq(slice_str(now.id), slice_of(user->scim_id, SCIM_ID_CHARS))) {
        return;
    }
    provision_match(e, people_id_of(&e->people, name), user);
    while (people_next(&e->people, people_key_of_hint(&prefix, name, 0), &at, &id)) {
        provision_match(e, people_id_in(id), user);
    }
}

/* --- the change --- */

/* Someone who has logged in under their own subject has passed a former address on. */
static bool provision_holder_follows(const struct people *p, struct slice name,
                                     const struct person *leaver)
{
    return !leaver->has_subject || fsm_scim_owner(p->provisioned, name).claim != SCIM_CLAIM_FORMER;
}

static void provision_remember(struct people_edit *e, uint64_t leaver, struct slice name)
{
    char digest[SCIM_DIGEST_BYTES];
    struct people_key k;

    people_put(e, people_key_of_member(&k, leaver, PEOPLE_USER, fsm_scim_digest(name, digest)),
               SLICE(""));
}

const struct offboard *people_follow_user(struct fsm *f, const struct cmd *c,
                                          const struct scim_record *r,
                                          const struct people_claim *claims, size_t n)
{
    struct people_edit e = people_edit_of(f, c);
    struct offboard *o = offboard_new(f, &f->arena);
    struct person who;
    bool leaves, locks;

    people_provision(&e, r, claims, n, &who);
    locks = leaves = !r->is_active && !who.has_left;
    who.has_left = !r->is_active;
    people_put_person(&e, &who);
    if (leaves) {
        offboard_add_person(o, &who);
    }
    for (const struct people_claim *claim = claims; claim < claims + n; claim++) {
        if (leaves && claim->before.claim == SCIM_CLAIM_PRIMARY) {
            provision_remember(&e, who.id, claim->name);
        }
        if (claim->is_locked) {
            offboard_add_name(o, claim->name,
                              provision_holder_follows(&e.people, claim->name, &who));
            locks = true;
        }
    }
    if (locks) {
        offboard_run(f, c, o, f->s.now_ms, who.has_left ? who.id : 0);
    }
    provision_follow_names(&e, claims, n, &who);
    if (r->json.n == 0 && !who.has_subject && f->s.level >= PERSON_LEVEL_NAMES) {
        provision_forget_names(&e, &who);
    }
    (void)people_get(&e.people, who.id, &who);
    for (size_t i = 0; i < n && r->is_active; i++) {
        provision_find_matches(&e, claims[i].name, &who);
    }
    people_put_person(&e, &who);
    return locks ? o : NULL;
}
