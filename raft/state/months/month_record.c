#include "base/check.h"
#include "raft/state/months/month_i.h"

/* No count of requests has this value, so it announces the counts of unpriced ones. */
#define MONTH_HAS_UNPRICED  (-((i128)1 << 96))
#define MONTH_HAS_ESTIMATED (MONTH_HAS_UNPRICED - 1) /* Likewise, the estimated cost. */

static const struct {
    const char *name, *title;
} month_kinds[MONTH_KIND_N_] = {
    [MONTH_USE] = {"use", "Use"},
    [MONTH_OUTSIDE] = {"outside", "Traffic outside the gateway"},
    [MONTH_PRICE] = {"price", "Price difference"},
    [MONTH_UNCONFIRMED] = {"unconfirmed", "Presumed or unconfirmed charges"},
    [MONTH_OTHER] = {"other", "Other correction"},
    [MONTH_ROUNDING] = {"rounding", "Rounding to whole cents"},
    [MONTH_PURCHASE] = {"purchase", "Purchase"},
    [MONTH_TAX] = {"tax", "Tax"},
    [MONTH_CREDIT] = {"credit", "Credit from the vendor"},
};

const char *month_kind_name(enum month_kind k)
{
    return month_kinds[k].name;
}

const char *month_kind_title(enum month_kind k)
{
    return month_kinds[k].title;
}

/* --- keys --- */

void month_key_add(struct month_key *k, struct slice bytes)
{
    ASSERT(k->n + bytes.n <= sizeof k->bytes);
    k->n = (size_t)(slice_put(k->bytes + k->n, bytes) - k->bytes);
}

void month_key_name(struct month_key *k, struct slice name)
{
    month_key_add(k, name.n > 0 ? slice_of(name.p, slice_find(name, 0)) : name);
    month_key_add(k, slice_of("", 1));
}

void month_key_u32(struct month_key *k, uint32_t v)
{
    const uint32_t be = htobe32(v);

    month_key_add(k, slice_of((const char *)&be, sizeof be));
}

void month_key_begin(struct month_key *k, char tag, uint32_t month)
{
    k->bytes[0] = tag;
    k->n = 1;
    month_key_u32(k, month);
}

struct slice month_read_name(struct record_reader *r)
{
    const struct slice name = record_bytes(r, slice_find(r->rest, 0));

    (void)record_u8(r);
    return name;
}

const struct table_rec *month_get(const struct fsm *f, const struct month_key *k)
{
    return table_get(&f->tables[FSM_T_MONTH], month_key_slice(k));
}

const struct table_rec *month_next(const struct fsm *f, const struct month_key *prefix,
                                   struct slice *at)
{
    const struct table_rec *rec =
        table_next(&f->tables[FSM_T_MONTH], at->n > 0 ? *at : month_key_slice(prefix), at->n == 0);

    if (rec == NULL || !slice_starts(table_key(rec), month_key_slice(prefix))) {
        return NULL;
    }
    *at = table_key(rec);
    return rec;
}

void month_put(struct fsm *f, const struct month_key *k)
{
    buf_add_slice(fsm_key(f), month_key_slice(k));
    fsm_put(f, FSM_T_MONTH);
}

void month_add_signed(struct buf *b, i128 v)
{
    char text[RECORD_VAR_BYTES];

    buf_add(b, text, (size_t)(record_put_signed(text, v) - text));
}

void month_requests_add(struct buf *b, const struct month_sums *s)
{
    if (s->estimated_pusd > 0) {
        month_add_signed(b, MONTH_HAS_ESTIMATED);
        month_add_signed(b, s->estimated_pusd);
    }
    if (s->unpriced > 0) {
        month_add_signed(b, MONTH_HAS_UNPRICED);
        month_add_signed(b, s->unpriced);
        month_add_signed(b, i128_max(0, s->uncharged));
    }
    month_add_signed(b, s->requests);
}

void month_requests_read(struct record_reader *r, struct month_sums *s)
{
    s->unpriced = s->uncharged = s->estimated_pusd = 0;
    s->requests = record_signed(r);
    if (s->requests == MONTH_HAS_ESTIMATED) {
        s->estimated_pusd = record_signed(r);
        s->requests = record_signed(r);
    }
    if (s->requests == MONTH_HAS_UNPRICED) {
        s->unpriced = record_signed(r);
        s->uncharged = record_signed(r);
        s->requests = record_signed(r);
    }
}

/* Returns a reader of what follows the tag and the month. */
static struct record_reader month_key_read(struct slice key, uint32_t *ret_month)
{
    struct record_reader k = {key, false};

    (void)record_u8(&k);
    *ret_month = record_from_key_u32(&k);
    return k;
}

/* --- lines --- */

static void month_line_key(struct month_key *k, const struct month_line *l)
{
    const char kind = (char)l->kind;

    month_key_begin(k, 'l', l->month);
    month_key_name(k, l->team);
    month_key_add(k, slice_of(&kind, 1));
    month_key_u32(k, l->used_in);
    if (l->kind != MONTH_USE) {
        month_key_u32(k, l->invoice);
        month_key_u32(k, l->position);
    }
    month_key_name(k, l->provider);
    month_key_add(k, l->model);
}

static int month_line_read(struct slice key, struct slice value, struct month_line *l)
{
    struct record_reader k = month_key_read(key, &l->month), v = {value, false};

    l->is_rated = false; /* It is not stored. */
    l->team = month_read_name(&k);
    l->kind = (enum month_kind)record_u8(&k);
    l->used_in = record_from_key_u32(&k);
    l->invoice = l->kind != MONTH_USE ? record_from_key_u32(&k) : 0;
    l->position = l->kind != MONTH_USE ? record_from_key_u32(&k) : 0;
    l->provider = month_read_name(&k);
    l->model = k.rest;
    month_requests_read(&v, &l->sums);
    l->sums.input_tokens = record_signed(&v);
    l->sums.cached_tokens = record_signed(&v);
    l->sums.output_tokens = record_signed(&v);
    l->sums.cost_pusd = record_signed(&v);
    l->sums.charged_pusd = record_signed(&v);
    l->sums.unconfirmed_pusd = record_signed(&v);
    l->is_reversal = record_bool(&v);
    l->note = record_text(&v);
    if (k.bad || l->kind >= MONTH_KIND_N_ || l->team.n > USAGE_TEXT_BYTES_MAX ||
        l->provider.n > USAGE_TEXT_BYTES_MAX || l->model.n > USAGE_TEXT_BYTES_MAX) {
        return Q_EPROTO;
    }
    return record_end(&v);
}

bool month_line_get(const struct fsm *f, struct month_line *l)
{
    struct month_line found = {0};
    const struct table_rec *rec;
    struct month_key k;

    month_line_key(&k, l);
    rec = month_get(f, &k);
    if (rec != NULL) {
        (void)month_line_read(table_key(rec), table_value(rec), &found);
    }
    l->sums = found.sums;
    return rec != NULL;
}

void month_line_put(struct fsm *f, const struct month_line *l)
{
    const struct month_sums *s = &l->sums;
    const i128 sums[] = {s->input_tokens, s->cached_tokens, s->output_tokens,
                         s->cost_pusd,    s->charged_pusd,  s->unconfirmed_pusd};
    struct buf *v = fsm_value(f);
    bool is_empty = s->requests == 0;
    struct month_key k;

    month_line_key(&k, l);
    month_requests_add(v, s);
    for (size_t i = 0; i < ARRAY_LEN(sums); i++) {
        month_add_signed(v, sums[i]);
        is_empty = is_empty && sums[i] == 0;
    }
    buf_add_u8(v, l->is_reversal);
    record_add_text(v, l->note);
    if (is_empty) {
        (void)table_remove(&f->tables[FSM_T_MONTH], month_key_slice(&k));
    } else {
        month_put(f, &k);
    }
}

bool month_line_next(const struct fsm *f, uint32_t month, const struct slice *team,
                     struct slice *at, struct month_line *ret)
{
    const struct table_rec *rec;
    struct month_key k;

    month_key_begin(&k, 'l', month);
    if (team != NULL) {
        month_key_name(&k, *team);
    }
    rec = month_next(f, &k, at);
    return rec != NULL && month_line_read(table_key(rec), table_value(rec), ret) == 0;
}

/* --- teams and providers --- */

static int month_team_read(struct slice key, struct slice value, struct month_team *t)
{
    struct record_reader k = month_key_read(key, &t->month), v = {value, false};

    t->name = k.rest;
    t->org = record_text(&v);
    t->n_lines = record_u32(&v);
    t->has_own_prices = record_bool(&v);
    return k.bad || t->name.n > USAGE_TEXT_BYTES_MAX ? Q_EPROTO : record_end(&v);
}

bool month_team_get(const struct fsm *f, uint32_t month, struct slice name, struct month_team *ret)
{
    const struct table_rec *rec;
    struct month_key k;

    month_key_begin(&k, 't', month);
    month_key_add(&k, name);
    rec = month_get(f, &k);
    *ret = (struct month_team){.month = month, .name = name, .org = SLICE("")};
    return rec != NULL && month_team_read(table_key(rec), table_value(rec), ret) == 0;
}

void month_team_put(struct fsm *f, const struct month_team *t)
{
    struct buf *v = fsm_value(f);
    struct month_key k;

    month_key_begin(&k, 't', t->month);
    month_key_add(&k, t->name);
    record_add_text(v, t->org);
    buf_add_u32le(v, t->n_lines);
    buf_add_u8(v, t->has_own_prices);
    month_put(f, &k);
}

bool month_team_next(const struct fsm *f, uint32_t month, struct slice *at, struct month_team *ret)
{
    const struct table_rec *rec;
    struct month_key k;

    month_key_begin(&k, 't', month);
    rec = month_next(f, &k, at);
    return rec != NULL && month_team_read(table_key(rec), table_value(rec), ret) == 0;
}

static int month_provider_read(struct slice key, struct slice value, struct month_provider *p)
{
    struct record_reader k = month_key_read(key, &p->month), v = {value, false};

    p->name = k.rest;
    p->invoice = record_u32(&v);
    p->ledger_pusd = record_signed(&v);
    p->unconfirmed_pusd = record_signed(&v);
    p->late_pusd = record_signed(&v);
    p->corrections_pusd = record_signed(&v);
    p->charged_pusd = record_signed(&v);
    p->unpriced = v.rest.n > 0 ? record_signed(&v) : 0;
    return k.bad || p->name.n > USAGE_TEXT_BYTES_MAX ? Q_EPROTO : record_end(&v);
}

bool month_provider_get(const struct fsm *f, uint32_t month, struct slice name,
                        struct month_provider *ret)
{
    const struct table_rec *rec;
    struct month_key k;

    month_key_begin(&k, 'v', month);
    month_key_add(&k, name);
    rec = month_get(f, &k);
    *ret = (struct month_provider){.month = month, .name = name};
    return rec != NULL && month_provider_read(table_key(rec), table_value(rec), ret) == 0;
}

void month_provider_put(struct fsm *f, const struct month_provider *p)
{
    struct buf *v = fsm_value(f);
    struct month_key k;

    month_key_begin(&k, 'v', p->month);
    month_key_add(&k, p->name);
    buf_add_u32le(v, p->invoice);
    month_add_signed(v, p->ledger_pusd);
    month_add_signed(v, p->unconfirmed_pusd);
    month_add_signed(v, p->late_pusd);
    month_add_signed(v, p->corrections_pusd);
    month_add_signed(v, p->charged_pusd);
    if (p->unpriced > 0) {
        month_add_signed(v, p->unpriced);
    }
    month_put(f, &k);
}

bool month_provider_next(const struct fsm *f, uint32_t month, struct slice *at,
                         struct month_provider *ret)
{
    const struct table_rec *rec;
    struct month_key k;

    month_key_begin(&k, 'v', month);
    rec = month_next(f, &k, at);
    return rec != NULL && month_provider_read(table_key(rec), table_value(rec), ret) == 0;
}

/* --- invoices and the final close --- */

void month_terms_add(struct buf *b, const struct month_terms *t)
{
    if (t->is_additional || t->currency.n > 0) {
        buf_add_u8(b, t->is_additional);
        record_add_text(b, t->currency.n > 0 ? t->currency : SLICE(""));
        month_add_signed(b, t->total);
        month_add_signed(b, t->rate);
    }
}

struct month_terms month_terms_read(struct record_reader *r)
{
    struct month_terms t = {.currency = SLICE("")};

    if (r->rest.n > 0) {
        t.is_additional = record_bool(r);
        t.currency = record_text(r);
        t.total = record_signed(r);
        t.rate = record_signed(r);
        r->bad =
            r->bad || (t.currency.n != strlen("EUR") && (t.currency.n > 0 || !t.is_additional));
    }
    return t;
}

static int month_invoice_read(struct slice key, struct slice value, struct month_invoice *i)
{
    struct record_reader k = month_key_read(key, &i->month), v = {value, false};

    i->number = record_from_key_u32(&k);
    i->booked_in = record_u32(&v);
    i->replaced_by = record_u32(&v);
    i->id = record_text(&v);
    i->who = record_text(&v);
    i->at_ms = record_i64(&v);
    i->amount_pusd = record_signed(&v);
    i->ledger_pusd = record_signed(&v);
    i->digest = record_u64(&v);
    i->providers = record_text(&v);
    i->terms = month_terms_read(&v);
    if (record_end(&k) != 0 || (i->replaced_by != 0 && i->replaced_by <= i->number) ||
        i->id.n > MONTH_ID_BYTES_MAX || i->at_ms < 0 || i->at_ms > FSM_TIME_MS_MAX) {
        return Q_EPROTO;
    }
    return record_end(&v);
}

bool month_invoice_get(const struct fsm *f, uint32_t month, uint32_t number,
                       struct month_invoice *ret)
{
    const struct table_rec *rec;
    struct month_key k;

    month_key_begin(&k, 'i', month);
    month_key_u32(&k, number);
    rec = month_get(f, &k);
    return rec != NULL && month_invoice_read(table_key(rec), table_value(rec), ret) == 0;
}

struct slice month_invoice_id(const struct fsm *f, uint32_t month, uint32_t number)
{
    struct month_invoice i = {.id = SLICE(""), .replaced_by = number};

    while (i.replaced_by != 0 && month_invoice_get(f, month, i.replaced_by, &i)) {
    }
    return i.id;
}

void month_invoice_put(struct fsm *f, const struct month_invoice *i)
{
    struct buf *v = fsm_value(f);
    struct month_key k;

    month_key_begin(&k, 'i', i->month);
    month_key_u32(&k, i->number);
    buf_add_u32le(v, i->booked_in);
    buf_add_u32le(v, i->replaced_by);
    record_add_text(v, i->id);
    record_add_text(v, i->who);
    buf_add_u64le(v, (uint64_t)i->at_ms);
    month_add_signed(v, i->amount_pusd);
    month_add_signed(v, i->ledger_pusd);
    buf_add_u64le(v, i->digest);
    record_add_text(v, i->providers);
    month_terms_add(v, &i->terms);
    month_put(f, &k);
}

static int month_close_read(struct slice value, struct month_close *c)
{
    struct record_reader v = {value, false};

    c->at_ms = record_i64(&v);
    c->who = record_text(&v);
    c->zone = record_text(&v);
    c->issuer = v.rest.n > 0 ? record_text(&v) : SLICE("");
    return c->at_ms < 0 || c->at_ms > FSM_TIME_MS_MAX ? Q_EPROTO : record_end(&v);
}

bool month_close_get(const struct fsm *f, uint32_t month, struct month_close *ret)
{
    const struct table_rec *rec;
    struct month_close unused;
    struct month_key k;

    month_key_begin(&k, 'c', month);
    rec = month_get(f, &k);
    return rec != NULL && month_close_read(table_value(rec), ret != NULL ? ret : &unused) == 0;
}

void month_close_put(struct fsm *f, uint32_t month, const struct month_close *c)
{
    struct buf *v = fsm_value(f);
    struct month_key k;

    month_key_begin(&k, 'c', month);
    buf_add_u64le(v, (uint64_t)c->at_ms);
    record_add_text(v, c->who);
    record_add_text(v, c->zone);
    if (c->issuer.n > 0) {
        record_add_text(v, c->issuer);
    }
    month_put(f, &k);
}

bool month_seek(const struct fsm *f, uint32_t *at)
{
    uint32_t first = UINT32_MAX;

    for (const char *tag = "cv"; *tag != 0; tag++) {
        const struct table_rec *rec;
        struct month_key k;
        uint32_t month;

        month_key_begin(&k, *tag, *at);
        rec = table_next(&f->tables[FSM_T_MONTH], month_key_slice(&k), true);
        if (rec != NULL && table_key(rec).p[0] == *tag) {
            (void)month_key_read(table_key(rec), &month);
            first = month < first ? month : first;
        }
    }
    *at = first;
    return first != UINT32_MAX;
}

int month_bind(void *head, struct slice key, struct slice value)
{
    (void)head;
    if (key.n == 0 || key.n > MONTH_KEY_BYTES_MAX) {
        return Q_EPROTO;
    }
    switch (key.p[0]) {
    case 'l':
        return month_line_read(key, value, &(struct month_line){0});
    case 't':
        return month_team_read(key, value, &(struct month_team){0});
    case 'v':
        return month_provider_read(key, value, &(struct month_provider){0});
    case 'i':
        return month_invoice_read(key, value, &(struct month_invoice){0});
    case 'c':
        return key.n == 5 ? month_close_read(value, &(struct month_close){0}) : Q_EPROTO;
    default:
        return 0; /* The readers of the other records stop at what is malformed. */
    }
}
