#include "node/telemetry/misses/cause.h"

#include <stdio.h>
#include <string.h>

#include "base/money.h"

#define SAME SIZE_MAX
/* Providers cache in steps of up to 128 tokens, and the end of a prompt differs in its framing. */
#define SLACK_TOKENS         256
#define SLACK_SHARE          10 /* A request that read all but a tenth has hit. */
#define SIMILAR_BYTES        64
#define COMPACTION_PERCENT   75
#define ESTIMATE_ERROR_TIMES 2 /* How far a count that is estimated from bytes may be off. */

static uint64_t cause_bytes(const struct turn_block *blocks, size_t n)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < n; i++) {
        bytes += blocks[i].bytes;
    }
    return bytes;
}

static uint64_t cause_share(uint64_t tokens, uint64_t bytes, uint64_t all_bytes)
{
    return bytes >= all_bytes ? tokens : (uint64_t)((i128)tokens * bytes / all_bytes);
}

/* Estimates the tokens of the first @n blocks. */
static uint64_t cause_tokens_of(const struct turn *t, size_t n)
{
    return cause_share(t->facts.input_tokens, cause_bytes(t->blocks, n),
                       cause_bytes(t->blocks, turn_n_blocks(t)));
}

/* --- differences: the position of the first one, or SAME --- */

static size_t cause_compare(const struct turn_block *a, size_t n_a, const struct turn_block *b,
                            size_t n_b)
{
    size_t i = 0;

    while (i < n_a && i < n_b && a[i].id == b[i].id) {
        i++;
    }
    return i == n_a && i == n_b ? SAME : i;
}

static size_t cause_compare_tools(const struct turn *a, const struct turn *b)
{
    return cause_compare(a->blocks, a->n_tools, b->blocks, b->n_tools);
}

static size_t cause_compare_system(const struct turn *a, const struct turn *b)
{
    return cause_compare(a->blocks + a->n_tools, a->n_system, b->blocks + b->n_tools, b->n_system);
}

/* Further messages are no difference. */
static size_t cause_compare_messages(const struct turn *earlier, const struct turn *now)
{
    return cause_compare(turn_messages(earlier), earlier->n_messages, turn_messages(now),
                         MIN(now->n_messages, earlier->n_messages));
}

static bool cause_has_same_tool_set(const struct turn *a, const struct turn *b)
{
    uint64_t sum = 0;

    for (size_t i = 0; a->n_tools == b->n_tools && i < a->n_tools; i++) {
        sum += (uint64_t)a->blocks[i].id - b->blocks[i].id;
    }
    return a->n_tools == b->n_tools && sum == 0;
}

/* --- relations --- */

bool cause_has_similar_system(const struct turn *a, const struct turn *b)
{
    const uint64_t a_bytes = cause_bytes(a->blocks + a->n_tools, a->n_system);
    const uint64_t b_bytes = cause_bytes(b->blocks + b->n_tools, b->n_system);

    return cause_compare_system(a, b) == SAME ||
           ((a->system_start == b->system_start || a->system_end == b->system_end) &&
            a_bytes <= b_bytes + SIMILAR_BYTES && b_bytes <= a_bytes + SIMILAR_BYTES);
}

/* The same question under another system prompt goes to another agent, and so does a conversation
 * that gets other tools too. */
bool cause_is_same_agent(const struct turn *earlier, const struct turn *now)
{
    return cause_has_similar_system(earlier, now) ||
           (now->n_messages > earlier->n_messages && cause_has_same_tool_set(earlier, now));
}

/* Returns how many of @now's messages end with the last one of @earlier, or 0. */
static size_t cause_old_messages(const struct turn *earlier, const struct turn *now)
{
    const uint32_t last = turn_messages(earlier)[earlier->n_messages - 1].id;
    size_t n = now->n_messages;

    /* An appended message may equal that one, as when a user says "continue" again. */
    for (size_t i = n - 1; i > 0; i--) {
        if (turn_messages(now)[i - 1].id == last) {
            return i;
        }
    }
    return turn_messages(now)[n - 1].id == last ? n : 0;
}

/* A compaction makes the messages much shorter, or replaces several with a new one. @first is the
 * first difference, and @old comes from cause_old_messages(). */
static bool cause_is_compaction(const struct turn *earlier, const struct turn *now, size_t first,
                                size_t old)
{
    const struct turn_block *a = turn_messages(earlier), *b = turn_messages(now);
    bool has_summary = old > 0 && old < earlier->n_messages;

    for (size_t i = first; has_summary && i < earlier->n_messages; i++) {
        has_summary = a[i].id != b[first].id;
    }
    return has_summary || cause_bytes(b, now->n_messages) * 100 <
                              cause_bytes(a, earlier->n_messages) * COMPACTION_PERCENT;
}

bool cause_is_edit(const struct turn *earlier, const struct turn *now)
{
    const struct turn_block *a = turn_messages(earlier), *b = turn_messages(now);
    const size_t n = earlier->n_messages, first = cause_compare_messages(earlier, now);
    const size_t old = cause_old_messages(earlier, now);

    if (n < 2 || first == SAME || first == now->n_messages ||
        cause_is_compaction(earlier, now, first, old)) {
        return false;
    }
    if (old == 0) { /* Only the last message has changed, and the conversation has grown. */
        return first == n - 1 && now->n_messages > n;
    }
    /* One common message proves little: it may be the same question about another document. */
    return (n > 2 && old > 1 && a[n - 2].id == b[old - 2].id) ||
           (old < now->n_messages && first > 0);
}

/* --- whether it is a miss --- */

static uint64_t cause_cached(const struct turn *t)
{
    return t->facts.read_tokens + t->facts.written_tokens;
}

static bool cause_needs_marks(const struct turn *t)
{
    return (t->facts.flags & TURN_NEEDS_MARKS) != 0;
}

/* Returns the tokens that @now would have read if all had gone well. */
static uint64_t cause_expected(const struct turn *earlier, const struct turn *now,
                               enum cause_relation relation)
{
    uint64_t tokens = earlier->facts.input_tokens;

    if (relation >= RELATION_VARIES) {
        tokens = cause_tokens_of(now, turn_n_head(now));
    } else {
        const size_t old = relation == RELATION_EDITS ? cause_old_messages(earlier, now) : 0;
        const size_t n = old > 0 ? old : MIN(earlier->n_messages, now->n_messages);
        const uint64_t bytes = cause_bytes(now->blocks, turn_n_head(now) + n);
        const uint64_t before = cause_bytes(earlier->blocks, turn_n_blocks(earlier));
        /* What has been removed is no loss. Smaller differences come from marks that moved. */
        if (bytes + SIMILAR_BYTES * 4 < before && cause_compare_messages(earlier, now) != SAME) {
            tokens = cause_share(tokens, bytes, before);
        }
    }
    if (cause_needs_marks(earlier) && cause_cached(earlier) + cause_cached(now) > 0) {
        tokens = MIN(tokens, cause_cached(earlier));
    }
    if (cause_needs_marks(now) && cause_cached(now) > 0) {
        tokens = MIN(tokens, cause_cached(now));
    }
    return MIN(tokens, now->facts.input_tokens);
}

/* --- why --- */

static bool cause_is(struct turn_verdict *v, enum turn_cause cause, const char *detail)
{
    v->cause = cause;
    (void)snprintf(v->detail, sizeof v->detail, "%s", detail);
    return true;
}

static bool cause_is_at(struct turn_verdict *v, enum turn_cause cause, const char *what, size_t at)
{
    v->cause = cause;
    (void)snprintf(v->detail, sizeof v->detail, "%s %zu", what, at + 1);
    return true;
}

/* Finds the reasons for which nothing was cached in the first place. */
static bool cause_uncached(const struct turn *earlier, const struct turn *now, uint64_t expected,
                           struct turn_verdict *v)
{
    const uint64_t min = now->facts.min_tokens;
    const bool is_bare = cause_needs_marks(now) && cause_cached(earlier) + cause_cached(now) == 0;

    if (now->facts.read_tokens == 0 &&
        (expected < min || (is_bare && now->n_marked > 0 &&
                            cause_tokens_of(now, now->n_marked) < min * ESTIMATE_ERROR_TIMES))) {
        v->cause = CAUSE_TOO_SHORT;
        (void)snprintf(v->detail, sizeof v->detail, "under %llu tokens", (unsigned long long)min);
        return true;
    }
    return is_bare && now->n_marked == 0 && cause_is(v, CAUSE_NOT_MARKED, "");
}

static bool cause_moved(const struct turn_facts *earlier, const struct turn_facts *now,
                        struct turn_verdict *v)
{
    if (earlier->model == now->model && earlier->provider == now->provider) {
        return earlier->account != now->account &&
               cause_is(v, CAUSE_ACCOUNT_CHANGED, "another credential");
    }
    if (earlier->asked != now->asked) {
        return cause_is(v, CAUSE_MODEL_CHANGED, "chosen by the client");
    }
    if ((now->flags & TURN_DIVERTED) != 0) {
        return cause_is(v, CAUSE_FAILOVER, "to another target");
    }
    if ((earlier->flags & TURN_DIVERTED) != 0) {
        return cause_is(v, CAUSE_FAILOVER, "back from another target");
    }
    return earlier->model != now->model ? cause_is(v, CAUSE_MODEL_CHANGED, "chosen by the route")
                                        : cause_is(v, CAUSE_ACCOUNT_CHANGED, "another provider");
}

static bool cause_changed(const struct turn *earlier, const struct turn *now,
                          enum cause_relation relation, struct turn_verdict *v)
{
    const size_t tool = cause_compare_tools(earlier, now);
    const size_t system = cause_compare_system(earlier, now);
    const size_t message = relation == RELATION_EDITS ? cause_compare_messages(earlier, now) : SAME;

    if (tool == SAME && system == SAME && message == SAME) {
        return false;
    }
    if (earlier->facts.rules != now->facts.rules &&
        ((earlier->facts.flags | now->facts.flags) & TURN_EDITED) != 0) {
        return cause_is(v, CAUSE_GATEWAY_CHANGED, "a guardrail, prompt or transform");
    }
    if (tool != SAME) {
        return cause_is_at(v, CAUSE_TOOLS_CHANGED,
                           cause_has_same_tool_set(earlier, now) ? "reordered at tool" : "tool",
                           tool);
    }
    return system != SAME ? cause_is_at(v, CAUSE_SYSTEM_CHANGED, "system block", system)
                          : cause_is_at(v, CAUSE_MESSAGES_CHANGED, "message", message);
}

static bool cause_expired(const struct turn_facts *earlier, const struct turn_facts *now,
                          struct turn_verdict *v)
{
    if (earlier->lifetime_ms == 0 || now->sent_ms <= earlier->sent_ms + earlier->lifetime_ms) {
        return false;
    }
    return cause_is(v, CAUSE_EXPIRED,
                    now->sent_ms > earlier->sent_ms + 3600000 ? "idle for over an hour"
                                                              : TURN_DETAIL_SHORT_PAUSE);
}

/* These may or may not have cost the cache, so they only explain the loss of most of it. */
static bool cause_likely(const struct turn *earlier, const struct turn *now, struct turn_verdict *v)
{
    const struct turn_facts *a = &earlier->facts, *b = &now->facts;

    if (a->translation != b->translation) {
        return cause_is(v, CAUSE_GATEWAY_CHANGED, "the translation or the route");
    }
    /* Some servers report 0 cached tokens because they have no cache. */
    return ((b->flags & TURN_KNOWN_CACHE) != 0 || a->read_tokens + b->read_tokens > 0) &&
           cause_is(v, CAUSE_UNEXPLAINED, "");
}

void cause_find(const struct turn *earlier, const struct turn *now, enum cause_relation relation,
                struct turn_verdict *ret)
{
    const uint64_t expected = cause_expected(earlier, now, relation);
    const uint64_t read = now->facts.read_tokens, missed = expected - MIN(expected, read);
    bool found;

    *ret = (struct turn_verdict){.cause = CAUSE_NONE};
    if (missed <= expected / SLACK_SHARE || missed < MIN(SLACK_TOKENS, expected / 2 + 1)) {
        return;
    }
    found = cause_uncached(earlier, now, expected, ret);
    if (relation == RELATION_SHARES) { /* It is no miss, unless a client's mark had no effect. */
        found = found && now->n_marked > 0 && cause_needs_marks(now) && cause_cached(now) == 0;
    } else {
        found = found || cause_moved(&earlier->facts, &now->facts, ret) ||
                cause_changed(earlier, now, relation, ret) ||
                cause_expired(&earlier->facts, &now->facts, ret) ||
                (earlier->parameters != now->parameters &&
                 cause_is(ret, CAUSE_PARAMETERS_CHANGED, "")) ||
                (missed > read && cause_likely(earlier, now, ret));
    }
    if (ret->cause == CAUSE_NOT_MARKED && (cause_moved(&earlier->facts, &now->facts, ret) ||
                                           cause_changed(earlier, now, relation, ret) ||
                                           cause_expired(&earlier->facts, &now->facts, ret))) {
        (void)cause_is(ret, CAUSE_NOT_MARKED, "marks alone would not help");
    }
    if (!found) {
        *ret = (struct turn_verdict){.cause = CAUSE_NONE};
        return;
    }
    ret->tokens = missed;
    memcpy(ret->earlier, earlier->facts.id, sizeof ret->earlier);
}
