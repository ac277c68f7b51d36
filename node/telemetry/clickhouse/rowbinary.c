#include "node/telemetry/clickhouse/rowbinary.h"

#include "node/telemetry/clickhouse/sql.h"
#include "node/telemetry/model/joined.h"
#include "node/telemetry/store/row_content.h"

static void rowbinary_put_time(struct buf *out, uint64_t s)
{
    buf_add_u32le(out, s < UINT32_MAX ? (uint32_t)s : UINT32_MAX);
}

size_t rowbinary_write(struct slice rows, bool joined, const struct retention *rules,
                       uint64_t keep_ms, struct buf *out)
{
    struct slice bytes;
    struct row r;
    struct buf meta;
    struct arena a;
    size_t n = 0;

    arena_init(&a, NULL);
    buf_init(&meta, ROW_LONG_TEXT_BYTES_MAX);
    while (row_next(&rows, &bytes) == 1) {
        const struct retention_rule *rule;
        if (row_read(bytes, &r) != 0 || ROW_IS_PERMANENT(r.kind) ||
            ROW_IS_JOINED(r.kind) != joined) {
            continue;
        }
        rule = retention_of(rules, r.team);
        if (rule != NULL && rule->content_ms > 0) { /* A TTL cannot remove a part of a column. */
            row_purge_meta_content(&r, &meta);
            if (row_content_strip(&r, &a) && r.kind == JOINED_SUMMARY) {
                r.joined |= JOINED_ABRIDGED;
            }
            (void)row_content_strip_errors(&r, &a);
        }
#define PUT_TEXT             row_add_text
#define PUT_NUM              buf_add_u64le
#define X(tag, type, member) PUT_##type(out, r.member);
#include "node/telemetry/store/row.def"
#undef X
        /* The digest keeps a span and its updates apart. Requests use 0, so that copies with and
         * without content are deduplicated. */
        buf_add_u64le(out, r.kind == ROW_REQUEST && r.source.n == 0 ? 0 : slice_hash(bytes, 0));
        rowbinary_put_time(out, r.seen_us / 1000000 + sql_keep_s(rule, keep_ms, false));
        rowbinary_put_time(out, r.seen_us / 1000000 + sql_keep_s(rule, keep_ms, true));
        n++;
    }
    buf_deinit(&meta);
    arena_deinit(&a);
    return n;
}

bool rowbinary_next(struct slice *body, row_tags tags, struct row *r)
{
    struct slice s = *body;
    bool ok = true;

#define GET_TEXT(to)         row_text(&s, to)
#define GET_NUM(to)          row_numbers(&s, to, 1)
#define X(tag, type, member) ok = ok && ((tags >> (tag) & 1) == 0 || GET_##type(&r->member));
#include "node/telemetry/store/row.def"
#undef X
    *body = ok ? s : *body;
    return ok;
}

int rowbinary_list(struct slice body, bool truncated, const struct query *q, struct buf *out)
{
    struct row r, last = {.seen_us = 0};
    struct slice rest = body;
    size_t n = 0;

    for (; rowbinary_next(&rest, ROW_TAGS_ALL, &r); n++) {
        last.seen_us = r.seen_us;
        last.id = r.id;
    }
    if (n > q->limit || (truncated ? n == 0 : rest.n > 0)) {
        return Q_EPROTO;
    }
    row_add(out, truncated || n == q->limit ? &last : &(struct row){.seen_us = 0});
    while (rowbinary_next(&body, ROW_TAGS_ALL, &r)) {
        row_add(out, &r);
    }
    return 0;
}
