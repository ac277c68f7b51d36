/* Decides whose a token is, whether they are locked out, and under which name they act. Workers and
 * the state machine run the same code, and it changes nothing. */
#include "raft/state/people/people_i.h"

struct identify {
    const struct people *people;
    const struct people_token *token;
    struct people_plan *plan;
    struct person bound; /* To whom the subject or the account is bound so far. */
};

enum identify_use {
    IDENTIFY_OWN,      /* The person holds the name, or nobody does. */
    IDENTIFY_MERGE,    /* Its holder is the same person. */
    IDENTIFY_HANDOVER, /* Its holder has given it up. */
    IDENTIFY_TAKEN
};

/* A token's time has whole seconds. */
static bool identify_is_before(const struct identify *s, int64_t ms)
{
    return s->token->issued_ms < ms - ms % 1000;
}

static bool identify_is_outdated(const struct identify *s, struct slice name)
{
    return identify_is_before(s, people_since_ms(s->people, name));
}

static bool identify_is_locked(const struct identify *s, struct slice name)
{
    return fsm_scim_lockout_ms(s->people->provisioned, name) == SCIM_LOCKED_OUT;
}

static void identify_end_by(struct identify *s, int64_t ms)
{
    struct people_match *m = &s->plan->match;

    m->ended_ms = ms > m->ended_ms ? ms : m->ended_ms;
}

/* --- the person --- */

static void identify_find_bound(struct identify *s)
{
    const struct people_token *t = s->token;
    struct people_link *link = &s->plan->link;
    struct person holder;
    struct people_key k;

    (void)people_link_get(s->people, t->subject, link);
    (void)people_get(s->people, link->person, &s->bound);
    /* A subject that is an address changes hands with it. */
    if (s->bound.id != 0 && people_since_ms(s->people, t->login) > link->issued_ms &&
        !identify_is_outdated(s, t->login) &&
        (!people_holder(s->people, t->login, &holder) || holder.id != s->bound.id)) {
        *link = (struct people_link){.address = SLICE("")};
        s->bound = (struct person){.id = 0};
    }
    if (s->bound.id == 0 && t->has_tenant) {
        (void)people_get(s->people,
                         people_number(s->people, people_key(&k, PEOPLE_ACCOUNT, t->account)),
                         &s->bound);
    }
}

/* Whether the login issuer's ids show that the token is of another account than that of @who. */
static bool identify_is_stranger(const struct identify *s, const struct person *who)
{
    const struct people_token *t = s->token;

    return t->is_home && ((who->has_stable_account && t->account.n > 0) ||
                          (who->has_stable_subject && t->login.n == 0));
}

/* Whether @successor may be @leaver, provisioned again. */
static bool identify_may_be_rehired(const struct identify *s, const struct person *leaver,
                                    const struct person *successor)
{
    if (successor->has_left || s->token->issued_ms <= leaver->ended_ms) {
        return false;
    }
    if (leaver->has_external_id && successor->has_external_id) {
        return memcmp(leaver->external_id, successor->external_id, SCIM_DIGEST_BYTES) == 0;
    }
    return !successor->is_matched || successor->follows == leaver->id;
}

static void identify_become(struct identify *s, const struct person *who)
{
    struct people_plan *plan = s->plan;
    struct person leaver;

    plan->person = *who;
    if (s->bound.id == 0 || s->bound.id == who->id) {
        return;
    }
    if (people_is_out(s->people, &s->bound, &leaver)) {
        plan->person.follows = leaver.id;
    }
    if (s->bound.is_provisioned) {
        plan->link = (struct people_link){.address = SLICE("")};
    } else {
        plan->merged[0] = s->bound.id;
    }
    if (s->bound.ended_ms > who->ended_ms) { /* The subject's earlier sessions stay ended. */
        plan->person.ended_ms = s->bound.ended_ms;
    }
}

/* A provisioned user has the names ID@ISSUER-HOST. Unlike addresses, ids differ by their case. */
static bool identify_by_id(struct identify *s, struct slice name)
{
    struct scim_record user;
    struct person owner;
    bool is_exact = false;

    if (!people_owner(s->people, name, &owner) ||
        !fsm_scim_find(s->people->provisioned, slice_of(owner.scim_id, SCIM_ID_CHARS), &user)) {
        return false;
    }
    for (size_t i = 0; i < user.n_names; i++) {
        is_exact = is_exact || slice_eq(user.names[i].text, name);
    }
    if (is_exact) {
        identify_become(s, &owner);
    }
    if (is_exact && owner.id != s->bound.id && identify_is_outdated(s, name)) {
        s->plan->match.verdict = PEOPLE_OUTDATED;
    }
    return is_exact;
}

/* Whether the token may be that of another user who shares the address of @owner. */
static bool identify_is_second_account(const struct identify *s, struct slice address,
                                       const struct person *owner)
{
    const bool is_shared = fsm_scim_owner(s->people->provisioned, address).is_shared;
    struct person other;

    for (size_t i = 0; i < PEOPLE_HINTS_MAX && is_shared; i++) {
        if (people_owner(s->people, s->token->hints[i], &other) && other.id != owner->id) {
            return true;
        }
    }
    return false;
}

static bool identify_by_address(struct identify *s, struct slice address)
{
    struct person owner, leaver;
    char room[NAME_BYTES_MAX];

    if (!people_owner(s->people, address, &owner) && people_have_one_name(s->people) &&
        !slice_eq(people_fold(address, room), address)) {
        address = slice_of(room, address.n);
        (void)people_owner(s->people, address, &owner);
    }
    if (owner.id == 0 || owner.has_left || identify_is_second_account(s, address, &owner) ||
        identify_is_outdated(s, address) || identify_is_stranger(s, &owner) ||
        (people_is_out(s->people, &s->bound, &leaver) &&
         !identify_may_be_rehired(s, &leaver, &owner))) {
        return false;
    }
    identify_become(s, &owner);
    return true;
}

static void identify_person(struct identify *s)
{
    const struct people_token *t = s->token;
    struct person *who = &s->plan->person;

    identify_find_bound(s);
    *who = s->bound;
    if (identify_by_id(s, t->subject_name)) {
        who->has_stable_subject = who->has_stable_subject || (t->is_home && t->login.n == 0);
    } else if (identify_by_id(s, t->account)) {
        who->has_stable_account = who->has_stable_account || t->is_home;
    } else if (who->is_provisioned && !who->has_left) {
        return;
    } else if (identify_is_locked(s, t->subject_name) || identify_is_locked(s, t->account)) {
        s->plan->match.verdict = PEOPLE_LOCKED_OUT;
    } else if (!identify_by_address(s, t->address)) {
        (void)identify_by_address(s, t->login);
    }
}

/* --- lockouts of people who are not bound to a provisioned user --- */

static void identify_consider_lockout(struct identify *s, struct slice name)
{
    const int64_t ms = fsm_scim_lockout_ms(s->people->provisioned, name);

    if (ms == SCIM_LOCKED_OUT) {
        s->plan->match.verdict = PEOPLE_LOCKED_OUT;
    } else {
        identify_end_by(s, ms - LOGOUT_SPAN_MS);
    }
}

/* The token shares the fate of whoever has @name, whether or not it proves that name. */
static void identify_consider(struct identify *s, struct slice name)
{
    struct people_match *m = &s->plan->match;
    char room[NAME_BYTES_MAX];
    const struct slice folded = people_fold(name, room);
    struct people_name n;
    struct person other;

    if (name.n == 0) {
        return;
    }
    if (s->bound.id == 0 && m->verdict == PEOPLE_ADMITTED && identify_is_outdated(s, name)) {
        m->verdict = PEOPLE_OUTDATED;
    }
    identify_consider_lockout(s, name);
    if (!slice_ieq(folded, name)) {
        identify_consider_lockout(s, folded);
    }
    if (people_owner(s->people, folded, &other)) {
        identify_end_by(s, other.ended_ms);
    }
    if ((people_name_get(s->people, name, &n) || people_name_get(s->people, folded, &n)) &&
        (n.former_ms == 0 || identify_is_before(s, n.former_ms)) &&
        people_get(s->people, n.holder, &other) && other.id != s->plan->person.id) {
        identify_end_by(s, other.ended_ms);
        m->verdict = other.has_left && n.is_proven ? PEOPLE_LOCKED_OUT : m->verdict;
    }
}

/* A hint can be chosen, so the name of any new user would not do. */
static bool identify_hint_fits(const struct identify *s, struct slice hint,
                               const struct person *leaver, const struct person *successor)
{
    char digest[SCIM_DIGEST_BYTES];
    struct people_key k;

    return (leaver->has_external_id && successor->has_external_id) ||
           table_get(s->people->records, people_key_of_member(&k, leaver->id, PEOPLE_USER,
                                                              fsm_scim_digest(hint, digest))) !=
               NULL;
}

/* Someone whom only a hint has tied to a leaver is free once the leaver has been rehired. */
static void identify_follow_rehire(struct identify *s)
{
    struct person *who = &s->plan->person, leaver, owner;

    for (size_t i = 0; i < PEOPLE_HINTS_MAX && people_is_out(s->people, who, &leaver); i++) {
        if (people_owner(s->people, s->token->hints[i], &owner) &&
            !identify_is_outdated(s, s->token->hints[i]) &&
            identify_may_be_rehired(s, &leaver, &owner) &&
            identify_hint_fits(s, s->token->hints[i], &leaver, &owner)) {
            s->plan->rehired = leaver.id;
            who->follows = 0;
        }
    }
}

static void identify_consider_names(struct identify *s)
{
    const struct people_token *t = s->token;

    identify_follow_rehire(s);
    if (t->address.n == 0) {
        identify_consider_lockout(s, t->name);
    }
    identify_consider_lockout(s, t->subject_name);
    identify_consider(s, t->address);
    identify_consider(s, t->login);
    identify_consider(s, t->account);
    for (size_t i = 0; i < PEOPLE_HINTS_MAX; i++) {
        if (!slice_eq(t->hints[i], t->address)) {
            identify_consider(s, t->hints[i]);
        }
    }
}

/* --- the name --- */

static bool identify_is_self(const struct identify *s, const struct person *other)
{
    return other->id != 0 && (other->id == s->plan->person.id || other->id == s->plan->merged[0]);
}

static bool identify_holds(const struct identify *s, struct slice name)
{
    struct person holder;

    return people_holder(s->people, name, &holder) && identify_is_self(s, &holder);
}

/* Somebody else holds @address, and has proven it. */
static enum identify_use identify_contest(const struct identify *s, struct slice address,
                                          const struct people_name *n, const struct person *holder)
{
    const struct people_link *link = &s->plan->link;
    const bool has_moved = link->address.n > 0 && !slice_eq(link->address, address);

    if (s->token->issued_ms <= holder->ended_ms ||
        (has_moved && s->token->issued_ms <= link->issued_ms)) {
        return IDENTIFY_TAKEN;
    }
    if (people_is_out(s->people, holder, NULL) || (holder->is_ended && !holder->is_provisioned) ||
        (n->former_ms > 0 && !identify_is_before(s, n->former_ms))) {
        return IDENTIFY_HANDOVER;
    }
    if (identify_is_stranger(s, holder)) {
        return IDENTIFY_TAKEN;
    }
    if (!holder->is_provisioned) {
        return has_moved ? IDENTIFY_HANDOVER : IDENTIFY_MERGE;
    }
    return has_moved || s->plan->person.is_provisioned ||
                   fsm_scim_owner(s->people->provisioned, address).is_shared
               ? IDENTIFY_TAKEN
               : IDENTIFY_MERGE;
}

static enum identify_use identify_use_address(const struct identify *s, struct slice address,
                                              struct person *ret_holder)
{
    struct people_name n;
    struct person owner;
    bool is_owner;

    (void)people_name_get(s->people, address, &n);
    if (people_get(s->people, n.holder, ret_holder) && identify_is_self(s, ret_holder)) {
        return IDENTIFY_OWN;
    }
    is_owner = people_owner(s->people, address, &owner) && identify_is_self(s, &owner);
    if (!is_owner &&
        (owner.id != 0 || identify_is_outdated(s, address) || identify_is_locked(s, address))) {
        return IDENTIFY_TAKEN;
    }
    if (ret_holder->id == 0) {
        return IDENTIFY_OWN;
    }
    if (is_owner && people_have_one_name(s->people) &&
        people_is_reserved(s->people, address, ret_holder, &owner)) {
        return IDENTIFY_TAKEN;
    }
    return !n.is_proven || (is_owner && ret_holder->is_provisioned)
               ? IDENTIFY_HANDOVER
               : identify_contest(s, address, &n, ret_holder);
}

/* A name that its holder can choose goes to the first who shows it, until they leave. */
static enum identify_use identify_use_chosen(const struct identify *s, struct slice name)
{
    struct people_name n;
    struct person holder;

    (void)people_name_get(s->people, name, &n);
    if (people_get(s->people, n.holder, &holder) && identify_is_self(s, &holder)) {
        return IDENTIFY_OWN;
    }
    if (s->plan->person.n_unproven >= PEOPLE_UNPROVEN_MAX || identify_is_outdated(s, name) ||
        identify_is_locked(s, name)) {
        return IDENTIFY_TAKEN;
    }
    if (holder.id == 0) {
        return IDENTIFY_OWN;
    }
    return !n.is_proven && s->token->issued_ms > holder.ended_ms &&
                   (holder.is_ended || people_is_out(s->people, &holder, NULL))
               ? IDENTIFY_HANDOVER
               : IDENTIFY_TAKEN;
}

/* The provisioned person stays, or else the earlier one. */
static void identify_merge(struct identify *s, const struct person *holder)
{
    struct person *who = &s->plan->person;
    const int64_t ended_ms = who->ended_ms > holder->ended_ms ? who->ended_ms : holder->ended_ms;

    if (who->is_provisioned || (who->id != 0 && who->id < holder->id && !holder->is_provisioned)) {
        s->plan->merged[1] = holder->id;
    } else {
        s->plan->merged[1] = who->id;
        *who = *holder;
    }
    who->ended_ms = ended_ms;
}

static void identify_name(struct identify *s)
{
    const struct people_token *t = s->token;
    struct people_plan *plan = s->plan;
    const struct slice linked =
        identify_holds(s, plan->link.address) ? plan->link.address : SLICE("");
    struct slice address = t->address;
    enum identify_use use = IDENTIFY_TAKEN;
    struct person holder;

    /* An address without `email_verified` names only a token that has no name of its own. */
    if (address.n == 0) {
        address = linked.n > 0 && (plan->link.verified || t->is_bare) ? linked : t->login;
    }
    plan->match.name = address.n > 0 ? address : t->name;
    plan->match.is_address = plan->is_proven = address.n > 0;
    if (address.n > 0) {
        use = identify_use_address(s, address, &holder);
    } else if (!slice_eq(t->name, t->subject_name)) {
        use = identify_use_chosen(s, t->name);
    }
    plan->is_handover = use == IDENTIFY_HANDOVER;
    if (use == IDENTIFY_MERGE) {
        identify_merge(s, &holder);
    } else if (use == IDENTIFY_TAKEN && address.n > 0 && linked.n > 0) {
        plan->match.name = linked;
    } else if (use == IDENTIFY_TAKEN && t->subject_name.n > 0) {
        struct people_name n;
        plan->match.name = t->subject_name;
        plan->match.is_address = false;
        plan->is_proven = true;
        plan->is_handover =
            people_name_get(s->people, t->subject_name, &n) && !identify_holds(s, t->subject_name);
    } else if (use == IDENTIFY_TAKEN && plan->match.verdict == PEOPLE_ADMITTED) {
        plan->match.verdict = PEOPLE_OUTDATED;
    }
}

void people_plan(const struct people *p, const struct people_token *t, struct people_plan *ret)
{
    struct identify s = {.people = p, .token = t, .plan = ret};
    struct people_match *m = &ret->match;

    *ret = (struct people_plan){.match.verdict = PEOPLE_ADMITTED};
    identify_person(&s);
    identify_name(&s);
    if (!ret->person.is_provisioned) {
        identify_consider_names(&s);
    }
    if (people_is_out(p, &ret->person, NULL)) {
        m->verdict = PEOPLE_LOCKED_OUT;
    }
    identify_end_by(&s, ret->person.ended_ms);
    m->id = ret->person.id;
    m->is_provisioned =
        ret->person.is_provisioned || (m->is_address && people_is_provisioned(p, m->name));
}
