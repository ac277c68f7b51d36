#include "raft/state/quotas/team_since.h"

#include "raft/state/fsm_i.h"
#include "raft/state/levels/fsm_compatibility.h"
#include "raft/state/quotas/quota_keys.h"

#define TEAM_SINCE_HOUR_MS 3600000

void team_since_note_deletion(struct fsm *f, struct slice team)
{
    const struct quota_key k = fsm_quota_key(QUOTA_KEY_TEAM_SINCE, 0, team);

    if (fsm_is_corrected(f, CORRECTION_TEAM_RIGHTS)) {
        fsm_quota_set(f, FSM_T_QUOTA, &k, (uint64_t)f->s.now_ms + 1);
    }
}

int64_t team_since_ms(const struct fsm *f, struct slice team)
{
    const struct quota_key k =
        fsm_quota_key(QUOTA_KEY_TEAM_SINCE, 0, team.n <= NAME_BYTES_MAX ? team : SLICE(""));

    return (int64_t)fsm_quota_get(f, FSM_T_QUOTA, &k);
}

uint32_t team_since_hour(const struct fsm *f, struct slice team, uint32_t hour)
{
    const int64_t first = (team_since_ms(f, team) + TEAM_SINCE_HOUR_MS - 1) / TEAM_SINCE_HOUR_MS;

    return first > hour ? (uint32_t)first : hour;
}
