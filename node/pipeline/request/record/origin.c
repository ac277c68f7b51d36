#include "node/pipeline/request/record/origin.h"

#include <ctype.h>

#include "base/check.h"
#include "base/table_hash.h"
#include "node/http/server/subrequest.h"
#include "node/pipeline/request/customer.h"
#include "node/pipeline/request/naming.h"
#include "node/pipeline/request/offload/borrow.h"
#include "node/telemetry/query/cluster_query.h"
#include "node/telemetry/store/owner_list.h"

#define TRACEPARENT_CHARS 55 /* "00-" trace "-" span "-" flags (W3C Trace Context). */
#define TRACE_BYTES_MAX   64

/* Of one request. They leave room in a row for the owners that a copy of it adds. */
#define USER_NAMES_MAX       128
#define USER_NAMES_BYTES_MAX (ROW_TEXT_BYTES_MAX / 2)

/* --- the users that a client names --- */

struct origin_user {
    const struct origin_user *next;
    uint64_t hash;
    struct slice name;
};

/* An index of the names in r->log.owners, so that a repeated name does not read that list. */
struct origin_users {
    const struct origin_user *first;
    size_t n, bytes;
    bool is_over; /* They exceed a limit, so some are missing. */
};

void origin_add_user(struct req *r, struct slice name)
{
    const size_t before = r->log.owners.n;
    struct origin_users *all = r->log.users;
    struct origin_user user;

    if (name.n == 0 || name.n > ERASE_ID_BYTES_MAX || slice_eq(name, req_counted(r)->user) ||
        (all != NULL && all->is_over)) {
        return;
    }
    if (all == NULL) {
        all = r->log.users = arena_dup(r->arena, &(struct origin_users){0}, sizeof *all);
    }
    user = (struct origin_user){.next = all->first, .hash = table_hash(name)};
    for (const struct origin_user *known = all->first; known != NULL; known = known->next) {
        if (known->hash == user.hash && slice_eq(known->name, name)) {
            return;
        }
    }
    user.name = arena_slice(r->arena, name);
    all->first = arena_dup(r->arena, &user, sizeof user);
    owner_list_add(&r->log.owners, r->arena, ERASE_USER, name);
    all->bytes += r->log.owners.n - before;
    all->is_over = ++all->n > USER_NAMES_MAX || all->bytes > USER_NAMES_BYTES_MAX;
}

bool origin_check_users(struct req *r)
{
    if (r->log.users == NULL || !r->log.users->is_over) {
        return true;
    }
    (void)req_fail(r, 400, "invalid_request",
                   "The request has too many names for its user, in fields such as `user` and "
                   "`metadata.user_id`. It may have %d different names, with %u KiB in total.",
                   USER_NAMES_MAX, USER_NAMES_BYTES_MAX >> 10);
    return false;
}

bool origin_is_user_tag(struct slice key)
{
    return slice_eq(key, SLICE("user")) || slice_eq(key, SLICE("user_id")) ||
           slice_eq(key, SLICE("_user"));
}

void origin_read_headers(struct req *r)
{
    const struct view_facts *f = &r->caller.attribution;
    const struct slice owners = req_own_header(r, SUBREQUEST_OWNERS);

    if (owners.n > 0 && r->log.owners.n == 0 && subrequest_is_internal(r->exchange)) {
        r->log.owners = owners;
    }
    /* A bound user overrides the header. */
    origin_add_user(r, naming_own_user(r));
    for (size_t i = 0; i < f->n_tags; i++) {
        origin_add_user(r, origin_is_user_tag(f->tags[i].key) ? f->tags[i].value : SLICE(""));
    }
}

struct slice origin_owners_of_copy(const struct req *r, struct arena *a)
{
    struct row row = {.kind = ROW_REQUEST};

    origin_fill(r, &row);
    return owner_list_of_copy(&row, a);
}

static bool origin_is_word_at(struct slice text, size_t at)
{
    return at < text.n && isalnum((unsigned char)text.p[at]);
}

static struct slice origin_mask(struct slice text, struct slice name, struct arena *a)
{
    for (size_t at = 0; name.n > 0 && at + name.n <= text.n; at++) {
        const size_t end = at + name.n;

        if (slice_eq(slice_of(text.p + at, name.n), name) && !origin_is_word_at(text, end) &&
            (at == 0 || !origin_is_word_at(text, at - 1))) {
            text = slice_str(arena_printf(a, "%.*s***%s", (int)at, text.p, text.p + end));
            at += 2;
        }
    }
    return text;
}

/* A budget's name can contain them, and so can a provider's message. */
const char *origin_without_users(const struct req *r, const char *text)
{
    struct slice masked = origin_mask(slice_str(text), req_counted(r)->user, r->arena);
    struct owner_list_iter it;

    for (owner_list_begin(&it, &(struct row){.owners = r->log.owners}); owner_list_next(&it);) {
        masked = it.what == ERASE_USER ? origin_mask(masked, it.id, r->arena) : masked;
    }
    return masked.p;
}

/* --- what is stored --- */

/* The request becomes a child of the client's current span. */
void origin_fill(const struct req *r, struct row *row)
{
    const struct slice v = r->log.traceparent;

    row->id = slice_str(r->record->id);
    row->seen_us = (uint64_t)borrow_wall_ms(r) * 1000;
    row->team = slice_str(r->record->team);
    row->session = r->caller.attribution.session;
    if (r->log.owners.n > 0) {
        row->owners = r->log.owners;
    }
    naming_fill(r, row);
    if (v.n >= TRACEPARENT_CHARS && v.p[2] == '-' && v.p[35] == '-') {
        row->trace = slice_of(v.p + 3, 32);
        row->parent = slice_of(v.p + 36, 16);
    } else if (r->log.trace.n <= TRACE_BYTES_MAX) {
        row->trace = r->log.trace; /* Later feedback refers to this id. */
    }
}

void origin_write(const struct req *r, struct buf *out)
{
    struct row row = {.kind = ROW_REQUEST};

    origin_fill(r, &row);
    row.name = customer_of(r);
    row_add(out, &row);
}

static struct erasures *origin_erasures(const struct req_worker *w)
{
    const struct cluster_query_env *env = w->finder;

    return env != NULL && env->authored != NULL ? authored_erasures(env->authored) : NULL;
}

static uint64_t origin_team_since_ms(const struct req *r)
{
    const struct view_team *team = view_team_find(r->view, r->caller.key);

    return team != NULL ? team->since_ms : 0;
}

struct slice origin_unless_erased(const struct req *r, struct slice stored, uint64_t keep_ms,
                                  struct slice *ret_customer)
{
    const uint64_t now_ms = (uint64_t)borrow_wall_ms(r);
    struct slice bytes;
    struct row row;

    *ret_customer = SLICE("");
    if (row_next(&stored, &bytes) != 1 || row_read(bytes, &row) != 0 ||
        (now_ms > keep_ms && row.seen_us / 1000 < now_ms - keep_ms) ||
        row.seen_us / 1000 < origin_team_since_ms(r) ||
        erasures_cover(origin_erasures(r->worker), &row)) {
        return SLICE("");
    }
    *ret_customer = row.name;
    return stored;
}

uint64_t origin_last_erasure(const struct req_worker *w, struct slice team)
{
    return erasures_last_of(origin_erasures(w), team);
}

uint64_t origin_epoch(const struct req *r, bool of_any_team)
{
    return origin_last_erasure(r->worker,
                               of_any_team ? SLICE(ERASURE_ALL_TEAMS) : r->caller.key->spec.team) +
           (of_any_team ? 0 : origin_team_since_ms(r));
}
