#include "node/pipeline/attempt/money/earlier_turn.h"

#include <pthread.h>

#include "base/body/bulk.h"
#include "node/llm/bound/conversation.h"
#include "node/llm/dialect/dialog.h"
#include "node/pipeline/attempt/attempt.h"

#define EARLIER_TURNS      16384
#define EARLIER_KEEP_MS    3600000 /* The longest usual lifetime of a prompt cache. */
#define EARLIER_HEAD_BYTES 128

/* All workers share the table. */
static pthread_mutex_t earlier_lock = PTHREAD_MUTEX_INITIALIZER;
static struct earlier_turn earlier_turns[EARLIER_TURNS];

/* Every long request pays for this, so it reads only the start of the first message. */
static uint64_t earlier_hash_opening(const struct attempt *a)
{
    const struct body turns = dialog_messages(a->dialect, attempt_body(a));
    char head[EARLIER_HEAD_BYTES];
    struct slice text;

    if (!body_is_given(turns)) {
        return 0;
    }
    text = slice_of(head, chunkq_peek(a->translation.body, body_offset(turns), head, sizeof head));
    text.n = slice_find(text, '}');
    return slice_hash(text, 0);
}

struct earlier_turn earlier_turn_of(const struct attempt *a)
{
    const struct chat_facts *f = a->translation.facts;
    uint64_t key;

    if (!conversation_is_cacheable(f) || !call_is_chat(a->call) || f->state) {
        return (struct earlier_turn){0};
    }
    key = slice_hash(a->req->caller.key->id, earlier_hash_opening(a));
    key = slice_hash(a->req->caller.attribution.user, key);
    key = slice_hash(a->candidate.model, slice_hash(a->candidate.provider->name, key));
    return (struct earlier_turn){.key = key,
                                 .at_ms = loop_now_ms(a->worker->loop),
                                 .request_bytes = a->call->facts->body_bytes,
                                 .refers = f->refers};
}

static bool earlier_is_before(const struct earlier_turn *was, const struct earlier_turn *t)
{
    return t->key != 0 && was->key == t->key && was->at_ms + EARLIER_KEEP_MS > t->at_ms;
}

void earlier_turn_put(struct earlier_turn t, const struct chat_usage *u)
{
    struct earlier_turn *at = &earlier_turns[t.key % EARLIER_TURNS];

    /* The counts of several runs of a model do not describe the prompt. */
    if (u->n_parts != 1 || u->input_tokens > INT32_MAX ||
        u->tools.searches + u->tools.file_searches + u->tools.containers > 0) {
        return;
    }
    t.tokens = u->input_tokens;
    t.cached = u->cache_read_tokens + u->cache_write_tokens;
    pthread_mutex_lock(&earlier_lock);
    if (t.cached == 0 && u->read_told && !earlier_is_before(at, &t)) {
        t.cached = t.tokens; /* A first turn fills the cache without saying so. */
    }
    *at = t;
    pthread_mutex_unlock(&earlier_lock);
}

struct earlier_turn earlier_turn_get(const struct earlier_turn *t)
{
    struct earlier_turn was;

    pthread_mutex_lock(&earlier_lock);
    was = earlier_turns[t->key % EARLIER_TURNS];
    pthread_mutex_unlock(&earlier_lock);
    return earlier_is_before(&was, t) ? was : (struct earlier_turn){0};
}

uint64_t earlier_turn_stored(const struct attempt *a, uint64_t response)
{
    return response != 0 ? slice_hash(a->req->caller.key->id, response) : 0;
}
