/* A record's key is the id, and its value the members in the order of budget_request_put(). */
#include "raft/state/approvals/budget_request.h"

#include "base/check.h"
#include "base/clock.h"
#include "raft/table/record.h"

#define REQUEST_RECORD_BYTES 4096
#define REQUEST_DAY_MS       86400000
#define REQUEST_TIME_MS_MAX  253402300799999ll /* The last time that can be written as a date. */

const char *budget_request_status_name(enum budget_request_status s)
{
    static const char *const names[BUDGET_REQUEST_STATUS_N_] = {"pending", "approved", "declined",
                                                                "withdrawn"};

    ASSERT(s < BUDGET_REQUEST_STATUS_N_);
    return names[s];
}

static int64_t request_read_time(struct record_reader *v)
{
    const uint64_t ms = record_u64(v);

    v->bad = v->bad || ms > REQUEST_TIME_MS_MAX;
    return v->bad ? 0 : (int64_t)ms;
}

static struct slice request_read_name(struct record_reader *v)
{
    const struct slice name = record_text(v);

    v->bad = v->bad || name.n > NAME_BYTES_MAX;
    return name;
}

static int request_read(struct slice key, struct slice value, struct budget_request *r)
{
    struct record_reader k = {key, false}, v = {value, false};
    const uint8_t status = record_u8(&v);
    const uint8_t unit = record_u8(&v);

    r->id = record_from_key_u64(&k);
    r->budget = request_read_name(&v);
    r->value = request_read_name(&v);
    r->requester = request_read_name(&v);
    r->team = request_read_name(&v);
    r->reason = record_text(&v);
    r->amount = record_amount(&v);
    r->created_ms = request_read_time(&v);
    r->decided_by = request_read_name(&v);
    r->comment = record_text(&v);
    r->decided_ms = request_read_time(&v);
    r->granted = record_amount(&v);
    r->until_ms = request_read_time(&v);
    r->is_self_approved = v.rest.n > 0 && record_u8(&v) != 0;
    if (status >= BUDGET_REQUEST_STATUS_N_ || unit >= UNIT_N_ || record_end(&k) != 0 ||
        value.n > REQUEST_RECORD_BYTES) {
        return Q_EPROTO;
    }
    r->status = (enum budget_request_status)status;
    r->unit = (enum unit)unit;
    return record_end(&v);
}

int budget_request_bind(void *head, struct slice key, struct slice value)
{
    struct budget_request r;

    (void)head;
    return request_read(key, value, &r);
}

static struct slice request_key(uint64_t id, uint64_t *space)
{
    *space = htobe64(id);
    return slice_of((const char *)space, sizeof *space);
}

void budget_request_put(struct table *t, const struct budget_request *r)
{
    uint64_t key;
    struct buf v;

    buf_init(&v, 2 * (size_t)REQUEST_RECORD_BYTES);
    buf_add_u8(&v, (uint8_t)r->status);
    buf_add_u8(&v, (uint8_t)r->unit);
    record_add_text(&v, r->budget);
    record_add_text(&v, r->value);
    record_add_text(&v, r->requester);
    record_add_text(&v, r->team);
    record_add_text(&v, r->reason);
    record_add_i128(&v, r->amount);
    buf_add_u64le(&v, (uint64_t)r->created_ms);
    record_add_text(&v, r->decided_by);
    record_add_text(&v, r->comment);
    buf_add_u64le(&v, (uint64_t)r->decided_ms);
    record_add_i128(&v, r->granted);
    buf_add_u64le(&v, (uint64_t)r->until_ms);
    if (r->is_self_approved) {
        buf_add_u8(&v, 1);
    }
    table_put(t, request_key(r->id, &key), buf_slice(&v));
    buf_deinit(&v);
}

static bool request_next_stored(const struct table *t, struct budget_request *at)
{
    uint64_t key;
    const struct table_rec *rec = table_next(t, request_key(at->id, &key), false);

    return rec != NULL && request_read(table_key(rec), table_value(rec), at) == 0;
}

static bool request_has_expired(const struct budget_request *r, int64_t now_ms)
{
    return now_ms - (r->decided_ms > 0 ? r->decided_ms : r->created_ms) >= BUDGET_REQUEST_KEEP_MS;
}

bool budget_request_next(const struct table *t, int64_t now_ms, struct budget_request *at)
{
    while (request_next_stored(t, at)) {
        if (!request_has_expired(at, now_ms)) {
            return true;
        }
    }
    return false;
}

bool budget_request_get(const struct table *t, int64_t now_ms, uint64_t id,
                        struct budget_request *ret)
{
    *ret = (struct budget_request){.id = id - 1};
    return id > 0 && request_next_stored(t, ret) && ret->id == id &&
           !request_has_expired(ret, now_ms);
}

static void request_remove(struct table *t, uint64_t id)
{
    uint64_t key;

    (void)table_remove(t, request_key(id, &key));
}

enum budget_request_room budget_request_admit(struct table *t, const struct budget_request *r)
{
    size_t n_today = 0, n_of_team = 0;
    uint64_t oldest_decided = 0;

    for (struct budget_request at = {0}; request_next_stored(t, &at);) {
        /* These bounds protect admins, who have no work with what is self-approved. */
        const bool counts = !r->is_self_approved && !at.is_self_approved;
        const bool is_own = counts && slice_eq(at.requester, r->requester);

        if (request_has_expired(&at, r->created_ms)) {
            request_remove(t, at.id);
            continue;
        }
        n_today += is_own && r->created_ms - at.created_ms < REQUEST_DAY_MS;
        if (at.status != BUDGET_REQUEST_PENDING) {
            oldest_decided = oldest_decided != 0 ? oldest_decided : at.id;
        } else if (is_own && slice_eq(at.budget, r->budget)) {
            return BUDGET_REQUEST_REPEATS;
        } else {
            n_of_team += counts && slice_eq(at.team, r->team);
        }
    }
    if (n_today >= BUDGET_REQUESTS_DAY_MAX) {
        return BUDGET_REQUEST_TOO_OFTEN;
    }
    if (n_of_team >= BUDGET_REQUESTS_TEAM_MAX ||
        (t->n >= BUDGET_REQUESTS_MAX && oldest_decided == 0)) {
        return BUDGET_REQUEST_TOO_MANY;
    }
    if (t->n >= BUDGET_REQUESTS_MAX) {
        request_remove(t, oldest_decided);
    }
    return BUDGET_REQUEST_FITS;
}

void budget_request_rewind(struct table *t, int64_t from_ms, int64_t to_ms)
{
    for (struct budget_request at = {0}; request_next_stored(t, &at);) {
        if (request_has_expired(&at, from_ms)) {
            request_remove(t, at.id);
            continue;
        }
        at.created_ms = at.created_ms < to_ms ? at.created_ms : to_ms;
        at.decided_ms = at.decided_ms < to_ms ? at.decided_ms : to_ms;
        if (at.until_ms > to_ms) {
            at.until_ms = at.until_ms > from_ms ? at.until_ms - (from_ms - to_ms) : to_ms;
        }
        budget_request_put(t, &at);
    }
}

static void request_write_time(struct jsonw *w, const char *key, int64_t ms)
{
    char text[CIVIL_TEXT_BYTES];

    if (ms > 0) {
        civil_text(ms, text);
        jsonw_kstr(w, key, text);
    }
}

void budget_request_write(const struct budget_request *r, struct jsonw *w)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kstr(w, "status", budget_request_status_name(r->status));
    jsonw_kslice(w, "requester", r->requester);
    jsonw_kslice(w, "team", r->team);
    jsonw_kstr(w, "amount", amount_text(r->amount, unit_decimals(r->unit), text));
    jsonw_kstr(w, "unit", unit_name(r->unit));
    jsonw_kslice(w, "reason", r->reason);
    request_write_time(w, "created_at", r->created_ms);
    if (r->status != BUDGET_REQUEST_PENDING) {
        jsonw_kslice(w, "decided_by", r->decided_by);
        jsonw_kslice(w, "comment", r->comment);
        request_write_time(w, "decided_at", r->decided_ms);
    }
    if (r->status == BUDGET_REQUEST_APPROVED) {
        jsonw_kstr(w, "granted", amount_text(r->granted, unit_decimals(r->unit), text));
        request_write_time(w, "until", r->until_ms);
    }
    if (r->is_self_approved) {
        jsonw_kbool(w, "self_approved", true);
    }
}
