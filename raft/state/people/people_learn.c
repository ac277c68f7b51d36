/* Records what a token shows (CMD_PERSON), and moves names between people. A worker runs the same
 * steps without writing, so it proposes the command exactly while that would change something. */
#include "base/check.h"
#include "raft/state/each/ledger_merge.h"
#include "raft/state/people/offboard.h"
#include "raft/state/people/people_i.h"

/* A person takes about seven records. Workloads, whose subjects may never repeat, leave room for
 * people, and those for provisioned ones. Someone who is not recorded acts under their name. */
#define LEARN_RECORDS_BARE_MAX        100000
#define LEARN_RECORDS_MAX             700000
#define LEARN_RECORDS_PROVISIONED_MAX 2000000

/* --- people and names --- */

void people_merge(struct people_edit *e, uint64_t id, struct person *into)
{
    struct people_key prefix, at = {.n = 0}, k;
    struct person part;
    struct slice rest;

    if (!people_get(&e->people, id, &part) || part.id == into->id) {
        return;
    }
    ASSERT(!part.is_provisioned);
    while (people_next(&e->people, people_key_of_id(&prefix, PEOPLE_MEMBER, part.id), &at, &rest)) {
        people_put(e,
                   people_key_of_member(&k, into->id, (enum people_sort)rest.p[0],
                                        slice_of(rest.p + 1, rest.n - 1)),
                   SLICE(""));
        people_remove(e, slice_of(at.bytes, at.n));
    }
    into->ended_ms = part.ended_ms > into->ended_ms ? part.ended_ms : into->ended_ms;
    into->has_subject = true;
    into->has_stable_account = into->has_stable_account || part.has_stable_account;
    part.merged_into = into->id;
    people_put_person(e, &part);
}

void people_hold(struct people_edit *e, struct slice name, uint64_t id, bool is_proven)
{
    struct people_name n;
    struct people_key k;
    const bool is_new = !people_name_get(&e->people, name, &n);

    if (is_new || (is_proven && !n.is_proven)) {
        n.holder = id;
        n.is_proven = is_proven;
        people_put_name(e, name, &n);
        people_put(e, people_key_of_member(&k, id, PEOPLE_NAME, name), SLICE(""));
    }
}

/* Rewrites the names that count under @user, without @less and with @more. */
static void learn_put_others(struct people_edit *e, struct slice user, struct slice less,
                             struct slice more)
{
    struct slice others[PEOPLE_OTHERS_MAX];
    const size_t count = people_others_of(&e->people, user, others);
    struct people_name n;
    struct buf list;

    if (!people_name_get(&e->people, user, &n)) {
        return;
    }
    buf_init(&list, PEOPLE_OTHERS_MAX * (size_t)(NAME_BYTES_MAX + 2));
    for (size_t i = 0; i < count; i++) {
        if (!slice_eq(others[i], less)) {
            record_add_text(&list, others[i]);
        }
    }
    if (more.n > 0) {
        record_add_text(&list, more);
    }
    n.others = buf_slice(&list);
    people_put_name(e, user, &n);
    buf_deinit(&list);
}

bool people_count_under(struct people_edit *e, struct slice other, struct slice user)
{
    struct slice others[PEOPLE_OTHERS_MAX];
    struct people_name n;

    if (slice_eq(other, user) || people_others_of(&e->people, user, others) == PEOPLE_OTHERS_MAX ||
        !people_name_get(&e->people, other, &n) || n.user.n > 0) {
        return false;
    }
    n.user = user;
    people_put_name(e, other, &n);
    learn_put_others(e, user, SLICE(""), other);
    return true;
}

void people_forget_name(struct people_edit *e, struct slice name)
{
    struct slice others[PEOPLE_OTHERS_MAX];
    const size_t count = people_others_of(&e->people, name, others);
    struct people_name n;
    struct person holder;
    struct people_key k;

    if (!people_name_get(&e->people, name, &n)) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        others[i] = arena_slice(e->arena, others[i]);
    }
    (void)people_get(&e->people, n.holder, &holder);
    learn_put_others(e, arena_slice(e->arena, n.user), name, SLICE(""));
    people_remove(e, people_key(&k, PEOPLE_NAME, name));
    people_remove(e, people_key_of_member(&k, holder.id, PEOPLE_NAME, name));
    for (size_t i = 0; i < count; i++) {
        if (slice_ieq(others[i], name)) { /* Another spelling goes with the address. */
            people_remove(e, people_key(&k, PEOPLE_NAME, others[i]));
            people_remove(e, people_key_of_member(&k, holder.id, PEOPLE_NAME, others[i]));
        } else if (people_name_get(&e->people, others[i], &n)) {
            n.user = SLICE("");
            people_put_name(e, others[i], &n);
        }
    }
}

/* The person @id has lost @name. Its spellings go with it, and nothing counts under it any more. */
static void learn_detach_names(struct people_edit *e, struct slice name, uint64_t id)
{
    char room[NAME_BYTES_MAX], other_room[NAME_BYTES_MAX];
    const struct slice folded = people_fold_address(name, room);
    struct people_name n;
    struct slice other;

    for (struct people_key at = {.n = 0}; people_name_next(&e->people, id, &at, &other);) {
        if (slice_eq(people_fold(other, other_room), folded)) {
            ledger_merge_end(e->fsm, other);
            people_forget_name(e, other);
        } else if (people_name_get(&e->people, other, &n) && slice_eq(n.user, name)) {
            n.user = SLICE("");
            people_put_name(e, other, &n);
        }
    }
}

void people_tie(struct people_edit *e, uint64_t id, uint64_t to)
{
    const uint64_t bytes = htobe64(id);
    struct people_key k;

    people_put(
        e, people_key_of_member(&k, to, PEOPLE_HINT, slice_of((const char *)&bytes, sizeof bytes)),
        SLICE(""));
}

void people_release(struct people_edit *e, struct slice name, uint64_t previous)
{
    char digest[SCIM_DIGEST_BYTES];
    struct people_key prefix, at = {.n = 0}, k;
    struct slice id;

    offboard_name(e->fsm, e->cmd, name, previous);
    people_forget_name(e, name);
    if (e->fsm->s.level >= PERSON_LEVEL_NAMES) {
        ledger_merge_end(e->fsm, name);
        learn_detach_names(e, name, previous);
    }
    /* Whoever has shown the name as a hint still shares the fate of its previous holder. */
    while (people_next(&e->people, people_key_of_hint(&prefix, name, 0), &at, &id)) {
        if (previous != 0) {
            people_tie(e, people_id_in(id), previous);
        }
        people_remove(e, slice_of(at.bytes, at.n));
    }
    people_put_number(e, people_key(&k, PEOPLE_SINCE, fsm_scim_digest(name, digest)),
                      (uint64_t)e->fsm->s.now_ms);
    people_update_name(e, previous);
}

/* --- the steps --- */

struct learning {
    struct people_edit *edit;
    const struct people_token *token;
    struct people_plan *plan;
    struct person *who;
};

enum learn_right { LEARN_CHOSEN, LEARN_PROVEN, LEARN_EXCLUSIVE };

/* Returns whether the person holds @name afterwards. */
static bool learn_name(struct learning *l, struct slice name, enum learn_right right)
{
    struct people_edit *e = l->edit;
    struct people_name n;
    struct person holder;
    const bool is_held = people_name_get(&e->people, name, &n);

    if (people_get(&e->people, n.holder, &holder) && holder.id != l->who->id) {
        if (right != LEARN_EXCLUSIVE) {
            return false;
        }
        e->has_changed = true;
        if (e->fsm != NULL) {
            people_release(e, name, holder.id);
        }
    }
    if (name.n == 0 ||
        (!is_held && right == LEARN_CHOSEN && l->who->n_unproven >= PEOPLE_UNPROVEN_MAX)) {
        return false;
    }
    if (!is_held && right == LEARN_CHOSEN) {
        l->who->n_unproven++;
    }
    people_hold(e, name, l->who->id, right != LEARN_CHOSEN);
    return true;
}

/* What was spent under @other moves to the token's address, unless people_rename() follows. */
static void learn_other_name(struct learning *l, struct slice other, enum learn_right right)
{
    const struct people_match *m = &l->plan->match;

    if (learn_name(l, other, right) && m->is_address && !people_have_one_name(&l->edit->people) &&
        people_count_under(l->edit, other, m->name) && l->edit->fsm != NULL) {
        fsm_each_merge_user(l->edit->fsm, other, m->name);
    }
}

/* A token must not add a name that is, or has meanwhile become, somebody else's. */
static bool learn_may_add(const struct learning *l, struct slice name)
{
    const struct people *p = &l->edit->people;
    struct person owner;

    return name.n > 0 && people_since_ms(p, name) < l->token->issued_ms + 1000 &&
           (!people_owner(p, name, &owner) || owner.id == l->who->id);
}

static void learn_names(struct learning *l)
{
    const struct people_token *t = l->token;
    const struct people_match *m = &l->plan->match;
    struct people_name n;

    (void)learn_name(l, m->name, l->plan->is_proven ? LEARN_PROVEN : LEARN_CHOSEN);
    if (people_name_get(&l->edit->people, m->name, &n) && !n.is_used) {
        n.is_used = true;
        people_put_name(l->edit, m->name, &n);
    }
    learn_other_name(l, t->subject_name, LEARN_EXCLUSIVE);
    if (m->is_address && slice_ieq(t->name, m->name)) {
        learn_other_name(l, t->name, LEARN_PROVEN);
    } else if (m->is_address && t->address.n == 0 && learn_may_add(l, t->name)) {
        learn_other_name(l, t->name, LEARN_CHOSEN);
    }
    if (m->is_address && learn_may_add(l, t->login)) {
        learn_other_name(l, t->login, LEARN_PROVEN);
    }
}

static void learn_set_former(struct learning *l, struct slice address, int64_t former_ms)
{
    struct people_name n;

    if (people_name_get(&l->edit->people, address, &n) &&
        people_id_of(&l->edit->people, address) == l->who->id) {
        n.former_ms = former_ms;
        people_put_name(l->edit, address, &n);
    }
}

/* An address can change. The newer token wins, so that two tokens do not take turns. */
static bool learn_is_latest(const struct people_token *t, const struct people_plan *plan)
{
    const struct people_link *link = &plan->link;

    if (t->address.n == 0 || !slice_eq(t->address, plan->match.name)) {
        return false;
    }
    return link->address.n == 0 ||
           (t->verified != link->verified
                ? t->verified
                : !slice_eq(link->address, t->address) && t->issued_ms > link->issued_ms);
}

static void learn_link(struct learning *l)
{
    const struct people_token *t = l->token;
    struct people_link link = l->plan->link;
    const bool moves = !slice_eq(link.address, t->address);
    struct people_key k;

    if (link.person == 0) {
        link = (struct people_link){l->who->id, SLICE(""), false, t->issued_ms};
    }
    if (learn_is_latest(t, l->plan)) {
        if (moves && link.address.n > 0) {
            learn_set_former(l, link.address, t->issued_ms);
            learn_set_former(l, t->address, 0);
        }
        link = (struct people_link){l->who->id, t->address, t->verified, t->issued_ms};
    }
    if (t->subject.n > 0) {
        people_put_link(l->edit, t->subject, &link);
    }
    if (t->has_tenant) {
        const struct people *p = &l->edit->people;
        const struct slice key = people_key(&k, PEOPLE_ACCOUNT, t->account);
        struct person bound;

        if (!people_get(p, people_number(p, key), &bound) || bound.has_left) {
            people_put_number(l->edit, key, l->who->id);
        }
        l->who->has_stable_account = l->who->has_stable_account || t->is_home;
    }
}

/* Notes that the user who has @name, if any, would take this person along on leaving. */
static void learn_match(struct learning *l, struct slice name)
{
    const struct people *p = &l->edit->people;
    char folded[NAME_BYTES_MAX];
    struct scim_owner o = fsm_scim_owner(p->provisioned, people_fold(name, folded));
    struct person owner;

    if (o.is_active && !o.is_shared && people_of_user(p, slice_str(o.id), &owner)) {
        l->who->is_matched = owner.is_matched = true;
        owner.follows = l->plan->rehired != 0 ? l->plan->rehired : owner.follows;
        people_put_person(l->edit, &owner);
        if (o.claim == SCIM_CLAIM_PRIMARY) {
            people_tie(l->edit, l->who->id, owner.id);
        }
    }
}

static void learn_hint(struct learning *l, struct slice hint)
{
    const struct people *p = &l->edit->people;
    struct people_key k;
    const struct slice key = people_key_of_hint(&k, hint, l->who->id);
    char folded[NAME_BYTES_MAX];

    if (hint.n == 0 || slice_eq(people_fold(hint, folded), l->plan->match.name) ||
        people_since_ms(p, hint) >= l->token->issued_ms + 1000) {
        return;
    }
    if (table_get(p->records, key) == NULL && l->who->n_unproven < PEOPLE_UNPROVEN_MAX) {
        l->who->n_unproven++;
        people_put(l->edit, key, SLICE(""));
    }
    learn_match(l, hint);
}

static void learn_hints(struct learning *l)
{
    const struct people_token *t = l->token;

    learn_match(l, l->plan->match.name);
    learn_hint(l, t->account);
    learn_hint(l, t->login);
    for (size_t i = 0; i < PEOPLE_HINTS_MAX; i++) {
        learn_hint(l, t->hints[i]);
    }
}

static void learn_all(struct people_edit *e, const struct people_token *t, struct people_plan *plan)
{
    struct learning l = {e, t, plan, &plan->person};

    l.who->has_subject = true;
    l.who->is_ended = false;
    l.who->is_matched = l.who->is_matched || l.who->is_provisioned;
    learn_names(&l);
    learn_link(&l);
    if (!l.who->is_provisioned) {
        learn_hints(&l);
    }
    people_put_person(e, l.who);
}

/* Whether the token has nothing but a subject, as a workload's has. */
static bool learn_is_plain(const struct people_token *t)
{
    size_t n = t->login.n + t->account.n;

    for (size_t i = 0; i < PEOPLE_HINTS_MAX - 1; i++) { /* The last one is the subject. */
        n += t->hints[i].n;
    }
    return n == 0;
}

/* A token that is refused teaches nothing: it may be that of a successor who came too early. */
static bool learn_is_possible(const struct people *p, const struct people_token *t,
                              const struct people_plan *plan)
{
    size_t max = learn_is_plain(t) ? LEARN_RECORDS_BARE_MAX : LEARN_RECORDS_MAX;

    if (plan->match.verdict != PEOPLE_ADMITTED || t->issued_ms <= plan->match.ended_ms ||
        (t->is_apart && plan->person.id == 0)) {
        return false;
    }
    if (plan->person.id != 0) {
        max = plan->person.is_provisioned ? LEARN_RECORDS_PROVISIONED_MAX : LEARN_RECORDS_MAX;
    }
    return plan->is_handover || p->records->n < max;
}

/* A subject's first token may be older than the person's rename. */
static struct slice learn_choose_name(const struct people *p, const struct people_token *t,
                                      const struct people_plan *plan, struct arena *a)
{
    struct people_name n;

    (void)people_name_get(p, t->address, &n);
    return people_choose_name(
        p, plan, learn_is_latest(t, plan) && (plan->is_handover || t->issued_ms >= n.former_ms), a);
}

/* Returns the current name of the token's holder, as far as the state knows it. */
static struct slice learn_known_name(const struct people *p, const struct people_plan *plan,
                                     struct arena *a)
{
    struct people_key at = {.n = 0};
    struct slice name;

    return people_name_next(p, plan->person.id, &at, &name)
               ? arena_slice(a, people_user_of(p->records, name))
               : plan->match.name;
}

void people_identify(const struct people *p, const struct people_token *t, struct arena *a,
                     struct people_match *ret)
{
    struct people_edit trial = {.people = *p, .arena = a};
    const bool has_one_name = people_have_one_name(p);
    struct people_plan plan;

    people_plan(p, t, &plan);
    *ret = plan.match;
    /* Until a person is renamed, only the token's own name leads to what they have spent. */
    ret->name = ret->known_as =
        has_one_name && !people_are_renaming(p) ? learn_known_name(p, &plan, a) : plan.match.name;
    if (!learn_is_possible(p, t, &plan)) {
        return;
    }
    trial.has_changed =
        plan.person.id == 0 || plan.merged[0] != 0 || plan.merged[1] != 0 || plan.is_handover;
    if (!trial.has_changed) {
        learn_all(&trial, t, &plan);
    }
    if (trial.has_changed && has_one_name) {
        ret->name = learn_choose_name(p, t, &plan, a);
    }
    if (plan.is_handover) {
        ret->news = PEOPLE_NEWS_HANDOVER;
    } else if (trial.has_changed) {
        ret->news = slice_eq(ret->name, t->subject_name) && learn_is_plain(t) ? PEOPLE_NEWS_MINOR
                                                                              : PEOPLE_NEWS_MAJOR;
    }
}

void people_learn(struct fsm *f, struct slice token)
{
    const struct cmd cluster = {.type = CMD_PERSON, .who = SLICE(""), .team = SLICE("")};
    struct people_edit e = people_edit_of(f, &cluster);
    struct people_token t;
    struct people_plan plan;
    struct people_match match;

    if (people_token_decode(token, &t) != 0) {
        return;
    }
    people_plan(&e.people, &t, &plan);
    if (!learn_is_possible(&e.people, &t, &plan)) {
        return;
    }
    people_identify(&e.people, &t, e.arena, &match);
    plan.match.name = arena_slice(e.arena, plan.match.name); /* These outlast the writes. */
    plan.link.address = arena_slice(e.arena, plan.link.address);
    people_put_person(&e, &plan.person);
    for (size_t i = 0; i < ARRAY_LEN(plan.merged); i++) {
        people_merge(&e, plan.merged[i], &plan.person);
    }
    if (plan.is_handover) {
        people_release(&e, plan.match.name, people_id_of(&e.people, plan.match.name));
    }
    learn_all(&e, &t, &plan);
    if (match.news != PEOPLE_NEWS_NONE && people_have_one_name(&e.people)) {
        people_rename(&e, &plan, match.name);
    }
}
