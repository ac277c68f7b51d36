#include "node/telemetry/model/joined.h"

#include "base/check.h"
#include "base/text/split.h"
#include "node/telemetry/formats/pairing.h"
#include "node/telemetry/store/row_content.h"

#define JOINED_SEPARATOR '\xff' /* No valid text has it. */

/* The fields of a trace that its records repeat. The order is part of the disk format. */
static const struct {
    unsigned tag;
    size_t offset;
} joined_of_trace[] = {
#define X(member) {QUERY_TAG_##member, offsetof(struct row, member)},
    X(team) X(key) X(user) X(session) X(name) X(trace_name) X(environment) X(release) X(version)
        X(project) X(tags)
#undef X
};

size_t joined_trace_index(unsigned tag)
{
    for (size_t i = 0; i < ARRAY_LEN(joined_of_trace); i++) {
        if (joined_of_trace[i].tag == tag) {
            return i;
        }
    }
    return SIZE_MAX;
}

/* --- writing --- */

bool joined_describe(const struct row *summary, struct arena *a, struct slice *ret)
{
    struct buf out;
    bool ok = true;

    buf_init(&out, JOINED_OF_TRACE_BYTES);
    for (size_t i = 0; i < ARRAY_LEN(joined_of_trace); i++) {
        const struct slice *text =
            (const void *)((const char *)summary + joined_of_trace[i].offset);

        ok = ok && (text->n == 0 || slice_find(*text, JOINED_SEPARATOR) == text->n);
        buf_add_slice(&out, *text);
        buf_add_u8(&out, (uint8_t)JOINED_SEPARATOR);
    }
    ok = ok && !out.full;
    *ret = arena_slice(a, buf_slice(&out));
    buf_deinit(&out);
    return ok;
}

static struct row joined_row(const struct item *item, uint64_t revision)
{
    struct row r = item->row;

    row_drop_content(&r);
    r.kind += ROW_JOINED;
    r.flags = (r.flags & UINT32_MAX) | ROW_LONG;
    r.revision = revision;
    r.gateway_pusd = item->gateway_pusd;
    return r;
}

/* Messages in the metadata are content, which would outlast its retention here. */
static void joined_add(struct row *r, struct buf *out)
{
    const size_t meta_bytes = r->meta.n;
    struct arena a;

    arena_init(&a, NULL);
    r->meta = row_content_without_messages(r->meta, &a);
    r->joined |= r->kind == JOINED_SUMMARY && r->meta.n != meta_bytes ? JOINED_ABRIDGED : 0;
    row_add(out, r);
    arena_deinit(&a);
}

void joined_add_record(const struct entity *record, const struct row *request,
                       struct slice of_trace, uint64_t revision, struct buf *out)
{
    const struct row *own = &record->item.row;
    struct row r = joined_row(&record->item, revision);

    row_purge_content(&r);
    r.joined |= ((own->flags & PAIRING_JOINED) != 0 ? JOINED_CALL : 0) |
                (record->is_orphan ? JOINED_ORPHAN : 0) |
                (request == NULL && pairing_is_call(own) ? JOINED_OPEN : 0);
    r.request_id = request != NULL ? request->id : SLICE("");
    r.span_id = SLICE("");
    r.request_us = request != NULL ? request->seen_us : 0;
    r.of_trace = of_trace;
    r.repeated_input = record->repeated.input;
    r.repeated_output = record->repeated.output;
    r.repeated_cached = record->repeated.cached;
    r.repeated_pusd = record->repeated.traced_pusd;
    joined_add(&r, out);
}

void joined_add_summary(const struct item *summary, uint64_t revision, uint64_t span_sum,
                        struct buf *out)
{
    struct row r = joined_row(summary, revision);

    r.request_id = r.trace_meta = SLICE("");
    r.n_spans = summary->n_spans;
    r.n_errors = summary->n_errors;
    r.span_sum = span_sum;
    joined_add(&r, out);
}

/* --- reading --- */

void joined_open(struct entity *e, struct entity *trace)
{
    const struct row *r = &e->item.row;
    struct slice rest = r->of_trace;

    e->item.gateway_pusd = r->gateway_pusd;
    e->item.n_traces = 1;
    e->item.n_spans = r->n_spans;
    e->item.n_errors = r->n_errors;
    e->repeated = (struct tally){r->repeated_input, r->repeated_output, r->repeated_cached,
                                 .traced_pusd = r->repeated_pusd};
    e->is_orphan = (r->joined & JOINED_ORPHAN) != 0;
    e->trace = trace;
    for (size_t i = 0; trace != NULL && i < ARRAY_LEN(joined_of_trace); i++) {
        *(struct slice *)(void *)((char *)&trace->item.row + joined_of_trace[i].offset) =
            split_next(&rest, JOINED_SEPARATOR);
    }
}

/* The id of a parent depends on whether its call is shown as the request or as the span. */
bool joined_has_operand(const struct operand *o)
{
    const row_tags tags = operand_tags(o);

    if (o->field->how == HOW_SCORE || (tags & (OPERAND_CONTENT | OPERAND_PREVIEWS)) != 0) {
        return false;
    }
    return o->of_trace ? joined_trace_index(o->field->tag) != SIZE_MAX
                       : o->field->tag != QUERY_TAG_parent || o->field->how != HOW_MEMBER;
}

bool joined_has_value(const struct operand *o, bool with_scores)
{
    return o->field->how == HOW_SCORE ? with_scores : joined_has_operand(o);
}

bool joined_has_predicate(const struct predicate *p, bool with_scores)
{
    bool has =
        p->op > PREDICATE_ANY ? joined_has_value(&p->operand, with_scores) : p->op != PREDICATE_ANY;

    for (const struct predicate *c = p->first; c != NULL && has; c = c->next) {
        has = joined_has_predicate(c, with_scores);
    }
    return has;
}

bool joined_has_statement(const struct statement *s, bool with_scores)
{
    bool has = true;

    if ((s->source & (FROM_SESSIONS | FROM_USERS)) != 0) {
        for (size_t i = 0; i < s->needs.n_anys; i++) {
            has = has && joined_has_predicate(s->needs.anys[i]->first, with_scores);
        }
        return has;
    }
    for (size_t i = 0; i < s->n_terms; i++) {
        has = has && joined_has_predicate(s->terms[i], with_scores);
    }
    for (size_t i = 0; i < s->n_group; i++) {
        has = has && joined_has_value(&s->group[i], with_scores);
    }
    for (const struct measure *m = s->measures; m < s->measures + s->n_measures; m++) {
        has = has && (m->kind == MEASURE_COUNT || joined_has_value(&m->operand, with_scores));
    }
    return has;
}

bool joined_is_sieve(const struct predicate *p)
{
    return (p->op == PREDICATE_ICONTAINS || p->op == PREDICATE_LIKE) && !p->operand.of_trace &&
           (predicate_tags(p) & (OPERAND_CONTENT | OPERAND_PREVIEWS)) != 0 &&
           (p->n_values > 1 || p->values->text.n > 0);
}

static const struct predicate *joined_sieve_in(const struct predicate *p)
{
    const struct predicate *found = joined_is_sieve(p) ? p : NULL;

    for (const struct predicate *c = p->op == PREDICATE_AND || p->op == PREDICATE_ANY ? p->first
                                                                                      : NULL;
         c != NULL && found == NULL; c = c->next) {
        found = joined_sieve_in(c);
    }
    return found;
}

const struct predicate *joined_sieve(const struct statement *s)
{
    const struct predicate *found = NULL;

    for (size_t i = 0;
         i < s->n_terms && found == NULL && (s->source & (FROM_RECORDS | FROM_TRACES)) != 0; i++) {
        found = joined_sieve_in(s->terms[i]);
    }
    return found;
}
