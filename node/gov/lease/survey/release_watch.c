#include "node/gov/lease/survey/release_watch.h"

#include "base/mem.h"
#include "node/gov/lease/manager.h"
#include "node/gov/lease/survey/survey.h"

#define RELEASE_WATCH_MS (2 * SURVEY_RENEW_MS)

struct release_watch {
    struct release_key {
        uint64_t acct, raft_id;
    } key;
    struct gov *gov;
    struct waitlist_entry wait;
    uint32_t releases;
    i128 left;
    struct consensus_call call;
};

static struct slice release_key_bytes(const struct release_key *key)
{
    return slice_of((const char *)key, sizeof *key);
}

static i128 release_left(const struct release_watch *w)
{
    const struct fsm *f = consensus_fsm(w->gov->consensus);
    struct account_view v;

    if (w->key.raft_id != RELEASE_WATCH_HERE || fsm_account_by_id(f, w->key.acct, &v) != 0) {
        return 0;
    }
    return account_policy_grant(f, &v, 0).left;
}

static bool release_has_happened(struct waitlist_entry *e)
{
    const struct release_watch *w = CONTAINER_OF(e, struct release_watch, wait);

    return atomic_load(&w->gov->shared.releases[w->key.acct % GOV_SURVEY_BUCKETS]) != w->releases ||
           release_left(w) != w->left;
}

static void release_on_reply(struct consensus_call *k, int status, struct slice reply)
{
    (void)status;
    (void)reply;
    mem_free(CONTAINER_OF(k, struct release_watch, call));
}

static void release_on_end(struct waitlist_entry *e, bool has_happened)
{
    struct release_watch *w = CONTAINER_OF(e, struct release_watch, wait);
    char digits[SLICE_U64_BYTES];

    (void)strmap_remove(&w->gov->watches, release_key_bytes(&w->key));
    if (has_happened && w->key.raft_id != RELEASE_WATCH_HERE) {
        w->call = (struct consensus_call){.to = w->key.raft_id,
                                          .what = ASK_RELEASED,
                                          .body = slice_u64(w->key.acct, digits),
                                          .cb = release_on_reply};
        consensus_call(w->gov->consensus, &w->call);
        return;
    }
    if (has_happened) {
        survey_wake(w->gov, w->key.acct);
    }
    mem_free(w);
}

void release_watch_start(struct gov *g, uint64_t acct, uint64_t raft_id)
{
    const struct release_key key = {acct, raft_id};
    struct release_watch *w = strmap_get(&g->watches, release_key_bytes(&key));

    if (w != NULL) {
        timer_start(&w->wait.deadline, RELEASE_WATCH_MS);
        return;
    }
    w = mem_zalloc(sizeof *w);
    w->key = key;
    w->gov = g;
    w->releases = atomic_fetch_or(&g->shared.releases[acct % GOV_SURVEY_BUCKETS], 1) | 1;
    w->left = release_left(w);
    (void)strmap_put(&g->watches, release_key_bytes(&w->key), w);
    waitlist_add(&g->shared.waits, &w->wait, loop_now_ms(g->loop) + RELEASE_WATCH_MS,
                 release_has_happened, release_on_end);
}

void release_watch_called(struct gov *g, const struct consensus_called *q)
{
    uint64_t acct;

    if (g->consensus != NULL && scan_u64(q->body, INT64_MAX, &acct) == 0) {
        survey_wake(g, acct);
        consensus_answer(g->consensus, q, 0, SLICE(""));
    }
}
