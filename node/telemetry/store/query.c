#include "node/telemetry/store/query.h"

#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/crypto.h"
#include "base/text/percent.h"
#include "base/text/split.h"

/* --- parsing --- */

/* Decodes form encoding, in which a plus is a space. */
static struct slice query_decode(struct arena *a, struct slice s)
{
    char *text = arena_dup(a, s.p, s.n);

    for (size_t i = 0; i < s.n; i++) {
        text[i] = text[i] == '+' ? ' ' : text[i];
    }
    return percent_decode(a, slice_of(text, s.n));
}

int query_read_time(struct slice v, uint64_t *ret_us)
{
    char text[64];
    uint64_t ms;
    int64_t at;

    if (scan_u64(v, UINT64_MAX / 1000, &ms) == 0) {
        *ret_us = ms * 1000;
        return 0;
    }
    if (scan_duration_ms(v, &ms) == 0) {
        uint64_t now = (uint64_t)clock_cluster_ms(clock_system());
        *ret_us = ms < now ? (now - ms) * 1000 : 0;
        return 0;
    }
    if (!slice_copy_str(v, text, sizeof text) || civil_parse_any(text, &at) != 0 || at < 0) {
        return Q_EINVAL;
    }
    *ret_us = (uint64_t)at * 1000;
    return 0;
}

/* Parses a cursor such as "1796000000000000:req_...". */
static int query_cursor(struct slice v, struct query *q)
{
    struct slice us;

    if (scan_token(&v, ':', 20, &us) != 0 || scan_u64(us, UINT64_MAX, &q->before_us) != 0 ||
        q->before_us == 0) {
        return Q_EINVAL;
    }
    q->before_id = v;
    return 0;
}

static int query_bool(struct slice v, bool *ret)
{
    *ret = slice_eq(v, SLICE("1")) || slice_eq(v, SLICE("true"));
    return *ret || slice_eq(v, SLICE("0")) || slice_eq(v, SLICE("false")) ? 0 : Q_EINVAL;
}

static int query_kind(struct slice v, struct query *q)
{
    q->has_kind = row_kind_parse(v, &q->kind);
    q->lasting = q->has_kind && ROW_IS_PERMANENT(q->kind);
    return q->has_kind ? 0 : Q_EINVAL;
}

static int query_limit(struct slice v, struct query *q)
{
    uint64_t n = 0;
    int rv = scan_u64(v, QUERY_LIMIT_MAX, &n);

    q->limit = (size_t)n;
    return rv == 0 && n > 0 ? 0 : Q_EINVAL;
}

const struct query_name query_names[QUERY_NAMES] = {
    {"id", 1},        {"trace", 2},      {"node", 4},     {"team", 5},         {"key", 6},
    {"user", 7},      {"session", 8},    {"name", 9},     {"model_asked", 10}, {"provider", 11},
    {"model", 12},    {"code", 13},      {"prompt", 15},  {"environment", 16}, {"release", 17},
    {"source", 22},   {"parent", 3},     {"dataset", 24}, {"project", 25},     {"agent", 28},
    {"subagent", 29}, {"client_ip", 34},
};

static int query_term(struct slice name, struct slice v, struct query *q)
{
    for (size_t i = 0; i < ARRAY_LEN(query_names); i++) {
        if (slice_eq(name, slice_str(query_names[i].name)) && q->n_terms < QUERY_TERMS_MAX) {
            q->terms[q->n_terms++] = (struct query_term){query_names[i].tag, v};
            return 0;
        }
    }
    return Q_ENOTFOUND;
}

/* Any other parameter is refused. A node of an earlier version that sends one, such as `status` or
 * `text`, then reports this node as missing. */
static int query_param(struct slice name, struct slice v, struct query *q)
{
    if (slice_eq(name, SLICE("since")) || slice_eq(name, SLICE("until"))) {
        return query_read_time(v, slice_eq(name, SLICE("since")) ? &q->since_us : &q->until_us);
    }
    if (slice_eq(name, SLICE("content")) || slice_eq(name, SLICE("lasting"))) {
        return query_bool(v, slice_eq(name, SLICE("content")) ? &q->content : &q->lasting);
    }
    if (slice_eq(name, SLICE("after"))) {
        return query_cursor(v, q);
    }
    if (slice_eq(name, SLICE("limit"))) {
        return query_limit(v, q);
    }
    return slice_eq(name, SLICE("kind")) ? query_kind(v, q) : query_term(name, v, q);
}

int query_read(struct slice text, struct arena *a, struct query *ret, struct errmsg *err)
{
    *ret = (struct query){.limit = QUERY_LIMIT, .until_us = 0};
    if (text.n > QUERY_BYTES_MAX) {
        errmsg_set(err, "The query is longer than %d bytes.", QUERY_BYTES_MAX);
        return Q_EINVAL;
    }
    while (text.n > 0) {
        struct slice v = split_next(&text, '&');
        const struct slice name = split_next(&v, '=');
        const int rv = name.n > 0 ? query_param(name, query_decode(a, v), ret) : 0;

        if (rv != 0) {
            errmsg_set(err,
                       rv == Q_ENOTFOUND ? "Requests cannot be filtered by %.*s."
                                         : "%.*s: the value is not valid.",
                       SLICE_FMT(name));
            return Q_EINVAL;
        }
    }
    return 0;
}

/* --- matching --- */

void query_add_param(struct buf *out, const char *name, struct slice value)
{
    buf_printf(out, "&%s=", name);
    percent_encode_all(out, value, PERCENT_UPPER);
}

struct slice query_text_of(const struct row *r, unsigned tag)
{
#define OF_TEXT(tag, member) \
    case tag:                \
        return r->member;
#define OF_NUM(tag, member)
    switch (tag) {
#define X(tag, type, member) OF_##type(tag, member)
#include "node/telemetry/store/row.def"
#undef X
    default:
        return SLICE("");
    }
}

static bool query_time_fits(const struct query *q, const struct row *r)
{
    return r->seen_us >= q->since_us && (q->until_us == 0 || r->seen_us < q->until_us) &&
           (q->before_us == 0 || row_order(q->before_us, q->before_id, r->seen_us, r->id) < 0);
}

bool query_matches(const struct query *q, const struct row *r)
{
    if (!query_time_fits(q, r) || ROW_IS_PERMANENT(r->kind) != q->lasting ||
        (q->has_kind ? r->kind != (uint64_t)q->kind
                     : ROW_IS_AUXILIARY(r->kind) || ROW_IS_JOINED(r->kind))) {
        return false;
    }
    for (size_t i = 0; i < q->n_terms; i++) {
        if (!slice_eq(query_text_of(r, q->terms[i].tag), q->terms[i].value)) {
            return false;
        }
    }
    return true;
}
