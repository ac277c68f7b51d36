/* Finds the other requests that were made for the erased calls: tries that failed, and those that
 * no span has joined for certain. A request is erased only if it has a call's prompt and nobody
 * else can have sent it. The others that may belong to a call are reported. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/keys/prompt_hash.h"
#include "node/resources/erase_i.h"
#include "node/telemetry/formats/pairing.h"

#define TRIES_ROWS_MAX  200000
#define TRIES_STEPS_MAX 10000000 /* Comparisons, which hold up the Raft loop. */
#define TRIES_PERIODS   64       /* In one query. */
#define TRIES_QUERIES   16       /* For each pass after the first. */
#define TRIES_SKEW_US   ((uint64_t)PAIRING_SKEW_US + PAIRING_SLACK_US)
#define TRIES_EXPORT_US 60000000u /* How long after its end a span usually arrives, at most. */
#define TRIES_FIRST_US  UINT64_C(1600000000000000) /* No gateway ran before this. */
#define TRIES_PERIOD    "start>=%" PRIu64 " start<=%" PRIu64

/* Failures are rare, so the first pass clears most calls. The third finds the spans of others.
 * The last two repeat the first two without trusting the application's clock, and only report. */
enum tries_pass {
    TRIES_FAILURES,
    TRIES_REQUESTS,
    TRIES_SPANS,
    TRIES_SKEWED_FAILURES,
    TRIES_SKEWED_REQUESTS
};

struct tries_row { /* A span of a call, or a request. */
    struct slice team;
    struct slice request; /* Its id, or that of the span's partner. */
    struct slice trace;   /* Of a request: the one that it has joined. */
    uint64_t at_us, end_us, prompt, input_tokens, output_tokens;
    uint64_t stated_us;   /* Its start by its own clock. */
    uint64_t answered_us; /* Of a request: its client has waited until then at least. */
    uint64_t sender;      /* A hash of the key and the user, which all tries of a call share. */
    struct slice model, model_asked;
    bool has_failed, has_user;
    bool is_paired;  /* It has its partner for certain. */
    bool is_erased;  /* Of a request. */
    bool is_suspect; /* The request may have been made for an erased call. */
};
struct tries_list {
    struct tries_row *v, *end;
};

static struct tries_list tries_list(const struct buf *b)
{
    struct tries_row *v = (struct tries_row *)(void *)b->p;

    return (struct tries_list){v, b->n > 0 ? v + b->n / sizeof *v : v};
}

static struct slice tries_text(struct erase *e, struct slice text)
{
    return text.n > 0 ? arena_slice(&e->arena, text) : SLICE("");
}

static bool tries_is_paired(const struct row *r)
{
    return r->span_id.n > 0 && (r->flags & ROW_GUESSED) == 0;
}

static bool tries_add(struct erase *e, struct buf *list, const struct row *r)
{
    const bool is_span = r->kind != ROW_REQUEST, has_tokens = (r->flags & ROW_GUESSED) == 0;

    if (list->n / sizeof(struct tries_row) == TRIES_ROWS_MAX) {
        e->tries.is_incomplete = true;
        return false;
    }
    buf_add(
        list,
        &(struct tries_row){.team = tries_text(e, r->team),
                            .request = tries_text(e, !is_span           ? r->id
                                                     : r->span_id.n > 0 ? r->request_id
                                                                        : SLICE("")),
                            .trace = tries_text(e, r->trace),
                            .at_us = r->at_us,
                            .end_us = r->at_us + r->total_us,
                            .stated_us = r->at_us,
                            .answered_us = r->at_us + pairing_waited_us(r, false),
                            .prompt = r->prompt_hash,
                            .sender = slice_hash(r->user, slice_hash(r->key, 0)),
                            .has_user = r->user.n > 0 && (r->flags & ROW_USER_OF_BODY) == 0,
                            .input_tokens = has_tokens ? r->input_tokens : 0,
                            .output_tokens = has_tokens ? r->output_tokens : 0,
                            .model = tries_text(e, r->model),
                            .model_asked = tries_text(e, r->model_asked),
                            .has_failed = r->status != 200 || r->code.n > 0,
                            .is_paired = is_span ? tries_is_paired(r)
                                                 : erase_is_noted(e, r->team, ERASE_JOINED, r->id),
                            .is_erased = !is_span && erase_is_noted(e, r->team, ERASE_SPAN, r->id)},
        sizeof(struct tries_row));
    return true;
}

/* An id pairs a request even with a span whose clock is too far off for the third pass. */
void erase_note_call(struct erase *e, const struct row *r)
{
    (void)erase_note(e, r->team, ERASE_JOINED, tries_is_paired(r) ? r->request_id : SLICE(""));
    if (pairing_is_call(r) && r->at_us > TRIES_FIRST_US && r->at_us < e->until_us + TRIES_SKEW_US &&
        r->total_us < TRIES_FIRST_US) {
        (void)tries_add(e, &e->tries.calls, r);
    }
    if (pairing_is_call(r) && (r->prompt_hash != 0 || pairing_has_tokens(r)) &&
        r->total_us < TRIES_FIRST_US && r->seen_us > TRIES_FIRST_US + r->total_us &&
        tries_add(e, &e->tries.skewed, r)) {
        struct tries_row *call = tries_list(&e->tries.skewed).end - 1;

        call->at_us = r->seen_us - r->total_us - TRIES_EXPORT_US;
        call->end_us = r->seen_us;
    }
}

/* --- comparing --- */

static int tries_by_time(const void *a, const void *b)
{
    const struct tries_row *x = a, *y = b;

    return row_order(y->at_us, y->request, x->at_us, x->request);
}

static int tries_by_prompt(const void *a, const void *b)
{
    const uint64_t x = prompt_hash_text(((const struct tries_row *)a)->prompt);
    const uint64_t y = prompt_hash_text(((const struct tries_row *)b)->prompt);

    return x != y ? (x > y) - (x < y) : tries_by_time(a, b);
}

static struct tries_list tries_sort(struct buf *b, int (*order)(const void *, const void *))
{
    if (b->n > 0) {
        qsort(b->p, b->n / sizeof(struct tries_row), sizeof(struct tries_row), order);
    }
    return tries_list(b);
}

static struct tries_row *tries_first_from(struct tries_list l, uint64_t at_us, uint64_t margin_us)
{
    while (l.v != l.end) {
        struct tries_row *middle = l.v + (l.end - l.v) / 2;

        l = middle->at_us + margin_us < at_us ? (struct tries_list){middle + 1, l.end}
                                              : (struct tries_list){l.v, middle};
    }
    return l.v;
}

/* Returns the rows of @b, which is in the order of time, that start during @call. */
static struct tries_list tries_during(struct erase *e, const struct buf *b,
                                      const struct tries_row *call, uint64_t margin_us)
{
    struct tries_list l = {tries_first_from(tries_list(b), call->at_us, margin_us),
                           tries_first_from(tries_list(b), call->end_us + margin_us, 0)};

    e->tries.n_steps += l.v != l.end ? (uint64_t)(l.end - l.v) : 0;
    if (e->tries.n_steps > TRIES_STEPS_MAX) {
        e->tries.is_incomplete = true;
        l.end = l.v;
    }
    return l;
}

/* Whether all but its prompt allows that the request @r was made for @call. */
static bool tries_fits(const struct tries_row *call, const struct tries_row *r)
{
    const bool has_tokens = call->input_tokens + call->output_tokens > 0;

    return slice_eq(call->team, r->team) && r->model_asked.n > 0 &&
           (call->end_us == call->at_us ||
            r->answered_us - r->at_us <= call->end_us - call->at_us + PAIRING_SLACK_US) &&
           (r->has_failed ||
            (!call->is_paired && (!has_tokens || call->input_tokens == r->input_tokens ||
                                  call->output_tokens == r->output_tokens))) &&
           (call->model.n == 0 || slice_eq(call->model_asked, r->model_asked) ||
            pairing_is_model(call->model, r->model_asked, r->model));
}

/* Marks the requests that may belong to @call, and returns whether there are any. If none has its
 * prompt, the application may have altered that in the span. */
static bool tries_suspect(struct erase *e, const struct tries_row *call)
{
    const struct tries_list l = tries_during(e, &e->tries.requests, call, TRIES_SKEW_US);
    bool is_prompt_sent = call->is_paired && call->prompt != 0, has_any = false;

    for (const struct tries_row *r = l.v; r != l.end && !is_prompt_sent; r++) {
        is_prompt_sent = prompt_hash_agrees(call->prompt, r->prompt);
    }
    for (struct tries_row *r = l.v; r != l.end; r++) {
        if (!r->is_erased && !r->is_paired &&
            (prompt_hash_agrees(call->prompt, r->prompt)
                 ? r->has_failed || !call->is_paired
                 : (!is_prompt_sent || r->prompt == 0) && tries_fits(call, r))) {
            has_any = r->is_suspect = true;
        }
    }
    return has_any;
}

/* --- deciding --- */

struct tries_group { /* Erased calls with one prompt, whose periods overlap. */
    struct tries_row all;
    uint64_t longest_us;
    size_t n_guessed;
    const struct tries_row *open; /* A call without any partner. */
};

static bool tries_has_rival(struct erase *e, const struct tries_group *g)
{
    const struct tries_list l = tries_during(e, &e->tries.spans, &g->all, 2 * TRIES_SKEW_US);

    for (const struct tries_row *span = l.v; span != l.end; span++) {
        if (prompt_hash_agrees(g->all.prompt, span->prompt)) {
            return true;
        }
    }
    return false;
}

/* The requests of one call form a series: each follows a failure, and together they take no longer
 * than the call. They all belong to @g if there are no more series than calls. */
static bool tries_are_accounted(const struct tries_group *g, struct tries_list l)
{
    const struct tries_row *first = NULL, *last = NULL;
    size_t n_series = 0, n_paired = 0;
    bool is_name_erased = false;

    for (const struct tries_row *r = l.v; r != l.end; r++) {
        if (!prompt_hash_agrees(g->all.prompt, r->prompt)) {
            continue;
        }
        if ((r->is_paired && !r->is_erased) || (last != NULL && r->sender != last->sender)) {
            return false;
        }
        if (last == NULL || !last->has_failed || last->is_paired ||
            r->at_us + PAIRING_SLACK_US < last->answered_us ||
            r->answered_us - first->at_us > g->longest_us + PAIRING_SLACK_US) {
            first = r;
            n_series++;
        }
        last = r;
        n_paired += r->is_paired;
        is_name_erased = is_name_erased || r->is_erased;
    }
    return last != NULL && (!last->has_user || is_name_erased) &&
           (n_series <= n_paired + g->n_guessed ||
            (n_series == 1 && g->open != NULL && tries_fits(g->open, last)));
}

static void tries_decide(struct erase *e, const struct tries_group *g)
{
    const struct tries_list l = tries_during(e, &e->tries.requests, &g->all, TRIES_SKEW_US);

    if (tries_has_rival(e, g) || !tries_are_accounted(g, l) || e->tries.is_incomplete) {
        return;
    }
    for (struct tries_row *r = l.v; r != l.end; r++) {
        if (r->is_suspect && !r->is_erased && prompt_hash_agrees(g->all.prompt, r->prompt)) {
            r->is_erased = true;
            e->n_records += !erase_is_noted(e, r->team, ERASE_TRACE, r->trace);
            erase_add_request(e, r->team, r->request, r->trace);
        }
    }
}

static void tries_finish(struct erase *e)
{
    const struct tries_list calls = tries_sort(&e->tries.calls, tries_by_prompt);
    const struct tries_list requests = tries_list(&e->tries.requests);

    (void)tries_sort(&e->tries.spans, tries_by_time);
    for (const struct tries_row *c = calls.v; c != calls.end;) {
        struct tries_group g = {.all = *c};

        do {
            (void)tries_suspect(e, c);
            g.all.end_us = c->end_us > g.all.end_us ? c->end_us : g.all.end_us;
            g.longest_us =
                c->end_us - c->at_us > g.longest_us ? c->end_us - c->at_us : g.longest_us;
            g.n_guessed += !c->is_paired && c->request.n > 0;
            g.open = c->request.n == 0 ? c : g.open;
        } while (++c != calls.end && prompt_hash_agrees(c->prompt, g.all.prompt) &&
                 c->at_us <= g.all.end_us + 2 * TRIES_SKEW_US);
        if (g.all.prompt != 0) {
            tries_decide(e, &g);
        }
    }
    for (const struct tries_row *r = requests.v; r != requests.end; r++) {
        if (r->is_suspect) {
            erase_add_unsure(e, r->team, r->request, SLICE(""));
        }
    }
}

/* Reports the requests without a span that look like @call, apart from those of its stated time. */
static void tries_report_skewed(struct erase *e, const struct tries_row *call)
{
    const struct tries_list l = tries_during(e, &e->tries.requests, call, TRIES_SKEW_US);
    const uint64_t stated_end_us = call->stated_us + (call->end_us - call->at_us - TRIES_EXPORT_US);

    for (const struct tries_row *r = l.v; r != l.end; r++) {
        const bool has_same_tokens = call->input_tokens > 0 &&
                                     call->input_tokens == r->input_tokens &&
                                     call->output_tokens == r->output_tokens;

        if ((r->at_us + TRIES_SKEW_US < call->stated_us ||
             r->at_us >= stated_end_us + TRIES_SKEW_US) &&
            (prompt_hash_agrees(call->prompt, r->prompt) ||
             (has_same_tokens && !prompt_hash_differs(call->prompt, r->prompt))) &&
            tries_fits(call, r) && (!r->has_user || e->what != ERASE_USER)) {
            erase_add_unsure(e, r->team, r->request, SLICE(""));
        }
    }
}

/* --- reading --- */

static void tries_read_span(struct erase *e, const struct row *r)
{
    struct tries_row *request = r->span_id.n > 0 ? strmap_get(&e->tries.ids, r->request_id) : NULL;

    if (request != NULL) {
        request->is_paired = tries_is_paired(r);
        request->trace = tries_text(e, r->trace);
    }
    if (pairing_is_call(r) && !erase_is_noted(e, r->team, ERASE_SPAN, r->id)) {
        (void)tries_add(e, &e->tries.spans, r);
    }
}

/* The erasure covers a request that names the same thing, even if its span was a guess. */
static void tries_read_request(struct erase *e, const struct row *r)
{
    if (!erase_is_noted(e, r->team, ERASE_SPAN, r->id) &&
        erase_is_noted(e, r->team, e->what, erasure_id_of(r, e->what))) {
        erase_add_request(e, r->team, r->id, r->trace);
    }
    (void)tries_add(e, &e->tries.requests, r);
}

static void tries_begin_pass(struct erase *e);

/* Only a call without any partner can have a request that succeeded. */
static void tries_begin_skewed(struct erase *e)
{
    struct erase_tries *t = &e->tries;
    const struct tries_list skewed = tries_sort(&t->skewed, tries_by_time);

    if (t->pass == TRIES_SKEWED_REQUESTS || t->is_incomplete) {
        erase_find_copies(e);
        return;
    }
    t->pass = t->pass == TRIES_SKEWED_FAILURES ? TRIES_SKEWED_REQUESTS : TRIES_SKEWED_FAILURES;
    buf_clear(&t->calls);
    buf_clear(&t->requests);
    for (const struct tries_row *c = skewed.v; c != skewed.end; c++) {
        if ((c->request.n == 0) == (t->pass == TRIES_SKEWED_REQUESTS)) {
            buf_add(&t->calls, c, sizeof *c);
        }
    }
    tries_begin_pass(e);
}

static void tries_end_pass(struct erase *e)
{
    const struct tries_list calls = tries_list(&e->tries.calls);
    const struct tries_list requests = tries_sort(&e->tries.requests, tries_by_time);
    size_t n = 0;

    if (e->tries.pass > TRIES_SPANS) {
        for (const struct tries_row *c = calls.v; c != calls.end; c++) {
            tries_report_skewed(e, c);
        }
        tries_begin_skewed(e);
        return;
    }
    if (e->tries.pass == TRIES_FAILURES) {
        for (const struct tries_row *c = calls.v; c != calls.end; c++) {
            if (!c->is_paired || tries_suspect(e, c)) {
                calls.v[n++] = *c;
            }
        }
        e->tries.calls.n = n * sizeof *calls.v;
        buf_clear(&e->tries.requests);
    } else if (e->tries.pass == TRIES_REQUESTS && requests.v != requests.end) {
        for (struct tries_row *r = requests.v; r != requests.end; r++) {
            (void)strmap_put(&e->tries.ids, r->request, r);
        }
    } else {
        tries_finish(e);
        tries_begin_skewed(e);
        return;
    }
    e->tries.pass++;
    tries_begin_pass(e);
}

/* Consumes the calls from *@at on that are less than the gap apart, and returns when they end. */
static uint64_t tries_period(const struct erase *e, size_t *at)
{
    const struct tries_list l = tries_list(&e->tries.calls);
    uint64_t end_us = l.v[*at].end_us;

    for (++*at; l.v + *at != l.end && l.v[*at].at_us <= end_us + e->tries.gap_us; ++*at) {
        end_us = l.v[*at].end_us > end_us ? l.v[*at].end_us : end_us;
    }
    return end_us;
}

static void tries_ask(struct erase *e, struct slice cursor);

static void tries_on_page(struct trace_query *q)
{
    struct erase *e = CONTAINER_OF(q, struct erase, find);
    const struct slice next = q->status == 0 ? tries_text(e, q->result.next) : SLICE("");
    struct erase_tries *t = &e->tries;

    for (size_t i = 0; q->status == 0 && i < q->result.n_items; i++, t->n_read++) {
        const struct row *r = &q->result.items[i].row;

        if (t->pass <= TRIES_SPANS) {
            (t->pass == TRIES_SPANS ? tries_read_span : tries_read_request)(e, r);
        } else if (r->span_id.n == 0) {
            (void)tries_add(e, &t->requests, r);
        }
    }
    t->is_incomplete =
        t->is_incomplete || q->status != 0 || q->result.can_improve || t->n_read >= TRIES_ROWS_MAX;
    trace_query_end(q);
    t->from = next.n > 0 ? t->from : t->to;
    if (!t->is_incomplete && t->from < t->calls.n / sizeof(struct tries_row)) {
        tries_ask(e, next);
    } else {
        tries_end_pass(e);
    }
}

static void tries_ask(struct erase *e, struct slice cursor)
{
    static const char *const terms[] = {"(status!=200 or error=true)", "",
                                        "type=(generation,embedding)",
                                        "kind=request (status!=200 or error=true)", "kind=request"};
    struct erase_tries *t = &e->tries;
    const struct tries_list l = tries_list(&t->calls);
    const uint64_t margin_us = (t->pass == TRIES_SPANS ? 2 : 1) * TRIES_SKEW_US;
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);
    uint64_t end_us = 0;
    struct buf filter;

    buf_init(&filter, SIZE_MAX);
    t->to = t->from;
    for (size_t n = 0; n < TRIES_PERIODS && l.v + t->to != l.end; n++) {
        const uint64_t at_us = l.v[t->to].at_us - margin_us;

        end_us = tries_period(e, &t->to) + margin_us;
        buf_printf(&filter, "%s" TRIES_PERIOD, n > 0 ? " or " : "(", at_us / 1000, end_us / 1000);
    }
    /* With the outer bounds, the nodes skip blocks. */
    buf_printf(&filter, ") " TRIES_PERIOD " %s", (l.v[t->from].at_us - margin_us) / 1000,
               end_us / 1000, terms[t->pass]);
    jsonw_kstr(w, "from", t->pass >= TRIES_SPANS ? "records" : "requests");
    jsonw_kslice(w, "filter", buf_slice(&filter));
    jsonw_ku64(w, "limit", ERASE_PAGE);
    jsonw_kslice(w, "cursor", cursor);
    buf_deinit(&filter);
    erase_query(e, jsonw_finish(&o, &e->arena), true, tries_on_page);
}

static void tries_begin_pass(struct erase *e)
{
    struct erase_tries *t = &e->tries;
    const size_t n_calls = t->calls.n / sizeof(struct tries_row);
    const size_t n_max =
        (size_t)TRIES_PERIODS *
        (t->pass == TRIES_FAILURES || t->pass == TRIES_SKEWED_FAILURES ? 1 : TRIES_QUERIES);

    if (n_calls == 0) {
        tries_begin_skewed(e);
        return;
    }
    t->gap_us = 3 * TRIES_SKEW_US;
    for (size_t n = SIZE_MAX, at; n > n_max;) {
        t->gap_us *= 2;
        for (n = at = 0; at < n_calls; n++) {
            (void)tries_period(e, &at);
        }
    }
    t->from = t->n_read = 0;
    tries_ask(e, SLICE(""));
}

void erase_find_tries(struct erase *e)
{
    (void)tries_sort(&e->tries.calls, tries_by_time);
    tries_begin_pass(e);
}
