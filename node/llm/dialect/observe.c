/* The operations that observers can perform on a response event. */
#include "node/llm/dialect/observe.h"

#include "base/check.h"
#include "node/llm/dialect/answer.h"

static void event_shift(size_t *at, size_t *end, size_t from, size_t was, size_t now)
{
    if (*end >= from && *end > 0) { /* A range that contains the change is resized. */
        *at = *at >= from ? *at - was + now : *at;
        *end = *end - was + now;
    }
}

void chat_event_shift(struct chat_event *e, size_t end, size_t was, size_t now)
{
    event_shift(&e->usage_at, &e->usage_end, end, was, now);
    event_shift(&e->text_at, &e->text_end, end, was, now);
}

void chat_event_drop(struct chat_event *e)
{
    chunkq_consume(e->bytes, e->bytes->n_bytes);
    e->usage_at = e->usage_end = e->text_at = e->text_end = 0;
}

void chat_event_hold(struct chat_event *e, struct chat_observer *o)
{
    /* Otherwise the event's start may already have been forwarded. */
    ASSERT((o->wants & CHAT_LONG) != 0);
    chunkq_move(&o->kept, e->bytes);
    chat_event_drop(e);
}

void chat_event_release(struct chat_event *e, struct chat_observer *o)
{
    size_t n = o->kept.n_bytes;

    chat_event_shift(e, 0, 0, n);
    chunkq_move(&o->kept, e->bytes);
    chunkq_move(e->bytes, &o->kept);
}

void chat_event_replace(struct chat_event *e, size_t at, size_t end, struct slice text)
{
    answer_replace(e->bytes, at, end, text);
    chat_event_shift(e, end, end - at, text.n);
}
