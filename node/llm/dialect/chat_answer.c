/* What callers can ask of a response that answer.c is reading, or has read. */
#include "node/llm/dialect/answer.h"

#include "base/check.h"

void chat_answer_want_cost(struct chat_answer *a, chat_cost_cb cb, void *arg)
{
    a->cost_cb = cb;
    a->cost_arg = arg;
    if (a->stream) {
        a->cost = (struct chat_observer){.wants = CHAT_USAGE, .on_event = answer_cost_event};
        chat_answer_observe(a, &a->cost);
    }
}

void chat_answer_add_cost(const struct chat_answer *a, struct slice cost, struct chunkq *doc)
{
    ASSERT(!a->stream && doc->n_bytes == a->text_bytes);
    answer_cost_doc(a, cost, doc);
}

void answer_tally(struct chat_answer *a, struct tally *t)
{
    a->tally = t;
}

const struct chat_usage *chat_answer_usage(const struct chat_answer *a)
{
    static const struct chat_usage unknown;

    /* A beginning is not a result: a stream cut after message_start has no usage. */
    return a->stream && a->start_only ? &unknown : &a->usage;
}

bool chat_answer_is_empty(const struct chat_answer *a)
{
    return !a->answered ||
           (a->error.n > 0 && !a->content_seen && !(a->usage.known && !a->start_only));
}

bool chat_answer_content_sent(const struct chat_answer *a)
{
    return a->content_sent;
}

bool chat_answer_terminal_seen(const struct chat_answer *a)
{
    int64_t n = a->n < 64 ? a->n : 64;

    return a->terminal_seen ||
           (a->dialect != DIALECT_ANTHROPIC && __builtin_popcountll(a->finished) >= n);
}

bool chat_answer_is_done(const struct chat_answer *a)
{
    return a->terminal_seen;
}

enum finish_kind chat_answer_finish(const struct chat_answer *a)
{
    return a->skim.reason == FINISH_STOP && a->skim.has_call ? FINISH_TOOL_CALLS : a->skim.reason;
}

bool chat_answer_is_between(const struct chat_answer *a)
{
    return !a->passing;
}

size_t chat_answer_unfinished_bytes(const struct chat_answer *a)
{
    return a->passing ? a->event_n : 0;
}

unsigned chat_answer_parsed_events(const struct chat_answer *a)
{
    return a->n_parsed;
}

struct slice chat_answer_error(const struct chat_answer *a)
{
    return a->error.n > 0 ? buf_slice(&a->error) : SLICE("");
}

bool chat_answer_may_have_error(const struct chat_answer *a)
{
    return a->skim.saw_error;
}

const struct response_error *chat_answer_stop(const struct chat_answer *a)
{
    return a->stop;
}

uint64_t chat_answer_text_bytes(const struct chat_answer *a)
{
    return a->text_bytes;
}

uint64_t chat_answer_output_bytes(const struct chat_answer *a)
{
    return a->output_bytes;
}

uint64_t chat_answer_prose_bytes(const struct chat_answer *a)
{
    return a->output_bytes - a->media_bytes - a->escape_bytes;
}

/* An event has at least one token, unless a proxy sends single characters. A token has about four
 * of those, so twice as many are allowed for. */
bool chat_answer_exceeds(const struct chat_answer *a, uint64_t tokens)
{
    return a->output_events > tokens && !a->finish_seen && !a->terminal_seen &&
           (a->output_bytes >= 2 * a->output_events || a->output_bytes > 8 * tokens);
}
