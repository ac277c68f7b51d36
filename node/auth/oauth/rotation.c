#include "node/auth/oauth/rotation.h"

enum rotation_step rotation_decide(const struct login_record *l, const struct config_login *cfg,
                                   uint64_t generation, int64_t arrived_ms, int64_t now_ms)
{
    const uint64_t age = l->generation - generation;
    const int64_t since_ms = now_ms - l->issued_ms[0];

    if (l->stage == LOGIN_ENDED || l->until_ms <= now_ms || generation > l->generation) {
        return ROTATION_OVER;
    }
    if (l->stage == LOGIN_DENIED) {
        return ROTATION_DENIED;
    }
    if (age > 0 && (generation == 0 || age > LOGIN_GENERATIONS ||
                    arrived_ms >= l->issued_ms[age - 1] + (int64_t)cfg->grace_ms)) {
        return ROTATION_REPLAYED;
    }
    if (age > 0 && l->access_until_ms - now_ms >= (int64_t)cfg->token_ms / 2) {
        return ROTATION_SHARE;
    }
    return l->claimed_until_ms > now_ms ||
                   (l->generation > 0 && since_ms >= 0 && since_ms < ROTATION_PAUSE_MS)
               ? ROTATION_WAIT
               : ROTATION_ASK;
}

void rotation_advance(struct login_record *l, const struct config_login *cfg, int64_t confirmed_ms)
{
    const int64_t expires_ms = confirmed_ms + (int64_t)cfg->token_ms;

    if (l->generation++ == 0) {
        l->stage = LOGIN_LIVE;
        l->until_ms = confirmed_ms + (int64_t)cfg->max_ms;
    }
    memmove(l->issued_ms + 1, l->issued_ms, sizeof l->issued_ms - sizeof l->issued_ms[0]);
    l->issued_ms[0] = confirmed_ms;
    l->claimed_until_ms = 0;
    /* It never falls, because an ended login is remembered only until then. */
    l->access_until_ms = expires_ms > l->access_until_ms ? expires_ms : l->access_until_ms;
    l->access_until_ms = l->access_until_ms < l->until_ms ? l->access_until_ms : l->until_ms;
}
