/* A trace is settled if its newest revision is whole, covers exactly the stored spans, and has its
 * requests to itself. No node needs to be the only one that writes revisions: whatever goes wrong
 * leaves a trace pending, and queries then assemble it themselves. */
#include "node/telemetry/query/join_index.h"

#include "base/mem.h"

#define JOIN_ARRAY_BYTES  (3u << 30)
#define JOIN_MISSED_BYTES (64u << 20)
#define JOIN_NOWHERE      UINT32_MAX

struct join_mark {    /* Rows of a revision, or one of its requests. */
    uint64_t request; /* 0 for rows. */
    uint32_t trace, next;
    uint32_t segment, position, n; /* A free mark has an `n` of 0. */
};
struct join_watch { /* A revision that a late request would outdate. */
    uint32_t trace, next;
    uint64_t revision;
};

void join_index_init(struct join_index *x)
{
    *x = (struct join_index){.unplaced_since_us = UINT64_MAX};
    buf_init(&x->traces, JOIN_ARRAY_BYTES);
    buf_init(&x->segments, JOIN_ARRAY_BYTES);
    buf_init(&x->pending, JOIN_ARRAY_BYTES);
    buf_init(&x->marks, JOIN_ARRAY_BYTES);
    buf_init(&x->watches, JOIN_ARRAY_BYTES);
    buf_init(&x->requests, JOIN_ARRAY_BYTES);
    buf_init(&x->missed, JOIN_MISSED_BYTES);
}

void join_index_deinit(struct join_index *x)
{
    struct join_segment *g;

    for (size_t i = 0; (g = join_index_segment_at(x, i)) != NULL; i++) {
        marks_clear(&g->marks);
        buf_deinit(&g->written);
    }
    buf_deinit(&x->traces);
    buf_deinit(&x->segments);
    buf_deinit(&x->pending);
    buf_deinit(&x->marks);
    buf_deinit(&x->watches);
    buf_deinit(&x->requests);
    buf_deinit(&x->missed);
    keyset_clear(&x->unplaced);
    keymap_clear(&x->by_trace);
    keymap_clear(&x->by_segment);
    keymap_clear(&x->by_request);
    keymap_clear(&x->by_start);
}

/* --- the arrays --- */

static struct join_trace *join_trace_at(const struct join_index *x, uint64_t i)
{
    return (struct join_trace *)(void *)x->traces.p + i;
}

static uint32_t join_trace_index(const struct join_index *x, const struct join_trace *t)
{
    return (uint32_t)(t - join_trace_at(x, 0));
}

static struct join_mark *join_mark_at(const struct join_index *x, uint64_t i)
{
    return i > 0 ? (struct join_mark *)(void *)x->marks.p + (i - 1) : NULL;
}

static uint32_t join_segment_index(struct join_index *x, uint64_t id)
{
    if (keymap_get(&x->by_segment, id) == 0) {
        struct join_segment g = {.id = id};

        buf_init(&g.written, JOIN_ARRAY_BYTES);
        buf_add(&x->segments, &g, sizeof g);
        keymap_put(&x->by_segment, id, x->segments.n / sizeof g);
    }
    return (uint32_t)keymap_get(&x->by_segment, id) - 1;
}

struct join_segment *join_index_segment(struct join_index *x, uint64_t id)
{
    return join_index_segment_at(x, join_segment_index(x, id));
}

struct join_trace *join_index_find(const struct join_index *x, uint64_t key)
{
    const uint64_t i = keymap_get(&x->by_trace, key);

    return i > 0 ? join_trace_at(x, i - 1) : NULL;
}

static struct join_trace *join_make(struct join_index *x, uint64_t key)
{
    if (join_index_find(x, key) == NULL) {
        buf_add(&x->traces, &(struct join_trace){.key = key}, sizeof(struct join_trace));
        keymap_put(&x->by_trace, key, join_index_n_traces(x));
    }
    return join_index_find(x, key);
}

/* Returns the claim on @request of a trace's newest revision, or NULL. */
static struct join_mark *join_claim(const struct join_index *x, uint64_t request)
{
    struct join_mark *m = join_mark_at(x, keymap_get(&x->by_request, request));

    return m != NULL && m->n > 0 && m->request == request ? m : NULL;
}

uint64_t join_index_holder(const void *index, uint64_t request)
{
    const struct join_mark *m = join_claim(index, request);

    return m != NULL && join_trace_at(index, m->trace)->is_settled
               ? join_trace_at(index, m->trace)->key
               : 0;
}

/* --- marks --- */

static void join_set_marks(struct join_index *x, struct join_trace *t, bool is_settled)
{
    for (const struct join_mark *m = join_mark_at(x, t->first_mark); m != NULL;
         m = join_mark_at(x, m->next)) {
        struct join_segment *g = join_index_segment_at(x, m->segment);

        if (g != NULL) {
            marks_set(&g->marks, m->position, m->n, is_settled);
            g->has_changed = true;
        }
    }
    t->is_settled = is_settled;
}

/* Makes @t pending until join_index_settle() has looked at it. */
static void join_touch(struct join_index *x, struct join_trace *t, uint64_t time_us)
{
    const uint32_t i = join_trace_index(x, t);

    if (t->is_settled) {
        join_set_marks(x, t, false);
    }
    if (!t->is_listed) {
        buf_add(&x->pending, &i, sizeof i);
    }
    t->is_listed = true;
    t->changed_us = time_us > t->changed_us ? time_us : t->changed_us;
}

static uint32_t join_add_mark(struct join_index *x, struct join_trace *t, struct join_mark m)
{
    m.trace = join_trace_index(x, t);
    m.next = t->first_mark;
    if (x->free_mark > 0) {
        t->first_mark = x->free_mark;
        x->free_mark = join_mark_at(x, x->free_mark)->next;
        *join_mark_at(x, t->first_mark) = m;
    } else {
        buf_add(&x->marks, &m, sizeof m);
        t->first_mark = (uint32_t)(x->marks.n / sizeof m);
    }
    return t->first_mark;
}

void join_index_write_marks(struct join_index *x, uint64_t id, struct buf *out)
{
    struct join_segment *g = join_index_segment(x, id);

    if (g->has_changed) {
        buf_clear(&g->written);
        marks_write(&g->marks, &g->written);
        g->has_changed = false;
    }
    if (g->written.n > 0) {
        buf_add_u64le(out, id);
        row_add_text(out, buf_slice(&g->written));
    }
}

/* --- revisions --- */

static void join_begin_revision(struct join_index *x, struct join_trace *t, uint64_t revision)
{
    while (t->first_mark > 0) {
        struct join_mark *m = join_mark_at(x, t->first_mark);
        const uint32_t next = m->next;

        *m = (struct join_mark){.next = x->free_mark};
        x->free_mark = t->first_mark;
        t->first_mark = next;
    }
    t->revision = revision;
    t->round = x->round;
    t->n_missing = t->n_unplaced = t->n_attempts = 0;
    t->has_summary = t->is_outdated = false;
}

/* Of two revisions with the same request, the earlier keeps it. */
static void join_add_claim(struct join_index *x, struct join_trace *t, const struct scan_note *note)
{
    const struct join_mark *rival = join_claim(x, note->key);
    struct join_trace *other = rival != NULL ? join_trace_at(x, rival->trace) : NULL;

    if (other != NULL &&
        (other->revision != t->revision ? other->revision < t->revision : other->key <= t->key)) {
        t->is_outdated = true;
        return;
    }
    if (other != NULL) {
        join_touch(x, other, 0);
        other->is_outdated = true;
    }
    keymap_put(&x->by_request, note->key,
               join_add_mark(x, t, (struct join_mark){note->key, .segment = JOIN_NOWHERE, .n = 1}));
    t->n_unplaced++;
    (void)keyset_add(&x->unplaced, note->key);
    x->unplaced_since_us = note->value < x->unplaced_since_us ? note->value : x->unplaced_since_us;
    x->unplaced_until_us = note->value > x->unplaced_until_us ? note->value : x->unplaced_until_us;
}

static void join_add_revision(struct join_index *x, const struct scan_note *note)
{
    struct join_trace *t = join_make(x, note->trace);

    t->n_revisions += note->what == NOTE_SUMMARY;
    if (note->time_us < t->revision) {
        return;
    }
    join_touch(x, t, note->time_us);
    if (note->time_us > t->revision) {
        join_begin_revision(x, t, note->time_us);
    }
    if (note->what == NOTE_JOINED) {
        t->n_missing -= (uint32_t)note->n;
        (void)join_add_mark(x, t,
                            (struct join_mark){.segment = join_segment_index(x, note->segment),
                                               .position = (uint32_t)note->value,
                                               .n = (uint32_t)note->n});
    } else if (note->what == NOTE_SUMMARY) {
        t->n_missing += (uint32_t)note->n;
        t->is_outdated = t->is_outdated || t->has_summary; /* It was stored twice. */
        t->has_summary = true;
        t->revision_sum = note->value;
    } else if (note->what == NOTE_CLAIM) {
        join_add_claim(x, t, note);
    } else {
        const struct join_watch w = {join_trace_index(x, t),
                                     (uint32_t)keymap_get(&x->by_start, note->key), t->revision};

        buf_add(&x->watches, &w, sizeof w);
        keymap_put(&x->by_start, note->key, x->watches.n / sizeof w);
    }
}

/* A request that is stored twice gets a mark for each copy. */
static void join_add_place(struct join_index *x, const struct scan_note *note)
{
    struct join_mark *m = join_claim(x, note->key);
    struct join_trace *t = m != NULL ? join_trace_at(x, m->trace) : NULL;
    const uint32_t segment = join_segment_index(x, note->segment);

    if (t == NULL) {
        return;
    }
    join_touch(x, t, 0);
    if (m->segment != JOIN_NOWHERE) {
        m = join_mark_at(x, join_add_mark(x, t, (struct join_mark){.n = 1}));
    } else {
        t->n_unplaced--;
    }
    m->segment = segment;
    m->position = (uint32_t)note->value;
}

static void join_add_spans(struct join_index *x, const struct scan_note *note)
{
    struct join_trace *t = join_make(x, note->trace);

    join_touch(x, t, note->time_us);
    t->team = note->key;
    t->segment = join_segment_index(x, note->segment);
    t->span_sum += note->value;
    t->n_spans += (uint32_t)note->n;
}

void join_index_add(struct join_index *x, struct slice notes)
{
    struct scan_note note;

    while (scan_call_next_note(&notes, &note)) {
        if (note.what == NOTE_SPANS) {
            join_add_spans(x, &note);
        } else if (note.what == NOTE_REQUESTS) {
            scan_call_write_note(&note, &x->requests); /* Revisions that cover them may follow. */
            if (x->is_writing) {
                scan_call_write_note(&note, &x->missed);
            }
        } else if (note.what == NOTE_PLACE) {
            join_add_place(x, &note);
        } else if (note.what <= NOTE_OPEN) {
            join_add_revision(x, &note);
        }
    }
}

/* --- removed rows --- */

void join_index_prune(struct join_index *x, struct slice notes, struct buf *keys)
{
    const size_t n_segments = x->segments.n / sizeof(struct join_segment);
    struct marks *present = mem_zalloc((n_segments + 1) * sizeof *present);
    struct scan_note note;
    struct join_trace *t;

    while (scan_call_next_note(&notes, &note)) {
        const uint64_t i = note.what == NOTE_PRESENT ? keymap_get(&x->by_segment, note.segment) : 0;

        if (i > 0) {
            marks_set(&present[i - 1], note.value, note.n, true);
        }
    }
    for (size_t i = 1; i <= x->marks.n / sizeof(struct join_mark); i++) {
        const struct join_mark *m = join_mark_at(x, i);

        for (uint32_t k = 0; k < m->n && m->segment != JOIN_NOWHERE; k++) {
            if (!marks_has(&present[m->segment], (uint64_t)m->position + k)) {
                t = join_trace_at(x, m->trace);
                join_touch(x, t, 0);
                join_begin_revision(x, t, t->revision);
                t->n_revisions = 0;
                break;
            }
        }
    }
    for (size_t i = 0; (t = join_index_pending(x, i)) != NULL; i++) {
        t->span_sum = t->n_spans = 0;
        buf_add_u64le(keys, t->key);
    }
    for (size_t i = 0; i < n_segments; i++) {
        marks_clear(&present[i]);
    }
    mem_free(present);
}

/* --- settling --- */

/* Outdates the revision of @t if it may have been made without the requests of @note. */
static void join_wake(struct join_index *x, struct join_trace *t, const struct scan_note *note)
{
    if (t != NULL && (t->round < x->round || note->time_us > t->revision)) {
        join_touch(x, t, note->time_us);
        t->is_outdated = true;
    }
}

static void join_wake_all(struct join_index *x, const struct scan_note *note)
{
    const struct join_watch *v = (const struct join_watch *)(const void *)x->watches.p;

    join_wake(x, note->trace != 0 ? join_index_find(x, note->trace) : NULL, note);
    for (uint64_t i = keymap_get(&x->by_start, note->key); i > 0; i = v[i - 1].next) {
        struct join_trace *t = join_trace_at(x, v[i - 1].trace);

        join_wake(x, t->revision == v[i - 1].revision ? t : NULL, note);
    }
}

void join_index_settle(struct join_index *x)
{
    struct scan_note note;
    struct join_trace *t;
    size_t kept = 0;

    for (struct slice rest = buf_slice(&x->requests); scan_call_next_note(&rest, &note);) {
        join_wake_all(x, &note);
    }
    buf_deinit(&x->requests);
    buf_init(&x->requests, JOIN_ARRAY_BYTES);
    for (size_t i = 0; (t = join_index_pending(x, i)) != NULL; i++) {
        const bool is_current = t->has_summary && !t->is_outdated && t->n_missing == 0 &&
                                t->revision_sum == t->span_sum &&
                                (t->n_unplaced == 0 || x->trusts_claims);

        t->is_listed = t->n_spans > 0 && !is_current;
        if (t->is_listed) {
            ((uint32_t *)(void *)x->pending.p)[kept++] = join_trace_index(x, t);
        } else if (t->n_spans > 0) {
            join_set_marks(x, t, true);
        }
    }
    x->pending.n = kept * sizeof(uint32_t);
    x->round++;
}

/* Arrival times cannot tell this, because a request may take any time to reach a store. */
void join_index_review(struct join_index *x)
{
    x->is_writing = false;
    if (x->missed.n > 0) {
        buf_add_slice(&x->requests, buf_slice(&x->missed));
        buf_deinit(&x->missed);
        buf_init(&x->missed, JOIN_MISSED_BYTES);
        join_index_settle(x);
    }
}
