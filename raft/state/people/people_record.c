/* Reads and writes the records about people, and answers questions about a name. */
#include "base/check.h"
#include "raft/state/people/people_i.h"
#include "raft/state/people/provenance.h"

#define PEOPLE_VALUE_BYTES_MAX 4096
#define PEOPLE_ID_BYTES        8

struct people people_of(const struct fsm *f)
{
    return (struct people){&f->tables[FSM_T_PERSON], &f->tables[FSM_T_SCIM]};
}

bool people_have_ids(const struct people *p)
{
    struct people_key k;

    return table_get(p->records, people_key(&k, PEOPLE_COUNTER, SLICE(""))) != NULL;
}

bool people_have_one_name(const struct people *p)
{
    struct people_key k;

    return table_get(p->records, people_key(&k, PEOPLE_ONE_NAME, SLICE(""))) != NULL;
}

/* --- keys --- */

static struct slice people_key_add(struct people_key *k, struct slice more)
{
    const size_t n = more.n < SCIM_NAME_BYTES_MAX ? more.n : SCIM_NAME_BYTES_MAX;

    ASSERT(n <= sizeof k->bytes - k->n);
    if (n > 0) {
        memcpy(k->bytes + k->n, more.p, n);
    }
    k->n += n;
    return slice_of(k->bytes, k->n);
}

static struct slice people_key_add_id(struct people_key *k, uint64_t id)
{
    const uint64_t bytes = htobe64(id);

    return people_key_add(k, slice_of((const char *)&bytes, sizeof bytes));
}

struct slice people_key(struct people_key *k, enum people_sort sort, struct slice text)
{
    k->bytes[0] = (char)sort;
    k->n = 1;
    return people_key_add(k, text);
}

struct slice people_key_of_id(struct people_key *k, enum people_sort sort, uint64_t id)
{
    (void)people_key(k, sort, SLICE(""));
    return people_key_add_id(k, id);
}

struct slice people_key_of_member(struct people_key *k, uint64_t id, enum people_sort sort,
                                  struct slice text)
{
    (void)people_key_of_id(k, PEOPLE_MEMBER, id);
    k->bytes[k->n++] = (char)sort;
    return people_key_add(k, text);
}

struct slice people_key_of_hint(struct people_key *k, struct slice hint, uint64_t id)
{
    hint.n = hint.n <= NAME_BYTES_MAX ? hint.n : NAME_BYTES_MAX + 1;
    k->bytes[0] = PEOPLE_HINT;
    k->bytes[1] = (char)hint.n;
    k->n = 2 + people_fold(hint, k->bytes + 2).n;
    return id != 0 ? people_key_add_id(k, id) : slice_of(k->bytes, k->n);
}

bool people_next(const struct people *p, struct slice prefix, struct people_key *at,
                 struct slice *ret_rest)
{
    const struct table_rec *rec =
        table_next(p->records, at->n > 0 ? slice_of(at->bytes, at->n) : prefix, false);

    if (rec == NULL || !slice_starts(table_key(rec), prefix)) {
        return false;
    }
    at->n = table_key(rec).n;
    memcpy(at->bytes, table_key(rec).p, at->n);
    *ret_rest = slice_of(at->bytes + prefix.n, at->n - prefix.n);
    return true;
}

uint64_t people_id_in(struct slice bytes)
{
    return record_from_key_u64(&(struct record_reader){bytes, false});
}

/* --- formats --- */

static struct slice people_read_text(struct record_reader *r)
{
    const struct slice text = record_text(r);

    r->bad = r->bad || text.n > NAME_BYTES_MAX;
    return text;
}

static int64_t people_read_time(struct record_reader *r)
{
    const int64_t ms = record_i64(r);

    r->bad = r->bad || ms < 0 || ms > INT64_MAX / 2;
    return ms;
}

static void people_read_fixed(struct record_reader *r, char *out, size_t n)
{
    const struct slice bytes = record_bytes(r, n);

    memcpy(out, bytes.p, bytes.n);
}

static int people_read_person(struct slice value, struct person *ret)
{
    struct record_reader r = {value, false};

    ret->merged_into = record_var(&r);
    ret->follows = record_var(&r);
    ret->ended_ms = people_read_time(&r);
    ret->is_provisioned = record_bool(&r);
    ret->has_left = record_bool(&r);
    ret->is_ended = record_bool(&r);
    ret->has_subject = record_bool(&r);
    ret->is_matched = record_bool(&r);
    ret->has_stable_subject = record_bool(&r);
    ret->has_stable_account = record_bool(&r);
    ret->has_external_id = record_bool(&r);
    ret->n_unproven = record_u8(&r);
    people_read_fixed(&r, ret->scim_id, sizeof ret->scim_id);
    people_read_fixed(&r, ret->external_id, sizeof ret->external_id);
    return record_end(&r);
}

static int people_read_name(struct slice value, struct people_name *ret)
{
    struct record_reader r = {value, false};

    ret->holder = record_var(&r);
    ret->is_proven = record_bool(&r);
    ret->is_used = record_bool(&r);
    ret->former_ms = people_read_time(&r);
    ret->user = people_read_text(&r);
    ret->others = r.rest;
    for (size_t i = 0; i < PEOPLE_OTHERS_MAX && r.rest.n > 0; i++) {
        (void)people_read_text(&r);
    }
    return record_end(&r);
}

static int people_read_link(struct slice value, struct people_link *ret)
{
    struct record_reader r = {value, false};

    ret->person = record_var(&r);
    ret->address = people_read_text(&r);
    ret->verified = record_bool(&r);
    ret->issued_ms = people_read_time(&r);
    return record_end(&r);
}

int people_bind(struct slice key, struct slice value)
{
    if (key.n == 0 || key.n > NAME_BYTES_MAX + 2 + PEOPLE_ID_BYTES) {
        return Q_EPROTO;
    }
    switch ((enum people_sort)key.p[0]) {
    case PEOPLE_PERSON:
        return people_read_person(value, &(struct person){.id = 0});
    case PEOPLE_NAME:
        return people_read_name(value, &(struct people_name){.holder = 0});
    case PEOPLE_SUBJECT:
        return people_read_link(value, &(struct people_link){.person = 0});
    case PEOPLE_KEY:
    case PEOPLE_TOKEN:
        return provenance_read(value, &(struct provenance){.at_ms = 0});
    case PEOPLE_COUNTER:
    case PEOPLE_ACCOUNT:
    case PEOPLE_SINCE:
    case PEOPLE_USER:
    case PEOPLE_DELETED:
        return value.n == 8 && (uint8_t)value.p[7] < 0x40 ? 0 : Q_EPROTO;
    case PEOPLE_ONE_NAME:
        return value.n == 0 || slice_eq(value, SLICE(PEOPLE_RENAMING)) ? 0 : Q_EPROTO;
    case PEOPLE_HINT:
    case PEOPLE_MEMBER:
        return value.n == 0 ? 0 : Q_EPROTO;
    }
    return Q_EPROTO;
}

struct slice people_token_encode(const struct people_token *t, struct arena *a)
{
    const struct slice texts[] = {t->name,    t->address,      t->login,
                                  t->subject, t->subject_name, t->account};
    const bool flags[] = {t->verified, t->is_bare, t->is_home, t->has_tenant, t->is_apart};
    struct slice bytes;
    struct buf b;

    buf_init(&b, CMD_PERSON_TOKEN_BYTES_MAX);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        record_add_text(&b, texts[i]);
    }
    for (size_t i = 0; i < PEOPLE_HINTS_MAX; i++) {
        record_add_text(&b, t->hints[i]);
    }
    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        buf_add_u8(&b, flags[i]);
    }
    buf_add_u64le(&b, (uint64_t)t->issued_ms);
    ASSERT(!b.full);
    bytes = arena_slice(a, buf_slice(&b));
    buf_deinit(&b);
    return bytes;
}

int people_token_decode(struct slice bytes, struct people_token *ret)
{
    struct slice *texts[] = {&ret->name,    &ret->address,      &ret->login,
                             &ret->subject, &ret->subject_name, &ret->account};
    bool *flags[] = {&ret->verified, &ret->is_bare, &ret->is_home, &ret->has_tenant,
                     &ret->is_apart};
    struct record_reader r = {bytes, false};

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        *texts[i] = people_read_text(&r);
    }
    for (size_t i = 0; i < PEOPLE_HINTS_MAX; i++) {
        ret->hints[i] = people_read_text(&r);
    }
    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        *flags[i] = record_bool(&r);
    }
    ret->issued_ms = people_read_time(&r);
    return ret->name.n == 0 ? Q_EPROTO : record_end(&r);
}

/* --- reading --- */

uint64_t people_number(const struct people *p, struct slice key)
{
    const struct table_rec *rec = table_get(p->records, key);

    return rec != NULL ? record_u64(&(struct record_reader){table_value(rec), false}) : 0;
}

bool people_get(const struct people *p, uint64_t id, struct person *ret)
{
    struct people_key k;

    for (size_t hops = 0; id != 0 && hops < p->records->n; hops++) {
        const struct table_rec *rec =
            table_get(p->records, people_key_of_id(&k, PEOPLE_PERSON, id));

        if (rec == NULL || people_read_person(table_value(rec), ret) != 0) {
            break;
        }
        ret->id = id;
        id = ret->merged_into;
        if (id == 0) {
            return true;
        }
    }
    *ret = (struct person){.id = 0};
    return false;
}

bool people_name_get(const struct people *p, struct slice name, struct people_name *ret)
{
    struct people_key k;
    const struct table_rec *rec =
        name.n > 0 ? table_get(p->records, people_key(&k, PEOPLE_NAME, name)) : NULL;

    *ret = (struct people_name){.user = SLICE(""), .others = SLICE("")};
    return rec != NULL && people_read_name(table_value(rec), ret) == 0;
}

bool people_link_get(const struct people *p, struct slice subject, struct people_link *ret)
{
    struct people_key k;
    const struct table_rec *rec =
        subject.n > 0 ? table_get(p->records, people_key(&k, PEOPLE_SUBJECT, subject)) : NULL;

    *ret = (struct people_link){.address = SLICE("")};
    return rec != NULL && people_read_link(table_value(rec), ret) == 0;
}

/* Addresses are held in lower case, and an admin may write them in another. */
bool people_holder(const struct people *p, struct slice name, struct person *ret)
{
    char folded[NAME_BYTES_MAX];
    struct people_name n;

    if (!people_name_get(p, name, &n) && name.n <= sizeof folded) {
        for (size_t i = 0; i < name.n; i++) {
            folded[i] = (char)(name.p[i] >= 'A' && name.p[i] <= 'Z' ? name.p[i] | 0x20 : name.p[i]);
        }
        if (!slice_eq(slice_of(folded, name.n), name)) {
            (void)people_name_get(p, slice_of(folded, name.n), &n);
        }
    }
    return people_get(p, n.holder, ret);
}

bool people_of_user(const struct people *p, struct slice scim_id, struct person *ret)
{
    struct people_key k;

    return people_get(p, people_number(p, people_key(&k, PEOPLE_USER, scim_id)), ret);
}

/* A reused user has its id, but is no longer the leaver's. */
bool people_user_record(const struct people *p, const struct person *who, struct scim_record *ret)
{
    const struct slice id = slice_of(who->scim_id, SCIM_ID_CHARS);
    struct person user;

    return who->is_provisioned && people_of_user(p, id, &user) && user.id == who->id &&
           fsm_scim_find(p->provisioned, id, ret);
}

struct scim_owner people_claimant(const struct people *p, struct slice name)
{
    struct scim_owner o = fsm_scim_owner(p->provisioned, name);

    if (o.is_shared && people_have_one_name(p)) {
        fsm_scim_prefer_user_name(p->provisioned, name, &o);
    }
    return o;
}

bool people_owner(const struct people *p, struct slice name, struct person *ret)
{
    const struct scim_owner o = people_claimant(p, name);

    *ret = (struct person){.id = 0};
    return o.claim == SCIM_CLAIM_PRIMARY && !o.is_shared && people_of_user(p, slice_str(o.id), ret);
}

bool people_is_out(const struct people *p, const struct person *who, struct person *ret_leaver)
{
    struct person leaver = *who;

    if (!who->is_provisioned) {
        (void)people_get(p, who->follows, &leaver);
    }
    if (ret_leaver != NULL) {
        *ret_leaver = leaver;
    }
    return leaver.has_left;
}

/* --- names --- */

uint64_t people_id_of(const struct people *p, struct slice name)
{
    struct person holder;

    (void)people_holder(p, name, &holder);
    return holder.id;
}

struct slice people_user_of(const struct table *records, struct slice name)
{
    struct people_name n;

    return people_name_get(&(struct people){records, NULL}, name, &n) && n.user.n > 0 ? n.user
                                                                                      : name;
}

size_t people_others_of(const struct people *p, struct slice name,
                        struct slice ret[PEOPLE_OTHERS_MAX])
{
    struct people_name n;
    size_t count = 0;

    (void)people_name_get(p, name, &n);
    for (struct record_reader r = {n.others, false}; r.rest.n > 0;) {
        ret[count++] = record_text(&r);
    }
    return count;
}

int64_t people_since_ms(const struct people *p, struct slice name)
{
    char digest[SCIM_DIGEST_BYTES];
    struct people_key k;
    const struct table_rec *first =
        name.n > 0 ? table_next(p->records, people_key(&k, PEOPLE_SINCE, SLICE("")), false) : NULL;

    if (first == NULL || table_key(first).p[0] != PEOPLE_SINCE) { /* This saves the digest. */
        return 0;
    }
    return (int64_t)people_number(p, people_key(&k, PEOPLE_SINCE, fsm_scim_digest(name, digest)));
}

int64_t people_logout_ms(const struct people *p, struct slice name)
{
    struct person holder;
    int64_t own_ms, name_ms;

    if (people_holder(p, name, &holder) && people_is_out(p, &holder, NULL)) {
        return SCIM_LOCKED_OUT;
    }
    own_ms = holder.ended_ms > 0 ? holder.ended_ms + LOGOUT_SPAN_MS : 0;
    name_ms = holder.is_provisioned ? 0 : fsm_scim_lockout_ms(p->provisioned, name);
    return own_ms > name_ms ? own_ms : name_ms;
}

bool people_is_proven(const struct people *p, struct slice name)
{
    struct people_name n;

    return people_name_get(p, name, &n) && n.is_proven;
}

bool people_is_locked_out(const struct people *p, struct slice name)
{
    return name.n > 0 && people_logout_ms(p, name) == SCIM_LOCKED_OUT;
}

bool people_is_provisioned(const struct people *p, struct slice name)
{
    struct people_name n;
    struct person holder;
    struct scim_owner o;

    if (people_holder(p, name, &holder) && holder.is_provisioned) {
        return true;
    }
    o = fsm_scim_owner(p->provisioned, name);
    return o.is_active && o.claim != SCIM_CLAIM_FORMER &&
           (!people_name_get(p, name, &n) || n.is_proven);
}

bool people_unmatched_next(const struct people *p, struct people_unmatched *at)
{
    static const char sorts[] = {PEOPLE_NAME, PEOPLE_USER};
    const struct table_rec *rec = NULL;
    struct scim_record user;
    struct people_name n;
    struct person who;
    struct slice rest;

    for (size_t i = 0; i < sizeof sorts && rec == NULL && p->provisioned->n > 0; i++) {
        const struct slice prefix = slice_of(&sorts[i], 1);
        rec =
            table_next(p->records, slice_cmp(at->cursor, prefix) > 0 ? at->cursor : prefix, false);
        rec = rec != NULL && slice_starts(table_key(rec), prefix) ? rec : NULL;
    }
    if (rec == NULL) {
        return false;
    }
    *at = (struct people_unmatched){table_key(rec), SLICE(""), SLICE(""), 0, false};
    rest = slice_of(at->cursor.p + 1, at->cursor.n - 1);
    if (at->cursor.p[0] == PEOPLE_NAME && people_name_get(p, rest, &n) && n.is_used &&
        n.former_ms == 0 && n.user.n == 0 && people_get(p, n.holder, &who) && !who.is_ended &&
        !people_is_provisioned(p, rest) && !people_is_locked_out(p, rest)) {
        *at = (struct people_unmatched){at->cursor, rest, SLICE(""), who.id, false};
    } else if (at->cursor.p[0] == PEOPLE_USER && people_of_user(p, rest, &who) && !who.is_matched &&
               fsm_scim_find(p->provisioned, rest, &user)) {
        *at = (struct people_unmatched){at->cursor, user.names[0].text, rest, who.id, who.has_left};
    }
    return true;
}

/* --- writing --- */

struct people_edit people_edit_of(struct fsm *f, const struct cmd *c)
{
    return (struct people_edit){.people = people_of(f), .fsm = f, .cmd = c, .arena = &f->arena};
}

void people_put(struct people_edit *e, struct slice key, struct slice value)
{
    const struct table_rec *old = table_get(e->people.records, key);

    if (old == NULL || !slice_eq(table_value(old), value)) {
        e->has_changed = true;
        if (e->fsm != NULL) {
            table_put(&e->fsm->tables[FSM_T_PERSON], key, value);
        }
    }
}

void people_remove(struct people_edit *e, struct slice key)
{
    (void)table_remove(&e->fsm->tables[FSM_T_PERSON], key);
}

void people_put_number(struct people_edit *e, struct slice key, uint64_t number)
{
    const uint64_t bytes = htole64(number);

    people_put(e, key, slice_of((const char *)&bytes, sizeof bytes));
}

static void people_put_buf(struct people_edit *e, struct slice key, struct buf *value)
{
    ASSERT(!value->full);
    people_put(e, key, buf_slice(value));
    buf_deinit(value);
}

void people_put_person(struct people_edit *e, struct person *who)
{
    const uint8_t flags[] = {who->is_provisioned,     who->has_left,        who->is_ended,
                             who->has_subject,        who->is_matched,      who->has_stable_subject,
                             who->has_stable_account, who->has_external_id, who->n_unproven};
    struct people_key k;
    struct buf b;

    if (who->id == 0) {
        const struct slice counter = people_key(&k, PEOPLE_COUNTER, SLICE(""));
        who->id = people_number(&e->people, counter) + 1;
        people_put_number(e, counter, who->id);
    }
    buf_init(&b, PEOPLE_VALUE_BYTES_MAX);
    record_add_var(&b, who->merged_into);
    record_add_var(&b, who->follows);
    buf_add_u64le(&b, (uint64_t)who->ended_ms);
    buf_add(&b, flags, sizeof flags);
    buf_add(&b, who->scim_id, sizeof who->scim_id);
    buf_add(&b, who->external_id, sizeof who->external_id);
    people_put_buf(e, people_key_of_id(&k, PEOPLE_PERSON, who->id), &b);
}

void people_put_name(struct people_edit *e, struct slice name, const struct people_name *n)
{
    struct people_key k;
    struct buf b;

    buf_init(&b, PEOPLE_VALUE_BYTES_MAX);
    record_add_var(&b, n->holder);
    buf_add_u8(&b, n->is_proven);
    buf_add_u8(&b, n->is_used);
    buf_add_u64le(&b, (uint64_t)n->former_ms);
    record_add_text(&b, n->user);
    buf_add_slice(&b, n->others);
    people_put_buf(e, people_key(&k, PEOPLE_NAME, name), &b);
}

void people_put_link(struct people_edit *e, struct slice subject, const struct people_link *l)
{
    struct people_key k;
    struct buf b;

    buf_init(&b, PEOPLE_VALUE_BYTES_MAX);
    record_add_var(&b, l->person);
    record_add_text(&b, l->address);
    buf_add_u8(&b, l->verified);
    buf_add_u64le(&b, (uint64_t)l->issued_ms);
    people_put_buf(e, people_key(&k, PEOPLE_SUBJECT, subject), &b);
}

/* Times that are still ahead would refuse new tokens, and hide new requests. */
void people_rewind(struct fsm *f, int64_t to_ms)
{
    struct people_edit e = people_edit_of(f, NULL);
    struct table was = table_clone(e.people.records);

    for (const struct table_rec *rec = table_next(&was, SLICE(""), true); rec != NULL;
         rec = table_next(&was, table_key(rec), false)) {
        const struct slice key = table_key(rec), rest = slice_of(key.p + 1, key.n - 1);
        struct person who = {.id = people_id_in(rest)};
        struct people_name n;

        if (key.p[0] == PEOPLE_PERSON && people_read_person(table_value(rec), &who) == 0 &&
            who.ended_ms > to_ms + LOGOUT_AHEAD_MS) {
            who.ended_ms = to_ms + LOGOUT_AHEAD_MS;
            people_put_person(&e, &who);
        } else if (key.p[0] == PEOPLE_NAME && people_read_name(table_value(rec), &n) == 0 &&
                   n.former_ms > to_ms) {
            n.former_ms = to_ms;
            people_put_name(&e, rest, &n);
        } else if (key.p[0] == PEOPLE_SINCE && people_number(&e.people, key) > (uint64_t)to_ms) {
            people_put_number(&e, key, (uint64_t)to_ms);
        }
    }
    table_deinit(&was);
}
