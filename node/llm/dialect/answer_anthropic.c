/* Anthropic Messages events. */
#include "node/llm/dialect/answer.h"

/* A refusal without content can report a few output tokens. More suggest omitted output. */
#define REFUSAL_TOKENS_MAX 8

/* Anthropic reports the tokens of every refusal, but bills one that comes before any output only in
 * some categories. If the categories of a response differ, all count. */
void answer_anthropic_refusals(struct chat_answer *a)
{
    const struct skim_refusals *r = &a->skim.refusals;
    struct chat_usage *u = &a->usage;
    unsigned n_declined = r->n_fallbacks;

    u->unbilled = 0;
    if (r->is_billed || (!r->is_final && n_declined == 0)) {
        return;
    }
    for (size_t i = 0; i < u->n_parts; i++) {
        const uint64_t *t = u->parts[i].tokens;
        const uint64_t output = t[BUCKET_OUTPUT] + t[BUCKET_REASONING];
        if (i + 1 == u->n_parts) {
            const bool is_empty = r->n_blocks == r->n_fallbacks && output <= REFUSAL_TOKENS_MAX;
            u->unbilled |= (uint8_t)((r->is_final && is_empty) << i);
        } else if (output == 0 && n_declined > 0) {
            n_declined--;
            u->unbilled |= (uint8_t)(1u << i);
        }
    }
}

void answer_anthropic_event(struct chat_answer *a, struct chat_event *e)
{
    /* Some relays leave the event's name out; then its data has the type. */
    bool named = a->type.n > 0 && !a->type.full;
    struct slice type = named ? slice_trim(buf_slice(&a->type)) : slice_str(a->skim.type);

    a->answered = a->answered || e->output_bytes > 0;
    if (slice_eq(type, SLICE("message_stop"))) {
        a->terminal_seen = a->done_sent = true;
        e->found |= CHAT_END;
    } else if (slice_eq(type, SLICE("message_start"))) {
        a->answered = true;
        if (!a->usage.known &&
            answer_read_usage(a)) { /* Defective ones repeat it: the first counts. */
            a->start_only = true;
        }
    } else if (slice_eq(type, SLICE("message_delta"))) {
        a->start_only = false;
        a->finish_seen = true;
        e->found |= CHAT_FINISH;
        if (answer_read_usage(a)) {
            e->found |= CHAT_USAGE;
        }
    } else if (slice_eq(type, SLICE("content_block_start"))) {
        a->skim.refusals.n_blocks++;
        a->hides = !a->skim.is_text;
    } else if (slice_eq(type, SLICE("content_block_stop"))) {
        a->hides = false; /* A thinking block ends with all of its reasoning, encrypted. */
    }
}

bool answer_shows_all(const struct chat_answer *a)
{
    return a->dialect == DIALECT_ANTHROPIC && !a->hides;
}
