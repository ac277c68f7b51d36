#include "node/pipeline/attempt/money/delivery.h"

#include "base/check.h"
#include "base/plant.h"
#include "node/pipeline/attempt/money/cost.h"

struct delivery_due {
    struct reservation *reservation;
    struct gov_actual actual;
};

/* --- counting --- */

void delivery_begin(struct attempt *a)
{
    struct attempt_delivery *d = &a->delivery;

    d->is_counted = a->reservation.open != NULL && gov_is_for_customer(a->reservation.open);
    /* A stream that has been held is complete, and can no longer fail. */
    if (d->is_counted && !a->relay.raw && attempt_reads_events(a) &&
        (!a->relay.hold_stream || attempt_stream_has_failed(a))) {
        d->reader = chat_answer_new(a->req->dialect);
        chat_answer_begin(d->reader, true, false, 1);
    }
}

/* The reader gets a copy, because another thread may edit the blocks of @q while it keeps some. */
static void delivery_read(struct chat_answer *reader, const struct chunkq *q)
{
    struct block *copy = block_new(q->n_bytes);
    const size_t n = chunkq_peek(q, 0, copy->data, q->n_bytes);
    struct chunkq unused;

    chunkq_init(&unused);
    (void)chat_answer_feed(reader, copy, copy->data, n, &unused);
    chunkq_deinit(&unused);
    block_unref(copy);
}

void delivery_count(struct attempt *a, const struct chunkq *q)
{
    struct attempt_delivery *d = &a->delivery;
    const struct chat_answer *sent = a->relay.parser;

    if (q->n_bytes == 0) {
        return;
    }
    if (d->reader != NULL) {
        delivery_read(d->reader, q);
        sent = d->reader;
    }
    d->text_bytes = chat_answer_prose_bytes(sent);
    d->has_media = a->relay.raw || chat_answer_output_bytes(sent) > d->text_bytes;
}

/* --- charging --- */

static bool delivery_has_failed(const struct attempt *a, bool is_error)
{
    if (PLANTED(failure_is_billed)) {
        return false;
    }
    if (a->upstream.has_rival) { /* The client pays for the attempt that has taken its place. */
        return true;
    }
    /* SDKs close the connection at the provider's error event, which is no hanging up. */
    return (is_error && !a->delivery.is_stopped) || (a->stream && attempt_stream_has_failed(a));
}

void delivery_settle(struct attempt *a, struct gov_actual *actual)
{
    const struct attempt_delivery *d = &a->delivery;
    struct gov_actual delivered = {.error = true};
    struct chat_usage u;

    if (!gov_is_for_customer(a->reservation.open) || !delivery_has_failed(a, actual->error)) {
        return;
    }
    if (d->text_bytes + d->audio_bytes > 0 || d->has_media) {
        estimate_delivered(a, &u);
        cost_of_usage(a, &u, &delivered);
    }
    actual->error = true;
    gov_actual_forgive(actual, bound_counted(&delivered.cost, COUNTED_CHARGED));
    ASSERT(bound_counted(&actual->cost, COUNTED_CHARGED) - actual->forgiven_pusd <=
           bound_counted(&delivered.cost, COUNTED_CHARGED));
    if (actual->is_estimate) { /* Statements show these beside the amount charged. */
        actual->input_tokens = delivered.input_tokens;
        actual->cached_tokens = delivered.cached_tokens;
        actual->cache_write_tokens = delivered.cache_write_tokens;
        actual->output_tokens = delivered.output_tokens;
    }
}

void delivery_post(struct attempt *a, struct reservation *r, const struct gov_actual *actual)
{
    if ((a->filters != NULL || a->translation.translator != NULL || a->delivery.is_tentative) &&
        !actual->error && attempt_holds_document(a) && gov_is_for_customer(r)) {
        const struct delivery_due due = {r, *actual};
        a->delivery.due = arena_dup(&a->arena, &due, sizeof due);
    } else {
        gov_settle(a->worker->gov, r, actual);
    }
}

void delivery_end(struct attempt *a, bool is_error)
{
    struct delivery_due *due = a->delivery.due;

    if (due == NULL) {
        return;
    }
    a->delivery.due = NULL;
    if (delivery_has_failed(a, is_error)) {
        due->actual.error = true;
        gov_actual_forgive(&due->actual, 0);
        req_add_cost(a->req, &(struct req_cost){.markup_pusd = -due->actual.forgiven_pusd,
                                                .is_unpriced = due->actual.is_unpriced});
    }
    gov_settle(a->worker->gov, due->reservation, &due->actual);
}

/* --- repeats --- */

/* It is no error in a team's usage, but only a failed call can be forgiven. */
void delivery_discard(struct attempt *a)
{
    a->delivery.text_bytes = 0;
    a->delivery.has_media = false;
    attempt_settle(a, attempt_end_charge(a), gov_is_for_customer(a->reservation.open));
}

struct delivery_due *delivery_set_aside(struct attempt *a)
{
    struct delivery_due *due = a->delivery.due;

    if (due == nullptr) {
        return nullptr;
    }
    a->delivery.due = nullptr;
    due = arena_dup(a->req->arena, due, sizeof *due);
    due->actual.priced_as = arena_slice(a->req->arena, due->actual.priced_as);
    gov_actual_forgive(&due->actual, 0);
    a->req->record->markup_pusd -= due->actual.forgiven_pusd;
    return due;
}

void delivery_resolve(struct req *r, struct delivery_due *due, bool is_paid)
{
    if (due == nullptr) {
        return;
    }
    if (is_paid) {
        r->record->markup_pusd += due->actual.forgiven_pusd;
        due->actual.forgiven_pusd = 0;
    }
    due->actual.error = !is_paid;
    gov_settle(r->worker->gov, due->reservation, &due->actual);
}
