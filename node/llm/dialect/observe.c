/* The operations that observers can perform on a response event. */
#include "node/llm/dialect/observe.h"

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
