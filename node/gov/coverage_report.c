/* A question lists rules by kind, revision and name. The reply has, for each of them, a byte that
 * says whether the node counts it, and then its figures. Reasons go by name, because versions may
 * know different ones; an empty name ends them. */
#include "node/gov/coverage_report.h"

#include "base/check.h"
#include "node/gov/lease/manager.h"
#include "raft/table/record.h"

#define COVERAGE_WAIT_MS   1000
#define COVERAGE_BYTES_MAX (12u << 20)
#define COVERAGE_VALUE_MAX (UINT64_C(1) << 47) /* Sums and dates stay in range. */

static const char *const coverage_names[COVERAGE_REASONS] = {
    "",
#define X(NAME, reason, ...) reason,
#include "node/gov/view/coverage.def"
#undef X
};

/* --- replying --- */

static void coverage_encode_count(struct buf *out, struct coverage_count c)
{
    buf_add_u64le(out, c.n);
    buf_add_u64le(out, (uint64_t)c.last_ms);
}

static void coverage_encode_figures(struct buf *out, const struct coverage_figures *f)
{
    buf_add_u64le(out, f->age_ms);
    buf_add_u64le(out, f->requests);
    coverage_encode_count(out, f->matched);
    record_add_text(out, slice_str(f->unpriced));
    for (size_t i = 0; i < COVERAGE_REASONS; i++) {
        if (f->skipped[i].n > 0) {
            record_add_text(out, slice_str(coverage_names[i]));
            coverage_encode_count(out, f->skipped[i]);
        }
    }
    record_add_text(out, SLICE(""));
}

static void coverage_encode(const struct view *v, struct slice question, struct buf *out)
{
    buf_init(out, COVERAGE_BYTES_MAX);
    for (struct record_reader in = {question, false}; in.rest.n > 0 && !in.bad;) {
        const enum kind kind = record_u8(&in);
        const uint64_t revision = record_u64(&in);
        const struct slice name = record_text(&in);
        const struct rule_coverage *c = v != NULL && !in.bad ? coverage_find(v, kind, name) : NULL;
        struct coverage_figures f;

        if (c != NULL) {
            coverage_read(c, &f);
        }
        if (c != NULL && f.revision == revision) {
            buf_add_u8(out, 1);
            coverage_encode_figures(out, &f);
        } else {
            buf_add_u8(out, 0);
        }
    }
}

void coverage_report_called(struct gov *g, const struct consensus_called *q)
{
    struct buf out;

    coverage_encode(gov_newest(g), q->body, &out);
    consensus_answer(g->consensus, q, out.full ? Q_ETOOBIG : 0,
                     out.full ? SLICE("") : buf_slice(&out));
    buf_deinit(&out);
}

/* --- adding up --- */

static uint64_t coverage_decode_value(struct record_reader *in)
{
    return MIN(record_u64(in), COVERAGE_VALUE_MAX);
}

static void coverage_decode_count(struct record_reader *in, struct coverage_count *sum)
{
    sum->n += coverage_decode_value(in);
    sum->last_ms = (int64_t)i128_max(sum->last_ms, coverage_decode_value(in));
}

static void coverage_decode_row(struct record_reader *in, struct coverage_row *row)
{
    struct coverage_figures *sum = &row->sum;
    const int64_t unpriced_ms = sum->skipped[COVERAGE_UNPRICED].last_ms;
    const uint64_t age_ms = coverage_decode_value(in);
    struct slice model;

    sum->age_ms = MAX(sum->age_ms, age_ms);
    if (row->n_nodes++ == 0 || age_ms < row->least_age_ms) {
        row->least_age_ms = age_ms;
    }
    sum->requests += coverage_decode_value(in);
    coverage_decode_count(in, &sum->matched);
    model = record_text(in);
    for (struct slice reason; (reason = record_text(in)).n > 0 && !in->bad;) {
        size_t i = COVERAGE_REASONS - 1;

        while (i > COVERAGE_OTHER && !slice_eq(reason, slice_str(coverage_names[i]))) {
            i--;
        }
        coverage_decode_count(in, &sum->skipped[i]);
    }
    if (model.n > 0 && sum->skipped[COVERAGE_UNPRICED].last_ms > unpriced_ms) {
        (void)slice_copy_str(model, sum->unpriced, sizeof sum->unpriced);
    }
}

bool coverage_report_add(struct coverage_row *rows, struct slice reply)
{
    struct record_reader in = {reply, false};

    for (struct coverage_row *row = rows; row != NULL && !in.bad; row = row->next) {
        if (record_u8(&in) != 0) {
            coverage_decode_row(&in, row);
        }
    }
    return !in.bad;
}

static bool coverage_on_reply(struct broadcast *b, uint64_t raft_id, struct slice reply)
{
    (void)raft_id;
    return coverage_report_add(CONTAINER_OF(b, struct coverage_report, others)->rows, reply);
}

void coverage_report_gather(struct coverage_report *r, struct gov *g, struct arena *a,
                            void (*done)(struct broadcast *others))
{
    struct buf question, own;

    if (r->rows == NULL) {
        done(&r->others);
        return;
    }
    buf_init(&question, COVERAGE_BYTES_MAX);
    for (const struct coverage_row *row = r->rows; row != NULL; row = row->next) {
        buf_add_u8(&question, (uint8_t)row->kind);
        buf_add_u64le(&question, row->sum.revision);
        record_add_text(&question, row->name);
    }
    coverage_encode(gov_newest(g), buf_slice(&question), &own);
    ASSERT(!question.full && !own.full);
    (void)coverage_report_add(r->rows, buf_slice(&own));
    buf_deinit(&own);
    r->others = (struct broadcast){.what = ASK_COVERAGE,
                                   .body = buf_slice(&question),
                                   .wait_ms = COVERAGE_WAIT_MS,
                                   .on_reply = coverage_on_reply,
                                   .done = done,
                                   .arena = a};
    broadcast_start(g->consensus, &r->others);
    buf_deinit(&question);
}
