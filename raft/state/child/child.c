#include "raft/state/child/child.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/err.h"

#define CREDENTIAL_BYTES_MAX (sizeof CHILD_LOGIN_PREFIX + NAME_BYTES_MAX)
#define RECORD_BYTES_MAX     (64u << 10)
#define BUDGETS_BYTES_MAX    (PATH_BUDGETS_MAX * (NAME_BYTES_MAX + 2))
#define TIME_MS_MAX          ((int64_t)1 << 60)
#define SUFFIX_CHARS         8
#define NUMBER_CHARS_MAX     16

const char *const child_right_names[CHILD_RIGHTS] = {"read", "prompts", "delete", "delegate"};

/* It sorts before every child, whose key begins with a name. */
static const struct slice newest_key = {"\0", 1};

/* --- ids and lists --- */

struct slice child_id(const struct child *c, char out[CHILD_ID_BYTES])
{
    const int n = snprintf(out, CHILD_ID_BYTES, CHILD_ID_PREFIX "%" PRIx64, child_no(c));

    hex_encode(c->marks.suffix, sizeof c->marks.suffix, out + n);
    return slice_str(out);
}

uint64_t child_no_of_id(struct slice id)
{
    const size_t from = sizeof CHILD_ID_PREFIX - 1;
    uint64_t no = 0;

    if (!slice_starts(id, SLICE(CHILD_ID_PREFIX)) || id.n <= from + SUFFIX_CHARS ||
        id.n > from + NUMBER_CHARS_MAX + SUFFIX_CHARS) {
        return 0;
    }
    for (size_t i = from; i < id.n - SUFFIX_CHARS; i++) {
        const size_t digit = slice_find(SLICE("0123456789abcdef"), id.p[i]);
        if (digit == 16) {
            return 0;
        }
        no = no << 4 | digit;
    }
    return no;
}

bool child_list_next(struct slice *list, struct slice *ret)
{
    struct record_reader r = {*list, false};

    *ret = record_text(&r);
    *list = r.rest;
    return !r.bad;
}

void child_payment_add(struct buf *payments, const struct child_payment *p)
{
    record_add_text(payments, p->budget);
    buf_add_u32le(payments, p->wid);
    record_add_var(payments, (unsigned __int128)p->amount);
}

bool child_payment_next(struct slice *payments, struct child_payment *ret)
{
    struct record_reader r = {*payments, false};

    ret->budget = record_text(&r);
    ret->wid = record_u32(&r);
    ret->amount = record_var_amount(&r);
    *payments = r.rest;
    return !r.bad && ret->budget.n <= NAME_BYTES_MAX && ret->amount <= CHILD_AMOUNT_MAX;
}

/* --- parts that records and commands share --- */

static struct slice read_text(struct record_reader *r, size_t bytes_max)
{
    const struct slice text = record_text(r);

    r->bad = r->bad || text.n > bytes_max;
    return text;
}

static i128 read_amount(struct record_reader *r)
{
    const i128 amount = record_var_amount(r);

    r->bad = r->bad || amount > CHILD_AMOUNT_MAX;
    return amount;
}

static uint64_t read_number(struct record_reader *r, uint64_t max)
{
    const uint64_t v = record_var(r);

    r->bad = r->bad || v > max;
    return r->bad ? 0 : v;
}

void child_charges_add(struct buf *charges, const struct child_charges *c)
{
    record_add_text(charges, c->budget);
    record_add_var(charges, c->n);
    for (size_t i = 0; i < c->n; i++) {
        buf_add_u32le(charges, c->of[i].wid);
        record_add_var(charges, (uint64_t)c->of[i].at_ms);
        record_add_var(charges, (unsigned __int128)c->of[i].amount);
    }
}

bool child_charges_next(struct slice *charges, struct child_charges *ret)
{
    struct record_reader r = {*charges, false};

    ret->budget = read_text(&r, NAME_BYTES_MAX);
    ret->n = read_number(&r, CHILD_CHARGES_MAX);
    for (size_t i = 0; i < ret->n; i++) {
        ret->of[i].wid = record_u32(&r);
        ret->of[i].at_ms = (int64_t)read_number(&r, TIME_MS_MAX);
        ret->of[i].amount = read_amount(&r);
    }
    *charges = r.rest;
    return !r.bad;
}

int64_t child_paid_ms(const struct child *c)
{
    struct slice rest = c->charges;
    struct child_charges first;

    return child_charges_next(&rest, &first) && first.n > 0 ? first.of[first.n - 1].at_ms : 0;
}

/* Below ALLOWANCE_ALL_LEVEL, only the first is set. */
enum { TERMS_CLAMP = 1, TERMS_ALLOWS_ALL = 2 };

static void add_terms(struct buf *out, const struct child_terms *t, const struct child_marks *m)
{
    record_add_text(out, t->name);
    record_add_text(out, t->models);
    record_add_text(out, t->tools);
    buf_add_u8(out, t->has_tools);
    buf_add_u8(out, t->can);
    buf_add_u8(out, t->depth);
    buf_add_u8(out, t->set_aside);
    buf_add_u8(out, (t->clamp ? TERMS_CLAMP : 0) | (t->allows_all ? TERMS_ALLOWS_ALL : 0));
    record_add_var(out, (unsigned __int128)t->allowance);
    buf_add(out, m, sizeof *m);
}

static void read_terms(struct record_reader *r, struct child_terms *t, struct child_marks *m)
{
    struct slice marks;
    uint64_t flags;

    t->name = read_text(r, CHILD_NAME_BYTES_MAX);
    t->models = read_text(r, CHILD_LIST_BYTES_MAX);
    t->tools = read_text(r, CHILD_LIST_BYTES_MAX);
    t->has_tools = record_bool(r);
    t->can = (uint8_t)read_number(r, CHILD_CAN_ALL);
    t->depth = (uint8_t)read_number(r, CHILD_DEPTH_MAX);
    t->set_aside = record_bool(r);
    flags = read_number(r, TERMS_CLAMP | TERMS_ALLOWS_ALL);
    t->clamp = (flags & TERMS_CLAMP) != 0;
    t->allows_all = (flags & TERMS_ALLOWS_ALL) != 0;
    t->allowance = read_amount(r);
    marks = record_bytes(r, sizeof *m);
    memcpy(m, marks.p, marks.n);
}

/* --- records --- */

struct slice child_key(const struct child *c, char out[CHILD_KEY_BYTES])
{
    size_t n = c->root.n;

    ASSERT(n <= NAME_BYTES_MAX);
    if (n > 0) {
        memcpy(out, c->root.p, n);
    }
    out[n++] = 0;
    for (size_t i = 0; i < c->n_path; i++, n += 8) {
        const uint64_t be = htobe64(c->path[i]);
        memcpy(out + n, &be, sizeof be);
    }
    return slice_of(out, n);
}

void child_put(struct table *records, const struct child *c)
{
    char key[CHILD_KEY_BYTES];
    struct buf v;

    buf_init(&v, RECORD_BYTES_MAX);
    add_terms(&v, &c->terms, &c->marks);
    record_add_text(&v, c->team);
    record_add_text(&v, c->person);
    record_add_text(&v, c->aliases);
    buf_add_u8(&v, (uint8_t)c->status);
    record_add_var(&v, (uint64_t)c->created_ms);
    record_add_var(&v, (uint64_t)c->expires_ms);
    record_add_var(&v, (uint64_t)c->ended_ms);
    record_add_var(&v, (uint64_t)c->due_ms);
    record_add_text(&v, c->top_ups);
    record_add_var(&v, (unsigned __int128)c->paid);
    record_add_text(&v, c->payments);
    if (c->charges.n + c->credential.n > 0) {
        record_add_text(&v, c->charges);
    }
    if (c->credential.n > 0) {
        record_add_text(&v, c->credential);
    }
    ASSERT(!v.full);
    table_put(records, child_key(c, key), buf_slice(&v));
    buf_deinit(&v);
}

static int child_read(struct slice key, struct slice value, struct child *c)
{
    struct record_reader k = {key, false}, v = {value, false};

    *c = (struct child){.root = record_bytes(&k, slice_find(key, 0))};
    (void)record_u8(&k);
    while (!k.bad && k.rest.n > 0 && c->n_path < CHILD_DEPTH_MAX) {
        c->path[c->n_path++] = record_from_key_u64(&k);
    }
    k.bad = k.bad || c->root.n == 0 || c->root.n > NAME_BYTES_MAX || c->n_path == 0;
    read_terms(&v, &c->terms, &c->marks);
    c->team = read_text(&v, NAME_BYTES_MAX);
    c->person = read_text(&v, NAME_BYTES_MAX);
    c->aliases = read_text(&v, CHILD_LIST_BYTES_MAX);
    c->status = (enum child_status)read_number(&v, CHILD_EXPIRED);
    c->created_ms = (int64_t)read_number(&v, TIME_MS_MAX);
    c->expires_ms = (int64_t)read_number(&v, TIME_MS_MAX);
    c->ended_ms = (int64_t)read_number(&v, TIME_MS_MAX);
    c->due_ms = (int64_t)read_number(&v, TIME_MS_MAX);
    c->top_ups = read_text(&v, CHILD_LIST_BYTES_MAX);
    c->paid = read_amount(&v);
    c->payments = read_text(&v, 2 * BUDGETS_BYTES_MAX);
    c->charges = v.rest.n > 0 ? record_text(&v) : SLICE("");
    c->credential = v.rest.n > 0 ? read_text(&v, CREDENTIAL_BYTES_MAX) : SLICE("");
    return record_end(&k) != 0 ? Q_EPROTO : record_end(&v);
}

int child_bind(void *head, struct slice key, struct slice value)
{
    struct child c;

    (void)head;
    return slice_eq(key, newest_key) ? 0 : child_read(key, value, &c);
}

bool child_of_rec(const struct table_rec *rec, struct child *ret)
{
    return rec != NULL && child_read(table_key(rec), table_value(rec), ret) == 0;
}

bool child_next(const struct table *records, const struct child *top, struct child *at)
{
    char after[CHILD_KEY_BYTES], prefix[CHILD_KEY_BYTES];
    const struct table_rec *rec = table_next(records, child_key(at, after), false);

    return rec != NULL && (top == NULL || slice_starts(table_key(rec), child_key(top, prefix))) &&
           child_of_rec(rec, at);
}

uint64_t child_newest(const struct table *records)
{
    const struct table_rec *rec = table_get(records, newest_key);
    struct record_reader r = {rec != NULL ? table_value(rec) : SLICE(""), false};

    return record_u64(&r);
}

void child_set_newest(struct table *records, uint64_t no)
{
    const uint64_t le = htole64(no);

    table_put(records, newest_key, slice_of((const char *)&le, sizeof le));
}

/* --- commands --- */

void child_cmd_add(struct buf *out, const struct child_cmd *c)
{
    buf_add_u8(out, (uint8_t)c->op);
    record_add_text(out, c->caller.root);
    record_add_var(out, c->caller.no);
    record_add_text(out, c->caller.person);
    record_add_text(out, c->id);
    record_add_var(out, (unsigned __int128)c->amount);
    record_add_var(out, (uint64_t)c->lifetime_ms);
    add_terms(out, &c->terms, &c->marks);
    record_add_text(out, c->aliases);
    record_add_text(out, c->budgets);
    if (c->credential.n > 0) {
        record_add_text(out, c->credential);
    }
}

int child_cmd_read(struct slice bytes, struct child_cmd *ret)
{
    struct record_reader r = {bytes, false};

    *ret = (struct child_cmd){.op = (enum child_op)read_number(&r, CHILD_REVOKE)};
    ret->caller.root = read_text(&r, NAME_BYTES_MAX);
    ret->caller.no = record_var(&r);
    ret->caller.person = read_text(&r, NAME_BYTES_MAX);
    ret->id = read_text(&r, CHILD_ID_BYTES - 1);
    ret->amount = read_amount(&r);
    ret->lifetime_ms = (int64_t)read_number(&r, CHILD_LIFETIME_MS_MAX);
    read_terms(&r, &ret->terms, &ret->marks);
    ret->aliases = read_text(&r, CHILD_LIST_BYTES_MAX);
    ret->budgets = read_text(&r, BUDGETS_BYTES_MAX);
    ret->credential = r.rest.n > 0 ? read_text(&r, CREDENTIAL_BYTES_MAX) : SLICE("");
    return r.bad || ret->op < CHILD_CREATE ? Q_EPROTO : 0;
}

bool child_is_below(const struct child *c, const struct child_caller *caller, bool or_self)
{
    bool found = caller->no == 0;

    if (caller->root.n == 0) {
        return true;
    }
    for (size_t i = 0; i + !or_self < c->n_path; i++) {
        found = found || c->path[i] == caller->no;
    }
    /* People share their group's key. Its own secret manages the children of all of them. */
    return found && slice_eq(c->root, caller->root) &&
           (caller->person.n == 0 || slice_eq(c->person, caller->person));
}
