#include "node/policy/guardrails/logprobs.h"

/* A stream that stays undecided for longer loses these log probabilities. */
#define LOGPROBS_WAIT_BYTES_MAX (8u << 20)

void logprobs_init(struct logprobs_hold *h)
{
    buf_init(&h->checked, INT32_MAX);
    buf_init(&h->intact, LOGPROBS_WAIT_BYTES_MAX);
}

void logprobs_deinit(struct logprobs_hold *h)
{
    buf_deinit(&h->checked);
    buf_deinit(&h->intact);
}

void logprobs_begin(struct logprobs_hold *h, uint64_t event_no, int64_t added)
{
    if (!h->is_waiting) {
        buf_clear(&h->intact);
        h->first_event = event_no;
        h->added = added;
        h->undecided = 0;
        h->has_text = h->is_mixed = false;
    }
}

bool logprobs_settle(struct logprobs_hold *h, enum logprobs_verdict verdict, struct buf *out,
                     size_t start)
{
    const bool is_intact = verdict == LOGPROBS_CLEAN && !h->intact.full;

    if (!h->is_waiting) {
        return false;
    }
    if (out->n > start) {
        buf_add(&h->checked, out->p + start, out->n - start);
        out->n = start;
    }
    if (verdict == LOGPROBS_UNDECIDED && !h->intact.full) {
        return false;
    }
    buf_add_slice(out, buf_slice(is_intact ? &h->intact : &h->checked));
    buf_clear(&h->checked);
    buf_clear(&h->intact);
    h->is_waiting = false;
    return is_intact;
}
