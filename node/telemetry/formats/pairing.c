/* Every possible pair is an edge. The edges are taken in the order of their evidence, and then of
 * their distance in time. Among many equal calls a span's neighbours can all go to other spans, so
 * the spans that remain then take the requests that remain in the order of their times. */
#include "node/telemetry/formats/pairing.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/keys/prompt_hash.h"
#include "base/strmap.h"

#define PAIRING_NEAR        32  /* Requests compared on each side of a span. */
#define PAIRING_FAR         256 /* Further ones that are compared with a span that remains. */
#define PAIRING_EDGES_BYTES (1u << 30)
#define PAIRING_STALL_US    2000000u

/* The log has an address in lower case, and a span has it as the application spells it. */
static bool pairing_is_same_user(struct slice a, struct slice b)
{
    return slice_find(a, '@') < a.n ? slice_ieq(a, b) : slice_eq(a, b);
}

enum evidence {
    BY_REQUEST_ID,
    BY_PARENT_AND_RESPONSE,
    BY_PARENT,
    BY_RESPONSE,
    BY_SHARED_RESPONSE,
    BY_RESEMBLANCE,
    BY_RIVAL /* It makes no edge, but turns another pair into a guess. */
};
/* A request has joined no trace yet, that of the span, or another. The last two select all rows
 * without a partner, and all that no id has paired. */
enum pairing_hold { PAIRING_FREE, PAIRING_OWN, PAIRING_TAKEN, PAIRING_ANY, PAIRING_UNNAMED };
struct edge {
    enum evidence evidence;
    enum pairing_hold hold;
    uint64_t distance_us;
    struct row *request, *span;
};
struct ranked { /* A row in an order in which a span's candidates are its neighbours. */
    uint64_t group, time_us;
    struct row *row;
};
typedef struct ranked (*pairing_ranker)(struct row *r);

bool pairing_is_call(const struct row *r)
{
    return r->kind == ROW_GENERATION || r->kind == ROW_EMBEDDING;
}

static uint64_t pairing_end_us(const struct row *r)
{
    return r->at_us + r->total_us;
}

static uint64_t pairing_apart(uint64_t a, uint64_t b)
{
    return a > b ? a - b : b - a;
}

/* Whether neither the team, the trace, the prompt nor the time rules the pair out. */
static bool pairing_may_be(const struct row *r, const struct row *span)
{
    return (pairing_apart(r->at_us, span->at_us) < PAIRING_SKEW_US ||
            pairing_apart(pairing_end_us(r), pairing_end_us(span)) < PAIRING_SKEW_US) &&
           !prompt_hash_differs(r->prompt_hash, span->prompt_hash) &&
           slice_eq(r->team, span->team) && (r->parent.n == 0 || slice_eq(r->trace, span->trace));
}

static enum pairing_hold pairing_hold(const struct pairing *t, const struct row *r,
                                      const struct row *span)
{
    const uint64_t holder = t->holders[r - t->rows];

    if (holder == 0) {
        return PAIRING_FREE;
    }
    return holder == t->holders[span - t->rows] ? PAIRING_OWN : PAIRING_TAKEN;
}

static void pairing_add(struct pairing *t, enum evidence evidence, struct row *r, struct row *span)
{
    const struct edge e = {evidence, pairing_hold(t, r, span),
                           pairing_apart(r->at_us, span->at_us) / 2 +
                               pairing_apart(pairing_end_us(r), pairing_end_us(span)) / 2,
                           r, span};

    if (slice_eq(r->team, span->team)) {
        buf_add(&t->edges, &e, sizeof e);
    }
}

/* --- by ids --- */

/* Span ids repeat across traces. */
static struct slice pairing_name(const struct row *r, struct slice id, uint64_t *room)
{
    *room = slice_hash(id, slice_hash(r->trace, slice_hash(r->team, 0)));
    return slice_of((const char *)room, sizeof *room);
}

static void pairing_by_ids(struct pairing *t)
{
    struct strmap calls, requests;
    uint64_t room;

    strmap_init(&calls);
    strmap_init(&requests);
    for (struct row *r = t->rows; r < t->rows + t->n; r++) {
        if (pairing_is_call(r)) {
            (void)strmap_put(&calls, pairing_name(r, r->id, &room), r);
        } else if (r->kind == ROW_REQUEST) {
            (void)strmap_put(&requests, r->id, r);
        }
    }
    for (struct row *r = t->rows; r < t->rows + t->n; r++) {
        struct row *other;

        if (r->kind == ROW_REQUEST && r->parent.n > 0 &&
            (other = strmap_get(&calls, pairing_name(r, r->parent, &room))) != NULL) {
            const bool agrees = r->response_key != 0 && r->response_key == other->response_key;

            pairing_add(t, agrees ? BY_PARENT_AND_RESPONSE : BY_PARENT, r, other);
        } else if (pairing_is_call(r) && r->request_id.n > 0 &&
                   (other = strmap_get(&requests, r->request_id)) != NULL) {
            pairing_add(t, BY_REQUEST_ID, other, r);
        }
    }
    strmap_deinit(&calls);
    strmap_deinit(&requests);
}

/* --- by neighbours --- */

static struct ranked rank_by_response(struct row *r)
{
    return (struct ranked){r->response_key, r->at_us, r};
}

static struct ranked rank_by_prompt(struct row *r)
{
    return (struct ranked){prompt_hash_text(r->prompt_hash), r->at_us, r};
}

static struct ranked rank_by_tokens_and_start(struct row *r)
{
    return (struct ranked){r->input_tokens * 0x9e3779b97f4a7c15u ^ r->output_tokens, r->at_us, r};
}

static struct ranked rank_by_tokens_and_end(struct row *r)
{
    return (struct ranked){rank_by_tokens_and_start(r).group, pairing_end_us(r), r};
}

static struct ranked rank_by_start(struct row *r)
{
    return (struct ranked){r->kind == ROW_REQUEST || !pairing_has_tokens(r), r->at_us, r};
}

static int ranked_order(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;

    if (x->group != y->group) {
        return x->group < y->group ? -1 : 1;
    }
    return row_order(y->time_us, y->row->id, x->time_us, x->row->id);
}

/* SDKs differ in whether they count cached and reasoning tokens, so one equal count is enough. */
static bool pairing_may_share_response(const struct row *a, const struct row *b)
{
    return !pairing_has_tokens(a) || !pairing_has_tokens(b) || a->input_tokens == b->input_tokens ||
           a->output_tokens == b->output_tokens;
}

bool pairing_is_model(struct slice of_span, struct slice asked, struct slice served)
{
    return slice_eq(of_span, asked) || (served.n > 0 && slice_search(of_span, served) < of_span.n);
}

/* A node takes the end after it has sent the response, and may lose its core in between, but it
 * takes the first byte before. Of a stream that is only the beginning, so there the prompt must
 * speak for the pair too, and the rest must be short enough for a stall. */
uint64_t pairing_waited_us(const struct row *r, bool has_same_prompt)
{
    const uint64_t rest_us =
        r->first_byte_us > 0 && r->first_byte_us < r->total_us ? r->total_us - r->first_byte_us : 0;

    if ((r->flags & ROW_STREAM) == 0) {
        return r->total_us - rest_us;
    }
    return r->total_us - (!has_same_prompt             ? 0
                          : rest_us < PAIRING_STALL_US ? rest_us
                                                       : PAIRING_STALL_US);
}

/* Without tokens, the outcome must agree instead, and either the prompt or the duration. */
static bool pairing_resembles(const struct row *r, const struct row *span)
{
    const bool agrees =
        pairing_has_tokens(span)
            ? r->input_tokens == span->input_tokens && r->output_tokens == span->output_tokens
            : (r->status >= 400) == slice_eq(span->code, SLICE("error")) &&
                  (prompt_hash_agrees(r->prompt_hash, span->prompt_hash) ||
                   pairing_apart(r->total_us, span->total_us) < PAIRING_SKEW_US + r->total_us / 4);

    return agrees && span->model.n > 0 && pairing_may_be(r, span) &&
           (span->total_us == 0 ||
            pairing_waited_us(r, prompt_hash_agrees(r->prompt_hash, span->prompt_hash)) <=
                span->total_us + PAIRING_SLACK_US) &&
           pairing_is_model(span->model, r->model_asked, r->model);
}

/* Whether more than the time speaks for the pair. */
static bool pairing_is_supported(const struct row *r, const struct row *span)
{
    const bool agrees = prompt_hash_agrees(r->prompt_hash, span->prompt_hash);

    return pairing_has_tokens(span) ? (agrees || r->prompt_hash == 0 || span->prompt_hash == 0) &&
                                          pairing_resembles(r, span)
                                    : agrees && pairing_may_be(r, span);
}

/* Some servers give every response the same id, which then says no more than the time does. */
static void pairing_compare(struct pairing *t, enum evidence evidence, const struct ranked *first,
                            const struct ranked *end, struct row *span)
{
    for (const struct ranked *one = first; one < end; one++) {
        struct row *r = one->row;

        if (evidence == BY_RIVAL) {
            span->flags |=
                t->other[span - t->rows] != r && pairing_is_supported(r, span) ? ROW_GUESSED : 0;
        } else if (evidence == BY_RESEMBLANCE && pairing_resembles(r, span)) {
            pairing_add(t, evidence, r, span);
        } else if (evidence == BY_RESPONSE && pairing_may_share_response(r, span) &&
                   (end - first == 1 || pairing_hold(t, r, span) == PAIRING_OWN ||
                    pairing_may_be(r, span))) {
            pairing_add(t, end - first == 1 ? BY_RESPONSE : BY_SHARED_RESPONSE, r, span);
        }
    }
}

/* With PAIRING_FREE or PAIRING_OWN, a span's group has only the requests with that hold. */
static struct ranked pairing_rank_row(const struct pairing *t, pairing_ranker rank,
                                      enum pairing_hold hold, size_t i)
{
    struct ranked one = rank(&t->rows[i]);

    if (one.group != 0 && hold == PAIRING_OWN) {
        one.group = t->holders[i] != 0 ? one.group * 0x9e3779b97f4a7c15u ^ t->holders[i] : 0;
    } else if (hold == PAIRING_FREE && t->rows[i].kind == ROW_REQUEST && t->holders[i] != 0) {
        one.group = 0;
    }
    return one;
}

/* Returns the rows that @is_span selects and that have a group, in order. */
static size_t pairing_rank(const struct pairing *t, pairing_ranker rank, enum pairing_hold hold,
                           bool is_span, struct ranked *ret)
{
    size_t n = 0;

    for (size_t i = 0; i < t->n; i++) {
        const struct row *r = &t->rows[i];

        if ((is_span ? pairing_is_call(r) : r->kind == ROW_REQUEST) &&
            (hold == PAIRING_UNNAMED ? !t->is_named[i] : t->other[i] == NULL)) {
            ret[n] = pairing_rank_row(t, rank, hold, i);
            n += ret[n].group != 0;
        }
    }
    qsort(ret, n, sizeof *ret, ranked_order);
    return n;
}

static void pairing_by_rank(struct pairing *t, enum evidence evidence, pairing_ranker rank,
                            enum pairing_hold hold, struct ranked *room)
{
    const size_t n_spans = pairing_rank(t, rank, hold, true, room);
    struct ranked *requests = room + n_spans;
    const size_t n = n_spans > 0 ? pairing_rank(t, rank, hold, false, requests) : 0;
    size_t at = 0;

    for (const struct ranked *span = room; span < room + n_spans; span++) {
        size_t from, to;

        while (at < n && ranked_order(&requests[at], span) < 0) {
            at++;
        }
        for (from = at;
             from > 0 && at - from < PAIRING_NEAR && requests[from - 1].group == span->group;) {
            from--;
        }
        for (to = at; to < n && to - at < PAIRING_NEAR && requests[to].group == span->group;) {
            to++;
        }
        pairing_compare(t, evidence, requests + from, requests + to, span->row);
    }
}

/* --- the choice --- */

static int edge_order(const void *a, const void *b)
{
    const struct edge *x = a, *y = b;
    int by = prompt_hash_agrees(y->request->prompt_hash, y->span->prompt_hash) -
             prompt_hash_agrees(x->request->prompt_hash, x->span->prompt_hash);

    if (x->evidence != y->evidence) {
        return x->evidence < y->evidence ? -1 : 1;
    }
    if ((x->hold == PAIRING_OWN) != (y->hold == PAIRING_OWN)) {
        return x->hold == PAIRING_OWN ? -1 : 1;
    }
    by = by != 0 ? by : row_order(y->distance_us, y->span->id, x->distance_us, x->span->id);
    return by != 0 ? by : slice_cmp(x->request->id, y->request->id);
}

static struct edge *pairing_edges(const struct pairing *t, size_t *ret_n)
{
    *ret_n = t->edges.n / sizeof(struct edge);
    return (struct edge *)(void *)t->edges.p;
}

/* Takes the edges from the index @from on. */
static void pairing_choose(struct pairing *t, size_t from)
{
    size_t n;
    struct edge *v = pairing_edges(t, &n);

    if (n > from) {
        qsort(v + from, n - from, sizeof *v, edge_order);
    }
    for (size_t i = from; i < n; i++) {
        struct row **of_request = &t->other[v[i].request - t->rows];
        struct row **of_span = &t->other[v[i].span - t->rows];

        if (v[i].hold != PAIRING_TAKEN && *of_request == NULL && *of_span == NULL) {
            *of_request = v[i].span;
            *of_span = v[i].request;
            t->is_named[of_request - t->other] = t->is_named[of_span - t->other] =
                v[i].evidence <= BY_RESPONSE;
        }
    }
}

static void pairing_sweep(struct pairing *t, pairing_ranker rank, enum pairing_hold hold,
                          struct ranked *room)
{
    const size_t n_spans = pairing_rank(t, rank, hold, true, room);
    struct ranked *first = room + n_spans;
    const struct ranked *end =
        first + (n_spans > 0 ? pairing_rank(t, rank, hold, false, first) : 0);

    for (const struct ranked *span = room; span < room + n_spans; span++) {
        while (first < end &&
               (first->group != span->group ? first->group < span->group
                                            : first->time_us + PAIRING_SKEW_US <= span->time_us)) {
            first++;
        }
        for (struct ranked *one = first;
             one < end && one - first < PAIRING_FAR && one->group == span->group &&
             one->time_us < span->time_us + PAIRING_SKEW_US;
             one++) {
            if (pairing_resembles(one->row, span->row)) {
                t->other[one->row - t->rows] = span->row;
                t->other[span->row - t->rows] = one->row;
                memmove(first + 1, first, (size_t)(one - first) * sizeof *first);
                first++;
                break;
            }
        }
    }
}

static const pairing_ranker pairing_rankers[] = {rank_by_prompt, rank_by_tokens_and_start,
                                                 rank_by_tokens_and_end, rank_by_start};

static void pairing_by_resemblance(struct pairing *t, enum pairing_hold hold, struct ranked *room)
{
    for (size_t i = 0, from; i < ARRAY_LEN(pairing_rankers); i++) {
        (void)pairing_edges(t, &from);
        pairing_by_rank(t, BY_RESEMBLANCE, pairing_rankers[i], hold, room);
        pairing_choose(t, from);
        pairing_sweep(t, pairing_rankers[i], hold, room);
    }
}

/* A request that names the span's trace belongs to that trace, whichever span it has joined. */
static void pairing_mark_guesses(struct pairing *t, struct ranked *room)
{
    for (size_t i = 0; pairing_rankers[i] != rank_by_start; i++) {
        pairing_by_rank(t, BY_RIVAL, pairing_rankers[i], PAIRING_UNNAMED, room);
    }
    for (size_t i = 0; i < t->n; i++) {
        struct row *span = &t->rows[i], *r = t->other[i];

        if (r == NULL || r->kind != ROW_REQUEST || t->is_named[i] ||
            (r->trace.n > 0 && slice_eq(r->trace, span->trace))) {
            span->flags &= ~(uint64_t)ROW_GUESSED;
        } else if (!pairing_is_supported(r, span) ||
                   (span->user.n > 0 && !row_yields_user(r, span) &&
                    !pairing_is_same_user(r->user, span->user))) {
            span->flags |= ROW_GUESSED;
        }
    }
}

/* Two instrumentations of one call record it in the same trace, at the same time. */
static bool pairing_are_twins(const struct row *a, const struct row *b)
{
    return slice_eq(a->trace, b->trace) && slice_eq(a->team, b->team) &&
           a->at_us <= pairing_end_us(b) && b->at_us <= pairing_end_us(a);
}

/* Of a call's spans, one that states the cost counts, or else one with an estimate. */
static int pairing_cost_rank(const struct row *span)
{
    return (span->cost_pusd > 0) + (row_cost(span) > 0);
}

static void pairing_find_echoes(struct pairing *t, struct ranked *room)
{
    size_t n;
    const struct edge *v = pairing_edges(t, &n);

    for (size_t i = 0; i < n; i++) {
        const struct row *first = t->other[v[i].request - t->rows];
        const size_t span = (size_t)(v[i].span - t->rows);

        t->is_echo[span] |=
            t->other[span] == NULL && (v[i].evidence != BY_RESEMBLANCE ||
                                       (first != NULL && pairing_are_twins(first, v[i].span)));
    }
    n = pairing_rank(t, rank_by_response, PAIRING_ANY, true,
                     room); /* Calls that did not pass the gateway. */
    for (size_t i = 1, counted = 0; i < n; i++) {
        const struct row *first = room[i - 1].row, *span = room[i].row;

        if (first->response_key != span->response_key || !pairing_has_tokens(first) ||
            !pairing_are_twins(first, span) || !pairing_may_share_response(first, span)) {
            counted = i;
        } else if (!t->is_echo[span - t->rows] && !t->is_echo[room[counted].row - t->rows] &&
                   pairing_has_tokens(span) &&
                   pairing_cost_rank(span) > pairing_cost_rank(room[counted].row)) {
            t->is_echo[room[counted].row - t->rows] = true;
            counted = i;
        } else {
            t->is_echo[span - t->rows] = true;
        }
    }
}

void pairing_find(struct pairing *t, struct row *rows, size_t n, struct arena *a)
{
    struct ranked *room = arena_alloc(a, (n + 1) * sizeof *room);

    t->rows = rows;
    t->n = n;
    t->other = arena_zalloc(a, (n + 1) * sizeof(struct row *));
    t->is_echo = arena_zalloc(a, (n + 1) * sizeof *t->is_echo);
    if (n < 2) {
        return;
    }
    t->is_named = arena_zalloc(a, n * sizeof *t->is_named);
    t->holders = arena_zalloc(a, n * sizeof *t->holders);
    for (size_t i = 0; i < n && t->holder != NULL; i++) {
        if (rows[i].kind == ROW_REQUEST || pairing_is_call(&rows[i])) {
            t->holders[i] = t->holder(t->arg, &rows[i]);
        }
    }
    buf_init(&t->edges, PAIRING_EDGES_BYTES);
    pairing_by_ids(t);
    pairing_by_rank(t, BY_RESPONSE, rank_by_response, PAIRING_ANY, room);
    pairing_choose(t, 0);
    pairing_by_resemblance(t, PAIRING_OWN, room);
    pairing_by_resemblance(t, PAIRING_FREE, room);
    pairing_mark_guesses(t, room);
    pairing_find_echoes(t, room);
    buf_deinit(&t->edges);
}

struct row pairing_join(const struct row *request, const struct row *span, bool as_span)
{
    struct row r = {.input = span->input,
                    .output = span->output,
                    .meta = span->meta,
                    .details = span->details,
                    .seen_us = span->seen_us,
                    .at_us = span->at_us,
                    .total_us = span->total_us,
                    .flags =
                        (span->flags & ~(uint64_t)ROW_UNPRICED) | request->flags | PAIRING_JOINED};

    row_fill(&r, request);
    row_fill(&r, span);
    r.trace = span->trace;
    r.parent = span->parent;
    r.cost_pusd = request->cost_pusd; /* Even if it is 0, as for a cache hit. */
    if (request->discount_pusd != 0 || request->markup_pusd != 0) {
        r.estimated_pusd = 0; /* A cost of 0 would give way to it. */
    }
    r.id = as_span ? span->id : request->id;
    r.request_id = request->id;
    r.span_id = span->id;
    if ((r.flags & ROW_GUESSED) != 0) {
        r.flags &= ~(uint64_t)ROW_USER_OF_BODY; /* Neither the span nor its trace may rename it. */
    } else if ((r.flags & ROW_USER_OF_BODY) != 0 && span->user.n > 0) {
        r.user = span->user;
        r.flags &= ~(uint64_t)ROW_USER_OF_BODY;
    }
    r.span_user = slice_eq(span->user, r.user) ? SLICE("") : span->user;
    if ((r.flags & ROW_GUESSED) != 0) {
        r.prompt_hash = span->prompt_hash;
        r.session = span->session.n > 0 ? span->session : r.session;
        r.flags |= (slice_eq(r.user, span->user) ? 0 : ROW_GUESSED_USER) |
                   (slice_eq(r.session, span->session) ? 0 : ROW_GUESSED_SESSION);
    }
    r.kind = as_span ? span->kind : request->kind;
    return r;
}
