/* Chooses a person's current name, and makes all their other names and accounts count under it. */
#include "raft/state/each/ledger_merge.h"
#include "raft/state/levels/fsm_compatibility.h"
#include "raft/state/levels/fsm_transition.h"
#include "raft/state/people/people_i.h"

#define RENAME_WORK 32 /* Of one person, apart from the budgets in which they may have accounts. */

/* The name with the highest sum becomes the current one. */
enum rename_rank {
    RENAME_HELD = 1,
    RENAME_USED = 2,
    RENAME_HAS_OTHERS = 4,
    RENAME_NOT_FORMER = 8,
    RENAME_CURRENT = 16,
    RENAME_LATEST = 32,
    RENAME_PROVISIONED = 64,
    RENAME_PROVISIONED_USED = 128 /* Balances and files are under the address that logins use. */
};

struct rename {
    const struct people *people;
    struct arena *arena;
    const struct people_plan *plan;
    struct slice addresses[SCIM_NAMES_MAX]; /* The primary ones of the provisioned user. */
    size_t n_addresses;
    struct slice best;
    unsigned rank;
};

bool people_name_next(const struct people *p, uint64_t id, struct people_key *at, struct slice *ret)
{
    struct people_key prefix;

    return people_next(p, people_key_of_member(&prefix, id, PEOPLE_NAME, SLICE("")), at, ret);
}

/* --- choosing --- */

/* Whether @name is the person's, or nobody else holds or claims it. */
static bool rename_may_hold(const struct rename *r, struct slice name)
{
    const struct people_plan *plan = r->plan;
    const uint64_t holder = people_id_of(r->people, name);
    struct person owner;

    if (people_owner(r->people, name, &owner) && owner.id != plan->person.id) {
        return false;
    }
    return holder == 0 || holder == plan->person.id || holder == plan->merged[0] ||
           holder == plan->merged[1] || slice_eq(name, plan->match.name);
}

static void rename_add_address(struct rename *r, const struct scim_record *user, struct slice text)
{
    char room[NAME_BYTES_MAX];
    struct person owner;

    for (const struct scim_name *n = user->names; n < user->names + user->n_names; n++) {
        if (n->claim == SCIM_CLAIM_PRIMARY && slice_ieq(n->text, text) &&
            text.n <= NAME_BYTES_MAX && slice_find(text, '@') < text.n &&
            r->n_addresses < ARRAY_LEN(r->addresses) && rename_may_hold(r, n->text) &&
            rename_may_hold(r, people_fold(text, room)) &&
            (people_owner(r->people, text, &owner) || people_id_of(r->people, text) != 0)) {
            r->addresses[r->n_addresses++] = n->text;
            return;
        }
    }
}

/* The record's names do not tell an address from ID@ISSUER-HOST, but its attributes do. */
static void rename_find_addresses(struct rename *r)
{
    struct scim_record user;
    yyjson_doc *doc = NULL;
    yyjson_val *email;
    size_t i, n;

    if (!people_user_record(r->people, &r->plan->person, &user) || !user.is_active) {
        return;
    }
    (void)json_parse(user.json, &doc, NULL);
    yyjson_arr_foreach(yyjson_obj_get(yyjson_doc_get_root(doc), "emails"), i, n, email)
    {
        rename_add_address(r, &user, json_slice(yyjson_obj_get(email, "value")));
    }
    yyjson_doc_free(doc);
    rename_add_address(r, &user, user.names[0].text);
}

static void rename_consider(struct rename *r, struct slice name, unsigned rank)
{
    struct people_name n;
    const bool is_held = people_name_get(r->people, name, &n);

    if (rank == RENAME_PROVISIONED && (n.is_used || slice_eq(name, r->plan->match.name))) {
        rank = RENAME_PROVISIONED_USED;
    }
    rank += RENAME_HELD * (unsigned)is_held + RENAME_USED * (unsigned)n.is_used +
            RENAME_HAS_OTHERS * (unsigned)(n.others.n > 0) +
            RENAME_NOT_FORMER * (unsigned)(n.former_ms == 0) +
            RENAME_CURRENT * (unsigned)(n.user.n == 0);
    if (name.n > 0 && (rank > r->rank || r->best.n == 0)) {
        r->best = arena_slice(r->arena, name);
        r->rank = rank;
    }
}

struct slice people_choose_name(const struct people *p, const struct people_plan *plan,
                                bool is_latest, struct arena *a)
{
    const uint64_t ids[] = {plan->person.id, plan->merged[0], plan->merged[1]};
    struct rename r = {.people = p, .arena = a, .plan = plan, .best = SLICE("")};
    struct slice name;

    rename_find_addresses(&r);
    for (size_t i = 0; i < r.n_addresses; i++) {
        rename_consider(&r, r.addresses[i], RENAME_PROVISIONED);
    }
    for (size_t i = 0; i < ARRAY_LEN(ids); i++) {
        for (struct people_key at = {.n = 0}; people_name_next(p, ids[i], &at, &name);) {
            rename_consider(&r, name, 0);
        }
    }
    rename_consider(&r, plan->match.name, is_latest ? RENAME_LATEST : 0);
    return r.best;
}

/* --- renaming --- */

/* Every spelling of an address must lead to its holder, also beyond ASCII. */
static void rename_hold_address(struct people_edit *e, const struct rename *r, struct slice address)
{
    char room[NAME_BYTES_MAX];
    const struct slice folded = people_fold(address, room);

    people_hold(e, address, r->plan->person.id, true);
    if (rename_may_hold(r, folded)) {
        people_hold(e, folded, r->plan->person.id, true);
    }
}

struct rename_other {
    struct slice name;
    int64_t weight;
};

/* A record lists only so many other names. The latest former addresses matter most. */
static void rename_keep_other(struct rename_other kept[PEOPLE_OTHERS_MAX], struct slice name,
                              const struct people_name *n)
{
    struct rename_other other = {name, 1 + n->former_ms + 2 * n->is_used + n->is_proven};

    for (size_t i = 0; i < PEOPLE_OTHERS_MAX; i++) {
        if (other.weight > kept[i].weight) {
            const struct rename_other less = kept[i];

            kept[i] = other;
            other = less;
        }
    }
}

/* Until @name was recorded, keys and headers counted under its lower-case form. */
static bool rename_merge(struct people_edit *e, struct slice name, struct slice current)
{
    char room[NAME_BYTES_MAX];
    const struct slice folded = people_fold(name, room);
    const bool has_merged =
        people_id_of(&e->people, folded) == 0 && ledger_merge_user(e->fsm, folded, current);

    return (!slice_eq(name, current) && ledger_merge_user(e->fsm, name, current)) || has_merged;
}

/* Returns whether accounts have been merged. */
static bool rename_apply(struct people_edit *e, const struct people_plan *plan,
                         struct slice current)
{
    struct rename r = {.people = &e->people, .plan = plan};
    struct rename_other kept[PEOPLE_OTHERS_MAX] = {{.weight = 0}};
    bool has_merged = false;
    struct people_name n;
    struct slice name;
    struct buf others;

    rename_find_addresses(&r);
    for (size_t i = 0; i < r.n_addresses; i++) {
        rename_hold_address(e, &r, r.addresses[i]);
    }
    if (plan->match.is_address) {
        rename_hold_address(e, &r, plan->match.name);
    }
    if (current.n == 0 || people_id_of(&e->people, current) != plan->person.id) {
        return false;
    }
    for (struct people_key at = {.n = 0};
         people_name_next(&e->people, plan->person.id, &at, &name);) {
        has_merged = rename_merge(e, name, current) || has_merged;
        if (!slice_eq(name, current) && people_name_get(&e->people, name, &n)) {
            rename_keep_other(kept, arena_slice(e->arena, name), &n);
            n.user = current;
            n.others = SLICE("");
            people_put_name(e, name, &n);
        }
    }
    buf_init(&others, PEOPLE_OTHERS_MAX * (size_t)(NAME_BYTES_MAX + 2));
    for (size_t i = 0; i < PEOPLE_OTHERS_MAX && kept[i].weight > 0; i++) {
        record_add_text(&others, kept[i].name);
    }
    (void)people_name_get(&e->people, current, &n);
    n.user = SLICE("");
    n.others = buf_slice(&others);
    people_put_name(e, current, &n);
    buf_deinit(&others);
    return has_merged;
}

void people_rename(struct people_edit *e, const struct people_plan *plan, struct slice current)
{
    if (rename_apply(e, plan, current)) {
        fsm_child_follow_mergers(e->fsm);
    }
}

void people_update_name(struct people_edit *e, uint64_t id)
{
    struct people_plan plan = {.match.name = SLICE("")};

    if (people_have_one_name(&e->people) && people_get(&e->people, id, &plan.person)) {
        people_rename(e, &plan, people_choose_name(&e->people, &plan, false, e->arena));
    }
}

/* --- the compatibility level --- */

/* Renames the person of the subject or provisioned user @id. */
static void rename_one(struct people_edit *e, enum people_sort sort, struct slice id)
{
    const struct people *p = &e->people;
    struct people_plan plan = {.match.name = SLICE("")};
    struct people_link link;
    struct people_name n;

    if (sort == PEOPLE_USER) {
        (void)people_of_user(p, id, &plan.person);
    } else if (people_link_get(p, id, &link) && people_get(p, link.person, &plan.person) &&
               people_name_get(p, link.address, &n) && n.former_ms == 0 &&
               people_id_of(p, link.address) == plan.person.id) {
        plan.match.name = arena_slice(e->arena, link.address);
        plan.match.is_address = true;
    }
    (void)rename_apply(e, &plan, people_choose_name(p, &plan, true, e->arena));
}

/* Subjects go first, because they show which of a person's names is their address. */
bool people_rename_some(struct fsm *f, struct transition_walk *w)
{
    struct people_edit e = people_edit_of(f, NULL);
    struct people_key prefix, at = {.n = w->place.n < sizeof at.bytes ? w->place.n : 0};
    enum people_sort sort = at.n > 0 && w->place.p[0] == PEOPLE_USER ? PEOPLE_USER : PEOPLE_SUBJECT;
    struct slice id;

    memcpy(at.bytes, w->place.p, at.n);
    while (w->work > 0) {
        if (people_next(&e.people, people_key(&prefix, sort, SLICE("")), &at, &id)) {
            rename_one(&e, sort, id);
            w->place = arena_slice(e.arena, slice_of(at.bytes, at.n));
            w->work -= RENAME_WORK + 4 * (int64_t)f->tables[FSM_X_EACH].n;
        } else if (sort == PEOPLE_SUBJECT) {
            sort = PEOPLE_USER;
            at.n = 0;
        } else {
            people_put(&e, people_key(&prefix, PEOPLE_ONE_NAME, SLICE("")), SLICE(""));
            fsm_transition_add(f, TRANSITION_CHILDREN);
            return true;
        }
    }
    return false;
}

bool people_are_renaming(const struct people *p)
{
    struct people_key k;
    const struct table_rec *rec = table_get(p->records, people_key(&k, PEOPLE_ONE_NAME, SLICE("")));

    return rec != NULL && table_value(rec).n > 0;
}

void people_follow_compatibility(struct fsm *f)
{
    struct people_edit e = people_edit_of(f, NULL);
    const bool is_on = fsm_is_corrected(f, CORRECTION_ONE_USER);
    struct people_key k;

    if (is_on == people_have_one_name(&e.people)) {
        return;
    }
    if (is_on) {
        people_put(&e, people_key(&k, PEOPLE_ONE_NAME, SLICE("")), SLICE(PEOPLE_RENAMING));
        fsm_transition_add(f, TRANSITION_PEOPLE);
        fsm_transition_add(f, TRANSITION_ACCOUNTS);
        fsm_transition_run(f, TRANSITION_PEOPLE, TRANSITION_N_ - 1);
    } else {
        people_remove(&e, people_key(&k, PEOPLE_ONE_NAME, SLICE("")));
        fsm_transition_cancel(f, TRANSITION_PEOPLE);
        fsm_transition_cancel(f, TRANSITION_ACCOUNTS);
        ledger_merge_lower(f);
    }
}
