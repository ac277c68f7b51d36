/* Warnings about budgets that their users can raise. */
#include "base/wording/cure.h"
#include "node/admin/advice/advice_i.h"

#define BRAKE_KEYS_MAX 1000 /* The raft loop has more to do than this. */

static bool advice_next_key(struct advice *a, struct slice team, struct resource *key)
{
    return a->n_brake_keys++ < BRAKE_KEYS_MAX &&
           (team.n > 0 ? fsm_referrer_next(a->f, KIND_TEAM, team, KIND_KEY, &key->name)
                       : fsm_next(a->f, KIND_KEY, key));
}

static bool advice_key_is_unbound(const struct spec_key *k, int64_t now_ms)
{
    return !k->revoked && !k->disabled && (k->expires_ms == 0 || k->expires_ms > now_ms) &&
           k->user.n == 0 && k->pin_user.n == 0 && k->oidc_group.n == 0 && k->personal.key.n == 0;
}

/* With such a key, an agent can omit the user or name another. One example is enough. */
static void advice_unbound_key(struct advice *a, struct slice budget, const struct spec_match *m)
{
    struct spec s, team;

    for (struct resource key = {.name = SLICE("")};
         m->key.n == 0 && m->user.n == 0 && advice_next_key(a, match_only(m->team), &key);) {
        if (advice_read(a, KIND_KEY, key.name, &s) && match_allows(m->team, s.key.team) &&
            advice_key_is_unbound(&s.key, fsm_now_ms(a->f)) &&
            (m->org.n == 0 ||
             (advice_read(a, KIND_TEAM, s.key.team, &team) && slice_eq(team.team.org, m->org)))) {
            advice_say(
                a, slice_str(arena_printf(&a->arena,
                                          "budget %.*s: a key without a user, such as %.*s, can "
                                          "evade it; give agents keys from `key create --user`",
                                          SLICE_FMT(budget), SLICE_FMT(key.name))));
            return;
        }
    }
}

void advice_steps(struct advice *a, struct slice name, const char *cure)
{
    struct spec s;

    if (!advice_read(a, KIND_BUDGET, name, &s) || s.budget.step == 0) {
        return;
    }
    if (s.budget.limit == 0) {
        advice_sayf(a, "budget %.*s: a limit of 0 also stops self_approve; set a small limit",
                    SLICE_FMT(name));
    }
    advice_unbound_key(a, name, &s.budget.match);
    if (!advice_read(a, KIND_SETTING, SLICE(SETTING_SELF_SERVICE), &s) || !s.setting.enabled) {
        cure = arena_printf(&a->arena, "enable the setting self_service%s%s",
                            cure != NULL ? ", and " : "", cure != NULL ? cure : "");
    } else if (cure == NULL) {
        return;
    }
    advice_say(a, slice_str(arena_printf(
                      &a->arena, "budget %.*s: its refusals cannot lead users to self_approve; %s",
                      SLICE_FMT(name), cure)));
}
