#include "node/gov/view/people/view_logouts.h"

#include "node/gov/view/people/view_people.h"
#include "node/gov/view/view_i.h"
#include "raft/state/people/fsm_person.h"
#include "raft/state/people/fsm_scim.h"
#include "raft/state/people/people.h"

/* All is in one map, and the first byte of a key says what its value is. From
 * PERSON_LEVEL_ID on it has only the first three sorts, and view_people.c knows the rest. */
enum logouts_sort {
    LOGOUTS_TOKEN = 't',  /* It is the hash of an admin token. */
    LOGOUTS_NAME = 'n',   /* int64_t: the logout of a name. */
    LOGOUTS_FOLDED = 'f', /* int64_t: the latest logout of a name in any letter case. */
    LOGOUTS_DIGEST =
        'd',            /* int64_t: fsm_scim_logout_ms(). The empty name says that there are any. */
    LOGOUTS_LINK = 's', /* struct person_record of a subject. */
    LOGOUTS_ALIAS = 'a',   /* It is somebody's alias. */
    LOGOUTS_ALIASES = 'p', /* struct logouts_alias: those of a person. */
    LOGOUTS_MERGES = 'm',  /* Without a name: the feature level lets names merge, */
    LOGOUTS_LEARNS = 'l',  /* and the state has room for more. */
};

struct logouts_alias {
    struct slice name;
    const struct logouts_alias *next;
};

struct logouts_key {
    char bytes[1 + NAME_BYTES_MAX];
};

static struct slice logouts_key(struct logouts_key *k, enum logouts_sort sort, struct slice name)
{
    size_t n = name.n < NAME_BYTES_MAX ? name.n : NAME_BYTES_MAX;

    k->bytes[0] = (char)sort;
    memcpy(k->bytes + 1, name.p, n);
    return slice_of(k->bytes, 1 + n);
}

static void *logouts_get(const struct view_table *t, enum logouts_sort sort, struct slice name)
{
    struct logouts_key k;

    return strmap_get(&t->map, logouts_key(&k, sort, name));
}

static void *logouts_put(struct view_table *t, enum logouts_sort sort, struct slice name,
                         void *value)
{
    struct logouts_key k;

    return strmap_put(&t->map, logouts_key(&k, sort, name), value);
}

/* --- building --- */

static void logouts_add_logout(struct view_table *t, enum logouts_sort sort, struct slice name,
                               int64_t ms)
{
    const int64_t *old = logouts_get(t, sort, name);

    if (old == NULL || *old < ms) {
        (void)logouts_put(t, sort, name, arena_dup(&t->arena, &ms, sizeof ms));
    }
}

static void logouts_add_record(struct view_table *t, const struct person_record *r)
{
    struct person_record link = {.verified = r->verified, .issued_ms = r->issued_ms};
    struct logouts_alias *alias;

    if (r->is_link) {
        link.person = arena_slice(&t->arena, r->person);
        (void)logouts_put(t, LOGOUTS_LINK, r->name, arena_dup(&t->arena, &link, sizeof link));
        return;
    }
    alias = arena_alloc(&t->arena, sizeof *alias);
    alias->name = arena_slice(&t->arena, r->name);
    alias->next = logouts_put(t, LOGOUTS_ALIASES, r->person, alias);
    (void)logouts_put(t, LOGOUTS_ALIAS, r->name, alias);
}

bool view_has_token(const struct view *v, const uint8_t hash[32])
{
    return logouts_get(v->logouts, LOGOUTS_TOKEN, slice_of((const char *)hash, 32)) != NULL;
}

struct view_table *view_build_logouts(const struct fsm *f, uint64_t stamp)
{
    struct view_table *t = view_table_new(stamp);
    size_t n_records = 0;
    int64_t ms;

    for (struct token_view at = {.role = TOKEN_LOGOUT}; fsm_token_logout_next(f, &at);) {
        logouts_add_logout(t, LOGOUTS_NAME, at.name, at.expires_ms);
        logouts_add_logout(t, LOGOUTS_FOLDED, person_fold(at.name, &t->arena), at.expires_ms);
    }
    for (struct token_view at = {0}; fsm_token_next(f, &at);) {
        (void)logouts_put(t, LOGOUTS_TOKEN, slice_of((const char *)at.hash, sizeof at.hash), t);
    }
    if (view_people_add(t, f)) {
        return t;
    }
    for (struct slice digest = SLICE(""); fsm_scim_logout_next(f, &digest, &ms);) {
        logouts_add_logout(t, LOGOUTS_DIGEST, digest, ms);
        logouts_add_logout(t, LOGOUTS_DIGEST, SLICE(""), 0);
    }
    for (struct person_record r = {0}; fsm_person_next(people_of(f).records, &r); n_records++) {
        logouts_add_record(t, &r);
    }
    if (fsm_level(f) >= CMD_LEVEL_PERSON) {
        (void)logouts_put(t, LOGOUTS_MERGES, SLICE(""), t);
    }
    if (fsm_level(f) >= CMD_LEVEL_PERSON && n_records < PERSON_RECORDS_MAX) {
        (void)logouts_put(t, LOGOUTS_LEARNS, SLICE(""), t);
    }
    return t;
}

/* --- asking --- */

static void logouts_consider(const struct view_table *t, enum logouts_sort sort, struct slice name,
                             struct view_person *p)
{
    const int64_t *ms = name.n > 0 ? logouts_get(t, sort, name) : NULL;

    p->logout_ms = ms != NULL && *ms > p->logout_ms ? *ms : p->logout_ms;
}

static void logouts_consider_scim(const struct view_table *t, struct slice subject_name,
                                  struct view_person *p)
{
    char digest[SCIM_DIGEST_BYTES];

    logouts_consider(t, LOGOUTS_DIGEST, fsm_scim_digest(p->name, digest), p);
    logouts_consider(t, LOGOUTS_DIGEST, fsm_scim_digest(subject_name, digest), p);
    for (size_t i = 0; i < p->n_aliases; i++) {
        logouts_consider(t, LOGOUTS_DIGEST, fsm_scim_digest(p->aliases[i], digest), p);
    }
    p->is_locked_out = p->logout_ms == SCIM_LOCKED_OUT;
    p->refusal = VIEW_LOCKED_OUT;
}

/* Returns false if @name is not new. */
static bool logouts_add_alias(struct view_person *p, struct slice name, struct arena *a)
{
    bool is_new = name.n > 0 && !slice_eq(name, p->name);

    for (size_t i = 0; i < p->n_aliases && is_new; i++) {
        is_new = !slice_eq(p->aliases[i], name);
    }
    if (is_new) {
        p->aliases[p->n_aliases++] = arena_slice(a, name);
    }
    return is_new;
}

/* Returns the person's address, or "" if none is known. A link from a token without
 * `email_verified` is followed only by a token that has no name of its own. */
static struct slice logouts_address(const struct person_claims *c, const struct person_record *link)
{
    return c->address.n > 0                                 ? c->address
           : link != NULL && (link->verified || c->is_bare) ? link->person
                                                            : c->login;
}

static void logouts_add_known(const struct view_table *t, struct arena *a, struct view_person *p)
{
    const struct logouts_alias *known = logouts_get(t, LOGOUTS_ALIASES, p->name);

    for (; known != NULL && p->n_aliases < VIEW_ALIASES_MAX; known = known->next) {
        (void)logouts_add_alias(p, known->name, a);
    }
}

void view_person_named(const struct view *v, struct slice name, struct arena *a,
                       struct view_person *ret)
{
    if (view_people_have_ids(v)) {
        view_people_named(v, name, a, ret);
        return;
    }
    *ret = (struct view_person){.name = arena_slice(a, name)};
    logouts_add_known(v->logouts, a, ret);
}

static void logouts_gather_aliases(const struct view_table *t, const struct person_claims *c,
                                   struct arena *a, struct view_person *p)
{
    const struct slice own[CMD_PERSON_ALIASES] = {c->name, c->subject_name, c->login};

    logouts_add_known(t, a, p);
    for (size_t i = 0; i < CMD_PERSON_ALIASES; i++) {
        bool is_news = logouts_add_alias(p, own[i], a) && p->n_aliases <= VIEW_ALIASES_MAX &&
                       logouts_get(t, LOGOUTS_ALIAS, own[i]) == NULL;
        p->news.aliases[i] = is_news ? own[i] : SLICE("");
        p->has_news = p->has_news || is_news;
    }
}

/* Below PERSON_LEVEL_ID, all nodes must name a person as version 0.4.0 does. */
static void logouts_find_by_alias(const struct view_table *t, const struct person_claims *claims,
                                  struct arena *a, struct view_person *ret)
{
    const struct person_record *link = logouts_get(t, LOGOUTS_LINK, claims->subject);
    struct slice address = logouts_address(claims, link);

    *ret = (struct view_person){.name = claims->name};
    if (address.n > 0 && logouts_get(t, LOGOUTS_MERGES, SLICE("")) != NULL) {
        ret->name = arena_slice(a, address);
        ret->news = (struct cmd_person){.name = ret->name,
                                        .subject = SLICE(""),
                                        .verified = claims->verified,
                                        .issued_ms = claims->issued_ms};
        if (claims->address.n > 0 && claims->subject.n > 0 &&
            (link == NULL || fsm_person_replaces(&ret->news, link))) {
            ret->news.subject = claims->subject;
            ret->has_news = true;
        }
        logouts_gather_aliases(t, claims, a, ret);
        ret->has_news = ret->has_news && logouts_get(t, LOGOUTS_LEARNS, SLICE("")) != NULL;
    }
    logouts_consider(t, LOGOUTS_NAME, claims->name, ret);
    logouts_consider(t, LOGOUTS_NAME, claims->subject_name, ret);
    logouts_consider(t, LOGOUTS_FOLDED, address, ret);
    for (size_t i = 0; i < ret->n_aliases; i++) {
        logouts_consider(t, LOGOUTS_NAME, ret->aliases[i], ret);
    }
    if (logouts_get(t, LOGOUTS_DIGEST, SLICE("")) != NULL) {
        logouts_consider_scim(t, claims->subject_name, ret);
    }
}

void view_person(const struct view *v, const struct person_claims *claims, struct arena *a,
                 struct view_person *ret)
{
    const struct view_table *t = v->logouts;
    bool heeds_hints = false;

    if (!view_people_have_ids(v)) {
        logouts_find_by_alias(t, claims, a, ret);
        return;
    }
    if (claims->issued_ms > 0) {
        heeds_hints = !view_people_identify(v, claims, a, ret);
    } else {
        view_people_named(v, claims->name, a, ret);
        view_people_check(v, ret);
    }
    if (t->map.n_live == 0) {
        return;
    }
    logouts_consider(t, LOGOUTS_NAME, ret->name, ret);
    logouts_consider(t, LOGOUTS_NAME, claims->subject_name, ret);
    logouts_consider(t, LOGOUTS_FOLDED, ret->name, ret);
    for (size_t i = 0; i < ret->n_aliases; i++) {
        logouts_consider(t, LOGOUTS_NAME, ret->aliases[i], ret);
    }
    for (size_t i = 0; i < PERSON_HINTS && heeds_hints; i++) {
        logouts_consider(t, LOGOUTS_FOLDED, person_fold(claims->hints[i], a), ret);
    }
}
