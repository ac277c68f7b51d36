/* Passes hints to the other nodes directly and at once, because a retry follows within moments. */
#include "base/levels.h"
#include "node/gov/health/hints.h"
#include "raft/cluster/broadcast.h"

void hints_send(struct hints *h, struct consensus *c)
{
    struct buf news;

    buf_init(&news, SIZE_MAX / 2);
    hints_take_news(h, &news);
    if (news.n > 0 && c != NULL && fsm_level(consensus_fsm(c)) >= LEVEL_HEALTHY_DAY) {
        broadcast_detached(c, &(struct broadcast){.what = ASK_HINTS, .body = buf_slice(&news)});
    }
    buf_deinit(&news);
}

void hints_called(struct hints *h, struct consensus *c, const struct consensus_called *q,
                  uint64_t now_ms)
{
    consensus_answer(c, q, hints_hear(h, q->body, now_ms), SLICE(""));
}
