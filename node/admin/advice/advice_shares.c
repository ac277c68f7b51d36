#include "node/admin/advice/advice_shares.h"

#include "base/arena.h"

struct shares_advice {
    const struct fsm *f;
    struct arena arena;
    const struct cmd_resource_op *op;
    struct slice provider;
    void (*warn)(void *arg, struct slice text);
    void *arg;
};

static void shares_warn(struct shares_advice *a, const char *text)
{
    a->warn(a->arg,
            slice_str(arena_printf(&a->arena, "provider %.*s: %s", SLICE_FMT(a->provider), text)));
}

/* Warns of the limits that the shares cannot divide. Returns whether they divide any. */
static bool shares_check_limits(struct shares_advice *a, const struct spec_provider *p)
{
    bool has = p->rates.n > 0 || p->learn_limits;
    struct slice name = SLICE("");
    struct resource r;
    struct spec s;

    while (fsm_referrer_next(a->f, KIND_PROVIDER, a->provider, KIND_LIMIT, &name)) {
        const bool is_changed = a->op->kind == KIND_PROVIDER || slice_eq(name, a->op->name);

        if ((has && !is_changed) || !fsm_get(a->f, KIND_LIMIT, name, &r) ||
            spec_parse(KIND_LIMIT, name, r.spec, &a->arena, &s, NULL) != 0 ||
            !spec_shares_cover(&s.limit.match, s.limit.each)) {
            continue;
        }
        if (match_only(s.limit.match.provider).n > 0) {
            has = true;
        } else if (is_changed) {
            shares_warn(a, arena_printf(&a->arena,
                                        "its shares do not divide the limit %.*s, which lists "
                                        "several providers; give each provider its own limit",
                                        SLICE_FMT(name)));
        }
    }
    return has;
}

static void shares_check_name(struct shares_advice *a, const struct spec_share *share,
                              enum kind kind, struct slice name)
{
    if (name.n > 0 && !fsm_get(a->f, kind, name, NULL)) {
        shares_warn(a, arena_printf(&a->arena,
                                    "the share %.*s matches nothing, because the %s %.*s "
                                    "does not exist",
                                    SLICE_FMT(share->name), kind_name(kind), SLICE_FMT(name)));
    }
}

static void shares_check_provider(struct shares_advice *a, const struct resource *r,
                                  bool is_changed)
{
    const struct spec_provider *p;
    struct spec s;

    if (slice_search(r->spec, SLICE("shares")) == r->spec.n ||
        spec_parse(KIND_PROVIDER, r->name, r->spec, &a->arena, &s, NULL) != 0 ||
        s.provider.shares.n == 0) {
        return;
    }
    p = &s.provider;
    a->provider = r->name;
    if (!shares_check_limits(a, p)) {
        shares_warn(a, "its shares have no effect, because it has no limit to divide; set "
                       "concurrency, a rate such as tokens_per_minute, or learn_limits");
    } else if (is_changed && !spec_shares_queue(&p->shares, p->queue_ms)) {
        shares_warn(a, "without `queue`, a request waits at most a second for lent capacity to "
                       "return, and then goes to the next target or gets 429");
    }
    for (size_t i = 0; is_changed && i < p->shares.n; i++) {
        shares_check_name(a, &p->shares.of[i], KIND_TEAM, p->shares.of[i].match.team);
        shares_check_name(a, &p->shares.of[i], KIND_KEY, p->shares.of[i].match.key);
    }
}

/* Checks each provider, if the limit @name is on the capacity of several. */
static void shares_check_listed(struct shares_advice *a, struct slice name)
{
    struct resource r;
    struct spec s;

    if (!fsm_get(a->f, KIND_LIMIT, name, &r) ||
        spec_parse(KIND_LIMIT, name, r.spec, &a->arena, &s, NULL) != 0 ||
        !spec_shares_cover(&s.limit.match, s.limit.each) ||
        match_only(s.limit.match.provider).n > 0) {
        return;
    }
    for (struct slice rest = s.limit.match.provider; rest.n > 0;) {
        if (fsm_get(a->f, KIND_PROVIDER, split_next(&rest, ','), &r)) {
            shares_check_provider(a, &r, false);
        }
    }
}

void advice_shares_check(const struct fsm *f, const struct cmd_resource_op *op,
                         void (*warn)(void *arg, struct slice text), void *arg)
{
    struct shares_advice a = {.f = f, .op = op, .warn = warn, .arg = arg};
    struct resource r = {0};

    arena_init(&a.arena, NULL);
    if (op->kind == KIND_PROVIDER && fsm_get(f, KIND_PROVIDER, op->name, &r)) {
        shares_check_provider(&a, &r, true);
    } else if (op->kind == KIND_LIMIT && !op->is_delete) {
        shares_check_listed(&a, op->name);
    }
    while (op->kind == KIND_LIMIT && op->is_delete && fsm_next(f, KIND_PROVIDER, &r)) {
        shares_check_provider(&a, &r, false);
    }
    arena_deinit(&a.arena);
}
