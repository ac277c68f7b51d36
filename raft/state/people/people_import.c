/* Turns the links and aliases of the earlier levels (fsm_person.h), and the provisioned users, into
 * people. Everybody keeps their name, their credentials and their lockout. */
#include "raft/state/people/fsm_person.h"
#include "raft/state/people/people_i.h"

static uint64_t import_new_person(struct people_edit *e)
{
    struct person who = {.has_subject = true};

    people_put_person(e, &who);
    return who.id;
}

/* Returns the holder of @address, who is @otherwise or a new person if there is none. */
static uint64_t import_address(struct people_edit *e, struct slice address, uint64_t otherwise)
{
    struct people_name n;

    if (!people_name_get(&e->people, address, &n)) {
        people_hold(e, address, otherwise != 0 ? otherwise : import_new_person(e), true);
        (void)people_name_get(&e->people, address, &n);
        n.is_used = true;
        n.former_ms = otherwise != 0 ? e->fsm->s.now_ms : 0;
        people_put_name(e, address, &n);
    }
    return n.holder;
}

static void import_link(struct people_edit *e, const struct person_record *r)
{
    struct people_link link;

    if (!people_link_get(&e->people, r->name, &link)) {
        link = (struct people_link){import_address(e, r->person, 0), r->person, r->verified,
                                    r->issued_ms < FSM_TIME_MS_MAX ? r->issued_ms : 0};
        link.issued_ms = link.issued_ms > 0 ? link.issued_ms : 0;
        people_put_link(e, r->name, &link);
    }
}

/* Returns the subject whose name @alias is, or "". That of an additional issuer has its host. */
static struct slice import_subject_of(const struct people *p, struct slice alias,
                                      struct people_link *ret)
{
    struct slice subject = alias;

    if (people_link_get(p, subject, ret)) {
        return subject;
    }
    while (subject.n > 0 && alias.p[--subject.n] != '@') {
    }
    return people_link_get(p, subject, ret) ? subject : SLICE("");
}

/* A leaver's subject was an alias of their address, and so locked out its next holder. */
static bool import_has_lost(const struct people *p, struct slice alias, struct slice address)
{
    const struct scim_owner owner = fsm_scim_owner(p->provisioned, address);

    return owner.is_active && owner.claim == SCIM_CLAIM_PRIMARY &&
           fsm_scim_lockout_ms(p->provisioned, alias) == SCIM_LOCKED_OUT;
}

/* Returns whether the alias now counts under its address. */
static bool import_alias(struct people_edit *e, const struct person_record *r)
{
    struct people_link link;
    const struct slice subject = import_subject_of(&e->people, r->name, &link);
    uint64_t holder = link.person, user;

    if (subject.n > 0 && import_has_lost(&e->people, r->name, link.address)) {
        holder = import_new_person(e);
        people_put_link(e, subject, &(struct people_link){holder, SLICE(""), false, 0});
    } else if (subject.n == 0 && import_has_lost(&e->people, r->name, r->person)) {
        return false;
    }
    user = import_address(e, r->person, holder);
    people_hold(e, r->name, holder != 0 ? holder : user,
                subject.n > 0 || slice_ieq(r->name, r->person));
    return people_id_of(&e->people, r->name) == people_id_of(&e->people, r->person) &&
           people_count_under(e, r->name, r->person);
}

static void import_user(struct people_edit *e, const struct scim_record *r)
{
    struct people_claim claims[SCIM_NAMES_MAX];
    struct person who;

    for (size_t i = 0; i < r->n_names; i++) {
        claims[i] = (struct people_claim){.name = r->names[i].text};
    }
    people_provision(e, r, claims, r->n_names, &who);
    who.has_left = !r->is_active;
    who.ended_ms = who.has_left ? r->changed_ms : 0;
    for (size_t i = 0; i < r->n_names; i++) { /* The sessions before a lockout stay ended. */
        const int64_t ms = fsm_scim_lockout_ms(e->people.provisioned, r->names[i].text);
        if (ms != SCIM_LOCKED_OUT && ms - LOGOUT_SPAN_MS > who.ended_ms) {
            who.ended_ms = ms - LOGOUT_SPAN_MS;
        }
    }
    people_put_person(e, &who);
}

/* Any name that was locked out has locked out its whole person. */
static void import_lockout(struct people_edit *e, struct slice name)
{
    const int64_t ms = fsm_scim_lockout_ms(e->people.provisioned, name);
    struct person who, leaver;
    struct scim_owner owner;

    if (!people_holder(&e->people, name, &who) || who.is_provisioned) {
        return;
    }
    owner = fsm_scim_owner(e->people.provisioned, name);
    if (ms != SCIM_LOCKED_OUT) {
        who.is_matched = who.is_matched || owner.is_active;
        who.ended_ms = ms - LOGOUT_SPAN_MS > who.ended_ms ? ms - LOGOUT_SPAN_MS : who.ended_ms;
    } else {
        (void)people_of_user(&e->people, slice_str(owner.id), &leaver);
        who.follows = leaver.id;
        who.is_provisioned = who.has_left = leaver.id == 0; /* The user has been deleted. */
        who.ended_ms = e->fsm->s.now_ms;
    }
    people_put_person(e, &who);
    if (owner.is_active && people_of_user(&e->people, slice_str(owner.id), &who)) {
        who.is_matched = true;
        people_put_person(e, &who);
    }
}

void people_begin(struct fsm *f)
{
    struct people_edit e = people_edit_of(f, NULL);
    struct table old = f->tables[FSM_T_PERSON];
    struct people_key k, at = {.n = 0};
    struct slice name;

    table_init(&f->tables[FSM_T_PERSON], old.type);
    people_put_number(&e, people_key(&k, PEOPLE_COUNTER, SLICE("")), 0);
    for (struct person_record r = {0}; fsm_person_next(&old, &r);) {
        if (r.is_link) {
            import_link(&e, &r);
        }
    }
    /* Subjects go first, because they show whose a former address was. */
    for (int pass = 0; pass < 2; pass++) {
        for (struct person_record r = {0}; fsm_person_next(&old, &r);) {
            struct people_link link;
            if (!r.is_link && (import_subject_of(&e.people, r.name, &link).n == 0) == pass) {
                (void)import_alias(&e, &r);
            }
        }
    }
    table_deinit(&old);
    for (struct scim_record r = {0}; fsm_scim_next(f, SLICE(""), &r);) {
        import_user(&e, &r);
    }
    while (e.people.provisioned->n > 0 &&
           people_next(&e.people, people_key(&k, PEOPLE_NAME, SLICE("")), &at, &name)) {
        import_lockout(&e, name);
    }
}

/* Links are left to the person's next request, which has the whole token. */
void people_import_late(struct fsm *f, const struct cmd_person *p)
{
    struct people_edit e = people_edit_of(f, NULL);

    for (size_t i = 0; i < CMD_PERSON_ALIASES; i++) {
        const struct person_record r = {.name = p->aliases[i], .person = p->name};
        struct people_link link;

        if (r.name.n > 0 && people_id_of(&e.people, r.name) == 0 &&
            e.people.records->n < PERSON_RECORDS_MAX &&
            import_subject_of(&e.people, r.name, &link).n == 0 && import_alias(&e, &r)) {
            fsm_each_merge_user(f, r.name, p->name);
        }
    }
}
