/* FSM_T_INCIDENT:
 *
 *   INCIDENT_KEY_LAST_ID                -> the last id that was given
 *   INCIDENT_KEY_OPEN, provider, 0, id  -> an incident
 *   INCIDENT_KEY_CLOSED, id             -> an incident
 *   INCIDENT_KEY_UNCOUNTED, ...         -> see incident_uncounted.c */
#include "base/check.h"
#include "raft/state/incidents/incident.h"
#include "raft/state/time/fsm_time.h"

struct incident_key {
    char bytes[1 + NAME_BYTES_MAX + 1 + sizeof(uint64_t)];
};

/* A closed incident has no @provider in its key. */
static struct slice incident_key(struct incident_key *k, uint8_t kind, struct slice provider,
                                 uint64_t id)
{
    const uint64_t ordered = htobe64(id);
    size_t n = 1;

    ASSERT(provider.n <= NAME_BYTES_MAX);
    k->bytes[0] = (char)kind;
    if (kind == INCIDENT_KEY_OPEN) {
        if (provider.n > 0) {
            memcpy(k->bytes + n, provider.p, provider.n);
        }
        n += provider.n;
        k->bytes[n++] = 0;
    }
    memcpy(k->bytes + n, &ordered, sizeof ordered);
    return slice_of(k->bytes, n + sizeof ordered);
}

/* --- bytes --- */

static struct slice incident_read_name(struct record_reader *r)
{
    const struct slice name = record_text(r);

    r->bad = r->bad || name.n > NAME_BYTES_MAX || slice_find(name, 0) < name.n;
    return name;
}

static int64_t incident_read_time(struct record_reader *r)
{
    const int64_t ms = record_i64(r);

    r->bad = r->bad || ms < 0 || ms > FSM_TIME_MS_MAX;
    return ms;
}

static enum incident_reason incident_read_reason(struct record_reader *r)
{
    const uint8_t reason = record_u8(r);

    r->bad = r->bad || reason > INCIDENT_DELETED;
    return r->bad ? INCIDENT_OPEN : (enum incident_reason)reason;
}

static void incident_add_symptom(struct buf *out, const struct incident_symptom *s)
{
    record_add_text(out, s->model);
    record_add_text(out, s->credential);
    record_add_text(out, s->region);
    buf_add_u32le(out, s->causes);
    buf_add_u8(out, s->is_confirmed);
    buf_add_u64le(out, (uint64_t)s->since_ms);
    buf_add_u64le(out, (uint64_t)s->until_ms);
}

static void incident_read_symptom(struct record_reader *r, struct incident_symptom *ret)
{
    ret->model = incident_read_name(r);
    ret->credential = incident_read_name(r);
    ret->region = incident_read_name(r);
    ret->causes = record_u32(r);
    ret->is_confirmed = record_bool(r);
    ret->since_ms = incident_read_time(r);
    ret->until_ms = incident_read_time(r);
    r->bad = r->bad || ret->causes == 0 || ret->causes >= 1u << INCIDENT_CAUSE_N_ ||
             (ret->causes & 1u << INCIDENT_NONE) != 0;
}

static void incident_add_destination(struct buf *out, const struct incident_destination *d)
{
    record_add_text(out, d->target);
    buf_add_u64le(out, d->n_requests);
}

static void incident_read_destination(struct record_reader *r, struct incident_destination *ret)
{
    ret->target = incident_read_name(r);
    ret->n_requests = record_u64(r);
}

static void incident_encode(const struct incident *i, struct buf *out)
{
    buf_add_u64le(out, i->id);
    record_add_text(out, i->provider);
    buf_add_u8(out, (uint8_t)i->reason);
    buf_add_u8(out, i->is_announced);
    buf_add_u8(out, i->began_with_errors);
    buf_add_u32le(out, i->n_repetitions);
    buf_add_u64le(out, (uint64_t)i->grown_ms);
    buf_add_u64le(out, (uint64_t)i->closed_ms);
    buf_add_u64le(out, (uint64_t)i->uncounted.n_calls);
    buf_add_u64le(out, (uint64_t)i->uncounted.amount);
    buf_add_u64le(out, (uint64_t)i->late_ms);
    buf_add_u32le(out, i->n_budgets);
    buf_add_u8(out, (uint8_t)i->n_symptoms);
    buf_add_u8(out, (uint8_t)i->n_destinations);
    for (size_t n = 0; n < i->n_symptoms; n++) {
        incident_add_symptom(out, &i->symptoms[n]);
    }
    for (size_t n = 0; n < i->n_destinations; n++) {
        incident_add_destination(out, &i->destinations[n]);
    }
}

static int incident_decode(struct slice value, struct incident *ret)
{
    struct record_reader r = {value, false};

    ret->id = record_u64(&r);
    ret->provider = incident_read_name(&r);
    ret->reason = incident_read_reason(&r);
    ret->is_announced = record_bool(&r);
    ret->began_with_errors = record_bool(&r);
    ret->n_repetitions = record_u32(&r);
    ret->grown_ms = incident_read_time(&r);
    ret->closed_ms = incident_read_time(&r);
    ret->uncounted = (struct incident_uncounted){.n_calls = record_i64(&r)};
    ret->uncounted.amount = record_i64(&r);
    ret->late_ms = incident_read_time(&r);
    ret->n_budgets = record_u32(&r);
    ret->n_symptoms = record_u8(&r);
    ret->n_destinations = record_u8(&r);
    if (ret->id == 0 || ret->n_symptoms == 0 || ret->n_symptoms > INCIDENT_SYMPTOMS_MAX ||
        ret->n_destinations > INCIDENT_DESTINATIONS_MAX) {
        return Q_EPROTO;
    }
    for (size_t n = 0; n < ret->n_symptoms; n++) {
        incident_read_symptom(&r, &ret->symptoms[n]);
    }
    for (size_t n = 0; n < ret->n_destinations; n++) {
        incident_read_destination(&r, &ret->destinations[n]);
    }
    return record_end(&r);
}

static struct slice incident_key_of(struct incident_key *k, const struct incident *i)
{
    return incident_key(k, i->reason == INCIDENT_OPEN ? INCIDENT_KEY_OPEN : INCIDENT_KEY_CLOSED,
                        i->provider, i->id);
}

int incident_bind(void *head, struct slice key, struct slice value)
{
    struct incident_key k;
    struct incident i;

    (void)head;
    if (key.n == 1 && key.p[0] == INCIDENT_KEY_LAST_ID) {
        return value.n == sizeof(uint64_t) ? 0 : Q_EPROTO;
    }
    if (key.n > 0 && key.p[0] == INCIDENT_KEY_UNCOUNTED) {
        return incident_uncounted_bind(key, value);
    }
    return incident_decode(value, &i) == 0 && slice_eq(key, incident_key_of(&k, &i)) ? 0 : Q_EPROTO;
}

void incident_cmd_write(const struct incident_cmd *c, struct buf *out)
{
    buf_add_u8(out, (uint8_t)c->op);
    record_add_text(out, c->provider);
    buf_add_u64le(out, c->id);
    if (c->op == INCIDENT_OP_SYMPTOM || c->op == INCIDENT_OP_END) {
        incident_add_symptom(out, &c->symptom);
    } else if (c->op == INCIDENT_OP_DIVERT) {
        incident_add_destination(out, &c->destination);
    } else if (c->op == INCIDENT_OP_CLOSE) {
        buf_add_u8(out, (uint8_t)c->reason);
    } else if (c->op == INCIDENT_OP_UNCOUNTED) {
        buf_add_u64le(out, c->uncounted.budget);
        buf_add_u64le(out, (uint64_t)c->uncounted.n_calls);
        buf_add_u64le(out, (uint64_t)c->uncounted.amount);
        buf_add_u8(out, c->uncounted.is_late);
    }
}

int incident_cmd_read(struct slice bytes, struct incident_cmd *ret)
{
    struct record_reader r = {bytes, false};
    const uint8_t op = record_u8(&r);

    if (op < INCIDENT_OP_SYMPTOM || op > INCIDENT_OP_UNCOUNTED) {
        return Q_EPROTO;
    }
    *ret = (struct incident_cmd){.op = (enum incident_op)op};
    ret->provider = incident_read_name(&r);
    ret->id = record_u64(&r);
    if (op == INCIDENT_OP_SYMPTOM || op == INCIDENT_OP_END) {
        incident_read_symptom(&r, &ret->symptom);
    } else if (op == INCIDENT_OP_DIVERT) {
        incident_read_destination(&r, &ret->destination);
    } else if (op == INCIDENT_OP_CLOSE) {
        ret->reason = incident_read_reason(&r);
        r.bad = r.bad || ret->reason == INCIDENT_OPEN;
    } else if (op == INCIDENT_OP_UNCOUNTED) {
        ret->uncounted.budget = record_u64(&r);
        ret->uncounted.n_calls = record_i64(&r);
        ret->uncounted.amount = record_i64(&r);
        ret->uncounted.is_late = record_bool(&r);
    }
    return record_end(&r);
}

/* --- reading --- */

static bool incident_next(const struct fsm *f, uint8_t kind, struct incident *at)
{
    struct incident_key k;
    const struct table_rec *rec =
        table_next(&f->tables[FSM_T_INCIDENT], incident_key(&k, kind, at->provider, at->id), false);

    return rec != NULL && table_key(rec).p[0] == (char)kind &&
           incident_decode(table_value(rec), at) == 0;
}

bool incident_next_open(const struct fsm *f, struct incident *at)
{
    return incident_next(f, INCIDENT_KEY_OPEN, at);
}

bool incident_next_of(const struct fsm *f, struct slice provider, struct incident *at)
{
    at->provider = provider;
    return incident_next(f, INCIDENT_KEY_OPEN, at) && slice_eq(at->provider, provider);
}

bool incident_next_closed(const struct fsm *f, struct incident *at)
{
    return incident_next(f, INCIDENT_KEY_CLOSED, at);
}

static size_t incident_count(const struct fsm *f, uint8_t kind)
{
    const struct table *t = &f->tables[FSM_T_INCIDENT];
    size_t n = 0;

    for (const struct table_rec *rec = table_next(t, slice_of((const char *)&kind, 1), false);
         rec != NULL && table_key(rec).p[0] == (char)kind;
         rec = table_next(t, table_key(rec), false)) {
        n++;
    }
    return n;
}

size_t incident_count_open(const struct fsm *f)
{
    return incident_count(f, INCIDENT_KEY_OPEN);
}

/* --- writing --- */

uint64_t incident_take_id(struct fsm *f)
{
    const struct table_rec *rec;
    uint64_t id = 1;

    buf_add_u8(fsm_key(f), INCIDENT_KEY_LAST_ID);
    rec = table_get(&f->tables[FSM_T_INCIDENT], buf_slice(&f->key));
    if (rec != NULL) {
        id += record_u64(&(struct record_reader){table_value(rec), false});
    }
    buf_add_u64le(fsm_value(f), id);
    fsm_put(f, FSM_T_INCIDENT);
    return id;
}

void incident_put(struct fsm *f, const struct incident *i)
{
    struct table *t = &f->tables[FSM_T_INCIDENT];
    struct incident oldest = {0};
    struct incident_key k;

    buf_add_slice(fsm_key(f), incident_key_of(&k, i));
    incident_encode(i, fsm_value(f));
    if (i->reason != INCIDENT_OPEN &&
        table_remove(t, incident_key(&k, INCIDENT_KEY_OPEN, i->provider, i->id)) &&
        incident_count(f, INCIDENT_KEY_CLOSED) >= INCIDENTS_CLOSED_MAX &&
        incident_next_closed(f, &oldest)) {
        (void)table_remove(t, incident_key_of(&k, &oldest));
        if (oldest.n_budgets > 0) {
            incident_uncounted_drop(f, oldest.id);
        }
    }
    fsm_put(f, FSM_T_INCIDENT);
}

void incident_rewind(struct fsm *f, const struct rewind *r)
{
    struct table was = table_clone(&f->tables[FSM_T_INCIDENT]);
    struct incident i;

    for (const struct table_rec *rec = table_next(&was, SLICE(""), true); rec != NULL;
         rec = table_next(&was, table_key(rec), false)) {
        if (table_key(rec).p[0] == INCIDENT_KEY_UNCOUNTED) {
            incident_uncounted_rewind(f, r, table_key(rec), table_value(rec));
            continue;
        }
        if (incident_decode(table_value(rec), &i) != 0) {
            continue; /* This is the last id. */
        }
        i.grown_ms = rewind_past(r, i.grown_ms);
        i.closed_ms = rewind_past(r, i.closed_ms);
        i.late_ms = rewind_past(r, i.late_ms);
        for (size_t n = 0; n < i.n_symptoms; n++) {
            i.symptoms[n].since_ms = rewind_past(r, i.symptoms[n].since_ms);
            i.symptoms[n].until_ms = rewind_past(r, i.symptoms[n].until_ms);
        }
        incident_put(f, &i);
    }
    table_deinit(&was);
}
