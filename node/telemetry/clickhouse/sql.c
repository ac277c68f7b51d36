#include "node/telemetry/clickhouse/sql.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/crypto.h"
#include "node/telemetry/store/foreign_lists.h"
#include "node/telemetry/store/owner_list.h"

/* These keep a statement within the default limits of the parser. */
#define SQL_ERASURES_MAX 200
#define SQL_ERASE_BYTES  (32u << 10)
#define SQL_TARGET_BYTES (2u << 20)

static const struct sql_column {
    const char *name;
    unsigned tag;
    bool text;
} sql_columns[] = {
#define SQL_TEXT             true
#define SQL_NUM              false
#define X(tag, type, member) {"`" #member "`", tag, SQL_##type},
#include "node/telemetry/store/row.def"
#undef X
};

static bool sql_is_content(const struct sql_column *c)
{
    return c->tag == QUERY_TAG_input || c->tag == QUERY_TAG_output || c->tag == QUERY_TAG_events ||
           c->tag == QUERY_TAG_input_preview || c->tag == QUERY_TAG_output_preview;
}

void sql_text(struct slice v, struct buf *out)
{
    buf_add_u8(out, '\'');
    for (size_t i = 0; i < v.n; i++) {
        buf_printf(out, "\\x%02x", (unsigned)(uint8_t)v.p[i]);
    }
    buf_add_u8(out, '\'');
}

/* --- the table --- */

static void sql_define(const char *before, bool has_content, struct buf *out)
{
    for (size_t i = 0; i < ARRAY_LEN(sql_columns); i++) {
        const struct sql_column *c = &sql_columns[i];
        buf_printf(out, "%s%s%s %s CODEC(ZSTD(1))%s", i > 0 ? ", " : "", before, c->name,
                   c->text ? "String" : "UInt64",
                   has_content && sql_is_content(c) ? " TTL content_expires" : "");
    }
}

void sql_create(const char *table, struct buf *out)
{
    static const char *const indexed[] = {"id", "trace", "user", "session"};

    buf_printf(out,
               "CREATE TABLE IF NOT EXISTS %s (digest UInt64, expires DateTime, content_expires "
               "DateTime, ",
               table);
    sql_define("", true, out);
    for (size_t i = 0; i < ARRAY_LEN(indexed); i++) {
        buf_printf(out, ", INDEX by_%s `%s` TYPE bloom_filter GRANULARITY 1", indexed[i],
                   indexed[i]);
    }
    buf_add_str(out, ") ENGINE = ReplacingMergeTree PARTITION BY intDiv(seen_us, 86400000000)"
                     " PRIMARY KEY seen_us ORDER BY (" SQL_KEY ") TTL expires");
}

void sql_extend(const char *table, struct buf *out)
{
    buf_printf(out, "ALTER TABLE %s ", table);
    sql_define("ADD COLUMN IF NOT EXISTS ", strcmp(table, SQL_ITEMS_TABLE) != 0, out);
}

void sql_probe(uint64_t until_us, struct buf *out)
{
    buf_printf(out,
               "WITH anyIf(engine, name = '" SQL_TABLE
               "') AS own SELECT toUInt64(1 + max(name = '" SQL_JOINED_TABLE
               "') * (1 + (anyIf(engine, name = '" SQL_ITEMS_TABLE "') = own))),"
               " toUInt64(own IN ('ReplacingMergeTree', 'SharedReplacingMergeTree')),"
               " toUInt64(own LIKE 'Replicated%%' AND arrayMap(x -> toUInt32OrZero(x), "
               "splitByChar('.', version())) >= [22, 9]),"
               " ifNull((SELECT seen_us FROM " SQL_TABLE " WHERE seen_us <= %" PRIu64
               " ORDER BY seen_us DESC LIMIT 1), 0)"
               " FROM system.tables WHERE database = currentDatabase() FORMAT RowBinary",
               until_us);
}

void sql_names(bool with_content, struct buf *out)
{
    for (size_t i = 0; i < ARRAY_LEN(sql_columns); i++) {
        if (with_content || !sql_is_content(&sql_columns[i])) {
            buf_printf(out, "%s, ", sql_columns[i].name);
        }
    }
}

void sql_fields(row_tags tags, struct buf *out)
{
    for (size_t i = 0, n = 0; i < ARRAY_LEN(sql_columns); i++) {
        if ((tags >> sql_columns[i].tag & 1) != 0) {
            buf_printf(out, "%s%s", n++ > 0 ? ", " : "", sql_columns[i].name);
        }
    }
}

void sql_insert(const char *table, struct buf *out)
{
    buf_printf(out, "INSERT INTO %s (", table);
    sql_names(true, out);
    buf_add_str(out, "digest, expires, content_expires) FORMAT RowBinary\n");
}

/* --- expiry --- */

uint64_t sql_keep_s(const struct retention_rule *rule, uint64_t keep_ms, bool content)
{
    if (rule != NULL && rule->keep_ms > 0 && rule->keep_ms < keep_ms) {
        keep_ms = rule->keep_ms;
    }
    if (rule != NULL && content && rule->content_ms > 0 && rule->content_ms < keep_ms) {
        keep_ms = rule->content_ms;
    }
    return keep_ms / 1000 + 1;
}

/* Writes the expiry column, then @op, then the value that it should have. */
static void sql_expiry(const struct retention *rules, uint64_t keep_ms, bool content,
                       const char *op, struct buf *out)
{
    const struct strmap_entry *e;

    buf_printf(out,
               "%sexpires %s toDateTime(least(%" PRIu32 ", intDiv(seen_us, 1000000) + [%" PRIu64,
               content ? "content_" : "", op, UINT32_MAX, sql_keep_s(NULL, keep_ms, content));
    for (size_t i = 0; (e = strmap_next(&rules->teams, &i)) != NULL;) {
        buf_printf(out, ", %" PRIu64, sql_keep_s(e->value, keep_ms, content));
    }
    buf_add_str(out, "][greatest(1, indexOf([''");
    for (size_t i = 0; (e = strmap_next(&rules->teams, &i)) != NULL;) {
        buf_add_str(out, ", ");
        sql_text(slice_of(e->key, e->key_n), out);
    }
    buf_add_str(out, "], team))]))");
}

/* Adds a command to an ALTER. It finds the requests that foreign_lists_hide() does. */
static void sql_purge_lists(struct buf *out)
{
    buf_printf(out,
               ", UPDATE output = '', output_preview = '' WHERE kind %% %u = %u AND "
               "bitAnd(flags, %u) = 0 AND model_asked IN (",
               ROW_JOINED, (unsigned)ROW_REQUEST, ROW_OWN_LIST);
    for (size_t i = 0; i < FOREIGN_LISTS_MODELS; i++) {
        buf_add_str(out, i > 0 ? ", " : "");
        sql_text(foreign_lists_models[i], out);
    }
    buf_add_str(out, ") AND input = '' AND input_preview = '' AND "
                     "(JSONType(output, 'data') = 'Array' OR match(output, ");
    sql_text(SLICE("^\\s*[{][^{[]*.data.\\s*:\\s*[[]"), out); /* It may have been cut short. */
    buf_add_str(out, "))");
}

void sql_retain(const char *table, const struct retention *rules, uint64_t keep_ms, struct buf *out)
{
    buf_printf(out, "ALTER TABLE %s UPDATE ", table);
    sql_expiry(rules, keep_ms, false, "=", out);
    buf_add_str(out, ", ");
    sql_expiry(rules, keep_ms, true, "=", out);
    buf_add_str(out, " WHERE ");
    sql_expiry(rules, keep_ms, false, "!=", out);
    buf_add_str(out, " OR ");
    sql_expiry(rules, keep_ms, true, "!=", out);
    sql_purge_lists(out);
    sql_content_strip(rules, out);
}

/* --- erasure --- */

/* Must stay equivalent to erasure_id_of(). */
static void sql_erasure_id(enum erase_what what, uint64_t until_us, struct buf *out)
{
    if (what == ERASE_TRACE || what == ERASE_ANONYMOUS) {
        buf_printf(out, "if(%s, '', if(trace = '' AND kind = %u, id, trace))",
                   what == ERASE_TRACE ? "0" : "`user` != ''", (unsigned)ROW_REQUEST);
    } else if (what == ERASE_SPAN) {
        buf_printf(out, "if(kind IN (%u, %u, %u), parent, id)", (unsigned)ROW_SCORE,
                   (unsigned)ROW_MEDIA, (unsigned)ROW_ATTEMPT);
    } else if (what == ERASE_JOINED) {
        buf_printf(out, "if(kind >= %u AND revision <= %" PRIu64 ", trace, '')", ROW_JOINED,
                   until_us + ERASURE_REVISION_US);
    } else if (what == ERASE_SCORE) {
        buf_printf(out, "if(kind = %u, id, '')", (unsigned)ROW_SCORE);
    } else {
        buf_add_str(out, what == ERASE_USER      ? "`user`"
                         : what == ERASE_SESSION ? "session"
                                                 : "project");
    }
}

#define SQL_OWNERS "JSONExtract(owners, 'Array(String)')"

static void sql_name(struct slice id, struct slice salt, struct buf *out)
{
    uint8_t hash[SHA256_BYTES];

    if (salt.n > 0) {
        struct sha256 *h = crypto_sha256_begin();

        crypto_sha256_add(h, salt);
        crypto_sha256_add(h, id);
        crypto_sha256_end(h, hash);
        id = slice_of((const char *)hash, sizeof hash);
    }
    sql_text(id, out);
}

/* Compares the things of the kind @wanted with the row's own id and those of its owners. */
static void sql_add_things(const struct erasure *e, enum erase_what wanted, struct slice salt,
                           struct buf *out)
{
    const char *kind = erase_what_text(wanted);
    enum erase_what what;
    struct slice id;
    size_t n = 0;

    for (struct slice things = e->things; erasure_next_thing(&things, &what, &id);) {
        if (what == wanted && n == 0 && salt.n > 0) {
            buf_add_str(out, " OR arrayExists(x -> SHA256(concat(");
            sql_text(salt, out);
            buf_add_str(out, ", x)) IN (");
        } else if (what == wanted) {
            buf_add_str(out, n > 0 ? ", " : " OR arrayExists(x -> x IN (");
        }
        if (what == wanted) {
            sql_name(id, salt, out);
            n++;
        }
    }
    if (n > 0) {
        buf_printf(out,
                   "), arrayPushBack(arrayMap(o -> substring(o, %zu), "
                   "arrayFilter(o -> startsWith(o, '%s:'), " SQL_OWNERS ")), ",
                   slice_str(kind).n + 2, kind);
        sql_erasure_id(wanted, e->until_us, out);
        buf_add_str(out, "))");
    }
}

struct sql_erasures {
    struct buf *out;
    uint64_t last, until;
    size_t n_left;
    uint64_t since_us;
    size_t bytes; /* Of their names. */
    struct slice salt;
};

static bool sql_add_erasure(void *arg, const struct erasure *e)
{
    struct sql_erasures *s = arg;

    if (e->until_us < s->since_us || e->no > s->until) {
        return true;
    }
    buf_printf(s->out, " OR (seen_us <= %" PRIu64, e->until_us);
    if (!slice_eq(e->team, SLICE(ERASURE_ALL_TEAMS))) {
        buf_add_str(s->out, " AND (team = ");
        sql_text(e->team, s->out);
        buf_add_str(s->out, " OR has(" SQL_OWNERS ", concat('" OWNER_LIST_TEAM ":', ");
        sql_text(e->team, s->out);
        buf_add_str(s->out, ")))");
    }
    buf_add_str(s->out, " AND (0");
    for (enum erase_what what = 0; what < ERASE_WHAT_N_; what++) {
        sql_add_things(e, what, s->salt, s->out);
    }
    buf_add_str(s->out, "))");
    s->last = e->no;
    s->bytes += e->things.n;
    return --s->n_left > 0 && s->bytes < SQL_ERASE_BYTES;
}

uint64_t sql_erased(struct erasures *erasures, uint64_t after, uint64_t until, bool hashes,
                    struct buf *out)
{
    char salt[16] = {0};
    struct sql_erasures s = {.out = out,
                             .last = until,
                             .until = until,
                             .n_left = SQL_ERASURES_MAX / 2, /* Statements repeat it. */
                             .salt = slice_of(salt, hashes ? sizeof salt : 0)};

    crypto_random(salt, sizeof salt);
    buf_add_u8(out, '0');
    (void)erasures_each(erasures, after, sql_add_erasure, &s);
    return s.last;
}

bool sql_not_erased(struct erasures *erasures, uint64_t since_us, struct buf *out)
{
    struct sql_erasures s = {
        .out = out, .until = UINT64_MAX, .n_left = SQL_ERASURES_MAX, .since_us = since_us};
    bool has_stopped;

    buf_add_str(out, " AND NOT (0");
    has_stopped = erasures_each(erasures, 0, sql_add_erasure, &s);
    buf_add_u8(out, ')');
    return !has_stopped;
}

/* --- queries --- */

/* Masks expired content, because ClickHouse deletes it only at a merge, possibly hours later. */
static void sql_value(const struct sql_column *c, struct buf *out)
{
    buf_printf(out, sql_is_content(c) ? "if(content_expires > now(), %s, '')" : "%s", c->name);
}

void sql_field(unsigned tag, struct buf *out)
{
    for (size_t i = 0; i < ARRAY_LEN(sql_columns); i++) {
        if (sql_columns[i].tag == tag) {
            sql_value(&sql_columns[i], out);
        }
    }
}

static void sql_bound(const char *test, uint64_t v, struct buf *out)
{
    if (v > 0) {
        buf_printf(out, " AND %s %" PRIu64, test, v);
    }
}

void sql_texts(struct buf *out)
{
    buf_add_str(out, "concat(''");
    for (size_t i = 0; i < ARRAY_LEN(sql_columns); i++) {
        if (sql_columns[i].text && sql_columns[i].tag != QUERY_TAG_parts) {
            buf_add_str(out, ", ");
            sql_value(&sql_columns[i], out);
        }
    }
    buf_add_u8(out, ')');
}

/* Must stay equivalent to query_matches(). */
static void sql_where(const struct query *q, struct buf *out)
{
    buf_add_str(out, " WHERE expires > now()");
    sql_bound("seen_us >=", q->since_us, out);
    sql_bound("seen_us <", q->until_us, out);
    sql_bound("seen_us <=", q->before_us, out);
    buf_printf(out, " AND kind %s %u", q->has_kind ? "=" : "<",
               (unsigned)(q->has_kind ? q->kind : ROW_MEDIA));
    if (q->before_us > 0) {
        buf_printf(out, " AND (seen_us < %" PRIu64 " OR id < ", q->before_us);
        sql_text(q->before_id, out);
        buf_add_u8(out, ')');
    }
    for (size_t i = 0; i < ARRAY_LEN(sql_columns); i++) {
        for (size_t t = 0; t < q->n_terms; t++) {
            if (q->terms[t].tag == sql_columns[i].tag) {
                buf_printf(out, " AND %s = ", sql_columns[i].name);
                sql_text(q->terms[t].value, out);
            }
        }
    }
}

void sql_select(row_tags tags, struct buf *out)
{
    for (size_t i = 0; i < ARRAY_LEN(sql_columns); i++) {
        const struct sql_column *c = &sql_columns[i];
        buf_add_str(out, i > 0 ? ", " : "SELECT ");
        if ((tags >> c->tag & 1) != 0) {
            sql_value(c, out);
        } else {
            buf_add_str(out, c->text ? "''" : "toUInt64(0)");
        }
        buf_printf(out, " AS c%u", c->tag);
    }
}

/* Any version of a score may name the target, and all are needed to merge them. */
static void sql_targets(struct query q, struct query_targets targets, struct buf *out)
{
    static const unsigned tags[] = {QUERY_TAG_trace, QUERY_TAG_parent, QUERY_TAG_session};
    struct slice team, id;
    uint64_t tag;

    q.before_us = 0;
    buf_add_str(out, " AND id IN (SELECT id FROM " SQL_TABLE);
    sql_where(&q, out);
    buf_add_str(out, " AND (0");
    for (size_t i = 0; i < ARRAY_LEN(tags); i++) {
        size_t n = 0;

        for (struct slice rest = targets.list;
             row_varint(&rest, &tag) && row_text(&rest, &team) && row_text(&rest, &id);) {
            if (tag == tags[i] && n++ == 0) {
                buf_add_str(out, " OR ");
                sql_field(tags[i], out);
                buf_add_str(out, " IN (");
            }
            if (tag == tags[i]) {
                buf_add_str(out, n > 1 ? ", " : "");
                sql_text(id, out);
            }
        }
        buf_add_str(out, n > 0 ? ")" : "");
    }
    buf_add_u8(out, ')');
    if (targets.with_indirect) { /* Must stay equivalent to score_index_is_indirect(). */
        buf_add_str(out, " UNION ALL SELECT id FROM " SQL_TABLE);
        sql_where(&q, out);
        buf_add_str(out, " AND (trace = '' AND parent != '' OR startsWith(trace, 'req_') OR "
                         "startsWith(parent, 'req_')) ORDER BY seen_us, id LIMIT 1");
    }
    buf_add_u8(out, ')');
}

void sql_list(const struct query *q, struct query_targets targets, struct buf *out)
{
    const row_tags content = QUERY_BIT(input) | QUERY_BIT(output) | QUERY_BIT(events);

    sql_select(q->content ? ROW_TAGS_ALL : ~content, out);
    buf_add_str(out, " FROM " SQL_TABLE);
    sql_where(q, out);
    if (targets.list.n > 0 && targets.list.n < SQL_TARGET_BYTES) {
        sql_targets(*q, targets, out);
    }
    buf_printf(out,
               " ORDER BY seen_us DESC, id DESC LIMIT 1 BY " SQL_KEY " LIMIT %zu FORMAT RowBinary",
               q->limit);
}
