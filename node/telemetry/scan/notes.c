/* Reports from a block's columns what the join index of node/telemetry/query must know. */
#include "node/telemetry/model/joined.h"
#include "node/telemetry/scan/scan_i.h"

static void notes_flush(struct scan *c, struct scan_note *note)
{
    if (note->n > 0) {
        scan_call_write_note(note, &c->data);
    }
    note->n = 0;
}

static void notes_add_span(struct scan *c, size_t i, struct scan_note *run)
{
    const struct columns *t = c->selection.columns;
    const uint64_t trace = columns_numbers(t, t->traces_at)[i];
    const uint64_t seen_us = columns_number(t, QUERY_TAG_seen_us, i);

    if (run->n == 0 || run->trace != trace) {
        notes_flush(c, run);
        selection_load(&c->selection, i);
        *run = (struct scan_note){NOTE_SPANS, trace, .segment = c->range->segment,
                                  .key = tangle_key(c->selection.entity.item.row.team, SLICE(""))};
    }
    run->time_us = seen_us > run->time_us ? seen_us : run->time_us;
    run->value += joined_span_sum(seen_us);
    run->n++;
}

static void notes_add_request(struct scan *c, size_t i, struct scan_note *run)
{
    const struct columns *t = c->selection.columns;
    const uint64_t seen_us = columns_number(t, QUERY_TAG_seen_us, i);
    uint64_t keys[TANGLE_LINKS_MAX], trace;

    if (seen_us < c->request.since_us) {
        return;
    }
    selection_load(&c->selection, i);
    (void)tangle_starts(&c->selection.entity.item.row, keys);
    trace = columns_is_lone(t, i) ? 0 : columns_numbers(t, t->traces_at)[i];
    if (run->n == 0 || run->trace != trace || run->key != keys[0]) {
        notes_flush(c, run);
        *run = (struct scan_note){NOTE_REQUESTS, trace, .key = keys[0]};
    }
    run->time_us = seen_us > run->time_us ? seen_us : run->time_us;
    run->n++;
}

/* Adds what the joined row @i says about its revision, of which @note is. */
static void notes_describe(struct scan *c, size_t i, struct scan_note note)
{
    const struct columns *t = c->selection.columns;

    if (columns_number(t, QUERY_TAG_kind, i) == JOINED_SUMMARY) {
        note.what = NOTE_SUMMARY;
        note.value = columns_number(t, QUERY_TAG_span_sum, i);
        note.n = columns_number(t, QUERY_TAG_n_spans, i) + 1;
        scan_call_write_note(&note, &c->data);
    } else if (columns_number(t, QUERY_TAG_request_us, i) != 0) {
        note.what = NOTE_CLAIM;
        note.key = columns_numbers(t, t->requests_at)[i];
        note.value = columns_number(t, QUERY_TAG_request_us, i);
        scan_call_write_note(&note, &c->data);
    } else if ((columns_number(t, QUERY_TAG_joined, i) & JOINED_OPEN) != 0) {
        const struct row *r = &c->selection.entity.item.row;
        uint64_t keys[TANGLE_LINKS_MAX];

        selection_load(&c->selection, i);
        note.what = NOTE_OPEN;
        for (size_t n = tangle_starts(
                 &(struct row){.team = r->team, .at_us = r->at_us, .kind = ROW_GENERATION}, keys);
             n-- > 0;) {
            note.key = keys[n] ^ 1;
            scan_call_write_note(&note, &c->data);
        }
    }
}

static void notes_add_joined(struct scan *c, size_t i, struct scan_note *run)
{
    const struct columns *t = c->selection.columns;
    const struct scan_note note = {NOTE_JOINED, columns_numbers(t, t->traces_at)[i],
                                   .time_us = columns_number(t, QUERY_TAG_revision, i),
                                   .segment = c->range->segment,
                                   .value = columns_number(t, COLUMNS_POSITION, i)};

    if (run->n == 0 || run->trace != note.trace || run->time_us != note.time_us ||
        run->value + run->n != note.value) {
        notes_flush(c, run);
        *run = note;
    }
    run->n++;
    notes_describe(c, i, note);
}

/* An erased row that is still stored is blank, and has no arrival time. */
static void notes_list_present(struct scan *c)
{
    const struct columns *t = c->selection.columns;
    const struct column *positions = &t->v[COLUMNS_POSITION];
    const bool is_whole =
        t->v[QUERY_TAG_seen_us].min > 0 && positions->max - positions->min + 1 == t->n;
    struct scan_note run = {NOTE_PRESENT, .segment = c->range->segment, .value = positions->min,
                            .n = is_whole ? t->n : 0};

    for (size_t i = 0; i < t->n && !is_whole; i++) {
        const uint64_t position = columns_number(t, COLUMNS_POSITION, i);

        if (run.value + run.n != position) {
            notes_flush(c, &run);
            run.value = position;
        }
        run.n += columns_number(t, QUERY_TAG_seen_us, i) > 0;
    }
    notes_flush(c, &run);
}

void notes_list(struct scan *c)
{
    struct selection *s = &c->selection;
    const struct columns *t = s->columns;
    struct scan_note spans = {.n = 0}, requests = {.n = 0}, joined = {.n = 0};

    if ((c->request.flags & SCAN_PRESENT) != 0) {
        notes_list_present(c);
        return;
    }
    if (t->v[QUERY_TAG_kind].max == ROW_REQUEST &&
        t->v[QUERY_TAG_seen_us].max < c->request.since_us) {
        return;
    }
    if ((c->request.flags & SCAN_RECOUNT) != 0) {
        scope_kinds(c, ROW_REQUEST + 1, ROW_TRACE);
        lookup_keep(c, t->traces_at, true);
    } else {
        scope_kinds(c, 0, UINT64_MAX);
    }
    selection_view(s, QUERY_BIT(team) | QUERY_BIT(kind) | QUERY_BIT(at_us));
    for (size_t k = 0; k < s->n; k++) {
        const uint64_t kind = columns_number(t, QUERY_TAG_kind, s->v[k]);

        if (kind == ROW_REQUEST) {
            notes_add_request(c, s->v[k], &requests);
        } else if (tangle_is_span(kind)) {
            notes_add_span(c, s->v[k], &spans);
        } else if (ROW_IS_JOINED(kind)) {
            notes_add_joined(c, s->v[k], &joined);
        }
    }
    notes_flush(c, &spans);
    notes_flush(c, &requests);
    notes_flush(c, &joined);
}

void notes_place(struct scan *c)
{
    struct selection *s = &c->selection;
    const struct columns *t = s->columns;

    scope_kinds(c, ROW_REQUEST, ROW_REQUEST);
    lookup_keep(c, t->requests_at, true);
    for (size_t k = 0; k < s->n; k++) {
        scan_call_write_note(
            &(struct scan_note){NOTE_PLACE, .key = columns_numbers(t, t->requests_at)[s->v[k]],
                                .segment = c->range->segment,
                                .value = columns_number(t, COLUMNS_POSITION, s->v[k])},
            &c->data);
    }
}
