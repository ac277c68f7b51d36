/* A query in JSON, or else the text of a filter. A valid one is run on a few rows and compiled to
 * SQL. The same bytes are also read as the parameters of the request list, as a call between nodes,
 * as its marks and notes, and as the groups or users of another node and of ClickHouse. */
#include "base/check.h"
#include "node/telemetry/clickhouse/sql_owners.h"
#include "node/telemetry/clickhouse/sql_query.h"
#include "node/telemetry/model/assembly.h"
#include "node/telemetry/model/list_params.h"
#include "node/telemetry/model/output.h"
#include "node/telemetry/query/join_index.h"
#include "node/telemetry/scan/scan_call.h"

#define FUZZ_BYTES     (64u << 20)
#define FUZZ_NOW_US    1790000000000000u
#define FUZZ_POSITIONS 1000

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void write_rows(struct buf *out)
{
    struct row r = {.id = SLICE("a"),
                    .trace = SLICE("t"),
                    .user = SLICE("ada"),
                    .session = SLICE("s"),
                    .tags = SLICE("[\"x\",\"y\",1]"),
                    .meta = SLICE("{\"a.b\":{\"c\":[-1.5,\"z\"]}}"),
                    .kind = ROW_AGENT,
                    .seen_us = FUZZ_NOW_US,
                    .input_tokens = 7,
                    .cost_pusd = 9};

    row_add(out, &r);
    r.parent = r.id;
    r.id = SLICE("b");
    r.kind = ROW_GENERATION;
    row_add(out, &r);
    row_add(out,
            &(struct row){.id = SLICE("c"), .at_us = 1, .status = 500, .total_us = UINT64_MAX});
}

/* Groups that went over the wire are the same as before. */
static void check_merge(struct aggregate *a, struct slice input)
{
    const struct sql_scope scope = sql_query_scope(a->statement);
    struct buf first, second;
    struct aggregate copy;
    struct result r;

    buf_init(&first, FUZZ_BYTES);
    buf_init(&second, FUZZ_BYTES);
    aggregate_init(&copy, a->statement);
    aggregate_write(a, &first);
    ASSERT(aggregate_merge(&copy, buf_slice(&first)));
    aggregate_write(&copy, &second);
    ASSERT(first.n == second.n && copy.groups.n_live == a->groups.n_live);
    (void)aggregate_merge(&copy, input);
    if (sql_groups_apply(&scope)) {
        (void)sql_groups_read(input, &copy);
    }
    aggregate_finish(&copy, &r);
    aggregate_deinit(&copy);
    buf_deinit(&first);
    buf_deinit(&second);
}

static void run(const struct statement *s, struct slice input)
{
    struct score_index scores;
    struct collector c;
    struct buf rows, out;
    struct result r;
    struct jsonw w;
    yyjson_doc *doc;

    buf_init(&rows, FUZZ_BYTES);
    buf_init(&out, FUZZ_BYTES);
    write_rows(&rows);
    score_index_init(&scores);
    collector_init(&c, s, &scores);
    assembly_run(&(struct assembly){.collector = &c}, buf_slice(&rows));
    collector_page(&c);
    if (c.n_entries > 0) {
        collector_complete(&c);
        assembly_run(&(struct assembly){.collector = &c}, buf_slice(&rows));
    }
    collector_finish(&c, &r);
    ASSERT(r.n_items + r.n_groups <= s->limit);
    ASSERT(!scan_call_ranks_by_start(s) || s->n_sort > 0);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    output_result(&(struct output){.statement = s}, &r, &w);
    jsonw_obj_end(&w);
    ASSERT(json_parse_loose_raw(buf_slice(&out), &doc) == 0);
    yyjson_doc_free(doc);
    if (s->has_groups) {
        check_merge(&c.aggregate, input);
    }
    if (s->source != FROM_AUTHORED) {
        const struct sql_scope scope = sql_query_scope(s);

        buf_clear(&out);
        sql_query_seeds(&scope, &(struct sql_seeds){.is_ranked = !s->has_groups}, &out);
        if (sql_groups_apply(&scope)) {
            (void)sql_groups(&scope, &(struct sql_groups){.split_us = 1}, &out);
        } else if (sql_owners_apply(&scope)) {
            (void)owners_merge(&c.owners, input);
            (void)sql_owners(&scope, &(struct sql_groups){.split_us = 1}, &c.owners, &out);
        }
        ASSERT(slice_find(buf_slice(&out), ';') == out.n); /* No text has left its literal. */
    }
    collector_deinit(&c);
    score_index_deinit(&scores);
    buf_deinit(&rows);
    buf_deinit(&out);
}

/* Only empty ranges are lost when the ranges are passed on. */
static void check_ranges(struct slice ranges)
{
    struct scan_range range, back;
    struct buf out;

    buf_init(&out, FUZZ_BYTES);
    for (; scan_call_next_range(&ranges, &range); buf_clear(&out)) {
        struct slice written;
        scan_call_write_range(&range, &out);
        written = buf_slice(&out);
        ASSERT(scan_call_next_range(&written, &back) == (range.from < range.to));
        ASSERT(out.n == 0 || memcmp(&back, &range, sizeof back) == 0);
    }
    buf_deinit(&out);
}

/* Another node may send its seeds in any order, twice, or cut short. */
static void check_seeds(struct slice data)
{
    const size_t limit = 4;
    const struct seed bar = scan_call_seed(true, data, 0);
    struct buf seeds;
    size_t n;

    buf_init(&seeds, FUZZ_BYTES);
    buf_add(&seeds, &bar, sizeof bar);
    buf_add_slice(&seeds, data);
    n = scan_call_sort_seeds(&seeds, limit);
    ASSERT(n >= 1 && n <= limit && seeds.n == n * sizeof bar);
    ASSERT(memcmp(seeds.p, &bar, sizeof bar) <= 0);
    for (size_t at = sizeof bar; at < seeds.n; at += sizeof bar) {
        ASSERT(memcmp(seeds.p + at - sizeof bar, seeds.p + at, sizeof bar) < 0);
    }
    buf_deinit(&seeds);
}

/* A call is written as it was read. The readers ignore any bytes that follow it. */
static void check_call(struct slice input)
{
    struct scan_response response;
    struct scan_request request;
    struct buf out;

    buf_init(&out, FUZZ_BYTES);
    if (scan_call_read(input, &request)) {
        scan_call_write(&request, &out);
        ASSERT(slice_starts(input, buf_slice(&out)));
        ASSERT(!scan_call_read(slice_of(out.p, out.n - 1), &(struct scan_request){.op = 0}));
        check_ranges(request.ranges);
    }
    buf_clear(&out);
    if (scan_call_read_response(input, &response)) {
        scan_call_write_response(&response, &out);
        ASSERT(slice_starts(input, buf_slice(&out)));
        check_ranges(response.ranges);
        check_seeds(response.data);
    }
    buf_deinit(&out);
}

/* Each cell of a column is written as it was read, and is found by its trace. */
static void check_scores(struct slice input)
{
    struct keymap values = {.n = 0};
    const struct score_cell *cells, *copies;
    struct score_index x, copy;
    size_t n, n_copies;
    struct buf out;

    score_index_init(&x);
    score_index_init(&copy);
    buf_init(&out, FUZZ_BYTES);
    (void)score_index_read(&x, input);
    cells = score_index_cells(&x, &n);
    for (size_t i = 0; i < n; i++) {
        score_index_write(&cells[i], &values, &out);
    }
    ASSERT(out.full || score_index_read(&copy, buf_slice(&out)));
    copies = score_index_cells(&copy, &n_copies);
    ASSERT(out.full || n_copies == n);
    for (size_t i = 0; i < n_copies; i++) {
        ASSERT(slice_eq(copies[i].row, cells[i].row));
        ASSERT(memcmp(copies[i].keys, cells[i].keys, sizeof cells->keys) == 0);
        buf_clear(&copy.found);
        score_index_of_trace(&copy, cells[i].keys[SCORE_TRACE]);
        ASSERT(cells[i].keys[SCORE_TRACE] == 0 || copy.found.n > 0);
    }
    keymap_clear(&values);
    buf_deinit(&out);
    score_index_deinit(&x);
    score_index_deinit(&copy);
}

static void check_marks(struct slice input)
{
    struct marks m = {.n_words = 0}, copy = {.n_words = 0};
    struct buf out;

    buf_init(&out, FUZZ_BYTES);
    (void)marks_read(&m, input, FUZZ_POSITIONS);
    marks_write(&m, &out);
    ASSERT(marks_read(&copy, buf_slice(&out), MARKS_POSITION_MAX));
    for (uint64_t i = 0; i < 2 * FUZZ_POSITIONS; i++) {
        ASSERT(marks_has(&copy, i) == (i < FUZZ_POSITIONS && marks_has(&m, i)));
    }
    buf_deinit(&out);
    marks_clear(&m);
    marks_clear(&copy);
}

/* Each number of a note is made of a few bits, so that notes refer to each other. */
static void check_notes(struct slice input)
{
    const struct join_trace *t;
    struct scan_note note;
    struct join_index x;
    struct buf out;

    join_index_init(&x);
    buf_init(&out, FUZZ_BYTES);
    for (size_t i = 0; i + 3 <= input.n; i += 3) {
        const uint8_t *v = (const uint8_t *)input.p + i;

        note = (struct scan_note){v[0] & 7u,      v[0] >> 3 & 3u, v[1] & 3u,     v[1] >> 2 & 3u,
                                  v[1] >> 4 & 1u, v[2] & 15u,     v[2] >> 4 & 3u};
        buf_clear(&out);
        scan_call_write_note(&note, &out);
        join_index_add(&x, buf_slice(&out));
        if (note.what == NOTE_PRESENT) {
            struct buf keys;

            buf_init(&keys, FUZZ_BYTES);
            join_index_prune(&x, buf_slice(&out), &keys);
            buf_deinit(&keys);
        }
        if ((v[0] & 0x40) == 0) {
            join_index_settle(&x);
        }
        if ((v[1] & 0xe0) == 0xe0) {
            join_index_review(&x);
            x.is_writing = true;
        }
    }
    join_index_settle(&x);
    for (size_t i = 0; (t = join_index_pending(&x, i)) != NULL; i++) {
        ASSERT(i < join_index_n_traces(&x) && !t->is_settled && t->n_spans > 0);
    }
    join_index_write_marks(&x, 0, &out);
    join_index_add(&x, input); /* It is not settled, because its marks could take 256 MiB. */
    for (struct slice rest = input; scan_call_next_note(&rest, &note);) {
        ASSERT(note.what != NOTE_SPANS || join_index_find(&x, note.trace) != NULL);
    }
    buf_deinit(&out);
    join_index_deinit(&x);
}

/* Users that went over the wire are the same as before. */
static void check_owners(struct slice input)
{
    const struct statement s = {.source = FROM_USERS};
    struct owners first, second;
    struct buf out;
    size_t n = 0;

    owners_init(&first, &s);
    owners_init(&second, &s);
    buf_init(&out, FUZZ_BYTES);
    (void)owners_merge(&first, input);
    owners_write(&first, &out);
    ASSERT(owners_merge(&second, buf_slice(&out)));
    for (size_t at = 0; owners_next(&second, &at) != NULL;) {
        n++;
    }
    ASSERT(n == first.all.n_live);
    buf_deinit(&out);
    owners_deinit(&first);
    owners_deinit(&second);
}

/* Old nodes get the plain form, which must select the same rows. */
static void check_plain(struct statement *s)
{
    struct entity e = {
        .item.row = {.model = SLICE("a"), .model_asked = SLICE("b"), .total_us = 1000}};
    struct statement plain;

    ASSERT(statement_read_as(&plain, statement_for_old_node(s), FUZZ_NOW_US, STATEMENT_PLAIN,
                             NULL) == 0);
    ASSERT(plain.needs.tags == s->needs.tags);
    ASSERT(statement_matches(&plain, &e) == statement_matches(s, &e));
    statement_end(&plain);
}

static void check_list(struct slice input)
{
    const struct item last = {.row = {.id = input, .seen_us = FUZZ_NOW_US}};
    struct errmsg err = {{0}};
    struct list_params p;
    struct statement s;
    struct arena a;

    arena_init(&a, NULL);
    ASSERT(list_params_read(input, &a, &p, &err) == 0 || err.text[0] != 0);
    for (size_t i = 0; i < p.n_sources; i++) {
        if (statement_read(&s, list_params_page(&p, &p.sources[i], 1, p.limit), 0, NULL) == 0) {
            ASSERT((s.after.n > 0) == (p.after.us > 0) && s.received_since_us > 0);
            ASSERT(list_params_cursor(&s, &last, NULL, &a).n > 0);
            check_plain(&s);
        }
        statement_end(&s);
        (void)statement_read(&s, list_params_sums(&p), 0, NULL);
        statement_end(&s);
    }
    arena_deinit(&a);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const struct slice input = n > 0 ? slice_of((const char *)data, n) : SLICE("");
    struct errmsg err = {{0}};
    struct statement s;
    struct buf json;
    struct jsonw w;

    check_call(input);
    check_marks(input);
    check_scores(input);
    check_notes(input);
    check_owners(input);
    check_list(input);
    buf_init(&json, FUZZ_BYTES);
    if (slice_starts(input, SLICE("{"))) {
        buf_add_slice(&json, input);
    } else {
        jsonw_init(&w, &json);
        jsonw_obj(&w);
        jsonw_kslice(&w, "filter", input);
        jsonw_obj_end(&w);
    }
    if (statement_read(&s, buf_slice(&json), FUZZ_NOW_US, &err) == 0) {
        run(&s, input);
        check_plain(&s);
    } else {
        ASSERT(err.text[0] != 0);
    }
    statement_end(&s);
    buf_deinit(&json);
    return 0;
}
