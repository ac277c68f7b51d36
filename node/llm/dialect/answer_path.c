/* Interprets Gemini's stream chunks and Bedrock's events (as node/llm/provider/bedrock.c writes
 * them). Neither stream has a terminating event. */
#include "node/llm/dialect/answer.h"

/* Every chunk reports cumulative usage, so it is final only after a finish reason. */
void answer_gemini_event(struct chat_answer *a, struct chat_event *e)
{
    const struct skim *s = &a->skim;

    a->answered = a->answered || (e->found & CHAT_ERROR) == 0;
    a->choices |= s->choices;
    a->finished |= s->finished;
    if (s->finished != 0) {
        a->finish_seen = true;
        e->found |= CHAT_FINISH;
    }
    if (answer_read_usage(a) && a->finish_seen) {
        e->found |= CHAT_USAGE;
    }
}

void answer_bedrock_event(struct chat_answer *a, struct chat_event *e)
{
    struct slice type = slice_trim(buf_slice(&a->type));

    a->answered = a->answered || (e->found & CHAT_ERROR) == 0;
    if (slice_eq(type, SLICE("messageStop"))) {
        a->finish_seen = true;
        a->choices = a->finished = 1;
        e->found |= CHAT_FINISH;
    } else if (slice_eq(type, SLICE("metadata")) && answer_read_usage(a)) {
        e->found |= CHAT_USAGE;
    }
}
