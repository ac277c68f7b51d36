#include "node/telemetry/store/row.h"

#include <endian.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/jsonw.h"
#include "base/money.h"
#include "node/telemetry/store/foreign_lists.h"
#include "node/telemetry/store/marks.h"
#include "node/telemetry/store/query.h"
#include "node/telemetry/store/row_body.h"

#define VARINT_BYTES_MAX    10
#define ROW_TEXTS_BYTES_MAX (ROW_LONG_BYTES_MAX - 4096) /* The rest is for tags and numbers. */

enum { /* Counts the fields. */
#define X(tag, type, member) ROW_HAS_##member,
#include "node/telemetry/store/row.def"
#undef X
       ROW_FIELDS
};
static const char *const row_kinds[] = {
#define X(id, name) name,
    ROW_KINDS(X)
#undef X
};

const char *row_kind_text(uint64_t kind)
{
    return kind < ROW_KIND_N_ ? row_kinds[kind] : "span";
}

bool row_kind_parse(struct slice name, enum row_kind *ret)
{
    for (unsigned i = 0; i < ROW_KIND_N_; i++) {
        if (slice_ieq(name, slice_str(row_kinds[i]))) {
            *ret = (enum row_kind)i;
            return true;
        }
    }
    return false;
}

static inline char *put_varint(char *p, uint64_t v)
{
    for (; v >= 0x80; v >>= 7) {
        *p++ = (char)(v | 0x80);
    }
    *p++ = (char)v;
    return p;
}

bool row_varint(struct slice *s, uint64_t *ret)
{
    uint64_t v = 0;

    for (size_t i = 0; i < s->n && i < VARINT_BYTES_MAX; i++) {
        v |= (uint64_t)((uint8_t)s->p[i] & 0x7f) << (7 * i);
        if (((uint8_t)s->p[i] & 0x80) == 0) {
            *s = slice_of(s->p + i + 1, s->n - i - 1);
            *ret = v;
            return true;
        }
    }
    return false;
}

void row_add_varint(struct buf *out, uint64_t v)
{
    char bytes[VARINT_BYTES_MAX];

    buf_add(out, bytes, (size_t)(put_varint(bytes, v) - bytes));
}

bool row_text(struct slice *s, struct slice *ret)
{
    uint64_t n;

    if (!row_varint(s, &n) || n > s->n) {
        return false;
    }
    *ret = slice_of(s->p, n);
    *s = slice_of(s->p + n, s->n - n);
    return true;
}

void row_add_text(struct buf *out, struct slice text)
{
    row_add_varint(out, text.n);
    buf_add_slice(out, text);
}

/* Most varints have one byte. Timestamps have eight, which are decoded without a loop. */
static inline __attribute__((always_inline)) bool read_varint(struct slice *s, uint64_t *ret)
{
    uint64_t v = UINT64_MAX, ends;
    size_t n = 1;

    if (s->n > 0 && (uint8_t)s->p[0] < 0x80) {
        v = (uint8_t)s->p[0];
    } else {
        if (s->n >= sizeof v) {
            memcpy(&v, s->p, sizeof v);
        }
        v = le64toh(v);
        ends = ~v & 0x8080808080808080u;
        if (ends == 0) {
            struct slice rest = *s; /* A copy keeps the caller's slice in registers. */
            bool ok = row_varint(&rest, ret);
            *s = rest;
            return ok;
        }
        n += (size_t)__builtin_ctzll(ends) / 8;
        v &= ends ^ (ends - 1);
        v = (v & 0x007f007f007f007fu) | (v & 0x7f007f007f007f00u) >> 1;
        v = (v & 0x00003fff00003fffu) | (v & 0x3fff00003fff0000u) >> 2;
        v = (v & 0x000000000fffffffu) | (v & 0x0fffffff00000000u) >> 4;
    }
    *ret = v;
    *s = slice_of(s->p + n, s->n - n);
    return true;
}

/* --- writing; a field is tag * 2 + 1 and a text, or tag * 2 and a number --- */

static inline char *put_TEXT(char *p, unsigned tag, struct slice v)
{
    if (v.n > 0) {
        *p++ = (char)(tag << 1 | 1);
        p = put_varint(p, v.n);
        memcpy(p, v.p, v.n);
        p += v.n;
    }
    return p;
}

static inline char *put_NUM(char *p, unsigned tag, uint64_t v)
{
    if (v > 0) {
        *p++ = (char)(tag << 1);
        p = put_varint(p, v);
    }
    return p;
}

static size_t row_limit(const struct row *r, const struct slice *field)
{
    const bool is_long = field == &r->input || field == &r->output || field == &r->meta ||
                         field == &r->events || field == &r->links;

    if ((r->flags & ROW_LONG) == 0 || !is_long) {
        return ROW_TEXT_BYTES_MAX;
    }
    return r->kind == ROW_MEDIA ? ROW_MEDIA_BYTES_MAX : ROW_LONG_TEXT_BYTES_MAX;
}

static inline __attribute__((always_inline)) size_t row_text_bytes(const struct row *r,
                                                                   size_t *ret_longest)
{
    size_t texts = 0, longest = 0;

#define SUM_TEXT(member)  \
    texts += r->member.n; \
    longest = r->member.n > longest ? r->member.n : longest;
#define SUM_NUM(member)
#define X(tag, type, member) SUM_##type(member)
#include "node/telemetry/store/row.def"
#undef X
    *ret_longest = longest;
    return texts;
}

/* Cuts each text to its limit, and to @most. */
static void row_bound(struct row *r, size_t most, struct arena *a)
{
#define BOUND_TEXT(member) \
    r->member =            \
        row_cut(r->member, row_limit(r, &r->member) < most ? row_limit(r, &r->member) : most, a);
#define BOUND_NUM(member)
#define X(tag, type, member) BOUND_##type(member)
#include "node/telemetry/store/row.def"
#undef X
    r->flags = (r->flags & UINT32_MAX) | ROW_CUT; /* An offset in `meta` no longer holds. */
}

/* Runs for every request, so it reserves space once and then writes without checks. */
static void row_put(struct buf *out, const struct row *r, size_t texts)
{
    char *begin = buf_reserve(out, 4 + texts + (size_t)ROW_FIELDS * (VARINT_BYTES_MAX + 1));
    char *p;
    size_t n;

    if (begin == NULL) {
        return;
    }
    p = begin + 4;
#define X(tag, type, member) p = put_##type(p, tag, r->member);
#include "node/telemetry/store/row.def"
#undef X
    n = (size_t)(p - begin) - 4;
    for (unsigned i = 0; i < 4; i++) {
        begin[i] = (char)(n >> (8 * i));
    }
    out->n += n + 4;
}

void row_add(struct buf *out, const struct row *r)
{
    size_t longest, texts = row_text_bytes(r, &longest);
    struct row bounded;
    struct arena a;

    if (longest <= ROW_TEXT_BYTES_MAX || !row_is_long(r)) {
        row_put(out, r, texts);
        return;
    }
    bounded = *r;
    arena_init(&a, NULL);
    row_bound(&bounded, SIZE_MAX, &a);
    if (row_text_bytes(&bounded, &longest) > ROW_TEXTS_BYTES_MAX) {
        row_bound(&bounded, ROW_LONG_TEXT_BYTES_MAX / 2, &a);
    }
    row_put(out, &bounded, row_text_bytes(&bounded, &longest));
    arena_deinit(&a);
}

/* Another thread has last used the memory at @to, and memcpy() would wait for each page of it. */
static char *row_copy_body(char *to, const struct chunkq *body)
{
    enum { LINE_BYTES = 64, AHEAD_BYTES = 2048 };

    for (const struct chunk *c = body->first; c != NULL; c = c->next) {
        const char *from = c->p, *end = c->p + c->n;

        for (; end - from > AHEAD_BYTES; from += LINE_BYTES, to += LINE_BYTES) {
            __builtin_prefetch(from + AHEAD_BYTES);
            __builtin_prefetch(to + AHEAD_BYTES, 1);
            memcpy(to, from, LINE_BYTES);
        }
        to = slice_put(to, slice_of(from, (size_t)(end - from)));
    }
    return to;
}

/* Readers take fields in any order, so the input comes last. */
void row_add_with_body(struct buf *out, const struct row *r, const struct chunkq *body)
{
    const size_t at = out->n;
    uint32_t length;
    char *p;

    row_add(out, r);
    p = out->n > at ? buf_reserve(out, 1 + VARINT_BYTES_MAX + body->n_bytes) : NULL;
    if (p == NULL) {
        out->n = at;
        return;
    }
    *p++ = (char)(QUERY_TAG_input << 1 | 1);
    p = put_varint(p, body->n_bytes);
    out->n = (size_t)(row_copy_body(p, body) - out->p);
    length = htole32((uint32_t)(out->n - at - sizeof length));
    memcpy(out->p + at, &length, sizeof length);
}

void row_extend(struct buf *out, size_t at, const struct row *more)
{
    struct buf fields;
    uint32_t length;

    buf_init(&fields, ROW_BYTES_MAX);
    row_add(&fields, more);
    if (!fields.full && out->n - at + fields.n <= ROW_LONG_BYTES_MAX) {
        buf_add(out, fields.p + sizeof length, fields.n - sizeof length);
        length = htole32((uint32_t)(out->n - at - sizeof length));
        memcpy(out->p + at, &length, sizeof length);
    }
    buf_deinit(&fields);
}

bool row_is_long(const struct row *r)
{
    size_t longest;
    bool is = row_text_bytes(r, &longest) > ROW_TEXTS_BYTES_MAX;

    if (longest <= ROW_TEXT_BYTES_MAX) {
        return false;
    }
#define LONG_TEXT(member) is = is || r->member.n > row_limit(r, &r->member);
#define LONG_NUM(member)
#define X(tag, type, member) LONG_##type(member)
#include "node/telemetry/store/row.def"
#undef X
    return is;
}

/* --- reading --- */

int row_next(struct slice *rows, struct slice *ret_row)
{
    uint32_t length = 0;
    size_t n;

    if (rows->n == 0) {
        return 0;
    }
    if (rows->n >= sizeof length) {
        memcpy(&length, rows->p, sizeof length);
    }
    n = le32toh(length);
    if (rows->n < 4 || n > rows->n - 4 || n > ROW_LONG_BYTES_MAX) {
        return Q_EPROTO;
    }
    *ret_row = slice_of(rows->p + 4, n);
    *rows = slice_of(rows->p + 4 + n, rows->n - 4 - n);
    return 1;
}

bool row_numbers(struct slice *bytes, uint64_t *ret, size_t n)
{
    if (bytes->n < n * sizeof *ret) {
        return false;
    }
    memcpy(ret, bytes->p, n * sizeof *ret);
    for (size_t i = 0; i < n; i++) {
        ret[i] = le64toh(ret[i]);
    }
    *bytes = slice_of(bytes->p + n * sizeof *ret, bytes->n - n * sizeof *ret);
    return true;
}

static void row_set_text(struct row *r, unsigned tag, struct slice v)
{
#define SET_TEXT(tag, member) \
    case tag:                 \
        r->member = v;        \
        break;
#define SET_NUM(tag, member)
    switch (tag) {
#define X(tag, type, member) SET_##type(tag, member)
#include "node/telemetry/store/row.def"
#undef X
    default:
        break;
    }
#undef SET_TEXT
#undef SET_NUM
}

static void row_set_num(struct row *r, unsigned tag, uint64_t v)
{
#define SET_NUM(tag, member) \
    case tag:                \
        r->member = v;       \
        break;
#define SET_TEXT(tag, member)
    switch (tag) {
#define X(tag, type, member) SET_##type(tag, member)
#include "node/telemetry/store/row.def"
#undef X
    default:
        break;
    }
}

/* Consumes the field with @tag, if it comes next and is well formed. */
static inline __attribute__((always_inline)) uint64_t take_NUM(struct slice *s, unsigned tag)
{
    struct slice rest;
    uint64_t v = 0;

    if (s->n > 1 && (uint8_t)s->p[0] == tag << 1) {
        rest = slice_of(s->p + 1, s->n - 1);
        *s = read_varint(&rest, &v) ? rest : *s;
    }
    return v;
}

static inline __attribute__((always_inline)) struct slice take_TEXT(struct slice *s, unsigned tag)
{
    struct slice v = SLICE("");

    if (s->n > 1 && (uint8_t)s->p[0] == (tag << 1 | 1) && (uint8_t)s->p[1] < 0x80 &&
        (uint8_t)s->p[1] <= s->n - 2) {
        v = slice_of(s->p + 2, (uint8_t)s->p[1]);
        *s = slice_of(v.p + v.n, s->n - 2 - v.n);
    }
    return v;
}

/* The fast path expects fields in the order in which they are written. The loop takes over at the
 * first field that is long, unknown or out of order. */
int row_read_stored(struct slice bytes, struct row *ret)
{
#define X(tag, type, member) ret->member = take_##type(&bytes, tag);
#include "node/telemetry/store/row.def"
#undef X
    while (bytes.n > 0) {
        unsigned field = (uint8_t)bytes.p[0];
        uint64_t v;
        bytes = slice_of(bytes.p + 1, bytes.n - 1);
        if (!read_varint(&bytes, &v) || ((field & 1) != 0 && v > bytes.n)) {
            return Q_EPROTO;
        }
        if ((field & 1) == 0) {
            row_set_num(ret, field >> 1, v);
            continue;
        }
        row_set_text(ret, field >> 1, slice_of(bytes.p, (size_t)v));
        bytes = slice_of(bytes.p + v, bytes.n - (size_t)v);
    }
    return 0;
}

int row_read(struct slice bytes, struct row *ret)
{
    const int rv = row_read_stored(bytes, ret);

    if (rv == 0 && ret->output.n + ret->output_preview.n > 0) {
        foreign_lists_hide(ret);
    }
    return rv;
}

bool row_may_be(struct slice bytes, struct slice id)
{
    struct slice own = take_TEXT(&bytes, 1);

    return own.n == 0 || (own.n == id.n && own.p[own.n - 1] == id.p[id.n - 1] && slice_eq(own, id));
}

void row_fill(struct row *r, const struct row *before)
{
    const uint64_t lasting =
        before->flags & (ROW_LONG | ROW_CHAIN | ROW_PUBLIC | ROW_APP_ROOT | ROW_UNRECORDED);
    const uint64_t own = r->flags;

    r->flags &= ~(uint64_t)ROW_LONG; /* It says nothing about the update. */
#define FILL_TEXT(member)    r->member = r->member.n > 0 ? r->member : before->member;
#define FILL_NUM(member)     r->member = r->member > 0 ? r->member : before->member;
#define X(tag, type, member) FILL_##type(member)
#include "node/telemetry/store/row.def"
#undef X
    r->flags |= own | lasting;
    if (r->total_us == 0 && r->at_us > 0 && r->end_us > r->at_us) {
        r->total_us = r->end_us - r->at_us;
    }
}

void row_purge_meta_content(struct row *r, struct buf *scratch)
{
    struct jsonw w;

    if (row_has_meta_content(r)) {
        buf_clear(scratch);
        buf_add(scratch, r->meta.p, (size_t)(r->flags >> ROW_META_CONTENT_SHIFT));
        jsonw_resume(&w, scratch, true);
        jsonw_obj_end(&w);
        r->meta = buf_slice(scratch);
    }
}

int row_order(uint64_t a_us, struct slice a_id, uint64_t b_us, struct slice b_id)
{
    return a_us != b_us ? (a_us > b_us ? -1 : 1) : slice_cmp(b_id, a_id);
}

/* --- JSON; core fields are always present, the others only when set --- */

static void row_json_text(struct jsonw *w, const char *key, struct slice v)
{
    if (v.n > 0) {
        jsonw_kslice(w, key, v);
    }
}

/* Writes a stored object or array as JSON, and anything else, such as a truncated one, as a
 * string. */
static void row_json_raw(struct jsonw *w, const char *key, struct slice v)
{
    yyjson_doc *doc;

    if (v.n == 0) {
        return;
    }
    jsonw_key(w, key);
    if ((v.p[0] == '{' || v.p[0] == '[') && json_parse_raw_numbers(v, &doc, NULL) == 0) {
        yyjson_doc_free(doc);
        jsonw_raw(w, v);
    } else {
        jsonw_slice(w, v);
    }
}

void row_json_time(struct jsonw *w, const char *key, uint64_t at_us)
{
    char text[64];
    struct civil c;

    civil_from_ms((int64_t)(at_us / 1000), &c);
    (void)snprintf(text, sizeof text, "%04d-%02d-%02dT%02d:%02d:%02d.%06u+00:00", c.year, c.month,
                   c.day, c.hour, c.minute, c.second, (unsigned)(at_us % 1000000));
    jsonw_kstr(w, key, text);
}

static void row_json_identity(struct jsonw *w, const struct row *r)
{
    char at[CIVIL_TEXT_BYTES];

    civil_text((int64_t)(r->at_us / 1000), at);
    jsonw_kslice(w, "id", r->id);
    jsonw_kstr(w, "kind", row_kind_text(r->kind));
    jsonw_kstr(w, "at", at);
    jsonw_ku64(w, "at_us", r->at_us);
    jsonw_ku64(w, "seen_us", r->seen_us);
    jsonw_kslice(w, "key", r->key);
    jsonw_kslice(w, "team", r->team);
    row_json_text(w, "node", r->node);
    row_json_text(w, "source", r->source);
    row_json_text(w, "trace", r->trace);
    row_json_text(w, "parent", r->parent);
    row_json_text(w, "span_id", r->span_id);
    row_json_text(w, "name", r->name);
    row_json_text(w, "user", r->user);
    row_json_text(w, "session", r->session);
    row_json_text(w, "agent", r->agent);
    row_json_text(w, "subagent", r->subagent);
    row_json_text(w, "child_path", r->child_path);
    row_json_text(w, "rpc_method", r->rpc_method);
    row_json_text(w, "client_ip", r->client_ip);
    row_json_text(w, "trace_name", r->trace_name);
    row_json_text(w, "prompt", r->prompt);
    if (r->prompt_version > 0) {
        jsonw_ku64(w, "prompt_version", r->prompt_version);
    }
    row_json_text(w, "environment", r->environment);
    row_json_text(w, "release", r->release);
    row_json_text(w, "version", r->version);
    row_json_text(w, "project", r->project);
    row_json_text(w, "dataset", r->dataset);
    row_json_text(w, "ran", r->ran);
    row_json_text(w, "author", r->author);
    row_json_text(w, "config", r->config);
}

static void row_json_wait(struct jsonw *w, const struct row *r)
{
    if (r->wait_us > 0) {
        jsonw_ku64(w, "wait_us", r->wait_us);
        jsonw_kslice(w, "wait_reason", r->wait_reason);
    }
    if (r->share.n > 0) {
        jsonw_kslice(w, "share", r->share);
        jsonw_ku64(w, "priority", r->priority);
    }
}

void row_json(struct jsonw *w, const struct row *r, bool content)
{
    char cost[AMOUNT_TEXT_BYTES];

    jsonw_obj(w);
    row_json_identity(w, r);
    jsonw_kslice(w, "model_asked", r->model_asked);
    jsonw_kslice(w, "provider", r->provider);
    jsonw_kslice(w, "model", r->model);
    jsonw_ku64(w, "status", r->status);
    jsonw_kslice(w, "code", r->code);
    row_json_text(w, "chosen", r->chosen);
    row_json_text(w, "diverted_from", r->diverted_from);
    row_json_text(w, "diverted_reason", r->diverted_reason);
    row_json_text(w, "finish_reason", r->finish_reason);
    marks_write(w, r->marks);
    jsonw_kslice(w, "why", r->why);
    jsonw_ku64(w, "attempts", r->attempts);
    if (r->kind == ROW_ATTEMPT) {
        jsonw_kbool(w, "error", (r->flags & ROW_FAILED) != 0);
    }
    row_json_raw(w, "failures", r->failures);
    row_json_raw(w, "findings", r->findings);
    jsonw_kbool(w, "stream", (r->flags & ROW_STREAM) != 0);
    jsonw_kbool(w, "client_left", (r->flags & ROW_CLIENT_LEFT) != 0);
    jsonw_ku64(w, "input_tokens", r->input_tokens);
    jsonw_ku64(w, "output_tokens", r->output_tokens);
    jsonw_ku64(w, "cached_tokens", r->cached_tokens);
    jsonw_kstr(w, "cost_usd", amount_text((i128)r->cost_pusd, 12, cost));
    if (r->kind <= ROW_TRACE) {
        jsonw_kstr(w, "list_cost_usd",
                   amount_text((i128)(r->cost_pusd + r->discount_pusd), 12, cost));
        jsonw_kstr(w, "charged_usd", amount_text((i128)(r->cost_pusd + r->markup_pusd), 12, cost));
    }
    if ((r->flags & ROW_UNPRICED) != 0) {
        jsonw_kbool(w, "unpriced", true);
    }
    if (r->estimated_pusd > 0) {
        jsonw_kstr(w, "estimated_cost_usd", amount_text((i128)r->estimated_pusd, 12, cost));
    }
    if ((r->flags & ROW_CACHE_HIT) != 0) {
        jsonw_kbool(w, "cache_hit", true);
    }
    if (r->reserved_pusd > 0) {
        jsonw_kstr(w, "reserved_usd", amount_text((i128)r->reserved_pusd, 12, cost));
    }
    if (row_paid_twice(r) > 0) {
        jsonw_kstr(w, "paid_twice_usd", amount_text(row_paid_twice(r), 12, cost));
    }
    if (row_cache_savings(r) > 0) {
        jsonw_kstr(w, "cache_savings_usd", amount_text(row_cache_savings(r), 12, cost));
    }
    if (row_has_miss(r)) {
        jsonw_kslice(w, "cache_miss", r->ROW_MISS_CAUSE);
        row_json_text(w, "cache_miss_detail", r->ROW_MISS_DETAIL);
        row_json_text(w, "cache_miss_earlier", r->ROW_MISS_EARLIER);
        jsonw_kstr(w, "cache_loss_usd", amount_text(row_cache_loss(r), 12, cost));
    }
    row_json_text(w, "budget", r->budget);
    jsonw_ku64(w, "total_us", r->total_us);
    jsonw_ku64(w, "first_byte_us", r->first_byte_us);
    jsonw_ku64(w, "overhead_us", r->overhead_us);
    row_json_wait(w, r);
    row_json_text(w, "input_preview", r->input_preview);
    row_json_text(w, "output_preview", r->output_preview);
    row_json_raw(w, "tools", r->tools);
    row_json_raw(w, "route_targets", r->route_targets);
    row_json_raw(w, "tags", r->tags);
    row_json_raw(w, "owners", r->owners);
    row_json_raw(w, "metadata", r->meta);
    row_json_raw(w, "links", r->links);
    if ((r->flags & ROW_CUT) != 0) {
        jsonw_kbool(w, "cut", true);
    }
    if ((r->flags & ROW_UNRECORDED) != 0) {
        jsonw_kstr(w, "content_dropped", "The team did not have record_content.");
    }
    if (content) {
        row_json_raw(w, "input", r->input);
        row_json_raw(w, "output", r->output);
        row_json_raw(w, "events", r->events);
        row_json_raw(w, "details", r->details);
    }
    jsonw_obj_end(w);
}
