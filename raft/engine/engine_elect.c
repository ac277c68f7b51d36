/* Elections sooner than the library's timers would begin them. Both look into the public struct of
 * libraft 0.22.1: the start of the election timer, and who a follower believes leads. A node that
 * has itself lost the leader gives its vote to whoever asks first, where the library would make it
 * wait for a timer of its own: so the faster of two random timers decides, not the slower. */
#include "raft/engine/engine_i.h"

uint64_t engine_silent_ms(const struct engine *e)
{
    uint64_t now = e->ops->now_ms(e->ctx);

    return now > e->raft.election_timer_start ? now - e->raft.election_timer_start : 0;
}

int engine_leader_lost(struct engine *e)
{
    raft_time start = e->raft.election_timer_start;
    int rv;

    if (raft_state(&e->raft) != RAFT_FOLLOWER && raft_state(&e->raft) != RAFT_CANDIDATE) {
        return 0;
    }
    e->raft.election_timer_start = 0; /* As if the whole timeout had passed. */
    rv = engine_tick(e);
    if (e->raft.election_timer_start == 0) { /* We have no vote: nothing was begun. */
        e->raft.election_timer_start = start;
    }
    return rv;
}

void engine_leader_forget(struct engine *e)
{
    if (raft_state(&e->raft) == RAFT_FOLLOWER) {
        e->raft.follower_state.current_leader.id = 0;
    }
}

int engine_step_down(struct engine *e, raft_id by)
{
    struct raft_message m = {
        .type = RAFT_APPEND_ENTRIES_RESULT, .server_id = by, .server_address = ""};
    struct raft_event ev = {.type = RAFT_RECEIVE, .receive.message = &m};

    m.append_entries_result.term = raft_current_term(&e->raft) + 1;
    return engine_step(e, &ev);
}
